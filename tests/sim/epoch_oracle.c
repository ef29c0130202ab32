/* SPDX-License-Identifier: Apache-2.0 */
/* What must hold across epochs, judged without positions. See epochs.h. One thread. */
#include <inttypes.h>
#include <stdlib.h>

#include "epochs_inner.h"
#include "promise.h"

enum { LINEAR_STEPS_MAX = 400000, LINEAR_CACHE_MAX = 64 << 20 };

/* ---- Each write once, and none in a frozen state ---------------------------------- */

static uint64_t tallies_offset; /* in the region */
static uint16_t calling_slot;

static struct tally *
tallies_of(const struct state *state)
{
	return (struct tally *)(void *)(state->base + tallies_offset);
}

static void
tally_add(struct tally *tally, const uint8_t *op, uint32_t size)
{
	tally->count++;
	tally->sum += packet_hash(op, size);
}

static uint64_t
region_size(const struct app_options *options)
{
	return app_kv.region_size(options) + 2ull * STATE_PAGE_SIZE;
}

static int
app_open(void *self, const struct app_options *options, struct state *state)
{
	const uint8_t *tallies = state_reserve(state, STATE_PAGE_SIZE, STATE_PAGE_SIZE);
	check(tallies != NULL);
	tallies_offset = (uint64_t)(tallies - state->base);
	return app_kv.open(self, options, state);
}

static void
caller_set(void *self, uint16_t slot, bool ordered)
{
	calling_slot = slot;
	if (app_kv.caller_set != NULL)
		app_kv.caller_set(self, slot, ordered);
}

static uint32_t
execute(void *self, const uint8_t *op, uint32_t size, uint8_t *reply, uint32_t capacity)
{
	struct executor *e = (void *)((uint8_t *)self - offsetof(struct executor, app_self));
	bool writes = !app_kv.is_read_only(op, size);
	struct epoch_reply end;
	/* Twins and liars may run anything: only their messages count. */
	if (executor_stopped(e, &end) && node_running()->correct)
		sim_fail(world.root,
		    "frozen: a %s is executed behind STOP of epoch %" PRIu64 ", at replica %u",
		    writes ? "write" : "read", end.epoch, node_running()->index);
	if (writes) {
		struct tally *tally = &tallies_of(&e->state)[calling_slot / world.seat_slots];
		state_modify(&e->state, tally, sizeof(*tally));
		tally_add(tally, op, size);
	}
	return app_kv.execute(self, op, size, reply, capacity);
}

const struct app *
tally_app(void)
{
	static struct app app;
	app = app_kv;
	app.region_size = region_size;
	app.open = app_open;
	app.caller_set = caller_set;
	app.execute = execute;
	return &app;
}

bool
tally_is_complete(const struct sim_node *node)
{
	const struct tally *tallies = tallies_of(&node->replica->executor.state);
	bool complete = true;
	for (uint16_t i = 0; i < world.seats_count; i++) {
		const struct tally *asked = &world.tallies[i];
		if (tallies[i].count >= asked->count && tallies[i].sum != asked->sum)
			sim_fail(world.root,
			    "exactly once: replica %u has %" PRIu64
			    " writes of seat %u, which asked "
			    "for %" PRIu64 "%s",
			    node->index, tallies[i].count, i, asked->count,
			    tallies[i].count == asked->count ? " other ones" : "");
		complete &= tallies[i].count == asked->count;
	}
	return complete;
}

/* ---- One history ------------------------------------------------------------------ */

uint32_t
record_asked(uint16_t seat, uint32_t thread, const struct workload_op *op)
{
	if (world.records_count == world.records_capacity) {
		world.records_capacity = 2 * world.records_capacity + 64;
		world.records =
		    realloc(world.records, world.records_capacity * sizeof(*world.records));
		check(world.records != NULL);
	}
	struct recorded *r = &world.records[world.records_count];
	*r = (struct recorded){0};
	check(recorded_from_op(r, op->data, op->size));
	r->op.client = seat * world.seat_slots + thread;
	r->op.request = ++world.asked;
	r->op.invoke_ns = world.now_ns;
	if (!op->read_only)
		tally_add(&world.tallies[seat], op->data, op->size);
	return world.records_count++;
}

/* Every slot has a cell for its last reply, so none may be lost. */
void
record_answered(uint32_t record, const struct caller_answer *answer)
{
	struct recorded *r = &world.records[record];
	enum recorded_answer told =
	    answer->lost ? RECORDED_WRONG : recorded_from_reply(r, answer->data, answer->size);
	world.answered++;
	if (told == RECORDED_TOLD)
		r->op.response_ns = world.now_ns;
	if (told == RECORDED_WRONG || (told == RECORDED_TOLD && !history_op_valid(&r->op)))
		sim_fail(world.root, "answers: client %u took a wrong answer", r->op.client);
}

void
records_judge(void)
{
	const struct linear_limits limits = {LINEAR_CACHE_MAX, LINEAR_STEPS_MAX};
	struct linear_report report;
	struct history h;
	char text[SIM_TEXT_SIZE] = "";
	history_init(&h, HISTORY_OPS_MAX);
	for (const struct recorded *r = world.records; r < world.records + world.records_count; r++)
		check(history_add(&h, &r->op, r->key, r->key_size) == 0);
	check(linear_check(&h, &limits, &report) == 0);
	world.root->report->undecided = report.verdict == LINEAR_GAVE_UP;
	if (report.verdict == LINEAR_VIOLATION) {
		FILE *out = fmemopen(text, sizeof(text) - 1, "w");
		check(out != NULL);
		linear_print(out, &h, &report.evidence);
		fclose(out);
	}
	history_free(&h);
	if (report.verdict == LINEAR_VIOLATION)
		sim_fail(world.root, "linearizability: %s", text);
}

/* ---- What replicas execute ---------------------------------------------------------- */

static void
batch_note(void *context, const struct executor_batch *batch)
{
	struct sim_node *node = context;
	struct sim *sim = node->sim;
	uint64_t epoch = node->replica->executor.epoch->number;
	sim_note(sim, batch->position << 8 ^ node->index);
	trace_note(sim, "replica %u executes position %" PRIu64, node->index, batch->position);
	if (epoch != sim->epoch->opening.epoch)
		sim_fail(sim,
		    "opening: replica %u executes in epoch %" PRIu64
		    " on a state of epoch %" PRIu64,
		    node->index, sim->epoch->opening.epoch, epoch);
	if (batch->position > sim->oracle.head)
		sim->oracle.head = batch->position;
}

static void
checkpoint_judge(void *context, uint64_t position, const uint8_t *digest32)
{
	struct sim_node *node = context;
	struct oracle *o = &node->sim->oracle;
	uint64_t digest = packet_hash(digest32, DIGEST_SIZE);
	sim_note(node->sim, digest);
	if (!o->tentative && !votes_add(&o->committed, random_mix(~position), digest))
		sim_fail(node->sim,
		    "agreement: replica %u has another state after position %" PRIu64, node->index,
		    position);
}

static void
undone_note(void *context, uint64_t position)
{
	struct sim_node *node = context;
	struct epoch *e = node->sim->epoch;
	struct epoch_reply end;
	(void)position;
	if ((e->frozen >> node->index & 1) == 0 || executor_stopped(&node->replica->executor, &end))
		return;
	e->frozen &= ~(1ull << node->index);
	world_count(EPOCHS_STOPS_UNDONE, 1);
}

struct executor_observer
epoch_observer(struct sim_node *node)
{
	return (struct executor_observer){node, batch_note, checkpoint_judge, undone_note};
}
