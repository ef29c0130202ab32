/* SPDX-License-Identifier: Apache-2.0 */
/* See roster.h. One core. */
#include "engine/net/roster.h"

#include "engine/api/quorum.h"
#include "engine/base/check.h"

/* A history that starts anew skips so many runs: more than any silent peer is ahead. */
enum { RUNS_SKIPPED = 1 << 16 };

void
roster_init(
    struct roster *r, const struct roster_config *config, const struct roster_record *record)
{
	check(config->nonce != 0);
	check(config->self < config->replicas_count);
	*r = (struct roster){.config = *config, .record = *record, .stored = *record};
	if (record->flags & ROSTER_DIVERGED)
		r->phase = ROSTER_CONFLICT;
}

static uint64_t
others(const struct roster *r)
{
	check(r->config.replicas_count > 0);
	return quorum_everybody(r->config.replicas_count) & ~(1ull << r->config.self);
}

/* The peers whose answer to this process has all of these flags. */
static uint64_t
flagged(const struct roster *r, uint32_t flags)
{
	uint64_t set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++) {
		if (r->words[i].echo == r->config.nonce && (r->words[i].flags & flags) == flags)
			set |= 1ull << i;
	}
	return set;
}

static uint64_t
in_phase(const struct roster *r, enum roster_phase phase)
{
	uint64_t set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++)
		set |= (uint64_t)(r->words[i].phase == phase) << i;
	return set & flagged(r, 0);
}

uint64_t
roster_heard(const struct roster *r, uint64_t now_ns)
{
	uint64_t set = 0;
	for (uint32_t i = 0; i < r->config.replicas_count; i++)
		set |= (uint64_t)(now_ns - r->heard_ns[i] < ROSTER_SILENT_NS) << i;
	return set & flagged(r, 0);
}

uint64_t
roster_voters(const struct roster *r, uint64_t now_ns)
{
	return roster_heard(r, now_ns) & in_phase(r, ROSTER_ADMITTED) & ~flagged(r, ROSTER_LOST) &
	       ~flagged(r, ROSTER_FORGETS);
}

/* Has the peer had more than it shows now? */
static bool
objects(const struct roster *r, uint32_t peer)
{
	const struct roster_word *w = &r->words[peer];
	const struct roster_run *known = &r->record.peers[peer];
	if (w->flags & ROSTER_EMPTY)
		return (r->record.ran >> peer & 1) != 0;
	if (!r->config.durable || known->number == 0 || (w->flags & ROSTER_UNKNOWN) ||
	    r->phase == ROSTER_CONFLICT)
		return false;
	if (w->history.runs < known->number)
		return true;
	if (w->history.runs - known->number >= ROSTER_HISTORY)
		return false;
	if (w->history.nonces[known->number % ROSTER_HISTORY] != known->nonce)
		return true;
	/* A copy taken during its last run. */
	return w->history.runs == known->number && w->nonce != known->nonce &&
	       !(w->flags & ROSTER_LOST) && w->written < known->written;
}

/* Is the peer a process that was given up for dead? Where replicas may lie, it is one of the f. */
static bool
is_replaced(const struct roster *r, uint32_t peer)
{
	return r->config.liars == 0 && r->words[peer].nonce == r->record.replaced[peer] &&
	       objects(r, peer);
}

void
roster_take(struct roster *r, uint32_t peer, const struct roster_word *word, uint64_t now_ns)
{
	check(others(r) >> peer & 1);
	r->words[peer] = *word;
	r->heard_ns[peer] = now_ns;
	if (word->echo == r->config.nonce && (word->flags & ROSTER_REPLACED) &&
	    r->config.liars == 0)
		r->phase = ROSTER_CONFLICT;
	bool registers = word->history.nonces[word->history.runs % ROSTER_HISTORY] == word->nonce;
	if (word->echo != r->config.nonce || !registers || r->phase == ROSTER_CONFLICT)
		return;
	if (objects(r, peer)) {
		if (word->phase != ROSTER_ADMITTED || is_replaced(r, peer))
			return;
		/* Where replicas may lie, one that runs on an old copy is just one of the f. */
		if (r->config.liars == 0) {
			r->phase = ROSTER_CONFLICT;
			r->record.flags |= ROSTER_DIVERGED;
			r->dirty = true;
			return;
		}
	}
	if (word->history.runs >= r->record.peers[peer].number + RUNS_SKIPPED)
		r->record.replaced[peer] = r->record.peers[peer].nonce;
	r->dirty |= r->record.peers[peer].nonce != word->nonce;
	r->record.peers[peer] = (struct roster_run){word->history.runs, word->nonce, word->written};
	r->record.ran |= 1ull << peer;
}

struct roster_word
roster_word(const struct roster *r, uint32_t peer)
{
	uint64_t nonce = r->words[peer].nonce;
	return (struct roster_word){
	    .nonce = r->config.nonce,
	    .echo = nonce,
	    .flags = (uint32_t)r->stored.flags | (r->lost ? ROSTER_LOST : 0u) |
		     (flagged(r, 0) == others(r) ? ROSTER_HEARD_ALL : 0u) |
		     (objects(r, peer) ? ROSTER_OBJECTS : 0u) |
		     (is_replaced(r, peer) ? ROSTER_REPLACED : 0u) |
		     (r->stored.peers[peer].nonce == nonce ? ROSTER_RECORDED : 0u),
	    .phase = (uint16_t)r->phase,
	    .history = r->stored.history,
	    .written = r->written,
	    .position = r->position,
	    .ran = r->record.ran,
	    .your_runs = r->record.peers[peer].number,
	};
}

