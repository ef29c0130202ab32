/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The parts of a replica that builds a chain of blocks (wire.h), and their state. A protocol adds
 * only its struct chain_rules and its own messages; machine.h puts them together.
 *
 *     propose.c    the proposer, and proposals that arrive
 *     vote.c       votes, and the QCs that they form
 *     chain.c      the highest QC, the branch to extend, and commits (block.h stores the blocks)
 *     finality.c   commits by a tally of final votes
 *     pacemaker.c  views, timeouts and TCs
 *     apply.c      delivery, replies, checkpoints and state transfer
 *     sync.c       retransmission and fetching, so that the rules can assume reliable links
 *     remember.c   the safety record and the blocks in the journal
 *     recover.c    a replica that has lost its memory
 *
 * One machine owns all of it; nothing here is allocated after init.
 *
 * What is known of views follows from two certificates, the highest QC and the
 * highest TC: the view is the one after either. So views move by proof alone.
 *
 * Heights: `stable` <= executed <= delivered <= committed. With siblings, committed
 * blocks at the end that are empty may wait undelivered (apply.c). A leader proposes
 * requests up to stable + 2K; beyond that only empty blocks, `reserve` of them, and
 * then fillers (wire.h), which take no height and so never run out.
 *
 * With --lanes a block holds a cut, and bft/lanes/ executes it. Checkpoints then count batches
 * instead of heights: see stable_height().
 */
#ifndef OSKR_PROTOCOLS_CHAIN_REPLICA_H
#define OSKR_PROTOCOLS_CHAIN_REPLICA_H

#include "protocols/bft/chain/block.h"
#include "protocols/bft/chain/mutant.h"
#include "protocols/bft/checkpoints.h"
#include "protocols/bft/heartbeat.h"
#include "protocols/bft/lanes/lanes.h"
#include "protocols/bft/questions.h"
#include "protocols/bft/read_queue.h"
#include "protocols/bft/signing.h"
#include "protocols/common/replies.h"
#include "protocols/common/requests.h"

enum {
	CHAIN_SENDS_PER_STEP = 32,
	CHAIN_DELIVERIES_PER_STEP = 24,
	CHAIN_DELIVER_MAX = 4,	      /* of them, batches */
	CHAIN_KEEPS_PER_STEP = 8,     /* for the journal: a block, certificates, votes */
	CHAIN_WANTS_MAX = 4,	      /* blocks asked for at a time, of anybody */
	CHAIN_FIRSTS = 64,	      /* views of which the first proposal is remembered */
	CHAIN_TICKS_PER_TIMEOUT = 16, /* of a view, before it is doubled */
	CHAIN_LEAD_PART = 4,  /* of a tick: so long does who is ahead of siblings wait for them */
	CHAIN_TICKS_IDLE = 8, /* ticks until the first STATUS without need */
	CHAIN_EXPLAINED_MAX = 4,   /* failures between two commits that count as a client's */
	CHAIN_BACKOFF_COMMITS = 2, /* commits until one doubling is given up */
	CHAIN_RELAYS_MAX = 8,	   /* requests handed on in one step */
	CHAIN_COMPLAINTS_MAX = 16, /* that are heard of one replica, between two checkpoints */
	CHAIN_VIEWS_KEPT = 8,	   /* proposals of so many views ago may still be of use */
	CHAIN_EMPTY_MAX = 16,	   /* uncommitted empty blocks of a branch, not counting fillers */
	CHAIN_BRANCHES = 7,	   /* branches of the tree that are never evicted */
	CHAIN_FINAL_VIEWS = 16,	   /* whose final votes are counted at the same time */
	CHAIN_COMPLAINED_MAX = 256,
	/* A request waits for a block, and that for three more to stand on it. */
	CHAIN_VIEWS_PER_REQUEST = 4,
	CHAIN_REQUEST_TRIPS = 7, /* those views, with a margin */
};

/* The first proposal of a view. */
struct first {
	uint64_t view;
	uint64_t batch_size;
	uint8_t digest32[32];
};

/* A block that is needed and not here. A valid QC names it, so q replicas had it. */
struct want {
	uint64_t height; /* 0: nothing is wanted */
	replica_set signers;
	uint64_t since_ns;
	struct fetch_want fetch;
	uint8_t digest32[32];
};

/* What we owe another replica. */
struct peer {
	struct chain_status status; /* the last that is answered */
	uint64_t status_view;
	uint64_t heard_tick; /* the own tick at its last STATUS, proposal or TIMEOUT */
	struct question_share share;
	bool refused;	      /* a STATUS, since the last that was admitted */
	bool serves_new;      /* the FETCH that is being answered is no replay */
	uint64_t serve_floor; /* heights of the blocks that it fetches: above this */
	uint32_t serve_left;  /* blocks; 0: none */
	uint8_t serve32[32];  /* the next */
};

