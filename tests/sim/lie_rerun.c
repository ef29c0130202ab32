/* SPDX-License-Identifier: Apache-2.0 */
/*
 * FAULT_RERUN: liars pool authentic messages of every type, from all ages of the run, and replay
 * each type's sequence in its original order, several times per view timeout.
 * FAULT_PREEMPT: an old message arrives just before each new one of its sender and type, and may
 * use up the sender's share of answers. FAULT_REFLECT: a restarted replica keeps getting its own
 * former life's last message of each type.
 * FAULT_MIRROR: a liar sends a victim's question under its own name, and hands the victim the
 * answer first. A signature does not say whom a message is for. FAULT_CHASE: a victim's previous
 * message of a type arrives right behind each new one. FAULT_REPLAY_FLOOD: its first one does, and
 * many copies of that arrive just before. See sim.h.
 */
#include <stdlib.h>

#include "sim.h"

enum { PREEMPTS_PER_TIMEOUT = 64, FLOODS_PER_TIMEOUT = 64, FLOOD_COPIES = 256 };
enum { STORM_PER_TIMEOUT = 4096, REFLECTIONS_PER_TIMEOUT = 4 };

static void
keep(struct packet **place, struct packet *packet)
{
	if (packet != NULL)
		packet->references++;
	if (*place != NULL)
		packet_release(*place);
	*place = packet;
}

void
lie_rerun_note(struct sim *sim, struct packet *packet)
{
	const struct message_header *header = (const void *)packet->data;
	struct sim_reruns *r = &sim->reruns;
	if (header->type >= SIM_RERUN_TYPES)
		return;
	/* The 1st, 4th, 16th, ... message of a type stays; the latest one follows them. */
	uint32_t age = 0;
	for (uint64_t left = r->counts[header->type]++; left > 0; left /= 4)
		age += age + 1 < SIM_RERUN_AGES;
	keep(&r->packets[header->type][age], packet);
}

void
lie_rerun(struct sim_node *node, const struct fault *fault)
{
	struct sim *sim = node->sim;
	replica_set receivers =
	    fault->to & (replica_bit(sim->replicas_count + sim->clients_count) - 1);
	if (sim->now_ns < sim->reruns.next_ns)
		return;
	sim->reruns.next_ns = sim->now_ns + sim->options.view_timeout_ns / 3;
	for (uint32_t type = 0; type < SIM_RERUN_TYPES; type++) {
		if (fault->type != 0
			? fault->type != type
			: !sim_chance(sim_draw(sim, fault->start_ns, type), fault->amount))
			continue;
		for (uint32_t age = 0; age < SIM_RERUN_AGES; age++) {
			struct packet *packet = sim->reruns.packets[type][age];
			for (replica_set left = receivers; packet != NULL && left != 0;
			     left &= left - 1) {
				packet->references++;
				sim->report->faults[FAULT_RERUN]++;
				link_send(node, set_first(left), packet);
			}
		}
	}
}

/* Liars have the quickest links. Takes a reference. */
static void
rush(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet, const char *remark)
{
	if (sim->config->trace != NULL)
		trace_message(sim, from, to, packet, remark);
	network_post(&sim->network,
	    &(struct arrival){.at_ns = sim->now_ns, .packet = packet, .from = from, .to = to});
}

static void
reflect(struct sim *sim, const struct fault *f, uint16_t victim)
{
	for (uint32_t type = MESSAGE_PROTOCOL; type < SIM_RERUN_TYPES; type++) {
		struct sim_said *s = &sim->reruns.said[victim][type];
		struct packet *old = s->packets[PREEMPT_FORMER_LIFE];
		if (old == NULL || sim->now_ns < s->reflect_ns)
			continue;
		s->reflect_ns =
		    sim->now_ns + sim->options.view_timeout_ns / REFLECTIONS_PER_TIMEOUT;
		old->references++;
		rush(sim, set_first(f->from), victim, old, "old");
	}
}

void
lie_preempt(struct sim *sim, const struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	struct sim_reruns *r = &sim->reruns;
	if (passage->from >= sim->replicas_count || passage->to >= sim->replicas_count ||
	    header->type < MESSAGE_PROTOCOL || header->type >= SIM_RERUN_TYPES ||
	    header->sender != passage->from)
		return;
	if (r->said == NULL)
		r->said = calloc(sim->replicas_count, sizeof(*r->said));
	check(r->said != NULL);
	struct sim_said *s = &r->said[passage->from][header->type];
	struct packet **said = s->packets;
	if (set_has(sim->liars, passage->to)) {
		keep(&said[said[PREEMPT_FIRST] == NULL ? PREEMPT_FIRST : PREEMPT_LAST],
		    passage->packet);
		return;
	}
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_REFLECT && set_has(f->to, passage->from))
			reflect(sim, f, passage->from);
		if (f->kind != FAULT_PREEMPT || !set_has(f->to, passage->from))
			continue;
		struct packet *old = said[f->amount % PREEMPT_AGES];
		/* A replay may be answered in its own type, which would feed a storm. */
		if (sim->now_ns >= s->next_ns) {
			s->next_ns =
			    sim->now_ns + sim->options.view_timeout_ns / PREEMPTS_PER_TIMEOUT;
			s->told = 0;
		}
		if (old == NULL || set_has(s->told, passage->to))
			continue;
		s->told |= replica_bit(passage->to);
		old->references++;
		rush(sim, set_first(f->from), passage->to, old, "old");
	}
}

