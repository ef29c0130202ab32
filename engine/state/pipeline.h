/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Pipelined fetches from one distant source of a state transfer: what is outstanding, what is lost,
 * and how much may be asked for. The receiver paces its fetches and the source answers each at
 * once, so all congestion control is here.
 *
 * The window follows queueing delay, as in LEDBAT (RFC 6817). It doubles with each round trip at
 * first, then grows as far as answers are prompt, and shrinks when they wait in a queue. So a
 * transfer yields to ordering before a queue overflows. Loss counts only above about 2 %, as in
 * BBR v2: a window that halved at every loss would stay near 40 KiB at 0.1 %. A fetch is lost once
 * one that was sent clearly later has been answered (RACK, RFC 8985).
 *
 * The window grows only by verified blocks. Pure; owned by one transfer.
 */
#ifndef OSKR_ENGINE_PIPELINE_H
#define OSKR_ENGINE_PIPELINE_H

#include "engine/state/state.h"

enum {
	PIPELINE_FETCH_BLOCKS = 32,
	PIPELINE_BLOCKS_PER_MS = 64, /* what a source serves to one peer */
	PIPELINE_FETCHES_MAX = 512,  /* 16 MiB: that rate for 250 ms */
};

struct pipeline_fetch {
	uint64_t sent_ns;
	uint32_t waiting; /* bit i: blocks[i] has not come */
	uint32_t window;  /* the pipeline's, when it was sent */
	uint8_t count;
	bool answered; /* at least in part */
	bool limited;  /* the window was in use, so an answer shows that the path carries it */
	struct state_block blocks[PIPELINE_FETCH_BLOCKS];
};

/* Fetches are numbered: first <= flying <= next. A zeroed pipeline is closed and empty. */
struct pipeline {
	bool open;
	bool starting; /* there has been no sign of congestion yet */
	uint32_t peer;
	uint32_t blocks_per_message;
	uint64_t first;	      /* from here on, fetches have lost blocks to be asked for again */
	uint64_t flying;      /* from here on, answers are awaited */
	uint64_t next;	      /* never goes back, so no number is used twice */
	uint64_t hedged;      /* earlier fetches have been repeated to other peers */
	uint64_t reduced;     /* earlier fetches were sent before the window last shrank */
	uint64_t trip_ns;     /* the shortest round trip */
	uint64_t send_ns;     /* pacing: the earliest time of the next fetch */
	uint64_t heard_ns;    /* the last block, or the first fetch after a pause */
	uint64_t answered_ns; /* when the latest fetch that has an answer was sent */
	uint64_t delayed_ns;  /* when the first of the `delayed` answers came */
	uint32_t window;      /* blocks */
	uint32_t congested;   /* the window that last met congestion */
	uint32_t awaited;     /* blocks */
	uint32_t delayed;     /* answers in a row that have waited in a queue */
	uint32_t losses;      /* recent ones, less the tolerated share; in 1/64 of a message */
	struct pipeline_fetch fetches[PIPELINE_FETCHES_MAX];
};

/* Can it be opened? A closed pipeline is in use until its lost blocks have been taken. */
static inline bool
pipeline_is_free(const struct pipeline *s)
{
	return !s->open && s->first == s->next;
}

static inline bool
pipeline_has_lost(const struct pipeline *s)
{
	return s->first < s->flying;
}

/* Requires a free pipeline, whose `peer` and `blocks_per_message` the caller sets. */
void pipeline_open(struct pipeline *s, uint64_t trip_ns);

/* Everything that is awaited counts as lost. Closing does that, too. */
void pipeline_abandon(struct pipeline *s);
void pipeline_close(struct pipeline *s);

/* Forgets all fetches, for another target. An open pipeline keeps its window. */
void pipeline_clear(struct pipeline *s);

/* When the next fetch may be sent; UINT64_MAX: it is closed, or its window is full. */
uint64_t pipeline_send_ns(const struct pipeline *s);

/* Notes a fetch and returns its number. The caller has first taken what this pipeline has lost. */
uint64_t pipeline_send(
    struct pipeline *s, uint64_t now_ns, const struct state_block *blocks, uint32_t count);

/* The fetch of that number, which is input; NULL unless its answer is awaited. */
struct pipeline_fetch *pipeline_find(struct pipeline *s, uint64_t number);

/* The blocks of the mask, which the fetch was waiting for, have come and are right. */
void pipeline_receive(struct pipeline *s, uint64_t now_ns, uint64_t number, uint32_t mask);

/* When silence must close the pipeline; UINT64_MAX: nothing is awaited. */
uint64_t pipeline_expiry_ns(const struct pipeline *s);

/* Removes up to `capacity` lost blocks, the oldest first; returns how many. */
uint32_t pipeline_take_lost(struct pipeline *s, struct state_block *blocks, uint32_t capacity);

/* When the oldest awaited fetch that was not hedged was sent; UINT64_MAX: there is none. */
uint64_t pipeline_unhedged_ns(const struct pipeline *s);

/* Lists what such fetches still wait for, if they were sent by `sent_ns`; returns how many. */
uint32_t pipeline_hedge(struct pipeline *s, uint64_t sent_ns, struct state_block *blocks);

#endif
