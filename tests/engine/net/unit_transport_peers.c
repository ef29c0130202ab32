/* SPDX-License-Identifier: Apache-2.0 */
/* What the transport does for each kind of peer and message, and what it reports about peers. */
#include "tests/support/unit.h"
#include "transport_rig.h"

static const struct rig_message BULK = {.to = 0x2};

static void
replace(uint32_t node, enum rig_kind kind)
{
	rig.nodes[node].kind = kind;
	rig_start(node);
}

/* One message per millisecond. */
static void
trickle(struct rig_message message, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		rig_send(message, 1);
		rig_run(MS);
	}
}

static void
mixed_open(enum rig_kind kind)
{
	struct transport_config config = rig_config(3);
	config.uniform = false;
	config.clients_count = 1;
	rig_open(config, MS);
	replace(1, kind);
}

static void
every_size_arrives(void)
{
	struct transport_config config = rig_config(3);
	config.multicasts = true;
	rig_connect(config, 20 * US);
	rig.links[0][2].loss = 50;
	for (uint32_t size = PACKET_SIZE_MIN; size <= RIG_MTU; size++) {
		rig_send((struct rig_message){.to = 0x6, .size = size}, 3);
		rig_run(MS);
	}
	rig_run(SECOND);
	CU_ASSERT(rig_is_exact(0, 1) && rig_is_exact(0, 2));
	CU_ASSERT(rig.multicasts > 1000 && rig_counters(1)->duplicates == 0);
	rig_close();
}

/* Replica 1 is outside the group: first it hears the frames all the same, and then it is down. */
static void
multicast_outlives_a_replica(void)
{
	struct transport_config config = rig_config(4);
	config.multicasts = true;
	rig_connect(config, 20 * US);
	transport_group_set(rig_transport(0), 0xc);
	for (uint32_t i = 0; i < 100; i++) {
		rig.links[0][1].cut = rig.links[1][0].cut = i >= 50;
		rig_send((struct rig_message){.to = 0xe, .size = 500}, 1);
		rig_run(100 * MS);
	}
	CU_ASSERT(rig_is_exact(0, 2) && rig_is_exact(0, 3) && rig.flows[0][1].got == 50);
	CU_ASSERT(rig.multicasts == 100);
	CU_ASSERT(rig_peers(0)->silent == 0x2);
	CU_ASSERT(rig_counters(1)->invalid == 0 && rig_counters(1)->duplicates == 0);
	rig_close();
}

static void
copies_wait_for_the_original(void)
{
	struct rig_message large = {.to = 0x2, .segments = 50, .content = 1};
	rig_connect(rig_config(3), MS);
	rig_send(large, 3);
	large.to = 0x6;
	rig_send(large, 1);
	large.content = 2;
	rig_send(large, 1);
	rig_run(SECOND);
	CU_ASSERT(rig.flows[0][1].got == 100 && rig.flows[0][2].got == 100);
	CU_ASSERT(rig_counters(0)->copies == 150);
	rig_send(large, 1);
	rig_run(SECOND);
	CU_ASSERT(rig.flows[0][1].got == 150);
	rig_close();
}

static void
sequencers_lose_small_messages(void)
{
	struct transport_config config = rig_config(1);
	config.sequencers_count = 1;
	rig_connect(config, MS);
	rig_links_set((struct rig_link){.delay_ns = MS, .loss = 100});
	for (uint32_t i = 0; i < 20; i++) {
		rig_send(BULK, 10);
		rig_send((struct rig_message){.from = 1, .to = 0x1}, 10);
		rig_send((struct rig_message){.from = 1, .to = 0x1, .segments = 2}, 1);
		rig_run(200 * MS);
		CU_ASSERT(rig_is_exact(0, 1) && rig_is_exact(1, 0));
	}
	CU_ASSERT(rig.flows[1][0].got_bare > 150 && rig.flows[1][0].got_bare < 200);
	rig_close();
}

static void
released_peer_gets_a_window(void)
{
	mixed_open(RIG_RELEASED);
	trickle((struct rig_message){.to = 0x6}, 20);
	rig_flows_reset();
	rig_send((struct rig_message){.to = 0x6, .size = 100}, 2000);
	rig_send((struct rig_message){.to = 0x6, .size = RIG_MTU}, 1);
	rig_run(2 * MS);
	CU_ASSERT(rig.flows[0][1].got > 0 && rig.flows[0][1].got < 500);
	rig_run(5 * SECOND);
	CU_ASSERT(rig.flows[0][1].got + rig.flows[0][1].got_bare == 2001);
	CU_ASSERT(rig_is_exact(0, 1) && rig_is_exact(0, 2));
	CU_ASSERT(rig_backlog() == 0 && rig_peers(0)->silent == 0);
	rig_close();
}

