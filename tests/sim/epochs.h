/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs with changes of epoch (docs/internals/epochs.md). Each epoch is a struct sim of its own,
 * with its own protocol, size, faults and liars; all share one clock. Replicas and clients outlast
 * them, and move from one to the next, each in its own time:
 *
 *     epoch e:      STOP -> FINAL answered ... laggards and late clients go on in e
 *                                |
 *     between:      rest -> [mirror] -> turn -> opening snapshot      (power cuts at each write)
 *                                                    |
 *     epoch e + 1:                                 resume
 *
 * The first completed reply stands for the certificate, and a mirror takes no time. Judged are one
 * linearizable history, each write executed once, nothing executed in a frozen state, one opening
 * root per epoch, no return to an earlier epoch, and progress. One thread.
 */
#ifndef OSKR_TESTS_SIM_EPOCHS_H
#define OSKR_TESTS_SIM_EPOCHS_H

#include "engine/node/caller.h"
#include "engine/node/replica.h"

enum { EPOCHS_CHANGES_MAX = 8 };

/* Rules of the engine's user, which the run can break to see that it would be noticed. */
enum epochs_flaw {
	EPOCHS_FLAWLESS,
	EPOCHS_END_ON_EXECUTION, /* a replica that has executed STOP does not wait for FINAL */
	EPOCHS_WIPED_IS_FRESH,	 /* one that has lost its memory starts as a newcomer */
};

struct epochs_config {
	uint64_t changes; /* 0: the run has no epochs */
	bool any_mode;	  /* later epochs draw their protocol */
	uint32_t cut_at;  /* each replica loses power at this write of each change; 0: as drawn */
	enum epochs_flaw flaw;
	void (*plot)(void); /* optional: played up to some point in the last epoch */
};

/* What runs have come across. */
enum epochs_count {
	EPOCHS_CHANGES,
	EPOCHS_MODES_CHANGED,
	EPOCHS_STOPS_UNDONE,
	EPOCHS_STOPS_FETCHED, /* by a state transfer that jumped over one */
	EPOCHS_STOPS_OUTRUN,  /* answered with another STOP's successor */
	EPOCHS_SKIPPED,	      /* requests behind STOP */
	EPOCHS_CARRIED,	      /* operations that were outstanding when their client moved */
	EPOCHS_MIRRORED,
	EPOCHS_STATELESS, /* replicas that began an epoch without its opening state */
	EPOCHS_SLEPT,	  /* epochs that a replica left out */
	EPOCHS_CUTS,	  /* of power, between two epochs */
	EPOCHS_RETURNS,	  /* to the old epoch, after such a cut */
	EPOCHS_STRANDED,  /* runs that ended at the limit that docs/internals/epochs.md names */
	EPOCHS_COUNTS,
};

struct sim;
struct sim_config;
struct sim_node;

/* Runs the epochs of root->config. `root` has no nodes; a violation leaves by its `escape`. */
void epochs_run(struct sim *root);
/* Frees everything, however that ended. */
void epochs_close(void);

/* Plots with a replica that lacks the opening state: epoch_stranding.c. */
void epochs_stranding_play(void);
void epochs_late_offer_play(void);
void epochs_slow_recovery_play(void);
void epochs_stateless_pair_play(void); /* f = 2 */
/* The program must wrap snapshots_run(), and skip it for those that epochs_holds_back() names. */
void epochs_unsaved_state_play(void);
void epochs_unsaved_contained_play(void);
bool epochs_holds_back(const struct snapshots *snapshots);

/* NULL, or why this configuration cannot have epochs. */
const char *epochs_refusal(const struct sim_config *config);
const char *epochs_count_name(enum epochs_count count);

/* ---- What a struct sim with an `epoch` calls ---------------------------------- */

/* After its faults are drawn: makes the plan, and moves the faults to the present. */
void epoch_plan(struct sim *sim);

/* Sets node->replica, and opens or resumes it. Returns as replica_open(). */
int epoch_replica_open(struct sim_node *node, struct replica_config *given);
/* Takes the replica of a node that leaves, and closes its machines. */
void epoch_replica_rest(struct sim_node *node);
/* Is some replica absent or without a state? Then no other may lose its disk. */
bool epoch_is_fragile(const struct sim *sim);

/* Sets node->caller, and opens or resumes it. */
void epoch_client_open(struct sim_node *node, const struct shard_config *shard);
uint32_t epoch_client_run(struct sim_node *node, const struct datagram *list, uint32_t count);
uint64_t epoch_client_deadline(const struct sim_node *node);

#endif
