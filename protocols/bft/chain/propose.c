/* SPDX-License-Identifier: Apache-2.0 */
/*
 * From requests to blocks: what a leader proposes and when, and what becomes of
 * a proposal that comes in (PODC'19, section 5 and figure 5). See replica.h.
 * One core.
 *
 * A leader goes on as soon as it may: at once where blocks with requests wait to
 * be committed (an empty block pushes them on), else when there are requests. A
 * chain without work stops, and its last QC stays with the next leader.
 */
#include "protocols/bft/chain/replica.h"

#include "protocols/common/batcher.h"
#include "protocols/common/outlines.h"

enum {
	SPARE_HEIGHTS = 5, /* beyond those of a commit: then empty blocks become fillers */
	TAIL_MAX = 2,	   /* uncommitted blocks at the end of an idle chain */
	COMMIT_VIEWS = 4,  /* good views in a row that show every replica a commit */
	FINAL_PACES = 2,   /* usual views that final votes may take beside a round trip, ... */
	FINAL_TICKS = 3,   /* ... but so many ticks at most */
	ROOM_TICKS = 2,	   /* how long a leader waits for room, beside a round trip */
	ROOM_PACES = 4,	   /* ... or so many usual views, within a quarter of a long timeout */
	SURPLUS_VIEWS = 4, /* how far ahead surplus requests go: further than propose_hint() */
	LULL_PART = 4, /* of a view: so long do no requests come, where no more are on their way */
};

/* ---- whose turn it is ----------------------------------------------------------------- */

/* The view of the proposal that comes next, as far as this replica can tell. */
static uint64_t
view_next(const struct chain *r)
{
	bool over = r->candidate == r->view || r->proposed == r->view || r->given_up >= r->view;
	return r->view + over;
}

/*
 * The view whose leader should have a request that comes now. While the chain
 * runs, the next block is under way before anything could reach its leader. And
 * one whose last view failed may be silent.
 */
static uint64_t
view_reached(const struct chain *r)
{
	bool runs = r->filled > 0 && r->given_up < r->view;
	uint64_t view = view_next(r) + runs;
	uint64_t tenure = chain_tenure(&r->me.config);
	for (uint32_t i = 0; i < r->me.config.replicas_count && is_suspect(r, view); i++)
		view = (view / tenure + 1) * tenure;
	return view;
}

uint64_t
propose_hint(const struct chain *r)
{
	return view_reached(r) / chain_tenure(&r->me.config);
}

/*
 * Who should have a request that came here: this replica, if it can propose it
 * next, else whoever can. One that came a moment too late for the own block is
 * handed on at once, for the own turn may be far away.
 */
static replica_set
orderer(const struct chain *r)
{
	if (leads(r, view_next(r)))
		return own_bit(r);
	return replica_bit(leader_of(r, view_reached(r)));
}

/*
 * To everybody, where it is the turn of one who may be silent, or where the own turn waits for a
 * view that only this replica may have given up: f + 1 timers have to run.
 */
static replica_set
relay_targets(const struct chain *r)
{
	uint64_t view = view_next(r);
	bool all = is_suspect(r, view) || (r->given_up >= r->view && leads(r, view));
	return all ? member_others(&r->me) : replica_bit(leader_of(r, view));
}

/*
 * A client may lie about that. It only delays itself, unless backups would replace a stable leader
 * for leaving its request out.
 */
static bool
is_known_to_all(const struct chain *r, const struct message_header *request)
{
	return (request->view & BFT_TO_ALL) != 0 && !r->me.config.stable_leader;
}

/* Its own timeout has passed, or is ruled out by its vote, and too few others have timed out. */
static bool
waits_alone(const struct chain *r)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		count += r->timeouts[i].present && r->timeouts[i].entry.header.view >= r->view;
	bool spoken = r->given_up >= r->view || (has_final_votes(r) && r->voted == r->view);
	/* Liars may have shown their TIMEOUTs to this replica alone. */
	return spoken && count <= 2U * r->me.config.faults;
}

