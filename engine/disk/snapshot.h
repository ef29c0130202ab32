/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Snapshots: checkpoints of the state (engine/state/state.h) on disk, while execution goes on.
 * Each one copies the pages that differ from what was written last, some in each burst, as the
 * state has them for a while only; writes the copies to a journal of its own, as fast as the
 * disk takes them; and ends with a record of its position and root. At start the last whole
 * one is read back, and its root proves it. The state's core owns it.
 *
 * Pages that have long been the same are written again, so that their segment can be freed, and
 * space for one more copy of all pages is reserved. So the files take two to three times what is
 * not zero in the region, and a snapshot that a crash cuts short never costs the one before.
 */
#ifndef OSKR_ENGINE_SNAPSHOT_H
#define OSKR_ENGINE_SNAPSHOT_H

#include "engine/disk/journal.h"
#include "engine/state/state.h"

enum { SNAPSHOT_LAYOUT = 1 }; /* of the region, as executor, sessions and applications lay it out */

enum { SNAPSHOT_PROGRESS_MAX = 4096 };

/* What snapshots_writing() and snapshots_copying() call the first snapshot of an epoch. */
#define SNAPSHOT_OPENING UINT64_MAX

struct snapshots;

struct snapshot_place {
	const struct disk *disk; /* outlives the snapshots */
	struct journal_owner owner;
};

/* What snapshots_load() found. */
struct snapshot_found {
	uint64_t seq; /* its checkpoint's; 0: an opening state, or no whole snapshot */
	uint8_t root32[DIGEST_SIZE];
	bool damaged; /* the state is of no use: it must be opened anew, and come from peers */
};

enum { SNAPSHOT_LINE_SIZE = 64, SNAPSHOT_LINES_SHIFT = 48 };

/*
 * A JOURNAL_BLOCK record: a page, or, with nothing behind this, one that is zero. If any of the top
 * 16 bits of `index` is set, they say which lines of the page follow; the others are zero.
 */
struct snapshot_page {
	uint64_t index;
};

/*
 * A JOURNAL_SNAPSHOT record: all pages of the checkpoint are in the records before it. With seq 0
 * that is the epoch's opening state; if the root is zero too, there is no checkpoint, and the
 * records before are not needed.
 */
struct snapshot_end {
	uint32_t layout;
	uint32_t epoch; /* whose journal continues it */
	uint64_t pages; /* of the region's first size; records may name further ones */
	uint64_t seq;
	uint8_t root32[DIGEST_SIZE];
};
static_assert(sizeof(struct snapshot_end) == 56, "no padding");

/* Bytes that snapshots_open() takes. */
uint64_t snapshots_memory(const struct state *state);

/* Makes the files, without a snapshot. False: one line in `error` (JOURNAL_ERROR_SIZE). */
bool snapshots_create(const struct snapshot_place *place, const struct state *state, char *error);

/* The state outlives it, and has a history. NULL: one line in `error`. */
struct snapshots *snapshots_open(
    const struct snapshot_place *place, struct state *state, char *error);
void snapshots_close(struct snapshots *s);

/* The journal that holds the pages, for archive_prepare(). */
struct journal *snapshots_journal(const struct snapshots *s);

/*
 * Reads the last whole snapshot into the state, which is that checkpoint then; without one it stays
 * as it is. Once, before anything else. False, or it is damaged: one line in `error`.
 */
bool snapshots_load(struct snapshots *s, struct snapshot_found *found, char *error);

/* What was loaded is no snapshot any more, as if it were damaged. Before anything else. */
void snapshots_drop(struct snapshots *s);

/*
 * Writes what is whole of a dropped or damaged snapshot into the state, before that is fetched: so
 * only the rest must come. Without effect where there is none, or another snapshot has begun.
 */
void snapshots_salvage(struct snapshots *s);

/*
 * A dropped or damaged one is not needed any more: says so on disk. True: it is there; until then
 * it is to be called again, and nothing else.
 */
bool snapshots_forget(struct snapshots *s);

/* Starts to write checkpoint `seq`. False: one is being written, or there is no such checkpoint. */
bool snapshots_begin(struct snapshots *s, uint64_t seq);

/*
 * Right after that: has it write every page, for which space is reserved. It then frees as much as
 * it takes, so the files stay at twice the data.
 */
void snapshots_rewrite(struct snapshots *s);

/* As snapshots_begin(), also where `seq` is not above the last snapshot. */
bool snapshots_replace(struct snapshots *s, uint64_t seq);

/*
 * Starts the first snapshot of a later epoch: of checkpoint 0, or one without any pages if the
 * state has no such checkpoint. None may be being written. Its end record commits the replica to
 * that epoch, and snapshots_whole() is 0 again.
 */
void snapshots_begin_epoch(struct snapshots *s, uint64_t epoch);

/* The epoch of the snapshot that was loaded or last begun. */
uint64_t snapshots_epoch(const struct snapshots *s);

/* Names the epoch of a damaged snapshot, for what is written next. */
void snapshots_epoch_set(struct snapshots *s, uint64_t epoch);

/* Gives up a snapshot that is still being copied. One that is being written goes on. */
void snapshots_cancel(struct snapshots *s);

/*
 * Once a burst: copies or writes some pages. Gives the snapshot up if a state transfer has
 * replaced its checkpoint before that was copied.
 */
void snapshots_run(struct snapshots *s);

/* The checkpoint that is being copied, which the state should keep (state_release()); 0: none. */
uint64_t snapshots_copying(const struct snapshots *s);

/* The checkpoint that is being written; 0: none. */
uint64_t snapshots_writing(const struct snapshots *s);

/* How far that has come, from 0 to SNAPSHOT_PROGRESS_MAX. */
uint32_t snapshots_progress(const struct snapshots *s);

/* A sum that stays the same while a snapshot only waits for the disk. */
uint64_t snapshots_steps(const struct snapshots *s);

/* The last checkpoint that is whole on disk; 0: none. */
uint64_t snapshots_whole(const struct snapshots *s);

/* Between snapshots, gives up to 8 MiB of their buffer back to the kernel, by a system call. */
void snapshots_trim(struct snapshots *s);

/* Bytes of the records that the last snapshot consists of. */
uint64_t snapshots_size(const struct snapshots *s);

/* A write failed: as journal_failed(). */
bool snapshots_failed(const struct snapshots *s);

#endif
