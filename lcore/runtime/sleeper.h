/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where an lcore sleeps until a descriptor is readable, a deadline comes, or another thread rings.
 * No ring is lost: one that comes while the lcore is awake prevents its next sleep, and costs no
 * system call. One lcore sleeps; any thread rings.
 */
#ifndef OSKR_LCORE_SLEEPER_H
#define OSKR_LCORE_SLEEPER_H

#include <poll.h>
#include <stdatomic.h>
#include <stdint.h>

#include "config/limits.h"
#include "lcore/runtime/readiness.h"

enum { SLEEPER_FILES_MAX = 8 };

enum sleeper_reason {
	SLEEPER_LCORE = 1 << 0, /* another lcore may have left work */
	SLEEPER_DISK = 1 << 1,	/* a write has completed */
};

struct sleeper {
	alignas(64) _Atomic uint32_t state; /* reasons that were not taken yet; whether it sleeps */
	uint32_t files_count;		    /* 0: it is not open */
	uint32_t once_count;		    /* further files, for the next sleep only */
	bool slept;
	struct readiness *readiness[SLEEPER_FILES_MAX];
	struct pollfd files[SLEEPER_FILES_MAX + LIMIT_REPLICAS]; /* the first: the rings' eventfd */
};

/* False with errno set. Closing a zeroed one is allowed. */
bool sleeper_open(struct sleeper *s);
void sleeper_close(struct sleeper *s);

/* From now on it does not sleep while `file` is readable. `readiness` may be NULL. */
void sleeper_watch(struct sleeper *s, int file, struct readiness *readiness);

/* The same for the next sleep only, and for one file of each replica. -1 is ignored. */
void sleeper_watch_once(struct sleeper *s, int file);

/* Sleeps for duration_ns at most; a signal ends it, too. Returns the reasons of rings. */
uint32_t sleeper_sleep(struct sleeper *s, uint64_t duration_ns);

/* For an lcore that spins instead: its readers ask in every round until the next sleep. */
void sleeper_spin(struct sleeper *s);

void sleeper_ring(struct sleeper *s, enum sleeper_reason reason);

#endif
