/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's machine: memory, tables and figures. See replica.h. One core. */
#include "protocols/mysticeti/replica.h"

#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"

enum { RECORD_SPACE = 4096 + 512 }; /* a restated block may take a disk write of its own */

static uint32_t
head_size(const struct protocol_config *config)
{
	return mysticeti_batch_at(config->replicas_count) + SIGNATURE_SIZE;
}

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	return 2 + 2 * intake_requests_max(config);
}

static uint64_t
restated_size(const struct protocol_config *config)
{
	struct dag_shape shape = dag_shape(config);
	return (uint64_t)shape.full * config->batch_size_max +
	       (uint64_t)(shape.full + shape.light) * (head_size(config) + RECORD_SPACE);
}

static size_t
layout(struct mysticeti *r, const struct protocol_config *config)
{
	struct dag_shape shape = dag_shape(config);
	size_t n = config->replicas_count;
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(config), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, dag_size(config), dag_init, &r->dag, &r->me);
	ARENA_ARRAY(&a, r->intake.carriers, config->slots_count);
	ARENA_ARRAY(&a, r->peers, n);
	ARENA_ARRAY(&a, r->repair.asks, MYSTICETI_ASKS_PER_REPLICA * n);
	ARENA_BYTES(&a, r->order.blocks, sizeof(void *) * (shape.full + shape.light));
	ARENA_BYTES(&a, r->order.retimed, config->batch_size_max);
	ARENA_BYTES(&a, r->own.draft, head_size(config) + config->batch_size_max);
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static struct reach
reach_of(const void *self)
{
	const struct mysticeti *r = self;
	return (struct reach){.executed = r->order.executed, .committed = r->order.delivered};
}

static void
init(void *self, const struct protocol_config *config)
{
	struct mysticeti *r = self;
	check(config->instances_count == 1 || !config->durable);
	check(config->request_proof == PROOF_SIGNATURE || config->request_proof == PROOF_NONE);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, MYSTICETI_ANSWERS);
	r->intake = (struct intake){.requests = &r->requests,
	    .owner = r,
	    .is_under_way = mysticeti_is_under_way,
	    .receipt_type = MYSTICETI_RECEIPT};
	layout(r, config);
	checkpoints_init(&r->checkpoints, &r->me, r,
	    (struct checkpoints_hooks){reach_of, mysticeti_on_stable, NULL});
	r->checkpoints.fetches_stable = config->faults > 1 && RULE(MYSTICETI_FETCHES_UNSTABLE);
	r->requests.logged_count_max = intake_requests_max(config);
	r->restart.recovering = config->restarted && RULE(MYSTICETI_SIGNS_AGAIN);
}

static bool
block_screen(const struct mysticeti *r, const struct message *m, struct claims *claims)
{
	struct dag_ref ref = dag_ref_of(m->header);
	if (!dag_is_well_formed(&r->dag, m))
		return false;
	return m->own || (!dag_is_obsolete(&r->dag, ref) && dag_find(&r->dag, ref) == NULL &&
			     intake_screen(&r->requests, m, mysticeti_batch_at(r->dag.n), claims));
}

