/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NOPaxos (Li et al., OSDI'16): VR's views, logs and recovery, and another normal case. A sequencer
 * numbers the requests (cft/sequencer.h), and each replica writes them into its log by itself:
 *
 *     client     sequencer     leader      followers
 *       REQUEST ->    ORDERED ->  ->            ->    at slot base + number
 *       <----------------------- REPLY                with the result: it executes at once
 *       <----------------------------------- REPLY    (view, slot): "I have it there"
 *                              SYNC ->                where the leader's log is without request
 *                                   <- PREPARE-OK     "mine is the same up to there"
 *
 * A slot is one request, or as many as the sequencer numbers together.
 *
 * The client has its answer when a majority, the leader among them, names the same (view, slot).
 * What a majority has acknowledged after a SYNC is committed: followers execute no more than that.
 *
 * Here a view is a session: whoever replaces a leader or a sequencer, gets new numbers. So nothing
 * is missing at a session's end, for what is not in the log that a view begins with is not in it.
 * Owned by struct vr; numbered.c has requests, gaps and replies, bundle.c what is executed
 * together, sync.c what logs lack.
 */
#ifndef OSKR_PROTOCOLS_SEQUENCED_H
#define OSKR_PROTOCOLS_SEQUENCED_H

#include "protocols/common/requests.h"

enum {
	NUMBERED_HOLD_PART = 32,    /* of a tick: so long what is missing may be late alone; */
	NUMBERED_PATIENCE = 4,	    /* so many of these others may take to send it, at least, ... */
	NUMBERED_PATIENCE_PART = 4, /* ... and at most this part of the view's timeout */
	NUMBERED_RELAY_TICKS = 2,
	NUMBERED_SYNC_PART = 4,	      /* of a tick: how long the others wait for a SYNC */
	NUMBERED_SYNC_SLOTS = 4,      /* so many in a checkpoint's interval, under load */
	NUMBERED_REPLIES_MAX = 64,    /* a step: those of a batch, at least */
	NUMBERED_CHECKPOINTS_MAX = 4, /* taken ahead of what is committed */
	NUMBERED_KEEPS_PER_STEP = 4   /* for the journal, beside VR's */
};

struct vr;

/* Behind the lives in a message with a struct summary. Then follow the no-ops: a bit for each
   place of the log, set where there is no request. Where there are none (arrival.h), `base` is the
   hash of the log, and `first` where it is still known to be the leader's. */
struct numbered_tail {
	uint64_t life; /* of the sequencer; 0: it does not matter */
	uint64_t sequencer;
	uint64_t base;
	uint64_t first; /* of the log: below this slot no no-ops are told */
};

/* A state that the leader has had, at a slot that may still be given up. */
struct numbered_checkpoint {
	uint64_t seq;
	uint8_t state32[32];
};

struct numbered {
	bool on;
	uint64_t life; /* of the sequencer that numbers this view's requests; 0: not known yet */
	uint64_t sequencer;   /* its index */
	bool asked;	      /* the leader: that of this view, for a session */
	uint64_t base;	      /* its number 1 is the slot behind this one */
	uint64_t exact;	      /* every no-op of the leader's log is known up to here */
	uint64_t noop_last;   /* no slot above this is one */
	uint64_t replied;     /* a follower: clients have been told of all up to here */
	uint64_t synced;      /* the leader: up to where its last SYNC went, ... */
	uint64_t synced_ns;   /* ... and when */
	uint64_t patience_ns; /* the leader: until nobody has what is missing */
	uint64_t begun_ns;    /* when this replica entered its view; 0: it has been in the first */
	uint64_t detour_ns;   /* when a request last came that was not sent to a sequencer */
	uint64_t gap_ns;      /* the next slot is missing since then; 0: it is not */
	bool gap_asked;	      /* others have been asked for it */
	bool announced;	      /* the leader: followers have heard of `life` */
	uint64_t undoing;     /* 1 + the slot that a rollback goes back to; 0: there is none */
	bool stranded;	      /* what was executed in vain could not be undone: a state is needed */
	uint32_t checkpoints_count;
	struct numbered_checkpoint checkpoints[NUMBERED_CHECKPOINTS_MAX];
	uint64_t noops_end;   /* the end of the log whose no-ops `taken` has, ... */
	uint64_t noops_first; /* ... and from where on it has them */
	uint64_t *taken;      /* no-ops of the view whose log is on its way */
	uint64_t *changes;    /* and those of each replica's last DO-VIEW-CHANGE */
	size_t words;	      /* of each */
	uint8_t *kept;	      /* with a journal: room for a record; see remember_numbered.c */
	uint8_t *bundles;
	uint64_t bundles_given; /* to the executor */
	uint64_t bundles_done;
	uint64_t results; /* of the one that is being executed */
	uint64_t rollbacks;
	uint64_t noops;
	uint64_t gaps;
	uint64_t syncs;
};

/* ---- numbered.c ------------------------------------------------------------------- */

uint32_t vr_numbered_claims(const struct protocol_config *config);
enum verdict vr_numbered_screen(const struct vr *r, const struct message *m, struct claims *claims);
/* An ORDERED or a TICK. */
void vr_numbered_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
/* What waits joins the log, and is executed or acknowledged to clients. */
void vr_numbered_advance(struct vr *r, struct outbox *out);
/* May the leader begin its view? Only with a sequencer: else one is asked, and then all. */
bool vr_numbered_may_begin(struct vr *r, struct outbox *out);
/* Another view: the next sequencer is asked first, for the one so far may be why. */
void vr_numbered_leave(struct vr *r);
/* Who numbers this view's requests, as a receiver. */
uint64_t vr_numbered_sequencer(const struct vr *r);
void vr_numbered_begin(struct vr *r);
/* It goes on after a crash, with its log. */
void vr_numbered_resume(struct vr *r);
/* When something has to be done about a slot that is missing. */
uint64_t vr_numbered_deadline(const struct vr *r);
void vr_numbered_on_gap(struct vr *r, struct outbox *out);
/* Are there entries that clients are to hear of? */
bool vr_numbered_owes(const struct vr *r);
void vr_numbered_answer(struct vr *r, struct outbox *out);
void vr_numbered_reply(struct vr *r, uint64_t seq, const struct result *result, struct outbox *out);
/* When the leader sends the oldest request that waits to the sequencer: at once if that of an
   earlier view may have had it, and soon if no number has come for it. Clients ask again, too, but
   they wait ever longer. */
uint64_t vr_numbered_relay_ns(const struct vr *r);
void vr_numbered_relay(struct vr *r, struct outbox *out);

/* ---- bundle.c ---------------------------------------------------------------------- */

size_t vr_bundle_size(void);
/* Does the executor take one more? */
bool vr_bundle_room(const struct vr *r);
/* Adds to the delivery of one slot those that may follow at once. */
void vr_bundle_fill(struct vr *r, struct delivery *d);
/* The slot of the next result of what is delivered up to `seq`. */
uint64_t vr_bundle_slot(struct vr *r, uint64_t seq);
void vr_bundle_done(struct vr *r);
/* The state has moved: what was delivered is not reported any more. */
void vr_bundle_forget(struct vr *r);

/* ---- sync.c ------------------------------------------------------------------------- */

size_t vr_sync_size(const struct protocol_config *config);
void vr_sync_init(struct vr *r, void *memory);
uint32_t vr_sync_tail_size_max(const struct protocol_config *config);
/* Behind each struct summary with its lives. */
uint32_t vr_sync_tail_size(const struct vr *r);
void vr_sync_tail_write(const struct vr *r, uint8_t *tail);
/* When the followers are to hear from their leader; TIME_NEVER: there is no news. */
uint64_t vr_sync_deadline(const struct vr *r);
void vr_sync_send(struct vr *r, uint64_t to, struct outbox *out);
void vr_sync_on_sync(struct vr *r, const struct message *m, struct outbox *out);
/* What is to be asked for next: the end of the log, or, where the leader's log has become too short
   to tell of no-ops, a state. */
uint64_t vr_sync_missing(const struct vr *r);
/* The slots `first` to `end`, the last one that the bits are of: no-ops are put where they say so.
   True: there are any. */
bool vr_sync_learn(struct vr *r, uint64_t first, uint64_t end, const uint64_t *bits);
/* The same, by vr_sync_is_noop(). */
void vr_sync_put(struct vr *r, uint64_t first, uint64_t end);
/* The first slot of the own log that others are told of: what is below comes as a state. */
uint64_t vr_sync_first(const struct vr *r);
/* Up to here the own log is the leader's. */
uint64_t vr_sync_agreed(const struct vr *r);
/* Keeps the no-ops of a DO-VIEW-CHANGE. */
void vr_sync_on_change(struct vr *r, const struct message *m);
/* The new leader: a slot is a no-op if any log of `log_view` says so. */
void vr_sync_merge(struct vr *r, uint64_t log_view, uint64_t end);
/* A follower: those of its START-VIEW. */
void vr_sync_take(struct vr *r, const struct message *m);
/* Has the log that is on its way no request there? */
bool vr_sync_is_noop(const struct vr *r, uint64_t seq);
/* So much of the own log, of `same` slots, is what the view has there once its no-ops are. They are
   put there, and what was executed in vain is undone. */
uint64_t vr_sync_keep(struct vr *r, uint64_t same, struct outbox *out);
/* Back to the last checkpoint that is committed. */
void vr_sync_undo(struct vr *r, struct outbox *out);
/* The leader has executed up to a checkpoint that may not be committed yet. */
void vr_sync_checkpoint(struct vr *r, uint64_t seq, const uint8_t *state32);
/* The next of those that are committed by now is forgotten here. False: there is none. */
bool vr_sync_checkpoint_next(struct vr *r, struct numbered_checkpoint *checkpoint);

#endif