/* The oldest requests may be authentic only here, and so wake nobody. True: this one was sent. */
static bool
request_spread(struct chain *r, uint16_t client, struct outbox *out)
{
	struct pool *pool = &r->requests.pool;
	uint32_t at = requests_client(&r->requests, client)->cell;
	if (at == 0 || member_others(&r->me) == 0 || !waits_alone(r) ||
	    r->me.now_ns - pool->cells[at - 1].relayed_ns < r->me.config.view_timeout_ns / 2)
		return false;
	pool->cells[at - 1].relayed_ns = r->me.now_ns;
	outbox_relay(out, outbox_send(out, member_others(&r->me)), pool_request(pool, at - 1));
	return true;
}

void
propose_on_request(struct chain *r, const struct message *m, struct outbox *out)
{
	if (has_lanes(r)) {
		lanes_on_request(&r->lanes, m, out);
		return;
	}
	replica_set to = is_known_to_all(r, m->header) ? 0 : orderer(r);
	const struct pool *pool = &r->requests.pool;
	uint32_t before = pool->last;
	if (!RULE(CHAIN_WAITS_ALONE)) {
		struct requests *q = &r->requests;
		q->retry_ns = r->me.now_ns + r->me.config.view_timeout_ns;
		memset(q->waits[requests_client(q, m->header->sender) - q->clients], 0,
		    sizeof(*q->waits));
	}
	uint32_t large = out->large_count;
	requests_take(&r->requests, m, to, out);
	/* A step has room for one large message. */
	if (out->large_count != large)
		return;
	bool late = r->stuck_ticks > 2 * CHAIN_TICKS_PER_TIMEOUT;
	if (late && RULE(CHAIN_WAITS_ALONE) && request_spread(r, m->header->sender, out))
		return;
	bool kept = pool->last != before && pool->last != 0;
	if (!kept || to != own_bit(r))
		return;
	/* Others have no reason to end an idle view that this replica alone has given up. */
	if (r->filled == 0 && (is_suspect(r, view_next(r)) || r->given_up >= r->view))
		outbox_relay(
		    out, outbox_send(out, relay_targets(r)), pool_request(pool, pool->last - 1));
}

/* Hands on what is free, from this cell on (1 + it). Returns the first that has no room, or 0. */
static uint32_t
share_out(struct chain *r, uint32_t at, struct share *share, struct outbox *out)
{
	const struct pool *pool = &r->requests.pool;
	for (; at != 0 && share->left > 0; at = pool->cells[at - 1].next) {
		uint32_t size = pool->cells[at - 1].size;
		if (!pool_is_free(pool, at - 1))
			continue;
		if (!share->repairs && is_known_to_all(r, pool_request(pool, at - 1)))
			continue;
		if (size > share->room)
			break;
		outbox_relay(out, outbox_send(out, share->to), pool_request(pool, at - 1));
		r->figures.relayed++;
		share->room -= size;
		share->left--;
	}
	return at;
}

/* A step has room for one large message. */
static bool
requests_may_be_large(const struct chain *r)
{
	return r->me.config.request_size_max > ENVELOPE_SIZE_MIN;
}

static void
oldest_relay(struct chain *r, bool repairs, struct outbox *out)
{
	/* The next leader may be dead without being suspect. */
	bool to_all = repairs && r->given_up >= r->view && waits_alone(r);
	struct share share = {
	    .to = to_all ? member_others(&r->me) : relay_targets(r),
	    .room = UINT64_MAX,
	    .left = requests_may_be_large(r) ? 1 : CHAIN_RELAYS_MAX,
	    .repairs = repairs,
	};
	if ((share.to & ~own_bit(r)) != 0 && !has_lanes(r))
		share_out(r, r->requests.pool.unordered_first, &share, out);
}

/*
 * The chain is about to stop, as far as others can see, and requests wait here
 * that only this replica knows of: the next leader hears of the oldest.
 */
void
propose_relay(struct chain *r, struct outbox *out)
{
	oldest_relay(r, false, out);
}

