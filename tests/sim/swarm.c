/* SPDX-License-Identifier: Apache-2.0 */
/* Plays the steps of a swarm run under load. See swarm.h. One thread. */
#include "swarm.h"

#include <inttypes.h>
#include <string.h>

#include "novelty.h"
#include "obligation.h"
#include "protocols/common/numbers.h"
#include "protocols/common/timers.h"
#include "protocols/common/wire.h"
#include "search_rounds.h"
#include "swarm_play.h"

enum {
	STEP_EVENTS = 50000, /* that each step adds to the limit of a run: there may be hundreds */
	LEAP_EVENTS = 10000, /* that each leap adds: it forces a view change */
	STREAM_PLAY = 23,
	CUE_TIMEOUTS = 4,   /* a step begins without its cue after so many view timeouts */
	VIEW_TIMEOUTS = 16, /* the same, if it waits for a view, whose timeout may have doubled */
	LEAP_TIMEOUTS = 32,
	LEAP_HOPS = 12,	       /* between two leaps: enough for a view change */
	FETCHING_ROUNDS = 6,   /* of 20 timeouts, in which a leader may keep fetching states */
	TRANSFER_TRIPS = 16,   /* that are allowed on top of ADAPT_TIMEOUTS */
	CATCH_UP_WRITES = 128, /* likewise, of the only replica that gets stamped requests */
	CONFINED_TIMEOUTS = 20,
	SPEED_ROUNDS = 20,
	CALM_TIMEOUTS = 4,
	CALM_HOPS = 16, /* of a request that meets several collisions */
	SEARCH_INTERVAL_MAX = 16,
};

struct play play;

static const struct sim_history *
history_of(const struct sim *sim)
{
	return sim->config->search ? sim->config->protocol.hooks->history : NULL;
}

void
swarm_steps_take(struct sim *sim)
{
	uint32_t count = 0;
	play = (struct play){.awaited = CUES_COUNT};
	play.pace_ns = sim->options.view_timeout_ns >> sim_draw(sim, STREAM_PLAY, 0) % 4;
	if (history_of(sim) != NULL)
		history_of(sim)->reset();
	for (uint32_t i = 0; i < sim->schedule.count; i++) {
		struct fault f = sim->schedule.list[i];
		if (fault_is_lie(f.kind) || fault_is_client(f.kind))
			sim->liars |= f.from;
		sim->disturbed |= f.kind == FAULT_CORRUPT && !sim->config->search;
		if (f.step != 0)
			schedule_add(&sim->cued, &f);
		else
			sim->schedule.list[count++] = f;
	}
	sim->schedule.count = count;
	sim->steps.any = true;
	/* In a search a liar counts from its first lie, which may be its time of day. */
	if (!sim->config->search || sim->config->timed)
		sim->steps.lost = sim->liars & set_below(sim->replicas_count);
}

/* ---- Cues ----------------------------------------------------------------------- */

static void
cue_offer(enum fault_cue cue, bool given, uint16_t actor)
{
	if (!given || play.awaited != cue)
		return;
	play.awaited = CUES_COUNT;
	play.actor = actor;
}

/*
 * One replica has to get a request executed. But a client that has missed the replies of the others
 * must be able to ask them, so its links return once that replica answers, and its wait restarts.
 */
static void
client_links_restore(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_ONE_WAY &&
		    f->to == (set_below(sim->replicas_count) & ~play.reached)) {
			sim_fault_end(sim, sim->active[i]);
			sim->service.current_ns = sim->service.ready_ns = sim->now_ns;
		}
	}
}

static bool
is_cut(const struct sim *sim, const struct sim_passage *passage)
{
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if ((f->kind == FAULT_ONE_WAY || f->kind == FAULT_PARTITION) &&
		    set_has(f->from, passage->from) && set_has(f->to, passage->to))
			return true;
	}
	return false;
}

static bool
is_reply(const struct sim *sim, const struct sim_passage *passage)
{
	uint8_t type = ((const struct message_header *)(const void *)passage->packet->data)->type;
	return sim->nodes[passage->to].client != NULL &&
	       (type == MESSAGE_REPLY || type == MESSAGE_REPLY_LOST || type == MESSAGE_SEGMENT ||
		   type == BFT_REPLY_DIGEST);
}

