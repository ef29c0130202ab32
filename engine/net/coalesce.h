/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Small replies to one client node travel as one message, REPLIES, under one MAC. Nobody forwards
 * a reply with a MAC, so none needs its own. Protocols write and read single replies.
 *
 * A reply's header and zero-padded body are 16 words. Each is encoded as its difference from the
 * reply before it, and the first as that from zeroes: a struct coalesce_entry and, if words have
 * changed, a 16-bit mask of them and their values. Nothing is aligned. Within a batch, a reply
 * takes 4 bytes and what is new in its result. Pure; any core.
 */
#ifndef OSKR_ENGINE_COALESCE_H
#define OSKR_ENGINE_COALESCE_H

#include "engine/api/outbox.h"

enum {
	COALESCE_BODY_SIZE_MAX = 64, /* larger results are cheaper to hash side by side */
	COALESCE_SIZE_MAX = 1024,    /* of a REPLIES: it passes every path in one packet */
	COALESCE_WORDS = 16,
	COALESCE_SENDS_MIN = 4, /* in a shorter burst, the digest costs more than it saves */
	/* header.view of a REPLIES. Its instance and seq are those of the first reply. */
	COALESCE_VIEW_COUNT = 0xffff,
	COALESCE_VIEW_DIGESTS = 1 << 16, /* the client compares results by their digests */
};

struct coalesce_entry {
	uint16_t slot; /* header.instance */
	int16_t step; /* twice what is added to header.seq, after the words; plus 1 if any follow */
};

union coalesce_reply {
	uint64_t words[COALESCE_WORDS];
	struct {
		struct message_header header;
		uint8_t body[COALESCE_BODY_SIZE_MAX];
	};
};

/* Who gets REPLIES. */
struct coalesce_clients {
	const uint16_t *slot_clients; /* slot -> client node */
	uint32_t slots_count;
	uint64_t nodes; /* bit i: client node i */
};

/*
 * Merges the unsealed replies among the outbox's sends. The other sends keep their order, and the
 * envelopes that become free are ready again.
 */
void coalesce_sends(struct outbox *out, const struct coalesce_clients *clients);

/* How many of the protocol's messages a sent one stands for. */
static inline uint32_t
coalesce_count(const struct message_header *h)
{
	return h->type == MESSAGE_REPLIES ? (uint32_t)(h->view & COALESCE_VIEW_COUNT) : 1;
}

struct coalesce_reader {
	union coalesce_reply reply; /* without its proof, and without the digest of its body */
	uint32_t body_size;
	bool digested; /* set by the caller once it has written that digest; cleared when stale */
	const struct message_header *outer;
	const uint8_t *at;
	const uint8_t *end;
};

/* `m` is an untrusted REPLIES, and must outlive the reader. */
void coalesce_open(struct coalesce_reader *r, const struct message *m);

/* Private: applies the changed words. False: the rest is malformed. */
bool coalesce_apply(struct coalesce_reader *r);

/*
 * Decodes the next reply, whose cluster, sender, protocol, version and kind of proof are those of
 * the REPLIES. False: there is none, or the rest is malformed.
 */
static inline bool
coalesce_next(struct coalesce_reader *r)
{
	struct coalesce_entry entry;
	if ((size_t)(r->end - r->at) < sizeof(entry))
		return false;
	memcpy(&entry, r->at, sizeof(entry));
	r->at += sizeof(entry);
	if ((entry.step & 1) != 0 && !coalesce_apply(r))
		return false;
	r->reply.header.instance = entry.slot;
	r->reply.header.seq += (uint64_t)(int64_t)(entry.step >> 1);
	return true;
}

#endif
