/* SPDX-License-Identifier: Apache-2.0 */
/* lcore/net/sockets.c and engine/io/udp/, over the loopback interface; and the sleeper. */
#include <arpa/inet.h>
#include <string.h>
#include <unistd.h>

#include "engine/api/message.h"
#include "engine/net/enrol.h"
#include "lcore/net/buffer.h"
#include "lcore/net/endpoint.h"
#include "lcore/net/sockets.h"
#include "lcore/runtime/sleeper.h"
#include "tests/lcore/lcore_eal.h"

enum { ENVELOPE_SIZE = 1184, BURST = 64, WAIT_MS = 10000 };

/* A replica's port and a client node's. */
static struct {
	struct cluster_file file;
	struct rte_mempool *pool;
	struct sockets *replica;
	struct sockets *client;
	bool packets; /* samples pass for the transport's */
} rig;

static struct sockets *
port_open(uint32_t self, uint16_t pillars_count, char *error)
{
	const struct sockets_config config = {.file = &rig.file,
	    .self = self,
	    .queues_count = pillars_count + 1u,
	    .envelope_size = ENVELOPE_SIZE,
	    .pillars_count = pillars_count,
	    .instances_count = 300};
	return sockets_open(&config, error);
}

static void
rig_open(uint16_t pillars_count)
{
	char error[SOCKETS_ERROR_SIZE];
	struct udp *probe = udp_open(&(struct udp_config){.address = udp_mapped(INADDR_LOOPBACK)});
	CU_ASSERT_PTR_NOT_NULL_FATAL(probe);
	rig.file = (struct cluster_file){.has_hosts = true, .replicas_count = 1};
	rig.file.replicas[0] =
	    (struct cluster_address){.host = "localhost", .port = udp_port(probe)};
	udp_close(probe);
	rig.pool = buffer_pool_create("test", 1024, 2 * ENVELOPE_SIZE);
	rig.replica = port_open(ROUTES_REPLICA, pillars_count, error);
	rig.client = port_open(ROUTES_CLIENT, 0, error);
	CU_ASSERT_FATAL(rig.pool != NULL && rig.replica != NULL && rig.client != NULL);
}

static void
rig_close(void)
{
	CU_ASSERT(rte_mempool_full(rig.pool));
	sockets_close(rig.replica);
	sockets_close(rig.client);
	buffer_pool_free(rig.pool);
}

/* A message of `size` bytes, whose instance is `mark` and whose other bytes are its low byte. */
struct sample {
	uint32_t size;
	uint16_t mark;
};

static void
burst_send(struct sockets *from, uint32_t route, const struct sample *list, uint32_t count)
{
	const struct frame_address to = sockets_address(route);
	const struct port_queue queue = sockets_queue(from, 0);
	struct frame_template template;
	struct rte_mbuf *frames[BURST];
	frame_template_init(&template, &to, &to);
	CU_ASSERT_EQUAL_FATAL(buffer_alloc(rig.pool, frames, count), count);
	for (uint32_t i = 0; i < count; i++) {
		memset(frame_message(frames[i]), list[i].mark, list[i].size);
		((struct message_header *)(void *)frame_message(frames[i]))->instance =
		    list[i].mark;
		if (rig.packets) {
			frame_message(frames[i])[offsetof(struct message_header, protocol)] =
			    ENROL_PROTOCOL;
			frame_message(frames[i])[offsetof(struct message_header, type)] =
			    ENROL_PACKET;
		}
		frame_write(frames[i], &template, list[i].size);
	}
	queue.tx_burst(queue.self, frames, count);
}

/* The queue's next frame must be this one; the caller frees it. */
static struct rte_mbuf *
frame_expect(struct sockets *s, uint32_t index, struct sample sample)
{
	const struct port_queue queue = sockets_queue(s, index);
	struct pollfd file = {.fd = udp_fd(sockets_udp(s, index)), .events = POLLIN};
	struct rte_mbuf *m;
	uint8_t *data = NULL;
	uint32_t size = 0;
	while (queue.rx_burst(queue.self, &m, 1) == 0)
		CU_ASSERT_EQUAL_FATAL(poll(&file, 1, WAIT_MS), 1);
	CU_ASSERT_EQUAL_FATAL(frame_parse(m, CLUSTER_PORT, &data, &size), FRAME_OK);
	CU_ASSERT_EQUAL_FATAL(size, sample.size);
	CU_ASSERT_EQUAL(((struct message_header *)(void *)data)->instance, sample.mark);
	CU_ASSERT_EQUAL(data[size - 1], (uint8_t)sample.mark);
	CU_ASSERT(FRAME_MESSAGE_OFFSET + size + SOCKETS_SEAL_SIZE <= m->buf_len);
	return m;
}

