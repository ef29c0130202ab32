/* SPDX-License-Identifier: Apache-2.0 */
/* How records of VR's journal look: see remember.c. One core. */
#ifndef OSKR_PROTOCOLS_VR_REMEMBER_H
#define OSKR_PROTOCOLS_VR_REMEMBER_H

#include "protocols/common/log_journal.h"
#include "protocols/cft/viewstamped/replica.h"

/* A SYNC: see remember_numbered.c. */
void vr_remember_on_session(struct vr *r, const struct message *m, const struct log_mark *mark);

/* The same where requests arrive, and after an entry at the log's end: see remember_arrival.c. */
void vr_remember_on_order(struct vr *r, const struct message *m, const struct log_mark *mark);
void vr_remember_on_arrived(struct vr *r);

/* For struct log_mark. */
static inline uint64_t
vr_remember_first(const struct vr *r)
{
	return r->take.active ? r->take.first : UINT64_MAX;
}

#endif
