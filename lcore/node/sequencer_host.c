/* SPDX-License-Identifier: Apache-2.0 */
/* See sequencer_host.h. */
#include "lcore/node/sequencer_host.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "engine/api/batch.h"
#include "lcore/net/buffer.h"
#include "lcore/net/sockets.h"
#include "protocols/registry.h"

enum {
	BUFFERS = 4096, /* of all of them: what a burst sends waits for several ports */
	TICK_TIMEOUT_MS = 250,
	ASSEMBLIES = 32, /* large requests that come in at a time */
};

/* -1: no mode of that name has sequencers. */
static int
protocol_find(struct sequencer_host *q, const char *mode)
{
	for (uint32_t i = 0; i < registry_count(); i++) {
		const struct protocol *p = registry_at(i);
		if (p->sequencer == NULL || strcmp(p->name, mode) != 0)
			continue;
		q->protocol = p;
		return (int)i;
	}
	return -1;
}

static int
fail_mode(const char *mode, struct config_error *error)
{
	char names[256] = "";
	size_t size = 0;
	for (uint32_t i = 0; i < registry_count() && size < sizeof(names); i++) {
		if (registry_at(i)->sequencer != NULL)
			size += (size_t)snprintf(names + size, sizeof(names) - size, "%s%s",
			    size > 0 ? ", " : "", registry_at(i)->name);
	}
	config_error_set(error, 0, "--mode: '%s' has no sequencers; give one of %s", mode, names);
	return -EINVAL;
}

static bool
is_keyed(const struct sequencer_host *q)
{
	return (q->protocol->flags & PROTOCOL_SEQUENCER_KEYED) != 0;
}

/* A sequencer is told no options: what it needs is in the file, or a bound of all clusters. */
static void
plan_fill(struct sequencer_host *q, uint32_t cluster, int protocol)
{
	bool signs = q->signs || (cluster_is_wide(q->file.replicas_count) && !q->macs);
	q->plan.protocol = (struct protocol_config){
	    .cluster = cluster,
	    .protocol = (uint8_t)protocol,
	    .replicas_count = (uint16_t)q->file.replicas_count,
	    .sequencers_count = (uint16_t)q->file.sequencers_count,
	    .faults = (uint16_t)q->file.f,
	    .instances_count = 1,
	    .slots_count = LIMIT_CLIENTS,
	    .batch_count_max = q->stamp_batch,
	    .request_size_max = LIMIT_HEADER_SIZE + LIMIT_OPERATION_SIZE + LIMIT_PROOF_SIZE,
	    .request_proof = PROOF_MAC,
	    .sequencer_proof = signs ? PROOF_MERKLE : PROOF_COVERED,
	    .view_timeout_ns = TICK_TIMEOUT_MS * 1000000ull,
	};
	q->plan.protocol.batch_size_max =
	    BATCH_TIME_SIZE + batch_padded(q->plan.protocol.request_size_max);
	q->plan.message_size_max = LIMIT_MESSAGE_SIZE;
	q->plan.paced = true;
	q->plan.large_count = SEGMENTER_LENT_DEFAULT;
	q->plan.assemblies_count = ASSEMBLIES;
}

static int
names_add(const struct sequencer_host *q, struct net_names *names, struct config_error *error)
{
	for (uint32_t i = 0; i < q->file.sequencers_count; i++) {
		char name[NET_NAME_SIZE];
		snprintf(name, sizeof(name), "s%u", i);
		for (uint32_t k = 0; k < names->count; k++) {
			if (strcmp(names->list[k], name) != 0)
				continue;
			config_error_set(error, 0,
			    "--names: '%s' is a sequencer of --sequencers; take another name",
			    name);
			return -EINVAL;
		}
		if (names->count == NET_PORTS_MAX) {
			config_error_set(error, 0,
			    "--names: with the sequencers more than %d ports; leave some out",
			    NET_PORTS_MAX);
			return -EINVAL;
		}
		memcpy(names->list[names->count++], name, sizeof(name));
	}
	names->inner_count = q->file.sequencers_count;
	return 0;
}

