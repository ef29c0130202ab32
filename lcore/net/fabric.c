/* SPDX-License-Identifier: Apache-2.0 */
/* See fabric.h. Everything in a queue is its owner's; the MAC table is constant. */
#include "lcore/net/fabric.h"

#include <rte_errno.h>
#include <rte_malloc.h>
#include <rte_thash.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/net/link_queue.h"
#include "lcore/net/buffer.h"
#include "lcore/net/frame.h"
#include "lcore/net/steer.h"
#include "lcore/runtime/pipe.h"

enum {
	STAGE_COUNT = 32,  /* frames for one queue gathered before they are enqueued */
	MACS_COUNT = 1024, /* places of the MAC table: a power of two, four times the nodes */
	PORTS_MAX = MACS_COUNT / 4,
	FLOWS_COUNT = 256, /* that a queue remembers the way of; a power of two */
};

/* Microsoft's key, which NICs' drivers default to; senders know it. DPDK reads words of it. */
static const alignas(uint32_t) uint8_t rss_key[40] = {0x6d, 0x5a, 0x56, 0xda, 0x25, 0x5b, 0x0e,
    0xc2, 0x41, 0x67, 0x25, 0x3d, 0x43, 0xa3, 0x8f, 0xb0, 0xd0, 0xca, 0x2b, 0xcb, 0xae, 0x7b, 0x30,
    0xb4, 0x77, 0xcb, 0x2d, 0xa3, 0x80, 0x30, 0xf2, 0x0c, 0x6a, 0x42, 0xb7, 0x3b, 0xbe, 0xac, 0x01,
    0xfa};

struct stage {
	uint32_t count;
	struct rte_mbuf *frames[STAGE_COUNT];
};

/* A flow that this queue has sent, and the queue where it goes. */
struct flow_place {
	uint64_t key; /* MAC and source port; 0: free */
	uint32_t to;
};

struct queue {
	struct fabric *fabric;
	uint32_t port;
	uint32_t lcore;
	uint32_t rx_turn; /* the sending lcore whose ring is looked at first */
	struct fabric_counters counters;
	struct pipe *pipes;   /* one from each sending lcore */
	struct pipe *ways;    /* to each queue of the fabric: its pipe from this queue's lcore.
				 Copies, since what the receiver writes stands beside its own */
	struct stage *stages; /* one for each queue of the fabric, for sending */
	uint32_t *touched;    /* queues with something staged */
	uint32_t touched_count;
	struct flow_place *flows; /* NULL unless frames are steered */
	uint64_t last_mac;	  /* of the frame before, whose port has the one queue last_to */
	uint32_t last_to;
	uint64_t polled_ns;	    /* with a link model: when it was last polled */
	struct link_queue *delayed; /* likewise: frames that have not arrived yet */
} __rte_cache_aligned;

struct mac_place {
	uint64_t mac; /* 0: free */
	uint32_t port;
};

struct fabric {
	uint32_t lcores_count;
	uint32_t ports_count;
	uint32_t queues_count;
	uint64_t group;
	struct transit *transit; /* NULL: there is no link model */
	uint64_t (*now_ns)(const void *clock);
	const void *clock;
	void (*arrived)(void *self, uint32_t lcore); /* NULL: all lcores poll */
	void *arrived_self;
	bool steered;
	alignas(uint32_t) uint8_t rss_key_be[sizeof(rss_key)];
	struct fabric_port *ports;
	uint32_t *queues_first; /* of each port, in queues */
	struct queue *queues;
	uint8_t queue_ports[PORTS_MAX * FABRIC_QUEUES_MAX]; /* apart from what owners write */
	uint8_t queue_lcores[PORTS_MAX * FABRIC_QUEUES_MAX];
	struct mac_place macs[MACS_COUNT];
};

static inline uint64_t
mac_number(const uint8_t *mac)
{
	uint32_t low;
	uint16_t high;
	memcpy(&low, mac, sizeof(low));
	memcpy(&high, mac + sizeof(low), sizeof(high));
	return low | (uint64_t)high << 32;
}

static uint32_t
mac_hash(uint64_t mac)
{
	return (uint32_t)((mac * 0x9e3779b97f4a7c15ull) >> 54) & (MACS_COUNT - 1);
}

