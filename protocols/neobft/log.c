/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Numbered requests on their way into the log (SIGCOMM'23, section 5.3), and what is missing there.
 * The paper's switch keeps nothing, so replicas have to agree on each request that got lost. Here a
 * sequencer sends its last ones again, and a hole that nobody can fill ends the view. See
 * replica.h. One core.
 */
#include "engine/api/batch.h"
#include "protocols/common/outlines.h"
#include "protocols/neobft/replica.h"

enum {
	LARGE_WINDOW_SIZE = 256 << 10, /* bytes of large requests that are asked for at once, ... */
	LARGE_WINDOW_MAX = 128,	       /* ... and their slots */
};

static void fetch_ahead(struct neobft *r, struct outbox *out);
static void fetch_behind_large(
    struct neobft *r, const struct message_header *h, struct outbox *out);

uint32_t
neobft_log_proof_size(const struct protocol_config *config)
{
	uint32_t macs = proof_size(PROOF_COVERED, config->replicas_count);
	uint32_t signature = proof_size(PROOF_MERKLE + MERKLE_DEPTH_MAX, config->replicas_count);
	return macs > signature ? macs : signature;
}

size_t
neobft_log_message_size(const struct protocol_config *config)
{
	return (sizeof(struct message_header) + config->batch_size_max +
		   neobft_log_proof_size(config) + 63) &
	       ~(size_t)63;
}

/* ---- what came ---------------------------------------------------------------------- */

struct entry *
neobft_log_place(const struct neobft *r, uint64_t seq)
{
	return &r->entries[seq % r->slots_count];
}

uint8_t *
neobft_log_bytes(const struct neobft *r, uint64_t seq)
{
	return r->messages + (size_t)(seq % r->slots_count) * r->message_size;
}

static bool
is_stored(const struct neobft *r, uint64_t seq)
{
	const struct entry *e = neobft_log_place(r, seq);
	return e->seq == seq && e->rank == r->start.rank;
}

/* In a log that 0.2.0 stored, a spare's view had a regular sequencer. The life tells them apart. */
static bool
is_source(const struct neobft *r, uint16_t sender)
{
	uint32_t index = (uint32_t)sender - r->me.config.replicas_count;
	return index == neobft_source(r) ||
	       (!r->active && index == neobft_regular_of(&r->me.config, r->start.rank - 1));
}

/* Is it of the log's view, and missing there? */
static bool
is_wanted(const struct neobft *r, const struct message_header *h)
{
	if (r->start.rank == 0 || h->view != r->start.life || h->seq <= r->start.number ||
	    !is_source(r, h->sender))
		return false;
	uint64_t seq = neobft_slot_of(r, h->seq);
	return seq > r->top && seq <= neobft_last(r) && !is_stored(r, seq);
}

/* Are these requests of clients, as many as may share a number? Or none: a PROBE. */
static bool
are_requests(const struct neobft *r, const struct message *m)
{
	struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	struct message request;
	uint32_t count = 0;
	if (m->body_size == 0)
		return true;
	if (m->body_size > r->me.config.batch_size_max || batch_cursor_done(&cursor))
		return false;
	while (!batch_cursor_done(&cursor)) {
		if (count++ == r->me.config.batch_count_max ||
		    !batch_next(&cursor, &r->me.scope, &request) ||
		    request.header->sender >= r->me.config.slots_count)
			return false;
	}
	return true;
}

/*
 * "replicas first verify that the message is properly authenticated" (5.3): a sequencer that does
 * not lie has judged the client's proof, so all judge alike. Who finds the second vector right,
 * too, or a signature, can show the message to others.
 */
enum verdict
neobft_log_screen(const struct neobft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	uint32_t index = (uint32_t)h->sender - r->me.config.replicas_count;
	bool ticks = h->type == MESSAGE_TICK;
	bool covered = h->proof == PROOF_COVERED;
	bool proven = ticks ? h->proof == neobft_tick_proof(&r->me.config)
			    : covered || h->proof >= PROOF_MERKLE;
	if (h->sender < r->me.config.replicas_count || index >= r->me.config.sequencers_count ||
	    !proven || h->seq > UINT64_MAX / 2)
		return VERDICT_DROP;
	if (ticks ? m->body_size != 0 : !are_requests(r, m))
		return VERDICT_DROP;
	bool news = h->view == r->sources[index].life && h->seq > r->sources[index].last;
	if (!ticks && !news && !is_wanted(r, h) && !neobft_probe_is_awaited(r, m))
		return VERDICT_DROP;
	claims_add_message(claims, m, KEY_SEQUENCER + index, r->me.config.self);
	if (outlines_screen_vouched(&r->me, m, 0, claims) == VERDICT_DROP)
		return VERDICT_DROP;
	if (covered) {
		claims_add_cover(claims, m, KEY_SEQUENCER + index, r->me.config.self);
		claims->list[claims->count - 1].optional = true;
	}
	return VERDICT_STEP;
}

bool
neobft_log_is_fed(const struct neobft *r)
{
	const struct source *s = &r->sources[neobft_source(r)];
	return s->life == r->start.life && neobft_source_is_alive(r, s);
}

void
neobft_log_on_stamp(struct neobft *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	const struct message_header *h = m->header;
	struct source *s = &r->sources[h->sender - r->me.config.replicas_count];
	if (h->type == MESSAGE_TICK) {
		neobft_source_on_tick(r, h, out);
	} else if (h->view == s->life && h->seq > s->last) {
		s->last = h->seq;
		s->heard_ns = r->me.now_ns;
	}
	if (h->type == MESSAGE_ORDERED && is_wanted(r, h)) {
		bool covered = event->holds[event->claims_count - 1] || !RULE(NEOBFT_UNCOVERED);
		/* Who is active would bind itself to what it could not show to others. */
		if (!covered && r->active) {
			r->figures.uncovered++;
			return;
		}
		uint64_t seq = neobft_slot_of(r, h->seq);
		if (!covered && (r->unproven == 0 || seq < r->unproven))
			r->unproven = seq;
		check(h->size <= r->message_size);
		*neobft_log_place(r, seq) = (struct entry){.rank = r->start.rank, .seq = seq};
		memcpy(neobft_log_bytes(r, seq), h, h->size);
		if (__builtin_expect(r->me.config.durable, 0))
			neobft_remember_entry(r, seq, out);
		if (__builtin_expect(m->body_size == 0, 0))
			neobft_probe_on_logged(r, m, seq, out);
		if (__builtin_expect(r->gap_tries > 0 || seq <= r->large_end, 0))
			fetch_behind_large(r, h, out);
	}
	if (__builtin_expect(r->silent, 0))
		neobft_probe_on_stamp(r, m);
	neobft_log_advance(r);
	if (__builtin_expect(r->me.config.round_trip_ns != 0, 0))
		fetch_ahead(r, out);
	if (!r->active && !r->starting)
		neobft_view_advance(r, out);
}

const struct message_header *
neobft_log_read(const struct neobft *r, uint64_t seq)
{
	if (seq > r->top || !is_stored(r, seq))
		return NULL;
	return (const void *)neobft_log_bytes(r, seq);
}

void
neobft_log_restart(struct neobft *r)
{
	r->heard = r->top;
	r->asked = r->top;
	r->large_asked = r->large_end = 0;
	r->gap_ns = TIME_NEVER;
	r->gap_tries = 0;
	r->top_ns = r->me.now_ns;
	neobft_log_advance(r);
	/* What is missing now will not come by itself. */
	if (r->gap_ns != TIME_NEVER)
		r->gap_ns = r->me.now_ns;
}

/* ---- what is missing ------------------------------------------------------------------ */

/* How far the log goes that others have: the sequencer's word, or, after that, replicas'. */
static uint64_t
log_end(const struct neobft *r)
{
	uint64_t end = r->top;
	if (r->start.rank == 0)
		return end;
	const struct source *s = &r->sources[neobft_source(r)];
	if (r->active && s->life == r->start.life && s->last > r->start.number)
		end = neobft_slot_of(r, s->last);
	for (uint32_t i = 0; !r->active && i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		if (stand->present && stand->leaving.rank == r->start.rank &&
		    stand->leaving.seen > end)
			end = stand->leaving.seen;
	}
	uint64_t last = neobft_last(r) > r->top ? neobft_last(r) : r->top;
	return end < last ? end : last;
}

static uint64_t
hold_ns(const struct neobft *r)
{
	uint32_t doublings =
	    r->gap_tries < NEOBFT_HOLD_DOUBLINGS ? r->gap_tries : NEOBFT_HOLD_DOUBLINGS;
	/* An active replica has asked already: see fetch_ahead(). */
	uint64_t answer_ns = r->active || r->gap_tries > 0 ? r->me.config.round_trip_ns : 0;
	return ((r->tick_ns / NEOBFT_HOLD_PART + 1) << doublings) + answer_ns;
}

void
neobft_log_advance(struct neobft *r)
{
	uint64_t before = r->top;
	while (is_stored(r, r->top + 1))
		r->top++;
	if (r->active && r->top == before && r->heard > r->top)
		return;
	r->heard = log_end(r);
	bool full = r->top >= neobft_last(r);
	if (r->top != before || (r->heard <= r->top && !full)) {
		r->top_ns = r->me.now_ns;
		r->gap_tries = 0;
	}
	if (r->heard <= r->top)
		r->gap_ns = TIME_NEVER;
	else if (r->gap_ns == TIME_NEVER || r->top != before)
		r->gap_ns = r->me.now_ns + hold_ns(r);
}

/* Who has it: the sequencer first, then replicas in turn. */
static replica_set
fetch_from(struct neobft *r)
{
	const struct protocol_config *config = &r->me.config;
	if (r->gap_tries == 0)
		r->gap_want = (struct fetch_want){0};
	if (neobft_log_is_fed(r) && r->gap_tries % 2 == 0)
		return replica_bit(config->replicas_count + neobft_source(r));
	replica_set holders = 0;
	for (uint32_t i = 0; i < config->replicas_count; i++) {
		const struct leaving *leaving = &r->peers[i].stand.leaving;
		if (r->active || (leaving->rank == r->start.rank && leaving->seen > r->top))
			holders |= replica_bit(i) & member_others(&r->me);
	}
	/* The others have said that they lack it. */
	if ((holders & ~r->gap_want.asked) == 0)
		r->gap_want.asked = 0;
	return holders != 0 ? replica_bit(fetch_ask(&r->fetcher, &r->gap_want, holders, 0)) : 0;
}

static void
fetch_say(struct neobft *r, replica_set to, uint64_t seq, uint8_t count, struct outbox *out)
{
	const uint8_t digest32[32] = {count};
	struct draft draft = {
	    .type = NEOBFT_FETCH,
	    .flags = SEND_FREE,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .view = r->start.life,
	    .seq = neobft_number_of(r, seq),
	    .digest32 = digest32,
	};
	r->figures.fetches++;
	if (to != 0)
		member_send(&r->me, to, &draft, out);
}

/* A FETCH brings only one request that exceeds a frame. A benchmark tells whether its own do. */
static bool
all_are_large(const struct neobft *r, const struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	uint32_t proof = config->sequencer_proof == PROOF_COVERED
			     ? proof_size(PROOF_COVERED, config->replicas_count)
			     : neobft_log_proof_size(config);
	uint32_t size = (uint32_t)sizeof(struct message_header) +
			batch_padded(config->request_size_max) + proof;
	return config->benchmark && size > out->sends[out->sends_count].capacity;
}

/* The sequencer and the live peers that have this slot take turns: any may lose its long frames. */
static replica_set
holder_next(struct neobft *r, uint64_t seq)
{
	replica_set holders = 0;
	if (neobft_log_is_fed(r) && neobft_number_of(r, seq) >= r->sources[neobft_source(r)].first)
		holders = replica_bit(r->me.config.replicas_count + neobft_source(r));
	for (replica_set left = member_others(&r->me); left != 0; left &= left - 1) {
		const struct peer *p = &r->peers[set_first(left)];
		const struct leaving *leaving = &p->stand.leaving;
		bool has = (p->rank == r->start.rank && p->executed >= seq) ||
			   (leaving->rank == r->start.rank && leaving->seen >= seq);
		if (has && r->me.now_ns - p->heard_ns < r->me.config.view_timeout_ns)
			holders |= left & -left;
	}
	replica_set later = holders & ~(2 * r->large_holder - 1);
	holders = later != 0 ? later : holders;
	r->large_holder = holders & -holders;
	return r->large_holder;
}

/*
 * Elsewhere sizes show only in the answers. A large one opens a window, in which each answer asks
 * for two single holes, as in TCP's slow start. Holes take turns, so lost answers are asked for
 * again.
 */
static void
fetch_behind_large(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	bool asked = r->active && r->me.config.round_trip_ns != 0 && all_are_large(r, out);
	if (h->seq > neobft_number_of(r, r->heard) || (asked && neobft_log_is_fed(r)))
		return;
	uint32_t window = min_u32(2 + LARGE_WINDOW_SIZE / h->size, LARGE_WINDOW_MAX);
	if (h->size > out->sends[out->sends_count].capacity)
		r->large_end = min_u64(r->heard, r->top + window);
	for (uint64_t i = r->top, sent = 0; i < r->large_end && sent < 2; i++) {
		bool inside = r->large_asked > r->top && r->large_asked < r->large_end;
		r->large_asked = (inside ? r->large_asked : r->top) + 1;
		if (is_stored(r, r->large_asked))
			continue;
		fetch_say(r, holder_next(r, r->large_asked), r->large_asked, 1, out);
		sent++;
	}
}

/*
 * On a long path, one FETCH in a round trip brings less than the sequencer numbers meanwhile. So
 * it is asked once for every hole, as soon as that shows.
 */
static void
fetch_ahead(struct neobft *r, struct outbox *out)
{
	if (!r->active || !neobft_log_is_fed(r))
		return;
	replica_set sequencer = replica_bit(r->me.config.replicas_count + neobft_source(r));
	uint64_t end = log_end(r);
	r->asked = max_u64(r->asked, r->top);
	for (uint32_t sent = 0; r->asked < end && sent < NEOBFT_FETCHES_AHEAD;) {
		if (is_stored(r, ++r->asked))
			continue;
		fetch_say(r, sequencer, r->asked, 0, out);
		if (!all_are_large(r, out))
			r->asked = min_u64(r->asked + NEOBFT_FETCHED_MAX - 1, end);
		sent++;
	}
}

/* What one answer brought may have been a part of what is missing: the next is asked for at once.
 */
void
neobft_log_on_gap(struct neobft *r, struct outbox *out)
{
	replica_set to = fetch_from(r);
	bool ahead =
	    r->me.config.round_trip_ns != 0 && r->active && (to & member_others(&r->me)) == 0;
	/* The answers for later holes may have been lost in the same full queue. */
	if (ahead && to != 0) {
		r->asked = r->top;
		fetch_ahead(r, out);
	} else {
		fetch_say(r, to, r->top + 1, 0, out);
	}
	r->figures.gaps += r->gap_tries == 0;
	r->gap_tries++;
	r->gap_ns = r->me.now_ns + hold_ns(r);
}

void
neobft_log_on_fetch(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	if (r->start.rank == 0 || h->view != r->start.life || h->seq <= r->start.number)
		return;
	uint64_t seq = neobft_slot_of(r, h->seq);
	for (uint32_t i = 0; i < neobft_fetch_count(h, NEOBFT_FETCHED_MAX); i++, seq++) {
		const struct message_header *ordered = neobft_log_read(r, seq);
		if (ordered == NULL)
			return;
		bool large = ordered->size > out->sends[out->sends_count].capacity;
		if (large && i > 0)
			return;
		struct send *send = outbox_send(out, replica_bit(h->sender));
		outbox_relay(out, send, ordered);
		send->flags |= SEND_FREE;
		if (large)
			return;
	}
}