/* If only this replica has a request and its block, the others have no reason to time out. */
void
propose_repair(struct chain *r, struct outbox *out)
{
	bool has_free = r->requests.pool.unordered > 0;
	/* Until it has timed out, free requests go to the next leader alone, which may be itself.
	 */
	bool relay_wakes = has_free && r->given_up >= r->view;
	if (!relay_wakes && waits_alone(r) && RULE(CHAIN_WAITS_ALONE) &&
	    requests_spread(&r->requests, out))
		return;
	if (has_free)
		oldest_relay(r, true, out);
}

/* What the last block of this view's leader lacked to one that is full, in bytes. */
static uint64_t
room_left(const struct chain *r, uint64_t view, uint64_t full_size)
{
	uint32_t turns = r->me.config.replicas_count;
	const struct first *last = &r->firsts[(view - turns) % CHAIN_FIRSTS];
	if (view <= turns || last->view != view - turns || is_suspect(r, view))
		return 0;
	return last->batch_size < full_size ? full_size - last->batch_size : 0;
}

/*
 * The own block is full, and requests are left that would wait here for the next turn. Clients
 * come back to whoever led when they were answered, so who has too many keeps them, while
 * others' blocks have room. So some go to those leaders. They stay here, too: whoever says
 * nothing of them, or proposes empty blocks to attract them, delays none.
 */
static void
share_rest(struct chain *r, uint64_t full_size, struct outbox *out)
{
	uint64_t end = r->view + r->me.config.replicas_count;
	uint32_t at = pool_next(&r->requests.pool);
	struct share share = {.left = CHAIN_RELAYS_MAX};
	if (r->me.config.stable_leader || requests_may_be_large(r))
		return;
	for (uint64_t view = r->view + 1; view < end && at != 0 && share.left > 0; view++) {
		share.to = replica_bit(leader_of(r, view));
		share.room = room_left(r, view, full_size);
		at = share_out(r, at, &share, out);
	}
}

/*
 * In a large cluster the own next turn is far away, so the surplus moves on. It goes to a leader
 * that clients have not been told of yet, and so stays ahead of newer requests. That leader does
 * the same. No more is sent than such leaders can propose before the own turn.
 */
static void
surplus_plan(struct chain *r, uint64_t full_size)
{
	uint32_t turns = r->me.config.replicas_count / SURPLUS_VIEWS;
	uint64_t view = r->view + SURPLUS_VIEWS;
	if (turns < 2 || r->me.config.stable_leader)
		return;
	while (is_suspect(r, view) && !leads(r, view))
		view++;
	r->surplus.to = replica_bit(leader_of(r, view));
	r->surplus.room = turns * full_size;
	r->surplus_next = leads(r, view) ? 0 : pool_next(&r->requests.pool);
}

void
propose_forward(struct chain *r, struct outbox *out)
{
	uint32_t at = r->surplus_next;
	r->surplus.left = requests_may_be_large(r) ? 1 : CHAIN_RELAYS_MAX;
	/* That request may have been executed since the last step. */
	if (r->requests.pool.cells[at - 1].size == 0)
		at = pool_next(&r->requests.pool);
	at = share_out(r, at, &r->surplus, out);
	r->surplus_next = r->surplus.left == 0 ? at : 0;
}

/* ---- the own blocks --------------------------------------------------------------------- */

/* The height of the block that would be proposed. */
static uint64_t
height_next(const struct chain *r)
{
	return r->high.head.height + 1;
}

static bool
heights_are_used_up(const struct chain *r)
{
	return height_next(r) > stable_height(r) + 2 * r->interval + r->reserve;
}

/*
 * A voter keeps a block until it knows a later QC. So after f + 3 failed views in a row blocks are
 * empty until one is certified, or each further view would store the waiting requests once more.
 */
static bool
view_takes_requests(const struct chain *r, uint64_t view)
{
	if (!RULE(ENGINE_EXECUTED_EVICTED) || !RULE(ENGINE_ABANDONED_KEPT))
		return true;
	return view <= r->high.head.view + (r->me.config.faults + 3u) * chain_tenure(&r->me.config);
}