static void
mac_learn(struct fabric *f, uint64_t mac, uint32_t port)
{
	uint32_t place = mac_hash(mac);
	while (f->macs[place].mac != 0) {
		check(f->macs[place].mac != mac);
		place = (place + 1) & (MACS_COUNT - 1);
	}
	f->macs[place] = (struct mac_place){mac, port};
}

/* The port that has the address, or ports_count. */
static inline uint32_t
mac_find(const struct fabric *f, uint64_t mac)
{
	uint32_t place = mac_hash(mac);
	while (f->macs[place].mac != 0) {
		if (f->macs[place].mac == mac)
			return f->macs[place].port;
		place = (place + 1) & (MACS_COUNT - 1);
	}
	return f->ports_count;
}

/* Receive-side scaling as a NIC does it: Toeplitz over addresses and ports. */
static uint32_t
rss_queue(const struct fabric *f, uint32_t port, const struct rte_mbuf *m)
{
	uint16_t queues_count = f->ports[port].queues_count;
	if (queues_count == 1 || m->data_len < FRAME_HEADERS_SIZE)
		return f->queues_first[port];
	const struct rte_ipv4_hdr *ip =
	    rte_pktmbuf_mtod_offset(m, const struct rte_ipv4_hdr *, sizeof(struct rte_ether_hdr));
	const struct rte_udp_hdr *udp = (const struct rte_udp_hdr *)(const void *)(ip + 1);
	struct rte_ipv4_tuple tuple = {
	    .src_addr = rte_be_to_cpu_32(ip->src_addr),
	    .dst_addr = rte_be_to_cpu_32(ip->dst_addr),
	};
	tuple.sport = rte_be_to_cpu_16(udp->src_port);
	tuple.dport = rte_be_to_cpu_16(udp->dst_port);
	uint32_t hash =
	    rte_softrss_be((uint32_t *)(void *)&tuple, RTE_THASH_V4_L4_LEN, f->rss_key_be);
	uint32_t queue = f->steered ? steer_table_queue(hash, queues_count) : hash % queues_count;
	return f->queues_first[port] + queue;
}

/* The same, reckoned once a flow: a NIC does that in no time, a CPU takes some 100 ns. */
static uint32_t
steered_queue(struct queue *from, uint32_t port, uint64_t mac, const struct rte_mbuf *m)
{
	const struct fabric *f = from->fabric;
	if (from->flows == NULL || m->data_len < FRAME_HEADERS_SIZE)
		return rss_queue(f, port, m);
	const struct rte_udp_hdr *udp = rte_pktmbuf_mtod_offset(m, const struct rte_udp_hdr *,
	    sizeof(struct rte_ether_hdr) + sizeof(struct rte_ipv4_hdr));
	uint64_t key = mac << 16 | udp->src_port;
	struct flow_place *place =
	    &from->flows[key * 0x9e3779b97f4a7c15ull >> 32 & (FLOWS_COUNT - 1)];
	if (place->key != key)
		*place = (struct flow_place){key, rss_queue(f, port, m)};
	return place->to;
}

static void
stage_flush(struct queue *from, uint32_t to)
{
	struct stage *stage = &from->stages[to];
	uint32_t sent = pipe_push(&from->ways[to], (void *const *)stage->frames, stage->count);
	from->counters.tx_frames += sent;
	if (sent < stage->count) {
		from->counters.tx_full += stage->count - sent;
		buffer_free(stage->frames + sent, stage->count - sent);
	}
	stage->count = 0;
}

static inline void
stage_add(struct queue *from, uint32_t to, struct rte_mbuf *m)
{
	struct stage *stage = &from->stages[to];
	if (stage->count == 0)
		from->touched[from->touched_count++] = to;
	else if (stage->count == STAGE_COUNT)
		stage_flush(from, to);
	stage->frames[stage->count++] = m;
}

/* One frame to all members of the group but its sender: shared, not copied. */
static void
forward_group(struct queue *from, struct rte_mbuf *m)
{
	const struct fabric *f = from->fabric;
	for (uint32_t port = 0; port < f->ports_count; port++) {
		if (!f->ports[port].in_group || port == from->port)
			continue;
		rte_mbuf_refcnt_update(m, 1);
		stage_add(from, rss_queue(f, port, m), m);
	}
	buffer_free(&m, 1);
}

