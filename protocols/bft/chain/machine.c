/* SPDX-License-Identifier: Apache-2.0 */
/* See machine.h. */
#include "protocols/bft/chain/machine.h"

#include "protocols/common/arena.h"

/* Heights in which a chain can wait for three good views in a row: so many empty blocks. */
enum { RESERVE_MIN = 64, RESERVE_PER_REPLICA = 4 };
static_assert(RESERVE_MIN >= 4 * CHAIN_EMPTY_MAX, "see chain_takes()");

/* ---- memory ---------------------------------------------------------------------------- */

static uint32_t
quorum_of(const struct protocol_config *config)
{
	return quorum_size(config->replicas_count, config->faults);
}

uint32_t
chain_reserve(const struct protocol_config *config)
{
	return RESERVE_MIN + RESERVE_PER_REPLICA * (uint32_t)config->replicas_count;
}

/*
 * An interval behind the stable checkpoint, two that may be filled, and one for
 * blocks that others have already and for forks; empty blocks above, and two fillers per branch.
 */
static struct tree_places
places_of(const struct protocol_config *config)
{
	return (struct tree_places){.full = 4 * config->checkpoint_interval,
	    .light = chain_reserve(config) + 2 * CHAIN_BRANCHES};
}

uint64_t
chain_restated_size(const struct protocol_config *config)
{
	struct tree_places places = places_of(config);
	return config->lanes ? lanes_restated_size(config, places.full + places.light) : 0;
}

/* The requests; a CERTIFICATE's three certificates are more than any other message has. */
uint32_t
chain_claims_per_message(const struct protocol_config *config)
{
	uint32_t requests = config->lanes ? intake_requests_max(config) : config->batch_count_max;
	return 2 + 2 * requests + 3 * quorum_of(config);
}

uint32_t
chain_proposal_head_size(const struct protocol_config *config)
{
	return block_head_size_max(quorum_of(config)) +
	       2 * signers_tail_max(config->replicas_count) +
	       (config->lanes ? lanes_head_size(config) : 0);
}

/* A TIMEOUT or a CERTIFICATE, with the larger head and the larger proof of both. */
uint32_t
chain_message_size_max(const struct protocol_config *config)
{
	uint32_t certificates = 2 * qc_signatures_size(quorum_of(config)) +
				tc_size(quorum_of(config)) +
				3 * signers_tail_max(config->replicas_count);
	uint32_t vector = proof_size(PROOF_VECTOR, config->replicas_count);
	static_assert(sizeof(struct timeout_head) >= sizeof(struct certificate_head), "larger");
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct timeout_head)) +
	       certificates + (vector > SIGNATURE_SIZE ? vector : SIGNATURE_SIZE);
}

static size_t
layout(struct chain *r, const struct protocol_config *config, const struct chain_rules *rules)
{
	struct tree_places places = places_of(config);
	struct arena a = arena_begin(r, rules->size);
	ARENA_PART(&a, requests_size(config), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, read_queue_size(config), read_queue_init, &r->reads, &r->me);
	ARENA_ARRAY(&a, r->heights, places.full + places.light);
	ARENA_PART(&a, tree_size(config, &places), tree_init, &r->tree, config, &places);
	if (rules->final_type != 0)
		ARENA_ARRAY(
		    &a, r->finality.tallies, (size_t)CHAIN_FINAL_VIEWS * config->replicas_count);
	if (config->lanes)
		ARENA_PART(&a, lanes_size(config), lanes_init, &r->lanes,
		    &(struct lanes_owner){&r->requests, &r->checkpoints, CHAIN_LANES});
	return a.size;
}

size_t
chain_size(const struct protocol_config *config, const struct chain_rules *rules)
{
	return layout(NULL, config, rules);
}

static struct reach
reach_of(const void *self)
{
	const struct chain *r = self;
	if (has_lanes(r))
		return lanes_reach(&r->lanes);
	return (struct reach){.executed = r->executed, .committed = r->committed};
}

