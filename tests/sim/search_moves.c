/* SPDX-License-Identifier: Apache-2.0 */
/* See search_moves.h. */
#include "search_moves.h"

#include "protocols/common/numbers.h"

enum {
	ROLLING_MAX = 8,
	LEAPS_MAX = 40,
	RESTARTS_MAX = 38,
	RETRY_TIMEOUTS = 7,	 /* within which each client asks again */
	STEPS_OUTLASTED = 31,	 /* by any fault that a step ends */
	TIMEOUTS_OUTLASTED = 12, /* by any other, and by the messages that it delays */
	SECOND_US = 1000000,
	SHORT_BODY_SIZE_MAX = 128,
	SHORT_FRAME_SIZE_MAX = 1200, /* holds any request with such a value */
};

void
search_rolling_move(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {.kind = m->amnesia ? FAULT_AMNESIA : off_kind(d), .end_ns = m->delay_ns};
	uint64_t next = below(d, m->replicas_count);
	uint32_t stride = chance(d, 50) ? 1 : m->replicas_count - 1U;
	uint32_t count = 2 + (uint32_t)below(d, min_u32(m->replicas_count, ROLLING_MAX));
	step_now(d, 2 * count + 1);
	add(d,
	    (struct fault){.kind = chance(d, 50) ? FAULT_QUIET : FAULT_LOAD, .from = d->clients});
	for (uint32_t i = 0; i < count && !m->single; i++, next += stride) {
		wait_for(d, CUE_RECOVERED);
		f.from = i == 0 ? ROLE_LEADER : replica_bit((uint32_t)(next % m->replicas_count));
		add(d, f);
		wait_for(d, CUE_LEFT);
	}
}

void
search_handover_move(struct drawer *d)
{
	struct fault outage = {.kind = off_kind(d), .end_ns = 2 * d->timeout_ns};
	for (uint64_t left = 1 + below(d, 3); left > 0; left--) {
		wait_for(d, CUE_LOADED);
		uint32_t interim = (uint32_t)below(d, 2); /* a leader of which clients never hear */
		step_now(d, 3 + 2 * interim);
		add(d, (struct fault){.kind = FAULT_QUIET, .from = d->clients});
		wait_for(d, CUE_TIME);
		outage.from = d->model->durable && chance(d, 50) ? d->replicas : ROLE_LEADER;
		if (interim > 0) {
			add(d, outage);
			wait_for(d, CUE_PROPOSED);
			wait_for(d, CUE_EXECUTED);
			outage.from = ROLE_ACTOR;
		}
		step_now(d, 2);
		add(d, outage);
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = d->all,
			   .to = d->all,
			   .amount = sim_normal_case(d->sim)});
		wait_for(d, CUE_PROPOSED);
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
		wait_for(d, CUE_TIME);
	}
}

void
search_starvation_move(struct drawer *d)
{
	const struct fault_model *m = d->model;
	struct fault f = {.kind = FAULT_UNHEARD, .from = d->all, .amount = sim_normal_case(d->sim)};
	f.to = one_of(d, d->replicas & ~d->liars);
	replica_set starved = f.to;
	if (chance(d, 40))
		f.amount = ~m->checkpoint;
	step_now(d, PICK(&d->random, 3, 5));
	add(d, f);
	if (d->liars != 0 && m->own_lies)
		add(d, (struct fault){.kind = FAULT_CERTIFICATE,
			   .from = d->liars,
			   .to = d->replicas,
			   .amount = 1000});
	step_now(d, 4);
	if (chance(d, 50))
		add(d, (struct fault){.kind = FAULT_UNHEARD,
			   .from = one_of(d, d->replicas) | starved,
			   .to = d->replicas,
			   .amount = m->checkpoint});
	wait_for(d, chance(d, 50) ? CUE_LOADED : CUE_EXECUTED);
	step_now(d, 2);
	f.to = d->all;
	f.amount = sim_type_mask(m->leader_type);
	add(d, f);
	add(d, (struct fault){.kind = FAULT_LEAPS,
		   .from = d->all,
		   .amount = 1 + below(d, LEAPS_MAX >> below(d, 3))});
	wait_for(d, CUE_TIME);
}

