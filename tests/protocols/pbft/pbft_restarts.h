/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios of PBFT where a replica goes on from somewhere else than where it was: it fetched a
 * state, for one of its instances or for all, or it lost its memory and began a new life. What it
 * said before, and what others still need of it, must not suffer. unit_scenarios_pbft_restarts.c
 * tells them; unit_mutants_pbft.c sees each fail when its rule is broken.
 */
#ifndef OSKR_TESTS_PBFT_RESTARTS_H
#define OSKR_TESTS_PBFT_RESTARTS_H

#include "tests/protocols/pbft/pbft_fetched.h"

/* ---- What was prepared, pushed out of the log -------------------------------------------- */

static struct message_header proposal;

/* What the network loses, and what the liars 5 and 6 keep to themselves. */
static bool
is_lost_to_liars(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (!is_above_base(sim, h))
		return false;
	bool deaf = to == 2 || to == 4;
	if (h->type == BFT_CHECKPOINT)
		return deaf || to == 1 || (to == 3 && h->instance == 1);
	if (h->instance != 1)
		return false;
	if (h->seq > seen_run.base + K)
		return h->type == PBFT_PRE_PREPARE && h->view == 0;
	if (h->type != PBFT_DECIDED && h->view != 0)
		return false;
	return slot_is_lost(h, to, R(2) | R(4), R(1) | R(3));
}

/* COMMITs so far ahead that they would take the places of the slots in question. */
static void
commit_far_ahead(struct scenario_letter *l)
{
	struct message_header *h = l->letter->header;
	h->type = PBFT_COMMIT;
	h->instance = 1;
	h->seq = seen_run.base + 1 + 3ull * K + l->number;
	h->digest[0] = 1;
	l->letter->body_size = 0;
}

/* VIEW-CHANGEs of who has something prepared: late, or not sent. */
static bool
is_telling_change(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct pbft *next = machine_of(sim, 2, 1);
	(void)to;
	return h->instance == 1 && h->view == 1 &&
	       (h->sender != 1 || !next->active || next->me.view < 1);
}

static bool
is_left(struct sim *sim)
{
	return is_fetched(sim) && machine_of(sim, 2, 1)->me.view == 1;
}

/* A liar's VIEW-CHANGE: the checkpoint's number, and nothing that was prepared. */
static void
change_without_claims(struct scenario_letter *l)
{
	struct view_change_head head = {.stable = seen_run.base, .life = UINT64_MAX};
	struct message_header *h = l->letter->header;
	h->type = PBFT_VIEW_CHANGE;
	h->instance = 1;
	h->view = 1;
	l->letter->proof = PROOF_SIGNATURE;
	memcpy(l->letter->body, &head, sizeof(head));
	l->letter->body_size = sizeof(head);
}

static bool
is_proposed_anew(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	if (h->instance != 1 || h->view != 1 || h->seq > seen_run.base + K)
		return false;
	proposal = *h;
	return true;
}

/* The liars vote for what the new primary proposes: PREPARE, then COMMIT. */
static void
proposal_is_voted_for(struct scenario_letter *l)
{
	struct message_header *h = l->letter->header;
	h->type = l->number % 2 == 0 ? PBFT_PREPARE : PBFT_COMMIT;
	h->instance = 1;
	h->view = 1;
	h->seq = proposal.seq;
	memcpy(h->digest, proposal.digest, DIGEST_SIZE);
	l->letter->body_size = 0;
}

#define FORGED_CHANGE(liar)                                                  \
	{                                                                    \
		.when = is_left, .act = SCENARIO_FORGE, .optional = true,    \
		.fault = {.from = R(liar), .to = R(1) | R(2) | R(3) | R(4)}, \
		.mutate = change_without_claims                              \
	}

#define FORGED_VOTES(liar)                                                                    \
	{                                                                                     \
		.type = PBFT_PRE_PREPARE, .from = R(2), .to = R(1), .like = is_proposed_anew, \
		.act = SCENARIO_FORGE, .amount = 2, .optional = true,                         \
		.fault = {.from = R(liar), .to = R(1) | R(2) | R(4)},                         \
		.mutate = proposal_is_voted_for                                               \
	}

