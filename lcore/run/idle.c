/* SPDX-License-Identifier: Apache-2.0 */
/* See idle.h. */
#include "lcore/run/idle.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>

#include "lcore/host/disk.h"
#include "lcore/net/sockets.h"
#include "lcore/node/store_ops.h"

enum {
	LONGEST_NS = 1000000000,
	CONTROL_NS = 100000000, /* the main lcore looks for signals that other threads took */
	ENROLMENT_SLACK_NS = 20000000,
	ENROLLING_NS = 20000000,
	SOON_NS = 1000000,     /* for what has no deadline of its own, while it lasts */
	WRITING_NS = 10000000, /* between looks at a replica that only waits for its disk */
	SPIN_NS = 50000,       /* before a sleep, where other lcores may soon bring work */
	YIELD_NS = 200000,     /* the same under heavy load, on CPUs that clients may need */
	QUEUES_MAX = 4,
};

/* Of one lcore's time, taken by all replicas. Below it, wake-ups cost more than lcores gain. */
static const double HEAVY_SHARE = 0.58;

struct idle_lcore {
	struct sleeper sleeper;
	struct idle_lcores *all;
	struct loop *loop;
	uint64_t activity; /* when the others were last woken */
	struct idle_queue queues[QUEUES_MAX];
	uint32_t queues_count;
	bool has_nodes;
};

struct idle_lcores {
	struct cluster *cluster;
	uint32_t workers_count; /* the first lcores; the rest are helpers */
	struct idle_lcore list[LIMIT_LCORES];
};

static struct node *
task_node(const struct loop *loop, uint32_t task)
{
	return loop->tasks[task].poll == node_poll ? loop->tasks[task].self : NULL;
}

static enum node_life
life_of(const struct node *node)
{
	return node_life(node->of != NULL ? node->of : node);
}

/* NULL unless the node is a running replica: another thread may be opening the disk. */
static struct disk *
node_disk(const struct idle_lcore *l, const struct node *node)
{
	if (node == NULL || !node->is_replica || node->of != NULL || life_of(node) != NODE_RUNS)
		return NULL;
	return l->all->cluster->disks[node->index];
}

/* ---- Waking ------------------------------------------------------------------------ */

static uint32_t
disks_poll(void *self, uint64_t now_ns)
{
	const struct idle_lcore *l = self;
	uint32_t count = 0;
	(void)now_ns;
	for (uint32_t i = 0; i < l->loop->tasks_count; i++) {
		struct node *node = task_node(l->loop, i);
		struct disk *disk = node_disk(l, node);
		if (disk != NULL && disk_poll(disk)) {
			node->wake_ns = 0;
			count++;
		}
	}
	return count;
}

static void
disks_watch(const struct idle_lcore *l, struct sleeper *sleeper)
{
	for (uint32_t i = 0; i < l->loop->tasks_count; i++) {
		const struct disk *disk = node_disk(l, task_node(l->loop, i));
		if (disk != NULL)
			sleeper_watch_once(sleeper, disk_poll_file(disk));
	}
}

static void
write_completed(void *self)
{
	const struct idle_lcore *l = self;
	idle_ring(l->all, (uint32_t)(l - l->all->list), SLEEPER_DISK);
}

void
idle_ring(struct idle_lcores *all, uint32_t lcore, enum sleeper_reason reason)
{
	bool parked = standby_is_parked(&all->cluster->standby);
	sleeper_ring(&all->list[parked ? 0 : lcore].sleeper, reason);
}

static void
lcore_wake(void *self, uint32_t lcore)
{
	struct idle_lcores *all = self;
	sleeper_ring(&all->list[lcore].sleeper, SLEEPER_LCORE);
}

static void
frames_arrived(void *self, uint32_t lcore)
{
	struct idle_lcores *all = self;
	if (!standby_is_parked(&all->cluster->standby))
		lcore_wake(all, lcore);
}

static void
helper_invited(void *self, uint32_t helper)
{
	struct idle_lcores *all = self;
	lcore_wake(all, all->workers_count + helper);
}

