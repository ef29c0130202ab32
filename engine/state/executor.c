/* SPDX-License-Identifier: Apache-2.0 */
/* Runs ordered batches. See executor.h. The executor's core. */
#include "engine/state/executor.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/mutant.h"
#include "engine/state/executor_epoch.h"

enum { RESULTS_SIZE_MIN = 256 * 1024 };

static const uint64_t header_magic = 0x3130657461747300; /* "\0state01" */

static bool options_valid(const struct executor_options *options);
static uint32_t results_size(const struct executor_options *options);
static int lay_out(struct executor *executor, const struct executor_options *options);
static void observe(const struct executor *executor, const struct executor_batch *batch);
static void decode_burst(struct executor *executor);
static void time_tell(struct executor *executor, uint64_t time_us);
static void execute(
    struct executor *executor, uint32_t index, uint8_t *reply, struct result *result);

static inline bool
is_frozen(const struct executor *executor)
{
	return RULE(ENGINE_STOP_LOCAL) ? executor->epoch->end.stopped != 0
				       : executor->stop_executed;
}

void
executor_begin(struct executor *executor, const struct executor_batch *batch)
{
	struct executor_header *header = executor->header;
	check(!executor->running);
	check(batch->position == header->position + 1 + batch->before);
	state_limit_unhashed(&executor->state);
	state_sweep(&executor->state, batch->position);
	executor->state.input_size += batch->size;
	state_modify(&executor->state, header, sizeof(*header));
	header->position = batch->position;
	header->batches += 1ull + batch->before;
	const struct batch_time *time = batch_time(batch->data, batch->size);
	executor->time.batch_us = time != NULL ? time->us : 0;
	if (executor->time.batch_us > header->time_us &&
	    !(is_frozen(executor) && RULE(ENGINE_TIME_UNFROZEN)))
		header->time_us = executor->time.batch_us;
	time_tell(executor, header->time_us);
	executor->cursor = batch_cursor(batch->data, batch->size);
	executor->valid = batch->valid;
	executor->request_index = 0;
	executor->statistics.batches++;
	if (__builtin_expect(executor->observer != NULL, 0))
		observe(executor, batch);
	decode_burst(executor);
}

uint32_t
executor_next(struct executor *executor, struct result *results, uint32_t capacity)
{
	uint32_t count = 0;
	uint32_t used = 0;
	uint64_t work_end = executor->state.statistics.work + EXECUTOR_WORK_MAX;
	check(capacity > 0);
	uint8_t *replies = executor->results;
	uint32_t used_max = executor->results_size - executor->result_size_max;
	while (executor->running) {
		uint32_t next = executor->burst_next;
		uint32_t end = executor->burst_count;
		for (; next < end && count < capacity && used <= used_max &&
		       executor->state.statistics.work < work_end;
		     next++) {
			struct result *result = &results[count++];
			execute(executor, next, replies + used, result);
			used += (result->size + 7u) & ~7u;
		}
		executor->burst_next = next;
		if (next < end)
			break;
		decode_burst(executor);
	}
	return count;
}

bool
executor_recall(
    struct executor *executor, uint16_t client, uint64_t timestamp, struct result *result)
{
	*result = (struct result){.client = client, .timestamp = timestamp};
	if (client >= executor->session.slots_count)
		return false;
	if (executor_system_recall(executor, result))
		return true;
	switch (session_judge(&executor->session, client, timestamp)) {
	case SESSION_NEW:
		return false;
	case SESSION_STALE:
		result->flags = RESULT_STALE;
		return true;
	case SESSION_DUPLICATE:
		break;
	}
	result->flags = RESULT_DUPLICATE;
	if (!session_recall(&executor->session, client, &result->data, &result->size)) {
		result->flags |= RESULT_LOST;
		result->data = NULL;
		result->size = 0;
	}
	return true;
}

/* Would it be answered like that at the time that it is here now, too? */
static bool
read_is_timeless(
    struct executor *executor, const uint8_t *op, uint32_t op_size, const struct result *result)
{
	const struct app *app = executor->app;
	uint64_t agreed_us = executor->header->time_us;
	/* Until an operation has been ordered, it is unknown whether clients ask for the time. */
	bool untimed = agreed_us == 0 && executor->statistics.executed > 0;
	if (app->time_set == NULL || untimed || executor->wall_us <= agreed_us)
		return true;
	uint8_t *again = executor->results + ((executor->result_size_max + 7u) & ~7u);
	time_tell(executor, executor->wall_us);
	uint32_t size =
	    app->execute(executor->app_self, op, op_size, again, executor->result_size_max);
	return size == result->size && memcmp(again, result->data, size) == 0;
}

