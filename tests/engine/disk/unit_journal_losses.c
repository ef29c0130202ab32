/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A sparse journal with parity, as a replica has it, loses files between many lives. Free files
 * keep old blocks, which must never pass for current ones or make an intact journal seem damaged.
 */
#include "tests/engine/disk/journal_rig.h"
#include "tests/support/unit.h"

#include "engine/disk/journal_inner.h"

#include <errno.h>

enum { SEEDS = 1000, LIVES = 14, SEED_FILLS = 2, SPARE_STEP = 32 << 10 };

static struct journal_rig rig;

/* How a seed uses its journal, and what the test knows of it. */
static struct usage {
	struct random random;
	uint64_t cut_odds;
	uint64_t trim_odds;
	uint64_t spare;
	bool grows;
	bool damaged;	   /* and the journal does not say so yet */
	uint64_t trim_at;  /* the last record when it was last trimmed */
	uint64_t snapshot; /* a record that it may be rewound to; 0: none */
} usage;

static uint64_t
draw(uint64_t limit)
{
	return random_below(&usage.random, limit);
}

static void
begin(uint64_t disk_seed)
{
	const struct disk_fake_options disk = {
	    .seed = disk_seed, .latency_ns = 1000, .parity = true, .slow_space = true};
	rig_open(&rig, &disk);
	rig.options.fallback = rig_shape;
	rig.options.fallback.segment_size_min = 3 * rig_shape.segment_size / 4;
}

static void
end(uint64_t seed)
{
	if (rig.failure[0] != '\0')
		(void)fprintf(stderr, "seed %llu: %s\n", (unsigned long long)seed, rig.failure);
	CU_ASSERT_EQUAL(rig.failure[0], '\0');
	rig_close(&rig);
}

static void
trim(uint64_t kept)
{
	if (rig.durable + 1 <= rig.trimmed + kept)
		return;
	rig.trimmed = rig.durable + 1 - kept;
	journal_trim(rig.journal, rig.trimmed);
	usage.trim_at = rig.last;
	usage.snapshot = 0;
}

static void
cut(void)
{
	if (journal_cut(rig.journal, 0))
		rig.draws[++rig.last] = RIG_CUT;
}

static void
settle(void)
{
	for (uint32_t i = 0; i < 4 || (i < 100 && journal_busy(rig.journal)); i++)
		rig_settle(&rig);
	if (journal_busy(rig.journal))
		rig_fail(&rig, "it never falls idle", rig.last);
}

/* ---- A life ------------------------------------------------------------- */

/* Drops all, and writes one record, as a replica with peers does. A crash may come first. */
static void
loss_write(void)
{
	enum { PUSHES_MAX = 1000 };
	uint64_t pushes = draw(4) == 0 ? draw(12) : PUSHES_MAX;
	bool appended = false;
	rig.trimmed = rig.last + 1;
	journal_trim(rig.journal, rig.trimmed);
	usage.snapshot = 0;
	for (uint64_t i = 0; i < pushes && usage.damaged; i++) {
		appended = appended || rig_append(&rig);
		rig_time(&rig, 1000);
		usage.damaged = !appended || rig.durable < rig.last;
	}
	if (usage.damaged && pushes == PUSHES_MAX)
		rig_fail(&rig, "a loss cannot be recorded", rig.last);
}

static void
burst(void)
{
	for (uint64_t left = draw(5); left > 0 && rig_append(&rig);)
		left--;
	if (draw(usage.trim_odds) == 0)
		trim(draw(draw(2) == 0 ? 3 : 60));
	if (draw(10) == 0)
		journal_reserve(rig.journal, 2 * draw(3) * SPARE_STEP, usage.spare);
	if (draw(usage.cut_odds) == 0)
		cut();
	if (usage.grows && draw(100) == 0 && journal_size(rig.journal) < 1 << 20)
		journal_extend(rig.journal, journal_size(rig.journal) * 3 / 2);
	rig_time(&rig, draw(4000));
	if (!rig.options.fills && rig.durable > usage.trim_at && draw(8) == 0)
		usage.snapshot = rig.durable;
}

