/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bft/requests.c by itself: for how long a client has to sign, when the reply cache is
 * asked for a request that waits, what is not ordered before it has answered, and how
 * many clients ask at present.
 */
#include "protocols/common/batcher.h"
#include "tests/support/unit.h"

#include <stdlib.h>

enum {
	SLOTS = 64,
	REQUEST_SIZE = 256,
	BATCH_SIZE = 4096,
	ENVELOPE_SIZE = 2048,
	ENVELOPES = 8,
	CLIENT = 5,
	TIMEOUT_NS = 1024,
};

static struct rig {
	struct member me;
	struct requests requests;
	struct outbox out;
	uint8_t *memory;
	uint64_t envelopes[ENVELOPES][ENVELOPE_SIZE / 8];
	uint64_t batch[BATCH_SIZE / 8];
} rig;

/* Its machine of the last of `instances` instances. */
static void
open_instance(uint16_t self, uint16_t instances)
{
	struct protocol_config config = {
	    .replicas_count = 4,
	    .faults = 1,
	    .self = self,
	    .instance = (uint16_t)(instances - 1),
	    .instances_count = instances,
	    .slots_count = SLOTS,
	    .view_timeout_ns = TIMEOUT_NS,
	    .protocol_proof = PROOF_SIGNATURE,
	    .request_proof = PROOF_VECTOR,
	    .reply_proof = PROOF_MAC,
	    .request_size_max = REQUEST_SIZE,
	    .batch_count_max = 8,
	    .batch_size_max = BATCH_SIZE,
	};
	memset(&rig, 0, sizeof(rig));
	member_init(&rig.me, &config);
	rig.memory = aligned_alloc(64, requests_size(&config));
	CU_ASSERT_PTR_NOT_NULL_FATAL(rig.memory);
	memset(rig.memory, 0, requests_size(&config));
	requests_init(&rig.requests, &rig.me, rig.memory);
}

static void
open_replica(uint16_t self)
{
	open_instance(self, 1);
}

static void
close_replica(void)
{
	requests_audit(&rig.requests);
	free(rig.memory);
}

static void
out_clear(void)
{
	rig.out = (struct outbox){.sends_ready = ENVELOPES};
	for (uint32_t i = 0; i < ENVELOPES; i++) {
		rig.out.sends[i].header = (void *)rig.envelopes[i];
		rig.out.sends[i].capacity = ENVELOPE_SIZE;
	}
}

/* ---- Terms ------------------------------------------------------------------------ */

/* How many batches are executed until the client need not sign any more. */
static uint64_t
term_served(void)
{
	struct requests *q = &rig.requests;
	struct client_state *c = &q->clients[CLIENT];
	out_clear();
	requests_demand_signature(q, CLIENT, &rig.out);
	CU_ASSERT_TRUE(c->must_sign);
	CU_ASSERT_EQUAL(rig.out.sends_count, 1);
	uint64_t from = q->executed_seq;
	while (c->must_sign) {
		q->executed_seq++;
		requests_ease(q, c);
	}
	return q->executed_seq - from;
}

/* C05: a client whose MACs are bad again and again spoils a batch ever more rarely. */
static void
terms_grow(void)
{
	open_replica(1);
	uint64_t expected = REQUESTS_SIGNED_BATCHES;
	for (uint32_t i = 0; i < REQUESTS_RELAPSES_MAX; i++) {
		CU_ASSERT_EQUAL(term_served(), expected);
		expected *= 4;
	}
	/* Not without end: who is honest gets his MACs back some day. */
	CU_ASSERT_EQUAL(term_served(), expected);
	CU_ASSERT_EQUAL(term_served(), expected);
	close_replica();
}

/* A relapse is forgiven when a term has gone by without another one. */
static void
relapses_are_forgiven(void)
{
	open_replica(1);
	struct requests *q = &rig.requests;
	struct client_state *c = &q->clients[CLIENT];
	term_served();
	CU_ASSERT_EQUAL(term_served(), 4 * REQUESTS_SIGNED_BATCHES);
	CU_ASSERT_EQUAL(c->relapses, 2);
	while (c->relapses > 0) {
		CU_ASSERT_FALSE(c->must_sign);
		q->executed_seq++;
		requests_ease(q, c);
	}
	CU_ASSERT_EQUAL(c->term_end, 0);
	CU_ASSERT_EQUAL(term_served(), REQUESTS_SIGNED_BATCHES);
	close_replica();
}

