/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From committed blocks to replies: a block's height is its sequence number. See
 * replica.h. One core.
 */
#include "protocols/bft/chain/replica.h"

/* A commit can bring the blocks of a whole rotation, of which only one was needed. */
uint64_t
apply_slack(const struct chain *r)
{
	uint32_t rotation = min_u32(r->me.config.replicas_count - 1u, CHAIN_EMPTY_MAX);
	return max_u64(r->interval + 1, rotation) - 1;
}

/*
 * Siblings follow whatever is delivered here, with empty blocks where they have
 * nothing else. And what stands on the block that is needed can be committed with
 * it: where one leader is silent, the chain is committed three blocks at a time. If
 * those were delivered at once, two idle instances would chase each other without
 * end, each one's surplus being what the other has to reach. So while no request
 * waits, empty blocks at the end do: until the siblings' frontier has come there, or
 * there are more of them than apply_slack(). Replicas may differ on whether a
 * request waits, so each follows its peers, too: one that went ahead alone would give up
 * views in the siblings, where nobody else has a reason to propose.
 *
 * Replay does not tell an idle instance of the frontier. Where reads are not ordered, it holds
 * nothing back: the first read after a restart must see every write that was answered before.
 */
uint64_t
apply_due(const struct chain *r)
{
	bool replays_for_reads = r->nonce == 0 && replies_wait_for_disk(r);
	bool idle = has_siblings(r) && r->requests.pool.unordered == 0 && !replays_for_reads;
	uint64_t slack = idle ? apply_slack(r) : 0;
	uint64_t due = r->committed > slack ? r->committed - slack : 0;
	due = r->asked > due ? r->asked : due;
	due = r->followed > due ? r->followed : due;
	due = r->frontier > due ? r->frontier : due;
	return due < r->committed ? due : r->committed;
}

bool
apply_ready(const struct chain *r)
{
	return !has_lanes(r) && !r->checkpoints.moving && !r->broken &&
	       r->delivered < apply_due(r) && r->delivered - r->executed < r->me.config.window &&
	       checkpoints_admit(&r->checkpoints, r->delivered + 1) &&
	       chain_at(r, r->delivered + 1) != NULL;
}

static void
cuts_deliver(struct chain *r, struct outbox *out)
{
	while (r->delivered < r->committed && !r->broken && lanes_can_order(&r->lanes)) {
		const struct block *b = chain_at(r, r->delivered + 1);
		check(b != NULL);
		lanes_order(&r->lanes, cut_of(r, b));
		r->delivered = r->lanes.end.height;
	}
	r->lanes.paused = !may_speak(r);
	lanes_deliver(&r->lanes, out);
}

/* A few a step; what is left is due at the burst's end. */
void
apply_deliver(struct chain *r, struct outbox *out)
{
	if (has_lanes(r))
		cuts_deliver(r, out);
	for (uint32_t i = 0; i < CHAIN_DELIVER_MAX && apply_ready(r); i++) {
		const struct block *b = chain_at(r, r->delivered + 1);
		struct delivery *d = outbox_deliver(out);
		d->seq = b->height;
		d->batch = b->batch_size > 0 ? tree_batch(&r->tree, b) : NULL;
		d->batch_size = b->batch_size;
		d->checkpoint = b->height % r->interval == 0;
		r->delivered++;
	}
}

/* One interval behind the stable checkpoint is kept, for those who are a little late. */
void
apply_prune(struct chain *r)
{
	if (has_lanes(r)) {
		lanes_on_stable(&r->lanes);
		r->executed = r->lanes.executed.height;
	}
	uint64_t stable = stable_height(r);
	check(stable <= r->executed);
	complain_forget(r);
	if (stable > r->interval)
		tree_prune(&r->tree, stable - r->interval);
}

/*
 * Whom clients ask next. Looked at when they are answered, not before: while a
 * request is under way the chain seems to go on, and since clients believe the
 * highest hint, a lone one would ask the leader after that who has to propose.
 * Blocks that waited for siblings are executed together: if all of their clients asked
 * the same leader, its block could not hold them, and the next one's would be empty.
 */
