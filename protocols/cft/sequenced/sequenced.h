/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What NOPaxos, Speculative Paxos and Fast Paxos add to cft/viewstamped/ alike. A sequencer
 * (cft/sequencer.h) passes requests to all replicas, in one session per view (session.c). The
 * leader queues what the log has no room for (admission.c), and confirms its log now and then by a
 * SYNC (sync.c). Replicas may execute ahead of the commit-number, several slots at once (bundle.c),
 * and may have to undo that (speculate.c). Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_SEQUENCED_H
#define OSKR_PROTOCOLS_SEQUENCED_H

#include "protocols/cft/client.h"
#include "protocols/cft/reply.h"
#include "protocols/cft/sequencer.h"
#include "protocols/cft/viewstamped/machine.h"

enum {
	SEQUENCED_HOLD_PART = 32, /* of a tick: how long a missing request may be merely late */
	SEQUENCED_CHECKPOINTS_MAX = 4, /* taken ahead of what is committed */
	SEQUENCED_KEEPS_PER_STEP = VR_KEEPS_PER_STEP + 4,
	SEQUENCED_BUNDLE_SIZE = 16384, /* bytes; what does not fit is delivered out of the log */
	SEQUENCED_BUNDLES_MAX = 4,     /* with the executor at once */
};

/* Follows the lives in a message with a struct summary. The protocol defines the last two fields.
 */
struct sequenced_tail {
	uint64_t life; /* of the sequencer; 0: it does not matter */
	uint64_t sequencer;
	uint64_t base;
	uint64_t first;
};

/* A state at a slot that may still be given up. */
struct sequenced_checkpoint {
	uint64_t seq;
	uint8_t state32[32];
};

struct sent_relay {
	uint64_t ordinal;
	uint64_t sent_ns;
};

/* The leader's, in its present view. */
struct admission {
	/* Its relays: */
	uint64_t relayed_ns; /* when the last was sent; 0: none was */
	uint64_t returned;   /* the latest that has come back; earlier ones are back or lost */
	uint64_t trip_ns;    /* the longest that they have lately taken to come back */
	uint64_t commit_ns;  /* and from then until their slots were free again; 0: unknown */
	uint64_t timed_slot; /* the next sample of that; 0: none is under way */
	uint64_t timed_ns;
	uint32_t spreads; /* doublings of their spacing, because they have overflowed the log */
	uint64_t spread_ns;
	uint64_t requeued_ns; /* when the lost ones were last repeated */
	bool crowded;	      /* one has found no slot since the last review */
	/* The present or last overload: */
	uint64_t begun_ns;
	uint64_t ended_ns;  /* its last review */
	uint64_t review_ns; /* its next; 0: it is over */
	uint32_t reviews;
	uint32_t relapses; /* overloads in a row that began right after the one before */
	/* Sequencers: */
	replica_set untold;    /* those that may not know whether to divert */
	replica_set diverters; /* those that have diverted a request */
	uint64_t tell_ns;      /* none is told again before this */
	uint64_t reviewed;     /* relays sent before the last review */
	uint64_t returns;      /* that have come back since */
	uint64_t window;       /* relays under way, at most; 0: no limit */
};

/* Untried sequencers have lost a session to a tried one, and have not answered since. */
struct sequenced_race {
	replica_set losers;
	uint64_t view;	   /* of that session, ... */
	uint64_t asked_ns; /* ... and when they were asked then */
};

/* The first member of the protocol's state at vr_extension(). */
struct sequenced {
	/* May this slot be executed, though it is not committed? */
	bool (*speculates)(const struct vr *r, const struct delivery *d);
	/* The last slot that the leader cannot give to a request any more. */
	uint64_t (*taken)(const struct vr *r);
	bool (*fits)(const struct vr *r, uint64_t seq);
	uint64_t life;	       /* of this view's sequencer; 0: not known yet */
	uint64_t sequencer;    /* its index */
	uint64_t sequencer_ns; /* when it last showed that it hears others */
	replica_set tried; /* the sequencers of the last views, which failed one after another */
	replica_set tried_leading; /* the same, of the views that this replica has led */
	struct sequenced_race race;
	uint64_t outrun_ns; /* the longest that the loser of a race has taken */
	uint64_t asked_ns;  /* when the leader first asked it for a session; 0: it has not */
	uint64_t opened;    /* 1 + the last view in which this replica got one */
	uint64_t stale_ns;  /* when a TICK of a past view last came */
	bool slow;	    /* a session has come after its view, and no prompt one since */
	bool overflowed;    /* requests have found no slot here in the last view that began */
	bool announced;	    /* the leader has told its followers of `life` */
	uint64_t synced;    /* the end of the log in the leader's last SYNC */
	uint64_t synced_ns;
	uint64_t begun_ns;  /* when this replica entered its view; 0: it is still in the first */
	uint64_t undone_ns; /* when it last rolled back */
	uint64_t detour_ns; /* when a request last came that was not sent to a sequencer */
	struct admission admission;
	uint64_t relays;	     /* sent so far */
	struct sent_relay *relay_of; /* by client: the last that began with its request */
	uint32_t checkpoints_count;
	struct sequenced_checkpoint checkpoints[SEQUENCED_CHECKPOINTS_MAX];
	uint8_t *bundles;
	uint64_t bundles_given; /* to the executor */
	uint64_t bundles_done;
	uint64_t results; /* reported so far of the bundle that is being executed */
	uint64_t rollbacks;
	uint64_t syncs;
	uint64_t overloads;
};

