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

/* A segment's file. Sizes are bytes from its beginning. */
struct journal_file {
	uint32_t number;       /* the disk's */
	uint32_t slots;	       /* stripes whose parity slots are allocated */
	uint32_t slots_extent; /* no slot beyond is allocated */
	uint64_t held;	       /* allocated */
	uint64_t extent;       /* nothing beyond is allocated */
	uint64_t filled;       /* written at least once */
	uint64_t size;	       /* the blocks of a segment that is in use */
	uint64_t first_block;  /* the number of the first one */
};

enum journal_task {
	JOURNAL_TASK_NONE,
	JOURNAL_TASK_FILL,
	JOURNAL_TASK_ALLOCATE,
	JOURNAL_TASK_ALLOCATE_SLOTS,
	JOURNAL_TASK_ALLOCATE_ANCHOR,
	JOURNAL_TASK_RELEASE,
	JOURNAL_TASK_RELEASE_SLOTS,
	JOURNAL_TASK_EXCHANGE,
	JOURNAL_TASK_EXTEND,
	JOURNAL_TASK_ANCHOR,
};

/* The state of journal_space.c. */
struct journal_space {
	bool due;	      /* journal_space_run() may have work */
	bool untidy;	      /* there may be space to release or to reuse */
	bool cut_wanted;      /* the next file is to be made ready */
	bool scarce;	      /* an allocation has failed, so the next ones are small */
	bool starved;	      /* a small one has failed too */
	bool paused;	      /* none is tried before journal_retry() */
	bool exchange_failed; /* the file system cannot do it */
	bool anchor_lacks_space;
	enum journal_task task;
	_Atomic int result; /* the disk's */
	uint64_t segment;   /* the one that the task is for */
	uint64_t end;	    /* the task's new bound; for an exchange, the other segment */
	uint64_t anchored;  /* the block that the anchor states */
	uint64_t reserve;   /* as given to journal_reserve() */
	uint64_t spare;
	uint64_t segment_size_wanted;
	uint64_t segment_size_next; /* the size that files are being extended to; 0: none */
	uint32_t extended;	    /* the number of files that have it */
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
	bool sparse;
	bool cutting;	       /* the block that is being filled ends its segment */
	struct parity *parity; /* NULL: the disk has none */

	uint8_t *memory;  /* in which `buffers` is aligned */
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
	uint64_t *ends;	  /* last record of each segment, at its number mod segments_count */
	struct journal_file *files; /* in the same order */
	struct journal_space space;
	struct journal_scan scan; /* until the first append */
};

/* Fills the header of the next block, whose `size` and `records` are set, and seals the block. */
void journal_header_write(
    const struct journal *j, struct journal_header *header, const struct journal_position *place);

/* Takes note of finished writes. */
void journal_land(struct journal *j);

static inline struct journal_file *
journal_file(const struct journal *j, uint64_t segment)
{
	return &j->files[segment % j->segments_count];
}

/* A durable block behind those of all free segments, which no rewind cuts off. */
static inline uint64_t
journal_anchor_due(const struct journal *j)
{
	uint64_t first = journal_file(j, j->oldest)->first_block;
	return first < j->done ? first : j->done;
}

/* Bytes of a segment where blocks can be, from its beginning on. */
static inline uint64_t
journal_filled(const struct journal *j, uint64_t segment)
{
	const struct journal_file *file = journal_file(j, segment);
	if (j->space.segment_size_next != 0 && segment != j->next.segment)
		return 0;
	return j->fills && file->filled < file->held ? file->filled : file->held;
}

/* Takes from the scan what is known of the files. */
void journal_space_init(struct journal *j);

/* Provides space where blocks go next, and releases what is free: once a push, while it is due. */
void journal_space_run(struct journal *j);

/* Could all buffers and the reserve be written to the beginning of this segment? */
bool journal_space_is_ready(const struct journal *j, uint64_t segment);

#endif
