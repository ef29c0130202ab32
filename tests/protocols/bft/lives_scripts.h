/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scenarios where liars tell some replicas of lives (protocols/bft/lives.h) that they tell others
 * nothing of: so each NEW-VIEW names a VIEW-CHANGE that somebody refuses as a former life's. Who
 * includes this has included the protocol's replica.h, and defines LIVES_MODE, its name, and
 * LIVES_TYPE(name), its message types. One thread.
 */
#ifndef OSKR_TESTS_LIVES_SCRIPTS_H
#define OSKR_TESTS_LIVES_SCRIPTS_H

#include "tests/support/scenario_rig.h"

#define LATER (UINT64_MAX / 2)

/* The first f lie; liar i has another life for replica f + i alone. */
static inline bool
is_deceived(struct sim *sim, const struct message_header *h, uint16_t to)
{
	return h->sender < sim->options.faults && to == h->sender + sim->options.faults;
}

static inline void
status_is_later(struct scenario_letter *l)
{
	struct status_body b;
	memcpy(&b, l->letter->body, sizeof(b));
	b.life = LATER;
	memcpy(l->letter->body, &b, sizeof(b));
}

static inline void
life_begins(struct scenario_letter *l)
{
	l->letter->header->type = LIVES_TYPE(LIFE);
	l->letter->header->seq = LATER;
	l->letter->proof = PROOF_SIGNATURE;
	l->letter->body_size = 0;
}

static uint64_t lives_begun; /* by all liars together, in this run or one before */

/* When a NEW-VIEW goes out: all are told but its primary, who leads the highest view. */
static inline void
life_begins_anew(struct scenario_letter *l)
{
	uint64_t view = 0;
	for (uint16_t i = 0; i < l->sim->replicas_count; i++) {
		uint64_t own = node_view(&l->sim->nodes[i]);
		view = own > view ? own : view;
	}
	life_begins(l);
	l->letter->header->seq = l->to == view % l->sim->replicas_count ? 1 : LATER + ++lives_begun;
}

/* The latest that its primary can know of. */
static inline void
change_is_latest(struct scenario_letter *l)
{
	struct view_change_head head;
	memcpy(&head, l->letter->body, sizeof(head));
	head.life = LATER + lives_begun;
	memcpy(l->letter->body, &head, sizeof(head));
}

/* Liars take part in nothing but view changes. */
static inline bool
is_of_no_view_change(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != LIVES_TYPE(VIEW_CHANGE) && h->type != LIVES_TYPE(STATUS) &&
	       h->type != LIVES_TYPE(LIFE);
}

/* Of 3f + 1 replicas f lie, who lead the first views. */
static inline struct scenario
split_lives(uint16_t faults)
{
	uint64_t liars = R(faults) - 1;
	uint64_t correct = (R(3 * faults + 1) - 1) & ~liars;
	struct scenario s = {
	    .id = "split lives",
	    .story = "each liar tells one replica of a life that it denies to the others",
	    .mode = LIVES_MODE,
	    .faults = faults,
	    .faulty = liars,
	    .horizon_ns = 3000 * MS,
	    .rules =
		{
		    {.type = LIVES_TYPE(STATUS),
			.from = liars,
			.like = is_deceived,
			.act = SCENARIO_MUTATE,
			.mutate = status_is_later,
			.lasting = true},
		    {.from = liars,
			.like = is_of_no_view_change,
			.at_ns = 200 * MS,
			.act = SCENARIO_DROP,
			.lasting = true},
		    /* Theirs come first, even if they only follow: each primary names them. */
		    {.type = LIVES_TYPE(VIEW_CHANGE),
			.from = correct,
			.to = correct,
			.act = SCENARIO_DELAY,
			.amount = MS,
			.lasting = true},
		},
	    .expect = view_moved,
	};
	for (uint16_t i = 0; i < faults; i++) {
		s.rules[3 + i] = (struct scenario_rule){.at_ns = 100 * MS,
		    .act = SCENARIO_FORGE,
		    .fault = {.from = R(i), .to = R(faults + i)},
		    .mutate = life_begins};
	}
	return s;
}

/* They begin a new life whenever a primary has named their VIEW-CHANGEs. */
static inline struct scenario
ever_new_lives(uint16_t faults)
{
	struct scenario s = split_lives(faults);
	replica_set correct = s.rules[2].from;
	s.id = "ever new lives";
	s.story = "liars begin a new life during each view change";
	/* All liars spoil the first rotation together. */
	s.horizon_ns = 300 * MS;
	s.views_max = 2 * (3ULL * faults + 1);
	s.timeouts_max = s.views_max << BACKOFF_DOUBLINGS_MAX;
	s.rules[0] = (struct scenario_rule){.type = LIVES_TYPE(VIEW_CHANGE),
	    .from = s.faulty,
	    .act = SCENARIO_MUTATE,
	    .mutate = change_is_latest,
	    .lasting = true};
	for (uint16_t i = 0; i < faults; i++) {
		s.rules[3 + i] = (struct scenario_rule){.type = LIVES_TYPE(NEW_VIEW),
		    .from = correct,
		    .to = R(3 * faults) | R(3 * faults - 1),
		    .act = SCENARIO_FORGE,
		    .fault = {.from = R(i), .to = correct},
		    .mutate = life_begins_anew,
		    .lasting = true};
	}
	s.rules[3 + faults] = (struct scenario_rule){
	    .type = LIVES_TYPE(NEW_VIEW), .act = SCENARIO_DELAY, .amount = MS, .lasting = true};
	return s;
}

