/* SPDX-License-Identifier: Apache-2.0 */
/* Pages, their digest tree, their undo log. See state.h. The executor's core. */
#include "engine/state/state.h"

#include <assert.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/mutant.h"

enum {
	HASH_INPUT_SIZE = STATE_HASH_PREFIX + STATE_PAGE_SIZE,
	CURSOR_LEVEL_SHIFT = 40,
};
static_assert((int)HASH_INPUT_SIZE <= STATE_HASH_STRIDE, "a block and its prefix fit");
static_assert((int)UNDO_BLOCK_SIZE == STATE_PAGE_SIZE, "a version is a block");
static_assert((int)SHA_PAGES_HEAD_SIZE == STATE_HASH_PREFIX, "a head is a prefix");
static_assert((int)SHA_PAGES_PAGE_SIZE == STATE_PAGE_SIZE, "blocks are hashed in place");
static_assert(STATE_FANOUT == 32, "index / STATE_FANOUT is the parent's index");

static const uint32_t hash_tag = 0x53544b4f;
static const uint8_t level_tag[] = {0x9d, 0x47, 0xe2, 0x6b, 0x15}; /* before a digest's level */
static const uint8_t zero_block[STATE_PAGE_SIZE];

static void touch(struct state *state, uint64_t number);
static void mark_push(struct state *state, uint64_t seq, bool checkpoint);
static struct undo_mark *checkpoint_find(const struct state *state, uint64_t seq);
static void digest_of(
    struct state *state, const struct state_block *block, const uint8_t *bytes, uint8_t *digest32);

static inline uint64_t
block_number(const struct state *state, uint32_t level, uint32_t index)
{
	return state->blocks_first[level] + index;
}

static inline uint8_t *
block_bytes(const struct state *state, uint64_t number)
{
	return state->base + (number << STATE_PAGE_SHIFT);
}

static inline uint64_t *
stale_word(const struct state *state, uint32_t level, uint32_t index)
{
	return &state->stale[state->stale_first[level] + (index >> 6)];
}

static inline bool
stale_test(const struct state *state, uint32_t level, uint32_t index)
{
	return (*stale_word(state, level, index) >> (index & 63) & 1) != 0;
}

static inline void
stale_set(struct state *state, uint32_t level, uint32_t index)
{
	*stale_word(state, level, index) |= 1ull << (index & 63);
}

static inline void
stale_clear(struct state *state, uint32_t level, uint32_t index)
{
	*stale_word(state, level, index) &= ~(1ull << (index & 63));
}

static inline bool
is_top(const struct state *state, uint32_t level)
{
	return level + 1 == state->levels;
}

/* Is it a first block above the first size's root? */
static inline bool
is_spine(const struct state *state, const struct state_block *block)
{
	return block->level > state->root_level && block->index == 0;
}

/* Does such a block have only its first child, and so that child's digest? */
static bool
passes_up(const struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	return is_spine(state, block) &&
	       memcmp(bytes + DIGEST_SIZE, zero_block, STATE_PAGE_SIZE - DIGEST_SIZE) == 0;
}

/* The level of the block that was hashed to get a first block's digest. */
static uint32_t
digest_level(const struct state *state, const uint8_t *digest32)
{
	const uint8_t *tag = digest32 + DIGEST_SIZE - 1 - sizeof(level_tag);
	uint32_t level = digest32[DIGEST_SIZE - 1];
	bool tagged = memcmp(tag, level_tag, sizeof(level_tag)) == 0 && level < STATE_LEVELS_MAX;
	return tagged ? level : state->root_level;
}

/* The digest that the block above (or the root) holds of this block. */
static inline uint8_t *
digest_above(struct state *state, uint32_t level, uint32_t index)
{
	if (is_top(state, level))
		return state->target32;
	uint64_t parent = block_number(state, level + 1, index / STATE_FANOUT);
	return block_bytes(state, parent) + (size_t)(index % STATE_FANOUT) * DIGEST_SIZE;
}

