/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of a NeoBFT replica. log.c has requests on their way into the log and what is missing,
 * execute.c results, replies and moves of the state, sync.c checkpoints, view.c why a view is left
 * and where the next one begins, begin.c its beginning, probe.c PROBEs, remember.c what is on disk.
 * One machine owns all of it, on one core; nothing is allocated after init.
 *
 * A replica is bound by what it has said: to the log up to the highest slot that it has answered a
 * client of, or voted for. It binds itself in its view alone, and never again once it has sent a
 * VIEW-CHANGE. So what q replicas have answered alike is in each later view's log: where that
 * begins, q replicas are bound no further.
 *
 * Liveness. In the highest rank of a correct replica, take the correct voters of the last proven
 * checkpoint. Let m be the last checkpoint that all of them know to be stable, or the beginning.
 *
 *     Span      No correct replica is bound beyond m + 4K.
 *     Room      Between views, a replica that knows m gets room in its log up to m + 4K.
 *     Evidence  The correct replicas alone can prove m to any replica.
 *     Holder    A correct replica has the beginning, a later stable state, or a log that leads
 *               there, even after a power cut.
 *     Debt      A replica restores its beginning and its votes from its own log before it fetches.
 */
#ifndef OSKR_PROTOCOLS_NEOBFT_REPLICA_H
#define OSKR_PROTOCOLS_NEOBFT_REPLICA_H

#include "protocols/bft/churn.h"
#include "protocols/bft/lag.h"
#include "protocols/bft/signers.h"
#include "protocols/common/fetch.h"
#include "protocols/common/leniency.h"
#include "protocols/common/timers.h"
#include "protocols/neobft/mutant.h"
#include "protocols/neobft/neobft.h"

enum {
	NEOBFT_SENDS_PER_STEP = 40,
	NEOBFT_FETCHED_MAX = 32,       /* requests that one FETCH brings */
	NEOBFT_FETCHES_AHEAD = 32,     /* for later holes, in one step */
	NEOBFT_TICKS_PER_TIMEOUT = 16, /* of the view */
	NEOBFT_TICKS_IDLE = 8,	       /* ticks between two STATUS messages without need */
	NEOBFT_HOLD_PART = 16,	       /* of a tick: so long what is missing may be late alone */
	NEOBFT_HOLD_DOUBLINGS = 5,
	NEOBFT_WISHES_AHEAD = 2, /* views: a replica leaves for the next, and gives that up alone */
	NEOBFT_EASE_AFTER = 4,	 /* timeouts, until it is halved again */
	/* Checkpoints remembered of each replica. Who has voted for a stable one knows at least
	   the third before it, and nobody votes beyond the third after it: that is seven. So f + 1
	   who remember have one in common that they know to be stable. */
	NEOBFT_VOTES_KEPT = 8,
	NEOBFT_UNSTABLE_MAX = 4, /* checkpoints above the stable one: see execute.c */
	NEOBFT_BUNDLE_SIZE = 16384,
	NEOBFT_BUNDLES_MAX = 4, /* with the executor at once */
	NEOBFT_SOURCES_MAX = 16,
	NEOBFT_KEEPS_PER_STEP = 4, /* messages for the journal */
};

/* What the disk does not know yet. */
enum neobft_news {
	NEOBFT_NEWS_BEGUN = 1 << 0, /* a view has begun */
	NEOBFT_NEWS_SAID = 1 << 1,  /* it binds itself, or no more */
	NEOBFT_NEWS_STATE = 1 << 2, /* a state is known to be right: nobody waits for that */
	NEOBFT_NEWS_NEXT = 1 << 3, /* the next snapshot is of a beginning that is not adopted yet */
};

struct vote {
	uint64_t rank; /* 0: none */
	uint64_t seq;
	uint8_t state32[32];
};

enum { NEOBFT_VOTES_FIRST = NEOBFT_VOTES_KEPT / 2 };

/* The body of a STATUS in the journal: see remember.c. */
struct memory {
	uint64_t active;
	uint64_t silent;
	uint64_t bound;
	uint64_t voted;
	uint64_t wish;
	struct start made;
	struct vote votes[NEOBFT_VOTES_FIRST];
	struct vote settled;
	struct vote installed;
	struct vote proven;
	struct vote others[NEOBFT_VOTES_FIRST]; /* of the votes; older journals lack them */
};
static_assert(sizeof(struct memory) == 104 + (NEOBFT_VOTES_KEPT + 3) * 48, "no padding");

