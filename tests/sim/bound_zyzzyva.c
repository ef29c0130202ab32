/* SPDX-License-Identifier: Apache-2.0 */
/* The checkpoints on which Zyzzyva's replicas rely: as bound_pbft.c. One thread. */
#include <inttypes.h>
#include <string.h>

#include "engine/api/quorum.h"
#include "promise.h"
#include "protocols/zyzzyva/decide.h"
#include "protocols/zyzzyva/zyzzyva.h"

static void
stable_judge(struct oracle *o, uint16_t node, const struct stable_head *head, const uint8_t *at)
{
	struct stable_signature first, other;
	for (uint32_t i = 0; i < signers_count(head->signers); i++, at += sizeof(other)) {
		memcpy(&other, at, sizeof(other));
		first = i == 0 ? other : first;
		if (other.view != first.view)
			sim_fail(o->sim,
			    "checkpoints: replica %u has %" PRIu64 " stable by votes of views "
			    "%" PRIu64 " and %" PRIu64,
			    node, head->seq, first.view, other.view);
	}
}

void
bound_zyzzyva(struct oracle *o, uint16_t node, const struct message *m)
{
	struct stable_head stable;
	struct view_change_head head;
	if (m->header->type == ZYZZYVA_STABLE) {
		memcpy(&stable, m->body, sizeof(stable));
		stable_judge(o, node, &stable, m->body + sizeof(stable));
	} else if (m->header->type == ZYZZYVA_VIEW_CHANGE) {
		memcpy(&head, m->body, sizeof(head));
		stable_judge(o, node, &head.stable,
		    m->body + sizeof(head) + certificate_signatures_size(head.held.signers));
	}
}
