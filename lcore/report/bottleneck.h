/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What limited a run's throughput (docs/measuring/output.md). perf/harness/bottleneck.py applies
 * the same rules to runs on hosts, and a test holds the two together. Pure.
 */
#ifndef OSKR_LCORE_BOTTLENECK_H
#define OSKR_LCORE_BOTTLENECK_H

#include "lcore/report/fields.h"

struct bottleneck {
	const char *kind;
	const struct usage *node; /* NULL: no single one */
	char text[96];
	const char *remedy; /* of the kind "limit"; otherwise NULL */
};

struct bottleneck bottleneck_find(const struct fields *f);

/* The largest requests that one batch can hold. */
uint32_t bottleneck_batch_max(const struct options *options, const struct plan *plan);

/* A new object with what the rules need to know of a replica's configuration. */
json_t *bottleneck_pipeline(const struct options *o, const struct plan *plan);

/* Views that a replica with these figures has left by timeout. */
uint64_t bottleneck_failed_views(const struct protocol *protocol, const struct figures *figures);

/* Whether the scenario, which may be NULL, does more than describe a network. */
bool bottleneck_has_faults(const struct net_scenario *s);

#endif
