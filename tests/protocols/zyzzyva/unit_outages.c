/* SPDX-License-Identifier: Apache-2.0 */
/* What a Zyzzyva replica must know after a restart. */
#include "protocols/zyzzyva/replica.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct zyzzyva *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

/* Steps a primary by hand: in the simulator its first write always ends before it orders. */
static void
first_order_waits_for_the_journal(void)
{
	static const struct protocol_config config = {
	    .replicas_count = 4,
	    .faults = 1,
	    .instances_count = 1,
	    .slots_count = 1,
	    .durable = true,
	    .protocol_proof = PROOF_VECTOR,
	    .batch_count_max = 1,
	    .batch_size_max = 256,
	    .request_size_max = 128,
	    .window = 1,
	    .checkpoint_interval = K,
	    .view_timeout_ns = 20 * MS,
	};
	static uint64_t envelope[ENVELOPE_SIZE_MIN / 8];
	static struct outbox out = {.sends_ready = 1};
	size_t size = bft_rounded(zyzzyva_replica.size(&config));
	struct zyzzyva *r = aligned_alloc(64, size);
	check(r != NULL);
	memset(r, 0, size);
	zyzzyva_replica.init(r, &config);
	out.sends[0] = (struct send){.capacity = sizeof(envelope), .header = (void *)envelope};
	r->nulls_until = 1;
	zyzzyva_replica.step(r, &(struct event){.type = EVENT_TIMEOUT, .now_ns = MS}, &out);
	CU_ASSERT_EQUAL(out.sends[0].header->type, ZYZZYVA_ORDER_REQ);
	CU_ASSERT_EQUAL(out.sends[0].flags & SEND_FREE, 0);
	free(r);
}

static bool
others_are_stable(struct sim *sim)
{
	return machine(sim, 1)->stable == K;
}

static bool
checkpoint_is_adopted(struct sim *sim)
{
	return machine(sim, 0)->stable == K && machine(sim, 0)->figures.transfers > 0;
}

static bool
is_above_checkpoint(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > K;
}

static bool
speaks_in_next_view(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view >> BFT_REPLY_SHIFT > 0 && (h->view & BFT_REPLY_TENTATIVE) != 0;
}

static bool
primary_is_down(struct sim *sim)
{
	return !sim->nodes[0].up;
}

static bool
memory_judge(struct sim *sim)
{
	if (sim->nodes[0].up && machine(sim, 0)->active_view == 0)
		sim_fail(sim, "replica 0 has forgotten a view in which it answered");
	return sim->nodes[0].up;
}

/*
 * A primary that is cut off executes a request at a checkpoint. The next view orders the client's
 * retry there: the same state with another history, which the old primary's journal lacks.
 */
static void
history_adopted_without_a_transfer_is_on_disk(void)
{
	struct scenario s = {.mode = "zyzzyva",
	    .clients = 2,
	    .operations = 20,
	    .horizon_ns = 1000 * MS,
	    .rules = {
		{.type = ZYZZYVA_ORDER_REQ,
		    .view = SCENARIO_IS(0),
		    .seq = SCENARIO_IS(K),
		    .act = SCENARIO_DROP},
		{.when = others_are_stable},
		{.when = checkpoint_is_adopted},
		{.type = MESSAGE_REPLY, .from = R(0), .after = 3, .like = speaks_in_next_view},
		{.after = 4, POWER_CUT(R(0), MS)},
		{.after = 5, .when = primary_is_down},
		{.after = 6, .when = memory_judge},
		{.to = R(0), .after = 1, .until = 2, .act = SCENARIO_DROP},
		{.type = ZYZZYVA_CERTIFICATE,
		    .to = R(0),
		    .until = 3,
		    .act = SCENARIO_DROP,
		    .optional = true},
		{.from = REPLICAS,
		    .to = REPLICAS,
		    .like = is_above_checkpoint,
		    .until = 3,
		    .act = SCENARIO_DROP,
		    .optional = true},
		{.when = disks_make_fast},
	    }};
	outage_tell(&s, 6);
}

static void
rules_make_lasting(struct scenario *s)
{
	for (uint32_t i = 0; i < SCENARIO_RULES_MAX; i++)
		s->rules[i].lasting = true;
}

static bool
leaver_is_down(struct sim *sim)
{
	return !sim->nodes[3].up;
}

static bool
write_is_certified(struct sim *sim)
{
	return machine(sim, 0)->certified > 0 && machine(sim, 1)->certified > 0 &&
	       machine(sim, 2)->certified > 0;
}

