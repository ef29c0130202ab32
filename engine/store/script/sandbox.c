/* SPDX-License-Identifier: Apache-2.0 */
/* The arena, its images and their cache. See sandbox.h. */
#include "engine/store/script/sandbox.h"

#include <locale.h>
#include <setjmp.h>
#include <string.h>
#include <sys/param.h>

#include "engine/base/check.h"
#include "engine/base/pulse.h"
#include "engine/store/workspace.h"

enum {
	GRAIN = 16,		 /* bytes: the size and alignment of blocks */
	SMALL_SIZE_MAX = 256,	 /* up to here each multiple of GRAIN is a class */
	HOOK_INSTRUCTIONS = 100, /* charged at once */
	REGISTERS_PER_STEP = 64,
	/* In percent of the pristine image: most scripts end before the collector begins. */
	FIRST_COLLECTION = 4000,
	PRISTINE_SIZE_MAX = 256 << 10,
	CACHE_SIZE = 32 << 20,
	CACHE_SLOTS = 2048, /* at most half are used; a full cache is emptied */
};

/* In the cache; the source and the arena's bytes follow. */
struct image {
	struct sandbox sandbox;
	struct sandbox_source source;
};

/* The sandbox's part of a workspace. */
struct memory {
	uint8_t arena[SANDBOX_ARENA_SIZE];
	uint8_t scratch[SANDBOX_SCRATCH_SIZE];
	uint8_t cache[CACHE_SIZE];
	uint8_t pristine_arena[PRISTINE_SIZE_MAX];
	struct sandbox pristine;
	const struct image *slots[CACHE_SLOTS];
	uint32_t cached_size;
	uint32_t cached_count;
	locale_t locale;
	enum sandbox_end end;
	jmp_buf escape;
};
static_assert(sizeof(struct memory) <= WORKSPACE_SANDBOX_SIZE, "it fits");

thread_local struct sandbox sandbox;
static thread_local struct memory *memory;

enum sandbox_end
sandbox_run(void (*body)(void *), void *context)
{
	memory = (void *)workspace_borrow()->sandbox;
	if (memory->locale == NULL)
		memory->locale =
		    newlocale(LC_ALL_MASK, "C", NULL); /* built in: it allocates nothing */
	check(memory->locale != NULL);
	locale_t former = uselocale(memory->locale);
	memory->end = SANDBOX_DONE;
	sandbox.steps = SANDBOX_STEPS_MAX;
	if (setjmp(memory->escape) == 0)
		body(context);
	uselocale(former);
	enum sandbox_end end = memory->end;
	workspace_return();
	return end;
}

void
sandbox_abort(enum sandbox_end end)
{
	memory->end = end;
	longjmp(memory->escape, 1);
}

uint8_t *
sandbox_scratch(void)
{
	return memory->scratch;
}

/* ---- images ------------------------------------------------------------ */

static void
instructions_charge(lua_State *lua, lua_Debug *where)
{
	(void)lua;
	(void)where;
	pulse_add(1);
	/* One instruction can fill all registers of a function, as in `local a, b, c = ...`. */
	uint64_t registers = MAX(sandbox.registers_max, REGISTERS_PER_STEP);
	sandbox_charge(HOOK_INSTRUCTIONS * registers / REGISTERS_PER_STEP);
}

static int
unprotected_error(lua_State *lua)
{
	check(lua == NULL);
	return 0;
}

static void
pristine_make(void (*build)(lua_State *))
{
	sandbox =
	    (struct sandbox){.steps = SANDBOX_STEPS_MAX, .arena = memory->arena, .top = GRAIN};
	lua_State *lua = sandbox.lua = lua_newstate(sandbox_allocate, NULL);
	lua_atpanic(lua, unprotected_error);
	build(lua);
	lua_settop(lua, 0);
	int pause = lua_gc(lua, LUA_GCSETPAUSE, FIRST_COLLECTION);
	lua_gc(lua, LUA_GCCOLLECT, 0);
	lua_gc(lua, LUA_GCSETPAUSE, pause);
	lua_sethook(lua, instructions_charge, LUA_MASKCOUNT, HOOK_INSTRUCTIONS);
	/* A script's table in one of these blocks would be taken for read-only. */
	memset(sandbox.free, 0, sizeof(sandbox.free));
	sandbox.pristine_size = sandbox.top;
	sandbox.steps = SANDBOX_STEPS_MAX;
	sandbox.sealed = true;
	check(sandbox.top <= PRISTINE_SIZE_MAX);
	memory->pristine = sandbox;
	memcpy(memory->pristine_arena, memory->arena, sandbox.top);
}

