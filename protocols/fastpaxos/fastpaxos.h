/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fast Paxos (Lamport, 2006). Each view has two rounds for every slot: a fast one, in which each
 * acceptor votes for the request that arrives next, and a classic one. The leader is coordinator
 * and learner, and an acceptor like the others.
 *
 *     client     leader      followers
 *                  ->            ->      ORDERED: a vote for the next slot
 *                  <- VOTE               phase 2b of the fast round, a value for each slot
 *        <-------- REPLY                 once a fast quorum has voted for the same value
 *   after a collision:
 *                  PREPARE, SYNC ->      phase 2a of the classic round
 *                  <- PREPARE-OK         phase 2b: a majority is enough
 *
 * The leader's log has only settled slots: chosen, or proposed in the classic round. It never
 * changes within a view. The leader's own votes are staged behind it. A follower's log is the
 * leader's up to `exact`; the entries behind that are its votes, and an empty one is an abstention.
 * Only the leader's entry for the same slot ever replaces a vote.
 *
 * vote.c has the fast round of an acceptor, settle.c the leader, accept.c the classic round of a
 * follower, elect.c phase 1 of a new leader, and remember.c the journal.
 * docs/protocols/fastpaxos.md says why it is safe. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_FASTPAXOS_H
#define OSKR_PROTOCOLS_FASTPAXOS_H

#include "protocols/fastpaxos/wire.h"
#include "protocols/specpaxos/arrival.h"

enum {
	FASTPAXOS_WAIT_PART = 4, /* of a tick, beside a round trip: see fastpaxos_patience_ns() */
	FASTPAXOS_NEAR = 32, /* slots around its own in which a request that lost is looked for */
};

/* The leader's record of one slot. */
struct ballot {
	uint64_t seq;
	uint64_t view;
	replica_set voters; /* mask, with those that abstained */
	uint64_t pick;	    /* the value that the slot gets, if `picked` */
	bool picked;
	bool chosen;	   /* by a fast quorum */
	uint64_t values[]; /* by replica */
};

struct fastpaxos {
	struct specpaxos specpaxos;

	/* An acceptor. Numbers are those of the sequencer's stamps, in the life `stream.life`. */
	struct fastpaxos_stream stream; /* as the leader has defined it */
	uint64_t life;			/* of the last stamp */
	uint64_t highest;		/* number so far */
	uint64_t passed;		/* numbers up to here have no slot left */
	uint64_t next;			/* the slot for the next request */
	uint64_t voted;			/* the last slot that it has sent a vote for */
	bool realigns;			/* `next` may be out of step with the others' */

	/* A follower. */
	uint64_t proven; /* up to here own entries are the leader's, unless another one is staged */
	uint64_t missed; /* the last slot whose request came while there was no room for it */
	bool accepts;	 /* something has come that may raise `exact` */

	/* The leader. */
	uint8_t *ballots;    /* by the slot's place in the log */
	uint64_t own_last;   /* the last slot in which it has voted or abstained */
	uint64_t top;	     /* the last slot in which anybody has voted for a request */
	uint64_t asked;	     /* up to here acceptors must vote or abstain now */
	uint64_t waiting_ns; /* since when the first slot that is not settled has been waiting */
	bool counts;	     /* something has come that may settle or commit a slot */
	bool few;	     /* no fast quorum is expected, so it does not wait for one */
	bool hurries;	     /* a SYNC is due at once */
	uint64_t *elected;   /* in a view change: the values of the slots behind take.start */

	uint64_t slots_fast;
	uint64_t slots_classic;
};

static inline struct fastpaxos *
fastpaxos_of(const struct vr *r)
{
	return vr_extension(r);
}

/* What a vote names an entry by. */
static inline uint64_t
fastpaxos_value(const uint8_t *batch, uint32_t size)
{
	return size == 0 ? FASTPAXOS_NONE : specpaxos_chain(1, batch, size) | 1;
}

/* The value of an entry of the log. */
static inline uint64_t
fastpaxos_logged(const struct vr *r, uint64_t seq)
{
	uint32_t size;
	const uint8_t *batch = log_read(&r->log, seq, &size);
	check(batch != NULL);
	return fastpaxos_value(batch, size);
}

/* The value of the entry that is staged there, if any. */
static inline uint64_t
fastpaxos_staged(const struct vr *r, uint64_t seq)
{
	uint32_t size = 0;
	const uint8_t *batch = vr_log_waits(r, seq) ? vr_log_waiting(r, seq, &size) : NULL;
	return fastpaxos_value(batch, size);
}

/* Stages and journals an entry. The slot must fit. */
static inline void
fastpaxos_stage(struct vr *r, uint64_t seq, const uint8_t *batch, uint32_t size, struct outbox *out)
{
	uint8_t *place = vr_log_write(r, seq, size);
	if (size > 0)
		memcpy(place, batch, size);
	vr_remember_entry(r, seq, out);
}

