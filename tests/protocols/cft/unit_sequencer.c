/* SPDX-License-Identifier: Apache-2.0 */
/* The sequencer's machine, and what its clients make of replies: protocols/cft/. */
#include "tests/protocols/unreplicated/unreplicated_rig.h"

#include "engine/api/batch.h"
#include "protocols/cft/clocks.h"
#include "protocols/cft/matches.h"
#include "protocols/cft/sequencer.h"

enum { REPLICAS = 3, SLOT = 5 };

static struct protocol_config
three(void)
{
	struct protocol_config config = defaults;
	config.replicas_count = REPLICAS;
	config.sequencers_count = 2;
	config.self = REPLICAS;
	config.view_timeout_ns = 128000;
	config.batch_count_max = 1;
	return config;
}

/* ---- numbers ---------------------------------------------------------------------- */

static uint64_t replicas_take = 64; /* requests at a number */

static void
session(uint64_t view)
{
	struct message_header *h = incoming(replica, MESSAGE_SESSION, PROOF_NONE, 0);
	h->sender = 1;
	h->view = view;
	memcpy(h->digest, &(struct sequencer_order){.more = replicas_take - 1}, 32);
	arrive(replica, 1000);
}

static const struct message_header *
sent(void)
{
	CU_ASSERT_EQUAL_FATAL(replica->out.sends_count, 1);
	CU_ASSERT_EQUAL(replica->out.sends[0].to, 7);
	return replica->out.sends[0].header;
}

static void
expect(uint8_t type, uint64_t view, uint64_t number)
{
	const struct message_header *h = sent();
	CU_ASSERT_EQUAL(h->type, type);
	CU_ASSERT_EQUAL(h->view, view);
	CU_ASSERT_EQUAL(h->seq, number);
	CU_ASSERT_EQUAL(h->sender, REPLICAS);
}

static void
admission_send(uint64_t view, enum sequencer_admission admission)
{
	struct message_header *h = incoming(replica, MESSAGE_SESSION, PROOF_NONE, 0);
	h->sender = 1;
	h->view = view;
	memcpy(h->digest, &(struct sequencer_order){.admission = admission}, 32);
	arrive(replica, 1000);
}

static void
admission_ask(uint64_t view, enum sequencer_admission admission)
{
	admission_send(view, admission);
	expect_nothing(replica);
}

static void
batch_return(uint64_t view, const uint8_t *batch, uint32_t size)
{
	struct message_header *h = incoming(replica, MESSAGE_ORDERED, PROOF_NONE, size);
	h->sender = 1;
	h->view = view;
	memcpy(h + 1, batch, size);
	arrive(replica, 1000);
}

static void
diverted_requests_take_no_numbers(void)
{
	struct protocol_config config = three();
	config.batch_size_max = 1024;
	rig_open(replica, &sequencer_machine, &config);
	session(4);
	admission_ask(3, SEQUENCER_DIVERT);
	request(SLOT, 1, 8);
	expect(MESSAGE_ORDERED, 4, 1);
	admission_ask(4, SEQUENCER_DIVERT);
	session(4);
	request(SLOT, 2, 8);
	CU_ASSERT_EQUAL_FATAL(replica->out.sends_count, 1);
	CU_ASSERT_EQUAL(replica->out.sends[0].to, replica_bit(1));
	const struct message_header *h = replica->out.sends[0].header;
	CU_ASSERT_EQUAL(h->seq, 0);
	uint8_t batch[1024];
	uint32_t size = h->size - (uint32_t)sizeof(*h);
	memcpy(batch, h + 1, size);
	batch_return(3, batch, size);
	expect_nothing(replica);
	batch_return(4, batch, size);
	expect(MESSAGE_ORDERED, 4, 2);
	CU_ASSERT_EQUAL(memcmp(sent() + 1, batch, size), 0);
	admission_ask(4, SEQUENCER_RESUME);
	request(SLOT, 3, 8);
	expect(MESSAGE_ORDERED, 4, 3);
	/* The next leader has not asked for it. */
	admission_ask(4, SEQUENCER_DIVERT);
	session(5);
	request(SLOT, 4, 8);
	expect(MESSAGE_ORDERED, 5, 1);
	rig_close(replica);
}

