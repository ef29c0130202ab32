/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Tells a peer's new messages from replays by their numbers, which grow and follow its clock, so
 * that they also grow across a restart. Pure; any core.
 */
#ifndef OSKR_ENGINE_BASE_REPLAY_H
#define OSKR_ENGINE_BASE_REPLAY_H

#include <stdint.h>

enum { REPLAY_WINDOW = 64 };

/* The numbers that one peer has used. Zero at first. */
struct replay_numbers {
	uint64_t highest;
	uint64_t jump;	 /* the first that was ahead of this host's clock; 0: the highest was not */
	uint64_t before; /* the highest below `jump` */
};

/* This host's clock, in the unit of the numbers. */
struct replay_clock {
	uint64_t now;
	uint64_t skew; /* by which correct clocks may differ */
};

/*
 * Is the number new, and so no replay? It is if it exceeds all before. It also is if it shows this
 * host's time, and the peer has jumped over it: that peer's clock was ahead and has been corrected.
 * That ends at the first wrong time that it showed. True at most once for each number.
 */
static inline bool
replay_is_newest(struct replay_numbers *seen, struct replay_clock clock, uint64_t number)
{
	bool ahead = number > clock.now + clock.skew;
	if (number > seen->highest) {
		if (!ahead || seen->jump == 0) {
			seen->jump = ahead ? number : 0;
			seen->before = seen->highest;
		}
		seen->highest = number;
		return true;
	}
	if (ahead || number + clock.skew < clock.now || number <= seen->before ||
	    number >= seen->jump)
		return false;
	seen->before = number;
	return true;
}

/* An anti-replay window (RFC 4303, section 3.4.3). Zero at first. */
struct replay_window {
	struct replay_numbers numbers;
	uint64_t seen; /* bit i: highest - i */
};

/* Like replay_is_newest(), but a message that has been overtaken is new, too. */
static inline bool
replay_is_new(struct replay_window *w, struct replay_clock clock, uint64_t number)
{
	uint64_t former = w->numbers.highest;
	bool newest = replay_is_newest(&w->numbers, clock, number);
	uint64_t advance = w->numbers.highest - former;
	uint64_t age = w->numbers.highest - number;
	w->seen = advance < REPLAY_WINDOW ? w->seen << advance : 0;
	if (age >= REPLAY_WINDOW)
		return newest;
	bool unseen = (w->seen >> age & 1) == 0;
	w->seen |= UINT64_C(1) << age;
	return unseen;
}

#endif
