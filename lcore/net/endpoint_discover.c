/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What an endpoint on a DPDK port finds out about the replicas, by PROBE and ECHO:
 *
 * - Whether multicast works. It probes the group in each round, and sends copies to the replicas
 * that do not echo. So a switch, cloud or NIC that drops multicast costs only those.
 * - Each replica's queues and pillars, which follow from its own lcores and NIC. Clients learn them
 *   from WELCOME instead.
 *
 * Every PROBE is echoed, which also serves the flow control of earlier releases.
 *
 * ECHOs are not authenticated. A forged one can steer frames to a wrong queue for a second, or
 * keep multicast in use where it is lost.
 */
#include <string.h>

#include "engine/api/quorum.h"
#include "lcore/net/buffer.h"
#include "lcore/net/endpoint_inner.h"

enum {
	ROUND_NS = 100000000,
	ROUNDS_UNECHOED_MAX = 3,
	LAYOUT_ROUNDS = 10, /* between two questions to a replica that has answered */
};

/* Without a buffer it is lost. */
static void
control_send(struct endpoint *e, const struct frame_template *to, uint32_t part,
    struct message_header header)
{
	struct rte_mbuf *m;
	if (to == NULL || buffer_alloc(e->pool, &m, 1) != 1)
		return;
	header.size = sizeof(header);
	header.instance = part > 0 ? (uint16_t)(part - 1) : MESSAGE_INSTANCE_NONE;
	header.protocol = ENROL_PROTOCOL;
	header.version = MESSAGE_VERSION;
	memcpy(header.digest, &e->origin, sizeof(e->origin));
	memcpy(frame_message(m), &header, sizeof(header));
	tx_add(e, m, to, sizeof(header));
	tx_flush(e);
}

static void
probe_send(struct endpoint *e, const struct frame_template *to, uint32_t part, uint32_t link)
{
	control_send(e, to, part,
	    (struct message_header){.type = ENROL_PROBE, .view = link, .seq = e->discovery.round});
}

static void
layouts_follow(struct endpoint *e, replica_set others)
{
	for (; others != 0; others &= others - 1) {
		uint16_t i = set_first(others);
		struct endpoint_layout layout = e->discovery.layouts[i];
		if (layout.queues_count != 0)
			endpoint_parts_set(e, i, layout.queues_count, layout.pillars_count);
		if (layout.queues_count == 0 || e->discovery.round % LAYOUT_ROUNDS == 0)
			probe_send(e, &e->templates[(size_t)i * e->parts_max], 0, LINK_LAYOUT);
	}
}

static void
multicast_follow(struct endpoint *e, replica_set others)
{
	struct discovery *d = &e->discovery;
	bool fits = endpoint_group_fits(e);
	replica_set members = 0;
	for (replica_set left = fits ? others : 0; left != 0; left &= left - 1) {
		uint64_t echoed = d->echoed[set_first(left)];
		if (echoed != 0 && d->round - echoed <= ROUNDS_UNECHOED_MAX)
			members |= left & -left;
	}
	d->multicast = fits && members == others;
	endpoint_group_use(e, d->multicast ? others : 0);
	/* Unlike a bare message, a packet says whom it is for. */
	if (e->transport != NULL && set_count(members) > 1)
		transport_group_set(e->transport, members);
	if (fits)
		probe_send(e, &e->groups[e->origin.part], e->origin.part, LINK_MULTICAST);
}

uint32_t
endpoint_discover(void *self, uint64_t now_ns)
{
	struct endpoint *e = self;
	if (!e->discovery.on || now_ns < e->discovery.next_ns)
		return 0;
	replica_set others = quorum_everybody(e->replicas_count) & ~e->own_mask;
	e->discovery.next_ns = now_ns + ROUND_NS;
	e->discovery.round++;
	if (e->own_mask != 0)
		layouts_follow(e, others);
	if (e->has_group)
		multicast_follow(e, others);
	return 0;
}

void
endpoint_discover_take(struct endpoint *e, const struct message_header *h)
{
	struct discovery *d = &e->discovery;
	struct probe_origin from;
	memcpy(&from, h->digest, sizeof(from));
	if (h->type == ENROL_PROBE) {
		control_send(e, endpoint_template(e, packet_sender(h)), from.part,
		    (struct message_header){.type = ENROL_ECHO, .view = h->view, .seq = h->seq});
		return;
	}
	if ((h->view != LINK_MULTICAST && h->view != LINK_LAYOUT) || from.is_client ||
	    from.node >= e->replicas_count || h->seq > d->round)
		return;
	d->layouts[from.node] = from.layout;
	/* On a long path every ECHO is late, so it counts for the round in which it arrives. */
	if (h->view == LINK_MULTICAST)
		d->echoed[from.node] = d->round;
}

enum endpoint_multicast
endpoint_multicast(const struct endpoint *e)
{
	if (!e->has_group)
		return MULTICAST_NONE;
	if (!endpoint_group_fits(e))
		return MULTICAST_UNFIT;
	return e->others_mask != 0 ? MULTICAST_USED : MULTICAST_LOST;
}
