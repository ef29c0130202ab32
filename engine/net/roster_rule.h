/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rule by which a directory may vote, found a cluster, or must wait. Files and peers only
 * supply evidence; roster.c gathers it and carries the verdict out. Pure; any thread.
 * tests/operations/unit_directories.c checks it exhaustively on a small cluster.
 */
#ifndef OSKR_ENGINE_ROSTER_RULE_H
#define OSKR_ENGINE_ROSTER_RULE_H

#include <stdint.h>

/* How long a directory that could go on waits for the peers that are silent. */
#define ROSTER_GRACE_NS	   UINT64_C(200000000)
#define ROSTER_FOUNDING_NS UINT64_C(8000000000)
#define ROSTER_TORN_NS	   UINT64_C(30000000000)
/* How long one with a torn tail lets the others choose a leader without it. */
#define ROSTER_ELECTION_NS UINT64_C(3000000000)

struct roster_evidence {
	uint32_t replicas_count;
	uint32_t quorum;
	uint32_t liars;
	bool durable;
	/* What this host knows. */
	bool empty;	 /* no run has begun on the directory */
	bool copied;	 /* its files are copies */
	bool damaged;	 /* something that was durable is gone */
	bool torn;	 /* the journal's last block is broken, perhaps only by a power cut */
	bool witnessed;	 /* this process has seen the epoch begin, so nobody ran in its place */
	bool awaits_all; /* it founds no cluster while a peer is silent */
	/* What has been established, now or earlier. */
	bool outdated;
	bool contradicted; /* others went on without what it has, or hold another state */
	/* Numbers of peers. */
	uint32_t heard;
	uint32_t objectors; /* they know that this replica had more */
	uint32_t vouchers;  /* neither objects to the other */
	uint32_t holders;   /* vouchers whose directories are not empty */
	uint32_t voters;    /* they run with their data */
	bool others_ran;    /* a voucher knows a run of a replica that is no voucher */
	bool newest_copy; /* all are heard, no quorum is current, and this copy is the best left */
	uint64_t waited_ns; /* since the verdict has been ROSTER_LINGERS */
};

enum roster_verdict {
	ROSTER_WAITS,	/* for more answers */
	ROSTER_LINGERS, /* it has enough answers, and gives the other peers some time */
	ROSTER_FOUNDS,
	ROSTER_VOTES,
	ROSTER_ABSTAINS, /* it is outdated, and keeps its files until a quorum runs without it */
	ROSTER_RECOVERS, /* the only verdict under which data is discarded */
	ROSTER_RESTORES, /* it votes with an old copy, and reports the loss */
	ROSTER_STOPS,	 /* for good, with its files untouched */
};

enum roster_verdict roster_rule(const struct roster_evidence *e);

#endif
