/* SPDX-License-Identifier: Apache-2.0 */
/* Freed memory serves values of any size, and nothing is lost or changed on the way. */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

enum { MIB = 1 << 20 };

static struct store_rig rig;
static uint8_t version;
static char letters[KV_VALUE_SIZE_MAX];
static uint64_t moved_max; /* the most work of one operation, in records written */

/* Sends the text's commands, between semicolons, as a front end would. Returns their answers. */
static const char *
send_text(char *text, uint8_t flags, uint32_t db)
{
	static uint8_t op[RIG_OP_SIZE];
	for (char *at = strtok(text, ";"); at != NULL; at = strtok(NULL, ";")) {
		uint32_t begin = rig.op_size;
		rig_add_text(&rig, at);
		rig.op[begin + 1] |= (uint8_t)(db << (COMMAND_DB_SHIFT - 8));
	}
	rig.op[2] = version;
	uint32_t size = rig.op_size;
	memcpy(op, rig.op, size);
	for (uint32_t tries = 0;; tries++) {
		uint64_t work = rig.state.statistics.work;
		check(tries < 1000);
		enum kv_status status = rig_run(&rig, flags);
		work = (rig.state.statistics.work - work) / STORE_WORK_WRITE;
		moved_max = work > moved_max ? work : moved_max;
		if (status != KV_NO_SPACE || rig.answer.count > 0)
			return (const char *)rig.answer.data;
		memcpy(rig.op, op, size);
		rig.op_size = size;
	}
}

/* In the form `#` is the number, and `$` so many letters. */
static const char *
ask_in(uint32_t db, const char *form, uint32_t number, uint32_t size)
{
	static char text[2 * sizeof(letters)];
	char *at = text;
	bool whole = strchr(form, ';') != NULL;
	for (; *form != '\0'; form++) {
		if (*form == '#')
			at += snprintf(at, 16, "%08u", number);
		else if (*form == '$')
			at = mempcpy(at, letters, size);
		else
			*at++ = *form;
	}
	*at = '\0';
	return send_text(text, whole ? COMMANDS_WHOLE : 0, db);
}

static const char *
ask(const char *form, uint32_t number, uint32_t size)
{
	return ask_in(0, form, number, size);
}

static uint32_t
fill(const char *form, uint32_t size)
{
	uint32_t count = 0;
	while (ask(form, count, size)[0] != '-')
		count++;
	return count;
}

/* Fills a store by the rules of release 0.2.0, and deletes a share of that at random. */
static void
fragment(uint32_t memory_size, const char *add, const char *remove, uint32_t percent)
{
	uint64_t seed = 1;
	memset(letters, 'x', sizeof(letters));
	rig_open(&rig, memory_size);
	version = strchr(add, ';') == NULL ? COMMANDS_V0 : COMMANDS_V1;
	for (uint32_t count = fill(add, 100); count-- > 0;) {
		if (toy_below(&seed, 100) < percent)
			(void)ask(remove, count, 100);
	}
	version = COMMANDS_VERSION;
}

static double
used_share(void)
{
	const struct kv_heap *heap = &rig_store(&rig)->heap;
	return (double)heap->header->units_used / kv_heap_spans(heap) / KV_SPAN_UNITS;
}

static void
end(void)
{
	kv_store_check(rig_store(&rig));
	rig_close(&rig);
}

/* The last column is what redis-server 7.0 fits with as much `maxmemory`, in MiB. */
static void
values_fit_as_in_redis(void)
{
	static const struct {
		uint32_t memory_mib, percent, size;
		double redis_mib;
	} rows[] = {{32, 50, 4000, 13.9}, {16, 80, 4000, 10.8}, {32, 80, 1000, 21.4},
	    {32, 90, 4000, 26.7}, {32, 100, 4000, 29.7}};
	for (uint32_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		fragment(rows[i].memory_mib * MIB, "SET key:# $", "DEL key:#", rows[i].percent);
		moved_max = 0;
		double mib = (double)fill("SET page# $", rows[i].size) * rows[i].size / MIB;
		printf("%.1f of %.1f MiB; ", mib, rows[i].redis_mib);
		CU_ASSERT(mib >= 0.85 * rows[i].redis_mib);
		CU_ASSERT(moved_max < KV_COMPACT_COST_MAX + 200);
		end();
	}
}

