/* SPDX-License-Identifier: Apache-2.0 */
/* The phases of a run and its timed faults: lcore/run/control.c in virtual time. */
#include <math.h>

#include "config/net_adversary.h"
#include "engine/api/client_slots.h"
#include "perf/testbed/testbed.h"

enum {
	LOOK_NS = 100 * 1000, /* between two looks at whether a phase is over */
	/* Clients that get no answer for so long, beyond their timeouts, are given up. */
	SILENCE_NS = 2000 * 1000 * 1000,
	SILENCE_VIEW_TIMEOUTS = 4,
	OPEN_NS = 20 * 1000 * 1000,
	OPEN_ROUND_TRIPS = 3,
	/*
	 * Without --warm and --seconds a run is as short as its figures allow: virtual time has no
	 * noise to average out, and each simulated core costs real time.
	 */
	WARM_NS = 5 * 1000 * 1000,
	WARM_ROUND_TRIPS = 10,
	MEASURE_NS = 20 * 1000 * 1000,
	MEASURE_ROUND_TRIPS = 30,
	MEASURE_LATENCIES = 10,	   /* in a closed loop */
	MEASURE_OPERATIONS = 1000, /* in an open loop */
	MEASURE_CHECKPOINTS = 8,   /* of the key-value store, where each has much to hash */
};

/* The phases of a run follow the network even if --round-trip 0 hides it from the nodes. */
static uint64_t
trip_ns(const struct options *o)
{
	bool hidden = o->round_trip_ns == 0 && o->scenario != NULL;
	return hidden ? net_scenario_round_trip_ns(o->scenario) : o->round_trip_ns;
}

static struct testbed_task *
client_task(const struct testbed *bed, uint32_t index)
{
	return bed->nodes[bed->options->replicas + index].tasks;
}

uint64_t
testbed_completed(const struct testbed *bed)
{
	uint64_t count = 0;
	for (uint32_t i = 0; i < bed->options->client_nodes; i++)
		count += client_task(bed, i)->client->counters.completed;
	return count;
}

static void
phase_set(struct testbed *bed, enum client_phase phase)
{
	for (uint32_t i = 0; i < bed->options->client_nodes; i++) {
		struct testbed_task *task = client_task(bed, i);
		client_phase_set(task->client, phase, bed->now_ns);
		/* The nodes of an open loop take turns, instead of all starting at once. */
		if (phase == CLIENT_WARM && bed->options->rate > 0)
			task->client->next_start_ns +=
			    1e9 * i * bed->options->pack / (double)bed->options->rate;
		testbed_wake(task, bed->now_ns);
	}
}

/* Whether each client has nothing more to ask, or has begun an operation after since_ns. */
static bool
clients_answered(const struct testbed *bed, uint64_t since_ns)
{
	for (uint32_t i = 0; i < bed->options->client_nodes; i++) {
		const struct client *c = client_task(bed, i)->client;
		if (client_quiet(c) && (c->phase != CLIENT_LOAD || c->load_done))
			continue;
		for (uint32_t slot = 0; slot < c->slots_count; slot++) {
			if (c->slots[slot].started_ns <= since_ns)
				return false;
		}
	}
	return true;
}

/* Runs until clients_answered(), or until no answer has come for a long time. */
static void
answers_await(struct testbed *bed, uint64_t since_ns)
{
	const struct options *o = bed->options;
	uint64_t silence_ns = SILENCE_NS + (o->retry_ns << CLIENT_DOUBLINGS_MAX) +
			      SILENCE_VIEW_TIMEOUTS * o->view_timeout_ns;
	/* In a closed loop, some clients may be answered for ever while others never are. */
	uint64_t end_ns = since_ns == TIME_NEVER ? TIME_NEVER : since_ns + silence_ns;
	uint64_t answered_ns = bed->now_ns;
	do {
		uint64_t completed = testbed_completed(bed);
		testbed_advance(bed, bed->now_ns + LOOK_NS + o->round_trip_ns / 16);
		answered_ns = testbed_completed(bed) > completed ? bed->now_ns : answered_ns;
	} while (!clients_answered(bed, since_ns) && bed->now_ns - answered_ns < silence_ns &&
		 bed->now_ns < end_ns);
}

