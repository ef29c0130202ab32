/* SPDX-License-Identifier: Apache-2.0 */
/* Proposals, votes, and both paths to a commit (section 5.2). See replica.h. One core. */
#include "protocols/autobahn/replica.h"

enum {
	COVERAGE_PART = 8, /* of a round trip: the longest wait for more tips */
	FAST_WAIT_MIN_NS = 250000,
	FAST_MISSES_MAX = 4, /* in a row; then a leader stops waiting for the last votes */
};

static uint32_t
fast_quorum(const struct autobahn *r)
{
	return r->me.config.replicas_count - (RULE(AUTOBAHN_FAST_SHORT) ? 0U : 1U);
}

/* ---- Screening ----------------------------------------------------------------------------- */

struct value
autobahn_value_of(const struct message *m)
{
	const struct message_header *h = m->header;
	const struct qc_head *head = (const void *)m->body;
	bool certified = h->type == AUTOBAHN_CONFIRM || h->type == AUTOBAHN_COMMIT;
	struct value v = {
	    .slot = h->seq,
	    .view = h->view,
	    .cut_at = certified ? qc_size(head) : 0,
	    .size = m->body_size,
	};
	memcpy(&v.bytes, &m->body, sizeof(v.bytes)); /* they are only read */
	memcpy(v.digest32, certified ? head->digest32 : h->digest, sizeof(v.digest32));
	return v;
}

bool
autobahn_cut_fits(const struct autobahn *r, const struct message *m, uint32_t at)
{
	return m->body_size > at &&
	       lanes_cut_fits(&r->lanes, (struct lanes_cut){m->body + at, m->body_size - at});
}

bool
autobahn_qc_screen(const struct autobahn *r, const struct message *m, struct claims *claims)
{
	if (m->body_size < sizeof(struct qc_head))
		return false;
	const struct qc qc = {
	    *(const struct qc_head *)(const void *)m->body, m->body + sizeof(qc.head)};
	if (qc.head.view == 0)
		return m->header->type == AUTOBAHN_NEW_VIEW && qc.head.signers == 0;
	bool commits = m->header->type == AUTOBAHN_COMMIT;
	bool fast = commits && qc_signers_fit(&r->me, qc.head.signers, fast_quorum(r));
	if (!(fast || qc_signers_fit(&r->me, qc.head.signers, r->me.quorum)) ||
	    qc_size(&qc.head) > m->body_size || qc.head.height != m->header->seq)
		return false;
	if (claims != NULL)
		qc_claim_signatures(
		    &r->me, commits && !fast ? AUTOBAHN_ACK : AUTOBAHN_VOTE, &qc, 0, claims);
	return true;
}

bool
autobahn_certificate_screen(
    const struct autobahn *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	const struct qc_head *head = (const void *)m->body;
	const struct instance *in = &r->instances[h->seq % AUTOBAHN_OPEN];
	bool known =
	    h->type == AUTOBAHN_CONFIRM && in->slot == h->seq && in->prepared.view >= h->view;
	if (known || !is_undecided(r, h->seq) || !autobahn_qc_screen(r, m, claims) ||
	    head->view != h->view || !autobahn_cut_fits(r, m, qc_size(head)))
		return false;
	if (claims != NULL)
		claims_add_digest(
		    claims, m->body + qc_size(head), m->body_size - qc_size(head), head->digest32);
	return true;
}

/* ---- PREPARE ------------------------------------------------------------------------------- */

/* A first view may name tips that only its leader is known to hold (section 5.5). */
static bool
is_optimistic(const struct autobahn *r, const struct instance *in)
{
	return r->me.config.settings[AUTOBAHN_SET_OPTIMISTIC] != 0 && views_failed(r, in) == 0 &&
	       r->me.now_ns >= r->wary_ns;
}

