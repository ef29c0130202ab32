/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Mysticeti replica. One core.
 *
 *     intake.c -> propose.c -> dag.c -> accept.c -> rule.c -> order.c -> the executor
 *     requests    own blocks     ^                  leaders   batches, checkpoints
 *                 timeouts.c  repair.c, restart.c
 */
#ifndef OSKR_PROTOCOLS_MYSTICETI_REPLICA_H
#define OSKR_PROTOCOLS_MYSTICETI_REPLICA_H

#include "protocols/bft/checkpoints.h"
#include "protocols/bft/intake.h"
#include "protocols/bft/questions.h"
#include "protocols/common/replies.h"
#include "protocols/mysticeti/accept.h"
#include "protocols/mysticeti/rule.h"

enum {
	MYSTICETI_ANSWERS = 2048,		   /* see fetch_init(): a round has n blocks */
	MYSTICETI_TICKS = 8,			   /* per view timeout */
	MYSTICETI_DELIVERIES = 4,		   /* batches per step */
	MYSTICETI_ASKS_PER_REPLICA = 4 * DAG_NEAR, /* remembered FETCHes */
	MYSTICETI_NAMES = 16, /* queued per peer; further ones are dropped, and named again */
};

/* How far the order has come. A block is settled if no later commit delivers it. */
struct cursor {
	uint64_t slot; /* of the last committed leader */
	/* Each author is settled up to so many rounds below that leader, DAG_DEPTH at most. */
	uint8_t depths[BFT_REPLICAS_MAX];
};

/* What a checkpoint certifies beside the state. It may lie inside a commit. */
union bookmark {
	struct {
		uint64_t seq;	      /* the checkpoint's position */
		uint64_t start;	      /* the position before that commit */
		struct cursor cursor; /* before that commit */
	};
	uint8_t bytes[BOOKMARK_SIZE];
};
static_assert(sizeof(union bookmark) == BOOKMARK_SIZE, "the cursor fits");

struct ask {
	uint64_t round;
	uint8_t digest32[32]; /* whole, since a liar can cite one that nearly matches */
	uint64_t sent_ns;
	replica_set backers; /* who have been asked */
	uint16_t peer;	     /* who was asked last */
};

/* A missing block that a peer has accepted. */
struct name {
	uint64_t round;
	uint8_t digest32[32];
	uint16_t author;
	bool contested; /* it was named in a VOTE */
};

struct peer {
	uint64_t round;	    /* its last one, as it has said */
	uint64_t floor;	    /* 1 + its answer to this replica's recovery; 0: none */
	uint64_t announced; /* the highest round in a STATUS */
	struct question_share share;
	uint64_t tardy_until; /* a round; it has let a wait for its block run out */
	uint64_t slot;	      /* its last committed one, by its newest STATUS */
	uint64_t lag_tick;    /* when it counts as stalled at that slot; 0: it is not behind */
	uint64_t retry_tick;  /* from when it is asked again for what it backs */
	uint64_t status_ns;   /* until then, it is sent no further STATUS out of turn */
	bool has_more;	      /* a claim of its came early, or a name found no room */
	struct {	      /* the HAVEs that it is owed */
		uint64_t seq;
		uint64_t round; /* of the next one */
		uint64_t end;	/* the round after the last one */
		uint32_t twin;	/* how many of each author's blocks in `round` are named already */
	} have;
	struct name names[MYSTICETI_NAMES];
	uint32_t names_count;
	uint64_t name_ns; /* when the FETCH for the first name is given up; 0: it is not sent */
	bool exposed;	  /* a twin of its has been passed on in this tick */
};

/* Who would give up the first leader of a round. The sets include this replica. */
struct timeouts {
	uint64_t round; /* the last one that this replica has cited, or is about to */
	uint64_t since_ns;
	uint64_t expiry_ns; /* of the wait; 0: none is running */
	replica_set expired;
	replica_set ready;
	replica_set ready_before; /* for the round before */
	bool is_over;		  /* the wait */
	bool untold;		  /* a TIMEOUT is due */
};

struct mysticeti {
	struct member me;
	struct requests requests;
	struct checkpoints checkpoints;
	struct dag dag;
	struct intake intake;
	struct peer *peers;
	struct fetcher fetcher;
	struct timeouts timeouts;
	struct {
		uint64_t rounds[2]; /* the last even and odd one for which this replica was ready */
		uint64_t awaited;   /* their record: see outbox_awaited() */
		bool unkept;
	} readiness;
	bool begun;	 /* replay is over */
	bool may_accept; /* a pending block may have become acceptable */
	bool may_commit; /* the rule has not seen the present DAG and cursor */

