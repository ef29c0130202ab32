/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The replicated state: one paged region that holds the application's data and
 * the session table, so that checkpoint digests, copy-on-write snapshots, exact
 * rollback and state transfer are one mechanism for all of it (as the library
 * of Castro & Liskov, TOCS'02, sections 5 and 6; BASE, TOCS'03). Owned by one
 * executor, on one core.
 *
 *   level 0   pages of 1 KiB: the region
 *   level k   blocks of 1 KiB: 32 digests, of 32 blocks of level k-1
 *   root      the digest of the one block of the highest level
 *
 * Tree blocks have the size of pages and live behind them, so the undo log and
 * state transfer know one kind of thing: a block. The digest of a block covers
 * its level, its index and its bytes; an all-zero block has the all-zero digest,
 * so memory that was never touched costs neither hashing nor residence. The
 * root is a function of the region's content alone.
 *
 * The region grows when a page beyond it is written, within address space that was reserved at the
 * start. How far it has grown or can grow is a replica's own affair, and no digest depends on it:
 * the tree has the levels of the largest size, but a first block above the first size's root that
 * has only its first child passes that child's digest up. Any other such block ends its digest with
 * its level, so a root tells a transfer where to begin.
 *
 * Time is cut into intervals, opened by marks (cheap: one for each batch, to
 * roll back to) and checkpoints (a mark, with digests, that can be read while
 * execution goes on). The first write to a block in an interval copies the old
 * block to the undo log (engine/state/undo.h).
 *
 * No amount of writing costs a checkpoint, the oldest mark or the newest: address
 * space is reserved for each of them to save every block. The other marks share a
 * budget; beyond it the oldest are dropped, and a rollback that names one fails.
 *
 * Cost: a write to a dirty page is 1 load and 1 compare; the first write in an
 * interval copies 1 KiB. A checkpoint hashes 17 SHA-256 blocks for each dirty
 * page, and the paths above them.
 */
#ifndef OSKR_ENGINE_STATE_H
#define OSKR_ENGINE_STATE_H

#include <stddef.h>
#include <stdint.h>

#include "crypto/sha_pages.h"
#include "engine/base/digest.h"
#include "engine/state/undo.h"

enum {
	STATE_PAGE_SIZE = 1024, /* bytes; of tree blocks too */
	STATE_PAGE_SHIFT = 10,
	STATE_FANOUT = STATE_PAGE_SIZE / DIGEST_SIZE,
	STATE_LEVELS_MAX = 8,	   /* level 0 included: 32^7 pages */
	STATE_HASH_BURST = 64,	   /* blocks hashed by one call */
	STATE_HASH_PREFIX = 16,	   /* bytes before the block: index, level, tag */
	STATE_HASH_STRIDE = 1088,  /* bytes from one prefixed block to the next: cache lines */
	STATE_CHECKPOINTS_MIN = 6, /* the least value of checkpoints_max */
	STATE_SAVEPOINTS_MAX = 3,  /* a transaction, a script in it, and a command of that */
	STATE_LENT_MAX = 3,	   /* checkpoints held for mirrors (engine/store/peer/lender.h) */
	STATE_UNHASHED_MAX = 128 * 1024, /* dirty pages that may wait for a checkpoint */
	STATE_CHECKPOINT_BLOCKS = 2048,	 /* that state_sweep() leaves to a checkpoint: about 1 ms */
};

/* As size_max: enough for any store, unless the process's address space is limited. */
#define STATE_SIZE_ANY UINT64_MAX

struct state_options {
	uint64_t size;		  /* bytes of the region, rounded up to pages */
	uint64_t size_max;	  /* bytes that it can grow to; 0: it cannot */
	uint32_t undo_count;	  /* the undo log's budget, in blocks; 0: no history at all */
	uint32_t checkpoints_max; /* checkpoints that the caller needs at once */
	uint32_t marks_max;	  /* marks and checkpoints alive at once, at least 2 */
	uint32_t queued_max;	  /* dirty pages beyond this are hashed between batches; 0: none */
	bool huge_pages;	  /* ask for transparent huge pages */
	bool populate;		  /* heed state_populate() */
	struct digester digester;
	struct sha_pages_hasher hasher; /* optional: a faster way to the same digests */
};

