/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds, from headers alone, the gap that release 0.2.0 could leave between a snapshot and a
 * journal of the VR family. For tools that run no replica; a start uses machine.has_gap. One core.
 */
#ifndef OSKR_PROTOCOLS_VR_EXTENT_H
#define OSKR_PROTOCOLS_VR_EXTENT_H

#include "protocols/vr/vr.h"

/* Zero at first. The op-numbers are those of instance 0. */
struct vr_extent {
	uint32_t instances_count;
	uint64_t records;
	uint64_t committed_first; /* according to the first record */
	uint64_t committed_last;  /* according to the last one */
	uint64_t base;		  /* likewise: the entries below it came by state transfer */
	uint64_t lowest;	  /* entry on record; 0: none */
};

/* Takes the journal's next message. Those of other protocols are ignored. */
void vr_extent_add(
    struct vr_extent *e, const struct machine *writer, const struct message_header *header);

/* Are committed entries missing after a snapshot at this position? */
bool vr_extent_has_gap(const struct vr_extent *e, uint64_t position);

#endif
