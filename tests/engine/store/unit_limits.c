/* SPDX-License-Identifier: Apache-2.0 */
/* The store at its limits: transactions, reclaiming of memory, and watched keys that are absent. */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;
static char text[2 * COMMAND_KEY_SIZE_MAX];

#define TEXT(...)	     ((void)snprintf(text, sizeof(text), __VA_ARGS__), text)
#define ASK(command, answer) CU_ASSERT_STRING_EQUAL(rig_ask(&rig, command), answer)

/* A transfer with this command in its middle must leave every byte as it was. */
static void
expect_undone(const char *command, const char *error)
{
	uint8_t *before = malloc(rig.state.size);
	check(before != NULL);
	memcpy(before, rig.state.base, rig.state.size);
	rig_add_text(&rig, "DECRBY a 10");
	rig_add_text(&rig, command);
	rig_add_text(&rig, "INCRBY b 10");
	CU_ASSERT_NOT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
	CU_ASSERT_EQUAL(rig.answer.count, 1);
	CU_ASSERT_EQUAL(strncmp((const char *)rig.answer.data, error, strlen(error)), 0);
	CU_ASSERT_EQUAL(memcmp(before, rig.state.base, rig.state.size), 0);
	free(before);
}

static void
every_limit_undoes_a_transaction(void)
{
	rig_open(&rig, 40 << 20);
	for (uint32_t i = 0; i < 100005; i++) {
		(void)rig_ask(&rig, TEXT("ZADD z %u %u", i, i));
		(void)rig_ask(&rig, "RPUSH l element");
	}
	expect_undone("LRANGE l 0 -1", "-ERR answer exceeds");
	for (uint32_t i = 0; i < 3; i++)
		rig_add_text(&rig, "ZREMRANGEBYRANK z 0 8000");
	commands_version_set(rig.op, COMMANDS_V3);
	expect_undone("ZREMRANGEBYRANK z 0 8000", "-ERR transaction exceeds 500000");
	expect_undone(TEXT("ZADD z 1 %065537d", 0), "-ERR name exceeds");
	expect_undone(TEXT("SET %065537d 1", 0), "-ERR key exceeds");
	expect_undone(TEXT("KEYS %065537d", 0), "-ERR pattern exceeds");
	expect_undone("SETRANGE s 67108864 x", "-ERR value exceeds");
	expect_undone("COPY l m", "-ERR more than 100000");
	rig_add_text(&rig, "LTRIM l 0 0");
	rig_add_text(&rig, "ZREMRANGEBYRANK z 1 -1");
	expect_undone("SETRANGE s 67108864 x", "-ERR value exceeds");
	static const char *const older[] = {
	    "LTRIM l 0 0", "LREM l 0 x", "LPOS l x COUNT 0", "ZREMRANGEBYRANK z 1 -1"};
	for (uint32_t i = 0; i < 4; i++) {
		commands_version_set(rig.op, COMMANDS_V2);
		expect_undone(older[i], "-ERR more than 100000");
	}
	expect_undone("ZRANGESTORE y z 0 -1", "-ERR more than 100000");
	expect_undone("ZINTERCARD 3 z z z", "-ERR more than 250000");
	for (uint32_t i = 0; *rig_ask(&rig, TEXT("SETRANGE fill%u 500000 x", i)) == ':';)
		i++;
	expect_undone("SETRANGE order 900000 x", "-OOM");
	expect_undone("ZUNIONSTORE y 1 z", "-OOM");
	rig_add_text(&rig, "FLUSHALL");
	rig_add_text(&rig, "SETRANGE s 1000000 x");
	expect_undone("MGET s s", "-ERR answer exceeds");
	/* Errors that Redis has too fail one command, as there. */
	rig_add_text(&rig, "INCR l");
	rig_add_text(&rig, "DEL l");
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_OK);
	ASK("EXISTS l", ":0\r\n");
	rig_close(&rig);
}

/* As a front end does: sends the command until it is answered. */
static const char *
ask_patiently(const char *command, uint8_t flags)
{
	for (uint32_t i = 0; i < 100; i++) {
		rig_add_text(&rig, command);
		if (rig_run(&rig, flags) != KV_NO_SPACE || rig.answer.count > 0)
			break;
	}
	return (const char *)rig.answer.data;
}

