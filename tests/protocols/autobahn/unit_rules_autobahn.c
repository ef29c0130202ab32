/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of Autobahn and its lanes, at one replica. Each story must fail without its rule. */
#include "autobahn_rig.h"

/* Begins view 3 of slot 1. The QC, if its view is not 0, is for 'x'. */
static void
new_view(uint64_t qc_view, const struct autobahn_report reports[Q])
{
	const struct qc_head head = {qc_view, 1, {'x'}, qc_view != 0 ? 0xe : 0};
	const struct draft timeout = {.type = AUTOBAHN_TIMEOUT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(*reports),
	    .view = 2,
	    .seq = 1};
	struct datum d = {0};
	struct autobahn_timeout *tc = (void *)(d.body + qc_size(&head));
	memcpy(d.body, &head, sizeof(head));
	for (uint32_t i = 0; i < Q; i++)
		tc[i] = (struct autobahn_timeout){
		    member_header(&r->me, (uint16_t)(i + 1), &timeout), reports[i], {0}};
	give(3,
	    (struct draft){.type = AUTOBAHN_NEW_VIEW,
		.body_size = qc_size(&head) + Q * (uint32_t)sizeof(*tc),
		.view = 3,
		.seq = 1,
		.body = d.body},
	    0);
}

/* ---- Agreement ----------------------------------------------------------------------------- */

static bool
only_x_follows(uint64_t qc_view, const struct autobahn_report reports[Q])
{
	new_view(qc_view, reports);
	bool refused = !prepare(3, tip(0, 'y'));
	boot(false);
	new_view(qc_view, reports);
	return refused && prepare(3, tip(0, 'x'));
}

static bool
fast_commit_outlasts_two_views(void)
{
	return only_x_follows(
	    0, (struct autobahn_report[]){{0, 1, {'x'}}, {0, 2, {'x'}}, {0, 2, {'y'}}});
}

static bool
certificate_wins_a_tie(void)
{
	return only_x_follows(
	    2, (struct autobahn_report[]){{2, 2, {'x'}}, {0, 2, {'y'}}, {0, 2, {'y'}}});
}

static bool
reported_certificate_is_shown(void)
{
	new_view(1, (struct autobahn_report[]){{2, 2, {'y'}}, {0}, {0}});
	return !prepare(3, tip(0, 'x'));
}

static bool
timeout_ends_voting(void)
{
	commit(2, tip(0, 'z'));
	time_pass(TIMEOUT_NS + 2000);
	return rig.sent[AUTOBAHN_TIMEOUT].header.view == 1 && !prepare(1, tip(0, 'x'));
}

static bool
vote_outlasts_a_power_cut(void)
{
	CU_ASSERT(prepare(1, tip(0, 'x')));
	power_cut();
	return !prepare(1, tip(0, 'y'));
}

static bool
no_vote_without_memory(void)
{
	boot(true);
	return !prepare(1, tip(0, 'x'));
}

static bool
future_time_is_refused(void)
{
	rig.time_us = HOUR_S * 1000000ULL;
	return !prepare(1, (struct lanes_tip){.timed = 1});
}

/* A slot fails. Returns for how many timeouts this replica then leaves an unproven tip out. */
static uint32_t
wary_timeouts(void)
{
	const struct datum *own = &rig.sent[AUTOBAHN_PREPARE];
	uint64_t slot = r->committed + 1;
	CU_ASSERT(prepare(slot, tip(0, 'x')));
	while (rig.sent[AUTOBAHN_TIMEOUT].header.seq != slot)
		time_pass(0);
	for (uint32_t count = 1;; count++) {
		commit(slot++, tip(0, 'x'));
		time_pass(TIMEOUT_NS);
		while (slot % N != 0)
			commit(slot++, tip(0, 'x'));
		bool optimistic = own->header.seq == slot;
		commit(slot++, tip(0, 'x'));
		if (optimistic)
			return count;
	}
}

static bool
optimism_backs_off(void)
{
	rig.interval = 1024;
	boot(false);
	batch(LIAR, 1, "-a");
	for (uint32_t i = 0; i < 8; i++)
		CU_ASSERT_EQUAL(wary_timeouts(), min_u32(1U << i, 64));
	time_pass(64ULL * TIMEOUT_NS);
	return wary_timeouts() == 1;
}

