/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Data lanes: each replica broadcasts its own hash chain of batches, and consensus orders cuts,
 * which name a tip for some lanes. docs/protocols/lanes.md shows that whatever is committed can be
 * fetched, in bounded memory. A replica's machine embeds one struct lanes; one core.
 *
 *     batches.c  making, holding and journaling batches
 *     votes.c    who holds what, and resets of forked lanes
 *     cuts.c     proposing cuts, and proving that those of others are available
 *     order.c    from committed cuts to the log, execution and checkpoints
 *     repair.c   the tick, and fetching
 *
 * The owner numbers its cuts by height, from 1. Each takes at least one sequence number of the log,
 * and checkpoints count sequence numbers. The owner must:
 *  - vote for a new cut only if lanes_cut_is_timely() and lanes_vouch(), behind an awaited record;
 *  - after each event, lanes_order() all cuts that it can, and then call lanes_deliver();
 *  - journal a commit or a stable checkpoint in the step that learns of it;
 *  - keep the cuts above `base.height`, and restate them before lanes_restate();
 *  - after a loss of memory, stay `paused` until all that it may have vouched for is ordered.
 *
 * Per request a replica verifies and copies once. Per batch it verifies one signature.
 */
#ifndef OSKR_PROTOCOLS_LANES_H
#define OSKR_PROTOCOLS_LANES_H

#include "protocols/bft/checkpoints.h"
#include "protocols/bft/intake.h"
#include "protocols/bft/lanes/wire.h"
#include "protocols/common/fetch.h"

enum {
	LANES_SENDS = 8,      /* per step, of which one may be large */
	LANES_DELIVERIES = 8, /* per call of lanes_deliver() */
	LANES_POLLS = 4,      /* successive proposals that can wait for a proof at once */
	LANES_TICKS = 16,     /* per view timeout */
};

/* One position in a lane's window. Batches are whole messages, and both may be the same. */
struct lanes_place {
	struct message_header *held;   /* up to the lane's head, it stays until the cursor passes */
	struct message_header *chosen; /* the cut that is being ordered includes it */
	replica_set voters;	       /* for `held` */
	struct fetch_want want;
};

/* A peer's votes beyond the own head. The oldest stays, or one far ahead would never count. */
struct lanes_early {
	struct lanes_tip oldest;
	struct lanes_tip newest;
};

/* Positions: executed <= delivered <= cursor <= proven <= head <= cursor + W. */
struct data_lane {
	uint64_t executed;
	uint64_t delivered;
	uint64_t cursor;    /* the last in the log; the same at all replicas after the same cut */
	uint64_t proven;    /* 2f + 1 replicas have voted for it */
	uint64_t head;	    /* the end of the chain that is held */
	uint64_t committed; /* the highest in any committed cut */
	uint64_t proposed;  /* the same, with the cuts under way */
	uint8_t head32[32];
	struct lanes_place *places; /* by position modulo W */
	struct lanes_early *early;  /* by peer */
	replica_set ahead;	    /* the peers with an early vote */
	replica_set dissenters;	    /* the peers that hold another branch */
	replica_set voided;	    /* their votes may be replays, until the head advances */
	replica_set resetters;	    /* the replicas that have `wish` */
	struct lanes_wish wish;	    /* to end the cursor's era */
	struct lanes_tip tip;	    /* in the cut that is being ordered; position 0: none */
	struct lanes_tip needed;    /* its highest ancestor that is not chosen yet */
	uint64_t rumoured;	    /* how far peers were at the last tick */
	uint64_t target;	    /* missing batches up to here are fetched */
	uint64_t due;		    /* a tip that was proven `due_ticks` ago */
	uint32_t due_ticks;	    /* only its commit, or the loss of its proof, ends them */
	uint32_t stuck_ticks;	    /* since the cursor moved, or the lane was idle */
	uint16_t author;
	bool flowing; /* the head has advanced without a fetch since the last tick */
	bool dark;    /* the last batch had to be fetched */
};

/* A sequence number. That of a reset has no batch, and that of an idle cut no position either. */
struct lanes_entry {
	struct message_header *batch;
	uint64_t position;
	uint64_t height; /* of the last cut that is complete with this entry */
	uint16_t lane;
};

struct lanes_point {
	uint64_t seq;
	uint64_t height; /* of the last cut that is complete there */
};

/* What a checkpoint certifies beside the state. It may lie inside the cut after `height`. */
struct lanes_bookmark {
	uint64_t height;
	uint64_t positions[BFT_REPLICAS_MAX];
};

/* The proof of availability for a cut with tips that are not held here. */
struct lanes_poll {
	uint8_t *cut;
	replica_set *holders; /* by index in the cut */
	uint32_t size;
	uint32_t tries;
	uint64_t number; /* of the proposal */
	uint64_t nonce;
	uint64_t due_ns;
	bool open; /* the owner has asked since the last lanes_news_take() */
};

