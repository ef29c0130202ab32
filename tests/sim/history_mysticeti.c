/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The liars write blocks in lanes: a block cites the correct blocks of the round before, and the
 * liars' blocks of its own lane. Each victim is fed one lane. They use only their own keys and what
 * they overhear, and never look into a replica. See struct sim_history. One thread.
 */
#include "history_mysticeti.h"

#include <string.h>

#include "engine/api/batch.h"
#include "novelty.h"
#include "protocols/mysticeti/mysticeti.h"
#include "search_draw.h"
#include "swarm.h"

enum {
	ROUNDS = 128,
	AUTHORS = SEARCH_REPLICAS_MAX,
	LANES = AUTHORS,
	QUESTIONS_MAX = 64,
	DEPTH_MAX = 64
};

/* It follows from a fault's amount. */
struct style {
	uint32_t depth;		/* past rounds that a victim gets at once, at first */
	uint32_t lanes;		/* 1: all victims get the same blocks */
	uint32_t cross;		/* other liars' blocks are cited from the lane so much further */
	uint32_t batch_percent; /* of the blocks have a request */
	uint32_t omit_percent;	/* of the parents that a quorum can spare are left out */
	uint32_t abstainers;	/* lanes that leave correct leaders out where possible, mask */
	uint32_t late_percent;	/* of a liar's blocks go uncited, and later to one victim alone */
	uint32_t miss_percent;	/* of the others do not go to a victim */
	bool spoils; /* other blocks cite as few votes as possible, and a liar abstains in each
			round */
	bool backed; /* only the first liar equivocates, so the others stay trusted */
	bool newest_first;
	bool ahead;	    /* victims are fed up to the round of the foremost correct replica */
	bool serves;	    /* FETCH is answered */
	bool votes;	    /* a victim's checkpoint votes are echoed to it */
	bool pushes;	    /* victims also get twins, and claims that they have not asked for */
	replica_set claims; /* victims whom the liars tell that they claim any block */
};

struct block_name {
	uint64_t round;
	uint16_t author;
	uint32_t lane; /* 0 for a correct author */
};

static struct puppets {
	struct packet *request; /* a client's, which fills the batches */
	struct packet *blocks[ROUNDS][AUTHORS][LANES];
	uint64_t rounds[AUTHORS]; /* of each correct replica's last block */
	uint64_t fed[AUTHORS];	  /* the same, when it was last fed */
	uint64_t begun_ns;	  /* the start of the fault that is being told */
	replica_set backers;	  /* the liars with a single lane */
	struct style style;
	uint32_t questions_count;
	struct question {
		struct message_header header;
		struct mysticeti_fetch fetch;
		struct mysticeti_vote vote;
	} questions[QUESTIONS_MAX];
} puppets;

static const struct message_header *
header_of(const struct packet *packet)
{
	return (const void *)packet->data;
}

/* `packet` may be NULL. */
static void
keep(struct packet **place, struct packet *packet)
{
	if (packet != NULL)
		packet->references++;
	if (*place != NULL)
		packet_release(*place);
	*place = packet;
}

static struct packet **
place_of(struct block_name name)
{
	check(name.author < AUTHORS);
	if (set_has(puppets.backers, name.author))
		name.lane = 0;
	return &puppets.blocks[name.round % ROUNDS][name.author][name.lane];
}

static struct packet *
block_find(struct block_name name)
{
	struct packet *packet = *place_of(name);
	return packet != NULL && header_of(packet)->view == name.round ? packet : NULL;
}

static void
reset(void)
{
	keep(&puppets.request, NULL);
	for (uint32_t i = 0; i < ROUNDS * AUTHORS * LANES; i++)
		keep(&puppets.blocks[i / LANES / AUTHORS][i / LANES % AUTHORS][i % LANES], NULL);
	memset(&puppets, 0, sizeof(puppets));
}

