/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Repair: now and then, and more often while something is missing, a replica
 * says where it stands; others answer with the certificates that brought them to
 * where they are, and with votes for checkpoints, at a bounded rate. Blocks are
 * fetched by their digests, from those who signed for them. See replica.h. One
 * core.
 */
#include "protocols/bft/chain/replica.h"
#include "protocols/common/outlines.h"
#include "protocols/common/reorder.h"

enum {
	WANT_ROUNDS = 3, /* times that each replica is asked for a block */
	BLOCKS_PER_FETCH = 8,
	TURN_TICKS = 4 * CHAIN_TICKS_PER_TIMEOUT, /* for which one peer chooses `refused` */
	STUCK_TICKS = 4, /* of a view: a quarter of its timeout, at first */
	STATUS_GAP_MAX = CHAIN_TICKS_PER_TIMEOUT, /* ticks between two STATUS messages */
	STATUS_GAP_IDLE_MAX = 64,		  /* ... where nothing is missing */
	CLAIMS_LOOKED_AT = 64, /* of a burst, for the child of a block that is answered */
	/* Usual views until a spare replica hears of the chain's end: those who ask again at
	   once when they are answered have done so by then, and a block tells it. */
	PACES_PER_TELLING = 2,
};

/* A CERTIFICATE's body, read. */
struct answer {
	struct certificate_head head;
	struct qc high;
	struct tc tc; /* where head.has_tc */
	struct qc deciding;
};

/* ---- STATUS ------------------------------------------------------------------------ */

/* Others may be refusing its TIMEOUT. It then asks as if it had yet to enter the view. */
static bool
is_stranded(const struct chain *r)
{
	return r->given_up >= r->view && chain_lacks(r, &r->high.head, r->view) != NULL;
}

static void
status_send(struct chain *r, struct outbox *out)
{
	/* Empty blocks that wait for siblings are not lacking. */
	bool all = r->executed >= apply_due(r) && !r->checkpoints.moving;
	struct chain_status status = {
	    .stable = r->checkpoints.stable,
	    .committed = all ? r->committed : r->executed,
	    .high = r->silent ? question_number(&r->me, &r->status_number) : r->high.head.view,
	    .nonce = r->silent ? r->nonce : 0,
	};
	uint64_t floor = is_awaited(r) ? r->floor : 0;
	/* Its recovery may wait for a checkpoint whose commit it alone knows. More blocks spread
	 * that. */
	bool unstable = r->checkpoints.former >= r->checkpoints.stable_seen.seq + r->interval;
	/* Lanes need that checkpoint sooner: it makes the room to order `floor_height`. */
	bool cramped = r->floor_height > r->delivered &&
		       r->lanes.end.seq >= r->checkpoints.stable_seen.seq + 2 * r->interval;
	if (floor == 0 && r->still_ticks >= STUCK_TICKS && (unstable || cramped))
		floor = r->view;
	/* With lanes it needs a commit, too: see has_batches(). */
	if (floor == 0 && has_lanes(r) && r->decided.view < r->floor)
		floor = r->view;
	uint64_t delivered = has_siblings(r) ? r->delivered : 0;
	struct draft draft = {
	    .type = CHAIN_STATUS,
	    .body_size = sizeof(status),
	    .view = r->view - is_stranded(r),
	    .seq = r->silent ? floor : delivered,
	    .flags = SEND_FREE,
	    .body = &status,
	};
	member_send(&r->me, member_others(&r->me), &draft, out);
	r->status_due = false;
}

/*
 * The peer has our highest QC, lacks a commit, and has given the view up. Perhaps nobody can show
 * it the deciding QC any more. Clients may need its reply, so the chain goes on until it commits.
 * Heartbeats mean that its timeout may be long; then an idle view does not wait for that.
 * Nor does it if the highest QC may not show the commit: the peer may see no work at all.
 */
