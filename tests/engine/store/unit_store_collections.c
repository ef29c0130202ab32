/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stories of collections that no other server can tell: memory, bounds, scans, chance. What
 * each command answers is held against Redis itself in unit_store_redis.c.
 */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;

#define ASK(command, answer) CU_ASSERT_STRING_EQUAL(rig_ask(&rig, command), answer)

/* Asks for a command of the form `NAME key`, with words for elements from `first` on. */
static const char *
ask_many(enum command_id id, uint32_t words_each, uint32_t first, uint32_t count)
{
	enum { WORDS_MAX = 60000 };
	static struct command_argument words[1 + WORDS_MAX];
	static char text[WORDS_MAX][12];
	uint32_t size = 0;
	CU_ASSERT_FATAL(count * words_each <= WORDS_MAX);
	words[size++] = (struct command_argument){(const uint8_t *)"c", 1};
	for (uint32_t i = 0; i < count * words_each; i++) {
		int written = snprintf(text[i], sizeof(text[i]), "%u", first + i / words_each);
		words[size++] =
		    (struct command_argument){(const uint8_t *)text[i], (uint32_t)written};
	}
	rig_add(&rig, id, words, size);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	return (const char *)rig.answer.data;
}

/* ---- memory ------------------------------------------------------------ */

static void
many_elements_come_at_once(void)
{
	rig_open(&rig, 16 << 20);
	CU_ASSERT_STRING_EQUAL(ask_many(COMMAND_HSET, 2, 0, 30000), ":30000\r\n");
	CU_ASSERT_STRING_EQUAL(ask_many(COMMAND_HSET, 2, 15000, 30000), ":15000\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* Whoever makes large collections and deletes them never waits for memory. */
static void
what_is_gone_never_piles_up(void)
{
	rig_open(&rig, 1 << 20);
	for (uint32_t round = 0; round < 100; round++) {
		for (uint32_t i = 0; i < 3000; i += 300)
			CU_ASSERT_STRING_EQUAL(ask_many(COMMAND_HSET, 2, i, 300), ":300\r\n");
		ASK("COPY c d REPLACE", ":1\r\n");
		ASK("DEL c", ":1\r\n");
	}
	ASK("DEL d", ":1\r\n");
	kv_store_check(rig_store(&rig));
	for (uint32_t i = 0; i < 3 * 3000 / 16; i++)
		ASK("DEL c", ":0\r\n");
	ASK("DEL c", ":0\r\n");
	CU_ASSERT_EQUAL(rig_store(&rig)->heap.header->units_used, 0);
	rig_close(&rig);
}

static void
full_store_takes_all_elements_or_none(void)
{
	char text[64];
	rig_open(&rig, 1 << 18);
	ASK("HSET c 5 old", ":1\r\n");
	CU_ASSERT_EQUAL(strncmp(ask_many(COMMAND_HSET, 2, 0, 5000), "-OOM", 4), 0);
	ASK("HLEN c", ":1\r\n");
	ASK("HGET c 5", "$3\r\nold\r\n");
	ASK("RENAME c other", "+OK\r\n");
	CU_ASSERT_EQUAL(strncmp(ask_many(COMMAND_RPUSH, 1, 0, 5000), "-OOM", 4), 0);
	CU_ASSERT_EQUAL(strncmp(ask_many(COMMAND_LPUSH, 1, 0, 5000), "-OOM", 4), 0);
	CU_ASSERT_EQUAL(strncmp(ask_many(COMMAND_SADD, 1, 0, 5000), "-OOM", 4), 0);
	ASK("EXISTS c", ":0\r\n");
	ASK("RENAME other c", "+OK\r\n");
	uint32_t taken = 0;
	do {
		(void)snprintf(text, sizeof(text), "HSET c name:%u 1", taken++);
	} while (rig_ask(&rig, text)[0] == ':');
	(void)snprintf(text, sizeof(text), ":%u\r\n", taken);
	ASK("HLEN c", text);
	kv_store_check(rig_store(&rig));
	ASK("COPY c d", "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
	ASK("EXISTS d", ":0\r\n");
	ASK("DEL c", ":1\r\n");
	ASK("HSET d a 1 b 2 c 3", ":3\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

static void
limits_are_named(void)
{
	static uint8_t bytes[65537];
	struct command_argument words[] = {{(const uint8_t *)"c", 1}, {bytes, 65536}, {bytes, 1}};
	rig_open(&rig, 1 << 20);
	memset(bytes, 'x', sizeof(bytes));
	rig_add(&rig, COMMAND_HSET, words, 3);
	words[1].size++;
	rig_add(&rig, COMMAND_HGET, words, 2);
	rig_add(&rig, COMMAND_HDEL, words, 2);
	rig_add(&rig, COMMAND_HSET, words, 3);
	CU_ASSERT_EQUAL(rig_run(&rig, 0), KV_OK);
	CU_ASSERT_STRING_EQUAL(
	    (const char *)rig.answer.data, ":1\r\n_\r\n:0\r\n-ERR name exceeds 65536 bytes\r\n");
	rig_close(&rig);
}

/* ---- lists ------------------------------------------------------------- */

enum { LIST_MAX = 4000 };

struct model {
	uint32_t values[LIST_MAX];
	uint32_t count;
};

static void
model_insert(struct model *m, uint32_t place, uint32_t value)
{
	memmove(&m->values[place + 1], &m->values[place], (m->count - place) * sizeof(uint32_t));
	m->values[place] = value;
	m->count++;
}

/* Removes up to `most` of one value, from one end on; returns how many. */
static uint32_t
model_remove(struct model *m, uint32_t value, uint32_t most, bool backwards)
{
	uint32_t removed = 0;
	for (uint32_t step = 0, place; step < m->count && removed < most;) {
		place = backwards ? m->count - 1 - step : step;
		if (m->values[place] != value) {
			step++;
			continue;
		}
		m->count--;
		memmove(&m->values[place], &m->values[place + 1],
		    (m->count - place) * sizeof(uint32_t));
		removed++;
	}
	return removed;
}

static void
model_compare(const struct model *m)
{
	const char *at = rig_ask(&rig, "LRANGE l 0 -1");
	char *end;
	CU_ASSERT_EQUAL(strtoul(at + 1, &end, 10), m->count);
	for (uint32_t i = 0; i < m->count; i++) {
		end = strstr(end, "\r\n$");
		end = end == NULL ? NULL : strstr(end + 2, "\r\n");
		check(end != NULL);
		unsigned long value = strtoul(end, &end, 10);
		CU_ASSERT_EQUAL_FATAL(value, m->values[i]);
	}
}

/* In lists of many nodes, whose numbers go round, elements come and go anywhere. */
static void
lists_change_in_their_midst(void)
{
	static struct model m;
	uint64_t seed = 5;
	char text[64];
	char answer[32];
	rig_open(&rig, 1 << 20);
	m.count = 0;
	for (uint32_t i = 0; i < 6000; i++) {
		bool left = toy_below(&seed, 2) == 0;
		uint32_t value = toy_below(&seed, 500);
		uint32_t place = m.count == 0 ? 0 : toy_below(&seed, m.count);
		uint32_t kind = toy_below(&seed, 10);
		if (m.count == 0 || (kind < 5 && m.count < LIST_MAX)) {
			(void)snprintf(
			    text, sizeof(text), "%s l %u", left ? "LPUSH" : "RPUSH", value);
			model_insert(&m, left ? 0 : m.count, value);
			(void)snprintf(answer, sizeof(answer), ":%u\r\n", m.count);
		} else if (kind < 8) {
			uint32_t pivot = m.values[place];
			for (place = 0; m.values[place] != pivot;)
				place++;
			(void)snprintf(text, sizeof(text), "LINSERT l %s %u %u",
			    left ? "BEFORE" : "AFTER", pivot, value);
			model_insert(&m, place + (left ? 0 : 1), value);
			(void)snprintf(answer, sizeof(answer), ":%u\r\n", m.count);
		} else {
			uint32_t most = toy_below(&seed, 3);
			(void)snprintf(text, sizeof(text), "LREM l %s%u %u",
			    left || most == 0 ? "" : "-", most, value);
			(void)snprintf(answer, sizeof(answer), ":%u\r\n",
			    model_remove(&m, value, most == 0 ? UINT32_MAX : most, !left));
		}
		ASK(text, answer);
		if (i % 500 == 499) {
			model_compare(&m);
			kv_store_check(rig_store(&rig));
		}
	}
	CU_ASSERT(m.count > 1000);
	rig_close(&rig);
}

/* ---- sets -------------------------------------------------------------- */

/* Each member of a set is popped once, a few at a time, in an order that nobody chose. */
static void
sets_are_popped_to_their_end(void)
{
	static uint8_t seen[3000];
	char text[32];
	uint32_t left = sizeof(seen);
	uint32_t ascending = 0;
	unsigned long before = 0;
	rig_open(&rig, 1 << 20);
	memset(seen, 0, sizeof(seen));
	(void)ask_many(COMMAND_SADD, 1, 0, sizeof(seen));
	for (uint32_t count = 1; left > 0; count = count % 50 + 1) {
		(void)snprintf(text, sizeof(text), "SPOP c %u", count);
		const char *at = strstr(rig_ask(&rig, text), "\r\n");
		while ((at = strchr(at, '$')) != NULL) {
			at = strstr(at, "\r\n") + 2;
			unsigned long which = strtoul(at, NULL, 10);
			CU_ASSERT_FATAL(which < sizeof(seen) && seen[which] == 0);
			seen[which] = 1;
			ascending += which > before ? 1 : 0;
			before = which;
			left--;
		}
	}
	CU_ASSERT(ascending > sizeof(seen) / 3 && ascending < sizeof(seen) * 2 / 3);
	ASK("EXISTS c", ":0\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* What would take too long says so, and changes nothing. */
static void
large_sets_are_compared_within_bounds(void)
{
	rig_open(&rig, 64 << 20);
	for (uint32_t i = 0; i < 180000; i += 30000)
		(void)ask_many(COMMAND_SADD, 1, i, 30000);
	ASK("COPY c d", "-ERR more than 100000 elements to copy\r\n");
	ASK("SINTERCARD 2 c c", "-ERR more than 250000 members to compare\r\n");
	ASK("SINTERSTORE c c c", "-ERR more than 250000 members to compare\r\n");
	ASK("SDIFF c none c", "-ERR more than 250000 members to compare\r\n");
	ASK("SINTER c c", "-ERR answer exceeds 1049592 bytes\r\n");
	ASK("SINTERCARD 2 c c LIMIT 9", ":9\r\n");
	ASK("SUNIONSTORE d c", ":180000\r\n");
	ASK("SCARD c", ":180000\r\n");
	ASK("DEL c d", ":2\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- sorted sets ------------------------------------------------------- */

/* Ranks stay right while a tree of many nodes grows, and shrinks to nothing. */
static void
ranks_are_counted_in_large_sets(void)
{
	enum { MEMBERS = 30000, STEP = 3000 };
	uint64_t seed = 9;
	char text[64];
	char answer[64];
	rig_open(&rig, 16 << 20);
	for (uint32_t i = 0; i < MEMBERS; i += STEP) {
		(void)snprintf(answer, sizeof(answer), ":%u\r\n", STEP);
		CU_ASSERT_STRING_EQUAL(ask_many(COMMAND_ZADD, 2, i * 7 % MEMBERS, STEP), answer);
		kv_store_check(rig_store(&rig));
	}
	ASK("ZRANK c 12345", ":12345\r\n");
	ASK("ZREVRANK c 0", ":29999\r\n");
	for (uint32_t left = MEMBERS; left > 1;) {
		uint32_t first = toy_below(&seed, left - 1);
		uint32_t count =
		    1 + toy_below(&seed, left - 1 - first < 900 ? left - 1 - first : 900);
		(void)snprintf(
		    text, sizeof(text), "ZREMRANGEBYRANK c %u %u", first, first + count - 1);
		(void)snprintf(answer, sizeof(answer), ":%u\r\n", count);
		ASK(text, answer);
		left -= count;
		kv_store_check(rig_store(&rig));
		(void)snprintf(answer, sizeof(answer), ":%u\r\n", left - 1);
		ASK("ZREVRANK c 29999", ":0\r\n");
		ASK("ZRANK c 29999", answer);
	}
	rig_close(&rig);
}

/* Scores that are given and taken again within one command, and one without space. */
static void
scores_change_all_or_none(void)
{
	rig_open(&rig, 1 << 18);
	ASK("ZADD c 5 5 7 7", ":2\r\n");
	ASK("ZADD c CH 1 5 5 5 1 7 7 7 8 8 9 8", ":6\r\n");
	ASK("ZRANGE c 0 -1", "*3\r\n$1\r\n5\r\n$1\r\n7\r\n$1\r\n8\r\n");
	ASK("ZADD c 0.1 8", ":0\r\n");
	ASK("ZINCRBY c 0.2 8", ",0.30000000000000004\r\n");
	ASK("ZSCORE c 5", ",5\r\n");
	kv_store_check(rig_store(&rig));
	/* Names and scores 1 to 5000: those that are there would change, too. */
	ASK("ZADD c 99 5 99 7 99 8", ":0\r\n");
	CU_ASSERT_EQUAL(strncmp(ask_many(COMMAND_ZADD, 2, 0, 5000), "-OOM", 4), 0);
	ASK("ZCOUNT c 99 99", ":3\r\n");
	ASK("ZCARD c", ":3\r\n");
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* ---- scans ------------------------------------------------------------- */

/* Whatever is there from beginning to end is returned, while others come and go. */
static void
scans_miss_nothing_that_stays(void)
{
	enum { STAYING = 2000 };
	static uint8_t seen[STAYING];
	uint64_t seed = 12;
	char text[64];
	char cursor[32] = "0";
	rig_open(&rig, 1 << 21);
	memset(seen, 0, sizeof(seen));
	(void)ask_many(COMMAND_HSET, 2, 0, STAYING);
	do {
		(void)snprintf(
		    text, sizeof(text), "HSCAN c %s COUNT %u", cursor, 1 + toy_below(&seed, 90));
		char *answer = strdup(rig_ask(&rig, text));
		CU_ASSERT_EQUAL(sscanf(answer, "*2\r\n$%*u\r\n%31s\r\n", cursor), 1);
		char *at = strstr(strstr(answer, "\r\n*") + 2, "\r\n");
		while (sscanf(at, " $%*u %31s", text) == 1) {
			unsigned long which = strtoul(text, NULL, 10);
			seen[which < STAYING ? which : 0] = 1;
			at = strstr(strchr(at + 2, '\r') + 2, "\r\n");
		}
		free(answer);
		for (uint32_t i = 0; i < 50; i++) {
			bool grows = toy_below(&seed, 2) == 0;
			(void)snprintf(text, sizeof(text), grows ? "HSET c %u 1" : "HDEL c %u",
			    STAYING + toy_below(&seed, 3000));
			(void)rig_ask(&rig, text);
		}
	} while (strcmp(cursor, "0") != 0);
	uint32_t missed = 0;
	for (uint32_t i = 0; i < STAYING; i++)
		missed += seen[i] == 0 ? 1 : 0;
	CU_ASSERT_EQUAL(missed, 0);
	ASK("HSCAN c 4294967296", "*2\r\n$1\r\n0\r\n*0\r\n");
	rig_close(&rig);
}

/* ---- chance ------------------------------------------------------------ */

/* Of ten fields each is drawn about as often as another, alone and in threes. */
static void
draws_are_fair(void)
{
	enum { FIELDS = 10, DRAWS = 6000 };
	static const char *const asked[] = {"HRANDFIELD c", "HRANDFIELD c 3", "HRANDFIELD c -3"};
	rig_open(&rig, 1 << 20);
	(void)ask_many(COMMAND_HSET, 2, 0, FIELDS);
	for (size_t how = 0; how < sizeof(asked) / sizeof(asked[0]); how++) {
		uint32_t drawn[FIELDS] = {0};
		uint32_t wanted = how == 0 ? 1 : 3;
		for (uint32_t i = 0; i < DRAWS / wanted; i++) {
			const char *at = rig_ask(&rig, asked[how]);
			uint32_t found = 0;
			while ((at = strstr(at, "$1\r\n")) != NULL) {
				drawn[at[4] - '0']++;
				found++;
				at += 4;
			}
			CU_ASSERT_EQUAL(found, wanted);
		}
		for (uint32_t i = 0; i < FIELDS; i++)
			CU_ASSERT(
			    drawn[i] > DRAWS / FIELDS * 3 / 4 && drawn[i] < DRAWS / FIELDS * 5 / 4);
	}
	rig_close(&rig);
}

/* Also of so many that only some are looked at; never one twice. */
static void
draws_of_many_differ(void)
{
	static uint8_t seen[5000];
	rig_open(&rig, 1 << 21);
	(void)ask_many(COMMAND_HSET, 2, 0, 5000);
	for (uint32_t count = 1; count <= 5000; count = count * 3 + 1) {
		char text[32];
		(void)snprintf(text, sizeof(text), "HRANDFIELD c %u", count);
		const char *at = strstr(rig_ask(&rig, text), "\r\n");
		memset(seen, 0, sizeof(seen));
		uint32_t found = 0;
		while ((at = strchr(at, '$')) != NULL) {
			at = strstr(at, "\r\n") + 2;
			unsigned long which = strtoul(at, NULL, 10);
			CU_ASSERT_FATAL(which < 5000);
			found += seen[which] == 0 ? 1 : 0;
			seen[which] = 1;
		}
		CU_ASSERT_EQUAL(found, count);
	}
	rig_close(&rig);
}

static const struct unit_story stories[] = {
    {"many elements come at once", many_elements_come_at_once},
    {"what is gone never piles up", what_is_gone_never_piles_up},
    {"a full store takes all elements or none", full_store_takes_all_elements_or_none},
    {"limits are named", limits_are_named},
    {"lists change in their midst", lists_change_in_their_midst},
    {"sets are popped to their end", sets_are_popped_to_their_end},
    {"large sets are compared within bounds", large_sets_are_compared_within_bounds},
    {"ranks are counted in large sets", ranks_are_counted_in_large_sets},
    {"scores change all or none", scores_change_all_or_none},
    {"scans miss nothing that stays", scans_miss_nothing_that_stays},
    {"draws are fair", draws_are_fair},
    {"draws of many differ", draws_of_many_differ},
};

UNIT_MAIN("store_collections", stories)
