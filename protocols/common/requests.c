/* SPDX-License-Identifier: Apache-2.0 */
/* See requests.h. */
#include "protocols/common/requests.h"

#include "engine/api/outline.h"
#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"
#include "protocols/common/relays.h"
#include "protocols/common/replies.h"

/* The digest of a complaint that is said again. */
static const uint8_t complaint_again32[32] = {1};

/* ---- memory ------------------------------------------------------------------- */

struct layout {
	size_t clients, refused, waits, cells, bytes, end;
	struct pool_shape shape;
};

static struct layout
layout_of(const struct protocol_config *config)
{
	struct layout l;
	uint32_t clients_count =
	    (config->slots_count + config->instances_count - 1) / config->instances_count;
	l.shape = pool_shape(config, clients_count);
	l.clients = 0;
	l.refused = l.clients + clients_count * sizeof(struct client_state);
	l.waits = l.refused + clients_count * sizeof(uint64_t);
	l.cells = bft_rounded(l.waits + clients_count * sizeof(struct relay_wait[2]));
	l.bytes = l.cells + bft_rounded(l.shape.cells_count * sizeof(struct pool_cell));
	l.end = l.bytes + bft_rounded(pool_bytes_size(l.shape));
	return l;
}

size_t
requests_size(const struct protocol_config *config)
{
	return layout_of(config).end;
}

void
requests_init(struct requests *q, const struct member *me, void *memory)
{
	const struct protocol_config *config = &me->config;
	struct layout l = layout_of(config);
	uint8_t *base = memory;
	check((uintptr_t)memory % 64 == 0);
	check(config->batch_size_max % 8 == 0);
	check(requests_room(me) >= batch_padded(config->request_size_max));
	*q = (struct requests){
	    .me = me,
	    .clients = (void *)(base + l.clients),
	    .refused_ns = (void *)(base + l.refused),
	    .waits = (void *)(base + l.waits),
	    .places = ((1ull << 32) + config->instances_count - 1) / config->instances_count,
	    .logged_count_max = config->batch_count_max,
	    .crowd_round = 1,
	    .lenient_until_ns = config->durable || config->restarted ? TIME_NEVER : 0,
	};
	pool_init(&q->pool, (void *)(base + l.cells), base + l.bytes, l.shape);
}

/* ---- requests ------------------------------------------------------------------ */

/*
 * A vector, or the signature to which a client falls back. A `logged` request is not verified, and
 * may date from before a restart with --request-auth sign.
 */
static inline bool
proof_fits(const struct protocol_config *config, uint8_t proof, bool logged)
{
	return proof == config->request_proof ||
	       (proof == PROOF_SIGNATURE && config->request_proof == PROOF_VECTOR) ||
	       (logged && proof == PROOF_VECTOR && config->request_proof == PROOF_SIGNATURE);
}

static inline bool
request_fits(const struct requests *q, const struct message_header *h, bool logged)
{
	const struct protocol_config *config = &q->me->config;
	return proof_fits(config, h->proof, logged) && h->size <= config->request_size_max &&
	       h->seq != 0 && requests_has_client(q, h->sender);
}

enum verdict
requests_screen(const struct requests *q, const struct message *m, struct claims *claims)
{
	const struct protocol_config *config = &q->me->config;
	const struct message_header *h = m->header;
	if (!request_fits(q, h, false))
		return VERDICT_DROP;
	const struct client_state *c = requests_client(q, h->sender);
	if (h->seq < c->executed)
		return VERDICT_DROP;
	/* Its batch has overtaken it, and the reply has been sent. */
	if (h->seq == c->executed && (h->view & (BFT_TO_ALL | BFT_WHOLE)) == BFT_TO_ALL)
		return VERDICT_DROP;
	if (h->type == BFT_READ && !config->reads)
		return VERDICT_DROP;
	/* A signature is dear to check: not of clients of whom nobody complains. */
	bool signs = c->may_sign || c->complaints != 0 || config->request_proof == PROOF_SIGNATURE;
	if (h->proof == PROOF_SIGNATURE && !signs && q->me->now_ns >= q->lenient_until_ns)
		return VERDICT_DROP;
	claims_add_message(claims, m, KEY_CLIENT + h->sender, config->self);
	return VERDICT_STEP;
}

