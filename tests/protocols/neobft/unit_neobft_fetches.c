/* SPDX-License-Identifier: Apache-2.0 */
/* Replica 0 of four fetches beginnings, step by step. The test is its engine and its peers. */
#include "lcore/store/dump/replay.h"
#include "protocols/neobft/replica.h"
#include "tests/support/unit.h"

enum { RECORDS_MAX = 16 };

struct stored {
	struct message_header header;
	uint8_t body[1024];
};

static const uint8_t STATE32[32] = {1};

static struct {
	struct neobft *r;
	struct outbox out;
	struct stored envelopes[NEOBFT_SENDS_PER_STEP];
	struct stored journal[RECORDS_MAX];
	uint32_t records_count;
	bool unsaved; /* a fetched state lacks its snapshot */
} rig;

static uint32_t
keep(void *keeper, const struct message_header *header, const uint8_t *rest, bool awaited)
{
	(void)keeper;
	(void)awaited;
	check(rig.records_count < RECORDS_MAX && header->size <= sizeof(struct stored));
	struct stored *record = &rig.journal[rig.records_count++];
	record->header = *header;
	memcpy(record->body, rest, header->size - sizeof(*header));
	return rig.out.keeps_ready - 1;
}

static struct keep_progress
progress(const void *keeper)
{
	(void)keeper;
	return (struct keep_progress){rig.records_count, rig.unsaved ? 0 : rig.records_count};
}

static void
step(struct event event)
{
	rig.out = (struct outbox){.sends_ready = NEOBFT_SENDS_PER_STEP,
	    .keep = keep,
	    .progress = progress,
	    .keeps_ready = NEOBFT_KEEPS_PER_STEP};
	for (uint32_t i = 0; i < NEOBFT_SENDS_PER_STEP; i++) {
		rig.out.sends[i].header = &rig.envelopes[i].header;
		rig.out.sends[i].capacity = sizeof(struct stored);
	}
	event.now_ns = 1;
	neobft_replica.step(rig.r, &event, &rig.out);
}

static void
state_move(uint64_t seq)
{
	step((struct event){
	    .type = EVENT_STATE, .moved = {.seq = seq, .state_digest32 = STATE32, .done = true}});
}

/* From the snapshot at this slot (0: none), and the journal's first records. */
static void
life_start(uint64_t snapshot, uint32_t records_count)
{
	const struct protocol_config config = {.replicas_count = 4,
	    .sequencers_count = 1,
	    .faults = 1,
	    .instances_count = 1,
	    .slots_count = 1,
	    .durable = true,
	    .batch_count_max = 1,
	    .batch_size_max = 256,
	    .window = 4,
	    .checkpoint_interval = 8,
	    .view_timeout_ns = 20000000};
	size_t size = neobft_replica.size(&config);
	free(rig.r);
	rig.r = aligned_alloc(64, size);
	check(rig.r != NULL);
	memset(rig.r, 0, size);
	neobft_replica.init(rig.r, &config);
	rig.records_count = records_count;
	rig.unsaved = false;
	if (snapshot != 0)
		state_move(snapshot);
	for (uint32_t i = 0; i < records_count; i++) {
		const struct stored *record = &rig.journal[i];
		const struct message m = {.header = &record->header,
		    .body = record->body,
		    .body_size = record->header.size - (uint32_t)sizeof(record->header)};
		step((struct event){.type = EVENT_REMEMBERED, .message = &m});
	}
}

/* Replicas 1 and 2, both at slot 1. */
static void
peers_say(uint8_t type, uint64_t view, const void *digest32)
{
	for (uint16_t sender = 1; sender <= 2; sender++) {
		struct message_header h = {.type = type, .sender = sender, .view = view, .seq = 1};
		const struct message m = {.header = &h, .body = h.digest};
		if (digest32 != NULL)
			memcpy(h.digest, digest32, 32);
		step((struct event){.type = EVENT_MESSAGE, .message = &m});
	}
}

static void
proof_show(uint64_t view, uint64_t seq)
{
	struct begun begun = {
	    .head = {.start = {.rank = view + 1, .seq = seq, .life = 1}, .signers = 0xe}};
	memcpy(begun.head.start.state32, STATE32, 32);
	const struct message_header h = {.type = NEOBFT_VIEW_BEGUN, .view = view, .seq = seq};
	const struct message m = {
	    .header = &h, .body = (const uint8_t *)&begun, .body_size = sizeof(begun)};
	step((struct event){.type = EVENT_MESSAGE, .message = &m});
}

