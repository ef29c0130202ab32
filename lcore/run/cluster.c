/* SPDX-License-Identifier: Apache-2.0 */
/* See cluster.h. */
#include "lcore/run/cluster.h"

#include <errno.h>
#include <rte_cycles.h>
#include <rte_errno.h>
#include <rte_launch.h>
#include <rte_lcore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "crypto/key_tables.h"
#include "crypto/keys.h"
#include "engine/api/client_slots.h"
#include "engine/api/timestamps.h"
#include "lcore/host/data_lost.h"
#include "lcore/host/data_starts.h"
#include "lcore/host/disk.h"
#include "lcore/host/nonce.h"
#include "lcore/host/pages.h"
#include "lcore/node/store_ops.h"
#include "lcore/run/cluster_audit.h"
#include "lcore/run/guests.h"
#include "lcore/run/idle.h"
#include "lcore/run/layout.h"
#include "lcore/run/owner.h"
#include "lcore/run/power.h"

enum { ERROR_SIZE = 256, ADDRESSES_MAX = LIMIT_NODES };

static bool
workloads_open(struct cluster *c, char *error)
{
	for (uint16_t i = 0; i < c->clients_count; i++) {
		struct workload_config config = plan_workload(c->options, i, c->clients_count);
		struct node *node = &c->nodes[c->replicas_count + i];
		node->workload = workload_open(&config, error);
		if (node->workload == NULL)
			return false;
	}
	return true;
}

static struct port_queue
queue_of(const struct cluster *c, const struct cluster_config *config, uint32_t node, uint32_t part)
{
	struct port_queue queue = fabric_queue(c->fabric, node, part);
	return config->tap == NULL ? queue : config->tap(config->tap_self, node, queue);
}

/* Where the replica's pillars are; `places` has room for LIMIT_PILLARS. */
static void
pillars_place(struct cluster *c, const struct cluster_config *config, uint32_t replica,
    struct node_place *places)
{
	for (uint32_t k = 0; k < c->options->pillars; k++) {
		uint32_t lcore = c->placement.pillars[replica][k];
		places[k] = (struct node_place){
		    .queue = queue_of(c, config, replica, 1 + k),
		    .team = cluster_team(c, lcore),
		    .lcore = lcore,
		};
	}
}

static void
loops_fill(struct cluster *c, struct node *node)
{
	loop_add(&c->loops[node->lcore], node_poll, node);
	for (uint32_t k = 0; k < node->pillars_count; k++)
		loop_add(&c->loops[node->pillars[k].lcore], node_poll, &node->pillars[k]);
}

/* Sequencers that have keys: behind all other nodes. */
static uint32_t
sequencers_keyed(const struct cluster *c)
{
	return c->options->mode->sequencer_keyed ? c->options->sequencers : 0;
}

static bool
keys_make(struct cluster *c, struct key_pair *pairs, uint8_t public_keys[][CRYPTO_PUBLIC_SIZE],
    char *error)
{
	bool kept = c->options->data != NULL;
	uint32_t count = c->nodes_count + c->guests_count + sequencers_keyed(c);
	if (kept && !data_keys(&c->data, pairs, count, error))
		return false;
	for (uint32_t i = 0; i < count; i++) {
		if (!kept && keys_generate(&pairs[i]) != 0) {
			snprintf(error, ERROR_SIZE, "the system gives no random bytes for keys");
			return false;
		}
		memcpy(public_keys[i], pairs[i].public33, CRYPTO_PUBLIC_SIZE);
	}
	return true;
}

