/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's machine: memory, events, timers, and what those lack who are behind. See replica.h.
 */
#include "protocols/neobft/replica.h"

#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"
#include "protocols/common/outlines.h"

/* ---- memory ------------------------------------------------------------------------------- */

/* With a journal, what leads to a view's beginning stays until that is stable. */
static uint32_t
slots_spare(const struct protocol_config *config)
{
	return 2 * config->checkpoint_interval;
}

/* See neobft_last(). */
uint64_t
neobft_slots_count(const struct protocol_config *config)
{
	return 4ull * config->checkpoint_interval + 1 + (config->durable ? slots_spare(config) : 0);
}

static size_t
layout(struct neobft *r, const struct protocol_config *config)
{
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_ARRAY(&a, r->entries, neobft_slots_count(config));
	ARENA_ARRAY(&a, r->whole, config->slots_count);
	ARENA_ARRAY(&a, r->waiters, config->slots_count);
	ARENA_ARRAY(&a, r->final_at, config->slots_count);
	ARENA_BYTES(&a, r->messages, neobft_slots_count(config) * neobft_log_message_size(config));
	ARENA_BYTES(&a, r->bundles, (size_t)NEOBFT_BUNDLES_MAX * NEOBFT_BUNDLE_SIZE);
	return a.size;
}

static size_t
size(const struct protocol_config *config)
{
	return layout(NULL, config);
}

static void
init(void *self, const struct protocol_config *config)
{
	struct neobft *r = self;
	check(config->instances_count == 1 && config->sequencers_count > 0);
	check(config->sequencers_count <= NEOBFT_SOURCES_MAX);
	member_init(&r->me, config);
	fetch_init(&r->fetcher, &r->me, FETCH_ANSWERS);
	r->interval = config->checkpoint_interval;
	r->slots_count = neobft_slots_count(config);
	r->tick_ns = config->view_timeout_ns / NEOBFT_TICKS_PER_TIMEOUT + 1;
	r->silent = config->restarted && RULE(NEOBFT_AMNESIA);
	r->message_size = neobft_log_message_size(config);
	r->gap_ns = TIME_NEVER;
	layout(r, config);
}

static void
retime(void *self, const struct timing *timing)
{
	struct neobft *r = self;
	member_retime(&r->me, timing);
	backoff_on_retime(&r->backoff);
	r->tick_ns = timing->view_timeout_ns / NEOBFT_TICKS_PER_TIMEOUT + 1;
}

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	/* A VIEW-BEGUN's, or an ORDERED's with its second vector. */
	return max_u32(3 + config->replicas_count, 1 + outlines_vouched_claims(config));
}

/* Of an ORDERED, beside its batch: the second vector, and what a place in the log is rounded by. */
static uint32_t
proposal_head_size(const struct protocol_config *config)
{
	return neobft_log_proof_size(config) - proof_size(PROOF_VECTOR, config->replicas_count) +
	       64;
}

static uint32_t
message_size_max(const struct protocol_config *config)
{
	uint32_t ordered = (uint32_t)neobft_log_message_size(config);
	uint32_t places = max_u32(config->replicas_count, SET_HALF_BITS) + 1;
	uint32_t begun = (uint32_t)(sizeof(struct message_header) + sizeof(struct begun_head)) +
			 places * SIGNATURE_SIZE;
	return ordered > begun ? ordered : begun;
}

/* ---- those who are behind ---------------------------------------------------------------------
 */

static uint32_t
status_size(const struct neobft *r)
{
	return cluster_is_wide(r->me.config.replicas_count) ? sizeof(struct wide_standing) : 0;
}

/* Peers wait for one that says so, which is in vain if neither blocks nor they reach it. */
static bool
may_get_state(const struct neobft *r)
{
	uint64_t heard_ns = r->transferred_ns;
	for (replica_set left = member_others(&r->me); left != 0; left &= left - 1)
		heard_ns = max_u64(heard_ns, r->peers[set_first(left)].heard_ns);
	return r->fetching.seq != 0 && r->me.now_ns - heard_ns <= r->me.config.view_timeout_ns
								      << BACKOFF_DOUBLINGS_MAX;
}

