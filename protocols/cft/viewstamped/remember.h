/* SPDX-License-Identifier: Apache-2.0 */
/* How records of VR's journal look: see remember.c. One core. */
#ifndef OSKR_PROTOCOLS_VR_REMEMBER_H
#define OSKR_PROTOCOLS_VR_REMEMBER_H

#include "protocols/cft/viewstamped/replica.h"
#include "protocols/common/log_journal.h"

/* For struct log_mark. A recovery that starts over keeps the staged entries that it committed. */
static inline uint64_t
vr_remember_first(const struct vr *r)
{
	return r->take.active || r->lost ? r->take.first : UINT64_MAX;
}

#endif
