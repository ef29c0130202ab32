/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What a replica does with the probes of cft/vitals.h: whether a primary is worth waiting for, and
 * when it gives up its view. One core.
 */
#ifndef OSKR_PROTOCOLS_VR_PROBE_H
#define OSKR_PROTOCOLS_VR_PROBE_H

#include "protocols/cft/vitals.h"

struct vr;

/* Further kinds, and what their `value` is. */
enum probe_kind {
	PROBE_KEPT = VITALS_KINDS_END, /* a checkpoint that is being fetched, and still kept here */
	PROBE_RENEW,		       /* a new life that the sender proposes: see recover.c */
	PROBE_RENEWED, /* the asker's life as known here; clock.nonce is the sender's own */
};

void vr_probe_on_message(struct vr *r, const struct event *event, struct outbox *out);
/* Answers a sequencer's probe. `relayed`: 0 for the own clock, or 1 + the replica that has it. */
void vr_probe_tell_clock(const struct vr *r, replica_set sequencer, uint64_t relayed,
    const struct clocks_answer *answer, struct outbox *out);
/* Another replica has asked for a view, or to recover: it is not being served. */
void vr_probe_on_complaint(struct vr *r);
void vr_probe_tick(struct vr *r, struct outbox *out);
/* Until when this view's primary and sequencer count as alive. Only while `backoff` is not 0. */
uint64_t vr_probe_alive_ns(const struct vr *r);
/* How long the view may go without progress, if they stay alive. */
uint64_t vr_probe_timeout_ns(const struct vr *r);
/* Counts the views in which the sequencer falls silent: its TICKs may queue behind requests. */
void vr_probe_sequencer_judge(struct vr *r);
/* Repeats would pile up behind the disk, or until a link's next burst, and crowd out the rest. */
bool vr_repeats_pile_up(const struct vr *r);

#endif
