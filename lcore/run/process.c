/* SPDX-License-Identifier: Apache-2.0 */
/* See process.h. */
#include "lcore/run/process.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "config/settings.h"
#include "crypto/key_tables.h"
#include "crypto/keys.h"
#include "engine/api/client_slots.h"
#include "engine/api/quorum.h"
#include "engine/api/timestamps.h"
#include "engine/apps/app_file.h"
#include "engine/base/zero.h"
#include "lcore/host/nonce.h"
#include "lcore/host/process_path.h"
#include "lcore/net/buffer.h"
#include "lcore/node/store_ops.h"
#include "lcore/run/idle.h"
#include "lcore/run/owner.h"
#include "protocols/registry.h"

enum {
	PROCESS_ADDRESSES = LIMIT_NODES + LIMIT_SEQUENCERS,
	TX_BUFFERS = 2048,     /* a queue's: in the device's ring, and on their way there */
	STARTED_SHIFT = 12,    /* a slot asks less than 4096 times a microsecond */
	MEMORY_SPARE_MIB = 96, /* of EAL's: the driver, endpoint, rings, what alignment wastes */
};

static struct frame_address
member_address(const struct cluster_file *file, uint32_t route)
{
	if (file->has_hosts)
		return sockets_address(route);
	const struct cluster_address *from = route < ROUTES_SEQUENCER
						 ? &file->replicas[route]
						 : &file->sequencers[route - ROUTES_SEQUENCER];
	struct frame_address address = {.port = from->port, .ip = from->ip};
	memcpy(address.mac.addr_bytes, from->mac, RTE_ETHER_ADDR_LEN);
	return address;
}

/* Where replicas are, and that client nodes are not known yet. */
static void
addresses_make(const struct process_config *config, const struct process_keys *keys,
    struct frame_address self, struct frame_address *addresses)
{
	const struct cluster_file *file = &config->program->file;
	memset(addresses, 0, PROCESS_ADDRESSES * sizeof(*addresses));
	for (uint32_t i = 0; i < keys->replicas_count; i++)
		addresses[i] = member_address(file, ROUTES_REPLICA + i);
	addresses[keys->self] = self;
	for (uint32_t i = 0; i < config->program->options.sequencers; i++)
		addresses[keys->replicas_count + keys->clients_count + i] =
		    member_address(file, ROUTES_SEQUENCER + i);
}

static bool
is_client(const struct process_config *config)
{
	return config->keys->self >= config->keys->replicas_count;
}

/* A replica has the address that the file gives; a client node that of its device. */
static bool
device_start(struct process *p, const struct process_config *config, char *error)
{
	const struct options *o = &p->options;
	const struct program_state *program = config->program;
	struct rte_ether_addr mac;
	const struct frame_address group = process_group(&program->file);
	struct device_config device = {
	    .port = o->port,
	    .ip = o->ip,
	    .queues_count = o->queues,
	    .or_one = o->pillars > 0 && !options_given(o, OPTION_QUEUES),
	    .ends_count = p->ends_count,
	    .mtu = o->mtu,
	    .group = program->file.has_multicast && !is_client(config) ? &group.mac : NULL,
	    .udp_port = CLUSTER_PORT,
	    .further_udp_ports_count = (uint16_t)(p->cluster.nodes_count - 1),
	    .group_udp_port = group.port,
	    .first_queue_only = o->pillars == 0,
	    .needs_arp = program->file.gateways_count > 0,
	};
	if (!is_client(config)) {
		const struct cluster_address *own = &program->file.replicas[config->keys->self];
		memcpy(mac.addr_bytes, own->mac, sizeof(mac.addr_bytes));
		device.mac = &mac;
		device.udp_port = own->port;
		p->self = (struct frame_address){mac, own->port, own->ip};
	}
	p->device = device_open(&device, error);
	if (p->device == NULL)
		return false;
	p->path_mtu = process_path_port_mtu(device_name(p->device), o->mtu);
	p->queues_count = device_queues_count(p->device);
	p->rss_queues_count = device_rss_queues_count(p->device);
	p->options.queues = p->queues_count;
	if (is_client(config)) {
		p->self.mac = device_mac(p->device);
		const uint8_t *tail = p->self.mac.addr_bytes + 3;
		p->self.ip = o->ip != 0 ? o->ip : RTE_IPV4(10, tail[0], tail[1], tail[2]);
		p->self.port = CLUSTER_PORT;
	}
	return true;
}

