/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT under half-working sequencers, wrong clocks, late proofs and long outages. */
#include "tests/protocols/neobft/neobft_scripts.h"

#include "protocols/neobft/replica.h"

#define DAY_US (86400 * 1000000ull)
#define RESTART(who) \
	.act = SCENARIO_FAULT, .fault = {.kind = FAULT_AMNESIA, .from = (who), .end_ns = MS}
#define CRASH(who) \
	.act = SCENARIO_FAULT, .lasting = true, .fault = {.kind = FAULT_CRASH, .from = (who)}
#define CLOCK(who, us)                          \
	.act = SCENARIO_FAULT, .lasting = true, \
	.fault = {.kind = FAULT_WALL_CLOCK, .from = (who), .amount = (us)}

static const struct neobft *
replica_of(struct sim *sim, uint32_t index)
{
	return node_machine(&sim->nodes[index], 0);
}

static void
tell(struct scenario s)
{
	s.id = s.story;
	s.mode = "neobft";
	s.answered_ns = 5000 * MS;
	scenario_tell(&s);
}

/* ---- sequencers ------------------------------------------------------------------------------ */

static void
sequencer_clock_is_wrong(void)
{
	for (uint32_t behind = 0; behind < 2; behind++)
		tell((struct scenario){
		    .story = "the only sequencer's clock is a day off",
		    .timed = true,
		    .rules = {{.at_ns = 100 * MS, CLOCK(S(0), behind ? -DAY_US : DAY_US)}},
		    .expect = view_kept,
		});
}

static void
liar_backs_the_wrong_clock(void)
{
	tell((struct scenario){
	    .story = "a sequencer restarts with a clock that is as wrong as a liar's",
	    .timed = true,
	    .faulty = R(3),
	    .rules =
		{
		    {.at_ns = 100 * MS, CLOCK(S(0) | R(3), DAY_US)},
		    {.after = 1, RESTART(S(0))},
		},
	});
}

static void
sequencer_is_deaf(void)
{
	tell((struct scenario){
	    .story = "a sequencer sends TICKs but receives nothing",
	    .sequencers = 2,
	    .rules = {{.to = S(0), .at_ns = 100 * MS, .lasting = true, .act = SCENARIO_DROP}},
	    .expect = view_moved,
	});
}

static void
serving_sequencer_is_kept(void)
{
	tell((struct scenario){
	    .story = "replies are lost, and the sequencer would echo no PADDING",
	    .sequencers = 2,
	    .rules = {{.type = NEOBFT_PADDING, .to = S(0), .optional = true, .act = SCENARIO_DROP},
		{.to = CLIENTS, .at_ns = 100 * MS, .act = SCENARIO_DROP}},
	    .expect = view_kept,
	});
}

static void
refused_requests_depose_nobody(void)
{
	tell((struct scenario){
	    .story = "no sequencer takes the requests, as if they were forged",
	    .sequencers = 2,
	    .rules = {{.type = MESSAGE_REQUEST, .to = S(0) | S(1), .act = SCENARIO_DROP}},
	    .expect = view_kept,
	});
}

static void
clients_reach_replicas_only(void)
{
	tell((struct scenario){
	    .story = "clients cannot reach the sequencer",
	    .timeouts_max = 10,
	    .rules = {{.from = CLIENTS, .to = S(0), .lasting = true, .act = SCENARIO_DROP}},
	    .expect = view_kept,
	});
}

/* The last TICK of each of two lives. */
static uint64_t ticks[2][32];

static bool
tick_record(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	check(h->size <= sizeof(ticks[0]));
	memcpy(ticks[sim->now_ns >= 50 * MS], h, h->size);
	return true;
}

static void
liar_replays(struct sim *sim, const struct message_header *h)
{
	for (uint16_t to = 0; to < 3; to++) {
		const struct arrival arrival = {.at_ns = sim->now_ns + 20000,
		    .packet = packet_make(h, h->size),
		    .from = 3,
		    .to = to};
		network_post(&sim->network, &arrival);
	}
}

static bool
former_tick_replay(struct sim *sim)
{
	liar_replays(sim, (const void *)ticks[0]);
	return true;
}

