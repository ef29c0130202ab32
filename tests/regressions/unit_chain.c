/* SPDX-License-Identifier: Apache-2.0 */
/* The stories of cases.toml that take four HotStuff replicas step by step. */
#include "protocols/bft/chain/replica.h"

#define RIG_MACHINE hotstuff_replica
#include "protocols/hotstuff/hotstuff.h"
#include "tests/protocols/bft/cluster_rig.h"

#define DAY_US UINT64_C(86400000000)

enum { LEADER = 1, COLLECTOR = 2, BACKUP = 3 }; /* in view 1 */
enum { COUNT = 4, EVERYBODY = 0xf, TIMEOUT_TICKS = 16, SLOW_SAMPLES = 16 };

static struct chain *
replica(uint32_t index)
{
	return (struct chain *)rig.nodes[index].me;
}

/* Timeouts have doubled to their limit. Heartbeats arrive again, but no proposal does. */
static void
outage_end(uint32_t failures, bool durable)
{
	rig_open(1, durable);
	rig.wall_us = DAY_US;
	rig.lossy = 1ULL << HOTSTUFF_PROPOSAL;
	for (uint32_t i = 0; i < COUNT; i++) {
		replica(i)->backoff.doublings = BACKOFF_DOUBLINGS_MAX;
		replica(i)->failures = failures;
		replica(i)->pace_ns = TICK_NS;
	}
	rig_wait(2 * TIMEOUT_TICKS);
}

static bool
gives_up_soon(uint32_t index)
{
	CU_ASSERT_EQUAL(replica(LEADER)->proposed, 1);
	CU_ASSERT_EQUAL(replica(index)->given_up, 0);
	rig_wait(4 * TIMEOUT_TICKS);
	return replica(index)->given_up != 0;
}

/* A block was committed two failed views ago. */
static void
liar_after_outage(void)
{
	outage_end(2, false);
	rig_request(EVERYBODY);
	rig_wait(1);
	CU_ASSERT(gives_up_soon(BACKUP));
}

static void
own_proposal_lost(void)
{
	outage_end(10, false);
	rig.unlooped = rig.lossy;
	rig_request(EVERYBODY);
	rig_wait(1);
	CU_ASSERT(gives_up_soon(LEADER));
}

/* The leader's last sample is of a disk that hung throughout the outage. */
static void
hang_end(void)
{
	struct heartbeat *h = &replica(LEADER)->heartbeat;
	h->disk_ns[LEADER] = rig.config.view_timeout_ns << (BACKOFF_DOUBLINGS_MAX - 1);
	h->sampled_ns = rig.now_ns;
}

static void
disk_remeasured(void)
{
	outage_end(10, true);
	hang_end();
	rig_wait(1);
	rig.unlooped = rig.lossy;
	rig_request(EVERYBODY);
	rig_wait(1);
	CU_ASSERT(gives_up_soon(LEADER));
}

static void
disk_recovers_late(void)
{
	outage_end(10, true);
	rig.unlooped = rig.lossy;
	rig_request(EVERYBODY);
	rig_wait(2);
	hang_end();
	CU_ASSERT(gives_up_soon(LEADER));
}

static void
hang_is_not_advertised(void)
{
	outage_end(10, true);
	hang_end();
	rig_wait(2 * TIMEOUT_TICKS);
	bool renewed = replica(BACKUP)->heartbeat.disk_ns[LEADER] < rig.config.view_timeout_ns;
	CU_ASSERT(renewed);
}

static bool
first_failure_doubles(uint64_t pace_ticks)
{
	rig_open(1, false);
	rig.lossy = 1ULL << HOTSTUFF_PROPOSAL;
	struct chain *r = replica(BACKUP);
	r->pace_ns = pace_ticks * TICK_NS;
	rig_request(EVERYBODY);
	for (uint32_t i = 0; i < 4 * TIMEOUT_TICKS && r->failures == 0; i++)
		rig_wait(1);
	CU_ASSERT_EQUAL(r->failures, 1);
	return r->backoff.doublings > 0;
}

