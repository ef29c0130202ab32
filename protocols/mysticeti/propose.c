/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The own blocks. A draft goes to this replica alone, and comes back signed. It is then journaled
 * and broadcast, and counts here once it is on disk. See replica.h. One core.
 */
#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"
#include "protocols/mysticeti/replica.h"

enum {
	WAIT_PART = 64,	   /* of the view timeout: the wait for leaders, beside a round trip */
	LIVELY_ROUNDS = 3, /* an author whose last block is older is not waited for */
	LATE_STRIDE = 4,   /* its blocks are cited in one round of so many */
	TARDY_TURNS = 8,   /* times n rounds: a leader that outlasted a wait is not waited for */
	WAIT_DOUBLINGS = 6,
	GROWING_ROUNDS = 2 * DAG_DEPTH - DAG_USUAL_ROUNDS, /* of the last stage */
	GENTLE_ROUNDS = 40,   /* of those; the rest outlast any outage */
	HEAD_START_PART = 64, /* of a round trip: for a block's segments, before deferred replies */
};

/*
 * Rounds go on while a batch is unsettled, and for a peer that asks. After memory loss they go on
 * until the forgotten votes and claims are obsolete.
 */
bool
mysticeti_has_work(const struct mysticeti *r)
{
	for (uint16_t author = 0; author < r->dag.n; author++) {
		if (r->dag.authors[author].latest_batch > settled_round(r, author) ||
		    r->dag.authors[author].obsolete < r->restart.floor)
			return true;
	}
	return r->order.cursor.slot < r->own.goal;
}

/*
 * One of f + 1 authors in the next round is correct, so all that it has waited for is here. This
 * keeps correct replicas in step: see "Progress" in docs/protocols/mysticeti-memory.md.
 */
static bool
is_overtaken(const struct dag *d, uint64_t round)
{
	return d->top > round ||
	       (d->high > round && dag_authors(d, round + 1) > d->me->config.faults &&
		   RULE(MYSTICETI_WAITS_BEHIND));
}

static uint64_t
rounds_late(const struct mysticeti *r, uint64_t round)
{
	return round - min_u64(round, committed_round(r) + DAG_USUAL_ROUNDS);
}

/* The wait doubles up to a view timeout while nothing commits. dag.h has the stages. */
uint64_t
mysticeti_patience_ns(const struct mysticeti *r, uint64_t round)
{
	const struct protocol_config *config = &r->me.config;
	uint64_t late = rounds_late(r, round);
	uint64_t last_stage =
	    min_u64(late - min_u64(late, dag_rounds_timed(config)), GROWING_ROUNDS);
	uint64_t doublings = min_u64(late, WAIT_DOUBLINGS) + last_stage / 4 + last_stage -
			     min_u64(last_stage, GENTLE_ROUNDS);
	uint64_t part_ns =
	    min_u64(config->view_timeout_ns / WAIT_PART, TIME_NEVER / 4 >> doublings);
	return config->round_trip_ns + (part_ns << doublings);
}

static uint64_t
wait_ns(const struct mysticeti *r, uint64_t round)
{
	const struct protocol_config *config = &r->me.config;
	const struct dag *d = &r->dag;
	bool expected[BFT_REPLICAS_MAX];
	uint64_t late = rounds_late(r, round);
	bool hasty = late <= dag_rounds_hasty(config);
	for (uint16_t i = 0; i < d->n; i++) {
		bool lively = d->authors[i].latest + LIVELY_ROUNDS >= round &&
			      (r->peers[i].tardy_until <= round || late > 0);
		expected[i] = i != config->self && (!hasty || (lively && !dag_suspects(d, i)));
	}
	return rule_awaits(d, round, expected) ? mysticeti_patience_ns(r, round) : 0;
}

static struct dag_block *
unsynced_block(const struct mysticeti *r)
{
	struct dag_block *b =
	    dag_find(&r->dag, (struct dag_ref){r->own.round, r->me.config.self, NULL});
	while (b != NULL && !b->unsynced)
		b = b->next;
	return b;
}

static uint64_t
next_round(const struct mysticeti *r)
{
	uint64_t committed = committed_round(r);
	uint64_t needed =
	    RULE(MYSTICETI_JUMPS_FREELY) ? rule_first_needed(committed) : r->dag.top + 1;
	uint64_t next = max_u64(r->own.round + 1, needed);
	if (r->restart.recovering || r->restart.unsaved != 0 || r->own.draft_size != 0 ||
	    next > r->dag.top + 1 || next > committed + dag_rounds_max(&r->me.config) ||
	    unsynced_block(r) != NULL)
		return 0;
	return next == 1 || dag_authors(&r->dag, next - 1) >= r->me.quorum ? next : 0;
}

