/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The beginning of a view: a slot without a request, and a checkpoint of which q replicas have
 * signed the same. Each signs one per view, so there are no two.
 *
 * The signers may have undone that state by the time the proof turns up. So a replica keeps its old
 * log, and speaks for it in view changes, until it has built or fetched the state, or f + 1 others
 * have adopted the beginning. Hence some correct replica can always serve the state of the highest
 * rank that a correct replica has. With a journal that state must be on disk first, or follow from
 * what is. See replica.h. One core.
 */
#include "protocols/neobft/replica.h"

enum {
	LATE_PROOFS_MAX = 8,
	ATTEMPT_PART = 4, /* of the timeout: so long a leader tries to get a late proof's state */
};

static uint32_t
signatures_size(uint64_t signers)
{
	return signers_size(signers, SIGNATURE_SIZE);
}

/* ---- entering ------------------------------------------------------------------------------ */

static void
view_enter(struct neobft *r, const struct start *start, struct outbox *out)
{
	struct peer *self = neobft_self(r);
	r->me.view = start->rank - 1;
	self->wish = self->wish > r->me.view ? self->wish : r->me.view;
	r->active = true;
	r->offered.present = false;
	r->change_ns = r->me.now_ns;
	r->eased_ns = r->me.now_ns;
	r->trusted_ns = r->me.now_ns;
	if (r->nonce != 0)
		outbox_note(out, "view %lu begins at slot %lu", r->me.view, start->seq, 0);
}

void
neobft_begin_take(struct neobft *r, struct outbox *out)
{
	const struct start *start = &r->begun.head.start;
	r->start = *start;
	r->anchor = start->seq;
	r->top = start->seq;
	r->bound = start->seq;
	r->voted = 0;
	r->unproven = 0;
	r->quorum_ns = 0;
	r->offered.present &= r->offered.offer.rank >= start->rank;
	neobft_remember_start(r);
	r->proven = (struct vote){0};
	r->starting = false;
	r->tail = false;
	r->retrace = 0;
	r->news |= NEOBFT_NEWS_BEGUN;
	r->figures.new_views++;
	if (start->rank > r->me.view)
		view_enter(r, start, out);
}

void
neobft_begin_adopt(struct neobft *r, struct outbox *out)
{
	check(neobft_awaits_state(r));
	for (uint32_t i = 0; i < NEOBFT_UNSTABLE_MAX; i++)
		r->buried += r->recent[i] > r->anchor;
	r->begun = r->next;
	/* A snapshot counts as stable, but may be of a beginning that is now bypassed. */
	r->stable = min_u64(r->stable, r->begun.head.start.seq);
	neobft_begin_take(r, out);
	neobft_log_restart(r);
}

/* ---- the state at a beginning ---------------------------------------------------------------- */

/* Does this log lead to that beginning? */
static bool
can_build(const struct neobft *r, const struct start *next)
{
	uint64_t seq = next->seq;
	bool shared = seq == r->start.seq && seq == r->anchor &&
		      digest_equal(next->state32, r->start.state32);
	return !r->stranded && r->fetching.seq == 0 &&
	       (shared || (seq > r->anchor && seq <= r->top + 1));
}

/* One step towards that state. Returns its digest once the state is there, else NULL. */
static const uint8_t *
build(struct neobft *r, uint64_t seq, struct outbox *out)
{
	if (r->moving || r->retrace != 0)
		return NULL;
	if (r->delivered == seq && (r->tail || seq == r->start.seq)) {
		if (r->executed < seq)
			return NULL;
		return r->tail ? r->tail32 : r->start.state32;
	}
	if (r->tail || r->delivered >= seq || neobft_execute_is_crowded(r)) {
		neobft_execute_undo(r, out);
	} else {
		r->starting = true;
		r->ending = seq - 1;
	}
	return NULL;
}

/* Have f + 1 replicas adopted this rank or a later one? */
static bool
is_held(const struct neobft *r, uint64_t rank)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += r->peers[i].rank >= rank;
	return count >= quorum_weak(r->me.config.faults);
}

/*
 * A liar that withholds its confirmation is the only one with the proof. If it shows that to one
 * replica in the next view, the correct ones differ in rank. That view fails, and leaves the liar
 * with another proof. So after several late proofs the leader alone decides on them, before its
 * offer. With a timeout that is long enough, no correct replica then has a higher rank than it.
 */
bool
neobft_leader_chooses_rank(const struct neobft *r)
{
	return r->late_proofs >= protocol_table(&r->me.config, LATE_PROOFS_MAX);
}

