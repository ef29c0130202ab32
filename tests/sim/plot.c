/* SPDX-License-Identifier: Apache-2.0 */
/* See plot.h. One thread. */
#include "plot.h"

#include <string.h>

#include "engine/base/check.h"

enum {
	STREAM_PLOTS = 8, /* of the seed's random numbers */
	REPLICAS_MAX = SET_BITS,
	ALWAYS = 1000,	 /* in a thousand */
	TYPE_FIRST = 16, /* of a protocol's own messages */
};

/* Parts that replicas have: the order in which they were drawn says whose is which. */
struct plotter {
	struct random random;
	const struct fault_model *model;
	struct schedule *schedule;
	replica_set replicas; /* masks of nodes */
	replica_set clients;
	replica_set sequencers;
	replica_set faulty;
	replica_set parts[REPLICAS_MAX];
	uint64_t start_ns;
	uint64_t patience_ns; /* how long replicas wait for a leader */
	uint8_t step;	      /* the last one */
	uint8_t cue;
	uint64_t lag_ns;
};

static uint64_t
between(struct plotter *p, uint64_t low, uint64_t high)
{
	return low + random_below(&p->random, high - low + 1);
}

static bool
chance(struct plotter *p, uint32_t percent)
{
	return random_below(&p->random, 100) < percent;
}

/* Begins the next step: what is added from here on comes with it. */
static void
step(struct plotter *p, enum fault_cue cue, uint64_t lag_ns_max)
{
	p->step++;
	p->cue = (uint8_t)cue;
	p->lag_ns = random_below(&p->random, lag_ns_max + 1);
}

static void
add(struct plotter *p, const struct fault *fault)
{
	struct fault f = *fault;
	f.start_ns = p->start_ns;
	f.step = p->step;
	f.cue = p->cue;
	f.lag_ns = p->lag_ns;
	if (f.end_ns == 0)
		f.end_ns = p->model->horizon_ns;
	schedule_add(p->schedule, &f);
}

/* Each replica a part, those that lie anyway the last ones. */
static void
parts_draw(struct plotter *p)
{
	uint32_t n = p->model->replicas_count;
	uint32_t count = 0;
	check(n <= REPLICAS_MAX);
	for (uint32_t i = 0; i < n; i++) {
		if (!set_has(p->faulty, i))
			p->parts[count++] = replica_bit(i);
	}
	for (uint32_t i = count; i > 1; i--) {
		uint32_t other = (uint32_t)random_below(&p->random, i);
		replica_set part = p->parts[other];
		p->parts[other] = p->parts[i - 1];
		p->parts[i - 1] = part;
	}
	for (uint32_t i = 0; i < n; i++) {
		if (set_has(p->faulty, i))
			p->parts[count++] = replica_bit(i);
	}
}

static void
quiet(struct plotter *p, uint64_t lasts_ns)
{
	add(p, &(struct fault){.kind = FAULT_QUIET, .from = p->clients, .end_ns = lasts_ns});
}

static void
unheard(struct plotter *p, replica_set by, uint32_t types, uint8_t until)
{
	if (types != 0 && by != 0)
		add(p, &(struct fault){.kind = FAULT_UNHEARD,
			   .from = p->replicas | p->sequencers,
			   .to = by,
			   .amount = types,
			   .until = until});
}

static void
forgets(struct plotter *p, replica_set whom)
{
	add(p, &(struct fault){
		   .kind = FAULT_AMNESIA, .from = whom, .end_ns = between(p, 1, p->patience_ns)});
}

/* From now on it lies, in what its protocol's liars know best. */
static void
turns_liar(struct plotter *p, replica_set whom)
{
	struct fault f = {.from = whom, .to = (p->replicas | p->clients) & ~whom};
	f.end_ns = FAULT_NEVER;
	f.kind = FAULT_INVENT;
	f.amount = between(p, 50, 500);
	if (chance(p, 40))
		add(p, &f);
	f.kind = FAULT_CERTIFICATE;
	f.amount = chance(p, 60) ? ALWAYS : between(p, 50, 500);
	if (p->model->leaving != 0 && chance(p, 75))
		f.type = (uint8_t)(TYPE_FIRST + __builtin_ctz(p->model->leaving));
	add(p, &f);
}

/*
 * Each of them comes to know so much of the next slots: nothing, what is proposed, or that it
 * stands; and whether others have a checkpoint.
 */