/* Requests that are handed on in one step. */
struct share {
	replica_set to; /* a mask */
	uint64_t room;	/* bytes that it has for them */
	uint32_t left;	/* how many more there may be */
	bool repairs;	/* also those that their clients have sent to all */
};

/* The last block that a spare replica keeps unproven. */
struct spare {
	uint64_t view; /* 0: none */
	uint64_t until_ns;
	uint64_t late;	 /* the last view that it voted in after all; 0: none */
	uint64_t needed; /* nobody waits in views up to here: such a vote made a QC lately */
	uint8_t digest32[32];
};

/* What the journal has had last, if there is one: views, but where something else is said. */
struct on_disk {
	uint64_t high;	 /* of the highest QC */
	uint64_t tc;	 /* of the highest TC */
	uint64_t spoken; /* the last in which it said what waited for the disk */
	uint64_t voted;
	uint64_t given_up;
	uint64_t decided; /* a height, as are these: */
	uint64_t committed;
	uint64_t stable;
	bool silent;
	bool due; /* see chain_remember_view() */
};

struct chain_figures {
	uint64_t proposals;
	uint64_t empty_blocks; /* of them, without requests */
	uint64_t qcs;	       /* made of votes */
	uint64_t votes_late;   /* for what was certified already */
	uint64_t timeouts;     /* views given up */
	uint64_t tcs;	       /* made of TIMEOUTs */
	uint64_t forks_abandoned;
	uint64_t blocks_fetched;
	uint64_t blocks_served;
	uint64_t blocks_lost; /* without a place */
	uint64_t resent;
	uint64_t relayed;
	uint64_t conflicts; /* votes or proposals that contradict earlier ones: faults */
	uint64_t spared;    /* blocks that were not proven when they came, and never had to be */
	uint64_t refused;   /* proposals that are not voted for because of their requests */
	uint64_t safety_faults;
	uint64_t propose_to_commit_ns; /* a running mean */
};

/* How long each leader has kept the others waiting: see laggards.c. */
struct laggards {
	bool excused; /* the last period's limit came of round trips far longer than its turns */
	uint32_t macs_score; /* like `scores`, for slow periods with reports of bad MACs */
	replica_set mask;    /* those that stay suspect despite good views */
	uint64_t period_ns;  /* when the period began */
	uint64_t waited_ns[BFT_REPLICAS_MAX]; /* in this period */
	uint64_t period_view;		      /* in which the period began */
	uint32_t scores[BFT_REPLICAS_MAX];    /* grow with slow periods, and shrink with others */
	uint64_t until_ns[BFT_REPLICAS_MAX];  /* when each leaves the mask */
	uint64_t failures[BFT_REPLICAS_MAX];  /* failed turns, which fade with each period */
};

/* See finality.c. */
struct finality {
	struct signed_vote *tallies; /* CHAIN_FINAL_VIEWS of them */
	uint64_t view;		     /* the highest that is known to be final */
	uint64_t slow_from;	     /* the view in which a voter began to lag */
	uint64_t slow_until;	     /* the view until which a slow voter is waited for */
	replica_set owed;	     /* mask of the replicas that lack a finalization */
	bool advanced;		     /* in this burst */
	struct qc_kept pending; /* a finalization that waits for its block or QC; view 0: none */
};

struct chain;

/*
 * What makes a protocol. Constant. Whatever the rules are, the core does this:
 *  - A QC or TC of the view before begins a view, and its leader extends the QC of the highest
 * view.
 *  - A block whose parent is older than a QC that its TC names is dropped, as in Jolteon.
 *  - A vote waits for all ancestors, and for the journal.
 *  - An empty filler may share its parent's height, so safety must rest on views.
 *  - `high` may fall back, but not below `locked`. Both outlast a power cut; the protocol's own
 *    state does not. After memory loss no vote is cast until a new QC is locked.
 * A chain stops once its requests are decided, and goes on with empty blocks until then.
 */
struct chain_rules {
	size_t size; /* of the protocol's state, which begins with a struct chain */
	/* The voting rule. Runs whenever a vote may have become possible: see vote_candidate(). */
	void (*vote)(struct chain *r, struct outbox *out);
	/* Optional: may the present view be given up on a timer? */
	bool (*may_time_out)(const struct chain *r);
	/* The signers of a QC or TC; 0: QUORUM_OF_BYZANTINE. With fewer, a view may have several
	 * QCs. */
	enum quorum_kind certificate;

