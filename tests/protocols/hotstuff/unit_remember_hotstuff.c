/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A HotStuff replica with a journal, record by record: what it finds there after a crash binds it
 * as before. n = 4, f = 1, q = 3; view v proposes block v, whose digest is v, upon block v - 1.
 */
#include "tests/support/unit.h"

#include "protocols/bft/chain/replica.h"
#include "protocols/hotstuff/hotstuff.h"

enum {
	RECORDS_MAX = 1024,
	RECORD_SIZE = 4096,
	SENDS = OUTBOX_SENDS_MAX,
	TIMEOUT_NS = 16 * 1000 * 1000,
	QUORUM = 3,
	SELF = 1,
};

struct record {
	uint64_t bytes[RECORD_SIZE / 8];
	bool awaited;
};

static struct record records[RECORDS_MAX];
static uint32_t records_count;
static struct chain *r;
static struct outbox out;
static uint64_t envelopes[SENDS][RECORD_SIZE / 8];
static uint64_t now_ns;
static bool stable_leader;
static bool misconfigured;  /* the journal does not fit the options, so no invariant holds */
static uint32_t batch_size; /* of the blocks that are heard; all zeros */

static uint32_t
keep(void *self, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	struct record *record = &records[records_count++];
	(void)self;
	CU_ASSERT_FATAL(records_count < RECORDS_MAX && header->size <= RECORD_SIZE);
	memcpy(record->bytes, header, sizeof(*header));
	if (header->size > sizeof(*header))
		memcpy((uint8_t *)record->bytes + sizeof(*header), rest,
		    header->size - sizeof(*header));
	record->awaited = awaited;
	return RECORDS_MAX;
}

static void
step(const struct event *event)
{
	memset(&out, 0, sizeof(out));
	for (uint32_t i = 0; i < SENDS; i++)
		out.sends[i] = (struct send){.capacity = RECORD_SIZE,
		    .header = (struct message_header *)(void *)envelopes[i]};
	out.sends_ready = SENDS;
	out.keeps_ready = RECORDS_MAX;
	out.keep = event->now_ns != 0 ? keep : NULL;
	hotstuff_replica.step(r, event, &out);
	if (!misconfigured)
		hotstuff_replica.audit(r);
}

static void
open_replica(void)
{
	struct protocol_config config = {
	    .replicas_count = 4,
	    .faults = 1,
	    .self = SELF,
	    .instances_count = 1,
	    .slots_count = 4,
	    .durable = true,
	    .stable_leader = stable_leader,
	    .protocol_proof = PROOF_VECTOR,
	    .request_proof = PROOF_VECTOR,
	    .reply_proof = PROOF_MAC,
	    .batch_count_max = 4,
	    .batch_size_max = 1024,
	    .request_size_max = 256,
	    .result_size_max = 64,
	    .window = 8,
	    .checkpoint_interval = 16,
	    .view_timeout_ns = TIMEOUT_NS,
	};
	void *memory = aligned_alloc(64, hotstuff_replica.size(&config));
	check(memory != NULL);
	memset(memory, 0, hotstuff_replica.size(&config));
	hotstuff_replica.init(memory, &config);
	r = memory;
}

static struct qc_head
qc_of(uint64_t view)
{
	struct qc_head head = {0};
	if (view > 0)
		head = (struct qc_head){.view = view, .height = view, .signers = 0xd};
	head.digest32[0] = (uint8_t)view;
	return head;
}

static struct tc_entry
entry_of(uint16_t signer, uint64_t view, uint64_t high)
{
	struct message_header header = {
	    .type = HOTSTUFF_TIMEOUT,
	    .sender = signer,
	    .proof = PROOF_SIGNATURE,
	    .version = MESSAGE_VERSION,
	    .view = view,
	    .seq = high,
	};
	return (struct tc_entry){.header = header};
}

