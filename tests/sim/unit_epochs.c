/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The hard cases of a change of epoch. Each has runs that reach it and a mutant that they must
 * catch; the seed that catches it must pass with nothing broken.
 */
#include "tests/support/unit.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/mutant.h"
#include "tests/sim/sim_modes.h"

enum { SEEDS_MAX = 150, STEPS_MAX = 150000, WRITES_MAX = 64 };
enum { STRANDING_SEEDS = 60, PLOT_SEEDS = 8, PLOT_INTERVAL = 8, PLOT_STEPS_MAX = 3000000 };

/* The engine's files are built with their rules; the protocols are not. */
unsigned bft_mutant;

struct hard_case {
	const char *mode;
	enum preset preset;
	uint32_t instances;
	uint32_t faults; /* 0: one */
	bool reads;
	unsigned mutant;
	enum epochs_flaw flaw;
	void (*plot)(void);
	const char *violation; /* how it begins */
};

static struct sim_config
config_of(const struct hard_case *c)
{
	struct sim_config config;
	CU_ASSERT_FATAL(sim_config_make(&config, c->mode, c->faults != 0 ? c->faults : 1));
	config.preset = c->preset;
	config.steps_max = STEPS_MAX;
	config.audit_every = 8;
	config.epochs.changes = 1;
	config.options.instances = c->instances != 0 ? c->instances : 1;
	config.options.data = c->preset == PRESET_POWER ? "disk" : NULL;
	config.options.reads = c->reads;
	config.options.given |= (option_mask)c->reads << OPTION_READ_ONLY;
	config.epochs.plot = c->plot;
	if (c->plot != NULL) {
		config.steps_max = PLOT_STEPS_MAX;
		config.options.data = "disk";
		config.options.checkpoint_interval = PLOT_INTERVAL;
		config.options.given |= (option_mask)1 << OPTION_FAULTS |
					(option_mask)1 << OPTION_INSTANCES |
					(option_mask)1 << OPTION_CHECKPOINT_INTERVAL;
	}
	return config;
}

static struct sim_report
run_passing(const struct sim_config *config)
{
	struct sim_report report;
	sim_run(config, &report);
	if (report.failed)
		printf("\n  seed %lu: %s\n", (unsigned long)config->seed, report.violation);
	CU_ASSERT_FALSE(report.failed);
	return report;
}

/* Returns what the catching seed does with nothing broken. */
static struct sim_report catch (const struct hard_case *c)
{
	struct sim_config config = config_of(c);
	struct sim_report report;
	bool caught = false;
	bft_mutant = c->mutant;
	config.epochs.flaw = c->flaw;
	for (config.seed = 0; !caught && config.seed < SEEDS_MAX;) {
		config.seed++;
		sim_run(&config, &report);
		caught = strncmp(report.violation, c->violation, strlen(c->violation)) == 0;
	}
	printf("seed %lu ", (unsigned long)config.seed);
	CU_ASSERT(caught);
	bft_mutant = BFT_RIGHT;
	config.epochs.flaw = EPOCHS_FLAWLESS;
	return run_passing(&config);
}

static void
writes_behind_stop_are_skipped(void)
{
	for (uint32_t instances = 1; instances <= 3; instances += 2) {
		struct hard_case c = {.mode = "vr", .instances = instances};
		c.mutant = ENGINE_STOP_IGNORED;
		c.violation = "frozen: a write";
		CU_ASSERT(catch (&c).epochs[EPOCHS_SKIPPED] > 0);
		c.mutant = ENGINE_SKIP_RECORDED;
		c.violation = "opening: ";
		(void)catch (&c);
	}
}

static void
time_stands_still(void)
{
	(void)catch (&(struct hard_case){
	    .mode = "raft", .mutant = ENGINE_TIME_UNFROZEN, .violation = "opening: "});
}

static void
the_first_of_two_stops_wins(void)
{
	(void)catch (&(struct hard_case){
	    .mode = "raft", .mutant = ENGINE_STOP_REPLACED, .violation = "certificates: "});
}

static void
a_transfer_jumps_over_stop(void)
{
	const struct hard_case c = {.mode = "zyzzyva",
	    .preset = PRESET_CRASH,
	    .mutant = ENGINE_STOP_LOCAL,
	    .violation = "frozen: "};
	CU_ASSERT(catch (&c).epochs[EPOCHS_STOPS_FETCHED] > 0);
}

static void
a_speculative_stop_is_undone(void)
{
	const struct hard_case c = {.mode = "specpaxos",
	    .preset = PRESET_LOSS,
	    .flaw = EPOCHS_END_ON_EXECUTION,
	    .violation = "certificates: "};
	(void)catch (&c);
}

static void
a_reply_is_lost_at_the_boundary(void)
{
	struct hard_case c = {.mode = "raft", .preset = PRESET_LOSS, .violation = "exactly once: "};
	c.mutant = ENGINE_CARRIED_RENAMED;
	CU_ASSERT(catch (&c).epochs[EPOCHS_CARRIED] > 0);
	c.mutant = ENGINE_SESSIONS_CLEARED;
	(void)catch (&c);
}

static void
old_replicas_refuse_reads(void)
{
	(void)catch (&(struct hard_case){.mode = "raft",
	    .reads = true,
	    .mutant = ENGINE_STOPPED_READS,
	    .violation = "frozen: a read"});
}

static void
a_voter_that_lost_its_memory_recovers(void)
{
	(void)catch (&(struct hard_case){.mode = "vr",
	    .preset = PRESET_CRASH,
	    .flaw = EPOCHS_WIPED_IS_FRESH,
	    .violation = "agreement: "});
}

