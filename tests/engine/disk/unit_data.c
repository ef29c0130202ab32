/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The format of a data directory (docs/internals/data-directory.md): tests/data/VERSION has what a
 * release wrote, and every later one opens it. What this one writes is the same, byte for
 * byte; where the format changes, a new folder is made: unit_data --write FOLDER.
 */
#include <stdio.h>
#include <string.h>

#include "crypto/multibuffer.h"
#include "engine/api/message.h"
#include "engine/disk/snapshot.h"
#include "tests/sim/disk_fake.h"
#include "tests/support/unit.h"

enum { MESSAGES = 30, BODY_SIZE = 100, PAGES = 12, CHECKPOINT = 4, FILE_SIZE_MAX = 1 << 20 };

static const struct journal_owner owner = {
    .id = 0x0123456789abcdef, .cluster = 0x6f736b72, .life = 1, .replica = 2, .protocol = 2};
static const struct journal_shape shape = {.segment_size = 20480, .segments_count = 3};

static struct multibuffer hashes;
static struct disk_fake disk;
static char error[JOURNAL_ERROR_SIZE];

static void
digest(void *context, const struct digest_job *jobs, uint32_t count)
{
	(void)context;
	multibuffer_digest(&hashes, jobs, count);
}

static struct journal_options
journal_options(void)
{
	return (struct journal_options){
	    .disk = &disk.disk,
	    .name = "journal",
	    .owner = owner,
	    .record_size_max = sizeof(struct message_header) + BODY_SIZE,
	    .blocks_count = 2,
	    .fills = true,
	};
}

/* Message number i of the fixture: a COMMIT with some bytes behind it. */
static uint32_t
message_make(uint64_t i, uint8_t *bytes)
{
	uint32_t body_size = (uint32_t)(i * 7 % BODY_SIZE);
	const struct message_header header = {
	    .size = (uint32_t)sizeof(header) + body_size,
	    .cluster = owner.cluster,
	    .sender = (uint16_t)(i % 4),
	    .protocol = owner.protocol,
	    .type = 23,
	    .version = 2, /* of messages then */
	    .view = i / 10,
	    .seq = i,
	};
	memcpy(bytes, &header, sizeof(header));
	memset(bytes + sizeof(header), (int)i, body_size);
	return header.size;
}

static void
state_make(struct state *state)
{
	const struct state_options options = {
	    .size = (uint64_t)PAGES * STATE_PAGE_SIZE,
	    .undo_count = 100,
	    .marks_max = 4,
	    .digester = {.burst = digest},
	};
	CU_ASSERT_EQUAL_FATAL(state_open(state, &options), 0);
}

static void
page_write(struct state *state, uint32_t page, int value)
{
	uint8_t *at = state->base + (size_t)page * STATE_PAGE_SIZE;
	state_modify(state, at, STATE_PAGE_SIZE);
	memset(at, value, STATE_PAGE_SIZE);
}

