/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Load shedding on links to replicas. Protocols resend on timers and know nothing of a link's
 * speed, so a narrow link would carry little but copies and fragments: congestion collapse. Two
 * rules prevent it for all of them. Both drop whole messages, before these use the link.
 *
 * 1. While a link is backlogged, it carries a large message once. Later copies are dropped until
 *    the backlog is gone, or SHEDDING_HORIZON further frames have arrived.
 * 2. Released links (holdup.h) take no new message while FLOW_CONGESTED frames wait for them,
 * except for a few small ones, which keep votes and heartbeats flowing behind a large batch.
 *
 * Owned by the endpoint's lcore.
 */
#ifndef OSKR_LCORE_SHEDDING_H
#define OSKR_LCORE_SHEDDING_H

#include "engine/base/random.h"
#include "engine/net/segment.h"
#include "lcore/net/flow.h"

enum {
	SHEDDING_RECORDS = 1024,
	SHEDDING_HORIZON = 4096, /* covers requests for repair that have waited at the sender */
	SHEDDING_SMALL_MAX = 128,
	SHEDDING_KEY_SIZE = 192,
};

/* A large message that a link has taken. */
struct shedding_record {
	uint64_t key; /* a hash of its first bytes and the link */
	uint64_t id;  /* of its segments; a copy has another */
	uint64_t end; /* the link's count of frames after its last segment */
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

/* Decides on a large message by its first segment. */
static inline bool
shedding_admit_large(
    struct shedding *s, const struct flow *f, const struct message_header *segment, bool full)
{
	struct segment_fields fields;
	segment_fields_read(segment, &fields);
	uint64_t key = shedding_key(f, segment);
	struct shedding_record *r = &s->records[key % SHEDDING_RECORDS];
	if (r->key == key && r->id == segment->seq)
		return true; /* in answer to a NACK */
	bool copy = r->key == key && flow_is_backlogged(f) && r->end > f->backlog_first &&
		    f->echoed < r->end + SHEDDING_HORIZON;
	if (copy || full)
		return false;
	uint32_t count = segment_count(fields.total, segment->size - (uint32_t)sizeof(*segment));
	*r = (struct shedding_record){key, segment->seq, f->sent + f->queued + count};
	return true;
}

/* May this frame use the link? `unawaited` counts the frames that wait for released links. */
static inline bool
shedding_admit(
    struct shedding *s, struct flow *f, const struct message_header *h, uint32_t unawaited)
{
	bool full = f->released && f->first != NULL && unawaited >= FLOW_CONGESTED;
	uint64_t end = f->sent + f->queued;
	if (h->type != MESSAGE_SEGMENT)
		return !full || end - RTE_MAX(f->sent, f->segments_end) < SHEDDING_SMALL_MAX;
	struct segment_fields fields;
	segment_fields_read(h, &fields);
	if (fields.offset == 0 && h->size >= sizeof(*h) + SHEDDING_KEY_SIZE &&
	    !shedding_admit_large(s, f, h, full))
		f->shed_id = h->seq;
	if (f->shed_id == h->seq)
		return false;
	f->segments_end = end + 1;
	return true;
}

#endif
