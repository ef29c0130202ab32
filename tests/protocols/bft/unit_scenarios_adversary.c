/* SPDX-License-Identifier: Apache-2.0 */
/* Faulty nodes with a goal. */
#include "tests/protocols/bft/adversary_rig.h"

#include "engine/api/outline.h"
#include "tests/sim/promise.h"

/* ---- Equal values from different moments -------------------------------------------------- */

static bool
is_late(const struct sim_passage *p)
{
	if (p->from == WRITER || p->from == READER)
		return false;
	bool commit = header_of(p)->type == PBFT_COMMIT && header_of(p)->seq > 1;
	return (rig.late_all & R(p->to)) != 0 || (commit && (rig.late_commits & R(p->to)) != 0) ||
	       (p->to == READER && (rig.late_replies & R(p->from)) != 0);
}

static bool
late_hold(void *self, struct sim *sim, struct sim_passage *p)
{
	ignore(self, sim);
	if (!is_late(p))
		return true;
	check(rig.held_count < HELD_MAX);
	p->packet->references++;
	rig.held[rig.held_count++] = *p;
	return false;
}

static void
late_release(struct sim *sim)
{
	uint32_t kept = 0;
	for (uint32_t i = 0; i < rig.held_count; i++) {
		if (is_late(&rig.held[i]))
			rig.held[kept++] = rig.held[i];
		else
			link_pass(sim, rig.held[i].from, rig.held[i].to, rig.held[i].packet);
	}
	rig.held_count = kept;
	pass(sim, 2 * MS);
}

/* The first GET hears replica 1 before the PUT, and two after the DELETE. The second hears others.
 */
