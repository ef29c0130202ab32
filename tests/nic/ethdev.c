/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The test ethdev. Preloaded into a real program, it turns a net_null port into one of the NICs of
 * profiles.h. Distributions do not ship DPDK's driver headers, so it replaces the public calls.
 * It aborts where a real NIC would fail in silence or cost speed.
 *
 *   NIC_PROFILE  the name in profiles.h
 *   NIC_WIRE     the file of wire.h
 *   NIC_INDEX    the port on that switch
 *   NIC_FAULT    optional: no-link, mute, deaf, no-unicast, narrow, no-rules or reset
 */
#include <net/if.h>
#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_flow.h>
#include <stdlib.h>
#include <string.h>

#include "tests/nic/profiles.h"
#include "tests/nic/wire.h"

enum {
	DESCRIPTORS_MAX = 4096,
	FREE_THRESHOLD = 32, /* sent buffers are freed only when no more descriptors are left */
	FULL_EVERY = 1024,   /* frames, after which the transmit ring is full for a millisecond */
	NARROW_MTU = 1000,
};

/* Buffers that the driver holds: posted for receiving, or sent and not yet freed. */
struct descriptors {
	uint32_t size;
	uint32_t first;
	uint32_t count;
	struct rte_mbuf *list[DESCRIPTORS_MAX];
};

struct queue {
	struct rte_mempool *pool;
	struct descriptors rx;
	struct descriptors tx;
	uint64_t sent;
	uint64_t full_until_ms;
};

static struct {
	const struct profile *profile;
	struct wire_port *wire;
	struct queue queues[WIRE_QUEUES];
	void *pointers[WIRE_QUEUES];
	void *callbacks[WIRE_QUEUES];
	uint16_t queues_count;
	uint16_t mtu;
	uint64_t started_ms; /* 0: it is stopped */
	bool isolated;
	bool mute;
	rte_eth_dev_cb_fn on_reset;
	atomic_ulong sent;
	atomic_ulong lcore_calls; /* control calls that lcores have made */
} nic;

static void
demand(bool holds, const char *fault)
{
	if (holds)
		return;
	(void)fprintf(stderr, "test ethdev: %s\n", fault);
	abort();
}

static const char *
setting(const char *name)
{
	const char *value = getenv(name);
	return value != NULL ? value : "";
}

static bool
has_fault(const char *name)
{
	return strcmp(setting("NIC_FAULT"), name) == 0;
}

static uint64_t
now_ms(void)
{
	return rte_get_timer_cycles() / (rte_get_timer_hz() / MS_PER_S);
}

static const struct profile *
profile(void)
{
	for (size_t i = 0; i < RTE_DIM(profiles) && nic.profile == NULL; i++) {
		if (strcmp(profiles[i].name, setting("NIC_PROFILE")) != 0)
			continue;
		nic.profile = &profiles[i];
		nic.wire = wire_open(
		    setting("NIC_WIRE"), (uint32_t)strtoul(setting("NIC_INDEX"), NULL, 0));
		nic.mute = has_fault("mute");
		for (uint32_t k = 0; k < RTE_DIM(nic.wire->key); k++)
			nic.wire->key[k] = 0x9e3779b9u * (k + 1);
	}
	demand(nic.profile != NULL, "NIC_PROFILE names no profile");
	return nic.profile;
}

/* Every control call begins here. */
static const struct profile *
control(uint16_t port)
{
	demand(port == profile()->owns_vf, "the virtual function was used in place of its owner");
	nic.lcore_calls += rte_lcore_id() != LCORE_ID_ANY;
	return nic.profile;
}

/* ---- Bursts ---- */

static void
descriptors_put(struct descriptors *d, struct rte_mbuf *m)
{
	demand(m != NULL, "the pool cannot fill the receive rings");
	demand((m->pool->flags & RTE_MEMPOOL_F_NON_IO) == 0 &&
		   m->buf_iova == rte_mem_virt2iova(m->buf_addr),
	    "a buffer has no valid DMA address");
	d->list[(d->first + d->count++) % DESCRIPTORS_MAX] = m;
}

static struct rte_mbuf *
descriptors_take(struct descriptors *d)
{
	d->count--;
	return d->list[d->first++ % DESCRIPTORS_MAX];
}

