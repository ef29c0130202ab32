/* SPDX-License-Identifier: Apache-2.0 */
/* See cores.h. */
#include "config/cores.h"

#include "engine/api/protocol.h"

enum {
	/* A store's executor is its bottleneck, and each instance has a log of large batches. */
	STORE_INSTANCES_MAX = 4,
	/* With fewer for each replica, a cluster's clients need the lcores more. */
	CLUSTER_LCORES_MIN = 3,
	DAG_REPLICAS_MAX = 7, /* with more, a DAG gets several instances only if asked */
};

static uint32_t
replicas_of(const struct options *o)
{
	uint32_t least = o->mode->replicas_per_fault * o->faults + o->mode->replicas_base;
	return o->replicas != 0 ? o->replicas : least;
}

static bool
shards_benchmarks_only(const struct options *o)
{
	return (o->mode->protocol->accepts & ACCEPTS_BENCHMARK_INSTANCES) != 0;
}

bool
cores_mode_shards(const struct options *o)
{
	if (shards_benchmarks_only(o))
		return o->data == NULL && !options_service(o) &&
		       (o->cluster == NULL || o->workload != WORKLOAD_STORE);
	return (o->mode->protocol->accepts & ACCEPTS_INSTANCES) != 0 && !o->tentative && !o->lanes;
}

bool
cores_mode_has_pillars(const struct options *o)
{
	if (shards_benchmarks_only(o))
		return o->instances > 1;
	return (o->mode->protocol->accepts & ACCEPTS_PILLARS) != 0 && !o->tentative && !o->lanes;
}

bool
cores_fit(const struct options *o, struct config_error *error)
{
	bool limited = shards_benchmarks_only(o);
	if (o->instances > 1 && !cores_mode_shards(o))
		config_error_set(error, 0, "--instances %u does not fit mode %s%s: give 1",
		    o->instances, o->mode->name,
		    limited ? " with --data or as a service" : ", which has one instance");
	else if (o->pillars > 0 && !cores_mode_has_pillars(o))
		config_error_set(error, 0, "--pillars does not fit mode %s%s: give 0",
		    o->mode->name, limited ? " with one instance" : "");
	else
		return true;
	return false;
}

bool
cores_signs(const struct options *o)
{
	return o->mode->votes_signed || (o->auth == AUTH_SIGN && o->replicas > 1) ||
	       o->request_auth == AUTH_SIGN || o->reply_auth == AUTH_SIGN ||
	       o->request_auth == AUTH_BATCH || o->reply_auth == AUTH_BATCH ||
	       (o->mode->sequencer_keyed && o->sequencer_auth == AUTH_BATCH);
}

uint32_t
cores_instances(const struct options *o, uint32_t lcores_count)
{
	bool store = options_service(o) || o->workload == WORKLOAD_STORE;
	uint32_t most = store ? STORE_INSTANCES_MAX : LIMIT_PILLARS;
	if (!cores_mode_shards(o) || lcores_count <= 2)
		return 1;
	return lcores_count - 1 < most ? lcores_count - 1 : most;
}

uint32_t
cores_instances_of_file(const struct options *o, uint32_t lcores_count)
{
	return shards_benchmarks_only(o) ? 1 : cores_instances(o, lcores_count);
}

uint32_t
cores_per_replica(const struct options *o, uint32_t lcores_count)
{
	/* The clients together have about as much to do as one replica. */
	uint32_t each = lcores_count / (replicas_of(o) + 1);
	return each >= CLUSTER_LCORES_MIN ? each : 1;
}

void
cores_instances_choose(struct options *o, uint32_t lcores_count)
{
	/* Each DAG sends n squared blocks a round, however few requests it has. */
	bool costly =
	    (o->mode->protocol->flags & PROTOCOL_DAG) != 0 &&
	    (o->network != NULL || o->scenario != NULL || replicas_of(o) > DAG_REPLICAS_MAX);
	if (!costly && !options_given(o, OPTION_INSTANCES) && !options_given(o, OPTION_PILLARS))
		o->instances = cores_instances(o, lcores_count);
}

void
cores_pillars_choose(struct options *o, uint32_t lcores_count)
{
	bool queues_given = options_given(o, OPTION_QUEUES);
	if (options_given(o, OPTION_PILLARS) || (queues_given && o->queues > 1) ||
	    !cores_mode_has_pillars(o) || lcores_count == 0)
		return;
	uint32_t count = lcores_count - 1 < o->instances ? lcores_count - 1 : o->instances;
	/* A lone pillar only sheds the execution; signing gains more, and a journal would grow. */
	if (count == 1 && (cores_signs(o) || o->data != NULL))
		count = 0;
	o->pillars = count < LIMIT_PILLARS ? count : LIMIT_PILLARS;
	if (!queues_given)
		o->queues = o->pillars + 1;
}