/* Of node i, whose secret is copied. */
static struct crypto_config
node_crypto(struct cluster *c, uint32_t i, const struct key_pair *pair,
    const uint8_t (*public_keys)[CRYPTO_PUBLIC_SIZE])
{
	struct crypto_config crypto = {
	    .cluster = c->plan.protocol.cluster,
	    .replicas_count = c->replicas_count,
	    .clients_count = (uint16_t)(c->clients_count + c->guests_count),
	    .sequencers_count = (uint16_t)sequencers_keyed(c),
	    .self = (uint16_t)i,
	    .slots_count = layout_slots_total(c),
	    .slot_clients = c->slot_clients,
	    .public_keys = public_keys,
	    .team =
		cluster_team(c, i < c->nodes_count ? layout_node_lcore(c, i) : c->sequencers_lcore),
	    .signatures = (enum crypto_signatures)c->options->signatures,
	    .counter_cost_ns = c->options->counter_cost_ns,
	};
	memcpy(crypto.secret, pair->secret, sizeof(crypto.secret));
	return crypto;
}

/* Of node i, or of all guests, whose queue is the caller's to set. */
static struct endpoint_config
node_endpoint(const struct cluster *c, uint32_t i, const struct frame_address *addresses)
{
	/* A copy for each receiver is cheaper for the small messages of a benchmark. */
	bool shares_frames = i < c->replicas_count && options_fit_on_demand(c->options);
	return (struct endpoint_config){
	    .pool = c->pool,
	    .envelope_size = c->plan.envelope_size,
	    .replicas_count = c->replicas_count,
	    .clients_count = (uint16_t)(c->clients_count + c->guests_count),
	    .sequencers_count = (uint16_t)c->options->sequencers,
	    .self = (uint16_t)i,
	    .slots_count = layout_slots_total(c),
	    .slot_clients = c->slot_clients,
	    .addresses = addresses,
	    .group = shares_frames ? &layout_group_address : NULL,
	    .uniform = c->guests_count == 0,
	    .lossless =
		c->options->network == NULL && c->options->drop <= 0 && c->guests_count == 0,
	    .near = c->options->network == NULL,
	    .ring_frames = options_service(c->options) ? 0 : c->plan.ring_size / 8 * 7,
	    .queues_count = (uint16_t)(1 + c->plan.pillars_count),
	    .pillars_count = c->plan.pillars_count,
	    .instances_count = c->plan.protocol.instances_count,
	};
}

static bool
sequencers_open(struct cluster *c, const struct cluster_config *config,
    const struct frame_address *addresses, const struct key_pair *pairs,
    const uint8_t (*public_keys)[CRYPTO_PUBLIC_SIZE], char *error)
{
	uint32_t count = c->options->sequencers;
	c->sequencers = count > 0 ? calloc(count, sizeof(*c->sequencers)) : NULL;
	for (uint32_t i = 0; i < count; i++) {
		struct endpoint_config endpoint =
		    node_endpoint(c, layout_sequencer_node(c, i), addresses);
		endpoint.queue = fabric_queue(c->fabric, layout_sequencer_port(c, i), 0);
		endpoint.group = &layout_group_address;
		uint32_t node = layout_sequencer_node(c, i);
		struct crypto_config crypto = {0};
		if (sequencers_keyed(c) > 0)
			crypto = node_crypto(c, node, &pairs[node], public_keys);
		struct sequencer_config sequencer = {
		    .plan = &c->plan,
		    .protocol = config->protocol,
		    .index = i,
		    .endpoint = &endpoint,
		    .crypto = sequencers_keyed(c) > 0 ? &crypto : NULL,
		    .notes =
			{
			    .clock = config->clock,
			    .begin_ns = &c->control.first_ns,
			    .log_type = notes_log_type(),
			},
		};
		snprintf(error, ERROR_SIZE, "not enough memory for sequencers");
		bool opened =
		    c->sequencers != NULL && sequencer_open(&c->sequencers[i], &sequencer, error);
		crypto_erase(&crypto, sizeof(crypto));
		if (!opened)
			return false;
		loop_add(&c->loops[c->sequencers_lcore], sequencer_poll, &c->sequencers[i]);
	}
	return true;
}

