/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The half of the peer service that touches the state: it holds checkpoints for mirrors and copies
 * their blocks out. The thread that owns the state polls it, without locks or system calls.
 *
 * It keeps no pointer to the state between polls, so the owner may pass another executor at any
 * time. Checkpoints are found by their roots: any that the state keeps can be fetched.
 */
#ifndef OSKR_ENGINE_PEER_LENDER_H
#define OSKR_ENGINE_PEER_LENDER_H

#include "engine/state/executor.h"
#include "engine/store/peer/peer.h"

struct peer_lender;

struct peer_view {
	struct executor *executor; /* with history; NULL: there is no state at present */
	const struct executor_options *options; /* that it was opened with */
	uint64_t final;	 /* checkpoints up to this position are irrevocable */
	uint64_t stable; /* if above `final`: agreed, but a later view may bypass it */
};

/* Whether a poll may have anything to do; cheap. The service calls `wake` for new requests. */
bool peer_lender_due(const struct peer_lender *l);

/* Copies 16 blocks at most. Returns 0 if nothing is left to do until the state changes. */
uint32_t peer_lender_poll(struct peer_lender *l, const struct peer_view *view);

#endif
