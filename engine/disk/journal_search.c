/* SPDX-License-Identifier: Apache-2.0 */
/* See journal_search.h. */
#include "engine/disk/journal_search.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/disk/journal_repair.h"
#include "engine/disk/journal_rule.h"

enum { MISSING_RUN_MAX = 8 }; /* names that are tried beyond the last file known to exist */
enum { READ_SIZE_MAX = 1 << 30 };

void
journal_file_name(char *name, const char *journal, uint32_t index)
{
	snprintf(name, JOURNAL_NAME_SIZE, "%.16s-%04" PRIu32, journal, index);
}

bool
journal_search_complain(
    char *error, const struct journal_scan *scan, uint32_t index, const char *what)
{
	char name[JOURNAL_NAME_SIZE];
	journal_file_name(name, scan->name, index);
	snprintf(error, JOURNAL_ERROR_SIZE, "%s %s", name, what);
	return false;
}

/* The number of files, as the first block of this one states it; 0: that is not whole. */
static uint32_t
count_peek(const struct disk *disk, uint32_t file, uint64_t size)
{
	alignas(DISK_UNIT) union {
		struct journal_header header;
		uint8_t bytes[DISK_UNIT];
	} first;
	const struct journal_header *header = &first.header;
	struct disk_place place = {.file = file, .size = DISK_UNIT};
	if (size == 0 || disk->read(disk->self, &place, &first) < 0 ||
	    header->magic != JOURNAL_MAGIC || header->size == 0 || header->size > size ||
	    header->segments > JOURNAL_SEGMENTS_MAX)
		return 0;
	place.size = (uint32_t)journal_units(header->size);
	uint8_t *bytes = aligned_alloc(DISK_UNIT, place.size);
	bool whole = bytes != NULL && disk->read(disk->self, &place, bytes) >= 0 &&
		     journal_block_parse(bytes, place.size) == JOURNAL_WHOLE;
	free(bytes);
	return whole ? header->segments : 0;
}

/* Opens the files that are there. The largest has the size of a segment. */
static bool
files_open(struct journal_scan *scan, const struct journal_shape *fallback, char *error)
{
	const struct disk *disk = scan->disk;
	uint32_t stated = 0;
	memset(scan->files, UINT8_MAX, sizeof(scan->files));
	scan->files_count = fallback->segments_count;
	for (uint32_t i = 0; i < (stated != 0 ? stated : scan->files_count + MISSING_RUN_MAX);
	     i++) {
		char name[JOURNAL_NAME_SIZE];
		journal_file_name(name, scan->name, i);
		int file = i < JOURNAL_SEGMENTS_MAX ? disk->open(disk->self, name) : -ENOENT;
		if (file == -ENOENT)
			continue;
		int64_t size = file < 0 ? file : disk->size(disk->self, (uint32_t)file);
		if (size < 0)
			return journal_search_complain(error, scan, i, strerror((int)-size));
		uint64_t usable = (uint64_t)size / DISK_UNIT * DISK_UNIT;
		if (usable > JOURNAL_SEGMENT_SIZE_MAX)
			return journal_search_complain(
			    error, scan, i, "is too large for a segment");
		scan->segment_size = usable > scan->segment_size ? usable : scan->segment_size;
		scan->files[i] = (uint32_t)file;
		scan->files_count = i < scan->files_count ? scan->files_count : i + 1;
		if (stated == 0)
			stated = count_peek(disk, (uint32_t)file, usable);
	}
	if (stated != 0)
		scan->files_count = stated;
	if (scan->segment_size == 0 || scan->segment_size < fallback->segment_size_min)
		scan->segment_size = fallback->segment_size;
	return scan->segment_size > 0 || journal_search_complain(error, scan, 0, "is missing");
}

bool
journal_search_open(struct journal_scan *scan, const struct journal_shape *fallback, char *error)
{
	const struct disk *disk = scan->disk;
	if (!files_open(scan, fallback, error))
		return false;
	scan->bytes = aligned_alloc(DISK_UNIT, scan->segment_size);
	scan->segments = calloc(scan->files_count, sizeof(*scan->segments));
	if (scan->bytes == NULL || scan->segments == NULL)
		return journal_search_complain(error, scan, 0, strerror(ENOMEM));
	for (uint32_t i = 0; i < scan->files_count; i++) {
		if (scan->files[i] == JOURNAL_NO_FILE)
			continue;
		int64_t size = disk->size(disk->self, scan->files[i]);
		int64_t used = size < 0 ? size : disk->used(disk->self, scan->files[i]);
		if (used < 0)
			return journal_search_complain(error, scan, i, strerror((int)-used));
		scan->segments[i].size = (uint64_t)size / DISK_UNIT * DISK_UNIT;
		scan->segments[i].used = (uint64_t)used / DISK_UNIT * DISK_UNIT;
		check(scan->segments[i].used <= scan->segment_size);
	}
	int result = journal_repair_open(scan);
	if (result < 0)
		snprintf(
		    error, JOURNAL_ERROR_SIZE, "parity-%.16s: %s", scan->name, strerror(-result));
	return result == 0;
}

