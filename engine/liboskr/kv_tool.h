/* SPDX-License-Identifier: Apache-2.0 */
/* What oskr-kv's commands share, and the commands. The main thread. */
#ifndef OSKR_CLIENT_KV_TOOL_H
#define OSKR_CLIENT_KV_TOOL_H

#include <stdint.h>

#include "engine/liboskr/oskr.h"

/* Exit statuses: scripts rely on them. */
enum {
	TOOL_GOES_ON = -1,
	TOOL_DONE = 0,
	TOOL_NOT_FOUND = 1, /* or another value than a cas expected */
	TOOL_BAD_CALL = 2,
	TOOL_NO_ANSWER = 3,
	TOOL_NOT_TAKEN = 4,
};

struct tool {
	const char *cluster; /* as the command line has them; NULL: not given */
	const char *key_file;
	const char *file;
	const char *prefix;
	bool absent;
	bool keys_only;
	uint64_t count; /* 0: not given */
	unsigned int interval_ms;
	unsigned int timeout_ms;
	uint32_t given; /* a mask of the options that were given */
	char **arguments;
	int arguments_count;
	struct oskr *store;
	char *value; /* of a file or the standard input */
	size_t value_size;
};

/* One line on the standard error. Returns the status. */
int tool_fail(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The exit status for an enum oskr_error, which is explained unless it is an answer. */
int tool_status(const struct tool *t, int error);

/* Comes to the cluster. Returns TOOL_GOES_ON or an exit status. */
int tool_open(struct tool *t);

int tool_get(struct tool *t);
int tool_put(struct tool *t);
int tool_append(struct tool *t);
int tool_delete(struct tool *t);
int tool_cas(struct tool *t);
int tool_scan(struct tool *t);
int tool_do(struct tool *t);
int tool_ping(struct tool *t); /* kv_ping.c */

#endif
