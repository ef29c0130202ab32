/* SPDX-License-Identifier: Apache-2.0 */
/* See coalesce.h. */
#include "engine/net/coalesce.h"

#include "config/limits.h"

enum {
	HEADER_SIZE = sizeof(struct message_header),
	WORD_SIZE = sizeof(uint64_t),
	ENTRY_SIZE = sizeof(struct coalesce_entry),
	MASK_SIZE = sizeof(uint16_t),
	ENTRY_SIZE_MAX = ENTRY_SIZE + MASK_SIZE + COALESCE_WORDS * WORD_SIZE,
	STEP_MAX = INT16_MAX / 2,
	/* Indexes of words. */
	WORD_LENGTH = 0, /* size, cluster */
	WORD_KIND = 1,	 /* from instance to version */
	WORD_VIEW = 2,
	WORD_SEQ = 3,
	WORD_DIGEST = 4,
	WORD_BODY = 8,
};
static_assert(LIMIT_CLIENT_NODES <= 64, "a word holds a set of them");
static_assert(HEADER_SIZE + 2 * ENTRY_SIZE_MAX + MAC_SIZE <= ENVELOPE_SIZE_MIN, "two always fit");

/* The send that further replies to one client node may join. */
struct writer {
	union coalesce_reply last;
	struct send *send;
	uint8_t *at;
	const uint8_t *full; /* from here on, an entry may not fit */
	uint32_t count;	     /* 1: it is still a plain reply, and only `send` and `form` are set */
	uint32_t form;
};

static inline uint32_t
body_size_of(const struct message_header *h)
{
	return h->size - HEADER_SIZE - (h->proof == PROOF_MAC ? MAC_SIZE : 0);
}

static inline bool
is_small_reply(const struct message_header *h)
{
	return (h->type == MESSAGE_REPLY || h->type >= MESSAGE_PROTOCOL) && h->proof <= PROOF_MAC &&
	       body_size_of(h) <= COALESCE_BODY_SIZE_MAX;
}

/* What all replies of a REPLIES share. SEND_FREE decides whether they wait for the disk. */
static inline uint32_t
form_of(const struct send *send)
{
	return (uint32_t)send->header->sender << 16 | (uint32_t)send->header->proof << 8 |
	       send->flags;
}

/* Appends word `index` if it is new, and returns its bit. */
static inline uint32_t
word_write(union coalesce_reply *last, uint8_t **at, uint32_t index, uint64_t word)
{
	if (__builtin_expect(word == last->words[index], 1))
		return 0;
	last->words[index] = word;
	memcpy(*at, &word, WORD_SIZE);
	*at += WORD_SIZE;
	return 1U << index;
}

/* `reply` has room for all words, but its body's last one ends in stale bytes. */
__attribute__((always_inline)) static inline void
entry_write(struct writer *w, const union coalesce_reply *reply)
{
	union coalesce_reply *last = &w->last;
	uint8_t *entry = w->at;
	uint8_t *at = entry + ENTRY_SIZE + MASK_SIZE;
	uint32_t body_size = body_size_of(&reply->header);
	int64_t step = (int64_t)(reply->header.seq - last->header.seq);
	uint32_t changed = word_write(last, &at, WORD_LENGTH, reply->words[WORD_LENGTH]);
	/* The reader overwrites the digest of a reply with a body, so it is zeroed at both ends. */
	if (changed != 0)
		memset(last->header.digest, 0, sizeof(last->header.digest));
	changed |= word_write(last, &at, WORD_KIND, reply->words[WORD_KIND] >> 16 << 16);
	changed |= word_write(last, &at, WORD_VIEW, reply->header.view);
	if (step < -STEP_MAX || step > STEP_MAX) {
		changed |= word_write(last, &at, WORD_SEQ, reply->header.seq);
		step = 0;
	}
	last->header.seq = reply->header.seq;
	for (uint32_t i = WORD_DIGEST; i < WORD_BODY; i++)
		changed |= word_write(last, &at, i, reply->words[i]);
	uint32_t i = WORD_BODY;
	for (; body_size >= WORD_SIZE; body_size -= WORD_SIZE, i++)
		changed |= word_write(last, &at, i, reply->words[i]);
	if (body_size > 0)
		changed |=
		    word_write(last, &at, i, reply->words[i] & ~(UINT64_MAX << 8 * body_size));
	const struct coalesce_entry head = {
	    reply->header.instance, (int16_t)(2 * step + (changed != 0))};
	memcpy(entry, &head, ENTRY_SIZE);
	memcpy(entry + ENTRY_SIZE, &(uint16_t){(uint16_t)changed}, MASK_SIZE);
	w->at = changed != 0 ? at : entry + ENTRY_SIZE;
}

