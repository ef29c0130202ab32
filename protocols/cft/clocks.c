/* SPDX-License-Identifier: Apache-2.0 */
/* See clocks.h. */
#include "protocols/cft/clocks.h"

#include "engine/api/quorum.h"
#include "protocols/common/mutant.h"

enum {
	AGREE_US = 750000, /* clocks this close confirm each other */
	STALE_US = 250000, /* a local step or a round trip this long makes a reading doubtful */
	DRIFT_US = 50000,  /* a local step this long calls for a new probe */
	PROBE_NS = 1000000000,
	FRESH_PROBES = 4, /* periods for which a reading shows that its replica answers */
	KEEP_PROBES = 8,  /* periods for which a precise reading is preferred to a slow one */
	OLD_PROBES = 16,  /* periods after which a reading is forgotten */
	SLEW_US = 200,	  /* how far the monotonic clock may drift per period */
	RETRIES_PER_TIMEOUT = 16,
	TIES_PER_TIMEOUT = 4,
};

static uint64_t
distance(uint64_t a, uint64_t b)
{
	return a - b < b - a ? a - b : b - a;
}

/* After a local step it is unknown whether the wall clock or the monotonic one has jumped. */
static void
forget(struct clocks *c)
{
	for (uint32_t i = 0; i < c->config->replicas_count; i++) {
		const struct clocks_reading *r = &c->readings[i];
		uint64_t age_ns = c->now_ns - r->sent_ns - r->round_trip_us * 1000;
		if (age_ns >= (uint64_t)OLD_PROBES * PROBE_NS ||
		    distance(r->own_offset_us, c->offset_us) > STALE_US)
			c->known &= ~replica_bit(i);
	}
}

/* The replicas whose clocks may be near `offset_us`. If `strict`, a long delay is no excuse. */
static replica_set
agreeing(const struct clocks *c, uint64_t offset_us, bool strict)
{
	replica_set replicas = 0;
	for (replica_set each = c->known; each != 0; each &= each - 1) {
		const struct clocks_reading *r = &c->readings[set_first(each)];
		bool doubtful = strict && r->round_trip_us > STALE_US;
		uint64_t error_us = (doubtful ? STALE_US : r->round_trip_us) / 2;
		if (distance(r->offset_us + error_us, offset_us) <= AGREE_US + error_us)
			replicas |= each & -each;
	}
	return replicas;
}

/* A sequencer's clock has no vote, for it may be that of a replica's host. */
static bool
own_clock_votes(const struct clocks *c)
{
	return c->config->self < c->config->replicas_count;
}

