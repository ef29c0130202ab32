/* SPDX-License-Identifier: Apache-2.0 */
/*
 * See mirror.h.
 *
 * A search goes in rounds. First each source names its newest final checkpoint. Busy replicas may
 * name different ones, so the next round asks for the first checkpoint beyond a position that they
 * have yet to reach. If that does not come, because the load has ended, the first kind follows.
 *
 * A fetch goes in passes over the missing blocks. Nobody tracks who owes what: when a pass has
 * ended and blocks stay missing, the next one hands them to sources that are idle.
 */
#include "engine/store/peer/mirror.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/base/check.h"
#include "engine/base/systime.h"
#include "engine/store/peer/link.h"

enum {
	DEPTH = 16,    /* requests that a source may owe: 1 MiB */
	SEARCH_MS = 5, /* between a source's answer and the next question */
	ROUND_MS = 50, /* at first; it doubles with each pair of rounds */
	ROUND_MS_MAX = 3200,
	PASS_MS = 50,	 /* a slow source can delay each level of the tree by this much */
	GONE_MS = 50,	 /* a source without the checkpoint is not asked for so long */
	EAGER_MS = 1000, /* but early in a fetch again at once: it may be about to have it */
	RECALL_MS = 100, /* after a connection has failed */
	ANSWER_MS = 10000,
};

struct request {
	uint64_t task;	/* that it belongs to: answers to earlier ones are ignored */
	uint32_t count; /* of blocks; 0: it is a search */
	struct state_block blocks[PEER_FETCH_MAX];
};

struct source {
	struct peer_link link;
	struct peer_address address;
	struct noise_parties parties;
	struct noise noise;
	const char *trouble;
	bool liar;
	bool gone;
	uint64_t rest_ms;   /* neither called nor asked until then */
	uint64_t answer_ms; /* when what it owes is overdue */
	struct peer_offer offer;
	uint32_t first;
	uint32_t owed;
	struct request requests[DEPTH];
};

struct mirror {
	struct mirror_status status;
	struct gcm gcm;
	struct ecdsa own;
	uint32_t vouchers;
	uint32_t sources_count;
	uint64_t now_ms;
	uint64_t task; /* counts searches and fetches */

	struct peer_search search;
	uint64_t round_ms;
	uint64_t round_end_ms; /* 0: too few have made an offer */
	uint64_t round_position;

	struct state *state;
	uint8_t root32[DIGEST_SIZE];
	uint64_t begun_ms;
	uint64_t cursor;
	uint64_t dry_ms; /* when the pass ended; 0: it has not */
	uint32_t turn;

	struct source sources[MIRROR_SOURCES_MAX];
};

/* ---- Connections ------------------------------------------------------------------- */

static bool
is_keyed(const struct source *s)
{
	return s->link.frames.gcm != NULL;
}

static bool
owes(const struct source *s)
{
	return s->link.open && (s->owed > 0 || !is_keyed(s));
}

static bool
is_active(const struct mirror *m)
{
	return m->status.phase == MIRROR_SEARCHING || m->status.phase == MIRROR_FETCHING;
}

static void
source_fail(const struct mirror *m, struct source *s, const char *trouble)
{
	peer_link_close(&s->link);
	s->trouble = trouble;
	s->owed = 0;
	s->gone = false;
	s->offer = (struct peer_offer){0};
	s->rest_ms = s->liar ? UINT64_MAX : m->now_ms + RECALL_MS;
}

static void
source_call(const struct mirror *m, struct source *s)
{
	if (!peer_noise_draw(&s->noise) || !peer_link_call(&s->link, &s->address)) {
		source_fail(m, s, "Out of memory, descriptors or threads");
		return;
	}
	peer_frames_hello(&s->link.frames, &s->noise, &s->parties);
	s->answer_ms = m->now_ms + ANSWER_MS;
}

static bool
may_ask(const struct mirror *m, const struct source *s)
{
	return is_keyed(s) && m->now_ms >= s->rest_ms && s->owed < DEPTH;
}

/* Returns the request, for the caller to fill in. */
static struct request *
source_ask(const struct mirror *m, struct source *s, const struct peer_frame *frame)
{
	struct request *r = &s->requests[(s->first + s->owed) % DEPTH];
	bool pushed = peer_frames_push(&s->link.frames, frame);
	check(pushed);
	if (s->owed++ == 0)
		s->answer_ms = m->now_ms + ANSWER_MS;
	r->task = m->task;
	r->count = 0;
	return r;
}

