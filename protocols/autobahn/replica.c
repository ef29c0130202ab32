/* SPDX-License-Identifier: Apache-2.0 */
/* The machines: memory, tables and figures. See replica.h. One core. */
#include "protocols/autobahn/replica.h"

#include "protocols/bft/client.h"
#include "protocols/bft/questions.h"
#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"

/* With its cut. */
static uint32_t
certificate_size(const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	return (uint32_t)sizeof(struct qc_head) + n * SIGNATURE_SIZE + signers_tail_max(n) +
	       lanes_cut_size(n);
}

/* More than a NEW-VIEW, with the larger of both proofs. */
static uint32_t
message_size_max(const struct protocol_config *config)
{
	return certificate_size(config) +
	       (config->replicas_count + 1U) * (uint32_t)sizeof(struct autobahn_timeout);
}

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	return 3 + max_u32(2 * intake_requests_max(config), 3U * config->replicas_count);
}

/* Up to slot_max(), and an interval below the checkpoint for peers that lag. */
static uint32_t
decided_count(const struct protocol_config *config)
{
	return 3 * config->checkpoint_interval + AUTOBAHN_OPEN;
}

static uint64_t
restated_size(const struct protocol_config *config)
{
	return lanes_restated_size(config, decided_count(config) + 3 * AUTOBAHN_OPEN);
}

static void
instance_layout(struct arena *a, struct instance *in, const struct protocol_config *config)
{
	uint32_t n = config->replicas_count;
	ARENA_BYTES(a, in->proposal.bytes, lanes_cut_size(n));
	ARENA_BYTES(a, in->early.bytes, lanes_cut_size(n));
	ARENA_BYTES(a, in->voted.bytes, lanes_cut_size(n));
	ARENA_BYTES(a, in->draft.bytes, lanes_cut_size(n));
	ARENA_BYTES(a, in->prepared.bytes, certificate_size(config));
	ARENA_BYTES(a, in->new_view.bytes, message_size_max(config));
	ARENA_ARRAY(a, in->timeouts, n);
	ARENA_ARRAY(a, in->votes, n);
	ARENA_ARRAY(a, in->acks, n);
	ARENA_ARRAY(a, in->reported, n);
	for (uint32_t i = 0; i < n; i++)
		ARENA_BYTES(a, in->reported[i].bytes, lanes_cut_size(n));
}

static size_t
layout(struct autobahn *r, const struct protocol_config *config)
{
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(config), requests_init, &r->requests, &r->me);
	ARENA_ARRAY(&a, r->peers, config->replicas_count);
	for (uint32_t i = 0; i < AUTOBAHN_OPEN; i++)
		instance_layout(&a, r != NULL ? &r->instances[i] : NULL, config);
	ARENA_ARRAY(&a, r->decided, decided_count(config));
	for (uint32_t i = 0; i < decided_count(config); i++)
		ARENA_BYTES(&a, r->decided[i].bytes, certificate_size(config));
	ARENA_PART(&a, lanes_size(config), lanes_init, &r->lanes,
	    &(struct lanes_owner){&r->requests, &r->checkpoints, AUTOBAHN_LANES});
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

DISPATCH_GETTER(struct autobahn, struct reach, reach_of, lanes_reach(&r->lanes));

static void
on_stable(void *self, uint64_t before, struct outbox *out)
{
	(void)before;
	(void)out;
	lanes_on_stable(&((struct autobahn *)self)->lanes);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct autobahn *r = self;
	member_init(&r->me, config);
	layout(r, config);
	checkpoints_init(
	    &r->checkpoints, &r->me, r, (struct checkpoints_hooks){reach_of, on_stable, NULL});
	heartbeat_init(&r->heartbeat, &r->me, AUTOBAHN_HEARTBEAT);
	r->heartbeat.untimed = true;
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	r->decided_count = decided_count(config);
	r->lanes.paused = r->recovering = config->restarted && RULE(AUTOBAHN_AMNESIA);
	autobahn_slots_open(r);
}

static bool
is_leaders_news(const struct autobahn *r, const struct message_header *h)
{
	const struct value *known = &r->instances[h->seq % AUTOBAHN_OPEN].proposal;
	if (known->slot == h->seq && known->view == h->view &&
	    digest_equal(known->digest32, h->digest))
		return false;
	return h->sender == leader_of(r, h->view) && is_undecided(r, h->seq);
}

/* Only the usual header can be rebuilt from a QC. */
static bool
is_for_leader(const struct autobahn *r, const struct message_header *h)
{
	const struct instance *in = &r->instances[h->seq % AUTOBAHN_OPEN];
	if (in->slot == h->seq && tally_knows(h->type == AUTOBAHN_ACK ? in->acks : in->votes, h))
		return false;
	return leads(r, h->view) && is_undecided(r, h->seq) && h->instance == r->me.config.instance;
}

