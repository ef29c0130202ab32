/* SPDX-License-Identifier: Apache-2.0 */
/* See search_rounds.h. */
#include "search_rounds.h"

#include <inttypes.h>

#include "swarm_drawer.h"

enum {
	STREAM_STYLE = 33,
	STREAM_ROUND = 34,
	ARCHIVES = 6,	   /* earlier rounds whose messages are kept */
	ARCHIVE_SIZE = 96, /* messages */
	HOPS_MAX = 40,
	LEAP_PARTS = 4, /* of the view timeout: the unit of leaps */
};

/* The odds of each kind of fault in a round, in percent. */
struct style {
	uint32_t continuation; /* the last round's links stay as they are */
	uint32_t isolation;
	uint32_t omission;
	uint32_t restart;
	uint32_t amnesia;
	uint32_t redelivery;
	uint32_t slow_disk;
	uint32_t lie;
	uint32_t timeout;
	uint32_t haste;
	uint32_t cue;
	bool deposes; /* this round cuts the leader off, and lasts until another one proposes */
};

static struct rounds {
	uint32_t first; /* the last round's faults in sim->schedule */
	uint32_t end;
	replica_set minority;
	struct schedule drawn;
	struct arrival *archive; /* of this round; NULL: none is being played */
	struct arrival archives[ARCHIVES][ARCHIVE_SIZE];
} rounds;

/* ---- Old messages --------------------------------------------------------------- */

static void
archive_clear(struct arrival *archive)
{
	for (struct arrival *a = archive; a < archive + ARCHIVE_SIZE; a++) {
		if (a->packet != NULL)
			packet_release(a->packet);
		a->packet = NULL;
	}
}

void
rounds_close(void)
{
	for (uint32_t i = 0; i < ARCHIVES; i++)
		archive_clear(rounds.archives[i]);
	schedule_free(&rounds.drawn);
	rounds = (struct rounds){0};
}

/* One place for each link and type, so that frequent types do not displace rare ones. */
void
rounds_sent(const struct sim_passage *p)
{
	const struct message_header *header = (const void *)p->packet->data;
	if (rounds.archive == NULL)
		return;
	uint64_t key = (uint64_t)p->from << 32 | (uint64_t)p->to << 16 | header->type;
	struct arrival *a =
	    &rounds.archive[random_mix(key ^ (uint64_t)rounds.end << 48) % ARCHIVE_SIZE];
	if (a->packet != NULL)
		return;
	*a = (struct arrival){.packet = p->packet, .from = p->from, .to = p->to};
	p->packet->references++;
}

static void
redeliver(struct drawer *d)
{
	struct sim *sim = d->sim;
	const struct arrival *archive = rounds.archives[below(d, ARCHIVES)];
	replica_set from = chance(d, 50) ? d->all : some_of(d, d->all);
	replica_set to = chance(d, 50) ? d->all : some_of(d, d->all);
	for (uint32_t i = 0; i < ARCHIVE_SIZE; i++) {
		struct arrival a = archive[i];
		if (a.packet == NULL || !set_has(from, a.from) || !set_has(to, a.to))
			continue;
		a.at_ns = sim->now_ns + below(d, 6 * d->model->delay_ns);
		a.packet->references++;
		network_post(&sim->network, &a);
		if (sim->config->trace != NULL)
			trace_message(sim, a.from, a.to, a.packet, "old");
	}
}

/* What the minority has just learned stays with it, but clients still get their answers. */
static void
flight_lose(struct drawer *d)
{
	struct network before = d->sim->network;
	network_init(&d->sim->network);
	d->sim->network.count_peak = before.count_peak;
	while (before.count > 0) {
		struct arrival a = network_take(&before);
		if (set_has(d->clients | rounds.minority, a.to))
			network_post(&d->sim->network, &a);
		else
			packet_release(a.packet);
	}
	network_free(&before);
	trace_note(d->sim, "messages under way to the majority are lost");
}

/* ---- Faults --------------------------------------------------------------------- */

static replica_set
replica_draw(struct drawer *d)
{
	return swarm_roles_resolve(d->sim, target(d));
}