static bool
may_propose(const struct chain *r)
{
	if (!leads(r, r->view) || r->proposed >= r->view || r->given_up >= r->view ||
	    r->view <= r->floor || r->view <= r->led || r->me.now_ns < r->resigned_ns ||
	    r->silent || r->broken || r->checkpoints.moving ||
	    (!RULE(CHAIN_NO_FILLERS) && heights_are_used_up(r)))
		return false;
	/* What the parent holds must be known, or it would be proposed again. */
	bool parent = digest_equal(r->tip32, r->high.head.digest32) && r->whole;
	return parent && height_next(r) > r->committed &&
	       (r->high.head.height > r->committed || chain_is_root(r, &r->high.head) ||
		   tree_find(&r->tree, r->tip32) != NULL);
}

/*
 * May the next block hold requests? Not above 2K, nor when execution does not keep up. With K = 1
 * the uncommitted blocks at the end of an idle chain would take all of that room.
 */
static bool
may_fill(const struct chain *r)
{
	/* Views may be failing because the voters lack a commit, and so count more batches. */
	uint64_t committed = r->failures > 0 ? chain_committed_for_all(r) : r->committed;
	return height_next(r) <= stable_height(r) + max_u64(2 * r->interval, TAIL_MAX + 1) &&
	       r->committed - r->executed < r->me.config.window &&
	       view_takes_requests(r, r->view) && chain_takes(r, &r->high.head, true, committed);
}

/*
 * Blocks, or siblings, wait for others to stand on them; or somebody for a view.
 * (Where leaders stay, who recovers waits for the next one: no block of this one's helps.)
 */
static bool
tail_waits(const struct chain *r, bool helps)
{
	if (helps && is_awaited(r) && !r->me.config.stable_leader)
		return true;
	/* Whoever timed out may have missed the last commit, and needs good views in a row. */
	bool recent = r->tc.head.view != 0 && r->view < view_after_tc(r) + COMMIT_VIEWS;
	/* Fillers add nothing for siblings. */
	if (heights_are_used_up(r))
		return r->high.head.height > r->committed || recent;
	if (recent && chain_committed_for_all(r) < r->committed)
		return true;
	return r->filled > 0 || r->frontier > r->committed || !entered_by_qc(r);
}

bool
propose_leads(const struct chain *r)
{
	return has_siblings(r) && r->committed > r->executed && r->frontier <= r->committed;
}

/* No view has failed of late: a leader may take its time, others' timers are far off. */
static bool
views_go_well(const struct chain *r)
{
	return entered_by_qc(r) && r->suspects == 0 && r->backoff.doublings == 0;
}

/*
 * This instance is ahead of its siblings: what it has committed waits for theirs. Who
 * goes on then with blocks that are not full, or empty, pays signatures for what
 * nobody gets the sooner, and the siblings have to reach those heights, too. So such a
 * block is put off until they have come here, or are ahead, but not for long: others'
 * timers run.
 */
static uint64_t
lead_deadline(const struct chain *r)
{
	/* Siblings know nothing of empty blocks that are held back here (apply_due). */
	if (!propose_leads(r) || r->executed >= apply_due(r) || !views_go_well(r))
		return 0;
	return r->timer_ns + r->tick_ns / CHAIN_LEAD_PART;
}

/*
 * Where each reply is signed, clients hear one after the other of what was executed
 * together, and ask again so: who takes the first of them at once leaves the others for
 * blocks of their own, each with signatures to be made and checked by all. So a block
 * that is not full waits while they come.
 */
static uint64_t
partial_deadline(const struct chain *r)
{
	const struct requests *q = &r->requests;
	if (r->me.config.reply_proof != PROOF_SIGNATURE || q->pool.unordered >= q->crowd ||
	    !views_go_well(r))
		return 0;
	uint64_t lull_ns = requests_newest_ns(q) + r->pace_ns / LULL_PART;
	uint64_t end_ns = r->timer_ns + r->tick_ns / CHAIN_LEAD_PART;
	return min_u64(lull_ns, end_ns);
}

/*
 * Requests have long found no room, because this instance is ahead of its siblings. A liar can keep
 * it ahead with the empty blocks that others add to its own. So the leader keeps its turn until
 * there is room, or the view fails.
 */
