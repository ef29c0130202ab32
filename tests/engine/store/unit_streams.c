/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Streams: seeded commands beside a redis-server, in RESP3 and RESP2, and what only this store
 * promises. OSKR_SEED chooses other commands.
 */
#include <sys/time.h>

#include "engine/store/resp/resp.h"
#include "tests/engine/store/redis_rig.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { COMMANDS = 30000, TEXT_SIZE = 256 };

/* Keys, groups, consumers, ids, new ids, bounds, numbers, and any word. */
static const char *const shapes[] = {"XADD k a f v", "XADD k a f v", "XADD k a f v f2 v2",
    "XADD k a f v", "XADD k a f v", "XADD k a f v", "XADD k a f", "XADD k NOMKSTREAM a f v",
    "XADD k MAXLEN n a f v", "XADD k MINID = i a f v", "XADD k w w a f v", "XADD k w w w a f v",
    "XLEN k", "XRANGE k b b", "XRANGE k - + COUNT n", "XRANGE k b b w w", "XREVRANGE k b b",
    "XREVRANGE k + b COUNT n", "XDEL k i i", "XTRIM k MAXLEN n", "XTRIM k MINID i", "XTRIM k w w",
    "XTRIM k w w w w", "XSETID k i", "XSETID k i ENTRIESADDED n MAXDELETEDID i", "XSETID k i w w",
    "XREAD STREAMS k i", "XREAD COUNT n STREAMS k k b $", "XREAD w w STREAMS k w",
    "XREAD STREAMS k k i", "XREADGROUP GROUP g c STREAMS k >",
    "XREADGROUP GROUP g c COUNT n STREAMS k >", "XREADGROUP GROUP g c COUNT 1 STREAMS k k > >",
    "XREADGROUP GROUP g c NOACK COUNT 1 STREAMS k >", "XREADGROUP GROUP g c STREAMS k 0",
    "XREADGROUP GROUP g c COUNT n STREAMS k i", "XREADGROUP w g c w STREAMS k w",
    "XGROUP CREATE k g 0", "XGROUP CREATE k g $ MKSTREAM", "XGROUP CREATE k g i ENTRIESREAD n",
    "XGROUP SETID k g b", "XGROUP SETID k g i ENTRIESREAD n", "XGROUP SETID k g i w",
    "XGROUP CREATECONSUMER k g c", "XGROUP DELCONSUMER k g c", "XGROUP w k", "XGROUP CREATE k g",
    "XACK k g i i", "XPENDING k g", "XPENDING k g b b n", "XPENDING k g - + n c",
    "XPENDING k g IDLE 9000000 - + 9", "XPENDING k g w w w w", "XPENDING k g w",
    "XCLAIM k g c 0 i i", "XCLAIM k g c 0 i i FORCE", "XCLAIM k g c 9000000 i i JUSTID",
    "XCLAIM k g c 0 i IDLE 99000000 RETRYCOUNT n FORCE", "XCLAIM k g c 0 i LASTID i",
    "XCLAIM k g c 0 i w w", "XAUTOCLAIM k g c 0 b", "XAUTOCLAIM k g c 0 b COUNT n",
    "XAUTOCLAIM k g c 9000000 0 COUNT 1 JUSTID", "XAUTOCLAIM k g c 0 0 w", "XINFO STREAM k",
    "XINFO STREAM k FULL", "XINFO STREAM k FULL COUNT n", "XINFO STREAM k w", "XINFO GROUPS k",
    "XINFO GROUPS k", "XINFO CONSUMERS k g", "XINFO w k", "TYPE k"};
static const char *const rare_shapes[] = {
    "DEL k", "DEL k", "SET k v", "RENAME k k", "COPY k k REPLACE", "XGROUP DESTROY k g"};

static uint64_t seed;
static uint32_t clock_ms; /* of ids */
static struct store_rig store;
static uint8_t rules; /* enum commands_version */

#define PICK(list) (list)[toy_below(&seed, sizeof(list) / sizeof((list)[0]))]

