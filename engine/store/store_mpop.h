/* SPDX-License-Identifier: Apache-2.0 */
/* What LMPOP and ZMPOP share with their blocking forms. One executor. */
#ifndef OSKR_ENGINE_STORE_MPOP_H
#define OSKR_ENGINE_STORE_MPOP_H

#include "engine/store/store_collection.h"

struct mpop {
	enum kv_type type;
	struct store_words names;
	int64_t count;
	bool first; /* LEFT or MIN */
};

/* Reads the arguments from the number of keys, at `index`, on. False, with an error as the answer.
 */
bool mpop_read(struct store_call *c, enum kv_type type, uint32_t index, struct mpop *pop);

/* Pops from this collection, which is there, and answers. */
void mpop_answer(struct store_call *c, const struct mpop *pop, struct collection *l,
    const struct command_argument *name);

#endif
