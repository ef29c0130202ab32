/* SPDX-License-Identifier: Apache-2.0 */
/* The replica: which part an event is for. See replica.h. One core. */
#include "protocols/cft/viewstamped/replica.h"

#include "protocols/cft/client.h"

/* ---- messages ------------------------------------------------------------------- */

void
vr_say(const struct vr *r, uint64_t to, const struct word *word, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self]};
	struct word said = *word;
	if (said.digest32 == NULL)
		said.digest32 = (const uint8_t *)&note;
	if (to != 0)
		member_say(&r->me, to, &said, out);
}

enum verdict
vr_screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct vr *r = self;
	const struct message_header *h = m->header;
	uint32_t body_size = 0;
	if (h->type == MESSAGE_REQUEST || h->type == BFT_READ)
		return requests_screen(&r->requests, m, claims);
	if (h->type == MESSAGE_ORDERED || h->type == MESSAGE_TICK)
		return vr_numbered_screen(r, m, claims);
	if (!member_proof_fits(&r->me, h) || (h->sender == r->me.config.self && !m->own))
		return VERDICT_DROP;
	switch (h->type) {
	case VR_PREPARE:
		return vr_order_screen(r, m, claims);
	case VR_DO_VIEW_CHANGE:
	case VR_START_VIEW:
	case VR_RECOVERY:
	case VR_RECOVERY_RESPONSE:
	case VR_SYNC:
		body_size = vr_summary_size(&r->me.config) + vr_sync_tail_size(r);
		break;
	case VR_PREPARE_OK:
	case VR_COMMIT:
	case VR_START_VIEW_CHANGE:
	case VR_FETCH:
		break;
	case VR_PROBE:
		body_size = sizeof(struct vitals_probe);
		break;
	case BFT_CHECKPOINT:
		body_size = r->arrival.on ? sizeof(struct arrival_checkpoint) : 0;
		break;
	default:
		return VERDICT_DROP;
	}
	if (r->arrival.on && h->type == VR_DO_VIEW_CHANGE && vr_choose_fits(r, m, body_size))
		body_size = m->body_size;
	if (m->body_size != body_size || (h->type == VR_SYNC && !r->numbered.on))
		return VERDICT_DROP;
	if (!m->own)
		claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

/* Is it of the life that its sender is in, as far as we know? */
static bool
life_holds(struct vr *r, const struct message *m)
{
	switch (m->header->type) {
	case MESSAGE_REQUEST:
	case BFT_READ:
	case BFT_CHECKPOINT:
	case MESSAGE_ORDERED:
	case MESSAGE_TICK:
	case VR_PROBE:
		return true;
	case VR_PREPARE: {
		const struct prepare_head *head = (const void *)m->body;
		return vr_lives_meet(r, m->header->sender, head->life);
	}
	case VR_DO_VIEW_CHANGE:
	case VR_START_VIEW:
	case VR_RECOVERY:
	case VR_RECOVERY_RESPONSE:
	case VR_SYNC:
		return vr_lives_merge(r, m);
	default: {
		const struct word_note *note = (const void *)m->header->digest;
		return vr_lives_meet(r, m->header->sender, note->life);
	}
	}
}

/*
 * Reads are not ordered (section 6.2 of the paper has leases, which trust clocks). The primary
 * keeps a READ until a slot is executed that it proposed after the READ came: an empty one where
 * nobody writes, and one for all reads of a burst. So a majority has confirmed the view since, and
 * every answered write is in the state. That holds with several instances, too, whose slots take
 * turns: an answered write of another instance was executed after all positions below it, and those
 * of this instance this primary has committed. Others keep silent: the client has it ordered then.
 */
static void
on_read(struct vr *r, const struct message *m)
{
	uint64_t seq = RULE(VR_READS_AT_ONCE) ? r->log.last + 1 : r->apply.executed;
	if (r->active && vr_leads(r))
		reads_add(&r->reads, m, (struct reads_barrier){.seq = seq});
}

static void
on_message(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	if (!life_holds(r, m)) {
		vr_lives_correct(r, h, out);
		return;
	}
	switch (h->type) {
	case MESSAGE_REQUEST:
	case BFT_READ:
		r->vitals.timed |= (h->view & REQUEST_TIMED) != 0 && !r->numbered.on;
		if ((h->view & CFT_DETOUR) != 0)
			r->numbered.detour_ns = r->me.now_ns;
		if (h->type == BFT_READ)
			on_read(r, m);
		else
			requests_take(&r->requests, m, vr_orderer(r), out);
		break;
	case VR_PROBE:
		vr_probe_on_message(r, event, out);
		break;
	case VR_PREPARE:
		vr_order_on_prepare(r, m, out);
		break;
	case VR_PREPARE_OK:
		vr_order_on_prepare_ok(r, h, out);
		break;
	case VR_COMMIT:
		vr_order_on_commit(r, h, out);
		break;
	case VR_START_VIEW_CHANGE:
		vr_view_on_want(r, h, out);
		break;
	case VR_DO_VIEW_CHANGE:
		vr_view_on_change(r, m, out);
		break;
	case VR_START_VIEW:
		vr_recover_on_response(r, m);
		vr_view_on_start(r, m, out);
		break;
	case VR_FETCH:
		vr_repair_on_fetch(r, h, out);
		break;
	case VR_RECOVERY:
		vr_recover_on_recovery(r, m, out);
		break;
	case VR_RECOVERY_RESPONSE:
		vr_recover_on_response(r, m);
		break;
	case BFT_CHECKPOINT:
		vr_repair_on_checkpoint(r, m, out);
		break;
	case MESSAGE_ORDERED:
	case MESSAGE_TICK:
		vr_probe_on_stamp(r, event, out);
		vr_numbered_on_stamp(r, event, out);
		break;
	case VR_SYNC:
		vr_sync_on_sync(r, m, out);
		break;
	default:
		break;
	}
}