/* A segment does not tell which request it answers. */
static void
reply_note(const struct sim *sim, const struct message_header *h)
{
	bool whole = h->type != MESSAGE_SEGMENT;
	if (h->instance >= sim->options.clients ||
	    (whole && h->seq <= play.replied[h->instance].timestamp))
		return;
	if (whole)
		play.replied[h->instance].timestamp = h->seq;
	play.replied[h->instance].operation = sim->oracle.slots[h->instance].count;
}

/*
 * A client node that reaches one replica gets its links back if it has waited long for replies that
 * this one cannot give: those of others, or its own while the load outpaces its state transfer.
 */
static void
confinement_follow(struct sim *sim, const struct sim_passage *passage)
{
	const struct fault *load = play.full_load;
	const struct message_header *h = (const void *)passage->packet->data;
	if (!set_has(load->from, passage->from) || sim->now_ns < play.confined_ns)
		return;
	bool answers = sim->config->protocol.byzantine && is_reply(sim, passage) &&
		       set_has(load->to, passage->to) && h->instance == play.awaited_client;
	const struct oracle_slot *slot = &sim->oracle.slots[play.awaited_client];
	bool outpaced =
	    sim->nodes[passage->from].replica->transfer.active &&
	    (play.replied[play.awaited_client].operation == slot->count || sim_recovers(sim));
	if (!answers && !outpaced)
		return;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_ONE_WAY && f->end_ns != FAULT_NEVER &&
		    (f->from == load->to || f->to == load->to))
			sim_fault_end(sim, sim->active[i]);
	}
}

static void
search_sent(struct sim *sim, struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	const struct sim_node *sender = &sim->nodes[passage->from];
	novelty_sent(sender, header);
	rounds_sent(passage);
	if (sim->liars != 0) {
		lie_preempt(sim, passage);
		lie_mirror(sim, passage);
		lie_chase(sim, passage);
	}
	if (set_has(play.reached, passage->from) && sim->now_ns >= sim->around.horizon_ns &&
	    is_reply(sim, passage))
		client_links_restore(sim);
	if (is_reply(sim, passage) && !set_has(sim->liars, sender->identity))
		reply_note(sim, header);
	if (play.full_load != NULL)
		confinement_follow(sim, passage);
	if (history_of(sim) != NULL && sim->liars != 0)
		history_of(sim)->hear(sim, passage);
	if (header->type != sim->config->protocol.known->leader_type || sender->replica == NULL ||
	    node_view(sender) < play.proposed || is_cut(sim, passage))
		return;
	play.proposed = node_view(sender) + 1;
	cue_offer(CUE_PROPOSED, true, sender->identity);
}

/* The rarer a type has been so far, the likelier its message is the cue. */
void
swarm_sent(struct sim *sim, struct sim_passage *passage)
{
	const struct message_header *header = (const void *)passage->packet->data;
	uint64_t count = ++play.sent[header->type];
	if (sim->config->search)
		search_sent(sim, passage);
	if (play.awaited != CUE_SENT || passage->from >= sim->replicas_count ||
	    random_below(&play.random, 3 + count * count / 16) != 0)
		return;
	cue_offer(CUE_SENT, true, passage->from);
	if (passage->to < sim->replicas_count)
		play.peer = passage->to;
}

static void
replica_watch(struct sim_node *node)
{
	const struct replica *r = node->replica;
	struct seen *before = &play.seen[node->index];
	struct seen now = {
	    node_view(node), r->stable, executor_position(&r->executor), r->transfer.active};
	cue_offer(CUE_LEFT, now.view > before->view, node->index);
	cue_offer(CUE_STABLE, now.stable > before->stable, node->index);
	cue_offer(CUE_EXECUTED, now.position > before->position, node->index);
	cue_offer(CUE_FETCHING, now.fetching && !before->fetching, node->index);
	cue_offer(CUE_FETCHED, !now.fetching && before->fetching, node->index);
	if (node->wrote && play.awaited == CUE_WRITTEN)
		cue_offer(CUE_WRITTEN, random_below(&play.random, 8) == 0, node->index);
	*before = now;
}

