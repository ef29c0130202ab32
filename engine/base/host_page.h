/* SPDX-License-Identifier: Apache-2.0 */
/* The kernel's pages, which have 4, 16 or 64 KiB on arm64. Any core. */
#ifndef OSKR_ENGINE_HOST_PAGE_H
#define OSKR_ENGINE_HOST_PAGE_H

#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

static inline uint64_t
host_page_size(void)
{
	return (uint64_t)sysconf(_SC_PAGESIZE);
}

/*
 * Whether transparent huge pages have 2 MiB. Above larger pages they have 32 or 512 MiB, and would
 * make most of a sparse table resident.
 */
static inline bool
host_page_huge_is_2mib(void)
{
	return host_page_size() == 4096;
}

/*
 * Gives the pages that lie wholly within the range back to the kernel, which zeroes them. By itself
 * madvise() would round the size up, and zero what follows the range too.
 */
static inline void
host_page_release(void *at, uint64_t size)
{
	uint64_t mask = host_page_size() - 1;
	uint64_t skipped = -(uintptr_t)at & mask;
	if (size > skipped + mask)
		(void)madvise((uint8_t *)at + skipped, (size - skipped) & ~mask, MADV_DONTNEED);
}

#endif