static uint16_t
receive(void *self, struct rte_mbuf **frames, uint16_t count)
{
	static thread_local uint64_t lcore_calls;
	struct queue *q = self;
	struct wire_ring *ring = &nic.wire->rings[q - nic.queues];
	uint16_t got = 0;
	demand(lcore_calls == 0 || lcore_calls == nic.lcore_calls,
	    "a polling lcore made a control call");
	lcore_calls = nic.lcore_calls;
	if (nic.profile->rx_multiple != 0)
		count -= count % nic.profile->rx_multiple;
	for (; got < count && ring->tail != ring->head; ring->tail++) {
		const struct wire_frame *frame = &ring->frames[ring->tail % WIRE_RING_SIZE];
		struct rte_mbuf *m = frames[got++] = descriptors_take(&q->rx);
		m->pkt_len = m->data_len = frame->size;
		memcpy(rte_pktmbuf_mtod(m, void *), frame->bytes, frame->size);
		descriptors_put(&q->rx, rte_pktmbuf_alloc(q->pool));
	}
	return got;
}

static uint16_t
transmit(void *self, struct rte_mbuf **frames, uint16_t count)
{
	struct queue *q = self;
	uint16_t took = 0;
	for (; took < count && now_ms() >= q->full_until_ms; took++) {
		struct rte_mbuf *m = frames[took];
		demand(m->nb_segs == 1 && m->data_len <= nic.mtu + RTE_ETHER_HDR_LEN,
		    "a frame exceeds the MTU");
		for (uint32_t left = q->tx.count == q->tx.size ? FREE_THRESHOLD : 0; left > 0;
		     left--)
			rte_pktmbuf_free(descriptors_take(&q->tx));
		descriptors_put(&q->tx, m);
		if (nic.mute)
			continue;
		wire_send(nic.wire, rte_pktmbuf_mtod(m, const uint8_t *), m->data_len);
		nic.sent++;
		if (++q->sent % FULL_EVERY == FREE_THRESHOLD)
			q->full_until_ms = now_ms() + 2;
	}
	return took;
}

/* ---- Set-up ---- */

uint16_t
rte_eth_dev_count_avail(void)
{
	static struct rte_eth_dev_owner owner = {.name = "netvsc"};
	if (profile()->owns_vf && owner.id == 0)
		demand(
		    rte_eth_dev_owner_new(&owner.id) == 0 && rte_eth_dev_owner_set(0, &owner) == 0,
		    "no port 0");
	return 1;
}

int
rte_eth_dev_info_get(uint16_t port_id, struct rte_eth_dev_info *dev_info)
{
	const struct profile *p = control(port_id);
	*dev_info = (struct rte_eth_dev_info){
	    .driver_name = p->name,
	    .if_index = p->bifurcated ? if_nametoindex("lo") : 0,
	    .max_mtu = p->mtu_max,
	    .max_rx_queues = p->queues_max,
	    .max_tx_queues = p->queues_max,
	    .nb_rx_queues = nic.queues_count,
	    .nb_tx_queues = nic.queues_count,
	    .reta_size = p->table_size,
	    .hash_key_size = p->key_size,
	    .flow_type_rss_offloads = p->key_size != 0 ? RTE_ETH_RSS_UDP | RTE_ETH_RSS_IPV4 : 0,
	};
	return 0;
}

int
rte_eth_macaddr_get(uint16_t port_id, struct rte_ether_addr *mac_addr)
{
	(void)control(port_id);
	*mac_addr = nic.wire->mac;
	return 0;
}

int
rte_eth_dev_set_mtu(uint16_t port_id, uint16_t mtu)
{
	const struct profile *p = control(port_id);
	if (nic.started_ms != 0 || mtu > p->mtu_max)
		return -EINVAL;
	demand(!p->bifurcated || mtu == p->mtu_max, "the kernel's MTU was lowered");
	nic.mtu = mtu;
	nic.wire->mtu = has_fault("narrow") ? NARROW_MTU : mtu;
	return 0;
}

int
rte_eth_dev_get_mtu(uint16_t port_id, uint16_t *mtu)
{
	(void)control(port_id);
	*mtu = nic.mtu;
	return 0;
}

int
rte_eth_dev_configure(uint16_t port_id, uint16_t nb_rx_queue, uint16_t nb_tx_queue,
    const struct rte_eth_conf *eth_conf)
{
	const struct profile *p = control(port_id);
	const struct rte_eth_rss_conf *rss = &eth_conf->rx_adv_conf.rss_conf;
	bool spreads = eth_conf->rxmode.mq_mode == RTE_ETH_MQ_RX_RSS;
	if (nb_rx_queue != nb_tx_queue || nb_rx_queue > p->queues_max ||
	    nb_rx_queue > WIRE_QUEUES || (p->power_of_two && !rte_is_power_of_2(nb_rx_queue)) ||
	    eth_conf->rxmode.offloads != 0 ||
	    (spreads && (p->key_size == 0 || rss->rss_key_len != p->key_size)))
		return -EINVAL;
	demand(!spreads || !p->owns_vf || (rss->rss_hf & RTE_ETH_RSS_IPV4) != 0,
	    "the synthetic path has no hash type");
	nic.queues_count = nb_rx_queue;
	nic.wire->table_size = spreads ? p->table_size : 0;
	if (spreads && p->key == KEY_CONFIGURED && !nic.isolated)
		memcpy(nic.wire->key, rss->rss_key, p->key_size);
	uint16_t usual = p->mtu_max < RTE_ETHER_MTU ? p->mtu_max : RTE_ETHER_MTU;
	return rte_eth_dev_set_mtu(
	    port_id, eth_conf->rxmode.mtu != 0 ? (uint16_t)eth_conf->rxmode.mtu : usual);
}