static inline struct sequenced *
sequenced_of(const struct vr *r)
{
	return vr_extension(r);
}

static inline uint64_t
sequenced_taken(const struct vr *r)
{
	return max_u64(r->heard, r->log.last);
}

/* See vr_layout(). */
static inline struct arena
sequenced_layout(struct vr *r, const struct protocol_config *c, size_t extension_size)
{
	check(r == NULL || (c->instances_count == 1 && c->sequencers_count >= 1));
	check(r == NULL || c->replicas_count + c->sequencers_count <= BFT_REPLICAS_MAX);
	struct arena a = vr_layout(r, c, extension_size);
	if (r != NULL) {
		sequenced_of(r)->taken = sequenced_taken;
		sequenced_of(r)->fits = vr_log_fits;
	}
	ARENA_BYTES(
	    &a, sequenced_of(r)->bundles, (size_t)SEQUENCED_BUNDLES_MAX * SEQUENCED_BUNDLE_SIZE);
	ARENA_BYTES(&a, sequenced_of(r)->relay_of, c->slots_count * sizeof(struct sent_relay));
	return a;
}

/* ---- session.c --------------------------------------------------------------------- */

/* An ORDERED or a TICK. */
enum verdict sequenced_screen(const struct vr *r, const struct message *m, struct claims *claims);
/* Answers its probe, and lets a leader learn its session. False: it is not of this view. */
bool sequenced_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
/* Sends a SESSION, in which it sets `life` and `more`. */
void sequenced_order(
    const struct vr *r, replica_set to, struct sequencer_order order, struct outbox *out);
/* When a new leader gives up its view, since others may reach a sequencer that it does not. */
uint64_t sequenced_session_ns(const struct vr *r);
/* A REQUEST that has come without a sequencer. */
void sequenced_on_request(struct vr *r, const struct message *m, struct outbox *out);
/* For the hooks of these names. */
bool sequenced_may_begin(struct vr *r, struct outbox *out);
void sequenced_on_leave(struct vr *r);
void sequenced_on_enter(struct vr *r);
replica_set sequenced_sequencer(const struct vr *r);
uint64_t sequenced_sequencer_ns(const struct vr *r);

/* How long a message to the sequencer may wait for a burst. One bad follower does not count. */
static inline uint64_t
sequenced_gap_ns(const struct vr *r)
{
	return r->vitals.gap_ns == 0 ? 0 : min_u64(r->vitals.gap_ns, vitals_latency_ns(&r->vitals));
}

/* A stamp of this view's session: can the replica use it? A follower can while it takes the log. */
static inline bool
sequenced_accept(struct vr *r, const struct message_header *h)
{
	const struct sequencer_stamp *stamp = (const void *)h->digest;
	if (!r->active && (!r->take.active || vr_leads(r)))
		return false;
	if (stamp->deaf == 0)
		sequenced_of(r)->sequencer_ns = r->me.now_ns;
	return true;
}

/* Are all requests of an ORDERED authentic? */
static inline bool
sequenced_all_hold(const struct event *event)
{
	for (uint32_t i = 0; i < event->claims_count; i++) {
		if (!event->holds[i])
			return false;
	}
	return true;
}

/* ---- admission.c ------------------------------------------------------------------- */

/*
 * When the leader sends the oldest request that waits to the sequencer: at once if that of an
 * earlier view may have had it, and soon if it has not come back. Clients ask again, too, but they
 * wait ever longer.
 */