static void
journal_write(void)
{
	uint8_t bytes[sizeof(struct message_header) + BODY_SIZE];
	const struct journal_options options = journal_options();
	CU_ASSERT_FATAL(journal_create(&options, &shape, error));
	struct journal *j = journal_open(&options, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(j);
	for (uint64_t i = 1; i <= MESSAGES; i++) {
		const struct journal_part part = {bytes, message_make(i, bytes)};
		enum journal_kind kind = i % 2 == 0 ? JOURNAL_SAID : JOURNAL_KEPT;
		CU_ASSERT_EQUAL(journal_append(j, kind, &part, 1), i);
		if (i % 5 == 0)
			journal_push(j);
		disk_fake_time(&disk, disk.now_ns + 1000);
	}
	journal_trim(j, MESSAGES / 3);
	for (uint32_t i = 0; i < 5; i++) {
		journal_push(j);
		disk_fake_time(&disk, disk.now_ns + 1000);
	}
	CU_ASSERT_EQUAL(journal_durable(j), MESSAGES);
	journal_close(j);
}

/* Some pages, one of which is zero again in the last checkpoint. */
static void
snapshots_write(void)
{
	struct state state;
	struct snapshot_found found = {0};
	uint8_t root32[DIGEST_SIZE];
	const struct snapshot_place place = {.disk = &disk.disk, .owner = owner};
	state_make(&state);
	CU_ASSERT_FATAL(snapshots_create(&place, &state, error));
	struct snapshots *s = snapshots_open(&place, &state, error);
	CU_ASSERT_FATAL(s != NULL && snapshots_load(s, &found, error));
	for (uint32_t i = 1; i <= CHECKPOINT; i++) {
		page_write(&state, i, (int)i);
		page_write(&state, PAGES - 1, i < CHECKPOINT ? 9 : 0);
		state_checkpoint(&state, i, root32);
		CU_ASSERT_TRUE(snapshots_begin(s, i));
		for (uint32_t k = 0; k < 8; k++) {
			snapshots_run(s);
			disk_fake_time(&disk, disk.now_ns + 1000);
		}
		CU_ASSERT_EQUAL(snapshots_whole(s), i);
	}
	snapshots_close(s);
	state_close(&state);
}

static void
all_write(void)
{
	const struct disk_fake_options options = {.latency_ns = 100};
	disk_fake_open(&disk, &options);
	journal_write();
	snapshots_write();
}

static bool
message_check(void *context, const struct journal_record *record)
{
	uint8_t bytes[sizeof(struct message_header) + BODY_SIZE];
	uint64_t *next = context;
	CU_ASSERT_EQUAL(record->number, *next);
	CU_ASSERT_EQUAL(record->kind, *next % 2 == 0 ? JOURNAL_SAID : JOURNAL_KEPT);
	CU_ASSERT_EQUAL_FATAL(record->size, message_make(*next, bytes));
	CU_ASSERT_EQUAL(memcmp(record->bytes, bytes, record->size), 0);
	++*next;
	return true;
}

/* What is on the disk is what all_write() meant. */
static void
all_check(void)
{
	uint64_t next = MESSAGES / 3;
	const struct journal_options options = journal_options();
	struct journal *j = journal_open(&options, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(j);
	CU_ASSERT_TRUE(journal_replay(j, message_check, &next, error));
	CU_ASSERT_EQUAL(next, MESSAGES + 1);
	journal_close(j);

	struct state state;
	struct snapshot_found found = {0};
	const struct snapshot_place place = {.disk = &disk.disk, .owner = owner};
	state_make(&state);
	struct snapshots *s = snapshots_open(&place, &state, error);
	CU_ASSERT_FATAL(s != NULL && snapshots_load(s, &found, error));
	CU_ASSERT_TRUE(found.seq == CHECKPOINT && !found.damaged);
	for (uint32_t i = 0; i < PAGES; i++)
		CU_ASSERT_EQUAL(
		    state.base[(size_t)i * STATE_PAGE_SIZE + i], i >= 1 && i <= CHECKPOINT ? i : 0);
	snapshots_close(s);
	state_close(&state);
}

/* Reads a file of a folder to the disk. False: there is none of that name. */
static bool
file_read(const char *folder, const char *name)
{
	char path[256];
	static uint8_t bytes[FILE_SIZE_MAX];
	snprintf(path, sizeof(path), "%s/%s", folder, name);
	FILE *file = fopen(path, "rb");
	if (file == NULL)
		return false;
	size_t size = fread(bytes, 1, sizeof(bytes), file);
	(void)fclose(file);
	CU_ASSERT_EQUAL_FATAL(disk.disk.make(&disk, name, size, true), 0);
	memcpy(disk.files[disk.files_count - 1].bytes, bytes, size);
	return true;
}

static void
folder_read(const char *from)
{
	const struct disk_fake_options options = {.latency_ns = 100};
	char name[DISK_FAKE_NAME_SIZE];
	disk_fake_open(&disk, &options);
	for (uint32_t i = 0; i < 2; i++) {
		uint32_t count = 0;
		do
			snprintf(name, sizeof(name), "%s-%04u", i == 0 ? "journal" : "snapshot",
			    count++);
		while (file_read(from, name));
		CU_ASSERT_TRUE(count > JOURNAL_SEGMENTS_MIN);
	}
}

static void
version_1_opens(void)
{
	folder_read("tests/data/1/replica-2");
	all_check();
	disk_fake_close(&disk);
}

static void
what_is_written_is_version_1(void)
{
	static struct disk_fake written;
	all_write();
	written = disk;
	folder_read("tests/data/1/replica-2");
	CU_ASSERT_EQUAL_FATAL(written.files_count, disk.files_count);
	for (uint32_t i = 0; i < disk.files_count; i++) {
		CU_ASSERT_STRING_EQUAL(written.files[i].name, disk.files[i].name);
		CU_ASSERT_EQUAL_FATAL(written.files[i].size, disk.files[i].size);
		CU_ASSERT_EQUAL(
		    memcmp(written.files[i].bytes, disk.files[i].bytes, disk.files[i].size), 0);
	}
	disk_fake_close(&disk);
	disk_fake_close(&written);
}

static const char *folder; /* to be written */

static void
folder_is_written(void)
{
	char path[256];
	all_write();
	for (uint32_t i = 0; i < disk.files_count; i++) {
		const struct disk_fake_file *made = &disk.files[i];
		snprintf(path, sizeof(path), "%s/%s", folder, made->name);
		FILE *file = fopen(path, "wbx");
		CU_ASSERT_PTR_NOT_NULL_FATAL(file);
		CU_ASSERT_EQUAL(fwrite(made->bytes, 1, made->size, file), made->size);
		CU_ASSERT_EQUAL(fclose(file), 0);
	}
	disk_fake_close(&disk);
}

static const struct unit_story writing[] = {{"folder is written", folder_is_written}};
static const struct unit_story stories[] = {
    {"version 1 opens", version_1_opens},
    {"what is written is version 1", what_is_written_is_version_1},
};

int
main(int argc, char **argv)
{
	const struct multibuffer_options options = {.fixed = true};
	if (multibuffer_open(&hashes, &options, error) != 0)
		return EXIT_FAILURE;
	folder = argc == 3 && strcmp(argv[1], "--write") == 0 ? argv[2] : NULL;
	int result = folder != NULL
			 ? unit_run("data", writing, 1)
			 : unit_run("data", stories, sizeof(stories) / sizeof(stories[0]));
	multibuffer_close(&hashes);
	return result;
}
