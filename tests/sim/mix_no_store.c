/* SPDX-License-Identifier: Apache-2.0 */
/* In place of mix_store.c in a build without the store, where nothing selects that workload. */
#include "mix.h"

struct workload *
mix_store_open(const struct mix_config *config, uint64_t *shared_seen)
{
	(void)config;
	*shared_seen = 0;
	return NULL;
}
