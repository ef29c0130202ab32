/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Giving up a round's first leader by agreement, once the first stage of dag.h is over. One core.
 *
 * While a correct replica is away, liars are part of each quorum. If the others went on without
 * their votes, the liars could spoil every leader, and run up a wait that outlasts the outage. So
 * in these rounds no timer ends the wait for votes. That is live only if no correct replica
 * abstains alone, which Bracha's broadcast ensures:
 *
 *     its wait has expired, and the leader's block is missing   it says so
 *     q have said so, or f + 1 are ready                        it is ready
 *     q are ready                                               it may abstain
 *     f + 1 are ready                                           it stops waiting for votes
 *
 * A peer may abstain on this replica's readiness, so that is journaled before it is told.
 */
#include "protocols/mysticeti/replica.h"

static bool
needs_agreement(const struct mysticeti *r, uint64_t round)
{
	return round > committed_round(r) + DAG_USUAL_ROUNDS + dag_rounds_hasty(&r->me.config) &&
	       RULE(MYSTICETI_ABSTAINS_ALONE);
}

static uint16_t
first_leader(const struct mysticeti *r, uint64_t round)
{
	return mysticeti_leader(&r->me.config, round * mysticeti_leaders(&r->me.config));
}

static bool
lacks_leader(const struct mysticeti *r, uint64_t round)
{
	return dag_first(&r->dag, round, first_leader(r, round)) == NULL;
}

/* Could the leader of `round` still get q votes? One that has equivocated is given up. */
static bool
lacks_votes(const struct mysticeti *r, uint64_t round)
{
	const struct dag *d = &r->dag;
	uint16_t leader = first_leader(r, round);
	uint32_t voted = 0;
	if (lacks_leader(r, round) || dag_twin(dag_first(d, round, leader)) != NULL)
		return false;
	for (uint16_t author = 0; author < d->n; author++) {
		const struct dag_block *b = dag_first(d, round + 1, author);
		while (b != NULL && dag_cited(d, b, leader).round != round)
			b = dag_twin(b);
		voted += b != NULL;
	}
	return voted < r->me.quorum && voted + d->n - dag_authors(d, round + 1) >= r->me.quorum;
}

bool
mysticeti_timeouts_hold(const struct mysticeti *r, uint64_t round)
{
	const struct timeouts *t = &r->timeouts;
	if (!needs_agreement(r, round))
		return false;
	if (lacks_leader(r, round) && quorum_count(t->ready) < r->me.quorum)
		return true;
	return needs_agreement(r, round - 1) &&
	       quorum_count(t->ready_before) <= r->me.config.faults && lacks_votes(r, round - 1);
}

static uint64_t
flags_of(const struct mysticeti *r)
{
	const struct timeouts *t = &r->timeouts;
	uint16_t self = r->me.config.self;
	return (set_has(t->expired, self) ? MYSTICETI_TIMEOUT_EXPIRED : 0) |
	       (set_has(t->ready, self) ? MYSTICETI_TIMEOUT_READY : 0) |
	       (set_has(t->ready_before, self) ? MYSTICETI_TIMEOUT_READY_BEFORE : 0);
}

static void
readiness_judge(struct mysticeti *r)
{
	struct timeouts *t = &r->timeouts;
	r->own.outdated = true;
	if (set_has(t->ready, r->me.config.self) ||
	    (quorum_count(t->expired) < r->me.quorum &&
		quorum_count(t->ready) <= r->me.config.faults))
		return;
	t->ready |= replica_bit(r->me.config.self);
	r->readiness.rounds[t->round % 2] = t->round;
	r->readiness.unkept = r->me.config.durable;
	t->untold = true;
}

static replica_set
own_readiness(const struct mysticeti *r, uint64_t round)
{
	return round != 0 && r->readiness.rounds[round % 2] == round
		   ? replica_bit(r->me.config.self)
		   : 0;
}

/* Two rounds suffice: whoever waits for an earlier one is overtaken by a quorum. */
void
mysticeti_timeouts_plan(struct mysticeti *r)
{
	struct timeouts *t = &r->timeouts;
	uint64_t round = max_u64(max_u64(r->own.next, r->own.round), 1) - 1;
	if (round > t->round) {
		*t = (struct timeouts){.round = round,
		    .since_ns = r->me.now_ns,
		    .ready = own_readiness(r, round),
		    .ready_before =
			(round == t->round + 1 ? t->ready : 0) | own_readiness(r, round - 1),
		    .untold = t->untold};
	}
	t->expiry_ns = needs_agreement(r, t->round) && !t->is_over
			   ? t->since_ns + mysticeti_patience_ns(r, t->round)
			   : 0;
}

void
mysticeti_timeouts_keep(const struct mysticeti *r, struct outbox *out)
{
	const struct word word = {
	    MYSTICETI_TIMEOUT, r->readiness.rounds[0], r->readiness.rounds[1], NULL};
	if ((word.view != 0 || word.seq != 0) && RULE(MYSTICETI_TIMEOUTS_FORGOTTEN))
		member_keep(&r->me, &word, &(struct kept){0}, out);
}

void
mysticeti_replay_timeout(struct mysticeti *r, const struct message_header *h)
{
	r->readiness.rounds[0] = h->view;
	r->readiness.rounds[1] = h->seq;
}

/* Only the first TIMEOUT waits for the record, or repeats would pile up behind a slow disk. */
static void
timeout_send(struct mysticeti *r, struct outbox *out)
{
	bool first = r->readiness.unkept;
	if (first) {
		mysticeti_timeouts_keep(r, out);
		r->readiness.awaited = outbox_awaited(out);
		r->readiness.unkept = false;
	}
	bool synced =
	    out->progress == NULL || out->progress(out->keeper).durable >= r->readiness.awaited;
	const struct draft draft = {.type = MYSTICETI_TIMEOUT,
	    .flags = first ? 0 : SEND_FREE,
	    .view = r->timeouts.round,
	    .seq = flags_of(r)};
	if ((first || synced) && draft.seq != 0 && r->dag.n > 1)
		member_send(&r->me, member_others(&r->me), &draft, out);
}

void
mysticeti_timeouts_on_timer(struct mysticeti *r, struct outbox *out)
{
	struct timeouts *t = &r->timeouts;
	if (t->expiry_ns != 0 && t->expiry_ns <= r->me.now_ns) {
		t->is_over = true;
		t->expired |= lacks_leader(r, t->round) ? replica_bit(r->me.config.self) : 0;
		readiness_judge(r);
	}
	timeout_send(r, out);
	t->untold = false;
}

void
mysticeti_timeouts_repeat(struct mysticeti *r)
{
	r->timeouts.untold |= flags_of(r) != 0;
}

/* What it says stays true, so a replay is harmless. Senders repeat what has come too early. */
void
mysticeti_on_timeout(struct mysticeti *r, const struct message_header *h)
{
	struct timeouts *t = &r->timeouts;
	replica_set sender = replica_bit(h->sender);
	replica_set ready = (h->seq & MYSTICETI_TIMEOUT_READY) != 0 ? sender : 0;
	replica_set ready_before = (h->seq & MYSTICETI_TIMEOUT_READY_BEFORE) != 0 ? sender : 0;
	if (h->view == t->round) {
		t->expired |= (h->seq & MYSTICETI_TIMEOUT_EXPIRED) != 0 ? sender : 0;
		t->ready |= ready;
		t->ready_before |= ready_before;
	} else if (h->view == t->round + 1) {
		t->ready |= ready_before;
	} else if (h->view == t->round - 1) {
		t->ready_before |= ready;
	}
	readiness_judge(r);
}
