/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica with a journal (engine/disk/durable.h) writes there before others hear of it, and
 * how it goes on from that after a crash. Each record is a message:
 *
 *     ORDERED       what the log of `view` has at seq, as the sequencer sent it
 *     VIEW-BEGUN    the log is that of this view from here on: struct begun
 *     STATUS        struct memory: what else the replica has said, and which states are right
 *     VIEW-CONFIRM  struct begun, not adopted yet: a restart adopts it if the snapshot is its state
 *
 * A request is on disk before its REPLY leaves, and all replicas write it at the same time: so an
 * operation waits for one write.
 *
 * Safety. What binds a replica (replica.h) is on its disk: the log that it has answered or voted
 * for, the last view that it has sent a VIEW-CHANGE for and how far it was bound there, and what it
 * has confirmed. Who was active when the power went does not know which of that had been said, and
 * is bound to all that it finds. So to the others it is one that was slow, and of the q replicas
 * that answered a client each correct one says so in the next change of views, as if nothing had
 * happened: liars cannot make the log end before. The sequencer has no disk, and lives anew: that
 * ends the view. Its former numbers are on the replicas' disks, with a proof that all can check.
 *
 * Who confirms a view's beginning has on disk what leads there, too. So the state can be made again
 * from the log, if nobody has it any more; and as its digest is signed by q, a log that leads
 * elsewhere does no harm. A fetched state is on disk before anything is said about it. One core.
 */
#include "protocols/neobft/replica.h"

/* In memory.silent. A release that ignores VIEW-CONFIRM records takes it for a loss of memory. */
enum { SILENT_IF_OLDER = 2 };

/* ---- writing ------------------------------------------------------------------------------ */

void
neobft_remember_entry(const struct neobft *r, uint64_t seq, struct outbox *out)
{
	const struct message_header *h = (const void *)neobft_log_bytes(r, seq);
	struct word word = {
	    .type = MESSAGE_ORDERED, .view = neobft_log_place(r, seq)->rank - 1, .seq = seq};
	/* Who changes the view answers nobody. */
	member_keep(&r->me, &word, &(struct kept){(const uint8_t *)h, h->size, !r->active}, out);
}

static void
begun_keep(const struct neobft *r, uint8_t type, const struct begun *begun, struct outbox *out)
{
	const struct begun_head *head = &begun->head;
	uint32_t size = (uint32_t)sizeof(*head) + signers_size(head->signers, SIGNATURE_SIZE);
	struct word word = {.type = type, .view = head->start.rank - 1, .seq = head->start.seq};
	member_keep(&r->me, &word, &(struct kept){(const uint8_t *)head, size, false}, out);
}

static void
stand_keep(const struct neobft *r, bool lazily, struct outbox *out)
{
	const struct peer *self = &r->peers[r->me.config.self];
	struct word word = {.type = NEOBFT_STATUS, .view = r->me.view, .seq = r->stable};
	struct memory stand = {
	    .active = r->active,
	    /* It may be restated before its first step, while replay still has it silent. */
	    .silent = r->remembered && r->nonce == 0 ? r->lost : r->silent,
	    .bound = r->bound,
	    .voted = r->voted,
	    .wish = self->wish,
	    .made = r->made,
	    .settled = r->settled,
	    .installed = r->installed,
	    .proven = r->proven,
	};
	if (r->arrived || (r->nonce == 0 && neobft_awaits_state(r)))
		stand.silent |= SILENT_IF_OLDER;
	memcpy(stand.votes, self->votes, sizeof(stand.votes));
	memcpy(stand.others, self->votes + NEOBFT_VOTES_FIRST, sizeof(stand.others));
	struct kept kept = {(const uint8_t *)&stand, sizeof(stand), lazily};
	if (r->active || RULE(NEOBFT_LEAVES_UNKEPT))
		member_keep(&r->me, &word, &kept, out);
}