static bool
fetches(uint64_t seq)
{
	const struct delivery *d = &rig.out.deliveries[0];
	return rig.out.deliveries_count == 1 && d->kind == DELIVERY_TRANSFER && d->seq == seq;
}

/* View 1 is bypassed, and view 2 begins at `seq`. The epoch's opening state never comes. */
static void
new_member_joins_at(uint64_t seq)
{
	life_start(0, 0);
	proof_show(1, 6);
	CU_ASSERT(fetches(6));
	peers_say(NEOBFT_WISH, 2, NULL);
	peers_say(NEOBFT_VIEW_CHANGE, 2, &(struct leaving){.rank = 1, .seen = 5});
	CU_ASSERT(fetches(0));
	peers_say(NEOBFT_STATUS, 2, &(struct standing){.rank = 3});
	proof_show(2, seq);
	CU_ASSERT_FATAL(fetches(seq));
	state_move(seq);
	CU_ASSERT(neobft_speaks(rig.r) && rig.r->voted == seq);
}

static void
new_member_gives_up_the_opening(void)
{
	new_member_joins_at(4);
	new_member_joins_at(1);
}

/* A release that ignores VIEW-CONFIRM records goes by the last STATUS among these. */
static bool
older_is_silent(uint32_t records_count)
{
	struct memory stand = {0};
	for (uint32_t i = 0; i < records_count; i++) {
		if (rig.journal[i].header.type == NEOBFT_STATUS)
			memcpy(&stand, rig.journal[i].body, sizeof(stand));
	}
	return stand.silent != 0;
}

static void
life_resume(uint64_t rank)
{
	CU_ASSERT_FALSE(neobft_replica.recovering(rig.r));
	step((struct event){.type = EVENT_TIMEOUT});
	CU_ASSERT(rig.r->start.rank == rank && !rig.r->silent && !rig.r->stranded);
	CU_ASSERT_FALSE(older_is_silent(rig.records_count));
}

/* It would take the snapshot of view 1's beginning for a foreign one, and lower its bound. */
static void
older_release_is_silent_until_adoption(void)
{
	life_start(0, 0);
	proof_show(0, 1);
	step((struct event){.type = EVENT_TIMEOUT});
	step((struct event){.type = EVENT_EXECUTED,
	    .executed = {.seq = 1, .state_digest32 = STATE32, .last = true}});
	proof_show(1, 7);
	CU_ASSERT_FATAL(fetches(7));
	CU_ASSERT_FALSE(older_is_silent(rig.records_count));
	rig.unsaved = true;
	state_move(7);
	uint32_t arrived = rig.records_count;
	CU_ASSERT(rig.r->start.rank == 1 && older_is_silent(arrived));

	rig.unsaved = false;
	peers_say(NEOBFT_VIEW_CHANGE, 1, &(struct leaving){.rank = 1, .seen = 6});
	CU_ASSERT(rig.r->start.rank == 2 && !older_is_silent(rig.records_count));
	CU_ASSERT_EQUAL(rig.journal[arrived].header.type, NEOBFT_VIEW_BEGUN);

	/* The power fails before the snapshot is whole. */
	life_start(0, arrived);
	life_resume(1);

	/* Or after that; and the journal is restated before the first step. */
	life_start(7, arrived);
	(void)neobft_replica.restate(rig.r, 0, &rig.out);
	CU_ASSERT(older_is_silent(rig.records_count));
	life_resume(2);
}

/* A restart takes view 1's beginning as settled. Then view 2 begins below it. */
static void
bypassed_beginning_is_not_replayed(void)
{
	life_start(0, 0);
	proof_show(0, 1);
	step((struct event){.type = EVENT_TIMEOUT});
	step((struct event){.type = EVENT_EXECUTED,
	    .executed = {.seq = 1, .state_digest32 = STATE32, .last = true}});
	for (uint64_t view = 1, seq = 3; view <= 2; view++, seq--) {
		proof_show(view, seq);
		CU_ASSERT_FATAL(fetches(seq));
		state_move(seq);
		life_start(seq, rig.records_count);
		CU_ASSERT_FATAL(rig.r->delivered == seq);
		life_resume(view + 1);
	}
}

