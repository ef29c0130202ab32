/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of a PBFT replica and what its phases share. Each phase has a file:
 * order.c (batches, from proposed to committed), execute.c (delivery),
 * view_change.c with decide.c, status.c (repair), recover.c; what
 * is known of requests and clients, and which checkpoints are stable, is in
 * bft/. One machine owns all of it; nothing here is allocated after init.
 *
 * Sequence numbers from `base` + 1 to base + 3K have a place in the log: those
 * up to h + 2K may be voted on, the K beyond are held until the own checkpoint
 * is stable too.
 */
#ifndef OSKR_PROTOCOLS_PBFT_REPLICA_H
#define OSKR_PROTOCOLS_PBFT_REPLICA_H

#include "protocols/bft/changes.h"
#include "protocols/bft/checkpoints.h"
#include "protocols/bft/churn.h"
#include "protocols/bft/endorsements.h"
#include "protocols/bft/heartbeat.h"
#include "protocols/bft/questions.h"
#include "protocols/bft/read_queue.h"
#include "protocols/bft/signing.h"
#include "protocols/bft/watch.h"
#include "protocols/common/replies.h"
#include "protocols/common/siblings.h"
#include "protocols/common/timers.h"
#include "protocols/pbft/decide.h"
#include "protocols/pbft/mutant.h"
#include "protocols/pbft/pbft.h"
#include "protocols/pbft/qset.h"

enum {
	PBFT_BANKS = 2, /* batches that a slot keeps: the prepared and a newer one */
	PBFT_SENDS_PER_STEP = 25,
	PBFT_DELIVERIES_PER_STEP = 16,
	PBFT_KEEPS_PER_STEP = 8,     /* for the journal: batches, and what else may be large */
	PBFT_DELIVER_MAX = 4,	     /* of them, batches at a time */
	PBFT_UNLOOPED_MAX = 4,	     /* proposals on their way back to the primary itself */
	PBFT_FETCHES_AT_ONCE = 4,    /* peers that are asked together for one batch */
	PBFT_TICKS_PER_TIMEOUT = 16, /* STATUS messages while nothing moves */
	PBFT_TICKS_LEAST = 4,	     /* in the shortest timeout, however slow messages are */
	PBFT_TICK_HOPS = 2,	     /* commit phases in a tick, at least */
	PBFT_TICKS_EACH = 4,	     /* ticks without a move before they become half as many */
	PBFT_TICKS_DOUBLINGS = 3,    /* as often at least, where fewer than q leave a view */
	PBFT_TICKS_IDLE = 8,	     /* ticks between two STATUS messages without need */
	PBFT_REQUEST_TRIPS = 4, /* three phases behind those of an earlier batch, and a margin */
	PBFT_TIMEOUT_HOPS = 16, /* it is halved to no less than so many commit phases */
};

/* Only told that it is committed, not when: as low as can be where it matters (P). */
#define VIEW_UNKNOWN UINT64_MAX

/* The last is no vote but a statement: it is committed, in whatever view. */
enum phase { PHASE_PREPARE, PHASE_COMMIT, PHASE_DECIDED, PHASES_COUNT };

/* What a replica said of a slot, in the highest view in which it said something. */
struct vote {
	uint64_t view;
	uint8_t digest32[32];
	bool present;
};

struct bank {
	uint8_t digest32[32];
	uint32_t size;
	bool full;
	bool kept;    /* it is in the journal, if there is one */
	bool pending; /* not full yet: an own proposal, whose digest comes back with it */
};

/* One sequence number. */
struct slot {
	uint64_t seq; /* 0: never used */

