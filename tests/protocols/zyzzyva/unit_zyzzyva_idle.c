/* SPDX-License-Identifier: Apache-2.0 */
/* A Zyzzyva cluster in which one client waits, and no other request moves the log. */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE zyzzyva_replica
#include "tests/protocols/bft/cluster_rig.h"

static struct zyzzyva *
replica(uint16_t index)
{
	return (struct zyzzyva *)rig.nodes[index].me;
}

/* The replica has taken the client's write, and what it sent is still under way. */
static void
request_hear(uint16_t to)
{
	struct packet p =
	    packet_forge(CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = 1, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	node_hear(&rig.nodes[to], &p, false);
	rig.now_ns += rig.config.batch_timeout_ns;
	node_work(&rig.nodes[to]);
}

/* No deferred work runs before the next message of the same burst. */
static void
burst_give(uint16_t to, struct packet p)
{
	static const bool holds[] = {true, true, true, true};
	struct node *node = &rig.nodes[to];
	struct message m;
	check(message_parse(&node->me->scope, p.bytes, p.header.size, &m) == PARSE_OK);
	node_step(node, (struct event){.type = EVENT_MESSAGE, .message = &m, .holds = holds});
}

static void
request_repeat(uint64_t to, uint32_t times)
{
	for (uint32_t i = 0; i < times; i++) {
		rig_request(to);
		rig_wait(4);
	}
}

/*
 * The primary loses its own ORDER-REQ, and leaves the view with no HATE to show. The backups
 * certify the write. One crashes, so the client needs the former primary.
 */
static void
lone_leave_ends_without_a_journal(void)
{
	rig_open(1, false);
	replica(0)->proposing = true;
	request_hear(0);
	for (uint32_t i = rig.delivered; i != rig.queued; i++)
		rig.queue[i % QUEUE_MAX].to &= ~replica_bit(0);
	rig_deliver();
	rig.cut_off = replica_bit(0);
	request_repeat(0xe, 1);
	rig_wait(5 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL_FATAL(replica(0)->me.view, 1);
	CU_ASSERT_EQUAL_FATAL(replica(1)->me.view, 0);
	CU_ASSERT_EQUAL_FATAL(replica(1)->certified, 1);
	rig.cut_off = replica_bit(3);
	request_repeat(0x7, 1);
	rig_wait(4 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_TRUE(replica(0)->active);
	CU_ASSERT_EQUAL(rig.nodes[0].written, 1);
}

/* The process stands still for a view timeout, between a proposal and its own copy. */
static void
single_replica_has_nobody_to_ask(void)
{
	rig_open(0, false);
	request_hear(0);
	rig.now_ns += 4 * rig.config.view_timeout_ns;
	rig_wait(4);
	CU_ASSERT_NOT_EQUAL(rig.nodes[0].written, 0);
}

/* Its own vote is needed: it is alone, or another replica is down. */
static void
own_copy_lose(uint16_t faults, uint8_t type)
{
	rig_open(faults, false);
	rig.cut_off = replica_bit(3);
	rig.unlooped = UINT64_C(1) << type;
	replica(0)->nulls_until = rig.config.checkpoint_interval;
	rig_request(replica_bit(0));
	rig_wait(3);
	CU_ASSERT_EQUAL(replica(0)->stable, 0);
	rig.unlooped = 0;
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT / 2);
	CU_ASSERT_EQUAL(replica(0)->stable, rig.config.checkpoint_interval);
	CU_ASSERT_EQUAL(replica(0)->me.view, 0);
}

static void
lost_own_votes_are_repeated(void)
{
	own_copy_lose(0, BFT_CHECKPOINT);
	own_copy_lose(1, BFT_CHECKPOINT);
	own_copy_lose(0, ZYZZYVA_STATEMENT);
}

/* ---- Relays ---------------------------------------------------------------------------------- */

static void
replies_forget(void)
{
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig.nodes[i].last[MESSAGE_REPLY].header.size = 0;
}

static bool
has_replied(uint16_t index)
{
	return rig.nodes[index].last[MESSAGE_REPLY].header.size != 0;
}

/* The write is executed, and the client has waited for a view timeout. */
static void
wait_begin(void)
{
	rig_open(1, false);
	rig_request(0x1);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT + 1);
	replies_forget();
}

/* However many repeats an outage has swallowed, the first one after it reaches all replicas. */
static void
each_overdue_repeat_is_relayed(void)
{
	wait_begin();
	for (uint32_t i = 0; i < 10; i++) {
		request_repeat(0x2, 1);
		CU_ASSERT_TRUE_FATAL(has_replied(3));
		replies_forget();
	}
}

/* Such a replica may be the only one that the client reaches. */
static void
lone_leaver_relays(void)
{
	wait_begin();
	replica(1)->me.view = 1;
	replica(1)->active = false;
	request_repeat(0x2, 1);
	CU_ASSERT_TRUE(has_replied(3));
}

/* A relay causes no further one, and a flood of repeats causes one per tick. */
static void
relays_are_bounded(void)
{
	wait_begin();
	rig_request(0x2);
	CU_ASSERT_TRUE(has_replied(3));
	CU_ASSERT_EQUAL(rig.nodes[3].last[ZYZZYVA_RELAY].header.size, 0);
	replies_forget();
	rig_request(0x2);
	CU_ASSERT_FALSE(has_replied(3));
}

enum { IDLE_FIRST = CLIENT + 1, IDLE_END = IDLE_FIRST + 64 };

/* A liar replays the last requests of idle clients to replica 1. Nobody else gets the RELAYs. */
static void
idle_clients_replay(void)
{
	rig.lossy = 1ull << ZYZZYVA_RELAY;
	for (uint16_t client = IDLE_FIRST; client < (uint16_t)IDLE_END; client++) {
		struct packet p = packet_forge(
		    client, (struct draft){.type = MESSAGE_REQUEST, .seq = 1, .body_size = 8});
		packet_seal(&p.header, KEY_CLIENT + client, 0);
		/* The rig executes for one client only. */
		replica(1)->told[client].timestamp = 1;
		requests_client(&replica(1)->requests, client)->executed = 1;
		rig_give(1, p);
	}
	rig.lossy = 0;
}

/* The replays use up the shared limit in each tick, before the client's repeat arrives. */
static void
replays_do_not_crowd_out_a_client(void)
{
	uint32_t replies = 0;
	rig_open(1, false);
	rig.config.slots_count = IDLE_END;
	for (uint16_t i = 0; i < rig.config.replicas_count; i++)
		rig_start(i, false);
	rig_request(0x1);
	rig_wait(4 * ZYZZYVA_TICKS_PER_TIMEOUT + 1);
	for (uint32_t i = 0; i < 8 * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		idle_clients_replay();
		replies_forget();
		rig_request(0x2);
		replies += has_replied(3);
		rig_wait(1);
	}
	CU_ASSERT_TRUE(replies >= 2);
	CU_ASSERT_TRUE(replies <= 3);
}

static struct packet
ask_forge(uint64_t view)
{
	struct ask_body body = {.seq = 1};
	memcpy(body.history32, history_at(replica(2), 1), 32);
	struct packet ask = packet_forge(CLIENT, (struct draft){.type = ZYZZYVA_ASK,
						     .view = view << ZYZZYVA_ASK_SHIFT,
						     .seq = 1,
						     .body_size = sizeof(body),
						     .body = &body});
	packet_seal(&ask.header, KEY_CLIENT + CLIENT, 0);
	return ask;
}

/*
 * The client reaches replica 2 only. The primary of view 1 is faulty: it orders no empty batches,
 * and replays the client's ASK of view 0 in each tick.
 */
static void
stale_asks_do_not_crowd_out_the_current_one(void)
{
	rig_open(1, false);
	rig.lossy = 1ull << ZYZZYVA_STATEMENT;
	rig_request(0x1);
	rig_wait(1);
	struct packet stale = ask_forge(0);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT + 2);
	rig.lossy = 0;
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL_FATAL(replica(2)->active_view, 1);
	rig.cut_off = replica_bit(1);
	for (uint32_t i = 0; i < 16 * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		rig_give(2, stale);
		rig_request(0x4);
		rig_give(2, ask_forge(1));
		rig_wait(1);
	}
	CU_ASSERT_EQUAL(replica(2)->me.view, 1);
	CU_ASSERT_EQUAL(replica(2)->stable, 0);
	CU_ASSERT_NOT_EQUAL(rig.nodes[0].last[ZYZZYVA_LOCAL_COMMIT].header.size, 0);
	CU_ASSERT_NOT_EQUAL(rig.nodes[3].last[ZYZZYVA_LOCAL_COMMIT].header.size, 0);
}

