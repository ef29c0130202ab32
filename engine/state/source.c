/* SPDX-License-Identifier: Apache-2.0 */
/* See source.h. One core. */
#include "engine/state/source.h"
#include "engine/api/batch.h"

#include <string.h>

#define MILLISECOND_NS 1000000ull
/* A peer that is still fetching asks again within a timeout and a rest. */
#define HOLD_NS (3000 * MILLISECOND_NS)

enum { PEER_NONE = TRANSFER_PEERS_MAX };

/* ---- holding checkpoints for peers ------------------------------------- */

static void
hold_update(struct transfer *t, uint64_t position)
{
	bool held = false;
	for (uint32_t i = 0; i < t->stamp.replicas_count; i++)
		held |= t->serves[i].held == position || t->serves[i].offered == position;
	if (position != 0)
		state_hold(t->state, position, held);
}

static void
hold_end(struct transfer *t, uint32_t peer)
{
	uint64_t position = t->serves[peer].held;
	t->serves[peer].held = 0;
	t->holders &= ~replica_bit(peer);
	hold_update(t, position);
}

void
transfer_hold(struct transfer *t, uint32_t peer, uint64_t position)
{
	uint64_t before = t->serves[peer].offered;
	t->serves[peer].offered = position;
	hold_update(t, before);
	hold_update(t, position);
}

/* A peer has one hold. It only moves forward, so a replayed fetch does not displace it. */
static void
hold_renew(struct transfer *t, uint64_t now_ns, uint32_t peer)
{
	struct transfer_serve *serve = &t->serves[peer];
	uint8_t root32[DIGEST_SIZE];
	if (serve->position == 0 || serve->position < serve->held ||
	    !state_root(t->state, serve->position, root32))
		return;
	if (serve->held != 0)
		hold_end(t, peer);
	serve->held = serve->position;
	serve->held_ns = now_ns;
	t->holders |= replica_bit(peer);
	state_hold(t->state, serve->held, true);
}

void
transfer_holds_expire(struct transfer *t, uint64_t now_ns)
{
	for (replica_set left = t->holders; left != 0; left &= left - 1) {
		uint32_t peer = set_first(left);
		if (now_ns - t->serves[peer].held_ns > HOLD_NS)
			hold_end(t, peer);
	}
}

/* ---- fetches that wait -------------------------------------------------- */

/* Where transfers are not persistent, all peers share one held checkpoint. */
static bool
hold_is_free(const struct transfer *t, uint32_t peer)
{
	for (replica_set left = t->holders & ~replica_bit(peer); left != 0; left &= left - 1) {
		if (t->serves[set_first(left)].held != t->serves[peer].position)
			return false;
	}
	return true;
}

static void
serve_begin(struct transfer *t, uint64_t now_ns, const struct transfer_fetch *fetch)
{
	struct transfer_serve *serve = &t->serves[fetch->peer];
	if (serve->next < serve->count)
		t->counters.displaced++;
	else
		t->serves_count++;
	serve->number = fetch->number;
	serve->position = fetch->position;
	serve->next = 0;
	serve->count = fetch->count;
	memcpy(serve->blocks, fetch->blocks, fetch->count * sizeof(*fetch->blocks));
	bool pipelined = (fetch->number & TRANSFER_PIPELINED) != 0;
	if (t->stay.patience_ns != 0 || (pipelined && hold_is_free(t, fetch->peer)))
		hold_renew(t, now_ns, fetch->peer);
}

/* A fetch that finds no place is dropped: to its pipeline that is a sign of congestion. */
static void
queue_add(struct transfer *t, const struct transfer_fetch *fetch)
{
	struct transfer_serve *serve = &t->serves[fetch->peer];
	if (serve->queued == TRANSFER_PEER_QUEUED_MAX || t->queued_count == TRANSFER_QUEUED_MAX) {
		t->counters.displaced++;
		return;
	}
	serve->queued++;
	t->queued[t->queued_count++] = *fetch;
}

