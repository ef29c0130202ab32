/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Lua interpreter whose every run is a function of its input alone.
 *
 * All of the interpreter lives in an arena, and each run begins by copying an image over it: the
 * pristine one, or a cached one of the pristine one after it has compiled the same source. An image
 * includes the allocator and the meter, so a hit and a miss leave the same bytes and the same
 * budget. Lua hashes the low 32 bits of pointers; the arena is aligned to 4 GiB, which makes
 * them, and so the order of every table and each step of the collector, the same everywhere.
 *
 * A run that exceeds its budget or the arena is left by longjmp, past pcall and coroutines.
 * Nothing needs cleaning up, because the next run overwrites the arena.
 *
 * The images' layout and the prices in steps decide results: they are rules of the command
 * version (engine/store/command.h). Its memory is a workspace (engine/store/workspace.h).
 */
#ifndef OSKR_ENGINE_SANDBOX_H
#define OSKR_ENGINE_SANDBOX_H

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <stdint.h>

enum {
	SANDBOX_ARENA_SIZE = 64 << 20,
	SANDBOX_SCRATCH_SIZE = 36 << 20, /* beside the arena, for the caller */
	SANDBOX_STEPS_MAX = 16000000,	 /* a step is about one instruction of Lua */
	SANDBOX_STEPS_PER_UNIT = 16,	 /* of the store's work */
	SANDBOX_CLASSES = 96,		 /* of block sizes */
};

enum sandbox_end {
	SANDBOX_DONE,
	SANDBOX_OUT_OF_WORK,
	SANDBOX_OUT_OF_MEMORY,
	SANDBOX_CANCELLED, /* by the caller's own code */
};

/* The part of an image that is outside the arena. */
struct sandbox {
	int64_t steps;	       /* left */
	uint64_t source_size;  /* of all that has been compiled */
	uint32_t jumps;	       /* compiled so far from the current source */
	uint32_t chain_max;    /* the longest chain seen in any table */
	uint8_t registers_max; /* of any function that has been compiled */
	bool sealed;	       /* the pristine image's tables are read-only */
	const void *growing;   /* the table into which a key is being inserted, or NULL */
	uint8_t *arena;
	uint32_t pristine_size;
	uint32_t top;			/* bytes of the arena in use */
	uint32_t free[SANDBOX_CLASSES]; /* offsets of the first free blocks; 0: none */
	lua_State *lua;
};

extern thread_local struct sandbox sandbox __attribute__((tls_model("initial-exec")));

/* What a cached image was made of. */
struct sandbox_source {
	const uint8_t *bytes;
	uint32_t size;
	uint32_t kind; /* the caller's */
	uint32_t hash; /* only spreads the cache's entries */
};

/* Calls `body` with a whole budget, in the C locale. All functions below need to be inside. */
enum sandbox_end sandbox_run(void (*body)(void *), void *context);

/* Ends the run at once. */
[[noreturn]] void sandbox_abort(enum sandbox_end end);

static inline void
sandbox_charge(uint64_t steps)
{
	sandbox.steps -= (int64_t)steps;
	if (sandbox.steps < 0)
		sandbox_abort(SANDBOX_OUT_OF_WORK);
}

/* Restores the pristine image, which `build` makes once for a workspace. Renews the budget. */
void sandbox_reset(void (*build)(lua_State *));

/* Caches the present image, which must follow from the pristine one and the source alone. */
void sandbox_remember(const struct sandbox_source *source);

/* Restores that image, and its budget. False: it is not cached. */
bool sandbox_recall(const struct sandbox_source *source);

/* SANDBOX_SCRATCH_SIZE bytes of arbitrary content. */
uint8_t *sandbox_scratch(void);

/* A lua_Alloc on the arena. It never fails: it aborts. */
void *sandbox_allocate(void *unused, void *block, size_t size, size_t size_new);

static inline bool
sandbox_is_read_only(const void *table)
{
	return sandbox.sealed && (const uint8_t *)table < sandbox.arena + sandbox.pristine_size;
}

#endif
