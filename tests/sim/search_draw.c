/* SPDX-License-Identifier: Apache-2.0 */
/* See search_draw.h. */
#include "search_draw.h"

#include "protocols/common/numbers.h"
#include "search_moves.h"
#include "search_rounds.h"
#include "swarm_drawer.h"

enum {
	STREAM_PHASE = 32,
	STEPS_MAX = 110,    /* steps are numbered in a byte, and a phase may have 90 */
	TWINS_MAX = 12,	    /* nodes */
	PARTED_MAX = 8,	    /* nodes whose partitions are enumerated */
	LEAPS_USUAL = 12,   /* longer outages cost so much that they are rare */
	ROUNDS_MAX = 200,   /* of a phase */
	ROUNDS_ROOM = 2000, /* no phase begins after so many faults */
	LEAPS_SIEGE = 500,
	OBSTRUCTION_ODDS = 24, /* one in so many endings in which liars go on */
	FAIRNESS_ODDS = 12,    /* of all endings; twice as many if liars go on */
	ABSENCE_ODDS = 16,
};

enum cut { CUT_NONE, CUT_MUTE, CUT_DEAF, CUT_BOTH, CUT_RESTART, CUT_AMNESIA };

/* Who crashes for good before the network heals. */
enum ending {
	ENDING_PLAIN,	   /* nobody */
	ENDING_AMNESIA,	   /* nobody, but a replica has to recover */
	ENDING_BLACKOUT,   /* nobody, but all restart */
	ENDING_HINDERED,   /* nobody, but the leader or a sequencer stays hindered */
	ENDING_SWARM,	   /* as in a swarm */
	ENDING_DEPENDENCE, /* others than those that were set apart */
	ENDING_SINGLED,	   /* those that were set apart */
	ENDING_ACTOR,	   /* the replica that gave the last cue */
	ENDING_BROADCAST,  /* a replica in the middle of a broadcast */
	ENDINGS_COUNT,
};

static struct adversary {
	struct drawer drawer;
	struct fault_model model;
	/* Each world has one copy of every liar. The first has the originals. */
	replica_set worlds[SEARCH_REPLICAS_MAX];
	uint32_t worlds_count;
	bool has_puppets;     /* the mode's struct sim_history speaks for the liars */
	replica_set singled;  /* the replicas that the last phase has set apart */
	uint32_t phase_first; /* the last phase's first fault */
	/* Habits. */
	void (*move)(struct drawer *d);
	enum fault_cue cue; /* ends a turn */
	uint64_t style;	    /* of rounds */
	enum cut cut;
	uint32_t private_types; /* reach only those whose turn it is, mask */
	bool bare;		/* proposals reach no more than a quorum */
	bool cuts_actor;	/* the cut strikes the replica that gave the cue instead of those */
} adversary;

/* ---- The liars ------------------------------------------------------------------ */

static void
world_add(struct drawer *d)
{
	for (replica_set left = d->liars; left != 0; left &= left - 1) {
		replica_set twin = d->all + 1;
		lasting_add(
		    d, (struct fault){.kind = FAULT_TWIN, .from = left & -left, .to = twin});
		d->all |= twin;
		adversary.worlds[adversary.worlds_count] |= twin;
	}
	adversary.worlds_count++;
}

static void
liars_draw(struct drawer *d)
{
	const struct sim_config *config = d->sim->config;
	uint32_t victims = set_count(d->replicas & ~d->liars);
	uint32_t worlds = PICK(&d->random, 1, 1, 1, 2, 2, victims);
	if (config->twins_rounds != 0)
		worlds = 2;
	else
		adversary.has_puppets = config->protocol.hooks->history != NULL && chance(d, 70);
	/* With the amount 0 it never strikes, and only tells the oracles who may lie. */
	lasting_add(
	    d, (struct fault){
		   .kind = FAULT_SILENT, .from = d->liars, .amount = adversary.has_puppets});
	adversary.worlds[adversary.worlds_count++] = d->liars;
	if (adversary.has_puppets)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = d->liars});
	while (!adversary.has_puppets && adversary.worlds_count < worlds &&
	       adversary.worlds_count * set_count(d->liars) <= TWINS_MAX)
		world_add(d);
}

