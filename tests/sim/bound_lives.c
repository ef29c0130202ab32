/* SPDX-License-Identifier: Apache-2.0 */
/* The lemmas of protocols/bft/lives.h, for PBFT and Zyzzyva. See promise.h. One thread. */
#include <inttypes.h>

#include "promise.h"
#include "protocols/bft/changes.h"

/* The latest life of `replica` that `knower` has known. */
static uint64_t *
fact(const struct sim_node *knower, const struct lives *l, uint32_t replica)
{
	uint64_t key = about(l->me->config.instance, ABOUT_LIFE, knower->index, replica);
	return votes_word(&knower->sim->oracle.votes, key);
}

/* Otherwise the next recovery might not hear of this life, and choose a lower number. */
static void
own_life_judge(struct sim_node *node, const struct lives *l)
{
	struct sim *sim = node->sim;
	uint32_t knew = 0;
	for (const struct sim_node *n = sim->nodes; n < sim->nodes + sim->replicas_count; n++)
		knew += n == node || !n->correct || *fact(n, l, node->index) >= l->own;
	if (knew < l->me->quorum)
		sim_fail(sim, "lives: replica %u votes in a life that only %u have heard of",
		    node->index, knew);
}

/* A liar that is named at once whenever it comes early can spoil every view. */
static void
naming_judge(struct sim_node *node, const struct lives *l, const struct changes *c)
{
	enum { VIEW, VIEW_NS, REVOKED };
	const struct member *me = l->me;
	struct votes *votes = &node->sim->oracle.votes;
	uint64_t key = about(me->config.instance, ABOUT_NAMED, node->index, me->config.nonce);
	if (!votes_hold(votes, with_seq(key, VIEW), me->view))
		*votes_word(votes, with_seq(key, VIEW_NS)) = me->now_ns;
	*votes_word(votes, with_seq(key, VIEW)) = me->view;
	uint64_t waited_ns = me->now_ns - *votes_word(votes, with_seq(key, VIEW_NS));
	for (uint32_t i = 0; i < me->config.replicas_count; i++) {
		if (c->named[i].view == 0)
			continue;
		uint64_t *revoked = votes_word(votes, with_seq(key, REVOKED + i));
		if (*revoked != 0 && *revoked != me->view && c->named[i].view == me->view &&
		    waited_ns < me->config.view_timeout_ns / 4)
			sim_fail(node->sim,
			    "lives: primary %u awaits nobody in place of replica %u, which revoked "
			    "view %" PRIu64,
			    node->index, i, *revoked);
		*revoked = lives_is_former(l, i, c->named[i].life) ? c->named[i].view : 0;
	}
}

void
state_lives(struct sim_node *node, const struct lives *l, const struct changes *c, bool votes)
{
	naming_judge(node, l, c);
	for (uint32_t i = 0; i < node->sim->replicas_count; i++) {
		if (votes && l->of[i].told == 0)
			continue;
		uint64_t *told = fact(node, l, i);
		*told = max_u64(*told, l->of[i].told);
		if (votes && i == node->index && l->own > LIFE_FIRST && !node->damaged_ever)
			own_life_judge(node, l);
		if (c->next[i].view > l->me->view && lives_is_former(l, i, c->next[i].life))
			sim_fail(node->sim,
			    "lives: replica %u counts a former life of replica %u for view "
			    "%" PRIu64,
			    node->index, i, c->next[i].view);
	}
}