/* Programs of this machine: on the lcore of the client node. */
static bool
guests_add(struct cluster *c, const struct cluster_config *config, const struct key_pair *pairs,
    const uint8_t (*public_keys)[CRYPTO_PUBLIC_SIZE], const struct frame_address *addresses,
    char *error)
{
	struct crypto_config replicas[LIMIT_REPLICAS];
	struct endpoint_config endpoint = node_endpoint(c, c->nodes_count, addresses);
	const struct guests_config guests = {c, &endpoint, replicas, pairs};
	struct loop *loop = &c->loops[layout_node_lcore(c, c->replicas_count)];
	endpoint.queue = fabric_queue(c->fabric, c->nodes_count, 0);
	for (uint32_t i = 0; i < c->replicas_count; i++)
		replicas[i] = node_crypto(c, i, &pairs[i], public_keys);
	bool opened = guests_open(&guests, error);
	crypto_erase(replicas, sizeof(replicas));
	if (!opened)
		return false;
	loop_add(loop, gateway_poll, c->gateway);
	return front_end_ops.wakes(config->listen, gateway_fd(c->gateway));
}

/* Whatever needs keys beside replicas and client nodes. */
static bool
others_open(struct cluster *c, const struct cluster_config *config,
    const struct frame_address *addresses, const struct key_pair *pairs,
    const uint8_t (*public_keys)[CRYPTO_PUBLIC_SIZE], char *error)
{
	lending_ops.admit(pairs, public_keys, c->nodes_count + c->guests_count);
	return sequencers_open(c, config, addresses, pairs, public_keys, error) &&
	       (c->guests_count == 0 ||
		   guests_add(c, config, pairs, public_keys, addresses, error));
}

/* Clients go on above what they asked in former runs, executed or not. */
static void
timestamps_resume(struct cluster *c)
{
	uint64_t first = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++) {
		uint64_t used = node_timestamp_highest(&c->nodes[i], 0, c->options->clients);
		first = used > first ? used : first;
	}
	c->plan.protocol.timestamp_first = timestamps_next(first, nonce_draw());
}

static bool
restarts(const struct options *options)
{
	return net_scenario_count(options->scenario, NET_RESTART) > 0;
}

static struct listen *
listen_of(const struct cluster *c, const struct cluster_config *config, uint32_t node)
{
	bool listens = config->listen != NULL && node >= c->replicas_count;
	return listens ? front_end_ops.at(config->listen, node - c->replicas_count) : NULL;
}

