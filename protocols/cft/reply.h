/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica that clients believe tells them: the result, or that nobody has it
 * any more. header.view is the view, by which they know the primary. Pure; any core.
 */
#ifndef OSKR_PROTOCOLS_CFT_REPLY_H
#define OSKR_PROTOCOLS_CFT_REPLY_H

#include "protocols/common/wire.h"

/*
 * Where a reply counts only with others of the same slot: in front of the result, or, where there
 * are no bytes of one, in place of a digest. Zeroes: it is an answer by itself.
 */
struct cft_mark {
	uint64_t slot;
	uint64_t lives; /* of all replicas, as far as the sender knows: see viewstamped/recover.c */
	uint64_t sequencer; /* who numbers requests: clients ask it next */
};

enum { CFT_AHEAD = 6 }; /* envelopes that are on their way to the cache */

/* In place of a digest. */
struct cft_note {
	struct cft_mark mark;
	uint64_t executed; /* 1: the result is empty; 0: the sender does not know it */
};
static_assert(sizeof(struct cft_note) == 32, "takes the digest's place");

/* Seldom, and apart: the usual reply's type is a constant then, which needs no place. */
__attribute__((noinline)) static void
cft_reply_lost(const struct protocol_config *config, const struct stamp *stamp, uint64_t view,
    const struct result *result, struct outbox *out)
{
	struct letter letter = {
	    .type = bft_lost_type(result),
	    .proof = config->reply_proof,
	    .instance = result->client,
	    .view = view,
	    .seq = result->timestamp,
	};
	outbox_write(out, outbox_send_client(out, result->client), stamp, &letter);
}

/* One send. The result is neither stale nor new. */
static inline void
cft_reply(const struct protocol_config *config, const struct stamp *stamp, uint64_t view,
    const struct result *result, struct outbox *out)
{
	if (__builtin_expect((result->flags & RESULT_LOST) != 0, 0)) {
		cft_reply_lost(config, stamp, view, result, out);
		return;
	}
	struct letter letter = {
	    .type = MESSAGE_REPLY,
	    .proof = config->reply_proof,
	    .instance = result->client,
	    .body_size = result->size,
	    .view = view,
	    .seq = result->timestamp,
	};
	struct send *s = outbox_send_client(out, result->client);
	uint8_t *body = outbox_write(out, s, stamp, &letter);
	if (letter.body_size > 0)
		memcpy(body, result->data, letter.body_size);
}

/* What outbox_write() left zero becomes a struct cft_note. One that is put together first costs a
   wait: it is read back from memory behind all stores to the new envelope. */
static inline void
cft_note_write(const struct cft_mark *mark, bool executed, struct send *s)
{
	uint8_t *digest = s->header->digest;
	memcpy(digest, mark, sizeof(*mark));
	digest[offsetof(struct cft_note, executed)] = executed;
}

/* Others have used the cache since envelopes were set out: one that is soon needed is fetched. */
static inline void
cft_prefetch(const struct outbox *out)
{
	__builtin_prefetch(out->sends[(out->sends_count + CFT_AHEAD) % OUTBOX_SENDS_MAX].header, 1);
}

/* The same behind a mark. Whoever calls it knows that the result is not lost, or is final. */
static inline void
cft_reply_marked(const struct protocol_config *config, const struct stamp *stamp, uint64_t view,
    const struct cft_mark *mark, const struct result *result, struct outbox *out)
{
	if (__builtin_expect((result->flags & RESULT_LOST) != 0, 0)) {
		cft_reply_lost(config, stamp, view, result, out);
		return;
	}
	struct letter letter = {
	    .type = MESSAGE_REPLY,
	    .proof = config->reply_proof,
	    .instance = result->client,
	    .body_size = result->size > 0 ? (uint32_t)sizeof(*mark) + result->size : 0,
	    .view = view,
	    .seq = result->timestamp,
	};
	cft_prefetch(out);
	struct send *s = outbox_send_client(out, result->client);
	uint8_t *body = outbox_write(out, s, stamp, &letter);
	/* Without a body there is nothing to digest. */
	if (result->size == 0) {
		cft_note_write(mark, true, s);
		return;
	}
	memcpy(body, mark, sizeof(*mark));
	memcpy(body + sizeof(*mark), result->data, result->size);
}

/* "I have that request at this slot", without a result. */
static inline void
cft_vote(const struct protocol_config *config, const struct stamp *stamp, uint64_t view,
    const struct cft_mark *mark, const struct message_header *request, struct outbox *out)
{
	struct letter letter = {
	    .type = MESSAGE_REPLY,
	    .proof = config->reply_proof,
	    .instance = request->sender,
	    .view = view,
	    .seq = request->seq,
	};
	cft_prefetch(out);
	struct send *s = outbox_send_client(out, request->sender);
	outbox_write(out, s, stamp, &letter);
	cft_note_write(mark, false, s);
}

#endif