/* The client reaches one backup, and may hear too few replicas for a certificate. */
static void
relayed_asks_make_the_write_final(void)
{
	wait_begin();
	struct packet ask = ask_forge(0);
	rig_give(1, ask);
	rig_wait(3 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL(replica(0)->top, 1);
	rig_give(1, ask);
	rig_wait(4);
	CU_ASSERT_EQUAL(replica(1)->stable, rig.config.checkpoint_interval);
}

/* A liar's status names another wish each time. The primary fills the log all the same. */
static void
changing_wishes_do_not_stop_empty_batches(void)
{
	wait_begin();
	rig_wait(4 * ZYZZYVA_TICKS_PER_TIMEOUT);
	rig.cut_off = replica_bit(3);
	struct packet ask = ask_forge(0);
	for (uint64_t i = 1; i <= 8; i++) {
		struct status_body b = {.top = 1, .executed = 1, .active = 1, .life = 1, .wish = i};
		struct packet status = packet_forge(
		    3, (struct draft){.type = ZYZZYVA_STATUS, .body_size = sizeof(b), .body = &b});
		burst_give(0, ask);
		burst_give(0, status);
		rig_wait(1);
	}
	CU_ASSERT_EQUAL(replica(1)->stable, rig.config.checkpoint_interval);
}

/* ---- Copies with damaged MACs ---------------------------------------------------------------- */

enum { RELAYER = 1 }; /* the only replica that the client reaches */

static struct packet
request_forge(uint64_t timestamp)
{
	struct packet p = packet_forge(
	    CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = timestamp, .body_size = 8});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	return p;
}