/* A sum that changes whenever a replica's lcores leave something for each other. */
static uint64_t
exchanges_of(const struct node *node)
{
	const struct replica *r = node_replica(node);
	uint64_t sum = lanes_given(node->lanes) + node_life(node) +
		       lanes_given(__atomic_load_n(&node->lanes_spare, __ATOMIC_ACQUIRE));
	replica_set successors = set_load(&node->departure.successors);
	sum += set_lower(successors) + set_upper(successors);
	for (uint32_t i = 0; i < r->feeds_count; i++)
		sum += r->feeds[i].from_writer.version + r->feeds[i].from_reader.version;
	return sum;
}

/* The same of all that the lcore may leave for others, frames included. */
static uint64_t
activity_of(const struct idle_lcore *l)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < l->queues_count; i++)
		sum += *l->queues[i].handed;
	for (uint32_t i = 0; i < l->loop->tasks_count; i++) {
		const struct node *node = task_node(l->loop, i);
		if (node == NULL || (node->of == NULL && node->pillars_count == 0))
			continue;
		sum += exchanges_of(node->of != NULL ? node->of : node);
		if (l->queues_count == 0)
			sum += endpoint_counters(node->endpoint)->tx_frames;
	}
	return sum;
}

/* The last task of each worker's loop, if there are several lcores. */
static uint32_t
others_wake(void *self, uint64_t now_ns)
{
	struct idle_lcore *l = self;
	struct idle_lcores *all = l->all;
	bool stops = atomic_load_explicit(l->loop->stop, memory_order_relaxed);
	uint64_t activity = activity_of(l);
	(void)now_ns;
	if (activity == l->activity && !stops)
		return 0;
	l->activity = activity;
	for (uint32_t i = 0; i < all->cluster->lcores_count; i++) {
		if (&all->list[i] != l && (stops || all->list[i].has_nodes))
			sleeper_ring(&all->list[i].sleeper, SLEEPER_LCORE);
	}
	return 0;
}

/* ---- Deadlines --------------------------------------------------------------------- */

static uint64_t
control_deadline(const struct control *c, uint64_t now_ns)
{
	if (c->config.crash.kill_ns > 0)
		return now_ns + SOON_NS;
	if (c->state == CONTROL_SERVING)
		return now_ns + CONTROL_NS;
	if (c->state == CONTROL_ENROLLING)
		return now_ns + ENROLLING_NS;
	if (c->state == CONTROL_MEASURING)
		return RTE_MIN(c->until_ns, now_ns + CONTROL_NS);
	return now_ns + SOON_NS;
}

uint64_t
idle_sequencer_deadline(const struct sequencer_node *node)
{
	return RTE_MIN(node->wake_ns, endpoint_deadline(node->endpoint));
}

static uint64_t
client_wake_ns(const struct node *node, uint64_t now_ns)
{
	const struct listen *l = node->listen;
	if (atomic_load_explicit(&node->phase, memory_order_relaxed) != node->client->phase)
		return 0;
	if (l != NULL && front_end_ops.must_poll(l))
		return RTE_MIN(node->wake_ns, now_ns + SOON_NS);
	return node->wake_ns;
}

/* When a replica has work, unless a write completes before. */
static uint64_t
writing_deadline(const struct node *node, uint64_t now_ns)
{
	const struct replica *r = node->replica;
	const struct shard *s = r->shard;
	/* Timers stay due for as long as the journal has no room for a step. */
	if (!replica_takes_more(r) && (s->segmenter == NULL || !segmenter_pending(s->segmenter)))
		return now_ns + SOON_NS;
	/* A longer sleep would pass for a pause of the process. */
	uint64_t sleep_ns = RTE_MIN(node->pause.counted_ns_max / 2, (uint64_t)WRITING_NS);
	sleep_ns = RTE_MAX(sleep_ns, (uint64_t)SOON_NS);
	/* These poll, and must not wait for the writes of a whole compaction. */
	if (r->blocked || r->feeds_count > 0 || transfer_busy(&r->transfer)) {
		if (retention_busy(&r->archive.retention))
			return now_ns;
		sleep_ns = SOON_NS;
	}
	uint64_t timers_ns = notices_deadline(&r->notices, shard_deadline(s));
	return RTE_MIN(now_ns + sleep_ns, pause_real_ns(&node->pause, timers_ns));
}

