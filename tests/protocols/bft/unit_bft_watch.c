/* SPDX-License-Identifier: Apache-2.0 */
/* bft/watch.c by itself: for how long a leader may serve a queue one request at a time. */
#include "protocols/bft/watch.h"
#include "tests/support/unit.h"

enum {
	CLIENTS = 200,
	TIMEOUT_NS = 1 << 20,
	TICKS = 16,		 /* per timeout */
	PADDED_SIZE = 512 << 10, /* earns more than a timeout */
	ENVELOPE_SIZE = 512,
	SENDS = 2,
};

static struct rig {
	struct member me;
	struct requests requests;
	struct signing signing;
	struct heartbeat heartbeat;
	struct watch watch;
	struct outbox out;
	uint64_t envelopes[SENDS][ENVELOPE_SIZE / 8];
} rig;
static uint64_t network_ns; /* the round trip that the backup measures */

static struct outbox *
out_cleared(void)
{
	rig.out = (struct outbox){.sends_ready = SENDS};
	for (uint32_t i = 0; i < SENDS; i++) {
		rig.out.sends[i].header = (void *)rig.envelopes[i];
		rig.out.sends[i].capacity = ENVELOPE_SIZE;
	}
	return &rig.out;
}

/* A backup that holds a request of each of `clients`. The caller frees the result. */
static void *
backup_open(uint16_t clients)
{
	const struct protocol_config config = {
	    .replicas_count = 4,
	    .faults = 1,
	    .self = 1,
	    .instances_count = 1,
	    .slots_count = CLIENTS,
	    .view_timeout_ns = TIMEOUT_NS,
	    .protocol_proof = PROOF_SIGNATURE,
	    .request_proof = PROOF_SIGNATURE,
	    .request_size_max = ENVELOPE_SIZE / 2,
	    .batch_count_max = 8,
	    .batch_size_max = PADDED_SIZE,
	};
	void *memory = aligned_alloc(64, requests_size(&config));
	check(memory != NULL);
	memset(memory, 0, requests_size(&config));
	memset(&rig, 0, sizeof(rig));
	member_init(&rig.me, &config);
	rig.me.now_ns = TIMEOUT_NS;
	rig.heartbeat.me = &rig.me;
	requests_init(&rig.requests, &rig.me, memory);
	watch_init(&rig.watch, &rig.requests, &rig.signing, &rig.heartbeat,
	    (struct watch_pipeline){.trips = 4, .depth = 1});
	watch_begin(&rig.watch);
	for (uint16_t client = 0; client < clients; client++) {
		const struct message_header h = {.size = sizeof(h), .sender = client, .seq = 1};
		requests_take(&rig.requests,
		    &(struct message){.header = &h, .body = (const void *)&h}, 0, out_cleared());
	}
	watch_on_step(&rig.watch, true, true);
	return memory;
}

static void
execute(uint16_t client, uint32_t size)
{
	const struct result result = {.client = client, .timestamp = 1};
	requests_on_result(&rig.requests, &result);
	watch_on_executed(&rig.watch,
	    &(struct executed){.results = &result, .results_count = 1, .last = true}, size);
}

/* True: the backup complains. */
static bool
tick(void)
{
	watch_on_step(&rig.watch, true, true);
	watch_tick(&rig.watch, rig.me.now_ns, out_cleared());
	rig.watch.measured = (struct round_trips){.network_ns = network_ns};
	watch_deposes(&rig.watch, (struct watch_view){0}, out_cleared());
	return rig.watch.complaints_ns[rig.me.config.self] != 0;
}

/* The leader orders one request every `pause` ticks. Timeouts until the complaint; 0: none. */
static uint32_t
complaint_timeouts(uint16_t clients, uint32_t pause, uint32_t size)
{
	void *memory = backup_open(clients);
	uint32_t ticks = 0;
	bool complains = false;
	while (!complains && rig.requests.pool.count > 0) {
		rig.me.now_ns += TIMEOUT_NS / TICKS;
		if (++ticks % pause == 0)
			execute((uint16_t)(ticks / pause - 1), size);
		complains = tick();
	}
	free(memory);
	return complains ? ticks / TICKS : 0;
}

static void
small_batches_earn_no_patience(void)
{
	CU_ASSERT_EQUAL(complaint_timeouts(CLIENTS, TICKS - 2, 100), 4);
}

static void
large_batches_may_take_their_time(void)
{
	CU_ASSERT_EQUAL(complaint_timeouts(64, TICKS - 2, PADDED_SIZE), 0);
}

static void
padding_buys_only_one_long_round(void)
{
	CU_ASSERT_EQUAL(complaint_timeouts(CLIENTS, TICKS - 2, PADDED_SIZE), 68);
}

/* As after an outage, when the view's timer is at its longest. */
static void
rare_batches_buy_no_more(void)
{
	uint32_t timeouts = complaint_timeouts(CLIENTS, 60 * TICKS, 100);
	CU_ASSERT(timeouts > 64 && timeouts <= 68);
}

static void
a_long_queue_at_the_speed_of_the_network_is_no_fault(void)
{
	network_ns = TIMEOUT_NS / 4;
	CU_ASSERT_EQUAL(complaint_timeouts(CLIENTS, TICKS - 2, 100), 0);
	network_ns = 0;
}

static const struct unit_story stories[] = {
    {"small batches earn no patience", small_batches_earn_no_patience},
    {"large batches may take their time", large_batches_may_take_their_time},
    {"padding buys only one long round", padding_buys_only_one_long_round},
    {"a long queue at the speed of the network is no fault",
	a_long_queue_at_the_speed_of_the_network_is_no_fault},
    {"rare batches buy no more", rare_batches_buy_no_more},
};

UNIT_MAIN("bft_watch", stories)
