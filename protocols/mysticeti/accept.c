/* SPDX-License-Identifier: Apache-2.0 */
/* See accept.h. */
#include "protocols/mysticeti/accept.h"

/*
 * A claimant's commits free its allowance. A claim therefore counts only after the same commits, or
 * it could take the room of an earlier block that those commits need.
 */
bool
accept_count(struct dag_block *b, uint16_t peer, const struct mysticeti_vote *vote, uint64_t slot)
{
	bool early = vote->claimant == peer && b->batch_size > 0 && vote->slot > slot &&
		     RULE(MYSTICETI_CLAIMS_EARLY);
	b->contested = true;
	if (vote->level >= MYSTICETI_ECHOED)
		b->echoes |= replica_bit(peer);
	if (vote->level >= MYSTICETI_READY)
		b->readies |= replica_bit(peer);
	if (vote->claimant == peer && !early)
		b->claims |= replica_bit(peer);
	b->early |= early;
	return !early;
}

/* The first of `replicas` in whose allowance the block fits. */
static uint16_t
claimant_find(const struct dag *d, const struct dag_block *b, replica_set replicas)
{
	const struct dag_block *twin = dag_find(d, (struct dag_ref){b->round, b->author, NULL});
	for (; twin != NULL && RULE(MYSTICETI_CLAIMS_TWICE); twin = twin->next) {
		if (twin->round == b->round && twin->claimant != MYSTICETI_NOBODY)
			replicas &= ~replica_bit(twin->claimant);
	}
	for (; replicas != 0; replicas &= replicas - 1) {
		uint16_t i = set_first(replicas);
		if (!dag_is_chargeable(d, b) || *dag_batches(d, i, b->author) < DAG_ALLOWANCE)
			return i;
	}
	return MYSTICETI_NOBODY;
}

static bool
claim_try(struct dag *d, struct dag_block *b, uint64_t slot)
{
	uint16_t self = d->me->config.self;
	if (!dag_trusts_any(d, b->backers) || dag_first(d, b->round, b->author) != NULL ||
	    claimant_find(d, b, replica_bit(self)) != self)
		return false;
	dag_discharge(d, b);
	b->claimant = self;
	b->slot = slot;
	dag_raise(d, b, MYSTICETI_ACCEPTED);
	return true;
}

/* A replica that is ready has echoed, too. */
static void
votes_judge(struct dag *d, struct dag_block *b)
{
	if (b->level == MYSTICETI_UNVOTED && b->claims != 0)
		b->claimant = claimant_find(d, b, b->claims);
	if (b->claimant != MYSTICETI_NOBODY)
		dag_raise(d, b, MYSTICETI_ECHOED);
	if (set_count(b->echoes | b->readies) >= d->me->quorum ||
	    (set_count(b->readies) > d->me->config.faults && RULE(MYSTICETI_READY_ALONE)))
		dag_raise(d, b, MYSTICETI_READY);
	if (!RULE(MYSTICETI_QUOTAS_LOCAL) && dag_is_chargeable(d, b) &&
	    *dag_batches(d, d->me->config.self, b->author) >= DAG_ALLOWANCE)
		return;
	if (set_count(b->readies) >= (RULE(MYSTICETI_CITED_SUFFICES) ? d->me->quorum : 2))
		dag_raise(d, b, MYSTICETI_ACCEPTED);
}

static struct accept_step
block_judge(struct dag *d, struct dag_block *b, uint64_t slot, enum accept_rights rights)
{
	bool may_claim = rights != ACCEPT_RESTORES || !RULE(MYSTICETI_REPLAY_CLAIMS);
	bool may_vote = rights == ACCEPT_VOTES;
	uint8_t level = b->level;
	d->judged++;
	if (b->unsynced || !dag_has_ancestors(d, b))
		return (struct accept_step){0};
	if (level != MYSTICETI_ACCEPTED && may_claim && !claim_try(d, b, slot) && may_vote)
		votes_judge(d, b);
	if (b->level == MYSTICETI_ACCEPTED) {
		dag_accept(d, b);
		return (struct accept_step){
		    b, b->level > level, b->contested && level < MYSTICETI_READY, false};
	}
	bool asks = may_vote && !b->polled && dag_trusts_any(d, b->backers);
	if (!asks && b->level == level)
		return (struct accept_step){0};
	b->polled |= asks;
	b->contested = true;
	return (struct accept_step){b, b->level > level, true, asks};
}

/* Steps go round the pending blocks, so that liars' low ones are not judged anew before each. */
struct accept_step
accept_next(struct dag *d, uint64_t slot, enum accept_rights rights)
{
	uint32_t end = d->pending_count;
	while (end > 0 && d->pending[end - 1]->round > d->top + 1)
		end--;
	uint32_t first = d->pending_next < end ? d->pending_next : 0;
	for (uint32_t i = 0; i < end; i++) {
		d->pending_next = first + i < end ? first + i : first + i - end;
		struct accept_step step = block_judge(d, d->pending[d->pending_next], slot, rights);
		if (step.block != NULL)
			return step;
	}
	d->pending_next = 0;
	return (struct accept_step){0};
}
