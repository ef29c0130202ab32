/* SPDX-License-Identifier: Apache-2.0 */
/*
 * View changes (TOCS'02, section 3.2.4): VIEW-CHANGE and NEW-VIEW are always
 * signed, so anybody can pass them on; P and Q are claims without proof, and
 * decide.c chooses what the new view starts from. See replica.h. One core.
 */
#include "protocols/pbft/replica.h"

struct decide_config
view_change_config(const struct pbft *r)
{
	return (struct decide_config){
	    .quorum = r->me.quorum,
	    .weak = quorum_weak(r->me.config.faults),
	    .interval = r->interval,
	    .window_log = r->window_log,
	};
}

uint32_t
view_change_size_max(const struct protocol_config *config)
{
	uint64_t window = 2ull * config->checkpoint_interval;
	uint64_t entries = CHECKPOINTS_KEPT + 1 + window * (1 + QSET_MAX);
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct view_change_head) +
			  entries * sizeof(struct view_change_entry) + SIGNATURE_SIZE);
}

uint32_t
view_change_new_view_size_max(const struct protocol_config *config)
{
	uint64_t digests = config->replicas_count + 2ull * config->checkpoint_interval;
	return (uint32_t)(sizeof(struct message_header) + sizeof(struct new_view_head) +
			  digests * 32 + signers_tail_max(config->replicas_count) + SIGNATURE_SIZE);
}

/* ---- timers ---------------------------------------------------------------- */

replica_set
view_change_askers(const struct pbft *r, uint64_t view)
{
	return column_at_least(changes_asked(&r->changes), view);
}

/* More time cures no wrong clock, bad MAC or undecidable set, though the primary is heard. */
static uint64_t
timeout_ns(const struct pbft *r)
{
	uint32_t doublings = r->backoff.doublings;
	if (doublings > HEARTBEAT_BACKOFF_FREE &&
	    (r->active ? r->refused > r->committed : r->undecidable))
		doublings = HEARTBEAT_BACKOFF_FREE;
	return max_u64(churn_timeout_ns(&r->churn, &r->me),
	    heartbeat_timeout_ns(&r->heartbeat, doublings, changes_asked(&r->changes)));
}

static bool
slots_wait(const struct pbft *r)
{
	/* What has been executed tentatively is waited for until it is committed. */
	uint64_t done = replica_done(r);
	bool siblings = r->frontier > r->committed;
	/* One that recovers may be the primary itself: then nobody else would lead it on. */
	bool recovering = r->awaited > r->committed && RULE(PBFT_IDLE_SILENT);
	return (r->highest > done || siblings || recovering) && !r->checkpoints.moving;
}

/* What this instance has decided is not executed, for a sibling's slots are missing. */
static bool
siblings_are_late(const struct pbft *r)
{
	return r->active && r->delivered > r->executed && r->delivered == r->committed &&
	       siblings_have_stalled(&r->siblings, &r->me);
}

static bool
slot_is_owed(const struct pbft *r)
{
	return r->committed < siblings_slot_owed(&r->me, r->frontier, r->executed) &&
	       log_votable(r, r->committed + 1);
}

void
view_change_await(struct pbft *r, uint64_t recovery)
{
	if (!slots_wait(r))
		r->progress_ns = r->me.now_ns;
	r->awaited = recovery;
}

void
view_change_on_frontier(struct pbft *r, uint64_t frontier)
{
	/* Slots that siblings have passed are waited for although nobody asks for anything. */
	if (frontier != r->frontier &&
	    (!slots_wait(r) || (siblings_are_late(r) && !slot_is_owed(r))))
		r->progress_ns = r->me.now_ns;
	r->frontier = frontier;
}

bool
view_change_waits(const struct pbft *r)
{
	return r->requests.pool.count > 0 || slots_wait(r);
}

static bool
is_resigned(const struct pbft *r)
{
	return !r->silent && !r->checkpoints.moving &&
	       resignation_ends(&r->heartbeat.resignation, &r->me, r->me.view);
}

/*
 * "A backup is waiting for a request if it received a valid request and has not
 * executed it" (OSDI'99, 4.4). The timer is for the oldest one, so that one
 * client cannot be left out for ever while others are served, and for the
 * lowest sequence number that something is known of. A primary stays while all
 * others do: alone, it would stop the view for them. But not when one has left,
 * which may lack just what the primary lacks, for f + 1 must ask before all go.
 */
static uint64_t
patience_ends(const struct pbft *r)
{
	uint64_t at_ns = TIME_NEVER;
	if (r->silent || r->checkpoints.moving)
		return TIME_NEVER;
	if (is_resigned(r))
		return 0;
	if (!r->active)
		return r->full_ns == 0 ? TIME_NEVER : r->full_ns + timeout_ns(r);
	if (replica_leads(r) && r->asked_max <= r->me.view)
		return TIME_NEVER;
	if (r->requests.pool.count > 0)
		at_ns = r->requests.head_ns + timeout_ns(r);
	if (slots_wait(r) && r->progress_ns + timeout_ns(r) < at_ns)
		at_ns = r->progress_ns + timeout_ns(r);
	return at_ns;
}

