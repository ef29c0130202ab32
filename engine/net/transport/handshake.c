/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How the ends of a path learn each other's tags. A tag is sent only to the peer's known address,
 * and a handshake is believed only if it returns the receiver's own tag.
 *
 *     A -> B   tag A
 *     B -> A   tag B, echo A                 A opens the path
 *     A -> B   tag A, echo B, confirmed      B opens it
 *
 * A sender never resets its numbers, and a receiver starts from those of the first packet. So a
 * stale handshake costs one more exchange and at worst a duplicate.
 */
#include "engine/net/transport/path.h"

/* Frames on DPDK ports have no checksum. This one takes the place of `sender`. */
static uint16_t
handshake_check(const struct message_header *h)
{
	struct packet_peer from = packet_sender(h);
	uint32_t pillars_count = h->digest[offsetof(struct packet_probe, pillars_count)];
	return (uint16_t)random_mix(
	    random_mix(h->seq) + (pillars_count << 16 | (uint32_t)from.part << 8 | from.node));
}

static void
handshake_send(
    struct transport *t, const struct path *p, struct packet_probe probe, uint32_t number)
{
	const struct transport_config *c = &t->config;
	struct message_header h = {
	    .size = sizeof(h),
	    .cluster = c->cluster,
	    .instance = path_instance(p->peer),
	    .protocol = ENROL_PROTOCOL,
	    .type = ENROL_PROBE,
	    .version = MESSAGE_VERSION,
	    .view = PACKET_HANDSHAKE | (uint64_t)p->peer.part << 32 | number,
	    .seq = p->tags.sender,
	};
	probe.node = c->self.node;
	probe.is_client = c->self.part == PACKET_CLIENT;
	probe.part = probe.is_client ? 0 : c->self.part;
	probe.pillars_count = (uint8_t)c->pillars_count;
	memcpy(h.digest, &probe, sizeof(probe));
	h.sender = handshake_check(&h);
	t->counters.controls++;
	sender_emit(t, &(struct transport_datagram){p->peer, sizeof(h), 0, &h, &h});
}

void
handshake_begin(struct transport *t, struct path *p, uint32_t number)
{
	handshake_send(t, p, (struct packet_probe){.echo = p->tags.receiver}, number);
}

static void
path_open(struct transport *t, struct path *p, uint64_t tag)
{
	receiver_reset(t, p);
	recovery_restart(t, p);
	path_state_set(t, p, PATH_OPEN);
	p->tags.receiver = tag;
	p->merged_max = t->config.uniform ? LIMIT_MTU : PATH_MERGED_SIZE;
	if (t->survey_ns == TIME_NEVER && t->config.self.part != PACKET_CLIENT)
		t->survey_ns = t->due_ns = t->now_ns;
}

/* After a restart a replica may have other lcores, and some of the paths to it lead nowhere. */
static void
pillars_set(struct transport *t, uint32_t replica, uint8_t count)
{
	if (replica >= t->config.replicas_count || count >= t->parts_max ||
	    count == t->pillars[replica])
		return;
	t->pillars[replica] = count;
	t->shared = NULL;
	for (uint32_t part = 1; part < t->parts_max; part++) {
		struct path *p = &t->paths[replica * t->parts_max + part];
		queue_clear(t, p);
		recovery_on_answer(t, p);
	}
}

void
handshake_receive(struct transport *t, struct path *p, const struct message_header *h)
{
	struct packet_probe probe;
	memcpy(&probe, h->digest, sizeof(probe));
	if (h->cluster != t->config.cluster || h->sender != handshake_check(h)) {
		t->counters.invalid++;
		return;
	}
	bool authentic = probe.echo == p->tags.sender;
	bool opens = authentic && (p->state != PATH_OPEN || p->tags.receiver != h->seq);
	if (authentic && p < t->clients)
		pillars_set(t, p->peer.node, probe.pillars_count);
	if (opens)
		path_open(t, p, h->seq);
	if (opens || (authentic && p->silent))
		recovery_on_answer(t, p);
	bool confirmed = p->state == PATH_OPEN && p->tags.receiver == h->seq && !p->silent;
	if (!authentic || !probe.confirmed)
		handshake_send(t, p, (struct packet_probe){.confirmed = confirmed, .echo = h->seq},
		    p->largest_acked);
	/* A path that is first timed under load looks long. */
	if (opens)
		sender_probe(t, p);
}
