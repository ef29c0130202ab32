/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of a MinBFT replica, and what its parts share: stream.c (what each replica has said by
 * its counter, in order, and what that means), log.c (what is at each slot, and its batches),
 * order.c (PREPARE, COMMIT), view.c, checkpoint.c, repair.c. Requests, replies and transfer of the
 * state are those of bft/. One machine owns all of it; nothing is allocated after init.
 *
 * Slots number batches in the order of execution. No message names its slot: in a view, a replica
 * accepts one after another, so its next COMMIT is about the next slot. What a replica has said is
 * thus summed up by a struct track, the same for all who have read so far.
 *
 * Safety. A slot is decided when f + 1 tracks are beyond it in one view. A NEW-VIEW names f + 1
 * replicas that left for it. One of them is among the first f + 1; it may lie, but what it said is
 * known to all without a gap: so the view that the new one goes on from, the latest that any of
 * them had entered, has that slot, as far as any of them had come.
 *   How far a checkpoint covers what was said must be the same for all, too, or a liar could begin
 * its story behind a COMMIT that it wants to hide. So the PREPARE of a checkpoint's slot lists all
 * tracks as the primary knows them, who can have read of no later slot; whoever commits it has read
 * the same, and f + 1 sign it with the state. Who comes back with that state reads on from there.
 * A track stops before its first VIEW-CHANGE for a later view, which all must be able to judge.
 */
#ifndef OSKR_PROTOCOLS_MINBFT_REPLICA_H
#define OSKR_PROTOCOLS_MINBFT_REPLICA_H

#include "protocols/bft/checkpoints.h"
#include "protocols/bft/churn.h"
#include "protocols/bft/heartbeat.h"
#include "protocols/bft/questions.h"
#include "protocols/common/replies.h"
#include "protocols/minbft/minbft.h"
#include "protocols/minbft/mutant.h"

enum {
	MINBFT_BANKS = 2,     /* batches that a slot keeps */
	MINBFT_STARTS = 64,   /* views whose beginning is cached, and written to the journal */
	MINBFT_LOG_MAX = 16,  /* messages in a LOG */
	MINBFT_UNLOOPED = 16, /* own messages on their way back to this replica */
	MINBFT_SPARE = 640,   /* numbers for what is said beside one thing a slot */
	MINBFT_VOTES_KEPT = 4,
	MINBFT_SENDS_PER_STEP = 32,
	MINBFT_KEEPS_PER_STEP = 4, /* messages for the journal */
	MINBFT_DELIVERIES_PER_STEP = 16,
	MINBFT_TICKS_PER_TIMEOUT = 16,
};

/* What a replica has said by its counter up to some value. */
struct track {
	uint64_t counter;
	uint64_t view;	 /* the last that it entered: by PREPARE, NEW-VIEW or COMMIT */
	uint64_t slot;	 /* up to here it has accepted that view's log */
	uint64_t change; /* the last view that it asked for: `view`, unless it is leaving that */
};
static_assert(sizeof(struct track) == 32, "no padding");

/* A message with a counter, without its body: in a LOG, and in memory. */
struct said {
	struct message_header header;
	uint8_t proof16[MAC_SIZE];
};
static_assert(sizeof(struct said) == 80, "no padding");

/* A view's log: that of `from` up to `slot`, then what its primary says after `counter`. */
struct start {
	uint64_t view;
	uint64_t counter;
	uint64_t slot;
	uint64_t from;	      /* `view` itself: nobody needs what was before */
	uint8_t digest32[32]; /* in NEW-VIEW, and in the COMMITs of those who enter */
};

/* The verdict on a NEW-VIEW. */
enum start_verdict { START_NONE, START_UNSURE, START_VALID };

struct entry {
	struct said said; /* header.seq 0: none */
	bool sealed;	  /* else it is an own one that has not come back yet */
	/* Valid once the message is read. */
	enum start_verdict verdict;
	struct track after;
	struct start start; /* of a NEW-VIEW */
};

