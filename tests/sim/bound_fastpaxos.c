/* SPDX-License-Identifier: Apache-2.0 */
/* A fast quorum chooses a value, even if nobody learns of it. See promise.h. One thread. */
#include <inttypes.h>

#include "promise.h"
#include "protocols/fastpaxos/fastpaxos.h"

/* Views below the first have had votes; those below the second may have lost some. */
enum { VIEWS_VOTED, VIEWS_FORGOTTEN };

static uint64_t *
views(struct oracle *o, uint32_t which)
{
	return votes_word(&o->votes, about(0, ABOUT_BEGUN, 0, which));
}

static void
choice_judge(struct oracle *o, uint64_t seq, uint64_t value)
{
	uint64_t key = with_seq(about(0, ABOUT_PROVEN, 0, *views(o, VIEWS_FORGOTTEN)), seq);
	if (!votes_add(&o->votes, key, value))
		sim_fail(o->sim, "agreement: two values are chosen for slot %" PRIu64, seq);
}

static void
vote_count(struct sim_node *node, uint64_t view, uint64_t seq, uint64_t value)
{
	struct oracle *o = &node->sim->oracle;
	uint64_t *voted = views(o, VIEWS_VOTED);
	*voted = max_u64(*voted, view + 1);
	if (value == FASTPAXOS_NONE || view < *views(o, VIEWS_FORGOTTEN))
		return;
	promised_raise(node, ABOUT_PREPARED_LAST, view, seq);
	uint64_t *voters =
	    votes_word(&o->votes, with_seq(with_seq(about(0, ABOUT_VOTERS, 0, view), seq), value));
	*voters |= UINT64_C(1) << node->index;
	if (quorum_count(*voters) >= specpaxos_of(node_machine(node, 0))->superquorum)
		choice_judge(o, seq, value);
}

void
bound_fastpaxos(struct oracle *o, uint16_t node, const struct message *m)
{
	const struct message_header *h = m->header;
	const uint64_t *words = (const void *)m->body;
	bound_speculative(o, node, m);
	if (!o->sim->config->search || o->sim->replicas_count == 1 || h->type != FASTPAXOS_VOTE)
		return;
	for (size_t i = 1; i < m->body_size / sizeof(*words); i++)
		vote_count(&o->sim->nodes[node], h->view, h->seq + i - 1, words[i]);
}

/* The requests of one client cannot collide, so a healed cluster returns to the fast path. */
static void
path_judge(struct sim_node *node, const struct vr *r)
{
	enum { CLASSIC_MAX = 12, HEALING_TIMEOUTS = 2 };
	struct sim *sim = node->sim;
	const struct fastpaxos *f = fastpaxos_of(r);
	if (sim->now_ns <
		sim->around.horizon_ns + HEALING_TIMEOUTS * sim->options.view_timeout_ns ||
	    sim->options.clients > 1 || sim->active_count > 0 || node->disk != NULL ||
	    sim_recovers(sim))
		return;
	uint64_t key = with_seq(about(0, ABOUT_MARK, node->index, r->me.view), f->slots_fast);
	(void)votes_add(&sim->oracle.votes, key, f->slots_classic);
	if (f->slots_classic > *votes_word(&sim->oracle.votes, key) + CLASSIC_MAX)
		sim_fail(sim,
		    "speed: nothing is faulty or concurrent, but replica %u needs classic rounds",
		    node->index);
}

void
state_fastpaxos(struct sim_node *node, uint16_t instance, bool opened)
{
	const struct vr *r = node_machine(node, instance);
	struct oracle *o = &node->sim->oracle;
	if (!o->sim->config->search || o->sim->replicas_count == 1)
		return;
	state_speculative(node, instance, opened);
	if (!opened)
		path_judge(node, r);
	if (opened && (r->lost || node->damaged_ever)) {
		uint64_t voted = *views(o, VIEWS_VOTED);
		*views(o, VIEWS_FORGOTTEN) = voted;
	}
	/* Without a disk the leader's votes are in no message. */
	if (r->active && vr_leads(r) && node->disk == NULL) {
		for (uint64_t seq = r->log.last + 1; seq <= fastpaxos_of(r)->voted; seq++)
			vote_count(node, r->me.view, seq, fastpaxos_staged(r, seq));
	}
	uint64_t *checked = votes_word(&o->votes, about(0, ABOUT_COMMITTED, 0, 0));
	uint64_t seq = *checked + 1;
	*checked = max_u64(*checked, r->log.committed);
	for (; seq <= r->log.committed; seq++) {
		uint32_t size;
		const uint8_t *batch = log_read(&r->log, seq, &size);
		if (batch != NULL)
			choice_judge(o, seq, fastpaxos_value(batch, size));
	}
}
