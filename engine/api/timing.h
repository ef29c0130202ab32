/* SPDX-License-Identifier: Apache-2.0 */
/* The settings that may follow the measured round trip while a node runs, and how they do. */
#ifndef OSKR_ENGINE_TIMING_H
#define OSKR_ENGINE_TIMING_H

#include <stdint.h>

/* Round trips that are added to each default. */
enum {
	TIMING_RETRY_TRIPS = 4,	       /* an answer takes up to 2.5 under a stable leader */
	TIMING_RETRY_TRIPS_DAG = 6,    /* up to 5 if a leader is decided indirectly */
	TIMING_VIEW_TIMEOUT_TRIPS = 8, /* a commit, and the repair of two losses on its way */
};

/* The fields of struct protocol_config with these names. */
struct timing {
	uint64_t round_trip_ns;
	uint64_t view_timeout_ns;
	uint64_t retry_ns;
	uint64_t reorder_ns;
	uint32_t window;
};

/* What a long path adds. A field is 0 if its option was given. */
struct timing_rule {
	bool measures; /* false: the round trip was given, and nothing changes */
	uint8_t view_timeout_trips;
	uint8_t retry_trips;
	uint32_t window_extra;
};

#endif