static void
hear(struct sim *sim, const struct sim_passage *passage)
{
	const struct message_header *h = header_of(passage->packet);
	if (set_has(sim->liars, passage->from))
		return;
	if (h->type == MESSAGE_REQUEST && sim->nodes[passage->from].client != NULL)
		keep(&puppets.request, passage->packet);
	if (h->type == MYSTICETI_BLOCK && h->sender == passage->from) {
		keep(place_of((struct block_name){h->view, h->sender, 0}), passage->packet);
		puppets.rounds[h->sender] = max_u64(puppets.rounds[h->sender], h->view);
		if (puppets.style.lanes == 0 && !sim->nodes[set_first(sim->liars)].up)
			novelty_gauge("blocks that silent liars can make up",
			    min_u64(h->view, DEPTH_MAX) * sim->options.faults, 0);
	}
	if ((h->type != MYSTICETI_FETCH && h->type != BFT_CHECKPOINT &&
		h->type != MYSTICETI_VOTE) ||
	    !set_has(sim->liars, passage->to) || puppets.questions_count == QUESTIONS_MAX)
		return;
	struct question *q = &puppets.questions[puppets.questions_count++];
	q->header = *h;
	if (h->type == MYSTICETI_FETCH)
		memcpy(&q->fetch, h + 1, sizeof(q->fetch));
	if (h->type == MYSTICETI_VOTE)
		memcpy(&q->vote, h + 1, sizeof(q->vote));
	q->fetch.receiver = passage->to;
}

static struct lie_letter
letter_open(const struct sim *sim, struct message_header header)
{
	struct lie_letter letter;
	header.size = sizeof(header);
	header.cluster = sim->plan.protocol.cluster;
	header.protocol = sim->plan.protocol.protocol;
	header.version = MESSAGE_VERSION;
	header.proof = PROOF_NONE;
	check(lie_open(sim, &letter, &header, sizeof(header)));
	return letter;
}

static bool
leads(const struct protocol_config *config, struct block_name name)
{
	uint32_t leaders = mysticeti_leaders(config);
	bool found = false;
	for (uint32_t i = 0; i < leaders; i++)
		found |= mysticeti_leader(config, name.round * leaders + i) == name.author;
	return found;
}

/* Who alone gets this liar's block, a round late; AUTHORS: all get it in time. */
static uint16_t
confidant_of(const struct sim *sim, struct block_name name)
{
	uint64_t word = sim_draw(sim, name.round, LANES + name.author);
	if (!set_has(sim->liars, name.author) || word % 100 >= puppets.style.late_percent)
		return AUTHORS;
	check(sim->replicas_count > 0);
	return (uint16_t)((word >> 32) % sim->replicas_count);
}

/* Leaves out up to `spare` parents: the first leader, and then votes for the one before. */
static void
parents_spoil(const struct sim *sim, struct block_name name, uint8_t *distances, uint32_t spare)
{
	uint16_t leader = sim_leader_of(sim, name.round - 1);
	bool abstains =
	    name.author == set_last(sim->liars) || set_has(puppets.style.abstainers, name.lane);
	if (abstains && spare > 0 && distances[leader] != 0) {
		distances[leader] = 0;
		spare--;
	}
	for (uint16_t author = 0; author < sim->replicas_count && spare > 0; author++) {
		if (author != leader && author != set_last(sim->liars) && distances[author] != 0) {
			distances[author] = 0;
			spare--;
		}
	}
}

/* False: the round before has too few blocks. */
static bool
parents_write(const struct sim *sim, struct block_name name, uint8_t *body, struct random *r)
{
	const struct style *style = &puppets.style;
	uint16_t n = sim->replicas_count;
	uint32_t quorum = quorum_size(n, sim->options.faults);
	uint32_t count = 0;
	for (uint16_t author = 0; author < n; author++) {
		struct block_name parent = {name.round - 1, author, 0};
		if (set_has(sim->liars, author))
			parent.lane =
			    (name.lane + (author != name.author) * style->cross) % style->lanes;
		const struct packet *packet = block_find(parent);
		if (packet == NULL || confidant_of(sim, parent) != AUTHORS)
			continue;
		memcpy(body + mysticeti_digest_at(author), header_of(packet)->digest, DIGEST_SIZE);
		body[mysticeti_distance_at(n, author)] = 1;
		count++;
	}
	if (style->spoils && count >= quorum) {
		if (confidant_of(sim, name) == AUTHORS)
			parents_spoil(
			    sim, name, body + mysticeti_distance_at(n, 0), count - quorum);
		return true;
	}
	for (uint16_t author = 0; author < n && count > quorum; author++) {
		uint8_t *distance = &body[mysticeti_distance_at(n, author)];
		bool shunned =
		    set_has(style->abstainers, name.lane) && !set_has(sim->liars, author) &&
		    leads(&sim->plan.protocol, (struct block_name){name.round - 1, author, 0});
		if (*distance != 0 && (shunned || random_below(r, 100) < style->omit_percent)) {
			*distance = 0;
			count--;
		}
	}
	return count >= quorum || name.round == 1;
}

