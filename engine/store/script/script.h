/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A command that compiles or runs Lua: what its parts share. It runs in the sandbox and under a
 * savepoint, so that reaching any limit undoes all of it. One executor.
 */
#ifndef OSKR_ENGINE_SCRIPT_H
#define OSKR_ENGINE_SCRIPT_H

#include "engine/store/script/library.h"
#include "engine/store/store_call.h"

/* In the order in which FUNCTION LIST shows them. Only the first has an effect here. */
enum { SCRIPT_NO_WRITES = 1 << 0, SCRIPT_FLAGS_COUNT = 5 };
extern const char *const script_flag_names[SCRIPT_FLAGS_COUNT];

enum {
	SCRIPT_WORK_MAX = 10000000, /* since COMMANDS_V4; compiling has SANDBOX_STEPS_MAX */
	SCRIPT_COMMAND_SIZE_MAX_V3 = KV_VALUE_SIZE_MAX + 1024,
	SCRIPT_COMMAND_SIZE_MAX = 16 << 20, /* of one that a script calls */
	SCRIPT_ANSWER_SIZE_MAX = 16 << 20,  /* to such a command */
	SCRIPT_WORD_SIZE = 320,		    /* of a shebang line */
};

/* The sandbox's scratch memory. */
struct script_scratch {
	uint8_t source[KV_VALUE_SIZE_MAX];
	uint8_t words[SCRIPT_COMMAND_SIZE_MAX];
	uint8_t answer[SCRIPT_ANSWER_SIZE_MAX];
};
static_assert(sizeof(struct script_scratch) <= SANDBOX_SCRATCH_SIZE, "it fits");

struct script {
	struct store_call *c;
	struct script_scratch *scratch;
	void (*body)(struct script *);
	struct command_argument refusal; /* with SANDBOX_CANCELLED: the error */
	uint64_t random;		 /* the state of math.random, once seeded */
	int64_t steps_max;		 /* the list pays for what is missing of these at the end */
	int64_t compile_steps;		 /* what the cached image has cost */
	uint32_t hash;			 /* of that image's name */
	uint32_t words_written;		 /* by its commands */
	uint8_t resp;			 /* the version of RESP that the script sees */
	bool seeded;
	bool read_only;
	bool loading; /* a library's own code is running */
	bool failed;  /* the command is undone, although it has reached no limit */
};

extern thread_local struct script *script_current;

/* Runs the command's body, and undoes it if it reaches a limit or its answer has no room. */
void script_execute(struct store_call *c, void (*body)(struct script *));

/* Ends the run at a limit, with this error as the answer. */
[[noreturn]] void script_refuse(struct script *s, const char *error);

/* Answers "-ERR ...", and has the command undone. Returns false. */
bool script_fail(struct script *s, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The state of math.random. Unless the script has seeded it, the store's state and time do. */
uint64_t *script_random(void);

/* ---- sources ----------------------------------------------------------- */

/* The first line of a source that begins with "#!". */
struct script_shebang {
	const uint8_t *at;
	const uint8_t *end; /* NULL: the line has no end, or its quotes do not match */
};

struct script_shebang script_shebang_begin(struct command_argument source);

/* The next word, without quotes and perhaps cut short. False: there is none. */
bool script_shebang_word(struct script_shebang *line, char word[SCRIPT_WORD_SIZE]);

static inline bool
script_has_shebang(struct command_argument source)
{
	return source.size >= 2 && memcmp(source.bytes, "#!", 2) == 0;
}

/* The flag of that name, or 0. */
uint8_t script_flag_find(const char *name, size_t size);

enum script_kind { SCRIPT_CHUNK, SCRIPT_LIBRARY };

/* A registered function is an array of these. */
enum { FUNCTION_NAME = 1, FUNCTION_CALLBACK, FUNCTION_FLAGS, FUNCTION_DESCRIPTION };

/* Slots of Lua's stack after script_prepare(). */
enum { SLOT_HANDLER = 1, SLOT_COMPILED };

/*
 * Makes the interpreter one that has compiled nothing but this source, whose shebang is valid.
 * SLOT_COMPILED has the chunk, or the library's functions by their names in lower case. `name`
 * finds it in the cache. False, with an error as the answer: it does not compile or load.
 */
bool script_prepare(struct script *s, enum script_kind kind, struct command_argument source,
    struct command_argument name);

/* ---- running ----------------------------------------------------------- */

/* Reads argument 1. False, with an error as the answer: it is no number of keys. */
bool script_keys_count(struct script *s, uint32_t *count);

/* Applies declared flags. False, with an error as the answer: they do not suit the command. */
bool script_flags_apply(struct script *s, uint8_t flags);

/* Begins the run with its budget. Pushes the tables of keys and of other arguments. */
void script_arguments_push(struct script *s, uint32_t keys_count);

/* Calls the function on the stack, and answers its result or its error, which names it. */
void script_invoke(struct script *s, int arguments_count, struct command_argument name);

/* ---- subcommands ------------------------------------------------------- */

struct script_subcommand {
	const char *name;
	uint32_t count_min; /* of arguments behind the name */
	uint32_t count_max;
	void (*run)(struct script *);
	const char *help;
};

/* Runs the subcommand that argument 0 names, or HELP. The table ends with a NULL name. */
void script_dispatch(struct script *s, const struct script_subcommand *table);

/* KILL, of scripts and of functions: none is ever running when another command is. */
void script_kill(struct script *s);

/* ---- redis.call (script_call.c) ---------------------------------------- */

/* Runs the command that the arguments are, and pushes its answer. False: that is an error. */
bool script_call(struct script *s, lua_State *lua);

/* Is this a command that the store or a front end knows? */
bool script_command_exists(const char *name, size_t size);

/* Has the user permission for the command on the stack? */
bool script_may_call(struct script *s, lua_State *lua);

/* ---- conversions (script_reply.c) -------------------------------------- */

/* Pushes an answer of the store as a Lua value. */
void script_answer_push(
    struct script *s, lua_State *lua, const struct store_answer *answer, enum command_shape shape);

/* Pops a Lua value, and answers it. */
void script_value_answer(struct script *s, uint32_t depth);

/* Adds text to a line of the answer; line ends become spaces. */
void script_line_add(struct store_answer *a, const void *bytes, size_t size);

#endif