static void
stages_draw(struct plotter *p, replica_set knows_all, uint8_t until)
{
	for (uint32_t i = 0; i < p->model->replicas_count; i++) {
		replica_set one = replica_bit(i);
		uint64_t stage = random_below(&p->random, 5);
		uint32_t types = stage < 4 ? p->model->stages[stage / 2] : 0;
		if ((knows_all & one) != 0)
			continue;
		if (chance(p, 50))
			types |= p->model->checkpoint;
		unheard(p, one, types, until);
	}
}

/* ---- Plots -------------------------------------------------------------------- */

/*
 * An operator restarts one replica after another, as soon as the one before has recovered; often
 * while nobody asks for anything. In the end another is gone for good.
 */
static void
turns_draw(struct plotter *p)
{
	uint32_t n = p->model->replicas_count;
	uint64_t count = between(p, 1, n < 7 ? n + 1 : 7);
	uint64_t first = random_below(&p->random, n);
	bool in_order = chance(p, 50);
	step(p, CUE_TIME, 0);
	if (chance(p, 70))
		quiet(p, chance(p, 70) ? 0 : between(p, 1, p->model->horizon_ns / 2));
	for (uint64_t i = 0; i < count; i++) {
		replica_set whom =
		    replica_bit((in_order ? first + i : random_below(&p->random, n)) % n);
		step(p, CUE_RECOVERED, chance(p, 50) ? 0 : 4 * p->patience_ns);
		if ((whom & p->faulty) == 0)
			forgets(p, whom);
	}
	if (chance(p, 40)) {
		step(p, CUE_RECOVERED, p->patience_ns);
		add(p, &(struct fault){
			   .kind = FAULT_CRASH, .from = p->parts[0], .end_ns = FAULT_NEVER});
	}
}

/* One replica alone comes to leave a view that the others are in, until step 2. */
static void
leaves_alone(struct plotter *p, replica_set whom)
{
	const struct fault_model *m = p->model;
	if (m->alarm != 0) {
		/* Others' complaints move it: all have cause, and it alone hears them. They go on
		   for a while when the cause is gone. */
		unheard(p, p->replicas, m->stages[0], 2);
		unheard(p, p->replicas & ~whom, m->alarm, (uint8_t)between(p, 2, 4));
		return;
	}
	if (chance(p, 85)) {
		/* It knows what is proposed, and never that it stands. */
		unheard(p, whom, m->stages[1] | m->checkpoint, 2);
		return;
	}
	/* Clients hear no answer, and ask all replicas; it alone does not know what became of that.
	 */
	unheard(p, whom, m->stages[0], 2);
	add(p, &(struct fault){.kind = FAULT_LOSS,
		   .from = p->replicas,
		   .to = p->clients,
		   .amount = ALWAYS,
		   .until = 2});
}

/* In most of these plots the first leader is the one who is cut off, and the next one is deaf. */
static void
parts_follow_leaders(struct plotter *p)
{
	for (uint32_t i = 0; i < 2; i++) {
		uint32_t at = 0;
		while (p->parts[at] != replica_bit(i))
			at++;
		p->parts[at] = p->parts[i + 1];
		p->parts[i + 1] = replica_bit(i);
	}
}

/*
 * One replica leaves a view that the others are in, and loses its memory of that; what it said
 * comes late, when it has recovered and voted for other things, and another one lies.
 */
static void
former_life_draw(struct plotter *p)
{
	const struct fault_model *m = p->model;
	if (chance(p, 80))
		parts_follow_leaders(p);
	replica_set whom = p->parts[0];
	replica_set cut = p->parts[1];
	replica_set deaf = p->parts[2];
	uint32_t unknown = m->stages[0];
	step(p, CUE_TIME, 0);
	leaves_alone(p, whom);
	if (chance(p, 90))
		add(p, &(struct fault){.kind = FAULT_KEPT,
			   .from = whom,
			   .to = p->replicas & ~whom,
			   .amount = m->leaving,
			   .until = 4});
	step(p, CUE_LEFT, p->patience_ns / 4);
	forgets(p, whom);
	step(p, CUE_RECOVERED, p->patience_ns / 2);
	turns_liar(p, p->parts[m->replicas_count - 1]);
	if (chance(p, 50) && m->leader_type != 0)
		unknown &= ~(1u << (m->leader_type - TYPE_FIRST));
	/* Where all that execute a batch answer at once, nothing need be lost. */
	if (chance(p, m->alarm != 0 ? 30 : 90)) {
		/* Until the next view: else they would soon tell each other. */
		uint8_t until = chance(p, 70) ? 5 : 4;
		unheard(p, deaf, unknown, until);
		unheard(p, p->replicas & ~deaf & ~(chance(p, 70) ? cut : 0), m->stages[1], until);
	}
	step(p, CUE_EXECUTED, 20 * m->delay_ns);
	add(p, &(struct fault){.kind = FAULT_PARTITION,
		   .from = cut,
		   .to = p->replicas & ~cut,
		   .end_ns = between(p, 1, 8) * p->patience_ns});
	step(p, CUE_LEFT, 0);
	add(p, &(struct fault){.kind = FAULT_JITTER,
		   .from = p->replicas,
		   .to = p->replicas,
		   .amount = m->delay_ns});
}

