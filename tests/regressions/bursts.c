/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two further oracles, linked with --wrap=shard_run. A pillar sends nothing new while it holds back
 * a message whose records are on disk. A replica drops no input that could have waited for its
 * disk. The other oracles rarely notice either fault, because protocols tolerate reordering and
 * loss.
 */
#include "engine/node/pillar.h"
#include "tests/sim/sim.h"

uint32_t burst_run(struct shard *s, uint64_t now_ns, const struct datagram *list,
    uint32_t count) __asm__("__real_shard_run");
uint32_t burst_judge(struct shard *s, uint64_t now_ns, const struct datagram *list,
    uint32_t count) __asm__("__wrap_shard_run");

/* The shard's queue, if it is a pillar's and its first message need not wait; otherwise NULL. */
static const struct durable *
overdue_queue(const struct sim_node *node, const struct shard *s)
{
	for (uint32_t i = 1; node != NULL && i <= node->pillars_count; i++) {
		const struct pillar *p = node->units[i].pillar;
		if (p == NULL || p->shard != s)
			continue;
		const struct durable *d = &p->durable;
		if (d->count > 0 && durable_is_settled(d) && d->numbers[d->first] <= d->awaited)
			return d;
	}
	return NULL;
}

static bool
input_must_wait(const struct sim_node *node, const struct shard *s)
{
	return node != NULL && node->replica != NULL && node->replica->shard == s &&
	       !s->config.paced && preset_is_swarm(node->sim->config->preset) &&
	       !replica_takes_more(node->replica);
}

uint32_t
burst_judge(struct shard *s, uint64_t now_ns, const struct datagram *list, uint32_t count)
{
	const struct sim_node *node = node_running();
	const struct durable *d = overdue_queue(node, s);
	uint64_t sent = d != NULL ? s->counters.sends - d->counters.waited : 0;
	bool early = count > 0 && input_must_wait(node, s);
	uint64_t dropped = s->counters.drops[SHARD_DROP_ROOM];
	uint32_t steps = burst_run(s, now_ns, list, count);
	if (d != NULL && s->counters.sends - d->counters.waited > sent)
		sim_fail(node->sim,
		    "order: a message overtakes one that waited for the disk of replica %u",
		    node->index);
	if (early && s->counters.drops[SHARD_DROP_ROOM] > dropped)
		sim_fail(node->sim, "inbox: input is dropped for the busy disk of replica %u",
		    node->index);
	return steps;
}
