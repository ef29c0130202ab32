/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks through which a node reaches the cluster or process that runs it. */
#ifndef OSKR_LCORE_OWNER_H
#define OSKR_LCORE_OWNER_H

#include "lcore/run/cluster.h"

/* Call it before the node is first polled. */
void owner_attach(struct cluster *c, struct node *node);

/* The enum health_state of a replica in this or another process. On a node's lcore. */
uint32_t owner_health(const struct cluster *c, uint16_t replica, uint64_t now_ns);

#endif
