/* SPDX-License-Identifier: Apache-2.0 */
/*
 * State transfer: brings a replica's state to a checkpoint that others have
 * (Castro & Liskov, TOCS'02, section 6.2.2), and serves the own checkpoints to
 * those who ask. Two messages, told apart by their type in every protocol:
 *
 *     FETCH   seq: position of the checkpoint; view: number of this fetch
 *             body: struct state_block, 1 .. TRANSFER_FETCH_MAX of them
 *     BLOCKS  seq, view: the fetch's; one or several answer a fetch
 *             body: struct blocks_head, then struct blocks_entry for each block
 *
 * Both are of no ordering instance, so that they and their segments find the
 * executor's lcore where a replica has several.
 *
 * Nothing that comes in is trusted: a block counts when its digest is the one
 * that the tree holds of it, from the root down (engine/state/state.h). A peer that
 * sends a wrong one is left out for a while, so is one that is silent or sends
 * nothing of use; what it was asked for, others are asked. A peer that has been
 * asked and is slow holds nobody up: idle peers are asked for the same. A
 * transfer has no end but success or another target, and what has been
 * installed stays.
 *
 * In a large cluster the silent peers could take all places for fetches. There a peer is probed
 * first, and again after each silence: it is asked for the root alone, which takes no place.
 *
 * A fetch is answered at a bounded rate, and a newer one of the same peer takes
 * its place: who floods loses only his own answers. An answer is small because
 * the request is: up to 32 KiB for 0.4 KiB, to a replica that proved itself. Where replicas may
 * lie, numbers begin at the time of day, so that a source can tell a fetch from a replay.
 *
 * A distant peer gets many fetches at once (engine/state/pipeline.h), and answers them in turn. To
 * begin again at the root would cost several round trips for each new checkpoint. So the source
 * holds one checkpoint for such fetches, and the peer completes it before it goes on to the latest.
 *
 * Where clients may need the reply of every correct replica, transfers are persistent: a source
 * holds the checkpoint that a peer is fetching, and the peer finishes it though later ones are
 * named. The latest checkpoint may always be gone when a FETCH arrives, so a source also holds one
 * that its protocol has offered, and the peer tries the offers in turn. Nobody waits for a fetching
 * peer: a faulty one costs the memory of two checkpoints.
 *
 * Pure: time, memory and envelopes are given. Owned by one replica, on one core.
 */
#ifndef OSKR_ENGINE_TRANSFER_H
#define OSKR_ENGINE_TRANSFER_H

#include "engine/api/protocol.h"
#include "engine/base/replay.h"
#include "engine/state/pipeline.h"
#include "engine/state/state.h"

enum {
	TRANSFER_PEERS_MAX = SET_BITS,
	TRANSFER_FETCH_MAX = 32,	   /* blocks in one fetch */
	TRANSFER_ASKED_MAX = 8,		   /* peers with a single fetch: 256 KiB under way */
	TRANSFER_PIPELINES = 4,		   /* peers with pipelined fetches */
	TRANSFER_QUEUED_MAX = 128,	   /* such fetches that wait at a source */
	TRANSFER_PEER_QUEUED_MAX = 32,	   /* of one peer: 16 ms of answers */
	TRANSFER_RETRIES_MAX = 4096,	   /* blocks asked for in vain: one fetch of every peer */
	TRANSFER_BLOCKS_LARGE = 16,	   /* blocks in one message that travels in segments */
	TRANSFER_PEER_BLOCKS_PER_MS = 64,  /* served to one peer: 64 MiB a second */
	TRANSFER_TOTAL_BLOCKS_PER_MS = 96, /* served to all: some tenth of a core */
};
static_assert(TRANSFER_RETRIES_MAX >= TRANSFER_PEERS_MAX * TRANSFER_FETCH_MAX,
    "everything asked for can be asked for again");
static_assert((int)TRANSFER_FETCH_MAX == (int)PIPELINE_FETCH_BLOCKS, "one kind of message");
static_assert((int)TRANSFER_PEER_BLOCKS_PER_MS == (int)PIPELINE_BLOCKS_PER_MS, "paced as served");

/* In the number of a pipeline's fetch: it waits behind the one before, instead of replacing it. */
#define TRANSFER_PIPELINED (1ull << 63)
/* In the number of a signed fetch, a byte each: 1 + the replica that is asked, 1 + the asker. */
#define TRANSFER_ADDRESS_SHIFT 47
#define TRANSFER_ADDRESS_MASK  (0xffffull << TRANSFER_ADDRESS_SHIFT)
static_assert(TRANSFER_PEERS_MAX < 256, "a byte");
/* Numbers from here on follow the time of day. Those of earlier releases begin at 0. */
#define TRANSFER_DATED_MIN (1ull << 40)
enum { TRANSFER_NUMBER_US = 64 };

enum blocks_flags {
	BLOCKS_LAST = 1 << 0, /* nothing more comes of this fetch */
	BLOCKS_GONE = 1 << 1, /* the checkpoint is not kept: no blocks, and the last */
};