/* What one replica has said. */
struct stream {
	struct track base; /* the stable checkpoint covers all up to here */
	struct track at;   /* read and found right up to here */
	uint64_t heard;	   /* the highest number that came */
	bool broken;	   /* what follows is no correct replica's: it is read no further */
	struct entry *ring;
};

/* In front of a batch. Where slot is a multiple of K, n struct track follow. */
struct prepare_head {
	uint64_t slot;
	uint64_t view;
	uint64_t tracks_count;
};

/* In place of a digest. */
struct new_view {
	uint64_t members; /* whose VIEW-CHANGEs, mask */
	uint64_t from;	  /* the view that it goes on from, ... */
	uint64_t slot;	  /* ... up to here */
	uint64_t members_upper;
};
struct resume {
	uint64_t slot; /* the stable checkpoint that its sender has the state of */
	uint64_t zero[3];
};
static_assert(sizeof(struct new_view) == 32 && sizeof(struct resume) == 32, "digests");

/* A PREPARE's body. */
struct body {
	uint8_t digest32[32];
	uint32_t size;	/* 0: none */
	bool pending;	/* an own one: its digest comes back with it */
	bool authentic; /* whoever reads it finds its requests right */
	bool timely;	/* and so is the time in it, if it is proposed now */
	uint64_t own;	/* 1 + the view in which this replica proposed it; 0: another did */
};

/* The same in the journal, in place of a view; and its bank, which older journals do not name. */
enum { MINBFT_AUTHENTIC = 1, MINBFT_TIMELY = 2, MINBFT_FIRST_BANK = 4, MINBFT_SECOND_BANK = 8 };
static_assert(MINBFT_BANKS == 2, "each has a flag");

struct slot {
	uint64_t seq; /* 0: never used */
	bool decided; /* final32 is its batch */
	uint8_t final32[32];
	uint8_t wanted32[32];	/* asked for */
	struct fetch_want want; /* for wanted32 */
	uint64_t read_ns;	/* when its PREPARE was read */
	struct body banks[MINBFT_BANKS];
};

/* What f + 1 replicas sign: the state after seq, and how far it covers what was said. */
struct covered {
	uint8_t state32[32];
	uint64_t view;	       /* in which seq was proposed */
	struct track tracks[]; /* n */
};

struct vote {
	uint64_t seq; /* 0: none */
	uint8_t digest32[32];
	uint8_t signature64[SIGNATURE_SIZE];
};

/* A checkpoint that this replica has reached, or one that is proven. */
struct proven {
	uint64_t seq;
	replica_set signers; /* mask; 0: not proven yet */
	uint8_t digest32[32];
	bool sealed;			       /* the digest is known */
	uint8_t (*signatures)[SIGNATURE_SIZE]; /* n places; only of the proven one */
	struct covered *covered;
};

/*
 * Body of STATUS; then the number up to which the sender has read each replica, and in a wide
 * cluster the upper half of `hears`.
 */
struct status_body {
	uint64_t stable;
	uint64_t executed;
	uint64_t wall_us;
	uint64_t hears; /* mask of the replicas heard lately; 0 if the sender does not vote */
};

static inline uint32_t
minbft_status_size(uint32_t replicas_count)
{
	return (uint32_t)(sizeof(struct status_body) + replicas_count * sizeof(uint64_t)) +
	       set_upper_size(replicas_count);
}