/* Only packets are repaired, which tells how the path works now. */
static void
upgrade_and_downgrade(void)
{
	mixed_open(RIG_RELEASED);
	for (uint32_t i = 0; i < 8; i++) {
		bool current = i % 2 == 1;
		replace(1, RIG_MUTE);
		trickle(BULK, i < 4 ? 0 : 4000);
		replace(1, current ? RIG_CURRENT : RIG_RELEASED);
		trickle(BULK, 500);
		rig_flows_reset();
		rig.links[0][1].loss = 50;
		trickle(BULK, 500);
		rig.links[0][1].loss = 0;
		rig_run(SECOND);
		CU_ASSERT(rig.flows[0][1].got > 400 && rig_is_exact(0, 1) == current);
	}
	rig_close();
}

static void
light_traffic_hides_no_downgrade(void)
{
	for (uint64_t gap_ns = MS; gap_ns < 100 * MS; gap_ns *= 2) {
		mixed_open(RIG_CURRENT);
		rig_send(BULK, 2000);
		rig_run(SECOND);
		replace(1, RIG_RELEASED);
		for (uint64_t end_ns = rig.now_ns + 400 * MS; rig.now_ns < end_ns; rig_run(gap_ns))
			rig_send((struct rig_message){.to = 0x2, .size = 64}, 1);
		CU_ASSERT(rig_peers(0)->released == 0x2);
		rig_close();
	}
}

static bool
fits_1280(uint32_t from, uint32_t to, struct packet *packet)
{
	return from == to || packet->size <= 1184;
}

static void
small_messages_pass_a_narrower_path(void)
{
	mixed_open(RIG_CURRENT);
	trickle(BULK, 100);
	replace(1, RIG_CURRENT);
	rig.tap = fits_1280;
	rig_run(10 * SECOND);
	rig_flows_reset();
	rig_send((struct rig_message){.to = 0x2, .size = 64}, 1000);
	rig_run(SECOND);
	CU_ASSERT(rig_is_exact(0, 1));
	rig_close();
}

static void
sleeping_client_gets_its_reply(void)
{
	const struct rig_message reply = {.to = 0x8};
	mixed_open(RIG_CURRENT);
	trickle(reply, 100);
	rig_flows_reset();
	rig.nodes[3].paused_until_ns = rig.now_ns + 10 * SECOND;
	rig_send(reply, 500);
	rig_run(15 * SECOND);
	CU_ASSERT(rig_is_exact(0, 3));
	rig_close();
}

static struct message_header late_handshake;

static bool
pillar_handshake_delay(uint32_t from, uint32_t to, struct packet *packet)
{
	const struct message_header *h = (const void *)packet->data;
	struct packet_probe probe;
	if (from != 1 || to != 0 || h->type != ENROL_PROBE || packet_sender(h).part != 2)
		return true;
	memcpy(&probe, h->digest, sizeof(probe));
	if (probe.echo == rig_path(0, 1)->tags.sender)
		late_handshake = *h;
	return probe.echo == 0;
}

static void
handshake_outlives_its_pillar(void)
{
	rig_connect(rig_config(3), 100 * US);
	rig.tap = pillar_handshake_delay;
	rig.nodes[1].pillars_count = 2;
	rig_start(1);
	rig_run(20 * MS);
	rig.tap = NULL;
	rig.nodes[1].pillars_count = 0;
	rig_start(1);
	rig_run(SECOND);
	CU_ASSERT_FATAL(late_handshake.size != 0);
	rig_inject(0, &late_handshake, sizeof(late_handshake));
	rig_run(5 * SECOND);
	rig_flows_reset();
	trickle(BULK, 100);
	CU_ASSERT(rig_is_exact(0, 1));
	rig_close();
}