/* A leader waits for new tips in n - f lanes, but only briefly after the slot before has begun. */
uint64_t
autobahn_propose_deadline(const struct autobahn *r, const struct instance *in)
{
	const struct protocol_config *config = &r->me.config;
	if (!leads(r, in->view) || max_u64(in->proposed, in->given_up) >= in->view)
		return TIME_NEVER;
	if (views_failed(r, in) > 0)
		return in->new_view.view == in->view ? 0 : TIME_NEVER;
	uint32_t count = set_count(r->lanes.fresh[is_optimistic(r, in)]);
	if (in->ticket_ns == TIME_NEVER || (count == 0 && in->waiting_ns == TIME_NEVER))
		return TIME_NEVER;
	if (count + config->faults >= config->replicas_count)
		return 0;
	return in->ticket_ns + config->round_trip_ns / COVERAGE_PART;
}

/* The own copy comes back with the digest. A mandate's cut is in the draft already. */
void
autobahn_propose(struct autobahn *r, struct instance *in)
{
	if (!in->mandate.bound) {
		/* Tips under way are repeated: a liar may have shown them only to this leader. */
		if (RULE(AUTOBAHN_OMITS_TIPS))
			lanes_requeue(&r->lanes);
		in->draft.size = lanes_measure(&r->lanes, is_optimistic(r, in));
		lanes_write(&r->lanes, is_optimistic(r, in), in->draft.bytes);
		autobahn_marks_renew(r);
		lanes_mark(&r->lanes, cut_in(&in->draft));
	}
	in->draft.slot = in->slot;
	in->draft.view = in->proposed = in->view;
	in->proposed_ns = r->me.now_ns;
	in->unsaved = true;
	in->owed |= TYPE_BIT(AUTOBAHN_PREPARE);
}

void
autobahn_on_prepare(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct value v = autobahn_value_of(m);
	struct instance *in = instance_at(r, v.slot);
	if (in != NULL && v.view > in->view &&
	    (in->early.view <= in->view || v.view < in->early.view)) {
		value_copy(&in->early, &v);
		in->early_timely =
		    lanes_cut_is_timely(&r->lanes, cut_in(&v), autobahn_doublings(r, in), out);
	}
	if (in == NULL || v.view != in->view)
		return;
	if (in->proposal.view == v.view) {
		r->figures.conflicts += !digest_equal(in->proposal.digest32, v.digest32);
		return;
	}
	value_copy(&in->proposal, &v);
	in->timely = (in->mandate.view == v.view && in->mandate.bound) ||
		     lanes_cut_is_timely(&r->lanes, cut_in(&v), autobahn_doublings(r, in), out);
	lanes_mark(&r->lanes, cut_in(&v));
}

/* A correct replica has voted for a mandate's cut, so that one was timely and is available. */
static bool
is_acceptable(struct autobahn *r, const struct instance *in)
{
	if (views_failed(r, in) > 0 && in->mandate.view != in->view)
		return false;
	if (in->mandate.bound)
		return digest_equal(in->mandate.digest32, in->proposal.digest32);
	return in->timely && (!RULE(AUTOBAHN_VOTES_BLINDLY) ||
				 lanes_vouch(&r->lanes, in->slot, cut_in(&in->proposal)));
}

void
autobahn_vote_try(struct autobahn *r, struct instance *in)
{
	if (in->proposal.view != in->view || in->voted.view >= in->view ||
	    (in->given_up >= in->view && RULE(AUTOBAHN_VOTES_LATE)) || !is_acceptable(r, in))
		return;
	value_copy(&in->voted, &in->proposal);
	in->unsaved = true;
	in->owed |= TYPE_BIT(AUTOBAHN_VOTE);
}

/* ---- Certificates -------------------------------------------------------------------------- */

static struct qc_head
head_of(const struct value *v)
{
	struct qc_head head = {.view = v->view, .height = v->slot};
	memcpy(head.digest32, v->digest32, sizeof(head.digest32));
	return head;
}

/* Writes r->made and the cut of `of`. */
static void
certificate_write(const struct autobahn *r, struct value *to, const struct value *of)
{
	const struct lanes_cut cut = cut_in(of);
	uint8_t *bytes = to->bytes;
	*to = *of;
	to->bytes = bytes;
	to->cut_at = qc_size(&r->made.head);
	to->size = to->cut_at + cut.size;
	memcpy(bytes, &r->made, to->cut_at);
	memcpy(bytes + to->cut_at, cut.bytes, cut.size);
}

