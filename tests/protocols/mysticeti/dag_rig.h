/* SPDX-License-Identifier: Apache-2.0 */
/*
 * DAGs drawn by hand, given to one replica block by block. The authors are a to d, and b, c, d, a
 * lead rounds 1, 2, 3, 4. "c:abD" is a block of c that cites those of a and b in the round before,
 * and a twin of d's. The letters e to h are further twins. Each block has one request, its name.
 */
#ifndef OSKR_TESTS_DAG_RIG_H
#define OSKR_TESTS_DAG_RIG_H

#include "tests/support/unit.h"

#include <stdio.h>
#include <stdlib.h>

#include "protocols/mysticeti/replica.h"

#ifndef DAG_RIG_REPLICAS
#define DAG_RIG_REPLICAS 4
#endif

enum {
	N = DAG_RIG_REPLICAS,
	SENDS_MAX = 16,
	ROUNDS_MAX = 12,
	LOG_SIZE = 4096,
	TIMEOUT_NS = 1000000
};

#define ABC "a:abc b:abc c:abc"
#define ABD "a:abd b:abd d:abd"
#define BCD "b:bcd c:bcd d:bcd"
#define ALL "a:abcd b:abcd c:abcd d:abcd"

struct datum {
	struct message_header header;
	uint8_t body[ENVELOPE_SIZE_MIN];
};

static struct mysticeti *r;
static struct outbox out;
static struct datum envelopes[SENDS_MAX];

static struct rig {
	enum event_type way; /* of blocks; those of the journal need no allowance */
	bool second;	     /* it gets each round backwards, and no block with a "!" */
	bool executor_stalls;
	uint16_t self;
	void (*sent)(const struct send *send); /* optional */
	uint64_t now_ns;
	uint64_t wall_us;
	uint64_t time_us;	    /* of the last batch that had one */
	replica_set asked;	    /* for blocks of round 1 */
	struct mysticeti_vote vote; /* the last one sent */
	char log[LOG_SIZE];	    /* the names of the delivered blocks */
} rig;

static inline void
start(struct rig how)
{
	const struct protocol_config config = {.replicas_count = N,
	    .self = how.self,
	    .faults = N / 3,
	    .instances_count = 1,
	    .slots_count = 1,
	    .batch_count_max = 1,
	    .batch_size_max = 256,
	    .request_size_max = 128,
	    .window = 4,
	    .checkpoint_interval = 128,
	    .view_timeout_ns = TIMEOUT_NS,
	    .settings = {1}};
	free(r);
	r = aligned_alloc(64, mysticeti_replica.size(&config));
	check(r != NULL);
	memset(r, 0, mysticeti_replica.size(&config));
	mysticeti_replica.init(r, &config);
	rig = how;
	rig.now_ns = 1;
	for (uint32_t i = 0; i < SENDS_MAX; i++)
		out.sends[i] =
		    (struct send){.header = &envelopes[i].header, .capacity = sizeof(envelopes[i])};
}

static inline void
step(struct event event)
{
	event.now_ns = rig.now_ns;
	event.wall_us = rig.wall_us;
	out.sends_count = out.deliveries_count = out.notes_count = 0;
	out.sends_ready = mysticeti_replica.sends_per_step;
	mysticeti_replica.step(r, &event, &out);
	for (uint32_t i = 0; i < out.sends_count; i++) {
		if (rig.sent != NULL)
			rig.sent(&out.sends[i]);
		if (envelopes[i].header.type == MYSTICETI_VOTE)
			memcpy(&rig.vote, envelopes[i].body, sizeof(rig.vote));
	}
	for (uint32_t i = 0; i < out.deliveries_count; i++) {
		const struct delivery *d = &out.deliveries[i];
		const struct batch_time *time = batch_time(d->batch, d->batch_size);
		struct batch_cursor cursor = batch_cursor(d->batch, d->batch_size);
		struct message m;
		size_t size = strlen(rig.log);
		rig.time_us = time != NULL ? time->us : rig.time_us;
		if (batch_next(&cursor, &r->me.scope, &m))
			(void)snprintf(rig.log + size, LOG_SIZE - size, "%c%lu ",
			    (char)m.header->seq, m.header->seq >> 8);
	}
}

static inline void
execute(void)
{
	static const uint8_t digest32[32];
	while (!rig.executor_stalls && r->order.executed < r->order.delivered) {
		struct executed executed = {.seq = r->order.executed + 1, .last = true};
		if (r->me.config.durable && executed.seq % r->me.config.checkpoint_interval == 0)
			executed.state_digest32 = digest32;
		step((struct event){.type = EVENT_EXECUTED, .executed = executed});
	}
}

static inline uint16_t
author_of(char name)
{
	return (uint16_t)((name - 1) % 32 % N);
}

static inline void
cite(struct datum *block, char name, uint8_t distance)
{
	block->body[mysticeti_digest_at(author_of(name))] = (uint8_t)name;
	block->body[mysticeti_distance_at(N, author_of(name))] = distance;
}