static bool
nodes_open(struct cluster *c, const struct cluster_config *config, char *error)
{
	struct frame_address addresses[ADDRESSES_MAX];
	struct key_pair pairs[ADDRESSES_MAX];
	uint8_t public_keys[ADDRESSES_MAX][CRYPTO_PUBLIC_SIZE];
	const uint8_t(*publics)[CRYPTO_PUBLIC_SIZE] =
	    (const uint8_t(*)[CRYPTO_PUBLIC_SIZE])public_keys;
	layout_addresses(c, addresses);
	if (!layout_network_open(c, config->clock, addresses, error))
		return false;
	if (!keys_make(c, pairs, public_keys, error))
		return false;
	/* Programs reckon the number from the keys. */
	if (c->guests_count > 0)
		c->plan.protocol.cluster = c->plan.executor.scope.cluster =
		    guests_cluster(c, pairs);
	bool opened = true;
	int log_type = notes_log_type();
	for (uint32_t i = 0; opened && i < c->nodes_count; i++) {
		struct crypto_config crypto = node_crypto(c, i, &pairs[i], publics);
		struct endpoint_config endpoint = node_endpoint(c, i, addresses);
		endpoint.queue = queue_of(c, config, i, 0);
		struct archive_config archive;
		bool kept = c->options->data != NULL && i < c->replicas_count;
		if (kept) {
			c->disks[i] = data_disk(&c->data, &c->plan, (uint16_t)i, &archive, error);
			opened = c->disks[i] != NULL;
		}
		if (!opened)
			break;
		if (c->options->data != NULL && i == c->replicas_count)
			timestamps_resume(c);
		struct node_place places[LIMIT_PILLARS];
		bool spread = i < c->replicas_count && c->plan.pillars_count > 0;
		if (spread)
			pillars_place(c, config, i, places);
		struct node_config node = {
		    .plan = &c->plan,
		    .options = c->options,
		    .protocol = config->protocol,
		    .crypto = &crypto,
		    .endpoint = &endpoint,
		    .notes =
			{
			    .clock = config->clock,
			    .begin_ns = &c->control.first_ns,
			    .log_type = log_type,
			},
		    .spare = restarts(c->options) && !kept,
		    .workload = c->nodes[i].workload,
		    .listen = listen_of(c, config, i),
		    .pillars = spread ? &c->pillars[i * c->plan.pillars_count] : NULL,
		    .places = places,
		    .observer = i == c->observed ? recorder_log_observer(c->log) : NULL,
		    .archive = kept ? &archive : NULL,
		};
		memcpy(&node.id_seed, pairs[i].secret, sizeof(node.id_seed));
		memcpy(&node.id_seed_spare, pairs[i].secret + sizeof(node.id_seed),
		    sizeof(node.id_seed_spare));
		c->nodes[i].lcore = layout_node_lcore(c, i);
		owner_attach(c, &c->nodes[i]);
		opened = node_open(&c->nodes[i], &node, error);
		crypto_erase(&crypto, sizeof(crypto));
		loops_fill(c, &c->nodes[i]);
	}
	opened = opened && others_open(c, config, addresses, pairs, publics, error);
	crypto_erase(pairs, sizeof(pairs));
	return opened;
}

static replica_set
replicas_lost(const struct cluster *c)
{
	replica_set lost = 0;
	for (uint32_t i = 0; i < c->replicas_count; i++)
		lost |= (replica_set)replica_is_lost(c->nodes[i].replica) << i;
	return lost;
}

static bool
disks_ready(struct cluster *c, char *error)
{
	struct data *d = &c->data;
	replica_set lost = replicas_lost(c);
	uint64_t starts = 0;
	bool ready = data_suffices(d, &c->plan, lost, error) &&
		     data_starts_agree(d->folder, c->replicas_count, lost, &starts, error) &&
		     data_ready(d, c->options, &c->plan, error) &&
		     data_starts_raise(d->folder, c->replicas_count, starts, error);
	for (uint16_t i = 0; ready && i < c->replicas_count; i++)
		ready = data_prepare(d, i, &c->nodes[i].replica->archive, error);
	return ready;
}

/* The largest operation and answer that any client node's workload has. */
static void
plan_set(struct cluster *c, const struct cluster_config *config)
{
	struct plan_input input = {
	    .options = c->options,
	    .protocol = config->protocol,
	    .protocol_index = config->protocol_index,
	    .client_nodes_count = (uint16_t)(c->clients_count + c->guests_count),
	    .service = options_service(c->options),
	    .paces = true,
	    .slots_total = layout_slots_total(c),
	    .slots_stride = c->guests_count > 0 ? c->options->clients : 0,
	};
	for (uint32_t i = c->replicas_count; i < c->nodes_count; i++) {
		uint32_t op_size = workload_op_size_max(c->nodes[i].workload);
		uint32_t result_size = workload_result_size_max(c->nodes[i].workload);
		input.op_size_max = op_size > input.op_size_max ? op_size : input.op_size_max;
		if (result_size > input.result_size_max)
			input.result_size_max = result_size;
	}
	plan_make(&c->plan, &input);
	c->sizes = input;
	c->pool_count = cluster_buffers_count(c, c->plan.message_size_max > 0);
}

