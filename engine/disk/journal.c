/* SPDX-License-Identifier: Apache-2.0 */
/* Writing a journal. See journal.h; journal_open.c finds out where to go on. */
#include "engine/disk/journal.h"

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"
#include "engine/disk/journal_inner.h"
#include "engine/disk/journal_rule.h"

/* ---- Where blocks go ---------------------------------------------------- */

/*
 * The last unit of a segment is kept for a mark, a block without records that states what
 * has been trimmed: without it a full journal could never be freed.
 */
static bool
place_find(const struct journal *j, uint64_t size, struct journal_position *place)
{
	*place = j->next;
	if (j->next.offset + size + DISK_UNIT > j->segment_size)
		*place = (struct journal_position){.segment = j->next.segment + 1};
	return place->segment - j->oldest < j->segments_count &&
	       place->offset + size <= journal_filled(j, place->segment);
}

/* Would a statement of what was trimmed free a segment? */
static bool
trim_frees(const struct journal *j)
{
	return j->oldest < j->next.segment && j->stated < j->trimmed &&
	       j->ends[j->oldest % j->segments_count] < j->trimmed;
}

static void
segments_free(struct journal *j)
{
	uint64_t freed = JOURNAL_RULE(JOURNAL_STATED) ? j->freed : j->trimmed;
	while (j->oldest < j->next.segment && j->ends[j->oldest % j->segments_count] < freed) {
		j->oldest++;
		j->space.due = j->space.untidy = true;
	}
}

/* ---- Blocks ------------------------------------------------------------- */

static uint8_t *
buffer_at(const struct journal *j, uint64_t number)
{
	return j->buffers + (number % j->blocks_count) * j->block_size;
}

static uint8_t *
mark_buffer(const struct journal *j)
{
	return j->buffers + (uint64_t)j->blocks_count * j->block_size;
}

void
journal_header_write(
    const struct journal *j, struct journal_header *header, const struct journal_position *place)
{
	*header = (struct journal_header){
	    .magic = JOURNAL_MAGIC,
	    .size = header->size,
	    .previous = j->previous,
	    .cluster = j->owner.cluster,
	    .life = j->owner.life,
	    .replica = j->owner.replica,
	    .protocol = j->owner.protocol,
	    .version = JOURNAL_VERSION,
	    .segments = j->segments_count,
	    .id = j->id,
	    .block = j->block,
	    .first = j->last - header->records + 1,
	    .durable = j->done,
	    .trimmed = j->trimmed,
	    .segment = place->segment,
	    .unit = (uint32_t)(place->offset / DISK_UNIT),
	    .records = header->records,
	};
	header->checksum = journal_seal(header, j->sum);
}

/* Hands a block to the disk: header->size and records are set. False: it has no place now. */
static bool
block_write(struct journal *j, struct journal_header *header, const struct journal_position *place)
{
	uint64_t size = journal_units(header->size);
	check(j->block - j->done <= JOURNAL_BLOCKS_MAX);
	journal_header_write(j, header, place);
	struct journal_flight *flight = &j->flights[j->block % JOURNAL_BLOCKS_MAX];
	const struct disk_write write = {
	    .place = {.file = journal_file(j, place->segment)->number,
		.offset = place->offset,
		.size = (uint32_t)size},
	    .bytes = header,
	    .result = &flight->result,
	};
	if (!j->disk->write(j->disk->self, &write))
		return false;
	flight->last = j->last;
	flight->trimmed = j->trimmed;
	flight->durable = j->durable;
	flight->records = header->records;
	flight->mark = (uint8_t *)header == mark_buffer(j);
	j->space.cut_wanted &= place->segment == j->next.segment;
	j->space.due = true;
	j->next =
	    (struct journal_position){.segment = place->segment, .offset = place->offset + size};
	journal_file(j, place->segment)->size = j->next.offset;
	if (place->offset == 0)
		journal_file(j, place->segment)->first_block = j->block;
	j->ends[place->segment % j->segments_count] = j->last;
	j->previous = header->checksum;
	j->told = j->done;
	j->stated = j->trimmed;
	j->block++;
	return true;
}

/* Sends the block that is being filled, if it has records. Afterwards one may be free. */
static void
filled_send(struct journal *j)
{
	struct journal_position place;
	uint64_t size = sizeof(struct journal_header) + j->used;
	if (j->records == 0 || !place_find(j, journal_units(size), &place))
		return;
	uint8_t *buffer = buffer_at(j, j->filling);
	memset(buffer + size, 0, journal_units(size) - size);
	struct journal_header *header = (void *)buffer;
	header->size = (uint32_t)size;
	header->records = j->records;
	if (!block_write(j, header, &place))
		return;
	j->filling++;
	j->used = 0;
	j->records = 0;
	j->sum = UINT32_MAX;
	if (__builtin_expect(j->cutting, 0)) {
		j->next = (struct journal_position){.segment = j->next.segment + 1};
		j->cutting = j->space.cut_wanted = false;
		j->space.untidy = true;
	}
}

