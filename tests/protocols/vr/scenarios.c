/* SPDX-License-Identifier: Apache-2.0 */
/* The crash-fault modes under restarts, orphaned transfers and primaries that half work. */
#include "tests/protocols/vr/stories.h"

#include "protocols/specpaxos/arrival.h"

static struct fault
parted(uint64_t these, uint64_t those, uint64_t end_ns)
{
	struct fault f = during(FAULT_PARTITION, these, 100 * MS, end_ns);
	f.to = those;
	return f;
}

/* ---- lives -------------------------------------------------------------------------- */

static bool
ended_life_reaches_the_primary(struct sim *sim)
{
	return ended_life_arrives(sim, 2, 0);
}

/* It arrives when the next life already votes, and the primary then needs that vote. */
static void
late_recovery(void)
{
	const struct fault planned[] = {
	    during(FAULT_AMNESIA, R(2), 300 * MS, 310 * MS),
	    during(FAULT_CRASH, R(1), 600 * MS, FAULT_NEVER),
	};
	tell((struct scenario){.story = "late recovery",
	    PLANNED(planned),
	    .rules = {{.at_ns = 700 * MS, .when = ended_life_reaches_the_primary}},
	    .expect = view_kept});
}

static bool
ended_life_meets_a_view_change(struct sim *sim)
{
	return !replica(sim, 1)->active && ended_life_arrives(sim, 2, 1);
}

static bool
ended_lives_cross(struct sim *sim)
{
	return ended_life_arrives(sim, 1, 2) && ended_life_arrives(sim, 2, 1);
}

/* The two replicas that are left need each other. */
static void
late_recovery_stalls_no_majority(void)
{
	const struct fault planned[] = {
	    during(FAULT_AMNESIA, R(1), 100 * MS, 110 * MS),
	    during(FAULT_AMNESIA, R(2), 300 * MS, 310 * MS),
	    during(FAULT_CRASH, R(0), 500 * MS, FAULT_NEVER),
	};
	for (uint32_t i = 0; i < 4; i++)
		tell((struct scenario){.story = i < 2 ? "life in a view change" : "crossed lives",
		    PLANNED(planned),
		    .disk = (i & 1) != 0,
		    .answered_ns = 2000 * MS,
		    .rules = {{.at_ns = 500 * MS,
			.when = i < 2 ? ended_life_meets_a_view_change : ended_lives_cross}}});
}

static bool
replica_3_votes(struct sim *sim)
{
	return !replica(sim, 3)->lost;
}

/* No request makes the backups notice that the primary is dead, but a recovery needs one. */
static void
idle_recovery_replaces_a_dead_primary(void)
{
	const struct fault planned[] = {
	    during(FAULT_QUIET, 0, 200 * MS, 900 * MS),
	    during(FAULT_CRASH, R(0), 300 * MS, FAULT_NEVER),
	    during(FAULT_AMNESIA, R(3), 400 * MS, 410 * MS),
	};
	tell((struct scenario){.story = "idle recovery",
	    .faults = 2,
	    .lost = R(0),
	    PLANNED(planned),
	    .rules = {
		{.at_ns = 420 * MS, .when = replica_3_votes, .until = 2}, {.at_ns = 880 * MS}}});
}

static bool
ended_life_meets_a_fetch(struct sim *sim)
{
	const struct vr *r = replica(sim, 2);
	return r->lost && r->take.active && ended_life_arrives(sim, 2, 0);
}

static bool
is_still_recovering(struct sim *sim)
{
	return replica(sim, 2)->lost;
}

