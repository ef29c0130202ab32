/* SPDX-License-Identifier: Apache-2.0 */
/* Answers that exceed a reply, and removals of very many elements. */
#include "engine/base/random.h"
#include "engine/store/store_parts.h"
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;
static struct commands_part part;
static uint8_t gathered[COMMANDS_ANSWER_SIZE_MAX + 1];
static char text[256];

#define TEXT(...)	     ((void)snprintf(text, sizeof(text), __VA_ARGS__), text)
#define ASK(command, answer) CU_ASSERT_STRING_EQUAL(rig_ask(&rig, command), answer)
#define GOT(answer)	     CU_ASSERT_NSTRING_EQUAL((const char *)gathered, answer, strlen(answer))

/* Asks for the next part of a command's answer, or with `then` of a transaction's. */
static enum kv_status
fetch(const char *command, const char *then)
{
	rig_add_text(&rig, command);
	if (then != NULL)
		rig_add_text(&rig, then);
	memcpy(rig.op + rig.op_size, &part, sizeof(part));
	rig.op_size += (uint32_t)sizeof(part);
	if (rig_run(&rig, COMMANDS_PART | (then != NULL ? COMMANDS_WHOLE : 0)) != KV_OK)
		return rig.answer.status;
	uint32_t size = rig.answer.data_size - (uint32_t)sizeof(part);
	memcpy(&part, rig.answer.data, sizeof(part));
	memcpy(gathered + part.offset, rig.answer.data + sizeof(part), size);
	part.offset += size;
	return KV_OK;
}

static enum kv_status
fetch_first(const char *command, const char *then)
{
	part = (struct commands_part){0};
	return fetch(command, then);
}

static enum kv_status
fetch_rest(const char *command, const char *then)
{
	while (part.offset < part.size && fetch(command, then) == KV_OK)
		continue;
	return rig.answer.status;
}

static uint64_t
kept_count(void)
{
	kv_store_check(rig_store(&rig));
	return rig_store(&rig)->header->parts.tree.count;
}

/* A list "l" of values of 1,000,000 bytes, each of which ends with its place. */
static void
values_push(uint32_t count)
{
	static uint8_t value[1000000];
	for (uint32_t i = 0; i < count; i++) {
		struct command_argument words[] = {
		    {(const uint8_t *)"l", 1}, {value, sizeof(value)}};
		value[sizeof(value) - 1] = (uint8_t)i;
		rig_add(&rig, COMMAND_RPUSH, words, 2);
		CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	}
}

static void
values_expect(uint32_t count)
{
	size_t head = strlen(TEXT("*%u\r\n", count));
	GOT(text);
	for (size_t i = 0; i < count; i++)
		CU_ASSERT_EQUAL(gathered[head + (i + 1) * 1000012 - 3], i);
}

static void
a_kept_answer_outlasts_its_keys(void)
{
	rig_open(&rig, 140 << 20);
	values_push(68);
	for (uint32_t whole = 0; whole <= COMMANDS_WHOLE; whole++) {
		rig_add_text(&rig, "LPOP l 2");
		CU_ASSERT_EQUAL(rig_run(&rig, (uint8_t)(COMMANDS_FETCHES | whole)), KV_PARTIAL);
	}
	CU_ASSERT_EQUAL(fetch_first("LPOP l 68", NULL), KV_OK);
	GOT("-ERR answer exceeds 67112960 bytes\r\n");
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 -1", "DEL l"), KV_TOO_LARGE);
	ASK("LLEN l", ":68\r\n");
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 66", "DEL l"), KV_OK);
	ASK("FLUSHALL", "+OK\r\n");
	ASK("RPUSH l x", ":1\r\n");
	/* A part whose reply was lost can be fetched again. */
	struct commands_part second = part;
	CU_ASSERT_EQUAL(fetch("LRANGE l 0 66", "DEL l"), KV_OK);
	part = second;
	CU_ASSERT_EQUAL(fetch_rest("LRANGE l 0 66", "DEL l"), KV_OK);
	values_expect(67);
	CU_ASSERT_EQUAL(memcmp(gathered + part.size - 4, ":1\r\n", 4), 0);
	ASK("LLEN l", ":1\r\n");
	CU_ASSERT_EQUAL(kept_count(), 0);
	rig_close(&rig);
}

