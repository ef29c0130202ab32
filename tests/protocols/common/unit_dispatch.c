/* SPDX-License-Identifier: Apache-2.0 */
/* protocols/common/dispatch.h and arena.h, through a small machine that is built from them. */
#include "protocols/common/arena.h"
#include "protocols/common/dispatch.h"
#include "tests/support/unit.h"

enum { SELF = 1, N = 4 };
enum { NOBODY = BFT_TYPES_END, LOOP, PEER, REPLICA, SIGNER, ANYONE, UNLISTED };

struct example {
	struct member me;
	uint64_t handled;
	uint64_t replayed;
	uint64_t executed;
	uint64_t moved;
	uint64_t early_ns;
	uint64_t late_ns;
	bool owes;
	uint64_t *words;
	uint8_t *bytes;
	void *part;
};

/* clang-format off */
#define MESSAGES(ROW) \
	ROW(NOBODY, "NOBODY", FROM_NOBODY, 0, true, IGNORED, r->replayed = h->seq) \
	ROW(LOOP, "LOOP", FROM_SELF, 0, true, IGNORED, IGNORED) \
	ROW(PEER, "PEER", FROM_PEER, 0, h->view >= r->me.view, r->handled = h->seq, IGNORED) \
	ROW(REPLICA, "REPLICA", FROM_REPLICA, 0, true, IGNORED, IGNORED) \
	ROW(SIGNER, "SIGNER", FROM_SIGNER, 0, true, IGNORED, IGNORED) \
	ROW(ANYONE, "ANYONE", FROM_ANYONE, BODY_ANY, true, IGNORED, IGNORED) \
	ROW(BFT_CHECKPOINT, NULL, FROM_PEER, sizeof(uint64_t), true, IGNORED, IGNORED)

#define TIMERS(ROW) \
	ROW(r->late_ns, r->late_ns = TIME_NEVER) \
	ROW(WHEN(r->owes), r->owes = false) \
	ROW(r->early_ns, r->early_ns = TIME_NEVER)
/* clang-format on */

DISPATCH_MESSAGES(struct example, MESSAGES, example_type_name);
DISPATCH_TIMERS(struct example, TIMERS);
DISPATCH_GETTER(struct example, bool, owes, r->owes);
DISPATCH_FIGURES(struct example, figures, GAUGE("view", me.view), COUNTER("handled", handled));

static struct claims claims;
static struct outbox outbox;

static struct example
example(void)
{
	struct example r = {0};
	member_init(&r.me,
	    &(struct protocol_config){
		.replicas_count = N, .self = SELF, .instance = 3, .protocol_proof = PROOF_VECTOR});
	return r;
}

static void
on_executed(struct example *r, const struct executed *executed, const struct outbox *out)
{
	CU_ASSERT_PTR_EQUAL(out, &outbox);
	r->executed = executed->seq;
}

static void
on_state(struct example *r, const struct moved *moved, const struct outbox *out)
{
	CU_ASSERT_PTR_EQUAL(out, &outbox);
	r->moved = moved->seq;
}

static void
step(struct example *r, struct event event)
{
	member_on_event(&r->me, &event);
	DISPATCH_EVENT(r, &event, &outbox, on_executed, on_state);
}

/* '-' if it is dropped, else the number of claims as a digit. */
static int
screened(const struct example *r, struct message_header h, uint32_t body_size, bool own)
{
	static const uint8_t bytes[N * MAC_SIZE];
	struct message m = {&h, bytes, bytes, body_size, own};
	claims.count = 0;
	return dispatch_screen(r, &m, &claims) == VERDICT_DROP ? '-' : '0' + (int)claims.count;
}

