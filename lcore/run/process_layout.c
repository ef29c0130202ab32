/* SPDX-License-Identifier: Apache-2.0 */
/* What each lcore of a process does, and how that is told to the user. See process.h. */
#include <stdio.h>

#include "config/cores.h"
#include "lcore/node/store_ops.h"
#include "lcore/run/process.h"

enum {
	/* With fewer queues, one serves all pillars instead. */
	QUEUES_MIN = 3,
	REMEDY_SIZE = 160,
};

static bool
lcores_fit(const struct process_config *config, char *error)
{
	const struct options *o = &config->program->options;
	uint32_t count = config->program->lcores.count;
	uint32_t ends = RTE_MAX(steer_ends(o->queues, o->pillars), o->client_nodes);
	if (ends + o->helpers <= count)
		return true;
	if (o->pillars > 0)
		snprintf(error, PROGRAM_ERROR_SIZE,
		    "--pillars %u (with the executor %u) and --helpers %u need as many lcores, "
		    "there are %u: give EAL more with -l",
		    o->pillars, ends, o->helpers, count);
	else
		snprintf(error, PROGRAM_ERROR_SIZE,
		    "--%s %u and --helpers %u need as many lcores, there are %u: give EAL more "
		    "with -l",
		    o->client_nodes > 1 ? "client-nodes" : "queues", ends, o->helpers, count);
	return false;
}

static uint32_t
nic_queues_max(const struct process_config *config)
{
	struct device_config device = {.port = config->program->options.port};
	struct rte_ether_addr mac;
	if (config->keys->self < config->keys->replicas_count) {
		memcpy(&mac, config->program->file.replicas[config->keys->self].mac, sizeof(mac));
		device.mac = &mac;
	}
	return device_queues_max(&device);
}

/* The lcores that do not merely sign. */
static uint32_t
workers_count_of(const struct process *p)
{
	return p->options.client_nodes > 1 ? p->lcore_first + p->options.client_nodes
					   : p->ends_count;
}

bool
process_layout_choose(struct process *p, const struct process_config *config, char *error)
{
	struct options *o = &p->options;
	struct cluster *c = &p->cluster;
	uint32_t count = config->program->lcores.count;
	if (!lcores_fit(config, error))
		return false;
	uint32_t queues_max = config->program->file.has_hosts ? 0 : nic_queues_max(config);
	if (queues_max >= QUEUES_MIN && queues_max < o->queues)
		cores_pillars_choose(o, queues_max);
	else if (o->pillars == 1 && queues_max < 2 && !config->program->file.has_hosts)
		cores_pillars_choose(o, 1);
	p->ends_count = process_ends_count(o);
	p->lcore_first = o->client_nodes > 1 && o->client_nodes + o->helpers < count;
	uint32_t workers_count = workers_count_of(p) + config->lcores_lent;
	if (!options_given(o, OPTION_HELPERS))
		o->helpers = count - RTE_MIN(count, workers_count);
	c->helpers_count = o->helpers;
	c->lcores_count = workers_count + c->helpers_count;
	return true;
}

void
process_layout_fill(struct process *p, const struct process_config *config)
{
	struct cluster *c = &p->cluster;
	for (struct node *node = c->nodes; node < c->nodes + c->nodes_count; node++) {
		loop_add(&c->loops[node->lcore], node_poll, node);
		if (c->nodes_count > 1)
			loop_add(&c->loops[node->lcore], enrolment_publish, node->enrolment);
	}
	loop_add(&c->loops[0], control_poll, &c->control);
	if (p->epoch == NULL)
		process_reach_start(p, &config->program->file);
	for (uint32_t i = 0; p->device != NULL && i < p->queues_count; i++)
		loop_add(&c->loops[i], device_queue_poll, device_queue(p->device, i).self);
	if (p->queues_count < p->ends_count)
		loop_add(&c->loops[0], c->nodes_count > 1 ? steer_forward : steer_flush, p->steer);
	if (p->router.gateway.ip != 0)
		loop_add(&c->loops[0], router_poll, &p->router);
	if (config->listen != NULL)
		front_end_ops.attach(config->listen, c, 0);
	for (uint32_t k = 0; k < c->nodes[0].pillars_count; k++)
		loop_add(&c->loops[1 + k], node_poll, &c->pillars[k]);
	for (uint32_t i = 1 + c->nodes[0].pillars_count; i < p->queues_count; i++)
		loop_add(&c->loops[i], steer_task, steer_end(p->steer, i));
}

/* The lcores with the indexes from `first` up to, but not including, `end`. */
static uint64_t
span(uint32_t first, uint32_t end)
{
	return end > first ? UINT64_MAX >> (64 - (end - first)) << first : 0;
}