void
sandbox_reset(void (*build)(lua_State *))
{
	if (memory->pristine.lua == NULL)
		pristine_make(build);
	sandbox = memory->pristine;
	memcpy(memory->arena, memory->pristine_arena, sandbox.top);
}

/* The slot that has the source, or the free one where it belongs. No digest is trusted. */
static const struct image **
slot_of(const struct sandbox_source *source)
{
	for (uint32_t i = source->hash;; i++) {
		const struct image **slot = &memory->slots[i % CACHE_SLOTS];
		if (*slot == NULL)
			return slot;
		const struct sandbox_source *has = &(*slot)->source;
		if (has->hash == source->hash && has->kind == source->kind &&
		    has->size == source->size && memcmp(has->bytes, source->bytes, has->size) == 0)
			return slot;
	}
}

void
sandbox_remember(const struct sandbox_source *source)
{
	uint32_t size = ((uint32_t)sizeof(struct image) + sandbox.top + source->size + 63) & ~63u;
	if (size > CACHE_SIZE / 2)
		return;
	if (size > CACHE_SIZE - memory->cached_size || memory->cached_count == CACHE_SLOTS / 2) {
		memset(memory->slots, 0, sizeof(memory->slots));
		memory->cached_size = memory->cached_count = 0;
	}
	struct image *image = (struct image *)(void *)(memory->cache + memory->cached_size);
	uint8_t *bytes = (uint8_t *)(image + 1);
	*image = (struct image){sandbox, *source};
	image->source.bytes = memcpy(bytes + sandbox.top, source->bytes, source->size);
	memcpy(bytes, memory->arena, sandbox.top);
	*slot_of(source) = image;
	memory->cached_size += size;
	memory->cached_count++;
}

bool
sandbox_recall(const struct sandbox_source *source)
{
	const struct image *image = *slot_of(source);
	if (image == NULL)
		return false;
	sandbox = image->sandbox;
	memcpy(memory->arena, image + 1, sandbox.top);
	return true;
}

/* ---- the allocator: a free list per size class, and the arena's unused rest ---- */

struct size_class {
	uint32_t index;
	uint32_t size;
};

/* Large classes come four to a doubling. */
static struct size_class
class_of(size_t size)
{
	uint32_t last = (uint32_t)size - 1;
	if (size <= SMALL_SIZE_MAX)
		return (struct size_class){last / GRAIN, (last / GRAIN + 1) * GRAIN};
	uint32_t shift = 29 - (uint32_t)__builtin_clz(last);
	uint32_t quarters = last >> shift;
	return (struct size_class){
	    SMALL_SIZE_MAX / GRAIN + (shift - 6) * 4 + quarters - 4, (quarters + 1) << shift};
}

static void *
block_take(struct size_class sized)
{
	uint32_t offset = sandbox.free[sized.index];
	if (offset != 0) {
		memcpy(&sandbox.free[sized.index], sandbox.arena + offset, sizeof(offset));
		return sandbox.arena + offset;
	}
	if (sized.size > SANDBOX_ARENA_SIZE - sandbox.top)
		sandbox_abort(SANDBOX_OUT_OF_MEMORY);
	pulse_add(1 + sized.size / 1024);
	sandbox.top += sized.size;
	return sandbox.arena + sandbox.top - sized.size;
}

static void
block_free(void *block, struct size_class sized)
{
	uint32_t offset = (uint32_t)((uint8_t *)block - sandbox.arena);
	if (offset < sandbox.pristine_size)
		return;
	if (offset + sized.size == sandbox.top) {
		sandbox.top = offset;
		return;
	}
	memcpy(block, &sandbox.free[sized.index], sizeof(offset));
	sandbox.free[sized.index] = offset;
}

void *
sandbox_allocate(void *unused, void *block, size_t size, size_t size_new)
{
	(void)unused;
	void *moved = NULL;
	if (size_new > SANDBOX_ARENA_SIZE)
		sandbox_abort(SANDBOX_OUT_OF_MEMORY);
	if (size_new > 0) {
		if (block != NULL && class_of(size).index == class_of(size_new).index)
			return block;
		moved = block_take(class_of(size_new));
		/* This also pays the collector, whose work is proportional to allocation. */
		sandbox_charge(6 + size_new / 32);
		if (block != NULL)
			memcpy(moved, block, size < size_new ? size : size_new);
	}
	if (block != NULL)
		block_free(block, class_of(size));
	return moved;
}
