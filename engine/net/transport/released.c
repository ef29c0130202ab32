/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Paths to nodes of releases that know no packets. Such a node takes a handshake for a PROBE of its
 * own flow control, and returns its `view` and `seq` in an ECHO. It then gets bare messages under
 * the path's window. Each ECHO acknowledges all that preceded its PROBE, whether it arrived or not:
 * NACKs and the protocol repair losses. The liboskr of those releases does not answer at all, so
 * its path stays PATH_UNKNOWN.
 */
#include "engine/net/transport/path.h"

void
released_emit(struct transport *t, struct path *p, const struct payload *payload, bool asks)
{
	sender_emit(t, &(struct transport_datagram){
			   p->peer, payload->size, 0, payload->bytes, payload->bytes});
	if (asks)
		sender_probe(t, p);
}

void
released_receive(struct transport *t, struct packet_peer from, const struct message_header *h)
{
	/* Another part than the one that was meant may have answered. */
	struct path *p = path_find(t, (struct packet_peer){from.node, (uint8_t)(h->view >> 32)});
	if (p == NULL || h->seq != p->tags.sender) {
		t->counters.invalid++;
		return;
	}
	/* It is late, and no lcore would answer on that path any more. */
	if (p < t->clients && p->peer.part > t->pillars[from.node])
		return;
	if (p->state != PATH_RELEASED) {
		queue_clear(t, p);
		receiver_reset(t, p);
		path_state_set(t, p, PATH_RELEASED);
		/* Only a probe finds out that the peer has been upgraded. */
		if (t->survey_ns == TIME_NEVER && t->config.self.part != PACKET_CLIENT)
			t->survey_ns = t->due_ns = t->now_ns;
		recovery_on_answer(t, p);
		sender_probe(t, p);
		return;
	}
	const struct number_range all = {(uint32_t)h->view - UINT16_MAX, (uint32_t)h->view};
	recovery_on_ack(t, p, &(struct recovery_ack){.ranges = &all, .count = 1});
	if (p->silent)
		recovery_on_answer(t, p);
}
