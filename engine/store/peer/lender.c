/* SPDX-License-Identifier: Apache-2.0 */
/* See lender.h and lender_jobs.h. */
#include <string.h>

#include "engine/base/check.h"
#include "engine/store/peer/lender_jobs.h"

enum { PORTION_BLOCKS = 16 };

/* ---- The service's side ------------------------------------------------------------ */

uint32_t
peer_lender_busy(const struct peer_lender *l)
{
	uint32_t ended = atomic_load(&l->ended);
	return ended | atomic_load(&l->asked);
}

void
peer_lender_ask(
    struct peer_lender *l, uint32_t session, const struct peer_frame *frame, uint64_t now_ms)
{
	struct lender_job *job = &l->jobs[session];
	check((peer_lender_busy(l) >> session & 1) == 0);
	job->type = frame->type;
	job->now_ms = now_ms;
	if (frame->type == PEER_SEARCH) {
		memcpy(&job->search, frame->body, sizeof(job->search));
	} else {
		check(frame->type == PEER_FETCH);
		memcpy(&job->fetch, frame->body, frame->size);
		job->count = (frame->size - DIGEST_SIZE) / (uint32_t)sizeof(struct state_block);
		job->copied = 0;
	}
	atomic_fetch_or(&l->asked, 1u << session);
}

struct peer_frame
peer_lender_answer(const struct peer_lender *l, uint32_t session)
{
	const struct lender_job *job = &l->jobs[session];
	if (job->type == PEER_SEARCH)
		return (struct peer_frame){
		    PEER_OFFER, sizeof(job->offer), (const uint8_t *)&job->offer};
	return (struct peer_frame){PEER_BLOCKS, job->count * STATE_PAGE_SIZE, job->bytes};
}

void
peer_lender_end(struct peer_lender *l, uint32_t session)
{
	atomic_fetch_or(&l->ended, 1u << session);
}

/* ---- Holds ------------------------------------------------------------------------- */

static bool
root_equal(const uint8_t *a, const uint8_t *b)
{
	return memcmp(a, b, DIGEST_SIZE) == 0;
}

/* The number of sessions that hold the root. */
static uint32_t
holders_count(const struct peer_lender *l, const uint8_t *root32)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < LENDER_SESSIONS_MAX; i++)
		count += l->holds[i].held && root_equal(l->holds[i].root32, root32);
	return count;
}

/* Whether a further root may be held, if need be in place of the one that was held longest. */
static bool
room_make(struct peer_lender *l, uint64_t now_ms)
{
	const struct lender_hold *oldest = NULL;
	const uint8_t *roots[LENDER_SESSIONS_MAX];
	uint32_t count = 0;
	for (const struct lender_hold *h = l->holds; h < l->holds + LENDER_SESSIONS_MAX; h++) {
		uint32_t i = 0;
		if (!h->held)
			continue;
		while (i < count && !root_equal(roots[i], h->root32))
			i++;
		roots[i] = h->root32;
		count += i == count;
		if (oldest == NULL || h->since_ms < oldest->since_ms)
			oldest = h;
	}
	if (count < STATE_LENT_MAX || oldest == NULL)
		return true;
	if (now_ms < oldest->since_ms + LENDER_TENURE_MS)
		return false;
	for (uint32_t i = 0; i < LENDER_SESSIONS_MAX; i++)
		l->holds[i].held &= !root_equal(l->holds[i].root32, oldest->root32);
	return true;
}

static void
hold_drop(struct peer_lender *l, struct lender_hold *h)
{
	l->changed |= h->held;
	h->held = false;
	h->chosen = false;
}

/* Without room the checkpoint is still served, for as long as the replica keeps it anyway. */
static void
hold_take(struct peer_lender *l, struct lender_hold *h, const uint8_t *root32, uint64_t now_ms)
{
	if (h->held && root_equal(h->root32, root32))
		return;
	hold_drop(l, h);
	h->held = holders_count(l, root32) > 0 || room_make(l, now_ms);
	h->chosen = true;
	h->since_ms = now_ms;
	memcpy(h->root32, root32, DIGEST_SIZE);
	l->changed |= h->held;
}

static void
holds_apply(struct peer_lender *l, struct state *state)
{
	for (uint32_t i = 0; i < state->undo.marks_count; i++) {
		struct undo_mark *mark = undo_mark_at(&state->undo, i);
		mark->lent = mark->checkpoint && holders_count(l, mark->root32) > 0;
	}
	l->changed = false;
}

