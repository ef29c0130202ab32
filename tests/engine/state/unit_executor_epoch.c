/* SPDX-License-Identifier: Apache-2.0 */
/* Stories of the executor's system operations. tests/sim/unit_epochs.c has them under faults. */
#include "engine/state/executor.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/toy_digest.h"
#include "tests/support/unit.h"

enum { SEAT_SLOTS = 4, SLOTS = (EPOCH_SEATS_MAX + 1) * SEAT_SLOTS, SIGNED = 7, RESULTS = 8 };

struct request {
	uint16_t slot;
	uint64_t timestamp;
	const struct epoch_op *op; /* NULL: an empty one */
	bool plain;		   /* it lacks REQUEST_SYSTEM */
};

static const struct epoch_op stop = {.kind = EPOCH_OP_STOP, .next32 = {1}, .sig64 = {SIGNED}};
static const struct epoch_op final = {.kind = EPOCH_OP_FINAL};
static struct result results[RESULTS];

static bool
stop_is_signed(void *context, const struct epoch_op *op)
{
	(void)context;
	return op->sig64[0] == SIGNED;
}

static struct executor_options
options_make(void)
{
	return (struct executor_options){
	    .app = &app_echo,
	    .app_options = {.client_slots = SEAT_SLOTS},
	    .sessions = {.slots_count = SLOTS, .cell_size = 128},
	    .result_size_max = 128,
	    .undo_count = 64,
	    .marks_max = 4,
	    .digester = {.burst = toy_digest_burst},
	    .verifier = {stop_is_signed, NULL},
	};
}

static void
executor_make(struct executor *e)
{
	const struct executor_options options = options_make();
	CU_ASSERT_EQUAL_FATAL(executor_open(e, &options), 0);
}

/* Executes one batch, of the requests up to one with timestamp 0. */
static void
run(struct executor *e, const struct request *requests)
{
	static uint64_t memory[256];
	uint32_t size = 0;
	uint32_t count = 0;
	for (const struct request *r = requests; r->timestamp != 0; r++, count++) {
		struct message_header *h = (void *)((uint8_t *)memory + size);
		*h = (struct message_header){
		    .size = (uint32_t)(sizeof(*h) + (r->op != NULL ? sizeof(*r->op) : 0)),
		    .sender = r->slot,
		    .type = MESSAGE_REQUEST,
		    .version = MESSAGE_VERSION,
		    .view = r->plain ? 0 : REQUEST_SYSTEM,
		    .seq = r->timestamp,
		};
		if (r->op != NULL)
			memcpy(h + 1, r->op, sizeof(*r->op));
		size += h->size;
	}
	executor_begin(e, &(struct executor_batch){.position = executor_position(e) + 1,
			      .data = (const uint8_t *)memory,
			      .size = size});
	CU_ASSERT_EQUAL(executor_next(e, results, RESULTS), count);
}

#define RUN(e, ...) run(e, (const struct request[]){__VA_ARGS__, {0}})
#define SYSTEM(slot, time, op)        \
	{                             \
		slot, time, op, false \
	}
#define ORDINARY(slot, time, op)     \
	{                            \
		slot, time, op, true \
	}

static struct epoch_reply
reply_of(const struct result *result)
{
	struct epoch_reply reply;
	CU_ASSERT_EQUAL_FATAL(result->size, sizeof(reply));
	memcpy(&reply, result->data, sizeof(reply));
	return reply;
}

static void
only_a_flagged_request_with_an_administrator_is_one(void)
{
	static struct executor e;
	struct executor_options options = options_make();
	struct epoch_reply end;
	executor_make(&e);
	RUN(&e, ORDINARY(0, 1, &stop));
	CU_ASSERT(e.statistics.executed == 1 && !executor_stopped(&e, &end));
	executor_close(&e);
	options.verifier.stop_is_signed = NULL;
	CU_ASSERT_EQUAL_FATAL(executor_open(&e, &options), 0);
	RUN(&e, SYSTEM(0, 1, &stop));
	CU_ASSERT(e.statistics.executed == 1 && !executor_stopped(&e, &end));
	executor_close(&e);
}

static void
bad_ones_change_nothing(void)
{
	static struct executor e;
	struct epoch_op bad[] = {stop, stop, stop, stop};
	struct epoch_reply end;
	bad[0].sig64[0]++;
	bad[1].epoch++;
	bad[2].kind = 3;
	bad[3].zero++;
	executor_make(&e);
	RUN(&e, SYSTEM(0, 1, &bad[0]), SYSTEM(0, 2, &bad[1]), SYSTEM(0, 3, &bad[2]),
	    SYSTEM(0, 4, &bad[3]), SYSTEM(0, 5, NULL));
	for (uint32_t i = 0; i < 5; i++)
		CU_ASSERT_EQUAL(reply_of(&results[i]).verdict, EPOCH_REFUSED);
	/* An old timestamp, not a seat's first slot, and no seat at all. */
	RUN(&e, SYSTEM(0, 4, &stop), SYSTEM(1, 9, &stop), SYSTEM(SLOTS - SEAT_SLOTS, 9, &stop));
	for (uint32_t i = 0; i < 3; i++)
		CU_ASSERT_EQUAL(results[i].flags, RESULT_STALE);
	CU_ASSERT_FALSE(executor_stopped(&e, &end));
	executor_close(&e);
}

