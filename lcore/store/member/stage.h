/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A stage is all that a process of `oskr start` has for one epoch: the options and keys of its
 * nodes, their buffers, and its journal. It is set up ahead, so that opening the nodes takes little
 * time.
 *
 * One thread at a time makes and frees stages: the main one at the start, then the steward. The
 * main thread opens the nodes of a stage that it holds.
 */
#ifndef OSKR_LCORE_STAGE_H
#define OSKR_LCORE_STAGE_H

#include "crypto/signer.h"
#include "engine/store/epoch/configuration.h"
#include "lcore/node/sequencer_host.h"
#include "lcore/report/status.h"
#include "lcore/run/process.h"

/* What this host adds to every configuration. */
struct stage_host {
	struct option_list own;
	const char *data; /* NULL: a front end alone */
	struct launch_lcores lcores;
	char folder[DATA_PATH_SIZE]; /* of the replica */
	struct journal_owner owner;  /* of its snapshots */
	uint64_t incarnation;	     /* of `data` */
};

/* Who the process is in a configuration. A front end alone has a seat and its key, and no more. */
struct stage_role {
	uint32_t index;
	uint32_t seat;
	const struct key_pair *replica;
	const struct key_pair *front;
	const struct key_pair *sequencer;
};

struct stage_node {
	bool present;
	struct program_state program; /* as oskr-replica or oskr-client would have it */
	struct process_keys keys;
	struct stock stock;
	struct process_epoch epoch;
	struct process process;
	bool opened;
};

struct stage {
	struct stage *older;
	_Atomic uint32_t holders_count; /* it is freed once there are none */
	struct configuration configuration;
	struct configuration_options shared;
	struct stage_node replica; /* its program is resolved also where it is not present */
	struct stage_node front;
	struct sequencer_host sequencers; /* the one with the replica's index, if there is one */
	struct key_pair sequencer_key;
	struct plan plan;     /* the replica's */
	struct notary notary; /* with which the executor verifies STOP */
	struct signer signer; /* keeps the tables of all keys alive */
	bool stocked;
	char folder[DATA_PATH_SIZE]; /* of the journal */
	struct disk *disk;	     /* on that folder; in epoch 0, the snapshots' disk serves */
	struct journal *ahead;	     /* open on `disk`, until the replica takes it; or NULL */
	bool original;		     /* stage_is_original() when the journal was created */
	json_t *terms;
	struct status_member status;
};

/* Resolves the options; needs no EAL. NULL with one line in `error` (PROGRAM_ERROR_SIZE). */
struct stage *stage_open(const struct stage_host *host, const struct configuration *configuration,
    const struct stage_role *role, char *error);

/* Erases its keys. NULL is allowed. */
void stage_close(struct stage *s);

/* Does the slow part of opening its nodes, with the buffers of `former` (or NULL) if they suffice.
 */
bool stage_stock(
    struct stage *s, const struct stage_host *host, const struct stage *former, char *error);

/* The journal's options. The caller adds the disks. */
struct archive_config stage_archive(const struct stage *s, const struct stage_host *host);

/* No other directory of this member can have voted in the stage's epoch. */
bool stage_is_original(const struct stage *s, const struct stage_host *host);

/* For an epoch above 0: makes a new journal and opens `disk`. `lost`: the replica may have voted.
 */
bool stage_journal_create(struct stage *s, const struct stage_host *host, bool lost, char *error);

/* After that, unless `lost`: opens the journal, and waits until its first space is ready. */
bool stage_journal_fill(struct stage *s, const struct stage_host *host, char *error);

/* Whether the UDP ports that it needs beyond those of `running` (or NULL) are free. */
bool stage_ports_are_free(const struct stage *s, const struct stage *running, char *error);

/* The node whose loops run: the replica, if there is one. */
static inline struct stage_node *
stage_first(struct stage *s)
{
	return s->replica.present ? &s->replica : &s->front;
}

/* NULL is allowed in both. */
static inline struct stage *
stage_hold(struct stage *s)
{
	if (s != NULL)
		atomic_fetch_add(&s->holders_count, 1);
	return s;
}

static inline void
stage_release(struct stage *s)
{
	if (s != NULL)
		atomic_fetch_sub(&s->holders_count, 1);
}

/* Closes the stages of a list that nobody holds. */
void stages_collect(struct stage **newest);

/* Those of epochs before `latest` serve no client from now on. */
void stages_end(struct stage *list, uint64_t latest);

#endif
