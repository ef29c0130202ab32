/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Load shedding on links to replicas. Protocols resend on timers and know nothing of a link's
 * speed, so a narrow link would carry little but copies and fragments: congestion collapse. Three
 * rules prevent it for all of them. The first two drop whole messages.
 *
 * 1. While a link is backlogged, it carries a large message once. Later copies are dropped until
 *    the backlog is gone, or SHEDDING_HORIZON further frames have arrived.
 * 2. Released links (holdup.h) take no new message while FLOW_CONGESTED frames wait for them,
 * except for a few small ones, which keep votes and heartbeats flowing behind a large batch.
 * 3. While a link is backlogged, a segment is repaired only once an ECHO shows that its last copy
 *    should have arrived. The repair then overtakes the queue, or the receiver would give up first.
 *
 * Owned by the endpoint's lcore.
 */
#ifndef OSKR_LCORE_SHEDDING_H
#define OSKR_LCORE_SHEDDING_H

#include "engine/base/random.h"
#include "engine/net/segment.h"
#include "lcore/net/flow.h"

enum {
	SHEDDING_RECORDS = 2048,
	SHEDDING_HORIZON = 4096, /* covers requests for repair that have waited at the sender */
	SHEDDING_SMALL_MAX = 128,
	SHEDDING_KEY_SIZE = 192,
};

enum shedding_verdict { SHEDDING_DROP, SHEDDING_QUEUE, SHEDDING_OVERTAKE };

/* What a link has taken: a large message, by its bytes and by its id; or a repair. */
struct shedding_record {
	uint64_t key; /* a hash of that and the link */
	uint64_t end; /* the link's count of frames after it */
};

/* A direct-mapped cache, so a collision merely lets a copy pass. Zeroed at start. */
struct shedding {
	struct shedding_record records[SHEDDING_RECORDS];
};

/* Crash-fault modes may leave the digest empty, so the start of the body counts too. */
static inline uint64_t
shedding_key(const struct flow *f, const struct message_header *segment)
{
	uint64_t words[SHEDDING_KEY_SIZE / sizeof(uint64_t)];
	uint64_t key = (uintptr_t)f;
	memcpy(words, segment + 1, sizeof(words));
	for (size_t i = 0; i < RTE_DIM(words); i++)
		key = ((key << 29 | key >> 35) ^ words[i]) * 0x9e3779b97f4a7c15ull;
	return random_mix(key);
}

/* 0: it is not known. */
static inline uint64_t
shedding_end(const struct shedding *s, uint64_t key)
{
	const struct shedding_record *r = &s->records[key % SHEDDING_RECORDS];
	return r->key == key ? r->end : 0;
}

static inline void
shedding_note(struct shedding *s, uint64_t key, uint64_t end)
{
	s->records[key % SHEDDING_RECORDS] = (struct shedding_record){key, end};
}

static inline enum shedding_verdict
shedding_judge_segment(
    struct shedding *s, struct flow *f, const struct message_header *h, bool full)
{
	struct segment_fields fields;
	segment_fields_read(h, &fields);
	if (h->seq == f->shed_id)
		return SHEDDING_DROP;
	if ((h->seq == f->taken_id && fields.offset > f->taken_offset) || fields.slice == 0) {
		f->taken_offset = fields.offset;
		return SHEDDING_QUEUE;
	}
	uint32_t left = segment_count(fields.total - fields.offset, fields.slice);
	uint64_t id_key = random_mix(h->seq + (uintptr_t)f);
	uint64_t end = shedding_end(s, id_key);
	if (end != 0 && flow_is_backlogged(f)) {
		uint64_t key = random_mix(id_key + fields.offset);
		if (f->echoed + left <= end || f->echoed < shedding_end(s, key))
			return SHEDDING_DROP;
		shedding_note(s, key, f->sent + 1);
		return SHEDDING_OVERTAKE;
	}
	if (end != 0 || fields.offset != 0 || h->size < sizeof(*h) + SHEDDING_KEY_SIZE)
		return SHEDDING_QUEUE;
	uint64_t key = shedding_key(f, h);
	end = shedding_end(s, key);
	if (full || (flow_is_backlogged(f) && end > f->backlog_first &&
			f->echoed < end + SHEDDING_HORIZON)) {
		f->shed_id = h->seq;
		return SHEDDING_DROP;
	}
	shedding_note(s, key, f->sent + f->queued + left);
	shedding_note(s, id_key, f->sent + f->queued + left);
	f->taken_id = h->seq;
	f->taken_offset = 0;
	return SHEDDING_QUEUE;
}

/* What becomes of this frame? `unawaited` counts the frames that wait for released links. */
static inline enum shedding_verdict
shedding_judge(
    struct shedding *s, struct flow *f, const struct message_header *h, uint32_t unawaited)
{
	bool full = f->released && f->first != NULL && unawaited >= FLOW_CONGESTED;
	uint64_t end = f->sent + f->queued;
	if (h->type != MESSAGE_SEGMENT) {
		uint64_t small_count = end - RTE_MAX(f->sent, f->segments_end);
		return full && small_count >= SHEDDING_SMALL_MAX ? SHEDDING_DROP : SHEDDING_QUEUE;
	}
	enum shedding_verdict verdict = shedding_judge_segment(s, f, h, full);
	if (verdict == SHEDDING_QUEUE)
		f->segments_end = end + 1;
	return verdict;
}

#endif