static bool
is_new_timeout(const struct autobahn *r, const struct message_header *h)
{
	const struct instance *in = &r->instances[h->seq % AUTOBAHN_OPEN];
	return in->slot != h->seq || h->view > in->timeouts[h->sender].header.view;
}

/* clang-format off */
#define MESSAGES(ROW) \
	LANES_MESSAGES(ROW, &r->lanes, AUTOBAHN_LANES) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), lanes_on_request(&r->lanes, m, out), \
	    IGNORED) \
	ROW(BFT_CHECKPOINT, NULL, FROM_ANYONE, BODY_ANY, \
	    checkpoints_screen(&r->checkpoints, m, claims), \
	    checkpoints_on_message(&r->checkpoints, m, out), \
	    checkpoints_replay(&r->checkpoints, h, out)) \
	ROW(AUTOBAHN_PREPARE, "PREPARE", FROM_REPLICA, BODY_ANY, \
	    is_leaders_news(r, h) && autobahn_cut_fits(r, m, 0), autobahn_on_prepare(r, m, out), \
	    IGNORED) \
	ROW(AUTOBAHN_VOTE, "VOTE", FROM_SIGNER, 0, is_for_leader(r, h), \
	    autobahn_on_vote(r, m, out), IGNORED) \
	ROW(AUTOBAHN_CONFIRM, "CONFIRM", FROM_PEER, BODY_ANY, \
	    autobahn_certificate_screen(r, m, claims), autobahn_on_confirm(r, m, out), \
	    autobahn_replay(r, m, out)) \
	ROW(AUTOBAHN_ACK, "ACK", FROM_SIGNER, 0, is_for_leader(r, h), \
	    autobahn_on_vote(r, m, out), IGNORED) \
	ROW(AUTOBAHN_COMMIT, "COMMIT", FROM_PEER, BODY_ANY, \
	    autobahn_certificate_screen(r, m, claims), autobahn_on_commit(r, m, out), \
	    autobahn_replay(r, m, out)) \
	ROW(AUTOBAHN_TIMEOUT, "TIMEOUT", FROM_SIGNER, sizeof(struct autobahn_report), \
	    is_new_timeout(r, h), autobahn_on_timeout(r, m, out), autobahn_replay(r, m, out)) \
	ROW(AUTOBAHN_CUT, "CUT", FROM_REPLICA, BODY_ANY, autobahn_cut_fits(r, m, 0), \
	    autobahn_on_cut(r, m), autobahn_replay(r, m, out)) \
	ROW(AUTOBAHN_NEW_VIEW, "NEW-VIEW", FROM_PEER, BODY_ANY, \
	    is_leaders_news(r, h) && autobahn_new_view_screen(r, m, claims), \
	    autobahn_on_new_view(r, m), IGNORED) \
	ROW(AUTOBAHN_STATUS, "STATUS", FROM_PEER, sizeof(struct autobahn_status), true, \
	    autobahn_on_status(r, m, out), autobahn_replay(r, m, out)) \
	ROW(AUTOBAHN_FLOOR, "FLOOR", FROM_PEER, 0, r->recovering, autobahn_on_floor(r, h), \
	    IGNORED) \
	ROW(AUTOBAHN_HEARTBEAT, "HEARTBEAT", FROM_ANYONE, BODY_ANY, \
	    heartbeat_screen(&r->heartbeat, m, claims), \
	    heartbeat_on_message(&r->heartbeat, m, r->recovering, out), IGNORED) \
	ROW(AUTOBAHN_FETCH, "FETCH", FROM_PEER, 0, question_is_for(&r->me, h->view), \
	    autobahn_on_fetch(r, h), IGNORED)

#define TIMERS(ROW) \
	ROW(r->tick_ns, autobahn_tick(r, out)) \
	ROW(autobahn_slots_deadline(r), autobahn_slots_on_timer(r, out)) \
	LANES_TIMERS(ROW, &r->lanes) \
	/* A whole range has come, and more is missing. */ \
	ROW(WHEN(r->fetch_end != 0 && r->fetch_end <= r->committed + 1 && \
	    r->committed + AUTOBAHN_OPEN < r->tick_known), autobahn_fetch(r, out)) \
	ROW(WHEN(r->serving != 0), autobahn_serve(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out))
/* clang-format on */

DISPATCH_MESSAGES(struct autobahn, MESSAGES, autobahn_type_name);
DISPATCH_TIMERS(struct autobahn, TIMERS);

static void
on_executed(struct autobahn *r, const struct executed *e, struct outbox *out)
{
	lanes_on_executed(&r->lanes, e, out);
}

static void
on_state(struct autobahn *r, const struct moved *moved, struct outbox *out)
{
	lanes_on_state(&r->lanes, moved);
	autobahn_slots_open(r);
	requests_moved(&r->requests);
	checkpoints_resume(&r->checkpoints, moved, out);
}