static void
session_can_begin_diverted(void)
{
	struct protocol_config config = three();
	rig_open(replica, &sequencer_machine, &config);
	admission_send(4, SEQUENCER_BEGIN_DIVERTED);
	expect(MESSAGE_TICK, 4, 0);
	request(SLOT, 1, 8);
	CU_ASSERT_EQUAL_FATAL(replica->out.sends_count, 1);
	CU_ASSERT_EQUAL(replica->out.sends[0].to, replica_bit(1));
	admission_ask(4, SEQUENCER_RESUME);
	/* A late copy is answered, but diverts nothing. */
	admission_send(4, SEQUENCER_BEGIN_DIVERTED);
	expect(MESSAGE_TICK, 4, 0);
	request(SLOT, 2, 8);
	expect(MESSAGE_ORDERED, 4, 1);
	rig_close(replica);
}

/* Followers would take the sequencer for dead. */
static void
diverted_requests_put_off_no_tick(void)
{
	struct protocol_config config = three();
	rig_open(replica, &sequencer_machine, &config);
	session(4);
	admission_ask(4, SEQUENCER_DIVERT);
	uint64_t tick_ns = sequencer_machine.deadline(replica->self);
	incoming(replica, MESSAGE_REQUEST, PROOF_MAC, 8)->sender = SLOT;
	arrive(replica, tick_ns - 1);
	CU_ASSERT_EQUAL(replica->out.sends_count, 1);
	CU_ASSERT_EQUAL(sequencer_machine.deadline(replica->self), tick_ns);
	rig_close(replica);
}

static void
numbers_have_no_holes(void)
{
	struct protocol_config config = three();
	rig_open(replica, &sequencer_machine, &config);
	/* Nobody has asked for a session. */
	request(SLOT, 1, 8);
	CU_ASSERT_EQUAL(replica->out.sends_count, 0);
	session(4);
	expect(MESSAGE_TICK, 4, 0);
	request(SLOT, 1, 8);
	expect(MESSAGE_ORDERED, 4, 1);
	request(SLOT, 1, 8);
	expect(MESSAGE_ORDERED, 4, 2);
	/* It is told again, or by a leader that is no more. */
	session(4);
	expect(MESSAGE_TICK, 4, 2);
	session(3);
	CU_ASSERT_EQUAL(replica->out.sends_count, 0);
	request(SLOT, 2, 8);
	expect(MESSAGE_ORDERED, 4, 3);
	session(6);
	expect(MESSAGE_TICK, 6, 0);
	request(SLOT, 3, 8);
	expect(MESSAGE_ORDERED, 6, 1);
	rig_close(replica);
}

static void
a_request_becomes_a_batch(void)
{
	struct protocol_config config = three();
	const struct message_scope scope = {config.cluster, REPLICAS, config.protocol};
	struct message m;
	rig_open(replica, &sequencer_machine, &config);
	session(0);
	request(SLOT, 7, 11);
	const struct message_header *h = sent();
	uint32_t size = h->size - (uint32_t)sizeof(*h);
	struct batch_cursor cursor = batch_cursor((const uint8_t *)(h + 1), size);
	CU_ASSERT_EQUAL(size % 8, 0);
	CU_ASSERT_FATAL(batch_next(&cursor, &scope, &m));
	CU_ASSERT_EQUAL(m.header->sender, SLOT);
	CU_ASSERT_EQUAL(m.header->seq, 7);
	CU_ASSERT(batch_cursor_done(&cursor));
	rig_close(replica);
}

static void
silence_is_told(void)
{
	struct protocol_config config = three();
	rig_open(replica, &sequencer_machine, &config);
	CU_ASSERT_EQUAL(sequencer_machine.deadline(replica->self), TIME_NEVER);
	session(0);
	request(SLOT, 1, 8);
	uint64_t first_ns = sequencer_machine.deadline(replica->self);
	timeout(replica, first_ns, 0);
	expect(MESSAGE_TICK, 0, 1);
	/* Each time later. */
	uint64_t second_ns = sequencer_machine.deadline(replica->self);
	CU_ASSERT(second_ns - first_ns > first_ns);
	rig_close(replica);
}

