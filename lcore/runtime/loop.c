/* SPDX-License-Identifier: Apache-2.0 */
/* See loop.h. */
#include "lcore/runtime/loop.h"

#include <rte_cycles.h>
#include <rte_pause.h>
#include <sched.h>
#include <sys/prctl.h>
#include <time.h>

#include "engine/base/check.h"

enum {
	SLEEP_AFTER_NS = 10 * 1000,
	SLEEP_NS = 50 * 1000,
	SLEEP_NS_MAX = 300 * 1000,
};

/*
 * Of loops that give way. What daemons and the kernel's own threads take now and then is
 * no reason to. Who waits no longer than a sleep lasts does not sleep: lcores that answer
 * each other would fall asleep in turn.
 */
enum {
	TAKEN_US = 300,	      /* less than that at a time does not count */
	WINDOW_MS = 100,      /* in such a time ... */
	WINDOW_PART = 8,      /* ... others have had more than this part of the CPU: ... */
	WANTED_MS = 100,      /* ... they want it, and will for a while; ... */
	WANTED_MS_MAX = 1600, /* ... twice as long each time that they come back at once */
	SPIN_US = 100,	      /* for work, before the first sleep */
};

static void
idle_poll(struct loop *l)
{
	(void)l;
}

static void
idle_pause(struct loop *l)
{
	(void)l;
	rte_pause();
}

static void
idle_yield(struct loop *l)
{
	(void)l;
	sched_yield();
}

/* Sleeps grow with the idle time: each wake-up costs other processes some microseconds. */
static void
idle_sleep(struct loop *l)
{
	uint64_t idle_ns = clock_ns(l->clock, rte_rdtsc()) - clock_ns(l->clock, l->idle_from_tsc);
	uint64_t sleep_ns = RTE_MIN(SLEEP_NS + idle_ns / 4, (uint64_t)SLEEP_NS_MAX);
	const struct timespec duration = {.tv_nsec = (long)sleep_ns};
	if (idle_ns > SLEEP_AFTER_NS)
		nanosleep(&duration, NULL);
	else
		rte_pause();
}

static bool
wanted(const struct loop *l, uint64_t tsc)
{
	return __builtin_expect(tsc < l->wanted_until_tsc, 0);
}

/*
 * Who sleeps is hardly ever in others' way, and so does not notice them: each time that it
 * stops to sleep it has to find out anew, at the cost of some slices.
 */
static void
wanted_note(struct loop *l, uint64_t tsc)
{
	uint64_t ms = l->clock->tsc_hz / MS_PER_S;
	if (tsc > l->wanted_until_tsc + WANTED_MS * ms)
		l->wanted_cycles = WANTED_MS * ms;
	else if (!wanted(l, tsc) && l->wanted_cycles < WANTED_MS_MAX * ms)
		l->wanted_cycles *= 2;
	l->wanted_until_tsc = tsc + l->wanted_cycles;
}

/* The kernel has let others run for so long, up to tsc. */
static void
taken_note(struct loop *l, uint64_t tsc, uint64_t taken)
{
	uint64_t ms = l->clock->tsc_hz / MS_PER_S;
	if (taken < ms * TAKEN_US / (US_PER_S / MS_PER_S))
		return;
	if (tsc - l->window_tsc > WINDOW_MS * ms) {
		l->window_tsc = tsc - taken;
		l->window_taken = 0;
	}
	l->window_taken += taken;
	if (l->window_taken > WINDOW_MS * ms / WINDOW_PART)
		wanted_note(l, tsc);
}

/* Leaves the CPU to those who want it, unless there will soon be work. */
static __attribute__((cold, noinline)) void
give_way(const struct loop *l, uint64_t tsc)
{
	const struct timespec duration = {.tv_nsec = SLEEP_NS};
	if (tsc - l->idle_from_tsc < l->clock->tsc_hz / US_PER_S * SPIN_US)
		rte_pause();
	else
		nanosleep(&duration, NULL);
}

