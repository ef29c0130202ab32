/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replies that are an answer if enough of them are alike (Speculative Paxos, NSDI'15, section 4.2):
 * of a superquorum, all from logs that are the same up to this operation. The leader has to be one
 * of them, so that whatever clients were told is in its log: see specpaxos/arrange.c. Pure; owned
 * by one client.
 */
#ifndef OSKR_PROTOCOLS_CFT_ALIKE_H
#define OSKR_PROTOCOLS_CFT_ALIKE_H

#include "engine/api/quorum.h"
#include "protocols/cft/reply.h"
#include "protocols/common/mutant.h"
#include "protocols/common/wire.h"

struct alike {
	uint64_t *votes;    /* of each operation, by replica: what its reply stands for; 0: none */
	uint64_t sequencer; /* whom the latest answer named */
	uint32_t replicas;
	uint32_t quorum;
};

static inline size_t
alike_size(const struct protocol_config *config)
{
	return (size_t)config->slots_count * config->replicas_count * sizeof(uint64_t);
}

/* `memory` is zeroed and aligned to 8. */
static inline void
alike_init(struct alike *a, const struct protocol_config *config, void *memory)
{
	a->votes = memory;
	a->replicas = config->replicas_count;
	a->quorum = RULE(CFT_MAJORITY_ENOUGH) ? quorum_super(config->replicas_count)
					      : quorum_majority(config->replicas_count);
}

static inline void
alike_begin(struct alike *a, uint32_t index)
{
	memset(a->votes + (size_t)index * a->replicas, 0, a->replicas * sizeof(uint64_t));
}

/* Different for each view, slot and log, and never 0. */
static inline uint64_t
alike_vote(uint64_t view, const struct cft_mark *mark)
{
	return ((mark->lives ^ view * 0x9e3779b97f4a7c15ull) + mark->slot) | 1;
}

/* A REPLY to operation `index`. True: that is the answer, and its result follows `*head` bytes. */
static inline bool
alike_take(struct alike *a, const struct protocol_config *config, uint32_t index,
    const struct message *m, uint32_t *head)
{
	const struct message_header *h = m->header;
	uint64_t *votes = a->votes + (size_t)index * a->replicas;
	bool marked = m->body_size >= sizeof(struct cft_mark);
	struct cft_mark mark;
	uint32_t count = 0;
	memcpy(&mark, marked ? m->body : h->digest, sizeof(mark));
	*head = marked ? sizeof(mark) : 0;
	uint64_t vote = alike_vote(h->view, &mark);
	votes[h->sender] = vote;
	for (uint32_t i = 0; i < a->replicas; i++)
		count += votes[i] == vote;
	bool leader = votes[bft_primary(config, 0, h->view)] == vote || !RULE(CFT_LEADER_LEFT_OUT);
	if (mark.slot != 0 && (count < a->quorum || !leader))
		return false;
	a->sequencer = mark.sequencer;
	return true;
}

/* Does the latest reply of `replica` to operation `index` differ from another replica's? */
static inline bool
alike_differs(const struct alike *a, uint32_t index, uint16_t replica)
{
	const uint64_t *votes = a->votes + (size_t)index * a->replicas;
	for (uint32_t i = 0; i < a->replicas; i++) {
		if (votes[i] != 0 && votes[i] != votes[replica])
			return true;
	}
	return false;
}

#endif