/* ---- The reply cache -------------------------------------------------------------- */

static void
request_flagged(uint16_t client, uint64_t timestamp, replica_set orderer, uint64_t flags)
{
	uint64_t bytes[REQUEST_SIZE / 8] = {0};
	struct message_header *header = (void *)bytes;
	uint32_t size = (uint32_t)sizeof(*header) + proof_size(PROOF_VECTOR, 4);
	*header = (struct message_header){
	    .type = MESSAGE_REQUEST,
	    .proof = PROOF_VECTOR,
	    .sender = client,
	    .version = MESSAGE_VERSION,
	    .view = flags,
	    .seq = timestamp,
	    .size = size,
	};
	struct message m = {.header = header, .body = (const uint8_t *)(header + 1)};
	m.proof = m.body;
	out_clear();
	requests_take(&rig.requests, &m, orderer, &rig.out);
}

static void
request_comes(uint16_t client, uint64_t timestamp, replica_set orderer)
{
	request_flagged(client, timestamp, orderer, 0);
}

static void
expect_recalls(uint32_t count)
{
	CU_ASSERT_EQUAL(rig.out.deliveries_count, count);
	for (uint32_t i = 0; i < rig.out.deliveries_count; i++) {
		CU_ASSERT_EQUAL(rig.out.deliveries[i].kind, DELIVERY_RECALL);
		CU_ASSERT_EQUAL(rig.out.deliveries[i].client, CLIENT);
		CU_ASSERT_EQUAL(rig.out.deliveries[i].timestamp, 1);
	}
}

/* Whoever executed all himself knows what was executed; the primary need not ask either. */
static void
cache_is_left_alone(void)
{
	open_replica(0);
	request_comes(CLIENT, 1, replica_bit(0));
	expect_recalls(0);
	request_comes(CLIENT, 1, replica_bit(0));
	expect_recalls(0);
	close_replica();
}

/* After a move of the state: at first, and whenever the client asks again. */
static void
cache_is_asked(void)
{
	for (uint16_t orderer = 0; orderer < 2; orderer++) {
		open_replica(0);
		requests_moved(&rig.requests);
		request_comes(CLIENT, 1, replica_bit(orderer));
		expect_recalls(1);
		CU_ASSERT_EQUAL(rig.out.sends_count, orderer == 0 ? 0 : 1);
		request_comes(CLIENT, 1, replica_bit(orderer));
		expect_recalls(1);
		CU_ASSERT_EQUAL(rig.out.sends_count, 0);
		CU_ASSERT_EQUAL(rig.requests.pool.count, 1);
		close_replica();
	}
}

/* How many requests a batch would hold. */
static uint32_t
measured(void)
{
	uint32_t size;
	uint32_t count = requests_measure(&rig.requests, &size);
	CU_ASSERT_EQUAL(count, rig.requests.pool.unordered);
	CU_ASSERT_EQUAL(requests_oldest_ns(&rig.requests) == TIME_NEVER, count == 0);
	return count;
}

static void
cache_says(uint16_t flags, uint64_t timestamp)
{
	const struct result result = {.client = CLIENT, .flags = flags, .timestamp = timestamp};
	requests_on_result(&rig.requests, &result);
	requests_audit(&rig.requests);
}

/* Who leads right after a transfer orders nothing that the state may hold already. */
static void
doubtful_waits_for_the_cache(void)
{
	open_replica(0);
	request_comes(CLIENT, 1, replica_bit(0));
	CU_ASSERT_EQUAL(measured(), 1);
	requests_moved(&rig.requests);
	CU_ASSERT_EQUAL(measured(), 0);
	requests_requeue(&rig.requests);
	CU_ASSERT_EQUAL(measured(), 0);
	out_clear();
	requests_recheck(&rig.requests, &rig.out);
	expect_recalls(1);
	CU_ASSERT_EQUAL(rig.requests.recheck, 0);
	/* That a later one was not executed says nothing of it. */
	cache_says(RESULT_NEW, 2);
	CU_ASSERT_EQUAL(measured(), 0);
	cache_says(RESULT_NEW, 1);
	CU_ASSERT_EQUAL(measured(), 1);
	/* Moved once more, and this time it was executed. */
	requests_moved(&rig.requests);
	cache_says(RESULT_DUPLICATE, 1);
	CU_ASSERT_EQUAL(rig.requests.pool.count, 0);
	CU_ASSERT_EQUAL(measured(), 0);
	close_replica();
}

