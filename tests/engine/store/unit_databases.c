/* SPDX-License-Identifier: Apache-2.0 */
/* The 16 databases: what a comparison with Redis cannot show. */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { KEYS = 300 };

static struct store_rig rig;

static void
add_in(uint32_t db, const char *text)
{
	uint32_t at = rig.op_size;
	rig_add_text(&rig, text);
	rig.op[at + 1] |= (uint8_t)(db << (COMMAND_DB_SHIFT - 8));
}

/* Repeats the command while memory is being reclaimed, as a front end does. */
__attribute__((format(printf, 2, 3))) static const char *
ask(uint32_t db, const char *format, ...)
{
	char text[256];
	va_list list;
	va_start(list, format);
	(void)vsnprintf(text, sizeof(text), format, list);
	va_end(list);
	do
		add_in(db, text);
	while (rig_run(&rig, 0) == KV_NO_SPACE);
	return (const char *)rig.answer.data;
}

#define SAYS(answer, ...) CU_ASSERT_STRING_EQUAL(ask(__VA_ARGS__), answer "\r\n")

static enum kv_status
plain_run(enum kv_kind kind, const char *key)
{
	const struct kv_op op = {.kind = kind,
	    .key = (const uint8_t *)key,
	    .key_size = (uint32_t)strlen(key),
	    .limit = 10};
	uint8_t bytes[64];
	uint32_t size = kv_op_encode(&op, bytes, sizeof(bytes));
	size = app_kv.execute(rig.self, bytes, size, rig.reply, rig.reply_capacity);
	check(kv_reply_decode(rig.reply, size, &rig.answer));
	return rig.answer.status;
}

static void
older_clients_see_database_0(void)
{
	rig_open(&rig, 1 << 20);
	SAYS("+OK", 0, "SET a zero");
	SAYS("+OK", 7, "MSET a seven b seven");
	CU_ASSERT_EQUAL(plain_run(KV_GET, "b"), KV_NOT_FOUND);
	CU_ASSERT(plain_run(KV_SCAN, "a") == KV_OK && rig.answer.count == 1);
	SAYS("+OK", 3, "SWAPDB 0 7");
	CU_ASSERT(plain_run(KV_SCAN, "a") == KV_OK && rig.answer.count == 2);
	CU_ASSERT(plain_run(KV_GET, "a") == KV_OK && rig.answer.count == 5);
	add_in(7, "GET a");
	add_in(0, "COPY a c DB 7");
	add_in(0, "FLUSHDB");
	rig.op[2] = COMMANDS_V2;
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data,
	    "-ERR unknown command\r\n-ERR DB index is out of range\r\n+OK\r\n");
	SAYS("$4\r\nzero", 7, "GET a");
	CU_ASSERT_EQUAL(plain_run(KV_GET, "a"), KV_NOT_FOUND);
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* Which keys a complete SCAN returns; they are numbers. */
static void
scan_all(uint32_t db, bool found[KEYS])
{
	unsigned long cursor = 0;
	memset(found, 0, KEYS * sizeof(bool));
	do {
		char *at = strchr(ask(db, "SCAN %lu COUNT 7", cursor) + 4, '\n') + 1;
		cursor = strtoul(at, &at, 10);
		while ((at = strchr(at, '$')) != NULL)
			found[strtoul(strchr(at, '\n') + 1, &at, 10) % KEYS] = true;
	} while (cursor != 0);
}

/* When each key expires; 0: it is absent. Its value is that number. */
static uint32_t model[KV_DATABASES][KEYS];

static void
model_compare(uint32_t db, uint32_t now)
{
	bool found[KEYS];
	long count = 0;
	scan_all(db, found);
	for (uint32_t key = 0; key < KEYS; key++) {
		bool there = model[db][key] >= now;
		const char *value = ask(db, "GET %u", key);
		CU_ASSERT_EQUAL_FATAL(found[key], there);
		CU_ASSERT_EQUAL_FATAL(
		    there ? strtoul(strchr(value, '\n'), NULL, 10) : (unsigned long)value[0],
		    there ? model[db][key] : '_');
		count += there;
	}
	CU_ASSERT_EQUAL_FATAL(strtol(ask(db, "DBSIZE") + 1, NULL, 10), count);
	CU_ASSERT_EQUAL_FATAL(strtol(ask(db, "KEYS *") + 1, NULL, 10), count);
	CU_ASSERT_EQUAL_FATAL(ask(db, "RANDOMKEY")[0], count > 0 ? '$' : '_');
}

