/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What earlier messages bind a PBFT replica to, through restarts, too. Agreement rests on
 * it, and much more has to go wrong until an answer is. See promise.h. One thread.
 */
#include <inttypes.h>
#include <string.h>

#include "engine/api/outline.h"
#include "engine/api/quorum.h"
#include "novelty.h"
#include "promise.h"
#include "protocols/common/reorder.h"
#include "protocols/common/wire.h"
#include "protocols/pbft/decide.h"
#include "protocols/pbft/pbft.h"
#include "protocols/pbft/replica.h"

/* Where one half of the set of a checkpoint's voters is kept. */
static uint64_t *
voters_half(struct oracle *o, uint16_t instance, uint64_t seq, uint32_t half)
{
	return votes_word(&o->votes, with_seq(about(instance, ABOUT_CHECKPOINT, 0, half), seq));
}

static replica_set
voters_of(struct oracle *o, uint16_t instance, uint64_t seq)
{
	uint64_t lower = *voters_half(o, instance, seq, 0);
	return set_join(lower, *voters_half(o, instance, seq, 1));
}

/* A checkpoint may be stable where q voted for it: the correct ones of them are seen here. */
static void
checkpoint_note(struct oracle *o, uint16_t node, const struct message_header *h)
{
	const struct sim *sim = o->sim;
	uint32_t faults = sim->options.faults;
	*voters_half(o, h->instance, h->seq, node / SET_HALF_BITS) |= 1ull << node % SET_HALF_BITS;
	if (quorum_count(voters_of(o, h->instance, h->seq)) <
	    quorum_size(sim->replicas_count, faults) - faults)
		return;
	uint64_t *stable = votes_word(&o->votes, about(h->instance, ABOUT_CHECKPOINT, 1, 0));
	*stable = h->seq > *stable ? h->seq : *stable;
}

/* Who sends COMMIT has prepared that: the batch of its last view counts. */
static void
prepared_note(struct oracle *o, uint16_t node, const struct message_header *h)
{
	uint64_t whose = with_seq(about(h->instance, ABOUT_PREPARED, node, 0), h->seq);
	uint64_t *last = votes_word(&o->votes, about(h->instance, ABOUT_PREPARED_LAST, node, 0));
	*last = h->seq > *last ? h->seq : *last;
	uint64_t *view = votes_word(&o->votes, whose);
	if (h->view + 1 <= *view)
		return;
	*view = h->view + 1; /* 0: not prepared */
	*votes_word(&o->votes, with_seq(whose, 0)) = packet_hash(h->digest, DIGEST_SIZE);
}

/* A batch of a later view than `view` takes its place, even if that COMMIT never left. */
static bool
prepared_told(const struct message *m, const struct view_change_head *head, uint64_t seq,
    uint64_t view, uint64_t digest)
{
	const uint8_t *at =
	    m->body + sizeof(*head) + head->checkpoints_count * sizeof(struct view_change_entry);
	for (uint32_t i = 0; i < head->prepared_count; i++) {
		struct view_change_entry e;
		memcpy(&e, at + i * sizeof(e), sizeof(e));
		if (e.seq == seq &&
		    (e.view > view || packet_hash(e.digest32, DIGEST_SIZE) == digest))
			return true;
	}
	return false;
}

static void
change_judge(struct oracle *o, uint16_t node, const struct message *m)
{
	uint16_t instance = m->header->instance;
	struct view_change_head head;
	memcpy(&head, m->body, sizeof(head));
	uint64_t stable = *votes_word(&o->votes, about(instance, ABOUT_CHECKPOINT, 1, 0));
	uint64_t last = *votes_word(&o->votes, about(instance, ABOUT_PREPARED_LAST, node, 0));
	stable = head.stable > stable ? head.stable : stable;
	for (uint64_t seq = stable + 1; seq <= last; seq++) {
		uint64_t whose = with_seq(about(instance, ABOUT_PREPARED, node, 0), seq);
		uint64_t view = *votes_word(&o->votes, whose);
		uint64_t digest = *votes_word(&o->votes, with_seq(whose, 0));
		/* It may be said again when the view has come, and more was prepared there. */
		if (view != 0 && view <= m->header->view &&
		    !prepared_told(m, &head, seq, view - 1, digest))
			sim_fail(o->sim,
			    "view change: replica %u prepared %" PRIu64 " in view %" PRIu64
			    " of instance %u, and does not tell of it",
			    node, seq, view - 1, instance);
	}
}

