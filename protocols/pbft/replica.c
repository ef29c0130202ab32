/* SPDX-License-Identifier: Apache-2.0 */
/* The replica: its log, and which phase an event is for. See replica.h. One core. */
#include "protocols/pbft/replica.h"

#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"

/* ---- the log ------------------------------------------------------------------ */

struct slot *
log_slot(struct pbft *r, uint64_t seq)
{
	struct slot *s = &r->slots[seq % r->slots_count];
	check(log_holds(r, seq));
	if (s->seq != seq) {
		check(s->seq < seq);
		size_t votes = (size_t)PHASES_COUNT * r->me.config.replicas_count;
		memset(s, 0, sizeof(*s));
		memset(log_vote(r, s, PHASE_PREPARE, 0), 0, votes * sizeof(struct vote));
		s->seq = seq;
	}
	if (seq > r->heard)
		r->heard = seq;
	return s;
}

static uint8_t *
bank_bytes(const struct pbft *r, const struct slot *s, uint32_t bank)
{
	/* The second banks are seldom used. Kept apart, they stay out of huge pages. */
	size_t place = bank * r->slots_count + (size_t)(s - r->slots);
	return r->bodies + place * cell_room(r->me.config.sharing, r->me.config.batch_size_max);
}

const uint8_t *
log_body(const struct pbft *r, const struct slot *s, const uint8_t *digest32, uint32_t *size)
{
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		if (s->banks[i].full && digest_equal(s->banks[i].digest32, digest32)) {
			*size = s->banks[i].size;
			return cell_read(r->me.config.sharing, bank_bytes(r, s, i));
		}
	}
	*size = 0;
	return digest_is_zero(digest32) ? r->bodies : NULL;
}

bool
log_has_body(const struct slot *s, const uint8_t *digest32)
{
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		if (s->banks[i].full && digest_equal(s->banks[i].digest32, digest32))
			return true;
	}
	return digest_is_zero(digest32);
}

/* How much a batch is needed. */
enum need { NEED_NONE, NEED_IN_VIEW, NEED_ALWAYS };

static enum need
bank_need(const struct slot *s, const struct bank *b)
{
	if (!b->full)
		return NEED_NONE;
	if ((s->has_p && digest_equal(b->digest32, s->p.digest32)) ||
	    (s->committed && digest_equal(b->digest32, s->final32)))
		return NEED_ALWAYS;
	if ((s->accepted && digest_equal(b->digest32, s->digest32)) ||
	    (s->wanted && digest_equal(b->digest32, s->wanted32)))
		return NEED_IN_VIEW;
	return NEED_NONE;
}

bool
log_proposal_is_owed(const struct pbft *r, const struct slot *s)
{
	uint32_t size;
	if (log_proposal(r, s, &size) == NULL || s->pending_view == r->me.view ||
	    r->me.config.durable || s->committed || s->seq <= r->committed)
		return false;
	for (uint32_t i = 0; i < s->q.count; i++) {
		if (s->q.entries[i].view == s->pending_view)
			return false;
	}
	return true;
}

/*
 * Between views, what was only accepted makes room for a batch that is committed, or that the next
 * view needs. A batch in the journal has had room before.
 */
static struct bank *
bank_choose(const struct pbft *r, struct slot *s, const uint8_t *digest32, bool own)
{
	bool accepted = s->accepted && digest_equal(digest32, s->digest32);
	bool displaces = r->resumed || (!r->active && !accepted);
	struct bank *chosen = NULL;
	struct bank *spare = NULL;
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		enum need need = bank_need(s, &s->banks[i]);
		if (s->banks[i].pending && log_proposal_is_owed(r, s))
			continue;
		if (need == NEED_NONE && s->banks[i].pending == own)
			return &s->banks[i];
		if (need == NEED_NONE)
			spare = &s->banks[i];
		if (need == NEED_IN_VIEW && displaces)
			chosen = &s->banks[i];
	}
	return spare != NULL ? spare : chosen;
}

bool
log_store_body(struct pbft *r, struct slot *s, const uint8_t *digest32, const struct message *m)
{
	if (log_has_body(s, digest32))
		return true;
	struct bank *b = bank_choose(r, s, digest32, m->own);
	if (b == NULL)
		return false;
	if (!(b->pending && m->own && b->size == m->body_size))
		cell_store(r->me.config.sharing, bank_bytes(r, s, (uint32_t)(b - s->banks)),
		    m->body, m->body_size);
	*b = (struct bank){.size = m->body_size, .full = true};
	memcpy(b->digest32, digest32, 32);
	return true;
}