/* Not the address of the frame before: to be looked up, or a group's, or nobody's. */
static void
forward_slowly(struct queue *from, uint64_t mac, struct rte_mbuf *m)
{
	const struct fabric *f = from->fabric;
	uint32_t port = mac_find(f, mac);
	if (port < f->ports_count) {
		uint32_t to = steered_queue(from, port, mac, m);
		if (f->ports[port].queues_count == 1) {
			from->last_mac = mac;
			from->last_to = to;
		}
		stage_add(from, to, m);
	} else if (mac == f->group && mac != 0) {
		forward_group(from, m);
	} else {
		from->counters.tx_unknown++;
		buffer_free(&m, 1);
	}
}

/* 0 is nobody's: a frame without an Ethernet header has no address. */
static inline uint64_t
frame_destination(const struct rte_mbuf *m)
{
	if (m->data_len < sizeof(struct rte_ether_hdr))
		return 0;
	return mac_number(rte_pktmbuf_mtod(m, const uint8_t *));
}

static inline void
forward(struct queue *from, struct rte_mbuf *m)
{
	uint64_t mac = frame_destination(m);
	if (mac == from->last_mac && mac != 0)
		stage_add(from, from->last_to, m);
	else
		forward_slowly(from, mac, m);
}

static void
tx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct queue *from = self;
	const struct fabric *f = from->fabric;
	for (uint32_t i = 0; i < count; i++)
		forward(from, frames[i]);
	for (uint32_t i = 0; i < from->touched_count; i++)
		stage_flush(from, from->touched[i]);
	for (uint32_t i = 0; f->arrived != NULL && i < from->touched_count; i++) {
		if (f->queue_lcores[from->touched[i]] != from->lcore)
			f->arrived(f->arrived_self, f->queue_lcores[from->touched[i]]);
	}
	from->touched_count = 0;
}

static uint32_t
rx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct queue *q = self;
	uint32_t lcores_count = q->fabric->lcores_count;
	uint32_t got = 0;
	uint32_t lcore = q->rx_turn;
	for (uint32_t i = 0; i < lcores_count && got < count; i++) {
		got += pipe_pull(&q->pipes[lcore], (void **)(frames + got), count - got);
		lcore = lcore + 1 == lcores_count ? 0 : lcore + 1;
	}
	/* Who filled the burst does not come first in the next one. */
	q->rx_turn = q->rx_turn + 1 == lcores_count ? 0 : q->rx_turn + 1;
	q->counters.rx_frames += got;
	return got;
}

/* ---- with a link model -------------------------------------------------- */

enum { WITHOUT_DOWNLINK = 0 }; /* in place of a time: a frame between queues of one port */

/* Stages and rings hold pairs here, and a pair is never split. */
static void
pairs_flush(struct queue *from, uint32_t to)
{
	struct stage *stage = &from->stages[to];
	uint32_t room = pipe_room(&from->ways[to]) & ~1u;
	uint32_t sent =
	    pipe_push(&from->ways[to], (void *const *)stage->frames, RTE_MIN(stage->count, room));
	from->counters.tx_frames += sent / 2;
	for (uint32_t i = sent; i < stage->count; i += 2) {
		from->counters.tx_full++;
		buffer_free(&stage->frames[i], 1);
	}
	stage->count = 0;
}

/* Takes a reference of its own. */
static void
pair_add(struct queue *from, uint32_t to, struct rte_mbuf *m, uint64_t due_ns)
{
	struct stage *stage = &from->stages[to];
	static_assert(sizeof(due_ns) == sizeof(void *) && STAGE_COUNT % 2 == 0, "pairs fit");
	if (stage->count == 0)
		from->touched[from->touched_count++] = to;
	else if (stage->count == STAGE_COUNT)
		pairs_flush(from, to);
	rte_mbuf_refcnt_update(m, 1);
	stage->frames[stage->count] = m;
	memcpy((void *)&stage->frames[stage->count + 1], &due_ns, sizeof(due_ns));
	stage->count += 2;
}

