/* SPDX-License-Identifier: Apache-2.0 */
/* What the engine knows of VR's replicas and of those that share its code: see replica.h. */
#include "protocols/cft/reply.h"
#include "protocols/common/arena.h"
#include "protocols/cft/viewstamped/replica.h"

/* ---- memory ------------------------------------------------------------------- */

/* The normal case. */
enum way { WAY_PROPOSED, WAY_NUMBERED, WAY_ARRIVED };

/* With r == NULL it only counts: see arena.h. */
static size_t
layout(struct vr *r, const struct protocol_config *c, enum way way)
{
	const struct log_shape shape = {vr_slots_count(c), 2};
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(c), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, reads_size(c), reads_init, &r->reads, c);
	ARENA_PART(&a, log_size(c, shape), log_init, &r->log, &r->me, shape);
	if (way == WAY_NUMBERED)
		ARENA_PART(&a, vr_sync_size(c), vr_sync_init, r);
	if (way != WAY_PROPOSED)
		ARENA_BYTES(&a, r->numbered.bundles, vr_bundle_size());
	if (way == WAY_ARRIVED)
		ARENA_PART(&a, vr_arrival_size(c), vr_arrival_init, r, false);
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config, WAY_PROPOSED);
}

static size_t
nopaxos_size(const struct protocol_config *config)
{
	return layout(NULL, config, WAY_NUMBERED);
}

static size_t
arrived_size(const struct protocol_config *config)
{
	return layout(NULL, config, WAY_ARRIVED);
}

static void
shared_init(struct vr *r, const struct protocol_config *config, enum way way)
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
	r->lost = config->restarted && RULE(VR_AMNESIA);
	r->active = !r->lost;
	layout(r, config, way);
}

static void
init(void *self, const struct protocol_config *config)
{
	shared_init(self, config, WAY_PROPOSED);
}

static void
sequenced_init(struct vr *r, const struct protocol_config *config, enum way way)
{
	check(config->instances_count == 1 && config->sequencers_count >= 1);
	check(config->replicas_count + config->sequencers_count <= BFT_REPLICAS_MAX);
	shared_init(r, config, way);
	r->numbered.on = true;
}

static void
nopaxos_init(void *self, const struct protocol_config *config)
{
	sequenced_init(self, config, WAY_NUMBERED);
}

static void
specpaxos_init(void *self, const struct protocol_config *config)
{
	sequenced_init(self, config, WAY_ARRIVED);
}

static void
fastpaxos_init(void *self, const struct protocol_config *config)
{
	struct vr *r = self;
	sequenced_init(r, config, WAY_ARRIVED);
	r->arrival.votes = true;
}

/* ---- sizes of messages ------------------------------------------------------------- */

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	(void)config;
	return 2;
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct message_header) + vr_summary_size(config) +
	       (uint32_t)sizeof(struct vitals_probe) +
	       proof_size(PROOF_VECTOR, config->replicas_count);
}

static uint32_t
nopaxos_message_size_max(const struct protocol_config *config)
{
	return message_size_max(config) + vr_sync_tail_size_max(config);
}

static uint32_t
arrived_message_size_max(const struct protocol_config *config)
{
	return message_size_max(config) + (uint32_t)sizeof(struct numbered_tail) +
	       vr_choose_size_max(config);
}

static uint32_t
proposal_head_size(const struct protocol_config *config)
{
	(void)config;
	return sizeof(struct prepare_head);
}

/* ---- what others ask ------------------------------------------------------------------ */

static bool
recovering(const void *self)
{
	const struct vr *r = self;
	return r->lost || r->announces;
}

static uint64_t
view(const void *self)
{
	const struct vr *r = self;
	return r->me.view;
}

static bool
has_gap(const void *self)
{
	const struct vr *r = self;
	return r->log.committed < r->remembered;
}

static uint64_t
none(const void *self)
{
	(void)self;
	return 0;
}

static void
figures(const void *self, struct figures *list)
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