/*
 * A batch is journalled once, and replay cannot tell which batches later votes will need. So each
 * goes back to the bank that it had. Release 0.2.0 did not record that.
 */
void
log_restore_body(struct pbft *r, struct slot *s, const struct message *m)
{
	const struct message_header *h = m->header;
	uint32_t bank = 0;
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		if (digest_equal(s->banks[i].digest32, h->digest))
			s->banks[i] = (struct bank){0};
	}
	while (bank < PBFT_BANKS && (h->view != 0 ? h->view != bank + 1 : s->banks[bank].full))
		bank++;
	struct bank *b = bank < PBFT_BANKS ? &s->banks[bank] : bank_choose(r, s, h->digest, false);
	if (b == NULL)
		return;
	cell_store(r->me.config.sharing, bank_bytes(r, s, (uint32_t)(b - s->banks)), m->body,
	    m->body_size);
	*b = (struct bank){.size = m->body_size, .full = true, .kept = true};
	memcpy(b->digest32, h->digest, 32);
}

void
log_store_proposal(struct pbft *r, struct slot *s, const uint8_t *body, uint32_t size)
{
	log_forget_proposal(s);
	s->pending_view = r->me.view;
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		if (bank_need(s, &s->banks[i]) != NEED_NONE)
			continue;
		s->banks[i] = (struct bank){.size = size, .pending = true};
		cell_store(r->me.config.sharing, bank_bytes(r, s, i), body, size);
		return;
	}
}

const uint8_t *
log_proposal(const struct pbft *r, const struct slot *s, uint32_t *size)
{
	for (uint32_t i = 0; i < PBFT_BANKS; i++) {
		*size = s->banks[i].size;
		if (s->banks[i].pending)
			return cell_read(r->me.config.sharing, bank_bytes(r, s, i));
	}
	return NULL;
}

void
log_forget_proposal(struct slot *s)
{
	for (uint32_t i = 0; i < PBFT_BANKS; i++)
		s->banks[i].pending = false;
}

/* A new view: what was said in the old one stays in P, Q and the votes. */
void
log_forget_view(struct pbft *r)
{
	for (uint64_t i = 0; i < r->slots_count; i++) {
		struct slot *s = &r->slots[i];
		s->accepted = false;
		s->wanted = false;
		s->vouched = false;
		s->prepare_sent = false;
		s->commit_sent = false;
		s->prepared = false;
		s->prepares = 0;
		s->commits = 0;
		s->accepts = 0;
		s->view = 0;
		s->prepared_ns = 0;
	}
}

/* ---- the machine ---------------------------------------------------------------- */

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	return 2 + max_u32(config->replicas_count, 2 * config->batch_count_max);
}

static size_t
layout(struct pbft *r, const struct protocol_config *c)
{
	size_t slots = 3ull * c->checkpoint_interval;
	struct changes_sizes sizes = {view_change_size_max(c), view_change_new_view_size_max(c),
	    sizeof(struct new_view_head)};
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_PART(&a, requests_size(c), requests_init, &r->requests, &r->me);
	ARENA_PART(&a, read_queue_size(c), read_queue_init, &r->reads, &r->me);
	ARENA_ARRAY(&a, r->slots, slots);
	ARENA_ARRAY(&a, r->votes, slots * PHASES_COUNT * c->replicas_count);
	ARENA_PART(&a, changes_size(c, sizes), changes_init, &r->changes, &r->me, sizes);
	ARENA_BYTES(&a, r->entered.message, sizes.new_view);
	ARENA_BYTES(&a, r->bodies, slots * PBFT_BANKS * cell_room(c->sharing, c->batch_size_max));
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	uint32_t change =
	    max_u32(view_change_size_max(config), view_change_new_view_size_max(config));
	return max_u32(change, status_size_max(config));
}

static void
init(void *self, const struct protocol_config *config)
{
	struct pbft *r = self;
	check(config->checkpoint_interval >= config->window && config->window >= 1);
	check(2ull * config->checkpoint_interval <= DECIDE_WINDOW_MAX);
	check(config->view_timeout_ns >= 1000 * PBFT_TICKS_PER_TIMEOUT);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	heartbeat_init(&r->heartbeat, &r->me, PBFT_HEARTBEAT);
	if (!RULE(PBFT_QUORUM_SHORT))
		r->me.quorum--;
	r->interval = config->checkpoint_interval;
	r->window_log = 2 * r->interval;
	r->slots_count = 3 * r->interval;
	r->tick_ns = config->view_timeout_ns / PBFT_TICKS_PER_TIMEOUT;
	r->active = true;
	r->silent = config->restarted && RULE(PBFT_AMNESIA);
	layout(r, config);
	checkpoints_init(&r->checkpoints, &r->me, r, pbft_checkpoint_hooks);
	watch_init(&r->watch, &r->requests, &r->signing, &r->heartbeat,
	    (struct watch_pipeline){PBFT_REQUEST_TRIPS, config->window});
	lives_init(&r->lives, &r->me, PBFT_LIFE);
	endorsements_init(&r->endorsements, &r->me, PBFT_ENDORSE);
}