static void
tight_timeout(void)
{
	CU_ASSERT_FALSE(first_failure_doubles(1));
	CU_ASSERT(first_failure_doubles(TIMEOUT_TICKS / 2));
}

/* The proposal's time is a day behind the backup's clock. */
static void
proposal_refused(void)
{
	outage_end(10, false);
	struct packet request = packet_forge(
	    CLIENT, (struct draft){
			.type = MESSAGE_REQUEST, .view = REQUEST_TIMED, .seq = 1, .body_size = 8});
	packet_seal(&request.header, KEY_CLIENT + CLIENT, 0);
	rig_give(LEADER, request);
	rig_give(BACKUP, request);
	rig_wait(1);
	rig.wall_us += DAY_US;
	rig_give(BACKUP, rig.nodes[LEADER].last[HOTSTUFF_PROPOSAL]);
	CU_ASSERT(gives_up_soon(BACKUP));
}

/* With one replica down, the QC needs the collector's own vote. */
static void
own_vote_lost(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(0);
	rig.unlooped = 1ULL << HOTSTUFF_VOTE;
	rig_request(EVERYBODY);
	rig_wait(1);
	CU_ASSERT_EQUAL(replica(COLLECTOR)->high.head.view, 0);
	rig.unlooped = 0;
	rig_wait(TIMEOUT_TICKS - 2);
	bool certified = replica(COLLECTOR)->high.head.view != 0;
	CU_ASSERT(certified);
}

static void
timeout_shown_to_one(void)
{
	rig_open(1, false);
	rig.cut_off = replica_bit(BACKUP);
	rig.lossy = ~0ULL;
	rig_request(replica_bit(LEADER) | replica_bit(BACKUP));
	rig_wait(2 * TIMEOUT_TICKS);
	CU_ASSERT_EQUAL_FATAL(replica(LEADER)->given_up, 1);
	rig_give(LEADER, rig.nodes[BACKUP].last[HOTSTUFF_TIMEOUT]);
	CU_ASSERT(replica(LEADER)->timeouts[BACKUP].present);
	rig.lossy = ~(1ULL << MESSAGE_REQUEST);
	rig_request(replica_bit(LEADER));
	rig_wait(2 * TIMEOUT_TICKS);
	bool spread = replica(0)->requests.pool.count == 1;
	CU_ASSERT(spread);
}

/* The rig runs the first of two instances. The other needs one block; a failed view makes more. */
static void
empty_tail(void)
{
	rig_open(1, false);
	rig.config.instances_count = 2;
	for (uint32_t i = 0; i < COUNT; i++)
		rig_start((uint16_t)i, false);
	rig.cut_off = replica_bit(BACKUP);
	for (uint32_t i = 0; i < COUNT; i++)
		rig.nodes[i].frontier = 1;
	rig_wait(16 * TIMEOUT_TICKS);
	uint64_t tail = replica(0)->committed;
	CU_ASSERT_FATAL(replica(0)->executed < tail);
	rig.nodes[LEADER].frontier = tail;
	rig_wait(16 * TIMEOUT_TICKS);
	CU_ASSERT_EQUAL_FATAL(replica(LEADER)->executed, tail);
	bool followed = replica(0)->executed == tail;
	CU_ASSERT(followed);
}

/* A probe of the disk returns after a view timeout. Those `alive` have fast disks. */
static void
slow_sample(struct chain *r, replica_set alive)
{
	const struct message_header probe = {.seq = r->me.now_ns};
	r->heartbeat.alive = r->heartbeat.timely = alive;
	r->heartbeat.writing_ns = probe.seq;
	r->me.now_ns += rig.config.view_timeout_ns;
	heartbeat_on_message(&r->heartbeat, &(struct message){.header = &probe, .own = true}, false,
	    outbox_open(&rig.nodes[0]));
}

