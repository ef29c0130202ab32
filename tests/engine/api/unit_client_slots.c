/* SPDX-License-Identifier: Apache-2.0 */
/* The retry intervals of engine/api/client_slots.h. */
#include "engine/api/client_slots.h"

#include "tests/support/unit.h"

enum { RETRY_NS = 6400 };

/* After an outage the timed operation is lost, and another one is answered after `latency_ns`. */
static uint64_t
retries_waited(uint64_t latency_ns)
{
	struct client_slots c;
	static struct outbox out;
	uint64_t memory[32] = {0};
	const struct protocol_config config = {
	    .retry_ns = RETRY_NS, .instances_count = 1, .slots_count = 2};
	check(client_slots_size(&config) <= sizeof(memory));
	client_slots_init(&c, &config, memory);
	c.doublings = CLIENT_DOUBLINGS_MAX;
	client_slots_submit(&c, &(struct submit){.slot = 0}, 0);
	client_slots_submit(&c, &(struct submit){.slot = 1}, 0);
	out.completions_count = 0;
	client_slots_complete(&c, 1, latency_ns, &out);
	return client_slots_patience(&c) / RETRY_NS;
}

static void
prompt_answer_ends_backoff(void)
{
	CU_ASSERT_EQUAL(retries_waited(RETRY_NS - 1), 8);
	CU_ASSERT_EQUAL(retries_waited(RETRY_NS + 1), 32);
}

struct retried {
	uint32_t op_size;
	uint32_t result_size_max;
	uint16_t tries; /* before this one */
};

/* Two slots ask at once, and again at once. Will their next retries coincide? */
static bool
retries_coincide(struct retried how)
{
	struct client_slots c;
	uint64_t memory[32] = {0};
	const struct protocol_config config = {.retry_ns = RETRY_NS,
	    .instances_count = 1,
	    .slots_count = 2,
	    .result_size_max = how.result_size_max};
	client_slots_init(&c, &config, memory);
	for (uint16_t slot = 0; slot < 2; slot++) {
		client_slots_submit(&c, &(struct submit){.slot = slot, .op_size = how.op_size}, 0);
		c.list[slot].tries = how.tries;
	}
	for (uint32_t i = 0; i < 2; i++)
		client_slots_again(&c, client_slots_expire(&c, 2UL * RETRY_NS), 2UL * RETRY_NS);
	return c.wheel.entries[0].due_ns == c.wheel.entries[1].due_ns;
}

static void
long_retries_spread(void)
{
	CU_ASSERT_TRUE(retries_coincide((struct retried){64, 64, 0}));
	CU_ASSERT_FALSE(retries_coincide((struct retried){3000, 64, 0}));
	CU_ASSERT_TRUE(retries_coincide((struct retried){64, 64, 2}));
	CU_ASSERT_FALSE(retries_coincide((struct retried){64, 3000, 2}));
}

static const struct unit_story stories[] = {
    {"the retries of long requests and replies do not stay together", long_retries_spread},
    {"any prompt answer ends the longest intervals", prompt_answer_ends_backoff},
};

UNIT_MAIN("client_slots", stories)
