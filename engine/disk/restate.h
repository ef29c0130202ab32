/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What machines stand by, written to the journal once more (machine.restate), so that records
 * before it can go: in passing, what concerns no slot, after each stable checkpoint; and all of
 * it before the journal is truncated. No machine makes a step until that is done, so what
 * is written is the replica as it was at one moment. Part of an archive (engine/disk/archive.h);
 * the replica's core.
 */
#ifndef OSKR_ENGINE_RESTATE_H
#define OSKR_ENGINE_RESTATE_H

#include "engine/disk/durable.h"

struct restating {
	bool due;	  /* or under way */
	bool all;	  /* every part, not the first alone */
	uint32_t machine; /* where it has come to */
	uint64_t part;
};

/* What a full restatement would write now. */
struct restating_size {
	uint64_t bytes;
	uint64_t records;
	uint64_t parts; /* parts that have records */
};

/* Asks the machines for all parts, and writes nothing. */
struct restating_size restating_measure(struct shard *shard);

/* Bytes of the journal that it takes at most, in blocks of `block_size` bytes. */
uint64_t restating_space(const struct restating_size *size, uint64_t block_size);

/* Begins, anew if it is under way. */
void restating_begin(struct restating *r, bool all);

/* Goes on as far as the journal takes it. False: it is not done yet. */
bool restating_run(struct restating *r, struct durable *d, struct shard *shard);

#endif