static bool
ticks_replay(struct sim *sim)
{
	liar_replays(sim, (const void *)ticks[0]);
	liar_replays(sim, (const void *)ticks[1]);
	return true;
}

static void
ticks_are_replayed(void)
{
	tell((struct scenario){
	    .story = "a liar replays TICKs of two lives of a dead sequencer",
	    .sequencers = 2,
	    .faulty = R(3),
	    .rules =
		{
		    {.type = MESSAGE_TICK, .from = S(1), .to = R(0), .like = tick_record},
		    {.at_ns = 50 * MS, RESTART(S(0) | S(1))},
		    {.at_ns = 150 * MS, CRASH(S(1))},
		    {.after = 3,
			.every_ns = 4 * MS,
			.times = UINT32_MAX,
			.lasting = true,
			.when = ticks_replay},
		},
	});
}

/* Only a PING that names the sequencer's life reports the replica's clock. */
static void
replayed_ticks_displace_no_report(void)
{
	tell((struct scenario){
	    .story = "a liar replays TICKs of a former life, and the sequencer's clock is stepped",
	    .timed = true,
	    .faulty = R(3),
	    .rules =
		{
		    {.type = MESSAGE_TICK, .to = R(0), .until = 3, .like = tick_record},
		    {.at_ns = 50 * MS, RESTART(S(0))},
		    {.at_ns = 200 * MS, CLOCK(S(0), DAY_US)},
		    {.at_ns = 150 * MS,
			.every_ns = 4 * MS,
			.times = UINT32_MAX,
			.lasting = true,
			.when = former_tick_replay},
		},
	});
}

/* As in oskr-switch. The sequencer's machine begins with its configuration. */
static bool
limit_raise(struct sim *sim)
{
	struct protocol_config *config = node_machine(&sim->nodes[6], 0);
	config->request_size_max = 8000;
	return true;
}

static void
oversized_write(struct scenario_letter *l)
{
	l->letter->header->type = MESSAGE_REQUEST;
	l->letter->header->sender = 5;
	l->letter->header->seq = 1;
	l->letter->proof = PROOF_MAC;
	l->letter->body_size = 2000;
	memset(l->letter->body, 0, l->letter->body_size);
}

static void
request_is_oversized(void)
{
	tell((struct scenario){
	    .story = "a request fits the sequencer's limit but not the replicas'",
	    .faulty = C(1),
	    .rules =
		{
		    {.when = limit_raise},
		    {.at_ns = 100 * MS,
			.act = SCENARIO_FORGE,
			.mutate = oversized_write,
			.fault = {.from = C(1), .to = S(0)}},
		},
	    .expect = view_kept,
	});
}

/* The first ORDEREDs of a flood, which the sequencer has dropped by its end. */
enum { HOARD_MAX = 512, FLOOD_BURST = 50, FLOOD_BURSTS = 180 };
static uint64_t hoard[HOARD_MAX][64];

static void
flood_write(struct scenario_letter *l)
{
	l->letter->header->type = MESSAGE_REQUEST;
	l->letter->header->sender = 5;
	l->letter->header->seq = l->number + 1;
	l->letter->proof = PROOF_MAC;
	l->sim->around.delay_spread_ns = 0; /* requests that are overtaken would be rationed */
	if (l->number == 0)
		memset(hoard, 0, sizeof(hoard));
}

static bool
ordered_hoard(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	check(h->size <= sizeof(hoard[0]));
	if (h->seq < HOARD_MAX)
		memcpy(hoard[h->seq], h, h->size);
	return true;
}

static bool
flood_is_over(struct sim *sim)
{
	return replica_of(sim, 3)->sources[0].last >= (uint64_t)FLOOD_BURST * FLOOD_BURSTS;
}

static bool
hoard_drip(struct sim *sim)
{
	const struct neobft *r = replica_of(sim, 0);
	uint64_t number = neobft_number_of(r, r->top + 1);
	if (number < HOARD_MAX && hoard[number][0] != 0)
		liar_replays(sim, (const void *)hoard[number]);
	return true;
}

