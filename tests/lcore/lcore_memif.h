/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories of lcore/net/device.c over net_memif: a server and its client in one process. Part of
 * the suite lcore_device.c.
 */
#ifndef OSKR_TESTS_LCORE_MEMIF_H
#define OSKR_TESTS_LCORE_MEMIF_H

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lcore/net/buffer.h"
#include "lcore/net/device.h"
#include "lcore/net/device_rss.h"
#include "tests/support/unit.h"

static struct device *
memif_new(const char *name, const char *arguments, uint32_t mtu)
{
	char error[DEVICE_ERROR_SIZE] = "";
	const struct device_config config = {.port = name, .queues_count = 1, .mtu = mtu};
	CU_ASSERT_EQUAL_FATAL(rte_eal_hotplug_add("vdev", name, arguments), 0);
	struct device *d = device_open(&config, error);
	if (d == NULL)
		fprintf(stderr, "%s\n", error);
	CU_ASSERT_PTR_NOT_NULL_FATAL(d);
	return d;
}

static void
link_await(const char *name, uint16_t status)
{
	struct rte_eth_link link = {.link_status = !status};
	uint16_t port = 0;
	CU_ASSERT_EQUAL(rte_eth_dev_get_port_by_name(name, &port), 0);
	for (int tries = 0; tries < 5000 && link.link_status != status; tries++) {
		usleep(1000);
		CU_ASSERT_EQUAL(rte_eth_link_get_nowait(port, &link), 0);
	}
	CU_ASSERT_EQUAL_FATAL(link.link_status, status);
}

/*
 * DPDK's own thread takes down what its client had, and does not look whether the port is
 * being closed meanwhile.
 */
static void
server_forgets(const char *name)
{
	link_await(name, RTE_ETH_LINK_DOWN);
	usleep(200 * 1000);
}

/* How many frames of one burst get through; they are freed. */
static uint32_t
taken(struct port_queue queue)
{
	struct rte_mbuf *list[32];
	uint32_t count = queue.rx_burst(queue.self, list, 32);
	rte_pktmbuf_free_bulk(list, count);
	return count;
}

/* Sends a frame of each size and expects them at the other end as they were. */
static void
sizes_pass(struct device *from, struct device *to, struct rte_mempool *pool)
{
	static const uint16_t sizes[] = {4014, 60, 2049, 1514, 4014};
	enum { COUNT = sizeof(sizes) / sizeof(sizes[0]) };
	struct rte_mbuf *frames[COUNT];
	struct port_queue out = device_queue(from, 0);
	struct port_queue in = device_queue(to, 0);
	struct rte_ether_addr mac = device_mac(to);
	uint32_t got = 0;
	for (int i = 0; i < COUNT; i++) {
		frames[i] = rte_pktmbuf_alloc(pool);
		CU_ASSERT_PTR_NOT_NULL_FATAL(frames[i]);
		char *data = rte_pktmbuf_append(frames[i], sizes[i]);
		CU_ASSERT_PTR_NOT_NULL_FATAL(data);
		memset(data, i + 1, sizes[i]);
		memcpy(data, &mac, sizeof(mac));
	}
	/* A client that has never looked has given the server no room. */
	CU_ASSERT_EQUAL(taken(in), 0);
	out.tx_burst(out.self, frames, COUNT);
	for (int tries = 0; tries < 1000 && got < COUNT; tries++) {
		got += in.rx_burst(in.self, frames + got, COUNT - got);
		usleep(1000);
	}
	CU_ASSERT_EQUAL_FATAL(got, COUNT);
	for (int i = 0; i < COUNT; i++) {
		CU_ASSERT_EQUAL(frames[i]->pkt_len, sizes[i]);
		CU_ASSERT_EQUAL(*rte_pktmbuf_mtod_offset(frames[i], uint8_t *, 12), i + 1);
		CU_ASSERT_EQUAL(
		    *rte_pktmbuf_mtod_offset(frames[i], uint8_t *, sizes[i] - 1), i + 1);
		rte_pktmbuf_free(frames[i]);
	}
}

/* net_memif joins a frame that is larger than its buffers with the one behind it. */
static void
large_frames_pass_memif(void)
{
	char folder[] = "/tmp/oskr-memif-XXXXXX";
	char server[128];
	char client[128];
	char path[64];
	CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(folder));
	snprintf(path, sizeof(path), "%s/s", folder);
	snprintf(server, sizeof(server), "role=server,id=0,socket-abstract=no,socket=%s", path);
	snprintf(client, sizeof(client), "role=client,id=0,socket-abstract=no,socket=%s", path);
	struct rte_mempool *pool = buffer_pool_create_device("large", 1023, 4096);
	CU_ASSERT_PTR_NOT_NULL_FATAL(pool);
	struct device *a = memif_new("net_memif0", server, 4000);
	struct device *b = memif_new("net_memif1", client, 4000);
	link_await("net_memif0", RTE_ETH_LINK_UP);
	link_await("net_memif1", RTE_ETH_LINK_UP);
	sizes_pass(a, b, pool);
	sizes_pass(b, a, pool);
	device_close(b);
	server_forgets("net_memif0");
	device_close(a);
	/* A server that was told of smaller frames keeps within its buffers. */
	snprintf(
	    server, sizeof(server), "role=server,bsize=65535,socket-abstract=no,socket=%s", path);
	a = memif_new("net_memif3", server, 1500);
	b = memif_new("net_memif4", client, 4000);
	link_await("net_memif3", RTE_ETH_LINK_UP);
	link_await("net_memif4", RTE_ETH_LINK_UP);
	struct port_queue out = device_queue(b, 0);
	struct port_queue in = device_queue(a, 0);
	struct rte_ether_addr mac = device_mac(a);
	struct rte_mbuf *m = rte_pktmbuf_alloc(pool);
	memcpy(rte_pktmbuf_append(m, 4014), &mac, sizeof(mac));
	out.tx_burst(out.self, &m, 1);
	for (int tries = 0; tries < 1000 && device_queue_counters(a, 0)->rx_frames == 0; tries++) {
		CU_ASSERT_EQUAL(taken(in), 0);
		usleep(1000);
	}
	CU_ASSERT_EQUAL(device_queue_counters(a, 0)->rx_pieces, 1);
	device_close(b);
	server_forgets("net_memif3");
	device_close(a);
	/* Sizes that were given are not changed, but told. */
	char error[DEVICE_ERROR_SIZE] = "";
	const struct device_config config = {.port = "net_memif2", .queues_count = 1, .mtu = 4000};
	snprintf(
	    client, sizeof(client), "role=client,bsize=2048,socket-abstract=no,socket=%s", path);
	CU_ASSERT_EQUAL_FATAL(rte_eal_hotplug_add("vdev", "net_memif2", client), 0);
	CU_ASSERT_PTR_NULL(device_open(&config, error));
	CU_ASSERT_PTR_NOT_NULL(strstr(error, "bsize=4032"));
	CU_ASSERT_EQUAL(rte_eal_hotplug_remove("vdev", "net_memif2"), 0);
	CU_ASSERT_EQUAL(rte_mempool_avail_count(pool), 1023);
	buffer_pool_free(pool);
	unlink(path);
	rmdir(folder);
}

#endif