/* A second reply has come: the first becomes the first entry in its own envelope. */
static void
writer_begin(struct writer *w)
{
	union coalesce_reply first;
	uint32_t size =
	    w->send->capacity < COALESCE_SIZE_MAX ? w->send->capacity : COALESCE_SIZE_MAX;
	memcpy(&first, w->send->header, sizeof(first));
	w->last = (union coalesce_reply){0};
	w->at = (uint8_t *)(w->send->header + 1);
	w->full = w->at + (size - HEADER_SIZE - MAC_SIZE - ENTRY_SIZE_MAX);
	entry_write(w, &first);
}

static void
writer_finish(struct writer *w)
{
	struct message_header *h = w->send->header;
	if (w->count == 1)
		return;
	h->size = (uint32_t)(w->at - (uint8_t *)h) + proof_size(h->proof, 0);
	h->type = MESSAGE_REPLIES;
	h->view = w->count | ((w->send->flags & SEND_DIGEST) != 0 ? COALESCE_VIEW_DIGESTS : 0);
	memset(h->digest, 0, sizeof(h->digest));
}

/* The client node of a reply that may be merged, or LIMIT_CLIENT_NODES. */
static inline uint32_t
node_of(const struct send *send, const struct coalesce_clients *clients)
{
	if (send->to != 0 || (send->flags & ~(SEND_DIGEST | SEND_FREE)) != 0 ||
	    send->client >= clients->slots_count || !is_small_reply(send->header))
		return LIMIT_CLIENT_NODES;
	uint32_t node = clients->slot_clients[send->client];
	return (clients->nodes >> node & 1) != 0 ? node : LIMIT_CLIENT_NODES;
}

void
coalesce_sends(struct outbox *out, const struct coalesce_clients *clients)
{
	struct writer writers[LIMIT_CLIENT_NODES];
	uint64_t open = 0;
	struct send *kept = out->sends;
	for (struct send *send = kept, *end = kept + out->sends_count; send < end; send++) {
		uint32_t node = node_of(send, clients);
		if (node < LIMIT_CLIENT_NODES) {
			struct writer *w = &writers[node];
			bool is_open = (open >> node & 1) != 0;
			if (is_open && w->form == form_of(send) &&
			    (w->count == 1 || w->at < w->full)) {
				if (w->count++ == 1)
					writer_begin(w);
				entry_write(w, (const void *)send->header);
				continue;
			}
			if (is_open)
				writer_finish(w);
			open |= 1ULL << node;
			w->send = kept;
			w->form = form_of(send);
			w->count = 1;
		}
		if (kept != send) {
			const struct send spare = *kept;
			*kept = *send;
			*send = spare;
		}
		kept++;
	}
	for (; open != 0; open &= open - 1)
		writer_finish(&writers[__builtin_ctzll(open)]);
	out->sends_count = (uint32_t)(kept - out->sends);
}

void
coalesce_open(struct coalesce_reader *r, const struct message *m)
{
	/* A header is checked only when it changes, so the first entry must have changed words. */
	bool begins = m->body_size > ENTRY_SIZE &&
		      (m->body[offsetof(struct coalesce_entry, step)] & 1) != 0 &&
		      (m->body[ENTRY_SIZE] >> WORD_KIND & 1) != 0;
	*r = (struct coalesce_reader){
	    .outer = m->header, .at = m->body, .end = m->body + (begins ? m->body_size : 0)};
}

bool
coalesce_apply(struct coalesce_reader *r)
{
	const struct message_header *outer = r->outer;
	struct message_header *h = &r->reply.header;
	uint16_t changed;
	if (r->end - r->at < MASK_SIZE)
		return false;
	memcpy(&changed, r->at, MASK_SIZE);
	const uint8_t *at = r->at + MASK_SIZE;
	if ((changed >> WORD_LENGTH & 1) != 0)
		memset(h->digest, 0, sizeof(h->digest));
	for (uint32_t left = changed; left != 0; left &= left - 1, at += WORD_SIZE) {
		if (r->end - at < WORD_SIZE)
			return false;
		memcpy(&r->reply.words[__builtin_ctz(left)], at, WORD_SIZE);
	}
	r->at = at;
	r->digested = false;
	if ((changed & (1U << WORD_LENGTH | 1U << WORD_KIND)) == 0)
		return true;
	r->body_size = body_size_of(h);
	return is_small_reply(h) && h->cluster == outer->cluster && h->sender == outer->sender &&
	       h->protocol == outer->protocol && h->proof == outer->proof &&
	       h->version == outer->version;
}