static void
search_watch(struct sim *sim)
{
	novelty_burst(node_running());
	for (uint32_t i = 0; history_of(sim) != NULL && i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_HISTORY)
			history_of(sim)->tell(sim, f);
	}
}

/* ---- Load ----------------------------------------------------------------------- */

/* The unit of loads. A search draws longer intervals so that checkpoints are rare. */
static uint64_t
interval_of(const struct sim *sim)
{
	return min_u32(sim->options.checkpoint_interval,
	    sim->config->search ? SEARCH_INTERVAL_MAX : UINT32_MAX);
}

static void
ask(struct sim *sim, uint64_t count)
{
	if (sim->operations < sim->oracle.asked + count)
		sim->operations = sim->oracle.asked + count;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		node_wake(&sim->nodes[sim->replicas_count + i]);
}

/* One event, or one round of requests. */
static void
advance(struct sim *sim, uint64_t end_ns)
{
	if (sim->now_ns >= play.round_ns) {
		ask(sim, 1 + random_below(&play.random, 3));
		play.round_ns = sim->now_ns + 1 + random_below(&play.random, 2 * play.pace_ns);
	}
	uint64_t until_ns = play.round_ns < end_ns ? play.round_ns : end_ns;
	uint64_t bursts = sim->report->bursts;
	if (!sim_event(sim, until_ns))
		sim->now_ns = until_ns;
	if (sim->report->bursts == bursts || node_running()->index >= sim->replicas_count)
		return;
	replica_watch(node_running());
	if (sim->config->search)
		search_watch(sim);
}

static void
elapse(struct sim *sim, uint64_t span_ns)
{
	for (uint64_t end_ns = sim->now_ns + span_ns; sim->now_ns < end_ns;)
		advance(sim, end_ns);
}

static uint64_t
load_steps(const struct sim *sim)
{
	uint64_t given = sim->config->load_steps_max;
	return given != 0 ? given : (uint64_t)ADAPT_TIMEOUTS * STEP_EVENTS;
}

/* False: the time is up first. */
static bool
advance_to_cue(struct sim *sim, enum fault_cue cue, uint64_t answers, uint64_t end_ns)
{
	answers += sim->oracle.answered;
	play.awaited = cue;
	while (play.awaited != CUES_COUNT && sim->now_ns < end_ns) {
		advance(sim, end_ns);
		cue_offer(CUE_ANSWERED, sim->oracle.answered >= answers, play.actor);
		cue_offer(CUE_LOADED, sim->oracle.answered >= answers, play.actor);
		if (play.awaited == CUE_RECOVERED)
			cue_offer(CUE_RECOVERED, !sim_recovers(sim), play.actor);
	}
	bool given = play.awaited == CUES_COUNT;
	play.awaited = CUES_COUNT;
	return given;
}

void
swarm_wait(struct sim *sim, const struct swarm_wait *wait)
{
	random_init(&play.random, wait->seed, STREAM_PLAY);
	memset(play.sent, 0, sizeof(play.sent));
	sim->steps_max += LEAP_EVENTS;
	ask(sim, wait->operations);
	for (uint64_t end_ns = sim->now_ns + wait->most_ns; sim->now_ns < end_ns;) {
		sim_clocks_leap(sim, wait->hurried, sim->options.view_timeout_ns / 4);
		if (advance_to_cue(
			sim, wait->cue, 1, min_u64(end_ns, sim->now_ns + wait->every_ns)))
			break;
	}
}

static void
cue_await(struct sim *sim, const struct fault *f)
{
	bool view_due = f->cue == CUE_PROPOSED && sim->config->protocol.known->rotates;
	uint64_t end_ns =
	    sim->now_ns + (view_due ? VIEW_TIMEOUTS : CUE_TIMEOUTS) * sim->options.view_timeout_ns;
	uint64_t answers = 1;
	/* A step's choices do not depend on earlier ones, which the shrinker leaves out. */
	random_init(&play.random, sim_draw(sim, STREAM_PLAY, f->step), STREAM_PLAY);
	if (f->cue == CUE_LOADED) {
		uint64_t intervals = sim->config->search ? PICK(&play.random, 2, 4, 4, 8) : 8;
		answers += random_below(
		    &play.random, intervals * interval_of(sim) * sim->options.instances);
		ask(sim, answers);
	}
	if (f->cue != CUE_TIME)
		(void)advance_to_cue(sim, f->cue, answers, end_ns);
	elapse(sim, f->lag_ns);
	/* While the step waits, each twin repeats itself to every replica and twin. */
	uint64_t twins = (uint64_t)sim->nodes_count - sim->replicas_count - sim->clients_count -
			 sim->sequencers_count;
	sim->steps_max += STEP_EVENTS * (1 + twins * sim->options.instances);
	trace_note(sim, "step %u, on cue %s", f->step, cue_name(f->cue));
}

