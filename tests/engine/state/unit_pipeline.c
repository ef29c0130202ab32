/* SPDX-License-Identifier: Apache-2.0 */
/*
 * State transfer over long paths, in virtual time: one replica fetches from three through the link
 * model. The sources share one state. Figures are printed with each story.
 */
#include <stdlib.h>

#include "engine/net/link_model.h"
#include "engine/state/transfer.h"
#include "tests/sim/network.h"
#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

#define MS UINT64_C(1000000)

#define FAR    "regions a\nrtt a a 100ms\njitter 200us\nloss 0.1%\n"
#define GBIT   FAR "bandwidth 1Gbit\nqueue 4MiB\n"
#define NOBODY UINT32_MAX

enum {
	NODES = 4,
	ASKER = 3,
	ENVELOPE_SIZE = 1472,
	FRAME_HEAD_SIZE = 42,
	AT_DOWNLINK = 1 << 8, /* in arrival.to: the frame has not passed it yet */
};

static struct {
	alignas(64) uint8_t envelope[ENVELOPE_SIZE];
	struct net_scenario scenario;
	struct link_model model;
	struct network network;
	struct state source;
	struct state asker;
	struct transfer transfers[LIMIT_REPLICAS];
	uint64_t wake_ns[LIMIT_REPLICAS];
	replica_set down; /* these receive nothing */
	struct outbox out;
	struct claims claims;
	uint64_t now_ns;
	uint64_t position;
	uint64_t random;
	uint32_t liar; /* its blocks are wrong */
	uint32_t mute; /* its messages are lost */
	uint16_t nodes_count;
	bool stalls;	    /* the asker takes no frame in the first 30 ms of every 150 */
	uint64_t frames;    /* that reached the asker's downlink */
	uint64_t queued_ns; /* the sum of their waits there */
} w;

/* Changes so many pages of the source, spread evenly, and makes that the only stable checkpoint. */
static void
source_advance(uint64_t pages)
{
	uint8_t root32[DIGEST_SIZE];
	for (uint64_t i = 0; i < pages; i++) {
		uint8_t *at =
		    w.source.base + i * (w.source.blocks_count[0] / pages) * STATE_PAGE_SIZE;
		uint64_t word = random_mix(++w.random);
		state_modify(&w.source, at, sizeof(word));
		memcpy(at, &word, sizeof(word));
	}
	state_checkpoint(&w.source, ++w.position, root32);
	for (uint32_t i = 0; i < ASKER; i++)
		transfer_holds_expire(&w.transfers[i], w.now_ns);
	state_release(&w.source, w.position);
	transfer_begin(&w.transfers[ASKER], w.now_ns, w.position, root32);
	w.wake_ns[ASKER] = w.now_ns;
}

/* Nobody is told the round trip. */
static void
cluster_open(uint16_t nodes_count, const char *network, uint32_t mib)
{
	struct net_names names;
	const struct link_model_config links = {&w.scenario, 1, 1};
	const struct state_options options = {.size = (uint64_t)mib << 20,
	    .undo_count = 128,
	    .marks_max = 8,
	    .digester = {.burst = toy_digest_burst}};
	memset(&w, 0, sizeof(w));
	w.liar = w.mute = NOBODY;
	w.nodes_count = nodes_count;
	net_names_cluster(&names, nodes_count, 0);
	net_scenario_init(&w.scenario, &names);
	CU_ASSERT_EQUAL_FATAL(net_scenario_parse(&w.scenario, "story", text_of(network), NULL), 0);
	CU_ASSERT_FATAL(link_model_open(&w.model, &links));
	for (uint32_t i = 0; i < w.scenario.count; i++)
		link_model_command(&w.model, &w.scenario.events[i].command, 0);
	network_init(&w.network);
	CU_ASSERT_EQUAL_FATAL(state_open(&w.source, &options), 0);
	CU_ASSERT_EQUAL_FATAL(state_open(&w.asker, &options), 0);
	for (uint32_t i = 0; i < nodes_count; i++) {
		const struct protocol_config protocol = {.replicas_count = nodes_count,
		    .faults = (uint16_t)((nodes_count - 1) / 2),
		    .self = (uint16_t)i,
		    .protocol_proof = PROOF_VECTOR};
		const struct transfer_config config = {.protocol = &protocol,
		    .state = i == ASKER ? &w.asker : &w.source,
		    .envelope_size = ENVELOPE_SIZE};
		transfer_init(&w.transfers[i], &config);
	}
	source_advance(w.source.blocks_count[0]);
}