static bool
needs_another_commit(const struct chain *r, uint32_t peer, const struct chain_status *status)
{
	uint64_t wait_ns = r->me.config.view_timeout_ns << HEARTBEAT_BACKOFF_FREE;
	bool idle = !r->working && r->me.now_ns - r->timer_ns >= wait_ns;
	bool patient = !has_final_votes(r) && set_has(r->heartbeat.heard, peer);
	if (status->committed >= r->committed || status->high != r->high.head.view)
		return false;
	return r->timeouts[peer].entry.header.view == r->view ||
	       (idle && (patient || chain_committed_for_all(r) < r->committed));
}

/*
 * Answers have a bounded rate, so a flood gains nothing. A replay from before a power cut may
 * claim more than the STATUS that it displaces, so the answer after a refusal assumes nothing.
 * Only a replica that recovers numbers its STATUS, because it needs its nonce back.
 */
void
sync_on_status(struct chain *r, const struct message *m)
{
	replica_set bit = replica_bit(m->header->sender);
	struct peer *p = &r->peers[m->header->sender];
	struct chain_status status;
	memcpy(&status, m->body, sizeof(status));
	p->heard_tick = r->tick;
	/* This has a rate of its own, which replays do not use up. */
	if (!r->silent && needs_another_commit(r, m->header->sender, &status) &&
	    r->me.now_ns - r->push_ns >= r->tick_ns / 4)
		recover_help(r, r->view);
	/* This needs no answer, so it counts even if a replay has taken the peer's turn. */
	if (!r->silent && status.nonce == 0 && has_siblings(r) && m->header->seq > r->followed)
		r->followed = min_u64(m->header->seq, r->committed);
	struct question q = {
	    .number = status.nonce != 0 ? status.high : 0, .busy = (r->answers & bit) != 0};
	/* One that lost its memory, too, has nothing to show. */
	if (!question_admit(&p->share, &r->me, q) || r->silent) {
		p->refused = true;
		return;
	}
	p->status = p->refused ? (struct chain_status){.nonce = status.nonce} : status;
	p->status_view = p->refused ? 0 : m->header->view;
	p->refused = false;
	r->answers |= bit;
	if (status.nonce != 0 || !has_siblings(r))
		recover_help(r, m->header->seq);
}

bool
sync_is_absent(const struct chain *r, uint32_t replica)
{
	uint64_t ticks = r->tick - r->peers[replica].heard_tick;
	return replica != r->me.config.self &&
	       ticks > STATUS_GAP_IDLE_MAX + CHAIN_TICKS_PER_TIMEOUT;
}

struct certificate {
	replica_set to;
	uint64_t nonce;
	const struct qc_kept *deciding; /* view 0: it is left out */
};

static void
certificate_send(struct chain *r, const struct certificate *c, struct outbox *out)
{
	bool has_tc = !entered_by_qc(r);
	struct certificate_head head = {
	    .nonce = c->nonce,
	    .has_tc = has_tc,
	    .high = r->high.head,
	    .deciding = c->deciding->head,
	};
	uint32_t signatures = signers_size(r->high.head.signers, SIGNATURE_SIZE) +
			      signers_size(c->deciding->head.signers, SIGNATURE_SIZE);
	struct draft draft = {
	    .type = CHAIN_CERTIFICATE,
	    .body_size = (uint32_t)sizeof(head) + signatures + (has_tc ? tc_kept_size(&r->tc) : 0),
	    .view = r->view,
	    .seq = r->high.head.view,
	};
	uint8_t *body = member_send(&r->me, c->to, &draft, out);
	memcpy(body, &head, sizeof(head));
	body = qc_write(&r->high, body + sizeof(head));
	if (has_tc)
		body = tc_write(&r->tc, body);
	qc_write(c->deciding, body);
}

static const struct qc_kept none;

/*
 * The QC that commits the last requests is made by one replica, and no block
 * follows that would carry it: so it goes by itself, or clients would wait for
 * f + 1 answers until somebody asks. Who is spare in the view that comes hears of it
 * later: by then there may be a block that carries it.
 */
