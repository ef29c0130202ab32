/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: one Raft replica, whose peers send arbitrary authentic messages, with a model of the
 * executor and the journal. Its audit and its bounds per step must hold, its timers must come to
 * rest, and a restart must restore term, vote and log unless the peers contradicted themselves.
 */
#include "fuzz.h"
#include "protocols/raft/replica.h"

enum {
	INTERVAL = 4,
	SENDS_MAX = 16,
	RECORDS_MAX = 4096,
	EVENTS_MAX = 512,
	TIMEOUTS_MAX = 256, /* in a row, without time passing */
	TICK_NS = 1000000,
	MEMORY_SIZE = 1 << 18,
};

struct datum {
	struct message_header header;
	uint64_t body[ENVELOPE_SIZE_MIN / 8];
};

static struct protocol_config config;
static struct fuzz_reader in;
static alignas(64) uint8_t memory[MEMORY_SIZE];
static struct raft *const r = (void *)memory;
static struct outbox out;
static struct claims claims;
static struct datum envelopes[SENDS_MAX];
static struct datum journal[RECORDS_MAX];
static const uint8_t state32[32];

static struct model {
	uint64_t now_ns;
	uint64_t delivered;
	uint64_t executed;
	uint64_t fetching;
	uint64_t snapshot; /* the checkpoint that a restart begins with */
	uint32_t records_count;
	bool moving;
	struct log_id offers[EVENTS_MAX]; /* the snapshots that were to replace the log */
	uint32_t offers_count;
	bool contradicted; /* another entry was committed in such a snapshot's place */
} model;

static uint32_t
keep(void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	(void)keeper;
	(void)awaited;
	check(model.records_count < RECORDS_MAX);
	struct datum *record = &journal[model.records_count++];
	record->header = *header;
	memcpy(record->body, rest, header->size - sizeof(*header));
	return out.keeps_ready - 1;
}

static void
step(struct event event)
{
	event.now_ns = model.now_ns;
	out.sends_count = out.deliveries_count = out.notes_count = 0;
	out.sends_ready = raft_replica.sends_per_step;
	out.keeps_ready = raft_replica.keeps_per_step;
	raft_replica.step(r, &event, &out);
	check(out.deliveries_count <= raft_replica.deliveries_per_step);
	for (uint32_t i = 0; i < out.deliveries_count; i++) {
		const struct delivery *d = &out.deliveries[i];
		if (d->kind == DELIVERY_BATCH)
			check(d->seq == ++model.delivered && !model.moving);
		if (d->kind == DELIVERY_TRANSFER)
			model.fetching = d->seq;
		model.moving |= d->kind == DELIVERY_TRANSFER;
	}
}

static void
offers_follow(void)
{
	if (out.deliveries_count > 0 && r->journal.incoming.seq != 0)
		model.offers[model.offers_count++] = r->journal.incoming;
	for (uint32_t i = 0; i < model.offers_count; i++) {
		const struct log_id id = model.offers[i];
		uint64_t term = log_term(&r->log, id.seq);
		model.contradicted |=
		    id.seq <= r->log.committed && term != id.term && term != LOG_TERM_UNKNOWN;
	}
}

static void
state_arrives(uint64_t seq)
{
	model.moving = false;
	model.snapshot = model.delivered = model.executed = seq;
	step((struct event){
	    .type = EVENT_STATE, .moved = {.seq = seq, .state_digest32 = state32, .done = true}});
}

static void
batch_executes(void)
{
	uint64_t seq = ++model.executed;
	const struct executed done = {
	    .seq = seq, .last = true, .state_digest32 = seq % INTERVAL == 0 ? state32 : NULL};
	step((struct event){.type = EVENT_EXECUTED, .executed = done});
}

static void
timers_run(void)
{
	for (uint32_t i = 0; raft_replica.deadline(r) <= model.now_ns; i++) {
		check(i < TIMEOUTS_MAX);
		step((struct event){.type = EVENT_TIMEOUT});
	}
}

/* Mostly one that the replica expects, or close to it. */
static uint64_t
number(void)
{
	const uint64_t bases[8] = {0, r->me.view, r->log.last, r->log.committed, r->log.last_term,
	    r->following.match, r->log.last + 2ull * INTERVAL, UINT64_MAX / 2};
	static const int8_t offsets[8] = {0, 0, 0, 0, 1, 1, 2, -1};
	uint64_t byte = fuzz_take(&in, 1);
	return bases[byte & 7] + (uint64_t)(int64_t)offsets[byte >> 3 & 7];
}

