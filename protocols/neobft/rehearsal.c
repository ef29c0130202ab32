/* SPDX-License-Identifier: Apache-2.0 */
/* See rehearsal.h. The handlers follow those of the same names in remember.c. */
#include "protocols/neobft/rehearsal.h"

#include "protocols/neobft/replica.h"

enum { HEAD = sizeof(struct message_header) };

/* What the journal has at this slot of the log, or NULL. */
static const struct rehearsal_slot *
slot_find(const struct neobft_rehearsal *r, uint64_t seq)
{
	const struct rehearsal_slot *slot = &r->slots[seq % REHEARSAL_SLOTS];
	bool of_log = seq <= r->start.seq || slot->rank == r->start.rank;
	return slot->seq == seq && slot->rank != 0 && of_log ? slot : NULL;
}

/* The first slot above the executed ones that the log lacks, or `end`. */
static uint64_t
hole_find(const struct neobft_rehearsal *r, uint64_t end)
{
	for (uint64_t seq = r->executed + 1; seq < end; seq++) {
		const struct rehearsal_slot *slot = slot_find(r, seq);
		if (slot == NULL || slot->dropped)
			return seq;
	}
	return end;
}

static bool
has_checkpoint(const struct neobft_rehearsal *r, uint64_t seq)
{
	const struct rehearsal_slot *slot = slot_find(r, seq);
	return seq % r->interval == 0 || (slot != NULL && !slot->requests);
}

static void
on_entry(struct neobft_rehearsal *r, const struct message_header *h, const uint8_t *body)
{
	struct message_header ordered;
	memcpy(&ordered, body, HEAD);
	uint64_t rank = h->view + 1;
	bool of_log = h->seq > r->start.seq ? rank == r->start.rank : rank <= r->start.rank;
	struct rehearsal_slot *slot = &r->slots[h->seq % REHEARSAL_SLOTS];
	if (!of_log || h->seq > r->executed + REHEARSAL_SLOTS)
		return;
	bool kept = slot->seq == h->seq && slot->rank == rank && !slot->dropped;
	if (kept || (h->seq <= r->executed && slot->seq > r->executed))
		return;
	*slot = (struct rehearsal_slot){
	    .rank = rank,
	    .seq = h->seq,
	    .requests = ordered.size > HEAD + proof_size(ordered.proof, r->replicas_count),
	    .dropped = h->seq >= r->floor + r->slots_count,
	};
}

static void
on_begun(struct neobft_rehearsal *r, const struct message_header *h, const uint8_t *body)
{
	if (h->view < r->start.rank)
		return;
	memcpy(&r->start, body, sizeof(r->start));
	if (r->start.seq <= r->executed + REHEARSAL_SLOTS)
		r->slots[r->start.seq % REHEARSAL_SLOTS] =
		    (struct rehearsal_slot){.rank = r->start.rank, .seq = r->start.seq};
	if (r->executed > r->start.seq)
		r->floor = r->executed;
}

static void
stable_execute(struct neobft_rehearsal *r, const struct vote *vote)
{
	if (vote->rank != r->start.rank || vote->seq <= r->executed ||
	    hole_find(r, vote->seq + 1) <= vote->seq)
		return;
	r->executed = vote->seq;
	if (has_checkpoint(r, vote->seq))
		r->floor = max_u64(r->floor, vote->seq);
}

static void
periodic_note(struct neobft_rehearsal *r, const struct vote *stable)
{
	struct neobft_periodic *p = &r->periodic;
	const struct rehearsal_slot *slot = slot_find(r, stable->seq);
	if (slot == NULL || slot->rank != stable->rank || !slot->requests || stable->seq <= p->last)
		return;
	p->divisor = neobft_gcd(p->divisor, stable->seq);
	p->step = p->last != 0 ? stable->seq - p->last : 0;
	p->last = stable->seq;
}

/* Looks between the replica's last two votes in this view. A state transfer skips any number. */
static void
skipped_note(struct neobft_rehearsal *r, const struct memory *stand)
{
	uint64_t last = 0;
	uint64_t before = 0;
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++) {
		const struct vote *vote = i < NEOBFT_VOTES_FIRST
					      ? &stand->votes[i]
					      : &stand->others[i - NEOBFT_VOTES_FIRST];
		if (vote->rank == r->start.rank) {
			before = max_u64(before, min_u64(last, vote->seq));
			last = max_u64(last, vote->seq);
		}
	}
	r->skipped |= before != 0 && stand->installed.seq <= before &&
		      before / r->interval < (last - 1) / r->interval;
}

static void
on_stand(struct neobft_rehearsal *r, const uint8_t *body, size_t size)
{
	struct memory stand = {0};
	memcpy(&stand, body, min_u64(size, sizeof(stand)));
	skipped_note(r, &stand);
	stable_execute(r, &stand.proven);
	if (stand.settled.seq <= stand.proven.seq)
		stable_execute(r, &stand.settled);
	periodic_note(r, &stand.settled);
	periodic_note(r, &stand.proven);
	/* Nothing is answered on top of a fetched state until that is in a snapshot. */
	if (has_checkpoint(r, stand.installed.seq))
		r->floor = max_u64(r->floor, stand.installed.seq);
}

void
neobft_rehearsal_init(
    struct neobft_rehearsal *r, const struct protocol_config *config, uint64_t snapshot)
{
	memset(r, 0, sizeof(*r));
	r->interval = config->checkpoint_interval;
	r->slots_count = neobft_slots_count(config);
	r->replicas_count = config->replicas_count;
	r->executed = snapshot;
	r->floor = snapshot;
	check(config->durable && r->interval > 0 && r->slots_count < REHEARSAL_SLOTS);
}

void
neobft_rehearsal_add(struct neobft_rehearsal *r, const uint8_t *bytes, size_t size)
{
	struct message_header h;
	if (size < HEAD)
		return;
	memcpy(&h, bytes, HEAD);
	if (h.type == MESSAGE_ORDERED && size - HEAD >= HEAD)
		on_entry(r, &h, bytes + HEAD);
	else if (h.type == NEOBFT_VIEW_BEGUN && size - HEAD >= sizeof(struct start))
		on_begun(r, &h, bytes + HEAD);
	else if (h.type == NEOBFT_STATUS && size - HEAD >= offsetof(struct memory, others))
		on_stand(r, bytes + HEAD, size - HEAD);
}

bool
neobft_rehearsal_loses(const struct neobft_rehearsal *r)
{
	const struct rehearsal_slot *end = slot_find(r, hole_find(r, UINT64_MAX));
	return end != NULL && end->dropped;
}
