/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The ending that looks for starvation. Most repairs run when a cluster pauses or a timer expires,
 * and other clients' load can prevent both. Or a cluster relies on that load to keep going, and
 * starves a client that asks alone. See search_moves.h.
 */
#include "search_draw.h"
#include "search_moves.h"

enum {
	STEPS_COUNT = 8, /* longer than this ending */
	ANSWERS_MAX = 4, /* that each client must get */
	SEQUENCER_GAP_TIMEOUTS = 8,
	FEW_CLIENTS = 8, /* a short log on a very slow disk serves so many within the deadline */
};

static void
link_add(struct drawer *d, enum fault_kind kind, replica_set from, replica_set to, uint64_t amount)
{
	add(d, (struct fault){.kind = kind, .from = from, .to = to, .amount = amount});
}

static void
client_hinder(struct drawer *d, replica_set client, replica_set replica)
{
	replica_set others = d->replicas & ~replica;
	/* Its requests are large, and so they trail later numbers. */
	if (d->sequencers != 0 && chance(d, 20)) {
		link_add(d, FAULT_SLOW_BATCHES, d->sequencers, d->replicas | client,
		    PICK(&d->random, 1, 3, 5, 9) * d->timeout_ns / 2);
		return;
	}
	if (chance(d, 25)) {
		link_add(d, FAULT_SLOW, client, some_of(d, d->all), span(d, 4 * d->timeout_ns));
		link_add(d, FAULT_LOSS, d->all, client, PICK(&d->random, 0, 300));
		return;
	}
	link_add(d, FAULT_ONE_WAY, client, others | (chance(d, 50) ? d->sequencers : 0), 0);
	if (!d->model->byzantine && chance(d, 50))
		link_add(d, FAULT_ONE_WAY, others, client, 0);
}

static void
replica_hinder(struct drawer *d, replica_set replica)
{
	enum fault_kind kind = PICK(&d->random, FAULT_SLOW, FAULT_JITTER, FAULT_BURSTS);
	uint64_t amount = PICK(&d->random, 1, 2, 4, 7, 12, 24) * d->timeout_ns / 8;
	if (d->model->durable && chance(d, 20))
		link_add(d, FAULT_SLOW_DISK, replica, 0, amount);
	else if (chance(d, 20))
		link_add(d, kind, some_of(d, d->all), some_of(d, d->all), amount);
	else if (chance(d, 50))
		link_add(d, kind, replica, d->replicas, amount);
	else
		link_add(d, kind, d->all, replica, amount);
}

static void
sequencers_hinder(struct drawer *d, replica_set replicas)
{
	uint64_t period_ns = (1 + below(d, SEQUENCER_GAP_TIMEOUTS)) * d->timeout_ns;
	link_add(d, FAULT_BURSTS, d->sequencers, replicas, period_ns);
	if (chance(d, 50))
		link_add(d, FAULT_BURSTS, replicas, d->sequencers, period_ns);
}

/* Only some leaders can work with a sequencer, and they must speak for the other replicas. */
static void
sequencers_cut(struct drawer *d, replica_set candidates, bool only_one)
{
	if (candidates == 0)
		return;
	replica_set replicas = only_one ? one_of(d, candidates) : some_of(d, candidates);
	replica_set sequencers = d->sequencers;
	/* Or these are left with one that loses long frames. With slow disks that is a limit. */
	if (set_count(sequencers) > 1 && !d->model->durable && chance(d, 50)) {
		replica_set degraded = one_of(d, sequencers);
		link_add(d, FAULT_BLACK_HOLE, degraded, d->all, 2 * sizeof(struct message_header));
		sequencers &= ~degraded;
	}
	link_add(d, chance(d, 50) ? FAULT_ONE_WAY : FAULT_PARTITION, replicas, sequencers, 0);
}

/* A sequencer that loses long frames answers a new leader sooner than the sound ones do. */
static void
sequencers_race(struct drawer *d)
{
	replica_set degraded = one_of(d, d->sequencers);
	replica_set sound = d->sequencers & ~degraded;
	enum fault_kind kind = PICK(&d->random, FAULT_SLOW, FAULT_BURSTS, FAULT_SLOW_BATCHES);
	uint64_t most = kind == FAULT_SLOW_BATCHES ? 9 : 2 * SEQUENCER_GAP_TIMEOUTS + 4;
	uint64_t amount = (1 + below(d, most)) * d->timeout_ns / 2;
	search_earlier_faults_end(d);
	step_now(d, STEPS_COUNT);
	/* Or it serves all clients but one, and the sound ones reach a single, distant replica. */
	if (set_count(d->clients) > 1 && chance(d, 30)) {
		replica_set leader = one_of(d, d->replicas);
		add(d, (struct fault){.kind = FAULT_BLACK_HOLE,
			   .type = MESSAGE_REQUEST,
			   .from = degraded,
			   .to = d->replicas,
			   .amount = set_lower(one_of(d, d->clients))});
		link_add(d, FAULT_PARTITION, sound, d->replicas & ~leader, 0);
		amount = PICK(&d->random, 2, 5, 7, 10) * d->timeout_ns;
		link_add(d, FAULT_SLOW, d->replicas, d->replicas, amount);
		link_add(d, FAULT_SLOW, d->replicas, d->clients, d->timeout_ns);
		add(d, (struct fault){.kind = FAULT_FULL_LOAD, .from = leader, .amount = 2});
		return;
	}
	uint64_t size = sizeof(struct message_header) + below(d, 65);
	uint64_t ways = 1 + below(d, 3);
	if ((ways & 1) != 0)
		link_add(d, FAULT_BLACK_HOLE, degraded, d->all, size);
	if ((ways & 2) != 0)
		link_add(d, FAULT_BLACK_HOLE, d->all, degraded, size);
	link_add(d, kind, sound, d->replicas | d->clients, amount);
	if (kind != FAULT_SLOW_BATCHES && chance(d, 50))
		link_add(d, kind, d->replicas, sound, amount);
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 2});
}