/* The answer got lost, and the client, who has its replies from others, does not ask again. */
static void
unanswered_doubt_is_looked_up_again(void)
{
	open_replica(0);
	request_comes(CLIENT, 1, replica_bit(0));
	requests_look_again(&rig.requests);
	CU_ASSERT_EQUAL(rig.requests.recheck, 0);
	requests_moved(&rig.requests);
	out_clear();
	requests_recheck(&rig.requests, &rig.out);
	expect_recalls(1);
	requests_look_again(&rig.requests);
	CU_ASSERT_NOT_EQUAL(rig.requests.recheck, 0);
	out_clear();
	requests_recheck(&rig.requests, &rig.out);
	expect_recalls(1);
	cache_says(RESULT_NEW, 1);
	requests_look_again(&rig.requests);
	CU_ASSERT_EQUAL(rig.requests.recheck, 0);
	close_replica();
}

/* One that came after the move, too; and then the client's next ones need not wait. */
static void
newcomer_waits_for_the_cache(void)
{
	open_replica(0);
	requests_moved(&rig.requests);
	request_comes(CLIENT, 1, replica_bit(0));
	expect_recalls(1);
	CU_ASSERT_EQUAL(measured(), 0);
	cache_says(RESULT_NEW, 1);
	CU_ASSERT_EQUAL(measured(), 1);
	cache_says(0, 1);
	request_comes(CLIENT, 2, replica_bit(0));
	expect_recalls(0);
	CU_ASSERT_EQUAL(measured(), 1);
	/* Stale: a later one was executed, and nobody here knows which. */
	requests_moved(&rig.requests);
	cache_says(RESULT_STALE, 2);
	CU_ASSERT_EQUAL(rig.requests.pool.count, 0);
	request_comes(CLIENT, 3, replica_bit(0));
	CU_ASSERT_EQUAL(rig.out.deliveries_count, 1);
	CU_ASSERT_EQUAL(measured(), 0);
	close_replica();
}

/* What a batch under way holds is not free because the cache does not have it yet. */
static void
ordered_stays_ordered(void)
{
	open_replica(0);
	request_comes(CLIENT, 1, replica_bit(0));
	requests_write(&rig.requests, (uint8_t *)rig.batch, 1);
	requests_moved(&rig.requests);
	cache_says(RESULT_NEW, 1);
	CU_ASSERT_EQUAL(measured(), 0);
	requests_requeue(&rig.requests);
	CU_ASSERT_EQUAL(measured(), 1);
	close_replica();
}

/* ---- The crowd -------------------------------------------------------------------- */

static void
batch_of(uint16_t first, uint16_t count, uint64_t timestamp)
{
	uint32_t size;
	for (uint16_t i = 0; i < count; i++)
		request_comes((uint16_t)(first + i), timestamp, replica_bit(0));
	CU_ASSERT_EQUAL(requests_measure(&rig.requests, &size), count);
	requests_write(&rig.requests, (uint8_t *)rig.batch, count);
	for (uint16_t i = 0; i < count; i++)
		requests_executed(&rig.requests, (uint16_t)(first + i), timestamp);
}

static void
crowd_is_counted(void)
{
	open_replica(0);
	CU_ASSERT_EQUAL(rig.requests.crowd, 0);
	/* Four times two of eight clients. */
	for (uint16_t i = 0; i < 4; i++) {
		batch_of(2 * i, 2, 1);
		CU_ASSERT_EQUAL(rig.requests.crowd, 2u * (i + 1));
	}
	for (uint64_t i = 4; i < REQUESTS_CROWD_BATCHES; i++)
		batch_of(0, 2, i);
	CU_ASSERT_EQUAL(rig.requests.crowd, 8);
	/* All but one have gone: after as many batches that is known. */
	for (uint64_t i = 0; i < REQUESTS_CROWD_BATCHES; i++) {
		CU_ASSERT_EQUAL(rig.requests.crowd, 8);
		batch_of(3, 1, 100 + i);
	}
	CU_ASSERT_EQUAL(rig.requests.crowd, 1);
	/* Empty batches say nothing of clients. */
	for (uint64_t i = 0; i < REQUESTS_CROWD_BATCHES; i++)
		requests_write(&rig.requests, (uint8_t *)rig.batch, 0);
	CU_ASSERT_EQUAL(rig.requests.crowd, 1);
	close_replica();
}

