/* SPDX-License-Identifier: Apache-2.0 */
/* lcore/host/machine.c: what others take from the CPUs, by hand and as this machine tells it. */
#include "lcore/host/machine.h"

#include <time.h>

#include "tests/support/unit.h"

#define S UINT64_C(1000000000)

static struct machine_taken
taken_in_a_second(uint64_t own_ns, uint64_t waited_ns, uint64_t busy_ns, uint64_t stolen_ns)
{
	const struct machine_load first = {5 * S, 7 * S, S, 9 * S, S, 2};
	const struct machine_load last = {
	    6 * S, 7 * S + own_ns, S + waited_ns, 9 * S + busy_ns, S + stolen_ns, 2};
	return machine_taken(&first, &last);
}

static void
a_quiet_machine_takes_nothing(void)
{
	/* Two CPUs, all ours; the kernel's ticks are off by one. */
	struct machine_taken t = taken_in_a_second(2 * S, S / 1000, 2 * S + S / 100, S / 100);
	CU_ASSERT_EQUAL(t.programs, 0);
	CU_ASSERT_EQUAL(t.host, 0);
	CU_ASSERT_FALSE(machine_taken_much(&t));
}

static void
what_others_ran_while_we_waited_is_taken(void)
{
	/* Another program has a quarter of both CPUs: ours wait as long. */
	struct machine_taken t = taken_in_a_second(3 * S / 2, S / 2, 2 * S, 0);
	CU_ASSERT_DOUBLE_EQUAL(t.programs, 0.23, 0.001);
	CU_ASSERT(machine_taken_much(&t));
	/* It ran where nobody of ours wanted to. */
	t = taken_in_a_second(S, 0, 2 * S, 0);
	CU_ASSERT_EQUAL(t.programs, 0);
	/* Our own threads wait for each other. */
	t = taken_in_a_second(2 * S, 6 * S, 2 * S, 0);
	CU_ASSERT_EQUAL(t.programs, 0);
	/* The host's other guests. */
	t = taken_in_a_second(S, 0, S, S);
	CU_ASSERT_DOUBLE_EQUAL(t.host, 0.48, 0.001);
	CU_ASSERT(machine_taken_much(&t));
}

static void
nonsense_is_no_share(void)
{
	const struct machine_load none = {0};
	const struct machine_load some = {6 * S, 7 * S, S, 9 * S, S, 2};
	struct machine_taken t = machine_taken(&some, &none);
	CU_ASSERT_EQUAL(t.programs + t.host, 0);
	t = machine_taken(&none, &none);
	CU_ASSERT_EQUAL(t.programs + t.host, 0);
	t = taken_in_a_second(0, 90 * S, 90 * S, 90 * S);
	CU_ASSERT_EQUAL(t.programs, 1);
	CU_ASSERT_EQUAL(t.host, 1);
}

/* Sums of this machine: they grow with what this thread does. */
static void
this_machine_is_read(void)
{
	struct machine_load first, last;
	cpu_set_t cpus;
	struct timespec now, begin;
	CU_ASSERT_EQUAL_FATAL(sched_getaffinity(0, sizeof(cpus), &cpus), 0);
	machine_load_read(&first, &cpus);
	CU_ASSERT_EQUAL(first.cpus, (uint32_t)CPU_COUNT(&cpus));
	CU_ASSERT_EQUAL_FATAL(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &begin), 0);
	do {
		CU_ASSERT_EQUAL_FATAL(clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now), 0);
	} while ((now.tv_sec - begin.tv_sec) * 1000 + (now.tv_nsec - begin.tv_nsec) / 1000000 < 60);
	machine_load_read(&last, &cpus);
	CU_ASSERT(last.at_ns > first.at_ns);
	CU_ASSERT(last.own_ns >= first.own_ns + 60000000);
	CU_ASSERT(last.busy_ns >= first.busy_ns + 20000000);
	CU_ASSERT(last.waited_ns >= first.waited_ns);
	struct machine_taken t = machine_taken(&first, &last);
	CU_ASSERT(t.programs >= 0 && t.programs <= 1);
	CPU_ZERO(&cpus);
	machine_load_read(&last, &cpus);
	CU_ASSERT_EQUAL(last.cpus, 0);
}

static const struct unit_story stories[] = {
    {"a quiet machine takes nothing", a_quiet_machine_takes_nothing},
    {"what others ran while we waited is taken", what_others_ran_while_we_waited_is_taken},
    {"nonsense is no share", nonsense_is_no_share},
    {"this machine is read", this_machine_is_read},
};

UNIT_MAIN("report", stories)
