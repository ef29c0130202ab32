/* SPDX-License-Identifier: Apache-2.0 */
/* MinBFT under primaries whose checkpoints cover too little or too much of what replicas said. */
#include "tests/protocols/minbft/minbft_rig.h"

/* What a lying primary does to the body of its PREPAREs; NULL: nothing. */
static void (*tracks_alter)(const struct minbft *r, void *body);

static void
tracks_clear(const struct minbft *r, void *body)
{
	(void)r;
	struct prepare_head *head = body;
	struct track *tracks = (void *)(head + 1);
	for (uint64_t i = 1; i < head->tracks_count; i++)
		tracks[i] = (struct track){0};
}

/* The linker puts this in the place of lie_counted(), which sees a liar's messages unsealed. */
void counted_alter(struct sim_node *node, struct send *send) __asm__("__wrap_lie_counted");

void
counted_alter(struct sim_node *node, struct send *send)
{
	if (tracks_alter == NULL || send->header->type != MINBFT_PREPARE)
		return;
	const struct minbft *r = node_machine(node, 0);
	struct prepare_head *head = (void *)(send->header + 1);
	struct slot *s = minbft_log_find(r, head->slot);
	tracks_alter(r, head);
	for (uint32_t i = 0; i < MINBFT_BANKS; i++) {
		if (s->banks[i].pending)
			tracks_alter(r, minbft_log_bytes(r, s, &s->banks[i]));
	}
}

static void
primary_lists_stale_tracks(void)
{
	tracks_alter = tracks_clear;
	tell((struct scenario){
	    .story = "a primary's checkpoints cover nothing that the backups said",
	    .faulty = R(0),
	    .batch = 1,
	    .operations = 1500,
	    .rules = {{.at_ns = 990 * MS, CRASH(R(0))}},
	});
	tracks_alter = NULL;
}

static struct track frozen_track;

/* Backup 1 is ignored until it cannot resume, and covered again only once backup 2 refuses. */
static void
tracks_lag_in_turn(const struct minbft *r, void *body)
{
	enum { FROZEN_SLOT = 128, SLACK = 64 };
	struct prepare_head *head = body;
	struct track *tracks = (void *)(head + 1);
	if (head->tracks_count == 0 || head->view != 0)
		return;
	if (head->slot <= FROZEN_SLOT)
		frozen_track = tracks[2];
	tracks[2] = frozen_track;
	if (frozen_track.counter + 2 * r->interval + SLACK >= head->slot - 1)
		tracks[1] = (struct track){0};
}

/* As after an outage. */
static bool
timeouts_lengthen(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->replicas_count; i++)
		((struct minbft *)node_machine(&sim->nodes[i], 0))->churn.count = CHURN_VIEWS;
	return true;
}

static bool
view_changed_soon(struct sim *sim)
{
	const struct minbft *r = replica_of(sim, 2);
	return r->said.view == 0 && r->said.change > 0 &&
	       r->me.now_ns - r->progress_ns < 4 * r->me.config.view_timeout_ns;
}

static void
stale_tracks_end_a_long_view(void)
{
	tracks_alter = tracks_lag_in_turn;
	tell((struct scenario){
	    .story = "backups that abstain over stale tracks do not wait out a doubled timeout",
	    .faulty = R(0),
	    .batch = 1,
	    .operations = 1500,
	    .rules =
		{
		    {.at_ns = 1 * MS, .when = timeouts_lengthen},
		    {.when = view_changed_soon},
		    {.at_ns = 990 * MS, CRASH(R(0))},
		},
	});
	tracks_alter = NULL;
}

/* Empty batches up to two checkpoints. The second covers less of the backups than the first. */
static bool
tracks_recede(struct sim *sim)
{
	const struct minbft *r = replica_of(sim, 1);
	uint64_t first = r->checkpoints.stable + r->interval;
	forged_slot = first + r->interval;
	for (uint64_t slot = r->said.slot + 1; slot <= forged_slot; slot++) {
		struct {
			struct prepare_head head;
			struct track tracks[3];
		} body = {{.slot = slot, .tracks_count = slot % r->interval == 0 ? 3 : 0},
		    {{.counter = slot, .slot = slot}}};
		for (uint32_t i = 1; i < 3; i++)
			body.tracks[i] = slot == first ? r->streams[i].at : r->streams[i].base;
		SAY(0, PREPARE, .body = &body, .body_size = minbft_log_head_size(r, slot));
	}
	return true;
}

