/* SPDX-License-Identifier: Apache-2.0 */
/* See placement.h. Pure. */
#include "engine/node/placement.h"

#include "engine/api/quorum.h"
#include "engine/base/check.h"

/* Measured with pbft, batches of 100 (perf/ratio.sh tells what a machine's signatures cost). */
enum {
	REPLICA_NS = 500,
	LEADER_NS = 300,    /* beyond that: it receives the requests, and sends the batches */
	PILLARS_SHARE = 80, /* percent of it that is ordering, and replies */
	CLIENT_NS = 300,    /* and for each reply, most of which are dropped unread */
	CLIENT_REPLY_NS = 100,
	/* Under a crash-tolerant leader, with light operations: only it verifies and replies. */
	FOLLOWER_NS = 140,
	LED_CLIENT_NS = 230,
	SIGN_NS = 21000,
	VERIFY_NS = 27500,
	LIGHT_BATCH_MIN = 64, /* requests, which then share the cost of the votes */
};

/* Costs are estimates, and several client nodes have smaller bursts: a change must be worth it. */
static const double GAIN_MIN = 0.95;

/* How many replies an answer takes: a speculative one those of all replicas. */
static double
replies_needed(const struct options *options)
{
	if (options->mode != NULL && options->mode->speculative)
		return options->replicas;
	return options->replicas > 1 ? (double)options->faults + 1 : 1;
}

/* Otherwise work that all replicas have outweighs the leader's: votes, hashing or execution. */
static bool
operations_are_light(const struct options *options)
{
	return options->app == APP_NULL && options->request_size == 0 &&
	       options->auth != AUTH_SIGN && options->batch >= LIGHT_BATCH_MIN &&
	       options->clients >= 4 * LIGHT_BATCH_MIN;
}

/* With --data this is ignored, because an existing directory records its client nodes. */
static bool
leader_is_busier(const struct options *options)
{
	const struct options_mode *mode = options->mode;
	return mode != NULL && options->replicas > 1 && options->instances == 1 &&
	       options->pillars == 0 && !mode->sequenced && !mode->speculative &&
	       !mode->votes_signed && options->data == NULL && operations_are_light(options);
}

struct placement_costs
placement_costs(const struct options *options)
{
	struct placement_costs costs = {
	    .replica = REPLICA_NS,
	    .leader = leader_is_busier(options) ? LEADER_NS : 0,
	    .clients = CLIENT_NS + CLIENT_REPLY_NS * (double)options->replicas,
	};
	if (costs.leader > 0 && options_mode_honest(options->mode)) {
		costs.replica = FOLLOWER_NS;
		costs.clients = LED_CLIENT_NS;
	}
	if (options->reply_auth == AUTH_SIGN) {
		costs.replica += SIGN_NS;
		costs.clients += VERIFY_NS * replies_needed(options);
	}
	if (options->request_auth == AUTH_SIGN) {
		costs.replica += VERIFY_NS;
		costs.clients += SIGN_NS;
	}
	if (options->mode != NULL && options->mode->votes_signed) {
		/* Each replica signs once a batch, and verifies the signatures of a quorum. */
		double quorum = quorum_size(options->replicas, options->faults);
		costs.replica += (SIGN_NS + quorum * VERIFY_NS) / (double)options->batch;
	}
	return costs;
}

