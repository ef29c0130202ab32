/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Making, holding and journaling batches. Of each position in a lane's window a replica holds the
 * first batch that comes, and beside it only the one that is committed. See lanes.h. One core.
 *
 * In the journal a held batch is a LANES_BATCH, and a committed rival has the type LANES_FETCH.
 */
#include "protocols/bft/lanes/inner.h"
#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"
#include "protocols/common/timers.h"

enum {
	DRAFT_TICKS = 2,
	EAGER_MAX = 2, /* unordered batches, from which --adaptive lets the next one fill */
};

/* ---- Cells --------------------------------------------------------------------------------- */

/* The testbed's one copy for all replicas, or NULL. Only a batch with a time is ever changed. */
static struct message_header *
batch_share(struct lanes *l, const struct message_header *h, const uint8_t *body)
{
	const struct sharing *sharing = l->me->config.sharing;
	if (sharing == NULL || batch_has_time(body + LANES_BATCH_AT, payload_size(h)))
		return NULL;
	/* Equal pointers in a place must mean one reference. */
	const struct lanes_place *p = place_at(l, &l->of[h->sender], h->seq);
	if (p->held != NULL || p->chosen != NULL)
		return NULL;
	const struct sharing_parts parts = {h, body, sizeof(*h), h->size - (uint32_t)sizeof(*h)};
	const union {
		const uint8_t *bytes;
		struct message_header *batch;
	} copy = {sharing->take(sharing->host, &parts)};
	return copy.batch;
}

static struct message_header *
batch_store(struct lanes *l, const struct message *m)
{
	check(l->cells_used < l->cells_count);
	check(m->header->size <= l->cell_size);
	struct message_header header = *m->header;
	header.type = l->type + LANES_BATCH;
	struct message_header *batch = batch_share(l, &header, m->body);
	if (batch == NULL) {
		batch = (void *)(l->cells + (size_t)l->unused[l->cells_used++] * l->cell_size);
		cell_store_message(
		    NULL, batch, &(struct message){.header = &header, .body = m->body});
	}
	const struct carrier by = {.position = batch->seq, .author = batch->sender};
	intake_carry(&l->intake, by, payload_of(batch), payload_size(batch));
	l->timed |= batch_has_time(payload_of(batch), payload_size(batch));
	return batch;
}

void
lanes_batch_free(struct lanes *l, const struct message_header *batch)
{
	if (batch == NULL)
		return;
	const struct sharing *sharing = l->me->config.sharing;
	if ((uintptr_t)batch - (uintptr_t)l->cells >= (size_t)l->cells_count * l->cell_size) {
		sharing->release(sharing->host, (const uint8_t *)batch);
		return;
	}
	check(l->cells_used > 0);
	l->unused[--l->cells_used] = (uint32_t)(((const uint8_t *)batch - l->cells) / l->cell_size);
}

static void
held_drop(struct lanes *l, struct lanes_place *p)
{
	if (p->held != p->chosen)
		lanes_batch_free(l, p->held);
	p->held = NULL;
}

void
lanes_unchoose(struct lanes *l, struct data_lane *lane)
{
	for (struct lanes_place *p = lane->places; p < lane->places + l->window; p++) {
		if (p->chosen != p->held)
			lanes_batch_free(l, p->chosen);
		p->chosen = NULL;
	}
	lane->tip.position = lane->needed.position = 0;
	l->missing &= ~replica_bit(lane->author);
}

/* ---- The chain that is held ---------------------------------------------------------------- */

/* No cut needs anything below the cursor, so the first batch above it may have any parent. */
static bool
extends_head(const struct data_lane *lane, const uint8_t *parent32)
{
	return lane->head == lane->cursor || digest_equal(parent32, lane->head32) ||
	       !RULE(LANES_UNLINKED);
}

/* A replica votes once per position, and only after it has voted for the parent (section 5.1). */
static void
head_advance(struct lanes *l, struct data_lane *lane)
{
	while (l->begun && is_in_window(l, lane, lane->head + 1)) {
		struct lanes_place *p = place_at(l, lane, lane->head + 1);
		if (p->held != NULL && !extends_head(lane, parent_of(p->held)))
			held_drop(l, p);
		if (p->held == NULL)
			break;
		lane->head++;
		lane->flowing |= p->want.tries == 0;
		memcpy(lane->head32, p->held->digest, sizeof(lane->head32));
		lanes_on_head(l, lane);
	}
	lanes_refresh(l, lane);
}

