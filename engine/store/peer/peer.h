/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the peer service (service.h), its source of blocks (lender.h) and the mirror (mirror.h)
 * have in common. docs/internals/peer-service.md describes the protocol.
 */
#ifndef OSKR_ENGINE_PEER_H
#define OSKR_ENGINE_PEER_H

#include <stdint.h>

#include "crypto/crypto.h"

enum {
	PEER_PORT_OFFSET = 100, /* the service's TCP port is the member's port plus this */
	PEER_HOST_SIZE = 256,
	PEER_ERROR_SIZE = 512,
	PEER_STATEMENT_SIZE_MAX = 128 * 1024,
	PEER_KEYS_MAX = 1024, /* that may read the state */
	PEER_FETCH_MAX = 64,  /* blocks in one request */
};

struct peer_address {
	char host[PEER_HOST_SIZE]; /* a name, or an IPv4 or IPv6 address without brackets */
	uint16_t port;		   /* of the service itself */
};

/* The executor's options that shape the state: enough to open a copy of it. */
struct peer_layout {
	char app[24];
	uint64_t memory_size;
	uint64_t hash_seed;
	uint64_t ring_size;
	uint32_t slots_count;
	uint32_t client_slots;
	uint32_t reply_size;
	uint32_t result_size_max;
	uint32_t cell_size;
	uint32_t reserved;
};

/* What a replica vouches for. */
struct peer_checkpoint {
	uint64_t position;
	uint8_t root32[DIGEST_SIZE];
	struct peer_layout layout;
};
static_assert(sizeof(struct peer_checkpoint) == 112, "no padding");

/* In place of a slot: the timestamp is an agreed time that the checkpoint must have reached. */
#define PEER_SLOT_TIME UINT64_MAX

/* An ordered operation that a checkpoint must include. A timestamp of 0 asks for nothing. */
struct peer_barrier {
	uint64_t timestamp;
	uint64_t slot;
};

#endif
