/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checkpoints (OSDI'99, section 4.3): each K-th state is voted on, q votes make
 * it stable, and what came before may go. A replica that finds itself behind
 * what is stable, or different from it, fetches the state. Here is which votes
 * count, what is stable, and when to fetch; what the protocol forgets with a
 * stable checkpoint is its own matter: see struct checkpoints_hooks.
 *
 * Let S be the highest checkpoint that may be stable: f + 1 correct replicas have voted for it.
 * With their help alone, all others must be able to reach it. But a voter that fetches a later
 * state loses the earlier ones, and faulty replicas can vouch for a different one to each. So:
 *  1. A vote waits until q replicas have voted for the previous checkpoint or beyond, unless f + 1
 *     vouch for the state. No other message may name it before. Thus no state beyond S + K is
 *     fetched: either a voter still has S, or all f + 1 have S + K.
 *  2. Execution stays within checkpoints_admit(), so that no needed digest or vote is overwritten.
 *  3. Votes outlast a restart, even those for states that are gone. A snapshot proves nothing.
 *     After memory loss, recovery lasts until they are replaced: see checkpoints_recovered().
 *     A chained replica may then vote up to its highest QC at once. If that breaks rule 1, it
 *     counts among the f here until those checkpoints are stable.
 * Instances share their state, so S is the highest of all, and so is the target of a transfer.
 *
 * Owned by the replica's machine, which embeds it. `moving` belongs to whoever
 * moves the state: set here for a transfer, and by a protocol that rolls back.
 * While it is set nothing may be delivered; EVENT_STATE ends it
 * (checkpoints_on_state). Bounds: a call makes at most CHECKPOINTS_KEPT sends,
 * CHECKPOINTS_KEPT + 1 deliveries of STABLE and one of TRANSFER.
 */
#ifndef OSKR_PROTOCOLS_BFT_CHECKPOINTS_H
#define OSKR_PROTOCOLS_BFT_CHECKPOINTS_H

#include "protocols/bft/lag.h"

enum { CHECKPOINTS_KEPT = 4 }; /* votes remembered of each replica */

/* A vote for the state after seq. */
struct checkpoint {
	uint64_t seq; /* 0: none */
	uint8_t digest32[32];
};

/* How far the replica has come: what the protocol knows and checkpoints ask. */
struct reach {
	uint64_t executed;  /* reported by the executor, perhaps tentatively */
	uint64_t committed; /* all up to here are; may be above `executed` */
};

/* The protocol's side. `self` is the machine given to checkpoints_init(). */
struct checkpoints_hooks {
	struct reach (*reach)(const void *self);
	/* Optional: `stable` has advanced from `before`, so older log entries may go. */
	void (*on_stable)(void *self, uint64_t before, struct outbox *out);
	/* Optional: a state transfer has begun. */
	void (*on_transfer)(void *self);
};

struct checkpoints {
	const struct member *me;
	void *self;
	struct checkpoints_hooks hooks;
	uint64_t stable;      /* h: proven, and reached by this replica */
	uint64_t fetching;    /* the checkpoint asked for last; 0: none */
	uint64_t fetching_ns; /* since when `fetching` is not 0 */
	bool moving;	      /* the state is on its way: nothing is delivered */
	bool fetches_stable;  /* set by the protocol: see checkpoints_amplify() */
	uint64_t amplified;   /* the highest checkpoint that it has voted for in that way */
	uint64_t skipped;     /* the state was moved to here: what is below may have no name */
	uint64_t votable;     /* votes for later checkpoints wait */
	uint64_t former;      /* see checkpoints_recovered() */
	struct checkpoint vouched_seen; /* f + 1 have it: the state is right, to be fetched */
	struct checkpoint stable_seen;	/* proven stable, perhaps ahead of us */
	struct checkpoint own[CHECKPOINTS_KEPT]; /* reached, perhaps tentatively */
	struct checkpoint votes[BFT_REPLICAS_MAX][CHECKPOINTS_KEPT];
	uint8_t stable32[32]; /* the digest of the state at `stable` */
	struct lag lag;
	/* Figures. */
	uint64_t conflicts; /* votes that contradict earlier ones: faults */
	uint64_t transfers;
};

/* *c is zeroed. `me` stays with it. */
static inline void
checkpoints_init(
    struct checkpoints *c, const struct member *me, void *self, struct checkpoints_hooks hooks)
{
	check(me->config.checkpoint_interval > 0);
	c->me = me;
	c->self = self;
	c->hooks = hooks;
	c->votable = me->config.checkpoint_interval;
}

/* A BFT_CHECKPOINT. Pure, by what stays true: see machine.screen. */
enum verdict checkpoints_screen(
    const struct checkpoints *c, const struct message *m, struct claims *claims);
void checkpoints_on_message(struct checkpoints *c, const struct message *m, struct outbox *out);

/* May this position be executed? A window of 2K above a stable or fetched state implies it. */
static inline bool
checkpoints_admit(const struct checkpoints *c, uint64_t seq)
{
	return seq < c->votable + (CHECKPOINTS_KEPT - 1ULL) * c->me->config.checkpoint_interval;
}

/*
 * Are the checkpoints stable that a former life may have voted for? `seq` is what it may have
 * executed, and all will. The first one counts, so that a load cannot put recovery off.
 */
bool checkpoints_recovered(struct checkpoints *c, uint64_t seq);

/* The executor has taken one (executed.state_digest32): votes, if it is committed. */
void checkpoints_taken(
    struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out);

/* The same where the protocol has votes of its own, and calls checkpoints_prove(). */
void checkpoints_noted(
    struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out);

/* Votes for what has been reached and is committed, once each: after `committed` grew. */
void checkpoints_vote(struct checkpoints *c, struct outbox *out);

/* f + 1 replicas have this state: it may be fetched, but is not stable by that. */
void checkpoints_vouch(struct checkpoints *c, uint64_t seq, const uint8_t *digest32);

/* It is proven stable otherwise than by these votes. */
void checkpoints_prove(
    struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out);

/*
 * Takes what has been proven as stable, as far as the own state has come; where
 * the own state is another, that is noted and the state fetched.
 */
void checkpoints_settle(struct checkpoints *c, struct outbox *out);

/*
 * Is a checkpoint known, by f + 1 or q votes, that this replica has not executed up to? Tentative
 * execution does not count: those who could confirm it may have dropped their logs.
 */
static inline bool
checkpoints_behind(const struct checkpoints *c)
{
	struct reach reach = c->hooks.reach(c->self);
	uint64_t done = reach.executed < reach.committed ? reach.executed : reach.committed;
	return c->stable_seen.seq > done || c->vouched_seen.seq > done;
}

/*
 * Call at each tick. True: the replica is behind, and should call checkpoints_catch_up(), because
 * its log is `stalled` or too slow (lag.h).
 */
bool checkpoints_need_state(struct checkpoints *c, bool stalled);

/*
 * Fetches the state of the highest checkpoint that f + 1 vouch for: when the log
 * alone leads nowhere, or the own state is wrong. Nothing happens when no such
 * checkpoint is ahead, or that very one is already on its way. Sets `moving`.
 */
void checkpoints_catch_up(struct checkpoints *c, struct outbox *out);

/*
 * With f > 1, a state that one replica has fetched on f + 1 votes may be out of the others' reach.
 * A protocol that cannot allow that sets `fetches_stable`, and calls this before
 * checkpoints_catch_up(). The replica then votes for what f + 1 have voted for, as in Bracha's
 * broadcast, and fetches only what is stable. It keeps its log until it has that state.
 */
void checkpoints_amplify(struct checkpoints *c, struct outbox *out);

/*
 * EVENT_STATE: the state is somewhere, and `moving` ends. True: where it is now is
 * committed, for it was fetched or is below what is stable; false: only what the
 * protocol knows to be committed is. Update the reach, then call checkpoints_resume().
 */
bool checkpoints_on_state(struct checkpoints *c, const struct moved *moved);

/* Votes and settles under the new reach. If the move has failed, fetches a state. */
void checkpoints_resume(struct checkpoints *c, const struct moved *moved, struct outbox *out);

/*
 * What was executed after `seq` is to be undone: the own checkpoints above go, but
 * for one that is being fetched. They must not have been voted for, for `committed`
 * was below.
 */
void checkpoints_forget(struct checkpoints *c, uint64_t seq);

/* The own vote for the state after seq, also for one that is fetched at present; or NULL. */
static inline const struct checkpoint *
checkpoints_own(const struct checkpoints *c, uint64_t seq)
{
	const struct checkpoint *own =
	    &c->own[seq / c->me->config.checkpoint_interval % CHECKPOINTS_KEPT];
	return own->seq == seq && seq != 0 ? own : NULL;
}

/* The highest checkpoint that this replica has voted for; 0: none. */
static inline uint64_t
checkpoints_voted(const struct checkpoints *c)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		uint64_t seq = c->votes[c->me->config.self][i].seq;
		highest = seq > highest ? seq : highest;
	}
	return highest;
}

/* To a replica that is behind: the own votes again, from the stable checkpoint on. */
void checkpoints_answer(const struct checkpoints *c, replica_set to, struct outbox *out);

/* For machine.restate: the own votes above the stable checkpoint, CHECKPOINTS_KEPT at most. */
void checkpoints_restate(const struct checkpoints *c, struct outbox *out);

/* An own BFT_CHECKPOINT from the journal. */
void checkpoints_replay(struct checkpoints *c, const struct message_header *h, struct outbox *out);

/* checkpoints_prove() for what the journal says is stable. It may release a vote. */
void checkpoints_replay_stable(
    struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out);

/* Every invariant, for machine.audit. */
void checkpoints_audit(const struct checkpoints *c);

#endif
