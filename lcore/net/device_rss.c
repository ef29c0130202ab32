/* SPDX-License-Identifier: Apache-2.0 */
/* See device_rss.h. */
#include "lcore/net/device_rss.h"

#include <errno.h>
#include <string.h>

#include "lcore/net/steer.h"

enum { GROUP_SIZE = RTE_ETH_RETA_GROUP_SIZE, GROUPS_MAX = STEER_TABLE_MAX / GROUP_SIZE };

bool
device_rss_offered(const struct rte_eth_dev_info *info)
{
	/* vmxnet3 reports no size, and reads 40 bytes. */
	bool key_fits = info->hash_key_size == 0 || (info->hash_key_size >= STEER_KEY_USED &&
							info->hash_key_size <= STEER_KEY_MAX);
	/* Virtual functions of the 82599 and X540 advertise RSS, but lack its registers. */
	if (info->reta_size == 0 && strcmp(info->driver_name, "net_ixgbe_vf") == 0)
		return false;
	return (info->flow_type_rss_offloads & RTE_ETH_RSS_NONFRAG_IPV4_UDP) != 0 && key_fits;
}

struct rte_eth_rss_conf
device_rss_conf(const struct rte_eth_dev_info *info)
{
	/* Drivers keep the pointer, and some read whole words. */
	static alignas(uint32_t) uint8_t key[STEER_KEY_MAX];
	steer_key_write(key, sizeof(key));
	return (struct rte_eth_rss_conf){
	    .rss_key = key,
	    .rss_key_len = info->hash_key_size,
	    /* netvsc and vmxnet3 would be left without a hash type by UDP alone. */
	    .rss_hf =
		RTE_ETH_RSS_NONFRAG_IPV4_UDP | (info->flow_type_rss_offloads & RTE_ETH_RSS_IPV4),
	};
}

static bool
key_is_ours(uint16_t port, uint8_t key_size)
{
	alignas(uint32_t) uint8_t key[UINT8_MAX] = {0};
	struct rte_eth_rss_conf conf = {.rss_key = key, .rss_key_len = key_size};
	int result = rte_eth_dev_rss_hash_conf_get(port, &conf);
	return result == 0 && memcmp(key, steer_key40, STEER_KEY_USED) == 0;
}

bool
device_rss_key_set(uint16_t port)
{
	struct rte_eth_dev_info info;
	if (rte_eth_dev_info_get(port, &info) != 0)
		return false;
	struct rte_eth_rss_conf conf = device_rss_conf(&info);
	/* Without a size the key can only be configured, and not read back. */
	return info.hash_key_size == 0 || key_is_ours(port, info.hash_key_size) ||
	       (rte_eth_dev_rss_hash_update(port, &conf) == 0 &&
		   key_is_ours(port, info.hash_key_size));
}

bool
device_rss_table_set(uint16_t port)
{
	struct rte_eth_rss_reta_entry64 wanted[GROUPS_MAX] = {0};
	struct rte_eth_rss_reta_entry64 granted[GROUPS_MAX] = {0};
	struct rte_eth_dev_info info;
	/* mlx5 and vmxnet3 know the table's size only now. */
	if (rte_eth_dev_info_get(port, &info) != 0)
		return false;
	/* Drivers begin with a round-robin table, which equals ours for such a count. */
	bool default_fits = rte_is_power_of_2(info.nb_rx_queues);
	if (info.reta_size < STEER_TABLE_MIN || info.reta_size > STEER_TABLE_MAX)
		return default_fits;
	for (uint32_t i = 0; i < info.reta_size; i++) {
		wanted[i / GROUP_SIZE].reta[i % GROUP_SIZE] =
		    steer_table_queue(i, info.nb_rx_queues);
		wanted[i / GROUP_SIZE].mask |= 1ull << (i % GROUP_SIZE);
		granted[i / GROUP_SIZE].mask = wanted[i / GROUP_SIZE].mask;
	}
	bool updated = rte_eth_dev_rss_reta_update(port, wanted, info.reta_size) == 0;
	if (rte_eth_dev_rss_reta_query(port, granted, info.reta_size) != 0)
		return updated || default_fits;
	return memcmp(wanted, granted, sizeof(wanted)) == 0;
}