/* ---- several at a number ------------------------------------------------------------- */

static void
together(uint32_t batch_count_max)
{
	struct protocol_config config = three();
	config.batch_count_max = batch_count_max;
	rig_open(replica, &sequencer_machine, &config);
	session(0);
}

/* Of what was sent: the clients of its requests, in order. */
static void
expect_clients(uint64_t number, const uint16_t *clients, uint32_t count)
{
	const struct message_scope scope = {CLUSTER, REPLICAS, PROTOCOL};
	const struct message_header *h = sent();
	uint32_t size = h->size - (uint32_t)sizeof(*h);
	struct batch_cursor cursor = batch_cursor((const uint8_t *)(h + 1), size);
	struct message m;
	expect(MESSAGE_ORDERED, 0, number);
	for (uint32_t i = 0; i < count; i++) {
		CU_ASSERT_FATAL(batch_next(&cursor, &scope, &m));
		CU_ASSERT_EQUAL(m.header->sender, clients[i]);
	}
	CU_ASSERT(batch_cursor_done(&cursor));
}

static void
burst_end(void)
{
	CU_ASSERT_EQUAL(sequencer_machine.deadline(replica->self), 0);
	timeout(replica, 2000, 0);
}

static void
a_burst_gets_one_number(void)
{
	together(3);
	request(1, 1, 8);
	expect_nothing(replica);
	request(2, 1, 16);
	expect_nothing(replica);
	burst_end();
	expect_clients(1, (const uint16_t[]){1, 2}, 2);
	/* Nothing waits for more. */
	CU_ASSERT(sequencer_machine.deadline(replica->self) > 2000);
	request(3, 1, 8);
	request(2, 2, 8);
	request(1, 2, 8);
	expect_clients(2, (const uint16_t[]){3, 2, 1}, 3);
	request(4, 1, 8);
	burst_end();
	expect_clients(3, (const uint16_t[]){4}, 1);
	rig_close(replica);
	/* No more than replicas take. */
	replicas_take = 2;
	together(3);
	request(1, 1, 8);
	request(2, 1, 8);
	expect_clients(1, (const uint16_t[]){1, 2}, 2);
	rig_close(replica);
	replicas_take = 64;
}

static void
a_frame_is_enough(void)
{
	uint32_t each = batch_padded(REQUEST_SIZE_MAX);
	uint32_t fit =
	    (ENVELOPE_SIZE - (uint32_t)sizeof(struct message_header) - BATCH_TIME_SIZE) / each;
	static const uint16_t clients[64];
	together(64);
	for (uint32_t i = 0; i < fit; i++) {
		request(0, 1 + i, 100);
		expect_nothing(replica);
	}
	request(1, 1, 100);
	expect_clients(1, clients, fit);
	burst_end();
	expect_clients(2, (const uint16_t[]){1}, 1);
	rig_close(replica);
}

