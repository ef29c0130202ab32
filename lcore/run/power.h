/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --power-cut-at: all replicas of a cluster in one process lose their power at once, and come
 * back with what their disks have. The control (crash.h) cuts the disks and stops the
 * replicas; then each opens its disk anew on its own lcore, whose other nodes wait for that, as
 * clients wait for a machine that starts.
 */
#ifndef OSKR_LCORE_POWER_H
#define OSKR_LCORE_POWER_H

#include "lcore/node/node.h"

/*
 * Its disk is cut, and nothing of it runs: opens it again. False: it stays away, and its note says
 * why. `forget`: as in struct archive_config. On the node's lcore.
 */
bool power_reopen(struct node *node, struct cluster *c, bool forget);

#endif