/*
 * Replicas are heard in turn, so words that expire may never add up to a quorum. Liars have prompt
 * links, and may fill the gaps with replays.
 */
static void
bursts_stagger(struct drawer *d)
{
	uint64_t period_ns = (1 + below(d, 10)) * d->timeout_ns / 2;
	replica_set correct = d->replicas & ~d->liars;
	replica_set to = correct | (chance(d, 30) ? d->sequencers : 0);
	link_add(d, FAULT_BURSTS, correct, to, period_ns);
	if (d->sequencers != 0 && chance(d, 20))
		sequencers_hinder(d, correct);
	for (replica_set left = correct; left != 0; left &= left - 1)
		link_add(d, FAULT_SLOW, left & -left, correct, below(d, 3) * period_ns / 3);
	if (chance(d, 30))
		link_add(d, FAULT_JITTER, correct, correct, d->timeout_ns / 2);
	if (d->liars != 0 && chance(d, 30))
		link_add(d, FAULT_RERUN, d->liars, correct, PICK(&d->random, 10, 100));
}

/* What a replica does only once for a request, such as relaying it, is in vain. */
static void
mishap_add(struct drawer *d, replica_set client, replica_set replica)
{
	const struct fault mishaps[] = {
	    {.kind = FAULT_ONE_WAY, .from = replica, .to = d->all & ~d->clients},
	    {.kind = FAULT_ONE_WAY, .from = d->all & ~d->clients, .to = replica},
	    {.kind = FAULT_LOSS, .from = d->replicas, .to = d->replicas, .amount = 300},
	    {.kind = FAULT_CORRUPT, .from = client, .to = replica, .amount = 1000},
	    {.kind = off_kind(d), .from = ROLE_LEADER},
	    {.kind = d->model->amnesia ? FAULT_AMNESIA : off_kind(d),
		.from = one_of(d, d->replicas)},
	};
	struct fault f = ANY_OF(d, mishaps);
	f.end_ns = 1 + below(d, 6 * d->timeout_ns);
	add(d, f);
}

/* They can also be early or late, ignore some peers, and show one victim a second face. */
static void
liars_draw(struct drawer *d, replica_set client)
{
	if (chance(d, 30))
		link_add(d, FAULT_CLOCK_RATE, d->liars, 0, PICK(&d->random, 2048, 8192));
	if (twins_of(d) != 0) {
		link_add(d, FAULT_ONE_WAY, twins_of(d), d->all & ~one_of(d, d->replicas), 0);
		link_add(d, FAULT_UNHEARD, twins_of(d), d->all, below(d, UINT32_MAX));
	}
	if (chance(d, 50)) {
		search_persistent_lies_draw(d);
		return;
	}
	link_add(d, FAULT_CENSOR, d->liars, client, 1000);
	while (chance(d, 60))
		link_add(d, FAULT_UNHEARD, some_of(d, d->replicas & ~d->liars), d->liars,
		    below(d, UINT32_MAX));
	if (chance(d, 30))
		link_add(d, FAULT_BURSTS, d->liars, some_of(d, d->replicas), d->timeout_ns / 2);
	if (chance(d, 50))
		search_reticence_draw(d);
}

/* Only faulty clients ask beside this one, and replicas that die are last heard only by some. */
static void
solitude_add(struct drawer *d, replica_set client, replica_set replica, replica_set dead)
{
	replica_set faulty = d->clients_lie ? replica_bit(set_last(d->clients)) & ~client : 0;
	link_add(d, FAULT_ONE_WAY, d->clients & ~client & ~faulty, d->all, 0);
	link_add(d, FAULT_ONE_WAY, client, d->replicas & ~replica, 0);
	if (!d->model->byzantine && chance(d, 50))
		link_add(d, FAULT_ONE_WAY, d->replicas & ~replica, client, 0);
	if (faulty != 0)
		link_add(
		    d, FAULT_PARTIAL_VECTOR, faulty, d->replicas & ~replica, FAULT_VECTORS_ONLY);
	step_now(d, 1);
	if (chance(d, 40))
		link_add(d, FAULT_ONE_WAY, d->replicas, replica, 0);
	else if (dead != 0)
		link_add(d, FAULT_ONE_WAY, dead, chance(d, 50) ? replica : d->all & ~replica, 0);
	if (chance(d, 70))
		link_add(d, FAULT_CORRUPT, client, replica, PICK(&d->random, 500, 1000));
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 8ULL * d->sim->options.clients});
	step_now(d, STEPS_COUNT);
	d->step.lag_ns = below(d, 16 * d->timeout_ns);
	if (dead != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = dead});
}

