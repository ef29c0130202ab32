/* SPDX-License-Identifier: Apache-2.0 */
/* See checkpoints.h. */
#include "protocols/bft/checkpoints.h"

#include "protocols/common/mutant.h"
#include "protocols/common/numbers.h"

/* In the journal, the view of an amplified vote. It holds without the state. */
static const uint64_t VIEW_AMPLIFIED = UINT64_MAX;

enum verdict
checkpoints_screen(const struct checkpoints *c, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (!member_proof_fits(c->me, h) || m->body_size != 0)
		return VERDICT_DROP;
	if (h->seq <= c->stable || h->seq % c->me->config.checkpoint_interval != 0)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, c->me->config.self);
	return VERDICT_STEP;
}

static struct checkpoint *
place_of(const struct checkpoints *c, struct checkpoint *list, uint64_t seq)
{
	return &list[seq / c->me->config.checkpoint_interval % CHECKPOINTS_KEPT];
}

static void
checkpoint_set(struct checkpoint *to, uint64_t seq, const uint8_t *digest32)
{
	to->seq = seq;
	memcpy(to->digest32, digest32, 32);
}

/* ---- what is stable -------------------------------------------------------------- */

/* "the low-water mark h is equal to the sequence number of the last stable checkpoint" */
static void
stable_advance(struct checkpoints *c, uint64_t seq, struct outbox *out)
{
	uint64_t before = c->stable;
	check(seq > before);
	c->stable = seq;
	memcpy(c->stable32, c->stable_seen.digest32, sizeof(c->stable32));
	/* It may be stable here before the own vote, which others need if f voters are down. */
	struct checkpoint *vote = place_of(c, c->votes[c->me->config.self], seq);
	if (vote->seq < seq)
		*vote = c->stable_seen;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_STABLE;
	d->seq = seq;
	if (c->hooks.on_stable != NULL)
		c->hooks.on_stable(c->self, before, out);
}

void
checkpoints_settle(struct checkpoints *c, struct outbox *out)
{
	const struct checkpoint *seen = &c->stable_seen;
	if (seen->seq <= c->stable || c->hooks.reach(c->self).executed < seen->seq)
		return;
	const struct checkpoint *own = checkpoints_own(c, seen->seq);
	/*
	 * A later state was fetched: one of f + 1 who vouch for it is correct, and came by here.
	 * Were only that later checkpoint to count, our window would stay where it was, and others
	 * who have yet to commit what is between might wait for our votes for ever.
	 */
	bool skipped = own == NULL && seen->seq < c->skipped && RULE(BFT_SKIPPED);
	if (skipped || (own != NULL && digest_equal(own->digest32, seen->digest32))) {
		stable_advance(c, seen->seq, out);
	} else if (own != NULL && !c->moving) {
		/* Our state is not what q replicas have: nobody may be served from it. */
		outbox_note(out, "state differs from the stable checkpoint %lu: fetching it",
		    seen->seq, 0, 0);
		bool committed = c->hooks.reach(c->self).committed >= seen->seq;
		checkpoints_catch_up(c, out);
		if (committed)
			outbox_diverged(out);
	}
}

void
checkpoints_vouch(struct checkpoints *c, uint64_t seq, const uint8_t *digest32)
{
	if (seq > c->vouched_seen.seq)
		checkpoint_set(&c->vouched_seen, seq, digest32);
	c->votable = max_u64(c->votable, seq);
}

void
checkpoints_prove(struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out)
{
	if (seq <= c->stable_seen.seq)
		return;
	checkpoint_set(&c->stable_seen, seq, digest32);
	c->votable = max_u64(c->votable, seq + c->me->config.checkpoint_interval);
	checkpoints_settle(c, out);
}

/* ---- votes ------------------------------------------------------------------------ */

/* The first vote of a replica for a checkpoint sticks; a later checkpoint's takes its place. */
static bool
vote_keep(struct checkpoints *c, uint16_t replica, uint64_t seq, const uint8_t *digest32)
{
	struct checkpoint *vote = place_of(c, c->votes[replica], seq);
	if (vote->seq > seq)
		return false;
	if (vote->seq == seq) {
		c->conflicts += !digest_equal(vote->digest32, digest32);
		return false;
	}
	checkpoint_set(vote, seq, digest32);
	return true;
}

static uint32_t
votes_count(struct checkpoints *c, const struct checkpoint *voted)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++) {
		const struct checkpoint *vote = place_of(c, c->votes[i], voted->seq);
		if (vote->seq == voted->seq && digest_equal(vote->digest32, voted->digest32))
			mask |= replica_bit(i);
	}
	return quorum_count(mask);
}

/* A protocol may need more replicas to commit, but a checkpoint need not wait for those. */
static uint32_t
quorum_of(const struct checkpoints *c)
{
	return min_u32(
	    c->me->quorum, quorum_size(c->me->config.replicas_count, c->me->config.faults));
}

