/* SPDX-License-Identifier: Apache-2.0 */
/* See sim_transport.h. */
#include "sim_transport.h"

#include <stdlib.h>

#include "protocols/common/numbers.h"

/* Of sim_draw(). */
enum { STREAM_SIZES = 0x7a5000, STREAM_TAGS = 0x7a6000, STREAM_NARROW = 0x7a7000 };
enum draw { DRAW_BUFFERS, DRAW_RING, DRAW_UNIFORM, DRAW_GROUP, DRAW_RATE, DRAW_QUEUE, DRAW_KNOWN };

static const uint64_t RECOVERY_NS = 200000000;

static uint64_t
draw(const struct sim *sim, enum draw what, uint64_t bound)
{
	return sim->config->drawn ? sim_draw(sim, STREAM_SIZES, what) % bound : 0;
}

bool
sim_transport_check(const struct sim_config *config, struct config_error *error)
{
	if (!config->transport ||
	    (!config->reliable && config->epochs.changes == 0 && !preset_is_swarm(config->preset) &&
		config->preset != PRESET_ATTACKS))
		return true;
	config_error_set(error, 0,
	    "oskr-sim: --transport: give it without --reliable, --epochs, swarms and attacks");
	return false;
}

bool
sim_transport_disturbs(const struct sim *sim)
{
	return sim->config->transport && sim->now_ns < sim->around.horizon_ns + RECOVERY_NS;
}

/* ---- Below the transport ---- */

/* Drawn timeouts know nothing of bandwidth, so a narrow uplink is a fault that ends in time. */
static struct transport_uplink
uplink_of(const struct sim_node *node)
{
	static const uint64_t rates[] = {0, 100000, 400000, 2000000, 50000000};
	const struct sim *sim = node->sim;
	if (sim->now_ns >= sim->around.horizon_ns || node->identity >= sim->replicas_count ||
	    sim_draw(sim, STREAM_NARROW, node->index) % 4 == 0)
		return (struct transport_uplink){0};
	return (struct transport_uplink){
	    rates[draw(sim, DRAW_RATE, 5)], 4096ULL << draw(sim, DRAW_QUEUE, 5)};
}

static bool
has_twin(const struct sim *sim, uint16_t node)
{
	return sim->twin_of[node] >= 0 || sim->nodes[node].identity != node;
}

static void
uplink_pass(struct sim_node *node, uint16_t to, struct packet *packet)
{
	struct sim *sim = node->sim;
	const struct transport_uplink uplink = uplink_of(node);
	struct sim_passage passage = {.from = node->index, .to = to, .packet = packet, .copies = 1};
	if (has_twin(sim, to))
		return;
	if (uplink.bits_per_s != 0) {
		uint64_t byte_ns = 8000000000 / uplink.bits_per_s;
		uint64_t begin_ns = max_u64(node->uplink_free_ns, sim->now_ns);
		if (begin_ns - sim->now_ns > uplink.queue_size * byte_ns)
			return;
		node->uplink_free_ns = begin_ns + (packet->size + TRANSPORT_FRAMING_SIZE) * byte_ns;
		passage.later_ns =
		    min_u64(node->uplink_free_ns, sim->around.horizon_ns) - sim->now_ns;
	}
	packet->references++;
	link_emit(sim, passage);
}

static void
uplink_pass_all(struct sim_node *node, replica_set to, struct packet *packet)
{
	for (; to != 0; to &= to - 1)
		uplink_pass(node, sim_receiver(node->sim, set_first(to)), packet);
}

static void
emit(void *host, const struct transport_datagram *d)
{
	struct sim_unit *unit = host;
	struct sim_node *node = unit->node;
	check(d->head_size + d->body_size <= node->sim->plan.envelope_size);
	struct packet *packet = packet_blank(d->head_size + d->body_size);
	memcpy(packet->data, d->head, d->head_size);
	memcpy(packet->data + d->head_size, d->body, d->body_size);
	packet->hash = packet_hash(packet->data, packet->size);
	if (d->to.part == PACKET_CLIENT)
		uplink_pass(node, (uint16_t)(node->sim->replicas_count + d->to.node), packet);
	else if (d->to.node == TRANSPORT_GROUP)
		uplink_pass_all(node, unit->port->group, packet);
	else
		uplink_pass_all(node, replica_bit(d->to.node), packet);
	packet_release(packet);
}

/* ---- Life ---- */

static struct packet_peer
peer_of(const struct sim *sim, uint16_t node)
{
	if (node < sim->replicas_count)
		return (struct packet_peer){(uint8_t)node, 0};
	if (node < sim->replicas_count + sim->clients_count)
		return (struct packet_peer){(uint8_t)(node - sim->replicas_count), PACKET_CLIENT};
	return (struct packet_peer){(uint8_t)(node - sim->clients_count), 0};
}