static void
retime(void *self, const struct timing *timing)
{
	struct pbft *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / PBFT_TICKS_PER_TIMEOUT;
	r->watch.pipeline.depth = timing->window;
}

/* ---- events --------------------------------------------------------------------- */

/* Slots of a new view, or that a moved window lets in, a few a step. */
static void
slots_resume(struct pbft *r, uint64_t *next, uint64_t end, struct outbox *out)
{
	/* A slot may complete a checkpoint, which moves the window, and with it `next` and `end`.
	 */
	uint64_t stable = r->checkpoints.stable;
	for (uint32_t i = 0; i < 2 && *next != 0 && r->checkpoints.stable == stable; i++) {
		struct slot *s = *next <= end ? log_find(r, *next) : NULL;
		*next = *next >= end ? 0 : *next + 1;
		if (s != NULL)
			order_advance(r, s, out);
	}
}

static uint64_t
held_end(const struct pbft *r)
{
	return min_u64(r->checkpoints.stable + r->window_log, r->highest);
}

static void
on_request(struct pbft *r, const struct message *m, struct outbox *out)
{
	if (__builtin_expect((m->header->view & BFT_WHOLE) != 0, 0))
		execute_on_retry(r, m->header, out);
	replica_set orderer = replica_orderer(r);
	r->watch.armed = orderer != replica_bit(r->me.config.self);
	requests_take(&r->requests, m, orderer, out);
}

static void
on_state(struct pbft *r, const struct moved *moved, struct outbox *out)
{
	if (r->me.config.durable && r->me.now_ns == 0)
		remember_on_state(r, moved, out);
	else
		execute_on_state(r, moved, out);
}

static void
on_complaint(struct pbft *r, const struct message *m, struct outbox *out)
{
	if (signing_on_complaint(&r->signing, &r->requests, m->header)) {
		requests_on_complaint(&r->requests, m, out);
		return;
	}
	watch_on_complaint(&r->watch, m->header, r->me.view, out);
	view_change_if_slow(r, out);
}

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), on_request(r, m, out), IGNORED) \
	ROW(BFT_READ, NULL, FROM_ANYONE, BODY_ANY, requests_screen(&r->requests, m, claims), \
	    execute_on_read(r, m, out), IGNORED) \
	ROW(BFT_COMPLAINT, NULL, FROM_ANYONE, BODY_ANY, \
	    signing_screen(&r->requests, m, claims), \
	    on_complaint(r, m, out), IGNORED) \
	ROW(BFT_CHECKPOINT, NULL, FROM_ANYONE, BODY_ANY, \
	    checkpoints_screen(&r->checkpoints, m, claims), \
	    checkpoints_on_message(&r->checkpoints, m, out), \
	    checkpoints_replay(&r->checkpoints, h, out)) \
	ROW(PBFT_PRE_PREPARE, "PRE-PREPARE", FROM_ANYONE, BODY_ANY, \
	    order_screen_pre_prepare(r, m, claims), order_on_pre_prepare(r, event, out), IGNORED) \
	ROW(PBFT_PREPARE, "PREPARE", FROM_ANYONE, 0, order_screen_vote(r, m, claims), \
	    order_on_vote(r, m, out), remember_on_slot(r, m, out)) \
	ROW(PBFT_COMMIT, "COMMIT", FROM_ANYONE, 0, order_screen_vote(r, m, claims), \
	    order_on_vote(r, m, out), remember_on_slot(r, m, out)) \
	ROW(PBFT_DECIDED, "DECIDED", FROM_ANYONE, 0, order_screen_vote(r, m, claims), \
	    order_on_decided(r, m, out), remember_on_slot(r, m, out)) \
	ROW(PBFT_VIEW_CHANGE, "VIEW-CHANGE", FROM_ANYONE, BODY_ANY, \
	    view_change_screen(r, m, claims), view_change_on_message(r, m, out), \
	    remember_on_view_change(r, h->view)) \
	ROW(PBFT_NEW_VIEW, "NEW-VIEW", FROM_SIGNER, BODY_ANY, new_view_screen(r, m), \
	    new_view_on_message(r, m, out), new_view_resume(r, m)) \
	ROW(PBFT_STATUS, "STATUS", FROM_PEER, BODY_ANY, \
	    lives_screen_status(&r->lives, m, status_head_size(&r->me.config), claims), \
	    status_on_message(r, m), remember_on_life(r, m, out)) \
	ROW(PBFT_FETCH, "FETCH", FROM_PEER, 0, log_holds(r, h->seq), status_on_fetch(r, m, out), \
	    IGNORED) \
	ROW(PBFT_BATCH, "BATCH", FROM_ANYONE, BODY_ANY, status_screen_batch(r, m, claims), \
	    status_on_batch(r, m, out), remember_on_slot(r, m, out)) \
	ROW(PBFT_LIFE, "LIFE", FROM_ANYONE, BODY_ANY, lives_screen(&r->lives, m, claims), \
	    view_change_on_life(r, m), IGNORED) \
	ROW(PBFT_HEARTBEAT, "HEARTBEAT", FROM_ANYONE, BODY_ANY, \
	    heartbeat_screen(&r->heartbeat, m, claims), \
	    HEARTBEAT_TAKE(r->me.view), IGNORED) \
	ROW(PBFT_RECALL, "RECALL", FROM_PEER, 0, true, execute_on_recall(r, h, out), IGNORED) \
	ROW(PBFT_ENDORSE, "ENDORSE", FROM_PEER, 0, endorsements_screen(&r->endorsements, h), \
	    new_view_on_endorse(r, h, out), endorsements_note(&r->endorsements, h)) \
	ROW(PBFT_ACCEPTED, "ACCEPTED", FROM_PEER, 0, log_holds(r, h->seq), \
	    order_on_accepted(r, h, out), remember_on_slot(r, m, out)) \
	ROW(PBFT_ENTERED, "ENTERED", FROM_PEER, 0, h->view >= r->me.view, \
	    new_view_on_entered(r, h), IGNORED)