struct lanes {
	const struct member *me;
	struct checkpoints *checkpoints;
	struct intake intake;
	struct fetcher fetcher;
	struct data_lane *of; /* by author */
	uint32_t n;
	uint32_t window;
	uint8_t type; /* the first of its messages */
	bool begun;   /* replay is over */
	bool paused;  /* set by the owner: no batches are made */
	bool timed;   /* some batch has needed the time; until then clocks do not matter */
	bool overdue; /* the own lane has long lacked votes, so f + 1 suffice for a cut */
	bool news;    /* lanes_vouch() may have another answer */

	/* Sets of lanes. */
	replica_set pending;  /* a proven tip is not committed: consensus has work */
	replica_set fresh[2]; /* a tip is in no cut under way: a proven or overdue one; any */
	replica_set unvoted;  /* a VOTE is owed */
	replica_set unshown;  /* the wish to reset is to be sent */
	replica_set missing;  /* the cut that is being ordered lacks a batch */

	uint8_t *cells;
	uint32_t *unused; /* a stack of cells, so that few are ever touched */
	uint32_t cells_count;
	uint32_t cells_used;
	uint32_t cell_size;

	struct lanes_entry *log; /* a ring of the sequence numbers above `pruned` */
	uint32_t log_count;
	uint64_t pruned;
	struct lanes_point base; /* the stable checkpoint, or a later state that was fetched */
	struct lanes_point executed;
	uint64_t delivered;
	struct lanes_point end;
	struct lanes_bookmark *bookmarks; /* CHECKPOINTS_KEPT of them */
	struct lanes_poll polls[LANES_POLLS];

	bool batches_unsaved; /* a HAVE must wait for the journal */
	bool order_unsaved;   /* a reply must */
	bool state_unsaved;   /* a fetched state may lack its snapshot */
	uint32_t draft_ticks; /* left for the own batch to come back signed; 0: there is none */
	uint64_t missing_ns;  /* since when `missing` is not empty */
	uint64_t executed_ns; /* when execution last advanced, or was not behind a checkpoint */
	uint32_t doublings;   /* of the wait before the own lane is reset */
	uint64_t voted_ns;
	uint64_t tick_ns;
	uint64_t sweep_ns;

	struct {
		uint64_t batches;
		uint64_t asked;
		uint64_t served;
		uint64_t polls;
		uint64_t forks;
		uint64_t resets;
	} figures;
};

/* Rows for the owner's tables (common/dispatch.h). Lanes that are all zero drop their messages. */
/* clang-format off */
#define LANES_MESSAGES(ROW, l, first) \
	ROW((first) + LANES_BATCH, "LANE-BATCH", FROM_SIGNER, BODY_ANY, \
	    lanes_screen_batch(l, m, claims), lanes_on_batch(l, m, out), lanes_replay(l, m)) \
	ROW((first) + LANES_VOTE, "LANE-VOTE", FROM_PEER, BODY_ANY, lanes_screen_tips(l, m), \
	    lanes_on_vote(l, m), IGNORED) \
	ROW((first) + LANES_POLL, "LANE-POLL", FROM_PEER, BODY_ANY, lanes_screen_tips(l, m), \
	    lanes_on_poll(l, m, out), IGNORED) \
	ROW((first) + LANES_HAVE, "LANE-HAVE", FROM_PEER, BODY_ANY, lanes_screen_tips(l, m), \
	    lanes_on_have(l, m), IGNORED) \
	ROW((first) + LANES_FETCH, "LANE-FETCH", FROM_PEER, 0, \
	    h->seq >> LANES_FETCH_SHIFT < (l)->n, lanes_on_fetch(l, h, out), lanes_replay(l, m)) \
	ROW((first) + LANES_RECEIPT, "RECEIPT", FROM_NOBODY, 0, false, IGNORED, IGNORED)

#define LANES_TIMERS(ROW, l) \
	ROW((l)->n != 0 ? lanes_deadline(l) : TIME_NEVER, lanes_on_timer(l, out))
/* clang-format on */

bool lanes_screen_batch(const struct lanes *l, const struct message *m, struct claims *claims);
bool lanes_screen_tips(const struct lanes *l, const struct message *m);
void lanes_on_batch(struct lanes *l, const struct message *m, struct outbox *out);
void lanes_on_vote(struct lanes *l, const struct message *m);
void lanes_on_poll(struct lanes *l, const struct message *m, struct outbox *out);
void lanes_on_have(struct lanes *l, const struct message *m);
void lanes_on_fetch(struct lanes *l, const struct message_header *h, struct outbox *out);
void lanes_on_request(struct lanes *l, const struct message *m, struct outbox *out);
void lanes_replay(struct lanes *l, const struct message *m);
uint64_t lanes_deadline(const struct lanes *l);
void lanes_on_timer(struct lanes *l, struct outbox *out);

