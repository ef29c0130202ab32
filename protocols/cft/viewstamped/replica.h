/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The part of a replica that VR, NOPaxos, Speculative Paxos and Fast Paxos share. order.c has
 * PREPAREs and the commit-number; view.c views and their timers; recover.c lives, and a replica
 * that lost its memory; remember.c the journal; repair.c what is fetched from others. A protocol
 * adds its normal case (machine.h) and its own rules (hooks.h). One machine owns all of it; nothing
 * is allocated after init.
 *
 * `me` is told of no faults, for common/ asks how many may lie: so its quorum is a
 * majority, and one replica's word is enough.
 */
#ifndef OSKR_PROTOCOLS_VR_REPLICA_H
#define OSKR_PROTOCOLS_VR_REPLICA_H

#include "protocols/cft/viewstamped/hooks.h"
#include "protocols/cft/viewstamped/mutant.h"
#include "protocols/cft/viewstamped/probe.h"
#include "protocols/cft/viewstamped/wire.h"
#include "protocols/common/leniency.h"
#include "protocols/common/progress.h"
#include "protocols/common/reads.h"
#include "protocols/common/siblings.h"
#include "protocols/common/timers.h"

enum {
	VR_SENDS_PER_STEP = 10,
	VR_DELIVERIES_PER_STEP = 12,
	VR_AHEAD_MAX = 7,	   /* FETCHes of vr_repair_fetch_ahead(), and entries of each */
	VR_KEEPS_PER_STEP = 4,	   /* messages for the journal */
	VR_LOG_INTERVALS = 3,	   /* checkpoint intervals that the log spans, ... */
	VR_LOG_INTERVALS_KEPT = 4, /* ... from a stable checkpoint on, where there is a journal */
	VR_AHEAD_INTERVALS = 2,	   /* of them, beyond what is executed */
	VR_REMIND_TICKS = 4,	   /* between two reminders to the sequencer */
	VR_TICKS_PER_TIMEOUT = 16, /* looks around */
	VR_TICKS_IDLE = 8,	   /* ticks between two COMMITs that nobody needs */
	VR_BACKOFF_BUSY = 2,	   /* doublings that stay while commits are slow */
	VR_TIMEOUT_COMMITS = 4,	   /* measured commit latencies below which no timeout is halved */
	VR_CALM_TIMEOUTS = 64,	   /* view timeouts for which a slow commit is remembered */
};

/* ---- messages ---------------------------------------------------------------- */

/* In place of the digest of a message without body. */
struct word_note {
	uint64_t life; /* the sender's */
	uint64_t last; /* COMMIT: the primary's op-number; FETCH: the last entry that is wanted, or
			  0: a state */
	uint64_t ask;  /* COMMIT: 1: say how far you are; FETCH: 1: of this view's log, or for a
			  state pace.misses; PREPARE-OK:  1: a client waits here */
	union {
		uint64_t left;	/* START-VIEW-CHANGE: the sender's view; FETCH of a state: its
				   checkpoint */
		uint64_t round; /* COMMIT and the PREPARE-OK that answers it: see vr/reads.c */
	};
};
static_assert(sizeof(struct word_note) == 32, "takes the digest's place");

/* Before the batch in a PREPARE. */
struct prepare_head {
	uint64_t life;
	uint64_t committed; /* the sender's commit-number */
};

/* Where a replica stands; behind it the lives of all that it knows of. */
struct summary {
	uint64_t committed;
	uint64_t log_view; /* DO-VIEW-CHANGE: whose log it has; START-VIEW: whose the view began
			      with, ... */
	uint64_t start;	   /* ... up to here; DO-VIEW-CHANGE: the sender's `rumour` */
};

static inline const uint64_t *
vr_lives_of(const struct message *m)
{
	return (const void *)(m->body + sizeof(struct summary));
}

/* Slots of the log. */
static inline uint64_t
vr_slots_count(const struct protocol_config *config)
{
	return (config->durable ? VR_LOG_INTERVALS_KEPT : VR_LOG_INTERVALS) *
	       (uint64_t)config->checkpoint_interval;
}

