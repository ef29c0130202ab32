/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replies of which several make an answer (NOPaxos, OSDI'16, section 5.2): "the client waits for
 * f+1 replies with matching view-ids and log-slot-nums, including one from the leader", which alone
 * has the result. Each slot of a client keeps what it has heard of the latest place that anybody
 * named: who asks again gets another one. Pure; owned by one client.
 */
#ifndef OSKR_PROTOCOLS_CFT_MATCHES_H
#define OSKR_PROTOCOLS_CFT_MATCHES_H

#include "engine/api/quorum.h"
#include "protocols/cft/reply.h"
#include "protocols/common/mutant.h"

/* What is known of one operation. */
struct match {
	uint64_t view;
	struct cft_mark mark;
	replica_set voters; /* who named that place, mask */
	uint32_t size;	    /* bytes of the result, ... */
	bool whole;	    /* ... if it is here */
};

struct matches {
	struct match *list;
	uint8_t *results; /* room_each bytes an operation */
	size_t room_each;
	uint64_t sequencer; /* whom the latest answer named */
	uint32_t quorum;
};

/* The result that an answer brings. */
struct matched {
	const uint8_t *data;
	uint32_t size;
};

static inline size_t
matches_size(const struct protocol_config *config)
{
	size_t room = (config->result_size_max + 7u) & ~7u;
	return config->slots_count * (sizeof(struct match) + room);
}

/* `memory` is zeroed and aligned to 8. */
static inline void
matches_init(struct matches *m, const struct protocol_config *config, void *memory)
{
	m->list = memory;
	m->results = (uint8_t *)(m->list + config->slots_count);
	m->room_each = (config->result_size_max + 7u) & ~7u;
	m->quorum = config->replicas_count / 2 + 1;
}

/* Is it about another place than what was heard before, and a later one? */
static inline bool
match_is_newer(const struct match *known, uint64_t view, const struct cft_mark *mark)
{
	if (known->voters == 0 || view != known->view)
		return known->voters == 0 || view > known->view;
	if (!RULE(CFT_SLOTS_MIXED))
		return false;
	/* At the same slot the lives differ while news of a restart spreads: the last word counts.
	 */
	return mark->slot > known->mark.slot ||
	       (mark->slot == known->mark.slot && mark->lives != known->mark.lives);
}

/* A REPLY to operation `index`. True: that is the answer, and *done its result. */
static inline bool
matches_take(struct matches *all, uint32_t index, const struct message *m, struct matched *done)
{
	const struct message_header *h = m->header;
	struct match *known = &all->list[index];
	bool marked = m->body_size >= sizeof(struct cft_mark);
	struct cft_note note = {.executed = 1};
	if (marked)
		memcpy(&note.mark, m->body, sizeof(note.mark));
	else
		memcpy(&note, h->digest, sizeof(note));
	const struct cft_mark mark = note.mark;
	bool whole = note.executed == 1;
	uint32_t head = marked ? (uint32_t)sizeof(mark) : 0;
	*done = (struct matched){m->body + head, m->body_size - head};
	if (mark.slot == 0) {
		all->sequencer = mark.sequencer;
		return whole;
	}
	if (match_is_newer(known, h->view, &mark))
		*known = (struct match){.view = h->view, .mark = mark};
	else if (h->view != known->view || (mark.slot != known->mark.slot && RULE(CFT_SLOTS_MIXED)))
		return false;
	known->voters |= replica_bit(h->sender);
	bool enough = quorum_count(known->voters) >= all->quorum;
	if (enough)
		all->sequencer = mark.sequencer;
	if (whole && !enough && done->size <= all->room_each) {
		known->whole = true;
		known->size = done->size;
		memcpy(all->results + index * all->room_each, done->data, done->size);
	}
	if (!enough || whole)
		return enough;
	*done = (struct matched){all->results + index * all->room_each, known->size};
	return known->whole;
}

#endif
