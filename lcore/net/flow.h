/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Flow control on one link, from an endpoint to one queue of another. The sender counts its
 * frames and now and then sends that count in a PROBE, which the receiver returns in an ECHO as
 * soon as it takes it from its ring. At most a window of frames is unechoed; the rest waits here,
 * in order. So the receiver's ring does not overflow, whenever its core gets to run.
 *
 * On a long path most unechoed frames are on the wire, not in the ring. So the window grows with
 * the shortest time that an ECHO has taken, and frames beyond the ring's share are paced. If
 * ECHOs take much longer, the path is narrow, and that growth is limited to what it delivers.
 *
 * Nothing is retransmitted here: a later ECHO covers lost frames and probes. A receiver that does
 * not echo (dead, or liboskr) is sent to without a window; holdup.h deals with one that echoes
 * slowly. Probes are not authenticated; a forged ECHO can open the window, or make a long path
 * look short.
 *
 * Owned by the endpoint's lcore.
 */
#ifndef OSKR_LCORE_FLOW_H
#define OSKR_LCORE_FLOW_H

#include <rte_mbuf.h>
#include <stdbool.h>

enum {
	FLOW_CONGESTED = 512,	 /* queued frames of an endpoint from which segments wait */
	FLOW_QUEUED_MAX = 4096,	 /* beyond these, frames are sent whatever the window says */
	FLOW_PROBE_NS = 2000000, /* between probes while frames wait */
	FLOW_PROBE_SILENT_NS = 50000000, /* between probes to a receiver that does not echo */
	FLOW_STEP_NS = 1000000, /* so much of the round trip adds FLOW_STEP_FRAMES to the window */
	FLOW_STEP_FRAMES = 64,	/* 750 Mbit/s in frames of 1,500 bytes */
	FLOW_SILENT_NS = 2000000000, /* without an ECHO, until a released link has no window */
	FLOW_QUEUEING_NS = 50000000, /* a delay beyond two round trips that shows a narrow path */
	FLOW_TRIP_NS_MAX = 1000000000,
};

/* The same for all links of an endpoint. */
struct flow_rules {
	uint64_t now_ns;
	uint64_t patience_ns; /* the delay that one receiver may cause */
	uint32_t window;      /* frames */
};

/* Zeroed at start. */
struct flow {
	uint64_t sent;	 /* frames */
	uint64_t clear;	 /* until `sent` gets here, frames need neither wait nor be probed */
	uint64_t probed; /* `sent` at the last PROBE */
	uint64_t echoed;
	uint64_t probed_ns;
	uint64_t waits_ns;	/* since when the queue has stood still */
	uint64_t trip_ns;	/* the shortest from a PROBE to its ECHO; 0: unknown */
	uint64_t timed;		/* the count of the PROBE that is being timed; 0: none is */
	uint64_t timed_ns;	/* when it left, by the endpoint's real clock */
	uint64_t timed_flight;	/* frames that were unechoed then */
	uint64_t growth_max;	/* of the window, in frames; 0: no limit */
	uint64_t paced_ns;	/* when all that was sent has left at the paced rate */
	uint64_t backlog_first; /* `echoed` when the present backlog began */
	uint64_t backlog_end;	/* it is over when `echoed` gets here */
	uint64_t segments_end;	/* the count of frames up to the last segment: shedding.h */
	uint64_t shed_id;	/* of the large message that was dropped last */
	uint64_t taken_id;	/* of the one that was taken last */
	uint32_t taken_offset;	/* of its latest segment */
	uint32_t queued;	/* frames */
	bool stalled;		/* it is released only until the next ECHO */
	bool released;		/* the sender does not wait for this queue: holdup.h */
	bool echoes;		/* the window applies */
	struct rte_mbuf *first; /* the queue, chained by `next` */
	struct rte_mbuf *last;
};

static inline uint64_t
flow_window(const struct flow *f, const struct flow_rules *rules)
{
	uint64_t growth = f->trip_ns / FLOW_STEP_NS * FLOW_STEP_FRAMES;
	return rules->window + (f->growth_max != 0 ? RTE_MIN(growth, f->growth_max) : growth);
}

/* Could the link take much more than it is given? */
static inline bool
flow_is_clear(const struct flow *f, const struct flow_rules *rules)
{
	return f->first == NULL && (!f->echoes || f->sent - f->echoed < flow_window(f, rules) / 2);
}

/* May a frame go out now, if none is queued before it? */
static inline bool
flow_open(const struct flow *f, const struct flow_rules *rules)
{
	uint64_t unechoed = f->sent - f->echoed;
	if (!f->echoes || unechoed < rules->window)
		return true;
	return unechoed < flow_window(f, rules) &&
	       f->paced_ns <
		   rules->now_ns + (uint64_t)rules->window * FLOW_STEP_NS / FLOW_STEP_FRAMES;
}

