/* SPDX-License-Identifier: Apache-2.0 */
/* A client reaches only one backup, whose first relay is useless. */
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

static const struct unit_story stories[] = {
    STORY(lost_under_load),
    STORY(damaged_under_load),
    STORY(damaged_in_an_idle_cluster),
};

UNIT_MAIN("relays", stories)
