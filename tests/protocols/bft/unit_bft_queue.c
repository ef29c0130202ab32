/* SPDX-License-Identifier: Apache-2.0 */
/* The rule of the request queue (common/requests.c), against a model, for all short histories. */
#include "protocols/bft/intake.h"
#include "tests/support/unit.h"

enum { CLIENTS = 3, CELLS = 2, DEPTH = 5, MEMORY_SIZE = 1024 };

enum action { NEWER, SIGNED, OLDER, EXECUTE_NEXT, EXECUTE_AGAIN, ORDER, ACTIONS_COUNT };

struct model_client {
	uint64_t sent;
	uint64_t held; /* the timestamp in the queue; 0: none */
	uint64_t executed;
	uint64_t since_ns;
	uint64_t marked; /* a batch had this timestamp when it lost its cell */
	bool is_signed, ordered, replaced, refused;
};

static struct world {
	alignas(64) uint8_t memory[MEMORY_SIZE];
	struct member me;
	struct requests requests;
	struct model_client clients[CLIENTS];
	uint64_t served_ns; /* since when the leader has owed service */
} w;
static uint32_t cells_count;
static uint64_t faults_count, yields_count, evictions_count;

static uint32_t
held_before(uint64_t time_ns)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < CLIENTS; i++)
		count += w.clients[i].held != 0 && w.clients[i].since_ns < time_ns;
	return count;
}

/* The cells belong to those who asked first. */
static bool
cell_find(struct model_client *c)
{
	c->since_ns = c->refused ? c->since_ns : w.me.now_ns;
	c->refused = held_before(c->since_ns) == cells_count;
	if (held_before(TIME_NEVER) == 0)
		w.served_ns = w.me.now_ns;
	for (struct model_client *v = w.clients; v < w.clients + CLIENTS && !c->refused; v++) {
		if (v->held == 0 || held_before(v->since_ns) + 1 < cells_count)
			continue;
		v->refused = !v->ordered;
		v->marked = v->ordered && v->held > v->marked ? v->held : v->marked;
		v->held = 0;
		evictions_count++;
	}
	return !c->refused;
}

static void
arrive(uint16_t client, uint64_t timestamp, bool is_signed)
{
	static struct outbox out;
	struct model_client *c = &w.clients[client];
	const struct message_header h = {.size = sizeof(h),
	    .sender = client,
	    .seq = timestamp,
	    .proof = is_signed ? PROOF_SIGNATURE : PROOF_VECTOR};
	if (timestamp <= c->executed)
		return;
	requests_take(&w.requests, &(struct message){.header = &h, .body = (const void *)&h},
	    replica_bit(w.me.config.self), &out);
	bool better = timestamp == c->held && is_signed && !c->is_signed && !c->ordered;
	if (timestamp <= c->held && !better)
		return;
	c->replaced = c->held != 0 && !c->ordered;
	c->held = 0;
	if (!c->replaced && !cell_find(c))
		return;
	c->held = timestamp;
	c->is_signed = is_signed;
	c->ordered = timestamp <= c->marked;
}

static void
execute_next(uint16_t client)
{
	struct model_client *c = &w.clients[client];
	if (c->executed == c->sent)
		return;
	requests_executed(&w.requests, client, ++c->executed);
	c->refused = false;
	if (c->held == 0 || (c->held > c->executed && !c->replaced))
		return;
	w.served_ns = held_before(c->since_ns) == 0 ? w.me.now_ns : w.served_ns;
	yields_count += c->held > c->executed;
	c->held = c->held > c->executed ? c->held : 0;
	c->since_ns = w.me.now_ns;
	c->replaced = false;
}

static void
act(uint16_t client, enum action action)
{
	struct model_client *c = &w.clients[client];
	w.me.now_ns++;
	if (action == NEWER || action == SIGNED) {
		arrive(client, c->sent += action == NEWER, action == SIGNED);
	} else if (action == OLDER) {
		arrive(client, c->executed + (c->executed < c->sent), false);
	} else if (action == EXECUTE_NEXT) {
		execute_next(client);
	} else if (action == EXECUTE_AGAIN) {
		requests_executed(&w.requests, client, c->executed);
	} else if (c->held != 0) {
		pool_order(&w.requests.pool, requests_client(&w.requests, client)->cell - 1);
		c->ordered = true;
	}
}

