/* SPDX-License-Identifier: Apache-2.0 */
/* HotStuff through hundreds of views without a commit. */
#include "protocols/bft/chain/replica.h"
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/pbft/outage_rig.h"

static struct chain *
machine(const struct sim *sim, uint32_t node)
{
	return node_machine(&sim->nodes[node], 0);
}

enum { OUTAGE_VIEWS = 480 }; /* more than the tree has places, and than twice the spare heights */

static bool
batch_is_unstable(struct sim *sim)
{
	const struct chain *r = machine(sim, 1);
	return r->asked > r->executed / K * K;
}

/* Also keeps the timeouts from doubling, which would only add idle ticks. */
static bool
outage_is_over(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		machine(sim, i)->backoff.doublings = 0;
	return machine(sim, 1)->view > OUTAGE_VIEWS;
}

/* The journal is restated from the tree. */
static bool
tree_judge(struct sim *sim)
{
	const struct chain *r = machine(sim, 1);
	uint64_t batches = 0;
	for (uint64_t height = r->checkpoints.stable + 1; height <= r->executed; height++) {
		if (chain_at(r, height) == NULL)
			sim_fail(sim, "an executed block above the stable checkpoint is gone");
	}
	for (uint32_t i = 0; i < r->tree.places_count; i++)
		batches += r->tree.blocks[i].batch_size > 0 && !r->tree.blocks[i].committed;
	if (batches > 2 * K)
		sim_fail(sim, "abandoned batches pile up");
	struct replica *replica = sim->nodes[1].replica;
	struct restating_size size = restating_measure(replica->shard);
	if (restating_space(&size, replica->archive.retention.config.block_size) >
	    journal_size(replica->archive.journal) / PLAN_JOURNAL_INTERVALS * PLAN_LOG_INTERVALS)
		sim_fail(sim, "a restatement of the tree exceeds its share of the journal");
	return true;
}

static void
outage(uint64_t senders)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .journal_roomy = senders != REPLICAS, /* or checkpoints cost further views */
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = batch_is_unstable},
			{.after = 1, .when = outage_is_over},
			{.after = 2, .when = tree_judge, POWER_CUT(REPLICAS, MS)},
			{.type = HOTSTUFF_PROPOSAL,
			    .from = senders,
			    .after = 1,
			    .until = 2,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		outage_tell(&s, 1);
	}
}

static void
abandoned_blocks_are_few_and_evict_no_executed_one(void)
{
	outage(REPLICAS);
}

static void
heights_last_while_every_second_view_fails(void)
{
	outage(R(0) | R(2));
}

/* ---- A QC that turns up when its voters have dropped the block ------------------------------- */

enum { HIDDEN_VIEW = 8 }; /* replica 0 leads it, and replica 1 collects its votes */

static uint64_t outage_view; /* the last view whose proposal is lost */

static bool
is_later(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->view > HIDDEN_VIEW && h->view <= outage_view;
}

/* Replica 0 loses its own copy of the vote, so that TIMEOUTs do not make the QC. */
static bool
one_has_voted_anew(struct sim *sim)
{
	if (machine(sim, 0)->votes[0].head.view == HIDDEN_VIEW)
		machine(sim, 0)->votes[0] = (struct signed_vote){0};
	return machine(sim, 2)->votes[2].head.view > HIDDEN_VIEW;
}

static bool
block_is_dropped(struct sim *sim)
{
	const struct qc_head *hidden = &machine(sim, 1)->high.head;
	bool dropped = hidden->view == HIDDEN_VIEW;
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		machine(sim, i)->backoff.doublings = 0;
		dropped &= i == 1 || tree_find(&machine(sim, i)->tree, hidden->digest32) == NULL;
	}
	outage_view = dropped ? machine(sim, 2)->view + 1 : outage_view;
	return dropped;
}

/* Replica 1 has given the QC up, and is one view ahead by a TC that it alone has. */
static bool
is_ahead_on_disk(struct sim *sim)
{
	const struct chain *r = machine(sim, 1);
	return r->high.head.view < HIDDEN_VIEW && r->given_up > machine(sim, 2)->view &&
	       sim->now_ns >= r->repeat_ns + MS;
}

/*
 * Nobody lies. Replica 1 is cut off, and only then gets the last vote. Each of the others stores
 * its own proposals until the block is evicted. Then one of them crashes, and replica 1 is needed.
 */
