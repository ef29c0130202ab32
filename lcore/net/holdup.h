/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How long receivers may hold up a sender. While FLOW_CONGESTED frames wait for their windows
 * (flow.h), the sender takes no step, so its slowest link sets the pace for all.
 *
 * The rule: receivers that the sender can do without may together hold it up for two thirds of
 * the time, and for its patience at a stretch. Beyond that, the links with the longest queues are
 * released: the sender does not wait for them until HOLDUP_PERIOD patiences have passed. It can do
 * without f replicas while the other replicas' links are clear, and without any client nodes
 * while one client node's link is clear.
 *
 * A released link keeps its window, and shedding.h bounds a replica's queue. A client node bounds
 * the replies that it asks for.
 *
 * Only the sender's own waiting is measured, so no ECHO buys time. A receiver of half the sender's
 * speed holds it up for half of the time, and loses nothing. Behind a slow uplink no busy link
 * is clear, so none is released.
 *
 * Owned by the endpoint's lcore.
 */
#ifndef OSKR_LCORE_HOLDUP_H
#define OSKR_LCORE_HOLDUP_H

#include "engine/api/quorum.h"
#include "lcore/net/flow.h"

enum {
	HOLDUP_RATIO = 2,   /* time held up that a unit of other time pays for */
	HOLDUP_PERIOD = 32, /* so trying a slow link again costs a few percent of the time */
};

/* The owner sets the fields up to `spare_count`; the rest is zeroed at start. */
struct holdup {
	struct flow *flows; /* to each part of each replica, to client nodes, to sequencers */
	uint32_t flows_count;
	uint32_t parts_count;	/* links per replica */
	uint32_t clients_first; /* the link to client node 0 */
	uint32_t clients_count;
	uint32_t spare_count; /* replicas that the sender can do without */
	uint32_t awaited;     /* queued frames of links that are not released */
	bool held;	      /* spare receivers have held the sender up since `judged_ns` */
	uint64_t judged_ns;
	uint64_t debt_ns;	/* time held up that is not paid for */
	uint64_t period_end_ns; /* when released links are awaited again; 0: none is released */
};

/* Must the sender wait? */
static inline bool
holdup_is_congested(const struct holdup *h)
{
	return h->awaited >= FLOW_CONGESTED;
}

/* Can the sender do without all receivers that it waits for? */
static inline bool
holdup_is_needless(const struct holdup *h, const struct flow_rules *rules)
{
	replica_set replicas = 0;
	bool replica_waits = false;
	bool client_waits = false;
	bool client_clear = false;
	for (uint32_t link = 0; link < h->flows_count; link++) {
		const struct flow *f = &h->flows[link];
		if (f->sent == 0)
			continue;
		bool waits = f->first != NULL && !f->released;
		bool clear = flow_is_clear(f, rules);
		if (link < h->clients_first) {
			/* A silent or released replica is one of the f. */
			replicas |= (replica_set)(!clear || !f->echoes || f->released)
				    << (link / h->parts_count);
			replica_waits |= waits;
		} else if (link < h->clients_first + h->clients_count) {
			client_waits |= waits;
			client_clear |= clear;
		} else if (waits) {
			return false;
		}
	}
	return (quorum_count(replicas) <= h->spare_count || !replica_waits) &&
	       (client_clear || !client_waits);
}

static inline void
holdup_released_set(struct holdup *h, struct flow *f, bool released)
{
	h->awaited += f->released ? f->queued : 0;
	h->awaited -= released ? f->queued : 0;
	f->released = released;
}

/* Releases the awaited links whose queues are over half the longest; returns their number. */
static inline uint32_t
holdup_release(struct holdup *h)
{
	uint32_t longest = 0;
	uint32_t count = 0;
	for (uint32_t link = 0; link < h->flows_count; link++) {
		if (!h->flows[link].released)
			longest = RTE_MAX(longest, h->flows[link].queued);
	}
	for (uint32_t link = 0; link < h->flows_count; link++) {
		struct flow *f = &h->flows[link];
		if (f->released || f->queued <= longest / 2)
			continue;
		holdup_released_set(h, f, true);
		count++;
	}
	return count;
}

static inline void
holdup_period_end(struct holdup *h)
{
	for (uint32_t link = 0; link < h->flows_count; link++)
		holdup_released_set(h, &h->flows[link], h->flows[link].stalled);
	h->period_end_ns = 0;
}

/*
 * Stops waiting for a receiver that has fallen silent; true if it did so now. A replica's link
 * keeps its window for a while, since a very narrow one would never recover from a flood.
 */
static inline bool
holdup_expire(struct holdup *h, struct flow *f, const struct flow_rules *rules)
{
	if (!flow_is_overdue(f, rules, rules->patience_ns))
		return false;
	if (f >= h->flows + h->clients_first || flow_is_overdue(f, rules, FLOW_SILENT_NS))
		f->echoes = false;
	if (f->released)
		return false;
	f->stalled = true;
	holdup_released_set(h, f, true);
	return true;
}

/* flow_echo() on one of its links. */
static inline void
holdup_echo(struct holdup *h, struct flow *f, const struct flow_rules *rules, uint64_t count)
{
	uint64_t before = f->echoed;
	flow_echo(f, rules, count);
	if (!f->stalled || f->echoed == before)
		return;
	f->stalled = false;
	holdup_released_set(h, f, false);
}

/* Applies the rule in each poll, once the links have sent what they may. Returns links released. */
static inline uint32_t
holdup_judge(struct holdup *h, const struct flow_rules *rules)
{
	uint64_t step_ns = rules->now_ns - h->judged_ns;
	h->judged_ns = rules->now_ns;
	if (h->held)
		h->debt_ns += step_ns;
	else
		h->debt_ns -= RTE_MIN(h->debt_ns, HOLDUP_RATIO * step_ns);
	if (h->period_end_ns != 0 && rules->now_ns >= h->period_end_ns)
		holdup_period_end(h);
	h->held = holdup_is_congested(h) && holdup_is_needless(h, rules);
	if (!h->held || h->debt_ns < rules->patience_ns)
		return 0;
	if (h->period_end_ns == 0) {
		h->period_end_ns = rules->now_ns + HOLDUP_PERIOD * rules->patience_ns;
		/* Otherwise the next healthy link to lag for a moment would be released too. */
		h->debt_ns -= rules->patience_ns / 2;
	}
	uint32_t count = 0;
	while (holdup_is_congested(h))
		count += holdup_release(h);
	h->held = false;
	return count;
}

/* flow_push() on one of its links. */
static inline void
holdup_push(struct holdup *h, struct flow *f, const struct flow_rules *rules, struct rte_mbuf *m)
{
	h->awaited += !f->released;
	flow_push(f, rules, m);
}

/* flow_pop() on one of its links. */
static inline struct rte_mbuf *
holdup_pop(struct holdup *h, struct flow *f)
{
	h->awaited -= !f->released;
	return flow_pop(f);
}

/*
 * Is the link's oldest frame to be sent now? `queued` counts the frames of all links. If there are
 * too many, those of released links overflow first.
 */
static inline bool
holdup_is_due(
    const struct holdup *h, const struct flow *f, const struct flow_rules *rules, uint32_t queued)
{
	return f->first != NULL &&
	       (flow_open(f, rules) || (f->released ? queued : h->awaited) > FLOW_QUEUED_MAX);
}

#endif
