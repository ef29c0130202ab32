/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Parallel slots (section 5.4). Handlers only note which messages a slot owes. These are written
 * from its state, so a retransmission takes the same path. See replica.h. One core.
 */
#include "protocols/autobahn/replica.h"

enum { REPEAT_TICKS = 3, REPEAT_DOUBLINGS = 2 };

/* ---- Opening slots ------------------------------------------------------------------------- */

static void
instance_open(const struct autobahn *r, struct instance *in, uint64_t slot)
{
	*in = (struct instance){
	    .slot = slot,
	    .view = autobahn_first_view(&r->me.config, slot),
	    .ticket_ns = TIME_NEVER,
	    .waiting_ns = TIME_NEVER,
	    .confirm_ns = TIME_NEVER,
	    .proposal.bytes = in->proposal.bytes,
	    .early.bytes = in->early.bytes,
	    .voted.bytes = in->voted.bytes,
	    .prepared.bytes = in->prepared.bytes,
	    .draft.bytes = in->draft.bytes,
	    .new_view.bytes = in->new_view.bytes,
	    .timeouts = in->timeouts,
	    .reported = in->reported,
	    .votes = in->votes,
	    .acks = in->acks,
	};
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		in->timeouts[i].header.view = in->reported[i].view = 0;
		in->votes[i].head.signers = in->acks[i].head.signers = 0;
	}
}

void
autobahn_marks_renew(struct autobahn *r)
{
	lanes_requeue(&r->lanes);
	for (struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		if (in->slot != 0 && in->proposal.view == in->view)
			lanes_mark(&r->lanes, cut_in(&in->proposal));
	}
}

/* The tips of a failed proposal become free for other cuts. */
void
autobahn_slots_open(struct autobahn *r)
{
	r->committed = max_u64(r->committed, r->lanes.end.height);
	while (decided_at(r, r->committed + 1) != NULL)
		r->committed++;
	for (uint64_t slot = r->committed + 1; slot <= r->committed + AUTOBAHN_OPEN; slot++) {
		struct instance *in = &r->instances[slot % AUTOBAHN_OPEN];
		if (decided_at(r, slot) != NULL)
			in->slot = 0;
		else if (in->slot != slot)
			instance_open(r, in, slot);
	}
	autobahn_marks_renew(r);
	r->view = max_u64(r->view, r->instances[(r->committed + 1) % AUTOBAHN_OPEN].view);
}

/* Slot s may begin on a PREPARE of s - 1, and the commit of s - k. */
static bool
has_ticket(struct autobahn *r, uint64_t slot)
{
	const struct instance *before = instance_at(r, slot - 1);
	return slot <= r->committed + r->me.config.settings[AUTOBAHN_SET_PARALLEL] &&
	       (before == NULL || before->proposal.view != 0);
}

/* Only proven tips are held against a leader. */
static bool
is_awaited(const struct autobahn *r, const struct instance *in)
{
	replica_set tips = r->lanes.pending;
	if (in->slot != r->committed + 1)
		tips &= r->lanes.fresh[false];
	if (in->proposal.view != 0 || in->prepared.view != 0 || views_failed(r, in) > 0)
		return true;
	return in->ticket_ns != TIME_NEVER && (tips != 0 || in->slot <= r->wanted);
}

void
autobahn_slots_plan(struct autobahn *r)
{
	lanes_news_take(&r->lanes);
	for (struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		if (!is_active(r, in))
			continue;
		if (has_ticket(r, in->slot))
			in->ticket_ns = min_u64(in->ticket_ns, r->me.now_ns);
		in->waiting_ns =
		    is_awaited(r, in) ? min_u64(in->waiting_ns, r->me.now_ns) : TIME_NEVER;
		autobahn_new_view_try(r, in);
		autobahn_vote_try(r, in);
	}
}

/* ---- Sending ------------------------------------------------------------------------------- */

/* A certificate has only votes that are on disk, so it need not wait for this replica's. */
void
autobahn_value_send(const struct autobahn *r, uint8_t type, const struct value *v, replica_set to,
    struct outbox *out)
{
	const struct draft draft = {.type = type,
	    .flags = v->cut_at != 0 ? SEND_FREE : 0,
	    .body_size = v->size,
	    .view = v->view,
	    .seq = v->slot,
	    .body = v->bytes};
	if (to != 0 && v->view != 0)
		member_send(&r->me, to, &draft, out);
	out->urgent = true;
}

static void
vote_send(const struct autobahn *r, uint8_t type, const struct value *v, struct outbox *out)
{
	const struct draft draft = {.type = type,
	    .flags = r->me.config.durable && leads(r, v->view) ? SEND_SYNCED : 0,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .view = v->view,
	    .seq = v->slot,
	    .digest32 = v->digest32};
	member_send(&r->me, replica_bit(leader_of(r, v->view)), &draft, out);
	out->urgent = true;
}