static void
late_qc(bool collector_has_block, bool collector_restarts)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .lost = R(3),
		    .views_max = 4,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = one_has_voted_anew},
			{.after = 1, .when = block_is_dropped, CRASH_FOR_GOOD(R(3))},
			{.type = HOTSTUFF_PROPOSAL,
			    .to = R(1),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .act = collector_has_block ? SCENARIO_HOLD : SCENARIO_DROP,
			    .amount = 1},
			{.type = HOTSTUFF_VOTE,
			    .from = R(0),
			    .to = R(1),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .until = 1,
			    .act = SCENARIO_HOLD,
			    .amount = 1},
			{.type = HOTSTUFF_TIMEOUT, .to = R(1), .until = 1, .act = SCENARIO_DROP},
			{.to = R(1), .like = is_later, .until = 1, .act = SCENARIO_DROP},
			{.type = HOTSTUFF_PROPOSAL, .like = is_later, .act = SCENARIO_DROP},
			{.from = R(1), .after = 1, .until = 2, .act = SCENARIO_DROP},
			{.to = R(1), .after = 1, .until = 2, .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		if (collector_restarts) {
			s.rules[7].until = 11;
			s.rules[10] = (struct scenario_rule){
			    .after = 2, .when = is_ahead_on_disk, POWER_CUT(R(1), MS)};
		}
		outage_view = UINT64_MAX;
		outage_tell(&s, 1);
	}
}

static void
late_qc_of_a_lost_block_is_given_up(void)
{
	late_qc(false, false);
}

static void
late_qc_is_taken_with_its_block(void)
{
	late_qc(true, false);
}

static void
late_qc_stays_given_up_after_a_restart(void)
{
	late_qc(false, true);
}

/* ---- A false vote in the TIMEOUT that makes a replica give its highest QC up ------------------
 */

static struct qc_kept hidden_qc;

/* Replica 0 lies: it makes the QC with a vote that nobody sees, and shows it to replica 1 alone. */
static bool
qc_is_shown_to_one(struct sim *sim)
{
	struct signed_vote votes[BFT_REPLICAS_MAX] = {0};
	struct chain *liar = machine(sim, 0);
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		votes[i] = machine(sim, i)->votes[i];
	if (votes[0].head.view != HIDDEN_VIEW ||
	    !qc_assemble(&liar->me, votes, &votes[0].head, &hidden_qc))
		return false;
	liar->votes[0] = (struct signed_vote){0};
	memset(liar->voted32, 0, sizeof(liar->voted32));
	machine(sim, 1)->high = hidden_qc;
	machine(sim, 1)->view = HIDDEN_VIEW + 1;
	return true;
}

static bool
hidden_qc_is_old(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		machine(sim, i)->backoff.doublings = 0;
	return machine(sim, 0)->view > hidden_qc.head.view + CHAIN_VIEWS_KEPT;
}

static void
vote_falsify(struct scenario_letter *l)
{
	struct timeout_head head;
	memcpy(&head, l->letter->body, sizeof(head));
	head.vote = hidden_qc.head;
	head.vote.signers = R(0);
	memset(head.vote_signature64, 1, sizeof(head.vote_signature64));
	memcpy(l->letter->body, &head, sizeof(head));
}

static bool
is_no_fetch(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != HOTSTUFF_FETCH && h->type != HOTSTUFF_BLOCK;
}

static bool
hidden_block_is_fetched(struct sim *sim)
{
	return tree_find(&machine(sim, 1)->tree, hidden_qc.head.digest32) != NULL;
}

static bool
hidden_qc_is_highest(struct sim *sim)
{
	return machine(sim, 1)->high.head.view == HIDDEN_VIEW;
}

