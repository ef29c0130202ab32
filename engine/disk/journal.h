/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A journal: numbered records of one replica, in order, on disk. Records are
 * copied into a block; blocks go to the disk several at a time; what is appended
 * while writes are under way goes out with the next one, so batches need no
 * timer. One core owns it. After journal_prepare() nothing here allocates, locks,
 * waits or calls the system.
 *
 *	number = journal_append(j, JOURNAL_SAID, parts, 2);	0: no room now
 *	journal_push(j);					once a burst, idle ones too
 *	if (journal_durable(j) >= number)			it may leave
 *
 * Space is a ring of segments: files of one size, which have disk space only where it is in use
 * or reserved (journal_space.c). journal_trim() frees what is not needed any more.
 *
 * What was durable is there after any crash, what is there is a prefix of what
 * was appended. Each block has a checksum, names the one before it, and says up
 * to where all was on disk when it was written. So a write that the crash cut
 * short (cut off) is told from damage to what had been durable (an error).
 * Damage is repaired where possible (journal_repair.h). docs/internals/data-directory.md has the
 *format.
 */
#ifndef OSKR_ENGINE_JOURNAL_H
#define OSKR_ENGINE_JOURNAL_H

#include <stdint.h>

#include "engine/disk/disk.h"

enum {
	JOURNAL_VERSION = 1,
	JOURNAL_SEGMENTS_MIN = 3,
	JOURNAL_SEGMENTS_MAX = 4096,
	JOURNAL_BLOCKS_MAX = 64,
	JOURNAL_ERROR_SIZE = 256,
	JOURNAL_NAME_SIZE = 32, /* of a file */
};

/* What a record is. Stored: a number never changes its meaning. */
enum journal_kind {
	JOURNAL_SAID = 1,     /* a whole message that binds its sender, this replica */
	JOURNAL_KEPT = 2,     /* a whole message of another node that this replica stands by */
	JOURNAL_BLOCK = 3,    /* of a snapshot (engine/disk/snapshot.h): a block of the state */
	JOURNAL_SNAPSHOT = 4, /* the snapshot is whole: its position and root */
	JOURNAL_STABLE =
	    5, /* a position, 8 bytes: its checkpoint is stable (engine/disk/archive.h) */
	JOURNAL_LOST = 6,     /* what was here before is lost: the replica has no memory of it */
	JOURNAL_RESTATED = 7, /* a struct retention_cut that is planned (engine/disk/retention.h) */
	JOURNAL_TRUNCATED = 8, /* a struct retention_cut that has been made */
	JOURNAL_CUT = 9,       /* the segment ends here (journal_cut()); readers never see it */
};

/* Whose journal it is: what another one wrote is never taken for ours. */
struct journal_owner {
	uint64_t id;	  /* random, made with the directory: no record can look like a block.
			     0: for tools, which read whoever's journal it is */
	uint32_t cluster; /* as in messages */
	uint32_t life;
	uint16_t replica;
	uint8_t protocol; /* index in the registry */
};

/* How a new journal is made. One that is there keeps its shape. */
struct journal_shape {
	uint64_t segment_size; /* bytes: blocks_count blocks at least; a multiple of DISK_UNIT */
	uint64_t segment_size_min; /* of a fallback: if all files are smaller, all are truncated */
	uint32_t segments_count;   /* JOURNAL_SEGMENTS_MIN at least */
	bool slow;		   /* its files are sparse, so it is made at once */
	bool lost;		   /* it begins with a record JOURNAL_LOST */
};

struct journal_options {
	const struct disk *disk; /* outlives the journal */
	const char *name;	 /* files are NAME-0000, NAME-0001, ...; at most 16 characters */
	struct journal_owner owner;
	uint32_t record_size_max; /* bytes */
	uint32_t blocks_count;	  /* buffers: all but one can be under way; at least 2 */
	bool fills;		  /* where files are new, it writes zeroes ahead of its blocks */
	bool sparse;		  /* it allocates and releases space; else the files have it all */
	bool salvage;		  /* damage is no error: what is whole is given */
	struct journal_shape fallback; /* its shape, if too little is left of it to tell */
};

struct journal_part {
	const void *bytes;
	uint32_t size;
};

/* A record as replay gives it. The bytes are aligned to 8, and valid during the call. */
struct journal_record {
	uint64_t number;
	const uint8_t *bytes;
	uint32_t size;
	uint16_t kind;
};

/* Returning false ends the replay. */
typedef bool journal_reader(void *context, const struct journal_record *record);

struct journal;

/* Bytes that journal_open() takes for good, for the memory plan; a segment more while it reads. */
uint64_t journal_memory(const struct journal_options *options);

/* Makes an empty journal where there is none that counts, on disk when it returns. False: one line.
 */
bool journal_create(
    const struct journal_options *options, const struct journal_shape *shape, char *error);

/*
 * Opens a journal, and reads all of it: so damage is known before any record has been used.
 * Waits for the disk and changes nothing. NULL: one line in `error` says which file and what is
 * wrong with it.
 */
struct journal *journal_open(const struct journal_options *options, char *error);