#define TIMERS(ROW) \
	ROW(resignation_deadline(&r->heartbeat.resignation), \
	    heartbeat_resign(&r->heartbeat, r->me.view, out)) \
	ROW(WHEN(r->change_due), view_change_send(r, out)) \
	ROW(WHEN(r->new_view_due), new_view_make(r, out)) \
	ROW(WHEN(endorsements_are_due(&r->endorsements)), \
	    endorsements_send(&r->endorsements, out)) \
	ROW(WHEN(r->offered_due), new_view_try(r, out)) \
	ROW(WHEN(r->reprepare_next != 0), \
	    slots_resume(r, &r->reprepare_next, r->reprepare_end, out)) \
	ROW(WHEN(r->held_next != 0), slots_resume(r, &r->held_next, held_end(r), out)) \
	ROW(remember_sync_ns(r), remember_sync_ask(r, out)) \
	ROW(WHEN(read_queue_is_due(&r->reads, r->executed) && execute_may_read(r)), \
	    read_queue_deliver(&r->reads, r->executed, out)) \
	ROW(WHEN(execute_ready(r)), execute_deliver(r, out)) \
	ROW(WHEN(r->requests.recheck != 0), requests_recheck(&r->requests, out)) \
	ROW(WHEN(r->status_due), status_ask(r, out)) \
	ROW(WHEN(r->lives.due != 0), lives_relay(&r->lives, out)) \
	ROW(WHEN(r->answers != 0), status_answer(r, out)) \
	ROW(order_deadline(r), order_propose(r, out)) \
	ROW(view_change_deadline(r), view_change_on_timer(r, out)) \
	ROW(r->watch.resume_ns != 0 ? r->watch.resume_ns : TIME_NEVER, watch_on_resume(&r->watch)) \
	ROW(r->tick_at_ns, status_tick(r, out))
/* clang-format on */

DISPATCH_MESSAGES(struct pbft, MESSAGES, pbft_type_name);
DISPATCH_TIMERS(struct pbft, TIMERS);