/* `link` is NULL where the block has none. */
static void
hear_as(uint8_t type, struct block_head head, const struct qc_head *link, uint8_t digest)
{
	static uint64_t body[RECORD_SIZE / 8];
	uint64_t view = head.view;
	uint64_t parent = head.justify.view;
	head.has_tc = parent + 1 != view;
	head.has_link = link != NULL;
	struct message_header header = {.type = type, .view = view, .seq = head.height};
	uint8_t *at = (uint8_t *)body + sizeof(head);
	memset(body, 0, sizeof(body));
	memcpy(body, &head, sizeof(head));
	at += parent > 0 ? QUORUM * SIGNATURE_SIZE : 0;
	if (head.has_tc) {
		struct tc_head tc = {.view = view - 1, .signers = 0xd};
		memcpy(at, &tc, sizeof(tc));
		at += sizeof(tc);
		for (uint16_t signer = 0; signer < 4; signer++) {
			struct tc_entry entry = entry_of(signer, view - 1, parent);
			if ((tc.signers >> signer & 1) == 0)
				continue;
			memcpy(at, &entry, sizeof(entry));
			at += sizeof(entry);
		}
	}
	if (link != NULL) {
		memcpy(at, link, sizeof(*link));
		at += sizeof(*link);
	}
	at += batch_size;
	header.digest[0] = digest;
	header.sender = chain_leader(&r->me.config, 0, view);
	struct message m = {
	    .header = &header, .body = (void *)body, .body_size = (uint32_t)(at - (uint8_t *)body)};
	bool holds[16] = {true, true, true, true, true, true, true, true};
	now_ns += 1000;
	step(&(struct event){.type = EVENT_MESSAGE,
	    .now_ns = now_ns,
	    .message = &m,
	    .holds = holds,
	    .claims_count = 16});
}

static void
hear_head(struct block_head head, const struct qc_head *link, uint8_t digest)
{
	hear_as(HOTSTUFF_PROPOSAL, head, link, digest);
}

/* A block of `view` upon that of `parent`; with a TC where that is not the view before. */
static void
hear_block(uint64_t view, uint64_t parent, uint8_t digest)
{
	struct block_head head = {.view = view, .height = parent + 1, .justify = qc_of(parent)};
	hear_head(head, NULL, digest);
}

static void
hear_blocks(uint64_t first, uint64_t last)
{
	for (uint64_t view = first; view <= last; view++)
		hear_block(view, view - 1, (uint8_t)view);
}

static void
replay(uint32_t count)
{
	free(r);
	open_replica();
	for (uint32_t i = 0; i < count; i++) {
		struct message m = {.header = (const void *)records[i].bytes};
		m.body = (const uint8_t *)(m.header + 1);
		m.body_size = m.header->size - (uint32_t)sizeof(*m.header);
		step(&(struct event){.type = EVENT_REMEMBERED, .message = &m});
	}
}

/* The power goes when the disk has so many records; the new life begins at its first timer. */
static void
crash_after(uint32_t count)
{
	replay(count);
	now_ns += 1000;
	step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns});
}

static uint32_t
said(uint8_t type, uint64_t view)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < out.sends_count; i++)
		count += out.sends[i].header->type == type && out.sends[i].header->view == view;
	return count;
}

static void
begin(void)
{
	records_count = 0;
	now_ns = 10ull * TIMEOUT_NS;
	open_replica();
}

static void
a_vote_waits_for_its_block_and_itself(void)
{
	begin();
	hear_block(1, 0, 1);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 1), 1);
	CU_ASSERT_EQUAL_FATAL(records_count, 2);
	const struct message_header *block = (const void *)records[0].bytes;
	const struct message_header *stand = (const void *)records[1].bytes;
	CU_ASSERT_EQUAL(block->type, HOTSTUFF_PROPOSAL);
	CU_ASSERT_FALSE(records[0].awaited);
	CU_ASSERT_EQUAL(stand->type, HOTSTUFF_STATUS);
	CU_ASSERT_TRUE(records[1].awaited);
	free(r);
}

/* An empty journal would not tell that there was a life in which it said something. */
static void
the_first_proposal_waits(void)
{
	begin();
	CU_ASSERT_EQUAL_FATAL(chain_leader(&r->me.config, 0, 1), SELF);
	step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns, .frontier = 5});
	CU_ASSERT_EQUAL(said(HOTSTUFF_PROPOSAL, 1), 1);
	CU_ASSERT_EQUAL_FATAL(records_count, 1);
	CU_ASSERT_TRUE(records[0].awaited);
	free(r);
}

