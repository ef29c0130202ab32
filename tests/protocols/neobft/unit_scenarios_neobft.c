/* SPDX-License-Identifier: Apache-2.0 */
/* NeoBFT by itself: the scenarios of neobft_scripts.h and neobft_liar_scripts.h. */
#include "tests/protocols/neobft/neobft_liar_scripts.h"

#include "protocols/neobft/replica.h"

enum { CLIENT_NODES = 2, SPARE = 4 };

TELL(drop_one)
TELL(drop_all)
TELL(reordered)
TELL(last_lost)
TELL(batches)
TELL(leader_gone)
TELL(sequencer_gone)
TELL(sequencer_restarts)
TELL(lives)
TELL(both_gone)
TELL(behind)
TELL(view_alone)
TELL(neobft_anew)
TELL(made_again)
TELL(leader_cuts)
TELL(denied)
TELL(leader_forks)
TELL(checkpoint_denied)
TELL(forgotten)
TELL(former_stand)
TELL(uncovered)

static void
left_is_left(void)
{
	const struct scenario left = left_for_good();
	scenario_tell(&left);
}

/* All sequencers but the last are down from 200 ms on, for `outage_ns`. */
static struct scenario
outage_of(uint16_t faults, uint32_t sequencers, uint64_t down, uint64_t outage_ns)
{
	uint64_t others = ((1ull << (sequencers - 1)) - 1) << (3 * faults + 1 + CLIENT_NODES);
	return (struct scenario){
	    .id = "last sequencer",
	    .story = "one sequencer must do, whichever it is and whichever f replicas are down",
	    .mode = "neobft",
	    .faults = faults,
	    .sequencers = sequencers,
	    .lost = down,
	    .horizon_ns = 3000 * MS,
	    .answered_ns = 20000 * MS,
	    .rules = {{.act = SCENARIO_FAULT,
		.at_ns = 200 * MS,
		.lasting = true,
		.fault = {.kind = FAULT_CRASH, .from = others | down, .end_ns = outage_ns}}},
	    .expect = view_moved,
	};
}

static void
last_of_five_sequencers(void)
{
	const struct scenario s = outage_of(1, 5, R(1), FAULT_NEVER / 2);
	scenario_tell(&s);
}

/* The status and --kill-leader-at ask the replica. */
static const char *
shifted_leader_is_named(struct sim *sim)
{
	const struct sim_node *node = &sim->nodes[0];
	uint64_t view = scenario_figure(sim, 0, "view");
	uint16_t leader = neobft_leader_of(&sim->plan.protocol, 0, view);
	if (leader == view % sim->replicas_count)
		return "the leaders did not shift";
	uint16_t named = machine_leader(node->machine, node_machine(node, 0), sim->replicas_count);
	return named == leader ? NULL : "a replica names the wrong leader";
}

static void
last_of_four_sequencers(void)
{
	struct scenario s = outage_of(2, 4, R(3), FAULT_NEVER / 2);
	s.expect = shifted_leader_is_named;
	scenario_tell(&s);
}

/*
 * Seven replicas, and only the second of two sequencers. Replica 0 is bound furthest. Liars spoil
 * the last requests for replica 1, and tell it alone that they are not bound to them.
 */
static void
spoiled_leader_is_passed(void)
{
	const uint64_t liars = R(3) | R(5);
	const uint64_t correct = R(0) | R(1) | R(2) | R(4) | R(6);
	const uint64_t first = 1ull << (7 + CLIENT_NODES);
	const struct scenario s = {
	    .id = "spoiled leader",
	    .story = "the last sequencer must meet a leader that can supply the log",
	    .mode = "neobft",
	    .faults = 2,
	    .sequencers = 2,
	    .clients = 24,
	    .operations = 1000,
	    .settings = {.checkpoint_interval = 1024},
	    .faulty = liars,
	    .answered_ns = 20000 * MS,
	    .rules =
		{
		    {.act = SCENARIO_FAULT,
			.at_ns = 110 * MS,
			.lasting = true,
			.fault = {.kind = FAULT_CRASH, .from = first, .end_ns = FAULT_NEVER / 2}},
		    {.from = first, .to = correct & ~R(0), .at_ns = 100 * MS, .act = SCENARIO_DROP},
		    {.type = MESSAGE_ORDERED,
			.from = correct,
			.to = R(1),
			.act = SCENARIO_DROP,
			.optional = true},
		    {.type = MESSAGE_ORDERED,
			.from = liars,
			.to = R(1),
			.act = SCENARIO_MUTATE,
			.mutate = spoil_for_third},
		    {.type = NEOBFT_VIEW_CHANGE,
			.from = liars,
			.to = R(1),
			.act = SCENARIO_MUTATE,
			.mutate = deny,
			.lasting = true},
		    {.from = liars,
			.to = correct & ~R(1),
			.at_ns = 110 * MS,
			.act = SCENARIO_DROP,
			.lasting = true},
		},
	    .expect = view_moved,
	};
	scenario_tell(&s);
}

