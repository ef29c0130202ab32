/* SPDX-License-Identifier: Apache-2.0 */
/* Snapshots: what a crash leaves is the last whole checkpoint, byte for byte, or said to be
 * damaged. */
#include "tests/sim/disk_fake.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

#include "engine/disk/journal_block.h"
#include "engine/disk/snapshot.h"

enum { PAGES = 250, PAGES_MAX = 4000, SEEDS = 60, LIVES = 12, STEPS_MAX = 600 };

static struct disk_fake disk;
static struct random source;
static struct state state;
static struct snapshots *snapshots;
static struct snapshot_place place;
static char error[JOURNAL_ERROR_SIZE];
static uint64_t seq;	    /* of the last checkpoint */
static uint64_t tried;	    /* that is being written */
static uint64_t whole;	    /* that was said to be whole */
static uint64_t given_up;   /* snapshots */
static uint32_t undo_count; /* of the state */
static uint64_t pages;
static uint64_t region;				       /* bytes */
static uint8_t images[2][PAGES_MAX * STATE_PAGE_SIZE]; /* of the one that was whole, and of the one
							  that was tried */
static uint8_t first_image[PAGES_MAX * STATE_PAGE_SIZE];

/* As an executor does: what is there at the start is the same each time. */
static void
state_start(void)
{
	const struct state_options options = {
	    .size = region,
	    .undo_count = undo_count,
	    .marks_max = 8,
	    .digester = {.burst = toy_digest_burst},
	};
	CU_ASSERT_EQUAL_FATAL(state_open(&state, &options), 0);
	state_modify(&state, state.base, 100);
	memset(state.base, 7, 100);
	memcpy(first_image, state.base, region);
}

static void
start(const struct disk_fake_options *options, uint64_t size, uint32_t undo)
{
	pages = size;
	region = size * STATE_PAGE_SIZE;
	disk_fake_open(&disk, options);
	random_init(&source, options->seed, 2);
	undo_count = undo;
	place = (struct snapshot_place){.disk = &disk.disk, .owner = {.id = 77, .replica = 3}};
	seq = tried = whole = given_up = 0;
	state_start();
	CU_ASSERT_FATAL(snapshots_create(&place, &state, error));
	snapshots = snapshots_open(&place, &state, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(snapshots);
	struct snapshot_found found;
	CU_ASSERT_TRUE(snapshots_load(snapshots, &found, error));
	CU_ASSERT_TRUE(found.seq == 0 && !found.damaged);
	CU_ASSERT_EQUAL(memcmp(state.base, first_image, region), 0);
}

static void
end(void)
{
	snapshots_close(snapshots);
	state_close(&state);
	disk_fake_close(&disk);
}

/* Some pages change, mostly the same few; some become zero. */
static void
execute(void)
{
	for (uint64_t i = random_below(&source, 12); i > 0; i--) {
		uint64_t draw = random_next(&source);
		uint64_t page = draw % (draw >> 32 & 3 ? 20 : pages);
		uint8_t *at = state.base + page * STATE_PAGE_SIZE;
		state_modify(&state, at, STATE_PAGE_SIZE);
		memset(at, draw >> 40 & 7 ? (int)(draw >> 48 & 0xff) : 0, STATE_PAGE_SIZE);
	}
}

static void
progress_note(void)
{
	if (tried != 0 && snapshots_whole(snapshots) == tried) {
		memcpy(images[0], images[1], region);
		whole = tried;
		tried = 0;
	} else if (tried != 0 && snapshots_writing(snapshots) == 0) {
		given_up++;
		tried = 0;
	}
	CU_ASSERT_EQUAL(snapshots_whole(snapshots), whole);
}

/* A burst; now and then a checkpoint, and a snapshot of it. */
static void
step(void)
{
	uint8_t root32[DIGEST_SIZE];
	execute();
	if (random_below(&source, 4) == 0) {
		uint64_t copying = snapshots_copying(snapshots);
		state_checkpoint(&state, ++seq, root32);
		state_release(&state, copying != 0 ? copying : seq);
		if (snapshots_begin(snapshots, seq)) {
			memcpy(images[1], state.base, region);
			tried = seq;
		}
	}
	disk_fake_time(&disk, disk.now_ns + random_below(&source, 2000));
	snapshots_run(snapshots);
	progress_note();
}

/* The power fails; a new state takes what the disk has. False: it is damaged. */
static bool
restart(void)
{
	struct snapshot_found found;
	disk_fake_crash(&disk);
	snapshots_close(snapshots);
	state_close(&state);
	state_start();
	snapshots = snapshots_open(&place, &state, error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(snapshots);
	CU_ASSERT_TRUE_FATAL(snapshots_load(snapshots, &found, error));
	if (found.damaged)
		return false;
	CU_ASSERT_TRUE(found.seq == whole || found.seq == tried);
	const uint8_t *image = found.seq == 0 ? first_image : images[found.seq != whole];
	CU_ASSERT_EQUAL(memcmp(state.base, image, region), 0);
	CU_ASSERT_EQUAL(snapshots_whole(snapshots), found.seq);
	if (found.seq != whole)
		memcpy(images[0], images[1], region);
	seq = whole = found.seq;
	tried = 0;
	return true;
}

static void
the_last_whole_one_survives_crashes(void)
{
	uint64_t made = 0;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const struct disk_fake_options options = {
		    .seed = seed, .latency_ns = 1000, .parity = seed % 2 == 0};
		start(&options, PAGES, 2000);
		for (uint32_t life = 0; life < LIVES; life++) {
			uint64_t before = whole;
			uint64_t steps = random_below(&source, life % 3 == 0 ? STEPS_MAX : 20);
			for (uint64_t i = 0; i < steps; i++)
				step();
			made += whole > before;
			CU_ASSERT_TRUE(restart());
		}
		CU_ASSERT_EQUAL(given_up, 0);
		end();
	}
	CU_ASSERT_TRUE(made / 3 > SEEDS);
}

/* A crash after each burst of the first snapshot, each on what the previous crash left. */
static void
the_first_one_can_be_interrupted(void)
{
	const struct disk_fake_options options = {.seed = 1, .latency_ns = 1000};
	uint32_t steps = 0;
	start(&options, PAGES, 2000);
	for (; whole == 0 && steps < STEPS_MAX; steps++) {
		state_modify(&state, state.base, region);
		memset(state.base, (int)steps + 1, region);
		for (uint32_t i = 0; i < steps; i++)
			step();
		CU_ASSERT_TRUE(restart());
	}
	CU_ASSERT_TRUE(whole > 0 && steps > 10);
	end();
}

/* Many times what the files hold, and never stuck. */
static void
space_is_bounded(void)
{
	const struct disk_fake_options options = {.seed = 1, .latency_ns = 100};
	start(&options, PAGES, 2000);
	for (uint32_t i = 0; i < 20; i++) {
		uint64_t before = whole;
		for (uint32_t k = 0; k < 1000; k++)
			step();
		CU_ASSERT_TRUE(whole > before);
	}
	CU_ASSERT_TRUE(restart());
	end();
}

/* The state loses the checkpoint that is being copied, as it does by a state transfer. */
static void
one_that_is_given_up_harms_nobody(void)
{
	const struct disk_fake_options options = {.seed = 1, .latency_ns = 1000};
	start(&options, PAGES_MAX, 20);
	for (uint32_t i = 0; i < 2000; i++) {
		step();
		if (i % 50 == 0)
			state_release(&state, seq + 1);
	}
	CU_ASSERT_TRUE(given_up > 0);
	CU_ASSERT_TRUE(whole > 0);
	CU_ASSERT_TRUE(restart());
	end();
}

static void
damage_is_never_served(void)
{
	uint32_t damaged = 0;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		const struct disk_fake_options options = {.seed = seed, .latency_ns = 1000};
		start(&options, PAGES, 2000);
		while (whole < 30)
			step();
		const struct disk_place spot = {.file = 0, .size = 128 * 1024};
		disk_fake_rot(&disk, &spot);
		if (!restart()) {
			damaged++;
			/* The state is as if it had been fetched in part; then all is written anew.
			 */
			uint8_t wanted32[DIGEST_SIZE];
			CU_ASSERT_FALSE(state_transfer_done(&state) && snapshots_whole(snapshots));
			memset(wanted32, 1, sizeof(wanted32));
			state_transfer_begin(&state, 1000, wanted32);
		}
		end();
	}
	CU_ASSERT_TRUE(damaged > 0);
}

