/* SPDX-License-Identifier: Apache-2.0 */
/* engine/api/timestamps.h: a restarted client begins above its former runs, whatever was forged. */
#include "engine/api/timestamps.h"

#include "engine/base/random.h"
#include "tests/support/unit.h"

/* As a client derives it from the time of day in 2027. */
#define DATED (UINT64_C(1800000000000000) << 12)

/* What replay finds in a record with one request. */
static uint64_t
journalled(uint64_t timestamp)
{
	const struct message_header record = {0};
	const struct message_header request = {
	    .type = MESSAGE_REQUEST, .size = sizeof(request), .seq = timestamp};
	const struct message m = {
	    .header = &record, .body = (const uint8_t *)&request, .body_size = sizeof(request)};
	uint64_t highest = 0;
	timestamps_scan(&highest, 1, &m);
	return highest;
}

static void
unexecuted_runs_count(void)
{
	const uint64_t executed[] = {0, DATED, UINT64_C(7) << 61};
	for (size_t i = 0; i < sizeof(executed) / sizeof(executed[0]); i++) {
		uint64_t last = i == 0 ? DATED : executed[i];
		for (uint32_t start = 0; start < 128; start++) {
			last = timestamps_next(last, UINT32_MAX);
			CU_ASSERT_EQUAL(timestamps_used(executed[i], journalled(last)), last);
		}
	}
	CU_ASSERT_EQUAL(timestamps_used(DATED, journalled(1)), DATED);
}

static void
forgery_locks_nobody_out(void)
{
	const uint64_t forged = journalled(TIMESTAMPS_END - 1);
	uint64_t executed = DATED;
	uint32_t starts = 0;
	CU_ASSERT_EQUAL(forged, TIMESTAMPS_END - 1);
	for (; starts < 2000000; starts++) {
		uint64_t first =
		    timestamps_next(timestamps_used(executed, forged), random_mix(starts));
		if (first <= executed)
			break;
		executed = first + 1000;
	}
	CU_ASSERT_EQUAL(starts, 2000000);
}

static const struct unit_story stories[] = {
    {"runs that executed nothing count", unexecuted_runs_count},
    {"a forged request locks nobody out", forgery_locks_nobody_out},
};

UNIT_MAIN("timestamps", stories)
