/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which batch is at a slot by the log of a view, and the batches themselves. See replica.h. One
 * core.
 */
#include "protocols/minbft/replica.h"

#include "protocols/common/outlines.h"

/* ---- views ------------------------------------------------------------------------ */

const struct start *
minbft_log_start(const struct minbft *r, uint64_t view)
{
	const struct start *start = &r->starts[view % MINBFT_STARTS];
	if (start->view == view && start->from != UINT64_MAX)
		return start;
	return view == r->floor_start.view ? &r->floor_start : minbft_stream_start(r, view);
}

void
minbft_log_begin(struct minbft *r, const struct start *start)
{
	struct start *place = &r->starts[start->view % MINBFT_STARTS];
	if (place->from == UINT64_MAX || place->view < start->view)
		*place = *start;
}

replica_set
minbft_log_members(const struct minbft *r, uint64_t view)
{
	const struct start *start = minbft_log_start(r, view);
	struct new_view said = {0};
	if (start != NULL)
		memcpy(&said, start->digest32, sizeof(said));
	return set_join(said.members, said.members_upper);
}

/* Its primary has read them all. The stable checkpoint covers those up to its own view. */
bool
minbft_log_covers_members(const struct minbft *r, uint64_t view, const struct track *tracks)
{
	const struct start *start = minbft_log_start(r, view);
	while (start != NULL && start->view > r->floor && start->from != start->view) {
		replica_set left = minbft_log_members(r, start->view);
		for (; left != 0; left &= left - 1) {
			if (tracks[set_first(left)].change < start->view)
				return false;
		}
		start = minbft_log_start(r, start->from);
	}
	return true;
}

const struct message_header *
minbft_log_prepare(const struct minbft *r, uint64_t view, uint64_t seq)
{
	const struct start *start = minbft_log_start(r, view);
	while (start != NULL && seq <= start->slot)
		start = start->from != start->view ? minbft_log_start(r, start->from) : NULL;
	if (start == NULL)
		return NULL;
	/* "PREPAREs have consecutive counters": their primary says nothing else in a view. */
	uint32_t primary = minbft_primary(r, start->view);
	uint64_t counter = start->counter + seq - start->slot;
	const struct entry *e = minbft_stream_find(r, primary, counter);
	if (e == NULL || counter > r->streams[primary].at.counter ||
	    e->said.header.type != MINBFT_PREPARE || e->said.header.view != start->view)
		return NULL;
	return &e->said.header;
}

const uint8_t *
minbft_log_digest(const struct minbft *r, uint64_t view, uint64_t seq)
{
	const struct message_header *h = minbft_log_prepare(r, view, seq);
	return h != NULL ? h->digest : NULL;
}

/* ---- slots ------------------------------------------------------------------------ */

/* An own PREPARE that has not come back can only be repeated with its batch. */
static bool
slot_is_pinned(const struct minbft *r, const struct slot *s)
{
	const struct stream *own = &r->streams[r->me.config.self];
	if (r->remembering || (!s->banks[0].pending && !s->banks[1].pending))
		return false;
	for (uint64_t c = own->at.counter + 1; c <= r->said.counter; c++) {
		const struct entry *e = &own->ring[c % r->ring_size];
		if (e->said.header.seq == c && e->said.header.type == MINBFT_PREPARE &&
		    !e->sealed && e->after.slot == s->seq)
			return true;
	}
	return false;
}

bool
minbft_log_holds(const struct minbft *r, uint64_t seq)
{
	uint64_t stable = r->checkpoints.stable;
	const struct slot *s = &r->slots[seq % r->slots_count];
	return seq > stable && seq - stable <= r->slots_count &&
	       (s->seq == seq || !slot_is_pinned(r, s));
}

struct slot *
minbft_log_slot(struct minbft *r, uint64_t seq)
{
	struct slot *s = &r->slots[seq % r->slots_count];
	check(minbft_log_holds(r, seq));
	if (s->seq != seq)
		*s = (struct slot){.seq = seq};
	return s;
}