struct stand {
	uint64_t view;
	bool present;
	uint64_t bound;
	struct leaving leaving;
};

/* What we know of another replica, or of this one. */
struct peer {
	struct gaps gaps;
	uint64_t wish;
	uint64_t rank;	       /* of its log: the highest that a STATUS has told */
	uint64_t stable_seq;   /* likewise, of its stable checkpoints */
	uint64_t executed;     /* by its last STATUS */
	uint64_t heard_ns;     /* when that came */
	uint64_t linked_ns;    /* when it last said that it hears this replica and can lead */
	uint64_t fetching_ns;  /* when it last said that it fetches a state; 0: never */
	uint64_t fetched_rank; /* of the last starting state that it had to fetch */
	uint64_t lagged_ns;    /* when it last sent an early STATUS; 0: never */
	uint64_t answered_ns;  /* when its STATUS was last answered */
	uint64_t asked_rank;   /* of the STATUS last answered */
	uint64_t asked_stable;
	uint64_t stuck_ns; /* the first early one since its last ordinary one; 0: none */
	uint64_t lag_ns;   /* the longest lag that its early ones have reported since */
	uint64_t write_ns; /* the longest run of early ones that has ended */
	struct stand stand;
	struct start confirmed; /* the beginning that it confirms, ... */
	uint8_t digest32[32];	/* ... that one's digest, and its signature */
	uint8_t signature64[SIGNATURE_SIZE];
	struct vote votes[NEOBFT_VOTES_KEPT];
	struct vote stable; /* the last checkpoint that it knows to be */
};

/* Why a view has begun. */
struct begun {
	struct begun_head head;
	uint8_t signatures64[SIGNERS_PLACES][SIGNATURE_SIZE];
};

/* What we know of a sequencer. */
struct source {
	struct gaps gaps;
	struct gaps answer_gaps;
	uint64_t life; /* 0: it has not been heard */
	uint64_t last; /* number */
	uint64_t first;
	uint64_t pulses;
	uint64_t heard_ns;
	uint64_t answered; /* the last challenge that it echoed */
	uint64_t answered_ns;
	uint64_t padding_tick; /* the tick of the latest PADDING that it echoed; 0: none */
	uint64_t ping_tick;    /* the next PING is due at this tick */
	bool doubted;	       /* a TICK of another life was challenged in this tick */
};

/* The latest TICK of the log's sequencer, whoever has passed it on. */
struct overheard {
	uint64_t life;
	uint64_t pulses;
};

/* A place of the log: an ORDERED, as it came. */
struct entry {
	uint64_t rank;
	uint64_t seq;
};

struct neobft_figures {
	uint64_t view_changes; /* begun */
	uint64_t new_views;    /* entered */
	uint64_t conflicts;    /* votes that contradict earlier ones: faults */
	uint64_t gaps;
	uint64_t fetches;
	uint64_t rollbacks;
	uint64_t transfers;
	uint64_t uncovered; /* requests that others could not check */
};

/* How long a client slot has waited for the sequencer. */
struct waiter {
	uint64_t numbered; /* the highest timestamp that was delivered */
	uint64_t attempt;  /* of the request that was delivered last */
	uint64_t retried;  /* a timestamp that was not delivered since its retry; 0: none */
	uint64_t view;	   /* and time of the first such retry in the latest view */
	uint64_t since_ns;
};

/* Requests that the sequencer of this view has been too slow to number. Zero: there were none. */
struct overdue {
	uint32_t size;	   /* of the longest */
	uint64_t tick;	   /* of the first; PADDINGs are sent from then on */
	uint64_t until_ns; /* so long the last one counts as waiting */
};

struct neobft {
	struct member me;
	uint64_t interval; /* K */
	uint64_t slots_count;
	uint64_t tick_ns;

