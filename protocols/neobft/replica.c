/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's machine: memory, events, timers, and what those lack who are behind. See replica.h.
 */
#include "protocols/neobft/replica.h"

/* ---- memory ------------------------------------------------------------------------------- */

/* With a journal, what leads to a view's beginning stays until that is stable. */
static uint32_t
slots_spare(const struct protocol_config *config)
{
	return 2 * config->checkpoint_interval;
}

/* See neobft_last(). */
static uint64_t
slots_count(const struct protocol_config *config)
{
	return 4ull * config->checkpoint_interval + 1 + (config->durable ? slots_spare(config) : 0);
}

static size_t
size(const struct protocol_config *config)
{
	size_t slots = slots_count(config);
	return bft_rounded(sizeof(struct neobft)) + bft_rounded(slots * sizeof(struct entry)) +
	       bft_rounded(config->slots_count * sizeof(uint64_t)) +
	       slots * neobft_log_message_size(config) +
	       (size_t)NEOBFT_BUNDLES_MAX * NEOBFT_BUNDLE_SIZE;
}

static void
init(void *self, const struct protocol_config *config)
{
	struct neobft *r = self;
	uint8_t *at = (uint8_t *)self + bft_rounded(sizeof(*r));
	check(config->instances_count == 1 && config->sequencers_count > 0);
	check(config->sequencers_count <= NEOBFT_SOURCES_MAX);
	member_init(&r->me, config);
	r->interval = config->checkpoint_interval;
	r->slots_count = slots_count(config);
	r->tick_ns = config->view_timeout_ns / NEOBFT_TICKS_PER_TIMEOUT + 1;
	r->silent = config->restarted && RULE(NEOBFT_AMNESIA);
	r->message_size = neobft_log_message_size(config);
	r->gap_ns = TIME_NEVER;
	r->entries = (struct entry *)(void *)at;
	at += bft_rounded(r->slots_count * sizeof(struct entry));
	r->whole = (uint64_t *)(void *)at;
	at += bft_rounded(config->slots_count * sizeof(uint64_t));
	r->messages = at;
	r->bundles = at + r->slots_count * r->message_size;
}

static uint32_t
claims_per_message(const struct protocol_config *config)
{
	return 3 + config->replicas_count; /* a VIEW-BEGUN's */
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
	uint32_t begun = (uint32_t)(sizeof(struct message_header) + sizeof(struct begun)) + 64;
	return ordered > begun ? ordered : begun;
}

/* ---- those who are behind ---------------------------------------------------------------------
 */

static void
status_say(const struct neobft *r, struct outbox *out)
{
	struct standing standing = {.rank = r->start.rank, .stable = r->stable};
	for (uint32_t i = 0; i < r->me.config.replicas_count && !r->silent; i++) {
		if (r->me.now_ns - r->peers[i].heard_ns <= 2 * r->me.config.view_timeout_ns)
			standing.hears |= replica_bit(i);
	}
	struct word word = {
	    .type = NEOBFT_STATUS,
	    .view = r->me.view,
	    .seq = r->executed,
	    .digest32 = (const uint8_t *)&standing,
	};
	neobft_tell(r, &word, out);
}

static void
on_status(struct neobft *r, const struct message_header *h, struct outbox *out)
{
	struct standing standing;
	memcpy(&standing, h->digest, sizeof(standing));
	struct peer *p = &r->peers[h->sender];
	p->rank = standing.rank;
	p->heard_ns = r->me.now_ns;
	if ((standing.hears & replica_bit(r->me.config.self)) != 0)
		p->linked_ns = r->me.now_ns;
	r->behind |= standing.rank > r->start.rank;
	if (standing.rank < r->start.rank)
		neobft_begin_show(r, replica_bit(h->sender), out);
	if (standing.rank < r->start.rank || standing.stable < r->voted ||
	    standing.stable < r->stable)
		neobft_sync_say(r, replica_bit(h->sender), standing.stable, out);
}

