/* SPDX-License-Identifier: Apache-2.0 */
/* See signing.h. */
#include "protocols/bft/signing.h"

#include "engine/base/random.h"
#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"

enum {
	TERM_TIMEOUTS = 32, /* the first term: ten times what two failed views cost */
	TERM_DOUBLINGS_MAX = 5,
	MEMORY_TIMEOUTS = 256, /* after a failure, or the end of a term */
	DEMAND_TIMEOUTS = 2,   /* for which one message counts */
	SENDS_PER_TIMEOUT = 4,
	WITNESS_PART = 8, /* of the view timeout: the wait after which a witness is chosen */
};

enum verdict
signing_screen(const struct requests *q, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->seq < BFT_COMPLAINT_PASSED_OVER)
		return requests_screen_complaint(q, m, claims);
	if (!member_proof_fits(q->me, h) || m->body_size != 0 || h->seq >= BFT_COMPLAINTS_END ||
	    h->sender == q->me->config.self)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, q->me->config.self);
	return VERDICT_STEP;
}

static void
policy_update(const struct signing *s, struct requests *q)
{
	const struct member *me = q->me;
	replica_set peers =
	    column_at_least(COLUMN(s->demands_ns, me->config.replicas_count), me->now_ns + 1);
	enum signing_policy policy = peers != 0 ? SIGNING_ACCEPTED : SIGNING_BY_CLIENT;
	if (me->now_ns < s->term_end_ns)
		policy =
		    quorum_count(peers) + 1 >= me->quorum ? SIGNING_REQUIRED : SIGNING_DEMANDED;
	requests_set_signatures(q, policy);
}

bool
signing_on_complaint(struct signing *s, struct requests *q, const struct message_header *h)
{
	const struct member *me = q->me;
	/* With a digest it only repeats an old complaint. */
	if (h->seq <= BFT_COMPLAINT_PASSED_OVER && digest_is_zero(h->digest))
		s->evidence_ns = me->now_ns;
	if (h->seq == BFT_COMPLAINT_ALL_SIGN) {
		s->demands_ns[h->sender] =
		    me->now_ns + DEMAND_TIMEOUTS * me->config.view_timeout_ns;
		policy_update(s, q);
	}
	return h->seq < BFT_COMPLAINT_PASSED_OVER;
}

static void
complaint_send(
    struct signing *s, const struct member *me, enum bft_complaint kind, struct outbox *out)
{
	struct draft draft = {
	    .type = BFT_COMPLAINT, .flags = SEND_FREE, .view = me->view, .seq = kind};
	s->send_ns = me->now_ns + me->config.view_timeout_ns / SENDS_PER_TIMEOUT;
	member_send(me, member_others(me), &draft, out);
}

static bool
macs_can_differ(const struct member *me)
{
	return me->config.request_proof == PROOF_VECTOR && member_others(me) != 0;
}

static void
evidence_gather(struct signing *s, const struct requests *q)
{
	if (s->macs_failed != q->macs_failed)
		s->evidence_ns = q->me->now_ns;
	s->macs_failed = q->macs_failed;
}

void
signing_demand(struct signing *s, struct requests *q, struct outbox *out)
{
	const struct member *me = q->me;
	uint64_t timeout_ns = me->config.view_timeout_ns;
	if (!macs_can_differ(me))
		return;
	if (me->now_ns >= s->remembered_ns)
		s->terms = 0;
	if (me->now_ns >= s->term_end_ns) {
		s->terms += s->terms <= TERM_DOUBLINGS_MAX;
		outbox_note(out, "asks all clients to sign for %lu ms: views fail over their MACs",
		    (TERM_TIMEOUTS / 2 * timeout_ns << s->terms) / 1000000, 0, 0);
	}
	s->term_end_ns = me->now_ns + (TERM_TIMEOUTS / 2 * timeout_ns << s->terms);
	s->remembered_ns = s->term_end_ns + MEMORY_TIMEOUTS * timeout_ns;
	policy_update(s, q);
}

void
signing_on_failure(struct signing *s, struct requests *q, uint32_t doublings, struct outbox *out)
{
	const struct member *me = q->me;
	uint64_t timeout_ns = me->config.view_timeout_ns;
	evidence_gather(s, q);
	if (!RULE(BFT_NO_SIGNING_TERM) || !macs_can_differ(me) || s->evidence_ns == 0 ||
	    me->now_ns - s->evidence_ns > 2 * timeout_ns << doublings)
		return;
	s->evidence_ns = 0;
	if (me->now_ns >= s->remembered_ns) {
		s->terms = 0;
		s->remembered_ns = me->now_ns + MEMORY_TIMEOUTS * timeout_ns;
		return;
	}
	signing_demand(s, q, out);
	complaint_send(s, me, BFT_COMPLAINT_ALL_SIGN, out);
}

/* Any client of the latest batch. */
static uint16_t
witness_choose(struct requests *q)
{
	const struct protocol_config *config = &q->me->config;
	uint16_t chosen = pool_request(&q->pool, q->pool.first - 1)->sender;
	uint64_t first = random_mix(q->me->now_ns) % config->slots_count;
	for (uint32_t i = 0; i < config->slots_count; i++) {
		uint16_t client = (uint16_t)((first + i) % config->slots_count);
		if (requests_has_client(q, client) &&
		    requests_client(q, client)->batch_mark > requests_client(q, chosen)->batch_mark)
			chosen = client;
	}
	return chosen;
}

/*
 * Has a later request been executed before the oldest one? A long wait alone may come of slow disks
 * or overload. But a client that is served twice meanwhile has sent its second request later.
 */
static bool
oldest_is_overtaken(struct signing *s, struct requests *q)
{
	const struct member *me = q->me;
	struct signing_witness *w = &s->witness;
	if (q->pool.count == 0 || !pool_is_free(&q->pool, q->pool.first - 1) ||
	    me->now_ns - q->head_ns < me->config.view_timeout_ns / WITNESS_PART)
		return false;
	if (w->chosen_ns <= q->head_ns) {
		*w = (struct signing_witness){.chosen_ns = me->now_ns, .client = witness_choose(q)};
		w->executed = requests_client(q, w->client)->executed;
	}
	w->served += requests_client(q, w->client)->executed > w->executed;
	w->executed = requests_client(q, w->client)->executed;
	return w->served >= 2;
}

void
signing_tick(struct signing *s, struct requests *q, bool progressed, struct outbox *out)
{
	const struct member *me = q->me;
	if (!macs_can_differ(me))
		return;
	evidence_gather(s, q);
	policy_update(s, q);
	bool overtaken = progressed && oldest_is_overtaken(s, q);
	if (me->now_ns < s->send_ns)
		return;
	if (me->now_ns < s->term_end_ns) {
		complaint_send(s, me, BFT_COMPLAINT_ALL_SIGN, out);
	} else if (overtaken && me->now_ns - q->head_ns >= me->config.view_timeout_ns / 2) {
		/* A leader drops a request with a bad MAC in silence, since anybody can forge one.
		 */
		s->evidence_ns = me->now_ns;
		complaint_send(s, me, BFT_COMPLAINT_PASSED_OVER, out);
	}
}
