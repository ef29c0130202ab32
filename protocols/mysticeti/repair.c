/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Repair is pulled. A replica fetches what its pending blocks cite, the last block that a STATUS
 * names, the blocks behind a peer's commits and votes, whole rounds if it is far behind, and a
 * state if those are gone. See replica.h. One core.
 */
#include "engine/base/random.h"
#include "protocols/mysticeti/replica.h"

enum {
	GRACE_PART = 512,    /* of the view timeout: an ancestor may be just behind its child */
	RETRY_DOUBLINGS = 3, /* of the wait for the next citer, before one is asked again */
	ASK_DOUBLINGS = 2,   /* of the pause between a block's FETCHes */
	DORMANT_TICKS = 64,  /* the same pause for a block that seems not to be needed */
	STUCK_TICKS_MAX = 4096,
	IDLE_TICKS = 4,	       /* between STATUSes while nothing is amiss */
	PATIENCE_REPLICAS = 8, /* so many can delay the STATUS of a stuck replica by a tick */
	CREDIT_MIN = 4,	       /* outstanding FETCHes, beside one for each replica */
};

static uint64_t
retry_ns(const struct mysticeti *r)
{
	return fetch_wait_ns(&r->me, RETRY_DOUBLINGS);
}

/* For so long a missing block may still be on its way: a round on full uplinks takes ticks. */
static uint32_t
transit_ticks(const struct mysticeti *r)
{
	return IDLE_TICKS - 1 + 2 * r->repair.round_ticks;
}

/* A HAVE echoes this, and so names its receiver. */
static uint64_t
status_number(const struct mysticeti *r)
{
	return question_address(replica_bit(r->me.config.self)) | r->me.wall_us;
}

static void
status_send(const struct mysticeti *r, replica_set to, struct outbox *out)
{
	/* The floor keeps the rounds going, whose checkpoints could outpace a state transfer. */
	bool urges = r->restart.recovering && !r->checkpoints.moving;
	const struct mysticeti_status status = {
	    .slot = r->order.cursor.slot,
	    .stable = r->checkpoints.stable,
	    .nonce = r->restart.recovering && r->restart.floor == 0 ? r->restart.nonce : 0,
	    .floor = urges ? r->restart.floor : 0,
	};
	const struct draft draft = {.type = MYSTICETI_STATUS,
	    .flags = SEND_FREE,
	    .body_size = sizeof(status),
	    .view = r->dag.authors[r->me.config.self].latest,
	    .seq = status_number(r),
	    .body = &status};
	if (to != 0)
		member_send(&r->me, to, &draft, out);
}

static struct ask *
ask_of(const struct mysticeti *r, struct dag_ref ref)
{
	uint64_t row = ref.round % (MYSTICETI_ASKS_PER_REPLICA / 2) * 2 + (ref.digest32 != NULL);
	return &r->repair.asks[row * r->dag.n + ref.author];
}

static bool
was_asked(const struct mysticeti *r, struct dag_ref ref)
{
	const struct ask *ask = ask_of(r, ref);
	return ask->round == ref.round &&
	       (ref.digest32 == NULL || digest_equal(ask->digest32, ref.digest32));
}

static bool
is_asked(const struct mysticeti *r, struct dag_ref ref)
{
	return was_asked(r, ref) && r->me.now_ns < ask_of(r, ref)->sent_ns + retry_ns(r);
}

/* False: this peer was asked a moment ago. */
static bool
fetch_send(struct mysticeti *r, struct dag_ref ref, uint16_t peer, struct outbox *out)
{
	struct ask *ask = ask_of(r, ref);
	struct mysticeti_fetch fetch = {.author = ref.author, .receiver = peer};
	if (peer == r->me.config.self || (is_asked(r, ref) && ask->peer == peer))
		return false;
	if (!was_asked(r, ref))
		*ask = (struct ask){.round = ref.round};
	ask->sent_ns = r->me.now_ns;
	ask->peer = peer;
	if (ref.digest32 != NULL)
		memcpy(fetch.digest32, ref.digest32, sizeof(fetch.digest32));
	memcpy(ask->digest32, fetch.digest32, sizeof(ask->digest32));
	const struct draft draft = {.type = MYSTICETI_FETCH,
	    .flags = SEND_FREE,
	    .body_size = sizeof(fetch),
	    .view = ref.round,
	    .seq = question_stamp(&r->fetcher, peer),
	    .body = &fetch};
	member_send(&r->me, replica_bit(peer), &draft, out);
	r->figures.fetches++;
	return true;
}

