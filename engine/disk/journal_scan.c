/* SPDX-License-Identifier: Apache-2.0 */
/* See journal_scan.h. */
#include "engine/disk/journal_scan.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/disk/journal_repair.h"
#include "engine/disk/journal_rule.h"
#include "engine/disk/journal_search.h"

/* Blocks are missing behind `before`, up to number `last`. */
static void
gap_note(struct journal_scan *scan, const struct journal_header *before, uint64_t last)
{
	if (!JOURNAL_RULE(JOURNAL_PROMISED) || scan->gaps++ > 0)
		return;
	char what[JOURNAL_ERROR_SIZE / 2];
	snprintf(what, sizeof(what),
	    "is damaged from byte %" PRIu64 " on: blocks %" PRIu64 " to %" PRIu64
	    " were on disk and are not whole",
	    journal_block_end(before), before->block + 1,
	    last > before->block ? last : before->block + 1);
	(void)journal_search_complain(
	    scan->damage, scan, (uint32_t)(before->segment % scan->files_count), what);
}

/* By all its numbers, maybe with others in between. */
static bool
is_behind(const struct journal_header *header, const struct journal_header *before)
{
	return header->block > before->block && header->first >= before->first + before->records &&
	       (header->segment > before->segment ||
		   (header->segment == before->segment && header->unit > before->unit));
}

static bool
follows(const struct journal_header *header, const struct journal_header *before)
{
	if (!JOURNAL_RULE(JOURNAL_FOLLOWED))
		return header->block > before->block;
	return is_behind(header, before) && header->block == before->block + 1 &&
	       header->first == before->first + before->records &&
	       (header->previous == before->checksum || !JOURNAL_RULE(JOURNAL_CHAINED));
}

/*
 * Links blocks that follow each other. Below the last promised one a missing block is a gap,
 * which the chain goes on behind; above it is the end. What a block beyond the end says of
 * trimming was not to count before all in front of it was on disk.
 */
static void
chain_link(struct journal_scan *scan)
{
	for (uint32_t i = 0; i < scan->found_count; i++) {
		struct journal_found *next = &scan->found[i];
		const struct journal_header *last = scan->last == NULL ? NULL : &scan->last->header;
		if (last != NULL && !follows(&next->header, last) &&
		    (last->block >= scan->promised || !is_behind(&next->header, last)))
			continue;
		next->linked = true;
		scan->last = next;
		if (next->header.trimmed > scan->trimmed)
			scan->trimmed = next->header.trimmed;
	}
}

/*
 * Unlinks what is in front of the first record that is needed, or, where all are trimmed, of the
 * last promised block. Returns the index of the first block that is left, found_count: none.
 */
static uint32_t
chain_begin(struct journal_scan *scan)
{
	uint64_t needed = scan->trimmed > 0 ? scan->trimmed : 1;
	uint64_t promised = scan->promised > 0 ? scan->promised : 1;
	for (uint32_t i = 0; i < scan->found_count; i++) {
		const struct journal_header *header = &scan->found[i].header;
		if (scan->found[i].linked &&
		    (header->first + header->records > needed || header->block == promised ||
			&scan->found[i] == scan->last))
			return i;
		scan->found[i].linked = false;
	}
	scan->last = NULL;
	return scan->found_count;
}

/* Is the beginning there: the first record that is needed, or the first of all? */
static void
beginning_check(struct journal_scan *scan, uint32_t begin)
{
	uint64_t needed = scan->trimmed > 0 ? scan->trimmed : 1;
	/* Where the ring has come round since, others have taken its place. */
	if (begin < scan->found_count && scan->found[begin].header.first <= needed &&
	    scan->last->header.segment - scan->found[begin].header.segment < scan->files_count)
		return;
	if (!JOURNAL_RULE(JOURNAL_PROMISED) && scan->found_count > 0)
		return;
	scan->gaps++;
	scan->sound = begin < scan->found_count ? scan->found[begin].header.first : UINT64_MAX;
	char what[JOURNAL_ERROR_SIZE / 2];
	snprintf(what, sizeof(what),
	    "or a file after it is damaged: record %" PRIu64 " was on disk and is not whole",
	    needed);
	(void)journal_search_complain(scan->damage, scan, 0,
	    scan->found_count == 0 ? "and the files after it hold no journal" : what);
}