/* So many replicas as are needed know what is proposed next; of the others, nobody. */
static void
just_enough_draw(struct plotter *p, uint32_t full, uint32_t liars, replica_set fetches)
{
	uint32_t n = p->model->replicas_count;
	/* With trusted counters, f + 1 of 2f + 1. */
	uint32_t f = p->model->faults;
	uint32_t enough = n > 3 * f ? (n + f) / 2 + 1 : f + 1;
	for (uint32_t i = full; i + liars < n; i++) {
		bool deaf = i + liars >= enough;
		uint32_t types = p->model->stages[deaf ? 0 : 1];
		if (p->parts[i] != fetches)
			types |= p->model->checkpoint;
		unheard(p, p->parts[i], types, 2);
	}
}

/*
 * The next slots stand at a few replicas, and one fetches a state above them. Then those few are
 * gone for good, and the others need each other's votes.
 */
static void
stages_crash_draw(struct plotter *p)
{
	uint32_t f = p->model->faults;
	uint32_t n = p->model->replicas_count;
	replica_set gone = 0;
	for (uint32_t i = 0; i < f; i++)
		gone |= p->parts[i];
	step(p, CUE_TIME, 0);
	if (chance(p, 75))
		just_enough_draw(p, f + 1, 0, p->parts[n - 1 - random_below(&p->random, f)]);
	else
		stages_draw(p, gone | p->parts[f], 2);
	step(p, CUE_FETCHED, p->patience_ns / 4);
	add(p, &(struct fault){.kind = FAULT_CRASH, .from = gone, .end_ns = FAULT_NEVER});
}

/* The same; but he who knows is cut off, and a new view is made by others, some of whom lie. */
static void
stages_lies_draw(struct plotter *p)
{
	uint32_t f = p->model->faults;
	uint32_t n = p->model->replicas_count;
	step(p, CUE_TIME, 0);
	for (uint32_t i = 1; i <= f; i++)
		turns_liar(p, p->parts[n - i]);
	if (chance(p, 75))
		just_enough_draw(p, 1, f, p->parts[1]);
	else
		stages_draw(p, p->parts[0], 2);
	step(p, chance(p, 70) ? CUE_FETCHED : CUE_EXECUTED, p->patience_ns / 4);
	uint64_t lasts_ns = between(p, 1, 8) * p->patience_ns;
	add(p, &(struct fault){.kind = FAULT_PARTITION,
		   .from = p->parts[0],
		   .to = p->replicas & ~p->parts[0],
		   .end_ns = lasts_ns});
	if (n > 4)
		add(p, &(struct fault){.kind = FAULT_KEPT,
			   .from = p->parts[2],
			   .to = p->replicas,
			   .amount = p->model->leaving,
			   .end_ns = lasts_ns});
}

/*
 * A client wants views to change for ever: each time one begins it asks those who lead last. The
 * first change has another cause.
 */
static void
aside_draw(struct plotter *p)
{
	replica_set whom = replica_bit(p->model->replicas_count - 1u + p->model->clients_count);
	uint64_t lasts_ns = between(p, 2, 8) * p->patience_ns;
	step(p, CUE_TIME, 0);
	/* Where each batch begins a view, it would only ask without end. */
	if (p->model->clients_count > 1 && !p->model->rotates)
		add(p, &(struct fault){.kind = FAULT_ASIDE,
			   .from = whom,
			   .to = p->replicas,
			   .end_ns = FAULT_NEVER,
			   .amount = ALWAYS});
	add(p, &(struct fault){.kind = FAULT_UNHEARD,
		   .from = p->replicas,
		   .to = p->replicas,
		   .amount = p->model->stages[0],
		   .end_ns = lasts_ns});
}

/*
 * A leader tells one replica another story of one slot, and then tells clients nothing. The others
 * agree on theirs without it.
 */