struct peer {
	uint64_t trusted_ns; /* as linked_ns, for the lenient detector */
	uint64_t asked;	     /* the view that it asks for by REQ-VIEW-CHANGE, ... */
	uint64_t asked_ns;
	uint64_t change;    /* said.change, by its newest STATUS */
	uint64_t heard_ns;  /* awake_ns when its last STATUS came */
	uint64_t linked_ns; /* when it last heard this replica, voted, and had not left our view */
	uint64_t acknowledged; /* it has read this replica's messages up to here */
	bool clock_agrees;     /* with this host's, by its last STATUS or one of the same tick */
	uint32_t patience;     /* doublings of the view timeout, while it has to skip views */
	uint64_t patient_ns;   /* since when */
	uint64_t agreed_tick;  /* the last tick in which a STATUS agreed */
	uint64_t probes_ns[2]; /* awake_ns when its last empty and large probe came */
	struct question_share shares[2]; /* [1]: of STATUSes whose time is ahead of this host's */
	uint64_t stable;		 /* of its last STATUS */
	uint64_t executed;		 /* likewise */
	uint64_t offered;		 /* the checkpoint that is held for it; 0: none */
	uint8_t *offer;			 /* the body of that OFFER */
	bool offer_due;			 /* its last STATUS may need an OFFER */
	bool offer_lost;		 /* the state has moved since `offered` was chosen */
	replica_set owed;		 /* whose messages it is to be sent, mask */
	uint64_t read[BFT_REPLICAS_MAX];
	uint8_t logs[BFT_REPLICAS_MAX]; /* LOGs that it may be sent still */
};

struct minbft_figures {
	uint64_t stable;
	uint64_t view_changes;
	uint64_t new_views;
	uint64_t conflicts;
	uint64_t refused;
	uint64_t statuses;
	uint64_t resent;
	uint64_t fetches;
	uint64_t commit_ns;
};

struct minbft {
	struct member me; /* me.view: said.view */
	uint64_t interval;
	uint64_t slots_count;
	uint64_t ring_size;
	uint32_t body_size_max;
	bool hangs;  /* its disk; a STATUS need not wait for that, and so must tell */
	bool silent; /* lost its counter's memory: it follows, and says nothing by it */

	struct track said; /* own: with what is still on its way back */
	uint64_t executed;
	uint64_t delivered;
	uint64_t committed;
	uint64_t proposed_ns;
	uint64_t drained_ns; /* when the bucket of this view's idle batches is empty: order.c */
	bool useful;	     /* the batch that is being executed has a new request */
	struct track marks[BFT_REPLICAS_MAX]; /* those of the last checkpoint that was executed */
	uint64_t floor; /* the view in which the stable checkpoint's slot was proposed */
	struct start starts[MINBFT_STARTS];
	struct start floor_start;
	bool rejudge;	       /* something was read that an unsure NEW-VIEW may rest on */
	uint32_t views_failed; /* own VIEW-CHANGEs for views above `floor` */
	uint32_t patience;     /* the highest of the peers' */

	uint64_t oldest_ns; /* when the oldest request came, as of the last state transfer */
	uint32_t outlasted; /* transfers that it has outlasted in this view */

	/* Timers. */
	uint64_t asked; /* the view that this replica asks for; at most said.change: none */
	uint64_t progress_ns;
	uint64_t left_ns;      /* when this replica said its last VIEW-CHANGE */
	uint64_t strained_ns;  /* when it said the last one that did not lengthen its waits */
	uint64_t full_ns;      /* when f + 1 had left for said.change; 0: not yet */
	replica_set premature; /* those of them whose logs have a batch from the future */
	bool futile;	       /* the view has visibly failed, so more time does not help */
	bool isolated; /* no quorum with usable clocks is heard, so no other view helps either */
	bool untimely; /* a batch was refused for its time since the view last made progress */
	struct backoff backoff;
	struct churn churn;
	struct leniency leniency;
	uint64_t tick_ns;
	uint64_t tick_at_ns;
	uint64_t tick;
	uint64_t status_ns; /* when the last STATUS was sent */
	uint64_t awake_ns;  /* the sum of all tick intervals: a clock without pauses and jumps */
	uint64_t tick_executed;
	uint64_t tick_mark;
	uint32_t tick_quiet;

	/* After many failed views: probe.c. */
	bool probes_pass;	/* from f replicas other than the primary */
	uint32_t views_blocked; /* `views_failed` when they last did not */
	uint64_t probes;	/* sent so far */
	uint64_t probed_ns;