static void
liar_drips_dropped_numbers(void)
{
	tell((struct scenario){
	    .story = "a liar alone has what the sequencer has dropped, and passes it on slowly",
	    .faulty = R(3) | C(1),
	    .operations = 60,
	    .horizon_ns = 200 * MS,
	    .timeouts_max = 10,
	    .rules =
		{
		    {.at_ns = 100 * MS,
			.every_ns = MS / 1000,
			.times = FLOOD_BURST * FLOOD_BURSTS,
			.until = 2,
			.act = SCENARIO_FORGE,
			.amount = FLOOD_BURST,
			.mutate = flood_write,
			.fault = {.from = C(1), .to = S(0)}},
		    {.after = 1, .when = flood_is_over},
		    {.type = MESSAGE_ORDERED, .to = R(3), .after = 1, .like = ordered_hoard},
		    {.type = MESSAGE_ORDERED, .after = 1, .until = 2, .act = SCENARIO_DROP},
		    {.after = 2,
			.every_ns = 10 * MS,
			.times = UINT32_MAX,
			.lasting = true,
			.when = hoard_drip},
		},
	});
}

static bool
last_has_recovered(struct sim *sim)
{
	const struct neobft *r = sim->nodes[6].up ? replica_of(sim, 6) : NULL;
	return r != NULL && r->me.config.restarted && !r->silent;
}

static void
liar_floods_probes(void)
{
	tell((struct scenario){
	    .story = "a liar sends PROBEs all the time, and a replica needs one to recover",
	    .faults = 2,
	    .faulty = R(0),
	    .operations = 30,
	    .horizon_ns = 100 * MS,
	    .rules =
		{
		    {.at_ns = 20 * MS, RESTART(R(6))}, {.after = 1, .when = last_has_recovered},
		    {.after = 1,
			.until = 2,
			.every_ns = MS / 20,
			.times = UINT32_MAX,
			.act = SCENARIO_FORGE,
			.amount = 1,
			.mutate = probe_write,
			.fault = {.from = R(0), .to = R(9)}}, /* the sequencer */
		},
	});
}

/* Each PROBE makes a checkpoint, and replicas drop the one before, which replica 3 is fetching. */
static void
probes_outrun_a_transfer(void)
{
	tell((struct scenario){
	    .story = "a liar sends PROBEs instead of replies, and a replica needs a state transfer",
	    .faulty = R(0),
	    .operations = 100,
	    .horizon_ns = 100 * MS,
	    .timeouts_max = 14,
	    .rules =
		{
		    {.to = R(3), .act = SCENARIO_DROP},
		    {.from = R(0),
			.to = CLIENTS,
			.at_ns = 90 * MS,
			.lasting = true,
			.act = SCENARIO_DROP},
		    {.at_ns = 90 * MS,
			.every_ns = MS / 10,
			.times = 4000,
			.lasting = true,
			.act = SCENARIO_FORGE,
			.amount = 1,
			.mutate = probe_write,
			.fault = {.from = R(0), .to = S(0)}},
		},
	});
}

/* Of each client, a first attempt that asks for whole results. Replicas see it in an ORDERED. */
static uint64_t old_requests[16][256];

static bool
old_request_follows(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct message_header *old = (void *)old_requests[h->sender];
	check(h->size <= sizeof(old_requests[0]));
	if ((h->view & BFT_WHOLE) == 0)
		return false;
	if (old->size == 0 && h->view >> BFT_ATTEMPT_SHIFT == 0)
		memcpy(old, h, h->size);
	if (old->size == 0 || old->seq >= h->seq)
		return false;
	const struct message_header *both[] = {h, old};
	for (uint32_t i = 0; i < 2; i++) {
		const struct arrival arrival = {.at_ns = sim->now_ns + 20000,
		    .packet = packet_make(both[i], both[i]->size),
		    .from = 3,
		    .to = to};
		network_post(&sim->network, &arrival);
	}
	return true;
}

static bool
old_requests_clear(struct sim *sim)
{
	(void)sim;
	memset(old_requests, 0, sizeof(old_requests));
	return true;
}

static void
liar_replays_a_request(void)
{
	tell((struct scenario){
	    .story = "a liar withholds whole results, and replays an old request after each retry",
	    .faulty = R(3),
	    .clients = 2,
	    .operations = 100,
	    .value_size = 512,
	    .stamp_batch = 4,
	    .horizon_ns = 200 * MS,
	    .rules =
		{
		    {.when = old_requests_clear, CRASH(R(3))},
		    {.type = MESSAGE_REQUEST,
			.to = S(0),
			.like = old_request_follows,
			.lasting = true,
			.act = SCENARIO_DROP},
		},
	});
}