static void
memory_set(struct cluster *c, const struct cluster_config *config)
{
	struct replica_config replica = {
	    .shard = plan_shard(&c->plan, config->protocol, 1),
	    .executor = c->plan.executor,
	    .pillars_count = c->plan.pillars_count,
	    .archive = c->plan.archive,
	};
	uint64_t size = replica_memory(&replica) + node_pillars_memory(&c->plan, config->protocol);
	memory_plan_add(
	    &c->memory, (struct memory_term){"replicas",
			    "each: log and window, sessions, application, large messages",
			    c->replicas_count, size});
	memory_plan_add(&c->memory,
	    (struct memory_term){"signature tables", "the generator's and each node's key's", 1,
		key_tables_memory(c->nodes_count)});
	memory_plan_add(
	    &c->memory, node_transports_term(&c->plan, config->protocol,
			    c->nodes_count + (uint32_t)c->replicas_count * c->plan.pillars_count +
				c->options->sequencers));
	if (restarts(c->options) || c->options->power_cut_ns > 0) {
		memory_plan_add(
		    &c->memory, (struct memory_term){"spare replicas",
				    "one for each that may start anew", c->replicas_count, size});
	}
	for (uint16_t i = 0; i < c->clients_count; i++) {
		struct protocol_config protocol = c->plan.protocol;
		protocol.slots_count = plan_slots_count(&c->plan, c->options, i);
		struct client_config client = {
		    .shard = plan_shard(&c->plan, config->protocol, 0),
		    .workload = c->nodes[c->replicas_count + i].workload,
		};
		client.shard.protocol = &protocol;
		if (config->listen != NULL) {
			memory_plan_add(
			    &c->memory, front_end_ops.memory_term(c->options, &client.shard));
			continue;
		}
		memory_plan_add(&c->memory,
		    (struct memory_term){"client node",
			"its slots, their operations, its workload, large messages", 1,
			client_memory(&client) + workload_memory_size(client.workload)});
	}
}

/*
 * --idle auto: an lcore that polls gives way to others' work. One that yields does already,
 * to the lcores that share its CPU, and soonest.
 */
static bool
gives_way(const struct cluster *c, enum loop_idle idle)
{
	return c->options->idle == IDLE_AUTO && idle == LOOP_IDLE_POLL;
}

static struct node *
nodes_allocate(uint32_t count)
{
	struct node *nodes = aligned_alloc(alignof(struct node), count * sizeof(*nodes));
	return nodes != NULL ? memset(nodes, 0, count * sizeof(*nodes)) : NULL;
}

bool
cluster_parts_open(struct cluster *c, const struct cluster_config *config, uint32_t slots_count)
{
	c->loops = calloc(c->lcores_count, sizeof(*c->loops));
	c->nodes = nodes_allocate(c->nodes_count);
	c->pillars = nodes_allocate(c->replicas_count * c->options->pillars + 1);
	c->slot_clients = calloc(slots_count, sizeof(*c->slot_clients));
	if (c->pillars == NULL || c->loops == NULL || c->nodes == NULL || c->slot_clients == NULL)
		return false;
	for (uint32_t i = 0; i < c->lcores_count; i++) {
		c->loops[i].clock = config->clock;
		c->loops[i].stop = &c->stop;
		c->loops[i].idle = config->idle;
		c->loops[i].gives_way = gives_way(c, config->idle);
	}
	return true;
}

static bool
loops_open(struct cluster *c, const struct cluster_config *config)
{
	if (!cluster_parts_open(c, config, layout_slots_total(c)))
		return false;
	uint32_t per_node = (c->options->clients + c->clients_count - 1) / c->clients_count;
	for (uint32_t i = 0; i < layout_slots_total(c); i++)
		c->slot_clients[i] = (uint16_t)(i / per_node);
	return true;
}

static uint64_t
recorder_time(void *context)
{
	return clock_ns(context, rte_rdtsc());
}