void
search_cast_draw(struct sim *sim)
{
	struct drawer *d = &adversary.drawer;
	adversary = (struct adversary){.model = sim_fault_model(sim)};
	*d = swarm_drawer(sim, &adversary.model);
	swarm_parts_draw(d);
	/* A wrong clock matters most where the first batches get their time. */
	if (d->wrong_clock != 0 && chance(d, 50))
		d->wrong_clock = d->sequencers != 0 ? d->sequencers & -d->sequencers : 1;
	/* A store runs sequencer k on the host of replica k. */
	if ((d->wrong_clock & d->sequencers) != 0)
		d->wrong_clock |= d->wrong_clock >> set_first(d->sequencers);
	/* A liar matters most as the first leader. */
	if (d->liars != 0 && !set_has(d->liars, 0) && sim->config->twins_rounds == 0 &&
	    chance(d, 40))
		d->liars = (d->liars & (d->liars - 1)) | 1;
	if (d->liars != 0)
		liars_draw(d);
	d->clients_lie &= (d->liars == 0 || chance(d, 25)) && sim->config->twins_rounds == 0;
	if (d->clients_lie)
		lasting_add(d,
		    (struct fault){.kind = FAULT_FLOOD, .from = replica_bit(set_last(d->clients))});
	adversary.singled = d->victim;
	d->schedule = &sim->cued;
}

/* ---- Steps ---------------------------------------------------------------------- */

/* The cluster goes on without one type of message, in all or in part. */
static void
type_loss_draw(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault_omission o = {.types = chance(d, 60) ? m->checkpoint : 0};
	if (o.types == 0 && m->type_last != 0)
		o.types = 1U << below(d, min_u32(m->type_last + 1U - MESSAGE_PROTOCOL, 31));
	o.percent = (uint8_t)PICK(&d->random, 40, 60, 100);
	o.fields = OMISSION_SENDER | OMISSION_SEQ;
	o.seed = (uint16_t)below(d, UINT16_MAX);
	add(d, (struct fault){.kind = FAULT_OMISSION,
		   .from = d->all,
		   .to = chance(d, 50) ? d->all : some_of(d, d->replicas),
		   .amount = fault_omission_pack(o)});
}

/* ---- Twins (Bano et al., OPODIS 2021) --------------------------------------------- */

static uint32_t
parted_count(const struct drawer *d)
{
	return set_count(d->replicas | twins_of(d));
}

/* The partitions in which one part could be a quorum, and the whole network. */
uint32_t
search_twins_choices(void)
{
	const struct drawer *d = &adversary.drawer;
	return d->model->replicas_count * (partition_count(parted_count(d), d->model->quorum) + 1);
}

/* A protocol names its own leaders, so the views before the chosen one's are made to fail. */
void
search_twins_draw(uint32_t choice)
{
	struct drawer *d = &adversary.drawer;
	const struct fault_model *m = d->model;
	uint32_t n = m->replicas_count;
	replica_set parts[3] = {0};
	struct fault leader = {.kind = FAULT_LEADER, .from = replica_bit(choice % n)};
	if (choice >= n)
		partition_at(parted_count(d), m->quorum, choice / n - 1, parts);
	step_now(d, 2);
	for (uint32_t i = 1; i < 3 && parts[i] != 0; i++) {
		replica_set twins = (parts[i] & ~d->replicas)
				    << (m->clients_count + m->sequencers_count);
		add(d, (struct fault){.kind = FAULT_PARTITION,
			   .from = (parts[i] & d->replicas) | twins,
			   .to = d->replicas | twins_of(d)});
	}
	for (uint16_t i = 0; i < d->sim->nodes_count; i++)
		leader.to |= d->sim->nodes[i].identity == choice % n ? replica_bit(i) : 0;
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 2});
	add(d, leader);
	wait_for(d, m->rotates ? CUE_LEFT : CUE_ANSWERED);
}