/* What cannot be read is as good as zero: found missing, like anything else that is damaged. */
int
journal_search_read(struct journal_scan *scan, uint32_t index)
{
	const struct disk *disk = scan->disk;
	const struct journal_segment *segment = &scan->segments[index];
	uint64_t used = segment->used < segment->size ? segment->used : segment->size;
	scan->loaded = UINT32_MAX;
	memset(scan->bytes + used, 0, segment->used - used);
	struct disk_place place = {.file = scan->files[index]};
	int result = 0;
	for (; result == 0 && place.offset < used; place.offset += place.size) {
		place.size = (uint32_t)(used - place.offset < READ_SIZE_MAX ? used - place.offset
									    : READ_SIZE_MAX);
		result = disk->read(disk->self, &place, scan->bytes + place.offset);
	}
	if (result != -EIO)
		return result;
	place.size = DISK_UNIT;
	for (place.offset = 0; place.offset < used; place.offset += DISK_UNIT) {
		uint8_t *unit = scan->bytes + place.offset;
		if (disk->read(disk->self, &place, unit) < 0)
			memset(unit, 0, DISK_UNIT);
	}
	return 0;
}

bool
journal_search_load(struct journal_scan *scan, uint32_t index, char *error)
{
	if (scan->loaded == index)
		return true;
	int result = journal_search_read(scan, index);
	if (result < 0)
		return journal_search_complain(error, scan, index, strerror(-result));
	journal_repair_segment(scan, index);
	scan->loaded = index;
	return true;
}

static bool
kind_note(void *kind, const struct journal_record *record)
{
	*(uint16_t *)kind = record->kind;
	return true;
}

static bool
found_add(struct journal_scan *scan, const struct journal_header *header)
{
	struct journal_found found = {.header = *header};
	found.repaired = memchr(scan->units + header->unit, JOURNAL_UNIT_REPAIRED,
			     journal_units(header->size) / DISK_UNIT) != NULL;
	(void)journal_block_read(header, 0, kind_note, &found.kind);
	if (scan->found_count == scan->found_capacity) {
		uint32_t capacity = scan->found_capacity == 0 ? 1024 : scan->found_capacity * 2;
		void *larger = realloc(scan->found, capacity * sizeof(*scan->found));
		if (larger == NULL)
			return false;
		scan->found = larger;
		scan->found_capacity = capacity;
	}
	scan->found[scan->found_count++] = found;
	if (header->durable > scan->promised)
		scan->promised = header->durable;
	return true;
}

/*
 * Refuses what a whole block shows to be another owner's, or a later release's. What does
 * not begin the segment may be a part of a record: that one cannot know our id.
 */
static bool
block_judge(const struct journal_scan *scan, uint32_t index, const struct journal_header *header,
    enum journal_parsed parsed, char *error)
{
	bool begins = (const uint8_t *)header == scan->bytes;
	if (parsed == JOURNAL_NEWER && (begins || header->id == scan->id))
		return journal_search_complain(
		    error, scan, index, "is of a later release: open it with that one");
	if (parsed != JOURNAL_WHOLE || header->id == scan->id || !begins)
		return true;
	char what[JOURNAL_ERROR_SIZE / 2];
	snprintf(what, sizeof(what),
	    "is of another data directory: replica %u of cluster %08x, life %u", header->replica,
	    header->cluster, header->life);
	return journal_search_complain(error, scan, index, what);
}

/* A block from before its file was recycled. Its promise may be the only trace of lost files. */
static void
stale_note(struct journal_scan *scan, uint32_t index, const struct journal_header *header)
{
	struct journal_segment *segment = &scan->segments[index];
	if (header->segment >= segment->stale_end)
		segment->stale_end = header->segment + 1;
	if (header->durable > scan->promised)
		scan->promised = header->durable;
}

/* *ours: it is a whole block of this journal, in its place. False: it does not belong here at all.
 */
static bool
block_look(struct journal_scan *scan, uint32_t index, const struct journal_header *header,
    uint64_t available, bool *ours, char *error)
{
	uint64_t at = (uint64_t)((const uint8_t *)header - scan->bytes);
	enum journal_parsed parsed = journal_block_parse((const uint8_t *)header, available);
	if (scan->id == 0 && parsed == JOURNAL_WHOLE)
		scan->id = header->id;
	if (!block_judge(scan, index, header, parsed, error))
		return false;
	*ours = parsed == JOURNAL_WHOLE && header->id == scan->id;
	if (*ours && header->segments > scan->files_count)
		return journal_search_complain(error, scan, scan->files_count, "is missing");
	*ours = *ours && header->unit == at / DISK_UNIT;
	if (*ours && header->segment % scan->files_count != index) {
		stale_note(scan, index, header);
		*ours = false;
	}
	return true;
}

