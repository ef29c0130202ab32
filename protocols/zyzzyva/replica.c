/* SPDX-License-Identifier: Apache-2.0 */
/* The replica: which phase an event is for. See replica.h. One core. */
#include "protocols/zyzzyva/phases.h"

#include "protocols/common/dispatch.h"

enum { DRAIN_NS = 5000000 }; /* between a primary's last order and its resignation */

static uint32_t
proposal_head_size(const struct protocol_config *config)
{
	(void)config;
	return 32;
}

static size_t
size(const struct protocol_config *config)
{
	return ledger_layout(NULL, config);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct zyzzyva *r = self;
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(config->view_timeout_ns >= 1000 * ZYZZYVA_TICKS_PER_TIMEOUT);
	check(config->instances_count == 1);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	heartbeat_init(&r->heartbeat, &r->me, ZYZZYVA_HEARTBEAT);
	/* A speculative state may be undone, so nothing is read from it. */
	r->me.config.reads = false;
	r->interval = config->checkpoint_interval;
	r->window_log = 2 * r->interval;
	r->slots_count = 3 * r->interval + 1;
	r->tick_ns = config->view_timeout_ns / ZYZZYVA_TICKS_PER_TIMEOUT;
	r->active = true;
	r->silent = config->restarted;
	r->returning = config->restarted;
	r->hole_ns = TIME_NEVER;
	lives_init(&r->lives, &r->me, ZYZZYVA_LIFE);
	endorsements_init(&r->endorsements, &r->me, ZYZZYVA_ENDORSE);
	r->proof_size = proof_size(config->protocol_proof, config->replicas_count);
	r->body_size_max = 32 + config->batch_size_max;
	ledger_layout(r, config);
}

static void
retime(void *self, const struct timing *timing)
{
	struct zyzzyva *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / ZYZZYVA_TICKS_PER_TIMEOUT;
}

/* ---- events -------------------------------------------------------------------- */

