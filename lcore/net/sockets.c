/* SPDX-License-Identifier: Apache-2.0 */
/* See sockets.h. */
#include "lcore/net/sockets.h"

#include <errno.h>
#include <linux/filter.h>
#include <rte_malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "engine/api/message.h"
#include "engine/base/check.h"
#include "engine/net/enrol.h"
#include "lcore/net/buffer.h"
#include "lcore/runtime/readiness.h"

enum {
	PACKET_COST = 1024, /* bytes that the kernel charges for a packet beyond its payload */
	TEXT_SIZE = 256,
};
#define ROUTE_NETWORK RTE_IPV4(240u, 0, 0, 0) /* reserved, so no host's (RFC 1112, 4) */

/* A received frame's buffer begins with the route on which it came. */
static_assert(sizeof(struct udp_route) + SOCKETS_SEAL_SIZE <= FRAME_MESSAGE_OFFSET, "headroom");

struct socket_queue {
	struct sockets *sockets;
	struct udp *udp;
	struct readiness readiness;
	uint64_t rx_size;
	uint64_t tx_unknown;
	uint64_t tx_shed;
	struct tunnel tunnel;
} __rte_cache_aligned;

struct sockets {
	uint32_t queues_count;
	uint32_t envelope_size;
	uint8_t call_type; /* see is_call() */
	bool stocked;	   /* `routes` and `pool` are borrowed */
	struct routes *routes;
	struct channel *channel; /* NULL: encryption is off */
	struct rte_mempool *pool;
	struct frame_template template; /* of received frames; their source is no route */
	char text[TEXT_SIZE];
	uint32_t self;
	struct sockets *partner; /* see sockets_pair(); or NULL */
	uint32_t inbox_first;
	uint32_t inbox_count;
	struct socket_queue queues[LIMIT_QUEUES];
	struct rte_mbuf *inbox[SOCKETS_PAIR_FRAMES]; /* a ring of frames from the partner */
};

struct frame_address
sockets_address(uint32_t route)
{
	return (struct frame_address){.ip = ROUTE_NETWORK + route, .port = CLUSTER_PORT};
}

struct frame_address
sockets_learn(struct routes *routes, uint32_t route, const void *message)
{
	struct udp_route origin;
	check(route >= ROUTES_CLIENT);
	memcpy(&origin, (const uint8_t *)message - FRAME_MESSAGE_OFFSET, sizeof(origin));
	routes_set(routes, route, &origin);
	return sockets_address(route);
}

/* ---- Two ports on one lcore ---------------------------------------------------------- */

void
sockets_pair(struct sockets *replica, struct sockets *client)
{
	check(replica->self < ROUTES_SEQUENCER && client->self >= ROUTES_CLIENT);
	check(replica->queues_count == 1 && client->queues_count == 1);
	replica->partner = client;
	client->partner = replica;
}

bool
sockets_pair_pending(const struct sockets *s)
{
	return s != NULL && s->partner != NULL && s->inbox_count + s->partner->inbox_count > 0;
}

/* The route that is known to lead to the partner; ROUTES_COUNT: there is none. */
static uint32_t
partner_route(const struct sockets *s)
{
	struct udp_route seen;
	if (s->partner == NULL)
		return ROUTES_COUNT;
	const struct sockets *client = s->self >= ROUTES_CLIENT ? s : s->partner;
	bool here = routes_get(client->partner->routes, client->self, &seen) &&
		    seen.port == udp_port(client->queues[0].udp) &&
		    IN6_ARE_ADDR_EQUAL(&seen.peer, &seen.local);
	return here ? s->partner->self : ROUTES_COUNT;
}

/* False: the kernel must carry it. Enrolment always goes that way, since it tests the route. */
static bool
inbox_add(struct sockets *to, struct rte_mbuf *frame)
{
	const struct message_header *h = (const void *)frame_message(frame);
	uint32_t size = frame->data_len - (uint32_t)FRAME_HEADERS_SIZE;
	struct rte_mbuf *m;
	if (h->protocol != ENROL_PROTOCOL || h->type < ENROL_PROBE || size > to->envelope_size ||
	    to->inbox_count == SOCKETS_PAIR_FRAMES || buffer_alloc(to->pool, &m, 1) != 1)
		return false;
	memset(m->buf_addr, 0, sizeof(struct udp_route));
	memcpy(frame_message(m), h, size);
	frame_write(m, &to->template, size);
	to->inbox[(to->inbox_first + to->inbox_count++) % SOCKETS_PAIR_FRAMES] = m;
	return true;
}

static uint32_t
inbox_take(struct sockets *s, struct rte_mbuf **frames, uint32_t count)
{
	uint32_t got = 0;
	for (; got < count && s->inbox_count > 0; s->inbox_count--)
		frames[got++] = s->inbox[s->inbox_first++ % SOCKETS_PAIR_FRAMES];
	return got;
}

