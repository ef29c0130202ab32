/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state of a Raft replica, and the functions that its files share. The log (common/log.h) holds
 * the last index and term and the commit index; `apply` holds lastApplied. One machine owns all of
 * it, on one core.
 */
#ifndef OSKR_PROTOCOLS_RAFT_REPLICA_H
#define OSKR_PROTOCOLS_RAFT_REPLICA_H

#include "protocols/cft/vitals.h"
#include "protocols/common/log_journal.h"
#include "protocols/common/progress.h"
#include "protocols/common/reads.h"
#include "protocols/common/timers.h"
#include "protocols/raft/mutant.h"
#include "protocols/raft/raft.h"

enum {
	RAFT_TICKS_PER_TIMEOUT = 16,
	RAFT_RESEND_TICKS = 4,	  /* between idle heartbeats, and between repeated requests */
	RAFT_AHEAD_INTERVALS = 2, /* checkpoint intervals that the log may be ahead of the state */
	RAFT_NOBODY = LEADER_UNKNOWN,
};

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

/* Zeroed when a term begins. */
struct raft_following {
	struct raft_heartbeat leader; /* the latest of each field, apart from prev_term */
	uint64_t leader_last;	      /* the highest index that the leader has mentioned */
	uint64_t match;		      /* the log equals the leader's up to here */
	uint64_t since_ns;	      /* when the leader was first heard */
	uint64_t debt_ns;	      /* a wait in its earlier terms, which still counts */
	uint64_t head_ns;	      /* that of `requests`, ... */
	uint64_t head_index;	      /* ... and the commit index when it last changed */
	uint64_t owed;		      /* an index that sibling instances wait for, ... */
	uint64_t owed_ns;	      /* ... since then */
	uint64_t doubted_ns;	      /* since when others keep asking for pre-votes, ... */
	uint64_t doubted_last_ns;     /* ... and when one last did */
	uint64_t trusted_last;	      /* the log's last index before it became `unheard` */
	uint64_t trusted_ns;	      /* when that was */
	replica_set voters;	      /* for this replica; 0 unless it is a candidate, or was one */
	bool probed;		      /* by the leader, whose timeout may therefore be long */
	bool unheard;		      /* by the leader, whose messages then put off no election */
	struct progress_gap gap;
};

/* Zeroed when an election is won. */
struct raft_leading {
	uint64_t noop_index;	/* the last index at the election */
	uint64_t needed;	/* entries are appended up to here even without requests */
	uint64_t commit_sent;	/* the commit index that was last sent to all */
	uint64_t commit_urgent; /* up to here a follower needs the commit index at once */
	uint64_t round;		/* see struct raft_heartbeat */
	replica_set
	    successor; /* during a transfer: mask of the candidates, then of the chosen one */
	uint64_t transfer_ns;  /* when that transfer began */
	uint64_t successor_ns; /* when a candidate last answered */
	uint64_t executed;     /* at the last tick */
	uint64_t stalled_ns; /* since when committed entries have waited in vain; 0: they do not */
	uint64_t laggard_ns; /* when a follower last answered that lacks committed entries */
	uint64_t matched_ns; /* when a follower last acknowledged more */
	struct progress progress;
	uint64_t rounds[BFT_REPLICAS_MAX]; /* the highest that each replica has answered */
	struct {
		uint64_t nonce;
		uint64_t index; /* the first entry appended after the nonce arrived; 0: none */
	} recoveries[BFT_REPLICAS_MAX];
};

/* Handovers of a stalled leader that have not moved execution beyond `executed`. */
struct raft_stalls {
	uint64_t executed;
	uint32_t count;
};

struct raft {
	struct member me; /* me.view is currentTerm; me.quorum is a majority */
	uint16_t voted_for;
	uint16_t leader; /* of this term, or RAFT_NOBODY */
	enum raft_role role;
	uint64_t
	    client_view; /* the last known term * n, plus what makes bft_primary() its leader */
	struct log log;
	struct log_journal journal;
	struct apply apply;

