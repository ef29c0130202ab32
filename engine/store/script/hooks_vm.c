/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lua's instruction count misses what one instruction or library call can do: walk a hash chain,
 * copy a long string, pass a million arguments. lua_link.sh therefore routes the calls between
 * Lua's object files through these functions, which charge that work and keep the pristine image's
 * tables read-only. They only read Lua's objects, whose layout is that of 5.1.5, the last release.
 */
#include <math.h>
#include <string.h>
#include <sys/param.h>

#include "engine/store/script/sandbox.h"

enum {
	CHAINS_SHORT_LOG = 4, /* tables of up to so many nodes have a flat price */
	TYPE_DEAD_KEY = 11,
	OPERATOR_AND = 13, /* `or` is the only one above it */
	TOKEN_NAME = 285,
};

struct vm_string {
	const struct vm_string *next;
	uint32_t flags;
	uint32_t hash;
	size_t size;
};

union vm_content {
	const struct vm_string *string;
	uint64_t bits;
	double number;
	int boolean;
};

struct vm_value {
	union vm_content as;
	int type;
};

struct vm_node {
	struct vm_value value;
	struct vm_value key;
	const struct vm_node *next;
};

struct vm_table {
	const void *next;
	uint8_t flags[3];
	uint8_t nodes_log;
	const void *metatable;
	const struct vm_value *array;
	const struct vm_node *nodes;
	const void *unread[2];
	int array_count;
};

struct vm_strings {
	const struct vm_string **chains;
	uint32_t count;
	uint32_t chains_count;
};

struct vm_thread {
	const void *unread[2];
	const struct vm_value *top;
	const struct vm_value *base;
	const struct vm_strings *strings;
};

struct vm_prototype {
	const void *unread[14];
	uint8_t upvalues_count;
	uint8_t parameters[2];
	uint8_t registers_count;
};

/* A function that is being compiled. */
struct vm_scope {
	const struct vm_prototype *prototype;
	const void *constants;
	const struct vm_scope *outer;
	const void *unread[3];
	int counts[6];
	short declared_count;
	uint8_t locals_count;
};

struct vm_lexer {
	int position[3];
	struct {
		int kind;
		union vm_content as;
	} tokens[2]; /* the current one first */
	const struct vm_scope *scope;
};

/* Lua's own, and what it calls instead. */
#define HOOKED(type, name, ...) \
	type name(__VA_ARGS__); \
	type hook_##name(__VA_ARGS__)
HOOKED(const struct vm_value *, luaH_get, struct vm_table *, const struct vm_value *);
HOOKED(const struct vm_value *, luaH_getnum, struct vm_table *, int);
HOOKED(const struct vm_value *, luaH_getstr, struct vm_table *, const struct vm_string *);
HOOKED(void *, luaH_set, lua_State *, struct vm_table *, const struct vm_value *);
HOOKED(void *, luaH_setnum, lua_State *, struct vm_table *, int);
HOOKED(void *, luaH_setstr, lua_State *, struct vm_table *, const struct vm_string *);
HOOKED(int, luaH_next, lua_State *, struct vm_table *, struct vm_value *);
HOOKED(void *, luaM_realloc_, lua_State *, void *, size_t, size_t);
HOOKED(int, luaH_getn, struct vm_table *);
HOOKED(const struct vm_string *, luaS_newlstr, struct vm_thread *, const char *, size_t);
HOOKED(int, luaD_precall, struct vm_thread *, const struct vm_value *, int);
HOOKED(int, luaD_poscall, struct vm_thread *, const struct vm_value *);
HOOKED(void *, luaF_findupval, lua_State *, void *);
HOOKED(void, luaO_chunkid, char *, const char *, size_t);
HOOKED(void, luaK_concat, void *, int *, int);
HOOKED(void, luaK_infix, void *, int, void *);
HOOKED(void, luaX_next, struct vm_lexer *);
void luaG_runerror(lua_State *lua, const char *format, ...);

/* ---- tables ------------------------------------------------------------ */