/* Replica 1 has acknowledged the lower life, and does not hear of the higher one. */
static void
higher_life_restarts_recovery(void)
{
	const struct fault planned[] = {during(FAULT_AMNESIA, R(2), 100 * MS, 110 * MS)};
	tell((struct scenario){.story = "life during a fetch",
	    PLANNED(planned),
	    .rules = {{.at_ns = 110 * MS, .when = ended_life_meets_a_fetch},
		{.to = R(1), .from = R(2), .after = 1, .until = 4, .act = SCENARIO_DROP},
		{.type = VR_SYNC,
		    .to = R(1),
		    .after = 1,
		    .until = 4,
		    .optional = true,
		    .act = SCENARIO_DROP},
		{.at_ns = 125 * MS, .when = is_still_recovering}}});
}

static bool
majority_has_answered(struct sim *sim)
{
	const struct vr *r = replica(sim, 2);
	return r->lost && r->peers[0].answered_view != 0 && r->peers[1].answered_view != 0;
}

static bool
has_recovered(struct sim *sim)
{
	return replica(sim, 2)->active;
}

static bool
is_from_slot_20_on(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->seq >= 20;
}

/* Replica 0 lacks what 1 and 2 have committed. The view's first START-VIEW lacks it, too. */
static void
old_start_view_recovers_nobody(void)
{
	const struct fault planned[] = {during(FAULT_CRASH, R(0), 20 * MS, 150 * MS)};
	tell((struct scenario){.story = "old START-VIEW",
	    PLANNED(planned),
	    .settings = {.checkpoint_interval = 64},
	    .rules = {
		{.type = VR_START_VIEW, .to = R(2), .times = 1, .act = SCENARIO_HOLD, .amount = 6},
		{.from = R(1) | SEQUENCER, .to = R(0), .at_ns = 200 * MS, .act = SCENARIO_DROP},
		{.at_ns = 300 * MS,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = MS}},
		{.type = VR_RECOVERY_RESPONSE,
		    .from = R(0),
		    .act = SCENARIO_DELAY,
		    .amount = MS / 2},
		{.type = VR_START_VIEW, .after = 3, .nth = 2, .act = SCENARIO_DELAY, .amount = MS},
		{.after = 3, .when = majority_has_answered},
		{.type = VR_PREPARE,
		    .after = 3,
		    .until = 8,
		    .like = is_from_slot_20_on,
		    .act = SCENARIO_DROP},
		{.at_ns = 304 * MS},
		{.after = 6,
		    .when = has_recovered,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(1)}}}});
}

static const char *
few_requests_were_repeated(struct sim *sim)
{
	uint64_t repeated = 0;
	for (uint16_t i = 0; i < sim->clients_count; i++)
		repeated += scenario_figure(sim, sim->replicas_count + i, "retransmissions");
	return repeated == 0 ? view_kept(sim) : "replies do not match";
}

/* Replies count together only if their senders know of the same lives. */
static void
leader_learns_of_a_life(void)
{
	const struct fault planned[] = {
	    during(FAULT_AMNESIA, R(2), 100 * MS, 110 * MS), parted(R(2), R(0), 1000 * MS)};
	tell((struct scenario){.story = "life unknown to the leader",
	    .mode = "nopaxos",
	    PLANNED(planned),
	    .expect = few_requests_were_repeated});
}

/* ---- state transfer ----------------------------------------------------------------- */

static bool
only_primary_has_checkpoint(struct sim *sim)
{
	const struct vr *primary = replica(sim, 0);
	return primary->apply.checkpoint > replica(sim, 1)->decided &&
	       primary->told < primary->apply.checkpoint;
}

static void
primary_offers_a_state_and_dies(void)
{
	const struct fault planned[] = {during(FAULT_CRASH, R(2), 50 * MS, 600 * MS)};
	for (uint32_t disk = 0; disk < 2; disk++)
		tell((struct scenario){.story = "orphaned transfer",
		    PLANNED(planned),
		    .disk = disk != 0,
		    .operations = 400,
		    .lost = R(0),
		    .settings = {.view_timeout_ns = 250 * MS},
		    .timeouts_max = 14,
		    .rules = {{.type = VR_FETCH,
				  .from = R(2),
				  .at_ns = 600 * MS,
				  .until = 2,
				  .act = SCENARIO_HOLD,
				  .amount = 2},
			{.after = 1, .when = only_primary_has_checkpoint},
			{.type = BFT_CHECKPOINT,
			    .from = R(0),
			    .times = 1,
			    .lasting = true,
			    .act = SCENARIO_FAULT,
			    .fault = {.kind = FAULT_CRASH, .from = R(0)}}}});
}