/*
 * Replica 0 has executed the slots and answered; it is cut off. Replica 3 has them prepared, and
 * its VIEW-CHANGE is the only one that tells of them: the set is its own, those of replicas 2 and
 * 4, who heard nothing, and the liars'.
 */
static const struct scenario pushed_out_scenario = {
    .id = "pushed out",
    .story = "a liar pushes out of the log what was prepared below a sibling's state",
    .mode = "pbft",
    .faults = 2,
    .instances = 2,
    .faulty = R(5) | R(6),
    .operations = 2000,
    .settings = {.checkpoint_interval = K, .view_timeout_ns = 100 * MS},
    .rules =
	{
	    {.from = SEVEN, .like = is_lost_to_liars, .act = SCENARIO_DROP},
	    {.when = is_fetched,
		.act = SCENARIO_FORGE,
		.amount = K,
		.fault = {.from = R(5), .to = R(3)},
		.mutate = commit_far_ahead},
	    {.after = 2,
		.at_ns = 1,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PARTITION,
		    .from = R(0),
		    .to = SEVEN & ~R(0),
		    .end_ns = 700 * MS}},
	    {.type = PBFT_VIEW_CHANGE,
		.from = R(1) | R(5) | R(6),
		.like = is_telling_change,
		.act = SCENARIO_DROP},
	    FORGED_CHANGE(5),
	    FORGED_CHANGE(6),
	    FORGED_VOTES(5),
	    FORGED_VOTES(6),
	    /* They are slower than the NEW-VIEW. */
	    {.type = PBFT_PRE_PREPARE,
		.from = R(2),
		.like = is_proposed_anew,
		.optional = true,
		.act = SCENARIO_DELAY,
		.amount = 10 * MS},
	},
};

/* ---- A proposal against what is decided ----------------------------------------------------- */

static bool seen_contradiction;

/* Looks on only: replica 3 knows that another batch is committed there. */
static bool
is_contradiction(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct pbft *r = machine_of(sim, 3, 0);
	const struct slot *s = &r->slots[h->seq % r->slots_count];
	(void)to;
	seen_contradiction |=
	    s->seq == h->seq && s->committed && !digest_equal(s->final32, h->digest);
	return false;
}

/* The same requests but for the last. */
static void
batch_is_cut(struct scenario_letter *l)
{
	struct lie_body body = {l->letter->body, l->letter->body_size, l->letter->body_room};
	if (lie_batch(l->sim, &body, NULL, 1))
		l->letter->body_size = body.size;
}

static const char *
nobody_contradicted(struct sim *sim)
{
	(void)sim;
	bool seen = seen_contradiction;
	seen_contradiction = false;
	return seen ? "a correct replica voted against what it knows is committed" : NULL;
}

static const struct scenario late_lie_scenario = {
    .id = "late lie",
    .story = "a primary proposes something else to a replica that knows what was decided",
    .mode = "pbft",
    .faulty = R(0),
    .rules =
	{
	    {.type = PBFT_PREPARE, .from = R(3), .like = is_contradiction, .optional = true},
	    {.type = PBFT_PRE_PREPARE,
		.from = R(0),
		.to = R(3),
		.nth = 20,
		.act = SCENARIO_MUTATE,
		.mutate = batch_is_cut},
	    {.type = PBFT_PRE_PREPARE,
		.from = R(0),
		.to = R(3),
		.nth = 20,
		.amount = 5 * MS,
		.act = SCENARIO_DELAY},
	    /* Without enough votes to adopt a batch, it learns the decision from DECIDEDs. */
	    {.type = PBFT_PREPARE, .from = R(1), .to = R(3), .after = 2, .act = SCENARIO_DROP},
	    {.type = PBFT_COMMIT, .from = R(1), .to = R(3), .after = 2, .act = SCENARIO_DROP},
	},
    .expect = nobody_contradicted,
};

/* ---- A request that its leader has never heard of ----------------------------------------- */

static uint64_t hidden_view; /* the last for which a request was hidden */