/* It asks its sequencer to number a message of its own, and recovers when that is stable. */
static void
probe_send(const struct neobft *r, struct outbox *out)
{
	struct letter letter = {.type = NEOBFT_PROBE, .proof = PROOF_MAC, .seq = r->nonce};
	uint32_t node = r->me.config.replicas_count + neobft_source(r);
	struct send *send = outbox_send(out, replica_bit(node));
	send->flags |= SEND_FREE;
	outbox_write(out, send, &r->me.stamp, &letter);
}

static void
on_tick(struct neobft *r, struct outbox *out)
{
	bool stuck = r->executed == r->tick_executed;
	bool probes = r->silent && r->active && !r->moving;
	bool troubled = !r->active || r->behind || r->moving || r->silent ||
			r->gap_ns != TIME_NEVER || r->voted > r->stable;
	r->tick++;
	r->tick_at_ns = r->me.now_ns + r->tick_ns;
	r->tick_executed = r->executed;
	if (troubled || r->tick % NEOBFT_TICKS_IDLE == 0)
		status_say(r, out);
	r->behind = false;
	if (neobft_speaks(r) && r->voted > r->stable)
		neobft_sync_say(r, member_others(&r->me), r->stable, out);
	if (probes && (r->probe == 0 || r->probe_rank != r->start.rank))
		probe_send(r, out);
	/* Others may have dropped what is fetched, for a later one. */
	if ((!r->moving && (r->stranded || stuck)) || r->fetching.seq != 0)
		neobft_sync_catch_up(r, out);
	neobft_source_ping(r, out);
	neobft_view_tick(r, out);
}

/* ---- events -------------------------------------------------------------- */