/* A damaged frame is lost, as a NIC's frame check would have it: no checksum is read here. */
static void
modelled_send(
    struct queue *from, struct link_model *model, uint32_t to, struct rte_mbuf *m, uint64_t now_ns)
{
	uint32_t port = from->fabric->queue_ports[to];
	if (port == from->port) {
		pair_add(from, to, m, WITHOUT_DOWNLINK);
		return;
	}
	const struct link_wire *up = &model->nodes[from->port].up;
	uint64_t overflows = up->overflows;
	struct link_fate fate = link_model_send(model, from->port, port, m->pkt_len, now_ns);
	if (up->overflows != overflows)
		from->counters.tx_overflow++;
	else if (fate.copies == 0)
		from->counters.tx_dropped++;
	for (uint32_t i = 0; i < fate.copies; i++) {
		if (fate.damaged_bit[i] == LINK_UNDAMAGED)
			pair_add(from, to, m, fate.due_ns[i]);
		else
			from->counters.tx_dropped++;
	}
}

static void
modelled_forward(struct queue *from, struct link_model *model, struct rte_mbuf *m, uint64_t now_ns)
{
	const struct fabric *f = from->fabric;
	uint64_t mac = frame_destination(m);
	uint32_t port = mac_find(f, mac);
	if (port < f->ports_count) {
		modelled_send(from, model, steered_queue(from, port, mac, m), m, now_ns);
	} else if (mac == f->group && mac != 0) {
		for (port = 0; port < f->ports_count; port++) {
			if (f->ports[port].in_group && port != from->port)
				modelled_send(from, model, rss_queue(f, port, m), m, now_ns);
		}
	} else {
		from->counters.tx_unknown++;
	}
}

static const struct link_node *
modelled(void *self)
{
	const struct queue *q = self;
	return &transit_model(q->fabric->transit, q->lcore)->nodes[q->port];
}

static void
modelled_tx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct queue *from = self;
	const struct fabric *f = from->fabric;
	struct link_model *model = transit_model(f->transit, from->lcore);
	uint64_t now_ns = f->now_ns(f->clock);
	for (uint32_t i = 0; i < count; i++)
		modelled_forward(from, model, frames[i], now_ns);
	buffer_free(frames, count);
	for (uint32_t i = 0; i < from->touched_count; i++)
		pairs_flush(from, from->touched[i]);
	from->touched_count = 0;
}

/* Moves frames from a ring into the heap. True: the ring may hold more. */
static bool
pairs_take(struct queue *q, struct pipe *pipe)
{
	struct rte_mbuf *pairs[STAGE_COUNT];
	uint32_t count = pipe_pull(pipe, (void **)pairs, STAGE_COUNT);
	for (uint32_t i = 0; i < count; i += 2) {
		uint64_t due_ns;
		memcpy(&due_ns, (const void *)&pairs[i + 1], sizeof(due_ns));
		/* The downlink's time cannot go back for a sender that lost its CPU. */
		const struct link_item item = {
		    .due_ns = RTE_MAX(due_ns, q->polled_ns),
		    .frame = pairs[i],
		    .port = q->port,
		    .size = due_ns == WITHOUT_DOWNLINK ? 0 : pairs[i]->pkt_len,
		};
		if (link_queue_push(q->delayed, item))
			continue;
		q->counters.rx_full++;
		buffer_free(&pairs[i], 1);
	}
	return count == STAGE_COUNT;
}

static uint32_t
modelled_rx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct queue *q = self;
	const struct fabric *f = q->fabric;
	struct link_model *model = transit_model(f->transit, q->lcore);
	uint64_t now_ns = f->now_ns(f->clock);
	uint32_t got = 0;
	for (uint32_t lcore = 0; lcore < f->lcores_count; lcore++) {
		/* A sender that keeps pace must not hold this lcore here. */
		uint32_t rounds = q->delayed->port_max / (STAGE_COUNT / 2) + 1;
		while (pairs_take(q, &q->pipes[lcore]) && --rounds > 0)
			;
	}
	for (struct link_item item;
	     got < count && link_queue_deliver(q->delayed, model, now_ns, &item);) {
		frames[got] = item.frame;
		if (item.due_ns != LINK_DROPPED) {
			got++;
			continue;
		}
		q->counters.rx_overflow++;
		buffer_free(&frames[got], 1);
	}
	q->polled_ns = now_ns;
	q->counters.rx_frames += got;
	return got;
}