/* View v of each four is being entered: both who lead last of these have left the view before. */
static bool
is_changing_to(struct sim *sim, uint64_t v)
{
	uint64_t view = node_view(&sim->nodes[(v + 2) % 4]);
	if (sim->now_ns < seen_run.now_ns)
		hidden_view = 0;
	run_follow(sim);
	for (uint16_t i = 2; i < 4; i++) {
		const struct pbft *r = machine_of(sim, (uint16_t)((v + i) % 4), 0);
		if (r->me.view != view || r->active || view % 4 != v)
			return false;
	}
	if (view <= hidden_view)
		return false;
	hidden_view = view;
	return true;
}

#define CHANGING_TO(v)                                  \
	static bool is_changing_to_##v(struct sim *sim) \
	{                                               \
		return is_changing_to(sim, v);          \
	}
CHANGING_TO(0)
CHANGING_TO(1)
CHANGING_TO(2)
CHANGING_TO(3)

static void
hidden_request(struct scenario_letter *l)
{
	static const struct kv_op op = {.kind = KV_PUT,
	    .key = (const uint8_t *)"k000",
	    .key_size = 4,
	    .value = (const uint8_t *)"x",
	    .value_size = 1};
	struct message_header *h = l->letter->header;
	uint16_t slot = 0;
	while (l->sim->slot_clients[slot] != 1)
		slot++;
	h->type = MESSAGE_REQUEST;
	h->sender = slot;
	h->seq = 1000 + hidden_view;
	l->letter->proof = l->sim->plan.protocol.request_proof;
	l->letter->body_size = kv_op_encode(&op, l->letter->body, l->letter->body_room);
}

#define HIDE_IN(v)                                                                                 \
	{                                                                                          \
		.when = is_changing_to_##v, .act = SCENARIO_FORGE, .times = 1000, .lasting = true, \
		.optional = true, .mutate = hidden_request, .fault = {                             \
			.from = C(1),                                                              \
			.to = R(((v) + 2) % 4) | R(((v) + 3) % 4)                                  \
		}                                                                                  \
	}

/*
 * One client sends each request, good everywhere, to two replicas alone, while the view changes:
 * then nobody orders requests, so nobody is told of it. Both wait for it in the next view.
 */
static const struct scenario hidden_requests_scenario = {
    .id = "hidden requests",
    .story = "f + 1 backups wait for requests that no primary was told of",
    .mode = "pbft",
    .faulty = C(1),
    .rules =
	{
	    {.type = MESSAGE_REQUEST, .from = C(1), .lasting = true, .act = SCENARIO_DROP},
	    /* The first view change: the network loses what the first primary proposes. */
	    {.type = SCENARIO_PROPOSAL,
		.from = R(0),
		.view = SCENARIO_IS(0),
		.at_ns = 100 * MS,
		.act = SCENARIO_DROP},
	    /* A view change takes a while, as signatures do. */
	    {.type = PBFT_NEW_VIEW, .lasting = true, .act = SCENARIO_DELAY, .amount = MS / 2},
	    HIDE_IN(0),
	    HIDE_IN(1),
	    HIDE_IN(2),
	    HIDE_IN(3),
	},
    .expect = next_view_serves,
};

/* ---- VIEW-CHANGEs of a former life --------------------------------------------------------- */

/* Batches between checkpoints where replica 2 loses its memory. */
enum { LIFE_K = 8 };

static struct {
	uint64_t slot;	 /* replica 2 has recovered, and votes for this one; 0: not yet */
	uint64_t cut_ns; /* replica 0 is cut off then */
	bool hasty;	 /* replica 2 answered tentatively before it could vote */
} seen_life;

static void
life_follow(const struct sim *sim)
{
	if (sim->now_ns < seen_run.now_ns)
		memset(&seen_life, 0, sizeof(seen_life));
	run_follow(sim);
}

/* Replica 2 alone has asked for view 1, and nobody has heard that. */
static bool
has_left_unheard(struct sim *sim)
{
	const struct pbft *r = machine_of(sim, 2, 0);
	return r->me.view == 1 && r->changes.now[2].view == 1;
}

