/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The bound on the time without service. From the horizon on a quorum is connected, while lasting
 * faults stay. Once it is up to date, each client gets an answer within ten configured view
 * timeouts plus the cost of faulty leaders, however long the outage was. See sim.h. One thread.
 */
#include <inttypes.h>

#include "engine/api/client_slots.h"
#include "protocols/common/numbers.h"
#include "sim.h"

enum {
	SERVICE_TIMEOUTS = 10,
	LEADER_TIMEOUTS = 4, /* the first faulty leader in a row; each further one costs double */
	LIAR_TIMEOUTS = 64,  /* a lying leader can pass for a slow one until the longest timeout */
	CATCH_UP_TIMEOUTS = 100, /* for state transfers and recoveries */
};

static bool
clients_wait(const struct sim *sim)
{
	for (uint16_t i = 0; i < sim->clients_count; i++) {
		const struct sim_node *node = &sim->nodes[sim->replicas_count + i];
		if (node->correct && !client_quiet(node->client))
			return true;
	}
	return false;
}

/* The oracle does not see an answer whose result is lost, or too large for its client. */
uint64_t
sim_answers_count(const struct sim *sim)
{
	uint64_t count = sim->oracle.answered;
	for (uint16_t i = 0; i < sim->clients_count; i++) {
		const struct sim_node *node = &sim->nodes[sim->replicas_count + i];
		count += node->correct ? node->client->counters.lost : 0;
	}
	return count;
}

static bool
core_catches_up(const struct sim *sim)
{
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		if (sim->nodes[set_first(left)].replica->transfer.active)
			return true;
	}
	return sim_recovers(sim);
}

uint64_t
sim_service_timeouts(uint32_t faulty)
{
	return SERVICE_TIMEOUTS + LEADER_TIMEOUTS * ((1ull << faulty) - 1);
}

static uint64_t
timeouts_max(const struct sim *sim)
{
	replica_set replicas = set_below(sim->replicas_count);
	uint32_t faulty = set_count((replicas & ~sim->core) | sim->service.impaired);
	uint64_t liars = set_count(replicas & sim->liars);
	uint64_t broken =
	    min_u64(sim->service.broken_ns / sim->options.view_timeout_ns, LIAR_TIMEOUTS);
	uint64_t laggard = sim->service.laggard_ns / sim->options.view_timeout_ns;
	return sim_service_timeouts(faulty) + LIAR_TIMEOUTS * liars + broken + laggard +
	       sim->service.excused;
}

struct span {
	uint64_t lowest;
	uint64_t highest;
};

/* Of one instance's views in the core. */
static struct span
views_span(const struct sim *sim, uint32_t instance)
{
	struct span span = {UINT64_MAX, 0};
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct sim_node *node = &sim->nodes[set_first(left)];
		if (node->replica == NULL)
			continue;
		uint64_t view = node->machine->view(node_machine(node, instance));
		span = (struct span){min_u64(span.lowest, view), max_u64(span.highest, view)};
	}
	return span;
}

/* Sums each instance's lowest view in the core. `split`: a replica has left one of them. */
static uint64_t
lowest_views_sum(const struct sim *sim, bool *split)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; i < sim->options.instances; i++) {
		struct span span = views_span(sim, i);
		sum += span.lowest;
		*split |= span.highest > span.lowest;
	}
	return sum;
}

static bool
impaired_replica_fetches(const struct sim *sim)
{
	replica_set left = sim->service.impaired & set_below(sim->replicas_count);
	for (; left != 0; left &= left - 1) {
		const struct replica *r = sim->nodes[set_first(left)].replica;
		if (r != NULL && r->transfer.active)
			return true;
	}
	return false;
}

/*
 * broken_view_follow() sees only the instance with the highest view, and only liars. A replica that
 * never gets its state passes for a slow voter, too.
 */
static void
broken_instance_follow(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	replica_set liars = sim->options.instances > 1 ? sim->liars : 0;
	liars &= set_below(sim->replicas_count);
	if (!sim->config->search || !sim->config->protocol.byzantine ||
	    (liars == 0 && s->impaired == 0) || sim->config->protocol.known->rotates)
		return;
	bool split = false;
	uint64_t sum = lowest_views_sum(sim, &split);
	if (sim->now_ns <= sim->around.horizon_ns) {
		s->views_sum = sum;
		s->split = split;
	} else if (s->split && sum == s->views_sum &&
		   ((liars != 0 && sim->nodes[set_first(liars)].up) ||
		       impaired_replica_fetches(sim))) {
		s->broken_ns = sim->now_ns - sim->around.horizon_ns;
	}
}

/*
 * A correct replica may have left the view that is under way at the horizon. The others cannot tell
 * that from a liar who has left while a correct voter is slow, so they must wait out the timeout.
 */
static void
broken_view_follow(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	if (sim->now_ns <= sim->around.horizon_ns) {
		s->broken_view = sim->view_common;
		s->broken_ns = 0;
		return;
	}
	replica_set liars = sim->liars & set_below(sim->replicas_count);
	/* It may still have answered what was under way. */
	bool broken = s->answered_ns <= sim->around.horizon_ns || sim->view_healed > s->broken_view;
	if (liars != 0 && sim->nodes[set_first(liars)].up && sim->view_common == s->broken_view &&
	    broken && !set_has(liars, sim_leader(sim)))
		s->broken_ns = sim->now_ns - sim->around.horizon_ns;
}