static bool
is_lost_for_replica_2(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type == VR_PREPARE || h->type == MESSAGE_BLOCKS;
}

static bool
log_is_gone(struct sim *sim)
{
	const struct vr *follower = replica(sim, 2);
	struct vr *leader = node_machine(&sim->nodes[0], 0);
	if (leader->apply.checkpoint <= follower->log.committed + 4 ||
	    leader->apply.checkpoint > follower->log.last)
		return false;
	/* As if the leader had fetched its checkpoint. */
	leader->log.first = leader->apply.checkpoint + 1;
	return true;
}

static bool
transfer_is_journalled(struct sim *sim)
{
	const struct journal *journal = sim->nodes[2].replica->archive.journal;
	return replica(sim, 2)->apply.fetching != 0 &&
	       journal_durable(journal) == journal_last(journal);
}

static bool
logs_still_differ(struct sim *sim)
{
	const struct vr *r = replica(sim, 2);
	return r->resumed && r->log.first == 1 && r->log.last >= 16 &&
	       replica(sim, 0)->log.last < 48 &&
	       specpaxos_hash(r, 16) != specpaxos_hash(replica(sim, 0), 16);
}

/* The follower's log has two requests in the wrong order, below the checkpoint that it fetches. */
static void
unfinished_transfer_vouches_for_no_log(void)
{
	tell((struct scenario){.story = "hash of an unfinished transfer",
	    .mode = "specpaxos",
	    .disk = true,
	    .settings = {.checkpoint_interval = 16, .view_timeout_ns = 100 * MS},
	    .rules = {{.type = MESSAGE_ORDERED,
			  .to = R(2),
			  .seq = SCENARIO_IS(9),
			  .times = 1,
			  .act = SCENARIO_HOLD,
			  .amount = 2},
		{.type = MESSAGE_ORDERED, .to = R(2), .seq = SCENARIO_IS(11)},
		{.after = 2, .when = log_is_gone},
		{.after = 3,
		    .when = transfer_is_journalled,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_POWER, .from = R(2), .end_ns = MS / 10}},
		{.to = R(2),
		    .after = 1,
		    .until = 4,
		    .like = is_lost_for_replica_2,
		    .act = SCENARIO_DROP},
		{.after = 4, .when = logs_still_differ}}});
}

/* As if the message before the CHECKPOINT, in the same burst, had asked for a rollback. */
static bool
rollback_is_pending(struct sim *sim, const struct message_header *h, uint16_t to)
{
	struct vr *r = node_machine(&sim->nodes[to], 0);
	(void)h;
	if (r->apply.fetching == 0) {
		r->apply.moving = true;
		r->undoing = r->apply.checkpoint + 1;
	}
	return true;
}

static void
transfer_overtakes_a_rollback(void)
{
	const struct fault planned[] = {during(FAULT_CRASH, R(2), 50 * MS, 400 * MS),
	    during(FAULT_CRASH, R(1), 900 * MS, FAULT_NEVER)};
	tell((struct scenario){.story = "transfer after rollback",
	    .mode = "specpaxos",
	    PLANNED(planned),
	    .answered_ns = 2000 * MS,
	    .rules = {{.type = BFT_CHECKPOINT, .to = R(2), .like = rollback_is_pending},
		{.type = MESSAGE_BLOCKS, .until = 3, .act = SCENARIO_DROP}, {.at_ns = 700 * MS}}});
}

static bool
caught_up(struct sim *sim)
{
	return replica(sim, 2)->apply.executed + 8 > replica(sim, 0)->apply.executed;
}

