/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The leader as learner and coordinator. It counts votes per slot, and appends a slot to its log
 * when a fast quorum has chosen a value, or when it proposes one in the classic round (coordinated
 * recovery, section 3.2). See fastpaxos.h. One core.
 */
#include "protocols/fastpaxos/fastpaxos.h"

/* ---- ballots ----------------------------------------------------------------------- */

size_t
fastpaxos_ballot_size(const struct protocol_config *config)
{
	return sizeof(struct ballot) + config->replicas_count * sizeof(uint64_t);
}

static struct ballot *
ballot_at(const struct vr *r, uint64_t seq)
{
	size_t offset = log_index(&r->log, seq) * fastpaxos_ballot_size(&r->me.config);
	return (void *)(fastpaxos_of(r)->ballots + offset);
}

/* NULL: nobody has voted there in this view. */
static struct ballot *
ballot_of(const struct vr *r, uint64_t seq)
{
	struct ballot *b = ballot_at(r, seq);
	return b->seq == seq && b->view == r->me.view ? b : NULL;
}

static bool
vote_backs(uint64_t vote, uint64_t value)
{
	return vote == value || (vote != FASTPAXOS_NONE && !RULE(VR_VOTES_BLIND));
}

/* It runs for each slot, and a loop over each half costs less than one over the set. */
static uint32_t
backers_count(const struct ballot *b, uint64_t value)
{
	uint32_t count = 0;
	for (uint64_t left = set_lower(b->voters); left != 0; left &= left - 1)
		count += vote_backs(b->values[__builtin_ctzll(left)], value);
	for (uint64_t left = set_upper(b->voters); left != 0; left &= left - 1)
		count += vote_backs(b->values[SET_HALF_BITS + __builtin_ctzll(left)], value);
	return count;
}

/* The mask of those that have voted for a value. */
static replica_set
backers(const struct ballot *b, uint64_t value)
{
	replica_set mask = 0;
	for (replica_set left = b->voters; left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		if (vote_backs(b->values[i], value))
			mask |= replica_bit(i);
	}
	return mask;
}

static uint32_t
fast_quorum(const struct vr *r)
{
	return RULE(VR_MAJORITY_FAST) ? specpaxos_of(r)->superquorum : r->me.quorum;
}

/* A value that a fast quorum has voted for is chosen, whatever happens in other slots. */
void
fastpaxos_tally(struct vr *r, uint32_t replica, uint64_t seq, uint64_t value)
{
	struct fastpaxos *f = fastpaxos_of(r);
	struct ballot *b = ballot_of(r, seq);
	if (b == NULL && (seq <= r->log.last || !fastpaxos_fits(r, seq)))
		return;
	if (b == NULL) {
		b = ballot_at(r, seq);
		*b = (struct ballot){.seq = seq, .view = r->me.view};
	}
	if (set_has(b->voters, replica))
		return;
	b->voters |= replica_bit(replica);
	b->values[replica] = value;
	f->counts = true;
	if (value == FASTPAXOS_NONE)
		return;
	if (f->top <= r->log.last)
		f->waiting_ns = r->me.now_ns;
	f->top = max_u64(f->top, seq);
	if (quorum_count(b->voters) < fast_quorum(r) || (b->picked && b->pick != value) ||
	    backers_count(b, value) < fast_quorum(r))
		return;
	b->pick = value;
	b->picked = b->chosen = true;
	f->few = false;
}

void
fastpaxos_on_vote(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	uint64_t word;
	memcpy(&word, m->body, sizeof(word));
	if (!vr_lives_meet(r, h->sender, word)) {
		vr_lives_correct(r, h, out);
		return;
	}
	if (!r->active || !vr_leads(r) || h->view != r->me.view)
		return;
	for (size_t i = 1; i < m->body_size / sizeof(word); i++) {
		memcpy(&word, m->body + i * sizeof(word), sizeof(word));
		fastpaxos_tally(r, h->sender, h->seq + i - 1, word);
	}
}

/* It recovers the log alone, so its votes must not have chosen any slot behind that. */
void
fastpaxos_forget(struct vr *r, uint16_t replica)
{
	uint64_t end = r->log.last + specpaxos_of(r)->tentative_max;
	for (uint64_t seq = r->log.committed + 1; seq <= end; seq++) {
		struct ballot *b = ballot_of(r, seq);
		if (b == NULL || (b->voters & replica_bit(replica)) == 0)
			continue;
		b->voters &= ~replica_bit(replica);
		b->chosen &= seq <= r->log.last;
	}
}