/* ---- view changes ---------------------------------------------------------------------------- */

static bool
two_confirm_view_2(struct sim *sim)
{
	return replica_of(sim, 1)->made.rank == 3 && replica_of(sim, 2)->made.rank == 3;
}

/* Replica 3 alone has the last numbers, so views 1 and 2 end the log at different slots. */
static void
proof_comes_late(void)
{
	for (uint32_t disk = 0; disk < 2; disk++)
		tell((struct scenario){
		    .story = "a beginning is proven after its signers have undone it",
		    .disk = disk != 0,
		    .lost = R(0),
		    .settings = {.checkpoint_interval = 64},
		    .rules =
			{
			    {.at_ns = 115 * MS, RESTART(S(0))},
			    {.type = NEOBFT_VIEW_START, VIEW(1)},
			    {.when = two_confirm_view_2},
			    {.type = MESSAGE_ORDERED,
				.to = REPLICAS & ~R(3),
				.at_ns = 100 * MS,
				.until = 2,
				.act = SCENARIO_DROP},
			    {.type = NEOBFT_VIEW_CHANGE,
				.from = R(3),
				VIEW(1),
				.act = SCENARIO_DELAY,
				.amount = 15 * MS},
			    {.type = NEOBFT_VIEW_START, .to = R(3), VIEW(1), .act = SCENARIO_DROP},
			    {.type = NEOBFT_VIEW_START,
				.to = R(3),
				VIEW(2),
				.act = SCENARIO_DELAY,
				.amount = 5 * MS},
			    {.type = NEOBFT_VIEW_CONFIRM,
				.to = R(3),
				VIEW(2),
				.act = SCENARIO_DELAY,
				.amount = 5 * MS},
			    {.type = NEOBFT_VIEW_CONFIRM,
				.from = R(0),
				VIEW(1),
				.times = 1,
				CRASH(R(0))},
			    {.type = NEOBFT_VIEW_CONFIRM,
				.from = R(0),
				.to = R(1) | R(2),
				VIEW(1),
				.act = SCENARIO_DROP},
			    {.type = NEOBFT_VIEW_CONFIRM,
				.from = R(0),
				VIEW(1),
				.act = SCENARIO_HOLD,
				.amount = 3},
			},
		});
}

static bool
view_1_is_on_disk(struct sim *sim)
{
	const struct start *start = &replica_of(sim, 3)->start;
	return start->rank == 2 &&
	       snapshots_whole(sim->nodes[3].replica->archive.snapshots) == start->seq;
}

static bool
view_2_begins_lower(struct sim *sim)
{
	const struct start *start = &replica_of(sim, 0)->start;
	return start->rank == 3 &&
	       start->seq < snapshots_whole(sim->nodes[3].replica->archive.snapshots);
}

/* Replica 0 alone has the last numbers, view 1 keeps them, and replica 3 alone enters it. */
static bool
is_lost_around_view_1(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->type == MESSAGE_ORDERED)
		return to == 3 || (to != 0 && replica_of(sim, to)->me.view == 0);
	if (h->sender == 3 && replica_of(sim, 3)->start.rank == 2)
		return true;
	if (h->type == NEOBFT_VIEW_CHANGE)
		return h->view == 1 ? h->sender == 3 : h->sender == 0 || to == 3;
	return h->type == NEOBFT_VIEW_CONFIRM && h->view == 1 && to != 3;
}

/* With a truncation at the abandoned position, the lower snapshot must not look like a gap. */
static bool
view_1_is_compacted(struct sim *sim)
{
	struct retention *retention = &sim->nodes[3].replica->archive.retention;
	if (!view_1_is_on_disk(sim))
		return false;
	retention->requested = retention->cut.position != replica_of(sim, 3)->start.seq;
	return !retention->requested && retention->phase == RETENTION_IDLE;
}

static const char *
log_is_remembered(struct sim *sim)
{
	return scenario_figure(sim, 3, "transfers") == 0 ? NULL : "replica 3 lost what it answered";
}