/* ---- Faults -------------------------------------------------------------------------------- */

/* The replica that most of the living take for the leader of instance 0. */
static uint32_t
leader_find(const struct testbed *bed)
{
	uint32_t replicas = bed->options->replicas;
	uint32_t votes[LIMIT_REPLICAS] = {0};
	uint32_t best = 0;
	for (uint32_t i = 0; i < replicas; i++) {
		const struct testbed_node *node = &bed->nodes[i];
		const struct shard *s = node->tasks[node->tasks_count > 1].shard;
		uint16_t leader = machine_leader(s->config.machine, s->machines[0], replicas);
		if (!node->down && leader < replicas && ++votes[leader] > votes[best])
			best = leader;
	}
	return best;
}

static void
node_crash(struct testbed *bed, struct testbed_node *node)
{
	node->down = true;
	if (node->role == USAGE_REPLICA && bed->begin_ns > 0 && bed->crash.at_ns == 0)
		bed->crash = (struct testbed_crash){
		    .replica = node->index, .at_ns = bed->now_ns, .answered_ns = bed->now_ns};
}

static void
node_restart(struct testbed *bed, struct testbed_node *node)
{
	struct testbed_crash *crash = &bed->crash;
	bool started = testbed_node_start(node);
	check(started); /* it has just freed as much */
	if (crash->at_ns > 0 && crash->replica == node->number && crash->restarted_ns == 0)
		crash->restarted_ns = bed->now_ns;
}

/* A client node that crashes is only cut off, so that its operations are still accounted for. */
static void
command_run(struct testbed *bed, const struct net_command *command, uint32_t leader)
{
	bool lives = command->verb == NET_CRASH || command->verb == NET_RESTART;
	for (uint32_t i = 0; lives && i < bed->nodes_count; i++) {
		struct testbed_node *node = &bed->nodes[i];
		if (node->role == USAGE_CLIENT ||
		    !link_model_means(&bed->model, command->from, i, leader))
			continue;
		if (command->verb == NET_CRASH)
			node_crash(bed, node);
		else if (node->down || node->role == USAGE_SEQUENCER)
			node_restart(bed, node);
	}
	if (net_adversary != NULL)
		net_adversary->command(command, leader);
	link_model_command(&bed->model, command, leader);
}

/* Carries out the scenario's events up to since_ns; returns the time of the next. */
static uint64_t
events_run(struct testbed *bed, uint64_t since_ns)
{
	const struct net_scenario *s = &bed->scenario;
	for (; bed->events_done < s->count; bed->events_done++) {
		const struct net_event *event = &s->events[bed->events_done];
		if (event->at_ns > since_ns)
			return event->at_ns;
		bed->leaders[bed->events_done] = (uint8_t)leader_find(bed);
		command_run(bed, &event->command, bed->leaders[bed->events_done]);
	}
	return TIME_NEVER;
}

/* ---- Phases -------------------------------------------------------------------------------- */

/*
 * Without --warm each client of a closed loop gets two more answers. The second round gives its
 * mean latency by Little's law, which is returned; otherwise 0.
 */
static double
warm_up(struct testbed *bed)
{
	const struct options *o = bed->options;
	bool given = options_given(o, OPTION_WARM);
	phase_set(bed, CLIENT_WARM);
	testbed_advance(
	    bed, bed->now_ns + (given ? o->warm_ns : WARM_NS + WARM_ROUND_TRIPS * trip_ns(o)));
	if (given || o->rate > 0)
		return 0;
	answers_await(bed, bed->now_ns);
	uint64_t begin_ns = bed->now_ns;
	uint64_t count = testbed_completed(bed);
	answers_await(bed, begin_ns);
	count = (testbed_completed(bed) - count) / o->pack;
	return count > 0 ? (double)(bed->now_ns - begin_ns) * o->clients / (double)count : 0;
}

static uint64_t
batches_count(const struct testbed *bed)
{
	return bed->nodes[0].tasks->replica->executor.statistics.batches;
}