static int
word_make(char letter, char *at, size_t size)
{
	static const char *const any[] = {"MAXLEN", "MINID", "LIMIT", "=", "COUNT", "0", "3", "-1",
	    "junk", "GROUP", "NOACK", "$", ">", "-", "+", "FORCE", "JUSTID", "RETRYCOUNT", "FULL",
	    "1-", "1-1-1", "ENTRIESADDED", "MKSTREAM", "(0", "LASTID"};
	static const char *const bounds[] = {"-", "+", "-", "+", "(-", "(0-0", "0",
	    "(18446744073709551615-18446744073709551615", "18446744073709551616"};
	uint32_t past_ms = clock_ms - toy_below(&seed, 12);
	uint32_t few = toy_below(&seed, 3);
	switch (letter) {
	case 'k':
	case 'g':
	case 'c':
		return snprintf(at, size, "%c%u", letter, letter == 'c' ? few : few / 2);
	case 'a':
		clock_ms += few / 2;
		return snprintf(at, size, toy_below(&seed, 4) != 0 ? "%u-*" : "%u-1", clock_ms);
	case 'b':
		if (few == 0)
			return snprintf(at, size, "%s", PICK(bounds));
		return snprintf(at, size, "%s%u", few == 1 ? "(" : "", past_ms);
	case 'i':
		return snprintf(at, size, "%u-%u", past_ms, few / 2);
	case 'n':
		return snprintf(at, size, "%d", (int)toy_below(&seed, few == 0 ? 4 : 40) - 1);
	case 'w':
		return snprintf(at, size, "%s", PICK(any));
	default:
		return snprintf(at, size, "%c", letter);
	}
}

static void
command_make(const char *shape, char text[TEXT_SIZE])
{
	size_t size = 0;
	for (const char *at = shape; *at != '\0'; at++) {
		if (at > shape && at[-1] == ' ' && (at[1] == ' ' || at[1] == '\0'))
			size += (size_t)word_make(*at, text + size, TEXT_SIZE - size);
		else
			text[size++] = *at;
	}
	text[size] = '\0';
}

static bool
is_field(const struct resp_item *item, const char *name)
{
	return item->body_size >= strlen(name) && memcmp(item->body, name, strlen(name)) == 0;
}

/* Equal bytes, but for times, which may be seconds apart, and the figures of Redis's radix tree. */
static bool
answers_agree(const char *command, const struct resp_text *ours, const struct redis_rig *redis)
{
	const uint8_t *at[2] = {ours->bytes, redis->answer};
	const uint8_t *end[2] = {ours->bytes + ours->size, redis->answer + redis->size};
	struct resp_item item[2];
	struct resp_item before = {0};
	while (at[0] < end[0] && at[1] < end[1]) {
		for (uint32_t i = 0; i < 2; i++) {
			if (!resp_item_read(at[i], end[i], &item[i]))
				item[i] = (struct resp_item){.end = at[i] + strlen("$-1\r\n")};
		}
		size_t size = (size_t)(item[0].end - at[0]);
		/* Redis 7.0 miscounts these after a removal; lag_is_what_is_left() judges them. */
		bool mended = rules >= COMMANDS_V4 &&
			      (is_field(&before, "lag") || is_field(&before, "entries-read"));
		if (!mended &&
		    (size != (size_t)(item[1].end - at[1]) || memcmp(at[0], at[1], size) != 0)) {
			if (item[0].type != ':' || item[1].type != ':')
				return false;
			long long value = strtoll((const char *)item[0].line, NULL, 10);
			long long apart =
			    llabs(value - strtoll((const char *)item[1].line, NULL, 10));
			bool timed = value > INT32_MAX || is_field(&before, "idle") ||
				     (strncmp(command, "XPENDING", 8) == 0 && before.type == '$');
			if (!is_field(&before, "radix") && (!timed || apart > 30000))
				return false;
		}
		before = item[0];
		at[0] = item[0].end;
		at[1] = item[1].end;
	}
	return at[0] == end[0] && at[1] == end[1];
}