static void
isolation_draw(struct drawer *d, replica_set minority)
{
	replica_set twins = twins_of(d);
	for (uint32_t i = 1; i < d->model->faults; i++)
		minority |= one_of(d, d->replicas);
	if (twins != 0 && chance(d, 80))
		minority |= (minority & d->liars) == 0 && chance(d, 70) ? twins : d->liars;
	replica_set others = (d->replicas | twins) & ~minority;
	if (chance(d, 25)) {
		minority |= one_of(d, d->clients | d->sequencers);
		others = d->all & ~minority;
	}
	const struct fault cuts[] = {
	    {.kind = FAULT_PARTITION, .from = minority, .to = others},
	    {.kind = FAULT_ONE_WAY, .from = minority, .to = others},
	    {.kind = FAULT_ONE_WAY, .from = others, .to = minority},
	};
	add(d, cuts[PICK(&d->random, 0, 0, 0, 1, 1, 2)]);
	rounds.minority = minority;
	if (chance(d, 50))
		flight_lose(d);
}

static void
omission_draw(struct drawer *d)
{
	const struct fault_model *m = d->model;
	uint32_t normal = sim_normal_case(d->sim) | FAULT_ORDERED;
	uint32_t proposals = sim_type_mask(m->leader_type) | FAULT_ORDERED;
	const uint32_t types[] = {UINT32_MAX, ~m->leaving, normal, normal, proposals,
	    normal & ~proposals, m->stages[1], m->stages[1] | m->checkpoint, m->checkpoint};
	struct fault_omission o = {.types = ANY_OF(d, types)};
	o.types = o.types != 0 ? o.types : normal;
	o.percent = (uint8_t)PICK(&d->random, 15, 30, 50, 50, 75);
	o.fields = (uint8_t)below(d, OMISSION_FIELDS_END);
	o.seed = (uint16_t)below(d, UINT16_MAX);
	add(d, (struct fault){.kind = chance(d, 70) ? FAULT_OMISSION : FAULT_DEFERRAL,
		   .from = d->all,
		   .to = d->all,
		   .amount = fault_omission_pack(o)});
	if (!chance(d, 25))
		return;
	replica_set client = one_of(d, d->clients);
	replica_set some = some_of(d, d->all & ~d->clients);
	bool inward = chance(d, 50);
	add(d, (struct fault){.kind = FAULT_ONE_WAY,
		   .from = inward ? client : some,
		   .to = inward ? some : client});
}

static void
nodes_draw(struct drawer *d, const struct style *style)
{
	struct fault f = {.kind = FAULT_POWER, .end_ns = 1};
	if (chance(d, style->restart) && d->model->durable) {
		f.from = chance(d, 15) ? d->replicas : replica_draw(d);
		add(d, f);
	}
	if (chance(d, style->amnesia) && d->model->amnesia) {
		f.kind = FAULT_AMNESIA;
		f.from = d->sequencers != 0 && chance(d, 40) ? d->sequencers : replica_draw(d);
		f.from = d->step.type == ROUND_RELAPSE ? d->victim : f.from;
		add(d, f);
	}
	if (chance(d, style->slow_disk) && d->model->durable) {
		f = (struct fault){.kind = FAULT_SLOW_DISK, .from = replica_draw(d)};
		f.amount = (1 + below(d, HOPS_MAX)) * d->model->delay_ns;
		add(d, f);
	}
	if (chance(d, style->lie) && d->liars != 0)
		(chance(d, 60) ? search_lie_draw : swarm_lie_draw)(d);
}

/* Some protocols take one long leap for their own stall. Returns whose clocks run fast instead. */
static replica_set
clocks_leap(struct drawer *d, const struct style *style)
{
	uint64_t parts = chance(d, style->timeout) ? PICK(&d->random, 5, 9, 9, 40, 300)
						   : PICK(&d->random, 0, 0, 1, 2);
	replica_set one = one_of(d, d->replicas);
	const replica_set choices[] = {d->all, d->all, d->all & ~rounds.minority,
	    d->all & ~rounds.minority, (d->all & ~d->replicas) | one};
	replica_set nodes = ANY_OF(d, choices);
	if (parts == 0)
		return 0;
	if (chance(d, style->haste)) {
		trace_note(
		    d->sim, "the timer clocks of nodes %s run fast", nodes_text(nodes).digits);
		return nodes;
	}
	trace_note(d->sim, "the timer clocks of nodes %s leap by %" PRIu64 " us",
	    nodes_text(nodes).digits, parts * d->timeout_ns / LEAP_PARTS / 1000);
	sim_clocks_leap(d->sim, nodes, parts * d->timeout_ns / LEAP_PARTS);
	return 0;
}

/* ---- A round -------------------------------------------------------------------- */

