/* SPDX-License-Identifier: Apache-2.0 */
/* The start, accessors and invariants of a replica. See replica.h and machine.h. One core. */
#include "protocols/cft/viewstamped/machine.h"

void
vr_init(struct vr *r, const struct protocol_config *config, const struct vr_hooks *hooks)
{
	struct protocol_config honest = *config;
	check(config->replicas_count > 2u * config->faults);
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->view_timeout_ns >= 1000ull * VR_TICKS_PER_TIMEOUT);
	honest.faults = 0;
	member_init(&r->me, &honest);
	if (!RULE(VR_MAJORITY_SHORT))
		r->me.quorum--;
	r->interval = config->checkpoint_interval;
	/* While it remembers, what is executed may be further behind than it was. */
	r->ahead = config->durable ? vr_slots_count(config) : VR_AHEAD_INTERVALS * r->interval;
	r->tick_ns = config->view_timeout_ns / VR_TICKS_PER_TIMEOUT;
	apply_init(&r->apply, &r->me);
	vitals_init(&r->vitals, &r->me, VR_PROBE);
	r->leniency.honest = true;
	r->lost = config->restarted && RULE(VR_AMNESIA);
	r->active = !r->lost;
	r->hooks = *hooks;
	vr_view_assign(r, 0);
}

void
vr_retime(void *self, const struct timing *timing)
{
	struct vr *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / VR_TICKS_PER_TIMEOUT;
}

void
vr_begin(struct vr *r, struct outbox *out)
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
		vr_view_may_begin(r, out);
}

void
vr_say(const struct vr *r, replica_set to, const struct word *word, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self]};
	struct word said = *word;
	if (said.digest32 == NULL)
		said.digest32 = (const uint8_t *)&note;
	if (to != 0)
		member_say(&r->me, to, &said, out);
}

uint32_t
vr_message_size_max(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct message_header) + vr_summary_size(config) +
	       (uint32_t)sizeof(struct vitals_probe) +
	       proof_size(PROOF_VECTOR, config->replicas_count);
}

uint32_t
vr_proposal_head_size(const struct protocol_config *config)
{
	(void)config;
	return sizeof(struct prepare_head);
}

bool
vr_recovering(const void *self)
{
	const struct vr *r = self;
	return r->lost || (r->announces && !r->recovered_before);
}

void
vr_step_down(void *self, uint16_t successor)
{
	struct vr *r = self;
	if (r->active && vr_leads(r) && member_others(&r->me) != 0)
		r->successor_view = r->me.view + member_turns_until(&r->me, successor);
}

void
vr_resign(struct vr *r, struct outbox *out)
{
	uint64_t view = r->successor_view;
	r->successor_view = 0;
	vr_view_leave(r, view, out);
}

/* An idle sequencer sends four TICKs per view timeout. */
enum machine_lack
vr_lacks(const void *self)
{
	const struct vr *r = self;
	if (r->hooks.sequencer_ns != NULL &&
	    vitals_alive_ns(&r->vitals, r->stamp_ns) <= r->me.now_ns)
		return LACKS_SEQUENCER;
	return r->active ? LACKS_NOTHING : LACKS_LEADER;
}

bool
vr_has_gap(const void *self)
{
	const struct vr *r = self;
	return r->log.committed < r->remembered;
}

uint64_t
vr_retransmissions(const void *self)
{
	(void)self;
	return 0;
}

void
vr_figures(const void *self, struct figures *list)
{
	const struct vr *r = self;
	const struct vr_figures *f = &r->figures;
	figures_add(list, "view", &r->me.view, false);
	figures_add(list, "committed", &r->log.committed, false);
	figures_add(list, "executed_seq", &r->apply.executed, false);
	figures_add(list, "proposals", &r->requests.batches, true);
	figures_add(list, "requests_proposed", &r->requests.batched, true);
	figures_add(list, "reads", &r->reads.served, true);
	figures_add(list, "view_changes", &f->view_changes, true);
	figures_add(list, "new_views", &f->new_views, true);
	figures_add(list, "pool_full", &r->requests.pool_full, true);
	figures_add(list, "fetches", &f->fetches, true);
	figures_add(list, "resent", &f->resent, true);
	figures_add(list, "transfers", &f->transfers, true);
}

void
vr_audit(const void *self)
{
	const struct vr *r = self;
	check(r->apply.executed <= r->apply.delivered);
	check(r->apply.delivered <= (r->hooks.sequenced ? r->log.last : r->log.committed));
	check(r->log.committed <= r->log.last && r->log.committed <= r->decided);
	check(r->apply.delivered - r->apply.executed <= r->me.window_peak);
	check(r->normal_view <= r->me.view);
	check(!r->active || (!r->lost && !r->take.active && r->normal_view == r->me.view));
	/* All that is not executed yet is at hand. */
	for (uint64_t seq = r->apply.executed + 1; seq <= r->log.last && !r->apply.moving; seq++) {
		uint32_t size;
		check(log_read(&r->log, seq, &size) != NULL);
	}
	requests_audit(&r->requests);
}
