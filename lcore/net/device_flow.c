/* SPDX-License-Identifier: Apache-2.0 */
/* See device_flow.h. */
#include "lcore/net/device_flow.h"

#include <rte_byteorder.h>
#include <rte_ethdev.h>
#include <rte_flow.h>

#include "lcore/net/steer.h"

/* `mac` NULL: any. */
static bool
rule_add(uint16_t port, const struct rte_ether_addr *mac, uint16_t udp_port,
    struct rte_flow_action action)
{
	const struct rte_flow_item_eth to = {
	    .hdr.dst_addr = mac != NULL ? *mac : (struct rte_ether_addr){{0}}};
	const struct rte_flow_item_eth to_mask = {
	    .hdr.dst_addr = {{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}}};
	const struct rte_flow_attr attributes = {.ingress = 1};
	const struct rte_flow_item_udp wanted = {.hdr.dst_port = rte_cpu_to_be_16(udp_port)};
	const struct rte_flow_item_udp mask = {.hdr.dst_port = RTE_BE16(UINT16_MAX)};
	const struct rte_flow_item pattern[] = {
	    {.type = RTE_FLOW_ITEM_TYPE_ETH,
		.spec = mac != NULL ? &to : NULL,
		.mask = mac != NULL ? &to_mask : NULL},
	    {.type = RTE_FLOW_ITEM_TYPE_IPV4},
	    {.type = RTE_FLOW_ITEM_TYPE_UDP, .spec = &wanted, .mask = &mask},
	    {.type = RTE_FLOW_ITEM_TYPE_END},
	};
	const struct rte_flow_action actions[] = {action, {.type = RTE_FLOW_ACTION_TYPE_END}};
	struct rte_flow_error error = {0};
	return rte_flow_validate(port, &attributes, pattern, actions, &error) == 0 &&
	       rte_flow_create(port, &attributes, pattern, actions, &error) != NULL;
}

bool
device_flow_set(uint16_t port, uint16_t udp_port, uint16_t queue)
{
	const struct rte_flow_action_queue to = {.index = queue};
	return rule_add(
	    port, NULL, udp_port, (struct rte_flow_action){RTE_FLOW_ACTION_TYPE_QUEUE, &to});
}

bool
device_flow_claim(uint16_t port, const struct device_flow_claim *claim)
{
	uint16_t queues[LIMIT_QUEUES];
	for (uint16_t i = 0; i < claim->queues_count; i++)
		queues[i] = i;
	const struct rte_flow_action_queue first = {.index = 0};
	const struct rte_flow_action_rss rss = {
	    .types = RTE_ETH_RSS_NONFRAG_IPV4_UDP,
	    .key_len = STEER_KEY_SIZE,
	    .key = steer_key40,
	    .queue_num = claim->queues_count,
	    .queue = queues,
	};
	struct rte_flow_action action = {RTE_FLOW_ACTION_TYPE_QUEUE, &first};
	if (claim->queues_count > 1)
		action = (struct rte_flow_action){RTE_FLOW_ACTION_TYPE_RSS, &rss};
	return rule_add(port, claim->mac, claim->udp_port, action);
}