static bool
sockets_start(struct process *p, const struct process_config *config, char *error)
{
	const struct plan *plan = &p->cluster.plan;
	const struct sockets_config sockets = {
	    .file = &config->program->file,
	    .keys = config->keys,
	    .own = &config->keys->own,
	    .requests_only = p->options.auth == AUTH_NONE,
	    .self = (is_client(config) ? ROUTES_CLIENT : ROUTES_REPLICA) + p->options.index,
	    .queues_count = p->options.queues,
	    .envelope_size = plan->envelope_size,
	    .pillars_count = plan->pillars_count,
	    .instances_count = plan->protocol.instances_count,
	    .stock = p->epoch != NULL ? p->epoch->stock : NULL,
	};
	p->sockets = sockets_open(&sockets, error);
	if (p->sockets == NULL)
		return false;
	p->queues_count = p->rss_queues_count = sockets.queues_count;
	p->self = sockets_address(sockets.self);
	p->enrolment.routes = sockets_routes(p->sockets);
	return true;
}

static bool
port_start(struct process *p, const struct process_config *config, char *error)
{
	return config->program->file.has_hosts ? sockets_start(p, config, error)
					       : device_start(p, config, error);
}

static struct port_queue
port_queue(struct process *p, uint32_t queue)
{
	if (p->sockets != NULL)
		return sockets_queue(p->sockets, queue);
	return router_queue(&p->router, queue, device_queue(p->device, queue));
}

static bool
steer_start(struct process *p, const struct process_config *config, char *error)
{
	struct port_queue queues[LIMIT_QUEUES];
	bool shared = p->cluster.nodes_count > 1;
	router_init(&p->router, &config->program->file, &p->self, p->cluster.pool);
	for (uint32_t i = 0; i < p->queues_count; i++)
		queues[i] = port_queue(p, i);
	const struct steer_config steer = {
	    .queues_count = p->queues_count,
	    .queues = queues,
	    .pillars_count =
		shared ? (uint16_t)p->cluster.nodes_count : p->cluster.plan.pillars_count,
	    .by_port = shared,
	    .instances_count = p->cluster.plan.protocol.instances_count,
	    .pool = p->cluster.pool,
	    .self = p->self,
	    .cluster = config->keys->cluster,
	    .replica = config->keys->self,
	    .computed = p->device != NULL && device_spreads(p->device),
	};
	p->steer = steer_open(&steer);
	if (p->steer != NULL)
		return true;
	snprintf(error, PROGRAM_ERROR_SIZE,
	    "EAL has too little memory for hand-over rings: give "
	    "it more with -m");
	return false;
}

/* ---- Sizes ------------------------------------------------------------------------ */

/* The workload of a client node; a replica opens a small one of the same kind for its sizes. */
static struct workload *
workload_start(
    const struct process *p, const struct process_config *config, uint32_t k, char *error)
{
	const struct options *o = &p->options;
	struct workload_config workload = plan_workload(o, 0, 1);
	if (is_client(config)) {
		workload.slot_first = (uint16_t)(o->slots * (o->index + k));
		workload.slots_count = process_slots_count(o, k);
		workload.node_index = (uint16_t)(o->index + k);
		workload.nodes_count = config->keys->clients_count;
	} else {
		workload.slots_count = 1;
		workload.records_count = 1;
	}
	return workload_open(&workload, error);
}

static void
plan_start(struct process *p, const struct process_config *config, const struct workload *workload)
{
	struct cluster *c = &p->cluster;
	struct plan_input input = {
	    .options = &p->options,
	    .protocol = config->program->protocol,
	    .protocol_index = config->program->protocol_index,
	    .client_nodes_count = config->keys->clients_count,
	    .op_size_max = workload_op_size_max(workload),
	    .result_size_max = workload_result_size_max(workload),
	    .cluster = config->keys->cluster,
	    .slots_total = p->options.slots * config->keys->clients_count,
	    .service = p->options.workload == WORKLOAD_STORE,
	    .paces = true,
	    .slots_stride = p->options.slots,
	    /* A lower bound only: process_client_begin() goes by what the replicas know. */
	    .timestamp_first = timestamps_next(config->started_us << STARTED_SHIFT, nonce_draw()),
	    .epochs = config->epoch != NULL,
	};
	if (input.epochs)
		input.timestamp_first =
		    RTE_MAX(input.timestamp_first, config->epoch->timestamp_first);
	p->sizes = p->cluster.sizes = input;
	plan_make(&c->plan, &input);
	if (input.epochs)
		c->plan.executor.verifier = config->epoch->verifier;
	p->terms = plan_terms(&c->plan, &input);
}