static const char *
spare_was_relieved(struct sim *sim)
{
	const struct protocol_config config = {.replicas_count = 4, .sequencers_count = 5};
	uint64_t view = scenario_figure(sim, 0, "view");
	if (scenario_figure(sim, 0, "new_views") < 2)
		return "the spare did not serve";
	return neobft_sequencer_of(&config, view) != SPARE ? NULL : "the spare still serves";
}

/* Clients of 0.2.0 never ask the fifth sequencer of four replicas. */
static void
spare_gives_way(void)
{
	struct scenario s = outage_of(1, 5, 0, 1500 * MS);
	s.expect = spare_was_relieved;
	scenario_tell(&s);
}

static void
restarts_do_not_prolong_a_spare(void)
{
	struct scenario s = outage_of(1, 5, 0, 4000 * MS);
	s.rules[1] = (struct scenario_rule){.act = SCENARIO_FAULT,
	    .at_ns = 500 * MS,
	    .every_ns = 300 * MS,
	    .times = 12,
	    .fault = {.kind = FAULT_AMNESIA, .from = R(4 + CLIENT_NODES + SPARE), .end_ns = MS}};
	s.horizon_ns = 6000 * MS;
	s.expect = spare_was_relieved;
	scenario_tell(&s);
}

static bool
is_long(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type == MESSAGE_REQUEST || h->type == NEOBFT_PADDING;
}

static const char *
spare_was_kept(struct sim *sim)
{
	return scenario_figure(sim, 0, "view") < 80 ? NULL : "the spare is left as often as ever";
}

/* The only regular sequencer that is up begins views, but gets no requests. */
static void
spare_is_left_ever_more_rarely(void)
{
	const replica_set first = R(4 + CLIENT_NODES);
	struct scenario s = outage_of(1, 5, 0, FAULT_NEVER / 2);
	s.rules[0].fault.from &= ~first;
	s.rules[1] = (struct scenario_rule){.to = first, .like = is_long, .act = SCENARIO_DROP};
	s.operations = 2000;
	s.horizon_ns = 20000 * MS;
	s.expect = spare_was_kept;
	scenario_tell(&s);
}

static bool
is_beyond_28(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq > 28;
}

/* Replica 0 has room up to slot 33, and replica 2 is bound up to 40. */
static void
laggard_confirms_in_vain(void)
{
	const struct scenario s = {
	    .id = "confirmed in vain",
	    .story = "a laggard builds a beginning in vain, and the next is beyond its log",
	    .mode = "neobft",
	    .clients = 24,
	    .operations = 4000,
	    .lost = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.type = NEOBFT_VIEW_CONFIRM,
			.from = R(0),
			VIEW(1),
			.times = 1,
			.lasting = true,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_CRASH, .from = R(3), .end_ns = FAULT_NEVER / 2}},
		    {.type = NEOBFT_SYNC, .to = R(0), .until = 1, .act = SCENARIO_DROP},
		    {.type = NEOBFT_STABLE, .to = R(0), .until = 1, .act = SCENARIO_DROP},
		    {.type = MESSAGE_ORDERED,
			.to = R(1) | R(3),
			.like = is_beyond_28,
			.until = 1,
			.act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_START, .to = R(3), VIEW(1), .act = SCENARIO_DROP},
		},
	    .expect = view_moved,
	};
	scenario_tell(&s);
}

/* Would an offline backup get from the stable checkpoint across a beginning to the log's end? */
static bool
tail_spans_views(struct sim *sim)
{
	const struct sim_node *node = &sim->nodes[0];
	const struct neobft *r = node_machine(node, 0);
	struct delivery d = {.seq = r->stable + 1};
	while (node->machine->accepted(r, &d))
		d.seq++;
	return r->stable + 1 < r->start.seq && d.seq > r->top;
}