static bool
is_calm_between_checkpoints(struct sim *sim)
{
	const struct minbft *r = replica_of(sim, 1);
	return is_calm(sim) && r->executed == r->checkpoints.stable + r->interval - 2;
}

static bool
backups_are_compacted(struct sim *sim)
{
	bool all = true;
	for (uint32_t i = 1; i < 3; i++) {
		struct retention *retention = &sim->nodes[i].replica->archive.retention;
		if (replica_of(sim, i)->checkpoints.stable < forged_slot)
			return false;
		retention->requested = retention->cut.position < forged_slot;
		all &= !retention->requested && retention->phase == RETENTION_IDLE;
	}
	return all;
}

/* A journal holds only what lies above the highest track, so a replica would find a gap there. */
static void
primary_lists_receding_tracks(void)
{
	tell((struct scenario){
	    .story = "a checkpoint covers less than the one before, and the power fails",
	    .faulty = R(0),
	    .disk = true,
	    .batch = 1,
	    .clients = 2,
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm_between_checkpoints, CRASH(R(0))},
		    {.after = 1, .when = tracks_recede},
		    {.after = 2,
			.when = backups_are_compacted,
			.act = SCENARIO_FAULT,
			.fault = {.kind = FAULT_POWER, .from = R(1) | R(2), .end_ns = MS}},
		},
	});
}

/* Replica 1 announces view 1 ahead of time: it is to begin at the next checkpoint. */
static bool
new_view_predict(struct sim *sim)
{
	const struct minbft *r = replica_of(sim, 0);
	uint64_t members = (R(r->me.quorum) - 1) << 1;
	forged_slot = (r->said.slot / r->interval + 1) * r->interval;
	SAY(1, VIEW_CHANGE, .view = 1);
	SAY(1, NEW_VIEW, .view = 1, .digest = {.members = members, .slot = forged_slot});
	return true;
}

static bool
is_beyond_the_prediction(struct sim *sim, const struct message_header *h, uint16_t to)
{
	if (h->type == MINBFT_CHECKPOINT || h->type == MINBFT_STABLE)
		return h->seq >= forged_slot;
	return is_repair(sim, h, to) || (h->type == MINBFT_PREPARE && h->seq > forged_slot);
}

static bool
view_0_is_over(struct sim *sim)
{
	return replica_of(sim, 2)->said.view > 0;
}

static void
tracks_extend(const struct minbft *r, void *body)
{
	struct prepare_head *head = body;
	struct track *tracks = (void *)(head + 1);
	if (head->tracks_count > 0)
		tracks[1] = r->streams[1].at;
}

/*
 * The members enter view 1 before that checkpoint is stable for them. If it covered the NEW-VIEW,
 * the other correct replica could judge neither that view nor any that goes on from it.
 */
static void
checkpoint_precedes_a_predicted_view(void)
{
	struct scenario s = {
	    .story = "a liar sends a NEW-VIEW before the checkpoint that it begins with",
	    .faulty = R(1),
	    .batch = 1,
	    .settings = {.checkpoint_interval = 16},
	    .rules =
		{
		    {.at_ns = 20 * MS, .when = is_calm, CRASH(R(1))},
		    {.after = 1, .when = new_view_predict},
		    {.after = 2, .when = view_0_is_over},
		    {.from = R(0),
			.to = R(2),
			.like = is_beyond_the_prediction,
			.after = 2,
			.until = 3,
			.act = SCENARIO_DROP},
		},
	};
	tell(s);
	s.story = "a liar sends a NEW-VIEW early, and a lying primary's checkpoint covers it";
	s.faults = 2;
	s.faulty = R(0) | R(1);
	s.rules[3].from = R(0) | R(2) | R(3) | R(4);
	s.rules[3].to = R(2) | R(3);
	s.rules[4] = (struct scenario_rule){.after = 3, CRASH(R(0))};
	tracks_alter = tracks_extend;
	tell(s);
	tracks_alter = NULL;
}

static const struct unit_story stories[] = {
    STORY(primary_lists_stale_tracks),
    STORY(stale_tracks_end_a_long_view),
    STORY(primary_lists_receding_tracks),
    STORY(checkpoint_precedes_a_predicted_view),
};

UNIT_MAIN("minbft_track_faults", stories)
