/* SPDX-License-Identifier: Apache-2.0 */
/* A damaged journal is repaired or reported, and a crash at any step of a start changes neither. */
#include "tests/engine/disk/journal_rig.h"
#include "tests/support/unit.h"

#include "engine/base/crc32c.h"
#include "engine/disk/journal_parity.h"

enum { SEEDS = 40, BURST = PARITY_COLUMNS * DISK_UNIT, LARGE = 200000, LARGE_COUNT = 12 };

static struct journal_rig rig;

/* A journal of at least `records` records that was closed in order. */
static void
begin(uint64_t seed, uint64_t records)
{
	const struct disk_fake_options disk = {.seed = seed, .latency_ns = 1000, .parity = true};
	rig_open(&rig, &disk);
	rig.full = true;
	while (rig.last < records)
		rig_step(&rig);
	rig.disk.disk.quiet = UINT32_MAX;
	rig_settle(&rig);
	journal_close(rig.journal);
	rig.journal = NULL;
	rig.disk.disk.quiet = 0;
}

static void
end(void)
{
	if (rig.failure[0] != '\0')
		(void)fprintf(stderr, "%s\n", rig.failure);
	CU_ASSERT_EQUAL(rig.failure[0], '\0');
	rig_close(&rig);
}

static uint32_t
disk_checksum(void)
{
	uint32_t sum = UINT32_MAX;
	for (uint32_t i = 0; i < rig.disk.files_count; i++)
		sum = crc32c_add(sum, rig.disk.files[i].bytes, rig.disk.files[i].size);
	return sum;
}

/* Crashes after `steps` writes of journal_prepare(). True: it had finished by then. */
static bool
prepare_cut(uint64_t steps)
{
	rig.disk.steps_left = steps;
	rig.disk.step_tears = true;
	bool done = journal_prepare(rig.journal, rig.error);
	rig_crash(&rig);
	return done;
}

/* Opens it as a replica with peers does. True: it is damaged. */
static bool
salvage(void)
{
	struct journal_options options = rig.options;
	options.salvage = true;
	options.fallback = rig_shape;
	rig.journal = journal_open(&options, rig.error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(rig.journal);
	return journal_damage(rig.journal) != NULL;
}

/* It takes more than a round of the ring, and has that after a crash. */
static void
goes_on(void)
{
	uint64_t goal = rig.last + 600;
	for (uint32_t i = 0; i < 5000 && rig.last < goal; i++)
		rig_step(&rig);
	CU_ASSERT_TRUE(rig.last >= goal);
	rig_crash(&rig);
	CU_ASSERT_TRUE(rig_start(&rig));
}

static void
a_burst_in_each_file_is_repaired(void)
{
	uint32_t repaired = 0;
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		begin(seed, 1 + 30 * seed);
		for (uint32_t i = 0; i < rig_shape.segments_count; i++) {
			uint64_t unit =
			    (seed + i) % ((rig_shape.segment_size - BURST) / DISK_UNIT + 1);
			memset(rig.disk.files[i].bytes + unit * DISK_UNIT, (int)seed % 2, BURST);
		}
		uint32_t before = disk_checksum();
		CU_ASSERT_TRUE_FATAL(rig_start(&rig));
		CU_ASSERT_EQUAL(disk_checksum(), before);
		repaired += journal_repaired(rig.journal) > 0;
		for (uint64_t steps = 0; !prepare_cut(steps % 2); steps++)
			CU_ASSERT_TRUE_FATAL(rig_start(&rig) && steps < 100);
		CU_ASSERT_TRUE_FATAL(rig_start(&rig));
		CU_ASSERT_EQUAL(journal_repaired(rig.journal), 0);
		goes_on();
		end();
	}
	CU_ASSERT_TRUE(repaired > SEEDS * 3 / 4);
}

static void
parity_is_current_when_idle_and_after_a_start(void)
{
	begin(1, 10);
	for (uint32_t idle = 0; idle < 2; idle++) {
		disk_fake_remove(&rig.disk, "parity-journal");
		CU_ASSERT_TRUE_FATAL(rig_start(&rig) && journal_prepare(rig.journal, rig.error));
		if (idle == 1 && rig_append(&rig))
			rig_settle(&rig);
		rig_crash(&rig);
		for (uint64_t at = 0; at < rig_shape.segment_size; at += DISK_UNIT) {
			rig.disk.files[0].bytes[at + 90] ^= 1;
			CU_ASSERT_TRUE(rig_start(&rig));
			rig_crash(&rig);
			rig.disk.files[0].bytes[at + 90] ^= 1;
		}
	}
	end();
}

/* Removes a file, truncates it, or zeroes all of it but the beginning. */
static void
file_harm(uint32_t index, uint64_t how)
{
	struct disk_fake_file *file = &rig.disk.files[index];
	if (how == 0)
		disk_fake_remove(&rig.disk, file->name);
	else if (how == 1)
		file->size = file->used = index % 2 * (uint64_t)BURST;
	else
		memset(file->bytes + BURST, 0, file->size - BURST);
}