/* Each part of a tick may need the step's one large buffer. */
static void
tick(struct mysticeti *r, struct outbox *out)
{
	void (*const parts[])(struct mysticeti *, struct outbox *) = {
	    mysticeti_propose_tick, mysticeti_intake_tick, mysticeti_tick};
	parts[r->repair.part](r, out);
	r->repair.part = (r->repair.part + 1) % (sizeof(parts) / sizeof(parts[0]));
}

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), mysticeti_on_request(r, m, out), IGNORED) \
	ROW(BFT_CHECKPOINT, NULL, FROM_ANYONE, BODY_ANY, \
	    checkpoints_screen(&r->checkpoints, m, claims), \
	    checkpoints_on_message(&r->checkpoints, m, out), \
	    checkpoints_replay(&r->checkpoints, h, out)) \
	ROW(MYSTICETI_BLOCK, "BLOCK", FROM_SIGNER, BODY_ANY, block_screen(r, m, claims), \
	    m->own ? mysticeti_on_signed(r, m, out) : mysticeti_on_block(r, m, out), \
	    mysticeti_replay_block(r, m)) \
	ROW(MYSTICETI_FETCH, "FETCH", FROM_PEER, sizeof(struct mysticeti_fetch), true, \
	    mysticeti_on_fetch(r, m, out), IGNORED) \
	ROW(MYSTICETI_STATUS, "STATUS", FROM_PEER, sizeof(struct mysticeti_status), true, \
	    mysticeti_on_status(r, m, out), mysticeti_replay_status(r, m, out)) \
	ROW(MYSTICETI_FLOOR, "FLOOR", FROM_PEER, 0, r->restart.recovering, \
	    mysticeti_on_floor(r, h), IGNORED) \
	ROW(MYSTICETI_HAVE, "HAVE", FROM_PEER, BODY_ANY, m->body_size == 32U * r->dag.n, \
	    mysticeti_on_have(r, m), IGNORED) \
	ROW(MYSTICETI_VOTE, "VOTE", FROM_PEER, sizeof(struct mysticeti_vote), true, \
	    mysticeti_on_vote(r, m, out), mysticeti_replay_vote(r, m)) \
	ROW(MYSTICETI_TIMEOUT, "TIMEOUT", FROM_PEER, 0, true, \
	    mysticeti_on_timeout(r, h), mysticeti_replay_timeout(r, h)) \
	ROW(MYSTICETI_SYNCED, "SYNCED", FROM_SELF, 0, true, \
	    mysticeti_on_synced(r, h), IGNORED) \
	ROW(MYSTICETI_RECEIPT, "RECEIPT", FROM_NOBODY, 0, false, IGNORED, IGNORED)

#define TIMERS(ROW) \
	ROW(r->repair.tick_ns, tick(r, out)) \
	ROW(r->order.deferred_ns != 0 ? r->order.deferred_ns : TIME_NEVER, \
	    r->order.deferred_ns = 0) \
	/* Every step advances. */ \
	ROW(WHEN(mysticeti_can_advance(r)), IGNORED) \
	/* Readiness is journaled before the block that abstains. */ \
	ROW(timeouts_deadline(&r->timeouts), mysticeti_timeouts_on_timer(r, out)) \
	ROW(mysticeti_propose_deadline(r), mysticeti_propose(r, out)) \
	ROW(r->repair.owed != 0 ? 0 : r->repair.sweep_ns, mysticeti_sweep(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out))
/* clang-format on */

DISPATCH_MESSAGES(struct mysticeti, MESSAGES, mysticeti_type_name);
DISPATCH_TIMERS(struct mysticeti, TIMERS);

/*
 * A commit takes several positions at once, so an instance that follows a sibling overshoots it. If
 * the sibling followed in turn, rounds would never stop. So empty blocks are fillers, and siblings
 * are called only when those are in the way of work.
 */
