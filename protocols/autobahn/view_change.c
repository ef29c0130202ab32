/* SPDX-License-Identifier: Apache-2.0 */
/* Timeouts, and what a new view must propose (section 5.3). See replica.h. One core. */
#include "protocols/autobahn/replica.h"

enum {
	WARY_TIMEOUTS_MAX = 64,
	SLOW_FACTOR = 3,	  /* times the usual slot: what a leader may take */
	SLOW_SLACK_NS = 500000,	  /* and on top, for a busy host */
	SLOW_EXCESS_TIMEOUTS = 2, /* that it may waste beyond that */
	SLOW_SKIP_TIMEOUTS = 64,
	DESERTIONS_MAX = 32, /* in one slot, or in all that pass over a tip */
};

/* ---- Leaving a view ------------------------------------------------------------------------ */

/* Of f + 1 failed views, one had a correct leader and too little time. */
uint32_t
autobahn_doublings(const struct autobahn *r, const struct instance *in)
{
	uint64_t doublings = views_failed(r, in) / quorum_weak(r->me.config.faults);
	return max_u32(r->doublings, (uint32_t)min_u64(doublings, BACKOFF_DOUBLINGS_MAX));
}

/* A leader that stays just inside the timeout would hold up every n-th slot. */
static void
leader_judge(struct autobahn *r, const struct instance *in)
{
	const struct protocol_config *config = &r->me.config;
	uint16_t leader = leader_of(r, autobahn_first_view(config, in->slot));
	struct autobahn_peer *peer = &r->peers[leader];
	/* A slot answers only for the time in which it held up the order. */
	bool lowest = in->slot == r->committed + 1;
	uint64_t since_ns = lowest ? max_u64(in->waiting_ns, r->advanced_ns) : r->me.now_ns;
	r->advanced_ns = lowest ? r->me.now_ns : r->advanced_ns;
	if (set_has(skipped_of(r), leader))
		return;
	uint64_t taken_ns = views_failed(r, in) > 0 ? in->failed_ns : r->me.now_ns - since_ns;
	/* One outage makes no leader slow. */
	taken_ns = min_u64(taken_ns, config->view_timeout_ns / 2);
	peer->slot_ns += taken_ns / 4 - peer->slot_ns / 4;
	/* Liars can also slow down the slots of f leaders whom they leave out. */
	uint64_t usual_ns = column_reached_by(
	    COLUMN_OF(r->peers, slot_ns, config->replicas_count), 2U * config->faults + 1);
	uint64_t limit_ns = SLOW_FACTOR * usual_ns + SLOW_SLACK_NS + 2 * config->round_trip_ns;
	peer->excess_ns = max_u64(peer->excess_ns + taken_ns, limit_ns) - limit_ns;
	if (peer->excess_ns < SLOW_EXCESS_TIMEOUTS * config->view_timeout_ns)
		return;
	peer->excess_ns = 0;
	peer->slow_ns = r->me.now_ns + SLOW_SKIP_TIMEOUTS * config->view_timeout_ns;
}

/* A censor needs only a few desertions in each slot to reach its own view, so they add up. */
static void
desertions_carry(struct autobahn *r, const struct instance *in)
{
	bool same_tip = lanes_oldest_ns(&r->lanes) <= r->carried_ns;
	if (r->passes > AUTOBAHN_OPEN && same_tip) {
		r->desertions += in->desertions;
		return;
	}
	r->desertions = 0;
	r->carried_ns = r->me.now_ns;
}

void
autobahn_timeout_learn(struct autobahn *r, const struct instance *in)
{
	uint32_t most = autobahn_doublings(r, in);
	if (in->waiting_ns == TIME_NEVER)
		return;
	leader_judge(r, in);
	uint64_t needed_ns = 2 * (r->me.now_ns - in->waiting_ns);
	/* An outage ages tips too, but only the slots that were open can leave them out. */
	r->passes = lanes_are_starved(&r->lanes) ? r->passes + 1 : 0;
	desertions_carry(r, in);
	/* A tip has outlasted a turn of every leader. Perhaps only the views of liars are quick. */
	if (r->passes > AUTOBAHN_OPEN &&
	    lanes_waited_ticks(&r->lanes) >> r->doublings > r->lanes.n * LANES_TICKS)
		r->doublings += r->doublings < BACKOFF_DOUBLINGS_MAX;
	else
		r->doublings -= r->doublings > 0;
	while (r->doublings < most &&
	       timer_doubled(r->me.config.view_timeout_ns, r->doublings) < needed_ns)
		r->doublings++;
}

