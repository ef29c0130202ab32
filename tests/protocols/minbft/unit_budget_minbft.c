/* SPDX-License-Identifier: Apache-2.0 */
/* The spending of a MinBFT replica whose counter values the checkpoints ignore. */
#include <stdlib.h>

#include "protocols/minbft/replica.h"
#include "tests/support/unit.h"

enum { INTERVAL = 16, TIMEOUT_NS = 1000, VIEW = 3, SELF = 2, STABLE = 10 * INTERVAL };

/* A backup that has voted for every slot. No checkpoint covers any of its votes. */
static struct minbft *
ignored_open(uint64_t members)
{
	struct minbft *r = calloc(1, sizeof(*r));
	check(r != NULL);
	r->me.config = (struct protocol_config){
	    .replicas_count = 3, .faults = 1, .self = SELF, .view_timeout_ns = TIMEOUT_NS};
	r->me.everybody = set_below(3);
	r->interval = INTERVAL;
	r->checkpoints.stable = r->committed = STABLE;
	r->said = (struct track){.counter = STABLE, .view = VIEW, .slot = STABLE, .change = VIEW};
	r->streams[SELF].at = r->said;
	const struct new_view said = {.members = members};
	struct start start = {.view = VIEW};
	memcpy(start.digest32, &said, sizeof(said));
	minbft_log_begin(r, &start);
	return r;
}

static void
votes_only_as_a_member(void)
{
	struct minbft *member = ignored_open(1U | 1U << SELF);
	struct minbft *other = ignored_open(1U | 1U << 1);
	CU_ASSERT_TRUE(minbft_budget_allows(member, STABLE + 1));
	CU_ASSERT_FALSE(minbft_budget_allows(other, STABLE + 1));
	other->streams[SELF].base = other->said;
	CU_ASSERT_TRUE(minbft_budget_allows(other, STABLE + 1));
	free(member);
	free(other);
}

static void
checkpoints_cover_the_members_of_earlier_views(void)
{
	struct minbft *r = ignored_open(1U | 1U << SELF);
	minbft_log_begin(r, &(struct start){.view = VIEW + 1, .from = VIEW});
	struct track tracks[] = {{.change = VIEW}, {0}, {.change = VIEW - 1}};
	CU_ASSERT_FALSE(minbft_log_covers_members(r, VIEW + 1, tracks));
	tracks[SELF].change = VIEW;
	CU_ASSERT_TRUE(minbft_log_covers_members(r, VIEW + 1, tracks));
	free(r);
}

/* One more VIEW-CHANGE of a replica that no checkpoint covers. */
static void
change_add(struct minbft *r, uint32_t who)
{
	static struct entry ring[MINBFT_SPARE];
	uint64_t counter = ++r->streams[who].at.counter;
	check(counter < MINBFT_SPARE);
	r->ring_size = MINBFT_SPARE;
	r->streams[who].ring = ring;
	ring[counter] = (struct entry){.sealed = true,
	    .said.header = {.type = MINBFT_VIEW_CHANGE, .view = counter, .seq = counter}};
	r->said.change = counter;
	minbft_budget_on_change(r);
}

static void
view_changes_slow_down(void)
{
	struct minbft *r = ignored_open(0);
	r->streams[SELF].at.counter = 0;
	for (; r->me.now_ns < 10000ULL * TIMEOUT_NS; r->me.now_ns += TIMEOUT_NS) {
		if (minbft_budget_allows_change(r))
			change_add(r, SELF);
	}
	/* 105 at once, and one for each doubling of the pause. */
	CU_ASSERT_EQUAL(r->said.change, 105 + 12);
	free(r);
}

static void
views_outlast_the_pause_of_a_peer(void)
{
	struct minbft *r = ignored_open(0);
	r->streams[SELF].at.counter = 0;
	for (uint32_t i = 0; i < 104 + 8; i++)
		change_add(r, 1);
	for (uint32_t i = 0; i < 20; i++) {
		r->me.now_ns += minbft_budget_wait_ns(r, minbft_budget_doublings(r));
		minbft_budget_on_change(r);
	}
	CU_ASSERT_EQUAL(
	    minbft_budget_wait_ns(r, minbft_budget_doublings(r)), TIMEOUT_NS << (8 + 3));
	r->streams[1].base = r->streams[1].at;
	minbft_budget_on_change(r);
	CU_ASSERT_EQUAL(minbft_budget_doublings(r), 0);
	free(r);
}

/* A liar says 144 old VIEW-CHANGEs at once. Then others end 30 views, each after one timeout. */
static void
feigned_pause_is_bounded(void)
{
	struct minbft *r = ignored_open(0);
	r->streams[SELF].at.counter = 0;
	for (uint32_t i = 0; i < 144; i++)
		change_add(r, 1);
	r->peers[1].patience = 0; /* this replica has left no view meanwhile */
	for (uint32_t i = 0; i < 30; i++) {
		r->me.now_ns += TIMEOUT_NS;
		minbft_budget_on_change(r);
	}
	CU_ASSERT_TRUE(minbft_budget_wait_ns(r, minbft_budget_doublings(r)) <= 64ULL * TIMEOUT_NS);
	free(r);
}

/* Likewise, but the first of those views serves for long. */
static void
calm_earns_no_patience(void)
{
	struct minbft *r = ignored_open(0);
	r->streams[SELF].at.counter = 0;
	for (uint32_t i = 0; i < 144; i++)
		change_add(r, 1);
	r->me.now_ns += 1000000ULL * TIMEOUT_NS;
	for (uint32_t i = 0; i < 30; i++) {
		r->me.now_ns += TIMEOUT_NS;
		minbft_budget_on_change(r);
	}
	CU_ASSERT_TRUE(minbft_budget_wait_ns(r, minbft_budget_doublings(r)) <= 64ULL * TIMEOUT_NS);
	free(r);
}

static const struct unit_story stories[] = {
    {"calm earns no patience", calm_earns_no_patience},
    {"a feigned pause is bounded", feigned_pause_is_bounded},
    {"votes only as a member", votes_only_as_a_member},
    {"checkpoints cover earlier members", checkpoints_cover_the_members_of_earlier_views},
    {"views outlast the pause of a peer", views_outlast_the_pause_of_a_peer},
    {"view changes slow down", view_changes_slow_down},
};

UNIT_MAIN("minbft budget", stories)
