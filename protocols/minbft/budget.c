/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Every replica stores all messages that no stable checkpoint covers, so a replica can only use a
 * bounded number of counter values between checkpoints. One that ran out could not even change the
 * view. This file limits each way of spending them; docs/protocols/minbft.md has the table. The
 * rules only withhold messages, so safety does not depend on them. One core.
 */
#include "protocols/minbft/replica.h"

enum {
	SLACK = 64, /* values, beyond what normal operation needs */
	/* Failed views, which cost up to three values each. */
	VIEWS_HURRIED = 8, /* from here on the primary hurries to a checkpoint */
	VIEWS_FREE = 32,   /* from here on the timeout doubles with every second view */
	VIEWS_FUTILE = 96, /* from here on that of a view without a primary doubles, too */
	DOUBLINGS_MAX = 40,
};
static_assert(3 * (VIEWS_FUTILE + DOUBLINGS_MAX) + 2 * SLACK < MINBFT_SPARE, "views have room");

/* (3 + f)K while unheard or ignored, K for undecided batches, and 2K to reach a checkpoint. */
uint64_t
minbft_budget_size(const struct protocol_config *config)
{
	return (6ull + config->faults) * config->checkpoint_interval + MINBFT_SPARE;
}

static uint64_t
spent(const struct minbft *r)
{
	uint64_t covered = r->streams[r->me.config.self].base.counter;
	return r->said.counter > covered ? r->said.counter - covered : 0;
}

bool
minbft_budget_is_heard(const struct minbft *r)
{
	uint64_t unread_max = 3 * r->interval + SLACK;
	uint32_t readers = 0;
	if (spent(r) <= unread_max)
		return true;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		readers += r->peers[i].acknowledged >= r->said.counter - unread_max;
	return readers >= r->me.config.faults;
}

bool
minbft_budget_is_freed(const struct minbft *r, const struct track *own)
{
	return own->counter + 2 * r->interval + SLACK >= r->said.counter ||
	       !RULE(MINBFT_STALE_TRACKS);
}

/*
 * A liar may propose every checkpoint, and ignore this replica in each. But what a view decides is
 * in all later logs, and their checkpoints must cover its members: minbft_log_covers_members().
 */
bool
minbft_budget_is_overdrawn(const struct minbft *r, uint32_t who)
{
	const struct stream *s = &r->streams[who];
	return s->at.counter - s->base.counter > (3 + r->me.config.faults) * r->interval + SLACK &&
	       s->base.slot + r->interval < r->checkpoints.stable;
}

bool
minbft_budget_bars(const struct minbft *r, uint32_t who)
{
	return minbft_budget_is_overdrawn(r, who) && minbft_active(r) &&
	       who != minbft_primary(r, r->said.view) &&
	       !set_has(minbft_log_members(r, r->said.view), who);
}

/* The others' timeouts do not grow while checkpoints cover them, so this replica skips views. */
bool
minbft_budget_allows_change(const struct minbft *r)
{
	uint32_t count = r->views_failed + r->views_ignored;
	if (r->views_ignored < VIEWS_HURRIED || count <= VIEWS_FUTILE)
		return true;
	uint32_t doublings = min_u32(count - VIEWS_FUTILE, DOUBLINGS_MAX);
	return r->me.now_ns - r->left_ns >= timer_doubled(r->me.config.view_timeout_ns, doublings);
}

bool
minbft_budget_allows(const struct minbft *r, uint64_t seq)
{
	if (minbft_budget_bars(r, r->me.config.self))
		return false;
	return seq <= r->committed + 1 ||
	       spent(r) + r->checkpoints.stable <= r->committed + r->interval + SLACK;
}

bool
minbft_budget_is_low(const struct minbft *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		uint64_t ample = s->base.counter + 2 * r->interval + SLACK;
		if (s->at.counter > ample && minbft_stream_coverable(r, i).counter > ample)
			return true;
	}
	return r->views_failed >= VIEWS_HURRIED;
}

bool
minbft_budget_affords_futility(const struct minbft *r)
{
	return r->views_failed < VIEWS_HURRIED || !RULE(MINBFT_VIEWS_UNBUDGETED);
}

bool
minbft_budget_is_strained(const struct minbft *r)
{
	return r->said.change >= r->floor + VIEWS_FREE;
}

uint32_t
minbft_budget_doublings(const struct minbft *r)
{
	if (!RULE(MINBFT_VIEWS_UNBUDGETED))
		return 0;
	bool mended =
	    r->probes_pass && r->views_failed <= r->views_blocked + r->me.config.faults + 1;
	bool prompt = r->futile || mended;
	uint32_t allowed = prompt ? VIEWS_FUTILE : VIEWS_FREE;
	uint32_t excess = r->views_failed > allowed ? r->views_failed - allowed : 0;
	uint32_t doublings = prompt ? excess : excess / 2;
	return doublings < DOUBLINGS_MAX ? doublings : DOUBLINGS_MAX;
}
