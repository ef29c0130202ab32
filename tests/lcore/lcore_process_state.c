/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica knows of its own past (lcore/host/process_state.c), and what it tells people of
 * itself and the others (lcore/node/process_watch.c): which line, when, and how often.
 */
#include "lcore/host/process_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lcore/host/roster_file.h"
#include "lcore/node/process_watch.h"
#include "tests/support/crypto_fixture.h"
#include "tests/support/unit.h"

enum { STARTED = 5000, FRAME = 1472, LIFE = 7, EVERYBODY = 15 };

/* ---- its past ------------------------------------------------------------------ */

static char path[64];

static void
file_write(const char *text)
{
	FILE *file = fopen(path, "w");
	CU_ASSERT_PTR_NOT_NULL_FATAL(file);
	CU_ASSERT_TRUE(fputs(text, file) >= 0);
	fclose(file);
}

static void
every_start_after_the_first_is_a_restart(void)
{
	char error[PROCESS_STATE_ERROR_SIZE];
	const struct process_life first = {1, 1001};
	const struct process_life second = {2, 1002};
	const struct process_life other = {1, 5001};
	bool restarted = true;
	snprintf(path, sizeof(path), "/tmp/oskr-state-%d.ran", (int)getpid());
	unlink(path);
	CU_ASSERT_TRUE(process_state_look(path, &first, &restarted, error));
	CU_ASSERT_FALSE(restarted);
	CU_ASSERT_TRUE(process_state_note(path, &first, error));
	CU_ASSERT_TRUE(process_state_look(path, &first, &restarted, error));
	CU_ASSERT_TRUE(restarted);
	CU_ASSERT_TRUE(process_state_look(path, &second, &restarted, error));
	CU_ASSERT_FALSE(restarted);
	CU_ASSERT_TRUE(process_state_look(path, &other, &restarted, error));
	CU_ASSERT_FALSE(restarted);
	CU_ASSERT_TRUE(process_state_note(path, &second, error));
	CU_ASSERT_FALSE(process_state_look(path, &first, &restarted, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "has run in life 2 of the cluster, --life is 1"));
	unlink(path);
}

/* Notes as every version has written them, and what none has. */
static void
notes_of_version_1_are_read(void)
{
	static const struct {
		const char *text;
		bool good, restarted;
	} cases[] = {
	    {"1 1001\n", true, true},
	    {"1 5001\n", true, false},
	    {"", false, false},
	    {"1 1001", false, false},
	    {"1\n", false, false},
	    {"1 \n", false, false},
	    {" 1001\n", false, false},
	    {"1 1001\n\n", false, false},
	    {"1 1001 \n", false, false},
	    {"-1 1001\n", false, false},
	    {"1 4294967296\n", false, false},
	};
	const struct process_life now = {1, 1001};
	snprintf(path, sizeof(path), "/tmp/oskr-state-%d.ran", (int)getpid());
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char error[PROCESS_STATE_ERROR_SIZE] = "";
		bool restarted = false;
		file_write(cases[i].text);
		CU_ASSERT_EQUAL(process_state_look(path, &now, &restarted, error), cases[i].good);
		CU_ASSERT_EQUAL(restarted, cases[i].restarted);
		CU_ASSERT_EQUAL(strstr(error, "--life") != NULL, !cases[i].good);
	}
	unlink(path);
}

/* ---- the others ------------------------------------------------------------------- */

#define MS 1000000ull

static const uint16_t replicas_count = FIXTURE_REPLICAS;
static struct fixture fixture;
static struct process_watch watches[FIXTURE_REPLICAS];
static uint64_t now_ns;

static void
replica_start(uint16_t i, enum enrol_value other, uint32_t value)
{
	struct enrol_config config = {
	    .ops = fixture.ops,
	    .crypto = fixture.nodes[i],
	    .cluster = FIXTURE_CLUSTER,
	    .replicas_count = FIXTURE_REPLICAS,
	    .self = i,
	    .started = now_ns + i,
	    .terms = {.client_nodes = 1, .slots = 1},
	};
	uint32_t values[ENROL_VALUES_COUNT] = {
	    [ENROL_VALUE_MODE] = 2, [ENROL_VALUE_AUTH] = 1, [ENROL_VALUE_MTU] = 1500};
	if (other != ENROL_VALUES_COUNT)
		values[other] = value;
	enrol_peers_close(watches[i].peers);
	watches[i] = (struct process_watch){
	    .peers = enrol_peers_open(&config, values),
	    .replicas_count = FIXTURE_REPLICAS,
	    .faults = 1,
	    .quorum = 3,
	    .self = i,
	    .life = LIFE,
	};
	CU_ASSERT_PTR_NOT_NULL_FATAL(watches[i].peers);
}

