/* SPDX-License-Identifier: Apache-2.0 */
/* A replica loses its memory, and with it votes for checkpoints that a lagging peer may need. */
#include "protocols/bft/chain/replica.h"

#define RIG_MACHINE hotstuff_replica
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/bft/cluster_rig.h"

enum { FORGETS = 2, WAIT_TICKS = 512 };

static struct chain *
replica(uint16_t index)
{
	return (struct chain *)rig.nodes[index].me;
}

static void
recovery_waits_for_a_stable_checkpoint(void)
{
	rig_open(1, false);
	/* Each recovery makes a few empty blocks. */
	for (uint32_t lives = 0; replica(0)->checkpoints.stable == 0; lives++) {
		CU_ASSERT_FATAL(lives < 10);
		rig_start(FORGETS, true);
		rig_wait(WAIT_TICKS);
		CU_ASSERT_FALSE(replica(FORGETS)->silent);
	}
	rig.lossy = 1ULL << BFT_CHECKPOINT;
	rig_start(FORGETS, true);
	rig_wait(WAIT_TICKS);
	const struct chain *r = replica(FORGETS);
	CU_ASSERT(r->executed >= r->checkpoints.former && r->checkpoints.former >= r->interval);
	CU_ASSERT(r->high.head.view >= r->floor && r->silent);
	rig.lossy = 0;
	rig_wait(WAIT_TICKS);
	CU_ASSERT_FALSE(r->silent);
}

/* Until then a rival with a cut that the former life vouched for may win. The peers are idle. */
static void
recovery_with_lanes_waits_for_a_commit(void)
{
	rig_open(1, false);
	rig.config.lanes = true;
	rig.config.request_proof = PROOF_NONE;
	rig.config.checkpoint_interval = 32;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++) {
		rig_start(i, true);
		const struct chain *r = replica(i);
		for (uint32_t ticks = 0; r->silent; ticks++) {
			CU_ASSERT_FATAL(ticks < WAIT_TICKS);
			rig_wait(1);
		}
		CU_ASSERT(r->decided.view >= r->floor && r->delivered == r->decided.height);
	}
}

/* The first three might follow an outage, and reset the failures. */
static void
rotations_commit(struct chain *r)
{
	const uint64_t view = r->view;
	for (uint32_t i = 0; i < 4; i++) {
		CU_ASSERT(i == 0 || r->failures == 0);
		r->view += r->me.config.replicas_count;
		r->failures = r->barren = 1;
		r->wanted = 0;
		pacemaker_on_commit(r);
	}
	r->view = view;
}

static void
starved_lane_keeps_failures(void)
{
	rig_open(1, false);
	rig.config.lanes = true;
	rig.config.request_proof = PROOF_NONE;
	rig.config.checkpoint_interval = 32;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	struct chain *r = replica(0);
	rig.lossy = 1ULL << CHAIN_PROPOSAL;
	const struct draft request = {
	    .type = MESSAGE_REQUEST, .proof = PROVEN_BY(PROOF_NONE), .seq = 1, .body_size = 8};
	rig_give(0, packet_forge(CLIENT, request));
	rig_wait(64);
	CU_ASSERT_FATAL(r->lanes.pending != 0 && r->failures > 0 && r->barren > 0);
	/* As if a liar had committed a cut without that tip. */
	r->asked++;
	rotations_commit(r);
	CU_ASSERT(r->failures > 0 && r->barren > 0);
}

