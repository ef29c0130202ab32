/* SPDX-License-Identifier: Apache-2.0 */
/* See workspace.h. */
#include "engine/store/workspace.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>

#include "config/limits.h"
#include "engine/base/check.h"

enum {
	WORKSPACES_MAX = LIMIT_REPLICAS, /* no more stores execute at once */
	PROBES_MAX = 8192,
};

static const uintptr_t ALIGNMENT = 1ull << 32;

static struct {
	alignas(64) atomic_bool free;
	struct workspace *memory;
} slots[WORKSPACES_MAX];

static pthread_mutex_t opening = PTHREAD_MUTEX_INITIALIZER;
static uint32_t stores_count;
static atomic_uint mapped_count;

static thread_local uint32_t own_index; /* of the slot that this thread has, or had last */
static thread_local uint32_t own_depth;

/*
 * Asks for aligned addresses below the kernel's own choice, and then above it. Cutting one out of a
 * larger mapping would take 4 GiB more of a limited address space.
 */
static struct workspace *
aligned_map(void)
{
	uintptr_t wanted = 0;
	bool rises = false;
	for (uint32_t i = 0; i < PROBES_MAX; i++) {
		/* NOLINTNEXTLINE(performance-no-int-to-ptr): it is only a hint. */
		void *got = mmap((void *)wanted, sizeof(struct workspace), PROT_READ | PROT_WRITE,
		    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
		if (got == MAP_FAILED)
			return NULL;
		if ((uintptr_t)got % ALIGNMENT == 0)
			return got;
		(void)munmap(got, sizeof(struct workspace));
		if (i == 0)
			wanted = (uintptr_t)got - (uintptr_t)got % ALIGNMENT;
		rises |= wanted <= ALIGNMENT;
		wanted = rises ? wanted + ALIGNMENT : wanted - ALIGNMENT;
	}
	return NULL;
}

bool
workspace_reserve(void)
{
	bool enough = true;
	pthread_mutex_lock(&opening);
	if (stores_count == mapped_count && stores_count < WORKSPACES_MAX) {
		slots[stores_count].memory = aligned_map();
		enough = slots[stores_count].memory != NULL;
		slots[stores_count].free = enough;
		mapped_count += enough;
	}
	stores_count += enough;
	pthread_mutex_unlock(&opening);
	return enough;
}

void
workspace_release(void)
{
	pthread_mutex_lock(&opening);
	check(stores_count > 0);
	stores_count--;
	pthread_mutex_unlock(&opening);
}

struct workspace *
workspace_borrow(void)
{
	check(mapped_count > 0);
	while (own_depth == 0 && !atomic_exchange(&slots[own_index].free, false))
		own_index = (own_index + 1) % mapped_count;
	own_depth++;
	return slots[own_index].memory;
}

void
workspace_return(void)
{
	check(own_depth > 0);
	if (--own_depth == 0)
		slots[own_index].free = true;
}

void
workspace_trim(uint8_t *buffer, uint32_t size)
{
	if (size > 2 * LIMIT_VALUE_SIZE)
		(void)madvise(buffer, size, MADV_DONTNEED);
}
