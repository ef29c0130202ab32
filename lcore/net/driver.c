/* SPDX-License-Identifier: Apache-2.0 */
/* See driver.h. */
#include "lcore/net/driver.h"

#include <linux/membarrier.h>
#include <rte_interrupts.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
	LOOK_NS = 20 * 1000,
	LOOKS_MAX = 50 * 1000, /* a second or so: an lcore is never inside for that long */
};

struct driver_lcore driver_lcores[RTE_MAX_LCORE];

bool
driver_is_virtual(uint16_t port)
{
	static const char *const names[] = {"net_af_packet", "net_af_xdp", "net_memif", "net_null",
	    "net_pcap", "net_ring", "net_tap"};
	struct rte_eth_dev_info info;
	if (rte_eth_dev_info_get(port, &info) != 0)
		return false;
	for (size_t i = 0; i < RTE_DIM(names); i++) {
		if (strcmp(info.driver_name, names[i]) == 0)
			return true;
	}
	return false;
}

/* The link is marked as down: who begins a burst after the barrier sees that, and reads nothing. */
static void
bursts_wait(void)
{
	const struct timespec look = {.tv_nsec = LOOK_NS};
	if (syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) != 0) {
		(void)syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0);
		(void)syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0);
	}
	for (uint32_t i = 0; i < RTE_MAX_LCORE; i++) {
		for (uint32_t looks = 0; looks < LOOKS_MAX; looks++) {
			if (!atomic_load_explicit(&driver_lcores[i].inside, memory_order_acquire))
				break;
			nanosleep(&look, NULL);
		}
	}
}

/*
 * In place of libc's, for all of the process: the driver has no other hook between "the link is
 * down" and the loss of its memory. What other threads unmap goes at once.
 */
int
munmap(void *addr, size_t len)
{
	if (rte_thread_is_intr() != 0)
		bursts_wait();
	return (int)syscall(SYS_munmap, addr, len);
}