/* All are present, and the liar asks for the slots up to `floor`. */
static void
statuses_give(uint64_t floor)
{
	for (uint32_t i = 1; i < N; i++) {
		const struct autobahn_status status = {.floor = i == LIAR ? floor : 0};
		const struct draft draft = {
		    .type = AUTOBAHN_STATUS, .body_size = sizeof(status), .body = &status};
		give((uint16_t)i, draft, 0);
	}
}

/* Replica 1 is asked for each of its slots half a timeout later than this one. */
static void
leader_frame(void)
{
	rig.interval = 1024;
	boot(false);
	r->me.config.view_timeout_ns = 10ULL * TIMEOUT_NS; /* well above the slack for busy hosts */
	for (uint64_t slot = 1; slot <= 5ULL * N; slot++) {
		statuses_give(slot);
		time_pass(slot % N == 1 ? 5ULL * TIMEOUT_NS : 0);
		commit(slot, tip(0, 'x'));
	}
	time_pass(TIMEOUT_NS);
	CU_ASSERT(r->slow == replica_bit(1));
}

/* The others may each skip another correct leader. */
static bool
framed_leader_gets_a_later_view(void)
{
	const struct draft timeout = {.type = AUTOBAHN_TIMEOUT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(struct autobahn_report),
	    .view = 6ULL * N,
	    .seq = 5ULL * N + 1};
	leader_frame();
	for (uint32_t i = 1; i < N; i++)
		give((uint16_t)i, timeout, 0);
	CU_ASSERT_EQUAL(r->view, timeout.view + 1);
	return rig.sent[AUTOBAHN_TIMEOUT].header.view == timeout.view;
}

/* Only liars get their views, and commit cuts without the tip. */
static bool
starved_lane_suspends_verdicts(void)
{
	leader_frame();
	batch(2, 1, "-a");
	tip_give(1, LANES_VOTE, (struct lanes_tip){.position = 1, .lane = 2, .digest32 = {'a'}});
	for (uint32_t i = 0; i < 6; i++) {
		statuses_give(0);
		time_pass(5ULL * TIMEOUT_NS);
		commit(r->committed + 1, tip(0, 'x'));
	}
	return r->slow == 0;
}

/* The liar withdraws its vote between two ticks, just while this replica would propose. */
static bool
withdrawn_tip_is_not_overdue(void)
{
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	time_pass(3ULL * TIMEOUT_NS + TIMEOUT_NS / LANES_TICKS / 2);
	CU_ASSERT(lanes_are_starved(&r->lanes));
	tip_give(LIAR, LANES_VOTE, tip(1, 'x'));
	CU_ASSERT(r->lanes.pending == 0);
	batch(LIAR, 2, "ab");
	CU_ASSERT(r->lanes.pending != 0);
	return !lanes_are_starved(&r->lanes);
}

/* The liar's views are quick, and those of correct leaders need more time. */
static bool
starved_lane_raises_the_timeout(void)
{
	batch(2, 1, "-a");
	tip_give(1, LANES_VOTE, (struct lanes_tip){.position = 1, .lane = 2, .digest32 = {'a'}});
	for (uint32_t i = 0; i < 20; i++) {
		statuses_give(0);
		time_pass(TIMEOUT_NS / 2);
		commit(r->committed + 1, tip(0, 'x'));
	}
	return r->doublings > 0;
}

/* The cuts that were under way are older than the tip. */
static bool
outage_keeps_the_timeout(void)
{
	batch(2, 1, "-a");
	tip_give(1, LANES_VOTE, (struct lanes_tip){.position = 1, .lane = 2, .digest32 = {'a'}});
	time_pass(100ULL * TIMEOUT_NS);
	statuses_give(0);
	for (uint32_t i = 0; i < AUTOBAHN_PARALLEL; i++)
		commit(r->committed + 1, tip(0, 'x'));
	return r->doublings == 0;
}

