/* SPDX-License-Identifier: Apache-2.0 */
/* See slow_disk_stories.h. */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE   zyzzyva_replica
#define RIG_HEARTBEAT ZYZZYVA_HEARTBEAT
#define RIG_LEAVE     leave_send
#include "tests/protocols/bft/slow_disk_stories.h"

UNIT_MAIN("zyzzyva_slow_disk", stories)