void
neobft_remember_news(struct neobft *r, struct outbox *out)
{
	uint32_t news = r->news;
	r->news = 0;
	if (!r->me.config.durable)
		return;
	if ((news & NEOBFT_NEWS_BEGUN) != 0)
		begun_keep(r, NEOBFT_VIEW_BEGUN, &r->begun, out);
	if ((news & (NEOBFT_NEWS_SAID | NEOBFT_NEWS_STATE | NEOBFT_NEWS_NEXT)) != 0)
		stand_keep(r, (news & NEOBFT_NEWS_SAID) == 0, out);
	if ((news & NEOBFT_NEWS_NEXT) != 0 && neobft_awaits_state(r))
		begun_keep(r, NEOBFT_VIEW_CONFIRM, &r->next, out);
}

/* Is this slot's place taken by what the log has there, or has from the views before? */
static bool
is_kept(const struct neobft *r, uint64_t seq)
{
	const struct entry *e = neobft_log_place(r, seq);
	return e->seq == seq && (seq <= r->start.seq || e->rank == r->start.rank);
}

bool
neobft_remember_restate(const void *self, uint64_t part, struct outbox *out)
{
	const struct neobft *r = self;
	uint64_t seq = r->floor + part;
	if (part == 0) {
		if (r->start.rank != 0)
			begun_keep(r, NEOBFT_VIEW_BEGUN, &r->begun, out);
		stand_keep(r, true, out);
		if (neobft_awaits_state(r))
			begun_keep(r, NEOBFT_VIEW_CONFIRM, &r->next, out);
	} else if (is_kept(r, seq) && RULE(NEOBFT_RESTATED_LESS)) {
		neobft_remember_entry(r, seq, out);
	}
	return part + 1 < r->slots_count;
}

void
neobft_remember_start(struct neobft *r)
{
	const struct start *start = &r->start;
	const struct message_header nothing = {.size = sizeof(nothing), .proof = PROOF_NONE};
	/* What this view revokes must not pass for the way to a later beginning. */
	for (uint64_t i = 0; i < r->slots_count; i++) {
		if (r->entries[i].seq > start->seq)
			r->entries[i] = (struct entry){0};
	}
	if (start->seq <= r->floor) {
		r->floor = start->seq;
		return;
	}
	if (!r->me.config.durable)
		return;
	*neobft_log_place(r, start->seq) = (struct entry){.rank = start->rank, .seq = start->seq};
	memcpy(neobft_log_bytes(r, start->seq), &nothing, sizeof(nothing));
}

/* ---- which states are right --------------------------------------------------------------- */

/* Does the log have all of (from, to]? */
static bool
is_whole(const struct neobft *r, uint64_t from, uint64_t to)
{
	if (to > from + r->slots_count)
		return false;
	for (uint64_t seq = from + 1; seq <= to; seq++) {
		if (!is_kept(r, seq))
			return false;
	}
	return true;
}

void
neobft_remember_settled(struct neobft *r, const struct vote *state)
{
	r->settled = *state;
	r->floor = state->seq;
	r->news |= NEOBFT_NEWS_STATE;
}

/* The entries that lead to a state that was here stay, unless their room is needed. */
void
neobft_remember_installed(struct neobft *r, const struct vote *state, bool ahead)
{
	r->installed = *state;
	r->news |= NEOBFT_NEWS_STATE;
	bool full = r->top + 1 >= r->floor + r->slots_count;
	if (ahead || full || !is_whole(r, r->floor, state->seq))
		r->floor = state->seq;
}

bool
neobft_remember_is_saved(const struct neobft *r, const struct outbox *out)
{
	bool fetched = r->arrived || r->installed.seq != 0;
	return !fetched || outbox_state_is_saved(out);
}