/* Begins to serve the peer's waiting fetch that has the lowest number. */
static void
queue_advance(struct transfer *t, uint64_t now_ns, uint32_t peer)
{
	struct transfer_fetch *first = NULL;
	for (struct transfer_fetch *q = t->queued; q < t->queued + t->queued_count; q++) {
		if (q->peer == peer && (first == NULL || q->number < first->number))
			first = q;
	}
	check(first != NULL);
	serve_begin(t, now_ns, first);
	t->serves[peer].queued--;
	*first = t->queued[--t->queued_count];
}

/*
 * A replay would displace the peer's real fetch, and use up its share. But an old number may also
 * come from an earlier release or a clock that was set back, so it is served if no new ones come.
 */
static bool
fetch_admit(const struct transfer *t, struct transfer_serve *serve, uint64_t now_ns, uint64_t field)
{
	uint64_t number = field & ~(TRANSFER_PIPELINED | TRANSFER_ADDRESS_MASK);
	struct replay_clock clock = {t->number_min, BATCH_TIME_AHEAD_US / TRANSFER_NUMBER_US};
	struct replay_window *w = &serve->windows[(field & TRANSFER_PIPELINED) != 0];
	if (number < TRANSFER_DATED_MIN || !replay_is_new(w, clock, number))
		return now_ns >= serve->replays_ns;
	serve->replays_ns = now_ns + HOLD_NS;
	return true;
}

void
source_take(struct transfer *t, uint64_t now_ns, const struct message *m)
{
	struct transfer_serve *serve = &t->serves[m->header->sender];
	struct transfer_fetch fetch = {
	    .number = m->header->view,
	    .position = m->header->seq,
	    .peer = m->header->sender,
	    .count = m->body_size / (uint32_t)sizeof(struct state_block),
	};
	check(m->body_size <= sizeof(fetch.blocks));
	memcpy(fetch.blocks, m->body, m->body_size);
	t->counters.fetched++;
	if (!fetch_admit(t, serve, now_ns, fetch.number))
		return;
	if (serve->next < serve->count && (fetch.number & TRANSFER_PIPELINED) != 0)
		queue_add(t, &fetch);
	else
		serve_begin(t, now_ns, &fetch);
}

/* ---- serving ----------------------------------------------------------- */

/* Blocks that may be served to the peer in this millisecond. */
static uint32_t
serve_budget(const struct transfer *t, const struct transfer_serve *serve, uint64_t now_ns)
{
	uint64_t now_ms = now_ns / MILLISECOND_NS;
	uint32_t peer = serve->window_ms == now_ms ? serve->window_blocks : 0;
	uint32_t total = t->window_ms == now_ms ? t->window_blocks : 0;
	if (peer >= TRANSFER_PEER_BLOCKS_PER_MS || total >= TRANSFER_TOTAL_BLOCKS_PER_MS)
		return 0;
	uint32_t left = TRANSFER_PEER_BLOCKS_PER_MS - peer;
	uint32_t left_total = TRANSFER_TOTAL_BLOCKS_PER_MS - total;
	return left < left_total ? left : left_total;
}

/* A message without blocks costs as much as one with. */
static void
serve_account(
    struct transfer *t, struct transfer_serve *serve, uint64_t now_ns, uint32_t blocks_count)
{
	uint64_t now_ms = now_ns / MILLISECOND_NS;
	if (serve->window_ms != now_ms)
		serve->window_blocks = 0;
	if (t->window_ms != now_ms)
		t->window_blocks = 0;
	serve->window_ms = now_ms;
	t->window_ms = now_ms;
	serve->window_blocks += blocks_count > 0 ? blocks_count : 1;
	t->window_blocks += blocks_count > 0 ? blocks_count : 1;
}