	/* With a journal: remember.c. */
	bool remembering;    /* what is stepped happened before the restart */
	uint64_t told;	     /* what it has said up to here has been sent to the others */
	struct track synced; /* the own track as far as it is on disk */
	uint32_t fresh_count;
	struct said fresh[MINBFT_LOG_MAX]; /* read, and not in the journal yet */

	/* Work left over for the next step. */
	bool news;	/* something was read, or a body came: see who can go on */
	bool counts;	/* a track is beyond what is decided */
	bool status;	/* is due */
	bool advancing; /* it is only the periodic one */
	bool stuck;	/* a body or a message is missing, and was looked for already */
	replica_set answers;
	uint32_t repeats; /* places of `own` whose votes are yet to be repeated */

	struct proven own[MINBFT_VOTES_KEPT];
	struct proven stable; /* or ahead of this replica */
	struct proven taken;  /* the last one that this replica had reached; unsigned */
	struct vote votes[BFT_REPLICAS_MAX][MINBFT_VOTES_KEPT];

	struct minbft_figures figures;
	struct requests requests;
	struct checkpoints checkpoints;
	struct heartbeat heartbeat;
	struct peer peers[BFT_REPLICAS_MAX];
	struct fetcher fetcher;
	struct stream streams[BFT_REPLICAS_MAX];
	struct slot *slots;
	uint8_t *bodies;
};

static inline uint16_t
minbft_primary(const struct minbft *r, uint64_t view)
{
	return (uint16_t)(view % r->me.config.replicas_count);
}

/* In a view, and not leaving it. */
static inline bool
minbft_active(const struct minbft *r)
{
	return r->said.view == r->said.change;
}

/* Is the stable checkpoint more than a log's length beyond this slot? */
static inline bool
minbft_outruns(const struct minbft *r, uint64_t executed)
{
	return r->stable.seq > executed && r->stable.seq - executed > r->slots_count;
}

/* Have the others dropped the batches that it needs? Under load, messages keep coming anyway. */
static inline bool
minbft_is_outrun(const struct minbft *r)
{
	return minbft_outruns(r, r->executed);
}

/* A view change needs every correct replica, so a censor must not keep one busy with transfers. */
bool minbft_is_starved(const struct minbft *r);

static inline bool
minbft_leads(const struct minbft *r)
{
	return minbft_active(r) && minbft_primary(r, r->said.view) == r->me.config.self;
}

/* Who proposes what clients ask for: 0 while the view is changing. */
static inline replica_set
minbft_orderer(const struct minbft *r)
{
	return minbft_active(r) ? replica_bit(minbft_primary(r, r->said.view)) : 0;
}

/*
 * A replica that is up sends a STATUS about twice per view timeout, whatever the latency. But it
 * waits for the sender's disk, which may be as slow as this one.
 */
static inline bool
minbft_is_recent(const struct minbft *r, uint64_t status_ns)
{
	return r->awake_ns - status_ns <=
	       2 * r->me.config.view_timeout_ns + heartbeat_disk_wait_ns(&r->heartbeat);
}

/* To whom it says something by its counter first: see remember.c. */
static inline replica_set
minbft_hearers(const struct minbft *r)
{
	return r->me.config.durable && RULE(MINBFT_SAID_EARLY) ? replica_bit(r->me.config.self)
							       : r->me.everybody;
}

/* ---- budget.c: counter values that no checkpoint covers ---------------------------- */