/* The report may be a replay from long ago. */
static bool
slow_disk_gets_a_later_view(void)
{
	enum { FLAG_SLOW = 4 };
	const struct draft timeout = {.type = AUTOBAHN_TIMEOUT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(struct autobahn_report),
	    .view = N,
	    .seq = 1};
	give(1, (struct draft){.type = AUTOBAHN_HEARTBEAT, .view = FLAG_SLOW}, 0);
	CU_ASSERT(r->heartbeat.slow == replica_bit(1));
	for (uint32_t i = 1; i < N; i++)
		give((uint16_t)i, timeout, 0);
	CU_ASSERT_EQUAL(r->view, timeout.view + 1);
	return rig.sent[AUTOBAHN_TIMEOUT].header.view == timeout.view;
}

/* ---- Lanes --------------------------------------------------------------------------------- */

static bool
lacking_tip_needs_two_holders(void)
{
	(void)prepare(1, tip(1, 'a'));
	time_pass(TIMEOUT_NS / 8);
	tip_give(LIAR, LANES_HAVE, tip(1, 'a'));
	tip_give(LIAR, LANES_HAVE, tip(1, 'a'));
	tip_give(1, LANES_HAVE, tip(1, 'b'));
	const struct lanes_tip t = tip(1, 'a');
	give(1,
	    (struct draft){.type = AUTOBAHN_LANES + LANES_HAVE,
		.body_size = sizeof(t),
		.view = question_address(replica_bit(LIAR)),
		.seq = rig.sent[AUTOBAHN_LANES + LANES_POLL].header.seq,
		.body = &t},
	    0);
	bool waited = !has_voted(1, 'a');
	tip_give(2, LANES_HAVE, tip(1, 'a'));
	return waited && has_voted(1, 'a');
}

static bool
tip_needs_its_parent(void)
{
	batch(LIAR, 2, "Ab");
	batch(LIAR, 1, "-a");
	return !prepare(1, tip(2, 'b'));
}

static bool
both_branches_commit_in_turn(void)
{
	batch(LIAR, 1, "-a");
	batch(LIAR, 2, "ab");
	batch(LIAR, 3, "bc");
	commit(1, tip(2, 'B'));
	batch(LIAR, 2, "AB");
	/* The journal is rewritten while half of the rival branch is here. */
	rig.records_count = 0;
	for (uint64_t part = 0; autobahn_replica.restate(r, part, &out); part++)
		continue;
	rig.awaited = rig.records_count;
	power_cut();
	batch(LIAR, 1, "-A");
	commit(2, tip(3, 'c'));
	return strcmp(rig.log, "ABc") == 0;
}

static bool
older_tip_is_ignored(void)
{
	batch(LIAR, 1, "-a");
	batch(LIAR, 2, "ab");
	commit(2, tip(1, 'a'));
	commit(1, tip(2, 'b'));
	commit(3, tip(2, 'b'));
	return strcmp(rig.log, "ab") == 0 && r->lanes.end.height == 3;
}

static bool
promised_batch_outlasts_a_power_cut(void)
{
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_POLL, tip(1, 'a'));
	CU_ASSERT(rig.sent[AUTOBAHN_LANES + LANES_HAVE].header.size != 0);
	power_cut();
	give(1,
	    (struct draft){.type = AUTOBAHN_LANES + LANES_FETCH,
		.seq = (uint64_t)LIAR << LANES_FETCH_SHIFT | 1},
	    'a');
	return rig.sent[AUTOBAHN_LANES + LANES_BATCH].header.digest[0] == 'a';
}

static bool
flood_fills_one_window(void)
{
	for (uint32_t i = 0; i < 20 * ROOM; i++)
		batch(LIAR, 1 + i % ROOM, (char[]){(char)('a' + i / ROOM), (char)('a' + i / ROOM)});
	return r->lanes.cells_used == INTERVAL && prepare(1, tip(INTERVAL, 'a'));
}

static bool
proof_serves_one_slot(void)
{
	(void)prepare(1, tip(1, 'a'));
	time_pass(TIMEOUT_NS / 8);
	for (uint64_t slot = 1; slot <= LANES_POLLS; slot++)
		commit(slot, tip(0, 'x'));
	tip_give(LIAR, LANES_HAVE, tip(1, 'a'));
	tip_give(2, LANES_HAVE, tip(1, 'a'));
	return !prepare(1 + LANES_POLLS, tip(1, 'a'));
}