/* It restarts from view 1's beginning at 12, and adopts view 2 at 6 without the state. */
static void
snapshot_bypass(void)
{
	life_start(0, 0);
	proof_show(1, 12);
	state_move(12);
	life_start(12, rig.records_count);
	life_resume(2);
	peers_say(NEOBFT_STATUS, 2, &(struct standing){.rank = 3});
	proof_show(2, 6);
	CU_ASSERT_FATAL(fetches(6) && rig.r->start.rank == 3);
}

/* Peers tell only of checkpoints above the `stable` of its STATUS. */
static void
bypassed_snapshot_hides_no_checkpoint(void)
{
	snapshot_bypass();
	CU_ASSERT(rig.r->stable <= 6);
}

static void
record_add(uint8_t type, uint64_t seq, const void *body, uint32_t size)
{
	struct message_header h = {.type = type, .view = 2, .seq = seq};
	h.size = (uint32_t)sizeof(h) + size;
	(void)keep(NULL, &h, body, false);
}

static void
bypassed_snapshot_is_not_continued(void)
{
	const struct message_header probe = {.size = sizeof(probe), .proof = PROOF_NONE};
	const struct memory stand = {.active = 1, .proven = {.rank = 3, .seq = 13}};
	snapshot_bypass();
	record_add(MESSAGE_ORDERED, 13, &probe, sizeof(probe));
	record_add(NEOBFT_STATUS, 6, &stand, sizeof(stand));
	life_start(12, rig.records_count);
	CU_ASSERT_EQUAL(rig.r->delivered, 12);
}

/* With --until 12. Only the digest of view 4's beginning tells whether the snapshot is right. */
static void
cut_below_a_beginning_is_unchecked(void)
{
	const struct message_header probe = {.size = sizeof(probe), .proof = PROOF_NONE};
	for (uint64_t seq = 14; seq <= 15; seq++) {
		const struct begun_head head = {.start = {.rank = 5, .seq = seq}};
		life_start(0, 0);
		proof_show(2, 12);
		state_move(12);
		record_add(MESSAGE_ORDERED, 13, &probe, sizeof(probe));
		life_start(12, rig.records_count);
		CU_ASSERT_FALSE(replay_cut_is_unchecked(&neobft_replica, rig.r, 13));
		record_add(NEOBFT_VIEW_BEGUN, seq, &head, sizeof(head));
		rig.journal[rig.records_count - 1].header.view = 4;
		life_start(12, rig.records_count);
		CU_ASSERT(replay_cut_is_unchecked(&neobft_replica, rig.r, 13));
	}
}

/* It has voted for view 4's beginning, which it has either built or fetched. */
static void
cut_below_a_built_beginning_is_checked(void)
{
	const struct message_header probe = {.size = sizeof(probe), .proof = PROOF_NONE};
	const struct begun_head head = {.start = {.rank = 5, .seq = 14}};
	for (int fetched = 0; fetched <= 1; fetched++) {
		struct memory stand = {.active = 1, .votes = {{.rank = 5, .seq = 14}}};
		stand.installed = fetched ? stand.votes[0] : (struct vote){.rank = 3, .seq = 12};
		life_start(0, 0);
		proof_show(2, 12);
		state_move(12);
		record_add(MESSAGE_ORDERED, 13, &probe, sizeof(probe));
		record_add(NEOBFT_VIEW_BEGUN, 14, &head, sizeof(head));
		rig.journal[rig.records_count - 1].header.view = 4;
		record_add(NEOBFT_STATUS, 12, &stand, sizeof(stand));
		rig.journal[rig.records_count - 1].header.view = 4;
		life_start(12, rig.records_count);
		CU_ASSERT_EQUAL(replay_cut_is_unchecked(&neobft_replica, rig.r, 13), fetched);
	}
}

static void
failing_views_call_for_the_pause(void)
{
	life_start(0, 0);
	step((struct event){.type = EVENT_TIMEOUT});
	rig.r->churn.count = CHURN_VIEWS;
	peers_say(NEOBFT_WISH, 2, NULL);
	CU_ASSERT(rig.r->overrun);
}

