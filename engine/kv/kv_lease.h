/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The clock by which front ends' leases and turns run out. After the hosts' clocks were ahead the
 * agreed time stands still (docs/operating/time.md), but a dead front end must still let go of what
 * it holds. So this clock is the agreed time plus the progress of the batches' timestamps in all
 * standstills. Owned by one executor.
 */
#ifndef OSKR_ENGINE_KV_LEASE_H
#define OSKR_ENGINE_KV_LEASE_H

#include <stdint.h>

/*
 * A smaller lag may be that of a late batch, with which a leader could hurry the clock. It still
 * can if a long view timeout lets batches be later than this (docs/redis/blocking.md).
 */
enum { KV_LEASE_STANDSTILL_MS = 10000 };

/* In the store's header. */
struct kv_lease_clock {
	uint64_t extra_ms; /* ahead of the agreed time */
	uint64_t batch_ms; /* the latest timestamp of this standstill; 0: there is none */
};

struct kv_store;

/* Only a reset of the agreed time sets it back. */
uint64_t kv_lease_now_ms(const struct kv_store *store);

/* Takes the current batch's timestamp into account. Only for ordered operations. */
void kv_lease_tick(struct kv_store *store);

#endif
