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
	VIEWS_HURRIED = 8,    /* from here on the primary hurries to a checkpoint */
	VIEWS_FREE = 32,      /* from here on the timeout doubles with every second view */
	VIEWS_FUTILE = 96,    /* from here on that of a view without a primary doubles, too */
	VIEWS_FOLLOWED = 104, /* from here on it pauses between VIEW-CHANGEs */
	PAUSE_MARGIN = 3,     /* doublings by which views outlast such a pause */
	DOUBLINGS_MAX = 40,
};
static_assert(3 * (VIEWS_FOLLOWED + DOUBLINGS_MAX) + 2 * SLACK < MINBFT_SPARE, "views have room");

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
	       s->base.slot + r->interval < r->checkpoints.stable && RULE(MINBFT_STALE_TRACKS);
}

bool
minbft_budget_bars(const struct minbft *r, uint32_t who)
{
	return minbft_budget_is_overdrawn(r, who) && minbft_active(r) &&
	       who != minbft_primary(r, r->said.view) &&
	       !set_has(minbft_log_members(r, r->said.view), who);
}

/* A replica's VIEW-CHANGEs that no checkpoint covers, although one of this view could. */
static uint32_t
changes_count(const struct minbft *r, uint32_t who)
{
	const struct stream *s = &r->streams[who];
	uint32_t count = 0;
	for (uint64_t c = s->base.counter + 1; c <= s->at.counter; c++) {
		const struct entry *e = minbft_stream_find(r, who, c);
		count += e != NULL && e->said.header.type == MINBFT_VIEW_CHANGE &&
			 e->said.header.view <= r->said.change;
	}
	return count;
}

/*
 * A replica follows f + 1 others without a timer. Their timeouts need not grow, if checkpoints
 * cover them or they take turns. So in the end it skips views for so many doublings of the timeout.
 */
static uint32_t
pause_doublings(const struct minbft *r, uint32_t who)
{
	uint32_t count = RULE(MINBFT_VIEWS_UNBUDGETED) ? changes_count(r, who) : 0;
	return count > VIEWS_FOLLOWED ? min_u32(count - VIEWS_FOLLOWED, DOUBLINGS_MAX) : 0;
}

bool
minbft_budget_allows_change(const struct minbft *r)
{
	uint32_t doublings = pause_doublings(r, r->me.config.self);
	return doublings == 0 || r->me.now_ns - r->left_ns >= minbft_budget_wait_ns(r, doublings);
}

/* Views grow until they outlast each peer's pause. They do so slowly, as a liar can feign one. */
void
minbft_budget_on_change(struct minbft *r)
{
	r->patience = 0;
	for (replica_set left = member_others(&r->me); left != 0; left &= left - 1) {
		struct peer *p = &r->peers[set_first(left)];
		uint32_t pause = pause_doublings(r, set_first(left));
		uint64_t due_ns = timer_doubled(r->me.config.view_timeout_ns, p->patience);
		bool grows = p->patience == 0 || r->me.now_ns - p->patient_ns >= due_ns;
		if (grows)
			p->patient_ns = r->me.now_ns;
		p->patience = pause != 0 ? min_u32(p->patience + grows, pause + PAUSE_MARGIN) : 0;
		r->patience = max_u32(r->patience, p->patience);
	}
	r->left_ns = r->me.now_ns;
	if (r->strained_ns == 0 || changes_count(r, r->me.config.self) <= VIEWS_FREE)
		r->strained_ns = r->me.now_ns;
}

/* Views that were futile, or that others ended, were counted without being waited for. */
uint64_t
minbft_budget_wait_ns(const struct minbft *r, uint32_t doublings)
{
	uint64_t plain_ns = r->me.config.view_timeout_ns;
	uint64_t most_ns = max_u64(r->left_ns - r->strained_ns,
	    timer_doubled(plain_ns, max_u32(r->patience, BACKOFF_DOUBLINGS_MAX)));
	/* A restart forgets how long they have taken, but the pauses were waited for. */
	if (doublings > BACKOFF_DOUBLINGS_MAX)
		most_ns = max_u64(
		    most_ns, timer_doubled(plain_ns, pause_doublings(r, r->me.config.self)));
	return min_u64(timer_doubled(plain_ns, doublings), most_ns);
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
	uint32_t doublings = max_u32(r->patience, prompt ? excess : excess / 2);
	return doublings < DOUBLINGS_MAX ? doublings : DOUBLINGS_MAX;
}
