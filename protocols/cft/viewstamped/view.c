/* SPDX-License-Identifier: Apache-2.0 */
/*
 * View changes (section 4.2). A replica that loses patience says which view it wants, and
 * stays in its own until a majority wants that one or a later one: so who cannot hear the
 * others takes nobody along, and numbers grow no faster than views are tried. Then all of
 * them leave, and tell the new primary where they stand. Logs travel by FETCH, not in the
 * messages. See replica.h. One core.
 */
#include "protocols/cft/viewstamped/replica.h"

/* ---- messages --------------------------------------------------------------------- */

uint32_t
vr_summary_size(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct summary) + config->replicas_count * 8u;
}

uint32_t
vr_view_body_size(const struct vr *r, uint8_t type)
{
	uint32_t tail_size = r->hooks.tail_size != NULL ? r->hooks.tail_size(r, type) : 0;
	return vr_summary_size(&r->me.config) + tail_size;
}

static uint64_t
rumour(const struct vr *r)
{
	return r->rumour > r->decided ? r->rumour : r->decided;
}

/* With one instance a commit-number is never newer than its holder's view. */
static void
rumour_note(struct vr *r, uint64_t committed)
{
	if (r->me.config.instances_count == 1 || committed <= rumour(r))
		return;
	r->rumour = committed;
	r->say_due |= !r->active;
}

void
vr_view_summarize(struct vr *r, uint8_t type, replica_set to, struct outbox *out)
{
	bool starts = type == VR_START_VIEW;
	struct summary summary = {
	    .committed = r->decided,
	    .log_view = starts ? r->started_log : vr_log_view(r),
	    .start = type == VR_DO_VIEW_CHANGE ? rumour(r) : r->started,
	};
	uint32_t head = vr_summary_size(&r->me.config);
	struct letter letter = {
	    .type = type,
	    .proof = r->me.config.protocol_proof,
	    .instance = r->me.config.instance,
	    .body_size = vr_view_body_size(r, type),
	    .view = r->me.view,
	    .seq = r->log.last,
	};
	if (to == 0)
		return;
	vr_lives_keep(r, out);
	uint8_t *body = outbox_write(out, outbox_send(out, to), &r->me.stamp, &letter);
	memcpy(body, &summary, sizeof(summary));
	memcpy(body + sizeof(summary), r->lives, r->me.config.replicas_count * sizeof(r->lives[0]));
	VR_HOOK(r->hooks.tail_write, r, type, body + head);
}

/* ---- timers ------------------------------------------------------------------------- */

/* The doubled timeout is for a primary that is slow. A dead one gets the configured timeout. */
static uint64_t
expiry_ns(const struct vr *r, uint64_t since_ns)
{
	uint64_t least_ns = since_ns + r->me.config.view_timeout_ns;
	if (r->backoff.doublings == 0)
		return least_ns;
	uint64_t most_ns = since_ns + vr_probe_timeout_ns(r);
	uint64_t alive_ns = vr_probe_alive_ns(r);
	return alive_ns < least_ns ? least_ns : alive_ns < most_ns ? alive_ns : most_ns;
}

static bool
slots_wait(const struct vr *r)
{
	return r->log.last > r->log.committed || r->heard > r->log.committed ||
	       r->frontier > r->log.committed;
}

bool
vr_view_is_idle_backup(const struct vr *r)
{
	return r->active && !vr_leads(r) && r->requests.pool.count == 0 && !slots_wait(r);
}

void
vr_view_on_frontier(struct vr *r, uint64_t frontier)
{
	if (frontier != r->frontier && !slots_wait(r))
		r->progress_ns = r->me.now_ns;
	r->frontier = frontier;
}

void
vr_view_on_heard(struct vr *r, uint64_t last)
{
	if (!slots_wait(r))
		r->progress_ns = r->me.now_ns;
	r->heard = max_u64(r->heard, last);
}

bool
vr_view_is_doubted(const struct vr *r)
{
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		if (r->peers[i].wanted > r->me.view)
			return true;
	}
	return false;
}

/*
 * For the oldest request, and for the lowest slot that something is known of. A primary
 * stays while all others do: it alone could not leave anyway.
 */
uint64_t
vr_view_deadline(const struct vr *r)
{
	uint64_t at_ns = TIME_NEVER;
	/* Transfers that bring no block could otherwise follow each other for ever. */
	bool fetches = r->apply.moving && !vr_repair_is_stuck(r);
	if (r->lost || fetches || r->wanted > r->me.view)
		return TIME_NEVER;
	if (!r->active)
		return expiry_ns(r, r->change_ns);
	if (r->requests.pool.count > 0)
		at_ns = r->requests.head_ns;
	if (slots_wait(r) && r->progress_ns < at_ns)
		at_ns = r->progress_ns;
	/* A leader's sequencer may be gone. */
	if (at_ns == TIME_NEVER || (vr_leads(r) && !r->hooks.sequenced && !vr_view_is_doubted(r)))
		return TIME_NEVER;
	return expiry_ns(r, at_ns);
}

