/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A store in this process's memory, in which time stands still: a copy of a replica's state, or an
 * empty one in which a load is rehearsed.
 */
#ifndef OSKR_LCORE_DUMP_PRIVATE_H
#define OSKR_LCORE_DUMP_PRIVATE_H

#include "engine/state/executor.h"
#include "engine/store/peer/peer.h"
#include "lcore/store/dump/dump.h"

/* At the executor's agreed time. The executor outlives the store. */
struct dump_store *private_of(struct executor *executor);

/* At the present time. It can be enlarged, as far as this host has memory. */
struct dump_store *private_empty(uint64_t memory_size);

/* Opens an executor without history. False also if the layout is not a store's. */
bool private_executor_open(struct executor *executor, const struct peer_layout *layout);

/* SHA-256 for states, which lasts until the process ends. False: the CPU is unfit. */
bool private_digester(struct digester *digester);

#endif