static void
former_view_is_backed_up(void)
{
	const struct scenario s = {
	    .id = "former view",
	    .story = "a view begins, and what the last one has answered is not stable yet",
	    .mode = "neobft",
	    .disk = true,
	    .rules =
		{
		    {.type = NEOBFT_SYNC, .at_ns = 50 * MS, .until = 3, .act = SCENARIO_DROP},
		    {.at_ns = 120 * MS,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_AMNESIA, .from = S(0), .end_ns = MS}},
		    {.after = 2, .when = tail_spans_views, .act = SCENARIO_COUNT},
		},
	    .expect = view_moved,
	};
	scenario_tell(&s);
}

/* Replica 3 has PROBEs numbered, and makes each view begin further on. None becomes stable. */
static struct pile {
	uint32_t interval;
	uint64_t slots; /* that the liar claims in each view */
	uint64_t view;	/* the last in which it does; that beginning is built in vain */
	bool disk;	/* all lose their power after that view */
} pile;

static void
bound_inflate(struct scenario_letter *l)
{
	const struct neobft *r = node_machine(&l->sim->nodes[3], 0);
	struct message_header *h = l->letter->header;
	h->seq = r->start.seq + (h->view < pile.view ? pile.slots : 1);
	const struct leaving leaving = {.rank = r->start.rank, .seen = h->seq};
	memcpy(h->digest, &leaving, sizeof(leaving));
}

/* Without TICKs a view ends soon. The first one lasts until there are enough PROBEs. */
static bool
is_lost_while_piling(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (to >= sim->replicas_count)
		return h->type == MESSAGE_REQUEST;
	const struct neobft *r = node_machine(&sim->nodes[to], 0);
	return h->type == NEOBFT_SYNC || (h->type == MESSAGE_TICK && r->active) ||
	       (h->type == NEOBFT_WISH && sim->now_ns < 5 * (pile.slots + 2) * MS) ||
	       (h->type == NEOBFT_VIEW_CONFIRM && h->view == pile.view);
}

static bool
pile_is_left(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[0], 0);
	return r->me.view > pile.view && r->tail && r->anchor > (pile.view / 2) * pile.slots;
}

static bool
checkpoints_overflow(struct sim *sim)
{
	for (uint16_t i = 0; i < 3; i++) {
		if (sim->nodes[i].up && sim->nodes[i].replica->executor.state.undo.marks_count >
					    sim->plan.executor.checkpoints_max)
			sim_fail(sim, "replica %u has more checkpoints than were planned", i);
	}
	return false;
}

static bool pause_is_untold;

bool __real_neobft_execute_is_paused(const struct neobft *r);
bool __wrap_neobft_execute_is_paused(const struct neobft *r);

/* For the PINGs alone: replicas of earlier releases do not report it. */
bool
__wrap_neobft_execute_is_paused(const struct neobft *r)
{
	return !pause_is_untold && __real_neobft_execute_is_paused(r);
}

/* A sequencer's machine begins with its configuration. */
static bool
sequencer_hurry(struct sim *sim)
{
	struct protocol_config *config = node_machine(&sim->nodes[set_first(S(0))], 0);
	config->view_timeout_ns = sim->options.view_timeout_ns / 4;
	return true;
}

/* The story needs PROBEs that pile up, which the sequencer otherwise prevents. */
static void
tell_unpaced(const struct scenario *s)
{
	pause_is_untold = true;
	scenario_tell(s);
	pause_is_untold = false;
}

