/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Divides a replica's lcores among executor, pillars and signing, as far as the command line has
 * not. For oskr-replica, oskr-cluster and oskr-testbed alike. Pure; start only.
 */
#ifndef OSKR_CONFIG_CORES_H
#define OSKR_CONFIG_CORES_H

#include "config/options.h"

/* Can the mode, with these options, run several instances? And on pillars? */
bool cores_mode_shards(const struct options *o);
bool cores_mode_has_pillars(const struct options *o);

/* Does the mode accept these --instances and --pillars? False: one line in `error`. */
bool cores_fit(const struct options *o, struct config_error *error);

/* Do nodes sign or verify for each operation or batch? Needs resolved options. */
bool cores_signs(const struct options *o);

/* One instance for each lcore but the executor's. Needs only the resolved mode. */
uint32_t cores_instances(const struct options *o, uint32_t lcores_count);

/*
 * The same for `lcores` in a cluster file. Its clients cannot know whether the replicas have
 * --data, so a mode that has instances only in benchmarks gets one.
 */
uint32_t cores_instances_of_file(const struct options *o, uint32_t lcores_count);

/* The lcores of each replica, where a whole cluster and its clients have lcores_count. Likewise. */
uint32_t cores_per_replica(const struct options *o, uint32_t lcores_count);

/* Sets `instances` unless it or --pillars was given. Before options_resolve(). */
void cores_instances_choose(struct options *o, uint32_t lcores_count);

/*
 * Sets `pillars` and a process's `queues`, unless they were given. lcores_count is without the
 * lcores of --helpers. After options_resolve().
 */
void cores_pillars_choose(struct options *o, uint32_t lcores_count);

#endif