/* Drops all that a damaged journal has, as a replica with peers does. */
static void
forget(void)
{
	rig.last = rig.durable = journal_last(rig.journal);
	rig.trimmed = rig.last + 1;
	journal_trim(rig.journal, rig.trimmed);
	rig_settle(&rig);
	CU_ASSERT_TRUE(rig_append(&rig));
	rig_settle(&rig);
	rig_crash(&rig);
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
}

/* rig_start() fails the test if a journal opens without a record that was durable. */
static void
a_loss_is_harmless_or_stays_known(void)
{
	uint32_t harmless = 0;
	for (uint64_t seed = 0; seed < 3ull * SEEDS; seed++) {
		begin(seed, 1 + 5 * seed);
		if (seed % 5 == 0 && seed % 3 != 2)
			disk_fake_remove(&rig.disk, "parity-journal");
		file_harm(seed % 4, seed % 3);
		uint32_t before = disk_checksum();
		bool damaged = !rig_start(&rig);
		rig_crash(&rig);
		harmless += !damaged;
		CU_ASSERT_TRUE(
		    !damaged || seed % 3 != 0 || strstr(rig.error, "is missing") != NULL);
		CU_ASSERT_EQUAL(salvage(), damaged);
		CU_ASSERT_EQUAL(disk_checksum(), before);
		for (uint64_t steps = 0; !prepare_cut(steps % 2); steps++)
			CU_ASSERT_TRUE_FATAL(salvage() == damaged && steps < 100);
		CU_ASSERT_EQUAL(salvage(), damaged);
		if (damaged)
			forget();
		goes_on();
		end();
	}
	CU_ASSERT_TRUE(harmless > SEEDS / 2 && harmless < 2 * SEEDS);
}

/* A steady load that keeps one record, so each freed file is renamed to be the next one. */
static void
recycle(uint64_t records)
{
	journal_reserve(rig.journal, 0, rig_shape.segment_size / 2);
	rig_settle(&rig);
	for (uint64_t i = 0; i < records; i++) {
		CU_ASSERT_TRUE(rig_append(&rig));
		rig_settle(&rig);
		rig.trimmed = rig.durable;
		journal_trim(rig.journal, rig.trimmed);
	}
	rig_settle(&rig);
	rig_crash(&rig);
}

/* After a loss, segments are numbered anew, and a recycled file may get its former name back. */
static void
recycled_files_do_not_come_back(void)
{
	enum { SUBSETS = 14, CASES = 2 * SUBSETS, LENGTHS = 16 };
	uint32_t losses = 0;
	for (uint64_t i = 0; i < (uint64_t)CASES * LENGTHS; i++) {
		const struct disk_fake_options disk = {
		    .seed = 2 + 4 * i, .latency_ns = 1000, .parity = true, .slow_space = true};
		rig_open(&rig, &disk);
		rig.options.fallback = rig_shape;
		recycle(10 + 5 * (i / CASES));
		if (i % CASES >= SUBSETS)
			disk_fake_remove(&rig.disk, "parity-journal");
		for (uint32_t k = 0; k < rig_shape.segments_count; k++) {
			if ((1 + i % SUBSETS) >> k & 1)
				file_harm(k, 0);
		}
		bool damaged = !rig_start(&rig);
		rig_crash(&rig);
		losses += damaged;
		CU_ASSERT_EQUAL(salvage(), damaged);
		for (uint64_t steps = 0; !prepare_cut(steps % 4); steps++)
			CU_ASSERT_TRUE_FATAL(salvage() == damaged && steps < 100);
		CU_ASSERT_EQUAL(salvage(), damaged);
		journal_reserve(rig.journal, 0, rig_shape.segment_size / 2);
		if (damaged)
			forget();
		for (uint32_t life = 0; damaged && life < 12; life++) {
			recycle(5);
			CU_ASSERT_TRUE_FATAL(rig_start(&rig));
		}
		end();
	}
	CU_ASSERT_TRUE(losses > CASES * LENGTHS / 3);
}

/* The first file is a whole journal by itself, and only the recycled second one tells of more. */
static void
a_recycled_file_shows_a_loss(void)
{
	const struct disk_fake_options disk = {.seed = 1, .latency_ns = 1000};
	rig_open(&rig, &disk);
	while (rig.disk.files[2].bytes[0] == 0)
		rig_step(&rig);
	rig_settle(&rig);
	rig_crash(&rig);
	disk_fake_remove(&rig.disk, "journal-0002");
	(void)snprintf(rig.disk.files[1].name, DISK_FAKE_NAME_SIZE, "journal-0003");
	(void)snprintf(rig.disk.files[3].name, DISK_FAKE_NAME_SIZE, "journal-0001");
	CU_ASSERT_FALSE(rig_start(&rig));
	end();
}