/*
 * Ends reading and makes the files ready for writing: stores repairs, replaces missing files,
 * and erases what is beyond the end. The first append or push does
 * it for a caller that has not. False: one line in `error`, and the journal has failed.
 */
bool journal_prepare(struct journal *j, char *error);

/* Enlarges each segment by `extra` bytes, a multiple of DISK_UNIT. Before journal_prepare(). */
bool journal_grow(struct journal *j, uint64_t extra, char *error);

/* Waits for writes in flight and records where the journal ends. */
void journal_close(struct journal *j);

/* What lay behind the last whole block at journal_open(). Nothing says whether it was durable. */
enum journal_tail {
	JOURNAL_TAIL_CLEAN,   /* nothing, or a block whose header was never written */
	JOURNAL_TAIL_TORN,    /* a broken block that a power cut can explain, as can damage */
	JOURNAL_TAIL_DAMAGED, /* a block with one wrong bit, or broken within a sector */
};

enum journal_tail journal_tail(const struct journal *j);

/* Blocks that were found damaged and have been rebuilt. */
uint32_t journal_repaired(const struct journal *j);

/*
 * Gives all records from the trimmed number on, in order, to `reader`; as often as wanted,
 * before the first append or push. False, with one line in `error`: the disk gives other bytes than
 * at journal_open().
 */
bool journal_replay(struct journal *j, journal_reader *reader, void *context, char *error);

/* The same for the last block that ends with a record of `kind`, if there is one. */
bool journal_replay_last(
    struct journal *j, enum journal_kind kind, journal_reader *reader, void *context, char *error);

/* What had been on disk and is not whole, in words: where it was salvaged. NULL: nothing. */
const char *journal_damage(const struct journal *j);

/*
 * Forgets all records behind `number`, the last one of a push, or 0; they may have been durable.
 * Before the first append or push. False: one line in `error`.
 */
bool journal_rewind(struct journal *j, uint64_t number, char *error);

/*
 * Copies a record, in parts, into the block that is being filled. Returns its number, one more
 * than the last one's; 0: there is no room now, because the disk is behind or full, nobody
 * has trimmed, or a write has failed.
 */
uint64_t journal_append(struct journal *j, enum journal_kind kind, const struct journal_part *parts,
    uint32_t parts_count);

/* Records of `size` bytes that journal_append() takes now for sure. */
uint32_t journal_ready(const struct journal *j, uint32_t size);

/* Takes note of finished writes, and hands what was appended to the disk. */
void journal_push(struct journal *j);

/*
 * Records below `number`, which are durable, are not needed any more: from the moment on that
 * what was appended so far is on disk.
 */
void journal_trim(struct journal *j, uint64_t number);

/* All records up to this number are on disk. 0: none. */
uint64_t journal_durable(const struct journal *j);

/*
 * Are all records up to `number` on disk, and does a later block there say so? Then damage to them
 * would be noticed. Else the next push sees to it, as soon as they are.
 */
bool journal_assure(struct journal *j, uint64_t number);

/* A write failed. Nothing that is not durable by now will ever be: the replica must fall silent. */
bool journal_failed(const struct journal *j);

/* The number of the last record that was appended, or found at start; 0: none yet. */
uint64_t journal_last(const struct journal *j);

/* Bytes of segments that can still be filled before something must be trimmed, and of all. */
uint64_t journal_room(const struct journal *j);
uint64_t journal_size(const struct journal *j);

/* What journal_room() would be if the records below `number` were trimmed. */
uint64_t journal_room_after_trim(const struct journal *j, uint64_t number);

/* Where to trim so that there is `room`, or all that can be; 0: nowhere. */
uint64_t journal_trim_for(const struct journal *j, uint64_t room);

/* Where to trim so that at most `size` bytes of segments are in use, if possible; 0: nowhere. */
uint64_t journal_trim_to(const struct journal *j, uint64_t size);

/* Bytes of blocks in the current segment. */
uint64_t journal_segment_used(const struct journal *j);

/*
 * Ends the current segment early, so that a trim can free it, if that leaves `room`. Takes a record
 * number. False: not now; the next file is made ready for a later call.
 */
bool journal_cut(struct journal *j, uint64_t room);

/*
 * Keeps disk space for `reserve` bytes beyond what the buffers need, and keeps freed files for
 * reuse by the next `spare` bytes.
 */
void journal_reserve(struct journal *j, uint64_t reserve, uint64_t spare);

/* Is disk space allocated for so many more bytes? */
bool journal_has_space(const struct journal *j, uint64_t size);

/* Lets journal_size() grow to at least `size`, in the background. */
void journal_extend(struct journal *j, uint64_t size);

/* The disk has refused space. The journal uses what it has, and asks again at journal_retry(). */
bool journal_starved(const struct journal *j);
void journal_retry(struct journal *j);

/* Are further pushes needed, for records or for space? */
bool journal_busy(const struct journal *j);

/* All records from this number on are there: greater than 1 where a damaged journal was salvaged.
 */
uint64_t journal_sound_from(const struct journal *j);

#endif
