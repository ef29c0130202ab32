/* SPDX-License-Identifier: Apache-2.0 */
/* Clients reach only one backup, whose first relays are useless. */
#include "protocols/common/numbers.h"
#include "tests/protocols/hotstuff/hotstuff_forms.h"

#define TIMEOUT_NS (4 * MS)
#define HORIZON_NS (40 * TIMEOUT_NS)

static const struct {
	const char *name;
	uint16_t replicas;
	bool stable_leader;
} modes[] = {{"vr", 3, false}, {"raft", 3, false}, {"pbft", 4, false}, {"zyzzyva", 4, false},
    {"hotstuff", 4, false}, {"hotstuff", 4, true}, {"hotstuff2", 4, false}, {"hotstuff2", 4, true},
    {"simplex", 4, false}, {"minimmit", 6, false}};

static bool
client_is_answered(struct sim *sim)
{
	const struct oracle_slot *slot = &sim->oracle.slots[sim->options.clients - 1];
	if (slot->count == 0 || !slot->list[0].answered)
		sim_fail(sim, "service: the client is never answered");
	return true;
}

/* `damaged`: the first copies have bad MACs for all other replicas; else their relays are lost. */
static void
tell(bool damaged, bool busy)
{
	for (uint32_t i = 0; i < sizeof(modes) / sizeof(modes[0]); i++) {
		uint16_t n = modes[i].replicas;
		check(n >= 3 && n <= 6);
		replica_set all = set_below(n);
		replica_set others = set_below(n - 1U);
		const struct fault faults[] = {
		    {.kind = FAULT_SLOW,
			.end_ns = HORIZON_NS,
			.from = all,
			.to = all,
			.amount = TIMEOUT_NS / 20},
		    {.kind = FAULT_ONE_WAY, .end_ns = HORIZON_NS, .from = R(n + 1), .to = others},
		    {.kind = damaged ? FAULT_PARTIAL_VECTOR : FAULT_ONE_WAY,
			.end_ns = 3 * TIMEOUT_NS,
			.from = damaged ? R(n + 1) : R(n - 1),
			.to = others,
			.amount = 1000},
		    {.kind = FAULT_ONE_WAY, .end_ns = HORIZON_NS, .from = R(n), .to = all},
		};
		const struct scenario s = {.mode = modes[i].name,
		    .clients = 8,
		    .batch = 1,
		    .operations = busy ? 700 : 200,
		    .request_auth = AUTH_MAC,
		    .horizon_ns = HORIZON_NS,
		    .views_max = 150,
		    .settings = {.view_timeout_ns = TIMEOUT_NS},
		    .planned = faults,
		    .planned_count = busy ? 3 : 4,
		    .rules = {{.at_ns = HORIZON_NS - TIMEOUT_NS, .when = client_is_answered}}};
		struct sim_report report;
		leaders_stay = modes[i].stable_leader;
		scenario_run(&s, 1, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
		CU_ASSERT_FALSE(report.failed);
		if (report.failed)
			printf("\n    %s (row %u): %s\n", s.mode, i, report.violation);
	}
}

static void
lost_under_load(void)
{
	tell(false, true);
}

static void
damaged_under_load(void)
{
	tell(true, true);
}

static void
damaged_in_an_idle_cluster(void)
{
	tell(true, false);
}

/* ---- A crowd ---------------------------------------------------------------------- */

static uint64_t healed_ns;
static uint64_t looked_ns;

static bool
waits_judge(struct sim *sim)
{
	if (sim->now_ns - looked_ns < TIMEOUT_NS / 4)
		return false;
	looked_ns = sim->now_ns;
	for (uint32_t i = 0; i < sim->options.clients; i++) {
		const struct oracle_slot *slot = &sim->oracle.slots[i];
		const struct asked *last = slot->count > 0 ? &slot->list[slot->count - 1] : NULL;
		if (last != NULL && !last->answered &&
		    sim->now_ns > max_u64(last->kv.op.invoke_ns, healed_ns) + 10 * TIMEOUT_NS)
			sim_fail(sim, "service: client %u waits for ten timeouts", i);
	}
	return false;
}

/* The clients reach only replica 1. The links between `cut` and it are down until `end_ns`. */
static void
crowd_tell(const char *mode, uint16_t n, uint16_t clients, replica_set cut, uint64_t end_ns)
{
	const struct fault faults[] = {
	    {.kind = FAULT_ONE_WAY,
		.end_ns = HORIZON_NS,
		.from = R(n) | R(n + 1),
		.to = set_below(n + 3U) & ~R(1)},
	    {.kind = FAULT_ONE_WAY, .end_ns = end_ns, .from = R(1), .to = cut},
	    {.kind = FAULT_ONE_WAY, .end_ns = end_ns, .from = cut == R(0) ? cut : 0, .to = R(1)},
	};
	const struct scenario s = {.mode = mode,
	    .clients = clients,
	    .batch = 64,
	    .operations = 2U * clients,
	    .retry_ns = TIMEOUT_NS / 5,
	    .horizon_ns = HORIZON_NS,
	    .views_max = 150,
	    .settings = {.checkpoint_interval = 256, .view_timeout_ns = TIMEOUT_NS},
	    .planned = faults,
	    .planned_count = sizeof(faults) / sizeof(faults[0]),
	    .rules = {{.when = waits_judge, .optional = true}}};
	struct sim_report report;
	leaders_stay = false;
	healed_ns = end_ns < HORIZON_NS ? end_ns : 0;
	looked_ns = 0;
	scenario_run(&s, 1, getenv("OSKR_SCENARIO") != NULL ? stdout : NULL, &report);
	CU_ASSERT_FALSE(report.failed);
	if (report.failed)
		printf("\n    %s: %s\n", mode, report.violation);
}

static void
a_crowd_behind_a_backup_that_misses_the_leader(void)
{
	static const char *const trios[] = {
	    "vr", "raft", "nopaxos", "specpaxos", "fastpaxos", "minbft-simulated"};
	for (size_t i = 0; i < sizeof(trios) / sizeof(trios[0]); i++)
		crowd_tell(trios[i], 3, 256, R(0), HORIZON_NS);
	crowd_tell("pbft", 4, 256, R(0), HORIZON_NS);
	crowd_tell("zyzzyva", 4, 256, R(0), HORIZON_NS);
}

static void
a_crowd_behind_a_backup_that_has_left_the_view(void)
{
	crowd_tell("pbft", 4, 2048, R(0) | R(2) | R(3), 3 * TIMEOUT_NS);
}

static const struct unit_story stories[] = {
    STORY(a_crowd_behind_a_backup_that_misses_the_leader),
    STORY(a_crowd_behind_a_backup_that_has_left_the_view),
    STORY(lost_under_load),
    STORY(damaged_under_load),
    STORY(damaged_in_an_idle_cluster),
};

UNIT_MAIN("relays", stories)