	/* Either all replicas count votes, and `final_quorum` of `final_type` commit a block ... */
	uint8_t final_type;
	enum quorum_kind final_quorum;
	/* ... or 2 or 3 certified blocks of consecutive views commit at least the first. */
	uint32_t commit_chain;
	bool votes_to_all; /* else only the next leader counts them */
	/* That rule, for a block that has a QC; it may come again. It calls chain_decide(). */
	void (*on_certified)(struct chain *r, const struct block *b, struct outbox *out);
};

struct chain {
	struct member me;
	struct requests requests;
	struct checkpoints checkpoints;
	struct tree tree;
	const struct chain_rules *rules;
	bool silent;  /* lost its memory: asks, and says nothing else, until it has recovered */
	bool broken;  /* what is committed contradicts itself: delivers no more */
	bool resumed; /* it goes on from its journal: see remember.c */
	uint64_t interval; /* K */
	uint64_t reserve;  /* heights for empty blocks above stable + 2K */
	uint64_t tick_ns;

	/* What the rules are about. */
	uint64_t view;
	uint64_t voted;		  /* the highest view voted in, or given up */
	uint8_t voted32[32];	  /* what was voted for last */
	uint64_t voted_ns;	  /* ... and when */
	struct qc_kept high;	  /* the highest QC that is known */
	struct qc_head locked;	  /* set by the rules, if they lock, and by recovery */
	struct tc_kept tc;	  /* the highest; view 0: none */
	struct qc_head decided;	  /* the highest block that is known to be committed */
	struct qc_kept deciding;  /* the QC that showed it, if that was the highest then */
	bool untold;		  /* that is the highest QC, made here, and nobody else has it */
	replica_set untold_spare; /* those to whom it has not been told, mask; and when it is: */
	uint64_t tell_spare_ns;

	uint64_t proposed_ns;  /* when this replica last proposed */
	struct share surplus;  /* the requests that did not fit into that block */
	uint32_t surplus_next; /* 1 + the cell of the next one to forward; 0: none */

	/* The view. */
	uint64_t proposed; /* the last view that this replica proposed in */
	uint64_t given_up; /* the last view that it sent a TIMEOUT for */
	uint64_t led; /* it may have proposed before a crash in views up to here; 0: no crash */
	uint64_t candidate; /* the last view whose proposal is here, and that: */
	uint8_t candidate32[32];
	replica_set suspects;	/* replicas whose last view ended with a TC, mask */
	replica_set cut_short;	/* leaders whose views failed while they may have been writing */
	replica_set misjudged;	/* those of them that were heard again */
	replica_set resigned;	/* mask: replicas that have resigned, and stay suspect ... */
	uint64_t resigned_view; /* ... despite good views up to this one */
	uint64_t resigned_ns;	/* until then it proposes nothing */
	struct first firsts[CHAIN_FIRSTS];
	struct signed_vote votes[BFT_REPLICAS_MAX]; /* each replica's in its highest view */
	struct timeout timeouts[BFT_REPLICAS_MAX];
	struct spare spare;
	struct qc_kept made;	/* scratch */
	struct tc_kept made_tc; /* scratch */

	/* The chain. */
	uint64_t committed;
	uint64_t delivered;
	uint64_t executed;     /* reported by the executor */
	uint64_t executed_ns;  /* when that last grew; 0 with lanes */
	uint64_t followed;     /* the highest committed height that a peer says it has delivered */
	uint64_t asked;	       /* the highest committed block with requests: its height */
	uint64_t read_barrier; /* the highest block with requests that was ever in the tree */
	bool root_known;       /* false: `committed` came with a state, without its block */
	uint8_t root32[32];    /* the block at `committed` */
	uint32_t *heights; /* at height mod places_count: 1 + the place of the committed block */
	uint8_t tip32[32]; /* the end of the branch whose requests count as ordered */
	uint64_t tip_view;
	uint64_t tip_height;
	bool whole;	 /* all of it is here, down to what is committed */
	uint32_t filled; /* blocks of it that others have to stand on */
	uint64_t swept;	 /* abandoned blocks before this view have been dropped */
	uint64_t missed; /* the height of the last block that was logged as unobtainable */
	uint64_t frontier;
	uint32_t hinted; /* clients that were told to ask the leader of me.view */