/*
 * The leader loses its long frames, and its short ones outrun those of the healthy replicas. If
 * only one client's requests are long, it keeps serving the others.
 */
static void
survivors_hinder(struct drawer *d, replica_set client)
{
	uint64_t amount = PICK(&d->random, 0, 2, 5, 7, 12, 24) * d->timeout_ns / 8;
	enum fault_kind kind = PICK(&d->random, FAULT_SLOW, FAULT_SLOW, FAULT_BURSTS);
	struct fault hole = {.kind = FAULT_BLACK_HOLE, .from = ROLE_LEADER, .to = d->all};
	hole.amount = 2 * sizeof(struct message_header) + below(d, 192);
	if (chance(d, 60)) {
		hole.from = d->all;
		hole.to = ROLE_LEADER;
		hole.type = MESSAGE_REQUEST;
		hole.amount = set_lower(client);
	}
	lasting_add(d, hole);
	if (d->model->durable && chance(d, 30))
		link_add(d, FAULT_SLOW_DISK, ROLE_BACKUPS, 0, amount);
	else if (chance(d, 30))
		link_add(d, kind, one_of(d, d->replicas), d->all, amount);
	else
		link_add(d, kind, ROLE_BACKUPS, ROLE_BACKUPS, amount);
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 1});
}

/* From the next step on, it needs a state. */
static void
laggard_make(struct drawer *d, replica_set laggard)
{
	/* NeoBFT's sequencers can send the whole log again, unless they have restarted. */
	bool restarts = d->sequencers != 0 && d->model->byzantine && chance(d, 70);
	step_now(d, restarts ? 4 : 2);
	link_add(d, FAULT_PARTITION, laggard, d->all, 0);
	wait_for(d, CUE_LOADED);
	if (restarts) {
		step_now(d, 1);
		add(d, (struct fault){.kind = FAULT_AMNESIA,
			   .from = d->sequencers,
			   .end_ns = d->model->delay_ns});
		wait_ns(d, 8 * d->timeout_ns);
	}
}

/* A replica falls behind, and under load its transfers take too long to bring it up to date. */
static void
laggard_hinder(struct drawer *d, replica_set laggard, uint64_t timeouts)
{
	laggard_make(d, laggard);
	step_now(d, STEPS_COUNT);
	add(d, (struct fault){.kind = FAULT_SLOW,
		   .type = MESSAGE_BLOCKS,
		   .from = d->replicas,
		   .to = laggard,
		   .amount = timeouts * d->timeout_ns});
}

/* 0: the mode has no such message. */
static uint8_t
type_named(const struct drawer *d, const char *wanted)
{
	const struct protocol_traits *known = d->sim->config->protocol.known;
	for (uint8_t type = MESSAGE_PROTOCOL; type < known->types_end; type++) {
		const char *name = known->type_name(type);
		if (name != NULL && strcmp(name, wanted) == 0)
			return type;
	}
	return 0;
}

static void
heartbeats_withhold(struct drawer *d)
{
	uint8_t type = type_named(d, "HEARTBEAT");
	if (type != 0)
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .type = type,
			   .from = d->liars,
			   .to = d->replicas & ~d->liars});
}

/* Liars that vote only in their own views make all others depend on the laggard. */
static void
censor_add(struct drawer *d, replica_set client)
{
	if (chance(d, 40))
		heartbeats_withhold(d);
	/* Then no correct view succeeds before the timeout has grown. */
	replica_set correct = d->replicas & ~d->liars;
	if (chance(d, 30))
		link_add(d, FAULT_SLOW, correct, correct, (1 + below(d, 4)) * d->timeout_ns);
	if (chance(d, 50)) {
		link_add(d, FAULT_CENSOR, d->liars, client, 1000);
		return;
	}
	lasting_add(d, (struct fault){.kind = FAULT_BLACK_HOLE,
			   .type = MESSAGE_REQUEST,
			   .from = d->all,
			   .to = d->liars,
			   .amount = set_lower(client)});
	add(d, (struct fault){.kind = FAULT_UNHEARD,
		   .type = d->model->leader_type,
		   .from = correct,
		   .to = d->liars});
}

