/* SPDX-License-Identifier: Apache-2.0 */
/* The steps of options_resolve() that make the scenario. Private to config/; start only. */
#ifndef OSKR_CONFIG_OPTIONS_NETWORK_H
#define OSKR_CONFIG_OPTIONS_NETWORK_H

#include "config/options.h"

/*
 * Sets options->scenario, and round_trip_ns unless it is set. The number of replicas must be
 * resolved. Returns 0, or -EINVAL with one line in `error`.
 */
int options_resolve_network(
    struct options *options, const struct options_program *program, struct config_error *error);

/*
 * Last: adds --drop, --kill-leader-at and --restart-at to the scenario, and refuses commands that
 * the cluster cannot carry out. Returns as above.
 */
int options_resolve_events(
    struct options *options, const struct options_program *program, struct config_error *error);

#endif