/* Replica 0; where some crash, the last one that is not named, for the first ones lead first. */
static uint32_t
observed_replica(const struct cluster *c)
{
	const struct net_scenario *s = c->options->scenario;
	if (net_scenario_count(s, NET_CRASH) == 0)
		return 0;
	for (uint32_t replica = c->replicas_count - 1u; replica > 0; replica--) {
		uint32_t region = NET_REGION_FIRST + net_scenario_region(s, replica, 0);
		bool named = false;
		for (uint32_t i = 0; i < s->count; i++) {
			const struct net_command *k = &s->events[i].command;
			named |= k->verb == NET_CRASH && (k->from == replica || k->from == region);
		}
		if (!named)
			return replica;
	}
	return 0;
}

/* --history: each client node's workload is watched, and the order of one replica. */
static bool
recorders_open(struct cluster *c, const struct cluster_config *config)
{
	c->observed = UINT32_MAX;
	if (c->options->history == NULL)
		return true;
	c->observed = observed_replica(c);
	c->log = recorder_log_open(&c->plan.executor.scope, c->options->clients);
	if (c->log == NULL)
		return false;
	if (c->plan.protocol.reads)
		recorder_log_reads_apart(c->log);
	for (uint32_t i = 0; i < c->clients_count; i++) {
		struct node *node = &c->nodes[c->replicas_count + i];
		c->recorders[i] =
		    recorder_open(node->workload, recorder_time, (void *)(uintptr_t)config->clock);
		if (c->recorders[i] == NULL)
			return false;
		node->workload = recorder_workload(c->recorders[i]);
	}
	return true;
}

/*
 * Clients that lost much ask seldom, and somebody may have to notice the killed
 * leader, and its successor, first.
 */
static uint64_t
drain_ns(const struct options *options)
{
	enum { TIMEOUTS = 4 };
	uint64_t asked_ns = options->retry_ns << CLIENT_DOUBLINGS_MAX;
	uint64_t noticed_ns = TIMEOUTS * options->view_timeout_ns;
	bool fault =
	    options->network != NULL || options->kill_leader_ns > 0 || options->power_cut_ns > 0;
	return CONTROL_DRAIN_NS + asked_ns + (fault ? noticed_ns : 0);
}

/* Of a replica, during the measurement; 0: there is none. */
static uint64_t
first_crash_ns(const struct net_scenario *s)
{
	for (uint32_t i = 0; s != NULL && i < s->count; i++) {
		uint32_t target = s->events[i].command.from;
		bool replica = target < s->names.count
				   ? net_names_role(&s->names, target) == NET_ROLE_REPLICA
				   : target != NET_CLIENTS;
		if (s->events[i].command.verb == NET_CRASH && s->events[i].at_ns > 0 && replica)
			return s->events[i].at_ns;
	}
	return 0;
}

static struct crash_config
crash_config(struct cluster *c)
{
	uint64_t power_ns = c->options->power_cut_ns;
	const struct protocol_config *p = &c->plan.protocol;
	return (struct crash_config){
	    .nodes = c->nodes,
	    .replicas_count = c->replicas_count,
	    .nodes_count = c->nodes_count,
	    .kill_ns = power_ns > 0 ? power_ns : first_crash_ns(c->options->scenario),
	    .disks = c->options->data != NULL ? c->disks : NULL,
	    .all = power_ns > 0,
	    .sequencers = c->sequencers,
	    .sequencers_count = c->options->sequencers,
	    .behind_max = (uint64_t)p->checkpoint_interval * p->instances_count,
	};
}

/*
 * Where nobody is set apart as a helper, lcores help each other in their idle moments:
 * not where they share CPUs, for there a helper may be put off in the midst of a job.
 */