/* The two true votes come last. A QC of all three would void whatever replica 1 sends. */
static void
false_vote_is_refused_below_an_old_qc(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .faulty = R(0),
		    .lost = R(0),
		    .views_max = 4,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = qc_is_shown_to_one},
			{.after = 1, .when = hidden_qc_is_old},
			{.type = HOTSTUFF_TIMEOUT,
			    .from = R(0),
			    .to = R(1),
			    .after = 2,
			    .act = SCENARIO_MUTATE,
			    .mutate = vote_falsify},
			{.after = 3, .when = hidden_block_is_fetched},
			{.after = 4, .when = hidden_qc_is_highest, CRASH_FOR_GOOD(R(0))},
			{.type = HOTSTUFF_VOTE,
			    .from = R(2) | R(3),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .until = 4,
			    .act = SCENARIO_HOLD,
			    .amount = 4},
			{.from = R(0),
			    .to = R(1),
			    .view = SCENARIO_IS(HIDDEN_VIEW),
			    .until = 1,
			    .act = SCENARIO_DROP},
			{.type = HOTSTUFF_PROPOSAL, .after = 1, .until = 5, .act = SCENARIO_DROP},
			{.from = R(0), .to = R(1), .after = 1, .until = 3, .act = SCENARIO_DROP},
			{.type = HOTSTUFF_FETCH, .from = R(1), .until = 3, .act = SCENARIO_DROP},
			{.from = R(1),
			    .like = is_no_fetch,
			    .after = 1,
			    .until = 5,
			    .act = SCENARIO_DROP},
			{.from = R(2) | R(3),
			    .to = R(1),
			    .like = is_no_fetch,
			    .after = 1,
			    .until = 5,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		outage_tell(&s, 1);
	}
}

/* ---- A liar withholds the QCs of two branches ------------------------------------------------ */

/* Blocks of replica 0, after failed views. The third extends the first; the second is beside them.
 */
enum { FIRST, SECOND, THIRD, WITHHELD_COUNT, WITHHELD_APART = 4 };

enum withholding {
	SHOWN_TO_ALL,	  /* the third QC, when the first block is gone */
	SHOWN_TO_LAGGARD, /* the same, to replica 1, which is too far behind to find it old */
	SHOWN_TO_VOTER,	  /* replica 1 alone votes for the third block, then sees the second QC */
};

static enum withholding withholding;
static struct qc_kept withheld[WITHHELD_COUNT];
static struct qc_kept public_qc;

static uint64_t
withheld_view(uint32_t index)
{
	return HIDDEN_VIEW + WITHHELD_APART * (index + 1);
}

/* Replica 0 completes the QC with a vote that nobody else sees. */
static void
qc_withhold(struct sim *sim, uint32_t index, uint64_t view)
{
	struct signed_vote votes[BFT_REPLICAS_MAX] = {0};
	struct chain *liar = machine(sim, 0);
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		votes[i] = machine(sim, i)->votes[i];
	if (votes[0].head.view != view ||
	    !qc_assemble(&liar->me, votes, &votes[0].head, &withheld[index]))
		return;
	liar->votes[0] = (struct signed_vote){0};
	memset(liar->voted32, 0, sizeof(liar->voted32));
}

static void
first_qc_disown(struct chain *liar)
{
	liar->high = public_qc;
	liar->locked = (struct qc_head){0};
	for (uint32_t i = 0; i < liar->tree.places_count; i++)
		liar->tree.blocks[i].certified &= liar->tree.blocks[i].view < HIDDEN_VIEW;
}

static const struct qc_kept *
last_qc(void)
{
	return &withheld[withholding == SHOWN_TO_VOTER ? SECOND : THIRD];
}

/* The block that the liar will not send. */
static const struct qc_head *
lost_block(void)
{
	return &withheld[withholding == SHOWN_TO_VOTER ? SECOND : FIRST].head;
}

/* Plays the liar. True once no correct replica has the lost block. */
static bool
qcs_are_withheld(struct sim *sim)
{
	struct chain *liar = machine(sim, 0);
	uint64_t third = withheld_view(THIRD);
	for (uint32_t i = 0; i < WITHHELD_COUNT; i++)
		qc_withhold(sim, i, withheld_view(i));
	if (liar->given_up == third - 1 && liar->high.head.view < HIDDEN_VIEW) {
		public_qc = liar->high;
		liar->high = withheld[FIRST];
	}
	if (withholding == SHOWN_TO_VOTER && machine(sim, 1)->voted == third)
		first_qc_disown(liar);
	if (withheld[THIRD].head.view != 0) {
		liar->high = withheld[SECOND];
		memcpy(liar->candidate32, withheld[THIRD].head.digest32, 32); /* keeps the block */
	}
	bool gone = liar->view > third;
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		machine(sim, i)->backoff.doublings = 0;
		gone &= i == 0 || tree_find(&machine(sim, i)->tree, lost_block()->digest32) == NULL;
	}
	return gone;
}