/* What has been delivered goes on being executed, also where the beginning itself is on its way. */
bool
neobft_remember_leads(const struct neobft *r, uint64_t seq)
{
	if (r->moving || r->stranded || r->executed >= seq || !RULE(NEOBFT_NOT_RETRACED))
		return false;
	if (r->tail)
		return r->delivered == seq;
	return r->delivered < seq && is_whole(r, r->delivered, seq - 1);
}

void
neobft_remember_on_executed(struct neobft *r, const struct executed *e, struct outbox *out)
{
	const struct start *start = &r->start;
	if (e->seq == r->retrace)
		r->retrace = 0;
	if (e->seq == start->seq && !digest_equal(e->state_digest32, start->state32)) {
		r->retrace = 0;
		r->stranded = true;
		neobft_sync_catch_up(r, out);
		return;
	}
	if (e->seq >= start->seq && e->state_digest32 != NULL)
		neobft_sync_taken(r, e->seq, e->state_digest32, out);
	/* Replay stops at what is stable: a later view in the journal may replace the rest. */
	if (r->nonce == 0 && r->retrace != 0)
		neobft_execute_deliver(r, out);
	else if (r->nonce != 0 && r->retrace == 0)
		neobft_view_advance(r, out);
}

/* ---- reading ------------------------------------------------------------------------------ */

/* The state is the last snapshot's. Of which log it is the journal tells. */
static void
on_snapshot(struct neobft *r, const struct moved *moved)
{
	r->executed = moved->seq;
	r->delivered = moved->seq;
	r->stable = moved->seq;
	r->anchor = moved->seq;
	r->top = moved->seq;
	r->floor = moved->seq;
	neobft_execute_results_date(r, moved->seq, false);
	r->settled = (struct vote){.seq = moved->seq};
	if (moved->state_digest32 != NULL)
		memcpy(r->settled.state32, moved->state_digest32, 32);
}

static void
state_know(struct neobft *r, uint64_t rank, uint64_t seq, const uint8_t *state32)
{
	struct vote *here = &r->settled;
	if (seq == here->seq && rank > here->rank && digest_equal(state32, here->state32))
		here->rank = rank;
}

static void
top_advance(struct neobft *r)
{
	while (r->top + 1 > r->start.seq && is_kept(r, r->top + 1))
		r->top++;
}

/* Of a view before it may come again, where all has been written anew. */
static void
on_entry(struct neobft *r, const struct message *m)
{
	const struct message_header *h = m->header;
	const struct message_header *ordered = (const void *)m->body;
	uint64_t rank = h->view + 1;
	bool of_log = h->seq > r->start.seq ? rank == r->start.rank : rank <= r->start.rank;
	if (!of_log || h->seq <= r->executed || h->seq >= r->floor + r->slots_count ||
	    m->body_size < sizeof(*ordered) || m->body_size > r->message_size ||
	    m->body_size != ordered->size)
		return;
	*neobft_log_place(r, h->seq) = (struct entry){.rank = rank, .seq = h->seq};
	memcpy(neobft_log_bytes(r, h->seq), ordered, ordered->size);
	top_advance(r);
}

static void
on_begun(struct neobft *r, const struct message *m, struct outbox *out)
{
	const struct start *start = &r->begun.head.start;
	if (m->header->view < r->start.rank || m->body_size < sizeof(r->begun.head) ||
	    m->body_size > sizeof(r->begun))
		return;
	memcpy(&r->begun, m->body, m->body_size);
	neobft_begin_take(r, out);
	state_know(r, start->rank, start->seq, start->state32);
	if (r->executed > start->seq) {
		r->anchor = r->executed;
		r->floor = r->executed;
		r->top = r->executed;
	}
	top_advance(r);
}

/* It takes effect after replay, for the records that follow may still be of the old log. */
static void
on_next(struct neobft *r, const struct message *m)
{
	struct begun next = {0};
	const struct start *start = &next.head.start;
	if (m->body_size < sizeof(next.head) || m->body_size > sizeof(next))
		return;
	memcpy(&next, m->body, m->body_size);
	if (start->rank > r->next.head.start.rank && start->seq == r->executed &&
	    digest_equal(start->state32, r->settled.state32))
		r->next = next;
}