/* ---- the classic round ------------------------------------------------------------- */

/*
 * The votes of a majority serve as phase 1b of the classic round. If they leave a value that a fast
 * quorum may have voted for, the coordinator must pick it; else it may pick any (figure 2). There
 * is at most one such value. While there is one, the missing votes are awaited.
 */
static bool
pick(const struct vr *r, struct ballot *b)
{
	if (b == NULL || b->picked)
		return b != NULL;
	uint32_t missing = r->me.config.replicas_count - quorum_count(b->voters);
	uint64_t possible = FASTPAXOS_NONE;
	if (quorum_count(b->voters) < r->me.quorum)
		return false;
	for (replica_set left = b->voters; left != 0 && possible == FASTPAXOS_NONE;
	     left &= left - 1) {
		uint64_t value = b->values[set_first(left)];
		if (backers_count(b, value) + missing >= fast_quorum(r))
			possible = value;
	}
	if (possible != FASTPAXOS_NONE && !fastpaxos_of(r)->few)
		return false;
	bool bound = possible != FASTPAXOS_NONE && RULE(VR_OWN_VALUE);
	b->pick = bound ? possible : fastpaxos_staged(r, b->seq);
	b->picked = true;
	return true;
}

bool
fastpaxos_is_picked(const struct vr *r, uint64_t seq, uint64_t value)
{
	const struct ballot *b = ballot_of(r, seq);
	return b != NULL && b->picked && b->pick == value;
}

/* What has become of a value in the slots around another. */
enum prospect { PROSPECT_NONE, PROSPECT_VOTED, PROSPECT_PICKED };

static enum prospect
prospect_near(const struct vr *r, uint64_t seq, uint64_t value)
{
	enum prospect best = PROSPECT_NONE;
	for (uint64_t at = seq - min_u64(seq - 1, FASTPAXOS_NEAR); at <= seq + FASTPAXOS_NEAR;
	     at++) {
		const struct ballot *b = ballot_of(r, at);
		if (b != NULL && b->picked && b->pick == value)
			return PROSPECT_PICKED;
		if (b != NULL && !b->picked && (backers(b, value) & member_others(&r->me)) != 0)
			best = PROSPECT_VOTED;
	}
	return best;
}

/*
 * The leader's own request has lost its slot, and goes to the sequencer again. If a follower has
 * voted for it nearby, that one sends it to the pool should it lose there, too. But the pool relays
 * a request only once, and not while it is marked.
 */
static void
loser_propose(struct vr *r, uint64_t seq, struct outbox *out)
{
	uint64_t value = fastpaxos_staged(r, seq);
	uint32_t size;
	if (value == FASTPAXOS_NONE || !RULE(VR_LOSERS_DROPPED))
		return;
	enum prospect prospect = prospect_near(r, seq, value);
	if (prospect == PROSPECT_PICKED)
		return;
	const uint8_t *batch = vr_log_waiting(r, seq, &size);
	const struct message_header *request = (const void *)batch_cursor(batch, size).at;
	struct client_state *c = requests_client(&r->requests, request->sender);
	if (c->marked == request->seq)
		c->marked--;
	if (prospect == PROSPECT_VOTED && requests_pending(&r->requests, request->sender) == NULL)
		return;
	sequenced_resubmit(r, request, out);
	specpaxos_of(r)->displaced++;
}

/* One that is in the pool has been relayed from there, which happens only once. */
void
fastpaxos_on_late(struct vr *r, const struct message *m, struct outbox *out)
{
	struct batch_cursor cursor = batch_cursor(m->body, m->body_size);
	struct message request;
	if (!batch_next(&cursor, &r->me.scope, &request) || specpaxos_is_known(r, request.header) ||
	    !RULE(VR_LOSERS_DROPPED))
		return;
	if (requests_pending(&r->requests, request.header->sender) != NULL)
		sequenced_resubmit(r, request.header, out);
	else
		requests_take(&r->requests, &request, vr_orderer(r), out);
}

void
fastpaxos_supply(
    struct vr *r, uint64_t seq, const uint8_t *batch, uint32_t size, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	uint64_t value = fastpaxos_value(batch, size);
	if (seq <= r->log.last || !vr_log_fits(r, seq) || !fastpaxos_is_picked(r, seq, value) ||
	    fastpaxos_staged(r, seq) == value)
		return;
	loser_propose(r, seq, out);
	fastpaxos_stage(r, seq, batch, size, out);
	requests_mark(&r->requests, batch, size);
	f->own_last = max_u64(f->own_last, seq);
	f->realigns = f->counts = true;
}

