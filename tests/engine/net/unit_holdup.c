/* SPDX-License-Identifier: Apache-2.0 */
/* The rule of holdup.h: a busy sender among honest and lying receivers, on a virtual clock. */
#include <string.h>

#include "engine/base/random.h"
#include "lcore/net/holdup.h"
#include "lcore/net/shedding.h"
#include "tests/support/unit.h"

enum {
	SEEDS = 100,
	TICK_NS = 250000,
	PATIENCE = 200, /* ticks */
	PERIODS = 3,
	TICKS = PERIODS * HOLDUP_PERIOD * PATIENCE,
	WINDOW = 64,
	BURST = 8, /* frames per link in a tick in which the sender is free */
	CLIENTS = 3,
	LINKS_MAX = 3 * 4 + CLIENTS,
};

struct receiver {
	uint32_t speed;	   /* frames per ECHO */
	uint32_t interval; /* ticks between ECHOs */
	bool lies;	   /* it redraws both, and watches the sender's debt */
	uint32_t behind;   /* frames that it leaves unechoed */
	uint64_t taken;
	struct rte_mbuf frame; /* stands for the whole queue */
};

static struct world {
	struct random random;
	struct flow_rules rules;
	struct holdup holdup;
	struct shedding shedding;
	struct flow flows[LINKS_MAX];
	struct receiver receivers[LINKS_MAX];
	uint32_t queued;
	uint32_t held;	      /* ticks */
	uint32_t stretch_max; /* ticks held in a row */
	uint32_t overrun;     /* mask of links that exceeded their windows */
	uint32_t shed;	      /* mask of links that lost frames at the sender */
	uint64_t wary_ns;     /* the debt at which liars behave for a moment */
} w;

static uint32_t
draw(uint32_t bound)
{
	return (uint32_t)random_below(&w.random, bound);
}

/* The sender is one of 2f + 1 or 3f + 1 replicas, and all receivers keep up. Returns f. */
static uint32_t
world_begin(uint32_t seed)
{
	memset(&w, 0, sizeof(w));
	random_init(&w.random, seed, 0);
	uint32_t f = 1 + draw(4);
	uint32_t peers = (2 + draw(2)) * f;
	w.rules =
	    (struct flow_rules){.patience_ns = (uint64_t)PATIENCE * TICK_NS, .window = WINDOW};
	w.holdup = (struct holdup){.flows = w.flows,
	    .flows_count = peers + CLIENTS,
	    .parts_count = 1,
	    .clients_first = peers,
	    .clients_count = CLIENTS,
	    .spare_count = f};
	w.wary_ns = (uint64_t)draw(2 * PATIENCE) * TICK_NS;
	for (uint32_t i = 0; i < LINKS_MAX; i++) {
		w.flows[i].echoes = true;
		w.receivers[i] = (struct receiver){.speed = WINDOW, .interval = 1};
	}
	return f;
}

static void
receiver_run(uint32_t link, uint32_t tick)
{
	struct receiver *r = &w.receivers[link];
	struct flow *f = &w.flows[link];
	if (r->lies && (tick == 1 || draw(10 * PATIENCE) == 0)) {
		r->speed = 1 + draw(1u << draw(8));
		r->interval = 1 + draw(1u << draw(11));
	}
	if (r->lies && (!f->echoes || w.holdup.debt_ns > w.wary_ns))
		r->taken = f->sent;
	else if (tick % r->interval == 0)
		r->taken =
		    RTE_MIN(r->taken + r->speed, f->sent - RTE_MIN(f->sent, (uint64_t)r->behind));
	holdup_echo(&w.holdup, f, &w.rules, RTE_MIN(r->taken, f->probed));
	if (r->lies)
		holdup_echo(&w.holdup, f, &w.rules, random_next(&w.random));
}

/* Queues so many frames and sends those that are due, as the endpoint does. */
static void
link_run(uint32_t link, uint32_t count)
{
	struct flow *f = &w.flows[link];
	for (uint32_t i = 0; i < count; i++) {
		static const struct message_header vote = {.type = MESSAGE_REQUEST};
		if (link < w.holdup.clients_first &&
		    shedding_judge(&w.shedding, f, &vote, w.queued - w.holdup.awaited) ==
			SHEDDING_DROP) {
			w.shed |= 1u << link;
			continue;
		}
		holdup_push(&w.holdup, f, &w.rules, &w.receivers[link].frame);
		w.queued++;
	}
	for (; holdup_is_due(&w.holdup, f, &w.rules, w.queued); w.queued--) {
		f->first->next = f->queued > 1 ? f->first : NULL;
		holdup_pop(&w.holdup, f);
		flow_send(f, &w.rules);
		flow_probe(f, &w.rules);
	}
	flow_probe(f, &w.rules);
	w.overrun |= (uint32_t)(f->sent - w.receivers[link].taken > WINDOW) << link;
}