void
sync_tell(struct chain *r, struct outbox *out)
{
	replica_set spare = spare_next(r);
	const struct certificate c = {.to = member_others(&r->me) & ~spare, .deciding = &none};
	r->untold = false;
	r->untold_spare = spare;
	r->tell_spare_ns = r->me.now_ns + PACES_PER_TELLING * r->pace_ns;
	certificate_send(r, &c, out);
}

uint64_t
sync_tell_deadline(const struct chain *r)
{
	return r->untold_spare != 0 ? r->tell_spare_ns : TIME_NEVER;
}

void
sync_tell_spare(struct chain *r, struct outbox *out)
{
	const struct certificate c = {.to = r->untold_spare, .deciding = &none};
	r->untold_spare = 0;
	certificate_send(r, &c, out);
}

static void
status_answer(struct chain *r, uint32_t peer, struct outbox *out)
{
	const struct peer *p = &r->peers[peer];
	replica_set to = replica_bit(peer);
	bool behind = p->status_view < r->view || p->status.high < r->high.head.view ||
		      p->status.committed < r->committed;
	r->answers &= ~to;
	bool lacks = p->status.committed < r->decided.height;
	if (lacks && has_final_votes(r) && RULE(CHAIN_FINAL_UNTOLD))
		r->finality.owed |= to;
	const struct certificate c = {.to = to,
	    .nonce = p->status.nonce,
	    .deciding = lacks && !has_final_votes(r) ? &r->deciding : &none};
	if (p->status.nonce != 0 || behind)
		certificate_send(r, &c, out);
	/* Votes that were lost for all are missed by all: nobody's checkpoint is stable then. */
	if (p->status.stable < checkpoints_voted(&r->checkpoints) ||
	    p->status.committed < stable_height(r))
		checkpoints_answer(&r->checkpoints, to, out);
}

/* ---- CERTIFICATE ---------------------------------------------------------------------- */

static bool
answer_read(const struct chain *r, const struct message *m, struct answer *a)
{
	struct reader reader = {m->body, m->body_size};
	if (!reader_take(&reader, &a->head, sizeof(a->head)))
		return false;
	a->high.head = a->head.high;
	if (!qc_read(&r->me, &reader, &a->high))
		return false;
	if (a->head.has_tc > 1 || (a->head.has_tc == 1 && (!tc_read(&r->me, &reader, &a->tc) ||
							      !tc_is_shown(&a->tc, &a->high.head))))
		return false;
	a->deciding.head = a->head.deciding;
	return qc_read(&r->me, &reader, &a->deciding) && reader.left == 0;
}

/* The view that its TC leads to, or its rival of the highest QC; else 0. */
static uint64_t
answer_view(const struct chain *r, const struct answer *a)
{
	const struct qc_head *high = &r->high.head;
	if (!a->head.has_tc && a->high.head.view == high->view && !qc_equal(&a->high.head, high))
		return high->view + 1;
	return a->head.has_tc ? chain_view_after(&r->me.config, a->tc.head.view) : 0;
}

/* Of use: something is new, or this replica asks because it lost its memory. */
static bool
answer_is_news(const struct chain *r, const struct answer *a)
{
	if (r->silent || a->high.head.view > r->high.head.view || is_stranded(r))
		return true;
	if (a->head.has_tc == 1 && a->tc.head.view > r->tc.head.view)
		return true;
	return a->deciding.head.height > r->committed && !chain_knows(r, &a->deciding.head);
}

bool
sync_screen_certificate(const struct chain *r, const struct message *m, struct claims *claims)
{
	struct answer a;
	if (!answer_read(r, m, &a) || !answer_is_news(r, &a))
		return false;
	claims_add_qc(r, &a.high, answer_view(r, &a), claims);
	if (a.head.has_tc)
		claims_add_tc(r, &a.tc, claims);
	claims_add_qc(r, &a.deciding, 0, claims);
	return true;
}

