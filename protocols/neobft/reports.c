/* SPDX-License-Identifier: Apache-2.0 */
/* See reports.h. */
#include "protocols/neobft/reports.h"

#include "engine/api/batch.h"
#include "engine/api/quorum.h"

/* The highest value that `count` reporters reach. */
static int64_t
highest(const struct neobft_reports *reports, const int64_t *values, uint32_t count)
{
	int64_t best = INT64_MIN;
	for (uint64_t each = reports->reporters; each != 0; each &= each - 1) {
		int64_t value = values[__builtin_ctzll(each)];
		uint32_t reach = 0;
		for (uint64_t rest = reports->reporters; rest != 0 && value > best;
		     rest &= rest - 1)
			reach += values[__builtin_ctzll(rest)] >= value;
		if (reach >= count)
			best = value;
	}
	return best;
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
	    [NEOBFT_BATCH_SIZE] = ping.batch_size_max,
	    [NEOBFT_BATCH_COUNT] = ping.batch_count_max,
	    [NEOBFT_CLIENT_SLOTS] = ping.slots_count,
	};
	reports->pulses[h->sender] = ping.pulses;
	reports->reporters |= 1ull << h->sender;
	reports->known = quorum_count(reports->reporters) > 2 * faults;
	for (uint32_t i = 0; i < NEOBFT_REPORTED_COUNT; i++) {
		reports->values[i][h->sender] = values[i];
		reports->agreed[i] = highest(reports, reports->values[i], quorum_weak(faults));
	}
}

uint64_t
neobft_reports_time_us(const struct neobft_reports *reports, const struct event *event)
{
	int64_t now_us = (int64_t)(event->now_ns / 1000);
	int64_t own_us = (int64_t)event->wall_us;
	check(reports->known);
	/* Delays only widen this interval, so they never overrule a correct clock. */
	if (own_us >= reports->agreed[NEOBFT_CLOCK_MIN] - BATCH_TIME_AHEAD_US &&
	    own_us <= now_us + reports->agreed[NEOBFT_OFFSET_MAX] + BATCH_TIME_AHEAD_US)
		return event->wall_us;
	return (uint64_t)(now_us + reports->agreed[NEOBFT_OFFSET_MIN]);
}