/* ---- Bursts: every datagram of a queue passes one of these two ------------------------ */

/* Copies or decrypts a datagram into a frame. Returns the message's size; 0: there is none. */
static uint32_t
message_take(struct socket_queue *q, const struct udp_datagram *d, struct rte_mbuf *m)
{
	bool encrypted = q->tunnel.lane != NULL;
	uint32_t size = d->size;
	if (size > q->sockets->envelope_size + (encrypted ? SOCKETS_SEAL_SIZE : 0)) {
		q->rx_size++;
		return 0;
	}
	if (encrypted)
		size = tunnel_receive(&q->tunnel, d, frame_message(m));
	else
		memcpy(frame_message(m), d->data, size);
	if (size >= sizeof(struct message_header))
		return size;
	if (!encrypted)
		tunnel_refuse(&q->tunnel, d);
	q->rx_size += !encrypted || size > 0;
	return 0;
}

static uint32_t
queue_rx(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct socket_queue *q = self;
	struct sockets *s = q->sockets;
	struct udp_datagram d;
	/* Neither the partner nor the network can crowd the other out. */
	uint32_t got = inbox_take(s, frames, count / 2);
	if (count > 0 && !udp_pending(q->udp) && !readiness_rests(&q->readiness) &&
	    (!udp_fetch(q->udp) || udp_drained(q->udp)))
		readiness_drained(&q->readiness);
	/* Without a buffer, datagrams wait. */
	while (got < count && udp_pending(q->udp) && buffer_alloc(s->pool, &frames[got], 1) == 1) {
		struct rte_mbuf *m = frames[got];
		check(udp_next(q->udp, &d));
		uint32_t size = message_take(q, &d, m);
		if (size == 0) {
			buffer_free(&m, 1);
			continue;
		}
		memcpy(m->buf_addr, d.route, sizeof(*d.route));
		frame_write(m, &s->template, size);
		got++;
	}
	return got + inbox_take(s, frames + got, count - got);
}

/* The route of a frame; and its flow, in which the source port stands for the receiver's queue. */
static uint32_t
frame_route(const struct rte_mbuf *m, uint32_t *flow)
{
	const struct rte_ipv4_hdr *ip =
	    rte_pktmbuf_mtod_offset(m, const struct rte_ipv4_hdr *, sizeof(struct rte_ether_hdr));
	const struct rte_udp_hdr *udp = (const void *)(ip + 1);
	uint32_t route = rte_be_to_cpu_32(ip->dst_addr) - ROUTE_NETWORK;
	*flow = route << 16 | udp->src_port;
	return route;
}

/* A replica stays silent until one of these reaches it. */
static bool
is_call(const struct sockets *s, struct rte_mbuf *m)
{
	const struct message_header *h = (const void *)frame_message(m);
	return h->protocol == ENROL_PROTOCOL && h->type == s->call_type;
}

static void
frames_send(struct socket_queue *q, struct rte_mbuf **frames, uint32_t count)
{
	const struct routes *table = q->sockets->routes;
	struct udp_datagram list[UDP_SENDS_MAX];
	struct udp_route routes[UDP_SENDS_MAX];
	uint32_t listed = 0;
	uint32_t partner = partner_route(q->sockets);
	int backlogged = -1;
	for (uint32_t i = 0; i < count; i++) {
		struct udp_datagram *d = &list[listed];
		uint32_t route = frame_route(frames[i], &d->flow);
		/* An answer to a frame's source, as ASTRAY: no source port changes a queue here. */
		if (route >= ROUTES_COUNT)
			continue;
		if (route == partner && inbox_add(q->sockets->partner, frames[i]))
			continue;
		if (!routes_get(table, route, &routes[listed])) {
			q->tx_unknown++;
			continue;
		}
		/* Packets for a dead host wait for ARP in the send buffer, which the living need.
		 */
		bool silent = routes_silent(table, route) && !is_call(q->sockets, frames[i]);
		if (silent && backlogged < 0)
			backlogged = udp_backlogged(q->udp);
		if (silent && backlogged > 0) {
			q->tx_shed++;
			continue;
		}
		d->data = frame_message(frames[i]);
		d->size = frames[i]->data_len - (uint32_t)FRAME_HEADERS_SIZE;
		d->route = &routes[listed];
		listed +=
		    q->tunnel.lane == NULL || tunnel_seal(&q->tunnel, route, d,
						  frame_message(frames[i]) - CHANNEL_HEADER_SIZE);
	}
	udp_send(q->udp, list, listed);
}

