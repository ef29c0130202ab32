/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and ends the faults of a schedule, and applies them to nodes. See sim.h. One thread. */
#include <inttypes.h>

#include "crypto/usig.h"
#include "protocols/common/numbers.h"
#include "sim.h"
#include "sim_network.h"

enum { STREAM_RESET = 0xc10c, FAILING_PPM = 300000, LOOP_DOWN_PART = 64 };

/* Would more than f replicas be without what they promised? One that still recovers counts once. */
static bool
amnesia_refused(const struct sim *sim, const struct fault *f)
{
	return fault_forgets(f->kind) &&
	       (steps_exceed(sim, f) || (sim->epoch != NULL && epoch_is_fragile(sim)));
}

void
node_down(struct sim_node *node)
{
	node->up = false;
	node_inbox_clear(node);
	trace_note(node->sim, "node %u goes down", node->index);
}

static bool
has_recovered_on_disk(const struct sim_node *node)
{
	const struct archive *a = &node->replica->archive;
	return node->correct && !node->damaged && !a->durable.failed &&
	       node->machine->recovering != NULL && !sim_node_recovers(node) &&
	       journal_durable(a->journal) == journal_last(a->journal);
}

static void
node_restart(struct sim_node *node)
{
	struct sim *sim = node->sim;
	lie_preempt_restart(node);
	if (sim->around.clocks_reset && (node->unplugged || node->forgets)) {
		/* Any reading within some hours: earlier than before, or later. */
		node->clock_base_ns = sim_draw(sim, STREAM_RESET, sim->now_ns + node->index) >> 20;
		node->clock_since_ns = sim->now_ns;
	}
	if (node->unplugged && !node->forgets) {
		bool had_recovered = has_recovered_on_disk(node);
		uint64_t unannounced = node_unannounced(node);
		node_resume(node);
		/* The cut may have come between a recovery's write and its note. */
		for (; unannounced != 0; unannounced &= unannounced - 1) {
			uint32_t instance = (uint32_t)__builtin_ctzll(unannounced);
			if (node->machine->recovering == NULL ||
			    !node->machine->recovering(node_machine(node, instance)))
				node->recovered |= 1ull << instance;
		}
		/* A process reports this to its peers before its machines have made a step. */
		if (had_recovered && sim_node_recovers(node))
			sim_fail(sim,
			    "recovery: replica %u has its data, but says that it lost them",
			    node->index);
		if (node->replica->archive.lost) {
			node->recovering = true;
			node->recovered = sim->config->protocol.announces ? 0 : sim->oracle.head;
		}
		sim->oracle.once = false;
	} else if (node->forgets) {
		uint16_t identity = node->identity;
		node_close(node);
		node_disk_lose(node);
		node->amnesias++;
		/* A simulated trusted counter goes with its process. */
		if (identity < sim->replicas_count)
			usig_open(crypto_usig(node->crypto), 0);
		node->unplugged = false;
		node->damaged = false;
		/* A search's liar skips the recovery, and contradicts its former life. */
		bool lies = sim->config->search && set_has(sim->liars & sim->steps.lost, identity);
		node_open(sim, node->index, identity, !lies);
		node->forgets = false;
		node->recovering = node->replica != NULL;
		node->recovered = sim->config->protocol.announces ? 0 : sim->oracle.head;
		sim->oracle.once = false;
	}
	node->up = true;
	node->up_ns = sim->now_ns;
	/* A restart can cost a view, so the count of views without service begins again. */
	sim->served_view = sim->report->view_max;
	trace_note(sim, "node %u is up%s", node->index, node->recovering ? ", without memory" : "");
}

/* A replica whose disk has failed stays silent, so the repair includes a restart. */
static void
disk_follow(struct sim_node *node, bool broken)
{
	if (!broken && node->disk_broken) {
		node->unplugged = true;
		node_down(node);
	}
	if (broken != node->disk_broken)
		node->disk->options.failing_ppm = broken ? FAILING_PPM : 0;
	node->disk_broken = broken;
}

static bool
loop_is_down(const struct sim *sim, const struct fault *f)
{
	return f->kind == FAULT_RESTART_LOOP && f->amount != 0 &&
	       (sim->now_ns - f->start_ns) % f->amount < f->amount / LOOP_DOWN_PART;
}

/* When an active fault next changes anything. */
static uint64_t
edge_ns(const struct sim *sim, const struct fault *f)
{
	if (f->kind != FAULT_RESTART_LOOP || f->amount == 0)
		return f->end_ns;
	uint64_t cut_ns = sim->now_ns - (sim->now_ns - f->start_ns) % f->amount;
	return min_u64(f->end_ns, cut_ns + f->amount / (loop_is_down(sim, f) ? LOOP_DOWN_PART : 1));
}

