/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Proposing cuts, and proving that those of others are available. A voter usually holds all tips
 * itself. For any other it needs the word of f + 1 holders, but not the data (section 5.2). Such a
 * proof is fresh, so none outlives its holders' memory. See lanes.h. One core.
 */
#include "protocols/bft/lanes/inner.h"
#include "protocols/bft/questions.h"

/* ---- Proposing ----------------------------------------------------------------------------- */

void
lanes_write(struct lanes *l, bool optimistic, uint8_t *bytes)
{
	const struct lanes_cut cut = {bytes, lanes_measure(l, optimistic)};
	struct lanes_tip *tip = (void *)(bytes + sizeof(uint64_t));
	memcpy(bytes, &l->me->wall_us, sizeof(uint64_t));
	for (replica_set rest = l->fresh[optimistic]; rest != 0; rest &= rest - 1, tip++) {
		const struct data_lane *lane = &l->of[set_first(rest)];
		*tip = (struct lanes_tip){.position = lanes_tip_of(l, lane, optimistic),
		    .lane = lane->author,
		    .timed = l->timed};
		if (tip->position <= lane->head)
			memcpy(tip->digest32, place_at(l, lane, tip->position)->held->digest,
			    sizeof(tip->digest32));
		else /* A voter may have restarted since it had the wish to reset. */
			l->unshown |= replica_bit(lane->author);
	}
	lanes_mark(l, cut);
}

void
lanes_mark(struct lanes *l, struct lanes_cut cut)
{
	struct tips tips = tips_of_cut(cut);
	for (uint32_t i = 0; i < tips.count; i++) {
		struct data_lane *lane = &l->of[tips.list[i].lane];
		lane->proposed = max_u64(lane->proposed, tips.list[i].position);
		lanes_refresh(l, lane);
	}
}

void
lanes_requeue(struct lanes *l)
{
	for (struct data_lane *lane = l->of; lane < l->of + l->n; lane++) {
		lane->proposed = lane->committed;
		lanes_refresh(l, lane);
	}
}

void
lanes_commit(struct lanes *l, struct lanes_cut cut)
{
	struct tips tips = tips_of_cut(cut);
	for (uint32_t i = 0; i < tips.count; i++) {
		struct data_lane *lane = &l->of[tips.list[i].lane];
		lane->committed = max_u64(lane->committed, tips.list[i].position);
	}
	lanes_mark(l, cut);
}

/* ---- Screening ----------------------------------------------------------------------------- */

static bool
tips_fit(const struct lanes *l, struct tips tips)
{
	for (uint32_t i = 0; i < tips.count; i++) {
		if (tips.list[i].lane >= l->n ||
		    (i > 0 && tips.list[i].lane <= tips.list[i - 1].lane))
			return false;
	}
	return true;
}

bool
lanes_screen_tips(const struct lanes *l, const struct message *m)
{
	return m->body_size > 0 && m->body_size % sizeof(struct lanes_tip) == 0 &&
	       tips_fit(l, tips_of_message(m));
}

bool
lanes_cut_fits(const struct lanes *l, struct lanes_cut cut)
{
	return cut.size == 0 || (cut.size % sizeof(struct lanes_tip) == sizeof(uint64_t) &&
				    tips_fit(l, tips_of_cut(cut)));
}

/* The rule is that of a leader's batch, so it is asked of a batch with nothing but this time. */
bool
lanes_cut_is_timely(
    const struct lanes *l, struct lanes_cut cut, uint32_t doublings, struct outbox *out)
{
	const struct batch_time time = {.size = BATCH_TIME_SIZE, .us = time_of_cut(cut)};
	const struct request_batch batch = {
	    .data = (const uint8_t *)&time, .size = sizeof(time), .backoff = doublings};
	struct tips tips = tips_of_cut(cut);
	for (uint32_t i = 0; i < tips.count; i++) {
		if (tips.list[i].timed != 0)
			return requests_hold(l->intake.requests, &batch, out);
	}
	return true;
}

/* ---- Proofs of availability ---------------------------------------------------------------- */

/* Only a holder can tell that a tip evades the judgement of its cut's time. */
static bool
hides_time(const struct lanes *l, const struct lanes_tip *tip)
{
	const struct data_lane *lane = &l->of[tip->lane];
	for (uint64_t at = tip->position; l->timed && tip->timed == 0 && at > lane->cursor; at--) {
		struct message_header *batch = place_at(l, lane, at)->held;
		if (batch_has_time(payload_of(batch), payload_size(batch)))
			return true;
	}
	return false;
}