static void
mark_send(struct journal *j, const struct journal_position *place)
{
	struct journal_header *header = (void *)mark_buffer(j);
	memset(header, 0, DISK_UNIT);
	header->size = sizeof(*header);
	if (j->parity == NULL || parity_flush(j->parity))
		(void)block_write(j, header, place);
}

/*
 * When nothing is under way, a mark says that all is on disk: damage to the last records
 * is told from a torn write from then on. When the journal is full, it says what was trimmed.
 */
static void
mark_consider(struct journal *j)
{
	struct journal_position place;
	if (j->done + 1 != j->block || j->records > 0) {
		j->quiet = 0;
		return;
	}
	bool full = !place_find(j, j->block_size, &place);
	if (full && trim_frees(j) &&
	    j->next.offset + DISK_UNIT <= journal_filled(j, j->next.segment)) {
		mark_send(j, &j->next);
	} else if (j->quiet++ >= j->disk->quiet && j->weighty > j->told) {
		if (place_find(j, DISK_UNIT, &place))
			mark_send(j, &place);
		else if (j->parity != NULL)
			(void)parity_flush(j->parity);
	}
}

/* ---- Completions -------------------------------------------------------- */

/* Only what has no gap before it counts: the chain would end at the gap. */
void
journal_land(struct journal *j)
{
	while (j->done + 1 < j->block) {
		const struct journal_flight *flight =
		    &j->flights[(j->done + 1) % JOURNAL_BLOCKS_MAX];
		int result = atomic_load_explicit(&flight->result, memory_order_acquire);
		/* Never tried again: what the disk holds now, nobody knows. */
		if (result < 0)
			j->failed = true;
		if (result != 0)
			break;
		const void *block = flight->mark ? mark_buffer(j) : buffer_at(j, j->emptied);
		if (j->parity != NULL && !parity_add(j->parity, block))
			break;
		j->done++;
		j->durable = flight->last;
		j->freed = flight->trimmed;
		j->assured = flight->durable;
		j->space.due |= j->space.untidy;
		if (flight->records > 0)
			j->weighty = j->done;
		if (!flight->mark)
			j->emptied++;
	}
	segments_free(j);
}

/* ---- The interface ------------------------------------------------------ */

/* Only at start: what was read is not asked for any more. */
static void
reading_end(struct journal *j)
{
	if (__builtin_expect(j->scan.bytes != NULL, 0)) {
		char error[JOURNAL_ERROR_SIZE];
		(void)journal_prepare(j, error);
	}
}

/* Can the block that is being filled take `space` bytes more, and go to the disk then? */
static bool
filled_takes(const struct journal *j, uint64_t space)
{
	struct journal_position place;
	uint64_t size = sizeof(struct journal_header) + j->used + space;
	return !j->cutting && j->filling - j->emptied < j->blocks_count && size <= j->block_size &&
	       place_find(j, journal_units(size), &place);
}

uint64_t
journal_append(struct journal *j, enum journal_kind kind, const struct journal_part *parts,
    uint32_t parts_count)
{
	uint64_t size = 0;
	for (uint32_t i = 0; i < parts_count; i++)
		size += parts[i].size;
	uint64_t space = journal_record_space(size);
	check(space <= j->block_size - sizeof(struct journal_header));
	reading_end(j);
	if (j->failed)
		return 0;
	if (sizeof(struct journal_header) + j->used + space > j->block_size)
		filled_send(j);
	if (!filled_takes(j, space))
		return 0;
	uint8_t *begin = buffer_at(j, j->filling) + sizeof(struct journal_header) + j->used;
	const struct journal_record_header header = {
	    .size = (uint32_t)size, .kind = (uint16_t)kind};
	/* The last word may have bytes that no part fills. */
	memset(begin + space - sizeof(uint64_t), 0, sizeof(uint64_t));
	memcpy(begin, &header, sizeof(header));
	uint8_t *at = begin + sizeof(header);
	for (uint32_t i = 0; i < parts_count; i++) {
		if (parts[i].size > 0)
			memcpy(at, parts[i].bytes, parts[i].size);
		at += parts[i].size;
	}
	j->sum = crc32c_add(j->sum, begin, space);
	j->used += space;
	j->records++;
	return ++j->last;
}

/* Where the last block of a segment must end now. */
static uint64_t
places_end(const struct journal *j, uint64_t segment)
{
	uint64_t whole = j->segment_size - DISK_UNIT;
	uint64_t filled = journal_filled(j, segment);
	return filled < whole ? filled : whole;
}

/* Whole blocks for which there is a place; the count stops once it covers all buffers. */
static uint64_t
places_count(const struct journal *j)
{
	uint64_t whole = j->segment_size - DISK_UNIT;
	uint64_t free = j->segments_count - (j->next.segment - j->oldest + 1);
	uint64_t end = places_end(j, j->next.segment);
	uint64_t count = end > j->next.offset ? (end - j->next.offset) / j->block_size : 0;
	for (uint64_t i = 1; count < j->blocks_count && end == whole && i <= free; i++) {
		end = places_end(j, j->next.segment + i);
		count += end / j->block_size;
	}
	return count;
}

