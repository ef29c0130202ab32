/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The kernel's clocks, for any thread. All other files read them through this header. Protocols and
 * applications must not: their time comes with each event. Poll loops use the cheaper time-stamp
 * counter (lcore/runtime/clock.h).
 *
 *     CLOCK_MONOTONIC            timeouts and durations
 *     CLOCK_MONOTONIC_COARSE     the same in ticks of a few milliseconds, and cheaper to read
 *     CLOCK_REALTIME             the time since 1970, which may step in either direction
 *     CLOCK_THREAD_CPUTIME_ID    CPU time of the thread; a system call
 *     CLOCK_PROCESS_CPUTIME_ID   CPU time of the process; a system call
 */
#ifndef OSKR_ENGINE_SYSTIME_H
#define OSKR_ENGINE_SYSTIME_H

#include <stdint.h>
#include <time.h>

enum {
	SYSTIME_NS_PER_US = 1000,
	SYSTIME_NS_PER_MS = 1000 * 1000,
	SYSTIME_NS_PER_S = 1000 * 1000 * 1000,
};

/* Linux has all the clocks above, so reading one cannot fail. */
static inline uint64_t
systime_ns(clockid_t id)
{
	struct timespec now = {0};
	(void)clock_gettime(id, &now);
	return (uint64_t)now.tv_sec * SYSTIME_NS_PER_S + (uint64_t)now.tv_nsec;
}

static inline uint64_t
systime_us(clockid_t id)
{
	return systime_ns(id) / SYSTIME_NS_PER_US;
}

static inline uint64_t
systime_ms(clockid_t id)
{
	return systime_ns(id) / SYSTIME_NS_PER_MS;
}

/* A deadline on CLOCK_MONOTONIC, as pthread_cond_clockwait() and sem_clockwait() take it. */
static inline struct timespec
systime_deadline(uint64_t delay_ms)
{
	uint64_t at_ns = systime_ns(CLOCK_MONOTONIC) + delay_ms * SYSTIME_NS_PER_MS;
	return (struct timespec){
	    .tv_sec = (time_t)(at_ns / SYSTIME_NS_PER_S),
	    .tv_nsec = (long)(at_ns % SYSTIME_NS_PER_S),
	};
}

#endif