bool
cluster_helpers_open(struct cluster *c, bool yields)
{
	struct helpers_config config = {
	    .callers_count = c->lcores_count - c->helpers_count,
	    .helpers_count = c->helpers_count,
	    .yields = yields,
	    .gives_way = gives_way(c, yields ? LOOP_IDLE_YIELD : LOOP_IDLE_POLL),
	};
	if (c->helpers_count == 0) {
		if (yields || c->lcores_count == 1 || cluster_on_demand(c) ||
		    options_given(c->options, OPTION_HELPERS))
			return true;
		config.mutual = true;
		config.helpers_count = config.callers_count;
	}
	memory_plan_add(
	    &c->memory, (struct memory_term){"helpers", "a ring from each lcore to each helper", 1,
			    helpers_memory(&config)});
	c->helpers = helpers_open(&config);
	if (c->helpers == NULL)
		return false;
	for (uint32_t i = 0; config.mutual && i < config.callers_count; i++)
		loop_set_aside(&c->loops[i], helpers_poll, helpers_end(c->helpers, i));
	for (uint32_t i = 0; i < c->helpers_count; i++)
		loop_add(
		    &c->loops[config.callers_count + i], helpers_poll, helpers_end(c->helpers, i));
	return true;
}

const struct crypto_team *
cluster_team(struct cluster *c, uint32_t lcore)
{
	return c->helpers == NULL ? NULL : helpers_team(c->helpers, lcore);
}

static bool
nodes_place(struct cluster *c, char *error)
{
	if (c->helpers_count >= c->lcores_count) {
		snprintf(error, ERROR_SIZE,
		    "--helpers %u need more lcores than there are (%u): give EAL more with -l",
		    c->helpers_count, c->lcores_count);
		return false;
	}
	layout_divide(c);
	uint32_t sites = net_scenario_client_sites(c->options->scenario);
	if (c->clients_count < sites) {
		snprintf(error, ERROR_SIZE, "--network places clients in %u regions: give %s %u",
		    sites, options_service(c->options) ? "--front-ends" : "--clients a multiple of",
		    sites);
		return false;
	}
	if (c->clients_count >= c->options->front_ends)
		return true;
	snprintf(error, ERROR_SIZE,
	    "--front-ends %u need an lcore and a share of --clients each: give fewer, or EAL more "
	    "lcores with -l",
	    c->options->front_ends);
	return false;
}

static bool
control_open(struct cluster *c, const struct cluster_config *config)
{
	struct control_config control = {
	    .nodes = c->nodes,
	    .nodes_count = c->nodes_count,
	    .loops = c->loops,
	    .loops_count = c->lcores_count,
	    .warm_ns = c->options->warm_ns,
	    .measure_ns = c->options->seconds_ns,
	    .drain_ns = drain_ns(c->options),
	    .crash = crash_config(c),
	    .pool = c->pool,
	    .load = c->options->app == APP_KV && config->listen == NULL,
	    .listen = config->listen,
	    .quiet = c->options->quiet,
	    .clock = config->clock,
	    .stop = &c->stop,
	};
	control_init(&c->control, &control);
	loop_add(&c->loops[0], control_poll, &c->control);
	const struct events_config events = {
	    .model = layout_model(c),
	    .transit = fabric_transit(c->fabric),
	    .crash = &c->control.crash,
	};
	return events.model.scenario == NULL || events_open(&c->control.events, &events);
}

/* All work of a service on one lcore wakes it, except frames that a modelled network delays. */
static bool
wakes_for_all_work(const struct cluster *c)
{
	return cluster_on_demand(c) ||
	       (c->lcores_count == 1 && c->loops[0].wait != NULL && c->options->network == NULL);
}