/* All that this instance has decided is delivered, and a sibling's slots are missing. */
static bool
siblings_are_late(const struct vr *r)
{
	return r->active && r->apply.delivered > r->apply.executed &&
	       r->apply.delivered == r->log.committed &&
	       siblings_have_stalled(&r->siblings, &r->me);
}

void
vr_view_on_timer(struct vr *r, struct outbox *out)
{
	vr_probe_sequencer_judge(r);
	/* Others may lack what this replica has, and wait for the same primary in vain. */
	bool alone = !vr_view_is_doubted(r) || !RULE(VR_OTHERS_UNHEARD);
	if (siblings_are_late(r) && alone) {
		/* This instance's primary is not to blame: the wait begins anew. */
		if (siblings_excuse(&r->siblings, &r->requests, r->apply.executed))
			r->requests.head_ns = r->me.now_ns;
		if (r->log.committed >= siblings_slot_owed(&r->me, r->frontier, r->apply.executed))
			r->progress_ns = r->me.now_ns;
		if (vr_view_deadline(r) > r->me.now_ns)
			return;
	}
	vr_view_want(r, out);
}

/* ---- leaving a view ------------------------------------------------------------------- */

static void
view_set(struct vr *r, uint64_t view, struct outbox *out)
{
	check(view > r->me.view);
	if (RULE(VR_FORGETS_VIEWS))
		vr_remember_stand(r, view, out);
	VR_HOOK(r->hooks.before_leave, r);
	vr_view_assign(r, view);
	r->active = false;
	r->take.active = false;
	r->change_ns = r->me.now_ns;
	r->wanted = 0;
	r->heard = 0;
	r->urgent = 0;
	r->asked_ns = 0;
	memset(&r->complaints, 0, sizeof(r->complaints));
	r->siblings.excuse.place = 0;
	VR_HOOK(r->hooks.on_leave, r);
	r->progress.owed = 0; /* entries of the log that was this view's are not the next one's */
	reads_drop(&r->reads);
}

/* The highest view that a majority wants. What was said long ago counts no more. */
static uint64_t
view_wanted(const struct vr *r)
{
	uint32_t n = r->me.config.replicas_count;
	uint64_t wanted[BFT_REPLICAS_MAX];
	uint64_t fit_ns = vr_view_is_idle_backup(r) ? r->vitals.peers[vr_primary(r)].fit_ns : 0;
	check(n > 0 && n <= BFT_REPLICAS_MAX);
	for (uint32_t i = 0; i < n; i++) {
		const struct peer *p = &r->peers[i];
		bool fresh = r->me.now_ns - p->wanted_ns <= backoff_timeout_ns(&r->backoff, &r->me);
		/* Links may deliver in turn, so nothing expires while this replica waits, too. */
		fresh |= r->wanted > r->me.view && p->wanted_ns > r->requests.head_ns &&
			 p->wanted_ns > max_u64(fit_ns, max_u64(r->progress_ns, r->change_ns));
		wanted[i] = i == r->me.config.self ? r->wanted : fresh ? p->wanted : 0;
	}
	return progress_reached(&r->me, wanted, r->me.quorum, r->me.view);
}

static void view_gather(struct vr *r, struct outbox *out);

/* A primary that a backup has given up, or those whose log has not come for a timeout. */
static replica_set
sources_overdue(const struct vr *r)
{
	if (r->active) {
		bool failed = r->wanted > r->me.view;
		for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
			failed |= i != vr_primary(r) && r->peers[i].wanted > r->me.view;
		/* It may give up itself, just before its backups' doubled timeouts end. */
		failed |= slots_wait(r) &&
			  r->me.now_ns - r->progress_ns > 2 * r->me.config.view_timeout_ns;
		return failed ? replica_bit(vr_primary(r)) : 0;
	}
	if (!r->take.active || r->take.next > r->take.end ||
	    r->me.now_ns - r->change_ns < r->me.config.view_timeout_ns)
		return 0;
	bool voted = vr_leads(r) && r->take.voters != 0 && r->take.next > r->take.start;
	return voted ? r->take.voters : replica_bit(r->take.from);
}

