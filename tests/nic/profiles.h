/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The NICs that the test ethdev imitates. Each has the most awkward behaviour that DPDK's guide for
 * its driver, or the driver of DPDK 22.11, shows. Times are orders of magnitude, not measurements.
 */
#ifndef OSKR_TESTS_NIC_PROFILES_H
#define OSKR_TESTS_NIC_PROFILES_H

#include <stdint.h>

enum key_way {
	KEY_CONFIGURED, /* it takes the key of rte_eth_dev_configure() */
	KEY_UPDATED,	/* only that of rte_eth_dev_rss_hash_update(), before the start */
	KEY_FIXED,	/* it ignores both, and does not tell its own */
};

enum multicast_way {
	MULTICAST_ALL,	  /* rte_eth_allmulticast_enable() */
	MULTICAST_LISTED, /* only by address; the other call succeeds without effect */
	MULTICAST_NEVER,
};

struct profile {
	const char *name;
	enum key_way key;
	enum multicast_way multicast;
	uint16_t queues_max;
	uint16_t table_size;
	uint16_t mtu_max;
	uint16_t rx_multiple; /* a burst's size is rounded down to it; 0: any */
	uint16_t descriptors; /* the only size of a ring; 0: any */
	uint16_t control_ms;  /* to read the link or the counters */
	uint16_t link_ms;     /* from the start until the link is up */
	uint8_t key_size;     /* 0: no RSS */
	bool power_of_two;    /* of queues */
	bool table_fixed;
	bool bifurcated; /* the kernel has an interface on it, with jumbo frames */
	bool owns_vf;	 /* which is port 0 */
};

static const struct profile profiles[] = {
    {"mlx5", .queues_max = 1024, .key_size = 40, .table_size = 512, .mtu_max = 9978,
	.rx_multiple = 4, .control_ms = 1, .bifurcated = true},
    {"i40e", .queues_max = 192, .key_size = 52, .table_size = 512, .mtu_max = 9702,
	.rx_multiple = 8, .control_ms = 1, .link_ms = 2000},
    {"ice", .queues_max = 256, .key_size = 52, .table_size = 2048, .mtu_max = 9702,
	.rx_multiple = 8, .control_ms = 2, .link_ms = 2000},
    {"iavf", .queues_max = 4, .key_size = 52, .table_size = 64, .mtu_max = 9702, .rx_multiple = 8,
	.control_ms = 5, .link_ms = 500, .multicast = MULTICAST_LISTED},
    {"ixgbe", .queues_max = 64, .key_size = 40, .table_size = 128, .mtu_max = 9710,
	.rx_multiple = 4, .link_ms = 3000},
    {"ena", .queues_max = 8, .key_size = 40, .table_size = 128, .mtu_max = 9216, .control_ms = 5,
	.key = KEY_FIXED, .multicast = MULTICAST_NEVER},
    {"gve", .queues_max = 16, .mtu_max = 1460, .descriptors = 4096, .control_ms = 20,
	.multicast = MULTICAST_NEVER},
    {"gve-24.11", .queues_max = 16, .key_size = 40, .table_size = 128, .mtu_max = 1460,
	.descriptors = 512, .control_ms = 20, .key = KEY_UPDATED, .multicast = MULTICAST_NEVER},
    {"mana", .queues_max = 16, .key_size = 40, .table_size = 64, .mtu_max = 1500,
	.descriptors = 256, .key = KEY_UPDATED, .power_of_two = true, .table_fixed = true,
	.multicast = MULTICAST_NEVER},
    {"netvsc", .queues_max = 64, .key_size = 40, .table_size = 128, .mtu_max = 1500,
	.control_ms = 10, .owns_vf = true, .multicast = MULTICAST_NEVER},
};

#endif
