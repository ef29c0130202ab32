/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From committed cuts to the log, execution and checkpoints. What a cut delivers follows from it
 * and the cursors alone, and the cursors are part of each checkpoint. See lanes.h. One core.
 */
#include "protocols/bft/lanes/inner.h"
#include "protocols/common/apply_deliver.h"
#include "protocols/common/replies.h"

/* ---- Cuts ---------------------------------------------------------------------------------- */

void
lanes_choose(struct lanes *l, struct data_lane *lane)
{
	struct lanes_tip *needed = &lane->needed;
	for (; needed->position > lane->cursor; needed->position--) {
		struct lanes_place *p = place_at(l, lane, needed->position);
		if (p->chosen == NULL && p->held != NULL &&
		    (digest_equal(p->held->digest, needed->digest32) || !RULE(LANES_LOCAL_BRANCH)))
			p->chosen = p->held;
		if (p->chosen == NULL) {
			l->missing |= replica_bit(lane->author);
			l->sweep_ns = min_u64(l->sweep_ns, l->missing_ns + grace_ns(l, lane));
			return;
		}
		memcpy(needed->digest32, parent_of(p->chosen), sizeof(needed->digest32));
	}
	l->missing &= ~replica_bit(lane->author);
}

static void
entry_append(struct lanes *l, struct lanes_entry entry)
{
	check(l->end.seq - l->pruned < l->log_count);
	entry.height = l->end.height;
	l->end.seq++;
	*entry_at(l, l->end.seq) = entry;
}

/* How many entries a tip at this position adds. A reset takes one. */
static uint64_t
depth_above(const struct lanes *l, uint64_t cursor, uint64_t position)
{
	if (position <= cursor)
		return 0;
	return position - cursor <= l->window ? position - cursor : position == era_after(cursor);
}

static uint64_t
tip_depth(const struct lanes *l, const struct data_lane *lane)
{
	return depth_above(l, lane->cursor, lane->tip.position);
}

static void
position_append(struct lanes *l, struct data_lane *lane, uint64_t position, struct lanes_cut cut)
{
	struct lanes_entry entry = {.position = position, .lane = lane->author};
	if (is_in_window(l, lane, position)) {
		struct lanes_place *p = place_at(l, lane, position);
		entry.batch = p->chosen;
		p->held = p->held != p->chosen ? p->held : NULL;
		p->chosen = NULL;
		payload_retime(entry.batch, max_u64(time_of_cut(cut), LANES_TIME_BLANK));
	}
	l->figures.resets += entry.batch == NULL;
	entry_append(l, entry);
}

/*
 * A cut delivers each lane from its cursor to its tip, and ignores older tips (section 5.2). Lanes
 * take turns by the distance from their tips, so a checkpoint inside the cut leaves the same rest.
 */
void
lanes_order(struct lanes *l, struct lanes_cut cut)
{
	struct tips tips = tips_of_cut(cut);
	uint64_t depth = 0;
	check(lanes_can_order(l));
	l->missing_ns = l->me->now_ns;
	for (uint32_t i = 0; i < tips.count; i++) {
		struct data_lane *lane = &l->of[tips.list[i].lane];
		lane->tip = tips.list[i];
		if (is_in_window(l, lane, lane->tip.position))
			lane->needed = lane->tip;
		lanes_choose(l, lane);
		depth = max_u64(depth, tip_depth(l, lane));
	}
	if (l->missing != 0)
		return;
	if (depth == 0)
		entry_append(l, (struct lanes_entry){0});
	while (depth-- > 0) {
		for (uint32_t i = 0; i < tips.count; i++) {
			struct data_lane *lane = &l->of[tips.list[i].lane];
			if (tip_depth(l, lane) > depth)
				position_append(l, lane, lane->tip.position - depth, cut);
		}
	}
	for (uint32_t i = 0; i < tips.count; i++) {
		struct data_lane *lane = &l->of[tips.list[i].lane];
		if (tip_depth(l, lane) > 0 || !RULE(LANES_OLD_TIP))
			lanes_cursor_move(l, lane, &lane->tip);
		lane->tip.position = lane->needed.position = 0;
	}
	entry_at(l, l->end.seq)->height = ++l->end.height;
	l->order_unsaved = true;
}