	/* In this view. */
	bool accepted; /* a pre-prepare, or a choice of the new view */
	bool vouched;  /* its requests are authentic, as far as we or f others can tell */
	bool prepare_sent;
	bool commit_sent;
	bool prepared;
	/* For good. */
	bool committed; /* final32 is the batch of this sequence number */
	bool has_p;
	bool wanted;	       /* a new view that is being made needs the batch of wanted32 */
	uint64_t view;	       /* of the acceptance */
	uint64_t pending_view; /* of the own proposal in a pending bank */
	replica_set prepares;  /* who has voted for (view, digest), masks */
	replica_set commits;
	replica_set accepts;  /* who has said ACCEPTED of it, mask */
	uint64_t awaited;     /* outbox_awaited() after its last record that replies rest on */
	uint64_t accepted_ns; /* until then, at the primary: when it was proposed */
	uint64_t prepared_ns;
	struct fetch_want want; /* of status_missing() */
	uint8_t digest32[32];
	uint64_t final_view; /* in which it was committed, as far as we know: VIEW_UNKNOWN */
	uint8_t final32[32];
	uint8_t wanted32[32];
	struct seen p;
	struct qset q;
	struct bank banks[PBFT_BANKS];
};

/*
 * Body of STATUS; in answers to one that recovers, the lives that its sender knows follow. The
 * header's seq is a question_number(); in such an answer it has a question_address(), too.
 */
struct status_body {
	uint64_t stable;   /* h */
	uint64_t executed; /* and committed: all up to here */
	uint64_t prepared; /* highest sequence number with a prepared batch */
	uint64_t active;  /* 0: changing to the header's view; else 1, maybe | QUESTION_ADVANCING */
	uint64_t changes; /* VIEW-CHANGEs for that view that it holds, mask */
	uint64_t wanted;  /* VIEW-CHANGEs that a NEW-VIEW names and it lacks, mask */
	uint64_t bodies;  /* bit i: it has the batch of executed + 1 + i */
	uint64_t ready;	  /* bit i: executed + 1 + i is prepared there */
	uint64_t nonce;	  /* lives_question(), if it asks for answers; else 0 */
	uint64_t echo;	  /* the nonce of the replica that this answers */
	uint64_t recovery; /* it is silent until this is stable; 0: not, or not known yet */
	uint64_t entered;  /* the view that it entered or endorsed last */
	uint64_t life;	   /* of the sender: see bft/lives.h */
	uint64_t adopting; /* 1: it asks although it has its memory, for `life` is new */
};
static_assert(sizeof(struct status_body) == 112, "no padding");

/* In a wide cluster, the upper halves of its sets come before the lives. */
struct wide_status {
	struct status_body body;
	uint64_t changes_upper;
	uint64_t wanted_upper;
};

static inline uint32_t
status_head_size(const struct protocol_config *config)
{
	return (uint32_t)sizeof(struct status_body) + 2 * set_upper_size(config->replicas_count);
}

/* What we know and owe of another replica. */
struct peer {
	struct status_body status; /* the last, of `status_view` */
	uint64_t status_view;
	uint64_t entered;    /* the highest that a STATUS has told: a liar may replay an old one */
	uint64_t begun_view; /* of its ENTERED */
	uint64_t begun_life; /* in which it said that */
	uint64_t begun_end;  /* the last sequence number that its NEW-VIEW decided */
	struct question_share share;
	uint64_t former_ns;  /* when a STATUS of a former life was last refused with a LIFE */
	uint64_t answer_seq; /* next slot of the answer under way; 0: none */
	uint64_t answer_end;
	replica_set answer_changes; /* VIEW-CHANGEs still to be relayed, mask */
	bool answer_view;	    /* the NEW-VIEW, too */
	bool answer_status;	    /* a STATUS back: it is recovering */
	bool answer_stable;
	bool answer_entered;
};

struct replica_figures {
	uint64_t view_changes; /* begun */
	uint64_t new_views;    /* entered */
	uint64_t conflicts;    /* votes or proposals that contradict earlier ones: faults */
	uint64_t refused;      /* proposals with bad requests */
	uint64_t adopted;      /* proposals that others told of */
	uint64_t new_views_refused;
	uint64_t statuses;
	uint64_t resent;
	uint64_t fetches;
	uint64_t batches_served;
	uint64_t rollbacks;
	uint64_t prepare_ns; /* running means */
	uint64_t commit_ns;
	uint64_t execute_ns;
};