static void
world_run(void)
{
	uint32_t stretch = 0;
	for (uint32_t tick = 1; tick <= TICKS; tick++) {
		w.rules.now_ns += TICK_NS;
		for (uint32_t link = 0; link < w.holdup.flows_count; link++) {
			receiver_run(link, tick);
			if (w.flows[link].first != NULL)
				holdup_expire(&w.holdup, &w.flows[link], &w.rules);
			link_run(link, 0);
		}
		holdup_judge(&w.holdup, &w.rules);
		bool held = holdup_is_congested(&w.holdup);
		for (uint32_t link = 0; link < w.holdup.flows_count && !held; link++)
			link_run(link, BURST);
		w.held += held;
		stretch = held ? stretch + 1 : 0;
		w.stretch_max = RTE_MAX(w.stretch_max, stretch);
		CU_ASSERT_FATAL(w.queued <= FLOW_QUEUED_MAX + BURST * LINKS_MAX);
	}
}

static void
liars_hold_up_boundedly(void)
{
	uint32_t held_max = 0;
	for (uint32_t seed = 0; seed < SEEDS; seed++) {
		uint32_t f = world_begin(seed);
		uint32_t liars = draw(1u << f);
		liars |= draw(1u << (CLIENTS - 1)) << w.holdup.clients_first;
		for (uint32_t link = 0; link < LINKS_MAX; link++) {
			w.receivers[link].lies = liars >> link & 1;
			if (w.receivers[link].lies)
				flow_time_end(&w.flows[link], 1ull << draw(32), 1);
		}
		world_run();
		CU_ASSERT(w.held <= TICKS * 2 / 3 + PERIODS * PATIENCE / 2);
		CU_ASSERT(w.stretch_max <= PATIENCE);
		CU_ASSERT_EQUAL((w.overrun | w.shed) & ~liars, 0);
		held_max = RTE_MAX(held_max, w.held);
	}
	CU_ASSERT(held_max > TICKS / 2);
}

static void
trickles_cost_little(void)
{
	for (uint32_t seed = 0; seed < SEEDS / 10; seed++) {
		uint32_t f = world_begin(seed);
		for (uint32_t link = 0; link < f; link++)
			w.receivers[link] = (struct receiver){.speed = 1, .interval = 1 + draw(40)};
		world_run();
		CU_ASSERT_EQUAL(w.overrun, 0);
		CU_ASSERT(w.held <= TICKS / 10);
	}
}

static void
half_speed_loses_nothing(void)
{
	for (uint32_t seed = 0; seed < SEEDS / 10; seed++) {
		uint32_t f = world_begin(seed);
		uint32_t interval = 1 + draw(8);
		w.receivers[0] =
		    (struct receiver){.speed = interval * BURST / 2, .interval = interval};
		if (f > 1)
			w.receivers[1].interval = 100;
		world_run();
		CU_ASSERT_EQUAL(w.overrun, 0);
		CU_ASSERT_EQUAL(w.shed, f > 1 ? 2 : 0);
	}
}

/* In turn: f + 1 replicas, all links as behind a slow uplink, and all client nodes. */
static void
needed_receivers_set_the_pace(void)
{
	for (uint32_t seed = 0; seed < SEEDS / 10; seed++) {
		uint32_t f = world_begin(seed);
		uint32_t end = seed % 3 == 0 ? f + 1 : LINKS_MAX;
		for (uint32_t i = seed % 3 == 2 ? w.holdup.clients_first : 0; i < end; i++)
			w.receivers[i].speed = 1;
		world_run();
		CU_ASSERT_EQUAL(w.overrun | w.shed, 0);
	}
}

/* Needed replicas that never quite catch up are no cover for a client node, nor the reverse. */
static void
lagging_link_is_no_cover(void)
{
	for (uint32_t seed = 0; seed < SEEDS / 10; seed++) {
		uint32_t f = world_begin(seed);
		uint32_t clients = w.holdup.clients_first;
		uint32_t end = seed % 2 ? LINKS_MAX : f + 1;
		for (uint32_t i = seed % 2 ? clients : 0; i < end; i++)
			w.receivers[i].behind = WINDOW / 2;
		w.receivers[seed % 2 ? 0 : clients].speed = 1;
		world_run();
		CU_ASSERT(w.held <= TICKS / 10);
	}
}

static const struct unit_story stories[] = {
    {"no schedule of ECHOs exceeds the bound", liars_hold_up_boundedly},
    {"f very slow links cost little time", trickles_cost_little},
    {"a receiver of half the speed is never overrun", half_speed_loses_nothing},
    {"receivers that are needed set the pace", needed_receivers_set_the_pace},
    {"a lagging link of another kind is no cover", lagging_link_is_no_cover},
};

UNIT_MAIN("holdup", stories)
