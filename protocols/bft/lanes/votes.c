/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Who holds what. Votes go to all replicas, many in one message, so nobody verifies certificates.
 * A tip with 2f + 1 votes has f + 1 correct holders, who can convince anybody (cuts.c). Votes only
 * steer what is proposed, so they wait for no disk. See lanes.h. One core.
 */
#include "protocols/bft/lanes/inner.h"

enum { VOTES_PER_TRIP = 16 };

static bool
is_strong(const struct lanes *l, replica_set voters)
{
	return set_count(voters) >= quorum_of_kind(QUORUM_OF_STRONG, l->n, l->me->config.faults);
}

uint64_t
lanes_offer(const struct lanes *l, const struct data_lane *lane, bool optimistic)
{
	if (set_has(lane->resetters, l->me->config.self) && is_strong(l, lane->resetters))
		return era_after(lane->cursor);
	return optimistic && lane->dissenters == 0 ? lane->head : lane->proven;
}

/*
 * A replica that fetches a state votes for no batch. If a faulty one withholds its votes, too, only
 * its own lane is served, and may keep the laggard behind. The other correct replicas are at least
 * f + 1, and a leader can supply its own batches. With fewer votes, its link may be losing them.
 */
uint64_t
lanes_tip_of(const struct lanes *l, const struct data_lane *lane, bool optimistic)
{
	uint64_t offered = lanes_offer(l, lane, optimistic);
	bool insists = l->overdue && lane->author == l->me->config.self;
	for (uint64_t position = lane->head; insists && position > offered; position--) {
		replica_set voters = place_at(l, lane, position)->voters;
		if (set_count(voters) >= quorum_weak(l->me->config.faults))
			return position;
	}
	return offered;
}

static void
set_put(replica_set *set, uint16_t member, bool present)
{
	*set = present ? *set | replica_bit(member) : *set & ~replica_bit(member);
}

void
lanes_refresh(struct lanes *l, const struct data_lane *lane)
{
	set_put(&l->pending, lane->author, lanes_offer(l, lane, false) > lane->committed);
	set_put(&l->fresh[false], lane->author, lanes_tip_of(l, lane, false) > lane->proposed);
	set_put(&l->fresh[true], lane->author, lanes_offer(l, lane, true) > lane->proposed);
	for (uint32_t i = 0; i < LANES_POLLS; i++)
		l->news |= l->polls[i].open;
}

void
lanes_votes_void(const struct lanes *l, struct data_lane *lane, replica_set peers)
{
	lane->voided |= peers;
	lane->proven = lane->cursor;
	for (uint64_t position = lane->cursor + 1; position <= lane->head; position++) {
		struct lanes_place *p = place_at(l, lane, position);
		p->voters &= ~peers;
		if (is_strong(l, p->voters))
			lane->proven = position;
	}
	/* A liar may withdraw its vote just while this replica proposes. */
	lane->due = min_u64(lane->due, lanes_offer(l, lane, false));
}

/* A vote is also one for all ancestors. */
static void
voters_add(const struct lanes *l, struct data_lane *lane, uint64_t position, replica_set voters)
{
	for (; position > lane->cursor; position--) {
		struct lanes_place *p = place_at(l, lane, position);
		if ((voters & ~p->voters) == 0)
			return;
		p->voters |= voters;
		if (position > lane->proven && is_strong(l, p->voters))
			lane->proven = position;
	}
}

static void
vote_count(
    const struct lanes *l, struct data_lane *lane, uint16_t peer, const struct lanes_tip *tip)
{
	if (tip->position <= lane->cursor || tip->position > lane->head ||
	    digest_is_zero(tip->digest32))
		return;
	if (digest_equal(place_at(l, lane, tip->position)->held->digest, tip->digest32)) {
		voters_add(l, lane, tip->position, replica_bit(peer) & ~lane->voided);
	} else {
		lane->dissenters |= replica_bit(peer);
		lanes_votes_void(l, lane, replica_bit(peer));
	}
}