static void
pile_tell(struct pile p)
{
	pile = p;
	const struct scenario s = {
	    .id = "anchor kept",
	    .story = "unstable checkpoints pile up, and then all must return to their anchor",
	    .mode = "neobft",
	    .operations = 30,
	    .disk = p.disk,
	    .settings = {.checkpoint_interval = p.interval},
	    .faulty = R(3),
	    .horizon_ns = (1300 + 5 * p.slots + 180 * p.view) * MS,
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = pile_is_left,
			.act = p.disk ? SCENARIO_FAULT : SCENARIO_COUNT,
			.fault = {.kind = FAULT_POWER, .from = REPLICAS, .end_ns = MS}},
		    {.every_ns = 5 * MS,
			.times = UINT32_MAX,
			.until = 1,
			.act = SCENARIO_FORGE,
			.mutate = probe_write,
			.fault = {.from = R(3), .to = S(0)}},
		    {.like = is_lost_while_piling, .until = 1, .act = SCENARIO_DROP},
		    {.from = R(3), .after = 1, .lasting = true, .act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_CHANGE,
			.from = R(3),
			.at_ns = 10 * MS,
			.act = SCENARIO_MUTATE,
			.mutate = bound_inflate},
		    {.when = checkpoints_overflow, .lasting = true, .optional = true},
		    {.when = sequencer_hurry},
		    {.type = NEOBFT_BACKLOG, .until = 1, .optional = true, .act = SCENARIO_DROP},
		},
	};
	tell_unpaced(&s);
}

static void
anchor_outlasts_probes(void)
{
	pile_tell((struct pile){.interval = 16, .slots = 64, .view = 2});
	pile_tell((struct pile){.interval = 16, .slots = 64, .view = 2, .disk = true});
}

static void
anchor_outlasts_beginnings(void)
{
	pile_tell((struct pile){.interval = 1, .slots = 1, .view = 18});
	pile_tell((struct pile){.interval = 2, .slots = 4, .view = 10});
	pile_tell((struct pile){.interval = 8, .slots = 1, .view = 26, .disk = true});
}

static void
seen_inflate(struct scenario_letter *l)
{
	const struct leaving leaving = {.rank = 1, .seen = 1000};
	memcpy(l->letter->header->digest, &leaving, sizeof(leaving));
}

static bool
logs_are_full_above(struct sim *sim, uint64_t stable)
{
	for (uint16_t i = 0; i < 3; i++) {
		const struct neobft *r = node_machine(&sim->nodes[i], 0);
		if (r->active || r->made.rank != 2 || r->stable != stable || r->top < stable + 32)
			return false;
	}
	return true;
}

static bool
logs_are_full(struct sim *sim)
{
	return logs_are_full_above(sim, 1);
}

static bool
logs_are_full_again(struct sim *sim)
{
	return logs_are_full_above(sim, 8);
}

static void
votes_outlast_a_step_back(void)
{
	const struct scenario s = {
	    .id = "votes undone",
	    .story = "all step back to a stable checkpoint, and then the next becomes stable",
	    .mode = "neobft",
	    .clients = 24,
	    .operations = 4000,
	    .faulty = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = logs_are_full},
		    {.after = 1, .when = logs_are_full_again},
		    {.from = R(3), .after = 2, .lasting = true, .act = SCENARIO_DROP},
		    {.type = NEOBFT_SYNC, .seq = SCENARIO_IS(8), .until = 1, .act = SCENARIO_DROP},
		    {.type = NEOBFT_SYNC, .seq = SCENARIO_IS(16), .until = 2, .act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_CONFIRM, VIEW(1), .act = SCENARIO_DROP},
		    {.type = NEOBFT_WISH, VIEW(2), .act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_CHANGE,
			.from = R(3),
			VIEW(1),
			.act = SCENARIO_MUTATE,
			.mutate = seen_inflate},
		},
	};
	scenario_tell(&s);
}

/* View 1 begins at slot 46, without replica 2. Replica 0 has room up to slot 49. */
static bool
is_lost_while_cramping(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (to >= sim->replicas_count || !sim->nodes[to].up)
		return false;
	const struct neobft *r = node_machine(&sim->nodes[to], 0);
	if (h->type == NEOBFT_SYNC || h->type == NEOBFT_STABLE)
		return h->view == 0 ? to == 0 && h->seq > 1 : h->sender == 3 && to != 1;
	if (h->type == NEOBFT_VIEW_CONFIRM || h->type == NEOBFT_VIEW_BEGUN)
		return to == 2 && h->view == 1 && r->me.view < 2;
	return h->type == MESSAGE_ORDERED && r->start.rank == 1 && h->seq > 44;
}

static bool
second_is_beyond_49(struct sim *sim)
{
	return scenario_figure(sim, 1, "executed_seq") > 49;
}