/* Liars withhold their replies and last votes, and grow impatient as if nobody lagged. */
static void
desertion_add(struct drawer *d, replica_set laggard)
{
	const struct protocol_traits *known = d->sim->config->protocol.known;
	struct fault f = {.kind = FAULT_SILENT, .from = d->liars, .to = d->clients, .amount = 1000};
	lasting_add(d, f);
	/* Or these come late, so that the laggard never seems needed for long. */
	if (chance(d, 25)) {
		f.to = d->sequencers;
		if (f.to != 0)
			lasting_add(d, f);
		f.kind = FAULT_LATE;
		f.amount = PICK(&d->random, 10, 30, 65, 67, 70) * d->timeout_ns;
	}
	/* As leaders they may also misstate where the log ends, so that others roll back. */
	if (d->model->own_lies && chance(d, 30))
		lasting_add(d, (struct fault){.kind = FAULT_SEQ,
				   .type = d->model->leader_type,
				   .from = d->liars,
				   .to = d->replicas,
				   .amount = FAULT_PERSISTENT + below(d, FAULT_PERSISTENT)});
	f.to = d->replicas;
	/* Or only one replica gets them, and so believes that nobody is needed. */
	if (f.kind == FAULT_LATE && chance(d, 40))
		f.to = one_of(d, d->replicas & ~d->liars & ~laggard);
	struct fault rest = {
	    .kind = FAULT_SILENT, .from = d->liars, .to = d->replicas & ~f.to, .amount = 1000};
	for (f.type = MESSAGE_PROTOCOL; f.type < known->types_end; f.type++) {
		if ((sim_type_mask(f.type) & known->stages[1]) == 0 || !chance(d, 60))
			continue;
		lasting_add(d, f);
		rest.type = f.type;
		if (rest.to != 0)
			lasting_add(d, rest);
	}
	rest.type = type_named(d, "STABLE");
	if (rest.to != 0 && rest.type != 0) {
		rest.to = d->replicas;
		lasting_add(d, rest);
	}
	/* A STATUS tells who is there and who lags. Liars withhold theirs, or replay old ones. */
	f = (struct fault){.type = type_named(d, "STATUS"), .from = d->liars};
	if (f.type != 0 && chance(d, 50)) {
		f.kind = PICK(&d->random, FAULT_SILENT, FAULT_SILENT, FAULT_REPLAY_FLOOD);
		f.to = f.kind == FAULT_SILENT ? d->replicas : laggard;
		f.amount = f.kind == FAULT_SILENT ? 1000 : 0;
		lasting_add(d, f);
	}
	link_add(d, FAULT_ONE_WAY, laggard, d->liars, 0);
}

/* Replicas that are gone may have used up f. Then the liars are needed, and so are their links. */
static bool
liars_can_lie(const struct drawer *d)
{
	const struct fault lie = {.kind = FAULT_SILENT, .from = d->liars & d->replicas};
	return d->liars != 0 && !steps_exceed(d->sim, &lie);
}

/* The only replica that reaches a sequencer is silent for longer than a failure detector waits. */
static void
slow_sole_leader_add(struct drawer *d)
{
	replica_set leader = one_of(d, d->replicas);
	search_earlier_faults_end(d);
	step_now(d, STEPS_COUNT);
	replica_set others = d->replicas & ~leader;
	/* The others may lose only one client node's requests, and serve the rest at full speed. */
	if (chance(d, 25)) {
		link_add(d, FAULT_SLOW_DISK, leader, 0, PICK(&d->random, 1, 2) * d->timeout_ns);
		add(d, (struct fault){.kind = FAULT_BLACK_HOLE,
			   .type = MESSAGE_REQUEST,
			   .from = d->sequencers,
			   .to = others,
			   .amount = set_lower(one_of(d, d->clients))});
		add(d, (struct fault){.kind = FAULT_FULL_LOAD, .from = leader, .amount = 2});
		return;
	}
	link_add(d, FAULT_SLOW_DISK, leader, 0, PICK(&d->random, 4, 6, 12) * d->timeout_ns);
	/* Those that lose only long frames get sessions, and fill their turns with no-ops. */
	replica_set lossy = chance(d, 30) ? 0 : some_of(d, others);
	uint64_t size = sizeof(struct message_header);
	if (lossy != others)
		link_add(d, FAULT_ONE_WAY, others & ~lossy, d->sequencers, 0);
	if (lossy != others && chance(d, 25))
		link_add(d, FAULT_ONE_WAY, d->sequencers, others & ~lossy, 0);
	if (lossy != 0)
		link_add(d, FAULT_BLACK_HOLE, d->sequencers, lossy, size);
	if (lossy != 0 && chance(d, 50))
		link_add(d, FAULT_BLACK_HOLE, lossy, d->sequencers, size);
	/* One that cannot hear the leader asks for the next view in each of its turns. */
	if (chance(d, 25))
		link_add(d, FAULT_PARTITION, leader, one_of(d, others), 0);
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .from = leader, .amount = 2});
}

static replica_set
several_of(struct drawer *d, replica_set mask, uint32_t count)
{
	replica_set some = 0;
	for (uint32_t i = 0; i < count; i++)
		some |= one_of(d, mask & ~some);
	return some;
}