	/* The election timer runs from `heard_ns` for `timeout_ns` and `jitter_ns`. */
	uint64_t heard_ns;
	uint64_t timeout_ns;
	uint64_t jitter_ns;
	uint64_t campaign_ns; /* when it last became a candidate or pre-candidate */
	bool hesitates;	      /* it has won the pre-vote, and campaigns when the timer ends */
	replica_set
	    supporters; /* mask of pre-voters; at a leader, of those heard since `heard_ns` */
	struct backoff backoff;
	uint64_t term_ns;	/* when this replica entered its term */
	replica_set deposed;	/* the last leaders that this replica has given up, up to f, ... */
	uint64_t deposed_ns;	/* ... and when the latest was; 0: none */
	uint64_t deposed_index; /* the commit index then */
	uint64_t suspected_ns;	/* the first `deposed_ns` after `calm_ns` */
	uint64_t calm_ns;	/* when a leader had last served for long */
	uint16_t followed;	/* the leader that was heard last */
	bool dismissed;		/* it was given up in its last term */
	uint64_t debts_ns[BFT_REPLICAS_MAX]; /* raft_starved_ns() when each last led */
	uint64_t tick;
	uint64_t tick_ns; /* when the next one is due; 0: the journal is being replayed */

	bool recovering;	 /* it has lost its memory: no votes, no acknowledgements */
	bool recovery_unsynced;	 /* the end of a recovery is not on disk yet */
	bool recovery_untold;	 /* the end of a recovery has yet to be reported */
	uint64_t recovery_index; /* recovery ends when this is committed here; 0: not known yet */
	uint64_t offered_ns;	 /* when a leader last kept the snapshot that is being fetched */

	struct {
		uint64_t terms, leaders, rejects, resent, snapshots, handovers;
	} counts;
	struct requests requests;
	struct reads reads;
	struct raft_following following;
	struct raft_leading leading;
	struct raft_stalls stalls;
	struct vitals vitals;
	uint64_t given_up_ns[BFT_REPLICAS_MAX]; /* each one's last `deposed_ns` */
	union apply_bookmark bookmark;
};

/* The mask of the leaders that were given up, if the latest was within so long. */
static inline replica_set
raft_deposed(const struct raft *r, uint64_t span_ns)
{
	return r->deposed_ns != 0 && r->me.now_ns - r->deposed_ns < span_ns ? r->deposed : 0;
}

static inline bool
raft_has_siblings(const struct raft *r)
{
	return r->me.config.instances_count > 1;
}

static inline replica_set
raft_self(const struct raft *r)
{
	return replica_bit(r->me.config.self);
}

/* The mask of the leader; 0 if none is known. */
static inline replica_set
raft_leader_bit(const struct raft *r)
{
	return r->leader == RAFT_NOBODY ? 0 : replica_bit(r->leader);
}

/* Sends a message in the current term to the mask `to`, which may be empty. */
static inline void
raft_send(const struct raft *r, replica_set to, struct draft draft, struct outbox *out)
{
	draft.view = r->me.view;
	if (to != 0)
		member_send(&r->me, to, &draft, out);
}

/* ---- election.c ---------------------------------------------------------------------------- */

/* Adopts a newer term, and answers a request of an older one. True: the message is current. */
bool raft_term_check(struct raft *r, const struct message_header *h, struct outbox *out);
/* The committed log has left this one behind, and has an entry of `term`. */
void raft_overtaken(struct raft *r, uint64_t term);
/* The leader of this term is known, and alive. */
void raft_leader_heard(struct raft *r, uint16_t leader, struct outbox *out);
void raft_election_timer_reset(struct raft *r);
uint64_t raft_election_deadline(const struct raft *r);
void raft_on_election_timeout(struct raft *r, struct outbox *out);
void raft_frontier_follow(struct raft *r, uint64_t frontier);
/* How long a request or a sibling instance has waited for the present leader. */
uint64_t raft_starved_ns(const struct raft *r);
void raft_election_tick(struct raft *r, struct outbox *out);
void raft_on_pre_vote(struct raft *r, const struct message_header *h, struct outbox *out);
void raft_on_request_vote(struct raft *r, const struct message_header *h, struct outbox *out);
/* Takes a VOTE or a PRE-VOTE-REPLY. */
void raft_on_vote(struct raft *r, const struct message_header *h, struct outbox *out);
void raft_on_timeout_now(struct raft *r, struct outbox *out);

