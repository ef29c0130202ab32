/* SPDX-License-Identifier: Apache-2.0 */
/* The journal: what was durable is there after any crash, and damage is found. */
#include "tests/engine/disk/journal_rig.h"
#include "tests/support/unit.h"

#include "engine/base/crc32c.h"
#include "engine/disk/journal_block.h"

enum { SEEDS = 200 };

static struct journal_rig rig;

static void
kept(uint64_t seed)
{
	if (rig.failure[0] != 0)
		fprintf(stderr, "seed %llu: %s\n", (unsigned long long)seed, rig.failure);
	CU_ASSERT_EQUAL(rig.failure[0], 0);
}

static const struct disk_fake_options honest = {.seed = 1, .latency_ns = 1000};

/* RFC 3720, appendix B.4. */
static void
checksums_are_crc32c(void)
{
	uint8_t bytes[32] = {0};
	CU_ASSERT_EQUAL(crc32c(bytes, 32), 0x8a9136aa);
	memset(bytes, 0xff, 32);
	CU_ASSERT_EQUAL(crc32c(bytes, 32), 0x62a8ab43);
	for (uint8_t i = 0; i < 32; i++)
		bytes[i] = i;
	CU_ASSERT_EQUAL(crc32c(bytes, 32), 0x46dd794e);
	CU_ASSERT_EQUAL(crc32c("123456789", 9), 0xe3069283);
	/* Long inputs are summed in lanes. */
	uint8_t many[DISK_UNIT];
	uint32_t sum = UINT32_MAX;
	for (uint32_t i = 0; i < sizeof(many); i++) {
		many[i] = (uint8_t)(sum >> 9);
		sum = crc32c_add(sum, &many[i], 1);
		CU_ASSERT_EQUAL_FATAL(crc32c(many, i + 1), ~sum);
	}
}

static void
a_record_is_durable_when_its_write_is_done(void)
{
	rig_open(&rig, &honest);
	CU_ASSERT_TRUE(rig_append(&rig));
	journal_push(rig.journal);
	CU_ASSERT_EQUAL(journal_durable(rig.journal), 0);
	rig_time(&rig, 999);
	CU_ASSERT_EQUAL(journal_durable(rig.journal), 0);
	rig_time(&rig, 1001);
	CU_ASSERT_EQUAL(journal_durable(rig.journal), 1);
	kept(1);
	rig_close(&rig);
}

static void
crashes_lose_nothing_durable(void)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		rig_lives(&rig, seed);
		kept(seed);
	}
}

static void
what_a_crash_has_left_is_erased(void)
{
	rig_leftover(&rig);
	kept(1);
}

static void
the_last_block_outlasts_its_records(void)
{
	rig_emptied(&rig);
	kept(1);
}

/* It refuses, or the bit was in what nobody needs: then all is there. */
static void
rot_is_found(void)
{
	uint32_t refused = 0;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		bool opened = rig_rot(&rig, seed);
		refused += !opened;
		CU_ASSERT_TRUE(opened || strstr(rig.error, "journal-0000") != NULL);
		CU_ASSERT_PTR_NULL(strchr(rig.error, '\n'));
		kept(seed);
	}
	CU_ASSERT_TRUE(refused > SEEDS / 4);
}

/* A disk that says it has written, and has written elsewhere. */
static void
misplaced_writes_are_found(void)
{
	uint32_t refused = 0;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const struct disk_fake_options disk = {
		    .seed = seed, .latency_ns = 1000, .misplacing_ppm = 20000};
		rig_open(&rig, &disk);
		for (uint32_t i = 0; i < 60; i++)
			rig_step(&rig);
		/* The last word must have landed where it should. */
		rig.disk.options.misplacing_ppm = 0;
		(void)rig_append(&rig);
		rig_settle(&rig);
		rig_crash(&rig);
		refused += !rig_start(&rig);
		kept(seed);
		rig_close(&rig);
	}
	CU_ASSERT_TRUE(refused > SEEDS / 10);
}

static void
after_a_failed_write_nothing_is_durable(void)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const struct disk_fake_options disk = {
		    .seed = seed, .latency_ns = 1000, .failing_ppm = 50000};
		rig_open(&rig, &disk);
		for (uint32_t i = 0; i < 1000 && !journal_failed(rig.journal); i++)
			rig_step(&rig);
		CU_ASSERT_TRUE(journal_failed(rig.journal));
		uint64_t durable = journal_durable(rig.journal);
		CU_ASSERT_FALSE(rig_append(&rig));
		rig_settle(&rig);
		CU_ASSERT_EQUAL(journal_durable(rig.journal), durable);
		CU_ASSERT_TRUE(journal_failed(rig.journal));
		rig_crash(&rig);
		CU_ASSERT_TRUE(rig_start(&rig));
		kept(seed);
		rig_close(&rig);
	}
}

static void
a_full_journal_takes_records_again_when_it_is_trimmed(void)
{
	rig_open(&rig, &honest);
	/* Somebody waits for that, so it is said at once. */
	rig.disk.disk.quiet = UINT32_MAX;
	for (uint32_t round = 0; round < 8; round++) {
		uint32_t refusals = 0;
		while (refusals < 20) {
			refusals = rig_append(&rig) ? 0 : refusals + 1;
			rig_time(&rig, 2000);
		}
		CU_ASSERT_TRUE(journal_room(rig.journal) / 2 < RIG_RECORD_MAX);
		CU_ASSERT_EQUAL(journal_durable(rig.journal), rig.last);
		/* Half of it: what is left must be there after a crash. */
		rig.trimmed = rig.last - (rig.last - rig.trimmed) / 2;
		journal_trim(rig.journal, rig.trimmed);
		rig_settle(&rig);
		CU_ASSERT_TRUE(journal_room(rig.journal) > journal_size(rig.journal) / 5);
		if (round % 2 == 1) {
			rig_crash(&rig);
			CU_ASSERT_TRUE(rig_start(&rig));
		}
	}
	kept(1);
	rig_close(&rig);
}

