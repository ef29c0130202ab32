/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The secure channel (crypto/channel.h) on a UDP socket: gives it keys, randomness and the time,
 * sends its handshakes, and explains mismatches. Nodes are numbered as their routes. A tunnel
 * belongs to its socket's thread; the tunnels of a node share one channel.
 */
#ifndef OSKR_ENGINE_TUNNEL_H
#define OSKR_ENGINE_TUNNEL_H

#include "crypto/channel.h"
#include "crypto/process_keys.h"
#include "engine/io/udp/routes.h"

enum { TUNNEL_TEXT_SIZE = 256 };

struct tunnel_node {
	const struct process_keys *keys; /* for the public ones */
	const struct key_pair *own;
	uint32_t self; /* its route */
	uint32_t sockets_count;
	uint32_t message_size_max;
};

struct tunnel {
	/* Set by the owner, also without encryption: */
	struct udp *udp;
	const struct routes *routes;
	bool logs;	    /* each mismatch once, on stderr */
	bool requests_only; /* from client nodes: other messages would be believed unproven */
	/* Its own: */
	uint64_t posed;		   /* messages dropped for that reason */
	struct channel_lane *lane; /* NULL: encryption is off */
	const struct udp_route *source;
	bool plain_said;
	bool said[UINT8_MAX + 1]; /* about each node */
	uint32_t mismatch_node;
	char mismatch[TUNNEL_TEXT_SIZE]; /* the latest, until its node is heard; else empty */
};

/* NULL: no memory, randomness or AES instructions. The caller closes it. */
struct channel *tunnel_channel_open(const struct tunnel_node *node);

/* Turns encryption on for the node's socket `index`. *t must not move afterwards. */
void tunnel_start(struct tunnel *t, struct channel *channel, uint32_t index);

/*
 * Encrypts *d for a route into `to`, and makes *d the result. `to` may be CHANNEL_HEADER_SIZE
 * before d->data. False: there is nothing to send now.
 */
bool tunnel_seal(struct tunnel *t, uint32_t route, struct udp_datagram *d, uint8_t *to);

/* Writes a datagram's message to `to`, and returns its size. 0: it holds none. */
uint32_t tunnel_receive(struct tunnel *t, const struct udp_datagram *d, uint8_t *to);

/* With encryption off, for a datagram that is no message: notices whether it is encrypted. */
void tunnel_refuse(struct tunnel *t, const struct udp_datagram *d);

#endif
