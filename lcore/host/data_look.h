/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads the folder of one replica's data for oskr-data, with the code of a start, and changes
 * nothing. No DPDK.
 */
#ifndef OSKR_LCORE_DATA_LOOK_H
#define OSKR_LCORE_DATA_LOOK_H

#include "engine/disk/disk.h"
#include "lcore/host/data_manifest.h"

enum data_act {
	DATA_VERIFY,  /* a line for each journal */
	DATA_LIST,    /* a line for each record */
	DATA_EXPLAIN, /* what a start finds, in words */
	DATA_ACTS_COUNT,
};

enum data_state {
	DATA_WHOLE,
	DATA_DAMAGED,	 /* the replica has lost its memory */
	DATA_REFUSED,	 /* it does not start even so */
	DATA_UNREADABLE, /* no replica's data, or of a later release; a line on stderr says it */
};

struct data_subject {
	const struct disk *disk;
	const struct disk *journal_disk; /* of a later epoch than 0; else NULL */
	const char *name;		 /* each line begins with it */
	const struct manifest *manifest; /* format 0: unknown, so any owner is right */
	uint16_t replica;		 /* whose data it must be */
};

/* The epoch of the last snapshot; 0 if there is none. */
uint64_t data_look_epoch(const struct disk *disk);

/* Prints to stdout. */
enum data_state data_look(const struct data_subject *subject, enum data_act act);

#endif
