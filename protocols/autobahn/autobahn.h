/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Autobahn (Giridharan et al., SOSP 2024), for n > 3f: its messages. Each slot agrees on one cut of
 * the data lanes (bft/lanes/), and has views of its own. Constant.
 *
 *     fast path     PREPARE ->  <- n VOTEs                              COMMIT ->
 *     slow path     PREPARE ->  <- q VOTEs   CONFIRM ->   <- q ACKs     COMMIT ->
 *     view change   <- q TIMEOUTs ->   NEW-VIEW ->   PREPARE -> ...
 *
 * header.seq is the slot. Its views count from autobahn_first_view(), so a view names its leader.
 */
#ifndef OSKR_PROTOCOLS_AUTOBAHN_H
#define OSKR_PROTOCOLS_AUTOBAHN_H

#include "protocols/bft/lanes/wire.h"

enum autobahn_type {
	AUTOBAHN_PREPARE = BFT_TYPES_END, /* a cut */
	AUTOBAHN_VOTE,			  /* signed; digest: the cut's */
	AUTOBAHN_CONFIRM,		  /* a QC of q VOTEs, and its cut */
	AUTOBAHN_ACK,			  /* like a VOTE */
	AUTOBAHN_COMMIT,		  /* a QC of n VOTEs or of q ACKs, and its cut */
	AUTOBAHN_TIMEOUT,		  /* signed; struct autobahn_report */
	AUTOBAHN_CUT,	    /* to the next leader: the cut that a TIMEOUT reports, with its view */
	AUTOBAHN_NEW_VIEW,  /* a QC as high as any reported (view 0: none), and q TIMEOUTs by sender
			     */
	AUTOBAHN_STATUS,    /* struct autobahn_status; seq: a question_number() */
	AUTOBAHN_FLOOR,	    /* seq: a nonce; view: the sender has committed all slots up to here */
	AUTOBAHN_FETCH,	    /* for COMMITs from this slot on; view: a question_stamp() */
	AUTOBAHN_HEARTBEAT, /* see bft/heartbeat.h; it only tells of slow disks here */
	AUTOBAHN_LANES,
	AUTOBAHN_TYPES_END = AUTOBAHN_LANES + LANES_TYPES,
};

enum autobahn_setting { AUTOBAHN_SET_PARALLEL, AUTOBAHN_SET_FAST, AUTOBAHN_SET_OPTIMISTIC };
enum { AUTOBAHN_PARALLEL = 4 }; /* k: a vote in slot s needs all commits up to s - k */

/* Views; 0: none. */
struct autobahn_report {
	uint64_t prepared; /* of the sender's highest QC of VOTEs */
	uint64_t voted;
	uint8_t voted32[32];
};

/* A whole TIMEOUT. */
struct autobahn_timeout {
	struct message_header header;
	struct autobahn_report report;
	uint8_t signature64[SIGNATURE_SIZE];
};
static_assert(sizeof(struct autobahn_timeout) == 176, "no padding");

struct autobahn_status {
	uint64_t committed;
	uint64_t stable;
	uint64_t nonce;	  /* not 0: the sender has lost its memory, and asks for a FLOOR */
	uint64_t floor;	  /* not 0: it recovers once this slot is committed */
	uint64_t resigns; /* 1: it is about to stop, or hears no quorum; 2: only lately */
};

/* Rules that tests break: see common/mutant.h. */
enum autobahn_mutant {
	AUTOBAHN_VOTES_IGNORED = BFT_MUTANTS_COUNT, /* a new view heeds only QCs */
	AUTOBAHN_VOTES_BY_VIEW,	 /* reported votes count together only if they are of one view */
	AUTOBAHN_QC_IGNORED,	 /* a new view heeds only votes */
	AUTOBAHN_TIE_TO_VOTES,	 /* f + 1 votes beat a QC of their view */
	AUTOBAHN_FAST_SHORT,	 /* n - 1 votes commit */
	AUTOBAHN_VOTES_LATE,	 /* a replica votes in a view that it has given up */
	AUTOBAHN_OMITS_TIPS,	 /* a leader leaves out the tips that other open slots propose */
	AUTOBAHN_VOTES_BLINDLY,	 /* tips need not be available */
	AUTOBAHN_VOTE_FORGOTTEN, /* votes do not outlast a power cut */
	AUTOBAHN_AMNESIA,	 /* a replica without memory votes at once */
};

extern const struct machine autobahn_replica;
extern const struct machine autobahn_client;

const char *autobahn_type_name(uint8_t type);

/*
 * The leaders of successive slots are f apart (section 5.4), so a run of faulty replicas does not
 * delay each of them in full. With more than 3f + 1 replicas that could leave some without a turn.
 */
static inline uint64_t
autobahn_first_view(const struct protocol_config *config, uint64_t slot)
{
	return slot *
	       (config->replicas_count == 3 * config->faults + 1 ? max_u32(config->faults, 1) : 1);
}

#endif
