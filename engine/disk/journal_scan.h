/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reading a journal, at start and for tools: finds every whole block in every
 * segment, and which of them follow each other. It allocates, waits for the disk,
 * and changes nothing.
 *
 * Each block names the one before by its checksum, and says up to which block all
 * were on disk when it was written (`durable`). The greatest such promise, of any
 * block, is what must be there. Where the chain ends at or above it, the rest is what
 * a crash cut short: it was never durable, and is cut off. Where it ends below,
 * something has been damaged or lost.
 */
#ifndef OSKR_ENGINE_JOURNAL_SCAN_H
#define OSKR_ENGINE_JOURNAL_SCAN_H

#include "engine/disk/journal_parity.h"

#define JOURNAL_NO_FILE		 UINT32_MAX
#define JOURNAL_SEGMENT_SIZE_MAX (1ull << 38)

enum journal_unit { JOURNAL_UNIT_UNKNOWN, JOURNAL_UNIT_WHOLE, JOURNAL_UNIT_REPAIRED };

/* A whole block that was found in its place. */
struct journal_found {
	struct journal_header header;
	uint16_t kind; /* of its last record; 0: it has none */
	bool linked;   /* a part of the chain */
	bool repaired; /* whole only in memory so far */
};

struct journal_segment {
	uint64_t used; /* bytes of its file: what is behind them was never written */
	uint64_t size; /* of its file; less than segment_size if that is missing or truncated */
	bool repaired; /* it has a repaired block of the chain */
	bool searched;
	bool begins;  /* its first block is whole */
	bool severed; /* the file ends within its first block */
	struct journal_header first;
	uint64_t stale_end; /* 1 + the last segment that it held under a former name; 0: none */
};

struct journal_scan {
	const struct disk *disk;
	const char *name;
	uint32_t files[JOURNAL_SEGMENTS_MAX]; /* numbers of the disk's, or JOURNAL_NO_FILE */
	uint32_t files_count;
	uint64_t segment_size;
	uint64_t first_size; /* of a segment when the journal was made, as far as that is known */
	uint8_t *bytes;	     /* a segment, as it was read last */
	uint32_t loaded;     /* index of its file; UINT32_MAX: none */
	uint64_t id;
	struct journal_segment *segments; /* of each file, the one that is there now */

	uint32_t parity_file;
	uint64_t parity_used;	       /* bytes of it that may hold slots */
	uint64_t anchored;	       /* `durable` of its first unit */
	struct parity_slot *slot;      /* as it was read last */
	uint8_t *units;		       /* enum journal_unit of each unit of the loaded segment */
	struct journal_wanted *wanted; /* units to look for at the peers */
	uint32_t repaired;	       /* blocks of the chain */

	struct journal_found *found; /* by number of block */
	uint32_t found_count;
	uint32_t found_capacity;
	const struct journal_found *last; /* of the chain; NULL: there is none */
	uint64_t promised;		  /* the greatest `durable` of any block or slot */
	uint64_t trimmed;		  /* the greatest `trimmed` of the chain */
	uint32_t gaps;			  /* places where blocks that were on disk are missing */
	uint64_t sound;			  /* the first record behind the last of them; else 1 */
	enum journal_tail tail;
	char damage[JOURNAL_ERROR_SIZE]; /* the first gap, in words */
};

/*
 * Opens the files NAME-0000 and so on, and reads them. False, with one line in `error`:
 * there is no such journal, or a file is of another owner or a later version. Damage, a missing
 * file included, is no error here. In any case journal_scan_close() frees it.
 */
bool journal_scan_open(
    struct journal_scan *scan, const struct journal_options *options, char *error);
void journal_scan_close(struct journal_scan *scan);

/* The number of the chain's last block; 0: there is none. */
static inline uint64_t
journal_scan_reach(const struct journal_scan *scan)
{
	return scan->last != NULL ? scan->last->header.block : 0;
}

/* The name of a segment's file: JOURNAL_NAME_SIZE bytes. */
void journal_file_name(char *name, const char *journal, uint32_t index);

/*
 * Gives the records of the chain from the trimmed one on. False, with one line in `error`:
 * a block cannot be read any more.
 */
bool journal_scan_read(
    struct journal_scan *scan, journal_reader *reader, void *context, char *error);

/* The same for one block: the last one that ends with a record of `kind`, if there is one. */
bool journal_scan_last(struct journal_scan *scan, enum journal_kind kind, journal_reader *reader,
    void *context, char *error);

/* Erases whole blocks behind the chain, so that they cannot come back. 0 or a negative errno. */
int journal_scan_cut(struct journal_scan *scan);

/* Ends the chain with the block whose last record is `number`. */
bool journal_scan_end(struct journal_scan *scan, uint64_t number, char *error);

#endif
