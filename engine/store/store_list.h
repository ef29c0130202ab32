/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists: collections whose elements are numbered without a gap from the side's `first` on,
 * modulo 2^32. Places count from 0. One executor.
 */
#ifndef OSKR_ENGINE_STORE_LIST_H
#define OSKR_ENGINE_STORE_LIST_H

#include "engine/store/store_collection.h"

/* The key of the element at this place, there or not. */
static inline void
list_key(
    const struct store_call *c, const struct collection *l, uint32_t place, struct element_key *key)
{
	element_numbered(l, kv_side_at(&c->store->heap, l->side)->first + place, key);
}

/* The element at this place; it is there. */
static inline uint32_t
list_at(const struct store_call *c, const struct collection *l, uint32_t place)
{
	struct element_key key;
	list_key(c, l, place, &key);
	uint32_t record = element_find(c, &key);
	check(record != 0);
	return record;
}

/* Adds an element at one end, and makes the list. False: no space. */
bool list_push(
    struct store_call *c, struct collection *l, const struct command_argument *value, bool left);

/* Takes `count` elements away at one end. */
void list_trim(struct store_call *c, const struct collection *l, uint32_t count, bool left);

/* Answers `count` elements of one end, which are there, and takes them away. */
void list_pop(struct store_call *c, struct collection *l, uint32_t count, bool left);

#endif
