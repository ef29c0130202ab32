/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The command line of `oskr VERB ...`, and its help. Most options are rows of the common table; a
 * verb has a few of its own. Start only, main thread.
 */
#ifndef OSKR_CONFIG_VERB_H
#define OSKR_CONFIG_VERB_H

#include "config/option_list.h"

enum verb {
	VERB_INIT,
	VERB_START,
	VERB_STATUS,
	VERB_MEMBER,
	VERB_CLIENT,
	VERB_KEY,
	VERB_PROTOCOL,
	VERB_UPGRADE,
	VERB_GROW,
	VERB_BACKUP,
	VERB_RESTORE,
	VERB_IMPORT,
	VERB_EXPORT,
	VERB_DIFF,
	VERB_UNLOCK,
	VERB_MIGRATE,
	VERB_COUNT
};

enum verb_option {
	VERB_OUTPUT,
	VERB_FAULTS,
	VERB_INSTANCES,
	VERB_SEQUENCERS,
	VERB_SPARE_CLIENTS,
	VERB_ORDERED_READS,
	VERB_NO_ENCRYPTION,
	VERB_DATA,
	VERB_SENTINEL_LISTEN,
	VERB_SENTINEL_PASSWORD,
	VERB_FAILOVER,
	VERB_HTTP,
	VERB_LCORES,
	VERB_INDEX,
	VERB_STATE,
	VERB_BOOTSTRAP,
	VERB_ADMIN,
	VERB_JSON,
	VERB_TIMEOUT,
	VERB_WAIT,
	VERB_SKIP_ABSENT,
	VERB_OVERCOMMIT,
	VERB_CLUSTER,
	VERB_VERIFY,
	VERB_UNTIL,
	VERB_PARTIAL,
	VERB_PASSWORD,
	VERB_PEERS,
	VERB_FRONT_END,
	VERB_FRONT_END_PASSWORD,
	VERB_CACERT,
	VERB_CERT,
	VERB_CERT_KEY,
	VERB_PATIENCE,
	VERB_COMMANDS,
	VERB_HELP,
	VERB_OPTIONS_COUNT,
};

/* Texts point into argv. */
struct verb_line {
	struct option_list shared;		 /* options that belong in a bundle */
	struct option_list own;			 /* options of this host */
	const char *texts[VERB_OPTIONS_COUNT];	 /* NULL: not given; "" for a flag */
	uint64_t numbers[VERB_OPTIONS_COUNT];	 /* or the default; times in milliseconds */
	bool brief;				 /* VERB_HELP was written as -h */
	const char *directories[LIMIT_REPLICAS]; /* each VERB_DATA; `texts` has the last */
	uint32_t directories_count;
	char **operands;
	uint32_t operands_count;
};

/* "init" and so on. */
const char *verb_name(enum verb verb);

/* argv[0] is the verb. May reorder argv. Returns 0, or -EINVAL with one line in `error`. */
int verb_parse(
    struct verb_line *line, enum verb verb, int argc, char **argv, struct config_error *error);

/* VERB_COUNT: of all verbs. `brief`: one screen, for -h. `program` offers the modes. */
void verb_print_help(FILE *file, enum verb verb, bool brief, const struct options_program *program);

#endif