/* A block's place: level 0 is a page, above it are the tree's blocks. */
struct state_block {
	uint32_t level;
	uint32_t index;
};

enum state_install {
	STATE_INSTALLED,
	STATE_UNWANTED, /* not missing: installed before, or out of range */
	STATE_WRONG,	/* its digest is not the wanted one: the source lies */
};

struct state_statistics {
	uint64_t pages_dirtied;	      /* first writes in an interval */
	uint64_t blocks_touched;      /* written for the first time, or again after a rollback */
	uint64_t blocks_copied;	      /* to the undo log */
	uint64_t blocks_hashed;	      /* not counting zero blocks */
	uint64_t marks_dropped;	      /* because the undo log or the table of marks was full */
	uint64_t checkpoints_dropped; /* because the caller exceeded its own limits */
	uint64_t rollbacks;	      /* done */
	uint64_t blocks_undone;	      /* by rollbacks */
	uint64_t blocks_wrong;	      /* refused by state_install */
	uint64_t blocks_installed;
	uint64_t transfers; /* done */
	uint64_t work;	    /* added by the application; a unit is about one key that was read */
};

struct state {
	uint8_t *base;	      /* the pages, then the tree's blocks, level by level */
	struct undo undo;     /* blocks are numbered: pages first, then level 1, ... */
	uint64_t *stale;      /* bit: the digest kept above is not the block's */
	uint8_t *hash_input;  /* STATE_HASH_BURST prefixed blocks */
	uint8_t *hash_output; /* STATE_HASH_BURST digests */
	uint32_t undo_count;
	uint32_t marks_max;
	uint64_t pinned;      /* a checkpoint that state_release() spares; 0: none */
	uint64_t input_size;  /* bytes of executed batches, added by the owner; rolls back */
	uint64_t unhashed;    /* pages changed since the tree was last brought up to date */
	uint32_t *queue;      /* those pages, once each, in the order of their first change */
	uint32_t queue_first; /* pages before this one have been hashed early */
	uint32_t queue_end;
	uint32_t queued_max;
	uint32_t round; /* counts updates of the tree; a page that has this round was queued */
	uint32_t swept; /* words of level 1's stale bits that state_sweep() has passed this round */
	uint64_t checkpoint_last;     /* its seq */
	uint64_t checkpoint_distance; /* from the one before; 0: unknown */
	uint8_t savepoints;	      /* so many of the newest marks are savepoints */
	bool transferring;
	bool populate;
	bool grows;				 /* it was opened with a size_max */
	uint32_t levels;			 /* of blocks, level 0 included, at least 2 */
	uint32_t root_level;			 /* the highest level of the first size */
	uint32_t blocks_count[STATE_LEVELS_MAX]; /* of the present size */
	uint64_t blocks_first[STATE_LEVELS_MAX]; /* number of a level's first block */
	uint64_t stale_first[STATE_LEVELS_MAX];	 /* index of a level's first word in stale */
	uint64_t missing[STATE_LEVELS_MAX];	 /* blocks known to be wanted by the transfer */
	uint64_t transfer_seq;
	uint8_t target32[DIGEST_SIZE]; /* the root: of the last checkpoint, or wanted */
	uint64_t size;		       /* bytes of the region; all beyond it is zero */
	uint64_t size_first;	       /* as it was opened */
	uint64_t size_max;
	uint64_t blocks_saved; /* by one interval, at most */
	uint64_t reserved;     /* bytes given out by state_reserve */
	uint64_t memory_size;  /* bytes of address space */
	void *memory;
	void *history; /* the undo log, once it has outgrown its part of `memory`; else NULL */
	uint64_t history_size;
	struct digester digester;
	struct sha_pages_hasher hasher; /* optional: a faster way to the same digests */
	struct state_statistics statistics;
};

/* Bytes in use with a full region and the undo log at its budget; for the sum of memory. */
uint64_t state_memory_size(const struct state_options *options);

