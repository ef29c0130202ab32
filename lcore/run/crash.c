/* SPDX-License-Identifier: Apache-2.0 */
/* See crash.h. */
#include "lcore/run/crash.h"

#include <stdio.h>

#include "lcore/host/disk.h"

enum { ACT_NS = 1000 * 1000 };

void
crash_init(struct crash *c, const struct crash_config *config)
{
	*c = (struct crash){.config = *config};
}

void
crash_begin(struct crash *c, uint64_t now_ns)
{
	c->begin_ns = now_ns;
}

static bool
lives(const struct crash *c, uint32_t replica)
{
	return node_life(&c->config.nodes[replica]) == NODE_RUNS;
}

static uint64_t
view_of(const struct crash *c, uint32_t replica)
{
	const struct node *node = &c->config.nodes[replica];
	return node_shard(node)->config.machine->view(node_machine(node, 0));
}

/* The view that most of the living are in; the higher one of two as frequent. */
static uint64_t
view_common(const struct crash *c)
{
	uint64_t views[LIMIT_REPLICAS];
	uint32_t count = 0;
	uint64_t common = 0;
	uint32_t most = 0;
	for (uint32_t i = 0; i < c->config.replicas_count; i++) {
		if (lives(c, i))
			views[count++] = view_of(c, i);
	}
	for (uint32_t i = 0; i < count; i++) {
		uint32_t alike = 0;
		for (uint32_t j = 0; j < count; j++)
			alike += views[i] == views[j];
		if (alike > most || (alike == most && views[i] > common)) {
			most = alike;
			common = views[i];
		}
	}
	return common;
}

static uint64_t
position_of(const struct crash *c, uint32_t replica)
{
	const struct executor *e = &node_replica(&c->config.nodes[replica])->executor;
	return __atomic_load_n(&e->header->position, __ATOMIC_RELAXED);
}

/* First the disks: what is answered from here on was on them. */
static void
power_cut(struct crash *c)
{
	for (uint32_t i = 0; i < c->config.replicas_count; i++)
		disk_cut(c->config.disks[i]);
	for (uint32_t i = 0; i < c->config.replicas_count; i++)
		node_life_set(&c->config.nodes[i], NODE_KILLED);
	for (uint32_t i = 0; i < c->config.sequencers_count; i++)
		sequencer_cut(&c->config.sequencers[i]);
}

static void
replicas_return(struct crash *c, uint64_t now_ns)
{
	for (uint32_t i = 0; i < c->config.replicas_count; i++)
		node_life_set(&c->config.nodes[i], NODE_RETURNS);
	c->restarted_ns = now_ns;
	c->state = CRASH_RESTARTED;
}

uint16_t
crash_leader(const struct crash *c)
{
	uint64_t view = view_common(c);
	uint32_t count = c->config.replicas_count;
	for (uint32_t i = 0; i < count; i++) {
		const struct node *node = &c->config.nodes[i];
		if (!lives(c, i))
			continue;
		uint16_t leader =
		    machine_leader(node_shard(node)->config.machine, node_machine(node, 0), count);
		if (leader != LEADER_UNKNOWN && view_of(c, i) == view)
			return leader;
	}
	return (uint16_t)(view % count);
}

bool
crash_starting(const struct crash *c)
{
	for (uint32_t i = 0; i < c->config.replicas_count; i++) {
		enum node_life life = node_life(&c->config.nodes[i]);
		if (life != NODE_RUNS && life != NODE_KILLED)
			return true;
	}
	return false;
}

static void
outage_watch(struct crash *c, uint16_t victim, struct crash_moment moment)
{
	double seconds = (double)(moment.now_ns - c->begin_ns) / 1e9;
	c->view_before = view_common(c);
	c->victim = victim;
	c->led = victim == crash_leader(c);
	c->killed_ns = moment.now_ns;
	for (uint32_t i = c->config.replicas_count; i < c->config.nodes_count; i++)
		node_watch(&c->config.nodes[i], moment.now_ns);
	recovery_begin(
	    &c->recovery, moment.now_ns, moment.answers, (double)moment.answers / seconds);
	c->state = CRASH_KILLED;
}

