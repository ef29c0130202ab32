/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From committed leaders to log positions, checkpoints and garbage collection. What a commit
 * delivers follows from its leader and the cursor alone, and the cursor is part of each checkpoint.
 * See replica.h. One core.
 */
#include "protocols/common/apply_deliver.h"
#include "protocols/mysticeti/replica.h"

/* ---- Commits ------------------------------------------------------------------------------- */

/*
 * The (f + 1)-th highest of at least 2f + 1 times lies between those of two correct replicas. With
 * f = 0 the block's own time is true, however long a round takes.
 */
uint64_t
mysticeti_parents_time(const struct dag *d, const uint8_t *body, uint64_t round)
{
	uint64_t times_us[BFT_REPLICAS_MAX + 1] = {0};
	uint32_t count = 0;
	if (d->me->config.faults == 0)
		memcpy(&times_us[count++], body, sizeof(times_us[0]));
	for (uint16_t author = 0; author < d->n; author++) {
		const struct dag_block *parent = dag_find(
		    d, (struct dag_ref){round - 1, author, body + mysticeti_digest_at(author)});
		uint64_t us;
		if (body[mysticeti_distance_at(d->n, author)] != 1 || parent == NULL)
			continue;
		memcpy(&us, dag_body(parent), sizeof(us));
		uint32_t index = count++;
		for (; index > 0 && times_us[index - 1] < us; index--)
			times_us[index] = times_us[index - 1];
		times_us[index] = us;
	}
	return times_us[d->me->config.faults];
}

/* Of twins in the marked history, only the one with the lowest digest is delivered. */
static struct dag_block *
marked_block(const struct dag *d, uint64_t round, uint16_t author)
{
	struct dag_block *best = NULL;
	for (struct dag_block *b = dag_first(d, round, author); b != NULL; b = dag_twin(b)) {
		if (b->mark == d->mark &&
		    (best == NULL || (memcmp(b->message->digest, best->message->digest, 32) < 0 &&
					 RULE(MYSTICETI_ARRIVAL_ORDER))))
			best = b;
	}
	return best;
}

/*
 * Some empty blocks take positions too, or rounds could go on without a checkpoint to free them.
 * With several instances all do, so that an idle one keeps up.
 */
static void
block_append(struct mysticeti *r, struct dag_block *b)
{
	dag_discharge(&r->dag, b);
	if (b->batch_size == 0 && b->round % DAG_EMPTY_STRIDE != 0 &&
	    r->me.config.instances_count == 1)
		return;
	r->order.blocks[r->order.end - r->order.start] = b;
	b->position = ++r->order.end;
	if (b->batch_size > 0)
		r->order.batch_last = b->position;
	/* Replies wait until the own journal shows the commit, for the sake of offline backups. */
	r->restart.due |= b->batch_size > 0;
}

/* A commit is the leader's unsettled history, by round and then by author. */
static void
commit_take(struct mysticeti *r, const struct rule_commit *commit)
{
	struct dag *d = &r->dag;
	uint64_t floors[BFT_REPLICAS_MAX] = {0};
	uint64_t last = commit->leader->round;
	uint64_t lowest = last;
	check(commit->slot > r->order.cursor.slot &&
	      commit->slot / mysticeti_leaders(&r->me.config) == last);
	for (uint16_t author = 0; author < d->n; author++) {
		floors[author] = settled_round(r, author);
		if (!RULE(MYSTICETI_LOCAL_HORIZON) && d->high > DAG_DEPTH)
			floors[author] = max_u64(floors[author], d->high - DAG_DEPTH);
		lowest = min_u64(lowest, floors[author] + 1);
	}
	r->order.before = r->order.cursor;
	r->order.start = r->order.end;
	r->order.time_us = mysticeti_parents_time(d, dag_body(commit->leader), last);
	dag_mark_history(d, commit->leader, floors);
	for (uint64_t round = lowest; round <= last; round++) {
		for (uint16_t author = 0; author < d->n; author++) {
			struct dag_block *b =
			    round > floors[author] ? marked_block(d, round, author) : NULL;
			if (b == NULL)
				continue;
			floors[author] = round;
			block_append(r, b);
		}
	}
	r->figures.skipped +=
	    commit->slot - max_u64(r->order.cursor.slot + 1, mysticeti_leaders(&r->me.config));
	r->figures.direct += commit->direct;
	r->figures.indirect += !commit->direct;
	r->order.cursor.slot = commit->slot;
	for (uint16_t author = 0; author < d->n; author++)
		r->order.cursor.depths[author] = (uint8_t)min_u64(last - floors[author], DAG_DEPTH);
	r->own.outdated = true;
	r->may_accept = d->pending_count > 0;
	mysticeti_claims_ask(r);
}

