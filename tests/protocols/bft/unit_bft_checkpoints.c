/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The progress rule of protocols/bft/checkpoints.h, under random schedules. The log is a counter,
 * and K is 1. First, f liars vote for any state and serve it, while correct replicas miss votes,
 * fetch states and restart. Then the liars fall silent and the log is of no more help. Yet the
 * highest stable checkpoint must become stable at every correct replica.
 */
#include "tests/support/unit.h"

#include "engine/base/random.h"
#include "protocols/bft/checkpoints.h"
#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"

enum { FAULTS_MAX = 3, ACTIONS_MAX = 200, SEEDS = 20000, WINDOW = 2, REPAIR_ROUNDS = 8 };

struct replica {
	struct member me;
	struct checkpoints checkpoints;
	uint64_t executed;
	uint64_t fetched;
};

static struct {
	struct replica replicas[2 * FAULTS_MAX + 1]; /* the correct ones; liars follow */
	uint16_t correct;
	uint16_t faults;
	replica_set voters[ACTIONS_MAX + 1]; /* for each checkpoint: the votes under way */
	uint64_t executed;		     /* the highest anywhere */
	uint64_t proven;		     /* the same */
	struct random random;
	struct outbox out;
	uint64_t envelopes[CHECKPOINTS_KEPT][ENVELOPE_SIZE_MIN / 8];
	struct message_header journal[CHECKPOINTS_KEPT];
} rig;

static const uint8_t digest32[32] = {1};

/* Takes the votes of the previous step, and gives the outbox for the next. */
static struct outbox *
step(void)
{
	for (uint32_t i = 0; i < rig.out.sends_count; i++) {
		const struct message_header *h = rig.out.sends[i].header;
		rig.voters[h->seq] |= replica_bit(h->sender);
	}
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		rig.out.sends[i].capacity = sizeof(rig.envelopes[i]);
		rig.out.sends[i].header = (struct message_header *)(void *)rig.envelopes[i];
	}
	rig.out.sends_count = rig.out.deliveries_count = 0;
	rig.out.sends_ready = rig.out.keeps_ready = CHECKPOINTS_KEPT;
	rig.out.keep = NULL;
	return &rig.out;
}

static struct reach
reach_of(const void *self)
{
	const struct replica *r = self;
	return (struct reach){r->executed, r->executed};
}

/* The oldest state that it can serve, and the one on its disk. */
static uint64_t
oldest(const struct replica *r)
{
	return max_u64(r->fetched, r->checkpoints.stable);
}

static void
replica_open(struct replica *r, uint16_t self)
{
	const struct protocol_config config = {.replicas_count = rig.correct + rig.faults,
	    .faults = rig.faults,
	    .self = self,
	    .checkpoint_interval = 1};
	memset(r, 0, sizeof(*r));
	member_init(&r->me, &config);
	checkpoints_init(&r->checkpoints, &r->me, r, (struct checkpoints_hooks){.reach = reach_of});
	r->checkpoints.in_order = true;
}

static void
execute(struct replica *r)
{
	if (r->checkpoints.moving || r->executed >= oldest(r) + WINDOW)
		return;
	checkpoints_taken(&r->checkpoints, ++r->executed, digest32, step());
	rig.executed = max_u64(rig.executed, r->executed);
}

static void
state_arrives(struct replica *r, uint64_t seq)
{
	const struct moved moved = {.seq = seq, .state_digest32 = digest32, .done = true};
	(void)checkpoints_on_state(&r->checkpoints, &moved);
	r->executed = r->fetched = seq;
	checkpoints_resume(&r->checkpoints, &moved, step());
}

static void
fetch(struct replica *r, bool served)
{
	if (checkpoints_behind(&r->checkpoints))
		checkpoints_catch_up(&r->checkpoints, step());
	uint64_t seq = r->checkpoints.fetching;
	for (uint16_t i = 0; i < rig.correct; i++)
		served |= oldest(&rig.replicas[i]) <= seq && seq <= rig.replicas[i].executed;
	if (seq != 0 && served)
		state_arrives(r, seq);
}

static void
votes_arrive(struct replica *r, uint64_t seq, replica_set from)
{
	struct message_header h = {.seq = seq};
	memcpy(h.digest, digest32, sizeof(digest32));
	for (; h.sender < r->me.config.replicas_count; h.sender++) {
		if (from & member_others(&r->me) & replica_bit(h.sender))
			checkpoints_on_message(
			    &r->checkpoints, &(struct message){.header = &h}, step());
	}
}