/* The page no longer has the digest that is kept above it. */
static void
page_outdate(struct state *state, uint32_t page)
{
	stale_set(state, 0, page);
	state->unhashed++;
	if (state->queued_max == 0 || state->undo.blocks[page].round == state->round)
		return;
	check(state->queue_end < state->blocks_count[0]);
	state->undo.blocks[page].round = state->round;
	state->queue[state->queue_end++] = page;
}

void
state_modify_pages(struct state *state, uint64_t first, uint64_t last)
{
	check(first <= last);
	if (__builtin_expect(last >= state->blocks_count[0], 0))
		state_extend(state, last);
	check(!state->transferring);
	for (uint64_t page = first; page <= last; page++) {
		if (state->undo.blocks[page].epoch == state->undo.epoch)
			continue;
		touch(state, page);
		if (!stale_test(state, 0, (uint32_t)page))
			page_outdate(state, (uint32_t)page);
		state->statistics.pages_dirtied++;
	}
}

void
state_mark(struct state *state, uint64_t seq)
{
	check(!state->transferring);
	if (state->undo_count != 0)
		mark_push(state, seq, false);
}

void
state_checkpoint(struct state *state, uint64_t seq, uint8_t *root32)
{
	check(!state->transferring);
	state_rehash(state);
	memcpy(root32, state->target32, DIGEST_SIZE);
	if (state->undo_count != 0)
		mark_push(state, seq, true);
}

/*
 * Writes an earlier version back. A restored block may differ from
 * the digest above it, so it is stale. A restored tree block says what its
 * children were at an earlier checkpoint: those that it now describes wrongly
 * are stale too, though they may not be restored themselves.
 */
static void
block_restore(struct state *state, uint64_t number, const uint8_t *then)
{
	uint32_t level = 0;
	while (!is_top(state, level) && number >= state->blocks_first[level + 1])
		level++;
	uint32_t index = (uint32_t)(number - state->blocks_first[level]);
	uint8_t *now = block_bytes(state, number);
	for (uint32_t i = 0; level > 0 && i < STATE_FANOUT; i++) {
		if (memcmp(now + i * DIGEST_SIZE, then + i * DIGEST_SIZE, DIGEST_SIZE) != 0)
			stale_set(state, level - 1, index * STATE_FANOUT + i);
	}
	memcpy(now, then, STATE_PAGE_SIZE);
	stale_set(state, level, index);
	state->statistics.blocks_undone++;
}

/* Takes the content back to the newest mark. */
static void
interval_restore(struct state *state)
{
	const uint8_t *bytes;
	uint32_t number;
	while ((bytes = undo_take(&state->undo, &number)) != NULL)
		block_restore(state, number, bytes);
}

/* The number of marks up to and including the newest one named `seq`; 0: there is none. */
static uint32_t
marks_through(const struct state *state, uint64_t seq)
{
	uint32_t count = state->undo.marks_count;
	while (count > 0 && undo_mark_at(&state->undo, count - 1)->seq != seq)
		count--;
	return count;
}

bool
state_rollback(struct state *state, uint64_t seq)
{
	struct undo *undo = &state->undo;
	check(state->savepoints == 0);
	uint32_t count = marks_through(state, seq);
	if (count == 0)
		return false;
	interval_restore(state);
	while (undo->marks_count > count) {
		undo_mark_remove(undo, undo->marks_count - 1);
		interval_restore(state);
	}
	state->input_size = undo_mark_at(undo, count - 1)->input_size;
	state->transferring = false;
	state->statistics.rollbacks++;
	return true;
}

void
state_release(struct state *state, uint64_t seq)
{
	struct undo *undo = &state->undo;
	uint32_t index = 0;
	while (index < undo->marks_count && undo_mark_at(undo, index)->seq < seq) {
		const struct undo_mark *mark = undo_mark_at(undo, index);
		if (mark->held || mark->lent || (state->pinned != 0 && mark->seq == state->pinned))
			index++;
		else
			undo_mark_remove(undo, index);
	}
}

void
state_hold(struct state *state, uint64_t seq, bool held)
{
	struct undo_mark *mark = checkpoint_find(state, seq);
	if (mark != NULL)
		mark->held = held;
}