static bool
file_fits(const struct sequencer_host *q, const char *path, struct config_error *error)
{
	uint32_t count = q->file.sequencers_count;
	if (q->file.has_hosts && q->only == 0)
		config_error_set(error, 0, "%s: names hosts; run oskr-sequencer on each", path);
	else if (q->only >> count != 0)
		config_error_set(error, 0,
		    "%s: has %u 'sequencer' lines; add 'sequencer %s', or give a lower --index",
		    path, count, q->file.has_hosts ? "HOST[:PORT]" : "MAC%ID");
	else if (count == 0)
		config_error_set(error, 0,
		    "%s: has no 'sequencer' line; add 'sequencer MAC%%ID', or leave --sequencers "
		    "out",
		    path);
	else
		return true;
	return false;
}

int
sequencer_host_load(struct sequencer_host *q, const char *path, const char *mode, uint32_t life,
    struct config_error *error)
{
	struct process_keys *keys = &q->keys;
	char why[KEYS_ERROR_SIZE];
	int protocol = protocol_find(q, mode);
	if (protocol < 0)
		return fail_mode(mode, error);
	if (q->stamp_batch > 1 && (q->protocol->flags & PROTOCOL_STAMPS_BATCHES) == 0) {
		config_error_set(error, 0,
		    "--stamp-batch: does not fit mode %s, which orders requests one by one; leave "
		    "it out",
		    mode);
		return -EINVAL;
	}
	struct cluster_need need = {q->protocol->replicas_per_fault, q->protocol->replicas_base};
	int result = cluster_file_load(&q->file, path, need, error);
	if (result != 0)
		return result;
	if (!file_fits(q, path, error))
		return -EINVAL;
	keys->replicas_count = (uint16_t)q->file.replicas_count;
	uint32_t count = q->file.sequencers_count;
	bool keyed = is_keyed(q) || q->file.encrypted;
	if (keyed ? !process_keys_sequencers(
			keys, path, count, q->only != 0 ? q->only : ~0u, q->own, why)
		  : !process_keys_replicas(keys, path, why)) {
		config_error_set(error, 0, "%s", why);
		return -EINVAL;
	}
	life = life != 0 ? life : q->file.life != 0 ? q->file.life : 1;
	keys->cluster = process_keys_cluster(keys, &q->file, life);
	plan_fill(q, keys->cluster, protocol);
	q->count = count;
	return 0;
}

void
sequencer_host_set(struct sequencer_host *q, const char *mode)
{
	int protocol = protocol_find(q, mode);
	check(protocol >= 0);
	plan_fill(q, q->keys.cluster, protocol);
	q->count = q->file.sequencers_count;
}

bool
sequencer_host_stock(struct sequencer_host *q, const struct stock *former, uint32_t mtu)
{
	const struct stock_config stock = {
	    .file = &q->file,
	    .former = former,
	    .sent_count = BUFFERS,
	    .ends_count = 1,
	    .envelope_size = mtu - SOCKETS_RESERVE_SIZE - FRAME_IP_UDP_SIZE,
	};
	return stock_open(&q->stock, &stock);
}

int
sequencer_host_read(struct sequencer_host *q, const char *path, const char *mode, uint32_t life,
    struct net_names *names, struct config_error *error)
{
	int result = sequencer_host_load(q, path, mode, life, error);
	return result != 0 ? result : names_add(q, names, error);
}

uint64_t
sequencer_host_memory(const struct sequencer_host *q, uint32_t mtu)
{
	return q->count > 0 ? buffer_pool_memory(BUFFERS, mtu - PLAN_IP_UDP_SIZE) + (4 << 20) : 0;
}

/* ---- its port ------------------------------------------------------------------------- */

static uint32_t
rx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct sequencer_seat *seat = self;
	uint32_t got = seat->receive(seat->context, seat->number, frames, count);
	uint32_t own = 0;
	/* Frames whose receiver the switch does not know yet are for everybody. */
	for (uint32_t i = 0; i < got; i++) {
		const struct rte_ether_hdr *ether =
		    rte_pktmbuf_mtod(frames[i], const struct rte_ether_hdr *);
		if (rte_is_same_ether_addr(&ether->dst_addr, &seat->mac))
			frames[own++] = frames[i];
		else
			rte_pktmbuf_free(frames[i]);
	}
	return own;
}

