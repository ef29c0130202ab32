/* SPDX-License-Identifier: Apache-2.0 */
/* What the commands on several sets at once share, sorted ones or not. One executor. */
#ifndef OSKR_ENGINE_STORE_ALGEBRA_H
#define OSKR_ENGINE_STORE_ALGEBRA_H

#include "engine/store/store_collection.h"

enum { ALGEBRA_SETS_MAX = 1024 };

enum algebra_operation { ALGEBRA_INTERSECTION, ALGEBRA_UNION, ALGEBRA_DIFFERENCE };

struct algebra {
	enum algebra_operation operation;
	bool scores;			  /* sets may be sorted ones */
	uint32_t sides[ALGEBRA_SETS_MAX]; /* 0: an empty set */
	uint32_t count;
	uint32_t steps; /* so far */
	int64_t found;
	int64_t found_max;
	const char *error; /* NULL: none */
	/* What becomes of a member that is found. False: there is no space. */
	bool (*add)(struct store_call *c, struct algebra *a, uint32_t record);
	struct collection to; /* a new set, if there is to be one, and its members on their way */
	struct store_chain elements;
	void *context; /* of add() */
};

enum algebra_operation algebra_operation_of(enum command_id id);

/* Finds the sets by their names. False, with an error as the answer. */
bool algebra_find(
    struct store_call *c, struct algebra *a, struct store_words names, uint32_t count);

/* False: there is an error, which takes the place of what was answered. */
bool algebra_run(struct store_call *c, struct algebra *a);

/* What one visit or lookup of the member counts: a long one, as one member per KiB. */
static inline uint32_t
algebra_steps(const struct store_call *c, uint32_t record)
{
	return 1 + store_name_work(kv_record_key(&c->store->heap, record).size);
}

/* The same member, given by one set's record, in the set of that side; 0: it has none. */
uint32_t algebra_member(const struct store_call *c, uint32_t record, uint32_t side);

/* For those that count alone: an add(), and the option LIMIT, 0 for none. */
bool algebra_count_add(struct store_call *c, struct algebra *a, uint32_t record);
bool algebra_limit_read(struct store_call *c, struct store_words words, int64_t *limit);

#endif