/* Counts a frame as sent. */
static inline void
flow_send(struct flow *f, const struct flow_rules *rules)
{
	f->sent++;
	if (f->trip_ns >= FLOW_STEP_NS && f->echoes)
		f->paced_ns = RTE_MAX(f->paced_ns, rules->now_ns) + FLOW_STEP_NS / FLOW_STEP_FRAMES;
}

/* Counts a frame as sent, if nothing else is to be done about it. */
static inline bool
flow_pass(struct flow *f)
{
	if (f->sent >= f->clear)
		return false;
	f->sent++;
	return true;
}

/* Tells flow_pass() how far it may go: on a short path, to the next PROBE or the window's end. */
static inline void
flow_look_ahead(struct flow *f, const struct flow_rules *rules)
{
	bool plain = f->first == NULL && f->echoes && f->trip_ns < FLOW_STEP_NS;
	f->clear =
	    plain ? RTE_MIN(f->probed + rules->window / 4 - 1, f->echoed + rules->window) : 0;
}

/* A PROBE has left. One at a time is timed. */
static inline void
flow_time_begin(struct flow *f, uint64_t clock_ns)
{
	if (f->timed > f->echoed)
		return;
	f->timed = f->probed;
	f->timed_ns = clock_ns;
	f->timed_flight = f->probed - f->echoed;
}

/* The ECHO of the timed PROBE, or of a later one, has come; `flight` was its timed_flight. */
static inline void
flow_time_end(struct flow *f, uint64_t took_ns, uint64_t flight)
{
	took_ns = RTE_MIN(took_ns, (uint64_t)FLOW_TRIP_NS_MAX) | 1;
	f->trip_ns = f->trip_ns == 0 ? took_ns : RTE_MIN(f->trip_ns, took_ns);
	if (took_ns > 2 * f->trip_ns + FLOW_QUEUEING_NS && flight >= FLOW_STEP_FRAMES)
		f->growth_max = flight * 2 * f->trip_ns / took_ns + 1;
	else if (f->growth_max != 0)
		f->growth_max = RTE_MAX(f->growth_max, flight * 3 / 2);
}

/* Takes ownership of a frame of one segment. */
static inline void
flow_push(struct flow *f, const struct flow_rules *rules, struct rte_mbuf *m)
{
	if (f->first == NULL) {
		f->first = m;
		f->waits_ns = rules->now_ns;
	} else {
		f->last->next = m;
	}
	f->last = m;
	f->queued++;
	m->next = NULL;
}

/* Returns the oldest frame; there must be one. */
static inline struct rte_mbuf *
flow_pop(struct flow *f)
{
	struct rte_mbuf *m = f->first;
	f->first = m->next;
	f->queued--;
	m->next = NULL;
	return m;
}

/* Are frames that had to wait still queued, or on their way? */
static inline bool
flow_is_backlogged(const struct flow *f)
{
	return f->echoes && f->echoed < f->backlog_end;
}

/* The newest frame has to wait. No PROBE need follow the last quarter of a window. */
static inline void
flow_backlog_extend(struct flow *f, const struct flow_rules *rules)
{
	if (!flow_is_backlogged(f))
		f->backlog_first = f->echoed;
	f->backlog_end = f->sent + f->queued - rules->window / 4;
}

/* Is a PROBE due? It then counts as sent. */
static inline bool
flow_probe(struct flow *f, const struct flow_rules *rules)
{
	uint64_t age_ns = rules->now_ns - f->probed_ns;
	/* Probes take room in the ring too, so they get rarer as the wait goes on. */
	uint64_t pause_ns = FLOW_PROBE_NS + (rules->now_ns - f->waits_ns) / 2;
	bool waits = (f->first != NULL || flow_is_backlogged(f)) &&
		     age_ns >= RTE_MIN(pause_ns, (uint64_t)FLOW_PROBE_SILENT_NS);
	bool due = f->echoes ? f->sent - f->probed >= rules->window / 4 || waits
			     : age_ns >= FLOW_PROBE_SILENT_NS;
	/* The first one follows the first frame, to time the path before queues build up. */
	due |= f->probed == 0;
	if (due) {
		f->probed = f->sent;
		f->probed_ns = rules->now_ns;
	}
	return due;
}

/* Has its queue stood still for so long, beyond the round trip? */
static inline bool
flow_is_overdue(const struct flow *f, const struct flow_rules *rules, uint64_t wait_ns)
{
	return !flow_open(f, rules) && rules->now_ns - f->waits_ns >= wait_ns + f->trip_ns;
}

/* Takes an ECHO; `count` is input. */
static inline void
flow_echo(struct flow *f, const struct flow_rules *rules, uint64_t count)
{
	if (count <= f->echoed || count > f->probed)
		return;
	f->echoed = count;
	f->waits_ns = rules->now_ns;
	f->echoes = true;
}

#endif