/* Lets the cluster settle at full load, on a network so slow that timeouts cost few events. */
static void
load_begin(struct drawer *d)
{
	link_add(d, FAULT_SLOW, d->all, d->all, d->timeout_ns / PICK(&d->random, 8, 16, 32));
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 1});
	step_now(d, STEPS_COUNT);
}

/* The healthy majority is slower than the faulty replicas: all of it, or only one member. */
static void
healthy_slow_down(struct drawer *d, replica_set healthy)
{
	/* A crowd would miss the deadline by the round trips alone. */
	if (d->sim->options.clients > FEW_CLIENTS || chance(d, 30)) {
		uint64_t amount = PICK(&d->random, 2, 6, 12) * d->timeout_ns / 8;
		link_add(d, FAULT_SLOW, healthy, healthy, amount);
		return;
	}
	replica_set distant = one_of(d, healthy);
	uint64_t amount = PICK(&d->random, 1, 4, 4, 12) * d->timeout_ns;
	link_add(d, FAULT_SLOW, distant, d->replicas, amount);
	link_add(d, FAULT_SLOW, d->replicas, distant, amount);
}

/*
 * f replicas answer short messages at once, but their long frames miss the others, and some lack
 * links. So they have the longest logs, and can take turns at leading or refuse their votes.
 */
static void
rivals_degrade(struct drawer *d)
{
	replica_set rivals = several_of(d, d->replicas, d->model->faults);
	replica_set healthy = d->replicas & ~rivals;
	replica_set leader = one_of(d, rivals);
	bool flaps = chance(d, 30);
	uint64_t size = 2 * sizeof(struct message_header) + below(d, 192);
	search_earlier_faults_end(d);
	link_add(d, FAULT_LEADER, leader, leader, 0);
	step_now(d, STEPS_COUNT);
	load_begin(d);
	if (flaps)
		link_add(
		    d, FAULT_SLOW, healthy, healthy, PICK(&d->random, 2, 4) * d->timeout_ns / 4);
	else
		healthy_slow_down(d, healthy);
	for (replica_set left = rivals; left != 0; left &= left - 1) {
		struct fault f = {.kind = FAULT_BLACK_HOLE, .from = left & -left, .amount = size};
		f.to = !flaps && chance(d, 50) ? d->all : healthy;
		if (!flaps && f.from != leader && chance(d, 35))
			f = (struct fault){.kind = FAULT_PARTITION,
			    .from = f.from,
			    .to = healthy & ~one_of(d, healthy)};
		lasting_add(d, f);
	}
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 1});
	step_now(d, STEPS_COUNT);
	d->step.lag_ns = below(d, d->timeout_ns);
	/* Each term may end before its leader is given up. */
	if (flaps)
		link_add(d, FAULT_FLAP, rivals, d->replicas,
		    PICK(&d->random, 12, 20, 40) * d->timeout_ns);
	else
		lasting_add(
		    d, (struct fault){
			   .kind = FAULT_BLACK_HOLE, .from = leader, .to = rivals, .amount = size});
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 1});
	/* If one of them serves, those that it does not reach would lag for good. */
	for (; rivals != 0; rivals &= rivals - 1)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = rivals & -rivals});
}

/* The leader keeps one link, over which it answers sooner than a replica that the quorum needs. */
static void
leader_partition(struct drawer *d)
{
	replica_set leader = one_of(d, d->replicas);
	replica_set neighbour = one_of(d, d->replicas & ~leader);
	replica_set others = d->replicas & ~leader & ~neighbour;
	replica_set slow = one_of(d, others);
	replica_set dead = several_of(d, others & ~slow, d->model->faults - 1);
	uint64_t amount = PICK(&d->random, 2, 3, 4) * d->timeout_ns;
	search_earlier_faults_end(d);
	link_add(d, FAULT_LEADER, leader, leader, 0);
	step_now(d, STEPS_COUNT);
	if (dead != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = dead});
	if (d->model->durable && chance(d, 50))
		link_add(d, FAULT_SLOW_DISK, slow, 0, amount);
	else
		link_add(d, FAULT_SLOW, slow, d->replicas, amount);
	load_begin(d);
	struct fault cut = {.kind = FAULT_PARTITION, .from = leader, .to = others};
	lasting_add(d, cut);
	cut.to = neighbour;
	cut.end_ns = 1 + below(d, 4 * d->timeout_ns);
	add(d, cut);
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 1});
	/* If it still leads, those that it does not reach would lag for good. */
	lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = leader});
}

/* A sequencer serves all but one replica, or that one late, and it has to recover. */
static void
sequencer_overlook(struct drawer *d)
{
	replica_set victim = one_of(d, d->replicas);
	search_earlier_faults_end(d);
	step_now(d, STEPS_COUNT);
	struct fault f = {.kind = PICK(&d->random, FAULT_ONE_WAY, FAULT_PARTITION, FAULT_SLOW),
	    .from = one_of(d, d->sequencers),
	    .to = victim};
	if (f.kind == FAULT_SLOW)
		f.amount = PICK(&d->random, 1, 2, 8) * d->timeout_ns / 4;
	lasting_add(d, f);
	add(d, (struct fault){.kind = FAULT_AMNESIA, .from = victim, .end_ns = d->model->delay_ns});
}