static bool
both_agree(struct redis_rig *redis, const char *command, uint8_t version)
{
	static uint8_t bytes[1 << 20];
	struct command_argument words[RIG_WORDS_MAX];
	char text[TEXT_SIZE];
	char *rest = NULL;
	uint32_t count = 0;
	struct timeval now;
	(void)snprintf(text, sizeof(text), "%s", command);
	const char *name = strtok_r(text, " ", &rest);
	for (char *word; (word = strtok_r(NULL, " ", &rest)) != NULL; count++)
		words[count] = (struct command_argument){(uint8_t *)word, (uint32_t)strlen(word)};
	check(gettimeofday(&now, NULL) == 0);
	rig_time(&store, (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_usec / 1000);
	commands_version_set(store.op, rules);
	const uint8_t *answer = (const uint8_t *)rig_ask(&store, command);
	struct resp_text ours = {.bytes = bytes, .capacity = sizeof(bytes) - 1, .version = version};
	resp_answer_shaped(&ours, answer, answer + store.answer.data_size,
	    command_shape(command_find(name, (uint32_t)strlen(name)), count));
	bytes[ours.size] = '\0';
	(void)redis_ask(redis, name, words, count);
	if (answers_agree(command, &ours, redis))
		return true;
	printf("%s\nours: %s\nredis: %s\n", command, bytes, redis->answer);
	return false;
}

static void
redis_compare(void)
{
	static struct redis_rig redis;
	const char *chosen = getenv("OSKR_SEED");
	bool agree = true;
	seed = chosen != NULL ? strtoull(chosen, NULL, 10) : 1;
	clock_ms = 100;
	rig_open(&store, 16 << 20);
	redis_open(&redis);
	for (uint32_t i = 0; i < COMMANDS && agree; i++) {
		char command[TEXT_SIZE];
		if (i == COMMANDS / 2)
			(void)redis_ask(&redis, "HELLO",
			    &(struct command_argument){(const uint8_t *)"2", 1}, 1);
		command_make(
		    toy_below(&seed, 100) == 0 ? PICK(rare_shapes) : PICK(shapes), command);
		agree = both_agree(&redis, command, i < COMMANDS / 2 ? 3 : 2);
	}
	CU_ASSERT(agree);
	kv_store_check(rig_store(&store));
	redis_close(&redis);
	rig_close(&store);
}

static void
streams_answer_as_redis_does(void)
{
	for (rules = COMMANDS_V3; rules <= (uint8_t)COMMANDS_VERSION; rules++)
		redis_compare();
}

/* It may be unknown only where XDEL is used, and the group is in the middle of the stream. */
static void
lag_is_what_is_left(void)
{
	static const char *const steps[] = {"XADD s * f v", "XADD s * f v", "XADD s * f v",
	    "XTRIM s MAXLEN n", "XREADGROUP GROUP all me COUNT 1 NOACK STREAMS s >",
	    "XREADGROUP GROUP all me COUNT 2 NOACK STREAMS s >", "XDEL s i"};
	char text[TEXT_SIZE];
	rig_open(&store, 1 << 20);
	(void)rig_ask(&store, "XGROUP CREATE s all 0 MKSTREAM");
	for (clock_ms = 100; clock_ms < COMMANDS; clock_ms++) {
		bool deletes = clock_ms > COMMANDS / 2;
		rig_time(&store, clock_ms);
		command_make(steps[toy_below(&seed, 6u + deletes)], text);
		(void)rig_ask(&store, text);
		const char *info = rig_ask(&store, "XINFO GROUPS s");
		const char *id = strchr(strchr(strstr(info, "delivered-id"), '$'), '\n') + 1;
		const char *said = strstr(info, "lag\r\n") + 5;
		bool known = said[0] == ':';
		long lag = strtol(said + 1, NULL, 10);
		(void)snprintf(text, sizeof(text), "XRANGE s (%.*s +", (int)strcspn(id, "\r"), id);
		long left = strtol(rig_ask(&store, text) + 1, NULL, 10);
		CU_ASSERT_FATAL(known ? lag == left : deletes && left > 0);
	}
	rig_close(&store);
}

static void
ids_follow_the_agreed_time_and_never_go_back(void)
{
	rig_open(&store, 1 << 20);
	rig_time(&store, 5000);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XADD s * a b"), "$6\r\n5000-0\r\n");
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XADD s * a b"), "$6\r\n5000-1\r\n");
	rig_time(&store, 4000);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XADD s MAXLEN ~ 1 * a b"), "$6\r\n5000-2\r\n");
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XLEN s"), ":1\r\n");
	(void)rig_ask(&store, "XADD s 18446744073709551615-18446744073709551615 a b");
	CU_ASSERT_PTR_NOT_NULL(strstr(rig_ask(&store, "XADD s * a b"), "exhausted"));
	rig_close(&store);
}

static long
number_in(const char *command)
{
	return strtol(strchr(rig_ask(&store, command), ':') + 1, NULL, 10);
}

static void
a_full_store_delivers_all_or_nothing(void)
{
	rig_open(&store, 256 << 10);
	(void)rig_ask(&store, "XGROUP CREATE s g $ MKSTREAM");
	long added = 0;
	while (rig_ask(&store, "XADD s * a b")[0] == '$')
		added++;
	CU_ASSERT_EQUAL(number_in("XLEN s"), added);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XTRIM s MAXLEN ~ 0 LIMIT 200"), ":200\r\n");
	CU_ASSERT_NSTRING_EQUAL(rig_ask(&store, "XREADGROUP GROUP g c STREAMS s >"), "-OOM", 4);
	CU_ASSERT_EQUAL(number_in("XPENDING s g"), 0);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XINFO CONSUMERS s g"), "*0\r\n");
	CU_ASSERT_PTR_NOT_NULL(
	    strstr(rig_ask(&store, "XREADGROUP GROUP g c COUNT 1 STREAMS s >"), "\n0-201\r"));
	kv_store_check(rig_store(&store));
	rig_close(&store);
}

static void
a_backlog_is_read_in_parts(void)
{
	enum { ENTRIES = 120000 };
	rig_open(&store, 64 << 20);
	(void)rig_ask(&store, "XGROUP CREATE s g $ MKSTREAM");
	for (uint32_t i = 0; i < ENTRIES; i++)
		(void)rig_ask(&store, "XADD s * a b");
	/* An answer without room delivers nothing. */
	store.reply_capacity = 4096;
	CU_ASSERT_EQUAL(rig_ask(&store, "XREADGROUP GROUP g c STREAMS s >")[0], '-');
	store.reply_capacity = APP_REPLY_SIZE_MAX;
	CU_ASSERT_EQUAL(number_in("XPENDING s g"), 0);
	long read = 0;
	for (const char *a; (a = rig_ask(&store, "XREADGROUP GROUP g c STREAMS s >"))[0] == '%';)
		read += strtol(strchr(a, '*') + 1, NULL, 10);
	CU_ASSERT_EQUAL(read, ENTRIES);
	CU_ASSERT_EQUAL(number_in("XPENDING s g"), ENTRIES);
	CU_ASSERT_EQUAL(number_in("XGROUP DESTROY s g"), 1);
	CU_ASSERT_PTR_NOT_NULL(strstr(rig_ask(&store, "XREVRANGE s + - COUNT 70"), "0-119931\r"));
	CU_ASSERT_EQUAL(number_in("XTRIM s MINID 0-110001"), 110000);
	kv_store_check(rig_store(&store));
	rig_close(&store);
}

static void
pending_entries_meet_their_limits(void)
{
	rig_open(&store, 96 << 20);
	(void)rig_ask(&store, "XGROUP CREATE s g $ MKSTREAM");
	for (uint32_t i = 0; i < 250001; i++)
		(void)rig_ask(&store, "XADD s * a b");
	for (uint32_t i = 0; i < 25; i++) {
		(void)rig_ask(&store, i < 10   ? "XREADGROUP GROUP g a COUNT 10000 STREAMS s >"
				      : i < 20 ? "XREADGROUP GROUP g b COUNT 10000 STREAMS s >"
					       : "XREADGROUP GROUP g c COUNT 10000 STREAMS s >");
	}
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XPENDING s g IDLE 1 - + 1"), "*0\r\n");
	(void)rig_ask(&store, "XREADGROUP GROUP g b STREAMS s >");
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XPENDING s g IDLE 1 - + 1"),
	    "-ERR more than 250000 pending entries to visit\r\n");
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XGROUP DELCONSUMER s g b"),
	    "-ERR more than 100000 pending entries to remove\r\n");
	CU_ASSERT_EQUAL(number_in("XGROUP DELCONSUMER s g a"), 100000);
	rig_close(&store);
}