	bool active;	    /* in me.view; false: changing to it */
	bool silent;	    /* lost its memory, and binds itself to nothing yet */
	bool moving;	    /* the state is on its way: nothing is delivered */
	bool stranded;	    /* the state is of no log that we know */
	struct start start; /* of the last view whose log this is */
	struct begun begun; /* the proof of that */
	struct begun next;  /* if its rank is higher: a beginning whose state is not here yet */
	struct start made;  /* the last beginning that this replica has confirmed */
	uint64_t made_from; /* the rank that `made` continues; 0 after a restart */
	uint64_t anchor;    /* nothing is undone below this slot */
	uint64_t top;	    /* the log is whole up to here */
	uint64_t heard;	    /* there is more, up to here */
	uint64_t delivered;
	uint64_t executed;
	uint64_t stable;
	uint64_t bound; /* see above */
	uint64_t voted; /* the last slot that this replica has said SYNC of, in this log */

	/* The next view, while it is changed to. */
	struct {
		bool present;
		uint64_t seq;
		struct offer offer;
	} offered;
	bool starting;	    /* it is executed up to where that begins */
	uint64_t ending;    /* while starting: the last slot of the log that stays */
	uint64_t quorum_ns; /* leader: when it had q VIEW-CHANGEs; 0: not yet */
	uint64_t unproven;  /* the first entry that others may be unable to check; 0: none */
	bool overrun; /* the sequencer dropped a missing number, and no view has served since */
	bool futile;  /* the view fails for a reason that more time does not cure */
	bool tail;    /* the state has such a beginning, which may come to nothing */
	uint8_t tail32[32]; /* that state's digest, once it is executed */
	uint64_t change_ns; /* when the change began */
	struct backoff backoff;
	uint32_t laggard_doublings; /* beyond the longest timeout: see awaits_laggard() */
	uint64_t proof_view;	    /* the last in which a late proof came */
	uint64_t late_proofs;	    /* views in which one came, since a view has lasted long */
	uint64_t early_pings;	    /* leader: challenges that may have preceded the pause */
	struct churn churn;
	struct leniency leniency;
	struct lag log_lag;
	struct disk_lag lag;
	uint64_t eased_ns;   /* when the view began, or the timeout was halved last */
	uint64_t trusted_ns; /* when a checkpoint became stable, or none was called for */
	uint64_t rest_ns;    /* until then no WISH calls for one: see neobft_view_on_stable() */
	uint32_t rest_doublings;
	uint32_t spare_doublings; /* views of spares since a regular sequencer has lasted */
	bool stand_due;

	/* Checkpoints. */
	struct vote own[NEOBFT_VOTES_KEPT];   /* taken, and perhaps not voted for */
	uint64_t recent[NEOBFT_UNSTABLE_MAX]; /* slots of the last ones delivered, oldest first */
	uint32_t buried; /* unstable ones kept up to the anchor; exact below NEOBFT_UNSTABLE_MAX */
	struct vote proven;   /* the last that q have */
	struct vote fetching; /* seq 0: no state is fetched */
	bool arrived; /* `fetching` is the state of `next`, and only its snapshot is awaited */
	uint64_t transferred;	 /* the engine's count of a transfer's advances, ... */
	uint64_t transferred_ns; /* ... and when it last grew */

	/* Recovery. */
	uint64_t nonce;	     /* of this life */
	uint64_t challenges; /* PINGs sent */
	uint64_t probe;	     /* the slot of the own PROBE; 0: it has none */
	uint64_t probe_rank;
	struct overheard overheard;
	replica_set relayed;  /* peers that have lately sent a PROBE through this replica */
	uint64_t former_wish; /* the highest view that a former life may have wished for */

	/* Timers. */
	uint64_t asked;	 /* on a long path: holes up to this slot have been asked for once */
	uint64_t gap_ns; /* when what is missing is asked for next; TIME_NEVER: nothing is */
	uint32_t gap_tries;
	struct fetch_want gap_want; /* those of the tries that went to replicas */
	uint64_t large_asked;	  /* the last hole that was asked for behind a large request, ... */
	uint64_t large_end;	  /* ... and the end of their window */
	replica_set large_holder; /* who was asked for the last */
	uint64_t top_ns;	  /* when the log got longer, or lacked nothing */
	uint64_t kept_ns; /* when the sequencer last had the number that the log needs next */
	uint64_t tick_at_ns;
	uint64_t tick;
	uint64_t tick_executed;
	bool behind; /* others are in a later view, or further */