static void
compare(void)
{
	struct pool *p = &w.requests.pool;
	uint32_t place = 0;
	uint32_t next = 0;
	requests_audit(&w.requests);
	for (uint32_t at = p->first; at != 0; at = p->cells[at - 1].next, place++) {
		const struct message_header *h = pool_request(p, at - 1);
		const struct model_client *c = &w.clients[h->sender];
		if (place == 0 && c->since_ns > w.served_ns)
			w.served_ns = c->since_ns;
		faults_count += h->seq != c->held || p->cells[at - 1].arrived_ns != c->since_ns;
		faults_count += place != held_before(c->since_ns);
		faults_count += place == 0 && w.requests.head_ns != w.served_ns;
		next = next == 0 && !c->ordered ? at : next;
	}
	faults_count += place != held_before(TIME_NEVER) || pool_next(p) != next;
}

static void
explore(uint32_t depth) /* NOLINT(misc-no-recursion): DEPTH deep */
{
	const struct world saved = w;
	for (uint32_t i = 0; i < CLIENTS * ACTIONS_COUNT; i++) {
		act((uint16_t)(i % CLIENTS), i / CLIENTS);
		compare();
		if (depth > 1)
			explore(depth - 1);
		w = saved;
	}
}

static void
only_service_moves_a_client(void)
{
	for (cells_count = CELLS; cells_count <= CLIENTS; cells_count++) {
		const struct protocol_config config = {.replicas_count = 4,
		    .faults = 1,
		    .view_timeout_ns = 1000000000,
		    .instances_count = 1,
		    .slots_count = CLIENTS,
		    .held_max = cells_count,
		    .request_proof = PROOF_VECTOR,
		    .request_size_max = sizeof(struct message_header),
		    .batch_size_max = MEMORY_SIZE};
		memset(&w, 0, sizeof(w));
		CU_ASSERT_FATAL(requests_size(&config) <= MEMORY_SIZE);
		member_init(&w.me, &config);
		requests_init(&w.requests, &w.me, w.memory);
		act(0, NEWER);
		explore(DEPTH);
	}
	CU_ASSERT_EQUAL(faults_count, 0);
	CU_ASSERT(yields_count > 0 && evictions_count > 0);
}

/* Replica 0 has one cell. Client 0 is correct, and names the silent replica 3. */
enum { TIMEOUT_NS = 1000, SILENT = 3, TURNS = 100 };
static struct carrier carriers[CLIENTS];
static struct intake intake = {.requests = &w.requests, .carriers = carriers};
static struct outbox no_outbox;

static void
intake_start(void)
{
	const struct protocol_config config = {.replicas_count = 4,
	    .faults = 1,
	    .instances_count = 1,
	    .slots_count = CLIENTS,
	    .held_max = 1,
	    .view_timeout_ns = TIMEOUT_NS,
	    .request_size_max = sizeof(struct message_header),
	    .batch_size_max = MEMORY_SIZE};
	memset(&w, 0, sizeof(w));
	member_init(&w.me, &config);
	requests_init(&w.requests, &w.me, w.memory);
}

static void
intake_give(uint16_t client, uint64_t timestamp, uint64_t proposer)
{
	const struct message_header h = {.size = sizeof(h),
	    .sender = client,
	    .view = proposer << INTAKE_PROPOSER_SHIFT,
	    .seq = timestamp};
	const struct message m = {.header = &h, .body = (const void *)&h};
	w.me.now_ns++;
	intake_on_request(&intake, &m, true, &no_outbox);
}

static void
held_back_request_keeps_its_place(void)
{
	bool served = false;
	intake_start();
	intake_give(1, 1, 0);
	for (uint64_t turn = 1; turn < TURNS && !served; turn++) {
		uint16_t next = (uint16_t)(1 + turn % 2);
		intake_give(next, turn + 1, 0);
		requests_executed(&w.requests, (uint16_t)(3 - next), turn);
		intake_give(0, 1, SILENT);
		intake_give(next, turn + 1, 0);
		w.me.now_ns += TIMEOUT_NS / 2;
		intake_tick(&intake, &no_outbox);
		served = requests_pending(&w.requests, 0) != NULL && w.requests.pool.unordered == 1;
	}
	CU_ASSERT(served);
}

static void
a_place_is_held_back_once(void)
{
	intake_start();
	intake_give(1, 1, SILENT);
	w.me.now_ns += TIMEOUT_NS / 2;
	intake_tick(&intake, &no_outbox);
	intake_give(1, 2, SILENT);
	CU_ASSERT(w.requests.pool.unordered == 1 || requests_waited_ns(&w.requests) == 0);
}

static const struct unit_story stories[] = {
    {"a held-back request keeps its place", held_back_request_keeps_its_place},
    {"a place is held back once", a_place_is_held_back_once},
    {"only service moves a client", only_service_moves_a_client},
};

UNIT_MAIN("bft_queue", stories)
