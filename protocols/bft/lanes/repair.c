/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The tick, and which batches are fetched. A range is asked for by position, all at once. Only a
 * committed branch other than the one held is followed digest by digest. See lanes.h. One core.
 */
#include "protocols/bft/lanes/inner.h"
#include "protocols/bft/questions.h"

enum {
	STATE_WAITS = 3,
	STARVED_TICKS = 2 * LANES_TICKS,
	OVERDUE_TICKS = 8 * LANES_TICKS,
	REPEAT_TICKS = 4,		/* between two votes for a lane that has just stopped */
	FORGET_TICKS = 2 * LANES_TICKS, /* until votes that have led nowhere must be repeated */
};

/* ---- The tick ------------------------------------------------------------------------------ */

/* How far the lane reaches elsewhere. Liars alone get one batch of another's lane fetched. */
static uint64_t
rumour_of(const struct lanes *l, struct data_lane *lane)
{
	uint64_t highest = 0;
	for (replica_set rest = lane->ahead; rest != 0; rest &= rest - 1) {
		uint64_t position = lane->early[set_first(rest)].newest.position;
		if (position <= lane->head)
			lane->ahead &= ~replica_bit(set_first(rest));
		highest = max_u64(highest, position);
	}
	if (!set_has(lane->ahead, lane->author) && set_count(lane->ahead) <= l->me->config.faults)
		highest = min_u64(highest, lane->head + 1);
	return is_in_window(l, lane, lane->committed) ? max_u64(highest, lane->committed) : highest;
}

uint32_t
lanes_waited_ticks(const struct lanes *l)
{
	const struct data_lane *own = &l->of[l->me->config.self];
	bool overdue = l->overdue && lanes_tip_of(l, own, false) > own->committed;
	uint32_t ticks = overdue ? max_u32(own->stuck_ticks, OVERDUE_TICKS + 1) : 0;
	for (replica_set rest = l->pending; rest != 0; rest &= rest - 1) {
		const struct data_lane *lane = &l->of[set_first(rest)];
		if (lane->due > lane->committed)
			ticks = max_u32(ticks, lane->due_ticks);
	}
	return ticks;
}

uint64_t
lanes_oldest_ns(const struct lanes *l)
{
	uint64_t tick_ns = l->me->config.view_timeout_ns / LANES_TICKS;
	return l->me->now_ns - min_u64(l->me->now_ns, lanes_waited_ticks(l) * tick_ns);
}

bool
lanes_are_starved(const struct lanes *l)
{
	return lanes_waited_ticks(l) > STARVED_TICKS;
}

static void
lane_tick(struct lanes *l, struct data_lane *lane)
{
	lane->due_ticks++;
	if (lane->due <= lane->committed || !set_has(l->pending, lane->author)) {
		lane->due = lanes_offer(l, lane, false);
		lane->due_ticks = 0;
	}
	bool resets = set_has(lane->resetters, l->me->config.self);
	bool waits = lane->head > lane->cursor || resets;
	lane->stuck_ticks = waits || lane->ahead != 0 ? lane->stuck_ticks + 1 : 0;
	uint32_t period = lane->stuck_ticks < FORGET_TICKS ? REPEAT_TICKS : LANES_TICKS;
	if (waits && lane->stuck_ticks % period == REPEAT_TICKS / 2) {
		l->unvoted |= replica_bit(lane->author);
		l->unshown |= resets ? replica_bit(lane->author) : 0;
	}
	if (lane->stuck_ticks % FORGET_TICKS == FORGET_TICKS - 1) {
		/* What they hold has not joined the chain here. */
		lanes_votes_void(l, lane, lane->ahead);
		lanes_refresh(l, lane);
		lane->ahead = 0;
	}
	/* While batches keep coming, a full link is more likely than a loss. */
	lane->target = lane->flowing ? 0 : lane->rumoured;
	lane->rumoured = rumour_of(l, lane);
	lane->flowing = false;
	if (lane->target > lane->head)
		l->sweep_ns = 0;
}

/* An author that has lost its memory may have forked its lane so that no branch gets the votes. */
static bool
is_forked(const struct lanes *l, const struct data_lane *own)
{
	return own->stuck_ticks >> l->doublings > LANES_TICKS && own->head > own->cursor &&
	       own->proven == own->cursor && (own->dissenters | own->ahead | own->voided) != 0;
}

/* Others have a checkpoint, and several tries have brought no cut or batch that leads there. */
static void
state_fetch(struct lanes *l, struct outbox *out)
{
	if (!checkpoints_behind(l->checkpoints))
		l->executed_ns = l->me->now_ns;
	bool stalled = l->me->now_ns - l->executed_ns >= STATE_WAITS * fetch_wait_ns(l->me, 2);
	if (!checkpoints_need_state(l->checkpoints, stalled))
		return;
	checkpoints_amplify(l->checkpoints, out);
	if (!l->checkpoints->fetches_stable || l->checkpoints->stable_seen.seq > l->executed.seq)
		checkpoints_catch_up(l->checkpoints, out);
}

