/* SPDX-License-Identifier: Apache-2.0 */
/* See reads.h. */
#include "protocols/common/reads.h"

static struct pool_shape
shape_of(const struct protocol_config *config)
{
	uint32_t clients =
	    (config->slots_count + config->instances_count - 1) / config->instances_count;
	return config->reads ? pool_shape(config, clients) : (struct pool_shape){0};
}

size_t
reads_size(const struct protocol_config *config)
{
	size_t each = sizeof(struct pool_cell) + sizeof(struct reads_barrier);
	struct pool_shape shape = shape_of(config);
	return bft_rounded(shape.cells_count * each + pool_bytes_size(shape));
}

void
reads_init(struct reads *reads, const struct protocol_config *config, void *memory)
{
	struct pool_shape shape = shape_of(config);
	uint32_t count = shape.cells_count;
	struct pool_cell *cells = memory;
	*reads = (struct reads){.barriers = (void *)(cells + count)};
	pool_init(&reads->pool, cells, (uint8_t *)(reads->barriers + count), shape);
}

void
reads_add(struct reads *reads, const struct message *m, struct reads_barrier barrier)
{
	uint32_t cell = pool_add(&reads->pool, m, 0);
	if (cell == UINT32_MAX)
		return;
	reads->barriers[cell] = barrier;
	if (barrier.seq > reads->highest.seq)
		reads->highest.seq = barrier.seq;
	if (barrier.round > reads->highest.round)
		reads->highest.round = barrier.round;
}

void
reads_deliver(struct reads *reads, const struct apply *a, struct outbox *out)
{
	for (uint32_t i = 0; i < READS_PER_STEP && reads_ready(reads, a); i++) {
		const struct message_header *h = pool_request(&reads->pool, reads->pool.first - 1);
		uint32_t proof = proof_size(h->proof, a->me->config.replicas_count);
		struct delivery *d = outbox_deliver(out);
		d->kind = DELIVERY_READ;
		d->client = h->sender;
		d->timestamp = h->seq;
		d->batch = (const uint8_t *)(h + 1);
		d->batch_size = h->size - (uint32_t)sizeof(*h) - proof;
		pool_remove(&reads->pool, reads->pool.first - 1);
		reads->served++;
	}
}

void
reads_drop(struct reads *reads)
{
	while (reads->pool.first != 0)
		pool_remove(&reads->pool, reads->pool.first - 1);
	reads->highest = (struct reads_barrier){0};
	reads->confirmed = 0;
}
