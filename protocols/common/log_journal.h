/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A log in the journal. Each record is a message with a struct log_mark in place of its digest, so
 * the commit index needs no write of its own.
 *
 * A log that changes only by truncating and appending leaves the rest to struct log_journal, which
 * writes, replays and restates it. An owner that replaces staged suffixes uses log_keep() and
 * replays by its own rules. Without a journal nothing is written. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_COMMON_LOG_JOURNAL_H
#define OSKR_PROTOCOLS_COMMON_LOG_JOURNAL_H

#include "protocols/common/apply.h"

/* A stored format. */
struct log_mark {
	uint64_t committed; /* log.committed at the time of writing */
	uint64_t first;	    /* for the owner: where the staged suffix began */
	uint64_t log;	    /* 0: the entry has just arrived; else it was in the log before */
	uint64_t base;	    /* log.first at the time of writing */
};
static_assert(sizeof(struct log_mark) == 32, "takes the digest's place");

struct log_record {
	uint8_t type;
	bool awaited; /* messages that are sent from now on wait until it is on disk */
	uint64_t view;
	uint64_t seq;
	uint64_t log; /* see struct log_mark, also for `first` */
	uint64_t first;
	const uint8_t *body;
	uint32_t body_size;
};

void log_keep(const struct log *log, const struct log_record *record, struct outbox *out);

/*
 * During replay: does the record build on a fetched state that never reached the disk? The replica
 * sent nothing after that transfer, so what the record says of the log must be ignored.
 */
static inline bool
log_is_behind(const struct log *log, const struct log_mark *mark)
{
	return log->committed + 1 < mark->base;
}

/* The owner sets the first four fields. */
struct log_journal {
	struct log *log;
	const struct apply *apply;
	uint8_t entry_type; /* message types for the two kinds of records */
	uint8_t bounds_type;
	bool skipped; /* replay has ignored records, which must go before anything is added */
	struct log_id incoming; /* the snapshot that is being fetched to replace the log, or zero */
	uint64_t replayed;	/* the commit index in the last record that was replayed */
};

/* Writes the last entry. That also records any truncation before it was appended. */
void log_journal_entry(const struct log_journal *j, bool awaited, struct outbox *out);
/* Writes where the log begins and ends: after log_seal(), and after setting `incoming`. */
void log_journal_bounds(const struct log_journal *j, struct outbox *out);
/* See machine.restate; one record per part. */
bool log_journal_restate(const struct log_journal *j, uint64_t part, struct outbox *out);
/*
 * Takes any record of log_keep(). If there is a snapshot, log_reset() with LOG_TERM_UNKNOWN comes
 * first. The owner then delivers what is committed. False: see log_is_behind().
 */
bool log_journal_replay(struct log_journal *j, const struct message *m);
/* See machine.has_gap. */
bool log_journal_has_gap(const struct log_journal *j);

#endif