	/* With a journal: see remember.c. */
	uint32_t news;	       /* enum neobft_news */
	bool remembered;       /* this life goes on from what the last one has kept */
	bool lost;	       /* `silent`, as soon as it has remembered all */
	uint64_t retrace;      /* up to this slot it executes again what it has kept; 0: nothing */
	uint64_t floor;	       /* from here on the log has to be on disk */
	struct vote settled;   /* the state at `stable`; and at first, that of the snapshot */
	struct vote installed; /* the last state that was fetched */

	uint64_t bundles_given;
	uint64_t bundles_done;
	struct neobft_figures figures;
	struct source sources[NEOBFT_SOURCES_MAX];
	struct peer peers[BFT_REPLICAS_MAX];
	struct fetcher fetcher;
	struct entry *entries;
	uint64_t *whole; /* of each client slot: the last timestamp whose whole result is wanted */
	uint8_t *messages;
	uint8_t *bundles;
	size_t message_size;
	struct waiter *waiters; /* of each client slot */
	struct overdue overdue;
	uint64_t *final_at; /* of each client slot: its last result is final once this is stable */
};

static inline uint64_t
neobft_leader(const struct neobft *r)
{
	return neobft_leader_of(&r->me.config, 0, r->me.view);
}

static inline struct peer *
neobft_self(struct neobft *r)
{
	return &r->peers[r->me.config.self];
}

/* How long a view may take that begins now, or be of no use. */
static inline uint64_t
neobft_timeout_ns(const struct neobft *r)
{
	return backoff_timeout_ns(&r->backoff, &r->me);
}

/* May it bind itself? */
static inline bool
neobft_speaks(const struct neobft *r)
{
	return r->active && !r->silent;
}

/* The sequencer of the log's view. */
static inline uint32_t
neobft_source(const struct neobft *r)
{
	return neobft_sequencer_of(&r->me.config, r->start.rank - 1);
}

static inline bool
neobft_is_spare(const struct neobft *r, uint32_t index)
{
	uint32_t n = r->me.config.replicas_count;
	return r->me.config.sequencers_count % (n + 1) == 0 && index % (n + 1) == n;
}

static inline uint64_t
neobft_slot_of(const struct neobft *r, uint64_t number)
{
	return r->start.seq + (number - r->start.number);
}

static inline uint64_t
neobft_number_of(const struct neobft *r, uint64_t seq)
{
	return r->start.number + (seq - r->start.seq);
}

/*
 * The log's last slot: a replica binds itself two intervals above what is stable. Who changes the
 * view has room for as much again, for others may know of a later stable checkpoint.
 */
static inline uint64_t
neobft_last(const struct neobft *r)
{
	uint64_t first = __builtin_expect(r->me.config.durable, 0) ? r->floor : r->anchor;
	uint64_t last = first + r->slots_count - 1;
	uint64_t most = r->stable + 2 * r->interval;
	return r->active && most < last ? most : last;
}

/* To all others, if there are any. */
static inline void
neobft_tell(const struct neobft *r, const struct word *word, struct outbox *out)
{
	if (member_others(&r->me) != 0)
		member_say(&r->me, member_others(&r->me), word, out);
}

/* Is there a proven beginning whose state this replica is still building or fetching? */
static inline bool
neobft_awaits_state(const struct neobft *r)
{
	return r->next.head.start.rank > r->start.rank;
}

/* ---- replica.c ------------------------------------------------------------------ */

/* Of the log. */
uint64_t neobft_slots_count(const struct protocol_config *config);

/* ---- source.c ------------------------------------------------------------------- */

void neobft_source_on_tick(struct neobft *r, const struct message_header *h, struct outbox *out);
/* Input may wait for a slow disk, so another node's silence counts only up to this time. */
uint64_t neobft_read_ns(const struct neobft *r);
/* Once per tick: sends the PINGs that are due. */
void neobft_source_ping(struct neobft *r, struct outbox *out);
/* Has it both sent and received lately? */
/* By the fast failure detector; by the one in force (common/leniency.h). */
bool neobft_source_is_timely(const struct neobft *r, const struct source *s);
/* By the lenient failure detector. */
bool neobft_source_is_trusted(const struct neobft *r, const struct source *s);
/* By the detector that decides at present. */
bool neobft_source_is_alive(const struct neobft *r, const struct source *s);
/* Passes a client's request on to the view's sequencer, which alone can authenticate it. */
void neobft_source_relay(struct neobft *r, const struct message_header *h, struct outbox *out);