static void
distance_add(struct drawer *d, replica_set replica, uint64_t distance_ns)
{
	struct fault f = {.kind = FAULT_SLOW, .from = replica, .to = d->all, .amount = distance_ns};
	lasting_add(d, f);
	f.from = d->all;
	f.to = replica;
	lasting_add(d, f);
}

/* A sequencer's long frames miss a distant replica, which the quorum needs while a crowd asks. */
static void
sequencer_degrade(struct drawer *d)
{
	replica_set victim = one_of(d, d->replicas);
	uint64_t distance_ns = d->timeout_ns / SWARM_DISTANT_PART >> below(d, 2);
	uint64_t size = PICK(&d->random, 150, 1000, 1000);
	search_earlier_faults_end(d);
	step_now(d, STEPS_COUNT);
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 8ULL * d->sim->options.clients});
	lasting_add(d, (struct fault){.kind = FAULT_CRASH,
			   .from = several_of(d, d->replicas & ~victim, d->model->faults)});
	lasting_add(d, (struct fault){.kind = FAULT_BLACK_HOLE,
			   .from = one_of(d, d->sequencers),
			   .to = victim,
			   .amount = size});
	distance_add(d, victim, distance_ns);
	wait_ns(d, span(d, 16 * d->timeout_ns));
}

/* A distant replica misses most of a long log, and then the quorum needs it. */
static void
gap_open(struct drawer *d)
{
	replica_set victim = one_of(d, d->replicas);
	uint64_t distance_ns = d->timeout_ns / SWARM_DISTANT_PART >> below(d, 2);
	search_earlier_faults_end(d);
	step_now(d, 2);
	link_add(d, FAULT_PARTITION, victim, d->all, 0);
	uint64_t missed = PICK(&d->random, 1, 2, 3) * (uint64_t)SEARCH_INTERVAL_FULL / 2;
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = missed});
	wait_ns(d, 2 * d->timeout_ns);
	step_now(d, STEPS_COUNT);
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 8ULL * d->sim->options.clients});
	lasting_add(d, (struct fault){.kind = FAULT_CRASH,
			   .from = several_of(d, d->replicas & ~victim, d->model->faults)});
	distance_add(d, victim, distance_ns);
}

/* The timeout has grown while f replicas are deaf. Then another one loses sequencers. */
static void
deaf_bystanders_add(struct drawer *d)
{
	replica_set deaf = several_of(d, d->replicas, d->model->faults);
	replica_set healthy = d->replicas & ~deaf;
	search_earlier_faults_end(d);
	/* They may be fetching a state, and then say so for as long as they live. */
	bool fetch = chance(d, 50);
	if (fetch) {
		laggard_make(d, deaf);
		step_now(d, 4);
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .type = MESSAGE_BLOCKS,
			   .from = d->replicas,
			   .to = deaf});
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
		wait_ns(d, 4 * d->timeout_ns);
	}
	step_now(d, 2);
	link_add(d, FAULT_SLOW, d->replicas, d->replicas, PICK(&d->random, 6, 10) * d->timeout_ns);
	uint64_t operations =
	    (fetch ? 32 : PICK(&d->random, 1, 32)) * (uint64_t)d->sim->options.clients;
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = operations});
	/* They may have heard of some failed views. */
	wait_ns(d, PICK(&d->random, 0, 25, 40) * d->timeout_ns);
	lasting_add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->all, .to = deaf});
	wait_ns(d, (100 + below(d, 100)) * d->timeout_ns);
	wait_ns(d, (8 + below(d, 16)) * d->timeout_ns);
	replica_set lost = one_of(d, d->sequencers);
	lasting_add(d, (struct fault){.kind = FAULT_ONE_WAY,
			   .from = chance(d, 50) ? lost : d->sequencers & ~lost,
			   .to = one_of(d, healthy)});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 4ULL * d->sim->options.clients});
	wait_ns(d, span(d, 4 * d->timeout_ns));
}