/*
 * Replica 3 leaves view 0 alone, and a restart takes its reasons. The others certify the only
 * write. One of them, the primary or a backup, crashes while its LOCAL-COMMIT waits for the disk.
 */
static void
certified_write_is_answered_after_a_replica_left_alone(void)
{
	for (uint32_t lost = 0; lost < 2; lost++) {
		struct scenario s = {.mode = "zyzzyva",
		    .clients = 1,
		    .operations = 1,
		    .horizon_ns = MS,
		    .lost = R(lost),
		    .rules = {
			{.type = ZYZZYVA_VIEW_CHANGE,
			    .from = R(3),
			    .times = 1,
			    POWER_CUT(R(3), MS)},
			{.after = 1, .when = leaver_is_down},
			{.when = write_is_certified, CRASH_FOR_GOOD(R(lost))},
			{.type = MESSAGE_REQUEST, .to = R(0), .until = 2, .act = SCENARIO_DROP},
			{.type = ZYZZYVA_HATE,
			    .to = R(0) | R(1) | R(2),
			    .until = 3,
			    .act = SCENARIO_DROP},
		    }};
		/* The only operation begins at the horizon. */
		rules_make_lasting(&s);
		outage_tell(&s, 2);
	}
}

static bool
is_large(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->size > ENVELOPE_SIZE_MIN;
}

/* The client does not reach a replica whose reply it needs, and loses the first one. */
static void
large_request_is_relayed_again(void)
{
	struct scenario s = {.mode = "zyzzyva",
	    .clients = 1,
	    .operations = 14,
	    .value_size = 4000,
	    .horizon_ns = MS,
	    .lost = R(1),
	    .timeouts_max = 10,
	    .rules = {
		{.type = MESSAGE_REQUEST, .like = is_large, .times = 1},
		{.after = 1, CRASH_FOR_GOOD(R(1))},
		{.from = CLIENTS, .to = R(3), .after = 1, .act = SCENARIO_DROP},
		{.from = R(3), .to = CLIENTS, .after = 1, .times = 1, .act = SCENARIO_DROP},
	    }};
	rules_make_lasting(&s);
	outage_tell(&s, 2);
}

/* Two of seven crash, the primary after it has signed. The client does not reach a third one. */
static void
large_commit_is_relayed(void)
{
	struct scenario s = {.mode = "zyzzyva",
	    .faults = 2,
	    .clients = 1,
	    .operations = 1,
	    .horizon_ns = 50 * MS,
	    .lost = R(0) | R(6),
	    .timeouts_max = 10,
	    .rules = {
		{.at_ns = 1, CRASH_FOR_GOOD(R(6))},
		{.type = ZYZZYVA_COMMIT, .like = is_large, .times = 1, CRASH_FOR_GOOD(R(0))},
		{.from = R(7) | R(8), .to = R(4), .act = SCENARIO_DROP},
	    }};
	rules_make_lasting(&s);
	outage_tell(&s, 1);
}

static bool
caches_shrink(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		sim->nodes[i].replica->executor.session.cell_size = 0;
		sim->nodes[i].replica->executor.session.ring_size = 0;
	}
	return true;
}

static bool
is_uncached(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return (h->view & BFT_REPLY_TENTATIVE) != 0 && h->size > 400;
}

/* Only a final reply may say that a result is lost, and the primary is to bring that about. */
static void
lost_result_is_reported_without_the_primary(void)
{
	struct scenario s = {.mode = "zyzzyva",
	    .clients = 1,
	    .operations = 40,
	    .value_size = 1000,
	    .horizon_ns = 100 * MS,
	    .lost = R(0),
	    .rules = {
		{.when = caches_shrink},
		{.type = MESSAGE_REPLY, .like = is_uncached, .act = SCENARIO_DROP},
		{.after = 2, CRASH_FOR_GOOD(R(0))},
	    }};
	outage_tell(&s, 2);
}

static const struct unit_story stories[] = {
    STORY(first_order_waits_for_the_journal),
    STORY(history_adopted_without_a_transfer_is_on_disk),
    STORY(certified_write_is_answered_after_a_replica_left_alone),
    STORY(large_request_is_relayed_again),
    STORY(large_commit_is_relayed),
    STORY(lost_result_is_reported_without_the_primary),
};

UNIT_MAIN("zyzzyva outages", stories)