uint64_t sequenced_relay_ns(const struct vr *r);
void sequenced_relay(struct vr *r, struct outbox *out);
/* The leader's: this request has lost its slot, and needs another number. */
void sequenced_resubmit(struct vr *r, const struct message_header *request, struct outbox *out);
/* Requests find no slots. A leader has the sequencer divert them; a follower only notes it. */
void sequenced_on_overload(struct vr *r);
/* Starts a view's admission control. After an overflow the leader begins as if overloaded. */
void sequenced_admission_begin(struct vr *r);
/* Once a tick. A reminder repeats only the oldest relay, so this repeats all once it is overdue. */
void sequenced_relays_repeat(struct vr *r);
/* An authentic ORDERED has found no room in the log. The leader queues its requests. */
void sequenced_on_overflow(struct vr *r, const struct message *m, struct outbox *out);
/* Sees each accepted stamp. False: it has no number, and its request is queued instead. */
bool sequenced_admit(struct vr *r, const struct event *event, struct outbox *out);
/* Tells sequencers whether to divert. */
uint64_t sequenced_tell_ns(const struct vr *r);
void sequenced_tell(struct vr *r, struct outbox *out);
/* During an overload: repeats lost relays, and ends it once all requests find slots. */
uint64_t sequenced_review_ns(const struct vr *r);
void sequenced_review(struct vr *r);
/* Measures how long a relay occupies its slot. */
void sequenced_commit_note(struct vr *r);

static inline bool
sequenced_commit_is_seen(const struct vr *r)
{
	uint64_t slot = sequenced_of(r)->admission.timed_slot;
	return slot != 0 && slot <= min_u64(r->log.committed, r->apply.executed);
}

/* ---- sync.c ------------------------------------------------------------------------ */

/* When the leader's next SYNC is due; at `latest_ns` in any case. */
uint64_t sequenced_sync_ns(const struct vr *r, uint64_t latest_ns);
void sequenced_sync_send(struct vr *r, replica_set to, struct outbox *out);
/* True: the follower must compare its log with this SYNC, and call sequenced_sync_answer(). */
bool sequenced_on_sync(struct vr *r, const struct message *m, struct outbox *out);
void sequenced_sync_answer(struct vr *r, const struct message *m, struct outbox *out);
/* Adopts the session that a START-VIEW or SYNC names. */
struct sequenced_tail sequenced_tail_take(struct vr *r, const struct message *m);
/* The first slot of the own log that others are told of: what is below comes as a state. */
uint64_t sequenced_first(const struct vr *r);
/* Does the leader's log, which ends at `end`, begin beyond what is known to be in this one? */
bool sequenced_is_behind(const struct vr *r, uint64_t end);

/* Slots that messages tell of: with a journal the log has more. */
static inline uint64_t
sequenced_places(const struct vr *r)
{
	return VR_LOG_INTERVALS * r->interval;
}

static inline const uint8_t *
sequenced_tail_of(const struct vr *r, const struct message *m)
{
	return m->body + vr_summary_size(&r->me.config);
}

/* Up to here the leader's log is known. What is committed is in every later log. */
static inline uint64_t
sequenced_exact(const struct vr *r)
{
	return max_u64(r->exact, r->log.committed);
}

/* ---- bundle.c ---------------------------------------------------------------------- */

/* Would sequenced_deliver() give the executor anything? */
bool sequenced_is_due(const struct vr *r);
void sequenced_deliver(struct vr *r, struct outbox *out);
/* After the results of an EVENT_EXECUTED. */
void sequenced_on_executed(struct vr *r, const struct executed *e, struct outbox *out);
void sequenced_on_state(struct vr *r, const struct moved *moved, struct outbox *out);

/* The slot of the next result; 0 for an old reply. Call it once for each, in order. */
static inline uint64_t
sequenced_result_slot(struct vr *r, const struct executed *e, const struct result *result)
{
	uint64_t slot = e->seq;
	if (slot != 0 && slot != r->apply.executed + 1)
		slot = r->apply.executed + ++sequenced_of(r)->results;
	/* A client that has asked a follower may not hear the leader. */
	const struct message_header *waits = requests_pending(&r->requests, result->client);
	if (waits != NULL && (waits->view & CFT_DETOUR) != 0)
		r->urgent = max_u64(r->urgent, slot);
	return slot;
}

/* ---- speculate.c ------------------------------------------------------------------- */

