/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Speculative Paxos (Ports et al., NSDI'15): logs in the order in which requests arrive. One node
 * passes all requests on (cft/sequencer.h), so mostly they come in the same order everywhere; its
 * numbers count for nothing here. Whether logs are the same is told by a hash over all that is in
 * them. fastpaxos/ shares the hashes and the journal.
 *
 *     client     leader      followers
 *                  ->            ->      ORDERED: into the next slot of each log
 *        <-------- REPLY ------- REPLY   (view, slot, hash, result): all execute at once
 *        REQUEST ->                      only if replies differ: the SYNC follows at once
 *                  SYNC ->               slot and hash of the leader's log
 *                  <- PREPARE-OK         "mine is the same up to there"
 *
 * An answer without a SYNC takes a superquorum with the same hash, the leader among them. Any
 * majority shares more than half of its members with that. After a SYNC a majority is enough:
 * followers whose logs differ have put them into the leader's order by then.
 *
 * So a new leader begins with the longest log that is known to be the last leader's, and behind
 * that with what more than half of the logs agree on. arrival.c has the normal case,
 * arrange.c what differs, and choose.c what a view begins with. Owned by one machine.
 */
#ifndef OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H
#define OSKR_PROTOCOLS_SPECPAXOS_ARRIVAL_H

#include "protocols/cft/sequenced/sequenced.h"

enum {
	ARRIVAL_TENTATIVE_MAX = 4096, /* slots beyond what is known to be the leader's */
};

/*
 * In struct sequenced_tail, `base` is the hash of the whole log, and up to `first` the log is known
 * to be the leader's. In a SYNC, `first` is the leader's `disputed` instead.
 */

/* The body of a CHECKPOINT: who takes that state goes on from this hash. */
struct arrival_checkpoint {
	uint8_t state32[32];
	uint64_t hash;
};

/* A request that a follower has had to undo, and since when it has waited in that view. */
struct displaced_request {
	uint64_t view;
	uint64_t seq;
	uint64_t since_ns;
	uint64_t seen_ns; /* when it was last displaced */
	uint16_t sender;
};

struct specpaxos {
	struct sequenced sequenced;
	bool speculative; /* false in Fast Paxos */
	bool few;	  /* the leader: too few agree for an answer without a SYNC */
	bool arranges;	  /* a follower: a reconciliation has waited for a rollback */
	uint32_t superquorum;
	uint64_t tentative_max;
	uint64_t *hashes;  /* of the log up to each slot, by its place */
	uint64_t *changes; /* of each DO-VIEW-CHANGE: from the sender's exact slot on */
	uint64_t exact_of[BFT_REPLICAS_MAX]; /* those slots */
	uint64_t target;      /* a follower: up to here the leader has told of its log, ... */
	uint64_t target_hash; /* ... which has this hash there */
	uint64_t disputed;  /* up to here logs are reconciled at once, for replies have differed */
	uint64_t announced; /* the leader: `disputed` in its last SYNC to all */
	uint64_t mark;	    /* the leader: where its log ended a tick ago */
	uint8_t *kept;	    /* with a journal: room for a record */
	uint32_t kept_size;
	uint64_t hashed;	/* the checkpoint whose hash the journal has */
	uint64_t fetching_hash; /* of the log up to the state that is on its way */
	uint64_t arranged;	/* slots that had another request than the leader's log */
	uint64_t displaced;	/* requests that the leader did not have */
	struct displaced_request last_displaced;
	uint64_t ends[BFT_REPLICAS_MAX]; /* the leader: where each follower's log ends */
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

/* ---- arrival.c: the normal case ---------------------------------------------------- */

size_t specpaxos_hashes_size(const struct protocol_config *config);
void specpaxos_hashes_init(struct vr *r, void *memory);
/* The hash of a log that had the hash `before`, and goes on with this entry. */
uint64_t specpaxos_chain(uint64_t before, const uint8_t *batch, uint32_t size);
/* Computes the hashes of the slots from `first` on. */
void specpaxos_rehash(struct vr *r, uint64_t first);
/* A client that asks again, or a copy that comes late: the log has it already. */
bool specpaxos_is_known(const struct vr *r, const struct message_header *request);
/* How long the client of this ORDERED has been waiting in the pool. */
uint64_t specpaxos_waited_ns(const struct vr *r, const struct message *m);

void specpaxos_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
/* A REQUEST that has come without a sequencer. At the leader it starts a reconciliation. */
void specpaxos_on_request(struct vr *r, const struct message *m, struct outbox *out);
/* A PREPARE-OK. */
void specpaxos_on_vote(struct vr *r, const struct message_header *h, struct outbox *out);
/* "This is my log", to the leader. */
void specpaxos_vote(struct vr *r, struct outbox *out);
/* The leader, once a tick: how many agree with it, and does one of them wait for what it lacks? */
void specpaxos_tick(struct vr *r, struct outbox *out);
uint64_t specpaxos_sync_ns(const struct vr *r);
void specpaxos_sync_send(struct vr *r, replica_set to, struct outbox *out);
/* Is anything executed before it is committed, and then this slot? */
bool specpaxos_speculates(const struct vr *r);
bool specpaxos_may_execute(const struct vr *r, const struct delivery *d);
void specpaxos_on_executed(struct vr *r, const struct executed *e, struct outbox *out);
/* For the hooks of these names. */
void specpaxos_on_enter(struct vr *r);
void specpaxos_resume(struct vr *r);
void specpaxos_offer(const struct vr *r, replica_set to, struct outbox *out);

/* ---- arrange.c: another order than the leader's -------------------------------------- */

void specpaxos_on_sync(struct vr *r, const struct message *m, struct outbox *out);
/* An entry of the leader's log. */
void specpaxos_on_prepare(struct vr *r, const struct message *m, struct outbox *out);
/* Compares the log with what the leader has told. `late`: what is missing is asked for. */
void specpaxos_arrange(struct vr *r, bool late, struct outbox *out);
/* The same, once a tick. */
void specpaxos_arrange_tick(struct vr *r, struct outbox *out);

/* ---- choose.c: between views ------------------------------------------------------------ */

/* The logs of one view. */
struct arrival_logs {
	replica_set members;		 /* mask */
	uint64_t last[BFT_REPLICAS_MAX]; /* of each */
	uint64_t longest;
	uint32_t answered; /* how many have answered, of older views, too */
};

/* What a replica's DO-VIEW-CHANGE says of each slot, from its exact one on. */
static inline uint64_t *
specpaxos_words(const struct vr *r, uint32_t replica)
{
	return specpaxos_of(r)->changes + replica * (specpaxos_of(r)->tentative_max + 1);
}

/* Sets `source` to the longest exact part among the logs of its view, and returns those logs. */
struct arrival_logs specpaxos_choose_exact(struct vr *r, struct log_source *source);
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

/* The kinds of records of type SYNC, in mark.log. A stored format. */
enum order_kept {
	KEPT_EXACT,    /* up to seq the log is the leader's */
	KEPT_EMPTY,    /* up to seq it goes on without requests */
	KEPT_HASH,     /* what it is up to seq, a checkpoint: its hash follows */
	KEPT_ARRANGED, /* struct arranged: up to seq it is now what the leader has sent */
	KEPT_END,      /* Fast Paxos' own kinds follow */
};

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
