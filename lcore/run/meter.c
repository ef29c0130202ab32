/* SPDX-License-Identifier: Apache-2.0 */
/* See meter.h. */
#include "lcore/run/meter.h"

#include <string.h>

#include "lcore/net/steer.h"
#include "lcore/node/node.h"
#include "lcore/node/sequencer.h"
#include "lcore/runtime/helpers.h"

static uint64_t
word(const uint64_t *at)
{
	return __atomic_load_n(at, __ATOMIC_RELAXED);
}

static struct meter_node *
node_find(struct meter *m, enum usage_role role, uint32_t index)
{
	uint32_t at = index;
	at += role != USAGE_REPLICA ? LIMIT_REPLICAS : 0;
	at += role == USAGE_CLIENT ? LIMIT_SEQUENCERS : 0;
	check(at < USAGE_NODES_MAX);
	m->nodes[at].usage.role = role;
	m->nodes[at].usage.index = index;
	return &m->nodes[at];
}

/* Adds one task of a node; `crypto` may be NULL. */
static void
task_add(struct meter_node *to, const struct loop_task *task, const struct endpoint *endpoint,
    const struct crypto *crypto)
{
	const struct endpoint_counters *sent = endpoint_counters(endpoint);
	struct crypto_counters proofs = {0};
	uint64_t *amounts = to->usage.amounts;
	uint64_t messages = word(&sent->tx_messages);
	if (crypto != NULL)
		crypto_count(crypto, &proofs);
	to->cycles += word(&task->busy_cycles) - proofs.waited_cycles;
	to->helped_jobs += proofs.helped_jobs;
	amounts[USAGE_MESSAGES] += messages + word(&sent->tx_coalesced);
	amounts[USAGE_BYTES] += word(&sent->tx_bytes) + messages * USAGE_HEADERS_SIZE;
	amounts[USAGE_MACS] += proofs.macs;
	amounts[USAGE_SIGNATURES] += proofs.signatures;
	amounts[USAGE_VERIFICATIONS] += proofs.verifications;
	amounts[USAGE_DIGESTS] += proofs.digests;
	amounts[USAGE_HASHED_BYTES] += proofs.hashed_bytes;
}

static void
task_read(struct meter *m, const struct loop_task *task)
{
	if (task->poll == node_poll) {
		const struct node *node = task->self;
		enum usage_role role = node->is_replica ? USAGE_REPLICA : USAGE_CLIENT;
		uint32_t index = node->index - (node->is_replica ? 0 : node->options->replicas);
		struct meter_node *to = node_find(m, role, index);
		task_add(to, task, node->endpoint, node->crypto);
		to->parts_cycles[node_part(node)] += word(&task->busy_cycles);
	} else if (task->poll == sequencer_poll) {
		const struct sequencer_node *s = task->self;
		uint32_t index = (uint32_t)s->protocol.self - s->protocol.replicas_count;
		struct meter_node *to = node_find(m, USAGE_SEQUENCER, index);
		task_add(to, task, s->endpoint, s->crypto);
		to->parts_cycles[0] = to->cycles;
	} else if (task->poll == helpers_poll) {
		m->helper_cycles += word(&task->busy_cycles);
	}
}

/*
 * Moving the frames of a port's client nodes counts for the first of them: as its part 0 if they
 * share an lcore, and else as its part 1.
 */
static void
port_read(struct meter *m, const struct loop *loop)
{
	uint64_t cycles = 0;
	uint32_t part = 1;
	for (uint32_t i = 0; i < loop->tasks_count; i++) {
		if (loop->tasks[i].poll == steer_forward)
			cycles = word(&loop->tasks[i].busy_cycles);
		else if (loop->tasks[i].poll == node_poll)
			part = 0;
	}
	for (struct meter_node *to = m->nodes; to < m->nodes + USAGE_NODES_MAX; to++) {
		if (to->usage.role == USAGE_CLIENT) {
			to->cycles += cycles;
			to->parts_cycles[part] += cycles;
			return;
		}
	}
}

void
meter_read(struct meter *m, const struct loop *loops, uint32_t loops_count)
{
	memset(m, 0, sizeof(*m));
	for (uint32_t i = 0; i < loops_count; i++) {
		for (uint32_t j = 0; j < loops[i].tasks_count; j++)
			task_read(m, &loops[i].tasks[j]);
		task_read(m, &loops[i].aside);
	}
	for (uint32_t i = 0; i < loops_count; i++)
		port_read(m, &loops[i]);
}

/* A reading in the middle of a burst may see cycles that the loop takes back a moment later. */
static double
cycles_between(uint64_t first, uint64_t last)
{
	return (int64_t)(last - first) > 0 ? (double)(last - first) : 0;
}

uint32_t
meter_usage(const struct meter *first, const struct meter *last, const struct clock *clock,
    struct usage *list)
{
	double helper_cycles = cycles_between(first->helper_cycles, last->helper_cycles);
	uint64_t jobs = 0;
	uint32_t count = 0;
	for (uint32_t i = 0; i < USAGE_NODES_MAX; i++)
		jobs += last->nodes[i].helped_jobs - first->nodes[i].helped_jobs;
	double job_cycles = jobs > 0 ? helper_cycles / (double)jobs : 0;
	for (uint32_t i = 0; i < USAGE_NODES_MAX; i++) {
		const struct meter_node *a = &first->nodes[i];
		const struct meter_node *b = &last->nodes[i];
		if (a->usage.role == 0 || b->usage.role == 0)
			continue;
		struct usage *usage = &list[count++];
		*usage = b->usage;
		for (uint32_t kind = 0; kind < USAGE_KINDS_COUNT; kind++)
			usage->amounts[kind] -= a->usage.amounts[kind];
		for (uint32_t kind = 0; kind < STRAIN_KINDS_COUNT; kind++)
			usage->strain[kind] =
			    strain_between(a->usage.strain[kind], b->usage.strain[kind]);
		double cycles = cycles_between(a->cycles, b->cycles) +
				job_cycles * (double)(b->helped_jobs - a->helped_jobs);
		usage->amounts[USAGE_CPU_NS] = (uint64_t)(cycles * 1e9 / (double)clock->tsc_hz);
		for (uint32_t part = 0; part <= LIMIT_PILLARS; part++) {
			cycles = cycles_between(a->parts_cycles[part], b->parts_cycles[part]);
			usage->parts_ns[part] = (uint64_t)(cycles * 1e9 / (double)clock->tsc_hz);
		}
	}
	return count;
}
