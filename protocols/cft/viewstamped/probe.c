/* SPDX-License-Identifier: Apache-2.0 */
/* See probe.h. One core. */
#include "protocols/cft/viewstamped/replica.h"

enum { ASK_TICKS = 4, MISTAKES_MAX = 8, PREMATURE_MAX = 127 };
/* For so many of its writes a last resort may be silent, go without a commit, and lead. */
enum { SILENT_WRITES = 2, VIEW_WRITES = 16, TURN_WRITES = 64 };
enum { WRITE_TIMEOUTS_MAX = 15 }; /* the slowest disk that durability.md promises to work with */

/* ---- who is alive ------------------------------------------------------------------- */

/*
 * A late answer shows that its sender was suspected wrongly. Probes queue behind the log that a
 * view change fetches, so that can recur in every view, on links that are steady in between.
 */
static void
mistake_note(struct vr *r, uint16_t peer, const struct vitals_probe *answer)
{
	uint64_t heard_ns = max_u64(r->vitals.peers[peer].answered_ns, answer->clock.sent_ns);
	if (answer->clock.nonce != r->me.config.nonce || heard_ns > r->gap.asked_ns ||
	    vitals_alive_ns(&r->vitals, heard_ns) > r->me.now_ns ||
	    r->me.now_ns - heard_ns > backoff_timeout_ns(&r->backoff, &r->me))
		return;
	/* If this replica has not run all the while, the link may not be to blame. */
	if (r->paused_ns > heard_ns || vr_tick_is_late(r))
		return;
	if (r->mistakes.committed != r->log.committed)
		r->mistakes = (struct vr_mistakes){.committed = r->log.committed};
	r->mistakes.count += r->mistakes.view != r->me.view;
	r->mistakes.view = r->me.view;
	r->mistakes.longest_ns = max_u64(r->mistakes.longest_ns, r->me.now_ns - heard_ns);
}

/* Only a fetch after many views without a commit gets more time, for the source may be dead. */
static uint64_t
trusted_ns(const struct vr *r, uint64_t heard_ns)
{
	bool hasty = r->take.active && r->mistakes.count >= MISTAKES_MAX &&
		     r->mistakes.committed == r->log.committed;
	return vitals_alive_ns(&r->vitals, heard_ns) +
	       (hasty && heard_ns != 0 ? r->mistakes.longest_ns : 0);
}

/* A replica whose journal is full makes no step, so it hears nobody: that silence does not count.
 */
static uint64_t
alive_ns(const struct vr *r, uint64_t heard_ns)
{
	return trusted_ns(r, max_u64(heard_ns, r->woken_ns));
}

/* Has a whole round of leaders failed? Then only one with a slow disk may have a sequencer. */
static bool
is_last_resort(const struct vr *r)
{
	return r->hooks.sequenced && r->failed_leading &&
	       r->backoff.doublings == BACKOFF_DOUBLINGS_MAX;
}

/* Heartbeats show nothing, for a sequencer may lose only its long frames. */
static bool
lacks_stamps(const struct vr *r)
{
	return r->me.now_ns - r->ordered_ns > backoff_timeout_ns(&r->backoff, &r->me);
}

/* It got no session in its last turn, or no stamped request for the longest timeout. */
static bool
lacks_sequencer(const struct vr *r)
{
	return r->sessionless || lacks_stamps(r);
}

/* A follower that could not serve itself has no better offer than a leader in a long write. */
static uint64_t
long_write_ns(const struct vr *r, const struct vitals_peer *leader)
{
	if (!lacks_sequencer(r) || leader->disk_ns <= r->me.config.view_timeout_ns)
		return 0;
	uint64_t most_ns = backoff_timeout_ns(&r->backoff, &r->me);
	/* Any answer counts: one so slow calls itself unfit for a busy disk, a lag or a pause. */
	return leader->answered_ns + min_u64(SILENT_WRITES * leader->disk_ns, most_ns);
}

/* A leader asks for the next view itself if it has lost its sequencer. */
static bool
leader_gives_up(const struct vr *r)
{
	return r->peers[vr_primary(r)].wanted > r->me.view;
}