struct slot *
minbft_log_find(const struct minbft *r, uint64_t seq)
{
	struct slot *s = &r->slots[seq % r->slots_count];
	return seq != 0 && s->seq == seq ? s : NULL;
}

uint8_t *
minbft_log_bytes(const struct minbft *r, const struct slot *s, const struct body *b)
{
	size_t place = (size_t)(s - r->slots) * MINBFT_BANKS + (size_t)(b - s->banks);
	return r->bodies + place * r->body_size_max;
}

struct body *
minbft_log_body(const struct minbft *r, struct slot *s, const uint8_t *digest32)
{
	(void)r;
	for (uint32_t i = 0; i < MINBFT_BANKS; i++) {
		struct body *b = &s->banks[i];
		if (b->size != 0 && !b->pending && digest_equal(b->digest32, digest32))
			return b;
	}
	return NULL;
}

struct body *
minbft_log_room(struct minbft *r, struct slot *s)
{
	const uint8_t *ours = minbft_log_digest(r, r->said.view, s->seq);
	/* Until it has read its own NEW-VIEW, it cannot tell which batch that view's log has. */
	bool unread = r->streams[r->me.config.self].at.view < r->said.view;
	/*
	 * What it has proposed it reads later: till then nobody else may have the body. What it has
	 * asked for stays, too, or a liar could displace it by PREPAREs that no log has.
	 */
	for (uint32_t i = 0; i < MINBFT_BANKS; i++) {
		struct body *b = &s->banks[i];
		bool needed = unread || b->pending || b->own == r->said.view + 1 ||
			      digest_equal(b->digest32, s->wanted32) ||
			      (s->decided && digest_equal(b->digest32, s->final32)) ||
			      (ours != NULL && digest_equal(b->digest32, ours));
		if (b->size == 0 || !needed)
			return b;
	}
	return NULL;
}

/* ---- batches ---------------------------------------------------------------------- */

uint32_t
minbft_log_head_size(const struct minbft *r, uint64_t seq)
{
	uint32_t tracks = seq % r->interval == 0 ? r->me.config.replicas_count : 0;
	return (uint32_t)(sizeof(struct prepare_head) + tracks * sizeof(struct track));
}

enum verdict
minbft_log_screen_body(const struct minbft *r, const struct message *m, struct claims *claims)
{
	struct prepare_head head;
	if (m->body_size < sizeof(head) || m->body_size > r->body_size_max)
		return VERDICT_DROP;
	memcpy(&head, m->body, sizeof(head));
	uint32_t size = minbft_log_head_size(r, head.slot);
	if (head.slot == 0 || m->body_size < size ||
	    head.tracks_count != (size - sizeof(head)) / sizeof(struct track) ||
	    m->body_size - size > r->me.config.batch_size_max)
		return VERDICT_DROP;
	enum verdict verdict =
	    requests_screen_batch(&r->requests, m->body + size, m->body_size - size, claims);
	if (claims != NULL)
		outlines_screen(&r->me, m, size, claims);
	return verdict;
}

struct body *
minbft_log_name(const struct minbft *r, uint64_t seq, const struct message_header *prepare)
{
	struct slot *s = minbft_log_find(r, seq);
	for (uint32_t i = 0; s != NULL && i < MINBFT_BANKS; i++) {
		struct body *b = &s->banks[i];
		if (!b->pending || b->own != prepare->view + 1)
			continue;
		struct body *copy = minbft_log_body(r, s, prepare->digest);
		if (copy != NULL)
			*copy = (struct body){0};
		memcpy(b->digest32, prepare->digest, 32);
		b->pending = false;
		return b;
	}
	return NULL;
}