void
mysticeti_on_fetch(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct mysticeti_fetch fetch;
	memcpy(&fetch, m->body, sizeof(fetch));
	if (fetch.receiver != r->me.config.self || fetch.author >= r->dag.n)
		return;
	struct dag_ref ref = {h->view, (uint16_t)fetch.author, fetch.digest32};
	const struct dag_block *b = digest_is_zero(fetch.digest32)
					? dag_first(&r->dag, ref.round, ref.author)
					: dag_find(&r->dag, ref);
	if (b == NULL || b->unsynced ||
	    !fetch_serve(&r->fetcher, h->sender, b->message->size,
		question_is_new(&r->fetcher, h->sender, h->seq)))
		return;
	struct send *s = outbox_send(out, replica_bit(h->sender));
	outbox_relay(out, s, b->message);
	s->flags |= SEND_FREE;
	r->figures.served++;
}

/* Peers cite `b`, and this replica was given its twin. Once they see both, they stop citing. */
static void
twin_expose(struct mysticeti *r, const struct dag_block *b, struct outbox *out)
{
	const struct dag_block *twin =
	    dag_find(&r->dag, (struct dag_ref){b->round, b->author, NULL});
	if (twin == b || twin->unsynced || r->peers[b->author].exposed)
		return;
	struct send *s = outbox_send(out, member_others(&r->me));
	outbox_relay(out, s, twin->message);
	s->flags |= SEND_FREE;
	r->peers[b->author].exposed = true;
}

static struct name *
name_find(struct peer *peer, struct dag_ref ref)
{
	for (struct name *name = peer->names; name < peer->names + peer->names_count; name++) {
		if (name->round == ref.round && name->author == ref.author &&
		    digest_equal(name->digest32, ref.digest32))
			return name;
	}
	return NULL;
}

void
mysticeti_on_block(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	const struct protocol_config *config = &r->me.config;
	struct dag_ref ref = dag_ref_of(m->header);
	struct dag_block *b = dag_add(&r->dag, m, false);
	r->peers[ref.author].round = max_u64(r->peers[ref.author].round, ref.round);
	r->may_accept = true;
	if (b == NULL)
		return;
	twin_expose(r, b, out);
	b->tick = r->repair.ticks;
	for (uint16_t i = 0; i < r->dag.n; i++) {
		const struct name *name = name_find(&r->peers[i], ref);
		if (name == NULL)
			continue;
		b->contested |= name->contested;
		r->repair.sweep_ns = 0;
	}
	b->ask_ns = r->me.now_ns + config->round_trip_ns + config->view_timeout_ns / GRACE_PART;
	struct dag_ref any = {ref.round, ref.author, NULL};
	if (was_asked(r, ref) || was_asked(r, any))
		b->source = ask_of(r, was_asked(r, ref) ? ref : any)->peer;
	if (was_asked(r, ref))
		b->ask_ns = r->me.now_ns;
	r->repair.sweep_ns = min_u64(r->repair.sweep_ns, b->ask_ns);
	if (was_asked(r, any)) {
		r->repair.credit++;
		r->repair.sweep_ns = 0;
	}
}

/* At random, since liars can displace an ask and its rotation. Without backers: any peer. */
static uint16_t
backer_choose(struct mysticeti *r, replica_set backers, uint64_t draw)
{
	return fetch_ask(&r->fetcher, &(struct fetch_want){0}, backers, draw);
}

static bool
is_missing(const struct dag *d, struct dag_ref ref)
{
	return !dag_is_obsolete(d, ref) && dag_find(d, ref) == NULL;
}