uint64_t
view_change_deadline(const struct pbft *r)
{
	return patience_ends(r);
}

/* Batches are executed, and the oldest request cannot be through yet on so slow a network. */
static bool
network_is_late(const struct pbft *r)
{
	const struct pool *pool = &r->requests.pool;
	return r->active && pool->first != 0 &&
	       r->me.now_ns - r->siblings.executed_ns < r->me.config.view_timeout_ns &&
	       r->me.now_ns - pool->cells[pool->first - 1].arrived_ns <
		   PBFT_REQUEST_TRIPS * r->watch.measured.network_ns;
}

void
view_change_on_timer(struct pbft *r, struct outbox *out)
{
	if (is_resigned(r)) {
		view_change_begin(r, r->heartbeat.resignation.target,
		    "leaves view %lu for %lu, executed %lu: its primary resigns", out);
		return;
	}
	/* Else instances would find out one after the other that they need a dead replica. */
	bool viable = heartbeat_may_be_viable(
	    &r->heartbeat, r->backoff.doublings, changes_asked(&r->changes));
	if (patience_ends(r) <= r->me.now_ns &&
	    ((siblings_are_late(r) && viable) || network_is_late(r))) {
		/* This instance's primary is not to blame: the wait begins anew. */
		if (network_is_late(r) || siblings_excuse(&r->siblings, &r->requests, r->executed))
			r->requests.head_ns = r->me.now_ns;
		if (network_is_late(r) || !slot_is_owed(r))
			r->progress_ns = r->me.now_ns;
	}
	if (patience_ends(r) <= r->me.now_ns) {
		backoff_on_failure(&r->backoff, BACKOFF_DOUBLINGS_MAX);
		view_change_begin(r, r->me.view + 1,
		    r->active ? "leaves view %lu for %lu, executed %lu: a request waits too long"
			      : "leaves view %lu for %lu, executed %lu: its primary made none",
		    out);
	}
}

void
view_change_if_slow(struct pbft *r, struct outbox *out)
{
	struct watch_view view = {r->me.view,
	    bft_primary(&r->me.config, r->me.config.instance, r->me.view),
	    view_change_askers(r, r->me.view + 1)};
	r->undecidable =
	    r->backoff.doublings > HEARTBEAT_BACKOFF_FREE && new_view_is_undecidable(r);
	if (r->active && !r->silent && watch_deposes(&r->watch, view, out))
		view_change_begin(r, r->me.view + 1,
		    "leaves view %lu for %lu, executed %lu: its primary is slow", out);
}

/* ---- leaving a view --------------------------------------------------------- */

void
view_change_begin(struct pbft *r, uint64_t view, const char *cause, struct outbox *out)
{
	check(view > r->me.view);
	outbox_note(out, cause, r->me.view, view, r->executed);
	bool slow = r->watch.complaints_ns[r->me.config.self] > r->me.now_ns ||
		    (r->heartbeat.slow & replica_orderer(r)) != 0;
	if (r->active && !slow && !resignation_ends(&r->heartbeat.resignation, &r->me, r->me.view))
		signing_on_failure(&r->signing, &r->requests, r->backoff.doublings, out);
	if (r->active && replica_leads(r) && r->backoff.progress > 0)
		r->changes.spoiled = 0;
	r->me.view = view;
	r->active = false;
	r->full_ns = 0;
	r->new_view_due = false;
	r->new_view_late = false;
	r->undecidable = false;
	r->withheld = 0;
	r->siblings.excuse.place = 0;
	r->reprepare_next = 0;
	r->figures.view_changes++;
	changes_advance(&r->changes);
	/* "stops accepting messages (other than checkpoint, view-change, and new-view)" */
	execute_undo_tentative(r, out);
	r->change_due = !r->silent;
}

/* ---- lives ------------------------------------------------------------------- */

static void
change_forget(struct pbft *r, uint16_t replica, struct change *c)
{
	if (c->view == 0 || !lives_is_former(&r->lives, replica, c->life))
		return;
	/* A liar could tell of another batch in each life, so that no fetch is ever given up. */
	if (c->view == r->me.view)
		r->withheld |= replica_bit(replica);
	c->view = 0;
}

static void
changes_forget(struct pbft *r, uint16_t replica)
{
	if (!RULE(PBFT_FORMER_CHANGES))
		return;
	/* A view that was entered stands: others need what it was made of. */
	if (!r->active)
		change_forget(r, replica, &r->changes.now[replica]);
	change_forget(r, replica, &r->changes.next[replica]);
}

