/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What replicas say by their counters (IEEE TC 2013, 4.2: "a replica processes messages of another
 * one in the order of its counter, without gaps"). A number that is missing is asked of anybody.
 * What is no correct replica's ends a stream: nobody reads on. Every correct replica judges a
 * message alike, for only what was said before it decides. See replica.h. One core.
 */
#include "protocols/minbft/replica.h"

#include "protocols/common/outlines.h"

static struct entry *
place_of(const struct minbft *r, uint32_t who, uint64_t counter)
{
	return &r->streams[who].ring[counter % r->ring_size];
}

static bool
ring_holds(const struct minbft *r, uint32_t who, uint64_t counter)
{
	uint64_t base = r->streams[who].base.counter;
	return counter > base && counter - base <= r->ring_size;
}

const struct entry *
minbft_stream_find(const struct minbft *r, uint32_t who, uint64_t counter)
{
	const struct entry *e = place_of(r, who, counter);
	return counter != 0 && e->said.header.seq == counter && e->sealed ? e : NULL;
}

/* ---- what comes ------------------------------------------------------------------ */

static bool
has_form(const struct minbft *r, const struct message_header *h)
{
	uint32_t size = (uint32_t)sizeof(*h) + MAC_SIZE;
	return h->proof == PROOF_COUNTER && h->sender < r->me.config.replicas_count &&
	       h->type >= MINBFT_PREPARE && h->type <= MINBFT_RESUME && h->seq != 0 &&
	       (h->type == MINBFT_PREPARE ? h->size > size : h->size == size);
}

/* A PREPARE whose header is here, and whose batch is here too or no longer needed. */
static bool
is_duplicate(const struct minbft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct entry *e = minbft_stream_find(r, h->sender, h->seq);
	struct prepare_head head;
	if (e == NULL || !e->sealed || memcmp(&e->said.header, h, sizeof(*h)) != 0 ||
	    m->body_size < sizeof(head))
		return false;
	memcpy(&head, m->body, sizeof(head));
	struct slot *s = minbft_log_find(r, head.slot);
	return head.slot <= r->checkpoints.stable ||
	       (s != NULL && minbft_log_body(r, s, h->digest) != NULL);
}

enum verdict
minbft_stream_screen(const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (!has_form(r, h) || !ring_holds(r, h->sender, h->seq))
		return VERDICT_DROP;
	if (h->type != MINBFT_PREPARE && h->seq <= r->streams[h->sender].at.counter)
		return VERDICT_DROP;
	if (h->type == MINBFT_PREPARE && !m->own && is_duplicate(r, m))
		return VERDICT_DROP;
	if (!m->own)
		claims_add_message(claims, m, h->sender, r->me.config.self);
	return h->type == MINBFT_PREPARE ? minbft_log_screen_body(r, m, m->own ? NULL : claims)
					 : VERDICT_STEP;
}

static void
said_store(struct minbft *r, const struct message_header *h, const uint8_t *proof16)
{
	struct stream *s = &r->streams[h->sender];
	struct entry *e = place_of(r, h->sender, h->seq);
	if (h->seq <= s->at.counter || !ring_holds(r, h->sender, h->seq))
		return;
	if (e->said.header.seq == h->seq && e->sealed) {
		/* The counter is broken: nothing is promised any more. */
		r->figures.conflicts += memcmp(&e->said.header, h, sizeof(*h)) != 0;
		return;
	}
	/* It was said in a life that this replica has forgotten, or by somebody with its keys. */
	if (h->sender == r->me.config.self && h->seq > r->said.counter && !r->remembering)
		r->silent = true;
	e->said.header = *h;
	memcpy(e->said.proof16, proof16, MAC_SIZE);
	e->sealed = true;
	s->heard = h->seq > s->heard ? h->seq : s->heard;
	r->news = true;
}

void
minbft_stream_on_message(struct minbft *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	said_store(r, m->header, m->proof);
	if (m->header->type == MINBFT_PREPARE)
		minbft_log_store(r, event, member_claims_count(m), out);
}

enum verdict
minbft_stream_screen_log(const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct said *list = (const void *)m->body;
	uint32_t count = m->body_size / sizeof(*list);
	if (m->header->proof != PROOF_NONE || m->body_size % sizeof(*list) != 0 || count == 0 ||
	    count > MINBFT_LOG_MAX)
		return VERDICT_DROP;
	for (uint32_t i = 0; i < count; i++) {
		const struct message_header *h = &list[i].header;
		if (!has_form(r, h) || h->cluster != r->me.config.cluster ||
		    h->protocol != r->me.config.protocol || h->instance != r->me.config.instance ||
		    h->version != MESSAGE_VERSION)
			return VERDICT_DROP;
		if (h->seq <= r->streams[h->sender].at.counter)
			continue;
		struct claim *c = claims_add(claims);
		c->kind = CLAIM_COUNTER;
		c->key = h->sender;
		c->size = sizeof(*h);
		c->data = h;
		c->proof = list[i].proof16;
	}
	return VERDICT_STEP;
}

void
minbft_stream_on_log(struct minbft *r, const struct message *m)
{
	const struct said *list = (const void *)m->body;
	for (uint32_t i = 0; i < m->body_size / sizeof(*list); i++)
		said_store(r, &list[i].header, list[i].proof16);
}

/* ---- what it means --------------------------------------------------------------- */

/*
 * The track after one more message; false: no correct replica says that there. It depends on
 * nothing but what its sender said before, so all judge alike. Liars may so accept what was never
 * proposed, in views that never began: to be heeded, a track must have a log (view.c).
 */
static bool
judge(const struct minbft *r, const struct message_header *h, struct track *t)
{
	bool leads = minbft_primary(r, h->view) == h->sender;
	bool enters = t->view != h->view;
	struct new_view begins;
	struct resume resumes;
	memcpy(&begins, h->digest, sizeof(begins));
	memcpy(&resumes, h->digest, sizeof(resumes));
	t->counter = h->seq;
	if (h->type == MINBFT_VIEW_CHANGE) {
		bool later = h->view > t->change;
		t->change = h->view;
		return later;
	}
	/* Who has asked for a view says nothing more in an earlier one. */
	if (h->view != t->change && (RULE(MINBFT_LATE_COMMIT) || h->view != t->view))
		return false;
	/* A slot that wrapped around would take back what was accepted. */
	if (t->slot == UINT64_MAX)
		return false;
	t->view = h->view;
	switch (h->type) {
	case MINBFT_PREPARE:
		t->slot++;
		return leads && !enters;
	case MINBFT_COMMIT:
		t->slot = enters ? begins.slot : t->slot + 1;
		return !leads;
	case MINBFT_NEW_VIEW:
		/* "one a view": its number follows that of its sender's VIEW-CHANGE. */
		t->slot = begins.slot;
		return leads && enters &&
		       set_has(set_join(begins.members, begins.members_upper), h->sender);
	default:
		/* It goes on from a stable checkpoint. */
		enters |= resumes.slot > t->slot;
		t->slot = resumes.slot;
		return !leads && enters;
	}
}

/* Does the NEW-VIEW say what follows from its members' tracks? True: it does, and is known now. */
static bool
start_judge(struct minbft *r, struct entry *e)
{
	struct new_view said, right;
	memcpy(&said, e->start.digest32, sizeof(said));
	if (minbft_log_start(r, said.from) == NULL)
		return false;
	enum found found = minbft_view_decide(
	    r, e->start.view, set_join(said.members, said.members_upper), &right);
	if (found == FOUND_LATER)
		return false;
	bool holds = found == FOUND && memcmp(&said, &right, sizeof(said)) == 0;
	e->verdict = holds ? START_VALID : START_NONE;
	if (holds)
		minbft_log_begin(r, &e->start);
	r->counts |= holds;
	r->news |= holds;
	return holds;
}

/* For a mutant: only the last four of a replica's unjudged NEW-VIEWs are kept. */
static void
starts_displace(struct minbft *r, uint32_t who)
{
	uint32_t count = 0;
	for (uint64_t c = r->streams[who].at.counter; c > r->streams[who].base.counter; c--) {
		struct entry *e = place_of(r, who, c);
		if (e->verdict == START_UNSURE && ++count > 4)
			e->verdict = START_NONE;
	}
}

/* One may rest on another. Verdicts are stored with the messages, so none displaces another. */
static void
starts_judge(struct minbft *r)
{
	while (r->rejudge) {
		r->rejudge = false;
		for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
			const struct stream *s = &r->streams[i];
			if (!RULE(MINBFT_STARTS_DISPLACED))
				starts_displace(r, i);
			for (uint64_t c = s->base.counter + 1; c <= s->at.counter; c++) {
				struct entry *e = place_of(r, i, c);
				if (e->verdict == START_UNSURE && start_judge(r, e))
					r->rejudge = true;
			}
		}
	}
}

