/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A replicated log: a ring of the latest batches, each with the term (or view) that it belongs to.
 * An entry that cannot join the log yet, because it came early, is staged at its place. With two
 * banks a place holds a staged entry beside the log's own, so that a whole suffix can be replaced
 * at once. The owner decides how far ahead it writes; a write evicts the entry `slots_count`
 * below. log_journal.h makes the log durable. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_COMMON_LOG_H
#define OSKR_PROTOCOLS_COMMON_LOG_H

#include "protocols/common/member.h"

#define LOG_TERM_UNKNOWN UINT64_MAX

/* The identity of an entry. */
struct log_id {
	uint64_t seq;
	uint64_t term;
};

struct log_entry {
	struct log_id id;
	uint32_t size; /* bytes of the batch */
};

struct log_place {
	struct log_entry banks[2];
	uint32_t current; /* the bank that is in the log */
};

struct log_shape {
	uint64_t slots_count;
	uint32_t banks_count; /* 1: entries are staged only beyond `last`; or 2 */
};

struct log {
	const struct member *me;
	uint64_t first;	    /* entries below it came as a state */
	uint64_t last;	    /* lowering it truncates the log */
	uint64_t committed; /* at most `last` */
	uint64_t last_term; /* of the last log_append(), log_seal() or log_reset() */
	uint64_t slots_count;
	uint64_t slots_inverse; /* 2^64 / slots_count, rounded down */
	uint32_t banks_count;
	bool stages_apart; /* set by an owner that appends where other entries are staged */
	struct log_place *places;
	uint8_t *bodies;
};

/* Bytes for log_init(), a multiple of 64. */
size_t log_size(const struct protocol_config *config, struct log_shape shape);
/* `memory` is zeroed and aligned to 64. It and `me` outlive the log. */
void log_init(struct log *log, const struct member *me, struct log_shape shape, void *memory);

/* seq % slots_count, without a division. */
static inline uint64_t
log_index(const struct log *log, uint64_t seq)
{
	__extension__ unsigned __int128 product = seq;
	product *= log->slots_inverse;
	uint64_t index = seq - (uint64_t)(product >> 64) * log->slots_count;
	return index < log->slots_count ? index : index - log->slots_count;
}

/* What the ring has at the place of `seq`, which may be another entry. */
static inline struct log_entry *
log_at(const struct log *log, uint64_t seq)
{
	struct log_place *place = &log->places[log_index(log, seq)];
	return &place->banks[place->current];
}

/* The term of an entry, or of the snapshot below `first`; else LOG_TERM_UNKNOWN. */
static inline uint64_t
log_term(const struct log *log, uint64_t seq)
{
	const struct log_id *id = &log_at(log, seq)->id;
	return id->seq == seq && seq <= log->last && seq + 1 >= log->first ? id->term
									   : LOG_TERM_UNKNOWN;
}

/* A batch of the log, or NULL. An empty batch is not NULL. */
const uint8_t *log_read(const struct log *log, uint64_t seq, uint32_t *size);
/* Appends an entry, and returns where the caller must write its `size` bytes. */
uint8_t *log_append(struct log *log, uint64_t term, uint32_t size);
/* Ends the log at `end.seq` with a no-op of `end.term`, which takes no slot. */
void log_seal(struct log *log, struct log_id end);
/* Drops all entries: a snapshot that ends with this one replaces them. */
void log_reset(struct log *log, struct log_id snapshot);
/* Makes an entry's batch empty, if the ring has it. */
void log_void(struct log *log, uint64_t seq);

/* Stages an entry, and returns where the caller must write its `size` bytes. */
uint8_t *log_stage(struct log *log, struct log_id id, uint32_t size);
bool log_is_staged(const struct log *log, struct log_id id);
/* The batch of an entry that is staged. */
const uint8_t *log_staged(const struct log *log, struct log_id id, uint32_t *size);
/* A staged entry takes its place in the log. The caller moves `last` afterwards. */
void log_adopt(struct log *log, struct log_id id);
/* Appends the staged entries of `term` that follow without a gap. True: there were some. */
bool log_extend(struct log *log, uint64_t term);
/* The log ends with the staged entries from `first` to `end`, all of one term. Later ones stay. */
void log_replace(struct log *log, struct log_id first, uint64_t end);

#endif