void
mysticeti_plan(struct mysticeti *r)
{
	if (r->own.outdated) {
		uint64_t next = next_round(r);
		if (next != r->own.next)
			r->own.since_ns = 0;
		r->own.next = next;
		r->own.urged = next != 0 && (r->dag.high >= next || mysticeti_has_work(r) ||
						r->order.end < r->order.frontier);
		mysticeti_timeouts_plan(r);
		bool waits = next != 0 && !is_overtaken(&r->dag, next - 1);
		r->own.wait_ns = waits ? wait_ns(r, next - 1) : 0;
		r->own.held = waits && mysticeti_timeouts_hold(r, next - 1);
		r->own.outdated = false;
	}
	if (!r->own.urged && r->requests.pool.unordered == 0)
		r->own.since_ns = 0;
	else if (r->own.since_ns == 0)
		r->own.since_ns = r->me.now_ns;
}

/* A replica that cannot deliver begins no round. It still joins one, which others may need. */
uint64_t
mysticeti_propose_deadline(const struct mysticeti *r)
{
	if (r->own.next == 0 || r->own.held || (order_is_blocked(r) && r->dag.high < r->own.next))
		return TIME_NEVER;
	return max_u64(
	    r->own.urged ? 0 : batcher_deadline(&r->requests, 0), r->own.since_ns + r->own.wait_ns);
}

/* Of twins, one that votes for the first leader. So no certificate is forgone. */
static const struct dag_block *
parent_choose(const struct dag *d, uint64_t round, uint16_t author)
{
	const struct protocol_config *config = &d->me->config;
	const struct dag_block *first = dag_first(d, round, author);
	if (first == NULL || dag_twin(first) == NULL || !RULE(MYSTICETI_CITES_FIRST_TWIN))
		return first;
	uint16_t leader = mysticeti_leader(config, (round - 1) * mysticeti_leaders(config));
	for (const struct dag_block *b = first; b != NULL; b = dag_twin(b)) {
		if (dag_cited(d, b, leader).round == round - 1)
			return b;
	}
	return first;
}

/*
 * Each author's latest block is cited, so that one that came late is delivered, too. Peers may have
 * to fetch a very late one, which should not hold up every round.
 */
static void
head_write(const struct mysticeti *r, uint8_t *body, uint64_t round)
{
	const struct dag *d = &r->dag;
	memset(body, 0, mysticeti_batch_at(d->n));
	memcpy(body, &r->me.wall_us, sizeof(r->me.wall_us));
	for (uint16_t author = 0; author < d->n; author++) {
		uint64_t at = min_u64(round - 1, d->authors[author].latest);
		if (at + LIVELY_ROUNDS < round && round % LATE_STRIDE != 0 &&
		    author != r->me.config.self)
			continue;
		/* A two-round rule may have settled a parent that the quorum needs. */
		uint64_t floor = min_u64(settled_round(r, author), round - min_u64(round, 2));
		for (; at > floor && round - at <= UINT8_MAX; at--) {
			const struct dag_block *b = parent_choose(d, at, author);
			if (b == NULL)
				continue;
			memcpy(body + mysticeti_digest_at(author), b->message->digest, 32);
			body[mysticeti_distance_at(d->n, author)] = (uint8_t)(round - at);
			break;
		}
	}
}

/* After a pause a leader's parents are old, and its own commit would void or retime its batch. */
static bool
would_be_mistimed(const struct mysticeti *r)
{
	uint32_t leaders = mysticeti_leaders(&r->me.config);
	bool leads = false;
	for (uint32_t i = 0; i < leaders; i++)
		leads |= mysticeti_leader(&r->me.config, r->own.round * leaders + i) ==
			 r->me.config.self;
	if (!leads)
		return false;
	uint64_t us = mysticeti_parents_time(&r->dag, r->own.draft, r->own.round);
	return r->me.wall_us > us + BATCH_TIME_AHEAD_US || r->me.wall_us + BATCH_TIME_AHEAD_US < us;
}

static void
draft_send(const struct mysticeti *r, struct outbox *out)
{
	const struct draft draft = {.type = MYSTICETI_BLOCK,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = r->own.draft_size,
	    .view = r->own.round,
	    .seq = r->own.round,
	    .body = r->own.draft};
	member_send(&r->me, replica_bit(r->me.config.self), &draft, out);
	outlines_send(&r->me, mysticeti_batch_at(r->dag.n), out);
}