static void
one_number_does_not_avert_the_pause(void)
{
	life_start(0, 0);
	step((struct event){.type = EVENT_TIMEOUT});
	rig.r->active = true;
	rig.r->start = (struct start){.rank = 1, .seq = 1, .life = 1};
	rig.r->sources[0] = (struct source){.life = 1, .first = 100, .last = 200};
	rig.r->top = 2; /* from a liar */
	neobft_view_tick(rig.r, &rig.out);
	CU_ASSERT(rig.r->overrun);
	/* The starting state never becomes stable, but the pause ends. */
	rig.r->voted = 1;
	for (uint64_t late = 0; late < 2; late++) {
		struct ping ping;
		rig.r->me.now_ns = rig.r->change_ns + neobft_timeout_ns(rig.r) + late;
		rig.out.sends_count = 0;
		neobft_source_ping(rig.r, &rig.out);
		CU_ASSERT_FATAL(rig.out.sends_count > 0);
		memcpy(&ping, rig.out.sends[0].header->digest, sizeof(ping));
		CU_ASSERT_EQUAL((ping.batch_size_max & NEOBFT_PING_PAUSE) == 0, late);
	}
}

/* Its peers keep the sequencer paused until they have this vote. */
static void
restart_votes_for_the_beginning(void)
{
	life_start(0, 0);
	proof_show(1, 7);
	rig.unsaved = true;
	state_move(7);
	life_start(7, rig.records_count);
	life_resume(2);
	bool voted = false;
	for (uint32_t i = 0; i < NEOBFT_VOTES_KEPT; i++)
		voted |= rig.r->peers[0].votes[i].rank == 2 && rig.r->peers[0].votes[i].seq == 7;
	CU_ASSERT(neobft_speaks(rig.r) && voted);
}

/* Each view's proof comes in the next view. Returns the rank that this replica then has. */
static uint64_t
late_proofs_show(uint64_t last_view)
{
	life_start(0, 0);
	proof_show(0, 1);
	step((struct event){.type = EVENT_TIMEOUT});
	step((struct event){.type = EVENT_EXECUTED,
	    .executed = {.seq = 1, .state_digest32 = STATE32, .last = true}});
	for (uint64_t view = 2; view <= last_view; view++) {
		rig.records_count = 0;
		peers_say(NEOBFT_WISH, view, NULL);
		proof_show(view - 1, 1);
	}
	return rig.r->start.rank;
}

static void
leader_decides_on_late_proofs(void)
{
	CU_ASSERT_EQUAL(late_proofs_show(8), 8);
	CU_ASSERT_EQUAL(late_proofs_show(10), 8);
	rig.r->peers[neobft_leader(rig.r)].rank = 10;
	proof_show(9, 1);
	CU_ASSERT_EQUAL(rig.r->start.rank, 10);
	/* As the leader it takes a proof that a quorum could bypass, but not after its offer. */
	for (uint32_t offered = 0; offered < 2; offered++) {
		late_proofs_show(11);
		peers_say(NEOBFT_WISH, 12, NULL);
		if (!offered)
			peers_say(NEOBFT_VIEW_CHANGE, 12, &(struct leaving){.rank = 8, .seen = 1});
		rig.r->offered.present = offered;
		proof_show(11, 1);
		CU_ASSERT_EQUAL(rig.r->start.rank, offered ? 8 : 12);
	}
}

static void
choosing_leader_awaits_the_slow(void)
{
	late_proofs_show(11);
	peers_say(NEOBFT_WISH, 12, NULL);
	rig.r->sources[0].life = 1;
	rig.r->peers[3].lagged_ns = 1; /* by a replayed early STATUS */
	peers_say(NEOBFT_VIEW_CHANGE, 12, &(struct leaving){.rank = 8, .seen = 1});
	CU_ASSERT_FALSE(rig.r->offered.present);
}

static void
one_checkpoint_forgives_no_proofs(void)
{
	late_proofs_show(10);
	proof_show(10, 1);
	rig.r->stable = 2; /* a liar's PROBE */
	neobft_view_tick(rig.r, &rig.out);
	CU_ASSERT(rig.r->active && neobft_leader_chooses_rank(rig.r));
}

