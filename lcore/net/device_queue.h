/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One receive and transmit queue of a DPDK port, as a node uses it. It hides what drivers demand
 * of bursts, and drops frames that are damaged or for another host.
 *
 * Frames that do not fit the transmit ring wait in a backlog, in order. They are dropped and
 * counted if that is full too, or if the port takes none for DEVICE_STALL_NS.
 *
 * Owned by one lcore; others may read single counters.
 */
#ifndef OSKR_LCORE_DEVICE_QUEUE_H
#define OSKR_LCORE_DEVICE_QUEUE_H

#include <rte_ether.h>

#include "lcore/net/device_monitor.h"
#include "lcore/net/port.h"

enum {
	DEVICE_RX_MULTIPLE = 8,	   /* vector drivers round a burst's size down to it */
	DEVICE_BACKLOG_MAX = 8192, /* frames, of all queues of a port together */
	DEVICE_STALL_NS = 100000000,
};

struct device_counters {
	uint64_t rx_frames;
	uint64_t rx_group;    /* to a multicast or broadcast address */
	uint64_t rx_other;    /* for another host or group */
	uint64_t rx_foreign;  /* the unicast frames among those */
	uint64_t rx_checksum; /* with a wrong IPv4 header checksum */
	uint64_t rx_joined;   /* merged from several buffers */
	uint64_t rx_pieces;   /* too large to merge, and dropped */
	uint64_t tx_frames;
	uint64_t tx_waited; /* went through the backlog */
	uint64_t tx_full;   /* dropped for lack of room */
};

struct device_queue_config {
	uint16_t port;
	uint16_t index;
	uint16_t spare; /* a further receive queue to empty, which has no lcore; 0: none */
	bool checksum;	/* the port verifies IPv4 header checksums */
	struct rte_ether_addr mac;
	struct rte_ether_addr group; /* zero: none */
	struct rte_mbuf **backlog;   /* room for backlog_size frames; borrowed */
	uint32_t backlog_size;	     /* a power of two */
	struct device_monitor *monitor;
};

/* Zeroed at start, except for `config`. */
struct device_queue {
	struct device_queue_config config;
	bool paused; /* the monitor restarts the port */
	bool spare_turn;
	uint32_t stash_first;
	uint32_t stash_count;
	uint32_t backlog_first;
	uint32_t backlog_count;
	uint64_t progress_ns;	  /* when the backlog was last seen empty or moving */
	uint64_t progress_frames; /* counters.tx_frames at that time */
	struct device_counters counters;
	struct rte_mbuf *stash[DEVICE_RX_MULTIPLE]; /* received beyond what the caller wanted */
} __rte_cache_aligned;

struct port_queue device_queue_port(struct device_queue *q);

/* A task of the owner's loop: sends from the backlog, and returns how many frames. */
uint32_t device_queue_poll(void *self, uint64_t now_ns);

/* Frees the frames that it holds. */
void device_queue_close(struct device_queue *q);

#endif