static bool
backup_has_voted_cuts(void)
{
	char names[ROOM] = "";
	batch(LIAR, 1, "-a");
	batch(LIAR, 2, "ab");
	batch(LIAR, 3, "bc");
	commit(2, tip(3, 'c'));
	commit(3, tip(4, 'd'));
	CU_ASSERT(prepare(1, tip(2, 'b')));
	power_cut();
	size_t size = autobahn_replica.size(&r->me.config);
	uint32_t sum = crc32c(r, size);
	for (struct delivery d = {.seq = 1}; autobahn_replica.accepted(r, &d); d.seq++)
		names[d.seq - 1] =
		    (char)((const struct message_header *)(const void *)d.batch)->seq;
	CU_ASSERT(rig.log[0] == 0 && crc32c(r, size) == sum);
	commit(1, tip(2, 'b'));
	return strcmp(names, "abc") == 0 && strcmp(rig.log, names) == 0;
}

/* An idle cut and a reset take a number each, and lanes take turns. */
static bool
backup_has_the_logs_order(void)
{
	const struct {
		uint64_t time_us;
		struct lanes_tip tips[3];
	} cut = {0, {{1ULL << LANES_ERA_SHIFT, 1, 0, 0, {0}}, {2, 2, 0, 0, {'y'}}, tip(3, 'c')}};
	const uint8_t *batches[ROOM] = {0};
	struct delivery d = {.seq = 1};
	batch(LIAR, 1, "-a");
	batch(LIAR, 2, "ab");
	batch(LIAR, 3, "bc");
	batch(2, 1, "-x");
	batch(2, 2, "xy");
	wish(1, 1);
	CU_ASSERT(prepare(1, tip(0, 'i')));
	give(2,
	    (struct draft){.type = AUTOBAHN_PREPARE,
		.body_size = sizeof(cut),
		.view = 2,
		.seq = 2,
		.body = &cut},
	    'z');
	for (; autobahn_replica.accepted(r, &d); d.seq++)
		batches[d.seq] = d.batch;
	CU_ASSERT_EQUAL(d.seq, 8);
	commit(1, tip(0, 'i'));
	lanes_order(&r->lanes, (struct lanes_cut){(const void *)&cut, sizeof(cut)});
	for (d.seq = 1; autobahn_replica.accepted(r, &d); d.seq++)
		CU_ASSERT(batches[d.seq] == d.batch);
	return d.seq == 8 && r->lanes.end.seq == 7;
}

/* Since the last call. */
static bool
has_sent_wish(uint16_t author)
{
	struct message_header *h = &rig.sent[AUTOBAHN_LANES + LANES_BATCH].header;
	bool sent = h->sender == author && h->seq == 1ULL << LANES_ERA_SHIFT;
	h->seq = 0;
	return sent;
}

/* The author falls silent, and the other holder may have restarted. */
static bool
reset_comes_with_its_wish(void)
{
	wish(LIAR, 1);
	tip_give(1, LANES_VOTE, (struct lanes_tip){.lane = LIAR, .resets = 1});
	CU_ASSERT(has_sent_wish(LIAR));
	time_pass(TIMEOUT_NS / 2);
	CU_ASSERT(has_sent_wish(LIAR));
	for (uint64_t slot = 1; slot < N; slot++)
		commit(slot, tip(0, 'x'));
	return rig.sent[AUTOBAHN_PREPARE].header.seq == N && has_sent_wish(LIAR);
}

static bool
reset_needs_the_author(void)
{
	for (uint32_t i = 1; i < N; i++)
		tip_give((uint16_t)i, LANES_VOTE, (struct lanes_tip){.lane = LIAR, .resets = 1});
	wish(LIAR, 2);
	CU_ASSERT(r->lanes.pending == 0);
	bool waited = !prepare(1, tip(1ULL << LANES_ERA_SHIFT, 'x'));
	wish(LIAR, 1);
	return waited && has_voted(1, 'x');
}