static bool
is_optional(const struct neobft *r, uint64_t rank)
{
	return r->me.view >= rank && r->peers[neobft_leader(r)].rank < rank && !is_held(r, rank) &&
	       RULE(NEOBFT_ADOPTS_UNHELD);
}

static bool
is_declined(const struct neobft *r, uint64_t rank)
{
	return neobft_leader_chooses_rank(r) && is_optional(r, rank) &&
	       (neobft_leader(r) != r->me.config.self || r->offered.present);
}

/*
 * Can the view that is being changed to do without this rank? Then q replicas have left that view
 * without entering it, so nothing was answered there.
 */
static bool
is_bypassed(const struct neobft *r, uint64_t rank)
{
	uint32_t count = 0;
	/* After the highest proof, which may be a decoy, each replica's rank has a turn. */
	uint64_t n = r->me.config.replicas_count;
	check(n > 0);
	uint64_t turn_ns = neobft_timeout_ns(r) / ATTEMPT_PART / n + 1;
	uint64_t turn = (r->me.now_ns - r->change_ns) / turn_ns;
	bool tries = neobft_leader_chooses_rank(r) && neobft_leader(r) == r->me.config.self &&
		     (turn < n || (turn < 2 * n && r->peers[turn - n].stand.leaving.rank == rank));
	if (!is_optional(r, rank) || tries)
		return false;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stand *stand = &r->peers[i].stand;
		count += stand->present && stand->view == r->me.view && stand->leaving.rank < rank;
	}
	return count >= r->me.quorum;
}

void
neobft_begin_advance(struct neobft *r, struct outbox *out)
{
	const struct start *next = &r->next.head.start;
	struct vote state = {.rank = next->rank, .seq = next->seq};
	memcpy(state.state32, next->state32, 32);
	bool lasts = neobft_remember_is_saved(r, out) || is_held(r, state.rank);
	/* Its snapshot replaces the old log's, so this beginning can no longer be bypassed here. */
	if (r->arrived) {
		if (lasts) {
			neobft_begin_adopt(r, out);
			neobft_execute_install(r, &state, out);
		}
		return;
	}
	/* NOLINTNEXTLINE(clang-analyzer-deadcode.DeadStores): read by a mutant */
	bool undone = !r->me.config.durable && r->executed != state.seq;
	/* A new member may be fetching the epoch's opening state, which the holders will drop. */
	bool baseless = r->start.rank == 0 && r->moving && is_held(r, state.rank);
	/* A transfer may take many views, and every quorum may need its source. */
	bool declined =
	    is_declined(r, state.rank) && (r->fetching.rank != state.rank || r->offered.present);
	if (can_build(r, next) && !baseless && !declined &&
	    (RULE(NEOBFT_ADOPTS_UNHELD) || !undone)) {
		const uint8_t *built32 =
		    RULE(NEOBFT_STATE_KEPT) ? build(r, state.seq, out) : state.state32;
		if (built32 == NULL || !lasts)
			return;
		if (digest_equal(built32, state.state32)) {
			neobft_begin_adopt(r, out);
			neobft_sync_taken(r, state.seq, state.state32, out);
			return;
		}
	}
	if (declined || is_bypassed(r, state.rank)) {
		r->starting &= !declined;
		r->next.head.start.rank = 0;
		neobft_sync_catch_up(r, out);
		return;
	}
	if (neobft_sync_retrace(r))
		return;
	/* Those who hold it may have dropped the state for a later checkpoint: see sync.c. */
	if (is_held(r, state.rank) || !RULE(NEOBFT_ADOPTS_UNHELD))
		neobft_begin_adopt(r, out);
	if (r->fetching.seq != state.seq || r->fetching.rank != state.rank)
		neobft_execute_fetch(r, &state, out);
}

static void
proof_take(struct neobft *r, const struct begun *begun, struct outbox *out)
{
	uint64_t rank = begun->head.start.rank;
	if (rank <= r->start.rank)
		return;
	if (rank <= r->me.view && rank != r->next.head.start.rank && r->proof_view < r->me.view) {
		r->late_proofs++;
		r->proof_view = r->me.view;
	}
	if (rank <= r->next.head.start.rank || r->arrived || is_declined(r, rank) ||
	    is_bypassed(r, rank))
		return;
	r->next = *begun;
	r->starting = false;
	if (r->me.view < rank - 1)
		neobft_view_leave(r, rank - 1, out);
	else
		neobft_begin_advance(r, out);
}

/* ---- VIEW-CONFIRM -----------------------------------------------------------------------------
 */

void
neobft_begin_confirm(const struct neobft *r, struct outbox *out)
{
	struct draft draft = {
	    .type = NEOBFT_VIEW_CONFIRM,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(r->made),
	    .view = r->made.rank - 1,
	    .seq = r->made.seq,
	    .body = &r->made,
	};
	member_send(&r->me, r->me.everybody, &draft, out);
}

