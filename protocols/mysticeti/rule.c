/* SPDX-License-Identifier: Apache-2.0 */
/* The decision rules of Mysticeti-C (section III of the paper). See rule.h. */
#include "protocols/mysticeti/rule.h"

enum {
	WAVE = 3, /* rounds: the leader's, that of the votes, that of the certificates */
	SLOTS_MAX = (4 * BFT_REPLICAS_MAX + 2 * DAG_DEPTH + WAVE) * MYSTICETI_LEADERS_MAX,
};
static_assert(2 * MYSTICETI_LEADERS_MAX <= 32, "a memo has two bits for each leader");

enum decision { UNDECIDED, SKIPPED, COMMITTED };

struct leader_slot {
	struct dag_block *block; /* the one that q authors vote for; twins cannot both have that */
	uint64_t round;
	uint16_t author;
	uint32_t rank; /* among the slots of its round */
};

typedef bool block_test(const struct dag *d, struct dag_block *b, const struct leader_slot *s);

/* How many authors have a block in the round that passes the test. */
static uint32_t
authors_count(const struct dag *d, uint64_t round, block_test *test, const struct leader_slot *s)
{
	uint32_t count = 0;
	for (uint16_t author = 0; author < d->n; author++) {
		uint32_t blocks = 0;
		for (struct dag_block *b = dag_first(d, round, author); b != NULL; b = dag_twin(b))
			blocks += test(d, b, s);
		count += RULE(MYSTICETI_COUNTS_BLOCKS) ? blocks > 0 : blocks;
	}
	return count;
}

static bool
abstains(const struct dag *d, struct dag_block *b, const struct leader_slot *s)
{
	return dag_cited(d, b, s->author).round != s->round;
}

/* A block of the next round votes for the leader's block that it cites. It can cite only one. */
static bool
votes(const struct dag *d, struct dag_block *b, const struct leader_slot *s)
{
	struct dag_ref ref = dag_cited(d, b, s->author);
	return ref.round == s->round && (digest_equal(ref.digest32, s->block->message->digest) ||
					    !RULE(MYSTICETI_VOTES_BOTH));
}

/* A block of the round after that is a certificate if it cites q votes. */
static bool
certifies(const struct dag *d, struct dag_block *b, const struct leader_slot *s)
{
	uint32_t known = 1U << 2 * s->rank;
	uint32_t holds = known << 1;
	if ((b->memo & known) == 0) {
		uint32_t count = 0;
		for (uint16_t author = 0; author < d->n; author++) {
			struct dag_block *parent = dag_parent(d, b, author);
			count += parent != NULL && votes(d, parent, s);
		}
		b->memo |= known | (count >= d->me->quorum ? holds : 0);
	}
	return (b->memo & holds) != 0;
}

static bool
certifies_in_history(const struct dag *d, struct dag_block *b, const struct leader_slot *s)
{
	return b->mark == d->mark && certifies(d, b, s);
}

static struct leader_slot
slot_at(const struct dag *d, uint64_t slot)
{
	uint32_t leaders = mysticeti_leaders(&d->me->config);
	struct leader_slot s = {.round = slot / leaders,
	    .author = mysticeti_leader(&d->me->config, slot),
	    .rank = (uint32_t)(slot % leaders)};
	s.block = dag_first(d, s.round, s.author);
	while (s.block != NULL && authors_count(d, s.round + 1, votes, &s) < d->me->quorum)
		s.block = dag_twin(s.block);
	return s;
}

/* Certificates by q authors commit a slot. It is skipped if q authors do not vote. */
static enum decision
decide_directly(const struct dag *d, const struct leader_slot *s)
{
	uint32_t needed = RULE(MYSTICETI_ONE_CERTIFICATE) ? d->me->quorum : 1;
	if (s->block != NULL && authors_count(d, s->round + 2, certifies, s) >= needed)
		return COMMITTED;
	return authors_count(d, s->round + 1, abstains, s) >= d->me->quorum ? SKIPPED : UNDECIDED;
}

/*
 * A slot commits if its anchor's history has a certificate. That history has q authors in the
 * certificates' round, so it cannot miss those of a direct commit elsewhere.
 */