void
search_clock_move(struct drawer *d)
{
	replica_set wrong = d->wrong_clock;
	step_now(d, 4);
	add(d, (struct fault){.kind = FAULT_WALL_CLOCK,
		   .from = wrong,
		   .amount = chance(d, 30) ? HOUR_US : -HOUR_US});
	add(d, (struct fault){.kind = FAULT_LEADER, .from = wrong, .to = wrong});
	add(d, (struct fault){.kind = FAULT_SLOW,
		   .from = one_of(d, d->replicas),
		   .to = d->replicas,
		   .amount = 20 * d->model->delay_ns});
	wait_for(d, CUE_LEFT);
	wait_for(d, CUE_LOADED);
}

/* ---- Endings -------------------------------------------------------------------- */

void
search_earlier_faults_end(struct drawer *d)
{
	d->step.step += STEPS_OUTLASTED;
	wait_for(d, CUE_ANSWERED);
}

static void
unheard_add(struct drawer *d, replica_set to, uint32_t types)
{
	add(d, (struct fault){.kind = FAULT_UNHEARD, .from = d->all, .to = to, .amount = types});
}

void
search_idle_ending(struct drawer *d)
{
	const struct fault_model *m = d->model;
	replica_set apart = one_of(d, d->replicas & ~d->liars);
	replica_set others = d->replicas & ~apart;
	if (chance(d, 70))
		search_earlier_faults_end(d);
	step_now(d, 8);
	add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->all, .to = d->clients});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	/* It alone learns that the view fails, or it alone misses the view's work. */
	step_now(d, 2);
	if (chance(d, 60)) {
		unheard_add(d, d->replicas, sim_normal_case(d->sim) | FAULT_ORDERED);
		unheard_add(d, others, m->alarm | m->leaving);
		if (chance(d, 50))
			add(d,
			    (struct fault){.kind = FAULT_ONE_WAY, .from = d->clients, .to = apart});
	} else {
		unheard_add(d, apart, ~(m->alarm | m->leaving));
	}
	wait_for(d, CUE_LEFT);
	step_now(d, 2);
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = apart, .to = others});
	if (chance(d, 70))
		unheard_add(d, others, m->alarm | m->leaving);
	if (d->liars != 0 && chance(d, 50))
		search_lie_draw(d);
	wait_ns(d, below(d, 4 * d->timeout_ns));
	/* Or it fails itself, perhaps after it has answered a recovery. */
	if (chance(d, 25)) {
		if (m->amnesia && m->faults > 1)
			add(d, (struct fault){.kind = FAULT_AMNESIA,
				   .from = one_of(d, others),
				   .end_ns = m->delay_ns});
		wait_for(d, CUE_TIME);
		wait_for(d, CUE_SENT);
		others = apart;
	}
	for (uint32_t i = 0; i < m->faults; i++)
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = one_of(d, others)});
}

void
search_setback_ending(struct drawer *d)
{
	replica_set laggard = one_of(d, d->replicas & ~d->liars);
	search_earlier_faults_end(d);
	step_now(d, 4);
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = laggard, .to = d->all});
	wait_for(d, CUE_LOADED);
	wait_for(d, CUE_LOADED);
	step_now(d, 6);
	add(d, (struct fault){.kind = FAULT_QUIET, .from = d->clients});
	wait_ns(d, d->timeout_ns);
	wait_for(d, CUE_FETCHING);
	step_now(d, 3);
	add(d, (struct fault){.kind = FAULT_SLOW_DISK, .from = laggard, .amount = d->timeout_ns});
	wait_for(d, CUE_FETCHED);
	wait_ns(d, below(d, d->timeout_ns));
	add(d, (struct fault){.kind = FAULT_POWER, .from = laggard});
	if (d->liars != 0 && chance(d, 70))
		lasting_add(d, (struct fault){.kind = FAULT_PREEMPT,
				   .from = d->liars,
				   .to = laggard,
				   .amount = PREEMPT_FORMER_LIFE});
}

