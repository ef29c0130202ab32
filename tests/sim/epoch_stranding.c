/* SPDX-License-Identifier: Apache-2.0 */
/* Plots in which replicas begin the last epoch without a state. See epochs.h. One thread. */
#include "epochs_inner.h"
#include "protocols/cft/viewstamped/replica.h"

#define SECOND_NS UINT64_C(1000000000)

enum {
	HEAD_INTERVALS = 6, /* of load at most, which takes the others beyond the opening's hold */
	ANSWER_TIMEOUTS = 40,
	RESTART_TIMEOUTS = 20,
	TURN_TIMEOUTS = 10000,
	RESUME_S = 3, /* after which a transfer asks again, however long it was starved */
};

static uint64_t
below(uint64_t bound)
{
	return random_below(&world.random, bound);
}

static uint64_t
timeouts_ns(uint64_t count)
{
	return count * epoch_newest()->sim.options.view_timeout_ns;
}

static bool
have_all_turned(void)
{
	const struct epoch *e = epoch_newest();
	for (uint16_t i = 0; i < e->sim.replicas_count; i++) {
		if (e->sim.nodes[i].absent)
			return false;
	}
	for (uint16_t i = 0; i < world.seats_count; i++) {
		if (world.clients[i].epoch != e)
			return false;
	}
	return e->stop_ns == FAULT_NEVER;
}

static void
serve_until(uint64_t head)
{
	uint64_t wait_ns = timeouts_ns(ANSWER_TIMEOUTS);
	wait_ns += world.stranding.starved == 0 ? RESUME_S * SECOND_NS : 0;
	while (epoch_newest()->sim.oracle.head < head) {
		clients_allow(1, false);
		if (!world_run(world.now_ns + wait_ns, clients_are_quiet))
			epochs_stuck_fail("a replica without a state stops the service");
	}
}

static void
power_cut(struct sim_node *node)
{
	node->unplugged = true;
	node_down(node);
	node->sim->fault_edge_ns = world.now_ns + 1;
	(void)world_run(world.now_ns + timeouts_ns(RESTART_TIMEOUTS), NULL);
}

/* From a snapshot of a later checkpoint, if there is one. */
static void
restart(struct sim_node *node)
{
	replica_snapshot_soon(node->replica);
	node_wake(node);
	(void)world_run(world.now_ns + timeouts_ns(RESTART_TIMEOUTS), NULL);
	power_cut(node);
}

/* Returns the last epoch. */
static struct sim *
turn_await(replica_set victims)
{
	world.stranding.starved = world.stranding.stateless = victims;
	if (!world_run(world.now_ns + timeouts_ns(TURN_TIMEOUTS), have_all_turned))
		epochs_stuck_fail("no next epoch");
	return &epoch_newest()->sim;
}

/*
 * One of three or four replicas cannot fetch a state while the others work and drop the opening
 * state. Where replicas do not lie, another one then fails, and the rest must go on serving.
 */
void
epochs_stranding_play(void)
{
	struct stranding *s = &world.stranding;
	uint16_t count = epoch_newest()->sim.replicas_count;
	check(count > 1);
	uint16_t victim = (uint16_t)below(count);
	struct sim *sim = turn_await(replica_bit(victim));
	bool may_fail = !sim->config->protocol.byzantine;
	uint64_t interval = sim->options.checkpoint_interval;
	uint64_t head = below(HEAD_INTERVALS * interval);
	serve_until(below(head + 1));
	s->cut_off = world_chance(3) ? s->stateless : 0;
	serve_until(head);
	for (uint16_t i = 0; i < count && sim->options.data != NULL; i++) {
		if (i != victim && s->cut_off == 0 && !world_chance(4))
			restart(&sim->nodes[i]);
	}
	/* The victim's log gets longer than that of the replica that will be left, if it has room.
	 */
	uint16_t left = (uint16_t)((victim + 1 + below(count - 1U)) % count);
	s->cut_off = 0;
	if (may_fail && world_chance(2)) {
		s->cut_off = replica_bit(left);
		clients_allow(1, false);
		(void)world_run(world.now_ns + timeouts_ns(ANSWER_TIMEOUTS), clients_are_quiet);
	}
	/* The failure may interrupt the transfer of a later checkpoint. */
	s->opening_passes = true;
	if (world_chance(2))
		(void)world_run(world.now_ns + RESUME_S * SECOND_NS, NULL);
	s->cut_off = may_fail ? set_below(count) & ~s->stateless & ~replica_bit(left) : 0;
	(void)world_run(world.now_ns + below(timeouts_ns(ANSWER_TIMEOUTS)), NULL);
	s->starved = 0;
	serve_until(sim->oracle.head + HEAD_INTERVALS * interval);
	s->cut_off = 0;
}