/* ---- A life that never recovered ------------------------------------------------------------- */

#define ORPHAN (1000000 * MS) /* what the clock of replica 2 shows in that life */

static inline bool
is_down_with_clock(struct sim *sim, uint64_t clock_ns)
{
	struct sim_node *node = &sim->nodes[2];
	if (!node->up)
		node_clock_set(node, node->clock_rate, clock_ns - node_clock(node));
	return !node->up;
}

static inline bool
is_down_and_ahead(struct sim *sim)
{
	return is_down_with_clock(sim, ORPHAN);
}

static inline bool
is_down_and_on_time(struct sim *sim)
{
	return is_down_with_clock(sim, sim->now_ns);
}

/* The simulator takes no memory from a replica that it knows to be recovering. */
static inline bool
may_forget_again(struct sim *sim)
{
	sim->nodes[2].recovering = false;
	return true;
}

static struct {
	uint8_t bytes[sizeof(struct message_header) + SIGNATURE_SIZE];
	uint16_t to;
} orphan;

/* Keeps a copy of the LIFE of that start. */
static inline bool
is_orphan(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	if (h->seq >= ORPHAN)
		memcpy(orphan.bytes, h, sizeof(orphan.bytes));
	return h->seq >= ORPHAN;
}

static inline bool
orphan_returns(struct sim *sim)
{
	link_pass(sim, 3, orphan.to, packet_make(orphan.bytes, sizeof(orphan.bytes)));
	return true;
}

/*
 * Adds a prologue to `s`. Replica 2 loses its memory twice. In between its clock is far ahead, and
 * nobody hears its LIFE. At `back_ns`, when it has recovered, that LIFE reaches replica `to`. If
 * that is replica 2 itself, nobody else learns of it before the horizon.
 */
static inline struct scenario
after_orphan_life(struct scenario s, uint64_t back_ns, uint16_t to)
{
	uint32_t count = 0;
	while (s.rules[count].act != SCENARIO_COUNT || s.rules[count].after != 0)
		count++;
	const struct fault amnesia = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = MS};
	const struct scenario_rule prologue[] = {
	    {.at_ns = 5 * MS, .act = SCENARIO_FAULT, .fault = amnesia},
	    {.after = count + 1, .when = is_down_and_ahead},
	    {.at_ns = 15 * MS, .when = may_forget_again, .act = SCENARIO_FAULT, .fault = amnesia},
	    {.after = count + 3, .when = is_down_and_on_time},
	    {.at_ns = back_ns, .when = orphan_returns},
	    {.type = LIVES_TYPE(LIFE),
		.from = R(2),
		.like = is_orphan,
		.until = to == 2 ? 0 : count + 5,
		.act = SCENARIO_DROP},
	};
	check(count + sizeof(prologue) / sizeof(prologue[0]) <= SCENARIO_RULES_MAX);
	memcpy(&s.rules[count], prologue, sizeof(prologue));
	s.id = to == 2 ? "orphan life" : "adopted life";
	orphan.to = to;
	return s;
}

/* Then the primary crashes for good: the next view needs replica 2, under the adopted number. */
static inline struct scenario
adopted_life(void)
{
	const struct scenario s = {
	    .story = "the others learn of a higher life of a replica that they need",
	    .mode = LIVES_MODE,
	    .lost = R(0),
	    .rules = {{.at_ns = 200 * MS,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_CRASH, .from = R(0)},
		.lasting = true}},
	    .expect = view_moved,
	};
	return after_orphan_life(s, 201 * MS, 1);
}

/* Each of the last 2f + 1 replicas gets the LIFEs of all of them, as an earlier start signed it. */
static inline bool
orphans_return(struct sim *sim)
{
	for (uint16_t from = (uint16_t)sim->options.faults; from < sim->replicas_count; from++) {
		struct message_header life = {
		    .size = sizeof(life),
		    .cluster = sim->plan.protocol.cluster,
		    .sender = from,
		    .protocol = sim->plan.protocol.protocol,
		    .type = LIVES_TYPE(LIFE),
		    .version = MESSAGE_VERSION,
		    .seq = ORPHAN,
		};
		for (uint16_t to = (uint16_t)sim->options.faults; to < sim->replicas_count; to++) {
			struct lie_letter letter;
			check(lie_open(sim, &letter, &life, sizeof(life)));
			letter.proof = PROOF_SIGNATURE;
			link_pass(sim, 0, to, lie_seal(&sim->nodes[from], &letter, to, 0));
		}
	}
	return true;
}

/* The first f replicas crash for good, and the next view needs all others under new numbers. */
static inline struct scenario
all_adopt(uint16_t faults)
{
	return (struct scenario){
	    .id = "all adopt",
	    .story = "all replicas that are left adopt a higher life at once",
	    .mode = LIVES_MODE,
	    .faults = faults,
	    .lost = R(faults) - 1,
	    .horizon_ns = 100 * MS,
	    .answered_ns = 2000 * MS,
	    .rules = {{.at_ns = 50 * MS, .when = orphans_return},
		{.at_ns = 50 * MS,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(faults) - 1},
		    .lasting = true}},
	    .expect = view_moved,
	};
}

#endif
