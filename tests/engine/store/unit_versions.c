/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Journals are replayed and snapshots are raw memory, so a released version of the commands must
 * keep every byte of its requests, replies and state. This hashes all three over a long random
 * history. The hash of version 0 was computed with the engine of release 0.2.0. A change that
 * moves the hash of a released version needs a new enum commands_version, not a new hash.
 * The same history shows that a checkpoint's digest depends on those bytes alone.
 */
#include "tests/engine/store/store_rig.h"
#include "tests/support/unit.h"

static struct store_rig rig;
static uint64_t seed;
static uint64_t hash;

static void
hash_add(const uint8_t *bytes, uint64_t size)
{
	for (uint64_t i = 0; i < size; i++)
		hash = (hash ^ bytes[i]) * 0x100000001b3;
}

/* `#` stands for a random digit. */
static const char forms[] =
    "SET k# ##;SET k## # PX ##;SETNX k# #;SETEX k# 1 #;PSETEX k# ## #;GETSET k# #;GETDEL k#;"
    "GETEX k# PX ##;GET k#;MGET k# k#;MSET k# # k### #;MSETNX k## # k## #;APPEND k# #;STRLEN k#;"
    "GETRANGE k# 0 #;SUBSTR k# 1 #;SETRANGE k# 1#### x;SETRANGE k# 2000000 x;INCR k#;DECR k#;"
    "INCRBY k# #;DECRBY k# #;INCRBYFLOAT k# #.#;DEL k# l# z#;UNLINK s# h#;EXISTS k#;TOUCH l#;"
    "TYPE z#;RENAME k# k#;RENAMENX l# l#;COPY z# z# REPLACE;SCAN ##;KEYS k#*;DBSIZE;RANDOMKEY;"
    "EXPIRE h# 1;PEXPIRE l# ##;EXPIREAT k# ##;PEXPIREAT k# #####;TTL k#;PTTL k#;EXPIRETIME k#;"
    "PEXPIRETIME k#;PERSIST k#;TIME;HSET h# # # ## #;HMSET h# # #;HSETNX h# # #;HGET h# #;"
    "HMGET h# # #;HGETALL h#;HKEYS h#;HVALS h#;HLEN h#;HSTRLEN h# #;HEXISTS h# #;HDEL h# #;"
    "HINCRBY h# # #;HINCRBYFLOAT h# # #.5;HSCAN h# 0;HRANDFIELD h# #;LPUSH l# # # #;LPUSHX l# #;"
    "RPUSH l# # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # # #;"
    "RPUSHX l# #;LPOP l# #;RPOP l#;LMPOP 2 l# l# LEFT;LLEN l#;LINDEX l# #;LSET l# # #;"
    "LRANGE l# 0 -1;LTRIM l# # -1;RPOPLPUSH l# l#;LMOVE l# l# LEFT RIGHT;LPOS l# #;"
    "LINSERT l# BEFORE # #;LREM l# 1 #;SADD s# # # # # # #;SREM s# #;SCARD s#;SISMEMBER s# #;"
    "SMISMEMBER s# # #;SMEMBERS s#;SPOP s#;SRANDMEMBER s# #;SMOVE s# s# #;SSCAN s# 0;"
    "SINTER s# s#;SUNION s# s#;SDIFF s# s#;SINTERSTORE s# s# s#;SUNIONSTORE s# s# s#;"
    "SDIFFSTORE s# s# s#;SINTERCARD 2 s# s#;ZADD z# # # # # # # #.# ##;ZINCRBY z# # #;ZREM z# #;"
    "ZCARD z#;ZSCORE z# #;ZMSCORE z# # #;ZRANK z# #;ZREVRANK z# #;ZCOUNT z# # #;"
    "ZLEXCOUNT z# [# +;ZRANGE z# 0 #;ZREVRANGE z# 0 #;ZRANGEBYSCORE z# # #;"
    "ZREVRANGEBYSCORE z# # #;ZRANGEBYLEX z# [# (#;ZREVRANGEBYLEX z# + [#;ZRANGESTORE z# z# 0 #;"
    "ZREMRANGEBYRANK z# # #;ZREMRANGEBYSCORE z# # #;ZREMRANGEBYLEX z# [# [#;ZPOPMIN z#;"
    "ZPOPMAX z#;ZMPOP 1 z# MIN;ZSCAN z# 0;ZRANDMEMBER z#;ZUNION 2 z# s#;ZINTER 2 z# z#;"
    "ZDIFF 2 z# z#;ZUNIONSTORE z# 2 z# z#;ZINTERSTORE z# 2 z# z#;ZDIFFSTORE z# 2 z# z#;"
    "ZINTERCARD 2 z# z#;";

static void
command_add(void)
{
	char text[128] = "";
	uint32_t at = toy_below(&seed, sizeof(forms) - 1);
	while (at > 0 && forms[at - 1] != ';')
		at--;
	for (uint32_t i = 0; forms[at + i] != ';'; i++) {
		text[i] = forms[at + i];
		if (text[i] == '#')
			text[i] = (char)('1' + toy_below(&seed, 9));
	}
	rig_add_text(&rig, text);
}

static void
list_run(uint8_t version, uint8_t flags)
{
	rig.op[2] = version;
	hash_add(rig.op, rig.op_size);
	(void)rig_run(&rig, flags);
	hash_add(rig.reply, KV_REPLY_HEADER_SIZE + rig.answer.data_size);
}

