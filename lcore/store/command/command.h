/* SPDX-License-Identifier: Apache-2.0 */
/* The verbs of `oskr`, and what they share. Each returns an exit status. The main thread. */
#ifndef OSKR_LCORE_COMMAND_H
#define OSKR_LCORE_COMMAND_H

#include <jansson.h>

#include "config/bundle.h"
#include "config/verb.h"
#include "lcore/run/program.h"

enum { COMMAND_NAME_SIZE = 32, COMMAND_ADDRESS_SIZE = CLUSTER_HOST_SIZE + 8 };

int command_backup(const struct verb_line *line);
int command_restore(const struct verb_line *line);
int command_import(const struct verb_line *line);
int command_export(const struct verb_line *line);
int command_migrate(const struct verb_line *line);
int command_unlock(const struct verb_line *line);
int command_diff(const struct verb_line *line);
int command_init(const struct verb_line *line);
int command_start(const struct verb_line *line);
int command_status(const struct verb_line *line);
int command_member(const struct verb_line *line);
int command_client(const struct verb_line *line);
int command_key(const struct verb_line *line);
int command_protocol(const struct verb_line *line);
int command_upgrade(const struct verb_line *line);
int command_grow(const struct verb_line *line);

/* What `oskr status --json` prints, and the bundle that it used. NULL: it has printed why. */
json_t *command_report(const struct verb_line *line, const struct bundle **bundle);

/* One printable line on stderr. Returns PROGRAM_BAD_START. */
int command_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* HOST:PORT, with an IPv6 address in brackets. */
void command_address(const struct cluster_address *address, char text[COMMAND_ADDRESS_SIZE]);

/*
 * What members must share, for /status: {"cluster": the number of its keys, "options": {...}}.
 * The caller's; NULL: no memory.
 */
json_t *command_terms(const struct bundle *b, const struct program_state *p, uint32_t cluster);

#endif
