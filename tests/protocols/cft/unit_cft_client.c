/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The client of protocols whose replicas do not lie, with three of them: whom it asks. What
 * it does with one replica is in unit_unreplicated_client.c.
 */
#include "tests/protocols/unreplicated/unreplicated_rig.h"

#include "protocols/cft/reply.h"
#include "protocols/common/wire.h"

enum { ALL = 7, FIRST_SLOT = 12 }; /* of instance 0 of 4 */

static void
three_open(void)
{
	struct protocol_config config = defaults;
	config.replicas_count = 3;
	config.slot_first = 10;
	config.instances_count = 4;
	config.reads = true;
	rig_open(client, &cft_client, &config);
}

static void
ask(uint16_t slot, bool read_only, uint64_t now_ns)
{
	struct event event = {
	    .type = EVENT_SUBMIT,
	    .now_ns = now_ns,
	    .submit = {.slot = slot, .read_only = read_only},
	};
	rig_step(client, &event);
}

static void
expect_ask(uint64_t to, uint8_t type, uint64_t timestamp)
{
	CU_ASSERT_EQUAL_FATAL(client->out.sends_count, 1);
	const struct send *s = &client->out.sends[0];
	CU_ASSERT_EQUAL(s->to, to);
	CU_ASSERT_EQUAL(s->header->type, type);
	CU_ASSERT_EQUAL(s->header->seq, timestamp);
}

/* The time at which the operation that waits is asked for again. */
static uint64_t
wait(void)
{
	uint64_t now_ns = 0;
	for (uint32_t i = 0; i < 100 && client->out.sends_count == 0; i++) {
		now_ns = client_deadline();
		CU_ASSERT_FATAL(now_ns != TIME_NEVER);
		timeout(client, now_ns, 0);
	}
	return now_ns;
}

static void
the_primary_is_asked(void)
{
	three_open();
	ask(FIRST_SLOT, false, 0);
	expect_ask(1 << 0, MESSAGE_REQUEST, 1);
	/* Whoever answers is believed, and tells the view. */
	struct message_header *h = reply_make(FIRST_SLOT, 1);
	h->sender = 2;
	h->view = 4;
	arrive(client, 0);
	expect_completion(FIRST_SLOT, 1);
	ask(FIRST_SLOT, false, 0);
	expect_ask(1 << 1, MESSAGE_REQUEST, 2);
	/* Views are each instance's own: the next one's first primary is the next replica. */
	ask(FIRST_SLOT + 1, false, 0);
	expect_ask(1 << 1, MESSAGE_REQUEST, 1);
	/* An older view moves nothing. */
	reply_make(FIRST_SLOT, 2)->view = 3;
	arrive(client, 0);
	ask(FIRST_SLOT, false, 0);
	expect_ask(1 << 1, MESSAGE_REQUEST, 3);
	rig_close(client);
}

static void
all_are_asked_later(void)
{
	three_open();
	ask(FIRST_SLOT, false, 0);
	client->out.sends_count = 0;
	wait();
	expect_ask(ALL, MESSAGE_REQUEST, 1);
	rig_close(client);
}

static void
a_read_without_answer_is_ordered(void)
{
	three_open();
	ask(FIRST_SLOT, true, 0);
	expect_ask(1 << 0, BFT_READ, 1);
	client->out.sends_count = 0;
	uint64_t now_ns = wait();
	expect_ask(ALL, MESSAGE_REQUEST, 2);
	/* What the READ found is late by now. */
	reply_make(FIRST_SLOT, 1);
	CU_ASSERT_EQUAL(arrive(client, now_ns), VERDICT_DROP);
	reply_make(FIRST_SLOT, 2);
	CU_ASSERT_EQUAL(arrive(client, now_ns), VERDICT_STEP);
	expect_completion(FIRST_SLOT, 2);
	rig_close(client);
}

static void
a_refused_read_is_ordered_at_once(void)
{
	three_open();
	ask(FIRST_SLOT, true, 0);
	client->out.sends_count = 0;
	reply_make(FIRST_SLOT, 1)->type = BFT_READ;
	CU_ASSERT_EQUAL(arrive(client, 1), VERDICT_STEP);
	expect_ask(1 << 0, MESSAGE_REQUEST, 2);
	/* A request cannot be refused. */
	client->out.sends_count = 0;
	reply_make(FIRST_SLOT, 2)->type = BFT_READ;
	arrive(client, 2);
	CU_ASSERT_EQUAL(client->out.sends_count, 0);
	CU_ASSERT_EQUAL(client->out.completions_count, 0);
	rig_close(client);
}

static void
speculate(uint16_t replica, uint64_t slot, uint64_t now_ns)
{
	const struct cft_mark mark = {.slot = slot};
	struct message_header *h = incoming(client, MESSAGE_REPLY, PROOF_MAC, sizeof(mark));
	h->instance = FIRST_SLOT;
	h->seq = 1;
	h->sender = replica;
	memcpy(h + 1, &mark, sizeof(mark));
	CU_ASSERT_EQUAL(arrive(client, now_ns), VERDICT_STEP);
}

static void
differing_replies_end_the_backoff(void)
{
	struct protocol_config config = defaults;
	uint64_t now_ns = 0;
	config.replicas_count = 3;
	config.sequencers_count = 1;
	config.slot_first = 10;
	rig_open(client, &specpaxos_client, &config);
	ask(FIRST_SLOT, false, 0);
	for (uint32_t i = 0; i < 8; i++) {
		client->out.sends_count = 0;
		now_ns = wait();
	}
	speculate(1, 5, now_ns);
	speculate(1, 3, now_ns); /* from before its rollback */
	speculate(2, 5, now_ns);
	speculate(0, 5, now_ns);
	CU_ASSERT_EQUAL(client->out.completions_count, 0);
	client->out.sends_count = 0;
	CU_ASSERT(wait() <= now_ns + 2 * config.retry_ns);
	rig_close(client);
}

/* A slow first answer has made the client patient. The next result overtakes its quorum. */
static void
unkept_result_is_soon_asked_for(void)
{
	const struct cft_mark marks[] = {{.slot = 0}, {.slot = 5}};
	struct protocol_config config = defaults;
	uint64_t now_ns = 16 * config.retry_ns;
	config.replicas_count = 3;
	config.sequencers_count = 1;
	config.slot_first = 10;
	config.result_size_max = 8;
	rig_open(client, &nopaxos_client, &config);
	for (uint32_t i = 0; i < 2; i++) {
		ask(FIRST_SLOT, false, i * now_ns);
		struct message_header *h =
		    incoming(client, MESSAGE_REPLY, PROOF_MAC, sizeof(marks[i]) + 16);
		h->instance = FIRST_SLOT;
		h->seq = 1 + i;
		memcpy(h + 1, &marks[i], sizeof(marks[i]));
		CU_ASSERT_EQUAL(arrive(client, now_ns), VERDICT_STEP);
	}
	client->out.sends_count = 0;
	CU_ASSERT(wait() <= now_ns + 2 * config.retry_ns);
	rig_close(client);
}

static const struct unit_story stories[] = {
    {"an unkept result is soon asked for", unkept_result_is_soon_asked_for},
    {"differing replies end the backoff", differing_replies_end_the_backoff},
    {"a refused read is ordered at once", a_refused_read_is_ordered_at_once},
    {"the primary is asked", the_primary_is_asked},
    {"all are asked later", all_are_asked_later},
    {"a read without answer is ordered", a_read_without_answer_is_ordered},
};

UNIT_MAIN("cft_client", stories)
