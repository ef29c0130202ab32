/* SPDX-License-Identifier: Apache-2.0 */
/* See data_interval.h. */
#include "lcore/host/data_interval.h"

#include <string.h>

#include "config/limits.h"
#include "engine/api/batch.h"
#include "engine/disk/journal_scan.h"
#include "engine/disk/snapshot_read.h"
#include "lcore/host/disk.h"
#include "protocols/common/numbers.h"
#include "protocols/neobft/rehearsal.h"

/* How release 0.2.0 sized a journal, and how far its logs reached. */
enum {
	OLD_INTERVALS = 5,
	OLD_VOTES_SIZE = 6 * DISK_UNIT,
	OLD_SEGMENTS = 8,
	OLD_LOG_INTERVALS = 4,
	MARKS_CONCLUSIVE = 3, /* fewer may be the ends of state transfers */
};

/* In batches per instance. */
struct evidence {
	uint32_t instances_count;
	uint64_t segment_size;
	uint64_t marks;	   /* stable checkpoints on record */
	uint64_t first;	   /* the earliest of them */
	uint64_t last;	   /* the latest */
	uint64_t step;	   /* its distance from the one before, or from 0 */
	uint64_t divisor;  /* the greatest common one of all */
	uint64_t batches;  /* on record, as far as they can be told by their time */
	uint64_t batch_us; /* the latest such time */
};

static bool
record_note(void *context, const struct journal_record *record)
{
	enum { HEAD = sizeof(struct message_header) };
	struct evidence *e = context;
	uint64_t position = 0;
	if (record->kind <= JOURNAL_KEPT && record->size > HEAD) {
		const struct batch_time *time =
		    batch_time(record->bytes + HEAD, record->size - HEAD);
		if (time != NULL && time->us > e->batch_us) {
			e->batches++;
			e->batch_us = time->us;
		}
	}
	if (record->kind == JOURNAL_STABLE && record->size == sizeof(position))
		memcpy(&position, record->bytes, sizeof(position));
	position /= e->instances_count;
	if (position > e->last) {
		if (e->marks++ == 0)
			e->first = position;
		e->step = position - e->last;
		e->last = position;
		e->divisor = neobft_gcd(e->divisor, position);
	}
	return true;
}

/* Returns the size of the segments, or 0 if they cannot be read: opening the replica reports that.
 */
static uint64_t
records_read(const char *path, const char *name, journal_reader *reader, void *context)
{
	char error[JOURNAL_ERROR_SIZE];
	struct journal_scan scan;
	struct disk *disk = disk_open_read(path, error);
	if (disk == NULL)
		return 0;
	const struct journal_options options = {.disk = disk, .name = name};
	bool read = journal_scan_open(&scan, &options, error) &&
		    journal_scan_read(&scan, reader, context, error);
	uint64_t segment_size = read ? scan.segment_size : 0;
	journal_scan_close(&scan);
	disk_close(disk);
	return segment_size;
}

uint64_t
data_snapshot_pages(const struct data *d, const struct plan *plan)
{
	struct snapshot_last last = {0};
	for (uint32_t i = 0; last.end.pages == 0 && i < plan->protocol.replicas_count; i++) {
		char path[DATA_PATH_SIZE];
		(void)snprintf(path, sizeof(path), "%s/replica-%u", d->folder, i);
		(void)records_read(path, "snapshot", snapshot_last_find, &last);
	}
	return last.end.pages;
}

/* The largest interval that these files were large enough for. */
static uint64_t
interval_max(uint64_t segment_size, const struct protocol_config *p)
{
	uint64_t batch = (uint64_t)p->batch_size_max + OLD_VOTES_SIZE;
	return OLD_SEGMENTS * segment_size / (OLD_INTERVALS * batch * p->instances_count);
}

/*
 * Can steps of several intervals be due to missing records? A state transfer skips checkpoints
 * together with their batches. An overflow of the undo log skipped checkpoints alone; then the
 * files must fit this interval and no multiple of it.
 */
static bool
steps_explained(const struct evidence *e, uint64_t interval, uint64_t most)
{
	bool few = e->marks < MARKS_CONCLUSIVE;
	bool regular = e->last - e->first == (e->marks - 1) * e->divisor;
	if (e->divisor % interval != 0 || (regular && !few))
		return false;
	return e->batches < e->divisor * e->instances_count || most / interval == 1;
}

/* ---- NeoBFT, whose views and PROBEs put checkpoints at any slot ---------------------------- */

/* Of all replicas in the directory, under one interval. */
struct outcome {
	bool loses;
	bool skipped; /* a replica passed a multiple of the interval without a checkpoint */
	bool stepped; /* the last two periodic checkpoints of a replica are one interval apart */
	uint64_t
	    divisor; /* the greatest common one of all periodic checkpoints; 0: there are none */
	uint64_t segment_size;
};

static bool
record_rehearse(void *context, const struct journal_record *record)
{
	if (record->kind <= JOURNAL_KEPT)
		neobft_rehearsal_add(context, record->bytes, record->size);
	return true;
}