static void
block_make(struct sim *sim, struct block_name name)
{
	const struct packet *request = puppets.request;
	/* The time makes lanes differ even where parents and batches do not. */
	uint64_t time_us = (SIM_EPOCH_US + sim->now_ns / 1000) / LANES * LANES + name.lane;
	struct random r;
	random_init(&r, sim_draw(sim, name.round, name.lane), name.author);
	struct lie_letter letter = letter_open(sim, (struct message_header){.type = MYSTICETI_BLOCK,
							.sender = name.author,
							.view = name.round,
							.seq = name.round});
	letter.proof = PROOF_SIGNATURE;
	letter.body_size = mysticeti_batch_at(sim->replicas_count);
	memset(letter.body, 0, letter.body_size);
	memcpy(letter.body, &time_us, sizeof(time_us));
	if (!parents_write(sim, name, letter.body, &r))
		return;
	uint32_t size = request != NULL ? batch_padded(request->size) : 0;
	if (size > 0 && random_below(&r, 100) < puppets.style.batch_percent &&
	    letter.body_size + BATCH_TIME_SIZE + size + SIGNATURE_SIZE <= letter.body_room) {
		if (sim->config->timed) {
			batch_time_write(letter.body + letter.body_size, time_us);
			letter.body_size += BATCH_TIME_SIZE;
		}
		memset(letter.body + letter.body_size, 0, size);
		memcpy(letter.body + letter.body_size, request->data, request->size);
		letter.body_size += size;
	}
	keep(place_of(name), NULL);
	*place_of(name) = lie_seal(&sim->nodes[name.author], &letter, 0, 0);
}

static void
block_send(struct sim *sim, struct block_name name, uint16_t to)
{
	struct packet *packet = block_find(name);
	if (packet == NULL)
		return;
	packet->references++;
	lie_send_whole(&sim->nodes[name.author], to, packet);
}

static void
claim_send(struct sim_node *liar, struct block_name name, const uint8_t *digest32, uint16_t to)
{
	struct lie_letter letter = letter_open(
	    liar->sim, (struct message_header){
			   .type = MYSTICETI_VOTE, .sender = liar->identity, .view = name.round});
	struct mysticeti_vote vote = {
	    .author = name.author, .claimant = liar->identity, .level = MYSTICETI_ACCEPTED};
	memcpy(vote.digest32, digest32, DIGEST_SIZE);
	letter.body_size = sizeof(vote);
	memcpy(letter.body, &vote, sizeof(vote));
	letter.proof = liar->sim->plan.protocol.protocol_proof;
	link_send(liar, to, lie_seal(liar, &letter, to, 0));
}

/* Each liar claims the block of another lane. */
static void
twins_push(struct sim *sim, replica_set liars, struct block_name name, uint16_t to)
{
	for (; liars != 0; liars &= liars - 1) {
		const struct packet *packet = block_find(name);
		if (packet != NULL)
			claim_send(
			    &sim->nodes[set_first(liars)], name, header_of(packet)->digest, to);
		name.lane = (name.lane + 1) % puppets.style.lanes;
		block_send(sim, name, to);
	}
}

static void
block_give(struct sim *sim, replica_set liars, struct block_name name, uint16_t victim)
{
	block_send(sim, name, victim);
	struct packet *block = block_find(name);
	if (puppets.backers != 0 && block != NULL)
		claim_send(&sim->nodes[set_first(puppets.backers)], name, header_of(block)->digest,
		    victim);
	if (puppets.style.pushes)
		twins_push(sim, liars, name, victim);
}

/* Brings a victim's lane up to its own round. */
static void
feed(struct sim *sim, const struct fault *f, uint16_t victim)
{
	const struct style *style = &puppets.style;
	uint64_t last = puppets.rounds[victim];
	for (uint16_t i = 0; style->ahead && i < sim->replicas_count; i++)
		last = max_u64(last, puppets.rounds[i]);
	uint64_t count = min_u64(last - puppets.fed[victim], style->depth);
	struct block_name name = {.lane = victim % style->lanes};
	puppets.fed[victim] = last;
	for (name.round = last + 1 - count; name.round <= last; name.round++) {
		for (replica_set left = f->from; left != 0; left &= left - 1) {
			name.author = set_first(left);
			if (block_find(name) == NULL)
				block_make(sim, name);
		}
	}
	for (uint64_t i = 0; i < count; i++) {
		name.round = style->newest_first ? last - i : last + 1 - count + i;
		for (replica_set left = f->from; left != 0; left &= left - 1) {
			name.author = set_first(left);
			struct block_name late = {name.round - 1, name.author, name.lane};
			if (late.round > 0 && confidant_of(sim, late) == victim) {
				block_make(sim, late);
				block_give(sim, f->from, late, victim);
			}
			uint64_t word =
			    sim_draw(sim, name.round, (2U + victim) * AUTHORS + name.author);
			if (confidant_of(sim, name) == AUTHORS && word % 100 >= style->miss_percent)
				block_give(sim, f->from, name, victim);
		}
	}
}