static struct vm_value
number_value(double number)
{
	return (struct vm_value){.as.number = number, .type = LUA_TNUMBER};
}

static bool
is_in_array(const struct vm_table *table, const struct vm_value *key)
{
	return key->type == LUA_TNUMBER && key->as.number >= 1 &&
	       key->as.number <= table->array_count && key->as.number == (int)key->as.number;
}

/* The node at which the key's chain begins, among mask + 1 nodes. */
static uint32_t
chain_of(const struct vm_value *key, uint32_t mask)
{
	uint32_t low = (uint32_t)key->as.bits;
	if (key->type == LUA_TSTRING)
		return key->as.string->hash & mask;
	if (key->type == LUA_TBOOLEAN)
		return low & mask;
	if (key->type == LUA_TNUMBER)
		low = key->as.number == 0 ? 0 : low + (uint32_t)(key->as.bits >> 32);
	return low % (mask | 1);
}

static bool
is_key_of(const struct vm_node *node, const struct vm_value *key)
{
	/* The collector marks keys as dead, but a traversal still goes on from them. */
	if (node->key.type == TYPE_DEAD_KEY)
		return key->type >= LUA_TSTRING && node->key.as.bits == key->as.bits;
	if (node->key.type != key->type)
		return false;
	if (key->type == LUA_TNUMBER)
		return node->key.as.number == key->as.number;
	if (key->type == LUA_TBOOLEAN)
		return node->key.as.boolean == key->as.boolean;
	return node->key.as.bits == key->as.bits;
}

/* Charges the search for a key. Returns its position in a traversal, from 1; 0: none. */
static int64_t
position_of(const struct vm_table *table, const struct vm_value *key)
{
	if (key->type == LUA_TNIL)
		return 0;
	if (is_in_array(table, key))
		return (int64_t)key->as.number;
	uint32_t count = 0;
	const struct vm_node *node = &table->nodes[chain_of(key, (1u << table->nodes_log) - 1)];
	for (; node != NULL && !is_key_of(node, key); node = node->next)
		count++;
	sandbox.chain_max = count > sandbox.chain_max ? count : sandbox.chain_max;
	sandbox_charge(2 + 2ull * count);
	return node == NULL ? 0 : table->array_count + (node - table->nodes) + 1;
}

static void
search_charge(const struct vm_table *table, const struct vm_value *key)
{
	sandbox_charge(1);
	if (table->nodes_log > CHAINS_SHORT_LOG)
		(void)position_of(table, key);
}

const struct vm_value *
hook_luaH_get(struct vm_table *table, const struct vm_value *key)
{
	search_charge(table, key);
	return luaH_get(table, key);
}

const struct vm_value *
hook_luaH_getnum(struct vm_table *table, int index)
{
	struct vm_value key = number_value(index);
	search_charge(table, &key);
	return luaH_getnum(table, index);
}

const struct vm_value *
hook_luaH_getstr(struct vm_table *table, const struct vm_string *name)
{
	search_charge(table, &(struct vm_value){.as.string = name, .type = LUA_TSTRING});
	return luaH_getstr(table, name);
}

/* A new key evicts the one from the head of its chain, whose own chain is walked for that. */
static void
insertion_charge(const struct vm_table *table, const struct vm_value *key)
{
	sandbox_charge(1);
	if (table->nodes_log <= CHAINS_SHORT_LOG || position_of(table, key) != 0)
		return;
	const struct vm_node *head = &table->nodes[chain_of(key, (1u << table->nodes_log) - 1)];
	if (head->value.type != LUA_TNIL)
		(void)position_of(table, &head->key);
}

void *
hook_luaH_set(lua_State *lua, struct vm_table *table, const struct vm_value *key)
{
	if (sandbox_is_read_only(table))
		luaG_runerror(lua, "Attempt to modify a readonly table");
	if (key->type == LUA_TNIL || (key->type == LUA_TNUMBER && isnan(key->as.number)))
		return luaH_set(lua, table, key); /* It raises the error. */
	const struct vm_node *nodes = table->nodes;
	int array_count = table->array_count;
	insertion_charge(table, key);
	sandbox.growing = table;
	void *slot = luaH_set(lua, table, key);
	sandbox.growing = NULL;
	/* A rehash has counted the array. */
	if (nodes != table->nodes || array_count != table->array_count)
		sandbox_charge((uint64_t)array_count / 4 + (2ull << table->nodes_log));
	return slot;
}