/* ---- Checkpoints ------------------------------------------------------------------- */

/* Blocks are read by position, so a later checkpoint of the same position hides this one. */
static const struct undo_mark *
checkpoint_by_root(const struct state *state, const uint8_t *root32)
{
	uint8_t read32[DIGEST_SIZE];
	for (uint32_t i = 0; i < state->undo.marks_count; i++) {
		const struct undo_mark *mark = undo_mark_at(&state->undo, i);
		if (mark->checkpoint && root_equal(mark->root32, root32) &&
		    state_root(state, mark->seq, read32) && root_equal(read32, root32))
			return mark;
	}
	return NULL;
}

static const struct undo_mark *
checkpoint_newest(const struct state *state, uint64_t position_max)
{
	for (uint32_t i = state->undo.marks_count; i-- > 0;) {
		const struct undo_mark *mark = undo_mark_at(&state->undo, i);
		if (mark->checkpoint && mark->seq <= position_max)
			return mark;
	}
	return NULL;
}

static const struct undo_mark *
checkpoint_first(const struct state *state, uint64_t position_min)
{
	const struct undo_mark *first = NULL;
	for (uint32_t i = state->undo.marks_count; i-- > 0;) {
		const struct undo_mark *mark = undo_mark_at(&state->undo, i);
		if (mark->seq < position_min)
			break;
		if (mark->checkpoint)
			first = mark;
	}
	return first;
}

/* The session table is part of the checkpoint, and has each slot's last timestamp. */
static bool
checkpoint_includes(const struct executor *e, uint64_t position, const struct peer_barrier *barrier)
{
	uint64_t timestamp;
	const void *field = &e->header->time_us;
	if (barrier->slot < e->session.slots_count)
		field = &session_entry(&e->session, (uint32_t)barrier->slot)->timestamp;
	else if (barrier->slot != PEER_SLOT_TIME)
		return false;
	uint64_t offset = (uint64_t)((const uint8_t *)field - e->state.base);
	const struct state_block page = {0, (uint32_t)(offset / STATE_PAGE_SIZE)};
	const uint8_t *bytes = state_block_at(&e->state, position, &page);
	check(bytes != NULL);
	memcpy(&timestamp, bytes + offset % STATE_PAGE_SIZE, sizeof(timestamp));
	return timestamp >= barrier->timestamp;
}

static struct peer_layout
layout_of(const struct executor_options *o)
{
	struct peer_layout layout = {
	    .memory_size = o->app_options.memory_size,
	    .hash_seed = o->app_options.hash_seed,
	    .ring_size = o->sessions.ring_size,
	    .slots_count = o->sessions.slots_count,
	    .client_slots = o->app_options.client_slots,
	    .reply_size = o->app_options.reply_size,
	    .result_size_max = o->result_size_max,
	    .cell_size = o->sessions.cell_size,
	};
	memcpy(layout.app, o->app->name, strnlen(o->app->name, sizeof(layout.app) - 1));
	return layout;
}

/* ---- Jobs -------------------------------------------------------------------------- */

/* A checkpoint is caught before it is final, since a busy replica releases it soon after. */
static void
watch(struct peer_lender *l, uint32_t session, const struct state *state)
{
	struct lender_hold *h = &l->holds[session];
	const struct undo_mark *mark = checkpoint_first(state, h->search.position_min);
	if (mark == NULL)
		return;
	hold_take(l, h, mark->root32, h->since_ms);
	l->watching &= ~(1u << session);
}

/*
 * A backup, which has a barrier, must not contain what is later revoked. A member only saves its
 * protocol a part of a transfer, and the quorum may need it before anything else becomes final.
 */
static uint64_t
offered_max(const struct peer_view *view, const struct peer_search *search)
{
	bool member = search->barrier.timestamp == 0;
	return member && view->stable > view->final ? view->stable : view->final;
}

