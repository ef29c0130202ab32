/* SPDX-License-Identifier: Apache-2.0 */
/* A liar shows a laggard finalizations of fillers that all have dropped. */
#include "protocols/bft/chain/replica.h"

#define RIG_MACHINE simplex_replica
#include "protocols/simplex/simplex.h"
#include "tests/protocols/bft/cluster_rig.h"

enum { LIAR = 3, PEERS = 0xe };

/* The liar can tell this by the FETCHes. */
static bool
is_wanted(const struct chain *r, const uint8_t *digest32)
{
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++) {
		if (r->wants[i].height != 0 && digest_equal(r->wants[i].digest32, digest32))
			return true;
	}
	return false;
}

/* These five stand for those that it has gathered by keeping its final votes to itself. */
static struct packet
stale_finalization(const struct chain *r)
{
	struct qc_kept qc = {.head = {.view = 1, .height = 1, .digest32 = {1}}};
	while (is_wanted(r, qc.head.digest32))
		qc.head.digest32[0]++;
	qc.head.signers = signers_write(PEERS, qc.signatures64[3]);
	for (uint16_t i = 1; i <= 3; i++) {
		struct message_header h = vote_signed_header(&r->me, SIMPLEX_FINALIZE, &qc.head, i);
		toy_proof(i, &h, qc.signatures64[i - 1], SIGNATURE_SIZE);
	}
	const struct draft draft = {
	    .type = CHAIN_FINALIZATION, .body_size = qc_size(&qc.head), .body = &qc};
	return packet_forge(LIAR, draft);
}

static void
stale_finalizations_stop_no_fetch(void)
{
	rig_open(1, false);
	const struct chain *r = (const struct chain *)rig.nodes[0].me;
	rig.cut_off = replica_bit(0);
	rig_request(PEERS);
	rig_wait(16);
	CU_ASSERT_FATAL(rig.nodes[1].written != 0);
	rig.cut_off = 0;
	rig.lossy = 1ULL << CHAIN_BLOCK;
	for (uint32_t i = 0; r->high.head.view == 0; i++) {
		CU_ASSERT_FATAL(i < 256);
		rig_wait(1);
	}
	rig_wait(2);
	for (uint32_t i = 0; i < 4096 && rig.nodes[0].written == 0; i++) {
		rig.lossy = i < 32 ? rig.lossy : 0;
		rig_give(0, stale_finalization(r));
		rig_wait(1);
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[0].written, 0);
}

static void
transferred_state_stands_for_no_filler(void)
{
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[0].me;
	const struct qc_head filler = {.view = 9, .height = 4, .digest32 = {1}};
	chain_restart(r, 4, outbox_open(&rig.nodes[0]));
	CU_ASSERT_PTR_NOT_NULL(chain_lacks(r, &filler, 200));
}

static struct block *
batch_add(struct chain *r, uint64_t view, struct qc_head parent)
{
	static struct outbox unused;
	static const uint8_t body[8];
	struct message_header h = {.type = CHAIN_BLOCK};
	memcpy(h.digest, &view, sizeof(view));
	const struct message m = {.header = &h, .body = body, .body_size = sizeof(body)};
	const struct proposal p = {.batch_size = sizeof(body),
	    .head = {.view = view, .height = parent.height + 1, .justify = parent}};
	return chain_add(r, &m, &p, &unused);
}

/* room_force() evicted the stable block, whose QC is still the highest in the journal. */
static void
replay_evicts_the_stable_block(void)
{
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[0].me;
	r->nonce = 0;
	struct block *stable = batch_add(r, 1, (struct qc_head){0});
	stable->committed = true;
	r->high.head = r->decided = block_name(stable);
	r->checkpoints.stable = r->committed = r->executed = 1;
	for (uint64_t i = 0; i < r->tree.full_count; i++)
		CU_ASSERT_PTR_NOT_NULL(batch_add(r, 2 + i, r->decided));
	CU_ASSERT_PTR_NULL(tree_find(&r->tree, r->decided.digest32));
}

/* Stands for the QC of a block that all its voters have evicted. */
static struct packet
lost_certificate(const struct chain *r)
{
	struct {
		struct certificate_head head;
		uint8_t signatures64[4][SIGNATURE_SIZE];
	} c = {.head.high = {.view = 1, .height = 1, .digest32 = {1}}};
	c.head.high.signers = signers_write(PEERS, c.signatures64[3]);
	for (uint16_t i = 1; i <= 3; i++) {
		struct message_header h = vote_signed_header(&r->me, CHAIN_VOTE, &c.head.high, i);
		toy_proof(i, &h, c.signatures64[i - 1], SIGNATURE_SIZE);
	}
	const struct draft draft = {
	    .type = CHAIN_CERTIFICATE, .body_size = sizeof(c) - SIGNATURE_SIZE, .body = &c};
	return packet_forge(LIAR, draft);
}

