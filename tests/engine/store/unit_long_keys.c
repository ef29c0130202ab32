/* SPDX-License-Identifier: Apache-2.0 */
/* Keys, fields and members of up to 64 KiB: what a comparison with Redis cannot show. */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;

/* `%.*s` with LONG(size) writes so many letters. */
static char letters[COMMAND_KEY_SIZE_MAX + 1];
#define LONG(size) (int)(size), letters

__attribute__((format(printf, 1, 2))) static void
add(const char *format, ...)
{
	static char text[4 * sizeof(letters)];
	va_list list;
	va_start(list, format);
	(void)vsnprintf(text, sizeof(text), format, list);
	va_end(list);
	rig_add_text(&rig, text);
}

static const char *
run(void)
{
	(void)rig_run(&rig, 0);
	return (const char *)rig.answer.data;
}

#define SAYS(answer, ...)                                     \
	do {                                                  \
		add(__VA_ARGS__);                             \
		CU_ASSERT_STRING_EQUAL(run(), answer "\r\n"); \
	} while (0)

static void
begin(uint64_t memory_size)
{
	memset(letters, 'a', sizeof(letters));
	rig_open(&rig, memory_size);
}

static void
end(void)
{
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
older_versions_keep_their_limit(void)
{
	begin(1 << 20);
	SAYS(":1", "SADD s %.*s", LONG(1025));
	add("SET %.*s 1", LONG(1025));
	add("HSET h %.*s 1", LONG(1025));
	add("KEYS %.*s", LONG(1025));
	add("SISMEMBER s %.*s", LONG(1026));
	rig.op[2] = COMMANDS_V2;
	CU_ASSERT_STRING_EQUAL(run(),
	    "-ERR key exceeds 1024 bytes\r\n-ERR name exceeds 1024 bytes\r\n"
	    "-ERR pattern exceeds 1024 bytes\r\n:0\r\n");
	end();
}

/* Each key is a prefix of the next, and they cross every boundary of the layout. */
static void
sizes_are_told_apart(void)
{
	static const uint32_t boundaries[] = {KV_KEY_FRONT, KV_KEY_FRONT + KV_SPAN_SIZE, 65520};
	uint32_t rank = 0;
	begin(32 << 20);
	for (uint32_t i = 0; i < 3 * 33; i++) {
		uint32_t size = boundaries[i / 33] - 16 + i % 33;
		SAYS("+OK", "SET %.*s %u PXAT 5", LONG(size), size);
		SAYS(":1", "ZADD z 0 %.*s", LONG(size));
	}
	kv_store_check(rig_store(&rig));
	for (uint32_t i = 0; i < 3 * 33; i++) {
		uint32_t size = boundaries[i / 33] - 16 + i % 33;
		add("INCR %.*s", LONG(size));
		CU_ASSERT_EQUAL(strtoul(run() + 1, NULL, 10), size + 1);
		SAYS(":9001", "SETRANGE %.*s 9000 x", LONG(size));
		add("ZRANK z %.*s", LONG(size));
		CU_ASSERT_EQUAL(strtoul(run() + 1, NULL, 10), rank++);
	}
	SAYS(":99", "ZLEXCOUNT z - (%.*s", LONG(65537));
	SAYS(":98", "ZLEXCOUNT z - (%.*s", LONG(65536));
	SAYS(":0", "ZLEXCOUNT z (%.*s +", LONG(65536));
	kv_store_check(rig_store(&rig));
	rig_time(&rig, 6);
	SAYS(":1", "DEL z");
	while (kv_store_has_garbage(rig_store(&rig)))
		SAYS(":0", "DEL z");
	CU_ASSERT_EQUAL(rig_store(&rig)->heap.header->units_used, 0);
	end();
}

static void
a_full_store_loses_nothing(void)
{
	uint64_t seed = 1;
	uint32_t refused = 0;
	begin(1 << 18);
	for (uint32_t i = 0; i < 3000; i++) {
		uint32_t size = 1000u << toy_below(&seed, 6);
		uint32_t other = 1000u << toy_below(&seed, 6);
		uint32_t what = toy_below(&seed, 7);
		if (what == 0)
			add("APPEND %.*s %.*s", LONG(size), LONG(other));
		else if (what == 1)
			add("RENAME %.*s %.*s", LONG(size), LONG(other));
		else if (what == 2)
			add("COPY %.*s %.*s REPLACE", LONG(size), LONG(other));
		else if (what == 3)
			add("MSET %.*s 1 %.*s 2", LONG(size), LONG(other));
		else if (what == 4)
			add("ZADD z %u %.*s 0 %.*s", i, LONG(size), LONG(other));
		else if (what == 5)
			add("HSET h %.*s %.*s", LONG(size), LONG(other));
		else
			add("DEL %.*s %c", LONG(size), "hzxxxx"[i % 6]);
		refused += strncmp(run(), "-OOM", 4) == 0;
		kv_store_check(rig_store(&rig));
	}
	CU_ASSERT(refused > 100);
	end();
}

static void
matching_is_bounded(void)
{
	begin(1 << 20);
	SAYS("+OK", "SET %.*s 1", LONG(65536));
	SAYS(":1", "SADD s %.*s", LONG(65536));
	SAYS("*0", "KEYS *%.*sb", LONG(100));
	SAYS("*0", "KEYS %.*sb", LONG(65535));
	SAYS("-ERR matching exceeds 1000000 units of work", "KEYS a*%.*sb", LONG(30000));
	SAYS("-ERR matching exceeds 1000000 units of work", "SCAN 0 MATCH *%.*sb", LONG(30000));
	SAYS("-ERR matching exceeds 1000000 units of work", "SSCAN s 0 MATCH *%.*sb", LONG(30000));
	end();
}

static const struct unit_story stories[] = {
    {"older versions keep their limit", older_versions_keep_their_limit},
    {"sizes are told apart", sizes_are_told_apart},
    {"a full store loses nothing", a_full_store_loses_nothing},
    {"matching is bounded", matching_is_bounded},
};

UNIT_MAIN("store_long_keys", stories)