/* ---- leader.c ------------------------------------------------------------------------------ */

void raft_become_leader(struct raft *r, struct outbox *out);
uint64_t raft_propose_deadline(const struct raft *r);
void raft_propose(struct raft *r, struct outbox *out);
bool raft_heartbeat_is_urgent(const struct raft *r);
void raft_heartbeat(struct raft *r, replica_set to, struct outbox *out);
void raft_on_append_reply(struct raft *r, const struct message_header *h, struct outbox *out);
void raft_on_append_reject(struct raft *r, const struct message_header *h, struct outbox *out);
/* Sends one of the entries that followers have asked for. */
void raft_resend(struct raft *r, struct outbox *out);
void raft_on_read(struct raft *r, const struct message *m);
/* Begins to transfer leadership to the most up-to-date replica in the mask. */
void raft_transfer_leadership(struct raft *r, replica_set candidates);
void raft_leader_tick(struct raft *r, struct outbox *out);

/* ---- follower.c ---------------------------------------------------------------------------- */

bool raft_append_is_valid(const struct raft *r, const struct message *m);
void raft_on_append_entries(struct raft *r, const struct message *m, struct outbox *out);
void raft_on_heartbeat(struct raft *r, const struct message_header *h, struct outbox *out);
/* Has the entry after the log's end arrived early? */
bool raft_staged_is_next(const struct raft *r);
void raft_append_staged(struct raft *r, struct outbox *out);
/* Acts on a new match index: commits, applies, and answers the leader. */
void raft_follow(struct raft *r, struct outbox *out);

/* ---- snapshot.c ---------------------------------------------------------------------------- */

void raft_snapshot_offer(const struct raft *r, replica_set to, struct outbox *out);
void raft_on_install_snapshot(struct raft *r, const struct message *m, struct outbox *out);
/* Abandons the transfer in progress, and returns to the own last checkpoint. */
void raft_snapshot_cancel(struct raft *r, struct outbox *out);
void raft_snapshot_tick(struct raft *r, struct outbox *out);
void raft_on_state(struct raft *r, const struct moved *moved, struct outbox *out);

/* ---- persist.c ----------------------------------------------------------------------------- */

/* Journals term, vote and `recovering`. Later messages wait until they are on disk. */
void raft_persist(const struct raft *r, struct outbox *out);
/* Sends itself an APPEND-REPLY that arrives when the whole log is on disk. */
void raft_sync(const struct raft *r, struct outbox *out);
void raft_replay(struct raft *r, const struct message *m, struct outbox *out);
/* See machine.restate. */
bool raft_restate(const void *self, uint64_t part, struct outbox *out);
bool raft_accepted(const void *self, struct delivery *d);

/* ---- recovery.c ---------------------------------------------------------------------------- */

void raft_recovery_tick(struct raft *r, struct outbox *out);
void raft_on_recovery(struct raft *r, const struct message_header *h, struct outbox *out);
void raft_on_recovery_reply(struct raft *r, const struct message_header *h, struct outbox *out);
/* Ends a recovery if the log has caught up. */
void raft_recovery_check(struct raft *r, struct outbox *out);
/* Reports the end of a recovery, if there is one to report. Requires it to be on disk. */
void raft_recovery_tell(struct raft *r, struct outbox *out);

#endif