/* Begins the body of MESSAGE_BLOCKS. */
struct blocks_head {
	uint32_t blocks_count;
	uint32_t flags;	 /* enum blocks_flags */
	uint64_t stable; /* position of the sender's newest stable checkpoint; 0: none */
};
static_assert(sizeof(struct blocks_head) == 16, "no padding");

struct blocks_entry {
	struct state_block block;
	uint8_t bytes[STATE_PAGE_SIZE];
};
static_assert(sizeof(struct blocks_entry) == 8 + STATE_PAGE_SIZE, "no padding");
static_assert(sizeof(struct message_header) + TRANSFER_FETCH_MAX * sizeof(struct state_block) +
		      SIGNATURE_SIZE <=
		  ENVELOPE_SIZE_MIN,
    "a fetch fits every envelope");

/* What we asked of one peer, and what we think of it. */
struct transfer_ask {
	uint64_t number; /* of the last fetch; only grows */
	uint64_t sent_ns;
	uint64_t expiry_ns;	 /* then the rest is asked of others */
	uint64_t repeat_ns;	 /* it is sent again then, if no block has come */
	uint64_t timeout_ns;	 /* patience, by how quick it has been */
	uint64_t trip_ns;	 /* until the first block of its last answer came */
	uint64_t rest_ns;	 /* left out until then */
	uint64_t stable;	 /* as of its last answer that said `gone` */
	uint32_t waiting;	 /* bit i: blocks[i] has not come; 0: idle */
	uint32_t strikes;	 /* wrong blocks */
	uint32_t slow_doublings; /* of the longest timeout, because answers came even later */
	uint32_t setback;	 /* complete answers until its fetches have their full size again */
	bool useful;		 /* a block of this fetch has come */
	bool hedged;		 /* somebody else was asked for the same */
	bool overdue;		 /* its answer to this fetch did not come in time, and not since */
	bool live;  /* it has sent a block in this transfer, and has not been silent since */
	bool probe; /* this fetch is a probe */
	struct state_block blocks[TRANSFER_FETCH_MAX];
};

/* What one peer asked of us. */
struct transfer_serve {
	struct replay_window windows[2]; /* of single and of pipelined fetches */
	uint64_t replays_ns;		 /* until then, only new numbers are served */
	uint64_t number;
	uint64_t position;
	uint64_t held;	    /* position of the checkpoint that is held for it; 0: none */
	uint64_t held_ns;   /* when it last asked for that one */
	uint64_t offered;   /* position of the checkpoint that it is offered; 0: none */
	uint64_t window_ms; /* of the rate's bound */
	uint32_t window_blocks;
	uint32_t next; /* blocks[next .. count - 1] are to be served */
	uint32_t count;
	uint32_t queued; /* further fetches that wait */
	struct state_block blocks[TRANSFER_FETCH_MAX];
};

/* A whole fetch, to or from `peer`. */
struct transfer_fetch {
	uint64_t number;
	uint64_t position;
	uint32_t peer;
	uint32_t count;
	struct state_block blocks[TRANSFER_FETCH_MAX];
};

/* Written by the owner's core alone. */
struct transfer_counters {
	uint64_t begun;	       /* targets */
	uint64_t done;	       /* targets reached */
	uint64_t fetches;      /* sent */
	uint64_t hedges;       /* of those: for what another peer owes us */
	uint64_t expired;      /* fetches that were not answered, or in part, in time */
	uint64_t late;	       /* answers to older fetches: dropped */
	uint64_t wrong;	       /* blocks that are not what they claim to be */
	uint64_t gone;	       /* answers: the checkpoint is not kept there */
	uint64_t fetched;      /* fetches that came in */
	uint64_t displaced;    /* of those: took the place of one half served */
	uint64_t served;       /* blocks sent */
	uint64_t served_gone;  /* answers sent: not kept here */
	uint64_t served_bytes; /* of bodies */
};

struct transfer_config {
	const struct protocol_config *protocol; /* read at init only */
	struct state *state;
	uint32_t envelope_size;	   /* bytes of a message in an envelope */
	uint32_t message_size_max; /* bytes; 0: no large messages */
	bool persistent;	   /* needs room for two more checkpoints per peer */
};

/* A proven checkpoint that a peer claims to hold for this replica. */
struct transfer_offer {
	uint64_t position; /* 0: none */
	uint8_t root32[DIGEST_SIZE];
};

/* Whether a persistent transfer stays with its target. */
struct transfer_stay {
	uint64_t patience_ns; /* how long it waits for a block; 0: transfers are not persistent */
	uint64_t begun_ns;
	uint64_t progress_ns; /* when the last block was installed, or else begun_ns */
	replica_set gone;     /* mask of the peers that no longer have the target */
	uint32_t doublings;   /* of the time that a target is given */
	uint32_t late_rounds; /* through all offers, with an answer for a target already left */
	bool late;	      /* the present round is one */
	uint64_t next;	      /* position of the latest target that was deferred; 0: none */
	uint8_t next32[DIGEST_SIZE];
	uint32_t turn; /* whose offer is tried next; replicas_count: `next` is */
	struct transfer_offer offers[TRANSFER_PEERS_MAX];
};