bool
process_plan(struct plan *plan, const struct process_config *config, char *error)
{
	struct process p = {.options = config->program->options};
	struct workload *workload = workload_start(&p, config, 0, error);
	if (workload == NULL)
		return false;
	p.options.clients = p.options.slots * config->keys->clients_count;
	plan_start(&p, config, workload);
	workload_close(workload);
	*plan = p.cluster.plan;
	return true;
}

bool
process_journal_suffices(const struct program_state *replica, uint32_t client_nodes, char *error)
{
	const struct process_keys keys = {.replicas_count = (uint16_t)replica->options.replicas,
	    .clients_count = (uint16_t)client_nodes};
	const struct process_config config = {.program = replica, .keys = &keys};
	struct plan plan;
	return process_plan(&plan, &config, error) && data_journal_suffices(&plan, error);
}

static uint32_t
pool_count(const struct process *p)
{
	uint32_t held = p->device != NULL ? p->queues_count * device_tx_capacity(p->device) : 0;
	return cluster_buffers_count(&p->cluster, true) + RTE_MAX(p->ends_count * TX_BUFFERS, held);
}

/* Before the node is opened. */
static uint32_t
pool_foreseen(const struct options *options, uint32_t client_nodes)
{
	uint32_t ends = process_ends_count(options);
	struct process p = {
	    .options = *options,
	    .ends_count = ends,
	    .cluster =
		{
		    .options = &p.options,
		    .nodes_count = process_nodes_count(options),
		    .lcores_count = ends,
		    .replicas_count = (uint16_t)options->replicas,
		},
	};
	/* A replica's slots are not known before its keys are: each may be in flight. */
	p.options.clients = options->slots * client_nodes;
	return pool_count(&p);
}

uint32_t
process_memory_mib(const struct options *options, uint32_t client_nodes)
{
	uint32_t ends = process_ends_count(options);
	uint64_t size =
	    buffer_pool_memory(pool_foreseen(options, client_nodes) + DEVICE_BACKLOG_MAX,
		plan_envelope_size(options) + options->mtu_reserve);
	return (uint32_t)(size >> 20) + device_memory_mib(options->queues, ends, options->mtu) +
	       MEMORY_SPARE_MIB;
}

struct stock_config
process_stock(const struct process_config *config)
{
	const struct options *o = &config->program->options;
	uint32_t client_nodes = is_client(config) ? 1 : config->keys->clients_count;
	uint32_t others_count = config->program->lcores.count - 1;
	return (struct stock_config){
	    .file = &config->program->file,
	    .sent_count =
		pool_foreseen(o, client_nodes) + others_count * BUFFER_CACHE_COUNT * 3 / 2,
	    .ends_count = steer_ends(o->queues, o->pillars),
	    .envelope_size = plan_envelope_size(o),
	};
}

static void
memory_start(struct process *p, const struct process_config *config, struct workload *workload)
{
	struct cluster *c = &p->cluster;
	memory_plan_add(
	    &c->memory, (struct memory_term){"packet buffers",
			    "envelopes of the node, two for each client, the port's", c->pool_count,
			    buffer_pool_memory(1, c->plan.envelope_size)});
	memory_plan_add(&c->memory,
	    (struct memory_term){"receive buffers", "the port's descriptors, bursts, hand-over", 1,
		(uint64_t)device_memory_mib(p->queues_count, p->ends_count, p->options.mtu) << 20});
	memory_plan_add(&c->memory,
	    (struct memory_term){"signature tables", "the generator's and each node's key's", 1,
		key_tables_memory((uint32_t)c->replicas_count + c->clients_count)});
	memory_plan_add(&c->memory, node_transports_term(&c->plan, config->program->protocol,
					c->nodes_count + c->plan.pillars_count));
	if (!is_client(config)) {
		struct replica_config replica = {
		    .shard = plan_shard(&c->plan, config->program->protocol, 1),
		    .executor = c->plan.executor,
		    .archive = c->plan.archive,
		};
		replica.pillars_count = c->plan.pillars_count;
		memory_plan_add(
		    &c->memory, (struct memory_term){"replica",
				    "log and window, sessions, application, large messages", 1,
				    replica_memory(&replica) +
					node_pillars_memory(&c->plan, config->program->protocol)});
		return;
	}
	struct protocol_config protocol = c->plan.protocol;
	protocol.slots_count = process_slots_count(&p->options, 0);
	struct client_config client = {
	    .shard = plan_shard(&c->plan, config->program->protocol, 0),
	    .workload = workload,
	};
	client.shard.protocol = &protocol;
	if (config->listen != NULL) {
		memory_plan_add(&c->memory, front_end_ops.memory_term(&p->options, &client.shard));
		return;
	}
	memory_plan_add(&c->memory,
	    (struct memory_term){"client node",
		"its slots, their operations, its workload, large messages", c->nodes_count,
		client_memory(&client) + workload_memory_size(workload)});
}