/* At full speed several checkpoints pass during each round of the transfer. */
static void
catches_up_under_load(void)
{
	const struct fault planned[] = {during(FAULT_CRASH, R(2), 10 * MS, 60 * MS)};
	tell((struct scenario){.story = "catch-up",
	    PLANNED(planned),
	    .horizon_ns = 400 * MS,
	    .operations = 2000,
	    .batch = 1,
	    .rules = {{.type = MESSAGE_BLOCKS, .act = SCENARIO_DELAY, .amount = 5 * MS},
		{.at_ns = 70 * MS, .when = caught_up}},
	    .expect = view_kept});
}

/* A deposed primary gets a state through a sibling instance. */
static void
sibling_state_confirms_no_read(void)
{
	const struct fault planned[] = {
	    parted(R(0), R(1), 700 * MS),
	    parted(R(0), R(2), 500 * MS),
	    during(FAULT_PAUSE, R(4), 90 * MS, 498 * MS),
	    during(FAULT_PAUSE, R(3), 497 * MS, 520 * MS),
	};
	tell((struct scenario){.story = "sibling reads",
	    .mode = "vr",
	    PLANNED(planned),
	    .instances = 3,
	    .clients = 24,
	    .operations = 2000,
	    .settings = {.reads = true, .checkpoint_interval = 16}});
}

static void
sibling_state_commits_nothing(void)
{
	const struct fault planned[] = {
	    parted(R(0), R(2) | R(3), 500 * MS),
	    parted(R(4), R(2) | R(3), 600 * MS),
	    parted(R(0) | R(4), R(1), 700 * MS),
	};
	tell((struct scenario){.story = "sibling commits",
	    .mode = "vr",
	    PLANNED(planned),
	    .faults = 2,
	    .instances = 3,
	    .clients = 12,
	    .operations = 1000});
}

/* ---- primaries ---------------------------------------------------------------------- */

static void
power_cut_after_the_first_answer(void)
{
	tell((struct scenario){.story = "first write",
	    .mode = "vr",
	    .disk = true,
	    .clients = 2,
	    .operations = 60,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .rules = {{.act = SCENARIO_FAULT,
			  .fault = {.kind = FAULT_SLOW_DISK, .from = R(0), .amount = 20 * MS}},
		{.type = MESSAGE_REPLY,
		    .from = R(0),
		    .times = 1,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_POWER, .from = R(0), .end_ns = MS}},
		{.after = 2, .act = SCENARIO_HEAL, .amount = 1}}});
}

static void
slow_disk_loses_the_lead(void)
{
	for (uint16_t slow = 0; slow < 2; slow++)
		tell((struct scenario){.story = "slow disk",
		    .disk = true,
		    .horizon_ns = 2000 * MS,
		    .settings = {.view_timeout_ns = 250 * MS},
		    .rules = {{.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_SLOW_DISK, .from = R(slow), .amount = 30 * MS}}},
		    .expect = slow == 0 ? view_moved : view_kept});
}

/* Hundreds of operations take the time of a few retransmissions. */
static void
clients_reach_only_backups(void)
{
	struct scenario s = {.story = "detour",
	    .operations = 2000,
	    .horizon_ns = 2000 * MS,
	    .timeouts_max = 4,
	    .settings = {.view_timeout_ns = 100 * MS},
	    .rules = {{.act = SCENARIO_FAULT,
		.at_ns = 10 * MS,
		.lasting = true,
		.fault = {.kind = FAULT_PARTITION, .from = CLIENT_NODES, .to = R(0)}}},
	    .expect = view_kept};
	tell(s);
	s.mode = "nopaxos";
	s.rules[0].fault.to = SEQUENCER;
	tell(s);
}

static const char *
few_views(struct sim *sim)
{
	return views_max(sim) <= 4 ? NULL : "view changes go on";
}

