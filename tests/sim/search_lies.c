/* SPDX-License-Identifier: Apache-2.0 */
/* Lies that keep messages well-formed, so that they pass the screening. See swarm_drawer.h. */
#include <string.h>

#include "search_moves.h"

enum {
	ALWAYS = 1000,
	REIGN_BATCHES = 256,
	ABSENCE_LEAPS = 400, /* far longer than the service bound */
	STEPS_SKIPPED = 20,  /* so that the background faults of the last phase end */
};

static replica_set
victims_draw(struct drawer *d)
{
	replica_set correct = d->replicas & ~d->liars;
	replica_set few = 0;
	for (uint32_t i = 0; i < d->model->faults; i++)
		few |= one_of(d, correct & ~few);
	return chance(d, 45) ? few : chance(d, 30) ? correct & ~few : correct;
}

void
search_lie_draw(struct drawer *d)
{
	static const enum fault_kind kinds[] = {FAULT_BATCH, FAULT_BATCH, FAULT_BATCH,
	    FAULT_CERTIFICATE, FAULT_CERTIFICATE, FAULT_CERTIFICATE, FAULT_INVENT, FAULT_INVENT,
	    FAULT_SILENT};
	struct fault f = {.kind = ANY_OF(d, kinds), .from = d->liars};
	f.to = victims_draw(d);
	f.amount = PICK(&d->random, ALWAYS, ALWAYS, ALWAYS / 3);
	if (f.kind >= FAULT_CERTIFICATE && !d->model->own_lies)
		f.kind = FAULT_BATCH;
	if (f.kind == FAULT_INVENT)
		f.amount /= 3;
	add(d, f);
}

void
search_reticence_draw(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {
	    .kind = FAULT_SILENT, .end_ns = FAULT_NEVER, .from = d->liars, .amount = ALWAYS};
	f.to = d->clients;
	if (chance(d, 80))
		add(d, f);
	f.to = victims_draw(d);
	if (m->type_last != 0 && chance(d, 60))
		f.type =
		    (uint8_t)(MESSAGE_PROTOCOL + below(d, m->type_last + 1U - MESSAGE_PROTOCOL));
	if (chance(d, 60))
		add(d, f);
}

/* ---- Policies ------------------------------------------------------------------- */

static struct fault
lie_to(const struct drawer *d, enum fault_kind kind, replica_set victims)
{
	return (struct fault){.kind = kind, .from = d->liars, .to = victims, .amount = ALWAYS};
}

static void
types_withhold(struct drawer *d, replica_set victims, uint32_t types)
{
	struct fault f = lie_to(d, FAULT_SILENT, victims);
	for (f.type = MESSAGE_PROTOCOL; f.type <= d->model->type_last; f.type++) {
		if ((sim_type_mask(f.type) & types) != 0)
			lasting_add(d, f);
	}
}

/* Clients need the reply of a victim, which was proposed other batches and may miss the votes. */
static void
equivocation_policy(struct drawer *d, replica_set victim)
{
	struct fault f = lie_to(d, FAULT_BATCH, victim);
	f.type = d->model->leader_type;
	add(d, f);
	lasting_add(d, lie_to(d, FAULT_SILENT, d->clients));
	if (chance(d, 50))
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = d->replicas,
			   .to = victim,
			   .amount = ~sim_type_mask(f.type)});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	wait_for(d, CUE_TIME);
}

/* A victim has to learn decisions by repair, in which the liars deceive it. */
static void
repair_policy(struct drawer *d, replica_set victim)
{
	const struct fault_model *m = d->model;
	uint32_t proposals = sim_type_mask(m->leader_type);
	types_withhold(d, victim, proposals);
	add(d, lie_to(d, m->own_lies && chance(d, 40) ? FAULT_INVENT : FAULT_BATCH, victim));
	if (chance(d, 70))
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = d->replicas,
			   .to = victim,
			   .amount = d->sim->config->protocol.known->slot_votes & ~proposals});
	for (uint32_t i = 0; i < 3; i++)
		wait_for(d, CUE_TIME);
}

/* They propose, but leave out some other duties. */
static void
neglect_policy(struct drawer *d, replica_set victim)
{
	uint32_t types = (uint32_t)below(d, UINT32_MAX) & ~sim_type_mask(d->model->leader_type);
	types_withhold(d, chance(d, 30) ? victim : d->replicas, types);
	wait_for(d, CUE_ANSWERED);
}

/* They tell a victim what the others never hear, and then take part only in view changes. */
static void
secrecy_policy(struct drawer *d, replica_set victim)
{
	types_withhold(d, d->replicas, ~(d->model->leaving | d->model->alarm));
	if (d->model->own_lies)
		add(d, lie_to(d, FAULT_INVENT, victim));
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	step_now(d, 1);
	d->step.lag_ns = d->timeout_ns / 2;
	add(d, (struct fault){.kind = FAULT_LOAD});
}

