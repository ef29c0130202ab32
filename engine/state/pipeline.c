/* SPDX-License-Identifier: Apache-2.0 */
/* See pipeline.h. One core. */
#include "engine/state/pipeline.h"

#include <string.h>

#include "engine/base/check.h"

#define MILLISECOND_NS 1000000ull
/* Added to an eighth of the round trip: the queueing delay that a transfer may cause. */
#define TARGET_NS_MIN (2 * MILLISECOND_NS)
/* Added to three round trips: the silence that closes a pipeline. */
#define SILENCE_NS_MIN (20 * MILLISECOND_NS)

enum {
	WINDOW_MIN = PIPELINE_FETCH_BLOCKS,
	WINDOW_MAX = PIPELINE_FETCHES_MAX * PIPELINE_FETCH_BLOCKS,
	/* After the start the window grows by this part of itself in a round trip, at most. */
	GROWTH_PART = 4,
	GROWTH_PART_NEAR = 32, /* near the window that last filled a queue */
	DELAYED_MIN = 3,       /* answers in a row; fewer may be jitter */
	LOSS_WEIGHT = 64,      /* so many blocks make up for one lost message */
	LOSSES_PER_FETCH = 4,  /* counted at most: all of it is missing if one FETCH was lost */
	LOSSES_MAX = 10 * LOSS_WEIGHT,
	SENDS_BUNCHED = 4, /* fetches that may follow each other at once after a late poll */
};

static struct pipeline_fetch *
fetch_at(struct pipeline *s, uint64_t number)
{
	return &s->fetches[number % PIPELINE_FETCHES_MAX];
}

static uint64_t
target_ns(const struct pipeline *s)
{
	return TARGET_NS_MIN + s->trip_ns / 8;
}

void
pipeline_open(struct pipeline *s, uint64_t trip_ns)
{
	check(pipeline_is_free(s));
	check(s->blocks_per_message > 0);
	s->open = true;
	s->starting = true;
	s->trip_ns = trip_ns;
	s->window = 2 * PIPELINE_FETCH_BLOCKS;
	s->delayed = 0;
	s->losses = 0;
}

/* Moves `first` and `hedged` past the fetches that need nothing more. */
static void
trim(struct pipeline *s)
{
	while (s->first < s->flying && fetch_at(s, s->first)->waiting == 0)
		s->first++;
	if (s->hedged < s->flying)
		s->hedged = s->flying;
	while (s->hedged < s->next && fetch_at(s, s->hedged)->waiting == 0)
		s->hedged++;
}

void
pipeline_abandon(struct pipeline *s)
{
	s->flying = s->next;
	s->awaited = 0;
	trim(s);
}

void
pipeline_close(struct pipeline *s)
{
	s->open = false;
	pipeline_abandon(s);
}

void
pipeline_clear(struct pipeline *s)
{
	s->first = s->flying = s->hedged = s->next;
	s->awaited = 0;
}

uint64_t
pipeline_send_ns(const struct pipeline *s)
{
	bool room = s->next - s->flying < PIPELINE_FETCHES_MAX &&
		    s->awaited + PIPELINE_FETCH_BLOCKS <= s->window;
	return s->open && room ? s->send_ns : UINT64_MAX;
}

uint64_t
pipeline_send(struct pipeline *s, uint64_t now_ns, const struct state_block *blocks, uint32_t count)
{
	check(count >= 1 && count <= PIPELINE_FETCH_BLOCKS);
	check(s->next - s->first < PIPELINE_FETCHES_MAX);
	if (s->awaited == 0)
		s->heard_ns = now_ns;
	s->awaited += count;
	struct pipeline_fetch *f = fetch_at(s, s->next);
	f->sent_ns = now_ns;
	f->waiting = UINT32_MAX >> (32 - count);
	f->window = s->window;
	f->count = (uint8_t)count;
	f->answered = false;
	f->limited = s->starting
			 ? s->window < s->trip_ns / MILLISECOND_NS * 2 * PIPELINE_BLOCKS_PER_MS
			 : 4 * s->awaited >= 3 * s->window;
	f->limited &= count == PIPELINE_FETCH_BLOCKS;
	memcpy(f->blocks, blocks, count * sizeof(*blocks));
	uint64_t gap_ns = count * s->trip_ns / s->window;
	uint64_t least_ns = count * MILLISECOND_NS / PIPELINE_BLOCKS_PER_MS;
	gap_ns = gap_ns > least_ns ? gap_ns : least_ns;
	if (s->send_ns + SENDS_BUNCHED * least_ns < now_ns)
		s->send_ns = now_ns - SENDS_BUNCHED * least_ns;
	s->send_ns += gap_ns;
	return s->next++;
}

struct pipeline_fetch *
pipeline_find(struct pipeline *s, uint64_t number)
{
	return number >= s->flying && number < s->next ? fetch_at(s, number) : NULL;
}

/* Once in a round trip: what was sent before the last reduction tells nothing of its effect. */
static void
window_reduce(struct pipeline *s, uint64_t number, uint64_t window)
{
	if (number < s->reduced)
		return;
	if (window < s->window)
		s->window = window > WINDOW_MIN ? (uint32_t)window : WINDOW_MIN;
	s->congested = fetch_at(s, number)->window;
	s->reduced = s->next;
	s->starting = false;
}

