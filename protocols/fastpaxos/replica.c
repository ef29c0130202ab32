/* SPDX-License-Identifier: Apache-2.0 */
/* Fast Paxos' replica as the engine sees it. See fastpaxos.h. One core. */
#include "protocols/specpaxos/replica.h"
#include "protocols/fastpaxos/fastpaxos.h"

/* ---- hooks ------------------------------------------------------------------------- */

static void
view_reset(struct vr *r)
{
	struct fastpaxos *f = fastpaxos_of(r);
	f->stream = (struct fastpaxos_stream){0};
	f->life = f->proven = f->top = f->asked = f->missed = r->gap.end = 0;
	f->own_last = r->log.last;
	f->next = r->log.last + 1;
	f->voted = specpaxos_agreed(r);
	f->realigns = f->accepts = f->counts = f->few = f->hurries = false;
}

static void
on_enter(struct vr *r)
{
	specpaxos_on_enter(r);
	view_reset(r);
}

static void
resume(struct vr *r)
{
	specpaxos_resume(r);
	view_reset(r);
}

static void
sync_send(struct vr *r, replica_set to, struct outbox *out)
{
	if (to == member_others(&r->me))
		fastpaxos_of(r)->hurries = false;
	sequenced_sync_send(r, to, out);
}

static uint32_t
tail_size(const struct vr *r, uint8_t type)
{
	return specpaxos_tail_size(r, type) +
	       (type == VR_SYNC ? (uint32_t)sizeof(struct fastpaxos_tail) : 0);
}

static void
tail_write(const struct vr *r, uint8_t type, uint8_t *tail)
{
	const struct fastpaxos_tail own = {fastpaxos_of(r)->stream, fastpaxos_of(r)->asked};
	specpaxos_tail_write(r, type, tail);
	if (type == VR_SYNC)
		memcpy(tail + sizeof(struct sequenced_tail), &own, sizeof(own));
	else if (type == VR_DO_VIEW_CHANGE)
		fastpaxos_votes_write(r, tail + sizeof(struct sequenced_tail));
}

/* ---- messages ---------------------------------------------------------------------- */

static void
on_prepare(struct vr *r, const struct message *m, struct outbox *out)
{
	const uint8_t *batch = m->body + sizeof(struct prepare_head);
	uint32_t size = m->body_size - (uint32_t)sizeof(struct prepare_head);
	uint64_t seq = m->header->seq;
	if (!vr_order_is_current(r, m->header, out))
		return;
	if (!r->active) {
		if (!vr_leads(r) || fastpaxos_is_elected(r, m))
			vr_order_stage(r, m, out);
		vr_view_advance(r, out);
	} else if (vr_leads(r)) {
		fastpaxos_supply(r, seq, batch, size, out);
	} else if (seq > r->exact && vr_log_fits(r, seq) && !vr_log_waits(r, seq)) {
		fastpaxos_stage(r, seq, batch, size, out);
		fastpaxos_of(r)->accepts |= seq <= specpaxos_of(r)->target;
	}
}

/* Slots that a fast quorum has chosen may have waited for this one. */
static void
on_prepare_ok(struct vr *r, const struct message_header *h, struct outbox *out)
{
	fastpaxos_of(r)->counts |= vr_order_on_prepare_ok(r, h, out);
}

static bool
vote_fits(const struct message *m)
{
	uint32_t words = m->body_size / sizeof(uint64_t);
	return m->body_size % sizeof(uint64_t) == 0 && words > 1 &&
	       words <= 1 + FASTPAXOS_VOTES_MAX;
}

/* ---- the machine ------------------------------------------------------------------- */

/* clang-format off */
#define MESSAGES(ROW) \
	SEQUENCED_MESSAGES(ROW, sequenced_on_request, fastpaxos_on_stamp, on_prepare, \
	    fastpaxos_on_sync) \
	ROW(FASTPAXOS_VOTE, "VOTE", FROM_REPLICA, BODY_ANY, vote_fits(m), \
	    fastpaxos_on_vote(r, m, out), IGNORED) \
	ROW(VR_PREPARE_OK, "PREPARE-OK", FROM_REPLICA, 0, true, \
	    VR_ADMIT(on_prepare_ok(r, h, out)), IGNORED) \
	SPECPAXOS_MESSAGES(ROW)

#define TIMERS(ROW) \
	SEQUENCED_TIMERS(ROW) \
	ROW(WHEN(fastpaxos_votes_are_due(r)), fastpaxos_votes_send(r, out)) \
	ROW(WHEN(fastpaxos_of(r)->counts && r->active), fastpaxos_settle(r, out)) \
	ROW(WHEN(fastpaxos_of(r)->accepts && !r->apply.moving), fastpaxos_accept(r, out)) \
	ROW(WHEN(r->take.active && fastpaxos_own_is_due(r)), fastpaxos_own_stage(r, out)) \
	VR_DEFERRED_TIMERS(ROW) \
	ROW(sequenced_sync_ns(r, WHEN(fastpaxos_of(r)->hurries)), \
	    sync_send(r, member_others(&r->me), out)) \
	ROW(fastpaxos_stall_ns(r), fastpaxos_on_stall(r, out)) \
	VR_LAST_TIMERS(ROW)
/* clang-format on */

DISPATCH_MESSAGES(struct vr, MESSAGES, fastpaxos_type_name);
DISPATCH_TIMERS(struct vr, TIMERS);

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct vr *r = self;
	vr_step_begin(r, event, out);
	DISPATCH_EVENT(r, event, out, specpaxos_on_executed, sequenced_on_state);
}

static size_t
layout(struct vr *r, const struct protocol_config *c)
{
	struct arena a = specpaxos_layout(r, c, sizeof(struct fastpaxos));
	ARENA_BYTES(&a, fastpaxos_of(r)->ballots, vr_slots_count(c) * fastpaxos_ballot_size(c));
	ARENA_BYTES(&a, fastpaxos_of(r)->elected, specpaxos_hashes_size_max(c));
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static uint64_t
taken(const struct vr *r)
{
	return max_u64(sequenced_taken(r), fastpaxos_of(r)->own_last);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct vr_hooks hooks = specpaxos_hooks;
	hooks.acknowledge = vr_order_acknowledge;
	hooks.tell = sync_send;
	hooks.follower_tick = fastpaxos_follower_tick;
	hooks.leader_tick = NULL;
	hooks.forget = fastpaxos_forget;
	hooks.before_leave = fastpaxos_before_leave;
	hooks.tail_size = tail_size;
	hooks.tail_write = tail_write;
	hooks.choose = fastpaxos_choose;
	hooks.keep = fastpaxos_keep;
	hooks.holders = fastpaxos_holders;
	hooks.on_enter = on_enter;
	hooks.replay = fastpaxos_replay;
	hooks.resume = resume;
	vr_init(self, config, &hooks);
	layout(self, config);
	sequenced_of(self)->taken = taken;
	sequenced_of(self)->fits = fastpaxos_fits;
	view_reset(self);
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	return specpaxos_message_size_max(config) + (1 + FASTPAXOS_VOTES_MAX) * sizeof(uint64_t);
}

static void
figures(const void *self, struct figures *list)
{
	specpaxos_figures(self, list);
	figures_add(list, "slots_fast", &fastpaxos_of(self)->slots_fast, true);
	figures_add(list, "slots_classic", &fastpaxos_of(self)->slots_classic, true);
}

const struct machine fastpaxos_replica = {
    SPECPAXOS_MACHINE_FIELDS,
    .message_size_max = message_size_max,
    .size = size,
    .init = init,
    .retime = vr_retime,
    .step = step,
    .figures = figures,
};