static void
fetched_beginning_is_abandoned(void)
{
	for (uint32_t compacted = 0; compacted < 2; compacted++)
		tell((struct scenario){
		    .story =
			"a fetched beginning gives way to one at a lower slot; then a power cut",
		    .disk = true,
		    .settings = {.checkpoint_interval = 64},
		    .rules =
			{
			    {.at_ns = 115 * MS, RESTART(S(0))},
			    {.type = NEOBFT_VIEW_CHANGE, .from = R(3), VIEW(2)},
			    {.when = compacted ? view_1_is_compacted : view_1_is_on_disk},
			    {.when = view_2_begins_lower},
			    {.to = REPLICAS,
				.at_ns = 100 * MS,
				.until = 4,
				.like = is_lost_around_view_1,
				.act = SCENARIO_DROP},
			    {.type = NEOBFT_VIEW_CONFIRM,
				.to = R(3),
				VIEW(1),
				.act = SCENARIO_HOLD,
				.amount = 2},
			    {.type = NEOBFT_VIEW_START,
				VIEW(2),
				.until = 3,
				.optional = true,
				.act = SCENARIO_DROP},
			    {.after = 4,
				.at_ns = 300 * MS,
				.act = SCENARIO_FAULT,
				.fault = {.kind = FAULT_POWER, .from = REPLICAS, .end_ns = MS}},
			},
		    .expect = log_is_remembered,
		});
}

static bool
is_withheld(struct sim *sim, const struct message_header *h, uint16_t to)
{
	bool to_leader = to == h->view % sim->replicas_count;
	return h->type != NEOBFT_WISH && !(h->type == NEOBFT_VIEW_CHANGE && to_leader);
}

static const char *
first_view_begins(struct sim *sim)
{
	return view_of_some(sim) == 1 ? NULL : "a correct leader's view failed";
}

static void
liar_tells_the_leader_alone(void)
{
	tell((struct scenario){
	    .story = "a liar sends its VIEW-CHANGE to the leader alone",
	    .faulty = R(3),
	    .settings = {.checkpoint_interval = 64},
	    .rules =
		{
		    {.at_ns = 115 * MS, RESTART(S(0))},
		    {.type = NEOBFT_VIEW_CHANGE, .from = R(0), VIEW(1)},
		    {.type = MESSAGE_ORDERED,
			.to = REPLICAS & ~R(0),
			.at_ns = 100 * MS,
			.until = 2,
			.act = SCENARIO_DROP},
		    {.from = R(3),
			.after = 1,
			.like = is_withheld,
			.lasting = true,
			.act = SCENARIO_DROP},
		    {.type = NEOBFT_WISH,
			.to = R(0),
			.lasting = true,
			.act = SCENARIO_DELAY,
			.amount = MS},
		},
	    .expect = first_view_begins,
	});
}

static const char *
checkpoints_are_kept(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		if (sim->nodes[i].replica->executor.state.statistics.checkpoints_dropped != 0)
			return "more checkpoints than the engine has room for";
	}
	return view_of_some(sim) >= 40 ? NULL : "too few views";
}

static void
views_begin_without_checkpoints(void)
{
	tell((struct scenario){
	    .story = "view after view begins, and no checkpoint becomes stable",
	    .rules =
		{
		    {.type = NEOBFT_SYNC, .at_ns = 50 * MS, .act = SCENARIO_DROP},
		    {.at_ns = 50 * MS, .every_ns = 15 * MS, .times = 60, RESTART(S(0))},
		},
	    .expect = checkpoints_are_kept,
	});
}

static void
leader_dies_as_an_outage_ends(void)
{
	tell((struct scenario){
	    .story = "the timeout is at its maximum when the network heals, and the leader is dead",
	    .horizon_ns = 1500 * MS,
	    .lost = R(2),
	    .timeouts_max = 10,
	    .rules =
		{
		    {.at_ns = 50 * MS, RESTART(S(0))},
		    {.type = NEOBFT_VIEW_START, .after = 1, .act = SCENARIO_DROP},
		    {.at_ns = 1495 * MS, CRASH(R(2))},
		},
	});
}

