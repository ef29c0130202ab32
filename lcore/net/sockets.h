/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Kernel UDP sockets as the queues of a node, one socket for each. The rest of the node still
 * deals in frames, but their addresses only name a route (engine/io/udp/routes.h): sending strips
 * the headers and looks the route up, and receiving puts headers in front of each datagram.
 *
 * With encryption, each queue has a tunnel (engine/io/udp/tunnel.h) between frames and datagrams.
 *
 * The sockets of a replica share its UDP port. With pillars, a filter in the kernel picks the
 * socket by the message's instance; steer.h hands over what lands elsewhere.
 *
 * Opened and closed on the main lcore; a queue belongs to one lcore.
 */
#ifndef OSKR_LCORE_SOCKETS_H
#define OSKR_LCORE_SOCKETS_H

#include "engine/io/udp/tunnel.h"
#include "lcore/net/frame.h"
#include "lcore/net/port.h"
#include "lcore/net/stock.h"

enum {
	SOCKETS_ERROR_SIZE = 256,
	/* Bytes that a datagram may gain on the wire. Buffers have room for them on either side. */
	SOCKETS_SEAL_SIZE = CHANNEL_OVERHEAD,
	/* What --mtu must hold beyond the headers of a frame: that, and IPv6's longer header. */
	SOCKETS_RESERVE_SIZE = SOCKETS_SEAL_SIZE + 20,
	SOCKETS_MTU = 1280, /* the default: every IPv6 path carries it (RFC 8200, 5) */
	/* For each lcore that receives: in a burst, in rings to other lcores, and in caches. */
	SOCKETS_END_BUFFERS = 3072,
	SOCKETS_PAIR_FRAMES = 2048, /* that wait in memory; further ones go through the kernel */
};

struct sockets_config {
	const struct cluster_file *file;
	const struct process_keys *keys; /* this and `own` only with encryption */
	const struct key_pair *own;
	bool requests_only; /* see struct tunnel */
	uint32_t self;	    /* the node's own route */
	uint32_t queues_count;
	uint32_t envelope_size; /* bytes of the largest message */
	uint16_t pillars_count;
	uint16_t instances_count;
	const struct stock *stock; /* lends its routes and buffers; NULL: they are made here */
};

/* Sums over the queues. */
struct sockets_counters {
	struct udp_counters udp;
	struct channel_counters channel;
	uint64_t rx_missed;  /* packets for which the receive buffer had no room */
	uint64_t rx_size;    /* shorter than a header, or longer than an envelope */
	uint64_t tx_unknown; /* to a name without an address */
};

struct sockets;

/* NULL with one line in `error` (SOCKETS_ERROR_SIZE). */
struct sockets *sockets_open(const struct sockets_config *config, char *error);
/* All frames that it gave out have been freed. NULL is allowed. */
void sockets_close(struct sockets *s);

struct port_queue sockets_queue(struct sockets *s, uint32_t queue);

/*
 * Joins a replica's port and a client node's, of one queue each, which one lcore polls. Once the
 * replica has learnt that the client node is at that very socket, the transport's packets between
 * them stay in memory, and are not encrypted. Closing either port ends this.
 */
void sockets_pair(struct sockets *replica, struct sockets *client);

/* Do such packets wait at either port? No descriptor shows them. NULL is allowed. */
bool sockets_pair_pending(const struct sockets *s);

/* For the queue's lcore, to know when it may sleep. */
struct readiness *sockets_readiness(struct sockets *s, uint32_t queue);
const struct udp *sockets_udp(const struct sockets *s, uint32_t queue);

struct routes *sockets_routes(const struct sockets *s);

/*
 * Stops logging nodes with other keys: around an epoch change they are expected. Before the queues
 * run, or on the first one's lcore.
 */
void sockets_mismatches_expect(struct sockets *s);

/* The address by which frames name a route. */
struct frame_address sockets_address(uint32_t route);

/*
 * From now on `route` leads to the sender of a message, from the address to which it was sent.
 * `message` lies in a frame that a queue gave out. Returns sockets_address(route).
 */
struct frame_address sockets_learn(struct routes *routes, uint32_t route, const void *message);

/* Full frames that a receive buffer holds. */
uint32_t sockets_ring_frames(const struct sockets *s);

/* "UDP port 7000, 1 queue, ...". */
const char *sockets_text(const struct sockets *s);

/* Any thread. */
struct sockets_counters sockets_counters(const struct sockets *s);

#endif
