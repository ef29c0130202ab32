/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT under liars that send well-formed sequences, wrong clocks, and long outages. */
#include "tests/protocols/minbft/minbft_rig.h"

#include "engine/kv/kv_op.h"

/* ---- what a view takes over ------------------------------------------------------------------ */

/* View 1 begins with an unsigned write. Replica 0 enters it, naming the slot before. */
static bool
write_forge(struct sim *sim)
{
	const struct kv_op op = {.kind = KV_PUT,
	    .key = (const uint8_t *)"k000",
	    .key_size = 4,
	    .value = (const uint8_t *)"forged",
	    .value_size = 6};
	struct {
		struct prepare_head head;
		struct message_header request;
		uint8_t rest[256];
	} body = {.head = {.slot = forged_slot}, .request = header_of(sim, MESSAGE_REQUEST)};
	body.request.size += (uint32_t)kv_op_encode(&op, body.rest, 128) + SIGNATURE_SIZE;
	body.request.proof = PROOF_SIGNATURE;
	body.request.seq = 1000;
	SAY(0, PREPARE, .body = &body,
	    .body_size = (uint32_t)sizeof(body.head) + batch_padded(body.request.size));
	SAY(0, VIEW_CHANGE, .view = 1);
	SAY(1, VIEW_CHANGE, .view = 1);
	SAY(1, NEW_VIEW, .view = 1, .digest = {.members = R(0) | R(1) | R(2), .slot = forged_slot});
	SAY(0, COMMIT, .view = 1, .digest = {.slot = forged_slot - 1});
	SAY(0, VIEW_CHANGE, .view = 2);
	SAY(1, VIEW_CHANGE, .view = 2);
	return true;
}

static bool
forgery_commit(struct sim *sim)
{
	if (replica_of(sim, 2)->said.view != 2)
		return false;
	for (uint16_t i = 0; i < 2; i++)
		SAY(i, COMMIT, .view = 2, .digest = {.slot = forged_slot});
	return true;
}

static void
member_understates_its_log(void)
{
	tell((struct scenario){
	    .story = "a liar names a slot below its view's beginning, which hides a forged write",
	    .faults = 2,
	    .faulty = R(0) | R(1),
	    .settings = {.checkpoint_interval = 64},
	    .rules =
		{
		    {.at_ns = 50 * MS, .when = is_calm, CRASH(R(0) | R(1))},
		    {.after = 1, .when = write_forge},
		    {.after = 2, .when = forgery_commit},
		    {.type = MINBFT_VIEW_CHANGE,
			.from = R(4),
			VIEW(2),
			.act = SCENARIO_DELAY,
			.amount = MS},
		},
	});
}

static bool
slot_wrap(struct sim *sim)
{
	SAY(1, RESUME, .digest = {.members = UINT64_MAX}); /* the place of struct resume's slot */
	SAY(1, COMMIT, .view = 0);
	SAY(1, VIEW_CHANGE, .view = 2);
	return true;
}

static void
member_wraps_its_slot(void)
{
	tell((struct scenario){
	    .story = "a liar counts its slot beyond 2^64, which hides its COMMITs from a new view",
	    .faulty = R(1),
	    .horizon_ns = 300 * MS,
	    .operations = 100,
	    .settings = {.checkpoint_interval = 256},
	    .rules =
		{
		    {.at_ns = 80 * MS, CRASH(R(1))},
		    {.after = 1, .when = slot_wrap},
		    {.from = R(0), .to = R(2), .at_ns = 20 * MS, .act = SCENARIO_DROP},
		    {.from = R(1), .like = is_repair, .act = SCENARIO_DROP},
		},
	});
}

static bool
two_have_executed(struct sim *sim)
{
	return replica_of(sim, 0)->executed == forged_slot &&
	       replica_of(sim, 1)->executed == forged_slot;
}

static bool
liar_moves_on(struct sim *sim)
{
	SAY(3, VIEW_CHANGE, .view = 5);
	SAY(3, COMMIT, .view = 5);
	return true;
}

static bool
is_of_agreement(struct sim *sim, const struct message_header *h, uint16_t to)
{
	return h->proof == PROOF_COUNTER || is_repair(sim, h, to);
}

