/* SPDX-License-Identifier: Apache-2.0 */
/* See data_interval.h. */
#include "lcore/host/data_interval.h"

#include <string.h>

#include "engine/api/batch.h"
#include "engine/disk/journal_scan.h"
#include "lcore/host/disk.h"
#include "protocols/neobft/neobft.h"

/* How release 0.2.0 sized a journal, and how far its logs reached. */
enum {
	OLD_INTERVALS = 5,
	OLD_VOTES_SIZE = 6 * DISK_UNIT,
	OLD_SEGMENTS = 8,
	OLD_LOG_INTERVALS = 4,
	MARKS_CONCLUSIVE = 3,	   /* fewer may be the ends of state transfers */
	ENTRIES_INTERVALS_MAX = 3, /* half of what NeoBFT's log holds */
};

/* NeoBFT's views begin with stable checkpoints at any slot. The other checkpoints are periodic. */
struct periodic {
	uint64_t divisor; /* the greatest common one, without `latest` */
	uint64_t latest;  /* 0: it was a beginning, which may be recorded behind it */
	uint64_t begun;	  /* the latest beginning */
	uint64_t entries; /* of the log, on record */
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
	struct periodic periodic;
};

static uint64_t
divisor_common(uint64_t a, uint64_t b)
{
	while (b != 0) {
		uint64_t rest = a % b;
		a = b;
		b = rest;
	}
	return a;
}

static void
periodic_note(struct periodic *p, const struct journal_record *record)
{
	struct message_header h = {0};
	if (record->kind <= JOURNAL_KEPT && record->size >= sizeof(h))
		memcpy(&h, record->bytes, sizeof(h));
	p->entries += h.type == MESSAGE_ORDERED;
	if (h.type == NEOBFT_VIEW_BEGUN)
		p->begun = h.seq;
	if (record->kind == JOURNAL_STABLE && record->size == sizeof(p->latest)) {
		p->divisor = divisor_common(p->divisor, p->latest);
		memcpy(&p->latest, record->bytes, sizeof(p->latest));
	}
	if (p->latest == p->begun)
		p->latest = 0;
}

static bool
record_note(void *context, const struct journal_record *record)
{
	enum { HEAD = sizeof(struct message_header) };
	struct evidence *e = context;
	uint64_t position = 0;
	periodic_note(&e->periodic, record);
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
		e->divisor = divisor_common(e->divisor, position);
	}
	return true;
}

/* What cannot be read is no evidence: opening the replica reports it. */
static void
evidence_gather(struct evidence *e, const char *path)
{
	char error[JOURNAL_ERROR_SIZE];
	struct journal_scan scan;
	struct disk *disk = disk_open_read(path, error);
	if (disk == NULL)
		return;
	const struct journal_options options = {.disk = disk, .name = "journal"};
	if (journal_scan_open(&scan, &options, error) &&
	    journal_scan_read(&scan, record_note, e, error))
		e->segment_size = scan.segment_size;
	journal_scan_close(&scan);
	disk_close(disk);
}

/* The largest interval that these files were large enough for. */
static uint64_t
interval_max(const struct evidence *e, const struct protocol_config *p)
{
	uint64_t batch = (uint64_t)p->batch_size_max + OLD_VOTES_SIZE;
	return OLD_SEGMENTS * e->segment_size / (OLD_INTERVALS * batch * p->instances_count);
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

/* Replay frees the log only at multiples of the interval, and drops what finds no room there. */
static bool
periodic_fits(const struct periodic *p, uint64_t interval, uint64_t most)
{
	uint64_t divisor = divisor_common(p->divisor, p->latest);
	return divisor == interval || (divisor % interval == 0 && interval <= most &&
					  p->entries <= ENTRIES_INTERVALS_MAX * interval);
}

bool
data_interval_fits(
    const struct data *d, const struct options *options, const struct plan *plan, char *error)
{
	const struct protocol_config *p = &plan->protocol;
	uint64_t interval = p->checkpoint_interval;
	struct evidence best = {0};
	for (uint32_t i = 0; i < p->replicas_count; i++) {
		char path[DATA_PATH_SIZE];
		struct evidence e = {.instances_count = p->instances_count};
		(void)snprintf(path, sizeof(path), "%s/replica-%u", d->folder, i);
		evidence_gather(&e, path);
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
	uint64_t most = sized ? interval_max(&best, p) : interval;
	uint64_t least = best.batches / p->instances_count / OLD_LOG_INTERVALS;
	if (options->mode->sequencer_keyed && best.marks > 0) {
		if (periodic_fits(&best.periodic, interval, most))
			return true;
		if (!steps_explained(&best, interval, most))
			return data_fail(error,
			    "--data %.100s: its checkpoints do not fit --checkpoint-interval %lu: "
			    "give the same as before",
			    d->folder, interval);
	}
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
	return true;
}