static void
chain_check(struct journal_scan *scan, uint32_t begin)
{
	const struct journal_header *last = NULL;
	for (uint32_t i = begin; i < scan->found_count; i++) {
		const struct journal_header *next = &scan->found[i].header;
		if (!scan->found[i].linked)
			continue;
		if (last != NULL && !follows(next, last)) {
			gap_note(scan, last, next->block - 1);
			scan->sound = next->first;
		}
		last = next;
	}
	if (last != NULL && last->block < scan->promised) {
		gap_note(scan, last, scan->promised);
		scan->sound = UINT64_MAX;
	}
}

/* Without an anchor, the chain may be a free segment, and any lost file the newest. */
static bool
may_be_outdated(const struct journal_scan *scan)
{
	bool lost = false;
	for (uint32_t i = 0; i < scan->files_count; i++)
		lost |= scan->segments[i].size == 0 || scan->segments[i].severed;
	return lost && (scan->anchored == 0 || !scan->disk->parity);
}

/*
 * Could another block have followed in a part of a file that is gone? It counts as lost then. A
 * block takes a quarter of a segment at most, and begins the next one only if it does not fit, or
 * after a JOURNAL_CUT. The files may have grown since, so it may have been full at their first
 * size.
 */
static void
tail_check(struct journal_scan *scan)
{
	if (scan->last == NULL)
		return;
	const struct journal_header *last = &scan->last->header;
	uint64_t block_size_max = scan->segment_size / 4;
	uint64_t end = journal_block_end(last) + block_size_max + DISK_UNIT;
	uint64_t own = scan->segments[last->segment % scan->files_count].size;
	uint64_t next = scan->segments[(last->segment + 1) % scan->files_count].size;
	bool may_be_full =
	    end > scan->segment_size ||
	    journal_block_end(last) + scan->first_size / 4 + DISK_UNIT > scan->first_size;
	bool cut =
	    (own < scan->segment_size && own < end) || (may_be_full && next < block_size_max);
	if (scan->last->kind == JOURNAL_CUT)
		cut = next < block_size_max;
	if ((cut || may_be_outdated(scan)) && scan->promised <= last->block)
		scan->promised = last->block + 1;
}

static void
repairs_count(struct journal_scan *scan)
{
	for (uint32_t i = 0; i < scan->found_count; i++) {
		const struct journal_found *found = &scan->found[i];
		if (!found->linked || !found->repaired)
			continue;
		scan->segments[found->header.segment % scan->files_count].repaired = true;
		scan->repaired++;
	}
}

/* A missing or truncated file explains the damage better than block numbers do. */
static void
files_blame(struct journal_scan *scan)
{
	bool any = false;
	for (uint32_t i = 0; i < scan->files_count; i++)
		any |= scan->files[i] != JOURNAL_NO_FILE;
	for (uint32_t i = scan->files_count; any && i-- > 0;) {
		if (scan->segments[i].size < scan->segment_size)
			(void)journal_search_complain(scan->damage, scan, i,
			    scan->files[i] == JOURNAL_NO_FILE ? "is missing" : "is truncated");
	}
}

static void
chain_find(struct journal_scan *scan)
{
	for (uint32_t i = 0; i < scan->found_count; i++)
		scan->found[i].linked = false;
	scan->last = NULL;
	scan->trimmed = 0;
	scan->gaps = 0;
	scan->sound = 1;
	chain_link(scan);
	tail_check(scan);
	uint32_t begin = chain_begin(scan);
	beginning_check(scan, begin);
	chain_check(scan, begin);
}