/* What is known to be stable is executed, and nothing else: that cannot be undone. */
static void
stable_execute(struct neobft *r, const struct vote *vote, struct outbox *out)
{
	/* This view has bypassed the snapshot. With --until, no digest would show that. */
	const struct vote *base = &r->settled;
	if (base->rank != 0 && base->rank < r->start.rank && base->seq >= r->start.seq)
		return;
	if (r->retrace != 0 || r->stranded || vote->rank != r->start.rank ||
	    vote->seq <= r->executed || !is_whole(r, r->executed, vote->seq))
		return;
	r->proven = *vote;
	r->retrace = vote->seq;
	neobft_execute_deliver(r, out);
}

static void
on_stand(struct neobft *r, const struct message *m, struct outbox *out)
{
	struct memory stand = {0};
	if (m->body_size != sizeof(stand) && m->body_size != offsetof(struct memory, others))
		return;
	memcpy(&stand, m->body, m->body_size);
	r->me.view = m->header->view;
	r->active = stand.active != 0;
	r->lost = (stand.silent & ~(uint64_t)SILENT_IF_OLDER) != 0;
	r->bound = stand.bound;
	r->voted = stand.voted;
	neobft_self(r)->wish = stand.wish;
	r->made = stand.made;
	r->installed = stand.installed;
	memcpy(neobft_self(r)->votes, stand.votes, sizeof(stand.votes));
	memcpy(neobft_self(r)->votes + NEOBFT_VOTES_FIRST, stand.others, sizeof(stand.others));
	const struct vote *known[] = {&stand.proven, &stand.settled, &stand.installed};
	for (uint32_t i = 0; i < 3; i++)
		state_know(r, known[i]->rank, known[i]->seq, known[i]->state32);
	if (stand.proven.rank == r->start.rank && stand.proven.seq == r->executed)
		r->proven = stand.proven;
	stable_execute(r, &stand.proven, out);
	/* Without a proof it was only a snapshot, perhaps of a beginning that is now bypassed. */
	if (stand.settled.seq <= stand.proven.seq)
		stable_execute(r, &stand.settled, out);
}

/* It is silent meanwhile, whatever it was. */
void
neobft_remember_step(struct neobft *r, const struct event *event, struct outbox *out)
{
	if (!r->remembered)
		r->lost = r->silent;
	r->remembered = true;
	r->silent = true;
	if (event->type == EVENT_STATE)
		on_snapshot(r, &event->moved);
	else if (event->type == EVENT_EXECUTED)
		neobft_execute_on_executed(r, &event->executed, out);
	else if (event->message->header->type == MESSAGE_ORDERED)
		on_entry(r, event->message);
	else if (event->message->header->type == NEOBFT_VIEW_BEGUN)
		on_begun(r, event->message, out);
	else if (event->message->header->type == NEOBFT_VIEW_CONFIRM)
		on_next(r, event->message);
	else if (event->message->header->type == NEOBFT_STATUS)
		on_stand(r, event->message, out);
	r->news = 0;
}

/* ---- going on ------------------------------------------------------------------------------ */

/* The last slot that it may have said SYNC of. */
static uint64_t
voted_last(const struct neobft *r)
{
	uint64_t seq = r->top;
	while (seq > r->start.seq && seq > r->stable && seq % r->interval != 0) {
		const struct message_header *h = neobft_log_read(r, seq);
		uint32_t beside = h == NULL ? 0
					    : (uint32_t)sizeof(*h) +
						  proof_size(h->proof, r->me.config.replicas_count);
		if (h != NULL && h->size == beside)
			break;
		seq--;
	}
	return seq;
}

/* The snapshot is of a log that has come to nothing, or its record was lost with the journal. */
static bool
snapshot_is_foreign(const struct neobft *r)
{
	return r->executed >= r->start.seq && r->settled.rank != r->start.rank;
}

