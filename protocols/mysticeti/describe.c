/* SPDX-License-Identifier: Apache-2.0 */
/* What programs, scripts and the simulator know of Mysticeti. Constant. */
#include "protocols/mysticeti/mysticeti.h"

static const struct protocol_rule rules[] = {
    MUTANT(MYSTICETI_ORPHAN_ACCEPTED, ""),
    MUTANT(MYSTICETI_SIGNS_AGAIN, ""),
    MUTANT(MYSTICETI_CURSOR_LOST, ""),
    MUTANT(MYSTICETI_JUMPS_FREELY, "--search"),
    MUTANT(MYSTICETI_COUNTS_BLOCKS, "--search"),
    MUTANT(MYSTICETI_VOTES_BOTH, "--search"),
    MUTANT(MYSTICETI_ANCHOR_EARLY, "--search"),
    MUTANT(MYSTICETI_ANCHOR_PASSED, "--search"),
    MUTANT(MYSTICETI_ONE_CERTIFICATE, "--search"),
    MUTANT(MYSTICETI_ARRIVAL_ORDER, "--search"),
    MUTANT(MYSTICETI_LOCAL_HORIZON, "--search"),
    MUTANT(MYSTICETI_TWINS_FREE, "--search"),
    MUTANT(MYSTICETI_WAITS_IDLY, "--search"),
    MUTANT(MYSTICETI_CITED_SUFFICES, "--search"),
    MUTANT(MYSTICETI_READY_ALONE, "--search"),
    MUTANT(MYSTICETI_CLAIMS_TWICE, "--search"),
    MUTANT(MYSTICETI_CLAIMS_EARLY, "--search"),
    MUTANT(MYSTICETI_FETCHES_UNSTABLE, "--search"),
    MUTANT(MYSTICETI_REPLAY_CLAIMS, "--search"),
    MUTANT(MYSTICETI_WAITS_BEHIND, "--search"),
    MUTANT(MYSTICETI_CITES_FIRST_TWIN, "--search"),
    MUTANT(MYSTICETI_COMMITS_PRIVATE, "--search"),
    MUTANT(MYSTICETI_QUOTAS_LOCAL, "--search"),
    MUTANT(MYSTICETI_SIBLINGS_UNCALLED, "--instances 3"),
    MUTANT(MYSTICETI_ABSTAINS_ALONE, "--search"),
    MUTANT(MYSTICETI_TIMEOUTS_FORGOTTEN, "--search"),
    {0},
};

static uint16_t
first_leader(const struct protocol_config *config, uint16_t instance, uint64_t round)
{
	(void)instance;
	return mysticeti_leader(config, round * mysticeti_leaders(config));
}

const struct protocol mysticeti_protocol = {
    .name = "mysticeti",
    .title = "Mysticeti-C",
    .description = "a DAG: all replicas propose, and their blocks are the votes",
    .page = "docs/protocols/mysticeti.md",
    .fault_model = TOLERATES_BYZANTINE,
    .replicas_per_fault = 3,
    .replicas_base = 1,
    .quorum = QUORUM_OF_BYZANTINE,
    .reply_quorum = QUORUM_OF_WEAK,
    .flags = PROTOCOL_DURABLE | PROTOCOL_VOTES_SIGNED | PROTOCOL_REQUESTS_SIGNED | PROTOCOL_DAG |
	     PROTOCOL_OUTLINES,
    .accepts = ACCEPTS_BENCHMARK_INSTANCES,
    .message_delays = 7,
    .message_delays_paper = 6,
    .departure = "rounds stop while idle, and waking the others takes a message delay",
    .replica = &mysticeti_replica,
    .client = &mysticeti_client,
    .traits =
	{
	    .type_name = mysticeti_type_name,
	    .types_end = MYSTICETI_TYPES_END,
	    .leader_type = MYSTICETI_BLOCK,
	    .vote_type = MYSTICETI_BLOCK,
	    .checkpoint_type = BFT_CHECKPOINT,
	    .rotates = true,
	    .view_votes = TYPE_BIT(MYSTICETI_BLOCK),
	    .stages = {TYPE_BIT(MYSTICETI_BLOCK), TYPE_BIT(MYSTICETI_BLOCK)},
	    .leader = first_leader,
	},
    .rules = rules,
    .settings =
	{
	    [MYSTICETI_SET_LEADERS] = {"leaders", "leader slots per round", 1,
		MYSTICETI_LEADERS_MAX, 2},
	    [MYSTICETI_SET_NEARBY] = {"nearby", "1: clients use the nearest replicas; 0: all", 0, 1,
		1},
	    [MYSTICETI_SET_STAY] = {"stay", "1: leaders stay for three rounds at any size", 0, 1,
		0},
	},
    .settings_since = {[MYSTICETI_SET_STAY] = 3},
};
