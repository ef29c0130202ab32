/* SPDX-License-Identifier: Apache-2.0 */
/* See options_network.h. */
#include "config/options_network.h"

#include <errno.h>

#include "config/net_scenario.h"

int
options_resolve_network(
    struct options *options, const struct options_program *program, struct config_error *error)
{
	static struct net_scenario scenario;
	struct net_names names;
	struct config_error cause;
	if (options->network == NULL)
		return 0;
	net_names_cluster(
	    &names, options->replicas, options->mode->sequenced ? options->sequencers : 0);
	names.incomplete = (program->program & (PROGRAM_REPLICA | PROGRAM_CLIENT)) != 0;
	net_scenario_init(&scenario, &names);
	if (net_scenario_load(&scenario, options->network, &cause) != 0) {
		config_error_set(error, cause.line, "%s: %s", program->name, cause.text);
		return -EINVAL;
	}
	if (options->round_trip_ns == 0)
		options->round_trip_ns = net_scenario_round_trip_ns(&scenario);
	options->scenario = names.incomplete ? NULL : &scenario;
	return 0;
}
