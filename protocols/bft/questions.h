/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each replica has a limited share of a peer's answers. A message is authentic to all replicas and
 * for ever, so a liar could use up that share by replays. Therefore a message for one replica names
 * it, and questions are numbered: new ones have a share of their own. Older releases may send zero
 * for both, and ignore them. Pure; any core.
 */
#ifndef OSKR_PROTOCOLS_BFT_QUESTIONS_H
#define OSKR_PROTOCOLS_BFT_QUESTIONS_H

#include "engine/api/batch.h"
#include "protocols/common/fetch.h"
#include "protocols/common/numbers.h"

/* From this bit on, a header field is 1 + the replica that the message is for; 0: any. */
enum { QUESTION_ADDRESS_SHIFT = 56 };

/* The bits that name the lowest replica of `to`, a mask that is not 0. */
static inline uint64_t
question_address(replica_set to)
{
	return ((uint64_t)set_first(to) + 1) << QUESTION_ADDRESS_SHIFT;
}

static inline uint64_t
question_unaddressed(uint64_t field)
{
	return field & ((UINT64_C(1) << QUESTION_ADDRESS_SHIFT) - 1);
}

static inline bool
question_is_for(const struct member *me, uint64_t field)
{
	uint64_t address = field >> QUESTION_ADDRESS_SHIFT;
	return address == 0 || address - 1 == me->config.self;
}

/* The number after *last. It follows the time of day, which carries it over a restart. */
static inline uint64_t
question_number(const struct member *me, uint64_t *last)
{
	*last = max_u64(*last + 1, me->wall_us);
	return *last;
}

/*
 * In a STATUS: its sender advances and misses nothing, so the slots that it lacks are on their way.
 * Older releases ignore it, and resend them.
 */
enum { QUESTION_ADVANCING = 2 };

static inline struct replay_clock
question_clock(const struct member *me)
{
	return (struct replay_clock){.now = me->wall_us, .skew = BATCH_TIME_AHEAD_US};
}

/* Has the peer used no later number? See replay_is_newest(). */
static inline bool
question_is_newest(struct replay_numbers *seen, const struct member *me, uint64_t number)
{
	return replay_is_newest(seen, question_clock(me), number);
}

/* A header field for a FETCH: the address of `peer`, and a new number. */
static inline uint64_t
question_stamp(struct fetcher *f, uint16_t peer)
{
	return question_address(replica_bit(peer)) | question_number(f->me, &f->number);
}

/* Is the FETCH with this field no replay? Call it once, if question_is_for() this replica. */
static inline bool
question_is_new(struct fetcher *f, uint16_t peer, uint64_t stamp)
{
	return replay_is_new(
	    &f->peers[peer].window, question_clock(f->me), question_unaddressed(stamp));
}

/* One peer's share of the answers to STATUS messages. Zero at first. */
struct question_share {
	uint64_t life;		/* of the newest one, admitted or not */
	uint64_t number;	/* of the same */
	uint64_t newest_due_ns; /* from when a newer one is admitted */
	uint64_t due_ns;	/* from when any other is */
};

struct question {
	uint64_t life; /* of its sender, if numbers start over with each; else 0 */
	uint64_t number;
	bool busy; /* the last answer to that peer is still being sent */
};

/* True: answer it. Only the newest interrupts an answer, and only one to an old question. */
bool question_admit(struct question_share *s, const struct member *me, struct question q);

/*
 * Whose messages to relay to a peer that lacks them: this replica's and those of f + 1 authors in
 * turn. If all relayed all, n peers would cause n^3 messages. `turn` is the peer plus the tick.
 */
replica_set question_relays(const struct member *me, uint64_t turn);

/* Asks `peer` for a slot's batch by its digest. word.view becomes a question_stamp(). */
void question_fetch(struct fetcher *f, uint16_t peer, struct word word, struct outbox *out);

/* Answers that with the type and body of `answer`. False: it is misaddressed or over budget. */
bool question_serve(
    struct fetcher *f, const struct message_header *fetch, struct draft answer, struct outbox *out);

#endif