struct pbft {
	struct member me;
	uint64_t interval;   /* K */
	uint64_t window_log; /* L = 2K: sequence numbers above h that may be voted on */
	uint64_t slots_count;
	uint64_t tick_ns;

	bool active;	   /* in me.view; false: changing to it */
	bool silent;	   /* lost its memory: votes for nothing until `recovery` is stable */
	bool resumed;	   /* it goes on from its journal: see remember.c */
	bool undoing;	   /* the state moves back, before a tentative batch */
	bool diverged;	   /* a batch that could not be undone: this state is nobody's */
	uint64_t executed; /* reported by the executor */
	uint64_t delivered;
	uint64_t committed; /* all up to here are */
	uint64_t reached;   /* the highest ever delivered: clients may have been told of it */
	uint64_t fetched; /* up to here by a sibling's state, which no checkpoint of ours proves */
	struct {
		uint64_t seq; /* delivered before it was committed; 0: none is */
		uint8_t digest32[32];
	} tentative;
	uint64_t highest; /* sequence number with a batch: it is waited for */
	uint64_t heard;	  /* the same with a vote: perhaps a liar's */
	uint64_t prepared_max;
	struct {		    /* values of outbox_awaited() */
		uint64_t replies;   /* the highest of the executed slots */
		uint64_t proposals; /* after the first own vote in `view`; 0: none yet */
		uint64_t view;
	} records;
	struct {
		uint64_t seq;	   /* a slot that lacks only the write of the own COMMIT; 0: none */
		uint64_t asked_ns; /* when the disk was asked to tell of its progress; 0: it has */
	} sync;
	uint64_t proposed; /* by this replica as primary of this view */
	uint64_t made;	   /* the last view that it has sent a NEW-VIEW for */
	uint64_t made_ns;
	uint64_t accepted_max; /* of own proposals, come back */
	uint64_t frontier;     /* up to here a sibling instance has delivered: so must we */
	uint64_t awaited;      /* somebody recovers: this is to be committed, and become stable */
	uint64_t null_ns;      /* when the next empty batch may be proposed */
	uint64_t start;	       /* the checkpoint that this view starts from: see slot_is_open() */

	/* Timers. */
	uint64_t progress_ns; /* when the lowest unexecuted slot became that */
	struct siblings siblings;
	uint64_t full_ns;      /* when q VIEW-CHANGEs for `view` were in; 0: not yet */
	uint64_t refused;      /* the last batch of this view that was refused: time or MACs */
	uint64_t missed_ns;    /* when a tick last found a proposal that only others have */
	uint32_t missed_count; /* such ticks without a long gap between them */
	uint64_t tick_at_ns;
	uint64_t tick;
	uint64_t status_number; /* of the last own STATUS */
	uint64_t tick_mark;	/* a sum of what grows when something moves, at the last tick */
	uint64_t tick_executed; /* `executed` at the last tick */
	uint64_t tick_committed;
	uint32_t tick_quiet;	/* ticks in a row at which nothing had moved */
	struct backoff backoff; /* its progress: batches that this view accepted */
	struct churn churn;

	/* Work left over for the next step. */
	uint64_t reprepare_next; /* slots of the new view yet to be prepared; 0: none */
	uint64_t reprepare_end;
	uint64_t held_next;  /* slots that a moved window lets in; 0: none */
	replica_set answers; /* peers that are owed something, mask */
	bool change_due;
	bool new_view_due;
	bool undecidable;     /* new_view_is_undecidable() at the last tick */
	bool new_view_late;   /* cannot be decided or made yet */
	replica_set withheld; /* who tells of prepared batches that nobody gives, mask */
	bool offered_due;     /* the offered NEW-VIEW is to be judged again */
	bool status_due;
	bool advancing; /* that STATUS is only the periodic one */

