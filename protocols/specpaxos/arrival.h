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
 * that with what more than half of the logs agree on. Owned by struct vr; arrival.c has the normal
 * case, arrange.c what differs, choose.c what a view begins with.
 */
#ifndef OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H
#define OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H

#include "protocols/common/requests.h"

enum {
	ARRIVAL_TENTATIVE_MAX = 4096, /* slots beyond what is known to be the leader's */
};

struct vr;
struct log_source;

/* The body of a CHECKPOINT: who takes that state goes on from this hash. */
struct arrival_checkpoint {
	uint8_t state32[32];
	uint64_t hash;
};

struct arrival {
	bool on;
	bool votes;	/* fastpaxos: replicas tell the leader of their logs, not clients */
	bool few;	/* the leader: too few agree for an answer without a SYNC */
	bool collision; /* the leader: a follower's log has another order */
	bool weighs;	/* the leader: votes are to be counted at the burst's end */
	uint32_t superquorum;
	uint64_t tentative_max;
	uint64_t *hashes;  /* of the log up to each slot, by its place */
	uint64_t *changes; /* of each DO-VIEW-CHANGE: from the sender's exact slot on */
	uint64_t exact_of[BFT_REPLICAS_MAX]; /* those slots */
	uint64_t target;	/* a follower: up to here the leader has told of its log, ... */
	uint64_t target_hash;	/* ... which has this hash there */
	uint64_t voted;		/* a follower: the leader has heard of all up to here */
	uint64_t mark;		/* the leader: where its log ended a tick ago */
	uint32_t kept_size;	/* with a journal: bytes of numbered.kept */
	uint64_t hashed;	/* likewise: the checkpoint whose hash it has */
	uint64_t fetching_hash; /* of the log up to the state that is on its way */
	uint64_t arranged;	/* slots that had another request than the leader's log */
	uint64_t displaced;	/* requests that the leader did not have */
};

/* What a follower has said of its log without a SYNC. */
struct arrival_vote {
	uint64_t seq;
	uint64_t hash;
	uint64_t alike; /* up to here it was the same as the leader's */
};

/* ---- arrival.c: the normal case ---------------------------------------------------- */

size_t vr_arrival_size(const struct protocol_config *config);
void vr_arrival_init(struct vr *r, bool votes, void *memory);
/* An ORDERED of this view, whose request is authentic. */
void vr_arrival_take(struct vr *r, const struct message *m, struct outbox *out);
/* Is anything executed before it is committed? */
bool vr_arrival_speculates(const struct vr *r);
/* A view begins with the log that is here now. */
void vr_arrival_begin(struct vr *r);
/* It goes on after a crash, with a log that is the leader's up to `exact`. */
void vr_arrival_resume(struct vr *r, uint64_t exact);
/* A PREPARE-OK, as a vote. */
void vr_arrival_on_vote(struct vr *r, const struct message_header *h);
/* "This is my log", to the leader. */
void vr_arrival_vote(struct vr *r, struct outbox *out);
/* Are there votes to send, or to count? */
bool vr_arrival_owes(const struct vr *r);
void vr_arrival_answer(struct vr *r, struct outbox *out);
/* The leader, once a tick: how many agree with it, and does one of them wait for what it lacks? */
void vr_arrival_tick(struct vr *r, struct outbox *out);
/* When a SYNC is due that followers wait for; TIME_NEVER: there is none. */
uint64_t vr_arrival_sync_ns(const struct vr *r);
/* To who is behind all logs: the newest checkpoint. */
void vr_arrival_offer(const struct vr *r, uint64_t to, struct outbox *out);
/* Of the log up to a slot. */
uint64_t vr_arrival_hash(const struct vr *r, uint64_t seq);
/* Computes those of the slots from `first` on. */
void vr_arrival_rehash(struct vr *r, uint64_t first);

/* ---- arrange.c: another order than the leader's -------------------------------------- */

/* The caller acknowledges it. */
void vr_arrange_on_sync(struct vr *r, uint64_t seq, uint64_t hash, struct outbox *out);
/* An entry of the leader's log. */
void vr_arrange_on_entry(struct vr *r, const struct message *m, uint32_t head, struct outbox *out);
/* Compares the log with what the leader has told. `late`: what is missing is asked for. */
void vr_arrange(struct vr *r, bool late, struct outbox *out);
/* The same, once a tick. */
void vr_arrange_tick(struct vr *r, struct outbox *out);

/* ---- choose.c: between views ------------------------------------------------------------ */

/* Bytes of hashes behind a DO-VIEW-CHANGE, at most. */
uint32_t vr_choose_size_max(const struct protocol_config *config);
/* Of this replica's. */
uint32_t vr_choose_size(const struct vr *r);
void vr_choose_write(const struct vr *r, uint8_t *hashes);
bool vr_choose_fits(const struct vr *r, const struct message *m, uint32_t head);
void vr_choose_on_change(struct vr *r, const struct message *m, uint32_t head, uint64_t exact);
/* The new leader: which log is it, and up to where? `source` has the latest view's. */
void vr_choose(struct vr *r, struct log_source *source);
/* So far the own log is the one that the view begins with. */
uint64_t vr_choose_same(const struct vr *r, const struct log_source *source);

#endif