static void
request_after_an_outage_arrives(void)
{
	const struct rig_message request = {.from = 3, .to = 0x1};
	mixed_open(RIG_CURRENT);
	trickle(request, 100);
	rig.links[3][0].cut = true;
	rig_send(request, 1);
	rig_run(5 * SECOND);
	rig.links[3][0].cut = false;
	rig_run(5 * SECOND);
	rig_flows_reset();
	rig_send(request, 1);
	rig_run(10 * MS);
	CU_ASSERT(rig.flows[3][0].got + rig.flows[3][0].got_bare == 1);
	rig_close();
}

static void
mute_peer_gets_all_bare(void)
{
	mixed_open(RIG_MUTE);
	trickle(BULK, 10000);
	rig_run(SECOND);
	CU_ASSERT(rig.flows[0][1].got_bare == 10000 && rig_backlog() == 0);
	CU_ASSERT(rig_counters(0)->controls < 500);
	rig_close();
}

static void
client_is_replaced(void)
{
	const struct rig_message reply = {.to = 0x8};
	mixed_open(RIG_CURRENT);
	trickle(reply, 100);
	CU_ASSERT(rig.flows[0][3].got > 80);
	replace(3, RIG_MUTE);
	transport_client_reset(rig_transport(0), 0);
	rig_flows_reset();
	trickle(reply, 100);
	rig_run(SECOND);
	CU_ASSERT(rig.flows[0][3].got_bare == 100 && rig_backlog() == 0);
	rig_close();
}

static void
messages_wait_for_a_late_peer(void)
{
	rig_open(rig_config(2), MS);
	for (uint64_t life = 1; life <= 2; life++) {
		replace(1, RIG_MUTE);
		trickle(BULK, 300);
		replace(1, RIG_CURRENT);
		rig_run(SECOND);
		CU_ASSERT(rig.flows[0][1].got == 300 * life && rig_is_exact(0, 1));
	}
	rig_close();
}

static void
table_follows_the_route(void)
{
	static const uint64_t delays_ns[] = {MS, 80 * MS, 5 * MS, 20 * MS};
	for (uint32_t loaded = 0; loaded < 2; loaded++) {
		rig_connect(rig_config(2), MS);
		for (size_t i = 0; i < sizeof(delays_ns) / sizeof(delays_ns[0]); i++) {
			const struct peers_row *row = &rig_peers(0)->rows[1];
			rig_links_set((struct rig_link){.delay_ns = delays_ns[i]});
			if (loaded)
				trickle(BULK, 25000);
			else
				rig_run(25 * SECOND);
			CU_ASSERT(row->round_trip_ns >= 2 * delays_ns[i]);
			CU_ASSERT(row->round_trip_ns < 3 * delays_ns[i]);
			CU_ASSERT(rig.now_ns - row->heard_ns < ENROL_SILENT_NS);
		}
		rig_close();
	}
}

static void
table_names_the_silent(void)
{
	rig_connect(rig_config(3), MS);
	rig.links[1][0].cut = true;
	rig_run(SECOND);
	CU_ASSERT(rig_peers(0)->silent == 0);
	rig_run(5 * SECOND);
	CU_ASSERT(rig_peers(0)->silent == 0x2);
	rig.links[1][0].cut = false;
	rig_run(2 * SECOND);
	CU_ASSERT(rig_peers(0)->silent == 0 && rig_peers(1)->silent == 0);
	rig_close();
}

static const struct unit_story stories[] = {
    {"a handshake outlives its pillar", handshake_outlives_its_pillar},
    {"a request after an outage arrives", request_after_an_outage_arrives},
    {"light traffic hides no downgrade", light_traffic_hides_no_downgrade},
    {"small messages pass a narrower path", small_messages_pass_a_narrower_path},
    {"a sleeping client gets its reply", sleeping_client_gets_its_reply},
    {"every size arrives, by multicast with unicast repair", every_size_arrives},
    {"multicast goes on while a replica is down", multicast_outlives_a_replica},
    {"a large message is not queued behind itself", copies_wait_for_the_original},
    {"a sequencer resends only large messages", sequencers_lose_small_messages},
    {"a released peer gets bare messages under a window", released_peer_gets_a_window},
    {"a peer is upgraded and downgraded", upgrade_and_downgrade},
    {"a peer that never answers gets everything bare", mute_peer_gets_all_bare},
    {"an older client takes a newer one's place", client_is_replaced},
    {"messages wait for a peer that starts or restarts", messages_wait_for_a_late_peer},
    {"the table of peers follows a changed route", table_follows_the_route},
    {"the table of peers names the silent", table_names_the_silent},
};

UNIT_MAIN("transport peers", stories)