static void
hint_renew(struct chain *r, uint32_t count)
{
	uint64_t hint = propose_hint(r);
	bool full = r->hinted + count > r->me.config.batch_count_max;
	if (full && hint == r->me.view && has_siblings(r) && !r->me.config.stable_leader)
		hint++;
	if (hint > r->me.view) {
		r->me.view = hint;
		r->hinted = 0;
	}
	r->hinted += count;
}

/*
 * What is committed is on the disks of q replicas, so an answer need not wait for this one's. But
 * where reads are answered from the state, who has told of a write must know of it for ever.
 */
static void
answer(struct chain *r, const struct executed *e, struct outbox *out)
{
	uint32_t first = out->sends_count;
	replies_send(&r->requests, e, false, out);
	if (!r->me.config.durable || replies_wait_for_disk(r))
		return;
	for (uint32_t i = first; i < out->sends_count; i++)
		out->sends[i].flags |= SEND_FREE;
}

void
apply_on_executed(struct chain *r, const struct executed *e, struct outbox *out)
{
	if (has_lanes(r)) {
		lanes_on_executed(&r->lanes, e, out);
		r->executed = r->lanes.executed.height;
		return;
	}
	if (e->results_count > 0)
		hint_renew(r, e->results_count);
	answer(r, e, out);
	if (__builtin_expect(r->watch.armed, 0) && e->seq != 0) {
		const struct block *b = chain_at(r, e->seq);
		watch_on_executed(&r->watch, e, b != NULL ? b->batch_size : 0);
	}
	if (e->seq == 0 || !e->last)
		return;
	check(e->seq == r->executed + 1);
	r->executed = e->seq;
	r->executed_ns = r->me.now_ns;
	if (e->state_digest32 == NULL)
		return;
	struct checkpoint taken = {.seq = e->seq};
	memcpy(taken.digest32, e->state_digest32, sizeof(taken.digest32));
	checkpoints_taken(&r->checkpoints, taken.seq, taken.digest32, out);
}

/*
 * A replica that voted for a write must know of it in every later read. Recovery restores the lock,
 * but not what a former life executed: the QC that committed it may be of an abandoned branch. All
 * of that is in views below `floor`, and so it precedes any committed block of a later view.
 *
 * A journal that was written without --read-only may lack the decision of an answered write. But
 * one of any q replicas has voted for that write's block, in a view below its `resumed_view`.
 */
static bool
has_former_writes(const struct chain *r)
{
	uint64_t view = max_u64(r->floor, r->resumed_view);
	if (r->silent && r->floor == 0)
		return false;
	if (view == 0)
		return true;
	const struct block *last = chain_at(r, r->executed);
	return last != NULL && last->view >= view;
}

/* What is executed is always committed. */
bool
apply_may_read(const struct chain *r)
{
	return !r->checkpoints.moving && !r->broken && has_former_writes(r);
}

/* A committed block has been in the trees of the q replicas that voted for it. */
void
apply_on_read(struct chain *r, const struct message *m, struct outbox *out)
{
	bool applies = read_queue_applies(&r->me.config);
	if (applies && !apply_may_read(r))
		return;
	if (applies && r->executed >= r->read_barrier)
		replies_read(m, out);
	else
		read_queue_add(&r->reads, m, r->read_barrier, out);
}

void
apply_on_state(struct chain *r, const struct moved *moved, struct outbox *out)
{
	if (r->checkpoints.fetching != 0)
		requests_excuse(&r->requests, r->checkpoints.fetching_ns);
	if (has_lanes(r))
		lanes_on_state(&r->lanes, moved);
	else
		checkpoints_on_state(&r->checkpoints, moved);
	r->executed = has_lanes(r) ? r->lanes.executed.height : moved->seq;
	r->delivered = has_lanes(r) ? r->lanes.end.height : moved->seq;
	chain_restart(r, r->delivered, out);
	chain_seek(r, out);
	requests_moved(&r->requests);
	checkpoints_resume(&r->checkpoints, moved, out);
}
