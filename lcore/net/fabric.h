/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The in-process switch: real Ethernet frames between the nodes of one process,
 * forwarded by destination MAC (unicast, or the group's address), spread over
 * the receiver's queues by RSS in software. There is no lcore of the switch's
 * own: the sender's lcore forwards. Each pair of a sending lcore and a receiving
 * queue has a ring of its own, so no two lcores ever write to the same end.
 *
 * A full ring loses frames, as a switch does: counted and freed.
 *
 * With a link model the sender decides a frame's fate, and puts its time of arrival behind it in
 * the ring. The receiving queue keeps it in a heap until then. Without one, none of that code runs.
 */
#ifndef OSKR_LCORE_FABRIC_H
#define OSKR_LCORE_FABRIC_H

#include <rte_ether.h>
#include <stdint.h>

#include "lcore/net/port.h"
#include "lcore/net/transit.h"

enum { FABRIC_QUEUES_MAX = 16 }; /* of a port */

struct fabric_port {
	struct rte_ether_addr mac;
	bool in_group;				  /* takes the group address's frames */
	uint16_t queues_count;			  /* 1 .. FABRIC_QUEUES_MAX */
	uint16_t queue_lcores[FABRIC_QUEUES_MAX]; /* each queue's owner: 0 .. lcores_count - 1 */
};

struct fabric_config {
	uint32_t lcores_count;
	uint32_t ports_count;
	const struct fabric_port *ports;       /* copied */
	struct rte_ether_addr group;	       /* multicast address; all zero: none */
	uint32_t ring_size;		       /* frames; a power of two */
	struct link_model_config model;	       /* whose nodes are the ports; no scenario: none */
	uint32_t delayed_max;		       /* frames that a queue holds until they arrive */
	uint64_t (*now_ns)(const void *clock); /* the model's time; any lcore */
	const void *clock;
	/* Frames are spread as senders that steer reckon (steer.h): by its key and table. A
	   queue's frames to one address from one port are all of one flow then. */
	bool steered;
};

/* Of one queue; its owner writes, others read single words for display. */
struct fabric_counters {
	uint64_t rx_frames;
	uint64_t tx_frames;   /* handed over */
	uint64_t tx_dropped;  /* lost on purpose: by chance, damaged or cut off */
	uint64_t tx_full;     /* the receiver's ring was full */
	uint64_t tx_unknown;  /* nobody has that address */
	uint64_t tx_overflow; /* the modelled uplink's queue was full */
	uint64_t rx_overflow; /* the modelled downlink's queue was full */
	uint64_t rx_full;     /* `delayed_max` frames were on their way */
};

struct fabric;

/* NULL with rte_errno when memory is short. */
struct fabric *fabric_open(const struct fabric_config *config);
/* Frees what is still in the rings, too. */
void fabric_close(struct fabric *f);

/* A queue of a port, for its owner. */
struct port_queue fabric_queue(struct fabric *f, uint32_t port, uint32_t queue);
const struct fabric_counters *fabric_queue_counters(
    const struct fabric *f, uint32_t port, uint32_t queue);

/* Has senders call `arrived` when they leave frames for another lcore. Not with a link model. */
void fabric_notify(struct fabric *f, void (*arrived)(void *self, uint32_t lcore), void *self);

/* What takes commands for the link model; NULL without one. */
struct transit *fabric_transit(const struct fabric *f);

/* Bytes of ring memory, for the memory plan. */
uint64_t fabric_memory(const struct fabric_config *config);

#endif
