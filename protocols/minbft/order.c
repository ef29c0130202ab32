/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The normal case: the primary's PREPAREs, the others' COMMITs, and execution of what f + 1 have
 * accepted. See replica.h. One core.
 */
#include "protocols/minbft/replica.h"

#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"
#include "protocols/common/progress.h"

enum {
	TIMEOUT_HOPS = 16,  /* the view timeout is not halved below so many commits */
	ACCEPT_MAX = 4,	    /* COMMITs in a step */
	DELIVER_MAX = 4,    /* batches in a step */
	EMPTY_PART = 16,    /* of a tick, between two empty batches */
	IDLE_INTERVALS = 2, /* checkpoint intervals of idle batches per view timeout */
};

/* ---- idle batches ----------------------------------------------------------------- */

/*
 * A batch without a new request is idle. It costs a liar nothing, and brings on a checkpoint, which
 * displaces the one that a lagging replica is fetching. So idle batches drain from a leaky bucket.
 */
static void
idle_count(struct minbft *r, const struct executed *e)
{
	for (uint32_t i = 0; i < e->results_count && !r->useful; i++)
		r->useful = (e->results[i].flags & (RESULT_DUPLICATE | RESULT_STALE)) == 0;
	if (!e->last)
		return;
	if (!r->useful && !r->remembering)
		r->drained_ns = max_u64(r->drained_ns, r->me.now_ns) +
				r->me.config.view_timeout_ns / (IDLE_INTERVALS * r->interval);
	r->useful = false;
}

/* When the primary may propose the next empty batch. */
static uint64_t
idle_deadline(const struct minbft *r)
{
	uint64_t burst_ns = r->me.config.view_timeout_ns;
	return max_u64(r->proposed_ns + r->tick_ns / EMPTY_PART,
	    r->drained_ns > burst_ns ? r->drained_ns - burst_ns : 0);
}

/* Backups allow twice the burst of a correct primary. Then they pause until a later tick. */
static bool
idle_is_excessive(const struct minbft *r)
{
	return r->drained_ns > r->me.now_ns + 2 * r->me.config.view_timeout_ns;
}

/* ---- the primary's batches -------------------------------------------------------- */

/* Others must find that it has read all that the checkpoint before covers. */
static bool
tracks_reach(const struct minbft *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (r->streams[i].at.counter < r->marks[i].counter)
			return false;
	}
	return true;
}

static bool
window_open(const struct minbft *r)
{
	uint64_t seq = r->said.slot + 1;
	return minbft_leads(r) && minbft_stream_is_open(r) && !r->checkpoints.moving &&
	       minbft_log_start(r, r->said.view) != NULL && minbft_log_holds(r, seq) &&
	       seq - r->checkpoints.stable <= 2 * r->interval && seq > r->committed &&
	       seq <= r->executed + r->me.config.window && minbft_budget_allows(r, seq) &&
	       (seq % r->interval != 0 || tracks_reach(r));
}

uint64_t
minbft_order_deadline(const struct minbft *r)
{
	if (!window_open(r))
		return TIME_NEVER;
	if (r->requests.pool.unordered == 0)
		return minbft_budget_is_low(r) ? idle_deadline(r) : TIME_NEVER;
	return batcher_deadline(&r->requests, r->said.slot <= r->executed ? 0 : TIME_NEVER);
}

static void
head_write(const struct minbft *r, uint8_t *body)
{
	uint32_t count = r->said.slot % r->interval == 0 ? r->me.config.replicas_count : 0;
	struct prepare_head *head = (void *)body;
	struct track *tracks = (void *)(head + 1);
	*head = (struct prepare_head){
	    .slot = r->said.slot, .view = r->said.view, .tracks_count = count};
	for (uint32_t i = 0; i < count; i++)
		tracks[i] = i == r->me.config.self ? r->said : minbft_stream_coverable(r, i);
}

void
minbft_order_propose(struct minbft *r, struct outbox *out)
{
	uint32_t size;
	uint32_t count = requests_measure(&r->requests, &size);
	r->said.slot++;
	r->said.counter++;
	struct slot *slot = minbft_log_slot(r, r->said.slot);
	memset(slot->wanted32, 0, sizeof(slot->wanted32));
	struct body *b = minbft_log_room(r, slot);
	uint32_t head = minbft_log_head_size(r, slot->seq);
	struct letter letter = {
	    .type = MINBFT_PREPARE,
	    .proof = PROOF_COUNTER,
	    .instance = r->me.config.instance,
	    .body_size = head + size,
	    .view = r->said.view,
	    .seq = r->said.counter,
	};
	struct send *s = outbox_send(out, minbft_hearers(r));
	uint8_t *body = outbox_write(out, s, &r->me.stamp, &letter);
	head_write(r, body);
	requests_write(&r->requests, body + head, count);
	outlines_send(&r->me, head, out);
	minbft_stream_written(r, s->header);
	r->proposed_ns = r->me.now_ns;
	/* Its own copy comes back with the digest. */
	check(b != NULL);
	*b = (struct body){.size = head + size,
	    .pending = true,
	    .authentic = true,
	    .timely = true,
	    .own = r->said.view + 1};
	memcpy(minbft_log_bytes(r, slot, b), body, b->size);
}

