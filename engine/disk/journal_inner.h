/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a journal knows while it is open: for journal.c, which writes, and for
 * journal_open.c, which finds out at start where to go on. One core.
 */
#ifndef OSKR_ENGINE_JOURNAL_INNER_H
#define OSKR_ENGINE_JOURNAL_INNER_H

#include "engine/disk/journal_scan.h"

/* A block on its way to the disk, at its number mod JOURNAL_BLOCKS_MAX. */
struct journal_flight {
	uint64_t last;	  /* number of the last record up to here */
	uint64_t trimmed; /* that it states */
	uint64_t durable; /* record up to which all was on disk, as it states */
	uint32_t records;
	bool mark;	    /* from the mark's buffer: it has no records */
	_Atomic int result; /* the disk's */
};

/* Where the next block goes. */
struct journal_position {
	uint64_t segment;
	uint64_t offset;
};

struct journal {
	const struct disk *disk;
	struct journal_owner owner;
	uint64_t id;
	uint64_t segment_size;
	uint64_t block_size; /* bytes of a buffer */
	uint32_t blocks_count;
	uint32_t segments_count;
	bool failed;
	bool prepared;
	bool fills;
	struct parity *parity; /* NULL: the disk has none */

	uint8_t *buffers; /* blocks_count, filled in turn; then the mark's */
	uint64_t filling; /* number of the buffer that is filled; its index is mod blocks_count */
	uint64_t emptied; /* number of the first buffer that the disk still reads */
	uint64_t used;	  /* bytes of records in the one that is filled */
	uint32_t records; /* their count */
	uint32_t sum;	  /* crc32c_add() over them */

	uint32_t quiet; /* pushes since there was work */

	uint64_t block;	   /* number of the next block */
	uint64_t done;	   /* all blocks up to this one are on disk */
	uint64_t told;	   /* the greatest `done` that a block has stated */
	uint64_t weighty;  /* the last block with records that is on disk */
	uint32_t previous; /* checksum of the last block */
	struct journal_position next;
	struct journal_flight flights[JOURNAL_BLOCKS_MAX];

	uint64_t last;	  /* record that was appended */
	uint64_t durable; /* record */
	uint64_t assured; /* record: a block on disk says that it is there */
	uint64_t trimmed; /* as asked for */
	uint64_t stated;  /* `trimmed` of the last block */
	uint64_t freed;	  /* `trimmed` of the last block that is on disk */
	uint64_t oldest;  /* segment that is not free */
	/* Zeroes go ahead of blocks (journal_fill.c), ... */
	uint64_t *filled;	 /* bytes of each file that were written once: blocks stay there */
	uint32_t blank;		 /* files of which that is not all */
	uint32_t fill_index;	 /* of the file where some are under way, ... */
	uint32_t fill_size;	 /* ... so many bytes; 0: nowhere */
	_Atomic int fill_result; /* the disk's */
	uint64_t *ends;		 /* last record of each segment, at its number mod segments_count */
	uint32_t files[JOURNAL_SEGMENTS_MAX];
	struct journal_scan scan; /* until the first append */
};

/* Fills the header of the next block, whose `size` and `records` are set, and seals the block. */
void journal_header_write(
    const struct journal *j, struct journal_header *header, const struct journal_position *place);

/* Takes note of finished writes. */
void journal_land(struct journal *j);

/* Bytes of a segment where blocks can be, from its beginning on. */
static inline uint64_t
journal_filled(const struct journal *j, uint64_t segment)
{
	return j->filled[segment % j->segments_count];
}

/* Sees to it that blocks find zeroes where they go next: once a push, where any file is blank. */
void journal_fill(struct journal *j);

#endif