void
lanes_tick(struct lanes *l, struct outbox *out)
{
	struct data_lane *own = &l->of[l->me->config.self];
	l->tick_ns = l->me->now_ns + l->me->config.view_timeout_ns / LANES_TICKS;
	for (uint32_t i = 0; i < l->n; i++)
		lane_tick(l, &l->of[i]);
	if (l->overdue != (own->stuck_ticks > OVERDUE_TICKS)) {
		l->overdue = !l->overdue;
		lanes_refresh(l, own);
	}
	if (is_forked(l, own) && !set_has(own->resetters, own->author) && RULE(LANES_NO_RESET))
		l->unshown |= replica_bit(own->author);
	state_fetch(l, out);
	if (l->state_unsaved && outbox_state_is_saved(out)) {
		l->state_unsaved = false;
		l->news = true;
	}
	/* A draft's requests have no carrier yet. Even a message to oneself can be lost. */
	l->draft_ticks -= l->draft_ticks > 0;
	if (l->draft_ticks == 0)
		intake_tick(&l->intake, out);
}

/* ---- Fetching ------------------------------------------------------------------------------ */

/* True: it has sent a FETCH. */
static bool
position_fetch(struct lanes *l, struct data_lane *lane, uint64_t position, struct outbox *out)
{
	struct lanes_place *p = place_at(l, lane, position);
	bool needed = position == lane->needed.position;
	if (!needed && (p->held != NULL || p->chosen != NULL))
		return false;
	bool due = fetch_is_due(&l->fetcher, &p->want);
	if (due) {
		replica_set holders = lane->ahead | (needed ? lane->dissenters : 0);
		uint16_t peer = fetch_ask(&l->fetcher, &p->want,
		    holders != 0 ? holders : l->me->everybody, position + lane->author);
		const struct draft draft = {.type = l->type + LANES_FETCH,
		    .flags = SEND_FREE,
		    .view = question_stamp(&l->fetcher, peer),
		    .seq = (uint64_t)lane->author << LANES_FETCH_SHIFT |
			   position % (UINT64_C(1) << LANES_FETCH_SHIFT),
		    .digest32 = needed ? lane->needed.digest32 : NULL};
		member_send(l->me, replica_bit(peer), &draft, out);
		l->figures.asked++;
	}
	l->sweep_ns = min_u64(l->sweep_ns, fetch_due_ns(&l->fetcher, &p->want));
	return due;
}

void
lanes_sweep(struct lanes *l, struct outbox *out)
{
	uint32_t count = 0;
	l->sweep_ns = TIME_NEVER;
	if (l->n == 1 || l->checkpoints->moving)
		return;
	for (struct data_lane *lane = l->of; lane < l->of + l->n; lane++) {
		uint64_t last = min_u64(lane->target, lane->cursor + l->window);
		uint64_t due_ns = l->missing_ns + grace_ns(l, lane);
		if (due_ns <= l->me->now_ns)
			last = max_u64(last, lane->needed.position);
		else if (set_has(l->missing, lane->author))
			l->sweep_ns = min_u64(l->sweep_ns, due_ns);
		for (uint64_t position = lane->cursor + 1; position <= last; position++) {
			count += position_fetch(l, lane, position, out);
			if (count == LANES_SENDS) {
				l->sweep_ns = 0;
				return;
			}
		}
	}
}

static bool
answers(const struct message_header *batch, const struct message_header *fetch)
{
	return batch != NULL &&
	       (digest_is_zero(fetch->digest) || digest_equal(batch->digest, fetch->digest));
}

static const struct message_header *
batch_find(const struct lanes *l, const struct message_header *fetch)
{
	const struct data_lane *lane = &l->of[fetch->seq >> LANES_FETCH_SHIFT];
	/* A FETCH has only the low bits of a position, and means the one nearest to the cursor. */
	uint64_t half = UINT64_C(1) << (LANES_FETCH_SHIFT - 1);
	uint64_t position = lane->cursor - half + (fetch->seq - lane->cursor + half) % (2 * half);
	if (is_in_window(l, lane, position)) {
		const struct lanes_place *p = place_at(l, lane, position);
		return answers(p->chosen, fetch) ? p->chosen : p->held;
	}
	for (uint64_t seq = l->end.seq; position <= lane->cursor && seq > l->pruned; seq--) {
		const struct lanes_entry *entry = entry_at(l, seq);
		if (entry->lane == lane->author && entry->position == position)
			return entry->batch;
	}
	return NULL;
}

void
lanes_on_fetch(struct lanes *l, const struct message_header *h, struct outbox *out)
{
	const struct message_header *batch =
	    question_is_for(l->me, h->view) ? batch_find(l, h) : NULL;
	if (!answers(batch, h) || !fetch_serve(&l->fetcher, h->sender, batch->size,
				      question_is_new(&l->fetcher, h->sender, h->view)))
		return;
	struct send *send = outbox_send(out, replica_bit(h->sender));
	outbox_relay(out, send, batch);
	payload_retime(send->header, LANES_TIME_BLANK);
	l->figures.served++;
}