static void
a_replica_without_the_opening_state_waits(void)
{
	(void)catch (&(struct hard_case){
	    .mode = "raft", .mutant = ENGINE_OPENING_ASSUMED, .violation = "opening: "});
}

static void
nobody_votes_before_the_commit_point(void)
{
	(void)catch (&(struct hard_case){.mode = "raft",
	    .preset = PRESET_POWER,
	    .mutant = ENGINE_OPENING_UNSAVED,
	    .violation = "disk: "});
}

/* Every member, old or new, loses power at write 1, 2, ... until no change has so many. */
static void
power_is_cut_at_each_write(void)
{
	struct sim_config config = config_of(&(struct hard_case){.mode = "raft"});
	uint64_t returns = 0;
	uint64_t cuts = 0;
	config.options.data = "disk";
	config.epochs.changes = 2;
	for (config.seed = 1; config.seed <= 2; config.seed++) {
		struct sim_report report = {.epochs[EPOCHS_CUTS] = 1};
		for (config.epochs.cut_at = 1; report.epochs[EPOCHS_CUTS] > 0;
		     config.epochs.cut_at++) {
			CU_ASSERT_FATAL(config.epochs.cut_at < WRITES_MAX);
			report = run_passing(&config);
			cuts += report.epochs[EPOCHS_CUTS];
			returns += report.epochs[EPOCHS_RETURNS];
		}
	}
	CU_ASSERT(returns > 0 && cuts > returns);
}

static bool
has_epochs(const struct sim_protocol *p)
{
	return (p->protocol->flags & PROTOCOL_SINGLE) == 0 && p->needed == 0;
}

static void
a_replica_without_a_state_catches_up(void)
{
	struct sim_protocol p;
	for (uint32_t i = 0; sim_mode_at(i, &p); i++) {
		if (!has_epochs(&p))
			continue;
		struct sim_config config = config_of(
		    &(struct hard_case){.mode = p.protocol->name, .plot = epochs_stranding_play});
		uint64_t seeds = p.byzantine ? STRANDING_SEEDS / 10 : STRANDING_SEEDS;
		for (config.seed = 1; config.seed <= seeds; config.seed++) {
			config.options.data = config.seed % 3 != 0 ? "disk" : NULL;
			CU_ASSERT(run_passing(&config).epochs[EPOCHS_STATELESS] > 0);
		}
	}
}

static void
it_settles_for_an_older_checkpoint(void)
{
	(void)catch (&(struct hard_case){.mode = "nopaxos",
	    .plot = epochs_late_offer_play,
	    .mutant = ENGINE_OPENING_AWAITED,
	    .violation = "liveness: "});
}

void __real_snapshots_run(struct snapshots *snapshots);
void __wrap_snapshots_run(struct snapshots *snapshots);

void
__wrap_snapshots_run(struct snapshots *snapshots)
{
	if (!epochs_holds_back(snapshots))
		__real_snapshots_run(snapshots);
}

static void
plot_passes(const struct hard_case *c)
{
	struct sim_config config = config_of(c);
	for (config.seed = 1; config.seed <= PLOT_SEEDS; config.seed++)
		(void)run_passing(&config);
}

static void
it_starts_without_that_checkpoint(void)
{
	struct sim_protocol p;
	for (uint32_t i = 0; sim_mode_at(i, &p); i++) {
		if (has_epochs(&p) && !p.byzantine)
			plot_passes(&(struct hard_case){
			    .mode = p.protocol->name, .plot = epochs_unsaved_state_play});
	}
	plot_passes(&(struct hard_case){.mode = "raft", .plot = epochs_unsaved_contained_play});
}

static void
it_has_not_recovered(void)
{
	struct sim_protocol p;
	for (uint32_t i = 0; sim_mode_at(i, &p); i++) {
		if (has_epochs(&p) && !p.byzantine)
			plot_passes(&(struct hard_case){
			    .mode = p.protocol->name, .plot = epochs_slow_recovery_play});
	}
}

static void
it_is_no_successor(void)
{
	plot_passes(
	    &(struct hard_case){.mode = "raft", .faults = 2, .plot = epochs_stateless_pair_play});
}

static const struct unit_story stories[] = {
    {"writes behind STOP are skipped, in all instances", writes_behind_stop_are_skipped},
    {"time stands still", time_stands_still},
    {"the first of two STOPs wins", the_first_of_two_stops_wins},
    {"a transfer jumps over STOP", a_transfer_jumps_over_stop},
    {"a speculative STOP is undone", a_speculative_stop_is_undone},
    {"a reply is lost at the boundary", a_reply_is_lost_at_the_boundary},
    {"old replicas refuse reads", old_replicas_refuse_reads},
    {"a voter that lost its memory recovers", a_voter_that_lost_its_memory_recovers},
    {"a replica without the opening state waits", a_replica_without_the_opening_state_waits},
    {"it catches up when that state is gone", a_replica_without_a_state_catches_up},
    {"it settles for an older checkpoint", it_settles_for_an_older_checkpoint},
    {"it does not report a recovery", it_has_not_recovered},
    {"it starts again if that was not saved", it_starts_without_that_checkpoint},
    {"a leader does not hand over to it", it_is_no_successor},
    {"nobody votes before the commit point", nobody_votes_before_the_commit_point},
    {"power is cut at each write", power_is_cut_at_each_write},
};

UNIT_MAIN("epochs", stories)