void
sim_service_overflow(struct sim *sim, const struct arrival *a)
{
	bool of_client = a->from >= sim->replicas_count &&
			 a->from < sim->replicas_count + sim->clients_count && !a->yields;
	sim->service.overflowed |= of_client && sim->now_ns > sim->around.horizon_ns;
	packet_release(a->packet);
}

/*
 * A search heals while all clients wait. If they retry together and a shrunk pool takes only a few
 * requests, they are served in turns, one for each retry. A shrunk receive queue that loses part of
 * such a burst costs one turn. The bound on any answer stays as it is.
 */
static uint64_t
queue_timeouts(const struct sim *sim)
{
	uint32_t held_max = sim->plan.protocol.held_max;
	uint64_t turns = held_max != 0 ? (sim->options.clients - 1) / held_max : 0;
	if (!sim->config->search)
		return 0;
	return max_u64(turns, sim->service.overflowed) *
	       client_slots_interval_max_ns(&sim->plan.protocol) / sim->options.view_timeout_ns;
}

/* Times the views in which clients wait, by the timer clocks. */
static void
longest_view_follow(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	uint64_t now_ns = sim->now_ns + s->leapt_ns;
	if (!sim->config->search || !sim->config->protocol.byzantine ||
	    now_ns - s->timed_ns < sim->options.view_timeout_ns)
		return;
	s->timed_ns = now_ns;
	bool idle = !clients_wait(sim);
	for (uint32_t i = 0; i < sim->options.instances; i++) {
		uint64_t view = views_span(sim, i).lowest;
		s->longest_ns = max_u64(s->longest_ns, now_ns - s->views[i].began_ns);
		if (idle || view != s->views[i].number)
			s->views[i] = (struct sim_timed_view){view, now_ns};
	}
}

/*
 * A replica whose long frames are lost never gets its state, and passes for a slow one beside a
 * censor. It may be awaited twice as long as any view of the outage has lasted.
 */
static void
laggard_follow(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	if (s->excused >= LIAR_TIMEOUTS && impaired_replica_fetches(sim))
		s->laggard_ns = 2 * s->longest_ns;
}

/* An answer to one client does not excuse the wait of another. */
static void
each_client_judge(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	laggard_follow(sim);
	uint64_t most = timeouts_max(sim) + sim->config->grace + queue_timeouts(sim);
	s->looked_ns = sim->now_ns;
	if (s->current_ns < sim->around.horizon_ns || core_catches_up(sim))
		s->current_ns = sim->now_ns;
	for (uint32_t i = 0; i < sim->options.clients; i++) {
		const struct oracle_slot *slot = &sim->oracle.slots[i];
		const struct client *client =
		    sim->nodes[sim->replicas_count + sim->slot_clients[i]].client;
		/* The oracle does not see an answer that says that the result is lost. */
		if (slot->faulty || slot->count == 0 || slot->list[slot->count - 1].answered ||
		    (client->counters.lost > 0 && client->idle_count > 0))
			continue;
		uint64_t since_ns =
		    max_u64(slot->list[slot->count - 1].kv.op.invoke_ns, s->current_ns);
		if (sim->now_ns - since_ns > most * sim->options.view_timeout_ns)
			sim_fail(sim,
			    "service: client %u gets no answer for %" PRIu64 " view timeouts", i,
			    most);
	}
}

void
sim_service_follow(struct sim *sim)
{
	struct sim_service *s = &sim->service;
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	broken_view_follow(sim);
	broken_instance_follow(sim);
	if (sim->now_ns <= sim->around.horizon_ns)
		longest_view_follow(sim);
	if (sim->now_ns > sim->around.horizon_ns && sim->now_ns - s->looked_ns >= timeout_ns / 4)
		each_client_judge(sim);
	if (sim->now_ns <= sim->around.horizon_ns || sim_answers_count(sim) != s->answered ||
	    !clients_wait(sim)) {
		s->answered = sim_answers_count(sim);
		s->answered_ns = s->ready_ns = sim->now_ns;
		return;
	}
	if (s->answered_ns < sim->around.horizon_ns)
		s->answered_ns = s->ready_ns = sim->around.horizon_ns;
	if (core_catches_up(sim))
		s->ready_ns = sim->now_ns;
	uint64_t most = timeouts_max(sim) + sim->config->grace;
	if (sim->now_ns - s->ready_ns > most * timeout_ns)
		sim_fail(sim,
		    "service: a quorum is connected, but no answer for %" PRIu64
		    " view timeouts (view %" PRIu64 ", highest %" PRIu64 ")",
		    most, sim->view_common, sim->report->view_max);
	if (sim->now_ns - s->answered_ns > (most + CATCH_UP_TIMEOUTS) * timeout_ns)
		sim_fail(sim, "catch-up: a %s goes on, and no answer for %" PRIu64 " view timeouts",
		    sim_recovers(sim) ? "recovery" : "state transfer", most + CATCH_UP_TIMEOUTS);
}