/* ---- Faults --------------------------------------------------------------------- */

replica_set
swarm_roles_resolve(const struct sim *sim, replica_set mask)
{
	replica_set nodes = mask & (ROLE_LEADER - 1);
	nodes |= (replica_set)((mask & ROLE_LEADER) != 0) << sim_leader(sim);
	nodes |= (replica_set)((mask & ROLE_ACTOR) != 0) << play.actor;
	if ((mask & ROLE_BACKUPS) != 0)
		nodes |= set_below(sim->replicas_count) & ~replica_bit(sim_leader(sim));
	return nodes | (replica_set)((mask & ROLE_PEER) != 0) << play.peer;
}

static void
leaps_make(struct sim *sim, const struct fault *f)
{
	const struct sim_surroundings *a = &sim->around;
	trace_note(sim, "clocks leap %" PRIu64 " times", f->amount);
	sim->report->faults[FAULT_LEAPS] += f->amount;
	/* At each leap all clients retry, and all replicas may relay that to each other. */
	uint64_t relays = (uint64_t)sim->options.clients * sim->nodes_count * sim->nodes_count;
	sim->steps_max += f->amount * (LEAP_EVENTS + relays);
	ask(sim, 1);
	play.prolonged = 0;
	for (uint64_t i = 0; i < f->amount; i++) {
		elapse(sim, LEAP_HOPS * (a->delay_min_ns + a->delay_spread_ns + a->disk_ns));
		sim_clocks_leap(sim, f->from, LEAP_TIMEOUTS * sim->options.view_timeout_ns);
		play.leaped_ns = sim->now_ns;
		for (uint16_t k = 0; k < sim->replicas_count; k++) {
			if (sim->nodes[k].disk != NULL && sim->nodes[k].disk->writes_count > 0)
				play.prolonged |= replica_bit(k);
		}
	}
}

/* Gives up after two turns of all replicas: an election may never choose this one. */
static void
leader_await(struct sim *sim, const struct fault *f)
{
	replica_set all = set_below(sim->nodes_count);
	if (set_has(f->from, sim_leader(sim)))
		return;
	uint32_t outage = sim_fault_add(sim, &(struct fault){.kind = FAULT_UNHEARD,
						 .end_ns = FAULT_NEVER - 1,
						 .from = all & ~f->to,
						 .to = all,
						 .amount = sim_normal_case(sim)});
	for (uint32_t left = 2u * sim->replicas_count; left > 0; left--) {
		uint64_t view = sim->view_common;
		uint64_t end_ns = sim->now_ns + VIEW_TIMEOUTS * sim->options.view_timeout_ns;
		while (sim->view_common == view && sim->now_ns < end_ns)
			advance(sim, end_ns);
		if (sim->view_common == view || set_has(f->from, sim_leader(sim)))
			break;
	}
	sim_fault_end(sim, outage);
}

void
swarm_fault_start(struct sim *sim, struct fault f)
{
	if (sim->config->search && !swarm_search_admit(sim, &f))
		return;
	/* Liars follow the roles from view to view: lie.c. */
	if (!fault_is_lie(f.kind)) {
		f.from = swarm_roles_resolve(sim, f.from);
		f.to = swarm_roles_resolve(sim, f.to);
		if (f.end_ns == FAULT_NEVER && !swarm_lasting_admit(sim, &f))
			return;
	}
	/* A trusted counter cannot retract a proposal whose time is wrong: its replica is faulty.
	 */
	if (f.kind == FAULT_WALL_CLOCK && sim->options.mode->trusted)
		sim->steps.lost |= f.from;
	if (f.kind == FAULT_UNHEARD && f.amount >> FAULT_VIEWS_SHIFT == 1 && play.proposed > 0)
		f.amount = play.proposed << FAULT_VIEWS_SHIFT | (uint32_t)f.amount;
	if (f.kind == FAULT_PARTITION)
		f.to &= ~f.from;
	if (f.end_ns != FAULT_NEVER)
		f.end_ns += sim->now_ns;
	if (f.kind == FAULT_CLOG && f.end_ns > play.drained_ns)
		play.drained_ns = f.end_ns;
	f.step = 0;
	sim_fault_add(sim, &f);
	faults_turn(sim);
}