/* ---- Moves: each draws one phase -------------------------------------------------- */

static void
steps_move(struct drawer *d)
{
	for (uint64_t left = 1 + below(d, 4); left > 0; left--)
		swarm_step_draw(d);
	wait_for(d, any_cue(d));
}

static void
minority_move(struct drawer *d)
{
	adversary.singled = swarm_round_draw(d);
}

static void
cut_add(struct drawer *d, enum cut cut, replica_set nodes)
{
	replica_set others = d->replicas | twins_of(d);
	struct fault restart = {.kind = off_kind(d), .from = nodes, .end_ns = d->model->delay_ns};
	if (cut == CUT_MUTE || cut == CUT_BOTH)
		add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = nodes, .to = others});
	if (cut == CUT_DEAF || cut == CUT_BOTH)
		add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = others, .to = nodes});
	if (d->model->amnesia && (cut == CUT_AMNESIA || !d->model->durable))
		restart.kind = FAULT_AMNESIA;
	if (cut >= CUT_RESTART)
		add(d, restart);
}

/* A minority misses the proposals of its turn, also when they are repeated in the next one. */
static void
proposals_hide(struct drawer *d, replica_set previous)
{
	struct fault f = {.kind = FAULT_UNHEARD,
	    .from = d->all,
	    .to = adversary.singled,
	    .amount = sim_type_mask(d->model->leader_type)};
	add(d, f);
	f.to = previous;
	f.amount |= UINT64_C(1) << FAULT_VIEWS_SHIFT;
	add(d, f);
}

/* Minorities take turns: each learns something that the others do not, and is cut off with it. */
static void
turns_move(struct drawer *d)
{
	struct adversary *a = &adversary;
	for (uint64_t left = 1 + below(d, 8); left > 0; left--) {
		replica_set others =
		    d->replicas != a->singled ? d->replicas & ~a->singled : a->singled;
		replica_set previous = a->singled;
		a->singled = one_of(d, others);
		for (uint32_t i = 1; i < d->model->faults; i++)
			a->singled |= one_of(d, others);
		step_now(d, 2);
		if (a->private_types != 0)
			add(d, (struct fault){.kind = FAULT_UNHEARD,
				   .from = d->all,
				   .to = d->all & ~d->clients & ~a->singled,
				   .amount = a->private_types});
		if (a->bare)
			proposals_hide(d, previous);
		cut_add(d, a->cut, a->cuts_actor ? ROLE_ACTOR : a->singled);
		wait_for(d, a->cue);
	}
}

/* Replicas restart just after they have said something, and may have to say it again. */
static void
restarts_move(struct drawer *d)
{
	static const enum fault_cue cues[] = {CUE_PROPOSED, CUE_PROPOSED, CUE_WRITTEN, CUE_ANSWERED,
	    CUE_EXECUTED, CUE_LEFT, CUE_STABLE, CUE_FETCHED, CUE_SENT};
	const replica_set struck[] = {ROLE_ACTOR, ROLE_ACTOR, ROLE_LEADER, d->replicas, d->victim};
	for (uint64_t left = 1 + below(d, 4); left > 0; left--) {
		bool opens = d->step.step <= 1;
		step_now(d, 2);
		if (d->model->durable && (opens || chance(d, 50)))
			add(d, (struct fault){.kind = FAULT_SLOW_DISK,
				   .from = ROLE_LEADER,
				   .amount = 20 * d->model->delay_ns});
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = below(d, 12)});
		wait_for(d, opens ? CUE_PROPOSED : ANY_OF(d, cues));
		step_now(d, 1);
		d->step.lag_ns = chance(d, 50) ? 0 : below(d, 3 * d->model->delay_ns);
		cut_add(d, chance(d, 75) ? CUT_RESTART : CUT_AMNESIA, ANY_OF(d, struck));
		if (d->sequencers != 0 && chance(d, 30))
			cut_add(d, CUT_AMNESIA, d->sequencers);
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = below(d, 8)});
	}
}