/* Whoever leads stops for two view timeouts again and again, as for a large checkpoint. */
static void
busy_primary_is_kept(void)
{
	tell((struct scenario){.story = "busy primary",
	    .horizon_ns = 2000 * MS,
	    .operations = 2000,
	    .rules = {{.act = SCENARIO_FAULT,
		.at_ns = 100 * MS,
		.every_ns = 150 * MS,
		.times = 12,
		.fault = {.kind = FAULT_PAUSE, .end_ns = 45 * MS}}},
	    .expect = few_views});
}

/* ---- views that cannot work --------------------------------------------------------- */

static bool
before_view_4(struct sim *sim, const struct message_header *header, uint16_t to)
{
	(void)sim;
	(void)to;
	return header->view < 4;
}

/* The timeout has been doubled four times by then. */
static void
holder_of_the_best_log_dies(void)
{
	tell((struct scenario){.story = "best log gone",
	    .mode = "vr",
	    .lost = R(0),
	    .horizon_ns = 400 * MS,
	    .timeouts_max = 4,
	    .rules = {{.type = VR_PREPARE, .from = R(0), .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE, .like = before_view_4, .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE,
		    .from = R(2),
		    .until = 4,
		    .optional = true,
		    .act = SCENARIO_DROP},
		{.type = VR_FETCH,
		    .to = R(0),
		    .view = SCENARIO_IS(4),
		    .times = 1,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(0)}}}});
}

/* As above, but the holder is back at once, and answers probes while it waits for a view. */
static void
holder_of_the_best_log_forgets_it(void)
{
	tell((struct scenario){.story = "best log forgotten",
	    .mode = "vr",
	    .horizon_ns = 400 * MS,
	    .timeouts_max = 4,
	    .rules = {{.type = VR_PREPARE, .from = R(0), .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE, .like = before_view_4, .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE,
		    .from = R(2),
		    .until = 4,
		    .optional = true,
		    .act = SCENARIO_DROP},
		{.type = VR_FETCH,
		    .to = R(0),
		    .view = SCENARIO_IS(4),
		    .times = 1,
		    .lasting = true,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_AMNESIA, .from = R(0), .end_ns = MS}}}});
}

static void
deaf_sequencer_gets_no_longer_timeout(void)
{
	tell((struct scenario){.story = "deaf sequencer",
	    .mode = "nopaxos",
	    .sequencers = 2,
	    .horizon_ns = 1500 * MS,
	    .timeouts_max = 14,
	    .rules = {
		{.type = MESSAGE_REQUEST, .to = SEQUENCER, .lasting = true, .act = SCENARIO_DROP},
		{.type = MESSAGE_REQUEST, .to = SEQUENCER << 1, .act = SCENARIO_DROP}}});
}

static const char *
one_view_change(struct sim *sim)
{
	return views_max(sim) == 1 ? NULL : "not exactly one view change";
}

/* The followers know of a no-op from a FETCH alone, and the next leader's own log is the best. */
static void
fetched_no_op_is_merged(void)
{
	tell((struct scenario){.story = "fetched no-op",
	    .mode = "nopaxos",
	    .rules = {{.type = MESSAGE_ORDERED,
			  .view = SCENARIO_IS(0),
			  .seq = SCENARIO_IS(20),
			  .act = SCENARIO_DROP},
		{.type = VR_SYNC, .view = SCENARIO_IS(0), .after = 1, .act = SCENARIO_DROP},
		{.type = VR_DO_VIEW_CHANGE, .from = R(0), .optional = true, .act = SCENARIO_DROP}},
	    .expect = one_view_change});
}

/* ---- no-ops that only a state has ---------------------------------------------------- */

static bool
no_op_is_below_a_checkpoint(struct sim *sim)
{
	const struct vr *leader = replica(sim, 0);
	return leader->apply.checkpoint >= 24 && leader->log.last > 24;
}

static bool
has_recovered_from_a_state(struct sim *sim)
{
	return has_recovered(sim) && replica(sim, 2)->log.first > 20;
}