uint64_t
state_input_since(const struct state *state, uint64_t seq)
{
	uint32_t count = marks_through(state, seq);
	return count == 0 ? 0
			  : state->input_size - undo_mark_at(&state->undo, count - 1)->input_size;
}

void
state_savepoint_begin(struct state *state)
{
	check(state->savepoints < STATE_SAVEPOINTS_MAX && !state->transferring);
	undo_mark_push(&state->undo)->seq = UINT64_MAX;
	state->savepoints++;
}

void
state_savepoint_undo(struct state *state)
{
	check(state->savepoints > 0);
	interval_restore(state);
}

void
state_savepoint_end(struct state *state)
{
	check(state->savepoints > 0);
	undo_mark_remove(&state->undo, state->undo.marks_count - 1);
	state->savepoints--;
}

bool
state_root(const struct state *state, uint64_t seq, uint8_t *root32)
{
	const struct undo_mark *mark = checkpoint_find(state, seq);
	if (mark == NULL)
		return false;
	memcpy(root32, mark->root32, DIGEST_SIZE);
	return true;
}

const uint8_t *
state_block_at(const struct state *state, uint64_t seq, const struct state_block *block)
{
	if (block->level >= state->levels || block->index >= state->blocks_count[block->level])
		return NULL;
	const struct undo_mark *mark = checkpoint_find(state, seq);
	if (mark == NULL)
		return NULL;
	uint64_t number = block_number(state, block->level, block->index);
	const uint8_t *bytes = undo_read(&state->undo, mark, (uint32_t)number);
	return bytes != NULL ? bytes : block_bytes(state, number);
}

/*
 * A stale bit means "the digest above is not the block's". A checkpoint mends
 * that by changing the digest, a transfer by changing the block; so what a
 * transfer still misses is what is stale, and a rehash ends any transfer.
 */
void
state_transfer_begin(struct state *state, uint64_t seq, const uint8_t *root32)
{
	state_rehash(state);
	state->transferring = true;
	state->transfer_seq = seq;
	memset(state->missing, 0, sizeof(state->missing));
	if (memcmp(state->target32, root32, DIGEST_SIZE) == 0)
		return;
	memcpy(state->target32, root32, DIGEST_SIZE);
	stale_set(state, state->levels - 1, 0);
	state->missing[state->levels - 1] = 1;
}

/* First stale index of the level from `index` on; the level's count if none. */
static uint32_t
stale_next(const struct state *state, uint32_t level, uint32_t index)
{
	uint32_t count = state->blocks_count[level];
	while (index < count) {
		uint64_t bits = *stale_word(state, level, index) >> (index & 63);
		if (bits != 0)
			return index + (uint32_t)__builtin_ctzll(bits);
		if (count - index <= 64 - (index & 63))
			break;
		index += 64 - (index & 63);
	}
	return count;
}

/* The highest level that misses a block. Some level must. */
static uint32_t
missing_level(const struct state *state)
{
	uint32_t level = state->levels - 1;
	while (state->missing[level] == 0) {
		check(level > 0);
		level--;
	}
	return level;
}

/* Installs a block whose content follows from its digest. False: it must be fetched. */
static bool
block_infer(struct state *state, const struct state_block *block)
{
	const uint8_t *wanted = digest_above(state, block->level, block->index);
	bool rooted = block->level >= state->root_level && block->index == 0;
	if (rooted ? !is_spine(state, block) || digest_level(state, wanted) >= block->level
		   : memcmp(wanted, zero_block, DIGEST_SIZE) != 0)
		return false;
	uint8_t bytes[STATE_PAGE_SIZE] = {0};
	memcpy(bytes, wanted, DIGEST_SIZE);
	check(state_transfer_install(state, block, bytes) == STATE_INSTALLED);
	return true;
}

