/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replica 0 of four gets messages written by hand, whose claims all hold. Cuts and batches have a
 * letter for a digest, and a batch has one request of that name.
 */
#ifndef OSKR_TESTS_PROTOCOLS_AUTOBAHN_RIG_H
#define OSKR_TESTS_PROTOCOLS_AUTOBAHN_RIG_H

#include "tests/support/unit.h"

#include <stdlib.h>

#include "engine/base/crc32c.h"
#include "protocols/autobahn/replica.h"

enum { N = 4, Q = 3, LIAR = 3, INTERVAL = 8, ROOM = 64, TIMEOUT_NS = 1000000, HOUR_S = 3600 };

struct datum {
	struct message_header header;
	uint8_t body[1024];
};

static struct autobahn *r;
static struct outbox out;
static struct datum envelopes[ROOM];

static struct rig {
	uint64_t now_ns;
	uint64_t time_us;		       /* of the cuts that it gets */
	struct datum sent[AUTOBAHN_TYPES_END]; /* the last of each type */
	char log[ROOM];			       /* the delivered batches */
	struct datum records[16 * ROOM];
	uint32_t records_count;
	uint32_t awaited;
	uint32_t interval;
} rig;

static inline uint32_t
record_keep(void *self, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	(void)self;
	check(rig.records_count < 16 * ROOM);
	struct datum *record = &rig.records[rig.records_count++];
	record->header = *header;
	if (header->size > sizeof(*header))
		memcpy(record->body, rest, header->size - sizeof(*header));
	rig.awaited = awaited ? rig.records_count : rig.awaited;
	return ROOM;
}

static inline void
boot(bool restarted)
{
	const struct protocol_config config = {.replicas_count = N,
	    .faults = 1,
	    .instances_count = 1,
	    .slots_count = 1,
	    .batch_count_max = 1,
	    .batch_size_max = 256,
	    .request_size_max = 128,
	    .window = INTERVAL,
	    .checkpoint_interval = rig.interval,
	    .view_timeout_ns = TIMEOUT_NS,
	    .restarted = restarted,
	    .settings = {AUTOBAHN_PARALLEL, 1, 1}};
	free(r);
	r = aligned_alloc(64, autobahn_replica.size(&config));
	check(r != NULL);
	memset(r, 0, autobahn_replica.size(&config));
	autobahn_replica.init(r, &config);
	memset(rig.sent, 0, sizeof(rig.sent));
	memset(rig.log, 0, sizeof(rig.log));
	for (uint32_t i = 0; i < ROOM; i++)
		out.sends[i] =
		    (struct send){.header = &envelopes[i].header, .capacity = sizeof(envelopes[i])};
}

static inline void
step(struct event event)
{
	event.now_ns = rig.now_ns;
	out.sends_count = out.deliveries_count = out.notes_count = 0;
	out.sends_ready = autobahn_replica.sends_per_step;
	out.keep = event.type == EVENT_REMEMBERED ? NULL : record_keep;
	out.keeps_ready = ROOM;
	autobahn_replica.step(r, &event, &out);
	for (uint32_t i = 0; i < out.sends_count; i++)
		rig.sent[envelopes[i].header.type] = envelopes[i];
	for (const struct delivery *d = out.deliveries; d < out.deliveries + out.deliveries_count;
	     d++) {
		if (d->batch_size > 0)
			rig.log[strlen(rig.log)] =
			    (char)((const struct message_header *)(const void *)d->batch)->seq;
	}
	if (bft_mutant == BFT_RIGHT)
		autobahn_replica.audit(r);
}

static inline void
time_pass(uint64_t span_ns)
{
	for (uint64_t end_ns = rig.now_ns + span_ns; rig.now_ns <= end_ns; rig.now_ns += 100) {
		while (autobahn_replica.deadline(r) <= rig.now_ns)
			step((struct event){.type = EVENT_TIMEOUT});
	}
}