static void
an_abandoned_answer_is_freed(void)
{
	rig_open(&rig, 16 << 20);
	rig_time(&rig, 1000);
	values_push(3);
	for (uint32_t i = 0; i < 2; i++)
		CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 -1", NULL), KV_OK);
	CU_ASSERT_EQUAL(kept_count(), 4);
	part.offset = 0;
	CU_ASSERT_EQUAL(fetch("LRANGE l 0 -1", NULL), KV_OK);
	rig_time(&rig, 1000 + STORE_PARTS_LEASE_MS);
	ASK("SET a 1", "+OK\r\n");
	CU_ASSERT_EQUAL(kept_count(), 4);
	rig_time(&rig, 1001 + STORE_PARTS_LEASE_MS);
	ASK("SET a 1", "+OK\r\n");
	CU_ASSERT_EQUAL(kept_count(), 0);
	CU_ASSERT_EQUAL(fetch("LRANGE l 0 -1", NULL), KV_NOT_FOUND);
	rig_close(&rig);
}

static void
a_full_store_repeats_reads_and_refuses_writes(void)
{
	rig_open(&rig, 8 << 20);
	values_push(7);
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 -1", "DEL l"), KV_NO_SPACE);
	CU_ASSERT_EQUAL(rig.answer.count, 1);
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 -1", NULL), KV_OK);
	CU_ASSERT_EQUAL(kept_count(), 0);
	ASK("SET other 1", "+OK\r\n");
	CU_ASSERT_EQUAL(fetch_rest("LRANGE l 0 -1", NULL), KV_OK);
	values_expect(7);
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 0 -1", NULL), KV_OK);
	CU_ASSERT_EQUAL(*rig_ask(&rig, "LMOVE l l LEFT RIGHT"), '$');
	CU_ASSERT_EQUAL(fetch_rest("LRANGE l 0 -1", NULL), KV_NOT_FOUND);
	rig_close(&rig);
}

/* Appends `count` elements "x" to the list "l". */
static void
elements_push(uint32_t count, bool left)
{
	static struct command_argument words[10001];
	for (uint32_t i = 0; i <= 10000; i++)
		words[i] = (struct command_argument){(const uint8_t *)(i == 0 ? "l" : "x"), 1};
	for (uint32_t now; count > 0; count -= now) {
		now = count < 10000 ? count : 10000;
		rig_add(&rig, left ? COMMAND_LPUSH : COMMAND_RPUSH, words, 1 + now);
		CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	}
}