/* A COMMIT stands on a quorum. Once liars could complete a commit, later views keep the batch. */
static void
quorums_judge(struct oracle *o, uint16_t node, const struct message_header *h)
{
	struct sim *sim = o->sim;
	uint32_t quorum = quorum_size(sim->replicas_count, sim->options.faults);
	replica_set liars = sim->liars & set_below(sim->replicas_count);
	uint64_t slot = about(h->instance, ABOUT_COMMITTED, 0, h->seq);
	uint64_t chosen = *votes_word(&o->votes, slot); /* 1 + the view */
	uint64_t digest = packet_hash(h->digest, DIGEST_SIZE);
	if (chosen != 0 && h->view >= chosen && !votes_hold(&o->votes, with_seq(slot, 1), digest))
		sim_fail(sim,
		    "view change: replica %u votes in view %" PRIu64
		    " against the batch that may have committed at %" PRIu64 " in view %" PRIu64,
		    node, h->view, h->seq, chosen - 1);
	if (h->type != PBFT_COMMIT)
		return;
	struct message_header prepare = *h;
	prepare.type = PBFT_PREPARE;
	replica_set primary = replica_bit(bft_primary(&sim->plan.protocol, h->instance, h->view));
	/* A replica that knows a batch to be committed needs no PREPAREs in later views. */
	bool first = (*votes_word(&o->votes, with_seq(slot, digest)))++ == 0;
	if (first &&
	    set_count(promise_voters(o, &prepare) | liars | primary | replica_bit(node)) < quorum)
		sim_fail(sim,
		    "quorums: replica %u sends a COMMIT for %" PRIu64 " in view %" PRIu64
		    " on too few PREPAREs",
		    node, h->seq, h->view);
	if (chosen == 0 && set_count(promise_voters(o, h) | (liars & sim->steps.lost)) >= quorum) {
		*votes_word(&o->votes, slot) = h->view + 1;
		*votes_word(&o->votes, with_seq(slot, 1)) = digest;
	}
}

/* A vote for what is stable already need not be in the journal. */
static void
unstable_vote_note(struct oracle *o, uint16_t node, const struct message_header *h)
{
	const struct pbft *r = node_machine(&o->sim->nodes[node], h->instance);
	uint64_t *sent = votes_word(&o->votes,
	    about(h->instance, ABOUT_CHECKPOINT_SENT, node, o->sim->nodes[node].amnesias));
	if (h->seq > r->checkpoints.stable)
		*sent = max_u64(*sent, h->seq);
}

void
bound_pbft(struct oracle *o, uint16_t node, const struct message *m)
{
	if (o->sim->config->search &&
	    (m->header->type == PBFT_PREPARE || m->header->type == PBFT_COMMIT))
		quorums_judge(o, node, m->header);
	if (o->sim->config->search && m->header->type == BFT_CHECKPOINT)
		unstable_vote_note(o, node, m->header);
	if (m->header->type == BFT_CHECKPOINT)
		checkpoint_note(o, node, m->header);
	else if (m->header->type == PBFT_COMMIT)
		prepared_note(o, node, m->header);
	else if (m->header->type == PBFT_VIEW_CHANGE)
		change_judge(o, node, m);
}

/* A replica can repeat and report every vote that it sent before a power cut. */
static void
restart_judge(struct sim_node *node, const struct pbft *r)
{
	struct votes *votes = &node->sim->oracle.votes;
	uint16_t instance = r->me.config.instance;
	uint64_t slot = *votes_word(votes, about(instance, ABOUT_PREPARED_LAST, node->index, 0));
	uint64_t state =
	    *votes_word(votes, about(instance, ABOUT_CHECKPOINT_SENT, node->index, node->amnesias));
	if (slot > r->checkpoints.stable_seen.seq + r->window_log || state > r->checkpoints.votable)
		sim_fail(node->sim,
		    "restart: replica %u voted for slot %" PRIu64 " and checkpoint %" PRIu64
		    ", but its window begins at %" PRIu64,
		    node->index, slot, state, r->checkpoints.stable_seen.seq);
}