/* It is repeated in the next view too, for those who are not there yet. */
static bool
timeout_stands(const struct instance *in)
{
	return in->given_up != 0 && in->given_up >= max_u64(in->voted.view, in->prepared.view);
}

static void
timeout_send(const struct autobahn *r, struct instance *in, struct outbox *out)
{
	struct autobahn_report report = {.prepared = in->prepared.view, .voted = in->voted.view};
	memcpy(report.voted32, in->voted.digest32, sizeof(report.voted32));
	const struct draft draft = {.type = AUTOBAHN_TIMEOUT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(report),
	    .view = in->given_up,
	    .seq = in->slot,
	    .body = &report};
	member_send(&r->me, r->me.everybody, &draft, out);
	in->owed |= TYPE_BIT(AUTOBAHN_CONFIRM) | TYPE_BIT(AUTOBAHN_CUT);
}

/* Sends the message if the slot's state still calls for it. */
static void
message_send(const struct autobahn *r, struct instance *in, uint8_t type, struct outbox *out)
{
	replica_set others = member_others(&r->me);
	replica_set next = timeout_stands(in) ? replica_bit(leader_of(r, in->given_up + 1)) : 0;
	bool votes = in->given_up < in->view || !RULE(AUTOBAHN_VOTES_LATE);
	bool confirmed = in->prepared.view == in->view;
	if (type == AUTOBAHN_NEW_VIEW && in->new_view.view == in->view)
		autobahn_value_send(r, type, &in->new_view, others, out);
	if (type == AUTOBAHN_PREPARE && in->draft.view == in->view)
		autobahn_value_send(r, type, &in->draft, r->me.everybody, out);
	if (type == AUTOBAHN_VOTE && in->voted.view == in->view && votes)
		vote_send(r, type, &in->voted, out);
	if (type == AUTOBAHN_CONFIRM)
		autobahn_value_send(r, type, &in->prepared,
		    confirmed && leads(r, in->view) ? others : next & others, out);
	if (type == AUTOBAHN_ACK && confirmed && votes)
		vote_send(r, type, &in->prepared, out);
	if (type == AUTOBAHN_TIMEOUT && next != 0)
		timeout_send(r, in, out);
	if (type == AUTOBAHN_CUT)
		autobahn_value_send(r, type, &in->voted, next, out);
}

static void
owed_send(const struct autobahn *r, struct instance *in, struct outbox *out)
{
	static const uint8_t types[] = {AUTOBAHN_NEW_VIEW, AUTOBAHN_PREPARE, AUTOBAHN_VOTE,
	    AUTOBAHN_TIMEOUT, AUTOBAHN_CONFIRM, AUTOBAHN_ACK, AUTOBAHN_CUT};
	uint32_t large_count = out->large_count;
	if (in->unsaved)
		autobahn_instance_keep(r, in, out);
	in->unsaved = false;
	for (size_t i = 0; i < sizeof(types); i++) {
		if (out->large_count != large_count)
			return;
		if ((in->owed & TYPE_BIT(types[i])) != 0)
			message_send(r, in, types[i], out);
		in->owed &= ~TYPE_BIT(types[i]);
	}
	in->owed = 0;
}

/* ---- Timers -------------------------------------------------------------------------------- */

static uint64_t
instance_deadline(const struct autobahn *r, const struct instance *in)
{
	if (!is_active(r, in))
		return TIME_NEVER;
	return min_u64(in->owed != 0 ? 0 : in->confirm_ns,
	    min_u64(autobahn_propose_deadline(r, in), autobahn_timeout_deadline(r, in)));
}

uint64_t
autobahn_slots_deadline(const struct autobahn *r)
{
	uint64_t first_ns = TIME_NEVER;
	for (uint32_t i = 0; i < AUTOBAHN_OPEN; i++)
		first_ns = min_u64(first_ns, instance_deadline(r, &r->instances[i]));
	return first_ns;
}

void
autobahn_slots_on_timer(struct autobahn *r, struct outbox *out)
{
	for (uint32_t i = 1; i <= AUTOBAHN_PARALLEL; i++) {
		struct instance *in = instance_at(r, r->committed + i);
		if (in == NULL || instance_deadline(r, in) > r->me.now_ns)
			continue;
		if (autobahn_propose_deadline(r, in) <= r->me.now_ns)
			autobahn_propose(r, in);
		else if (in->confirm_ns <= r->me.now_ns)
			autobahn_confirm(r, in, out);
		else if (autobahn_timeout_deadline(r, in) <= r->me.now_ns)
			autobahn_give_up(r, in, out);
		owed_send(r, in, out);
		return;
	}
}

void
autobahn_slots_tick(struct autobahn *r)
{
	for (struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		bool begun = in->waiting_ns != TIME_NEVER || in->given_up != 0 || in->proposed != 0;
		uint32_t period = (uint32_t)REPEAT_TICKS
				  << min_u32(autobahn_doublings(r, in), REPEAT_DOUBLINGS);
		if (begun && ++in->ticks % period == 0)
			in->owed = UINT32_MAX;
	}
}