static uint32_t
smaller(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

/* A part of a replica goes to the lcore with least to do. */
static uint16_t
part_place(double *loads, uint32_t lcores_count, double cost)
{
	uint32_t least = 0;
	for (uint32_t j = 1; j < lcores_count; j++)
		least = loads[j] < loads[least] ? j : least;
	loads[least] += cost;
	return (uint16_t)least;
}

/* Executors and pillars: all first parts first, so that each replica has its fair share. */
static void
parts_place(struct placement *placement, double *loads, const struct placement_costs *costs,
    const struct placement_counts *counts)
{
	double pillar = costs->replica * PILLARS_SHARE / 100 / counts->pillars;
	double executor = costs->replica * (100 - PILLARS_SHARE) / 100;
	for (uint32_t i = 0; i < counts->replicas; i++)
		placement->replicas[i] = part_place(loads, counts->lcores, executor);
	for (uint32_t p = 0; p < counts->pillars; p++) {
		for (uint32_t i = 0; i < counts->replicas; i++)
			placement->pillars[i][p] = part_place(loads, counts->lcores, pillar);
	}
}

/*
 * The busiest lcore's share of an operation, where clients sit on the lcores from `own` on, and
 * replicas take the others in order. With `first` 1, the leader joins the first client node.
 */
static double
place(struct placement *placement, const struct placement_costs *costs,
    const struct placement_counts *counts, uint32_t own, uint32_t first)
{
	double loads[LIMIT_LCORES] = {0};
	uint32_t lcores_count = counts->lcores;
	uint32_t clients_count = counts->clients;
	uint32_t client_lcores = lcores_count == 1 ? 1 : lcores_count - own;
	uint32_t nodes_wanted =
	    counts->client_nodes_max > 0 ? counts->client_nodes_max : LIMIT_CLIENT_NODES;
	uint32_t nodes_max = smaller(counts->cpus, nodes_wanted);
	nodes_max = nodes_max > counts->client_nodes_min ? nodes_max : counts->client_nodes_min;
	uint32_t nodes = smaller(smaller(client_lcores, clients_count), nodes_max);
	/* The last node may not be left without slots. */
	uint32_t per_node = (clients_count + nodes - 1) / nodes;
	*placement = (struct placement){
	    .replica_lcores = own,
	    .client_nodes = (clients_count + per_node - 1) / per_node,
	};
	for (uint32_t i = 0; i < placement->client_nodes && lcores_count > 1; i++)
		loads[own + i] = costs->clients / placement->client_nodes;
	if (counts->pillars > 0)
		parts_place(placement, loads, costs, counts);
	for (uint32_t i = 0; i < counts->replicas && counts->pillars == 0; i++) {
		double cost = costs->replica + (i == 0 ? costs->leader : 0);
		if (i >= own + first) {
			placement->replicas[i] = part_place(loads, lcores_count, cost);
			continue;
		}
		placement->replicas[i] = (uint16_t)(i < first ? own : i - first);
		loads[placement->replicas[i]] += cost;
	}
	double busiest = 0;
	for (uint32_t i = 0; i < lcores_count; i++)
		busiest = loads[i] > busiest ? loads[i] : busiest;
	return busiest;
}

void
placement_make(struct placement *placement, const struct placement_costs *costs,
    const struct placement_counts *counts)
{
	uint32_t lcores_count = counts->lcores;
	uint32_t replicas_count = counts->replicas;
	check(lcores_count >= 1 && lcores_count <= LIMIT_LCORES);
	check(replicas_count >= 1 && replicas_count <= LIMIT_REPLICAS && counts->clients >= 1);
	check(counts->pillars <= LIMIT_PILLARS && counts->cpus >= 1);
	uint32_t own = smaller((lcores_count + 1) / 2, replicas_count * (1 + counts->pillars));
	if (counts->client_nodes_min > 1)
		own = smaller(own, lcores_count - smaller(counts->client_nodes_min, lcores_count));
	double best = place(placement, costs, counts, own, 0);
	struct placement other;
	/* A pillar that shares its lcore holds up the merge, and so all others. */
	uint32_t parts = replicas_count * (1 + counts->pillars);
	if (counts->pillars > 0 && counts->apart && parts < lcores_count &&
	    counts->client_nodes_min <= lcores_count - parts) {
		(void)place(placement, costs, counts, parts, 0);
		return;
	}
	if (lcores_count == 1 || counts->clients < lcores_count)
		return;
	double busiest = place(&other, costs, counts, 0, 0);
	if (busiest < best * GAIN_MIN) {
		*placement = other;
		best = busiest;
	}
	if (costs->leader > 0 && place(&other, costs, counts, own, 1) < best * GAIN_MIN)
		*placement = other;
}

void
placement_on_demand(struct placement *placement, const struct placement_counts *counts)
{
	/* In replicas. Under heavy load a front end has less to do than one of them. */
	double loads[LIMIT_LCORES] = {0.5};
	check(counts->lcores >= 1 && counts->lcores <= LIMIT_LCORES && counts->pillars == 0);
	*placement = (struct placement){.client_nodes = 1};
	for (uint32_t i = 0; i < counts->replicas; i++)
		placement->replicas[i] = part_place(loads, counts->lcores, 1);
}