/* A lie that goes unnoticed may do its harm only after many checkpoints. */
static void
attrition_policy(struct drawer *d, replica_set victim)
{
	(void)victim;
	if (d->model->own_lies)
		lasting_add(d, lie_to(d, FAULT_CERTIFICATE, d->replicas));
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = REIGN_BATCHES});
	for (uint32_t i = 0; i < 2; i++)
		wait_for(d, CUE_LEFT);
}

/* They lie in view changes to a replica that lacks the batches in question. */
static void
starvation_policy(struct drawer *d, replica_set victim)
{
	(void)victim;
	search_starvation_move(d);
}

void
search_policy_move(struct drawer *d)
{
	static void (*const policies[])(struct drawer * d, replica_set victim) = {
	    equivocation_policy, equivocation_policy, equivocation_policy, repair_policy,
	    repair_policy, neglect_policy, neglect_policy, secrecy_policy, secrecy_policy,
	    attrition_policy, starvation_policy};
	d->step.step += STEPS_SKIPPED;
	step_now(d, 1);
	if (twins_of(d) != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = twins_of(d)});
	add(d, (struct fault){.kind = FAULT_LEADER, .from = d->liars, .to = d->liars});
	wait_for(d, CUE_LOADED);
	step_now(d, 4);
	ANY_OF(d, policies)(d, one_of(d, d->replicas & ~d->liars));
}

static void
copying_add(struct drawer *d, enum fault_kind kind, uint8_t type)
{
	lasting_add(d, (struct fault){.kind = kind,
			   .from = d->liars,
			   .to = d->replicas & ~d->liars,
			   .type = type,
			   .amount = below(d, 3) != 0});
}

/* One of the protocol's types, of those with FETCH in their name if it has any and `fetches`. */
static uint8_t
type_draw(struct drawer *d, bool fetches)
{
	const struct protocol_traits *known = d->sim->config->protocol.known;
	uint32_t count = known->types_end - MESSAGE_PROTOCOL;
	uint32_t first = (uint32_t)below(d, count);
	for (uint32_t i = 0; i < count && fetches; i++) {
		uint8_t type = (uint8_t)(MESSAGE_PROTOCOL + (first + i) % count);
		const char *name = known->type_name(type);
		if (name != NULL && strstr(name, "FETCH") != NULL)
			return type;
	}
	return (uint8_t)(MESSAGE_PROTOCOL + first);
}

void
search_copying_draw(struct drawer *d)
{
	if (d->liars == 0)
		return;
	if (d->sim->options.auth == AUTH_SIGN && chance(d, 40))
		copying_add(d, FAULT_MIRROR, type_draw(d, false));
	else if (chance(d, 10))
		copying_add(
		    d, chance(d, 50) ? FAULT_CHASE : FAULT_REPLAY_FLOOD, type_draw(d, false));
}

void
search_laggard_ending(struct drawer *d)
{
	replica_set laggard = one_of(d, d->replicas & ~d->liars);
	search_earlier_faults_end(d);
	bool signs = d->sim->options.auth == AUTH_SIGN;
	bool needs_state = chance(d, 50);
	step_now(d, needs_state ? 3 : 2);
	if (needs_state)
		copying_add(d, signs && chance(d, 70) ? FAULT_MIRROR : FAULT_CHASE, MESSAGE_FETCH);
	else
		copying_add(d, FAULT_REPLAY_FLOOD, type_draw(d, chance(d, 70)));
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = laggard, .to = d->all});
	if (!needs_state) {
		wait_ns(d, below(d, 2 * d->timeout_ns));
		return;
	}
	wait_for(d, CUE_LOADED);
	wait_for(d, CUE_LOADED);
}

/* ---- Obstruction ---------------------------------------------------------------- */

