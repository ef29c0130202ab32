/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's machine: memory, events, timers, invariants. See replica.h. One core. */
#include "protocols/minbft/replica.h"

#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"

/* ---- memory ------------------------------------------------------------------------- */

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	uint32_t stable = 3u + config->replicas_count;
	uint32_t log = MINBFT_LOG_MAX;
	uint32_t batch = 3 + 2 * config->batch_count_max;
	stable = stable > log ? stable : log;
	return stable > batch ? stable : batch;
}

static uint32_t
proposal_head_size(const struct protocol_config *config)
{
	return (
	    uint32_t)(sizeof(struct prepare_head) + config->replicas_count * sizeof(struct track));
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	uint32_t stable = minbft_checkpoint_size_max(config);
	uint32_t repair = minbft_repair_size_max(config);
	return stable > repair ? stable : repair;
}

static uint32_t
body_size_max(const struct protocol_config *config)
{
	return (uint32_t)bft_rounded(config->batch_size_max + proposal_head_size(config));
}

static size_t
layout(struct minbft *r, const struct protocol_config *c)
{
	size_t slots = 3ull * c->checkpoint_interval;
	size_t covered = sizeof(struct covered) + c->replicas_count * sizeof(struct track);
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(c), requests_init, &r->requests, &r->me);
	ARENA_ARRAY(&a, r->slots, slots);
	for (uint32_t i = 0; i < c->replicas_count; i++)
		ARENA_ARRAY(&a, r->streams[i].ring, minbft_budget_size(c));
	for (uint32_t i = 0; i < MINBFT_VOTES_KEPT; i++)
		ARENA_BYTES(&a, r->own[i].covered, covered);
	for (uint32_t i = 0; i < c->replicas_count; i++)
		ARENA_BYTES(&a, r->peers[i].offer, minbft_checkpoint_size_max(c));
	ARENA_BYTES(&a, r->stable.covered, covered);
	ARENA_BYTES(&a, r->taken.covered, covered);
	ARENA_ARRAY(&a, r->stable.signatures, c->replicas_count);
	ARENA_BYTES(&a, r->bodies, slots * MINBFT_BANKS * body_size_max(c));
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
	const struct minbft *r = self;
	return (struct reach){.executed = r->executed, .committed = r->committed};
}

static void
init(void *self, const struct protocol_config *config)
{
	struct minbft *r = self;
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->replicas_count == 2 * config->faults + 1 && config->instances_count == 1);
	check(config->view_timeout_ns >= 1000ull * MINBFT_TICKS_PER_TIMEOUT);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	r->me.quorum = config->faults + (RULE(MINBFT_QUORUM_SHORT) ? 1u : 0u);
	r->interval = config->checkpoint_interval;
	r->slots_count = 3 * r->interval;
	r->ring_size = minbft_budget_size(config);
	r->tick_ns = config->view_timeout_ns / MINBFT_TICKS_PER_TIMEOUT;
	r->silent = config->restarted && RULE(MINBFT_AMNESIA);
	r->body_size_max = body_size_max(config);
	layout(r, config);
	/* Each view has a start but those that are not known; all begin in view 0. */
	for (uint32_t i = 1; i < MINBFT_STARTS; i++)
		r->starts[i].from = UINT64_MAX;
	heartbeat_init(&r->heartbeat, &r->me, MINBFT_HEARTBEAT);
	/* A primary's disk probe waits behind about twice as many writes as in PBFT. */
	r->heartbeat.slow_limit /= 2;
	checkpoints_init(&r->checkpoints, &r->me, r, (struct checkpoints_hooks){.reach = reach_of});
}

static void
retime(void *self, const struct timing *timing)
{
	struct minbft *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / MINBFT_TICKS_PER_TIMEOUT;
}

/* ---- events --------------------------------------------------------------------------- */

