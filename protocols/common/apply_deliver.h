/* SPDX-License-Identifier: Apache-2.0 */
/* The deliveries by which any protocol drives the executor: see enum delivery_kind. Pure. */
#ifndef OSKR_PROTOCOLS_COMMON_APPLY_DELIVER_H
#define OSKR_PROTOCOLS_COMMON_APPLY_DELIVER_H

#include "protocols/common/member.h"

/* Asks for a checkpoint where one is due. The caller sets `batch` and `batch_size`. */
static inline struct delivery *
apply_batch(const struct member *me, uint64_t seq, struct outbox *out)
{
	struct delivery *d = outbox_deliver(out);
	d->seq = seq;
	d->checkpoint = seq % me->config.checkpoint_interval == 0;
	return d;
}

static inline void
apply_stable(uint64_t seq, struct outbox *out)
{
	*outbox_deliver(out) = (struct delivery){.kind = DELIVERY_STABLE, .seq = seq};
}

static inline void
apply_rollback(uint64_t seq, struct outbox *out)
{
	*outbox_deliver(out) = (struct delivery){.kind = DELIVERY_ROLLBACK, .seq = seq};
}

static inline struct delivery *
apply_transfer(uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_TRANSFER;
	d->seq = seq;
	memcpy(d->digest, state32, sizeof(d->digest));
	return d;
}

#endif