/* ---- log.c ---------------------------------------------------------------------- */

/* Of any sequencer: replicas take what it gives. */
uint32_t neobft_log_proof_size(const struct protocol_config *config);
size_t neobft_log_message_size(const struct protocol_config *config);
enum verdict neobft_log_screen(
    const struct neobft *r, const struct message *m, struct claims *claims);
void neobft_log_on_stamp(struct neobft *r, const struct event *event, struct outbox *out);
/* The ORDERED at this slot, or NULL. */
const struct message_header *neobft_log_read(const struct neobft *r, uint64_t seq);
/* The place of a slot, and the bytes there. */
struct entry *neobft_log_place(const struct neobft *r, uint64_t seq);
uint8_t *neobft_log_bytes(const struct neobft *r, uint64_t seq);
/* The log is that of another view, and has nothing above `start`; or of a later state. */
void neobft_log_restart(struct neobft *r);
void neobft_log_advance(struct neobft *r);
void neobft_log_on_gap(struct neobft *r, struct outbox *out);
void neobft_log_on_fetch(struct neobft *r, const struct message_header *h, struct outbox *out);
/* Has the sequencer of this view been heard lately, in the life that the view began with? */
bool neobft_log_is_fed(const struct neobft *r);

/* ---- execute.c -------------------------------------------------------------------- */

/* Between views, or at three unstable checkpoints. */
bool neobft_execute_is_paused(const struct neobft *r);
bool neobft_execute_ready(const struct neobft *r);
void neobft_execute_deliver(struct neobft *r, struct outbox *out);
void neobft_execute_on_executed(struct neobft *r, const struct executed *e, struct outbox *out);
void neobft_execute_on_state(struct neobft *r, const struct moved *moved, struct outbox *out);
/* Goes on from a state that was fetched, and is of this log. */
void neobft_execute_install(struct neobft *r, const struct vote *fetched, struct outbox *out);
/* The state is now that at `seq`. `own`: this replica's execution once led to it. */
void neobft_execute_results_date(struct neobft *r, uint64_t seq, bool own);
/* Must neobft_execute_undo() release old checkpoints before another beginning is built? */
bool neobft_execute_is_crowded(const struct neobft *r);
/* Back to the anchor. */
void neobft_execute_undo(struct neobft *r, struct outbox *out);
void neobft_execute_fetch(struct neobft *r, const struct vote *target, struct outbox *out);

/* ---- sync.c ------------------------------------------------------------------------ */

void neobft_sync_taken(struct neobft *r, uint64_t seq, const uint8_t *state32, struct outbox *out);
void neobft_sync_vote(struct neobft *r, const struct vote *vote, struct outbox *out);
void neobft_sync_on_message(struct neobft *r, const struct message_header *h, struct outbox *out);
void neobft_sync_on_stable(struct neobft *r, const struct message_header *h, struct outbox *out);
void neobft_sync_settle(struct neobft *r, struct outbox *out);
/* Ends the silence, if a stable checkpoint covers the own PROBE. */
void neobft_sync_recover(struct neobft *r, struct outbox *out);
/* The own votes above `seq` in this log, and what is known to be stable there. */
void neobft_sync_say(const struct neobft *r, replica_set to, uint64_t seq, struct outbox *out);
/* Call before a fetch. True: the own log goes first. */
bool neobft_sync_retrace(struct neobft *r);
/* Fetches a state where the log does not lead on. */
void neobft_sync_catch_up(struct neobft *r, struct outbox *out);

/* ---- view.c ------------------------------------------------------------------------- */

void neobft_view_wish(struct neobft *r, uint64_t view, struct outbox *out);
void neobft_view_on_wish(struct neobft *r, const struct message_header *h, struct outbox *out);
void neobft_view_on_change(struct neobft *r, const struct message_header *h, struct outbox *out);
void neobft_view_on_start(struct neobft *r, const struct message_header *h, struct outbox *out);
/* Leaves the present view for a later one. */
void neobft_view_leave(struct neobft *r, uint64_t view, struct outbox *out);
void neobft_view_stand(struct neobft *r, struct outbox *out);
/* Goes on with the change, as far as what is known allows. */
void neobft_view_advance(struct neobft *r, struct outbox *out);
/* Is a checkpoint needed, to show that this view still has a quorum? */
void neobft_view_on_stable(struct neobft *r);
bool neobft_view_is_doubted(const struct neobft *r);
/* Has it executed all that a live sequencer has numbered? */
bool neobft_is_current(const struct neobft *r);
/* The other replicas that fetch the view's starting state, or did just now. */
replica_set neobft_laggards(const struct neobft *r);
void neobft_view_tick(struct neobft *r, struct outbox *out);