static void
beginning_at_the_logs_end(void)
{
	const struct scenario s = {
	    .id = "cramped",
	    .story = "a laggard's log is full of what leads to a beginning that it cannot settle",
	    .mode = "neobft",
	    .clients = 24,
	    .operations = 4000,
	    .disk = true,
	    .lost = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = second_is_beyond_49,
			.lasting = true,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_CRASH, .from = R(3), .end_ns = FAULT_NEVER / 2}},
		    {.like = is_lost_while_cramping, .act = SCENARIO_DROP},
		},
	    .expect = view_moved,
	};
	scenario_tell(&s);
}

/* Every slot is a PROBE. Replica 1 settles up to 40, and replica 2 nothing. */
static bool
is_lost_while_spreading(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	if (h->type == NEOBFT_SYNC || h->type == NEOBFT_STABLE)
		return to == 2 || (to == 1 && h->sender == 3 && h->seq > 40);
	return h->type == MESSAGE_REQUEST || h->type == NEOBFT_WISH;
}

static bool
first_has_52(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[0], 0);
	return r->top >= 52;
}

static void
common_vote_is_kept(void)
{
	const struct scenario s = {
	    .id = "ninth vote",
	    .story = "a laggard needs the one checkpoint that both other replicas know as stable",
	    .mode = "neobft",
	    .faulty = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = first_has_52},
		    {.every_ns = 5 * MS,
			.times = UINT32_MAX,
			.until = 1,
			.act = SCENARIO_FORGE,
			.mutate = probe_write,
			.fault = {.from = R(3), .to = S(0)}},
		    {.like = is_lost_while_spreading, .until = 1, .act = SCENARIO_DROP},
		    {.when = sequencer_hurry},
		    {.from = R(3), .after = 1, .lasting = true, .act = SCENARIO_DROP},
		},
	};
	tell_unpaced(&s);
}

static bool
three_have_reached(struct sim *sim, uint64_t view, uint64_t rank)
{
	for (uint16_t i = 0; i < 3; i++) {
		const struct neobft *r = sim->nodes[i].up ? node_machine(&sim->nodes[i], 0) : NULL;
		if (r == NULL || r->me.view < view || r->start.rank < rank)
			return false;
	}
	return true;
}

static bool
view_2_is_left(struct sim *sim)
{
	return three_have_reached(sim, 3, 1);
}

static bool
beginning_is_being_saved(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[0], 0);
	return r->next.head.start.rank == 3 &&
	       snapshots_writing(sim->nodes[0].replica->archive.snapshots) ==
		   r->next.head.start.seq;
}

static bool
beginning_is_saved(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[0], 0);
	return r->next.head.start.rank == 3 &&
	       snapshots_whole(sim->nodes[0].replica->archive.snapshots) == r->next.head.start.seq;
}

static bool
is_lost_while_crossing(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->type == NEOBFT_VIEW_BEGUN && h->view == 2)
		return to != 0 || !three_have_reached(sim, 3, 2);
	return (h->type == NEOBFT_SYNC && h->seq > 1) ||
	       (h->type == NEOBFT_VIEW_CONFIRM && h->view == 2 && to != 3);
}

static void
bound_is_20(struct scenario_letter *l)
{
	const struct leaving leaving = {.rank = 1, .seen = 20};
	l->letter->header->seq = 20;
	memcpy(l->letter->header->digest, &leaving, sizeof(leaving));
}

/* Replica 3 alone adopts view 2, and the others view 1. Its proof turns up late. */
static struct scenario
crossing(bool (*power_fails)(struct sim *sim))
{
	return (struct scenario){
	    .id = "crossing",
	    .story = "the power fails, and the only holder of the last beginning falls silent",
	    .mode = "neobft",
	    .clients = 24,
	    .operations = 4000,
	    .disk = true,
	    .faulty = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = power_fails,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}},
		    {.when = view_2_is_left},
		    {.from = R(3), .after = 1, .lasting = true, .act = SCENARIO_DROP},
		    {.like = is_lost_while_crossing, .until = 1, .act = SCENARIO_DROP},
		    {.type = NEOBFT_VIEW_CONFIRM,
			VIEW(1),
			.until = 2,
			.act = SCENARIO_HOLD,
			.amount = 2},
		    {.type = NEOBFT_VIEW_CHANGE,
			.from = R(3),
			VIEW(2),
			.act = SCENARIO_MUTATE,
			.mutate = bound_is_20},
		},
	};
}

static void
fetched_beginning_misses_the_disk(void)
{
	const struct scenario s = crossing(beginning_is_being_saved);
	scenario_tell(&s);
}