static void
answer(struct sim *sim, const struct question *q)
{
	struct sim_node *liar = &sim->nodes[q->fetch.receiver];
	uint16_t asker = q->header.sender;
	bool claims = q->header.type == MYSTICETI_VOTE && q->vote.asks != 0 &&
		      set_has(puppets.style.claims, asker);
	if (claims)
		claim_send(liar, (struct block_name){q->header.view, q->vote.author, 0},
		    q->vote.digest32, asker);
	if (q->header.type == BFT_CHECKPOINT && puppets.style.votes) {
		struct lie_letter letter = letter_open(sim, q->header);
		letter.header->sender = liar->identity;
		letter.proof = sim->plan.protocol.protocol_proof;
		link_send(liar, asker, lie_seal(liar, &letter, asker, 0));
	}
	if (q->header.type != MYSTICETI_FETCH || !puppets.style.serves ||
	    !set_has(sim->liars, q->fetch.author))
		return;
	for (uint32_t lane = 0; lane < LANES; lane++) {
		struct block_name name = {q->header.view, (uint16_t)q->fetch.author, lane};
		const struct packet *packet = block_find(name);
		if (packet != NULL &&
		    memcmp(header_of(packet)->digest, q->fetch.digest32, DIGEST_SIZE) == 0)
			block_send(sim, name, asker);
	}
}

static struct style
style_draw(uint64_t seed)
{
	struct style style;
	struct random r;
	random_init(&r, seed, 0);
	style.depth = PICK(&r, 2, 8, 16, 24, 32, DEPTH_MAX);
	style.lanes = PICK(&r, 1, 2, LANES, LANES);
	style.cross = PICK(&r, 0, 0, 0, 1);
	style.batch_percent = PICK(&r, 0, 20, 100, 100);
	style.omit_percent = PICK(&r, 0, 0, 30);
	style.abstainers = PICK(&r, 0, UINT32_MAX, UINT32_MAX / 3, UINT32_MAX / 7);
	style.backed = PICK(&r, 0, 1);
	style.newest_first = PICK(&r, 0, 1);
	style.serves = PICK(&r, 0, 1);
	style.votes = PICK(&r, 0, 1);
	style.claims = random_next(&r);
	style.claims |= PICK(&r, 0, UINT32_MAX);
	style.pushes = PICK(&r, 0, 0, 1);
	style.ahead = PICK(&r, 0, 1);
	style.late_percent = PICK(&r, 0, 0, 10, 25);
	style.spoils = PICK(&r, 0, 1);
	style.miss_percent = PICK(&r, 0, 0, 20);
	if (seed >= FAULT_OBSTINATE) {
		style.spoils = style.serves = style.votes = true;
		style.abstainers = PICK(&r, 0, UINT32_MAX, UINT32_MAX);
		style.late_percent = style.miss_percent = 0;
		style.lanes = PICK(&r, 1, 1, 1, style.lanes);
	}
	return style;
}

/* Of faults that overlap, the latest counts. */
static void
tell(struct sim *sim, const struct fault *f)
{
	if (f->start_ns < puppets.begun_ns)
		return;
	if (f->start_ns > puppets.begun_ns || puppets.style.lanes == 0) {
		puppets.begun_ns = f->start_ns;
		puppets.style = style_draw(f->amount);
		puppets.backers = puppets.style.backed ? f->from & (f->from - 1) : 0;
		memset(puppets.fed, 0, sizeof(puppets.fed));
	}
	while (puppets.questions_count > 0) {
		const struct question *q = &puppets.questions[--puppets.questions_count];
		if (set_has(f->to, q->header.sender))
			answer(sim, q);
	}
	for (replica_set left = f->to; left != 0; left &= left - 1)
		feed(sim, f, set_first(left));
}

const struct sim_history mysticeti_history = {reset, hear, tell};