static bool
can_commit(const struct mysticeti *r)
{
	return r->may_commit && !order_is_blocked(r) && r->order.deferred_ns == 0;
}

/*
 * A round has its quorum. With a backlog on long paths the next block goes before the replies,
 * which then fill the uplink while that block travels.
 */
static void
commit_defer(struct mysticeti *r)
{
	uint64_t trip_ns = r->me.config.round_trip_ns;
	if (trip_ns != 0 && r->order.deferred_ns == 0 && r->own.round == r->dag.top &&
	    requests_are_plenty(&r->requests))
		r->order.deferred_ns = r->me.now_ns + trip_ns;
}

static void
commit_try(struct mysticeti *r)
{
	struct rule_commit commit = rule_next(&r->dag, r->order.cursor.slot);
	r->may_commit = commit.leader != NULL;
	if (commit.leader != NULL)
		commit_take(r, &commit);
}

/* ---- Deliveries ---------------------------------------------------------------------------- */

static union bookmark *
bookmark_at(struct mysticeti *r, uint64_t seq)
{
	return &r->order.bookmarks[seq / r->me.config.checkpoint_interval % CHECKPOINTS_KEPT];
}

static bool
can_deliver(const struct mysticeti *r)
{
	const struct protocol_config *config = &r->me.config;
	uint64_t delivered = r->order.delivered;
	return delivered < r->order.end && !r->checkpoints.moving &&
	       delivered < r->order.executed + config->window &&
	       delivered < r->order.base + 2ULL * config->checkpoint_interval &&
	       r->order.retimed_seq <= r->order.executed;
}

/*
 * The executor takes the highest time of all batches, so one liar could expire every key. A batch
 * far ahead of its commit's time is therefore void, and its requests are proposed again. One far
 * behind gets the commit's time.
 */
static void
time_bound(struct mysticeti *r, struct delivery *d)
{
	const struct batch_time *time = batch_time(d->batch, d->batch_size);
	if (time == NULL || !batch_has_time(d->batch, d->batch_size))
		return;
	if (time->us > r->order.time_us + BATCH_TIME_AHEAD_US && RULE(BFT_TIME_AHEAD)) {
		d->batch_size = 0;
		r->figures.voided++;
	} else if (time->us + BATCH_TIME_AHEAD_US < r->order.time_us && RULE(BFT_TIME_LATE)) {
		memcpy(r->order.retimed, d->batch, d->batch_size);
		batch_time_write(r->order.retimed, r->order.time_us);
		d->batch = r->order.retimed;
		r->order.retimed_seq = d->seq;
	}
}

static void
deliver(struct mysticeti *r, struct outbox *out)
{
	const struct dag_block *b = r->order.blocks[r->order.delivered - r->order.start];
	struct delivery *d = apply_batch(&r->me, ++r->order.delivered, out);
	check(b->position == d->seq);
	d->batch = dag_batch(&r->dag, b);
	d->batch_size = b->batch_size;
	d->filler = b->batch_size == 0;
	time_bound(r, d);
	r->may_accept |= !order_is_blocked(r) && r->dag.pending_count > 0;
	if (!d->checkpoint)
		return;
	union bookmark *bookmark = bookmark_at(r, d->seq);
	bookmark->seq = d->seq;
	bookmark->start = r->order.start;
	bookmark->cursor = r->order.before;
	d->bookmark = bookmark;
}

/*
 * True: it has written a record or a vote. A block binds nobody until it is cited or voted on.
 * While the order is blocked, allowances are full for that reason alone, so votes wait a tick.
 */
static bool
accept_try(struct mysticeti *r, struct outbox *out)
{
	uint64_t top = r->dag.top;
	enum accept_rights rights = !order_is_blocked(r) || r->dag.stuck > 0 || r->repair.blocked
					? ACCEPT_VOTES
					: ACCEPT_CLAIMS;
	struct accept_step step =
	    accept_next(&r->dag, r->order.cursor.slot, r->begun ? rights : ACCEPT_RESTORES);
	struct dag_block *b = step.block;
	r->may_accept = b != NULL && r->dag.pending_count > 0;
	if (b == NULL)
		return false;
	if (step.raised)
		mysticeti_block_keep(r, b, step.votes, out);
	if (step.asks) {
		b->asks = 0;
		r->figures.contested++;
	}
	if (step.votes)
		mysticeti_vote(r, b, member_others(&r->me), step.asks, out);
	if (r->dag.top > top)
		commit_defer(r);
	if (b->accepted) {
		r->may_commit = true;
		r->own.outdated = true;
		mysticeti_carry(r, dag_ref_of(b->message), dag_batch(&r->dag, b), b->batch_size);
	}
	return step.votes || (step.raised && r->me.config.durable);
}

