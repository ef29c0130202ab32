/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the state of a cluster that serves, with every write that was acknowledged before. */
#ifndef OSKR_LCORE_DUMP_ONLINE_H
#define OSKR_LCORE_DUMP_ONLINE_H

#include "engine/state/executor.h"
#include "engine/store/epoch/configuration.h"
#include "lcore/store/dump/dump.h"

struct online_config {
	const char *cluster; /* a cluster file, or the manifest of an oskr-cluster's data */
	/* Orders operations: from dump_cluster_open(), or else a front end. */
	struct dump_store *store;
	bool front_end;
	const struct configuration
	    *configuration;   /* with a front end: the bundle's newest, or NULL */
	const char *peers;    /* HOST:PORT,...; NULL: as the cluster file implies */
	uint32_t patience_ms; /* without progress */
};

/* Opens *copy, which is zero, as a checkpoint that f + 1 replicas vouch for. The caller closes it.
 */
bool online_copy(const struct online_config *config, struct executor *copy);

#endif
