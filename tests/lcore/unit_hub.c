/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lcore/switch/hub: who gets a frame. Pure: time is a number here.
 */
#include "engine/base/random.h"
#include "lcore/switch/hub.h"

#include <string.h>

#include "tests/support/unit.h"

enum {
	MS = 1000 * 1000,
	AGE_NS = 100 * MS,
	FRAMES = 20000,
};

static const uint8_t group[6] = {0x01, 0, 0x5e, 0, 0, 1};

static struct hub hub;

static void
open_ports(uint32_t ports_count)
{
	const struct hub_config config = {ports_count, AGE_NS};
	hub_init(&hub, &config);
}

/* A MAC of its own for each number. */
static const uint8_t *
mac_of(uint32_t number)
{
	static uint8_t macs[4][6];
	static uint32_t next;
	uint8_t *mac = macs[next++ % 4];
	mac[0] = 2;
	for (uint32_t i = 1; i < 5; i++)
		mac[i] = (uint8_t)(number >> (8 * (i - 1)));
	mac[5] = 7;
	return mac;
}

static uint64_t
sent(uint32_t from, uint32_t source, uint32_t destination, uint64_t now_ns)
{
	return hub_targets(&hub, from, mac_of(destination), mac_of(source), now_ns);
}

/* ---- learning ----------------------------------------------------------- */

static void
unknown_goes_to_all_others(void)
{
	open_ports(4);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 1), 0xd);
	CU_ASSERT_EQUAL(hub.ports[1].flooded, 1);
	CU_ASSERT_EQUAL(hub_targets(&hub, 1, group, mac_of(10), 2), 0xd);
	CU_ASSERT_EQUAL(hub.ports[1].flooded, 1);
}

static void
all_ports_there(void)
{
	open_ports(HUB_PORTS_MAX);
	CU_ASSERT_EQUAL(sent(63, 10, 20, 1), UINT64_MAX >> 1);
	CU_ASSERT_EQUAL(sent(0, 20, 10, 2), 1ull << 63);
}

static void
learnt_goes_to_its_port(void)
{
	open_ports(4);
	sent(2, 20, 99, 1);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 2), 1 << 2);
	CU_ASSERT_EQUAL(sent(2, 20, 10, 3), 1 << 1);
	/* Both are behind one port: whoever is there has heard it. */
	CU_ASSERT_EQUAL(sent(2, 21, 20, 4), 0);
}

static void
moved_is_learnt_anew(void)
{
	open_ports(4);
	sent(2, 20, 99, 1);
	sent(3, 20, 99, 2);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 3), 1 << 3);
	CU_ASSERT_EQUAL(hub.ports[3].moved, 1);
	CU_ASSERT_EQUAL(hub.macs_of_port[2], 0);
	CU_ASSERT_EQUAL(hub.macs_of_port[3], 1);
}

static void
forgotten_after_its_age(void)
{
	open_ports(4);
	sent(2, 20, 99, 1);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 1 + AGE_NS), 1 << 2);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 2 + AGE_NS), 0xd);
	/* Heard again, it counts from then. */
	sent(2, 20, 99, 2 + AGE_NS);
	CU_ASSERT_EQUAL(sent(1, 10, 20, 2 + 2 * AGE_NS), 1 << 2);
}

static void
strange_addresses_are_dropped(void)
{
	static const uint8_t pause[6] = {0x01, 0x80, 0xc2, 0, 0, 1};
	static const uint8_t beyond[6] = {0x01, 0x80, 0xc2, 0, 0, 0x10};
	static const uint8_t zero[6];
	open_ports(3);
	CU_ASSERT_EQUAL(hub_targets(&hub, 0, pause, mac_of(1), 1), 0);
	CU_ASSERT_EQUAL(hub_targets(&hub, 0, mac_of(2), group, 1), 0);
	CU_ASSERT_EQUAL(hub_targets(&hub, 0, mac_of(2), zero, 1), 0);
	CU_ASSERT_EQUAL(hub.ports[0].reserved, 3);
	CU_ASSERT_EQUAL(hub.ports[0].learnt, 0);
	CU_ASSERT_EQUAL(hub_targets(&hub, 0, beyond, mac_of(1), 1), 6);
}