static void
garbage_is_no_reason_for_oom(void)
{
	for (uint32_t flags = 0; flags <= COMMANDS_WHOLE; flags++) {
		rig_open(&rig, 8 << 20);
		/* A set is freed in hash order, so whole spans come back only near the end. */
		for (uint32_t i = 0; *rig_ask(&rig, TEXT("SADD s %u", i)) == ':';)
			i++;
		ASK("DEL s", ":1\r\n");
		CU_ASSERT_STRING_EQUAL(
		    ask_patiently("SETRANGE v 999999 x", (uint8_t)flags), ":1000000\r\n");
		/* The garbage of a failed copy must not keep the retries going. */
		for (uint32_t i = 0; i < 45000; i++)
			(void)rig_ask(&rig, "RPUSH l element");
		for (uint32_t i = 0; i < 2; i++)
			CU_ASSERT_EQUAL(
			    strncmp(ask_patiently("COPY l m", (uint8_t)flags), "-OOM", 4), 0);
		kv_store_check(rig_store(&rig));
		rig_close(&rig);
	}
}

static void
dbsize_leaves_out_expired_keys(void)
{
	rig_open(&rig, 1 << 20);
	rig_time(&rig, 1000);
	for (uint32_t i = 1; i <= 1000; i++)
		(void)rig_ask(&rig, TEXT("SET k%u 1 PX %u", i, i));
	for (uint32_t i = 0; i <= 1000; i++) {
		rig_time(&rig, 1001 + i);
		ASK("DBSIZE", TEXT(":%u\r\n", 1000 - i));
	}
	rig_close(&rig);
}

static void
a_pipeline_defers_what_lacks_work(void)
{
	rig_open(&rig, 8 << 20);
	for (uint32_t i = 0; i < 30000; i++)
		(void)rig_ask(&rig, TEXT("SET k%u 1", i));
	for (uint32_t i = 0; i < 20; i++)
		rig_add_text(&rig, "KEYS *x");
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT(rig.answer.count > 0 && rig.answer.count < 20);
	CU_ASSERT_PTR_NULL(strchr((const char *)rig.answer.data, '-'));
	rig_close(&rig);
}

static void
too_little_room_changes_nothing(void)
{
	static const char *const large[] = {"GETDEL v", "SPOP s 999", "SSCAN s 0 COUNT 1000"};
	rig_open(&rig, 1 << 20);
	ASK("SETRANGE v 5000 x", ":5001\r\n");
	for (uint32_t i = 0; i < 1000; i++)
		(void)rig_ask(&rig, TEXT("SADD s %u", i));
	for (uint32_t i = 0; i < 6; i++) {
		if (i % 2 == 1)
			rig_add_text(&rig, "INCR n");
		rig_add_text(&rig, large[i / 2]);
		commands_room_set(rig.op, COMMANDS_ROOM_UNIT);
		CU_ASSERT_EQUAL(rig_run(&rig, i % 2 == 1 ? COMMANDS_WHOLE : 0), KV_TOO_LARGE);
		CU_ASSERT_EQUAL(rig.answer.count + rig.answer.data_size, 0);
	}
	ASK("STRLEN v", ":5001\r\n");
	ASK("SCARD s", ":1000\r\n");
	ASK("EXISTS n", ":0\r\n");
	rig_close(&rig);
}

struct watch {
	char key[16];
	uint8_t mark[16];
};

static struct watch
watch_absent(uint32_t number)
{
	struct watch w;
	uint32_t size = (uint32_t)snprintf(w.key, sizeof(w.key), "w%u", number);
	rig_add(&rig, COMMAND_MARK, &(struct command_argument){(uint8_t *)w.key, size}, 1);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	memcpy(w.mark, rig.answer.data + strlen("$16\r\n"), sizeof(w.mark));
	return w;
}

static bool
holds(const struct watch *w)
{
	struct command_argument words[] = {
	    {(const uint8_t *)w->key, (uint32_t)strlen(w->key)}, {w->mark, sizeof(w->mark)}};
	rig_add(&rig, COMMAND_UNLESS, words, 2);
	return rig_run(&rig, COMMANDS_WHOLE) == KV_OK && rig.answer.data[0] == '+';
}