static void
question_copy(struct sim *sim, const struct fault *f, const struct sim_passage *passage)
{
	struct sim_mirror *m = &sim->reruns.mirrors[passage->to];
	struct lie_letter copy;
	if (sim->now_ns < m->until_ns ||
	    !lie_open(sim, &copy, passage->packet->data, passage->packet->size))
		return;
	*m = (struct sim_mirror){.liar = set_first(f->from),
	    .victim = passage->from,
	    .until_ns = sim->now_ns + sim->around.delay_min_ns};
	copy.header->sender = m->liar;
	for (uint32_t i = 0; f->amount % 2 != 0 && i < copy.body_size; i++)
		copy.body[i] = (uint8_t)~copy.body[i];
	struct packet *packet = lie_seal(&sim->nodes[m->liar], &copy, passage->to, 0);
	rush(sim, m->liar, passage->to, packet, "copied");
}

void
lie_mirror(struct sim *sim, const struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	struct sim_reruns *r = &sim->reruns;
	if (passage->from >= sim->replicas_count || passage->to >= sim->replicas_count ||
	    set_has(sim->liars, passage->from) || header->sender != passage->from ||
	    (header->proof != PROOF_SIGNATURE && header->proof < PROOF_MERKLE))
		return;
	if (r->mirrors == NULL)
		r->mirrors = calloc(sim->replicas_count, sizeof(*r->mirrors));
	check(r->mirrors != NULL);
	const struct sim_mirror *m = &r->mirrors[passage->from];
	if (sim->now_ns < m->until_ns && passage->to == m->liar) {
		passage->packet->references++;
		rush(sim, m->liar, m->victim, passage->packet, "passed on");
	}
	for (uint32_t i = 0; i < sim->active_count && !set_has(sim->liars, passage->to); i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_MIRROR && f->type == header->type &&
		    set_has(f->to, passage->from))
			question_copy(sim, f, passage);
	}
}

/* A replay that is answered in its own type feeds a storm. The liars then leave that link alone. */
static bool
is_stormy(const struct sim *sim, struct sim_overheard *o)
{
	if (sim->now_ns >= o->next_ns && o->count < STORM_PER_TIMEOUT) {
		o->next_ns = sim->now_ns + sim->options.view_timeout_ns;
		o->count = 0;
	}
	o->count += o->count < STORM_PER_TIMEOUT;
	return o->count == STORM_PER_TIMEOUT;
}

/* No protocol is live if liars may fill its receive queue, so the copies leave room. */
static void
flood(struct sim *sim, const struct fault *f, const struct sim_overheard *o, uint16_t to)
{
	const struct arrival copy = {.at_ns = sim->now_ns,
	    .packet = o->packet,
	    .from = set_first(f->from),
	    .to = to,
	    .yields = true};
	if (sim->config->trace != NULL)
		trace_message(sim, copy.from, to, o->packet, "old, many times");
	o->packet->references += FLOOD_COPIES;
	sim->steps_max += FLOOD_COPIES;
	for (uint32_t i = 0; i < FLOOD_COPIES; i++)
		network_post(&sim->network, &copy);
}

/* The liar overhears the message, and delivers it in the network's place. */
void
lie_chase(struct sim *sim, struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	struct sim_reruns *r = &sim->reruns;
	uint32_t n = sim->replicas_count;
	for (uint32_t i = 0; i < sim->active_count && passage->to < n; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if ((f->kind != FAULT_CHASE && f->kind != FAULT_REPLAY_FLOOD) ||
		    f->type != header->type || !set_has(f->to, passage->from) ||
		    set_has(sim->liars, passage->to))
			continue;
		if (r->overheard == NULL)
			r->overheard = calloc((size_t)n * n, sizeof(*r->overheard));
		check(r->overheard != NULL);
		struct sim_overheard *o = &r->overheard[passage->from * n + passage->to];
		if (o->packet != NULL && !is_stormy(sim, o)) {
			if (f->kind == FAULT_REPLAY_FLOOD && o->count <= FLOODS_PER_TIMEOUT)
				flood(sim, f, o, passage->to);
			passage->packet->references++;
			o->packet->references++;
			rush(sim, set_first(f->from), passage->to, passage->packet, "passed on");
			rush(sim, set_first(f->from), passage->to, o->packet, "old");
			passage->copies = 0;
		}
		if (o->packet == NULL || f->kind == FAULT_CHASE)
			keep(&o->packet, passage->packet);
		return;
	}
}

void
lie_preempt_restart(const struct sim_node *node)
{
	struct sim_reruns *r = &node->sim->reruns;
	if (r->said == NULL || node->index >= node->sim->replicas_count)
		return;
	for (uint32_t type = 0; type < SIM_RERUN_TYPES; type++) {
		struct packet **said = r->said[node->index][type].packets;
		keep(&said[PREEMPT_FORMER_LIFE], said[PREEMPT_LAST]);
	}
}

void
lie_rerun_free(struct sim *sim)
{
	struct sim_reruns *r = &sim->reruns;
	for (uint32_t type = 0; type < SIM_RERUN_TYPES; type++) {
		for (uint32_t age = 0; age < SIM_RERUN_AGES; age++)
			keep(&r->packets[type][age], NULL);
		for (uint32_t i = 0; r->said != NULL && i < sim->replicas_count; i++) {
			for (uint32_t age = 0; age < PREEMPT_AGES; age++)
				keep(&r->said[i][type].packets[age], NULL);
		}
	}
	free(r->said);
	free(r->mirrors);
	for (uint32_t i = 0; r->overheard != NULL && i < sim->replicas_count * sim->replicas_count;
	     i++)
		keep(&r->overheard[i].packet, NULL);
	free(r->overheard);
}