static void
suspects_add(struct vr *r)
{
	replica_set overdue = sources_overdue(r) & member_others(&r->me);
	r->suspects |= overdue;
	if (quorum_count(r->me.everybody & ~r->suspects) < r->me.quorum)
		r->suspects = overdue;
}

/* Slots keep committing, but a request has waited for over half the longest timeout. */
static bool
view_has_starved(const struct vr *r)
{
	uint64_t half_ns = backoff_timeout_ns(&r->backoff, &r->me) / 2;
	return r->active && r->backoff.doublings == BACKOFF_DOUBLINGS_MAX &&
	       r->requests.pool.count > 0 && r->me.now_ns - r->requests.head_ns > half_ns &&
	       r->log.committed > r->started && r->me.now_ns - r->progress_ns < half_ns / 4;
}

/* "When replica i receives startviewchange messages for its view-number from f other
   replicas, it sends a doviewchange message to the node that will be the primary" (4.2, 2) */
void
vr_view_leave(struct vr *r, uint64_t view, struct outbox *out)
{
	if (view <= r->me.view || r->lost)
		return;
	outbox_note(
	    out, "leaves view %lu for %lu, committed %lu", r->me.view, view, r->log.committed);
	/* One failed view is a crash; another soon after suggests primaries that are only busy. */
	uint64_t calm_ns = VR_CALM_TIMEOUTS * r->me.config.view_timeout_ns;
	if (r->active && r->change_ns != 0 && r->me.now_ns - r->change_ns < calm_ns)
		r->calm_ns = r->me.now_ns + calm_ns;
	suspects_add(r);
	if (view_has_starved(r))
		r->starved_until = r->me.view + r->me.config.replicas_count;
	r->failed_leading |= vr_leads(r);
	r->vitals.fit &= !vr_leads(r);
	view_set(r, view, out);
	backoff_on_failure(&r->backoff, BACKOFF_DOUBLINGS_MAX);
	r->figures.view_changes++;
	r->say_due = true;
	if (vr_leads(r))
		vr_repair_on_turn(r, out);
	view_gather(r, out);
}

void
vr_view_give_up(struct vr *r, struct outbox *out)
{
	vr_view_leave(r, r->me.view + 1, out);
}

void
vr_view_want(struct vr *r, struct outbox *out)
{
	r->wanted = r->me.view + 1;
	r->say_due = true;
	vr_view_leave(r, view_wanted(r), out);
}

void
vr_view_say(struct vr *r, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self],
	    .left = r->active && !RULE(VR_VIEW_UNTOLD) ? 0 : r->me.view};
	struct word word = {
	    .type = VR_START_VIEW_CHANGE,
	    .view = r->wanted > r->me.view ? r->wanted : r->me.view,
	    .seq = r->me.config.instances_count > 1 ? rumour(r) : 0,
	    .digest32 = (const uint8_t *)&note,
	};
	r->say_due = false;
	if (r->lost) {
		vr_view_summarize(r, VR_RECOVERY, member_others(&r->me), out);
		return;
	}
	vr_say(r, member_others(&r->me), &word, out);
	if (!r->active && !r->take.active && !vr_leads(r))
		vr_view_summarize(r, VR_DO_VIEW_CHANGE, replica_bit(vr_primary(r)), out);
}

static void
start_repeat(struct vr *r, uint16_t backup, struct outbox *out)
{
	struct peer *p = &r->peers[backup];
	if (vr_answer_is_queued(r, p->shown_ns))
		return;
	p->shown_ns = r->me.now_ns;
	vr_view_summarize(r, VR_START_VIEW, replica_bit(backup), out);
}

static void
want_note(struct vr *r, const struct message_header *h)
{
	struct peer *p = &r->peers[h->sender];
	p->wanted = h->view;
	p->wanted_ns = r->me.now_ns;
}

void
vr_view_on_want(struct vr *r, const struct message_header *h, struct outbox *out)
{
	vr_probe_on_complaint(r);
	if (r->active && h->view <= r->me.view) {
		if (vr_leads(r))
			start_repeat(r, h->sender, out);
		return;
	}
	want_note(r, h);
	rumour_note(r, h->seq);
	/* A majority let it go, and it cannot come back: it "receives a startviewchange message
	   for a view with a larger number than its own view-number" (4.2, 1). */
	const struct word_note *note = (const void *)h->digest;
	vr_view_leave(r, note->left, out);
	vr_view_leave(r, view_wanted(r), out);
}

/* ---- the new primary -------------------------------------------------------------------- */