/* What was read may let this replica go on: at most a few messages a step, so it looks again. */
static void
advance(struct minbft *r, struct outbox *out)
{
	r->news = false;
	minbft_stream_read(r);
	bool more = r->me.config.durable && minbft_remember_read(r, out);
	if (r->counts)
		minbft_order_count(r);
	r->news = minbft_view_follow(r, out) || minbft_order_accept(r, out) || more;
	minbft_order_deliver(r, out);
}

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), \
	    requests_take(&r->requests, m, minbft_orderer(r), out), IGNORED) \
	ROW(BFT_COMPLAINT, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen_complaint(&r->requests, m, claims), \
	    requests_on_complaint(&r->requests, m, out), IGNORED) \
	ROW(MINBFT_PREPARE, "PREPARE", FROM_ANYONE, BODY_ANY, minbft_stream_screen(r, m, claims), \
	    minbft_stream_on_message(r, event, out), IGNORED) \
	ROW(MINBFT_COMMIT, "COMMIT", FROM_ANYONE, BODY_ANY, minbft_stream_screen(r, m, claims), \
	    minbft_stream_on_message(r, event, out), IGNORED) \
	ROW(MINBFT_VIEW_CHANGE, "VIEW-CHANGE", FROM_ANYONE, BODY_ANY, \
	    minbft_stream_screen(r, m, claims), minbft_stream_on_message(r, event, out), IGNORED) \
	ROW(MINBFT_NEW_VIEW, "NEW-VIEW", FROM_ANYONE, BODY_ANY, \
	    minbft_stream_screen(r, m, claims), minbft_stream_on_message(r, event, out), IGNORED) \
	ROW(MINBFT_RESUME, "RESUME", FROM_ANYONE, BODY_ANY, minbft_stream_screen(r, m, claims), \
	    minbft_stream_on_message(r, event, out), IGNORED) \
	ROW(MINBFT_REQ_VIEW_CHANGE, "REQ-VIEW-CHANGE", FROM_ANYONE, BODY_ANY, \
	    minbft_view_screen_request(r, m, claims), minbft_view_on_request(r, m), IGNORED) \
	ROW(MINBFT_CHECKPOINT, "CHECKPOINT", FROM_ANYONE, BODY_ANY, \
	    minbft_checkpoint_screen(r, m, claims), minbft_checkpoint_on_message(r, m, out), \
	    IGNORED) \
	ROW(MINBFT_STABLE, "STABLE", FROM_ANYONE, BODY_ANY, \
	    minbft_checkpoint_screen_stable(r, m, claims), \
	    minbft_checkpoint_on_stable(r, m, out), minbft_checkpoint_on_stable(r, m, out)) \
	ROW(MINBFT_OFFER, "OFFER", FROM_ANYONE, BODY_ANY, \
	    minbft_checkpoint_screen_offer(r, m, claims), minbft_checkpoint_on_offer(r, m, out), \
	    IGNORED) \
	ROW(MINBFT_STATUS, "STATUS", FROM_PEER, \
	    minbft_status_size(r->me.config.replicas_count), true, \
	    minbft_repair_on_status(r, m), minbft_remember_on_stand(r, m)) \
	ROW(MINBFT_LOG, "LOG", FROM_ANYONE, BODY_ANY, minbft_stream_screen_log(r, m, claims), \
	    minbft_stream_on_log(r, m), minbft_stream_on_log(r, m)) \
	ROW(MINBFT_FETCH, "FETCH", FROM_PEER, 0, true, minbft_repair_on_fetch(r, m, out), \
	    IGNORED) \
	ROW(MINBFT_BODY, "BODY", FROM_ANYONE, BODY_ANY, minbft_repair_screen_body(r, m, claims), \
	    minbft_repair_on_body(r, event, out), minbft_log_restore(r, m)) \
	ROW(MINBFT_SYNCED, "SYNCED", FROM_SELF, 0, true, minbft_remember_on_synced(r, h), \
	    IGNORED) \
	ROW(MINBFT_HEARTBEAT, "HEARTBEAT", FROM_ANYONE, BODY_ANY, \
	    heartbeat_screen(&r->heartbeat, m, claims), \
	    HEARTBEAT_TAKE(r->said.change), IGNORED)

#define TIMERS(ROW) \
	ROW(resignation_deadline(&r->heartbeat.resignation), \
	    heartbeat_resign(&r->heartbeat, r->said.change, out)) \
	ROW(WHEN(r->repeats > 0), minbft_checkpoint_repeat(r, out)) \
	ROW(WHEN(r->news), advance(r, out)) \
	ROW(WHEN(minbft_order_ready(r)), minbft_order_deliver(r, out)) \
	ROW(WHEN(r->stuck), minbft_repair_missing(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out)) \
	ROW(WHEN(r->status), minbft_repair_status(r, out)) \
	ROW(WHEN(r->answers != 0), minbft_repair_answer(r, out)) \
	ROW(minbft_order_deadline(r), minbft_order_propose(r, out)) \
	ROW(minbft_view_deadline(r), minbft_view_on_timer(r, out)) \
	ROW(r->tick_at_ns, minbft_repair_tick(r, out))