static void
siblings_meet(struct mysticeti *r, uint64_t frontier, struct outbox *out)
{
	r->own.outdated |= frontier != r->order.frontier;
	r->order.frontier = frontier;
	/* A recovery may need the checkpoint at a filler that is delivered, but not executed. */
	uint64_t done = r->restart.recovering ? r->order.executed : r->order.delivered;
	if (r->order.end <= max_u64(done, r->order.awaited) || !RULE(MYSTICETI_SIBLINGS_UNCALLED))
		return;
	if (r->order.batch_last <= r->order.delivered && r->requests.pool.count == 0 &&
	    !r->restart.recovering && !mysticeti_has_work(r))
		return;
	r->order.awaited = r->order.end;
	*outbox_deliver(out) = (struct delivery){.kind = DELIVERY_FRONTIER, .seq = r->order.end};
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct mysticeti *r = self;
	member_on_event(&r->me, event);
	if (!r->begun && (event->type == EVENT_MESSAGE || event->type == EVENT_TIMEOUT)) {
		r->begun = true;
		r->own.outdated = true;
		r->restart.nonce = (r->me.now_ns ^ r->me.config.nonce) | 1;
		/* A STATUS ends a VOTE whose block was lost, which must not apply to a later copy.
		 */
		r->restart.due = r->restart.recovering || r->restart.vote_round != 0;
		mysticeti_keep(r, out);
	}
	DISPATCH_EVENT(r, event, out, mysticeti_on_executed, mysticeti_on_state);
	mysticeti_advance(r, out);
	if (!r->begun)
		return;
	if (r->me.config.instances_count > 1)
		siblings_meet(r, event->frontier, out);
	if (r->restart.recovering)
		mysticeti_recover(r, out);
	mysticeti_plan(r);
	mysticeti_keep(r, out);
}

static void
audit(const void *self)
{
	const struct mysticeti *r = self;
	check(r->order.base <= r->order.executed);
	check(r->order.executed <= r->order.delivered);
	check(r->order.start <= r->order.delivered);
	check(committed_round(r) <= r->dag.top);
	for (uint16_t author = 0; author < r->dag.n; author++)
		check(r->dag.authors[author].obsolete <= settled_round(r, author));
	dag_audit(&r->dag);
	requests_audit(&r->requests);
	checkpoints_audit(&r->checkpoints);
}

DISPATCH_GETTER(struct mysticeti, uint64_t, view, PEEK(dag.top));
DISPATCH_GETTER(struct mysticeti, uint64_t, log_view, committed_round(r));
DISPATCH_GETTER(struct mysticeti, bool, recovering, r->restart.recovering);
DISPATCH_GETTER(struct mysticeti, enum machine_lack, lacks,
    r->dag.stuck > MYSTICETI_TICKS ? LACKS_LEADER : LACKS_NOTHING);

DISPATCH_FIGURES(struct mysticeti, figures, GAUGE("view", dag.top), GAUGE("committed", order.end),
    GAUGE("stable", checkpoints.stable), GAUGE("executed_seq", order.executed),
    GAUGE("blocks_held", dag.held), COUNTER("proposals", figures.proposals),
    COUNTER("requests_proposed", requests.batched), COUNTER("leaders_direct", figures.direct),
    COUNTER("leaders_indirect", figures.indirect), COUNTER("leaders_skipped", figures.skipped),
    COUNTER("leaders_late", figures.late), COUNTER("timeouts", figures.timeouts),
    COUNTER("blocks_asked", figures.fetches), COUNTER("blocks_served", figures.served),
    COUNTER("blocks_lost", dag.evicted), COUNTER("blocks_contested", figures.contested),
    COUNTER("refused", dag.refused), COUNTER("batches_void", figures.voided),
    COUNTER("transfers", checkpoints.transfers), COUNTER("pool_full", requests.pool_full),
    {"violations", PEEK(dag.twins) + PEEK(checkpoints.conflicts), true});

const struct machine mysticeti_replica = {
    .sends_per_step = CHECKPOINTS_KEPT + 4,
    .large_per_step = 1,
    .deliveries_per_step = MYSTICETI_DELIVERIES + CHECKPOINTS_KEPT + 3,
    .keeps_per_step = CHECKPOINTS_KEPT + 4,
    .restated_size = restated_size,
    .claims_per_message = claims_per_message,
    .proposal_head_size = head_size,
    .size = size,
    .init = init,
    .retime = member_retime,
    .screen = dispatch_screen,
    .step = step,
    .deadline = dispatch_deadline,
    .audit = audit,
    .view = view,
    .lacks = lacks,
    .recovering = recovering,
    .figures = figures,
    .restate = mysticeti_restate,
    .log_view = log_view,
};
