/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The transport of one lcore: a path to each lcore of each peer, with acknowledgements, loss
 * recovery, a congestion window and pacing (docs/internals/transport.md). A pure state machine,
 * which allocates nothing after transport_open(). Its host runs each burst like this:
 *
 *     transport_advance()                       the time
 *     transport_read(), transport_receive()     in turn, until the burst is full
 *     transport_send(), transport_flush()       whenever the shard transmits
 *     transport_finish()                        acknowledgements and timers
 *
 * The host sends some messages bare, as datagrams of their own: those of enrolment, and all to a
 * peer that has never answered. A sequencer stands for a switch, whose losses are the protocol's to
 * repair. So its small messages obey the window, but are never sent again (compare RFC 9221).
 */
#ifndef OSKR_ENGINE_TRANSPORT_H
#define OSKR_ENGINE_TRANSPORT_H

#include "engine/api/peers.h"
#include "engine/net/shard.h"
#include "engine/net/transport/packet.h"

enum {
	TRANSPORT_BUFFER_SIZE = 32 << 20, /* bytes of unacknowledged messages, by default */
	TRANSPORT_GROUP = UINT8_MAX,	  /* as a node: all other replicas, by multicast */
	TRANSPORT_FRAMING_SIZE = 42,	  /* Ethernet, IPv4 and UDP */
};

/* One datagram for the host to send, in two parts that are valid during the call. */
struct transport_datagram {
	struct packet_peer to;
	uint32_t head_size;
	uint32_t body_size;
	const void *head;
	const void *body; /* never NULL */
};

struct transport_config {
	struct packet_peer self;
	uint32_t cluster;
	uint16_t replicas_count;
	uint16_t sequencers_count;
	uint16_t clients_count; /* client nodes */
	uint16_t instances_count;
	uint16_t pillars_count;	  /* of this replica, and of others until they say otherwise */
	uint16_t spare_count;	  /* replicas that a proposer need not wait for */
	uint32_t datagram_size;	  /* bytes at most: of a packet, and of a message */
	uint32_t buffers_count;	  /* packets that may await acknowledgement; 0: the default size */
	uint32_t broadcast_count; /* optional: of those, so many may be for all replicas */
	uint32_t ring_frames;	  /* what a receiver's queue holds, for all its senders */
	uint32_t votes;		  /* TYPE_BIT() of the messages that may overtake others */
	bool uniform;		  /* all peers run this code, so messages wait for the handshake */
	bool near;		  /* no link has a delay, whatever round trips are measured */
	bool lossless;		  /* links neither lose nor reorder, so a short burst may go bare */
	bool uncoalesced;	  /* each message has a packet and a proof of its own */
	bool multicasts;	  /* segments leave room for a GROUP's entries */
	uint64_t grace_ns;	  /* how long a proposer waits for spare replicas all the same */
	uint64_t batch_ns; /* the time that peers.batch_size stands for, beyond a few round trips */
	uint64_t seed;	   /* secret, and different at each start */
	void *host;
	/* It may lose the datagram. It must not call the transport. */
	void (*emit)(void *host, const struct transport_datagram *datagram);
};

/* Packets, counted once for each receiver. Other cores may read single words. */
struct transport_counters {
	uint64_t sent;	     /* with messages, for the first time */
	uint64_t resent;     /* after they were declared lost */
	uint64_t controls;   /* acknowledgements, probes and handshakes */
	uint64_t waited;     /* not sent in the burst that wrote them */
	uint64_t dropped;    /* for a slow or silent receiver */
	uint64_t copies;     /* not queued, because the same message was still on its way */
	uint64_t abandoned;  /* times that all data for a receiver was dropped */
	uint64_t duplicates; /* received twice */
	uint64_t refused;    /* received out of order without room to hold them */
	uint64_t invalid;    /* malformed, forged, or from before a restart */
};

struct transport;

/* Bytes that transport_open() reserves. Only buffers that were in use are resident. */
uint64_t transport_memory(const struct transport_config *config);

/* NULL: no memory. transport_close() takes NULL too. */
struct transport *transport_open(const struct transport_config *config);
void transport_close(struct transport *t);

/* The time, which is not 0. An earlier one than before is ignored. */
void transport_advance(struct transport *t, uint64_t now_ns);

/*
 * Takes a datagram of at least PACKET_SIZE_MIN bytes, aligned to 8, for which packet_is() holds. It
 * is untrusted, and must stay valid until transport_finish(). transport_read() must have returned
 * less than it was asked for since the last call.
 */
void transport_receive(struct transport *t, const uint8_t *data, uint32_t size);

/* Up to count_max received messages, valid until transport_finish(). */
uint32_t transport_read(struct transport *t, struct datagram *list, uint32_t count_max);

/* Optional: so many messages follow before the next flush. */
void transport_expect(struct transport *t, uint32_t count);

/* Copies a message for other replicas and sequencers. Returns those that must get it bare. */
replica_set transport_send(struct transport *t, replica_set to, const struct message_header *h);

/* The same for a client node. True: it must get the message bare. */
bool transport_send_client(struct transport *t, uint32_t client, const struct message_header *h);

/* Emits what windows and pacing allow. */
void transport_flush(struct transport *t);

/* Ends a burst. The shard's timers may have become due if `congested` of the peers has changed. */
void transport_finish(struct transport *t);

/* When the next burst is due even if nothing arrives. */
uint64_t transport_deadline(const struct transport *t);

/* For how long one large message has been on its way to a quorum that answers; 0: none is. */
uint64_t transport_occupied_ns(const struct transport *t);

/* Another process, maybe of another release, has taken a client node's place. */
void transport_client_reset(struct transport *t, uint32_t client);

/* Drops all that is unacknowledged. */
void transport_forget(struct transport *t);

/* The replicas that TRANSPORT_GROUP is known to reach; none at first. Others get copies. */
void transport_group_set(struct transport *t, replica_set members);

/* The host's own link, where it is known. All paths together then stay within it. */
struct transport_uplink {
	uint64_t bits_per_s; /* 0, as at first: unknown */
	uint64_t queue_size; /* bytes */
};
void transport_uplink_set(struct transport *t, struct transport_uplink uplink);

/* Before the first message is queued: packets are smaller than config.datagram_size. */
void transport_datagram_size_set(struct transport *t, uint32_t size);

/* Sets what a shard needs to know about its transport. */
void transport_io_describe(const struct transport *t, struct shard_io *io);

/* Both are valid as long as the transport. */
const struct peers *transport_peers(const struct transport *t);
const struct transport_counters *transport_counters(const struct transport *t);

#endif
