/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checkpoints: f + 1 replicas sign the state after each K-th slot, and the tracks that its PREPARE
 * lists. Without a counter, for what they say is the same whenever they say it. Their signatures
 * are a proof that one replica can show another: of 2f others f may be down, and f - 1 of the rest
 * lie. What is stable, and when to fetch a state, is for bft/checkpoints.h. See replica.h. One
 * core.
 */
#include "protocols/minbft/replica.h"

/* Body of STABLE; after the struct covered that they are about, f + 1 signatures. */
static uint32_t
covered_size(const struct protocol_config *config)
{
	return (uint32_t)(sizeof(struct covered) + config->replicas_count * sizeof(struct track));
}

/* Bytes of the set of signers in a message. */
static uint32_t
set_size(const struct protocol_config *config)
{
	return (uint32_t)sizeof(uint64_t) + set_upper_size(config->replicas_count);
}

static uint32_t
stable_size(const struct minbft *r)
{
	return covered_size(&r->me.config) + set_size(&r->me.config) +
	       r->me.quorum * SIGNATURE_SIZE;
}

uint32_t
minbft_checkpoint_size_max(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct message_header) + set_size(config) + covered_size(config) +
	       32 + (config->faults + 1u) * SIGNATURE_SIZE +
	       proof_size(config->protocol_proof, config->replicas_count);
}

/* ---- what a stable checkpoint ends --------------------------------------------------- */

/* If the own state has come to what is proven. */
static void
covered_take(struct minbft *r)
{
	const struct covered *c = r->stable.covered;
	if (r->checkpoints.stable != r->stable.seq || r->figures.stable == r->stable.seq)
		return;
	r->figures.stable = r->stable.seq;
	r->floor = c->view;
	if (r->committed < r->stable.seq)
		r->committed = r->stable.seq;
	r->taken.seq = r->stable.seq;
	memcpy(r->taken.digest32, r->stable.digest32, 32);
	memcpy(r->taken.covered, c, covered_size(&r->me.config));
	const struct start *known = minbft_log_start(r, c->view);
	const struct start derived = {
	    .view = c->view,
	    .counter = c->tracks[minbft_primary(r, c->view)].counter,
	    .slot = r->stable.seq,
	    .from = c->view,
	};
	r->floor_start = known != NULL ? *known : derived;
	minbft_log_begin(r, &r->floor_start);
	minbft_stream_cover(r, c->tracks);
}

void
minbft_checkpoint_settle(struct minbft *r, struct outbox *out)
{
	checkpoints_settle(&r->checkpoints, out);
	covered_take(r);
}

/* ---- signing -------------------------------------------------------------------------- */

static struct proven *
own_place(struct minbft *r, uint64_t seq)
{
	return &r->own[seq / r->interval % MINBFT_VOTES_KEPT];
}

static void
own_send(struct minbft *r, const struct proven *own, replica_set to, struct outbox *out)
{
	struct draft draft = {
	    .type = MINBFT_CHECKPOINT,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = covered_size(&r->me.config),
	    .seq = own->seq,
	    .flags = SEND_DIGEST_ONLY,
	    .body = own->covered,
	};
	member_send(&r->me, to, &draft, out);
}

void
minbft_checkpoint_taken(struct minbft *r, uint64_t seq, const uint8_t *state32, struct outbox *out)
{
	struct slot *s = minbft_log_find(r, seq);
	const struct body *b = s != NULL ? minbft_log_body(r, s, s->final32) : NULL;
	struct checkpoint taken = {.seq = seq};
	struct proven *own = own_place(r, seq);
	check(b != NULL);
	const struct prepare_head *head = (const void *)minbft_log_bytes(r, s, b);
	size_t size = r->me.config.replicas_count * sizeof(struct track);
	memcpy(r->marks, head + 1, size);
	memcpy(own->covered->state32, state32, 32);
	own->covered->view = head->view;
	memcpy(own->covered->tracks, head + 1, size);
	own->seq = seq;
	own->sealed = false;
	minbft_remember_vote(r, seq, out);
	own_send(r, own, r->me.everybody, out);
	memcpy(taken.digest32, state32, 32);
	checkpoints_noted(&r->checkpoints, taken.seq, taken.digest32, out);
	covered_take(r);
}

/* What a replica signs: all of it follows from these. */
static struct message_header
signed_header(const struct minbft *r, uint16_t replica, uint64_t seq, const uint8_t *digest32)
{
	struct message_header h = {
	    .size = (uint32_t)sizeof(h) + SIGNATURE_SIZE,
	    .cluster = r->me.config.cluster,
	    .instance = r->me.config.instance,
	    .sender = replica,
	    .protocol = r->me.config.protocol,
	    .type = MINBFT_CHECKPOINT,
	    .proof = PROOF_SIGNATURE,
	    .version = MESSAGE_VERSION,
	    .seq = seq,
	};
	memcpy(h.digest, digest32, sizeof(h.digest));
	return h;
}