static void
rounds_move(struct drawer *d)
{
	step_now(d, 1);
	if (adversary.has_puppets)
		add(d, (struct fault){.kind = FAULT_HISTORY,
			   .from = d->liars,
			   .to = d->replicas & ~d->liars,
			   .amount = adversary.style});
	uint32_t type = chance(d, 80) ? ROUND_PLAIN : PICK(&d->random, ROUND_STEADY, ROUND_RELAPSE);
	for (uint64_t left = 1 + below(d, ROUNDS_MAX >> below(d, 3)); left > 0; left--) {
		if (chance(d, 2))
			adversary.style = below(d, UINT32_MAX);
		add(d, (struct fault){.kind = FAULT_ROUND,
			   .type = (uint8_t)(chance(d, 3) ? ROUND_PLAIN : type),
			   .amount = adversary.style << ROUND_STYLE_SHIFT | below(d, UINT32_MAX)});
	}
	if (d->liars != 0 && !adversary.has_puppets && chance(d, 50))
		swarm_lie_draw(d);
}

/* A replica's messages arrive only when it has lost its memory since, and perhaps recovered. */
static void
ghosts_move(struct drawer *d)
{
	uint64_t late_ns = (1 + below(d, 12)) * d->timeout_ns;
	replica_set late = chance(d, 50) ? d->all : one_of(d, d->replicas);
	wait_for(d, CUE_RECOVERED);
	add(d,
	    (struct fault){.kind = FAULT_SLOW, .from = d->victim, .to = late, .amount = late_ns});
	add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->victim, .to = d->all & ~late});
	for (uint32_t i = 0; i < 2; i++) {
		if (i > 0 || chance(d, 70))
			cut_add(d, CUT_AMNESIA, d->victim);
		step_now(d, 1);
		d->step.lag_ns = span(d, 4 * d->timeout_ns) + i * late_ns;
	}
	add(d, (struct fault){.kind = FAULT_LOAD});
}

/* The power fails while replicas differ in what they know. */
static void
blackouts_move(struct drawer *d)
{
	for (uint64_t left = 1 + below(d, 6); left > 0; left--) {
		wait_for(d, CUE_ANSWERED);
		type_loss_draw(d);
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = 4 + below(d, 20)});
		step_now(d, 1);
		d->step.lag_ns = d->timeout_ns / 2;
		cut_add(d, CUT_RESTART, d->replicas);
	}
}

/* Hundreds of views fail: all, every other one, or those of correct leaders. Replicas may restart.
 */
static void
siege_move(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {.kind = FAULT_UNHEARD, .to = d->all};
	f.from = chance(d, 50) ? d->all : d->replicas & UINT64_MAX / 3; /* every other one */
	f.amount = chance(d, 30) ? sim_normal_case(d->sim) : sim_type_mask(m->leader_type);
	if (d->liars != 0 && chance(d, 30))
		f.from = d->replicas & ~d->liars;
	uint32_t parts = PICK(&d->random, 1, 1, 4, 8);
	uint64_t leaps = 1 + below(d, LEAPS_SIEGE / parts);
	enum cut cut = (enum cut)PICK(&d->random, CUT_RESTART, CUT_RESTART, CUT_BOTH);
	step_now(d, parts + 1);
	add(d, f);
	for (uint32_t i = 0; i < parts; i++) {
		step_now(d, 1);
		if (i > 0)
			cut_add(d, cut,
			    cut == CUT_BOTH ? one_of(d, d->replicas) : some_of(d, d->replicas));
		add(d, (struct fault){.kind = FAULT_LEAPS, .from = d->all, .amount = leaps});
	}
}