static uint64_t
history_hash(uint8_t version)
{
	uint8_t key[2] = {'s', '1'};
	uint8_t mark[16] = {0};
	struct command_argument watched[2] = {{key, 2}, {mark, 8}};
	seed = hash = 1;
	rig_open(&rig, 1 << 17);
	for (uint32_t i = 1; i <= 30000; i++) {
		rig_time(&rig, i);
		rig.reply_capacity = i % 7 == 0 ? 300 : APP_REPLY_SIZE_MAX;
		if (i % 20 == 0) {
			char *end;
			key[1] = (uint8_t)('0' + toy_below(&seed, 10));
			rig_add(&rig, COMMAND_MARK, watched, 1);
			list_run(version, 0);
			if (rig.answer.data[0] == '$') {
				watched[1].size =
				    (uint32_t)strtoul((const char *)rig.answer.data + 1, &end, 10);
				memcpy(mark, end + 2, watched[1].size);
			}
		} else if (i % 10 == 0) {
			rig_add(&rig, COMMAND_UNLESS, watched, 2);
		} else if (i % 101 == 0) {
			/* The commands that version 1 has added. */
			rig_add(&rig, (enum command_id)(COMMAND_ZINTERCARD + 1 + i % 2), NULL, 0);
		} else if (i % 2999 == 0) {
			rig_add_text(&rig, i % 2 == 0 ? "FLUSHDB" : "FLUSHALL");
		}
		for (uint32_t count = toy_below(&seed, 8); count > 0; count--)
			command_add();
		list_run(version, i % 3 == 0 ? COMMANDS_WHOLE : 0);
		if (i % 500 == 0) {
			kv_store_check(rig_store(&rig));
			hash_add(rig.state.base, rig.state.size);
		}
	}
	rig_close(&rig);
	printf("version %u: %#lx\n", version, hash);
	return hash;
}

static void
versions_keep_every_byte(void)
{
	CU_ASSERT_EQUAL(history_hash(0), 0x49d52fc1f864dea6);
	CU_ASSERT_EQUAL(history_hash(1), 0x224b4d2e286a4c3e);
}

/* The history has only short keys. */
static void
keys_keep_their_hashes(void)
{
	const struct kv_index index = {.seed = 5};
	uint8_t bytes[70];
	uint64_t sum = 0;
	for (uint32_t size = 0; size < sizeof(bytes); size++) {
		bytes[size] = (uint8_t)(37 * size + 200);
		struct kv_key key = kv_key(bytes, size);
		sum = sum * 31 + kv_index_hash(&index, &key) + key.head;
	}
	CU_ASSERT_EQUAL(sum, 0xf94270ce74ae97d5);
}

/* Brings `copy` up to date from the bytes alone, as a replica that has fetched them would be. */
static bool
roots_agree(struct state *copy, uint64_t seq)
{
	uint8_t roots[2][DIGEST_SIZE];
	for (uint64_t at = 0; at < copy->size; at += STATE_PAGE_SIZE) {
		if (memcmp(copy->base + at, rig.state.base + at, STATE_PAGE_SIZE) == 0)
			continue;
		state_modify(copy, copy->base + at, STATE_PAGE_SIZE);
		memcpy(copy->base + at, rig.state.base + at, STATE_PAGE_SIZE);
	}
	state_checkpoint(copy, seq, roots[0]);
	state_checkpoint(&rig.state, seq, roots[1]);
	state_release(&rig.state, seq);
	return memcmp(roots[0], roots[1], DIGEST_SIZE) == 0;
}

/* A sorted set of `members` makes the trees deep enough for pipelines to prefetch elements. */
static void
history_hashed_early(uint64_t memory_size, uint32_t members)
{
	struct state copy;
	seed = 1;
	rig_open_queued(&rig, memory_size, 1);
	const struct state_options options = {
	    .size = rig.state.size, .digester = {.burst = toy_digest_burst}};
	CU_ASSERT_EQUAL_FATAL(state_open(&copy, &options), 0);
	for (uint32_t i = 0; i < members; i++) {
		char text[32];
		snprintf(text, sizeof(text), "ZADD deep %u %u", i, i);
		(void)rig_ask(&rig, text);
	}
	CU_ASSERT(members == 0 || rig_store(&rig)->scores.header->levels > 2);
	for (uint32_t i = 1; i <= 600; i++) {
		rig_time(&rig, 5ull * i);
		for (uint32_t count = toy_below(&seed, 40); count > 0; count--)
			command_add();
		rig_add_text(&rig, i % 2 == 0 ? "ZADD deep 7" : "ZADD deep x 7");
		rig_add_text(&rig, i % 2 == 0 ? "ZADD deep 1 7" : "ZINCRBY deep 1 7");
		(void)rig_run(&rig, i % 9 == 0 ? COMMANDS_WHOLE : 0);
		if (i % 7 == 0)
			CU_ASSERT(state_rollback(&rig.state, i - 1));
		CU_ASSERT_FATAL(roots_agree(&copy, i));
	}
	kv_store_check(rig_store(&rig));
	state_close(&copy);
	rig_close(&rig);
}

/* A write that relies on an earlier command's state_modify() would leave a stale digest. */
static void
hashing_between_commands_keeps_the_root(void)
{
	history_hashed_early(1 << 17, 0);
	history_hashed_early(1 << 21, 4000);
}

static const struct unit_story stories[] = {
    {"versions keep every byte", versions_keep_every_byte},
    {"keys keep their hashes", keys_keep_their_hashes},
    {"hashing between commands keeps the root", hashing_between_commands_keeps_the_root},
};

UNIT_MAIN("store_versions", stories)
