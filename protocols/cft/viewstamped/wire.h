/* SPDX-License-Identifier: Apache-2.0 */
/* The message types of VR, which NOPaxos, Speculative Paxos and Fast Paxos share. */
#ifndef OSKR_PROTOCOLS_VIEWSTAMPED_WIRE_H
#define OSKR_PROTOCOLS_VIEWSTAMPED_WIRE_H

#include "protocols/common/wire.h"

enum vr_type {
	VR_PREPARE = BFT_TYPES_END, /* struct prepare_head, then the batch */
	VR_PREPARE_OK,		    /* words: see replica.h; seq: the op-number */
	VR_COMMIT,		    /* seq: the commit-number */
	VR_START_VIEW_CHANGE,
	VR_DO_VIEW_CHANGE, /* struct summary; seq: the op-number */
	VR_START_VIEW,	   /* likewise */
	VR_FETCH,	   /* seq: the first entry that is wanted */
	VR_RECOVERY,	   /* struct summary, of which only the lives count */
	VR_RECOVERY_RESPONSE,
	VR_SYNC,  /* with a sequencer: as START-VIEW, within a view */
	VR_PROBE, /* struct vitals_probe */
	VR_TYPES_END,
};

#endif