/* ---- timers and what is left over --------------------------------------------------- */

static bool
work_left(const struct vr *r)
{
	return r->say_due || r->progress.owed != 0 || r->requests.recheck != 0 ||
	       vr_order_ready(r) || reads_ready(&r->reads, &r->apply) ||
	       (r->numbered.on && (vr_numbered_owes(r) || vr_arrival_owes(r)));
}

static void
work(struct vr *r, struct outbox *out)
{
	if (vr_order_ready(r))
		vr_order_deliver(r, out);
	else if (reads_ready(&r->reads, &r->apply))
		reads_deliver(&r->reads, &r->apply, out);
	else if (vr_numbered_owes(r))
		vr_numbered_answer(r, out);
	else if (vr_arrival_owes(r))
		vr_arrival_answer(r, out);
	else if (r->say_due)
		vr_view_say(r, out);
	else if (r->requests.recheck != 0)
		requests_recheck(&r->requests, out);
	else
		vr_repair_answer(r, out);
}

/* When the others are to hear of the commit-number, if no PREPARE tells them. */
static uint64_t
tell_deadline(const struct vr *r)
{
	if (r->numbered.on)
		return vr_sync_deadline(r);
	if (!r->active || !vr_leads(r) || r->told >= r->log.committed)
		return TIME_NEVER;
	return r->told < r->urgent ? 0 : r->told_ns;
}

static void
on_timeout(struct vr *r, const struct event *event, struct outbox *out)
{
	r->me.wall_us = vitals_wall_us(&r->vitals, event, out);
	apply_pace_resume(&r->apply);
	if (vitals_deadline(&r->vitals) <= r->me.now_ns)
		vitals_ask(&r->vitals, out);
	else if (vr_order_deadline(r) <= r->me.now_ns)
		vr_order_propose(r, out);
	else if (work_left(r))
		work(r, out);
	else if (tell_deadline(r) <= r->me.now_ns)
		vr_order_tell(r, member_others(&r->me), false, out);
	else if (vr_numbered_deadline(r) <= r->me.now_ns)
		vr_numbered_on_gap(r, out);
	else if (r->tick_at_ns <= r->me.now_ns)
		vr_repair_tick(r, out);
	else if (vr_view_deadline(r) <= r->me.now_ns)
		vr_view_on_timer(r, out);
}

uint64_t
vr_deadline(const void *self)
{
	const struct vr *r = self;
	if (work_left(r))
		return 0;
	uint64_t at_ns =
	    r->tick_at_ns < r->apply.pace.resume_ns ? r->tick_at_ns : r->apply.pace.resume_ns;
	uint64_t others_ns[] = {vr_order_deadline(r), tell_deadline(r), vitals_deadline(&r->vitals),
	    vr_view_deadline(r), r->numbered.on ? vr_numbered_deadline(r) : TIME_NEVER};
	for (uint32_t i = 0; i < sizeof(others_ns) / sizeof(others_ns[0]); i++)
		at_ns = others_ns[i] < at_ns ? others_ns[i] : at_ns;
	return at_ns;
}

static void
begin(struct vr *r, struct outbox *out)
{
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	r->progress_ns = r->me.now_ns;
	r->say_due = r->lost;
	/* One that is in the journal has said nothing but RECOVERY: it goes on. */
	if (r->lost && r->lives[r->me.config.self] == 0)
		vr_lives_begin(r, 0);
	if (r->me.config.durable)
		vr_remember_begin(r, out);
	if (!r->lost)
		vr_numbered_may_begin(r, out);
}

/* Until the first message or timer all that happens is what the journal leads to. */
static bool
remembers(const struct vr *r, const struct event *event)
{
	return r->tick_at_ns == 0 && (event->type != EVENT_MESSAGE && event->type != EVENT_TIMEOUT);
}

void
vr_step(void *self, const struct event *event, struct outbox *out)
{
	struct vr *r = self;
	member_on_event(&r->me, event);
	if (__builtin_expect(r->tick_at_ns == 0, 0) && !remembers(r, event))
		begin(r, out);
	vr_view_on_frontier(r, event->frontier);
	switch (event->type) {
	case EVENT_MESSAGE:
		on_message(r, event, out);
		break;
	case EVENT_TIMEOUT:
		on_timeout(r, event, out);
		break;
	case EVENT_EXECUTED:
		vr_order_on_executed(r, &event->executed, out);
		break;
	case EVENT_STATE:
		vr_repair_on_state(r, &event->moved, out);
		break;
	case EVENT_REMEMBERED:
		vr_remember(r, event->message, out);
		break;
	case EVENT_SUBMIT:
		break;
	}
}

/* ---- invariants --------------------------------------------------------------------- */

void
vr_audit(const void *self)
{
	const struct vr *r = self;
	check(r->apply.executed <= r->apply.delivered);
	check(r->apply.delivered <= (r->numbered.on ? r->log.last : r->log.committed));
	check(r->log.committed <= r->log.last && r->log.committed <= r->decided);
	check(r->apply.delivered - r->apply.executed <= r->me.config.window);
	check(r->normal_view <= r->me.view);
	check(!r->active || (!r->lost && !r->take.active && r->normal_view == r->me.view));
	/* All that is not executed yet is at hand. */
	for (uint64_t seq = r->apply.executed + 1; seq <= r->log.last && !r->apply.moving; seq++) {
		uint32_t size;
		check(log_read(&r->log, seq, &size) != NULL);
	}
	requests_audit(&r->requests);
}