/* A liar can make any slow batch look forked, so each reset gives the next batch more time. */
static void
patience_adapt(struct lanes *l, const struct data_lane *own, uint64_t position)
{
	const struct pool *pool = &l->intake.requests->pool;
	uint64_t waited_ns =
	    pool->first != 0 ? l->me->now_ns - pool->cells[pool->first - 1].arrived_ns : 0;
	/* A quick batch says nothing about an older request that still waits. */
	bool served = waited_ns <= l->me->config.view_timeout_ns;
	if (era_after(position) != era_after(own->cursor))
		l->doublings += l->doublings < BACKOFF_DOUBLINGS_MAX;
	else if (served && own->stuck_ticks <= LANES_TICKS)
		l->doublings -= l->doublings > 0;
}

void
lanes_cursor_move(struct lanes *l, struct data_lane *lane, const struct lanes_tip *to)
{
	uint64_t last = min_u64(to->position, lane->cursor + l->window);
	for (uint64_t position = lane->cursor + 1; position <= last; position++) {
		struct lanes_place *p = place_at(l, lane, position);
		check(p->chosen == NULL);
		held_drop(l, p);
		*p = (struct lanes_place){0};
	}
	if (l->begun && lane->author == l->me->config.self)
		patience_adapt(l, lane, to->position);
	if (era_after(to->position) != era_after(lane->cursor)) {
		lane->resetters = 0;
		l->unshown &= ~replica_bit(lane->author);
	}
	if (to->position >= lane->head) {
		lane->head = to->position;
		lane->dissenters = 0;
		memcpy(lane->head32, to->digest32, sizeof(lane->head32));
	}
	lane->cursor = to->position;
	lane->proven = max_u64(lane->proven, lane->cursor);
	lane->committed = max_u64(lane->committed, lane->cursor);
	lane->proposed = max_u64(lane->proposed, lane->cursor);
	lane->stuck_ticks = 0;
	head_advance(l, lane);
}

/* ---- Batches that arrive ------------------------------------------------------------------- */

static bool
is_admissible(const struct lanes *l, const struct message *m)
{
	const struct message_header *h = m->header;
	return h->sender < l->n && h->proof == PROOF_SIGNATURE && m->body_size >= LANES_BATCH_AT &&
	       m->body_size - LANES_BATCH_AT <= l->me->config.batch_size_max &&
	       is_in_window(l, &l->of[h->sender], h->seq);
}

static bool
may_hold(const struct lanes *l, const struct message *m)
{
	const struct data_lane *lane = &l->of[m->header->sender];
	return place_at(l, lane, m->header->seq)->held == NULL &&
	       (m->header->seq != lane->head + 1 || extends_head(lane, m->body));
}

static bool
is_needed(const struct lanes *l, const struct message_header *h)
{
	const struct lanes_tip *needed = &l->of[h->sender].needed;
	return h->seq == needed->position && digest_equal(h->digest, needed->digest32);
}

bool
lanes_screen_batch(const struct lanes *l, const struct message *m, struct claims *claims)
{
	if (!is_admissible(l, m) || !(may_hold(l, m) || is_needed(l, m->header)))
		return lanes_wish_is_new(l, m);
	const uint8_t *payload = m->body + LANES_BATCH_AT;
	uint32_t size = m->body_size - LANES_BATCH_AT;
	if (batch_has_time(payload, size) && batch_time(payload, size)->us != LANES_TIME_BLANK)
		return false;
	return m->own || intake_screen(l->intake.requests, m, LANES_BATCH_AT, claims);
}

static void
batch_keep(const struct lanes *l, const struct message_header *batch, bool held, struct outbox *out)
{
	if (batch == NULL || (batch->sender != l->me->config.self && !RULE(LANES_UNSAVED)))
		return;
	struct message_header header = *batch;
	header.type = (uint8_t)(l->type + (held ? LANES_BATCH : LANES_FETCH));
	outbox_keep_lazily(out, &header, parent_of(batch));
}