static inline struct message
parsed(const struct datum *d)
{
	struct message m;
	check(message_parse(&r->me.scope, (const void *)d, d->header.size, &m) == PARSE_OK);
	return m;
}

/* Only what a message has waited for is on disk. */
static inline void
power_cut(void)
{
	boot(false);
	rig.records_count = rig.awaited;
	for (uint32_t i = 0; i < rig.records_count; i++) {
		const struct message m = parsed(&rig.records[i]);
		step((struct event){.type = EVENT_REMEMBERED, .message = &m});
	}
}

static inline void
give(uint16_t sender, struct draft draft, char name)
{
	static struct claims claims;
	struct datum d = {.header = member_header(&r->me, sender, &draft)};
	d.header.digest[0] = (uint8_t)name;
	if (draft.body != NULL)
		memcpy(d.body, draft.body, draft.body_size);
	const struct message m = parsed(&d);
	claims.count = claims.scratch_count = 0;
	if (autobahn_replica.screen(r, &m, &claims) == VERDICT_STEP)
		step((struct event){.type = EVENT_MESSAGE, .message = &m});
	time_pass(0);
}

/* `names` has the parent's and its own. */
static inline void
batch(uint16_t author, uint64_t position, const char *names)
{
	const struct {
		uint8_t parent32[32];
		struct message_header request;
	} body = {{(uint8_t)names[0]},
	    member_header(
		&r->me, 0, &(struct draft){.type = MESSAGE_REQUEST, .seq = (uint8_t)names[1]})};
	give(author,
	    (struct draft){.type = AUTOBAHN_LANES + LANES_BATCH,
		.proof = PROVEN_BY(PROOF_SIGNATURE),
		.body_size = sizeof(body),
		.seq = position,
		.body = &body},
	    names[1]);
}

static inline void
wish(uint16_t author, uint64_t era)
{
	give(author,
	    (struct draft){.type = AUTOBAHN_LANES + LANES_BATCH,
		.proof = PROVEN_BY(PROOF_SIGNATURE),
		.seq = era << LANES_ERA_SHIFT},
	    0);
}

static inline struct lanes_tip
tip(uint64_t position, char name)
{
	return (struct lanes_tip){.position = position, .lane = LIAR, .digest32 = {(uint8_t)name}};
}

static inline void
tip_give(uint16_t sender, enum lanes_type type, struct lanes_tip t)
{
	give(sender,
	    (struct draft){.type = (uint8_t)(AUTOBAHN_LANES + type),
		.body_size = sizeof(t),
		.seq = rig.sent[AUTOBAHN_LANES + LANES_POLL].header.seq,
		.body = &t},
	    0);
}

static inline bool
has_voted(uint64_t view, char name)
{
	const struct message_header *vote = &rig.sent[AUTOBAHN_VOTE].header;
	return vote->view == view && vote->digest[0] == (uint8_t)name;
}

/* In the next slot. The cut has its tip's name. True: it gets a vote. */
static inline bool
prepare(uint64_t view, struct lanes_tip t)
{
	const struct {
		uint64_t time_us;
		struct lanes_tip tip;
	} cut = {rig.time_us, t};
	give(view % N,
	    (struct draft){.type = AUTOBAHN_PREPARE,
		.body_size = sizeof(cut),
		.view = view,
		.seq = r->committed + 1,
		.body = &cut},
	    (char)t.digest32[0]);
	return has_voted(view, (char)t.digest32[0]);
}

static inline void
commit(uint64_t slot, struct lanes_tip t)
{
	const struct {
		struct qc_head head;
		uint8_t signatures64[Q][SIGNATURE_SIZE];
		uint64_t time_us;
		struct lanes_tip tip;
	} body = {.head = {slot, slot, {0}, 0xe}, .tip = t};
	give(1,
	    (struct draft){.type = AUTOBAHN_COMMIT,
		.body_size = sizeof(body),
		.view = slot,
		.seq = slot,
		.body = &body},
	    0);
}

#endif