/* ---- opening and closing ------------------------------------------------ */

struct port_queue
fabric_queue(struct fabric *f, uint32_t port, uint32_t queue)
{
	check(port < f->ports_count && queue < f->ports[port].queues_count);
	return (struct port_queue){
	    .self = &f->queues[f->queues_first[port] + queue],
	    .rx_burst = f->transit != NULL ? modelled_rx_burst : rx_burst,
	    .tx_burst = f->transit != NULL ? modelled_tx_burst : tx_burst,
	    .modelled = f->transit != NULL ? modelled : NULL,
	    .in_process = true,
	};
}

void
fabric_notify(struct fabric *f, void (*arrived)(void *self, uint32_t lcore), void *self)
{
	check(f->transit == NULL);
	f->arrived = arrived;
	f->arrived_self = self;
}

const struct fabric_counters *
fabric_queue_counters(const struct fabric *f, uint32_t port, uint32_t queue)
{
	return &f->queues[f->queues_first[port] + queue].counters;
}

static uint32_t
queues_total(const struct fabric_config *config)
{
	uint32_t total = 0;
	for (uint32_t i = 0; i < config->ports_count; i++)
		total += config->ports[i].queues_count;
	return total;
}

/* With a link model a frame takes two. */
static uint32_t
ring_places(const struct fabric_config *config)
{
	return config->ring_size * (config->model.scenario != NULL ? 2 : 1);
}

struct transit *
fabric_transit(const struct fabric *f)
{
	return f->transit;
}

uint64_t
fabric_memory(const struct fabric_config *config)
{
	uint64_t queues = queues_total(config);
	uint64_t ring = pipe_memory(ring_places(config)) * config->lcores_count;
	uint64_t flows = config->steered ? FLOWS_COUNT * sizeof(struct flow_place) : 0;
	uint64_t way = sizeof(struct pipe) + sizeof(struct stage) + sizeof(uint32_t);
	return queues * (ring + flows + sizeof(struct queue) + queues * way);
}

static bool
queue_open(struct fabric *f, const struct fabric_config *config, uint32_t index)
{
	struct queue *q = &f->queues[index];
	q->pipes = rte_calloc("fabric", f->lcores_count, sizeof(*q->pipes), 0);
	q->ways = rte_calloc("fabric", f->queues_count, sizeof(*q->ways), 0);
	q->stages = rte_calloc("fabric", f->queues_count, sizeof(*q->stages), 0);
	q->touched = rte_calloc("fabric", f->queues_count, sizeof(*q->touched), 0);
	if (f->steered)
		q->flows = rte_calloc("fabric", FLOWS_COUNT, sizeof(*q->flows), 0);
	if (q->pipes == NULL || q->ways == NULL || q->stages == NULL || q->touched == NULL ||
	    (f->steered && q->flows == NULL))
		return false;
	if (f->transit != NULL) {
		q->delayed = rte_zmalloc("fabric", sizeof(*q->delayed), RTE_CACHE_LINE_SIZE);
		if (q->delayed == NULL || !link_queue_open(q->delayed, 1, config->delayed_max))
			return false;
	}
	for (uint32_t lcore = 0; lcore < f->lcores_count; lcore++) {
		char name[RTE_RING_NAMESIZE];
		snprintf(name, sizeof(name), "oskr_%u_%u", index, lcore);
		if (!pipe_open(&q->pipes[lcore], name, ring_places(config)))
			return false;
	}
	return true;
}