/* From the warm-up: the mean latency or 0, and the batches in a nanosecond. */
static uint64_t
duration_choose(const struct testbed *bed, double latency_ns, double batch_rate)
{
	const struct options *o = bed->options;
	if (options_given(o, OPTION_SECONDS) || bed->events_done < bed->scenario.count)
		return o->seconds_ns;
	double ns = MEASURE_NS + MEASURE_ROUND_TRIPS * (double)trip_ns(o);
	ns = fmax(ns, MEASURE_LATENCIES * latency_ns);
	if (o->rate > 0)
		ns = fmax(ns, MEASURE_OPERATIONS * 1e9 * o->pack / (double)o->rate);
	if (o->app == APP_KV && batch_rate > 0)
		ns = fmax(
		    ns, MEASURE_CHECKPOINTS * o->checkpoint_interval * o->instances / batch_rate);
	return (uint64_t)fmin(ns, (double)o->seconds_ns);
}

static void
totals_add(struct account_totals *sum, const struct account_totals *part)
{
	sum->cpu_ns += part->cpu_ns;
	sum->crypto_ns += part->crypto_ns;
	for (uint32_t i = 0; i < COSTS_COUNT; i++)
		sum->counts[i] += part->counts[i];
	for (uint32_t i = 0; i < USAGE_KINDS_COUNT; i++)
		sum->amounts[i] += part->amounts[i];
}

static void
measure(struct testbed *bed, uint64_t duration_ns)
{
	struct timeline *timeline = &bed->timeline;
	const struct histogram *latencies[LIMIT_CLIENT_NODES];
	for (uint32_t i = 0; i < bed->options->client_nodes; i++)
		latencies[i] = &client_task(bed, i)->client->latency;
	for (uint32_t i = 0; i < bed->tasks_count; i++)
		bed->tasks[i].account.totals = (struct account_totals){0};
	bed->overflows_first = testbed_overflows(bed);
	testbed_strain_read(bed);
	bed->begin_ns = bed->now_ns;
	bed->end_ns = bed->now_ns + duration_ns;
	timeline_begin(timeline, bed->now_ns, duration_ns);
	phase_set(bed, CLIENT_MEASURE);
	while (bed->now_ns < bed->end_ns) {
		uint64_t next_ns = events_run(bed, bed->now_ns - bed->begin_ns);
		uint64_t step_ns = (timeline->count + 1) * timeline->step_ns;
		next_ns =
		    timeline->count < timeline->count_max && step_ns < next_ns ? step_ns : next_ns;
		testbed_advance(
		    bed, bed->begin_ns + (next_ns < duration_ns ? next_ns : duration_ns));
		if (timeline_due(timeline, bed->now_ns))
			timeline_sample(
			    timeline, bed->now_ns, latencies, bed->options->client_nodes);
	}
	for (uint32_t i = 0; i < bed->tasks_count; i++) {
		struct testbed_task *task = &bed->tasks[i];
		totals_add(&bed->measured[task->node->number], &task->account.totals);
		task->measured_ns = task->account.totals.cpu_ns - task->account.totals.saved_ns;
	}
	testbed_strain_read(bed);
}

/* The transports shake hands before the machines start, as they do during a real enrolment. */
static void
paths_open(struct testbed *bed)
{
	uint64_t until_ns = bed->now_ns + OPEN_NS + OPEN_ROUND_TRIPS * trip_ns(bed->options);
	for (uint32_t i = 0; i < bed->tasks_count; i++)
		bed->tasks[i].wake_ns = until_ns;
	testbed_advance(bed, until_ns);
	bed->cores->turn = 0; /* on a shared core, replicas start before clients */
}

void
testbed_run(struct testbed *bed)
{
	events_run(bed, 0);
	paths_open(bed);
	if (bed->options->app == APP_KV) {
		phase_set(bed, CLIENT_LOAD);
		answers_await(bed, TIME_NEVER);
	}
	uint64_t begin_ns = bed->now_ns;
	uint64_t batches = batches_count(bed);
	double latency_ns = warm_up(bed);
	double batch_rate =
	    (double)(batches_count(bed) - batches) / (double)(bed->now_ns - begin_ns + 1);
	measure(bed, duration_choose(bed, latency_ns, batch_rate));
	if (net_adversary != NULL)
		net_adversary->end();
	phase_set(bed, CLIENT_IDLE);
	answers_await(bed, TIME_NEVER);
}