static void
bursts_cross(void)
{
	struct sample list[BURST];
	rig_open(0);
	/* Runs of equal sizes, shorter and longer ones; then more bytes than one packet holds. */
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < BURST; i++)
			list[i] = (struct sample){
			    round == 0 ? 64 + i / 3 * 37 % 101 : ENVELOPE_SIZE, (uint16_t)i};
		burst_send(rig.client, ROUTES_REPLICA, list, BURST);
		for (uint32_t i = 0; i < BURST; i++)
			rte_pktmbuf_free(frame_expect(rig.replica, 0, list[i]));
	}
	bool offloads = udp_offloads(sockets_udp(rig.client, 0));
	CU_ASSERT_EQUAL(sockets_counters(rig.client).udp.tx_merged > BURST, offloads);
	CU_ASSERT_EQUAL(sockets_counters(rig.replica).udp.rx_merged > BURST, offloads);
	CU_ASSERT(!offloads || getenv("OSKR_UDP_OFFLOAD") == NULL);
	rig_close();
}

static void
bursts_cross_without_offload(void)
{
	setenv("OSKR_UDP_OFFLOAD", "0", 1);
	bursts_cross();
	unsetenv("OSKR_UDP_OFFLOAD");
}

static void
refused_offload_falls_back(void)
{
	const struct sample list[] = {{100, 1}, {100, 2}, {100, 3}};
	const int on = 1;
	rig_open(0);
	/* The kernel refuses GSO without checksums. */
	int file = udp_fd(sockets_udp(rig.client, 0));
	CU_ASSERT_EQUAL(setsockopt(file, SOL_SOCKET, SO_NO_CHECK, &on, sizeof(on)), 0);
	burst_send(rig.client, ROUTES_REPLICA, list, 3);
	for (uint32_t i = 0; i < 3; i++)
		rte_pktmbuf_free(frame_expect(rig.replica, 0, list[i]));
	CU_ASSERT_EQUAL(sockets_counters(rig.client).udp.tx_merged, 0);
	rig_close();
}

static void
wrong_sizes_are_dropped(void)
{
	const struct sample list[] = {{0, 1}, {63, 2}, {ENVELOPE_SIZE + 1, 3}, {64, 4}};
	rig_open(0);
	burst_send(rig.client, ROUTES_REPLICA, list, 4);
	rte_pktmbuf_free(frame_expect(rig.replica, 0, list[3]));
	CU_ASSERT_EQUAL(sockets_counters(rig.replica).rx_size, 3);
	rig_close();
}

static void
full_buffer_drops_and_recovers(void)
{
	const struct sample sample = {ENVELOPE_SIZE, 1};
	const struct sample last = {64, 2};
	const int size = 8192;
	struct udp_datagram d;
	uint32_t got = 0;
	rig_open(0);
	struct udp *udp = (struct udp *)sockets_udp(rig.replica, 0);
	CU_ASSERT_EQUAL(setsockopt(udp_fd(udp), SOL_SOCKET, SO_RCVBUF, &size, sizeof(size)), 0);
	for (uint32_t i = 0; i < BURST; i++)
		burst_send(rig.client, ROUTES_REPLICA, &sample, 1);
	while (got + sockets_counters(rig.replica).rx_missed < BURST)
		got += udp_fetch(udp) && udp_next(udp, &d);
	CU_ASSERT(got > 0 && got < BURST);
	burst_send(rig.client, ROUTES_REPLICA, &last, 1);
	rte_pktmbuf_free(frame_expect(rig.replica, 0, last));
	rig_close();
}

static void
only_the_owner_teaches_routes(void)
{
	const struct sample sample = {64, 1};
	char error[SOCKETS_ERROR_SIZE];
	rig_open(0);
	burst_send(rig.client, ROUTES_REPLICA, &sample, 1);
	struct rte_mbuf *m = frame_expect(rig.replica, 0, sample);
	burst_send(rig.replica, ROUTES_CLIENT, &sample, 1);
	CU_ASSERT_EQUAL(sockets_counters(rig.replica).tx_unknown, 1);
	(void)sockets_learn(sockets_routes(rig.replica), ROUTES_CLIENT, frame_message(m));
	rte_pktmbuf_free(m);
	struct sockets *stranger = port_open(ROUTES_CLIENT, 0, error);
	burst_send(stranger, ROUTES_REPLICA, &sample, 1);
	rte_pktmbuf_free(frame_expect(rig.replica, 0, sample));
	burst_send(rig.replica, ROUTES_CLIENT, &sample, 1);
	rte_pktmbuf_free(frame_expect(rig.client, 0, sample));
	sockets_close(stranger);
	rig_close();
}