uint32_t
state_transfer_next(
    struct state *state, uint64_t *cursor, struct state_block *blocks, uint32_t capacity)
{
	check(state->transferring);
	uint32_t count = 0;
	while (count < capacity && !state_transfer_done(state)) {
		uint32_t level = missing_level(state);
		bool resumed = *cursor >> CURSOR_LEVEL_SHIFT == level;
		uint64_t from = resumed ? *cursor & ((1ull << CURSOR_LEVEL_SHIFT) - 1) : 0;
		uint32_t end = state->blocks_count[level];
		uint32_t index = from < end ? stale_next(state, level, (uint32_t)from) : end;
		*cursor = (uint64_t)level << CURSOR_LEVEL_SHIFT | (index < end ? index + 1u : end);
		if (index == end)
			break;
		struct state_block block = {.level = level, .index = index};
		if (!block_infer(state, &block))
			blocks[count++] = block;
	}
	return count;
}

static uint64_t
first_page(uint32_t level, uint64_t index)
{
	return index << 5 * level;
}

/* Children beyond size_max have the zero digest, in every block that this replica can hold. */
static bool
children_exist(const struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	uint64_t first = (uint64_t)block->index * STATE_FANOUT;
	for (uint32_t i = 0; i < STATE_FANOUT; i++) {
		if (first_page(block->level - 1, first + i) >= state->size_max >>
			STATE_PAGE_SHIFT &&
		    memcmp(bytes + i * DIGEST_SIZE, zero_block, DIGEST_SIZE) != 0)
			return false;
	}
	return true;
}

/* The children whose digest a verified tree block changes are wanted from now on. */
static void
want_children(struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	const uint8_t *old = block_bytes(state, block_number(state, block->level, block->index));
	for (uint32_t i = 0; i < STATE_FANOUT; i++) {
		uint32_t child = block->index * STATE_FANOUT + i;
		if (memcmp(old + i * DIGEST_SIZE, bytes + i * DIGEST_SIZE, DIGEST_SIZE) == 0)
			continue;
		if (child >= state->blocks_count[block->level - 1])
			state_extend(state, first_page(block->level - 1, child));
		check(!stale_test(state, block->level - 1, child));
		stale_set(state, block->level - 1, child);
		state->missing[block->level - 1]++;
	}
}

enum state_install
state_transfer_install(struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	uint32_t level = block->level;
	uint32_t index = block->index;
	if (!state->transferring || level >= state->levels || index >= state->blocks_count[level] ||
	    !stale_test(state, level, index))
		return STATE_UNWANTED;
	uint8_t digest32[DIGEST_SIZE];
	digest_of(state, block, bytes, digest32);
	bool right = memcmp(digest32, digest_above(state, level, index), DIGEST_SIZE) == 0;
	/* A liar could pass any digest up, and nobody would have a child for it. */
	right &= !passes_up(state, block, bytes) || digest_level(state, bytes) < level;
	if (!right || (level > 0 && !children_exist(state, block, bytes))) {
		state->statistics.blocks_wrong++;
		return STATE_WRONG;
	}
	if (level > 0)
		want_children(state, block, bytes);
	touch(state, block_number(state, level, index));
	memcpy(block_bytes(state, block_number(state, level, index)), bytes, STATE_PAGE_SIZE);
	stale_clear(state, level, index);
	check(state->missing[level] > 0);
	state->missing[level]--;
	state->statistics.blocks_installed++;
	return STATE_INSTALLED;
}

bool
state_transfer_done(const struct state *state)
{
	uint64_t missing = 0;
	for (uint32_t level = 0; level < state->levels; level++)
		missing += state->missing[level];
	return state->transferring && missing == 0;
}

void
state_transfer_end(struct state *state)
{
	state->statistics.transfers++;
	check(state_transfer_done(state));
	state->transferring = false;
	while (state->undo.marks_count > 0)
		undo_mark_remove(&state->undo, 0);
	state->undo.epoch++;
	if (state->undo_count != 0)
		mark_push(state, state->transfer_seq, true);
}

/* ---- undo log and marks ------------------------------------------------ */