/* A disk that stalls for several timeouts is sound only when its last such write is through. */
static void
stalled_writes_drain(const struct sim *sim)
{
	for (replica_set left = sim->core; left != 0; left &= left - 1) {
		const struct disk_fake *disk = sim->nodes[set_first(left)].disk;
		for (uint32_t i = 0; disk != NULL && i < disk->writes_count; i++) {
			if (disk->writes[i].due_ns > sim->now_ns + 2 * sim->options.view_timeout_ns)
				play.drained_ns = max_u64(play.drained_ns, disk->writes[i].due_ns);
		}
	}
}

/* Ends all faults but the lasting ones, and sets the horizon. */
static void
heal(struct sim *sim)
{
	uint64_t horizon_ns = sim->now_ns;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_BLACK_HOLE || f->kind == FAULT_BACKLOG)
			swarm_degradation_excuse(sim);
		if (f->end_ns == FAULT_NEVER)
			continue;
		if (f->kind == FAULT_JITTER || f->kind == FAULT_SLOW ||
		    f->kind == FAULT_SLOW_DISK || f->kind == FAULT_BURSTS)
			horizon_ns += 2 * f->amount;
		if (f->kind == FAULT_SLOW_BATCHES)
			play.drained_ns = max_u64(play.drained_ns, sim->now_ns + f->amount);
		sim_fault_end(sim, sim->active[i]);
	}
	faults_turn(sim);
	if (sim->config->search)
		stalled_writes_drain(sim);
	sim->around.horizon_ns = horizon_ns > play.drained_ns ? horizon_ns : play.drained_ns;
	sim->view_healed = sim->report->view_max;
	trace_note(sim, "only lasting faults are left");
}

/* State transfers that the leader has begun, in a Byzantine mode, if its disk is slow. */
static uint64_t
slow_leader_transfers(struct sim *sim)
{
	const struct replica *r = sim->nodes[sim_leader(sim)].replica;
	bool slow = sim->config->protocol.byzantine && set_has(play.slow, sim_leader(sim));
	return slow && r != NULL ? r->transfer.counters.begun : 0;
}

/*
 * Clients that reach only backups do not wait for a timer each time, nor does any client wait for a
 * leader's slow disk; or they get another leader.
 */
static void
speed_judge(struct sim *sim)
{
	uint64_t timeout_ns = sim->options.view_timeout_ns;
	uint64_t transfers = slow_leader_transfers(sim);
	/* A disk counts as slow only after many writes. */
	if (play.slow != 0) {
		ask(sim, 2ull * SPEED_ROUNDS * sim->options.clients);
		elapse(sim, 15 * timeout_ns);
	}
	elapse(sim, 15 * timeout_ns);
	/* Each of its 17 samples may wait for a snapshot. */
	if (sim->config->protocol.byzantine && set_has(play.slow, sim_leader(sim)))
		elapse(sim, 20 * timeout_ns);
	/* Or for the snapshots of many states that it fetches in a row. */
	for (uint32_t i = 0; i < FETCHING_ROUNDS && slow_leader_transfers(sim) > transfers; i++) {
		transfers = slow_leader_transfers(sim);
		ask(sim, 2ull * SPEED_ROUNDS * sim->options.clients);
		elapse(sim, 20 * timeout_ns);
	}
	uint64_t view = sim->view_common;
	uint64_t end_ns =
	    sim->now_ns + SPEED_ROUNDS * timeout_ns / (play.cut_off != 0 ? 2 : SWARM_SLOW_PART);
	ask(sim, (uint64_t)SPEED_ROUNDS * sim->options.clients);
	while (sim->oracle.asked < sim->operations && sim_event(sim, end_ns))
		;
	if (sim->oracle.asked >= sim->operations || sim->view_common != view)
		return;
	/* A power cut may have undone its leaving for this view. Then it is only a backup. */
	if (set_has(play.slow, sim_leader(sim)) && node_view(&sim->nodes[sim_leader(sim)]) >= view)
		sim_fail(
		    sim, "speed: the leader stays, and each operation waits for its slow disk");
	if (set_has(play.cut_off, sim_leader(sim)))
		sim_fail(sim, "speed: clients do not reach the leader, which stays, and an "
			      "operation takes over half a view timeout");
}