static void
limits_are_named(void)
{
	static const uint8_t bytes[KV_VALUE_SIZE_MAX];
	struct command_argument words[] = {{(const uint8_t *)"s", 1}, {(const uint8_t *)"*", 1},
	    {bytes, 1}, {bytes, sizeof(bytes) + 1 - strlen("*2\r\n$1\r\nf\r\n$1048553\r\n\r\n")}};
	char text[1024];
	rig_open(&store, 4 << 20);
	commands_version_set(store.op, COMMANDS_V3);
	rig_add(&store, COMMAND_XADD, words, 4);
	CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL(store.answer.data, "-ERR entry exceeds 1048576 bytes\r\n");
	(void)snprintf(text, sizeof(text), "XGROUP CREATE s %0513d $ MKSTREAM", 0);
	CU_ASSERT_PTR_NOT_NULL(strstr(rig_ask(&store, text), "exceeds 512 bytes"));
	CU_ASSERT_EQUAL(number_in("EXISTS s"), 0);
	words[3].size--;
	rig_add(&store, COMMAND_XADD, words, 4);
	CU_ASSERT_EQUAL(rig_run(&store, 0), KV_OK);
	(void)snprintf(text, sizeof(text), "XGROUP CREATE s %0512d $", 0);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, text), "+OK\r\n");
	CU_ASSERT_EQUAL(number_in("XLEN s"), 1);
	CU_ASSERT_STRING_EQUAL(rig_ask(&store, "XPENDING a\r\nb g"),
	    "-NOGROUP No such key 'a  b' or consumer group 'g'\r\n");
	rig_close(&store);
}

static const struct unit_story stories[] = {
    {"ids follow the agreed time, and never go back", ids_follow_the_agreed_time_and_never_go_back},
    {"a full store delivers all or nothing", a_full_store_delivers_all_or_nothing},
    {"a backlog is read in parts", a_backlog_is_read_in_parts},
    {"pending entries meet their limits", pending_entries_meet_their_limits},
    {"lag is what is left", lag_is_what_is_left},
    {"limits are named", limits_are_named},
    {"streams answer as Redis does", streams_answer_as_redis_does},
};

int
main(void)
{
	size_t count = sizeof(stories) / sizeof(stories[0]);
	return unit_run("store_streams", stories, redis_is_installed() ? count : count - 1);
}