/* Relative to the local clock. The lower median: expiry cannot be undone. */
static uint64_t
median_us(const struct clocks *c, replica_set replicas, bool with_own)
{
	int64_t sorted[BFT_REPLICAS_MAX + 1] = {0};
	uint32_t count = with_own || replicas == 0;
	for (; replicas != 0; replicas &= replicas - 1) {
		int64_t us = (int64_t)(c->readings[set_first(replicas)].offset_us - c->offset_us);
		uint32_t at = count++;
		for (; at > 0 && sorted[at - 1] > us; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = us;
	}
	return (uint64_t)sorted[(count - 1) / 2];
}

/* Only a majority confirms a time, and only that makes a clock steady again. */
static void
confirm(struct clocks *c)
{
	uint64_t offset_us = c->offset_us + c->correction_us;
	replica_set replicas = agreeing(c, offset_us, true);
	bool own = c->correction_us == 0;
	if (quorum_count(replicas) + (own && own_clock_votes(c)) <= c->config->replicas_count / 2u)
		return;
	c->confirmed_us = offset_us;
	c->steady = replicas;
	c->own_steady = own;
}

static void
report(struct clocks *c, bool disagrees, struct outbox *out)
{
	const char *text =
	    "this host's clock is %lu ms ahead of the other replicas': uses their time";
	if (disagrees == c->disagrees)
		return;
	if (!disagrees)
		text = "this host's clock agrees with the other replicas' again";
	else if (c->correction_us == 0)
		text = "the replicas' clocks disagree and no majority decides: uses this host's";
	else if ((int64_t)c->correction_us > 0)
		text = "this host's clock is %lu ms behind the other replicas': uses their time";
	c->disagrees = disagrees;
	outbox_note(out, text, distance(c->correction_us, 0) / 1000, 0, 0);
}

static void
evaluate(struct clocks *c, struct outbox *out)
{
	uint32_t minority = c->config->replicas_count / 2u;
	uint32_t needed = minority + !own_clock_votes(c);
	bool was_right = clocks_own_is_right(c);
	forget(c);
	c->steady &= ~c->known | agreeing(c, c->confirmed_us, false);
	c->own_steady &= distance(c->offset_us, c->confirmed_us) <= STALE_US;
	/* A delay neither refutes the local clock nor confirms it once it was found wrong. */
	replica_set backers = agreeing(c, c->offset_us, c->disagrees);
	bool disagrees = quorum_count(backers) < needed && RULE(CFT_CLOCK_TRUSTED);
	/* A bare majority disagrees. If no other replica answers soon, steady clocks decide. */
	bool tie =
	    disagrees && (own_clock_votes(c) || backers != 0) && quorum_count(c->known) == needed;
	if (!tie)
		c->tie_ns = 0;
	else if (c->tie_ns == 0)
		c->tie_ns = c->now_ns | 1;
	c->settled =
	    !disagrees || (!tie && quorum_count(c->known) > minority) ||
	    (tie && c->now_ns >= c->tie_ns + c->config->view_timeout_ns / TIES_PER_TIMEOUT);
	replica_set steady = c->steady & c->known & ~agreeing(c, c->offset_us, false);
	if (!disagrees || (tie && c->own_steady))
		c->correction_us = 0;
	else if (tie && steady != 0)
		c->correction_us = median_us(c, steady, false);
	else
		c->correction_us = median_us(c, c->known, own_clock_votes(c));
	confirm(c);
	c->lapsed |= was_right && !clocks_own_is_right(c);
	if (c->settled)
		report(c, disagrees, out);
}

void
clocks_update(struct clocks *c, const struct event *event, struct outbox *out)
{
	uint64_t offset_us = event->wall_us - event->now_ns / 1000;
	c->now_ns = event->now_ns;
	if (c->settled && distance(offset_us, c->offset_us) <= DRIFT_US)
		return;
	if (distance(offset_us, c->offset_us) > STALE_US)
		c->stepped_ns = c->now_ns;
	c->offset_us = offset_us;
	/* A pause raises all offsets alike, though no wall clock has moved. */
	c->confirmed_us += event->paused_ns / 1000 - c->paused_us;
	c->paused_us = event->paused_ns / 1000;
	evaluate(c, out);
	uint64_t retry_ns = c->now_ns + c->config->view_timeout_ns / RETRIES_PER_TIMEOUT;
	if (distance(offset_us, c->probe_offset_us) > DRIFT_US)
		c->probe_ns = 0;
	else if (!c->settled && retry_ns < c->probe_ns)
		c->probe_ns = retry_ns;
}

bool
clocks_are_scarce(const struct clocks *c)
{
	uint32_t count = own_clock_votes(c);
	for (replica_set each = c->known; each != 0; each &= each - 1) {
		uint64_t age_ns = c->now_ns - c->readings[set_first(each)].sent_ns;
		count += age_ns < (uint64_t)FRESH_PROBES * PROBE_NS;
	}
	return count <= c->config->replicas_count / 2u;
}

void
clocks_resume(struct clocks *c)
{
	forget(c);
	c->steady &= c->known;
	c->probe_ns = 0;
	c->settled = false;
}

void
clocks_probed(struct clocks *c)
{
	int64_t drift_us = (int64_t)(c->offset_us + c->correction_us - c->confirmed_us);
	if (c->settled)
		c->confirmed_us += (uint64_t)(drift_us > 0 ? SLEW_US : -SLEW_US);
	c->probe_offset_us = c->offset_us;
	c->probe_ns =
	    c->now_ns + (c->settled ? PROBE_NS : c->config->view_timeout_ns / RETRIES_PER_TIMEOUT);
}

void
clocks_take(struct clocks *c, const struct event *event, uint32_t replica,
    const struct clocks_answer *answer, struct outbox *out)
{
	check(replica < c->config->replicas_count);
	struct clocks_reading *r = &c->readings[replica];
	if (answer->nonce != c->config->nonce || answer->sent_ns > event->now_ns ||
	    answer->sent_ns <= r->sent_ns)
		return;
	clocks_update(c, event, out);
	if (answer->sent_ns < c->stepped_ns)
		return;
	uint64_t round_trip_us = (c->now_ns - answer->sent_ns) / 1000;
	bool recent =
	    set_has(c->known, replica) && c->now_ns - r->sent_ns < (uint64_t)KEEP_PROBES * PROBE_NS;
	if (round_trip_us > STALE_US && round_trip_us > r->round_trip_us && recent)
		return;
	*r = (struct clocks_reading){
	    .offset_us = answer->wall_us - c->now_ns / 1000,
	    .own_offset_us = c->offset_us,
	    .round_trip_us = round_trip_us,
	    .sent_ns = answer->sent_ns,
	};
	c->known |= replica_bit(replica);
	evaluate(c, out);
}
