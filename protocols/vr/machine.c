/* SPDX-License-Identifier: Apache-2.0 */
/* What the engine knows of VR's replicas and of those that share its code: see replica.h. */
#include "protocols/cft/reply.h"
#include "protocols/vr/replica.h"

/* ---- memory ------------------------------------------------------------------- */

struct layout {
	size_t requests, reads, slots, bodies, noops, bundles, hashes, end;
};

/* The normal case. */
enum way { WAY_PROPOSED, WAY_NUMBERED, WAY_ARRIVED };

static struct layout
layout_of(const struct protocol_config *c, enum way way)
{
	struct layout l;
	size_t slots = vr_slots_count(c);
	l.requests = bft_rounded(sizeof(struct vr));
	l.reads = l.requests + requests_size(c);
	l.slots = l.reads + vr_reads_size(c);
	l.bodies = bft_rounded(l.slots + slots * sizeof(struct slot));
	l.noops = bft_rounded(l.bodies + slots * 2 * c->batch_size_max);
	l.bundles = l.noops + (way == WAY_NUMBERED ? vr_sync_size(c) : 0);
	l.hashes = l.bundles + (way != WAY_PROPOSED ? vr_bundle_size() : 0);
	l.end = l.hashes + (way == WAY_ARRIVED ? vr_arrival_size(c) : 0);
	return l;
}

static size_t
size(const struct protocol_config *config)
{
	return layout_of(config, WAY_PROPOSED).end;
}

static size_t
nopaxos_size(const struct protocol_config *config)
{
	return layout_of(config, WAY_NUMBERED).end;
}

static size_t
arrived_size(const struct protocol_config *config)
{
	return layout_of(config, WAY_ARRIVED).end;
}

static void
init(void *self, const struct protocol_config *config)
{
	struct vr *r = self;
	struct layout l = layout_of(config, WAY_PROPOSED);
	struct protocol_config honest = *config;
	check(config->replicas_count > 2u * config->faults);
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->view_timeout_ns >= 1000ull * VR_TICKS_PER_TIMEOUT);
	honest.faults = 0;
	member_init(&r->me, &honest);
	if (!RULE(VR_MAJORITY_SHORT))
		r->me.quorum--;
	r->interval = config->checkpoint_interval;
	r->slots_count = vr_slots_count(config);
	r->slots_inverse = UINT64_MAX / r->slots_count;
	/* While it remembers, what is executed may be further behind than it was. */
	r->ahead = config->durable ? r->slots_count : VR_AHEAD_INTERVALS * r->interval;
	r->tick_ns = config->view_timeout_ns / VR_TICKS_PER_TIMEOUT;
	r->first = 1;
	r->pace.resume_ns = TIME_NEVER;
	r->probes.clocks.config = &r->me.config;
	r->lost = config->restarted && RULE(VR_AMNESIA);
	r->active = !r->lost;
	r->slots = (void *)((uint8_t *)r + l.slots);
	r->bodies = (uint8_t *)r + l.bodies;
	requests_init(&r->requests, &r->me, (uint8_t *)r + l.requests);
	vr_reads_init(r, (uint8_t *)r + l.reads);
}

static void
sequenced_init(struct vr *r, const struct protocol_config *config, const struct layout *l)
{
	check(config->instances_count == 1 && config->sequencers_count >= 1);
	check(config->replicas_count + config->sequencers_count <= BFT_REPLICAS_MAX);
	init(r, config);
	r->numbered.on = true;
	r->numbered.bundles = (uint8_t *)r + l->bundles;
}

static void
nopaxos_init(void *self, const struct protocol_config *config)
{
	const struct layout l = layout_of(config, WAY_NUMBERED);
	sequenced_init(self, config, &l);
	vr_sync_init(self, (uint8_t *)self + l.noops);
}

static void
specpaxos_init(void *self, const struct protocol_config *config)
{
	const struct layout l = layout_of(config, WAY_ARRIVED);
	sequenced_init(self, config, &l);
	vr_arrival_init(self, false, (uint8_t *)self + l.hashes);
}

static void
fastpaxos_init(void *self, const struct protocol_config *config)
{
	const struct layout l = layout_of(config, WAY_ARRIVED);
	sequenced_init(self, config, &l);
	vr_arrival_init(self, true, (uint8_t *)self + l.hashes);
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
	       (uint32_t)sizeof(struct probe) + proof_size(PROOF_VECTOR, config->replicas_count);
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
	return r->committed < r->remembered;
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
	figures_add(list, "view", &f->view, false);
	figures_add(list, "committed", &f->committed, false);
	figures_add(list, "executed_seq", &f->executed, false);
	figures_add(list, "proposals", &r->requests.batches, true);
	figures_add(list, "requests_proposed", &r->requests.batched, true);
	figures_add(list, "reads", &f->reads, true);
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