int
rte_eth_dev_adjust_nb_rx_tx_desc(uint16_t port_id, uint16_t *nb_rx_desc, uint16_t *nb_tx_desc)
{
	if (control(port_id)->descriptors != 0)
		*nb_rx_desc = *nb_tx_desc = nic.profile->descriptors;
	return 0;
}

int
rte_eth_rx_queue_setup(uint16_t port_id, uint16_t rx_queue_id, uint16_t nb_rx_desc,
    unsigned int socket_id __rte_unused, const struct rte_eth_rxconf *rx_conf __rte_unused,
    struct rte_mempool *mb_pool)
{
	(void)control(port_id);
	nic.queues[rx_queue_id].pool = mb_pool;
	nic.queues[rx_queue_id].rx.size = nb_rx_desc;
	return rte_pktmbuf_data_room_size(mb_pool) >=
		       RTE_PKTMBUF_HEADROOM + nic.mtu + RTE_ETHER_HDR_LEN + RTE_ETHER_CRC_LEN
		   ? 0
		   : -ENOSPC;
}

int
rte_eth_tx_queue_setup(uint16_t port_id, uint16_t tx_queue_id, uint16_t nb_tx_desc,
    unsigned int socket_id __rte_unused, const struct rte_eth_txconf *tx_conf __rte_unused)
{
	(void)control(port_id);
	nic.queues[tx_queue_id].tx.size = nb_tx_desc;
	return 0;
}

int
rte_eth_dev_start(uint16_t port_id)
{
	demand(!control(port_id)->bifurcated || nic.isolated || has_fault("no-rules"),
	    "the kernel's traffic was taken");
	for (uint16_t i = 0; i < nic.queues_count; i++) {
		struct queue *q = nic.pointers[i] = &nic.queues[i];
		demand(q->rx.size != 0 && q->tx.size != 0, "a queue was not set up");
		while (q->rx.count < q->rx.size)
			descriptors_put(&q->rx, rte_pktmbuf_alloc(q->pool));
		for (uint32_t k = i; k < WIRE_TABLE_MAX; k += nic.queues_count)
			nic.wire->table[k] = i;
	}
	const struct rte_ethdev_qdata queues = {.data = nic.pointers, .clbk = nic.callbacks};
	rte_eth_fp_ops[port_id] = (struct rte_eth_fp_ops){
	    .rx_pkt_burst = receive, .rxq = queues, .tx_pkt_burst = transmit, .txq = queues};
	nic.wire->unicast = !nic.isolated && !has_fault("deaf") && !has_fault("no-unicast");
	nic.started_ms = now_ms();
	return 0;
}

int
rte_eth_dev_stop(uint16_t port_id __rte_unused)
{
	nic.wire->up = false;
	nic.started_ms = 0;
	for (struct queue *q = nic.queues; q < nic.queues + nic.queues_count; q++) {
		while (q->rx.count > 0)
			rte_pktmbuf_free(descriptors_take(&q->rx));
		while (q->tx.count > 0)
			rte_pktmbuf_free(descriptors_take(&q->tx));
	}
	return 0;
}

int
rte_eth_dev_callback_register(uint16_t port_id __rte_unused, enum rte_eth_event_type event,
    rte_eth_dev_cb_fn cb_fn, void *cb_arg __rte_unused)
{
	if (event == RTE_ETH_EVENT_INTR_RESET)
		nic.on_reset = cb_fn;
	return 0;
}

int
rte_eth_link_get_nowait(uint16_t port_id, struct rte_eth_link *link)
{
	rte_delay_us_sleep(control(port_id)->control_ms * (unsigned int)MS_PER_S);
	nic.wire->up = now_ms() >= nic.started_ms + nic.profile->link_ms && !has_fault("no-link");
	if (nic.sent > 0 && has_fault("reset"))
		nic.on_reset(port_id, RTE_ETH_EVENT_INTR_RESET, NULL, NULL);
	*link = (struct rte_eth_link){.link_status = nic.wire->up};
	return 0;
}

int
rte_eth_stats_get(uint16_t port_id, struct rte_eth_stats *stats)
{
	rte_delay_us_sleep(control(port_id)->control_ms * (unsigned int)MS_PER_S);
	*stats = (struct rte_eth_stats){
	    .opackets = nic.sent, .imissed = nic.wire->missed, .ierrors = nic.wire->too_long};
	return 0;
}

