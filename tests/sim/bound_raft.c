/* SPDX-License-Identifier: Apache-2.0 */
/* The properties of Ongaro's thesis, figure 3.2, through restarts too. See promise.h. */
#include <inttypes.h>

#include "novelty.h"
#include "promise.h"
#include "protocols/raft/replica.h"

static uint64_t *
promise_of(struct sim_node *node, uint32_t what, const struct raft *r)
{
	uint64_t key = about(r->me.config.instance, what, node->index, r->me.view);
	return votes_word(&node->sim->oracle.votes, with_seq(key, node->amnesias));
}

/* Log Matching: an index and a term name one entry. */
static void
entry_judge(struct oracle *o, const struct message *m)
{
	const struct raft_append *head = (const void *)m->body;
	const struct message_header *h = m->header;
	uint64_t key = with_seq(about(h->instance, ABOUT_PREPARED, 0, head->entry_term), h->seq);
	if (!votes_add(
		&o->votes, key, packet_hash(head + 1, m->body_size - (uint32_t)sizeof(*head))))
		sim_fail(o->sim,
		    "log matching: two entries have index %" PRIu64 " and term %" PRIu64, h->seq,
		    head->entry_term);
}

/* 1 + the highest index in a replica's messages of this type and term; 0: it has sent none. */
static uint64_t *
said(struct oracle *o, const struct raft *r, uint8_t type, uint16_t node, uint64_t term)
{
	return votes_word(
	    &o->votes, with_seq(about(r->me.config.instance, ABOUT_JUSTIFIED, node, term), type));
}

/* No minority can end a term, unless its leader hands it over (9.6). */
static void
candidacy_judge(struct oracle *o, const struct raft *r, const struct message_header *h)
{
	uint32_t count = 0;
	for (uint16_t i = 0; i < o->sim->replicas_count; i++) {
		if (*said(o, r, RAFT_TIMEOUT_NOW, i, h->view - 1) != 0)
			return;
		count += i == h->sender || *said(o, r, RAFT_PRE_VOTE_REPLY, i, h->view - 1) != 0;
	}
	if (count < r->me.quorum)
		sim_fail(o->sim,
		    "disruption: replica %u begins term %" PRIu64 " against the majority",
		    h->sender, h->view);
}

void
bound_raft(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	struct sim_node *sender = &o->sim->nodes[node];
	if (!o->sim->config->search || sender->sim->replicas_count == 1)
		return;
	const struct raft *r = node_machine(sender, h->instance);
	uint64_t *highest = said(o, r, h->type, node, h->view);
	*highest = max_u64(*highest, h->seq + 1);
	if (h->type == RAFT_REQUEST_VOTE)
		candidacy_judge(o, r, h);
	if (h->type == RAFT_APPEND_ENTRIES)
		entry_judge(o, m);
	if (h->type == RAFT_VOTE && h->view == r->me.view)
		*promise_of(sender, ABOUT_LOCK, r) = r->voted_for + 1U;
}

static struct ranked_log
log_rank(const void *machine)
{
	const struct raft *r = machine;
	return (struct ranked_log){&r->log, r->log.last_term, !r->recovering, &r->reads};
}

/* A leader does not outlive a restart, and counts only what was acknowledged in its term. */
static void
leader_judge(struct sim_node *node, const struct raft *r, bool opened)
{
	struct oracle *o = &node->sim->oracle;
	if (opened && !node->damaged_ever &&
	    (*said(o, r, RAFT_HEARTBEAT, node->index, r->me.view) != 0 ||
		*said(o, r, RAFT_APPEND_ENTRIES, node->index, r->me.view) != 0))
		sim_fail(o->sim, "election safety: replica %u leads term %" PRIu64 " again",
		    node->index, r->me.view);
	for (uint16_t i = 0; i < o->sim->replicas_count; i++) {
		uint64_t match = r->leading.progress.match[i];
		if (match != 0 && (i != node->index || node->disk != NULL) &&
		    match >= *said(o, r, RAFT_APPEND_REPLY, i, r->me.view))
			sim_fail(o->sim,
			    "quorum: replica %u has not acknowledged %" PRIu64 " in term %" PRIu64,
			    i, match, r->me.view);
	}
}

/* Only an entry of the leader's own term is committed by counting replicas (3.6.2). */
static void
commit_judge(struct sim_node *node, const struct raft *r)
{
	if (r->log.committed < r->leading.noop_index &&
	    !votes_add(&node->sim->oracle.votes,
		about(r->me.config.instance, ABOUT_VIEW, 0, r->me.view), r->log.committed))
		sim_fail(node->sim,
		    "leader completeness: replica %u commits entry %" PRIu64 " of an earlier term",
		    node->index, r->log.committed);
}

/* Forgotten votes are harmless only once the others have committed an entry since the restart. */
static void
recovery_judge(struct sim_node *node, const struct raft *r, bool opened)
{
	struct sim *sim = node->sim;
	uint64_t next = state_logs_committed(sim, r->me.config.instance) + 1;
	uint64_t *needed = votes_word(
	    &sim->oracle.votes, about(r->me.config.instance, ABOUT_BEGUN, node->index, 0));
	if (opened)
		*needed = r->recovering ? next : 0;
	if (r->recovering)
		return;
	if (r->log.committed < *needed)
		sim_fail(sim, "recovery: replica %u votes again without entry %" PRIu64,
		    node->index, *needed);
	*needed = 0;
}

void
state_raft(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct raft *r = node_machine(node, instance);
	uint64_t voted = *promise_of(node, ABOUT_LOCK, r);
	if (voted != 0 && voted != r->voted_for + 1U && !node->damaged_ever)
		sim_fail(node->sim,
		    "election safety: replica %u takes back its vote of term %" PRIu64, node->index,
		    r->me.view);
	if (!opened)
		state_logs(node, instance, log_rank);
	if (node->sim->config->search && node->sim->replicas_count > 1) {
		recovery_judge(node, r, opened);
		if (r->role == RAFT_LEADER)
			leader_judge(node, r, opened);
		if (r->role == RAFT_LEADER && !opened)
			commit_judge(node, r);
	}
	novelty_gauge("pending requests", r->requests.pool.count, r->requests.pool.cells_count);
}