/*
 * Too few are left for a quorum, though fewer than f + 1 may have given the view up. If that keeps
 * happening, a liar leaves every view, and the absent replica may only be slow.
 */
static bool
is_deserted(const struct autobahn *r, const struct instance *in)
{
	struct column views = COLUMN_OF(in->timeouts, header.view, r->me.config.replicas_count);
	replica_set absent = r->absent & skipped_of(r);
	return absent != 0 && r->desertions + in->desertions < DESERTIONS_MAX &&
	       views.count - set_count(absent | column_at_least(views, in->view)) < r->me.quorum;
}

/* A faulty replica leads every n-th slot, so nobody waits for a view that is known to fail. */
static bool
is_hopeless(const struct autobahn *r, const struct instance *in)
{
	uint16_t leader = leader_of(r, in->view);
	bool justified = views_failed(r, in) == 0 || in->mandate.view == in->view;
	/* A restart has lost the own PREPARE or NEW-VIEW. */
	if (in->proposed == in->view && (in->draft.view != in->view || !justified))
		return true;
	if (in->proposal.view == in->view && justified && !in->mandate.bound && !in->timely)
		return true;
	/* A liar can make each correct leader look slow to another replica. */
	replica_set skipped = skipped_of(r);
	if (views_failed(r, in) > r->me.config.faults)
		skipped &= r->absent;
	return in->timeouts[leader].header.view >= in->view || set_has(skipped, leader);
}

uint64_t
autobahn_timeout_deadline(const struct autobahn *r, const struct instance *in)
{
	if (in->waiting_ns == TIME_NEVER || in->given_up >= in->view)
		return TIME_NEVER;
	if (is_hopeless(r, in) || is_deserted(r, in))
		return 0;
	return in->waiting_ns +
	       timer_doubled(r->me.config.view_timeout_ns, autobahn_doublings(r, in));
}

/*
 * A faulty author may have shown the leader a branch that the voters cannot take. An outage looks
 * the same, so the time without optimistic tips is short at first, and doubles if they fail again.
 */
static void
optimism_suspend(struct autobahn *r)
{
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (r->wary_ns == 0 || r->me.now_ns >= r->wary_ns + WARY_TIMEOUTS_MAX * timeout_ns)
		r->wary_timeouts = 1;
	else if (r->me.now_ns >= r->wary_ns)
		r->wary_timeouts = min_u32(2 * r->wary_timeouts, WARY_TIMEOUTS_MAX);
	r->wary_ns = r->me.now_ns + r->wary_timeouts * timeout_ns;
}

/*
 * If the views of f + 1 leaders have run out with nobody leaving early, the network is at fault,
 * and the desertions so far are no sign of a liar.
 */
static void
desertions_count(struct autobahn *r, struct instance *in)
{
	struct column views = COLUMN_OF(in->timeouts, header.view, r->me.config.replicas_count);
	uint64_t timeout_ns =
	    timer_doubled(r->me.config.view_timeout_ns, autobahn_doublings(r, in));
	uint64_t waited_ns = in->waiting_ns != TIME_NEVER ? r->me.now_ns - in->waiting_ns : 0;
	in->desertions += waited_ns < timeout_ns / 2 && !is_hopeless(r, in) && is_deserted(r, in);
	if (waited_ns >= timeout_ns && column_at_least(views, in->view) == 0)
		in->expired |= replica_bit(leader_of(r, in->view));
	if (set_count(in->expired) > r->me.config.faults) {
		in->expired = 0;
		in->desertions = 0;
		r->desertions = 0;
	}
}

void
autobahn_give_up(struct autobahn *r, struct instance *in, struct outbox *out)
{
	if (!set_has(skipped_of(r), leader_of(r, in->view)))
		outbox_note(out, "gives up view %lu of slot %lu, led by replica %lu",
		    views_failed(r, in), in->slot, leader_of(r, in->view));
	if (in->proposal.view == in->view && views_failed(r, in) == 0 &&
	    !set_has(skipped_of(r), leader_of(r, in->view)))
		optimism_suspend(r);
	desertions_count(r, in);
	in->given_up = in->view;
	in->unsaved = true;
	in->owed |= TYPE_BIT(AUTOBAHN_TIMEOUT);
	r->figures.timeouts++;
}