static bool
waits_for_room(const struct chain *r)
{
	if (r->me.config.stable_leader || !propose_leads(r) || r->requests.pool.unordered == 0)
		return false;
	/* No room comes of a commit that only this replica knows. */
	if (r->view > r->decided.view + 2ULL * r->me.config.replicas_count &&
	    chain_committed_for_all(r) < r->committed)
		return false;
	uint64_t wait_ns = CHAIN_VIEWS_PER_REQUEST * r->me.config.view_timeout_ns;
	return r->me.now_ns - requests_oldest_ns(&r->requests) >= wait_ns;
}

/* Final votes commit the last block without another one on top, unless some are lost. */
static uint64_t
empty_deadline(const struct chain *r)
{
	if (!has_final_votes(r) || !views_go_well(r) || is_awaited(r) ||
	    r->frontier > r->high.head.height)
		return 0;
	uint64_t wait_ns = r->pace_ns != 0 ? FINAL_PACES * r->pace_ns : r->tick_ns;
	return r->timer_ns +
	       min_u64(wait_ns + r->me.config.round_trip_ns, FINAL_TICKS * r->tick_ns);
}

static bool
has_payload(const struct chain *r)
{
	return has_lanes(r) ? r->lanes.fresh[false] != 0 : r->requests.pool.unordered > 0;
}

static bool
payload_is_old(const struct chain *r)
{
	if (!has_lanes(r))
		return r->me.now_ns - requests_oldest_ns(&r->requests) >=
		       r->me.config.view_timeout_ns;
	for (replica_set rest = r->lanes.fresh[false]; rest != 0; rest &= rest - 1) {
		if (r->lanes.of[set_first(rest)].stuck_ticks >= LANES_TICKS)
			return true;
	}
	return false;
}

/*
 * Empty blocks could take all the room that checkpoints and execution make, so an old request holds
 * them up. The wait is short, since others may need a block to learn the commit.
 */
static uint64_t
room_deadline(const struct chain *r)
{
	const struct protocol_config *config = &r->me.config;
	bool comes = r->committed >= stable_height(r) + r->interval ||
		     r->committed - r->executed >= config->window;
	if (!comes || !has_payload(r) || !payload_is_old(r))
		return 0;
	uint64_t paces = r->backoff.doublings > HEARTBEAT_BACKOFF_FREE ? ROOM_PACES : 0;
	uint64_t slow_ns = min_u64(paces * r->pace_ns, backoff_timeout_ns(&r->backoff, &r->me) / 4);
	/* A checkpoint begins only once siblings have let its block be executed. */
	uint64_t since_ns = max_u64(r->timer_ns, has_siblings(r) ? r->executed_ns : 0);
	return since_ns + max_u64(ROOM_TICKS * r->tick_ns + config->round_trip_ns, slow_ns);
}

/* The number of requests or tips for the next block, and their bytes. */
static uint32_t
payload_measure(struct chain *r, uint32_t *size)
{
	if (!has_lanes(r))
		return requests_measure(&r->requests, size);
	*size = has_payload(r) ? lanes_measure(&r->lanes, false) : 0;
	return set_count(r->lanes.fresh[false]);
}

uint64_t
propose_deadline(const struct chain *r)
{
	if (!may_propose(r))
		return TIME_NEVER;
	bool fill = may_fill(r) && has_payload(r);
	uint64_t lead_ns = lead_deadline(r);
	uint64_t held_ns = has_final_votes(r) ? finality_hold_deadline(r) : 0;
	if (fill && has_lanes(r))
		return held_ns;
	/* On a long path the batcher ignores `lead_ns`, and a lead of whole views would last. */
	if (r->me.config.round_trip_ns != 0 && r->committed > r->executed + 1 &&
	    !requests_are_plenty(&r->requests))
		held_ns = max_u64(held_ns, lead_ns);
	if (fill)
		return max_u64(
		    held_ns, batcher_deadline(&r->requests, max_u64(lead_ns, partial_deadline(r))));
	/* A liar can ask for blocks without end, so an old request's room comes first. */
	uint64_t room_ns = room_deadline(r);
	if (!tail_waits(r, room_ns == 0) || waits_for_room(r))
		return TIME_NEVER;
	held_ns = max_u64(held_ns, room_ns);
	return max_u64(held_ns, max_u64(lead_ns, empty_deadline(r)));
}