void
search_reflection_ending(struct drawer *d)
{
	const struct fault_model *m = d->model;
	replica_set victim = one_of(d, d->replicas & ~d->liars);
	search_earlier_faults_end(d);
	step_now(d, 3);
	add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->all, .to = d->clients});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	unheard_add(d, victim, ~(m->alarm | m->leaving));
	wait_for(d, CUE_LEFT);
	wait_ns(d, d->timeout_ns / 2);
	step_now(d, 1);
	add(d, (struct fault){.kind = FAULT_AMNESIA, .from = victim, .end_ns = m->delay_ns});
	wait_ns(d, d->timeout_ns);
	wait_for(d, CUE_RECOVERED);
	step_now(d, 3);
	lasting_add(d, (struct fault){.kind = FAULT_REFLECT, .from = d->liars, .to = victim});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	unheard_add(d, d->replicas, UINT32_MAX);
	wait_for(d, CUE_LEFT);
	wait_ns(d, d->timeout_ns);
}

void
search_orphan_ending(struct drawer *d)
{
	const struct fault_model *m = d->model;
	uint32_t votes = sim_type_mask(d->sim->config->protocol.known->vote_type);
	uint32_t entries = m->sequencers_count > 0 ? FAULT_ORDERED : sim_normal_case(d->sim);
	replica_set ahead = one_of(d, d->replicas);
	replica_set orphan = one_of(d, d->replicas & ~ahead & ~d->liars);
	replica_set others = d->replicas & ~ahead & ~orphan;
	search_earlier_faults_end(d);
	wait_for(d, CUE_LOADED);
	step_now(d, 7);
	unheard_add(d, orphan, entries);
	unheard_add(d, d->replicas & ~orphan, votes);
	step_now(d, 2);
	unheard_add(d, others, entries);
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	wait_for(d, CUE_LEFT);
	add(d, (struct fault){.kind = FAULT_LEADER, .from = ahead, .to = ahead});
	wait_ns(d, 0);
	wait_for(d, CUE_FETCHED);
	step_now(d, 5);
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = ahead | orphan, .to = others});
	wait_ns(d, d->timeout_ns / 2);
	wait_for(d, CUE_TIME);
	if (chance(d, 70))
		add(d, (struct fault){.kind = off_kind(d), .from = orphan, .end_ns = m->delay_ns});
	wait_for(d, CUE_ANSWERED);
	wait_for(d, chance(d, 50) ? CUE_STABLE : CUE_TIME);
	lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = ahead});
	lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = one_of(d, others)});
}

void
search_disks_ending(struct drawer *d)
{
	uint64_t write_ns = PICK(&d->random, 2, 4, 8, 8) * d->timeout_ns;
	search_earlier_faults_end(d);
	step_now(d, 2);
	add(d, (struct fault){.kind = FAULT_SLOW_DISK,
		   .from = chance(d, 50) ? ROLE_BACKUPS : d->replicas,
		   .amount = write_ns});
	/* Under load the journal is full, so a leader whose disk hangs no longer reads its input.
	 */
	bool hangs = !d->model->byzantine && random_mix(d->sim->config->seed) % 3 == 0;
	if (hangs)
		add(d,
		    (struct fault){.kind = FAULT_LOAD, .amount = 32ULL * d->sim->options.clients});
	wait_ns(d, (2 + below(d, 24)) * write_ns);
	if (hangs) {
		lasting_add(d, (struct fault){.kind = FAULT_SLOW_DISK,
				   .from = ROLE_LEADER,
				   .amount = OPEN_TIMEOUTS * d->timeout_ns});
		return;
	}
	if (chance(d, 75))
		lasting_add(
		    d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->all, .to = ROLE_LEADER});
	else
		lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = ROLE_LEADER});
	if (chance(d, 75))
		add(d, (struct fault){.kind = FAULT_POWER,
			   .from = chance(d, 70) ? ROLE_BACKUPS : one_of(d, d->replicas)});
}