static void
large_batches_take_half_of_the_crowd(void)
{
	struct requests *q = &rig.requests;
	open_replica(0);
	for (uint16_t i = 0; i < 5; i++)
		batch_of(8 * i, 8, 1);
	CU_ASSERT_FALSE(requests_fill_half(q, 40, REQUESTS_HALF_SIZE_MAX));
	rig.me.config.batches_alternate = true;
	CU_ASSERT_FALSE(requests_fill_half(q, 40, REQUESTS_HALF_SIZE_MIN - 1));
	CU_ASSERT_TRUE(requests_fill_half(q, 20, REQUESTS_HALF_SIZE_MIN));
	CU_ASSERT_FALSE(requests_fill_half(q, 19, REQUESTS_HALF_SIZE_MAX - 1));
	CU_ASSERT_TRUE(requests_fill_half(q, 1, REQUESTS_HALF_SIZE_MAX));
	close_replica();
}

static void
group_commit_waits_for_half_of_a_crowd(void)
{
	struct requests *q = &rig.requests;
	open_replica(0);
	rig.me.config.batch_count_max = SLOTS;
	rig.me.config.batch_adaptive = rig.me.config.durable = true;
	for (uint16_t i = 0; i < 5; i++)
		batch_of(8 * i, 8, 1);
	for (uint16_t i = 0; i < 19; i++) {
		rig.me.now_ns = i * 50000ull + i;
		request_comes(i, 2, replica_bit(0));
		CU_ASSERT_EQUAL(batcher_deadline(q, 0), i < 18 ? rig.me.now_ns + 100000 : 1000000);
	}
	rig.me.config.durable = false;
	CU_ASSERT_EQUAL(batcher_deadline(q, 0), 0);
	rig.me.config.durable = true;
	request_comes(19, 2, replica_bit(0));
	CU_ASSERT_EQUAL(batcher_deadline(q, 0), 0);
	CU_ASSERT_EQUAL(batcher_deadline(q, TIME_NEVER), TIME_NEVER);
	close_replica();
}

static void
group_commit_spares_a_light_load(void)
{
	open_replica(0);
	rig.me.config.batch_adaptive = rig.me.config.durable = true;
	for (uint16_t i = 0; i < 40; i++)
		batch_of(i, 1, 1);
	request_comes(0, 2, replica_bit(0));
	CU_ASSERT_EQUAL(batcher_deadline(&rig.requests, 0), 0);
	close_replica();
}

/* ---- The time --------------------------------------------------------------------- */

/* Is the batch in the rig well formed, and would another replica vote for it at `wall_us`? */
static void
expect_judged(uint32_t size, uint64_t wall_us, bool holds)
{
	const bool proven[] = {true, true}; /* two requests without a body */
	const uint8_t *batch = (const uint8_t *)rig.batch;
	struct request_batch judged = {.data = batch, .size = size, .holds = proven, .backoff = 1};
	rig.me.wall_us = wall_us;
	CU_ASSERT_EQUAL(requests_screen_batch(&rig.requests, batch, size, NULL), VERDICT_STEP);
	CU_ASSERT_EQUAL(requests_hold(&rig.requests, &judged, &rig.out), holds);
}

