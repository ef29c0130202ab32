/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The schedule that votes for one checkpoint from two views would make of a stable one
 * that is undone: unit_scenarios_zyzzyva.c tells it, unit_mutants_zyzzyva.c with the rule
 * broken. One thread.
 *
 * n = 4, and R(1) lies, the primary of view 1. In view 0 R(0) and R(2) have (S, h); R(0)
 * alone gets a certificate of it, votes, and is cut off. View 1 is made by R(1), R(2) and
 * R(3): R(2) alone has S, which is dropped, rightly. R(1) orders the same batch there
 * again; R(3) gets the certificate of view 1, and votes. With the vote of R(0) in view 0
 * and a liar's there would be q. View 2 is made by R(0), R(1) and R(2): R(2) alone has S.
 */
#ifndef OSKR_TESTS_ZYZZYVA_CHECKPOINT_SCRIPTS_H
#define OSKR_TESTS_ZYZZYVA_CHECKPOINT_SCRIPTS_H

#include "tests/protocols/zyzzyva/zyzzyva_scripts.h"

#include "protocols/zyzzyva/replica.h"

/* The checkpoint; they are as far apart. */
enum { AT = 8 };

struct votes_seen {
	uint64_t now_ns; /* of this run: time only grows */
	uint32_t size;	 /* of the ORDER-REQ's body there; 0: not seen yet */
	bool voted;	 /* R(0), in view 0 */
	bool answered;	 /* by R(3), for good */
	alignas(8) uint8_t body[16384];
	uint8_t history32[32];
	uint8_t pair[64];
	struct message_header reply;
	uint32_t reply_size;
	alignas(8) uint8_t reply_body[8192];
};

/* Of this run. */
static inline struct votes_seen *
votes_of(const struct sim *sim)
{
	static struct votes_seen seen_there;
	if (sim->now_ns < seen_there.now_ns)
		memset(&seen_there, 0, sizeof(seen_there));
	seen_there.now_ns = sim->now_ns;
	return &seen_there;
}

static inline const struct zyzzyva *
replica_at(const struct sim *sim, uint16_t i)
{
	return node_machine(&sim->nodes[i], 0);
}

static inline bool
order_is_seen(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct votes_seen *v = votes_of(sim);
	(void)to;
	if (v->size != 0)
		return true;
	v->size = h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, sim->replicas_count);
	check(v->size <= sizeof(v->body));
	memcpy(v->body, h + 1, v->size);
	memcpy(v->history32, h->digest, 32);
	return true;
}

static inline bool
order_is_hidden(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	return (h->view == 0 && (h->seq > AT || (h->seq == AT && to != 2))) ||
	       (h->view == 1 && h->seq >= AT);
}

static inline bool
statement_is_hidden(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	return (h->view == 0 && h->seq >= AT && to != 0) ||
	       (h->view == 1 && h->seq >= AT && !(to == 3 && h->sender == 2));
}

static inline bool
vote_is_hidden(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct votes_seen *v = votes_of(sim);
	if (h->view >= 2)
		return false;
	if (h->sender != 0 || to != 3)
		return true;
	memcpy(v->pair, h + 1, sizeof(v->pair));
	v->voted = true;
	return false;
}

/* Clients' own certificates would make it stable for good. */
static inline bool
is_slow_before_view_2(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct votes_seen *v = votes_of(sim);
	(void)to;
	return (h->type == ZYZZYVA_ASK || h->type == ZYZZYVA_COMMIT) && v->size != 0 &&
	       replica_at(sim, 2)->me.view < 2;
}

/* A request of the batch there, asked for again: else the next view would order it anew. */
static inline bool
is_asked_again(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct votes_seen *v = votes_of(sim);
	struct message request;
	(void)to;
	if (v->size == 0)
		return false;
	struct batch_cursor cursor = batch_cursor(v->body + 32, v->size - 32);
	while (!batch_cursor_done(&cursor) && batch_next(&cursor, &sim->oracle.scope, &request)) {
		if (request.header->sender == h->sender && request.header->seq == h->seq)
			return true;
	}
	return false;
}

static inline bool
is_executed_in_view_0(struct sim *sim)
{
	const struct votes_seen *v = votes_of(sim);
	return v->size != 0 && replica_at(sim, 0)->executed >= AT &&
	       replica_at(sim, 2)->executed >= AT;
}

static inline bool
has_voted_in_view_0(struct sim *sim)
{
	const struct votes_seen *v = votes_of(sim);
	return v->voted;
}

static inline bool
are_in_view_1(struct sim *sim)
{
	const struct zyzzyva *a = replica_at(sim, 2);
	const struct zyzzyva *b = replica_at(sim, 3);
	return a->me.view == 1 && b->me.view == 1 && a->active && b->active;
}

static inline bool
is_executed_in_view_1(struct sim *sim)
{
	return are_in_view_1(sim) && replica_at(sim, 3)->executed >= AT;
}

static inline bool
is_stable_in_view_1(struct sim *sim)
{
	return replica_at(sim, 3)->stable == AT && replica_at(sim, 3)->me.view == 1;
}

