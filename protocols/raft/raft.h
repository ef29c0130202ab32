/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Raft (Ongaro & Ousterhout, USENIX ATC'14): n > 2f replicas, of which f may crash. Section numbers
 * are those of Ongaro's thesis (Stanford, 2014). This header has the messages.
 *
 *     client      leader      followers
 *        REQUEST ->
 *                APPEND-ENTRIES ->      one entry, which is a batch of requests
 *                <- APPEND-REPLY        the follower's match index
 *        <- REPLY                       once the entry is committed and applied
 *
 * In every message header.view is the sender's term. Replica 0 leads term 0 without an election.
 */
#ifndef OSKR_PROTOCOLS_RAFT_H
#define OSKR_PROTOCOLS_RAFT_H

#include "protocols/common/wire.h"

/* Each line names header.seq, then the struct that is the body or takes the digest's place. */
enum raft_type {
	RAFT_APPEND_ENTRIES = BFT_TYPES_END, /* the entry's index; raft_append, then the batch */
	RAFT_HEARTBEAT,			     /* the leader's last index; raft_heartbeat */
	RAFT_APPEND_REPLY,		     /* the match index; raft_reply */
	RAFT_APPEND_REJECT,		     /* the first missing index; raft_reject */
	RAFT_INSTALL_SNAPSHOT,		     /* the last included index; raft_snapshot */
	RAFT_PRE_VOTE,			     /* the candidate's last index; raft_ballot */
	RAFT_PRE_VOTE_REPLY,		     /* a granted request, echoed */
	RAFT_REQUEST_VOTE,		     /* as PRE-VOTE */
	RAFT_VOTE,			     /* a granted request, echoed */
	RAFT_NEWER_TERM,		     /* answers a request of an old term */
	RAFT_TIMEOUT_NOW,		     /* tells the successor to start an election */
	RAFT_RECOVERY,			     /* 0; raft_recovery */
	RAFT_RECOVERY_REPLY,		     /* the index to catch up to; raft_recovery */
	RAFT_PROBE,			     /* 0; vitals_probe */
	RAFT_LOG_BOUNDS,		     /* only in the journal: common/log_journal.h */
	RAFT_TERM_AND_VOTE,		     /* only in the journal: persist.c */
	RAFT_TYPES_END,
};

/* An AppendEntries without entries. */
struct raft_heartbeat {
	uint64_t prev_term;  /* of the entry at header.seq, or of the one before a new entry */
	uint64_t commit;     /* the leader's commit index */
	uint64_t noop_index; /* the leader's no-op follows this entry */
	uint64_t round;	     /* numbers the heartbeats that confirm reads */
};

struct raft_append {
	struct raft_heartbeat leader;
	uint64_t entry_term;
};

struct raft_reply {
	uint64_t round;	  /* the highest that the follower has seen in this term */
	uint64_t waiting; /* 1: a client waits at the follower, which needs the commit index soon */
	uint64_t stateless; /* 1: it has applied nothing of what is committed, so is no successor */
	uint64_t zero;
};

struct raft_reject {
	uint64_t last;	 /* the last index that is asked for; 0: asks for INSTALL-SNAPSHOT */
	uint64_t misses; /* snapshots that the leader released before they were fetched */
	uint64_t zero[2];
};

struct raft_snapshot {
	uint64_t last_term; /* of the last included entry */
	uint64_t oldest;    /* the leader also keeps the snapshots from this index on */
	uint8_t state32[32];
};

struct raft_ballot {
	uint64_t last_term; /* of the candidate's log */
	uint64_t zero[3];
};

struct raft_recovery {
	uint64_t nonce; /* differs at each start of the recovering replica */
	uint64_t zero[3];
};

static_assert(sizeof(struct raft_heartbeat) == 32 && sizeof(struct raft_reply) == 32 &&
		  sizeof(struct raft_reject) == 32 && sizeof(struct raft_ballot) == 32 &&
		  sizeof(struct raft_recovery) == 32,
    "they take the digest's place");
static_assert(sizeof(struct raft_append) == 40 && sizeof(struct raft_snapshot) == 48, "no padding");

extern const struct machine raft_replica;

const char *raft_type_name(uint8_t type);

#endif
