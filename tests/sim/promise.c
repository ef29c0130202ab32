/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What correct replicas may send, as far as it can be seen from outside: votes,
 * checkpoints, views that were given up, certificates. Which messages are which
 * is a protocol's row in sim_modes.c. See oracle.h, votes.h. One thread.
 */
#include <inttypes.h>

#include "engine/api/quorum.h"
#include "promise.h"
#include "protocols/bft/heartbeat.h"
#include "protocols/common/wire.h"

static bool
has(uint32_t types, uint8_t type)
{
	return (types >> (type - MESSAGE_PROTOCOL) & 1) != 0;
}

/* What is promised about a view: a sequence number (or height) and a digest. */
static uint64_t
content(uint64_t seq, const uint8_t *digest32)
{
	return random_mix(seq) ^ packet_hash(digest32, DIGEST_SIZE);
}

static uint64_t *
voters_word(struct oracle *o, const struct message_header *h)
{
	uint64_t key = about(h->instance, ABOUT_VOTERS, h->type, h->view);
	return votes_word(&o->votes, with_seq(key, content(h->seq, h->digest)));
}

replica_set
promise_voters(struct oracle *o, const struct message_header *vote)
{
	return *voters_word(o, vote);
}

/* One digest for a view and sequence number, or for a view. */
static void
vote_judge(struct oracle *o, uint16_t node, const struct message_header *h)
{
	const struct protocol_traits *known = o->sim->config->protocol.known;
	uint64_t digest = packet_hash(h->digest, sizeof(h->digest));
	uint64_t view = about(h->instance, h->type, node, h->view);
	uint64_t given_up = *votes_word(&o->votes, about(h->instance, ABOUT_GIVEN_UP, node, 0));
	bool known_vote = votes_hold(&o->votes, view, content(h->seq, h->digest));
	bool ok = true;
	if (has(known->slot_votes, h->type))
		ok = votes_add(&o->votes, with_seq(view, h->seq), digest);
	if (has(known->view_votes, h->type))
		ok = votes_add(&o->votes, view, content(h->seq, h->digest));
	if (!ok)
		sim_fail(o->sim,
		    "two votes: replica %u sends another digest for type %u in view %" PRIu64
		    " at %" PRIu64 " of instance %u",
		    node, h->type, h->view, h->seq, h->instance);
	if (known->timeout_type != 0 && h->type == known->vote_type && !known_vote &&
	    given_up > h->view)
		sim_fail(o->sim,
		    "late vote: replica %u votes in view %" PRIu64 ", but gave up view %" PRIu64
		    " before",
		    node, h->view, given_up - 1);
}

/* A replica gives a view up; of those that are to be live in the end, it counts. */
static void
timeout_judge(struct oracle *o, uint16_t node, const struct message_header *h)
{
	struct sim *sim = o->sim;
	uint64_t *given_up = votes_word(&o->votes, about(h->instance, ABOUT_GIVEN_UP, node, 0));
	if (h->view >= *given_up)
		*given_up = h->view + 1; /* 0: none yet */
	const struct protocol_traits *known = sim->config->protocol.known;
	if (!known->rotates || !set_has(sim->core, node))
		return;
	/* The next leader could have kept to himself that it was a success. */
	replica_set leaders =
	    replica_bit(known->leader(&sim->plan.protocol, h->instance, h->view)) |
	    replica_bit(known->leader(&sim->plan.protocol, h->instance, h->view + 1));
	if (h->view < o->failed_next[h->instance])
		return;
	o->failed_next[h->instance] = h->view + 1;
	bool healthy = (leaders & ~sim->core) == 0;
	o->views_failed++;
	o->views_failed_core += healthy;
	uint64_t *healed = &o->failed_healed[h->instance];
	*healed += healthy && sim->now_ns >= sim->around.horizon_ns;
	if (*healed > o->views_failed_healed)
		o->views_failed_healed = *healed;
}

/* Has this replica done what the certificate says of it? */
static bool
signer_judge(struct oracle *o, uint16_t signer, const struct sim_certificate *c)
{
	uint8_t vote_type = o->sim->config->protocol.known->vote_type;
	if (set_has(o->sim->liars, signer))
		return true;
	if (c->timeout)
		return *votes_word(&o->votes, about(c->instance, ABOUT_GIVEN_UP, signer, 0)) >
		       c->view;
	return votes_hold(&o->votes, about(c->instance, vote_type, signer, c->view),
	    content(c->seq, c->digest32));
}

