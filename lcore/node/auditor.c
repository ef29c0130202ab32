/* SPDX-License-Identifier: Apache-2.0 */
/* See auditor.h. */
#include "lcore/node/auditor.h"

#include <string.h>

#include "engine/node/replica.h"

enum { IDLE_NS = 200000000 };

static struct audit_sample
sample_of(uint64_t position, const uint8_t *root32)
{
	struct audit_sample sample = {.position = position};
	memcpy(&sample.digest, root32, sizeof(sample.digest));
	return sample;
}

static bool
is_whole(const struct replica *r)
{
	return !r->transfer.active && !r->executor.state.transferring &&
	       r->opening_state == OPENING_HERE && !r->archive.forgets;
}

/* Without speculation, only a different state makes a replica fetch a checkpoint that it has. */
static bool
is_refuted(const struct auditor *a, const struct replica *r)
{
	const struct state *state = &r->executor.state;
	uint8_t root32[DIGEST_SIZE];
	return !a->audit.speculative && state->transferring && state->transfer_seq != 0 &&
	       r->position >= state->transfer_seq &&
	       state_root(state, state->transfer_seq, root32) &&
	       memcmp(root32, state->target32, DIGEST_SIZE) != 0;
}

bool
auditor_burst(struct auditor *a, const struct replica *r)
{
	const struct state *state = &r->executor.state;
	uint8_t root32[DIGEST_SIZE];
	if (!is_whole(r)) {
		if (a->refuted != 0 || !is_refuted(a, r))
			return true;
		a->refuted = state->transfer_seq;
		return false;
	}
	if (state->statistics.transfers != a->transfers) {
		a->transfers = state->statistics.transfers;
		a->audit.word.fetched = state->transfer_seq;
	}
	uint64_t position = a->audit.speculative ? replica_final(r) : state->checkpoint_last;
	/* A fetched state may yet be superseded, which a restart from its snapshot forgets. */
	bool sure = position != 0 && !(a->audit.speculative && position == state->transfer_seq);
	if (position != a->checkpoint && sure && state_root(state, position, root32))
		audit_checkpoint(&a->audit, sample_of(position, root32));
	a->checkpoint = position;
	return true;
}

/* The pages that are hashed now need no hashing at the next checkpoint. */
static void
idle_look(struct auditor *a, struct replica *r, uint64_t now_ns)
{
	struct state *state = &r->executor.state;
	uint64_t activity = r->executor.statistics.batches + state->statistics.transfers +
			    state->statistics.rollbacks;
	if (activity != a->activity || !is_whole(r) || r->running) {
		a->activity = activity;
		a->idle_ns = now_ns + IDLE_NS;
	}
	if (now_ns < a->idle_ns || executor_position(&r->executor) == 0)
		return;
	a->idle_ns = UINT64_MAX;
	state_rehash(state);
	audit_idle(&a->audit, sample_of(executor_position(&r->executor), state->target32));
}

void
auditor_look(struct auditor *a, struct replica *r, uint64_t present, uint64_t now_ns)
{
	idle_look(a, r, now_ns);
	a->verdict = audit_judge(&a->audit, present);
	if (a->refuted == 0)
		return;
	a->verdict = AUDIT_OUTVOTED;
	a->audit.differs = a->refuted;
}
