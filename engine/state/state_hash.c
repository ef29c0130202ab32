/* SPDX-License-Identifier: Apache-2.0 */
/* The digests of blocks, and when they are brought up to date. See state.h. The executor's core. */
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/pulse.h"
#include "engine/state/state_inner.h"

enum {
	HASH_INPUT_SIZE = STATE_HASH_PREFIX + STATE_PAGE_SIZE,
	SWEEP_BLOCKS_MIN = 1024, /* of one step: half a millisecond */
	SWEEP_SHARE = 4,	 /* of an interval: steps are taken only in its last part */
};
static_assert((int)HASH_INPUT_SIZE <= STATE_HASH_STRIDE, "a block and its prefix fit");
static_assert((int)SHA_PAGES_HEAD_SIZE == STATE_HASH_PREFIX, "a head is a prefix");
static_assert((int)SHA_PAGES_PAGE_SIZE == STATE_PAGE_SIZE, "blocks are hashed in place");

static const uint32_t hash_tag = 0x53544b4f;
static const uint8_t level_tag[] = {0x9d, 0x47, 0xe2, 0x6b, 0x15}; /* before a digest's level */
static const uint8_t zero_block[STATE_PAGE_SIZE];

bool
state_passes_up(const struct state *state, const struct state_block *block, const uint8_t *bytes)
{
	return is_spine(state, block) &&
	       memcmp(bytes + DIGEST_SIZE, zero_block, STATE_PAGE_SIZE - DIGEST_SIZE) == 0;
}

uint32_t
state_digest_level(const struct state *state, const uint8_t *digest32)
{
	const uint8_t *tag = digest32 + DIGEST_SIZE - 1 - sizeof(level_tag);
	uint32_t level = digest32[DIGEST_SIZE - 1];
	bool tagged = memcmp(tag, level_tag, sizeof(level_tag)) == 0 && level < STATE_LEVELS_MAX;
	return tagged ? level : state->root_level;
}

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

void
state_digest_of(
    struct state *state, const struct state_block *block, const uint8_t *bytes, uint8_t *digest32)
{
	memset(digest32, 0, DIGEST_SIZE);
	if (state_passes_up(state, block, bytes))
		memcpy(digest32, bytes, DIGEST_SIZE);
	if (state_passes_up(state, block, bytes) || digest_is_zero(state, block, bytes))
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
		state_touch(state, block_number(state, level + 1, index / STATE_FANOUT));
		stale_set(state, level + 1, index / STATE_FANOUT);
	}
	memcpy(above, digest32, DIGEST_SIZE);
}

/* The first digest that goes into a block copies all of that block to the undo log. */
static void
parent_fetch(struct state *state, uint32_t level, uint32_t index, struct sha_pages *job)
{
	uint64_t parent = block_number(state, level + 1, index / STATE_FANOUT);
	const uint8_t *bytes = block_bytes(state, parent);
	bool listed = job->fetches_count > 0 && job->fetches[job->fetches_count - 1] == bytes;
	__builtin_prefetch(digest_above(state, level, index));
	if (state->undo.blocks[parent].epoch != state->undo.epoch && !listed &&
	    job->fetches_count < SHA_PAGES_FETCHES_MAX)
		job->fetches[job->fetches_count++] = bytes;
}

/* Hashes up to one block for each lane, in place. The caller has set the job's fetches. */
static void
hash_lanes(struct state *state, uint32_t level, const uint32_t *indexes, uint32_t count,
    struct sha_pages *job)
{
	uint32_t zeros = 0; /* bit i: block i */
	job->count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const uint8_t *bytes = block_bytes(state, block_number(state, level, indexes[i]));
		if (!is_top(state, level))
			parent_fetch(state, level, indexes[i], job);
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
	pulse_add(count);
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
	pulse_add(count);
	for (uint32_t i = 0; i < count; i++)
		digest_store(
		    state, level, indexes[i], state->hash_output + (size_t)i * DIGEST_SIZE);
}

static uint32_t
stale_words_count(const struct state *state, uint32_t level)
{
	return (state->blocks_count[level] + 63) / 64;
}

/* Hashes the stale blocks in these words of the level's bitmap. Returns how many there were. */
static uint32_t
rehash_words(struct state *state, uint32_t level, uint32_t first, uint32_t end)
{
	uint32_t indexes[STATE_HASH_BURST];
	uint32_t count = 0;
	uint64_t *words = stale_word(state, level, 0);
	for (uint32_t word = first; word < end; word++) {
		uint64_t bits = words[word];
		words[word] = 0;
		for (; bits != 0; bits &= bits - 1) {
			indexes[count++ % STATE_HASH_BURST] =
			    word * 64 + (uint32_t)__builtin_ctzll(bits);
			if (count % STATE_HASH_BURST == 0)
				hash_blocks(state, level, indexes, STATE_HASH_BURST);
		}
	}
	hash_blocks(state, level, indexes, count % STATE_HASH_BURST);
	return count;
}

