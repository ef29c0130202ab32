/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a node's machines have to tell people (struct note): a line each in the
 * log, of type oskr.view and level notice, with the time since the run began.
 * So many lines a second and no more: under attack notes may be many, and
 * writing a line is a system call on the node's lcore. What repeats itself, as
 * the views of a leader that is down, is said a few times and then counted.
 * One lcore owns it.
 *
 *     oskr: 1234.567 ms  replica 2: enters view 3
 *     oskr: 9876.543 ms  replica 2: view 77 timed out: leader 1 (and 120 more like it)
 */
#ifndef OSKR_LCORE_NOTES_H
#define OSKR_LCORE_NOTES_H

#include "engine/api/outbox.h"
#include "lcore/runtime/clock.h"

enum {
	NOTES_PER_SECOND_MAX = 100,
	NOTES_LIKE_MAX = 4, /* of one text, ... */
	NOTES_LIKE_S = 10,  /* ... in so many seconds */
	NOTES_KINDS_MAX = 16,
};

struct notes_config {
	const struct clock *clock;
	const uint64_t *begin_ns; /* when the run began; 0: it has not */
	const char *who;	  /* "replica" or "client node"; static */
	uint16_t number;
	int log_type;
};

/* Notes that have one text. */
struct notes_kind {
	const char *text; /* struct note's; NULL: none yet */
	uint64_t since_ns;
	uint32_t count;	 /* written since then */
	uint32_t hidden; /* since the last one that was written */
};

struct notes {
	struct notes_config config;
	struct notes_kind kinds[NOTES_KINDS_MAX];
	uint64_t second_ns; /* when the present second of the bound began */
	uint32_t second_count;
	uint64_t written;
	uint64_t left_out; /* beyond the bounds */
};

/* The log type, registered once a process: notes_config.log_type. */
int notes_log_type(void);

void notes_init(struct notes *n, const struct notes_config *config);

/* True: a line may be written at this time; counts it either way. */
bool notes_allow(struct notes *n, uint64_t now_ns);

/*
 * True: not too many notes with this text were written lately; then `hidden` says how many
 * have not been since the last one.
 */
bool notes_allow_like(struct notes *n, const struct note *note, uint64_t now_ns, uint32_t *hidden);

void notes_write(struct notes *n, const struct note *note);

/* The same for a line that is no machine's: `text` without its end. */
void notes_say(struct notes *n, const char *text);

#endif
