/* SPDX-License-Identifier: Apache-2.0 */
/*
 * engine/liboskr/join.c: a client node that knows nothing but the replicas' keys comes to be
 * served, whatever f of them say, and can say why if it does not.
 */
#include "engine/api/timestamps.h"
#include "engine/liboskr/join.h"

#include "tests/support/crypto_fixture.h"
#include "tests/support/unit.h"

enum { SLOTS = 3, STARTED = 5000, CLIENT = 1 };

#define MS 1000000ull

static const struct enrol_terms honest = {
    .slots = SLOTS,
    .request_size_max = 100,
    .reply_size_max = 200,
    .client_nodes = FIXTURE_CLIENTS,
    .instances = 1,
    .protocol = 2,
    .request_proof = PROOF_VECTOR,
    .reply_proof = PROOF_MAC,
};

/* Four replicas, of which `silent` hear nothing, and the client between them. */
static struct fixture fixture;
static struct enrol_host *hosts[FIXTURE_REPLICAS];
static struct join *join;
static uint64_t silent;
static uint64_t now_ns;
static uint64_t timestamp;
static uint64_t bytes[2][ENVELOPE_SIZE_MIN / 8];

static uint32_t
refill(void *self, struct send *sends, uint32_t count)
{
	(void)self;
	CU_ASSERT_EQUAL(count, 1);
	sends[0] = (struct send){
	    .capacity = sizeof(bytes[0]),
	    .header = (struct message_header *)(void *)bytes[0],
	};
	return 1;
}

/* The network: a HELLO arrives at once, and so does its answer. */
static void
transmit(void *self, struct send *sends, uint32_t count)
{
	uint32_t replica = set_first(sends[0].to);
	struct enrol_arrival arrival;
	struct send answer = {
	    .capacity = sizeof(bytes[1]),
	    .header = (struct message_header *)(void *)bytes[1],
	};
	(void)self;
	CU_ASSERT_EQUAL(count, 1);
	if ((silent >> replica & 1) != 0)
		return;
	const uint8_t *hello = (const uint8_t *)bytes[0];
	CU_ASSERT_TRUE_FATAL(
	    enrol_host_take(hosts[replica], hello, sends[0].header->size, now_ns, &arrival));
	CU_ASSERT_EQUAL(arrival.client, CLIENT);
	arrival.timestamp = timestamp;
	if (!arrival.answer)
		return;
	enrol_host_write(hosts[replica], &arrival, &answer);
	join_take(join, (const uint8_t *)bytes[1], answer.header->size);
}

static const struct shard_io io = {.refill = refill, .transmit = transmit};

static void
replica_open(uint32_t i, const struct enrol_terms *terms)
{
	const struct enrol_config config = {
	    .ops = &crypto_toy,
	    .crypto = fixture.nodes[i],
	    .cluster = FIXTURE_CLUSTER,
	    .replicas_count = FIXTURE_REPLICAS,
	    .self = (uint16_t)i,
	    .terms = *terms,
	};
	enrol_host_close(hosts[i]);
	hosts[i] = enrol_host_open(&config);
	CU_ASSERT_PTR_NOT_NULL_FATAL(hosts[i]);
}

static struct join *
client_open(uint64_t started)
{
	const struct join_config config = {
	    .enrol =
		{
		    .ops = &crypto_toy,
		    .crypto = fixture.nodes[FIXTURE_REPLICAS + CLIENT],
		    .cluster = FIXTURE_CLUSTER,
		    .replicas_count = FIXTURE_REPLICAS,
		    .self = CLIENT,
		    .started = started,
		},
	    .side =
		{
		    .cluster = FIXTURE_CLUSTER,
		    .replicas_count = FIXTURE_REPLICAS,
		    .faults = 1,
		    .client = CLIENT,
		    .envelope_size = 1472,
		    .timestamp_first = started,
		},
	    .clients_count = FIXTURE_CLIENTS,
	};
	struct join *made = join_open(&config);
	CU_ASSERT_PTR_NOT_NULL_FATAL(made);
	return made;
}

static void
begin(void)
{
	fixture_open(&fixture, &crypto_toy);
	for (uint32_t i = 0; i < FIXTURE_REPLICAS; i++)
		replica_open(i, &honest);
	silent = 0;
	timestamp = 0;
	now_ns = MS;
	join = client_open(STARTED);
	CU_ASSERT_EQUAL(join_state(join), JOIN_WAITS);
}

static void
end(void)
{
	join_close(join);
	for (uint32_t i = 0; i < FIXTURE_REPLICAS; i++) {
		enrol_host_close(hosts[i]);
		hosts[i] = NULL;
	}
	fixture_close(&fixture);
}