/* Bytes that are read when it is opened. */
static uint64_t
start_reads(void)
{
	rig_settle(&rig);
	rig_crash(&rig);
	uint64_t before = rig.disk.read;
	CU_ASSERT_TRUE(rig_start(&rig));
	return rig.disk.read - before;
}

/* Not what was never used, nor what has been trimmed. */
static void
a_start_reads_what_it_needs(void)
{
	const struct journal_shape shape = {
	    .segment_size = rig_shape.segment_size, .segments_count = 16, .slow = true};
	rig_open(&rig, &honest);
	rig_crash(&rig);
	rig.options.name = "large";
	rig.options.fills = true;
	CU_ASSERT_TRUE(journal_create(&rig.options, &shape, rig.error) && rig_start(&rig));
	rig_settle(&rig);
	CU_ASSERT_TRUE(rig_append(&rig));
	CU_ASSERT_TRUE(start_reads() < 2 * shape.segment_size);
	while (rig.last < 10000)
		rig_step(&rig);
	rig_settle(&rig);
	rig.trimmed = rig.last + 1;
	journal_trim(rig.journal, rig.trimmed);
	CU_ASSERT_TRUE(rig_append(&rig));
	CU_ASSERT_TRUE(start_reads() < shape.segments_count / 2 * shape.segment_size);
	kept(1);
	rig_close(&rig);
}

static void
what_is_not_ours_is_refused(void)
{
	rig_open(&rig, &honest);
	(void)rig_append(&rig);
	rig_settle(&rig);
	rig_crash(&rig);
	struct journal_owner ours = rig.options.owner;
	rig.options.owner.id++;
	CU_ASSERT_FALSE(rig_start(&rig));
	CU_ASSERT_PTR_NOT_NULL(strstr(rig.error, "another data directory: replica 1"));
	rig.options.owner = ours;
	rig.options.owner.replica++;
	CU_ASSERT_FALSE(rig_start(&rig));
	rig.options.owner = ours;
	CU_ASSERT_TRUE(rig_start(&rig));
	rig_crash(&rig);
	kept(1);
	rig_close(&rig);
}

/* Wherever a block of a later format is: one that went on with our journal is not cut off. */
static void
a_later_format_is_refused(void)
{
	for (uint32_t unit = 0; unit < 2; unit++) {
		rig_open(&rig, &honest);
		(void)rig_append(&rig);
		rig_settle(&rig);
		rig_crash(&rig);
		struct journal_header *header =
		    (void *)(rig.disk.files[0].bytes + (size_t)unit * DISK_UNIT);
		CU_ASSERT_EQUAL(journal_block_parse((void *)header, DISK_UNIT), JOURNAL_WHOLE);
		header->version++;
		header->checksum = journal_checksum(header);
		CU_ASSERT_FALSE(rig_start(&rig));
		CU_ASSERT_PTR_NOT_NULL(strstr(rig.error, "later release"));
		rig_close(&rig);
	}
}

static void
a_disk_that_is_too_small_is_noticed_at_once(void)
{
	struct disk_fake_options small = honest;
	small.size_max = 3 * rig_shape.segment_size;
	rig_open(&rig, &small);
	CU_ASSERT_PTR_NULL(rig.journal);
	CU_ASSERT_PTR_NOT_NULL(strstr(rig.error, "No space left"));
	rig_close(&rig);
}

static void
nothing_at_all_is_no_journal(void)
{
	rig_open(&rig, &honest);
	rig_crash(&rig);
	for (uint32_t i = 0; i < rig.disk.files_count; i++)
		memset(rig.disk.files[i].bytes, 0, rig.disk.files[i].size);
	CU_ASSERT_FALSE(rig_start(&rig));
	CU_ASSERT_PTR_NOT_NULL(strstr(rig.error, "no journal"));
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"the last block outlasts its records", the_last_block_outlasts_its_records},
    {"checksums are CRC-32C", checksums_are_crc32c},
    {"a record is durable when its write is done", a_record_is_durable_when_its_write_is_done},
    {"crashes lose nothing durable", crashes_lose_nothing_durable},
    {"what a crash has left is erased", what_a_crash_has_left_is_erased},
    {"rot is found", rot_is_found},
    {"misplaced writes are found", misplaced_writes_are_found},
    {"after a failed write nothing is durable", after_a_failed_write_nothing_is_durable},
    {"a full journal takes records again when it is trimmed",
	a_full_journal_takes_records_again_when_it_is_trimmed},
    {"a start reads what it needs", a_start_reads_what_it_needs},
    {"what is not ours is refused", what_is_not_ours_is_refused},
    {"a later format is refused", a_later_format_is_refused},
    {"a disk that is too small is noticed at once", a_disk_that_is_too_small_is_noticed_at_once},
    {"nothing at all is no journal", nothing_at_all_is_no_journal},
};

UNIT_MAIN("journal", stories)