/* Sends a sample, which must arrive. True: it went through memory. */
static bool
stays_in_memory(struct sockets *from, uint32_t route, struct sockets *to)
{
	const struct sample sample = {100, 1};
	burst_send(from, route, &sample, 1);
	bool stays = sockets_pair_pending(rig.client);
	struct rte_mbuf *m = frame_expect(to, 0, sample);
	if (!stays && to == rig.replica)
		(void)sockets_learn(sockets_routes(to), ROUTES_CLIENT, frame_message(m));
	rte_pktmbuf_free(m);
	return stays;
}

static void
paired_ports_bypass_the_kernel(void)
{
	char error[SOCKETS_ERROR_SIZE];
	rig_open(0);
	sockets_pair(rig.replica, rig.client);
	rig.packets = true;
	CU_ASSERT_FALSE(stays_in_memory(rig.client, ROUTES_REPLICA, rig.replica));
	CU_ASSERT(stays_in_memory(rig.client, ROUTES_REPLICA, rig.replica));
	CU_ASSERT(stays_in_memory(rig.replica, ROUTES_CLIENT, rig.client));
	/* Another process takes the client's key. */
	struct sockets *other = port_open(ROUTES_CLIENT, 0, error);
	CU_ASSERT_FALSE(stays_in_memory(other, ROUTES_REPLICA, rig.replica));
	CU_ASSERT_FALSE(stays_in_memory(rig.replica, ROUTES_CLIENT, other));
	CU_ASSERT_FALSE(stays_in_memory(rig.client, ROUTES_REPLICA, rig.replica));
	sockets_close(other);
	/* The frame that finds the ring full goes through the kernel, and is not crowded out. */
	for (uint32_t i = 0; i <= SOCKETS_PAIR_FRAMES; i++)
		burst_send(rig.client, ROUTES_REPLICA, &(struct sample){100, (uint16_t)i}, 1);
	struct pollfd file = {.fd = udp_fd(sockets_udp(rig.replica, 0)), .events = POLLIN};
	CU_ASSERT_EQUAL(poll(&file, 1, WAIT_MS), 1);
	rte_pktmbuf_free(frame_expect(rig.replica, 0, (struct sample){100, SOCKETS_PAIR_FRAMES}));
	for (uint32_t i = 0; i < SOCKETS_PAIR_FRAMES; i++)
		rte_pktmbuf_free(frame_expect(rig.replica, 0, (struct sample){100, (uint16_t)i}));
	rig.packets = false;
	CU_ASSERT_FALSE(stays_in_memory(rig.client, ROUTES_REPLICA, rig.replica));
	rig_close();
}

static void
instances_land_at_their_pillars(void)
{
	const uint16_t instances[] = {0, 1, 2, 257, 300, MESSAGE_INSTANCE_NONE};
	const uint32_t queues[] = {1, 2, 1, 2, 0, 0};
	char error[SOCKETS_ERROR_SIZE];
	rig_open(2);
	for (uint32_t i = 0; i < RTE_DIM(instances); i++) {
		const struct sample sample = {64, instances[i]};
		burst_send(rig.client, ROUTES_REPLICA, &sample, 1);
		rte_pktmbuf_free(frame_expect(rig.replica, queues[i], sample));
	}
	CU_ASSERT_PTR_NULL(port_open(ROUTES_REPLICA, 2, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "end the process that has it"));
	rig_close();
}

/* A sleep that missed its reason would last for an hour. */
static void
sleeper_misses_nothing(void)
{
	const uint64_t hour_ns = 3600000000000ull;
	const struct sample sample = {64, 1};
	struct sleeper s;
	rig_open(0);
	CU_ASSERT_FATAL(sleeper_open(&s));
	struct readiness *readiness = sockets_readiness(rig.replica, 0);
	sleeper_watch(&s, udp_fd(sockets_udp(rig.replica, 0)), readiness);
	sleeper_ring(&s, SLEEPER_DISK);
	CU_ASSERT_EQUAL(sleeper_sleep(&s, hour_ns), SLEEPER_DISK);
	CU_ASSERT_EQUAL(sleeper_sleep(&s, 10000), 0);
	CU_ASSERT(
	    readiness->due_tsc != 0 && readiness->due_tsc < rte_rdtsc() + rte_get_tsc_hz() / 1000);
	burst_send(rig.client, ROUTES_REPLICA, &sample, 1);
	CU_ASSERT_EQUAL(sleeper_sleep(&s, hour_ns), 0);
	CU_ASSERT_EQUAL(readiness->due_tsc, 0);
	sleeper_spin(&s);
	readiness_drained(readiness);
	CU_ASSERT_EQUAL(readiness->due_tsc, 0);
	sleeper_close(&s);
	rig_close();
}

