/* SPDX-License-Identifier: Apache-2.0 */
/* See journal_repair.h. */
#include "engine/disk/journal_repair.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/random.h"

enum {
	WANTED_MAX = 1 << 16, /* units: at most 256 MiB are borrowed */
	FILTER_SIZE = 1 << 20,
};

struct wanted_unit {
	struct parity_digest digest;
	uint8_t *bytes; /* a peer's copy; NULL: none was found */
};

struct journal_wanted {
	uint32_t count;
	uint32_t found;
	bool searched;		  /* the list is complete, sorted and without duplicates */
	bool filter[FILTER_SIZE]; /* by a hash of the sum: a unit may have it */
	struct wanted_unit units[WANTED_MAX];
};

/* ---- The parity file ---------------------------------------------------- */

static bool
slot_read(struct journal_scan *scan, const struct disk_place *place)
{
	const struct disk *disk = scan->disk;
	const struct parity_head *head = &scan->slot->head;
	if (place->offset + place->size > scan->parity_used ||
	    disk->read(disk->self, place, scan->slot) < 0 || !parity_slot_is_whole(scan->slot))
		return false;
	if (scan->id == 0)
		scan->id = head->id;
	if (head->id == scan->id && head->durable > scan->promised)
		scan->promised = head->durable;
	return head->id == scan->id;
}

int
journal_repair_open(struct journal_scan *scan)
{
	const struct disk *disk = scan->disk;
	char name[JOURNAL_NAME_SIZE];
	scan->slot = aligned_alloc(DISK_UNIT, sizeof(*scan->slot));
	scan->units = malloc(scan->segment_size / DISK_UNIT);
	if (scan->slot == NULL || scan->units == NULL)
		return -ENOMEM;
	memset(scan->slot, 0, sizeof(*scan->slot));
	parity_file_name(name, scan->name);
	int file = disk->open(disk->self, name);
	scan->parity_file = file < 0 ? JOURNAL_NO_FILE : (uint32_t)file;
	if (file < 0)
		return file == -ENOENT ? 0 : file;
	int64_t size = disk->size(disk->self, scan->parity_file);
	int64_t used = disk->used(disk->self, scan->parity_file);
	if (size < 0 || used < 0)
		return (int)(size < 0 ? size : used);
	/* The last slot may have been written without all of its columns. */
	used += (int64_t)sizeof(scan->slot->columns);
	scan->parity_used = (uint64_t)(used < size ? used : size);
	return 0;
}

void
journal_repair_anchor(struct journal_scan *scan)
{
	const struct disk_place anchor = {.file = scan->parity_file, .size = DISK_UNIT};
	if (slot_read(scan, &anchor))
		scan->anchored = scan->slot->head.durable;
}

void
journal_repair_close(struct journal_scan *scan)
{
	for (uint32_t i = 0; scan->wanted != NULL && i < scan->wanted->count; i++)
		free(scan->wanted->units[i].bytes);
	free(scan->wanted);
	free(scan->slot);
	free(scan->units);
	scan->wanted = NULL;
	scan->slot = NULL;
	scan->units = NULL;
}

bool
journal_repair_slot(struct journal_scan *scan, uint32_t index, uint32_t stripe)
{
	const struct parity_head *head = &scan->slot->head;
	const struct disk_place place = {
	    .file = scan->parity_file,
	    .offset = parity_offset(scan->files_count, index, stripe),
	    .size = sizeof(*scan->slot),
	};
	return slot_read(scan, &place) && head->stripe == stripe &&
	       head->segment % scan->files_count == index &&
	       (uint64_t)stripe * PARITY_UNITS + head->units <= scan->segment_size / DISK_UNIT;
}

/* ---- Units from peers --------------------------------------------------- */

static int
by_sum(const void *a, const void *b)
{
	const struct parity_digest *x = a;
	const struct parity_digest *y = b;
	return (x->sum > y->sum) - (x->sum < y->sum);
}

static int
by_digest(const void *a, const void *b)
{
	const struct parity_digest *x = a;
	const struct parity_digest *y = b;
	return x->sum != y->sum ? by_sum(a, b) : (x->order > y->order) - (x->order < y->order);
}

static struct wanted_unit *
wanted_find(struct journal_wanted *w, const struct parity_digest *digest)
{
	return bsearch(digest, w->units, w->count, sizeof(w->units[0]), by_digest);
}

