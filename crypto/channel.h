/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node's encrypted and authenticated datagrams to and from its peers.
 * docs/internals/encryption.md has the protocol: Noise KK after a challenge, then AES-GCM with
 * counters and replay windows.
 *
 * It does no I/O, and takes time and randomness from the caller. It has no timers either: a lost
 * handshake message is repeated when the caller next sends to that peer.
 *
 * Each thread has a lane, with its own sending keys and counters. Any lane may receive any
 * datagram. Lanes take a peer's mutex only around handshakes; data costs one GCM call, and on
 * arrival one compare-and-swap. All memory is reserved by channel_open().
 */
#ifndef OSKR_CRYPTO_CHANNEL_H
#define OSKR_CRYPTO_CHANNEL_H

#include "config/limits.h"
#include "crypto/noise.h"

enum {
	CHANNEL_NODES = LIMIT_NODES + LIMIT_SEQUENCERS,
	CHANNEL_HEADER_SIZE = 32,
	CHANNEL_OVERHEAD = CHANNEL_HEADER_SIZE + GCM_TAG_SIZE,
	CHANNEL_HANDSHAKE_SIZE = CHANNEL_OVERHEAD + NOISE_MESSAGE_SIZE,
	CHANNEL_HELD_MAX = 8, /* the latest messages to a peer wait for its handshake */
	CHANNEL_HELD_S = 2,
	CHANNEL_RETRY_NS = 30000000,
	CHANNEL_WINDOW = 4096, /* datagrams by which one may be overtaken, less up to 15 */
	CHANNEL_REKEY_S = 120,
	CHANNEL_EXPIRE_S = 300,
	/* Of one lane. Even at LIMIT_MTU, a key encrypts less than TLS allows (RFC 8446, 5.5). */
	CHANNEL_REKEY_COUNT = 1 << 24,
	CHANNEL_EXPIRE_COUNT = 1 << 25,
};

enum channel_type {
	CHANNEL_KNOCK = 1,
	CHANNEL_CHALLENGE,
	CHANNEL_INITIATION,
	CHANNEL_RESPONSE,
	CHANNEL_DATA,
};

struct channel_header {
	uint8_t magic[3];
	uint8_t type;
	uint8_t sender;
	uint8_t receiver;
	uint8_t lane; /* the sender's */
	uint8_t zero;
	uint8_t instance[2]; /* the message's, at the same offset: the kernel picks a queue by it */
	uint8_t zeros[2];
	uint32_t counter;
	uint64_t session;
	uint64_t ticket;
};
static_assert(sizeof(struct channel_header) == CHANNEL_HEADER_SIZE, "no padding");

/* What became of a datagram. From CHANNEL_PLAIN on, it was dropped. */
enum channel_verdict {
	CHANNEL_MESSAGE,
	CHANNEL_CONTROL,  /* it served a handshake */
	CHANNEL_PLAIN,	  /* not of this protocol */
	CHANNEL_STRANGER, /* not between a known peer and this node */
	CHANNEL_MISMATCH, /* a handshake under other keys, or of another cluster */
	CHANNEL_FORGED,	  /* malformed, or with a wrong tag */
	CHANNEL_STALE,	  /* of a session or handshake that this node does not have */
	CHANNEL_REPLAYED,
	CHANNEL_VERDICTS,
};

struct channel_config {
	uint32_t cluster;
	uint32_t self;
	uint32_t lanes_count;			   /* at most LIMIT_QUEUES */
	uint32_t message_size_max;		   /* at most LIMIT_MTU */
	const uint8_t *secret;			   /* copied */
	const uint8_t *public_keys[CHANNEL_NODES]; /* copied; NULL: not a peer */
	uint8_t seed[NOISE_HASH_SIZE];		   /* secret, and never used before */
};

/* How a lane sends what the channel has to say. */
struct channel_io {
	void *self;
	void (*send)(void *self, uint32_t peer, const uint8_t *data, uint32_t size);
	/* To the source of the datagram that is being received. */
	void (*answer)(void *self, const uint8_t *data, uint32_t size);
};

/* The lane's owner writes, others read single words. */
struct channel_counters {
	uint64_t received[CHANNEL_VERDICTS];
	uint64_t sessions;
	uint64_t unsent; /* messages that waited for a session in vain */
};

/* A message on its way out or in. */
struct channel_parcel {
	const uint8_t *from;
	uint8_t *to;
	uint32_t size;
	uint32_t peer;
	/* Sending: in the session that the peer last used, in case two processes have its key. */
	bool answers;
};

struct channel;
struct channel_lane;

/* NULL: no memory, no AES instructions, or an invalid key. The caller erases *config. */
struct channel *channel_open(const struct channel_config *config);
/* Erases all keys. NULL is allowed. */
void channel_close(struct channel *c);

/* Once for each index. */
struct channel_lane *channel_lane(struct channel *c, uint32_t index, struct channel_io io);

/*
 * Writes a datagram of p->size + CHANNEL_OVERHEAD bytes for the caller to send. p->from may be
 * p->to + CHANNEL_HEADER_SIZE. False: there is no session, and the message is held or dropped.
 */
bool channel_seal(struct channel_lane *l, const struct channel_parcel *p, uint64_t now_ns);

/*
 * Takes any bytes. p->to has room for message_size_max; with CHANNEL_MESSAGE it holds the message,
 * and p->size is that one's. p->peer becomes the sender, which is only a claim if it was dropped.
 */
enum channel_verdict channel_receive(
    struct channel_lane *l, struct channel_parcel *p, uint64_t now_ns);

const struct channel_counters *channel_counters(const struct channel_lane *l);

/* Does a datagram begin as this protocol's do? No plain message does: it would be 7 MB long. */
static inline bool
channel_recognises(const uint8_t *data, uint32_t size)
{
	return size >= CHANNEL_OVERHEAD && data[0] == 'o' && data[1] == 's' && data[2] == 'k';
}

#endif