/* How many of them each replica may have. */
uint64_t minbft_budget_size(const struct protocol_config *config);
/* Do enough replicas read what this one says? If not, it pauses. */
bool minbft_budget_is_heard(const struct minbft *r);
/* Does a checkpoint with this track of this replica free enough of them? */
bool minbft_budget_is_freed(const struct minbft *r, const struct track *own);
/* May this replica spend one on proposing or accepting this slot? */
bool minbft_budget_allows(const struct minbft *r, uint64_t seq);
/* Have checkpoints ignored so many of its values that it votes only as a member of a NEW-VIEW? */
bool minbft_budget_is_overdrawn(const struct minbft *r, uint32_t who);
/* Does that keep it from voting in the present view? */
bool minbft_budget_bars(const struct minbft *r, uint32_t who);
/* May this replica spend one on a VIEW-CHANGE now? */
bool minbft_budget_allows_change(const struct minbft *r);
/* Call before saying one. */
void minbft_budget_on_change(struct minbft *r);
/* The doubled view timeout, but no more than the failed views have taken. */
uint64_t minbft_budget_wait_ns(const struct minbft *r, uint32_t doublings);
/* Should the primary fill the log up to the next checkpoint with empty batches? */
bool minbft_budget_is_low(const struct minbft *r);
/* May it ask for a view although no quorum is heard? */
bool minbft_budget_affords_futility(const struct minbft *r);
/* Have so many views failed that timeouts may grow without limit? */
bool minbft_budget_is_strained(const struct minbft *r);
/* The least doublings of the view timeout. */
uint32_t minbft_budget_doublings(const struct minbft *r);

/* ---- probe.c -------------------------------------------------------------------- */