/* Is there room for a vote in this slot? A DO-VIEW-CHANGE must hold all of them. */
static inline bool
fastpaxos_fits(const struct vr *r, uint64_t seq)
{
	return vr_log_fits(r, seq) && seq <= specpaxos_agreed(r) + specpaxos_of(r)->tentative_max;
}

/* How long an answer may take before it is taken for lost. */
static inline uint64_t
fastpaxos_patience_ns(const struct vr *r)
{
	if (vr_repeats_pile_up(r))
		return r->me.config.view_timeout_ns;
	return r->tick_ns / FASTPAXOS_WAIT_PART + r->me.config.round_trip_ns;
}

/* Asks for the entries from `first` to gap.end, also for those of which one is staged here. */
static inline void
fastpaxos_fetch(struct vr *r, uint64_t first, struct outbox *out)
{
	const struct word_note note = {
	    .life = r->lives[r->me.config.self], .last = r->gap.end, .ask = 1};
	const struct word word = {VR_FETCH, r->me.view, first, (const uint8_t *)&note};
	r->gap.asked_ns = r->me.now_ns;
	r->figures.fetches++;
	vr_say(r, vr_leads(r) ? member_others(&r->me) : replica_bit(vr_primary(r)), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/* ---- vote.c ------------------------------------------------------------------------ */

void fastpaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
/* Gives up the slots up to `end` that have no vote yet, as far as they fit. */
void fastpaxos_abstain(struct vr *r, uint64_t end, struct outbox *out);
bool fastpaxos_votes_are_due(const struct vr *r);
/* Sends one VOTE. */
void fastpaxos_votes_send(struct vr *r, struct outbox *out);

/* ---- settle.c ---------------------------------------------------------------------- */

size_t fastpaxos_ballot_size(const struct protocol_config *config);
void fastpaxos_on_vote(struct vr *r, const struct message *m, struct outbox *out);
/* Counts a vote of this view. */
void fastpaxos_tally(struct vr *r, uint32_t replica, uint64_t seq, uint64_t value);
/* Has the leader picked this value for the slot? */
bool fastpaxos_is_picked(const struct vr *r, uint64_t seq, uint64_t value);
/* Takes a request that the leader may have picked for `seq` without having it. */
void fastpaxos_supply(
    struct vr *r, uint64_t seq, const uint8_t *batch, uint32_t size, struct outbox *out);
/* A request has come after the leader gave up its slot. It is proposed again, if it has none. */
void fastpaxos_on_late(struct vr *r, const struct message *m, struct outbox *out);
/* While `counts`: settles the next slots, and commits those that are chosen. */
void fastpaxos_settle(struct vr *r, struct outbox *out);
/* When the next slot has waited too long for votes, or for its request. */
uint64_t fastpaxos_stall_ns(const struct vr *r);
void fastpaxos_on_stall(struct vr *r, struct outbox *out);
/* For the hook of this name. */
void fastpaxos_forget(struct vr *r, uint16_t replica);

/* ---- accept.c ---------------------------------------------------------------------- */

void fastpaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out);
/* While `accepts`: takes the next part of the leader's log, or asks for it. */
void fastpaxos_accept(struct vr *r, struct outbox *out);
void fastpaxos_follower_tick(struct vr *r, struct outbox *out);

/* ---- elect.c ----------------------------------------------------------------------- */

/* Writes the hash of the exact part of the log, and the value of each vote behind it. */
void fastpaxos_votes_write(const struct vr *r, uint8_t *words);
/* Does this PREPARE have an entry of the log that the new leader has chosen? */
bool fastpaxos_is_elected(const struct vr *r, const struct message *m);
/* Is the next entry of that log one that the new leader need not fetch? Then it stages it. */
bool fastpaxos_own_is_due(const struct vr *r);
void fastpaxos_own_stage(struct vr *r, struct outbox *out);
/* For the hooks of these names. */
void fastpaxos_before_leave(struct vr *r);
void fastpaxos_choose(struct vr *r, struct log_source *source);
uint64_t fastpaxos_keep(
    struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out);
replica_set fastpaxos_holders(const struct vr *r, uint64_t end);

/* ---- remember.c -------------------------------------------------------------------- */

/* The staged entries `first` to `end` join the log, which is exact up to there. Later votes stay.
 */
void fastpaxos_adopt(struct vr *r, uint64_t first, uint64_t end, struct outbox *out);
/* A follower's log goes on with abstentions up to `end`. */
void fastpaxos_pad(struct vr *r, uint64_t end, struct outbox *out);
/* For the hook of this name. */
void fastpaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark);

/* ---- replica.c --------------------------------------------------------------------- */

extern const struct machine fastpaxos_replica;
const char *fastpaxos_type_name(uint8_t type);

#endif
