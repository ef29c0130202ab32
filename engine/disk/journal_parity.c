/* SPDX-License-Identifier: Apache-2.0 */
/* See journal_parity.h. */
#include "engine/disk/journal_parity.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/crc32c.h"

enum { LANES = 4 };
typedef uint64_t parity_lanes __attribute__((vector_size(LANES * sizeof(uint64_t))));

void
parity_file_name(char *name, const char *journal)
{
	snprintf(name, JOURNAL_NAME_SIZE, "parity-%.16s", journal);
}

/* Fletcher's two sums, in four interleaved lanes. */
struct parity_digest
parity_digest(const uint8_t *unit)
{
	parity_lanes first = {0};
	parity_lanes second = {0};
	for (size_t at = 0; at < DISK_UNIT; at += sizeof(first)) {
		parity_lanes words;
		memcpy(&words, unit + at, sizeof(words));
		first += words;
		second += first;
	}
	const parity_lanes both[] = {first, second};
	return (struct parity_digest){
	    .sum = first[0] + first[1] + first[2] + first[3],
	    .order = crc32c(both, sizeof(both)),
	};
}

void
parity_xor(uint8_t *restrict into, const uint8_t *restrict unit)
{
	for (size_t at = 0; at < DISK_UNIT; at += sizeof(parity_lanes)) {
		parity_lanes a;
		parity_lanes b;
		memcpy(&a, into + at, sizeof(a));
		memcpy(&b, unit + at, sizeof(b));
		a ^= b;
		memcpy(into + at, &a, sizeof(a));
	}
}

/* ---- Slots -------------------------------------------------------------- */

void
parity_slot_add(struct parity_slot *slot, const uint8_t *unit)
{
	uint32_t index = slot->head.units++;
	check(index < PARITY_UNITS);
	struct parity_digest digest = parity_digest(unit);
	slot->head.sums[index] = digest.sum;
	slot->head.orders[index] = digest.order;
	if (index < PARITY_COLUMNS)
		memcpy(slot->columns[index], unit, DISK_UNIT);
	else
		parity_xor(slot->columns[index % PARITY_COLUMNS], unit);
}

static uint32_t
slot_size(const struct parity_slot *slot)
{
	uint32_t units = slot->head.units;
	return (1 + (units < PARITY_COLUMNS ? units : PARITY_COLUMNS)) * DISK_UNIT;
}

static uint32_t
slot_checksum(const struct parity_slot *slot)
{
	size_t skipped = offsetof(struct parity_head, id);
	return crc32c((const uint8_t *)slot + skipped, slot_size(slot) - skipped);
}

uint32_t
parity_slot_seal(struct parity_slot *slot)
{
	slot->head.magic = PARITY_MAGIC;
	slot->head.checksum = slot_checksum(slot);
	return slot_size(slot);
}

bool
parity_slot_is_whole(const struct parity_slot *slot)
{
	return slot->head.magic == PARITY_MAGIC && slot->head.units <= PARITY_UNITS &&
	       slot->head.checksum == slot_checksum(slot);
}

/* ---- The writer --------------------------------------------------------- */

bool
parity_flush(struct parity *p)
{
	if (!p->dirty)
		return true;
	if (p->queued - p->written == PARITY_QUEUE)
		return false;
	uint32_t size = parity_slot_seal(&p->open);
	memcpy(&p->queue[p->queued++ % PARITY_QUEUE], &p->open, size);
	p->dirty = false;
	return true;
}

bool
parity_add(struct parity *p, const struct journal_header *block)
{
	struct parity_head *head = &p->open.head;
	uint32_t units = (uint32_t)(journal_units(block->size) / DISK_UNIT);
	uint32_t ended_max = parity_stripes(block->size) + 1;
	check(ended_max <= PARITY_QUEUE);
	if (p->queued - p->written + ended_max > PARITY_QUEUE)
		return false;
	for (uint32_t i = 0; i < units; i++) {
		uint32_t unit = block->unit + i;
		if (unit % PARITY_UNITS == 0) {
			check(parity_flush(p));
			*head = (struct parity_head){.id = block->id,
			    .segment = block->segment,
			    .stripe = unit / PARITY_UNITS};
		}
		check(head->units == unit % PARITY_UNITS);
		parity_slot_add(&p->open, (const uint8_t *)block + (size_t)i * DISK_UNIT);
		head->durable = block->block;
		p->dirty = true;
	}
	return true;
}

static struct disk_place
queued_place(const struct parity *p, uint64_t number)
{
	const struct parity_slot *slot = &p->queue[number % PARITY_QUEUE];
	uint32_t index = (uint32_t)(slot->head.segment % p->segments_count);
	return (struct disk_place){
	    .file = p->file,
	    .offset = parity_offset(p->segments_count, index, slot->head.stripe),
	    .size = slot_size(slot),
	};
}

/* Writes complete in any order, so a slot waits for the previous write to its place. */
static bool
next_submit(struct parity *p)
{
	const struct disk_write write = {
	    .place = queued_place(p, p->submitted),
	    .bytes = &p->queue[p->submitted % PARITY_QUEUE],
	    .result = &p->results[p->submitted % PARITY_QUEUE],
	};
	for (uint64_t i = p->written; i < p->submitted; i++) {
		if (queued_place(p, i).offset == write.place.offset)
			return false;
	}
	return p->disk->write(p->disk->self, &write);
}

bool
parity_push(struct parity *p)
{
	for (; p->written < p->submitted; p->written++) {
		int result = atomic_load_explicit(
		    &p->results[p->written % PARITY_QUEUE], memory_order_acquire);
		if (result < 0)
			return false;
		if (result == DISK_PENDING)
			break;
	}
	while (p->submitted < p->queued && next_submit(p))
		p->submitted++;
	return true;
}

bool
parity_drain(struct parity *p)
{
	p->written = p->submitted;
	while (!parity_flush(p) || p->written < p->queued) {
		const struct disk_place place = queued_place(p, p->written);
		if (p->disk->put(p->disk->self, &place, &p->queue[p->written % PARITY_QUEUE]) < 0)
			return false;
		p->submitted = ++p->written;
	}
	return true;
}