static void
votes_and_locks_come_back(void)
{
	begin();
	hear_blocks(1, 5);
	struct chain before = *r;
	CU_ASSERT_EQUAL(before.voted, 5);
	CU_ASSERT_EQUAL(before.locked.view, 3);
	crash_after(records_count);
	CU_ASSERT_EQUAL(r->view, before.view);
	CU_ASSERT_EQUAL(r->voted, before.voted);
	CU_ASSERT_TRUE(digest_equal(r->voted32, before.voted32));
	CU_ASSERT_TRUE(qc_equal(&r->high.head, &before.high.head));
	CU_ASSERT_TRUE(qc_equal(&r->locked, &before.locked));
	CU_ASSERT_EQUAL(r->committed, before.committed);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 5), 1);
	/* No vote for another block of the same view, nor for one below the lock. */
	hear_block(5, 4, 55);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 5), 0);
	hear_block(6, 2, 66);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 6), 0);
	hear_block(7, 5, 7);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 7), 1);
	free(r);
}

/* The vote may never have left, and must not follow the TIMEOUT. */
static void
no_vote_comes_back_in_a_view_given_up(void)
{
	begin();
	hear_blocks(1, 3);
	for (uint32_t i = 0; i < 64 && r->given_up < 3; i++) {
		now_ns += TIMEOUT_NS;
		step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns, .frontier = 5});
	}
	crash_after(records_count);
	CU_ASSERT_EQUAL(r->given_up, 3);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 3), 0);
	free(r);
}

/* With either rule broken it says after the crash what it must not. */
static void
what_is_forgotten_shows(void)
{
	begin();
	hear_blocks(1, 5);
	uint32_t count = records_count;
	bft_mutant = CHAIN_LOCK_FORGOTTEN;
	crash_after(count);
	hear_block(6, 2, 66);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 6), 1);
	bft_mutant = CHAIN_VOTE_FORGOTTEN;
	crash_after(count);
	hear_block(5, 4, 55);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 5), 1);
	bft_mutant = BFT_RIGHT;
	free(r);
}

/* Whatever of it was written: all that had left before is known. */
static void
each_part_of_a_journal_is_a_state(void)
{
	begin();
	hear_blocks(1, 7);
	uint32_t count = records_count;
	uint64_t voted = 0;
	for (uint32_t i = 0; i <= count; i++) {
		crash_after(i);
		records_count = count;
		voted += i > 0 && records[i - 1].awaited;
		CU_ASSERT_TRUE(r->voted == voted || r->given_up == r->voted);
		CU_ASSERT_TRUE(r->voted >= voted);
	}
	CU_ASSERT_EQUAL(voted, 7);
	free(r);
}

/* What is written again is as good as all that was there before. */
static void
what_is_restated_suffices(void)
{
	begin();
	hear_blocks(1, 6);
	struct chain before = *r;
	uint64_t part = 0;
	records_count = 0;
	while (hotstuff_replica.restate(r, part++, &out))
		out.keeps_ready = RECORDS_MAX;
	crash_after(records_count);
	CU_ASSERT_EQUAL(r->voted, 6);
	CU_ASSERT_TRUE(qc_equal(&r->locked, &before.locked));
	CU_ASSERT_TRUE(qc_equal(&r->high.head, &before.high.head));
	CU_ASSERT_EQUAL(r->committed, before.committed);
	free(r);
}

/* It has voted in the view before its own, and may have proposed when the power went. */
static void
a_leader_gives_the_view_of_its_crash_up(void)
{
	uint64_t own = 1;
	begin();
	while (chain_leader(&r->me.config, 0, own) != SELF || own < 3)
		own++;
	hear_blocks(1, own - 1);
	crash_after(records_count);
	struct qc_head head = qc_of(own - 1);
	uint8_t signatures[QUORUM * SIGNATURE_SIZE] = {0};
	struct qc qc = {head, signatures};
	chain_on_qc(r, &qc, &out);
	CU_ASSERT_EQUAL(r->view, own);
	CU_ASSERT_EQUAL(hotstuff_replica.deadline(r), 0);
	for (uint32_t i = 0; i < 4; i++) {
		step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns});
		CU_ASSERT_EQUAL(said(HOTSTUFF_PROPOSAL, own), 0);
		if (said(HOTSTUFF_TIMEOUT, own) > 0)
			break;
	}
	CU_ASSERT_EQUAL(said(HOTSTUFF_TIMEOUT, own), 1);
	free(r);
}