/* ---- A power cut before the fetched state is saved ---------------------------------- */

enum { LEADER, SURVIVOR, VICTIM };

static struct sim_script plain; /* the epoch's own, while a plot filters messages */

bool
epochs_holds_back(const struct snapshots *snapshots)
{
	return snapshots == world.stranding.held_back;
}

static bool
victim_has_state(void)
{
	const struct replica *r = epoch_newest()->sim.nodes[VICTIM].replica;
	return r->opening_state != OPENING_MISSING && !r->transfer.active;
}

/* The victim gets a state, and journals more than a log beyond it before it is saved. */
static void
unsaved_state_lose(struct sim *sim, const struct sim_script *then)
{
	world.stranding.held_back = sim->nodes[VICTIM].replica->archive.snapshots;
	world.stranding.starved = 0;
	if (!world_run(world.now_ns + RESUME_S * SECOND_NS, victim_has_state))
		epochs_stuck_fail("no state is fetched");
	epoch_newest()->script = *then;
	serve_until(sim->oracle.head + 4ULL * sim->options.checkpoint_interval);
	world.stranding.held_back = NULL;
	bool lost = sim->nodes[VICTIM].replica->archive.retention.fetched != 0;
	power_cut(&sim->nodes[VICTIM]);
	/* Replay has skipped those records. On top of a later snapshot it would not. */
	if (lost && sim->nodes[VICTIM].replica->archive.retention.counters.compactions == 0)
		sim_fail(sim, "restart: records that build on a lost state stay in the journal");
}

void
epochs_unsaved_state_play(void)
{
	struct sim *sim = turn_await(replica_bit(VICTIM));
	serve_until(2ULL * sim->options.checkpoint_interval);
	restart(&sim->nodes[LEADER]);
	restart(&sim->nodes[SURVIVOR]);
	unsaved_state_lose(sim, &epoch_newest()->script);
}

static bool
has_second_checkpoint(void)
{
	const struct sim *sim = &epoch_newest()->sim;
	return sim->oracle.head >= 2ULL * sim->options.checkpoint_interval;
}

static bool
split_passes(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct message_header *h = (const void *)p->packet->data;
	bool between = p->from + p->to == LEADER + SURVIVOR;
	bool opening = p->to == SURVIVOR && h->type == MESSAGE_FETCH && h->seq == 0;
	return !(between && has_second_checkpoint()) && !opening && plain.message(self, sim, p);
}

/* The same in Raft, whose log is shorter: the next leader has only the first checkpoint. */
void
epochs_unsaved_contained_play(void)
{
	struct sim *sim = turn_await(replica_bit(VICTIM));
	plain = epoch_newest()->script;
	epoch_newest()->script.message = split_passes;
	for (uint32_t i = 0; i < TURN_TIMEOUTS && !has_second_checkpoint(); i++) {
		clients_allow(1, false);
		(void)world_run(world.now_ns + timeouts_ns(1) / 4, has_second_checkpoint);
	}
	restart(&sim->nodes[LEADER]);
	unsaved_state_lose(sim, &plain);
}

