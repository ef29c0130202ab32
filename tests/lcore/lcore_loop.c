/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What lcore/runtime/loop.c does in rounds without work, beside a thread that wants the same CPU:
 * a loop that gives way leaves the CPU to it, and helps nobody, until nobody has wanted
 * the CPU for a while. Whatever else runs here takes from both alike, so shares are
 * compared with the rival's, by the kernel's account.
 */
#include "lcore/runtime/loop.h"

#include <pthread.h>
#include <sched.h>
#include <sys/rseq.h>

#include "tests/support/unit.h"

enum { RIVAL_MS = 400, NS_PER_MS = 1000000, JOBS = 50, ROUNDS_ALONE = 100 };

static atomic_bool stops;
static struct clock clock_here;
static struct loop l;
static uint64_t own_ns, rival_ns; /* CPU time of both in the last run */

static uint64_t
ns_of(clockid_t id)
{
	struct timespec now;
	check(clock_gettime(id, &now) == 0);
	return (uint64_t)now.tv_sec * CLOCK_NS_PER_S + (uint64_t)now.tv_nsec;
}

static void
clock_here_start(void)
{
	uint64_t tsc = rte_rdtsc();
	uint64_t from_ns = ns_of(CLOCK_MONOTONIC);
	uint64_t ns = 0;
	while (ns < 100ull * NS_PER_MS)
		ns = ns_of(CLOCK_MONOTONIC) - from_ns;
	uint64_t cycles = rte_rdtsc() - tsc;
	clock_init(
	    &clock_here, (uint64_t)((clock_product)cycles * CLOCK_NS_PER_S / ns), rte_rdtsc());
}

/* Ends the run once it has had its time, however much else runs here, if `ends` is set. */
static void *
rival_run(void *ends)
{
	while (!atomic_load(&stops)) {
		rival_ns = ns_of(CLOCK_THREAD_CPUTIME_ID);
		if (ends != NULL && rival_ns > (uint64_t)RIVAL_MS * NS_PER_MS)
			atomic_store(&stops, true);
	}
	return NULL;
}

/* Never has anything to do; counts how often it was asked. */
static uint32_t
nothing(void *self, uint64_t now_ns)
{
	uint32_t *asked = self;
	(void)now_ns;
	++*asked;
	return 0;
}

/* The loop and its rival, on the CPU that this thread is on. */
static void
run_beside_rival(bool gives_way, uint32_t (*poll)(void *self, uint64_t now_ns), void *self)
{
	cpu_set_t set;
	cpu_set_t all;
	pthread_t rival;
	CU_ASSERT_FATAL(sched_getaffinity(0, sizeof(all), &all) == 0);
	CPU_ZERO(&set);
	CPU_SET((size_t)sched_getcpu(), &set);
	CU_ASSERT_FATAL(sched_setaffinity(0, sizeof(set), &set) == 0);
	atomic_store(&stops, false);
	l.clock = &clock_here;
	l.stop = &stops;
	l.gives_way = gives_way;
	loop_add(&l, poll, self);
	void *ends = poll == nothing ? &l : NULL;
	CU_ASSERT_FATAL(pthread_create(&rival, NULL, rival_run, ends) == 0);
	own_ns = ns_of(CLOCK_THREAD_CPUTIME_ID);
	loop_run(&l);
	own_ns = ns_of(CLOCK_THREAD_CPUTIME_ID) - own_ns;
	pthread_join(rival, NULL);
	CU_ASSERT(sched_setaffinity(0, sizeof(all), &all) == 0);
}

static void
who_polls_keeps_half_of_the_cpu(void)
{
	uint32_t asked = 0;
	l = (struct loop){.idle = LOOP_IDLE_POLL};
	run_beside_rival(false, nothing, &asked);
	CU_ASSERT(own_ns > rival_ns / 3 * 2);
	CU_ASSERT_EQUAL(l.wanted_until_tsc, 0);
}

static void
who_gives_way_leaves_it_to_the_rival(void)
{
	uint32_t asked = 0;
	uint32_t helped = 0;
	if (__rseq_size == 0) {
		printf("\n%s: SKIPPED: no restartable sequences\n", __func__);
		return;
	}
	l = (struct loop){.idle = LOOP_IDLE_POLL};
	loop_set_aside(&l, nothing, &helped);
	run_beside_rival(true, nothing, &asked);
	/* It takes some slices to notice. */
	CU_ASSERT(own_ns < rival_ns / 2);
	CU_ASSERT(l.wanted_until_tsc > 0);
	/* It helped at first, and then no more, though it had nothing to do. */
	CU_ASSERT(helped > 0);
	CU_ASSERT(asked - helped > ROUNDS_ALONE);
}

struct job {
	uint64_t due_ns;
	uint64_t late_ns; /* the least that any was */
	uint32_t done;
};

/* A job each 4 ms: longer than who gives way waits awake. */
static uint32_t
jobs(void *self, uint64_t now_ns)
{
	struct job *j = self;
	if (now_ns < j->due_ns)
		return 0;
	if (j->due_ns != 0 && now_ns - j->due_ns < j->late_ns)
		j->late_ns = now_ns - j->due_ns;
	j->due_ns = now_ns + 4ull * NS_PER_MS;
	if (++j->done == JOBS)
		atomic_store(&stops, true);
	return 1;
}

static void
work_is_noticed_between_sleeps(void)
{
	struct job j = {.late_ns = UINT64_MAX};
	l = (struct loop){.idle = LOOP_IDLE_POLL};
	run_beside_rival(true, jobs, &j);
	CU_ASSERT_EQUAL(j.done, JOBS);
	CU_ASSERT(j.late_ns < NS_PER_MS);
}

static void
who_was_let_alone_polls_again(void)
{
	uint32_t asked = 0;
	l = (struct loop){.idle = LOOP_IDLE_POLL};
	/* As after a run beside others; a time that has passed. */
	l.wanted_until_tsc = rte_rdtsc();
	run_beside_rival(false, nothing, &asked);
	CU_ASSERT(own_ns > rival_ns / 3 * 2);
}

static const struct unit_story stories[] = {
    {"who polls keeps half of the CPU", who_polls_keeps_half_of_the_cpu},
    {"who gives way leaves it to the rival", who_gives_way_leaves_it_to_the_rival},
    {"work is noticed between sleeps", work_is_noticed_between_sleeps},
    {"who was let alone polls again", who_was_let_alone_polls_again},
};

int
main(void)
{
	clock_here_start();
	return unit_run("lcore_loop", stories, sizeof(stories) / sizeof(stories[0]));
}