static void
growing_survives_a_crash_at_each_step(void)
{
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		uint64_t extra = seed % 3 == 0 ? PARITY_STRIPE_SIZE : BURST;
		begin(seed, 300 + 9 * seed);
		CU_ASSERT_TRUE_FATAL(rig_start(&rig));
		uint64_t room = journal_room(rig.journal);
		CU_ASSERT_TRUE(journal_grow(rig.journal, extra, rig.error));
		bool done = prepare_cut(seed % 7);
		CU_ASSERT_TRUE_FATAL(rig_start(&rig));
		CU_ASSERT_TRUE(!done || journal_room(rig.journal) >= room + extra - DISK_UNIT);
		goes_on();
		end();
	}
}

static void
rewinding_survives_a_crash_at_each_step(void)
{
	begin(1, 20);
	uint64_t kept = rig.last;
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
	rig.keeps = true;
	while (rig.last < 200)
		rig_step(&rig);
	rig_settle(&rig);
	rig_crash(&rig);
	uint64_t steps = 0;
	do {
		rig.durable = kept;
		CU_ASSERT_TRUE_FATAL(
		    rig_start(&rig) && journal_rewind(rig.journal, kept, rig.error));
	} while (!prepare_cut(steps++ % 2) && steps < 1000);
	rig.last = rig.durable = kept;
	rig.keeps = false;
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
	goes_on();
	end();
}

static struct journal_options
large_options(struct disk_fake *disk, uint16_t replica)
{
	return (struct journal_options){.disk = &disk->disk,
	    .name = "journal",
	    .owner = {.id = 1, .replica = replica},
	    .record_size_max = 2 * LARGE,
	    .blocks_count = 2};
}

/* The same batches at each replica, behind a header of its own size and content. */
static void
large_write(struct disk_fake *disk, uint16_t replica)
{
	static uint64_t batch[LARGE / sizeof(uint64_t)];
	const struct disk_fake_options plain = {.parity = true};
	const struct journal_shape shape = {.segment_size = 4 << 20, .segments_count = 3};
	const struct journal_options options = large_options(disk, replica);
	const uint64_t own[] = {replica, replica};
	const struct journal_part parts[] = {{own, 8u + 8u * replica}, {batch, LARGE}};
	disk_fake_open(disk, &plain);
	CU_ASSERT_TRUE_FATAL(journal_create(&options, &shape, rig.error));
	struct journal *j = journal_open(&options, rig.error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(j);
	for (uint64_t i = 1; i <= LARGE_COUNT; i++) {
		for (uint64_t k = 0; k < LARGE / sizeof(uint64_t); k++)
			batch[k] = i % 2 == 0 || k % 700 == 0 ? random_mix(i << 32 | k) : i;
		CU_ASSERT_EQUAL(journal_append(j, JOURNAL_KEPT, parts, 2), i);
		journal_push(j);
		disk_fake_time(disk, i);
	}
	journal_close(j);
}

/* Whole blocks are gone at both replicas, headers included: far more than parity covers. */
static void
batches_come_from_a_peer(void)
{
	static struct disk_fake disks[2];
	uint64_t block = journal_units(LARGE);
	for (uint16_t i = 0; i < 2; i++) {
		large_write(&disks[i], i);
		memset(disks[i].files[0].bytes + DISK_UNIT + (4 + 6ull * i) * block, 0, 2 * block);
	}
	for (uint16_t i = 0; i < 2; i++) {
		const struct journal_options options = large_options(&disks[i], i);
		CU_ASSERT_PTR_NULL(journal_open(&options, rig.error));
		disks[i].peer = &disks[1 - i];
		struct journal *j = journal_open(&options, rig.error);
		CU_ASSERT_PTR_NOT_NULL_FATAL(j);
		CU_ASSERT_EQUAL(journal_last(j), LARGE_COUNT);
		CU_ASSERT_EQUAL(journal_repaired(j), 2);
		journal_close(j);
	}
	disk_fake_close(&disks[0]);
	disk_fake_close(&disks[1]);
}

static const struct unit_story stories[] = {
    {"a burst in each file is repaired", a_burst_in_each_file_is_repaired},
    {"parity is current when idle and after a start",
	parity_is_current_when_idle_and_after_a_start},
    {"a loss is harmless or stays known", a_loss_is_harmless_or_stays_known},
    {"recycled files do not come back", recycled_files_do_not_come_back},
    {"a recycled file shows a loss", a_recycled_file_shows_a_loss},
    {"growing survives a crash at each step", growing_survives_a_crash_at_each_step},
    {"rewinding survives a crash at each step", rewinding_survives_a_crash_at_each_step},
    {"batches come from a peer", batches_come_from_a_peer},
};

UNIT_MAIN("journal_repair", stories)
