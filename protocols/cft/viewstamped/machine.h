/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a protocol of the VR family builds its struct machine from: the shared rows of its message
 * and timer tables (common/dispatch.h), its memory and its accessors. One core.
 */
#ifndef OSKR_PROTOCOLS_VIEWSTAMPED_MACHINE_H
#define OSKR_PROTOCOLS_VIEWSTAMPED_MACHINE_H

#include "protocols/cft/viewstamped/replica.h"
#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"

/* ---- memory ------------------------------------------------------------------------- */

/* The first step of init(); the layout follows. */
void vr_init(struct vr *r, const struct protocol_config *config, const struct vr_hooks *hooks);
void vr_retime(void *self, const struct timing *timing);

/* The bytes at vr_extension(), and the shared parts. With r == NULL it only counts. */
static inline struct arena
vr_layout(struct vr *r, const struct protocol_config *c, size_t extension_size)
{
	const struct log_shape shape = {vr_slots_count(c), 2};
	struct arena a = arena_begin(r, sizeof(*r));
	arena_take(&a, extension_size);
	ARENA_PART(&a, requests_size(c), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, reads_size(c), reads_init, &r->reads, c);
	ARENA_PART(&a, log_size(c, shape), log_init, &r->log, &r->me, shape);
	return a;
}

/* ---- messages ----------------------------------------------------------------------- */

/*
 * Is the message of the life that its sender is in, as far as is known here? If not, the sender is
 * told. This one is for PREPAREs and for messages with a struct word_note.
 */
static inline bool
vr_admits(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	uint64_t life;
	memcpy(&life, h->type == VR_PREPARE ? m->body : h->digest, sizeof(life));
	if (life == r->lives[h->sender] || vr_lives_meet(r, h->sender, life))
		return true;
	vr_lives_correct(r, h, out);
	return false;
}

/* The same for messages with a struct summary. */
static inline bool
vr_admits_summary(struct vr *r, const struct message *m, struct outbox *out)
{
	if (vr_lives_merge(r, m))
		return true;
	vr_lives_correct(r, m->header, out);
	return false;
}

/* Handler cells. */
#define VR_ADMIT(handler)	  (vr_admits(r, m, out) ? (void)(handler) : (void)0)
#define VR_ADMIT_SUMMARY(handler) (vr_admits_summary(r, m, out) ? (void)(handler) : (void)0)

/* clang-format off */
/* A protocol adds REQUEST, PREPARE, PREPARE-OK, COMMIT, DO-VIEW-CHANGE, SYNC and CHECKPOINT. */
#define VR_SHARED_MESSAGES(ROW) \
	ROW(VR_START_VIEW_CHANGE, "START-VIEW-CHANGE", FROM_PEER, 0, true, \
	    VR_ADMIT(vr_view_on_want(r, h, out)), IGNORED) \
	ROW(VR_START_VIEW, "START-VIEW", FROM_PEER, vr_view_body_size(r, h->type), true, \
	    VR_ADMIT_SUMMARY(vr_view_on_start(r, m, out)), vr_remember(r, m, out)) \
	ROW(VR_FETCH, "FETCH", FROM_PEER, 0, true, \
	    VR_ADMIT(vr_repair_on_fetch(r, h, out)), IGNORED) \
	ROW(VR_RECOVERY, "RECOVERY", FROM_PEER, vr_view_body_size(r, h->type), true, \
	    VR_ADMIT_SUMMARY(vr_recover_on_recovery(r, m, out)), IGNORED) \
	ROW(VR_RECOVERY_RESPONSE, "RECOVERY-RESPONSE", FROM_PEER, vr_view_body_size(r, h->type), \
	    true, VR_ADMIT_SUMMARY(vr_recover_on_response(r, m)), IGNORED) \
	ROW(VR_PROBE, "PROBE", FROM_REPLICA, sizeof(struct vitals_probe), true, \
	    vr_probe_on_message(r, event, out), IGNORED)

/* ---- timers ------------------------------------------------------------------------- */

/* What an earlier step has left over. */
#define VR_DEFERRED_TIMERS(ROW) \
	ROW(WHEN(r->successor_view != 0), vr_resign(r, out)) \
	ROW(WHEN(r->say_due), vr_view_say(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out)) \
	ROW(WHEN(r->progress.owed != 0), vr_repair_answer(r, out))

/* The end of a table. A pause only needs a wake-up: vr_step_begin() ends it. */
#define VR_LAST_TIMERS(ROW) \
	ROW(r->tick_at_ns, vr_repair_tick(r, out)) \
	ROW(vr_view_deadline(r), vr_view_on_timer(r, out)) \
	ROW(r->apply.pace.resume_ns, IGNORED)
/* clang-format on */

/* ---- events and accessors ----------------------------------------------------------- */

/* The first message or timeout of this start. */
void vr_begin(struct vr *r, struct outbox *out);

/* Leaves for the view that vr_step_down() chose. The others follow at once. */
void vr_resign(struct vr *r, struct outbox *out);

/* Begins every step. Events before the first message or timeout come from the journal. */
static inline void
vr_step_begin(struct vr *r, const struct event *event, struct outbox *out)
{
	member_on_event(&r->me, event);
	if (__builtin_expect(r->tick_at_ns == 0, 0) &&
	    (event->type == EVENT_MESSAGE || event->type == EVENT_TIMEOUT))
		vr_begin(r, out);
	if (event->frontier != r->frontier)
		vr_view_on_frontier(r, event->frontier);
	if (event->type != EVENT_TIMEOUT)
		return;
	r->me.wall_us = vitals_wall_us(&r->vitals, &r->reads, event, out);
	apply_pace_resume(&r->apply);
	apply_transfer_follow(&r->apply, event);
}

/* See struct machine. A protocol adds its tail to the size, and its own figures. */
uint32_t vr_message_size_max(const struct protocol_config *config);
uint32_t vr_proposal_head_size(const struct protocol_config *config);
void vr_figures(const void *self, struct figures *list);
bool vr_recovering(const void *self);
void vr_step_down(void *self, uint16_t successor);
enum machine_lack vr_lacks(const void *self);
bool vr_has_gap(const void *self);
uint64_t vr_retransmissions(const void *self);
void vr_audit(const void *self);

/* clang-format off */
#define VR_MACHINE_FIELDS \
	.large_per_step = 2, \
	.deliveries_per_step = VR_DELIVERIES_PER_STEP, \
	.proposal_head_size = vr_proposal_head_size, \
	.screen = dispatch_screen, \
	.deadline = dispatch_deadline, \
	.audit = vr_audit, \
	.view = dispatch_view, \
	.recovering = vr_recovering, \
	.step_down = vr_step_down, \
	.lacks = vr_lacks, \
	.has_gap = vr_has_gap, \
	.restate = vr_restate, \
	.log_view = vr_accepted_view, \
	.accepted = vr_accepted, \
	.restate_first = vr_restate_first, \
	.retransmissions = vr_retransmissions
/* clang-format on */

#endif