/*
 * A missing block cites its author's previous one, and so on. Asking for all at once saves a round
 * trip for each. True: a FETCH was sent.
 */
static bool
chain_fetch(struct mysticeti *r, struct dag_ref last, uint16_t peer, struct outbox *out)
{
	const struct dag_author *author = &r->dag.authors[last.author];
	uint64_t held = max_u64(
	    max_u64(author->latest, author->obsolete), last.round - min_u64(last.round, DAG_NEAR));
	for (uint64_t round = held + 1; round < last.round; round++) {
		struct dag_ref ref = {round, last.author, NULL};
		const struct ask *by_digest =
		    ask_of(r, (struct dag_ref){round, last.author, last.digest32});
		if (by_digest->round != round && !was_asked(r, ref) &&
		    dag_find(&r->dag, ref) == NULL && fetch_send(r, ref, peer, out))
			return true;
	}
	return false;
}

/* Asks the block's source, unless somebody was asked a moment ago. True: a FETCH was sent. */
static bool
source_ask(struct mysticeti *r, struct dag_block *b, struct outbox *out)
{
	uint64_t next_ns = TIME_NEVER;
	bool backs = set_has(b->backers, b->source);
	for (uint16_t author = b->resolved; author < r->dag.n; author++) {
		struct dag_ref ref = dag_cited(&r->dag, b, author);
		struct ask *ask = ask_of(r, ref);
		if (!is_missing(&r->dag, ref) ||
		    (is_asked(r, ref) && (!backs || set_has(ask->backers, b->source))))
			continue;
		if (is_asked(r, ref) && r->me.now_ns < ask->sent_ns + fetch_wait_ns(&r->me, 0) &&
		    b->hedges < r->me.config.faults) {
			next_ns = min_u64(next_ns, ask->sent_ns + fetch_wait_ns(&r->me, 0));
			continue;
		}
		ask->peer =
		    r->me.config.self; /* the source may have been asked before it had the block */
		if (!chain_fetch(r, ref, b->source, out) && fetch_send(r, ref, b->source, out) &&
		    backs)
			ask->backers |= replica_bit(b->source);
		return true;
	}
	b->ask_ns = min_u64(next_ns, r->me.now_ns + fetch_wait_ns(&r->me, 0));
	if (next_ns != TIME_NEVER) {
		b->hedges++;
		return false;
	}
	if (backs)
		b->asked |= replica_bit(b->source);
	b->source = r->me.config.self;
	return false;
}

/*
 * The rule: each backer of a block is soon asked for its missing parents, however late it becomes
 * one. The block itself records that, since liars can displace the shared asks. Retries, which back
 * off, are only for lost messages; some go to anybody. True: a FETCH was sent.
 */
static bool
ancestors_fetch(struct mysticeti *r, struct dag_block *b, struct outbox *out)
{
	const struct dag *d = &r->dag;
	replica_set unasked = b->backers & ~b->asked & member_others(&r->me);
	for (uint16_t author = b->resolved; author < d->n; author++) {
		struct dag_ref ref = dag_cited(d, b, author);
		if (!is_missing(d, ref))
			continue;
		if (b->source == r->me.config.self && unasked != 0)
			b->source = backer_choose(r, unasked, random_mix(r->me.now_ns));
		if (b->source != r->me.config.self)
			return source_ask(r, b, out);
		if (b->asks == 0 || d->n == 1 || is_asked(r, ref))
			continue;
		uint64_t word = random_mix(r->me.now_ns ^ random_mix(ref.round << 16 | author));
		uint16_t peer =
		    backer_choose(r, word % 4 == 0 ? 0 : dag_backers_of(d, ref), word >> 8);
		if (fetch_send(r, ref, peer, out))
			return true;
	}
	b->ask_ns = r->me.now_ns + (retry_ns(r) << b->asks / 2) -
		    (b->asks == 0 ? fetch_wait_ns(&r->me, 0) : 0);
	b->asks = (uint16_t)min_u32(b->asks + 1U, 2 * ASK_DOUBLINGS);
	return false;
}