/* Where something is missing, all files count, and then what the peers have. */
static bool
chain_salvage(struct journal_scan *scan, char *error)
{
	if (!journal_search_rest(scan, error))
		return false;
	chain_find(scan);
	if (scan->gaps > 0 && journal_repair_borrow(scan)) {
		scan->found_count = 0;
		scan->loaded = UINT32_MAX;
		for (uint32_t i = 0; i < scan->files_count; i++)
			scan->segments[i].searched = false;
		if (!journal_search_rest(scan, error))
			return false;
		chain_find(scan);
	}
	files_blame(scan);
	return true;
}

/* A CRC is linear: the difference that one wrong bit makes depends only on that bit's place. */
static bool
has_one_wrong_bit(const struct journal_header *header)
{
	const uint32_t polynomial = 0x82f63b78;
	uint32_t difference = journal_checksum(header) ^ header->checksum;
	uint32_t made = 1u << 31;
	for (uint64_t i = 0; i < 8ull * header->size && made != difference; i++)
		made = made >> 1 ^ (made & 1 ? polynomial : 0);
	return difference == 0 || made == difference;
}

/* A wrong bit in the size changes what the checksum is taken over. */
static bool
has_wrong_size(struct journal_header *header, uint64_t available)
{
	bool whole = false;
	for (uint32_t bit = 1; bit != 0 && !whole; bit <<= 1) {
		header->size ^= bit;
		whole = journal_block_parse((const uint8_t *)header, available) == JOURNAL_WHOLE;
		header->size ^= bit;
	}
	return whole;
}

/* `header` is at the place of the next block, with `available` bytes from there on. */
static enum journal_tail
tail_judge(const struct journal_scan *scan, struct journal_header *header, uint64_t available)
{
	enum { SECTOR_SIZE = 512 };
	const struct journal_header *last = &scan->last->header;
	const uint8_t *bytes = (const uint8_t *)header;
	int signs = (header->id == scan->id) + (header->block == last->block + 1) +
		    (header->previous == last->checksum);
	if (signs < 2 || (header->records == 0 && header->size == sizeof(*header)) ||
	    journal_block_parse(bytes, available) != JOURNAL_NOTHING)
		return JOURNAL_TAIL_CLEAN;
	bool fits = header->size >= sizeof(*header) && header->size <= available;
	if ((fits && has_one_wrong_bit(header)) || has_wrong_size(header, available))
		return JOURNAL_TAIL_DAMAGED;
	return fits && header->size <= SECTOR_SIZE ? JOURNAL_TAIL_DAMAGED : JOURNAL_TAIL_TORN;
}

/* The next block follows the last one, or begins the next segment. */
static bool
tail_find(struct journal_scan *scan, char *error)
{
	for (uint32_t i = 2; scan->last != NULL && scan->tail == JOURNAL_TAIL_CLEAN && i-- > 0;) {
		const struct journal_header *last = &scan->last->header;
		uint32_t index = (uint32_t)((last->segment + i) % scan->files_count);
		const struct journal_segment *segment = &scan->segments[index];
		uint64_t at = i == 0 ? journal_block_end(last) : 0;
		if (at >= segment->used || (at == 0 && segment->begins))
			continue;
		if (!journal_search_load(scan, index, error))
			return false;
		scan->tail = tail_judge(scan, (void *)(scan->bytes + at), segment->used - at);
	}
	return true;
}

bool
journal_scan_open(struct journal_scan *scan, const struct journal_options *options, char *error)
{
	memset(scan, 0, sizeof(*scan));
	scan->disk = options->disk;
	scan->name = options->name;
	scan->id = options->owner.id != 0 ? journal_id(&options->owner, options->name) : 0;
	scan->first_size = options->fallback.segment_size != 0 ? options->fallback.segment_size
							       : JOURNAL_SEGMENT_SIZE_MAX;
	scan->loaded = UINT32_MAX;
	if (!journal_search_open(scan, &options->fallback, error) ||
	    !journal_search_last(scan, error))
		return false;
	chain_find(scan);
	if (scan->gaps > 0 && !chain_salvage(scan, error))
		return false;
	repairs_count(scan);
	return !options->fills || tail_find(scan, error);
}

