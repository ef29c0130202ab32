/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The frames of one connection of the peer service: its buffers, its handshake and its encryption.
 * No I/O; any bytes may arrive. One thread at a time.
 */
#ifndef OSKR_ENGINE_PEER_FRAME_H
#define OSKR_ENGINE_PEER_FRAME_H

#include "crypto/noise.h"
#include "engine/state/state.h"
#include "engine/store/peer/peer.h"

enum peer_type {
	PEER_STATEMENT = 1,
	PEER_HELLO,   /* the caller's public key and Noise's first message */
	PEER_WELCOME, /* Noise's second message */
	PEER_REFUSAL, /* empty: the key is not admitted */
	/* These are encrypted. */
	PEER_SEARCH, /* struct peer_search */
	PEER_OFFER,  /* struct peer_offer */
	PEER_FETCH,  /* struct peer_fetch, without the unused blocks */
	PEER_BLOCKS, /* the bytes of all blocks of the fetch; empty: the checkpoint is not kept */
};

enum {
	PEER_HEAD_SIZE = 8,
	PEER_BODY_SIZE_MAX = PEER_STATEMENT_SIZE_MAX,
	PEER_FRAME_SIZE_MAX = PEER_HEAD_SIZE + PEER_BODY_SIZE_MAX + GCM_TAG_SIZE,
	PEER_HELLO_SIZE = CRYPTO_PUBLIC_SIZE + NOISE_MESSAGE_SIZE,
};
static_assert(PEER_FETCH_MAX * STATE_PAGE_SIZE <= PEER_BODY_SIZE_MAX, "an answer is one frame");

struct peer_search {
	uint64_t round;	       /* from 1; within a round a replica stays with its choice */
	uint64_t position_min; /* the first checkpoint from there on; 0: the newest final one */
	struct peer_barrier barrier;
};

struct peer_offer {
	uint64_t round;
	uint64_t executed;		   /* the replica's position */
	struct peer_checkpoint checkpoint; /* all zero: none yet */
};

struct peer_fetch {
	uint8_t root32[DIGEST_SIZE];
	struct state_block blocks[PEER_FETCH_MAX];
};

/* A body is not aligned. */
struct peer_frame {
	enum peer_type type;
	uint32_t size;
	const uint8_t *body;
};

struct peer_frames {
	struct gcm_key send_key;
	struct gcm_key receive_key;
	const struct gcm *gcm; /* NULL until the handshake is over */
	uint64_t sent;	       /* encrypted frames */
	uint64_t received;
	bool opened; /* the first frame of the input has been decrypted */
	uint32_t in_first;
	uint32_t in_end;
	uint32_t out_first;
	uint32_t out_end;
	uint8_t in[PEER_FRAME_SIZE_MAX];
	uint8_t out[2 * PEER_FRAME_SIZE_MAX];
};

enum peer_peek { PEER_PARTIAL, PEER_WHOLE, PEER_BROKEN };

/* Empties the buffers and erases the keys. */
void peer_frames_reset(struct peer_frames *f);

/* Looks at the first frame of the input, valid until peer_frames_pop(). BROKEN is final. */
enum peer_peek peer_frames_peek(struct peer_frames *f, struct peer_frame *frame);
void peer_frames_pop(struct peer_frames *f);

/* Moves the input to the front. Returns the room at in_end: never 0 while a frame is partial. */
uint32_t peer_frames_make_room(struct peer_frames *f);

/* Whether peer_frames_push() would take a body of that size. */
bool peer_frames_fit(const struct peer_frames *f, uint32_t size);

/* Appends to the output. False: no room. An encrypted type needs the handshake to be over. */
bool peer_frames_push(struct peer_frames *f, const struct peer_frame *frame);

/* The caller's first step; the output is empty. n->ephemeral is set, as for the answer. */
void peer_frames_hello(struct peer_frames *f, struct noise *n, const struct noise_parties *p);

/*
 * Takes the other side's HELLO, and appends the WELCOME; or takes its WELCOME. Erases *n. False:
 * it is not authentic. A HELLO may be a replay: only an encrypted frame proves the caller.
 */
bool peer_frames_accept(struct peer_frames *f, struct noise *n, const struct noise_parties *p,
    const struct peer_frame *frame);

#endif