/* Far behind, nothing that is pending leads down to the next rounds. True: a FETCH was sent. */
static bool
rounds_fetch(struct mysticeti *r, struct outbox *out)
{
	const struct dag *d = &r->dag;
	uint64_t last = d->top + DAG_NEAR;
	for (uint32_t i = 0; i < d->n && r->peers[r->repair.helper].round <= last; i++)
		r->repair.helper = (uint16_t)((r->repair.helper + 1) % d->n);
	if (r->peers[r->repair.helper].round <= last || r->repair.credit == 0 ||
	    r->checkpoints.moving)
		return false;
	for (uint64_t round = d->top + 1; round <= last; round++) {
		for (uint16_t author = 0; author < d->n; author++) {
			struct dag_ref ref = {round, author, NULL};
			/* Later blocks cite what is needed of authors who have fallen silent. */
			if (r->peers[author].round < round || dag_find(d, ref) != NULL ||
			    !fetch_send(r, ref, r->repair.helper, out))
				continue;
			r->repair.credit--;
			return true;
		}
	}
	return false;
}

static bool
waits_long(const struct mysticeti *r)
{
	return r->own.since_ns != 0 && (r->own.held || r->own.wait_ns > retry_ns(r));
}

/*
 * Over a broken link an awaited block never comes, and nobody cites it while all wait. No leader
 * would commit, so a long wait asks the peers in turn. True: a FETCH was sent.
 */
static bool
awaited_fetch(struct mysticeti *r, struct outbox *out)
{
	if (!waits_long(r) || !RULE(MYSTICETI_WAITS_IDLY))
		return false;
	for (uint16_t author = 0; author < r->dag.n; author++) {
		struct dag_ref ref = {r->own.next - 1, author, NULL};
		if (dag_find(&r->dag, ref) == NULL &&
		    fetch_send(r, ref, (uint16_t)((r->repair.ticks + author) % r->dag.n), out))
			return true;
	}
	return false;
}

/* An old block whose ancestors nobody sends is probably a liar's, and the rounds go on without it.
 */
static bool
is_dormant(const struct mysticeti *r, const struct dag_block *b)
{
	return b->asks == 2 * ASK_DOUBLINGS && b->round + DAG_NEAR < r->dag.top &&
	       r->dag.stuck == 0 && (r->repair.ticks + b->round) % DORMANT_TICKS != 0;
}

/* One at a time from each peer, so no liar holds up another's. True: a FETCH was sent. */
static bool
names_fetch(struct mysticeti *r, uint16_t from, struct outbox *out)
{
	struct dag *d = &r->dag;
	struct peer *peer = &r->peers[from];
	while (peer->names_count > 0) {
		struct dag_ref ref = {
		    peer->names->round, peer->names->author, peer->names->digest32};
		dag_back(d, ref, from);
		if (is_missing(d, ref) && peer->name_ns == 0) {
			/* A large block may be slow, so this grows with the stall. */
			peer->name_ns =
			    r->me.now_ns + retry_ns(r) * (1 + d->stuck / MYSTICETI_TICKS / d->n);
			return fetch_send(r, ref, from, out);
		}
		if (is_missing(d, ref) && r->me.now_ns < peer->name_ns)
			break;
		memmove(peer->names, peer->names + 1, --peer->names_count * sizeof(*peer->names));
		peer->name_ns = 0;
		r->may_accept = true;
	}
	return false;
}

/* A claim needs its commits as a block needs its ancestors. True: a STATUS has asked for them. */
static bool
commits_ask(struct mysticeti *r, uint16_t to, uint64_t *next_ns, struct outbox *out)
{
	struct peer *peer = &r->peers[to];
	if (!peer->has_more || peer->names_count > 0 || order_is_blocked(r))
		return false;
	if (r->me.now_ns < peer->status_ns) {
		*next_ns = min_u64(*next_ns, peer->status_ns);
		return false;
	}
	peer->has_more = false;
	peer->status_ns = r->me.now_ns + fetch_wait_ns(&r->me, 1); /* see question_admit() */
	status_send(r, replica_bit(to), out);
	return true;
}

