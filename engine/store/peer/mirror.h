/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A mirror copies a checkpoint from the peer services of several replicas into a state. It fetches
 * only the blocks that differ, and verifies each against the root. A source that lies is never
 * asked again; one that is slow, silent or down holds nobody up, and is called again later.
 *
 * One thread owns the mirror and, during a fetch, the state. It opens no listening socket.
 */
#ifndef OSKR_ENGINE_PEER_MIRROR_H
#define OSKR_ENGINE_PEER_MIRROR_H

#include "engine/state/state.h"
#include "engine/store/peer/peer.h"

enum { MIRROR_SOURCES_MAX = 128 };

struct mirror;

struct mirror_source {
	struct peer_address address;
	uint8_t key33[CRYPTO_PUBLIC_SIZE]; /* the replica's */
};

/* All of it is copied. */
struct mirror_config {
	const uint8_t *secret; /* of a key that the sources admit */
	const struct mirror_source *sources;
	uint32_t sources_count;
	uint32_t vouchers; /* sources that must agree in a search: f + 1 if Byzantine, else 1 */
};

enum mirror_phase {
	MIRROR_IDLE,
	MIRROR_SEARCHING,
	MIRROR_FOUND, /* the sources hold mirror_status.checkpoint for a fetch that follows soon */
	MIRROR_FETCHING,
	MIRROR_DONE, /* state_transfer_end() has been called */
};

struct mirror_status {
	enum mirror_phase phase;
	struct peer_checkpoint checkpoint; /* of the last search */
	uint64_t fetched;		   /* blocks, in the last fetch */
	uint64_t missing;		   /* blocks known to be wanted still */
	uint32_t connected;		   /* sources with a session */
	uint32_t gone;			   /* sources that last said they lack the root */
	uint32_t liars;
};

/* NULL with one line in `error`. */
struct mirror *mirror_open(const struct mirror_config *config, char error[PEER_ERROR_SIZE]);

/* Ends the holds. An unfinished fetch leaves the state in transfer. NULL is fine. */
void mirror_close(struct mirror *m);

/* Begins to look for a recent final checkpoint that includes `barrier`. NULL: any stable one. */
void mirror_search(struct mirror *m, const struct peer_barrier *barrier);

/*
 * Begins to turn `state` into the checkpoint with this root, which the caller trusts, and which it
 * will keep as `position`. Replaces a search or a fetch; what was fetched stays. The state has the
 * sources' layout, and nothing else uses it until MIRROR_DONE.
 */
void mirror_fetch(struct mirror *m, struct state *state, uint64_t position, const uint8_t *root32);

/* Does what is due, after waiting up to timeout_ms for it. Giving up is the caller's decision. */
const struct mirror_status *mirror_step(struct mirror *m, int timeout_ms);

/* Why source `index` is of no use at present, as a phrase; NULL if it is. */
const char *mirror_trouble(const struct mirror *m, uint32_t index);

#endif