static void
start_read(struct entry *e)
{
	const struct message_header *h = &e->said.header;
	struct new_view said;
	memcpy(&said, h->digest, sizeof(said));
	e->verdict = START_UNSURE;
	e->start = (struct start){
	    .view = h->view, .counter = h->seq, .slot = said.slot, .from = said.from};
	memcpy(e->start.digest32, h->digest, sizeof(e->start.digest32));
}

/* Is this message of the own stream one of r->views_failed? */
static bool
is_failure(const struct minbft *r, const struct entry *e)
{
	return e->said.header.type == MINBFT_VIEW_CHANGE && e->said.header.view > r->floor;
}

/* The next message of a replica that can be read, or NULL. */
static struct entry *
stream_next(const struct minbft *r, uint32_t who)
{
	const struct stream *s = &r->streams[who];
	uint64_t counter = s->at.counter + 1;
	/* "without gaps" */
	while (minbft_stream_find(r, who, counter) == NULL) {
		if (RULE(MINBFT_GAPS_SKIPPED) || counter >= s->heard)
			return NULL;
		counter++;
	}
	return s->broken ? NULL : place_of(r, who, counter);
}

/* A batch is waited for: the first such one starts the timer. */
static void
slot_await(struct minbft *r, const struct message_header *h, uint64_t seq)
{
	if (h->view != r->said.view)
		return;
	if (seq == r->executed + 1)
		r->progress_ns = r->me.now_ns;
	if (minbft_log_holds(r, seq))
		minbft_log_slot(r, seq)->read_ns = r->me.now_ns;
}

