/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of protocols/bft/checkpoints.h, in each mode that uses it. See promise.h. One thread.
 */
#include <inttypes.h>

#include "promise.h"
#include "protocols/bft/checkpoints.h"
#include "protocols/common/numbers.h"

enum { PROVEN, VOTED, VOTABLE, WAITING, UNSAVED, UNSAVED_VOTES, SAVED };

static uint64_t
highest(struct sim *sim, uint32_t what, uint16_t replica, uint64_t seq)
{
	uint64_t *word = votes_word(&sim->oracle.votes, about(0, ABOUT_PROVEN, replica, what));
	*word = max_u64(*word, seq);
	return *word;
}

void
state_votable(struct sim *sim, uint64_t seq)
{
	(void)highest(sim, VOTABLE, 0, seq);
}

static bool
may_be_stable(struct sim *sim, uint64_t seq)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		count += !sim->nodes[i].correct || highest(sim, VOTED, (uint16_t)i, 0) >= seq;
	return count >= quorum_size(sim->replicas_count, sim->options.faults);
}

void
state_named(struct sim_node *node, const struct checkpoints *c, uint64_t seq)
{
	struct sim *sim = node->sim;
	uint64_t interval = c->me->config.checkpoint_interval;
	if (seq > highest(sim, VOTABLE, 0, c->stable_seen.seq + interval) &&
	    !may_be_stable(sim, seq - interval))
		sim_fail(sim, "checkpoints: replica %u may vote for %" PRIu64 " too early",
		    node->index, seq);
}

/* Peers do not repeat old votes. So a waiting vote is cast once q are known to be far enough. */
static void
release_judge(struct sim_node *node, const struct checkpoints *c, bool opened)
{
	const struct protocol_config *config = &c->me->config;
	uint64_t *waiting = votes_word(
	    &node->sim->oracle.votes, about(config->instance, ABOUT_PROVEN, node->index, WAITING));
	uint64_t before = opened ? 0 : *waiting;
	replica_set voters = 0;
	*waiting = 0;
	if (checkpoints_own(c, c->votable + config->checkpoint_interval) == NULL ||
	    checkpoints_voted(c) < c->votable)
		return;
	for (uint32_t i = 0; i < config->replicas_count; i++) {
		for (uint32_t k = 0; k < CHECKPOINTS_KEPT; k++)
			voters |= c->votes[i][k].seq >= c->votable ? replica_bit(i) : 0;
	}
	if (set_count(voters) < quorum_size(config->replicas_count, config->faults))
		*waiting = c->votable;
	else if (before == c->votable)
		sim_fail(node->sim,
		    "checkpoints: replica %u withholds its vote, though a quorum has passed "
		    "%" PRIu64,
		    node->index, c->votable);
}

void
state_checkpoints(struct sim_node *node, const struct checkpoints *c, bool opened)
{
	struct sim *sim = node->sim;
	struct votes *votes = &sim->oracle.votes;
	uint16_t instance = c->me->config.instance;
	uint64_t voted = highest(sim, VOTED, node->index, checkpoints_voted(c));
	state_named(node, c, max_u64(voted, max_u64(c->votable, c->fetching)));
	if (sim->config->search)
		release_judge(node, c, opened);
	/* A single replica proves a checkpoint by itself, also during replay. */
	uint64_t *proven = votes_word(votes, about(instance, ABOUT_PROVEN, node->index, PROVEN));
	if (opened && c->stable > *proven && !node->damaged_ever && c->me->quorum > 1)
		sim_fail(sim,
		    "checkpoints: replica %u restarts with %" PRIu64
		    " of instance %u stable, but had proof only of %" PRIu64,
		    node->index, c->stable, instance, *proven);
	*proven = max_u64(*proven, c->stable_seen.seq);
}

void
state_unsaved_votes(struct sim_node *node, const struct checkpoints *c, uint64_t votes)
{
	struct votes *words = &node->sim->oracle.votes;
	uint64_t state = about(c->me->config.instance, ABOUT_PROVEN, node->index, UNSAVED);
	uint64_t before = about(c->me->config.instance, ABOUT_PROVEN, node->index, UNSAVED_VOTES);
	uint64_t saved = about(c->me->config.instance, ABOUT_PROVEN, node->index, SAVED);
	/* The engine may be saving a later state, of which the machine has not heard. */
	if (!node->replica->archive.durable.held)
		*votes_word(words, saved) = c->skipped;
	uint64_t unsaved = *votes_word(words, saved) != c->skipped ? c->skipped : 0;
	uint64_t most = *votes_word(words, before);
	if (unsaved != 0 && *votes_word(words, state) == unsaved && votes > most)
		sim_fail(node->sim, "restart: replica %u votes before its fetched state is on disk",
		    node->index);
	*votes_word(words, state) = unsaved;
	*votes_word(words, before) = max_u64(most, votes);
}
