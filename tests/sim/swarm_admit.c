/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the faults of a swarm run within the protocol's fault model. One thread. */
#include "protocols/common/numbers.h"
#include "protocols/common/timers.h"
#include "swarm_play.h"

enum { CROWD_CLIENTS = 64 };

/*
 * A node that still sends short messages passes for a slow one. Like a liar it can use up the
 * doubled timeout of the present view and of its own. Or each primary tries to fetch its log once.
 */
void
swarm_degradation_excuse(struct sim *sim)
{
	uint32_t views = sim->config->protocol.byzantine ? 2 : sim->replicas_count;
	uint64_t timeouts = 0;
	for (uint32_t i = 1; i <= views; i++)
		timeouts += UINT64_C(1)
			    << min_u64(sim->report->view_max + i, BACKOFF_DOUBLINGS_MAX);
	/* That may happen in each instance. And the leader slows down while such a node lags. */
	timeouts = timeouts * sim->options.instances + sim->options.clients / PACED_SLOTS;
	sim->service.excused = max_u64(sim->service.excused, timeouts);
}

bool
swarm_lasting_admit(struct sim *sim, const struct fault *f)
{
	replica_set clients = set_range(sim->replicas_count, sim->clients_count);
	replica_set node = (f->from & clients) != 0 ? f->to : f->from;
	replica_set others = set_below(sim->replicas_count) & ~node;
	bool distant = sim->config->search && f->kind == FAULT_SLOW &&
		       f->amount <= sim->options.view_timeout_ns / SWARM_DISTANT_PART;
	/* A short log may then serve one client per round trip or write. */
	bool crowd = sim->config->search && sim->options.clients >= CROWD_CLIENTS;
	/* And a leader slows down for a laggard, until that has missed too many states. */
	bool lags = f->kind == FAULT_UNHEARD && f->type == MESSAGE_BLOCKS;
	if (distant || lags || (crowd && f->kind == FAULT_SLOW_DISK))
		sim->service.excused =
		    max_u64(sim->service.excused, sim->options.clients / PACED_SLOTS);
	/* Distance is no fault. */
	play.distant |= distant;
	if (distant)
		return true;
	/* Clients need to reach only one replica, which then has to stay. */
	if (sim->config->search && f->from == clients && set_count(node) > 1) {
		if (sim->service.impaired != 0 || play.reached != 0 || (others & ~sim->core) != 0)
			return false;
		play.reached = others;
		return true;
	}
	/* One sequencer has to work. */
	replica_set sequencers =
	    set_range(sim->replicas_count + sim->clients_count, sim->sequencers_count);
	bool loses = f->kind != FAULT_SLOW && f->kind != FAULT_BACKLOG;
	replica_set lossy = play.lossy | (loses ? node & sequencers : 0);
	if (lossy != 0 && lossy == sequencers)
		return false;
	play.lossy = lossy;
	const struct fault loss = {.kind = FAULT_CRASH, .end_ns = FAULT_NEVER, .from = node};
	/* A replica that only misses requests still votes, so one such does not count. In a search
	 * it does: clients may have missed its replies. */
	bool spared = f->kind == FAULT_ONE_WAY && f->from == clients && play.cut_off == 0 &&
		      swarm_is_focused(sim->config->preset, sim->config->seed) &&
		      sim->options.faults > 0 && !sim->config->search;
	if ((!spared && steps_exceed(sim, &loss)) ||
	    (node & (sim->config->protocol.needed | play.reached)) != 0)
		return false;
	replica_set replica = node & set_below(sim->replicas_count);
	sim->steps.lost |= replica;
	sim->service.impaired |= node & (replica | ~sim->liars); /* twins do not count again */
	/* A hung disk may cost four of its earlier writes, and a leap has just prolonged those. */
	if (f->kind == FAULT_SLOW_DISK && sim->config->protocol.byzantine &&
	    (play.prolonged & node) != 0 &&
	    sim->now_ns - play.leaped_ns < sim->options.view_timeout_ns)
		sim->service.excused = max_u64(sim->service.excused, 1U << BACKOFF_DOUBLINGS_MAX);
	if (f->from == clients)
		play.cut_off |= replica;
	else if (f->kind == FAULT_SLOW_DISK &&
		 f->amount < ADAPT_TIMEOUTS * sim->options.view_timeout_ns)
		play.slow |= replica;
	else
		sim->core &= ~node;
	return true;
}

bool
swarm_search_admit(struct sim *sim, const struct fault *f)
{
	replica_set replicas = f->from & set_below(sim->replicas_count);
	sim->disturbed |= f->kind == FAULT_CORRUPT;
	if (!fault_is_lie(f->kind) && f->kind != FAULT_FLOOD && f->kind != FAULT_RESTART_LOOP &&
	    !(f->kind == FAULT_WALL_CLOCK && sim->options.mode->trusted))
		return true;
	if (steps_exceed(sim, &(struct fault){.kind = FAULT_SILENT, .from = replicas}) ||
	    (replicas & play.reached) != 0)
		return false;
	sim->steps.lost |= replicas;
	return true;
}