/*
 * The rule of the queue: a client keeps its place and its waiting time until a request of it is in
 * a batch or executed, whatever it sends meanwhile, and also while it finds no cell. Only an
 * execution restarts the wait for the oldest place; one that is vacated otherwise passes its wait
 * on. So no client can keep a dead leader in office, or have a live one pass it over.
 */
static void
pending_drop(struct requests *q, struct client_state *c)
{
	pool_remove(&q->pool, c->cell - 1);
	c->cell = 0;
	if (q->pool.first != 0)
		q->head_ns = max_u64(q->head_ns, q->pool.cells[q->pool.first - 1].arrived_ns);
}

void
requests_place_yield(struct requests *q, uint32_t cell)
{
	if (q->pool.first == cell + 1)
		q->head_ns = q->me->now_ns;
	q->pool.cells[cell].inherits = false;
	q->pool.cells[cell].arrived_ns = q->me->now_ns;
	pool_move(&q->pool, cell, q->pool.last);
}

/* Frees the cell of the newest request that came after `since_ns`, if one is large enough. */
static void
newest_evict(struct requests *q, uint32_t size, uint64_t since_ns)
{
	const struct pool *p = &q->pool;
	uint32_t at = p->last;
	while (at != 0 && at <= p->small_count && size > POOL_SMALL_SIZE)
		at = p->cells[at - 1].previous;
	if (at == 0 || p->cells[at - 1].arrived_ns <= since_ns)
		return;
	const struct message_header *h = pool_request(p, at - 1);
	struct client_state *c = requests_client(q, h->sender);
	/* Where a sequencer orders, the request may only have been passed on to it. */
	bool batched = p->cells[at - 1].ordered && !p->cells[at - 1].deferred &&
		       q->me->config.sequencers_count == 0;
	/* It keeps its place even if it is batched, for that batch may be abandoned. */
	q->refused_ns[c - q->clients] = p->cells[at - 1].arrived_ns;
	if (batched && (c->marked_in != q->round || c->marked < h->seq)) {
		c->marked = h->seq;
		c->marked_in = q->round;
	}
	q->pool_full++;
	pending_drop(q, c);
}

/* Cells go to those who asked first, or a few eager clients could keep them all. */
static uint32_t
cell_take(struct requests *q, const struct client_state *c, const struct message *m)
{
	struct pool *p = &q->pool;
	uint64_t *refused_ns = &q->refused_ns[c - q->clients];
	if (__builtin_expect(q->pool_full == 0 || *refused_ns == 0, 1)) {
		uint32_t cell = pool_add(p, m, q->me->now_ns);
		if (cell == UINT32_MAX)
			*refused_ns = q->me->now_ns;
		return cell;
	}
	if (*pool_free_list(p, m->header->size) == 0)
		newest_evict(q, m->header->size, *refused_ns);
	uint32_t previous = p->last;
	uint32_t cell = pool_add(p, m, *refused_ns);
	if (cell == UINT32_MAX)
		return cell;
	while (previous != 0 && p->cells[previous - 1].arrived_ns > *refused_ns)
		previous = p->cells[previous - 1].previous;
	pool_move(p, cell, previous);
	*refused_ns = 0;
	return cell;
}

static void
request_keep(struct requests *q, const struct message *m, replica_set orderer, struct outbox *out)
{
	struct client_state *c = requests_client(q, m->header->sender);
	if (c->cell != 0) {
		/* A replica that learns no commits has only this sign, which a liar could feign. */
		if (!q->me->config.byzantine)
			q->served_ns[q->pool.cells[c->cell - 1].spread] = q->me->now_ns;
		if (q->pool.cells[c->cell - 1].ordered)
			pending_drop(q, c);
	}
	if (q->pool.count == 0)
		q->head_ns = q->me->now_ns;
	uint32_t cell = c->cell != 0 ? pool_replace(&q->pool, c->cell - 1, m) : cell_take(q, c, m);
	/* It may have been executed while the state was fetched: the cache knows. */
	bool doubtful = !requests_is_settled(q, c);
	if (doubtful)
		replies_recall(m->header->sender, m->header->seq, out);
	if (cell == UINT32_MAX) {
		q->pool_full++;
		relay_overflow(q, m, orderer, out);
		return;
	}
	c->cell = cell + 1;
	if (c->marked_in == q->round && m->header->seq <= c->marked)
		pool_order(&q->pool, cell);
	if (doubtful)
		pool_doubt(&q->pool, cell);
	relay_first(q, cell, orderer, out);
}