/*
 * Has a request lately waited in vain in a long view that served others? Then the leader
 * that it needs may be one that calls itself unfit in every turn, since the others leave it behind.
 */
static bool
client_starves(const struct vr *r)
{
	return r->starved_until > r->me.view;
}

static uint64_t
slow_leader_ns(const struct vr *r)
{
	const struct vitals_peer *leader = &r->vitals.peers[vr_primary(r)];
	uint64_t write_ns = min_u64(leader->disk_ns, r->me.config.view_timeout_ns);
	if (!is_last_resort(r) || vr_leads(r) || leader_gives_up(r))
		return 0;
	uint64_t heard_ns = client_starves(r) ? leader->answered_ns : leader->fit_ns;
	uint64_t until_ns =
	    max_u64(heard_ns + LENIENCY_TIMEOUTS * write_ns, long_write_ns(r, leader));
	return client_starves(r) ? max_u64(until_ns, alive_ns(r, heard_ns)) : until_ns;
}

/* The others may have left it behind, and each step of catching up waits for a write. */
uint64_t
vr_probe_timeout_ns(const struct vr *r)
{
	uint64_t usual_ns = backoff_timeout_ns(&r->backoff, &r->me);
	if (!is_last_resort(r) || leader_gives_up(r))
		return usual_ns;
	/* A leader gets no stamped request before it has begun its view. */
	if (vr_leads(r) ? r->active && lacks_sequencer(r) : !lacks_sequencer(r))
		return usual_ns;
	uint64_t write_ns =
	    vr_leads(r) ? r->vitals.disk_ns : r->vitals.peers[vr_primary(r)].disk_ns;
	write_ns = min_u64(write_ns, WRITE_TIMEOUTS_MAX * r->me.config.view_timeout_ns);
	return max_u64(usual_ns, VIEW_WRITES * write_ns);
}

/* Its own slowness keeps the timeout long, so a last resort must let the others try again. */
static bool
may_resign(const struct vr *r)
{
	uint64_t turn_ns = TURN_WRITES * max_u64(r->vitals.disk_ns, r->me.config.view_timeout_ns);
	return !is_last_resort(r) || r->me.now_ns - r->change_ns > turn_ns;
}

static uint64_t
usual_alive_ns(const struct vr *r)
{
	uint64_t at_ns = TIME_NEVER;
	/* While the leader's journal is full, a sequencer that diverts hears nothing either. */
	uint64_t mute_ns = vr_leads(r) ? 0 : vitals_mute_ns(&r->vitals, vr_primary(r));
	if (!vr_leads(r))
		at_ns = alive_ns(r, r->vitals.peers[vr_primary(r)].fit_ns) + mute_ns;
	/* The sequencer that works may reach only the leader. So in the end its word counts. */
	bool defers = !vr_leads(r) && r->backoff.doublings == BACKOFF_DOUBLINGS_MAX;
	if (r->hooks.sequencer_ns == NULL || !r->active || defers)
		return at_ns;
	uint64_t heard_ns = r->hooks.sequencer_ns(r);
	uint64_t timeouts = leniency_applies(&r->leniency) ? LENIENCY_TIMEOUTS : 0;
	return min_u64(at_ns, max_u64(alive_ns(r, heard_ns) + mute_ns,
				  heard_ns + timeouts * r->me.config.view_timeout_ns));
}

uint64_t
vr_probe_alive_ns(const struct vr *r)
{
	return max_u64(usual_alive_ns(r), slow_leader_ns(r));
}

void
vr_probe_sequencer_judge(struct vr *r)
{
	if (r->hooks.sequencer_ns == NULL)
		return;
	uint64_t heard_ns = r->hooks.sequencer_ns(r);
	bool disputed = r->active && r->requests.pool.count > 0 &&
			alive_ns(r, heard_ns) <= r->me.now_ns && leniency_trusts(&r->me, heard_ns);
	/* Speculation empties the pool, too. Only commits bring the timeout back down. */
	leniency_note(&r->leniency, &r->me, r->me.view, disputed,
	    r->backoff.doublings == 0 ? r->me.now_ns : 0);
}

