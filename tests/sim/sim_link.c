/* SPDX-License-Identifier: Apache-2.0 */
/* What happens to a message between two nodes. See sim.h. */
#include <stdlib.h>
#include <string.h>

#include "protocols/common/numbers.h"
#include "sim_network.h"
#include "sim_transport.h"
#include "swarm.h"

enum { TAIL_FACTOR = 20, FLIPS_MAX = 3, DEFERRAL_DELAYS = 16 };

/* Above and below a transport. */
enum layer { LAYER_BOTH, LAYER_MESSAGES, LAYER_PACKETS };

/* What the faults do to one message. */
struct fate {
	enum layer layer; /* whose faults it meets */
	const char *why;  /* it is lost: the reason */
	bool duplicate;
	bool corrupt;
	uint64_t hold_until_ns;
	uint64_t extra_ns;
	const struct fault *keeper; /* it arrives when this fault ends */
};

static uint64_t
explicit_key(uint16_t from, uint16_t to, uint64_t ordinal)
{
	return random_mix(((uint64_t)from << 56 | (uint64_t)to << 48) ^ ordinal) | 1;
}

void
link_explicit_build(struct sim *sim)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < sim->schedule.count; i++)
		count += fault_is_message(sim->schedule.list[i].kind);
	sim->explicit_only = count > 0;
	if (count == 0)
		return;
	uint32_t size = 64;
	while (size < 2 * count)
		size *= 2;
	sim->explicit_mask = size - 1;
	sim->explicit_keys = calloc(size, sizeof(*sim->explicit_keys));
	sim->explicit_faults = calloc(size, sizeof(*sim->explicit_faults));
	check(sim->explicit_keys != NULL && sim->explicit_faults != NULL);
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		const struct fault *f = &sim->schedule.list[i];
		if (!fault_is_message(f->kind))
			continue;
		uint64_t key = explicit_key(set_first(f->from | replica_bit(SET_BITS - 1)),
		    set_first(f->to | replica_bit(SET_BITS - 1)), f->amount);
		uint32_t at = (uint32_t)key & sim->explicit_mask;
		while (sim->explicit_keys[at] != 0)
			at = (at + 1) & sim->explicit_mask;
		sim->explicit_keys[at] = key;
		sim->explicit_faults[at] = i;
	}
}

static void
struck(struct sim *sim, enum fault_kind kind)
{
	sim->report->faults[kind]++;
}

/* Notes a fault of one message, so that it can be named alone later. */
static void
happened(struct sim *sim, enum fault_kind kind, uint16_t from, uint16_t to, uint64_t ordinal)
{
	if (sim->config->happened == NULL)
		return;
	schedule_add(sim->config->happened, &(struct fault){.kind = kind,
						.start_ns = sim->now_ns,
						.end_ns = sim->now_ns + 1,
						.from = set_range(from, 1),
						.to = set_range(to, 1),
						.amount = ordinal});
}

static void
fate_set(struct sim *sim, struct fate *fate, enum fault_kind kind)
{
	struct sim_report *report = sim->report;
	report->faults[kind]++;
	if (kind == FAULT_MESSAGE_LOST)
		fate->why = "lost";
	else if (kind == FAULT_MESSAGE_DUPLICATED)
		fate->duplicate = true;
	else
		fate->corrupt = true;
}

static void
fate_explicit(struct sim *sim, struct fate *fate, uint16_t from, uint16_t to, uint64_t ordinal)
{
	uint64_t key = explicit_key(from, to, ordinal);
	uint32_t at = (uint32_t)key & sim->explicit_mask;
	for (; sim->explicit_keys[at] != 0; at = (at + 1) & sim->explicit_mask) {
		if (sim->explicit_keys[at] == key)
			fate_set(sim, fate, sim->schedule.list[sim->explicit_faults[at]].kind);
	}
}

static bool
between(const struct fault *f, uint16_t from, uint16_t to)
{
	return set_has(f->from, from) && set_has(f->to, to);
}

static bool
class_is_omitted(const struct fault *f, const struct sim_passage *passage)
{
	const struct message_header *h = (const void *)passage->packet->data;
	const struct fault_omission o = fault_omission_of(f->amount);
	uint64_t key = random_mix(f->amount + h->view) ^ passage->to;
	key ^= (o.fields & OMISSION_SENDER) != 0 ? (uint64_t)passage->from << 8 : 0;
	key ^= (o.fields & OMISSION_TYPE) != 0 ? (uint64_t)h->type << 16 : 0;
	key ^= (o.fields & OMISSION_SEQ) != 0 ? h->seq << 24 : 0;
	return random_mix(key) % 100 < o.percent;
}