static void
tardy_note(struct mysticeti *r, uint64_t round)
{
	uint32_t leaders = mysticeti_leaders(&r->me.config);
	for (uint32_t i = 0; i < leaders; i++) {
		uint16_t leader = mysticeti_leader(&r->me.config, round * leaders + i);
		if (dag_find(&r->dag, (struct dag_ref){round, leader, NULL}) == NULL &&
		    r->peers[leader].tardy_until <= round)
			r->peers[leader].tardy_until = round + (uint64_t)TARDY_TURNS * r->dag.n;
	}
}

/*
 * A batch may travel for over DAG_DEPTH rounds of empty blocks, and be left out each time. So all
 * propose their overdue request in the same rounds, which then have no quorum without one.
 */
static void
overdue_free(struct mysticeti *r)
{
	if (r->own.next % DAG_DEPTH == 0 &&
	    requests_waited_ns(&r->requests) > 2 * r->me.config.view_timeout_ns)
		pool_unorder(&r->requests.pool, r->requests.pool.first - 1);
}

void
mysticeti_propose(struct mysticeti *r, struct outbox *out)
{
	uint16_t self = r->me.config.self;
	uint32_t size;
	overdue_free(r);
	uint32_t count = requests_measure(&r->requests, &size);
	check(r->own.next > r->own.round);
	r->own.round = r->own.next;
	r->own.draft_size = mysticeti_batch_at(r->dag.n);
	r->own.outdated = true;
	head_write(r, r->own.draft, r->own.round);
	if (count > 0 && *dag_batches(&r->dag, self, self) < DAG_OWN_BATCHES &&
	    !(r->requests.timed && would_be_mistimed(r))) {
		uint8_t *batch = r->own.draft + r->own.draft_size;
		requests_write(&r->requests, batch, count);
		mysticeti_carry(r, (struct dag_ref){r->own.round, self, NULL}, batch, size);
		r->own.draft_size += size;
	}
	r->figures.proposals++;
	r->figures.late += r->own.wait_ns != 0;
	r->figures.timeouts += r->own.wait_ns >= r->me.config.view_timeout_ns;
	if (r->own.wait_ns != 0)
		tardy_note(r, r->own.round - 1);
	draft_send(r, out);
}

static void
synced_ask(const struct mysticeti *r, struct outbox *out)
{
	const struct draft draft = {.type = MYSTICETI_SYNCED,
	    .flags = SEND_SYNCED,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .view = r->own.round - (r->own.draft_size != 0), /* a draft is not written yet */
	    .seq = r->restart.unsaved};
	member_send(&r->me, replica_bit(r->me.config.self), &draft, out);
}

/* Without that state, replay may lack the room for an own block, whose round would stay empty. */
void
mysticeti_await_snapshot(struct mysticeti *r, uint64_t seq, struct outbox *out)
{
	if (!r->begun || !r->me.config.durable)
		return;
	r->restart.unsaved = seq;
	synced_ask(r, out);
}

void
mysticeti_on_signed(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	struct dag_ref ref = dag_ref_of(m->header);
	if (r->own.draft_size == 0 || ref.round != r->own.round)
		return;
	struct dag_block *b = dag_add(&r->dag, m, true);
	/* Without a free cell, the next tick tries again. */
	if (b == NULL && !dag_is_obsolete(&r->dag, ref) && dag_find(&r->dag, ref) == NULL)
		return;
	r->own.draft_size = 0;
	r->own.outdated = true;
	r->may_accept = true;
	if (b == NULL)
		return;
	b->claimant = r->me.config.self;
	b->slot = r->order.cursor.slot;
	dag_raise(&r->dag, b, MYSTICETI_ACCEPTED);
	mysticeti_block_keep(r, b, true, out);
	if (r->dag.n > 1)
		outbox_relay(out, outbox_send(out, member_others(&r->me)), b->message);
	out->urgent = true;
	r->order.deferred_ns = min_u64(
	    r->order.deferred_ns, r->me.now_ns + r->me.config.round_trip_ns / HEAD_START_PART);
	b->unsynced = r->me.config.durable;
	if (b->unsynced)
		synced_ask(r, out);
}

void
mysticeti_on_synced(struct mysticeti *r, const struct message_header *h)
{
	struct dag_block *b = unsynced_block(r);
	if (b != NULL && b->round == h->view)
		b->unsynced = false;
	if (h->seq == r->restart.unsaved)
		r->restart.unsaved = 0;
	r->may_accept = true;
	r->own.outdated = true;
}

/* Even a message to oneself can find its queue full. A transfer asks again at its end. */
void
mysticeti_propose_tick(struct mysticeti *r, struct outbox *out)
{
	if (r->own.draft_size != 0)
		draft_send(r, out);
	else if ((unsynced_block(r) != NULL || r->restart.unsaved != 0) && !r->checkpoints.moving)
		synced_ask(r, out);
}