	/* View changes. */
	uint64_t lives_kept; /* lives.changes when the journal had them last */
	uint32_t kept;	     /* batches for the journal in this step */
	uint64_t recovery;   /* 0: not known yet */
	struct changes changes;
	struct change entered;	  /* the NEW-VIEW that made this view */
	uint64_t asked_max;	  /* the highest view that another replica has ever asked for */
	struct decision decision; /* scratch */
	struct decision check_decision;

	struct watch watch;
	replica_set culprits; /* who has contradicted itself, mask */
	struct {
		struct checkpoint snapshot; /* the loaded state, until the first record is read */
		bool begun;		    /* a STATUS record has been read */
		uint64_t base;		    /* the stable checkpoint of the first such record */
		bool exact;		    /* `exact` of the last such record */
		bool skipped;		    /* it has ignored votes: see record_is_void() */
	} replay;
	struct replica_figures figures;
	struct requests requests;
	struct checkpoints checkpoints;
	struct lives lives;
	struct endorsements endorsements;
	struct peer peers[BFT_REPLICAS_MAX];
	struct fetcher fetcher;
	struct heartbeat heartbeat;
	struct read_queue reads;
	struct signing signing;
	struct slot *slots;
	struct vote *votes; /* (slot * PHASES_COUNT + phase) * n + replica */
	uint8_t *bodies;    /* slots_count * PBFT_BANKS * batch_size_max */
};

/* ---- who is who ----------------------------------------------------------- */

static inline uint16_t
replica_primary(const struct pbft *r, uint64_t view)
{
	return bft_primary(&r->me.config, r->me.config.instance, view);
}

static inline bool
replica_leads(const struct pbft *r)
{
	return replica_primary(r, r->me.view) == r->me.config.self;
}

/* Who proposes what clients ask for: 0 while the view is changing. */
static inline replica_set
replica_orderer(const struct pbft *r)
{
	return r->active ? replica_bit(replica_primary(r, r->me.view)) : 0;
}

/* May this replica vote? One that lost its memory could contradict itself. */
static inline bool
replica_votes(const struct pbft *r)
{
	return !r->silent;
}

/* All up to here is both executed and committed. */
static inline uint64_t
replica_done(const struct pbft *r)
{
	return min_u64(r->executed, r->committed);
}

/* ---- the log -------------------------------------------------------------- */

/*
 * No sequence number at or below has a place any more. That a sibling fetched the state does not
 * make it stable here: others may still need our votes, P and Q below it. But whoever told of that
 * state had all up to it committed here, and q replicas vote no more than L above what is stable
 * to them: so L below it all is stable, and nobody will ever ask for that.
 */
static inline uint64_t
log_base(const struct pbft *r)
{
	uint64_t margin = RULE(PBFT_FETCHED_BASE) ? r->window_log : 0;
	uint64_t fetched = r->fetched > margin ? r->fetched - margin : 0;
	uint64_t base = r->checkpoints.stable > fetched ? r->checkpoints.stable : fetched;
	return base < r->executed ? base : r->executed;
}

/* "between a low water mark, h, and a high water mark, H" (OSDI'99, 4.2), and K more to hold. */
static inline bool
log_holds(const struct pbft *r, uint64_t seq)
{
	uint64_t base = log_base(r);
	return seq > base && seq - base <= r->slots_count;
}

static inline bool
log_votable(const struct pbft *r, uint64_t seq)
{
	return seq > r->checkpoints.stable && seq - r->checkpoints.stable <= r->window_log;
}

/* The slot of `seq` (log_holds), emptied if another's was there. */
struct slot *log_slot(struct pbft *r, uint64_t seq);

/* The slot if anything is known of seq, else NULL. */
static inline struct slot *
log_find(struct pbft *r, uint64_t seq)
{
	struct slot *s = &r->slots[seq % r->slots_count];
	return seq != 0 && s->seq == seq ? s : NULL;
}