/* Names every accepted block of the owed rounds, lowest first. */
static void
have_send(struct mysticeti *r, uint16_t to, struct outbox *out)
{
	const struct dag *d = &r->dag;
	struct peer *peer = &r->peers[to];
	if (peer->have.round >= peer->have.end || dag_authors(d, peer->have.round) == 0) {
		r->repair.owed &= ~replica_bit(to);
		return;
	}
	const struct draft draft = {.type = MYSTICETI_HAVE,
	    .flags = SEND_FREE,
	    .body_size = 32U * d->n,
	    .seq = peer->have.seq,
	    .view = peer->have.round};
	uint8_t *body = member_send(&r->me, replica_bit(to), &draft, out);
	bool more = false;
	memset(body, 0, draft.body_size);
	for (uint16_t author = 0; author < d->n; author++) {
		const struct dag_block *b = dag_first(d, draft.view, author);
		for (uint32_t i = 0; b != NULL && i < peer->have.twin; i++)
			b = dag_twin(b);
		if (b == NULL)
			continue;
		memcpy(body + 32UL * author, b->message->digest, 32);
		more |= dag_twin(b) != NULL;
	}
	peer->have.twin = more ? peer->have.twin + 1 : 0;
	peer->have.round += !more;
}

static bool
is_swept(const struct dag *d, uint32_t index)
{
	return index < d->pending_count && d->pending[index]->round <= d->top + DAG_NEAR;
}

/*
 * One message per step: the timer stays due until none is left. A pass goes on where it was, or
 * liars' low blocks could fall due again before it reaches the others.
 */
static void
missing_ask(struct mysticeti *r, struct outbox *out)
{
	const struct dag *d = &r->dag;
	uint64_t next_ns = TIME_NEVER;
	for (uint16_t i = 0; i < d->n; i++) {
		if (names_fetch(r, i, out) || commits_ask(r, i, &next_ns, out))
			return;
	}
	for (; is_swept(d, r->repair.swept); r->repair.swept++) {
		struct dag_block *b = d->pending[r->repair.swept];
		if (b->ask_ns > r->me.now_ns || is_dormant(r, b))
			continue;
		if (b->polled) {
			mysticeti_vote(r, b, member_others(&r->me), true, out);
			return;
		}
		if (ancestors_fetch(r, b, out))
			return;
	}
	if (rounds_fetch(r, out) || awaited_fetch(r, out))
		return;
	for (uint32_t i = 0; is_swept(d, i); i++) {
		if (!is_dormant(r, d->pending[i]))
			next_ns = min_u64(next_ns, d->pending[i]->ask_ns);
	}
	r->repair.swept = 0;
	r->repair.sweep_ns = next_ns;
}

/* Liars can keep both jobs busy for ever. So these take turns, as do the peers that are served. */
void
mysticeti_sweep(struct mysticeti *r, struct outbox *out)
{
	bool yields = r->repair.served && r->repair.sweep_ns <= r->me.now_ns;
	r->repair.served = r->repair.owed != 0 && !yields;
	if (r->repair.served)
		have_send(r, fetch_next_served(&r->fetcher, r->repair.owed), out);
	else
		missing_ask(r, out);
}

/*
 * A peer may have committed by a liar's block that nobody has cited yet. Another round spreads it.
 * A liar can ask for rounds too, but so it can by proposing.
 */
static void
goal_raise(
    struct mysticeti *r, const struct message_header *h, const struct mysticeti_status *status)
{
	uint64_t slot = r->order.cursor.slot;
	uint64_t round = min_u64(status->floor, r->dag.top + DAG_NEAR) + 1;
	if (status->floor != 0)
		r->own.goal = max_u64(r->own.goal, round * mysticeti_leaders(&r->me.config));
	bool differs = status->slot > slot || h->view > r->dag.high ||
		       (status->floor != 0 && status->slot < slot);
	if (differs && r->repair.quiet >= IDLE_TICKS)
		r->own.goal = max_u64(r->own.goal, slot + 1);
	r->own.outdated = true;
}