static void
slow_disk_across_idle_time(void)
{
	rig_open(1, true);
	struct chain *r = replica(0);
	for (uint32_t i = 0; i < SLOW_SAMPLES; i++)
		slow_sample(r, EVERYBODY);
	slow_sample(r, replica_bit(0));
	CU_ASSERT_EQUAL(r->heartbeat.slow, 0);
	slow_sample(r, EVERYBODY);
	CU_ASSERT(heartbeat_disk_is_slow(&r->heartbeat));
}

/* Every tick finds that the log has moved, as if a liar sent one old block each time. */
static void
log_fed_slowly(void)
{
	rig_open(1, false);
	struct chain *r = replica(BACKUP);
	rig.cut_off = replica_bit(BACKUP);
	checkpoints_vouch(&r->checkpoints, 100 * r->interval, (const uint8_t[32]){1});
	for (uint32_t i = 0; i < (LAG_TIMEOUTS + 1) * TIMEOUT_TICKS; i++) {
		CU_ASSERT(i > LAG_TIMEOUTS * TIMEOUT_TICKS || r->checkpoints.transfers == 0);
		r->tick_executed = r->executed - 1;
		rig_wait(1);
	}
	bool fetched = r->checkpoints.transfers > 0;
	CU_ASSERT(fetched);
}

static void
late_final_vote(void)
{
	outage_end(10, false);
	struct chain *r = replica(LEADER);
	r->high.head.view = CHAIN_FINAL_VIEWS;
	r->heartbeat.alive = r->me.everybody;
	r->finality.slow_from = r->view = r->high.head.view + 1;
	r->finality.slow_until = r->view + CHAIN_FINAL_VIEWS;
	bool brief = finality_hold_deadline(r) - r->timer_ns <= rig.config.view_timeout_ns;
	CU_ASSERT(brief);
	r->finality.slow_from -= BACKOFF_DOUBLINGS_MAX;
	CU_ASSERT_EQUAL(
	    finality_hold_deadline(r) - r->timer_ns, backoff_timeout_ns(&r->backoff, &r->me) / 2);
	for (uint32_t i = 0; i < rig.config.replicas_count; i++)
		r->peers[i].status_view = r->view;
	CU_ASSERT_EQUAL(finality_hold_deadline(r) - r->timer_ns, rig.config.view_timeout_ns);
}

/* After a retreat the branch has a block that is not here yet, and that no QC names. */
static void
late_ancestor(void)
{
	rig_open(1, false);
	rig.lossy = 1ULL << HOTSTUFF_VOTE;
	rig.nodes[BACKUP].deaf = replica_bit(LEADER);
	rig_request(EVERYBODY);
	rig_wait(1);
	struct packet proposal = rig.nodes[LEADER].last[HOTSTUFF_PROPOSAL];
	struct qc_head end = {.view = proposal.header.view + 1, .height = proposal.header.seq};
	memcpy(end.digest32, proposal.header.digest, sizeof(end.digest32));
	struct chain *r = replica(BACKUP);
	chain_follow(r, &end);
	CU_ASSERT_FALSE(r->whole);
	rig_give(BACKUP, proposal);
	bool marked = r->whole && requests_client(&r->requests, CLIENT)->marked == 1;
	CU_ASSERT(marked);
}

static const struct unit_story stories[] = {
    {"chain_late_ancestor_unmarked", late_ancestor},
    {"hotstuff_liar_after_outage", liar_after_outage},
    {"hotstuff_own_proposal_lost", own_proposal_lost},
    {"chain_disk_remeasured", disk_remeasured},
    {"chain_disk_recovers_late", disk_recovers_late},
    {"hang_is_not_advertised", hang_is_not_advertised},
    {"chain_late_final_vote", late_final_vote},
    {"log_fed_slowly", log_fed_slowly},
    {"hotstuff_tight_timeout", tight_timeout},
    {"hotstuff_proposal_refused", proposal_refused},
    {"hotstuff_own_vote_lost", own_vote_lost},
    {"chain_timeout_shown_to_one", timeout_shown_to_one},
    {"hotstuff_empty_tail", empty_tail},
    {"slow_disk_across_idle_time", slow_disk_across_idle_time},
};

UNIT_MAIN("chain regressions", stories)
