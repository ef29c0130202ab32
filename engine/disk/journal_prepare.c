/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Every change that a start makes to a journal's files. See journal.h. The steps are ordered so
 * that after a crash at any of them the next start reaches the same verdict.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/disk/journal_inner.h"
#include "engine/disk/journal_repair.h"
#include "engine/disk/journal_search.h"

/* Creates or extends a file, and opens it unless it is open. */
static int
file_provide(const struct disk *disk, const char *name, uint64_t size, uint32_t *file)
{
	int result = disk->make(disk->self, name, size, false);
	if (result < 0 || *file != JOURNAL_NO_FILE)
		return result;
	result = disk->open(disk->self, name);
	if (result < 0)
		return result;
	*file = (uint32_t)result;
	return 0;
}

static int
slot_put(struct journal_scan *scan, uint64_t offset, struct parity_slot *slot)
{
	const struct disk_place place = {offset, parity_slot_seal(slot), scan->parity_file};
	return scan->disk->put(scan->disk->self, &place, slot);
}

/* Later steps remove the evidence of a loss, so it is first recorded where it stays. */
static int
parity_provide(struct journal *j)
{
	struct journal_scan *scan = &j->scan;
	char name[JOURNAL_NAME_SIZE];
	if (j->parity == NULL && scan->gaps == 0)
		return 0;
	parity_file_name(name, scan->name);
	int result = file_provide(j->disk, name,
	    parity_file_size(j->segments_count, j->segment_size), &scan->parity_file);
	uint64_t block = scan->gaps > 0 ? j->done : journal_anchor_due(j);
	block += block == 0; /* every journal began with block 1 */
	/* Only a rewind ends a chain below its anchor. */
	bool rewound = scan->anchored > j->done;
	/* An intact journal needs no write, which a full copy-on-write disk would refuse. */
	bool holds = scan->anchored > block || (scan->gaps == 0 && scan->anchored != 0);
	j->space.anchored = holds && !rewound ? scan->anchored : block;
	if (result < 0 || j->space.anchored == scan->anchored)
		return result;
	scan->slot->head = (struct parity_head){.id = j->id, .durable = block};
	result = slot_put(scan, 0, scan->slot);
	/* Older releases left no space for it. It is written once there is some. */
	if (result == -ENOSPC && scan->anchored == 0 && scan->gaps == 0) {
		j->space.anchored = 0;
		j->space.anchor_lacks_space = true;
		return 0;
	}
	return result;
}

/* The current segment grows first: were it the shorter one, it would seem to have lost its end. */
static int
segments_provide(struct journal *j)
{
	int result = 0;
	for (uint32_t i = 0; result == 0 && i < j->segments_count; i++) {
		char name[JOURNAL_NAME_SIZE];
		uint32_t index = (uint32_t)((j->next.segment + i) % j->segments_count);
		journal_file_name(name, j->scan.name, index);
		result = file_provide(j->disk, name, j->segment_size, &j->scan.files[index]);
	}
	return result;
}

static int
repairs_write(struct journal_scan *scan, uint32_t index)
{
	char ignored[JOURNAL_ERROR_SIZE];
	int result = 0;
	if (!scan->segments[index].repaired)
		return 0;
	if (!journal_search_load(scan, index, ignored))
		return -EIO;
	uint64_t units = scan->segments[index].used / DISK_UNIT;
	for (uint64_t i = 0; result == 0 && i < units; i++) {
		struct disk_place run = {.file = scan->files[index], .offset = i * DISK_UNIT};
		for (; i < units && scan->units[i] == JOURNAL_UNIT_REPAIRED; i++)
			run.size += DISK_UNIT;
		if (run.size > 0)
			result = scan->disk->put(scan->disk->self, &run, scan->bytes + run.offset);
	}
	return result;
}

/* A slot that covers blocks beyond the chain would bring them back, or report them as lost. */
static int
slots_erase(struct journal_scan *scan, uint32_t index)
{
	const struct journal_segment *segment = &scan->segments[index];
	int result = 0;
	if (!segment->searched || scan->promised <= journal_scan_reach(scan))
		return 0;
	for (uint32_t i = parity_stripes(scan->segment_size); result == 0 && i-- > 0;) {
		if (!journal_repair_slot(scan, index, i) ||
		    scan->slot->head.durable <= journal_scan_reach(scan))
			continue;
		scan->slot->head = (struct parity_head){.id = scan->id};
		result = slot_put(scan, parity_offset(scan->files_count, index, i), scan->slot);
	}
	return result;
}

/* The size of the block at `at` in the loaded file, if it is of a segment yet to come; else 0. */
static uint32_t
stale_size(const struct journal *j, uint32_t index, uint64_t at)
{
	const struct journal_header *header = (const void *)(j->scan.bytes + at);
	uint64_t available = j->scan.segments[index].used - at;
	bool stale =
	    available > 0 && journal_block_parse(j->scan.bytes + at, available) == JOURNAL_WHOLE &&
	    header->id == j->id && header->unit == at / DISK_UNIT &&
	    header->segment % j->segments_count != index && header->segment >= j->next.segment;
	return stale ? (uint32_t)journal_units(header->size) : 0;
}