/*
 * The first is of MACs that do not hold here. `again` reminds others that they are to
 * accept the client's signatures: it is no reason for a further term, or those whose
 * terms end at different times would prolong each other's for ever.
 */
static void
complaint_send(const struct requests *q, uint16_t client, bool again, struct outbox *out)
{
	struct word word = {
	    .type = BFT_COMPLAINT,
	    .view = q->me->view,
	    .seq = client,
	    .digest32 = again ? complaint_again32 : NULL,
	};
	member_say(q->me, member_others(q->me), &word, out);
}

/*
 * A client that has to sign: one that does not know it is told so; of one that
 * does, the others hear again, for they would not take its signature else.
 */
static bool
signing_settle(struct requests *q, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct protocol_config *config = &q->me->config;
	if (h->proof != PROOF_SIGNATURE && config->request_proof != PROOF_SIGNATURE) {
		replies_must_sign(q, h->sender, h->seq, out);
		return false;
	}
	if (set_has(requests_client(q, h->sender)->complaints, config->self))
		complaint_send(q, h->sender, true, out);
	return true;
}

/* While anybody may sign. False: the request is dropped, because it is not signed. */
static bool
signature_judge(struct requests *q, const struct message_header *h, struct outbox *out)
{
	struct client_state *c = requests_client(q, h->sender);
	c->may_sign |= h->proof == PROOF_SIGNATURE;
	q->lenient_until_ns = min_u64(q->lenient_until_ns,
	    q->me->now_ns + REQUESTS_LENIENT_TIMEOUTS * q->me->config.view_timeout_ns);
	if (q->signatures < SIGNING_DEMANDED || h->proof == PROOF_SIGNATURE || c->must_sign ||
	    h->seq <= c->executed)
		return true;
	replies_must_sign(q, h->sender, h->seq, out);
	return q->signatures != SIGNING_REQUIRED;
}

/* A strict order, so that replayed copies cannot replace each other for ever. */
static bool
supersedes(const struct message_header *h, const struct message_header *pending)
{
	if (h->seq != pending->seq)
		return h->seq > pending->seq;
	return h->proof == PROOF_SIGNATURE && pending->proof != PROOF_SIGNATURE;
}

/* Only the clients of Byzantine modes mark their retries. */
static bool
retry_goes_to_all(struct requests *q, const struct message *m, struct outbox *out)
{
	return !q->me->config.byzantine && relay_last_resort(q, m, out);
}

void
requests_take(struct requests *q, const struct message *m, replica_set orderer, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct client_state *c = requests_client(q, h->sender);
	if (__builtin_expect((h->view & BFT_WHOLE) != 0, 0) && q->me->config.byzantine &&
	    relay_last_resort(q, m, out)) {
		/* The others may want a signature, for a complaint that never came here. */
		c->may_sign = true;
		/* Those who complained of the client may have told this replica alone. */
		if (h->proof != q->me->config.request_proof)
			complaint_send(q, h->sender, true, out);
		return;
	}
	requests_ease(q, c);
	if ((__builtin_expect(q->me->now_ns < q->lenient_until_ns, 0) &&
		!signature_judge(q, h, out)) ||
	    (c->must_sign && h->seq > c->executed && !signing_settle(q, m, out))) {
		/* One that was executed while the state was fetched is answered all the same. */
		if (!requests_is_settled(q, c))
			replies_recall(h->sender, h->seq, out);
		return;
	}
	if (h->view & BFT_WHOLE)
		c->whole = h->seq;
	if (h->seq < c->executed)
		return;
	/* Read the reply cache before arming a timer for a request that comes again. */
	if (h->seq == c->executed) {
		/* The client may lack the answer of any replica, this one included. */
		(void)retry_goes_to_all(q, m, out);
		replies_recall(h->sender, h->seq, out);
		return;
	}
	const struct message_header *pending = requests_pending(q, h->sender);
	if (pending != NULL && !supersedes(h, pending)) {
		if (!retry_goes_to_all(q, m, out))
			relay_retry(q, m, orderer, out);
		/* Nor did a full queue, or a state on its way, let the cache be asked for good. */
		if (pending->seq == h->seq && q->pool.cells[c->cell - 1].doubtful)
			replies_recall(h->sender, h->seq, out);
		return;
	}
	/* Nor is one that a batch holds ordered again because it is signed now. */
	if (pending != NULL && pending->seq == h->seq && q->pool.cells[c->cell - 1].ordered)
		return;
	request_keep(q, m, orderer, out);
}