static void
queue_tx(void *self, struct rte_mbuf **frames, uint32_t count)
{
	for (uint32_t done = 0; done < count; done += UDP_SENDS_MAX)
		frames_send(self, frames + done, RTE_MIN(count - done, (uint32_t)UDP_SENDS_MAX));
	buffer_free(frames, count);
}

/* ---- Opening ----------------------------------------------------------------------- */

/* pillar_part() in classic BPF. Where the kernel refuses it, its own hash picks the socket. */
static void
filter_attach(const struct sockets *s, const struct sockets_config *config)
{
	const uint32_t at = offsetof(struct message_header, instance);
	struct sock_filter code[] = {
	    BPF_STMT(BPF_LD | BPF_B | BPF_ABS, at + 1),
	    BPF_STMT(BPF_ALU | BPF_LSH | BPF_K, 8),
	    BPF_STMT(BPF_MISC | BPF_TAX, 0),
	    BPF_STMT(BPF_LD | BPF_B | BPF_ABS, at),
	    BPF_STMT(BPF_ALU | BPF_OR | BPF_X, 0),
	    BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, config->instances_count, 0, 1),
	    BPF_STMT(BPF_RET | BPF_K, 0),
	    BPF_STMT(BPF_ALU | BPF_MOD | BPF_K, config->pillars_count),
	    BPF_STMT(BPF_ALU | BPF_ADD | BPF_K, 1),
	    BPF_STMT(BPF_RET | BPF_A, 0),
	};
	const struct sock_fprog program = {.len = RTE_DIM(code), .filter = code};
	(void)setsockopt(udp_fd(s->queues[0].udp), SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program,
	    sizeof(program));
}

static uint16_t
port_of(const struct sockets_config *config)
{
	if (config->self >= ROUTES_CLIENT)
		return 0;
	if (config->self >= ROUTES_SEQUENCER)
		return config->file->sequencers[config->self - ROUTES_SEQUENCER].port;
	return config->file->replicas[config->self].port;
}

static bool
queues_open(struct sockets *s, const struct sockets_config *config, char *error)
{
	struct udp_config udp = {
	    .address = routes_bound(s->routes, config->self), .port = port_of(config)};
	bool opened = true;
	if (s->queues_count > 1) {
		/* A shared port would silently be shared with another process, too. */
		struct udp *alone = udp_open(&udp);
		opened = alone != NULL;
		udp_close(alone);
		udp.shared = true;
	}
	for (uint32_t i = 0; opened && i < s->queues_count; i++) {
		s->queues[i] = (struct socket_queue){.sockets = s, .udp = udp_open(&udp)};
		opened = s->queues[i].udp != NULL;
	}
	if (!opened)
		(void)snprintf(error, SOCKETS_ERROR_SIZE, "UDP port %u: %s; %s", udp.port,
		    strerror(errno),
		    errno == EADDRINUSE
			? "end the process that has it, or give another port in the cluster file"
			: "give an address of this host and a port above 1023 in the cluster file");
	else if (s->queues_count > 1 && config->pillars_count > 0)
		filter_attach(s, config);
	return opened;
}

static bool
tunnels_open(struct sockets *s, const struct sockets_config *config, char *error)
{
	const struct tunnel_node node = {
	    config->keys, config->own, config->self, s->queues_count, s->envelope_size};
	if (config->file->encrypted && (s->channel = tunnel_channel_open(&node)) == NULL) {
		(void)snprintf(error, SOCKETS_ERROR_SIZE,
		    "encryption cannot start: it needs memory, random bytes and AES-NI");
		return false;
	}
	for (uint32_t i = 0; i < s->queues_count; i++) {
		struct socket_queue *q = &s->queues[i];
		q->tunnel = (struct tunnel){.udp = q->udp,
		    .routes = s->routes,
		    .logs = true,
		    .requests_only = config->requests_only};
		if (s->channel != NULL)
			tunnel_start(&q->tunnel, s->channel, i);
	}
	return true;
}

static bool
parts_open(struct sockets *s, const struct sockets_config *config, char *error)
{
	char name[RTE_MEMPOOL_NAMESIZE];
	const struct stock *stock = config->stock;
	s->stocked = stock != NULL;
	s->routes = stock != NULL ? stock->routes : routes_open(config->file, true);
	if (s->routes == NULL || !queues_open(s, config, error) || !tunnels_open(s, config, error))
		return false;
	const struct udp *first = s->queues[0].udp;
	uint32_t ends_count = RTE_MAX(s->queues_count, config->pillars_count + 1u);
	(void)snprintf(name, sizeof(name), "sockets_%d", udp_fd(first));
	s->pool = stock != NULL ? stock->received->buffers
				: buffer_pool_create_lazy(name, ends_count * SOCKETS_END_BUFFERS,
				      s->envelope_size + SOCKETS_SEAL_SIZE);
	(void)snprintf(s->text, sizeof(s->text),
	    "UDP port %u, mtu %u, %u queue%s, receive buffer %u KiB, %s segmentation offload%s",
	    udp_port(first), s->envelope_size + FRAME_IP_UDP_SIZE + SOCKETS_RESERVE_SIZE,
	    s->queues_count, s->queues_count == 1 ? "" : "s", udp_buffer_size(first) >> 10,
	    udp_offloads(first) ? "with" : "without", s->channel != NULL ? ", encrypted" : "");
	return s->pool != NULL;
}