static void
strand(struct neobft *r)
{
	r->stranded = true;
	r->stable = 0;
	r->anchor = r->start.seq;
	r->floor = r->start.seq;
	r->top = r->start.seq;
	top_advance(r);
}

/*
 * What it said on top of a fetched state that missed the disk never left. It must not leave now: a
 * VIEW-CHANGE would report a lower bound.
 */
static void
promises_cut(struct neobft *r)
{
	r->bound = min_u64(r->bound, r->top);
	r->voted = min_u64(r->voted, r->top);
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		struct vote *vote = &neobft_self(r)->votes[i];
		if (vote->rank == r->start.rank && vote->seq > r->top)
			*vote = (struct vote){0};
	}
}

void
neobft_remember_resume(struct neobft *r, struct outbox *out)
{
	const struct start *start = &r->start;
	struct peer *self = neobft_self(r);
	r->silent = r->lost;
	r->eased_ns = r->me.now_ns;
	self->wish = self->wish > r->me.view ? self->wish : r->me.view;
	/* The journal does not tell whether it began with a loss of memory. */
	r->former_wish = r->me.view + NEOBFT_WISHES_AHEAD;
	if (neobft_awaits_state(r)) {
		neobft_begin_adopt(r, out);
		state_know(r, start->rank, start->seq, start->state32);
		neobft_remember_news(r, out); /* before any entry of the new log */
	}
	r->news |= NEOBFT_NEWS_STATE; /* clears SILENT_IF_OLDER */
	if (snapshot_is_foreign(r))
		strand(r);
	else if (r->executed < start->seq && !neobft_remember_leads(r, start->seq))
		r->stranded = true;
	else if (r->executed < start->seq)
		r->retrace = start->seq;
	if (r->active) {
		r->bound = r->top;
		r->voted = voted_last(r);
	}
	/* Who changes the view executes nothing by itself; but others may ask for such a state. */
	else if (!r->stranded && r->voted > r->executed && r->voted > start->seq &&
		 r->voted <= r->top)
		r->retrace = r->voted;
	promises_cut(r);
	r->unproven = r->active ? 0 : r->bound + 1;
	neobft_log_restart(r);
	if (r->stranded)
		neobft_sync_catch_up(r, out);
	else if (r->active && r->executed == start->seq && start->seq != 0)
		neobft_sync_taken(r, start->seq, start->state32, out);
}

/* Has it voted in the log's view, with a state that came from `settled` by this log alone? */
static bool
start_was_reached(const struct neobft *r)
{
	const struct vote *base = &r->settled;
	if (r->stranded || neobft_awaits_state(r) || (base->rank == 0 && base->seq != 0) ||
	    r->installed.rank > base->rank ||
	    (r->installed.rank == base->rank && r->installed.seq > base->seq))
		return false;
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		if (r->peers[r->me.config.self].votes[i].rank == r->start.rank)
			return true;
	}
	return false;
}

bool
neobft_remember_accepted(const void *self, struct delivery *d)
{
	const struct neobft *r = self;
	d->reached = start_was_reached(r);
	/* Until a view has a stable checkpoint, replay ends among the entries of earlier ones. */
	d->diverged = r->stranded || (d->seq <= r->start.seq && !is_kept(r, d->seq)) ||
		      (r->nonce == 0 && (neobft_awaits_state(r) || snapshot_is_foreign(r)));
	if (d->diverged || d->seq > r->top || !is_kept(r, d->seq))
		return false;
	d->checkpoint = d->seq == r->start.seq;
	memcpy(d->digest, r->start.state32, 32);
	const struct message_header *h = (const void *)neobft_log_bytes(r, d->seq);
	d->batch = (const uint8_t *)(h + 1);
	d->batch_size =
	    h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, r->me.config.replicas_count);
	return true;
}