void
neobft_begin_make(struct neobft *r, struct outbox *out)
{
	/* After a view without requests the next one shares its slot, so failed views use up none.
	 */
	bool shared = r->start.rank != 0 && r->offered.seq == r->start.seq;
	const uint8_t *state32 = build(r, r->offered.seq + (shared ? 0 : 1), out);
	if (state32 == NULL)
		return;
	r->made = (struct start){
	    .rank = r->me.view + 1,
	    .seq = r->executed,
	    .life = r->offered.offer.life,
	    .number = r->offered.offer.number,
	};
	r->made_from = r->start.rank;
	memcpy(r->made.state32, state32, 32);
	r->news |= NEOBFT_NEWS_SAID;
	neobft_begin_confirm(r, out);
}

void
neobft_begin_on_confirm(struct neobft *r, const struct message *m, struct outbox *out)
{
	struct peer *p = &r->peers[m->header->sender];
	struct start start;
	memcpy(&start, m->body, sizeof(start));
	if (start.rank != m->header->view + 1 || start.seq != m->header->seq)
		return;
	if (start.rank <= p->confirmed.rank) {
		r->figures.conflicts += start.rank == p->confirmed.rank &&
					memcmp(&start, &p->confirmed, sizeof(start)) != 0;
		return;
	}
	p->confirmed = start;
	memcpy(p->digest32, m->header->digest, 32);
	memcpy(p->signature64, m->proof, SIGNATURE_SIZE);
	struct begun begun = {.head = {.start = start}};
	memcpy(begun.head.digest32, p->digest32, 32);
	uint32_t needed = RULE(NEOBFT_BEGINS_ALONE) ? r->me.quorum : 1;
	uint32_t count = 0;
	replica_set signers = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count && count < needed; i++) {
		if (memcmp(&r->peers[i].confirmed, &start, sizeof(start)) != 0)
			continue;
		signers |= replica_bit(i);
		memcpy(begun.signatures64[count++], r->peers[i].signature64, SIGNATURE_SIZE);
	}
	begun.head.signers = signers_write(signers, begun.signatures64[count]);
	if (count == needed)
		proof_take(r, &begun, out);
}

/* ---- VIEW-BEGUN ---------------------------------------------------------- */

void
neobft_begin_show(const struct neobft *r, replica_set to, struct outbox *out)
{
	const struct begun_head *head = &r->begun.head;
	uint32_t size = signatures_size(head->signers);
	struct draft draft = {
	    .type = NEOBFT_VIEW_BEGUN,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = (uint32_t)sizeof(*head) + size,
	    .view = head->start.rank - 1,
	    .seq = head->start.seq,
	};
	if (head->start.rank == 0)
		return;
	uint8_t *body = member_send(&r->me, to, &draft, out);
	memcpy(body, head, sizeof(*head));
	memcpy(body + sizeof(*head), r->begun.signatures64, size);
}

enum verdict
neobft_begin_screen_begun(const struct neobft *r, const struct message *m, struct claims *claims)
{
	const struct begun_head *head = (const void *)m->body;
	const uint8_t *signature64 = m->body + sizeof(*head);
	if (m->header->proof != PROOF_NONE || m->body_size < sizeof(*head) ||
	    !signers_exist(head->signers, r->me.everybody) ||
	    signers_count(head->signers) != r->me.quorum ||
	    m->body_size != sizeof(*head) + signatures_size(head->signers) ||
	    head->start.rank <= r->start.rank || head->start.rank > UINT64_MAX / 2)
		return VERDICT_DROP;
	claims_add_digest(claims, &head->start, sizeof(head->start), head->digest32);
	struct draft confirm = {
	    .type = NEOBFT_VIEW_CONFIRM,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = sizeof(head->start),
	    .view = head->start.rank - 1,
	    .seq = head->start.seq,
	    .digest32 = head->digest32,
	};
	replica_set rest =
	    signers_read(head->signers, signature64, SIGNATURE_SIZE, r->me.everybody);
	for (; rest != 0; rest &= rest - 1) {
		struct message_header *header = claims_scratch(claims);
		*header = member_header(&r->me, set_first(rest), &confirm);
		claims_add_signature(claims, header->sender, header, signature64);
		signature64 += SIGNATURE_SIZE;
	}
	return VERDICT_STEP;
}

void
neobft_begin_on_begun(struct neobft *r, const struct message *m, struct outbox *out)
{
	struct begun begun = {0};
	memcpy(&begun, m->body, m->body_size);
	proof_take(r, &begun, out);
}