/* ---- For the owner's struct machine -------------------------------------------------------- */

/* Parts of the owner, which stay with the lanes. The requests are initialised. */
struct lanes_owner {
	struct requests *requests;
	struct checkpoints *checkpoints;
	uint8_t type; /* protocol_traits.lanes_type */
};

size_t lanes_size(const struct protocol_config *config);
/* *l and the lanes_size() bytes at `memory` are zeroed. */
void lanes_init(struct lanes *l, const struct lanes_owner *owner, void *memory);
/* Call it once, in the first step after replay. */
void lanes_begin(struct lanes *l);
/* Bytes of any message's body beside a batch, and of a signature. */
uint32_t lanes_head_size(const struct protocol_config *config);
/* The journal's room for lanes_restate(), and for so many small records of the owner. */
uint64_t lanes_restated_size(const struct protocol_config *config, uint64_t records_count);
/* At most one record. Parts count from 0. False: this is the last. */
bool lanes_restate(const struct lanes *l, uint64_t part, struct outbox *out);
void lanes_audit(const struct lanes *l);
void lanes_figures(const struct lanes *l, struct figures *list);

/* ---- Cuts ---------------------------------------------------------------------------------- */

/* Bytes of the next cut. An `optimistic` one has tips that are held here but not proven. */
static inline uint32_t
lanes_measure(const struct lanes *l, bool optimistic)
{
	return lanes_cut_size(set_count(l->fresh[optimistic]));
}

/* Writes that cut, and marks it. */
void lanes_write(struct lanes *l, bool optimistic, uint8_t *bytes);
/* The cut is under way, so the next one need not repeat its tips. */
void lanes_mark(struct lanes *l, struct lanes_cut cut);
/* Undoes all marks. */
void lanes_requeue(struct lanes *l);
/* The cut is committed, at whatever height. */
void lanes_commit(struct lanes *l, struct lanes_cut cut);

/* For how many ticks the oldest tip has waited that is proven, or is the own one and overdue. */
uint32_t lanes_waited_ticks(const struct lanes *l);
/* Since when it has waited; now, if there is none. */
uint64_t lanes_oldest_ns(const struct lanes *l);
/*
 * Has it waited for two view timeouts? Then other commits are no sign of progress. On a slow
 * network some tip always has, so evidence of censorship counts only from lanes_oldest_ns() on.
 */
bool lanes_are_starved(const struct lanes *l);

/* Is it well formed? All other functions require that. */
bool lanes_cut_fits(const struct lanes *l, struct lanes_cut cut);
/* Is its time near this host's clock, if the view timeout has doubled so often? */
bool lanes_cut_is_timely(
    const struct lanes *l, struct lanes_cut cut, uint32_t doublings, struct outbox *out);
/*
 * Does a correct replica hold each tip? If that is not known yet, peers are polled. Their answers
 * serve only the proposal with this number, its slot or view. Call again after each
 * lanes_news_take(), for as long as the answer matters.
 */
bool lanes_vouch(struct lanes *l, uint64_t number, struct lanes_cut cut);
/* For a timer of the owner, when `news` is set. */
void lanes_news_take(struct lanes *l);

/* ---- The log ------------------------------------------------------------------------------- */

/* Can lanes_order() take the cut of height `end.height` + 1? */
static inline bool
lanes_can_order(const struct lanes *l)
{
	return l->missing == 0 &&
	       l->end.seq < l->base.seq + 2ULL * l->me->config.checkpoint_interval;
}

/* Appends its batches to the log, and advances `end`. If some are missing, it only fetches them. */
void lanes_order(struct lanes *l, struct lanes_cut cut);
void lanes_deliver(struct lanes *l, struct outbox *out);
/* Sends the replies, and votes for a checkpoint. */
void lanes_on_executed(struct lanes *l, const struct executed *e, struct outbox *out);
/* For EVENT_STATE. The owner goes on from `end.height`: requests_moved(), checkpoints_resume(). */
void lanes_on_state(struct lanes *l, const struct moved *moved);
/* For struct checkpoints_hooks. */
void lanes_on_stable(struct lanes *l);

/*
 * For machine.accepted. It sets only the batch's time, which ordering and serving overwrite.
 * `cut_at` finds the one that `owner` has accepted at a height; false: there is none.
 */
bool lanes_accepted(const struct lanes *l, const void *owner,
    bool (*cut_at)(const void *owner, uint64_t height, struct lanes_cut *cut), struct delivery *d);

static inline struct reach
lanes_reach(const struct lanes *l)
{
	return (struct reach){.executed = l->executed.seq, .committed = l->delivered};
}

#endif