/* A peer's copy of the unit, or NULL. Before the search it is only noted as wanted. */
static const uint8_t *
wanted_ask(struct journal_scan *scan, const struct parity_digest *digest)
{
	if (scan->wanted == NULL && scan->disk->peers_read != NULL)
		scan->wanted = calloc(1, sizeof(*scan->wanted));
	struct journal_wanted *w = scan->wanted;
	if (w == NULL)
		return NULL;
	if (!w->searched && w->count < WANTED_MAX)
		w->units[w->count++].digest = *digest;
	const struct wanted_unit *unit = w->searched ? wanted_find(w, digest) : NULL;
	return unit != NULL ? unit->bytes : NULL;
}

static void
wanted_offer(struct journal_wanted *w, uint64_t sum, const uint8_t *window)
{
	struct parity_digest digest = {.sum = sum};
	if (!w->filter[random_mix(sum) % FILTER_SIZE] ||
	    bsearch(&digest, w->units, w->count, sizeof(w->units[0]), by_sum) == NULL)
		return;
	digest = parity_digest(window);
	struct wanted_unit *unit = wanted_find(w, &digest);
	if (unit == NULL || unit->bytes != NULL)
		return;
	unit->bytes = malloc(DISK_UNIT);
	if (unit->bytes == NULL)
		return;
	memcpy(unit->bytes, window, DISK_UNIT);
	w->found++;
}

/* Records are aligned to 8 bytes, so the window advances by one word. */
static void
windows_offer(void *context, const uint8_t *bytes, uint64_t size)
{
	if (size < DISK_UNIT)
		return;
	uint64_t sum = parity_digest(bytes).sum;
	uint64_t repeated = 0; /* bytes; after a unit of them, each window has been seen before */
	wanted_offer(context, sum, bytes);
	for (uint64_t at = 0; at + DISK_UNIT + sizeof(sum) <= size; at += sizeof(sum)) {
		uint64_t out;
		uint64_t in;
		memcpy(&out, bytes + at, sizeof(out));
		memcpy(&in, bytes + at + DISK_UNIT, sizeof(in));
		sum += in - out;
		repeated = in == out ? repeated + sizeof(sum) : 0;
		if (repeated < DISK_UNIT)
			wanted_offer(context, sum, bytes + at + sizeof(sum));
	}
}

/* The last unit of a block is the end of a record and padding, whatever follows at the peer. */
static bool
ends_offer(void *context, const struct journal_record *record)
{
	uint64_t size = journal_record_space(record->size) - journal_record_space(0);
	if (size < DISK_UNIT)
		return true;
	uint8_t padded[2 * DISK_UNIT] = {0};
	memcpy(padded, record->bytes + size - DISK_UNIT, DISK_UNIT);
	windows_offer(context, padded, sizeof(padded));
	return true;
}

static void
peer_search(void *context, const uint8_t *bytes, uint64_t size)
{
	windows_offer(context, bytes, size);
	for (uint64_t at = 0; at < size;) {
		const struct journal_header *header = (const void *)(bytes + at);
		bool whole = journal_block_parse(bytes + at, size - at) == JOURNAL_WHOLE;
		if (whole)
			(void)journal_block_read(header, 0, ends_offer, context);
		at += whole ? journal_units(header->size) : DISK_UNIT;
	}
}

bool
journal_repair_borrow(struct journal_scan *scan)
{
	struct journal_wanted *w = scan->wanted;
	uint32_t distinct = 0;
	if (w == NULL)
		return false;
	qsort(w->units, w->count, sizeof(w->units[0]), by_digest);
	for (uint32_t i = 0; i < w->count; i++) {
		w->filter[random_mix(w->units[i].digest.sum) % FILTER_SIZE] = true;
		if (distinct == 0 || by_digest(&w->units[distinct - 1], &w->units[i]) != 0)
			w->units[distinct++] = w->units[i];
	}
	w->count = distinct;
	w->searched = true;
	scan->disk->peers_read(scan->disk->self, scan->name, peer_search, w);
	return w->found > 0;
}

/* ---- Stripes ------------------------------------------------------------ */

/* The part of the loaded segment that scan->slot covers. */
struct stripe {
	uint8_t (*bytes)[DISK_UNIT];
	uint8_t *units; /* its part of scan->units */
	bool wrong[PARITY_UNITS];
};