void
autobahn_enter(struct autobahn *r, struct instance *in, uint64_t view)
{
	if (view <= in->view)
		return;
	if (views_failed(r, in) == 0 && in->waiting_ns != TIME_NEVER)
		in->failed_ns = r->me.now_ns - in->waiting_ns;
	in->view = view;
	if (in->early.view == view) {
		value_copy(&in->proposal, &in->early);
		in->timely = in->early_timely;
	}
	in->ticks = 0;
	in->waiting_ns = TIME_NEVER;
	r->figures.view_changes++;
	autobahn_slots_open(r);
}

static bool
report_fits(const struct autobahn_timeout *t)
{
	return max_u64(t->report.prepared, t->report.voted) <= t->header.view;
}

/* f + 1 TIMEOUTs make a replica join, and q end the view. One that has the commit shows it. */
void
autobahn_on_timeout(struct autobahn *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct value *decided = decided_at(r, h->seq);
	struct instance *in = instance_at(r, h->seq);
	struct autobahn_timeout timeout = {.header = *h};
	memcpy(&timeout.report, m->body, sizeof(timeout.report));
	memcpy(timeout.signature64, m->proof, sizeof(timeout.signature64));
	if (decided != NULL &&
	    fetch_budget_take(&r->peers[h->sender].reminders, &r->me, AUTOBAHN_PARALLEL))
		autobahn_value_send(r, AUTOBAHN_COMMIT, decided,
		    replica_bit(h->sender) & member_others(&r->me), out);
	if (in == NULL || !report_fits(&timeout))
		return;
	if (h->view > in->timeouts[h->sender].header.view) {
		in->timeouts[h->sender] = timeout;
		r->peers[h->sender].trusted_ns = r->me.now_ns;
	}
	struct column views = COLUMN_OF(in->timeouts, header.view, r->me.config.replicas_count);
	uint64_t joined = column_reached_by(views, quorum_weak(r->me.config.faults));
	autobahn_enter(r, in, joined);
	if (joined == in->view && in->given_up < joined)
		autobahn_give_up(r, in, out);
	autobahn_enter(r, in, column_reached_by(views, r->me.quorum) + 1);
}

void
autobahn_on_cut(struct autobahn *r, const struct message *m)
{
	const struct value v = autobahn_value_of(m);
	struct instance *in = instance_at(r, v.slot);
	if (in != NULL && v.view > in->reported[m->header->sender].view)
		value_copy(&in->reported[m->header->sender], &v);
}

/* ---- The next view ------------------------------------------------------------------------- */

/* How many of the q TIMEOUTs report a vote for the same cut, in that view or a later one. */
static uint32_t
support_of(
    const struct autobahn *r, const struct autobahn_timeout *tc, const struct autobahn_report *vote)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.quorum; i++) {
		const struct autobahn_report *other = &tc[i].report;
		count += digest_equal(other->voted32, vote->voted32) &&
			 (other->voted == vote->voted ||
			     (other->voted > vote->voted && RULE(AUTOBAHN_VOTES_BY_VIEW)));
	}
	return count;
}

/*
 * The later of the highest QC and the highest cut with f + 1 votes wins; on a tie, the QC.
 *
 * After a commit in view v, correct replicas vote for no other cut in later views. If it was slow,
 * the QC is of v or later, and no rival has f + 1 votes above v. If it was fast, f + 1 reports have
 * votes of v or later, though perhaps of different views, and only an older QC can be a rival's.
 */
static struct mandate
mandate_of(const struct autobahn *r, const uint8_t *new_view)
{
	const struct qc_head *head = (const void *)new_view;
	const struct autobahn_timeout *tc = (const void *)(new_view + qc_size(head));
	const uint8_t *winner32 = head->digest32;
	uint64_t view = RULE(AUTOBAHN_QC_IGNORED) ? head->view : 0;
	for (uint32_t i = 0; i < r->me.quorum && RULE(AUTOBAHN_VOTES_IGNORED); i++) {
		const struct autobahn_report *vote = &tc[i].report;
		bool later = vote->voted + !RULE(AUTOBAHN_TIE_TO_VOTES) > view;
		if (later && support_of(r, tc, vote) >= quorum_weak(r->me.config.faults)) {
			view = vote->voted;
			winner32 = vote->voted32;
		}
	}
	struct mandate mandate = {.view = tc->header.view + 1, .bound = view != 0};
	memcpy(mandate.digest32, winner32, sizeof(mandate.digest32));
	return mandate;
}

