/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The invariants of engine/disk/retention.h. A model protocol journals batches as fast as it may,
 * each of which rewrites many pages, while its snapshots go to a much slower disk.
 */
#include "engine/disk/retention.h"

#include "tests/sim/disk_fake.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

enum {
	INTERVAL = 32,
	BATCH_SIZE = 8000,
	BLOCK_SIZE = BATCH_SIZE + 64,
	BLOCKS = 4,
	SEGMENT_SIZE = INTERVAL * 16384,
	PAGES = 256,
	TICK_NS = 1000,
};

static struct rig {
	struct disk_fake journal_disk;
	struct disk_fake snapshot_disk;
	struct state state;
	struct durable durable;
	struct retention retention;
	struct shard shard;
	struct machine machine;
	void *self;
	uint64_t executed;
	uint64_t stable;
	uint64_t lag;	    /* batches between the newest checkpoint and the stable one */
	uint64_t omitted;   /* batches that a faulty restatement leaves out */
	uint64_t pause_max; /* the most ticks without a step */
	uint64_t queued;    /* bytes of the journal that pillars may need */
	bool stuck;	    /* steps journal the same batch again and again */
	char error[JOURNAL_ERROR_SIZE];
} rig;

static struct journal_options journal_options = {
    .disk = &rig.journal_disk.disk,
    .name = "journal",
    .owner = {.id = 5},
    .record_size_max = BLOCK_SIZE,
    .blocks_count = BLOCKS,
};
static const struct snapshot_place place = {.disk = &rig.snapshot_disk.disk, .owner = {.id = 5}};

static void
batch_keep(uint64_t seq, struct outbox *out)
{
	static const uint8_t body[BATCH_SIZE];
	const struct message_header header = {
	    .size = seq != 0 ? BATCH_SIZE : sizeof(header), .seq = seq};
	outbox_keep(out, &header, body);
}

static bool
restate(const void *self, uint64_t part, struct outbox *out)
{
	(void)self;
	if (part == 0 || part > rig.omitted)
		batch_keep(part == 0 ? 0 : rig.stable + part, out);
	return rig.stable + part < rig.executed;
}

static void
execute(void)
{
	uint8_t root32[DIGEST_SIZE];
	uint64_t seq = ++rig.executed;
	rig.shard.frontier = seq;
	rig.state.input_size += BATCH_SIZE - sizeof(struct message_header);
	for (uint64_t page = seq % 8; page < PAGES; page += 8) {
		uint8_t *at = rig.state.base + page * STATE_PAGE_SIZE;
		state_modify(&rig.state, at, STATE_PAGE_SIZE);
		memset(at, 1, STATE_PAGE_SIZE);
		memcpy(at, &seq, sizeof(seq));
	}
	if (seq % INTERVAL != 0)
		return;
	state_checkpoint(&rig.state, seq, root32);
	if (seq <= rig.stable + rig.lag)
		return;
	rig.stable = seq - rig.lag;
	retention_declared(&rig.retention, rig.stable);
	retention_stable(&rig.retention, rig.stable);
}

static bool
replay(void *context, const struct journal_record *record)
{
	const struct message_header *header = (const void *)record->bytes;
	(void)context;
	if (retention_replay(&rig.retention, record))
		return true;
	if (header->seq == rig.executed + 1)
		execute();
	retention_replayed(&rig.retention, &rig.shard, record->number);
	return true;
}