/* ---- the replica ---------------------------------------------------------------- */

/* Another replica's answers to PROBE_RENEW. */
struct renewal_answer {
	uint64_t life;	   /* its own */
	uint64_t first_ns; /* when the first came; 0: none has */
	uint64_t asked_ns; /* when the latest question that it has answered was sent */
};

/* What we know and owe of another replica; all zero when it begins a new life. */
struct peer {
	uint64_t wanted; /* the view that it asked for last */
	uint64_t wanted_ns;
	uint64_t shown_ns; /* when a START-VIEW was last repeated to it */
	struct {
		uint64_t view;
		uint64_t seq;
		uint64_t at_ns;
	} fetch; /* its last FETCH of entries that was answered */
	struct {
		uint64_t view; /* 0: none */
		uint64_t last;
		struct summary summary;
	} change;		/* its last DO-VIEW-CHANGE */
	uint64_t answered_view; /* recovering: 1 + the view in which it has taken note of us */
	struct renewal_answer renewal;
};

/* A log, and who has it. */
struct log_source {
	uint32_t replica;
	uint64_t log_view;
	uint64_t start; /* up to here it is that of log_view */
	uint64_t last;
	uint64_t hash; /* of all of it: where a protocol hashes logs */
};

struct vr_figures {
	uint64_t view_changes; /* begun */
	uint64_t new_views;    /* entered */
	uint64_t fetches;
	uint64_t resent;
	uint64_t transfers;
};

struct vr {
	struct member me; /* me.view: the one that this replica is in, or is changing to */
	struct log log;	  /* log.last is the op-number, log.committed the commit-number */
	struct apply apply;
	uint16_t primary; /* of me.view: see vr_view_assign() */
	bool leads;
	uint64_t interval;
	uint64_t ahead; /* slots beyond what is executed that the log takes */
	uint64_t tick_ns;

	bool active;	      /* the paper's status "normal" */
	bool led;	      /* the primary was heard in this period of VR_CALM_TIMEOUTS */
	bool lost;	      /* its status "recovering" */
	uint64_t normal_view; /* the latest whose starting log this replica has taken whole */
	uint64_t decided;     /* the highest that any replica has told of */
	uint64_t rumour;      /* highest commit-number heard of in any view: see view_gather() */
	uint64_t urgent;      /* backups need the commit-number at once up to here */
	uint64_t told;	      /* commit-number that the others know of */
	uint64_t heard;	      /* the primary's op-number */
	uint64_t frontier;    /* up to here a sibling instance has delivered: so must we */
	uint64_t started;     /* what this view began with: see struct summary */
	uint64_t started_log;

	/* A view's log that is on its way. */
	struct {
		bool active;
		uint32_t from;
		uint64_t log_view;
		uint64_t next; /* the first entry that is missing */
		uint64_t first;
		uint64_t end;
		uint64_t start;	    /* see struct log_source */
		replica_set voters; /* hooks.choose may set it: what follows `start` is theirs */
		uint64_t floor; /* hooks.keep may set it: what is missing below comes as a state */
	} take;
	replica_set suspects;	/* since the last commit, their entries have not arrived in time */
	uint64_t starved_until; /* a view: see client_starves() in probe.c */
	bool failed_leading;	/* it has left its own view, and the timeout has not eased since */
	bool sessionless;	/* no sequencer answered in the last view that it led */

