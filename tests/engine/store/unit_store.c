/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories of the store's commands: lists, bounds, time, memory. What each command answers
 * is held against Redis itself in unit_store_redis.c.
 */
#include "engine/store/store_answer.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;

#define ASK(command, answer) CU_ASSERT_STRING_EQUAL(rig_ask(&rig, command), answer)

/* ---- lists ------------------------------------------------------------- */

static void
lists_are_executed_in_order(void)
{
	rig_open(&rig, 1 << 20);
	rig_add_text(&rig, "SET a 1");
	rig_add_text(&rig, "INCR a");
	rig_add_text(&rig, "GET a");
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_EQUAL(rig.answer.count, 3);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data, "+OK\r\n:2\r\n$1\r\n2\r\n");
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK); /* none */
	CU_ASSERT_EQUAL(rig.answer.count, 0);
	CU_ASSERT_EQUAL(rig.answer.data_size, 0);
	rig_close(&rig);
}

/* Cut anywhere, with bytes behind it, or with another count, it is none. */
static void
what_is_no_list_changes_nothing(void)
{
	uint8_t out[256];
	rig_open(&rig, 1 << 20);
	rig_add_text(&rig, "SET a 1");
	rig_add_text(&rig, "SET b");
	for (uint32_t size = 0; size <= rig.op_size + 1; size++) {
		uint8_t *op = calloc(1, size + 1);
		memcpy(op, rig.op, size < rig.op_size ? size : rig.op_size);
		uint32_t written =
		    size == rig.op_size ? 0 : app_kv.execute(rig.self, op, size, out, sizeof(out));
		if (written > 0) {
			CU_ASSERT_EQUAL(written, KV_REPLY_HEADER_SIZE);
			CU_ASSERT_EQUAL(out[0], KV_INVALID);
			CU_ASSERT(app_kv.is_read_only(op, size));
		}
		free(op);
	}
	for (uint32_t count = 0; count < 5; count++) {
		memcpy(rig.op + 4, &count, 4);
		(void)app_kv.execute(rig.self, rig.op, rig.op_size, out, sizeof(out));
		CU_ASSERT_EQUAL(out[0], count == 2 ? KV_OK : KV_INVALID);
	}
	rig.op_size = commands_begin(rig.op, 0);
	ASK("DBSIZE", ":1\r\n");
	rig_add(&rig, COMMANDS_COUNT, NULL, 0); /* of a newer client */
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data, "-ERR unknown command\r\n");
	rig_close(&rig);
}

static void
only_what_reads_is_read_only(void)
{
	rig_open(&rig, 1 << 20);
	rig_add_text(&rig, "GET a");
	rig_add_text(&rig, "SCAN 0");
	CU_ASSERT(app_kv.is_read_only(rig.op, rig.op_size));
	rig_add_text(&rig, "RANDOMKEY");
	CU_ASSERT_FALSE(app_kv.is_read_only(rig.op, rig.op_size));
	rig_close(&rig);
}

/* A list ends before the answer that has no room; the rest may be asked for anew. */
static void
answers_end_where_room_ends(void)
{
	rig_open(&rig, 1 << 20);
	ASK("SET a 123456789012345678901234567890", "+OK\r\n");
	rig.reply_capacity = KV_REPLY_HEADER_SIZE + 100;
	for (uint32_t i = 0; i < 5; i++)
		rig_add_text(&rig, i == 3 ? "DEL a" : "GET a");
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_EQUAL(rig.answer.count, 2);
	rig_add_text(&rig, "MGET a a a a"); /* alone it will never have room */
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data, "-ERR answer exceeds 100 bytes\r\n");
	rig.reply_capacity = KV_REPLY_HEADER_SIZE + STORE_ANSWER_SMALL - 1;
	rig_add_text(&rig, "DEL a");
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_TOO_LARGE);
	rig.reply_capacity = APP_REPLY_SIZE_MAX;
	ASK("EXISTS a", ":1\r\n");
	rig_close(&rig);
}

