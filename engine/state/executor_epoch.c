/* SPDX-License-Identifier: Apache-2.0 */
/* The executor's system operations, and the opening state. See executor.h and
 * docs/internals/epochs.md. */
#include "engine/state/executor_epoch.h"

#include <string.h>

#include "engine/base/mutant.h"

/* The seat whose first slot this is, or EPOCH_SEATS_MAX. */
static uint32_t
seat_of(const struct executor *executor, uint16_t client)
{
	uint32_t stride = executor->seat_slots;
	if (stride == 0 || client % stride != 0 || client / stride >= EPOCH_SEATS_MAX)
		return EPOCH_SEATS_MAX;
	return client / stride;
}

/* Makes the frozen state the opening one: nothing is left that depends on what followed STOP. */
static void
header_turn(struct executor *executor)
{
	struct executor_epoch *epoch = executor->epoch;
	state_modify(&executor->state, executor->header, STATE_PAGE_SIZE);
	executor->header->position = 0;
	executor->header->batches = 0;
	memset(executor->header->bookmark, 0, BOOKMARK_SIZE);
	epoch->number++;
	memcpy(epoch->configuration32, epoch->end.next32, DIGEST_SIZE);
	memset(&epoch->end, 0, sizeof(epoch->end));
	if (!RULE(ENGINE_SESSIONS_CLEARED)) {
		size_t size = (size_t)executor->session.slots_count * executor->session.entry_size;
		state_modify(&executor->state, executor->session.entries, size);
		memset(executor->session.entries, 0, size);
	}
}

/*
 * The root is taken once, on a trial opening, and kept in the state: so a replica that fetches a
 * later checkpoint has it too. It costs the pages that no checkpoint has hashed yet.
 */
static void
stop(struct executor *executor, const struct epoch_op *op)
{
	struct state *state = &executor->state;
	struct executor_end *end = &executor->epoch->end;
	uint8_t root32[DIGEST_SIZE];
	state_modify(state, end, sizeof(*end));
	end->stopped = 1;
	executor->stop_executed = true;
	memcpy(end->next32, op->next32, DIGEST_SIZE);
	state_rehash(state);
	state_savepoint_begin(state);
	header_turn(executor);
	state_rehash(state);
	memcpy(root32, state->target32, DIGEST_SIZE);
	state_savepoint_undo(state);
	state_savepoint_end(state);
	state_modify(state, end, sizeof(*end));
	memcpy(end->root32, root32, DIGEST_SIZE);
}

static enum epoch_verdict
op_run(struct executor *executor, const struct app_op *bytes)
{
	const struct epoch_verifier *verifier = &executor->verifier;
	struct epoch_op op;
	if (executor->epoch->end.stopped && RULE(ENGINE_STOP_REPLACED))
		return EPOCH_STOPPED;
	if (bytes->size != sizeof(op))
		return EPOCH_REFUSED;
	memcpy(&op, bytes->bytes, sizeof(op));
	if (op.kind == EPOCH_OP_FINAL)
		return executor->epoch->end.stopped ? EPOCH_STOPPED : EPOCH_RUNNING;
	if (op.kind != EPOCH_OP_STOP || op.zero != 0 || op.epoch != executor->epoch->number ||
	    !verifier->stop_is_signed(verifier->context, &op))
		return EPOCH_REFUSED;
	stop(executor, &op);
	return EPOCH_STOPPED;
}

/*
 * The reply follows the recorded verdict, not the present state: a FINAL that was ordered before
 * STOP must not vouch for it, for its place may be committed while that of STOP is not.
 */
static void
reply_write(const struct executor *executor, uint32_t seat, uint8_t *bytes, struct result *result)
{
	const struct executor_end *end = &executor->epoch->end;
	struct epoch_reply reply = {
	    .verdict = end->verdicts[seat], .epoch = executor->epoch->number};
	if (reply.verdict == EPOCH_STOPPED) {
		memcpy(reply.next32, end->next32, DIGEST_SIZE);
		memcpy(reply.root32, end->root32, DIGEST_SIZE);
	}
	memcpy(bytes, &reply, sizeof(reply));
	result->data = bytes;
	result->size = sizeof(reply);
}

