/* SPDX-License-Identifier: Apache-2.0 */
/* A journal's start and end. See journal.h; journal_scan.c reads it. */
#include "engine/disk/journal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"
#include "engine/disk/journal_inner.h"

enum { GROWN_SIZE_MAX = 1 << 30 }; /* of a segment, by journal_grow() */

static uint64_t
block_size_of(const struct journal_options *options)
{
	return journal_units(
	    sizeof(struct journal_header) + journal_record_space(options->record_size_max));
}

static uint64_t
buffers_size(const struct journal_options *options)
{
	return block_size_of(options) * options->blocks_count + DISK_UNIT;
}

/*
 * Ordinary blocks meet no page fault on the hot path. The room for the largest message is left
 * untouched, since an epoch's journal is opened while clients wait.
 */
static void
buffers_take(struct journal *j, const struct journal_options *options)
{
	enum { TOUCHED_SIZE = 64 << 10 };
	j->memory = calloc(1, buffers_size(options) + DISK_UNIT);
	if (j->memory == NULL)
		return;
	j->buffers = j->memory + (-(uintptr_t)j->memory & (DISK_UNIT - 1));
	for (uint32_t i = 0; i < j->blocks_count; i++) {
		volatile uint8_t *block = j->buffers + (uint64_t)i * j->block_size;
		for (uint32_t at = 0; at < j->block_size && at < TOUCHED_SIZE; at += DISK_UNIT)
			block[at] = 0;
	}
}

uint64_t
journal_memory(const struct journal_options *options)
{
	return sizeof(struct journal) +
	       JOURNAL_SEGMENTS_MAX * (sizeof(uint64_t) + sizeof(struct journal_file)) +
	       buffers_size(options) + sizeof(struct parity);
}

static bool
complain(char *error, const struct journal_options *options, const char *what)
{
	snprintf(error, JOURNAL_ERROR_SIZE, "%.16s: %s", options->name, what);
	return false;
}

/*
 * Two rounds of blocks under way fit a segment: so the last promise and what it is about
 * are never both in segments that have been reused.
 */
static uint64_t
segment_size_min(const struct journal_options *options)
{
	return 2 * block_size_of(options) * options->blocks_count + DISK_UNIT;
}

static void
owner_set(struct journal *j, const struct journal_options *options)
{
	j->disk = options->disk;
	j->owner = options->owner;
	j->id = journal_id(&options->owner, options->name);
	j->block = 1;
	j->sum = UINT32_MAX;
}

/* Into the first block of a journal that has nothing else. */
static void
loss_put(struct journal *j, struct journal_header *header)
{
	const struct journal_record_header record = {.kind = JOURNAL_LOST};
	uint8_t *begin = (uint8_t *)(header + 1);
	uint64_t space = journal_record_space(0);
	memcpy(begin, &record, sizeof(record));
	header->size += (uint32_t)space;
	header->records = 1;
	j->sum = crc32c_add(j->sum, begin, space);
	j->last = 1;
}

/* The first block has no records, as a rule: it says that there is a journal. */
static int
first_put(const struct journal_options *options, const struct journal_shape *shape, int file)
{
	struct journal *j = calloc(1, sizeof(*j));
	struct journal_header *header = aligned_alloc(DISK_UNIT, DISK_UNIT);
	int result = -ENOMEM;
	if (j != NULL && header != NULL) {
		owner_set(j, options);
		j->segments_count = shape->segments_count;
		memset(header, 0, DISK_UNIT);
		header->size = sizeof(*header);
		if (shape->lost)
			loss_put(j, header);
		journal_header_write(j, header, &j->next);
		const struct disk_place place = {.file = (uint32_t)file, .size = DISK_UNIT};
		result = j->disk->put(j->disk->self, &place, header);
	}
	free(header);
	free(j);
	return result;
}

bool
journal_create(
    const struct journal_options *options, const struct journal_shape *shape, char *error)
{
	if (shape->segments_count < JOURNAL_SEGMENTS_MIN ||
	    shape->segments_count > JOURNAL_SEGMENTS_MAX || shape->segment_size % DISK_UNIT != 0 ||
	    shape->segment_size < segment_size_min(options))
		return complain(error, options, "its segments are too few or too small");
	const struct disk *disk = options->disk;
	char name[JOURNAL_NAME_SIZE];
	int result = 0;
	for (uint32_t i = 0; result >= 0 && i < shape->segments_count; i++) {
		journal_file_name(name, options->name, i);
		result = disk->make(disk->self, name, shape->segment_size, !shape->slow);
	}
	journal_file_name(name, options->name, 0);
	if (result >= 0)
		result = disk->open(disk->self, name);
	if (result >= 0)
		result = first_put(options, shape, result);
	return result >= 0 || complain(error, options, strerror(-result));
}

