/* SPDX-License-Identifier: Apache-2.0 */
/* Pages, their undo log, and their transfer. See state.h. The executor's core. */
#include "engine/state/state.h"

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/mutant.h"
#include "engine/base/pulse.h"
#include "engine/state/state_inner.h"

enum { CURSOR_LEVEL_SHIFT = 40 };
static_assert((int)UNDO_BLOCK_SIZE == STATE_PAGE_SIZE, "a version is a block");
static_assert(STATE_FANOUT == 32, "index / STATE_FANOUT is the parent's index");

static const uint8_t zero_block[STATE_PAGE_SIZE];

static void mark_push(struct state *state, uint64_t seq, bool checkpoint);
static struct undo_mark *checkpoint_find(const struct state *state, uint64_t seq);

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
	/* When the page is hashed, this tells whether to fetch its parent. */
	__builtin_prefetch(&state->undo.blocks[block_number(state, 1, page / STATE_FANOUT)]);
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
		state_touch(state, page);
		if (!stale_test(state, 0, (uint32_t)page))
			page_outdate(state, (uint32_t)page);
		state->statistics.pages_dirtied++;
		pulse_add(1);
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
	if (seq > state->checkpoint_last)
		state->checkpoint_distance = seq - state->checkpoint_last;
	state->checkpoint_last = seq;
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
	if (rooted ? !is_spine(state, block) || state_digest_level(state, wanted) >= block->level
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
	state_digest_of(state, block, bytes, digest32);
	bool right = memcmp(digest32, digest_above(state, level, index), DIGEST_SIZE) == 0;
	/* A liar could pass any digest up, and nobody would have a child for it. */
	right &= !state_passes_up(state, block, bytes) || state_digest_level(state, bytes) < level;
	if (!right || (level > 0 && !children_exist(state, block, bytes))) {
		state->statistics.blocks_wrong++;
		return STATE_WRONG;
	}
	if (level > 0)
		want_children(state, block, bytes);
	state_touch(state, block_number(state, level, index));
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

void
state_touch(struct state *state, uint64_t number)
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