static void
tx_burst(void *self, struct rte_mbuf **frames, uint32_t count)
{
	struct sequencer_seat *seat = self;
	for (uint32_t i = 0; i < count; i++)
		seat->send(seat->context, seat->number, frames[i]);
}

static struct frame_address
address_of(const struct cluster_address *from)
{
	struct frame_address to = {.port = from->port, .ip = from->ip};
	memcpy(to.mac.addr_bytes, from->mac, RTE_ETHER_ADDR_LEN);
	return to;
}

/* Everybody's keys; the caller erases the secret. */
static struct crypto_config
crypto_of(struct sequencer_host *q, uint32_t index)
{
	const struct process_keys *keys = &q->keys;
	uint32_t slots = q->slots * keys->clients_count;
	struct crypto_config crypto = {
	    .cluster = q->plan.protocol.cluster,
	    .replicas_count = keys->replicas_count,
	    .clients_count = keys->clients_count,
	    .sequencers_count = keys->sequencers_count,
	    .self = (uint16_t)(keys->replicas_count + keys->clients_count + index),
	    .slots_count = slots < LIMIT_CLIENTS ? slots : LIMIT_CLIENTS,
	    .slot_clients = q->slot_clients,
	    .public_keys = (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])keys->public_keys,
	};
	for (uint32_t i = 0; i < crypto.slots_count; i++)
		q->slot_clients[i] = (uint16_t)(i / q->slots);
	memcpy(crypto.secret, q->own[index].secret, sizeof(crypto.secret));
	return crypto;
}

bool
sequencer_host_open(struct sequencer_host *q, uint32_t index, uint32_t mtu)
{
	static const uint64_t begin_ns;
	struct frame_address addresses[LIMIT_REPLICAS + LIMIT_SEQUENCERS] = {0};
	struct frame_address group = address_of(&q->file.multicast);
	struct sequencer_seat *seat = &q->seats[index];
	uint32_t replicas = q->file.replicas_count;
	q->plan.envelope_size = mtu - PLAN_IP_UDP_SIZE;
	if (q->pool == NULL)
		q->pool = buffer_pool_create("sequencers", BUFFERS,
		    q->plan.envelope_size + (q->sockets != NULL ? SOCKETS_SEAL_SIZE : 0));
	if (q->pool == NULL)
		return false;
	for (uint32_t i = 0; i < replicas; i++)
		addresses[i] = q->sockets != NULL ? sockets_address(ROUTES_REPLICA + i)
						  : address_of(&q->file.replicas[i]);
	for (uint32_t i = 0; i < q->count; i++)
		addresses[replicas + i] = q->sockets != NULL ? sockets_address(ROUTES_SEQUENCER + i)
							     : address_of(&q->file.sequencers[i]);
	seat->mac = addresses[replicas + index].mac;
	struct endpoint_config endpoint = {
	    .queue = {.self = seat, .rx_burst = rx_burst, .tx_burst = tx_burst},
	    .pool = q->pool,
	    .envelope_size = q->plan.envelope_size,
	    .replicas_count = (uint16_t)replicas,
	    .sequencers_count = (uint16_t)q->count,
	    .self = (uint16_t)(replicas + index),
	    .addresses = addresses,
	    .group = q->file.has_multicast ? &group : NULL,
	    .discovers = q->sockets == NULL,
	    .instances_count = 1,
	};
	if (q->sockets != NULL) {
		endpoint.queue = sockets_queue(q->sockets, 0);
		endpoint.routes = sockets_routes(q->sockets);
		endpoint.ring_frames = sockets_ring_frames(q->sockets);
	} else if (q->device != NULL) {
		endpoint.queue = q->neighbour.config.queue;
		endpoint.neighbour = &q->neighbour;
	}
	struct crypto_config crypto = {0};
	if (is_keyed(q))
		crypto = crypto_of(q, index);
	const struct sequencer_config sequencer = {
	    .plan = &q->plan,
	    .protocol = q->protocol,
	    .index = index,
	    .endpoint = &endpoint,
	    .crypto = is_keyed(q) ? &crypto : NULL,
	    .notes = {.clock = q->clock, .begin_ns = &begin_ns, .log_type = notes_log_type()},
	};
	char error[256];
	bool opened = sequencer_open(&seat->node, &sequencer, error);
	crypto_erase(&crypto, sizeof(crypto));
	crypto_erase(&q->own[index], sizeof(q->own[index]));
	return opened;
}