void
sync_on_certificate(struct chain *r, const struct message *m, struct outbox *out)
{
	struct answer a;
	if (!answer_read(r, m, &a))
		return;
	uint64_t view = answer_view(r, &a);
	if (!chain_admits(r, &a.high, view, out)) {
		/* Peers take turns, or a liar's branches could always evict the needed one. */
		if (r->tick / TURN_TICKS % r->me.config.replicas_count == m->header->sender)
			r->refused = a.high.head;
		sync_want_of(r, m->header->sender, chain_lacks(r, &a.high.head, view), out);
		return;
	}
	chain_on_qc(r, &a.high, out);
	if (a.head.has_tc)
		pacemaker_on_tc(r, &a.tc, out);
	if (chain_admits(r, &a.deciding, 0, out))
		chain_on_qc(r, &a.deciding, out);
	/* It may be of a branch that nothing here leads to. */
	if (!qc_is_genesis(&a.deciding.head) &&
	    tree_find(&r->tree, a.deciding.head.digest32) == NULL)
		sync_want(r, &a.deciding.head, out);
	/* The nonce is of this life: what was said to a former one counts no more. */
	if (a.head.nonce != 0 && a.head.nonce == r->nonce)
		recover_on_answer(r, m->header->sender, out);
	vote_try(r, out);
	/* The chain stops here, and what came while it seemed to go on is another's to propose. */
	if (r->filled == 0 && r->requests.pool.unordered > 0)
		propose_relay(r, out);
}

/* ---- asking for blocks ------------------------------------------------------------------ */

/* Wants are not spread: the peer that has sent a block is already sending its ancestors. */
static void
want_ask(struct chain *r, struct want *w, struct outbox *out)
{
	uint16_t peer = fetch_ask(&r->fetcher, &w->fetch, w->signers, 0);
	struct word word = {
	    .type = CHAIN_FETCH,
	    .view = w->height > r->committed ? r->committed : w->height - 1,
	    .seq = question_stamp(&r->fetcher, peer),
	    .digest32 = w->digest32,
	};
	member_say(&r->me, replica_bit(peer), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

/* False: the block is needed, but all shared places are taken. */
static bool
want_shared(struct chain *r, const struct qc_head *head, struct outbox *out)
{
	struct want *free = NULL;
	/* A lone replica meets a QC before its block only while it reads its journal. */
	if (member_others(&r->me) == 0)
		return true;
	/* Too far away: the state is fetched, not the blocks. */
	if (head->height < r->committed || head->height > height_max(r) || r->checkpoints.moving)
		return true;
	/* At the committed height only a filler that may yet be extended is of use. */
	if (head->height == r->committed && (head->view < r->locked.view || chain_is_root(r, head)))
		return true;
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++) {
		struct want *w = &r->wants[i];
		if (w->height == head->height && digest_equal(w->digest32, head->digest32))
			return true;
		if (w->height == 0)
			free = w;
	}
	if (free == NULL)
		return false;
	*free = (struct want){.height = head->height, .signers = signers_possible(head->signers)};
	memcpy(free->digest32, head->digest32, sizeof(free->digest32));
	free->since_ns = r->me.now_ns;
	/* A stable leader's blocks come in order. */
	if (!reorder_is_assumed(&r->me) || r->me.config.stable_leader)
		want_ask(r, free, out);
	return true;
}

void
sync_want(struct chain *r, const struct qc_head *head, struct outbox *out)
{
	(void)want_shared(r, head, out);
}

/*
 * A liar can fill the shared places with QCs of abandoned blocks, and no tick asks again for the
 * branch of a refused QC. So the peer that has shown it is asked once, from a place of its own.
 */
void
sync_want_of(struct chain *r, uint32_t peer, const struct qc_head *head, struct outbox *out)
{
	struct want *w = &r->wants[CHAIN_WANTS_MAX + peer];
	if (want_shared(r, head, out))
		return;
	*w = (struct want){.height = head->height, .signers = replica_bit(peer)};
	memcpy(w->digest32, head->digest32, sizeof(w->digest32));
	want_ask(r, w, out);
}

static struct want *
want_find(const struct chain *r, const uint8_t *digest32)
{
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX + (uint32_t)r->me.config.replicas_count; i++) {
		const struct want *w = &r->wants[i];
		if (w->height != 0 && digest_equal(w->digest32, digest32))
			return (struct want *)(uintptr_t)w;
	}
	return NULL;
}

