/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The policy of fetching: whom to ask for something that is missing, when to ask again, and how
 * much to serve. The protocol names the data, sends the messages, and verifies the answers.
 *
 * Asking. Keep a struct fetch_want beside each missing item or range, and zero it when that comes:
 *
 *     if (fetch_is_due(&r->fetcher, &lane->want))
 *             send_fetch(fetch_ask(&r->fetcher, &lane->want, voters, author));
 *
 * No holder is asked twice before all holders have been asked once. So among f + 1 holders a
 * correct one is asked within f + 1 tries, and any replica within 2n, whatever the holders are.
 * Do not zero a want on an event that a liar can repeat: use fetch_hasten().
 *
 * Serving. Call fetch_serve() before each answer. The request must be authentic and have a
 * question_stamp() (bft/questions.h), or a liar can spend another replica's budget.
 *
 * Only liveness depends on any of this. A machine embeds one struct fetcher for each kind of data;
 * one core. No call takes more than O(n).
 */
#ifndef OSKR_PROTOCOLS_COMMON_FETCH_H
#define OSKR_PROTOCOLS_COMMON_FETCH_H

#include "engine/base/replay.h"
#include "protocols/common/member.h"

enum {
	FETCH_PERIODS = 16,	  /* per view timeout; each has a new budget */
	FETCH_ANSWERS = 64,	  /* per peer and period: enough for the batches of one log */
	FETCH_SIZE_MIN = 8 << 20, /* bytes per peer and period, or 2 Gbit/s if that is more */
};

/* One missing item. All zero: nobody has been asked, and it is due. */
struct fetch_want {
	replica_set asked; /* in this pass over the replicas */
	uint64_t asked_ns;
	uint32_t size; /* the caller may set the answer's expected bytes, which prolong the wait */
	uint32_t tries;
	uint16_t peer;	/* who was asked last */
	bool of_holder; /* that peer should have had it */
	bool passed;	/* a whole pass is over */
};

/* What has been spent in the period that began at `since_ns`. Zero at first. */
struct fetch_budget {
	uint64_t since_ns;
	uint64_t size;
	uint32_t count;
};

struct fetch_peer {
	struct replay_window window;
	struct fetch_budget budgets[2]; /* for requests that may be replays, and for new ones */
};

struct fetcher {
	const struct member *me;
	replica_set unhelpful; /* holders that have let a wait run out */
	uint64_t number;       /* of the last request */
	uint32_t answers_max;
	uint16_t served_last;
	struct fetch_peer peers[BFT_REPLICAS_MAX];
};

/*
 * `me` stays with *f. A peer gets `answers_max` messages per period. While its own requests are
 * new, others get only one more.
 */
void fetch_init(struct fetcher *f, const struct member *me, uint32_t answers_max);

/*
 * Returns the peer to ask now, and records the try. The cluster has more than one replica.
 * `holders` should have the item; the set may be empty, and may change between tries. Unhelpful
 * holders come last. Wants with the same `spread` begin at the same holder: pass the slot or the
 * lane to spread the load. A call before the want is due asks a further peer, and blames nobody.
 */
uint16_t fetch_ask(struct fetcher *f, struct fetch_want *w, replica_set holders, uint64_t spread);

/* When to ask next; 0 before the first try. The wait doubles after every n tries. */
uint64_t fetch_due_ns(const struct fetcher *f, const struct fetch_want *w);

/* The wait for a small answer: a round trip, and from 1/64 to 1/4 of the view timeout. */
uint64_t fetch_wait_ns(const struct member *me, uint32_t doublings);

static inline bool
fetch_is_due(const struct fetcher *f, const struct fetch_want *w)
{
	return f->me->now_ns >= fetch_due_ns(f, w);
}

/* Makes the want due and ends its back-off. The rotation goes on where it was. */
static inline void
fetch_hasten(struct fetch_want *w)
{
	*w = (struct fetch_want){.asked = w->asked, .size = w->size};
}

/* Has every peer been asked in vain? Then probably no correct replica has the item. */
static inline bool
fetch_is_exhausted(const struct fetch_want *w)
{
	return w->passed;
}

/*
 * True: `size` bytes may go to `peer`, and are charged. The last answer of a period may exceed the
 * budget, so no item is too large. Drop a refused request: its sender asks again.
 */
bool fetch_serve(struct fetcher *f, uint16_t peer, uint32_t size, bool is_new);

/* Of the peers that are owed answers (not 0), the one to serve in this step: round robin. */
uint16_t fetch_next_served(struct fetcher *f, replica_set owed);

/* For other limited answers: how many of `most` are left in this period. Spend by b->count. */
uint32_t fetch_budget_left(struct fetch_budget *b, const struct member *me, uint32_t most);

/* Spends one of them. False: none is left. */
bool fetch_budget_take(struct fetch_budget *b, const struct member *me, uint32_t most);

#endif