static void
on_complaint(struct zyzzyva *r, const struct message *m, struct outbox *out)
{
	if (signing_on_complaint(&r->signing, &r->requests, m->header))
		requests_on_complaint(&r->requests, m, out);
}

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), relay_on_client(r, m, out), IGNORED) \
	ROW(BFT_COMPLAINT, NULL, FROM_ANYONE, BODY_ANY, \
	    signing_screen(&r->requests, m, claims), \
	    on_complaint(r, m, out), IGNORED) \
	ROW(BFT_CHECKPOINT, NULL, FROM_SIGNER, sizeof(struct checkpoint_pair), \
	    stability_screen(r, m), stability_on_message(r, m, out), IGNORED) \
	ROW(ZYZZYVA_ORDER_REQ, "ORDER-REQ", FROM_ANYONE, BODY_ANY, orders_screen(r, m, claims), \
	    orders_on_message(r, event, out), zyzzyva_remember_on_body(r, m)) \
	ROW(ZYZZYVA_STATEMENT, "STATEMENT", FROM_SIGNER, 0, statement_screen(r, m), \
	    statement_on_message(r, m, out), IGNORED) \
	ROW(ZYZZYVA_ASK, "ASK", FROM_ANYONE, BODY_ANY, statement_screen_client(r, m, claims), \
	    relay_on_client(r, m, out), IGNORED) \
	ROW(ZYZZYVA_STATED, "STATED", FROM_NOBODY, 0, false, IGNORED, IGNORED) \
	ROW(ZYZZYVA_COMMIT, "COMMIT", FROM_ANYONE, BODY_ANY, \
	    statement_screen_client(r, m, claims), relay_on_client(r, m, out), IGNORED) \
	ROW(ZYZZYVA_LOCAL_COMMIT, "LOCAL-COMMIT", FROM_NOBODY, 0, false, IGNORED, IGNORED) \
	ROW(ZYZZYVA_FILL_HOLE, "FILL-HOLE", FROM_PEER, 0, \
	    h->view == r->me.view && ledger_holds(r, h->seq), hole_on_message(r, m), IGNORED) \
	ROW(ZYZZYVA_VOUCH, "VOUCH", FROM_PEER, 0, \
	    h->view == r->me.view && ledger_holds(r, h->seq), statement_on_vouch(r, m, out), \
	    IGNORED) \
	ROW(ZYZZYVA_WITNESS, "WITNESS", FROM_ANYONE, BODY_ANY, witness_screen(r, m, claims), \
	    witness_on_message(r, m, out), IGNORED) \
	ROW(ZYZZYVA_POM, "POM", FROM_PEER, 2 * sizeof(struct signed_copy), \
	    pom_screen(r, m, claims), pom_on_message(r, m, out), IGNORED) \
	ROW(ZYZZYVA_HATE, "HATE", FROM_ANYONE, BODY_ANY, leave_screen_hate(r, m, claims), \
	    leave_on_hate(r, m, out), IGNORED) \
	ROW(ZYZZYVA_VIEW_CHANGE, "VIEW-CHANGE", FROM_SIGNER, BODY_ANY, \
	    leave_screen(r, m, claims), leave_on_message(r, m, out), IGNORED) \
	ROW(ZYZZYVA_NEW_VIEW, "NEW-VIEW", FROM_SIGNER, BODY_ANY, leave_screen_new_view(r, m), \
	    leave_on_new_view(r, m, out), IGNORED) \
	ROW(ZYZZYVA_STABLE, "STABLE", FROM_ANYONE, BODY_ANY, \
	    stability_screen_stable(r, m, claims), stability_on_stable(r, m, out), \
	    zyzzyva_remember_on_stable(r, m, out)) \
	ROW(ZYZZYVA_CERTIFICATE, "CERTIFICATE", FROM_ANYONE, BODY_ANY, \
	    enter_screen_certificate(r, m, claims), \
	    enter_certificate(r, (const void *)m->body, \
		m->body + sizeof(struct commit_head), out), \
	    IGNORED) \
	ROW(ZYZZYVA_STATUS, "STATUS", FROM_PEER, BODY_ANY, \
	    lives_screen_status(&r->lives, m, status_head_size(&r->me.config), claims), \
	    repair_on_message(r, m), zyzzyva_remember_on_stand(r, m)) \
	ROW(ZYZZYVA_FETCH, "FETCH", FROM_PEER, 0, ledger_find(r, h->seq) != NULL, \
	    repair_on_fetch(r, m, out), IGNORED) \
	ROW(ZYZZYVA_BODY, "BODY", FROM_ANYONE, BODY_ANY, repair_screen_body(r, m, claims), \
	    enter_on_body(r, m, out), zyzzyva_remember_on_body(r, m)) \
	ROW(ZYZZYVA_LIFE, "LIFE", FROM_ANYONE, BODY_ANY, lives_screen(&r->lives, m, claims), \
	    leave_on_life(r, m), zyzzyva_remember_on_life(r, m)) \
	ROW(ZYZZYVA_HEARTBEAT, "HEARTBEAT", FROM_ANYONE, BODY_ANY, \
	    heartbeat_screen(&r->heartbeat, m, claims), \
	    HEARTBEAT_TAKE(r->me.view), IGNORED) \
	ROW(ZYZZYVA_ENDORSE, "ENDORSE", FROM_PEER, 0, endorsements_screen(&r->endorsements, h), \
	    enter_on_endorse(r, h), endorsements_note(&r->endorsements, h)) \
	ROW(ZYZZYVA_RELAY, "RELAY", FROM_PEER, BODY_ANY, relay_screen(r, m, claims), \
	    relay_on_message(r, event, out), IGNORED)