static bool
unit_matches(const struct parity_head *head, uint32_t index, const uint8_t *unit)
{
	struct parity_digest digest = parity_digest(unit);
	return digest.sum == head->sums[index] && digest.order == head->orders[index];
}

/* A whole block is never replaced: the slot may be older than the block. */
static void
unit_replace(struct stripe *s, uint32_t index, const uint8_t *unit)
{
	if (s->units[index] == JOURNAL_UNIT_WHOLE)
		return;
	memcpy(s->bytes[index], unit, DISK_UNIT);
	s->units[index] = JOURNAL_UNIT_REPAIRED;
	s->wrong[index] = false;
}

static void
column_repair(struct journal_scan *scan, struct stripe *s, uint32_t column)
{
	const struct parity_head *head = &scan->slot->head;
	uint8_t *rest = scan->slot->columns[column];
	uint32_t wrong_count = 0;
	uint32_t wrong = 0;
	for (uint32_t i = column; i < head->units; i += PARITY_COLUMNS) {
		const struct parity_digest digest = {head->sums[i], head->orders[i]};
		const uint8_t *copy = s->wrong[i] ? wanted_ask(scan, &digest) : NULL;
		if (copy != NULL)
			unit_replace(s, i, copy);
		wrong_count += s->wrong[i];
		if (s->wrong[i])
			wrong = i;
		else
			parity_xor(rest, s->bytes[i]);
	}
	if (wrong_count == 1 && unit_matches(head, wrong, rest))
		unit_replace(s, wrong, rest);
}

/* Marks the units of whole blocks. Returns the newest segment that one of them belongs to. */
static uint64_t
whole_mark(struct journal_scan *scan, uint32_t index)
{
	uint64_t used = scan->segments[index].used;
	uint64_t newest = 0;
	for (uint64_t at = 0; at < used;) {
		const struct journal_header *header = (const void *)(scan->bytes + at);
		bool whole = journal_block_parse(scan->bytes + at, used - at) != JOURNAL_NOTHING;
		/* Another owner's file must be refused, not repaired. */
		if (whole && at == 0 && header->id != scan->id)
			return UINT64_MAX;
		if (!whole || header->id != scan->id || header->unit != at / DISK_UNIT ||
		    header->segment % scan->files_count != index) {
			at += DISK_UNIT;
			continue;
		}
		uint64_t size = journal_units(header->size);
		memset(scan->units + header->unit, JOURNAL_UNIT_WHOLE, size / DISK_UNIT);
		newest = header->segment > newest ? header->segment : newest;
		at += size;
	}
	return newest;
}

/* True: a unit differs from its digest. What was cut off the file reads as zeroes. */
static bool
stripe_compare(struct journal_scan *scan, struct journal_segment *segment, struct stripe *s)
{
	const struct parity_head *head = &scan->slot->head;
	uint64_t first = (uint64_t)head->stripe * PARITY_UNITS;
	uint64_t end = (first + head->units) * DISK_UNIT;
	bool any = false;
	if (end > segment->used) {
		memset(scan->bytes + segment->used, 0, end - segment->used);
		segment->used = end;
	}
	*s = (struct stripe){
	    .bytes = (void *)(scan->bytes + first * DISK_UNIT), .units = scan->units + first};
	for (uint32_t i = 0; i < head->units; i++) {
		s->wrong[i] = !unit_matches(head, i, s->bytes[i]);
		any |= s->wrong[i];
	}
	return any;
}

void
journal_repair_segment(struct journal_scan *scan, uint32_t index)
{
	struct journal_segment *segment = &scan->segments[index];
	uint64_t newest = 0;
	bool marked = false;
	memset(scan->units, JOURNAL_UNIT_UNKNOWN, scan->segment_size / DISK_UNIT);
	for (uint32_t i = 0; i <= parity_stripes(segment->used); i++) {
		struct stripe stripe;
		if (!journal_repair_slot(scan, index, i) || !stripe_compare(scan, segment, &stripe))
			continue;
		if (!marked)
			newest = whole_mark(scan, index);
		marked = true;
		/* A slot from the ring's previous round says nothing about these blocks. */
		for (uint32_t k = 0; scan->slot->head.segment >= newest && k < PARITY_COLUMNS; k++)
			column_repair(scan, &stripe, k);
	}
}
