/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Sorted sets: collections whose members have scores. Each member is in a second tree, too,
 * which counts, so that ranks are found as keys are:
 *
 *     side (4) | score (8) | name    no value
 *
 * Scores are written as codes that are ordered as they are, big-endian; there is no -0. The
 * member itself has its score's code as its value. One executor.
 */
#ifndef OSKR_ENGINE_STORE_ZSET_H
#define OSKR_ENGINE_STORE_ZSET_H

#include "engine/store/store_collection.h"

enum { ZSET_CODE_OFFSET = 4, ZSET_NAME_OFFSET = 12 };

static inline uint64_t
zset_code(double score)
{
	uint64_t bits;
	score = score == 0 ? 0 : score;
	memcpy(&bits, &score, sizeof(bits));
	return bits >> 63 ? ~bits : bits | 1ull << 63;
}

static inline double
zset_score(uint64_t code)
{
	uint64_t bits = code >> 63 ? code & ~(1ull << 63) : ~code;
	double score;
	memcpy(&score, &bits, sizeof(score));
	return score;
}

/* Of a member of the set. */
uint64_t zset_code_of(const struct kv_store *store, uint32_t member);

/* The key by score; that of the first with this score and a name not below this one. */
void zset_key(
    uint32_t side, uint64_t code, const struct command_argument *name, struct element_key *key);

/* Name and score, by the record that has its place by score. */
static inline struct command_argument
zset_name_at(const struct kv_store *store, uint32_t record, struct element_key *buffer)
{
	return store_name_of(store, record, ZSET_NAME_OFFSET, buffer);
}

static inline uint64_t
zset_code_at(const struct kv_store *store, uint32_t record)
{
	uint64_t code;
	memcpy(&code, kv_record_at(&store->heap, record)->key + ZSET_CODE_OFFSET, sizeof(code));
	return __builtin_bswap64(code);
}

/* Gives all members of a new set their places by score. False: no space, and some have none. */
bool zset_order(struct kv_store *store, uint32_t side);

/* Gives a member a place by this score. Returns the record, or 0: no space. */
uint32_t zset_score_insert(
    struct kv_store *store, uint32_t side, uint64_t code, const struct command_argument *name);

/* The member loses the place that it has by its score. */
void zset_score_remove(struct store_call *c, uint32_t member);

/* ---- ranks (store_zset_range.c) ---------------------------------------- */

/* Members by their places, from one end or the other. */
struct zset_range {
	uint64_t rank; /* of the first one, in the tree */
	uint32_t count;
	bool reverse;
};

struct zset_walk {
	struct kv_cursor cursor;
	uint64_t rank;
	bool reverse;
};

struct zset_walk zset_walk_begin(const struct store_call *c, const struct zset_range *range);

/* The next record by score; there must be one. */
uint32_t zset_walk_next(const struct store_call *c, struct zset_walk *walk);

/* The first `count` of the set, or the last. */
struct zset_range zset_ends(
    const struct store_call *c, const struct collection *l, uint32_t count, bool reverse);

/* Answers the members, with their scores or without; takes them out of the set. */
void zset_range_answer(struct store_call *c, const struct zset_range *range, bool scores);
void zset_range_remove(struct store_call *c, struct collection *l, const struct zset_range *range);

/* Answers `count` members of one end, which are there, with their scores, and takes them out. */
void zset_pop(struct store_call *c, struct collection *l, uint32_t count, bool least);

/* ---- numbers ----------------------------------------------------------- */

/* False, and with _of an error as the answer: it is no number. */
bool zset_score_read(
    const struct store_call *c, const struct command_argument *argument, double *score);
bool zset_score_of(struct store_call *c, const struct command_argument *argument, double *score);

void zset_score_answer(struct store_call *c, uint64_t code);

#endif
