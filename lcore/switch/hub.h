/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where a frame goes in oskr-switch: to the port that was learnt for its destination, or to all
 * others (IEEE 802.1D, 7.7 to 7.9). What becomes of it on its way is link_model.h's to say.
 *
 * Pure: time comes from outside. Owned by one lcore; others may read single counters.
 */
#ifndef OSKR_LCORE_HUB_H
#define OSKR_LCORE_HUB_H

#include <stdint.h>

#include "config/net_names.h"

enum {
	HUB_PORTS_MAX = NET_PORTS_MAX, /* a set of ports is a 64-bit mask */
	/* Entries of the table of MACs, a power of two: 16 a port when all ports are there. */
	HUB_MACS_MAX = 1024,
	HUB_PROBES = 16,	/* places where a MAC may lie */
	HUB_SWEEPS_PER_AGE = 8, /* searches of the whole table for old MACs, at most */
	HUB_PORT_MACS_MAX =
	    64, /* learnt of one port, so that a hostile one cannot fill the table */
	/* Group addresses up to here are a bridge's own and never forwarded (802.1D, 7.12.6). */
	HUB_RESERVED_LAST = 0x0f,
};

struct hub_mac {
	uint64_t seen_ns; /* 0: a free place */
	uint8_t mac[6];
	uint8_t port;
};

struct hub_port_counters {
	uint64_t flooded;    /* frames for a MAC that nobody had */
	uint64_t reserved;   /* frames to a bridge's own addresses, and malformed ones: dropped */
	uint64_t learnt;     /* MACs */
	uint64_t moved;	     /* MACs that were another port's before */
	uint64_t not_learnt; /* the port has its share, or all places are taken */
};

struct hub_config {
	uint32_t ports_count; /* 1 .. HUB_PORTS_MAX */
	uint64_t age_ns;      /* a MAC that was not heard of for so long is forgotten */
};

struct hub {
	struct hub_config config;
	uint32_t macs_of_port[HUB_PORTS_MAX];
	uint64_t swept_ns; /* when all old MACs were last forgotten */
	struct hub_port_counters ports[HUB_PORTS_MAX];
	struct hub_mac macs[HUB_MACS_MAX];
};

/* Nothing learnt. */
void hub_init(struct hub *h, const struct hub_config *config);

/*
 * Learns that source[6] is behind `from` at now_ns, and returns the ports that a frame to
 * destination[6] goes to: never `from` itself. now_ns is not 0 and never falls.
 */
uint64_t hub_targets(struct hub *h, uint32_t from, const uint8_t *destination,
    const uint8_t *source, uint64_t now_ns);

#endif