/* Without the leader's long frames, the majority needs a disk that is slow enough to seem hung. */
static void
slow_voter_add(struct drawer *d)
{
	replica_set leader = one_of(d, d->replicas);
	replica_set slow = one_of(d, d->replicas & ~leader);
	replica_set dead = several_of(d, d->replicas & ~leader & ~slow, d->model->faults - 1);
	search_earlier_faults_end(d);
	link_add(d, FAULT_LEADER, leader, leader, 0);
	/* The slow replica may be cut off from the leader, and never learn that its disk recovered.
	 */
	bool cut = chance(d, 30);
	if (cut) {
		step_now(d, 2);
		link_add(d, FAULT_SLOW_DISK, d->replicas, 0, 3 * d->timeout_ns);
		add(d,
		    (struct fault){.kind = FAULT_LOAD, .amount = 6ULL * d->sim->options.clients});
		wait_ns(d, (30 + below(d, 50)) * d->timeout_ns);
	}
	step_now(d, STEPS_COUNT);
	if (!cut && chance(d, 80))
		load_begin(d);
	if (dead != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = dead});
	uint64_t write_ns = PICK(&d->random, 4, 8, 15) * d->timeout_ns;
	link_add(d, FAULT_SLOW_DISK, slow, 0, write_ns);
	if (chance(d, 40))
		link_add(d, FAULT_SLOW_DISK, leader, 0, write_ns / (2 + below(d, 10)));
	struct fault hole = {.kind = FAULT_BLACK_HOLE,
	    .from = leader,
	    .to = d->replicas & ~slow,
	    .amount = 2 * sizeof(struct message_header) + below(d, 192)};
	/* The slow replica may have the longer log, so that no other can lead. */
	if (chance(d, 50)) {
		step_now(d, 1);
		add(d, hole);
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
		step_now(d, STEPS_COUNT);
		d->step.lag_ns = span(d, 3 * d->timeout_ns);
	}
	hole.to = d->all;
	lasting_add(d, hole);
	if (cut)
		lasting_add(d, (struct fault){.kind = FAULT_PARTITION, .from = leader, .to = slow});
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 2});
	lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = leader});
}

/* Up to f replicas keep restarting, and so forget how slow the others are. */
static void
restart_loop_add(struct drawer *d)
{
	replica_set looping = several_of(d, d->replicas, 1 + (uint32_t)below(d, d->model->faults));
	uint64_t slowness_ns = PICK(&d->random, 1, 4, 8, 8, 16) * d->timeout_ns / 8;
	search_earlier_faults_end(d);
	wait_for(d, CUE_RECOVERED);
	step_now(d, 1);
	link_add(d, FAULT_LEADER, looping, looping, 0);
	step_now(d, STEPS_COUNT);
	if (chance(d, 30))
		link_add(d, FAULT_SLOW_DISK, d->replicas & ~looping, 0, slowness_ns);
	else if (chance(d, 50))
		link_add(d, FAULT_SLOW, d->replicas, d->replicas, slowness_ns);
	else
		link_add(
		    d, FAULT_SLOW, d->replicas & ~looping, d->replicas & ~looping, slowness_ns);
	if (chance(d, 40))
		link_add(d, FAULT_SLOW_DISK, looping, 0,
		    chance(d, 50) ? span(d, d->timeout_ns) : 4 * d->timeout_ns);
	/* Correct replicas may have restarted too, but only once. */
	if (chance(d, 50))
		add(d, (struct fault){.kind = FAULT_POWER,
			   .from = some_of(d, d->replicas & ~looping),
			   .end_ns = d->model->delay_ns});
	for (; looping != 0; looping &= looping - 1)
		link_add(d, FAULT_RESTART_LOOP, looping & -looping, 0,
		    d->timeout_ns + span(d, 12 * slowness_ns));
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 2});
}

/* Up to f near replicas lose messages of a few types, and the healthy ones are far apart. */
static void
types_lose(struct drawer *d)
{
	replica_set faulty = several_of(d, d->replicas, d->model->faults);
	replica_set healthy = d->replicas & ~faulty;
	replica_set types = set_below(d->model->type_last + 1U - MESSAGE_PROTOCOL);
	uint32_t duties = sim_type_mask(d->model->leader_type) | d->model->leaving |
			  sim_type_mask(type_named(d, "HEARTBEAT"));
	search_earlier_faults_end(d);
	step_now(d, STEPS_COUNT);
	link_add(d, FAULT_SLOW, healthy, healthy, PICK(&d->random, 1, 2, 2, 6) * d->timeout_ns);
	for (replica_set left = faulty; left != 0; left &= left - 1) {
		replica_set lost = several_of(d, types, 1) | some_of(d, duties & types);
		for (; lost != 0; lost &= lost - 1) {
			struct fault f = {
			    .kind = FAULT_UNHEARD, .from = left & -left, .to = healthy};
			f.type = (uint8_t)(MESSAGE_PROTOCOL + set_first(lost));
			lasting_add(d, f);
		}
	}
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 2});
	for (; faulty != 0; faulty &= faulty - 1)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = faulty & -faulty});
}