static void
role_print(const struct process *p, const char *role, uint64_t mask)
{
	char names[LAUNCH_NAMES_SIZE];
	if (mask != 0)
		(void)printf("%s on %s", role, launch_lcores_name(p->cluster.lcores, mask, names));
}

static const char *
idle_remedy(const struct process *p, const struct program_state *program, char *text)
{
	const struct options *o = &p->options;
	uint32_t count = program->lcores.count;
	if (!p->cluster.nodes[0].is_replica && p->device != NULL && o->listen == NULL)
		return "a client node uses one, unless it signs; give more --client-nodes";
	if (!p->cluster.nodes[0].is_replica)
		return "a client node uses one, unless it signs; run more nodes, each with its own "
		       "--index";
	if (options_given(o, OPTION_PILLARS) || options_given(o, OPTION_HELPERS) ||
	    options_given(o, OPTION_QUEUES))
		return "leave --pillars, --queues and --helpers out, or give fewer lcores";
	if (o->pillars > 0 && o->pillars < program->options.pillars)
		(void)snprintf(text, REMEDY_SIZE,
		    "the port has only %u queues; give it more, or give fewer lcores",
		    p->queues_count);
	else if (!cores_mode_shards(o))
		(void)snprintf(text, REMEDY_SIZE,
		    "%s%s orders on one lcore; give fewer, or take a mode with instances (--modes)",
		    o->mode->name,
		    o->tentative      ? " --tentative"
		    : o->data != NULL ? " --data"
				      : "");
	else if (cores_instances(o, count) >
		 RTE_MAX(o->instances, cores_instances_of_file(o, count)))
		(void)snprintf(text, REMEDY_SIZE,
		    "write 'instances %u' in all nodes' cluster file, in place of any 'lcores'",
		    cores_instances(o, count));
	else if (cores_instances(o, count) > o->instances)
		(void)snprintf(text, REMEDY_SIZE,
		    "write 'lcores %u' in all nodes' cluster file, in place of any 'instances'%s",
		    count, o->data != NULL ? " (only for a new --data)" : "");
	else
		return "this replica can use no more; give fewer";
	return text;
}

static void
numa_print(const struct process *p)
{
	char names[LAUNCH_NAMES_SIZE];
	const struct launch_lcores *lcores = p->cluster.lcores;
	int socket = device_socket(p->device);
	uint64_t remote = 0;
	if (socket == SOCKET_ID_ANY || rte_socket_count() < 2)
		return;
	for (uint32_t i = 0; i < workers_count_of(p); i++)
		remote |= (uint64_t)((int)rte_lcore_to_socket_id(lcores->list[i].lcore) != socket)
			  << i;
	if (remote != 0)
		(void)printf(
		    "the port is on NUMA node %d, but not %s, which is slower: take CPUs from "
		    "/sys/devices/system/node/node%d/cpulist\n",
		    socket, launch_lcores_name(lcores, remote, names), socket);
	if (!device_memory_is_local(p->device) || p->cluster.pool->socket_id != socket)
		(void)printf(
		    "the port is on NUMA node %d, but not its buffers, which is slower: reserve "
		    "hugepages in /sys/devices/system/node/node%d/hugepages\n",
		    socket, socket);
}

void
process_layout_print(const struct process *p, const struct program_state *program)
{
	char remedy[REMEDY_SIZE];
	const struct options *o = &p->options;
	bool is_replica = p->cluster.nodes[0].is_replica;
	uint32_t nodes_end = p->lcore_first + p->cluster.nodes_count;
	uint32_t used = workers_count_of(p) + (cores_signs(o) ? o->helpers : 0);
	(void)printf("layout: %u instance%s; ", o->instances, o->instances == 1 ? "" : "s");
	role_print(p,
	    !is_replica	     ? "clients"
	    : o->pillars > 0 ? "execution"
			     : "ordering and execution",
	    span(p->lcore_first, nodes_end));
	role_print(p, ", the port", span(0, p->lcore_first));
	role_print(p, ", ordering", span(1, 1 + o->pillars));
	role_print(p, ", further queues", span(nodes_end + o->pillars, workers_count_of(p)));
	role_print(p, ", signatures", span(workers_count_of(p), used));
	(void)putchar('\n');
	role_print(p, "no work", span(used, program->lcores.count));
	if (used < program->lcores.count)
		(void)printf(": %s\n", idle_remedy(p, program, remedy));
	if (is_replica && o->data == NULL && o->instances > 1 &&
	    program->file.lcores > 2 * program->lcores.count)
		(void)printf("the cluster file plans for %u lcores, and on %u that costs speed: "
			     "give more with -l, or lower its 'lcores'\n",
		    program->file.lcores, program->lcores.count);
	if (p->device != NULL)
		numa_print(p);
}
