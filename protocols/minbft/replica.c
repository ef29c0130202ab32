/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's machine: memory, events, timers, invariants. See replica.h. One core. */
#include "protocols/minbft/replica.h"

/* ---- memory ------------------------------------------------------------------------- */

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	uint32_t stable = 2u + config->replicas_count;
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

struct layout {
	size_t requests, slots, rings, covered, signatures, bodies, end;
	uint32_t covered_each, body_each;
};

static struct layout
layout_of(const struct protocol_config *c)
{
	struct layout l;
	size_t slots = 3ull * c->checkpoint_interval;
	size_t n = c->replicas_count;
	l.covered_each = (uint32_t)bft_rounded(sizeof(struct covered) + n * sizeof(struct track));
	l.body_each = (uint32_t)bft_rounded(c->batch_size_max + proposal_head_size(c));
	l.requests = bft_rounded(sizeof(struct minbft));
	l.slots = l.requests + requests_size(c);
	l.rings = bft_rounded(l.slots + slots * sizeof(struct slot));
	l.covered = bft_rounded(l.rings + n * minbft_budget_size(c) * sizeof(struct entry));
	l.signatures = l.covered + (MINBFT_VOTES_KEPT + 2) * (size_t)l.covered_each;
	l.bodies = bft_rounded(l.signatures + n * SIGNATURE_SIZE);
	l.end = l.bodies + slots * MINBFT_BANKS * l.body_each;
	return l;
}

static size_t
size(const struct protocol_config *config)
{
	return layout_of(config).end;
}

static void
memory_divide(struct minbft *r, const struct layout *l)
{
	uint8_t *base = (uint8_t *)r;
	r->slots = (void *)(base + l->slots);
	r->bodies = base + l->bodies;
	r->body_size_max = l->body_each;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->streams[i].ring = (struct entry *)(void *)(base + l->rings) + i * r->ring_size;
	for (uint32_t i = 0; i < MINBFT_VOTES_KEPT; i++)
		r->own[i].covered = (void *)(base + l->covered + i * (size_t)l->covered_each);
	r->stable.covered =
	    (void *)(base + l->covered + MINBFT_VOTES_KEPT * (size_t)l->covered_each);
	r->taken.covered =
	    (void *)(base + l->covered + (MINBFT_VOTES_KEPT + 1) * (size_t)l->covered_each);
	r->stable.signatures = (void *)(base + l->signatures);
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
	struct layout l = layout_of(config);
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->replicas_count == 2 * config->faults + 1 && config->instances_count == 1);
	check(config->view_timeout_ns >= 1000ull * MINBFT_TICKS_PER_TIMEOUT);
	member_init(&r->me, config);
	r->me.quorum = config->faults + (RULE(MINBFT_QUORUM_SHORT) ? 1u : 0u);
	r->interval = config->checkpoint_interval;
	r->slots_count = 3 * r->interval;
	r->ring_size = minbft_budget_size(config);
	r->tick_ns = config->view_timeout_ns / MINBFT_TICKS_PER_TIMEOUT;
	r->silent = config->restarted && RULE(MINBFT_AMNESIA);
	memory_divide(r, &l);
	/* Each view has a start but those that are not known; all begin in view 0. */
	for (uint32_t i = 1; i < MINBFT_STARTS; i++)
		r->starts[i].from = UINT64_MAX;
	requests_init(&r->requests, &r->me, (uint8_t *)r + l.requests);
	heartbeat_init(&r->heartbeat, &r->me, MINBFT_HEARTBEAT);
	checkpoints_init(&r->checkpoints, &r->me, r, (struct checkpoints_hooks){.reach = reach_of});
}

/* ---- messages ------------------------------------------------------------------------- */