/* What takes a value out has no effect where its answer has no room. */
static void
nothing_is_lost_with_an_answer(void)
{
	static const char *const takers[] = {
	    "GETDEL a", "GETSET a b", "SET a b GET", "GETEX a EX 9"};
	rig_open(&rig, 1 << 20);
	for (size_t i = 0; i < sizeof(takers) / sizeof(takers[0]); i++) {
		ASK("SET a 12345678901234567890123456789012345678901234567890", "+OK\r\n");
		rig.reply_capacity = KV_REPLY_HEADER_SIZE + 45;
		CU_ASSERT_EQUAL(strncmp(rig_ask(&rig, takers[i]), "-ERR answer", 11), 0);
		rig.reply_capacity = APP_REPLY_SIZE_MAX;
		ASK("STRLEN a", ":50\r\n");
		ASK("TTL a", ":-1\r\n");
	}
	rig_close(&rig);
}

static void
whole_lists_are_executed_to_their_end(void)
{
	rig_open(&rig, 1 << 20);
	ASK("SET a 12345678901234567890123456789012345678901234567890", "+OK\r\n");
	rig.reply_capacity = KV_REPLY_HEADER_SIZE + 4 * STORE_ANSWER_SMALL;
	rig_add_text(&rig, "GET a");
	rig_add_text(&rig, "GET a");
	rig_add_text(&rig, "GET a");
	rig_add_text(&rig, "SET b 1");
	rig.op[2] = COMMANDS_V0;
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
	CU_ASSERT_EQUAL(rig.answer.count, 4);
	CU_ASSERT_PTR_NOT_NULL(strstr((const char *)rig.answer.data, "-ERR answer exceeds"));
	CU_ASSERT_PTR_NOT_NULL(strstr((const char *)rig.answer.data, "+OK\r\n"));
	for (uint32_t i = 0; i < 5; i++)
		rig_add_text(&rig, "INCR c");
	rig.op[2] = COMMANDS_V0;
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_TOO_LARGE);
	rig.reply_capacity = APP_REPLY_SIZE_MAX;
	ASK("MGET b c", "*2\r\n$1\r\n1\r\n_\r\n");
	rig_close(&rig);
}

/* ---- limits ------------------------------------------------------------ */

static const char *
ask_sized(enum command_id id, uint32_t key_size, uint32_t value_size)
{
	static uint8_t bytes[(1 << 20) + 1];
	struct command_argument words[] = {{bytes, key_size}, {bytes, value_size}};
	memset(bytes, 'x', sizeof(bytes));
	rig_add(&rig, id, words, id == COMMAND_GET ? 1 : 2);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	return (const char *)rig.answer.data;
}