bool
sequencer_host_open_sockets(struct sequencer_host *q, uint32_t index, uint32_t mtu, char *error)
{
	const struct sockets_config sockets = {
	    .file = &q->file,
	    .keys = &q->keys,
	    .own = &q->own[index],
	    .requests_only = true,
	    .self = ROUTES_SEQUENCER + index,
	    .queues_count = 1,
	    .envelope_size = mtu - SOCKETS_RESERVE_SIZE - FRAME_IP_UDP_SIZE,
	    .stock = q->stock.sent != NULL ? &q->stock : NULL,
	};
	if (sockets.stock != NULL)
		q->pool = q->stock.sent->buffers;
	q->sockets = sockets_open(&sockets, error);
	if (q->sockets == NULL)
		return false;
	(void)snprintf(error, SOCKETS_ERROR_SIZE, "not enough memory");
	return sequencer_host_open(q, index, mtu - SOCKETS_RESERVE_SIZE);
}

bool
sequencer_host_open_device(struct sequencer_host *q, uint32_t index, uint32_t mtu, char *error)
{
	const struct frame_address self = address_of(&q->file.sequencers[index]);
	const struct device_config device = {
	    .queues_count = 1,
	    .mtu = mtu,
	    .mac = &self.mac,
	    .udp_port = self.port,
	    .first_queue_only = true,
	    .needs_arp = q->file.gateways_count > 0,
	};
	q->device = device_open(&device, error);
	if (q->device == NULL)
		return false;
	(void)snprintf(error, DEVICE_ERROR_SIZE, "not enough memory; give EAL more with -m");
	q->pool = buffer_pool_create(
	    "sequencers", BUFFERS + device_tx_capacity(q->device), mtu - PLAN_IP_UDP_SIZE);
	if (q->pool == NULL)
		return false;
	router_init(&q->router, &q->file, &self, q->pool);
	const struct neighbour_config neighbour = {
	    .queue = router_queue(&q->router, 0, device_queue(q->device, 0)),
	    .pool = q->pool,
	    .data_max = mtu - (uint32_t)sizeof(struct rte_ipv4_hdr),
	    .self = self,
	    .router = q->router.gateway.ip != 0 ? &q->router : NULL,
	    .text = "oskr sequencer\n",
	};
	neighbour_init(&q->neighbour, &neighbour);
	return sequencer_host_open(q, index, mtu);
}

uint32_t
sequencer_host_device_poll(void *self, uint64_t now_ns)
{
	struct sequencer_host *q = self;
	neighbour_time(&q->neighbour, now_ns);
	if (q->router.gateway.ip != 0)
		(void)router_poll(&q->router, now_ns);
	(void)endpoint_discover(q->seats[__builtin_ctz(q->only)].node.endpoint, now_ns);
	return device_queue_poll(device_queue(q->device, 0).self, now_ns);
}

void
sequencer_host_close(struct sequencer_host *q)
{
	for (uint32_t i = 0; i < q->count; i++)
		sequencer_close(&q->seats[i].node);
	memset(q->seats, 0, sizeof(q->seats));
	device_close(q->device);
	q->device = NULL;
	if (q->stock.sent == NULL)
		rte_mempool_free(q->pool);
	q->pool = NULL;
	sockets_close(q->sockets);
	q->sockets = NULL;
}

uint32_t
sequencer_host_poll(struct sequencer_host *q, uint64_t now_ns)
{
	uint32_t work = 0;
	for (uint32_t i = 0; i < q->count; i++) {
		work += sequencer_poll(&q->seats[i].node, now_ns);
		work += endpoint_discover(q->seats[i].node.endpoint, now_ns);
	}
	return work;
}