static bool
stream_advance(struct minbft *r, uint32_t who)
{
	struct stream *s = &r->streams[who];
	struct entry *e = r->fresh_count < MINBFT_LOG_MAX ? stream_next(r, who) : NULL;
	if (e == NULL)
		return false;
	struct track to = s->at;
	if (!judge(r, &e->said.header, &to)) {
		s->broken = true;
		r->figures.conflicts++;
		return false;
	}
	s->at = to;
	e->after = to;
	e->verdict = START_NONE;
	r->news = true;
	if (r->me.config.durable && !r->remembering)
		r->fresh[r->fresh_count++] = e->said;
	if (e->said.header.type == MINBFT_PREPARE)
		slot_await(r, &e->said.header, to.slot);
	/* If its own copy was lost, the header came from a peer. That never happens with a journal.
	 */
	if (e->said.header.type == MINBFT_PREPARE && who == r->me.config.self)
		minbft_log_name(r, to.slot, &e->said.header);
	/* An own PREPARE may have pinned the place of the next slot. */
	if (to.slot > r->committed || who == r->me.config.self)
		r->counts = true;
	if (e->said.header.type == MINBFT_NEW_VIEW)
		start_read(e);
	r->rejudge |= e->verdict == START_UNSURE || e->said.header.type == MINBFT_VIEW_CHANGE;
	r->views_failed += who == r->me.config.self && is_failure(r, e);
	return true;
}

void
minbft_stream_read(struct minbft *r)
{
	uint32_t n = r->me.config.replicas_count;
	for (uint32_t i = 0; i < n; i++) {
		/* The fetched checkpoint covers most of it, and until then it would fill the
		 * journal. */
		if (r->checkpoints.moving && i != r->me.config.self && !r->remembering)
			continue;
		while (stream_advance(r, i))
			;
	}
	starts_judge(r);
}

/* ---- what was said before ---------------------------------------------------------- */