/* ---- Filters ---- */

int
rte_eth_allmulticast_enable(uint16_t port_id)
{
	nic.wire->multicast |=
	    control(port_id)->multicast == MULTICAST_ALL && !nic.isolated && !has_fault("deaf");
	return nic.profile->multicast == MULTICAST_NEVER ? -ENOTSUP : 0;
}

int
rte_eth_dev_set_mc_addr_list(
    uint16_t port_id, struct rte_ether_addr *mc_addr_set, uint32_t nb_mc_addr)
{
	if (control(port_id)->multicast != MULTICAST_LISTED)
		return -ENOTSUP;
	nic.wire->multicast = nb_mc_addr > 0 && rte_is_multicast_ether_addr(mc_addr_set);
	return 0;
}

int
rte_eth_dev_rss_hash_update(uint16_t port_id, struct rte_eth_rss_conf *rss_conf)
{
	const struct profile *p = control(port_id);
	if (p->key == KEY_FIXED || nic.isolated)
		return -ENOTSUP;
	if (rss_conf->rss_key_len != p->key_size || (p->key == KEY_UPDATED && nic.started_ms != 0))
		return -EINVAL;
	memcpy(nic.wire->key, rss_conf->rss_key, p->key_size);
	return 0;
}

int
rte_eth_dev_rss_hash_conf_get(uint16_t port_id, struct rte_eth_rss_conf *rss_conf)
{
	if (control(port_id)->key == KEY_FIXED || nic.isolated)
		return -ENOTSUP;
	memcpy(rss_conf->rss_key, nic.wire->key, nic.profile->key_size);
	return 0;
}

static int
table_exchange(uint16_t port, struct rte_eth_rss_reta_entry64 *groups, uint16_t size, bool sets)
{
	if (control(port)->table_fixed || nic.isolated)
		return -ENOTSUP;
	if (size != nic.wire->table_size)
		return -EINVAL;
	for (uint32_t i = 0; i < size; i++) {
		struct rte_eth_rss_reta_entry64 *group = &groups[i / RTE_ETH_RETA_GROUP_SIZE];
		uint32_t at = i % RTE_ETH_RETA_GROUP_SIZE;
		if (group->mask >> at & 1)
			nic.wire->table[i] = group->reta[at] =
			    sets ? group->reta[at] : nic.wire->table[i];
	}
	return 0;
}

int
rte_eth_dev_rss_reta_update(
    uint16_t port_id, struct rte_eth_rss_reta_entry64 *reta_conf, uint16_t reta_size)
{
	return table_exchange(port_id, reta_conf, reta_size, true);
}

int
rte_eth_dev_rss_reta_query(
    uint16_t port_id, struct rte_eth_rss_reta_entry64 *reta_conf, uint16_t reta_size)
{
	return table_exchange(port_id, reta_conf, reta_size, false);
}

int
rte_flow_isolate(uint16_t port_id, int set, struct rte_flow_error *error __rte_unused)
{
	if (!control(port_id)->bifurcated || nic.started_ms != 0)
		return -ENOTSUP;
	nic.isolated = set != 0;
	return 0;
}

int
rte_flow_validate(uint16_t port_id, const struct rte_flow_attr *attr,
    const struct rte_flow_item pattern[], const struct rte_flow_action actions[] __rte_unused,
    struct rte_flow_error *error __rte_unused)
{
	bool known = control(port_id)->bifurcated && attr->ingress && pattern[0].spec != NULL;
	return known && nic.started_ms != 0 && !has_fault("no-rules") ? 0 : -ENOTSUP;
}

struct rte_flow *
rte_flow_create(uint16_t port_id, const struct rte_flow_attr *attr,
    const struct rte_flow_item pattern[], const struct rte_flow_action actions[],
    struct rte_flow_error *error)
{
	if (rte_flow_validate(port_id, attr, pattern, actions, error) != 0)
		return NULL;
	const struct rte_flow_item_eth *ether = pattern[0].spec;
	const struct rte_flow_action_rss *rss = actions[0].conf;
	nic.wire->table_size =
	    actions[0].type == RTE_FLOW_ACTION_TYPE_RSS ? nic.profile->table_size : 0;
	for (uint32_t i = 0; i < nic.wire->table_size; i++)
		nic.wire->table[i] = rss->queue[i % rss->queue_num];
	if (nic.wire->table_size != 0)
		memcpy(nic.wire->key, rss->key, rss->key_len);
	nic.wire->unicast |= rte_is_same_ether_addr(&ether->hdr.dst_addr, &nic.wire->mac) != 0;
	nic.wire->multicast |= rte_is_multicast_ether_addr(&ether->hdr.dst_addr) != 0;
	return (void *)&nic;
}