static bool
is_withheld(struct sim *sim, const struct message_header *h, uint16_t to)
{
	uint64_t third = withheld_view(THIRD);
	bool fetches = h->type == HOTSTUFF_FETCH || h->type == HOTSTUFF_BLOCK;
	uint64_t cut_view = withholding == SHOWN_TO_VOTER ? third : HIDDEN_VIEW;
	bool cut = withholding != SHOWN_TO_ALL && machine(sim, 1)->view >= cut_view &&
		   (h->sender == 1 || to == 1);
	if (h->type == MESSAGE_REQUEST)
		return false;
	if (h->type == HOTSTUFF_BLOCK && digest_equal(h->digest, lost_block()->digest32))
		return machine(sim, 2)->view > third + WITHHELD_APART;
	if (h->type == HOTSTUFF_PROPOSAL && h->view == third && withholding == SHOWN_TO_VOTER)
		return to != 1;
	if (h->type == HOTSTUFF_PROPOSAL && h->view >= HIDDEN_VIEW)
		return to == 1 || h->view == HIDDEN_VIEW || h->view > third || h->sender != 0;
	if (h->type == HOTSTUFF_VOTE && h->view >= HIDDEN_VIEW)
		return true;
	if (h->sender == 0 && h->type == HOTSTUFF_CERTIFICATE && h->seq >= HIDDEN_VIEW &&
	    withholding == SHOWN_TO_VOTER)
		return true;
	return cut && !fetches;
}

static void
qc_show(struct scenario_letter *l, const struct qc_kept *qc)
{
	const struct certificate_head head = {.high = qc->head};
	l->letter->header->type = HOTSTUFF_CERTIFICATE;
	memcpy(l->letter->body, &head, sizeof(head));
	l->letter->body_size =
	    (uint32_t)(qc_write(qc, l->letter->body + sizeof(head)) - l->letter->body);
}

static void
last_qc_show(struct scenario_letter *l)
{
	qc_show(l, last_qc());
}

enum { SHOWINGS = 8 }; /* a millisecond apart, so that blocks can be fetched in between */

static uint64_t shown_ns;
static uint32_t shown_count;

static bool
shows_again(struct sim *sim)
{
	if (sim->now_ns < shown_ns + MS)
		return false;
	shown_ns = sim->now_ns;
	shown_count++;
	return true;
}

static bool
has_shown_enough(struct sim *sim)
{
	(void)sim;
	return shown_count == SHOWINGS;
}

static void
qcs_withhold(enum withholding how)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 3000 * MS,
		    .faulty = R(0),
		    .lost = R(0),
		    .views_max = 4,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = qcs_are_withheld},
			{.after = 1,
			    .when = shows_again,
			    .times = SHOWINGS,
			    .act = SCENARIO_FORGE,
			    .mutate = last_qc_show,
			    .fault = {.from = R(0),
				.to = how == SHOWN_TO_ALL ? REPLICAS & ~R(0) : R(1)}},
			{.after = 2, .when = has_shown_enough, CRASH_FOR_GOOD(R(0))},
			{.from = REPLICAS,
			    .to = REPLICAS,
			    .like = is_withheld,
			    .until = 3,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		withholding = how;
		shown_ns = 0;
		shown_count = 0;
		memset(withheld, 0, sizeof(withheld));
		outage_tell(&s, 1);
	}
}

static void
late_qc_without_ancestors_is_refused(void)
{
	qcs_withhold(SHOWN_TO_ALL);
}

static void
laggard_gives_up_a_qc_without_ancestors(void)
{
	qcs_withhold(SHOWN_TO_LAGGARD);
}

static void
voter_returns_to_a_qc_that_it_alone_knows(void)
{
	qcs_withhold(SHOWN_TO_VOTER);
}

/* ---- A replica recovers with a withheld QC --------------------------------------------------- */

/* Of seven replicas. Replica 0 leads both views, and VOTERS are one short of a quorum. */
enum { RECOVERY_VIEW = 14, LOST_VIEW = 21, SEVEN = 0x7f, VOTERS = 0x3c };

static bool
views_fail(struct sim *sim)
{
	return machine(sim, 2)->view > HIDDEN_VIEW;
}

static bool
first_qc_is_withheld(struct sim *sim)
{
	if (machine(sim, 0)->view == RECOVERY_VIEW)
		qc_withhold(sim, FIRST, RECOVERY_VIEW);
	return withheld[FIRST].head.view != 0;
}

