/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The directory of front ends, from which they answer SENTINEL and CLIENT LIST about each other.
 * An entry is a struct directory_entry, a host name, and the lines of its named connections.
 *
 * COMMAND_DIRECTORY takes the sender's new entry or nothing, and a second argument that is not
 * empty if it wants the lines. It answers a bulk string of all entries. A new entry removes those
 * of earlier epochs, so removed members disappear. Little-endian. Pure; any core.
 */
#ifndef OSKR_ENGINE_DIRECTORY_H
#define OSKR_ENGINE_DIRECTORY_H

#include "engine/store/command.h"

enum {
	DIRECTORY_HOST_SIZE_MAX = 255,
	DIRECTORY_LINES_SIZE_MAX = 128 << 10,
	DIRECTORY_SIZE_MAX = 448 << 10, /* of the answer; lines that do not fit are left out */
	DIRECTORY_LEASE_MS = 30000,	/* of the lines */
	DIRECTORY_NO_REPLICA = UINT16_MAX,
};

struct directory_entry {
	uint64_t epoch;
	uint64_t renewed_ms; /* set by the store */
	uint64_t run_id;
	uint16_t slot;	  /* its first client slot, which identifies it */
	uint16_t replica; /* of its member */
	uint16_t port;
	uint16_t host_size;
	uint64_t lines_size;
};

struct directory_item {
	struct directory_entry entry;
	const uint8_t *host;
	const uint8_t *lines;
};

/* Takes the next entry off `rest`, which is input. False: none is left. */
static inline bool
directory_next(struct command_argument *rest, struct directory_item *item)
{
	struct directory_entry *e = &item->entry;
	if (rest->size < sizeof(*e))
		return false;
	memcpy(e, rest->bytes, sizeof(*e));
	uint64_t size = sizeof(*e) + e->host_size + e->lines_size;
	if (e->host_size > DIRECTORY_HOST_SIZE_MAX || e->lines_size > DIRECTORY_LINES_SIZE_MAX ||
	    size > rest->size)
		return false;
	item->host = rest->bytes + sizeof(*e);
	item->lines = item->host + e->host_size;
	rest->bytes += size;
	rest->size -= (uint32_t)size;
	return true;
}

#endif