/* A batch is its author's vote. */
void
lanes_on_head(struct lanes *l, struct data_lane *lane)
{
	replica_set own = replica_bit(l->me->config.self);
	lane->voided = 0;
	if (lane->head == lane->cursor + 1)
		lane->stuck_ticks = 0;
	voters_add(l, lane, lane->head, own | replica_bit(lane->author));
	l->unvoted |= replica_bit(lane->author) & ~own;
	for (replica_set rest = lane->ahead; rest != 0; rest &= rest - 1) {
		uint16_t peer = set_first(rest);
		struct lanes_early *early = &lane->early[peer];
		/* The author's may be for a batch that a power cut has kept from leaving. */
		if (peer == lane->author) {
			set_put(&lane->ahead, peer, early->newest.position > lane->head);
			continue;
		}
		if (early->oldest.position <= lane->head) {
			vote_count(l, lane, peer, &early->oldest);
			early->oldest = early->newest;
		}
		if (early->newest.position <= lane->head) {
			vote_count(l, lane, peer, &early->newest);
			lane->ahead &= ~replica_bit(peer);
		}
	}
}

static void
early_keep(struct data_lane *lane, uint16_t peer, const struct lanes_tip *tip)
{
	struct lanes_early *early = &lane->early[peer];
	if (!set_has(lane->ahead, peer))
		*early = (struct lanes_early){*tip, *tip};
	else if (tip->position >= early->newest.position)
		early->newest = *tip;
	lane->ahead |= replica_bit(peer);
}

bool
lanes_wish_is_new(const struct lanes *l, const struct message *m)
{
	const struct message_header *h = m->header;
	return m->body_size == 0 && h->sender < l->n && h->seq != 0 &&
	       h->seq == era_after(l->of[h->sender].cursor) &&
	       !set_has(l->of[h->sender].resetters, l->me->config.self);
}

/* A reset drops batches, so it takes the author's signature. Any holder of that convinces all. */
void
lanes_on_wish(struct lanes *l, const struct message *m)
{
	struct data_lane *lane = &l->of[m->header->sender];
	check(m->header->size == sizeof(lane->wish));
	cell_store_message(NULL, &lane->wish, m);
	lane->resetters |= replica_bit(l->me->config.self) | replica_bit(lane->author);
	l->unvoted |= replica_bit(lane->author);
	l->unshown |= replica_bit(lane->author);
	lanes_refresh(l, lane);
}

/* The own wish goes to this replica first, and comes back signed. */
void
lanes_wish_send(struct lanes *l, struct outbox *out)
{
	const struct data_lane *lane = &l->of[set_first(l->unshown)];
	const struct draft draft = {.type = l->type + LANES_BATCH,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .seq = era_after(lane->cursor)};
	l->unshown &= l->unshown - 1;
	if (set_has(lane->resetters, l->me->config.self)) {
		outbox_relay(out, outbox_send(out, member_others(l->me)), &lane->wish.header);
	} else {
		check(lane->author == l->me->config.self);
		member_send(l->me, replica_bit(lane->author), &draft, out);
	}
}

void
lanes_on_vote(struct lanes *l, const struct message *m)
{
	struct tips tips = tips_of_message(m);
	uint16_t peer = m->header->sender;
	for (const struct lanes_tip *tip = tips.list; tip < tips.list + tips.count; tip++) {
		struct data_lane *lane = &l->of[tip->lane];
		if (era_after(tip->position) != era_after(lane->cursor))
			continue;
		if (tip->resets != 0)
			lane->resetters |= replica_bit(peer);
		if (tip->position > lane->head)
			early_keep(lane, peer, tip);
		else
			vote_count(l, lane, peer, tip);
		lanes_refresh(l, lane);
	}
}

uint64_t
lanes_vote_deadline(const struct lanes *l)
{
	if (l->unvoted == 0 || l->n == 1)
		return TIME_NEVER;
	return l->voted_ns + l->me->config.round_trip_ns / VOTES_PER_TRIP;
}

void
lanes_vote(struct lanes *l, struct outbox *out)
{
	const struct draft draft = {.type = l->type + LANES_VOTE,
	    .flags = SEND_FREE,
	    .body_size = set_count(l->unvoted) * (uint32_t)sizeof(struct lanes_tip)};
	struct lanes_tip *tip = (void *)member_send(l->me, member_others(l->me), &draft, out);
	for (; l->unvoted != 0; l->unvoted &= l->unvoted - 1, tip++) {
		const struct data_lane *lane = &l->of[set_first(l->unvoted)];
		*tip = (struct lanes_tip){.position = lane->head,
		    .lane = lane->author,
		    .resets = set_has(lane->resetters, l->me->config.self)};
		memcpy(tip->digest32, lane->head32, sizeof(tip->digest32));
	}
	l->voted_ns = l->me->now_ns;
}