	struct {
		struct cursor cursor;
		struct cursor before;	   /* the cursor before the last commit */
		struct dag_block **blocks; /* of that commit: positions start + 1 to end */
		uint64_t start;
		uint64_t end;
		uint64_t time_us; /* of that commit */
		uint64_t delivered;
		uint64_t executed;
		uint64_t base;	     /* the checkpoint that says which blocks are obsolete */
		uint64_t base_round; /* of its cursor */
		uint8_t *retimed;    /* a copy of a batch with a later time */
		uint64_t retimed_seq;
		uint64_t deferred_ns; /* no commit until then; 0: they are not deferred */
		uint64_t frontier;    /* sibling instances wait for the positions up to here */
		uint64_t awaited;     /* and this one has made them follow up to here */
		uint64_t batch_last;  /* the last position with a batch */
		union bookmark bookmarks[CHECKPOINTS_KEPT];
	} order;

	struct {
		uint64_t round; /* no block up to this round is signed any more */
		uint64_t goal;	/* a slot to commit for the sake of peers, even without requests */
		uint8_t *draft; /* the body of the block of `round`, until the DAG has that */
		uint32_t draft_size; /* 0: none */
		uint64_t next;	     /* the round to propose in; 0: its parents are missing */
		uint64_t since_ns; /* when there first was a reason for `next`; 0: there is none */
		uint64_t wait_ns;  /* for leaders and votes, from then on */
		bool urged;	   /* the DAG needs a block, with or without requests */
		bool held;	   /* by a leader that has not been given up, however long */
		bool outdated; /* `next`, `wait_ns`, `urged` and `held` must be computed again */
	} own;

	struct {
		struct ask *asks;
		uint64_t sweep_ns; /* when missing blocks are looked for next */
		uint32_t swept;	   /* where in dag.pending that goes on */
		replica_set owed;  /* peers with HAVEs to come */
		bool served;	   /* the last turn was for those */
		uint32_t credit;   /* FETCHes for whole rounds that may go out before an answer or a
				      tick */
		uint16_t helper;   /* the peer that is asked for whole rounds */
		uint64_t tick_ns;
		uint32_t part; /* of the tick that is due */
		uint64_t ticks;
		uint64_t top;	   /* at the last tick */
		uint64_t executed; /* at the last tick */
		uint64_t claimed;  /* the highest slot that a claim in an own VOTE needs */
		bool blocked;	/* the order was, at the last tick, and nothing had been executed */
		uint32_t quiet; /* ticks since the last new round */
		uint32_t waited;      /* those of them in which it needed one */
		uint32_t round_ticks; /* a decaying maximum of the same over recent rounds */
		uint32_t behind;      /* ticks stuck below a known checkpoint, or far below */
	} repair;

	struct {
		bool recovering;
		uint64_t nonce;
		uint64_t floor;	  /* no former life has signed a later round; 0: not known yet */
		uint64_t stable;  /* as the journal has it */
		uint64_t unsaved; /* a fetched state that is not on disk yet; 0: none */
		bool due;	  /* what is sent next must wait for the journal */
		struct mysticeti_vote vote; /* the last replayed one, which precedes its block */
		uint64_t vote_round;
	} restart;

	struct {
		uint64_t proposals;
		uint64_t direct;
		uint64_t indirect;
		uint64_t skipped;
		uint64_t late;
		uint64_t timeouts;
		uint64_t fetches;
		uint64_t served;
		uint64_t voided;
		uint64_t contested;
	} figures;
};

static inline uint64_t
cursor_round(const struct mysticeti *r, const struct cursor *c)
{
	return c->slot / mysticeti_leaders(&r->me.config);
}

static inline uint64_t
committed_round(const struct mysticeti *r)
{
	return cursor_round(r, &r->order.cursor);
}

static inline uint64_t
settled_round(const struct mysticeti *r, uint16_t author)
{
	return committed_round(r) - r->order.cursor.depths[author];
}

/* Does the order wait for the executor, a checkpoint or a state, and not for blocks? */
static inline bool
order_is_blocked(const struct mysticeti *r)
{
	return r->checkpoints.moving || r->order.delivered < r->order.end;
}

/* Is it ahead of its sibling instances, with nothing but empty blocks? */
static inline bool
order_is_parked(const struct mysticeti *r)
{
	return r->me.config.instances_count > 1 && !r->checkpoints.moving &&
	       max_u64(r->order.awaited, r->order.frontier) <= r->order.delivered;
}

static inline struct mysticeti_vote
vote_on(const struct dag_block *b)
{
	struct mysticeti_vote vote = {
	    .slot = b->slot, .author = b->author, .claimant = b->claimant, .level = b->level};
	memcpy(vote.digest32, b->message->digest, sizeof(vote.digest32));
	return vote;
}