void
minbft_log_store(struct minbft *r, const struct event *event, uint32_t first, struct outbox *out)
{
	const struct message *m = event->message;
	struct prepare_head head;
	memcpy(&head, m->body, sizeof(head));
	if (!minbft_log_holds(r, head.slot))
		return;
	struct slot *s = minbft_log_slot(r, head.slot);
	struct body *b = m->own ? minbft_log_name(r, head.slot, m->header) : NULL;
	if (b != NULL)
		minbft_remember_body(r, s, b, out);
	if (minbft_log_body(r, s, m->header->digest) != NULL)
		return;
	b = minbft_log_room(r, s);
	if (b == NULL)
		return;
	uint32_t head_size = minbft_log_head_size(r, head.slot);
	struct request_batch batch = {
	    .data = m->body + head_size,
	    .size = m->body_size - head_size,
	    .holds = event->holds + first,
	    .backoff = r->backoff.doublings,
	};
	bool all = true;
	for (uint32_t i = first; !m->own && i < event->claims_count; i++)
		all &= event->holds[i];
	*b = (struct body){.size = m->body_size};
	b->timely = m->own || requests_hold(&r->requests, &batch, out);
	b->authentic =
	    (all || b->timely) && requests_are_simple(&r->requests, batch.data, batch.size);
	r->untimely |= b->authentic && !b->timely;
	r->figures.refused += !b->authentic;
	memcpy(b->digest32, m->header->digest, 32);
	memcpy(minbft_log_bytes(r, s, b), m->body, m->body_size);
	if (digest_equal(b->digest32, s->wanted32))
		fetch_hasten(&s->want);
	r->news = true;
	minbft_remember_body(r, s, b, out);
}

/* The bank that it had: the journal does not tell why the batch in the other one was needed. */
static struct body *
bank_restored(struct minbft *r, struct slot *s, const struct message_header *h)
{
	struct body *known = minbft_log_body(r, s, h->digest);
	if ((h->view & (MINBFT_FIRST_BANK | MINBFT_SECOND_BANK)) == 0)
		return known == NULL ? minbft_log_room(r, s) : NULL;
	if (known != NULL)
		*known = (struct body){0};
	return &s->banks[(h->view & MINBFT_SECOND_BANK) != 0];
}

void
minbft_log_restore(struct minbft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	if (!minbft_log_holds(r, h->seq) || m->body_size == 0 || m->body_size > r->body_size_max)
		return;
	struct slot *s = minbft_log_slot(r, h->seq);
	struct body *b = bank_restored(r, s, h);
	if (b == NULL)
		return;
	*b = (struct body){
	    .size = m->body_size,
	    .authentic = (h->view & MINBFT_AUTHENTIC) != 0,
	    .timely = (h->view & MINBFT_TIMELY) != 0,
	};
	memcpy(b->digest32, h->digest, 32);
	memcpy(minbft_log_bytes(r, s, b), m->body, m->body_size);
}

/* A time that is still to come is nobody's to propose; it will be past one day. */
static bool
time_is_ahead(const struct minbft *r, const uint8_t *batch, uint32_t size)
{
	const struct batch_time *time = batch_time(batch, size);
	return time != NULL && time->us > r->me.wall_us + BATCH_TIME_AHEAD_US;
}

bool
minbft_log_is_premature(const struct minbft *r, uint64_t view, uint64_t last)
{
	uint64_t end = min_u64(last, r->executed + r->slots_count);
	for (uint64_t seq = r->executed + 1; seq <= end; seq++) {
		struct slot *s = minbft_log_find(r, seq);
		const uint8_t *digest32 = minbft_log_digest(r, view, seq);
		const struct body *b =
		    s != NULL && digest32 != NULL ? minbft_log_body(r, s, digest32) : NULL;
		uint32_t head = minbft_log_head_size(r, seq);
		if (b != NULL && !s->decided &&
		    time_is_ahead(r, minbft_log_bytes(r, s, b) + head, b->size - head))
			return true;
	}
	return false;
}

/* It is looked for: see repair.c. */
static void
body_want(struct minbft *r, struct slot *s, const uint8_t *digest32)
{
	if (!digest_equal(s->wanted32, digest32))
		fetch_hasten(&s->want);
	memcpy(s->wanted32, digest32, 32);
	r->stuck |= s->want.tries == 0;
}

static const struct track *
tracks_of(const struct minbft *r, const struct slot *s, const struct body *b)
{
	return (const void *)(minbft_log_bytes(r, s, b) + sizeof(struct prepare_head));
}

