/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A liar replays a Zyzzyva replica's questions, passes on answers that were meant for itself, or
 * signs what its receiver cannot show to others.
 */
#include "protocols/zyzzyva/phases.h"

#define RIG_MACHINE zyzzyva_replica
#include "tests/protocols/bft/replays.h"

enum { PRIMARY = 0, BACKUP = 2, VICTIM = 3 };

static struct zyzzyva *
replica(uint16_t index)
{
	return (struct zyzzyva *)rig.nodes[index].me;
}

/* The primary lies: its ORDER-REQs are invalid at the victim, whoever passes them on. */
static void
victim_misses_orders(void)
{
	rig.cut_off = replica_bit(PRIMARY);
	rig.lossy = 1ull << ZYZZYVA_ORDER_REQ;
}

static void
primary_orders_up_to(uint64_t seq)
{
	replica(PRIMARY)->nulls_until = seq;
	rig_wait(2);
}

/* The victim has asked the primary for an empty batch. The next view begins with the write. */
static void
replayed_fetch_keeps_no_body_away(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(VICTIM);
	primary_orders_up_to(1);
	for (uint16_t i = 0; i < (uint16_t)VICTIM; i++) {
		rig_give(i, packet_forge(VICTIM, (struct draft){.type = ZYZZYVA_VOUCH, .seq = 1}));
		rig_give(VICTIM, rig.nodes[i].last[ZYZZYVA_STATEMENT]);
	}
	struct packet fetch = replay_record(VICTIM, ZYZZYVA_FETCH, PRIMARY);
	rig.cut_off = 0;
	rig_wait(8);
	rig.cut_off = replica_bit(VICTIM);
	rig_request(0x1);
	rig_wait(2);
	victim_misses_orders();
	rig_request(0xe);
	replay_wait(&fetch, 1, SHARE_MAX);
	CU_ASSERT_NOT_EQUAL(rig.nodes[VICTIM].written, 0);
}

/* The others have certified the write, so they stay. The victim has asked about a later batch. */
static void
replayed_vouch_keeps_no_certificate_away(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(VICTIM);
	for (uint32_t i = 0; i < 2; i++) {
		rig_request(0x7);
		rig_wait(2);
	}
	primary_orders_up_to(2);
	CU_ASSERT_EQUAL_FATAL(replica(BACKUP)->certified, 1);
	victim_misses_orders();
	rig_give(VICTIM, rig.nodes[PRIMARY].last[ZYZZYVA_ORDER_REQ]);
	struct packet vouch = replay_record(VICTIM, ZYZZYVA_VOUCH, PRIMARY);
	replay_wait(&vouch, 1, 8);
	CU_ASSERT_NOT_EQUAL(rig.nodes[VICTIM].written, 0);
}

/* The liar is silent otherwise. It replays an early STATUS of each replica in `replayed`. */
static void
recovery_ends(uint16_t liar, replica_set replayed)
{
	static struct packet list[N_MAX];
	uint32_t count = 0;
	rig_open(2, false);
	for (; replayed != 0; replayed &= replayed - 1)
		list[count++] = replay_record(set_first(replayed), ZYZZYVA_STATUS, liar);
	rig.cut_off = replica_bit(liar);
	rig_start(VICTIM, true);
	replay_wait(list, count, 1);
	CU_ASSERT_FALSE(replica(VICTIM)->returning);
}

static void
replayed_status_does_not_stop_a_recovery(void)
{
	recovery_ends(BACKUP, replica_bit(VICTIM));
}

/* The backups must go on believing that 2f + 1 wait for the log to move. */
static void
replayed_status_does_not_excuse_the_primary(void)
{
	recovery_ends(PRIMARY, 0x76);
}

/* The liar signs the victim's life as its own. Nobody who answers has heard of the victim's. */
static void
answer_to_a_liar_acknowledges_no_other_life(void)
{
	rig_open(2, false);
	rig.cut_off = replica_bit(VICTIM);
	rig_start(VICTIM, true);
	rig_wait(2);
	struct packet life = packet_as(BACKUP, rig.nodes[VICTIM].last[ZYZZYVA_LIFE]);
	struct packet question = packet_as(BACKUP, rig.nodes[VICTIM].last[ZYZZYVA_STATUS]);
	rig_give(PRIMARY, life);
	rig_give(PRIMARY, question);
	CU_ASSERT_EQUAL_FATAL(rig.nodes[PRIMARY].last[ZYZZYVA_STATUS].to, replica_bit(BACKUP));
	rig_give(VICTIM, rig.nodes[PRIMARY].last[ZYZZYVA_STATUS]);
	CU_ASSERT_EQUAL(replica(VICTIM)->lives.answered, 0);
}

/* The primary's STATEMENT of its first batch, signed with a wrong size. */
static struct packet
odd_witness_forge(void)
{
	struct signed_copy copy;
	struct commit_head head = {.seq = 1};
	memcpy(head.history32, history_at(replica(PRIMARY), 1), 32);
	statement_header(&rig.config, &head, PRIMARY, &copy.header);
	copy.header.size += 8;
	toy_proof(PRIMARY, &copy.header, copy.signature64, SIGNATURE_SIZE);
	return packet_forge(PRIMARY,
	    (struct draft){.type = ZYZZYVA_WITNESS, .body = &copy, .body_size = sizeof(copy)});
}

/* In a certificate that signature would be invalid, and with it its holder's VIEW-CHANGEs. */
static void
odd_witness_spoils_no_certificate(void)
{
	rig_open(1, false);
	rig.tampering = true;
	rig.lossy = 1ull << ZYZZYVA_STATEMENT;
	primary_orders_up_to(1);
	rig.cut_off = replica_bit(PRIMARY);
	rig.lossy = 0;
	rig_give(VICTIM, odd_witness_forge());
	for (uint16_t i = VICTIM; i != PRIMARY; i--) {
		rig_give(i, packet_forge(PRIMARY, (struct draft){.type = ZYZZYVA_VOUCH, .seq = 1}));
		rig_give(VICTIM, rig.nodes[i].last[ZYZZYVA_STATEMENT]);
	}
	CU_ASSERT_EQUAL_FATAL(replica(VICTIM)->certified, 1);
	rig_request(0xe);
	rig_wait(10 * TIMEOUT_TICKS);
	CU_ASSERT_NOT_EQUAL(rig.nodes[VICTIM].written, 0);
}

static const struct unit_story stories[] = {
    {"a replayed FETCH keeps no body away", replayed_fetch_keeps_no_body_away},
    {"a replayed VOUCH keeps no certificate away", replayed_vouch_keeps_no_certificate_away},
    {"a replayed STATUS does not stop a recovery", replayed_status_does_not_stop_a_recovery},
    {"a replayed STATUS does not excuse the primary", replayed_status_does_not_excuse_the_primary},
    {"an answer to a liar acknowledges no other life", answer_to_a_liar_acknowledges_no_other_life},
    {"a WITNESS with a wrong size spoils no certificate", odd_witness_spoils_no_certificate},
};

UNIT_MAIN("zyzzyva questions", stories)
