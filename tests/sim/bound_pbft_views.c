/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a new view of PBFT must satisfy. It is judged for every run that its VIEW-CHANGEs leave
 * possible: any f of their senders lie, and all other replicas have prepared anything. So a wrong
 * choice shows even where it does no harm. See promise.h. One thread.
 */
#include <inttypes.h>

#include "obligation.h"
#include "promise.h"
#include "protocols/pbft/replica.h"

/* How many VIEW-CHANGEs say what about a prepared batch. */
struct testimony {
	uint32_t denials;    /* the sender has sent no COMMIT for it in that view */
	uint32_t successors; /* it has accepted another batch in a later view */
	uint32_t witnesses;  /* it has accepted this batch */
};

static void
testimony_add(struct testimony *t, const struct view_change *c, const struct view_change_entry *e)
{
	bool denies = c->stable < e->seq;
	bool succeeds = false;
	bool witnesses = false;
	for (uint32_t i = 0; i < c->prepared_count; i++) {
		const struct view_change_entry *p = &c->prepared[i];
		if (p->seq == e->seq && p->view >= e->view &&
		    digest_equal(p->digest32, e->digest32))
			denies = false;
	}
	for (uint32_t i = 0; i < c->preprepared_count; i++) {
		const struct view_change_entry *q = &c->preprepared[i];
		if (q->seq != e->seq)
			continue;
		witnesses |= digest_equal(q->digest32, e->digest32);
		succeeds |= q->view > e->view && !digest_equal(q->digest32, e->digest32);
	}
	t->denials += denies;
	t->successors += succeeds;
	t->witnesses += witnesses;
}

static void
choice_judge(struct sim_node *node, const struct pbft *r, const struct view_change *set,
    uint32_t count, const struct view_change_entry *e)
{
	const uint8_t *chosen32 = new_view_choice(r, e->seq);
	uint32_t faults = r->me.config.faults;
	struct testimony t = {0};
	if (chosen32 == NULL)
		return;
	for (uint32_t i = 0; i < count; i++)
		testimony_add(&t, &set[i], e);
	bool kept = digest_equal(chosen32, e->digest32);
	if (kept ? t.witnesses <= faults && !digest_is_zero(chosen32)
		 : t.denials < r->me.quorum && t.successors <= faults)
		sim_fail(node->sim,
		    "new view: replica %u enters view %" PRIu64 ", which at %" PRIu64 " %s",
		    node->index, r->entered.view, e->seq,
		    kept ? "has a batch that liars may have invented"
			 : "drops a batch that may have committed");
}

static struct view_change
change_read(const struct pbft *r, const struct message_header *h)
{
	struct decide_config config = view_change_config(r);
	struct view_change c;
	uint32_t size =
	    h->size - (uint32_t)sizeof(*h) - proof_size(h->proof, r->me.config.replicas_count);
	check(view_change_parse(&config, h->view, (const uint8_t *)(h + 1), size, &c));
	return c;
}

/* The set is gone after a restart, or if the same burst has left the view again. */
static void
set_judge(struct sim_node *node, const struct pbft *r)
{
	struct view_change set[BFT_REPLICAS_MAX];
	struct changes held = r->changes;
	uint32_t count = 0;
	held.offered = r->entered;
	if (!changes_complete(&held))
		return;
	for (replica_set left = change_members(&held, &r->entered); left != 0; left &= left - 1) {
		const struct change *c = changes_find(&held, set_first(left), r->entered.view);
		if (c->message->proof == PROOF_VECTOR)
			sim_fail(node->sim,
			    "new view: replica %u cannot prove view %" PRIu64 " to others",
			    node->index, c->view);
		set[count++] = change_read(r, c->message);
	}
	for (uint32_t i = 0; i < count; i++) {
		for (uint32_t j = 0; j < set[i].prepared_count; j++)
			choice_judge(node, r, set, count, &set[i].prepared[j]);
	}
}

/* Nobody tells of a decision twice, and what precedes the view's start is not open to it. */
static void
slots_judge(struct sim_node *node, const struct pbft *r)
{
	for (const struct slot *s = r->slots; s < r->slots + r->slots_count; s++) {
		if (s->committed && s->seq > r->highest)
			sim_fail(node->sim,
			    "new view: replica %u no longer waits for the committed %" PRIu64,
			    node->index, s->seq);
		if (s->accepted && s->view == r->entered.view && s->seq <= r->start)
			sim_fail(node->sim,
			    "new view: replica %u accepts %" PRIu64 " in a view from %" PRIu64,
			    node->index, s->seq, r->start);
	}
}

static bool
is_first(struct sim_node *node, const struct pbft *r, const struct change *c)
{
	if (c->view == 0)
		return false;
	uint64_t key = about(r->me.config.instance, ABOUT_JUDGED, node->index, c->message->type);
	uint64_t *view = votes_word(&node->sim->oracle.votes, key);
	bool first = *view != c->view;
	*view = c->view;
	return first;
}

