/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A manifest of format 1 and a recovered one lack the checkpoint interval, and a wrong one stalls
 * the cluster. Before a start records it for good, it is checked against the positions of the
 * journals' stable checkpoints and the size of their files. In NeoBFT a wrong one can
 * lose requests, so the replay is rehearsed. Start only; changes nothing.
 */
#ifndef OSKR_LCORE_DATA_INTERVAL_H
#define OSKR_LCORE_DATA_INTERVAL_H

#include "lcore/host/data.h"

/* False with one line in `error`: the directory was written with another interval. */
bool data_interval_fits(
    const struct data *d, const struct options *options, const struct plan *plan, char *error);

/* The first size of the state, in pages, as any replica's last snapshot has it; 0: none has one. */
uint64_t data_snapshot_pages(const struct data *d, const struct plan *plan);

#endif