static void
senders_are_checked(void)
{
	static const struct {
		uint16_t sender;
		uint8_t proof;
		bool own;
		const char *verdicts; /* one per type, NOBODY to UNLISTED */
	} rows[] = {
	    {0, PROOF_VECTOR, false, "--11-0-"},
	    {0, PROOF_SIGNATURE, false, "----10-"},
	    {0, PROOF_NONE, false, "-----0-"},
	    {N, PROOF_VECTOR, false, "-----0-"},
	    {N, PROOF_SIGNATURE, false, "-----0-"},
	    {SELF, PROOF_VECTOR, false, "-----0-"},
	    {SELF, PROOF_SIGNATURE, false, "----10-"},
	    {SELF, PROOF_VECTOR, true, "-0-0-0-"},
	    {SELF, PROOF_SIGNATURE, true, "-0--00-"},
	};
	struct example r = example();
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct message_header h = {.sender = rows[i].sender, .proof = rows[i].proof};
		for (h.type = NOBODY; h.type <= UNLISTED; h.type++)
			CU_ASSERT_EQUAL(
			    screened(&r, h, 0, rows[i].own), rows[i].verdicts[h.type - NOBODY]);
	}
}

static void
sizes_and_screens_are_checked(void)
{
	struct example r = example();
	struct message_header h = {.type = BFT_CHECKPOINT, .proof = PROOF_VECTOR};
	for (uint32_t size = 0; size < 16; size++)
		CU_ASSERT_EQUAL(screened(&r, h, size, false), size == 8 ? '2' : '-');
	h.type = ANYONE;
	CU_ASSERT_EQUAL(screened(&r, h, 5, false), '0');
	h.type = PEER;
	r.me.view = 1;
	CU_ASSERT_EQUAL(screened(&r, h, 0, false), '-');
}

static void
events_reach_their_handlers(void)
{
	struct example r = example();
	struct message live = {.header = &(struct message_header){.type = PEER, .seq = 1}};
	struct message kept = {.header = &(struct message_header){.type = NOBODY, .seq = 2}};
	step(&r, (struct event){.type = EVENT_REMEMBERED, .message = &live});
	step(&r, (struct event){.type = EVENT_MESSAGE, .message = &kept});
	CU_ASSERT(r.handled == 0 && r.replayed == 0);
	step(&r, (struct event){.type = EVENT_MESSAGE, .message = &live});
	step(&r, (struct event){.type = EVENT_REMEMBERED, .message = &kept});
	step(&r, (struct event){.type = EVENT_EXECUTED, .executed.seq = 3});
	step(&r, (struct event){.type = EVENT_STATE, .moved.seq = 4, .now_ns = 5, .wall_us = 6});
	CU_ASSERT(r.handled == 1 && r.replayed == 2 && r.executed == 3 && r.moved == 4);
	CU_ASSERT(r.me.now_ns == 5 && r.me.wall_us == 6);
}

static void
a_timeout_runs_the_first_due_task(void)
{
	struct example r = example();
	r.early_ns = 10;
	r.late_ns = 20;
	r.owes = true;
	CU_ASSERT_EQUAL(dispatch_deadline(&r), 0);
	step(&r, (struct event){.type = EVENT_TIMEOUT, .now_ns = 19});
	CU_ASSERT(!owes(&r) && r.late_ns == 20 && dispatch_deadline(&r) == 10);
	step(&r, (struct event){.type = EVENT_TIMEOUT, .now_ns = 20});
	CU_ASSERT(r.late_ns == TIME_NEVER && dispatch_deadline(&r) == 10);
	step(&r, (struct event){.type = EVENT_TIMEOUT, .now_ns = 20});
	CU_ASSERT_EQUAL(dispatch_deadline(&r), TIME_NEVER);
}

static void
types_and_figures_have_names(void)
{
	struct example r = example();
	struct figures f = {0};
	CU_ASSERT_STRING_EQUAL(example_type_name(ANYONE), "ANYONE");
	CU_ASSERT_STRING_EQUAL(example_type_name(BFT_CHECKPOINT), "CHECKPOINT");
	CU_ASSERT_PTR_NULL(example_type_name(UNLISTED));
	r.me.view = 7;
	r.handled = 9;
	figures(&r, &f);
	CU_ASSERT(f.count == 2 && dispatch_view(&r) == 7);
	CU_ASSERT(f.list[0].value == 7 && !f.list[0].adds_up);
	CU_ASSERT(f.list[1].value == 9 && f.list[1].adds_up);
}

