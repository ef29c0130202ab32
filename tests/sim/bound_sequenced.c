/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The committed entries of NOPaxos, Speculative Paxos and Fast Paxos. oracle.c cannot tell which
 * executions are speculative, so it compares only the final orders. One thread.
 */
#include <inttypes.h>

#include "promise.h"
#include "protocols/cft/viewstamped/replica.h"

static uint64_t
entry_hash(const struct oracle *o, const uint8_t *batch, uint32_t size)
{
	const struct batch_time *time = batch_time(batch, size);
	struct batch_cursor cursor = batch_cursor(batch, size);
	struct message request;
	uint64_t hash = time != NULL ? time->us : 1;
	while (batch_next(&cursor, &o->scope, &request))
		hash = with_seq(random_mix(hash ^ request.header->sender), request.header->seq);
	return hash;
}

void
bound_sequenced(struct oracle *o, uint16_t node, const struct message *m)
{
	(void)m;
	/* A lone replica commits before its disk has the entry: see oracle_synced(). */
	if (node >= o->sim->replicas_count || o->executes_early)
		return;
	const struct vr *r = node_machine(&o->sim->nodes[node], 0);
	/* The commit-number at the last call. A restart may have lowered it since. */
	uint64_t *checked = votes_word(&o->committed, random_mix(~(uint64_t)node));
	uint64_t seq = *checked <= r->log.committed ? *checked + 1 : r->log.first;
	*checked = r->log.committed;
	for (; seq <= r->log.committed; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		if (batch != NULL &&
		    !votes_add(&o->committed, random_mix(seq), entry_hash(o, batch, size)))
			sim_fail(o->sim,
			    "agreement: replica %u commits another batch at position %" PRIu64,
			    node, seq);
	}
}
