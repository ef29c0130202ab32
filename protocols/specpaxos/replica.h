/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of Speculative Paxos' struct machine that Fast Paxos uses, too. One core. */
#ifndef OSKR_PROTOCOLS_SPECPAXOS_REPLICA_H
#define OSKR_PROTOCOLS_SPECPAXOS_REPLICA_H

#include "protocols/specpaxos/arrival.h"

extern const struct machine specpaxos_replica;
const char *specpaxos_type_name(uint8_t type);

extern const struct vr_hooks specpaxos_hooks;

/* See vr_layout(). The extension begins with struct specpaxos, and does not speculate yet. */
struct arena specpaxos_layout(
    struct vr *r, const struct protocol_config *config, size_t extension_size);
/* See struct machine. */
uint32_t specpaxos_message_size_max(const struct protocol_config *config);
void specpaxos_figures(const void *self, struct figures *list);

/* clang-format off */
#define SPECPAXOS_MESSAGES(ROW) \
	ROW(VR_DO_VIEW_CHANGE, "DO-VIEW-CHANGE", FROM_PEER, BODY_ANY, specpaxos_change_fits(r, m), \
	    VR_ADMIT_SUMMARY(vr_view_on_change(r, m, out)), vr_remember(r, m, out)) \
	ROW(BFT_CHECKPOINT, NULL, FROM_PEER, sizeof(struct arrival_checkpoint), true, \
	    vr_repair_on_checkpoint(r, m, out), IGNORED)

#define SPECPAXOS_MACHINE_FIELDS \
	VR_MACHINE_FIELDS, \
	.sends_per_step = VR_SENDS_PER_STEP, \
	.keeps_per_step = SEQUENCED_KEEPS_PER_STEP, \
	.claims_per_message = dispatch_plain_claims, \
	.reply_head_size = sizeof(struct cft_mark)
/* clang-format on */

#endif