bool
cluster_open(struct cluster *c, const struct cluster_config *config, char *error)
{
	*c = (struct cluster){
	    .options = config->options,
	    .lcores = config->lcores,
	    .lcores_count = config->lcores->count,
	    .helpers_count = config->options->helpers,
	    .replicas_count = (uint16_t)config->options->replicas,
	    .data.file = -1,
	};
	if (!nodes_place(c, error))
		return false;
	if (!loops_open(c, config)) {
		snprintf(error, ERROR_SIZE, "not enough memory for %u nodes", c->nodes_count);
		return false;
	}
	if (!cluster_helpers_open(c, config->idle == LOOP_IDLE_YIELD)) {
		snprintf(error, ERROR_SIZE, "EAL has no memory for the rings of %u helpers",
		    c->helpers_count);
		return false;
	}
	if (!workloads_open(c, error))
		return false;
	plan_set(c, config);
	if (c->options->data != NULL && !(data_open(&c->data, c->options->data, error) &&
					    data_fits(&c->data, c->options, &c->plan, error)))
		return false;
	memory_set(c, config);
	if (!recorders_open(c, config)) {
		snprintf(error, ERROR_SIZE, "not enough memory to record a history");
		return false;
	}
	if (!nodes_open(c, config, error) || (c->options->data != NULL && !disks_ready(c, error)))
		return false;
	if (!control_open(c, config)) {
		snprintf(error, ERROR_SIZE, "not enough memory for the scenario");
		return false;
	}
	for (uint32_t i = 0; config->listen != NULL && i < c->clients_count; i++)
		front_end_ops.attach(
		    front_end_ops.at(config->listen, i), c, c->nodes[c->replicas_count + i].lcore);
	if (!cluster_audit_open(c) || (wakes_for_all_work(c) && (c->idle = idle_open(c)) == NULL)) {
		snprintf(error, ERROR_SIZE, "not enough memory or file descriptors");
		return false;
	}
	return true;
}

/* Their slots have room for far more than the usual batch, which large pages would make resident.
 */
static bool
logs_are_sparse(const struct options *o)
{
	enum { FAR_NS = 10000000 }; /* from this round trip on, the default --batch grows */
	return o->workload == WORKLOAD_STORE || o->pack > 1 || o->batch_mib > 1 ||
	       o->round_trip_ns >= FAR_NS;
}

void
cluster_run(struct cluster *c)
{
	if (logs_are_sparse(c->options))
		pages_enlarge_advised();
	else
		pages_enlarge();
	cluster_resume(c);
}

void
cluster_resume(struct cluster *c)
{
	for (uint32_t i = 1; i < c->lcores_count && !cluster_on_demand(c); i++)
		rte_eal_remote_launch(loop_run, &c->loops[i], c->lcores->list[i].lcore);
	loop_run(&c->loops[0]);
	if (cluster_on_demand(c))
		standby_park(&c->standby);
	rte_eal_mp_wait_lcore();
	power_end(c);
	crash_end(&c->control.crash, c->control.last.at_ns);
}

void
cluster_close(struct cluster *c)
{
	cluster_audit_close(c);
	for (uint32_t i = 0; c->nodes != NULL && i < c->nodes_count; i++)
		node_close(&c->nodes[i]);
	for (uint32_t i = 0; c->sequencers != NULL && i < c->options->sequencers; i++)
		sequencer_close(&c->sequencers[i]);
	free(c->sequencers);
	c->sequencers = NULL;
	gateway_close(c->gateway);
	c->gateway = NULL;
	helpers_close(c->helpers);
	c->helpers = NULL;
	events_close(&c->control.events);
	fabric_close(c->fabric);
	c->fabric = NULL;
	free(c->nodes);
	c->nodes = NULL;
	free(c->pillars);
	c->pillars = NULL;
	free(c->loops);
	c->loops = NULL;
	recorder_log_close(c->log);
	c->log = NULL;
	for (uint32_t i = 0; i < c->replicas_count; i++)
		disk_close(c->disks[i]);
	idle_close(c->idle);
	c->idle = NULL;
	if (c->options->data != NULL)
		data_close(&c->data);
	free(c->slot_clients);
	c->slot_clients = NULL;
}

uint32_t
cluster_buffers_missing(struct cluster *c)
{
	return c->pool == NULL ? 0 : c->pool_count - rte_mempool_avail_count(c->pool);
}