enum verdict
minbft_checkpoint_screen(const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->sender >= r->me.config.replicas_count || h->seq <= r->stable.seq ||
	    h->seq % r->interval != 0)
		return VERDICT_DROP;
	/* Whoever believes it must be able to convince others. */
	struct message_header like = signed_header(r, h->sender, h->seq, h->digest);
	if (memcmp(h, &like, sizeof(like)) != 0)
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

/* ---- proofs --------------------------------------------------------------------------- */

static void
stable_reached(struct minbft *r, struct outbox *out)
{
	struct checkpoint proven = {.seq = r->stable.seq};
	minbft_remember_stable(r, &r->stable, out);
	memcpy(proven.digest32, r->stable.covered->state32, 32);
	checkpoints_prove(&r->checkpoints, proven.seq, proven.digest32, out);
	covered_take(r);
}

/* Have f + 1 signed what this replica has? */
static void
votes_judge(struct minbft *r, const struct proven *own, struct outbox *out)
{
	struct proven *p = &r->stable;
	replica_set signers = 0;
	if (!own->sealed || own->seq <= p->seq)
		return;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct vote *v = &r->votes[i][own->seq / r->interval % MINBFT_VOTES_KEPT];
		if (v->seq == own->seq && digest_equal(v->digest32, own->digest32))
			signers |= replica_bit(i);
	}
	if (quorum_count(signers) < r->me.quorum)
		return;
	p->seq = own->seq;
	p->signers = signers;
	memcpy(p->digest32, own->digest32, 32);
	memcpy(p->covered, own->covered, covered_size(&r->me.config));
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		memcpy(p->signatures[i],
		    r->votes[i][own->seq / r->interval % MINBFT_VOTES_KEPT].signature64,
		    SIGNATURE_SIZE);
	stable_reached(r, out);
}

void
minbft_checkpoint_on_message(struct minbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct vote *v = &r->votes[h->sender][h->seq / r->interval % MINBFT_VOTES_KEPT];
	struct proven *own = own_place(r, h->seq);
	if (h->seq <= r->stable.seq || v->seq > h->seq)
		return;
	if (h->sender == r->me.config.self && own->seq == h->seq) {
		own->sealed = true;
		memcpy(own->digest32, h->digest, 32);
	}
	if (v->seq == h->seq) {
		r->figures.conflicts += !digest_equal(v->digest32, h->digest);
		return;
	}
	v->seq = h->seq;
	memcpy(v->digest32, h->digest, 32);
	memcpy(v->signature64, m->proof, SIGNATURE_SIZE);
	if (own->seq == h->seq)
		votes_judge(r, own, out);
}

void
minbft_checkpoint_repeat(struct minbft *r, struct outbox *out)
{
	uint32_t large_count = out->large_count;
	while (r->repeats > 0 && out->large_count == large_count) {
		const struct proven *own = &r->own[MINBFT_VOTES_KEPT - r->repeats--];
		if (own->seq > r->stable.seq)
			own_send(r, own, r->me.everybody, out);
	}
}

/* ---- STABLE ---------------------------------------------------------------------------- */

/* f + 1 of the signatures; none, where it has not been proven. */
uint32_t
minbft_checkpoint_write(const struct minbft *r, const struct proven *p, uint8_t *body)
{
	uint32_t covered = covered_size(&r->me.config);
	replica_set signers = 0;
	replica_set left = p->signers;
	for (; left != 0 && quorum_count(signers) < r->me.quorum; left &= left - 1)
		signers |= left & -left;
	memcpy(body, p->covered, covered);
	memcpy(body + covered, &signers, set_size(&r->me.config));
	uint8_t *at = body + covered + set_size(&r->me.config);
	for (; signers != 0; signers &= signers - 1, at += SIGNATURE_SIZE)
		memcpy(at, p->signatures[set_first(signers)], SIGNATURE_SIZE);
	return (uint32_t)(at - body);
}

void
minbft_checkpoint_send_stable(struct minbft *r, replica_set to, struct outbox *out)
{
	const struct proven *p = &r->stable;
	struct draft draft = {
	    .type = MINBFT_STABLE,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = stable_size(r),
	    .view = r->me.view,
	    .seq = p->seq,
	    .digest32 = p->digest32,
	};
	uint32_t size = minbft_checkpoint_write(r, p, member_send(&r->me, to, &draft, out));
	check(size == draft.body_size);
}