#define TIMERS(ROW) \
	ROW(resignation_deadline(&r->heartbeat.resignation), \
	    heartbeat_resign(&r->heartbeat, r->me.view, out)) \
	ROW(WHEN(r->change_due), leave_send(r, out)) \
	ROW(WHEN(r->new_view_due), leave_new_view(r, out)) \
	ROW(WHEN(endorsements_are_due(&r->endorsements)), \
	    endorsements_send(&r->endorsements, out)) \
	ROW(WHEN(r->hates_due != 0), leave_explain(r, out)) \
	ROW(WHEN(r->walk_due), enter_walk(r, out)) \
	ROW(WHEN(r->advance_due), orders_advance(r, out)) \
	ROW(WHEN(speculate_ready(r)), speculate_deliver(r, out)) \
	ROW(WHEN(r->statement_due != 0), stability_state(r, out)) \
	ROW(WHEN(commit_echo_ready(r)), commit_echo(r, out)) \
	ROW(WHEN(commit_ready(r)), commit_answer(r, out)) \
	ROW(WHEN(statement_asks_ready(r)), statement_answer(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out)) \
	ROW(WHEN(r->status_due), repair_ask(r, out)) \
	ROW(WHEN(r->lives.due != 0), lives_relay(&r->lives, out)) \
	ROW(WHEN(r->answers != 0), repair_answer(r, out)) \
	ROW(r->heartbeat.resignation.sends_left > 0 ? TIME_NEVER : orders_deadline(r), \
	    orders_propose(r, out)) \
	ROW(cover_deadline(r), cover_send(r, out)) \
	ROW(commit_deadline(r), commit_again(r, out)) \
	ROW(r->hole_ns, hole_ask(r, out)) \
	ROW(leave_deadline(r), leave_on_timer(r, out)) \
	ROW(r->tick_at_ns, repair_tick(r, out))
/* clang-format on */

DISPATCH_MESSAGES(struct zyzzyva, MESSAGES, zyzzyva_type_name);
DISPATCH_TIMERS(struct zyzzyva, TIMERS);

static void
on_state(struct zyzzyva *r, const struct moved *moved, struct outbox *out)
{
	if (r->me.config.durable && r->me.now_ns == 0)
		zyzzyva_remember_on_state(r, moved);
	else
		speculate_on_state(r, moved, out);
}

static void
first_step(struct zyzzyva *r, uint64_t now_ns)
{
	lives_begin(&r->lives);
	r->progress_ns = now_ns;
	r->tick_at_ns = now_ns + r->tick_ns;
	r->unkept = NEWS_LIFE | NEWS_STAND;
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct zyzzyva *r = self;
	member_on_event(&r->me, event);
	r->kept = 0;
	if (__builtin_expect(r->lives.own == 0, 0))
		first_step(r, event->now_ns);
	if (__builtin_expect(r->resumed, 0) && event->now_ns != 0)
		zyzzyva_remember_resume(r, out);
	if (event->type == EVENT_REMEMBERED)
		zyzzyva_remember_begin(r);
	DISPATCH_EVENT(r, event, out, speculate_on_executed, on_state);
	if (r->unkept != 0)
		zyzzyva_remember_news(r, out);
	if (r->stirred && r->tick_at_ns == TIME_NEVER)
		r->tick_at_ns = event->now_ns + r->tick_ns;
}

/* ---- what others ask ------------------------------------------------------------- */

static void
audit(const void *self)
{
	const struct zyzzyva *r = self;
	check(r->stable <= r->top);
	check(r->stable % r->interval == 0);
	check(r->stable <= r->stable_seen.head.seq);
	check(r->stable_proof.head.seq == r->stable);
	/* A view may begin above the own window, where others' checkpoints are ahead; what is
	   executed lies within, so that it can be undone. */
	check(r->top - r->stable < r->slots_count);
	if (!r->moving && !r->stranded)
		check(r->delivered <= r->stable + r->window_log);
	check(r->executed <= r->delivered);
	check(r->certified <= r->top || r->stranded);
	/* What it remembers it takes stock of at the first event. */
	check(r->resumed || (r->covered >= r->certified && r->covered >= r->stable));
	check(r->covered <= r->top || r->stranded);
	check(r->fetching == 0 || r->moving);
	check(!r->active || r->active_view == r->me.view);
	if (r->active && r->me.view != 0 && RULE(ZYZZYVA_OLD_CERTIFICATE_WINS))
		check(r->held.head.view == r->me.view);
	if (!r->moving && !r->stranded) {
		check(r->delivered <= r->top);
		check(r->executed >= r->stable);
	}
	/* Each body names the one before. */
	for (uint64_t seq = r->stable + 1; seq <= r->top; seq++) {
		const struct slot *s = ledger_find(r, seq);
		check(s != NULL);
		const struct bank *bank = ledger_bank(s, s->history32);
		check(bank != NULL);
		if (RULE(ZYZZYVA_HISTORY_UNCHECKED))
			check(digest_equal(ledger_bytes(r, s, bank), history_at(r, seq - 1)));
	}
	requests_audit(&r->requests);
}