/* A replica falls behind. The phase ends just when it fetches a state, or has fetched it. */
static void
laggard_move(struct drawer *d)
{
	replica_set laggard = chance(d, 50) ? ROLE_LEADER : one_of(d, d->replicas);
	step_now(d, 8);
	if (chance(d, 60))
		type_loss_draw(d);
	step_now(d, 3);
	cut_add(d, CUT_BOTH, laggard);
	wait_for(d, CUE_LOADED);
	wait_for(d, CUE_LOADED);
	step_now(d, 3);
	add(d, (struct fault){.kind = FAULT_LOSS,
		   .from = d->replicas,
		   .to = d->replicas,
		   .amount = PICK(&d->random, 0, 300, 600)});
	wait_for(d, chance(d, 50) ? CUE_FETCHING : CUE_FETCHED);
	if (chance(d, 40)) {
		wait_for(d, CUE_TIME);
		cut_add(d, CUT_RESTART, ROLE_ACTOR);
	}
	adversary.singled = one_of(d, d->replicas);
}

/* The liars lie as leaders of a working cluster, or in the view changes that lead there. */
static void
deceit_move(struct drawer *d)
{
	const struct fault leader = {
	    .kind = FAULT_LEADER, .from = d->liars, .to = d->liars | twins_of(d)};
	bool early = chance(d, 50);
	step_now(d, 1);
	if (!early)
		add(d, leader);
	step_now(d, 2);
	do
		search_lie_draw(d);
	while (chance(d, 30));
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 1 + below(d, 8)});
	if (early)
		add(d, leader);
	wait_for(d, chance(d, 50) ? CUE_LOADED : CUE_EXECUTED);
}

/* The liars get to lead, and then lie. */
static void
takeover_move(struct drawer *d)
{
	step_now(d, 1);
	add(d,
	    (struct fault){.kind = FAULT_LEADER, .from = d->liars, .to = d->liars | twins_of(d)});
	steps_move(d);
}

static void
twins_move(struct drawer *d)
{
	if (parted_count(d) > PARTED_MAX) {
		turns_move(d);
		return;
	}
	for (uint64_t left = 1 + below(d, 3); left > 0; left--)
		search_twins_draw((uint32_t)below(d, search_twins_choices()));
}

/* Each correct replica hears the liars of one world. A world may start again from nothing. */
static void
worlds_move(struct drawer *d)
{
	const struct adversary *a = &adversary;
	replica_set victims[SEARCH_REPLICAS_MAX] = {0};
	uint32_t next = 0;
	for (replica_set left = d->replicas & ~d->liars; left != 0;) {
		replica_set victim = one_of(d, left);
		victims[next++ % a->worlds_count] |= victim;
		left &= ~victim;
	}
	enum fault_kind kind = chance(d, 50) ? FAULT_ONE_WAY : FAULT_PARTITION;
	bool apart = chance(d, 30);
	step_now(d, 2 + (uint32_t)below(d, 12));
	for (uint32_t i = 0; i < a->worlds_count; i++) {
		replica_set others = (d->replicas | twins_of(d)) & ~a->worlds[i] & ~victims[i];
		add(d, (struct fault){.kind = kind,
			   .from = a->worlds[i] | (apart ? victims[i] : 0),
			   .to = others});
		/* Other requests make other proposals. */
		add(d,
		    (struct fault){
			.kind = FAULT_LOSS, .from = d->clients, .to = a->worlds[i], .amount = 400});
		if (chance(d, 15))
			cut_add(d, CUT_AMNESIA, a->worlds[i]);
	}
	if (chance(d, 50))
		add(d, (struct fault){
			   .kind = FAULT_LEADER, .from = d->liars, .to = d->liars | twins_of(d)});
	wait_for(d, chance(d, 50) ? CUE_LOADED : any_cue(d));
}

/* The cluster just works, and leaves silent liars ever more rounds to make up. */
static void
work_move(struct drawer *d)
{
	for (uint64_t left = 1 + below(d, 4); left > 0; left--)
		wait_for(d, CUE_LOADED);
}

