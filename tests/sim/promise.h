/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a message of a correct replica is bound to, as only those can judge who read
 * its protocol's messages: a row of sim_modes.c names the function. Also how promises
 * are named in struct votes. See promise.c, bound_*.c. One thread.
 */
#ifndef OSKR_TESTS_SIM_PROMISE_H
#define OSKR_TESTS_SIM_PROMISE_H

#include "sim.h"

/* What promises are about, beside votes of a type. */
enum {
	ABOUT_CERTIFICATE = 0x100,
	ABOUT_GIVEN_UP,
	ABOUT_PREPARED,
	ABOUT_PREPARED_LAST,
	ABOUT_CHECKPOINT,
	ABOUT_CHECKPOINT_SENT,
	ABOUT_STABLE_ANYWHERE,
	ABOUT_JUDGED,
	ABOUT_LIFE,
	ABOUT_NAMED,
	ABOUT_PREDECESSOR,
	ABOUT_JUSTIFIED,
	ABOUT_LOCK,
	ABOUT_MARK,
	ABOUT_PROVEN,
	ABOUT_BEGUN,
	ABOUT_ENDING,
	ABOUT_COMMITTED,
	ABOUT_VOTERS,
	ABOUT_INVOKED,
	ABOUT_ANSWER,
	ABOUT_READ,
	ABOUT_VIEW,
	ABOUT_OBLIGATION,
	ABOUT_BODY,
	ABOUT_CLOCK,
	ABOUT_DECIDED,
	ABOUT_LACKING,
	ABOUT_REFUSAL,
	ABOUT_INCLUDED,
	ABOUT_OFFERED,
	ABOUT_ABANDONED,
	ABOUT_OWN_CHANGE,
};

/* A key for the table of votes. Only `view` has room for a hash. */
static inline uint64_t
about(uint16_t instance, uint32_t type, uint64_t who, uint64_t view)
{
	check(who <= UINT32_MAX);
	return random_mix(random_mix(who << 32 | (uint64_t)instance << 16 | type) ^ view);
}

static inline uint64_t
with_seq(uint64_t about, uint64_t seq)
{
	return random_mix(about ^ seq * 0x9e3779b97f4a7c15ull);
}

/* In a search: the correct replicas that have sent a vote of this type, view, seq and digest. */
replica_set promise_voters(struct oracle *o, const struct message_header *vote);

/* Raises the word that is kept about `key` to `value`, and returns it. */
static inline uint64_t
promise_raise(struct oracle *o, uint64_t key, uint64_t value)
{
	uint64_t *word = votes_word(&o->votes, key);
	*word = value > *word ? value : *word;
	return *word;
}

/* What a reply counts towards: an answer takes `needed` replicas with the same `claim`. */
struct support {
	uint64_t claim;
	uint32_t needed;
};
/* In a mode with the hook `sealed`, a client accepts no answer that lacks such support. */
void answer_request(struct oracle *o, const struct message_header *request);
void answer_support(struct sim_node *node, const struct send *reply, struct support support);
void answer_judge(struct oracle *o, uint32_t slot);
/* f + 1 final replies, or a quorum's tentative ones. */
void sealed_byzantine(struct sim_node *node, const struct send *send);
/* A majority has sent something since the client asked. */
void sealed_majority(struct sim_node *node, const struct send *send);
void sealed_numbered(struct sim_node *node, const struct send *send);
void sealed_pbft(struct sim_node *node, const struct send *send);
void sealed_zyzzyva(struct sim_node *node, const struct send *send);

/* A replica's log as an election or a view change sees it. */
struct ranked_log {
	const struct log *log;
	uint64_t view; /* counts before the length */
	bool votes;
	const struct reads *reads;
};
typedef struct ranked_log log_ranker(const void *machine);

/* A log that outranks a majority's has the last committed entry. */
void state_logs(struct sim_node *node, uint16_t instance, log_ranker *rank);
uint64_t state_logs_committed(struct sim *sim, uint16_t instance);
void state_vr(struct sim_node *node, uint16_t instance, bool opened);
void state_raft(struct sim_node *node, uint16_t instance, bool opened);
void bound_raft(struct oracle *o, uint16_t node, const struct message *m);

/* A VIEW-CHANGE tells of every batch that its sender prepared and that may be committed. */
void bound_pbft(struct oracle *o, uint16_t node, const struct message *m);

/* See struct sim_hooks. */
void hotstuff_certificates(const struct message *m,
    void (*take)(void *context, const struct sim_certificate *c), void *context);