static void (*const idle_actions[LOOP_IDLES_COUNT])(struct loop *l) = {
    [LOOP_IDLE_POLL] = idle_poll,
    [LOOP_IDLE_PAUSE] = idle_pause,
    [LOOP_IDLE_YIELD] = idle_yield,
    [LOOP_IDLE_SLEEP] = idle_sleep,
};

/* Once the kernel had run something else: that was nobody's work. */
static __attribute__((cold, noinline)) uint64_t
taken_back(struct loop *l, struct loop_task *task, bool worked, uint64_t from, uint64_t end)
{
	uint64_t taken = interrupted_take(&l->interrupted);
	if (l->gives_way)
		taken_note(l, end, taken);
	if (worked) {
		if (taken > end - from)
			taken = end - from;
		task->busy_cycles -= taken;
		l->tasks[0].idle_cycles += taken;
		l->taken_cycles += taken;
	}
	/* Looking at the clock was nobody's work either. */
	uint64_t now = rte_rdtsc();
	l->tasks[0].idle_cycles += now - end;
	return now;
}

/* Ends a burst that began at `from`: its cycles go where they belong. Returns its end. */
static inline uint64_t
burst_end(struct loop *l, struct loop_task *task, bool worked, uint64_t from)
{
	uint64_t end = rte_rdtsc();
	if (worked)
		task->busy_cycles += end - from;
	else
		task->idle_cycles += end - from;
	return interrupted_is(&l->interrupted) ? taken_back(l, task, worked, from, end) : end;
}

void
loop_add(struct loop *l, uint32_t (*poll)(void *self, uint64_t now_ns), void *self)
{
	check(l->tasks_count < LOOP_TASKS_MAX);
	l->tasks[l->tasks_count++] = (struct loop_task){.poll = poll, .self = self};
}

void
loop_set_aside(struct loop *l, uint32_t (*poll)(void *self, uint64_t now_ns), void *self)
{
	check(l->aside.poll == NULL);
	l->aside = (struct loop_task){.poll = poll, .self = self};
}

/* A round in which no task had work ended at tsc; returns the next one's beginning. */
static uint64_t
round_idle(struct loop *l, uint64_t tsc)
{
	if (l->rounds_idle++ == 0)
		l->idle_from_tsc = tsc;
	if (l->wait != NULL) {
		l->wait(l->wait_self, clock_ns(l->clock, tsc));
	} else if (wanted(l, tsc) && l->idle != LOOP_IDLE_SLEEP) {
		give_way(l, tsc);
	} else if (l->aside.poll != NULL &&
		   l->aside.poll(l->aside.self, clock_ns(l->clock, tsc)) > 0) {
		return burst_end(l, &l->aside, true, tsc);
	} else {
		idle_actions[l->idle](l);
	}
	return burst_end(l, &l->tasks[0], false, tsc);
}

int
loop_run(void *loop)
{
	struct loop *l = loop;
	interrupted_begin(&l->interrupted, l->clock);
	/* Else the kernel may let a sleep last twice as long. */
	if (l->gives_way)
		prctl(PR_SET_TIMERSLACK, 1ul);
	uint64_t tsc = rte_rdtsc();
	phases_follow(&l->phases);
	while (!atomic_load_explicit(l->stop, memory_order_relaxed)) {
		uint32_t work = 0;
		for (struct loop *of = l; of <= l + l->hosted_count; of++) {
			for (uint32_t i = 0; i < of->tasks_count; i++) {
				struct loop_task *task = &of->tasks[i];
				uint32_t done = task->poll(task->self, clock_ns(l->clock, tsc));
				tsc = burst_end(l, task, done > 0, tsc);
				work += done;
			}
		}
		l->rounds++;
		if (work > 0)
			l->rounds_idle = 0;
		else
			tsc = round_idle(l, tsc);
	}
	interrupted_end(&l->interrupted);
	return 0;
}
