/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The peer service's decoder and lender. The input is raw bytes in pieces, and requests with any
 * body that an admitted caller has encrypted, while the state changes. No more
 * checkpoints may be held than the state has room for.
 */
#include "crypto/keys.h"
#include "engine/store/peer/lender_jobs.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/toy_digest.h"

enum { STEPS_MAX = 200, SESSIONS = 6 };
enum step { STEP_RAW, STEP_HELLO, STEP_SEARCH, STEP_FETCH, STEP_WRITE, STEP_END, STEPS };

static struct gcm gcm;
static struct ecdsa keys[2];
static struct noise_parties parties[2]; /* the caller's and the service's */
static struct peer_frames caller;
static struct peer_frames service;
static struct peer_lender lender;
static struct executor executor;
static struct executor_options options;

static void
parties_open(void)
{
	struct key_pair pairs[2];
	check(gcm_open(&gcm));
	for (uint32_t i = 0; i < 2; i++) {
		keys_generate_seeded(&pairs[i], 1, i);
		check(ecdsa_open(&keys[i], pairs[i].secret) == 0);
	}
	for (uint32_t i = 0; i < 2; i++)
		check(noise_parties_init(&parties[i], &gcm, &keys[i], pairs[1 - i].public33));
}

static void
request_serve(const struct peer_frame *frame, uint32_t session)
{
	const struct peer_view view = {&executor, &options, executor_position(&executor), 0};
	peer_lender_ask(&lender, session, frame, view.final * LENDER_TENURE_MS / 4);
	while (peer_lender_poll(&lender, &view) > 0)
		continue;
	struct peer_frame answer = peer_lender_answer(&lender, session);
	check(peer_frames_push(&service, &answer));
	service.out_first = service.out_end;
	uint32_t lent = 0;
	for (uint32_t i = 0; i < executor.state.undo.marks_count; i++)
		lent += undo_mark_at(&executor.state.undo, i)->lent;
	check(lent <= STATE_LENT_MAX);
}

/* False: the connection is broken. */
static bool
service_take(const uint8_t *bytes, uint32_t size, uint32_t session)
{
	struct peer_frame frame;
	enum peer_peek peek;
	uint32_t room = peer_frames_make_room(&service);
	check(room > 0);
	memcpy(service.in + service.in_end, bytes, size < room ? size : room);
	service.in_end += size < room ? size : room;
	while ((peek = peer_frames_peek(&service, &frame)) == PEER_WHOLE) {
		struct noise noise = {.ephemeral = {2}};
		fuzz_touch(frame.body, frame.size);
		if (frame.type == PEER_HELLO &&
		    !peer_frames_accept(&service, &noise, &parties[1], &frame))
			return false;
		if (frame.type == PEER_SEARCH || frame.type == PEER_FETCH)
			request_serve(&frame, session);
		peer_frames_pop(&service);
	}
	return peek == PEER_PARTIAL;
}

static bool
caller_flush(uint32_t session)
{
	uint32_t first = caller.out_first;
	caller.out_first = caller.out_end;
	return service_take(caller.out + first, caller.out_end - first, session);
}

static void
connection_reset(void)
{
	peer_frames_reset(&caller);
	peer_frames_reset(&service);
}

static void
handshake(void)
{
	struct noise noise = {.ephemeral = {1}};
	connection_reset();
	peer_frames_hello(&caller, &noise, &parties[0]);
	check(caller_flush(0));
	const struct peer_frame welcome = {
	    PEER_WELCOME, NOISE_MESSAGE_SIZE, service.out + PEER_HEAD_SIZE};
	check(peer_frames_accept(&caller, &noise, &parties[0], &welcome));
}

static bool
request_send(struct fuzz_reader *in, enum step step, uint32_t session)
{
	struct peer_search search = {fuzz_take(in, 1), fuzz_take(in, 1), {0, 0}};
	struct peer_fetch fetch = {0};
	uint32_t count = 1 + fuzz_below(in, PEER_FETCH_MAX);
	struct peer_frame frame = {PEER_SEARCH, sizeof(search), (uint8_t *)&search};
	if (caller.gcm == NULL)
		handshake();
	if (step == STEP_SEARCH) {
		fuzz_take_bytes(in, &search.barrier, count % 2 == 0 ? sizeof(search.barrier) : 0);
	} else {
		(void)state_root(&executor.state, search.position_min, fetch.root32);
		fuzz_take_bytes(
		    in, fetch.blocks, search.round % 2 == 0 ? sizeof(fetch.blocks[0]) : 0);
		frame = (struct peer_frame){PEER_FETCH,
		    DIGEST_SIZE + count * (uint32_t)sizeof(fetch.blocks[0]), (uint8_t *)&fetch};
	}
	check(peer_frames_push(&caller, &frame));
	return caller_flush(session);
}

static void
state_advance(void)
{
	uint64_t position = executor_position(&executor) + 1;
	uint8_t root32[DIGEST_SIZE];
	executor_begin(&executor, &(struct executor_batch){.position = position});
	executor_checkpoint(&executor, position, root32);
	executor_release(&executor, position);
}

static bool
step_take(struct fuzz_reader *in)
{
	enum step step = (enum step)fuzz_below(in, STEPS);
	uint32_t number = (uint32_t)fuzz_take(in, 1);
	uint8_t bytes[UINT8_MAX];
	if (step == STEP_RAW) {
		fuzz_take_bytes(in, bytes, number);
		return service_take(bytes, number, 0);
	}
	if (step == STEP_SEARCH || step == STEP_FETCH)
		return request_send(in, step, number % SESSIONS);
	if (step == STEP_HELLO)
		handshake();
	else if (step == STEP_WRITE)
		state_advance();
	else
		peer_lender_end(&lender, number % SESSIONS);
	(void)peer_lender_poll(&lender, &(struct peer_view){.options = &options});
	return true;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct fuzz_reader in = {bytes, size};
	if (gcm.manager == NULL)
		parties_open();
	options = (struct executor_options){
	    .app = app_find("null"),
	    .sessions = {.slots_count = 64},
	    .result_size_max = EXECUTOR_RESULT_SIZE_MIN,
	    .undo_count = 64,
	    .marks_max = 16,
	    .digester = {.burst = toy_digest_burst},
	};
	check(executor_open(&executor, &options) == 0);
	memset(&lender, 0, offsetof(struct peer_lender, jobs));
	connection_reset();
	for (uint32_t i = 0; i < STEPS_MAX && in.size > 0; i++) {
		if (!step_take(&in))
			connection_reset();
	}
	check(executor.state.statistics.checkpoints_dropped == 0);
	executor_close(&executor);
	return 0;
}