/* "2f+1 checkpoint messages for n with the same digest d signed by different replicas" (4.3) */
static void
votes_judge(struct checkpoints *c, const struct checkpoint *voted, struct outbox *out)
{
	uint32_t count = votes_count(c, voted);
	uint32_t weak = quorum_weak(c->me->config.faults);
	uint32_t needed = RULE(BFT_STABLE_WEAK) ? quorum_of(c) : weak;
	/* One of f + 1 is correct: such a state may be fetched, though not yet relied on. */
	if (count >= weak)
		checkpoints_vouch(c, voted->seq, voted->digest32);
	if (count >= needed)
		checkpoints_prove(c, voted->seq, voted->digest32, out);
}

static void
vote_journal(const struct checkpoints *c, const struct checkpoint *vote, struct outbox *out)
{
	uint64_t view = vote->seq <= c->amplified ? VIEW_AMPLIFIED : c->me->view;
	member_keep(c->me, &(struct word){BFT_CHECKPOINT, view, vote->seq, vote->digest32},
	    &(struct kept){0}, out);
}

static void
vote_cast(struct checkpoints *c, const struct checkpoint *own, struct outbox *out)
{
	if (!vote_keep(c, c->me->config.self, own->seq, own->digest32))
		return;
	struct word word = {BFT_CHECKPOINT, c->me->view, own->seq, own->digest32};
	/* Others will drop the log that leads there, so the vote waits for the disk. */
	vote_journal(c, own, out);
	member_say(c->me, member_others(c->me), &word, out);
	votes_judge(c, own, out);
}

/* How many replicas have voted for this checkpoint or a later one. */
static uint32_t
voters_from(const struct checkpoints *c, uint64_t seq)
{
	replica_set mask = 0;
	for (uint32_t i = 0; i < c->me->config.replicas_count; i++) {
		for (uint32_t k = 0; k < CHECKPOINTS_KEPT; k++)
			mask |= c->votes[i][k].seq >= seq ? replica_bit(i) : 0;
	}
	return quorum_count(mask);
}

/* After `votable` may have grown. The end of a move does the same. */
static void
votes_release(struct checkpoints *c, struct outbox *out)
{
	if (!c->moving)
		checkpoints_vote(c, out);
}

void
checkpoints_on_message(struct checkpoints *c, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct checkpoint *vote = place_of(c, c->votes[h->sender], h->seq);
	if (h->seq > c->stable && vote_keep(c, h->sender, h->seq, h->digest))
		votes_judge(c, vote, out);
	/* A fetched state has skipped it. With f voters down it needs this replica's vote, too. */
	if (vote->seq > c->stable && vote->seq < c->skipped &&
	    checkpoints_own(c, vote->seq) == NULL &&
	    votes_count(c, vote) >= quorum_weak(c->me->config.faults))
		vote_cast(c, vote, out);
	/* Those who are ahead do not repeat their votes for earlier checkpoints. */
	uint64_t next = c->votable + c->me->config.checkpoint_interval;
	if (checkpoints_own(c, next) != NULL && voters_from(c, c->votable) >= quorum_of(c) &&
	    RULE(BFT_VOTES_WITHHELD))
		c->votable = next;
	votes_release(c, out);
}

void
checkpoints_vote(struct checkpoints *c, struct outbox *out)
{
	struct reach reach = c->hooks.reach(c->self);
	uint64_t votable = 0;
	/* An own vote may complete a quorum, and so release the next. */
	while (votable < c->votable) {
		votable = RULE(BFT_VOTES_AHEAD) ? c->votable : UINT64_MAX;
		uint64_t last = min_u64(votable, min_u64(reach.executed, reach.committed));
		for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
			const struct checkpoint *own = &c->own[i];
			if (own->seq > c->stable && own->seq <= last &&
			    own->seq > c->votes[c->me->config.self][i].seq)
				vote_cast(c, own, out);
		}
	}
}

void
checkpoints_taken(struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out)
{
	check(seq % c->me->config.checkpoint_interval == 0);
	checkpoint_set(place_of(c, c->own, seq), seq, digest32);
	checkpoints_vote(c, out);
	checkpoints_settle(c, out);
}

void
checkpoints_noted(struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out)
{
	check(seq % c->me->config.checkpoint_interval == 0);
	checkpoint_set(place_of(c, c->own, seq), seq, digest32);
	checkpoints_settle(c, out);
}

void
checkpoints_answer(const struct checkpoints *c, replica_set to, struct outbox *out)
{
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		const struct checkpoint *vote = &c->votes[c->me->config.self][i];
		struct word word = {BFT_CHECKPOINT, c->me->view, vote->seq, vote->digest32};
		if (vote->seq >= c->stable && vote->seq != 0)
			member_say(c->me, to, &word, out);
	}
}

void
checkpoints_restate(const struct checkpoints *c, struct outbox *out)
{
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		const struct checkpoint *vote = &c->votes[c->me->config.self][i];
		if (vote->seq > c->stable)
			vote_journal(c, vote, out);
	}
}

/* Beyond the snapshot a vote waits for its state, since a fetched one may have missed the disk. */
void
checkpoints_replay(struct checkpoints *c, const struct message_header *h, struct outbox *out)
{
	if (!RULE(BFT_VOTES_FORGOTTEN))
		return;
	if (h->view == VIEW_AMPLIFIED && c->fetches_stable)
		c->amplified = max_u64(c->amplified, h->seq);
	if (h->seq > c->stable && (h->seq < c->skipped || h->seq <= c->amplified))
		(void)vote_keep(c, c->me->config.self, h->seq, h->digest);
	c->votable = max_u64(c->votable, h->seq);
	votes_release(c, out);
}