static bool
wants_any(const struct chain *r)
{
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++) {
		if (r->wants[i].height != 0)
			return true;
	}
	return false;
}

/* Everybody was asked. If the block is still needed, chain_seek() wants it again. */
static void
want_expire(struct chain *r, struct want *w, struct outbox *out)
{
	if (w->height > r->committed && w->height <= r->decided.height && w->height != r->missed) {
		r->missed = w->height;
		outbox_note(out,
		    "no replica has sent the committed block at height %lu; executed %lu",
		    w->height, r->executed, 0);
	}
	w->height = 0;
}

/* Once a tick: what is here by now is forgotten, the rest is asked for again. */
static void
wants_again(struct chain *r, struct outbox *out)
{
	for (uint32_t i = 0; i < CHAIN_WANTS_MAX; i++) {
		struct want *w = &r->wants[i];
		if (w->height == 0)
			continue;
		if (w->height < r->committed || w->height > height_max(r) ||
		    tree_find(&r->tree, w->digest32) != NULL)
			w->height = 0;
		else if (w->fetch.tries >= WANT_ROUNDS * (uint32_t)r->me.config.replicas_count)
			want_expire(r, w, out);
		else if (w->fetch.tries > 0 ? fetch_is_due(&r->fetcher, &w->fetch)
					    : !reorder_awaits(&r->me, w->since_ns))
			want_ask(r, w, out);
	}
}

/* ---- blocks -------------------------------------------------------------------------------- */

void
sync_on_fetch(struct chain *r, const struct message *m)
{
	const struct message_header *h = m->header;
	struct peer *p = &r->peers[h->sender];
	const struct block *b = tree_find(&r->tree, h->digest);
	if (b == NULL || b->unproven || !question_is_for(&r->me, h->seq))
		return;
	bool is_new = question_is_new(&r->fetcher, h->sender, h->seq);
	if (!is_new && p->serves_new && set_has(r->serving, h->sender))
		return;
	p->serves_new = is_new;
	p->serve_left = BLOCKS_PER_FETCH;
	p->serve_floor = h->view;
	memcpy(p->serve32, h->digest, sizeof(p->serve32));
	r->serving |= replica_bit(h->sender);
}

/* One block of an answer: the wanted one, then its ancestors. */
static void
block_answer(struct chain *r, uint16_t peer, struct outbox *out)
{
	struct peer *p = &r->peers[peer];
	const struct block *b = tree_find(&r->tree, p->serve32);
	if (b == NULL || b->unproven || p->serve_left == 0 || b->height <= p->serve_floor ||
	    !fetch_serve(&r->fetcher, peer, b->body_size, p->serves_new)) {
		r->serving &= ~replica_bit(peer);
		return;
	}
	struct draft draft = {
	    .type = CHAIN_BLOCK,
	    .proof = PROVEN_BY(PROOF_NONE),
	    .body_size = b->body_size,
	    .view = b->view,
	    .seq = b->height,
	    .digest32 = b->digest32,
	    .body = tree_body(&r->tree, b),
	};
	member_send(&r->me, replica_bit(peer), &draft, out);
	memcpy(p->serve32, b->parent.digest32, sizeof(p->serve32));
	p->serve_left--;
	r->figures.blocks_served++;
}

/*
 * An answer is the wanted block and its ancestors, each of which is wanted once its child
 * has been stepped. So in one burst a block counts as wanted, too, if one before it names it
 * as its parent. Nobody can have other blocks hashed here: they are proven by nothing.
 */