static void
every_kind_of_block_moves(void)
{
	static const char *const forms[][2] = {{"SET # 1 EX 99", "DEL #"},
	    {"HSET # a 1 b $", "DEL #"}, {"HSET h # $", "HDEL h #"}, {"SADD s #", "SREM s #"},
	    {"ZADD z # #", "ZREM z #"}, {"ZADD # 1 a 2 $;EXPIRE # 99", "DEL #"},
	    {"RPUSH # $ $ $ $ $ $ $ $ $", "DEL #"}, {"SET # $$$$$$$$$$$;SET a# 1", "DEL #"}};
	static const char *const later[] = {"SET page# $", "RPUSH l $;DEL none", "HSET h2 # $"};
	for (uint32_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		fragment(2 * MIB, forms[i][0], forms[i][1], 60);
		(void)fill(later[i % 3], 4000);
		printf("%.2f; ", used_share());
		CU_ASSERT(used_share() > 0.93);
		end();
	}
}

/* Small records have room everywhere, but their tree's nodes have not. */
static void
nodes_find_room(void)
{
	fragment(2 * MIB, "SET # $", "DEL #", 30);
	(void)fill("SADD s #", 0);
	CU_ASSERT(used_share() > 0.97);
	end();
}

static void
older_versions_move_nothing(void)
{
	fragment(4 * MIB, "SET # $", "DEL #", 50);
	version = COMMANDS_V2;
	CU_ASSERT_EQUAL(ask("SET large $", 0, MIB)[0], '-');
	CU_ASSERT_EQUAL(ask("SET large $;DEL none", 0, MIB)[0], '-');
	struct kv_op op = {.kind = KV_PUT,
	    .key = (const uint8_t *)"large",
	    .key_size = 5,
	    .value = (const uint8_t *)letters,
	    .value_size = MIB};
	for (uint32_t i = 0; i < 2; i++) {
		CU_ASSERT_EQUAL(rig_store(&rig)->header->compaction.passes_left, 0);
		op.compacts = i == 1;
		uint32_t size = kv_op_encode(&op, rig.op, RIG_OP_SIZE);
		(void)app_kv.execute(rig.self, rig.op, size, rig.reply, rig.reply_capacity);
		CU_ASSERT_EQUAL(rig.reply[0], op.compacts ? KV_OK : KV_NO_SPACE);
	}
	end();
}

static void
a_hopeless_write_is_refused_at_last(void)
{
	fragment(2 * MIB, "HSET h # $", "HDEL h #", 40);
	CU_ASSERT_EQUAL(strncmp(ask("COPY h copy", 0, 0), "-OOM", 4), 0);
	moved_max = 0;
	CU_ASSERT_EQUAL(strncmp(ask("SET large $", 0, MIB), "-OOM", 4), 0);
	CU_ASSERT(!kv_compact_is_due(rig_store(&rig)));
	/* As much is free as before, but it is scattered again. */
	uint32_t count = fill("SET # $", 100);
	for (uint32_t i = 0; i < count; i += 2)
		(void)ask("DEL #", i, 0);
	CU_ASSERT_STRING_EQUAL(ask("SET large $", 0, MIB / 4), "+OK\r\n");
	end();
}

/* Their failed attempts split and merge nodes, which must not restart the passes for ever. */
static void
large_commands_get_a_verdict(void)
{
	enum { WORDS = 2001 };
	static const enum command_id ids[] = {COMMAND_HSET, COMMAND_ZADD, COMMAND_SADD};
	static struct command_argument words[WORDS];
	static char names[WORDS][12];
	uint64_t seed = 1;
	fragment(MIB / 4, "SET # $", "DEL #", 50);
	for (uint32_t i = 0; i < 150; i++) {
		uint32_t count = 3 + 2 * toy_below(&seed, WORDS / 2 - 1);
		uint32_t tries = 0;
		for (uint32_t k = 0; k < count; k++) {
			uint32_t number = k == 0 ? i % 6 : toy_below(&seed, 100000);
			words[k] = (struct command_argument){(const uint8_t *)names[k],
			    (uint32_t)snprintf(names[k], sizeof(names[k]), "%u", number)};
		}
		do
			rig_add(&rig, ids[i % 3], words, count);
		while (rig_run(&rig, 0) == KV_NO_SPACE && ++tries < 100);
		CU_ASSERT_FATAL(tries < 100);
		(void)send_text((char[]){'D', 'E', 'L', ' ', (char)('0' + i * 5 % 7), '\0'}, 0, 0);
	}
	end();
}

static uint64_t
content_hash(void)
{
	static const char *const reads[] = {"GET s#", "PEXPIRETIME s#", "HGETALL h#",
	    "PEXPIRETIME h#", "ZRANGE z# 0 -1 WITHSCORES", "LRANGE l# 0 -1", "XRANGE x# - +",
	    "GET $#", "DBSIZE"};
	uint64_t hash = 1;
	for (uint32_t i = 0; i < 2 * 40 * 9; i++) {
		(void)ask_in(i / 360 * 3, reads[i % 9], i / 9 % 40, 2100 + i / 9 % 40 * 40);
		for (uint32_t at = 0; at < rig.answer.data_size; at++)
			hash = (hash ^ rig.answer.data[at]) * 0x100000001b3;
	}
	return hash;
}