static struct outcome
outcome_of(const struct data *d, const struct protocol_config *p, uint64_t interval)
{
	static struct neobft_rehearsal rehearsal;
	const struct neobft_periodic *periodic = &rehearsal.periodic;
	struct protocol_config config = *p;
	struct outcome o = {0};
	config.checkpoint_interval = (uint32_t)interval;
	config.durable = true;
	for (uint32_t i = 0; i < p->replicas_count; i++) {
		char path[DATA_PATH_SIZE];
		struct snapshot_last last = {0};
		(void)snprintf(path, sizeof(path), "%s/replica-%u", d->folder, i);
		(void)records_read(path, "snapshot", snapshot_last_find, &last);
		neobft_rehearsal_init(&rehearsal, &config, last.end.seq);
		uint64_t segment_size = records_read(path, "journal", record_rehearse, &rehearsal);
		o.segment_size = max_u64(o.segment_size, segment_size);
		o.loses |= neobft_rehearsal_loses(&rehearsal);
		o.skipped |= rehearsal.skipped;
		o.stepped |= periodic->step == interval && periodic->last % interval == 0;
		o.divisor = neobft_gcd(o.divisor, periodic->divisor);
	}
	return o;
}

/*
 * Another interval that the checkpoints and the size of the files speak for, or 0. An overflow of
 * the undo log skipped checkpoints, so their divisor counts against its factors only up to `most`.
 */
static uint64_t
interval_likelier(const struct outcome *o, uint64_t interval, uint64_t most)
{
	if (o->stepped)
		return 0;
	if (o->divisor % interval == 0 && interval <= most)
		return o->skipped && o->divisor > interval && o->divisor <= most ? o->divisor : 0;
	uint64_t other = o->divisor != 0 && o->divisor < most ? o->divisor : most;
	while (other > 0 && o->divisor % other != 0)
		other--;
	return other;
}

/* An interval that loses nothing is refused only in favour of another one that loses nothing. */
static bool
neobft_fits(const struct data *d, const struct protocol_config *p, char *error)
{
	uint64_t interval = p->checkpoint_interval;
	struct outcome o = outcome_of(d, p, interval);
	if (o.loses)
		return data_fail(error,
		    "--data %.100s: --checkpoint-interval %lu would lose requests of its journal: "
		    "give the same as before",
		    d->folder, interval);
	if (o.segment_size == 0)
		return true;
	uint64_t most = LIMIT_CHECKPOINT_INTERVAL;
	if (d->manifest.format == 1)
		most = min_u64(most, interval_max(o.segment_size, p));
	uint64_t other = interval_likelier(&o, interval, most);
	return other == 0 || outcome_of(d, p, other).loses ||
	       data_fail(error,
		   "--data %.100s: it was not made for --checkpoint-interval %lu: give the same as "
		   "before, which seems to be %lu",
		   d->folder, interval, other);
}

/* Compaction removes the other evidence, but a snapshot is always of a checkpoint. */
static bool
snapshots_fit(const struct data *d, const struct protocol_config *p, char *error)
{
	for (uint32_t i = 0; i < p->replicas_count; i++) {
		char path[DATA_PATH_SIZE];
		struct snapshot_last last = {0};
		(void)snprintf(path, sizeof(path), "%s/replica-%u", d->folder, i);
		(void)records_read(path, "snapshot", snapshot_last_find, &last);
		uint64_t seq = last.end.seq / p->instances_count;
		/* A newcomer stores its state as checkpoint 1. */
		if (last.end.epoch == 0 && seq > 1 && seq % p->checkpoint_interval != 0)
			return data_fail(error,
			    "--data %.100s: with one at %lu, its checkpoints are not %u batches "
			    "apart: give the same --checkpoint-interval as before",
			    d->folder, seq, p->checkpoint_interval);
	}
	return true;
}

bool
data_interval_fits(
    const struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	struct protocol_config stored = plan->protocol;
	stored.batch_size_max = plan->stored_batch_size;
	const struct protocol_config *p = &stored;
	uint64_t interval = p->checkpoint_interval;
	struct evidence best = {0};
	if (options->mode->sequencer_keyed)
		return neobft_fits(d, p, error);
	for (uint32_t i = 0; i < p->replicas_count; i++) {
		char path[DATA_PATH_SIZE];
		struct evidence e = {.instances_count = p->instances_count};
		(void)snprintf(path, sizeof(path), "%s/replica-%u", d->folder, i);
		e.segment_size = records_read(path, "journal", record_note, &e);
		if (e.divisor == interval || (e.step == interval && e.last % interval == 0))
			return true;
		if (e.segment_size != 0 && e.marks >= best.marks)
			best = e;
	}
	if (best.segment_size == 0)
		return true;
	/* Under a recovered manifest the files may be of any release, so their size tells nothing.
	 */
	bool sized = d->manifest.format == 1;
	uint64_t most = sized ? interval_max(best.segment_size, p) : interval;
	uint64_t least = best.batches / p->instances_count / OLD_LOG_INTERVALS;
	if (best.marks > 0 && !steps_explained(&best, interval, most))
		return data_fail(error,
		    "--data %.100s: its checkpoints are %lu batches apart, not %lu: give the same "
		    "--checkpoint-interval as before",
		    d->folder, best.divisor, interval);
	if (best.marks == 0 && (interval > most || (interval < least && 2 * least <= most)))
		return data_fail(error,
		    "--data %.100s: it was not made for --checkpoint-interval %lu: give the same "
		    "as at its first start (%lu at most)",
		    d->folder, interval, most);
	return sized || snapshots_fit(d, p, error);
}