static void
view_1_request(struct scenario_letter *l)
{
	l->letter->header->type = MINBFT_REQ_VIEW_CHANGE;
	l->letter->header->view = 1;
	l->letter->proof = l->sim->plan.protocol.protocol_proof;
	l->letter->body_size = 0;
}

#define ASKS_REPLICA_2(who)                                                           \
	.every_ns = 10 * MS, .times = UINT32_MAX, .act = SCENARIO_FORGE, .amount = 1, \
	.mutate = view_1_request, .fault = {.from = (who), .to = R(2)}

/* The liars make replica 2 leave alone, so it cannot accept the batch. The client needs its reply.
 */
static void
voter_moves_on(void)
{
	tell((struct scenario){
	    .story = "a liar's COMMIT decides a slot, and a replica reads it with a later view's",
	    .faults = 2,
	    .faulty = R(3) | R(4),
	    .clients = 1,
	    .operations = 20,
	    .horizon_ns = 200 * MS,
	    .settings = {.checkpoint_interval = 64},
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm, CRASH(R(4))},
		    {.after = 1, .when = two_have_executed, CRASH(R(3))},
		    {.after = 2, .when = liar_moves_on},
		    {.after = 2, ASKS_REPLICA_2(R(3))},
		    {.after = 2, ASKS_REPLICA_2(R(4))},
		    {.from = R(3), .to = ~(R(0) | R(1) | R(2)), .after = 1, .act = SCENARIO_DROP},
		    {.to = R(2), .after = 1, .like = is_of_agreement, .act = SCENARIO_DROP},
		},
	});
}

static bool
liar_enters_view_1(struct sim *sim)
{
	if (replica_of(sim, 2)->said.change == 0)
		return false;
	SAY(0, VIEW_CHANGE, .view = 1);
	SAY(0, COMMIT, .view = 1);
	return true;
}

static void
view_2_request(struct scenario_letter *l)
{
	view_1_request(l);
	l->letter->header->view = 2;
}

static bool
is_of_stream_1(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type == MINBFT_LOG ? h->view == 1 : h->proof == PROOF_COUNTER && h->sender == 1;
}

static bool
last_has_left_view_1(struct sim *sim)
{
	return replica_of(sim, 2)->said.change == 2 && replica_of(sim, 1)->streams[1].at.view == 1;
}

static void
all_voters_move_on(void)
{
	tell((struct scenario){
	    .story = "a replica reads a slot's votes when all voters have entered a later view",
	    .faulty = R(0),
	    .clients = 1,
	    .operations = 20,
	    .horizon_ns = 400 * MS,
	    .settings = {.checkpoint_interval = 64},
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm},
		    {.after = 1, .when = two_have_executed, CRASH(R(0))},
		    {.after = 2, .when = liar_enters_view_1},
		    {.after = 3, .when = last_has_left_view_1},
		    {.after = 2,
			.until = 4,
			.every_ns = 10 * MS,
			.times = UINT32_MAX,
			.act = SCENARIO_FORGE,
			.amount = 1,
			.mutate = view_2_request,
			.fault = {.from = R(0), .to = R(2)}},
		    {.from = R(0),
			.to = ~(R(0) | R(1) | R(2)),
			.after = 1,
			.act = SCENARIO_DROP,
			.optional = true},
		    {.from = R(0) | R(1),
			.to = R(2),
			.after = 1,
			.until = 3,
			.like = is_of_agreement,
			.act = SCENARIO_DROP},
		    {.from = R(1),
			.to = R(2),
			.after = 3,
			.until = 4,
			.like = is_of_stream_1,
			.act = SCENARIO_DROP},
		},
	});
}

static const char *
no_old_time(struct sim *sim)
{
	return sim->oracle.ledger[0].time_us < SIM_EPOCH_US - BATCH_TIME_AHEAD_US
		   ? "the old batch was executed"
		   : view_moved(sim);
}

static void
primary_clock_is_behind(void)
{
	static const struct fault clock = {.kind = FAULT_WALL_CLOCK,
	    .from = R(0),
	    .end_ns = FAULT_NEVER,
	    .amount = -86400000000ull};
	tell((struct scenario){
	    .story = "a batch that all refused for its time is offered to the next view",
	    .timed = true,
	    .faulty = R(0),
	    .planned = &clock,
	    .planned_count = 1,
	    .rules = {{.from = R(2), .act = SCENARIO_DELAY, .amount = MS}},
	    .expect = no_old_time,
	});
}

