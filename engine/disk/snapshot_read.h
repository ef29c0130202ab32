/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a snapshot's records mean: for engine/disk/snapshot.h at start, and for tools. Pure but for
 * the state that it fills; the state's core.
 */
#ifndef OSKR_ENGINE_SNAPSHOT_READ_H
#define OSKR_ENGINE_SNAPSHOT_READ_H

#include "engine/disk/snapshot.h"

/* The last record that ends a snapshot. */
struct snapshot_last {
	uint64_t number;	 /* 0: there is none */
	struct snapshot_end end; /* seq 0: it says that there is no snapshot */
};

/* A journal_reader that finds it; `context` is a zeroed struct snapshot_last. */
bool snapshot_last_find(void *context, const struct journal_record *record);

/* Can no later one have been lost, where the journal is sound from this record on? */
bool snapshot_last_sure(const struct snapshot_last *last, uint64_t sound_from);

/* The page of a record: false where it is none of a region of `pages`. */
bool snapshot_page_of(const struct journal_record *record, uint64_t pages, uint64_t *index);

/* Writes the page of such a record into the state. */
void snapshot_page_apply(struct state *state, const struct journal_record *record);

/* Writes a page, or zeroes: NULL. */
void snapshot_page_set(struct state *state, uint64_t index, const uint8_t *bytes);

#endif
