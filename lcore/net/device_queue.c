/* SPDX-License-Identifier: Apache-2.0 */
/* See device_queue.h. */
#include "lcore/net/device_queue.h"

#include <string.h>

#include "lcore/net/driver.h"
#include "lcore/net/frame.h"

/* Other members' IGMP reports are sent to the group, too. */
static bool
is_igmp(const struct rte_mbuf *m)
{
	const size_t at = RTE_ETHER_HDR_LEN + offsetof(struct rte_ipv4_hdr, next_proto_id);
	return m->data_len > at && rte_pktmbuf_mtod(m, const uint8_t *)[at] == IPPROTO_IGMP;
}

static inline bool
address_fits(struct device_queue *q, const struct rte_mbuf *m)
{
	const struct rte_ether_addr *to = rte_pktmbuf_mtod(m, const struct rte_ether_addr *);
	if (rte_is_same_ether_addr(to, &q->config.mac))
		return true;
	if (rte_is_unicast_ether_addr(to)) {
		q->counters.rx_foreign++;
		return false;
	}
	q->counters.rx_group++;
	return rte_is_same_ether_addr(to, &q->config.group) ? !is_igmp(m)
							    : rte_is_broadcast_ether_addr(to);
}

/* IPv4 headers without options are all that frame.h takes: others need no sum. */
static inline bool
checksum_fits(const struct device_queue *q, const struct rte_mbuf *m)
{
	struct rte_ipv4_hdr ip;
	const uint8_t *at = rte_pktmbuf_mtod(m, const uint8_t *);
	uint16_t type;
	memcpy(&type, at + offsetof(struct rte_ether_hdr, ether_type), sizeof(type));
	if (type != rte_cpu_to_be_16(RTE_ETHER_TYPE_IPV4) || m->data_len < FRAME_HEADERS_SIZE)
		return true;
	if (q->config.checksum)
		return (m->ol_flags & RTE_MBUF_F_RX_IP_CKSUM_MASK) != RTE_MBUF_F_RX_IP_CKSUM_BAD;
	memcpy(&ip, at + RTE_ETHER_HDR_LEN, sizeof(ip));
	return ip.version_ihl != RTE_IPV4_VHL_DEF || rte_raw_cksum(&ip, sizeof(ip)) == 0xffff;
}

/* Whether the frame goes on; it is in one buffer then. */
static inline bool
frame_admit(struct device_queue *q, struct rte_mbuf *m)
{
	struct device_counters *count = &q->counters;
	if (__builtin_expect(m->nb_segs != 1, 0)) {
		if (rte_pktmbuf_linearize(m) != 0) {
			count->rx_pieces++;
			return false;
		}
		count->rx_joined++;
	}
	if (m->data_len < RTE_ETHER_HDR_LEN)
		return true; /* the endpoint counts it as short */
	if (!address_fits(q, m)) {
		count->rx_other++;
		return false;
	}
	if (!checksum_fits(q, m)) {
		count->rx_checksum++;
		return false;
	}
	return true;
}

/* `count` is a multiple of DEVICE_RX_MULTIPLE. A spare queue gets every other turn, if it needs it.
 */
static inline uint32_t
ring_receive(struct device_queue *q, struct rte_mbuf **frames, uint32_t count)
{
	uint32_t got = 0;
	uint32_t kept = 0;
	if (q->paused)
		return 0;
	if (q->spare_turn)
		got = driver_receive(q->config.port, q->config.spare, frames, (uint16_t)count);
	q->spare_turn = !q->spare_turn && q->config.spare != 0;
	if (got == 0)
		got = driver_receive(q->config.port, q->config.index, frames, (uint16_t)count);
	for (uint32_t i = 0; i < got; i++) {
		if (frame_admit(q, frames[i]))
			frames[kept++] = frames[i];
		else
			rte_pktmbuf_free(frames[i]);
	}
	q->counters.rx_frames += got;
	return kept;
}

static uint32_t
receive(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct device_queue *q = self;
	if (q->stash_count == 0) {
		if (count >= DEVICE_RX_MULTIPLE)
			return ring_receive(q, frames, count - count % DEVICE_RX_MULTIPLE);
		q->stash_first = 0;
		q->stash_count = ring_receive(q, q->stash, DEVICE_RX_MULTIPLE);
	}
	uint32_t got = RTE_MIN(count, q->stash_count);
	for (uint32_t i = 0; i < got; i++)
		frames[i] = q->stash[q->stash_first++];
	q->stash_count -= got;
	return got;
}

static inline uint32_t
ring_send(struct device_queue *q, struct rte_mbuf **frames, uint32_t count)
{
	if (q->paused)
		return 0;
	uint32_t sent = driver_send(q->config.port, q->config.index, frames, (uint16_t)count);
	q->counters.tx_frames += sent;
	return sent;
}

static uint32_t
backlog_send(struct device_queue *q)
{
	/* Some drivers refuse a burst that is larger than their ring's free part. */
	const uint32_t burst_max = 32;
	uint32_t before = q->backlog_count;
	for (uint32_t sent = 1; sent > 0 && q->backlog_count > 0;) {
		uint32_t at = q->backlog_first & (q->config.backlog_size - 1);
		uint32_t count = RTE_MIN(q->backlog_count, q->config.backlog_size - at);
		sent = ring_send(q, &q->config.backlog[at], RTE_MIN(count, burst_max));
		q->backlog_first += sent;
		q->backlog_count -= sent;
	}
	return before - q->backlog_count;
}

static void
backlog_add(struct device_queue *q, struct rte_mbuf **frames, uint32_t count)
{
	uint32_t mask = q->config.backlog_size - 1;
	uint32_t kept = RTE_MIN(count, q->config.backlog_size - q->backlog_count);
	for (uint32_t i = 0; i < kept; i++)
		q->config.backlog[(q->backlog_first + q->backlog_count++) & mask] = frames[i];
	q->counters.tx_waited += kept;
	q->counters.tx_full += count - kept;
	rte_pktmbuf_free_bulk(frames + kept, count - kept);
}

static void
backlog_drop(struct device_queue *q)
{
	q->counters.tx_full += q->backlog_count;
	for (; q->backlog_count > 0; q->backlog_count--)
		rte_pktmbuf_free(
		    q->config.backlog[q->backlog_first++ & (q->config.backlog_size - 1)]);
}

static void
transmit(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct device_queue *q = self;
	if (__builtin_expect(q->backlog_count > 0, 0))
		(void)backlog_send(q);
	uint32_t sent = q->backlog_count == 0 ? ring_send(q, frames, count) : 0;
	if (__builtin_expect(sent < count, 0))
		backlog_add(q, frames + sent, count - sent);
}

struct port_queue
device_queue_port(struct device_queue *q)
{
	return (struct port_queue){.self = q, .rx_burst = receive, .tx_burst = transmit};
}

uint32_t
device_queue_poll(void *self, uint64_t now_ns)
{
	struct device_queue *q = self;
	q->paused = device_monitor_pauses(q->config.monitor, q->paused);
	uint32_t sent = backlog_send(q);
	if (q->backlog_count == 0 || q->counters.tx_frames != q->progress_frames) {
		q->progress_ns = now_ns;
		q->progress_frames = q->counters.tx_frames;
	} else if (now_ns - q->progress_ns >= DEVICE_STALL_NS) {
		backlog_drop(q);
	}
	return sent;
}

void
device_queue_close(struct device_queue *q)
{
	backlog_drop(q);
	rte_pktmbuf_free_bulk(q->stash + q->stash_first, q->stash_count);
	q->stash_count = 0;
}