static void
status_say(const struct neobft *r, bool early, struct outbox *out)
{
	/* Input may be waiting for the disk, which does not make this replica deaf. */
	uint64_t read_ns = early ? r->lag.busy_ns : r->me.now_ns;
	/* A leader that fetches a state begins no view. In other views it may be needed. */
	bool unfit = !r->active && r->fetching.seq != 0 && neobft_leader(r) == r->me.config.self;
	replica_set hears = 0;
	for (uint32_t i = 0; i < r->me.config.replicas_count && !r->silent && !unfit; i++) {
		uint64_t gap_ns = gaps_ns(&r->peers[i].gaps);
		if (read_ns <= r->peers[i].heard_ns + gap_ns + 2 * r->me.config.view_timeout_ns)
			hears |= replica_bit(i);
	}
	hears &= member_others(&r->me);
	if (may_get_state(r))
		hears |= replica_bit(r->me.config.self);
	struct wide_standing said = {
	    {r->start.rank, r->stable, set_lower(hears), r->me.now_ns - read_ns}, set_upper(hears)};
	struct draft draft = {
	    .type = NEOBFT_STATUS,
	    .flags = early ? SEND_FREE : 0,
	    .body_size = status_size(r),
	    .view = r->me.view,
	    .seq = r->executed,
	    .digest32 = &said.standing,
	    .body = &said,
	};
	if (member_others(&r->me) != 0)
		member_send(&r->me, member_others(&r->me), &draft, out);
}

static void
on_status(struct neobft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct wide_standing said = {0};
	memcpy(&said.standing, h->digest, sizeof(said.standing));
	memcpy(&said, m->body, status_size(r));
	const struct standing standing = said.standing;
	struct peer *p = &r->peers[h->sender];
	leniency_gaps_note(&r->leniency, &p->gaps, &r->me, p->heard_ns);
	p->heard_ns = r->me.now_ns;
	p->executed = h->seq;
	replica_set hears = set_join(standing.hears, said.hears_upper);
	if (set_has(hears, r->me.config.self))
		p->linked_ns = r->me.now_ns;
	if (set_has(hears, h->sender))
		p->fetching_ns = r->me.now_ns;
	if (set_has(hears, h->sender) && h->seq < r->start.seq)
		p->fetched_rank = r->start.rank;
	if (standing.early != 0) {
		p->lagged_ns = r->me.now_ns;
		p->lag_ns = max_u64(p->lag_ns, standing.early == 1 ? TIME_NEVER : standing.early);
		p->stuck_ns = p->stuck_ns != 0 ? p->stuck_ns : r->me.now_ns;
		return;
	}
	/* A pause of this replica or its link would pass for a write, and excuse a hung disk. */
	uint64_t run_ns = min_u64(p->lagged_ns - p->stuck_ns, p->lag_ns);
	if (p->stuck_ns != 0 && p->stuck_ns >= leniency_woken_ns(&r->leniency, &r->me))
		p->write_ns = max_u64(p->write_ns, run_ns);
	p->stuck_ns = 0;
	p->lag_ns = 0;
	p->rank = max_u64(p->rank, standing.rank); /* a liar may replay an old one */
	p->stable_seq = max_u64(p->stable_seq, standing.stable);
	r->behind |= standing.rank > r->start.rank;
	/* Answers wait for the disk, and would use up the envelopes that an early STATUS needs. */
	if (disk_lag_is_long(&r->lag, &r->me) &&
	    r->me.now_ns - p->answered_ns < r->me.config.view_timeout_ns)
		return;
	/* The answers to a burst of equal questions would crowd out those of other replicas. */
	bool repeated = standing.rank == p->asked_rank && standing.stable == p->asked_stable;
	if (repeated && r->me.now_ns - p->answered_ns < r->tick_ns / 16)
		return;
	p->asked_rank = standing.rank;
	p->asked_stable = standing.stable;
	p->answered_ns = r->me.now_ns;
	if (standing.rank < r->start.rank)
		neobft_begin_show(r, replica_bit(h->sender), out);
	if (standing.rank < r->start.rank || standing.stable < r->voted ||
	    standing.stable < r->stable)
		neobft_sync_say(r, replica_bit(h->sender), standing.stable, out);
}

static void
lag_probe(struct neobft *r, struct outbox *out)
{
	if (!disk_lag_probe_is_due(&r->lag, &r->me))
		return;
	struct word word = {.type = NEOBFT_PROBE, .seq = r->me.now_ns};
	member_say(&r->me, replica_bit(r->me.config.self), &word, out);
	out->sends[out->sends_count - 1].flags |= SEND_SYNCED;
}

/* A link that delivers in bursts would release all repeats at once, and overflow the queue. */
static bool
repeats_pile_up(const struct neobft *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count && !r->active; i++) {
		const struct peer *p = &r->peers[i];
		if (r->me.now_ns - p->heard_ns < 2 * gaps_ns(&p->gaps))
			return true;
	}
	return false;
}

