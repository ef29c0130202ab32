/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A DPDK port as queues of a node: a NIC, net_memif, net_af_packet, net_af_xdp,
 * net_tap. It is set up by what its driver says it can do; what it cannot is
 * done here, and told in one line at start:
 *
 *     spreading over queues   RSS over IPv4 and UDP, by our key and table; else
 *                             whatever the device does, and hand-over (steer.h)
 *     header checksums        checked by the device, else here; written by
 *                             frame.h in no time, so none is asked for
 *     frames in one piece     what comes in several buffers is joined
 *     addresses               frames for others are dropped here, where the
 *                             device lets them through
 *
 * Opened and closed on the main lcore; a queue belongs to one lcore. The
 * device's own counters and the link are read by a control thread (device_monitor.h).
 */
#ifndef OSKR_LCORE_DEVICE_H
#define OSKR_LCORE_DEVICE_H

#include <rte_ether.h>
#include <stdint.h>

#include "config/limits.h"
#include "lcore/net/device_queue.h"

enum {
	DEVICE_ERROR_SIZE = 256,
	DEVICE_TEXT_SIZE = 512,
};

struct device_config {
	const char *port; /* number or name; NULL: the only one */
	uint32_t ip;	  /* host order, or 0; like `mac`, it picks one of several ports */
	uint32_t queues_count;
	bool or_one;	     /* one queue will do, where the device has fewer */
	uint32_t ends_count; /* lcores that frames go through; 0: as many as queues */
	uint32_t mtu;
	/* The address that the cluster file gives; NULL: the device's own is taken. */
	const struct rte_ether_addr *mac;
	const struct rte_ether_addr *group; /* the multicast address to receive; or NULL */
	uint16_t udp_port;		    /* the node's */
	uint16_t further_udp_ports_count;   /* that follow it, for other nodes on this port */
	uint16_t group_udp_port;
	bool first_queue_only; /* all that comes to udp_port is the first queue's */
	bool needs_arp;	       /* so a port that is shared with the kernel cannot be isolated */
};

struct device;

/*
 * NULL with one line in `error` (DEVICE_ERROR_SIZE bytes): no such port, not this address,
 * too few queues, an MTU that it does not carry, no memory.
 */
struct device *device_open(const struct device_config *config, char *error);
/* Stops the port and frees all buffers that it holds. NULL is allowed. */
void device_close(struct device *d);

/* MiB of EAL's memory that device_open() takes, before there is a device. */
uint32_t device_memory_mib(uint32_t queues_count, uint32_t ends_count, uint32_t mtu);

/* Bytes of the largest frame on the wire, without its check sequence. */
uint32_t device_frame_size(uint32_t mtu);

/* Bytes that a buffer must have for a frame, behind the headroom, whatever driver fills it. */
uint32_t device_data_size(uint32_t mtu);

/*
 * Tells a port that is configured and not started of the largest frame, where its driver wants
 * to know. False with one line in `error` (DEVICE_ERROR_SIZE bytes): it cannot carry that.
 */
bool device_mtu_set(uint16_t port, uint32_t mtu, char *error);

/* The most queues that the NIC with this `port` and `mac` has; 0: it is no NIC. */
uint32_t device_queues_max(const struct device_config *config);

/* As many as were asked for, or one (device_config.or_one). */
uint32_t device_queues_count(const struct device *d);

/* The receive queues that RSS chooses from: those, or the next power of two. */
uint32_t device_rss_queues_count(const struct device *d);

/* Frames that one queue may hold for sending: in its ring, which is freed lazily, and its backlog.
 */
uint32_t device_tx_capacity(const struct device *d);

/* The port's NUMA node, or SOCKET_ID_ANY; and whether its receive buffers are there. */
int device_socket(const struct device *d);
bool device_memory_is_local(const struct device *d);

struct port_queue device_queue(struct device *d, uint32_t queue);

/* "net_memif, 1 queue, ...; in software: ...". */
const char *device_text(const struct device *d);
struct rte_ether_addr device_mac(const struct device *d);
const char *device_name(const struct device *d);

/* Spreads by RSS as steer.h computes it? */
bool device_spreads(const struct device *d);

/* Once the lcores have stopped: makes device_status() final. */
void device_settle(struct device *d);

const struct device_counters *device_queue_counters(const struct device *d, uint32_t queue);
const struct device_status *device_status(const struct device *d);

#endif