static void
world_open(const char *network, uint32_t mib)
{
	cluster_open(NODES, network, mib);
}

static void
world_close(void)
{
	network_free(&w.network);
	link_model_close(&w.model);
	state_close(&w.source);
	state_close(&w.asker);
}

static void
post(uint32_t from, const struct send *send)
{
	uint32_t to = set_first(send->to);
	uint32_t size = send->header->size;
	struct link_fate fate =
	    link_model_send(&w.model, from, to, size + FRAME_HEAD_SIZE, w.now_ns);
	if (fate.copies == 0 || from == w.mute || set_has(w.down, to))
		return;
	if (from == w.liar)
		w.envelope[size / 2] ^= 1;
	network_post(&w.network, &(struct arrival){.at_ns = fate.due_ns[0],
				     .packet = packet_make(w.envelope, size),
				     .to = (uint16_t)(to | AT_DOWNLINK)});
}

static void
node_run(uint32_t node)
{
	struct transfer *t = &w.transfers[node];
	transfer_expire(t, w.now_ns);
	while (!transfer_done(t)) {
		w.out.sends_count = 0;
		w.out.sends_ready = 1;
		w.out.sends[0] =
		    (struct send){.capacity = ENVELOPE_SIZE, .header = (void *)w.envelope};
		if (!transfer_write(t, w.now_ns, &w.out))
			break;
		post(node, &w.out.sends[0]);
	}
	w.wake_ns[node] = transfer_deadline(t, w.now_ns);
}

static void
arrive(void)
{
	struct arrival a = network_take(&w.network);
	const struct message_scope scope = {.replicas_count = w.nodes_count};
	struct message m;
	if (a.to & AT_DOWNLINK) {
		a.to -= AT_DOWNLINK;
		a.at_ns =
		    link_model_receive(&w.model, a.to, a.packet->size + FRAME_HEAD_SIZE, a.at_ns);
		w.frames += a.to == ASKER;
		if (a.at_ns != LINK_DROPPED) {
			w.queued_ns += a.to == ASKER ? a.at_ns - w.now_ns : 0;
			if (w.stalls && a.to == ASKER && a.at_ns % (150 * MS) < 30 * MS)
				a.at_ns += 30 * MS - a.at_ns % (150 * MS);
			network_post(&w.network, &a);
			return;
		}
	} else {
		w.claims.count = 0;
		check(message_parse(&scope, a.packet->data, a.packet->size, &m) == PARSE_OK);
		if (transfer_screen(&w.transfers[a.to], &m, &w.claims) == VERDICT_STEP)
			transfer_step(&w.transfers[a.to], w.now_ns, &m);
		node_run(a.to);
	}
	packet_release(a.packet);
}

/* Runs for so long. True: the transfer is done, and the time is when it ended. */
static bool
run(uint64_t span_ns)
{
	uint64_t end_ns = w.now_ns + span_ns;
	while (!transfer_done(&w.transfers[ASKER])) {
		uint32_t next = 0;
		for (uint32_t i = 1; i < w.nodes_count; i++)
			next = w.wake_ns[i] < w.wake_ns[next] ? i : next;
		uint64_t frame_ns =
		    w.network.count > 0 ? network_first(&w.network)->at_ns : TIME_NEVER;
		w.now_ns = frame_ns < w.wake_ns[next] ? frame_ns : w.wake_ns[next];
		if (w.now_ns > end_ns) {
			w.now_ns = end_ns;
			return false;
		}
		if (w.now_ns == frame_ns)
			arrive();
		else
			node_run(next);
	}
	return true;
}