/* In every mode's messages, a request keeps its header and its alignment. No `nodes`: anybody's. */
static bool
carries_request(const struct sim *sim, const struct packet *packet, replica_set nodes)
{
	const struct message_header *outer = (const void *)packet->data;
	for (size_t at = 0; at + sizeof(*outer) <= packet->size; at += MESSAGE_ALIGNMENT) {
		const struct message_header *h = (const void *)(packet->data + at);
		if (h->cluster == outer->cluster && h->protocol == outer->protocol &&
		    h->version == outer->version && h->type == MESSAGE_REQUEST &&
		    (nodes == 0 ||
			(h->sender < sim->options.clients &&
			    set_has(nodes, sim->replicas_count + sim->slot_clients[h->sender]))))
			return true;
	}
	return false;
}

/* Some faults are of certain types only. */
static bool
concerns(const struct sim *sim, const struct fault *f, const struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	if ((f->kind == FAULT_UNHEARD || f->kind == FAULT_SLOW) && f->type != 0)
		return header->type == f->type;
	if (f->kind <= FAULT_CLOG || f->kind == FAULT_BURSTS || f->kind == FAULT_BACKLOG ||
	    f->kind == FAULT_FLAP)
		return true;
	if (f->kind == FAULT_BLACK_HOLE && f->type == MESSAGE_REQUEST)
		return carries_request(sim, passage->packet, f->amount);
	if (f->kind == FAULT_BLACK_HOLE)
		return passage->packet->size > f->amount;
	if (f->kind == FAULT_SLOW_BATCHES)
		return header->type == MESSAGE_SEGMENT ||
		       carries_request(
			   sim, passage->packet, f->to & ~set_below(sim->replicas_count));
	uint64_t views_end = sim->config->search ? f->amount >> FAULT_VIEWS_SHIFT : 0;
	if (f->kind >= FAULT_OMISSION ? !class_is_omitted(f, passage)
				      : views_end != 0 && header->view >= views_end)
		return false;
	if (header->type == MESSAGE_ORDERED)
		return (f->amount & FAULT_ORDERED) != 0;
	return header->type >= MESSAGE_PROTOCOL && header->type < MESSAGE_PROTOCOL + 31 &&
	       (f->amount >> (header->type - MESSAGE_PROTOCOL) & 1) != 0;
}

/* Who is cut off just now: for long enough that a leader is replaced. */
static replica_set
flapping(const struct sim *sim, const struct fault *f)
{
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	uint64_t age_ns = sim->now_ns - f->start_ns;
	uint64_t period_ns = 4 * timeout_ns;
	uint64_t turn = 0;
	for (; period_ns < f->amount && age_ns >= period_ns; period_ns += timeout_ns << turn++)
		age_ns -= period_ns;
	replica_set left = f->from;
	for (turn = (turn + age_ns / period_ns) % set_count(left); turn > 0; turn--)
		left &= left - 1;
	return age_ns % period_ns < 5 * timeout_ns / 2 ? left & -left : 0;
}

/* One fault that has begun and concerns this link. */
static void
fate_meet(struct sim *sim, struct fate *fate, const struct fault *f, uint16_t from, uint16_t to,
    uint64_t ordinal)
{
	static const enum fault_kind single[] = {[FAULT_LOSS] = FAULT_MESSAGE_LOST,
	    [FAULT_DUPLICATE] = FAULT_MESSAGE_DUPLICATED,
	    [FAULT_CORRUPT] = FAULT_MESSAGE_CORRUPTED};
	uint64_t word = sim_draw(sim, (uint64_t)from << 16 | (uint64_t)to << 8 | f->kind, ordinal);
	switch (f->kind) {
	case FAULT_LOSS:
	case FAULT_DUPLICATE:
	case FAULT_CORRUPT:
		if (sim->explicit_only || !sim_chance(word, f->amount))
			return;
		fate_set(sim, fate, single[f->kind]);
		sim->report->faults[single[f->kind]]--;
		happened(sim, single[f->kind], from, to, ordinal);
		break;
	case FAULT_JITTER:
		fate->extra_ns += word % (f->amount + 1);
		break;
	case FAULT_SLOW:
	case FAULT_SLOW_BATCHES:
		fate->extra_ns += f->amount;
		break;
	case FAULT_BURSTS:
		fate->extra_ns += f->amount != 0 ? f->amount - sim->now_ns % f->amount : 0;
		break;
	case FAULT_BACKLOG:
		fate->extra_ns += min_u64(f->amount, (sim->now_ns - f->start_ns) / 2);
		break;
	case FAULT_FLAP:
		if ((flapping(sim, f) & (replica_bit(from) | replica_bit(to))) == 0)
			return;
		fate->why = "cut";
		break;
	case FAULT_BLACK_HOLE:
		fate->why = "too long";
		break;
	case FAULT_PARTITION:
	case FAULT_ONE_WAY:
	case FAULT_VIEW_CUT:
	case FAULT_CLOG:
		if (f->kind == FAULT_VIEW_CUT &&
		    node_view(&sim->nodes[from]) % (f->amount >> 8) != (f->amount & 255))
			return;
		if (f->kind != FAULT_CLOG && !sim->config->reliable)
			fate->why = "cut";
		else if (f->end_ns == FAULT_NEVER)
			fate->why = "clogged";
		else if (f->end_ns > fate->hold_until_ns)
			fate->hold_until_ns = f->end_ns;
		break;
	case FAULT_UNHEARD:
	case FAULT_OMISSION:
		fate->why = "unheard";
		break;
	case FAULT_DEFERRAL:
		fate->extra_ns += (1 + word % DEFERRAL_DELAYS) *
				  (sim->around.delay_min_ns + sim->around.delay_spread_ns);
		break;
	case FAULT_KEPT:
		fate->keeper = f;
		break;
	default:
		return;
	}
	struck(sim, f->kind);
}