void
minbft_order_requeue(struct minbft *r)
{
	requests_requeue(&r->requests);
	for (uint64_t seq = r->executed + 1; seq <= r->said.slot && minbft_log_holds(r, seq);
	     seq++) {
		const uint8_t *digest32 = minbft_log_digest(r, r->said.view, seq);
		struct slot *s = minbft_log_slot(r, seq);
		const struct body *b = digest32 != NULL ? minbft_log_body(r, s, digest32) : NULL;
		uint32_t head = minbft_log_head_size(r, seq);
		if (b != NULL)
			requests_mark(
			    &r->requests, minbft_log_bytes(r, s, b) + head, b->size - head);
	}
}

/* ---- COMMIT ------------------------------------------------------------------------ */

/* One RESUME is part of a view's cost: the checkpoint that frees values may need its vote. */
static bool
resume_is_affordable(const struct minbft *r)
{
	const struct start *start = minbft_log_start(r, r->said.change);
	return (start != NULL && r->said.slot == start->slot) ||
	       minbft_budget_is_freed(r, &r->streams[r->me.config.self].base);
}

/*
 * Its state came as a whole: it never accepted the slots before one by one, and may not have seen
 * the NEW-VIEW of the view in which they were decided.
 */
static bool
resume(struct minbft *r, struct outbox *out)
{
	struct resume said = {.slot = r->checkpoints.stable};
	const struct start *start = minbft_log_start(r, r->said.change);
	uint64_t view = r->said.change;
	bool goes_on = minbft_active(r) && view >= r->floor && r->said.slot < said.slot &&
		       resume_is_affordable(r);
	bool enters = !minbft_active(r) && view == r->floor && start != NULL && start->from == view;
	if ((!goes_on && !enters) || minbft_primary(r, view) == r->me.config.self)
		return false;
	r->said.slot = said.slot;
	r->said.view = view;
	minbft_stream_say(r, MINBFT_RESUME, view, &said, out);
	return true;
}

bool
minbft_order_accept(struct minbft *r, struct outbox *out)
{
	bool any = false;
	if (!minbft_stream_is_open(r))
		return false;
	if (resume(r, out))
		return true;
	if (!minbft_active(r) || minbft_leads(r) || idle_is_excessive(r))
		return false;
	for (uint32_t i = 0; i < ACCEPT_MAX && minbft_stream_is_open(r); i++) {
		uint64_t seq = r->said.slot + 1;
		const uint8_t *digest32 = minbft_log_digest(r, r->said.view, seq);
		if (digest32 == NULL || !minbft_log_holds(r, seq) ||
		    seq - r->checkpoints.stable > 2 * r->interval ||
		    !minbft_budget_allows(r, seq) || !minbft_log_is_right(r, seq))
			break;
		r->said.slot = seq;
		minbft_stream_say(r, MINBFT_COMMIT, r->said.view, digest32, out);
		any = true;
	}
	return any;
}

bool
minbft_order_abstains(const struct minbft *r)
{
	uint64_t checkpoint = (r->committed / r->interval + 1) * r->interval;
	bool backs = minbft_active(r) && !minbft_leads(r);
	if (backs && r->said.slot < r->checkpoints.stable && !resume_is_affordable(r))
		return true;
	return backs && r->said.slot < checkpoint && minbft_log_is_stale(r, checkpoint);
}

/* ---- what is decided ----------------------------------------------------------------- */

static const struct track *
vote_of(const struct minbft *r, uint32_t who)
{
	return r->me.config.durable && who == r->me.config.self ? &r->synced : &r->streams[who].at;
}

/* How far f + 1 have accepted this view's log. A liar cannot retract a vote by moving on. */
static uint64_t
slot_accepted(const struct minbft *r, uint64_t view)
{
	uint64_t slots[BFT_REPLICAS_MAX];
	uint32_t n = r->me.config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		const struct track *t = vote_of(r, i);
		if (t->view > view)
			t = minbft_stream_left(r, i, view);
		slots[i] = t->view == view ? t->slot : 0;
	}
	return progress_reached(&r->me, slots, r->me.quorum, r->committed);
}