static void
a_long_list_meets_each_limit(void)
{
	rig_open(&rig, 256 << 20);
	elements_push(1000, true);
	elements_push(STORE_SWEPT_MAX - 998, false);
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 2 -1", "LRANGE l 2 -1"), KV_OK);
	CU_ASSERT_EQUAL(fetch_first("LRANGE l 2 -1", "LRANGE l 1 -1"), KV_TOO_LARGE);
	CU_ASSERT_STRING_EQUAL(
	    (const char *)rig.answer.data, "-ERR answer exceeds 4000000 strings\r\n");
	CU_ASSERT_EQUAL(fetch_first("LPOP l 250001", NULL), KV_OK);
	GOT("-ERR answer exceeds 250000 strings\r\n");
	ASK("LTRIM l 0 0", "-ERR more than 2000000 elements to remove\r\n");
	ASK("LREM l 0 y", "-ERR more than 2000000 elements to search\r\n");
	ASK("LPOS l y MAXLEN 2000000", "_\r\n");
	ASK("LPOS l y COUNT 0", "-ERR more than 2000000 elements to search\r\n");
	state_mark(&rig.state, 1);
	ASK("LREM l 2000000 x", ":2000000\r\n");
	CU_ASSERT(state_rollback(&rig.state, 1));
	CU_ASSERT_EQUAL(fetch_first("LPOP l 250000", NULL), KV_OK);
	GOT("*250000\r\n");
	CU_ASSERT(state_rollback(&rig.state, 1));
	rig_add_text(&rig, "LTRIM l 500 501");
	rig_add_text(&rig, "LLEN l");
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
	CU_ASSERT_STRING_EQUAL((const char *)rig.answer.data, "+OK\r\n:2\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* Runs a command with a first word, unless that is NULL, and then `count` times the same key. */
static const char *
keys_ask(enum command_id id, const char *first, const char *key, uint32_t count)
{
	static struct command_argument words[2050];
	uint32_t from = first != NULL;
	for (uint32_t i = 0; i < from + count; i++) {
		const char *word = i < from ? first : key;
		words[i] = (struct command_argument){(const uint8_t *)word, (uint32_t)strlen(word)};
	}
	rig_add(&rig, id, words, from + count);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	return (const char *)rig.answer.data;
}

static void
sources_meet_their_limits(void)
{
	rig_open(&rig, 8 << 20);
	ASK("SADD s a", ":1\r\n");
	CU_ASSERT_STRING_EQUAL(keys_ask(COMMAND_SUNIONSTORE, "t", "s", 1024), ":1\r\n");
	CU_ASSERT_STRING_EQUAL(
	    keys_ask(COMMAND_SUNIONSTORE, "t", "s", 1025), "-ERR more than 1024 sets\r\n");
	ASK("PFADD h a", ":1\r\n");
	CU_ASSERT_STRING_EQUAL(keys_ask(COMMAND_PFCOUNT, NULL, "h", 2048), ":1\r\n");
	CU_ASSERT_STRING_EQUAL(keys_ask(COMMAND_PFCOUNT, NULL, "h", 2049),
	    "-ERR more than 2048 HyperLogLogs to combine\r\n");
	ASK("SETRANGE wa 65535 x", ":65536\r\n");
	ASK("SORT s BY w* ALPHA", "*1\r\n$1\r\na\r\n");
	ASK("SADD s b", ":1\r\n");
	ASK("SET wb b", "+OK\r\n");
	ASK("SORT s BY w* ALPHA STORE t", ":2\r\n");
	ASK("APPEND wa x", ":65537\r\n");
	ASK("SORT s BY w* ALPHA STORE t", "-ERR a value to sort by exceeds 65536 bytes\r\n");
	rig_close(&rig);
}

/* Adds `count` numbers, from `first` on, as keys with MSET or as members of "z" with ZADD. */
static void
numbers_add(enum command_id id, uint32_t first, uint32_t count)
{
	enum { STEP = 1000 };
	static struct command_argument words[1 + 2 * STEP] = {{(const uint8_t *)"z", 1}};
	static char digits[STEP][12];
	uint32_t skipped = id == COMMAND_MSET;
	for (uint32_t now; count > 0; count -= now) {
		now = count < STEP ? count : STEP;
		for (size_t i = 0; i < now; i++) {
			int size = snprintf(digits[i], sizeof(digits[i]), "%07u", first++);
			words[1 + 2 * i] = words[2 + 2 * i] =
			    (struct command_argument){(const uint8_t *)digits[i], (uint32_t)size};
		}
		rig_add(&rig, id, words + skipped, 1 + 2 * now - skipped);
		CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	}
}

static void
keys_meets_its_limits(void)
{
	rig_open(&rig, 256 << 20);
	numbers_add(COMMAND_MSET, 0, STORE_KEYS_MAX);
	ASK("KEYS *x", "*0\r\n");
	numbers_add(COMMAND_MSET, STORE_KEYS_MAX, 1);
	ASK("KEYS *x",
	    "-ERR too many keys for KEYS (250000, or 500000 units of work): use SCAN\r\n");
	numbers_add(COMMAND_MSET, STORE_KEYS_MAX + 1, STORE_PARTS_KEYS_MAX - STORE_KEYS_MAX - 1);
	CU_ASSERT_EQUAL(fetch_first("KEYS *", NULL), KV_OK);
	GOT("*2000000\r\n$7\r\n0000000\r\n");
	ASK("SET x 1", "+OK\r\n");
	CU_ASSERT_EQUAL(fetch_first("KEYS *x", NULL), KV_OK);
	GOT("-ERR too many keys for KEYS (2000000, or 5000000 units of work): use SCAN\r\n");
	rig_close(&rig);
}

static void
a_large_sorted_set_meets_its_limits(void)
{
	rig_open(&rig, 448 << 20);
	numbers_add(COMMAND_ZADD, 0, STORE_SWEPT_MAX + 2);
	ASK("ZREMRANGEBYRANK z 1 -1", "-ERR more than 2000000 elements to remove\r\n");
	ASK("ZREM z 0000000", ":1\r\n");
	ASK("ZREMRANGEBYRANK z 0 100000", "-ERR more than 2000000 elements to search\r\n");
	ASK("ZREM z 0000001", ":1\r\n");
	ASK("ZREMRANGEBYSCORE z 3 2000000", ":1999998\r\n");
	ASK("ZRANGE z 0 -1", "*2\r\n$7\r\n0000002\r\n$7\r\n2000001\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static const char *
script_ask(const char *source)
{
	struct command_argument words[] = {
	    {(const uint8_t *)source, (uint32_t)strlen(source)}, {(const uint8_t *)"0", 1}};
	rig_add(&rig, COMMAND_EVAL, words, 2);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	return (const char *)rig.answer.data;
}

static void
copies_and_comparisons_meet_their_limits(void)
{
	rig_open(&rig, 128 << 20);
	numbers_add(COMMAND_ZADD, 0, 100000);
	ASK("COPY z y", ":1\r\n");
	ASK("ZADD y 1 more", ":1\r\n");
	ASK("COPY y x", "-ERR more than 100000 elements to copy\r\n");
	ASK("ZRANGESTORE x y 0 -1", "-ERR more than 100000 elements to copy\r\n");
	ASK("ZRANGESTORE x y 1 -1", ":100000\r\n");
	numbers_add(COMMAND_ZADD, 100000, 150000);
	ASK("ZINTERCARD 1 z", ":250000\r\n");
	ASK("ZADD z 1 more", ":1\r\n");
	ASK("ZINTERCARD 1 z", "-ERR more than 250000 members to compare\r\n");
	rig_close(&rig);
}

static void
costly_answers_meet_their_limits(void)
{
	/* The rig splits a command at spaces, so this script has tabs. */
	static const char script[] = "local\tt={}\tfor\ti=1,ARGV[1]\tdo\tt[i]=''\tend\treturn\tt";
	rig_open(&rig, 8 << 20);
	ASK("SADD s a", ":1\r\n");
	for (uint32_t count = 250000; count <= 250001; count++) {
		const char *answer =
		    count == 250000 ? "*250000\r\n" : "-ERR answer exceeds 250000 strings\r\n";
		CU_ASSERT_EQUAL(fetch_first(TEXT("SRANDMEMBER s -%u", count), NULL), KV_OK);
		GOT(answer);
		CU_ASSERT_EQUAL(fetch_first(TEXT("EVAL %s 0 %u", script, count), NULL), KV_OK);
		GOT(answer);
	}
	rig_close(&rig);
}

/* Each BITPOS costs 8448 units, so the 592nd is the last that begins within the limit. */
static void
reads_of_a_transaction_meet_their_limit(void)
{
	rig_open(&rig, 4 << 20);
	ASK("SETRANGE b 1048575 x", ":1048576\r\n");
	for (uint32_t count = 592; count <= 593; count++) {
		for (uint32_t i = 2; i < count; i++)
			rig_add_text(&rig, "BITPOS b 1");
		CU_ASSERT_EQUAL(
		    fetch_first("BITPOS b 1", "BITPOS b 1"), count == 592 ? KV_OK : KV_TOO_LARGE);
	}
	CU_ASSERT_STRING_EQUAL(rig.answer.data, "-ERR reads exceed 5000000 units of work\r\n");
	rig_close(&rig);
}

/* Each of these scores costs 15 units. Other reads take most of the work first, which is faster. */
static void
printing_scores_ends_with_the_work(void)
{
	rig_open(&rig, 32 << 20);
	ASK("SETRANGE b 1048575 x", ":1048576\r\n");
	for (uint32_t i = 0; i < 40000; i++)
		ASK(TEXT("ZADD z 2.2250738585072014e-308 %u", i), ":1\r\n");
	for (uint32_t i = 0; i < 590; i++)
		rig_add_text(&rig, "BITPOS b 1");
	uint64_t work = rig.state.statistics.work;
	CU_ASSERT_EQUAL(fetch_first("BITPOS b 1", "ZRANGE z 0 -1 WITHSCORES"), KV_TOO_LARGE);
	CU_ASSERT_STRING_EQUAL(rig.answer.data, "-ERR reads exceed 5000000 units of work\r\n");
	CU_ASSERT(rig.state.statistics.work - work < STORE_PARTS_WORK_MAX + 100);

	/* This one ends before its answer has 16 MiB. */
	static const char script[] = "redis.call('zrandmember', 'z', -1e6, 'withscores')";
	CU_ASSERT_STRING_EQUAL(
	    script_ask(script), "-ERR a script's command exceeds 1000000 units of work\r\n");
	rig_close(&rig);
}

/* A random removal from "l" or "z", which have about `count` elements. */
static const char *
removal_draw(struct random *random, uint32_t count)
{
	int a = (int)random_below(random, count);
	int b = a + (int)random_below(random, count);
	switch (random_below(random, 7)) {
	case 0:
		return TEXT("LTRIM l %d %d", a / 2, b);
	case 1:
		return TEXT("LREM l %d v%d", a % 3 == 0 ? 0 : (a - b / 2) / 8, b % 5);
	case 2:
		return TEXT("%cPOP l %d", "LR"[b % 2], a);
	case 3:
		return TEXT("ZREMRANGEBYRANK z %d %d", a, b);
	case 4:
		return TEXT("ZREMRANGEBYSCORE z %d %d", a % 9, b % 9);
	case 5:
		return TEXT("ZPOP%s z %d", b % 2 == 0 ? "MIN" : "MAX", a);
	default:
		return TEXT("LINSERT l AFTER v%d w", a % 5);
	}
}

static void
both_ask(struct store_rig *other, const char *command)
{
	rig_add_text(other, command);
	commands_version_set(other->op, COMMANDS_V2);
	CU_ASSERT_EQUAL(rig_run(other, 0), KV_OK);
	CU_ASSERT_EQUAL(strcmp(rig_ask(&rig, command), (const char *)other->answer.data), 0);
}

/* Lists of COMMANDS_V2 remove elements one by one. */
static void
sweeps_agree_with_single_removals(void)
{
	static struct store_rig other;
	struct random random;
	random_init(&random, 1, 0);
	rig_open(&rig, 8 << 20);
	rig_open(&other, 8 << 20);
	for (uint32_t round = 0; round < 60; round++) {
		uint32_t count = round % 6 == 0 ? 6000 : 300;
		both_ask(&other, "DEL l z");
		for (uint32_t i = 0; i < count; i++) {
			uint32_t n = (uint32_t)random_below(&random, 90);
			both_ask(&other, TEXT("%cPUSH l v%u", "LR"[n % 2], n % 5));
			both_ask(&other, TEXT("ZADD z %u m%u", n % 9, i));
		}
		both_ask(&other, TEXT("ZADD neighbour%u 1 m", round));
		for (uint32_t i = 0; i < 8; i++) {
			both_ask(&other, removal_draw(&random, count));
			both_ask(&other, "LRANGE l 0 -1");
			both_ask(&other, "ZRANGE z 0 -1 WITHSCORES");
			kv_store_check(rig_store(&rig));
		}
	}
	rig_close(&other);
	rig_close(&rig);
}

/* Of three groups, each with pending entries of several consumers, one is destroyed. */
static void
streams_lose_only_what_is_swept(void)
{
	struct random random;
	random_init(&random, 2, 0);
	rig_open(&rig, 16 << 20);
	for (uint32_t round = 0; round < 30; round++) {
		uint32_t count = 8 + (uint32_t)random_below(&random, round % 5 == 0 ? 6000 : 300);
		uint32_t share = 1 + (uint32_t)random_below(&random, count / 4);
		uint32_t first = 1 + (uint32_t)random_below(&random, count);
		(void)rig_ask(&rig, "DEL s");
		for (uint32_t i = 1; i <= count; i++)
			(void)rig_ask(&rig, TEXT("XADD s %u-0 f v", i));
		for (uint32_t i = 0; i < 12; i++) {
			(void)rig_ask(&rig, TEXT("XGROUP CREATE s g%u 0", i % 3));
			(void)rig_ask(&rig,
			    TEXT("XREADGROUP GROUP g%u c%u COUNT %u STREAMS s >", i % 3, i, share));
		}
		ASK(TEXT("XGROUP DESTROY s g%u", round % 3), ":1\r\n");
		const char *got =
		    rig_ask(&rig, round % 2 == 0 ? TEXT("XTRIM s MINID %u", first)
						 : TEXT("XTRIM s MAXLEN %u", count + 1 - first));
		CU_ASSERT_EQUAL(strtoul(got + 1, NULL, 10), first - 1);
		kv_store_check(rig_store(&rig));
		got = rig_ask(&rig, "XRANGE s - +");
		CU_ASSERT_EQUAL(strtoul(got + 1, NULL, 10), count + 1 - first);
		CU_ASSERT_PTR_NOT_NULL(strstr(got, TEXT("\n%u-0\r", first)));
		for (uint32_t i = 0; i < 12; i++) {
			got = rig_ask(&rig, TEXT("XGROUP DELCONSUMER s g%u c%u", i % 3, i));
			CU_ASSERT_EQUAL(strtoul(got + 1, NULL, 10), i % 3 == round % 3 ? 0 : share);
		}
	}
	rig_close(&rig);
}

static const char *
upload(const uint8_t *list, uint32_t size)
{
	const struct command_argument words[] = {
	    {(const uint8_t *)&part, sizeof(part)}, {list, size}};
	rig_add(&rig, COMMAND_UPLOAD, words, 2);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	if (rig.answer.data[0] == '$')
		memcpy(&part, rig.answer.data + strlen("$32\r\n"), sizeof(part));
	return (const char *)rig.answer.data;
}

static enum kv_status
uploaded(void)
{
	part.offset = 0;
	rig_add(&rig, COMMAND_UPLOADED, NULL, 0);
	memcpy(rig.op + rig.op_size, &part, sizeof(part));
	rig.op_size += (uint32_t)sizeof(part);
	return rig_run(&rig, COMMANDS_PART | COMMANDS_WHOLE);
}

static void
an_upload_is_executed_at_most_once(void)
{
	uint8_t list[32];
	const struct command_argument key = {(const uint8_t *)"n", 1};
	uint32_t size = commands_append(list, commands_begin(list, 0), 32, COMMAND_INCR, &key, 1);
	rig_open(&rig, 8 << 20);
	part = (struct commands_part){.size = size};
	CU_ASSERT_EQUAL(*upload(list, 5), '$');
	CU_ASSERT_STRING_EQUAL(upload(list, size), "-ERR syntax error\r\n");
	rig_time(&rig, STORE_PARTS_LEASE_MS);
	CU_ASSERT_EQUAL(*upload(list + 5, size - 5), '$');
	rig_time(&rig, 2ull * STORE_PARTS_LEASE_MS);
	CU_ASSERT_EQUAL(uploaded(), KV_OK);
	CU_ASSERT_EQUAL(uploaded(), KV_TOO_LARGE);
	CU_ASSERT_EQUAL(*upload(list, size), '$');
	rig_time(&rig, 3ull * STORE_PARTS_LEASE_MS + 1);
	CU_ASSERT_EQUAL(uploaded(), KV_TOO_LARGE);
	part.size = 6 << 20;
	CU_ASSERT_EQUAL(*upload(list, size), '$');
	CU_ASSERT_EQUAL(kept_count(), 1);
	CU_ASSERT_EQUAL(uploaded(), KV_INVALID);
	part.size = 8 << 20;
	CU_ASSERT_STRING_EQUAL(upload(list, size), STORE_SPACE_ERROR);
	ASK("GET n", "$1\r\n1\r\n");
	CU_ASSERT_EQUAL(kept_count(), 0);
	rig_close(&rig);
}

static void
large_values_account_for_all_their_memory(void)
{
	static const char *const steps[] = {"SETRANGE a 1048576 x", "SETRANGE a 5242880 y",
	    "RENAME a b", "COPY b c", "SETRANGE b 9999999 z", "SETRANGE d 9999999 z", "SET b small",
	    "SETRANGE b 7000000 z", "DEL b"};
	static const char answers[] = "::+---+::";
	rig_open(&rig, 8 << 20);
	for (size_t i = 0; i < strlen(answers); i++) {
		rig_add_text(&rig, steps[i]);
		while (rig_run(&rig, 0) == KV_NO_SPACE)
			rig_add_text(&rig, steps[i]);
		CU_ASSERT_EQUAL(rig.answer.data[0], answers[i]);
		kv_store_check(rig_store(&rig));
	}
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"an upload is executed at most once", an_upload_is_executed_at_most_once},
    {"large values account for all their memory", large_values_account_for_all_their_memory},
    {"a kept answer outlasts its keys", a_kept_answer_outlasts_its_keys},
    {"an abandoned answer is freed", an_abandoned_answer_is_freed},
    {"a full store repeats reads and refuses writes",
	a_full_store_repeats_reads_and_refuses_writes},
    {"a long list meets each limit", a_long_list_meets_each_limit},
    {"sources meet their limits", sources_meet_their_limits},
    {"KEYS meets its limits", keys_meets_its_limits},
    {"a large sorted set meets its limits", a_large_sorted_set_meets_its_limits},
    {"copies and comparisons meet their limits", copies_and_comparisons_meet_their_limits},
    {"costly answers meet their limits", costly_answers_meet_their_limits},
    {"reads of a transaction meet their limit", reads_of_a_transaction_meet_their_limit},
    {"printing scores ends with the work", printing_scores_ends_with_the_work},
    {"sweeps agree with single removals", sweeps_agree_with_single_removals},
    {"streams lose only what is swept", streams_lose_only_what_is_swept},
};

UNIT_MAIN("store_large", stories)