static void
absent_keys_are_watched_exactly(void)
{
	struct watch watches[300];
	rig_open(&rig, 8 << 20);
	for (uint32_t i = 0; i < 300; i++) {
		watches[i] = watch_absent(i);
		(void)rig_ask(&rig, TEXT("SETRANGE between%u 5000 x", i));
	}
	for (uint32_t i = 0; i < 20000; i++) {
		(void)rig_ask(&rig, TEXT("SET other%u 1", i));
		(void)rig_ask(&rig, TEXT("DEL other%u", i));
	}
	ASK("MSET w0 1 w1 1", "+OK\r\n");
	ASK("RENAME w0 w2", "+OK\r\n");
	ASK("SADD w3 1", ":1\r\n");
	ASK("FLUSHALL", "+OK\r\n");
	ASK("SETRANGE overwrites 999999 x", ":1000000\r\n");
	for (uint32_t i = 0; i < 300; i++) {
		(void)watch_absent(i); /* another client's */
		CU_ASSERT_EQUAL(holds(&watches[i]), i > 3);
	}
	/* Keys that the full table has evicted miss no change. */
	for (uint32_t i = 0; i < 3; i++)
		watches[i] = watch_absent(i);
	for (uint32_t i = 300; i < 10000; i++)
		(void)watch_absent(i);
	ASK("SET w0 1", "+OK\r\n");
	ASK("DEL w0", ":1\r\n");
	ASK("SET w1 1 PX 1", "+OK\r\n");
	rig_time(&rig, 1000);
	for (uint32_t i = 0; i < 3; i++)
		CU_ASSERT_EQUAL(holds(&watches[i]), i == 2);
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
randomkey_finds_the_one_key_that_lives(void)
{
	rig_open(&rig, 16 << 20);
	for (uint64_t round = 1; round <= 4; round++) {
		rig_time(&rig, 1000 * round);
		ASK("SET live 1", "+OK\r\n");
		for (uint32_t i = 0; i < 30000; i++)
			(void)rig_ask(&rig, TEXT("SET k%u 1 PX 1", i));
		rig_time(&rig, 1000 * round + 500);
		const char *answer =
		    ask_patiently("RANDOMKEY", round % 2 == 0 ? COMMANDS_WHOLE : 0);
		CU_ASSERT_EQUAL(strncmp(answer, "$4\r\nlive\r\n", 10), 0);
	}
	rig_close(&rig);
}

static void
work_counts_copied_bytes_and_long_classes(void)
{
	rig_open(&rig, 16 << 20);
	for (uint32_t i = 0; i < 100; i++) {
		(void)rig_ask(&rig, TEXT("HSET h %u %01900d", i, 0));
		(void)rig_ask(&rig, TEXT("SET %01000u 1", i));
	}
	/* The elements alone would be 400,000 units. */
	for (uint32_t i = 0; i < 500; i++)
		rig_add_text(&rig, "COPY h g REPLACE");
	commands_version_set(rig.op, COMMANDS_V3); /* for its smaller budget */
	expect_undone("GET a", "-ERR transaction exceeds 500000");
	CU_ASSERT_EQUAL(strncmp(rig_ask(&rig, TEXT("KEYS *[%01000d]x", 0)), "-ERR", 4), 0);
	uint64_t work = rig.state.statistics.work;
	const char *answer = rig_ask(&rig, TEXT("SCAN 0 COUNT 1000 MATCH *[%01000d]x", 0));
	CU_ASSERT_EQUAL(strncmp(answer, "*2\r\n$1\r\n1\r\n", 11), 0);
	work = rig.state.statistics.work - work;
	CU_ASSERT(work >= 500000 && work < 700000);
	rig_close(&rig);
}

/* Marks the keys k<number> that a whole SCAN returns. */
static void
scan_all(bool *seen)
{
	unsigned long long cursor = 0;
	do {
		const char *at = rig_ask(&rig, TEXT("SCAN %llu COUNT 100", cursor));
		const char *end = at + rig.answer.data_size;
		cursor = strtoull(strchr(at + strlen("*2\r\n"), '\n') + 1, NULL, 10);
		while ((at = memchr(at, 'k', (size_t)(end - at))) != NULL)
			seen[strtoul(++at, NULL, 10)] = true;
	} while (cursor != 0);
}

static void
turnover_needs_no_more_buckets(void)
{
	uint32_t count = 0;
	rig_open(&rig, 2 << 20);
	struct kv_index *index = &rig_store(&rig)->index;
	while (*rig_ask(&rig, TEXT("SET k%u 1", count)) == '+')
		count++;
	uint32_t spares = index->header->spares_touched;
	for (uint32_t i = 0; i < count / 20; i++)
		ASK(TEXT("DEL k%u", i), ":1\r\n");
	for (uint32_t i = count / 20; i < 8 * count; i++) {
		(void)rig_ask(&rig, TEXT("DEL k%u", i));
		(void)rig_ask(&rig, TEXT("SET k%u 1", i + count - count / 20));
	}
	CU_ASSERT(rig_store(&rig)->header->keys.count > count - count / 8);
	CU_ASSERT(index->header->spares_touched <= spares + spares / 50);
	rig_close(&rig);
}

/* Turnover in a full store of 0.2.0 used up the index's spare buckets; here they start out used. */
static void
scan_returns_keys_that_the_index_lacks(void)
{
	enum { KEYS = 180000 };
	static bool seen[KEYS];
	uint32_t missed = 0;
	uint64_t overflow = 0;
	rig_open(&rig, 16 << 20);
	struct kv_index *index = &rig_store(&rig)->index;
	index->header->spares_touched = (uint32_t)(index->buckets_count - index->chains_count);
	for (uint32_t i = 0; i < KEYS; i++)
		(void)rig_ask(&rig, TEXT("SET k%u 1", i * 7919 % KEYS));
	ASK("DBSIZE", ":180000\r\n");
	for (uint64_t chain = 0; chain < index->chains_count; chain++)
		overflow += kv_index_overflow(index, chain);
	CU_ASSERT(overflow > 40000);
	scan_all(seen);
	for (uint32_t i = 0; i < KEYS; i++)
		missed += !seen[i];
	CU_ASSERT_EQUAL(missed, 0);
	rig_close(&rig);
}

static void
a_transaction_is_refused_while_keys_keep_expiring(void)
{
	rig_open(&rig, 1 << 20);
	rig_time(&rig, 1000);
	for (uint32_t i = 0; i < 200; i++)
		(void)rig_ask(&rig, TEXT("SET brief%u 1 PX 1", i));
	rig_time(&rig, 2000);
	rig_add_text(&rig, "SETRANGE a 700000 x");
	rig_add_text(&rig, "COPY a b");
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_NO_SPACE);
	CU_ASSERT_EQUAL(rig.answer.count, 1);
	ASK("EXISTS a", ":0\r\n");
	rig_close(&rig);
}

