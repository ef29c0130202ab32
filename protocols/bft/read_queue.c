/* SPDX-License-Identifier: Apache-2.0 */
/* See read_queue.h. */
#include "protocols/bft/read_queue.h"

#include "protocols/common/numbers.h"
#include "protocols/common/replies.h"

enum {
	READS_MAX = 4096, /* with cells of POOL_SMALL_SIZE: 17 MB at most */
	DELIVERIES_MAX = 8,
};

static struct pool_shape
shape_of(const struct protocol_config *config)
{
	uint32_t most = config->held_max != 0 ? config->held_max : READS_MAX;
	return (struct pool_shape){
	    .cells_count = read_queue_applies(config) ? min_u32(config->slots_count, most) : 0,
	    .cell_size = min_u32(batch_padded(config->request_size_max), POOL_SMALL_SIZE),
	};
}

size_t
read_queue_size(const struct protocol_config *config)
{
	struct pool_shape shape = shape_of(config);
	size_t each = sizeof(struct pool_cell) + sizeof(uint64_t);
	return bft_rounded(shape.cells_count * each + pool_bytes_size(shape));
}

void
read_queue_init(struct read_queue *q, const struct member *me, void *memory)
{
	struct pool_shape shape = shape_of(&me->config);
	struct pool_cell *cells = memory;
	*q = (struct read_queue){.me = me, .barriers = (void *)(cells + shape.cells_count)};
	pool_init(&q->pool, cells, (uint8_t *)(q->barriers + shape.cells_count), shape);
}

void
read_queue_add(struct read_queue *q, const struct message *m, uint64_t barrier, struct outbox *out)
{
	const struct message_header *h = m->header;
	uint32_t cell = h->size <= q->pool.cell_size ? pool_add(&q->pool, m, 0) : UINT32_MAX;
	if (cell != UINT32_MAX) {
		q->barriers[cell] = barrier;
		return;
	}
	struct result refusal = {
	    .client = h->sender, .flags = RESULT_READ | RESULT_LOST, .timestamp = h->seq};
	replies_write_as(q->me, false, &refusal, &(struct reply_form){0}, out);
}

void
read_queue_deliver(struct read_queue *q, uint64_t executed, struct outbox *out)
{
	for (uint32_t i = 0; i < DELIVERIES_MAX && read_queue_is_due(q, executed); i++) {
		const struct message_header *h = pool_request(&q->pool, q->pool.first - 1);
		uint32_t proof = proof_size(h->proof, q->me->config.replicas_count);
		struct message m = {.header = h,
		    .body = (const uint8_t *)(h + 1),
		    .body_size = h->size - (uint32_t)sizeof(*h) - proof};
		replies_read(&m, out);
		pool_remove(&q->pool, q->pool.first - 1);
	}
}