/* The last block with records, which ends a snapshot when no other one has begun. */
static struct journal_header *
last_block(void)
{
	struct journal_header *last = NULL;
	for (uint32_t i = 0; i < disk.files_count; i++) {
		for (uint64_t at = 0; at < disk.files[i].size; at += DISK_UNIT) {
			struct journal_header *header = (void *)(disk.files[i].bytes + at);
			if (journal_block_parse((void *)header, disk.files[i].size - at) ==
				JOURNAL_WHOLE &&
			    header->records > 0 && (last == NULL || header->block > last->block))
				last = header;
		}
	}
	return last;
}

/* The one before is whole, but who takes it serves what is old. */
static void
an_older_one_is_not_taken_for_the_last_of(uint64_t count)
{
	const struct disk_fake_options options = {.seed = 1, .latency_ns = 1000};
	uint8_t root32[DIGEST_SIZE];
	start(&options, PAGES, 2000);
	for (uint64_t i = 1; i <= count; i++) {
		state_modify(&state, state.base, 1);
		state.base[0]++;
		state_checkpoint(&state, i, root32);
		CU_ASSERT_TRUE(snapshots_begin(snapshots, i));
		for (uint32_t k = 0; k < 10; k++) {
			disk_fake_time(&disk, disk.now_ns + 2000);
			snapshots_run(snapshots);
		}
		CU_ASSERT_EQUAL(snapshots_whole(snapshots), i);
	}
	last_block()->checksum++;
	CU_ASSERT_FALSE(restart());
	end();
}

static void
an_older_one_is_not_taken_for_the_last(void)
{
	an_older_one_is_not_taken_for_the_last_of(1);
	an_older_one_is_not_taken_for_the_last_of(2);
}

static void
a_full_disk_is_noticed_at_once(void)
{
	const struct disk_fake_options options = {.seed = 1, .size_max = STATE_PAGE_SIZE};
	disk_fake_open(&disk, &options);
	undo_count = 100;
	region = STATE_PAGE_SIZE;
	state_start();
	place = (struct snapshot_place){.disk = &disk.disk};
	CU_ASSERT_FALSE(snapshots_create(&place, &state, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "No space left"));
	state_close(&state);
	disk_fake_close(&disk);
}

static const struct unit_story stories[] = {
    {"the last whole one survives crashes", the_last_whole_one_survives_crashes},
    {"the first one can be interrupted", the_first_one_can_be_interrupted},
    {"space is bounded", space_is_bounded},
    {"one that is given up harms nobody", one_that_is_given_up_harms_nobody},
    {"damage is never served", damage_is_never_served},
    {"an older one is not taken for the last", an_older_one_is_not_taken_for_the_last},
    {"a full disk is noticed at once", a_full_disk_is_noticed_at_once},
};

UNIT_MAIN("snapshot", stories)
