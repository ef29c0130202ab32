/* SPDX-License-Identifier: Apache-2.0 */
/* See slow_disk_stories.h. */
#include "protocols/pbft/replica.h"

#define RIG_MACHINE   pbft_replica
#define RIG_HEARTBEAT PBFT_HEARTBEAT
#define RIG_REPLICA   struct pbft
#define RIG_LEAVE     view_change_send
#include "tests/protocols/bft/slow_disk_stories.h"

/* Its VIEW-CHANGEs claim a stable checkpoint, so no set decides without the slow replica's. */
static void
liar_shortens_views(void)
{
	rig_open(1, true);
	disk.synced_ns = disk.count = disk.released = 0;
	rig.cut_off = replica_bit(LIAR);
	const struct pbft *liar = (const void *)rig.nodes[LIAR].me;
	struct view_change_head head = {.stable = liar->interval, .life = liar->lives.own};
	struct draft change = {.type = PBFT_VIEW_CHANGE,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(head),
	    .body = &head};
	rig_request(member_others(&liar->me));
	while (rig.now_ns / TIMEOUT_NS < PATIENCE_TIMEOUTS && rig.nodes[PEER].written == 0) {
		change.view = max_u64(rig.nodes[PEER].me->view, 1);
		struct packet p = packet_forge(LIAR, change);
		p.to = member_others(&liar->me);
		packet_give(&p, p.to);
		liar_beats(rig.now_ns);
		churn_forget();
		tick_pass();
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[PEER].written, 0);
}

UNIT_MAIN("pbft_slow_disk", stories)