static inline struct vote *
log_vote(const struct pbft *r, const struct slot *s, enum phase phase, uint32_t replica)
{
	size_t place = (size_t)(s - r->slots) * PHASES_COUNT + (size_t)phase;
	return &r->votes[place * r->me.config.replicas_count + replica];
}

/* The bytes of the batch with this digest, or NULL; the null batch has no bytes and is there. */
const uint8_t *log_body(
    const struct pbft *r, const struct slot *s, const uint8_t *digest32, uint32_t *size);
bool log_has_body(const struct slot *s, const uint8_t *digest32);
/* Keeps a copy. False: all places hold batches that may still be needed. */
bool log_store_body(
    struct pbft *r, struct slot *s, const uint8_t *digest32, const struct message *m);
/* Keeps a copy of a BATCH record of the journal. */
void log_restore_body(struct pbft *r, struct slot *s, const struct message *m);
/* Keeps a copy of an own proposal, if there is a place, in case it never comes back. */
void log_store_proposal(struct pbft *r, struct slot *s, const uint8_t *body, uint32_t size);
/* That copy, or NULL. It outlasts its view. */
const uint8_t *log_proposal(const struct pbft *r, const struct slot *s, uint32_t *size);
/*
 * Its view is over and Q still lacks it. Until order_repeat() has brought it back, it yields
 * neither to another batch nor to a new proposal.
 */
bool log_proposal_is_owed(const struct pbft *r, const struct slot *s);
void log_forget_proposal(struct slot *s);
void log_forget_view(struct pbft *r);

/* ---- order.c -------------------------------------------------------------- */

enum verdict order_screen_pre_prepare(
    const struct pbft *r, const struct message *m, struct claims *claims);
enum verdict order_screen_vote(
    const struct pbft *r, const struct message *m, struct claims *claims);
void order_on_pre_prepare(struct pbft *r, const struct event *event, struct outbox *out);
void order_on_decided(struct pbft *r, const struct message *m, struct outbox *out);
void order_on_accepted(struct pbft *r, const struct message_header *h, struct outbox *out);
void order_on_vote(struct pbft *r, const struct message *m, struct outbox *out);
/* When a batch can be proposed: 0 now, TIME_NEVER not as things stand. */
uint64_t order_deadline(const struct pbft *r);
/* Accepts what others have prepared and the primary did not tell us of; order_advance() is due. */
void order_adopt(struct pbft *r);
/* Accepts a batch in this view without its PRE-PREPARE: a correct replica vouches for it. */
void order_accept(struct pbft *r, struct slot *s, const uint8_t *digest32);
/* The votes that came before the pre-prepare. */
void order_count_votes(struct pbft *r, struct slot *s);
/* `committed` goes as far as the slots above it are. */
void order_count_committed(struct pbft *r);
void order_propose(struct pbft *r, struct outbox *out);
/* Sends the oldest own proposal again that has not come back for a tick. It may be large. */
void order_repeat(struct pbft *r, struct outbox *out);
/* This replica has said it: PREPARE or COMMIT. */
void order_own_vote(struct pbft *r, struct slot *s, const struct word *word);
/* (seq, digest) is decided. */
void order_commit(struct pbft *r, struct slot *s, uint64_t view, const uint8_t *digest32);
/* A batch at seq is waited for. */
void order_await(struct pbft *r, uint64_t seq);
/* Goes as far with the slot as votes and window allow. */
void order_advance(struct pbft *r, struct slot *s, struct outbox *out);
void order_send_pre_prepare(
    struct pbft *r, const struct slot *s, replica_set to, struct outbox *out);
/* After a view change: requests that no batch of the new view holds are proposed again. */
void order_requeue(struct pbft *r);
/* Keeps the requests of batches that are still to be executed out of new proposals. */
void order_mark(struct pbft *r);

/* ---- execute.c ------------------------------------------------------------ */