/* Replicas 0 to 2 certify the history up to `seq`. */
static struct packet
commit_forge(uint64_t seq)
{
	struct commit_certificate proof = {.head = {.seq = seq, .signers = 0x7}};
	memcpy(proof.head.history32, history_at(replica(2), seq), 32);
	for (uint16_t i = 0; i < 3; i++) {
		struct message_header h;
		statement_header(&rig.config, &proof.head, i, &h);
		toy_proof(i, &h, proof.signatures64[i], SIGNATURE_SIZE);
	}
	struct packet p =
	    packet_forge(CLIENT, (struct draft){.type = ZYZZYVA_COMMIT,
				     .seq = 1,
				     .body_size = sizeof(proof.head) + 3ul * SIGNATURE_SIZE,
				     .body = &proof});
	packet_seal(&p.header, KEY_CLIENT + CLIENT, 0);
	return p;
}

/* A copy whose MAC is valid at the relayer only. */
static struct packet
damaged(struct packet p)
{
	uint8_t *macs = p.bytes + p.header.size - proof_size(PROOF_VECTOR, 4);
	for (size_t i = 0; i < 4; i++)
		macs[i * MAC_SIZE] ^= i != RELAYER;
	rig.tampering = true;
	return p;
}

/* The liar's copy arrives first in each tick. Does replica 3 answer the client? */
static bool
is_answered_despite(struct packet copy, struct packet own, uint8_t answer)
{
	rig.nodes[3].last[answer].header.size = 0;
	for (uint32_t i = 0; i < 2 * ZYZZYVA_TICKS_PER_TIMEOUT; i++) {
		rig_give(RELAYER, copy);
		rig_give(RELAYER, own);
		rig_wait(1);
	}
	return rig.nodes[3].last[answer].header.size != 0;
}