/* A batch begins with the time where one of its requests asks for that. */
static void
time_is_written_and_judged(void)
{
	const uint64_t now_us = 1700000000000000;
	uint32_t size;
	uint32_t plain;
	open_replica(0);
	rig.me.wall_us = now_us;
	request_comes(CLIENT, 1, replica_bit(0));
	CU_ASSERT_EQUAL(requests_measure(&rig.requests, &plain), 1);
	request_flagged(CLIENT + 1, 1, replica_bit(0), REQUEST_TIMED);
	CU_ASSERT_EQUAL(requests_measure(&rig.requests, &size), 2);
	CU_ASSERT_EQUAL(size, 2 * plain + BATCH_TIME_SIZE);
	requests_write(&rig.requests, (uint8_t *)rig.batch, 2);
	const struct batch_time *time = batch_time((const uint8_t *)rig.batch, size);
	CU_ASSERT_PTR_NOT_NULL_FATAL(time);
	CU_ASSERT_EQUAL(time->us, now_us);
	CU_ASSERT_TRUE(requests_are_simple(&rig.requests, (const uint8_t *)rig.batch, size));
	/* It may have been on its way for some timeouts of the view: TIMEOUT_NS, doubled here. */
	uint64_t late_us = BATCH_TIME_AHEAD_US + REQUESTS_LATE_TIMEOUTS * 2 * TIMEOUT_NS / 1000;
	expect_judged(size, now_us + late_us, true);
	expect_judged(size, now_us + late_us + 1, false);
	expect_judged(size, now_us - BATCH_TIME_AHEAD_US, true);
	expect_judged(size, now_us - BATCH_TIME_AHEAD_US - 1, false);
	expect_judged(size, 0, false);
	/* Nor is it left out. */
	memmove(rig.batch, rig.batch + BATCH_TIME_SIZE / 8, size - BATCH_TIME_SIZE);
	expect_judged(size - BATCH_TIME_SIZE, now_us, false);
	batch_time_write((uint8_t *)rig.batch, now_us);
	/* Nobody asks for the time alone. */
	CU_ASSERT_EQUAL(
	    requests_screen_batch(&rig.requests, (const uint8_t *)rig.batch, BATCH_TIME_SIZE, NULL),
	    VERDICT_DROP);
	/* The next batch has none again. */
	requests_executed(&rig.requests, CLIENT, 1);
	request_comes(CLIENT, 2, replica_bit(0));
	CU_ASSERT_EQUAL(requests_measure(&rig.requests, &size), 1);
	CU_ASSERT_EQUAL(size, plain);
	requests_write(&rig.requests, (uint8_t *)rig.batch, 1);
	CU_ASSERT_PTR_NULL(batch_time((const uint8_t *)rig.batch, size));
	expect_judged(size, 0, true);
	close_replica();
}

/* ---- Several instances ---------------------------------------------------------------- */

/* Which of the cluster's clients it takes complaints of, and lies about others' are not heard. */
static bool
complaint_is_heard(uint64_t client)
{
	struct requests *q = &rig.requests;
	struct message_header header = {
	    .proof = q->me->config.protocol_proof, .sender = 1, .seq = client};
	struct message complaint = {.header = &header};
	struct claims claims = {0};
	return requests_screen_complaint(q, &complaint, &claims) == VERDICT_STEP;
}

/* Every S-th client is an instance's: each of those has a state of its own, others none. */
static void
clients_are_divided(void)
{
	static const uint16_t instances[] = {1, 2, 3, 7, 14, 64};
	for (size_t i = 0; i < sizeof(instances) / sizeof(instances[0]); i++) {
		uint16_t s = instances[i];
		uint32_t wrong = 0;
		open_instance(0, s);
		struct client_state *end = (void *)rig.requests.refused_ns;
		struct client_state *next = rig.requests.clients;
		for (uint32_t client = 0; client <= UINT16_MAX; client++) {
			bool own = client < SLOTS && client % s == s - 1u;
			wrong += requests_has_client(&rig.requests, (uint16_t)client) != own;
			wrong += complaint_is_heard(client) != own;
			if (own)
				wrong += requests_client(&rig.requests, (uint16_t)client) != next++;
		}
		CU_ASSERT_EQUAL(wrong, 0);
		CU_ASSERT(next <= end && end - next <= 1);
		CU_ASSERT_FALSE(complaint_is_heard((1u << 16) + s - 1u));
		close_replica();
	}
}

/* ---- Reminders ---------------------------------------------------------------------- */

/* Who is told of which client's request at this moment. */
static void
expect_reminder(uint64_t now_ns, replica_set orderer, uint32_t count, uint16_t client)
{
	rig.me.now_ns = now_ns;
	out_clear();
	requests_remind(&rig.requests, orderer, &rig.out);
	CU_ASSERT_EQUAL(rig.out.sends_count, count);
	if (count == 0 || rig.out.sends_count == 0)
		return;
	const struct send *s = &rig.out.sends[0];
	CU_ASSERT_EQUAL(s->to, orderer);
	CU_ASSERT_EQUAL(s->flags, SEND_SEALED);
	CU_ASSERT_EQUAL(s->header->type, MESSAGE_REQUEST);
	CU_ASSERT_EQUAL(s->header->sender, client);
	CU_ASSERT_EQUAL(s->header->seq, 1);
}