/* Nobody votes for a block on an older certificate than the one he is locked on. */
void bound_hotstuff(struct oracle *o, uint16_t node, const struct message *m);
void bound_hotstuff2(struct oracle *o, uint16_t node, const struct message *m);

/* Replicas of the crash-fault modes with a sequencer commit the same batch in a slot. */
void bound_sequenced(struct oracle *o, uint16_t node, const struct message *m);
/* The last slot that it has acknowledged (ABOUT_PREPARED) or voted in (ABOUT_PREPARED_LAST). */
uint64_t promised_raise(struct sim_node *node, uint32_t what, uint64_t view, uint64_t seq);
void state_numbered(struct sim_node *node, uint16_t instance, bool opened);
void bound_speculative(struct oracle *o, uint16_t node, const struct message *m);
void state_speculative(struct sim_node *node, uint16_t instance, bool opened);
void bound_fastpaxos(struct oracle *o, uint16_t node, const struct message *m);
void state_fastpaxos(struct sim_node *node, uint16_t instance, bool opened);

/* A new VR primary that fetches entries has chosen a log, so no restart undoes its view. */
void bound_fetch(struct oracle *o, uint16_t node, const struct message_header *h);

/* A primary knows of no commit that took a later view. */
void bound_vr(struct oracle *o, uint16_t node, const struct message *m);

/*
 * Extends the service bound while a replica that died after reporting a slow disk is awaited in a
 * view that another has left. The rest see the same if the first is still writing and the second
 * lies. `left` is the last view that this replica has given up.
 */
struct heartbeat;
void state_dead_writer(
    struct sim_node *node, const struct heartbeat *h, uint64_t view, uint64_t left);
/* The same for any of these that is dead, in whatever view. */
void state_awaited_writers(struct sim_node *node, replica_set awaited);
/* Likewise, for up to so many timeouts instead of 64. */
void state_awaited_for(struct sim_node *node, replica_set awaited, uint64_t timeouts);
/*
 * Only this replica's lenient failure detector trusts a node that has failed. That takes longer
 * than the two timeouts that the service bound assumes.
 */
void state_lenient_wait(struct sim_node *node);
/* The same for a silent sequencer of a crash-tolerant mode. */
void state_sequenced(struct sim_node *node, uint16_t instance, bool opened);
/* A new primary that passes over a suspect waits for the others' long writes: see vr.md. */
void state_passing_over(struct sim_node *node, uint16_t instance);

/* No vote is two checkpoints ahead of what may be stable, and a restart makes none stable. */
struct checkpoints;
void state_checkpoints(struct sim_node *node, const struct checkpoints *c, bool opened);
/* `votes` grows with each vote that vouches for data. It must not while a fetched state is unsaved.
 */
void state_unsaved_votes(struct sim_node *node, const struct checkpoints *c, uint64_t votes);
/* The same bound for a checkpoint that another message names. */
void state_named(struct sim_node *node, const struct checkpoints *c, uint64_t seq);
/* The exception: a recovery has allowed votes up to `seq`. */
void state_votable(struct sim *sim, uint64_t seq);

void bound_autobahn(struct oracle *o, uint16_t node, const struct message *m);
void state_autobahn(struct sim_node *node, uint16_t instance, bool opened);

void state_mysticeti(struct sim_node *node, uint16_t instance, bool opened);

/* A stable checkpoint has the votes of a quorum. */
void state_pbft(struct sim_node *node, uint16_t instance, bool opened);
void state_pbft_views(struct sim_node *node, uint16_t instance);

/* `votes`: the replica has neither just been opened, nor is it recovering. */
struct lives;
struct changes;
void state_lives(struct sim_node *node, const struct lives *l, const struct changes *c, bool votes);

/* The journal has room to restate the tree, however large its batches are. */
void state_hotstuff(struct sim_node *node, uint16_t instance, bool opened);

/* A replica has the batches that it has accepted. */
void state_minbft(struct sim_node *node, uint16_t instance, bool opened);

/* Some replica has the state with which the latest view begins. */
void follow_neobft(struct sim_node *node);
void state_neobft(struct sim_node *node, uint16_t instance, bool opened);
void sealed_neobft(struct sim_node *node, const struct send *send);
void bound_neobft(struct oracle *o, uint16_t node, const struct message *m);

/* Votes of one view make a checkpoint stable. */
void bound_zyzzyva(struct oracle *o, uint16_t node, const struct message *m);
void state_zyzzyva(struct sim_node *node, uint16_t instance, bool opened);

#endif