/* Removes or truncates files. Only parity that is complete can tell that some were zeroed. */
static void
harm(bool settled)
{
	bool parity_stays = draw(4) != 0;
	uint64_t files = draw(2) == 0 ? UINT64_C(1) << draw(4) : draw(16);
	if (!parity_stays)
		disk_fake_remove(&rig.disk, "parity-journal");
	for (uint32_t i = 0; i < rig_shape.segments_count; i++) {
		char name[JOURNAL_NAME_SIZE];
		journal_file_name(name, "journal", i);
		int number = rig.disk.disk.open(&rig.disk, name);
		if ((files >> i & 1) == 0 || number < 0)
			continue;
		struct disk_fake_file *file = &rig.disk.files[number];
		uint64_t how = draw(parity_stays && settled ? 3 : 2);
		uint64_t at = draw(2) == 0 ? 0 : draw(20) * DISK_UNIT;
		if (how == 0) {
			disk_fake_remove(&rig.disk, name);
		} else if (how == 1) {
			file->size = at;
			file->used = file->used < at ? file->used : at;
		} else {
			memset(
			    file->bytes + at, 0, draw(2) == 0 ? file->size - at : 9UL * DISK_UNIT);
		}
	}
}

/* ---- A start ------------------------------------------------------------ */

static void
future_blocks_check(void)
{
	for (uint32_t i = 0; i < rig.disk.files_count; i++) {
		const struct disk_fake_file *file = &rig.disk.files[i];
		for (uint64_t at = 0; file->bytes != NULL && at < file->used; at += DISK_UNIT) {
			const struct journal_header *header = (const void *)(file->bytes + at);
			if (file->name[0] == 'j' &&
			    journal_block_parse(file->bytes + at, file->size - at) ==
				JOURNAL_WHOLE &&
			    header->segment > rig.journal->next.segment)
				rig_fail(&rig, "a block is left of segment", header->segment);
		}
	}
}