void
journal_scan_close(struct journal_scan *scan)
{
	journal_repair_close(scan);
	free(scan->found);
	free(scan->bytes);
	free(scan->segments);
	scan->found = NULL;
	scan->bytes = NULL;
	scan->segments = NULL;
	scan->last = NULL;
}

struct filter {
	journal_reader *reader;
	void *context;
};

static bool
record_filter(void *context, const struct journal_record *record)
{
	const struct filter *filter = context;
	return record->kind == JOURNAL_CUT || filter->reader(filter->context, record);
}

/* Gives the records of a block that was found. *more: the reader wants to go on. */
static bool
block_read(struct journal_scan *scan, const struct journal_header *header, journal_reader *reader,
    void *context, bool *more, char *error)
{
	uint32_t index = (uint32_t)(header->segment % scan->files_count);
	uint64_t at = (uint64_t)header->unit * DISK_UNIT;
	if (!journal_search_load(scan, index, error))
		return false;
	const struct journal_header *again = (const void *)(scan->bytes + at);
	uint64_t used = scan->segments[index].used;
	if (at >= used || journal_block_parse(scan->bytes + at, used - at) != JOURNAL_WHOLE ||
	    again->checksum != header->checksum)
		return journal_search_complain(
		    error, scan, index, "reads differently the second time: replace the disk");
	*more = journal_block_read(
	    again, scan->trimmed, record_filter, &(struct filter){reader, context});
	return true;
}

bool
journal_scan_read(struct journal_scan *scan, journal_reader *reader, void *context, char *error)
{
	bool more = true;
	for (uint32_t i = 0; more && i < scan->found_count; i++) {
		const struct journal_header *header = &scan->found[i].header;
		if (!scan->found[i].linked || header->first + header->records <= scan->trimmed)
			continue;
		if (!block_read(scan, header, reader, context, &more, error))
			return false;
	}
	return true;
}

bool
journal_scan_last(struct journal_scan *scan, enum journal_kind kind, journal_reader *reader,
    void *context, char *error)
{
	bool more;
	for (uint32_t i = scan->found_count; i-- > 0;) {
		const struct journal_found *found = &scan->found[i];
		if (found->linked && found->kind == kind)
			return block_read(scan, &found->header, reader, context, &more, error);
	}
	return true;
}

static bool
is_erased(const struct journal_scan *scan, uint32_t i, uint64_t begin)
{
	return !scan->found[i].linked && scan->found[i].header.block >= begin &&
	       JOURNAL_RULE(JOURNAL_CHAINED);
}

/* The last one first: what is left after a crash is a chain. */
int
journal_scan_cut(struct journal_scan *scan)
{
	check(scan->last != NULL);
	uint32_t begin = 0;
	while (!scan->found[begin].linked)
		begin++;
	void *zero = aligned_alloc(DISK_UNIT, DISK_UNIT);
	if (zero == NULL)
		return -ENOMEM;
	memset(zero, 0, DISK_UNIT);
	int result = 0;
	for (uint32_t i = scan->found_count; result == 0 && i-- > begin;) {
		const struct journal_header *header = &scan->found[i].header;
		struct disk_place place = {
		    .file = scan->files[header->segment % scan->files_count],
		    .offset = (uint64_t)header->unit * DISK_UNIT,
		    .size = DISK_UNIT,
		};
		if (is_erased(scan, i, scan->found[begin].header.block))
			result = scan->disk->put(scan->disk->self, &place, zero);
	}
	free(zero);
	return result;
}

bool
journal_scan_end(struct journal_scan *scan, uint64_t number, char *error)
{
	const struct journal_found *last = NULL;
	for (uint32_t i = 0; i < scan->found_count; i++) {
		struct journal_found *found = &scan->found[i];
		if (found->linked && found->header.first + found->header.records <= number + 1)
			last = found;
		else
			found->linked = false;
	}
	if (last == NULL || last->header.first + last->header.records != number + 1)
		return journal_search_complain(
		    error, scan, 0, "cannot go back: a block is missing");
	scan->last = last;
	return true;
}