static bool
start(void)
{
	const struct state_options options = {.size = (uint64_t)PAGES * STATE_PAGE_SIZE,
	    .undo_count = 4,
	    .marks_max = 8,
	    .digester = {.burst = toy_digest_burst}};
	struct snapshot_found found;
	CU_ASSERT_EQUAL_FATAL(state_open(&rig.state, &options), 0);
	if (rig.snapshot_disk.files_count == 0)
		CU_ASSERT_FATAL(snapshots_create(&place, &rig.state, rig.error));
	const struct durable_config durable = {
	    .journal = journal_open(&journal_options, rig.error), .message_size_max = BATCH_SIZE};
	const struct retention_config config = {
	    .state = &rig.state,
	    .durable = &rig.durable,
	    .snapshots = snapshots_open(&place, &rig.state, rig.error),
	    .journal_size_min = 8ull * (SEGMENT_SIZE - DISK_UNIT) + 4 * rig.queued,
	    .queued_size = rig.queued,
	    .error = rig.error,
	    .snapshot_after = 2ull * SEGMENT_SIZE,
	    .block_size = BLOCK_SIZE,
	    .blocks_count = BLOCKS,
	    .snapshot_after_min = journal_options.sparse ? SEGMENT_SIZE / 8 : 0,
	};
	CU_ASSERT_FATAL(durable.journal != NULL && config.snapshots != NULL);
	CU_ASSERT_FATAL(snapshots_load(config.snapshots, &found, rig.error) && !found.damaged);
	CU_ASSERT_EQUAL_FATAL(durable_open(&rig.durable, &durable), 0);
	CU_ASSERT_FATAL(retention_init(&rig.retention, &config));
	rig.executed = rig.stable = rig.shard.frontier = found.seq;
	if (found.seq == 0)
		state_mark(&rig.state, 0);
	rig.shard.machines = &rig.self;
	rig.shard.config = (struct shard_config){
	    .machine = &rig.machine, .machines_count = 1, .io = durable_io(&rig.durable)};
	rig.shard.outbox.keep = rig.shard.config.io.keep;
	rig.shard.outbox.keeper = &rig.durable;
	CU_ASSERT_FATAL(journal_replay(durable.journal, replay, NULL, rig.error));
	return retention_resume(&rig.retention, &rig.shard, rig.error);
}

static void
crash(void)
{
	disk_fake_crash(&rig.journal_disk);
	disk_fake_crash(&rig.snapshot_disk);
	snapshots_close(rig.retention.config.snapshots);
	journal_close(rig.durable.journal);
	durable_close(&rig.durable);
	state_close(&rig.state);
}

static void
begin(bool restates, uint64_t lag)
{
	const struct journal_shape shape = {
	    .segment_size = SEGMENT_SIZE, .segments_count = 8, .slow = journal_options.sparse};
	memset(&rig, 0, sizeof(rig));
	rig.lag = lag;
	rig.machine = (struct machine){.keeps_per_step = 2, .restate = restates ? restate : NULL};
	disk_fake_open(
	    &rig.journal_disk, &(struct disk_fake_options){.seed = 1, .latency_ns = TICK_NS / 2});
	disk_fake_open(&rig.snapshot_disk,
	    &(struct disk_fake_options){.seed = 2, .latency_ns = 40ull * TICK_NS});
	CU_ASSERT_FATAL(journal_create(&journal_options, &shape, rig.error));
	CU_ASSERT_FATAL(start());
}

static void
end(void)
{
	crash();
	disk_fake_close(&rig.journal_disk);
	disk_fake_close(&rig.snapshot_disk);
}

/* Returns the number of steps that the protocol could make. */
static uint64_t
run(uint64_t ticks)
{
	uint64_t steps = 0;
	for (uint64_t pause = 0; ticks > 0; ticks--, pause++) {
		disk_fake_time(&rig.journal_disk, rig.journal_disk.now_ns + TICK_NS);
		disk_fake_time(&rig.snapshot_disk, rig.journal_disk.now_ns);
		journal_push(rig.durable.journal);
		bool ready = retention_run(&rig.retention, &rig.shard);
		rig.shard.outbox.keeps_ready = durable_room(&rig.durable);
		rig.pause_max = pause > rig.pause_max ? pause : rig.pause_max;
		if (!ready || rig.shard.outbox.keeps_ready < rig.machine.keeps_per_step)
			continue;
		batch_keep(rig.executed + !rig.stuck, &rig.shard.outbox);
		if (!rig.stuck)
			execute();
		pause = 0;
		steps++;
	}
	return steps;
}

/* Only batches that were still in the journal's buffers may be missing. */
static void
restart(void)
{
	uint64_t executed = rig.executed;
	crash();
	CU_ASSERT_FATAL(start());
	CU_ASSERT(rig.executed <= executed && rig.executed + BLOCKS >= executed);
}