/*
 * Liars can keep that round from deciding, and its blocks may need the allowances that the commit
 * frees. So whoever is ahead names its blocks: at once if a claim needs the commit, and otherwise
 * once the peer has stalled. A replayed STATUS must not restart that wait.
 */
static void
haves_owe(struct mysticeti *r, const struct message_header *status, uint64_t slot)
{
	struct peer *peer = &r->peers[status->sender];
	bool behind = slot < r->order.cursor.slot;
	bool newest = question_unaddressed(status->seq) == peer->share.number;
	if (newest && (slot != peer->slot || peer->lag_tick == 0)) {
		peer->slot = slot;
		peer->lag_tick = behind ? r->repair.ticks + transit_ticks(r) : 0;
	}
	bool due = RULE(MYSTICETI_COMMITS_PRIVATE)
		       ? slot < r->repair.claimed || r->repair.ticks >= peer->lag_tick
		       : r->repair.quiet >= MYSTICETI_TICKS + 2 * r->repair.round_ticks;
	if (!behind || !due || (!newest && set_has(r->repair.owed, status->sender)))
		return;
	peer->have.seq = status->seq;
	peer->have.round = slot / mysticeti_leaders(&r->me.config) + 1;
	peer->have.end = peer->have.round + dag_rounds_max(&r->me.config) + 1;
	peer->have.twin = 0;
	r->repair.owed |= replica_bit(status->sender);
}

/* Retries may all go to liars, or be dormant. So a live peer is asked again for what it backs. */
static void
backer_retry(struct mysticeti *r, uint16_t backer)
{
	const struct dag *d = &r->dag;
	bool any = false;
	if (r->repair.ticks < r->peers[backer].retry_tick)
		return;
	for (uint32_t i = 0; i < d->pending_count; i++) {
		struct dag_block *b = d->pending[i];
		if (!set_has(b->backers, backer) ||
		    r->repair.ticks <= b->tick + MYSTICETI_TICKS + transit_ticks(r))
			continue;
		b->asked &= ~replica_bit(backer);
		b->asks = (uint16_t)min_u32(b->asks, 2 * ASK_DOUBLINGS - 1);
		any = true;
	}
	if (!any)
		return;
	for (uint32_t i = 0; i < MYSTICETI_ASKS_PER_REPLICA * d->n; i++)
		r->repair.asks[i].backers &= ~replica_bit(backer);
	r->peers[backer].retry_tick = r->repair.ticks + transit_ticks(r);
}

/* The sender of a HAVE or VOTE has accepted this block. */
static void
name_take(struct mysticeti *r, struct dag_ref ref, const struct message_header *h)
{
	struct dag *d = &r->dag;
	struct peer *peer = &r->peers[h->sender];
	if (digest_is_zero(ref.digest32) || dag_is_obsolete(d, ref) || ref.round > d->top + 1)
		return;
	r->repair.sweep_ns = 0;
	if (dag_find(d, ref) != NULL) {
		dag_back(d, ref, h->sender);
		r->may_accept = true;
		return;
	}
	struct name *name = name_find(peer, ref);
	if (name == NULL && peer->names_count < MYSTICETI_NAMES) {
		name = &peer->names[peer->names_count++];
		*name = (struct name){.round = ref.round, .author = ref.author};
		memcpy(name->digest32, ref.digest32, sizeof(name->digest32));
	}
	if (name != NULL)
		name->contested |= h->type == MYSTICETI_VOTE;
	else
		peer->has_more = true;
}

