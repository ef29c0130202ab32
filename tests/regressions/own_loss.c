/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A fault that no schedule can express: a shard without room drops a message to itself. With
 * OSKR_OWN_LOST=proposal or vote, replica 1 loses the first such HotStuff message of each view.
 */
#include <stdlib.h>
#include <string.h>

#include "protocols/hotstuff/hotstuff.h"
#include "tests/sim/sim.h"

void __real_link_send(struct sim_node *from, uint16_t to, struct packet *packet);
void __wrap_link_send(struct sim_node *from, uint16_t to, struct packet *packet);

static bool
is_lost(const struct message_header *header)
{
	static uint64_t last_view;
	const char *kind = getenv("OSKR_OWN_LOST");
	if (kind == NULL || *kind == '\0' || header->view <= last_view ||
	    header->type != (strcmp(kind, "vote") == 0 ? HOTSTUFF_VOTE : HOTSTUFF_PROPOSAL))
		return false;
	last_view = header->view;
	return true;
}

void
__wrap_link_send(struct sim_node *from, uint16_t to, struct packet *packet)
{
	if (to == 1 && from->identity == 1 && is_lost((const struct message_header *)packet->data))
		packet_release(packet);
	else
		__real_link_send(from, to, packet);
}