	/* Timers. */
	bool working;	    /* there is something to be done: the view's timer runs */
	uint64_t joined;    /* set by the rules: others need this replica to end this view */
	uint64_t timer_ns;  /* since when */
	uint64_t repeat_ns; /* when the TIMEOUT was said last */
	uint64_t tenure_ns; /* since when the leader has been it */
	uint64_t lag_ns;    /* since when siblings have waited for the next commit */
	uint64_t pace_ns;   /* what views take that end well: a running mean; 0: none has yet */
	uint64_t peak_ns;   /* the longest such view while commits leave out a request */
	replica_set quick;  /* leaders whose views were quick, since the last slow view */
	uint32_t failures;  /* views that ended with a TC since the last commit, save for */
	uint32_t explained; /* ... those for which a client may be to blame */
	uint32_t barren; /* views that ended with a TC since a commit that somebody waited for: */
	uint64_t wanted; /* ... up to this height */
	struct backoff backoff;	  /* its progress: commits since the last doubling */
	uint64_t unserved;	  /* 1 + `asked` when an own block with requests last failed */
	bool starved;		  /* leaders rotate, and the last commit left out an old request */
	uint64_t passed_rotation; /* the last rotation that heartbeat.passes has counted */
	uint64_t included_ns;	  /* head_ns of the last starved request that a block has taken */
	uint64_t tick_at_ns;
	uint64_t tick;
	uint64_t tick_committed;
	uint64_t tick_executed;
	uint64_t tick_view;
	uint64_t stuck_ticks; /* since the view, or the work in it, began */
	uint64_t still_ticks; /* since something was committed or executed */

	/* Clients complained of since the last checkpoint, each by one replica at least. */
	uint16_t complained[CHAIN_COMPLAINED_MAX];
	uint8_t complaints_of[BFT_REPLICAS_MAX];
	uint32_t complained_count;
	uint32_t shun_next; /* those up to here are yet to be told that they have to sign */

	/* Repair. */
	uint64_t nonce;
	replica_set recovered_by; /* who has answered, mask */
	uint64_t floor; /* a former life may have spoken in views up to here; 0: there is none */
	uint64_t floor_height; /* with lanes: of a committed block of `floor` or later; 0: none */
	uint64_t resumed_view; /* the first that it had not spoken in when it restarted from disk */
	uint64_t push_to;      /* somebody recovers, and needs a QC of this view or a later one */
	uint64_t push_ns;      /* since when */
	replica_set answers;   /* who is owed an answer, masks */
	replica_set serving;   /* ... blocks */
	bool status_due;
	bool lacking;		/* at the last tick something was missing */
	uint64_t status_gap;	/* ticks until the next STATUS, where something is missing */
	uint64_t status_tick;	/* of the last one */
	uint64_t status_number; /* of the last one in a recovery */
	struct qc_head refused; /* a QC whose branch is kept while it is fetched; view 0: none */
	struct want wants[CHAIN_WANTS_MAX + BFT_REPLICAS_MAX]; /* shared, then one per peer */
	struct peer peers[BFT_REPLICAS_MAX];
	struct fetcher fetcher;
	struct finality finality;
	struct heartbeat heartbeat;
	struct read_queue reads;
	struct signing signing;
	struct laggards laggards;
	struct watch watch;
	struct on_disk on_disk;
	struct chain_figures figures;
	struct qc_kept replayed;  /* the journal's last record of the highest QC */
	struct qc_kept recovered; /* the QC that recovery has locked on; view 0: none */
	struct lanes lanes;	  /* all zero without --lanes */
};

/* ---- who is who ----------------------------------------------------------- */

/* See struct chain_rules. */
static inline bool
has_final_votes(const struct chain *r)
{
	return r->rules->final_type != 0;
}

static inline bool
all_count_votes(const struct chain *r)
{
	return has_final_votes(r) || r->rules->votes_to_all;
}

/* It has its memory, or has recovered. */
static inline bool
may_speak(const struct chain *r)
{
	return !r->silent && !r->broken;
}

static inline uint16_t
leader_of(const struct chain *r, uint64_t view)
{
	return chain_leader(&r->me.config, r->me.config.instance, view);
}

static inline bool
leads(const struct chain *r, uint64_t view)
{
	return leader_of(r, view) == r->me.config.self;
}

/* The number of the present leader's turn, which is one view unless leaders stay. */
static inline uint64_t
turn_of(const struct chain *r)
{
	return r->view / chain_tenure(&r->me.config);
}

/* The last view that it led has failed: it may be silent. */
static inline bool
is_suspect(const struct chain *r, uint64_t view)
{
	return set_has(r->suspects, leader_of(r, view));
}

/* A request starves, and a branch has room for only one batch, which a liar may fork away. */
static inline bool
fears_tail_fork(const struct chain *r)
{
	return r->starved && r->interval <= 2;
}

/*
 * Do the votes of this view go to all, and not just to the next leader? They do if that one may be
 * silent. And three phases may need the QC that a liar collects, who can escape suspicion by a late
 * QC of its own view: so they also do while views fail n or more after the last commit.
 * And replicas may disagree on who is slow, so they do while anybody is.
 */