static void
view_enter(struct vr *r, struct outbox *out)
{
	uint64_t first = r->take.first > r->log.committed ? r->take.first : r->log.committed + 1;
	uint64_t end = r->take.end > r->log.committed ? r->take.end : r->log.committed;
	bool leads = vr_leads(r);
	log_replace(&r->log, (struct log_id){first, r->me.view}, end);
	VR_HOOK(r->hooks.on_replaced, r, first);
	r->started = r->log.last;
	r->exact = r->log.last;
	VR_HOOK(r->hooks.on_enter, r);
	r->announces |= r->lost && r->me.config.durable;
	if (r->lost && !r->announces)
		vr_recover_announce(r, out);
	r->take.active = false;
	r->active = true;
	r->lost = false;
	r->normal_view = r->me.view;
	vr_remember_start(r, out);
	r->started_log = r->take.log_view;
	r->progress_ns = r->me.now_ns;
	r->requests.head_ns = r->me.now_ns;
	r->backoff.progress = 0;
	r->wanted = 0;
	r->complaints.last_ns = 0;
	r->told = r->log.committed;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		r->progress.match[i] = r->peers[i].wanted = 0;
	outbox_note(out, "enters view %lu with %lu batches, committed %lu", r->me.view, r->log.last,
	    r->log.committed);
	r->figures.new_views++;
	if (leads) {
		vr_view_summarize(r, VR_START_VIEW, member_others(&r->me), out);
	} else {
		log_extend(&r->log, r->me.view);
		r->hooks.acknowledge(r, out);
	}
	if (leads || r->announces)
		vr_order_sync(r, out);
	apply_requeue(&r->apply, &r->log, &r->requests);
	vr_order_decide(r, r->me.quorum == 1 ? r->log.last : r->decided, out);
}

void
vr_view_advance(struct vr *r, struct outbox *out)
{
	if (!r->take.active || r->apply.moving)
		return;
	if (r->take.next <= r->log.committed)
		r->take.next = r->log.committed + 1;
	/* A log that keeps arriving is no reason to give up the view, however long it takes. */
	while (r->take.next >= r->take.floor && r->take.next <= r->take.end &&
	       vr_log_gather(r, r->take.next)) {
		r->take.next++;
		r->change_ns = r->me.now_ns;
	}
	/* What is committed is of every later log, too: so a long one needs no room. */
	uint64_t before = r->log.committed;
	while (r->log.committed < r->decided && r->log.committed + 1 < r->take.next)
		vr_log_commit(r, r->take.first);
	if (r->log.committed > before)
		VR_HOOK(r->hooks.on_replaced, r, before + 1);
	r->hooks.deliver(r, out);
	if (r->take.next <= r->take.end)
		vr_repair_fetch(r, r->take.next, out);
	else if (vr_view_may_begin(r, out))
		view_enter(r, out);
}

/* Logs of one view are prefixes of one another: so far the own one need not be fetched. */
static void
take_begin(struct vr *r, const struct log_source *source, struct outbox *out)
{
	uint64_t same = 0;
	if (!RULE(VR_LOG_CUT))
		r->log.last = r->log.committed;
	if (source->log_view == vr_log_view(r) && !r->lost)
		same = r->log.last < source->start ? r->log.last : source->start;
	if (same < r->log.committed)
		same = r->log.committed;
	if (r->hooks.keep != NULL)
		same = r->hooks.keep(r, source, same, out);
	r->change_ns = r->me.now_ns;
	r->take.active = true;
	r->take.from = source->replica;
	r->take.log_view = source->log_view;
	r->take.first = same + 1;
	r->take.next = same + 1;
	r->take.end = source->last;
	r->take.start = source->start;
	r->gap.end = 0;
	VR_HOOK(r->hooks.journal_view, r, out);
	vr_view_advance(r, out);
}

/*
 * "it selects as the new log the one contained in the message with the largest v'; if several
 * messages have the same v' it selects the one among them with the largest n" (4.2, 3). v' is
 * the latest view in which a replica's status was normal: see vr_log_view().
 *
 * A state that a sibling instance has fetched may be from a later view than this one, whose log its
 * commit-number must not be applied to. So only replicas count that had heard of the number while
 * still in this view: a majority of them shows that no later view can have committed it.
 */
