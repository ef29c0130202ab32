/* SPDX-License-Identifier: Apache-2.0 */
/* What channel.c (data) and channel_handshake.c (sessions) share. See channel.h. */
#ifndef OSKR_CRYPTO_CHANNEL_STATE_H
#define OSKR_CRYPTO_CHANNEL_STATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "crypto/channel.h"

#define CHANNEL_SECOND_NS UINT64_C(1000000000)

enum {
	CHANNEL_SLOTS = 3,
	/* A word of a replay window, from the top: session's serial, block of counters, bitmap. */
	CHANNEL_SERIAL_BITS = 27,
	CHANNEL_BLOCK_BITS = 21,
	CHANNEL_BLOCK_COUNT = 16,
	CHANNEL_WORDS = CHANNEL_WINDOW / CHANNEL_BLOCK_COUNT,
};
static_assert(CHANNEL_SERIAL_BITS + CHANNEL_BLOCK_BITS + CHANNEL_BLOCK_COUNT == 64, "one word");
static_assert(CHANNEL_BLOCK_COUNT << CHANNEL_BLOCK_BITS == CHANNEL_EXPIRE_COUNT, "all counters");

struct channel_session {
	uint64_t serial; /* counts a peer's sessions from 1; 0: the slot is empty */
	uint64_t id;
	uint64_t ticket; /* that the initiator spent on it */
	uint64_t begun_ns;
	uint64_t rekey_ns;
	uint8_t send[GCM_KEY_SIZE];
	uint8_t receive[GCM_KEY_SIZE];
};

/* Each role names another slot. */
struct channel_sessions {
	uint8_t current;  /* for sending */
	uint8_t previous; /* for datagrams that are still on their way */
	uint8_t next;	  /* the responder's, until the initiator has used it */
	struct channel_session slots[CHANNEL_SLOTS];
};

struct channel_held {
	uint64_t since_ns;
	uint32_t size;
};

struct channel_peer {
	/* Constant: */
	uint32_t node;
	struct noise_parties parties;
	uint8_t mac_key[NOISE_HASH_SIZE];
	/* Read without the lock: */
	_Atomic uint64_t version; /* changes with `sessions` */
	_Atomic uint64_t ticket;  /* admits one initiation */
	_Atomic uint64_t awaited; /* the session id of `attempt` */
	_Atomic uint32_t heard;	  /* the slot of the last message received */
	/* Under the lock: */
	alignas(64) pthread_mutex_t lock;
	struct channel_sessions sessions;
	uint64_t serial;
	uint8_t random[NOISE_HASH_SIZE]; /* a ratchet: it does not reveal earlier draws */
	struct channel_header attempt;	 /* our unanswered knock or initiation; type 0: none */
	uint64_t attempt_ns;
	uint64_t retry_ns;
	struct noise noise;
	uint8_t initiation[NOISE_MESSAGE_SIZE];
	uint8_t response[NOISE_MESSAGE_SIZE]; /* that made the next session */
	uint32_t held_first;
	uint32_t held_count;
	struct channel_held held[CHANNEL_HELD_MAX];
	uint8_t *held_bytes;
	/* By slot and sender's lane; all lanes share them. */
	alignas(64) _Atomic uint64_t windows[CHANNEL_SLOTS][LIMIT_QUEUES][CHANNEL_WORDS];
};

/* A lane's keys of one session, expanded on first use. */
struct channel_keys {
	uint32_t sent;
	uint32_t expanded; /* mask of `receive` */
	struct gcm_key send;
	struct gcm_key receive[LIMIT_QUEUES];
};

/* A lane's copy of a peer's sessions. */
struct channel_view {
	uint64_t version;
	struct channel_sessions sessions;
	struct channel_keys keys[CHANNEL_SLOTS];
};

struct channel_lane {
	alignas(64) struct channel *channel;
	struct channel_io io;
	uint32_t index;
	uint64_t now_ns;
	uint64_t sweep_ns;
	struct channel_counters counters;
	struct channel_view *views[CHANNEL_NODES];
};

struct channel {
	size_t size; /* of the mapping that it begins */
	uint32_t cluster;
	uint32_t self;
	uint32_t lanes_count;
	uint32_t message_size_max;
	struct gcm gcm;
	struct ecdsa own;
	struct channel_peer *peers[CHANNEL_NODES];
	struct channel_lane lanes[LIMIT_QUEUES];
};

static inline struct channel_header
channel_header_to(const struct channel *c, const struct channel_peer *p, enum channel_type type)
{
	return (struct channel_header){.magic = {'o', 's', 'k'},
	    .type = (uint8_t)type,
	    .sender = (uint8_t)c->self,
	    .receiver = (uint8_t)p->node};
}

/* Sets what is not zero in a new peer. False: its key is invalid. */
bool channel_handshake_init(
    struct channel *c, struct channel_peer *p, const struct channel_config *config);

/* Without the lock: */

/* Is the MAC at the end of a knock, challenge, initiation or response right? */
bool channel_handshake_authentic(const struct channel_peer *p, const uint8_t *data, uint32_t size);

/* Tells the source that this node has no such session, and what its ticket is. */
void channel_handshake_challenge(struct channel_lane *l, struct channel_peer *p, uint64_t session);

/* With the lock: */

/* Begins a handshake or repeats its last message, unless that was done a moment ago. */
void channel_handshake_urge(struct channel_lane *l, struct channel_peer *p);

/* An authentic challenge, initiation or response. False: it is stale, or invalid. */
bool channel_handshake_take(struct channel_lane *l, struct channel_peer *p,
    const struct channel_header *h, const uint8_t *message);

/* The peer has used the session with this serial. */
void channel_handshake_confirm(struct channel_lane *l, struct channel_peer *p, uint64_t serial);

/* Erases old sessions and attempts. */
void channel_handshake_expire(const struct channel_lane *l, struct channel_peer *p);

#endif