/* ---- begin.c -------------------------------------------------------------------------- */

/* Builds the state that the leader's offer begins with, and confirms it. Call until done. */
void neobft_begin_make(struct neobft *r, struct outbox *out);
/* Builds or fetches the state of r->next, and adopts that beginning. Call until done. */
void neobft_begin_advance(struct neobft *r, struct outbox *out);
bool neobft_leader_chooses_rank(const struct neobft *r);
/* Replaces the log by that of r->next. */
void neobft_begin_adopt(struct neobft *r, struct outbox *out);
/* Says to all, itself included, what it has confirmed. */
void neobft_begin_confirm(const struct neobft *r, struct outbox *out);
void neobft_begin_on_confirm(struct neobft *r, const struct message *m, struct outbox *out);
/* The proof of the own view, to who is in an earlier one. */
void neobft_begin_show(const struct neobft *r, replica_set to, struct outbox *out);
enum verdict neobft_begin_screen_begun(
    const struct neobft *r, const struct message *m, struct claims *claims);
void neobft_begin_on_begun(struct neobft *r, const struct message *m, struct outbox *out);
/* The log is that of the view that r->begun proves. */
void neobft_begin_take(struct neobft *r, struct outbox *out);

/* ---- probe.c --------------------------------------------------------------------------- */

/* `recovers`: it is silent, and ready to execute. */
void neobft_probe_tick(struct neobft *r, bool recovers, struct outbox *out);
/* Is this ORDERED the PROBE of a replica that is cut off from its sequencer? */
bool neobft_probe_is_awaited(const struct neobft *r, const struct message *m);
/* A silent replica has got an ORDERED or a TICK. */
void neobft_probe_on_stamp(struct neobft *r, const struct message *m);
/* Somebody's PROBE has entered the log. */
void neobft_probe_on_logged(
    struct neobft *r, const struct message *m, uint64_t seq, struct outbox *out);
/* A sequencer's TICK is newer than all before. */
void neobft_probe_on_pulse(
    const struct neobft *r, const struct message_header *h, struct outbox *out);
/* A peer's PROBE for the sequencer, or an own one that the disk has let through. */
bool neobft_probe_fits(const struct neobft *r, const struct message *m);
void neobft_probe_on_message(struct neobft *r, const struct message *m, struct outbox *out);

/* ---- remember.c ------------------------------------------------------------------------ */

/* To the journal: the entry at this slot; at a step's end, r->news. */
void neobft_remember_entry(const struct neobft *r, uint64_t seq, struct outbox *out);
void neobft_remember_news(struct neobft *r, struct outbox *out);
bool neobft_remember_restate(const void *self, uint64_t part, struct outbox *out);
/* Also sets d->checkpoint, d->digest and d->diverged: see replay_tail(). */
bool neobft_remember_accepted(const void *self, struct delivery *d);
/* The log has a slot without a request where its view begins, and nothing above. */
void neobft_remember_start(struct neobft *r);
/* This state is stable; or it was fetched: `ahead` of all that had been executed here. */
void neobft_remember_settled(struct neobft *r, const struct vote *state);
void neobft_remember_installed(struct neobft *r, const struct vote *state, bool ahead);
/* Would a restart find the last state that was fetched? True without a journal. */
bool neobft_remember_is_saved(const struct neobft *r, const struct outbox *out);
/* An event before the first burst; and what follows from all of them, in the first step. */
void neobft_remember_step(struct neobft *r, const struct event *event, struct outbox *out);
void neobft_remember_resume(struct neobft *r, struct outbox *out);
/* Does what is kept lead from what is executed to this slot, where a view begins? */
bool neobft_remember_leads(const struct neobft *r, uint64_t seq);
void neobft_remember_on_executed(struct neobft *r, const struct executed *e, struct outbox *out);

#endif