/* Replica 1 counts three WISHes, and the two that stay in the view know of one. */
static void
former_wish_takes_one_replica_away(void)
{
	tell((struct scenario){
	    .story = "a replica leaves on the WISHes of a former life and of one that then dies",
	    .lost = R(3),
	    .clients = 2,
	    .operations = 60,
	    .horizon_ns = 400 * MS,
	    .timeouts_max = 14,
	    .settings = {.checkpoint_interval = 128},
	    .rules =
		{
		    {.type = NEOBFT_WISH, .from = R(0), .to = R(1), .times = 1, RESTART(R(0))},
		    {.type = NEOBFT_VIEW_CHANGE, .from = R(1), VIEW(1), .times = 1, CRASH(R(3))},
		    {.from = S(0), .to = R(0), .at_ns = 50 * MS, .until = 1, .act = SCENARIO_DROP},
		    {.from = S(0), .to = R(3), .at_ns = 300 * MS, .act = SCENARIO_DROP},
		    {.type = NEOBFT_WISH,
			.from = R(0) | R(3),
			.to = REPLICAS & ~R(1),
			.until = 2,
			.act = SCENARIO_DROP},
		},
	});
}

static bool
is_for_a_client_or_a_wish(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	return (CLIENTS >> to & 1) != 0 || (h->type == NEOBFT_WISH && to != 1);
}

/* The liar's SYNCs make checkpoints stable, so the view seems to have its quorum. */
static void
former_wish_leaves_the_quorum_to_a_liar(void)
{
	tell((struct scenario){
	    .story = "a replica leaves on a former life's WISH, and a liar votes but never replies",
	    .faulty = R(3),
	    .clients = 2,
	    .operations = 60,
	    .horizon_ns = 400 * MS,
	    .timeouts_max = 14,
	    .settings = {.checkpoint_interval = 128},
	    .rules =
		{
		    {.type = NEOBFT_WISH, .from = R(0), .to = R(1), .times = 1, RESTART(R(0))},
		    {.type = NEOBFT_VIEW_CHANGE, .from = R(1), VIEW(1)},
		    {.from = S(0), .to = R(0), .at_ns = 50 * MS, .until = 1, .act = SCENARIO_DROP},
		    {.from = S(0), .to = R(3), .at_ns = 300 * MS, .until = 2, .act = SCENARIO_DROP},
		    {.type = NEOBFT_WISH,
			.from = R(0),
			.to = REPLICAS & ~R(1),
			.until = 2,
			.act = SCENARIO_DROP},
		    {.from = R(3),
			.at_ns = 300 * MS,
			.like = is_for_a_client_or_a_wish,
			.lasting = true,
			.act = SCENARIO_DROP},
		},
	});
}

static void
needed_replica_is_cut_from_the_sequencer(void)
{
	tell((struct scenario){
	    .story = "one replica is dead, and another hears only the second sequencer",
	    .sequencers = 2,
	    .lost = R(3),
	    .clients = 2,
	    .operations = 60,
	    .horizon_ns = 200 * MS,
	    .timeouts_max = 14,
	    .settings = {.checkpoint_interval = 128},
	    .rules =
		{
		    {.at_ns = 100 * MS, CRASH(R(3))},
		    {.from = S(0), .to = R(2), .after = 1, .lasting = true, .act = SCENARIO_DROP},
		},
	});
}

/* The outage ends in view 6, with the second sequencer, replica 2 as leader, and 64 timeouts. */
static void
cut_from_the_sequencer_after_an_outage(uint64_t replica, uint64_t cut_ns)
{
	tell((struct scenario){
	    .story = "after an outage, one replica is dead and another hears only one sequencer",
	    .sequencers = 2,
	    .lost = R(3),
	    .clients = 2,
	    .operations = 60,
	    .horizon_ns = 1500 * MS,
	    .timeouts_max = 20, /* two retries of a client take 12 */
	    .settings = {.checkpoint_interval = 128},
	    .rules =
		{
		    {.at_ns = 50 * MS, RESTART(S(0))},
		    {.type = NEOBFT_VIEW_START, .after = 1, .act = SCENARIO_DROP},
		    {.from = S(1),
			.to = replica,
			.at_ns = cut_ns,
			.lasting = true,
			.act = SCENARIO_DROP},
		    {.at_ns = 1495 * MS, CRASH(R(3))},
		},
	});
}