static void
hoarded_proofs_count_as_late(void)
{
	late_proofs_show(1);
	peers_say(NEOBFT_WISH, 20, NULL);
	proof_show(20, 7);
	peers_say(NEOBFT_WISH, 21, NULL);
	peers_say(NEOBFT_VIEW_CHANGE, 21, &(struct leaving){.rank = 1, .seen = 1});
	state_move(1);
	for (uint64_t view = 22; view < 34; view++) {
		rig.records_count = 0;
		peers_say(NEOBFT_WISH, view, NULL);
		proof_show(view - 21, 1);
	}
	CU_ASSERT(neobft_leader_chooses_rank(rig.r));
}

static void
decoy_hides_no_rank(void)
{
	late_proofs_show(11);
	peers_say(NEOBFT_WISH, 12, NULL);
	proof_show(11, 7); /* nobody serves this state */
	rig.r->peers[3].stand = (struct stand){
	    .view = 12, .present = true, .bound = 1, .leaving = {.rank = 10, .seen = 1}};
	rig.records_count = 0;
	for (uint32_t i = 0; i < 64; i++) {
		rig.r->change_ns -= rig.r->me.config.view_timeout_ns;
		peers_say(NEOBFT_VIEW_CHANGE, 12, &(struct leaving){.rank = 8, .seen = 1});
		if (rig.r->fetching.seq == 1)
			state_move(1);
		proof_show(9, 1);
	}
	CU_ASSERT_EQUAL(rig.r->start.rank, 10);
}

/* The only replica with that rank is needed for any quorum, so no leader can make an offer. */
static void
needed_transfer_outlasts_views(void)
{
	late_proofs_show(11);
	peers_say(NEOBFT_WISH, 12, NULL);
	proof_show(11, 7);
	CU_ASSERT(fetches(7));
	peers_say(NEOBFT_WISH, 13, NULL);
	CU_ASSERT_EQUAL(rig.r->fetching.seq, 7);
}

/* A message with a body of zeros, or the timer. Returns how many large messages are sent. */
static uint32_t
sequencer_step(void *s, const struct message_header *h)
{
	static const uint8_t body[2048];
	static struct stored large[2][4];
	const struct message m = {
	    .header = h, .body = body, .body_size = h != NULL ? h->size - (uint32_t)sizeof(*h) : 0};
	const struct event event = {
	    .type = h != NULL ? EVENT_MESSAGE : EVENT_TIMEOUT, .now_ns = 1, .message = &m};
	rig.out = (struct outbox){.sends_ready = 2, .large_ready = 2};
	for (uint32_t i = 0; i < 2; i++) {
		rig.out.sends[i].header = &rig.envelopes[i].header;
		rig.out.sends[i].capacity = sizeof(struct stored);
		rig.out.large[i].header = &large[i][0].header;
		rig.out.large[i].capacity = sizeof(large[i]);
	}
	neobft_sequencer.step(s, &event, &rig.out);
	CU_ASSERT(rig.out.large_count <= neobft_sequencer.large_per_step);
	return rig.out.large_count;
}

static void
lowered_limit_closes_one_batch(void)
{
	const struct protocol_config config = {.replicas_count = 4,
	    .self = 4,
	    .faults = 1,
	    .slots_count = 1,
	    .batch_count_max = 8,
	    .request_size_max = 2048,
	    .sequencer_proof = PROOF_COVERED,
	    .view_timeout_ns = 20000000};
	const struct ping limits = {.pulses = 1,
	    .request_size_max = 2048,
	    .batch_size_max = 4096,
	    .batch_count_max = 1,
	    .slots_count = 1};
	struct message_header request = {.type = MESSAGE_REQUEST, .size = 2048, .seq = 1};
	struct message_header ping = {.type = NEOBFT_PING, .size = sizeof(ping)};
	void *s = calloc(1, neobft_sequencer.size(&config));
	check(s != NULL);
	neobft_sequencer.init(s, &config);
	sequencer_step(s, NULL);
	ping.view = rig.out.sends[0].header->view;
	memcpy(ping.digest, &limits, sizeof(limits));
	uint32_t sent = sequencer_step(s, &request);
	for (; ping.sender < 3; ping.sender++)
		sent += sequencer_step(s, &ping);
	request.seq++;
	sent += sequencer_step(s, &request);
	sent += sequencer_step(s, NULL);
	CU_ASSERT_EQUAL(sent, 2);
	free(s);
}

