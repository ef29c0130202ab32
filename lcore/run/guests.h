/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --serve DIR: the client nodes of an embedded cluster that are programs of this machine, and the
 * folder by which they find it:
 *
 *     DIR/cluster                   the cluster file
 *     DIR/cluster-<i>.pub           the replicas' keys; DIR/cluster-client-<k>.pub the clients'
 *     DIR/cluster-client-<k>.pem    the guests' private keys, for this user alone
 *
 * The files are of this run: keys and ports are new each time. Main lcore, at start and end.
 */
#ifndef OSKR_LCORE_GUESTS_H
#define OSKR_LCORE_GUESTS_H

#include "config/options.h"
#include "crypto/keys.h"
#include "lcore/node/gateway.h"

enum { GUESTS_COUNT = 16 }; /* programs at a time */

struct cluster;

/* What the cluster's nodes have in common, when it is opened. */
struct guests_config {
	struct cluster *cluster;
	const struct endpoint_config *endpoint; /* of the first guest */
	const struct crypto_config *replicas;	/* of each */
	const struct key_pair *pairs;		/* of all nodes, the guests' last */
};

/* The cluster's number, as programs reckon it from the files. */
uint32_t guests_cluster(const struct cluster *c, const struct key_pair *pairs);

/* Opens the gateway and writes the files. False with one line in `error`. */
bool guests_open(const struct guests_config *config, char *error);

#endif