/* Others may need this replica's votes in the whole window, whatever state it has fetched. */
static void
window_judge(struct sim_node *node, const struct pbft *r)
{
	const struct checkpoints *c = &r->checkpoints;
	uint64_t *stable = votes_word(
	    &node->sim->oracle.votes, about(r->me.config.instance, ABOUT_STABLE_ANYWHERE, 0, 0));
	uint64_t proven = c->stable_seen.seq;
	*stable = max_u64(*stable, proven);
	if (log_base(r) > *stable)
		sim_fail(node->sim,
		    "checkpoints: replica %u drops its log up to %" PRIu64
		    ", which is stable nowhere",
		    node->index, log_base(r));
	if (!c->moving && !r->diverged && c->stable < proven &&
	    proven < min_u64(r->executed, c->skipped))
		sim_fail(node->sim,
		    "checkpoints: replica %u is past the stable %" PRIu64 ", but its window is not",
		    node->index, proven);
}

static bool
body_is_bound(struct oracle *o, const struct message *request)
{
	uint64_t key = about(0, ABOUT_BODY, 0, packet_hash(request->header->digest, DIGEST_SIZE));
	return request->body_size == 0 ||
	       votes_add(&o->votes, key, packet_hash(request->body, request->body_size));
}

/* Replicas agree on digests, so a digest must stand for the same bytes everywhere. */
static void
bodies_judge(struct sim_node *node, const struct pbft *r, const struct slot *s)
{
	struct oracle *o = &node->sim->oracle;
	struct message request;
	uint32_t size = 0;
	const uint8_t *batch = log_body(r, s, s->committed ? s->final32 : s->digest32, &size);
	if (batch == NULL || !outline_applies(batch, size))
		return;
	for (struct batch_cursor c = batch_cursor(batch, size);
	     batch_next(&c, &o->scope, &request);) {
		if (!body_is_bound(o, &request))
			sim_fail(o->sim,
			    "digests: replica %u holds other bytes under a known digest at "
			    "%" PRIu64,
			    node->index, s->seq);
	}
}

/* Once a replica knows a decision, no rival enters its Q, where it could take a pin (qset.h). */
static void
rival_judge(struct sim_node *node, const struct pbft *r, const struct slot *s)
{
	uint64_t key = with_seq(
	    about(r->me.config.instance, ABOUT_DECIDED, node->index, s->seq), r->me.config.nonce);
	uint64_t rivals = 0;
	for (uint32_t i = 0; i < s->q.count; i++) {
		const struct seen *q = &s->q.entries[i];
		rivals += !digest_equal(q->digest32, s->final32) &&
			  replica_primary(r, q->view) != node->index;
	}
	(void)votes_add(&node->sim->oracle.votes, key, rivals);
	if (rivals > *votes_word(&node->sim->oracle.votes, key))
		sim_fail(node->sim,
		    "two votes: replica %u supports a rival of its decision at %" PRIu64,
		    node->index, s->seq);
}

