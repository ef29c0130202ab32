/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A planned stop of the leader, in every registered mode. The view timeout is 40 times a client's
 * retry, and no operation may wait for more than a few retries. One thread.
 *
 *     handover [MODE SEED]     with arguments: traces that run
 */
#include <inttypes.h>
#include <stdlib.h>

#include "conformance_nodes.h"
#include "engine/node/handover.h"
#include "protocols/registry.h"
#include "sim_modes.h"

#define US	   UINT64_C(1000)
#define MS	   UINT64_C(1000000)
#define TIMEOUT_NS (2000 * MS)
#define GAP_MAX_NS (TIMEOUT_NS / 10)

enum { CLIENTS = 2, OPERATIONS = 60, SEEDS = 2 };

enum story {
	STORY_LOADED,	 /* clients ask all the time */
	STORY_IDLE,	 /* they ask again only when the leader has gone */
	STORY_NEXT_DOWN, /* the next leader in turn has stopped before */
	STORY_BACKUP,	 /* a backup is asked to step down, and the view stays */
	STORIES_COUNT,
};

enum variant { VARIANT_PLAIN, VARIANT_DISK, VARIANT_STABLE, VARIANT_INSTANCES, VARIANTS_COUNT };

static struct play {
	enum story story;
	uint64_t answered;
	uint64_t answered_ns;
	uint64_t gap_ns; /* the longest time without an answer while clients waited */
} play;

static bool
rotates(const struct sim *sim)
{
	return sim->config->protocol.known->rotates && !sim->options.stable_leader;
}

static void
ask(struct sim *sim, uint64_t count)
{
	if (sim->oracle.answered == sim->operations)
		play.answered_ns = sim->now_ns;
	sim->operations += count;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		node_wake(&sim->nodes[sim->replicas_count + i]);
}

/* Runs for a millisecond. */
static void
elapse(struct sim *sim)
{
	uint64_t end_ns = sim->now_ns + MS;
	while (sim_event(sim, end_ns)) {
		if (sim->oracle.answered == play.answered)
			continue;
		play.answered = sim->oracle.answered;
		play.answered_ns = sim->now_ns;
	}
	sim->now_ns = end_ns;
	if (sim->oracle.answered < sim->operations && end_ns - play.answered_ns > play.gap_ns)
		play.gap_ns = end_ns - play.answered_ns;
	if (play.gap_ns > GAP_MAX_NS)
		sim_fail(sim, "no answer for %" PRIu64 " ms", play.gap_ns / MS);
}

static void
serve(struct sim *sim)
{
	ask(sim, OPERATIONS);
	while (sim->oracle.answered < sim->operations)
		elapse(sim);
}

static void
stop(struct sim *sim, uint16_t replica)
{
	struct sim_node *node = &sim->nodes[replica];
	struct handover handover = {0};
	sim->core &= ~bit(replica);
	const struct handover_input input = {
	    &sim->plan.protocol, replica, sim->core & replicas(sim), rotates(sim)};
	uint64_t end_ns = sim->now_ns + GAP_MAX_NS;
	while (!handover_poll(&handover, node_shard(node), &input, node_clock(node))) {
		if (sim->now_ns > end_ns)
			sim_fail(sim, "the hand-over does not end");
		node_wake(node);
		if (play.story != STORY_IDLE && sim->oracle.answered == sim->operations)
			ask(sim, CLIENTS);
		elapse(sim);
	}
	enum fault_kind kind = sim->options.data != NULL ? FAULT_POWER : FAULT_CRASH;
	sim_fault_add(
	    sim, &(struct fault){.kind = kind, .from = bit(replica), .end_ns = FAULT_NEVER});
	faults_turn(sim);
}

static void
backup_steps_down(struct sim *sim)
{
	struct sim_node *node = &sim->nodes[set_first(backup(sim))];
	uint16_t leader = sim_leader(sim);
	if (node->machine->step_down == NULL || rotates(sim))
		return;
	node->machine->step_down(node_machine(node, 0), LEADER_UNKNOWN);
	node_wake(node);
	serve(sim);
	if (sim_leader(sim) != leader)
		sim_fail(sim, "a backup has deposed the leader");
}