/* ---- clients whose MACs hold at some replicas only ------------------------------- */

enum verdict
requests_screen_complaint(const struct requests *q, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (!member_proof_fits(q->me, h) || m->body_size != 0 || h->seq > UINT16_MAX ||
	    !requests_has_client(q, (uint16_t)h->seq))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, q->me->config.self);
	return VERDICT_STEP;
}

static void
signing_begin(struct requests *q, struct client_state *c)
{
	check(!c->must_sign);
	c->must_sign = true;
	c->may_sign = true;
	c->term_end = q->executed_seq + requests_term(c);
	if (c->relapses < REQUESTS_RELAPSES_MAX)
		c->relapses++;
}

/* f + 1 complain: one of them is correct, and the client's MACs are bad there. */
static void
complaints_judge(struct requests *q, uint16_t client, uint64_t timestamp, struct outbox *out)
{
	struct client_state *c = requests_client(q, client);
	if (c->must_sign || quorum_count(c->complaints) < quorum_weak(q->me->config.faults))
		return;
	signing_begin(q, c);
	/* What waits here without a signature would be refused wherever it is proposed. */
	const struct message_header *pending = requests_pending(q, client);
	if (pending != NULL && pending->proof != PROOF_SIGNATURE)
		pending_drop(q, c);
	replies_must_sign(q, client, timestamp, out);
}

void
requests_demand_signature(struct requests *q, uint16_t client, struct outbox *out)
{
	struct client_state *c = requests_client(q, client);
	const struct message_header *pending = requests_pending(q, client);
	if (c->must_sign || q->me->config.request_proof != PROOF_VECTOR)
		return;
	signing_begin(q, c);
	replies_must_sign(q, client, pending != NULL ? pending->seq : c->executed + 1, out);
	if (pending != NULL && pending->proof != PROOF_SIGNATURE)
		pending_drop(q, c);
}

void
requests_set_signatures(struct requests *q, enum signing_policy policy)
{
	bool purges = policy == SIGNING_REQUIRED && q->signatures != policy;
	const struct protocol_config *config = &q->me->config;
	/* A peer may tell any client to sign, which then does so beyond the end of the term. */
	if (policy != SIGNING_BY_CLIENT && q->signatures == SIGNING_BY_CLIENT) {
		for (uint32_t i = config->instance; i < config->slots_count;
		     i += config->instances_count)
			requests_client(q, (uint16_t)i)->may_sign = true;
	}
	q->signatures = policy;
	if (policy != SIGNING_BY_CLIENT)
		q->lenient_until_ns = max_u64(q->lenient_until_ns,
		    q->me->now_ns + REQUESTS_LENIENT_TIMEOUTS * q->me->config.view_timeout_ns);
	for (uint32_t at = purges ? q->pool.first : 0; at != 0;) {
		const struct message_header *h = pool_request(&q->pool, at - 1);
		at = q->pool.cells[at - 1].next;
		if (h->proof != PROOF_SIGNATURE)
			pending_drop(q, requests_client(q, h->sender));
	}
}

/* Tells everybody, even if the client has to sign here: the leader's term may be over. */
static bool
complain(struct requests *q, const struct message_header *request, struct outbox *out)
{
	struct client_state *c = requests_client(q, request->sender);
	replica_set own = replica_bit(q->me->config.self);
	q->macs_failed++;
	if (request->proof == PROOF_SIGNATURE)
		return false;
	c->complaints |= own;
	complaint_send(q, request->sender, false, out);
	complaints_judge(q, request->sender, request->seq, out);
	return true;
}