/* A leader alone knows that its sequencer is silent, while followers may still hear that. */
static bool
sequencer_is_lost(const struct vr *r)
{
	return r->hooks.sequenced && vr_leads(r) && r->wanted > r->me.view &&
	       vr_probe_alive_ns(r) <= r->me.now_ns;
}

static bool
is_fit(const struct vr *r)
{
	uint32_t reached = 1;
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		reached += i != r->me.config.self &&
			   alive_ns(r, r->vitals.peers[i].answered_ns) > r->me.now_ns;
	/* The engine also reports the start of a transfer as an advance, with the next tick. */
	bool blocks_arrive = r->apply.transferred_ns > r->transfer_ns + 2 * r->tick_ns &&
			     vitals_alive_ns(&r->vitals, r->apply.transferred_ns) > r->me.now_ns;
	/* Whoever else leads may outrun a last resort again before its next turn. */
	bool catches_up = is_last_resort(r) && vr_leads(r) && blocks_arrive;
	return !r->lost && (!r->apply.moving || catches_up) && !sequencer_is_lost(r) &&
	       (r->backoff.doublings == 0 || reached >= r->me.quorum);
}

static bool
majority_is_prompt(const struct vr *r)
{
	uint64_t latency_ns = vitals_latency_ns(&r->vitals);
	return latency_ns != 0 && latency_ns <= r->me.config.view_timeout_ns;
}

bool
vr_repeats_pile_up(const struct vr *r)
{
	/* Only the probes of a failed view keep the gap current. */
	bool bursts = r->vitals.gap_ns != 0 && r->backoff.doublings > 0;
	/* The answers that would reveal the bursts may be what is crowded out. */
	bool unheard = r->backoff.doublings == BACKOFF_DOUBLINGS_MAX && !majority_is_prompt(r);
	return bursts || unheard || disk_lag_is_long(&r->vitals.lag, &r->me);
}

/* ---- events ------------------------------------------------------------------------- */

void
vr_probe_tell_clock(const struct vr *r, replica_set sequencer, uint64_t relayed,
    const struct clocks_answer *answer, struct outbox *out)
{
	uint8_t digest32[32] = {0};
	memcpy(digest32, answer, sizeof(*answer));
	vr_say(r, sequencer,
	    &(struct word){.type = MESSAGE_TICK, .seq = relayed, .digest32 = digest32}, out);
	out->sends[out->sends_count - 1].flags |= SEND_FREE;
}

static void
answer_relay(
    const struct vr *r, uint16_t peer, const struct clocks_answer *answer, struct outbox *out)
{
	if (r->relayed_nonce != 0 && answer->nonce == r->relayed_nonce)
		vr_probe_tell_clock(r, r->hooks.sequencer(r), 1U + peer, answer, out);
}

void
vr_probe_on_message(struct vr *r, const struct event *event, struct outbox *out)
{
	const struct message *m = event->message;
	struct vitals_probe probe;
	memcpy(&probe, m->body, sizeof(probe));
	/*
	 * A backup that missed a view change must not wait long for its former primary. On a slow
	 * network most probes are of past views, so nobody else calls itself unfit.
	 */
	bool excused = r->vitals.false_hangs > 0; /* its START-VIEW-CHANGE waits for a slow disk */
	bool outdated =
	    probe.value != 0 && probe.value <= r->me.view && (r->active || excused) &&
	    !vr_leads(r) &&
	    bft_primary(&r->me.config, r->me.config.instance, probe.value - 1) == r->me.config.self;
	bool hangs = vitals_disk_hangs(&r->vitals);
	const struct vitals_role role = {.leads = r->active && vr_leads(r) && may_resign(r),
	    .fit = is_fit(r) && !outdated && !hangs,
	    .abstains = hangs};
	switch (probe.kind) {
	case PROBE_KEPT:
		if (probe.value == r->apply.fetching && !vr_repair_is_stuck(r)) {
			r->confirmed_ns = r->me.now_ns;
			r->unconfirmed = 0;
		}
		if (probe.value == r->cancelled) {
			r->cancelled = 0;
			/* A source whose blocks are lost may answer just after the cancellation. */
			uint32_t more = r->cancelled_stuck ? 1 : r->premature + 1;
			r->premature = min_u32(r->premature + more, PREMATURE_MAX);
		}
		break;
	case PROBE_RENEW:
		vr_lives_on_renewal(r, m->header->sender, probe, out);
		break;
	case PROBE_RENEWED:
		vr_lives_on_renewed(r, m->header->sender, &probe);
		break;
	default:
		if (probe.kind == VITALS_ANSWER) {
			mistake_note(r, m->header->sender, &probe);
			answer_relay(r, m->header->sender, &probe.clock, out);
		}
		if (vitals_take(&r->vitals, event, role, out) == 0)
			break;
		outbox_note(out,
		    "gives up view %lu: its disk takes %lu us, far longer than the others'",
		    r->me.view, r->vitals.disk_ns / 1000, 0);
		vr_view_give_up(r, out);
		break;
	}
}