/* ---- Searching --------------------------------------------------------------------- */

static bool
has_offer(const struct mirror *m, const struct source *s)
{
	return s->offer.round == m->search.round && s->offer.checkpoint.layout.app[0] != '\0';
}

/* The highest position that enough sources claim to have reached, so that no liar chooses it. */
static uint64_t
position_reached(const struct mirror *m)
{
	uint64_t highest = 0;
	for (uint32_t i = 0; i < m->sources_count; i++) {
		uint64_t position = m->sources[i].offer.executed;
		uint32_t count = 0;
		for (uint32_t k = 0; k < m->sources_count; k++)
			count += m->sources[k].offer.executed >= position;
		if (count >= m->vouchers && position > highest)
			highest = position;
	}
	return highest;
}

static void
round_next(struct mirror *m)
{
	uint64_t position = position_reached(m);
	uint64_t advance = position > m->round_position ? position - m->round_position : 0;
	bool ahead = m->search.position_min == 0 && advance > 0;
	if (m->search.position_min != 0 && m->round_ms < ROUND_MS_MAX)
		m->round_ms *= 2;
	m->search.round++;
	m->search.position_min = ahead ? position + advance / 2 + 1 : 0;
	m->round_end_ms = ahead ? m->now_ms + 2 * m->round_ms : 0;
}

static void
offer_take(struct mirror *m, struct source *s, const struct peer_frame *frame)
{
	uint32_t offers = 0;
	uint32_t equal = 0;
	memcpy(&s->offer, frame->body, sizeof(s->offer));
	s->rest_ms = m->now_ms + SEARCH_MS;
	if (!has_offer(m, s))
		return;
	for (const struct source *o = m->sources; o < m->sources + m->sources_count; o++) {
		offers += has_offer(m, o);
		equal += has_offer(m, o) && memcmp(&o->offer.checkpoint, &s->offer.checkpoint,
						sizeof(s->offer.checkpoint)) == 0;
	}
	if (equal >= m->vouchers) {
		m->status.checkpoint = s->offer.checkpoint;
		m->status.phase = MIRROR_FOUND;
	} else if (offers >= m->vouchers && m->round_end_ms == 0) {
		m->round_end_ms = m->now_ms + m->round_ms;
		m->round_position = position_reached(m);
	}
}

static void
search_advance(struct mirror *m)
{
	const struct peer_frame frame = {PEER_SEARCH, sizeof(m->search), (uint8_t *)&m->search};
	if (m->round_end_ms != 0 && m->now_ms >= m->round_end_ms)
		round_next(m);
	for (struct source *s = m->sources; s < m->sources + m->sources_count; s++) {
		if (may_ask(m, s) && s->owed == 0)
			(void)source_ask(m, s, &frame);
	}
}

/* ---- Fetching ---------------------------------------------------------------------- */

/* False: a block is wrong. */
static bool
blocks_take(
    struct mirror *m, struct source *s, const struct request *r, const struct peer_frame *frame)
{
	s->gone = frame->size == 0;
	if (s->gone) {
		s->rest_ms = m->now_ms + (m->now_ms < m->begun_ms + EAGER_MS ? 2 : GONE_MS);
		return true;
	}
	for (uint32_t i = 0; i < r->count; i++) {
		enum state_install outcome = state_transfer_install(
		    m->state, &r->blocks[i], frame->body + (size_t)i * STATE_PAGE_SIZE);
		if (outcome == STATE_WRONG)
			return false;
		m->status.fetched += outcome == STATE_INSTALLED;
	}
	return true;
}

/* False: the pass has no more blocks. */
static bool
fetch_ask(struct mirror *m, struct source *s)
{
	struct peer_fetch fetch;
	uint32_t count = state_transfer_next(m->state, &m->cursor, fetch.blocks, PEER_FETCH_MAX);
	if (count == 0) {
		m->dry_ms = m->dry_ms != 0 ? m->dry_ms : m->now_ms;
		return false;
	}
	uint32_t size = count * (uint32_t)sizeof(struct state_block);
	memcpy(fetch.root32, m->root32, DIGEST_SIZE);
	struct request *r = source_ask(
	    m, s, &(struct peer_frame){PEER_FETCH, DIGEST_SIZE + size, (uint8_t *)&fetch});
	r->count = count;
	memcpy(r->blocks, fetch.blocks, size);
	m->dry_ms = 0;
	return true;
}