static bool
forked_lane_is_reset(void)
{
	const struct lanes_tip *vote = (const void *)rig.sent[AUTOBAHN_LANES + LANES_VOTE].body;
	batch(0, 1, "-a");
	tip_give(1, LANES_VOTE, (struct lanes_tip){.position = 1, .digest32 = {'A'}});
	time_pass(2ULL * TIMEOUT_NS);
	if (has_sent_wish(0))
		wish(0, 1);
	bool asked = vote->resets != 0;
	commit(1, (struct lanes_tip){.position = 1ULL << LANES_ERA_SHIFT});
	return asked && r->lanes.cells_used == 0 && r->lanes.of[0].resetters == 0;
}

static bool
later_slot_hides_no_tip(void)
{
	const struct {
		uint64_t time_us;
		struct lanes_tip tip;
	} cut = {0, tip(INT64_MAX, 'z')};
	const struct datum *own = &rig.sent[AUTOBAHN_PREPARE];
	give(LIAR,
	    (struct draft){.type = AUTOBAHN_PREPARE,
		.body_size = sizeof(cut),
		.view = N + LIAR,
		.seq = N + LIAR,
		.body = &cut},
	    'z');
	CU_ASSERT(r->lanes.of[LIAR].proposed == INT64_MAX);
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	for (uint64_t slot = 1; slot < N; slot++)
		commit(slot, tip(0, 'x'));
	return own->header.seq == N && parsed(own).body_size == lanes_cut_size(1);
}

/* The others may have got a cut without that tip. */
static bool
earlier_slot_hides_no_tip(void)
{
	const struct autobahn_status status = {.floor = N};
	const struct draft draft = {
	    .type = AUTOBAHN_STATUS, .body_size = sizeof(status), .seq = 1, .body = &status};
	const struct datum *own = &rig.sent[AUTOBAHN_PREPARE];
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	for (uint64_t slot = 1; slot < LIAR; slot++)
		commit(slot, tip(0, 'x'));
	CU_ASSERT(prepare(LIAR, tip(1, 'a')));
	give(LIAR, draft, 0);
	CU_ASSERT_EQUAL(own->header.seq, N);
	return own->header.seq == N && parsed(own).body_size == lanes_cut_size(1);
}

static bool
vote_on_a_longer_branch_voids_a_proof(void)
{
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	CU_ASSERT(r->lanes.of[LIAR].proven == 1);
	tip_give(1, LANES_VOTE, tip(2, 'B'));
	time_pass(3ULL * TIMEOUT_NS);
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	return r->lanes.of[LIAR].proven == 0 && r->lanes.pending == 0;
}

static bool
rumours_reset_no_idle_lane(void)
{
	for (uint32_t i = 0; i < LANES_TICKS + 4; i++) {
		tip_give(LIAR, LANES_VOTE, (struct lanes_tip){.position = ROOM, .digest32 = {'z'}});
		time_pass(TIMEOUT_NS / LANES_TICKS);
	}
	batch(0, 1, "-a");
	time_pass(TIMEOUT_NS / 4);
	return !has_sent_wish(0);
}

static bool
batch_outweighs_its_authors_earlier_vote(void)
{
	tip_give(LIAR, LANES_VOTE, tip(1, 'x'));
	batch(LIAR, 1, "-a");
	tip_give(1, LANES_VOTE, tip(1, 'a'));
	return r->lanes.of[LIAR].proven == 1;
}

/* Long before a view timeout, even though a liar keeps execution going with old cuts. */
static bool
state_is_fetched_early(void)
{
	for (uint32_t i = 1; i < N; i++)
		give((uint16_t)i, (struct draft){.type = BFT_CHECKPOINT, .seq = 8ULL * INTERVAL},
		    's');
	CU_ASSERT(checkpoints_behind(&r->checkpoints) && !r->checkpoints.moving);
	for (uint64_t slot = 1; slot < INTERVAL - 1 && !r->checkpoints.moving; slot++) {
		commit(slot, tip(0, 'x'));
		step((struct event){
		    .type = EVENT_EXECUTED, .executed = {.seq = slot, .last = true}});
		time_pass(TIMEOUT_NS / LANES_TICKS);
	}
	return r->checkpoints.moving && r->lanes.executed.seq > 1;
}