void
lanes_on_batch(struct lanes *l, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct data_lane *lane = &l->of[h->sender];
	if (lanes_wish_is_new(l, m))
		lanes_on_wish(l, m);
	if (m->own && m->body_size > 0)
		l->draft_ticks = 0;
	if (!is_admissible(l, m) || !(may_hold(l, m) || is_needed(l, h)))
		return;
	bool held = may_hold(l, m);
	struct lanes_place *p = place_at(l, lane, h->seq);
	struct message_header *batch = batch_store(l, m);
	*(held ? &p->held : &p->chosen) = batch;
	batch_keep(l, batch, held, out);
	l->batches_unsaved = true;
	l->figures.forks += !held;
	/* An answer takes a round trip. What comes much sooner was on its way already. */
	lane->dark = p->want.tries > 1 ||
		     (p->want.tries == 1 &&
			 l->me->now_ns - p->want.asked_ns >= l->me->config.round_trip_ns / 2);
	/* It leaves when it is on disk, or a power cut would fork the lane. */
	if (m->own && l->n > 1) {
		lanes_save(l, out);
		outbox_relay(out, outbox_send(out, member_others(l->me)), batch);
	}
	lanes_choose(l, lane);
	head_advance(l, lane);
}

/* ---- The own lane -------------------------------------------------------------------------- */

/*
 * A quarter of the window is left for peers whose cursor lags. Another is for full batches, so that
 * a backlog travels while consensus stands still.
 */
uint64_t
lanes_batch_deadline(const struct lanes *l)
{
	const struct data_lane *own = &l->of[l->me->config.self];
	const struct requests *q = l->intake.requests;
	uint64_t unordered = own->head - own->cursor;
	if (l->paused || l->draft_ticks != 0 || l->checkpoints->moving ||
	    set_has(own->resetters, own->author) ||
	    unordered >= l->window * (requests_are_plenty(q) ? 3 : 2) / 4)
		return TIME_NEVER;
	return batcher_deadline(
	    q, own->head == own->proven && unordered < EAGER_MAX ? 0 : TIME_NEVER);
}

/* It goes to this replica first, and comes back with its digest and signature. */
void
lanes_batch_make(struct lanes *l, struct outbox *out)
{
	const struct data_lane *own = &l->of[l->me->config.self];
	struct requests *q = l->intake.requests;
	uint32_t size;
	uint32_t count = requests_measure(q, &size);
	const struct draft draft = {.type = l->type + LANES_BATCH,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = LANES_BATCH_AT + size,
	    .seq = own->head + 1};
	uint8_t *body = member_send(l->me, replica_bit(own->author), &draft, out);
	memcpy(body, own->head32, LANES_BATCH_AT);
	requests_write(q, body + LANES_BATCH_AT, count);
	if (q->timed)
		((struct batch_time *)(void *)(body + LANES_BATCH_AT))->us = LANES_TIME_BLANK;
	outlines_send(l->me, LANES_BATCH_AT, out);
	l->draft_ticks = DRAFT_TICKS;
	l->figures.batches++;
}

/* ---- The journal --------------------------------------------------------------------------- */

void
lanes_save(struct lanes *l, struct outbox *out)
{
	member_keep(l->me, &(struct word){.type = l->type + LANES_HAVE}, &(struct kept){0}, out);
	l->batches_unsaved = l->order_unsaved = false;
}

/* The log in its order, so that replay moves the cursors; then windows; then rivals, from the top.
 */
bool
lanes_restate(const struct lanes *l, uint64_t part, struct outbox *out)
{
	uint64_t places = (uint64_t)l->n * l->window;
	if (part < l->end.seq - l->base.seq) {
		batch_keep(l, entry_at(l, l->base.seq + 1 + part)->batch, true, out);
		return true;
	}
	part -= l->end.seq - l->base.seq;
	const struct data_lane *lane = &l->of[part / l->window % l->n];
	const struct lanes_place *p =
	    place_at(l, lane, lane->cursor + l->window - part % l->window);
	if (part < places)
		batch_keep(l, p->held, true, out);
	else if (p->chosen != p->held)
		batch_keep(l, p->chosen, false, out);
	return part + 1 < 2 * places;
}

/* A batch that got a vote is the last one held at its position. So heads wait for lanes_begin(). */
void
lanes_replay(struct lanes *l, const struct message *m)
{
	if (!is_admissible(l, m) || !intake_record_fits(l->intake.requests, m, LANES_BATCH_AT))
		return;
	struct data_lane *lane = &l->of[m->header->sender];
	struct lanes_place *p = place_at(l, lane, m->header->seq);
	if (m->header->type == l->type + LANES_BATCH) {
		held_drop(l, p);
		p->held = batch_store(l, m);
	} else if (is_needed(l, m->header)) {
		p->chosen = batch_store(l, m);
	}
	lanes_choose(l, lane);
}

void
lanes_begin(struct lanes *l)
{
	l->begun = true;
	for (uint32_t i = 0; i < l->n; i++)
		head_advance(l, &l->of[i]);
}