/* Those of `who` talk for so long. What `listener` says of `kind` meanwhile; how often. */
static uint32_t
talk(uint64_t who, uint64_t duration_ns, uint16_t listener, enum watch_kind kind, char *line)
{
	static uint64_t bytes[FRAME / 8];
	char spare[WATCH_LINE_SIZE];
	uint32_t lines = 0;
	line[0] = '\0';
	for (uint64_t end_ns = now_ns + duration_ns; now_ns < end_ns; now_ns += 50 * MS) {
		for (uint64_t left = who; left != 0; left &= left - 1) {
			struct enrol_peers *from = watches[__builtin_ctzll(left)].peers;
			replica_set due = enrol_peers_due(from, now_ns) & who;
			for (; due != 0; due &= due - 1) {
				struct send send = {.capacity = FRAME, .header = (void *)bytes};
				uint16_t to = set_first(due);
				enrol_peers_write(from, to, now_ns, &send);
				(void)enrol_peers_take(watches[to].peers, (const uint8_t *)bytes,
				    send.header->size, now_ns);
			}
		}
		if (process_watch_line(&watches[listener], kind, now_ns, spare)) {
			memcpy(line, spare, sizeof(spare));
			lines++;
		}
	}
	return lines;
}

static void
replicas_start(void)
{
	fixture_open(&fixture, &crypto_toy);
	now_ns = 1000 * MS;
	for (uint16_t i = 0; i < replicas_count; i++)
		replica_start(i, ENROL_VALUES_COUNT, 0);
}

static void
replicas_end(void)
{
	for (uint16_t i = 0; i < replicas_count; i++) {
		enrol_peers_close(watches[i].peers);
		watches[i].peers = NULL;
	}
	fixture_close(&fixture);
}

static void
where_all_is_well_nothing_is_said(void)
{
	char line[WATCH_LINE_SIZE];
	replicas_start();
	for (uint32_t kind = 0; kind < WATCH_KINDS; kind++)
		CU_ASSERT_EQUAL(talk(EVERYBODY, 30000 * MS, 0, (enum watch_kind)kind, line), 0);
	/* One replica at a time may forget. */
	enrol_peers_lost_set(watches[2].peers, true);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 30000 * MS, 0, WATCH_LOST, line), 0);
	CU_ASSERT_FALSE(watches[0].forgotten);
	replicas_end();
}

static void
the_odd_one_is_named_once(void)
{
	char line[WATCH_LINE_SIZE];
	replicas_start();
	replica_start(3, ENROL_VALUE_AUTH, 2);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 60000 * MS, 0, WATCH_DIFFER, line), 1);
	CU_ASSERT_STRING_EQUAL(line, "replica 3 has --auth sign, this one has --auth mac: all must "
				     "be started alike to work together");
	CU_ASSERT_EQUAL(talk(EVERYBODY, 60000 * MS, 3, WATCH_DIFFER, line), 1);
	CU_ASSERT_STRING_EQUAL(line, "replicas 0, 1, 2 have --auth mac, this one has --auth sign: "
				     "it takes no part until it is started as they are");
	/* It comes back with another mistake; then with what is no value at all. */
	replica_start(3, ENROL_VALUE_STABLE_LEADER, 1);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 60000 * MS, 0, WATCH_DIFFER, line), 1);
	CU_ASSERT_PTR_NOT_NULL(
	    strstr(line, "replica 3 has --stable-leader, this one has no --stable-leader"));
	for (uint32_t value = 0; value < ENROL_VALUES_COUNT; value++) {
		replica_start(3, (enum enrol_value)value, UINT32_MAX);
		CU_ASSERT_EQUAL(talk(EVERYBODY, 20000 * MS, 0, WATCH_DIFFER, line), 1);
		CU_ASSERT_PTR_NOT_NULL(strstr(line, "replica 3 has "));
	}
	replicas_end();
}