static bool
holds(bool (*story)(void), unsigned mutant)
{
	memset(&rig, 0, sizeof(rig));
	rig.interval = INTERVAL;
	bft_mutant = mutant;
	boot(false);
	return story();
}

#define RULE_TELL(story, mutant) CU_ASSERT(holds(story, BFT_RIGHT) && !holds(story, mutant))

static void
agreement(void)
{
	RULE_TELL(fast_commit_outlasts_two_views, AUTOBAHN_VOTES_IGNORED);
	RULE_TELL(fast_commit_outlasts_two_views, AUTOBAHN_VOTES_BY_VIEW);
	RULE_TELL(certificate_wins_a_tie, AUTOBAHN_TIE_TO_VOTES);
	RULE_TELL(certificate_wins_a_tie, AUTOBAHN_QC_IGNORED);
	RULE_TELL(timeout_ends_voting, AUTOBAHN_VOTES_LATE);
	RULE_TELL(vote_outlasts_a_power_cut, AUTOBAHN_VOTE_FORGOTTEN);
	RULE_TELL(no_vote_without_memory, AUTOBAHN_AMNESIA);
	RULE_TELL(future_time_is_refused, BFT_TIME_AHEAD);
	CU_ASSERT(holds(optimism_backs_off, BFT_RIGHT));
	CU_ASSERT(holds(framed_leader_gets_a_later_view, BFT_RIGHT));
	CU_ASSERT(holds(starved_lane_suspends_verdicts, BFT_RIGHT));
	CU_ASSERT(holds(withdrawn_tip_is_not_overdue, BFT_RIGHT));
	CU_ASSERT(holds(starved_lane_raises_the_timeout, BFT_RIGHT));
	CU_ASSERT(holds(outage_keeps_the_timeout, BFT_RIGHT));
	CU_ASSERT(holds(slow_disk_gets_a_later_view, BFT_RIGHT));
	CU_ASSERT(holds(reported_certificate_is_shown, BFT_RIGHT));
}

static void
lanes(void)
{
	RULE_TELL(lacking_tip_needs_two_holders, AUTOBAHN_VOTES_BLINDLY);
	RULE_TELL(lacking_tip_needs_two_holders, LANES_PROOF_SHORT);
	RULE_TELL(tip_needs_its_parent, LANES_UNLINKED);
	RULE_TELL(both_branches_commit_in_turn, LANES_LOCAL_BRANCH);
	RULE_TELL(older_tip_is_ignored, LANES_OLD_TIP);
	RULE_TELL(promised_batch_outlasts_a_power_cut, LANES_UNSAVED);
	RULE_TELL(forked_lane_is_reset, LANES_NO_RESET);
	CU_ASSERT(holds(flood_fills_one_window, BFT_RIGHT));
	CU_ASSERT(holds(later_slot_hides_no_tip, BFT_RIGHT));
	RULE_TELL(earlier_slot_hides_no_tip, AUTOBAHN_OMITS_TIPS);
	CU_ASSERT(holds(vote_on_a_longer_branch_voids_a_proof, BFT_RIGHT));
	CU_ASSERT(holds(rumours_reset_no_idle_lane, BFT_RIGHT));
	CU_ASSERT(holds(batch_outweighs_its_authors_earlier_vote, BFT_RIGHT));
	CU_ASSERT(holds(proof_serves_one_slot, BFT_RIGHT));
	CU_ASSERT(holds(backup_has_voted_cuts, BFT_RIGHT));
	CU_ASSERT(holds(backup_has_the_logs_order, BFT_RIGHT));
	CU_ASSERT(holds(reset_comes_with_its_wish, BFT_RIGHT));
	CU_ASSERT(holds(state_is_fetched_early, BFT_RIGHT));
	CU_ASSERT(holds(reset_needs_the_author, BFT_RIGHT));
}

static struct keep_progress progress;

static struct keep_progress
progress_tell(const void *keeper)
{
	(void)keeper;
	return progress;
}

