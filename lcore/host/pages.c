/* SPDX-License-Identifier: Apache-2.0 */
/* See pages.h. Main thread only. */
#include "lcore/host/pages.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>

#include "engine/base/host_page.h"

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25
#endif

enum { LINE_SIZE = 512, SMALL = 4096, LARGE = 2 << 20, PART_SIZE = 256 << 20 };

/* A sanitizer's shadow is terabytes of address space, nearly all of it untouched. */
static const uint64_t MAPPING_MAX = 1ull << 37;

struct mapping {
	uint64_t from;
	uint64_t to;
};

/* One by one: the kernel ends at the first that nobody has touched. */
static uint64_t
part_enlarge(uint64_t from, uint64_t size)
{
	static unsigned char resident[PART_SIZE / SMALL];
	static const unsigned char none[LARGE / SMALL];
	uint64_t moved = 0;
	if (mincore((void *)(uintptr_t)from, size, resident) != 0)
		return 0;
	for (uint64_t at = 0; at < size; at += LARGE) {
		if (memcmp(resident + at / SMALL, none, sizeof(none)) != 0 &&
		    madvise((void *)(uintptr_t)(from + at), LARGE, MADV_COLLAPSE) == 0)
			moved += LARGE;
	}
	return moved;
}

/* Of the mapping's whole large pages. */
static uint64_t
mapping_enlarge(uint64_t from, uint64_t to)
{
	uint64_t moved = 0;
	from = (from + LARGE - 1) / LARGE * LARGE;
	to = to / LARGE * LARGE;
	if (from >= to || !host_page_huge_is_2mib())
		return 0;
	madvise((void *)(uintptr_t)from, to - from, MADV_HUGEPAGE);
	for (; from < to; from += PART_SIZE)
		moved += part_enlarge(from, to - from < PART_SIZE ? to - from : PART_SIZE);
	return moved;
}

/*
 * The line that begins a mapping in /proc/self/smaps: "from-to rwxp offset device inode  name".
 * The heap and anonymous memory have inode 0, and the memory file that DPDK makes where it does
 * without hugepages has a name that says so. Other mappings are read as empty.
 */
static void
mapping_read(const char *line, struct mapping *mapping)
{
	unsigned long from, to, inode;
	char may[5];
	if (sscanf(line, "%lx-%lx %4s %*s %*s %lu", &from, &to, may, &inode) != 4)
		return;
	bool own = may[0] == 'r' && may[1] == 'w' && strstr(line, "[stack]") == NULL &&
		   (inode == 0 || strstr(line, "/memfd:nohuge") != NULL);
	*mapping = (struct mapping){.from = from, .to = own ? to : from};
}

uint64_t
pages_enlarge(void)
{
	char line[LINE_SIZE];
	uint64_t moved = 0;
	FILE *maps = fopen("/proc/self/maps", "re");
	if (maps == NULL)
		return 0;
	while (fgets(line, sizeof(line), maps) != NULL) {
		struct mapping mapping = {0};
		mapping_read(line, &mapping);
		if (mapping.to - mapping.from <= MAPPING_MAX)
			moved += mapping_enlarge(mapping.from, mapping.to);
	}
	fclose(maps);
	return moved;
}

/* A mapping's last line has its flags; "hg" stands for MADV_HUGEPAGE. */
uint64_t
pages_enlarge_advised(void)
{
	char line[LINE_SIZE];
	struct mapping mapping = {0};
	uint64_t moved = 0;
	FILE *maps = fopen("/proc/self/smaps", "re");
	if (maps == NULL)
		return 0;
	prctl(PR_SET_THP_DISABLE, 0ul, 0ul, 0ul, 0ul);
	while (fgets(line, sizeof(line), maps) != NULL) {
		mapping_read(line, &mapping);
		if (strncmp(line, "VmFlags:", 8) != 0)
			continue;
		if (strstr(line, " hg") != NULL)
			moved += mapping_enlarge(mapping.from, mapping.to);
		else
			madvise((void *)(uintptr_t)mapping.from, mapping.to - mapping.from,
			    MADV_NOHUGEPAGE);
	}
	fclose(maps);
	return moved;
}
