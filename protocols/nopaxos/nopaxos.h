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
 * numbered.c has requests, gaps and replies, noops.c the slots without request, remember.c the
 * journal. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_NOPAXOS_H
#define OSKR_PROTOCOLS_NOPAXOS_H

#include "protocols/cft/sequenced/sequenced.h"

enum { NOPAXOS_REPLIES_MAX = 64 }; /* in a step: those of a batch, at least */

/*
 * In struct sequenced_tail, `base` is that of struct nopaxos, and no no-ops are told below slot
 * `first`. A bit for each place of the log follows, set where there is no request.
 */

/* The slots between which requests have found the log full. */
struct nopaxos_overflow {
	uint64_t view;
	uint64_t first;
	uint64_t last;
};

struct nopaxos {
	struct sequenced sequenced;
	uint64_t base;	      /* the session's number 1 is the slot behind this one */
	uint64_t noop_last;   /* no slot above this is a no-op */
	uint64_t told_first;  /* a follower: the leader's SYNCs tell of no no-ops below this slot */
	uint64_t replied;     /* a follower: clients have been told of all up to here */
	uint64_t patience_ns; /* the leader: how long others may take to send what is missing */
	uint64_t gap_ns;      /* the next slot is missing since then; 0: it is not */
	uint64_t repeat_ns;   /* the least time until an unfinished range is asked for again */
	struct nopaxos_overflow overflow;
	bool lags;	      /* since the last no-op, a request has come too late */
	bool gap_asked;	      /* others have been asked for it */
	uint64_t *taken;      /* no-ops of the view whose log is on its way */
	uint64_t noops_first; /* the first and last slot that `taken` covers */
	uint64_t noops_end;
	uint64_t *changes; /* no-ops of each replica's last DO-VIEW-CHANGE */
	size_t words;	   /* of each set of no-ops */
	uint8_t *kept;	   /* with a journal: room for a record */
	uint64_t noops;
	uint64_t gaps;
};

static inline struct nopaxos *
nopaxos_of(const struct vr *r)
{
	return vr_extension(r);
}

extern const struct machine nopaxos_replica;
const char *nopaxos_type_name(uint8_t type);

/* ---- numbered.c -------------------------------------------------------------------- */

void nopaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
void nopaxos_on_prepare(struct vr *r, const struct message *m, struct outbox *out);
/* What is staged joins the log, and is executed or acknowledged to clients. */
void nopaxos_advance(struct vr *r, struct outbox *out);
/* When something has to be done about a slot that is missing. */
uint64_t nopaxos_gap_ns(const struct vr *r);
void nopaxos_on_gap(struct vr *r, struct outbox *out);
void nopaxos_answer(struct vr *r, struct outbox *out);

/* Are there entries that a follower's clients are to hear of? */
static inline bool
nopaxos_owes(const struct vr *r)
{
	return !vr_leads(r) && r->active && nopaxos_of(r)->replied < r->log.last;
}

/* ---- noops.c ----------------------------------------------------------------------- */

size_t nopaxos_noops_size(const struct protocol_config *config);
void nopaxos_noops_init(struct vr *r, void *memory);
uint32_t nopaxos_tail_size_max(const struct protocol_config *config);
void nopaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out);
/* The slot to ask for next. It leads to a state if the leader no longer tells of its no-ops. */
uint64_t nopaxos_missing(const struct vr *r);
/* Puts the no-ops that `bits` has from `first` to `end`, its last slot. True: there are any. */
bool nopaxos_learn(struct vr *r, uint64_t first, uint64_t end, const uint64_t *bits);
/* The same, by nopaxos_is_noop(). */
void nopaxos_put(struct vr *r, uint64_t first, uint64_t end);
/* For the hooks of these names. */
uint32_t nopaxos_tail_size(const struct vr *r, uint8_t type);
void nopaxos_tail_write(const struct vr *r, uint8_t type, uint8_t *tail);
void nopaxos_on_change(struct vr *r, const struct message *m);
bool nopaxos_needs_state(const struct vr *r, const struct message *m);
void nopaxos_choose(struct vr *r, struct log_source *source);
void nopaxos_on_start(struct vr *r, const struct message *m, struct log_source *source);
uint64_t nopaxos_keep(
    struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out);
bool nopaxos_is_noop(const struct vr *r, uint64_t seq);

/* ---- remember.c -------------------------------------------------------------------- */

/* Journals which of the slots are no-ops, by a SYNC's `tail`; NULL: by the own log. */
void nopaxos_remember_noops(
    const struct vr *r, uint64_t first, uint64_t end, const uint8_t *tail, struct outbox *out);
/* Journals the session of this view, or of the one whose log is on its way. */
void nopaxos_remember_session(const struct vr *r, struct outbox *out);
void nopaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark);

#endif