static void
habits_draw(struct drawer *d)
{
	static void (*const moves[])(struct drawer * d) = {steps_move, steps_move, steps_move,
	    steps_move, turns_move, turns_move, turns_move, turns_move, minority_move,
	    minority_move, swarm_uneven_draw, swarm_strains_draw, twins_move, restarts_move,
	    restarts_move, restarts_move, work_move, ghosts_move, ghosts_move, laggard_move,
	    laggard_move, laggard_move, siege_move, siege_move, search_rolling_move,
	    search_handover_move, search_starvation_move, search_starvation_move};
	const struct fault_model *m = d->model;
	uint32_t proposals = sim_type_mask(m->leader_type) | FAULT_ORDERED;
	uint32_t votes = sim_type_mask(d->sim->config->protocol.known->vote_type);
	const uint32_t types[] = {
	    0, proposals, votes, votes, m->stages[0], m->stages[1], m->checkpoint, m->leaving};
	struct adversary *a = &adversary;
	a->move = m->durable && chance(d, 12) ? blackouts_move : ANY_OF(d, moves);
	if (d->liars != 0 && !a->has_puppets && chance(d, 40))
		a->move = chance(d, 70) ? deceit_move : takeover_move;
	if ((d->wrong_clock & d->replicas) != 0 && chance(d, 20))
		a->move = search_clock_move;
	if (a->worlds_count > 1 && chance(d, 40))
		a->move = worlds_move;
	if (chance(d, 40))
		a->move = rounds_move;
	a->style = below(d, UINT32_MAX);
	if (a->has_puppets && chance(d, 60))
		a->move = chance(d, 50) ? search_puppets_move : work_move;
	swarm_subsets_draw(d);
	a->cue = chance(d, 50) ? CUE_PROPOSED : any_cue(d);
	a->cut = (enum cut)PICK(&d->random, CUT_NONE, CUT_MUTE, CUT_MUTE, CUT_MUTE, CUT_DEAF,
	    CUT_BOTH, CUT_RESTART, CUT_AMNESIA);
	a->bare = chance(d, 35);
	a->private_types = a->bare && chance(d, 70) ? 0 : ANY_OF(d, types);
	a->cuts_actor = !a->bare && chance(d, 50);
	/* A bare quorum matters when a turn is a view, and one of its votes goes unheard. */
	if (a->bare) {
		a->cue = CUE_PROPOSED;
		a->cut = chance(d, 50) ? CUT_MUTE : a->cut;
	}
}

/* ---- Phases --------------------------------------------------------------------- */

bool
search_has_room(void)
{
	const struct drawer *d = &adversary.drawer;
	return d->step.step < STEPS_MAX && d->schedule->count < ROUNDS_ROOM &&
	       d->sim->active_count < SIM_ACTIVE_MAX / 2;
}

/* Mild faults that outlast a move, so that it meets replicas that differ. */
static void
background_draw(struct drawer *d)
{
	struct fault loss = {.kind = FAULT_LOSS, .from = d->all, .to = d->all};
	step_now(d, 4 + (uint32_t)below(d, 16));
	loss.amount = PICK(&d->random, 30, 100, 250);
	if (chance(d, 60))
		add(d, loss);
	if (chance(d, 50))
		type_loss_draw(d);
	if (d->liars != 0 && !adversary.has_puppets && chance(d, 50))
		search_lie_draw(d);
	if (d->clients_lie && chance(d, 60))
		add(d, (struct fault){.kind = FAULT_PARTIAL_VECTOR,
			   .from = replica_bit(set_last(d->clients)),
			   .to = some_of(d, d->replicas),
			   .amount = FAULT_VECTORS_ONLY});
	if (d->model->durable && chance(d, 40))
		add(d,
		    (struct fault){
			.kind = FAULT_SLOW_DISK, .from = target(d), .amount = d->timeout_ns / 16});
	if (d->wrong_clock != 0 && chance(d, 60))
		add(d, (struct fault){.kind = FAULT_WALL_CLOCK,
			   .from = d->wrong_clock,
			   .amount = chance(d, 70) ? HOUR_US : -HOUR_US});
}

