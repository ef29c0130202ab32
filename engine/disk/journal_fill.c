/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A file that is new has no more than its space: a write that is the first one there takes twice
 * as long, for the file system notes it. So zeroes go there some blocks ahead. A block waits
 * until those in its place are on disk: they might come after it.
 */
#include "engine/base/check.h"
#include "engine/disk/journal_inner.h"
#include "engine/disk/journal_rule.h"

enum { FILL_SIZE = 256 << 10 };

static _Alignas(DISK_UNIT) uint8_t zeroes[FILL_SIZE]; /* for good */

static uint64_t
smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* Bytes that go at once. */
static uint64_t
step_size(const struct journal *j)
{
	return smaller(FILL_SIZE, 2 * j->block_size);
}

/* The index of the file that needs zeroes, where blocks will soon be; segments_count: none. */
static uint32_t
blank_find(const struct journal *j)
{
	uint64_t wanted = j->blocks_count * j->block_size + step_size(j);
	uint64_t begin = j->next.offset;
	for (uint64_t i = j->next.segment; i - j->oldest < j->segments_count; i++) {
		uint64_t filled = journal_filled(j, i);
		check(filled >= begin);
		if (filled - begin >= wanted)
			break;
		if (filled < j->segment_size)
			return (uint32_t)(i % j->segments_count);
		wanted -= filled - begin;
		begin = 0;
	}
	return j->segments_count;
}

/* False: the last zeroes are not on disk yet. */
static bool
fill_land(struct journal *j)
{
	int result = atomic_load_explicit(&j->fill_result, memory_order_acquire);
	if (result == DISK_PENDING && JOURNAL_RULE(JOURNAL_FILLED))
		return false;
	j->failed = j->failed || result < 0;
	uint64_t *filled = &j->filled[j->fill_index];
	*filled += j->fill_size;
	j->fill_size = 0;
	j->blank -= *filled == j->segment_size;
	return true;
}

void
journal_fill(struct journal *j)
{
	if (j->fill_size > 0 && !fill_land(j))
		return;
	uint32_t index = blank_find(j);
	if (j->failed || index == j->segments_count)
		return;
	uint64_t filled = j->filled[index];
	const struct disk_write write = {
	    .place = {.file = j->files[index],
		.offset = filled,
		.size = (uint32_t)smaller(step_size(j), j->segment_size - filled)},
	    .bytes = zeroes,
	    .result = &j->fill_result,
	};
	if (!j->disk->write(j->disk->self, &write))
		return;
	j->fill_index = index;
	j->fill_size = write.place.size;
}