static void
on_tick(struct neobft *r, const struct event *event, struct outbox *out)
{
	if (event->transferred > r->transferred) {
		r->transferred = event->transferred;
		r->transferred_ns = r->me.now_ns;
	}
	bool stuck = r->executed == r->tick_executed;
	bool probes = r->silent && r->active && !r->moving;
	bool troubled = !r->active || r->behind || r->moving || r->silent ||
			r->gap_ns != TIME_NEVER || r->voted > r->stable;
	r->tick++;
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	lag_probe(r, out);
	bool lags = disk_lag_is_long(&r->lag, &r->me);
	if (lags)
		status_say(r, true, out);
	if (lags ? r->tick % NEOBFT_TICKS_PER_TIMEOUT != 0
		 : r->tick % NEOBFT_TICKS_IDLE != 0 && repeats_pile_up(r)) {
		neobft_source_ping(r, out);
		return;
	}
	r->tick_executed = r->executed;
	if (troubled || r->tick % NEOBFT_TICKS_IDLE == 0)
		status_say(r, false, out);
	r->behind = false;
	if (neobft_speaks(r) && r->voted > r->stable)
		neobft_sync_say(r, member_others(&r->me), r->stable, out);
	neobft_probe_tick(r, probes, out);
	stuck |= lag_is_overdue(&r->log_lag, &r->me, r->executed, r->proven.seq);
	/* Others may have dropped what is fetched, for a later one. */
	if ((!r->moving && (r->stranded || stuck)) || r->fetching.seq != 0)
		neobft_sync_catch_up(r, out);
	neobft_source_ping(r, out);
	neobft_view_tick(r, out);
}

/* ---- events -------------------------------------------------------------- */

/* Sums of these numbers cannot overflow. */
static bool
is_bounded(const struct message_header *h)
{
	return h->seq <= UINT64_MAX / 2 && h->view <= UINT64_MAX / 2;
}

/* A FETCH binds nobody, so it has no proof. */
static bool
fetch_fits(const struct neobft *r, const struct message_header *h)
{
	return h->proof == PROOF_NONE && h->sender < r->me.config.replicas_count &&
	       h->sender != r->me.config.self && is_bounded(h);
}

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(MESSAGE_ORDERED, NULL, FROM_ANYONE, BODY_ANY, neobft_log_screen(r, m, claims), \
	    neobft_log_on_stamp(r, event, out), IGNORED) \
	ROW(MESSAGE_TICK, NULL, FROM_ANYONE, BODY_ANY, neobft_log_screen(r, m, claims), \
	    neobft_log_on_stamp(r, event, out), IGNORED) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    h->size <= r->me.config.request_size_max, neobft_source_relay(r, h, out), IGNORED) \
	ROW(NEOBFT_STATUS, "STATUS", FROM_PEER, status_size(r), is_bounded(h), \
	    on_status(r, m, out), IGNORED) \
	ROW(NEOBFT_WISH, "WISH", FROM_PEER, 0, is_bounded(h), neobft_view_on_wish(r, h, out), \
	    IGNORED) \
	ROW(NEOBFT_VIEW_CHANGE, "VIEW-CHANGE", FROM_PEER, 0, is_bounded(h), \
	    neobft_view_on_change(r, h, out), IGNORED) \
	ROW(NEOBFT_VIEW_START, "VIEW-START", FROM_PEER, 0, is_bounded(h), \
	    neobft_view_on_start(r, h, out), IGNORED) \
	ROW(NEOBFT_VIEW_CONFIRM, "VIEW-CONFIRM", FROM_SIGNER, sizeof(struct start), \
	    is_bounded(h), neobft_begin_on_confirm(r, m, out), IGNORED) \
	ROW(NEOBFT_VIEW_BEGUN, "VIEW-BEGUN", FROM_ANYONE, BODY_ANY, \
	    neobft_begin_screen_begun(r, m, claims), neobft_begin_on_begun(r, m, out), IGNORED) \
	ROW(NEOBFT_SYNC, "SYNC", FROM_PEER, 0, is_bounded(h), neobft_sync_on_message(r, h, out), \
	    IGNORED) \
	ROW(NEOBFT_STABLE, "STABLE", FROM_PEER, 0, is_bounded(h), \
	    neobft_sync_on_stable(r, h, out), IGNORED) \
	ROW(NEOBFT_FETCH, "FETCH", FROM_ANYONE, 0, fetch_fits(r, h), \
	    neobft_log_on_fetch(r, h, out), IGNORED) \
	ROW(NEOBFT_PROBE, "PROBE", FROM_ANYONE, 0, neobft_probe_fits(r, m), \
	    neobft_probe_on_message(r, m, out), IGNORED) \
	ROW(NEOBFT_PING, "PING", FROM_NOBODY, 0, false, IGNORED, IGNORED) \
	ROW(NEOBFT_BACKLOG, "BACKLOG", FROM_NOBODY, 0, false, IGNORED, IGNORED) \
	ROW(NEOBFT_PADDING, "PADDING", FROM_NOBODY, 0, false, IGNORED, IGNORED)