static uint64_t
overflows(void)
{
	return w.model.nodes[ASKER].down.overflows;
}

/* The asker has the source's state. Returns the rate from the first fetch on, in Mbit/s of state.
 */
static uint64_t
finish(void)
{
	CU_ASSERT_FATAL(run(100000 * MS));
	CU_ASSERT_EQUAL(w.transfers[ASKER].position, w.position);
	CU_ASSERT_EQUAL(memcmp(w.asker.base, w.source.base, w.source.size), 0);
	uint64_t mbits = w.source.size * 8000 / w.now_ns;
	printf("%lu MiB in %lu ms: %lu Mbit/s, %lu of %lu frames overflow, %lu us in the queue ",
	    w.source.size >> 20, w.now_ns / MS, mbits, overflows(), w.frames,
	    w.queued_ns / w.frames / 1000);
	return mbits;
}

static void
half_of_a_gigabit_is_used(void)
{
	world_open(GBIT, 384);
	CU_ASSERT(finish() >= 500);
	CU_ASSERT(w.frames < w.source.blocks_count[0] * 11ull / 10);
	CU_ASSERT(overflows() < w.frames / 200);
	world_close();
}

/* The queue holds 1.7 s, which would cost the ordering its view. */
static void
deep_queue_of_a_slow_link_stays_short(void)
{
	world_open(FAR "bandwidth 20Mbit\nqueue 4MiB\n", 16);
	CU_ASSERT(finish() >= 10);
	CU_ASSERT_EQUAL(overflows(), 0);
	CU_ASSERT(w.queued_ns / w.frames < 40 * MS);
	world_close();
}

/* The queue holds 10 ms, so it overflows before answers seem late. */
static void
shallow_queue_is_not_flooded(void)
{
	world_open(FAR "bandwidth 100Mbit\nqueue 128KiB\n", 48);
	CU_ASSERT(finish() >= 40);
	CU_ASSERT(overflows() < w.frames / 25);
	world_close();
}

/* The asker's core is taken away for a fifth of the time. */
static void
stalls_are_no_congestion(void)
{
	world_open(GBIT, 96);
	w.stalls = true;
	CU_ASSERT(finish() >= 250);
	world_close();
}

/* Each has earned a wide window first. */
static void
liar_and_silent_source_cost_their_windows(void)
{
	world_open(GBIT, 96);
	while (w.asker.statistics.blocks_installed < 20000)
		CU_ASSERT_FALSE_FATAL(run(10 * MS));
	w.liar = 0;
	w.mute = 1;
	CU_ASSERT(finish() >= 150);
	CU_ASSERT(w.transfers[ASKER].asks[0].strikes > 0);
	CU_ASSERT_EQUAL(w.transfers[ASKER].asks[2].strikes, 0);
	world_close();
}

/* Eight round trips apart; to begin at the root each time would take most of them. */
static void
new_checkpoints_do_not_interrupt(void)
{
	world_open(FAR "bandwidth 200Mbit\nqueue 4MiB\n", 64);
	while (!run(800 * MS) && w.position < 100)
		source_advance(64);
	CU_ASSERT(finish() >= 80);
	CU_ASSERT(w.transfers[ASKER].counters.begun + 2 <= w.position);
	/* Nobody fetches any more: the held checkpoint goes. */
	uint8_t root32[DIGEST_SIZE];
	w.now_ns += 4000 * MS;
	source_advance(1);
	for (uint64_t position = 1; position < w.position; position++)
		CU_ASSERT_FALSE(state_root(&w.source, position, root32));
	world_close();
}

