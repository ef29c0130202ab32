/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Splits a command line into options and operands, by rows of the option table. Every program's
 * options pass through here. Start only, main thread: getopt has global state.
 */
#ifndef OSKR_CONFIG_OPTION_READER_H
#define OSKR_CONFIG_OPTION_READER_H

#include "config/option_table.h"
#include "config/repeats.h"

enum { OPTION_READER_ROWS_MAX = REPEATS_OPTIONS_MAX - 1, OPTION_READER_END = -1 };

/* Zero at first, but for what the caller sets. */
struct option_reader {
	/* Set by the caller. */
	const struct option_row *rows[OPTION_READER_ROWS_MAX]; /* may have gaps */
	bool ordered;		 /* options end at the first operand */
	const char *eal_program; /* the program's name, if it takes DPDK's arguments before "--" */
	const char *eal_example; /* then: options of its own, for an example */

	/* The latest option. */
	const char *text; /* its value, which lasts as argv does; or NULL */
	bool by_letter;	  /* it was written as -h, not as --help */

	/* The command line; after OPTION_READER_END, its operands. */
	int argc;
	char **argv;

	/* Private. */
	struct option longs[OPTION_READER_ROWS_MAX + 1];
	char letters[2 * OPTION_READER_ROWS_MAX + 3];
	struct repeats repeats;
};

/* Skips argv[0]. If it is called again, earlier options still count as given (repeats.h). */
void option_reader_begin(struct option_reader *r, int argc, char **argv);

/*
 * Returns the index of the next option's row, OPTION_READER_END, or -EINVAL with one line in
 * `error`. May reorder argv.
 */
int option_reader_next(struct option_reader *r, struct config_error *error);

/*
 * Stores all options in `options`, for a program without operands whose rows are indexed by enum
 * option_id; its own rows follow those. Returns an enum options_action, or -EINVAL with one line.
 */
int option_reader_store(
    struct option_reader *r, struct options *options, struct config_error *error);

/* Says that `text` is no value for the row; NULL: the value is missing. Returns -EINVAL. */
int option_reader_refuse(
    const struct option_row *row, const char *text, struct config_error *error);

#endif
