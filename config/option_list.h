/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Options as they were written, for `oskr`, which stores some in a bundle and hands each to the
 * nodes that take it. Start only, main thread.
 */
#ifndef OSKR_CONFIG_OPTION_LIST_H
#define OSKR_CONFIG_OPTION_LIST_H

#include "config/options.h"

enum { OPTION_LIST_MAX = OPTION_COUNT + LIMIT_LOG_LEVELS };

struct option_word {
	enum option_id id;
	const char *text; /* NULL for a flag; not owned */
};

/* Each option once, except --log-level. */
struct option_list {
	uint32_t count;
	struct option_word words[OPTION_LIST_MAX];
};

/* Adds the option, or replaces its value. */
void option_list_set(struct option_list *list, enum option_id id, const char *text);

/* NULL: it is not there. */
const struct option_word *option_list_find(const struct option_list *list, enum option_id id);

/* Its long name, without dashes. */
const char *option_word_name(const struct option_word *word);

bool option_word_is_for(const struct option_word *word, enum program program);

/* Stores its value in *options. Returns 0, or -EINVAL with the valid values in `error`. */
int option_word_apply(
    const struct option_word *word, struct options *options, struct config_error *error);

/* Whether the resolved options already have this value. */
bool option_word_holds(const struct option_word *word, const struct options *options);

#endif