static inline bool
votes_go_to_all(const struct chain *r, uint64_t view)
{
	bool stalled = r->tc.head.view >= r->decided.view + r->me.config.replicas_count;
	return all_count_votes(r) || is_suspect(r, view + 1) || r->laggards.mask != 0 ||
	       fears_tail_fork(r) ||
	       (stalled && r->rules->commit_chain > 2 && !r->me.config.stable_leader);
}

/* Who can hold up the view once its proposal is out. */
static inline uint16_t
collector_of(const struct chain *r, uint64_t view)
{
	return leader_of(r, all_count_votes(r) ? view : view + 1);
}

/* Else by the highest TC, which whoever is to follow needs. */
static inline bool
entered_by_qc(const struct chain *r)
{
	return r->high.head.view + 1 == r->view;
}

/* Where the highest TC leads; 0 without one. */
static inline uint64_t
view_after_tc(const struct chain *r)
{
	return r->tc.head.view != 0 ? chain_view_after(&r->me.config, r->tc.head.view) : 0;
}

/* Does a TC name or pass this QC, or may one come to? See chain_admits(), also for `view`. */
static inline bool
qc_needs_branch(const struct chain *r, const struct qc_head *head, uint64_t view)
{
	if (!RULE(CHAIN_TC_WITHOUT_BRANCH))
		return max_u64(view, r->view) > head->view + CHAIN_VIEWS_KEPT;
	return view != 0 || head->view < view_after_tc(r);
}

/* Somebody recovers, and there is no QC yet that it could go on from: see recover.c. */
static inline bool
is_awaited(const struct chain *r)
{
	return r->high.head.view < r->push_to;
}

static inline replica_set
own_bit(const struct chain *r)
{
	return replica_bit(r->me.config.self);
}

static inline bool
has_siblings(const struct chain *r)
{
	return r->me.config.instances_count > 1;
}

/*
 * Must a commit be on this replica's disk before it is answered? Unordered reads need that. So does
 * an offline backup of several instances, whose blocks may be on the disks of different quorums.
 */
static inline bool
replies_wait_for_disk(const struct chain *r)
{
	return r->me.config.reads || has_siblings(r);
}

static inline bool
has_lanes(const struct chain *r)
{
	return __builtin_expect(r->me.config.lanes, 0);
}

static inline struct lanes_cut
cut_of(const struct chain *r, const struct block *b)
{
	return (struct lanes_cut){tree_batch(&r->tree, b), b->batch_size};
}

/* The last block that the stable checkpoint covers in full. */
static inline uint64_t
stable_height(const struct chain *r)
{
	return has_lanes(r) ? r->lanes.base.height : r->checkpoints.stable;
}

/* Blocks above have no place. An old journal need not say that its snapshot is stable. */
static inline uint64_t
height_max(const struct chain *r)
{
	uint64_t snapshot = r->nonce == 0 && !has_lanes(r) ? r->checkpoints.skipped : 0;
	return max_u64(stable_height(r), snapshot) + 3 * r->interval + r->reserve;
}

/* ---- propose.c ------------------------------------------------------------ */

enum verdict propose_screen(const struct chain *r, const struct message *m, struct claims *claims);
/* One step's share of the surplus, while `surplus_next` is set. */
void propose_forward(struct chain *r, struct outbox *out);
void propose_on_message(struct chain *r, const struct event *event, struct outbox *out);
/* When a block can be proposed: 0 now, TIME_NEVER not as things stand. */
uint64_t propose_deadline(const struct chain *r);
/* Is what this instance has committed waiting for its siblings, and none of them for it? */
bool propose_leads(const struct chain *r);
void propose_block(struct chain *r, struct outbox *out);
/* Must an empty block be a filler now? */
bool propose_needs_filler(const struct chain *r);
/* Once more, to who may have missed it. */
void propose_again(struct chain *r, struct outbox *out);
void propose_on_request(struct chain *r, const struct message *m, struct outbox *out);
/* Requests that wait here go to whose turn is next. */
void propose_relay(struct chain *r, struct outbox *out);
/* The same for a view that lasts, so requests may have been lost. At most one large message. */
void propose_repair(struct chain *r, struct outbox *out);
/* Is the batch or cut well formed? See requests_screen_batch() for `claims`. */
bool propose_payload_fits(const struct chain *r, const struct proposal *p, struct claims *claims);
/* The number that replies tell: see bft_asking. */
uint64_t propose_hint(const struct chain *r);

/* Do these certificates need no proof, byte by byte? They are those that are kept here. */
bool justify_is_kept(const struct chain *r, const struct qc *qc);
/* A block whose certificates are proven and learned takes its place. */
void propose_accepted(struct chain *r, struct block *b, struct outbox *out);