static enum join_state
told(void)
{
	now_ns = join_deadline(join) > now_ns ? join_deadline(join) : now_ns;
	join_tell(join, now_ns, &io);
	CU_ASSERT_TRUE(join_deadline(join) > now_ns || join_state(join) != JOIN_READY);
	return join_state(join);
}

static void
a_quorum_is_enough(void)
{
	struct enrol_terms terms;
	uint64_t first;
	char text[JOIN_TEXT_SIZE];
	begin();
	silent = 3;
	CU_ASSERT_EQUAL(told(), JOIN_WAITS);
	join_explain(join, text);
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "no answer from replica 0, 1:"));
	silent = 1;
	CU_ASSERT_EQUAL(told(), JOIN_READY);
	timestamp = 0;
	join_begin(join, &terms, &first);
	CU_ASSERT_EQUAL(memcmp(&terms, &honest, sizeof(terms)), 0);
	CU_ASSERT_EQUAL(first, STARTED + TIMESTAMPS_STRIDE);
	end();
}

/* Its terms are its own alone, wherever it comes in the order. */
static void
one_liar_changes_nothing(void)
{
	struct enrol_terms lie = honest;
	lie.reply_proof = PROOF_NONE;
	for (uint32_t liar = 0; liar < FIXTURE_REPLICAS; liar++) {
		struct enrol_terms terms;
		uint64_t first;
		begin();
		replica_open(liar, &lie);
		CU_ASSERT_EQUAL(told(), JOIN_READY);
		join_begin(join, &terms, &first);
		CU_ASSERT_EQUAL(terms.reply_proof, PROOF_MAC);
		end();
	}
}

static void
nothing_begins_where_they_disagree(void)
{
	char text[JOIN_TEXT_SIZE];
	begin();
	for (uint32_t i = 0; i < FIXTURE_REPLICAS; i++) {
		struct enrol_terms own = honest;
		own.request_size_max += i;
		replica_open(i, &own);
	}
	CU_ASSERT_EQUAL(told(), JOIN_WAITS);
	join_explain(join, text);
	CU_ASSERT_TRUE(strlen(text) > 0);
	end();
}

static void
terms_that_nobody_can_have_are_refused(void)
{
	struct enrol_terms single = honest;
	char text[JOIN_TEXT_SIZE];
	single.protocol = 0;
	begin();
	for (uint32_t i = 0; i < FIXTURE_REPLICAS; i++)
		replica_open(i, &single);
	CU_ASSERT_EQUAL(told(), JOIN_REFUSED);
	join_explain(join, text);
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "'f 0'"));
	end();
}

/* Whose clock has gone back goes on above its former life, and above what that asked for. */
static void
an_earlier_clock_is_raised(void)
{
	struct enrol_terms terms;
	uint64_t first;
	begin();
	CU_ASSERT_EQUAL(told(), JOIN_READY);
	join_close(join);
	join = client_open(STARTED - 1000);
	timestamp = STARTED + 77;
	now_ns += 10 * MS;
	CU_ASSERT_NOT_EQUAL(told(), JOIN_READY);
	now_ns += 10 * MS;
	CU_ASSERT_EQUAL(told(), JOIN_READY);
	join_begin(join, &terms, &first);
	CU_ASSERT_TRUE(first > timestamp);
	end();
}

/* A later process with the same key takes the place, and the former one is told. */
static void
a_later_life_takes_the_place(void)
{
	struct enrol_terms terms;
	uint64_t first;
	char text[JOIN_TEXT_SIZE];
	begin();
	struct join *former = join;
	CU_ASSERT_EQUAL(told(), JOIN_READY);
	join_begin(join, &terms, &first);
	join = client_open(STARTED + 1000);
	now_ns += 10 * MS;
	CU_ASSERT_EQUAL(told(), JOIN_READY);
	join_close(join);
	join = former;
	for (uint32_t i = 0; i < 20 && join_state(join) != JOIN_REFUSED; i++)
		(void)told();
	CU_ASSERT_EQUAL(join_state(join), JOIN_REFUSED);
	join_explain(join, text);
	CU_ASSERT_PTR_NOT_NULL(strstr(text, "serves another process with this client's key"));
	end();
}

static const struct unit_story stories[] = {
    {"a quorum is enough", a_quorum_is_enough},
    {"one liar changes nothing", one_liar_changes_nothing},
    {"nothing begins where they disagree", nothing_begins_where_they_disagree},
    {"terms that nobody can have are refused", terms_that_nobody_can_have_are_refused},
    {"an earlier clock is raised", an_earlier_clock_is_raised},
    {"a later life takes the place", a_later_life_takes_the_place},
};

UNIT_MAIN("join", stories)