enum executor_read
executor_execute_read_only(
    struct executor *executor, const uint8_t *op, uint32_t op_size, struct result *result)
{
	const struct app *app = executor->app;
	if (executor->running)
		return EXECUTOR_READ_BUSY;
	if (!app->is_read_only(op, op_size) || (is_frozen(executor) && RULE(ENGINE_STOPPED_READS)))
		return EXECUTOR_READ_WRITES;
	time_tell(executor, executor->header->time_us);
	if (app->caller_set != NULL)
		app->caller_set(executor->app_self, result->client, false);
	result->data = executor->results;
	result->size = app->execute(
	    executor->app_self, op, op_size, executor->results, executor->result_size_max);
	check(result->size <= executor->result_size_max);
	if (!read_is_timeless(executor, op, op_size, result))
		return EXECUTOR_READ_WRITES;
	executor->statistics.read_only++;
	return EXECUTOR_READ_DONE;
}

void
executor_mark(struct executor *executor, uint64_t position)
{
	check(!executor->running);
	check(position == executor->header->position);
	state_mark(&executor->state, position);
}

void
executor_checkpoint(struct executor *executor, uint64_t position, uint8_t *digest32)
{
	check(!executor->running);
	check(position == executor->header->position);
	state_checkpoint(&executor->state, position, digest32);
	if (executor->observer != NULL)
		executor->observer->checkpoint(executor->observer->context, position, digest32);
}

bool
executor_rollback(struct executor *executor, uint64_t position)
{
	if (!state_rollback(&executor->state, position))
		return false;
	executor->running = false;
	check(executor->header->position == position);
	if (executor->observer != NULL && executor->observer->undone != NULL)
		executor->observer->undone(executor->observer->context, position);
	return true;
}

void
executor_release(struct executor *executor, uint64_t position)
{
	state_release(&executor->state, position);
}

uint64_t
executor_region_size(const struct executor_options *options)
{
	return executor_state_options(options).size;
}

uint64_t
executor_memory_size(const struct executor_options *options)
{
	if (!options_valid(options))
		return 0;
	struct state_options state = executor_state_options(options);
	return state_memory_size(&state) + results_size(options);
}

int
executor_open(struct executor *executor, const struct executor_options *options)
{
	memset(executor, 0, sizeof(*executor));
	if (!options_valid(options))
		return -EINVAL;
	struct state_options state = executor_state_options(options);
	int error = state_open(&executor->state, &state);
	if (error != 0)
		return error;
	executor->results_size = results_size(options);
	executor->results = calloc(1, executor->results_size);
	error = executor->results == NULL ? -ENOMEM : lay_out(executor, options);
	if (error != 0)
		executor_close(executor);
	return error;
}

void
executor_close(struct executor *executor)
{
	if (executor->app_opened && executor->app->close != NULL)
		executor->app->close(executor->app_self);
	state_close(&executor->state);
	free(executor->results);
	memset(executor, 0, sizeof(*executor));
}

/* ---- requests ---------------------------------------------------------- */

/* How many slots were delivered at once differs among replicas: so each is shown by itself. */
static void
observe(const struct executor *executor, const struct executor_batch *batch)
{
	const struct executor_observer *observer = executor->observer;
	struct batch_cursor cursor = batch_cursor(batch->data, batch->size);
	struct executor_batch one = *batch;
	struct message message;
	one.before = 0;
	if (batch->before == 0) {
		observer->batch(observer->context, batch);
		return;
	}
	for (uint32_t i = 0; i <= batch->before; i++) {
		one.position = batch->position - batch->before + i;
		one.data = cursor.at;
		check(batch_next(&cursor, &executor->scope, &message));
		one.size = (uint32_t)(cursor.at - one.data);
		observer->batch(observer->context, &one);
	}
	check(batch_cursor_done(&cursor));
}

static void
time_tell(struct executor *executor, uint64_t time_us)
{
	if (executor->app->time_set != NULL)
		executor->app->time_set(executor->app_self, time_us);
}