/* The next leader has a request in that slot, and has heard of no no-op. */
static void
no_op_in_a_state_is_merged(void)
{
	tell((struct scenario){.story = "no-op in a state",
	    .mode = "nopaxos",
	    .rules = {{.type = MESSAGE_ORDERED,
			  .to = R(0) | R(2),
			  .view = SCENARIO_IS(0),
			  .seq = SCENARIO_IS(20),
			  .act = SCENARIO_DROP},
		{.type = VR_PREPARE, .from = R(1), .view = SCENARIO_IS(0), .act = SCENARIO_DROP},
		{.type = VR_SYNC,
		    .to = R(1),
		    .view = SCENARIO_IS(0),
		    .after = 1,
		    .act = SCENARIO_DROP},
		{.when = no_op_is_below_a_checkpoint,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_AMNESIA, .from = R(2), .end_ns = MS}},
		{.after = 4,
		    .when = has_recovered_from_a_state,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(0)}}},
	    .expect = one_view_change});
}

static bool
takes_the_log(struct sim *sim)
{
	return replica(sim, 2)->take.active;
}

/* Slot 20 is a no-op. Its request arrives after a START-VIEW that no longer tells of that. */
static void
late_request_fills_no_old_slot(void)
{
	tell((struct scenario){.story = "late request",
	    .mode = "nopaxos",
	    .rules = {{.type = MESSAGE_ORDERED,
			  .view = SCENARIO_IS(0),
			  .like = is_from_slot_20_on,
			  .act = SCENARIO_DROP},
		{.type = MESSAGE_TICK, .view = SCENARIO_IS(0), .after = 1, .act = SCENARIO_DROP},
		{.type = MESSAGE_ORDERED,
		    .to = R(2),
		    .view = SCENARIO_IS(1),
		    .seq = SCENARIO_IS(1),
		    .act = SCENARIO_HOLD,
		    .amount = 7},
		{.type = MESSAGE_ORDERED,
		    .from = SEQUENCER,
		    .view = SCENARIO_IS(1),
		    .seq = SCENARIO_IS(1),
		    .act = SCENARIO_DROP},
		{.type = VR_START_VIEW, .to = R(2), .until = 6, .act = SCENARIO_DROP},
		{.at_ns = 500 * MS}, {.after = 6, .when = takes_the_log},
		{.type = BFT_CHECKPOINT, .act = SCENARIO_DELAY, .amount = 3 * MS}}});
}

/* ---- replies between views ----------------------------------------------------------- */

static bool
has_executed_slot_20(struct sim *sim)
{
	return replica(sim, 0)->apply.executed >= 20;
}

/*
 * In one burst the old leader delivers slot 20 and leaves its view. View 1 has the same request
 * there, but at its leader alone, which then dies.
 */