static bool
view_1_is_entered(struct sim *sim)
{
	return replica_of(sim, 2)->said.view == 1;
}

static bool
new_views_flood(struct sim *sim)
{
	for (uint64_t view = 4; view < 300; view += 3) {
		SAY(1, VIEW_CHANGE, .view = view);
		SAY(1, NEW_VIEW, .view = view, .digest = {.members = R(1)});
	}
	return true;
}

static void
liar_buries_its_new_view(void)
{
	tell((struct scenario){
	    .story = "a replica reads a valid NEW-VIEW together with many invalid ones",
	    .faulty = R(1),
	    .settings = {.checkpoint_interval = 64},
	    .rules =
		{
		    {.when = view_1_is_entered, CRASH(R(1))},
		    {.after = 1, .when = new_views_flood},
		    {.to = R(0), .at_ns = 50 * MS, .until = 1, .act = SCENARIO_DROP},
		},
	});
}

static bool
backup_has_voted(struct sim *sim)
{
	return replica_of(sim, 1)->streams[1].at.slot > replica_of(sim, 0)->committed;
}

static void
own_vote_is_unwritten(void)
{
	tell((struct scenario){
	    .story = "a backup loses its unwritten COMMIT, and the primary dies",
	    .disk = true,
	    .lost = R(0),
	    .rules =
		{
		    {.from = R(0), .to = R(2), .act = SCENARIO_DROP},
		    {.at_ns = 45 * MS,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_SLOW_DISK,
			    .from = R(1),
			    .amount = MS,
			    .end_ns = 100 * MS}},
		    {.at_ns = 50 * MS, .when = backup_has_voted, CRASH(R(0))},
		    {.after = 3,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_POWER, .from = R(1), .end_ns = MS}},
		},
	    .timed = true,
	});
}

static bool
is_batch_before_view_3(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view < 3 &&
	       (h->type == MINBFT_BODY || (h->type == MINBFT_PREPARE && h->view > 0));
}

/* As a full receive queue does. */
static bool
own_prepare_drop(struct sim *sim)
{
	struct sim_unit *unit = &sim->nodes[0].units[0];
	if (unit->inbox_count == 0)
		return false;
	struct packet *last =
	    unit->inbox[(unit->inbox_first + unit->inbox_count - 1) % SIM_INBOX_MAX];
	const struct message_header *h = (const void *)last->data;
	if (h->type != MINBFT_PREPARE || h->view != 0)
		return false;
	unit->inbox_count--;
	packet_release(last);
	return true;
}

static bool
view_1_begins(struct sim *sim)
{
	return replica_of(sim, 1)->said.view == 1;
}

/* Replica 0 learns of its own PREPARE by a LOG. Its batch must not pass for that of view 3. */
static void
own_prepare_never_returns(void)
{
	tell((struct scenario){
	    .story =
		"a primary loses its own copy of a PREPARE, and later proposes that slot again",
	    .timed = true,
	    .clients = 2,
	    .batch = 1,
	    .window = 1,
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm},
		    {.after = 1, .when = view_1_begins},
		    {.from = R(0) | R(1) | R(2),
			.after = 1,
			.like = is_batch_before_view_3,
			.act = SCENARIO_DROP},
		    {.type = MINBFT_PREPARE,
			VIEW(0),
			.to = R(1) | R(2),
			.after = 1,
			.act = SCENARIO_HOLD,
			.amount = 2},
		    {.after = 1, .times = UINT32_MAX, .when = own_prepare_drop},
		},
	});
}

static bool
own_prepares_drop(struct sim *sim)
{
	struct sim_unit *unit = &sim->nodes[0].units[0];
	uint32_t count = unit->inbox_count;
	unit->inbox_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct packet *p = unit->inbox[(unit->inbox_first + i) % SIM_INBOX_MAX];
		const struct message_header *h = (const void *)p->data;
		if (h->type == MINBFT_PREPARE && h->view == 0)
			packet_release(p);
		else
			unit->inbox[(unit->inbox_first + unit->inbox_count++) % SIM_INBOX_MAX] = p;
	}
	return unit->inbox_count < count;
}