static bool
request_valid(const struct executor *executor)
{
	uint32_t index = executor->request_index;
	const uint64_t *valid = executor->valid;
	return valid == NULL || (valid[index >> 6] >> (index & 63) & 1) != 0;
}

/*
 * Decodes the next requests that are to be executed, and fetches their
 * sessions. A batch that is malformed ends where it is: its bytes are agreed,
 * so it ends there at every replica.
 */
static void
decode_burst(struct executor *executor)
{
	uint32_t count = 0;
	struct message message;
	struct batch_cursor cursor = executor->cursor;
	while (count < EXECUTOR_BURST && !batch_cursor_done(&cursor)) {
		if (!batch_next(&cursor, &executor->scope, &message)) {
			cursor.at = cursor.end;
			executor->statistics.batches_malformed++;
			break;
		}
		bool valid = request_valid(executor);
		executor->request_index++;
		if (!valid) {
			executor->statistics.invalid++;
			continue;
		}
		if (message.header->sender >= executor->session.slots_count) {
			executor->statistics.slots_unknown++;
			continue;
		}
		session_prefetch(&executor->session, message.header->sender);
		executor->burst_ops[count] =
		    (struct app_op){.bytes = message.body, .size = message.body_size};
		executor->burst[count++] = (struct executor_request){
		    .client = message.header->sender,
		    .system =
			(message.header->view & REQUEST_SYSTEM) != 0 && executor->seat_slots != 0,
		    .timestamp = message.header->seq,
		};
	}
	executor->cursor = cursor;
	executor->burst_next = 0;
	executor->burst_count = count;
	executor->running = count > 0;
	if (executor->app->prefetch != NULL && count > 1)
		executor->app->prefetch(executor->app_self, executor->burst_ops, count);
}

/* The cached reply is copied: a later request of the slice may replace it. */
static void
answer_duplicate(struct executor *executor, uint16_t client, uint8_t *reply, struct result *result)
{
	const uint8_t *cached;
	uint32_t size;
	result->flags = RESULT_DUPLICATE;
	executor->statistics.duplicates++;
	if (!session_recall(&executor->session, client, &cached, &size)) {
		result->flags |= RESULT_LOST;
		executor->statistics.lost++;
		return;
	}
	check(size <= executor->result_size_max);
	memcpy(reply, cached, size);
	result->size = size;
}

/* A request behind STOP leaves no trace, but has a result: protocols count those. */
static void
skip(struct executor *executor, struct result *result)
{
	if (!RULE(ENGINE_SKIP_RECORDED))
		session_record(
		    &executor->session, result->client, result->timestamp, (const uint8_t *)"", 0);
	result->flags = RESULT_STALE;
	executor->statistics.skipped++;
}

/* Runs request `index` of the burst, unless it ran before. */
static void
execute(struct executor *executor, uint32_t index, uint8_t *reply, struct result *result)
{
	const struct executor_request *request = &executor->burst[index];
	const struct app_op *op = &executor->burst_ops[index];
	*result = (struct result){
	    .client = request->client, .timestamp = request->timestamp, .data = reply};
	if (__builtin_expect(request->system, 0)) {
		executor_system_run(executor, op, reply, result);
		return;
	}
	if (__builtin_expect(is_frozen(executor), 0) && RULE(ENGINE_STOP_IGNORED)) {
		skip(executor, result);
		return;
	}
	switch (session_judge(&executor->session, request->client, request->timestamp)) {
	case SESSION_NEW:
		if (executor->app->caller_set != NULL)
			executor->app->caller_set(executor->app_self, request->client, true);
		result->size = executor->app->execute(
		    executor->app_self, op->bytes, op->size, reply, executor->result_size_max);
		check(result->size <= executor->result_size_max);
		if (executor->app->reuses_reply != NULL &&
		    executor->app->reuses_reply(op->bytes, op->size))
			session_record_reusing(&executor->session, request->client,
			    request->timestamp, reply, result->size);
		else
			session_record(&executor->session, request->client, request->timestamp,
			    reply, result->size);
		executor->statistics.executed++;
		break;
	case SESSION_DUPLICATE:
		answer_duplicate(executor, request->client, reply, result);
		break;
	case SESSION_STALE:
		result->flags = RESULT_STALE;
		executor->statistics.stale++;
		break;
	}
}