static void
fetch_from(uint16_t peer, uint64_t position, uint64_t number)
{
	static const struct state_block blocks[TRANSFER_FETCH_MAX];
	const struct message_header header = {.type = MESSAGE_FETCH,
	    .sender = peer,
	    .view = TRANSFER_PIPELINED | number,
	    .seq = position};
	const struct message m = {
	    .header = &header, .body = (const uint8_t *)blocks, .body_size = sizeof(blocks)};
	transfer_step(&w.transfers[0], w.now_ns, &m);
}

static void
source_bounds_what_waits_and_what_is_held(void)
{
	uint8_t root32[DIGEST_SIZE];
	world_open(GBIT, 1);
	const struct transfer *t = &w.transfers[0];
	for (uint64_t number = 0; number < 1000; number++)
		fetch_from(1, 1, number);
	CU_ASSERT_EQUAL(t->queued_count, TRANSFER_PEER_QUEUED_MAX);
	source_advance(1);
	fetch_from(2, 2, 0);
	source_advance(1);
	CU_ASSERT(state_root(&w.source, 1, root32));
	CU_ASSERT_FALSE(state_root(&w.source, 2, root32));
	CU_ASSERT_FALSE(run(40 * MS));
	CU_ASSERT_EQUAL(t->queued_count, 0);
	CU_ASSERT_EQUAL(t->counters.served, (TRANSFER_PEER_QUEUED_MAX + 1ull) * TRANSFER_FETCH_MAX);
	world_close();
}

/* The first fetch is served, and those that are admitted after it wait. */
static void
replays_yield_to_new_fetches(void)
{
	static const struct {
		uint64_t at_ms, number;
		bool admitted;
	} rows[] = {{0, 7, true}, {0, TRANSFER_DATED_MIN + 100, true},
	    {0, TRANSFER_DATED_MIN + 100, false}, {0, TRANSFER_DATED_MIN + 37, true},
	    {0, TRANSFER_DATED_MIN + 36, false}, {0, TRANSFER_DATED_MIN + 101, true},
	    {0, TRANSFER_DATED_MIN + 100, false}, {2999, 8, false}, {3000, 8, true},
	    {3000, TRANSFER_DATED_MIN, true}};
	world_open(GBIT, 1);
	fetch_from(1, 1, 7);
	uint64_t begun_ns = w.now_ns;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		uint32_t before = w.transfers[0].queued_count;
		w.now_ns = begun_ns + rows[i].at_ms * MS;
		fetch_from(1, 1, rows[i].number);
		CU_ASSERT_EQUAL(w.transfers[0].queued_count, before + rows[i].admitted);
	}
	world_close();
}

/* A liar has held back a fetch from the time when the asker's clock was an hour ahead. */
static void
future_fetch_locks_nobody_out(void)
{
	const uint64_t wall_us = UINT64_C(1800000000) * 1000000;
	world_open(GBIT, 1);
	struct transfer *source = &w.transfers[0];
	transfer_date(source, wall_us);
	fetch_from(1, 1, 7);
	fetch_from(1, 1, (wall_us + UINT64_C(3600000000)) / TRANSFER_NUMBER_US);
	uint32_t before = source->queued_count;
	for (uint32_t copy = 0; copy < 2; copy++) {
		fetch_from(1, 1, wall_us / TRANSFER_NUMBER_US);
		CU_ASSERT_EQUAL(source->queued_count, before + 1);
	}
	world_close();
}

/* Milliseconds for a transfer among 128 replicas, of which the first 64 fall silent at a time. */
static uint64_t
crowd_transfer_ms(const char *network, uint64_t silent_ns)
{
	cluster_open(LIMIT_REPLICAS, network, 16);
	if (silent_ns != TIME_NEVER) {
		CU_ASSERT_FALSE(silent_ns > 0 && run(silent_ns));
		w.down = set_below(SET_HALF_BITS) & ~replica_bit(ASKER);
	}
	finish();
	world_close();
	return w.now_ns / MS;
}

