/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Probes: what replicas measure of each other outside the order. They tell whose clock is wrong,
 * whether a primary is worth waiting for, and whether its disk is the slow one. A probe binds
 * nobody, belongs to no view and waits for no disk. Owned by struct vr.
 */
#ifndef OSKR_PROTOCOLS_VR_PROBE_H
#define OSKR_PROTOCOLS_VR_PROBE_H

#include "protocols/cft/clocks.h"

struct vr;

enum probe_kind {
	PROBE_ASK,
	PROBE_ANSWER,
	PROBE_DISK,    /* to oneself: comes back when the journal is durable */
	PROBE_KEPT,    /* answers a FETCH for a state: the sender still keeps that checkpoint */
	PROBE_RENEW,   /* proposes a new life of the sender: see recover.c */
	PROBE_RENEWED, /* answers it once it is on disk; clock.nonce: the sender's life */
};

/* The body of a PROBE. */
struct probe {
	struct clocks_answer clock;
	uint64_t disk_ns; /* ANSWER: the sender's mean disk latency */
	uint64_t value;	  /* KEPT: the checkpoint; RENEW, RENEWED: the life */
	uint32_t kind;
	uint16_t timed; /* ASK: clients use the agreed time */
	uint16_t fit;	/* ANSWER: the sender could lead */
};
static_assert(sizeof(struct probe) == 48, "no padding");

struct probes {
	bool timed;	       /* clients use the agreed time, so `clocks` is kept up to date */
	uint32_t resignations; /* views given up for a slow disk; each doubles the next wait */
	uint64_t disk_ns;      /* running mean of the own disk's latency */
	uint64_t disk_last;    /* the op-number at the last disk probe */
	uint64_t disk_due_ns;  /* when the next disk probe may be sent */
	uint32_t disk_pending; /* disk probes since one came back; each doubles the pause */
	uint64_t slow_ns;      /* since when the own disk is the slow one; 0: it is not */
	uint64_t sequencer_ns; /* when this view's sequencer last showed that it hears others */
	struct clocks clocks;
};

void vr_probe_send(const struct vr *r, uint64_t to, struct probe probe, struct outbox *out);
/* Probes all other replicas. */
void vr_probe_ask(struct vr *r, struct outbox *out);
void vr_probe_on_message(struct vr *r, const struct event *event, struct outbox *out);
/* Answers the probe in a sequencer's stamp, if there is one. */
void vr_probe_on_stamp(struct vr *r, const struct event *event, struct outbox *out);
void vr_probe_tick(struct vr *r, struct outbox *out);
/* Until when this view's primary and sequencer count as alive. Only while `backoff` is not 0. */
uint64_t vr_probe_alive_ns(const struct vr *r);

#endif