/* ---- spare.c -------------------------------------------------------------- */

/* Screening: are the signatures of the block's QC left for later? */
bool spare_may_wait(const struct chain *r, uint64_t view, const struct proposal *p);
/* The step after it: have they been? */
bool spare_left_unproven(
    const struct chain *r, const struct event *event, const struct proposal *p);
/* This block waits for the next one. */
void spare_wait(struct chain *r, struct block *b);
uint64_t spare_deadline(const struct chain *r);
void spare_prove(struct chain *r, struct outbox *out);
/* Who will be spare in this view, and need not hear of the QC before it at once: a mask. */
replica_set spare_next(const struct chain *r);
/* A QC: was the own late vote needed for it? */
void spare_on_qc(struct chain *r, const struct qc *qc);
/* The FETCH that spare_prove() sent here. */
enum verdict spare_screen(const struct chain *r, const struct message *m, struct claims *claims);
void spare_on_proven(struct chain *r, const struct message *m, struct outbox *out);

/* ---- complain.c ----------------------------------------------------------- */

/* This replica does not vote for the batch: some of its requests are not authentic here. */
void complain_of_batch(struct chain *r, const uint8_t *batch, uint32_t size);
void complain_on_message(struct chain *r, const struct message *m, struct outbox *out);
/* A view has failed. True: perhaps because of a client of which nobody had complained before. */
bool complain_on_failure(struct chain *r);
/* A checkpoint is stable. */
void complain_forget(struct chain *r);
/* One step's share of clients that have to sign. */
void complain_settle(struct chain *r, struct outbox *out);

/* ---- vote.c ---------------------------------------------------------------- */

enum verdict vote_screen(const struct chain *r, const struct message *m, struct claims *claims);
void vote_on_message(struct chain *r, const struct event *event, struct outbox *out);
/* A vote whose signature holds. */
void vote_record(struct chain *r, const struct signed_vote *vote, struct outbox *out);
/* Claims the signatures of a QC, except those that the tally has. */
void vote_claim_qc(const struct chain *r, const struct qc *qc, struct claims *claims);
/* Runs the voting rule, unless this replica must not speak. */
void vote_try(struct chain *r, struct outbox *out);
/* The leader's first block of this view, if its certificates and requests are valid; or NULL. */
const struct block *vote_candidate(const struct chain *r);
/* Has this replica neither voted nor timed out in the block's view, or in a later one? */
bool vote_is_first(const struct chain *r, const struct block *b);
/* Votes. False: not yet, as an ancestor has to be fetched, or the branch has no room. */
bool vote_for_block(struct chain *r, const struct block *b, struct outbox *out);
/* Votes for the block of the highest QC. With a journal, only if its branch is here. */
void vote_for_high(struct chain *r, struct outbox *out);
/* Signs and sends a vote of any type. The own copy comes back with the signature. */
void vote_send(const struct chain *r, uint8_t type, const struct qc_head *head, replica_set to,
    struct outbox *out);
void vote_again(struct chain *r, struct outbox *out);
/* The same after a crash, and to itself: it needs the signature. */
void vote_resume(struct chain *r, struct outbox *out);

/* ---- chain.c --------------------------------------------------------------- */

/* Is it known that this QC is valid? Then its signatures need no proof. Once true, true for ever.
 */
bool chain_knows(const struct chain *r, const struct qc_head *head);
/*
 * May a message with this valid QC be used? `view` is that of a TIMEOUT, or where the message's TC
 * leads, or 0. If so, the caller has to learn that TC. If not, the QC's branch is asked for.
 */
bool chain_admits(struct chain *r, const struct qc *qc, uint64_t view, struct outbox *out);
/* The highest block that chain_admits() needs for this QC and that is missing here, or NULL. */
const struct qc_head *chain_lacks(const struct chain *r, const struct qc_head *head, uint64_t view);
/* A valid QC. Where its view is above the highest known one's, its signatures were proven. */
void chain_on_qc(struct chain *r, const struct qc *qc, struct outbox *out);
/* Does a QC name it that is known, or that a block here carries? */
bool chain_names(const struct chain *r, const struct block *b);
/* A certified block that has come late: what was waiting for it goes on. */
void chain_on_fetched(struct chain *r, struct block *b, struct outbox *out);
/* The commit rule holds for this block, which is no filler, as `proof` shows. True: that is news.
 */
bool chain_decide(
    struct chain *r, const struct qc_head *head, const struct qc_kept *proof, struct outbox *out);