/* Adds the claims of a STABLE's body. */
static enum verdict
proof_screen(const struct minbft *r, uint64_t seq, const uint8_t *digest32, const uint8_t *body,
    struct claims *claims)
{
	uint32_t covered = covered_size(&r->me.config);
	replica_set signers = 0;
	memcpy(&signers, body + covered, set_size(&r->me.config));
	if (seq % r->interval != 0 || (signers & ~r->me.everybody) != 0 ||
	    quorum_count(signers) != r->me.quorum)
		return VERDICT_DROP;
	claims_add_digest(claims, body, covered, digest32);
	const uint8_t *signature = body + covered + set_size(&r->me.config);
	for (; signers != 0; signers &= signers - 1, signature += SIGNATURE_SIZE) {
		uint16_t replica = set_first(signers);
		struct message_header *header = claims_scratch(claims);
		*header = signed_header(r, replica, seq, digest32);
		claims_add_signature(claims, replica, header, signature);
	}
	return VERDICT_STEP;
}

enum verdict
minbft_checkpoint_screen_stable(
    const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (h->proof != PROOF_NONE || h->seq <= r->stable.seq || m->body_size != stable_size(r))
		return VERDICT_DROP;
	return proof_screen(r, h->seq, h->digest, m->body, claims);
}

void
minbft_checkpoint_on_stable(struct minbft *r, const struct message *m, struct outbox *out)
{
	struct proven *p = &r->stable;
	uint32_t covered = covered_size(&r->me.config);
	if (m->header->seq <= p->seq)
		return;
	p->seq = m->header->seq;
	memcpy(p->digest32, m->header->digest, 32);
	memcpy(p->covered, m->body, covered);
	p->signers = 0;
	memcpy(&p->signers, m->body + covered, set_size(&r->me.config));
	const uint8_t *signature = m->body + covered + set_size(&r->me.config);
	for (replica_set left = p->signers; left != 0;
	     left &= left - 1, signature += SIGNATURE_SIZE)
		memcpy(p->signatures[set_first(left)], signature, SIGNATURE_SIZE);
	stable_reached(r, out);
	/* By the next tick its sender may have dropped this checkpoint for a later one. */
	if (!r->remembering && (r->checkpoints.moving || minbft_is_outrun(r)))
		checkpoints_catch_up(&r->checkpoints, out);
}

/* ---- OFFER ----------------------------------------------------------------------------- */

static void
hold(struct minbft *r, uint32_t peer, uint64_t seq, struct outbox *out)
{
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_HOLD;
	d->client = (uint16_t)peer;
	d->seq = seq;
	r->peers[peer].offered = seq;
	r->peers[peer].offer_lost = false;
}

/* The same checkpoint is offered until the peer has reached it, however many follow. */
void
minbft_checkpoint_offer(struct minbft *r, uint32_t peer, struct outbox *out)
{
	struct peer *p = &r->peers[peer];
	if (p->offered != 0 && (p->offered <= p->executed || p->offer_lost))
		hold(r, peer, 0, out);
	if (p->offered == 0) {
		bool here = r->checkpoints.stable == r->stable.seq &&
			    r->checkpoints.skipped <= r->stable.seq;
		if (!here || !minbft_outruns(r, p->executed))
			return;
		hold(r, peer, r->stable.seq, out);
		memcpy(p->offer, r->stable.digest32, 32);
		minbft_checkpoint_write(r, &r->stable, p->offer + 32);
	}
	struct draft draft = {
	    .type = MINBFT_OFFER,
	    .body_size = 32 + stable_size(r),
	    .view = r->me.view | question_address(replica_bit(peer)),
	    .seq = p->offered,
	    .body = p->offer,
	};
	member_send(&r->me, replica_bit(peer), &draft, out);
}

void
minbft_checkpoint_expire(struct minbft *r, struct outbox *out)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (r->peers[i].offered != 0 && !minbft_is_recent(r, r->peers[i].heard_ns)) {
			hold(r, i, 0, out);
			return;
		}
	}
}

/* Unlike a STABLE it proves its sender, and counts although a later checkpoint is known. */
enum verdict
minbft_checkpoint_screen_offer(
    const struct minbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	if (!member_proof_fits(&r->me, h) || h->seq <= r->delivered || h->seq > r->stable.seq ||
	    m->body_size != 32 + stable_size(r) || !question_is_for(&r->me, h->view))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return proof_screen(r, h->seq, m->body, m->body + 32, claims);
}

void
minbft_checkpoint_on_offer(struct minbft *r, const struct message *m, struct outbox *out)
{
	if (!r->checkpoints.moving || m->header->seq <= r->delivered)
		return;
	struct delivery *d = outbox_deliver(out);
	d->kind = DELIVERY_OFFER;
	d->client = m->header->sender;
	d->seq = m->header->seq;
	memcpy(d->digest, ((const struct covered *)(m->body + 32))->state32, 32);
}
