/* SPDX-License-Identifier: Apache-2.0 */
/* Fast Paxos' votes, and its replica as the engine sees it. See fastpaxos.h. One core. */
#include "protocols/specpaxos/replica.h"
#include "protocols/fastpaxos/fastpaxos.h"

/* "a fast quorum" has the same request there, the leader with them. */
static void
votes_weigh(struct vr *r, struct outbox *out)
{
	struct specpaxos *a = specpaxos_of(r);
	uint32_t n = r->me.config.replicas_count;
	uint64_t agreed[BFT_REPLICAS_MAX];
	uint32_t enough = RULE(VR_MAJORITY_FAST) ? a->superquorum : r->me.quorum;
	a->weighs = false;
	for (uint32_t i = 0; i < n; i++) {
		struct arrival_vote *vote = &specpaxos_of(r)->votes[i];
		if (vote->seq <= vote->alike || vote->seq > r->log.last ||
		    r->log.last - vote->seq >= r->log.slots_count)
			continue;
		if (specpaxos_hash(r, vote->seq) == vote->hash || !RULE(VR_VOTES_BLIND))
			vote->alike = vote->seq;
		else
			a->collision = true;
		vote->seq = 0;
	}
	for (uint32_t i = 0; i < n; i++)
		agreed[i] = specpaxos_agrees_to(r, i);
	vr_order_count(r, agreed, enough, out);
}

/* Are there votes to send, or to count? */
static bool
votes_are_due(const struct vr *r)
{
	const struct specpaxos *a = specpaxos_of(r);
	return r->active && (vr_leads(r) ? a->weighs : a->voted < r->log.last);
}

static void
votes_handle(struct vr *r, struct outbox *out)
{
	if (!vr_leads(r)) {
		specpaxos_vote(r, out);
		return;
	}
	/* With a journal its own vote comes when that has the log. */
	if (r->me.config.durable && specpaxos_of(r)->voted < r->log.last) {
		specpaxos_of(r)->voted = r->log.last;
		vr_order_sync(r, out);
	}
	votes_weigh(r, out);
}

/* clang-format off */
#define TIMERS(ROW) \
	SEQUENCED_TIMERS(ROW) \
	ROW(WHEN(votes_are_due(r)), votes_handle(r, out)) \
	SPECPAXOS_LAST_TIMERS(ROW)
/* clang-format on */

DISPATCH_MESSAGES(struct vr, SPECPAXOS_MESSAGES, fastpaxos_type_name);
DISPATCH_TIMERS(struct vr, TIMERS);

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct vr *r = self;
	vr_step_begin(r, event, out);
	DISPATCH_EVENT(r, event, out, specpaxos_on_executed, sequenced_on_state);
}

const struct machine fastpaxos_replica = {
    SPECPAXOS_MACHINE_FIELDS, .init = specpaxos_init, .step = step};