static bool
second_qc_is_withheld(struct sim *sim)
{
	qc_withhold(sim, SECOND, LOST_VIEW);
	return withheld[SECOND].head.view != 0 && machine(sim, 6)->locked.view == RECOVERY_VIEW;
}

static void
withheld_qc_show(struct scenario_letter *l)
{
	qc_show(l, &withheld[withheld[SECOND].head.view != 0 ? SECOND : FIRST]);
}

static bool
second_block_is_dropped(struct sim *sim)
{
	bool dropped = machine(sim, 6)->high.head.view == LOST_VIEW;
	for (uint32_t i = 1; i < sim->replicas_count; i++)
		dropped &=
		    tree_find(&machine(sim, i)->tree, withheld[SECOND].head.digest32) == NULL;
	return dropped;
}

static bool
is_lost_around_recovery(struct sim *sim, const struct message_header *h, uint16_t to)
{
	machine(sim, to == 6 ? 0 : to)->backoff.doublings = 0;
	if (h->type == HOTSTUFF_PROPOSAL && h->view == RECOVERY_VIEW)
		return to == 1;
	if (h->type == HOTSTUFF_PROPOSAL && h->view >= HIDDEN_VIEW)
		return (R(to) & VOTERS) == 0 ||
		       (h->view != LOST_VIEW && (R(h->sender) & VOTERS) == 0);
	if (h->type == HOTSTUFF_VOTE)
		return h->view >= HIDDEN_VIEW;
	return withheld[FIRST].head.view != 0 && (h->sender == 6 || to == 6);
}

static bool
compaction_request(struct sim *sim)
{
	struct retention *retention = &sim->nodes[6].replica->archive.retention;
	if (machine(sim, 6)->high.head.view != LOST_VIEW)
		return false;
	retention->requested = true;
	retention->counters.compactions = 0;
	return true;
}

static bool
is_compacted(struct sim *sim)
{
	return sim->nodes[6].replica->archive.retention.counters.compactions > 0;
}

static bool
is_back(struct sim *sim)
{
	return sim->nodes[6].up && second_block_is_dropped(sim);
}

/*
 * Replica 6 recovers with a QC that only the liar knows, and is locked on it. It then takes a
 * higher one, whose block gets lost. When f replicas have crashed, the others need its TIMEOUTs.
 */
static void
recovered_replica_returns_to_its_lock(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .faults = 2,
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 2000 * MS,
		    .faulty = R(0),
		    .lost = R(0) | R(1),
		    .views_max = 8,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = views_fail,
			    .act = SCENARIO_FAULT,
			    .fault = {.kind = FAULT_AMNESIA, .from = R(6), .end_ns = MS}},
			{.when = first_qc_is_withheld,
			    .act = SCENARIO_FORGE,
			    .mutate = withheld_qc_show,
			    .fault = {.from = R(0), .to = R(6)}},
			{.after = 2,
			    .when = second_qc_is_withheld,
			    .act = SCENARIO_FORGE,
			    .mutate = withheld_qc_show,
			    .fault = {.from = R(0), .to = R(6)}},
			{.after = 3, .when = is_back, CRASH_FOR_GOOD(R(0) | R(1))},
			{.from = SEVEN,
			    .to = SEVEN,
			    .like = is_lost_around_recovery,
			    .until = 4,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		/* HotStuff-2 also has to find the QC in a compacted journal. */
		if (i == 1) {
			s.rules[6] = (struct scenario_rule){.after = 3, .when = compaction_request};
			s.rules[7] = (struct scenario_rule){
			    .after = 7, .when = is_compacted, POWER_CUT(R(6), MS)};
		}
		memset(withheld, 0, sizeof(withheld));
		outage_tell(&s, 1);
	}
}

/* No checkpoint above K becomes stable, so the heights are used up before FILLING_VIEW. */
enum { FILLING_VIEW = 161, FILLER_VIEW = 203 };

static bool
fillers_fail(struct sim *sim)
{
	return machine(sim, 2)->view > FILLING_VIEW;
}

static bool
filler_qc_is_withheld(struct sim *sim)
{
	if (machine(sim, 0)->view == FILLER_VIEW)
		qc_withhold(sim, FIRST, FILLER_VIEW);
	return withheld[FIRST].head.view != 0 &&
	       withheld[FIRST].head.height == machine(sim, 6)->committed;
}