/* Bytes of the host's memory. At a start. */
uint64_t state_host_size(void);

/* Takes and zeroes all memory. Returns 0, -EINVAL (sizes) or -ENOMEM. */
int state_open(struct state *state, const struct state_options *options);
void state_close(struct state *state);

/*
 * Gives out the next `size` bytes of the region, aligned (a power of two up to
 * 4096), zero. Only at start, in the same order everywhere: the layout is part
 * of the replicated state. NULL: the region is too small.
 */
void *state_reserve(struct state *state, uint64_t size, uint64_t alignment);

/*
 * Only at start: touches each huge page of a part that is written at random, such as a hash table.
 * Otherwise the first batch would wait until the kernel has zeroed all of it.
 */
void state_populate(struct state *state, void *at, uint64_t size);

/* Grows the region so that it has this page, which lies beyond it and below size_max. */
void state_extend(struct state *state, uint64_t page);

/* The slow path of state_modify. */
void state_modify_pages(struct state *state, uint64_t first, uint64_t last);

/*
 * Must come before every write of `size` bytes at `at`, below size_max.
 * Holds until the next mark, checkpoint, savepoint, rollback or hashing, or the batch's end.
 */
static inline void
state_modify(struct state *state, const void *at, size_t size)
{
	if (size == 0)
		return;
	uint64_t offset = (uint64_t)((const uint8_t *)at - state->base);
	uint64_t first = offset >> STATE_PAGE_SHIFT;
	uint64_t last = (offset + size - 1) >> STATE_PAGE_SHIFT;
	if (first == last && offset < state->size &&
	    state->undo.blocks[first].epoch == state->undo.epoch)
		return;
	state_modify_pages(state, first, last);
}

/* Fetches what state_modify reads for a write at `at`, ahead of time. */
static inline void
state_prefetch(const struct state *state, const void *at)
{
	uint64_t page = (uint64_t)((const uint8_t *)at - state->base) >> STATE_PAGE_SHIFT;
	__builtin_prefetch(&state->undo.blocks[page]);
	__builtin_prefetch(&state->stale[page / 64]);
}

/* How many pages are hashed together: a power of two. */
static inline uint32_t
state_lanes(const struct state *state)
{
	return state->hasher.digest != NULL ? state->hasher.lanes : 2;
}

/*
 * Uses the time that memory takes to answer: hashes queued pages, if any are due, and meanwhile
 * fetches what the next state_lanes() writes will copy. `at` has their addresses; it or any of them
 * may be NULL. May be called wherever a savepoint may begin.
 */
void state_hash_meanwhile(struct state *state, const uint8_t *const *at);

/* The same before one large write, to `count` pages: at most STATE_HASH_BURST, and none NULL. */
void state_hash_before_write(struct state *state, const uint8_t *const *pages, uint32_t count);

/* ---- marks and checkpoints --------------------------------------------- */

/*
 * Names the present content `seq`, to roll back to. Seqs never descend. Does
 * nothing when the region was opened without history.
 */
void state_mark(struct state *state, uint64_t seq);

/*
 * Brings the tree up to date and names the present content `seq`; the root is
 * written to root32. With history, content and tree stay readable at `seq`
 * until they are released.
 */
void state_checkpoint(struct state *state, uint64_t seq, uint8_t *root32);

/*
 * Takes the content back to what mark or checkpoint `seq` named, exactly; later
 * marks and checkpoints are forgotten. False, and nothing is done: there is no
 * such mark, because it was never set, released, dropped, or history is off.
 * Abandons a transfer in progress.
 */
bool state_rollback(struct state *state, uint64_t seq);

/* Forgets marks and checkpoints below `seq`, except the pinned one and those that are held. */
void state_release(struct state *state, uint64_t seq);

/* Sets whether state_release() spares checkpoint `seq`. Does nothing when that is not kept. */
void state_hold(struct state *state, uint64_t seq, bool held);

/* Brings the tree up to date. No root depends on when this is done. */
void state_rehash(struct state *state);