static void
randomkey_pays_for_expired_keys(void)
{
	rig_open(&rig, 4 << 20);
	rig_time(&rig, 1000);
	ASK("SET live 1", "+OK\r\n");
	for (uint32_t i = 0; i < 9000; i++)
		(void)rig_ask(&rig, TEXT("SET brief%u 1 PX 1", i));
	rig_time(&rig, 2000);
	for (uint32_t i = 0; i < 400; i++)
		rig_add_text(&rig, "RANDOMKEY");
	commands_version_set(rig.op, COMMANDS_V3); /* for its smaller budget */
	CU_ASSERT_EQUAL(rig_run(&rig, COMMANDS_WHOLE), KV_TOO_LARGE);
	rig_close(&rig);
}

static void
fill_up(void)
{
	uint32_t count = 0;
	for (uint32_t size = 1 << 16; size > 0; size /= 2) {
		while (*rig_ask(&rig, TEXT("SETRANGE z%05u %u x", count, size)) == ':')
			count++;
	}
}

/* 64 keys split a leaf after the 31st, and 32 lower ones fill its left half. */
static void
a_refused_change_keeps_the_first_key_of_a_leaf(void)
{
	rig_open(&rig, 1 << 20);
	for (uint32_t i = 0; i < 64; i++) {
		ASK(TEXT("SETRANGE b%02u 2999 v", i), ":3000\r\n");
		ASK(TEXT("EXPIREAT b%02u %u", i, 4000000000u + 100 * i), ":1\r\n");
	}
	for (uint32_t i = 0; i < 32; i++)
		ASK(TEXT("SET a%02u 1 EXAT %u", i, 4000000001u + i), "+OK\r\n");
	fill_up();
	CU_ASSERT_EQUAL(strncmp(rig_ask(&rig, "EXPIREAT b31 4000000050"), "-OOM", 4), 0);
	uint8_t *before = malloc(rig.state.size);
	check(before != NULL);
	memcpy(before, rig.state.base, rig.state.size);
	CU_ASSERT_EQUAL(strncmp(rig_ask(&rig, "RENAME b31 b40"), "-OOM", 4), 0);
	CU_ASSERT_EQUAL(memcmp(before, rig.state.base, rig.state.size), 0);
	free(before);
	ASK("EXPIRETIME b31", ":4000003100\r\n");
	ASK("KEYS b31", "*1\r\n$3\r\nb31\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"every limit undoes a transaction", every_limit_undoes_a_transaction},
    {"garbage is no reason for OOM", garbage_is_no_reason_for_oom},
    {"DBSIZE leaves out expired keys", dbsize_leaves_out_expired_keys},
    {"a pipeline defers what lacks work", a_pipeline_defers_what_lacks_work},
    {"too little room changes nothing", too_little_room_changes_nothing},
    {"a refused change keeps the first key of a leaf",
	a_refused_change_keeps_the_first_key_of_a_leaf},
    {"RANDOMKEY finds the one key that lives", randomkey_finds_the_one_key_that_lives},
    {"work counts copied bytes and long classes", work_counts_copied_bytes_and_long_classes},
    {"turnover needs no more buckets", turnover_needs_no_more_buckets},
    {"SCAN returns keys that the index lacks", scan_returns_keys_that_the_index_lacks},
    {"a transaction is refused while keys keep expiring",
	a_transaction_is_refused_while_keys_keep_expiring},
    {"RANDOMKEY pays for expired keys", randomkey_pays_for_expired_keys},
    {"absent keys are watched exactly", absent_keys_are_watched_exactly},
};

UNIT_MAIN("store_limits", stories)