static uint32_t
serve_pick(const struct transfer *t, uint64_t now_ns)
{
	uint32_t count = t->stamp.replicas_count;
	for (uint32_t i = 0; t->serves_count > 0 && i < count; i++) {
		uint32_t peer = (t->serve_turn + i) % count;
		const struct transfer_serve *serve = &t->serves[peer];
		if (serve->next < serve->count && serve_budget(t, serve, now_ns) > 0)
			return peer;
	}
	return PEER_NONE;
}

/* The blocks of one message: where they go, and where they come from. */
struct collected {
	uint32_t count;
	struct state_block blocks[TRANSFER_FETCH_MAX];
	const uint8_t *bytes[TRANSFER_FETCH_MAX];
};

/* Moves on in the list; blocks that do not exist are left out. */
static void
serve_collect(
    const struct transfer *t, struct transfer_serve *serve, uint32_t capacity, struct collected *c)
{
	while (serve->next < serve->count && c->count < capacity) {
		const struct state_block *block = &serve->blocks[serve->next++];
		const uint8_t *bytes = state_block_at(t->state, serve->position, block);
		if (bytes == NULL)
			continue;
		c->blocks[c->count] = *block;
		c->bytes[c->count++] = bytes;
	}
}

static void
blocks_write(struct transfer *t, uint32_t peer, uint32_t flags, const struct collected *c,
    struct outbox *out)
{
	struct blocks_head head = {.blocks_count = c->count, .flags = flags, .stable = t->stable};
	struct letter letter = {
	    .type = MESSAGE_BLOCKS,
	    .proof = t->proof,
	    .instance = MESSAGE_INSTANCE_NONE,
	    .body_size = (uint32_t)(sizeof(head) + c->count * sizeof(struct blocks_entry)),
	    .view = t->serves[peer].number,
	    .seq = t->serves[peer].position,
	};
	uint8_t *body = outbox_write(out, outbox_send(out, replica_bit(peer)), &t->stamp, &letter);
	memcpy(body, &head, sizeof(head));
	body += sizeof(head);
	for (uint32_t i = 0; i < c->count; i++, body += sizeof(struct blocks_entry)) {
		memcpy(body, &c->blocks[i], sizeof(c->blocks[i]));
		memcpy(body + sizeof(c->blocks[i]), c->bytes[i], STATE_PAGE_SIZE);
	}
	t->counters.served += c->count;
	t->counters.served_bytes += letter.body_size;
}

bool
source_write(struct transfer *t, uint64_t now_ns, struct outbox *out)
{
	struct collected collected;
	uint8_t root32[DIGEST_SIZE];
	uint32_t flags = 0;
	uint32_t peer = serve_pick(t, now_ns);
	if (peer == PEER_NONE)
		return false;
	struct transfer_serve *serve = &t->serves[peer];
	uint32_t capacity = serve_budget(t, serve, now_ns);
	if (capacity > t->blocks_per_message)
		capacity = t->blocks_per_message;
	collected.count = 0;
	if (state_root(t->state, serve->position, root32)) {
		serve_collect(t, serve, capacity, &collected);
	} else {
		serve->next = serve->count;
		flags = BLOCKS_GONE;
		t->counters.served_gone++;
	}
	if (serve->next == serve->count) {
		flags |= BLOCKS_LAST;
		t->serves_count--;
	}
	serve_account(t, serve, now_ns, collected.count);
	t->serve_turn = (uint16_t)((peer + 1) % t->stamp.replicas_count);
	blocks_write(t, peer, flags, &collected, out);
	if (serve->next == serve->count && serve->queued > 0)
		queue_advance(t, now_ns, peer);
	return true;
}

uint64_t
source_deadline(const struct transfer *t, uint64_t now_ns)
{
	if (t->serves_count == 0)
		return TIME_NEVER;
	if (serve_pick(t, now_ns) != PEER_NONE)
		return now_ns;
	return (now_ns / MILLISECOND_NS + 1) * MILLISECOND_NS;
}
