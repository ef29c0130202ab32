/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a sequencer learns from the replicas' PINGs: their clocks and their size limits. Of at least
 * 2f + 1 reports it takes the (f + 1)-th highest, which lies between two correct ones. Owned by the
 * sequencer's machine; one core.
 */
#ifndef OSKR_PROTOCOLS_NEOBFT_REPORTS_H
#define OSKR_PROTOCOLS_NEOBFT_REPORTS_H

#include "protocols/neobft/neobft.h"

enum { NEOBFT_REPORTS_MAX = SET_BITS };

/* Offsets are a time of day minus the sequencer's monotonic clock, in microseconds. */
enum neobft_reported {
	NEOBFT_CLOCK_MIN,  /* the time in the PING: the replica's clock has passed it */
	NEOBFT_OFFSET_MIN, /* the offset if the PING arrived instantly */
	NEOBFT_OFFSET_MAX, /* the offset if the TICK that it echoes did */
	NEOBFT_REQUEST_SIZE,
	NEOBFT_BATCH_SIZE,
	NEOBFT_OUTLINES,
	NEOBFT_BATCH_COUNT,
	NEOBFT_CLIENT_SLOTS,
	NEOBFT_REPORTED_COUNT,
};

/* All zero: no report yet. */
struct neobft_reports {
	bool known; /* 2f + 1 replicas have reported, so `agreed` is valid */
	bool ahead; /* the local clock was found to be, so delays no longer speak for it */
	replica_set reporters;
	replica_set pausing; /* those whose latest report has NEOBFT_PING_PAUSE */
	replica_set busy;    /* the same for NEOBFT_PING_BUSY */
	replica_set fresh;   /* those that have reported since the last step of a local clock */
	int64_t own_offsets_us[NEOBFT_REPORTS_MAX];  /* the sequencer's offset at each report */
	uint64_t pulses[NEOBFT_REPORTS_MAX];	     /* echoed by each replica's latest report */
	uint64_t former_pulses[NEOBFT_REPORTS_MAX];  /* by the one before */
	uint64_t backlog_pulses[NEOBFT_REPORTS_MAX]; /* by its latest BACKLOG */
	int64_t executed[NEOBFT_REPORTS_MAX];	     /* the number in that */
	int64_t values[NEOBFT_REPORTED_COUNT][NEOBFT_REPORTS_MAX];
	int64_t agreed[NEOBFT_REPORTED_COUNT];
};

/* Records an authentic PING that echoes a TICK of this life, unless it is a replay. */
void neobft_reports_add(struct neobft_reports *reports, uint32_t faults, const struct event *event);

/* The same for a BACKLOG. It holds until two later PINGs come: the first may overtake its own. */
void neobft_reports_add_backlog(struct neobft_reports *reports, const struct message_header *h);

/* The lowest number that `quorum` replicas with a backlog have yet to execute; or UINT64_MAX. */
uint64_t neobft_reports_backlog(const struct neobft_reports *reports, uint32_t quorum);

/* Have 2f + 1 replicas reported since the last step of a local clock? */
bool neobft_reports_time_is_known(
    struct neobft_reports *reports, uint32_t faults, const struct event *event);

/* The event's time of day, or the replicas' if that is over a second off. Only if it is known. */
uint64_t neobft_reports_time_us(const struct neobft_reports *reports, const struct event *event);

#endif
