/* SPDX-License-Identifier: Apache-2.0 */
/* See auditor.h. */
#include "lcore/node/auditor.h"

#include <stdio.h>
#include <string.h>

#include "lcore/node/node.h"

enum { IDLE_NS = 200000000 };

void
auditor_open(struct auditor *a, struct node *node, const struct protocol *protocol,
    const struct audit_record *record)
{
	const struct options *o = node->options;
	*a = (struct auditor){
	    .audit = {.replicas_count = o->replicas,
		.quorum = health_quorum(o),
		.liars = options_mode_honest(o->mode) ? 0 : o->faults,
		.speculative = (protocol->flags & PROTOCOL_SPECULATIVE) || o->tentative,
		.record = *record,
		.word = {.fetched = record->fetched, .disputed = record->disputed}},
	    .mutes = record->disputed != 0,
	};
	node->auditor = a;
}

/* A replica may be opened anew within a process. */
static void
replica_follow(struct auditor *a, const struct replica *r)
{
	if (r->archive.journal == NULL || r->archive.lost)
		a->audit.record = (struct audit_record){0};
	if (a->replica != NULL) {
		memset(a->audit.peers, 0, sizeof(a->audit.peers));
		a->audit.word = (struct audit_word){0};
		a->audit.samples_count = a->checkpoint = a->transfers = a->idle_ns = 0;
	}
	a->replica = r;
}

/* The control may have killed the replica meanwhile. */
static void
hold_set(struct node *node, bool holds)
{
	uint32_t life = holds ? NODE_RUNS : NODE_HELD;
	if (holds || node->auditor->holds)
		(void)atomic_compare_exchange_strong(
		    &node->life, &life, holds ? NODE_HELD : NODE_RUNS);
	node->auditor->holds = holds;
}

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

static bool
must_hold(const struct auditor *a, const struct replica *r)
{
	return a->verdict == AUDIT_OUTVOTED || a->refuted != 0 ||
	       (r->transfer.active && !audit_may_fetch(&a->audit));
}

static void
checkpoint_look(struct auditor *a, const struct replica *r)
{
	const struct state *state = &r->executor.state;
	uint8_t root32[DIGEST_SIZE];
	if (r->transfer.counters.done != a->transfers) {
		a->transfers = r->transfer.counters.done;
		a->audit.record.fetched = state->transfer_seq;
	}
	uint64_t position = a->audit.speculative ? replica_final(r) : state->checkpoint_last;
	/* A fetched state may yet be superseded, which a restart from its snapshot forgets. */
	bool revocable = a->audit.speculative && a->audit.liars > 0;
	bool sure = position != 0 && !(revocable && position == state->transfer_seq);
	if (position != a->checkpoint && sure && state_root(state, position, root32))
		audit_checkpoint(&a->audit, sample_of(position, root32));
	a->checkpoint = position;
}

/* The burst may bring the first pages of a transfer that would overwrite the evidence. */
bool
auditor_burst(struct node *node)
{
	struct auditor *a = (node->of != NULL ? node->of : node)->auditor;
	const struct replica *r = node->replica;
	endpoint_clients_mute(
	    node->endpoint, atomic_load_explicit(&a->mutes, memory_order_relaxed));
	if (node->of != NULL)
		return true;
	if (r != a->replica)
		replica_follow(a, r);
	if (r->diverged != 0)
		a->refuted = r->diverged;
	else if (is_whole(r))
		checkpoint_look(a, r);
	else if (is_refuted(a, r))
		a->refuted = r->executor.state.transfer_seq;
	if (must_hold(a, r))
		hold_set(node, true);
	return node_life(node) == NODE_RUNS;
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

static void
verdict_set(struct node *node, enum audit_verdict verdict)
{
	struct auditor *a = node->auditor;
	char text[ENROLMENT_TEXT_SIZE];
	a->verdict = verdict;
	node->health.look_ns = node->wake_ns = 0;
	if (verdict != AUDIT_OUTVOTED)
		return;
	(void)snprintf(text, sizeof(text),
	    "has diverged: its state differs from its peers' at position %lu",
	    a->refuted != 0 ? a->refuted : a->audit.record.disputed);
	notes_say(&node->notes, text);
}

/* The operator needs the sides to end a dispute that lasts. */
static void
sides_say(struct node *node)
{
	struct auditor *a = node->auditor;
	if (node->health.logged != HEALTH_DISPUTED) {
		a->named = 0;
		return;
	}
	for (uint32_t i = 0; i < a->audit.replicas_count; i++) {
		if (a->audit.peers[i].differs == 0 || set_has(a->named, i))
			continue;
		a->named |= replica_bit(i);
		notes_write(
		    &node->notes, &(struct note){.text = "differs from replica %lu at position %lu",
				      .values = {i, a->audit.peers[i].differs}});
	}
}

bool
auditor_look(struct node *node, replica_set present, struct audit_record *record, uint64_t now_ns)
{
	struct auditor *a = node->auditor;
	if (a->replica != node->replica || a->verdict == AUDIT_OUTVOTED)
		return false;
	if (is_whole(node->replica))
		checkpoint_look(a, node->replica);
	idle_look(a, node->replica, now_ns);
	enum audit_verdict verdict =
	    a->refuted != 0 ? AUDIT_OUTVOTED : audit_judge(&a->audit, present);
	bool changed = verdict != a->verdict || record->disputed != a->audit.record.disputed ||
		       record->fetched != a->audit.record.fetched;
	if (verdict != a->verdict)
		verdict_set(node, verdict);
	atomic_store(&a->mutes, verdict == AUDIT_DISPUTED || verdict == AUDIT_OUTVOTED);
	hold_set(node, must_hold(a, node->replica));
	sides_say(node);
	*record = a->audit.record;
	return changed;
}
