/* SPDX-License-Identifier: Apache-2.0 */
/* Asks all members for /status at once, over HTTP at their own ports, by libcurl. Main thread. */
#ifndef OSKR_LCORE_SURVEY_H
#define OSKR_LCORE_SURVEY_H

#include <jansson.h>

#include "config/cluster_file.h"

struct survey_answer {
	json_t *status;	     /* any JSON, not to be trusted; the caller's. NULL: there is none */
	const char *failure; /* why not; static */
};

/* Fills an answer for each of the file's replicas, within the timeout. */
void survey_take(
    const struct cluster_file *file, uint64_t timeout_ms, struct survey_answer *answers);

#endif