static bool
is_wanted(const struct chain *r, const uint8_t *digest32, const struct claims *claims)
{
	/* An outline's claim is followed by those of its requests. */
	bool whole = r->me.config.batch_digest == BATCH_DIGEST_WHOLE;
	uint32_t span = CLAIMS_LOOKED_AT + (whole ? 0 : r->me.config.batch_count_max);
	uint32_t first = claims->count > span ? claims->count - span : 0;
	if (want_find(r, digest32) != NULL)
		return true;
	for (uint32_t i = claims->count; wants_any(r) && i > first; i--) {
		const struct claim *c = &claims->list[i - 1];
		struct block_head child;
		if ((c->kind != CLAIM_DIGEST && c->kind != CLAIM_OUTLINE) ||
		    c->size < sizeof(child))
			continue;
		memcpy(&child, c->data, sizeof(child));
		if (digest_equal(child.justify.digest32, digest32))
			return true;
	}
	return false;
}

/*
 * A block that was asked for proves itself: its digest is known. Its certificates
 * are not proven again: a valid QC names it, so f + 1 correct replicas voted for
 * it, each of which knew them to be valid.
 */
enum verdict
sync_screen_block(const struct chain *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct proposal p;
	if (h->proof != PROOF_NONE || !is_wanted(r, h->digest, claims) ||
	    tree_find(&r->tree, h->digest) != NULL || !block_read_accepted(&r->me, m, &p) ||
	    !propose_payload_fits(r, &p, NULL))
		return VERDICT_DROP;
	claims_add_digest(claims, m->body, m->body_size, h->digest);
	if (has_lanes(r))
		return VERDICT_STEP;
	return outlines_screen_vouched(&r->me, m, m->body_size - p.batch_size, claims);
}

/* Kept only if it is wanted; then its parent is, where that is not here. */
void
sync_on_block(struct chain *r, const struct message *m, struct outbox *out)
{
	struct want *w = want_find(r, m->header->digest);
	struct proposal p;
	if (w == NULL || tree_find(&r->tree, m->header->digest) != NULL ||
	    !block_read_accepted(&r->me, m, &p) || p.head.height != w->height)
		return;
	w->height = 0;
	if (p.head.height < r->committed || p.head.height > height_max(r))
		return;
	struct block *b = chain_add(r, m, &p, out);
	if (b == NULL)
		return;
	r->figures.blocks_fetched++;
	chain_remember_block(r, b, out);
	/* chain_admits() has refused its QC, which the answer to a STATUS shows again. */
	if (b->view > r->high.head.view) {
		uint32_t place = (uint32_t)(w - r->wants);
		if (b->parent.height <= r->committed || tree_parent(&r->tree, b) != NULL)
			r->status_due = true;
		else if (place < CHAIN_WANTS_MAX)
			sync_want(r, &b->parent, out);
		else
			sync_want_of(r, place - CHAIN_WANTS_MAX, &b->parent, out);
		/* After a retreat it may be an ancestor of the tip. */
		chain_remark(r);
	} else {
		chain_on_fetched(r, b, out);
	}
	vote_try(r, out);
}

/* ---- once a tick ------------------------------------------------------------------------------
 */

/*
 * Blocks alone do not lead on: what is stable elsewhere is ahead, and nothing has
 * moved here for some ticks.
 */
static void
catch_up(struct chain *r, struct outbox *out)
{
	if (!has_lanes(r) && checkpoints_need_state(&r->checkpoints, r->still_ticks >= STUCK_TICKS))
		checkpoints_catch_up(&r->checkpoints, out);
}

/* A view that lasts: its proposal, or votes for it, may have been lost. At least once a timeout. */
static void
view_repair(struct chain *r, struct outbox *out)
{
	bool due = (r->stuck_ticks & (r->stuck_ticks - 1)) == 0 ||
		   r->stuck_ticks % CHAIN_TICKS_PER_TIMEOUT == 0;
	/* A busy chain has no such view. Liars can crowd out relayed retries, but not this. */
	bool overdue = r->me.now_ns - r->requests.head_ns > 2 * r->me.config.view_timeout_ns;
	if (overdue && !has_lanes(r) && r->stuck_ticks < STUCK_TICKS)
		(void)requests_spread(&r->requests, out);
	if (r->stuck_ticks < STUCK_TICKS || !due)
		return;
	uint32_t large = out->large_count;
	propose_again(r, out);
	vote_again(r, out);
	/* A step has room for one large message. */
	if (out->large_count == large)
		propose_repair(r, out);
}