static bool
value_is(const struct value *v, const uint8_t *digest32)
{
	return v->view != 0 && digest_equal(v->digest32, digest32);
}

/* A TIMEOUT counts once the QC and the cut that it reports are here: any winner can be proposed. */
static replica_set
timeouts_usable(const struct autobahn *r, const struct instance *in)
{
	replica_set usable = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct autobahn_timeout *t = &in->timeouts[i];
		if (t->header.view == in->view - 1 && t->report.prepared <= in->prepared.view &&
		    (t->report.voted == 0 || value_is(&in->reported[i], t->report.voted32)))
			usable |= replica_bit(i);
	}
	return usable;
}

void
autobahn_new_view_try(struct autobahn *r, struct instance *in)
{
	struct value *v = &in->new_view;
	if (views_failed(r, in) == 0 || !leads(r, in->view) ||
	    max_u64(v->view, in->proposed) >= in->view)
		return;
	replica_set usable = timeouts_usable(r, in);
	if (set_count(usable) < r->me.quorum)
		return;
	*v = (struct value){.slot = in->slot,
	    .view = in->view,
	    .size = max_u32(in->prepared.cut_at, sizeof(struct qc_head)),
	    .bytes = v->bytes};
	memset(v->bytes, 0, sizeof(struct qc_head));
	memcpy(v->bytes, in->prepared.bytes, in->prepared.cut_at);
	for (uint32_t i = 0; i < r->me.quorum; i++, usable &= usable - 1) {
		memcpy(v->bytes + v->size, &in->timeouts[set_first(usable)], sizeof(*in->timeouts));
		v->size += (uint32_t)sizeof(*in->timeouts);
	}
	in->mandate = mandate_of(r, v->bytes);
	in->owed |= TYPE_BIT(AUTOBAHN_NEW_VIEW);
	if (!in->mandate.bound)
		return;
	const struct value *winner = &in->prepared;
	for (uint32_t i = 0; !value_is(winner, in->mandate.digest32); i++) {
		check(i < r->me.config.replicas_count);
		winner = &in->reported[i];
	}
	in->draft.size = cut_in(winner).size;
	memcpy(in->draft.bytes, cut_in(winner).bytes, in->draft.size);
}

bool
autobahn_new_view_screen(const struct autobahn *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	const struct qc_head *head = (const void *)m->body;
	const struct instance *in = &r->instances[h->seq % AUTOBAHN_OPEN];
	if ((in->slot == h->seq && in->mandate.view >= h->view) ||
	    !autobahn_qc_screen(r, m, claims) || head->view >= h->view ||
	    m->body_size != qc_size(head) + r->me.quorum * sizeof(struct autobahn_timeout))
		return false;
	const struct autobahn_timeout *tc = (const void *)(m->body + qc_size(head));
	for (const struct autobahn_timeout *t = tc; t < tc + r->me.quorum; t++) {
		struct message timeout;
		if (message_parse(&r->me.scope, (const uint8_t *)t, sizeof(*t), &timeout) !=
			PARSE_OK ||
		    t->header.type != AUTOBAHN_TIMEOUT || t->header.proof != PROOF_SIGNATURE ||
		    t->header.seq != h->seq || t->header.view != h->view - 1 ||
		    t->header.sender >= r->me.config.replicas_count ||
		    (t > tc && t->header.sender <= t[-1].header.sender) || !report_fits(t) ||
		    t->report.prepared > head->view)
			return false;
		claims_add_message(claims, &timeout, t->header.sender, r->me.config.self);
	}
	return true;
}

void
autobahn_on_new_view(struct autobahn *r, const struct message *m)
{
	struct instance *in = instance_at(r, m->header->seq);
	if (in == NULL || m->header->view < in->view || m->header->view <= in->mandate.view)
		return;
	autobahn_enter(r, in, m->header->view);
	in->mandate = mandate_of(r, m->body);
}