/*
 * Every certificate that a correct replica passes on has as many signers as it
 * needs, the correct ones of them have said so, and a view has only one of a full quorum.
 */
static void
certificate_judge(void *context, const struct sim_certificate *c)
{
	struct oracle *o = context;
	struct sim *sim = o->sim;
	enum quorum_kind kind = sim->config->protocol.known->certificate;
	uint32_t quorum = quorum_size(sim->replicas_count, sim->options.faults);
	uint32_t needed =
	    kind != 0 ? quorum_of_kind(kind, sim->replicas_count, sim->options.faults) : quorum;
	if ((c->signers & ~quorum_everybody(sim->replicas_count)) != 0 ||
	    quorum_count(c->signers) < needed)
		sim_fail(sim, "certificates: one of view %" PRIu64 " has signers %s, needs %u",
		    c->view, nodes_text(c->signers).digits, needed);
	for (replica_set left = c->signers; left != 0; left &= left - 1) {
		uint16_t i = set_first(left);
		if (!signer_judge(o, i, c))
			sim_fail(sim,
			    "certificates: replica %u is named for view %" PRIu64 " at %" PRIu64
			    ", but has not said so",
			    i, c->view, c->seq);
	}
	/* Who passes it on proposes, or has others propose, what nobody may vote for. Scripts say
	   themselves what comes of that. */
	if (c->timeout && c->named > c->shown && sim->config->script == NULL)
		sim_fail(sim,
		    "certificates: one for the end of view %" PRIu64 " names a certificate of view "
		    "%" PRIu64 ", which its bearer does not have",
		    c->view, c->named);
	if (!c->timeout && needed >= quorum &&
	    !votes_add(&o->votes, about(c->instance, ABOUT_CERTIFICATE, 0, c->view),
		content(c->seq, c->digest32)))
		sim_fail(sim, "certificates: two for view %" PRIu64 " of instance %u", c->view,
		    c->instance);
}

static void
ending_judge(struct oracle *o, uint16_t node, const struct message_header *h)
{
	if (!votes_add(&o->votes, about(h->instance, ABOUT_ENDING, node, h->view), h->type))
		sim_fail(o->sim, "two votes: replica %u both finalizes and gives up view %" PRIu64,
		    node, h->view);
}

static void
checkpoint_judge(struct oracle *o, uint16_t node, const struct message_header *h)
{
	uint64_t digest = packet_hash(h->digest, sizeof(h->digest));
	uint64_t seq = with_seq(about(h->instance, h->type, UINT16_MAX, 0), h->seq);
	if (!votes_add(&o->votes, seq, digest))
		sim_fail(o->sim,
		    "checkpoints: replica %u has another digest after %" PRIu64 " of instance %u",
		    node, h->seq, h->instance);
}

void
oracle_restarted(struct oracle *o, uint16_t node)
{
	const struct sim_node *n = &o->sim->nodes[node];
	if (n->damaged_ever || n->recovering)
		return;
	if (n->replica->archive.lost && n->voted)
		sim_fail(o->sim, "restart: replica %u takes its intact disk for damaged: %s", node,
		    n->replica->archive.damage);
	for (uint32_t i = 0; i < o->sim->options.instances; i++) {
		uint64_t view = n->machine->view(node_machine(n, i));
		uint64_t said = o->replicas[node].said_view[i];
		if (view < said)
			sim_fail(o->sim,
			    "restart: replica %u is in view %" PRIu64
			    ", but voted in view %" PRIu64,
			    node, view, said);
	}
}

/* Where views rotate, a restart may resume at the last certificate: vote_judge() covers those. */
static void
view_note(struct oracle *o, uint16_t node, const struct message_header *h)
{
	uint64_t *said = &o->replicas[node].said_view[h->instance];
	o->sim->nodes[node].voted = true;
	if (h->view > *said && !o->sim->config->protocol.known->rotates)
		*said = h->view;
}

static bool
is_tentative_reply(const struct message_header *h)
{
	return (h->type == MESSAGE_REPLY || h->type == BFT_REPLY_DIGEST) &&
	       (h->view & BFT_REPLY_TENTATIVE) != 0;
}