/*
 * Does a checkpoint cover all that the one before does in this view's log? Else replicas that begin
 * with it would need messages that others have dropped. An executed one is in r->marks instead.
 */
static bool
tracks_advance(const struct minbft *r, uint64_t view, uint64_t seq, const struct track *tracks)
{
	uint64_t before = seq - r->interval;
	if (before <= r->executed)
		return true;
	const uint8_t *digest32 = minbft_log_digest(r, view, before);
	struct slot *s = minbft_log_find(r, before);
	const struct body *b =
	    s != NULL && digest32 != NULL ? minbft_log_body(r, s, digest32) : NULL;
	if (b == NULL)
		return false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (tracks[i].counter < tracks_of(r, s, b)[i].counter)
			return false;
	}
	return true;
}

/* `late`: its time may be long past. */
static bool
is_right(struct minbft *r, uint64_t view, uint64_t seq, bool late)
{
	const struct message_header *h = minbft_log_prepare(r, view, seq);
	if (h == NULL || !minbft_log_holds(r, seq))
		return false;
	struct slot *s = minbft_log_slot(r, seq);
	const struct body *b = minbft_log_body(r, s, h->digest);
	if (b == NULL) {
		body_want(r, s, h->digest);
		return false;
	}
	/* A rival that nobody has would be asked for in the place of later slots' batches. */
	if (!s->decided)
		memcpy(s->wanted32, h->digest, 32);
	/* f + 1 have accepted it, and one of them is correct. */
	if (s->decided && digest_equal(s->final32, h->digest))
		return true;
	const uint8_t *bytes = minbft_log_bytes(r, s, b);
	uint32_t head = minbft_log_head_size(r, seq);
	struct prepare_head said;
	memcpy(&said, bytes, sizeof(said));
	bool timely = b->timely || (late && batch_time(bytes + head, b->size - head) != NULL);
	if (said.slot != seq || said.view != h->view || !b->authentic || !timely ||
	    time_is_ahead(r, bytes + head, b->size - head))
		return false;
	const struct track *tracks = tracks_of(r, s, b);
	return said.tracks_count == 0 || (minbft_stream_tracks_hold(r, &said, tracks) &&
					     tracks_advance(r, view, seq, tracks) &&
					     minbft_log_covers_members(r, h->view, tracks));
}

/*
 * A view's first batches may have been under way for a whole outage, like those that it took over.
 * Refusing them would cost a view change just when the timeout is longest.
 */
bool
minbft_log_is_right(struct minbft *r, uint64_t seq)
{
	uint64_t view = r->said.view;
	const struct start *start = minbft_log_start(r, view);
	bool late = start != NULL && start->from != view &&
		    seq <= start->slot + r->me.config.window &&
		    r->peers[minbft_primary(r, view)].clock_agrees;
	return is_right(r, view, seq, late) && !minbft_log_is_stale(r, seq);
}

bool
minbft_log_is_stale(const struct minbft *r, uint64_t seq)
{
	struct slot *s = seq % r->interval == 0 ? minbft_log_find(r, seq) : NULL;
	const uint8_t *digest32 = s != NULL ? minbft_log_digest(r, r->said.view, seq) : NULL;
	const struct body *b = digest32 != NULL ? minbft_log_body(r, s, digest32) : NULL;
	return b != NULL && !minbft_budget_is_freed(r, &tracks_of(r, s, b)[r->me.config.self]);
}

bool
minbft_log_is_here(struct minbft *r, uint64_t view, uint64_t seq, bool late)
{
	const struct start *start = minbft_log_start(r, view);
	if (start == NULL)
		return false;
	/* A view's log includes its beginning, whatever slot a liar names: minbft_view_decide(). */
	if (seq < start->slot && RULE(MINBFT_START_UNCHECKED))
		seq = start->slot;
	bool here = seq <= r->executed + r->slots_count;
	uint64_t end = here ? seq : r->executed;
	/* All of them, so that all that is missing is asked for at once. */
	for (uint64_t at = r->executed + 1; at <= end; at++)
		here &= is_right(r, view, at, late || !RULE(MINBFT_OLD_TIME_TAKEN));
	return here;
}