void
mysticeti_on_have(struct mysticeti *r, const struct message *m)
{
	struct dag *d = &r->dag;
	const struct message_header *h = m->header;
	/* A replayed one may name a block that its sender has lost since. */
	bool fresh = status_number(r) - h->seq <= 2 * retry_ns(r) * MYSTICETI_TICKS / 1000;
	if (!fresh)
		return;
	for (uint32_t i = 0; i < d->n; i++) {
		uint16_t author = (uint16_t)((random_mix(r->me.now_ns) + i) % d->n);
		name_take(r, (struct dag_ref){h->view, author, m->body + 32UL * author}, h);
	}
}

/* A vote is a promise to keep the block, so it waits for the disk. */
void
mysticeti_vote(
    struct mysticeti *r, struct dag_block *b, replica_set to, bool asks, struct outbox *out)
{
	struct mysticeti_vote vote = vote_on(b);
	vote.asks = asks;
	if (!b->accepted)
		vote.level = (uint16_t)min_u32(vote.level, MYSTICETI_READY);
	if (!dag_is_claimed(&r->dag, b))
		vote.claimant = MYSTICETI_NOBODY;
	else if (b->batch_size > 0)
		r->repair.claimed = max_u64(r->repair.claimed, b->slot);
	if (asks) {
		b->ask_ns = r->me.now_ns +
			    (b->asks == 0 ? fetch_wait_ns(&r->me, 0) : retry_ns(r) << b->asks / 2);
		b->asks = (uint16_t)min_u32(b->asks + 1U, 2 * ASK_DOUBLINGS);
		r->repair.sweep_ns = min_u64(r->repair.sweep_ns, b->ask_ns);
	}
	if (to == 0 || r->restart.unsaved != 0)
		return;
	if (b->level != MYSTICETI_UNVOTED && !b->promised)
		mysticeti_block_keep(r, b, true, out);
	const struct draft draft = {
	    .type = MYSTICETI_VOTE, .body_size = sizeof(vote), .view = b->round, .body = &vote};
	member_send(&r->me, to, &draft, out);
}

void
mysticeti_claims_ask(struct mysticeti *r)
{
	for (uint32_t i = 0; i < r->dag.pending_count; i++) {
		struct dag_block *b = r->dag.pending[i];
		if (b->early && b->polled)
			r->repair.sweep_ns = b->ask_ns = b->asks = 0;
		b->early = false;
	}
}

/* Who has accepted a block answers to all, so that those who lack it fetch it and vote, too. */
void
mysticeti_on_vote(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct mysticeti_vote vote;
	memcpy(&vote, m->body, sizeof(vote));
	if (vote.author >= r->dag.n)
		return;
	struct dag_ref ref = {h->view, vote.author, vote.digest32};
	struct dag_block *b = dag_find(&r->dag, ref);
	if (vote.level == MYSTICETI_ACCEPTED)
		name_take(r, ref, h);
	if (b != NULL && !b->accepted) {
		const replica_set before[] = {b->claims, b->echoes, b->readies};
		if (!accept_count(b, h->sender, &vote, r->order.cursor.slot))
			r->peers[h->sender].has_more = true;
		/* Most are mere questions, and liars can make all replicas ask thousands. */
		r->may_accept |=
		    b->claims != before[0] || b->echoes != before[1] || b->readies != before[2];
	}
	if (b == NULL || b->level == MYSTICETI_UNVOTED || vote.asks == 0)
		return;
	/* A liar can replay the question, so answers have no budget that other blocks share. */
	if (r->me.now_ns >= b->tell_ns) {
		b->tell_ns = r->me.now_ns + fetch_wait_ns(&r->me, 0);
		b->told = 0;
	}
	if (set_has(b->told, h->sender))
		return;
	bool tells = b->accepted && b->told == 0;
	b->told |= replica_bit(h->sender);
	mysticeti_vote(r, b, tells ? member_others(&r->me) : replica_bit(h->sender), false, out);
}

