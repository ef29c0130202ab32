/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where the timestamps of a restarted client node begin. A reused timestamp would be answered
 * with another operation's result, and one below a request that is still in a log would be ignored
 * once that request is executed. So the client begins a stride above everything that replicas have
 * executed, have found in their journals, or were told by its former runs. A random offset keeps
 * two runs apart even where they were told the same. Pure; any core.
 */
#ifndef OSKR_ENGINE_TIMESTAMPS_H
#define OSKR_ENGINE_TIMESTAMPS_H

#include "engine/api/message.h"

/* More operations of one slot than a replica lags behind; it leaves room for 10^9 starts. */
#define TIMESTAMPS_STRIDE (1ull << 32)
/* No correct client gets this far. */
#define TIMESTAMPS_END (UINT64_MAX - (1ull << 40))

/*
 * What a replica reports as used. A faulty leader may have forged a request in the journal, to use
 * up the client's timestamps. So that one counts only as far as the time of day can explain it
 * (until 2077), or 128 starts that executed nothing. This leaves millions of starts.
 */
static inline uint64_t
timestamps_used(uint64_t executed, uint64_t journalled)
{
	const uint64_t dated_max = 3ULL << 62;
	const uint64_t lead_max = 256 * TIMESTAMPS_STRIDE;
	if (journalled <= executed)
		return executed;
	if (journalled <= dated_max || journalled - executed <= lead_max)
		return journalled;
	return executed + lead_max > dated_max ? executed + lead_max : dated_max;
}

/* The protocol_config.timestamp_first of a client whose slots have used `used` at most. */
static inline uint64_t
timestamps_next(uint64_t used, uint64_t nonce)
{
	return (used < TIMESTAMPS_END ? used : TIMESTAMPS_END) + TIMESTAMPS_STRIDE +
	       nonce % TIMESTAMPS_STRIDE;
}

/*
 * Raises highest[slot] to the timestamp of each request in a journal record. Every protocol keeps
 * requests whole and aligned, behind a head of its own, so they are recognised by their headers.
 * Operations are skipped: a stored value cannot pass for a request.
 */
static inline void
timestamps_scan(uint64_t *highest, uint32_t slots_count, const struct message *record)
{
	for (uint32_t at = 0; at + sizeof(struct message_header) <= record->body_size;) {
		const struct message_header *h = (const void *)(record->body + at);
		bool request = h->type == MESSAGE_REQUEST &&
			       h->cluster == record->header->cluster &&
			       h->protocol == record->header->protocol && h->sender < slots_count &&
			       h->size >= sizeof(*h) && h->size <= record->body_size - at;
		if (request && h->seq > highest[h->sender] && h->seq < TIMESTAMPS_END)
			highest[h->sender] = h->seq;
		at += request ? (h->size + 7) & ~7u : MESSAGE_ALIGNMENT;
	}
}

#endif