static enum verdict
screen(const void *self, const struct message *m, struct claims *claims)
{
	const struct neobft *r = self;
	const struct message_header *h = m->header;
	if (h->type == MESSAGE_ORDERED || h->type == MESSAGE_TICK)
		return neobft_log_screen(r, m, claims);
	if (h->type == MESSAGE_REQUEST)
		return h->size <= r->me.config.request_size_max ? VERDICT_STEP : VERDICT_DROP;
	bool confirms = h->type == NEOBFT_VIEW_CONFIRM;
	uint32_t body = confirms ? sizeof(struct start) : 0;
	if (h->type == NEOBFT_VIEW_BEGUN)
		return neobft_begin_screen_begun(r, m, claims);
	if (h->type < NEOBFT_STATUS || h->type >= NEOBFT_PROBE || m->body_size != body ||
	    h->sender >= r->me.config.replicas_count || h->seq > UINT64_MAX / 2 ||
	    h->view > UINT64_MAX / 2 || (h->sender == r->me.config.self && !confirms))
		return VERDICT_DROP;
	/* It binds nobody. */
	if (h->type == NEOBFT_FETCH)
		return h->proof == PROOF_NONE ? VERDICT_STEP : VERDICT_DROP;
	if (h->proof != (confirms ? PROOF_SIGNATURE : r->me.config.protocol_proof))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

static void
on_message(struct neobft *r, const struct event *event, struct outbox *out)
{
	const struct message_header *h = event->message->header;
	switch (h->type) {
	case MESSAGE_ORDERED:
	case MESSAGE_TICK:
		neobft_log_on_stamp(r, event, out);
		break;
	case MESSAGE_REQUEST:
		neobft_source_relay(r, h, out);
		break;
	case NEOBFT_STATUS:
		on_status(r, h, out);
		break;
	case NEOBFT_WISH:
		neobft_view_on_wish(r, h, out);
		break;
	case NEOBFT_VIEW_CHANGE:
		neobft_view_on_change(r, h, out);
		break;
	case NEOBFT_VIEW_START:
		neobft_view_on_start(r, h, out);
		break;
	case NEOBFT_VIEW_CONFIRM:
		neobft_begin_on_confirm(r, event->message, out);
		break;
	case NEOBFT_VIEW_BEGUN:
		neobft_begin_on_begun(r, event->message, out);
		break;
	case NEOBFT_SYNC:
		neobft_sync_on_message(r, h, out);
		break;
	case NEOBFT_STABLE:
		neobft_sync_on_stable(r, h, out);
		break;
	case NEOBFT_FETCH:
		neobft_log_on_fetch(r, h, out);
		break;
	}
}

static void
on_timeout(struct neobft *r, struct outbox *out)
{
	if (neobft_execute_ready(r))
		neobft_execute_deliver(r, out);
	else if (r->gap_ns <= r->me.now_ns)
		neobft_log_on_gap(r, out);
	else if (r->tick_at_ns <= r->me.now_ns)
		on_tick(r, out);
}

/* The first event that is none of the journal's. */
static void
life_begin(struct neobft *r, const struct event *event, struct outbox *out)
{
	r->nonce = neobft_nonce(&r->me.config, event);
	r->change_ns = r->me.now_ns;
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
	r->me.now_ns = event->now_ns;
	r->me.wall_us = event->wall_us;
	if (__builtin_expect(r->nonce == 0, 0)) {
		if (event->type != EVENT_MESSAGE && event->type != EVENT_TIMEOUT) {
			neobft_remember_step(r, event, out);
			return;
		}
		life_begin(r, event, out);
	}
	switch (event->type) {
	case EVENT_MESSAGE:
		on_message(r, event, out);
		break;
	case EVENT_TIMEOUT:
		on_timeout(r, out);
		break;
	case EVENT_EXECUTED:
		neobft_execute_on_executed(r, &event->executed, out);
		break;
	case EVENT_STATE:
		neobft_execute_on_state(r, &event->moved, out);
		break;
	case EVENT_REMEMBERED:
	case EVENT_SUBMIT:
		break;
	}
	if (__builtin_expect(r->news != 0, 0))
		neobft_remember_news(r, out);
	r->figures.view = r->me.view;
	r->figures.stable = r->stable;
	r->figures.executed = r->executed;
}

static uint64_t
deadline(const void *self)
{
	const struct neobft *r = self;
	if (neobft_execute_ready(r))
		return 0;
	return r->gap_ns < r->tick_at_ns ? r->gap_ns : r->tick_at_ns;
}

/* ---- what others ask ----------------------------------------------------- */

static void
audit(const void *self)
{
	const struct neobft *r = self;
	const struct peer *me = &r->peers[r->me.config.self];
	check(r->executed <= r->delivered || r->moving);
	check(r->anchor <= r->top);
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

static bool
recovering(const void *self)
{
	const struct neobft *r = self;
	return r->remembered && r->tick_at_ns == 0 ? r->lost : r->silent;
}

static uint64_t
view(const void *self)
{
	const struct neobft *r = self;
	return r->me.view;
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
	const struct neobft *r = self;
	const struct neobft_figures *f = &r->figures;
	figures_add(list, "view", &f->view, false);
	figures_add(list, "stable", &f->stable, false);
	figures_add(list, "executed_seq", &f->executed, false);
	figures_add(list, "view_changes", &f->view_changes, true);
	figures_add(list, "new_views", &f->new_views, true);
	figures_add(list, "violations", &f->conflicts, true);
	figures_add(list, "gaps", &f->gaps, true);
	figures_add(list, "fetches", &f->fetches, true);
	figures_add(list, "rollbacks", &f->rollbacks, true);
	figures_add(list, "transfers", &f->transfers, true);
	figures_add(list, "uncovered", &f->uncovered, true);
}

const char *
neobft_type_name(uint8_t type)
{
	static const char *const names[NEOBFT_TYPES_END - BFT_TYPES_END] = {"STATUS", "WISH",
	    "VIEW-CHANGE", "VIEW-START", "VIEW-CONFIRM", "VIEW-BEGUN", "SYNC", "STABLE", "FETCH",
	    "PROBE", "PING"};
	return type >= BFT_TYPES_END && type < NEOBFT_TYPES_END ? names[type - BFT_TYPES_END]
								: bft_type_name(type);
}

const struct machine neobft_replica = {
    .sends_per_step = NEOBFT_SENDS_PER_STEP,
    .large_per_step = 1,
    .deliveries_per_step = NEOBFT_BUNDLES_MAX + 4,
    .keeps_per_step = NEOBFT_KEEPS_PER_STEP,
    .slots_spare = slots_spare,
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
    .restate = neobft_remember_restate,
    .retransmissions = none,
};