static void
on_decided(struct autobahn *r, const struct value *v, struct outbox *out)
{
	const struct qc_head *head = (const void *)v->bytes;
	bool fast = signers_count(head->signers) == fast_quorum(r);
	r->figures.fast += fast;
	r->figures.slow += !fast;
	if (instance_at(r, v->slot) != NULL)
		autobahn_timeout_learn(r, instance_at(r, v->slot));
	r->wanted = max_u64(r->wanted, v->slot);
	autobahn_value_keep(r, AUTOBAHN_COMMIT, v, out);
	lanes_commit(&r->lanes, cut_in(v));
	autobahn_slots_open(r);
}

static void
on_prepared(struct autobahn *r, struct instance *in, struct outbox *out)
{
	autobahn_enter(r, in, in->prepared.view);
	autobahn_value_keep(r, AUTOBAHN_CONFIRM, &in->prepared, out);
	in->unsaved = true;
	in->owed |= TYPE_BIT(AUTOBAHN_ACK);
}

/* The last votes get as long again as the first q took, which is what the slow path would cost. */
static void
confirm_plan(const struct autobahn *r, struct instance *in, replica_set voters)
{
	uint64_t wait_ns = max_u64(r->me.now_ns - in->proposed_ns, FAST_WAIT_MIN_NS);
	wait_ns = min_u64(wait_ns, fetch_wait_ns(&r->me, 2));
	if (r->me.config.settings[AUTOBAHN_SET_FAST] == 0 || (skipped_of(r) & ~voters) != 0 ||
	    r->fast_misses >= FAST_MISSES_MAX)
		wait_ns = 0;
	if (set_count(voters) >= r->me.quorum)
		in->confirm_ns = min_u64(in->confirm_ns, r->me.now_ns + wait_ns);
}

/* All n VOTEs commit at once, and so do q ACKs. Where q is n, there is only the fast path. */
void
autobahn_on_vote(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct signed_vote vote = vote_of(m->header, m->proof);
	struct instance *in = instance_at(r, m->header->seq);
	if (in == NULL || in->slot > slot_max(r))
		return;
	bool acks = m->header->type == AUTOBAHN_ACK;
	bool commits =
	    acks || r->me.config.settings[AUTOBAHN_SET_FAST] != 0 || r->me.quorum == fast_quorum(r);
	struct signed_vote *tally = acks ? in->acks : in->votes;
	const struct value *v = acks ? &in->prepared : &in->proposal;
	const struct qc_head head = head_of(v);
	r->figures.conflicts += tally_add(tally, &vote) == TALLY_CONFLICT;
	if (commits &&
	    tally_certify(&r->me, tally, &head, acks ? r->me.quorum : fast_quorum(r), &r->made)) {
		struct value *decided = &r->decided[in->slot % r->decided_count];
		r->fast_misses = acks ? min_u32(r->fast_misses + 1, FAST_MISSES_MAX) : 0;
		certificate_write(r, decided, v);
		autobahn_value_send(r, AUTOBAHN_COMMIT, decided, member_others(&r->me), out);
		on_decided(r, decided, out);
	} else if (!acks && in->prepared.view < v->view) {
		confirm_plan(r, in, tally_voters(&r->me, tally, &head));
	}
}

void
autobahn_confirm(struct autobahn *r, struct instance *in, struct outbox *out)
{
	const struct qc_head head = head_of(&in->proposal);
	in->confirm_ns = TIME_NEVER;
	if (in->prepared.view >= head.view ||
	    !tally_certify(&r->me, in->votes, &head, r->me.quorum, &r->made))
		return;
	certificate_write(r, &in->prepared, &in->proposal);
	in->owed |= TYPE_BIT(AUTOBAHN_CONFIRM);
	on_prepared(r, in, out);
}

void
autobahn_on_confirm(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct value v = autobahn_value_of(m);
	struct instance *in = instance_at(r, v.slot);
	if (in == NULL || v.view <= in->prepared.view)
		return;
	value_copy(&in->prepared, &v);
	on_prepared(r, in, out);
}

void
autobahn_on_commit(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct value v = autobahn_value_of(m);
	if (!is_undecided(r, v.slot) || v.slot > slot_max(r))
		return;
	value_copy(&r->decided[v.slot % r->decided_count], &v);
	on_decided(r, &v, out);
}