static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct minbft *r = self;
	switch (m->header->type) {
	case MESSAGE_REQUEST:
		return requests_screen(&r->requests, m, claims);
	case MINBFT_PREPARE:
	case MINBFT_COMMIT:
	case MINBFT_VIEW_CHANGE:
	case MINBFT_NEW_VIEW:
	case MINBFT_RESUME:
		return minbft_stream_screen(r, m, claims);
	case MINBFT_REQ_VIEW_CHANGE:
		return minbft_view_screen_request(r, m, claims);
	case MINBFT_CHECKPOINT:
		return minbft_checkpoint_screen(r, m, claims);
	case MINBFT_STABLE:
		return minbft_checkpoint_screen_stable(r, m, claims);
	case MINBFT_STATUS:
		return minbft_repair_screen_status(r, m, claims);
	case MINBFT_LOG:
		return minbft_stream_screen_log(r, m, claims);
	case MINBFT_FETCH:
		return minbft_repair_screen_fetch(r, m, claims);
	case MINBFT_BODY:
		return minbft_repair_screen_body(r, m, claims);
	case MINBFT_SYNCED:
		return m->own ? VERDICT_STEP : VERDICT_DROP;
	case MINBFT_HEARTBEAT:
		return heartbeat_screen(&r->heartbeat, m, claims);
	case BFT_COMPLAINT:
		return requests_screen_complaint(&r->requests, m, claims);
	default:
		return VERDICT_DROP;
	}
}

static void
on_message(struct minbft *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	switch (m->header->type) {
	case MESSAGE_REQUEST:
		requests_take(&r->requests, m, minbft_orderer(r), out);
		break;
	case MINBFT_PREPARE:
	case MINBFT_COMMIT:
	case MINBFT_VIEW_CHANGE:
	case MINBFT_NEW_VIEW:
	case MINBFT_RESUME:
		minbft_stream_on_message(r, event, out);
		break;
	case MINBFT_REQ_VIEW_CHANGE:
		minbft_view_on_request(r, m);
		break;
	case MINBFT_CHECKPOINT:
		minbft_checkpoint_on_message(r, m, out);
		break;
	case MINBFT_STABLE:
		minbft_checkpoint_on_stable(r, m, out);
		break;
	case MINBFT_STATUS:
		minbft_repair_on_status(r, m);
		break;
	case MINBFT_LOG:
		minbft_stream_on_log(r, m);
		break;
	case MINBFT_FETCH:
		minbft_repair_on_fetch(r, m, out);
		break;
	case MINBFT_BODY:
		minbft_repair_on_body(r, event, out);
		break;
	case MINBFT_SYNCED:
		minbft_remember_on_synced(r, m->header);
		break;
	case MINBFT_HEARTBEAT:
		heartbeat_on_message(&r->heartbeat, m, r->silent, out);
		break;
	case BFT_COMPLAINT:
		requests_on_complaint(&r->requests, m, out);
		break;
	default:
		break;
	}
}

/* ---- timers and what is left over -------------------------------------------------------- */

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

static bool
work_left(const struct minbft *r)
{
	return r->news || r->stuck || r->status || r->answers != 0 || r->requests.recheck != 0 ||
	       minbft_order_ready(r);
}

static void
work(struct minbft *r, struct outbox *out)
{
	if (r->news) {
		advance(r, out);
	} else if (minbft_order_ready(r)) {
		minbft_order_deliver(r, out);
	} else if (r->stuck) {
		minbft_repair_missing(r, out);
	} else if (r->requests.recheck != 0) {
		requests_recheck(&r->requests, out);
	} else if (r->status) {
		r->status = false;
		minbft_repair_status(r, out);
	} else {
		minbft_repair_answer(r, out);
	}
}

static void
on_timeout(struct minbft *r, struct outbox *out)
{
	if (work_left(r))
		work(r, out);
	else if (minbft_order_deadline(r) <= r->me.now_ns)
		minbft_order_propose(r, out);
	else if (minbft_view_deadline(r) <= r->me.now_ns)
		minbft_view_on_timer(r, out);
	else if (r->tick_at_ns <= r->me.now_ns)
		minbft_repair_tick(r, out);
}