/* Values that look like small numbers make many blocks resemble others. */
static void
compaction_changes_no_content(void)
{
	static const char *const forms[] = {"SET s# $", "SET s# $ EX 99", "HSET h# $ #",
	    "EXPIRE h# 99", "ZADD z# 1 $", "RPUSH l# $", "XADD x# * f $", "SET $# #", "DEL s# l#",
	    "DEL h# $#", "DEL z# x#", "MOVE h# 3", "HSET h# # $;LPOP l#"};
	uint64_t seed = 1;
	uint32_t steps = 0;
	for (uint32_t i = 0; i < sizeof(letters); i++)
		letters[i] = (char)(1 + toy_below(&seed, 3));
	version = COMMANDS_VERSION;
	rig_open(&rig, MIB / 2);
	struct kv_store *store = rig_store(&rig);
	for (uint32_t i = 1; i <= 30000; i++) {
		uint32_t number = toy_below(&seed, 40);
		uint32_t size =
		    toy_below(&seed, 6) == 0 ? 2100 + number * 40 : toy_below(&seed, 300);
		(void)ask_in(toy_below(&seed, 2) * 3, forms[toy_below(&seed, 13)], number, size);
		if (i % 1111 == 0)
			(void)ask(i % 2 == 0 ? "SWAPDB 0 3" : "FLUSHDB", 0, 0);
		if (i % 200 != 0)
			continue;
		uint64_t hash = content_hash();
		state_release(&rig.state, i);
		state_mark(&rig.state, i);
		CU_ASSERT_EQUAL(ask("SETRANGE large 1000000 x", 0, 0)[0], '-');
		steps += store->header->compaction.free_least > 0;
		kv_store_check(store);
		CU_ASSERT_EQUAL_FATAL(content_hash(), hash);
		/* This breaks the store if any write was not announced. */
		if (i % 400 == 0)
			CU_ASSERT(state_rollback(&rig.state, i));
		kv_store_check(store);
	}
	CU_ASSERT(steps > 100);
	end();
}

static uint64_t
nonzero_units(void)
{
	static const uint8_t zeroes[KV_UNIT_SIZE];
	const struct kv_heap *heap = &rig_store(&rig)->heap;
	uint64_t count = 0;
	for (uint32_t ref = 1; ref <= kv_heap_spans(heap) * KV_SPAN_UNITS; ref++)
		count += memcmp(kv_heap_at(heap, ref), zeroes, KV_UNIT_SIZE) != 0;
	return count;
}

static void
freed_memory_is_zeroed(void)
{
	for (uint32_t flushes = 0; flushes < 2; flushes++) {
		fragment(8 * MIB, "SET # $", "DEL #", 0);
		for (uint32_t i = 0; i < 70000; i++)
			(void)ask(i % 50 == 0 ? "PERSIST #" : "DEL #", i, 0);
		CU_ASSERT_EQUAL(ask("SCRIPT LOAD return(1)", 0, 0)[0], '$');
		if (flushes) {
			(void)fill("SET other# $", 5000);
			(void)ask("FLUSHALL", 0, 0);
		}
		for (uint32_t i = 0; i < 3000; i++)
			(void)ask("SET last #", i, 0);
		/* A peak below 1 MiB starts no pass. */
		CU_ASSERT(nonzero_units() <= MIB / KV_UNIT_SIZE);
		CU_ASSERT_STRING_EQUAL(ask("GET last", 0, 0), "$8\r\n00002999\r\n");
		CU_ASSERT(flushes || strspn(ask("GET #", 50, 0) + strlen("$100\r\n"), "x") == 100);
		CU_ASSERT_STRING_EQUAL(
		    ask("EVALSHA 930269f31393d0be681588b6ab08dccee7d6bb67 0", 0, 0), ":1\r\n");
		end();
	}
}

static const struct unit_story stories[] = {
    {"values fit as in Redis", values_fit_as_in_redis},
    {"every kind of block moves", every_kind_of_block_moves},
    {"nodes find room", nodes_find_room},
    {"older versions move nothing", older_versions_move_nothing},
    {"a hopeless write is refused at last", a_hopeless_write_is_refused_at_last},
    {"large commands get a verdict", large_commands_get_a_verdict},
    {"compaction changes no content", compaction_changes_no_content},
    {"freed memory is zeroed", freed_memory_is_zeroed},
};

UNIT_MAIN("store_compact", stories)