struct transfer {
	struct state *state;
	struct stamp stamp;
	uint8_t proof;	   /* of both messages */
	bool large;	   /* BLOCKS travel in large buffers */
	bool active;	   /* a target is being fetched */
	bool dry;	   /* every block known to be wanted has been asked for */
	uint16_t ask_turn; /* peers are asked and served in turn, from here on */
	uint16_t serve_turn;
	uint32_t serves_count;	     /* peers that have something to come */
	uint32_t asked_count;	     /* peers that owe us something */
	uint32_t blocks_per_message; /* at most */
	uint64_t timeout_ns_min;
	uint64_t round_trip_ns; /* from which the first timeouts were derived */
	uint64_t position;	/* of the target */
	uint64_t number_min;	/* of fetches; 0: they are not dated */
	uint64_t cursor;	/* of state_transfer_next */
	uint64_t stable;	/* position of the newest stable checkpoint; 0: none */
	uint64_t window_ms;	/* of the bound on what is served in all */
	uint32_t window_blocks;
	uint32_t retries_count;
	uint32_t queued_count;
	uint32_t faults;     /* f */
	replica_set holders; /* mask of the peers for which a checkpoint is held */
	uint64_t advances;   /* targets and useful answers so far. Other cores read it */
	struct transfer_stay stay;
	struct transfer_counters counters;
	struct transfer_ask asks[TRANSFER_PEERS_MAX];
	struct transfer_serve serves[TRANSFER_PEERS_MAX];
	struct state_block retries[TRANSFER_RETRIES_MAX];  /* asked for in vain */
	struct transfer_fetch queued[TRANSFER_QUEUED_MAX]; /* in no order */
	struct pipeline pipelines[TRANSFER_PIPELINES];
};

/*
 * Whoever may have to serve must be able to send one block: envelopes, or large
 * messages, of transfer_message_size() bytes at least.
 */
void transfer_init(struct transfer *t, const struct transfer_config *config);

/* Where replicas may lie, call it before transfer_step() and transfer_write(). */
static inline void
transfer_date(struct transfer *t, uint64_t wall_us)
{
	t->number_min = wall_us / TRANSFER_NUMBER_US % (1ull << (TRANSFER_ADDRESS_SHIFT - 1));
}

/* Derives the timeouts again if the round trip has changed. */
void transfer_retime(struct transfer *t, const struct timing *timing);

/* Bytes of a message of BLOCKS with one block. */
uint32_t transfer_message_size(const struct protocol_config *protocol);

/* Is the message well formed, from a replica, and not certainly useless? Claims its proof. */
enum verdict transfer_screen(
    const struct transfer *t, const struct message *m, struct claims *claims);

/* Takes a proven FETCH or BLOCKS. Sends nothing: transfer_write does. */
void transfer_step(struct transfer *t, uint64_t now_ns, const struct message *m);

/*
 * Sets the target: the checkpoint at `position`, whose root the caller has
 * reason to trust. Replaces a target that has not been reached. A persistent transfer that makes
 * progress may end at its earlier target instead: see t->position.
 */
void transfer_begin(struct transfer *t, uint64_t now_ns, uint64_t position, const uint8_t *root32);

/* A target is set, or blocks of it have come. */
static inline void
transfer_advance(struct transfer *t, uint64_t now_ns)
{
	t->stay.progress_ns = now_ns;
	__atomic_store_n(&t->advances, t->advances + 1, __ATOMIC_RELAXED);
}

/* Everything is there. transfer_end() then makes the state that of the target. */
static inline bool
transfer_done(const struct transfer *t)
{
	bool wanted = t->stay.next == 0 || t->stay.patience_ns != 0;
	return t->active && wanted && state_transfer_done(t->state);
}
void transfer_end(struct transfer *t);

/* Stops fetching; the caller has rolled the state back. */
void transfer_cancel(struct transfer *t);

/* Has transfer_write anything to do, now or later? */
static inline bool
transfer_busy(const struct transfer *t)
{
	return t->active || t->serves_count > 0;
}

/* Holds the checkpoint that the peer is offered, instead of the previous one. 0: none. */
void transfer_hold(struct transfer *t, uint32_t peer, uint64_t position);

/* Notes a peer's offer for the running transfer. The caller has reason to trust the root. */
void transfer_offer(struct transfer *t, uint32_t peer, uint64_t position, const uint8_t *root32);

/* Ends the holds of peers that have stopped fetching. Call it before checkpoints are released. */
void transfer_holds_expire(struct transfer *t, uint64_t now_ns);

/* Is over with those that were asked and did not answer. Before transfer_write. */
void transfer_expire(struct transfer *t, uint64_t now_ns);

/*
 * Writes one message that is due, if any: needs one send and, where t->large,
 * one large buffer. False: nothing is due.
 */
bool transfer_write(struct transfer *t, uint64_t now_ns, struct outbox *out);

/* When something is due: now_ns or later; TIME_NEVER. */
uint64_t transfer_deadline(const struct transfer *t, uint64_t now_ns);

#endif