void
requests_on_complaint(struct requests *q, const struct message *m, struct outbox *out)
{
	uint16_t client = (uint16_t)m->header->seq;
	struct client_state *c = requests_client(q, client);
	if (c->may_sign && digest_equal(m->header->digest, complaint_again32))
		return;
	c->complaints |= replica_bit(m->header->sender);
	const struct message_header *pending = requests_pending(q, client);
	complaints_judge(q, client, pending != NULL ? pending->seq : c->executed + 1, out);
}

/* ---- the own batches ------------------------------------------------------------- */

uint64_t
requests_oldest_ns(const struct requests *q)
{
	uint32_t oldest = q->pool.unordered_first;
	while (oldest != 0 && !pool_is_free(&q->pool, oldest - 1))
		oldest = q->pool.cells[oldest - 1].next;
	return oldest == 0 ? TIME_NEVER : q->pool.cells[oldest - 1].arrived_ns;
}

uint32_t
requests_measure_within(struct requests *q, uint32_t room, uint32_t *size)
{
	const struct protocol_config *config = &q->me->config;
	uint32_t count = 0;
	uint32_t full_size = requests_full_size(q->me);
	*size = 0;
	q->timed = false;
	for (uint32_t at = pool_next(&q->pool); at != 0 && count < config->batch_count_max;
	     at = q->pool.cells[at - 1].next) {
		const struct pool_cell *c = &q->pool.cells[at - 1];
		if (!pool_is_free(&q->pool, at - 1))
			continue;
		if (*size + c->size > room || *size >= full_size ||
		    requests_fill_half(q, count, *size))
			break;
		*size += c->size;
		q->timed |= c->timed;
		count++;
	}
	uint16_t macs_count = config->request_proof == PROOF_SIGNATURE ? 0 : config->replicas_count;
	q->outlined = !q->timed && config->batch_digest == BATCH_DIGEST_STRIPED &&
		      config->request_proof != PROOF_NONE && outline_pays(count, *size, macs_count);
	if (q->timed || q->outlined)
		*size += BATCH_TIME_SIZE;
	return count;
}

/* Who asks at present, told by who has asked: each counts once in so many batches. */
static void
crowd_meet(struct requests *q, struct client_state *c)
{
	q->crowd_met += c->crowd_mark != q->crowd_round;
	c->crowd_mark = q->crowd_round;
}

static void
crowd_count(struct requests *q)
{
	if (q->crowd_met > q->crowd)
		q->crowd = q->crowd_met;
	if (++q->crowd_batches < REQUESTS_CROWD_BATCHES)
		return;
	q->crowd = q->crowd_met;
	q->crowd_met = 0;
	q->crowd_batches = 0;
	/* Nobody has been met in round 0. */
	q->crowd_round = q->crowd_round < UINT8_MAX ? (uint8_t)(q->crowd_round + 1) : 1;
}

void
requests_write(struct requests *q, uint8_t *body, uint32_t count)
{
	uint32_t at = pool_next(&q->pool);
	const struct protocol_config *config = &q->me->config;
	uint8_t *batch = body;
	if ((q->timed || q->outlined) && count > 0) {
		batch_time_write(body, q->timed ? q->me->wall_us : 0);
		body += BATCH_TIME_SIZE;
	}
	for (uint32_t written = 0; written < count; at = q->pool.cells[at - 1].next) {
		const struct pool_cell *c = &q->pool.cells[at - 1];
		if (!pool_is_free(&q->pool, at - 1))
			continue;
		const struct message_header *request = pool_request(&q->pool, at - 1);
		batch_copy(body, request, c->size);
		crowd_meet(q, requests_client(q, request->sender));
		body += c->size;
		written++;
		if (RULE(BFT_TWICE) || q->batches % 2 != 0)
			pool_order(&q->pool, at - 1);
	}
	q->batches++;
	q->batched += count;
	if (count == 0)
		return;
	if (config->batch_digest == BATCH_DIGEST_STRIPED)
		outline_stripe(batch, (uint32_t)(body - batch), config->replicas_count);
	else if (config->batch_digest == BATCH_DIGEST_OUTLINE)
		outline_choose(batch, (uint32_t)(body - batch), config->replicas_count);
	q->written_ns = q->me->now_ns;
	crowd_count(q);
}