/*
 * Voters that lack a commit may refuse any other empty block. But if they lack none, only a new
 * height helps. So while views keep failing, leaders try each for some rotations.
 */
bool
propose_needs_filler(const struct chain *r)
{
	uint32_t uncommitted_max = TAIL_MAX + 1 + protocol_table(&r->me.config, SPARE_HEIGHTS);
	uint32_t turns = r->me.config.replicas_count;
	if (heights_are_used_up(r) || height_next(r) > r->committed + uncommitted_max)
		return true;
	return r->failures > turns && turn_of(r) / turns / COMMIT_VIEWS % 2 == 1 &&
	       !chain_takes(r, &r->high.head, false, chain_committed_for_all(r));
}

/*
 * A leader extends the block of its highest QC (PODC'19, figure 5).
 * The own copy comes back with the digest, like everybody's.
 */
void
propose_block(struct chain *r, struct outbox *out)
{
	uint32_t batch_size = 0;
	bool has_tc = !entered_by_qc(r);
	const struct block *justified = tree_find(&r->tree, r->high.head.digest32);
	bool has_link = justified != NULL && block_is_filler(justified);
	bool fill = may_fill(r) && !(has_tc && has_link);
	uint32_t count = fill ? payload_measure(r, &batch_size) : 0;
	bool filler = count == 0 && RULE(CHAIN_NO_FILLERS) && propose_needs_filler(r);
	struct block_head head = {
	    .view = r->view,
	    .height = height_next(r) - filler,
	    .justify = r->high.head,
	    .has_tc = has_tc,
	    .has_link = has_link,
	};
	uint32_t certificates = signers_size(r->high.head.signers, SIGNATURE_SIZE) +
				(has_tc ? tc_kept_size(&r->tc) : 0) +
				(has_link ? (uint32_t)sizeof(struct qc_head) : 0);
	struct draft draft = {
	    .type = CHAIN_PROPOSAL,
	    .body_size = (uint32_t)sizeof(head) + certificates + batch_size,
	    .view = head.view,
	    .seq = head.height,
	};
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	r->untold = false;
	r->untold_spare = 0;
	memcpy(body, &head, sizeof(head));
	body = qc_write(&r->high, body + sizeof(head));
	if (has_tc)
		body = tc_write(&r->tc, body);
	if (has_link) {
		memcpy(body, &justified->parent, sizeof(justified->parent));
		body += sizeof(justified->parent);
	}
	if (count > 0 && has_lanes(r))
		lanes_write(&r->lanes, false, body);
	else if (count > 0)
		requests_write(&r->requests, body, count);
	if (!has_lanes(r))
		outlines_send(&r->me, draft.body_size - batch_size, out);
	out->urgent = true;
	r->proposed = r->view;
	r->proposed_ns = r->me.now_ns;
	r->figures.proposals++;
	r->figures.empty_blocks += count == 0;
	struct pool *pool = &r->requests.pool;
	if (count > 0 && !has_lanes(r) && pool->unordered > 0 &&
	    !is_known_to_all(r, pool_request(pool, pool->last - 1))) {
		share_rest(r, batch_size, out);
		surplus_plan(r, batch_size);
	}
}

/* ---- proposals ------------------------------------------------------------------------------ */

static void
proposal_send(const struct chain *r, const struct block *b, replica_set to, struct outbox *out)
{
	struct draft draft = {
	    .type = CHAIN_PROPOSAL,
	    .body_size = b->body_size,
	    .view = b->view,
	    .seq = b->height,
	    .body = tree_body(&r->tree, b),
	};
	member_send(&r->me, to, &draft, out);
	if (!has_lanes(r))
		outlines_send(&r->me, b->batch_at, out);
}

void
propose_again(struct chain *r, struct outbox *out)
{
	const struct block *b = tree_find(&r->tree, r->candidate32);
	if (b == NULL || r->proposed != r->view || r->candidate != r->view ||
	    r->given_up >= r->view)
		return;
	proposal_send(r, b, member_others(&r->me), out);
	r->figures.resent++;
}