/* Takes what is decided as committed, as far as blocks are here. */
void chain_advance(struct chain *r, struct outbox *out);
/* Is every ancestor here, down to what is committed? Asks for the first that is not. */
bool chain_is_whole(struct chain *r, const struct block *b, struct outbox *out);
/* Has `parent` room for a batch, or an empty block that is no filler, given `committed`? */
bool chain_takes(
    const struct chain *r, const struct qc_head *parent, bool batch, uint64_t committed);
/* The height that anybody with the branch of the highest QC has committed, or finds stable. */
uint64_t chain_committed_for_all(const struct chain *r);
/* Asks for what is missing of the highest QC's branch, and of what is decided. */
void chain_seek(struct chain *r, struct outbox *out);
/*
 * From now on requests count as ordered where they are in the block that `end` names
 * (its signers do not matter) or in its ancestors.
 */
void chain_follow(struct chain *r, const struct qc_head *end);
/* Counts requests as ordered anew: some were taken for a block that is not to be. */
void chain_remark(struct chain *r);
/* Makes the block of the highest QC the end of our branch: a leader's before it proposes. */
void chain_prepare(struct chain *r);
/*
 * Counts again the blocks of our branch that wait to be committed: those with
 * requests, and those that were proposed after a TC. For a TC means that somebody
 * waits for something, if only for the QCs that others have of a branch that is
 * given up; once such a block is committed, all who see that have the same.
 */
void chain_count_filled(struct chain *r);
struct block *chain_add(
    struct chain *r, const struct message *m, const struct proposal *p, struct outbox *out);
/* Drops the blocks of failed views that can no longer be committed. */
void chain_sweep(struct chain *r);
/* Is it known to name the committed block at `committed`, which need not be here? */
bool chain_is_root(const struct chain *r, const struct qc_head *head);
/* Is the block's link, or its lack of one, right? Asks for the block that tells. */
bool chain_link_holds(struct chain *r, const struct block *b, struct outbox *out);
/* The committed block of this height, or NULL. */
struct block *chain_at(const struct chain *r, uint64_t height);
/* The state is at this height, by a transfer: blocks lead on from there. */
void chain_restart(struct chain *r, uint64_t height, struct outbox *out);

/* ---- finality.c ------------------------------------------------------------- */

bool finality_screen_vote(const struct chain *r, const struct message *m, struct claims *claims);
/* Counts a final vote. False: it has not been verified, and comes again if it is needed. */
bool finality_on_vote(struct chain *r, const struct event *event, struct outbox *out);
/* For FINALITY_MESSAGES and FINALITY_TIMERS. */
bool finality_screen(const struct chain *r, const struct message *m, struct claims *claims);
void finality_on_message(struct chain *r, const struct message *m, struct outbox *out);
void finality_replay(struct chain *r, const struct message *m);
bool finality_is_due(const struct chain *r);
void finality_on_timer(struct chain *r, struct outbox *out);
/* With a disk, a final vote waits a moment, so that it can share a write with the next VOTE. */
uint64_t finality_vote_deadline(const struct chain *r);
/* Until when a leader has to wait for slow voters; 0: it need not. */
uint64_t finality_hold_deadline(const struct chain *r);
/* Commits what is final, or asks for its block. */
void finality_advance(struct chain *r, struct outbox *out);

/* ---- pacemaker.c ------------------------------------------------------------ */

bool pacemaker_screen(const struct chain *r, const struct message *m, struct claims *claims);
void pacemaker_on_timeout(struct chain *r, const struct message *m, struct outbox *out);
/* A valid TC: its view is above that of the highest known one, or it is of no use. */
void pacemaker_on_tc(struct chain *r, const struct tc *tc, struct outbox *out);
/* The highest certificates have changed: goes on to the view after them. */
void pacemaker_enter(struct chain *r, bool failed, struct outbox *out);
void pacemaker_on_commit(struct chain *r);
/* Something waits to be done, so somebody has to do something about it. */
bool pacemaker_waits(const struct chain *r);
/* Has a leader that stays kept somebody waiting for too long? It then gets no vote. */
bool pacemaker_tenure_is_over(const struct chain *r);
uint64_t pacemaker_deadline(const struct chain *r);
void pacemaker_on_timer(struct chain *r, struct outbox *out);
/* Gives the view up. `cause` is logged, with the view, its leader and the committed height. */
void pacemaker_give_up(struct chain *r, const char *cause, struct outbox *out);
/* After each step: the timer begins to run when there is something to wait for. */
void pacemaker_watch(struct chain *r);

/* ---- laggards.c ------------------------------------------------------------ */