static void
part_init(struct example *r, void *memory)
{
	r->part = memory;
}

static size_t
layout(struct example *r)
{
	struct arena a = arena_begin(r, sizeof(*r));
	ARENA_ARRAY(&a, r->words, 9);
	ARENA_BYTES(&a, r->bytes, 1);
	ARENA_PART(&a, 64, part_init, r);
	return a.size;
}

static void
an_arena_counts_what_it_divides(void)
{
	static union {
		struct example r;
		uint8_t bytes[1024];
	} memory;
	size_t first = bft_rounded(sizeof(memory.r));
	CU_ASSERT_EQUAL(layout(NULL), first + 256);
	CU_ASSERT_EQUAL(layout(&memory.r), first + 256);
	CU_ASSERT_PTR_EQUAL(memory.r.words, memory.bytes + first);
	CU_ASSERT_PTR_EQUAL(memory.r.bytes, memory.bytes + first + 128);
	CU_ASSERT_PTR_EQUAL(memory.r.part, memory.bytes + first + 192);
}

static void
a_draft_is_sent_with_the_header_that_others_rebuild(void)
{
	static struct message_header envelope[4];
	static const uint8_t digest32[32] = {7};
	struct example r = example();
	for (uint32_t plain = 0; plain < 2; plain++) {
		struct draft draft = {
		    PEER, SEND_FREE, plain ? PROVEN_BY(PROOF_NONE) : 0, 4, 5, 6, digest32, "abc"};
		outbox =
		    (struct outbox){.sends = {{.capacity = sizeof(envelope), .header = envelope}},
			.sends_ready = 1};
		CU_ASSERT_STRING_EQUAL(member_send(&r.me, 5, &draft, &outbox), "abc");
		struct message_header h = member_header(&r.me, SELF, &draft);
		CU_ASSERT_EQUAL(memcmp(&h, envelope, sizeof(h)), 0);
		CU_ASSERT_EQUAL(h.proof, plain ? PROOF_NONE : PROOF_VECTOR);
		CU_ASSERT(outbox.sends[0].to == 5 && outbox.sends[0].flags == SEND_FREE);
	}
}

static void
recovery_is_reported_in_a_full_outbox(void)
{
	for (uint32_t i = 0; i < OUTBOX_NOTES_MAX; i++)
		outbox_note(&outbox, "plain", 0, 0, 0);
	for (uint16_t i = 0; i < (uint16_t)OUTBOX_NOTES_MAX; i++)
		outbox_recovered(&outbox, i, "has recovered", 0, 0, 0);
	CU_ASSERT_EQUAL(outbox.notes_count, OUTBOX_NOTES_MAX);
	for (uint16_t i = 0; i < (uint16_t)OUTBOX_NOTES_MAX; i++)
		CU_ASSERT(outbox.notes[i].kind == NOTE_RECOVERED && outbox.notes[i].instance == i);
}

static const struct unit_story stories[] = {
    {"senders are checked", senders_are_checked},
    {"sizes and screens are checked", sizes_and_screens_are_checked},
    {"events reach their handlers", events_reach_their_handlers},
    {"a timeout runs the first due task", a_timeout_runs_the_first_due_task},
    {"types and figures have names", types_and_figures_have_names},
    {"an arena counts what it divides", an_arena_counts_what_it_divides},
    {"a draft is sent with the header that others rebuild",
	a_draft_is_sent_with_the_header_that_others_rebuild},
    {"recovery is reported in a full outbox", recovery_is_reported_in_a_full_outbox},
};

UNIT_MAIN("dispatch", stories)