/* ---- memory ------------------------------------------------------------ */

static bool
options_valid(const struct executor_options *options)
{
	if (options->verifier.stop_is_signed != NULL &&
	    (options->app_options.client_slots == 0 ||
		options->result_size_max < sizeof(struct epoch_reply)))
		return false;
	return options->app != NULL && options->app->self_size <= APP_SELF_SIZE_MAX &&
	       options->sessions.slots_count > 0 &&
	       options->sessions.slots_count <= SESSION_SLOTS_MAX &&
	       options->result_size_max >= EXECUTOR_RESULT_SIZE_MIN &&
	       options->result_size_max <= APP_REPLY_SIZE_MAX;
}

/* Bytes of bookmarks that do not fit the header. */
static uint32_t
bookmarks_size(const struct executor_options *options)
{
	if (options->bookmarks_count > 1)
		return options->bookmarks_count * bookmark_size(options->lanes_count);
	return bookmark_size(options->lanes_count) > BOOKMARK_SIZE ? BOOKMARK_SIZE_MAX : 0;
}

struct state_options
executor_state_options(const struct executor_options *options)
{
	/* The header's page, and a page for the alignment of the application's part. */
	uint64_t size = 2 * STATE_PAGE_SIZE + session_region_size(&options->sessions) +
			options->app->region_size(&options->app_options);
	if (bookmarks_size(options) > 0)
		size += (1 + (bookmarks_size(options) + STATE_PAGE_SIZE - 1ULL) / STATE_PAGE_SIZE) *
			STATE_PAGE_SIZE;
	return (struct state_options){
	    .size = size,
	    .size_max = options->size_max,
	    .undo_count = options->undo_count,
	    .checkpoints_max = options->checkpoints_max,
	    .marks_max = options->marks_max,
	    .queued_max = options->queued_max,
	    .huge_pages = options->huge_pages,
	    .populate = options->populate,
	    .digester = options->digester,
	    .hasher = options->hasher,
	};
}

/* A slice ends when less than the largest reply is left. */
static uint32_t
results_size(const struct executor_options *options)
{
	uint32_t size = 2 * ((options->result_size_max + 7u) & ~7u);
	return size < RESULTS_SIZE_MIN ? RESULTS_SIZE_MIN : size;
}

static int
lay_out(struct executor *executor, const struct executor_options *options)
{
	struct state *state = &executor->state;
	executor->app = options->app;
	executor->observer = options->observer;
	executor->scope = options->scope;
	executor->result_size_max = options->result_size_max;
	executor->header = state_reserve(state, sizeof(*executor->header), STATE_PAGE_SIZE);
	if (executor->header == NULL)
		return -ENOMEM;
	executor->epoch = (void *)((uint8_t *)executor->header + EXECUTOR_EPOCH_OFFSET);
	executor->bookmark_size = bookmark_size(options->lanes_count);
	executor->bookmark_stride = options->bookmarks_count > 1 ? executor->bookmark_size : 0;
	executor->bookmark = bookmarks_size(options) > 0
				 ? state_reserve(state, bookmarks_size(options), STATE_PAGE_SIZE)
				 : executor->header->bookmark;
	if (executor->bookmark == NULL)
		return -ENOMEM;
	executor->verifier = options->verifier;
	if (options->verifier.stop_is_signed != NULL)
		executor->seat_slots = options->app_options.client_slots;
	state_modify(state, executor->header, sizeof(*executor->header));
	executor->header->magic = header_magic;
	size_t name_size = strlen(options->app->name);
	check(name_size < sizeof(executor->header->app_name));
	memcpy(executor->header->app_name, options->app->name, name_size);
	executor->header->slots_count = options->sessions.slots_count;
	executor->header->result_size_max = options->result_size_max;
	executor->header->region_size = state->size;
	int error = session_open(&executor->session, &options->sessions, state);
	if (error != 0)
		return error;
	executor->time = (struct agreed_time){.state = state, .us = &executor->header->time_us};
	error = executor->app->open(executor->app_self, &options->app_options, state);
	executor->app_opened = error == 0;
	if (error == 0 && executor->app->time_attach != NULL)
		executor->app->time_attach(executor->app_self, &executor->time);
	return error;
}
