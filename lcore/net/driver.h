/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bursts to and from a DPDK port. net_memif shares memory with another process. When that one ends,
 * the driver unmaps it, on DPDK's interrupt thread, though an lcore may just be reading there. So
 * that thread waits until no lcore is inside a burst that may have begun before (driver.c).
 */
#ifndef OSKR_LCORE_DRIVER_H
#define OSKR_LCORE_DRIVER_H

#include <rte_ethdev.h>
#include <stdatomic.h>

struct driver_lcore {
	_Alignas(64) atomic_bool inside; /* a burst */
};

extern struct driver_lcore driver_lcores[RTE_MAX_LCORE];

/* The barrier is the compiler's: the thread that waits makes the CPU's. */
static inline atomic_bool *
driver_enter(void)
{
	atomic_bool *inside = &driver_lcores[rte_lcore_id()].inside;
	atomic_store_explicit(inside, true, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
	return inside;
}

/* Both on an lcore. */
static inline uint32_t
driver_receive(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t count)
{
	atomic_bool *inside = driver_enter();
	uint16_t got = rte_eth_rx_burst(port, queue, frames, count);
	atomic_store_explicit(inside, false, memory_order_release);
	return got;
}

static inline uint32_t
driver_send(uint16_t port, uint16_t queue, struct rte_mbuf **frames, uint16_t count)
{
	atomic_bool *inside = driver_enter();
	uint16_t took = rte_eth_tx_burst(port, queue, frames, count);
	atomic_store_explicit(inside, false, memory_order_release);
	return took;
}

#endif