static void
own_prepare_loses_its_slot(void)
{
	tell((struct scenario){
	    .story = "a primary's own PREPARE is lost until the others have gone round the log",
	    .disk = true,
	    .lost = R(1),
	    .batch = 1,
	    .rules =
		{
		    {.at_ns = 600 * MS},
		    {.at_ns = 20 * MS, .until = 1, .times = UINT32_MAX, .when = own_prepares_drop},
		    {.at_ns = 900 * MS, CRASH(R(1))},
		},
	});
}

/* ---- counter values -------------------------------------------------------------------------- */

static bool
liar_chatters(struct sim *sim)
{
	SAY(1, VIEW_CHANGE, .view = 1000 + crypto_usig(sim->nodes[1].crypto)->counter);
	return true;
}

static void
liar_feigns_progress(void)
{
	tell((struct scenario){
	    .story = "CHECKPOINTs are lost, and a liar's chatter looks like progress",
	    .faulty = R(1),
	    .batch = 1,
	    .horizon_ns = 100 * MS,
	    .timeouts_max = 10,
	    .rules =
		{
		    {.type = MINBFT_CHECKPOINT, .act = SCENARIO_DROP},
		    {.at_ns = 50 * MS, CRASH(R(1))},
		    {.after = 2,
			.at_ns = 50 * MS,
			.every_ns = MS / 2,
			.times = UINT32_MAX,
			.lasting = true,
			.when = liar_chatters},
		},
	});
}

static uint64_t recorded[64];

static bool
record(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	check(h->size <= sizeof(recorded));
	memcpy(recorded, h, h->size);
	return true;
}

static bool
replay(struct sim *sim)
{
	const struct message_header *h = (const void *)recorded;
	link_pass(sim, 1, 0, packet_make(h, h->size));
	return true;
}

static bool
is_far_from_a_checkpoint(struct sim *sim)
{
	return replica_of(sim, 0)->said.slot >= 150;
}

/* The answers to the old STATUS end before the message that replica 2 lacks. */
static void
liar_replays_a_status(void)
{
	tell((struct scenario){
	    .story = "a liar replays a backup's old STATUS just before each new one",
	    .faulty = R(1),
	    .batch = 1,
	    .operations = 300,
	    .horizon_ns = 200 * MS,
	    .timeouts_max = 20,
	    .settings = {.checkpoint_interval = 256},
	    .rules =
		{
		    {.type = MINBFT_STATUS, .from = R(2), .times = 1, .like = record},
		    {.after = 1, .when = is_far_from_a_checkpoint, CRASH(R(1))},
		    {.type = MINBFT_PREPARE,
			.to = R(2),
			.after = 2,
			.times = 1,
			.act = SCENARIO_DROP},
		    {.type = MINBFT_STATUS,
			.from = R(2),
			.to = R(0),
			.after = 2,
			.when = replay,
			.lasting = true,
			.act = SCENARIO_DELAY,
			.amount = MS / 10},
		},
	});
}

static bool
replay_often(struct sim *sim)
{
	for (uint32_t i = 0; i < 100; i++)
		replay(sim);
	return true;
}

/* Replica 2 has asked the liar for an earlier batch. Only the primary has the one that it lacks. */
static void
liar_replays_a_fetch(void)
{
	tell((struct scenario){
	    .story = "a liar replays a backup's old FETCH just before each new one",
	    .faulty = R(1),
	    .batch = 1,
	    .clients = 1,
	    .operations = 50,
	    .horizon_ns = 200 * MS,
	    .timeouts_max = 20,
	    .settings = {.checkpoint_interval = 256},
	    .rules =
		{
		    {.type = MINBFT_FETCH, .from = R(2), .to = R(1), .times = 1, .like = record},
		    {.after = 1, .when = is_calm, CRASH(R(1))},
		    {.type = MINBFT_PREPARE, .to = R(2), .act = SCENARIO_DROP},
		    {.type = MINBFT_BODY, .to = R(2), .until = 1, .act = SCENARIO_DROP},
		    {.type = MINBFT_FETCH,
			.from = R(2),
			.to = R(0),
			.after = 2,
			.when = replay_often,
			.lasting = true,
			.act = SCENARIO_DELAY,
			.amount = MS / 5},
		},
	});
}