/* ---- The node ---------------------------------------------------------------------- */

static bool
pool_start(struct process *p, const struct process_config *config, char *error)
{
	struct cluster *c = &p->cluster;
	if (p->epoch != NULL) {
		c->pool = p->epoch->stock->sent->buffers;
		c->pool_count = c->pool->size;
		return true;
	}
	c->pool_count = pool_count(p);
	c->pool = buffer_pool_create("oskr", c->pool_count,
	    c->plan.envelope_size + (p->sockets != NULL ? SOCKETS_SEAL_SIZE : 0));
	if (c->pool != NULL)
		return true;
	snprintf(error, PROGRAM_ERROR_SIZE,
	    "EAL has too little memory: packets need %u MiB; give EAL that with -m",
	    process_memory_mib(&p->options, is_client(config) ? c->nodes_count : c->clients_count));
	return false;
}

static struct port_queue
node_queue(struct process *p, uint32_t k)
{
	return steer_queue(p->steer, p->cluster.nodes_count > 1 ? 1 + k : 0);
}

static struct frame_address
node_address(const struct process *p, uint32_t k)
{
	return (struct frame_address){p->self.mac, (uint16_t)(p->self.port + k), p->self.ip};
}

static void
neighbour_start(struct process *p, const struct process_config *config)
{
	char text[NEIGHBOUR_TEXT_SIZE];
	const struct options *o = &p->options;
	snprintf(text, sizeof(text), "oskr %s %u %s\n", is_client(config) ? "client" : "replica",
	    o->index, o->mode->name);
	const struct neighbour_config neighbour = {
	    .queue = node_queue(p, 0),
	    .pool = p->cluster.pool,
	    .data_max = p->cluster.plan.envelope_size + sizeof(struct rte_udp_hdr),
	    .self = p->self,
	    .router = p->router.gateway.ip != 0 ? &p->router : NULL,
	    .text = text,
	};
	neighbour_init(&p->neighbour, &neighbour);
	p->enrolment.neighbour = &p->neighbour;
}

/* What all replicas must have been started with alike. */
static void
values_fill(const struct process *p, uint32_t values[ENROL_VALUES_COUNT])
{
	const struct options *o = &p->options;
	const struct enrol_terms *terms = &p->terms;
	bool kv = o->app == APP_KV;
	bool file = o->app == APP_FILE;
	const struct protocol_config *c = &p->cluster.plan.protocol;
	const uint32_t list[ENROL_VALUES_COUNT] = {
	    [ENROL_VALUE_MODE] = terms->protocol,
	    [ENROL_VALUE_AUTH] = o->auth,
	    [ENROL_VALUE_REQUEST_AUTH] = o->request_auth,
	    [ENROL_VALUE_REPLY_AUTH] = o->reply_auth,
	    [ENROL_VALUE_CHECKPOINT_INTERVAL] = o->checkpoint_interval,
	    [ENROL_VALUE_BATCH] = o->batch | (o->batch_mib - 1) << 16,
	    [ENROL_VALUE_SLOTS] = o->slots,
	    [ENROL_VALUE_CLIENT_NODES] = terms->client_nodes,
	    [ENROL_VALUE_APP] = file ? app_file_identity() : o->app,
	    [ENROL_VALUE_APP_MEMORY] = kv || file ? o->app_memory_mib : 0,
	    [ENROL_VALUE_REQUEST_SIZE] = terms->request_size_max,
	    [ENROL_VALUE_REPLY_SIZE] = terms->reply_size_max,
	    [ENROL_VALUE_SEED] = kv ? (uint32_t)o->seed : 0,
	    [ENROL_VALUE_TENTATIVE] = o->tentative,
	    [ENROL_VALUE_READ_ONLY] = o->reads,
	    [ENROL_VALUE_LANES] = options_lanes(o),
	    [ENROL_VALUE_STABLE_LEADER] = o->stable_leader,
	    [ENROL_VALUE_LEADER_OFFSET] = o->leader_offset != 0,
	    [ENROL_VALUE_MTU] = o->mtu,
	    [ENROL_VALUE_STAMP_BATCH] = o->stamp_batch > 1 ? o->stamp_batch : 0,
	    [ENROL_VALUE_SETTINGS] = settings_hash(o->mode->protocol, o->settings),
	    [ENROL_VALUE_STRIPES] = c->batch_digest == BATCH_DIGEST_STRIPED,
	};
	memcpy(values, list, sizeof(list));
}