static void
inversion_drive(struct sim *sim)
{
	sim->operations = 0;
	pass(sim, 200 * MS);
	rig.late_all = R(1);
	lock_ask(sim, WRITER, KV_PUT);
	rig.late_all = R(1) | R(TWIN);
	rig.late_commits = R(1) | R(2);
	lock_ask(sim, WRITER, KV_DELETE);
	rig.late_replies = R(2) | R(TWIN);
	lock_ask(sim, READER, KV_GET);
	rig.late_all = R(TWIN);
	late_release(sim);
	rig.late_replies = R(0) | R(3);
	lock_ask(sim, READER, KV_GET);
	rig.late_all = rig.late_commits = rig.late_replies = 0;
	late_release(sim);
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_deleted_value_does_not_return(void)
{
	for (uint32_t disk = 0; disk <= 1; disk++) {
		rig_open(
		    "pbft", 2, (struct fault){.kind = FAULT_TWIN, .from = R(3), .to = R(TWIN)});
		rig.settings.reads = true;
		rig.config.options.data = disk ? "disk" : NULL;
		rig_run(inversion_drive, late_hold);
	}
}

/* ---- Two batches in every slot ------------------------------------------------------------ */

/* Only replica 3 prepares anything, and no new view hears of it. */
static bool
votes_lose(void *self, struct sim *sim, struct sim_passage *p)
{
	uint8_t type = header_of(p)->type;
	(void)self;
	if (rig.forging || sim->now_ns >= sim->around.horizon_ns)
		return rig.forging || p->from != 0;
	if (type == PBFT_PREPARE || type == PBFT_COMMIT || type == PBFT_ACCEPTED)
		return p->to == 3;
	return type != PBFT_PRE_PREPARE && !(type == PBFT_VIEW_CHANGE && p->from == 3);
}

static void
window_fill(struct sim *sim, uint64_t view)
{
	static uint8_t value[LARGE_SIZE];
	struct sim_node *liar = &sim->nodes[0];
	struct kv_op op = {.kind = KV_PUT,
	    .key = (const uint8_t *)"huge",
	    .key_size = 4,
	    .value = value,
	    .value_size = sizeof(value)};
	struct lie_letter l =
	    letter_open(sim, (struct message_header){.type = MESSAGE_REQUEST, .seq = 1});
	l.body_size = kv_op_encode(&op, l.body, sim->message_room);
	struct packet *request = lie_seal(&sim->nodes[WRITER], &l, 0, 0);
	for (uint64_t seq = 1; seq <= 2ULL * rig.settings.checkpoint_interval; seq++) {
		l = letter_open(sim,
		    (struct message_header){.type = PBFT_PRE_PREPARE, .view = view, .seq = seq});
		l.body_size = BATCH_TIME_SIZE + batch_padded(request->size);
		memset(l.body, 0, l.body_size);
		batch_time_write(l.body, node_wall_us(&sim->nodes[3]));
		memcpy(l.body + BATCH_TIME_SIZE, request->data, request->size);
		rig.forging = true;
		for (uint16_t to = view == 0 ? 2 : 3; to < 4; to++)
			lie_send_whole(liar, to, lie_seal(liar, &l, to, 0));
		l.header->type = PBFT_PREPARE;
		l.body_size = 0;
		lie_send_whole(liar, 3, lie_seal(liar, &l, 3, 0));
		rig.forging = false;
		pass(sim, 2 * MS);
	}
	packet_release(request);
}

static void
journal_drive(struct sim *sim)
{
	const struct pbft *victim = node_machine(&sim->nodes[3], 0);
	struct replica *r = sim->nodes[3].replica;
	sim->operations = 0;
	pass(sim, 100 * MS);
	window_fill(sim, 0);
	allow(sim, READER, 1);
	while ((victim->me.view < 4 || !victim->active) && sim->now_ns < 20000 * MS)
		pass(sim, 10 * MS);
	window_fill(sim, 4);
	CU_ASSERT(victim->slots[2].banks[0].size > LARGE_SIZE &&
		  victim->slots[2].banks[1].size > LARGE_SIZE);
	CU_ASSERT(restating_measure(r->shard).bytes <= journal_size(r->archive.journal) / 8 * 3);
	sim_fault_add(
	    sim, &(struct fault){.kind = FAULT_POWER, .from = R(3), .end_ns = sim->now_ns + MS});
	sim->around.horizon_ns = sim->now_ns + MS;
}

static void
a_primary_cannot_fill_a_journal(void)
{
	rig_open("pbft", 2, (struct fault){.kind = FAULT_SILENT, .from = R(0) | R(WRITER)});
	rig.config.options.data = "disk";
	rig.config.options.batch = 1;
	rig.config.value_size_max = LARGE_SIZE;
	rig_run(journal_drive, votes_lose);
}

static void
stride_drive(struct sim *sim)
{
	const struct pbft *victim = node_machine(&sim->nodes[3], 0);
	sim->operations = 0;
	window_fill(sim, 0);
	for (uint64_t seq = 1; seq <= 8; seq++)
		CU_ASSERT_EQUAL(victim->slots[seq].banks[0].full, seq % 4 == 0);
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_primary_is_held_to_the_stride(void)
{
	rig_open("pbft", 2, (struct fault){.kind = FAULT_SILENT, .from = R(0) | R(WRITER)});
	rig.config.options.large_batch_stride = 4;
	rig.config.options.batch = 1;
	rig.config.value_size_max = LARGE_SIZE;
	rig_run(stride_drive, votes_lose);
}

/* ---- Busy hosts --------------------------------------------------------------------------- */

/* The primary shares its core with three others, in slices of 3 ms. */
static void
busy_drive(struct sim *sim)
{
	for (uint32_t i = 0; i < 400; i++) {
		sim_fault_add(
		    sim, &(struct fault){
			     .kind = FAULT_PAUSE, .from = R(0), .end_ns = sim->now_ns + 9 * MS});
		allow(sim, WRITER, 100);
		node_wake(&sim->nodes[READER]);
		pass(sim, 12 * MS);
	}
	CU_ASSERT_EQUAL(sim->report->view_max, 0);
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_primary_on_a_busy_host_stays(void)
{
	rig_open("pbft", 4, (struct fault){0});
	rig.around.delay_min_ns = 200000;
	rig_run(busy_drive, NULL);
}

/* ---- A primary that is quick when it is observed -------------------------------------------- */

/* It serves one slot of each client node at once, and whatever backups relay. */
static bool
unobserved_delay(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct message_header *h = header_of(p);
	ignore(self, sim);
	if (h->type == MESSAGE_REQUEST && p->from >= WRITER && p->to == 0 &&
	    h->sender % (CROWD / 2) != 0)
		p->later_ns += 30 * MS;
	return true;
}

static void
unobserved_drive(struct sim *sim)
{
	sim->operations = UINT32_MAX;
	pass(sim, 2000 * MS);
	for (uint32_t i = 0; i < CROWD; i++)
		CU_ASSERT(2 * sim->oracle.slots[i].count > sim->oracle.slots[0].count);
	sim->operations = sim->oracle.asked;
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_primary_cannot_serve_only_the_probes(void)
{
	rig_open("pbft", CROWD, (struct fault){.kind = FAULT_SILENT, .from = R(0)});
	rig.around.delay_min_ns = 150000;
	rig.around.fifo = false;
	rig_run(unobserved_drive, unobserved_delay);
}

/* ---- Reads behind a batch that is never executed -------------------------------------------- */

static void
barrier_drive(struct sim *sim)
{
	sim->operations = 0;
	pass(sim, 10 * MS);
	for (uint16_t i = 0; i < 4; i++)
		((struct pbft *)node_machine(&sim->nodes[i], 0))->prepared_max = 16;
	lock_ask(sim, READER, KV_GET);
	CU_ASSERT_EQUAL(sim->oracle.answered, 0);
	pass(sim, 60 * MS);
	for (uint32_t i = 0; i < 4; i++)
		lock_ask(sim, READER, KV_GET);
	CU_ASSERT_EQUAL(sim->oracle.answered, 5);
	sim->around.horizon_ns = sim->now_ns;
}

static void
only_one_read_waits_for_a_distant_barrier(void)
{
	rig_open("pbft", 2, (struct fault){0});
	rig.settings.reads = true;
	rig_run(barrier_drive, NULL);
}

/* ---- A signing term ---------------------------------------------------------------------------
 */

static bool
one_backup_reach(void *self, struct sim *sim, struct sim_passage *p)
{
	ignore(self, sim);
	return p->from != WRITER || p->to == 3;
}

static void
term_drive(struct sim *sim)
{
	sim->operations = 0;
	for (uint16_t i = 0; i < 4; i++)
		((struct pbft *)node_machine(&sim->nodes[i], 0))->signing.term_end_ns = 8000 * MS;
	pass(sim, 200 * MS);
	const struct pbft *backup = node_machine(&sim->nodes[3], 0);
	CU_ASSERT_EQUAL(backup->requests.signatures, SIGNING_REQUIRED);
	lock_ask(sim, WRITER, KV_PUT);
	pass(sim, 500 * MS);
	CU_ASSERT_EQUAL(sim->oracle.answered, 1);
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_client_that_reaches_one_backup_signs(void)
{
	rig_open("pbft", 2, (struct fault){0});
	rig_run(term_drive, one_backup_reach);
}

/* ---- The oracle -------------------------------------------------------------------------------
 */

/* Replica 1 commits a batch in view 0, and reports another of view 1, whose COMMIT never left. */
static void
unsent_drive(struct sim *sim)
{
	struct message_header h = {.type = PBFT_COMMIT, .sender = 1, .seq = 1, .digest = {1}};
	struct {
		struct view_change_head head;
		struct view_change_entry prepared;
	} body = {{.prepared_count = 1}, {.seq = 1, .view = 1, .digest32 = {2}}};
	bound_pbft(&sim->oracle, 1, &(struct message){.header = &h});
	h = (struct message_header){.type = PBFT_VIEW_CHANGE, .sender = 1, .view = 2};
	bound_pbft(&sim->oracle, 1,
	    &(struct message){
		.header = &h, .body = (const uint8_t *)&body, .body_size = sizeof(body)});
	sim->operations = 0;
	sim->around.horizon_ns = sim->now_ns;
}

static void
a_later_prepared_batch_is_no_violation(void)
{
	rig_open("pbft", 2, (struct fault){0});
	rig_run(unsent_drive, NULL);
}

/* ---- The liars themselves ----------------------------------------------------------------- */

static bool
outline_inspect(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct message_header *h = header_of(p);
	struct lie_letter letter;
	(void)self;
	if (p->from != 0 || h->type != PBFT_PRE_PREPARE)
		return true;
	if (p->to == 1)
		memcpy(rig.truth32, h->digest, 32);
	if (p->to != 3 || digest_equal(rig.truth32, h->digest) ||
	    !lie_open(sim, &letter, h, h->size) || letter.flags != SEND_BATCH)
		return true;
	packet_release(lie_seal(&sim->nodes[0], &letter, 3, 0));
	CU_ASSERT(digest_equal(letter.header->digest, h->digest));
	rig.altered++;
	return true;
}

static void
an_altered_outline_has_a_valid_digest(void)
{
	uint32_t altered = 0;
	for (uint64_t seed = 1; seed <= 20 && altered == 0; seed++) {
		rig_open("pbft", 4,
		    (struct fault){.kind = FAULT_BATCH,
			.from = R(0),
			.to = R(3),
			.amount = 1000,
			.type = PBFT_PRE_PREPARE});
		rig.around.horizon_ns = 100 * MS;
		rig.config.seed = seed;
		rig.config.timed = true;
		rig.config.operations = 300;
		rig.config.value_size_max = 2000;
		rig_run(NULL, outline_inspect);
		altered += rig.altered;
	}
	CU_ASSERT(altered > 0);
}

/* ---- A censor whose views alone are quick ------------------------------------------------- */

static bool
selfish_censor(void *self, struct sim *sim, struct sim_passage *p)
{
	const struct message_header *h = header_of(p);
	ignore(self, sim);
	if (sim->now_ns >= sim->around.horizon_ns || (p->from != 0 && p->to != 0))
		return true;
	if (h->type == MESSAGE_REQUEST)
		return h->sender != 0;
	return h->view % 4 == 0 || (h->type != PBFT_PRE_PREPARE && h->type != PBFT_PREPARE);
}

static void
censor_drive(struct sim *sim)
{
	uint64_t timeout_ns = rig.settings.view_timeout_ns;
	uint64_t end_ns = sim->now_ns + 1000 * timeout_ns;
	struct fault slow = {
	    .kind = FAULT_SLOW_DISK, .from = R(3), .end_ns = end_ns, .amount = 8 * timeout_ns};
	sim_fault_add(sim, &slow);
	sim->operations = UINT32_MAX;
	while (sim->oracle.slots[0].count < 2 && sim->now_ns < end_ns)
		pass(sim, timeout_ns);
	CU_ASSERT(sim->oracle.slots[0].count >= 2);
	sim->operations = sim->oracle.asked;
	sim->around.horizon_ns = end_ns;
}

static void
a_censor_cannot_keep_the_timeout_short(void)
{
	rig_open("pbft", 4, (struct fault){.kind = FAULT_SILENT, .from = R(0)});
	rig.settings.view_timeout_ns = 20 * MS;
	rig.config.options.data = "disk";
	rig.config.options.batch = 1;
	rig_run(censor_drive, selfish_censor);
}

static const struct unit_story stories[] = {
    {"a censor cannot keep the timeout short", a_censor_cannot_keep_the_timeout_short},
    {"a deleted value does not return", a_deleted_value_does_not_return},
    {"a primary cannot fill a journal", a_primary_cannot_fill_a_journal},
    {"a primary is held to the stride", a_primary_is_held_to_the_stride},
    {"a primary on a busy host stays", a_primary_on_a_busy_host_stays},
    {"a primary cannot serve only the probes", a_primary_cannot_serve_only_the_probes},
    {"only one read waits for a distant barrier", only_one_read_waits_for_a_distant_barrier},
    {"a client that reaches one backup signs", a_client_that_reaches_one_backup_signs},
    {"a later prepared batch is no violation", a_later_prepared_batch_is_no_violation},
    {"an altered outline has a valid digest", an_altered_outline_has_a_valid_digest},
};

UNIT_MAIN("scenarios_adversary", stories)