/* A tip at or below the cursor is ignored by every cut that is still to be ordered. */
static bool
is_held(const struct lanes *l, const struct lanes_tip *tip)
{
	const struct data_lane *lane = &l->of[tip->lane];
	if (tip->position <= lane->cursor)
		return true;
	if (tip->position == era_after(lane->cursor))
		return set_has(lane->resetters, l->me->config.self);
	return tip->position <= lane->head && !hides_time(l, tip) &&
	       digest_equal(place_at(l, lane, tip->position)->held->digest, tip->digest32);
}

static struct tips
tips_of_poll(const struct lanes_poll *poll)
{
	return tips_of_cut((struct lanes_cut){poll->cut, poll->size});
}

bool
lanes_vouch(struct lanes *l, uint64_t number, struct lanes_cut cut)
{
	struct lanes_poll *poll = &l->polls[number % LANES_POLLS];
	struct tips tips = tips_of_cut(cut);
	uint32_t needed = quorum_weak(l->me->config.faults) - !RULE(LANES_PROOF_SHORT);
	bool same = poll->number == number && poll->size == cut.size &&
		    memcmp(poll->cut, cut.bytes, cut.size) == 0;
	/* A power cut would restore the vote, but not the batches beyond the old state's windows.
	 */
	if (l->state_unsaved)
		return false;
	uint32_t i = 0;
	while (i < tips.count &&
	       (is_held(l, &tips.list[i]) || (same && set_count(poll->holders[i]) >= needed)))
		i++;
	poll->open = i < tips.count;
	if (!poll->open) {
		poll->size = 0;
	} else if (!same) {
		memcpy(poll->cut, cut.bytes, cut.size);
		memset(poll->holders, 0, tips.count * sizeof(*poll->holders));
		poll->size = cut.size;
		poll->number = number;
		poll->tries = 0;
		poll->nonce = l->me->now_ns ^ l->me->config.nonce;
		poll->due_ns = l->me->now_ns + grace_ns(l, &l->of[tips.list[i].lane]);
	}
	return !poll->open;
}

void
lanes_news_take(struct lanes *l)
{
	l->news = false;
	for (uint32_t i = 0; i < LANES_POLLS; i++)
		l->polls[i].open = false;
}

/* An optimistic tip may have too few holders for a proof, so it is also fetched (section 5.5). */
void
lanes_poll_send(struct lanes *l, struct lanes_poll *poll, struct outbox *out)
{
	struct lanes_tip lacking[BFT_REPLICAS_MAX];
	struct tips tips = tips_of_poll(poll);
	uint32_t count = 0;
	for (uint32_t i = 0; i < tips.count; i++) {
		struct data_lane *lane = &l->of[tips.list[i].lane];
		if (is_held(l, &tips.list[i]))
			continue;
		lacking[count++] = tips.list[i];
		if (is_in_window(l, lane, tips.list[i].position))
			lane->target = max_u64(lane->target, tips.list[i].position);
	}
	const struct draft draft = {.type = l->type + LANES_POLL,
	    .flags = SEND_FREE,
	    .body_size = count * (uint32_t)sizeof(*lacking),
	    .seq = poll->nonce,
	    .body = lacking};
	if (count > 0 && l->n > 1)
		member_send(l->me, member_others(l->me), &draft, out);
	poll->due_ns = l->me->now_ns + fetch_wait_ns(l->me, poll->tries++);
	l->figures.polls++;
	l->sweep_ns = 0;
	l->news = true;
}

void
lanes_on_poll(struct lanes *l, const struct message *m, struct outbox *out)
{
	struct lanes_tip held[BFT_REPLICAS_MAX];
	struct tips tips = tips_of_message(m);
	uint32_t count = 0;
	for (uint32_t i = 0; i < tips.count; i++) {
		if (is_held(l, &tips.list[i]))
			held[count++] = tips.list[i];
	}
	if (count == 0)
		return;
	if (l->batches_unsaved)
		lanes_save(l, out);
	const struct draft draft = {.type = l->type + LANES_HAVE,
	    .body_size = count * (uint32_t)sizeof(*held),
	    .view = question_address(replica_bit(m->header->sender)),
	    .seq = m->header->seq,
	    .body = held};
	member_send(l->me, replica_bit(m->header->sender), &draft, out);
}

void
lanes_on_have(struct lanes *l, const struct message *m)
{
	struct tips held = tips_of_message(m);
	for (struct lanes_poll *poll = l->polls; poll < l->polls + LANES_POLLS; poll++) {
		struct tips tips = tips_of_poll(poll);
		if (poll->nonce != m->header->seq || !question_is_for(l->me, m->header->view))
			continue;
		for (uint32_t i = 0, k = 0; i < tips.count && k < held.count; i++) {
			if (memcmp(&tips.list[i], &held.list[k], sizeof(held.list[k])) != 0)
				continue;
			poll->holders[i] |= replica_bit(m->header->sender);
			l->news = true;
			k++;
		}
	}
}