static void
hindrances_add(struct drawer *d, bool liars_go_on)
{
	replica_set replica = one_of(d, d->replicas & ~d->liars);
	replica_set client = one_of(d, d->clients);
	replica_set dead = liars_go_on ? 0 : d->liars | twins_of(d);
	bool lies = liars_go_on && liars_can_lie(d);
	/* No view change can do without the laggard, so its transfer may shield a censor. */
	bool shields = lies && chance(d, 30);
	bool alone = !shields && chance(d, 35);
	bool degrades = d->liars == 0 && chance(d, 20);
	bool crashes = d->liars == 0 && !degrades && chance(d, alone ? 70 : 30);
	for (uint32_t i = 0; crashes && i < d->model->faults; i++)
		dead |= one_of(d, d->replicas & ~replica);
	search_earlier_faults_end(d);
	if (lies && !d->model->rotates && (shields || chance(d, 70)))
		link_add(d, FAULT_LEADER, d->liars, d->liars | twins_of(d), 0);
	/* Beside a degraded leader, the transfer has to fit the longest view. */
	uint64_t late = degrades ? 1 + below(d, 2) : PICK(&d->random, 1, 2, 4, 8, 14, 20, 40);
	/* Beside a liar, it should often outlast the longest view. */
	if (shields && chance(d, 40))
		late = PICK(&d->random, 20, 40, 80);
	replica_set laggard = 0;
	if (shields || chance(d, degrades ? 25 : 12)) {
		laggard = one_of(d, d->replicas & ~d->liars & ~replica);
		laggard_hinder(d, laggard, late);
	}
	/* A client that has missed replies must be able to ask for them again. */
	step_now(d, STEPS_COUNT);
	if (dead != 0 && !alone)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = dead});
	/* On a faster network, a timeout at full load would cost too many events. */
	link_add(
	    d, FAULT_SLOW, d->all, d->all, d->timeout_ns / PICK(&d->random, 3, 8, 16, 32, 128));
	add(d, (struct fault){.kind = FAULT_FULL_LOAD, .amount = 1});
	step_now(d, STEPS_COUNT);
	if (!alone && d->sequencers != 0 && !d->model->byzantine && chance(d, 25))
		sequencers_cut(d, d->replicas & ~replica, degrades);
	if (degrades) {
		survivors_hinder(d, client);
		return;
	}
	if (shields && chance(d, 55))
		censor_add(d, client);
	else if (shields && chance(d, 60))
		desertion_add(d, laggard);
	else if (lies)
		liars_draw(d, client);
	if (d->clients_lie && !alone && chance(d, 70))
		link_add(d, FAULT_PARTIAL_VECTOR, replica_bit(set_last(d->clients)),
		    some_of(d, d->replicas), FAULT_VECTORS_ONLY);
	if (alone)
		solitude_add(d, client, replica, dead);
	else if (chance(d, liars_go_on ? 40 : 80))
		client_hinder(d, client, replica);
	uint32_t hindrances = PICK(&d->random, 0, 0, 1, 1, 3);
	if (hindrances == 0 && chance(d, 30))
		bursts_stagger(d);
	for (; hindrances > 0; hindrances--)
		replica_hinder(d, chance(d, 70) ? replica : one_of(d, d->replicas));
	if (chance(d, 50))
		mishap_add(d, client, replica);
	add(d, (struct fault){.kind = FAULT_FULL_LOAD,
		   .type = alone,
		   .from = replica,
		   .to = client,
		   .amount = 1 + below(d, ANSWERS_MAX)});
	/* The service bound allows a liar one long turn, not one in each instance. */
	dead = twins_of(d) | (d->sim->options.instances > 1 ? d->liars : 0);
	if (dead != 0)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = dead});
}

void
search_fairness_ending(struct drawer *d, bool liars_go_on)
{
	if (d->sim->options.checkpoint_interval == SEARCH_INTERVAL_FULL && d->sequencers != 0 &&
	    d->liars == 0 && chance(d, 70))
		gap_open(d);
	else if (d->sequencers != 0 && !d->model->byzantine && d->model->durable &&
		 d->sim->options.clients <= FEW_CLIENTS && chance(d, 10))
		slow_sole_leader_add(d);
	else if (set_count(d->sequencers) > 1 && !d->model->byzantine &&
		 d->sim->options.clients <= FEW_CLIENTS && chance(d, 8))
		sequencers_race(d);
	else if (d->sequencers == 0 && !d->model->byzantine && d->model->durable &&
		 d->sim->options.clients <= FEW_CLIENTS && chance(d, 6))
		slow_voter_add(d);
	else if (d->liars == 0 && d->model->durable && d->sim->options.clients <= FEW_CLIENTS &&
		 chance(d, 7))
		restart_loop_add(d);
	else if (!d->model->byzantine && d->sim->options.clients <= FEW_CLIENTS && chance(d, 5))
		types_lose(d);
	else if (d->liars == 0 && d->model->faults > 1 && chance(d, 15))
		rivals_degrade(d);
	else if (d->liars == 0 && chance(d, d->model->faults > 1 ? 20 : 3))
		leader_partition(d);
	else if (d->liars == 0 && set_count(d->sequencers) > 1 && d->model->byzantine &&
		 chance(d, 16))
		(chance(d, 50) ? sequencer_overlook : sequencer_degrade)(d);
	else if (d->liars == 0 && set_count(d->sequencers) > 1 && d->model->byzantine &&
		 d->sim->options.clients <= FEW_CLIENTS && chance(d, 12))
		deaf_bystanders_add(d);
	else
		hindrances_add(d, liars_go_on);
}