/* A replica asks to poll its disk every few microseconds. A write in progress wakes it instead. */
static uint64_t
replica_wake_ns(struct idle_lcore *l, struct node *node, uint64_t now_ns)
{
	struct disk *disk = node_disk(l, node);
	const struct replica *r = node->replica;
	const struct disk *snapshots = r->archive.snapshots_disk;
	if (disk == NULL)
		return node->wake_ns;
	disk_notify(disk, write_completed, l);
	/* A sleep between two steps of a compaction would cost as much as a step. */
	if (r->archive.advanced)
		node->wake_ns = RTE_MIN(node->wake_ns, now_ns);
	if (r->archive.advanced ||
	    !(disk_busy(disk) || (snapshots != NULL && disk_busy(snapshots))))
		return node->wake_ns;
	return RTE_MAX(node->wake_ns, writing_deadline(node, now_ns));
}

static uint64_t
node_deadline(struct idle_lcore *l, struct node *node, uint64_t now_ns)
{
	const struct enrolment *e = node->enrolment;
	uint64_t at_ns = UINT64_MAX;
	if (life_of(node) != NODE_RUNS)
		at_ns = life_of(node) == NODE_HELD ? UINT64_MAX : now_ns + SOON_NS;
	else if (node->of != NULL)
		at_ns = node->wake_ns;
	else
		at_ns = node->is_replica ? replica_wake_ns(l, node, now_ns)
					 : client_wake_ns(node, now_ns);
	/* A running replica's news can wait for its protocol's next tick, which saves a wake-up. */
	bool patient = node->is_replica && life_of(node) == NODE_RUNS;
	if (e != NULL && e->mute)
		at_ns = RTE_MIN(at_ns, now_ns + ENROLLING_NS);
	else if (e != NULL && (e->watch != NULL || e->guest != NULL))
		at_ns = RTE_MIN(at_ns, e->due_ns + (patient ? ENROLMENT_SLACK_NS : 0));
	return life_of(node) == NODE_OPENS ? at_ns
					   : RTE_MIN(at_ns, endpoint_deadline(node->endpoint));
}

static uint64_t
lcore_deadline(struct idle_lcore *l, uint64_t now_ns)
{
	const struct loop *loop = l->loop;
	uint64_t first_ns = now_ns + LONGEST_NS;
	for (uint32_t i = 0; i < l->queues_count; i++) {
		if (udp_pending(l->queues[i].udp) || sockets_pair_pending(l->queues[i].paired))
			return 0;
	}
	for (uint32_t i = 0; i < loop->tasks_count; i++) {
		uint64_t at_ns = UINT64_MAX;
		if (loop->tasks[i].poll == node_poll)
			at_ns = node_deadline(l, loop->tasks[i].self, now_ns);
		else if (loop->tasks[i].poll == control_poll)
			at_ns = control_deadline(loop->tasks[i].self, now_ns);
		else if (loop->tasks[i].poll == sequencer_poll)
			at_ns = idle_sequencer_deadline(loop->tasks[i].self);
		first_ns = RTE_MIN(first_ns, at_ns);
	}
	return first_ns;
}