/* A replica that censors takes no request of the clients' nodes that it does not like. */
static bool
censored(const struct sim *sim, const struct fault *f, uint16_t from, const struct packet *packet)
{
	const struct message_header *header = (const void *)packet->data;
	uint16_t node = from;
	if (header->type == MESSAGE_REQUEST && header->sender < sim->options.clients)
		node = (uint16_t)(sim->replicas_count + sim->slot_clients[header->sender]);
	return set_has(f->to, node);
}

static struct packet *
corrupted(struct sim *sim, struct packet *packet, uint64_t word)
{
	struct packet *copy = packet_make(packet->data, packet->size);
	(void)sim;
	uint64_t flips = 1 + word % FLIPS_MAX;
	for (uint64_t i = 0; i < flips; i++) {
		word = random_mix(word + i);
		uint64_t bit = word % (8ull * copy->size);
		copy->data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
	}
	copy->hash = packet_hash(copy->data, copy->size);
	packet_release(packet);
	return copy;
}

static uint64_t
delay(const struct sim *sim, uint64_t word)
{
	const struct sim_surroundings *a = &sim->around;
	uint64_t delay_ns = a->delay_min_ns + word % (a->delay_spread_ns + 1);
	if (a->tail > 0 && (word >> 32) % a->tail == 0)
		delay_ns *= 1 + (word >> 48) % TAIL_FACTOR;
	return delay_ns;
}

static void
post(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet, uint64_t at_ns)
{
	if (sim->around.fifo) {
		uint64_t *last_ns = &sim->link_last_ns[from][to];
		at_ns = at_ns < *last_ns ? *last_ns : at_ns;
		*last_ns = at_ns;
	}
	if (sim->network.count >= SIM_FLIGHT_MAX) {
		packet_release(packet);
		sim_fail(sim, "bounded queues: %u messages are under way", SIM_FLIGHT_MAX);
	}
	network_post(&sim->network,
	    &(struct arrival){.at_ns = at_ns, .packet = packet, .from = from, .to = to});
}

static enum layer
layer_of(enum fault_kind kind)
{
	return kind <= FAULT_CLOG && kind != FAULT_CORRUPT ? LAYER_PACKETS : LAYER_MESSAGES;
}

/* What the active faults do to a message. */
static void
fate_decide(struct sim *sim, struct fate *fate, const struct sim_passage *passage, uint64_t ordinal)
{
	uint16_t from = passage->from;
	uint16_t to = passage->to;
	const struct packet *packet = passage->packet;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (fate->layer != LAYER_BOTH && fate->layer != layer_of(f->kind))
			continue;
		if (f->kind == FAULT_CENSOR && set_has(f->from, to) &&
		    censored(sim, f, from, packet)) {
			fate->why = "censored";
			struck(sim, FAULT_CENSOR);
		}
		if (!fault_is_network(f->kind) || !concerns(sim, f, passage))
			continue;
		if (between(f, from, to) ||
		    ((f->kind == FAULT_PARTITION || f->kind == FAULT_FLAP) && between(f, to, from)))
			fate_meet(sim, fate, f, from, to, ordinal);
	}
}

