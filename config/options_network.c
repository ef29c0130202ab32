/* SPDX-License-Identifier: Apache-2.0 */
/* See options_network.h. */
#include "config/options_network.h"

#include <errno.h>
#include <inttypes.h>

#include "config/net_adversary.h"

enum { LINES_SIZE = 160 };

static struct net_scenario scenario;

const struct net_adversary *net_adversary;

int
options_resolve_network(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	struct net_names names;
	struct config_error cause;
	if (options->network == NULL && options->drop == 0 && options->kill_leader_ns == 0)
		return 0;
	net_names_cluster(
	    &names, options->replicas, options->mode->sequenced ? options->sequencers : 0);
	names.incomplete = (program->program & (PROGRAM_REPLICA | PROGRAM_CLIENT)) != 0;
	net_scenario_init(&scenario, &names);
	if (options->network != NULL &&
	    net_scenario_load(&scenario, options->network, &cause) != 0) {
		config_error_set(error, cause.line, "%s: %s", program->name, cause.text);
		return -EINVAL;
	}
	if (options->round_trip_ns == 0 && !options_given(options, OPTION_ROUND_TRIP))
		options->round_trip_ns = net_scenario_round_trip_ns(&scenario);
	options->scenario = names.incomplete ? NULL : &scenario;
	return 0;
}

/* Whether an earlier command has restarted the replica that this one names. */
static bool
restarts_again(const struct net_event *event)
{
	for (const struct net_event *e = scenario.events; e < event; e++) {
		if (e->command.verb == NET_RESTART && e->command.from == event->command.from)
			return true;
	}
	return false;
}

/* Why the cluster cannot carry out a command, with the remedy; or NULL. */
static const char *
event_refusal(const struct options *o, const struct net_event *event)
{
	const struct net_command *c = &event->command;
	bool named = c->from < NET_NAMES_MAX;
	bool replicas = named ? c->from < o->replicas : c->from != NET_CLIENTS;
	if (o->scenario != NULL && options_given(o, OPTION_SECONDS) &&
	    event->at_ns >= o->seconds_ns)
		return "this is not before the end of the run; raise --seconds";
	if (c->verb == NET_ATTACK && net_adversary == NULL)
		return "this program takes no attack lines; run one from build/perf/attack";
	if (c->verb == NET_ATTACK)
		return net_adversary->prepare(o, &scenario, (uint32_t)(event - scenario.events));
	if (o->scenario == NULL || (c->verb != NET_CRASH && c->verb != NET_RESTART) || !replicas)
		return NULL;
	if (options_mode_single(o->mode))
		return "this mode's one replica cannot crash; take a replicated mode";
	if (o->power_cut_ns > 0)
		return "a crash does not fit --power-cut-at; leave one out";
	if (c->verb == NET_RESTART && o->mode->trusted && o->data == NULL)
		return "a replica that has lost its trusted counter stays out; give --data DIR";
	if (c->verb == NET_RESTART && named && restarts_again(event))
		return "a replica restarts once in a run; remove this line";
	return NULL;
}

/* The flags are short for lines of a scenario. */
static int
flags_add(
    const struct options *o, const struct options_program *program, struct config_error *error)
{
	char text[LINES_SIZE] = "";
	size_t size = 0;
	/* Probabilities are in millionths: less is rounded up to one. */
	uint32_t ppm = (uint32_t)(o->drop * NET_PPM + 0.5);
	if (o->drop > 0)
		size += (size_t)snprintf(text, sizeof(text), "loss 0.%06u\n", ppm > 0 ? ppm : 1);
	if (o->kill_leader_ns > 0)
		size += (size_t)snprintf(text + size, sizeof(text) - size,
		    "at %" PRIu64 "ns crash leader\n", o->kill_leader_ns);
	if (o->restart_ns > 0)
		size += (size_t)snprintf(text + size, sizeof(text) - size,
		    "at %" PRIu64 "ns restart crashed\n", o->restart_ns);
	return net_scenario_parse(&scenario, program->name, (struct text){text, size}, error);
}

int
options_resolve_events(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	if (options->scenario == NULL && options->network == NULL)
		return 0;
	uint64_t last_ns = scenario.count > 0 ? scenario.events[scenario.count - 1].at_ns : 0;
	for (uint32_t i = 0; i < scenario.count; i++) {
		const struct net_event *event = &scenario.events[i];
		const char *why = event_refusal(options, event);
		if (why == NULL)
			continue;
		config_error_set(error, event->line, "%s: %.200s:%d: %s", program->name,
		    options->network, event->line, why);
		return -EINVAL;
	}
	if (options->scenario == NULL)
		return 0;
	/* The last command's effect is measured for as long as a run without commands. */
	if (!options_given(options, OPTION_SECONDS) && !options_service(options))
		options->seconds_ns += last_ns;
	return flags_add(options, program, error);
}