static void
drive(struct sim *sim)
{
	sim->operations = 0;
	/* Sessions and elections at the start are not measured. */
	ask(sim, OPERATIONS);
	while (sim->oracle.answered < sim->operations && sim_event(sim, 100 * TIMEOUT_NS))
		;
	play.answered = sim->oracle.answered;
	if (play.story == STORY_NEXT_DOWN) {
		stop(sim, (uint16_t)((sim_leader(sim) + 1u) % sim->replicas_count));
		serve(sim);
	}
	if (play.story != STORY_IDLE)
		ask(sim, OPERATIONS);
	elapse(sim);
	if (play.story == STORY_BACKUP)
		backup_steps_down(sim);
	else
		stop(sim, sim_leader(sim));
	serve(sim);
	sim->around.horizon_ns = sim->now_ns;
}

/* False: the mode has no such variant. */
static bool
configure(struct sim_config *config, const struct protocol *protocol, enum variant variant)
{
	check(sim_config_make(config, protocol->name, play.story == STORY_NEXT_DOWN ? 2 : 1));
	struct options *o = &config->options;
	o->clients = CLIENTS;
	o->adaptive = true;
	o->mtu = LIMIT_MTU;
	o->app_memory_mib = 1;
	o->view_timeout_ns = TIMEOUT_NS;
	o->data = variant == VARIANT_DISK ? "disk" : NULL;
	o->stable_leader = variant == VARIANT_STABLE;
	o->instances = variant == VARIANT_INSTANCES ? 2 : 1;
	config->preset = PRESET_NONE;
	config->drawn = false;
	/* Otherwise a simulated replica drops what comes while its disk is busy. */
	config->paced = true;
	config->value_size_max = 64;
	config->audit_every = 16;
	config->drive = drive;
	const bool exists[] = {true, o->mode->durable,
	    (protocol->accepts & ACCEPTS_STABLE_LEADER) != 0, config->protocol.instances};
	return exists[variant];
}

static bool
mode_passes(const struct protocol *protocol, uint64_t traced)
{
	static const struct sim_surroundings around = {
	    .delay_min_ns = 20 * US,
	    .delay_spread_ns = 60 * US,
	    .service_ns = 2 * US,
	    .horizon_ns = FAULT_NEVER / 2,
	    .client_nodes = CLIENTS,
	    .disk_ns = 50 * US,
	    .polls_back_off = true,
	    .journal_roomy = true,
	};
	uint64_t gaps_ns[STORIES_COUNT] = {0};
	bool passed = true;
	for (uint32_t i = 0; i < STORIES_COUNT * VARIANTS_COUNT * SEEDS; i++) {
		struct sim_config config;
		struct sim_report report;
		enum variant variant = i / STORIES_COUNT % VARIANTS_COUNT;
		play = (struct play){.story = i % STORIES_COUNT};
		if (!configure(&config, protocol, variant) || (traced != 0 && traced != 1 + i))
			continue;
		config.seed = 1 + i;
		config.around = &around;
		config.trace = traced != 0 ? stdout : NULL;
		sim_run(&config, &report);
		if (play.gap_ns > gaps_ns[play.story])
			gaps_ns[play.story] = play.gap_ns;
		if (report.failed)
			printf("%s, story %d, variant %d, seed %u: %s\n", protocol->name,
			    play.story, variant, 1 + i, report.violation);
		passed &= !report.failed;
	}
	printf("%-12s longest gap in ms: loaded %" PRIu64 ", idle %" PRIu64 ", next down %" PRIu64
	       "\n",
	    protocol->name, gaps_ns[STORY_LOADED] / MS, gaps_ns[STORY_IDLE] / MS,
	    gaps_ns[STORY_NEXT_DOWN] / MS);
	return passed;
}

int
main(int argc, char **argv)
{
	uint64_t traced = argc == 3 ? strtoull(argv[2], NULL, 10) : 0;
	bool passed = true;
	for (uint32_t i = 0; i < registry_count(); i++) {
		const struct protocol *protocol = registry_at(i);
		bool wanted = traced == 0 || strcmp(argv[1], protocol->name) == 0;
		if (wanted && (protocol->flags & PROTOCOL_SINGLE) == 0)
			passed &= mode_passes(protocol, traced);
	}
	return passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