/* Posts what is left of a datagram. */
static void
fate_apply(struct sim *sim, struct fate fate, struct sim_passage passage, uint64_t ordinal)
{
	uint16_t from = passage.from;
	uint16_t to = passage.to;
	struct packet *packet = passage.packet;
	uint64_t word = sim_draw(sim, (uint64_t)from << 16 | (uint64_t)to << 8 | 0xff, ordinal);
	const struct message_header *header = (const void *)packet->data;
	/* What carries no proof is guarded by the link's own checksum: it is lost instead. */
	if (fate.corrupt && header->proof == PROOF_NONE)
		fate.why = "corrupt";
	struct link_fate way = {.copies = 1, .due_ns = {sim->now_ns + delay(sim, word)}};
	if (sim->modelled != NULL && fate.why == NULL)
		way = sim_network_send(sim, from, to, packet);
	if (way.copies == 0)
		fate.why = "dropped";
	if (sim->config->trace != NULL)
		trace_message(sim, from, to, packet,
		    fate.why != NULL	 ? fate.why
		    : fate.corrupt	 ? "corrupted"
		    : fate.duplicate	 ? "twice"
		    : fate.hold_until_ns ? "held"
		    : fate.keeper	 ? "kept"
					 : "");
	if (fate.why != NULL) {
		packet_release(packet);
		return;
	}
	uint64_t at_ns = way.due_ns[0] + fate.extra_ns + sim->late_ns;
	at_ns = at_ns < fate.hold_until_ns ? fate.hold_until_ns : at_ns;
	at_ns += passage.later_ns;
	passage.copies += fate.duplicate;
	if (way.copies > 1) {
		packet->references++;
		post(sim, from, to, packet, way.due_ns[1]);
	}
	for (uint32_t i = 1; i < passage.copies; i++) {
		packet->references++;
		post(sim, from, to, packet, at_ns + i * delay(sim, random_mix(word)));
	}
	if (fate.corrupt) {
		oracle_corrupted(&sim->oracle, header);
		packet = corrupted(sim, packet, random_mix(word + 1));
	}
	if (fate.keeper != NULL && sim->kept_count < SIM_KEPT_MAX) {
		struct arrival later = {
		    .at_ns = at_ns - sim->now_ns, .packet = packet, .from = from, .to = to};
		sim->kept[sim->kept_count++] =
		    (struct sim_kept){(uint32_t)(fate.keeper - sim->schedule.list), later};
		return;
	}
	post(sim, from, to, packet, at_ns);
}

/* False: a fault has struck the message, which goes on bare. */
static bool
transport_enter(struct sim *sim, struct fate *fate, const struct sim_passage *p, uint64_t ordinal)
{
	fate->layer = LAYER_MESSAGES;
	fate_decide(sim, fate, p, ordinal);
	fate->layer = LAYER_PACKETS;
	if (fate->why != NULL || fate->corrupt || fate->keeper != NULL || p->copies > 1 ||
	    sim->late_ns + p->later_ns > 0)
		return false;
	if (sim->config->trace != NULL)
		trace_message(sim, p->from, p->to, p->packet, "queued");
	sim_transport_send(sim, p);
	return true;
}

void
link_pass(struct sim *sim, uint16_t from, uint16_t to, struct packet *packet)
{
	struct fate fate = {0};
	struct sim_passage passage = {.from = from, .to = to, .packet = packet, .copies = 1};
	const struct sim_script *script = sim->config->script;
	uint64_t ordinal = sim->link_sent[from][to]++;
	if (sim->cued.count > 0)
		swarm_sent(sim, &passage);
	if (passage.copies == 0 ||
	    (script != NULL && !script->message(script->self, sim, &passage)))
		fate.why = "taken";
	if (sim->explicit_only)
		fate_explicit(sim, &fate, from, to, ordinal);
	if (sim->config->transport && sim_transport_carries(sim, &passage) &&
	    transport_enter(sim, &fate, &passage, ordinal))
		return;
	fate_decide(sim, &fate, &passage, ordinal);
	fate_apply(sim, fate, passage, ordinal);
}

void
link_emit(struct sim *sim, struct sim_passage passage)
{
	struct fate fate = {.layer = LAYER_PACKETS};
	uint64_t ordinal = sim->link_sent[passage.from][passage.to]++;
	if (sim->explicit_only)
		fate_explicit(sim, &fate, passage.from, passage.to, ordinal);
	/* In a shrunk schedule, the ordinal of a corrupted message may be a packet's. */
	fate.corrupt = false;
	fate_decide(sim, &fate, &passage, ordinal);
	fate_apply(sim, fate, passage, ordinal);
}

void
link_release(struct sim *sim, uint32_t fault)
{
	uint32_t left = 0;
	for (uint32_t i = 0; i < sim->kept_count; i++) {
		const struct arrival a = sim->kept[i].arrival;
		if (sim->kept[i].fault == fault)
			post(sim, a.from, a.to, a.packet, sim->now_ns + a.at_ns);
		else
			sim->kept[left++] = sim->kept[i];
	}
	sim->kept_count = left;
}

void
link_send(struct sim_node *from, uint16_t to, struct packet *packet)
{
	struct sim *sim = from->sim;
	for (int16_t twin = sim->twin_of[to]; twin >= 0; twin = sim->twin_of[twin]) {
		packet->references++;
		link_pass(sim, from->index, twin == from->index ? to : (uint16_t)twin, packet);
	}
	/* To itself: the next burst. Its twins hear it by the network. */
	if (to == from->identity)
		node_receive(from, packet);
	else
		link_pass(sim, from->index, to, packet);
}