void
executor_system_run(
    struct executor *executor, const struct app_op *op, uint8_t *reply, struct result *result)
{
	struct executor_end *end = &executor->epoch->end;
	uint32_t seat = seat_of(executor, result->client);
	if (seat == EPOCH_SEATS_MAX || result->timestamp == 0 ||
	    result->timestamp < end->timestamps[seat]) {
		result->flags = RESULT_STALE;
		executor->statistics.stale++;
		return;
	}
	if (result->timestamp == end->timestamps[seat]) {
		result->flags = RESULT_DUPLICATE;
		executor->statistics.duplicates++;
	} else {
		enum epoch_verdict verdict = op_run(executor, op);
		state_modify(&executor->state, end, sizeof(*end));
		end->timestamps[seat] = result->timestamp;
		end->verdicts[seat] = (uint8_t)verdict;
	}
	reply_write(executor, seat, reply, result);
}

bool
executor_system_recall(struct executor *executor, struct result *result)
{
	uint32_t seat = seat_of(executor, result->client);
	if (seat == EPOCH_SEATS_MAX || result->timestamp == 0 ||
	    result->timestamp != executor->epoch->end.timestamps[seat])
		return false;
	result->flags = RESULT_DUPLICATE;
	reply_write(executor, seat, executor->results, result);
	return true;
}

bool
executor_stopped(const struct executor *executor, struct epoch_reply *reply)
{
	const struct executor_end *end = &executor->epoch->end;
	if (executor->state.transferring || !end->stopped)
		return false;
	*reply = (struct epoch_reply){.verdict = EPOCH_STOPPED, .epoch = executor->epoch->number};
	memcpy(reply->next32, end->next32, DIGEST_SIZE);
	memcpy(reply->root32, end->root32, DIGEST_SIZE);
	return true;
}

bool
executor_turn(struct executor *executor, const struct epoch_opening *opening)
{
	struct state *state = &executor->state;
	struct epoch_reply end;
	check(!executor->running);
	check(opening->epoch > 0);
	if (executor_stopped(executor, &end) &&
	    memcmp(end.root32, opening->root32, DIGEST_SIZE) == 0)
		header_turn(executor);
	if (state->transferring || executor->epoch->number != opening->epoch)
		return false;
	state_rehash(state);
	if (memcmp(state->target32, opening->root32, DIGEST_SIZE) != 0)
		return false;
	uint8_t root32[DIGEST_SIZE];
	state_history_clear(state);
	state->transfer_seq = 0; /* positions begin anew */
	state_checkpoint(state, 0, root32);
	executor->stop_executed = false;
	return true;
}

void
executor_disown(struct executor *executor)
{
	check(!executor->running);
	state_history_clear(&executor->state);
	executor->state.transfer_seq = 0;
	state_modify(&executor->state, executor->header, STATE_PAGE_SIZE);
	executor->header->position = 0;
	memset(executor->epoch, 0, sizeof(*executor->epoch));
	executor->stop_executed = false;
}

int
executor_renew(struct executor *executor, const struct executor_options *options)
{
	struct state_options state = executor_state_options(options);
	check(!executor->running);
	check(options->app == executor->app);
	check(options->sessions.slots_count == executor->session.slots_count);
	check(options->result_size_max == executor->result_size_max);
	executor->observer = options->observer;
	executor->scope = options->scope;
	executor->verifier = options->verifier;
	bool epochs = options->verifier.stop_is_signed != NULL;
	executor->seat_slots = epochs ? options->app_options.client_slots : 0;
	executor->state.digester = options->digester;
	return state_history_resize(&executor->state, &state);
}