static bool
watch_start(struct process *p, const struct enrol_config *enrol)
{
	uint32_t values[ENROL_VALUES_COUNT];
	values_fill(p, values);
	p->watch = (struct process_watch){
	    .peers = enrol_peers_open(enrol, values),
	    .notes = &p->cluster.nodes[0].notes,
	    .replicas_count = enrol->replicas_count,
	    .faults = (uint16_t)p->options.faults,
	    .quorum = (uint16_t)health_quorum(&p->options),
	    .self = enrol->self,
	    .life = p->options.life,
	    .durable = p->options.data != NULL,
	};
	p->enrolment.watch = &p->watch;
	return p->watch.peers != NULL;
}

static bool
enrolment_start(struct process *p, const struct process_config *config, uint32_t k, char *error)
{
	p->restarted |= !is_client(config) && p->cluster.nodes[0].replica->archive.lost;
	struct node *node = &p->cluster.nodes[k];
	struct enrolment *e = node->enrolment;
	struct enrol_terms terms = p->terms;
	if (!is_client(config)) {
		terms.queues = (uint8_t)p->rss_queues_count;
		terms.pillars = (uint8_t)p->cluster.plan.pillars_count;
	}
	struct enrol_config enrol = {
	    .ops = &crypto_real,
	    .crypto = node->crypto,
	    .cluster = config->keys->cluster,
	    .replicas_count = config->keys->replicas_count,
	    .self = (uint16_t)(p->options.index + k),
	    .round_trip_ns = p->options.round_trip_ns,
	    .started = is_client(config) ? config->started_us << STARTED_SHIFT
					 : clock_ns(config->clock, rte_rdtsc()),
	    .terms = terms,
	    .address = {.ip = p->self.ip, .port = node_address(p, k).port},
	    .path_known = p->path_mtu != 0,
	};
	memcpy(enrol.address.mac, p->self.mac.addr_bytes, sizeof(enrol.address.mac));
	e->replicas_count = config->keys->replicas_count;
	e->faults = (uint16_t)p->options.faults;
	e->node = node;
	e->terms = &p->terms;
	e->roster = &p->roster.roster;
	e->path_known = enrol.path_known;
	e->ended = p->epoch != NULL ? &p->epoch->ended : NULL;
	if (p->epoch != NULL && p->epoch->hurries)
		e->hurries_until_ns = clock_ns(config->clock, rte_rdtsc()) + ENROLMENT_HURRY_NS;
	owner_attach(&p->cluster, e->node);
	if (is_client(config))
		e->guest = enrol_guest_open(&enrol);
	else
		e->host = enrol_host_open(&enrol);
	if (e->guest != NULL && config->listen != NULL)
		enrol_guest_claim(e->guest, ENROL_KEEPS);
	bool alone = is_client(config) || config->keys->replicas_count == 1;
	if ((e->guest != NULL || e->host != NULL) && (alone || watch_start(p, &enrol)))
		return true;
	snprintf(error, PROGRAM_ERROR_SIZE, "not enough memory");
	return false;
}

/* Where the replica's pillars are, and how they hear of client nodes. */
static bool
pillars_place(struct process *p, struct node_place *places, char *error)
{
	struct cluster *c = &p->cluster;
	p->enrolment.lanes = c->plan.pillars_count > 0 ? p->lanes : NULL;
	p->enrolment.lanes_count = c->plan.pillars_count;
	for (uint16_t k = 0; k < c->plan.pillars_count; k++) {
		if (!enrolment_lane_open(&p->lanes[k], k)) {
			snprintf(error, PROGRAM_ERROR_SIZE,
			    "EAL has too little memory: give it more with -m");
			return false;
		}
		p->further_enrolments[k] = (struct enrolment){
		    .lanes = &p->lanes[k], .ended = p->epoch != NULL ? &p->epoch->ended : NULL};
		places[k] = (struct node_place){
		    .queue = steer_queue(p->steer, 1u + k),
		    .team = cluster_team(c, 1u + k),
		    .lcore = 1u + k,
		    .enrolment = &p->further_enrolments[k],
		};
	}
	return true;
}