void
requests_undone(struct requests *q, const uint8_t *batch, uint32_t size)
{
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message m;
	while (batch_next(&cursor, &q->me->scope, &m)) {
		struct client_state *c = requests_client(q, m.header->sender);
		if (c->executed == m.header->seq)
			c->executed--;
	}
}

void
requests_mark(struct requests *q, const uint8_t *batch, uint32_t size)
{
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message m;
	while (batch_next(&cursor, &q->me->scope, &m)) {
		const struct message_header *pending = requests_pending(q, m.header->sender);
		struct client_state *c = requests_client(q, m.header->sender);
		if (c->marked_in != q->round || c->marked < m.header->seq)
			c->marked = m.header->seq;
		c->marked_in = q->round;
		if (pending != NULL && pending->seq <= m.header->seq)
			pool_order(&q->pool, c->cell - 1);
	}
}

/* ---- others' batches --------------------------------------------------------------- */

/* "or it holds the client's own direct copy" */
static bool
is_pending(const struct requests *q, const struct message_header *request)
{
	const struct message_header *own = requests_pending(q, request->sender);
	return own != NULL && own->size == request->size && memcmp(own, request, own->size) == 0;
}

enum verdict
requests_screen_batch(
    const struct requests *q, const uint8_t *batch, uint32_t size, struct claims *claims)
{
	const struct protocol_config *config = &q->me->config;
	struct batch_cursor cursor = batch_cursor(batch, size);
	uint32_t count_max = claims != NULL ? config->batch_count_max : q->logged_count_max;
	uint32_t count = 0;
	/* Nobody asks for the time alone. */
	if (size > 0 && batch_cursor_done(&cursor))
		return VERDICT_DROP;
	if (config->batch_digest != BATCH_DIGEST_STRIPED && outline_is_striped(batch, size))
		return VERDICT_DROP;
	while (!batch_cursor_done(&cursor)) {
		struct message request;
		if (count++ == count_max || !batch_next(&cursor, &q->me->scope, &request) ||
		    !request_fits(q, request.header, claims == NULL))
			return VERDICT_DROP;
		requests_prefetch(q, request.header->sender);
		if (claims == NULL)
			continue;
		uint32_t first = claims->count;
		claims_add_message(
		    claims, &request, KEY_CLIENT + request.header->sender, config->self);
		for (uint32_t i = first; i < claims->count; i++)
			claims->list[i].optional = true;
		/* The client's own copy has usually been proven here already. */
		if ((request.header->view & BFT_TO_ALL) != 0 && is_pending(q, request.header)) {
			for (uint32_t i = first; i < claims->count; i++)
				claims->list[i].kind = CLAIM_PROVEN;
		}
	}
	return VERDICT_STEP;
}

bool
requests_are_simple(struct requests *q, const uint8_t *batch, uint32_t size)
{
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message request;
	q->batch_mark++;
	while (batch_next(&cursor, &q->me->scope, &request)) {
		struct client_state *c = requests_client(q, request.header->sender);
		if (c->batch_mark == q->batch_mark)
			return false;
		c->batch_mark = q->batch_mark;
	}
	return true;
}

/*
 * A client that signs has been told to, by f + 1. Who lost its memory knows of no complaint,
 * and would drop what the client sends it until its term is over.
 */
static inline void
signing_learn(struct requests *q, const struct message_header *request)
{
	if (__builtin_expect(request->proof == PROOF_SIGNATURE, 0))
		requests_client(q, request->sender)->may_sign = true;
}

/* Of a batch that begins with one. */
static bool
time_holds(const struct requests *q, const struct request_batch *batch, struct outbox *out)
{
	uint64_t view_us = (q->me->config.view_timeout_ns << batch->backoff) / 1000;
	uint64_t late_us =
	    BATCH_TIME_AHEAD_US + REQUESTS_LATE_TIMEOUTS * view_us + q->me->held_ms * 1000ull;
	uint64_t time_us = batch_time(batch->data, batch->size)->us;
	uint64_t wall_us = q->me->wall_us;
	if (time_us > wall_us + BATCH_TIME_AHEAD_US && RULE(BFT_TIME_AHEAD)) {
		outbox_note(out, "refuses a batch whose time is %lu ms ahead of this host's clock",
		    (time_us - wall_us) / 1000, 0, 0);
		return false;
	}
	if (time_us + late_us < wall_us && RULE(BFT_TIME_LATE)) {
		outbox_note(out, "refuses a batch whose time is %lu ms behind this host's clock",
		    (wall_us - time_us) / 1000, 0, 0);
		return false;
	}
	return true;
}