/* The others have heard it. */
static bool
has_left_heard(struct sim *sim)
{
	return machine_of(sim, 0, 0)->changes.next[2].view == 1 &&
	       machine_of(sim, 1, 0)->changes.next[2].view == 1 &&
	       machine_of(sim, 3, 0)->changes.next[2].view == 1;
}

/* The first slot after a checkpoint that replica 2 meets when it has recovered. */
static bool
is_chosen(struct sim *sim, const struct message_header *h)
{
	const struct pbft *next = machine_of(sim, 1, 0);
	const struct pbft *r = machine_of(sim, 2, 0);
	life_follow(sim);
	if (seen_life.slot == 0 && sim->now_ns > 200 * MS && h->type == PBFT_PREPARE &&
	    h->view == 0 && h->seq % LIFE_K == 1 && sim->nodes[2].up && !r->silent &&
	    next->checkpoints.stable + 1 == h->seq && r->executed + 1 == h->seq)
		seen_life.slot = h->seq;
	return seen_life.slot != 0 && h->view == 0;
}

/* The others have the checkpoint before they hear of the next batch. */
static bool
is_after_checkpoint(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq % LIFE_K == 1;
}

#define CHECKPOINT_FIRST                                                                      \
	{                                                                                     \
		.type = PBFT_PRE_PREPARE, .like = is_after_checkpoint, .act = SCENARIO_DELAY, \
		.amount = MS / 2                                                              \
	}

/* Replica 1 hears of no vote for it; replicas in `deaf` do not hear that it is committed. */
static bool
is_lost_after_life(struct sim *sim, const struct message_header *h, uint16_t to, uint64_t deaf)
{
	if (!is_chosen(sim, h))
		return false;
	switch (h->type) {
	case PBFT_PRE_PREPARE:
		return h->seq > seen_life.slot;
	case PBFT_PREPARE:
		return to == 1 && h->seq >= seen_life.slot;
	case PBFT_COMMIT:
	case PBFT_DECIDED:
		return (deaf >> to & 1) != 0 && h->seq >= seen_life.slot;
	default:
		return false;
	}
}

static bool
is_lost_but_to_first(struct sim *sim, const struct message_header *h, uint16_t to)
{
	return is_lost_after_life(sim, h, to, R(1) | R(2) | R(3));
}

static bool
is_lost_to_all(struct sim *sim, const struct message_header *h, uint16_t to)
{
	return is_lost_after_life(sim, h, to, REPLICAS);
}

/* The replicas of the mask have executed it; what they answer takes a moment. */
static bool
is_told_by(const struct sim *sim, uint64_t mask)
{
	for (uint16_t i = 0; i < 4; i++) {
		if ((mask >> i & 1) != 0 && machine_of(sim, i, 0)->executed < seen_life.slot)
			return false;
	}
	if (seen_life.slot != 0 && seen_life.cut_ns == 0)
		seen_life.cut_ns = sim->now_ns + MS / 5;
	return seen_life.slot != 0 && sim->now_ns >= seen_life.cut_ns;
}

static bool
is_told_by_first(struct sim *sim)
{
	return is_told_by(sim, R(0));
}

static bool
is_told_tentatively(struct sim *sim)
{
	return is_told_by(sim, R(0) | R(2) | R(3));
}

static bool
first_is_left(struct sim *sim)
{
	return seen_life.slot != 0 && machine_of(sim, 1, 0)->me.view == 1;
}

/* The liar tells the truth of its checkpoint, and nothing of what it has prepared. */
static void
change_omits(struct scenario_letter *l)
{
	const struct checkpoints *c = &machine_of(l->sim, 1, 0)->checkpoints;
	const struct checkpoint *own = checkpoints_own(c, c->stable);
	struct view_change_head head = {
	    .stable = c->stable, .life = UINT64_MAX, .checkpoints_count = 1};
	struct view_change_entry entry = {.seq = c->stable};
	check(own != NULL);
	memcpy(entry.digest32, own->digest32, sizeof(entry.digest32));
	l->letter->header->type = PBFT_VIEW_CHANGE;
	l->letter->header->view = 1;
	l->letter->proof = PROOF_SIGNATURE;
	memcpy(l->letter->body, &head, sizeof(head));
	memcpy(l->letter->body + sizeof(head), &entry, sizeof(entry));
	l->letter->body_size = sizeof(head) + sizeof(entry);
}

