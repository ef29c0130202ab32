/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The inside of the client's half (client.h), for a protocol that has another way
 * to an answer beside matching replies: struct client_path, whose functions
 * client.c calls at certain points and which may complete an operation by itself.
 * One machine, on one core.
 */
#ifndef OSKR_PROTOCOLS_BFT_CLIENT_PATH_H
#define OSKR_PROTOCOLS_BFT_CLIENT_PATH_H

#include "engine/api/client_slots.h"
#include "protocols/bft/client.h"
#include "protocols/bft/client_votes.h"

struct slot {
	struct votes votes;
	replica_set objectors;	  /* who wants this operation signed or, if it is a READ, ordered */
	uint32_t cell;		  /* 1 + the one that holds a result; 0: none */
	uint32_t body_size;	  /* of the result; in the cell, unless it is too large for that */
	bool reading;		  /* the operation went out as a READ */
	bool must_sign;		  /* f + 1 replicas want signatures: for a while */
	bool hurried : 1;	  /* a quorum waits for the result itself */
	bool on_trial : 1;	  /* the REQUEST goes out with a vector again, for the first time */
	uint8_t first_sequencer;  /* that was asked for this operation */
	uint8_t retries;	  /* of what is signed: see VECTOR_RETRIES */
	uint8_t signed_doublings; /* of the REQUESTs that are signed before that is tried */
	uint16_t signed_left;
	uint8_t body_digest32[32];
};
static_assert(sizeof(struct slot) == 152, "it is read for each reply");

/* Of the pool. */
struct cell {
	uint64_t usable_ns; /* a completion may point into it until its burst ends */
	uint32_t owner;	    /* 1 + slot; 0: it is free */
	uint32_t next;	    /* 1 + the free cell behind it */
};

/* What a client knows of its way to one replica as leader. */
struct route {
	uint32_t misses;   /* probes in a row that nobody answered in time */
	uint32_t detours;  /* further requests for this leader that go to all replicas */
	uint64_t until_ns; /* when that detour ends at the latest */
};

struct client {
	struct client_slots ops; /* what is outstanding */
	struct threshold needed;
	struct bft_asking asking;
	uint32_t wary_left; /* operations that are asked of all from the first */
	bool reads;	    /* read-only operations are first tried without ordering */
	replica_set everybody;
	replica_set tardy; /* replicas that owed a whole result and did not send it */
	uint64_t tardy_turns;
	struct slot *slots;
	uint64_t *views;    /* of each instance, each replica's highest */
	uint64_t *believed; /* of each instance */
	struct cell *cells; /* the pool's; unused where each slot has its own */
	uint8_t *bytes;
	uint32_t cells_count;
	uint32_t cell_size;
	uint32_t free_first; /* 1 + the cell that was freed first */
	uint32_t free_last;
	uint64_t conflicts;
	uint64_t reads_fallen_back;
	uint64_t slots_signed;
	uint64_t results_unkept;
	uint64_t results_too_large;
	uint32_t probe;	      /* 1 + a slot whose request tests the way to a leader; 0: none */
	uint16_t probed;      /* that leader */
	uint64_t asked_ns;    /* when the newest request was first sent */
	uint64_t answered_ns; /* when an operation last completed; 0: none has */
	uint64_t probe_ns;    /* the same of the probe */
	uint64_t slow_ns;     /* what the last probe took, if a sample follows it; else 0 */
	uint64_t usual_ns;    /* a probe that takes longer is slow */
	uint64_t draw_ns;     /* when the next probe is drawn from the outstanding requests */
	uint64_t compared_ns; /* since when samples are compared with the probes before them */
	int64_t saved_ns;     /* how much quicker they were in all */
	struct route routes[SET_BITS];
	uint64_t now_ns; /* for the path: of the event that is being stepped */
	void *path;	 /* of struct client_path: its own memory, zeroed, aligned to 64 */
};

/*
 * Faulty replicas may withhold replies while a correct one lags, so f + 1 suffice for an ordered
 * request while retries are needed. See read_queue.h for safety.
 */
static inline struct threshold
threshold_of(const struct client *c, uint32_t index)
{
	struct threshold needed = c->needed;
	bool late = c->ops.list[index].tries > 0 || c->ops.doublings > 0;
	if (c->ops.config.reads && late && !c->slots[index].reading)
		needed.finals = quorum_weak(c->ops.config.faults);
	return needed;
}

/* All are called between other work of a step, and keep to its bounds: one send, one completion. */
struct client_path {
	size_t (*size)(const struct protocol_config *config); /* bytes of its own memory */
	/* Messages of the protocol's own types; the slot is one of ours. */
	enum verdict (*screen)(
	    const struct client *c, const struct message *m, struct claims *claims);
	void (*on_message)(
	    struct client *c, uint32_t index, const struct event *event, struct outbox *out);
	/* Optional: a reply was counted, and was not enough. */
	void (*on_vote)(
	    struct client *c, uint32_t index, const struct event *event, struct outbox *out);
	/* The slot's timer is off. True: it has been armed again; false: all are asked again. */
	bool (*on_timer)(struct client *c, uint32_t index, uint64_t now_ns, struct outbox *out);
	/* Optional: the slot's operation is complete, by this message. */
	void (*on_done)(struct client *c, uint32_t index, const struct message *m);
	/* Optional: the slot forgets what it was told. */
	void (*on_clear)(struct client *c, uint32_t index);
	/* Optional: changes the receivers and flags of a request that is about to be sent. */
	void (*address)(struct client *c, uint32_t index, struct client_ask *ask);
	void (*figures)(const struct client *c, struct figures *figures);
};

/* The whole reply with this digest, where it is kept, or its head, if it is too large; else NULL.
 */
const uint8_t *bft_client_body(const struct client *c, uint32_t index, const uint8_t *digest32);

/* Enough replicas agree on a digest, but the whole reply is missing. */
void bft_client_want_body(struct client *c, uint32_t index, uint64_t now_ns, struct outbox *out);

/* Completes the slot's operation with that reply, which is kept. */
void bft_client_answer(struct client *c, uint32_t index, const uint8_t *digest32,
    const struct event *event, struct outbox *out);

/* Completes it with the reply of the event. */
void bft_client_complete(
    struct client *c, uint32_t index, const struct event *event, struct outbox *out);

#endif
