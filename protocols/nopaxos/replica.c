/* SPDX-License-Identifier: Apache-2.0 */
/* NOPaxos' replica as the engine sees it, and what it executes. See nopaxos.h. One core. */
#include "protocols/common/reorder.h"
#include "protocols/nopaxos/nopaxos.h"

/* ---- execution --------------------------------------------------------------------- */

/*
 * The leader goes on beyond what is committed, up to a no-op that may still be undone. Not while it
 * replays its journal: it will not lead that view.
 */
static bool
speculates(const struct vr *r, const struct delivery *d)
{
	return vr_leads(r) && r->active && r->tick_at_ns != 0 &&
	       (d->batch_size > 0 || !RULE(VR_NOOPS_UNAWAITED));
}

static void
on_executed(struct vr *r, const struct executed *e, struct outbox *out)
{
	bool answers = e->seq == 0 || (r->active && vr_leads(r));
	for (uint32_t i = 0; i < e->results_count; i++) {
		const struct result *result = &e->results[i];
		uint64_t slot = sequenced_result_slot(r, e, result);
		/* The slot in which the client's latest request ran; retries take further ones. */
		uint64_t *latest = &requests_client(&r->requests, result->client)->batch_mark;
		if (slot != 0 && (result->flags & (RESULT_DUPLICATE | RESULT_STALE)) == 0)
			*latest = slot;
		if (!apply_result(&r->requests, result, answers))
			continue;
		const struct cft_mark mark = sequenced_mark(r, slot);
		bool final = sequenced_is_final(r, slot) || *latest <= r->log.committed;
		sequenced_reply(r, final ? NULL : &mark, result, out);
	}
	sequenced_on_executed(r, e, out);
}

/* ---- hooks ------------------------------------------------------------------------- */

static uint64_t
agreed(const struct vr *r)
{
	return vr_leads(r) ? r->log.last : min_u64(sequenced_exact(r), r->log.last);
}

static void
follower_tick(struct vr *r, struct outbox *out)
{
	bool lacks = r->heard > r->log.last;
	/* While stamps arrive, the rest is queued behind them. */
	reorder_sample(&r->me, lacks && r->me.now_ns - r->stamp_ns >= r->tick_ns);
	if (!reorder_tick(&r->me, r->log.last, lacks) && lacks)
		vr_repair_fetch(r, nopaxos_missing(r), out);
}

static void
on_enter(struct vr *r)
{
	struct nopaxos *n = nopaxos_of(r);
	sequenced_on_enter(r);
	if (vr_leads(r))
		n->base = r->log.last;
	n->noop_last = r->log.last + r->ahead; /* some may be staged already */
	n->replied = r->log.committed;
	n->gap_ns = 0;
	n->gap_asked = false;
}

/* The leader says again which slots are no-ops. */
static void
resume(struct vr *r)
{
	on_enter(r);
	r->exact = r->log.committed;
}

static const struct vr_hooks hooks = {
    SEQUENCED_HOOKS,
    .deliver = sequenced_deliver,
    .acknowledge = vr_order_acknowledge,
    .tell = sequenced_sync_send,
    .follower_tick = follower_tick,
    .agreed = agreed,
    .tail_size = nopaxos_tail_size,
    .tail_write = nopaxos_tail_write,
    .on_change = nopaxos_on_change,
    .needs_state = nopaxos_needs_state,
    .choose = nopaxos_choose,
    .on_start = nopaxos_on_start,
    .keep = nopaxos_keep,
    .is_noop = nopaxos_is_noop,
    .on_enter = on_enter,
    .on_transfer = sequenced_on_transfer,
    .journal_view = nopaxos_remember_session,
    .restate = nopaxos_remember_session,
    .replay = nopaxos_replay,
    .resume = resume,
};

/* ---- the machine ------------------------------------------------------------------- */

/* clang-format off */
#define MESSAGES(ROW) \
	SEQUENCED_MESSAGES(ROW, sequenced_on_request, nopaxos_on_stamp, nopaxos_on_prepare, \
	    nopaxos_on_sync) \
	ROW(VR_PREPARE_OK, "PREPARE-OK", FROM_REPLICA, 0, true, \
	    VR_ADMIT(vr_order_on_prepare_ok(r, h, out)), IGNORED) \
	ROW(VR_DO_VIEW_CHANGE, "DO-VIEW-CHANGE", FROM_PEER, vr_view_body_size(r, h->type), true, \
	    VR_ADMIT_SUMMARY(vr_view_on_change(r, m, out)), vr_remember(r, m, out)) \
	ROW(BFT_CHECKPOINT, NULL, FROM_PEER, 0, true, vr_repair_on_checkpoint(r, m, out), IGNORED)

#define TIMERS(ROW) \
	SEQUENCED_TIMERS(ROW) \
	ROW(WHEN(nopaxos_owes(r)), nopaxos_answer(r, out)) \
	VR_DEFERRED_TIMERS(ROW) \
	ROW(sequenced_sync_ns(r, TIME_NEVER), sequenced_sync_send(r, member_others(&r->me), out)) \
	ROW(nopaxos_gap_ns(r), nopaxos_on_gap(r, out)) \
	VR_LAST_TIMERS(ROW)
/* clang-format on */

DISPATCH_MESSAGES(struct vr, MESSAGES, nopaxos_type_name);
DISPATCH_TIMERS(struct vr, TIMERS);

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct vr *r = self;
	vr_step_begin(r, event, out);
	DISPATCH_EVENT(r, event, out, on_executed, sequenced_on_state);
}

static size_t
layout(struct vr *r, const struct protocol_config *config)
{
	struct arena a = sequenced_layout(r, config, sizeof(struct nopaxos));
	ARENA_PART(&a, nopaxos_noops_size(config), nopaxos_noops_init, r);
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct vr *r = self;
	vr_init(r, config, &hooks);
	layout(r, config);
	r->requests.logged_count_max = NOPAXOS_REPLIES_MAX;
	sequenced_of(r)->speculates = speculates;
}

/* That each request is authentic, and its operation. */
static uint32_t
claims_per_message(const struct protocol_config *config)
{
	return 2 * config->batch_count_max;
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	return vr_message_size_max(config) + nopaxos_tail_size_max(config);
}

static void
figures(const void *self, struct figures *list)
{
	const struct nopaxos *n = nopaxos_of(self);
	vr_figures(self, list);
	figures_add(list, "syncs", &n->sequenced.syncs, true);
	figures_add(list, "overloads", &n->sequenced.overloads, true);
	figures_add(list, "gaps", &n->gaps, true);
	figures_add(list, "no_ops", &n->noops, true);
	figures_add(list, "rollbacks", &n->sequenced.rollbacks, true);
}

const struct machine nopaxos_replica = {
    VR_MACHINE_FIELDS,
    .sends_per_step = VR_SENDS_PER_STEP + NOPAXOS_REPLIES_MAX,
    .keeps_per_step = SEQUENCED_KEEPS_PER_STEP,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
    .reply_head_size = sizeof(struct cft_mark),
    .size = size,
    .init = init,
    .retime = vr_retime,
    .step = step,
    .figures = figures,
};