static enum decision
decide_by_anchor(struct dag *d, const struct leader_slot *s, struct dag_block *anchor)
{
	uint64_t floors[BFT_REPLICAS_MAX];
	if (s->block == NULL)
		return SKIPPED;
	for (uint32_t i = 0; i < BFT_REPLICAS_MAX; i++)
		floors[i] = s->round + 1;
	dag_mark_history(d, anchor, floors);
	return authors_count(d, s->round + 2, certifies_in_history, s) > 0 ? COMMITTED : SKIPPED;
}

static bool
is_passed_over(uint8_t decision)
{
	return decision == SKIPPED || (decision == UNDECIDED && !RULE(MYSTICETI_ANCHOR_PASSED));
}

/*
 * Decides from the highest slot down. The anchor of a slot is the first one, a wave later or more,
 * that is not skipped. While the anchor is undecided, so is the slot.
 */
static struct rule_commit
next_indirectly(struct dag *d, uint64_t first)
{
	uint32_t leaders = mysticeti_leaders(&d->me->config);
	uint32_t gap = RULE(MYSTICETI_ANCHOR_EARLY) ? WAVE : WAVE - 1;
	struct rule_commit commit = {0};
	if (d->top < first / leaders + gap + 2)
		return commit;
	uint8_t decisions[SLOTS_MAX] = {UNDECIDED};
	uint64_t end = min_u64(d->top * leaders, first + SLOTS_MAX);
	for (uint64_t slot = end; slot-- > first;) {
		struct leader_slot s = slot_at(d, slot);
		enum decision decision = decide_directly(d, &s);
		bool direct = decision != UNDECIDED;
		uint64_t anchor = direct ? end : (s.round + gap) * leaders;
		while (anchor < end && is_passed_over(decisions[anchor - first]))
			anchor++;
		if (anchor < end && decisions[anchor - first] == COMMITTED)
			decision = decide_by_anchor(d, &s, slot_at(d, anchor).block);
		decisions[slot - first] = (uint8_t)decision;
		if (decision != SKIPPED)
			commit = (struct rule_commit){
			    decision == COMMITTED ? s.block : NULL, slot, direct};
	}
	return commit;
}

struct rule_commit
rule_next(struct dag *d, uint64_t slot)
{
	for (slot = max_u64(slot + 1, mysticeti_leaders(&d->me->config));; slot++) {
		struct leader_slot s = slot_at(d, slot);
		enum decision decision = decide_directly(d, &s);
		if (decision == COMMITTED)
			return (struct rule_commit){s.block, slot, true};
		if (decision == UNDECIDED)
			return next_indirectly(d, slot);
	}
}

/*
 * The next block should vote for this round's leaders, and certify those of the round before. Only
 * one block of an author will be cited, so votes in later twins are not relied on.
 */
bool
rule_awaits(const struct dag *d, uint64_t round, const bool *expected)
{
	const struct protocol_config *config = &d->me->config;
	uint32_t leaders = mysticeti_leaders(config);
	for (uint64_t slot = round * leaders; round > 0 && slot < (round + 1) * leaders; slot++) {
		uint16_t leader = mysticeti_leader(config, slot);
		struct leader_slot s = {
		    .round = round - 1, .author = mysticeti_leader(config, slot - leaders)};
		uint32_t voted = 0;
		uint32_t missing = 0;
		if (expected[leader] && dag_first(d, round, leader) == NULL)
			return true;
		s.block = dag_first(d, s.round, s.author);
		for (uint16_t author = 0; s.block != NULL && author < d->n; author++) {
			struct dag_block *b = dag_first(d, round, author);
			voted += b != NULL && votes(d, b, &s);
			missing += b == NULL && expected[author];
		}
		if (voted < d->me->quorum && voted + missing >= d->me->quorum)
			return true;
	}
	return false;
}

/*
 * If correct replicas jump rounds freely, no leader may ever get q certificates (Qiu, Xiao and
 * Shao, S&P 2026). So round r is omitted only if all slots of r - 2 are decided.
 */
uint64_t
rule_first_needed(uint64_t round)
{
	return round == 0 ? 1 : round + 2;
}