static inline uint32_t
state_queued(const struct state *state)
{
	return state->queue_end - state->queue_first;
}

/* The slow path of state_limit_unhashed. */
void state_hash_queued(struct state *state);

/*
 * Between batches: hashes early, so that a checkpoint's pause is short. The queue spreads
 * scattered writes over the interval. A page passes it once, so one that is written again and again
 * is hashed only twice; STATE_UNHASHED_MAX bounds the number of those.
 */
static inline void
state_limit_unhashed(struct state *state)
{
	if (__builtin_expect(state->unhashed > STATE_UNHASHED_MAX, 0) && state->undo_count != 0)
		state_rehash(state);
	else if (state_queued(state) > state->queued_max)
		state_hash_queued(state);
}

/*
 * Before batch `seq`, where pages are queued. In a large state, scattered writes leave thousands of
 * blocks of level 1 stale, beside the pages that changed twice. The last batches before the next
 * checkpoint share that work. The checkpoint is expected at the same distance as the last one.
 */
void state_sweep(struct state *state, uint64_t seq);

/* How much input_size has grown since mark or checkpoint `seq`; 0 when that is not kept. */
uint64_t state_input_since(const struct state *state, uint64_t seq);

/*
 * A savepoint makes a part of one operation revocable, with or without history. It cannot
 * overflow. Undo restores the content as of the innermost savepoint, and leaves that open; every
 * savepoint must be ended.
 */
void state_savepoint_begin(struct state *state);
void state_savepoint_undo(struct state *state);
void state_savepoint_end(struct state *state);

/* The root of checkpoint `seq`: false when it is not kept. */
bool state_root(const struct state *state, uint64_t seq, uint8_t *root32);

/*
 * The 1 KiB of a block as of checkpoint `seq`, for a fetching peer. NULL: not
 * kept, or no such block (level and index may come from a peer). Valid until
 * the state is next modified.
 */
const uint8_t *state_block_at(
    const struct state *state, uint64_t seq, const struct state_block *block);

/* Forgets all marks and checkpoints, held ones too, and abandons a transfer where it is. */
void state_history_clear(struct state *state);

/*
 * Gives up to 8 MiB of the undo log's free space back to the kernel, from version `first` on.
 * Returns the version to go on with. For idle times, since it makes system calls.
 */
uint32_t state_history_trim(struct state *state, uint32_t first);

/*
 * Takes the limits of history from `options`. Nothing may have been written since the oldest mark.
 * Returns 0, -EINVAL (history cannot be switched on or off) or -ENOMEM.
 */
int state_history_resize(struct state *state, const struct state_options *options);

/* Versions that the undo log of a state with so many blocks must have room for. */
uint32_t state_history_capacity(const struct state_options *options, uint64_t blocks);

/* ---- state transfer, the fetching side --------------------------------- */

/*
 * Starts to turn the content into that of checkpoint `seq` with root `root32`,
 * which the caller has reason to trust. Marks and checkpoints stay usable, and
 * nothing may be executed, until state_transfer_end. Starting anew with another
 * target is allowed at any time, and keeps what was fetched.
 */
void state_transfer_begin(struct state *state, uint64_t seq, const uint8_t *root32);

/*
 * The blocks wanted next, up to `capacity`, from *cursor on: start with 0, and
 * repeated calls hand out further ones; set it to 0 to ask again for what has
 * not come. Level after level from the root down: a level is handed out when
 * those above are complete, so 0 blocks means to wait for what was asked for.
 * Blocks that must be zero are installed here, without asking anyone.
 */
uint32_t state_transfer_next(
    struct state *state, uint64_t *cursor, struct state_block *blocks, uint32_t capacity);

/* Verifies a block's 1 KiB, from any peer, and installs it. */
enum state_install state_transfer_install(
    struct state *state, const struct state_block *block, const uint8_t *bytes);

/* Nothing is missing: the content has the wanted root. */
bool state_transfer_done(const struct state *state);

/* Requires state_transfer_done(). The content is checkpoint `seq`, the only one kept. */
void state_transfer_end(struct state *state);

#endif
