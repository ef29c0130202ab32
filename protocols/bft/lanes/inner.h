/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of this directory share. See lanes.h. One core. */
#ifndef OSKR_PROTOCOLS_LANES_INNER_H
#define OSKR_PROTOCOLS_LANES_INNER_H

#include "protocols/bft/lanes/lanes.h"

struct tips {
	const struct lanes_tip *list;
	uint32_t count;
};

static inline struct tips
tips_of_message(const struct message *m)
{
	return (struct tips){
	    (const void *)m->body, m->body_size / (uint32_t)sizeof(struct lanes_tip)};
}

static inline struct tips
tips_of_cut(struct lanes_cut cut)
{
	if (cut.size == 0)
		return (struct tips){0};
	return (struct tips){(const void *)(cut.bytes + sizeof(uint64_t)),
	    cut.size / (uint32_t)sizeof(struct lanes_tip)};
}

static inline uint64_t
time_of_cut(struct lanes_cut cut)
{
	return cut.size != 0 ? *(const uint64_t *)(const void *)cut.bytes : 0;
}

/* 0 after the last era, which therefore has no end. */
static inline uint64_t
era_after(uint64_t position)
{
	return ((position >> LANES_ERA_SHIFT) + 1) << LANES_ERA_SHIFT;
}

static inline bool
is_in_window(const struct lanes *l, const struct data_lane *lane, uint64_t position)
{
	return position > lane->cursor && position - lane->cursor <= l->window;
}

static inline struct lanes_place *
place_at(const struct lanes *l, const struct data_lane *lane, uint64_t position)
{
	check(is_in_window(l, lane, position));
	return &lane->places[position % l->window];
}

static inline struct lanes_entry *
entry_at(const struct lanes *l, uint64_t seq)
{
	check(seq > l->pruned && seq <= l->end.seq);
	return &l->log[seq % l->log_count];
}

static inline const uint8_t *
parent_of(const struct message_header *batch)
{
	return (const uint8_t *)(batch + 1);
}

static inline uint8_t *
payload_of(struct message_header *batch)
{
	return (uint8_t *)(batch + 1) + LANES_BATCH_AT;
}

static inline uint32_t
payload_size(const struct message_header *batch)
{
	return batch->size - (uint32_t)sizeof(*batch) - LANES_BATCH_AT - SIGNATURE_SIZE;
}

static inline void
payload_retime(struct message_header *batch, uint64_t time_us)
{
	if (batch_has_time(payload_of(batch), payload_size(batch)))
		((struct batch_time *)(void *)payload_of(batch))->us = time_us;
}

/* So long may a batch that others have still be on its way here. */
static inline uint64_t
grace_ns(const struct lanes *l, const struct data_lane *lane)
{
	return lane->dark ? 0 : fetch_wait_ns(l->me, 0) / 2;
}

/* batches.c */
uint64_t lanes_batch_deadline(const struct lanes *l);
void lanes_batch_make(struct lanes *l, struct outbox *out);
/* `batch` may be NULL. */
void lanes_batch_free(struct lanes *l, const struct message_header *batch);
/* Forgets what the cut that was being ordered has chosen. */
void lanes_unchoose(struct lanes *l, struct data_lane *lane);
/* Advances the cursor, and drops what is held up to there. Nothing is chosen. */
void lanes_cursor_move(struct lanes *l, struct data_lane *lane, const struct lanes_tip *to);
/* What is sent from now on waits for all records so far. */
void lanes_save(struct lanes *l, struct outbox *out);

/* votes.c */
uint64_t lanes_vote_deadline(const struct lanes *l);
void lanes_vote(struct lanes *l, struct outbox *out);
/* Counts the votes for a head that has just advanced by one. */
void lanes_on_head(struct lanes *l, struct data_lane *lane);
/* A peer that has lost its memory may hold another branch now, so its earlier votes are void. */
void lanes_votes_void(const struct lanes *l, struct data_lane *lane, replica_set peers);
bool lanes_wish_is_new(const struct lanes *l, const struct message *m);
void lanes_on_wish(struct lanes *l, const struct message *m);
/* For one of the `unshown` lanes. */
void lanes_wish_send(struct lanes *l, struct outbox *out);
/* The highest position that any leader may name; if `optimistic`, also without a proof. */
uint64_t lanes_offer(const struct lanes *l, const struct data_lane *lane, bool optimistic);
/* The position that a cut of this replica would name. */
uint64_t lanes_tip_of(const struct lanes *l, const struct data_lane *lane, bool optimistic);
/* Updates the sets of lanes, after any change of this one. */
void lanes_refresh(struct lanes *l, const struct data_lane *lane);

/* cuts.c */
void lanes_poll_send(struct lanes *l, struct lanes_poll *poll, struct outbox *out);

/* order.c */
bool lanes_can_deliver(const struct lanes *l);
/* Follows the parents from `needed` down, as far as they are here. */
void lanes_choose(struct lanes *l, struct data_lane *lane);

/* repair.c */
void lanes_tick(struct lanes *l, struct outbox *out);
void lanes_sweep(struct lanes *l, struct outbox *out);

#endif