void
search_phase_draw(uint64_t seed)
{
	struct drawer *d = &adversary.drawer;
	random_init(&d->random, seed, STREAM_PHASE);
	adversary.phase_first = d->schedule->count;
	if (chance(d, 50))
		background_draw(d);
	/* The first view has rules of its own. */
	if (adversary.phase_first == 0 && chance(d, 50))
		(chance(d, 50) ? restarts_move : work_move)(d);
	for (uint32_t count = d->schedule->count; d->schedule->count == count;) {
		if (adversary.move == NULL || chance(d, 50))
			habits_draw(d);
		adversary.move(d);
	}
	for (uint32_t i = adversary.phase_first; i < d->schedule->count; i++) {
		struct fault *f = &d->schedule->list[i];
		if (f->kind == FAULT_LEAPS && adversary.move != siege_move &&
		    adversary.move != search_starvation_move && chance(d, 90))
			f->amount = 1 + f->amount % LEAPS_USUAL;
	}
}

bool
search_liars_may_go_on(void)
{
	const struct schedule *s = adversary.drawer.schedule;
	for (uint32_t i = adversary.phase_first; i < s->count; i++) {
		if (fault_is_lie(s->list[i].kind) && s->list[i].end_ns == FAULT_NEVER)
			return true;
	}
	return adversary.drawer.liars != 0 && !adversary.has_puppets &&
	       chance(&adversary.drawer, 80);
}

/* The next proposal reaches one replica only, which may also be the only one that clients reach. */
static void
broadcast_break(struct drawer *d)
{
	replica_set others = d->replicas & ~one_of(d, d->replicas & ~d->liars);
	step_now(d, 1);
	if (chance(d, 60))
		lasting_add(
		    d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->clients, .to = others});
	wait_for(d, CUE_ANSWERED);
	wait_for(d, CUE_TIME);
	step_now(d, 2);
	add(d, (struct fault){.kind = FAULT_UNHEARD,
		   .from = d->all,
		   .to = others,
		   .amount = sim_type_mask(d->model->leader_type)});
	wait_for(d, d->model->rotates ? CUE_PROPOSED : CUE_SENT);
}

static void
hindrance_add(struct drawer *d)
{
	struct fault f = {.kind = FAULT_ONE_WAY, .from = d->clients, .to = ROLE_LEADER};
	if (d->model->sequencers_count > 1 && chance(d, 50))
		f = (struct fault){
		    .kind = FAULT_ONE_WAY, .from = d->all, .to = one_of(d, d->sequencers)};
	else if (d->model->durable && chance(d, 50))
		f = (struct fault){.kind = FAULT_SLOW_DISK,
		    .from = ROLE_LEADER,
		    .amount = d->timeout_ns / SWARM_SLOW_PART};
	else if (chance(d, 40))
		f.from = d->all;
	lasting_add(d, f);
}

/* Where a replica cannot recover, it counts as faulty for good: a link to nobody is cut. */
static void
amnesia_add(struct drawer *d)
{
	replica_set victim = target(d);
	step_now(d, 1);
	if (d->model->amnesia || d->model->single || d->liars != 0) {
		cut_add(d, CUT_AMNESIA, victim);
		return;
	}
	lasting_add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = victim});
	add(d, (struct fault){.kind = FAULT_AMNESIA, .from = victim, .end_ns = d->model->delay_ns});
}

/* Their odds fall with their cost. False: none was drawn. */
static bool
long_ending_draw(struct drawer *d)
{
	if (d->model->faults == 0 || d->sim->config->twins_rounds != 0 || adversary.has_puppets)
		return false;
	if (d->wrong_clock != 0 && chance(d, 4))
		search_clock_ending(d);
	else if (d->model->durable && d->liars == 0 && chance(d, 3))
		search_disks_ending(d);
	else if (d->model->durable && chance(d, d->liars != 0 ? 10 : 2))
		search_setback_ending(d);
	else if (d->model->faults > 1 && !d->model->rotates && chance(d, 25))
		search_orphan_ending(d);
	else if (d->liars == 0 && chance(d, 6))
		search_outage_ending(d);
	else if (d->liars == 0 && chance(d, 8))
		search_degradation_ending(d);
	else if (d->liars == 0 && chance(d, 3))
		search_batches_ending(d);
	else if (chance(d, 15))
		search_idle_ending(d);
	else if (d->liars != 0 && chance(d, d->sim->options.auth == AUTH_SIGN ? 30 : 12))
		search_laggard_ending(d);
	else if (d->liars != 0 && d->model->amnesia && chance(d, 15))
		search_reflection_ending(d);
	else
		return false;
	return true;
}