static bool
first_is_stranded(struct sim *sim)
{
	const struct neobft *r = sim->nodes[0].up ? node_machine(&sim->nodes[0], 0) : NULL;
	if (r != NULL && r->stranded)
		sim_fail(sim, "replica 0 does not recognise its snapshot");
	return false;
}

static void
adoption_misses_the_disk(void)
{
	struct scenario s = crossing(beginning_is_saved);
	s.rules[6] =
	    (struct scenario_rule){.after = 1, .when = first_is_stranded, .optional = true};
	scenario_tell(&s);
}

/* Stands in for slow operations: for half a timeout after a restart, nothing is executed. */
static bool
slow_start_is_over(struct sim *sim)
{
	uint32_t over = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++) {
		struct neobft *r = sim->nodes[i].up ? node_machine(&sim->nodes[i], 0) : NULL;
		if (r == NULL || !r->remembered)
			continue;
		bool slow = r->tick < NEOBFT_TICKS_PER_TIMEOUT / 2;
		r->me.config.window = slow ? 0 : sim->plan.protocol.window;
		over += !slow;
	}
	return over == sim->replicas_count;
}

static void
votes_outlast_a_slow_start(void)
{
	const struct scenario s = {
	    .id = "slow start",
	    .story = "after a power cut, a checkpoint is proven before anybody has it again",
	    .mode = "neobft",
	    .disk = true,
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.at_ns = 200 * MS,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_POWER, .from = REPLICAS, .end_ns = MS}},
		    {.after = 1, .when = slow_start_is_over},
		    {.type = NEOBFT_SYNC, .seq_every = 8, .until = 1, .act = SCENARIO_DROP},
		    {.type = NEOBFT_WISH, .until = 2, .act = SCENARIO_DROP},
		},
	};
	scenario_tell(&s);
}

static bool
view_1_is_on_disk(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[3], 0);
	return r->peers[0].rank == 2 && r->peers[1].rank == 2 && r->peers[2].rank == 2;
}

static void
retrace_outlasts_a_late_proof(void)
{
	struct scenario s = crossing(view_1_is_on_disk);
	s.rules[0].fault.from = REPLICAS;
	s.rules[2].after = 7;
	s.rules[6] = (struct scenario_rule){.after = 1, .when = slow_start_is_over};
	s.rules[7] = (struct scenario_rule){
	    .type = NEOBFT_VIEW_BEGUN, VIEW(2), .until = 1, .act = SCENARIO_DROP, .optional = true};
	scenario_tell(&s);
}

/* Replica 0 alone begins view 1 at slot 12. The others begin view 2 at 6, and view 3 at 12. */
static bool
is_lost_while_forking(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (to >= sim->replicas_count)
		return false;
	const struct neobft *first = node_machine(&sim->nodes[0], 0);
	const struct neobft *r = node_machine(&sim->nodes[to], 0);
	if (h->type == MESSAGE_ORDERED) {
		uint64_t last = to != 0 && r->me.view == 0 ? 5 : 11;
		return r->start.rank != 2 &&
		       max_u64(r->start.seq, 1) + h->seq > last + r->start.number;
	}
	if (h->type == NEOBFT_VIEW_CONFIRM && h->view == 1)
		return to != 0;
	return h->type != MESSAGE_TICK && first->start.rank == 2 && (to == 0 || h->sender == 0);
}

static bool
beginnings_collide(struct sim *sim)
{
	const struct neobft *a = node_machine(&sim->nodes[0], 0);
	const struct neobft *b = node_machine(&sim->nodes[1], 0);
	return a->voted > a->start.seq && a->start.seq == b->start.seq &&
	       b->stable == b->start.seq && !digest_equal(a->start.state32, b->start.state32);
}

static void
other_state_at_the_same_slot(void)
{
	const struct scenario s = {
	    .id = "same slot",
	    .story = "a later view begins at the slot of a bypassed one, with another state",
	    .mode = "neobft",
	    .clients = 24,
	    .operations = 4000,
	    .lost = R(3),
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = beginnings_collide,
			.lasting = true,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_CRASH, .from = R(3), .end_ns = FAULT_NEVER / 2}},
		    {.like = is_lost_while_forking, .until = 1, .act = SCENARIO_DROP},
		},
	};
	scenario_tell(&s);
}

