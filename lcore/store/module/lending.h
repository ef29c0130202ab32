/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --peer-listen: a peer service (engine/store/peer/service.h) for each replica of oskr-cluster or
 * oskr-replica, so that `oskr backup` can copy its state. Without that option nothing is done.
 * Opened and closed on the main lcore. Errors are one line of PEER_ERROR_SIZE bytes.
 */
#ifndef OSKR_LCORE_LENDING_H
#define OSKR_LCORE_LENDING_H

#include "engine/store/peer/service.h"
#include "lcore/run/cluster.h"

struct lending {
	uint32_t count;
	struct peer_service *services[LIMIT_REPLICAS];
	struct cluster *cluster;
	int bell; /* ends the sleep of an lcore that waits for Redis clients; -1: none does */
	_Atomic bool rung;
};

/* For `count` replicas, on consecutive ports. */
bool lending_open(struct lending *l, const struct options *options, uint32_t count, char *error);

/* `replicas` has a pair for each service; all of `keys` may read. */
void lending_admit(struct lending *l, const struct key_pair *replicas,
    const uint8_t (*keys)[CRYPTO_PUBLIC_SIZE], uint32_t keys_count);

/* Attaches the services to the cluster's first nodes, before it runs. */
bool lending_start(struct lending *l, struct cluster *c, char *error);

/* Before the cluster is closed. */
void lending_close(struct lending *l);

#endif
