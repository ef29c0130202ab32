/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What happens to an option that is given twice with different values. Where its author may expect
 * both to be used, as with two addresses, it is refused. Otherwise the second replaces the first
 * with a warning, since scripts append their callers' options to their own. Start only, main
 * thread.
 */
#ifndef OSKR_CONFIG_REPEATS_H
#define OSKR_CONFIG_REPEATS_H

#include <getopt.h>

#include "config/error.h"

enum { REPEATS_OPTIONS_MAX = 192 };

/* Zero at first. */
struct repeats {
	const char *values[REPEATS_OPTIONS_MAX]; /* by the option's index; not owned */
};

/*
 * Notes optarg for the option whose `val` is `key`; other keys are ignored. Warns on stderr.
 * Returns 0, or -EINVAL with one line in `error`.
 */
int repeats_note(
    struct repeats *r, const struct option *options, int key, struct config_error *error);

#endif