/* Drops the oldest plain mark among the first `count`, but never the very first. */
static bool
mark_drop(struct state *state, uint32_t count)
{
	for (uint32_t i = 1; i < count; i++) {
		if (undo_mark_at(&state->undo, i)->checkpoint)
			continue;
		undo_mark_remove(&state->undo, i);
		state->statistics.marks_dropped++;
		return true;
	}
	return false;
}

/*
 * The caller holds more checkpoints than it declared. The last of the first `count` goes: the
 * oldest are the pinned and the stable one, which recovery depends on.
 */
static void
checkpoint_drop(struct state *state, uint32_t count)
{
	check(count > 1);
	undo_mark_remove(&state->undo, count - 1);
	state->statistics.checkpoints_dropped++;
}

/* The undo log is over its budget. The newest mark and the savepoints above it stay. */
static void
undo_shrink(struct state *state)
{
	struct undo *undo = &state->undo;
	uint32_t spared = 1u + state->savepoints;
	if (!RULE(ENGINE_UNDO_OVERWRITES) || !RULE(ENGINE_CUT_UNCOVERED)) {
		while (undo->used >= state->undo_count && undo->marks_count >= spared)
			undo_mark_remove(undo, 0);
	}
	while (undo->used >= state->undo_count && undo->marks_count > spared) {
		if (mark_drop(state, undo->marks_count - spared))
			continue;
		if (undo->used < undo->capacity)
			return;
		checkpoint_drop(state, undo->marks_count - spared);
	}
}

/* Copies a block to the undo log, once an interval, and notes that it did. */
static void
touch(struct state *state, uint64_t number)
{
	if (state->undo.blocks[number].epoch == state->undo.epoch)
		return;
	if (state->undo.used >= state->undo_count)
		undo_shrink(state);
	state->statistics.blocks_touched += state->undo.blocks[number].epoch == 0;
	state->statistics.blocks_copied +=
	    undo_save(&state->undo, (uint32_t)number, block_bytes(state, number));
}

static struct undo_mark *
checkpoint_find(const struct state *state, uint64_t seq)
{
	for (uint32_t i = state->undo.marks_count; i-- > 0;) {
		struct undo_mark *mark = undo_mark_at(&state->undo, i);
		if (mark->checkpoint && mark->seq == seq)
			return mark;
	}
	return NULL;
}

static void
mark_push(struct state *state, uint64_t seq, bool checkpoint)
{
	struct undo *undo = &state->undo;
	if (undo->marks_count > 0)
		check(undo_mark_at(undo, undo->marks_count - 1)->seq <= seq);
	if (undo->marks_count == state->marks_max && !mark_drop(state, undo->marks_count))
		checkpoint_drop(state, undo->marks_count);
	struct undo_mark *mark = undo_mark_push(undo);
	mark->seq = seq;
	mark->input_size = state->input_size;
	mark->checkpoint = checkpoint;
	if (checkpoint)
		memcpy(mark->root32, state->target32, DIGEST_SIZE);
}

/* ---- digests ----------------------------------------------------------- */

static void
prefix_write(const struct state *state, const struct state_block *block, uint8_t *prefix)
{
	/* Every root covers the region's first size. */
	bool root = block->level == state->root_level && block->index == 0;
	uint64_t index = root ? state->size_first >> STATE_PAGE_SHIFT : block->index;
	memcpy(prefix, &index, sizeof(index));
	memcpy(prefix + 8, &block->level, sizeof(block->level));
	memcpy(prefix + 12, &hash_tag, sizeof(hash_tag));
}

/* Writes a block with its prefix as input `lane` of the next hash burst. */
static void
hash_input_write(
    struct state *state, uint32_t lane, const struct state_block *block, const uint8_t *bytes)
{
	uint8_t *input = state->hash_input + (size_t)lane * STATE_HASH_STRIDE;
	prefix_write(state, block, input);
	memcpy(input + STATE_HASH_PREFIX, bytes, STATE_PAGE_SIZE);
}

static bool
digest_is_zero(const struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	return (block->level < state->root_level || block->index != 0) &&
	       memcmp(bytes, zero_block, STATE_PAGE_SIZE) == 0;
}