/* What would tell a replica that a batch is committed. */
static bool
is_decisive(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type == PBFT_COMMIT || h->type == PBFT_DECIDED || h->type == BFT_CHECKPOINT;
}

/* Replica 2 hears of no decision for a while; it alone leaves the view, and loses its memory. */
#define LONE_LEAVER(left)                                         \
	{.from = R(0) | R(1) | R(3),                              \
	    .to = R(2),                                           \
	    .at_ns = 100 * MS,                                    \
	    .until = 2,                                           \
	    .like = is_decisive,                                  \
	    .act = SCENARIO_DROP},                                \
	{                                                         \
		.when = (left), .act = SCENARIO_FAULT, .fault = { \
			.kind = FAULT_AMNESIA,                    \
			.from = R(2),                             \
			.to = R(2),                               \
			.end_ns = 20 * MS                         \
		}                                                 \
	}

/* View 1 is made of the VIEW-CHANGEs of replica 1, of replica 2, and of the liar 3. */
#define FIRST_IS_CUT_OFF(told)                                                            \
	{.after = 2,                                                                      \
	    .when = (told),                                                               \
	    .act = SCENARIO_FAULT,                                                        \
	    .fault = {.kind = FAULT_PARTITION,                                            \
		.from = R(0),                                                             \
		.to = R(1) | R(2) | R(3),                                                 \
		.end_ns = 200 * MS}},                                                     \
	    {.type = PBFT_VIEW_CHANGE,                                                    \
		.from = R(3),                                                             \
		.view = SCENARIO_IS(1),                                                   \
		.optional = true,                                                         \
		.act = SCENARIO_DROP},                                                    \
	{                                                                                 \
		.after = 4, .when = first_is_left, .act = SCENARIO_FORGE,                 \
		.fault = {.from = R(3), .to = R(0) | R(1) | R(2)}, .mutate = change_omits \
	}

/*
 * Nobody knows that replica 2 has left view 0, so it votes there again. Its slot is executed and
 * answered at replica 0; then the old VIEW-CHANGE arrives, which says nothing of that slot.
 */
static const struct scenario late_change_scenario = {
    .id = "late change",
    .story = "a late VIEW-CHANGE of a former life meets what this one voted for",
    .mode = "pbft",
    .faulty = R(3),
    .window = 1,
    .operations = 2000,
    .settings = {.checkpoint_interval = LIFE_K},
    .rules =
	{
	    LONE_LEAVER(has_left_unheard),
	    {.from = REPLICAS, .like = is_lost_but_to_first, .act = SCENARIO_DROP},
	    FIRST_IS_CUT_OFF(is_told_by_first),
	    {.type = PBFT_VIEW_CHANGE,
		.from = R(2),
		.view = SCENARIO_IS(1),
		.until = 4,
		.act = SCENARIO_HOLD,
		.amount = 4},
	    CHECKPOINT_FIRST,
	},
};

/* The others have that VIEW-CHANGE when it starts anew: and clients count its tentative answer. */
static const struct scenario kept_change_scenario = {
    .id = "kept change",
    .story = "a VIEW-CHANGE of a former life is kept while this one answers tentatively",
    .mode = "pbft",
    .faulty = R(3),
    .window = 1,
    .operations = 2000,
    .settings = {.checkpoint_interval = LIFE_K, .tentative = true},
    .rules =
	{
	    LONE_LEAVER(has_left_heard),
	    {.from = REPLICAS, .like = is_lost_to_all, .act = SCENARIO_DROP},
	    FIRST_IS_CUT_OFF(is_told_tentatively),
	    CHECKPOINT_FIRST,
	},
};

/* ---- While a replica recovers --------------------------------------------------------------- */

/* Looks on only: no answer is ever lost. */
static bool
is_hasty(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)to;
	life_follow(sim);
	bool tentative = (h->view & BFT_REPLY_TENTATIVE) != 0;
	seen_life.hasty |= tentative && machine_of(sim, h->sender, 0)->silent;
	return false;
}