/* The first answer to a fetch took so long. */
static void
window_adapt(struct pipeline *s, uint64_t number, uint64_t took_ns)
{
	const struct pipeline_fetch *f = fetch_at(s, number);
	s->trip_ns = took_ns < s->trip_ns ? took_ns : s->trip_ns;
	uint64_t delay_ns = took_ns - s->trip_ns;
	/* A window that doubles overshoots for another round trip, so it stops at less. */
	uint64_t most_ns = s->starting ? target_ns(s) / 2 : target_ns(s);
	if (delay_ns > most_ns) {
		uint64_t fitting = f->window * s->trip_ns / took_ns;
		if (s->delayed++ == 0)
			s->delayed_ns = s->heard_ns;
		/* What has waited for a stalled core comes all at once. A queue lasts. */
		if (s->delayed >= DELAYED_MIN && s->heard_ns - s->delayed_ns >= most_ns)
			window_reduce(s, number, fitting > f->window / 2 ? fitting : f->window / 2);
		return;
	}
	s->delayed = 0;
	if (!f->limited || number < s->reduced)
		return;
	bool near =
	    4ull * s->window > 3ull * s->congested && 4ull * s->window < 5ull * s->congested;
	uint64_t part = near ? GROWTH_PART_NEAR : GROWTH_PART;
	uint64_t more = f->count;
	if (!s->starting)
		more = (more * (most_ns - delay_ns) / most_ns + part - 1) / part;
	s->window = s->window + more < WINDOW_MAX ? s->window + (uint32_t)more : WINDOW_MAX;
}

/* Gives up the oldest fetches that later ones have overtaken. */
static void
losses_detect(struct pipeline *s)
{
	for (; s->flying < s->next; s->flying++) {
		const struct pipeline_fetch *f = fetch_at(s, s->flying);
		uint32_t missing = (uint32_t)__builtin_popcount(f->waiting);
		if (missing > 0 && f->sent_ns + target_ns(s) >= s->answered_ns)
			break;
		uint32_t lost = (missing + s->blocks_per_message - 1) / s->blocks_per_message;
		s->awaited -= missing;
		s->losses += (lost < LOSSES_PER_FETCH ? lost : LOSSES_PER_FETCH) * LOSS_WEIGHT;
		s->losses -= s->losses < f->count ? s->losses : f->count;
		if (s->losses > LOSSES_MAX) {
			window_reduce(s, s->flying, f->window * 2ull / 3);
			s->losses = 0;
		}
	}
	trim(s);
}

void
pipeline_receive(struct pipeline *s, uint64_t now_ns, uint64_t number, uint32_t mask)
{
	struct pipeline_fetch *f = pipeline_find(s, number);
	check(f != NULL);
	check(mask != 0 && (mask & ~f->waiting) == 0);
	f->waiting &= ~mask;
	s->awaited -= (uint32_t)__builtin_popcount(mask);
	s->heard_ns = now_ns;
	if (!f->answered)
		window_adapt(s, number, now_ns - f->sent_ns);
	f->answered = true;
	s->answered_ns = f->sent_ns > s->answered_ns ? f->sent_ns : s->answered_ns;
	losses_detect(s);
}

/* A source that trickles gains no more than four such silences for its oldest fetch. */
uint64_t
pipeline_expiry_ns(const struct pipeline *s)
{
	if (s->awaited == 0)
		return UINT64_MAX;
	uint64_t silence_ns = SILENCE_NS_MIN + 3 * s->trip_ns;
	uint64_t last_ns = s->fetches[s->flying % PIPELINE_FETCHES_MAX].sent_ns + 3 * silence_ns;
	return (s->heard_ns < last_ns ? s->heard_ns : last_ns) + silence_ns;
}

uint32_t
pipeline_take_lost(struct pipeline *s, struct state_block *blocks, uint32_t capacity)
{
	uint32_t count = 0;
	while (pipeline_has_lost(s) && count < capacity) {
		struct pipeline_fetch *f = fetch_at(s, s->first);
		blocks[count++] = f->blocks[__builtin_ctz(f->waiting)];
		f->waiting &= f->waiting - 1;
		trim(s);
	}
	return count;
}

uint64_t
pipeline_unhedged_ns(const struct pipeline *s)
{
	return s->hedged < s->next ? s->fetches[s->hedged % PIPELINE_FETCHES_MAX].sent_ns
				   : UINT64_MAX;
}

uint32_t
pipeline_hedge(struct pipeline *s, uint64_t sent_ns, struct state_block *blocks)
{
	uint32_t count = 0;
	while (pipeline_unhedged_ns(s) <= sent_ns) {
		const struct pipeline_fetch *f = fetch_at(s, s->hedged);
		if (count + (uint32_t)__builtin_popcount(f->waiting) > PIPELINE_FETCH_BLOCKS)
			break;
		for (uint32_t bits = f->waiting; bits != 0; bits &= bits - 1)
			blocks[count++] = f->blocks[__builtin_ctz(bits)];
		s->hedged++;
		trim(s);
	}
	return count;
}