struct sockets *
sockets_open(const struct sockets_config *config, char *error)
{
	check(config->queues_count >= 1 && config->queues_count <= LIMIT_QUEUES);
	check(config->self < ROUTES_REPLY);
	(void)snprintf(
	    error, SOCKETS_ERROR_SIZE, "not enough memory for sockets: give EAL more -m");
	struct sockets *s = rte_zmalloc("sockets", sizeof(*s), RTE_CACHE_LINE_SIZE);
	if (s == NULL)
		return NULL;
	s->self = config->self;
	s->queues_count = config->queues_count;
	s->envelope_size = config->envelope_size;
	s->call_type = config->self >= ROUTES_CLIENT	  ? MESSAGE_HELLO
		       : config->self >= ROUTES_SEQUENCER ? ENROL_PROBE
							  : ENROL_ABOUT;
	const struct frame_address nobody = sockets_address(ROUTES_COUNT);
	const struct frame_address self = sockets_address(config->self);
	frame_template_init(&s->template, &nobody, &self);
	if (parts_open(s, config, error))
		return s;
	sockets_close(s);
	return NULL;
}

void
sockets_close(struct sockets *s)
{
	if (s == NULL)
		return;
	if (s->partner != NULL)
		s->partner->partner = NULL;
	for (struct rte_mbuf *m; inbox_take(s, &m, 1) == 1;)
		buffer_free(&m, 1);
	for (uint32_t i = 0; i < s->queues_count; i++)
		udp_close(s->queues[i].udp);
	channel_close(s->channel);
	if (!s->stocked) {
		routes_close(s->routes);
		buffer_pool_free(s->pool);
	}
	rte_free(s);
}

struct port_queue
sockets_queue(struct sockets *s, uint32_t queue)
{
	check(queue < s->queues_count);
	return (struct port_queue){
	    .self = &s->queues[queue], .rx_burst = queue_rx, .tx_burst = queue_tx};
}

const struct udp *
sockets_udp(const struct sockets *s, uint32_t queue)
{
	check(queue < s->queues_count);
	return s->queues[queue].udp;
}

struct readiness *
sockets_readiness(struct sockets *s, uint32_t queue)
{
	check(queue < s->queues_count);
	return &s->queues[queue].readiness;
}

struct routes *
sockets_routes(const struct sockets *s)
{
	return s->routes;
}

void
sockets_mismatches_expect(struct sockets *s)
{
	for (uint32_t i = 0; i < s->queues_count; i++)
		__atomic_store_n(&s->queues[i].tunnel.logs, false, __ATOMIC_RELAXED);
}

uint32_t
sockets_ring_frames(const struct sockets *s)
{
	return udp_buffer_size(s->queues[0].udp) / (s->envelope_size + PACKET_COST);
}

const char *
sockets_text(const struct sockets *s)
{
	return s->text;
}

static uint64_t
word(const uint64_t *at)
{
	return __atomic_load_n(at, __ATOMIC_RELAXED);
}

static void
channel_add(struct channel_counters *sum, const struct channel_counters *lane)
{
	for (uint32_t i = 0; i < CHANNEL_VERDICTS; i++)
		sum->received[i] += word(&lane->received[i]);
	sum->sessions += word(&lane->sessions);
	sum->unsent += word(&lane->unsent);
}

struct sockets_counters
sockets_counters(const struct sockets *s)
{
	struct sockets_counters sum = {0};
	for (uint32_t i = 0; i < s->queues_count; i++) {
		const struct socket_queue *q = &s->queues[i];
		const struct udp_counters *udp = udp_counters(q->udp);
		sum.udp.rx_merged += word(&udp->rx_merged);
		sum.udp.tx_merged += word(&udp->tx_merged);
		sum.udp.tx_full += word(&udp->tx_full) + word(&q->tx_shed);
		sum.udp.tx_refused += word(&udp->tx_refused);
		sum.rx_missed += udp_missed(q->udp);
		sum.rx_size += word(&q->rx_size);
		sum.channel.received[CHANNEL_FORGED] += word(&q->tunnel.posed);
		sum.tx_unknown += word(&q->tx_unknown);
		if (s->channel != NULL)
			channel_add(&sum.channel, channel_counters(q->tunnel.lane));
	}
	return sum;
}