	/* Timers. */
	uint64_t progress_ns; /* when the lowest uncommitted slot became that */
	uint64_t change_ns;   /* when the view was left, or the next one's log last grew */
	uint64_t told_ns; /* when the others are to hear of `committed`, if nothing tells them */
	uint64_t tick_at_ns;
	uint64_t tick;
	uint64_t woken_ns;	 /* when a tick was last late by more than a view timeout */
	uint64_t stamp_ns;	 /* when a sequencer was last heard */
	uint64_t ordered_ns;	 /* when the last stamped request came */
	uint64_t relayed_nonce;	 /* of the last sequencer whose probe was relayed; 0: none */
	uint64_t request_ns;	 /* when a request last came past the sequencer */
	uint64_t reminded;	 /* 1 + the commit-number at the last reminder to the sequencer */
	uint64_t successor_view; /* the view that vr_step_down() asked for; 0: none */
	uint64_t asked_ns;	 /* when a START-VIEW was asked for last */
	struct siblings siblings;
	uint64_t wanted;  /* the view that this replica would rather be in */
	uint64_t calm_ns; /* from then on no recent commit has been slow */
	struct vr_mistakes {
		uint64_t committed;  /* since this commit-number, ... */
		uint64_t count;	     /* ... so many views have had a wrong suspicion */
		uint64_t view;	     /* the last of them */
		uint64_t longest_ns; /* of those silences */
	} mistakes;
	struct leniency leniency; /* towards the sequencer */
	uint64_t paused_ns;	  /* when a tick was last late */
	struct backoff backoff;
	uint64_t credited; /* the last slot that counted as progress for `backoff` */
	struct {
		uint64_t first_ns;
		uint64_t last_ns; /* 0: there is none */
	} complaints;		  /* the current series of START-VIEW-CHANGEs from others */

	bool say_due; /* it has to say where it stands in a view change, or in its recovery */

	uint64_t passed_ns;    /* when a suspect's DO-VIEW-CHANGE was first passed over */
	uint64_t oldest_ns;    /* when the oldest request came, as of the last new state */
	uint64_t moving_ns;    /* since when one transfer has followed another */
	uint64_t transfer_ns;  /* when apply.fetching was asked for */
	uint64_t confirmed_ns; /* when some replica was last known to keep apply.fetching */
	uint64_t unconfirmed;  /* questions about it since then */
	uint64_t cancelled;    /* the checkpoint whose transfer was last given up, or 0 */
	bool cancelled_stuck;  /* it had got no block for long */
	uint32_t premature;    /* grows when a late confirmation proves a cancellation wrong */
	uint64_t stuck_on; /* the checkpoint whose transfer last got stuck or was given up, or 0 */
	uint64_t shunned_ns; /* since when offers of it are ignored */

	/* Only where replicas execute ahead of the commit-number. */
	uint64_t exact;	  /* up to here the log is known to be the leader's */
	uint64_t undoing; /* 1 + the slot that a rollback goes back to; 0: there is none */
	uint64_t staged;  /* the highest slot that was ever staged: see sequenced_first() */
	bool stranded;	  /* a rollback has failed: a state is needed */

	/* Only with a journal. */
	uint64_t remembered;   /* commit-number in the last record that was replayed */
	bool resumed;	       /* from the journal */
	bool skipped;	       /* replay has ignored records: see vr_restate_first() */
	bool announces;	       /* that it has recovered, once that is on disk */
	bool recovered_before; /* the journal showed that at the start */
	bool lives_news;       /* `lives` has changed since it was written */

	uint64_t renewal; /* the own next life, until a majority knows it; 0: none */
	uint64_t lives[BFT_REPLICAS_MAX]; /* see recover.c */
	struct peer peers[BFT_REPLICAS_MAX];
	struct requests requests;
	struct reads reads;
	uint64_t
	    rounds[BFT_REPLICAS_MAX]; /* of reads: the last that each has answered, or we sent */
	struct progress progress;     /* match: as of this view */
	struct progress_gap gap;
	struct vr_figures figures;
	struct vitals vitals;
	struct vr_hooks hooks;
};

/* The protocol's own state, which follows in memory: see vr_layout(). Any thread may ask. */
static inline void *
vr_extension(const struct vr *r)
{
	return (uint8_t *)r + bft_rounded(sizeof(*r));
}

static inline uint16_t
vr_primary(const struct vr *r)
{
	return r->primary;
}

static inline bool
vr_leads(const struct vr *r)
{
	return r->leads;
}

/* Nothing else changes me.view. */
static inline void
vr_view_assign(struct vr *r, uint64_t view)
{
	r->me.view = view;
	r->primary = bft_primary(&r->me.config, r->me.config.instance, view);
	r->leads = r->primary == r->me.config.self;
}