/* Whoever asks for it, there is one time for all of them. */
static void
a_batch_has_a_time(void)
{
	together(8);
	struct message_header *h = incoming(replica, MESSAGE_REQUEST, PROOF_MAC, 8);
	h->sender = 2;
	h->seq = 1;
	h->view = REQUEST_TIMED;
	arrive(replica, 1000);
	expect_nothing(replica);
	/* A majority confirms the sequencer's clock. */
	const struct clocks_answer answer = {.sent_ns = 1000};
	for (uint16_t sender = 1; sender <= 2; sender++) {
		h = incoming(replica, MESSAGE_TICK, PROOF_NONE, 0);
		h->sender = sender;
		memcpy(h->digest, &answer, sizeof(answer));
		arrive(replica, 1000);
	}
	request(1, 1, 8);
	h = incoming(replica, MESSAGE_REQUEST, PROOF_MAC, 8);
	h->sender = 2;
	h->seq = 1;
	h->view = REQUEST_TIMED;
	struct message m = parsed(replica->incoming);
	struct event event = {.type = EVENT_MESSAGE, .now_ns = 2000, .wall_us = 77, .message = &m};
	rig_step(replica, &event);
	burst_end();
	h = replica->out.sends[0].header;
	const struct batch_time *time =
	    batch_time((const uint8_t *)(h + 1), h->size - (uint32_t)sizeof(*h));
	CU_ASSERT_PTR_NOT_NULL_FATAL(time);
	CU_ASSERT_EQUAL(time->us, 77);
	CU_ASSERT_EQUAL(((const struct sequencer_stamp *)(const void *)h->digest)->dropped, 1);
	expect_clients(1, (const uint16_t[]){1, 2}, 2);
	/* It was for that batch. */
	request(1, 2, 8);
	burst_end();
	h = replica->out.sends[0].header;
	CU_ASSERT_PTR_NULL(batch_time((const uint8_t *)(h + 1), h->size - (uint32_t)sizeof(*h)));
	rig_close(replica);
}

static void
timed_request_arrive(uint64_t now_ns)
{
	struct message_header *h = incoming(replica, MESSAGE_REQUEST, PROOF_MAC, 8);
	h->sender = 2;
	h->seq = 1;
	h->view = REQUEST_TIMED;
	arrive(replica, now_ns);
}

/* From the leader, replica 1. */
static void
clock_arrive(uint64_t relayed, uint64_t now_ns)
{
	struct message_header *h = incoming(replica, MESSAGE_TICK, PROOF_NONE, 0);
	h->sender = 1;
	h->seq = relayed;
	memcpy(h->digest, &(struct clocks_answer){.sent_ns = now_ns}, sizeof(struct clocks_answer));
	arrive(replica, now_ns);
}

static void
the_leader_relays_clocks(void)
{
	together(1);
	const uint64_t now_ns = 100000000;
	clock_arrive(0, 1000);
	timed_request_arrive(now_ns);
	CU_ASSERT_EQUAL(sent()->type, MESSAGE_TICK);
	CU_ASSERT_EQUAL(((const struct sequencer_stamp *)(const void *)sent()->digest)->scarce, 1);
	/* Its own clock counts once, however it comes. */
	clock_arrive(1 + 1, now_ns);
	timed_request_arrive(now_ns);
	expect_nothing(replica);
	clock_arrive(1 + 2, now_ns);
	timed_request_arrive(now_ns);
	CU_ASSERT_EQUAL(sent()->type, MESSAGE_ORDERED);
	struct message_header *h = incoming(replica, MESSAGE_TICK, PROOF_NONE, 0);
	h->seq = 1 + REPLICAS;
	CU_ASSERT_EQUAL(arrive(replica, now_ns), VERDICT_DROP);
	rig_close(replica);
}

/* No request has to ask for the time: by then the wrong clock would have won. */
static void
a_tie_asks_for_more_clocks(void)
{
	together(1);
	clock_arrive(0, 1000);
	struct message_header *h = incoming(replica, MESSAGE_TICK, PROOF_NONE, 0);
	const struct clocks_answer wrong = {.sent_ns = 1000, .wall_us = 7200000000};
	memcpy(h->digest, &wrong, sizeof(wrong));
	arrive(replica, 1000);
	rig_step(replica, &(struct event){.type = EVENT_TIMEOUT, .now_ns = 100000000});
	CU_ASSERT_EQUAL(((const struct sequencer_stamp *)(const void *)sent()->digest)->scarce, 1);
	rig_close(replica);
}

static void
set_apart(uint16_t client)
{
	struct message_header *h = incoming(replica, MESSAGE_SESSION, PROOF_NONE, 0);
	h->sender = 1;
	memcpy(h->digest, &(struct sequencer_order){.apart = 1ull + client}, 32);
	arrive(replica, 1000);
	expect_nothing(replica);
}