static struct style
style_draw(struct drawer *d, const struct fault *round)
{
	uint64_t amount = round->amount;
	struct style style;
	random_init(&d->random, amount >> ROUND_STYLE_SHIFT, STREAM_STYLE);
	style.continuation = PICK(&d->random, 20, 40, 60);
	style.isolation = PICK(&d->random, 0, 50, 90, 90);
	style.omission = PICK(&d->random, 0, 30, 60, 90);
	style.restart = PICK(&d->random, 0, 0, 0, 5, 20);
	style.amnesia = PICK(&d->random, 0, 0, 0, 3, 12);
	style.redelivery = PICK(&d->random, 0, 10, 50);
	style.slow_disk = PICK(&d->random, 0, 0, 30);
	style.lie = PICK(&d->random, 0, 30, 90);
	style.timeout = PICK(&d->random, 10, 40, 40, 80);
	style.haste =
	    d->sim->config->protocol.known->leader == NULL ? 90 : PICK(&d->random, 0, 20, 60);
	style.cue = PICK(&d->random, 20, 50, 90);
	d->victim = one_of(d, d->replicas);
	style.deposes = random_mix(amount) % 100 < PICK(&d->random, 0, 0, 30, 70, 90);
	if (style.deposes) {
		style.continuation = 0;
		style.isolation = style.timeout = 100;
		style.omission /= 2;
	}
	if (round->type == ROUND_STEADY)
		style.continuation = 100;
	if (round->type == ROUND_RELAPSE) {
		style.amnesia = 20;
		style.redelivery = 60;
	}
	return style;
}

static void
faults_renew(struct drawer *d, const struct style *style)
{
	struct sim *sim = d->sim;
	if (!chance(d, style->continuation) || rounds.end != sim->schedule.count) {
		for (; rounds.first < rounds.end; rounds.first++)
			sim_fault_end(sim, rounds.first);
		rounds.first = sim->schedule.count;
		rounds.minority = 0;
		if (chance(d, style->isolation))
			isolation_draw(
			    d, style->deposes ? replica_bit(sim_leader(sim)) : replica_draw(d));
		if (chance(d, style->omission))
			omission_draw(d);
	}
	nodes_draw(d, style);
	for (uint32_t i = 0; i < rounds.drawn.count; i++) {
		struct fault f = rounds.drawn.list[i];
		f.end_ns = f.end_ns == FAULT_NEVER ? d->step.end_ns : f.end_ns;
		f.until = d->step.until;
		swarm_fault_start(sim, f);
	}
	rounds.end = sim->schedule.count;
}

void
rounds_play(struct sim *sim, const struct fault *round)
{
	static const enum fault_cue cues[] = {CUE_EXECUTED, CUE_EXECUTED, CUE_ANSWERED,
	    CUE_ANSWERED, CUE_PROPOSED, CUE_PROPOSED, CUE_SENT, CUE_SENT, CUE_LEFT, CUE_STABLE,
	    CUE_WRITTEN, CUE_FETCHING, CUE_FETCHED};
	const struct fault_model model = sim_fault_model(sim);
	struct drawer drawer = swarm_drawer(sim, &model);
	struct drawer *d = &drawer;
	d->sequencers &=
	    set_range(model.replicas_count + model.clients_count, model.sequencers_count);
	d->liars = sim->liars & d->replicas;
	d->step = *round;
	d->schedule = &rounds.drawn;
	rounds.drawn.count = 0;
	const struct style style = style_draw(d, round);
	random_init(&d->random, round->amount, STREAM_ROUND);
	faults_renew(d, &style);
	if (chance(d, style.redelivery))
		redeliver(d);
	if (style.redelivery > 0) {
		rounds.archive = rounds.archives[below(d, ARCHIVES)];
		archive_clear(rounds.archive);
	}
	uint64_t hop_ns = model.delay_ns + (model.durable ? sim->around.disk_ns : 0);
	struct swarm_wait wait = {.cue = CUE_TIME, .most_ns = HOPS_MAX * hop_ns};
	wait.operations = PICK(&d->random, 0, 1, 2, 4, 8);
	wait.hurried = clocks_leap(d, &style);
	wait.every_ns = hop_ns * PICK(&d->random, 1, 2, 4);
	wait.seed = round->amount;
	if (chance(d, style.cue))
		wait.cue = ANY_OF(d, cues);
	else
		wait.most_ns = 2 + below(d, wait.most_ns >> below(d, 4));
	if (style.deposes) {
		wait.cue = CUE_PROPOSED;
		wait.most_ns = HOPS_MAX * hop_ns;
		wait.every_ns = 2 * hop_ns;
	}
	swarm_wait(sim, &wait);
	if (style.deposes && chance(d, 60))
		swarm_wait(
		    sim, &(struct swarm_wait){.most_ns = below(d, 5 * hop_ns), .every_ns = hop_ns});
	rounds.archive = NULL;
}
