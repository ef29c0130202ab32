/* SPDX-License-Identifier: Apache-2.0 */
/* See fetch.h. */
#include "protocols/common/fetch.h"

#include "protocols/common/numbers.h"

enum {
	WAIT_PART = 64, /* of the view timeout: the first wait, beside a round trip */
	WAIT_DOUBLINGS = 4,
	WAIT_BYTE_NS = 8,  /* an answer is first expected at 1 Gbit/s */
	SERVE_BYTE_NS = 4, /* 2 Gbit/s */
	HOLDER_EACH = 4,   /* tries, of which one returns to the holders: a message may be lost */
};

void
fetch_init(struct fetcher *f, const struct member *me, uint32_t answers_max)
{
	check(answers_max > 0);
	*f = (struct fetcher){.me = me, .answers_max = answers_max};
}

static uint16_t
member_in_turn(replica_set set, uint64_t turn)
{
	uint32_t count = set_count(set);
	check(count > 0);
	for (turn %= count; turn > 0; turn--)
		set &= set - 1;
	return set_first(set);
}

/*
 * A holder that keeps this replica in the dark would cost it a wait for each item. Loss gets
 * correct ones blamed, too, so the list starts over when it has twice as many as can be faulty.
 */
static void
holder_blame(struct fetcher *f, uint16_t peer)
{
	f->unhelpful |= replica_bit(peer);
	if (set_count(f->unhelpful) >= 2U * f->me->config.faults)
		f->unhelpful = replica_bit(peer);
}

uint16_t
fetch_ask(struct fetcher *f, struct fetch_want *w, replica_set holders, uint64_t spread)
{
	replica_set others = member_others(f->me);
	holders &= others;
	if (w->of_holder && fetch_is_due(f, w))
		holder_blame(f, w->peer);
	if (w->asked == others) {
		w->asked = 0;
		w->passed = w->tries >= set_count(others);
	}
	uint64_t turn = spread + f->me->config.self;
	replica_set choice = holders & ~w->asked;
	w->tries++;
	if (choice == 0 && holders != 0 && w->tries % HOLDER_EACH == 0) {
		w->peer = member_in_turn(holders, turn + w->tries / HOLDER_EACH);
	} else {
		choice = choice != 0 ? choice : others & ~w->asked;
		replica_set helpful = choice & ~f->unhelpful;
		w->peer = member_in_turn(helpful != 0 ? helpful : choice, turn);
	}
	w->asked |= replica_bit(w->peer);
	w->asked_ns = f->me->now_ns;
	w->of_holder = set_has(holders, w->peer);
	return w->peer;
}

uint64_t
fetch_wait_ns(const struct member *me, uint32_t doublings)
{
	return me->config.round_trip_ns +
	       (me->config.view_timeout_ns / WAIT_PART << min_u32(doublings, WAIT_DOUBLINGS));
}

uint64_t
fetch_due_ns(const struct fetcher *f, const struct fetch_want *w)
{
	if (w->tries == 0)
		return 0;
	uint32_t doublings = min_u32(w->tries / f->me->config.replicas_count, WAIT_DOUBLINGS);
	return w->asked_ns + fetch_wait_ns(f->me, doublings) +
	       ((uint64_t)w->size * WAIT_BYTE_NS << doublings);
}

static uint64_t
period_ns(const struct member *me)
{
	return me->config.view_timeout_ns / FETCH_PERIODS;
}

uint32_t
fetch_budget_left(struct fetch_budget *b, const struct member *me, uint32_t most)
{
	if (me->now_ns - b->since_ns >= period_ns(me))
		*b = (struct fetch_budget){.since_ns = me->now_ns};
	return most - min_u32(b->count, most);
}

bool
fetch_budget_take(struct fetch_budget *b, const struct member *me, uint32_t most)
{
	if (fetch_budget_left(b, me, most) == 0)
		return false;
	b->count++;
	return true;
}

/*
 * Has it lately used a new time of day? Earlier releases send a view or a height instead. After a
 * return to one, or with a clock that was set back, no request is new.
 */
static bool
numbers_its_requests(const struct fetcher *f, const struct fetch_peer *p)
{
	enum { LATELY_TIMEOUTS = 4, TIME_OF_DAY_BITS = 40 };
	return p->window.numbers.highest >> TIME_OF_DAY_BITS != 0 &&
	       f->me->now_ns - p->budgets[true].since_ns <
		   LATELY_TIMEOUTS * f->me->config.view_timeout_ns;
}

bool
fetch_serve(struct fetcher *f, uint16_t peer, uint32_t size, bool is_new)
{
	check(peer < f->me->config.replicas_count);
	struct fetch_budget *b = &f->peers[peer].budgets[is_new];
	/* Answers to replays would fill the peer's reassembly buffers ahead of those it needs. */
	bool replayed = !is_new && numbers_its_requests(f, &f->peers[peer]);
	if (!fetch_budget_take(b, f->me, replayed ? 1 : f->answers_max) ||
	    b->size >= max_u64(FETCH_SIZE_MIN, period_ns(f->me) / SERVE_BYTE_NS))
		return false;
	b->size += size;
	return true;
}

uint16_t
fetch_next_served(struct fetcher *f, replica_set owed)
{
	check(owed != 0);
	replica_set later = owed & ~set_below(f->served_last + 1U);
	f->served_last = set_first(later != 0 ? later : owed);
	return f->served_last;
}
