/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What front ends share through the store: the users, and the directory of front ends. Both come
 * with each probe (listen_probe.c). A part of listen.h, on the same lcore.
 */
#ifndef OSKR_LCORE_LISTEN_SHARED_H
#define OSKR_LCORE_LISTEN_SHARED_H

#include "config/options.h"
#include "engine/node/caller.h"
#include "engine/store/directory.h"
#include "engine/store/resp/dialog.h"

enum {
	LISTEN_ENTRY_SIZE =
	    sizeof(struct directory_entry) + DIRECTORY_HOST_SIZE_MAX + DIRECTORY_LINES_SIZE_MAX,
	LISTEN_PROBE_SIZE = LISTEN_ENTRY_SIZE + 128,
};

struct listen;
struct listen_peer;

/* Mostly untouched. */
struct listen_shared_memory {
	uint8_t probe[LISTEN_PROBE_SIZE];
	uint8_t entry[LISTEN_ENTRY_SIZE];
	uint8_t directory[DIRECTORY_SIZE_MAX];
	uint8_t users[ACL_TABLE_SIZE_MAX];
	struct users_log log;
};

struct listen_directory {
	struct command_argument entries; /* as last answered */
	struct directory_entry own;
	char host[DIRECTORY_HOST_SIZE_MAX + 1]; /* empty: not known yet */
	bool advertised;			/* by --advertise */
	bool inherited;				/* from its member */
	bool alone;				/* the cluster can have no other front end */
	bool changed;				/* the store lacks the present entry */
	uint64_t next_ns;			/* the earliest time to send it */
	uint64_t renew_ns;			/* of its lines; 0: it has none */
	uint64_t lines_until_ns;		/* others' lines are fetched until then */
};

struct listen_sentinel {
	const char *name; /* of the master */
	bool used;	  /* a client has asked for it */
	bool redelivers;  /* that switches redelivery on */
	bool cut_off;	  /* connections have been closed for this outage */
	uint64_t epoch;	  /* this and the next: at the last look */
	replica_set voters;
	uint64_t look_ns;
};

/* ---- listen_users.c ---- */

void listen_users_open(struct listen *l);

/*
 * Guards an operation of `size` bytes, if its version allows; `p` is NULL for the front end's own.
 * Returns how many bytes it has put behind it.
 */
uint32_t listen_users_guard(
    const struct listen *l, const struct listen_peer *p, uint8_t *op, uint32_t size);

/* Takes the trailer off the reply to `op`. False: send it again, once the users are renewed. */
bool listen_users_answered(struct listen *l, const uint8_t *op, struct caller_answer *answer);

/* Holds operations back until a later probe has been answered. */
void listen_users_renew(struct listen *l);

/* Takes the answer to COMMAND_USERS. */
void listen_users_take(struct listen *l, struct command_argument answer);

/* ---- listen_directory.c ---- */

/* False with one line in `error`. */
bool listen_directory_open(struct listen *l, const struct options *options, char *error);

/* At each epoch's start. `host` is the member's, or NULL for a front end alone. */
void listen_directory_join(struct listen *l, uint64_t epoch, uint16_t replica, const char *host);

/* Appends COMMAND_DIRECTORY to the probe of `size` bytes; returns the new size. */
uint32_t listen_directory_ask(struct listen *l, uint32_t size);

/* When its entry is to be sent. */
uint64_t listen_directory_deadline(const struct listen *l);

/* The next other front end. */
bool listen_directory_next(
    const struct listen *l, struct command_argument *rest, struct directory_item *item);

/* ---- listen_sentinel.c ---- */

/* As dialog_server.sentinel. */
void listen_sentinel_answer(void *self, const struct local_words *words, struct resp_text *text);

/* Once a burst. */
void listen_sentinel_run(struct listen *l);

#endif