static bool
has_tentative_reply(const struct oracle *o, const struct message_header *h)
{
	struct coalesce_reader r;
	struct message m;
	bool any = false;
	if (h->type != MESSAGE_REPLIES)
		return is_tentative_reply(h);
	check(message_parse(&o->scope, (const void *)h, h->size, &m) == PARSE_OK);
	for (coalesce_open(&r, &m); coalesce_next(&r);)
		any |= is_tentative_reply(&r.reply.header);
	return any;
}

void
oracle_sent(struct oracle *o, uint16_t node, const struct message_header *header)
{
	o->sim->nodes[node].hasty |= has_tentative_reply(o, header);
	const struct protocol_traits *known = o->sim->config->protocol.known;
	uint32_t type = (uint32_t)header->type - MESSAGE_PROTOCOL;
	struct message m;
	/* A refused READ goes to a client, whose slot is in `instance`. */
	if (type >= 32 || header->sender != node || header->type == BFT_READ)
		return;
	if (header->type == known->vote_type || header->type == known->leader_type)
		view_note(o, node, header);
	if (has(known->slot_votes | known->view_votes, header->type))
		vote_judge(o, node, header);
	if (o->sim->config->search && (has(known->slot_votes | known->view_votes, header->type) ||
					  header->type == known->final_type))
		*voters_word(o, header) |= UINT64_C(1) << node;
	if (known->checkpoint_type != 0 && header->type == known->checkpoint_type)
		checkpoint_judge(o, node, header);
	if (known->timeout_type != 0 && header->type == known->timeout_type)
		timeout_judge(o, node, header);
	if (known->final_type != 0 &&
	    (header->type == known->final_type || header->type == known->timeout_type))
		ending_judge(o, node, header);
	const struct sim_hooks *hooks = o->sim->config->protocol.hooks;
	if (hooks->certificates == NULL && hooks->bound == NULL)
		return;
	check(message_parse(&o->scope, (const void *)header, header->size, &m) == PARSE_OK);
	if (hooks->certificates != NULL)
		hooks->certificates(&m, certificate_judge, o);
	if (hooks->bound != NULL)
		hooks->bound(o, node, &m);
}

void
state_lenient_wait(struct sim_node *node)
{
	struct sim *sim = node->sim;
	if (sim->config->search && sim->now_ns > sim->around.horizon_ns &&
	    set_has(sim->core, node->index))
		sim->service.excused = max_u64(sim->service.excused, LENIENCY_TIMEOUTS - 2);
}

void
state_awaited_for(struct sim_node *node, replica_set awaited, uint64_t timeouts)
{
	struct sim *sim = node->sim;
	if (sim->now_ns > sim->around.horizon_ns && set_has(sim->core, node->index) &&
	    (awaited & ~sim->core) != 0)
		sim->service.excused = max_u64(sim->service.excused,
		    min_u64(timeouts,
			(sim->now_ns - sim->around.horizon_ns) / sim->options.view_timeout_ns));
}

void
state_awaited_writers(struct sim_node *node, replica_set awaited)
{
	state_awaited_for(node, awaited, 1U << BACKOFF_DOUBLINGS_MAX);
}

static replica_set
down_find(const struct sim *sim)
{
	replica_set down = 0;
	for (uint16_t i = 0; i < sim->replicas_count; i++)
		down |= sim->nodes[i].up ? 0 : replica_bit(i);
	return down;
}

void
state_dead_writer(struct sim_node *node, const struct heartbeat *h, uint64_t view, uint64_t left)
{
	struct sim *sim = node->sim;
	uint64_t *abandoned =
	    votes_word(&sim->oracle.votes, about(h->me->config.instance, ABOUT_ABANDONED, 0, 0));
	/* A timer that has run through the outage may also expire after it. */
	if (sim->now_ns <= sim->around.horizon_ns ||
	    (left == view && (h->late & down_find(sim)) != 0))
		*abandoned = max_u64(*abandoned, left);
	else if (view == *abandoned && left < view)
		state_awaited_writers(node, h->late);
	/* One that dies while it fetches a state beside a censored request is awaited as long. */
	if (sim->config->search && (heartbeat_laggards(h) & down_find(sim)) != 0)
		state_awaited_writers(node, heartbeat_laggards(h));
	if ((h->alive & ~h->timely & ~sim->core) != 0)
		state_lenient_wait(node);
}