/* The source that owes least, in turn; or NULL. One that lacked the checkpoint gets one request. */
static struct source *
source_pick(struct mirror *m)
{
	struct source *best = NULL;
	m->turn++;
	for (uint32_t i = 0; i < m->sources_count; i++) {
		struct source *s = &m->sources[(m->turn + i) % m->sources_count];
		if (may_ask(m, s) && !(s->gone && s->owed > 0) &&
		    (best == NULL || s->owed < best->owed))
			best = s;
	}
	return best;
}

static void
fetch_advance(struct mirror *m)
{
	uint32_t owed = 0;
	for (uint32_t i = 0; i < m->sources_count; i++)
		owed += m->sources[i].owed;
	struct source *s = source_pick(m);
	bool over = m->dry_ms != 0 && (owed == 0 || m->now_ms >= m->dry_ms + PASS_MS);
	if (over && s != NULL && s->owed == 0)
		m->cursor = 0;
	while (s != NULL && fetch_ask(m, s))
		s = source_pick(m);
	m->status.missing = 0;
	for (uint32_t level = 0; level < m->state->levels; level++)
		m->status.missing += m->state->missing[level];
	if (state_transfer_done(m->state)) {
		state_transfer_end(m->state);
		m->status.phase = MIRROR_DONE;
	}
}

/* ---- Stepping ---------------------------------------------------------------------- */

/* Returns what is wrong with the frame, or NULL. */
static const char *
frame_take(struct mirror *m, struct source *s, const struct peer_frame *frame)
{
	const struct request *r = &s->requests[s->first];
	if (frame->type == PEER_REFUSAL)
		return "It does not admit this key, or has another key itself";
	if (frame->type == PEER_WELCOME)
		return peer_frames_accept(&s->link.frames, &s->noise, &s->parties, frame)
			   ? NULL
			   : "It does not have the replica's key";
	if (s->owed == 0 || frame->type != (r->count == 0 ? PEER_OFFER : PEER_BLOCKS) ||
	    (r->count != 0 && frame->size != 0 && frame->size != r->count * STATE_PAGE_SIZE))
		return "It breaks the protocol";
	s->first = (s->first + 1) % DEPTH;
	s->owed--;
	s->answer_ms = m->now_ms + ANSWER_MS;
	if (r->task != m->task || !is_active(m))
		return NULL;
	if (r->count == 0)
		offer_take(m, s, frame);
	else
		s->liar = !blocks_take(m, s, r, frame);
	return s->liar ? "It sent a wrong block" : NULL;
}

/* Returns why the connection is over, or NULL. */
static const char *
source_serve(struct mirror *m, struct source *s)
{
	struct peer_frame frame;
	enum peer_peek peek;
	if (!(s->link.call != NULL ? peer_link_connect(&s->link) : peer_link_read(&s->link)))
		return s->link.trouble;
	while ((peek = peer_frames_peek(&s->link.frames, &frame)) == PEER_WHOLE) {
		const char *trouble = frame_take(m, s, &frame);
		if (trouble != NULL)
			return trouble;
		peer_frames_pop(&s->link.frames);
	}
	return peek == PEER_BROKEN ? "It is no peer service of this release" : NULL;
}

static void
advance(struct mirror *m)
{
	if (m->status.phase == MIRROR_SEARCHING)
		search_advance(m);
	else if (m->status.phase == MIRROR_FETCHING)
		fetch_advance(m);
	m->status.connected = m->status.gone = m->status.liars = 0;
	for (struct source *s = m->sources; s < m->sources + m->sources_count; s++) {
		if (!s->link.open && is_active(m) && m->now_ms >= s->rest_ms)
			source_call(m, s);
		if (owes(s) && m->now_ms >= s->answer_ms)
			source_fail(m, s, "It does not answer");
		if (s->link.open && !peer_link_write(&s->link))
			source_fail(m, s, s->link.trouble);
		m->status.connected += is_keyed(s);
		m->status.gone += s->gone;
		m->status.liars += s->liar;
	}
}

