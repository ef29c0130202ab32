/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Q of one sequence number: "the requests that have pre-prepared" (TOCS'02, section 3.2.4), per
 * digest the highest view, in bounded space. Part of a slot; one core.
 *
 * A batch that a correct replica has prepared must stay in the Q of the f + 1 correct replicas that
 * voted for it, until f + 1 correct ones have pre-prepared another batch in a later view: decide.c
 * needs one or the other. So a vote pins its entry. Another vote takes the pin only after q
 * replicas have pre-prepared the new batch (order.c).
 *
 * An entry is dropped only if two others are at least as late. Any batch differs from one of these
 * two: so once Q shows that its replica has gone on from a batch, it always will.
 */
#ifndef OSKR_PROTOCOLS_PBFT_QSET_H
#define OSKR_PROTOCOLS_PBFT_QSET_H

#include <stdint.h>

enum {
	QSET_PINS_MAX = 2,
	QSET_MAX = QSET_PINS_MAX + 2,
};

/* A digest and the view it was seen in: an entry of P or Q. */
struct seen {
	uint64_t view;
	uint8_t digest32[32];
};

struct qset {
	uint8_t count;
	uint8_t pins_count;
	bool pinned[QSET_MAX];
	struct seen entries[QSET_MAX];
};

/* Can a vote for this batch do without another's pin, and leave `reserved` pins free? */
bool qset_has_room(const struct qset *q, const uint8_t *digest32, uint32_t reserved);
/* Adds a batch that the replica votes for. Without room the oldest vote loses its pin. */
void qset_pin(struct qset *q, uint64_t view, const uint8_t *digest32);
/* Adds a batch that it does not vote for. Pinned entries stay. */
void qset_add(struct qset *q, uint64_t view, const uint8_t *digest32);

#endif
