/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Parity of a journal, in a file of its own, `parity-NAME`. It lets a start rebuild damaged units
 * (journal_repair.h), and it says how far the journal reached, so a lost tail is noticed.
 *
 * A segment is divided into stripes of 1 MiB. Each stripe has a slot in the file: a digest of each
 * of its units, and eight columns, where column c is the XOR of units c, c + 8, c + 16, ...
 * A slot covers only blocks that are already durable and no reply waits for it. It is written when
 * its stripe is full, when the journal falls idle, and when it is closed.
 *
 * Cost: one pass over each block, and 3.5 % more bytes under load. The journal's core.
 */
#ifndef OSKR_ENGINE_JOURNAL_PARITY_H
#define OSKR_ENGINE_JOURNAL_PARITY_H

#include "engine/disk/journal_block.h"

enum {
	PARITY_MAGIC = 0x52504b4f, /* "OKPR" */
	PARITY_COLUMNS = 8,
	PARITY_UNITS = 256, /* per stripe */
	PARITY_STRIPE_SIZE = PARITY_UNITS * DISK_UNIT,
	PARITY_QUEUE = 16, /* slots on their way to the disk */
};

/* Identifies the content of a unit. The block's checksum has the last word on any repair. */
struct parity_digest {
	uint64_t sum;	/* of its 64-bit words: cheap to roll over a peer's file */
	uint32_t order; /* depends on the order of the words, too */
};

/* As stored. The file's first unit, the anchor, is a head without units: it states `durable`. */
struct parity_head {
	uint32_t magic;
	uint32_t checksum; /* CRC-32C from `id` to the end of the columns in use */
	uint64_t id;	   /* journal_id() */
	uint64_t durable;  /* all blocks up to this one were on disk */
	uint64_t segment;
	uint32_t stripe; /* index in the segment */
	uint32_t units;	 /* covered, from the start of the stripe */
	uint64_t sums[PARITY_UNITS];
	uint32_t orders[PARITY_UNITS];
	uint8_t zero[984];
};
static_assert(sizeof(struct parity_head) == DISK_UNIT, "one unit");

struct parity_slot {
	struct parity_head head;
	uint8_t columns[PARITY_COLUMNS][DISK_UNIT];
};

/* The writer. Allocated with the alignment of DISK_UNIT. */
struct parity {
	alignas(DISK_UNIT) struct parity_slot open; /* the stripe that is being filled */
	struct parity_slot queue[PARITY_QUEUE];
	struct parity_slot anchor; /* on its way to the disk */
	_Atomic int results[PARITY_QUEUE];
	const struct disk *disk;
	uint32_t file;
	uint32_t segments_count;
	uint64_t queued; /* slots so far */
	uint64_t submitted;
	uint64_t written;
	bool dirty; /* `open` has units that no queued slot has */
};

/* Offset of the slot for a stripe of file `index`. Larger segments only append slots. */
static inline uint64_t
parity_offset(uint32_t segments_count, uint32_t index, uint64_t stripe)
{
	return DISK_UNIT + (stripe * segments_count + index) * sizeof(struct parity_slot);
}

static inline uint32_t
parity_stripes(uint64_t size)
{
	return (uint32_t)((size + PARITY_STRIPE_SIZE - 1) / PARITY_STRIPE_SIZE);
}

static inline uint64_t
parity_file_size(uint32_t segments_count, uint64_t segment_size)
{
	return parity_offset(segments_count, 0, parity_stripes(segment_size));
}

/* `name` has JOURNAL_NAME_SIZE bytes. */
void parity_file_name(char *name, const char *journal);

/* Of DISK_UNIT bytes, with any alignment. */
struct parity_digest parity_digest(const uint8_t *unit);
void parity_xor(uint8_t *restrict into, const uint8_t *restrict unit);

/* Covers one more unit. The slot is not full. */
void parity_slot_add(struct parity_slot *slot, const uint8_t *unit);

/* Sets magic and checksum; returns the number of bytes to write. */
uint32_t parity_slot_seal(struct parity_slot *slot);
bool parity_slot_is_whole(const struct parity_slot *slot);

/* Covers the next block, which is durable. False: the queue is full, offer it again later. */
bool parity_add(struct parity *p, const struct journal_header *block);

/* Queues the open stripe if it has changed. False: the queue is full. */
bool parity_flush(struct parity *p);

/* Submits queued slots and notes completions. False: a write has failed. */
bool parity_push(struct parity *p);

/* Writes all that is left and waits for it. No write is in flight. False: one has failed. */
bool parity_drain(struct parity *p);

#endif