/* With --data: what the replica has on disk. */
static bool
disk_start(struct process *p, struct archive_config *archive, char *error)
{
	struct cluster *c = &p->cluster;
	uint16_t self = (uint16_t)p->options.index;
	if (p->options.data != NULL && p->epoch != NULL) {
		*archive = p->epoch->archive;
		c->disks[self] = p->epoch->disk;
	} else if (p->options.data != NULL)
		c->disks[self] = data_disk(&c->data, &c->plan, self, archive, error);
	return p->options.data == NULL || c->disks[self] != NULL;
}

static bool
disk_ready(struct process *p, char *error)
{
	struct cluster *c = &p->cluster;
	struct archive *archive = &c->nodes[0].replica->archive;
	/* Until the roster admits the replica. */
	archive->discard_held = archive->forgets;
	process_roster_replayed(p);
	return (p->epoch != NULL || data_ready(&c->data, &p->options, &c->plan, error)) &&
	       process_files_prepare(p, error);
}

/* The caller erases it. */
static struct crypto_config
node_crypto(struct cluster *c, const struct process_keys *keys, uint32_t lcore)
{
	struct crypto_config crypto = {
	    .cluster = keys->cluster,
	    .replicas_count = keys->replicas_count,
	    .clients_count = keys->clients_count,
	    .sequencers_count = keys->sequencers_count,
	    .self = keys->self,
	    .slots_count = c->plan.slots_total,
	    .slot_clients = c->slot_clients,
	    .public_keys = keys->public_keys,
	    .team = cluster_team(c, lcore),
	    .signatures = (enum crypto_signatures)c->options->signatures,
	    .counter_cost_ns = c->options->counter_cost_ns,
	};
	memcpy(crypto.secret, keys->own.secret, sizeof(crypto.secret));
	return crypto;
}

/* Erases `crypto`, to which `node` points. */
static bool
node_make(struct process *p, struct node *own, struct node_config *node,
    struct crypto_config *crypto, char *error)
{
	if (p->epoch != NULL) {
		node->resting = p->epoch->replica;
		node->opening = p->epoch->opening;
	}
	/* Ids of large messages must not be a former life's. */
	bool drawn = getrandom(&node->id_seed, sizeof(node->id_seed), 0) == sizeof(node->id_seed);
	if (!drawn)
		snprintf(error, PROGRAM_ERROR_SIZE, "the system gives no random bytes");
	bool opened = node_open(own, node, error) && drawn;
	crypto_erase(crypto, sizeof(*crypto));
	return opened;
}

/* Opens the k-th node. A client node has its workload already. */
static bool
node_start(struct process *p, const struct process_config *config, uint32_t k, char *error)
{
	struct cluster *c = &p->cluster;
	const struct process_keys *keys = &config->keys[k];
	const struct cluster_file *file = &config->program->file;
	struct frame_address addresses[PROCESS_ADDRESSES];
	struct frame_address group = process_group(file);
	struct node_place places[LIMIT_PILLARS];
	if (!pillars_place(p, places, error))
		return false;
	addresses_make(config, keys, node_address(p, k), addresses);
	c->nodes[k].lcore = p->lcore_first + k;
	struct crypto_config crypto = node_crypto(c, keys, c->nodes[k].lcore);
	struct endpoint_config endpoint = {
	    .queue = node_queue(p, k),
	    .pool = c->pool,
	    .envelope_size = c->plan.envelope_size,
	    .replicas_count = keys->replicas_count,
	    .clients_count = keys->clients_count,
	    .sequencers_count = (uint16_t)p->options.sequencers,
	    .self = keys->self,
	    .slots_count = c->plan.slots_total,
	    .slot_clients = c->slot_clients,
	    .addresses = addresses,
	    .clients_unknown = ~0ull,
	    .group = file->has_multicast && keys->replicas_count > 1 ? &group : NULL,
	    .queues_count = (uint16_t)p->rss_queues_count,
	    .pillars_count = c->plan.pillars_count,
	    .parts_max = is_client(config) || p->device != NULL ? 1 + LIMIT_PILLARS : 0,
	    .discovers = p->device != NULL,
	    .instances_count = c->plan.protocol.instances_count,
	    .neighbour = k == 0 ? &p->neighbour : NULL,
	    .routes = p->enrolment.routes,
	    .ring_frames = p->sockets != NULL ? sockets_ring_frames(p->sockets) : 0,
	};
	struct archive_config archive;
	bool peers = !is_client(config) && keys->replicas_count > 1;
	if (!disk_start(p, &archive, error) || (peers && !process_roster_open(p, error)))
		return false;
	archive.forget = (p->roster.roster.record.flags & ROSTER_FORGETS) != 0;
	struct node_config node = {
	    .plan = &c->plan,
	    .options = &p->options,
	    .protocol = config->program->protocol,
	    .crypto = &crypto,
	    .endpoint = &endpoint,
	    .notes = {.clock = config->clock,
		.begin_ns = &c->control.first_ns,
		.who = p->epoch != NULL ? p->epoch->who : NULL,
		.log_type = notes_log_type()},
	    .restarted = p->restarted,
	    .archive = p->options.data != NULL ? &archive : NULL,
	    .enrolment = k == 0 ? &p->enrolment : &p->further_enrolments[k - 1],
	    .workload = c->nodes[k].workload,
	    .slots_count = process_slots_count(&p->options, k),
	    .listen = config->listen,
	    .pillars = c->plan.pillars_count > 0 ? c->pillars : NULL,
	    .places = places,
	};
	return node_make(p, &c->nodes[k], &node, &crypto, error) &&
	       enrolment_start(p, config, k, error);
}