static void
lost_memories_are_told_with_the_remedy(void)
{
	char line[WATCH_LINE_SIZE];
	replicas_start();
	for (uint16_t i = 0; i < replicas_count; i++)
		enrol_peers_lost_set(watches[i].peers, true);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 1000 * MS, 0, WATCH_LOST, line), 1);
	CU_ASSERT_PTR_NOT_NULL(strstr(line, "all replicas have restarted in life 7 without"));
	CU_ASSERT_PTR_NOT_NULL(strstr(line, "start all replicas and clients with --life 8"));
	CU_ASSERT_TRUE(watches[0].forgotten);
	/* Two of four: only once it is clear that nobody helps them. */
	enrol_peers_lost_set(watches[0].peers, false);
	enrol_peers_lost_set(watches[1].peers, false);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 4000 * MS, 0, WATCH_LOST, line), 0);
	CU_ASSERT_FALSE(watches[0].forgotten);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 20000 * MS, 0, WATCH_LOST, line), 1);
	CU_ASSERT_PTR_NOT_NULL(
	    strstr(line, "replicas 2, 3 have lost their memory, more than the 1"));
	CU_ASSERT_TRUE(watches[0].forgotten);
	enrol_peers_lost_set(watches[2].peers, false);
	CU_ASSERT_EQUAL(talk(EVERYBODY, 20000 * MS, 0, WATCH_LOST, line), 0);
	CU_ASSERT_FALSE(watches[0].forgotten);
	replicas_end();
}

static void
who_was_never_heard_is_asked_for_once(void)
{
	char line[WATCH_LINE_SIZE];
	replicas_start();
	CU_ASSERT_EQUAL(talk(3, 9000 * MS, 0, WATCH_SILENT, line), 0);
	CU_ASSERT_EQUAL(talk(3, 90000 * MS, 0, WATCH_SILENT, line), 1);
	CU_ASSERT_PTR_NOT_NULL(strstr(line, "has heard nothing of replicas 2, 3 yet"));
	CU_ASSERT_EQUAL(talk(7, 90000 * MS, 0, WATCH_SILENT, line), 0);
	replicas_end();
}

/* Writes the record and reads it back. Returns the file's size. */
static off_t
record_survives(struct roster_file *f)
{
	struct roster_record written = f->record;
	struct stat status = {0};
	roster_file_write(f);
	memset(&f->record, 0xff, sizeof(f->record));
	CU_ASSERT_EQUAL(roster_file_read(f), 0);
	CU_ASSERT_EQUAL(memcmp(&f->record, &written, sizeof(written)), 0);
	CU_ASSERT_EQUAL(stat(path, &status), 0);
	return status.st_size;
}

static void
only_upper_replicas_lengthen_the_record(void)
{
	static struct roster_file f = {.folder = "/tmp/oskr-runs-XXXXXX"};
	CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(f.folder));
	snprintf(path, sizeof(path), "%.40s/runs", f.folder);
	f.record.ran = set_below(64);
	f.record.replaced[63] = 1;
	CU_ASSERT_EQUAL(record_survives(&f), 2216);
	f.record.resumed[63].position = 1;
	CU_ASSERT_EQUAL(record_survives(&f), 8960);
	for (size_t i = 0; i < sizeof(f.record); i++)
		((uint8_t *)&f.record)[i] = (uint8_t)(i % 251);
	CU_ASSERT(record_survives(&f) > 8960);
	CU_ASSERT_EQUAL(truncate(path, 8960), 0);
	CU_ASSERT_NOT_EQUAL(roster_file_read(&f), 0);
	unlink(path);
	rmdir(f.folder);
}

static const struct unit_story stories[] = {
    {"only upper replicas lengthen the record", only_upper_replicas_lengthen_the_record},
    {"every start after the first is a restart", every_start_after_the_first_is_a_restart},
    {"notes of version 1 are read", notes_of_version_1_are_read},
    {"where all is well nothing is said", where_all_is_well_nothing_is_said},
    {"the odd one is named once", the_odd_one_is_named_once},
    {"lost memories are told with the remedy", lost_memories_are_told_with_the_remedy},
    {"who was never heard is asked for once", who_was_never_heard_is_asked_for_once},
};

UNIT_MAIN("process_state", stories)