void execute_deliver(struct pbft *r, struct outbox *out);
bool execute_ready(const struct pbft *r);
void execute_on_executed(struct pbft *r, const struct executed *e, struct outbox *out);
void execute_on_state(struct pbft *r, const struct moved *moved, struct outbox *out);
bool execute_may_read(const struct pbft *r);
void execute_on_read(struct pbft *r, const struct message *m, struct outbox *out);
/* A REQUEST, before requests_take(). At most one send. */
void execute_on_retry(struct pbft *r, const struct message_header *h, struct outbox *out);
void execute_on_recall(struct pbft *r, const struct message_header *h, struct outbox *out);
void execute_undo_tentative(struct pbft *r, struct outbox *out);
/* A slot is committed: what was executed of it tentatively stands, or is undone. */
void execute_confirm(struct pbft *r, const struct slot *s, struct outbox *out);

extern const struct checkpoints_hooks pbft_checkpoint_hooks;

/* ---- view_change.c -------------------------------------------------------- */

uint32_t view_change_size_max(const struct protocol_config *config);
uint32_t view_change_new_view_size_max(const struct protocol_config *config);
enum verdict view_change_screen(
    const struct pbft *r, const struct message *m, struct claims *claims);
void view_change_on_message(struct pbft *r, const struct message *m, struct outbox *out);
/* Leaves the view for a higher one. */
void view_change_begin(struct pbft *r, uint64_t view, const char *cause, struct outbox *out);
/* For this view and of the present life, so that repair can relay it. */
bool view_change_own_is_held(const struct pbft *r);
void view_change_send(struct pbft *r, struct outbox *out);
uint64_t view_change_deadline(const struct pbft *r);
/* Between views: starts the wait for the NEW-VIEW once q replicas are known to have left. */
void view_change_start_timer(struct pbft *r);
void view_change_on_timer(struct pbft *r, struct outbox *out);
/* Complains of a slow primary, and leaves its view once q do. */
void view_change_if_slow(struct pbft *r, struct outbox *out);
/* Who has asked for this view or a higher one, mask. */
replica_set view_change_askers(const struct pbft *r, uint64_t view);
/* Something is unexecuted and somebody should do something about it. */
bool view_change_waits(const struct pbft *r);
/* Sibling instances have delivered up to there. */
void view_change_on_frontier(struct pbft *r, uint64_t frontier);
/* A replica recovers as soon as `recovery` is stable: so that is waited for. */
void view_change_await(struct pbft *r, uint64_t recovery);
void view_change_on_life(struct pbft *r, const struct message *m);
/* Somebody has told of others' lives: a list of lives.h, `size` bytes. */
void view_change_learn(struct pbft *r, const uint8_t *list, uint32_t size);

struct decide_config view_change_config(const struct pbft *r);
/* Those that nobody may refuse, for all that we know, mask: see lives.h. */
replica_set view_change_sound(const struct pbft *r);
/* Follows those whose VIEW-CHANGEs show that this view is over. */
void view_change_join(struct pbft *r, struct outbox *out);

/* ---- new_view.c ----------------------------------------------------------- */

bool new_view_screen(const struct pbft *r, const struct message *m);
void new_view_on_message(struct pbft *r, const struct message *m, struct outbox *out);
/* The primary of a view that it is changing to: makes it, if the set decides. */
void new_view_make(struct pbft *r, struct outbox *out);
/* No NEW-VIEW follows from all live replicas' VIEW-CHANGEs, or the own one is lost or void. */
bool new_view_is_undecidable(struct pbft *r);
void new_view_on_endorse(struct pbft *r, const struct message_header *h, struct outbox *out);
/* The NEW-VIEW of the present view, entered or waiting for endorsements; NULL: there is none. */
const struct change *new_view_present(const struct pbft *r);
/* Enters the offered one if it is right and proven, and all that it names is here. */
void new_view_try(struct pbft *r, struct outbox *out);
/* Nobody enters it from here: so the next view is asked for. */
void new_view_refuse(struct pbft *r, const char *cause, struct outbox *out);
/* The digest that the view entered last chose for seq, or NULL: it left that open. */
const uint8_t *new_view_choice(const struct pbft *r, uint64_t seq);
/* Sends ENTERED, if this replica votes in a view that a NEW-VIEW has made. */
void new_view_tell(const struct pbft *r, replica_set to, struct outbox *out);
void new_view_on_entered(struct pbft *r, const struct message_header *h);
/* A view ahead that f + 1 have entered by NEW-VIEWs that decide nothing above `end`; 0: none. */
uint64_t new_view_begun(const struct pbft *r, uint64_t end);
/* Enters a view whose beginning lies below the stable checkpoint, whatever has been offered. */
void new_view_follow(struct pbft *r, struct outbox *out);
/* This NEW-VIEW was entered before a crash. */
void new_view_resume(struct pbft *r, const struct message *m);

