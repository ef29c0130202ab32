/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A block of a journal, as it is on disk: a header, records, and zeroes up to a
 * multiple of DISK_UNIT. Little-endian. Pure; any core.
 *
 * The first 12 bytes, and the places of `version` and `id`, are the same in all versions.
 */
#ifndef OSKR_ENGINE_JOURNAL_BLOCK_H
#define OSKR_ENGINE_JOURNAL_BLOCK_H

#include <stddef.h>

#include "engine/disk/journal.h"

enum { JOURNAL_MAGIC = 0x4c4a4b4f }; /* "OKJL" */

struct journal_header {
	uint32_t magic;
	uint32_t checksum; /* CRC-32C of the records, then of the header from `size` on */
	uint32_t size;	   /* bytes: header and records */
	uint32_t previous; /* checksum of the block before; 0: there is none */
	uint32_t cluster;  /* whose journal it is, as in struct journal_owner */
	uint32_t life;
	uint16_t replica;
	uint8_t protocol;
	uint8_t version;   /* JOURNAL_VERSION */
	uint32_t segments; /* files of the journal */
	uint64_t id;	   /* journal_id() */
	uint64_t block;	   /* its number: 1, 2, ... */
	uint64_t first;	   /* number of its first record, or of the next one if it has none */
	uint64_t durable;  /* all blocks up to this one were on disk when this one was written */
	uint64_t trimmed;  /* records below are not needed any more */
	uint64_t segment;  /* its number: 0, 1, ...; it is in file number segment mod segments */
	uint32_t unit;	   /* offset in the segment, in DISK_UNITs */
	uint32_t records;  /* their count */
};
static_assert(sizeof(struct journal_header) == 88, "records are aligned to 8");
static_assert(offsetof(struct journal_header, version) == 27, "the same in all versions");
static_assert(offsetof(struct journal_header, id) == 32, "the same in all versions");

/* Before each record; the record's bytes are filled up to a multiple of 8. */
struct journal_record_header {
	uint32_t size;
	uint16_t kind;
	uint16_t zero;
};
static_assert(sizeof(struct journal_record_header) == 8, "no padding");

enum journal_parsed {
	JOURNAL_WHOLE,
	JOURNAL_NOTHING, /* no block begins here: never written, torn or damaged */
	JOURNAL_NEWER,	 /* whole, but of a later version */
};

/* Bytes on disk of `size` bytes of header and records. */
static inline uint64_t
journal_units(uint64_t size)
{
	return (size + DISK_UNIT - 1) / DISK_UNIT * DISK_UNIT;
}

/* The offset in its segment at which the next block would begin. */
static inline uint64_t
journal_block_end(const struct journal_header *header)
{
	return (uint64_t)header->unit * DISK_UNIT + journal_units(header->size);
}

/* Bytes that a record of `size` bytes takes in a block. */
static inline uint64_t
journal_record_space(uint64_t size)
{
	return sizeof(struct journal_record_header) + (size + 7) / 8 * 8;
}

/* Whose block it says it is, in the directory with this id. */
static inline struct journal_owner
journal_block_owner(const struct journal_header *header, uint64_t id)
{
	return (struct journal_owner){
	    id, header->cluster, header->life, header->replica, header->protocol};
}

/* The id in the blocks of this owner's journal `name`: a directory has several. */
uint64_t journal_id(const struct journal_owner *owner, const char *name);

/* The checksum that the block's header should have. `header->size` bytes are there. */
uint32_t journal_checksum(const struct journal_header *header);

/* The same, where the sum over the records is known: crc32c_add(UINT32_MAX, ...). */
uint32_t journal_seal(const struct journal_header *header, uint32_t records_sum);

/*
 * Judges what may be a block in the `available` bytes at `bytes`, aligned to 8. When it is
 * whole, header and records lie inside of it, whatever else they say.
 */
enum journal_parsed journal_block_parse(const uint8_t *bytes, uint64_t available);

/*
 * Gives the records of a whole block, from number `from` on. False when `reader` ended it.
 */
bool journal_block_read(
    const struct journal_header *header, uint64_t from, journal_reader *reader, void *context);

#endif