/* With a time, both the block and its batch have it. */
static inline struct datum
block_at(uint64_t round, const char *text, uint64_t time_us)
{
	uint32_t at = mysticeti_batch_at(N) + (time_us != 0 ? BATCH_TIME_SIZE : 0);
	const struct message_header request = member_header(&r->me, 0,
	    &(struct draft){.type = MESSAGE_REQUEST, .seq = round << 8 | (uint8_t)text[0]});
	const struct draft draft = {.type = MYSTICETI_BLOCK,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = at + request.size,
	    .view = round,
	    .seq = round};
	struct datum block = {.header = member_header(&r->me, author_of(text[0]), &draft)};
	block.header.digest[0] = (uint8_t)text[0];
	for (size_t i = 2; round > 1 && i < strcspn(text, " !"); i++)
		cite(&block, text[i], 1);
	memcpy(block.body, &time_us, sizeof(time_us));
	batch_time_write(block.body + mysticeti_batch_at(N), time_us);
	memcpy(block.body + at, &request, sizeof(request));
	return block;
}

/* False: screening has dropped it. */
static inline bool
give(struct datum block, bool own)
{
	static struct claims claims;
	struct message m;
	check(message_parse(&r->me.scope, (void *)&block, block.header.size, &m) == PARSE_OK);
	m.own = own;
	claims.count = 0;
	if (mysticeti_replica.screen(r, &m, &claims) == VERDICT_DROP)
		return false;
	step((struct event){.type = rig.way, .message = &m});
	execute();
	mysticeti_replica.audit(r);
	return true;
}

static inline void
round_give(uint64_t round, const char *text)
{
	size_t size = strlen(text);
	for (size_t i = 0; i < size; i++) {
		size_t at = rig.second ? size - 1 - i : i;
		bool hidden = rig.second && text[at + strcspn(text + at, " !")] == '!';
		if ((at == 0 || text[at - 1] == ' ') && !hidden)
			CU_ASSERT(give(block_at(round, text + at, 0), false));
	}
}

/* The replica, which is a, runs its timers and gets its drafts back. */
static inline void
timers_run(void)
{
	while (mysticeti_replica.deadline(r) <= rig.now_ns) {
		step((struct event){.type = EVENT_TIMEOUT});
		if (out.sends_count > 0 && envelopes[0].header.type == MYSTICETI_FETCH &&
		    envelopes[0].header.view == 1)
			rig.asked |= out.sends[0].to;
		envelopes[0].header.digest[0] = 'a';
		if (out.sends_count > 0 && envelopes[0].header.type == MYSTICETI_BLOCK)
			CU_ASSERT(give(envelopes[0], true));
	}
}

static inline bool
begins_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline void
mutant_fails(bool (*holds)(void), unsigned mutant)
{
	bft_mutant = mutant;
	CU_ASSERT_FALSE(holds());
	bft_mutant = BFT_RIGHT;
	CU_ASSERT(holds());
}

static inline void
time_pass(uint64_t span_ns)
{
	for (uint64_t end_ns = rig.now_ns + span_ns; rig.now_ns < end_ns;
	     rig.now_ns += TIMEOUT_NS / 1000)
		timers_run();
}

enum { RECORDS_MAX = 64, SHORT_INTERVAL = 4 };

static struct {
	struct datum records[RECORDS_MAX];
	uint32_t count;
	uint32_t awaited; /* so many are on disk before a reply leaves */
} journal;

static inline uint32_t
record_keep(void *self, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	(void)self;
	check(journal.count < RECORDS_MAX);
	struct datum *record = &journal.records[journal.count++];
	record->header = *header;
	if (header->size > sizeof(*header))
		memcpy(record->body, rest, header->size - sizeof(*header));
	journal.awaited = awaited ? journal.count : journal.awaited;
	return RECORDS_MAX;
}

/* What was on disk when the last message left. */
static inline void
journal_replay(void)
{
	for (struct datum *d = journal.records; d < journal.records + journal.awaited; d++) {
		struct message m;
		check(message_parse(&r->me.scope, (void *)d, d->header.size, &m) == PARSE_OK);
		step((struct event){.type = EVENT_REMEMBERED, .message = &m});
		execute();
	}
}

/* A peer's vote on the block with this name. */
static inline void
vote_give(char peer, char name, uint64_t round, struct mysticeti_vote vote)
{
	const struct draft draft = {
	    .type = MYSTICETI_VOTE, .body_size = sizeof(vote), .view = round};
	struct datum datum = {.header = member_header(&r->me, author_of(peer), &draft)};
	vote.author = author_of(name);
	vote.digest32[0] = (uint8_t)name;
	memcpy(datum.body, &vote, sizeof(vote));
	CU_ASSERT(give(datum, false));
}

static inline void
timeouts_give(const char *peers, uint64_t round, uint64_t flags)
{
	const struct draft draft = {.type = MYSTICETI_TIMEOUT, .view = round, .seq = flags};
	for (; *peers != '\0'; peers++)
		CU_ASSERT(
		    give((struct datum){.header = member_header(&r->me, author_of(*peers), &draft)},
			false));
}

#endif