bool minbft_probe_is_due(const struct minbft *r);
/* One send, which may be large. */
void minbft_probe_send(struct minbft *r, struct outbox *out);
enum verdict minbft_probe_screen(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_probe_on_message(struct minbft *r, const struct message *m);
/* Updates `probes_pass` and `views_blocked`. */
void minbft_probe_judge(struct minbft *r);

/* ---- stream.c ------------------------------------------------------------------- */

enum verdict minbft_stream_screen(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_stream_on_message(struct minbft *r, const struct event *event, struct outbox *out);
enum verdict minbft_stream_screen_log(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_stream_on_log(struct minbft *r, const struct message *m);

/* Says something by the own counter to everybody, this replica too. */
void minbft_stream_say(
    struct minbft *r, uint8_t type, uint64_t view, const void *digest32, struct outbox *out);
/* The same was done with a body: said.counter and said.slot are its own. */
void minbft_stream_written(struct minbft *r, const struct message_header *header);
/* May it say one thing more? Too much is on its way back, or no checkpoint makes room. */
bool minbft_stream_is_open(const struct minbft *r);
/* Reads on, as far as it goes. */
void minbft_stream_read(struct minbft *r);
/* What came back to this replica never: it is sent again. */
void minbft_stream_repeat(struct minbft *r, struct outbox *out);

/* What replica `who` said with this number; NULL: it is not here, or no more. */
const struct entry *minbft_stream_find(const struct minbft *r, uint32_t who, uint64_t counter);
/* The beginning of a view, if its NEW-VIEW is valid and not covered yet; else NULL. */
const struct start *minbft_stream_start(const struct minbft *r, uint64_t view);
/* The track of `who`, which is in a later view now, before it entered one; at least its base. */
const struct track *minbft_stream_left(const struct minbft *r, uint32_t who, uint64_t view);
/* The track that it had when it asked for `view`. */
enum found { FOUND, FOUND_LATER, FOUND_NEVER };
enum found minbft_stream_change(
    const struct minbft *r, uint32_t who, uint64_t view, struct track *track);
/* How far a checkpoint that is proposed now may cover what `who` said. */
struct track minbft_stream_coverable(const struct minbft *r, uint32_t who);
/* The same tracks as read here, right after the PREPARE of this view and slot? False, too, where
   this replica has not read so far. */
bool minbft_stream_tracks_hold(
    const struct minbft *r, const struct prepare_head *head, const struct track *tracks);
/* A checkpoint is stable that covers so much. */
void minbft_stream_cover(struct minbft *r, const struct track *tracks);

/* ---- log.c ---------------------------------------------------------------------- */

const struct start *minbft_log_start(const struct minbft *r, uint64_t view);
void minbft_log_begin(struct minbft *r, const struct start *start);
/* Whose VIEW-CHANGEs a view began with; 0 if that is not known. */
replica_set minbft_log_members(const struct minbft *r, uint64_t view);
/* Does a checkpoint of this view cover the VIEW-CHANGEs on which the view's log rests? */
bool minbft_log_covers_members(const struct minbft *r, uint64_t view, const struct track *tracks);
/* The PREPARE at a slot, by the log of a view, and its digest; NULL: it is not known. */
const struct message_header *minbft_log_prepare(
    const struct minbft *r, uint64_t view, uint64_t seq);
const uint8_t *minbft_log_digest(const struct minbft *r, uint64_t view, uint64_t seq);

bool minbft_log_holds(const struct minbft *r, uint64_t seq);
/* The slot of seq (log_holds), emptied if another's was there. */
struct slot *minbft_log_slot(struct minbft *r, uint64_t seq);
/* NULL: nothing is known of it. */
struct slot *minbft_log_find(const struct minbft *r, uint64_t seq);

uint8_t *minbft_log_bytes(const struct minbft *r, const struct slot *s, const struct body *b);
struct body *minbft_log_body(const struct minbft *r, struct slot *s, const uint8_t *digest32);
/* A place for one more body; NULL: all are needed. */
struct body *minbft_log_room(struct minbft *r, struct slot *s);
/* Gives the batch of an own PREPARE its digest, and returns it; NULL: none was waiting for it. */
struct body *minbft_log_name(
    const struct minbft *r, uint64_t seq, const struct message_header *prepare);
/* A PREPARE's or BODY's: kept, if it fits. `first`: of the claims about its requests. */
void minbft_log_store(
    struct minbft *r, const struct event *event, uint32_t first, struct outbox *out);
enum verdict minbft_log_screen_body(
    const struct minbft *r, const struct message *m, struct claims *claims);
/* Out of the journal, where remember.c has put it. */
void minbft_log_restore(struct minbft *r, const struct message *m);
/* What a body begins with, and its batch. */
uint32_t minbft_log_head_size(const struct minbft *r, uint64_t seq);

/* Is the batch here that the own view's primary proposes at this slot, and right? */
bool minbft_log_is_right(struct minbft *r, uint64_t seq);
/* Is that batch a checkpoint's that covers too few of this replica's counter values? */
bool minbft_log_is_stale(const struct minbft *r, uint64_t seq);
/* Are the batches of a view's log here and right, from the first that is not executed up to seq?
   `late`: their times may be long past. */
bool minbft_log_is_here(struct minbft *r, uint64_t view, uint64_t seq, bool late);
/* Has the view's log, up to `last`, a batch whose time is still to come? */
bool minbft_log_is_premature(const struct minbft *r, uint64_t view, uint64_t last);

/* ---- order.c -------------------------------------------------------------------- */

uint64_t minbft_order_deadline(const struct minbft *r);
void minbft_order_propose(struct minbft *r, struct outbox *out);
void minbft_order_requeue(struct minbft *r);
/* COMMITs for what can be accepted. True: something was said. */
bool minbft_order_accept(struct minbft *r, struct outbox *out);
/*
 * Does this backup withhold its votes because the primary's checkpoints list stale tracks? Those of
 * a correct primary do if it has missed the COMMITs, and it cannot retract them.
 */
bool minbft_order_abstains(const struct minbft *r);
/* Tracks have moved: what is decided? */
void minbft_order_count(struct minbft *r);
bool minbft_order_ready(const struct minbft *r);
void minbft_order_deliver(struct minbft *r, struct outbox *out);
void minbft_order_on_executed(struct minbft *r, const struct executed *e, struct outbox *out);
void minbft_order_on_state(struct minbft *r, const struct moved *moved, struct outbox *out);

/* ---- checkpoint.c --------------------------------------------------------------- */

enum verdict minbft_checkpoint_screen(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_checkpoint_on_message(struct minbft *r, const struct message *m, struct outbox *out);
enum verdict minbft_checkpoint_screen_stable(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_checkpoint_on_stable(struct minbft *r, const struct message *m, struct outbox *out);
void minbft_checkpoint_taken(
    struct minbft *r, uint64_t seq, const uint8_t *state32, struct outbox *out);
/* The state has moved, or more is executed. */
void minbft_checkpoint_settle(struct minbft *r, struct outbox *out);
void minbft_checkpoint_send_stable(struct minbft *r, replica_set to, struct outbox *out);
/* Answers a STATUS: offers a checkpoint to a peer that is outrun, or ends the offer. */
void minbft_checkpoint_offer(struct minbft *r, uint32_t peer, struct outbox *out);
/* Ends one offer whose peer is silent, if there is any. */
void minbft_checkpoint_expire(struct minbft *r, struct outbox *out);
enum verdict minbft_checkpoint_screen_offer(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_checkpoint_on_offer(struct minbft *r, const struct message *m, struct outbox *out);
void minbft_checkpoint_repeat(struct minbft *r, struct outbox *out);
/* A STABLE's body; returns its size. */
uint32_t minbft_checkpoint_write(const struct minbft *r, const struct proven *p, uint8_t *body);
uint32_t minbft_checkpoint_size_max(const struct protocol_config *config);

/* ---- view.c --------------------------------------------------------------------- */

enum verdict minbft_view_screen_request(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_view_on_request(struct minbft *r, const struct message *m);
uint64_t minbft_view_deadline(const struct minbft *r);
void minbft_view_on_timer(struct minbft *r, struct outbox *out);
void minbft_view_tick(struct minbft *r, struct outbox *out);
/* VIEW-CHANGE, NEW-VIEW, or the COMMIT that enters. True: something was said. */
bool minbft_view_follow(struct minbft *r, struct outbox *out);
/* What NEW-VIEW must say of these members; FOUND_LATER: not all is read yet. */
enum found minbft_view_decide(
    const struct minbft *r, uint64_t view, replica_set members, struct new_view *decision);

/* ---- repair.c ------------------------------------------------------------------- */

void minbft_repair_on_status(struct minbft *r, const struct message *m);
void minbft_repair_on_fetch(struct minbft *r, const struct message *m, struct outbox *out);
enum verdict minbft_repair_screen_body(
    const struct minbft *r, const struct message *m, struct claims *claims);
void minbft_repair_on_body(struct minbft *r, const struct event *event, struct outbox *out);
/* Asks for what something waits for, the first time. */
void minbft_repair_missing(struct minbft *r, struct outbox *out);
void minbft_repair_answer(struct minbft *r, struct outbox *out);
void minbft_repair_tick(struct minbft *r, struct outbox *out);
void minbft_repair_status(struct minbft *r, struct outbox *out);
uint32_t minbft_repair_size_max(const struct protocol_config *config);

/* ---- remember.c: with a journal --------------------------------------------------- */

void minbft_remember_body(
    const struct minbft *r, const struct slot *s, const struct body *b, struct outbox *out);
/* A checkpoint's vote goes out. */
void minbft_remember_vote(const struct minbft *r, uint64_t seq, struct outbox *out);
void minbft_remember_stable(const struct minbft *r, const struct proven *p, struct outbox *out);
/* What was read is kept, and what of that is its own said to the others. True: there is more. */
bool minbft_remember_read(struct minbft *r, struct outbox *out);
/* Has a SYNCED sent back when all own messages that were read are on disk, unless they are. */
void minbft_remember_sync(const struct minbft *r, struct outbox *out);
void minbft_remember_on_synced(struct minbft *r, const struct message_header *h);
void minbft_remember_on_stand(struct minbft *r, const struct message *m);
/* Call after each replayed record. */
void minbft_remember_advance(struct minbft *r, struct outbox *out);
/* The first event of a life, and of the next one. */
void minbft_remember_begin(struct minbft *r, struct outbox *out);
bool minbft_remember_restate(const void *self, uint64_t part, struct outbox *out);
bool minbft_remember_accepted(const void *self, struct delivery *d);
uint64_t minbft_remember_restate_first(const void *self);

#endif