/* Returns the first number that can be sent again. */
static uint64_t
limits_report(void *s, uint32_t slots_count, uint32_t request_size_max)
{
	static uint64_t pulses;
	const struct ping limits = {.pulses = ++pulses,
	    .request_size_max = request_size_max,
	    .batch_size_max = 4096,
	    .batch_count_max = 1,
	    .slots_count = slots_count};
	struct message_header ping = {.type = NEOBFT_PING, .size = sizeof(ping)};
	struct tick tick;
	sequencer_step(s, &ping);
	ping.view = rig.out.sends[0].header->view;
	memcpy(ping.digest, &limits, sizeof(limits));
	for (; ping.sender < 3; ping.sender++)
		sequencer_step(s, &ping);
	memcpy(&tick, rig.out.sends[0].header->digest, sizeof(tick));
	return tick.first;
}

/* Like oskr-sequencer, it learns the sizes from the replicas. Here they change while it runs. */
static void
sequencer_keeps_a_crowd(void)
{
	enum { SIZE = 2048, MIB = 1 << 20 };
	static const struct {
		uint32_t clients, size, requests, kept;
	} rows[] = {{1, SIZE, 5000, 2 * MIB / SIZE}, {3000, SIZE, 30000, 12000},
	    {60000, SIZE, 300000, 256 * MIB / SIZE}, {1, SIZE, 5000, 2 * MIB / SIZE},
	    {1, 128, 20000, 8192}, {5000, 128, 50000, 20000}};
	const struct protocol_config config = {.replicas_count = 4,
	    .self = 4,
	    .faults = 1,
	    .slots_count = 65535,
	    .batch_count_max = 1,
	    .request_size_max = SIZE,
	    .sequencer_proof = PROOF_COVERED,
	    .view_timeout_ns = 20000000};
	struct message_header request = {.type = MESSAGE_REQUEST};
	void *s = calloc(1, neobft_sequencer.size(&config));
	check(s != NULL);
	neobft_sequencer.init(s, &config);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		limits_report(s, rows[i].clients, rows[i].size);
		request.size = rows[i].size;
		for (uint32_t k = 0; k < rows[i].requests; k++) {
			request.seq++;
			sequencer_step(s, &request);
		}
		uint64_t first = limits_report(s, rows[i].clients, rows[i].size);
		uint64_t kept = request.seq + 1 - first;
		CU_ASSERT(kept <= rows[i].kept && kept + 2 >= rows[i].kept);
		neobft_sequencer.audit(s);
		if (rows[i].size < SIZE)
			continue;
		/* The oldest one is intact. Each request's timestamp is its number. */
		const struct message_header fetch = {.type = NEOBFT_FETCH,
		    .size = sizeof(fetch),
		    .view = rig.out.sends[0].header->view,
		    .seq = first};
		CU_ASSERT_EQUAL_FATAL(sequencer_step(s, &fetch), 1);
		CU_ASSERT_EQUAL(rig.out.sends[0].header[1].seq, first);
	}
	free(s);
}

static const struct unit_story stories[] = {
    {"the sequencer keeps a crowd", sequencer_keeps_a_crowd},
    {"a lowered limit closes one batch", lowered_limit_closes_one_batch},
    {"a needed transfer outlasts views", needed_transfer_outlasts_views},
    {"decoy hides no rank", decoy_hides_no_rank},
    {"hoarded proofs count as late", hoarded_proofs_count_as_late},
    {"one checkpoint forgives no proofs", one_checkpoint_forgives_no_proofs},
    {"choosing leader awaits the slow", choosing_leader_awaits_the_slow},
    {"the leader decides on late proofs", leader_decides_on_late_proofs},
    {"a restart votes for the beginning", restart_votes_for_the_beginning},
    {"one number does not avert the pause", one_number_does_not_avert_the_pause},
    {"failing views call for the pause", failing_views_call_for_the_pause},
    {"a cut below a built beginning is checked", cut_below_a_built_beginning_is_checked},
    {"a cut below a beginning is unchecked", cut_below_a_beginning_is_unchecked},
    {"a bypassed snapshot hides no checkpoint", bypassed_snapshot_hides_no_checkpoint},
    {"a bypassed snapshot is not continued", bypassed_snapshot_is_not_continued},
    {"a new member gives up the opening state", new_member_gives_up_the_opening},
    {"an older release is silent until adoption", older_release_is_silent_until_adoption},
    {"a bypassed beginning is not replayed", bypassed_beginning_is_not_replayed},
};

UNIT_MAIN("neobft_fetches", stories)
