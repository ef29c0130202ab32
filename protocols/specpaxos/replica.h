/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of Speculative Paxos' struct machine that Fast Paxos uses, too. One core. */
#ifndef OSKR_PROTOCOLS_SPECPAXOS_REPLICA_H
#define OSKR_PROTOCOLS_SPECPAXOS_REPLICA_H

#include "protocols/specpaxos/arrival.h"

extern const struct machine specpaxos_replica;
const char *specpaxos_type_name(uint8_t type);

/* See struct machine. After init() the replica does not speculate. */
size_t specpaxos_size(const struct protocol_config *config);
void specpaxos_init(void *self, const struct protocol_config *config);
uint32_t specpaxos_message_size_max(const struct protocol_config *config);
void specpaxos_figures(const void *self, struct figures *list);

/* clang-format off */
#define SPECPAXOS_MESSAGES(ROW) \
	SEQUENCED_MESSAGES(ROW, specpaxos_on_stamp, specpaxos_on_prepare, specpaxos_on_sync) \
	ROW(VR_PREPARE_OK, "PREPARE-OK", FROM_REPLICA, 0, true, \
	    VR_ADMIT(specpaxos_on_vote(r, h, out)), IGNORED) \
	ROW(VR_DO_VIEW_CHANGE, "DO-VIEW-CHANGE", FROM_PEER, BODY_ANY, specpaxos_change_fits(r, m), \
	    VR_ADMIT_SUMMARY(vr_view_on_change(r, m, out)), vr_remember(r, m, out)) \
	ROW(BFT_CHECKPOINT, NULL, FROM_PEER, sizeof(struct arrival_checkpoint), true, \
	    vr_repair_on_checkpoint(r, m, out), IGNORED)

#define SPECPAXOS_LAST_TIMERS(ROW) \
	VR_DEFERRED_TIMERS(ROW) \
	ROW(specpaxos_sync_ns(r), specpaxos_sync_send(r, member_others(&r->me), out)) \
	VR_LAST_TIMERS(ROW)

#define SPECPAXOS_MACHINE_FIELDS \
	VR_MACHINE_FIELDS, \
	.sends_per_step = VR_SENDS_PER_STEP, \
	.keeps_per_step = SEQUENCED_KEEPS_PER_STEP, \
	.claims_per_message = dispatch_plain_claims, \
	.message_size_max = specpaxos_message_size_max, \
	.reply_head_size = sizeof(struct cft_mark), \
	.size = specpaxos_size, \
	.figures = specpaxos_figures
/* clang-format on */

#endif