const struct mirror_status *
mirror_step(struct mirror *m, int timeout_ms)
{
	struct pollfd files[MIRROR_SOURCES_MAX];
	enum mirror_phase phase = m->status.phase;
	m->now_ms = systime_ms(CLOCK_MONOTONIC);
	advance(m);
	if (m->status.phase != phase)
		return &m->status;
	for (uint32_t i = 0; i < m->sources_count; i++) {
		const struct peer_link *l = &m->sources[i].link;
		files[i] = (struct pollfd){.fd = l->open ? l->file : -1,
		    .events = peer_link_has_output(l) ? POLLIN | POLLOUT : POLLIN};
	}
	if (is_active(m) && (timeout_ms < 0 || timeout_ms > SEARCH_MS))
		timeout_ms = SEARCH_MS;
	(void)poll(files, m->sources_count, timeout_ms);
	m->now_ms = systime_ms(CLOCK_MONOTONIC);
	for (uint32_t i = 0; i < m->sources_count; i++) {
		const char *trouble =
		    (files[i].revents & ~POLLOUT) != 0 ? source_serve(m, &m->sources[i]) : NULL;
		if (trouble != NULL)
			source_fail(m, &m->sources[i], trouble);
	}
	advance(m);
	return &m->status;
}

void
mirror_search(struct mirror *m, const struct peer_barrier *barrier)
{
	m->task++;
	m->status.phase = MIRROR_SEARCHING;
	m->search = (struct peer_search){.round = m->search.round + 1};
	if (barrier != NULL)
		m->search.barrier = *barrier;
	m->round_ms = ROUND_MS;
	m->round_end_ms = 0;
}

void
mirror_fetch(struct mirror *m, struct state *state, uint64_t position, const uint8_t *root32)
{
	m->task++;
	m->status.phase = MIRROR_FETCHING;
	m->status.fetched = 0;
	m->status.gone = 0;
	m->state = state;
	m->begun_ms = systime_ms(CLOCK_MONOTONIC);
	m->cursor = 0;
	m->dry_ms = 0;
	memcpy(m->root32, root32, DIGEST_SIZE);
	for (struct source *s = m->sources; s < m->sources + m->sources_count; s++) {
		s->gone = false;
		s->rest_ms = is_keyed(s) ? 0 : s->rest_ms;
	}
	state_transfer_begin(state, position, root32);
}

const char *
mirror_trouble(const struct mirror *m, uint32_t index)
{
	const struct source *s = &m->sources[index];
	check(index < m->sources_count);
	if (is_keyed(s))
		return s->gone ? "It does not have the checkpoint" : NULL;
	return s->trouble != NULL ? s->trouble : "It has not answered";
}

/* ---- Opening ----------------------------------------------------------------------- */

struct mirror *
mirror_open(const struct mirror_config *config, char error[PEER_ERROR_SIZE])
{
	check(config->sources_count <= MIRROR_SOURCES_MAX);
	check(config->vouchers >= 1);
	struct mirror *m = mmap(NULL, sizeof(*m), PROT_READ | PROT_WRITE,
	    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	(void)snprintf(error, PEER_ERROR_SIZE, "no memory for a mirror, or a key is invalid");
	if (m == MAP_FAILED)
		return NULL;
	m->vouchers = config->vouchers;
	m->sources_count = config->sources_count;
	bool opened = gcm_open(&m->gcm) && ecdsa_open(&m->own, config->secret) == 0;
	for (uint32_t i = 0; opened && i < m->sources_count; i++) {
		struct source *s = &m->sources[i];
		s->address = config->sources[i].address;
		opened =
		    noise_parties_init(&s->parties, &m->gcm, &m->own, config->sources[i].key33);
	}
	if (opened)
		return m;
	mirror_close(m);
	return NULL;
}

void
mirror_close(struct mirror *m)
{
	if (m == NULL)
		return;
	for (struct source *s = m->sources; s < m->sources + m->sources_count; s++) {
		peer_link_close(&s->link);
		crypto_erase(&s->parties, sizeof(s->parties));
		crypto_erase(&s->noise, sizeof(s->noise));
	}
	ecdsa_close(&m->own);
	gcm_close(&m->gcm);
	check(munmap(m, sizeof(*m)) == 0);
}
