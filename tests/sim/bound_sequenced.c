/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The committed entries of NOPaxos, Speculative Paxos and Fast Paxos. oracle.c cannot tell which
 * executions are speculative, so it compares only the final orders. One thread.
 */
#include <inttypes.h>

#include "promise.h"
#include "protocols/cft/reply.h"
#include "protocols/specpaxos/arrival.h"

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
bound_fetch(struct oracle *o, uint16_t node, const struct message_header *h)
{
	const struct word_note *note = (const void *)h->digest;
	uint64_t *said = &o->replicas[node].said_view[h->instance];
	if (h->type == VR_FETCH && note->last != 0 && note->ask == 0 &&
	    node == bft_primary(&o->sim->plan.protocol, h->instance, h->view))
		*said = max_u64(*said, h->view);
}

void
bound_sequenced(struct oracle *o, uint16_t node, const struct message *m)
{
	bound_fetch(o, node, m->header);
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

/* A majority names the same view and slot, or one reply is final. */
void
sealed_numbered(struct sim_node *node, const struct send *send)
{
	const struct message_header *h = send->header;
	uint16_t n = node->sim->replicas_count;
	struct cft_mark mark;
	if (h->type != MESSAGE_REPLY)
		return;
	bool has_body = h->size > sizeof(*h) + proof_size(h->proof, n);
	memcpy(&mark, has_body ? (const uint8_t *)(h + 1) : h->digest, sizeof(mark));
	answer_support(node, send,
	    (struct support){with_seq(h->view, mark.slot), mark.slot != 0 ? n / 2U + 1 : 1});
}

/* A later view may fill an uncommitted no-op, so no result may rest on one. */
void
state_numbered(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct vr *r = node_machine(node, instance);
	state_sequenced(node, instance, opened);
	uint32_t size = 0;
	if (!node->sim->config->search || opened || !r->active || !vr_leads(r) || r->apply.moving ||
	    r->stranded)
		return;
	for (uint64_t seq = r->log.committed + 1; seq < r->apply.executed; seq++) {
		if (log_read(&r->log, seq, &size) != NULL && size == 0)
			sim_fail(node->sim,
			    "quorums: replica %u executes past the uncommitted no-op %" PRIu64,
			    node->index, seq);
	}
}

/* ---- A follower's promises outlast a power cut ------------------------------------ */

uint64_t
promised_raise(struct sim_node *node, uint32_t what, uint64_t view, uint64_t seq)
{
	uint64_t key = with_seq(about(0, what, node->index, view), node->amnesias);
	uint64_t *last = votes_word(&node->sim->oracle.votes, key);
	*last = max_u64(*last, seq);
	return *last;
}

void
bound_speculative(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	bound_sequenced(o, node, m);
	const struct word_note *note = (const void *)h->digest;
	/* One without the end of a log only tells its own sender that the disk is done. */
	if (o->sim->config->search && h->type == VR_PREPARE_OK && note->last != 0)
		promised_raise(&o->sim->nodes[node], ABOUT_PREPARED, h->view, h->seq);
}

/* A slow leader of last resort that has failed seems to write: see nopaxos.md. */
static void
last_resort_allow(struct sim_node *node, const struct vr *r)
{
	const struct vitals_peer *leader = &r->vitals.peers[vr_primary(r)];
	uint64_t timeout_ns = r->me.config.view_timeout_ns;
	if (!r->failed_leading || r->backoff.doublings != BACKOFF_DOUBLINGS_MAX ||
	    set_has(node->sim->core, vr_primary(r)))
		return;
	uint64_t silent_ns = r->me.now_ns - leader->fit_ns;
	if (vitals_alive_ns(&r->vitals, leader->fit_ns) < r->me.now_ns &&
	    leader->disk_ns > timeout_ns / 2 &&
	    silent_ns < LENIENCY_TIMEOUTS * min_u64(leader->disk_ns, timeout_ns))
		state_lenient_wait(node);
	/* The documented rule, restated, so that a replica that waits in other cases fails. */
	bool lacks_sequencer = r->sessionless || r->me.now_ns - r->ordered_ns > 64 * timeout_ns;
	/* One whose disk hangs answers until its journal is full, and then has two more writes. */
	uint64_t busy_ns = leader->answered_ns + min_u64(2 * leader->disk_ns, 64 * timeout_ns);
	bool answers =
	    max_u64(vitals_alive_ns(&r->vitals, leader->answered_ns), busy_ns) > r->me.now_ns;
	uint64_t view = answers ? 16 * min_u64(leader->disk_ns, 15 * timeout_ns) / timeout_ns : 0;
	if (lacks_sequencer && leader->disk_ns > timeout_ns)
		state_awaited_for(node, replica_bit(vr_primary(r)), max_u64(view, 64));
}

void
state_sequenced(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct vr *r = node_machine(node, instance);
	if (!opened && r->active && leniency_applies(&r->leniency) &&
	    r->me.now_ns - sequenced_sequencer_ns(r) > 2 * r->me.config.view_timeout_ns)
		state_lenient_wait(node);
	state_passing_over(node, instance);
	if (!opened)
		last_resort_allow(node, r);
}

void
state_speculative(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct vr *r = node_machine(node, instance);
	state_sequenced(node, instance, opened);
	if (!node->sim->config->search || !opened || !r->active || vr_leads(r) ||
	    node->damaged_ever)
		return;
	if (r->exact < specpaxos_agreed(r))
		sim_fail(node->sim, "restart: replica %u would fetch slots below its state",
		    node->index);
	if (specpaxos_agreed(r) < promised_raise(node, ABOUT_PREPARED, r->me.view, 0) ||
	    r->log.last < promised_raise(node, ABOUT_PREPARED_LAST, r->me.view, 0))
		sim_fail(node->sim,
		    "restart: replica %u has less than it promised in view %" PRIu64, node->index,
		    r->me.view);
}