static void
lives_apply(struct pbft *r)
{
	for (uint16_t i = 0; i < r->me.config.replicas_count; i++)
		changes_forget(r, i);
	if (r->silent && lives_raise(&r->lives))
		recover_anew(r);
	if (!RULE(PBFT_LIFE_UNACKNOWLEDGED))
		r->lives.own = lives_announced(&r->lives);
}

void
view_change_on_life(struct pbft *r, const struct message *m)
{
	lives_on_message(&r->lives, m);
	lives_apply(r);
}

void
view_change_learn(struct pbft *r, const uint8_t *list, uint32_t size)
{
	if (size == 0)
		return;
	lives_learn(&r->lives, list, size);
	lives_apply(r);
}

/* Is it of a life that its sender has lost the memory of? */
static bool
change_is_former(const struct pbft *r, const struct message *m)
{
	const struct view_change_head *head = (const void *)m->body;
	return lives_is_former(&r->lives, m->header->sender, head->life) &&
	       RULE(PBFT_FORMER_CHANGES);
}

/* The own are of use only where a NEW-VIEW names them: see changes_endorsable(). */
static bool
is_own_former(const struct pbft *r, uint16_t sender, uint64_t life)
{
	return sender == r->me.config.self && life < r->lives.own && RULE(PBFT_OWN_FORMER);
}

bool
view_change_own_is_held(const struct pbft *r)
{
	const struct change *own = &r->changes.now[r->me.config.self];
	return own->view == r->me.view && !is_own_former(r, r->me.config.self, own->life);
}

static uint32_t
entries_p(const struct pbft *r, struct view_change_entry *list)
{
	uint32_t count = 0;
	for (uint64_t seq = r->checkpoints.stable + 1; seq <= r->checkpoints.stable + r->window_log;
	     seq++) {
		const struct slot *s = &r->slots[seq % r->slots_count];
		if (s->seq != seq || !s->has_p)
			continue;
		if (list != NULL) {
			list[count] = (struct view_change_entry){.seq = seq, .view = s->p.view};
			memcpy(list[count].digest32, s->p.digest32, 32);
		}
		count++;
	}
	return count;
}

static uint32_t
entries_q(const struct pbft *r, struct view_change_entry *list)
{
	uint32_t count = 0;
	for (uint64_t seq = r->checkpoints.stable + 1; seq <= r->checkpoints.stable + r->window_log;
	     seq++) {
		const struct slot *s = &r->slots[seq % r->slots_count];
		for (uint32_t i = 0; s->seq == seq && i < s->q.count; i++) {
			const struct seen *q = &s->q.entries[i];
			if (list != NULL) {
				list[count] =
				    (struct view_change_entry){.seq = seq, .view = q->view};
				memcpy(list[count].digest32, q->digest32, 32);
			}
			count++;
		}
	}
	return count;
}

/* C: what this replica could serve: its stable checkpoint and those above that it votes for. */
static uint32_t
entries_c(const struct pbft *r, struct view_change_entry *list)
{
	uint32_t count = 0;
	for (uint64_t i = 0; i < CHECKPOINTS_KEPT; i++) {
		uint64_t seq = r->checkpoints.stable + i * r->interval;
		const struct checkpoint *c = checkpoints_own(&r->checkpoints, seq);
		if (i > 0 && (c == NULL || seq > r->executed))
			continue;
		if (seq > r->committed || (seq > r->checkpoints.votable && RULE(PBFT_LISTS_AHEAD)))
			continue;
		if (list != NULL) {
			list[count] = (struct view_change_entry){.seq = seq};
			memcpy(list[count].digest32, i > 0 ? c->digest32 : r->checkpoints.stable32,
			    32);
		}
		count++;
	}
	return count;
}

/* Signed, to everybody: the own copy comes back and is kept with the others'. */
void
view_change_send(struct pbft *r, struct outbox *out)
{
	struct view_change_head head = {
	    .stable = r->checkpoints.stable,
	    .life = r->lives.own,
	    .checkpoints_count = entries_c(r, NULL),
	    .prepared_count = entries_p(r, NULL),
	    .preprepared_count = entries_q(r, NULL),
	};
	uint32_t entries = head.checkpoints_count + head.prepared_count + head.preprepared_count;
	struct draft draft = {
	    .type = PBFT_VIEW_CHANGE,
	    .proof = PROVEN_BY(PROOF_SIGNATURE),
	    .body_size = (uint32_t)(sizeof(head) + entries * sizeof(struct view_change_entry)),
	    .view = r->me.view,
	    .seq = r->checkpoints.stable,
	};
	if (!view_change_own_is_held(r))
		r->changes.now[r->me.config.self].view = 0;
	remember_view(r, out);
	uint8_t *body = member_send(&r->me, r->me.everybody, &draft, out);
	struct view_change_entry *list = (void *)(body + sizeof(head));
	memcpy(body, &head, sizeof(head));
	list += entries_c(r, list);
	list += entries_p(r, list);
	entries_q(r, list);
	r->change_due = false;
}

