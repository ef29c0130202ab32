/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scripts: what Redis cannot judge. Their limits, their place in the state, and that no result
 * depends on the executor's past. tests/e2e/e2e_scripts.py compares them with Redis.
 */
#include <pthread.h>

#include "engine/base/crc32c.h"
#include "engine/store/script/sandbox.h"
#include "engine/store/script/sha1.h"
#include "engine/store/workspace.h"
#include "store_rig.h"
#include "tests/support/unit.h"

#define TOO_MUCH_WORK	"-ERR script exceeds 10000000 units of work\r\n"
#define TOO_MUCH_MEMORY "-ERR script exceeds 67108864 bytes of memory\r\n"
/* Spends nine tenths of the budget in no time: RENAME is charged for the value's size. */
#define SPEND                                                                                      \
	"redis.call('setrange', 'v', 1e6, 'v') for i = 1, 9030 do redis.call('rename', 'v', 'v') " \
	"end redis.call('del', 'v') "

enum { SOURCE_SIZE = 4096, STACK_SIZE = 2 << 20 /* the least that a thread gets by default */ };

static struct command_argument
word(const char *text)
{
	return (struct command_argument){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static const char *
ask(struct store_rig *rig, enum command_id id, const char *first, const char *second)
{
	struct command_argument words[] = {word(first), word(second)};
	rig_add(rig, id, words, 2);
	check(rig_run(rig, 0) == KV_OK && rig->answer.count == 1);
	return (const char *)rig->answer.data;
}

static const char *
eval(struct store_rig *rig, const char *source)
{
	return ask(rig, COMMAND_EVAL, source, "0");
}

static const char *
eval_by_name(struct store_rig *rig, const char *source)
{
	char sha[SHA1_HEX_SIZE + 1] = "";
	sha1_hex((const uint8_t *)source, strlen(source), (uint8_t *)sha);
	return ask(rig, COMMAND_EVALSHA, sha, "0");
}

static void
expect(const char *answer, const char *part)
{
	if (strstr(answer, part) == NULL)
		(void)fprintf(stderr, "\n%.300s\nlacks %s\n", answer, part);
	CU_ASSERT_PTR_NOT_NULL(strstr(answer, part));
}

/* The least stack that an executor may have. */
static void
on_new_thread(void *(*run)(void *), void *context)
{
	pthread_t thread;
	pthread_attr_t attributes;
	check(pthread_attr_init(&attributes) == 0);
	check(pthread_attr_setstacksize(&attributes, STACK_SIZE) == 0);
	check(pthread_create(&thread, &attributes, run, context) == 0);
	check(pthread_join(thread, NULL) == 0);
	check(pthread_attr_destroy(&attributes) == 0);
}

/* ---- limits ------------------------------------------------------------ */

/*
 * Each has few instructions for its work, and would end by itself if that work were free. `big` is
 * a string of a million bytes.
 */
static const char *const costly[] = {
    "for i = 1, 2e7 do end",
    "pcall(function() for i = 1, 2e7 do end end)",
    "coroutine.resume(coroutine.create(function() for i = 1, 2e7 do end end))",
    "xpcall(error, function() for i = 1, 2e7 do end end)",
    "string.rep('', 1e8)",
    "string.rep('a', 28):find(string.rep('a?', 28) .. 'b')",
    "big:sub(1, 2e4):match('a*b')",
    "for i = 1, 1e3 do big:find('b', 1, true) end",
    "for i = 1, 20 do big:gsub('a', '') end",
    "string.rep('(', 2e4):find('%b()')",
    "for i = 1, 1e3 do local s = big .. 'x' end",
    "local other = big .. 'x' for i = 1, 1e4 do local less = big < other end",
    "for i = 1, 1e3 do tonumber(big) end",
    "for i = 1, 1e3 do tonumber(big, 11) end",
    "for i = 1, 1e3 do big:upper() end",
    "for i = 1, 1e4 do unpack({}, 1, 7000) end",
    "local function f(...) for i = 1, 1e4 do select('#', ...) end end f(big:byte(1, 7000))",
    "local t = {} for i = 1, 1e4 do table.insert(t, 1, i) end",
    "local t = {big:byte(1, 7000)} for i = 1, 200 do table.sort(t) end",
    "local t = {big:byte(1, 7000)} for i = 1, 7000 do t[i] = nil end for i = 1, 1e5 do next(t) end",
    "local t = {big:byte(1, 4096)} t.a = 1 for i = 1, 1e5 do t[-i] = 1 t[-i] = nil end",
    "local t = {} for i = 1, 1e4 do t[i] = big:sub(1, 999) .. 1e4 + i .. big:sub(1, 9) end",
    ("local t = {} for i = 1, 2e3 do t[2^52 + i * (2^32 - 1)] = 1 end "
     "for i = 1, 1e5 do local v = t[2^52] end"),
    "local t = {} for i = 1, 8193 do t[2^52 + i * 16383] = 1 end",
    ("local t, m = {}, 32767 local b = 2^52 + m - 0x43300000 % m "
     "for i = 0, 16384 do t[b + i] = 1 end for i = 1, 999 do t[b + i * m] = 1 end "
     "t[b + m - 1] = 1 for i = m - 999, 16400, -1 do t[b + i] = 1 end"),
    "for i = 1, 1e3 do pcall(cjson.encode, {big, error}) end",
    "for i = 1, 1e3 do pcall(cjson.decode, big) end",
    "for i = 1, 1e3 do cmsgpack.pack(big) end",
    "local t = {} t[1], t[2], t[3] = t, t, t cmsgpack.pack(t)",
    "for i = 1, 1e3 do struct.pack('s', big) end",
    "for i = 1, 1e2 do redis.sha1hex(big) end",
    "for i = 1, 1e2 do loadstring('--' .. big) end",
    "loadstring('return ' .. string.rep('x or ', 3e4) .. '1')",
    ("assert(loadstring(('function f() local a' .. (',a'):rep(199) .. ' '):rep(190) .. "
     "('x = x '):rep(3e3) .. ('end '):rep(190)))"),
    "loadstring('for i = 1, 4e6 do local a' .. (',a'):rep(190) .. ' = ... end')()",
    ("local t = {} for i = 1, 100 do t[i] = pcall end t[101], t[102], t[103] = unpack, {}, 1 "
     "t[104] = 7000 for i = 1, 100 do pcall(unpack(t)) end"),
    "local s = big:sub(1, 8000) for i = 1, 3e4 do s:lower() end",
    "for i = 1, 1e5 do math.sin(i) end",
    "for i = 1, 1e5 do string.format('%.99f', 1e300) end",
    "for i = 1, 3e5 do redis.call('get', 'k') end",
    "for i = 1, 500 do redis.call('del', 'k') redis.call('incrbyfloat', 'k', '1e4000') end",
    ("redis.call('hset', 'h', 'f', string.rep('9', 5000)) "
     "for i = 1, 500 do redis.pcall('hincrbyfloat', 'h', 'f', 1) end"),
    ("for i = 100, 199 do redis.call('set', i, 1) end "
     "for i = 1, 9 do redis.call('keys', '1[0-9]?' .. string.rep('*', 6e4)) end"),
    "redis.call('set', 'k', big) for i = 1, 1e3 do redis.call('get', 'k') end",
    ("for i = 1, 999 do redis.call('zadd', 'z', i / 7 * 1e-300, i) end "
     "for i = 1, 150 do redis.call('zrange', 'z', 0, -1, 'withscores') end"),
    ("for i = 1, 16 do redis.call('zadd', 'z', i, big:sub(1, 6e4) .. i) end "
     "for i = 1, 1e4 do redis.call('zlexcount', 'z', '[a', '[b') end"),
    ("for i = 1, 4 do redis.call('zadd', 'z', 0, big:sub(1, 6e4) .. i) end "
     "for i = 1, 1500 do redis.call('zrangestore', 'y', 'z', 0, -1) end"),
    ("local s = big:sub(1, 2e4) for i = 100, 199 do redis.call('rpush', 'l', s .. i) end "
     "s = s .. 200 for i = 1, 1e3 do redis.call('lpos', 'l', s) end"),
};

static void
the_budget_counts_all_work(void)
{
	struct store_rig rig;
	char source[SOURCE_SIZE];
	rig_open(&rig, 4 << 20);
	for (size_t i = 0; i < sizeof(costly) / sizeof(costly[0]); i++) {
		(void)snprintf(source, sizeof(source),
		    SPEND "redis.call('incr', 'n') local big = string.rep('a', 1e6) %s return %zu",
		    costly[i], i);
		expect(eval(&rig, source), TOO_MUCH_WORK);
		expect(rig_ask(&rig, "dbsize"), ":0");
		expect(rig_ask(&rig, "flushall"), "+OK");
	}
	expect(eval(&rig, "for i = 1, 4e4 do redis.call('incr', 'n') end"), "_");
	expect(eval(&rig, "for i = 1, 8e4 do redis.call('get', 'n') end"), "_");
	expect(
	    eval(&rig, "return #cjson.decode('[' .. string.rep('12345,', 5e4) .. '1]')"), ":50001");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
limits_undo_the_script(void)
{
	static const char *const cases[][2] = {
	    {"pcall(function() local s = 'a' while true do s = s .. s end end)", TOO_MUCH_MEMORY},
	    {"for i = 1, 9 do redis.pcall('set', i, string.rep('a', 1e6)) end", "-OOM"},
	    {"redis.pcall('setrange', 'k', 2^26, 'a')", "exceeds"},
	    {"local t = {('a'):rep(2^20)} for i = 2, 16 do t[i] = t[1] end "
	     "redis.pcall('mset', unpack(t))",
		"command exceeds 16777216 bytes"},
	    {"redis.call('setrange', 'k', 1e6, 'a') local t = {} for i = 1, 17 do t[i] = 'k' end "
	     "redis.pcall('mget', unpack(t))",
		"command exceeds 16777216 bytes"},
	    {"local t = {string.rep('a', 1e6)} for i = 2, 99 do t[i] = t[1] end return t",
		"exceeds"},
	    {"redis.call('flushall') redis.call('select', 3) redis.call('set', 'n', 1) " SPEND
	     "while true do end",
		TOO_MUCH_WORK},
	};
	struct store_rig rig;
	char source[SOURCE_SIZE];
	rig_open(&rig, 4 << 20);
	/* An ordinary error keeps what was written. */
	expect(eval(&rig, "redis.call('incr', 'n') error('x')"), "-ERR user_script:1: x");
	uint8_t *before = malloc(rig.state.size);
	check(before != NULL);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		memcpy(before, rig.state.base, rig.state.size);
		(void)snprintf(source, sizeof(source), "redis.call('incr', 'n') %s", cases[i][0]);
		expect(eval(&rig, source), cases[i][1]);
		struct command_argument words[] = {word(source), word("0")};
		rig_add_text(&rig, "incr n");
		rig_add(&rig, COMMAND_EVAL, words, 2);
		CU_ASSERT_NOT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
		expect((const char *)rig.answer.data, cases[i][1]);
		/* A lack of space starts a compaction. */
		if (rig.answer.status != KV_NO_SPACE)
			CU_ASSERT_EQUAL(memcmp(before, rig.state.base, rig.state.size), 0);
		expect(rig_ask(&rig, "get n"), "$1\r\n1\r\n");
		expect(rig_ask(&rig, "dbsize"), ":1\r\n");
	}
	/* Garbage does not count: neither Lua's, nor collections that the script has deleted. */
	expect(eval(&rig, "for i = 1, 200 do local s = string.rep('a', 1e3):rep(200) end"), "_");
	expect(eval(&rig, "for i = 1, 9 do redis.call('rpush', 'l', string.rep('a', 1e6)) "
			  "redis.call('del', 'l') end"),
	    "_");
	free(before);
	rig_close(&rig);
}

static void
sizes_meet_their_limits(void)
{
	static const struct {
		const char *script;
		uint32_t size;
		const char *error;
	} cases[] = {
	    {"local s = ('a'):rep(2^20) local t = {s:sub(1, n)} for i = 2, 16 do t[i] = s end "
	     "redis.call('lpushx', 'none', unpack(t))",
		(1 << 20) - 20 - 16 * 4, "command exceeds 16777216 bytes"},
	    /* With "*16\r\n", and 12 bytes around each value. */
	    {"redis.call('setrange', 'k', 2^20 - 1, 'a') redis.call('setrange', 'l', n - 1, 'a') "
	     "redis.call('mget', 'l', ('k'):rep(15):match(('(.)'):rep(15)))",
		(1 << 20) - 5 - 16 * 12, "command exceeds 16777216 bytes"},
	};
	static char source[(1 << 20) + 2];
	struct store_rig rig;
	rig_open(&rig, 16 << 20);
	for (uint32_t more = 0; more <= 1; more++) {
		for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
			(void)snprintf(source, sizeof(source), "local n = %u %s return 1",
			    cases[i].size + more, cases[i].script);
			expect(eval(&rig, source), more == 0 ? ":1\r\n" : cases[i].error);
		}
		(void)snprintf(source, sizeof(source), "%*s", (1 << 20) + (int)more, "");
		expect(ask(&rig, COMMAND_SCRIPT, "load", source),
		    more == 0 ? "$40" : "exceeds 1048576 bytes");
		(void)snprintf(source, sizeof(source),
		    "#!lua name=%0*u\nredis.register_function('f', function() end)",
		    255 + (int)more, 0);
		expect(ask(&rig, COMMAND_FUNCTION, "load", source),
		    more == 0 ? "$255" : "exceeds 255 bytes");
		(void)snprintf(source, sizeof(source),
		    "#!lua name=l%u\nredis.register_function(('f'):rep(%u), function() end)", more,
		    255 + more);
		expect(ask(&rig, COMMAND_FUNCTION, "load", source),
		    more == 0 ? "$2\r" : "exceeds 255 bytes");
	}
	rig_close(&rig);
}

static void *
abuses_run(void *unused)
{
	static const char *const cases[][2] = {
	    {"local function f() return assert(pcall(f)) end f()", "C stack overflow"},
	    {"local function f() ('a'):gsub('.', f) end f()", "C stack overflow"},
	    {"local function f() table.sort({1, 2}, f) end f()", "C stack overflow"},
	    {"local function f() coroutine.wrap(f)() end f()", "C stack overflow"},
	    {"local function f() assert(load(f)) end f()", "C stack overflow"},
	    {"local function f() f() end return {xpcall(f, f)}", "error in error handling"},
	    {"local function f() string.format('%d', {}) end return {xpcall(f, f)}",
		"error in error handling"},
	    {"local function f() cjson.decode(string.rep('[', 2e3)) end return {xpcall(f, f)}",
		"error in error handling"},
	    {"local function f() ('a'):rep(2e3):find(('a?'):rep(2e3)) end return {xpcall(f, f)}",
		"error in error handling"},
	    {"return {xpcall(function() return 2, 3 end, error)}", "*3\r\n:1\r\n:2\r\n:3\r\n"},
	    {"return {xpcall(error, function(e) return e or error('e', 0), 9 end)}",
		"*2\r\n_\r\n$1\r\ne\r\n"},
	    {"local n = 0 local function f() n = n + 1 if n < 195 then ('a'):gsub('.', f) else "
	     "redis.call('sadd', 's', 1) redis.call('sort', 's', 'store', 'l') end end f() return "
	     "n",
		":195"},
	    {"return {loadstring(string.rep('(', 999))}", "*0"},
	    {"string.rep('a', 9999):find(string.rep('a?', 9999))", "pattern too complex"},
	    {"cmsgpack.unpack(string.rep('\\145', 1e5))", "nested too deeply"},
	    {"cjson.decode_max_depth(1e9) cjson.decode(string.rep('[', 1e6))", "too many nested"},
	    {"cjson.encode_max_depth(1e9) local t = {} t[1] = t cjson.encode(t)", "excessive"},
	    {"local t = {} t[1] = t return t", "-ERR reached lua stack limit"},
	    {"unpack({}, -2^31, 2^31 - 1)", "too many results"},
	    {"return bit.tohex(255, -2^31)", "000000FF"},
	    {"assert(loadstring('\\27Lua'))", "bytecode is not allowed"},
	    {"local s = '\\27Lua' assert(load(function() local t = s s = nil return t end))",
		"bytecode is not allowed"},
	    {"error({})", "-ERR unknown error"},
	    {"return os", "nonexistent global variable 'os'"},
	};
	struct store_rig rig;
	rig_open(&rig, 1 << 20);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		expect(eval(&rig, cases[i][0]), cases[i][1]);
	rig_close(&rig);
	return unused;
}

static void
abuses_are_errors(void)
{
	on_new_thread(abuses_run, NULL);
}

/* ---- loaded scripts ---------------------------------------------------- */

static const char *
numbered(uint32_t number)
{
	static char source[SOURCE_SIZE];
	(void)snprintf(source, sizeof(source), "return %-2000u", number);
	return source;
}

static void
a_full_catalog_evicts_only_what_eval_loaded(void)
{
	static const char library[] =
	    "#!lua name=l\nredis.register_function('f', function() return 7 end)";
	struct store_rig rig;
	rig_open(&rig, 1 << 20);
	expect(ask(&rig, COMMAND_FUNCTION, "load", library), "l");
	expect(eval(&rig, numbered(0)), ":0");
	expect(ask(&rig, COMMAND_SCRIPT, "load", numbered(0)), "$40");
	for (uint32_t i = 1; i <= 100; i++)
		expect(eval(&rig, numbered(i)), ":");
	expect(rig_ask(&rig, "flushall"), "+OK");
	expect(eval_by_name(&rig, numbered(0)), ":0");
	expect(eval_by_name(&rig, numbered(1)), "-NOSCRIPT");
	expect(eval_by_name(&rig, numbered(60)), ":60");
	uint32_t count = 1;
	while (count < 100 && *ask(&rig, COMMAND_SCRIPT, "load", numbered(1000 + count)) == '$')
		count++;
	expect((const char *)rig.answer.data, "scripts and functions exceed 131072 bytes");
	expect(eval(&rig, numbered(200)), ":200");
	expect(eval_by_name(&rig, numbered(1001)), ":1001");
	kv_store_check(rig_store(&rig));

	/* A backup finds those that SCRIPT LOAD has loaded. */
	char sha[SHA1_HEX_SIZE + 1] = "";
	for (;; count--) {
		struct command_argument after = word(sha);
		rig_add(&rig, COMMAND_SCRIPT_NEXT, &after, 1);
		if (rig_run(&rig, 0) != KV_OK || rig.answer.data[0] != '*')
			break;
		memcpy(sha, rig.answer.data + strlen("*2\r\n$40\r\n"), SHA1_HEX_SIZE);
		expect((const char *)rig.answer.data, "\r\nreturn ");
	}
	CU_ASSERT_EQUAL(count, 0);
	expect(rig_ask(&rig, "script flush"), "+OK");
	expect(rig_ask(&rig, "fcall f 0"), ":7");
	expect(rig_ask(&rig, "function flush"), "+OK");
	CU_ASSERT_EQUAL(rig_store(&rig)->header->kept.units_used, 0);
	rig_close(&rig);
}

static void
a_full_store_still_runs_scripts(void)
{
	struct store_rig rig;
	char command[32];
	rig_open(&rig, 64 << 10);
	uint32_t count = 0;
	do
		(void)snprintf(command, sizeof(command), "set %u v", count++);
	while (*rig_ask(&rig, command) == '+');
	expect(ask(&rig, COMMAND_SCRIPT, "load", "return 1"), "-OOM");
	expect(eval(&rig, "return redis.call('del', 0)"), ":1");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- determinism ------------------------------------------------------- */

/* Each shows what could differ: addresses, order, the collector, leftovers, the host. */
static const char *const curious[] = {
    "return {tostring({}), tostring(error), tostring(coroutine.create(function() end))}",
    "local t, r = {}, {} for i = 1, 99 do t[i % 2 == 0 and {} or function() end] = i end "
    "for k, v in pairs(t) do r[#r + 1] = v end redis.call('rpush', 'order', unpack(r)) return r",
    "local w, r = setmetatable({}, {__mode = 'k'}), {} for i = 1, 1e5 do local k = {} "
    "if i % 1e4 == 0 then w[k] = i end end for k in pairs(w) do r[#r + 1] = tostring(k) end "
    "assert(#r == 10) return {r, collectgarbage('count'), gcinfo()}",
    "local r = cjson.encode(1 / 3) cjson.encode_number_precision(2) return r",
    "local r = math.random(1e9) math.randomseed(1) return {r, redis.call('time')}",
    "return cmsgpack.pack(0 / 0, -(0 / 0), math.sin(1e22), 1.1 ^ 0.3, math.exp(1), math)",
    "error({}, 1)",
    "error(error)",
};

/* Finds the longest loop that fits the budget, so that a single step more or less shows. */
static uint32_t
budget_measure(struct store_rig *rig)
{
	static const char source[] =
	    "local s = cjson.encode({cmsgpack.unpack(cmsgpack.pack({a = struct.pack('i', 1)}))}) "
	    "for w in s:gmatch('%w+') do redis.call('get', w) end "
	    "local big = string.rep('a', 1e5) for i = 1, 600 do big:find('b', 1, true) end "
	    "string.rep('', ARGV[1]) return 1";
	uint32_t fits = 0;
	for (uint32_t bit = 1 << 20; bit > 0; bit /= 2) {
		char count[16];
		(void)snprintf(count, sizeof(count), "%u", fits + bit);
		struct command_argument words[] = {word(source), word("0"), word(count)};
		commands_version_set(rig->op, COMMANDS_V3);
		rig_add(rig, COMMAND_EVAL, words, 3);
		check(rig_run(rig, 0) == KV_OK);
		fits += rig->answer.data[0] == ':' ? bit : 0;
	}
	return fits;
}

struct transcript {
	struct store_rig *rig;
	uint8_t bytes[16384];
	uint32_t size;
	uint64_t work;
};

static void
answer_note(struct transcript *t)
{
	check(t->rig->answer.data_size <= sizeof(t->bytes) - t->size);
	memcpy(t->bytes + t->size, t->rig->answer.data, t->rig->answer.data_size);
	t->size += t->rig->answer.data_size;
}

static void *
transcribe(void *context)
{
	struct transcript *t = context;
	uint64_t work = t->rig->state.statistics.work;
	for (size_t i = 0; i < sizeof(curious) / sizeof(curious[0]); i++) {
		CU_ASSERT_NOT_EQUAL(eval_by_name(t->rig, curious[i])[1], 'N');
		answer_note(t);
	}
	expect(rig_ask(t->rig, "fcall count 0"), ":1\r\n");
	answer_note(t);
	t->work = t->rig->state.statistics.work - work;
	return NULL;
}

static void
expect_same(const struct transcript *a, const struct transcript *b)
{
	CU_ASSERT_EQUAL(a->size, b->size);
	CU_ASSERT_EQUAL(memcmp(a->bytes, b->bytes, sizeof(a->bytes)), 0);
	CU_ASSERT_EQUAL(a->work, b->work);
}

static void
results_do_not_depend_on_the_past(void)
{
	static const char library[] = "#!lua name=l\nlocal n = 0 redis.register_function('count', "
				      "function() n = n + 1 return {n, tostring({})} end)";
	struct store_rig rig;
	struct store_rig copy;
	rig_open(&rig, 1 << 20);
	rig_open(&copy, 1 << 20);
	rig_time(&rig, 5000);
	rig_time(&copy, 5000);
	expect(ask(&rig, COMMAND_FUNCTION, "load", library), "$1");
	for (size_t i = 0; i < sizeof(curious) / sizeof(curious[0]); i++)
		expect(ask(&rig, COMMAND_SCRIPT, "load", curious[i]), "$40");
	memcpy(copy.state.base, rig.state.base, rig.state.size);

	/* This one has compiled them all; the other has only fetched the state. */
	struct transcript warm = {.rig = &rig};
	struct transcript fresh = {.rig = &copy};
	state_mark(&rig.state, 1);
	transcribe(&warm);
	(void)workspace_borrow(); /* The other thread gets an unused one, at another address. */
	on_new_thread(transcribe, &fresh);
	workspace_return();
	expect_same(&warm, &fresh);
	CU_ASSERT_EQUAL(memcmp(rig.state.base, copy.state.base, rig.state.size), 0);

	/* After a rollback, an aborted script, and enough others to empty the cache. */
	expect(eval(&rig, "local s = 'x' while true do s = s .. s end"), TOO_MUCH_MEMORY);
	for (uint32_t i = 0; i < 1100; i++)
		expect(eval(&rig, numbered(i)), ":");
	CU_ASSERT_TRUE(state_rollback(&rig.state, 1));
	struct transcript again = {.rig = &rig};
	transcribe(&again);
	expect_same(&warm, &again);
	CU_ASSERT_EQUAL(memcmp(rig.state.base, copy.state.base, rig.state.size), 0);

	/* Journals replay by these. They hold for every compiler, and change only with a version.
	 */
	uint32_t sum = crc32c(warm.bytes, warm.size);
	uint32_t budget = budget_measure(&rig);
	CU_ASSERT_EQUAL(sum, 1999720194);
	CU_ASSERT_EQUAL(budget, 860890);
	rig_close(&rig);
	rig_close(&copy);
}

static __attribute__((noinline)) void
stack_fill(int value)
{
	volatile int words[1 << 16];
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		words[i] = value;
}

/* Lua's lexer has no token before it has read one. 285 is its number for a name. */
static void
work_does_not_depend_on_the_stack(void)
{
	struct store_rig rig;
	char source[64];
	int64_t steps[2];
	rig_open(&rig, 1 << 20);
	expect(eval(&rig, "return 1"), ":1");
	for (int i = 0; i < 2; i++) {
		(void)snprintf(source, sizeof(source), "return 7 -- %d", i);
		stack_fill(i * 285);
		expect(eval(&rig, source), ":7");
		steps[i] = sandbox.steps;
	}
	CU_ASSERT_EQUAL(steps[0], steps[1]);
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"the budget counts all work", the_budget_counts_all_work},
    {"limits undo the script", limits_undo_the_script},
    {"sizes meet their limits", sizes_meet_their_limits},
    {"abuses are errors", abuses_are_errors},
    {"a full catalog evicts only what EVAL loaded", a_full_catalog_evicts_only_what_eval_loaded},
    {"a full store still runs scripts", a_full_store_still_runs_scripts},
    {"results do not depend on the past", results_do_not_depend_on_the_past},
    {"work does not depend on the stack", work_does_not_depend_on_the_stack},
};

UNIT_MAIN("scripts", stories)