/* A power cut would keep the recovery's end, and lose the slots that a former life voted in. */
static void
recovery_awaits_its_snapshot(void)
{
	bft_mutant = BFT_RIGHT;
	rig = (struct rig){.now_ns = 1, .interval = INTERVAL};
	boot(true);
	time_pass(0);
	r->floor = r->lanes.end.height = AUTOBAHN_OPEN;
	progress.durable = 0;
	out.progress = progress_tell;
	autobahn_recover(r, &out);
	CU_ASSERT_TRUE(r->recovering);
	progress.durable = 1;
	r->tick = r->peers[1].tick = 1001;
	autobahn_recover(r, &out);
	CU_ASSERT_TRUE(r->tick >= r->peers[1].tick); /* or its silence would go unnoticed */
	CU_ASSERT_FALSE(r->recovering);
	out.progress = NULL;
}

/* A liar may reset its lane until a position needs all 64 bits. */
static void
batches_of_every_era_are_fetched(void)
{
	const struct message_header *fetch = &rig.sent[AUTOBAHN_LANES + LANES_FETCH].header;
	bft_mutant = BFT_RIGHT;
	for (uint32_t bit = LANES_ERA_SHIFT; bit < 64; bit++) {
		uint64_t position = (1ULL << bit) + 1;
		rig = (struct rig){.now_ns = 1, .interval = INTERVAL};
		boot(false);
		struct data_lane *lane = &r->lanes.of[LIAR];
		lane->cursor = lane->head = lane->proven = position - 1;
		commit(1, tip(position, 'a'));
		time_pass(TIMEOUT_NS / 2);
		struct draft copy = {.type = fetch->type, .seq = fetch->seq};
		CU_ASSERT_FATAL(fetch->size != 0);
		batch(LIAR, position, (char[]){0, 'a'});
		give(1, copy, 'a');
		CU_ASSERT_EQUAL(rig.sent[AUTOBAHN_LANES + LANES_BATCH].header.seq, position);
	}
}

/* A former life's vote comes just before the tick that voids its sender and forgets the vote. */
static void
voided_voter_causes_a_reset(void)
{
	bft_mutant = BFT_RIGHT;
	rig = (struct rig){.now_ns = 1, .interval = INTERVAL};
	boot(false);
	batch(0, 1, "-a");
	while (r->lanes.of[0].stuck_ticks < 2 * LANES_TICKS - 2)
		time_pass(0);
	tip_give(1, LANES_VOTE, (struct lanes_tip){.position = 3, .digest32 = {'C'}});
	time_pass(TIMEOUT_NS / 4);
	CU_ASSERT(r->lanes.of[0].voided != 0 && has_sent_wish(0));
}

/* A power cut would restore the vote, but not a batch beyond the old state's window. */
static void
vote_awaits_the_fetched_snapshot(void)
{
	static const uint8_t digest32[32];
	bft_mutant = BFT_RIGHT;
	rig = (struct rig){.now_ns = 1, .interval = INTERVAL};
	boot(false);
	time_pass(0);
	r->me.config.durable = true;
	progress.durable = 0;
	out.progress = progress_tell;
	lanes_on_state(&r->lanes, &(struct moved){.state_digest32 = digest32});
	batch(LIAR, 1, "-a");
	(void)prepare(1, tip(1, 'a'));
	time_pass(TIMEOUT_NS / 8);
	CU_ASSERT_FALSE(has_voted(1, 'a'));
	progress.durable = 1;
	time_pass(TIMEOUT_NS / 8);
	CU_ASSERT_TRUE(has_voted(1, 'a'));
	out.progress = NULL;
}

static const struct unit_story stories[] = {
    {"a vote awaits the fetched snapshot", vote_awaits_the_fetched_snapshot},
    {"a voided voter causes a reset", voided_voter_causes_a_reset},
    {"batches of every era are fetched", batches_of_every_era_are_fetched},
    {"a recovery awaits its snapshot", recovery_awaits_its_snapshot},
    {"the rules of agreement", agreement},
    {"the rules of lanes", lanes},
};

UNIT_MAIN("rules_autobahn", stories)
