/* SPDX-License-Identifier: Apache-2.0 */
/* See data_lost.h. */
#include "lcore/host/data_lost.h"

#include <stdio.h>

enum { NAMES_SIZE = 64 };

/* "0, 2, 3"; the last ones may be left out. */
static void
names_write(replica_set replicas, char names[NAMES_SIZE])
{
	size_t size = 0;
	for (uint32_t i = 0; i < SET_BITS && size < NAMES_SIZE; i++) {
		if (set_has(replicas, i))
			size += (size_t)snprintf(
			    names + size, NAMES_SIZE - size, "%s%u", size > 0 ? ", " : "", i);
	}
}

bool
data_suffices(const struct data *d, const struct plan *plan, replica_set lost, char *error)
{
	char names[NAMES_SIZE] = "";
	if (set_count(lost) <= plan->protocol.faults)
		return true;
	names_write(lost, names);
	snprintf(error, DATA_ERROR_SIZE,
	    "--data %.60s: replicas %.32s: their data are damaged or missing, which the others "
	    "make "
	    "good for %u at most: restore the folder from a backup (oskr-data explain says more)",
	    d->folder, names, plan->protocol.faults);
	return false;
}