void
sim_transport_open(struct sim_unit *unit, struct shard_io *io)
{
	const struct sim_node *node = unit->node;
	const struct sim *sim = node->sim;
	if (!sim->config->transport || has_twin(sim, node->index))
		return;
	struct transport_config config = plan_transport(&sim->plan, sim->config->protocol.protocol);
	const uint32_t buffers[] = {config.buffers_count, config.buffers_count, 1024, 256};
	config.buffers_count = buffers[draw(sim, DRAW_BUFFERS, 4)];
	config.ring_frames = (uint32_t)SIM_INBOX_MAX >> 2 * draw(sim, DRAW_RING, 3);
	config.self = peer_of(sim, node->index);
	config.self.part |= (uint8_t)unit->index;
	config.clients_count = sim->clients_count;
	config.uniform = draw(sim, DRAW_UNIFORM, 2) == 0;
	config.multicasts = draw(sim, DRAW_GROUP, 4) == 1 && node->index < sim->replicas_count;
	config.seed = sim_draw(sim, STREAM_TAGS + node->index, sim->report->events);
	config.host = unit;
	config.emit = emit;
	struct sim_port *port = unit->port = calloc(1, sizeof(*port));
	check(port != NULL);
	port->transport = transport_open(&config);
	check(port->transport != NULL);
	if (config.multicasts)
		port->group = set_below(sim->replicas_count) & ~replica_bit(node->index);
	transport_group_set(port->transport, port->group);
	transport_io_describe(port->transport, io);
	/* Liars and attacks work on single replies. */
	if (!set_has(sim->liars, node->index) && sim->config->preset != PRESET_ATTACKS)
		io->slot_clients = sim->slot_clients;
}

static void
packet_forget(struct packet **packet)
{
	if (*packet != NULL)
		packet_release(*packet);
	*packet = NULL;
}

void
sim_transport_close(struct sim_unit *unit)
{
	if (unit->port == NULL)
		return;
	packet_forget(&unit->port->reading);
	packet_forget(&unit->port->sending);
	transport_close(unit->port->transport);
	free(unit->port);
	unit->port = NULL;
}

/* ---- Above the transport ---- */

bool
sim_transport_carries(const struct sim *sim, const struct sim_passage *passage)
{
	const struct packet *packet = passage->packet;
	const struct message_header *h = (const void *)packet->data;
	/* Liars also send between bursts, and what no shard would. */
	return sim->nodes[passage->from].bursting != NULL && !has_twin(sim, passage->to) &&
	       packet->size >= sizeof(*h) && packet->size == h->size &&
	       packet->size <= sim->plan.envelope_size;
}

static void
broadcast_end(struct sim_unit *unit)
{
	struct sim_port *port = unit->port;
	if (port->sending == NULL)
		return;
	replica_set bare =
	    transport_send(port->transport, port->receivers, (const void *)port->sending->data);
	uplink_pass_all(unit->node, bare, port->sending);
	packet_forget(&port->sending);
	port->receivers = 0;
}

void
sim_transport_send(struct sim *sim, const struct sim_passage *passage)
{
	struct sim_unit *unit = sim->nodes[passage->from].bursting;
	struct sim_port *port = unit->port;
	struct packet *packet = passage->packet;
	const struct packet_peer to = peer_of(sim, passage->to);
	if (packet != port->sending || set_has(port->receivers, to.node))
		broadcast_end(unit);
	if (to.part != PACKET_CLIENT) {
		packet_forget(&port->sending);
		port->sending = packet;
		port->receivers |= replica_bit(to.node);
		return;
	}
	if (transport_send_client(port->transport, to.node, (const void *)packet->data))
		uplink_pass(unit->node, passage->to, packet);
	packet_release(packet);
}

/* A flush drops nothing but what has expired. */
void
sim_transport_flush(struct sim_unit *unit)
{
	struct sim_port *port = unit->port;
	const struct transport_counters *counters = transport_counters(port->transport);
	broadcast_end(unit);
	uint64_t dropped = counters->dropped;
	transport_flush(port->transport);
	port->expired += counters->dropped - dropped;
}

/* Each message gets a block of its exact size, which a liar may keep. */
static void
messages_read(struct sim_unit *unit, struct datagram *list, uint32_t count_max)
{
	uint32_t at = unit->held_count;
	unit->held_count += transport_read(unit->port->transport, list + at, count_max - at);
	for (; at < unit->held_count; at++) {
		unit->held[at] = packet_make(list[at].data, list[at].size);
		list[at].data = unit->held[at]->data;
	}
}

uint32_t
sim_transport_receive(struct sim_unit *unit, struct datagram *list, uint32_t count_max)
{
	struct sim_port *port = unit->port;
	unit->node->bursting = unit;
	transport_advance(port->transport, node_clock(unit->node));
	if (draw(unit->node->sim, DRAW_KNOWN, 2) == 0)
		transport_uplink_set(port->transport, uplink_of(unit->node));
	messages_read(unit, list, count_max);
	while (unit->inbox_count > 0 && unit->held_count < count_max) {
		struct packet *p = unit->inbox[unit->inbox_first];
		bool own = unit->inbox_own[unit->inbox_first];
		unit->inbox_first = (unit->inbox_first + 1) % SIM_INBOX_MAX;
		unit->inbox_count--;
		if (p->size < PACKET_SIZE_MIN || !packet_is((const void *)p->data)) {
			list[unit->held_count] =
			    (struct datagram){.data = p->data, .size = p->size, .own = own};
			unit->held[unit->held_count++] = p;
			continue;
		}
		packet_forget(&port->reading);
		port->reading = p;
		transport_receive(port->transport, p->data, p->size);
		messages_read(unit, list, count_max);
	}
	return unit->held_count;
}

void
sim_transport_finish(struct sim_unit *unit)
{
	struct sim_port *port = unit->port;
	sim_transport_flush(unit);
	transport_finish(port->transport);
	packet_forget(&port->reading);
	port->congested += transport_peers(port->transport)->congested;
	unit->node->bursting = NULL;
}

uint64_t
sim_transport_deadline(const struct sim_unit *unit, bool reads)
{
	uint64_t due_ns = transport_deadline(unit->port->transport);
	return due_ns == 0 && !reads ? FAULT_NEVER : node_clock_at(unit->node, due_ns);
}