void
crash_kill(
    struct crash *c, uint16_t replica, struct crash_moment moment, char line[CRASH_LINE_SIZE])
{
	if (!lives(c, replica))
		return;
	if (c->state == CRASH_WAITING && moment.now_ns != 0)
		outage_watch(c, replica, moment);
	if (replica == crash_leader(c))
		snprintf(line, CRASH_LINE_SIZE, "replica %u, primary of view %lu, is killed",
		    replica, view_common(c));
	else
		snprintf(line, CRASH_LINE_SIZE, "replica %u is killed", replica);
	if (c->config.disks != NULL)
		disk_cut(c->config.disks[replica]);
	node_life_set(&c->config.nodes[replica], NODE_KILLED);
}

bool
crash_restart(
    struct crash *c, uint16_t replica, struct crash_moment moment, char line[CRASH_LINE_SIZE])
{
	bool kept = c->config.disks != NULL;
	if (node_life(&c->config.nodes[replica]) != NODE_KILLED)
		return true;
	if (set_has(c->restarted, replica)) {
		snprintf(line, CRASH_LINE_SIZE, "replica %u stays down: it restarts once in a run",
		    replica);
		return false;
	}
	c->restarted |= replica_bit(replica);
	node_life_set(&c->config.nodes[replica], kept ? NODE_RETURNS : NODE_RESTARTS);
	if (c->state == CRASH_KILLED && replica == c->victim) {
		c->restarted_ns = moment.now_ns;
		c->state = CRASH_RESTARTED;
	}
	snprintf(line, CRASH_LINE_SIZE,
	    kept ? "replica %u starts from its disk" : "replica %u starts anew without memory",
	    replica);
	return true;
}

/* Is the replica within reach of the furthest, and its state whole? */
static bool
caught_up(struct crash *c, uint32_t replica)
{
	const struct node *node = &c->config.nodes[replica];
	uint64_t furthest = 0;
	if (node_life(node) != NODE_RUNS)
		return false;
	if (__atomic_load_n(&node_replica(node)->transfer.active, __ATOMIC_ACQUIRE))
		return false;
	uint64_t own = position_of(c, replica);
	for (uint32_t i = 0; i < c->config.replicas_count; i++) {
		if (i != replica && position_of(c, i) > furthest)
			furthest = position_of(c, i);
	}
	if (own < c->caught_up_at)
		c->caught_up_at = own;
	return own > 0 && own + c->config.behind_max >= furthest;
}

static bool
victims_caught_up(struct crash *c)
{
	bool all = true;
	c->caught_up_at = UINT64_MAX;
	if (!c->config.all)
		return caught_up(c, c->victim);
	for (uint32_t i = 0; all && i < c->config.replicas_count; i++)
		all = caught_up(c, i);
	return all;
}

void
crash_poll(struct crash *c, uint64_t now_ns, uint64_t answers, char line[CRASH_LINE_SIZE])
{
	uint64_t since_ns = now_ns - c->begin_ns;
	line[0] = '\0';
	if (!crash_due(c, now_ns))
		return;
	c->next_ns = now_ns + ACT_NS;
	if (c->state != CRASH_WAITING)
		recovery_sample(&c->recovery, now_ns, answers);
	switch (c->state) {
	case CRASH_WAITING:
		if (!c->config.all || since_ns < c->config.kill_ns)
			return;
		outage_watch(c, crash_leader(c), (struct crash_moment){now_ns, answers});
		power_cut(c);
		snprintf(line, CRASH_LINE_SIZE, "the power of all replicas is cut");
		return;
	case CRASH_KILLED:
		if (!c->config.all)
			return;
		replicas_return(c, now_ns);
		snprintf(line, CRASH_LINE_SIZE, "the replicas start from their disks");
		return;
	case CRASH_RESTARTED:
		if (!victims_caught_up(c))
			return;
		c->caught_up_ns = now_ns;
		c->state = CRASH_CAUGHT_UP;
		if (c->config.all)
			snprintf(line, CRASH_LINE_SIZE, "all replicas are back, at position %lu",
			    c->caught_up_at);
		else
			snprintf(line, CRASH_LINE_SIZE, "replica %u has caught up, at position %lu",
			    c->victim, c->caught_up_at);
		return;
	case CRASH_CAUGHT_UP:
		return;
	}
}

void
crash_end(struct crash *c, uint64_t end_ns)
{
	struct silences common = {0};
	if (c->state == CRASH_WAITING)
		return;
	recovery_end(&c->recovery);
	c->view_after = view_common(c);
	silences_add(&common, c->killed_ns, end_ns);
	for (uint32_t i = c->config.replicas_count; i < c->config.nodes_count; i++) {
		struct silences seen;
		node_silences(&c->config.nodes[i], end_ns, &seen);
		silences_meet(&common, &seen);
	}
	c->gap = silences_longest(&common);
}