/* clang-format on */

DISPATCH_MESSAGES(struct minbft, MESSAGES, minbft_type_name);
DISPATCH_TIMERS(struct minbft, TIMERS);

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct minbft *r = self;
	member_on_event(&r->me, event);
	/* Without a journal nothing happens at time 0 but what is live. */
	r->remembering = r->me.config.durable && event->now_ns == 0 &&
			 event->type != EVENT_MESSAGE && event->type != EVENT_TIMEOUT;
	if (__builtin_expect(r->tick_at_ns == 0, 0) && !r->remembering) {
		r->progress_ns = event->now_ns;
		r->left_ns = r->strained_ns = event->now_ns;
		r->tick_at_ns = event->now_ns + r->tick_ns;
		if (r->me.config.durable)
			minbft_remember_begin(r, out);
		if (r->silent)
			outbox_note(out,
			    "has lost its counter's memory: it follows, and does not vote", 0, 0,
			    0);
	}
	DISPATCH_EVENT(r, event, out, minbft_order_on_executed, minbft_order_on_state);
	if (event->type == EVENT_REMEMBERED)
		minbft_remember_advance(r, out);
	/* Execution can make a checkpoint stable after the journal's last record. */
	if (r->remembering && r->streams[r->me.config.self].at.counter > r->said.counter)
		r->synced = r->said = r->streams[r->me.config.self].at;
}

/* ---- for others ------------------------------------------------------------------------- */

static void
audit(const void *self)
{
	const struct minbft *r = self;
	check(r->executed <= r->delivered && r->delivered <= r->committed);
	check(r->delivered - r->executed <= r->me.window_peak || r->checkpoints.moving);
	check(r->said.view <= r->said.change);
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct stream *s = &r->streams[i];
		check(s->base.counter <= s->at.counter && s->at.view <= s->at.change);
		check(s->at.counter - s->base.counter <= r->ring_size);
	}
	check(r->streams[r->me.config.self].at.counter <= r->said.counter || r->silent);
	requests_audit(&r->requests);
	checkpoints_audit(&r->checkpoints);
}

static void
step_down(void *self, uint16_t successor)
{
	struct minbft *r = self;
	if (!r->silent && minbft_leads(r))
		resignation_begin(&r->heartbeat.resignation, &r->me, r->said.change, successor);
}

DISPATCH_GETTER(
    struct minbft, enum machine_lack, lacks, minbft_active(r) ? LACKS_NOTHING : LACKS_LEADER);
DISPATCH_GETTER(struct minbft, uint64_t, log_view, r->said.view);
DISPATCH_GETTER(struct minbft, bool, recovering, r->silent);
DISPATCH_GETTER(struct minbft, uint64_t, view, r->said.change);
DISPATCH_GETTER(struct minbft, uint64_t, counter, r->silent ? UINT64_MAX : r->said.counter);

DISPATCH_FIGURES(struct minbft, figures, GAUGE("view", me.view), GAUGE("stable", figures.stable),
    GAUGE("executed_seq", executed), COUNTER("proposals", requests.batches),
    COUNTER("requests_proposed", requests.batched), COUNTER("view_changes", figures.view_changes),
    COUNTER("new_views", figures.new_views), COUNTER("violations", figures.conflicts),
    COUNTER("refused", figures.refused), COUNTER("pool_full", requests.pool_full),
    COUNTER("statuses", figures.statuses), COUNTER("resent", figures.resent),
    COUNTER("fetches", figures.fetches), COUNTER("transfers", checkpoints.transfers),
    GAUGE("commit_ns", figures.commit_ns));

const struct machine minbft_replica = {
    .sends_per_step = MINBFT_SENDS_PER_STEP,
    .large_per_step = 1,
    .deliveries_per_step = MINBFT_DELIVERIES_PER_STEP,
    .keeps_per_step = MINBFT_KEEPS_PER_STEP,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
    .proposal_head_size = proposal_head_size,
    .size = size,
    .init = init,
    .retime = retime,
    .screen = dispatch_screen,
    .step = step,
    .deadline = dispatch_deadline,
    .audit = audit,
    .view = view,
    .recovering = recovering,
    .step_down = step_down,
    .lacks = lacks,
    .figures = figures,
    .restate = minbft_remember_restate,
    .restates_rivals = true,
    .accepted = minbft_remember_accepted,
    .log_view = log_view,
    .restate_first = minbft_remember_restate_first,
    .counter = counter,
};