/* Blocks 1 and 2 compete for height 1, and filler 3 extends block 2. */
static void
only_the_right_link_gets_a_vote(void)
{
	struct qc_head rival = qc_of(1);
	struct qc_head parent = qc_of(2);
	struct qc_head filler = qc_of(3);
	const struct qc_head *links[] = {&parent, &rival, NULL};
	parent.height = filler.height = 1;
	for (uint32_t i = 0; i < 3; i++) {
		begin();
		hear_block(1, 0, 1);
		hear_block(2, 0, 2);
		hear_head((struct block_head){.view = 3, .height = 1, .justify = parent}, NULL, 3);
		crash_after(records_count);
		hear_head(
		    (struct block_head){.view = 4, .height = 2, .justify = filler}, links[i], 4);
		CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, 4), i == 0);
		free(r);
	}
}

/* A read may follow the replay at once, and places in the tree are reused in any order. */
static void
replay_commits_a_block_that_only_a_link_names(void)
{
	struct qc_head first = qc_of(1);
	struct qc_head justify = first;
	begin();
	hear_block(1, 0, 1);
	for (uint8_t view = 2; view <= 7; view++) {
		struct block_head head = {
		    .view = view, .height = justify.height + (view > 3), .justify = justify};
		hear_head(head, view == 3 || view == 4 ? &first : NULL, view);
		justify = qc_of(view);
		justify.height = head.height;
	}
	CU_ASSERT_EQUAL(r->committed, 2);
	/* The first filler is forgotten. */
	tree_remove(&r->tree, tree_find(&r->tree, qc_of(2).digest32));
	records_count = 0;
	for (uint64_t part = 0; part <= r->tree.places_count; part++) {
		out.keeps_ready = RECORDS_MAX;
		hotstuff_replica.restate(r, part == 0 ? 0 : r->tree.places_count + 1 - part, &out);
	}
	replay(records_count);
	CU_ASSERT_EQUAL(r->committed, 2);
	CU_ASSERT_EQUAL(r->delivered, 2);
	free(r);
}

/* The leader before it could do this in every round, so that no three views in a row succeed. */
static void
a_late_proposal_does_not_stop_the_next_leader(void)
{
	struct tc_entry entries[QUORUM] = {0};
	struct tc tc = {.head = {.view = 4, .signers = 0xd}, .entries = (const uint8_t *)entries};
	begin();
	hear_blocks(1, 3);
	pacemaker_on_tc(r, &tc, &out);
	CU_ASSERT_TRUE(r->view == 5 && leads(r, 5));
	hear_block(4, 3, 4);
	step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns});
	CU_ASSERT_EQUAL(said(HOTSTUFF_PROPOSAL, 5), 1);
	free(r);
}

static void
hear_block_at(uint64_t view, uint64_t parent, uint64_t height)
{
	struct block_head head = {.view = view, .height = height, .justify = qc_of(parent)};
	head.justify.height = height - 1;
	hear_head(head, NULL, (uint8_t)view);
	CU_ASSERT_EQUAL(said(HOTSTUFF_VOTE, view), 1);
}

static void
restate(void)
{
	records_count = 0;
	for (uint64_t part = 0; part <= r->tree.places_count; part++) {
		out.keeps_ready = RECORDS_MAX;
		hotstuff_replica.restate(r, part, &out);
	}
}

/* Leaves a journal as earlier releases wrote it. */
static void
displacements_strip(void)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < records_count; i++) {
		const struct message_header *h = (const void *)records[i].bytes;
		if (h->type != HOTSTUFF_FETCH || h->size > sizeof(*h))
			records[count++] = records[i];
	}
	CU_ASSERT_TRUE(count < records_count);
	records_count = count;
}

/*
 * Failed views fill the tree with children of block 1. A rival branch has the highest QC for two
 * views, and then the QC of the last child turns up, so that block 1 is committed after all.
 */