uint32_t
journal_ready(const struct journal *j, uint32_t size)
{
	uint64_t capacity = j->block_size - sizeof(struct journal_header);
	uint64_t space = journal_record_space(size);
	uint64_t buffers = j->blocks_count - (j->filling - j->emptied);
	uint64_t places = places_count(j);
	uint64_t blocks = buffers < places ? buffers : places;
	if (blocks == 0 || j->cutting)
		return 0;
	return (uint32_t)((capacity - j->used) / space + (blocks - 1) * (capacity / space));
}

void
journal_push(struct journal *j)
{
	reading_end(j);
	if (j->failed)
		return;
	journal_land(j);
	if (j->failed)
		return;
	/* While the disk is busy, a block fills up: the fewer, the larger they are. */
	if (j->block - j->done <= j->disk->depth)
		filled_send(j);
	mark_consider(j);
	if (j->parity != NULL && !parity_push(j->parity))
		j->failed = true;
	if (j->space.due)
		journal_space_run(j);
}

bool
journal_cut(struct journal *j, uint64_t room)
{
	uint64_t free = j->segments_count - (j->next.segment - j->oldest + 1);
	uint64_t size = journal_units(sizeof(struct journal_header) + j->used) + 2ull * DISK_UNIT;
	if (j->next.offset == 0 || j->next.offset + size > j->segment_size - DISK_UNIT ||
	    free < 2 || free * (j->segment_size - DISK_UNIT) < room ||
	    j->space.segment_size_wanted > j->segment_size)
		return false;
	if (j->fills && !journal_space_is_ready(j, j->next.segment + 1)) {
		j->space.due |= !j->space.cut_wanted;
		j->space.cut_wanted = true;
		return false;
	}
	if (journal_append(j, JOURNAL_CUT, NULL, 0) == 0)
		return false;
	j->cutting = true;
	filled_send(j);
	return true;
}

void
journal_trim(struct journal *j, uint64_t number)
{
	check(number <= journal_durable(j) + 1);
	if (number > j->trimmed)
		j->trimmed = number;
}

uint64_t
journal_durable(const struct journal *j)
{
	return JOURNAL_RULE(JOURNAL_AWAITED) ? j->durable : j->last;
}

bool
journal_assure(struct journal *j, uint64_t number)
{
	if (j->assured < number && j->durable >= number)
		j->quiet = j->disk->quiet;
	return j->assured >= number;
}

bool
journal_failed(const struct journal *j)
{
	return j->failed;
}

uint64_t
journal_last(const struct journal *j)
{
	return j->last;
}

uint64_t
journal_room(const struct journal *j)
{
	uint64_t free = j->segments_count - (j->next.segment - j->oldest + 1);
	uint64_t here = j->segment_size - j->next.offset;
	return free * (j->segment_size - DISK_UNIT) + (here > DISK_UNIT ? here - DISK_UNIT : 0);
}

uint64_t
journal_room_after_trim(const struct journal *j, uint64_t number)
{
	uint64_t room = journal_room(j);
	for (uint64_t i = j->oldest; i < j->next.segment && j->ends[i % j->segments_count] < number;
	     i++)
		room += j->segment_size - DISK_UNIT;
	return room;
}

uint64_t
journal_trim_for(const struct journal *j, uint64_t room)
{
	uint64_t free = journal_room(j);
	uint64_t number = 0;
	for (uint64_t i = j->oldest; free < room && i < j->next.segment; i++) {
		uint64_t end = j->ends[i % j->segments_count];
		number = end >= number ? end + 1 : number;
		free += j->segment_size - DISK_UNIT;
	}
	return number;
}

uint64_t
journal_trim_to(const struct journal *j, uint64_t size)
{
	uint64_t used = j->next.offset;
	for (uint64_t i = j->next.segment; i-- > j->oldest;) {
		used += journal_file(j, i)->size;
		if (used > size)
			return j->ends[i % j->segments_count] + 1;
	}
	return 0;
}

uint64_t
journal_segment_used(const struct journal *j)
{
	return j->next.offset;
}

enum journal_tail
journal_tail(const struct journal *j)
{
	return j->scan.tail;
}

uint64_t
journal_sound_from(const struct journal *j)
{
	return j->scan.sound;
}

uint32_t
journal_repaired(const struct journal *j)
{
	return j->scan.repaired;
}

const char *
journal_damage(const struct journal *j)
{
	return j->scan.gaps > 0 ? j->scan.damage : NULL;
}

uint64_t
journal_size(const struct journal *j)
{
	return j->segments_count * (j->segment_size - DISK_UNIT);
}

bool
journal_replay(struct journal *j, journal_reader *reader, void *context, char *error)
{
	/* One that was opened ahead has nothing to tell. */
	if (j->prepared && j->last == 0)
		return true;
	check(j->scan.bytes != NULL);
	return journal_scan_read(&j->scan, reader, context, error);
}

bool
journal_replay_last(
    struct journal *j, enum journal_kind kind, journal_reader *reader, void *context, char *error)
{
	check(j->scan.bytes != NULL);
	return journal_scan_last(&j->scan, kind, reader, context, error);
}