/* Goes on behind the last block of the chain. */
static void
position_restore(struct journal *j)
{
	memset(j->ends, 0, j->segments_count * sizeof(*j->ends));
	j->weighty = 0;
	const struct journal_scan *scan = &j->scan;
	const struct journal_header *last = &scan->last->header;
	j->block = last->block + 1;
	j->done = last->block;
	j->told = last->durable;
	j->previous = last->checksum;
	j->last = last->first + last->records - 1;
	j->durable = j->last;
	j->trimmed = j->stated = j->freed = scan->trimmed;
	j->next = (struct journal_position){
	    .segment = last->segment,
	    .offset = journal_block_end(last),
	};
	j->oldest = last->segment;
	for (uint32_t i = 0; i < scan->found_count; i++) {
		const struct journal_header *header = &scan->found[i].header;
		if (!scan->found[i].linked)
			continue;
		if (header->segment < j->oldest)
			j->oldest = header->segment;
		if (header->records > 0)
			j->weighty = header->block;
		j->ends[header->segment % j->segments_count] = header->first + header->records - 1;
		struct journal_file *file = journal_file(j, header->segment);
		file->size = journal_block_end(header);
		if (file->first_block == 0)
			file->first_block = header->block;
	}
	if (scan->last->kind == JOURNAL_CUT && last->segment + 1 - j->oldest < j->segments_count)
		j->next = (struct journal_position){.segment = last->segment + 1};
}

static bool
restore(struct journal *j, const struct journal_options *options, char *error)
{
	struct journal_scan *scan = &j->scan;
	if (!journal_scan_open(scan, options, error))
		return false;
	if (scan->gaps > 0 && !options->salvage) {
		snprintf(error, JOURNAL_ERROR_SIZE, "%s", scan->damage);
		return false;
	}
	j->segment_size = scan->segment_size;
	j->segments_count = scan->files_count;
	if (j->segments_count < JOURNAL_SEGMENTS_MIN || j->segment_size < segment_size_min(options))
		return complain(error, options, "was made for smaller messages, or fewer at once");
	j->ends = calloc(j->segments_count, sizeof(*j->ends));
	j->files = calloc(j->segments_count, sizeof(*j->files));
	buffers_take(j, options);
	j->parity = j->disk->parity ? aligned_alloc(DISK_UNIT, sizeof(*j->parity)) : NULL;
	if (j->ends == NULL || j->files == NULL || j->buffers == NULL ||
	    (j->disk->parity && j->parity == NULL))
		return complain(error, options, strerror(ENOMEM));
	if (j->parity != NULL)
		memset(j->parity, 0, sizeof(*j->parity));
	if (scan->last != NULL)
		position_restore(j);
	/* The numbers of lost blocks are not used again: the gap stays until it is trimmed. */
	if (scan->gaps > 0 && scan->promised > j->done) {
		j->done = scan->promised;
		j->block = j->done + 1;
	}
	j->fills = options->fills;
	j->sparse = options->sparse;
	journal_space_init(j);
	return true;
}

struct journal *
journal_open(const struct journal_options *options, char *error)
{
	check(options->blocks_count >= 2 && options->blocks_count < JOURNAL_BLOCKS_MAX);
	struct journal *j = calloc(1, sizeof(*j));
	if (j == NULL) {
		(void)complain(error, options, strerror(ENOMEM));
		return NULL;
	}
	owner_set(j, options);
	j->block_size = block_size_of(options);
	j->blocks_count = options->blocks_count;
	if (restore(j, options, error))
		return j;
	journal_close(j);
	return NULL;
}

bool
journal_rewind(struct journal *j, uint64_t number, char *error)
{
	check(j->scan.bytes != NULL);
	if (number == j->last)
		return true;
	/* No block with records ends at 0, so the chain cannot be cut there. */
	if (number == 0) {
		j->trimmed = j->scan.trimmed = j->last + 1;
		return true;
	}
	if (!journal_scan_end(&j->scan, number, error))
		return false;
	position_restore(j);
	return true;
}

bool
journal_grow(struct journal *j, uint64_t extra, char *error)
{
	check(j->scan.bytes != NULL);
	check(extra % DISK_UNIT == 0);
	if (extra > GROWN_SIZE_MAX || j->segment_size > GROWN_SIZE_MAX - extra) {
		snprintf(error, JOURNAL_ERROR_SIZE, "%.16s: its files cannot grow beyond 1 GiB",
		    j->scan.name);
		return false;
	}
	j->segment_size += extra;
	journal_space_init(j);
	return true;
}

/* Parity then covers every block, so no later damage can pass for a torn write. */
static void
end_record(struct journal *j)
{
	uint64_t done = UINT64_MAX;
	while (!j->failed && parity_drain(j->parity) && done != j->done) {
		done = j->done;
		journal_land(j);
	}
}

void
journal_close(struct journal *j)
{
	if (j == NULL)
		return;
	j->disk->settle(j->disk->self);
	if (j->prepared && j->parity != NULL)
		end_record(j);
	journal_scan_close(&j->scan);
	free(j->parity);
	free(j->memory);
	free(j->ends);
	free(j->files);
	free(j);
}
