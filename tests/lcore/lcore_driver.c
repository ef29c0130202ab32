/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lcore/net/driver.c: what DPDK's interrupt thread unmaps stays until no lcore is inside a burst,
 * as net_memif does it when the other process ends. What other threads unmap goes at once.
 */
#include "lcore/net/driver.h"

#include <errno.h>
#include <rte_alarm.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "tests/lcore/lcore_eal.h"

enum { SIZE = 4096, LOOK_NS = 1000000, BEGUN_LOOKS = 50, LOOKS_MAX = 10000 };

static atomic_int stage; /* 1: it is about to unmap; 2: it has */
static void *page;

static void
moment(void)
{
	const struct timespec look = {.tv_nsec = LOOK_NS};
	nanosleep(&look, NULL);
}

static bool
is_mapped(void)
{
	unsigned char resident;
	return mincore(page, SIZE, &resident) == 0 || errno != ENOMEM;
}

static void
page_make(void)
{
	page = mmap(NULL, SIZE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CU_ASSERT_PTR_NOT_EQUAL_FATAL(page, MAP_FAILED);
	CU_ASSERT_TRUE(is_mapped());
}

static void
peer_gone(void *unused)
{
	(void)unused;
	stage = 1;
	munmap(page, SIZE);
	stage = 2;
}

static void
a_burst_keeps_its_memory(void)
{
	atomic_bool *inside = &driver_lcores[rte_lcore_id()].inside;
	page_make();
	atomic_store(inside, true);
	CU_ASSERT_EQUAL_FATAL(rte_eal_alarm_set(1, peer_gone, NULL), 0);
	for (uint32_t i = 0; i < LOOKS_MAX && stage == 0; i++)
		moment();
	for (uint32_t i = 0; i < BEGUN_LOOKS; i++)
		moment();
	CU_ASSERT_EQUAL(stage, 1);
	CU_ASSERT_TRUE(is_mapped());
	atomic_store(inside, false);
	for (uint32_t i = 0; i < LOOKS_MAX && stage != 2; i++)
		moment();
	CU_ASSERT_EQUAL(stage, 2);
	CU_ASSERT_FALSE(is_mapped());
}

static void
others_do_not_wait(void)
{
	atomic_bool *inside = &driver_lcores[rte_lcore_id()].inside;
	page_make();
	atomic_store(inside, true);
	CU_ASSERT_EQUAL(munmap(page, SIZE), 0);
	CU_ASSERT_FALSE(is_mapped());
	atomic_store(inside, false);
}

static const struct unit_story stories[] = {
    {"a burst keeps its memory", a_burst_keeps_its_memory},
    {"others do not wait", others_do_not_wait},
};

int
main(void)
{
	return lcore_eal_run("driver", stories, sizeof(stories) / sizeof(stories[0]));
}
