/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads a store through ordinary commands, a page at a time, and gives a sink the commands that
 * rebuild it in an empty one. What cannot be moved is named on stderr and counted.
 */
#ifndef OSKR_LCORE_DUMP_COPIER_H
#define OSKR_LCORE_DUMP_COPIER_H

#include "lcore/store/dump/dump.h"

struct copier_counts {
	uint64_t keys;
	uint64_t libraries;	   /* of functions */
	uint64_t libraries_listed; /* by the source, refused ones included */
	uint64_t scripts;
	uint64_t refused; /* keys, libraries and scripts that are not in the copy */
};

/* `what` labels the progress. */
bool copier_run(
    struct dump_store *from, struct dump_sink *to, const char *what, struct copier_counts *counts);

#endif