static void
load_is_paced_and_goes_on(void)
{
	for (uint64_t variant = 0; variant < 4; variant++) {
		begin(variant < 3, variant % 3 * INTERVAL);
		run(12000);
		CU_ASSERT(rig.retention.counters.compactions >= 6);
		CU_ASSERT(rig.retention.counters.throttles > 0);
		CU_ASSERT_EQUAL(rig.retention.counters.oversized, 0);
		/* A snapshot takes about 1,000 ticks. */
		CU_ASSERT(rig.pause_max < 400);
		restart();
		end();
	}
}

static void
crashes_in_every_phase_lose_nothing(void)
{
	uint64_t seed = 1;
	for (uint64_t variant = 0; variant < 2; variant++) {
		begin(variant == 1, variant * INTERVAL);
		for (uint32_t life = 0; life < 40; life++) {
			enum retention_phase phase = toy_below(&seed, RETENTION_TRUNCATING + 1);
			for (uint32_t i = 0; i < 2000 && rig.retention.phase != phase; i++)
				run(1);
			run(toy_below(&seed, life % 2 == 0 ? 2 : 30));
			restart();
		}
		run(3000);
		CU_ASSERT(run(3000) > 2ull * INTERVAL);
		end();
	}
}

/* The restart must not cost clients what is left of the snapshot's budget. */
static void
a_resumed_compaction_keeps_its_budget(void)
{
	begin(true, 0);
	while (rig.retention.phase != RETENTION_SNAPSHOTTING)
		run(1);
	run(10);
	uint64_t left = rig.retention.budget - rig.retention.written;
	restart();
	CU_ASSERT_EQUAL_FATAL(rig.retention.phase, RETENTION_SNAPSHOTTING);
	CU_ASSERT(rig.retention.budget >= left);
	while (rig.retention.phase != RETENTION_IDLE)
		run(1);
	CU_ASSERT(rig.retention.room + 4ull * BLOCK_SIZE >= journal_size(rig.durable.journal) / 2);
	end();
}

/* Without the room for them, no later compaction would fit. */
static void
a_start_in_any_phase_makes_room_for_new_pillars(void)
{
	for (enum retention_phase phase = RETENTION_IDLE; phase <= RETENTION_TRUNCATING; phase++) {
		begin(true, INTERVAL);
		run(20);
		while (rig.retention.phase != phase)
			run(1);
		run(phase == RETENTION_SNAPSHOTTING ? 10 : 0);
		rig.queued = 6ull * SEGMENT_SIZE;
		restart();
		CU_ASSERT(phase != RETENTION_SNAPSHOTTING || rig.retention.phase == phase);
		run(6000);
		CU_ASSERT_FALSE(retention_exhausted(&rig.retention));
		CU_ASSERT(run(1500) > INTERVAL);
		restart();
		end();
	}
}

static void
costly_reads_start_a_compaction(void)
{
	for (uint64_t work = 0; work < 2; work++) {
		begin(true, 0);
		rig.state.statistics.work = work << 25;
		while (rig.executed < INTERVAL + 2)
			run(1);
		CU_ASSERT_EQUAL(rig.retention.phase != RETENTION_IDLE, work != 0);
		end();
	}
}

static void
records_without_progress_are_reclaimed(void)
{
	begin(true, INTERVAL);
	run(100);
	rig.stuck = true;
	CU_ASSERT(run(6000) * BATCH_SIZE > 3 * journal_size(rig.durable.journal));
	CU_ASSERT(rig.retention.counters.forced > 3);
	restart();
	end();
}

/* The full journal that this leaves is also what a restart must be able to rescue. */
static void
an_incomplete_restatement_truncates_nothing(void)
{
	begin(true, INTERVAL);
	rig.omitted = 1;
	run(3000);
	CU_ASSERT_EQUAL(rig.retention.counters.compactions, 0);
	CU_ASSERT(rig.retention.counters.incomplete > 0);
	CU_ASSERT(retention_exhausted(&rig.retention));
	rig.omitted = 0;
	restart();
	run(3000);
	CU_ASSERT(run(3000) > 2ull * INTERVAL);
	restart();
	end();
}