/* Crashes that would exceed f are refused when they are played. */
void
search_ending_draw(uint64_t seed, enum search_liars liars)
{
	struct drawer *d = &adversary.drawer;
	random_init(&d->random, seed, STREAM_PHASE);
	enum ending ending =
	    d->sim->config->twins_rounds != 0 ? ENDING_PLAIN : (enum ending)below(d, ENDINGS_COUNT);
	if (ending == ENDING_BLACKOUT && !d->model->durable)
		ending = ENDING_BROADCAST;
	/* A liar's first lie may be its best, so many are tried from states that have seen none. */
	if (adversary.has_puppets && chance(d, 70))
		search_puppets_move(d);
	if (adversary.has_puppets && random_mix(seed) % ABSENCE_ODDS == 0)
		search_absence_move(d);
	uint64_t odds = liars == SEARCH_LIARS_GO_ON ? FAIRNESS_ODDS / 2 : FAIRNESS_ODDS;
	if (!adversary.has_puppets && d->model->faults > 0 && d->sim->config->twins_rounds == 0 &&
	    random_mix(~seed) % odds == 0) {
		search_fairness_ending(d, liars == SEARCH_LIARS_GO_ON);
		ending = ENDING_PLAIN;
	} else if (liars == SEARCH_LIARS_GO_ON && !adversary.has_puppets && d->liars != 0 &&
		   random_mix(seed) % OBSTRUCTION_ODDS == 0) {
		search_obstruction_ending(d);
		ending = ENDING_PLAIN;
	} else if (liars == SEARCH_LIARS_GO_ON && chance(d, 55)) {
		search_policy_move(d);
		ending = ENDING_PLAIN;
	} else if (liars == SEARCH_LIARS_GO_ON && chance(d, 60)) {
		step_now(d, 1);
		search_reticence_draw(d);
		deceit_move(d);
		ending = ENDING_PLAIN;
	} else if (long_ending_draw(d)) {
		ending = ENDING_PLAIN;
	}
	if (ending == ENDING_AMNESIA)
		amnesia_add(d);
	if (ending == ENDING_BLACKOUT) {
		step_now(d, 1);
		cut_add(d, CUT_RESTART, d->replicas);
	}
	if (ending == ENDING_SWARM)
		swarm_ending_draw(d);
	if (ending == ENDING_BROADCAST && d->model->faults > 0)
		broadcast_break(d);
	step_now(d, 1);
	add(d, (struct fault){.kind = FAULT_LOAD});
	/* Liars that have not lied yet count as correct, so another replica may crash instead. */
	if (ending == ENDING_HINDERED)
		hindrance_add(d);
	if (ending == ENDING_DEPENDENCE)
		swarm_dependence_draw(d, adversary.singled);
	if (ending > ENDING_DEPENDENCE)
		lasting_add(
		    d, (struct fault){.kind = FAULT_CRASH,
			   .from = ending == ENDING_SINGLED ? adversary.singled : ROLE_ACTOR});
	if (d->liars != 0 && liars == SEARCH_LIARS_SILENT)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = d->liars | twins_of(d)});
	if (d->liars != 0 && d->sim->config->twins_rounds == 0 && chance(d, 30))
		lasting_add(d, (struct fault){.kind = FAULT_PREEMPT,
				   .from = d->liars,
				   .to = d->replicas & ~d->liars,
				   .amount = below(d, PREEMPT_AGES)});
	if (ending >= ENDING_DEPENDENCE && d->model->durable && chance(d, 25))
		cut_add(d, CUT_RESTART, d->replicas);
	if (liars == SEARCH_LIARS_GO_ON && d->sim->config->twins_rounds == 0)
		search_copying_draw(d);
}