/* ---- VIEW-CHANGE ------------------------------------------------------------ */

enum verdict
view_change_screen(const struct pbft *r, const struct message *m, struct claims *claims)
{
	const struct message_header *h = m->header;
	struct decide_config config = view_change_config(r);
	struct view_change c;
	if ((h->proof != PROOF_SIGNATURE && RULE(PBFT_UNSIGNED)) ||
	    h->sender >= r->me.config.replicas_count || h->view < r->me.view || h->view == 0 ||
	    h->size > r->changes.sizes.view_change)
		return VERDICT_DROP;
	/* One a view and replica, and it costs a signature: the first is kept. */
	bool here = changes_find(&r->changes, h->sender, h->view) != NULL;
	if (here && !changes_wants(&r->changes, h))
		return VERDICT_DROP;
	if (!view_change_parse(&config, h->view, m->body, m->body_size, &c))
		return VERDICT_DROP;
	const struct view_change_head *head = (const void *)m->body;
	if ((change_is_former(r, m) || is_own_former(r, h->sender, head->life)) &&
	    !changes_wants(&r->changes, h))
		return VERDICT_DROP;
	claims_add_message(claims, m, h->sender, r->me.config.self);
	return VERDICT_STEP;
}

replica_set
view_change_sound(const struct pbft *r)
{
	return RULE(PBFT_FORMER_CHANGES) ? changes_sound(&r->changes, &r->lives)
					 : changes_held(&r->changes);
}

/*
 * "if a replica receives a set of f+1 valid view-change messages from other
 * replicas for views greater than its current view, it sends a view-change
 * message for the smallest view in the set" (OSDI'99, 4.5.2).
 */
void
view_change_join(struct pbft *r, struct outbox *out)
{
	uint64_t smallest = views_to_join(&r->me, changes_asked(&r->changes));
	uint64_t wanted = r->changes.next[replica_primary(r, r->me.view)].view;
	if (smallest != 0 && !r->silent) {
		view_change_begin(
		    r, smallest, "leaves view %lu for %lu, executed %lu: f + 1 others did", out);
	} else if (r->me.config.durable && r->active && !r->silent && wanted > r->me.view) {
		/*
		 * One that comes back from its disk does not lead on: see remember.c. One that
		 * resigns may skip replicas that are down, and this can overtake its resignation.
		 */
		uint64_t view = resignation_grant(
		    &r->heartbeat.resignation, &r->me, r->me.view, wanted - r->me.view);
		view_change_begin(
		    r, view, "leaves view %lu for %lu, executed %lu: its primary did", out);
	}
}

/* "waits for 2f+1 view-change messages for view v+1" before its timer runs. */
void
view_change_start_timer(struct pbft *r)
{
	if (r->active || r->full_ns != 0)
		return;
	/* Who has gone on to a higher view will not send one for this any more, but it left. */
	replica_set left = changes_held(&r->changes) | view_change_askers(r, r->me.view + 1);
	/* Nor will one that has entered and then restarted: the journal has no VIEW-CHANGEs. */
	for (uint32_t i = 0; i < r->me.config.replicas_count && r->me.config.durable; i++)
		left |= r->peers[i].entered >= r->me.view ? replica_bit(i) : 0;
	if (quorum_count(left) >= r->me.quorum)
		r->full_ns = r->me.now_ns;
}

static void
changes_gathered(struct pbft *r)
{
	if (r->active)
		return;
	view_change_start_timer(r);
	if (quorum_count(view_change_sound(r)) < r->me.quorum)
		return;
	r->new_view_due = replica_leads(r) && !r->silent;
	r->new_view_late = false;
}

void
view_change_on_message(struct pbft *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	const struct view_change_head *head = (const void *)m->body;
	if (change_is_former(r, m)) {
		if (!changes_wants(&r->changes, h))
			return;
		if (RULE(PBFT_LIFE_UNSHARED))
			lives_share(&r->lives);
		new_view_refuse(r,
		    "leaves view %lu for %lu, executed %lu: its NEW-VIEW names a former life", out);
		return;
	}
	bool kept = changes_add(&r->changes, m, head->life);
	if (h->view > r->asked_max && h->sender != r->me.config.self)
		r->asked_max = h->view;
	if (!kept)
		return;
	changes_gathered(r);
	if (h->view > r->me.view)
		view_change_join(r, out);
	if (r->changes.offered.view != 0)
		new_view_try(r, out);
}