/* The leader was not among the voters: it asks for the requests of the next slots. */
static void
requests_fetch(struct vr *r, struct outbox *out)
{
	uint64_t first = r->log.last + 1;
	uint64_t end = first;
	progress_note(&r->gap, &r->me, first);
	if (first <= r->gap.end)
		return;
	uint64_t last = progress_window_open(&r->gap, &r->me, first);
	while (end < last && pick(r, ballot_of(r, end + 1)))
		end++;
	r->gap.end = end;
	fastpaxos_fetch(r, first, out);
}

/*
 * Phase 2a for a slot that has joined the log; the SYNC that follows completes it. The request goes
 * to those that may lack it. Followers send back requests that lost, which then need not wait.
 */
static void
propose(struct vr *r, const struct ballot *b, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	replica_set agreeing = backers(b, b->pick);
	f->hurries = f->realigns = true;
	sequenced_of(r)->detour_ns = r->me.now_ns + r->tick_ns + r->me.config.round_trip_ns;
	vr_order_send(r, b->seq, member_others(&r->me) & ~agreeing, out);
}

/* ---- the log ----------------------------------------------------------------------- */

static void
commit(struct vr *r, struct outbox *out)
{
	uint64_t end = r->log.committed;
	for (; end < r->log.last; end++) {
		const struct ballot *b = ballot_of(r, end + 1);
		if (b == NULL || !b->chosen)
			break;
	}
	vr_order_decide(r, r->me.quorum == 1 ? r->log.last : end, out);
}

/* A step ends with the first slot whose votes differ, because that sends a request. */
void
fastpaxos_settle(struct vr *r, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	uint64_t first = r->log.last + 1;
	uint64_t end = r->log.last;
	const struct ballot *disputed = NULL;
	bool lacks = false;
	while (disputed == NULL && vr_log_fits(r, end + 1) && pick(r, ballot_of(r, end + 1))) {
		const struct ballot *b = ballot_of(r, end + 1);
		if (b->pick == FASTPAXOS_NONE) {
			loser_propose(r, b->seq, out);
			fastpaxos_stage(r, b->seq, NULL, 0, out);
		}
		lacks = fastpaxos_staged(r, b->seq) != b->pick;
		if (lacks)
			break;
		end++;
		f->slots_fast += b->chosen;
		f->slots_classic += !b->chosen;
		f->hurries |= !b->chosen;
		if (b->pick == FASTPAXOS_NONE || backers(b, b->pick) != b->voters)
			disputed = b;
	}
	f->counts = disputed != NULL;
	if (end >= first) {
		if (r->log.last == r->log.committed)
			r->progress_ns = r->me.now_ns;
		fastpaxos_adopt(r, first, end, out);
		f->own_last = max_u64(f->own_last, end);
		f->waiting_ns = r->me.now_ns;
	}
	if (disputed != NULL)
		propose(r, disputed, out);
	if (lacks)
		requests_fetch(r, out);
	commit(r, out);
}

uint64_t
fastpaxos_stall_ns(const struct vr *r)
{
	const struct fastpaxos *f = fastpaxos_of(r);
	if (f->top <= r->log.last || !r->active || !vr_leads(r))
		return TIME_NEVER;
	return f->waiting_ns + fastpaxos_patience_ns(r);
}

/* Without the votes of a majority the classic round needs a phase 1 of its own. */
void
fastpaxos_on_stall(struct vr *r, struct outbox *out)
{
	struct fastpaxos *f = fastpaxos_of(r);
	f->few = f->counts = f->realigns = true;
	r->gap.end = 0;
	f->waiting_ns = r->me.now_ns;
	vr_view_on_heard(r, f->top);
	struct ballot *b = ballot_of(r, r->log.last + 1);
	/* The voters of a pick may have died with its request. It is not proposed yet. */
	if (b != NULL && b->picked && !b->chosen)
		b->picked = false;
	else if (pick(r, b))
		return;
	f->asked = f->top;
	f->voted = r->log.last; /* a busy engine may have dropped its own votes, too */
	f->hurries = true;
	fastpaxos_abstain(r, f->asked, out);
}