static void
old_leader_vouches_for_no_new_view(void)
{
	tell((struct scenario){.story = "reply between views",
	    .mode = "nopaxos",
	    .clients = 1,
	    .rules = {{.type = VR_SYNC,
			  .seq = SCENARIO_IS(19),
			  .times = 1,
			  .act = SCENARIO_FAULT,
			  .fault = {.kind = FAULT_PAUSE, .from = R(0)}},
		{.type = VR_PREPARE_OK,
		    .to = R(0),
		    .after = 1,
		    .times = 2,
		    .act = SCENARIO_DELAY,
		    .amount = 10 * MS},
		{.type = VR_START_VIEW_CHANGE,
		    .to = R(0),
		    .until = 5,
		    .act = SCENARIO_DELAY,
		    .amount = 3 * MS},
		{.type = MESSAGE_REPLY,
		    .from = R(1),
		    .view = SCENARIO_IS(1),
		    .seq = SCENARIO_IS(20)},
		{.type = MESSAGE_TICK,
		    .to = R(1),
		    .after = 4,
		    .nth = 4,
		    .times = 1,
		    .act = SCENARIO_HEAL,
		    .amount = 1},
		{.after = 5,
		    .when = has_executed_slot_20,
		    .act = SCENARIO_FAULT,
		    .fault = {.kind = FAULT_CRASH, .from = R(1)}},
		{.type = MESSAGE_ORDERED,
		    .to = R(1) | R(2),
		    .view = SCENARIO_IS(0),
		    .after = 1,
		    .act = SCENARIO_DROP},
		{.type = MESSAGE_ORDERED,
		    .to = R(0) | R(2),
		    .view = SCENARIO_IS(1),
		    .act = SCENARIO_DROP},
		{.type = MESSAGE_TICK,
		    .to = R(0) | R(2),
		    .after = 1,
		    .until = 6,
		    .act = SCENARIO_DROP},
		{.type = MESSAGE_REQUEST, .to = R(2), .after = 1, .until = 6, .act = SCENARIO_DROP},
		{.type = VR_FETCH, .after = 1, .until = 6, .act = SCENARIO_DROP},
		{.type = VR_SYNC, .view = SCENARIO_IS(1), .act = SCENARIO_DROP},
		{.type = VR_START_VIEW,
		    .to = R(0),
		    .view = SCENARIO_IS(1),
		    .act = SCENARIO_DROP}}});
}

/* Replica 0 has left view 0 but never begins view 1, so it relays nothing to the idle replica 2. */
static void
idle_backup_joins_a_view_change(void)
{
	struct fault planned[] = {
	    during(FAULT_ONE_WAY, CLIENT_NODES, 1000 * MS, FAULT_NEVER),
	    during(FAULT_CRASH, R(1), 1000 * MS, FAULT_NEVER),
	};
	planned[0].to = R(2);
	tell((struct scenario){.story = "only a replica between views gets requests",
	    .mode = "vr",
	    .lost = R(1),
	    .answered_ns = 120 * MS, /* before the last resort of relays.h */
	    PLANNED(planned),
	    .rules = {
		{.from = R(0), .view = SCENARIO_IS(0), .at_ns = 100 * MS, .act = SCENARIO_DROP},
		{.type = VR_START_VIEW, .from = R(1), .to = R(0), .act = SCENARIO_DROP}}});
}

/* ---- reads -------------------------------------------------------------------------- */

static bool
read_queue_is_full(struct sim *sim)
{
	const struct pool *pool = &replica(sim, 0)->reads.pool;
	return pool->count == pool->cells_count;
}

static const char *
reads_are_served(struct sim *sim)
{
	return scenario_figure(sim, 0, "reads") < 30 ? "reads stay ordered" : view_kept(sim);
}

/* The full queue takes no new read, whose round would make up for the lost ones. */
static void
lost_rounds_fill_the_read_queue(void)
{
	tell((struct scenario){.story = "lost rounds",
	    .mode = "vr",
	    .operations = 600,
	    .settings = {.reads = true},
	    .rules = {{.type = VR_COMMIT, .until = 2, .act = SCENARIO_DROP},
		{.when = read_queue_is_full}},
	    .expect = reads_are_served});
}

static bool
has_round(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return ((const struct word_note *)(const void *)h->digest)->round != 0;
}

/*
 * The first primary has only seen reads when it loses power. After its restart, confirmations from
 * before arrive together with the reads of a client that has not heard of the next view.
 */
static void
power_cut_after_reads_alone(void)
{
	const struct fault planned[] = {
	    during(FAULT_PAUSE, R(4), 0, 500 * MS),
	    during(FAULT_POWER, R(0), 10 * MS, 490 * MS),
	};
	tell((struct scenario){.story = "reads alone",
	    .mode = "vr",
	    .disk = true,
	    .clients = 16,
	    .operations = 600,
	    .settings = {.reads = true},
	    PLANNED(planned),
	    .rules = {{.type = MESSAGE_REQUEST, .to = R(0), .act = SCENARIO_DROP},
		{.type = VR_PREPARE_OK,
		    .from = R(1) | R(2),
		    .to = R(0),
		    .until = 4,
		    .act = SCENARIO_HOLD,
		    .amount = 4},
		{.from = R(1) | R(2), .to = R(0), .act = SCENARIO_DROP},
		{.type = VR_COMMIT,
		    .from = R(0),
		    .like = has_round,
		    .at_ns = 500 * MS,
		    .optional = true}}});
}