/* Fairness: a quorum may need any vote, so a replica that cannot vote does not sit still. */
static void
votes_judge(struct sim_node *node, const struct pbft *r)
{
	enum { IDLE_TICKS = 4 };
	struct sim *sim = node->sim;
	uint64_t lacking = 0;
	for (uint64_t seq = r->checkpoints.stable + 1; seq <= r->highest && log_votable(r, seq);
	     seq++) {
		const struct slot *s = &r->slots[seq % r->slots_count];
		if (s->seq != seq)
			continue;
		if (seq == r->committed + 1) {
			novelty_gauge("pinned batches of a slot", s->q.pins_count, QSET_PINS_MAX);
			novelty_gauge("batches in a slot's Q", s->q.count, QSET_MAX);
		}
		if (sim->liars != 0 && seq >= r->executed)
			bodies_judge(node, r, s);
		if (sim->liars != 0 && s->committed)
			rival_judge(node, r, s);
		if (s->accepted && !s->prepare_sent && s->want.tries == 0 &&
		    status_missing(s) != NULL)
			lacking = seq;
	}
	if (lacking == 0 || !r->active || r->silent || reorder_is_assumed(&r->me))
		return;
	uint64_t activity =
	    r->me.config.nonce + r->me.view + r->executed + r->committed + r->figures.fetches;
	uint64_t key =
	    with_seq(about(r->me.config.instance, ABOUT_LACKING, node->index, lacking), activity);
	(void)votes_add(&sim->oracle.votes, key, r->tick);
	if (r->tick > *votes_word(&sim->oracle.votes, key) + IDLE_TICKS)
		sim_fail(sim,
		    "fairness: replica %u owes a vote at %" PRIu64 ", and asks for nothing",
		    node->index, lacking);
}

/* The own vote counts before it has left. A replica whose journal is lost trusts its snapshot. */
void
state_pbft(struct sim_node *node, uint16_t instance, bool opened)
{
	struct sim *sim = node->sim;
	const struct pbft *r = node_machine(node, instance);
	uint64_t stable = r->checkpoints.stable;
	replica_set voters = voters_of(&sim->oracle, instance, stable);
	voters |= replica_bit(node->index) | (sim->liars & quorum_everybody(sim->replicas_count));
	state_checkpoints(node, &r->checkpoints, opened);
	novelty_gauge("pending requests", r->requests.pool.count, r->requests.pool.cells_count);
	if (sim->config->search) {
		window_judge(node, r);
		if (!opened)
			votes_judge(node, r);
		state_pbft_views(node, instance);
		state_lives(node, &r->lives, &r->changes, !opened && !r->silent);
		if (opened && !r->silent && !node->damaged_ever)
			restart_judge(node, r);
	}
	if (node->damaged_ever)
		return;
	if (stable != 0 && quorum_count(voters) < r->me.quorum)
		sim_fail(sim,
		    "checkpoints: replica %u has %" PRIu64 " of instance %u stable with %u votes",
		    node->index, stable, instance, quorum_count(voters));
}

static uint64_t
read_key(const struct sim_node *replica, uint16_t client, uint64_t timestamp)
{
	return with_seq(about(replica->index, ABOUT_READ, client, node_view(replica)), timestamp);
}

/* A read sees each batch that had this replica's COMMIT before: it may have been answered. */
void
sealed_pbft(struct sim_node *node, const struct send *send)
{
	struct sim *sim = node->sim;
	struct votes *votes = &sim->oracle.votes;
	const struct message_header *h = send->header;
	struct message m;
	sealed_byzantine(node, send);
	if (node->client != NULL && h->type == MESSAGE_REQUEST && h->proof != PROOF_NONE &&
	    message_parse(&sim->oracle.scope, (const void *)h, h->size, &m) == PARSE_OK)
		check(body_is_bound(&sim->oracle, &m));
	if (sim->options.instances > 1)
		return;
	for (uint16_t i = 0; node->client != NULL && h->type == BFT_READ && i < sim->replicas_count;
	     i++) {
		uint64_t seq = *votes_word(votes, about(0, ABOUT_PREPARED_LAST, i, 0));
		bool current = votes_hold(votes, with_seq(about(0, ABOUT_PREPARED, i, 0), seq),
		    node_view(&sim->nodes[i]) + 1);
		(void)votes_add(
		    votes, read_key(&sim->nodes[i], h->sender, h->seq), current ? seq : 0);
	}
	if (h->type == MESSAGE_REPLY && (h->view & BFT_REPLY_READ) != 0 &&
	    !node->replica->transfer.active &&
	    executor_position(&node->replica->executor) <
		*votes_word(votes, read_key(node, send->client, h->seq)))
		sim_fail(sim,
		    "stale read: replica %u answers client %u without a batch that it has prepared",
		    node->index, send->client);
}
