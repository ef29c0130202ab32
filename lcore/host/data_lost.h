/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicas whose data are damaged or missing learn from the others what they knew. Where there are
 * too many of them, nobody knows any more what was acknowledged: then a cluster does not start, and
 * its folder stays as it is. Start only, main lcore.
 */
#ifndef OSKR_LCORE_DATA_LOST_H
#define OSKR_LCORE_DATA_LOST_H

#include "engine/base/replica_set.h"
#include "lcore/host/data.h"

/* Are so few lost that the others know all? Else one line in `error` (DATA_ERROR_SIZE). */
bool data_suffices(const struct data *d, const struct plan *plan, replica_set lost, char *error);

#endif