/* ---- Execution ----------------------------------------------------------------------------- */

bool
lanes_can_deliver(const struct lanes *l)
{
	const struct protocol_config *config = &l->me->config;
	return l->delivered < l->end.seq && !l->checkpoints->moving &&
	       l->delivered < l->executed.seq + config->window &&
	       l->delivered < l->base.seq + 2ULL * config->checkpoint_interval;
}

static const struct lanes_bookmark *
bookmark_write(struct lanes *l)
{
	struct lanes_bookmark *bookmark =
	    &l->bookmarks[l->delivered / l->me->config.checkpoint_interval % CHECKPOINTS_KEPT];
	bookmark->height = entry_at(l, l->delivered)->height;
	for (uint32_t i = 0; i < l->n && RULE(LANES_CURSOR_LOST); i++)
		bookmark->positions[i] = l->of[i].delivered;
	return bookmark;
}

void
lanes_deliver(struct lanes *l, struct outbox *out)
{
	for (uint32_t i = 0; i < LANES_DELIVERIES && lanes_can_deliver(l); i++) {
		struct delivery *d = apply_batch(l->me, ++l->delivered, out);
		const struct lanes_entry *entry = entry_at(l, d->seq);
		if (entry->position != 0)
			l->of[entry->lane].delivered = entry->position;
		if (entry->batch != NULL) {
			d->batch = payload_of(entry->batch);
			d->batch_size = payload_size(entry->batch);
		}
		if (d->checkpoint)
			d->bookmark = bookmark_write(l);
	}
}

/* Then a liar that feeds this replica old cuts must not put off the state transfer. */
static bool
is_pruned_elsewhere(const struct lanes *l)
{
	return max_u64(l->checkpoints->stable_seen.seq, l->checkpoints->vouched_seen.seq) >
	       l->end.seq + 3ULL * l->me->config.checkpoint_interval;
}

/* Replies wait until the own journal leads to them, for the sake of offline backups. */
void
lanes_on_executed(struct lanes *l, const struct executed *e, struct outbox *out)
{
	if (l->order_unsaved && e->results_count > 0)
		lanes_save(l, out);
	replies_send(l->intake.requests, e, false, out);
	if (e->seq == 0 || !e->last)
		return;
	check(e->seq == l->executed.seq + 1);
	const struct lanes_entry *entry = entry_at(l, e->seq);
	if (!is_pruned_elsewhere(l))
		l->executed_ns = l->me->now_ns;
	l->executed = (struct lanes_point){e->seq, entry->height};
	if (entry->position != 0)
		l->of[entry->lane].executed = entry->position;
	lanes_on_stable(l); /* it may have become so while the state was moving back */
	if (e->state_digest32 != NULL)
		checkpoints_taken(l->checkpoints, e->seq, e->state_digest32, out);
}

/* ---- Checkpoints --------------------------------------------------------------------------- */

static void
log_prune(struct lanes *l, uint64_t seq)
{
	for (; l->pruned < seq; l->pruned++)
		lanes_batch_free(l, entry_at(l, l->pruned + 1)->batch);
}

/* One interval below it stays, for peers that are a little late. */
static void
base_move(struct lanes *l, struct lanes_point base)
{
	l->base = base;
	l->order_unsaved = true;
	log_prune(l, base.seq - min_u64(base.seq, l->me->config.checkpoint_interval));
}

void
lanes_on_stable(struct lanes *l)
{
	uint64_t seq = l->checkpoints->stable;
	if (seq > l->base.seq && seq <= l->executed.seq && !l->checkpoints->moving)
		base_move(l, (struct lanes_point){seq, entry_at(l, seq)->height});
}