static void
model_step(uint64_t *seed, uint32_t now)
{
	uint32_t db = toy_below(seed, 4) * 5;
	uint32_t other = (db + 5 + toy_below(seed, 3) * 5) % 20;
	uint32_t key = toy_below(seed, KEYS);
	uint32_t what = toy_below(seed, 400);
	uint32_t *own = &model[db][key];
	if (what == 0) {
		SAYS("+OK", db, "FLUSHDB");
		memset(model[db], 0, sizeof(model[db]));
	} else if (what < 4 && ask(db, "SWAPDB %u %u", db, other)[0] == '+') {
		uint32_t row[KEYS];
		memcpy(row, model[db], sizeof(row));
		memcpy(model[db], model[other], sizeof(row));
		memcpy(model[other], row, sizeof(row));
	} else if (what < 80) {
		bool moves = what % 2 == 0;
		const char *answer = moves ? ask(db, "MOVE %u %u", key, other)
					   : ask(db, "COPY %u %u DB %u", key, key, other);
		if (answer[0] == '-')
			return;
		CU_ASSERT_EQUAL_FATAL(answer[1] == '1', *own >= now && model[other][key] < now);
		model[other][key] = answer[1] == '1' ? *own : model[other][key];
		*own = answer[1] == '1' && moves ? 0 : *own;
	} else {
		uint32_t deadline = now + 1 + toy_below(seed, 3000);
		if (ask(db, "SET %u %u PXAT %u", key, deadline, deadline)[0] == '+')
			*own = deadline;
	}
}

/* All databases have the same keys, in a store that is large enough and in one that is full. */
static void
databases_follow_a_model(void)
{
	for (uint64_t size = 1 << 16; size <= 1 << 20; size <<= 4) {
		uint64_t seed = size;
		memset(model, 0, sizeof(model));
		rig_open(&rig, size);
		for (uint32_t now = 1; now < 30000; now++) {
			rig_time(&rig, now);
			model_step(&seed, now);
			if (now % 101 != 0)
				continue;
			kv_store_check(rig_store(&rig));
			model_compare(now % 4 * 5, now);
		}
		rig_close(&rig);
	}
}

