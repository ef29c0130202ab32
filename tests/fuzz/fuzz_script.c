/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Fuzz target: Lua. The input's lines are a script or a function library, and then its arguments:
 * patterns, formats, MessagePack, JSON. What must hold: the answers are RESP3; after a rollback, a
 * second run from the cache gives the same answers, work and state; a limit leaves no trace.
 */
#include "engine/kv/kv_op.h"
#include "engine/store/resp/resp.h"
#include "engine/store/store.h"
#include "engine/store/workspace.h"
#include "fuzz.h"
#include "tests/support/toy_digest.h"

enum { INPUT_SIZE_MAX = 4096, OP_SIZE = 16 * 1024, REPLY_SIZE = 8 * 1024, WORDS_MAX = 8 };

struct run {
	uint8_t reply[REPLY_SIZE];
	uint32_t size;
	uint64_t work;
};

static struct command_argument
word(const char *text)
{
	return (struct command_argument){(const uint8_t *)text, (uint32_t)strlen(text)};
}

/* A shebang stays with the line behind it. A library's function `f` is called. */
static uint32_t
op_make(const uint8_t *bytes, size_t size, uint8_t *op)
{
	struct command_argument words[WORDS_MAX] = {{bytes, 0}, word("0")};
	bool shebang = size > 0 && bytes[0] == '#';
	uint32_t count = 2;
	struct command_argument *line = &words[0];
	for (size_t i = 0; i < size; i++) {
		if (bytes[i] != '\n' || count == WORDS_MAX || shebang) {
			line->size++;
			shebang = shebang && bytes[i] != '\n';
		} else {
			line = &words[count++];
			*line = (struct command_argument){bytes + i + 1, 0};
		}
	}
	uint32_t op_size = commands_begin(op, COMMANDS_WHOLE);
	if (memmem(words[0].bytes, words[0].size, "name=", 5) == NULL)
		return commands_append(op, op_size, OP_SIZE, COMMAND_EVAL, words, count);
	struct command_argument load[] = {word("LOAD"), words[0]};
	struct command_argument list[] = {word("LIST"), word("WITHCODE")};
	words[0] = word("f");
	op_size = commands_append(op, op_size, OP_SIZE, COMMAND_FUNCTION, load, 2);
	op_size = commands_append(op, op_size, OP_SIZE, COMMAND_FUNCTION, list, 2);
	return commands_append(op, op_size, OP_SIZE, COMMAND_FCALL, words, count);
}

/* Returns whether it reached a limit other than space, which also starts a compaction. */
static bool
run_once(struct kv_store *store, const uint8_t *op, uint32_t op_size, struct run *run)
{
	struct kv_reply reply;
	store->state->statistics.work = 0;
	run->size = store_execute(store, op, op_size, run->reply, REPLY_SIZE);
	run->work = store->state->statistics.work;
	check(kv_reply_decode(run->reply, run->size, &reply));
	const uint8_t *at = reply.data;
	for (uint32_t i = 0; i < reply.count; i++) {
		at = resp_answer_end(at, reply.data + reply.data_size);
		check(at != NULL);
	}
	check(at == reply.data + reply.data_size);
	kv_store_check(store);
	return reply.status == KV_TOO_LARGE;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	static uint8_t op[OP_SIZE];
	static struct run first;
	static struct run second;
	const struct app_options options = {.memory_size = 64 << 10, .hash_seed = 3};
	const struct state_options region = {
	    .size = kv_store_region_size(&options) + 1,
	    .undo_count = 1000,
	    .marks_max = 4,
	    .digester = {.burst = toy_digest_burst},
	};
	struct state state;
	struct kv_store store = {0};
	static bool reserved;
	reserved = reserved || workspace_reserve();
	if (size == 0 || size > INPUT_SIZE_MAX)
		return 0;
	uint32_t op_size = op_make(bytes, size, op);
	check(state_open(&state, &region) == 0 && kv_store_open(&store, &options, &state) == 0);
	app_kv.time_set(&store, 1000000);
	/* Any list that may write records its version in the header, even if it is then undone. */
	uint8_t write[64];
	struct command_argument key = word("none");
	uint32_t write_size =
	    commands_append(write, commands_begin(write, 0), sizeof(write), COMMAND_DEL, &key, 1);
	check(!run_once(&store, write, write_size, &first));
	state_mark(&state, 1);
	bool limited = run_once(&store, op, op_size, &first);
	uint8_t *after = fuzz_copy(state.base, state.size);
	check(state_rollback(&state, 1));
	check(!limited || memcmp(after, state.base, state.size) == 0);
	(void)run_once(&store, op, op_size, &second);
	check(first.size == second.size && memcmp(first.reply, second.reply, first.size) == 0);
	check(first.work == second.work && memcmp(after, state.base, state.size) == 0);
	free(after);
	state_close(&state);
	return 0;
}