static bool
filler_is_dropped(struct sim *sim)
{
	bool dropped = machine(sim, 6)->high.head.view == FILLER_VIEW;
	for (uint32_t i = 1; i < sim->replicas_count; i++)
		dropped &= tree_find(&machine(sim, i)->tree, withheld[FIRST].head.digest32) == NULL;
	return dropped;
}

static bool
is_lost_around_filler(struct sim *sim, const struct message_header *h, uint16_t to)
{
	machine(sim, to == 6 ? 0 : to)->backoff.doublings = 0;
	if (h->sender == 6 && sim->nodes[6].replica != NULL)
		machine(sim, 6)->checkpoints.former = K; /* only the filler holds its recovery up */
	if (h->type == BFT_CHECKPOINT)
		return h->seq > K && (to != 6 || !fillers_fail(sim));
	if (h->type == HOTSTUFF_PROPOSAL && h->view >= FILLING_VIEW)
		return (R(to) & VOTERS) == 0 ||
		       (h->view != FILLER_VIEW && (R(h->sender) & VOTERS) == 0);
	if (h->type == HOTSTUFF_VOTE)
		return h->view >= FILLING_VIEW;
	return withheld[FIRST].head.view != 0 && (h->sender == 6 || to == 6);
}

static bool
has_recovered(struct sim *sim)
{
	return !machine(sim, 6)->silent;
}

/* The withheld QC is of a filler at the committed height, which replica 6 never gets. */
static void
recovery_locks_on_no_missing_filler(void)
{
	struct scenario s = {.mode = "hotstuff2",
	    .faults = 2,
	    .clients = 2,
	    .operations = 400,
	    .horizon_ns = 3000 * MS,
	    .faulty = R(0),
	    .lost = R(0) | R(1),
	    .views_max = 64,
	    .timeouts_max = 500, /* two dead leaders slow the remaining operations down */
	    .settings = {.view_timeout_ns = 4 * MS},
	    .rules = {
		{.when = fillers_fail,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_AMNESIA, .from = R(6), .end_ns = MS}},
		{.when = filler_qc_is_withheld,
		    .act = SCENARIO_FORGE,
		    .mutate = withheld_qc_show,
		    .fault = {.from = R(0), .to = R(6)}},
		{.after = 2, .when = filler_is_dropped, CRASH_FOR_GOOD(R(0))},
		{.after = 3, .when = has_recovered, CRASH_FOR_GOOD(R(1))},
		{.from = SEVEN,
		    .to = SEVEN,
		    .like = is_lost_around_filler,
		    .until = 3,
		    .act = SCENARIO_DROP},
		{.when = disks_make_fast},
	    }};
	memset(withheld, 0, sizeof(withheld));
	outage_tell(&s, 1);
}

/* ---- A liar keeps a laggard asking for abandoned blocks -------------------------------------- */

static struct qc_kept lures[CHAIN_WANTS_MAX];
static uint32_t lures_count;
static uint64_t lured_ns;

/* Replica 0 completes QCs with votes that nobody else sees. True once the blocks are dropped. */
static bool
lures_are_ready(struct sim *sim)
{
	struct signed_vote votes[BFT_REPLICAS_MAX] = {0};
	struct chain *liar = machine(sim, 0);
	for (uint32_t i = 0; i < sim->replicas_count; i++) {
		votes[i] = machine(sim, i)->votes[i];
		machine(sim, i)->backoff.doublings = 0;
	}
	if (lures_count < CHAIN_WANTS_MAX && votes[0].head.view >= HIDDEN_VIEW &&
	    qc_assemble(&liar->me, votes, &votes[0].head, &lures[lures_count])) {
		lures_count++;
		liar->votes[0] = (struct signed_vote){0};
		memset(liar->voted32, 0, sizeof(liar->voted32));
	}
	const struct chain *r = machine(sim, 2);
	bool ready =
	    lures_count == CHAIN_WANTS_MAX && r->view > r->high.head.view + CHAIN_VIEWS_KEPT;
	for (uint32_t i = 0; i < lures_count; i++) {
		for (uint32_t j = 0; j < sim->replicas_count; j++)
			ready &= tree_find(&machine(sim, j)->tree, lures[i].head.digest32) == NULL;
	}
	return ready;
}