/* What the faults that are active now make of a node. */
static void
node_follow(struct sim_node *node)
{
	struct sim *sim = node->sim;
	bool down = false;
	bool paused = false;
	uint64_t rate = SIM_RATE_ONE;
	bool broken = false;
	uint64_t disk_ns = 0;
	if (node->wall_offset_us != 0)
		sim->oracle.clock_set_ns = sim->now_ns;
	node->wall_offset_us = 0;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (!set_has(f->from, node->index))
			continue;
		bool unplugged =
		    f->kind == FAULT_POWER || f->kind == FAULT_DAMAGE || loop_is_down(sim, f);
		down |= f->kind == FAULT_CRASH || f->kind == FAULT_AMNESIA || unplugged;
		node->unplugged |= unplugged;
		node->damaged |= f->kind == FAULT_DAMAGE;
		node->damaged_ever |= node->damaged;
		bool diskless = node->client == NULL && node->disk == NULL;
		node->forgets |= f->kind == FAULT_AMNESIA || (unplugged && diskless);
		paused |= f->kind == FAULT_PAUSE;
		rate = f->kind == FAULT_CLOCK_RATE ? f->amount : rate;
		broken |= f->kind == FAULT_BROKEN_DISK;
		/* Byzantine modes never accept the time of a clock that stays behind. */
		sim->oracle.clock_behind |=
		    f->kind == FAULT_WALL_CLOCK && (int64_t)f->amount < 0 &&
		    (f->end_ns != FAULT_NEVER || !sim->config->protocol.byzantine);
		disk_ns = f->kind == FAULT_SLOW_DISK ? f->amount : disk_ns;
		node->wall_offset_us += f->kind == FAULT_WALL_CLOCK ? f->amount : 0;
	}
	if (disk_ns != node->disk_ns && node->disk != NULL)
		node->disk->options.latency_ns = disk_ns != 0 ? disk_ns : node_disk_ns(sim);
	node->disk_ns = disk_ns;
	if (node->disk != NULL)
		disk_follow(node, broken);
	if (rate != node->clock_rate)
		node_clock_set(node, rate, 0);
	if (down && node->up)
		node_down(node);
	else if (!down && !node->up)
		node_restart(node);
	if (paused != node->paused)
		trace_note(sim, "node %u %s", node->index, paused ? "stalls" : "goes on");
	node->paused = paused;
	node_wake(node);
}

static void
fault_begin(struct sim *sim, uint32_t index)
{
	const struct fault *f = &sim->schedule.list[index];
	if (fault_is_message(f->kind) || amnesia_refused(sim, f))
		return;
	check(sim->active_count < SIM_ACTIVE_MAX);
	sim->active[sim->active_count++] = index;
	bool counts =
	    (f->kind >= FAULT_CLOCK_RATE && f->kind <= FAULT_AMNESIA) || f->kind >= FAULT_QUIET;
	sim->report->faults[f->kind] += counts || f->kind == FAULT_TWIN;
	if (f->kind == FAULT_CLOCK_JUMP) {
		for (uint16_t i = 0; i < sim->nodes_count; i++) {
			struct sim_node *node = &sim->nodes[i];
			if (set_has(f->from, i) && !node->absent)
				node_clock_set(node, node->clock_rate, f->amount);
		}
	}
	sim->steps.quiet |= f->kind == FAULT_QUIET;
	trace_fault(sim, f, true);
}

/* It has had its time, or the step has begun that ends it. */
static bool
fault_is_over(const struct sim *sim, const struct fault *f)
{
	return f->end_ns <= sim->now_ns || (f->until != 0 && f->until <= sim->steps.begun);
}

static void
fault_end(struct sim *sim, uint32_t place)
{
	uint32_t index = sim->active[place];
	trace_fault(sim, &sim->schedule.list[index], false);
	for (uint32_t i = place + 1; i < sim->active_count; i++)
		sim->active[i - 1] = sim->active[i];
	sim->active_count--;
	link_release(sim, index);
	sim->steps.quiet = false;
	for (uint32_t i = 0; i < sim->active_count; i++)
		sim->steps.quiet |= sim->schedule.list[sim->active[i]].kind == FAULT_QUIET;
}

/* Faults that begin at no time of their own. */
static bool
fault_is_passed(const struct fault *f)
{
	return fault_is_message(f->kind) || f->step != 0;
}

void
faults_turn(struct sim *sim)
{
	uint64_t command_ns = sim_network_turn(sim);
	steps_turn(sim, fault_begin);
	for (uint32_t i = 0; i < sim->active_count;) {
		if (fault_is_over(sim, &sim->schedule.list[sim->active[i]]))
			fault_end(sim, i);
		else
			i++;
	}
	for (; sim->schedule_next < sim->schedule.count; sim->schedule_next++) {
		const struct fault *f = &sim->schedule.list[sim->schedule_next];
		if (f->start_ns > sim->now_ns)
			break;
		if (!fault_is_passed(f))
			fault_begin(sim, sim->schedule_next);
	}
	for (uint16_t i = 0; i < sim->nodes_count; i++) {
		if (!sim->nodes[i].absent)
			node_follow(&sim->nodes[i]);
	}
	while (sim->schedule_next < sim->schedule.count &&
	       fault_is_passed(&sim->schedule.list[sim->schedule_next]))
		sim->schedule_next++;
	sim->fault_edge_ns = steps_edge_ns(sim);
	sim->fault_edge_ns = command_ns < sim->fault_edge_ns ? command_ns : sim->fault_edge_ns;
	if (sim->schedule_next < sim->schedule.count &&
	    sim->schedule.list[sim->schedule_next].start_ns < sim->fault_edge_ns)
		sim->fault_edge_ns = sim->schedule.list[sim->schedule_next].start_ns;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		sim->fault_edge_ns = min_u64(sim->fault_edge_ns, edge_ns(sim, f));
	}
}

uint32_t
sim_fault_add(struct sim *sim, const struct fault *fault)
{
	struct fault now = *fault;
	uint32_t at = 0;
	now.start_ns = sim->now_ns;
	schedule_add(&sim->schedule, &now);
	while (at < sim->schedule.count && sim->schedule.list[at].start_ns <= sim->now_ns)
		at++;
	sim->fault_edge_ns = sim->now_ns;
	return at - 1;
}

void
sim_fault_end(struct sim *sim, uint32_t index)
{
	sim->schedule.list[index].end_ns = sim->now_ns;
	sim->fault_edge_ns = sim->now_ns;
}