/* The session's checkpoint in this round, which may not be final yet; or NULL. */
static const struct undo_mark *
search_choose(struct peer_lender *l, uint32_t session, const struct peer_view *view)
{
	const struct state *state = &view->executor->state;
	const struct lender_job *job = &l->jobs[session];
	struct lender_hold *h = &l->holds[session];
	bool same = h->chosen && memcmp(&h->search, &job->search, sizeof(h->search)) == 0;
	const struct undo_mark *mark = same ? checkpoint_by_root(state, h->root32) : NULL;
	if (mark != NULL)
		return mark;
	hold_drop(l, h);
	h->search = job->search;
	h->since_ms = job->now_ms;
	l->watching &= ~(1u << session);
	if (h->search.position_min != 0) {
		l->watching |= 1u << session;
		return NULL;
	}
	mark = checkpoint_newest(state, offered_max(view, &h->search));
	if (mark == NULL || !checkpoint_includes(view->executor, mark->seq, &h->search.barrier))
		return NULL;
	hold_take(l, h, mark->root32, job->now_ms);
	return mark;
}

static void
search_answer(struct peer_lender *l, uint32_t session, const struct peer_view *view)
{
	struct lender_job *job = &l->jobs[session];
	job->offer = (struct peer_offer){.round = job->search.round};
	if (view->executor == NULL)
		return;
	job->offer.executed = executor_position(view->executor);
	const struct undo_mark *mark = search_choose(l, session, view);
	if (mark == NULL || mark->seq > offered_max(view, &job->search) ||
	    !checkpoint_includes(view->executor, mark->seq, &job->search.barrier))
		return;
	job->offer.checkpoint.position = mark->seq;
	job->offer.checkpoint.layout = layout_of(view->options);
	memcpy(job->offer.checkpoint.root32, mark->root32, DIGEST_SIZE);
}

/* True: the answer is ready. */
static bool
fetch_continue(struct peer_lender *l, uint32_t session, const struct peer_view *view)
{
	struct lender_job *job = &l->jobs[session];
	const struct state *state = view->executor != NULL ? &view->executor->state : NULL;
	const struct undo_mark *mark =
	    state != NULL ? checkpoint_by_root(state, job->fetch.root32) : NULL;
	l->watching &= ~(1u << session);
	if (mark == NULL) {
		hold_drop(l, &l->holds[session]);
		job->count = 0;
		return true;
	}
	l->holds[session].search.round = 0;
	hold_take(l, &l->holds[session], mark->root32, job->now_ms);
	for (uint32_t i = 0; i < PORTION_BLOCKS && job->copied < job->count; i++) {
		const uint8_t *bytes =
		    state_block_at(state, mark->seq, &job->fetch.blocks[job->copied]);
		if (bytes == NULL)
			job->count = 0;
		else
			memcpy(job->bytes + (size_t)job->copied++ * STATE_PAGE_SIZE, bytes,
			    STATE_PAGE_SIZE);
	}
	return job->copied >= job->count;
}

static void
sessions_end(struct peer_lender *l, uint32_t ended)
{
	for (uint32_t bits = ended; bits != 0; bits &= bits - 1)
		hold_drop(l, &l->holds[__builtin_ctz(bits)]);
	l->watching &= ~ended;
	atomic_fetch_and(&l->asked, ~ended);
	atomic_fetch_and(&l->ended, ~ended);
}

/* Sessions take turns. */
static void
job_serve(struct peer_lender *l, uint32_t asked, const struct peer_view *view)
{
	do
		l->turn = (l->turn + 1) % LENDER_SESSIONS_MAX;
	while ((asked >> l->turn & 1) == 0);
	if (l->jobs[l->turn].type == PEER_SEARCH)
		search_answer(l, l->turn, view);
	else if (!fetch_continue(l, l->turn, view))
		return;
	atomic_fetch_and(&l->asked, ~(1u << l->turn));
}

bool
peer_lender_due(const struct peer_lender *l)
{
	return (peer_lender_busy(l) | l->watching) != 0 || l->changed;
}

uint32_t
peer_lender_poll(struct peer_lender *l, const struct peer_view *view)
{
	uint32_t ended = atomic_load(&l->ended);
	if (ended != 0)
		sessions_end(l, ended);
	uint32_t asked = atomic_load(&l->asked);
	if (asked != 0)
		job_serve(l, asked, view);
	if (view->executor != NULL) {
		for (uint32_t bits = l->watching; bits != 0; bits &= bits - 1)
			watch(l, (uint32_t)__builtin_ctz(bits), &view->executor->state);
		if (l->changed)
			holds_apply(l, &view->executor->state);
	}
	return (asked | ended) != 0;
}