/* The present view is about to end, by a QC or by a TC. */
void laggards_on_view(struct chain *r, struct outbox *out);
/* Before the next tick is planned. `moved`: something was committed since the last one. */
void laggards_tick(struct chain *r, bool moved, struct outbox *out);
/* What a view takes by the last measured round trips; 0 if there are none. */
uint64_t laggards_view_ns(const struct chain *r);
/* Complains of a slow stable leader. Once q do, it is treated as if it had resigned. */
void laggards_judge_tenure(struct chain *r, struct outbox *out);

/* ---- apply.c --------------------------------------------------------------- */

void apply_deliver(struct chain *r, struct outbox *out);
/* How many committed empty blocks an idle instance may hold back. */
uint64_t apply_slack(const struct chain *r);
/* The height up to which committed blocks are delivered: see apply.c. */
uint64_t apply_due(const struct chain *r);
bool apply_ready(const struct chain *r);
void apply_on_executed(struct chain *r, const struct executed *e, struct outbox *out);
void apply_on_state(struct chain *r, const struct moved *moved, struct outbox *out);
bool apply_may_read(const struct chain *r);
void apply_on_read(struct chain *r, const struct message *m, struct outbox *out);
/* `stable` has advanced: what lies below goes. */
void apply_prune(struct chain *r);

/* ---- sync.c, recover.c --------------------------------------------------------- */

bool sync_screen_certificate(const struct chain *r, const struct message *m, struct claims *claims);
enum verdict sync_screen_block(
    const struct chain *r, const struct message *m, struct claims *claims);
void sync_on_status(struct chain *r, const struct message *m);
void sync_on_certificate(struct chain *r, const struct message *m, struct outbox *out);
void sync_on_fetch(struct chain *r, const struct message *m);
void sync_on_block(struct chain *r, const struct message *m, struct outbox *out);
/* The block that this QC certifies is needed and not here: asks for it. */
void sync_want(struct chain *r, const struct qc_head *head, struct outbox *out);
/* The same; if all shared places are taken, `peer` is asked once. */
void sync_want_of(struct chain *r, uint32_t peer, const struct qc_head *head, struct outbox *out);
/* Has it been silent for longer than even an idle replica pauses between STATUS messages? */
bool sync_is_absent(const struct chain *r, uint32_t replica);
void sync_tick(struct chain *r, struct outbox *out);
/* One step's share of what others are owed. */
bool sync_owes(const struct chain *r);
void sync_answer(struct chain *r, struct outbox *out);
/* Shows everybody the highest QC; those who are spare not at once. */
void sync_tell(struct chain *r, struct outbox *out);
uint64_t sync_tell_deadline(const struct chain *r);
void sync_tell_spare(struct chain *r, struct outbox *out);

/* An answer of another to this replica's STATUS; its certificates have been learned. */
void recover_on_answer(struct chain *r, uint16_t peer, struct outbox *out);
/* May this replica speak? If it lost its memory, perhaps from now on. */
bool recover_is_done(struct chain *r, struct outbox *out);
/* Another one recovers, or lacks a commit, and needs a QC of `view`, or a later one. */
void recover_help(struct chain *r, uint64_t view);

/* ---- remember.c: a replica with a journal; without one, nothing happens ------------ */

/* This step's messages wait until a restart can no longer take the replica to an earlier view. */
static inline void
chain_remember_view(struct chain *r)
{
	r->on_disk.due = true;
}

/* A block has found its place in the tree. */
void chain_remember_block(struct chain *r, const struct block *b, struct outbox *out);
/* Before that: the block that had the place, if any, is gone. */
void chain_remember_displaced(struct chain *r, struct outbox *out);
/* Recovery has set `recovered`. */
void chain_remember_recovered(const struct chain *r, struct outbox *out);
/* After each step, with a journal: what it said, and knows now. */
void chain_remember_step(struct chain *r, struct outbox *out);
/* For machine.restate. */
bool chain_remember_restate(const void *self, uint64_t part, struct outbox *out);
bool chain_remember_accepted(const void *self, struct delivery *d);
uint64_t chain_remember_log_view(const void *self);
void chain_remember_on_block(struct chain *r, const struct message *m, struct outbox *out);
void chain_remember_on_qc(struct chain *r, const struct message *m, struct outbox *out);
void chain_remember_on_tc(struct chain *r, const struct message *m, struct outbox *out);
void chain_remember_on_stand(struct chain *r, const struct message *m, struct outbox *out);
void chain_remember_resume(struct chain *r, struct outbox *out);

/* ---- shared by screens ----------------------------------------------------------- */

/* Claims for the certificates of a message that are not known to be valid. */
void claims_add_qc(
    const struct chain *r, const struct qc *qc, uint64_t view, struct claims *claims);
void claims_add_tc(const struct chain *r, const struct tc *tc, struct claims *claims);

#endif