static void
damaged_copies_do_not_crowd_out_a_client(void)
{
	wait_begin();
	CU_ASSERT_TRUE(is_answered_despite(damaged(ask_forge(0)), ask_forge(0), ZYZZYVA_STATED));
	wait_begin();
	CU_ASSERT_TRUE(
	    is_answered_despite(damaged(commit_forge(1)), commit_forge(1), ZYZZYVA_LOCAL_COMMIT));
	wait_begin();
	CU_ASSERT_TRUE(
	    is_answered_despite(damaged(request_forge(1)), request_forge(1), MESSAGE_REPLY));
}

/* Replica 3 has missed the write, and the others have a certificate without it. */
static void
lagging_replica_needs_no_valid_copy(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(3);
	rig_request(0x1);
	rig_wait(1);
	for (uint16_t i = 0; i < 3; i++)
		rig_give(i, commit_forge(1));
	rig_wait(16 * ZYZZYVA_TICKS_PER_TIMEOUT);
	rig.cut_off = 0;
	CU_ASSERT_TRUE(
	    is_answered_despite(damaged(request_forge(1)), request_forge(1), MESSAGE_REPLY));
}

/* The first ASK and REQUEST ask for less than their repeats: no STATEMENT, no whole result. */
static void
first_attempts_do_not_crowd_out_repeats(void)
{
	wait_begin();
	rig_give(3, commit_forge(1));
	struct packet again = ask_forge(0);
	again.header.view |= ZYZZYVA_ASK_AGAIN;
	packet_seal(&again.header, KEY_CLIENT + CLIENT, 0);
	CU_ASSERT_TRUE(is_answered_despite(ask_forge(0), again, ZYZZYVA_STATED));
	rig_give(RELAYER, request_forge(1));
	CU_ASSERT_EQUAL(requests_client(&replica(3)->requests, CLIENT)->whole, 1);
}

static struct packet
relay_forge(struct packet inner)
{
	return packet_forge(
	    2, (struct draft){
		   .type = ZYZZYVA_RELAY, .body_size = inner.header.size, .body = inner.bytes});
}

/* A replica's word orders nothing, certifies nothing, and a stranger's counts for nothing. */
static void
forged_relays_have_no_effect(void)
{
	wait_begin();
	rig_give(0, relay_forge(damaged(request_forge(2))));
	rig_wait(4);
	CU_ASSERT_EQUAL(replica(0)->top, 1);

	struct packet commit = commit_forge(1);
	commit.bytes[sizeof(commit.header) + sizeof(struct commit_head)] ^= 1;
	rig_give(0, relay_forge(commit));
	CU_ASSERT_EQUAL(replica(0)->certified, 0);

	struct packet foreign = relay_forge(ask_forge(0));
	packet_seal(&foreign.header, KEY_CLIENT + CLIENT, 0);
	rig_give(0, foreign);
	CU_ASSERT_EQUAL(rig.nodes[0].last[ZYZZYVA_STATED].header.size, 0);

	/* A LOCAL-COMMIT of another history would replace the right one at the client. */
	replica(0)->nulls_until = 2;
	rig_wait(4);
	rig_give(0, relay_forge(damaged(commit_forge(2))));
	CU_ASSERT_EQUAL(rig.nodes[0].last[ZYZZYVA_LOCAL_COMMIT].header.size, 0);

	rig_give(0, relay_forge(request_forge(2)));
	rig_wait(4);
	CU_ASSERT_EQUAL(replica(0)->top, 3);
}

/* ---- A primary that lies --------------------------------------------------------------------- */

enum { VICTIM = 3, CHAIN_MAX = 8 };

/* The ORDER-REQs of a history, by sequence number. */
struct chain {
	struct packet orders[CHAIN_MAX + 1];
};

/* It is `base` below `first`. There it has a request with this timestamp, then empty batches. */
static void
chain_fork(struct chain *c, const struct chain *base, uint64_t first, uint64_t timestamp)
{
	struct packet request = packet_forge(
	    CLIENT, (struct draft){.type = MESSAGE_REQUEST, .seq = timestamp, .body_size = 8});
	packet_seal(&request.header, KEY_CLIENT + CLIENT, 0);
	*c = *base;
	for (uint64_t seq = first; seq <= CHAIN_MAX; seq++) {
		uint8_t body[256];
		uint32_t size = seq == first ? request.header.size : 0;
		memcpy(body, c->orders[seq - 1].header.digest, 32);
		memcpy(body + 32, request.bytes, size);
		c->orders[seq] = packet_forge(0, (struct draft){.type = ZYZZYVA_ORDER_REQ,
						     .seq = seq,
						     .body_size = 32 + size,
						     .body = body});
	}
}

