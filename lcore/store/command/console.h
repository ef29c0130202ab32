/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs one of the administrator's commands: opens the bundle `admin`, drives
 * engine/store/epoch/admin.h over the peer service, and prints the progress. Before a change can
 * take effect it notes the configuration and any new key in that bundle, so that the same command,
 * repeated after an interruption, finishes the change and does not make a second one. The main
 * thread.
 */
#ifndef OSKR_LCORE_CONSOLE_H
#define OSKR_LCORE_CONSOLE_H

#include "engine/store/epoch/admin.h"
#include "engine/store/peer/service.h"
#include "lcore/store/command/draft.h"
#include "lcore/store/command/folder.h"

enum {
	CONSOLE_FINISH = -2, /* from console_job.plan: an earlier run has made the change */
	CONSOLE_CHANGE = -1, /* likewise; the others are exit statuses */
	CONSOLE_UNFINISHED = 1,
	CONSOLE_NO_QUORUM = 3,
	CONSOLE_FOLDER_SIZE = 2048,
};

struct console {
	const struct verb_line *line;
	char **words; /* the operands after the subcommand */
	uint32_t words_count;
	char folder[CONSOLE_FOLDER_SIZE];     /* the administrator's bundle */
	char beside[CONSOLE_FOLDER_SIZE + 8]; /* where new bundles go; empty, or ends in '/' */
	char note[BUNDLE_PATH_SIZE];	      /* of this command line, while it is unfinished */
	struct notary notary;
	struct peer_service *service;
	struct key_pair administrator;
	bool has_key;
	struct key_pair key;	   /* see console_key() */
	struct configuration next; /* the unchanged successor when `plan` begins */
	uint64_t rekeyed;	   /* for admin_change() */
	uint64_t deadline_ns, told_ns;
	uint8_t noted[DIGEST_SIZE];
	char told[LIMIT_MEMBERS][STATEMENT_TEXT_SIZE]; /* the last progress of each member */
	struct admin admin;
};

struct console_job {
	const char *name; /* the subcommand, or NULL */
	const char *usage;
	uint32_t words_min, words_max;
	bool lists; /* it needs neither the key nor a quorum */
	/* Edits c->next and returns CONSOLE_CHANGE, or else ends the command. May run again. */
	int (*plan)(struct console *c);
	/* Optional: the change is valid and begins; and it has taken effect. Both return a status.
	 */
	int (*begin)(struct console *c);
	int (*finish)(struct console *c);
};

/* Runs the job that the line's first operand names. Returns the exit status. */
int console_run(const struct verb_line *line, const struct console_job *jobs, size_t count);

static inline const struct configuration *
console_head(const struct console *c)
{
	return &c->admin.chain.head.configuration;
}

/* The key that this command line brings in: the same one after an interruption. NULL: it failed. */
const struct key_pair *console_key(struct console *c);

/* A member's index in the head by its id or HOST[:PORT]; or CONFIGURATION_NOBODY, having said so.
 */
uint32_t console_member(const struct console *c, const char *word);

/* The lowest seat that is vacant in the head and in c->next, which then counts it. Or as above. */
uint32_t console_seat(struct console *c);

/*
 * Takes the links after the head from its members, for `oskr status`. Returns whether there were
 * any. Waits at most timeout_ms for each answer that it needs.
 */
bool console_follow(struct chain_head *head, const struct notary *notary, uint64_t timeout_ms);

#endif
