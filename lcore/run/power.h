/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicas of a cluster in one process lose their power, and come back with what their disks
 * have. The control (crash.h) cuts the disks and stops the replicas. Loading a large store takes
 * seconds. After --power-cut-at nobody can serve meanwhile, so each replica loads on its own lcore.
 * After --restart-at the others go on serving, so a thread loads the one that returns.
 */
#ifndef OSKR_LCORE_POWER_H
#define OSKR_LCORE_POWER_H

#include "lcore/node/node.h"

/*
 * Its disk is cut, and nothing of it runs: opens it again. False: it stays away, and its note says
 * why. `forget`: as in struct archive_config. On the node's lcore.
 */
bool power_reopen(struct node *node, struct cluster *c, bool forget);

/* Takes a replica from NODE_RETURNS to NODE_RUNS or NODE_KILLED, now or later. On its lcore. */
void power_return(struct node *node);

/* Waits for a replica that is still loading. After the loops have ended. */
void power_end(struct cluster *c);

#endif