static replica_set
several_of(struct drawer *d, replica_set all, uint32_t count)
{
	replica_set chosen = 0;
	while (set_count(chosen) < count)
		chosen |= one_of(d, all & ~chosen);
	return chosen;
}

/* Only f replicas get the next requests. A bare quorum hears of them, and then they die. */
static void
holders_lose(struct drawer *d)
{
	replica_set holders = several_of(d, d->replicas, d->model->faults);
	replica_set away = several_of(d, d->replicas & ~holders, d->model->faults);
	step_now(d, 3);
	unheard_add(
	    d, d->replicas & ~holders, sim_type_mask(d->model->leader_type) | FAULT_ORDERED);
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = away, .to = d->replicas & ~away});
	wait_ns(d, RETRY_TIMEOUTS * d->timeout_ns);
	if (chance(d, 50))
		add(d,
		    (struct fault){.kind = FAULT_LEAPS, .from = d->all, .amount = 1 + below(d, 4)});
	wait_ns(d, d->timeout_ns / 2);
	step_now(d, 1);
	lasting_add(d, (struct fault){.kind = FAULT_CRASH, .from = holders});
}

/* A replica falls behind, and from then on fetches a state that never arrives. */
static void
transfer_prolong(struct drawer *d)
{
	replica_set laggard = one_of(d, d->replicas);
	step_now(d, 4);
	add(d, (struct fault){.kind = FAULT_PARTITION, .from = laggard, .to = d->all});
	lasting_add(
	    d, (struct fault){
		   .kind = FAULT_UNHEARD, .type = MESSAGE_BLOCKS, .from = d->all, .to = laggard});
	for (uint32_t i = 0; i < 3; i++)
		wait_for(d, CUE_LOADED);
	wait_for(d, CUE_FETCHING);
}

/* So many views end early, though each could serve, that replicas blame liars: see churn.h. */
static void
sequencers_churn(struct drawer *d)
{
	for (uint64_t left = RESTARTS_MAX - below(d, 8); left > 0; left--) {
		step_now(d, 1);
		d->step.lag_ns = 5 * d->timeout_ns;
		add(d, (struct fault){.kind = FAULT_AMNESIA,
			   .from = d->sequencers,
			   .end_ns = d->model->delay_ns});
		add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	}
}

/* Failure detectors have long been wrong, and grown lenient, when a disk hangs. */
static void
hang_after_bursts(struct drawer *d)
{
	step_now(d, 4); /* beyond the end, whose horizon then allows for the last burst */
	add(d, (struct fault){.kind = FAULT_BURSTS,
		   .from = d->replicas,
		   .to = d->replicas,
		   .amount = (4 + below(d, 10)) * d->timeout_ns});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	unheard_add(d, d->replicas, chance(d, 50) ? sim_normal_case(d->sim) | FAULT_ORDERED : 0);
	wait_ns(d, (50 + below(d, 300)) * d->timeout_ns);
	step_now(d, 1);
	lasting_add(d, (struct fault){.kind = FAULT_SLOW_DISK,
			   .from = chance(d, 50) ? ROLE_LEADER : one_of(d, d->replicas),
			   .amount = OPEN_TIMEOUTS * d->timeout_ns});
}

