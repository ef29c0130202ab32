/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the transport's source files share. A payload is stored once, however many paths carry it.
 * Each of these paths has a record for it, which moves through the path's queues:
 *
 *     votes, unsent  ->  flight  ->  acknowledged
 *                         ^  v
 *                         lost
 */
#ifndef OSKR_ENGINE_PATH_H
#define OSKR_ENGINE_PATH_H

#include <sys/queue.h>

#include "engine/base/random.h"
#include "engine/net/transport/congestion.h"
#include "engine/net/transport/transport.h"
#include "protocols/common/numbers.h"

enum {
	PATH_SPAN_MAX = 30000, /* from the oldest unacknowledged number to the newest: 16 bits */
	PATH_ACK_PACKETS = 16, /* so many are acknowledged without delay */
	PATH_PROBES_RESERVE = 4096, /* records that only probes may take */
	PATH_PATIENCE_GRACES = 2,   /* nothing is given up sooner: a view timeout */
	PATH_MERGED_SIZE = 1152,    /* fits the least MTU of IPv6, with encryption */
	HELD_BUCKETS = 16384,
	COPIES_SLOTS = 2048,
};

#define PATH_ACK_DELAY_NS 5000000ULL	 /* an acknowledgement waits so long for data to carry it */
#define PATH_PROBE_NS	  50000000ULL	 /* between probes to a peer that does not answer */
#define PATH_CLIENT_NS	  30000000000ULL /* a program may sleep so long within a large message */

/* The messages of one packet. */
struct payload {
	struct payload *next; /* in transport.consumed */
	uint16_t size;	      /* bytes */
	uint16_t size_max;    /* up to which further messages may join it */
	uint8_t references;
	uint8_t flags;	/* enum packet_flags */
	bool continues; /* the message began in an earlier payload */
	bool grouped;	/* it is for the whole multicast group, and no member has got it yet */
	alignas(MESSAGE_ALIGNMENT) uint8_t bytes[];
};

/* A packet to be sent or acknowledged, or one that was received out of order. */
struct record {
	struct record *next;
	TAILQ_ENTRY(record) link; /* in path.unacked */
	struct payload *payload;  /* NULL: a probe, or a received packet that was delivered */
	uint64_t time_ns;	  /* when it was queued, or last sent */
	uint64_t key;		  /* of the large message that it ends; held: the path's index */
	uint32_t number;
	uint32_t sequence;
	uint32_t window; /* as in struct congestion_event */
	bool alone;
};

struct record_queue {
	struct record *first;
	struct record *last;
	uint32_t count;
};

/* Items of one size. The last one freed is the next one taken, so few are ever touched. */
struct slab {
	uint8_t *memory;
	void *free;
	size_t stride;
	uint32_t touched_count;
	uint32_t used_count;
	uint32_t count;
};

/* Packet numbers, both inclusive. */
struct number_range {
	uint32_t first;
	uint32_t last;
};

/* The receiving half of a path. Zeroed whenever the peer has a new tag. */
struct inbound {
	bool begun;
	bool reordered;	   /* since the last acknowledgement */
	uint32_t expected; /* the sequence number that is delivered next */
	uint32_t base;	   /* the sender will not send lower ones again */
	uint32_t held_count;
	uint32_t unacked_count;
	uint32_t ranges_count;
	uint64_t ack_ns;      /* when the acknowledgement is due, if unacked_count > 0 */
	uint64_t largest_ns;  /* when the highest number arrived */
	struct payload *head; /* of PACKET_HEAD, until its tail comes */
	uint32_t head_sequence;
	struct number_range ranges[PACKET_RANGES_MAX]; /* received, the highest first */
};

enum path_state {
	PATH_UNKNOWN,  /* no handshake has been answered */
	PATH_OPEN,     /* both tags are known */
	PATH_RELEASED, /* the peer is of an earlier release: released.c */
};

struct path {
	struct payload *open; /* the last unsent one, if further messages may join it */
	struct packet_peer peer;
	uint8_t state;	  /* enum path_state */
	bool unordered;	  /* small messages need not wait for lost ones */
	bool serves;	  /* either end is a client node */
	bool backlogged;  /* more than a window is unsent */
	bool stalled;	  /* probes have gone unanswered for a while */
	bool silent;	  /* for so long that it gets nothing else */
	bool base_untold; /* the receiver may be waiting for data that was given up */
	bool touched;	  /* it is in transport.touched */
	bool scheduled;	  /* it is in transport.turns */
	uint32_t index;
	uint32_t bare_count; /* of lossless links: messages since the last acknowledgement */
	uint32_t
	    merged_max; /* bytes of small messages in one packet: no more than is known to pass */
	struct path *next_touched;
	STAILQ_ENTRY(path) turn;
	struct packet_tags tags; /* of packets to the peer */