/* Node 0 is a replica. Node 1 is a sequencer, on the client node's port. */
static struct endpoint *
end_open(struct sockets *s, uint16_t self)
{
	const struct frame_address addresses[] = {
	    sockets_address(ROUTES_REPLICA), sockets_address(ROUTES_CLIENT)};
	struct endpoint *e = endpoint_open(&(struct endpoint_config){.queue = sockets_queue(s, 0),
	    .pool = rig.pool,
	    .envelope_size = ENVELOPE_SIZE,
	    .replicas_count = 1,
	    .sequencers_count = 1,
	    .self = self,
	    .addresses = addresses,
	    .transport =
		&(struct transport_config){
		    .replicas_count = 1, .sequencers_count = 1, .datagram_size = ENVELOPE_SIZE},
	    .routes = sockets_routes(s)});
	CU_ASSERT_PTR_NOT_NULL_FATAL(e);
	return e;
}

static void
end_send(struct endpoint *e, uint32_t count)
{
	const struct shard_io io = endpoint_io(e);
	for (uint32_t i = 0; i < count; i++) {
		struct send send = {.to = 1};
		CU_ASSERT_EQUAL_FATAL(io.refill(io.self, &send, 1), 1);
		*send.header = (struct message_header){.size = sizeof(*send.header)};
		io.transmit(io.self, &send, 1);
	}
}

/* Receives until so many frames have come in all. */
static void
end_drain(struct endpoint *e, const struct sockets *s, uint64_t total)
{
	struct datagram list[SHARD_BURST_MAX];
	struct pollfd file = {.fd = udp_fd(sockets_udp(s, 0)), .events = POLLIN};
	while (endpoint_counters(e)->rx_frames < total) {
		CU_ASSERT_FATAL(udp_pending(sockets_udp(s, 0)) || poll(&file, 1, WAIT_MS) == 1);
		(void)endpoint_receive(e, list, SHARD_BURST_MAX);
		endpoint_release(e);
	}
}

/* Runs its timers for so long; returns the time then. */
static uint64_t
end_wait(struct endpoint *e, uint64_t now_ns, uint64_t wait_ns)
{
	struct datagram list[SHARD_BURST_MAX];
	for (uint64_t end_ns = now_ns + wait_ns; now_ns < end_ns; endpoint_release(e)) {
		endpoint_advance(e, now_ns += ENROL_SILENT_NS / 32);
		(void)endpoint_receive(e, list, SHARD_BURST_MAX);
	}
	return now_ns;
}

static void
quiet_sequencer_finds_silence(void)
{
	uint64_t now_ns = 1;
	rig_open(0);
	const struct udp_route back = {
	    udp_mapped(INADDR_LOOPBACK), .port = udp_port(sockets_udp(rig.client, 0))};
	routes_set(sockets_routes(rig.replica), ROUTES_CLIENT, &back);
	const struct routes *routes = sockets_routes(rig.client);
	struct endpoint *replica = end_open(rig.replica, 0);
	struct endpoint *sequencer = end_open(rig.client, 1);
	endpoint_advance(sequencer, now_ns);
	end_send(sequencer, 1);
	for (uint32_t round = 0; round < 2; round++) {
		/* The handshake, and the probes that follow it. */
		for (uint32_t i = 0; i < 3; i++) {
			end_drain(replica, rig.replica, endpoint_counters(sequencer)->tx_frames);
			end_drain(sequencer, rig.client, endpoint_counters(replica)->tx_frames);
		}
		now_ns = end_wait(sequencer, now_ns, ENROL_SILENT_NS / 8);
		CU_ASSERT_FALSE(routes_silent(routes, ROUTES_REPLICA));
		end_send(sequencer, 1);
		now_ns = end_wait(sequencer, now_ns, ENROL_SILENT_NS / 2);
		CU_ASSERT_FALSE(routes_silent(routes, ROUTES_REPLICA));
		now_ns = end_wait(sequencer, now_ns, ENROL_SILENT_NS);
		CU_ASSERT(routes_silent(routes, ROUTES_REPLICA));
	}
	endpoint_close(sequencer);
	endpoint_close(replica);
	rig_close();
}

static const struct unit_story stories[] = {
    {"bursts cross whole and in order", bursts_cross},
    {"the same without offload", bursts_cross_without_offload},
    {"a refused offload falls back", refused_offload_falls_back},
    {"short and oversized datagrams are dropped", wrong_sizes_are_dropped},
    {"a full buffer drops, counts and recovers", full_buffer_drops_and_recovers},
    {"a stranger's datagram changes no route", only_the_owner_teaches_routes},
    {"instances land at their pillars, and the port is not shared",
	instances_land_at_their_pillars},
    {"paired ports bypass the kernel", paired_ports_bypass_the_kernel},
    {"a sleeper misses no ring and no datagram", sleeper_misses_nothing},
    {"a sequencer finds a replica silent without filling its window",
	quiet_sequencer_finds_silence},
};

int
main(void)
{
	return lcore_eal_run("sockets", stories, RTE_DIM(stories));
}