/* ---- status.c, recover.c -------------------------------------------------- */

uint32_t status_size_max(const struct protocol_config *config);
enum verdict status_screen_batch(
    const struct pbft *r, const struct message *m, struct claims *claims);
void status_on_message(struct pbft *r, const struct message *m);
void status_on_fetch(struct pbft *r, const struct message *m, struct outbox *out);
void status_on_batch(struct pbft *r, const struct message *m, struct outbox *out);
/* Tells all others where this replica stands. */
void status_ask(struct pbft *r, struct outbox *out);
void status_tick(struct pbft *r, struct outbox *out);
void status_answer(struct pbft *r, struct outbox *out);
/* The slot's batch is needed and not here: asks the next peer. */
void status_fetch(struct pbft *r, struct slot *s, struct outbox *out);
/* The digest whose batch the slot needs, or NULL. */
const uint8_t *status_missing(const struct slot *s);

void recover_on_status(struct pbft *r, uint16_t peer, const struct status_body *b);
/* All that others have answered so far counts no more: how far they are is asked again. */
void recover_anew(struct pbft *r);
void recover_check(struct pbft *r, struct outbox *out);

/* ---- remember.c: a replica with a journal; without one, nothing happens --------- */

/* Whose life it is, and what it knows of others'. */
void remember_life(const struct pbft *r, struct outbox *out);
/* A checkpoint has become stable. Must precede any vote in the window that it opens. */
void remember_stable(struct pbft *r, struct outbox *out);
/* For machine.has_gap. */
bool remember_has_gap(const void *self);
/* The view that it has entered last, and one that it has asked for since. */
void remember_view(const struct pbft *r, struct outbox *out);
/* ACCEPTED, PREPARE or COMMIT, which is said next. */
void remember_vote(struct pbft *r, struct slot *s, const struct word *vote, struct outbox *out);
/* It is committed, and executed next. */
void remember_replies(struct pbft *r, uint64_t seq, uint32_t first, struct outbox *out);
/* A copy of the own COMMIT comes back from the disk, and the slots that waited for it go on. */
uint64_t remember_sync_ns(const struct pbft *r);
void remember_sync_ask(struct pbft *r, struct outbox *out);
void remember_on_synced(struct pbft *r);

static inline bool
remember_is_synced(const struct slot *s, const struct outbox *out)
{
	return out->progress == NULL || out->progress(out->keeper).durable >= s->awaited;
}
void remember_decided(struct pbft *r, struct slot *s, struct outbox *out);
/* For machine.restate. */
bool remember_restate(const void *self, uint64_t part, struct outbox *out);
bool remember_accepted(const void *self, struct delivery *d);
/* For machine.restate_first. */
uint64_t remember_restate_first(const void *self);
void remember_on_life(struct pbft *r, const struct message *m, struct outbox *out);
void remember_on_view_change(struct pbft *r, uint64_t view);
void remember_on_slot(struct pbft *r, const struct message *m, struct outbox *out);
void remember_on_state(struct pbft *r, const struct moved *moved, struct outbox *out);
void remember_resume(struct pbft *r, struct outbox *out);

#endif