bool
requests_hold(struct requests *q, const struct request_batch *batch, struct outbox *out)
{
	bool has_time = batch_has_time(batch->data, batch->size);
	if (__builtin_expect(has_time, 0) && !time_holds(q, batch, out))
		return false;
	if (q->me->config.request_proof == PROOF_NONE)
		return true;
	struct batch_cursor cursor = batch_cursor(batch->data, batch->size);
	const bool *holds = batch->holds;
	struct message request;
	bool all = true;
	uint64_t flags = 0;
	uint32_t complaints = 0;
	while (batch_next(&cursor, &q->me->scope, &request)) {
		bool authentic = *holds++;
		flags |= request.header->view;
		if (request.body_size > 0)
			authentic &= *holds++;
		if (__builtin_expect(authentic, 1)) {
			signing_learn(q, request.header);
			continue;
		}
		if (is_pending(q, request.header))
			continue;
		all = false;
		if (complaints < REQUESTS_COMPLAINTS_MAX)
			complaints += complain(q, request.header, out);
	}
	bool lacks_time = (flags & REQUEST_TIMED) != 0 && !has_time && RULE(BFT_TIME_LATE);
	return all && !lacks_time;
}

/* ---- after execution --------------------------------------------------------------- */

void
requests_moved(struct requests *q)
{
	q->moves++;
	for (uint32_t at = q->pool.first; at != 0; at = q->pool.cells[at - 1].next)
		pool_doubt(&q->pool, at - 1);
	q->recheck = q->pool.count > 0 ? 1 : 0;
}

void
requests_look_again(struct requests *q)
{
	uint32_t at = q->moves == 0 || q->recheck != 0 ? 0 : q->pool.first;
	while (at != 0 && !q->pool.cells[at - 1].doubtful)
		at = q->pool.cells[at - 1].next;
	if (at != 0)
		q->recheck = 1;
}

void
requests_on_new(struct requests *q, uint16_t client, uint64_t timestamp)
{
	struct client_state *c = requests_client(q, client);
	const struct message_header *pending = requests_pending(q, client);
	/* The state may have moved back, behind what was executed in vain. */
	if (c->executed >= timestamp)
		c->executed = timestamp - 1;
	/* Of an older one that is still here nothing was said. */
	if (pending == NULL || pending->seq < timestamp)
		return;
	c->settled = q->moves;
	pool_settle(&q->pool, c->cell - 1);
}

static bool
is_in_doubt(const struct pool_cell *c)
{
	return c->size != 0 && c->doubtful;
}

void
requests_recheck(struct requests *q, struct outbox *out)
{
	uint32_t cells = q->pool.cells_count;
	for (uint32_t i = 0; i < REQUESTS_RECALLS_MAX; i++) {
		while (q->recheck <= cells && !is_in_doubt(&q->pool.cells[q->recheck - 1]))
			q->recheck++;
		if (q->recheck > cells) {
			q->recheck = 0;
			return;
		}
		const struct message_header *h = pool_request(&q->pool, q->recheck - 1);
		replies_recall(h->sender, h->seq, out);
		q->recheck++;
	}
}

void
requests_audit(const struct requests *q)
{
	const struct pool *p = &q->pool;
	uint32_t pending = 0;
	uint32_t unordered = 0;
	for (uint32_t at = p->first; at != 0; at = p->cells[at - 1].next) {
		const struct message_header *h = pool_request(p, at - 1);
		check(requests_client(q, h->sender)->cell == at);
		check(h->seq > requests_client(q, h->sender)->executed);
		pending++;
		unordered += pool_is_free(p, at - 1);
	}
	check(pending == p->count);
	check(unordered == p->unordered);
	check(q->recheck <= p->cells_count + 1);
}