#define TIMERS(ROW) \
	ROW(WHEN(neobft_execute_ready(r)), neobft_execute_deliver(r, out)) \
	ROW(r->gap_ns, neobft_log_on_gap(r, out)) \
	ROW(r->tick_at_ns, on_tick(r, event, out))
/* clang-format on */

DISPATCH_MESSAGES(struct neobft, MESSAGES, neobft_type_name);
DISPATCH_TIMERS(struct neobft, TIMERS);

/* The first event that is none of the journal's. */
static void
life_begin(struct neobft *r, const struct event *event, struct outbox *out)
{
	r->nonce = neobft_nonce(&r->me.config, event);
	r->change_ns = r->me.now_ns;
	r->trusted_ns = r->me.now_ns;
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	if (r->remembered)
		neobft_remember_resume(r, out);
	if (!r->active)
		neobft_view_stand(r, out);
}

static void
step(void *self, const struct event *event, struct outbox *out)
{
	struct neobft *r = self;
	member_on_event(&r->me, event);
	if (__builtin_expect(r->nonce == 0, 0)) {
		if (event->type != EVENT_MESSAGE && event->type != EVENT_TIMEOUT) {
			neobft_remember_step(r, event, out);
			return;
		}
		life_begin(r, event, out);
	}
	DISPATCH_EVENT(r, event, out, neobft_execute_on_executed, neobft_execute_on_state);
	if (__builtin_expect(r->news != 0, 0))
		neobft_remember_news(r, out);
}

/* ---- what others ask ----------------------------------------------------- */

static void
audit(const void *self)
{
	const struct neobft *r = self;
	const struct peer *me = &r->peers[r->me.config.self];
	check(r->executed <= r->delivered || r->moving);
	check(r->anchor <= r->top);
	if (neobft_log_place(r, r->top + 1)->seq == r->top + 1)
		check(neobft_log_place(r, r->top + 1)->rank == r->start.rank);
	check(r->top - r->anchor < r->slots_count);
	if (!r->moving && !r->stranded)
		check(r->delivered <= r->top + (r->tail ? 1 : 0));
	if (r->active)
		check(r->start.rank == r->me.view + 1 && !r->starting);
	check(r->made.rank <= r->me.view + 1);
	if (me->stand.present && !r->active && me->stand.view == r->me.view)
		check(me->stand.bound <= r->bound || me->stand.leaving.rank < r->start.rank);
	check(me->stand.bound <= me->stand.leaving.seen);
	check(r->bundles_given - r->bundles_done <= NEOBFT_BUNDLES_MAX);
}

static enum machine_lack
lacks(const void *self)
{
	const struct neobft *r = self;
	for (uint32_t i = 0; i < r->me.config.sequencers_count; i++) {
		if (neobft_source_is_alive(r, &r->sources[i]))
			return r->active ? LACKS_NOTHING : LACKS_LEADER;
	}
	return LACKS_SEQUENCER;
}

DISPATCH_GETTER(struct neobft, uint64_t, log_view, r->start.rank - (r->start.rank > 0));
DISPATCH_GETTER(struct neobft, uint16_t, leader, (uint16_t)neobft_leader(r));
DISPATCH_GETTER(
    struct neobft, bool, recovering, r->remembered && r->tick_at_ns == 0 ? r->lost : r->silent);

DISPATCH_FIGURES(struct neobft, figures, GAUGE("view", me.view), GAUGE("stable", stable),
    GAUGE("executed_seq", executed), COUNTER("view_changes", figures.view_changes),
    COUNTER("new_views", figures.new_views), COUNTER("violations", figures.conflicts),
    COUNTER("gaps", figures.gaps), COUNTER("fetches", figures.fetches),
    COUNTER("rollbacks", figures.rollbacks), COUNTER("transfers", figures.transfers),
    COUNTER("uncovered", figures.uncovered));

const struct machine neobft_replica = {
    .sends_per_step = NEOBFT_SENDS_PER_STEP,
    .large_per_step = 1,
    .deliveries_per_step = NEOBFT_BUNDLES_MAX + 4,
    .keeps_per_step = NEOBFT_KEEPS_PER_STEP,
    .slots_spare = slots_spare,
    .restates_rivals = true, /* or six intervals that only the sequencer has vouched for */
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
    .view = dispatch_view,
    .leader = leader,
    .recovering = recovering,
    .lacks = lacks,
    .figures = figures,
    .restate = neobft_remember_restate,
    .accepted = neobft_remember_accepted,
    .log_view = log_view,
};