const char *
vr_type_name(uint8_t type)
{
	static const char *const names[VR_TYPES_END - BFT_TYPES_END] = {"PREPARE", "PREPARE-OK",
	    "COMMIT", "START-VIEW-CHANGE", "DO-VIEW-CHANGE", "START-VIEW", "FETCH", "RECOVERY",
	    "RECOVERY-RESPONSE", "SYNC", "PROBE"};
	return type >= BFT_TYPES_END && type < VR_TYPES_END ? names[type - BFT_TYPES_END]
							    : bft_type_name(type);
}

static void
nopaxos_figures(const void *self, struct figures *list)
{
	const struct vr *r = self;
	figures(self, list);
	figures_add(list, "syncs", &r->numbered.syncs, true);
	figures_add(list, "gaps", &r->numbered.gaps, true);
	figures_add(list, "no_ops", &r->numbered.noops, true);
	figures_add(list, "rollbacks", &r->numbered.rollbacks, true);
}

static void
arrived_figures(const void *self, struct figures *list)
{
	const struct vr *r = self;
	figures(self, list);
	figures_add(list, "syncs", &r->numbered.syncs, true);
	figures_add(list, "rollbacks", &r->numbered.rollbacks, true);
	figures_add(list, "slots_rearranged", &r->arrival.arranged, true);
	figures_add(list, "requests_displaced", &r->arrival.displaced, true);
}

const struct machine vr_replica = {
    .sends_per_step = VR_SENDS_PER_STEP,
    .large_per_step = 2,
    .deliveries_per_step = VR_DELIVERIES_PER_STEP,
    .completions_per_step = 0,
    .keeps_per_step = VR_KEEPS_PER_STEP,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
    .proposal_head_size = proposal_head_size,
    .size = size,
    .init = init,
    .screen = vr_screen,
    .step = vr_step,
    .deadline = vr_deadline,
    .audit = vr_audit,
    .view = view,
    .recovering = recovering,
    .figures = figures,
    .has_gap = has_gap,
    .restate = vr_restate,
    .retransmissions = none,
};

const struct machine nopaxos_replica = {
    .sends_per_step = VR_SENDS_PER_STEP + NUMBERED_REPLIES_MAX,
    .large_per_step = 2,
    .deliveries_per_step = VR_DELIVERIES_PER_STEP,
    .completions_per_step = 0,
    .keeps_per_step = VR_KEEPS_PER_STEP + NUMBERED_KEEPS_PER_STEP,
    .claims_per_message = vr_numbered_claims,
    .message_size_max = nopaxos_message_size_max,
    .proposal_head_size = proposal_head_size,
    .reply_head_size = sizeof(struct cft_mark),
    .size = nopaxos_size,
    .init = nopaxos_init,
    .screen = vr_screen,
    .step = vr_step,
    .deadline = vr_deadline,
    .audit = vr_audit,
    .view = view,
    .recovering = recovering,
    .figures = nopaxos_figures,
    .has_gap = has_gap,
    .restate = vr_restate,
    .retransmissions = none,
};

/* Speculative and Fast Paxos differ in who counts votes: see arrival.h. */
#define ARRIVED(name, way_init)                                            \
	const struct machine name = {                                      \
	    .sends_per_step = VR_SENDS_PER_STEP,                           \
	    .large_per_step = 2,                                           \
	    .deliveries_per_step = VR_DELIVERIES_PER_STEP,                 \
	    .completions_per_step = 0,                                     \
	    .keeps_per_step = VR_KEEPS_PER_STEP + NUMBERED_KEEPS_PER_STEP, \
	    .claims_per_message = claims_per_message,                      \
	    .message_size_max = arrived_message_size_max,                  \
	    .proposal_head_size = proposal_head_size,                      \
	    .reply_head_size = sizeof(struct cft_mark),                    \
	    .size = arrived_size,                                          \
	    .init = (way_init),                                            \
	    .screen = vr_screen,                                           \
	    .step = vr_step,                                               \
	    .deadline = vr_deadline,                                       \
	    .audit = vr_audit,                                             \
	    .view = view,                                                  \
	    .recovering = recovering,                                      \
	    .figures = arrived_figures,                                    \
	    .has_gap = has_gap,                                            \
	    .restate = vr_restate,                                         \
	    .retransmissions = none,                                       \
	}

ARRIVED(specpaxos_replica, specpaxos_init);
ARRIVED(fastpaxos_replica, fastpaxos_init);