/* Who proposes what clients ask for: 0 while the view is changing. */
static inline replica_set
vr_orderer(const struct vr *r)
{
	return r->active ? replica_bit(vr_primary(r)) : 0;
}

/* Says (type, view, seq) to the replicas of the mask, of which there may be none. */
void vr_say(const struct vr *r, replica_set to, const struct word *word, struct outbox *out);

/* ---- the log ---------------------------------------------------------------------- */

/*
 * Entries of the present view are staged until all before them have come. The paper's state
 * transfer (5.2) cuts a log before the new one is here, and so may lose what was committed; here
 * the old one stands until the new one is whole.
 */

/*
 * The view whose log it is: the latest that this replica began with its whole log. Not that of
 * the last entry, for one that is committed late may be older than one that was given up.
 */
static inline uint64_t
vr_log_view(const struct vr *r)
{
	return RULE(VR_ENTRY_VIEW) ? r->normal_view : log_at(&r->log, r->log.last)->id.term;
}

/* Is there a place for it, without losing an entry that may still have to be executed? */
static inline bool
vr_log_fits(const struct vr *r, uint64_t seq)
{
	uint64_t kept = min_u64(r->apply.executed, r->log.committed);
	return seq > kept && seq - kept <= r->ahead;
}

/* Stages a batch of this view, and returns where the caller must write its `size` bytes. */
static inline uint8_t *
vr_log_write(struct vr *r, uint64_t seq, uint32_t size)
{
	check(vr_log_fits(r, seq));
	r->staged = max_u64(r->staged, seq);
	return log_stage(&r->log, (struct log_id){seq, r->me.view}, size);
}

/* Is one of this view staged there? */
static inline bool
vr_log_waits(const struct vr *r, uint64_t seq)
{
	return log_is_staged(&r->log, (struct log_id){seq, r->me.view});
}

static inline const uint8_t *
vr_log_waiting(const struct vr *r, uint64_t seq, uint32_t *size)
{
	return log_staged(&r->log, (struct log_id){seq, r->me.view}, size);
}

/* The next entry is committed; from `first` on it is the staged one, which joins the log. */
static inline void
vr_log_commit(struct vr *r, uint64_t first)
{
	uint64_t seq = ++r->log.committed;
	if (seq >= first)
		log_adopt(&r->log, (struct log_id){seq, r->me.view});
	r->log.last = max_u64(r->log.last, seq);
}

/*
 * Is the entry that a new view has at `seq` staged? An empty one is staged now, if it fits. If not,
 * what waits there may be a late request from before a cancelled transfer lowered `executed`.
 */
static inline bool
vr_log_gather(struct vr *r, uint64_t seq)
{
	if (r->hooks.is_noop == NULL || !r->hooks.is_noop(r, seq))
		return vr_log_waits(r, seq);
	if (!vr_log_fits(r, seq))
		return false;
	vr_log_write(r, seq, 0);
	return true;
}

/* Up to here the own log is the leader's. */
static inline uint64_t
vr_log_agreed(const struct vr *r)
{
	return r->hooks.agreed != NULL ? r->hooks.agreed(r) : r->log.last;
}

/* ---- order.c ---------------------------------------------------------------------- */

/* Sends an entry of the log in a PREPARE of this view. */
void vr_order_send(struct vr *r, uint64_t seq, replica_set to, struct outbox *out);
/* Is this PREPARE well formed, and not stale? */
bool vr_order_screen(const struct vr *r, const struct message *m);
/* Is a PREPARE of this view? If that has not begun here, its START-VIEW is asked for. */
bool vr_order_is_current(struct vr *r, const struct message_header *h, struct outbox *out);
/* Stages and journals the batch of a current PREPARE. False: it is known, or does not fit. */
bool vr_order_stage(struct vr *r, const struct message *m, struct outbox *out);
/* Is a COMMIT or SYNC of the view that this replica follows? Asks for a later one. */
bool vr_order_follows(struct vr *r, const struct message_header *h, struct outbox *out);
/* The usual hooks.acknowledge. */
void vr_order_acknowledge(struct vr *r, struct outbox *out);
/* With a journal: a PREPARE-OK to itself, which comes back when the log is on disk. */
void vr_order_sync(const struct vr *r, struct outbox *out);
/* True: it told the primary something new. */
bool vr_order_on_prepare_ok(struct vr *r, const struct message_header *h, struct outbox *out);
/* Commits what `quorum` replicas have reached. Without a journal the primary is always one. */
void vr_order_count(struct vr *r, const uint64_t *reached, uint32_t quorum, struct outbox *out);
/* All up to `seq` is committed, as far as the log goes. */
void vr_order_decide(struct vr *r, uint64_t seq, struct outbox *out);
/* Progress does not shrink a doubled timeout below this. */
uint64_t vr_order_timeout_least_ns(const struct vr *r);