/* The highest view up to `limit` that f + 1 may have entered. */
static uint64_t
view_reached(const struct minbft *r, uint64_t limit)
{
	uint64_t views[BFT_REPLICAS_MAX];
	uint32_t n = r->me.config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		const struct track *t = vote_of(r, i);
		if (t->view > limit)
			t = minbft_stream_left(r, i, limit);
		views[i] = min_u64(t->view, limit);
	}
	return progress_reached(&r->me, views, r->me.quorum, r->floor);
}

/* "f + 1 COMMITs, the PREPARE included": of one counter after another, so of all before, too. */
void
minbft_order_count(struct minbft *r)
{
	uint64_t decided = r->committed;
	uint64_t view = 0;
	/* All voters of a view may have left it. */
	for (uint64_t at = view_reached(r, UINT64_MAX);; at = view_reached(r, at - 1)) {
		uint64_t slot = slot_accepted(r, at);
		view = slot > decided ? at : view;
		decided = max_u64(decided, slot);
		if (at <= r->floor)
			break;
	}
	r->counts = false;
	while (r->committed < decided && minbft_log_holds(r, r->committed + 1)) {
		const uint8_t *digest32 = minbft_log_digest(r, view, r->committed + 1);
		if (digest32 == NULL)
			break;
		struct slot *s = minbft_log_slot(r, ++r->committed);
		s->decided = true;
		memcpy(s->final32, digest32, 32);
		if (s->read_ns != 0)
			r->figures.commit_ns +=
			    (r->me.now_ns - s->read_ns) / 16 - r->figures.commit_ns / 16;
	}
}

/* The batch to be executed next, or NULL. */
static const struct body *
body_next(const struct minbft *r, struct slot **slot)
{
	uint64_t seq = r->delivered + 1;
	struct slot *s = minbft_log_find(r, seq);
	*slot = s;
	if (r->checkpoints.moving || s == NULL || !s->decided || seq > r->committed ||
	    r->delivered - r->executed >= r->me.config.window)
		return NULL;
	return minbft_log_body(r, s, s->final32);
}

bool
minbft_order_ready(const struct minbft *r)
{
	struct slot *s;
	return body_next(r, &s) != NULL;
}

void
minbft_order_deliver(struct minbft *r, struct outbox *out)
{
	for (uint32_t i = 0; i < DELIVER_MAX; i++) {
		struct slot *s;
		const struct body *b = body_next(r, &s);
		if (b == NULL)
			break;
		uint32_t head = minbft_log_head_size(r, s->seq);
		struct delivery *d = outbox_deliver(out);
		d->seq = s->seq;
		d->batch = minbft_log_bytes(r, s, b) + head;
		d->batch_size = b->size - head;
		d->checkpoint = s->seq % r->interval == 0;
		r->delivered++;
	}
}

void
minbft_order_on_executed(struct minbft *r, const struct executed *e, struct outbox *out)
{
	uint32_t first = out->sends_count;
	replies_send(&r->requests, e, false, out);
	if (e->seq == 0)
		return;
	/* The own vote is on disk, so the replies need no further record. */
	if (minbft_active(r) && r->synced.view == r->said.view && r->synced.slot >= e->seq)
		outbox_rest_on(out, first, OUTBOX_FIRST_RECORD);
	idle_count(r, e);
	if (!e->last)
		return;
	check(e->seq == r->executed + 1);
	r->executed = e->seq;
	r->progress_ns = r->me.now_ns;
	if (minbft_active(r)) {
		r->untimely = false;
		backoff_on_progress(&r->backoff, &r->me, BACKOFF_EASE_BATCHES,
		    max_u64(TIMEOUT_HOPS * r->figures.commit_ns, requests_waited_ns(&r->requests)));
		heartbeat_on_batch(
		    &r->heartbeat, r->backoff.progress == 1, requests_waited_ns(&r->requests));
	}
	if (e->state_digest32 != NULL)
		minbft_checkpoint_taken(r, e->seq, e->state_digest32, out);
	r->news = true;
	if (r->remembering)
		minbft_order_deliver(r, out);
}

void
minbft_order_on_state(struct minbft *r, const struct moved *moved, struct outbox *out)
{
	if (r->checkpoints.fetching != 0) {
		uint64_t oldest_ns = r->me.now_ns - requests_waited_ns(&r->requests);
		if (!minbft_is_starved(r))
			requests_excuse(&r->requests, r->checkpoints.fetching_ns);
		r->outlasted = oldest_ns == r->oldest_ns ? r->outlasted + 1 : 1;
		r->oldest_ns = oldest_ns;
	}
	checkpoints_on_state(&r->checkpoints, moved);
	r->executed = moved->seq;
	r->delivered = moved->seq;
	if (r->committed < moved->seq)
		r->committed = moved->seq;
	r->progress_ns = r->me.now_ns;
	requests_moved(&r->requests);
	/* The offered checkpoints may have gone with the old state. */
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].offer_lost = true;
	minbft_checkpoint_settle(r, out);
	r->news = true;
}
