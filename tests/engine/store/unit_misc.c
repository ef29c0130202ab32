/* SPDX-License-Identifier: Apache-2.0 */
/* Bits, HyperLogLog, SORT, LCS and MEMORY at sizes that the random commands do not reach. */
#include "tests/engine/store/redis_rig.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig store;

#define ANSWERS(command, part) CU_ASSERT_PTR_NOT_NULL(strstr(rig_ask(&store, command), part))

static struct command_argument
word_of(const char *text)
{
	return (struct command_argument){(const uint8_t *)text, (uint32_t)strlen(text)};
}

/* The body of a bulk string. */
static struct command_argument
bulk_of(const char *answer)
{
	return (struct command_argument){
	    (const uint8_t *)strchr(answer, '\n') + 1, (uint32_t)strtoul(answer + 1, NULL, 10)};
}

/* Each one counts what the other has written, sparse and dense. */
static void
hyperloglogs_move_between_store_and_redis(void)
{
	static struct redis_rig redis;
	struct command_argument words[RIG_WORDS_MAX] = {word_of("own")};
	char elements[RIG_WORDS_MAX][16];
	char count[32];
	rig_open(&store, 1 << 20);
	redis_open(&redis);
	for (uint32_t round = 0; round < 400; round++) {
		for (uint32_t i = 1; i < RIG_WORDS_MAX; i++) {
			(void)snprintf(elements[i], sizeof(elements[i]), "%u:%u", round * round, i);
			words[i] = word_of(elements[i]);
		}
		rig_add(&store, COMMAND_PFADD, words, RIG_WORDS_MAX);
		CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
		(void)redis_ask(&redis, "PFADD", words, RIG_WORDS_MAX);
		(void)snprintf(count, sizeof(count), "%s", redis_ask(&redis, "PFCOUNT", words, 1));
		struct command_argument copy[] = {
		    word_of("copy"), bulk_of(redis_ask(&redis, "GET", words, 1))};
		rig_add(&store, COMMAND_SET, copy, 2);
		CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
		CU_ASSERT_STRING_EQUAL(rig_ask(&store, "PFCOUNT copy"), count);
		CU_ASSERT_STRING_EQUAL(rig_ask(&store, "PFCOUNT own"), count);
		copy[1] = bulk_of(rig_ask(&store, "GET own"));
		(void)redis_ask(&redis, "SET", copy, 2);
		CU_ASSERT_STRING_EQUAL(redis_ask(&redis, "PFCOUNT", copy, 1), count);
	}
	ANSWERS("STRLEN own", ":12304\r");
	ANSWERS("PFADD cut a", ":1");
	ANSWERS("APPEND cut hello", ":");
	ANSWERS("PFCOUNT cut", "-INVALIDOBJ");
	redis_close(&redis);
	rig_close(&store);
}

static void
bits_fill_the_largest_value(void)
{
	rig_open(&store, 8 << 20);
	ANSWERS("SETBIT b 8388607 1", ":0");
	ANSWERS("SETBIT b 536870912 1", "exceeds");
	ANSWERS("BITPOS b 1", ":8388607\r");
	ANSWERS("BITOP NOT n b", ":1048576\r");
	ANSWERS("BITCOUNT n", ":8388607\r");
	ANSWERS("MEMORY USAGE n", ":105");
	struct command_argument words[2 + 65] = {word_of("OR")};
	for (uint32_t i = 1; i < 2 + 65; i++)
		words[i] = word_of("b");
	rig_add(&store, COMMAND_BITOP, words, 2 + 64);
	CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL(store.answer.data, ":1048576\r\n");
	rig_add(&store, COMMAND_BITOP, words, 2 + 65);
	CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL(
	    store.answer.data, "-ERR sources of BITOP exceed 67108864 bytes\r\n");
	ANSWERS("SETRANGE v 65534 a", ":65535");
	ANSWERS("LCS v none LEN", ":0");
	ANSWERS("APPEND v a", ":65536");
	ANSWERS("LCS v none LEN", "exceeds 65535 bytes");
	ANSWERS("SETRANGE x 2047 a", ":2048");
	ANSWERS("SETRANGE y 4095 a", ":4096");
	ANSWERS("LCS x y LEN", ":2048");
	ANSWERS("APPEND y a", ":4097");
	ANSWERS("LCS x y LEN", "8388608");
	rig_close(&store);
}

static void
the_longest_list_is_sorted(void)
{
	char text[32];
	rig_open(&store, 32 << 20);
	for (uint32_t i = 0; i < 65536; i++) {
		(void)snprintf(text, sizeof(text), "RPUSH l %u", i * 40503 % 65536);
		(void)rig_ask(&store, text);
	}
	ANSWERS("SORT l DESC STORE m", ":65536");
	ANSWERS("LINDEX m 5", "\n65530\r");
	ANSWERS("SORT l ALPHA LIMIT 2 1", "\n10\r");
	ANSWERS("SORT l BY nosort GET a GET a GET a GET a GET a GET a GET a GET a STORE n",
	    "SORT exceeds 3000000 units of work");
	ANSWERS("EXISTS n", ":0");
	ANSWERS("LPOP m", "65535");
	ANSWERS("RPUSH l 1", ":65537");
	ANSWERS("SORT l", "more than 65536");
	ANSWERS("OBJECT ENCODING l", "quicklist");
	kv_store_check(rig_store(&store));
	rig_close(&store);
}

static const struct unit_story stories[] = {
    {"bits fill the largest value", bits_fill_the_largest_value},
    {"the longest list is sorted", the_longest_list_is_sorted},
    {"HyperLogLogs move between the store and Redis", hyperloglogs_move_between_store_and_redis},
};

int
main(void)
{
	size_t count = sizeof(stories) / sizeof(stories[0]);
	return unit_run("store_misc", stories, redis_is_installed() ? count : count - 1);
}