static void
commit_from_a_full_tree(bool restated)
{
	begin();
	uint64_t rival = r->tree.places_count + 2;
	hear_block_at(1, 0, 1);
	for (uint64_t view = 2; view < rival; view++)
		hear_block_at(view, 1, 2);
	hear_block_at(rival, 0, 1);
	hear_block_at(rival + 1, 1, 2);
	if (restated)
		restate();
	hear_block_at(rival + 2, rival, 2);
	hear_block_at(rival + 3, rival, 2);
	hear_block_at(rival + 4, rival + 1, 3);
	for (uint64_t i = 1; i <= 3; i++)
		hear_block_at(rival + 4 + i, rival + 3 + i, 3 + i);
	CU_ASSERT_EQUAL(r->committed, 3);
	displacements_strip();
	crash_after(records_count);
	CU_ASSERT_EQUAL(r->committed, 3);
	free(r);
}

static void
replay_evicts_no_block_that_a_recent_vote_needs(void)
{
	commit_from_a_full_tree(false);
}

static void
nor_does_the_replay_of_a_restated_tree(void)
{
	commit_from_a_full_tree(true);
}

/* Failed views evict block 2, then its QC turns up and it is fetched. Returns the next view. */
static uint64_t
fetch_into_a_full_tree(void)
{
	begin();
	uint64_t view = 2;
	hear_block_at(1, 0, 1);
	for (; view < r->tree.places_count + 3; view++)
		hear_block_at(view, 1, 2);
	CU_ASSERT_PTR_NULL(tree_find(&r->tree, qc_of(2).digest32));
	hear_block(view, 2, (uint8_t)view);
	hear_as(HOTSTUFF_BLOCK, (struct block_head){.view = 2, .height = 2, .justify = qc_of(1)},
	    NULL, 2);
	CU_ASSERT_EQUAL(r->figures.blocks_fetched, 1);
	return view + 1;
}

/* Views from `view` on commit `parent`, a block at height 2; then the power goes. */
static void
commit_and_crash(uint64_t view, uint64_t parent)
{
	hear_block_at(view, parent, 3);
	for (uint64_t i = 1; i <= 3; i++)
		hear_block_at(view + i, view + i - 1, 3 + i);
	CU_ASSERT_EQUAL(r->committed, 3);
	crash_after(records_count);
	CU_ASSERT_EQUAL(r->committed, 3);
	free(r);
}

static void
replay_keeps_an_old_block_fetched_before_a_restatement(void)
{
	uint64_t view = fetch_into_a_full_tree();
	restate();
	hear_block_at(view, 1, 2);
	commit_and_crash(view + 1, 2);
}

/* The sweep drops block 2, which was needed later than block 21. */
static void
replay_keeps_no_swept_block_in_place_of_another(void)
{
	uint64_t view = fetch_into_a_full_tree();
	hear_block_at(view++, 20, 3);
	chain_sweep(r);
	CU_ASSERT_PTR_NULL(tree_find(&r->tree, qc_of(2).digest32));
	while (r->tree.used_count < r->tree.places_count)
		hear_block_at(view++, 20, 3);
	commit_and_crash(view, 21);
}

/* After a restatement, other empty blocks lie in the places that can hold a batch. */
static void
replay_makes_room_for_a_batch_without_a_loss(void)
{
	bool had[UINT8_MAX];
	uint64_t view = fetch_into_a_full_tree();
	hear_block_at(view, 1, 2);
	restate();
	batch_size = 64;
	hear_block_at(view + 1, view, 3);
	batch_size = 0;
	for (uint64_t v = 1; v <= view + 1; v++)
		had[v] = tree_find(&r->tree, qc_of(v).digest32) != NULL;
	crash_after(records_count);
	for (uint64_t v = 1; v <= view + 1; v++)
		CU_ASSERT_EQUAL(tree_find(&r->tree, qc_of(v).digest32) != NULL, had[v]);
	free(r);
}

/* Block 7 is missing. */
static void
a_restatement_keeps_what_is_committed_below_a_gap(void)
{
	begin();
	hear_blocks(1, 6);
	hear_blocks(8, 12);
	CU_ASSERT_TRUE(r->committed == 3 && r->decided.height == 9);
	restate();
	crash_after(records_count);
	CU_ASSERT_TRUE(r->committed == 3 && r->decided.height == 9);
	hear_as(HOTSTUFF_BLOCK, (struct block_head){.view = 7, .height = 7, .justify = qc_of(6)},
	    NULL, 7);
	CU_ASSERT_EQUAL(r->committed, 9);
	free(r);
}