/* Views fail while the log overflows. Then the leader alone cannot reach a sequencer. */
static void
mute_after_overload(struct drawer *d)
{
	step_now(d, 4); /* beyond the end, whose horizon then allows for the last burst */
	add(d, (struct fault){.kind = FAULT_BURSTS,
		   .from = d->sequencers,
		   .to = d->replicas,
		   .amount = (2 + below(d, 6)) * d->timeout_ns});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 64ULL * d->sim->options.clients});
	wait_ns(d, (20 + below(d, 200)) * d->timeout_ns);
	step_now(d, 1);
	lasting_add(
	    d, (struct fault){.kind = FAULT_ONE_WAY, .from = ROLE_LEADER, .to = d->sequencers});
}

void
search_outage_ending(struct drawer *d)
{
	bool cut = d->sequencers != 0 && chance(d, 25);
	search_earlier_faults_end(d);
	if (cut && !d->model->byzantine && chance(d, 50)) {
		mute_after_overload(d);
		return;
	}
	bool fetches = !cut && chance(d, 25);
	if (fetches)
		transfer_prolong(d);
	if (fetches && d->sequencers != 0 && d->model->byzantine &&
	    d->step.step + RESTARTS_MAX < UINT8_MAX - STEPS_OUTLASTED && chance(d, 50)) {
		sequencers_churn(d);
		return;
	}
	bool hangs = !cut && !fetches && d->model->durable && chance(d, 50);
	if (hangs && chance(d, 20)) {
		hang_after_bursts(d);
		return;
	}
	/* A write that a leap has prolonged would excuse the hung one, until it is forgotten. */
	bool waits = hangs && d->model->byzantine;
	step_now(d, 2 + waits);
	unheard_add(d, d->replicas, sim_normal_case(d->sim) | FAULT_ORDERED);
	if (cut)
		add(d, (struct fault){
			   .kind = FAULT_PARTITION, .from = d->sequencers, .to = d->replicas});
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	add(d,
	    (struct fault){.kind = FAULT_LEAPS, .from = d->all, .amount = LEAPS_MAX - below(d, 8)});
	wait_for(d, CUE_TIME);
	if (cut) {
		lasting_add(
		    d, (struct fault){
			   .kind = FAULT_PARTITION, .from = ROLE_LEADER, .to = d->sequencers});
	} else if (hangs) {
		if (waits)
			wait_ns(d, 10 * d->timeout_ns);
		lasting_add(d, (struct fault){.kind = FAULT_SLOW_DISK,
				   .from = ROLE_LEADER,
				   .amount = OPEN_TIMEOUTS * d->timeout_ns});
	} else if (!fetches) {
		holders_lose(d);
	}
}

/* The healthy node that has taken over loses a view, too, and so may be shunned. */
static void
successor_fail(struct drawer *d)
{
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = 1});
	wait_for(d, CUE_ANSWERED);
	step_now(d, 1);
	unheard_add(d, d->replicas, sim_normal_case(d->sim) | FAULT_ORDERED);
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = d->sim->options.clients});
	wait_ns(d, (2 + below(d, 16)) * d->timeout_ns);
}