/* Those whose requests some replica found bad delay nobody else. */
static void
some_are_alone(void)
{
	together(8);
	request(1, 1, 8);
	set_apart(2);
	request(2, 1, 8);
	expect_clients(1, (const uint16_t[]){2}, 1);
	request(3, 1, 8);
	burst_end();
	expect_clients(2, (const uint16_t[]){1, 3}, 2);
	rig_close(replica);
}

/* ---- replies ------------------------------------------------------------------------ */

static struct matches matches;
static struct matched answer;

static bool
hear(uint16_t sender, uint64_t view, uint64_t slot, const char *result)
{
	static struct {
		struct message_header header;
		struct cft_mark mark;
		char text[8];
	} reply;
	memset(&reply, 0, sizeof(reply));
	struct cft_mark mark = {.slot = slot, .sequencer = 1};
	struct cft_note note = {.mark = mark, .executed = result != NULL};
	uint32_t size = result != NULL ? (uint32_t)strlen(result) : 0;
	reply.header.sender = sender;
	reply.header.view = view;
	reply.mark = mark;
	if (size > 0)
		memcpy(reply.text, result, size);
	else
		memcpy(reply.header.digest, &note, sizeof(note));
	const struct message m = {
	    .header = &reply.header,
	    .body = (const uint8_t *)&reply.mark,
	    .body_size = size > 0 ? (uint32_t)sizeof(mark) + size : 0,
	};
	return matches_take(&matches, 0, &m, &answer);
}

static void
replies_match_by_slot(void)
{
	struct protocol_config config = three();
	config.slots_count = 1;
	config.result_size_max = 8;
	void *memory = calloc(1, matches_size(&config));
	CU_ASSERT_PTR_NOT_NULL_FATAL(memory);
	matches_init(&matches, &config, memory);
	CU_ASSERT_FALSE(hear(1, 0, 9, NULL));
	/* Ordered again, for the client has asked again. */
	CU_ASSERT_FALSE(hear(0, 0, 12, "done"));
	CU_ASSERT_FALSE(hear(2, 0, 9, NULL));
	CU_ASSERT_FALSE(hear(0, 0, 12, "done"));
	CU_ASSERT_FATAL(hear(2, 0, 12, NULL));
	CU_ASSERT_EQUAL(answer.size, 4);
	CU_ASSERT(memcmp(answer.data, "done", 4) == 0);
	CU_ASSERT_EQUAL(matches.sequencer, 1);
	/* Without the leader there is no result, however many have the request. */
	matches.list[0].voters = 0;
	CU_ASSERT_FALSE(hear(1, 1, 13, NULL));
	CU_ASSERT_FALSE(hear(2, 1, 13, NULL));
	CU_ASSERT_FALSE(hear(0, 0, 13, "old"));
	CU_ASSERT(hear(1, 1, 13, "new"));
	/* An empty result is one, too. */
	CU_ASSERT_FALSE(hear(1, 2, 14, ""));
	CU_ASSERT(hear(2, 2, 14, NULL));
	CU_ASSERT_EQUAL(answer.size, 0);
	/* What is committed is an answer by itself. */
	matches.list[0].voters = 0;
	CU_ASSERT(hear(2, 1, 0, "last"));
	CU_ASSERT_EQUAL(answer.size, 4);
	free(memory);
}

static const struct unit_story stories[] = {
    {"numbers have no holes", numbers_have_no_holes},
    {"diverted requests take no numbers", diverted_requests_take_no_numbers},
    {"a session can begin diverted", session_can_begin_diverted},
    {"diverted requests put off no TICK", diverted_requests_put_off_no_tick},
    {"a request becomes a batch", a_request_becomes_a_batch},
    {"silence is told", silence_is_told},
    {"a burst gets one number", a_burst_gets_one_number},
    {"a frame is enough", a_frame_is_enough},
    {"a batch has a time", a_batch_has_a_time},
    {"the leader relays clocks", the_leader_relays_clocks},
    {"a tie asks for more clocks", a_tie_asks_for_more_clocks},
    {"some are alone", some_are_alone},
    {"replies match by slot", replies_match_by_slot},
};

UNIT_MAIN("sequencer", stories)