/* Block 3 has a TC that would lead to another view now. It is replayed, or lost and fetched. */
static void
blocks_outlast_a_change_of_stable_leader(void)
{
	struct block_head head = {.view = 3, .height = 2, .justify = qc_of(1)};
	for (uint32_t fetched = 0; fetched < 2; fetched++) {
		begin();
		hear_block(1, 0, 1);
		if (!fetched)
			hear_head(head, NULL, 3);
		for (uint8_t view = 4; view <= 7; view++) {
			struct block_head next = {
			    .view = view, .height = view - 1u, .justify = qc_of(view - 1u)};
			next.justify.height--;
			hear_head(next, NULL, view);
		}
		stable_leader = true;
		crash_after(records_count);
		stable_leader = false;
		if (fetched)
			hear_as(HOTSTUFF_BLOCK, head, NULL, 3);
		CU_ASSERT_EQUAL(r->committed, 3);
		free(r);
	}
}

static bool
asks_for_stable_leader(void)
{
	for (uint32_t i = 0; i < out.notes_count; i++) {
		if (strstr(out.notes[i].text, "--stable-leader") != NULL)
			return true;
	}
	return false;
}

/* It has given up the next leader's first view, to which its TC leads only with the option. */
static void
a_leader_change_without_stable_leader_is_reported(void)
{
	struct tc_entry entries[QUORUM] = {entry_of(0, 2, 0), entry_of(2, 2, 0), entry_of(3, 2, 0)};
	struct tc tc = {.head = {.view = 2, .signers = 0xd}, .entries = (const uint8_t *)entries};
	stable_leader = true;
	begin();
	hear_block(1, 0, 1);
	pacemaker_on_tc(r, &tc, &out);
	for (uint32_t i = 0; i < 64 && r->given_up < CHAIN_TENURE; i++) {
		now_ns += TIMEOUT_NS;
		step(&(struct event){.type = EVENT_TIMEOUT, .now_ns = now_ns, .frontier = 5});
	}
	for (uint32_t i = 0; i < 2; i++) {
		stable_leader = i == 1;
		misconfigured = !stable_leader;
		crash_after(records_count);
		CU_ASSERT_EQUAL(r->voted, CHAIN_TENURE);
		CU_ASSERT_EQUAL(r->view, stable_leader ? CHAIN_TENURE : 3);
		CU_ASSERT_EQUAL(asks_for_stable_leader(), !stable_leader);
	}
	stable_leader = false;
	free(r);
}

static const struct unit_story stories[] = {
    {"a leader change without --stable-leader is reported",
	a_leader_change_without_stable_leader_is_reported},
    {"blocks outlast a change of --stable-leader", blocks_outlast_a_change_of_stable_leader},
    {"a restatement keeps what is committed below a gap",
	a_restatement_keeps_what_is_committed_below_a_gap},
    {"replay makes room for a batch without a loss", replay_makes_room_for_a_batch_without_a_loss},
    {"replay keeps an old block fetched before a restatement",
	replay_keeps_an_old_block_fetched_before_a_restatement},
    {"replay keeps no swept block in place of another",
	replay_keeps_no_swept_block_in_place_of_another},
    {"replay evicts no block that a recent vote needs",
	replay_evicts_no_block_that_a_recent_vote_needs},
    {"nor does the replay of a restated tree", nor_does_the_replay_of_a_restated_tree},
    {"replay commits a block that only a link names",
	replay_commits_a_block_that_only_a_link_names},
    {"a late proposal does not stop the next leader",
	a_late_proposal_does_not_stop_the_next_leader},
    {"only the right link gets a vote", only_the_right_link_gets_a_vote},
    {"a vote waits for its block and itself", a_vote_waits_for_its_block_and_itself},
    {"the first proposal waits", the_first_proposal_waits},
    {"votes and locks come back", votes_and_locks_come_back},
    {"no vote comes back in a view given up", no_vote_comes_back_in_a_view_given_up},
    {"what is forgotten shows", what_is_forgotten_shows},
    {"each part of a journal is a state", each_part_of_a_journal_is_a_state},
    {"what is restated suffices", what_is_restated_suffices},
    {"a leader gives the view of its crash up", a_leader_gives_the_view_of_its_crash_up},
};

UNIT_MAIN("remember_hotstuff", stories)