static void
a_repeated_one_keeps_its_verdict(void)
{
	static struct executor e;
	struct result result;
	executor_make(&e);
	RUN(&e, SYSTEM(0, 1, &final), SYSTEM(4, 1, &stop), SYSTEM(0, 1, &final),
	    SYSTEM(8, 1, &final), ORDINARY(9, 1, NULL));
	CU_ASSERT_EQUAL(results[2].flags, RESULT_DUPLICATE);
	CU_ASSERT_EQUAL(reply_of(&results[2]).verdict, EPOCH_RUNNING);
	CU_ASSERT_EQUAL(reply_of(&results[3]).verdict, EPOCH_STOPPED);
	CU_ASSERT(executor_recall(&e, 0, 1, &result) && reply_of(&result).verdict == EPOCH_RUNNING);
	CU_ASSERT(executor_recall(&e, 8, 1, &result) && reply_of(&result).verdict == EPOCH_STOPPED);
	/* The skipped request has the same timestamp, in the same seat. */
	CU_ASSERT_FALSE(executor_recall(&e, 9, 1, &result));
	executor_close(&e);
}

static void
the_opening_state_ignores_what_follows_stop(void)
{
	static struct executor e[2];
	struct epoch_opening opening = {.epoch = 1};
	struct result result;
	for (uint32_t i = 0; i < 2; i++) {
		executor_make(&e[i]);
		RUN(&e[i], ORDINARY(1, 1, &final), SYSTEM(0, 1, &stop), ORDINARY(2, 1, &final));
	}
	CU_ASSERT_EQUAL(results[2].flags, RESULT_STALE);
	CU_ASSERT_FALSE(executor_turn(&e[0], &opening));
	memcpy(opening.root32, reply_of(&results[1]).root32, DIGEST_SIZE);
	RUN(&e[1], SYSTEM(4, 5, &final), ORDINARY(1, 2, NULL));
	for (uint32_t i = 0; i < 2; i++) {
		CU_ASSERT(executor_turn(&e[i], &opening));
		CU_ASSERT(executor_position(&e[i]) == 0 && e[i].epoch->number == 1);
		CU_ASSERT(executor_recall(&e[i], 1, 1, &result) && result.size == sizeof(final));
		RUN(&e[i], SYSTEM(0, 1, &stop), ORDINARY(2, 1, &final));
		CU_ASSERT_EQUAL(reply_of(&results[0]).verdict, EPOCH_REFUSED);
		CU_ASSERT_EQUAL(results[1].flags, 0);
		executor_close(&e[i]);
	}
}

static void
history_grows_for_another_protocol(void)
{
	static struct executor e;
	struct executor_options options = options_make();
	uint8_t before32[DIGEST_SIZE];
	uint8_t after32[DIGEST_SIZE];
	executor_make(&e);
	executor_checkpoint(&e, 0, before32);
	options.undo_count = 0;
	CU_ASSERT_EQUAL(executor_renew(&e, &options), -EINVAL);
	options.undo_count = 4096;
	options.marks_max = 100;
	CU_ASSERT_EQUAL(executor_renew(&e, &options), 0);
	for (uint64_t i = 1; i < options.marks_max; i++) {
		RUN(&e, i == 50 ? (struct request)SYSTEM(0, 1, &stop)
				: (struct request)ORDINARY(1, i, &final));
		executor_mark(&e, i);
	}
	CU_ASSERT_EQUAL(e.state.statistics.marks_dropped, 0);
	CU_ASSERT(executor_rollback(&e, 49));
	RUN(&e, ORDINARY(1, 50, &final));
	CU_ASSERT_EQUAL(results[0].flags, 0);
	CU_ASSERT(executor_rollback(&e, 0));
	executor_checkpoint(&e, 0, after32);
	CU_ASSERT_EQUAL(memcmp(before32, after32, DIGEST_SIZE), 0);
	executor_close(&e);
}

static const struct unit_story stories[] = {
    {"only a flagged request, with an administrator, is one",
	only_a_flagged_request_with_an_administrator_is_one},
    {"bad ones change nothing", bad_ones_change_nothing},
    {"a repeated one keeps its verdict", a_repeated_one_keeps_its_verdict},
    {"the opening state ignores what follows STOP", the_opening_state_ignores_what_follows_stop},
    {"history grows for another protocol", history_grows_for_another_protocol},
};

UNIT_MAIN("executor_epoch", stories)