/* Replicas that order requests by arrival resolve a reordering by messages, without a timer. */
static void
latency_judge(struct sim *sim)
{
	const struct sim_surroundings *a = &sim->around;
	uint64_t most_ns = CALM_HOPS * (a->delay_min_ns + a->delay_spread_ns) +
			   sim->plan.protocol.batch_timeout_ns;
	uint32_t late = 0;
	if (sim->sequencers_count == 0 || sim->config->protocol.byzantine || sim->liars != 0 ||
	    sim->service.impaired != 0 || play.reached != 0 || sim->options.data != NULL ||
	    sim->options.clients > 4 || swarm_is_strained(sim->config->preset, sim->config->seed))
		return;
	/* A follower's log must hold this round, the one before, and requests that lost a slot. */
	if (sim->plan.protocol.checkpoint_interval <= sim->options.clients)
		return;
	/* Segments that find no reassembly buffer are lost, and that does take a timer. */
	if (sim->plan.protocol.request_size_max > sim->plan.envelope_size &&
	    sim->plan.assemblies_count <
		2 * sim->options.clients * (sim->replicas_count + sim->sequencers_count - 1U))
		return;
	elapse(sim, CALM_TIMEOUTS * sim->options.view_timeout_ns);
	for (uint32_t i = 0; i < SPEED_ROUNDS; i++) {
		uint64_t begun_ns = sim->now_ns;
		ask(sim, sim->options.clients);
		sim_serve(sim);
		late += sim->now_ns - begun_ns > most_ns;
	}
	if (late > SPEED_ROUNDS / 4)
		sim_fail(sim,
		    "speed: nothing is faulty, but %u of %d rounds of requests wait for a timer",
		    late, SPEED_ROUNDS);
}

/* Each of a liar's turns can take the longest timeout twice. */
static uint64_t
adapt_timeouts(const struct sim *sim)
{
	uint64_t liars = set_count(sim->liars & set_below(sim->replicas_count));
	uint64_t timeouts = (1 + liars) * ADAPT_TIMEOUTS + sim->service.excused;
	uint64_t write_timeouts = 0;
	bool lossy = false;
	/* A quorum may need a laggard, whose transfer takes many round trips. */
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *f = &sim->schedule.list[sim->active[i]];
		if (f->kind == FAULT_SLOW && f->type == MESSAGE_BLOCKS)
			timeouts += TRANSFER_TRIPS * f->amount / sim->options.view_timeout_ns;
		/* Each leader may have to try each sequencer. */
		if (f->kind == FAULT_BLACK_HOLE && f->end_ns != FAULT_NEVER &&
		    set_first(f->from) >= sim->replicas_count + sim->clients_count) {
			timeouts += (uint64_t)sim->replicas_count * sim->sequencers_count
				    << BACKOFF_DOUBLINGS_MAX;
			lossy = true;
		}
		if (f->kind == FAULT_SLOW_DISK)
			write_timeouts = f->amount / sim->options.view_timeout_ns;
	}
	/* Their no-ops leave a slow last resort behind, and it takes turns to catch up. */
	if (lossy && write_timeouts > 4)
		timeouts += CATCH_UP_WRITES * write_timeouts;
	return timeouts + sim->config->grace;
}

/* False: the time is up first. */
static bool
answers_await(struct sim *sim, uint64_t count)
{
	uint64_t end_ns = sim->now_ns + adapt_timeouts(sim) * sim->options.view_timeout_ns;
	count += sim_answers_count(sim);
	sim->steps_max += load_steps(sim);
	while (sim_answers_count(sim) < count && sim->now_ns < end_ns)
		advance(sim, end_ns);
	return sim_answers_count(sim) >= count;
}