void
search_degradation_ending(struct drawer *d)
{
	replica_set node = chance(d, 80) ? ROLE_LEADER : one_of(d, d->replicas);
	struct fault f = {.kind = FAULT_BLACK_HOLE};
	f.amount =
	    sizeof(struct message_header) + below(d, (uint64_t)SHORT_BODY_SIZE_MAX << below(d, 3));
	/* A doubled timeout would rightly put up with the delay. */
	if (chance(d, 40) && d->sim->report->view_max == 0)
		f = (struct fault){
		    .kind = FAULT_BACKLOG, .amount = (2 + below(d, 40)) * d->timeout_ns};
	uint32_t ways = PICK(&d->random, 1, 2, 3); /* out, in, both */
	if (d->model->sequencers_count > 1 && chance(d, 30))
		node = one_of(d, d->sequencers);
	if (chance(d, 50)) {
		search_earlier_faults_end(d);
		wait_for(d, CUE_ANSWERED);
	}
	step_now(d, 1);
	for (uint32_t way = 1; way <= 2; way++) {
		f.from = way == 1 ? node : d->all;
		f.to = way == 1 ? d->all : node;
		if ((ways & way) != 0)
			lasting_add(d, f);
	}
	/* That node may be nearer than one which has to take its place. */
	replica_set peers = (node & d->sequencers) != 0 ? d->sequencers : d->replicas;
	if (chance(d, 50)) {
		f = (struct fault){
		    .kind = FAULT_SLOW, .from = one_of(d, peers & ~node), .to = d->all};
		f.amount = d->timeout_ns / SWARM_DISTANT_PART >> below(d, 2);
		lasting_add(d, f);
		lasting_add(d,
		    (struct fault){.kind = f.kind, .from = f.to, .to = f.from, .amount = f.amount});
	}
	/*
	 * The other sequencers may lose long frames, too, but none that a request needs. In an
	 * overload, a crash-tolerant leader returns many requests in one frame.
	 */
	bool bundles = !d->model->byzantine && d->sim->options.clients > 4;
	if (peers == d->sequencers && d->sim->config->value_size_max <= SHORT_BODY_SIZE_MAX &&
	    d->sim->config->workload == SIM_MIX && !bundles && chance(d, 40)) {
		lasting_add(d, (struct fault){.kind = FAULT_BLACK_HOLE,
				   .from = d->all,
				   .to = peers & ~node,
				   .amount = SHORT_FRAME_SIZE_MAX});
	}
	bool spare = peers == d->sequencers ? set_count(peers) > 2 : d->model->faults > 1;
	if (spare && chance(d, 50)) {
		lasting_add(
		    d, (struct fault){.kind = FAULT_CRASH, .from = one_of(d, peers & ~node)});
	}
	add(d, (struct fault){.kind = FAULT_LOAD, .amount = below(d, 3) * d->sim->options.clients});
	if (chance(d, 30))
		successor_fail(d);
}

void
search_batches_ending(struct drawer *d)
{
	step_now(d, 1);
	add(d, (struct fault){.kind = FAULT_SLOW_BATCHES,
		   .from = d->replicas | (chance(d, 50) ? d->sequencers : 0),
		   .to = d->replicas,
		   .amount = PICK(&d->random, 1, 3, 5, 5, 9) * d->timeout_ns / 2});
}

/* Clocks are compared only to within a round trip, so this one goes wrong in a calm network. */
void
search_clock_ending(struct drawer *d)
{
	replica_set host = d->wrong_clock & d->replicas;
	uint64_t error_us = 2ULL * SECOND_US + below(d, 8ULL * SECOND_US >> below(d, 3));
	struct fault away = {
	    .kind = PICK(&d->random, FAULT_PAUSE, FAULT_PAUSE, FAULT_PARTITION), .to = d->all};
	away.from = one_of(d, d->replicas & ~host);
	search_earlier_faults_end(d);
	wait_ns(d, TIMEOUTS_OUTLASTED * d->timeout_ns);
	add(d, (struct fault){.kind = FAULT_LEADER, .from = host, .to = host});
	step_now(d, 8);
	add(d, (struct fault){.kind = FAULT_WALL_CLOCK,
		   .from = d->wrong_clock,
		   .amount = chance(d, 85) ? error_us : -error_us});
	wait_ns(d, 4 * d->timeout_ns);
	step_now(d, 3);
	add(d, away);
	add(d, (struct fault){.kind = FAULT_QUIET, .from = d->clients});
	wait_ns(d, SECOND_US * 1000ULL);
	/* Its socket overflows, so it returns with old messages alone. */
	step_now(d, 2);
	add(d, (struct fault){.kind = FAULT_ONE_WAY, .from = d->all, .to = away.from});
	wait_ns(d, (chance(d, 25) ? error_us : 10ULL * SECOND_US) * 1000);
	wait_ns(d, 2 * d->timeout_ns);
}
