/* SPDX-License-Identifier: Apache-2.0 */
/* The stories of cases.toml that take one part of a replica by itself. */
#include "protocols/bft/questions.h"
#include "protocols/common/requests.h"
#include "tests/engine/disk/journal_rig.h"
#include "tests/support/unit.h"

enum { FIRST, REFUSED, EVICTED, CLIENTS };
enum { PUSHES = 64, MEMORY_SIZE = 4096, TIMEOUT_NS = 64000 };

/* All other work on the files ends before the cut is on disk, and no block follows that. */
static void
extension_waits(void)
{
	static struct journal_rig rig;
	rig_open(&rig, &(struct disk_fake_options){.seed = 1, .latency_ns = 1000});
	journal_close(rig.journal);
	rig.options.sparse = true;
	rig.disk.disk.quiet = 4 * PUSHES;
	CU_ASSERT_FATAL(rig_start(&rig));
	rig_settle(&rig);
	uint64_t size = journal_size(rig.journal);
	CU_ASSERT_FATAL(rig_append(&rig));
	rig_settle(&rig);
	CU_ASSERT_FATAL(journal_cut(rig.journal, 0));
	rig.draws[++rig.last] = RIG_CUT;
	journal_extend(rig.journal, size + size / 2);
	for (uint32_t i = 0; i < PUSHES; i++)
		rig_time(&rig, 0);
	for (uint32_t i = 0; i < PUSHES && journal_busy(rig.journal); i++)
		rig_time(&rig, 1000);
	bool extended = journal_size(rig.journal) > size;
	CU_ASSERT(extended);
	CU_ASSERT_FALSE(journal_busy(rig.journal));
	CU_ASSERT_STRING_EQUAL(rig.failure, "");
	rig_close(&rig);
}

static void
request_arrive(struct member *me, struct requests *q, uint16_t client)
{
	static struct outbox out;
	const struct message_header h = {
	    .size = sizeof(h), .sender = client, .seq = 1, .proof = PROOF_VECTOR};
	me->now_ns++;
	requests_take(q, &(struct message){.header = &h, .body = (const void *)&h}, 0, &out);
	requests_audit(q);
}

/* The pool has one cell, which goes to the client that asked first. */
static void
evicted_relay(void)
{
	static alignas(64) uint8_t memory[MEMORY_SIZE];
	static struct member me;
	static struct requests q;
	const struct protocol_config config = {.replicas_count = 3,
	    .faults = 1,
	    .sequencers_count = 1,
	    .instances_count = 1,
	    .slots_count = CLIENTS,
	    .held_max = 1,
	    .view_timeout_ns = TIMEOUT_NS,
	    .request_proof = PROOF_VECTOR,
	    .request_size_max = sizeof(struct message_header),
	    .batch_size_max = MEMORY_SIZE};
	CU_ASSERT_FATAL(requests_size(&config) <= MEMORY_SIZE);
	member_init(&me, &config);
	requests_init(&q, &me, memory);
	request_arrive(&me, &q, FIRST);
	request_arrive(&me, &q, REFUSED);
	requests_executed(&q, FIRST, 1);
	request_arrive(&me, &q, EVICTED);
	pool_order(&q.pool, requests_client(&q, EVICTED)->cell - 1);
	request_arrive(&me, &q, REFUSED);
	CU_ASSERT_EQUAL_FATAL(requests_client(&q, EVICTED)->cell, 0);
	requests_executed(&q, REFUSED, 1);
	request_arrive(&me, &q, EVICTED);
	bool orderable = pool_next(&q.pool) != 0;
	CU_ASSERT(orderable);
}

/* Question 2 comes too early, and a liar replays it just before question 3. */
static void
refused_question_replayed(void)
{
	struct member me = {.config.view_timeout_ns = TIMEOUT_NS, .now_ns = 1};
	struct question_share share = {0};
	CU_ASSERT(question_admit(&share, &me, (struct question){.number = 1}));
	CU_ASSERT_FALSE(question_admit(&share, &me, (struct question){.number = 2}));
	me.now_ns += TIMEOUT_NS;
	CU_ASSERT(question_admit(&share, &me, (struct question){.number = 2}));
	bool admitted = question_admit(&share, &me, (struct question){.number = 3});
	CU_ASSERT(admitted);
}

static void
periodic_questions_miss_an_author(void)
{
	const struct member me = {.config = {.replicas_count = 3, .faults = 1}};
	for (uint64_t first = 0; first < 6; first++) {
		replica_set relayed = 0;
		for (uint64_t turn = first; turn < 512; turn += 6)
			relayed |= question_relays(&me, turn);
		CU_ASSERT(relayed == set_below(3));
	}
}

static const struct unit_story stories[] = {
    {"journal_extension_waits", extension_waits},
    {"evicted_relay", evicted_relay},
    {"refused_question_replayed", refused_question_replayed},
    {"periodic_questions_miss_an_author", periodic_questions_miss_an_author},
};

UNIT_MAIN("part regressions", stories)