static uint32_t
keep(void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	(void)keeper;
	(void)rest;
	(void)awaited;
	rig.journal[rig.out.keeps_ready - 1] = *header;
	return rig.out.keeps_ready - 1;
}

static void
restart(struct replica *r)
{
	uint64_t snapshot = oldest(r);
	uint64_t stable = r->checkpoints.stable;
	uint64_t executed = r->executed;
	step()->keep = keep;
	checkpoints_restate(&r->checkpoints, &rig.out);
	uint32_t first = rig.out.keeps_ready;
	replica_open(r, r->me.config.self);
	state_arrives(r, snapshot);
	checkpoints_prove(&r->checkpoints, stable, digest32, step());
	for (uint32_t i = first; i < CHECKPOINTS_KEPT; i++)
		checkpoints_replay(&r->checkpoints, &rig.journal[i], step());
	for (uint64_t seq = snapshot; seq < executed; seq++)
		execute(r);
}

/* Mostly, f correct replicas are left behind. */
static void
act(bool restarts)
{
	struct random *random = &rig.random;
	uint16_t active = random_below(random, 8) == 0 ? rig.correct : rig.faults + 1;
	struct replica *r = &rig.replicas[random_below(random, active)];
	uint64_t action = random_below(random, restarts ? 9 : 8);
	uint64_t seq = rig.executed - random_below(random, min_u64(rig.executed, 3));
	replica_set from = rig.voters[seq] | ~quorum_everybody(rig.correct);
	if (action < 2)
		execute(r);
	else if (action < 6)
		votes_arrive(r, seq, action == 2 ? from & random_next(random) : from);
	else if (action < 8)
		fetch(r, action == 6);
	else
		restart(r);
	checkpoints_audit(&r->checkpoints);
	rig.proven = max_u64(rig.proven, r->checkpoints.stable_seen.seq);
	(void)step();
}

/* Earlier votes are lost: only repeated ones arrive. True: all have caught up. */
static bool
repair(void)
{
	bool done = true;
	(void)step();
	memset(rig.voters, 0, sizeof(rig.voters));
	for (struct replica *r = rig.replicas; r < rig.replicas + rig.correct; r++)
		checkpoints_answer(&r->checkpoints, member_others(&r->me), step());
	(void)step();
	for (struct replica *r = rig.replicas; r < rig.replicas + rig.correct; r++) {
		for (uint64_t seq = r->checkpoints.stable + 1; seq <= rig.executed; seq++)
			votes_arrive(r, seq, rig.voters[seq]);
		fetch(r, false);
		done &= r->checkpoints.stable >= rig.proven && !r->checkpoints.moving;
	}
	return done;
}

static bool
converges(uint64_t seed, bool restarts)
{
	(void)step();
	memset(rig.voters, 0, sizeof(rig.voters));
	random_init(&rig.random, seed, 0);
	rig.executed = rig.proven = 0;
	rig.faults = (uint16_t)(1 + seed % FAULTS_MAX);
	rig.correct = (uint16_t)(2 * rig.faults + 1);
	for (uint16_t i = 0; i < rig.correct; i++)
		replica_open(&rig.replicas[i], i);
	execute(&rig.replicas[0]);
	for (uint64_t left = random_below(&rig.random, ACTIONS_MAX); left > 0; left--)
		act(restarts);
	for (uint32_t round = 0; round < REPAIR_ROUNDS; round++) {
		if (repair())
			return true;
	}
	return false;
}

static uint32_t
stalls(unsigned mutant, bool restarts)
{
	uint32_t count = 0;
	bft_mutant = mutant;
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		if (!converges(seed, restarts) && count++ == 0)
			printf("mutant %u: seed %lu is the first to stall\n", mutant, seed);
	}
	printf("mutant %u: %u of %u schedules stall\n", mutant, count, SEEDS);
	bft_mutant = BFT_RIGHT;
	return count;
}

static void
every_schedule_converges(void)
{
	CU_ASSERT_EQUAL(stalls(BFT_RIGHT, false), 0);
	CU_ASSERT_EQUAL(stalls(BFT_RIGHT, true), 0);
}

static void
each_rule_is_needed(void)
{
	CU_ASSERT(stalls(BFT_VOTES_AHEAD, false) > 0);
	CU_ASSERT(stalls(BFT_VOTES_FORGOTTEN, true) > 0);
	CU_ASSERT(stalls(BFT_SKIPPED, false) > 0);
}

static const struct unit_story stories[] = {
    {"all reach the highest stable checkpoint", every_schedule_converges},
    {"each rule is needed", each_rule_is_needed},
};

UNIT_MAIN("bft_checkpoints", stories)