/* Rolls back to the last checkpoint that is committed. */
void sequenced_undo(struct vr *r, struct outbox *out);
/* The same, if a new view's log differs from `first` on and that has been executed. */
void sequenced_undo_from(struct vr *r, uint64_t first, struct outbox *out);
/* Keeps a checkpoint that is not committed yet. */
void sequenced_checkpoint(struct vr *r, uint64_t seq, const uint8_t *state32);
/* Those that are committed by now become the replica's. */
void sequenced_checkpoints_commit(struct vr *r, struct outbox *out);
void sequenced_on_transfer(struct vr *r, const struct message *m, struct outbox *out);

/* ---- replies ----------------------------------------------------------------------- */

/* It hashes all lives that this replica knows, so that no answer counts a forgotten reply. */
static inline struct cft_mark
sequenced_mark(const struct vr *r, uint64_t slot)
{
	struct cft_mark mark = {.slot = slot, .sequencer = sequenced_of(r)->sequencer};
	for (uint32_t i = 0; i < r->me.config.replicas_count; i++)
		mark.lives = (mark.lives ^ r->lives[i]) * 0x9e3779b97f4a7c15ull;
	return mark;
}

/* Is the result of this slot committed? */
static inline bool
sequenced_is_final(const struct vr *r, uint64_t slot)
{
	return (slot == 0 ? r->apply.executed : slot) <= r->log.committed;
}

/*
 * Without a mark the reply is final, an answer by itself. With one it counts only together with
 * what others say of the slot, so an old or lost result is not sent. Nor is one of a batch that was
 * delivered just before a view change: it would vouch for the next view's log. After a failed
 * rollback nothing is sent, for the reply cache still holds results that were given up.
 */
static inline void
sequenced_reply(
    struct vr *r, const struct cft_mark *mark, const struct result *result, struct outbox *out)
{
	const struct cft_mark final = {.sequencer = sequenced_of(r)->sequencer};
	if (mark == NULL ? !r->stranded
			 : r->active && mark->slot != 0 && (result->flags & RESULT_LOST) == 0)
		cft_reply_marked(&r->me.config, &r->me.stamp, r->me.view,
		    mark != NULL ? mark : &final, result, out);
}

/* ---- tables ------------------------------------------------------------------------ */

/* clang-format off */
#define SEQUENCED_MESSAGES(ROW, on_request, on_stamp, on_prepare, on_sync) \
	ROW(MESSAGE_REQUEST, NULL, FROM_ANYONE, BODY_ANY, \
	    requests_screen(&r->requests, m, claims), on_request(r, m, out), IGNORED) \
	ROW(MESSAGE_ORDERED, NULL, FROM_ANYONE, BODY_ANY, sequenced_screen(r, m, claims), \
	    on_stamp(r, event, out), IGNORED) \
	ROW(MESSAGE_TICK, NULL, FROM_ANYONE, BODY_ANY, sequenced_screen(r, m, claims), \
	    on_stamp(r, event, out), IGNORED) \
	ROW(VR_PREPARE, "PREPARE", FROM_PEER, BODY_ANY, vr_order_screen(r, m), \
	    VR_ADMIT(on_prepare(r, m, out)), vr_remember(r, m, out)) \
	ROW(VR_COMMIT, "COMMIT", FROM_NOBODY, 0, false, IGNORED, IGNORED) \
	ROW(VR_SYNC, "SYNC", FROM_PEER, vr_view_body_size(r, h->type), true, \
	    VR_ADMIT_SUMMARY(on_sync(r, m, out)), vr_remember(r, m, out)) \
	VR_SHARED_MESSAGES(ROW)

/* The beginning of a table. */
#define SEQUENCED_TIMERS(ROW) \
	ROW(vitals_deadline(&r->vitals), vitals_ask(&r->vitals, out)) \
	ROW(sequenced_session_ns(r), vr_view_give_up(r, out)) \
	ROW(sequenced_review_ns(r), sequenced_review(r)) \
	ROW(WHEN(sequenced_commit_is_seen(r)), sequenced_commit_note(r)) \
	ROW(sequenced_tell_ns(r), sequenced_tell(r, out)) \
	ROW(sequenced_relay_ns(r), sequenced_relay(r, out)) \
	ROW(WHEN(sequenced_is_due(r)), r->hooks.deliver(r, out))

#define SEQUENCED_HOOKS \
	.sequenced = true, \
	.first_offered = sequenced_first, \
	.sequencer = sequenced_sequencer, \
	.sequencer_ns = sequenced_sequencer_ns, \
	.on_leave = sequenced_on_leave, \
	.may_begin = sequenced_may_begin
/* clang-format on */

#endif