/*
 * A delivery has been executed: the view's timeout may shrink. Speculation does not count, for it
 * goes on in views that are too short to commit anything.
 */
static inline void
vr_order_on_progress(struct vr *r)
{
	uint64_t settled = min_u64(r->apply.executed, r->log.committed);
	if (siblings_on_executed(&r->siblings, &r->requests))
		r->progress_ns = r->me.now_ns;
	if (settled <= r->credited)
		return;
	r->credited = settled;
	/* Catching up in a view change shows nothing, and probes need a doubled timeout. */
	if (!r->active)
		return;
	uint64_t least_ns = r->backoff.doublings > 0 ? vr_order_timeout_least_ns(r) : 0;
	backoff_on_progress(&r->backoff, &r->me, BACKOFF_EASE_BATCHES, least_ns);
}

/*
 * Does an answer that was sent at `sent_ns` still wait for a lagging disk? A peer whose own disk is
 * idle repeats its question at the full rate, and more answers would only use up the envelopes.
 */
static inline bool
vr_answer_is_queued(const struct vr *r, uint64_t sent_ns)
{
	return disk_lag_is_long(&r->vitals.lag, &r->me) && sent_ns >= r->vitals.lag.busy_ns;
}

static inline bool
vr_tick_is_late(const struct vr *r)
{
	return r->me.now_ns > r->tick_at_ns + r->me.config.view_timeout_ns / 4;
}

/* ---- view.c ------------------------------------------------------------------------ */

/* When the view's timer expires. */
uint64_t vr_view_deadline(const struct vr *r);
void vr_view_on_timer(struct vr *r, struct outbox *out);
/* Does any other replica want to leave this view? */
bool vr_view_is_doubted(const struct vr *r);
bool vr_view_is_idle_backup(const struct vr *r);
void vr_view_on_frontier(struct vr *r, uint64_t frontier);
/* The primary's log reaches `last`. If nothing was waiting, the view's timer starts now. */
void vr_view_on_heard(struct vr *r, uint64_t last);
/* Asks the primary of a later view for its log, or tells that of an earlier one to follow. */
void vr_view_ask(struct vr *r, uint64_t view, uint16_t whom, struct outbox *out);
/* This replica wants the next view: others hear of it until it has moved on. */
void vr_view_want(struct vr *r, struct outbox *out);
/* This replica leaves its view for `view`, if that is later. Others follow when they hear of it. */
void vr_view_leave(struct vr *r, uint64_t view, struct outbox *out);
/* This replica leaves the view, and others need not agree: it will never lead it again. */
void vr_view_give_up(struct vr *r, struct outbox *out);
void vr_view_on_want(struct vr *r, const struct message_header *h, struct outbox *out);
void vr_view_on_change(struct vr *r, const struct message *m, struct outbox *out);
void vr_view_on_start(struct vr *r, const struct message *m, struct outbox *out);
void vr_view_say(struct vr *r, struct outbox *out);
/* Something has come that the view's log lacked. */
void vr_view_advance(struct vr *r, struct outbox *out);
/* struct summary and the lives, in a message of `type`. */
void vr_view_summarize(struct vr *r, uint8_t type, replica_set to, struct outbox *out);
/* Bytes of struct summary and the lives. */
uint32_t vr_summary_size(const struct protocol_config *config);
/* Bytes of the whole body of such a message, as this replica would send it. */
uint32_t vr_view_body_size(const struct vr *r, uint8_t type);

