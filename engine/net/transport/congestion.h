/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A path's round-trip estimates (RFC 9002, 5) and congestion window (CUBIC, RFC 9438), which
 * changes once per round trip. It departs from CUBIC in three ways:
 *
 * - Without a standing queue, loss counts as congestion only above 2 %, as in BBRv2.
 * - A standing queue of over 50 ms counts as congestion, because it would delay heartbeats.
 * - The window also grows while pacing delays a burst, since a proposer sends nothing but bursts.
 *
 * Pure; owned by one transport.
 */
#ifndef OSKR_ENGINE_CONGESTION_H
#define OSKR_ENGINE_CONGESTION_H

#include <stdint.h>

/* Shorter paths are not paced: acknowledgements clock them (eRPC, NSDI 2019, 5.2.2). */
#define CONGESTION_LONG_NS 250000ULL

/* Sizes are bytes. */
struct congestion {
	uint32_t window;
	uint32_t packet_size;
	uint32_t threshold; /* slow start ends here */
	bool limited;	    /* the owner sets it when the window or the pacer holds data back */
	bool recovering;    /* this round began with a loss */
	uint8_t delayed_rounds;

	uint64_t min_ns; /* the round trip without queueing; 0: no sample yet */
	uint64_t smoothed_ns;
	uint64_t variation_ns;
	uint64_t latest_ns;
	uint64_t standing_ns; /* the least sample of the previous round */

	uint64_t round_ns; /* a round ends when a packet sent since then is acknowledged */
	uint64_t round_min_ns;
	uint32_t round_acked; /* packets */
	uint32_t round_lost;
	uint32_t loss_excess; /* losses beyond the tolerated rate, as a cumulative sum */

	uint32_t plateau;	  /* W_max */
	uint32_t reno;		  /* W_est */
	int64_t plateau_ns;	  /* t - K */
	uint64_t plateau_trip_ns; /* the smoothed round trip at the last reduction */
	uint64_t recovery_ns;	  /* losses of earlier packets belong to the last reduction */

	uint64_t idle_min_ns; /* the least sample from an empty path, since idle_ns */
	uint64_t idle_ns;
	uint32_t idle_count;
};

/* What an acknowledgement says about the newest packet that it covers, or a loss about its own. */
struct congestion_event {
	uint64_t now_ns;
	uint64_t sent_ns;
	uint64_t ack_delay_ns; /* UINT64_MAX: it gives no round-trip sample */
	uint32_t window;       /* when the packet was sent */
	uint32_t count;	       /* packets acknowledged */
	bool alone;	       /* no data was in flight before it */
};

void congestion_init(struct congestion *c, uint32_t packet_size);
void congestion_on_ack(struct congestion *c, const struct congestion_event *event);
void congestion_on_loss(struct congestion *c, const struct congestion_event *event);

/* After the first sample: slow start goes on from this rate, if that is more. */
void congestion_start_at(struct congestion *c, uint64_t bits_per_s);

/* The receiver has acknowledged what was never sent: the least window, and no slow start. */
void congestion_on_lie(struct congestion *c, uint64_t now_ns);

/* Bytes that the path delivers in that time; UINT32_MAX until it has been congested. */
uint32_t congestion_capacity(const struct congestion *c, uint64_t time_ns);

static inline bool
congestion_is_long(const struct congestion *c)
{
	return c->min_ns >= CONGESTION_LONG_NS;
}

/* How long `size` bytes take at the pacing rate: 1.25 windows per round trip (RFC 9002, 7.7). */
static inline uint64_t
congestion_pace_ns(const struct congestion *c, uint32_t size)
{
	uint64_t trip_ns = c->smoothed_ns < 2 * c->min_ns ? c->smoothed_ns : 2 * c->min_ns;
	return trip_ns * size * 4 / (5ULL * c->window);
}

#endif