static void
step_down(void *self, uint16_t successor)
{
	struct zyzzyva *r = self;
	if (!replica_speaks(r) || !replica_leads(r))
		return;
	resignation_begin(&r->heartbeat.resignation, &r->me, r->me.view, successor);
	/* Clients take several retries to give up a certificate of the old view: let them finish.
	 */
	r->heartbeat.resignation.send_ns = r->me.now_ns + DRAIN_NS + 2 * r->me.config.round_trip_ns;
}

DISPATCH_GETTER(struct zyzzyva, uint64_t, log_view, r->active_view);
DISPATCH_GETTER(struct zyzzyva, enum machine_lack, lacks, r->active ? LACKS_NOTHING : LACKS_LEADER);
DISPATCH_GETTER(struct zyzzyva, bool, recovering, r->returning);

DISPATCH_FIGURES(struct zyzzyva, figures, GAUGE("view", me.view), GAUGE("stable", stable),
    GAUGE("executed_seq", executed), GAUGE("committed", certified),
    COUNTER("proposals", requests.batches), COUNTER("requests_proposed", requests.batched),
    COUNTER("fill_holes", figures.fill_holes), COUNTER("covers", figures.covers),
    COUNTER("doubts", figures.doubts), COUNTER("witnesses", figures.witnesses),
    COUNTER("betrayals", figures.betrayals), COUNTER("forks", figures.forks),
    COUNTER("poms", figures.poms), COUNTER("hates", figures.hates),
    COUNTER("view_changes", figures.view_changes), COUNTER("new_views", figures.new_views),
    COUNTER("confirms", figures.confirms), COUNTER("rollbacks", figures.rollbacks),
    COUNTER("rolled_back", figures.rolled_back), COUNTER("statements", figures.statements),
    COUNTER("commits", figures.commits), COUNTER("checkpoints", figures.checkpoints),
    COUNTER("checkpoint_votes", figures.votes), COUNTER("checkpoint_helps", figures.helps),
    COUNTER("violations", figures.conflicts), COUNTER("refused", figures.refused),
    COUNTER("macs_failed", requests.macs_failed), COUNTER("pool_full", requests.pool_full),
    COUNTER("statuses", figures.statuses), COUNTER("resent", figures.resent),
    COUNTER("fetches", figures.fetches), COUNTER("transfers", figures.transfers));

const struct machine zyzzyva_replica = {
    .sends_per_step = ZYZZYVA_SENDS_PER_STEP,
    .large_per_step = 2, /* a request, and a WITNESS or POM with many MACs */
    .deliveries_per_step = ZYZZYVA_DELIVERIES_PER_STEP,
    .keeps_per_step = ZYZZYVA_KEEPS_PER_STEP,
    .restates_rivals = true,
    .claims_per_message = ledger_claims_max,
    .message_size_max = ledger_message_max,
    .proposal_head_size = proposal_head_size,
    .reply_head_size = sizeof(struct reply_head),
    .size = size,
    .init = init,
    .retime = retime,
    .screen = dispatch_screen,
    .step = step,
    .deadline = dispatch_deadline,
    .audit = audit,
    .view = dispatch_view,
    .recovering = recovering,
    .step_down = step_down,
    .lacks = lacks,
    .figures = figures,
    .restate = zyzzyva_remember_restate,
    .accepted = zyzzyva_remember_accepted,
    .log_view = log_view,
};