/*
 * A QC that may become the highest one is proven even if its block is certified: chain_admits() may
 * go back to an old one, and as far as the lock.
 */
void
claims_add_qc(const struct chain *r, const struct qc *qc, uint64_t view, struct claims *claims)
{
	bool known = chain_knows(r, &qc->head) && !qc_needs_branch(r, &qc->head, view) &&
		     qc->head.view <= r->locked.view;
	if (!known && !qc_is_genesis(&qc->head) && !justify_is_kept(r, qc))
		vote_claim_qc(r, qc, claims);
}

/* One that is no higher than what is known leads nowhere: it is not looked at. */
void
claims_add_tc(const struct chain *r, const struct tc *tc, struct claims *claims)
{
	if (tc->head.view > r->tc.head.view)
		tc_claim(&r->me, tc, claims);
}

bool
justify_is_kept(const struct chain *r, const struct qc *qc)
{
	if (!RULE(CHAIN_VIEW_UNSIGNED) && chain_knows(r, &qc->head))
		return true;
	return qc_equal(&r->high.head, &qc->head) && r->high.head.signers == qc->head.signers &&
	       memcmp(r->high.signatures64, qc->signatures,
		   signers_size(qc->head.signers, SIGNATURE_SIZE)) == 0;
}

/* It is made of TIMEOUTs that came here, too, or is the very one that is kept. */
static bool
tc_is_kept(const struct chain *r, const struct tc *tc)
{
	const struct tc_entry *entry = (const void *)tc->entries;
	uint32_t size = signers_size(tc->head.signers, sizeof(*entry));
	if (r->tc.head.view == tc->head.view && r->tc.head.signers == tc->head.signers &&
	    memcmp(r->tc.entries, entry, size) == 0)
		return true;
	for (replica_set rest = tc_signers(&r->me, tc); rest != 0; rest &= rest - 1, entry++) {
		const struct timeout *known = &r->timeouts[set_first(rest)];
		if (!known->present || memcmp(&known->entry, entry, sizeof(*entry)) != 0)
			return false;
	}
	return true;
}

/*
 * Whoever votes for a block vouches for the very bytes of its certificates: those who
 * fetch it later do not prove them (sync_screen_block). So it is not enough that what
 * they say is known.
 */
static void
claims_add_certificates(const struct chain *r, const struct proposal *p, struct claims *claims)
{
	if (!justify_is_kept(r, &p->justify))
		vote_claim_qc(r, &p->justify, claims);
	if (p->head.has_tc && !tc_is_kept(r, &p->tc))
		tc_claim(&r->me, &p->tc, claims);
}

bool
propose_payload_fits(const struct chain *r, const struct proposal *p, struct claims *claims)
{
	if (has_lanes(r))
		return lanes_cut_fits(&r->lanes, (struct lanes_cut){p->batch, p->batch_size});
	return requests_screen_batch(&r->requests, p->batch, p->batch_size, claims) == VERDICT_STEP;
}

/*
 * Only a view's leader may propose. What certificates must prove comes
 * last, so that the requests' claims have known places.
 */
enum verdict
propose_screen(const struct chain *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct proposal p;
	if (!member_proof_fits(&r->me, h) || h->sender != leader_of(r, h->view) ||
	    h->view + CHAIN_VIEWS_KEPT < r->view || tree_find(&r->tree, h->digest) != NULL)
		return VERDICT_DROP;
	if (!block_read(&r->me, m, &p))
		return VERDICT_DROP;
	if (!m->own)
		claims_add_message(claims, m, h->sender, r->me.config.self);
	if (!propose_payload_fits(r, &p, m->own ? NULL : claims))
		return VERDICT_DROP;
	if (!m->own && !has_lanes(r))
		outlines_screen(&r->me, m, m->body_size - p.batch_size, claims);
	if (!m->own && !spare_may_wait(r, h->view, &p))
		claims_add_certificates(r, &p, claims);
	return VERDICT_STEP;
}