static void
begin(struct autobahn *r, struct outbox *out)
{
	lanes_begin(&r->lanes);
	r->nonce = (r->me.now_ns ^ r->me.config.nonce) | 1;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->peers[i].heard_ns = r->me.now_ns;
	if (r->recovering)
		autobahn_status_keep(r, true, out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct autobahn *r = self;
	member_on_event(&r->me, event);
	if (!r->lanes.begun && (event->type == EVENT_MESSAGE || event->type == EVENT_TIMEOUT))
		begin(r, out);
	DISPATCH_EVENT(r, event, out, on_executed, on_state);
	if (event->type == EVENT_MESSAGE && event->message->header->type == MESSAGE_REQUEST)
		return;
	while (r->lanes.end.height < r->committed && lanes_can_order(&r->lanes))
		lanes_order(
		    &r->lanes, cut_in(&r->decided[(r->lanes.end.height + 1) % r->decided_count]));
	lanes_deliver(&r->lanes, out);
	if (r->recovering)
		autobahn_recover(r, out);
	r->lanes.paused = r->recovering;
	r->lanes.intake.absent = r->absent;
	if (!r->lanes.begun)
		return;
	autobahn_slots_plan(r);
	if (r->stable_kept != r->checkpoints.stable)
		autobahn_status_keep(r, false, out);
	r->stable_kept = r->checkpoints.stable;
}

static void
audit(const void *self)
{
	const struct autobahn *r = self;
	check(r->lanes.end.height <= r->committed && r->committed <= slot_max(r));
	for (uint64_t slot = r->lanes.base.height + 1; slot <= r->committed; slot++)
		check(decided_at(r, slot) != NULL);
	for (const struct instance *in = r->instances; in < r->instances + AUTOBAHN_OPEN; in++) {
		check(in->slot == 0 || is_undecided(r, in->slot));
		check(in->voted.view <= in->view && in->prepared.view <= in->view);
		check(in->given_up <= in->view && in->proposed <= in->view);
	}
	lanes_audit(&r->lanes);
	requests_audit(&r->requests);
	checkpoints_audit(&r->checkpoints);
}

static void
step_down(void *self, uint16_t successor)
{
	struct autobahn *r = self;
	(void)successor;
	r->resigned_ns = r->me.now_ns + r->me.config.view_timeout_ns;
	r->tick_ns = 0;
}

static enum machine_lack
lacks(const void *self)
{
	const struct autobahn *r = self;
	const struct instance *in = &r->instances[(r->committed + 1) % AUTOBAHN_OPEN];
	return in->waiting_ns != TIME_NEVER && in->ticks > LANES_TICKS ? LACKS_LEADER
								       : LACKS_NOTHING;
}

DISPATCH_GETTER(struct autobahn, uint64_t, view, PEEK(view));
DISPATCH_GETTER(struct autobahn, uint64_t, log_view, r->lanes.executed.height);
DISPATCH_GETTER(struct autobahn, bool, recovering, r->recovering);

DISPATCH_FIGURES(struct autobahn, own_figures, GAUGE("view", view),
    GAUGE("committed", lanes.end.seq), GAUGE("stable", checkpoints.stable),
    GAUGE("executed_seq", lanes.executed.seq), COUNTER("proposals", lanes.figures.batches),
    COUNTER("requests_proposed", requests.batched), COUNTER("commits_fast", figures.fast),
    COUNTER("commits_slow", figures.slow), COUNTER("timeouts", figures.timeouts),
    COUNTER("tcs", figures.view_changes), COUNTER("transfers", checkpoints.transfers),
    COUNTER("pool_full", requests.pool_full),
    {"violations", PEEK(figures.conflicts) + PEEK(checkpoints.conflicts), true});

static void
figures(const void *self, struct figures *list)
{
	own_figures(self, list);
	lanes_figures(&((const struct autobahn *)self)->lanes, list);
}

const struct machine autobahn_replica = {
    .sends_per_step = LANES_SENDS + CHECKPOINTS_KEPT,
    .large_per_step = 1,
    .deliveries_per_step = LANES_DELIVERIES + CHECKPOINTS_KEPT + 2,
    .keeps_per_step = CHECKPOINTS_KEPT + 4,
    .restated_size = restated_size,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
    .proposal_head_size = lanes_head_size,
    .size = size,
    .init = init,
    .retime = member_retime,
    .screen = dispatch_screen,
    .step = step,
    .deadline = dispatch_deadline,
    .audit = audit,
    .view = view,
    .step_down = step_down,
    .lacks = lacks,
    .recovering = recovering,
    .figures = figures,
    .restate = autobahn_restate,
    .accepted = autobahn_accepted,
    .log_view = log_view,
};

static void
client_init(void *self, const struct protocol_config *config)
{
	intake_client_init(self, config, AUTOBAHN_LANES + LANES_RECEIPT, true);
}

const struct machine autobahn_client = {
    BFT_CLIENT_MACHINE_BUT_SIZE, .size = intake_client_size, .init = client_init};