static void
digest_of(
    struct state *state, const struct state_block *block, const uint8_t *bytes, uint8_t *digest32)
{
	memset(digest32, 0, DIGEST_SIZE);
	if (passes_up(state, block, bytes))
		memcpy(digest32, bytes, DIGEST_SIZE);
	if (passes_up(state, block, bytes) || digest_is_zero(state, block, bytes))
		return;
	hash_input_write(state, 0, block, bytes);
	struct digest_job job = {
	    .data = state->hash_input, .size = HASH_INPUT_SIZE, .digest32 = digest32};
	digest_burst(&state->digester, &job, 1);
	if (is_spine(state, block)) {
		memcpy(
		    digest32 + DIGEST_SIZE - 1 - sizeof(level_tag), level_tag, sizeof(level_tag));
		digest32[DIGEST_SIZE - 1] = (uint8_t)block->level;
	}
}

/* Puts a block's new digest where it belongs; what that changes is stale. */
static void
digest_store(struct state *state, uint32_t level, uint32_t index, const uint8_t *digest32)
{
	uint8_t *above = digest_above(state, level, index);
	if (memcmp(above, digest32, DIGEST_SIZE) == 0)
		return;
	if (!is_top(state, level)) {
		touch(state, block_number(state, level + 1, index / STATE_FANOUT));
		stale_set(state, level + 1, index / STATE_FANOUT);
	}
	memcpy(above, digest32, DIGEST_SIZE);
}

/* Hashes up to one block for each lane, in place. The caller has set the job's fetches. */
static void
hash_lanes(struct state *state, uint32_t level, const uint32_t *indexes, uint32_t count,
    struct sha_pages *job)
{
	uint32_t zeros = 0; /* bit i: block i */
	job->count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *above = digest_above(state, level, indexes[i]);
		const uint8_t *bytes = block_bytes(state, block_number(state, level, indexes[i]));
		__builtin_prefetch(above);
		if (!is_top(state, level))
			state_prefetch(state, above);
		const struct state_block block = {level, indexes[i]};
		prefix_write(state, &block, job->heads[job->count]);
		if (digest_is_zero(state, &block, bytes))
			zeros |= 1u << i;
		else
			job->pages[job->count++] = bytes;
	}
	if (job->count > 0)
		state->hasher.digest(job);
	state->statistics.blocks_hashed += job->count;
	for (uint32_t i = 0, lane = 0; i < count; i++)
		digest_store(
		    state, level, indexes[i], zeros >> i & 1 ? zero_block : job->digests[lane++]);
}

static void
hash_in_place(struct state *state, uint32_t level, const uint32_t *indexes, uint32_t count)
{
	uint32_t lanes = state->hasher.lanes;
	struct sha_pages job;
	for (uint32_t i = 0; i < count; i += lanes) {
		job.fetches_count = 0;
		for (uint32_t next = i + lanes; next < count && next < i + 3 * lanes; next++)
			job.fetches[job.fetches_count++] =
			    block_bytes(state, block_number(state, level, indexes[next]));
		hash_lanes(state, level, indexes + i, count - i < lanes ? count - i : lanes, &job);
	}
}

static void
hash_blocks(struct state *state, uint32_t level, const uint32_t *indexes, uint32_t count)
{
	if (state->hasher.digest != NULL) {
		hash_in_place(state, level, indexes, count);
		return;
	}
	struct digest_job jobs[STATE_HASH_BURST];
	uint32_t jobs_count = 0;
	check(count <= STATE_HASH_BURST);
	for (uint32_t i = 0; i < count; i++) {
		struct state_block block = {.level = level, .index = indexes[i]};
		const uint8_t *bytes = block_bytes(state, block_number(state, level, indexes[i]));
		uint8_t *digest32 = state->hash_output + (size_t)i * DIGEST_SIZE;
		if (digest_is_zero(state, &block, bytes)) {
			memset(digest32, 0, DIGEST_SIZE);
			continue;
		}
		hash_input_write(state, jobs_count, &block, bytes);
		jobs[jobs_count] = (struct digest_job){
		    .data = state->hash_input + (size_t)jobs_count * STATE_HASH_STRIDE,
		    .size = HASH_INPUT_SIZE,
		    .digest32 = digest32,
		};
		jobs_count++;
	}
	if (jobs_count > 0)
		digest_burst(&state->digester, jobs, jobs_count);
	state->statistics.blocks_hashed += jobs_count;
	for (uint32_t i = 0; i < count; i++)
		digest_store(
		    state, level, indexes[i], state->hash_output + (size_t)i * DIGEST_SIZE);
}