static bool
is_no_probe(struct sim *sim, const struct message_header *h, uint16_t to)
{
	(void)sim;
	(void)to;
	return h->type != VR_PROBE;
}

static bool
answers_unfit(struct sim *sim, const struct message_header *h, uint16_t to)
{
	const struct vitals_probe *probe = (const void *)(h + 1);
	return probe->kind == VITALS_ANSWER && probe->fit == 0 &&
	       scenario_figure(sim, to, "view") < scenario_figure(sim, h->sender, "view");
}

/* Otherwise the backup would give it the whole timeout of an outage. */
static void
former_primary_is_not_fit(void)
{
	tell((struct scenario){
	    .story = "a backup that missed a view change probes its former primary",
	    .mode = "vr",
	    .timed = true,
	    .horizon_ns = 2500 * MS,
	    .rules = {
		{.type = VR_PREPARE,
		    .view = SCENARIO_IS(0),
		    .at_ns = 100 * MS,
		    .act = SCENARIO_DROP},
		{.to = R(2), .at_ns = 100 * MS, .like = is_no_probe, .act = SCENARIO_DROP},
		{.type = VR_PROBE,
		    .from = R(0),
		    .to = R(2),
		    .at_ns = 900 * MS,
		    .like = answers_unfit},
	    }});
}

static bool
timeout_is_plain_again(struct sim *sim)
{
	return replica(sim, 2)->me.view > 0 && replica(sim, 2)->backoff.doublings == 0;
}

/* Requests that need the time are delivered one by one. */
static void
single_slots_ease_the_timeout(void)
{
	const struct fault planned[] = {during(FAULT_PAUSE, R(0), 100 * MS, 400 * MS)};
	tell((struct scenario){.story = "single slots",
	    .horizon_ns = 5000 * MS,
	    .timed = true,
	    PLANNED(planned),
	    .rules = {{.at_ns = 500 * MS, .when = timeout_is_plain_again}}});
}

static const struct unit_story stories[] = {
    STORY(single_slots_ease_the_timeout),
    STORY(former_primary_is_not_fit),
    STORY(late_recovery),
    STORY(late_recovery_stalls_no_majority),
    STORY(idle_recovery_replaces_a_dead_primary),
    STORY(higher_life_restarts_recovery),
    STORY(old_start_view_recovers_nobody),
    STORY(leader_learns_of_a_life),
    STORY(primary_offers_a_state_and_dies),
    STORY(unfinished_transfer_vouches_for_no_log),
    STORY(transfer_overtakes_a_rollback),
    STORY(catches_up_under_load),
    STORY(sibling_state_confirms_no_read),
    STORY(sibling_state_commits_nothing),
    STORY(power_cut_after_the_first_answer),
    STORY(slow_disk_loses_the_lead),
    STORY(clients_reach_only_backups),
    STORY(idle_backup_joins_a_view_change),
    STORY(busy_primary_is_kept),
    STORY(holder_of_the_best_log_dies),
    STORY(holder_of_the_best_log_forgets_it),
    STORY(deaf_sequencer_gets_no_longer_timeout),
    STORY(fetched_no_op_is_merged),
    STORY(no_op_in_a_state_is_merged),
    STORY(late_request_fills_no_old_slot),
    STORY(old_leader_vouches_for_no_new_view),
    STORY(lost_rounds_fill_the_read_queue),
    STORY(power_cut_after_reads_alone),
};

UNIT_MAIN("vr_scenarios", stories)