static void
retreat_to_genesis_outlasts_a_restart(void)
{
	rig_open(1, true);
	const struct chain *r = (const struct chain *)rig.nodes[0].me;
	const struct chain *peer = (const struct chain *)rig.nodes[1].me;
	rig.cut_off = replica_bit(0);
	rig.lossy = 1ULL << CHAIN_PROPOSAL;
	rig_give(0, lost_certificate(r));
	rig_request(0xf);
	for (uint32_t i = 0; i < 256 && peer->view < 3; i++)
		rig_wait(1);
	rig.cut_off = replica_bit(LIAR);
	rig.nodes[1].deaf = rig.nodes[2].deaf = replica_bit(0);
	for (uint32_t i = 0; i < 1024 && r->given_up <= peer->view; i++)
		rig_wait(1);
	CU_ASSERT_FATAL(r->given_up > peer->view && r->high.head.view == 0);
	rig_start(0, false);
	rig.lossy = 0;
	rig.nodes[1].deaf = rig.nodes[2].deaf = 0;
	rig_request(0x7);
	for (uint32_t i = 0; i < 4096 && rig.nodes[1].written == 0; i++)
		rig_wait(1);
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* batch_add() stands for a fetch. The liar's rivals come before a peer shows its QC again. */
static void
fetched_rivals_starve_no_branch(void)
{
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[0].me;
	rig.cut_off = 0xf;
	r->tc.head.view = 200;
	r->view = 201;
	for (; r->tick < 1024 && r->high.head.view == 0; r->tick++) {
		for (uint32_t view = 1; view <= r->tree.full_count + 1; view++) {
			const uint8_t digest32[32] = {(uint8_t)view};
			if (tree_find(&r->tree, digest32) == NULL)
				batch_add(r, view, (struct qc_head){0});
		}
		rig_give(0, packet_as(1, lost_certificate(r)));
	}
	CU_ASSERT_EQUAL(r->high.head.view, 1);
}

/* Writes a QC's signatures, and a TC that stands for all failed views before `view`. */
static uint32_t
entry_forge(const struct qc_head *qc, uint64_t view, uint8_t *to)
{
	uint32_t size = 0;
	for (uint16_t i = 1; i <= 3 && qc->view != 0; i++, size += SIGNATURE_SIZE) {
		struct message_header h = vote_signed_header(rig.nodes[0].me, CHAIN_VOTE, qc, i);
		toy_proof(i, &h, to + size, SIGNATURE_SIZE);
	}
	const struct tc_head tc = {view - 1, signers_word(PEERS)};
	memcpy(to + size, &tc, sizeof(tc));
	size += sizeof(tc);
	for (uint16_t i = 1; i <= 3; i++, size += sizeof(struct tc_entry)) {
		const struct draft draft = {.type = CHAIN_TIMEOUT,
		    .proof = PROVEN_BY(PROOF_SIGNATURE),
		    .view = tc.view,
		    .seq = i == LIAR ? qc->view : 0};
		const struct packet p = packet_forge(i, draft);
		memcpy(to + size, p.bytes, sizeof(struct tc_entry));
	}
	return size;
}

/* The liar's empty block, which is no filler. `end` becomes its QC. */
static struct packet
branch_grow(struct qc_head *end, uint64_t view, uint8_t type)
{
	struct {
		struct block_head head;
		uint8_t rest[1024];
	} b = {.head = {.view = view, .height = end->height + 1, .justify = *end, .has_tc = 1}};
	uint32_t size = (uint32_t)sizeof(b.head) + entry_forge(end, view, b.rest);
	*end =
	    (struct qc_head){.view = view, .height = b.head.height, .signers = signers_word(PEERS)};
	digest_of((const uint8_t *)&b, size, end->digest32);
	const struct draft draft = {.type = type,
	    .proof = type == CHAIN_BLOCK ? PROVEN_BY(PROOF_NONE) : 0,
	    .body_size = size,
	    .view = view,
	    .seq = end->height,
	    .digest32 = end->digest32,
	    .body = &b};
	return packet_forge(LIAR, draft);
}

static void
service_expect(void)
{
	rig.cut_off = replica_bit(LIAR);
	for (uint32_t i = 0; i < 256 && rig.nodes[1].written == 0; i++) {
		rig_request(0x7);
		rig_wait(64);
	}
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* A QC is forged only once replicas 1 and 2 have voted. Replica 0 sees the short branch alone. */
static void
empty_rivals_leave_room(void)
{
	rig_open(1, false);
	const struct chain *y = (const struct chain *)rig.nodes[1].me;
	const struct chain *z = (const struct chain *)rig.nodes[2].me;
	struct qc_head ends[2] = {{0}};
	rig.cut_off = 0xf;
	for (uint64_t turn = 0; ends[1].height < height_max(y); turn++) {
		uint64_t view = 4 * turn + LIAR;
		uint16_t branch = turn % 2 == 1 || ends[0].height == 24;
		const struct packet p = branch_grow(&ends[branch], view, CHAIN_PROPOSAL);
		for (uint16_t to = branch; to < (uint16_t)LIAR; to++)
			rig_give(to, p);
		if (y->voted != view || z->voted != view)
			break;
	}
	CU_ASSERT(ends[1].height > 8);
	service_expect();
}

static void
certificate_show(uint16_t to, struct qc_head qc, uint64_t view)
{
	struct {
		struct certificate_head head;
		uint8_t rest[1024];
	} c = {.head = {.has_tc = 1, .high = qc}};
	uint32_t size = (uint32_t)sizeof(c.head) + entry_forge(&qc, view, c.rest);
	const struct draft draft = {.type = CHAIN_CERTIFICATE, .body_size = size, .body = &c};
	rig_give(to, packet_forge(LIAR, draft));
}

/* The blocks stand for some that their voters have evicted. */
static void
journalled_qc_keeps_its_branch(void)
{
	rig_open(1, true);
	const struct chain *r = (const struct chain *)rig.nodes[0].me;
	rig.cut_off = 0xf;
	certificate_show(1, (struct qc_head){0}, 200);
	certificate_show(2, (struct qc_head){0}, 200);
	for (uint64_t view = 4; view <= 6; view++) {
		struct qc_head qc = {0};
		const struct packet block = branch_grow(&qc, view, CHAIN_BLOCK);
		certificate_show(0, qc, 201);
		rig_give(0, block);
		certificate_show(0, qc, 201);
		rig_request(0x7);
		rig_wait(40);
		CU_ASSERT_FATAL(r->high.head.view == view && r->given_up == 201);
	}
	rig_start(0, false);
	r = (const struct chain *)rig.nodes[0].me;
	CU_ASSERT_PTR_NULL(chain_lacks(r, &r->high.head, r->view));
	service_expect();
}

/* As after a retreat, the candidate extends a missing block above the highest QC. */
static void
fetch_restores_the_candidates_branch(void)
{
	rig_open(1, false);
	struct chain *r = (struct chain *)rig.nodes[0].me;
	struct qc_head end = {0};
	struct proposal p;
	rig.cut_off = 0xf;
	certificate_show(0, end, 7);
	const struct packet parent = branch_grow(&end, 5, CHAIN_BLOCK);
	const struct packet child = branch_grow(&end, 7, CHAIN_BLOCK);
	const struct message m = {.header = &child.header,
	    .body = child.bytes + sizeof(child.header),
	    .body_size = child.header.size - (uint32_t)sizeof(child.header)};
	CU_ASSERT_FATAL(block_read(&r->me, &m, &p));
	struct outbox *out = outbox_open(&rig.nodes[0]);
	struct block *b = chain_add(r, &m, &p, out);
	b->vouched = true;
	propose_accepted(r, b, out);
	rig_wait(1);
	CU_ASSERT(!r->whole && r->voted == 0);
	rig_give(0, parent);
	CU_ASSERT(r->whole && r->voted == 7 && r->high.head.view == 5);
}

/* Replica 3 gets a view's votes after its TC, and before its block. Then a liar forges another. */
static void
surplus_vote_does_not_circle(void)
{
	const uint16_t voters[] = {0, 1, 2, 4, 5};
	struct packet votes[5];
	rig_open(2, false);
	const struct chain *r = (const struct chain *)rig.nodes[3].me;
	rig.tampering = true;
	rig.lossy = 1ULL << CHAIN_VOTE;
	rig.nodes[3].deaf = rig.nodes[6].deaf = replica_bit(1);
	rig_request(r->me.everybody);
	rig_wait(1);
	for (uint32_t i = 0; i < 5; i++)
		votes[i] = rig.nodes[voters[i]].last[CHAIN_VOTE];
	rig.cut_off = replica_bit(1);
	rig.lossy |= 1ULL << CHAIN_PROPOSAL;
	for (uint32_t i = 0; i < 1000 && r->view < 2; i++)
		rig_wait(1);
	for (uint32_t i = 0; i < 5; i++)
		rig_give(3, votes[i]);
	rig_wait(3);
	CU_ASSERT_FATAL(r->view == 2 && r->high.head.view == 0);
	votes[0].header.sender = 6;
	node_hear(&rig.nodes[3], &votes[0], false);
	for (uint32_t i = rig.delivered; i < rig.queued; i++) {
		const struct message_header *h = &rig.queue[i % QUEUE_MAX].header;
		CU_ASSERT_FALSE(h->type == CHAIN_VOTE && h->sender == 6);
	}
	CU_ASSERT_EQUAL(r->high.head.view, 1);
}

static const struct unit_story stories[] = {
    {"a fetch restores the candidate's branch", fetch_restores_the_candidates_branch},
    {"a journalled QC keeps its branch", journalled_qc_keeps_its_branch},
    {"empty rivals leave room", empty_rivals_leave_room},
    {"fetched rivals starve no branch", fetched_rivals_starve_no_branch},
    {"a retreat to genesis outlasts a restart", retreat_to_genesis_outlasts_a_restart},
    {"a surplus vote does not circle", surplus_vote_does_not_circle},
    {"replay evicts the stable block", replay_evicts_the_stable_block},
    {"stale finalizations stop no fetch", stale_finalizations_stop_no_fetch},
    {"a transferred state stands for no filler", transferred_state_stands_for_no_filler},
};

UNIT_MAIN("simplex wants", stories)
