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
	alignas(64) atomic_bool inside; /* a burst */
};

extern struct driver_lcore driver_lcores[RTE_MAX_LCORE];

/*
 * Does the port's driver copy frames with the CPU, as those of memif, af_packet and tap do? Any
 * other is taken for a NIC, which needs DMA addresses and may be slow to answer control calls.
 */
bool driver_is_virtual(uint16_t port);

/* The first port from `from` on that no other port owns; RTE_MAX_ETHPORTS if there is none. */
static inline uint16_t
driver_next_port(uint32_t from)
{
	return (uint16_t)rte_eth_find_next_owned_by((uint16_t)from, RTE_ETH_DEV_NO_OWNER);
}

#define DRIVER_EACH_PORT(port)                                               \
	for (uint16_t port = driver_next_port(0); (port) < RTE_MAX_ETHPORTS; \
	     (port) = driver_next_port((port) + 1u))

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
