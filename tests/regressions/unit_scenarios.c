/* SPDX-License-Identifier: Apache-2.0 */
/* The stories of cases.toml that are scripted runs of the simulator. */
#include "tests/protocols/minbft/minbft_statements.h"

#include "engine/api/client_slots.h"
#include "protocols/cft/viewstamped/wire.h"
#include "protocols/pbft/pbft.h"

#define DAY_US UINT64_C(86400000000)

enum { LAGGARDS_VIEW = 14, FUTILE_TIMEOUTS = 4 };

static uint64_t since_ns; /* when the wait began that a story measures */

static const struct minbft *
replica_of(struct sim *sim, uint32_t index)
{
	return node_machine(&sim->nodes[index], 0);
}

static bool
batch_is_refused(struct sim *sim)
{
	return replica_of(sim, 1)->untimely;
}

static bool
empty_batch_propose(struct sim *sim)
{
	const struct prepare_head head = {.slot = replica_of(sim, 0)->said.slot + 1};
	SAY(0, PREPARE, .body = &head, .body_size = sizeof(head));
	return true;
}

static bool
refusal_judge(struct sim *sim)
{
	if (!batch_is_refused(sim))
		sim_fail(sim, "time: an empty batch clears a wrong clock");
	return true;
}

static const struct scenario minbft_wrong_clock_after_outage_scenario = {
    .id = "wrong clock",
    .story = "an empty batch follows one that was refused for its time",
    .mode = MINBFT,
    .timed = true,
    .faulty = R(0),
    .clients = 1,
    .operations = 20,
    .rules =
	{
	    {.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_WALL_CLOCK, .from = R(0), .amount = -DAY_US}},
	    {.when = batch_is_refused,
		.act = SCENARIO_FAULT,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = R(0)}},
	    {.after = 2, .when = empty_batch_propose},
	    {.type = MINBFT_REQ_VIEW_CHANGE,
		.from = R(1),
		.after = 3,
		.times = 1,
		.when = refusal_judge},
	},
};

static bool
is_lost_in_outage(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (to == 2)
		return h->type != MINBFT_STATUS;
	return h->type == MINBFT_PREPARE || h->type == MINBFT_BODY;
}

static bool
laggard_leads(struct sim *sim)
{
	since_ns = sim->now_ns;
	return replica_of(sim, 0)->said.change == LAGGARDS_VIEW;
}

static bool
laggard_is_replaced(struct sim *sim)
{
	if (sim->now_ns - since_ns > FUTILE_TIMEOUTS * sim->plan.protocol.view_timeout_ns)
		sim_fail(sim, "views: a primary that is far behind gets the doubled timeout");
	return replica_of(sim, 0)->said.change > LAGGARDS_VIEW;
}

static const struct scenario minbft_primary_far_behind_scenario = {
    .id = "far behind",
    .story = "views fail, and the next primary exchanges heartbeats but has stayed in view 0",
    .mode = MINBFT,
    .clients = 1,
    .operations = 60,
    .horizon_ns = 15000 * MS,
    .rules =
	{
	    {.when = laggard_leads},
	    {.after = 1, .when = laggard_is_replaced},
	    {.like = is_lost_in_outage, .until = 2, .act = SCENARIO_DROP},
	},
};

static bool
client_back_off(struct sim *sim)
{
	struct client_slots *slots = node_machine(&sim->nodes[sim->replicas_count], 0);
	slots->doublings = CLIENT_DOUBLINGS_MAX;
	return true;
}

static bool
is_first_attempt(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct client_slots *slots = node_machine(&sim->nodes[sim->replicas_count], 0);
	uint64_t turn_ns = client_slots_interval_max_ns(&slots->config) / sim->options.sequencers;
	bool first = h->view >> BFT_ATTEMPT_SHIFT == 0;
	(void)to;
	if (first)
		since_ns = sim->now_ns;
	if (sim->now_ns - since_ns > turn_ns + MS)
		sim_fail(sim, "retries: the first one leaves no time for the other sequencer");
	return first;
}

static const struct scenario neobft_retries_reach_each_sequencer_scenario = {
    .id = "first retry",
    .story = "a client that has backed off in full loses a new request",
    .mode = "neobft",
    .sequencers = 2,
    .clients = 1,
    .operations = 1,
    .retry_ns = MS,
    .horizon_ns = 50 * MS,
    .rules =
	{
	    {.when = client_back_off},
	    {.type = MESSAGE_REQUEST,
		.from = C(0),
		.like = is_first_attempt,
		.until = 3,
		.lasting = true,
		.act = SCENARIO_DROP},
	    {.type = MESSAGE_REQUEST, .from = C(0), .lasting = true},
	},
};

static void
batch_empty(struct scenario_letter *l)
{
	l->letter->body_size = 0;
	memset(l->letter->header->digest, 0, DIGEST_SIZE);
}

static bool
fetch_judge(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)h;
	if (to == 0)
		sim_fail(sim, "repair: the equivocator is asked first");
	return true;
}

