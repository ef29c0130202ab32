/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The file `bundle` in a directory that `oskr init` wrote: whose directory it is, and the options
 * that all nodes must share. Beside it are `cluster` and the keys. docs/operating/deployment.md has
 * the format. Start only, main thread.
 */
#ifndef OSKR_CONFIG_BUNDLE_H
#define OSKR_CONFIG_BUNDLE_H

#include "config/option_list.h"
#include "config/text.h"

enum {
	BUNDLE_FORMAT = 1,
	BUNDLE_SIZE_MAX = 8192,
	BUNDLE_PATH_SIZE = 4096,
	BUNDLE_CLIENTS = INT32_MAX, /* in place of a member: it has no replica */
};

/* Not to be copied: the options point into it. */
struct bundle {
	uint32_t member;	/* its permanent id, or BUNDLE_CLIENTS */
	uint32_t clients_count; /* client keys of the cluster */
	struct option_list options;
	char cluster[BUNDLE_PATH_SIZE]; /* the cluster file's path */
	char text[2 * BUNDLE_SIZE_MAX + 1];
};

/* Whether the option belongs in a bundle. */
bool bundle_holds(enum option_id id);

/* Pure; any bytes may come. Returns 0, or -EINVAL with "NAME:LINE: ..." in `error`. */
int bundle_parse(struct bundle *b, const char *name, struct text text, struct config_error *error);

/* Returns 0, or a negative errno with one line in `error`: -ENOENT if this is no bundle. */
int bundle_load(struct bundle *b, const char *folder, struct config_error *error);

void bundle_print(const struct bundle *b, FILE *file);

#endif