/* The first proposal of a view counts; a second one is proof that its leader lies. */
static bool
is_first(struct chain *r, const struct message_header *h, const struct proposal *p)
{
	struct first *first = &r->firsts[h->view % CHAIN_FIRSTS];
	if (first->view == h->view) {
		bool same = digest_equal(first->digest32, h->digest);
		r->figures.conflicts += !same;
		return same || !RULE(CHAIN_VOTE_AGAIN);
	}
	if (first->view > h->view)
		return false;
	first->view = h->view;
	first->batch_size = p->batch_size;
	memcpy(first->digest32, h->digest, sizeof(first->digest32));
	return true;
}

/* Every request is authentic to this replica, and no client is in it twice. */
static bool
batch_is_vouched(
    struct chain *r, const struct event *event, const struct proposal *p, struct outbox *out)
{
	const struct message *m = event->message;
	if (m->own)
		return true;
	if (has_lanes(r))
		return lanes_cut_is_timely(&r->lanes, (struct lanes_cut){p->batch, p->batch_size},
		    r->backoff.doublings, out);
	struct request_batch batch = {
	    .data = p->batch,
	    .size = p->batch_size,
	    .holds = event->holds + member_claims_count(m),
	    .backoff = r->backoff.doublings,
	};
	bool holds = requests_hold(&r->requests, &batch, out);
	if (!holds)
		complain_of_batch(r, p->batch, p->batch_size);
	return holds && requests_are_simple(&r->requests, p->batch, p->batch_size);
}

static struct block *
block_keep(struct chain *r, const struct event *event, const struct proposal *p, struct outbox *out)
{
	struct block *b = chain_add(r, event->message, p, out);
	if (b == NULL)
		return NULL;
	b->arrived_ns = r->me.now_ns;
	b->vouched = batch_is_vouched(r, event, p, out);
	r->figures.refused += !b->vouched;
	/* After a retreat it may be an ancestor of the tip, though no QC names it. */
	if (!r->whole && b->view < r->tip_view)
		chain_remark(r);
	return b;
}

void
propose_accepted(struct chain *r, struct block *b, struct outbox *out)
{
	check(!b->unproven);
	chain_remember_block(r, b, out);
	if (b->view > r->tip_view) {
		const struct qc_head end = block_name(b);
		chain_follow(r, &end);
	}
	if (b->view == r->view) {
		r->candidate = b->view;
		memcpy(r->candidate32, b->digest32, sizeof(r->candidate32));
	}
	/* Its votes, or its children, were here before it. */
	if (chain_names(r, b))
		chain_on_fetched(r, b, out);
	/* A late block must not take the leader off the branch that it has to extend. */
	else if (b->view < r->view)
		chain_prepare(r);
}

/*
 * onReceiveProposal: the certificates first, for they hold whatever the block is
 * worth; then the block finds its place, and perhaps this replica's vote.
 */
void
propose_on_message(struct chain *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct proposal p;
	if (!block_read(&r->me, m, &p))
		return;
	r->peers[m->header->sender].heard_tick = r->tick;
	bool unproven = RULE(CHAIN_SPARE_TRUSTED) && spare_left_unproven(r, event, &p);
	if (!unproven && !chain_admits(r, &p.justify, p.head.has_tc ? p.head.view : 0, out))
		return;
	if (p.head.has_tc)
		pacemaker_on_tc(r, &p.tc, out);
	if (!unproven)
		chain_on_qc(r, &p.justify, out);
	if (tree_find(&r->tree, m->header->digest) != NULL || !is_first(r, m->header, &p) ||
	    p.justify.head.height < r->committed || p.head.height > height_max(r))
		return;
	if (p.batch_size > 0 && !view_takes_requests(r, p.head.view))
		return;
	struct block *b = block_keep(r, event, &p, out);
	if (b == NULL)
		return;
	/* Its votes, or its children, were here before it: then it is proven all the same. */
	if (unproven && !chain_names(r, b)) {
		spare_wait(r, b);
		chain_remember_block(r, b, out);
	} else {
		propose_accepted(r, b, out);
		vote_try(r, out);
	}
	/* Others see no more work: if some waits here, it has to be told. */
	if (r->filled == 0 && r->requests.pool.unordered > 0)
		propose_relay(r, out);
}