/* ---- All of it ------------------------------------------------------------------------ */

static void
control_start(struct process *p, const struct process_config *config)
{
	struct cluster *c = &p->cluster;
	const struct options *o = &p->options;
	struct control_config control = {
	    .nodes = c->nodes,
	    .nodes_count = c->nodes_count,
	    .loops = c->loops,
	    .loops_count = c->lcores_count,
	    .warm_ns = o->warm_ns,
	    .measure_ns = o->seconds_ns,
	    .drain_ns =
		CONTROL_DRAIN_NS + (o->retry_ns << CLIENT_DOUBLINGS_MAX) + 4 * o->view_timeout_ns,
	    .pool = c->pool,
	    .load = o->app == APP_KV && config->listen == NULL,
	    .listen = config->listen,
	    .quiet = o->quiet,
	    .controlled = o->controlled,
	    .serve = !is_client(config),
	    .pack = o->pack,
	    .enrolment = is_client(config) ? &p->enrolment : NULL,
	    .wait_ns = o->wait_ns,
	    .clock = config->clock,
	    .stop = &c->stop,
	};
	control_init(&c->control, &control);
	process_layout_fill(p, config);
}

bool
process_idle_open(struct process *p, char *error)
{
	if (p->sockets == NULL || (p->options.idle != IDLE_AUTO && p->options.idle != IDLE_SLEEP))
		return true;
	p->idle = idle_open(&p->cluster);
	if (p->idle == NULL) {
		snprintf(error, PROGRAM_ERROR_SIZE, "not enough memory or file descriptors");
		return false;
	}
	for (uint32_t i = 0; i < p->queues_count; i++)
		idle_watch(p->idle, i,
		    (struct idle_queue){sockets_udp(p->sockets, i),
			sockets_readiness(p->sockets, i), &steer_counters(p->steer, i)->handed,
			NULL});
	return true;
}

/* With its data it is the one that it was; without, one that may have lost its memory. */
static bool
data_start(struct process *p, const struct process_config *config, char *error)
{
	struct cluster *c = &p->cluster;
	const struct options *o = &p->options;
	if (o->data == NULL || p->epoch != NULL)
		return true;
	if (!data_open(&c->data, o->data, error))
		return false;
	c->data.member = (struct data_member){
	    .cluster = config->keys->cluster, .life = o->life, .replica = config->keys->self};
	if (!data_fits(&c->data, o, &c->plan, error))
		return false;
	p->restarted &= c->data.made;
	if (!p->restarted || !options_mode_single(o->mode))
		return true;
	snprintf(error, PROGRAM_ERROR_SIZE,
	    "--data %.100s is empty, and this replica has run in life %u: restore the folder, or "
	    "give all nodes a higher --life",
	    o->data, o->life);
	return false;
}

static bool
parts_start(
    struct process *p, const struct process_config *config, struct workload *workload, char *error)
{
	struct cluster *c = &p->cluster;
	struct cluster_config parts = {
	    .clock = config->clock, .idle = program_idle(config->program)};
	c->process = p;
	c->lcores = &config->program->lcores;
	c->nodes_count = process_nodes_count(&p->options);
	c->replicas_count = config->keys->replicas_count;
	c->clients_count = config->keys->clients_count;
	c->observed = UINT32_MAX;
	if (!is_client(config))
		p->options.clients = p->options.slots * config->keys->clients_count;
	plan_start(p, config, workload);
	if (!cluster_parts_open(c, &parts, c->plan.slots_total)) {
		snprintf(error, PROGRAM_ERROR_SIZE, "not enough memory");
		return false;
	}
	if (!cluster_helpers_open(c, parts.idle == LOOP_IDLE_YIELD)) {
		snprintf(error, PROGRAM_ERROR_SIZE, "EAL has no memory for the rings of helpers");
		return false;
	}
	for (uint32_t i = 0; i < c->plan.slots_total; i++)
		c->slot_clients[i] = (uint16_t)(i / p->options.slots);
	return true;
}