/* Something is missing here, so that others are to be asked. */
static bool
is_lacking(const struct chain *r, bool moved)
{
	return r->silent || r->checkpoints.moving || r->stuck_ticks >= STUCK_TICKS ||
	       wants_any(r) ||
	       (!moved && r->lanes.executed.height < r->committed && has_lanes(r)) ||
	       (!moved && checkpoints_behind(&r->checkpoints));
}

/*
 * The first STATUS goes as soon as something is missing. While nothing changes, the
 * next ones take twice as long each, up to a view's timeout: whoever could help has
 * heard, or is not to be reached for longer. Without need the steps are larger.
 */
static void
status_plan(struct chain *r, bool moved)
{
	bool lacking = is_lacking(r, moved);
	if (moved || r->view != r->tick_view || (lacking && !r->lacking))
		r->status_gap = 1;
	r->lacking = lacking;
	r->tick_view = r->view;
	uint64_t gap = r->status_gap;
	if (!lacking)
		gap = gap * CHAIN_TICKS_IDLE < STATUS_GAP_IDLE_MAX ? gap * CHAIN_TICKS_IDLE
								   : STATUS_GAP_IDLE_MAX;
	if (r->tick - r->status_tick < gap)
		return;
	r->status_tick = r->tick;
	r->status_due = true;
	r->status_gap = 2 * r->status_gap < STATUS_GAP_MAX ? 2 * r->status_gap : STATUS_GAP_MAX;
}

void
sync_tick(struct chain *r, struct outbox *out)
{
	bool moved = r->executed != r->tick_executed || r->committed != r->tick_committed;
	r->stuck_ticks += r->working;
	r->still_ticks = moved ? 0 : r->still_ticks + 1;
	laggards_tick(r, moved, out);
	read_queue_tick(&r->reads, &r->watch, out);
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	if (++r->tick % TURN_TICKS == 0)
		r->refused = (struct qc_head){0};
	requests_look_again(&r->requests);
	signing_tick(&r->signing, &r->requests, moved, out);
	heartbeat_tick(&r->heartbeat,
	    &(struct heartbeat_status){
		r->backoff.doublings, r->silent, moved, r->checkpoints.moving},
	    out);
	r->suspects |= r->heartbeat.slow;
	r->cut_short = r->backoff.doublings > HEARTBEAT_BACKOFF_FREE ? r->cut_short : 0;
	r->misjudged = r->cut_short & (r->misjudged | r->heartbeat.alive);
	/* A leader that would stay gives up its next view, as after a crash. */
	if (r->me.config.stable_leader && heartbeat_disk_is_slow(&r->heartbeat) &&
	    leads(r, r->view))
		r->led = r->view + 1;
	status_plan(r, moved);
	catch_up(r, out);
	wants_again(r, out);
	reorder_sample(&r->me, wants_any(r));
	chain_seek(r, out);
	chain_sweep(r);
	vote_try(r, out);
	view_repair(r, out);
	r->tick_committed = r->committed;
	r->tick_executed = r->executed;
}

/* ---- answering ----------------------------------------------------------------------------------
 */

bool
sync_owes(const struct chain *r)
{
	return r->status_due || r->answers != 0 || r->serving != 0;
}

void
sync_answer(struct chain *r, struct outbox *out)
{
	if (r->status_due)
		status_send(r, out);
	else if (r->answers != 0)
		status_answer(r, set_first(r->answers), out);
	else if (r->serving != 0)
		block_answer(r, fetch_next_served(&r->fetcher, r->serving), out);
}