	struct record_queue votes;
	struct record_queue unsent;
	struct record_queue lost;
	struct record_queue flight;	     /* by number */
	TAILQ_HEAD(records, record) unacked; /* data in `flight` and `lost`, by sequence */
	uint32_t unacked_count;
	uint32_t flight_size; /* bytes of data */
	uint32_t next_number;
	uint32_t next_sequence;
	uint32_t largest_acked;
	uint32_t skipped;      /* a number that was never used, so only a liar acknowledges it */
	uint32_t skip_at;      /* the next such number */
	uint32_t unasked_size; /* bytes sent since the last PACKET_ACK_NOW */
	uint32_t probes;       /* sent since the last acknowledgement */
	uint32_t setbacks;     /* probes and losses since progress_ns */
	uint64_t sent_ns; /* the last packet that asked for an answer; with `probes`, the last of
			     those */
	uint64_t answered_ns;
	uint64_t probed_ns;    /* the first of `probes` */
	uint64_t progress_ns;  /* when the oldest unacknowledged data became the oldest */
	uint64_t paced_ns;     /* when all that was sent has left at the pacing rate */
	uint64_t lost_ns;      /* the last loss; 0: none */
	uint64_t reorder_ns;   /* how late packets have come; 0: they keep their order */
	uint64_t reordered_ns; /* when that was last seen */
	uint64_t greeted_ns;   /* the last handshake that answered an invalid packet */
	uint64_t message_ns;   /* when the latest message, other than a vote, began to leave */
	uint64_t searched_ns;  /* the last search for obsolete requests or replies */
	uint64_t message_key;  /* of the large message that is being queued */
	uint64_t dropped_id;   /* of the one whose segments are being dropped; or 0 */
	struct congestion congestion;
	struct inbound in;
};

struct transport {
	struct transport_config config;
	bool is_sequencer;
	uint64_t now_ns;
	uint64_t due_ns;      /* no path's timer is due earlier */
	uint64_t survey_ns;   /* when idle paths to replicas are probed next */
	uint32_t payload_max; /* bytes that a packet has for messages */
	uint32_t ring_share;  /* packets that one path may have in a receiver's queue */
	uint32_t parts_max;   /* paths per replica or sequencer */
	uint32_t paths_count;
	uint32_t bare_max; /* of path.bare_count */
	uint32_t
	    bare_limit; /* the same for this burst: 0 if its messages had better share packets */
	struct path *paths;
	struct path *clients; /* the paths to client nodes, behind the others */
	uint64_t *paths_due_ns;
	struct path *touched;	   /* paths that have changed since the last flush */
	STAILQ_HEAD(, path) turns; /* paths that wait only for the uplink */

	struct transport_uplink uplink;
	uint64_t uplink_free_ns;  /* when it has sent all that was emitted */
	uint64_t uplink_queue_ns; /* how long its full queue takes */
	uint64_t uplink_ahead_ns; /* how much may be queued in it */
	replica_set group;
	uint64_t estimated_ns; /* when peers.batch_size was last set */

	/* The grace for spare replicas: queue_judge_all(). */
	uint64_t grace_used_ns;
	uint64_t grace_end_ns; /* TIME_NEVER unless it is being used */
	uint64_t judged_ns;
	bool lagging; /* a path to a replica has been backlogged since then */

	struct payload
	    *shared; /* like path.open, for all the paths of the last message to replicas */
	replica_set shared_to;
	uint16_t shared_instance;

	const uint8_t *unread; /* the rest of the packet that is being read */
	uint32_t unread_size;
	struct path *draining;	  /* its held packets may be next */
	struct payload *consumed; /* read in this burst */
	uint32_t held_count;	  /* records of received packets */
	uint32_t held_payloads;
	uint32_t held_max; /* of each */

	struct slab payloads;
	struct slab records;
	struct random random;
	struct transport_counters counters;
	uint8_t pillars[SET_BITS];
	struct peers peers;
	struct record *copies[COPIES_SLOTS]; /* by key; a collision merely lets a copy pass */
	struct record *held[HELD_BUCKETS];
	alignas(MESSAGE_ALIGNMENT) uint8_t rest[LIMIT_MTU]; /* `unread`, between bursts */
};

/* ---- queue.c ---- */

/* Drops all of the path's unacknowledged data. */
void queue_clear(struct transport *t, struct path *p);

/* Drops the messages that have waited too long to be of use. `q` is not empty. */
void queue_expire(struct transport *t, struct path *p, struct record_queue *q);

/* Brings `backlogged` and peers.congested up to date. */
void queue_judge(struct transport *t, struct path *p);
void queue_judge_all(struct transport *t);

/* Brings peers.batch_size up to date. */
void queue_estimate(struct transport *t);

/* ---- sender.c ---- */

/* Sends a numbered packet without data, or a handshake, which the peer answers at once. */
void sender_probe(struct transport *t, struct path *p);

void sender_emit(struct transport *t, const struct transport_datagram *d);

/* ---- recovery.c ---- */

/* `ranges`, the highest first, are untrusted; `count` is at least 1. */
struct recovery_ack {
	const struct number_range *ranges;
	uint32_t count;
	uint64_t delay_ns; /* as in struct congestion_event */
	bool reordered;
};
void recovery_on_ack(struct transport *t, struct path *p, const struct recovery_ack *ack);