/* For slot 3, the rotation of replica 3 begins at the primary. */
static const struct scenario pbft_fetch_from_equivocator_scenario = {
    .id = "equivocator",
    .story = "one backup is proposed an empty batch, and fetches the decided one",
    .mode = "pbft",
    .faulty = R(0),
    .clients = 1,
    .operations = 20,
    .fifo = true,
    .rules =
	{
	    {.type = PBFT_PRE_PREPARE,
		.from = R(0),
		.to = R(3),
		.seq = SCENARIO_IS(3),
		.act = SCENARIO_MUTATE,
		.mutate = batch_empty},
	    {.type = PBFT_FETCH,
		.from = R(3),
		.seq = SCENARIO_IS(3),
		.times = 1,
		.like = fetch_judge},
	},
};

static bool
complaint_judge(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	if (h->view != 7) {
		since_ns = 0;
		return false;
	}
	since_ns = since_ns != 0 ? since_ns : sim->now_ns;
	if (sim->now_ns - since_ns > FUTILE_TIMEOUTS * sim->options.view_timeout_ns)
		sim_fail(sim, "service: nobody joins a complaint");
	return true;
}

static const struct scenario vr_stale_complaint_scenario = {
    .id = "complaint",
    .story = "after many failed views the primary dies, and only one backup has a request",
    .mode = "vr",
    .clients = 1,
    .operations = 6,
    .horizon_ns = 20000 * MS,
    .lost = R(0),
    .rules =
	{
	    {.type = VR_START_VIEW, .view = SCENARIO_IS(6)},
	    {.type = VR_PREPARE_OK, .until = 1, .act = SCENARIO_DROP},
	    {.type = MESSAGE_REPLY, .from = R(0), .times = 1},
	    {.type = VR_PREPARE, .from = R(0), .after = 3, .act = SCENARIO_DROP},
	    {.after = 4,
		.lasting = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(0)}},
	    {.type = MESSAGE_REQUEST,
		.to = R(2),
		.after = 3,
		.lasting = true,
		.act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE, .from = R(1), .like = complaint_judge},
	},
};

static const struct scenario sequenced_overflow_awaits_a_retry_scenario = {
    .id = "overflow",
    .story = "the leader relays requests that found its log full, though no retry reaches it",
    .mode = "nopaxos",
    .clients = 32,
    .horizon_ns = 10 * MS,
    .settings = {.checkpoint_interval = 4},
    .rules =
	{
	    {.type = MESSAGE_REQUEST, .to = R(0), .act = SCENARIO_DROP, .optional = true},
	    {.type = MESSAGE_REQUEST, .from = R(0)},
	},
};

static bool
overflow_fetch_judge(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)header;
	(void)to;
	sim_fail(sim, "speed: the leader asks for a request that it has dropped");
	return true;
}

static const struct scenario nopaxos_fetches_what_overflowed_scenario = {
    .id = "no-ops",
    .story = "requests overflow the log, on links that lose and reorder nothing",
    .mode = "nopaxos",
    .clients = 32,
    .fifo = true,
    .horizon_ns = 10 * MS,
    .settings = {.checkpoint_interval = 4},
    .rules = {{.type = VR_FETCH, .from = R(0), .like = overflow_fetch_judge, .optional = true}},
};

static bool
lost_relay_judge(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)header;
	(void)to;
	sim_fail(sim, "speed: a lost relay costs a view");
	return true;
}

static const struct scenario sequenced_relays_unrepeated_scenario = {
    .id = "lost relay",
    .story = "a relay of an overloaded leader is lost, and all retries are diverted",
    .mode = "specpaxos",
    .clients = 32,
    .operations = 2000,
    .settings = {.checkpoint_interval = 4},
    .rules =
	{
	    {.type = MESSAGE_ORDERED, .from = R(0), .times = 1, .act = SCENARIO_DROP},
	    {.type = VR_START_VIEW_CHANGE, .like = lost_relay_judge, .optional = true},
	},
};

TELL(sequenced_relays_unrepeated)
TELL(nopaxos_fetches_what_overflowed)
TELL(sequenced_overflow_awaits_a_retry)
TELL(vr_stale_complaint)
TELL(pbft_fetch_from_equivocator)
TELL(minbft_wrong_clock_after_outage)
TELL(minbft_primary_far_behind)
TELL(neobft_retries_reach_each_sequencer)

static const struct unit_story stories[] = {
    STORY(sequenced_overflow_awaits_a_retry),
    STORY(sequenced_relays_unrepeated),
    STORY(nopaxos_fetches_what_overflowed),
    STORY(vr_stale_complaint),
    STORY(pbft_fetch_from_equivocator),
    STORY(minbft_wrong_clock_after_outage),
    STORY(minbft_primary_far_behind),
    STORY(neobft_retries_reach_each_sequencer),
};

UNIT_MAIN("scenario regressions", stories)