/* Opens it as a replica with peers does. An intact one is held against what was appended. */
static bool
reopen(bool may_be_damaged, uint64_t rewound)
{
	struct journal_options options = rig.options;
	options.salvage = true;
	rig.journal = journal_open(&options, rig.error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(rig.journal);
	if (journal_damage(rig.journal) != NULL) {
		if (!may_be_damaged)
			rig_fail(&rig, "an intact journal is taken for damaged", rig.last);
		return true;
	}
	rig_crash(&rig);
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
	if (rewound != 0) {
		CU_ASSERT_TRUE(journal_rewind(rig.journal, rewound, rig.error));
		rig.durable = rewound;
	}
	return false;
}

/* The power may fail at any step. */
static void
start(bool harmed)
{
	uint64_t rewound = draw(2) == 0 ? usage.snapshot : 0;
	usage.damaged = reopen(harmed || usage.damaged, rewound);
	while (draw(3) == 0) {
		rig.disk.steps_left = draw(8);
		rig.disk.step_tears = draw(2) == 0;
		(void)journal_prepare(rig.journal, rig.error);
		rig.disk.step_tears = false;
		rig_crash(&rig);
		usage.damaged = reopen(usage.damaged, rewound);
	}
	CU_ASSERT_TRUE(journal_prepare(rig.journal, rig.error));
	future_blocks_check();
	rig.last = rig.durable = journal_last(rig.journal);
	if (usage.trim_at > rig.last || rig.trimmed > rig.journal->trimmed) {
		usage.trim_at = rig.last;
		usage.snapshot = 0;
	}
	rig.trimmed = rig.journal->trimmed;
}

/* Returns how many starts have found damage. */
static uint32_t
lives(uint64_t seed)
{
	uint32_t losses = 0;
	usage = (struct usage){0};
	random_init(&usage.random, seed, 2);
	begin(4 * seed + (draw(4) != 0 ? SEED_FILLS : 0));
	usage.cut_odds = 2 + draw(draw(2) == 0 ? 3 : 100);
	usage.trim_odds = 1 + draw(draw(2) == 0 ? 12 : 60);
	usage.spare = rig.options.fills ? draw(8) * SPARE_STEP : 0;
	usage.grows = draw(4) == 0;
	for (uint32_t life = 0; life < LIVES && rig.failure[0] == '\0'; life++) {
		journal_reserve(rig.journal, 0, usage.spare);
		if (usage.damaged)
			loss_write();
		for (uint64_t left = draw(UINT64_C(2) << draw(7)); left > 0 && !usage.damaged;
		     left--)
			burst();
		bool settles = !usage.damaged && draw(3) != 0;
		bool harmed = !usage.damaged && draw(3) == 0;
		if (settles)
			settle();
		rig_crash(&rig);
		if (harmed)
			harm(settles);
		start(harmed);
		losses += usage.damaged;
	}
	end(seed);
	return losses;
}

/* ---- Stories ------------------------------------------------------------ */

static void
losses_are_harmless_or_known(void)
{
	/* Rare: an outdated parity slot hides old blocks; a journal falls idle while it is full. */
	uint32_t losses = lives(4711) + lives(20728);
	for (uint64_t seed = 0; seed < SEEDS; seed++)
		losses += lives(seed);
	CU_ASSERT_TRUE(losses > SEEDS);
}

static void
append_one(void)
{
	(void)rig_append(&rig);
	rig_settle(&rig);
}

/* The first segment stays in place as the spare, and the next two are released. */
static void
crash_beside_a_spare(bool loaded)
{
	settle();
	journal_reserve(rig.journal, 0, SPARE_STEP);
	/* Under load, the live segment has no parity yet. */
	rig.disk.disk.quiet = loaded ? UINT32_MAX : 0;
	while (journal_room(rig.journal) > rig_shape.segment_size - UINT64_C(4) * DISK_UNIT)
		append_one();
	trim(0);
	for (uint32_t i = 0; i < 4; i++)
		append_one();
	rig_crash(&rig);
}

static void
a_spare_segment_is_not_the_journal(void)
{
	for (uint64_t keeps_parity = 0; keeps_parity < 2; keeps_parity++) {
		begin(SEED_FILLS);
		crash_beside_a_spare(keeps_parity);
		disk_fake_remove(&rig.disk, "journal-0003");
		if (!keeps_parity)
			disk_fake_remove(&rig.disk, "parity-journal");
		CU_ASSERT_FALSE(rig_start(&rig));
		end(keeps_parity);
	}
}

static void
a_file_that_ends_in_its_first_block_is_lost(void)
{
	uint32_t severed = 0;
	for (uint64_t seed = 0; seed < 200; seed++) {
		begin(4 * seed + SEED_FILLS);
		crash_beside_a_spare(false);
		disk_fake_remove(&rig.disk, "parity-journal");
		int number = rig.disk.disk.open(&rig.disk, "journal-0003");
		struct disk_fake_file *live = &rig.disk.files[number];
		const struct journal_header *first = (const void *)live->bytes;
		if (first->size > DISK_UNIT) {
			live->size = live->used = DISK_UNIT;
			CU_ASSERT_FALSE(rig_start(&rig));
			severed++;
		}
		end(seed);
	}
	CU_ASSERT_TRUE(severed > 0);
}

/* The next file needs space while a free one may not be released yet. */
static void
space_comes_after_a_trim_and_a_cut(void)
{
	begin(0);
	settle();
	append_one();
	cut();
	settle();
	rig.disk.disk.quiet = UINT32_MAX;
	CU_ASSERT_TRUE(rig_append(&rig));
	trim(0);
	cut();
	rig.disk.disk.quiet = 0;
	for (uint32_t i = 0; i < 10; i++)
		rig_settle(&rig);
	CU_ASSERT_TRUE(rig_append(&rig));
	end(0);
}

static uint8_t *
bytes_of(const char *name)
{
	return rig.disk.files[rig.disk.disk.open(&rig.disk, name)].bytes;
}

/* As an earlier release leaves it. */
static void
start_unanchored_on_a_full_disk(void)
{
	begin(SEED_FILLS);
	settle();
	append_one();
	rig_crash(&rig);
	struct disk_fake_file *parity =
	    &rig.disk.files[rig.disk.disk.open(&rig.disk, "parity-journal")];
	memset(parity->bytes, 0, DISK_UNIT);
	parity->held[0] = false;
	rig.disk.taken -= DISK_UNIT;
	rig.disk.options.size_max = rig.disk.taken;
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
	CU_ASSERT_TRUE(journal_prepare(rig.journal, rig.error));
	rig_settle(&rig);
	CU_ASSERT_EQUAL(rig.disk.unheld, 0);
}

static void
the_anchor_waits_for_space(void)
{
	start_unanchored_on_a_full_disk();
	rig.disk.options.size_max = 0;
	journal_retry(rig.journal);
	crash_beside_a_spare(true);
	memset(bytes_of("journal-0003"), 0, rig_shape.segment_size);
	CU_ASSERT_FALSE(rig_start(&rig));
	end(0);
}

static int
put_without_space(void *self, const struct disk_place *place, const void *bytes)
{
	(void)self;
	(void)place;
	(void)bytes;
	return -ENOSPC;
}

/* A full copy-on-write disk refuses even to overwrite. */
static void
an_intact_journal_starts_without_a_write(void)
{
	begin(SEED_FILLS);
	settle();
	for (uint32_t i = 0; i < 5; i++)
		append_one();
	trim(1);
	append_one();
	settle();
	journal_close(rig.journal);
	rig.disk.disk.put = put_without_space;
	CU_ASSERT_TRUE_FATAL(rig_start(&rig));
	CU_ASSERT_TRUE(journal_prepare(rig.journal, rig.error));
	end(0);
}

/* Blocks of an interrupted snapshot cannot be read at one start, and can at the next. */
static void
a_rewind_lowers_the_anchor(void)
{
	enum { HIDDEN_AT = 8 * DISK_UNIT };
	static uint8_t hidden[10 * DISK_UNIT];
	begin(0);
	settle();
	append_one();
	uint64_t snapshot = rig.durable;
	for (uint32_t i = 0; i < 11; i++)
		append_one();
	rig_crash(&rig);
	memcpy(hidden, bytes_of("journal-0000") + HIDDEN_AT, sizeof(hidden));
	memset(bytes_of("journal-0000") + HIDDEN_AT, 0, sizeof(hidden));
	CU_ASSERT_TRUE(reopen(true, 0) && journal_prepare(rig.journal, rig.error));
	rig_crash(&rig);
	memcpy(bytes_of("journal-0000") + HIDDEN_AT, hidden, sizeof(hidden));
	CU_ASSERT_TRUE(!reopen(false, snapshot) && journal_prepare(rig.journal, rig.error));
	rig_crash(&rig);
	CU_ASSERT_FALSE(reopen(false, 0));
	end(0);
}

/* The same, but blocks before the snapshot stay unreadable. */
static void
a_rewind_lowers_the_anchor_behind_a_gap(void)
{
	enum { HIDDEN_AT = 2 * DISK_UNIT };
	static uint8_t hidden[10 * DISK_UNIT];
	begin(0);
	settle();
	rig.options.fallback.segment_size_min = 0;
	while (rig.journal->next.offset < UINT64_C(20) * DISK_UNIT)
		append_one();
	uint64_t snapshot = rig.durable;
	for (uint32_t i = 0; i < 14; i++)
		append_one();
	rig_crash(&rig);
	memset(bytes_of("journal-0000") + HIDDEN_AT, 0, sizeof(hidden));
	memcpy(hidden, bytes_of("journal-0001") + HIDDEN_AT, sizeof(hidden));
	memset(bytes_of("journal-0001") + HIDDEN_AT, 0, sizeof(hidden));
	CU_ASSERT_TRUE(reopen(true, 0) && journal_prepare(rig.journal, rig.error));
	rig_crash(&rig);
	memcpy(bytes_of("journal-0001") + HIDDEN_AT, hidden, sizeof(hidden));
	CU_ASSERT_TRUE(reopen(true, 0) && journal_rewind(rig.journal, snapshot, rig.error));
	CU_ASSERT_TRUE(journal_prepare(rig.journal, rig.error));
	rig_crash(&rig);
	CU_ASSERT_TRUE(reopen(true, 0) && journal_sound_from(rig.journal) <= snapshot);
	end(0);
}

/* A tool knows no owner, and takes the first id that it sees. Here the first file is free. */
static void
a_foreign_parity_file_does_not_mislead_a_tool(void)
{
	static uint8_t foreign[256 << 10];
	uint64_t size = parity_file_size(rig_shape.segments_count, rig_shape.segment_size);
	CU_ASSERT_TRUE_FATAL(size <= sizeof(foreign));
	begin(0);
	rig_crash(&rig);
	rig.options.owner.id = 99;
	CU_ASSERT_TRUE_FATAL(
	    journal_create(&rig.options, &rig_shape, rig.error) && rig_start(&rig));
	settle();
	append_one();
	rig_crash(&rig);
	memcpy(foreign, bytes_of("parity-journal"), size);
	end(0);

	begin(0);
	settle();
	append_one();
	cut();
	settle();
	append_one();
	trim(1);
	append_one();
	append_one();
	settle();
	rig_crash(&rig);
	memcpy(bytes_of("parity-journal"), foreign, size);
	rig.options.owner.id = 0;
	CU_ASSERT_TRUE(rig_start(&rig));
	end(0);
}

static const struct unit_story stories[] = {
    {"losses are harmless or known", losses_are_harmless_or_known},
    {"a spare segment is not the journal", a_spare_segment_is_not_the_journal},
    {"a file that ends in its first block is lost", a_file_that_ends_in_its_first_block_is_lost},
    {"space comes after a trim and a cut", space_comes_after_a_trim_and_a_cut},
    {"the anchor waits for space", the_anchor_waits_for_space},
    {"an intact journal starts without a write", an_intact_journal_starts_without_a_write},
    {"a rewind lowers the anchor", a_rewind_lowers_the_anchor},
    {"a rewind lowers the anchor behind a gap", a_rewind_lowers_the_anchor_behind_a_gap},
    {"a foreign parity file does not mislead a tool",
	a_foreign_parity_file_does_not_mislead_a_tool},
};

UNIT_MAIN("journal_losses", stories)