static void
backup_is_unheard(void)
{
	tell((struct scenario){
	    .story = "nobody hears a backup for long, and then the primary dies",
	    .lost = R(0),
	    .batch = 1,
	    .operations = 1500,
	    .rules =
		{
		    {.from = R(2), .act = SCENARIO_DROP},
		    {.at_ns = 990 * MS, CRASH(R(0))},
		},
	});
}

/* Long enough to use up the counter values, or to reach the longest timeout. One stays down. */
static void
batches_are_lost_for_long(void)
{
	for (uint32_t dead = 0; dead < 3; dead++) {
		const struct scenario s = {
		    .id = "long outage",
		    .mode = MINBFT,
		    .timed = true,
		    .lost = R(dead),
		    .horizon_ns = (dead == 0 ? 400000 : 5000) * MS,
		    .answered_ns = 5000 * MS,
		    .timeouts_max = 14,
		    .rules =
			{
			    {.type = MINBFT_PREPARE, .at_ns = 50 * MS, .act = SCENARIO_DROP},
			    {.type = MINBFT_BODY, .at_ns = 50 * MS, .act = SCENARIO_DROP},
			    {.at_ns = (dead == 0 ? 399980 : 4980) * MS, CRASH(R(dead))},
			},
		};
		struct sim_report report;
		scenario_run(&s, 1, NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    replica %u stays down: %s\n", dead, report.violation);
	}
}

/* Large messages to oneself do not pass through the inbox. */
static bool
own_large_toggle(struct sim *sim)
{
	struct shard *s = node_shard(&sim->nodes[0]);
	if (s->loops_count != 0)
		return false;
	s->config.loops_max = s->config.loops_max == 0 ? SHARD_LOOPS_MAX : 0;
	return true;
}

static void
own_prepare_meets_a_reminder(void)
{
	tell((struct scenario){
	    .story = "a former primary repeats a large PREPARE while a large request waits",
	    .disk = true,
	    .mtu = 1500,
	    .value_size = 8000,
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = own_large_toggle},
		    {.at_ns = 600 * MS, .when = own_large_toggle},
		    {.from = R(1), .to = R(0), .act = SCENARIO_DELAY, .amount = 8 * MS},
		},
	});
}

static bool
banks_judge(struct sim *sim)
{
	const struct minbft *r = replica_of(sim, 0);
	if (r->streams[0].at.counter < r->said.counter)
		return false;
	for (uint64_t i = 0; i < r->slots_count; i++) {
		if (r->slots[i].banks[0].pending || r->slots[i].banks[1].pending)
			sim_fail(sim, "a bank awaits a PREPARE that will never be read");
	}
	return false;
}

static void
own_prepare_is_covered(void)
{
	tell((struct scenario){
	    .story = "a checkpoint covers a PREPARE that its sender has never read",
	    .batch = 1,
	    .rules =
		{
		    {.at_ns = 20 * MS, .times = UINT32_MAX, .when = own_prepares_drop},
		    {.type = MINBFT_LOG, .to = R(0), .act = SCENARIO_DROP},
		    {.when = banks_judge, .optional = true},
		},
	});
}

static const struct unit_story stories[] = {
    STORY(member_understates_its_log),
    STORY(member_wraps_its_slot),
    STORY(voter_moves_on),
    STORY(all_voters_move_on),
    STORY(primary_clock_is_behind),
    STORY(liar_buries_its_new_view),
    STORY(own_vote_is_unwritten),
    STORY(own_prepare_never_returns),
    STORY(own_prepare_loses_its_slot),
    STORY(liar_feigns_progress),
    STORY(liar_replays_a_status),
    STORY(liar_replays_a_fetch),
    STORY(backup_is_unheard),
    STORY(batches_are_lost_for_long),
    STORY(own_prepare_meets_a_reminder),
    STORY(own_prepare_is_covered),
};

UNIT_MAIN("minbft_faults", stories)