/*
 * The first number above the base with which `who` is in this view or a later one; else the first
 * unread one. A binary search: the views of a stream's tracks never fall.
 */
static uint64_t
counter_entering(const struct minbft *r, uint32_t who, uint64_t view)
{
	uint64_t low = r->streams[who].base.counter + 1;
	uint64_t high = r->streams[who].at.counter + 1;
	while (low < high) {
		uint64_t middle = low + (high - low) / 2;
		if (place_of(r, who, middle)->after.view < view)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

const struct start *
minbft_stream_start(const struct minbft *r, uint64_t view)
{
	uint32_t primary = minbft_primary(r, view);
	uint64_t counter = counter_entering(r, primary, view);
	if (counter > r->streams[primary].at.counter)
		return NULL;
	const struct entry *e = place_of(r, primary, counter);
	return e->verdict == START_VALID && e->start.view == view ? &e->start : NULL;
}

const struct track *
minbft_stream_left(const struct minbft *r, uint32_t who, uint64_t view)
{
	const struct stream *s = &r->streams[who];
	uint64_t last = counter_entering(r, who, view + 1) - 1;
	return last == s->base.counter ? &s->base : &place_of(r, who, last)->after;
}

enum found
minbft_stream_change(const struct minbft *r, uint32_t who, uint64_t view, struct track *track)
{
	const struct stream *s = &r->streams[who];
	if (s->at.change < view)
		return s->broken ? FOUND_NEVER : FOUND_LATER;
	/* Who has not entered it nor asked for more stands where it left. */
	*track = s->at;
	if (s->at.change == view && s->at.view < view)
		return FOUND;
	for (uint64_t c = s->at.counter; c > s->base.counter; c--) {
		const struct entry *e = minbft_stream_find(r, who, c);
		if (e == NULL)
			return FOUND_LATER;
		*track = e->after;
		if (e->said.header.type == MINBFT_VIEW_CHANGE && e->said.header.view == view)
			return FOUND;
		if (e->after.change < view)
			return FOUND_NEVER;
	}
	*track = s->base;
	if (s->base.change == view && s->base.view < view)
		return FOUND;
	return s->base.change < view ? FOUND_NEVER : FOUND_LATER;
}

/* The last number that a checkpoint covers already, stable or not. */
static uint64_t
counter_covered(const struct minbft *r, uint32_t who)
{
	return max_u64(r->marks[who].counter, r->streams[who].base.counter);
}

struct track
minbft_stream_coverable(const struct minbft *r, uint32_t who)
{
	const struct stream *s = &r->streams[who];
	struct track t = s->at;
	while (t.change > r->said.view && t.counter > counter_covered(r, who)) {
		uint64_t before = t.counter - 1;
		t = before == s->base.counter ? s->base : place_of(r, who, before)->after;
	}
	return t;
}

bool
minbft_stream_tracks_hold(
    const struct minbft *r, const struct prepare_head *head, const struct track *tracks)
{
	const struct track *primary = &tracks[minbft_primary(r, head->view)];
	if (primary->view != head->view || primary->slot != head->slot)
		return false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		uint64_t counter = tracks[i].counter;
		const struct track *here = &s->at;
		uint64_t covered = counter_covered(r, i);
		if (counter > s->at.counter || counter < covered ||
		    (counter > covered && tracks[i].change > head->view))
			return false;
		if (counter < s->at.counter) {
			const struct entry *e = minbft_stream_find(r, i, counter);
			here = counter == s->base.counter ? &s->base : e != NULL ? &e->after : NULL;
		}
		if (here == NULL || memcmp(here, &tracks[i], sizeof(*here)) != 0)
			return false;
	}
	return true;
}

/* Own PREPAREs up to `last` will never be read, so nothing else would free their banks. */
static void
prepares_skip(struct minbft *r, uint64_t last)
{
	uint32_t self = r->me.config.self;
	for (uint64_t c = r->streams[self].at.counter + 1; c <= last; c++) {
		const struct entry *e = place_of(r, self, c);
		if (e->said.header.type != MINBFT_PREPARE)
			continue;
		struct body *b = minbft_log_name(r, e->after.slot, &e->said.header);
		if (b != NULL && !e->sealed)
			*b = (struct body){0};
	}
}

void
minbft_stream_cover(struct minbft *r, const struct track *tracks)
{
	prepares_skip(r, min_u64(tracks[r->me.config.self].counter, r->said.counter));
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		struct stream *s = &r->streams[i];
		if (tracks[i].counter < s->base.counter)
			continue;
		s->base = tracks[i];
		if (s->at.counter >= s->base.counter)
			continue;
		s->at = s->base;
		if (!RULE(MINBFT_CUT_LATE) && s->heard > s->at.counter)
			s->at.counter = s->heard;
		s->broken = false;
		s->heard = s->heard > s->at.counter ? s->heard : s->at.counter;
	}
	const struct stream *own = &r->streams[r->me.config.self];
	r->views_failed = 0;
	for (uint64_t c = own->base.counter + 1; c <= own->at.counter; c++)
		r->views_failed += is_failure(r, place_of(r, r->me.config.self, c));
	r->rejudge = true;
	/* Others have read what this replica does not know of: as in said_store(). */
	r->silent |= r->streams[r->me.config.self].at.counter > r->said.counter && !r->remembering;
	r->counts = true;
	r->news = true;
}