/* The highest number of our runs that a correct replica knows of. */
static uint64_t
runs_known(const struct roster *r)
{
	uint64_t highest = r->record.history.runs;
	for (uint32_t i = 0; i < r->config.replicas_count; i++) {
		uint32_t count = 0;
		for (uint32_t k = 0; k < r->config.replicas_count; k++)
			count += r->words[k].your_runs >= r->words[i].your_runs;
		if (count > r->config.liars && r->words[i].your_runs > highest)
			highest = r->words[i].your_runs;
	}
	return highest;
}

static void
run_begin(struct roster *r)
{
	struct roster_history *h = &r->record.history;
	if (r->phase == ROSTER_OUTDATED || (r->record.flags & ROSTER_UNKNOWN)) {
		h->runs = runs_known(r) + RUNS_SKIPPED;
		r->record.ran = others(r);
	}
	h->nonces[++h->runs % ROSTER_HISTORY] = r->config.nonce;
	r->record.flags &= ROSTER_FORGETS;
	r->dirty = true;
	r->phase = ROSTER_REGISTERING;
}

/* Do the answers at hand allow it to go on with what it has? */
static bool
is_vouched(const struct roster *r, uint64_t heard)
{
	const struct roster_config *c = &r->config;
	uint64_t vouch = heard & ~flagged(r, ROSTER_OBJECTS) & ~in_phase(r, ROSTER_OUTDATED) &
			 ~in_phase(r, ROSTER_CONFLICT);
	uint64_t ran = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		if (objects(r, i))
			vouch &= ~(1ull << i);
		if (vouch >> i & 1)
			ran |= r->words[i].ran;
	}
	if ((r->record.flags & ROSTER_COPIED) && heard != others(r) &&
	    quorum_count(heard) + c->quorum <= c->replicas_count)
		return false;
	if (!(r->record.flags & ROSTER_EMPTY))
		return quorum_count(vouch & ~flagged(r, ROSTER_EMPTY)) + 1 >= c->quorum;
	/*
	 * A replica that never started is one of the f, so a quorum may begin: if it
	 * meets every quorum that could have recorded us, or knows of no replica beyond itself.
	 */
	return quorum_count(vouch) + 1 >= c->quorum &&
	       (c->witnessed || quorum_count(vouch) + c->quorum > c->replicas_count ||
		   (ran & ~vouch) == 0);
}

static void
asking_step(struct roster *r, uint64_t now_ns)
{
	uint64_t heard = roster_heard(r, now_ns);
	bool creates = r->config.durable && (r->record.flags & ROSTER_EMPTY);
	uint32_t ignored = creates ? 0 : r->config.liars;
	if (quorum_count(flagged(r, ROSTER_OBJECTS)) > ignored || r->damaged ||
	    (r->lost && !r->config.durable)) {
		r->phase = ROSTER_OUTDATED;
		return;
	}
	if (!is_vouched(r, heard)) {
		r->enough_ns = 0;
		return;
	}
	if (r->enough_ns == 0)
		r->enough_ns = now_ns;
	uint64_t grace_ns =
	    (creates ? ROSTER_FOUNDING_NS : ROSTER_GRACE_NS) + 2 * r->config.round_trip_ns;
	bool doubts = heard != others(r) && !r->config.witnessed;
	if (doubts && now_ns - r->enough_ns < grace_ns)
		return;
	r->presumed_new = creates && doubts;
	run_begin(r);
}

/*
 * All replicas are here and no quorum is current: backups were restored, and nothing newer exists.
 * Old copies go on, the most advanced first, until there is exactly one quorum. Every view then
 * includes all its members, and since the copies stem from one history, the newest log among them
 * contains what any of them has committed.
 */
static bool
completes_quorum(const struct roster *r, uint64_t now_ns)
{
	const struct roster_config *c = &r->config;
	uint64_t outdated = in_phase(r, ROSTER_OUTDATED);
	uint64_t copies = roster_heard(r, now_ns) & flagged(r, ROSTER_HEARD_ALL) &
			  ~flagged(r, ROSTER_EMPTY) & ~flagged(r, ROSTER_LOST) &
			  ~in_phase(r, ROSTER_CONFLICT);
	if (!c->merges || r->lost || (r->record.flags & ROSTER_EMPTY) || copies != others(r) ||
	    quorum_count(copies & ~outdated) >= c->quorum)
		return false;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		uint64_t position = r->words[i].position;
		if ((outdated >> i & 1) &&
		    (position > r->position || (position == r->position && i < c->self)))
			return false;
	}
	return true;
}

static void
outdated_step(struct roster *r, uint64_t now_ns)
{
	if (!r->config.durable || quorum_count(roster_voters(r, now_ns)) >= r->config.quorum) {
		r->record.flags |= ROSTER_FORGETS;
		run_begin(r);
	} else if (completes_quorum(r, now_ns)) {
		r->restored = true;
		run_begin(r);
	}
}

void
roster_step(struct roster *r, uint64_t now_ns)
{
	if (r->phase == ROSTER_ASKING)
		asking_step(r, now_ns);
	else if (r->phase == ROSTER_OUTDATED)
		outdated_step(r, now_ns);
	else if (r->phase == ROSTER_REGISTERING &&
		 r->stored.history.runs == r->record.history.runs &&
		 quorum_count(flagged(r, ROSTER_RECORDED)) + 1 >= r->config.quorum)
		r->phase = ROSTER_ADMITTED;
}