/* The peer has answered. */
void recovery_on_answer(struct transport *t, struct path *p);

/* The peer has lost its state: all data in flight is sent again. */
void recovery_restart(struct transport *t, struct path *p);

uint64_t recovery_deadline(const struct transport *t, const struct path *p);
void recovery_timeout(struct transport *t, struct path *p);

/* Probes a path that carries no packets, if that is due. */
void recovery_keep_alive(struct transport *t, struct path *p);

/* ---- receiver.c ---- */

void receiver_reset(struct transport *t, struct path *p);
void receiver_release(struct transport *t);

/* ---- handshake.c, released.c ---- */

/* Sends a handshake that asks for an answer. An earlier release echoes `number`. */
void handshake_begin(struct transport *t, struct path *p, uint32_t number);
void handshake_receive(struct transport *t, struct path *p, const struct message_header *h);
void released_emit(struct transport *t, struct path *p, const struct payload *payload, bool asks);
void released_receive(struct transport *t, struct packet_peer from, const struct message_header *h);

/* ---- Helpers ---- */

/* NULL: there is no such peer. */
static inline struct path *
path_find(const struct transport *t, struct packet_peer peer)
{
	const struct transport_config *c = &t->config;
	bool is_client = c->self.part == PACKET_CLIENT;
	if (peer.part == PACKET_CLIENT)
		return peer.node < c->clients_count ? &t->clients[peer.node] : NULL;
	if (peer.node >= c->replicas_count + c->sequencers_count || peer.part >= t->parts_max ||
	    (peer.node == c->self.node && !is_client))
		return NULL;
	return &t->paths[peer.node * t->parts_max + peer.part];
}

/* The path for an instance's messages to a replica or sequencer, as by pillar_part(). */
static inline struct path *
path_of(const struct transport *t, uint32_t node, uint16_t instance)
{
	uint32_t pillars = t->pillars[node];
	bool ordering = pillars > 0 && instance < t->config.instances_count;
	return &t->paths[node * t->parts_max + (ordering ? 1 + instance % pillars : 0)];
}

/* What steers a datagram to the peer. */
static inline uint16_t
path_instance(struct packet_peer peer)
{
	return peer.part == PACKET_CLIENT ? peer.node : (uint16_t)(peer.part - 1);
}

/* Also tells the table of peers, since earlier releases know neither packets nor REPLIES. */
static inline void
path_state_set(struct transport *t, struct path *p, enum path_state state)
{
	p->state = (uint8_t)state;
	if (p < t->clients) {
		t->peers.released &= ~replica_bit(p->peer.node);
		t->peers.released |= state == PATH_RELEASED ? replica_bit(p->peer.node) : 0;
	} else if (!t->config.uncoalesced && !t->is_sequencer) {
		t->peers.coalescing &= ~(1ULL << p->peer.node);
		t->peers.coalescing |= (uint64_t)(state == PATH_OPEN) << p->peer.node;
	}
}

static inline void
path_touch(struct transport *t, struct path *p)
{
	if (p->touched)
		return;
	p->touched = true;
	p->next_touched = t->touched;
	t->touched = p;
}

static inline bool
path_is_long(const struct transport *t, const struct path *p)
{
	return congestion_is_long(&p->congestion) && !t->config.near;
}

/* Packets in flight that spare the receiver's queue. A long path holds one more per microsecond. */
static inline uint32_t
path_packets_max(const struct transport *t, const struct path *p)
{
	return t->ring_share + (path_is_long(t, p) ? (uint32_t)(p->congestion.min_ns >> 10) : 0);
}

static inline void *
slab_take(struct slab *s)
{
	void *item = s->free;
	check(s->used_count < s->count);
	s->used_count++;
	if (item == NULL)
		return s->memory + s->touched_count++ * s->stride;
	memcpy((void *)&s->free, item, sizeof(void *));
	return item;
}

static inline void
slab_give(struct slab *s, void *item)
{
	memcpy(item, (const void *)&s->free, sizeof(void *));
	s->free = item;
	s->used_count--;
}

static inline void
record_push(struct record_queue *q, struct record *r)
{
	*(q->count++ == 0 ? &q->first : &q->last->next) = r;
	q->last = r;
	r->next = NULL;
}

static inline struct record *
record_pop(struct record_queue *q)
{
	struct record *r = q->first;
	q->first = r->next;
	q->count--;
	return r;
}

/* Frees a sender's record, and its payload with the last one. */
static inline void
record_free(struct transport *t, struct record *r)
{
	if (r->payload != NULL && --r->payload->references == 0)
		slab_give(&t->payloads, r->payload);
	r->key = 0;
	slab_give(&t->records, r);
}

/* Records that senders may still take. */
static inline uint32_t
records_spare(const struct transport *t)
{
	return t->records.count - t->records.used_count - (t->held_max - t->held_count);
}

/* What a payload takes of a congestion window. */
static inline uint32_t
payload_weight(const struct payload *payload)
{
	return payload->size + (uint32_t)sizeof(struct packet_header);
}

#endif