/* Of seven, replica 1 is bound to 11 and the others to 5. Replica 0 alone gets view 1's proof. */
static bool
is_lost_while_bypassing(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (to >= sim->replicas_count || !sim->nodes[to].up)
		return false;
	const struct neobft *r = node_machine(&sim->nodes[to], 0);
	uint64_t last = to == 0 || (to != 1 && r->me.view == 0) ? 5 : 11;
	if (h->type == MESSAGE_ORDERED)
		return max_u64(r->start.seq, 1) + h->seq > last + r->start.number;
	return h->type == NEOBFT_VIEW_CONFIRM && h->view == 1 && to != 0;
}

static bool
first_has_fetched(struct sim *sim)
{
	const struct neobft *r = node_machine(&sim->nodes[0], 0);
	return r->arrived;
}

static bool
snapshot_is_12(struct sim *sim)
{
	return sim->nodes[0].up && snapshots_whole(sim->nodes[0].replica->archive.snapshots) == 12;
}

static bool
snapshot_is_replaced(struct sim *sim)
{
	return sim->nodes[0].up && !snapshot_is_12(sim);
}

static bool
five_have_settled_8(struct sim *sim)
{
	for (uint16_t i = 2; i < 7; i++) {
		if (scenario_figure(sim, i, "stable") != 8)
			return false;
	}
	return true;
}

static void
snapshot_is_bypassed(void)
{
	const struct fault cut = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS};
	const struct fault crash = {
	    .kind = FAULT_CRASH, .from = R(1) | R(2), .end_ns = FAULT_NEVER / 2};
	const struct scenario s = {
	    .id = "bypassed snapshot",
	    .story = "a replica restarts from a bypassed beginning, and the quorum needs it",
	    .mode = "neobft",
	    .faults = 2,
	    .clients = 24,
	    .operations = 4000,
	    .disk = true,
	    .lost = crash.from,
	    .answered_ns = 5000 * MS,
	    .rules =
		{
		    {.when = first_has_fetched},
		    {.after = 1, .when = snapshot_is_12, .act = SCENARIO_FAULT, .fault = cut},
		    {.after = 2,
			.when = five_have_settled_8,
			.lasting = true,
			.act = SCENARIO_FAULT,
			.fault = crash},
		    {.after = 3, .when = snapshot_is_replaced, .act = SCENARIO_FAULT, .fault = cut},
		    {.from = R(0) | R(1), .after = 1, .until = 3, .act = SCENARIO_DROP},
		    {.to = R(0) | R(1), .after = 1, .until = 3, .act = SCENARIO_DROP},
		    {.like = is_lost_while_bypassing, .until = 3, .act = SCENARIO_DROP},
		},
	};
	scenario_tell(&s);
}

static const struct unit_story stories[] = {
    STORY(snapshot_is_bypassed),
    STORY(other_state_at_the_same_slot),
    STORY(common_vote_is_kept),
    STORY(fetched_beginning_misses_the_disk),
    STORY(adoption_misses_the_disk),
    STORY(votes_outlast_a_slow_start),
    STORY(retrace_outlasts_a_late_proof),
    STORY(votes_outlast_a_step_back),
    STORY(beginning_at_the_logs_end),
    STORY(anchor_outlasts_probes),
    STORY(anchor_outlasts_beginnings),
    STORY(former_view_is_backed_up),
    STORY(laggard_confirms_in_vain),
    STORY(drop_one),
    STORY(drop_all),
    STORY(reordered),
    STORY(last_lost),
    STORY(batches),
    STORY(leader_gone),
    STORY(sequencer_gone),
    STORY(sequencer_restarts),
    STORY(lives),
    STORY(both_gone),
    STORY(behind),
    STORY(view_alone),
    STORY(neobft_anew),
    STORY(made_again),
    STORY(leader_cuts),
    STORY(denied),
    STORY(leader_forks),
    STORY(checkpoint_denied),
    STORY(forgotten),
    STORY(former_stand),
    STORY(uncovered),
    STORY(left_is_left),
    STORY(last_of_five_sequencers),
    STORY(last_of_four_sequencers),
    STORY(spoiled_leader_is_passed),
    STORY(spare_gives_way),
    STORY(restarts_do_not_prolong_a_spare),
    STORY(spare_is_left_ever_more_rarely),
};

UNIT_MAIN("scenarios_neobft", stories)