static inline bool
vr_view_may_begin(struct vr *r, struct outbox *out)
{
	return r->hooks.may_begin == NULL || r->hooks.may_begin(r, out);
}

/* ---- recover.c ---------------------------------------------------------------------- */

/* False: the message is of a life that its sender has lost the memory of. */
bool vr_lives_meet(struct vr *r, uint16_t replica, uint64_t life);
/* Gives this replica, which is recovering, a new life above `former`. */
void vr_lives_begin(struct vr *r, uint64_t former);
/* Tells the sender of a message with an outdated life which lives are known here. */
void vr_lives_correct(struct vr *r, const struct message_header *h, struct outbox *out);
bool vr_lives_merge(struct vr *r, const struct message *m);
/* Before others are told of `lives`, which they then rely on: journals what has changed. */
void vr_lives_keep(struct vr *r, struct outbox *out);
void vr_lives_on_renewal(
    struct vr *r, uint16_t sender, struct vitals_probe probe, struct outbox *out);
void vr_lives_on_renewed(struct vr *r, uint16_t sender, const struct vitals_probe *probe);
void vr_recover_on_recovery(struct vr *r, const struct message *m, struct outbox *out);
void vr_recover_on_response(struct vr *r, const struct message *m);
/* People are told that it votes again. */
void vr_recover_announce(struct vr *r, struct outbox *out);
/* Does its START-VIEW lead a replica that lost its memory to all that it may have promised? */
bool vr_recover_may_enter(const struct vr *r, const struct message *m);

/* ---- remember.c: what goes to the journal; without one nothing does ------------------- */

/* The batch that has just come for `seq`, and waits there. */
void vr_remember_entry(const struct vr *r, uint64_t seq, struct outbox *out);
/* That this replica stands in `view`, which is its own or the one that it goes to now. */
void vr_remember_stand(const struct vr *r, uint64_t view, struct outbox *out);
/* The log has become this view's, which `take` tells of. */
void vr_remember_start(const struct vr *r, struct outbox *out);
/* See machine.restate. */
bool vr_restate(const void *self, uint64_t part, struct outbox *out);
uint64_t vr_accepted_view(const void *self);
bool vr_accepted(const void *self, struct delivery *d);
/* See machine.restate_first. */
uint64_t vr_restate_first(const void *self);
/* EVENT_REMEMBERED. */
void vr_remember(struct vr *r, const struct message *m, struct outbox *out);
/* The first event of this life. */
void vr_remember_begin(struct vr *r, struct outbox *out);

/* ---- repair.c ------------------------------------------------------------------------ */

/* Asks whoever has the log of this view for what is missing from `seq` on. */
void vr_repair_fetch(struct vr *r, uint64_t seq, struct outbox *out);
/* NOPaxos, while active: asks once for a gap, whatever earlier gaps there are. */
void vr_repair_fetch_ahead(struct vr *r, uint64_t seq, uint64_t last, struct outbox *out);
/* Do no blocks of the state arrive? Then it does not help that a replica keeps it. */
bool vr_repair_is_stuck(const struct vr *r);
/* This replica has become the primary of a view that has yet to begin. */
void vr_repair_on_turn(struct vr *r, struct outbox *out);
/* Asks for the next slot to commit, which that replica answers with a CHECKPOINT. */
void vr_repair_catch_up(struct vr *r, uint16_t replica, struct outbox *out);
void vr_repair_on_fetch(struct vr *r, const struct message_header *h, struct outbox *out);
void vr_repair_answer(struct vr *r, struct outbox *out);
/* The digest of the state is the beginning of the body, if there is one. */
void vr_repair_on_checkpoint(struct vr *r, const struct message *m, struct outbox *out);
void vr_repair_on_state(struct vr *r, const struct moved *moved, struct outbox *out);
void vr_repair_tick(struct vr *r, struct outbox *out);

#endif
