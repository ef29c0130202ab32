/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Logs in the order in which requests arrive: Speculative Paxos (Ports et al., NSDI'15), and Fast
 * Paxos (Lamport, 2006) as that paper measures it. One node passes all requests on
 * (cft/sequencer.h), so mostly they come in the same order everywhere; its numbers count for
 * nothing here. Whether logs are the same is told by a hash over all that is in them.
 *
 *                client     leader      followers
 *     ORDERED                 ->            ->      into the next slot of each log
 *     specpaxos:    <-------- REPLY ------- REPLY   (view, slot, hash, result): all execute at once
 *     fastpaxos:              <- PREPARE-OK         (slot, hash)
 *                   <-------- REPLY                 once enough agree, and it is executed
 *     both:                   SYNC ->               slot and hash of the leader's log
 *                             <- PREPARE-OK         "mine is the same up to there"
 *
 * An answer without a SYNC takes a superquorum with the same hash, the leader among them. Any
 * majority shares more than half of its members with that. After a SYNC a majority is enough:
 * followers whose logs differ have put them into the leader's order by then.
 *
 * So a new leader begins with the longest log that is known to be the last leader's, and behind
 * that with what more than half of the logs agree on. arrival.c has the normal case,
 * arrange.c what differs, choose.c what a view begins with, and fastpaxos/ the counting of votes.
 * Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H
#define OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H

#include "protocols/cft/sequenced/sequenced.h"

enum {
	ARRIVAL_TENTATIVE_MAX = 4096, /* slots beyond what is known to be the leader's */
};

/*
 * In struct sequenced_tail, `base` is the hash of the whole log, and up to `first` the log is known
 * to be the leader's.
 */

/* The body of a CHECKPOINT: who takes that state goes on from this hash. */
struct arrival_checkpoint {
	uint8_t state32[32];
	uint64_t hash;
};

/* What a follower has said of its log without a SYNC. */
struct arrival_vote {
	uint64_t seq;
	uint64_t hash;
	uint64_t alike; /* up to here it was the same as the leader's */
};

struct specpaxos {
	struct sequenced sequenced;
	bool speculative; /* false in Fast Paxos */
	bool few;	  /* the leader: too few agree for an answer without a SYNC */
	bool collision;	  /* the leader: a follower's log has another order */
	bool weighs;	  /* the leader: its log or a vote has changed since votes were counted */
	uint32_t superquorum;
	uint64_t tentative_max;
	uint64_t *hashes;  /* of the log up to each slot, by its place */
	uint64_t *changes; /* of each DO-VIEW-CHANGE: from the sender's exact slot on */
	uint64_t exact_of[BFT_REPLICAS_MAX]; /* those slots */
	uint64_t target;      /* a follower: up to here the leader has told of its log, ... */
	uint64_t target_hash; /* ... which has this hash there */
	uint64_t voted;	      /* a follower: the leader has heard of all up to here */
	uint64_t mark;	      /* the leader: where its log ended a tick ago */
	uint8_t *kept;	      /* with a journal: room for a record */
	uint32_t kept_size;
	uint64_t hashed;	/* the checkpoint whose hash the journal has */
	uint64_t fetching_hash; /* of the log up to the state that is on its way */
	uint64_t arranged;	/* slots that had another request than the leader's log */
	uint64_t displaced;	/* requests that the leader did not have */
	struct arrival_vote votes[BFT_REPLICAS_MAX];
};

static inline struct specpaxos *
specpaxos_of(const struct vr *r)
{
	return vr_extension(r);
}

/* Of the log up to a slot. */
static inline uint64_t
specpaxos_hash(const struct vr *r, uint64_t seq)
{
	return specpaxos_of(r)->hashes[log_index(&r->log, seq)];
}

/* Up to here the own log is the leader's. */
static inline uint64_t
specpaxos_agreed(const struct vr *r)
{
	return min_u64(sequenced_exact(r), r->log.last);
}

/* The leader: up to here a follower's log is the same, by a SYNC or by a vote. */
static inline uint64_t
specpaxos_agrees_to(const struct vr *r, uint32_t replica)
{
	return max_u64(r->progress.match[replica], specpaxos_of(r)->votes[replica].alike);
}

/* ---- arrival.c: the normal case ---------------------------------------------------- */

size_t specpaxos_hashes_size(const struct protocol_config *config);
void specpaxos_hashes_init(struct vr *r, void *memory);
/* Computes the hashes of the slots from `first` on. */
void specpaxos_rehash(struct vr *r, uint64_t first);
void specpaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
/* A PREPARE-OK, which is also a vote. */
void specpaxos_on_vote(struct vr *r, const struct message_header *h, struct outbox *out);
/* "This is my log", to the leader. */
void specpaxos_vote(struct vr *r, struct outbox *out);
/* The leader, once a tick: how many agree with it, and does one of them wait for what it lacks? */
void specpaxos_tick(struct vr *r, struct outbox *out);
uint64_t specpaxos_sync_ns(const struct vr *r);
void specpaxos_sync_send(struct vr *r, uint64_t to, struct outbox *out);
/* Is anything executed before it is committed, and then this slot? */
bool specpaxos_speculates(const struct vr *r);
bool specpaxos_may_execute(const struct vr *r, const struct delivery *d);
void specpaxos_on_executed(struct vr *r, const struct executed *e, struct outbox *out);
/* For the hooks of these names. */
void specpaxos_on_enter(struct vr *r);
void specpaxos_resume(struct vr *r);
void specpaxos_offer(const struct vr *r, uint64_t to, struct outbox *out);

/* ---- arrange.c: another order than the leader's -------------------------------------- */

void specpaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out);
/* An entry of the leader's log. */
void specpaxos_on_prepare(struct vr *r, const struct message *m, struct outbox *out);
/* Compares the log with what the leader has told. `late`: what is missing is asked for. */
void specpaxos_arrange(struct vr *r, bool late, struct outbox *out);
/* The same, once a tick. */
void specpaxos_arrange_tick(struct vr *r, struct outbox *out);

