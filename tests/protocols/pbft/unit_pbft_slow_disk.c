/* SPDX-License-Identifier: Apache-2.0 */
/* See slow_disk_stories.h. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE   pbft_replica
#define RIG_HEARTBEAT PBFT_HEARTBEAT
#define RIG_LEAVE     view_change_send
#include "tests/protocols/bft/slow_disk_stories.h"

UNIT_MAIN("pbft_slow_disk", stories)