static bool
ports_open(struct fabric *f, const struct fabric_config *config)
{
	uint32_t index = 0;
	for (uint32_t port = 0; port < f->ports_count; port++) {
		const struct fabric_port *p = &config->ports[port];
		check(p->queues_count >= 1 && p->queues_count <= FABRIC_QUEUES_MAX);
		f->ports[port] = *p;
		f->queues_first[port] = index;
		mac_learn(f, mac_number(p->mac.addr_bytes), port);
		for (uint32_t i = 0; i < p->queues_count; i++, index++) {
			check(p->queue_lcores[i] < f->lcores_count);
			f->queues[index].fabric = f;
			f->queues[index].port = port;
			f->queue_ports[index] = (uint8_t)port;
			f->queue_lcores[index] = (uint8_t)p->queue_lcores[i];
			f->queues[index].lcore = p->queue_lcores[i];
			if (!queue_open(f, config, index))
				return false;
		}
	}
	return true;
}

static bool
model_open(struct fabric *f, const struct fabric_config *config)
{
	if (config->model.scenario == NULL)
		return true;
	f->transit = transit_open(&config->model, f->lcores_count);
	for (uint32_t port = 0; f->transit != NULL && port < f->ports_count; port++) {
		uint64_t lcores = 0;
		for (uint32_t i = 0; i < config->ports[port].queues_count; i++)
			lcores |= 1ull << config->ports[port].queue_lcores[i];
		transit_share(f->transit, port, (uint32_t)__builtin_popcountll(lcores));
	}
	return f->transit != NULL;
}

static void
ways_set(struct fabric *f)
{
	for (uint32_t i = 0; i < f->queues_count; i++) {
		for (uint32_t to = 0; to < f->queues_count; to++)
			f->queues[i].ways[to] = f->queues[to].pipes[f->queues[i].lcore];
	}
}

struct fabric *
fabric_open(const struct fabric_config *config)
{
	check(config->ports_count >= 1 && config->ports_count <= PORTS_MAX);
	struct fabric *f = rte_zmalloc("fabric", sizeof(*f), RTE_CACHE_LINE_SIZE);
	if (f == NULL)
		return NULL;
	f->lcores_count = config->lcores_count;
	f->ports_count = config->ports_count;
	f->queues_count = queues_total(config);
	f->group = mac_number(config->group.addr_bytes);
	f->now_ns = config->now_ns;
	f->clock = config->clock;
	f->steered = config->steered;
	rte_convert_rss_key((const uint32_t *)(const void *)(f->steered ? steer_key40 : rss_key),
	    (uint32_t *)(void *)f->rss_key_be, sizeof(rss_key));
	f->ports = rte_calloc("fabric", f->ports_count, sizeof(*f->ports), 0);
	f->queues_first = rte_calloc("fabric", f->ports_count, sizeof(*f->queues_first), 0);
	f->queues = rte_calloc("fabric", f->queues_count, sizeof(*f->queues), RTE_CACHE_LINE_SIZE);
	if (f->ports == NULL || f->queues_first == NULL || f->queues == NULL ||
	    !model_open(f, config) || !ports_open(f, config)) {
		fabric_close(f);
		return NULL;
	}
	ways_set(f);
	return f;
}

static void
queue_close(struct fabric *f, struct queue *q)
{
	for (uint32_t lcore = 0; q->pipes != NULL && lcore < f->lcores_count; lcore++) {
		struct rte_mbuf *m[2]; /* a frame, and its time if there is a link model */
		if (q->pipes[lcore].ring == NULL)
			continue;
		while (pipe_pull(&q->pipes[lcore], (void **)m, f->transit != NULL ? 2 : 1) > 0)
			buffer_free(m, 1);
		pipe_close(&q->pipes[lcore]);
	}
	if (q->delayed != NULL) {
		uint32_t port;
		for (struct rte_mbuf *m;
		     (m = link_queue_pop(q->delayed, UINT64_MAX, &port)) != NULL;)
			buffer_free(&m, 1);
		link_queue_close(q->delayed);
	}
	rte_free(q->delayed);
	rte_free(q->pipes);
	rte_free(q->ways);
	rte_free(q->stages);
	rte_free(q->touched);
	rte_free(q->flows);
}

void
fabric_close(struct fabric *f)
{
	if (f == NULL)
		return;
	for (uint32_t i = 0; f->queues != NULL && i < f->queues_count; i++)
		queue_close(f, &f->queues[i]);
	transit_close(f->transit);
	rte_free(f->queues);
	rte_free(f->queues_first);
	rte_free(f->ports);
	rte_free(f);
}