/* A random lie soon leaves a gap in which a view succeeds. These do not. */
void
search_persistent_lies_draw(struct drawer *d)
{
	static const enum fault_kind kinds[] = {FAULT_CERTIFICATE, FAULT_BATCH, FAULT_INVENT};
	const struct protocol_traits *known = d->sim->config->protocol.known;
	uint32_t proposals = sim_type_mask(d->model->leader_type);
	uint32_t votes = (known->slot_votes | sim_type_mask(known->vote_type)) & ~proposals;
	uint32_t withheld = chance(d, 15) ? UINT32_MAX : chance(d, 70) ? votes : 0;
	types_withhold(d, d->replicas, withheld | (chance(d, 70) ? proposals : 0));
	if (chance(d, 30))
		types_withhold(d, victims_draw(d), d->model->alarm | d->model->leaving);
	if (chance(d, 20))
		lasting_add(d, lie_to(d, FAULT_REPLAY, victims_draw(d)));
	if (chance(d, 70))
		lasting_add(d, lie_to(d, FAULT_CENSOR, d->clients));
	if (chance(d, 70))
		lasting_add(d, lie_to(d, FAULT_SILENT, d->clients));
	for (uint32_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		struct fault f = lie_to(d, kinds[i], chance(d, 60) ? d->replicas : victims_draw(d));
		f.amount = FAULT_PERSISTENT + below(d, FAULT_PERSISTENT);
		if (chance(d, 50) && (d->model->own_lies || f.kind == FAULT_BATCH))
			lasting_add(d, f);
	}
}

void
search_obstruction_ending(struct drawer *d)
{
	replica_set correct = d->replicas & ~d->liars;
	replica_set slow = one_of(d, correct);
	struct fault batches = {.kind = FAULT_SLOW_BATCHES, .from = correct, .to = correct};
	search_earlier_faults_end(d);
	step_now(d, 8);
	if (twins_of(d) != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = twins_of(d)});
	search_persistent_lies_draw(d);
	/* The limits of docs/operating/durability.md: a write takes up to twice the amount. */
	if (d->model->durable && chance(d, 25))
		add(d, (struct fault){.kind = FAULT_SLOW_DISK,
			   .from = correct,
			   .amount = PICK(&d->random, 1, 3) * d->timeout_ns});
	else if (d->model->durable && chance(d, 80))
		add(d, (struct fault){.kind = FAULT_SLOW_DISK,
			   .from = slow,
			   .amount = PICK(&d->random, 1, 6, 16, 28) * d->timeout_ns / 4});
	else if (chance(d, 50))
		add(d, (struct fault){.kind = chance(d, 50) ? FAULT_SLOW : FAULT_JITTER,
			   .from = correct,
			   .to = correct,
			   .amount = (1 + below(d, 4)) * d->timeout_ns});
	else
		batches.amount = PICK(&d->random, 3, 5, 9) * d->timeout_ns / 2;
	/* Only the slow replica has the last entries when the view fails. */
	if (chance(d, 50)) {
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = d->all,
			   .to = d->replicas & ~slow,
			   .amount = sim_normal_case(d->sim) | FAULT_ORDERED});
		wait_for(d, CUE_TIME);
		if (d->sequencers != 0)
			add(d, (struct fault){.kind = FAULT_AMNESIA,
				   .from = d->sequencers,
				   .end_ns = d->model->delay_ns});
		wait_for(d, CUE_LEFT);
		wait_for(d, CUE_TIME);
		if (d->model->durable && chance(d, 50))
			add(d, (struct fault){.kind = FAULT_POWER, .from = correct & ~slow});
	}
	step_now(d, 1);
	add(d, batches);
	/* The service bound allows a liar one long turn, not one in each instance. */
	if (d->sim->options.instances > 1)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = d->liars});
}

/* ---- Histories ------------------------------------------------------------------ */

void
search_puppets_move(struct drawer *d)
{
	replica_set victims = d->replicas & ~d->liars;
	step_now(d, PICK(&d->random, 1, 2, 8));
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = PICK(&d->random, 1, 8, 32)});
	struct fault f = {.kind = FAULT_HISTORY, .from = d->liars, .amount = below(d, UINT32_MAX)};
	f.to = chance(d, 70) ? victims : some_of(d, victims);
	add(d, f);
	/* Then the others rely on the liars for their quorums. */
	f = (struct fault){.kind = FAULT_SLOW, .from = one_of(d, victims), .to = d->replicas};
	f.amount = below(d, 20 * d->model->delay_ns);
	if (chance(d, 50))
		add(d, f);
	wait_for(d, any_cue(d));
}

void
search_absence_move(struct drawer *d)
{
	replica_set correct = d->replicas & ~d->liars;
	replica_set away = one_of(d, correct) | (chance(d, 30) ? one_of(d, correct) : 0);
	search_earlier_faults_end(d);
	step_now(d, 1);
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 8});
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = away, .to = correct & ~away});
	add(d, (struct fault){.kind = FAULT_HISTORY,
		   .from = d->liars,
		   .to = chance(d, 50) ? correct : correct & ~away,
		   .amount = below(d, UINT32_MAX) + (chance(d, 80) ? FAULT_OBSTINATE : 0)});
	add(d, (struct fault){
		   .kind = FAULT_LEAPS, .from = d->all, .amount = 1 + below(d, ABSENCE_LEAPS)});
}