static void
rehash_level(struct state *state, uint32_t level)
{
	uint32_t indexes[STATE_HASH_BURST];
	uint32_t count = 0;
	uint64_t *words = state->stale + state->stale_first[level];
	uint32_t words_count = (state->blocks_count[level] + 63) / 64;
	if (level > state->root_level && stale_test(state, level, 0)) {
		uint8_t digest32[DIGEST_SIZE];
		stale_clear(state, level, 0);
		digest_of(state, &(struct state_block){level, 0},
		    block_bytes(state, block_number(state, level, 0)), digest32);
		digest_store(state, level, 0, digest32);
	}
	for (uint32_t word = 0; word < words_count; word++) {
		uint64_t bits = words[word];
		words[word] = 0;
		for (; bits != 0; bits &= bits - 1) {
			indexes[count++] = word * 64 + (uint32_t)__builtin_ctzll(bits);
			if (count == STATE_HASH_BURST) {
				hash_blocks(state, level, indexes, count);
				count = 0;
			}
		}
	}
	hash_blocks(state, level, indexes, count);
}

/* The first `count` pages of the queue have been hashed. */
static void
queue_pop(struct state *state, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		uint32_t page = state->queue[state->queue_first++];
		stale_clear(state, 0, page);
		/* The next write must set its stale bit. */
		undo_rearm(&state->undo, page);
	}
	state->unhashed -= count;
}

void
state_hash_queued(struct state *state)
{
	check(!state->transferring && state->savepoints == 0);
	uint32_t lanes = state_lanes(state);
	while (state_queued(state) > state->queued_max) {
		uint32_t due = (state_queued(state) - state->queued_max + lanes - 1) & -lanes;
		uint32_t count = due < STATE_HASH_BURST ? due : STATE_HASH_BURST;
		hash_blocks(state, 0, state->queue + state->queue_first, count);
		queue_pop(state, count);
	}
}

void
state_hash_meanwhile(struct state *state, const uint8_t *const *at)
{
	uint32_t lanes = state_lanes(state);
	uint32_t count = 0;
	struct sha_pages job;
	if (state->undo_count == 0)
		return;
	for (uint32_t i = 0; at != NULL && i < lanes; i++) {
		if (at[i] == NULL)
			continue;
		uint64_t page = (uint64_t)(at[i] - state->base) >> STATE_PAGE_SHIFT;
		if (state->undo.blocks[page].epoch != state->undo.epoch)
			job.fetches[count++] = block_bytes(state, page);
	}
	/* A call without writes leaves a pass for the next, which has more to fetch. */
	uint32_t spared = state->queued_max + (at == NULL ? lanes : 0);
	if (state->hasher.digest == NULL || state_queued(state) <= spared) {
		while (count > 0)
			undo_prefetch(job.fetches[--count]);
		return;
	}
	check(!state->transferring && state->savepoints == 0);
	undo_next_bytes(&state->undo, job.fetches + count, lanes);
	job.fetches_count = count + lanes;
	hash_lanes(state, 0, state->queue + state->queue_first, lanes, &job);
	queue_pop(state, lanes);
}

/* From the pages up: afterwards no block is stale and target32 is the root. */
void
state_rehash(struct state *state)
{
	for (uint32_t level = 0; level < state->levels; level++)
		rehash_level(state, level);
	state->unhashed = 0;
	state->queue_first = 0;
	state->queue_end = 0;
	state->round++;
	/* All pages are clean: the next write to each must set its stale bit. */
	state->undo.epoch++;
}