static void
stale_request_keeps_failures(void)
{
	rig_open(1, false);
	struct chain *r = replica(0);
	rig_request(r->me.everybody);
	rig_wait(16);
	uint64_t height = rig.nodes[0].written;
	rig.lossy = 1ULL << CHAIN_PROPOSAL;
	struct packet p =
	    packet_forge(CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = 2, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_give(i, p);
	rig_wait(64);
	CU_ASSERT_FATAL(height > 0 && chain_at(r, height) != NULL && r->failures > 0);
	/* As if a liar had just committed the first request again. */
	r->executed = height - 1;
	rotations_commit(r);
	CU_ASSERT(r->failures > 0);
}

/* Replica 2 gives view 1 up alone, and then takes itself for the next leader. */
static void
full_pool_hides_no_client(void)
{
	rig_open(1, false);
	rig.config.held_max = 1;
	rig.config.byzantine = rig.tampering = true;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	const struct draft request = {
	    .type = MESSAGE_REQUEST, .view = BFT_WHOLE, .seq = 1, .body_size = 8};
	struct packet retry = packet_forge(CLIENT, request);
	packet_seal(&retry.header, KEY_CLIENT + CLIENT, 0);
	struct packet junk = packet_forge(CLIENT + 1, request);
	packet_seal(&junk.header, KEY_CLIENT + CLIENT + 1, 0);
	for (size_t i = 0; i < rig.config.replicas_count; i++)
		junk.bytes[sizeof(junk.header) + request.body_size + i * MAC_SIZE] ^= i != 2;
	rig_give(2, junk);
	rig_wait(64);
	CU_ASSERT_FATAL(replica(2)->given_up == 1 && replica(2)->view == 1);
	for (uint32_t i = 0; i < 100 && rig.nodes[1].written == 0; i++) {
		rig_give(2, retry);
		rig_wait(16);
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* The client reaches replica 2 and a liar, whose copies hold only at replica 2, and come first. */
static void
damaged_copies_hide_no_client(void)
{
	rig_open(1, false);
	rig.config.byzantine = rig.tampering = true;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	struct draft request = {
	    .type = MESSAGE_REQUEST, .view = BFT_WHOLE, .seq = 1, .body_size = 8};
	struct packet retry = packet_forge(CLIENT, request);
	packet_seal(&retry.header, KEY_CLIENT + CLIENT, 0);
	struct packet copy = retry;
	for (size_t i = 0; i < rig.config.replicas_count; i++)
		copy.bytes[sizeof(copy.header) + request.body_size + i * MAC_SIZE] ^= i != 2;
	request.proof = PROVEN_BY(PROOF_SIGNATURE);
	struct packet signed_retry = packet_forge(CLIENT, request);
	packet_seal(&signed_retry.header, KEY_CLIENT + CLIENT, 0);
	for (uint32_t i = 0; i < 500 && rig.nodes[1].written == 0; i++) {
		bool told = rig.nodes[2].last[BFT_MUST_SIGN].header.seq != 0;
		rig_give(2, copy);
		rig_give(2, copy);
		rig_give(2, told && i % 2 == 0 ? signed_retry : retry);
		rig_wait(16);
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* Or three failed views would give a liar the longest timeout of a past outage. */
static void
timeout_grows_anew_after_a_commit(void)
{
	static const uint64_t timeouts[] = {2, 2, 2, 4, 8, 16, 32, 64, 64};
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[2].me;
	r->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	r->heartbeat.alive = r->me.everybody;
	r->pace_ns = 1;
	r->working = true;
	for (uint32_t failures = 0; failures < sizeof(timeouts) / sizeof(timeouts[0]); failures++) {
		r->failures = failures;
		CU_ASSERT_EQUAL(pacemaker_deadline(r) - r->timer_ns,
		    timeouts[failures] * r->me.config.view_timeout_ns);
	}
}

/* A silent leader may still be writing, unless its writes outlast the longest timeout. */
static void
no_view_waits_for_a_hung_write(void)
{
	rig_open(1, true);
	struct chain *r = (struct chain *)rig.nodes[3].me;
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	uint16_t leader = leader_of(r, r->view);
	r->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	r->heartbeat.late = r->misjudged = replica_bit(leader);
	r->heartbeat.alive = r->me.everybody & ~r->heartbeat.late;
	r->working = true;
	r->heartbeat.disk_ns[leader] = 10 * timeout_ns;
	CU_ASSERT_EQUAL(pacemaker_deadline(r) - r->timer_ns, 64 * timeout_ns);
	r->heartbeat.disk_ns[leader] = 75 * timeout_ns;
	CU_ASSERT_EQUAL(pacemaker_deadline(r) - r->timer_ns, 2 * timeout_ns);
}

/* The leader has committed a branch that shows no commit, so voters may find it full. */
static void
fillers_alternate_on_a_full_branch(void)
{
	static const uint8_t body[8];
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[0].me;
	for (uint64_t height = 1; height <= CHAIN_EMPTY_MAX; height++) {
		const struct message_header h = {.digest = {(uint8_t)height}};
		const struct message m = {.header = &h, .body = body, .body_size = sizeof(body)};
		const struct proposal p = {
		    .head = {.view = 2 * height, .height = height, .justify = r->high.head}};
		r->high.head = block_name(tree_add(&r->tree, &m, &p));
	}
	CU_ASSERT_FALSE(chain_takes(r, &r->high.head, false, 0));
	r->committed = CHAIN_EMPTY_MAX;
	for (r->view = 64; r->view < 128; r->view++) {
		r->failures = 0;
		CU_ASSERT_FALSE(propose_needs_filler(r));
		r->failures = 5;
		CU_ASSERT_EQUAL(propose_needs_filler(r), r->view % 32 >= 16);
	}
}

static const struct unit_story stories[] = {
    {"fillers alternate on a full branch", fillers_alternate_on_a_full_branch},
    {"no view waits for a hung write", no_view_waits_for_a_hung_write},
    {"the timeout grows anew after a commit", timeout_grows_anew_after_a_commit},
    {"damaged copies hide no client", damaged_copies_hide_no_client},
    {"a full pool hides no client", full_pool_hides_no_client},
    {"a stale request keeps the failures", stale_request_keeps_failures},
    {"a starved lane keeps the failures", starved_lane_keeps_failures},
    {"recovery with lanes waits for a commit", recovery_with_lanes_waits_for_a_commit},
    {"recovery waits for a stable checkpoint", recovery_waits_for_a_stable_checkpoint},
};

UNIT_MAIN("hotstuff recovery", stories)