static void
on_stable(void *self, uint64_t before, struct outbox *out)
{
	(void)before;
	(void)out;
	apply_prune(self);
}

void
chain_init(struct chain *r, const struct protocol_config *config, const struct chain_rules *rules)
{
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->view_timeout_ns >= 1000 * CHAIN_TICKS_PER_TIMEOUT);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	heartbeat_init(&r->heartbeat, &r->me, CHAIN_HEARTBEAT);
	r->heartbeat.view = &r->view;
	check(rules->size >= sizeof(*r) && rules->vote != NULL);
	/* For votes to all with on_certified(), set votes_to_all instead of final_type. */
	check(
	    (rules->final_type != 0 && rules->final_quorum != 0) != (rules->on_certified != NULL));
	r->rules = rules;
	if (rules->certificate != 0)
		r->me.signers =
		    quorum_of_kind(rules->certificate, config->replicas_count, config->faults);
	check(r->me.signers <= r->me.quorum); /* messages are sized for that */
	if (has_final_votes(r)) {
		/* A new tenure skips views that have no TC, which only a lock makes safe. */
		check(!config->stable_leader);
		r->me.quorum = max_u32(r->me.quorum,
		    quorum_of_kind(rules->final_quorum, config->replicas_count, config->faults));
	}
	layout(r, config, rules);
	checkpoints_init(
	    &r->checkpoints, &r->me, r, (struct checkpoints_hooks){reach_of, on_stable, NULL});
	watch_init(&r->watch, &r->requests, &r->signing, &r->heartbeat,
	    (struct watch_pipeline){CHAIN_REQUEST_TRIPS, CHAIN_REQUEST_TRIPS});
	r->interval = config->checkpoint_interval;
	r->reserve = chain_reserve(config);
	r->tick_ns = config->view_timeout_ns / CHAIN_TICKS_PER_TIMEOUT;
	r->silent = config->restarted && RULE(CHAIN_AMNESIA);
	r->view = 1;
	r->whole = true;
	r->root_known = true; /* the genesis block, whose digest is zero */
}

void
chain_retime(void *self, const struct timing *timing)
{
	struct chain *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / CHAIN_TICKS_PER_TIMEOUT;
}

/* ---- events -------------------------------------------------------------------------------- */

/* The nonce only has to differ from earlier ones. No life begins while the journal is read. */
void
chain_begin(struct chain *r, struct outbox *out)
{
	if (r->me.config.durable && r->me.now_ns == 0)
		return;
	if (has_lanes(r))
		lanes_begin(&r->lanes);
	if (r->resumed)
		chain_remember_resume(r, out);
	r->nonce = (r->me.now_ns ^ r->me.config.nonce) | 1;
	r->timer_ns = r->me.now_ns;
	r->tenure_ns = r->me.now_ns;
	r->tick_at_ns = r->me.now_ns + (r->silent ? 0 : r->tick_ns);
}

void
chain_on_state(struct chain *r, const struct moved *moved, struct outbox *out)
{
	r->resumed |= r->nonce == 0; /* from a snapshot */
	apply_on_state(r, moved, out);
}

void
chain_step_end(struct chain *r, struct outbox *out)
{
	apply_deliver(r, out);
	pacemaker_watch(r);
	if (__builtin_expect(r->me.config.stable_leader, 0))
		watch_on_step(
		    &r->watch, !leads(r, r->view), r->working && r->executed >= r->committed);
	if (__builtin_expect(r->me.config.durable, 0))
		chain_remember_step(r, out);
}

/* ---- audit, figures ------------------------------------------------------------------------- */

static void
audit_chain(const struct chain *r)
{
	uint8_t parent32[32];
	bool known = false;
	for (uint64_t h = r->executed + 1; h <= r->committed && !r->checkpoints.moving; h++) {
		const struct block *b = chain_at(r, h);
		check(b != NULL);
		if (known)
			check(digest_equal(b->parent.digest32, parent32));
		memcpy(parent32, b->digest32, sizeof(parent32));
		known = true;
	}
	if (known && r->root_known)
		check(digest_equal(parent32, r->root32));
}