static void
view_gather(struct vr *r, struct outbox *out)
{
	struct log_source best = {r->me.config.self, vr_log_view(r), r->log.last, r->log.last, 0};
	uint64_t decided = r->decided;
	uint32_t count = 1;
	if (r->active || r->take.active || !vr_leads(r))
		return;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++) {
		const struct peer *p = &r->peers[i];
		if (p->change.view != r->me.view)
			continue;
		count += r->me.config.instances_count == 1 || p->change.summary.start >= rumour(r);
		bool longer = p->change.last > best.last;
		bool later = p->change.summary.log_view > best.log_view;
		bool alike = p->change.summary.log_view == best.log_view || !RULE(VR_LONGEST_LOG);
		if ((later && RULE(VR_LONGEST_LOG)) || (alike && longer))
			best = (struct log_source){
			    i, p->change.summary.log_view, p->change.last, p->change.last, 0};
		if (p->change.summary.committed > decided)
			decided = p->change.summary.committed;
	}
	if (count < r->me.quorum)
		return;
	r->decided = decided;
	VR_HOOK(r->hooks.choose, r, &best);
	take_begin(r, &best, out);
}

/*
 * A replica whose short messages arrive, but not its entries, could have its log chosen in every
 * view. So a primary first tries to form a majority without it. The others may have left the view
 * only now, and then their DO-VIEW-CHANGE waits for a write under way as well as for its own.
 */
static bool
is_passed_over(struct vr *r, const struct message *m)
{
	struct summary summary;
	memcpy(&summary, m->body, sizeof(summary));
	bool held = r->hooks.choose == NULL && summary.log_view == vr_log_view(r) &&
		    m->header->seq <= r->log.last;
	if (!set_has(r->suspects, m->header->sender) || held)
		return false;
	uint64_t others_ns = min_u64(vitals_others_ns(&r->vitals, r->suspects, VITALS_FIT),
	    backoff_timeout_ns(&r->backoff, &r->me) / 2);
	uint64_t write_ns = 0;
	for (replica_set left = member_others(&r->me) & ~r->suspects; left != 0; left &= left - 1)
		write_ns = max_u64(write_ns, r->vitals.peers[set_first(left)].disk_ns);
	others_ns += min_u64(write_ns, others_ns);
	r->passed_ns = r->passed_ns >= r->change_ns ? r->passed_ns : r->me.now_ns;
	return r->me.now_ns - r->passed_ns <
	       r->me.config.view_timeout_ns / 2 + max_u64(r->me.config.round_trip_ns, others_ns);
}

void
vr_view_on_change(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct peer *p = &r->peers[h->sender];
	if (r->lost || h->view < r->me.view)
		return;
	if (r->active && h->view == r->me.view) {
		start_repeat(r, h->sender, out);
		return;
	}
	if (r->hooks.needs_state != NULL && r->hooks.needs_state(r, m)) {
		want_note(r, h);
		vr_view_leave(r, h->view, out);
		if (!r->take.active)
			vr_repair_catch_up(r, h->sender, out);
		return;
	}
	want_note(r, h);
	vr_view_leave(r, h->view, out);
	if (is_passed_over(r, m))
		return;
	p->change.view = h->view;
	p->change.last = h->seq;
	memcpy(&p->change.summary, m->body, sizeof(p->change.summary));
	VR_HOOK(r->hooks.on_change, r, m);
	rumour_note(r, p->change.summary.committed);
	view_gather(r, out);
}

/* ---- the backups -------------------------------------------------------------------------- */

void
vr_view_ask(struct vr *r, uint64_t view, uint16_t whom, struct outbox *out)
{
	struct word_note note = {.life = r->lives[r->me.config.self],
	    .left = r->active && view == r->me.view ? view : 0};
	struct word word = {
	    .type = VR_START_VIEW_CHANGE, .view = view, .digest32 = (const uint8_t *)&note};
	if (r->lost || (r->asked_ns != 0 && r->me.now_ns - r->asked_ns < r->tick_ns))
		return;
	r->asked_ns = r->me.now_ns;
	vr_say(r, replica_bit(whom) & member_others(&r->me), &word, out);
}

/*
 * "When other replicas receive the startview message, they replace their log with the one in
 * the message [...], change their status to normal" (4.2, 5). Only if they have not begun that
 * view yet: a late one would undo what has been prepared since.
 */
void
vr_view_on_start(struct vr *r, const struct message *m, struct outbox *out)
{
	const struct message_header *h = m->header;
	struct summary summary;
	memcpy(&summary, m->body, sizeof(summary));
	vr_recover_on_response(r, m);
	if (h->view < r->me.view || (h->view == r->me.view && (r->active || r->take.active)))
		return;
	if (r->lost && !vr_recover_may_enter(r, m))
		return;
	if (h->view > r->me.view)
		view_set(r, h->view, out);
	if (summary.committed > r->decided)
		r->decided = summary.committed;
	struct log_source source = {h->sender, summary.log_view, summary.start, h->seq, 0};
	VR_HOOK(r->hooks.on_start, r, m, &source);
	take_begin(r, &source, out);
}