/* After the lures one block gets a QC that the others know, and then all views fail. */
static bool
is_lost_to_lure(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->sender == 1 || to == 1)
		return machine(sim, 2)->view >= HIDDEN_VIEW;
	if (h->type == HOTSTUFF_VOTE)
		return h->view >= HIDDEN_VIEW;
	return h->type == HOTSTUFF_PROPOSAL && machine(sim, 2)->high.head.view >= HIDDEN_VIEW;
}

/* The liar need flood only around the tick at which a request for a block expires. */
static bool
laggard_has_room(struct sim *sim)
{
	bool room = false;
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++) {
		const struct want *w = &machine(sim, 1)->wants[i];
		room |= w->height == 0 || w->fetch.tries >= 3 * sim->replicas_count;
	}
	if (!room || sim->now_ns < shown_ns + MS / 250)
		return false;
	shown_ns = sim->now_ns;
	return true;
}

static bool
laggard_is_lured(struct sim *sim)
{
	lured_ns = sim->now_ns;
	return machine(sim, 1)->wants[CHAIN_WANTS_MAX - 1].height != 0;
}

static bool
laggard_has_caught_up(struct sim *sim)
{
	if (sim->now_ns > lured_ns + 2 * sim->options.view_timeout_ns)
		sim_fail(sim, "the laggard does not get the block of the highest QC");
	return machine(sim, 1)->view == machine(sim, 2)->view;
}

static bool
is_no_lure(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != HOTSTUFF_CERTIFICATE || h->seq != 0;
}

static void
lure_show(struct scenario_letter *l)
{
	const struct qc_kept *lure = &lures[shown_count++ % CHAIN_WANTS_MAX];
	const struct certificate_head head = {.deciding = lure->head};
	l->letter->header->type = HOTSTUFF_CERTIFICATE;
	memcpy(l->letter->body, &head, sizeof(head));
	l->letter->body_size =
	    (uint32_t)(qc_write(lure, l->letter->body + sizeof(head)) - l->letter->body);
}

static void
laggard_fetches_an_old_qc_despite_lures(void)
{
	static const char *const modes[] = {"hotstuff", "hotstuff2"};
	for (uint32_t i = 0; i < 2; i++) {
		struct scenario s = {.mode = modes[i],
		    .clients = 2,
		    .operations = 30,
		    .horizon_ns = 600 * MS,
		    .faulty = R(0),
		    .lost = R(0),
		    .views_max = 4,
		    .settings = {.view_timeout_ns = 4 * MS},
		    .rules = {
			{.when = lures_are_ready},
			{.after = 1,
			    .when = laggard_has_room,
			    .until = 4,
			    .times = UINT32_MAX,
			    .act = SCENARIO_FORGE,
			    .amount = CHAIN_WANTS_MAX,
			    .mutate = lure_show,
			    .fault = {.from = R(0), .to = R(1)}},
			{.after = 2, .when = laggard_is_lured},
			{.after = 3, .when = laggard_has_caught_up, CRASH_FOR_GOOD(R(0))},
			{.from = R(0), .like = is_no_lure, .after = 1, .act = SCENARIO_DROP},
			{.from = REPLICAS,
			    .to = REPLICAS,
			    .like = is_lost_to_lure,
			    .until = 3,
			    .act = SCENARIO_DROP},
			{.when = disks_make_fast},
		    }};
		shown_ns = 0;
		shown_count = 0;
		lures_count = 0;
		outage_tell(&s, 1);
	}
}

static const struct unit_story stories[] = {
    STORY(abandoned_blocks_are_few_and_evict_no_executed_one),
    STORY(heights_last_while_every_second_view_fails),
    STORY(late_qc_of_a_lost_block_is_given_up),
    STORY(late_qc_is_taken_with_its_block),
    STORY(late_qc_stays_given_up_after_a_restart),
    STORY(false_vote_is_refused_below_an_old_qc),
    STORY(late_qc_without_ancestors_is_refused),
    STORY(laggard_gives_up_a_qc_without_ancestors),
    STORY(voter_returns_to_a_qc_that_it_alone_knows),
    STORY(recovered_replica_returns_to_its_lock),
    STORY(recovery_locks_on_no_missing_filler),
    STORY(laggard_fetches_an_old_qc_despite_lures),
};

UNIT_MAIN("hotstuff outages", stories)