void
chain_audit(const void *self)
{
	const struct chain *r = self;
	check(stable_height(r) <= r->executed || r->checkpoints.moving);
	check(r->executed <= r->delivered);
	check(r->delivered <= r->committed);
	check(r->delivered - r->executed <= r->me.window_peak || r->checkpoints.moving ||
	      has_lanes(r));
	check(r->locked.view <= r->high.head.view);
	check(r->view > r->high.head.view && r->view > r->tc.head.view);
	struct tc tc = {.head = r->tc.head, .entries = (const uint8_t *)r->tc.entries};
	check(tc_is_shown(&tc, &r->high.head));
	check(r->candidate <= r->view && r->proposed <= r->view && r->given_up <= r->view);
	/* One that recovered votes in no view that its former life can have reached. */
	check(r->voted <= r->view || r->voted == r->floor);
	if (r->proposed != 0)
		check(leads(r, r->proposed));
	for (uint32_t i = 0; i < r->tree.places_count; i++) {
		const struct block *b = &r->tree.blocks[i];
		if (b->used && b->certified)
			check(b->view <= r->high.head.view && !b->unproven);
		if (b->used && b->committed)
			check(b->certified && b->height <= r->committed);
	}
	if (has_lanes(r))
		lanes_audit(&r->lanes);
	audit_chain(r);
	tree_audit(&r->tree);
	requests_audit(&r->requests);
	checkpoints_audit(&r->checkpoints);
}

void
chain_step_down(void *self, uint16_t successor)
{
	struct chain *r = self;
	if (!r->silent && (!r->me.config.stable_leader || leads(r, r->view)))
		resignation_begin(&r->heartbeat.resignation, &r->me, turn_of(r), successor);
}

enum machine_lack
chain_lacks_leader(const void *self)
{
	const struct chain *r = self;
	return r->working && r->failures > 0 ? LACKS_LEADER : LACKS_NOTHING;
}

bool
chain_is_recovering(const void *self)
{
	return ((const struct chain *)self)->silent;
}

uint64_t
chain_turn(const void *self)
{
	return turn_of(self);
}

DISPATCH_FIGURES(struct chain, figures, GAUGE("view", view), GAUGE("high_qc_view", high.head.view),
    GAUGE("locked_view", locked.view), GAUGE("committed", committed),
    GAUGE("stable", checkpoints.stable),
    {"executed_seq", has_lanes(r) ? PEEK(lanes.executed.seq) : PEEK(executed), false},
    {"proposals", has_lanes(r) ? PEEK(lanes.figures.batches) : PEEK(figures.proposals), true},
    COUNTER("requests_proposed", requests.batched), COUNTER("empty_blocks", figures.empty_blocks),
    COUNTER("qcs", figures.qcs), COUNTER("votes_late", figures.votes_late),
    COUNTER("timeouts", figures.timeouts), COUNTER("tcs", figures.tcs),
    COUNTER("forks_abandoned", figures.forks_abandoned),
    COUNTER("blocks_fetched", figures.blocks_fetched),
    COUNTER("blocks_served", figures.blocks_served), COUNTER("blocks_lost", figures.blocks_lost),
    COUNTER("resent", figures.resent), COUNTER("relayed", figures.relayed),
    COUNTER("transfers", checkpoints.transfers),
    {"violations", PEEK(figures.conflicts) + PEEK(checkpoints.conflicts), true},
    COUNTER("spared", figures.spared), COUNTER("refused", figures.refused),
    COUNTER("macs_failed", requests.macs_failed), COUNTER("pool_full", requests.pool_full),
    COUNTER("safety_faults", figures.safety_faults),
    GAUGE("propose_to_commit_ns", figures.propose_to_commit_ns));

void
chain_figures(const void *self, struct figures *list)
{
	const struct chain *r = self;
	figures(self, list);
	if (has_lanes(r))
		lanes_figures(&r->lanes, list);
}
