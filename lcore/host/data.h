/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --data DIR: where a cluster in one process, or a replica that is a process of its own,
 * keeps what outlasts it.
 *
 *     DIR/cluster          what all of it depends on, a line each: mode, sizes, ...
 *     DIR/node-<i>.pem     the key of each node; of a cluster in one process
 *     DIR/replica-<i>/     its journal and snapshots: docs/internals/data-directory.md
 *
 * One process uses it: the folder is locked as long as that lives. What was written
 * with other options is refused, with a line that names the first that differs. Start only,
 * main lcore.
 */
#ifndef OSKR_LCORE_DATA_H
#define OSKR_LCORE_DATA_H

#include <stdint.h>

#include "crypto/keys.h"
#include "engine/node/plan.h"
#include "lcore/host/data_manifest.h"

/* Of a replica that is a process of its own: what else its data depend on. */
struct data_member {
	uint32_t cluster; /* its number in this life: process_keys.h */
	uint32_t life;
	uint16_t replica;
};

struct data {
	const char *folder;
	int file;	 /* the folder, locked */
	bool made;	 /* there is nothing in it yet that counts: all of it is made now */
	bool has_epochs; /* set by a member, after data_open() */
	struct manifest manifest;     /* as found, with a new id if `made` */
	struct data_member member;    /* life 0: all of the cluster is in this process */
	char why[ARCHIVE_ERROR_SIZE]; /* archive_config.error of each replica */
};

/*
 * Before options_resolve(): sizes that were not given are those that --data records, if any. A
 * store's larger --app-memory becomes grown_memory_mib.
 */
void data_defaults(struct options *options);

/*
 * Takes the folder, and makes it where its parent exists. False with one line in `error`. A
 * process of its own sets `member` then.
 */
bool data_open(struct data *d, const char *folder, char *error);
void data_close(struct data *d);

/* Can a new folder be made for this plan? data_fits() asks this too. */
bool data_journal_suffices(const struct plan *plan, char *error);

/* Gives the application the folder's initial state, if it has one. data_fits() does this too. */
bool data_app_fits(const struct data *d, const struct plan *plan, char *error);

/* Were the data written with what this run is planned with? */
bool data_fits(struct data *d, const struct options *options, const struct plan *plan, char *error);

/*
 * Every replica has opened its data, and nothing can refuse the start any more: writes the manifest
 * of a new folder, or upgrades an old one. From now on the folder counts.
 */
bool data_ready(
    struct data *d, const struct options *options, const struct plan *plan, char *error);

/*
 * For a replica without a snapshot, whose peers' store began smaller: records their first size, and
 * this start's as the limit. It takes effect at the next start.
 */
bool data_adopt(struct data *d, const struct options *options, const struct plan *plan,
    uint32_t first_mib, char *error);

/* After data_ready(), for each replica: archive_prepare(). */
bool data_prepare(const struct data *d, uint16_t replica, struct archive *archive, char *error);

/* The key of each node: those of the run before, or new ones. */
bool data_keys(struct data *d, struct key_pair *pairs, uint32_t count, char *error);

/*
 * Opens the disk of a replica, and fills `archive`, the plan's, with whose it is. NULL: one
 * line in `error`.
 */
struct disk *data_disk(struct data *d, const struct plan *plan, uint16_t replica,
    struct archive_config *archive, char *error);

#endif