/*
 * Keys may collide only at a table's new size, and moving them is then quadratic. So it is charged
 * beforehand, when Lua allocates the new nodes, whose memory holds the chains' lengths meanwhile.
 */
void *
hook_luaM_realloc_(lua_State *lua, void *block, size_t size, size_t size_new)
{
	const struct vm_table *table = sandbox.growing;
	uint32_t *lengths = luaM_realloc_(lua, block, size, size_new);
	size_t count = size_new / sizeof(struct vm_node);
	/* The size of a new array part is a power of two, which that of nodes never is. */
	if (table == NULL || count <= 1 << CHAINS_SHORT_LOG ||
	    size_new % sizeof(struct vm_node) != 0 || block != NULL)
		return lengths;
	memset(lengths, 0, count * sizeof(*lengths));
	for (size_t i = 0; i < 1ull << table->nodes_log; i++) {
		if (table->nodes[i].value.type == LUA_TNIL)
			continue;
		uint32_t length = lengths[chain_of(&table->nodes[i].key, (uint32_t)count - 1)]++;
		sandbox.chain_max = MAX(sandbox.chain_max, length);
		sandbox_charge(length);
	}
	return lengths;
}

void *
hook_luaH_setnum(lua_State *lua, struct vm_table *table, int index)
{
	struct vm_value key = number_value(index);
	return hook_luaH_set(lua, table, &key);
}

void *
hook_luaH_setstr(lua_State *lua, struct vm_table *table, const struct vm_string *name)
{
	return hook_luaH_set(
	    lua, table, &(struct vm_value){.as.string = name, .type = LUA_TSTRING});
}

/* The next entry may lie behind any number of empty ones. */
int
hook_luaH_next(lua_State *lua, struct vm_table *table, struct vm_value *key)
{
	int64_t from = position_of(table, key);
	int more = luaH_next(lua, table, key);
	int64_t to =
	    more ? position_of(table, key) : table->array_count + (1ll << table->nodes_log);
	sandbox_charge(2 + (uint64_t)(to > from ? to - from : 0) / 4);
	return more;
}

/* Beyond the array, Lua searches by doubling; if that overflows, it counts from 1. */
int
hook_luaH_getn(struct vm_table *table)
{
	int count = luaH_getn(table);
	sandbox_charge(4);
	if (table->nodes_log < 2 || count < table->array_count)
		return count;
	for (int64_t index = table->array_count + 1ll; index <= INT32_MAX - 2; index *= 2) {
		sandbox_charge(2 + sandbox.chain_max);
		if (luaH_getnum(table, (int)index)->type == LUA_TNIL) {
			sandbox_charge(count > table->array_count ? 8ull * sandbox.chain_max : 0);
			return count;
		}
	}
	sandbox_charge((uint64_t)count * (1 + sandbox.chain_max));
	return count;
}

int hook_lua_setmetatable(lua_State *lua, int index);
int
hook_lua_setmetatable(lua_State *lua, int index)
{
	if (sandbox_is_read_only(lua_topointer(lua, index)))
		luaG_runerror(lua, "Attempt to modify a readonly table");
	return lua_setmetatable(lua, index);
}

/* ---- strings ----------------------------------------------------------- */

/* Each string is made here. Its hash samples 32 bytes, so long ones may share a chain. */
const struct vm_string *
hook_luaS_newlstr(struct vm_thread *thread, const char *bytes, size_t size)
{
	const struct vm_string *made = luaS_newlstr(thread, bytes, size);
	const struct vm_strings *strings = thread->strings;
	uint64_t steps = 6 + size / 32;
	for (const struct vm_string *s = strings->chains[made->hash & (strings->chains_count - 1)];
	     s != NULL; s = s->next)
		steps += 1 + (s != made && s->size == size ? size / 128 : 0);
	sandbox_charge(steps);
	return made;
}

