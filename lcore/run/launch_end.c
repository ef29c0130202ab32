/* SPDX-License-Identifier: Apache-2.0 */
/* The end of DPDK's interrupt thread. See launch.h. Main thread only. */
/* For interrupts of one's own: experimental in 22.11, and as they are since. */
#define ALLOW_EXPERIMENTAL_API

#include <rte_interrupts.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "lcore/run/launch.h"

enum {
	LOOK_NS = 20 * 1000,
	LOOKS_MAX = 50 * 1000, /* a second: a thread that is stuck keeps nobody from ending */
};

static atomic_bool held;
static struct rte_intr_handle *handle;

/* On DPDK's interrupt thread, which leaves here with the process alone. */
static void
hold(void *argument)
{
	(void)argument;
	atomic_store_explicit(&held, true, memory_order_release);
	for (;;)
		pause();
}

/*
 * An interrupt of our own: rte_eal_cleanup() waits for alarms to end. It stays, as its
 * descriptor does, until the process ends.
 */
static bool
interrupt(void)
{
	handle = rte_intr_instance_alloc(RTE_INTR_INSTANCE_F_PRIVATE);
	return handle != NULL && rte_intr_fd_set(handle, eventfd(1, EFD_CLOEXEC)) == 0 &&
	       rte_intr_type_set(handle, RTE_INTR_HANDLE_EXT) == 0 &&
	       rte_intr_callback_register(handle, hold, NULL) == 0;
}

void
launch_interrupts_hold(void)
{
	const struct timespec look = {.tv_nsec = LOOK_NS};
	if (atomic_load_explicit(&held, memory_order_acquire) || !interrupt())
		return;
	for (uint32_t i = 0; i < LOOKS_MAX; i++) {
		if (atomic_load_explicit(&held, memory_order_acquire))
			return;
		nanosleep(&look, NULL);
	}
}