static void
message_arrives(uint8_t type)
{
	struct draft draft = {.type = type, .view = r->me.view};
	struct datum datum = {0};
	uint64_t words[6];
	uint64_t how = fuzz_take(&in, 1);
	if ((how & 12) == 0)
		draft.view = number();
	draft.seq = number();
	for (uint32_t i = 0; i < 6; i++)
		words[i] = number();
	if (type == RAFT_APPEND_ENTRIES)
		draft.body_size = sizeof(struct raft_append);
	else if (type == RAFT_INSTALL_SNAPSHOT || type == RAFT_PROBE)
		draft.body_size = sizeof(words);
	if (type == RAFT_INSTALL_SNAPSHOT)
		draft.seq = draft.seq % 4096 / INTERVAL * INTERVAL;
	if (how >= 248)
		draft.body_size = (uint32_t)(how - 248) * 8;
	draft.digest32 = words;
	datum.header = member_header(&r->me, (uint16_t)(how & 3), &draft);
	memcpy(datum.body, words, sizeof(words));
	uint8_t *bytes = fuzz_copy(&datum, datum.header.size);
	struct message m;
	claims.count = claims.scratch_count = 0;
	check(message_parse(&r->me.scope, bytes, datum.header.size, &m) == PARSE_OK);
	m.own = m.header->sender == config.self && type == RAFT_APPEND_REPLY;
	if (raft_replica.screen(r, &m, &claims) == VERDICT_STEP)
		step((struct event){.type = EVENT_MESSAGE, .message = &m});
	free(bytes);
}

static void
start(void)
{
	check(raft_replica.size(&config) <= sizeof(memory));
	memset(memory, 0, raft_replica.size(&config));
	raft_replica.init(r, &config);
	model.moving = false;
	model.delivered = model.executed = 0;
	if (model.snapshot != 0)
		state_arrives(model.snapshot);
	for (uint32_t i = 0; i < model.records_count; i++) {
		struct message m;
		const struct datum *record = &journal[i];
		check(message_parse(&r->me.scope, (const uint8_t *)record, record->header.size,
			  &m) == PARSE_OK);
		step((struct event){.type = EVENT_REMEMBERED, .message = &m});
		while (model.executed < model.delivered)
			batch_executes();
	}
}

/* Bit 0: the journal is compacted first. Bit 1: a crash cuts that short. */
static void
restart(uint64_t how)
{
	const struct log before = r->log;
	uint64_t term = r->me.view;
	uint16_t voted_for = r->voted_for;
	if ((how & 1) != 0) {
		model.snapshot = r->apply.stable;
		model.records_count = (how & 2) != 0 ? model.records_count : 0;
		uint64_t parts = (how & 2) != 0 ? 1 + (how >> 2) : UINT64_MAX;
		out.keeps_ready = UINT32_MAX;
		for (uint64_t part = 0; part < parts && raft_restate(r, part, &out); part++)
			continue;
	}
	start();
	check(!raft_replica.has_gap(r));
	check(r->me.view == term && r->voted_for == voted_for);
	check(r->log.last == before.last && r->log.last_term == before.last_term);
}

static void
event_happens(void)
{
	uint32_t what = fuzz_below(&in, 32);
	if (what < RAFT_TYPES_END - BFT_TYPES_END)
		message_arrives((uint8_t)(BFT_TYPES_END + what));
	else if (what < 24)
		message_arrives(RAFT_APPEND_ENTRIES);
	else if (what < 28 && model.moving)
		state_arrives(model.fetching);
	else if (what < 28 && model.executed < model.delivered)
		batch_executes();
	else if (what == 28 && config.durable && !model.contradicted)
		restart(fuzz_take(&in, 1) % 32);
	else if (what == 29)
		raft_replica.step_down(r, (uint16_t)fuzz_below(&in, 4));
	else
		model.now_ns += fuzz_below(&in, 8) * (uint64_t)TICK_NS;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	in = (struct fuzz_reader){bytes, size};
	uint64_t how = fuzz_take(&in, 1);
	config = (struct protocol_config){
	    .replicas_count = 3,
	    .faults = 1,
	    .self = how & 1,
	    .instances_count = 1,
	    .slots_count = 1,
	    .restarted = (how & 14) == 0,
	    .durable = (how & 16) != 0,
	    .batch_count_max = 1,
	    .batch_size_max = 256,
	    .request_size_max = 128,
	    .window = INTERVAL,
	    .checkpoint_interval = INTERVAL,
	    .view_timeout_ns = 4ull * TICK_NS,
	};
	model = (struct model){.now_ns = TICK_NS};
	out.keep = config.durable ? keep : NULL;
	for (uint32_t i = 0; i < SENDS_MAX; i++)
		out.sends[i] =
		    (struct send){.header = &envelopes[i].header, .capacity = sizeof(envelopes[i])};
	start();
	for (uint32_t i = 0; i < EVENTS_MAX && in.size > 0; i++) {
		timers_run();
		if (model.records_count > RECORDS_MAX / 2)
			break;
		event_happens();
		offers_follow();
		raft_replica.audit(r);
	}
	return 0;
}