static void
a_gap_is_refused(void)
{
	begin(true, 0);
	run(3000);
	crash();
	disk_fake_close(&rig.snapshot_disk);
	disk_fake_open(&rig.snapshot_disk, &(struct disk_fake_options){.seed = 3});
	CU_ASSERT_FALSE(start());
	CU_ASSERT_PTR_NOT_NULL(strstr(rig.error, "operations are missing"));
	end();
}

static void
sparse_begin(bool restates)
{
	journal_options.sparse = journal_options.fills = true;
	begin(restates, 0);
	rig.snapshot_disk.options.latency_ns = TICK_NS;
}

static void
sparse_end(void)
{
	CU_ASSERT_EQUAL(rig.journal_disk.unheld + rig.snapshot_disk.unheld, 0);
	end();
	journal_options.sparse = journal_options.fills = false;
}

static void
freed_files_are_reused_without_new_zeroes(void)
{
	for (uint32_t restates = 0; restates < 2; restates++) {
		sparse_begin(restates);
		run(3000);
		uint64_t written = rig.journal_disk.written;
		uint64_t steps = run(3000);
		CU_ASSERT(steps * BATCH_SIZE > 4 * journal_size(rig.durable.journal));
		CU_ASSERT(rig.journal_disk.written - written < steps * BATCH_SIZE * 5 / 4);
		CU_ASSERT(rig.journal_disk.taken < journal_size(rig.durable.journal) * 3 / 4);
		sparse_end();
	}
}

static uint64_t
run_retrying(uint64_t ticks)
{
	uint64_t steps = 0;
	for (; ticks > 0; ticks -= 50) {
		journal_retry(rig.durable.journal);
		journal_retry(snapshots_journal(rig.retention.config.snapshots));
		steps += run(50);
	}
	return steps;
}

/* Somebody else takes all space that is free, or is freed later. */
static void
a_full_disk_stalls_compacts_restarts_and_resumes(void)
{
	for (uint32_t variant = 0; variant < 8; variant++) {
		sparse_begin(variant % 2 == 0);
		run(60 + 37 * variant);
		while (retention_busy(&rig.retention) ||
		       journal_busy(snapshots_journal(rig.retention.config.snapshots)))
			run(1);
		rig.journal_disk.options.size_max = rig.snapshot_disk.options.size_max = 1;
		uint64_t compactions = rig.retention.counters.compactions;
		run_retrying(2000);
		CU_ASSERT(rig.retention.starved);
		CU_ASSERT_EQUAL(run_retrying(200), 0);
		CU_ASSERT(rig.retention.counters.compactions > compactions);
		uint64_t executed = rig.executed;
		restart();
		CU_ASSERT_EQUAL(rig.executed, executed);
		run_retrying(200);
		CU_ASSERT_FALSE(journal_failed(rig.durable.journal));
		rig.journal_disk.options.size_max = rig.snapshot_disk.options.size_max = 0;
		CU_ASSERT(run_retrying(1000) > 4ull * INTERVAL);
		CU_ASSERT_FALSE(rig.retention.starved);
		sparse_end();
	}
}

static const struct unit_story stories[] = {
    {"load is paced and goes on", load_is_paced_and_goes_on},
    {"crashes in every phase lose nothing", crashes_in_every_phase_lose_nothing},
    {"a resumed compaction keeps its budget", a_resumed_compaction_keeps_its_budget},
    {"a start in any phase makes room for new pillars",
	a_start_in_any_phase_makes_room_for_new_pillars},
    {"costly reads start a compaction", costly_reads_start_a_compaction},
    {"records without progress are reclaimed", records_without_progress_are_reclaimed},
    {"an incomplete restatement truncates nothing", an_incomplete_restatement_truncates_nothing},
    {"freed files are reused without new zeroes", freed_files_are_reused_without_new_zeroes},
    {"a full disk stalls, compacts, restarts and resumes",
	a_full_disk_stalls_compacts_restarts_and_resumes},
    {"a gap is refused", a_gap_is_refused},
};

UNIT_MAIN("retention", stories)
