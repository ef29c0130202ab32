/* SPDX-License-Identifier: Apache-2.0 */
/* See intake.h. */
#include "protocols/bft/intake.h"

#include "engine/api/outline.h"
#include "protocols/common/numbers.h"
#include "protocols/common/outlines.h"

enum { TURN_PART = 4 };		    /* of the view timeout: what each earlier proposer gets */
enum { BATCH_REQUESTS_MAX = 4096 }; /* the highest --batch */
static_assert(2 + 2 * BATCH_REQUESTS_MAX <= CLAIMS_MAX, "any batch can be proven");

/* Journals may hold batches from before a restart with a lower --batch, which peers must take. */
uint32_t
intake_requests_max(const struct protocol_config *config)
{
	uint32_t fit = config->batch_size_max / sizeof(struct message_header);
	return config->benchmark ? config->batch_count_max : min_u32(fit, BATCH_REQUESTS_MAX);
}

bool
intake_screen(
    const struct requests *q, const struct message *m, uint32_t batch_at, struct claims *claims)
{
	const uint8_t *batch = m->body + batch_at;
	uint32_t size = m->body_size - batch_at;
	bool has_time = batch_has_time(batch, size);
	if ((q->me->config.batch_digest == BATCH_DIGEST_WHOLE && outline_applies(batch, size)) ||
	    requests_screen_batch(q, batch, size, NULL) == VERDICT_DROP)
		return false;
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message request;
	while (batch_next(&cursor, &q->me->scope, &request)) {
		if (request.header->proof != q->me->config.request_proof ||
		    (!has_time && (request.header->view & REQUEST_TIMED) != 0))
			return false;
		claims_add_message(
		    claims, &request, KEY_CLIENT + request.header->sender, q->me->config.self);
	}
	outlines_screen(q->me, m, batch_at, claims);
	return true;
}

bool
intake_record_fits(const struct requests *q, const struct message *m, uint32_t batch_at)
{
	struct batch_cursor cursor = batch_cursor(m->body + batch_at, m->body_size - batch_at);
	struct message request;
	for (uint32_t count = 0; !batch_cursor_done(&cursor); count++) {
		if (count == q->logged_count_max || !batch_next(&cursor, &q->me->scope, &request) ||
		    request.header->size > q->me->config.request_size_max ||
		    request.header->seq == 0 || !requests_has_client(q, request.header->sender))
			return false;
	}
	return true;
}

static bool
is_under_way(const struct intake *in, const struct message_header *request)
{
	const struct carrier *c = &in->carriers[request->sender];
	return c->timestamp == request->seq && in->is_under_way(in->owner, c);
}

/* How many replicas come before this one as the request's proposer. */
static uint32_t
turn_of(const struct intake *in, const struct message_header *request)
{
	uint32_t self = in->requests->me->config.self;
	uint32_t n = in->requests->me->config.replicas_count;
	uint32_t named = (uint16_t)(request->view >> INTAKE_PROPOSER_SHIFT) % n;
	replica_set before = set_below(self) ^ set_below(named) ^ (named > self ? set_below(n) : 0);
	return set_count(before & ~in->absent);
}

/* It waits for the disk as a batch would, so clients avoid a replica whose disk is slow. */
static void
receipt_send(const struct intake *in, const struct message_header *request, struct outbox *out)
{
	const struct requests *q = in->requests;
	const struct letter letter = {.type = in->receipt_type,
	    .proof = q->me->config.reply_proof,
	    .instance = request->sender,
	    .seq = request->seq};
	outbox_write(out, outbox_send_client(out, request->sender), &q->me->stamp, &letter);
}

/* No own batch has it, so it keeps its place. An inherited place has had its wait. */
static void
hold_back(struct pool *p, uint32_t cell)
{
	if (p->cells[cell].inherits)
		return;
	pool_order(p, cell);
	p->cells[cell].deferred = true;
}

void
intake_on_request(struct intake *in, const struct message *m, bool ready, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct requests *q = in->requests;
	const struct message_header *pending = requests_pending(q, h->sender);
	bool repeated = pending != NULL && pending->seq == h->seq;
	if ((h->view & INTAKE_PROBE) != 0 && ready)
		receipt_send(in, h, out);
	requests_take(q, m, 0, out);
	pending = requests_pending(q, h->sender);
	if (pending == NULL || pending->seq != h->seq)
		return;
	uint32_t cell = requests_client(q, h->sender)->cell - 1;
	bool wanted = turn_of(in, h) == 0 && !is_under_way(in, h);
	if (repeated && wanted)
		pool_unorder(&q->pool, cell);
	else if (!repeated && (!wanted || q->pool.cells[cell].ordered))
		hold_back(&q->pool, cell);
}

/* Only the first batch of another author counts, or a liar could renew its claim for ever. */
void
intake_carry(struct intake *in, struct carrier by, const uint8_t *batch, uint32_t size)
{
	struct requests *q = in->requests;
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message request;
	while (batch_next(&cursor, &q->me->scope, &request)) {
		const struct message_header *h = request.header;
		struct carrier *c = &in->carriers[h->sender];
		if (h->seq < c->timestamp ||
		    (h->seq == c->timestamp && by.author != q->me->config.self))
			continue;
		*c = (struct carrier){h->seq, by.position, by.author};
		const struct message_header *pending = requests_pending(q, h->sender);
		if (pending == NULL || pending->seq != h->seq)
			continue;
		uint32_t cell = requests_client(q, h->sender)->cell - 1;
		if (by.author == q->me->config.self)
			pool_order(&q->pool, cell);
		else
			hold_back(&q->pool, cell);
	}
}

void
intake_tick(struct intake *in, struct outbox *out)
{
	struct requests *q = in->requests;
	struct pool *p = &q->pool;
	uint64_t turn_ns = q->me->config.view_timeout_ns / TURN_PART;
	for (uint32_t at = p->first; at != 0; at = p->cells[at - 1].next) {
		const struct message_header *h = pool_request(p, at - 1);
		if (p->cells[at - 1].ordered && !is_under_way(in, h) &&
		    q->me->now_ns >= p->cells[at - 1].arrived_ns + turn_of(in, h) * turn_ns)
			pool_unorder(p, at - 1);
	}
	requests_look_again(q);
	(void)requests_spread(q, out);
}