static uint64_t
deadline(const void *self)
{
	const struct minbft *r = self;
	if (work_left(r))
		return 0;
	uint64_t at_ns = r->tick_at_ns;
	uint64_t propose = minbft_order_deadline(r);
	uint64_t change = minbft_view_deadline(r);
	at_ns = propose < at_ns ? propose : at_ns;
	return change < at_ns ? change : at_ns;
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct minbft *r = self;
	r->me.now_ns = event->now_ns;
	r->me.wall_us = event->wall_us;
	/* Without a journal nothing happens at time 0 but what is live. */
	r->remembering = r->me.config.durable && event->now_ns == 0 &&
			 event->type != EVENT_MESSAGE && event->type != EVENT_TIMEOUT;
	if (__builtin_expect(r->tick_at_ns == 0, 0) && !r->remembering) {
		r->progress_ns = event->now_ns;
		r->tick_at_ns = event->now_ns + r->tick_ns;
		if (r->me.config.durable)
			minbft_remember_begin(r, out);
		if (r->silent)
			outbox_note(out,
			    "has lost its counter's memory: it follows, and does not vote", 0, 0,
			    0);
	}
	switch (event->type) {
	case EVENT_MESSAGE:
		on_message(r, event, out);
		break;
	case EVENT_TIMEOUT:
		on_timeout(r, out);
		break;
	case EVENT_EXECUTED:
		minbft_order_on_executed(r, &event->executed, out);
		break;
	case EVENT_STATE:
		minbft_order_on_state(r, &event->moved, out);
		break;
	case EVENT_REMEMBERED:
		minbft_remember_message(r, event->message, out);
		break;
	default:
		break;
	}
	r->figures.view = r->me.view;
	r->figures.executed = r->executed;
}

/* ---- for others ------------------------------------------------------------------------- */

static void
audit(const void *self)
{
	const struct minbft *r = self;
	check(r->executed <= r->delivered && r->delivered <= r->committed);
	check(r->delivered - r->executed <= r->me.config.window || r->checkpoints.moving);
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

static bool
recovering(const void *self)
{
	const struct minbft *r = self;
	return r->silent;
}

static uint64_t
view(const void *self)
{
	const struct minbft *r = self;
	return r->said.change;
}

static uint64_t
counter(const void *self)
{
	const struct minbft *r = self;
	return r->silent ? UINT64_MAX : r->said.counter;
}

static uint64_t
none(const void *self)
{
	(void)self;
	return 0;
}

static void
figures(const void *self, struct figures *list)
{
	const struct minbft *r = self;
	const struct minbft_figures *f = &r->figures;
	figures_add(list, "view", &f->view, false);
	figures_add(list, "stable", &f->stable, false);
	figures_add(list, "executed_seq", &f->executed, false);
	figures_add(list, "proposals", &r->requests.batches, true);
	figures_add(list, "requests_proposed", &r->requests.batched, true);
	figures_add(list, "view_changes", &f->view_changes, true);
	figures_add(list, "new_views", &f->new_views, true);
	figures_add(list, "violations", &f->conflicts, true);
	figures_add(list, "refused", &f->refused, true);
	figures_add(list, "pool_full", &r->requests.pool_full, true);
	figures_add(list, "statuses", &f->statuses, true);
	figures_add(list, "resent", &f->resent, true);
	figures_add(list, "fetches", &f->fetches, true);
	figures_add(list, "transfers", &r->checkpoints.transfers, true);
	figures_add(list, "commit_ns", &f->commit_ns, false);
}

const char *
minbft_type_name(uint8_t type)
{
	static const char *const names[MINBFT_TYPES_END - BFT_TYPES_END] = {"PREPARE", "COMMIT",
	    "VIEW-CHANGE", "NEW-VIEW", "RESUME", "REQ-VIEW-CHANGE", "CHECKPOINT", "STABLE",
	    "STATUS", "LOG", "FETCH", "BODY", "SYNCED", "HEARTBEAT"};
	return type >= BFT_TYPES_END && type < MINBFT_TYPES_END ? names[type - BFT_TYPES_END]
								: bft_type_name(type);
}

const struct machine minbft_replica = {
    .sends_per_step = MINBFT_SENDS_PER_STEP,
    .large_per_step = 1,
    .deliveries_per_step = MINBFT_DELIVERIES_PER_STEP,
    .completions_per_step = 0,
    .keeps_per_step = MINBFT_KEEPS_PER_STEP,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
    .proposal_head_size = proposal_head_size,
    .size = size,
    .init = init,
    .screen = screen,
    .step = step,
    .deadline = deadline,
    .audit = audit,
    .view = view,
    .recovering = recovering,
    .figures = figures,
    .restate = minbft_remember_restate,
    .restate_first = minbft_remember_restate_first,
    .counter = counter,
    .retransmissions = none,
};