/* What came while nobody led is told to who leads now, the oldest first, after a while. */
static void
leader_is_reminded(void)
{
	uint64_t wait_ns = TIMEOUT_NS / REQUESTS_REMIND_PART;
	open_replica(1);
	expect_reminder(10 * wait_ns, replica_bit(2), 0, 0);
	request_comes(CLIENT, 1, 0);
	request_comes(CLIENT + 1, 1, 0);
	CU_ASSERT_EQUAL(rig.out.sends_count, 0);
	expect_reminder(11 * wait_ns - 1, replica_bit(2), 0, 0);
	expect_reminder(11 * wait_ns, replica_bit(2), 1, CLIENT);
	expect_reminder(11 * wait_ns, replica_bit(3), 1, CLIENT);
	/* Nobody leads, or we do ourselves. */
	expect_reminder(11 * wait_ns, 0, 0, 0);
	expect_reminder(11 * wait_ns, replica_bit(1), 0, 0);
	requests_executed(&rig.requests, CLIENT, 1);
	expect_reminder(12 * wait_ns - 1, replica_bit(2), 0, 0);
	expect_reminder(12 * wait_ns, replica_bit(2), 1, CLIENT + 1);
	requests_executed(&rig.requests, CLIENT + 1, 1);
	expect_reminder(20 * wait_ns, replica_bit(2), 0, 0);
	close_replica();
}

/* ---- The pool --------------------------------------------------------------------- */

/* Adds requests until the pool is full, and returns how many it took. */
static uint32_t
pool_fill(struct pool *p, uint32_t size)
{
	static uint64_t bytes[2 * POOL_SMALL_SIZE / 8];
	struct message_header *header = (void *)bytes;
	const struct message m = {.header = header, .body = (const uint8_t *)(header + 1)};
	uint32_t before = p->count;
	memset(bytes, 0xff, sizeof(bytes));
	header->size = size;
	do
		header->seq = p->count;
	while (pool_add(p, &m, 0) != UINT32_MAX);
	return p->count - before;
}

static void
small_requests_all_find_room(void)
{
	enum { CLIENTS = 1000, LARGEST = 1 << 20, FULL_CELLS = POOL_SIZE_MAX / LARGEST };
	static struct pool_cell cells[CLIENTS + FULL_CELLS];
	const struct protocol_config config = {.request_size_max = LARGEST};
	const struct pool_shape shape = pool_shape(&config, CLIENTS);
	uint8_t *bytes = malloc(pool_bytes_size(shape));
	struct pool p;
	uint64_t seq = 0;
	pool_init(&p, cells, bytes, shape);
	CU_ASSERT_EQUAL(pool_fill(&p, POOL_SMALL_SIZE + 1), FULL_CELLS);
	CU_ASSERT_EQUAL(pool_fill(&p, POOL_SMALL_SIZE), CLIENTS);
	while (p.first != 0) {
		CU_ASSERT_EQUAL(pool_request(&p, p.first - 1)->seq, seq++);
		pool_remove(&p, p.first - 1);
	}
	/* Small requests overflow into full-size cells. */
	CU_ASSERT_EQUAL(pool_fill(&p, REQUEST_SIZE), CLIENTS + FULL_CELLS);
	free(bytes);
}

/* A client's next retry may be many timeouts away. One that has gone is not relayed for ever. */
static void
each_arrival_is_spread_once(void)
{
	const struct message_header h = {
	    .size = sizeof(h), .sender = CLIENT, .seq = 1, .proof = PROOF_VECTOR};
	const struct message m = {.header = &h, .body = (const void *)&h};
	open_replica(1);
	for (uint32_t i = 0; i < 6; i++) {
		rig.me.now_ns += 2ull * TIMEOUT_NS;
		out_clear();
		if (i % 3 == 0)
			requests_take(&rig.requests, &m, 0, &rig.out);
		else
			CU_ASSERT_EQUAL(requests_spread(&rig.requests, &rig.out), i % 3 == 1);
	}
	close_replica();
}

