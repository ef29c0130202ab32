/* SPDX-License-Identifier: Apache-2.0 */
/* See kv_lease.h. The executor's core. */
#include "engine/kv/kv_store.h"
#include "engine/state/agreed_time.h"

uint64_t
kv_lease_now_ms(const struct kv_store *store)
{
	return store->now_ms + store->header->lease_clock.extra_ms;
}

void
kv_lease_tick(struct kv_store *store)
{
	struct kv_lease_clock *clock = &store->header->lease_clock;
	uint64_t batch_ms = store->time != NULL ? store->time->batch_us / 1000 : 0;
	bool stands = batch_ms + KV_LEASE_STANDSTILL_MS < store->now_ms;
	if (batch_ms == 0 || (!stands && clock->batch_ms == 0))
		return;
	state_modify(store->state, clock, sizeof(*clock));
	if (!stands) {
		clock->batch_ms = 0;
	} else if (clock->batch_ms == 0 || batch_ms + KV_LEASE_STANDSTILL_MS < clock->batch_ms) {
		clock->batch_ms = batch_ms; /* the hosts' clocks have just been set back */
	} else if (batch_ms > clock->batch_ms) {
		clock->extra_ms += batch_ms - clock->batch_ms;
		clock->batch_ms = batch_ms;
	}
}