/* ---- choose.c: between views ------------------------------------------------------------ */

/* Bytes of hashes behind a DO-VIEW-CHANGE, at most. */
uint32_t specpaxos_hashes_size_max(const struct protocol_config *config);
/* Has a DO-VIEW-CHANGE a possible size? */
bool specpaxos_change_fits(const struct vr *r, const struct message *m);
/* For the hooks of these names. */
uint32_t specpaxos_tail_size(const struct vr *r, uint8_t type);
void specpaxos_tail_write(const struct vr *r, uint8_t type, uint8_t *tail);
void specpaxos_on_change(struct vr *r, const struct message *m);
void specpaxos_choose(struct vr *r, struct log_source *source);
void specpaxos_on_start(struct vr *r, const struct message *m, struct log_source *source);
uint64_t specpaxos_keep(
    struct vr *r, const struct log_source *source, uint64_t same, struct outbox *out);

/* ---- remember.c: what goes to the journal; without one nothing does --------------------- */

/* The entry at the log's end. */
void specpaxos_remember_arrived(const struct vr *r, struct outbox *out);
/* Entries without requests at the log's end. */
void specpaxos_remember_empty(const struct vr *r, struct outbox *out);
/* More of the log is known to be the leader's. */
void specpaxos_remember_exact(const struct vr *r, struct outbox *out);
/* The hash of the log up to a checkpoint: this, or the one that is stable now. */
void specpaxos_remember_hash(const struct vr *r, uint64_t seq, uint64_t hash, struct outbox *out);
void specpaxos_remember_stable(struct vr *r, struct outbox *out);
/* The leader's entries `first` to `end` join the log, and own ones up to `last`; all are staged. */
void specpaxos_remember_arranged(
    const struct vr *r, uint64_t first, uint64_t end, uint64_t last, struct outbox *out);
/* The last own entry from `first` on that there is room for in such a record. */
uint64_t specpaxos_remember_room(const struct vr *r, uint64_t first);
/* For the hooks of these names. */
void specpaxos_replay(struct vr *r, const struct message *m, const struct log_mark *mark);
void specpaxos_replay_appended(struct vr *r);

#endif