/* The oracle does not see an answer whose result is lost. At full load the next request shows it.
 */
static bool
client_waits(const struct sim *sim, uint32_t index, uint32_t operation)
{
	const struct oracle_slot *slot = &sim->oracle.slots[index];
	const struct client *client =
	    sim->nodes[sim->replicas_count + sim->slot_clients[index]].client;
	bool lost = play.full_load != NULL ? slot->count > operation : client->counters.lost > 0;
	return !slot->faulty && operation > 0 && !lost &&
	       (slot->count < operation || !slot->list[operation - 1].answered);
}

/*
 * A shrunk pool serves a crowd in turns, each of which can take the longest timeout. So does a
 * short log behind a sequencer, whose batches must fit a frame. That excuses a wait only until each
 * client could have had two more answers than the `answers` at its start.
 */
static void
turn_await(struct sim *sim, uint32_t index, uint32_t operation, uint64_t answers)
{
	uint32_t held_max = sim->plan.protocol.held_max;
	uint64_t turns = held_max != 0 ? sim->options.clients / held_max : 0;
	uint64_t slots = UINT64_C(2) * sim->plan.protocol.checkpoint_interval;
	if (sim->sequencers_count != 0)
		turns = max_u64(turns, sim->options.clients / slots);
	uint64_t more = max_u64(turns << BACKOFF_DOUBLINGS_MAX, ADAPT_TIMEOUTS) - ADAPT_TIMEOUTS;
	uint64_t end_ns = sim->now_ns + more * sim->options.view_timeout_ns;
	while (client_waits(sim, index, operation) && sim->now_ns < end_ns &&
	       sim_answers_count(sim) - answers < UINT64_C(2) * sim->options.clients)
		advance(sim, end_ns);
}

/* A cluster may serve all clients but one. Awaits each one's present operation, and `more`. */
static void
each_client_await(struct sim *sim, uint32_t more)
{
	uint32_t first[SIM_SLOTS_MAX] = {0};
	for (uint32_t i = 0; i < sim->options.clients; i++)
		first[i] = sim->oracle.slots[i].count;
	for (uint32_t i = 0; i < sim->options.clients; i++) {
		const struct fault *load = play.full_load;
		/* With a type, only the client nodes in `to` can reach the cluster. */
		if (load != NULL && load->type != 0 &&
		    !set_has(load->to, sim->replicas_count + sim->slot_clients[i]))
			continue;
		uint32_t from = more > 0 ? first[i] : sim->oracle.slots[i].count;
		for (uint32_t operation = from; operation <= from + more; operation++) {
			uint64_t end_ns =
			    sim->now_ns + adapt_timeouts(sim) * sim->options.view_timeout_ns;
			play.awaited_client = i;
			play.confined_ns =
			    sim->now_ns + CONFINED_TIMEOUTS * sim->options.view_timeout_ns;
			uint64_t answers = sim_answers_count(sim);
			while (client_waits(sim, i, operation) && sim->now_ns < end_ns)
				advance(sim, end_ns);
			turn_await(sim, i, operation, answers);
			if (client_waits(sim, i, operation))
				sim_fail(sim,
				    "service: the cluster is slow, and never answers client %u", i);
		}
	}
}

/* The faults stay, and no lull helps a client that is at a disadvantage. */
static void
full_load_judge(struct sim *sim, const struct fault *f)
{
	if (sim->steps.quiet || play.reached != 0 ||
	    (f->from & (~sim->core | sim->service.impaired)) != 0)
		return;
	/* Liars may be deaf only if they have been admitted among the f faulty replicas. */
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *other = &sim->schedule.list[sim->active[i]];
		if (other->kind == FAULT_UNHEARD && (other->to & ~sim->liars) == 0 &&
		    (other->to & ~sim->steps.lost) != 0)
			return;
		if (steps_isolate_sequencers(sim, other))
			return;
	}
	trace_note(sim, "all clients ask without a pause");
	sim->steps_max += load_steps(sim);
	ask(sim, UINT32_MAX);
	play.full_load = f;
	each_client_await(sim, (uint32_t)f->amount);
	play.full_load = NULL;
	sim->operations = sim->oracle.asked;
}

