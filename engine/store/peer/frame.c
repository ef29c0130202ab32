/* SPDX-License-Identifier: Apache-2.0 */
/* See frame.h. */
#include "engine/store/peer/frame.h"

#include <string.h>

#include "engine/base/check.h"

struct head {
	uint8_t magic[3]; /* the last byte is the protocol's version */
	uint8_t type;
	uint32_t size; /* of the body, without the tag */
};
static_assert(sizeof(struct head) == PEER_HEAD_SIZE, "no padding");

static const uint8_t magic[3] = {'o', 'p', 1};
static const char prologue[] = "oskr peer 1";

static bool
is_encrypted(uint32_t type)
{
	return type >= PEER_SEARCH;
}

static bool
head_valid(const struct head *h)
{
	const uint32_t block_size = sizeof(struct state_block);
	if (memcmp(h->magic, magic, sizeof(magic)) != 0)
		return false;
	switch (h->type) {
	case PEER_STATEMENT:
		return h->size >= 1 && h->size <= PEER_STATEMENT_SIZE_MAX;
	case PEER_HELLO:
		return h->size == PEER_HELLO_SIZE;
	case PEER_WELCOME:
		return h->size == NOISE_MESSAGE_SIZE;
	case PEER_REFUSAL:
		return h->size == 0;
	case PEER_SEARCH:
		return h->size == sizeof(struct peer_search);
	case PEER_OFFER:
		return h->size == sizeof(struct peer_offer);
	case PEER_FETCH:
		return h->size > DIGEST_SIZE && h->size <= sizeof(struct peer_fetch) &&
		       h->size % block_size == 0;
	case PEER_BLOCKS:
		return h->size <= PEER_FETCH_MAX * STATE_PAGE_SIZE &&
		       h->size % STATE_PAGE_SIZE == 0;
	default:
		return false;
	}
}

static uint32_t
frame_size(const struct head *h)
{
	return PEER_HEAD_SIZE + h->size + (is_encrypted(h->type) ? GCM_TAG_SIZE : 0);
}

void
peer_frames_reset(struct peer_frames *f)
{
	crypto_erase(f, offsetof(struct peer_frames, in));
}

enum peer_peek
peer_frames_peek(struct peer_frames *f, struct peer_frame *frame)
{
	uint8_t *at = f->in + f->in_first;
	struct head h;
	if (f->in_end - f->in_first < sizeof(h))
		return PEER_PARTIAL;
	memcpy(&h, at, sizeof(h));
	if (!head_valid(&h) || is_encrypted(h.type) != (f->gcm != NULL))
		return PEER_BROKEN;
	if (f->in_end - f->in_first < frame_size(&h))
		return PEER_PARTIAL;
	if (f->gcm != NULL && !f->opened) {
		const struct gcm_job job = {
		    f->received, at, at + sizeof(h), at + sizeof(h), sizeof(h), h.size};
		if (!gcm_decrypt(f->gcm, &f->receive_key, &job))
			return PEER_BROKEN;
		f->received++;
		f->opened = true;
	}
	*frame = (struct peer_frame){(enum peer_type)h.type, h.size, at + sizeof(h)};
	return PEER_WHOLE;
}

void
peer_frames_pop(struct peer_frames *f)
{
	struct head h;
	memcpy(&h, f->in + f->in_first, sizeof(h));
	f->in_first += frame_size(&h);
	f->opened = false;
	check(f->in_first <= f->in_end);
}

uint32_t
peer_frames_make_room(struct peer_frames *f)
{
	if (f->in_first > 0)
		memmove(f->in, f->in + f->in_first, f->in_end - f->in_first);
	f->in_end -= f->in_first;
	f->in_first = 0;
	return (uint32_t)sizeof(f->in) - f->in_end;
}

bool
peer_frames_fit(const struct peer_frames *f, uint32_t size)
{
	return f->out_end - f->out_first + PEER_HEAD_SIZE + size + GCM_TAG_SIZE <= sizeof(f->out);
}

bool
peer_frames_push(struct peer_frames *f, const struct peer_frame *frame)
{
	const struct head h = {{magic[0], magic[1], magic[2]}, (uint8_t)frame->type, frame->size};
	check(head_valid(&h));
	check(is_encrypted(h.type) == (f->gcm != NULL));
	if (!peer_frames_fit(f, h.size))
		return false;
	if (f->out_first == f->out_end || f->out_end + frame_size(&h) > sizeof(f->out)) {
		memmove(f->out, f->out + f->out_first, f->out_end - f->out_first);
		f->out_end -= f->out_first;
		f->out_first = 0;
	}
	uint8_t *at = f->out + f->out_end;
	memcpy(at, &h, sizeof(h));
	if (f->gcm != NULL)
		gcm_encrypt(f->gcm, &f->send_key,
		    &(struct gcm_job){
			f->sent++, at, frame->body, at + sizeof(h), sizeof(h), h.size});
	else if (h.size > 0)
		memcpy(at + sizeof(h), frame->body, h.size);
	f->out_end += frame_size(&h);
	return true;
}

void
peer_frames_hello(struct peer_frames *f, struct noise *n, const struct noise_parties *p)
{
	uint8_t body[PEER_HELLO_SIZE];
	n->initiator = true;
	noise_begin(n, p, prologue, sizeof(prologue) - 1);
	memcpy(body, p->own33, CRYPTO_PUBLIC_SIZE);
	noise_write(n, p, body + CRYPTO_PUBLIC_SIZE);
	bool pushed = peer_frames_push(f, &(struct peer_frame){PEER_HELLO, sizeof(body), body});
	check(pushed);
}

static bool
hello_answer(
    struct peer_frames *f, struct noise *n, const struct noise_parties *p, const uint8_t *hello)
{
	uint8_t body[NOISE_MESSAGE_SIZE];
	n->initiator = false;
	noise_begin(n, p, prologue, sizeof(prologue) - 1);
	if (!noise_read(n, p, hello + CRYPTO_PUBLIC_SIZE))
		return false;
	noise_write(n, p, body);
	return peer_frames_push(f, &(struct peer_frame){PEER_WELCOME, sizeof(body), body});
}

bool
peer_frames_accept(struct peer_frames *f, struct noise *n, const struct noise_parties *p,
    const struct peer_frame *frame)
{
	uint8_t keys[2][GCM_KEY_SIZE];
	check(frame->type == PEER_HELLO || frame->type == PEER_WELCOME);
	bool valid = frame->type == PEER_HELLO ? hello_answer(f, n, p, frame->body)
					       : noise_read(n, p, frame->body);
	if (valid) {
		noise_split(n, keys[0], keys[1]);
		gcm_expand(p->gcm, keys[0], &f->send_key);
		gcm_expand(p->gcm, keys[1], &f->receive_key);
		f->gcm = p->gcm;
	}
	crypto_erase(keys, sizeof(keys));
	crypto_erase(n, sizeof(*n));
	return valid;
}