static void
every_request_comes_to_be_spread(void)
{
	struct message_header h = {.size = sizeof(h), .seq = 1, .proof = PROOF_VECTOR};
	const struct message m = {.header = &h, .body = (const void *)&h};
	uint32_t spread = 0;
	open_replica(1);
	for (uint32_t i = 0; i < 8; i++) {
		out_clear();
		h.sender = (uint16_t)(i % 3);
		requests_take(&rig.requests, &m, 0, &rig.out);
		rig.me.now_ns += 2ull * TIMEOUT_NS;
		if (requests_spread(&rig.requests, &rig.out))
			spread |= 1u << rig.out.sends[0].header->sender;
	}
	CU_ASSERT_EQUAL(spread, 7);
	close_replica();
}

static void
load_leaves_the_overflow_to_retries(void)
{
	open_replica(3);
	request_flagged(0, 1, 0, BFT_TO_ALL);
	rig.requests.pool.free[0] = 0;
	uint32_t relays = 0;
	for (uint64_t i = 2; i < 100; i++) {
		rig.me.now_ns = i * TIMEOUT_NS;
		request_flagged(1, i, 0, BFT_TO_ALL);
		request_flagged(CLIENT, 1, replica_bit(0), BFT_WHOLE);
		relays += rig.out.sends_count;
	}
	CU_ASSERT(relays > 0);
	close_replica();
}

static uint32_t
retries_relayed(void)
{
	uint32_t relays = 0;
	for (uint32_t i = 0; i < 2 * SLOTS; i++) {
		request_comes((uint16_t)(i / 2), 1, 0);
		relays += rig.out.sends_count;
	}
	return relays;
}

static void
overdue_retries_are_relayed_within_limits(void)
{
	open_replica(3);
	rig.me.config.byzantine = true;
	CU_ASSERT_EQUAL(retries_relayed(), 0);
	rig.me.now_ns += 3ULL * TIMEOUT_NS;
	rig.requests.retry_ns = rig.me.now_ns + TIMEOUT_NS / 4; /* the bucket is half full */
	CU_ASSERT_EQUAL(retries_relayed(), REQUESTS_BROADCASTS_MAX / 2);
	CU_ASSERT_EQUAL(retries_relayed(), 0);
	/* Those that were relayed must wait, so the others get their turn. */
	rig.me.now_ns += TIMEOUT_NS / 2 - 1;
	CU_ASSERT_EQUAL(retries_relayed(), SLOTS - REQUESTS_BROADCASTS_MAX / 2);
	close_replica();
}

/* Copies of a retry that are relayed, just after another request was served by being spread. */
static uint32_t
relays_while_spreading_helps(uint64_t timestamp)
{
	rig.me.now_ns += TIMEOUT_NS / 2;
	rig.requests.served_ns[true] = rig.me.now_ns;
	request_comes(CLIENT, timestamp, 0);
	return rig.out.sends_count;
}

/* Peers relay it back, so without a limit one overdue request would circle for ever. */
static void
each_request_is_spread_twice_without_a_budget(void)
{
	open_replica(3);
	for (uint64_t timestamp = 1; timestamp <= 2; timestamp++) {
		request_comes(CLIENT, timestamp, 0);
		rig.me.now_ns += 2ULL * TIMEOUT_NS;
		for (uint32_t i = 0; i < 6; i++)
			CU_ASSERT_EQUAL(relays_while_spreading_helps(timestamp), i < 2);
	}
	close_replica();
}

static void
older_requests_take_no_turn(void)
{
	open_replica(3);
	rig.me.config.byzantine = true;
	request_comes(CLIENT, 2, 0);
	rig.me.now_ns += 3ULL * TIMEOUT_NS;
	for (uint64_t timestamp = 1; timestamp <= 2; timestamp++) {
		request_comes(CLIENT, timestamp, 0);
		CU_ASSERT_EQUAL(rig.out.sends_count, timestamp - 1);
	}
	close_replica();
}

