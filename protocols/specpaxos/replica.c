/* SPDX-License-Identifier: Apache-2.0 */
/* Speculative Paxos' replica as the engine sees it. See arrival.h. One core. */
#include "protocols/specpaxos/replica.h"

/* ---- hooks ------------------------------------------------------------------------- */

static void
deliver(struct vr *r, struct outbox *out)
{
	sequenced_deliver(r, out);
	specpaxos_remember_stable(r, out);
}

static void
forget(struct vr *r, uint16_t replica)
{
	specpaxos_of(r)->ends[replica] = 0;
}

/* The log goes on from the hash that comes with the state. */
static void
on_transfer(struct vr *r, const struct message *m, struct outbox *out)
{
	struct arrival_checkpoint target = {0};
	if (m != NULL)
		memcpy(&target, m->body, sizeof(target));
	else if (r->apply.checkpoint != 0)
		target.hash = specpaxos_hash(r, r->apply.checkpoint);
	specpaxos_of(r)->fetching_hash = target.hash;
	specpaxos_remember_hash(r, r->apply.fetching, target.hash, out);
	sequenced_on_transfer(r, m, out);
}

static void
on_fetched(struct vr *r)
{
	struct specpaxos *a = specpaxos_of(r);
	a->hashes[log_index(&r->log, r->apply.fetching)] = a->fetching_hash;
	specpaxos_rehash(r, r->apply.fetching + 1);
}

static void
restate(const struct vr *r, struct outbox *out)
{
	specpaxos_remember_hash(r, r->apply.stable, specpaxos_hash(r, r->apply.stable), out);
	specpaxos_remember_exact(r, out);
}

const struct vr_hooks specpaxos_hooks = {
    SEQUENCED_HOOKS,
    .deliver = deliver,
    .acknowledge = specpaxos_vote,
    .tell = specpaxos_sync_send,
    .follower_tick = specpaxos_arrange_tick,
    .agreed = specpaxos_agreed,
    .on_replaced = specpaxos_rehash,
    .leader_tick = specpaxos_tick,
    .forget = forget,
    .tail_size = specpaxos_tail_size,
    .tail_write = specpaxos_tail_write,
    .on_change = specpaxos_on_change,
    .choose = specpaxos_choose,
    .on_start = specpaxos_on_start,
    .keep = specpaxos_keep,
    .on_enter = specpaxos_on_enter,
    .offer = specpaxos_offer,
    .on_transfer = on_transfer,
    .on_fetched = on_fetched,
    .restate = restate,
    .replay = specpaxos_replay,
    .replay_appended = specpaxos_replay_appended,
    .resume = specpaxos_resume,
};

/* ---- the machine ------------------------------------------------------------------- */

/* clang-format off */
#define MESSAGES(ROW) \
	SEQUENCED_MESSAGES(ROW, specpaxos_on_request, specpaxos_on_stamp, specpaxos_on_prepare, \
	    specpaxos_on_sync) \
	ROW(VR_PREPARE_OK, "PREPARE-OK", FROM_REPLICA, 0, true, \
	    VR_ADMIT(specpaxos_on_vote(r, h, out)), IGNORED) \
	SPECPAXOS_MESSAGES(ROW)

#define TIMERS(ROW) \
	SEQUENCED_TIMERS(ROW) \
	ROW(WHEN(specpaxos_of(r)->arranges && !r->apply.moving), specpaxos_arrange(r, true, out)) \
	VR_DEFERRED_TIMERS(ROW) \
	ROW(specpaxos_sync_ns(r), specpaxos_sync_send(r, member_others(&r->me), out)) \
	VR_LAST_TIMERS(ROW)
/* clang-format on */

DISPATCH_MESSAGES(struct vr, MESSAGES, specpaxos_type_name);
DISPATCH_TIMERS(struct vr, TIMERS);

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct vr *r = self;
	vr_step_begin(r, event, out);
	DISPATCH_EVENT(r, event, out, specpaxos_on_executed, sequenced_on_state);
}

struct arena
specpaxos_layout(struct vr *r, const struct protocol_config *config, size_t extension_size)
{
	struct arena a = sequenced_layout(r, config, extension_size);
	ARENA_PART(&a, specpaxos_hashes_size(config), specpaxos_hashes_init, r);
	if (r != NULL)
		sequenced_of(r)->speculates = specpaxos_may_execute;
	return a;
}

static size_t
size(const struct protocol_config *config)
{
	return specpaxos_layout(NULL, config, sizeof(struct specpaxos)).size;
}

static void
init(void *self, const struct protocol_config *config)
{
	vr_init(self, config, &specpaxos_hooks);
	specpaxos_layout(self, config, sizeof(struct specpaxos));
	specpaxos_of(self)->speculative = true;
}

uint32_t
specpaxos_message_size_max(const struct protocol_config *config)
{
	return vr_message_size_max(config) + (uint32_t)sizeof(struct sequenced_tail) +
	       specpaxos_hashes_size_max(config);
}

void
specpaxos_figures(const void *self, struct figures *list)
{
	const struct specpaxos *a = specpaxos_of(self);
	vr_figures(self, list);
	figures_add(list, "syncs", &a->sequenced.syncs, true);
	figures_add(list, "overloads", &a->sequenced.overloads, true);
	figures_add(list, "rollbacks", &a->sequenced.rollbacks, true);
	figures_add(list, "slots_rearranged", &a->arranged, true);
	figures_add(list, "requests_displaced", &a->displaced, true);
}

const struct machine specpaxos_replica = {
    SPECPAXOS_MACHINE_FIELDS,
    .message_size_max = specpaxos_message_size_max,
    .size = size,
    .init = init,
    .retime = vr_retime,
    .step = step,
    .figures = specpaxos_figures,
};