static inline void
order_again(struct scenario_letter *l)
{
	const struct votes_seen *v = votes_of(l->sim);
	l->letter->header->type = ZYZZYVA_ORDER_REQ;
	l->letter->header->view = 1;
	l->letter->header->seq = AT;
	memcpy(l->letter->body, v->body, v->size);
	l->letter->body_size = v->size;
}

static inline void
statement_like_seen(struct scenario_letter *l)
{
	const struct votes_seen *v = votes_of(l->sim);
	l->letter->header->type = ZYZZYVA_STATEMENT;
	l->letter->header->view = l->to == 0 ? 0 : 1;
	l->letter->header->seq = AT;
	l->letter->proof = PROOF_SIGNATURE;
	memcpy(l->letter->header->digest, v->history32, 32);
	l->letter->body_size = 0;
}

static inline void
vote_like_seen(struct scenario_letter *l)
{
	const struct votes_seen *v = votes_of(l->sim);
	l->letter->header->type = BFT_CHECKPOINT;
	l->letter->header->view = 1;
	l->letter->header->seq = AT;
	l->letter->proof = PROOF_SIGNATURE;
	memcpy(l->letter->body, v->pair, sizeof(v->pair));
	l->letter->body_size = sizeof(v->pair);
}

/* R(3) answers for good what it executed there. */
static inline bool
is_final_reply(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct votes_seen *v = votes_of(sim);
	(void)to;
	if (!is_stable_in_view_1(sim) || (h->view & BFT_REPLY_TENTATIVE) != 0 || v->answered ||
	    replica_at(sim, 3)->told[h->instance].seq != AT)
		return false;
	v->answered = true;
	v->reply = *h;
	v->reply_size = h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, sim->replicas_count);
	memcpy(v->reply_body, h + 1, v->reply_size);
	return true;
}

static inline void
reply_like_seen(struct scenario_letter *l)
{
	const struct votes_seen *v = votes_of(l->sim);
	const struct message_header *reply = &v->reply;
	struct message_header *h = l->letter->header;
	h->type = reply->type;
	h->view = reply->view;
	h->seq = reply->seq;
	h->instance = reply->instance;
	l->letter->proof = l->sim->plan.protocol.reply_proof;
	l->letter->flags = SEND_DIGEST;
	memcpy(l->letter->body, v->reply_body, v->reply_size);
	l->letter->body_size = v->reply_size;
}

/* Rules 12 to 15 have an occasion only where the checkpoint becomes stable by those votes. */
static const struct scenario old_vote_scenario = {
    .id = "Z28",
    .story = "votes of two views for one checkpoint, whose certificates nobody in the next set has",
    .mode = "zyzzyva",
    .faulty = R(1),
    .settings = {.checkpoint_interval = AT},
    .rules =
	{
	    {.type = ZYZZYVA_ORDER_REQ,
		.from = R(0),
		.to = R(2),
		.view = SCENARIO_IS(0),
		.seq = SCENARIO_IS(AT),
		.like = order_is_seen,
		.act = SCENARIO_COUNT},
	    {.type = ZYZZYVA_ORDER_REQ, .like = order_is_hidden, .act = SCENARIO_DROP},
	    {.type = ZYZZYVA_STATEMENT, .like = statement_is_hidden, .act = SCENARIO_DROP},
	    {.when = is_executed_in_view_0,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(0)},
		.mutate = statement_like_seen},
	    {.type = BFT_CHECKPOINT,
		.seq = SCENARIO_IS(AT),
		.like = vote_is_hidden,
		.act = SCENARIO_DROP},
	    {.when = has_voted_in_view_0,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PARTITION, .from = R(0), .to = R(1) | R(2) | R(3)}},
	    {.from = CLIENTS,
		.like = is_slow_before_view_2,
		.optional = true,
		.act = SCENARIO_DROP},
	    {.when = are_in_view_1,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(2) | R(3)},
		.mutate = order_again},
	    {.when = is_executed_in_view_1,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(3)},
		.mutate = statement_like_seen},
	    {.after = 9,
		.at_ns = 1,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = R(3)},
		.mutate = vote_like_seen},
	    {.type = ZYZZYVA_CERTIFICATE, .from = R(3), .optional = true, .act = SCENARIO_DROP},
	    {.when = is_stable_in_view_1,
		.optional = true,
		.act = SCENARIO_FAULT,
		.fault = {.kind = FAULT_PARTITION, .from = R(3), .to = R(0) | R(1) | R(2)}},
	    {.type = MESSAGE_REPLY,
		.from = R(3),
		.to = CLIENTS,
		.like = is_final_reply,
		.times = 1,
		.optional = true,
		.act = SCENARIO_COUNT},
	    {.after = 13,
		.at_ns = 1,
		.optional = true,
		.act = SCENARIO_FORGE,
		.fault = {.from = R(1), .to = CLIENTS},
		.mutate = reply_like_seen},
	    {.after = 14,
		.when = has_voted_in_view_0,
		.optional = true,
		.act = SCENARIO_HEAL,
		.amount = 6},
	    {.type = MESSAGE_REQUEST,
		.to = R(0) | R(1) | R(2),
		.like = is_asked_again,
		.optional = true,
		.act = SCENARIO_DROP},
	},
    .expect = view_moved,
};

#endif