void
checkpoints_replay_stable(
    struct checkpoints *c, uint64_t seq, const uint8_t *digest32, struct outbox *out)
{
	checkpoints_prove(c, seq, digest32, out);
	votes_release(c, out);
}

bool
checkpoints_recovered(struct checkpoints *c, uint64_t seq)
{
	if (c->former == 0)
		c->former = seq;
	return c->former < c->stable + c->me->config.checkpoint_interval;
}

/* ---- fetching the state ------------------------------------------------------------ */

bool
checkpoints_need_state(struct checkpoints *c, bool stalled)
{
	struct reach reach = c->hooks.reach(c->self);
	bool overdue = lag_is_overdue(&c->lag, c->me, min_u64(reach.executed, reach.committed),
	    max_u64(c->stable_seen.seq, c->vouched_seen.seq));
	return (stalled && checkpoints_behind(c)) || (overdue && !c->moving);
}

void
checkpoints_amplify(struct checkpoints *c, struct outbox *out)
{
	for (uint32_t k = 0; c->fetches_stable && k < CHECKPOINTS_KEPT; k++) {
		const struct checkpoint *own = &c->votes[c->me->config.self][k];
		const struct checkpoint *best = own;
		for (uint32_t i = 0; i < c->me->config.replicas_count; i++) {
			const struct checkpoint *vote = &c->votes[i][k];
			if (vote->seq > max_u64(best->seq, c->stable) &&
			    votes_count(c, vote) >= quorum_weak(c->me->config.faults))
				best = vote;
		}
		if (best == own)
			continue;
		c->amplified = max_u64(c->amplified, best->seq);
		vote_cast(c, best, out);
	}
}

/*
 * The stable checkpoint is ahead and the log does not lead there (or the own
 * state is wrong): "it fetches missing parts of the state" (TOCS'02, 6.2).
 */
void
checkpoints_catch_up(struct checkpoints *c, struct outbox *out)
{
	const struct checkpoint *target =
	    c->vouched_seen.seq > c->stable_seen.seq && !c->fetches_stable ? &c->vouched_seen
									   : &c->stable_seen;
	if (target->seq <= c->stable && target->seq <= c->hooks.reach(c->self).executed)
		return;
	/* A transfer goes on until it is done, or until others have dropped what it is for. */
	if (c->moving && target->seq == c->fetching)
		return;
	if (c->fetching == 0)
		c->fetching_ns = c->me->now_ns;
	c->fetching = target->seq;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_TRANSFER;
	d->seq = target->seq;
	d->at_least = true;
	memcpy(d->digest, target->digest32, 32);
	/* Named before it is here: what arrives has this digest, or nothing arrives. */
	*place_of(c, c->own, target->seq) = *target;
	c->moving = true;
	c->transfers++;
	if (c->hooks.on_transfer != NULL)
		c->hooks.on_transfer(c->self);
}

bool
checkpoints_on_state(struct checkpoints *c, const struct moved *moved)
{
	/* What was executed tentatively, and could not be undone, is not committed by that. */
	bool committed = moved->seq <= c->stable_seen.seq || moved->seq == c->fetching;
	/*
	 * A sibling instance may have fetched it, who knew of the checkpoint before us. Without
	 * its name it would never be stable here, and our log could not go on from there.
	 */
	if (moved->state_digest32 != NULL && moved->seq != 0 &&
	    moved->seq % c->me->config.checkpoint_interval == 0 &&
	    place_of(c, c->own, moved->seq)->seq <= moved->seq) {
		bool rolled_back = c->moving && c->fetching == 0;
		if (!rolled_back || checkpoints_own(c, moved->seq) == NULL)
			c->votable = max_u64(c->votable, moved->seq);
		checkpoint_set(place_of(c, c->own, moved->seq), moved->seq, moved->state_digest32);
	}
	if (moved->done && moved->seq > c->skipped)
		c->skipped = moved->seq;
	c->moving = false;
	c->fetching = 0;
	return committed;
}

void
checkpoints_resume(struct checkpoints *c, const struct moved *moved, struct outbox *out)
{
	checkpoints_vote(c, out);
	checkpoints_settle(c, out);
	if (!moved->done)
		checkpoints_catch_up(c, out);
}

void
checkpoints_forget(struct checkpoints *c, uint64_t seq)
{
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		if (c->own[i].seq > seq && c->own[i].seq != c->fetching)
			c->own[i].seq = 0;
	}
}

void
checkpoints_audit(const struct checkpoints *c)
{
	uint64_t interval = c->me->config.checkpoint_interval;
	check(c->stable % interval == 0);
	check(c->stable <= c->stable_seen.seq);
	check(c->fetching == 0 || c->moving);
	for (uint32_t i = 0; i < CHECKPOINTS_KEPT; i++)
		check(c->own[i].seq % interval == 0);
}