static bool
awaits_primary(const struct pbft *r)
{
	return !r->silent && !r->checkpoints.moving && r->executed >= r->committed &&
	       log_votable(r, r->committed + 1);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct pbft *r = self;
	member_on_event(&r->me, event);
	r->kept = 0;
	if (__builtin_expect(r->lives.own == 0, 0)) {
		lives_begin(&r->lives);
		r->progress_ns = event->now_ns;
		r->tick_at_ns = event->now_ns + r->tick_ns;
		remember_life(r, out);
	}
	if (__builtin_expect(r->resumed, 0) && event->now_ns != 0)
		remember_resume(r, out);
	view_change_on_frontier(r, event->frontier);
	if (event->type == EVENT_REMEMBERED)
		r->resumed = true;
	DISPATCH_EVENT(r, event, out, execute_on_executed, on_state);
	if (__builtin_expect(r->watch.armed, 0))
		watch_on_step(&r->watch, r->active && !replica_leads(r), awaits_primary(r));
	/* What it answers relies on which former lives it has done with. */
	if (__builtin_expect(r->lives.changes != r->lives_kept, 0)) {
		r->lives_kept = r->lives.changes;
		remember_life(r, out);
	}
}

static void
audit_slot(struct pbft *r, struct slot *s)
{
	if (s->prepare_sent)
		check(s->accepted && s->vouched);
	if (s->commit_sent)
		check(s->prepared);
	if (s->prepared)
		check(s->accepted && s->has_p && digest_equal(s->p.digest32, s->digest32));
	if (s->accepted && r->active)
		check(s->view == r->me.view);
	/* What is committed in a view is all that can prepare in a later one. */
	if (s->committed && s->prepared && s->seq > r->checkpoints.stable &&
	    s->view >= s->final_view)
		check(digest_equal(s->final32, s->digest32));
}

static void
audit(const void *self)
{
	struct pbft *r = (struct pbft *)(uintptr_t)self;
	check(r->executed <= r->delivered);
	check(r->delivered - r->executed <= r->me.window_peak || r->checkpoints.moving);
	/* Beyond what is committed there is one tentative batch, and what lies on top of it. */
	if (r->tentative.seq == 0 && !r->checkpoints.moving && !r->diverged)
		check(r->delivered <= r->committed);
	if (r->tentative.seq != 0)
		check(r->me.config.tentative && r->tentative.seq == r->committed + 1);
	if (r->diverged || r->undoing)
		check(r->tentative.seq == 0 && r->me.config.tentative);
	for (uint64_t i = 0; i < r->slots_count; i++) {
		if (r->slots[i].seq > log_base(r))
			audit_slot(r, &r->slots[i]);
	}
	requests_audit(&r->requests);
	checkpoints_audit(&r->checkpoints);
}

static void
step_down(void *self, uint16_t successor)
{
	struct pbft *r = self;
	if (r->active && !r->silent && replica_leads(r))
		resignation_begin(&r->heartbeat.resignation, &r->me, r->me.view, successor);
}

DISPATCH_GETTER(struct pbft, uint64_t, log_view, r->entered.view);
DISPATCH_GETTER(struct pbft, enum machine_lack, lacks, r->active ? LACKS_NOTHING : LACKS_LEADER);
DISPATCH_GETTER(struct pbft, bool, recovering, r->silent);

DISPATCH_FIGURES(struct pbft, figures, GAUGE("view", me.view), GAUGE("stable", checkpoints.stable),
    GAUGE("executed_seq", executed), COUNTER("proposals", requests.batches),
    COUNTER("requests_proposed", requests.batched), COUNTER("view_changes", figures.view_changes),
    COUNTER("new_views", figures.new_views),
    COUNTER("new_views_refused", figures.new_views_refused),
    {"violations", PEEK(figures.conflicts) + PEEK(checkpoints.conflicts), true},
    {"culprits", quorum_count(set_load(&r->culprits)), false}, COUNTER("refused", figures.refused),
    COUNTER("adopted", figures.adopted), COUNTER("macs_failed", requests.macs_failed),
    COUNTER("pool_full", requests.pool_full), COUNTER("statuses", figures.statuses),
    COUNTER("resent", figures.resent), COUNTER("fetches", figures.fetches),
    COUNTER("batches_served", figures.batches_served), COUNTER("transfers", checkpoints.transfers),
    COUNTER("rollbacks", figures.rollbacks), GAUGE("prepare_ns", figures.prepare_ns),
    GAUGE("commit_ns", figures.commit_ns), GAUGE("execute_ns", figures.execute_ns));

const struct machine pbft_replica = {
    .sends_per_step = PBFT_SENDS_PER_STEP,
    .large_per_step = 1,
    .deliveries_per_step = PBFT_DELIVERIES_PER_STEP,
    .keeps_per_step = PBFT_KEEPS_PER_STEP,
    .restate = remember_restate,
    .accepted = remember_accepted,
    .log_view = log_view,
    .restate_first = remember_restate_first,
    .has_gap = remember_has_gap,
    .claims_per_message = claims_per_message,
    .message_size_max = message_size_max,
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
};