static void
lcore_wait(void *self, uint64_t now_ns)
{
	struct idle_lcore *l = self;
	const struct loop *loop = l->loop;
	const struct cluster *c = l->all->cluster;
	bool spins = c->lcores_count > 1 && !c->lcores->shared && !cluster_on_demand(c) &&
		     now_ns < clock_ns(loop->clock, loop->idle_from_tsc) + SPIN_NS;
	if (cluster_on_demand(c) && !standby_is_parked(&c->standby) &&
	    now_ns < clock_ns(loop->clock, loop->idle_from_tsc) + YIELD_NS) {
		sched_yield();
		return;
	}
	if (spins)
		sleeper_spin(&l->sleeper);
	uint64_t at_ns = spins ? 0 : lcore_deadline(l, now_ns);
	for (uint32_t i = 1; i <= loop->hosted_count; i++)
		at_ns = RTE_MIN(at_ns, lcore_deadline(l + i, now_ns));
	for (uint32_t i = 0; i <= loop->hosted_count; i++)
		disks_watch(l + i, &l->sleeper);
	uint32_t reasons = sleeper_sleep(&l->sleeper, at_ns > now_ns ? at_ns - now_ns : 0);
	for (uint32_t i = 0; i <= loop->hosted_count; i++)
		(void)disks_poll(l + i, now_ns);
	if (!(reasons & SLEEPER_DISK))
		return;
	for (const struct loop *of = loop; of <= loop + loop->hosted_count; of++) {
		for (uint32_t i = 0; i < of->tasks_count; i++) {
			struct node *node = task_node(of, i);
			if (node != NULL && node->is_replica)
				node->wake_ns = 0;
		}
	}
}

/* ---- Opening ----------------------------------------------------------------------- */

static bool
lcore_open(struct idle_lcores *all, uint32_t index)
{
	struct idle_lcore *l = &all->list[index];
	l->all = all;
	l->loop = &all->cluster->loops[index];
	if (!sleeper_open(&l->sleeper))
		return false;
	for (uint32_t i = 0; i < l->loop->tasks_count; i++) {
		const struct node *node = task_node(l->loop, i);
		l->has_nodes |= node != NULL;
		if (node != NULL && node->listen != NULL)
			front_end_ops.watch(
			    node->listen, &l->sleeper, cluster_on_demand(all->cluster));
	}
	if (l->has_nodes && all->cluster->options->data != NULL)
		loop_add(l->loop, disks_poll, l);
	if (all->cluster->lcores_count > 1 && index < all->workers_count &&
	    !cluster_on_demand(all->cluster))
		loop_add(l->loop, others_wake, l);
	l->loop->wait = lcore_wait;
	l->loop->wait_self = l;
	l->loop->gives_way = false;
	return true;
}

static void
standby_open(struct idle_lcores *all)
{
	struct cluster *c = all->cluster;
	struct standby_config config = {.loops = c->loops,
	    .loops_count = c->lcores_count,
	    .wake = lcore_wake,
	    .wake_self = all};
	for (uint32_t i = 0; i < c->lcores_count; i++)
		config.lcores[i] = c->lcores->list[i].lcore;
	for (uint32_t i = 0; i < c->replicas_count; i++)
		config.heavy_share += c->nodes[i].lcore != 0 ? HEAVY_SHARE / c->replicas_count : 0;
	standby_init(&c->standby, &config);
	loop_add(&c->loops[0], standby_poll, &c->standby);
	fabric_notify(c->fabric, frames_arrived, all);
}

struct idle_lcores *
idle_open(struct cluster *c)
{
	struct idle_lcores *all = aligned_alloc(alignof(struct idle_lcores), sizeof(*all));
	if (all == NULL)
		return NULL;
	memset(all, 0, sizeof(*all));
	all->cluster = c;
	all->workers_count = c->lcores_count - c->helpers_count;
	for (uint32_t i = 0; i < c->lcores_count; i++) {
		if (!lcore_open(all, i)) {
			idle_close(all);
			return NULL;
		}
	}
	if (c->helpers_count > 0)
		helpers_notify(c->helpers, helper_invited, all);
	if (cluster_on_demand(c))
		standby_open(all);
	return all;
}

void
idle_close(struct idle_lcores *all)
{
	for (uint32_t i = 0; all != NULL && i < LIMIT_LCORES; i++)
		sleeper_close(&all->list[i].sleeper);
	free(all);
}

void
idle_watch(struct idle_lcores *all, uint32_t lcore, struct idle_queue queue)
{
	struct idle_lcore *l = &all->list[lcore];
	check(lcore < all->workers_count);
	check(l->queues_count < QUEUES_MAX);
	l->queues[l->queues_count++] = queue;
	sleeper_watch(&l->sleeper, udp_fd(queue.udp), queue.readiness);
}