static void
divided_draw(struct plotter *p)
{
	if (chance(p, 70))
		parts_follow_leaders(p);
	replica_set liar = p->parts[chance(p, 70) ? 1 : 0];
	replica_set others = p->replicas & ~liar;
	replica_set deceived = chance(p, 70) ? p->parts[2] : nodes_some(&p->random, others);
	/* Once; or now and then for ever, so that the last of all slots may be one of those. */
	bool once = chance(p, 40);
	step(p, CUE_TIME, 0);
	add(p, &(struct fault){.kind = FAULT_BATCH,
		   .from = liar,
		   .to = deceived,
		   .amount = once ? ALWAYS : between(p, 20, 300),
		   .type = p->model->leader_type,
		   .end_ns = FAULT_NEVER,
		   .until = once ? 2 : 0});
	add(p, &(struct fault){.kind = FAULT_SILENT,
		   .from = liar,
		   .to = p->clients,
		   .amount = ALWAYS,
		   .end_ns = FAULT_NEVER});
	step(p, CUE_EXECUTED, chance(p, 50) ? 0 : 4 * p->model->delay_ns);
	if (chance(p, 50))
		quiet(p, 0);
	else
		unheard(p, p->parts[2], p->model->stages[1], 0);
}

/* Whoever leads after a liar that is silent for good hears certificates that it made. */
static void
silent_draw(struct plotter *p)
{
	step(p, CUE_TIME, 0);
	for (uint32_t i = 0; i < p->model->faults; i++) {
		replica_set liar = p->parts[i];
		add(p, &(struct fault){.kind = FAULT_SILENT,
			   .from = liar,
			   .to = (p->replicas | p->clients) & ~liar,
			   .amount = ALWAYS,
			   .type = chance(p, 50) ? 0 : p->model->leader_type,
			   .end_ns = FAULT_NEVER});
		add(p, &(struct fault){.kind = FAULT_INVENT,
			   .from = liar,
			   .to = p->replicas & ~liar,
			   .amount = between(p, 100, ALWAYS),
			   .end_ns = FAULT_NEVER});
	}
	if (chance(p, 50))
		add(p, &(struct fault){.kind = FAULT_JITTER,
			   .from = p->replicas,
			   .to = p->replicas,
			   .amount = between(p, 1, 20 * p->model->delay_ns)});
}

struct plot {
	const char *name;
	void (*draw)(struct plotter *p);
	uint32_t share; /* how often it is drawn, beside the others */
	bool forgets;	/* for protocols whose replicas may lose their memory */
};

static const struct plot plots[] = {
    {"turns", turns_draw, 2, true},
    {"former-life", former_life_draw, 2, true},
    {"stages", stages_crash_draw, 2, false},
    {"stages-lies", stages_lies_draw, 2, false},
    {"aside", aside_draw, 1, false},
    {"divided", divided_draw, 1, false},
    {"silent", silent_draw, 1, false},
};

enum { PLOTS_COUNT = sizeof(plots) / sizeof(plots[0]) };

uint32_t
plot_find(const char *name)
{
	uint32_t i = 0;
	while (i < PLOTS_COUNT && strcmp(name, plots[i].name) != 0)
		i++;
	return i < PLOTS_COUNT ? i + 1 : 0;
}

static uint32_t
plot_share(const struct plotter *p, uint32_t i)
{
	return plots[i].forgets && !p->model->amnesia ? 0 : plots[i].share;
}

static const struct plot *
plot_choose(struct plotter *p)
{
	uint64_t shares = 0;
	for (uint32_t i = 0; i < PLOTS_COUNT; i++)
		shares += plot_share(p, i);
	uint64_t left = random_below(&p->random, shares);
	uint32_t i = 0;
	for (; left >= plot_share(p, i); i++)
		left -= plot_share(p, i);
	return p->model->plot != 0 ? &plots[p->model->plot - 1] : &plots[i];
}

void
plot_draw(struct schedule *s, const struct fault_model *model, replica_set faulty)
{
	struct plotter p = {.model = model, .schedule = s, .faulty = faulty};
	random_init(&p.random, model->seed, STREAM_PLOTS);
	p.replicas = set_below(model->replicas_count);
	p.clients = set_range(model->replicas_count, model->clients_count);
	p.sequencers =
	    set_range(model->replicas_count + model->clients_count, model->sequencers_count);
	p.patience_ns = model->timeout_ns;
	p.start_ns = model->horizon_ns / 100 * between(&p, 1, 40);
	parts_draw(&p);
	plot_choose(&p)->draw(&p);
}
