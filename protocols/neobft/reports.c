/* SPDX-License-Identifier: Apache-2.0 */
/* See reports.h. */
#include "protocols/neobft/reports.h"

#include "engine/api/batch.h"
#include "engine/api/quorum.h"

enum { STEP_US = 250000 }; /* the local clocks have moved this far apart: one was stepped */

static int64_t
own_offset_us(const struct event *event)
{
	return (int64_t)(event->wall_us - event->now_ns / 1000);
}

/* The highest value that `count` of the mask's replicas reach. */
static int64_t
highest(replica_set replicas, const int64_t *values, uint32_t count)
{
	int64_t best = INT64_MIN;
	for (replica_set each = replicas; each != 0; each &= each - 1) {
		int64_t value = values[set_first(each)];
		uint32_t reach = 0;
		for (replica_set rest = replicas; rest != 0 && value > best; rest &= rest - 1)
			reach += values[set_first(rest)] >= value;
		if (reach >= count)
			best = value;
	}
	return best;
}

/* A clock reading is extrapolated by the monotonic clock, which may be the one that has jumped. */
static replica_set
fresh(const struct neobft_reports *reports, const struct event *event)
{
	replica_set replicas = 0;
	for (replica_set each = reports->reporters; each != 0; each &= each - 1) {
		uint64_t moved_us = (uint64_t)own_offset_us(event) -
				    (uint64_t)reports->own_offsets_us[set_first(each)];
		if (moved_us + STEP_US <= 2ull * STEP_US)
			replicas |= each & -each;
	}
	return replicas;
}

static void
agree(struct neobft_reports *reports, uint32_t faults, const struct event *event)
{
	reports->fresh = fresh(reports, event);
	for (uint32_t i = 0; i < NEOBFT_REPORTED_COUNT; i++) {
		replica_set replicas = i <= NEOBFT_OFFSET_MAX ? reports->fresh : reports->reporters;
		reports->agreed[i] = highest(replicas, reports->values[i], quorum_weak(faults));
	}
	int64_t most_us = reports->agreed[reports->ahead ? NEOBFT_OFFSET_MIN : NEOBFT_OFFSET_MAX];
	reports->ahead = quorum_count(reports->fresh) > 2 * faults &&
			 own_offset_us(event) > most_us + BATCH_TIME_AHEAD_US;
}

void
neobft_reports_add(struct neobft_reports *reports, uint32_t faults, const struct event *event)
{
	const struct message_header *h = event->message->header;
	struct ping ping;
	memcpy(&ping, h->digest, sizeof(ping));
	check(h->sender < NEOBFT_REPORTS_MAX);
	if (ping.pulses <= reports->pulses[h->sender] || ping.wall_us > INT64_MAX / 2)
		return;
	const int64_t values[NEOBFT_REPORTED_COUNT] = {
	    [NEOBFT_CLOCK_MIN] = (int64_t)ping.wall_us,
	    [NEOBFT_OFFSET_MIN] = (int64_t)ping.wall_us - (int64_t)(event->now_ns / 1000),
	    [NEOBFT_OFFSET_MAX] = (int64_t)ping.wall_us - (int64_t)(ping.pulses / 1000),
	    [NEOBFT_REQUEST_SIZE] = ping.request_size_max,
	    [NEOBFT_BATCH_SIZE] = ping.batch_size_max & ~(uint32_t)NEOBFT_PING_FLAGS,
	    [NEOBFT_OUTLINES] = ping.batch_size_max & NEOBFT_PING_OUTLINES,
	    [NEOBFT_BATCH_COUNT] = ping.batch_count_max,
	    [NEOBFT_CLIENT_SLOTS] = ping.slots_count,
	};
	reports->former_pulses[h->sender] = reports->pulses[h->sender];
	reports->pulses[h->sender] = ping.pulses;
	reports->reporters |= replica_bit(h->sender);
	reports->pausing &= ~replica_bit(h->sender);
	if ((ping.batch_size_max & NEOBFT_PING_PAUSE) != 0)
		reports->pausing |= replica_bit(h->sender);
	reports->busy &= ~replica_bit(h->sender);
	if ((ping.batch_size_max & NEOBFT_PING_BUSY) != 0)
		reports->busy |= replica_bit(h->sender);
	reports->known = quorum_count(reports->reporters) > 2 * faults;
	reports->own_offsets_us[h->sender] = own_offset_us(event);
	for (uint32_t i = 0; i < NEOBFT_REPORTED_COUNT; i++)
		reports->values[i][h->sender] = values[i];
	agree(reports, faults, event);
}

void
neobft_reports_add_backlog(struct neobft_reports *reports, const struct message_header *h)
{
	struct ping ping;
	memcpy(&ping, h->digest, sizeof(ping));
	check(h->sender < NEOBFT_REPORTS_MAX);
	if (ping.pulses <= reports->backlog_pulses[h->sender] || h->seq > INT64_MAX)
		return;
	reports->backlog_pulses[h->sender] = ping.pulses;
	reports->executed[h->sender] = (int64_t)h->seq;
}

uint64_t
neobft_reports_backlog(const struct neobft_reports *reports, uint32_t quorum)
{
	replica_set behind = 0;
	for (replica_set each = reports->reporters; each != 0; each &= each - 1) {
		uint64_t pulses = reports->backlog_pulses[set_first(each)];
		if (pulses != 0 && pulses >= reports->former_pulses[set_first(each)])
			behind |= each & -each;
	}
	uint32_t count = quorum_count(behind);
	if (count < quorum)
		return UINT64_MAX;
	return (uint64_t)highest(behind, reports->executed, count - quorum + 1) + 1;
}

bool
neobft_reports_time_is_known(
    struct neobft_reports *reports, uint32_t faults, const struct event *event)
{
	if (fresh(reports, event) != reports->fresh)
		agree(reports, faults, event);
	return quorum_count(reports->fresh) > 2 * faults;
}

uint64_t
neobft_reports_time_us(const struct neobft_reports *reports, const struct event *event)
{
	int64_t now_us = (int64_t)(event->now_ns / 1000);
	int64_t own_us = (int64_t)event->wall_us;
	check(reports->known);
	/* Delays only widen this interval, so they never overrule a correct clock. */
	if (!reports->ahead && own_us >= reports->agreed[NEOBFT_CLOCK_MIN] - BATCH_TIME_AHEAD_US &&
	    own_us <= now_us + reports->agreed[NEOBFT_OFFSET_MAX] + BATCH_TIME_AHEAD_US)
		return event->wall_us;
	return (uint64_t)(now_us + reports->agreed[NEOBFT_OFFSET_MIN]);
}