static bool
segment_search(struct journal_scan *scan, uint32_t index, char *error)
{
	if (!journal_search_load(scan, index, error))
		return false;
	uint64_t used = scan->segments[index].used;
	for (uint64_t at = 0; at < used;) {
		const struct journal_header *header = (const void *)(scan->bytes + at);
		bool ours;
		if (!block_look(scan, index, header, used - at, &ours, error))
			return false;
		if (ours && !found_add(scan, header))
			return journal_search_complain(error, scan, index, strerror(ENOMEM));
		if (ours && at == 0) {
			scan->segments[index].begins = true;
			scan->segments[index].first = *header;
		}
		at += ours ? journal_units(header->size) : DISK_UNIT;
	}
	scan->segments[index].searched = true;
	return true;
}

static int
by_number(const void *a, const void *b)
{
	const struct journal_found *x = a;
	const struct journal_found *y = b;
	return (x->header.block > y->header.block) - (x->header.block < y->header.block);
}

static bool
searched_all(struct journal_scan *scan, char *error)
{
	for (uint32_t i = 0; i < scan->files_count; i++) {
		if (!scan->segments[i].searched && !segment_search(scan, i, error))
			return false;
	}
	return true;
}

static void
found_sort(struct journal_scan *scan)
{
	if (scan->found_count > 0)
		qsort(scan->found, scan->found_count, sizeof(*scan->found), by_number);
}

bool
journal_search_rest(struct journal_scan *scan, char *error)
{
	if (!searched_all(scan, error))
		return false;
	found_sort(scan);
	return true;
}

/* Reads the first block of a file. What cannot be read is not whole. */
static bool
first_look(struct journal_scan *scan, uint32_t index, char *error)
{
	struct journal_segment *segment = &scan->segments[index];
	const struct journal_header *header = (const void *)scan->bytes;
	const struct disk *disk = scan->disk;
	struct disk_place place = {.file = scan->files[index], .size = DISK_UNIT};
	scan->loaded = UINT32_MAX;
	if (segment->used == 0 || disk->read(disk->self, &place, scan->bytes) < 0)
		return true;
	segment->severed = header->magic == JOURNAL_MAGIC && header->size > segment->size;
	if (header->magic != JOURNAL_MAGIC || header->size > segment->used)
		return true;
	place.size = (uint32_t)journal_units(header->size);
	if (place.size > DISK_UNIT && disk->read(disk->self, &place, scan->bytes) < 0)
		return true;
	if (!block_look(scan, index, header, place.size, &segment->begins, error))
		return false;
	segment->first = *header;
	return true;
}

/* Is all that a start needs in this segment and those behind it, as far as they tell? */
static bool
is_enough(const struct journal_scan *scan, const struct journal_header *first)
{
	uint64_t needed = 1;
	for (uint32_t i = 0; i < scan->found_count; i++) {
		const struct journal_header *header = &scan->found[i].header;
		if (header->block <= scan->promised && header->trimmed > needed)
			needed = header->trimmed;
	}
	return first->first <= needed && first->block <= scan->promised;
}

/* From the last segment back to the first one that is needed. */
static bool
last_search(struct journal_scan *scan, uint64_t last, char *error)
{
	for (uint64_t i = 0; i <= last && i < scan->files_count; i++) {
		uint32_t index = (uint32_t)((last - i) % scan->files_count);
		const struct journal_segment *segment = &scan->segments[index];
		if (!segment->searched && !segment_search(scan, index, error))
			return false;
		if (segment->begins && segment->first.segment == last - i &&
		    is_enough(scan, &segment->first))
			return true;
	}
	return true;
}

/*
 * Writes that a crash has cut short may be in the segment behind the last one, too, and where the
 * first block is not whole, that file may be any.
 */
bool
journal_search_last(struct journal_scan *scan, char *error)
{
	uint64_t last = 0;
	/* A tool takes the first id that it sees, which must not be a foreign parity file's. */
	for (uint32_t i = 0; i < scan->files_count; i++) {
		if (!first_look(scan, i, error))
			return false;
	}
	for (uint32_t i = 0; i < scan->files_count; i++) {
		const struct journal_segment *segment = &scan->segments[i];
		if (!segment->begins && !segment_search(scan, i, error))
			return false;
		if (segment->begins && segment->first.segment > last)
			last = segment->first.segment;
	}
	journal_repair_anchor(scan);
	check(scan->files_count > 0);
	uint32_t behind = (uint32_t)((last + 1) % scan->files_count);
	if (JOURNAL_RULE(JOURNAL_BEHIND) && !scan->segments[behind].searched &&
	    !segment_search(scan, behind, error))
		return false;
	if (!last_search(scan, last, error))
		return false;
	found_sort(scan);
	return true;
}