static void
flushing_is_quick_and_frees_everything(void)
{
	uint32_t count = 0;
	rig_open(&rig, 4 << 20);
	SAYS("+OK", 1, "SET kept 1");
	while (ask(2, count % 2 == 0 ? "SET %u 1 EX 9" : "HSET %u f 1", count)[0] != '-')
		count++;
	const struct kv_heap_header *heap = rig_store(&rig)->heap.header;
	uint64_t used = heap->units_used;
	SAYS("+OK", 2, "FLUSHDB");
	CU_ASSERT(heap->units_used > used - 100);
	SAYS(":0", 2, "DBSIZE");
	kv_store_check(rig_store(&rig));
	SAYS(":1048576", 3, "SETRANGE large 1048575 x");
	while (kv_store_has_garbage(rig_store(&rig)))
		SAYS(":0", 3, "DEL none");
	SAYS(":1", 3, "DEL large");
	CU_ASSERT(heap->units_used < 64);
	SAYS(":1", 1, "DBSIZE");
	SAYS("+OK", 9, "FLUSHALL");
	CU_ASSERT_EQUAL(heap->units_used, 0);
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
flushes_may_outnumber_colours(void)
{
	rig_open(&rig, 1 << 20);
	SAYS("+OK", 1, "SET kept 1");
	for (uint32_t flags = 0; flags <= COMMANDS_WHOLE; flags++) {
		for (uint32_t i = 0; i < 3 * KV_COLOURS; i++) {
			add_in(0, "MSETNX a 1 b 2 c 3");
			add_in(0, "FLUSHDB");
		}
		CU_ASSERT_EQUAL(rig_run(&rig, (uint8_t)flags), KV_OK);
		CU_ASSERT_EQUAL(rig.answer.count, 6 * KV_COLOURS);
		CU_ASSERT_PTR_NULL(strpbrk((const char *)rig.answer.data, "-0"));
		kv_store_check(rig_store(&rig));
	}
	rig_close(&rig);
}

static void
a_full_store_needs_no_table(void)
{
	uint32_t count = 0;
	rig_open(&rig, 1 << 16);
	while (ask(0, "SET %u 1", count)[0] == '+')
		count++;
	CU_ASSERT_EQUAL(ask(1, "SET a 1 EX 5")[0], '-');
	CU_ASSERT_EQUAL(ask(0, "MOVE 1 1")[0], '-');
	SAYS(":0", 1, "DEL 1");
	SAYS("+OK", 1, "FLUSHDB");
	SAYS(":1", 0, "EXISTS 1");
	kv_store_check(rig_store(&rig));
	SAYS("+OK", 1, "FLUSHALL");
	SAYS("+OK", 1, "SET a 1");
	/* An undone transaction takes the table that it has made with it. */
	SAYS("+OK", 1, "FLUSHALL");
	add_in(1, "SET a 1");
	add_in(1, "SETRANGE b 1000000 x");
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_NO_SPACE);
	SAYS("_", 1, "GET a");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* Whether key w of database `db` is unchanged after the commands, each behind its database. */
static bool
survives(uint32_t db, const char *before, const char *const *between)
{
	uint8_t mark[32];
	struct command_argument words[2] = {{(const uint8_t *)"w", 1}, {mark, 0}};
	char *end;
	SAYS("+OK", 0, "FLUSHALL");
	SAYS("+OK", 9, "SET other 1");
	(void)ask(db, "MSET %s 1 a 1 b 1", before);
	rig_add(&rig, command_in(COMMAND_MARK, db), words, 1);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	words[1].size = (uint32_t)strtoul((const char *)rig.answer.data + 1, &end, 10);
	memcpy(mark, end + 2, words[1].size);
	for (; *between != NULL; between++)
		add_in((uint32_t)(**between - '0'), *between + 2);
	rig_add(&rig, COMMAND_UNLESS, words, 2);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	return rig.answer.data[rig.answer.data_size - 3] == 'K';
}

#define SURVIVES(db, before, ...) survives(db, before, (const char *const[]){__VA_ARGS__, NULL})

static void
watched_keys_belong_to_a_database(void)
{
	rig_open(&rig, 1 << 20);
	CU_ASSERT(SURVIVES(1, "w", "0 SET w 2", "2 SET w 2", "2 FLUSHDB", "0 SWAPDB 2 9"));
	CU_ASSERT(SURVIVES(1, "x", "0 SET w 2", "0 DEL w", "1 FLUSHDB"));
	CU_ASSERT(SURVIVES(0, "w", "1 SET w 2", "0 MOVE w 1", "0 COPY w w DB 3"));
	CU_ASSERT(!SURVIVES(1, "w", "1 SET w 1"));
	CU_ASSERT(!SURVIVES(1, "w", "1 FLUSHDB"));
	CU_ASSERT(!SURVIVES(1, "x", "1 SET w 1", "1 FLUSHDB"));
	CU_ASSERT(!SURVIVES(1, "w", "1 MOVE w 2", "2 MOVE w 1"));
	CU_ASSERT(!SURVIVES(1, "x", "2 SET w 1", "2 MOVE w 1", "1 MOVE w 2"));
	CU_ASSERT(!SURVIVES(1, "x", "2 SET w 1", "2 COPY w w DB 1"));
	CU_ASSERT(!SURVIVES(0, "w", "0 SWAPDB 0 1", "0 SWAPDB 0 1"));
	CU_ASSERT(!SURVIVES(0, "x", "1 SET w 1", "0 SWAPDB 0 1", "0 FLUSHALL"));
	CU_ASSERT(SURVIVES(0, "w", "0 GET w"));
	rig_close(&rig);
}

static void
a_small_database_is_scanned_at_once(void)
{
	const char *whole = "*2\r\n$1\r\n0\r\n*300\r\n";
	rig_open(&rig, 8 << 20);
	for (uint32_t i = 0; i < 20000; i++)
		CU_ASSERT_EQUAL_FATAL(ask(i < KEYS, "SET %u 1", i)[0], '+');
	CU_ASSERT_NSTRING_EQUAL(ask(1, "SCAN 0"), whole, strlen(whole));
	CU_ASSERT_NSTRING_NOT_EQUAL(ask(0, "SCAN 0"), whole, strlen("*2\r\n$1\r\n0"));
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"older clients see database 0", older_clients_see_database_0},
    {"databases follow a model", databases_follow_a_model},
    {"flushing is quick and frees everything", flushing_is_quick_and_frees_everything},
    {"flushes may outnumber colours", flushes_may_outnumber_colours},
    {"a full store needs no table", a_full_store_needs_no_table},
    {"a small database is scanned at once", a_small_database_is_scanned_at_once},
    {"watched keys belong to a database", watched_keys_belong_to_a_database},
};

UNIT_MAIN("store_databases", stories)