/* Those that are silent, have a hung disk, or a new life, which erases their DO-VIEW-CHANGE. */
static uint32_t
gone_count(const struct vr *r, replica_set replicas)
{
	uint32_t count = 0;
	for (replica_set left = replicas & member_others(&r->me); left != 0; left &= left - 1) {
		uint32_t i = set_first(left);
		count += r->peers[i].change.view != r->me.view || r->vitals.peers[i].abstains ||
			 alive_ns(r, r->vitals.peers[i].answered_ns) <= r->me.now_ns;
	}
	return count;
}

/*
 * A new primary cannot begin without the replica whose log it chose. An elected entry is held by
 * more than half of a majority.
 */
static bool
source_is_gone(const struct vr *r)
{
	if (!r->take.active || !vr_leads(r) || r->take.next > r->take.end ||
	    r->backoff.doublings == 0 ||
	    r->me.now_ns - r->change_ns <= r->me.config.view_timeout_ns)
		return false;
	if (r->take.voters != 0 && r->take.next > r->take.start)
		return 2 * gone_count(r, r->take.voters) > r->me.quorum;
	return gone_count(r, replica_bit(r->take.from)) != 0;
}

void
vr_probe_on_complaint(struct vr *r)
{
	if (r->complaints.last_ns == 0)
		r->complaints.first_ns = r->me.now_ns;
	r->complaints.last_ns = r->me.now_ns;
}

/*
 * A backup that waits for nothing runs no view timer, but the others may need it for a majority.
 * While one of them complains it probes the primary, and joins in if that stays silent. So does one
 * whose state transfers keep failing, since it cannot tell which requests are served.
 */
static void
complaints_tick(struct vr *r, struct outbox *out)
{
	bool helps = RULE(VR_WAITS_ALONE) ? RULE(VR_OTHERS_UNHEARD) : false;
	bool refuted = r->me.now_ns - r->complaints.last_ns > r->me.config.view_timeout_ns / 2 &&
		       r->vitals.peers[vr_primary(r)].fit_ns > r->complaints.last_ns;
	/* Complaints may come only once a timeout, and a laggard has no better evidence. */
	if (apply_is_outpaced(&r->apply))
		refuted &= vitals_alive_ns(&r->vitals, r->complaints.last_ns) <= r->me.now_ns;
	/* A laggard enters a view only with its state, and has no view timer until then. */
	bool timed = !r->active && !apply_is_outpaced(&r->apply);
	if (refuted || timed || vr_leads(r) || r->wanted > r->me.view || !helps)
		r->complaints.last_ns = 0;
	uint64_t fit_ns = apply_is_outpaced(&r->apply) ? 0 : r->vitals.peers[vr_primary(r)].fit_ns;
	uint64_t since_ns = max_u64(r->complaints.first_ns, fit_ns);
	/* As for a request, a primary that is only slow gets the doubled timeout. */
	uint64_t most_ns = since_ns + vr_probe_timeout_ns(r);
	/* A laggard takes the complaint's word for it, so that must itself have lasted. */
	uint64_t until_ns = apply_is_outpaced(&r->apply) ? r->complaints.last_ns : r->me.now_ns;
	uint64_t lasted_ns = until_ns - since_ns;
	if (r->complaints.last_ns != 0 && lasted_ns > r->me.config.view_timeout_ns &&
	    r->me.now_ns > min_u64(most_ns, vr_probe_alive_ns(r)))
		vr_view_want(r, out);
}