static void
backup_is_cut_from_the_sequencer_after_an_outage(void)
{
	cut_from_the_sequencer_after_an_outage(R(1), 1499 * MS); /* the view still begins */
}

static void
leader_is_cut_from_the_sequencer_after_an_outage(void)
{
	cut_from_the_sequencer_after_an_outage(R(2), 1000 * MS);
}

/* ---- a fetched state that misses the disk ---------------------------------------------------- */

static bool
others_are_far_ahead(struct sim *sim)
{
	return replica_of(sim, 0)->stable >= 40;
}

/* Its snapshot takes long, as that of a large state does. */
static bool
snapshot_hangs(struct sim *sim)
{
	struct retention *retention = &sim->nodes[3].replica->archive.retention;
	if (retention->fetched == 0)
		return false;
	retention->next = retention->fetched;
	retention->next_record = UINT64_MAX;
	return true;
}

static bool
unsent_vote_is_on_disk(struct sim *sim)
{
	const struct archive *archive = &sim->nodes[3].replica->archive;
	return replica_of(sim, 3)->voted > archive->retention.fetched &&
	       journal_durable(archive->journal) == journal_last(archive->journal);
}

static bool
sync_is_checked(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct neobft *r = replica_of(sim, 3);
	(void)to;
	if (h->view + 1 == r->start.rank && h->seq > r->top)
		sim_fail(sim, "restart: replica 3 votes beyond its log");
	return true;
}

static bool
is_after_the_fetched(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > 40;
}

/* Replica 3 keeps a vote in its old log that it never sees become stable. */
static bool
is_lost_on_the_way(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	return h->type == NEOBFT_SYNC || h->type == NEOBFT_STABLE || replica_of(sim, 3)->voted >= 8;
}

static void
votes_above_a_lost_state_are_void(void)
{
	tell((struct scenario){
	    .story = "a replica votes on top of a fetched state, which a power cut takes away",
	    .disk = true,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .rules =
		{
		    {.when = others_are_far_ahead},
		    {.after = 1, .when = snapshot_hangs},
		    {.after = 2,
			.when = unsent_vote_is_on_disk,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_POWER, .from = R(3), .end_ns = MS}},
		    {.type = NEOBFT_SYNC, .from = R(3), .after = 3, .like = sync_is_checked},
		    {.to = R(3), .like = is_lost_on_the_way, .until = 1, .act = SCENARIO_DROP},
		    {.type = MESSAGE_ORDERED,
			.to = R(3),
			.after = 1,
			.until = 2,
			.act = SCENARIO_DROP},
		    {.type = NEOBFT_SYNC,
			.from = R(1) | R(2),
			.like = is_after_the_fetched,
			.until = 4,
			.act = SCENARIO_DROP},
		},
	});
}

static const struct unit_story stories[] = {
    STORY(sequencer_clock_is_wrong),
    STORY(liar_backs_the_wrong_clock),
    STORY(sequencer_is_deaf),
    STORY(serving_sequencer_is_kept),
    STORY(refused_requests_depose_nobody),
    STORY(clients_reach_replicas_only),
    STORY(ticks_are_replayed),
    STORY(replayed_ticks_displace_no_report),
    STORY(request_is_oversized),
    STORY(liar_drips_dropped_numbers),
    STORY(liar_floods_probes),
    STORY(probes_outrun_a_transfer),
    STORY(liar_replays_a_request),
    STORY(proof_comes_late),
    STORY(fetched_beginning_is_abandoned),
    STORY(liar_tells_the_leader_alone),
    STORY(views_begin_without_checkpoints),
    STORY(leader_dies_as_an_outage_ends),
    STORY(former_wish_takes_one_replica_away),
    STORY(former_wish_leaves_the_quorum_to_a_liar),
    STORY(needed_replica_is_cut_from_the_sequencer),
    STORY(backup_is_cut_from_the_sequencer_after_an_outage),
    STORY(leader_is_cut_from_the_sequencer_after_an_outage),
    STORY(votes_above_a_lost_state_are_void),
};

UNIT_MAIN("neobft_faults", stories)