/* intake.c */
bool mysticeti_is_under_way(const void *self, const struct carrier *c);
void mysticeti_on_request(struct mysticeti *r, const struct message *m, struct outbox *out);
/* The requests of this batch are under way in the block `ref`. */
void mysticeti_carry(struct mysticeti *r, struct dag_ref ref, const uint8_t *batch, uint32_t size);
/* Once a tick: frees the requests whose block was lost, or whose proposer has had its time. */
void mysticeti_intake_tick(struct mysticeti *r, struct outbox *out);

/* propose.c. Each step ends with mysticeti_plan(), which the deadline relies on. */
/* Would rounds go on, if there were no sibling instances? */
bool mysticeti_has_work(const struct mysticeti *r);
/* How long the blocks of this round are waited for, once a quorum's are here. */
uint64_t mysticeti_patience_ns(const struct mysticeti *r, uint64_t round);
void mysticeti_plan(struct mysticeti *r);
uint64_t mysticeti_propose_deadline(const struct mysticeti *r);
void mysticeti_propose(struct mysticeti *r, struct outbox *out);
void mysticeti_on_signed(struct mysticeti *r, const struct message *m, struct outbox *out);
void mysticeti_on_synced(struct mysticeti *r, const struct message_header *h);
/* No block is proposed until the fetched state at `seq` is on disk. */
void mysticeti_await_snapshot(struct mysticeti *r, uint64_t seq, struct outbox *out);
void mysticeti_propose_tick(struct mysticeti *r, struct outbox *out);

/* timeouts.c */
/* After own.next has been computed. */
void mysticeti_timeouts_plan(struct mysticeti *r);
/* Must the block after this round, which is timeouts.round, wait for a leader or its votes? */
bool mysticeti_timeouts_hold(const struct mysticeti *r, uint64_t round);
void mysticeti_timeouts_on_timer(struct mysticeti *r, struct outbox *out);
void mysticeti_timeouts_keep(const struct mysticeti *r, struct outbox *out);
void mysticeti_replay_timeout(struct mysticeti *r, const struct message_header *h);
void mysticeti_timeouts_repeat(struct mysticeti *r);
void mysticeti_on_timeout(struct mysticeti *r, const struct message_header *h);

static inline uint64_t
timeouts_deadline(const struct timeouts *t)
{
	if (t->untold)
		return 0;
	return t->expiry_ns != 0 ? t->expiry_ns : TIME_NEVER;
}

/* order.c. Each step calls mysticeti_advance(), which accepts, commits and delivers. */
bool mysticeti_can_advance(const struct mysticeti *r);
void mysticeti_advance(struct mysticeti *r, struct outbox *out);
/* The time that the parents of a block agree on; 0 in the first round. */
uint64_t mysticeti_parents_time(const struct dag *d, const uint8_t *body, uint64_t round);
void mysticeti_on_executed(struct mysticeti *r, const struct executed *e, struct outbox *out);
void mysticeti_on_stable(void *self, uint64_t before, struct outbox *out);
void mysticeti_on_state(struct mysticeti *r, const struct moved *moved, struct outbox *out);

/* repair.c */
void mysticeti_on_block(struct mysticeti *r, const struct message *m, struct outbox *out);
void mysticeti_on_fetch(struct mysticeti *r, const struct message *m, struct outbox *out);
void mysticeti_on_have(struct mysticeti *r, const struct message *m);
void mysticeti_on_status(struct mysticeti *r, const struct message *m, struct outbox *out);
void mysticeti_on_vote(struct mysticeti *r, const struct message *m, struct outbox *out);
void mysticeti_vote(
    struct mysticeti *r, struct dag_block *b, replica_set to, bool asks, struct outbox *out);
/* After a commit: asks again for the claims that came too early. */
void mysticeti_claims_ask(struct mysticeti *r);
void mysticeti_sweep(struct mysticeti *r, struct outbox *out);
void mysticeti_tick(struct mysticeti *r, struct outbox *out);

/* restart.c */
void mysticeti_on_floor(struct mysticeti *r, const struct message_header *h);
void mysticeti_recover(struct mysticeti *r, struct outbox *out);
/* Journals the stable checkpoint if it is new, and whatever restart.due asks for. */
void mysticeti_keep(struct mysticeti *r, struct outbox *out);
/* Journals this replica's vote on a block, and the block if it is new. */
void mysticeti_block_keep(
    const struct mysticeti *r, struct dag_block *b, bool awaited, struct outbox *out);
void mysticeti_replay_vote(struct mysticeti *r, const struct message *m);
bool mysticeti_restate(const void *self, uint64_t part, struct outbox *out);
void mysticeti_replay_block(struct mysticeti *r, const struct message *m);
void mysticeti_replay_status(struct mysticeti *r, const struct message *m, struct outbox *out);

#endif