static const char *
nobody_was_hasty(struct sim *sim)
{
	(void)sim;
	return seen_life.hasty ? "a replica that may not vote answered tentatively" : NULL;
}

static const struct scenario hasty_answers_scenario = {
    .id = "hasty answers",
    .story = "a replica that lost its memory may not vote yet, nor promise anything",
    .mode = "pbft",
    .operations = 1000,
    .settings = {.checkpoint_interval = 32, .tentative = true},
    .rules =
	{
	    {.type = MESSAGE_REPLY, .like = is_hasty, .optional = true, .act = SCENARIO_COUNT},
	    {.at_ns = 200 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	},
    .expect = nobody_was_hasty,
};

/* It is down for the second time, and its clock is set to before its second life began. */
static bool
is_set_back(struct sim *sim)
{
	struct sim_node *node = &sim->nodes[2];
	if (node->up)
		return false;
	node_clock_set(node, node->clock_rate, MS - node_clock(node));
	return true;
}

static const char *
third_votes(struct sim *sim)
{
	return machine_of(sim, 2, 0)->silent ? "a replica has not recovered" : NULL;
}

static const struct scenario set_back_scenario = {
    .id = "set back",
    .story = "a replica starts anew with a clock that was set back",
    .mode = "pbft",
    .operations = 1000,
    .rules =
	{
	    {.at_ns = 200 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	    {.at_ns = 500 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = 20 * MS}},
	    {.after = 2, .when = is_set_back, .act = SCENARIO_COUNT},
	},
    .expect = third_votes,
};

/* ---- Restarts one by one, while nobody asks for anything ------------------------------------- */

static uint32_t seen_restarts; /* replicas that had recovered when the next one's turn came */

/* All are up, and may vote: an operator goes on to the next. True once after each restart. */
static bool
all_have_recovered(struct sim *sim)
{
	uint32_t restarted = 0;
	if (sim->now_ns < seen_run.now_ns)
		seen_restarts = 0;
	run_follow(sim);
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		restarted += machine_of(sim, i, 0)->me.config.restarted;
		if (!sim->nodes[i].up)
			return false;
		for (uint32_t j = 0; j < sim->options.instances; j++) {
			if (machine_of(sim, i, j)->silent)
				return false;
		}
	}
	if (restarted != seen_restarts)
		return false;
	seen_restarts++;
	return true;
}

/* Who begins: view 0's primary, the last one, or the primary and then the last one. */
enum restarts { RESTARTS_UP, RESTARTS_DOWN, RESTARTS_PRIMARY_DOWN, RESTARTS_ORDERS };

static uint16_t
restarts_next(enum restarts order, uint16_t replicas, uint16_t i)
{
	if (order == RESTARTS_UP || (order == RESTARTS_PRIMARY_DOWN && i == 0))
		return i;
	return (uint16_t)(replicas - i - (order == RESTARTS_DOWN));
}

/* From here on clients are silent, until rule number `last` ends that. */
static struct scenario
idle_restarts(uint16_t replicas, enum restarts order)
{
	struct scenario s = {
	    .id = "idle restarts",
	    .story = "replicas start anew one by one, and nobody asks for anything",
	    .mode = "pbft",
	    .faults = (uint16_t)((replicas - 1) / 3),
	    .replicas = replicas,
	    .horizon_ns = 3000 * MS,
	    .settings = {.checkpoint_interval = LIFE_K},
	};
	s.rules[0] = (struct scenario_rule){.at_ns = 50 * MS,
	    .act = SCENARIO_FAULT,
	    .fault = {.kind = FAULT_PAUSE, .from = R(replicas) | R(replicas + 1)}};
	for (uint16_t i = 0; i < replicas; i++) {
		s.rules[1 + i] = (struct scenario_rule){.after = 1u + i,
		    .at_ns = 100 * MS,
		    .when = all_have_recovered,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_AMNESIA,
			.from = R(restarts_next(order, replicas, i)),
			.end_ns = MS}};
	}
	s.rules[1 + replicas] = (struct scenario_rule){
	    .after = 1u + replicas, .when = all_have_recovered, .act = SCENARIO_HEAL, .amount = 1};
	return s;
}

#endif