static void
live_sources_are_found_among_silent_ones(void)
{
	static const char near[] = "regions a\nrtt a a 200us\nbandwidth 1Gbit\nqueue 4MiB\n";
	uint64_t near_ms = crowd_transfer_ms(near, TIME_NEVER);
	CU_ASSERT(crowd_transfer_ms(near, 0) < near_ms * 11 / 10);
	CU_ASSERT(crowd_transfer_ms(near, 20 * MS) < near_ms * 2);
	CU_ASSERT(crowd_transfer_ms(GBIT, 0) < 2000); /* 20 round trips */
}

/* A store's tree is as tall as its host's address space allows. */
static void
sources_with_lower_trees_answer_probes(void)
{
	const struct state_options taller = {.size = 1 << 20,
	    .size_max = 64 << 20,
	    .undo_count = 128,
	    .marks_max = 8,
	    .digester = {.burst = toy_digest_burst}};
	cluster_open(11, GBIT, 1);
	transfer_cancel(&w.transfers[ASKER]);
	state_close(&w.asker);
	CU_ASSERT_EQUAL_FATAL(state_open(&w.asker, &taller), 0);
	CU_ASSERT(w.asker.levels > w.source.levels);
	source_advance(1);
	finish();
	world_close();
}

static bool
is_screened_in(uint8_t type, uint64_t address)
{
	static const uint8_t body[sizeof(struct blocks_head)];
	static struct claims claims;
	const struct message_header header = {.type = type,
	    .sender = 1,
	    .instance = MESSAGE_INSTANCE_NONE,
	    .proof = PROOF_SIGNATURE,
	    .view = address << TRANSFER_ADDRESS_SHIFT};
	const struct message m = {.header = &header, .body = body, .body_size = sizeof(body)};
	claims.count = 0;
	return transfer_screen(&w.transfers[0], &m, &claims) == VERDICT_STEP;
}

/* Replica 0 hears from replica 1. Earlier releases ask without an address, and echo any. */
static void
signed_messages_name_both_replicas(void)
{
	world_open(GBIT, 1);
	w.transfers[0].proof = PROOF_SIGNATURE;
	CU_ASSERT(is_screened_in(MESSAGE_FETCH, 0));
	CU_ASSERT(is_screened_in(MESSAGE_FETCH, 0x201));
	CU_ASSERT_FALSE(is_screened_in(MESSAGE_FETCH, 0x301));
	CU_ASSERT_FALSE(is_screened_in(MESSAGE_FETCH, 0x203));
	CU_ASSERT(is_screened_in(MESSAGE_BLOCKS, 0x102));
	CU_ASSERT_FALSE(is_screened_in(MESSAGE_BLOCKS, 0x302));
	CU_ASSERT_FALSE(is_screened_in(MESSAGE_BLOCKS, 0));
	world_close();
}

static const struct unit_story stories[] = {
    {"replays yield to new fetches", replays_yield_to_new_fetches},
    {"a future fetch locks nobody out", future_fetch_locks_nobody_out},
    {"signed messages name both replicas", signed_messages_name_both_replicas},
    {"half of a gigabit is used", half_of_a_gigabit_is_used},
    {"the deep queue of a slow link stays short", deep_queue_of_a_slow_link_stays_short},
    {"a shallow queue is not flooded", shallow_queue_is_not_flooded},
    {"stalls are no congestion", stalls_are_no_congestion},
    {"a liar and a silent source cost their windows", liar_and_silent_source_cost_their_windows},
    {"live sources are found among silent ones", live_sources_are_found_among_silent_ones},
    {"sources with lower trees answer probes", sources_with_lower_trees_answer_probes},
    {"new checkpoints do not interrupt", new_checkpoints_do_not_interrupt},
    {"a source bounds what waits and what is held", source_bounds_what_waits_and_what_is_held},
};

UNIT_MAIN("pipeline", stories)