static void
limits_are_named(void)
{
	rig_open(&rig, 8 << 20);
	CU_ASSERT_STRING_EQUAL(ask_sized(COMMAND_SET, 65536, 1 << 20), "+OK\r\n");
	CU_ASSERT_EQUAL(strncmp(ask_sized(COMMAND_GET, 65536, 0), "$1048576\r\nxxx", 13), 0);
	CU_ASSERT_STRING_EQUAL(
	    ask_sized(COMMAND_SET, 65537, 1), "-ERR key exceeds 65536 bytes\r\n");
	commands_version_set(rig.op, COMMANDS_V3);
	CU_ASSERT_STRING_EQUAL(
	    ask_sized(COMMAND_SET, 1, (1 << 20) + 1), "-ERR value exceeds 1048576 bytes\r\n");
	commands_version_set(rig.op, COMMANDS_V3);
	CU_ASSERT_STRING_EQUAL(
	    ask_sized(COMMAND_APPEND, 65536, 1), "-ERR value exceeds 1048576 bytes\r\n");
	ASK("SETRANGE a 67108864 x", "-ERR value exceeds 67108864 bytes\r\n");
	commands_version_set(rig.op, COMMANDS_V3);
	ASK("SETRANGE a 1048576 x", "-ERR value exceeds 1048576 bytes\r\n");
	ASK("SETRANGE a 1048575 x", ":1048576\r\n");
	CU_ASSERT_STRING_EQUAL(ask_sized(COMMAND_SET, 0, 3), "+OK\r\n");
	ASK("GET ", "$3\r\nxxx\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
errors_are_one_line(void)
{
	static const char *const texts[] = {"a", "1", "\r\n+x"};
	struct command_argument words[3];
	rig_open(&rig, 1 << 20);
	for (uint32_t i = 0; i < 3; i++)
		words[i] = (struct command_argument){
		    (const uint8_t *)texts[i], (uint32_t)strlen(texts[i])};
	rig_add(&rig, COMMAND_EXPIRE, words, 3);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data, "-ERR Unsupported option   +x\r\n");
	rig_close(&rig);
}

/* ---- time -------------------------------------------------------------- */

static void
keys_expire_by_the_agreed_time(void)
{
	struct kv_op get = {.kind = KV_GET, .key = (const uint8_t *)"a", .key_size = 1};
	uint8_t op[64];
	rig_open(&rig, 1 << 20);
	rig_time(&rig, 1000000);
	ASK("SET a 1 PX 100", "+OK\r\n");
	ASK("SET b 1 EX 1", "+OK\r\n");
	rig_time(&rig, 1000100);
	ASK("GET a", "$1\r\n1\r\n");
	rig_time(&rig, 1000101);
	ASK("GET a", "_\r\n");
	ASK("KEYS *", "*1\r\n$1\r\nb\r\n");
	ASK("SCAN 0", "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nb\r\n");
	ASK("RANDOMKEY", "$1\r\nb\r\n");
	(void)app_kv.execute(
	    rig.self, op, kv_op_encode(&get, op, sizeof(op)), rig.reply, rig.reply_capacity);
	CU_ASSERT_EQUAL(rig.reply[0], KV_NOT_FOUND);
	/* An operation's put forgets the time, as SET does. */
	struct kv_op put = {.kind = KV_PUT, .key = (const uint8_t *)"b", .key_size = 1};
	(void)app_kv.execute(
	    rig.self, op, kv_op_encode(&put, op, sizeof(op)), rig.reply, rig.reply_capacity);
	ASK("TTL b", ":-1\r\n");
	rig_time(&rig, 9000000);
	ASK("EXISTS a b", ":1\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* Nobody asks for them, but memory comes back: a few with each operation that writes. */
static void
expired_keys_give_their_memory_back(void)
{
	char text[64];
	rig_open(&rig, 4 << 20);
	rig_time(&rig, 1000);
	for (uint32_t i = 0; i < 5000; i++) {
		(void)snprintf(text, sizeof(text), "SET key:%u value PX %u", i, 1 + i % 7);
		ASK(text, "+OK\r\n");
	}
	uint64_t used = rig_store(&rig)->heap.header->units_used;
	ASK("DBSIZE", ":5000\r\n");
	rig_time(&rig, 2000);
	ASK("EXISTS key:1 key:2", ":0\r\n");
	CU_ASSERT_EQUAL(rig_store(&rig)->heap.header->units_used, used); /* a read */
	for (uint32_t i = 0; i < 320; i++)
		ASK("SET a 1", "+OK\r\n");
	ASK("DBSIZE", ":1\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- WATCH ------------------------------------------------------------- */

/* Marks the key, runs the command, and says whether EXEC would go on. */
static bool
stays_marked(const char *key, const char *command)
{
	char mark[16];
	struct command_argument words[2] = {{(const uint8_t *)key, (uint32_t)strlen(key)}};
	rig_add(&rig, COMMAND_MARK, words, 1);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	char *end;
	uint32_t size = (uint32_t)strtoul((const char *)rig.answer.data + 1, &end, 10);
	check(size == 8 || size == sizeof(mark));
	memcpy(mark, end + 2, size);
	(void)rig_ask(&rig, command);
	words[1] = (struct command_argument){(const uint8_t *)mark, size};
	rig_add(&rig, COMMAND_UNLESS, words, 2);
	rig_add_text(&rig, "INCR executed");
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
	bool stays = rig.answer.count == 2;
	CU_ASSERT_EQUAL(
	    strncmp((const char *)rig.answer.data, stays ? "+OK\r\n:" : "_\r\n", stays ? 6 : 4), 0);
	return stays;
}

static void
watched_keys_show_each_change(void)
{
	static const char *const changes[] = {"SET a 1", "SET a 1 EX 100", "APPEND a x", "DEL a",
	    "SETRANGE a 0 1", "INCRBY a 0", "EXPIRE a 100", "PERSIST a", "RENAME b a", "RENAME a b",
	    "MSET a 1 c 1", "GETSET a 1", "GETDEL a", "COPY b a REPLACE", "FLUSHALL",
	    "GETEX a EX 9", "EXPIRE a -1", "INCRBYFLOAT a 0", "SET a 1 KEEPTTL"};
	static const char *const collection_changes[][2] = {{"HSET a f 1", "HSET a f 1"},
	    {"HSET a f 1 g 2", "HDEL a f"}, {"HSET a f 1", "SET a 1"}, {"HSET a f 1", "DEL a"},
	    {"HSET a f 1", "HINCRBY a f 0"}, {"ZADD a 1 a", "ZADD a 2 a"},
	    {"ZADD a 1 a 2 b", "ZPOPMIN a"}, {"ZADD a 1 a 2 b", "ZREM a b"},
	    {"ZADD a 1 a 2 b", "ZREMRANGEBYRANK a 0 0"}, {"SADD a 1 2", "SREM a 1"},
	    {"SADD a 1 2", "SPOP a"}, {"SADD a 1", "SUNIONSTORE a a"}, {"RPUSH a 1 2 3", "LPOP a"},
	    {"RPUSH a 1", "RPUSH a 2"}, {"RPUSH a 1 2", "LSET a 0 3"},
	    {"RPUSH a 1 2", "LTRIM a 0 0"}, {"RPUSH a 1 2", "LREM a 0 1"},
	    {"RPUSH a 1 2", "LINSERT a BEFORE 1 0"}};
	rig_open(&rig, 1 << 20);
	rig_time(&rig, 5000);
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		ASK("MSET a 1 b 1", "+OK\r\n");
		ASK("EXPIRE a 1000", ":1\r\n");
		CU_ASSERT(stays_marked("a", "GET a"));
		CU_ASSERT(stays_marked("a", "SET other 1"));
		CU_ASSERT(stays_marked("a", "SET a 2 NX"));
		bool stays = stays_marked("a", changes[i]);
		if (stays)
			printf("not seen: %s\n", changes[i]);
		CU_ASSERT_FALSE(stays);
	}
	for (size_t i = 0; i < sizeof(collection_changes) / sizeof(collection_changes[0]); i++) {
		(void)rig_ask(&rig, "DEL a");
		(void)rig_ask(&rig, collection_changes[i][0]);
		CU_ASSERT(stays_marked("a", "HGETALL a"));
		CU_ASSERT(stays_marked("a", "HDEL a nothing"));
		CU_ASSERT_FALSE(stays_marked("a", collection_changes[i][1]));
	}
	(void)rig_ask(&rig, "DEL a");
	ASK("SET a 1", "+OK\r\n");
	ASK("DEL a", ":1\r\n");
	CU_ASSERT(stays_marked("a", "DEL a"));
	CU_ASSERT_FALSE(stays_marked("a", "SET a 1"));
	ASK("DEL a", ":1\r\n");
	/* Made and gone again in between: it has been changed all the same. */
	rig_add(&rig, COMMAND_MARK, &(struct command_argument){(const uint8_t *)"a", 1}, 1);
	rig.op[2] = COMMANDS_V0;
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	uint64_t mark;
	memcpy(&mark, rig.answer.data + 4, sizeof(mark));
	ASK("SET a 1", "+OK\r\n");
	ASK("DEL a", ":1\r\n");
	struct kv_place place = kv_store_find(rig_store(&rig), (const uint8_t *)"a", 1);
	CU_ASSERT_FALSE(kv_store_is_marked(rig_store(&rig), &place, mark));
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- SCAN -------------------------------------------------------------- */

/* Whatever is there from beginning to end is returned, while others come and go. */
static void
scans_miss_nothing_that_stays(void)
{
	enum { STAYING = 3000, PASSING = 3000 };
	static uint8_t seen[STAYING];
	uint64_t seed = 11;
	char text[64];
	char cursor[32] = "0";
	rig_open(&rig, 1 << 20);
	memset(seen, 0, sizeof(seen));
	for (uint32_t i = 0; i < STAYING; i++) {
		(void)snprintf(text, sizeof(text), "SET stay:%u 1", i);
		ASK(text, "+OK\r\n");
	}
	do {
		(void)snprintf(
		    text, sizeof(text), "SCAN %s COUNT %u", cursor, 1 + toy_below(&seed, 90));
		char *answer = strdup(rig_ask(&rig, text));
		CU_ASSERT_EQUAL(sscanf(answer, "*2\r\n$%*u\r\n%31s\r\n", cursor), 1);
		for (char *at = answer; (at = strstr(at, "stay:")) != NULL; at++) {
			unsigned long which = strtoul(at + 5, NULL, 10);
			CU_ASSERT_FATAL(which < STAYING);
			seen[which] = 1;
		}
		free(answer);
		for (uint32_t i = 0; i < 50; i++) {
			bool grows = toy_below(&seed, 2) == 0;
			(void)snprintf(text, sizeof(text), grows ? "SET pass:%u 1" : "DEL pass:%u",
			    toy_below(&seed, PASSING));
			(void)rig_ask(&rig, text);
			/* Records that grow move. */
			(void)snprintf(text, sizeof(text), "SETRANGE stay:%u %u x",
			    toy_below(&seed, STAYING), toy_below(&seed, 80));
			(void)rig_ask(&rig, text);
		}
	} while (strcmp(cursor, "0") != 0);
	uint32_t missed = 0;
	for (uint32_t i = 0; i < STAYING; i++)
		missed += seen[i] == 0 ? 1 : 0;
	CU_ASSERT_EQUAL(missed, 0);
	ASK("SCAN 99999999999999999999", "-ERR invalid cursor\r\n");
	ASK("SCAN 18446744073709551615", "*2\r\n$1\r\n0\r\n*0\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- memory ------------------------------------------------------------ */

/* The whole region, for comparison. */
static uint8_t *
region_copy(const struct store_rig *r)
{
	uint8_t *copy = malloc(r->state.size);
	memcpy(copy, r->state.base, r->state.size);
	return copy;
}

static void
rest_fill(void)
{
	char text[200];
	uint32_t value = 100;
	for (uint32_t i = 0; value > 0; i++) {
		(void)snprintf(text, sizeof(text), "SET fill:%u %0*u", i, (int)value, 1);
		if (strncmp(rig_ask(&rig, text), "-OOM", 4) == 0)
			value /= 2;
	}
}

/* With it a record does no longer fit the block that it has. */
static const char rename_large[] = "RENAME large a-name-of-more-than-fifty-bytes-"
				   "for-what-has-two-hundred-already";

/* All keys of MSET, or none; a rename, a copy, an expiry that find no room change nothing. */
static void
full_store_changes_nothing_half(void)
{
	static const char *const commands_refused[] = {
	    "MSET a 2 new:1 1 new:2 2 new:3 3 new:4 4 new:5 5 new:6 6 b 7 new:7 7 new:8 8",
	    "MSETNX new:1 1 new:2 2 new:3 3 new:4 4 new:5 5 new:6 6 new:7 7 new:8 8 new:9 9",
	    "SETRANGE a 5000 x",
	    "COPY large new",
	    rename_large,
	    "SET a 1 EX 100",
	    "EXPIRE a 100",
	};
	rig_open(&rig, 1 << 16);
	ASK("MSET a 1 b 1", "+OK\r\n");
	ASK("SETRANGE large 200 x", ":201\r\n");
	rest_fill();
	uint32_t refused = 0;
	for (size_t i = 0; i < sizeof(commands_refused) / sizeof(commands_refused[0]); i++) {
		state_mark(&rig.state, i + 1);
		ASK("MGET a b new:1 new", "*4\r\n$1\r\n1\r\n$1\r\n1\r\n_\r\n_\r\n");
		uint64_t keys = rig_store(&rig)->header->keys.count;
		bool full = strncmp(rig_ask(&rig, commands_refused[i]), "-OOM", 4) == 0;
		refused += full ? 1 : 0;
		kv_store_check(rig_store(&rig));
		if (!full) {
			printf("took: %s\n", commands_refused[i]);
			CU_ASSERT(state_rollback(&rig.state, i + 1));
			continue;
		}
		CU_ASSERT_EQUAL(rig_store(&rig)->header->keys.count, keys);
		ASK("STRLEN large", ":201\r\n");
		ASK("TTL a", ":-1\r\n");
	}
	CU_ASSERT_EQUAL(refused, sizeof(commands_refused) / sizeof(commands_refused[0]));
	ASK("FLUSHDB", "+OK\r\n");
	ASK("MSET a 1 b 1 c 1", "+OK\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- properties -------------------------------------------------------- */

static void
random_command(char *text, size_t size, uint64_t *seed)
{
	static const char *const forms[] = {"SET %s %s", "SET %s %s EX 3", "APPEND %s %s",
	    "GETSET %s %s", "SETRANGE %s 300 %s", "RENAME %s %s", "COPY %s %s",
	    "COPY %s %s REPLACE", "DEL %s %s", "MSET %s 1 %s 2", "MSETNX %s 1 %s 2", "EXPIRE %s 5",
	    "PERSIST %s", "GETDEL %s", "INCR %s", "SET %s %s PX 7", "GETEX %s PX 3", "RANDOMKEY",
	    "HSET %s f %s", "HSET %s a 1 b 2 c %s", "HDEL %s a f", "HSETNX %s g %s",
	    "HRANDFIELD %s 2", "ZADD %s 1 a 2 b 3 %s", "ZADD %s 5 a 5 c 5 %s", "ZPOPMAX %s",
	    "ZRANGESTORE %s %s 0 1", "ZREM %s b", "SADD %s 1 2 %s", "SPOP %s", "SPOP %s 2",
	    "SMOVE %s %s 1", "SREM %s 1", "SUNIONSTORE %s %s k1 k2 k3", "RPUSH %s 1 2 3 %s",
	    "LPUSH %s %s", "LPOP %s", "RPOP %s 2", "LTRIM %s 1 3", "LMOVE %s %s LEFT LEFT",
	    "LINSERT %s BEFORE 2 %s", "LREM %s 0 2", "SETRANGE %s 9000 x"};
	char words[2][16];
	for (uint32_t i = 0; i < 2; i++)
		(void)snprintf(words[i], sizeof(words[i]), "%s%u",
		    toy_below(seed, 3) == 0 ? "another:" : "k", toy_below(seed, 150));
	uint32_t form = toy_below(seed, sizeof(forms) / sizeof(forms[0]));
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
	(void)snprintf(text, size, forms[form], words[0], words[1]);
#pragma GCC diagnostic pop
	if (toy_below(seed, 3000) == 0)
		(void)snprintf(text, size, "FLUSHALL");
}

/*
 * Rolled back in the midst and run again, a history ends as one that never was; time goes
 * on, memory runs out, and every block belongs to something all along.
 */
static void
rollback_leaves_no_trace(void)
{
	static struct store_rig other;
	uint64_t seed = 77;
	uint64_t marked_seed = 0;
	uint64_t marked = 0;
	uint8_t roots[2][DIGEST_SIZE];
	char text[128];
	rig_open(&rig, 1 << 17);
	rig_open(&other, 1 << 17);
	for (uint64_t i = 1; i <= 40000; i++) {
		rig_time(&rig, i);
		random_command(text, sizeof(text), &seed);
		(void)rig_ask(&rig, text);
		if (i % 500 == 0)
			kv_store_check(rig_store(&rig));
		if (marked != 0 && i == marked + 300) {
			CU_ASSERT_FATAL(state_rollback(&rig.state, marked));
			seed = marked_seed;
			i = marked;
			marked = 0;
		} else if (i % 1000 == 0 && marked == 0 && marked_seed != seed) {
			state_release(&rig.state, i);
			state_mark(&rig.state, i);
			marked = i;
			marked_seed = seed;
		}
	}
	seed = 77;
	for (uint64_t i = 1; i <= 40000; i++) {
		rig_time(&other, i);
		random_command(text, sizeof(text), &seed);
		(void)rig_ask(&other, text);
	}
	CU_ASSERT(rig.state.statistics.rollbacks >= 39);
	state_checkpoint(&rig.state, UINT64_MAX, roots[0]);
	state_checkpoint(&other.state, UINT64_MAX, roots[1]);
	CU_ASSERT_EQUAL(memcmp(roots[0], roots[1], DIGEST_SIZE), 0);
	rig_close(&rig);
	rig_close(&other);
}

static void
reads_leave_no_trace(void)
{
	static const char *const reads[] = {"GET k1", "MGET k1 k2 k3", "KEYS *", "SCAN 0 COUNT 50",
	    "TTL k1", "EXISTS k1 k2", "STRLEN k1", "GETRANGE k1 0 5", "TYPE k1", "DBSIZE", "TIME",
	    "TOUCH k1", "EXPIRETIME k2", "HGETALL k1", "LRANGE k2 0 -1", "SUNION k1 k2",
	    "ZRANGE k3 0 -1"};
	uint64_t seed = 3;
	char text[128];
	rig_open(&rig, 1 << 17);
	for (uint64_t i = 1; i <= 500; i++) {
		rig_time(&rig, i);
		random_command(text, sizeof(text), &seed);
		(void)rig_ask(&rig, text);
	}
	rig_time(&rig, 100000); /* much has expired */
	uint8_t *before = region_copy(&rig);
	for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
		rig_add_text(&rig, reads[i]);
		CU_ASSERT(app_kv.is_read_only(rig.op, rig.op_size));
		CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	}
	CU_ASSERT_EQUAL(memcmp(before, rig.state.base, rig.state.size), 0);
	free(before);
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"lists are executed in order", lists_are_executed_in_order},
    {"what is no list changes nothing", what_is_no_list_changes_nothing},
    {"only what reads is read-only", only_what_reads_is_read_only},
    {"answers end where room ends", answers_end_where_room_ends},
    {"nothing is lost with an answer", nothing_is_lost_with_an_answer},
    {"whole lists of version 0 are executed to their end", whole_lists_are_executed_to_their_end},
    {"limits are named", limits_are_named},
    {"errors are one line", errors_are_one_line},
    {"keys expire by the agreed time", keys_expire_by_the_agreed_time},
    {"expired keys give their memory back", expired_keys_give_their_memory_back},
    {"watched keys show each change", watched_keys_show_each_change},
    {"scans miss nothing that stays", scans_miss_nothing_that_stays},
    {"a full store changes nothing half", full_store_changes_nothing_half},
    {"rollback leaves no trace", rollback_leaves_no_trace},
    {"reads leave no trace", reads_leave_no_trace},
};

UNIT_MAIN("store", stories)