/*
 * All other faults end. Timeouts must then grow until batches get through, even if empty proposals
 * and view changes are quick. Beside liars slow disks and links stay, too.
 */
static void
slow_batches_judge(struct sim *sim, struct fault f)
{
	replica_set liars = sim->liars & set_below(sim->replicas_count);
	if ((sim->liars != 0 && liars == 0) || sim->service.impaired != 0 || play.reached != 0)
		return;
	for (uint32_t i = 0; i < sim->active_count; i++) {
		const struct fault *other = &sim->schedule.list[sim->active[i]];
		bool slows = other->kind == FAULT_SLOW_DISK || other->kind == FAULT_SLOW ||
			     other->kind == FAULT_JITTER;
		if (other->end_ns != FAULT_NEVER && (!slows || liars == 0))
			sim_fault_end(sim, sim->active[i]);
	}
	faults_turn(sim);
	if (!answers_await(sim, sim->options.clients))
		sim_fail(sim,
		    "service: nothing is lost, and clients wait for %" PRIu64 " view timeouts",
		    adapt_timeouts(sim));
	/*
	 * If heartbeats queue behind it, a batch must cross its link within a timeout
	 * (docs/internals/transport.md). Sequencers have links of their own.
	 */
	sim->around.fifo &= sim->sequencers_count > 0;
	swarm_fault_start(sim, f);
	elapse(sim, f.amount);
	/* Each client may have one operation that was ordered before. */
	bool served = true;
	for (uint32_t i = 0; served && i <= sim->options.clients; i++)
		served = answers_await(sim, 1);
	if (!served)
		sim_fail(sim,
		    "service: batches are slow, and clients wait for %" PRIu64 " view timeouts",
		    adapt_timeouts(sim));
	if (liars != 0)
		each_client_await(sim, 0);
	play.drained_ns = max_u64(play.drained_ns, sim->now_ns + 2 * f.amount);
}

void
swarm_play(struct sim *sim)
{
	if (play.played == 0)
		sim->operations = 0;
	while (play.played < sim->cued.count) {
		const struct fault *f = &sim->cued.list[play.played++];
		if (f->step != sim->steps.begun) {
			cue_await(sim, f);
			sim->steps.begun = f->step;
			faults_turn(sim);
		}
		if (f->kind == FAULT_LEAPS)
			leaps_make(sim, f);
		else if (f->kind == FAULT_LEADER)
			leader_await(sim, f);
		else if (f->kind == FAULT_ROUND)
			rounds_play(sim, f);
		else if (f->kind == FAULT_SLOW_BATCHES && f->to <= set_below(sim->replicas_count))
			slow_batches_judge(sim, *f);
		else if (f->kind == FAULT_FULL_LOAD)
			full_load_judge(sim, f);
		else if (f->kind == FAULT_LOAD)
			ask(sim, f->amount);
		else
			swarm_fault_start(sim, *f);
	}
}

void
swarm_drive(struct sim *sim)
{
	swarm_play(sim);
	heal(sim);
	/* A further request could end a stall, and so hide it. */
	if (sim->config->search) {
		sim->operations = sim->oracle.asked;
		sim_serve(sim);
		/* A client could need any reply. Speculative modes act only once it retries. */
		if (sim->config->protocol.byzantine &&
		    (sim->config->protocol.protocol->flags & PROTOCOL_SPECULATIVE) == 0)
			core_settle(sim);
		obligation_await(sim);
		trace_note(sim, "all clients are answered, and ask again");
		if (!play.distant)
			latency_judge(sim);
	}
	replica_set hindered = play.cut_off != 0 ? play.cut_off : play.slow;
	if (hindered != 0 && play.reached == 0 && !play.distant &&
	    hindered == sim->service.impaired && sim->liars == 0 && sim->options.clients <= 4 &&
	    !sim->config->protocol.known->rotates)
		speed_judge(sim);
	/* A search heals so often that most of its clusters only pass the next checkpoint. */
	uint64_t intervals = sim->config->search && sim->config->seed % 3 != 0 ? 1 : 3;
	ask(sim, intervals * interval_of(sim) + sim->options.clients + sim->config->operations);
}