void
mysticeti_on_status(struct mysticeti *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct peer *peer = &r->peers[h->sender];
	struct dag_ref last = {h->view, h->sender, NULL};
	struct mysticeti_status status;
	memcpy(&status, m->body, sizeof(status));
	/* Earlier releases give no address. */
	uint64_t address = h->seq >> QUESTION_ADDRESS_SHIFT;
	if ((address != 0 && address != h->sender + 1U) ||
	    !question_admit(
		&peer->share, &r->me, (struct question){.number = question_unaddressed(h->seq)}))
		return;
	peer->round = max_u64(peer->round, h->view);
	goal_raise(r, h, &status);
	haves_owe(r, h, status.slot);
	backer_retry(r, h->sender);
	if (status.stable < checkpoints_voted(&r->checkpoints))
		checkpoints_answer(&r->checkpoints, replica_bit(h->sender), out);
	if (status.nonce != 0 && !r->restart.recovering)
		member_say(&r->me, replica_bit(h->sender),
		    &(struct word){MYSTICETI_FLOOR, r->own.round, status.nonce, NULL}, out);
	/* A large block may be slower than the STATUS behind it, so the second one counts. */
	if (peer->announced >= h->view && !dag_is_obsolete(&r->dag, last) &&
	    dag_find(&r->dag, last) == NULL)
		(void)fetch_send(r, last, h->sender, out);
	peer->announced = max_u64(peer->announced, h->view);
}

/* Peers keep an interval below their stable checkpoint. Within that, blocks get more time. */
static void
state_consider(struct mysticeti *r, struct outbox *out)
{
	struct checkpoints *c = &r->checkpoints;
	bool stuck = checkpoints_behind(c) && r->order.executed == r->repair.executed;
	bool gone =
	    c->vouched_seen.seq > r->order.executed + 2ULL * r->me.config.checkpoint_interval;
	/* A liar may feed it old rounds just fast enough that it is never stuck. */
	r->repair.behind = stuck || (gone && !c->moving) ? r->repair.behind + 1 : 0;
	r->repair.executed = r->order.executed;
	if (checkpoints_need_state(c, r->repair.behind >= (gone && stuck ? 1 : MYSTICETI_TICKS))) {
		checkpoints_amplify(c, out);
		checkpoints_catch_up(c, out);
	}
}

void
mysticeti_tick(struct mysticeti *r, struct outbox *out)
{
	struct dag *d = &r->dag;
	bool waits = r->own.round > d->top || r->own.goal > r->order.cursor.slot ||
		     (order_is_blocked(r) && !order_is_parked(r)) || r->restart.recovering ||
		     waits_long(r);
	r->repair.tick_ns = r->me.now_ns + r->me.config.view_timeout_ns / MYSTICETI_TICKS;
	if (d->top != r->repair.top)
		r->repair.round_ticks = max_u32(r->repair.waited, r->repair.round_ticks / 2);
	r->repair.quiet = d->top == r->repair.top ? r->repair.quiet + 1 : 0;
	r->repair.top = d->top;
	d->stuck = waits && r->repair.quiet > 0 ? min_u32(d->stuck + 1, STUCK_TICKS_MAX) : 0;
	d->stall = d->stuck > 0 ? d->stall + 1 : 0;
	r->repair.waited = min_u32(d->stuck, d->n);
	if (r->repair.quiet > 0 || r->repair.ticks % MYSTICETI_TICKS == 0)
		r->repair.helper = (uint16_t)((r->repair.helper + 1) % d->n);
	r->repair.credit = CREDIT_MIN + d->n;
	r->repair.sweep_ns = 0;
	r->may_accept = true;
	for (uint32_t i = 0; i < d->n; i++)
		r->peers[i].exposed = false;
	/* STATUSes take n squared bytes of an uplink, and a round on full uplinks takes ticks. */
	uint32_t patience = d->n / PATIENCE_REPLICAS;
	bool amiss =
	    d->stuck > min_u32(patience, 2 * r->repair.round_ticks) || r->restart.recovering;
	if (r->repair.ticks++ % (IDLE_TICKS + 2 * patience) == 0 || amiss) {
		status_send(r, member_others(&r->me), out);
		mysticeti_timeouts_repeat(r);
	}
	r->repair.blocked = order_is_blocked(r) && r->order.executed == r->repair.executed;
	state_consider(r, out);
}
