/* SPDX-License-Identifier: Apache-2.0 */
/* See slow_disk_stories.h. */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE   zyzzyva_replica
#define RIG_HEARTBEAT ZYZZYVA_HEARTBEAT
#define RIG_REPLICA   struct zyzzyva
#define RIG_LEAVE     leave_send
#include "tests/protocols/bft/slow_disk_stories.h"

/* Only replica 2 hears its HATEs. The peer times out first, but leaves on VIEW-CHANGEs. */
static void
liar_shortens_views(void)
{
	rig_open(1, true);
	disk.synced_ns = disk.count = disk.released = 0;
	rig.cut_off = replica_bit(LIAR);
	struct zyzzyva *patient = (void *)rig.nodes[2].me;
	struct draft hate = {.type = ZYZZYVA_HATE, .proof = PROVEN_BY(PROOF_SIGNATURE)};
	patient->backoff.doublings = 1;
	rig_request(member_others(rig.nodes[LIAR].me));
	struct outbox *out = outbox_open(&rig.nodes[LIAR]);
	rig.nodes[LIAR].me->view = 1000000;
	leave_send((void *)rig.nodes[LIAR].me, out);
	sends_queue(&rig.nodes[LIAR], out);
	while (rig.now_ns / TIMEOUT_NS < PATIENCE_TIMEOUTS && rig.nodes[PEER].written == 0) {
		hate.view = patient->me.view;
		struct packet p = packet_forge(LIAR, hate);
		p.to = replica_bit(2);
		packet_give(&p, p.to);
		liar_beats(rig.now_ns);
		churn_forget();
		tick_pass();
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[PEER].written, 0);
}

UNIT_MAIN("zyzzyva_slow_disk", stories)