/*
 * After a loss, the journal goes on in an earlier segment. A recycled file could then get its
 * former name back, and its blocks would be taken for the newest.
 */
static int
stale_erase(struct journal *j, uint32_t index)
{
	enum { RUN_SIZE = 1 << 20 };
	struct journal_scan *scan = &j->scan;
	if (scan->gaps == 0 && scan->segments[index].stale_end <= j->next.segment)
		return 0;
	/* A repair from an outdated slot could hide them. */
	int result = journal_search_read(scan, index);
	for (uint64_t at = 0; result == 0 && at < scan->segments[index].used;) {
		struct disk_place run = {.file = scan->files[index], .offset = at};
		for (uint32_t size = 1; size > 0 && run.size < RUN_SIZE; run.size += size)
			size = stale_size(j, index, at + run.size);
		memset(scan->bytes + at, 0, run.size);
		if (run.size > 0)
			result = scan->disk->put(scan->disk->self, &run, scan->bytes + at);
		at += run.size > 0 ? run.size : DISK_UNIT;
	}
	return result;
}

/* Makes the open slot that of `stripe` up to the end of block `last`, and stores it if need be. */
static int
stripe_cover(struct journal *j, const struct journal_header *last, uint32_t stripe)
{
	struct journal_scan *scan = &j->scan;
	struct parity_slot *slot = &j->parity->open;
	char ignored[JOURNAL_ERROR_SIZE];
	check(j->segments_count > 0);
	uint32_t index = (uint32_t)(last->segment % j->segments_count);
	uint64_t begin = (uint64_t)stripe * PARITY_STRIPE_SIZE;
	uint64_t units = (journal_block_end(last) - begin) / DISK_UNIT;
	units = units < PARITY_UNITS ? units : PARITY_UNITS;
	if (journal_repair_slot(scan, index, stripe) && scan->slot->head.units == units &&
	    scan->slot->head.segment == last->segment) {
		*slot = *scan->slot;
		return 0;
	}
	if (!journal_search_load(scan, index, ignored))
		return -EIO;
	slot->head = (struct parity_head){
	    .id = j->id, .durable = last->block, .segment = last->segment, .stripe = stripe};
	for (uint64_t i = 0; i < units; i++)
		parity_slot_add(slot, scan->bytes + begin + i * DISK_UNIT);
	return slot_put(scan, parity_offset(j->segments_count, index, stripe), slot);
}

/* `last` is the chain's last block in its segment. */
static int
segment_cover(struct journal *j, const struct journal_header *last)
{
	int result = 0;
	for (uint32_t i = 0; result == 0 && i < parity_stripes(journal_block_end(last)); i++)
		result = stripe_cover(j, last, i);
	return result;
}

/* Adds the parity that a crash, damage or an older release has left out. */
static int
chain_cover(struct journal *j)
{
	const struct journal_header *last = NULL;
	int result = 0;
	j->parity->disk = j->disk;
	j->parity->file = j->scan.parity_file;
	j->parity->segments_count = j->segments_count;
	for (uint32_t i = 0; result == 0 && i < j->scan.found_count; i++) {
		const struct journal_found *found = &j->scan.found[i];
		if (!found->linked)
			continue;
		if (last != NULL && last->segment != found->header.segment)
			result = segment_cover(j, last);
		last = &found->header;
	}
	return result == 0 && last != NULL ? segment_cover(j, last) : result;
}

static int
steps_run(struct journal *j)
{
	int result = parity_provide(j);
	if (result == 0)
		result = segments_provide(j);
	for (uint32_t i = 0; result == 0 && i < j->segments_count; i++)
		result = repairs_write(&j->scan, i);
	for (uint32_t i = 0; result == 0 && i < j->segments_count; i++)
		result = slots_erase(&j->scan, i);
	for (uint32_t i = 0; result == 0 && i < j->segments_count; i++)
		result = stale_erase(j, i);
	if (result == 0 && j->scan.last != NULL)
		result = journal_scan_cut(&j->scan);
	if (result == 0 && j->parity != NULL)
		result = chain_cover(j);
	journal_space_init(j);
	return result;
}

bool
journal_prepare(struct journal *j, char *error)
{
	if (j->prepared)
		return true;
	check(j->scan.bytes != NULL);
	int result = steps_run(j);
	j->failed = result < 0;
	j->prepared = !j->failed;
	if (j->failed)
		snprintf(error, JOURNAL_ERROR_SIZE, "%.16s: %s: %s", j->scan.name,
		    strerror(-result),
		    result == -ENOSPC ? "free some space and start again" : "check the disk");
	journal_scan_close(&j->scan);
	return j->prepared;
}
