/* SPDX-License-Identifier: Apache-2.0 */
/* What the endpoint's source files share. Nobody else includes it. */
#ifndef OSKR_LCORE_ENDPOINT_INNER_H
#define OSKR_LCORE_ENDPOINT_INNER_H

#include "engine/base/replica_set.h"
#include "lcore/net/endpoint.h"
#include "lcore/net/holdup.h"
#include "lcore/net/shedding.h"

enum {
	LOOP_MAX = OUTBOX_SENDS_MAX, /* messages to oneself waiting for the next burst */
	TX_MAX = 64,		     /* frames gathered for one tx_burst */
	TX_AHEAD = 4,		     /* envelopes that are on their way to the cache */
	/* All senders' windows share a ring: net_af_packet has 512 frames, the switch 1024. */
	RING_FRAMES_DEVICE = 448,
	RING_FRAMES_SWITCH = 896,
	WINDOW_MIN = 16,
	PATIENCE_NS = 125000000,
	PACE_STEP_NS_MAX = 5000000, /* longer gaps between polls are our delay, not a receiver's */
};
static_assert((LOOP_MAX & (LOOP_MAX - 1)) == 0, "a ring");

/* In the place of a link's number, in the PROBEs of endpoint_discover() and their ECHOs. */
enum { LINK_MULTICAST = 1 << 30, LINK_LAYOUT };

struct endpoint_layout {
	uint8_t queues_count;
	uint8_t pillars_count;
};

/* What endpoint_discover() has found out. */
struct discovery {
	bool on;
	bool multicast; /* every other replica receives the group's frames */
	uint64_t round;
	uint64_t next_ns;
	uint64_t echoed[LIMIT_REPLICAS]; /* the last round in which multicast reached each; or 0 */
	struct endpoint_layout layouts[LIMIT_REPLICAS];
};

/* In the place of a PROBE's digest. Its `view` is the sender's link, its `seq` the count. */
struct probe_origin {
	uint16_t node; /* replica or sequencer, as in a mask of receivers; or client node */
	uint8_t part;
	uint8_t is_client;
	struct frame_address address;
	struct endpoint_layout layout; /* the sender's; zero in older releases */
};
static_assert(sizeof(struct probe_origin) <= 32, "it replaces the digest");

struct endpoint {
	struct port_queue queue;
	struct rte_mempool *pool;
	uint32_t envelope_size;
	uint32_t message_offset; /* of a buffer's message, from its mbuf on */
	uint32_t slots_count;
	replica_set own_mask;	  /* bit of the own replica; 0 in a client */
	replica_set receivers;	  /* replicas and sequencers */
	replica_set others_mask;  /* all other replicas; 0: they have no group address */
	uint64_t clients_unknown; /* mask of client nodes */
	uint64_t clients_muted;	  /* likewise */
	uint16_t replicas_count;
	uint16_t clients_count;
	uint16_t udp_port;
	uint32_t held_count;
	uint32_t tx_count;
	uint32_t loop_first;
	uint32_t loop_count;
	struct flow *flows; /* one for each template; NULL unless paced */
	const uint16_t *slot_clients;
	struct notes *notes;
	struct neighbour *neighbour;
	struct routes *routes;
	struct frame_address self;
	struct frame_template groups[1 + LIMIT_PILLARS]; /* of each part */
	uint64_t steered_ns[LIMIT_REPLICAS + 1]; /* when ports were changed; the group's last */
	struct endpoint_counters counters;
	struct rte_mbuf *held[SHARD_BURST_MAX]; /* what the present burst's datagrams lie in */
	struct rte_mbuf *tx[TX_MAX];
	struct rte_mbuf *loop[LOOP_MAX];
	bool loop_own[LOOP_MAX]; /* sealed here, not another's that was relayed */
	uint16_t instances_count;
	uint16_t parts_max;   /* templates of each replica */
	uint16_t group_parts; /* of each replica, where the group can be used */
	bool has_group;
	struct frame_address group;
	struct frame_address *addresses; /* of replicas; behind the templates */
	uint16_t pillars[LIMIT_REPLICAS];
	uint16_t queues[LIMIT_REPLICAS];
	struct flow_rules rules; /* their clock advances only while the endpoint is polled */
	struct probe_origin origin;
	uint64_t paced_ns;
	struct holdup holdup;
	uint64_t broadcast_end; /* up to this `tx_frames`, it counts as sending to all replicas */
	uint32_t faults;
	uint32_t timed_count;
	struct {
		struct flow *flow;
		uint64_t left_ns;
		uint64_t flight;
	} timed[SHARD_BURST_MAX]; /* the timed PROBEs that were echoed in this burst */
	uint32_t templates_count;
	uint32_t flows_count;
	uint32_t queued;
	uint32_t flow_work; /* since the last endpoint_pace() */
	bool near;
	bool congested;
	bool controls; /* it takes PROBEs and ECHOs out of each burst */
	struct discovery discovery;
	struct shedding shedding;
	struct shaper *shaper; /* endpoint_shaper.h; NULL: there is none */
	/* To each part of each replica, then to client nodes, and to sequencers. */
	struct frame_template templates[];
};

/* Do all replicas have the group's UDP port and one layout, so that one frame suits them all? */
bool endpoint_group_fits(const struct endpoint *e);

/* Sends a PROBE at once, to the given part of whoever `to` addresses. */
void endpoint_probe_send(
    struct endpoint *e, const struct frame_template *to, uint32_t part, uint32_t link);

/* Takes an ECHO, which is input, if it answers a PROBE of endpoint_discover(). */
bool endpoint_discover_take(struct endpoint *e, const struct message_header *h);

#endif