static void
rehash_level(struct state *state, uint32_t level)
{
	if (level > state->root_level && stale_test(state, level, 0)) {
		uint8_t digest32[DIGEST_SIZE];
		stale_clear(state, level, 0);
		state_digest_of(state, &(struct state_block){level, 0},
		    block_bytes(state, block_number(state, level, 0)), digest32);
		digest_store(state, level, 0, digest32);
	}
	(void)rehash_words(state, level, 0, stale_words_count(state, level));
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

/* Hashes queued pages, in whole passes if there are enough, until at most `kept` are left. */
static void
queue_hash(struct state *state, uint32_t kept)
{
	check(!state->transferring && state->savepoints == 0);
	uint32_t lanes = state_lanes(state);
	while (state_queued(state) > kept) {
		uint32_t count = (state_queued(state) - kept + lanes - 1) & -lanes;
		count = count < state_queued(state) ? count : state_queued(state);
		count = count < STATE_HASH_BURST ? count : STATE_HASH_BURST;
		hash_blocks(state, 0, state->queue + state->queue_first, count);
		queue_pop(state, count);
	}
}

void
state_hash_queued(struct state *state)
{
	queue_hash(state, state->queued_max);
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

void
state_hash_before_write(struct state *state, const uint8_t *const *pages, uint32_t count)
{
	const uint8_t *versions[STATE_HASH_BURST];
	uint32_t lanes = state_lanes(state);
	struct sha_pages job;
	if (state->hasher.digest == NULL || state_queued(state) < lanes)
		return;
	check(count <= STATE_HASH_BURST && !state->transferring && state->savepoints == 0);
	undo_next_bytes(&state->undo, versions, count);
	for (uint32_t i = 0; state_queued(state) >= lanes; queue_pop(state, lanes)) {
		for (job.fetches_count = 0; i < count && job.fetches_count < 2 * lanes; i++) {
			state_prefetch(state, pages[i]);
			job.fetches[job.fetches_count++] = pages[i];
			job.fetches[job.fetches_count++] = versions[i];
		}
		hash_lanes(state, 0, state->queue + state->queue_first, lanes, &job);
	}
}

/* Hashes what is stale among the next 64 blocks of level 1 and their pages. Returns how many. */
static uint32_t
sweep_advance(struct state *state)
{
	uint32_t word = state->swept++;
	uint32_t first = word * STATE_FANOUT;
	uint32_t end = stale_words_count(state, 0);
	end = first + STATE_FANOUT < end ? first + STATE_FANOUT : end;
	for (uint32_t i = first; i < end; i++) {
		/* The next write must set its stale bit. */
		for (uint64_t bits = stale_word(state, 0, 0)[i]; bits != 0; bits &= bits - 1)
			undo_rearm(&state->undo, i * 64 + (uint32_t)__builtin_ctzll(bits));
	}
	uint32_t pages = rehash_words(state, 0, first, end);
	/* Pages that a rollback made stale were not counted. */
	state->unhashed -= pages < state->unhashed ? pages : state->unhashed;
	return pages + rehash_words(state, 1, word, word + 1);
}

void
state_sweep(struct state *state, uint64_t seq)
{
	uint64_t left = state->checkpoint_last + state->checkpoint_distance + 1 - seq;
	if (state->queued_max == 0 || state->root_level < 2 || left == 0 ||
	    left > state->checkpoint_distance / SWEEP_SHARE)
		return;
	uint32_t words = stale_words_count(state, 1);
	uint64_t stale = state->unhashed;
	for (uint32_t i = 0; i < words; i++)
		stale += (uint64_t)__builtin_popcountll(stale_word(state, 1, 0)[i]);
	/* As late as possible: what changes afterwards is hashed again. */
	if (stale < STATE_CHECKPOINT_BLOCKS + left * SWEEP_BLOCKS_MIN)
		return;
	uint64_t step = (stale - STATE_CHECKPOINT_BLOCKS) / left;
	queue_hash(state, 0);
	for (uint64_t hashed = 0; hashed < step && state->swept < words;)
		hashed += sweep_advance(state);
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
	state->swept = 0;
	/* All pages are clean: the next write to each must set its stale bit. */
	state->undo.epoch++;
}
