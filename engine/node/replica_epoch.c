/* SPDX-License-Identifier: Apache-2.0 */
/* A replica between two epochs, and its opening state. See replica.h and docs/internals/epochs.md.
 */
#include <errno.h>

#include "engine/base/mutant.h"
#include "engine/node/replica_inner.h"

enum { SAVE_ROUNDS = 64 }; /* of snapshots_run() in one call: below a millisecond */

uint64_t
replica_epoch(const struct replica *r)
{
	check(r->archive.snapshots != NULL);
	if (replica_is_resting(r) && r->archive.state_lost)
		return REPLICA_EPOCH_UNKNOWN;
	return snapshots_epoch(r->archive.snapshots);
}

/* A damaged snapshot may be of this very epoch: only replica_resume() may replace it. */
static void
opening_save(struct replica *r, uint64_t epoch)
{
	r->ran = false;
	if (r->archive.snapshots == NULL || r->archive.state_lost)
		return;
	check(epoch > snapshots_epoch(r->archive.snapshots));
	snapshots_cancel(r->archive.snapshots);
	r->save = REPLICA_SAVE_OPENING;
	r->save_epoch = epoch;
}

bool
replica_turn(struct replica *r, const struct epoch_opening *opening)
{
	check(replica_is_resting(r));
	if (r->archive.state_lost || !executor_turn(&r->executor, opening))
		return false;
	opening_save(r, opening->epoch);
	return true;
}

void
replica_turn_stateless(struct replica *r, uint64_t epoch)
{
	check(replica_is_resting(r));
	executor_disown(&r->executor);
	opening_save(r, epoch);
}

void
replica_store(struct replica *r)
{
	struct state *state = &r->executor.state;
	uint8_t root32[DIGEST_SIZE];
	check(replica_is_resting(r) && !r->ran);
	if (r->archive.snapshots == NULL || r->archive.state_lost || state->transferring)
		return;
	check(r->save != REPLICA_SAVE_OPENING);
	/* No journal continues it, so any name will do but that of an opening state. */
	snapshots_cancel(r->archive.snapshots);
	state_history_clear(state);
	state_checkpoint(state, 1, root32);
	r->save = REPLICA_SAVE_AHEAD;
}

/* A snapshot that is half written ends first: the files have room for one unfinished one only. */
int
replica_save(struct replica *r)
{
	struct snapshots *snapshots = r->archive.snapshots;
	const struct disk *disk = r->archive.snapshots_disk;
	check(replica_is_resting(r));
	if (snapshots == NULL)
		return 0;
	journal_retry(snapshots_journal(snapshots));
	for (uint32_t i = 0; i < SAVE_ROUNDS; i++) {
		if (snapshots_writing(snapshots) != 0) {
			snapshots_run(snapshots);
			continue;
		}
		enum replica_save due = r->save;
		r->save = REPLICA_SAVE_NOTHING;
		if (due == REPLICA_SAVE_OPENING)
			snapshots_begin_epoch(snapshots, r->save_epoch);
		else if (due == REPLICA_SAVE_AHEAD)
			(void)snapshots_replace(snapshots, 1);
		if (due == REPLICA_SAVE_NOTHING || !RULE(ENGINE_OPENING_UNSAVED))
			return 0;
	}
	if (disk->wake != NULL)
		disk->wake(disk->self);
	return snapshots_failed(snapshots) ? -EIO : -EINPROGRESS;
}

void
replica_snapshot_soon(struct replica *r)
{
	check(!replica_is_resting(r));
	r->archive.retention.ahead = r->archive.journal != NULL;
	r->archive.quiet = 0;
}

bool
replica_snapshot_pending(const struct replica *r)
{
	const struct retention *retention = &r->archive.retention;
	return r->archive.journal != NULL && (retention->ahead || retention_busy(retention));
}

/*
 * A peer without the opening state may have the first slots in its log, and then no protocol asks
 * for a checkpoint. So the state is held until no log reaches from there to the stable checkpoint.
 */
void
replica_opening_look(struct replica *r, const struct replica_config *config)
{
	const struct protocol_config *protocol = config->shard.protocol;
	struct executor *executor = &r->executor;
	r->opening = config->opening;
	r->opening_until = 2ull * config->executor.checkpoints_max * protocol->checkpoint_interval *
			   protocol->instances_count;
	if (executor->epoch->number == r->opening.epoch || !RULE(ENGINE_OPENING_ASSUMED)) {
		state_hold(&executor->state, 0, true);
		r->transfer.stable = executor_position(executor); /* only those get a snapshot */
		if (protocol->sequencers_count > 0) /* or a beginning that NeoBFT may bypass */
			r->revocable = r->transfer.stable;
		return;
	}
	if (r->archive.state_lost)
		snapshots_salvage(r->archive.snapshots);
	executor_disown(executor);
	r->opening_state = OPENING_MISSING;
}

/*
 * A machine may wait for slot 1 to be executed before it looks at any checkpoint. So it hears what
 * it would of a failed rollback, and then knows that it must fetch one. There is one to fetch: a
 * correct peer says so.
 */
void
replica_opening_doubt(struct replica *r)
{
	const struct transfer *t = &r->transfer;
	uint32_t count = 0;
	for (replica_set gone = t->stay.gone; gone != 0; gone &= gone - 1)
		count += t->asks[set_first(gone)].stable != 0;
	if (r->opening_doubted || count <= (r->shard->byzantine ? t->faults : 0))
		return;
	r->opening_doubted = true;
	r->forgetting = r->all;
	replica_state_moved(r, false);
}

/*
 * A machine gives up a checkpoint for the opening state, which may be gone. So it is told at once
 * that it has no state: it then votes by its log again, and takes any checkpoint.
 */
void
replica_opening_resume(struct replica *r)
{
	transfer_cancel(&r->transfer);
	executor_disown(&r->executor);
	r->opening_state = OPENING_MISSING;
	replica_state_moved(r, false);
}

/* The journal may soon be too long to be replayed without the state. */
void
replica_opening_fetched(struct replica *r)
{
	state_hold(&r->executor.state, 0, r->opening_until != 0);
	r->opening_state = OPENING_HERE;
	if (r->archive.snapshots == NULL || snapshots_writing(r->archive.snapshots) != 0)
		return;
	snapshots_begin_epoch(r->archive.snapshots, r->opening.epoch);
	r->opening_state = OPENING_SAVING;
}