static struct packet
body_of(const struct packet *order)
{
	struct packet p = *order;
	p.header.size -= proof_size(p.header.proof, rig.config.replicas_count);
	p.header.type = ZYZZYVA_BODY;
	p.header.proof = PROOF_NONE;
	return p;
}

/* The others certify this history up to `top`. The victim gets the bodies from `first` on. */
static void
chain_certify(const struct chain *c, uint64_t first, uint64_t top)
{
	struct commit_certificate proof = {.head = {.seq = top, .signers = 0x7}};
	memcpy(proof.head.history32, c->orders[top].header.digest, 32);
	for (uint16_t i = 0; i < 3; i++) {
		struct message_header h;
		statement_header(&rig.config, &proof.head, i, &h);
		toy_proof(i, &h, proof.signatures64[i], SIGNATURE_SIZE);
	}
	rig_give(VICTIM, packet_forge(1, (struct draft){.type = ZYZZYVA_CERTIFICATE,
					     .proof = PROVEN_BY(PROOF_NONE),
					     .body_size = sizeof(proof.head) + 3ul * SIGNATURE_SIZE,
					     .body = &proof}));
	rig_wait(4);
	for (uint64_t seq = top; seq >= first; seq--)
		rig_give(VICTIM, body_of(&c->orders[seq]));
}

/*
 * Three forks fill the banks of slot 4 with bodies of one view. The certified body is journalled,
 * and another order for that slot follows it there before the certified history is adopted.
 */
static void
adopted_history_survives_a_restart(void)
{
	static const struct chain empty;
	static struct chain certified, forked;
	rig_open(1, true);
	rig.cut_off = replica_bit(VICTIM);
	chain_fork(&certified, &empty, 1, 1);
	for (uint64_t first = 1; first <= 3; first++) {
		chain_fork(&forked, &certified, first, 1 + first);
		for (uint64_t seq = first; seq <= 4; seq++)
			rig_give(VICTIM, forked.orders[seq]);
		chain_certify(&certified, first, first);
		CU_ASSERT_EQUAL_FATAL(replica(VICTIM)->certified, first);
	}
	chain_fork(&forked, &certified, 4, 5);
	chain_certify(&certified, 5, CHAIN_MAX);
	burst_give(VICTIM, body_of(&certified.orders[4]));
	burst_give(VICTIM, forked.orders[4]);
	rig_wait(4);
	CU_ASSERT_EQUAL_FATAL(replica(VICTIM)->certified, CHAIN_MAX);
	rig_start(VICTIM, false);
	CU_ASSERT_EQUAL(replica(VICTIM)->certified, CHAIN_MAX);
}