/* A backup leaves only a view that others have reached, or they might never catch up with it. */
static void
departure_judge(struct sim_node *node, const struct pbft *r)
{
	struct sim *sim = node->sim;
	uint16_t instance = r->me.config.instance;
	uint64_t key = about(instance, ABOUT_VIEW, node->index, 0);
	if (r->me.view <= promise_raise(&sim->oracle, key, 0))
		return;
	uint64_t left = promise_raise(&sim->oracle, key, r->me.view) - 1;
	uint32_t count = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		count += !sim->nodes[i].correct ||
			 promise_raise(&sim->oracle, about(instance, ABOUT_VIEW, i, 0), 0) >= left;
	if (count <= sim->options.faults && replica_primary(r, left) != node->index)
		sim_fail(sim,
		    "views: replica %u leaves view %" PRIu64 ", which no others have reached",
		    node->index, left);
}

/* A replica enters the view in which f + 1 correct ones work, or the next fault would end it. */
static void
entry_judge(struct sim_node *node, const struct pbft *r)
{
	struct sim *sim = node->sim;
	struct obligation o = {"stays outside the working view", r->me.config.instance,
	    .most_ns = sim_service_timeouts(0) * sim->options.view_timeout_ns};
	uint32_t count = 0;
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct pbft *peer = node_machine(&sim->nodes[set_first(left)], o.instance);
		if (peer->active && !peer->silent && peer->me.view >= r->me.view + r->active &&
		    r->checkpoints.stable >= peer->reprepare_end) {
			count++;
			o.subject = peer->me.view;
		}
	}
	o.open = count > sim->options.faults && !r->silent;
	obligation_judge(node, &o);
}

/* Only a life makes it refuse a correct primary's NEW-VIEW, and all then hear of that (lives.h). */
static void
refusal_judge(struct sim_node *node, const struct pbft *r)
{
	enum { COUNT, OFFERED, LIVES };
	struct sim *sim = node->sim;
	struct votes *votes = &sim->oracle.votes;
	struct obligation o = {"tells nobody why it refused a view, in refusal",
	    r->me.config.instance, .subject = r->figures.new_views_refused,
	    .most_ns = sim->options.view_timeout_ns / 2};
	uint64_t key = about(o.instance, ABOUT_REFUSAL, node->index, r->me.config.nonce);
	uint64_t view = *votes_word(votes, with_seq(key, OFFERED));
	bool refused = view != 0 && !votes_hold(votes, with_seq(key, COUNT), o.subject) &&
		       set_has(sim->core, replica_primary(r, view));
	*votes_word(votes, with_seq(key, COUNT)) = o.subject;
	*votes_word(votes, with_seq(key, OFFERED)) = r->changes.offered.view;
	for (uint16_t i = 0; o.subject > 0 && i < sim->replicas_count; i++) {
		uint64_t life = promise_raise(&sim->oracle, with_seq(key, LIVES + i),
		    refused && i != node->index ? r->lives.of[i].told : 0);
		for (replica_set left = sim->core; left != 0; left &= left - 1) {
			const struct pbft *peer =
			    node_machine(&sim->nodes[set_first(left)], o.instance);
			/* A replica reads no input until its journal's files are ready. */
			o.open |= peer->tick != 0 && peer->lives.of[i].told < life;
		}
	}
	obligation_judge(node, &o);
}

/* Peers drop a former life's VIEW-CHANGE, so it cannot make up for a lost one of this life. */
static void
own_change_judge(struct sim_node *node, const struct pbft *r)
{
	const struct change *own = &r->changes.now[node->index];
	uint64_t *sound_tick = votes_word(&node->sim->oracle.votes,
	    about(r->me.config.instance, ABOUT_OWN_CHANGE, node->index, r->me.config.nonce));
	if (r->active || r->silent || r->change_due || own->view != r->me.view ||
	    own->life >= r->lives.own || r->changes.offered.view == own->view)
		*sound_tick = r->tick;
	else if (r->tick > *sound_tick + 1)
		sim_fail(node->sim,
		    "lives: replica %u asks for view %" PRIu64 " in the name of a former life",
		    node->index, own->view);
}

void
state_pbft_views(struct sim_node *node, uint16_t instance)
{
	const struct pbft *r = node_machine(node, instance);
	bool entered = is_first(node, r, &r->entered);
	departure_judge(node, r);
	own_change_judge(node, r);
	state_dead_writer(node, &r->heartbeat, r->me.view, r->active ? 0 : r->me.view - 1);
	if (node->sim->now_ns > node->sim->around.horizon_ns) {
		entry_judge(node, r);
		refusal_judge(node, r);
	}
	if (entered)
		set_judge(node, r);
	if (entered || r->start > r->checkpoints.stable)
		slots_judge(node, r);
	if (is_first(node, r, &r->changes.now[node->index])) {
		struct view_change own = change_read(r, r->changes.now[node->index].message);
		for (uint32_t i = 0; i < own.checkpoints_count; i++)
			state_named(node, &r->checkpoints, own.checkpoints[i].seq);
	}
	if (r->figures.new_views_refused > 0 && (node->sim->liars & r->me.everybody) == 0 &&
	    lives_list(&r->lives, NULL) == 0)
		sim_fail(
		    node->sim, "new view: replica %u refuses a correct primary's", node->index);
}