bool
mysticeti_can_advance(const struct mysticeti *r)
{
	return r->may_accept || can_commit(r) || can_deliver(r);
}

void
mysticeti_advance(struct mysticeti *r, struct outbox *out)
{
	bool written = false;
	for (uint32_t count = 0; count < MYSTICETI_DELIVERIES;) {
		if (can_deliver(r)) {
			deliver(r, out);
			count++;
		} else if (can_commit(r)) {
			commit_try(r);
		} else if (r->may_accept && !written) {
			written = accept_try(r, out);
		} else {
			return;
		}
	}
}

void
mysticeti_on_executed(struct mysticeti *r, const struct executed *e, struct outbox *out)
{
	replies_send(&r->requests, e, false, out);
	if (e->seq == 0 || !e->last)
		return;
	check(e->seq == r->order.executed + 1);
	r->order.executed = e->seq;
	if (e->state_digest32 != NULL)
		checkpoints_taken(&r->checkpoints, e->seq, e->state_digest32, out);
}

/* ---- Checkpoints --------------------------------------------------------------------------- */

/*
 * What a checkpoint has settled is obsolete, apart from the parents of leaders to come. Any replica
 * can fetch that checkpoint, and then accept whatever is accepted here.
 */
static void
base_move(struct mysticeti *r, const union bookmark *bookmark)
{
	uint64_t round = cursor_round(r, &bookmark->cursor);
	if (bookmark->seq <= r->order.base)
		return;
	for (uint16_t i = 0; i < r->dag.n; i++) {
		uint32_t depth = bookmark->cursor.depths[i];
		r->dag.authors[i].settled = round - min_u64(round, depth);
		r->dag.authors[i].obsolete =
		    round - min_u64(round, max_u32(depth, DAG_PARENT_ROUNDS));
	}
	r->dag.top = max_u64(r->dag.top, round);
	uint64_t kept = min_u64(r->order.base_round, round - min_u64(round, DAG_NEAR));
	dag_prune(&r->dag, kept);
	r->order.base = bookmark->seq;
	r->order.base_round = round;
	r->may_accept = true;
	r->own.outdated = true;
}

void
mysticeti_on_stable(void *self, uint64_t before, struct outbox *out)
{
	struct mysticeti *r = self;
	uint64_t stable = r->checkpoints.stable;
	(void)before;
	(void)out;
	/* Replay needs this checkpoint for the rest of the commit, so replies wait for it too. */
	r->restart.due |= r->order.end > r->order.base + 2ULL * r->me.config.checkpoint_interval;
	if (bookmark_at(r, stable)->seq == stable && !r->checkpoints.moving)
		base_move(r, bookmark_at(r, stable));
}

/* The commit that holds the checkpoint is decided again, and delivered from there on. */
void
mysticeti_on_state(struct mysticeti *r, const struct moved *moved, struct outbox *out)
{
	union bookmark bookmark = {.bytes = {0}};
	if (moved->seq != 0)
		memcpy(&bookmark, moved->bookmark, sizeof(bookmark));
	check(bookmark.seq == moved->seq && bookmark.seq >= r->order.base);
	if (!RULE(MYSTICETI_CURSOR_LOST))
		memset(bookmark.cursor.depths, 0, sizeof(bookmark.cursor.depths));
	(void)checkpoints_on_state(&r->checkpoints, moved);
	r->order.cursor = bookmark.cursor;
	r->order.start = r->order.end = bookmark.start;
	r->order.delivered = r->order.executed = moved->seq;
	r->order.retimed_seq = r->order.awaited = r->order.batch_last = 0;
	r->may_commit = true;
	r->own.outdated = true;
	r->repair.sweep_ns = 0;
	base_move(r, &bookmark);
	mysticeti_await_snapshot(r, moved->seq, out);
	requests_moved(&r->requests);
	checkpoints_resume(&r->checkpoints, moved, out);
}