/* ---- what this replica says --------------------------------------------------------- */

bool
minbft_stream_is_open(const struct minbft *r)
{
	const struct stream *s = &r->streams[r->me.config.self];
	return !r->silent && r->said.counter - s->at.counter < MINBFT_UNLOOPED &&
	       r->said.counter - s->base.counter < r->ring_size - 1 && minbft_budget_is_heard(r);
}

void
minbft_stream_say(
    struct minbft *r, uint8_t type, uint64_t view, const void *digest32, struct outbox *out)
{
	struct letter letter = {
	    .type = type,
	    .proof = PROOF_COUNTER,
	    .instance = r->me.config.instance,
	    .view = view,
	    .seq = r->said.counter + 1,
	};
	struct send *s = outbox_send(out, minbft_hearers(r));
	check(minbft_stream_is_open(r));
	outbox_write(out, s, &r->me.stamp, &letter);
	if (digest32 != NULL)
		memcpy(s->header->digest, digest32, 32);
	r->said.counter++;
	minbft_stream_written(r, s->header);
}

void
minbft_stream_written(struct minbft *r, const struct message_header *header)
{
	struct entry *e = place_of(r, r->me.config.self, r->said.counter);
	check(header->seq == r->said.counter);
	*e = (struct entry){.said = {.header = *header}, .after = r->said};
}

/* A PREPARE goes with its batch, which is kept for that. */
static void
prepare_repeat(struct minbft *r, const struct entry *e, struct outbox *out)
{
	const struct message_header *h = &e->said.header;
	struct slot *s = minbft_log_find(r, e->after.slot);
	struct body *b = NULL;
	for (uint32_t i = 0; s != NULL && i < MINBFT_BANKS; i++)
		b = s->banks[i].pending ? &s->banks[i] : b;
	if (b == NULL)
		return;
	struct letter letter = {
	    .type = MINBFT_PREPARE,
	    .proof = PROOF_COUNTER,
	    .instance = r->me.config.instance,
	    .body_size = b->size,
	    .view = h->view,
	    .seq = h->seq,
	};
	struct send *send = outbox_send(out, minbft_hearers(r));
	memcpy(outbox_write(out, send, &r->me.stamp, &letter), minbft_log_bytes(r, s, b), b->size);
	outlines_send(&r->me, minbft_log_head_size(r, s->seq), out);
}

void
minbft_stream_repeat(struct minbft *r, struct outbox *out)
{
	uint32_t self = r->me.config.self;
	uint64_t counter = r->streams[self].at.counter + 1;
	const struct entry *e = place_of(r, self, counter);
	if (counter > r->said.counter || e->said.header.seq != counter || e->sealed)
		return;
	r->figures.resent++;
	if (e->said.header.type == MINBFT_PREPARE) {
		prepare_repeat(r, e, out);
		return;
	}
	*outbox_send(out, minbft_hearers(r))->header = e->said.header;
}