void hook_luaL_addlstring(luaL_Buffer *buffer, const char *bytes, size_t size);
void
hook_luaL_addlstring(luaL_Buffer *buffer, const char *bytes, size_t size)
{
	sandbox_charge(1 + size / 8);
	luaL_addlstring(buffer, bytes, size);
}

/* string.format, upper and the like have made their result byte by byte. */
void hook_luaL_pushresult(luaL_Buffer *buffer);
void
hook_luaL_pushresult(luaL_Buffer *buffer)
{
	luaL_pushresult(buffer);
	sandbox_charge(lua_objlen(buffer->L, -1) / 16);
}

/* cjson reads each string that it encodes by this. */
const char *hook_lua_tolstring(lua_State *lua, int index, size_t *size);
const char *
hook_lua_tolstring(lua_State *lua, int index, size_t *size)
{
	const char *bytes = lua_tolstring(lua, index, size);
	sandbox_charge(2 + lua_objlen(lua, index) / 4);
	return bytes;
}

/* ---- calls ------------------------------------------------------------- */

int
hook_luaD_precall(struct vm_thread *thread, const struct vm_value *function, int results_count)
{
	sandbox_charge(4 + (uint64_t)(thread->top - function) / 2);
	return luaD_precall(thread, function, results_count);
}

int
hook_luaD_poscall(struct vm_thread *thread, const struct vm_value *results)
{
	sandbox_charge(thread->top > results ? (uint64_t)(thread->top - results) / 2 : 0);
	return luaD_poscall(thread, results);
}

void *
hook_luaF_findupval(lua_State *lua, void *local)
{
	sandbox_charge(8);
	return luaF_findupval(lua, local);
}

/* Library functions ask for room before they return many values. */
int hook_lua_checkstack(lua_State *lua, int count);
int
hook_lua_checkstack(lua_State *lua, int count)
{
	int fits = count >= 0 && lua_checkstack(lua, count);
	sandbox_charge(fits ? (uint64_t)count : 0);
	return fits;
}

int hook_lua_getstack(lua_State *lua, int level, lua_Debug *where);
int
hook_lua_getstack(lua_State *lua, int level, lua_Debug *where)
{
	sandbox_charge(level < 0 ? 0 : (uint32_t)MIN(level, LUAI_MAXCALLS) / 2);
	return lua_getstack(lua, level, where);
}

/* Each error message names its chunk, and may have searched the code for a variable's name. */
void
hook_luaO_chunkid(char *name, const char *source, size_t capacity)
{
	sandbox_charge(50 + sandbox.source_size / 8);
	luaO_chunkid(name, source, capacity);
}

/* ---- the compiler ------------------------------------------------------ */

/* A name is looked up among the variables of all enclosing functions. */
void
hook_luaX_next(struct vm_lexer *lexer)
{
	const struct vm_scope *scope = lexer->scope;
	uint64_t compared = 0;
	luaX_next(lexer); /* before the first call, the token is uninitialized */
	sandbox.registers_max = MAX(sandbox.registers_max, scope->prototype->registers_count);
	for (; lexer->tokens[0].kind == TOKEN_NAME && scope != NULL; scope = scope->outer)
		compared += 8u + scope->locals_count + scope->prototype->upvalues_count;
	sandbox_charge(compared / 8);
}

/* A list of pending jumps is walked for each `and`, `or`, `elseif` and `break`. */
void
hook_luaK_concat(void *function, int *list, int jump)
{
	sandbox_charge(++sandbox.jumps / 4);
	luaK_concat(function, list, jump);
}

void
hook_luaK_infix(void *function, int kind, void *operand)
{
	sandbox_charge(kind >= OPERATOR_AND ? ++sandbox.jumps / 4 : 0);
	luaK_infix(function, kind, operand);
}