/* Cursors never go back: if the log reaches beyond the state, it is delivered again from there. */
void
lanes_on_state(struct lanes *l, const struct moved *moved)
{
	struct lanes_bookmark bookmark = {0};
	if (moved->seq != 0)
		memcpy(&bookmark, moved->bookmark, bookmark_size(l->n));
	check(moved->seq >= l->base.seq);
	(void)checkpoints_on_state(l->checkpoints, moved);
	l->state_unsaved = l->begun && l->me->config.durable;
	l->executed_ns = l->me->now_ns;
	l->executed = (struct lanes_point){moved->seq, bookmark.height};
	l->delivered = moved->seq;
	if (moved->seq > l->end.seq) {
		log_prune(l, l->end.seq);
		l->pruned = moved->seq;
		l->end = l->executed;
	}
	for (struct data_lane *lane = l->of; lane < l->of + l->n; lane++) {
		const struct lanes_tip tip = {.position = bookmark.positions[lane->author]};
		lanes_unchoose(l, lane);
		if (tip.position > lane->cursor)
			lanes_cursor_move(l, lane, &tip);
		lane->executed = lane->delivered = tip.position;
	}
	base_move(l, l->executed);
}

/* ---- Offline backups ----------------------------------------------------------------------- */

/* The log as it would go on. */
struct preview {
	uint64_t cursors[BFT_REPLICAS_MAX];
	uint64_t end;
	uint64_t wanted;	      /* a sequence number */
	struct message_header *batch; /* that one's, once `end` has reached it; may be NULL */
};

/* NULL: it is not here, or the tip is a reset. */
static struct message_header *
ancestor_of(const struct lanes *l, const struct lanes_tip *tip, uint64_t distance)
{
	const struct data_lane *lane = &l->of[tip->lane];
	const uint8_t *digest32 = tip->digest32;
	for (uint64_t position = tip->position; is_in_window(l, lane, position); position--) {
		const struct lanes_place *p = place_at(l, lane, position);
		struct message_header *batch = p->chosen != NULL ? p->chosen : p->held;
		if (batch == NULL || !digest_equal(batch->digest, digest32))
			break;
		if (tip->position - position == distance)
			return batch;
		digest32 = parent_of(batch);
	}
	return NULL;
}

/* Follows lanes_order(). False: a batch up to the wanted one is missing. */
static bool
preview_extend(const struct lanes *l, struct preview *p, struct tips tips)
{
	uint64_t before = p->end;
	for (uint64_t distance = l->window; distance-- > 0;) {
		for (uint32_t i = 0; i < tips.count; i++) {
			const struct lanes_tip *tip = &tips.list[i];
			uint64_t *cursor = &p->cursors[tip->lane];
			if (depth_above(l, *cursor, tip->position) <= distance)
				continue;
			p->batch = ancestor_of(l, tip, distance);
			if (p->batch == NULL && tip->position - *cursor <= l->window)
				return false;
			*cursor = tip->position - distance;
			if (++p->end == p->wanted)
				return true;
		}
	}
	p->batch = NULL;
	p->end += p->end == before;
	return true;
}

bool
lanes_accepted(const struct lanes *l, const void *owner,
    bool (*cut_at)(const void *owner, uint64_t height, struct lanes_cut *cut), struct delivery *d)
{
	struct preview p = {.end = l->end.seq, .wanted = d->seq};
	struct lanes_cut cut = {0};
	if (d->seq <= l->pruned)
		return false;
	for (uint32_t i = 0; i < l->n; i++)
		p.cursors[i] = l->of[i].cursor;
	for (uint64_t height = l->end.height + 1; p.end < p.wanted; height++) {
		if (!cut_at(owner, height, &cut) || !preview_extend(l, &p, tips_of_cut(cut)))
			return false;
	}
	if (d->seq <= l->end.seq)
		p.batch = entry_at(l, d->seq)->batch;
	else if (p.batch != NULL)
		payload_retime(p.batch, max_u64(time_of_cut(cut), LANES_TIME_BLANK));
	d->batch = p.batch != NULL ? payload_of(p.batch) : NULL;
	d->batch_size = p.batch != NULL ? payload_size(p.batch) : 0;
	return true;
}