/* Client 0 is stuck at the head, 1 is the victim, and the others choose the pool's length. */
static void
spread_cannot_be_steered(void)
{
	uint32_t turns = 0;
	open_replica(3);
	for (uint64_t i = 0; i < 1000; i++) {
		request_comes(0, 1, 0);
		if (i >= 4)
			request_comes(1, 1, 0);
		uint16_t count = 2;
		while (i >= 4 && i / 2 % count == 1)
			request_comes(count++, i, 0);
		rig.me.now_ns += 2ULL * TIMEOUT_NS;
		out_clear();
		if (requests_spread(&rig.requests, &rig.out))
			turns += rig.out.sends[0].header->sender == 1;
		while (count > 2)
			requests_executed(&rig.requests, --count, i);
	}
	CU_ASSERT(turns > 0);
	close_replica();
}

/* The orderer is this replica, so nothing else relays. */
static void
last_resort_relays_whatever_became_of_a_request(void)
{
	enum { PENDING, UNSIGNED, EXECUTED, QUEUED, STATES };
	for (uint32_t state = PENDING; state < STATES; state++) {
		open_replica(3);
		rig.me.config.byzantine = rig.requests.reminds = true;
		rig.requests.clients[CLIENT].must_sign = state == UNSIGNED;
		rig.requests.clients[CLIENT].executed = state == EXECUTED;
		for (uint32_t i = 1; i <= 300; i++) {
			rig.me.now_ns += TIMEOUT_NS;
			if (state == QUEUED)
				rig.requests.head_ns = rig.me.now_ns;
			request_flagged(CLIENT, 1, replica_bit(3), BFT_WHOLE);
			bool relayed = rig.out.sends_count == 1 &&
				       rig.out.sends[0].header->type == MESSAGE_REQUEST;
			CU_ASSERT_EQUAL(
			    relayed, state == QUEUED ? i == 258 : i == 10 || i % 34 == 28);
		}
		close_replica();
	}
}

/* A laggard's pool stays full of requests that others have executed, and there is no leader. */
static void
stuck_pool_relays_to_all(void)
{
	open_replica(3);
	rig.me.config.held_max = 1;
	memset(rig.memory, 0, requests_size(&rig.me.config));
	requests_init(&rig.requests, &rig.me, rig.memory);
	request_comes(0, 1, 0);
	rig.me.now_ns += 2ULL * TIMEOUT_NS;
	request_comes(1, 1, 0);
	CU_ASSERT_EQUAL(rig.requests.pool_full, 1);
	CU_ASSERT_EQUAL(rig.out.sends_count, 1);
	close_replica();
}

static const struct unit_story stories[] = {
    {"a stuck pool relays to all", stuck_pool_relays_to_all},
    {"the last resort relays whatever became of a request",
	last_resort_relays_whatever_became_of_a_request},
    {"spread cannot be steered", spread_cannot_be_steered},
    {"each request is spread twice without a budget",
	each_request_is_spread_twice_without_a_budget},
    {"older requests take no turn", older_requests_take_no_turn},
    {"overdue retries are relayed within limits", overdue_retries_are_relayed_within_limits},
    {"load leaves the overflow to retries", load_leaves_the_overflow_to_retries},
    {"every request comes to be spread", every_request_comes_to_be_spread},
    {"each arrival is spread once", each_arrival_is_spread_once},
    {"the time is written and judged", time_is_written_and_judged},
    {"a leader is reminded of the oldest", leader_is_reminded},
    {"clients are divided among instances", clients_are_divided},
    {"C05: terms grow", terms_grow},
    {"relapses are forgiven", relapses_are_forgiven},
    {"the cache is left alone", cache_is_left_alone},
    {"the cache is asked after a move", cache_is_asked},
    {"what may be executed waits for the cache", doubtful_waits_for_the_cache},
    {"a doubt that stays is looked up again", unanswered_doubt_is_looked_up_again},
    {"a newcomer waits for the cache", newcomer_waits_for_the_cache},
    {"what is ordered stays ordered", ordered_stays_ordered},
    {"the crowd is counted", crowd_is_counted},
    {"large batches take half of the crowd", large_batches_take_half_of_the_crowd},
    {"group commit waits for half of a crowd", group_commit_waits_for_half_of_a_crowd},
    {"group commit spares a light load", group_commit_spares_a_light_load},
    {"small requests all find room", small_requests_all_find_room},
};

UNIT_MAIN("bft_requests", stories)