/* The others certify the write. One of them stops, so the client needs the leaver. */
static void
leaver_is_needed(uint16_t leaver, uint16_t stopped)
{
	rig.cut_off = replica_bit(leaver);
	rig.lossy = 1ull << ZYZZYVA_HATE;
	request_repeat(0xf & ~(1u << leaver), 2);
	rig_wait(2 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT_EQUAL_FATAL(replica(2)->me.view, 0);
	CU_ASSERT_EQUAL_FATAL(replica(2)->certified, 1);
	rig.cut_off = replica_bit(stopped);
	rig.lossy = 0;
	request_repeat(0xf & ~(1u << stopped), 80);
	CU_ASSERT_TRUE(replica(leaver)->active);
	CU_ASSERT_EQUAL(rig.nodes[leaver].written, 1);
}

static void
hates_gather(uint64_t haters)
{
	rig_open(1, false);
	rig.cut_off = 0xf;
	rig_request(haters);
	rig_wait(ZYZZYVA_TICKS_PER_TIMEOUT + 2);
}

static void
former_haters_follow_a_leaver(void)
{
	hates_gather(0xc);
	rig_give(1, rig.nodes[2].last[ZYZZYVA_HATE]);
	rig_give(1, rig.nodes[3].last[ZYZZYVA_HATE]);
	CU_ASSERT_EQUAL_FATAL(replica(1)->me.view, 1);
	leaver_is_needed(1, 0);
}

static void
leaver_two_views_ahead_is_followed(void)
{
	struct signed_copy pom[2];
	hates_gather(0x8);
	rig_give(3, packet_as(1, rig.nodes[3].last[ZYZZYVA_HATE]));
	for (uint8_t i = 0; i < 2; i++) {
		struct commit_head head = {.view = 1, .seq = 1, .history32 = {1, i}};
		statement_header(&rig.config, &head, 1, &pom[i].header);
		toy_proof(1, &pom[i].header, pom[i].signature64, SIGNATURE_SIZE);
	}
	struct draft draft = {
	    .type = ZYZZYVA_POM, .view = 1, .seq = 1, .body_size = sizeof(pom), .body = pom};
	rig_give(3, packet_forge(1, draft));
	CU_ASSERT_EQUAL_FATAL(replica(3)->me.view, 2);
	leaver_is_needed(3, 1);
}

static uint64_t
view_after_mixed_hates(void)
{
	hates_gather(0xc);
	const struct draft later = {
	    .type = ZYZZYVA_HATE, .proof = PROVEN_BY(PROOF_SIGNATURE), .view = 1};
	rig_give(1, packet_forge(2, later));
	CU_ASSERT_EQUAL(replica(1)->peers[2].hated, 2);
	rig_wait(4 * ZYZZYVA_TICKS_PER_TIMEOUT);
	rig_give(1, rig.nodes[2].last[ZYZZYVA_HATE]);
	rig_give(1, rig.nodes[3].last[ZYZZYVA_HATE]);
	return replica(1)->me.view;
}

static void
hate_of_a_later_view_voids_none(void)
{
	CU_ASSERT_EQUAL(view_after_mixed_hates(), 1);
#ifdef BFT_MUTANTS
	bft_mutant = ZYZZYVA_HATES_OUTDONE;
	CU_ASSERT_EQUAL(view_after_mixed_hates(), 0);
	bft_mutant = BFT_RIGHT;
#endif
}

static void
lost_new_view_gets_no_long_timeout(void)
{
	hates_gather(0xc);
	rig.cut_off = 0;
	((struct zyzzyva *)rig.nodes[1].me)->made = 1;
	for (uint16_t i = 0; i < 2; i++) {
		rig_give(i, rig.nodes[2].last[ZYZZYVA_HATE]);
		rig_give(i, rig.nodes[3].last[ZYZZYVA_HATE]);
	}
	for (uint16_t i = 0; i < 4; i++)
		((struct zyzzyva *)rig.nodes[i].me)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	rig_wait(10 * ZYZZYVA_TICKS_PER_TIMEOUT);
	CU_ASSERT(replica(0)->active && replica(0)->me.view == 2);
}

/* Only the announcement waits for the disk. Before it, a power cut undoes the recovery. */
static void
recovery_lasts_until_announced(void)
{
	rig_open(1, true);
	rig_start(3, true);
	struct zyzzyva *r = (struct zyzzyva *)rig.nodes[3].me;
	r->silent = r->active = false;
	CU_ASSERT_TRUE(zyzzyva_replica.recovering(r));
	r->active = true;
	rejoin_check(r, outbox_open(&rig.nodes[3]));
	CU_ASSERT_FALSE(zyzzyva_replica.recovering(r));
}

/* After a long outage, a primary's first ORDER-REQ reaches nobody, so no backup can send it back.
 */
static void
lost_proposal_gets_no_long_timeout(void)
{
	rig_open(1, false);
	for (uint16_t i = 0; i < 4; i++)
		replica(i)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	rig.lossy = rig.unlooped = UINT64_C(1) << ZYZZYVA_ORDER_REQ;
	request_repeat(0xf, 1);
	CU_ASSERT_EQUAL_FATAL(replica(0)->proposed, 1);
	rig.lossy = rig.unlooped = 0;
	request_repeat(0xf, 10 * ZYZZYVA_TICKS_PER_TIMEOUT / 4);
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* A checkpoint becomes stable just after a primary's first ORDER-REQ has reached nobody. */
static void
checkpoint_hides_no_lost_proposal(void)
{
	rig_open(1, false);
	rig.lossy = UINT64_C(1) << BFT_CHECKPOINT;
	replica(0)->nulls_until = rig.config.checkpoint_interval;
	rig_wait(3);
	replica(0)->proposing = false;
	for (uint16_t i = 0; i < 4; i++)
		replica(i)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
	rig.unlooped = UINT64_C(1) << ZYZZYVA_ORDER_REQ;
	rig.lossy |= rig.unlooped;
	request_repeat(0xf, 1);
	CU_ASSERT_EQUAL_FATAL(replica(0)->proposed, rig.config.checkpoint_interval + 1);
	CU_ASSERT_EQUAL_FATAL(replica(0)->stable, 0);
	rig.lossy = rig.unlooped = 0;
	request_repeat(0xf, 10 * ZYZZYVA_TICKS_PER_TIMEOUT / 4);
	CU_ASSERT_NOT_EQUAL(rig.nodes[1].written, 0);
}

/* Replicas 2 and 3 would each count only one of the last two HATEs, once their own are over. */
static void
leaver_shows_a_spare_hate(void)
{
	hates_gather(0xe);
	rig_give(0, rig.nodes[1].last[ZYZZYVA_HATE]);
	rig_wait(2 * ZYZZYVA_TICKS_PER_TIMEOUT);
	rig_give(0, rig.nodes[2].last[ZYZZYVA_HATE]);
	rig_give(0, rig.nodes[3].last[ZYZZYVA_HATE]);
	CU_ASSERT_EQUAL_FATAL(replica(0)->me.view, 1);
	replica(0)->tick = 0;
	leave_tick(replica(0), outbox_open(&rig.nodes[0]));
	CU_ASSERT_EQUAL(replica(0)->hates_due, 0xe);
}

static const struct unit_story stories[] = {
    {"a leaver shows a spare hate", leaver_shows_a_spare_hate},
    {"a checkpoint hides no lost proposal", checkpoint_hides_no_lost_proposal},
    {"a lost proposal gets no long timeout", lost_proposal_gets_no_long_timeout},
    {"a recovery lasts until it is announced", recovery_lasts_until_announced},
    {"a lost NEW-VIEW gets no long timeout", lost_new_view_gets_no_long_timeout},
    {"a hate of a later view voids none", hate_of_a_later_view_voids_none},
    {"former haters follow a leaver", former_haters_follow_a_leaver},
    {"a leaver two views ahead is followed", leaver_two_views_ahead_is_followed},
    {"each overdue repeat is relayed", each_overdue_repeat_is_relayed},
    {"a replica that has left the view relays", lone_leaver_relays},
    {"relays are bounded", relays_are_bounded},
    {"replays do not crowd out a client", replays_do_not_crowd_out_a_client},
    {"stale ASKs do not crowd out the current one", stale_asks_do_not_crowd_out_the_current_one},
    {"relayed ASKs make the write final", relayed_asks_make_the_write_final},
    {"changing wishes do not stop empty batches", changing_wishes_do_not_stop_empty_batches},
    {"damaged copies do not crowd out a client", damaged_copies_do_not_crowd_out_a_client},
    {"a lagging replica needs no valid copy", lagging_replica_needs_no_valid_copy},
    {"first attempts do not crowd out repeats", first_attempts_do_not_crowd_out_repeats},
    {"forged RELAYs have no effect", forged_relays_have_no_effect},
    {"an adopted history survives a restart", adopted_history_survives_a_restart},
    {"a lone leave ends without a journal, too", lone_leave_ends_without_a_journal},
    {"a single replica has nobody to ask", single_replica_has_nobody_to_ask},
    {"lost own votes are repeated", lost_own_votes_are_repeated},
};

UNIT_MAIN("zyzzyva_idle", stories)