/* A replica that has lost its disk takes the whole log of a young epoch, but gets no state yet. */
void
epochs_slow_recovery_play(void)
{
	struct sim *sim = turn_await(replica_bit(VICTIM));
	sim->nodes[VICTIM].forgets = true;
	power_cut(&sim->nodes[VICTIM]);
	world.stranding.starved = 0;
}

/* ---- Two replicas without a state, near each other ---------------------------------- */

enum { PAIR = 0x3, FAR_PART = 20 };

static bool
far_passes(void *self, struct sim *sim, struct sim_passage *p)
{
	if (set_has(PAIR, p->from) != set_has(PAIR, p->to))
		p->later_ns += timeouts_ns(1) / FAR_PART;
	return plain.message(self, sim, p);
}

/* One of them is made the leader, and must not hand over to the other. */
void
epochs_stateless_pair_play(void)
{
	struct sim *sim = turn_await(PAIR);
	plain = epoch_newest()->script;
	epoch_newest()->script.message = far_passes;
	struct sim_node *leader = &sim->nodes[sim_leader(sim)];
	leader->machine->step_down(node_machine(leader, 0), 0);
	(void)world_run(world.now_ns + timeouts_ns(1), NULL);
	serve_until(sim->oracle.head + sim->options.checkpoint_interval);
	world.stranding.starved = 0;
}

/* ---- A late offer, in the VR family ------------------------------------------------- */

static struct {
	struct packet *fetch; /* the victim's first FETCH for entries */
	uint64_t unheard;     /* nobody is told that this slot is committed */
} late;

static const struct vr *
vr_at(uint16_t replica)
{
	return node_machine(&epoch_newest()->sim.nodes[replica], 0);
}

static bool
late_passes(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct message_header *h = (const void *)p->packet->data;
	if (p->from == VICTIM && p->to == LEADER && h->type == VR_FETCH && late.fetch == NULL)
		late.fetch = packet_make(p->packet->data, p->packet->size);
	if (p->from == LEADER && h->type != BFT_CHECKPOINT &&
	    vr_at(LEADER)->log.committed >= late.unheard)
		return false;
	return plain.message(self, sim, p);
}

static bool
victim_fetches(void)
{
	return vr_at(VICTIM)->apply.moving;
}

/*
 * The victim's log reaches the survivor's last checkpoint. A late FETCH makes the leader offer the
 * next one, and then the leader fails. The victim must settle for the survivor's.
 */
void
epochs_late_offer_play(void)
{
	struct stranding *s = &world.stranding;
	struct sim *sim = turn_await(replica_bit(VICTIM));
	uint64_t interval = sim->options.checkpoint_interval;
	plain = epoch_newest()->script;
	late.fetch = NULL;
	late.unheard = UINT64_MAX;
	epoch_newest()->script.message = late_passes;
	s->cut_off = s->stateless;
	uint64_t missed = sim->oracle.head + 1;
	serve_until(missed);
	s->cut_off = 0;
	serve_until(3 * interval - 1);
	restart(&sim->nodes[SURVIVOR]);
	late.unheard = 3 * interval;
	/* Until the leader's log has dropped the entry that the FETCH asks for. */
	for (uint64_t i = 0; i < interval && vr_at(LEADER)->log.last < late.unheard + missed; i++) {
		clients_allow(1, false);
		(void)world_run(world.now_ns + timeouts_ns(1) / 8, clients_are_quiet);
	}
	(void)world_run(world.now_ns + timeouts_ns(1) / 4, NULL);
	if (late.fetch != NULL)
		link_emit(
		    sim, (struct sim_passage){
			     .from = VICTIM, .to = LEADER, .packet = late.fetch, .copies = 1});
	(void)world_run(world.now_ns + timeouts_ns(1) / 2, victim_fetches);
	epoch_newest()->script = plain;
	s->cut_off = replica_bit(LEADER);
	s->starved = 0;
	serve_until(sim->oracle.head + HEAD_INTERVALS * interval);
	s->cut_off = 0;
}