/* A port that floods the table with MACs fills its share, and no other's. */
static void
flood_of_macs_keeps_to_its_share(void)
{
	open_ports(4);
	sent(1, 500000, 0, 1);
	for (uint32_t i = 0; i < FRAMES; i++)
		sent(0, 1000 + i, 500000, 2);
	CU_ASSERT_EQUAL(hub.macs_of_port[0], HUB_PORT_MACS_MAX);
	CU_ASSERT_EQUAL(hub.ports[0].learnt, HUB_PORT_MACS_MAX);
	CU_ASSERT_EQUAL(hub.ports[0].not_learnt, FRAMES - HUB_PORT_MACS_MAX);
	/* The others are learnt still, and known. */
	sent(2, 600000, 0, 3);
	CU_ASSERT_EQUAL(sent(3, 700000, 600000, 4), 1 << 2);
	CU_ASSERT_EQUAL(sent(3, 700000, 500000, 4), 1 << 1);
	/* Nor does a full port take them by their names. */
	sent(0, 600000, 0, 5);
	CU_ASSERT_EQUAL(sent(3, 700000, 600000, 6), 1 << 2);
}

static void
full_share_is_free_again_after_the_age(void)
{
	open_ports(4);
	for (uint32_t i = 0; i < HUB_PORT_MACS_MAX; i++)
		sent(0, 1000 + i, 0, 2);
	sent(0, 1, 0, 3 + 2 * (uint64_t)AGE_NS);
	CU_ASSERT_EQUAL(hub.macs_of_port[0], 1);
	CU_ASSERT_EQUAL(sent(1, 2, 1, 4 + 2 * (uint64_t)AGE_NS), 1);
}

/* Against a model: the last port of each MAC, whatever came between. */
static void
random_frames_match_a_model(void)
{
	enum { MACS = 48, PORTS = 5 };
	uint32_t port_of[MACS];
	uint64_t seen_ns[MACS] = {0};
	struct random random;
	uint64_t now_ns = 1;
	random_init(&random, 7, 0);
	open_ports(PORTS);
	for (uint32_t i = 0; i < FRAMES; i++) {
		uint32_t from = (uint32_t)random_below(&random, PORTS);
		uint32_t source = (uint32_t)random_below(&random, MACS);
		uint32_t destination = (uint32_t)random_below(&random, MACS);
		now_ns += random_below(&random, MS);
		port_of[source] = from;
		seen_ns[source] = now_ns;
		bool known = seen_ns[destination] != 0 && now_ns - seen_ns[destination] <= AGE_NS;
		uint64_t others = ((1u << PORTS) - 1) & ~(1u << from);
		uint64_t right = known ? others & 1ull << port_of[destination] : others;
		CU_ASSERT_EQUAL_FATAL(sent(from, source, destination, now_ns), right);
	}
	CU_ASSERT(hub.ports[0].moved > 100);
	CU_ASSERT(hub.ports[0].flooded > 0);
}

static const struct unit_story stories[] = {
    {"unknown destinations and groups go to all others", unknown_goes_to_all_others},
    {"64 ports", all_ports_there},
    {"a learnt destination has one port", learnt_goes_to_its_port},
    {"a MAC that moved", moved_is_learnt_anew},
    {"a MAC that was silent for long is forgotten", forgotten_after_its_age},
    {"reserved and malformed addresses", strange_addresses_are_dropped},
    {"a flood of MACs keeps to its port's share", flood_of_macs_keeps_to_its_share},
    {"a full share is free again after the age", full_share_is_free_again_after_the_age},
    {"random frames against a model", random_frames_match_a_model},
};

UNIT_MAIN("hub", stories)