/* A stale measurement would excuse a primary's hung disk, or its silence. */
static void
disk_remeasure(struct vr *r, struct outbox *out)
{
	/* While no slot waits, a sequencer's heartbeats pass for progress. */
	uint64_t since_ns = min_u64(r->progress_ns, r->vitals.peers[vr_primary(r)].fit_ns);
	if (r->requests.pool.count > 0)
		since_ns = min_u64(since_ns, r->requests.head_ns);
	uint64_t waited_ns = r->me.now_ns - max_u64(since_ns, r->change_ns);
	if (r->tick % VR_TICKS_PER_TIMEOUT != 0 || waited_ns < r->me.config.view_timeout_ns ||
	    (vr_leads(r) && r->active) || r->lost || r->apply.moving ||
	    r->vitals.disk_pending > 0 || !vitals_disk_is_stale(&r->vitals))
		return;
	vr_remember_stand(r, r->me.view, out);
	vitals_disk_remeasure(&r->vitals, out);
}

void
vr_probe_tick(struct vr *r, struct outbox *out)
{
	if (r->renewal != 0) {
		const struct vitals_probe renew = {
		    .clock.sent_ns = r->me.now_ns, .value = r->renewal, .kind = PROBE_RENEW};
		vitals_send(&r->vitals, member_others(&r->me), renew, out);
	}
	if (source_is_gone(r))
		vr_view_give_up(r, out);
	/* An idle cluster needs a primary, too, or laggards stay behind. */
	if (r->tick % ((uint64_t)VR_CALM_TIMEOUTS * VR_TICKS_PER_TIMEOUT) == 0) {
		if (!r->led)
			vr_probe_on_complaint(r);
		r->led = false;
	}
	complaints_tick(r, out);
	vr_probe_sequencer_judge(r);
	/* No commit may come to end a wish that only the primary's silence has caused. */
	bool suspects = r->wanted > r->me.view && vr_view_is_idle_backup(r);
	uint64_t fit_ns = r->vitals.peers[vr_primary(r)].fit_ns;
	if (suspects && fit_ns != 0 && r->me.now_ns - fit_ns < r->me.config.view_timeout_ns / 2)
		r->wanted = 0;
	bool doubts = r->backoff.doublings > 0 || r->complaints.last_ns != 0 || suspects;
	bool slow = vitals_disk_is_slow(&r->vitals);
	/* Both can last for as long as the cluster is idle, and then no write can be late. */
	bool idle = r->active && r->complaints.last_ns == 0 && r->requests.pool.count == 0 &&
		    r->log.committed == r->log.last;
	bool compares = r->active && vr_leads(r) && slow;
	if ((r->tick % ASK_TICKS == 0 && (doubts || compares)) || (compares && !idle))
		vitals_ask(&r->vitals, out);
	vitals_disk_probe(&r->vitals, r->log.last + r->me.view, out);
	/* One that has just recovered has no doubled timeout, though the others may. */
	bool impatient = r->backoff.doublings > 0 || r->wanted > r->me.view;
	if (!idle && impatient)
		disk_remeasure(r, out);
	/* A leader may be done with everything, while the news of it waits for its disk. */
	if (out->progress == NULL || out->progress(out->keeper).durable < outbox_awaited(out))
		idle &= !vr_leads(r) || !doubts || r->tick % ASK_TICKS != 0;
	if (((doubts || slow) && !idle) || r->wanted > r->me.view || r->vitals.disk_pending > 1 ||
	    r->vitals.lag.busy_ns != 0)
		vitals_disk_watch(&r->vitals, out);
}