static bool
slots_fit(const struct process_config *config, char *error)
{
	const struct options *o = &config->program->options;
	uint32_t nodes = config->keys->clients_count;
	if (o->slots * nodes <= LIMIT_CLIENTS)
		return true;
	snprintf(error, PROGRAM_ERROR_SIZE,
	    "--slots %u for each of %u client nodes are more than %d: give fewer", o->slots, nodes,
	    LIMIT_CLIENTS);
	return false;
}

static void
path_say(struct process *p)
{
	char text[ENROLMENT_TEXT_SIZE];
	if (p->path_mtu == 0)
		return;
	snprintf(text, sizeof(text),
	    "the network beside this port carries frames of --mtu %u, not of %u, and larger ones "
	    "stop it: give all nodes --mtu %u, or have it carry more",
	    p->path_mtu, p->options.mtu, p->path_mtu);
	process_advise(p, text);
}

bool
process_open(struct process *p, const struct process_config *config, char *error)
{
	zero_sparsely(p, sizeof(*p));
	p->options = config->program->options;
	p->restarted = config->restarted;
	p->repeated = config->repeated;
	p->epoch = config->epoch;
	p->cluster.options = &p->options;
	p->cluster.data.file = -1;
	if (!slots_fit(config, error) || !process_layout_choose(p, config, error))
		return false;
	struct workload *workload = workload_start(p, config, 0, error);
	if (workload == NULL)
		return false;
	bool opened = parts_start(p, config, workload, error) && data_start(p, config, error) &&
		      port_start(p, config, error) && pool_start(p, config, error) &&
		      steer_start(p, config, error);
	if (opened) {
		neighbour_start(p, config);
		memory_start(p, config, workload);
	}
	if (opened && is_client(config))
		p->cluster.nodes[0].workload = workload;
	else
		workload_close(workload);
	opened = opened && node_start(p, config, 0, error);
	for (uint32_t k = 1; opened && k < p->cluster.nodes_count; k++) {
		p->cluster.nodes[k].workload = workload_start(p, config, k, error);
		opened = p->cluster.nodes[k].workload != NULL && node_start(p, config, k, error);
	}
	opened = opened && (p->options.data == NULL || disk_ready(p, error));
	if (opened) {
		control_start(p, config);
		path_say(p);
	}
	return opened && (config->shared || process_idle_open(p, error));
}

uint32_t
process_close(struct process *p)
{
	struct cluster *c = &p->cluster;
	process_roster_close(p);
	if (p->epoch != NULL && p->epoch->replica != NULL && c->nodes != NULL) {
		node_replica_rest(&c->nodes[0], &p->epoch->digester);
		c->disks[p->options.index] = NULL;
	}
	cluster_close(c);
	for (uint32_t k = 0; k < PROCESS_NODES_MAX; k++) {
		if (p->begun[k].former != NULL)
			client_close(p->begun[k].former);
		free(p->begun[k].former);
		enrol_guest_close(p->further_enrolments[k].guest);
	}
	enrol_host_close(p->enrolment.host);
	enrol_guest_close(p->enrolment.guest);
	enrol_peers_close(p->watch.peers);
	for (uint32_t k = 0; k < LIMIT_PILLARS; k++)
		enrolment_lane_close(&p->lanes[k]);
	steer_close(p->steer);
	device_close(p->device);
	sockets_close(p->sockets);
	idle_close(p->idle);
	/* The driver has given back what it was sending. */
	return c->pool == NULL ? 0 : cluster_buffers_missing(c);
}

void
process_advise(struct process *p, const char *text)
{
	snprintf(p->advice, sizeof(p->advice), "%s", text);
	notes_say(&p->cluster.nodes[0].notes, text);
}

const char *
process_port_text(const struct process *p)
{
	return p->sockets != NULL ? sockets_text(p->sockets) : device_text(p->device);
}

bool
process_lost(const struct process *p)
{
	const struct roster *r = &p->roster.roster;
	return r->lost || (r->phase == ROSTER_OUTDATED && (r->record.flags & ROSTER_EMPTY));
}
