/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How far each replica has a leader's log, and what is to be sent again. New entries go to all at
 * once. A replica with a gap asks for one range at a time, which is all the flow control that
 * repair needs. A zeroed struct is ready for use. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_COMMON_PROGRESS_H
#define OSKR_PROTOCOLS_COMMON_PROGRESS_H

#include "protocols/common/log.h"
#include "protocols/common/numbers.h"

enum {
	PROGRESS_RANGE_MAX = 32,  /* entries that are asked for at once, on a short link */
	PROGRESS_STEP_NS = 25000, /* of a long round trip, for each entry of a range */
	PROGRESS_RETRY_PART = 4,  /* of the view timeout, until they are asked for again */
};

struct progress_range {
	uint64_t next; /* 0: the range is empty */
	uint64_t end;  /* inclusive */
};

struct progress {
	replica_set owed; /* mask of the replicas whose range is being sent */
	uint64_t match[BFT_REPLICAS_MAX];
	struct progress_range ranges[BFT_REPLICAS_MAX];
};

/* The highest value that `needed` replicas have reached, or `floor` if that is higher. */
static inline uint64_t
progress_reached(const struct member *me, const uint64_t *values, uint32_t needed, uint64_t floor)
{
	uint32_t n = me->config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		if (values[i] <= floor)
			continue;
		uint32_t count = 0;
		for (uint32_t j = 0; j < n; j++)
			count += values[j] >= values[i];
		if (count >= needed)
			floor = values[i];
	}
	return floor;
}

/* The mask of other replicas that have not acknowledged the whole log. */
static inline replica_set
progress_behind(const struct progress *p, const struct log *log)
{
	replica_set behind = 0;
	for (uint32_t i = 0; i < log->me->config.replicas_count; i++)
		behind |= p->match[i] < log->last ? replica_bit(i) : 0;
	return behind & member_others(log->me);
}

/* A replica has asked for a range, which replaces the one before. */
static inline void
progress_owe(struct progress *p, uint32_t replica, struct progress_range range)
{
	p->ranges[replica] = range;
	p->owed |= replica_bit(replica);
}

static inline void
progress_cancel(struct progress *p, uint32_t replica)
{
	p->owed &= ~replica_bit(replica);
}

/* While `owed` is not 0: the next entry to send, and to whom. 0: that replica's range is done. */
static inline uint64_t
progress_next(struct progress *p, const struct log *log, uint32_t *replica)
{
	check(p->owed != 0);
	*replica = set_first(p->owed);
	struct progress_range *range = &p->ranges[*replica];
	if (range->next != 0 && range->next <= range->end && range->next <= log->last)
		return range->next++;
	progress_cancel(p, *replica);
	return 0;
}

/* The asking side: the range that it asked for last. */
struct progress_gap {
	uint64_t end; /* 0: nothing is on its way */
	uint64_t asked_ns;
	/* That range as it was before any retry, to time it. */
	struct progress_window {
		uint64_t first, last;
		uint64_t asked_ns;
		uint64_t arrived_ns; /* of its first entry; 0: not yet */
		uint64_t trip_ns;    /* of the range before, if this one is larger for that */
	} window;
};

/* Entries are missing from `seq` on. True: ask for those up to gap->end now. */
bool progress_ask(struct progress_gap *gap, const struct log *log, uint64_t seq);

/* For owners with retries of their own. Call the first whenever entries may have arrived. */
void progress_note(struct progress_gap *gap, const struct member *me, uint64_t seq);
/* The last entry of the next range. */
uint64_t progress_window_open(struct progress_gap *gap, const struct member *me, uint64_t seq);

#endif
