/* SPDX-License-Identifier: Apache-2.0 */
/* The table of commands. See command.h. */
#include "engine/store/command.h"

#include <assert.h>
#include <strings.h>

const struct command commands[COMMANDS_COUNT] = {
    [COMMAND_GET] = {"GET", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_SET] = {"SET", -3, 0, 1, 1, 1},
    [COMMAND_SETNX] = {"SETNX", 3, 0, 1, 1, 1},
    [COMMAND_SETEX] = {"SETEX", 4, 0, 1, 1, 1},
    [COMMAND_PSETEX] = {"PSETEX", 4, 0, 1, 1, 1},
    [COMMAND_GETSET] = {"GETSET", 3, 0, 1, 1, 1},
    [COMMAND_GETDEL] = {"GETDEL", 2, 0, 1, 1, 1},
    [COMMAND_GETEX] = {"GETEX", -2, 0, 1, 1, 1},
    [COMMAND_MGET] = {"MGET", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_MSET] = {"MSET", -3, 0, 1, -1, 2},
    [COMMAND_MSETNX] = {"MSETNX", -3, 0, 1, -1, 2},
    [COMMAND_APPEND] = {"APPEND", 3, 0, 1, 1, 1},
    [COMMAND_STRLEN] = {"STRLEN", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_GETRANGE] = {"GETRANGE", 4, COMMAND_READS, 1, 1, 1},
    [COMMAND_SETRANGE] = {"SETRANGE", 4, 0, 1, 1, 1},
    [COMMAND_INCR] = {"INCR", 2, 0, 1, 1, 1},
    [COMMAND_DECR] = {"DECR", 2, 0, 1, 1, 1},
    [COMMAND_INCRBY] = {"INCRBY", 3, 0, 1, 1, 1},
    [COMMAND_DECRBY] = {"DECRBY", 3, 0, 1, 1, 1},
    [COMMAND_INCRBYFLOAT] = {"INCRBYFLOAT", 3, 0, 1, 1, 1},
    [COMMAND_DEL] = {"DEL", -2, 0, 1, -1, 1},
    [COMMAND_UNLINK] = {"UNLINK", -2, 0, 1, -1, 1},
    [COMMAND_EXISTS] = {"EXISTS", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_TYPE] = {"TYPE", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_RENAME] = {"RENAME", 3, 0, 1, 2, 1},
    [COMMAND_RENAMENX] = {"RENAMENX", 3, 0, 1, 2, 1},
    [COMMAND_SCAN] = {"SCAN", -2, COMMAND_READS, 0, 0, 0},
    [COMMAND_KEYS] = {"KEYS", 2, COMMAND_READS, 0, 0, 0},
    [COMMAND_DBSIZE] = {"DBSIZE", 1, COMMAND_READS, 0, 0, 0},
    [COMMAND_RANDOMKEY] = {"RANDOMKEY", 1, 0, 0, 0, 0},
    [COMMAND_EXPIRE] = {"EXPIRE", -3, 0, 1, 1, 1},
    [COMMAND_PEXPIRE] = {"PEXPIRE", -3, 0, 1, 1, 1},
    [COMMAND_EXPIREAT] = {"EXPIREAT", -3, 0, 1, 1, 1},
    [COMMAND_PEXPIREAT] = {"PEXPIREAT", -3, 0, 1, 1, 1},
    [COMMAND_TTL] = {"TTL", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_PTTL] = {"PTTL", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_EXPIRETIME] = {"EXPIRETIME", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_PEXPIRETIME] = {"PEXPIRETIME", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_PERSIST] = {"PERSIST", 2, 0, 1, 1, 1},
    [COMMAND_FLUSHDB] = {"FLUSHDB", -1, 0, 0, 0, 0},
    [COMMAND_TIME] = {"TIME", 1, COMMAND_READS, 0, 0, 0},
    [COMMAND_MARK] = {NULL, 2, 0, 1, 1, 1},
    [COMMAND_UNLESS] = {NULL, -3, COMMAND_READS, 1, -1, 2},
    [COMMAND_FLUSHALL] = {"FLUSHALL", -1, 0, 0, 0, 0},
    [COMMAND_COPY] = {"COPY", -3, 0, 1, 2, 1},
    [COMMAND_TOUCH] = {"TOUCH", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_SUBSTR] = {"SUBSTR", 4, COMMAND_READS, 1, 1, 1},
    [COMMAND_HSET] = {"HSET", -4, 0, 1, 1, 1},
    [COMMAND_HMSET] = {"HMSET", -4, 0, 1, 1, 1},
    [COMMAND_HSETNX] = {"HSETNX", 4, 0, 1, 1, 1},
    [COMMAND_HGET] = {"HGET", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_HMGET] = {"HMGET", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_HGETALL] = {"HGETALL", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_HKEYS] = {"HKEYS", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_HVALS] = {"HVALS", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_HLEN] = {"HLEN", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_HSTRLEN] = {"HSTRLEN", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_HEXISTS] = {"HEXISTS", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_HDEL] = {"HDEL", -3, 0, 1, 1, 1},
    [COMMAND_HINCRBY] = {"HINCRBY", 4, 0, 1, 1, 1},
    [COMMAND_HINCRBYFLOAT] = {"HINCRBYFLOAT", 4, 0, 1, 1, 1},
    [COMMAND_HSCAN] = {"HSCAN", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_HRANDFIELD] = {"HRANDFIELD", -2, 0, 1, 1, 1},
    [COMMAND_LPUSH] = {"LPUSH", -3, 0, 1, 1, 1},
    [COMMAND_RPUSH] = {"RPUSH", -3, 0, 1, 1, 1},
    [COMMAND_LPUSHX] = {"LPUSHX", -3, 0, 1, 1, 1},
    [COMMAND_RPUSHX] = {"RPUSHX", -3, 0, 1, 1, 1},
    [COMMAND_LPOP] = {"LPOP", -2, 0, 1, 1, 1},
    [COMMAND_RPOP] = {"RPOP", -2, 0, 1, 1, 1},
    [COMMAND_LMPOP] = {"LMPOP", -4, 0, 0, 0, 0},
    [COMMAND_BLPOP] = {"BLPOP", -3, COMMAND_BLOCKS, 1, -2, 1},
    [COMMAND_BRPOP] = {"BRPOP", -3, COMMAND_BLOCKS, 1, -2, 1},
    [COMMAND_BRPOPLPUSH] = {"BRPOPLPUSH", 4, COMMAND_BLOCKS, 1, 2, 1},
    [COMMAND_BLMOVE] = {"BLMOVE", 6, COMMAND_BLOCKS, 1, 2, 1},
    [COMMAND_BLMPOP] = {"BLMPOP", -5, COMMAND_BLOCKS, 0, 0, 0},
    [COMMAND_BZPOPMIN] = {"BZPOPMIN", -3, COMMAND_BLOCKS, 1, -2, 1},
    [COMMAND_BZPOPMAX] = {"BZPOPMAX", -3, COMMAND_BLOCKS, 1, -2, 1},
    [COMMAND_BZMPOP] = {"BZMPOP", -5, COMMAND_BLOCKS, 0, 0, 0},
    [COMMAND_PUBLISH] = {"PUBLISH", 3, 0, 0, 0, 0},
    [COMMAND_SPUBLISH] = {"SPUBLISH", 3, 0, 0, 0, 0},
    [COMMAND_PUBSUB] = {"PUBSUB", -2, 0, 0, 0, 0}, /* advances the clock of kv_lease.h */
    [COMMAND_WAIT] = {NULL, -2, 0, 0, 0, 0},
    [COMMAND_COLLECT] = {NULL, -3, 0, 0, 0, 0},
    [COMMAND_LLEN] = {"LLEN", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_LINDEX] = {"LINDEX", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_LSET] = {"LSET", 4, 0, 1, 1, 1},
    [COMMAND_LRANGE] = {"LRANGE", 4, COMMAND_READS, 1, 1, 1},
    [COMMAND_LTRIM] = {"LTRIM", 4, 0, 1, 1, 1},
    [COMMAND_RPOPLPUSH] = {"RPOPLPUSH", 3, 0, 1, 2, 1},
    [COMMAND_LMOVE] = {"LMOVE", 5, 0, 1, 2, 1},
    [COMMAND_LPOS] = {"LPOS", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_LINSERT] = {"LINSERT", 5, 0, 1, 1, 1},
    [COMMAND_LREM] = {"LREM", 4, 0, 1, 1, 1},
    [COMMAND_SADD] = {"SADD", -3, 0, 1, 1, 1},
    [COMMAND_SREM] = {"SREM", -3, 0, 1, 1, 1},
    [COMMAND_SCARD] = {"SCARD", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_SISMEMBER] = {"SISMEMBER", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_SMISMEMBER] = {"SMISMEMBER", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_SMEMBERS] = {"SMEMBERS", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_SPOP] = {"SPOP", -2, 0, 1, 1, 1},
    [COMMAND_SRANDMEMBER] = {"SRANDMEMBER", -2, 0, 1, 1, 1},
    [COMMAND_SMOVE] = {"SMOVE", 4, 0, 1, 2, 1},
    [COMMAND_SSCAN] = {"SSCAN", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_SINTER] = {"SINTER", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_SUNION] = {"SUNION", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_SDIFF] = {"SDIFF", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_SINTERSTORE] = {"SINTERSTORE", -3, 0, 1, -1, 1},
    [COMMAND_SUNIONSTORE] = {"SUNIONSTORE", -3, 0, 1, -1, 1},
    [COMMAND_SDIFFSTORE] = {"SDIFFSTORE", -3, 0, 1, -1, 1},
    [COMMAND_SINTERCARD] = {"SINTERCARD", -3, COMMAND_READS, 0, 0, 0},
    [COMMAND_ZADD] = {"ZADD", -4, 0, 1, 1, 1},
    [COMMAND_ZINCRBY] = {"ZINCRBY", 4, 0, 1, 1, 1},
    [COMMAND_ZREM] = {"ZREM", -3, 0, 1, 1, 1},
    [COMMAND_ZCARD] = {"ZCARD", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZSCORE] = {"ZSCORE", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZMSCORE] = {"ZMSCORE", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANK] = {"ZRANK", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZREVRANK] = {"ZREVRANK", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZCOUNT] = {"ZCOUNT", 4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZLEXCOUNT] = {"ZLEXCOUNT", 4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANGE] = {"ZRANGE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZREVRANGE] = {"ZREVRANGE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANGEBYSCORE] = {"ZRANGEBYSCORE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZREVRANGEBYSCORE] = {"ZREVRANGEBYSCORE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANGEBYLEX] = {"ZRANGEBYLEX", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZREVRANGEBYLEX] = {"ZREVRANGEBYLEX", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANGESTORE] = {"ZRANGESTORE", -5, 0, 1, 2, 1},
    [COMMAND_ZREMRANGEBYRANK] = {"ZREMRANGEBYRANK", 4, 0, 1, 1, 1},
    [COMMAND_ZREMRANGEBYSCORE] = {"ZREMRANGEBYSCORE", 4, 0, 1, 1, 1},
    [COMMAND_ZREMRANGEBYLEX] = {"ZREMRANGEBYLEX", 4, 0, 1, 1, 1},
    [COMMAND_ZPOPMIN] = {"ZPOPMIN", -2, 0, 1, 1, 1},
    [COMMAND_ZPOPMAX] = {"ZPOPMAX", -2, 0, 1, 1, 1},
    [COMMAND_ZMPOP] = {"ZMPOP", -4, 0, 0, 0, 0},
    [COMMAND_ZSCAN] = {"ZSCAN", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_ZRANDMEMBER] = {"ZRANDMEMBER", -2, 0, 1, 1, 1},
    [COMMAND_ZUNION] = {"ZUNION", -3, 0, 0, 0, 0},
    [COMMAND_ZINTER] = {"ZINTER", -3, 0, 0, 0, 0},
    [COMMAND_ZDIFF] = {"ZDIFF", -3, 0, 0, 0, 0},
    [COMMAND_ZUNIONSTORE] = {"ZUNIONSTORE", -4, 0, 1, 1, 1},
    [COMMAND_ZINTERSTORE] = {"ZINTERSTORE", -4, 0, 1, 1, 1},
    [COMMAND_ZDIFFSTORE] = {"ZDIFFSTORE", -4, 0, 1, 1, 1},
    [COMMAND_ZINTERCARD] = {"ZINTERCARD", -3, COMMAND_READS, 0, 0, 0},
    [COMMAND_EVAL] = {"EVAL", -3, 0, 0, 0, 0},
    [COMMAND_EVALSHA] = {"EVALSHA", -3, 0, 0, 0, 0},
    [COMMAND_EVAL_RO] = {"EVAL_RO", -3, 0, 0, 0, 0},
    [COMMAND_EVALSHA_RO] = {"EVALSHA_RO", -3, 0, 0, 0, 0},
    [COMMAND_SCRIPT] = {"SCRIPT", -2, 0, 0, 0, 0},
    [COMMAND_SCRIPT_NEXT] = {NULL, 2, COMMAND_READS, 0, 0, 0},
    [COMMAND_FUNCTION] = {"FUNCTION", -2, 0, 0, 0, 0},
    [COMMAND_FCALL] = {"FCALL", -3, 0, 0, 0, 0},
    [COMMAND_FCALL_RO] = {"FCALL_RO", -3, 0, 0, 0, 0},
    [COMMAND_SETBIT] = {"SETBIT", 4, 0, 1, 1, 1},
    [COMMAND_GETBIT] = {"GETBIT", 3, COMMAND_READS, 1, 1, 1},
    [COMMAND_BITCOUNT] = {"BITCOUNT", -2, COMMAND_READS, 1, 1, 1},
    [COMMAND_BITPOS] = {"BITPOS", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_BITOP] = {"BITOP", -4, 0, 2, -1, 1},
    [COMMAND_BITFIELD] = {"BITFIELD", -2, 0, 1, 1, 1},
    [COMMAND_BITFIELD_RO] = {"BITFIELD_RO", -2, COMMAND_READS, 1, 1, 1},
    [COMMAND_PFADD] = {"PFADD", -2, 0, 1, 1, 1},
    [COMMAND_PFCOUNT] = {"PFCOUNT", -2, COMMAND_READS, 1, -1, 1},
    [COMMAND_PFMERGE] = {"PFMERGE", -2, 0, 1, -1, 1},
    [COMMAND_SORT] = {"SORT", -2, 0, 1, 1, 1},
    [COMMAND_SORT_RO] = {"SORT_RO", -2, COMMAND_READS, 1, 1, 1},
    [COMMAND_LCS] = {"LCS", -3, COMMAND_READS, 1, 2, 1},
    [COMMAND_OBJECT] = {"OBJECT", -2, COMMAND_READS, 2, 2, 1},
    [COMMAND_MEMORY] = {"MEMORY", -2, COMMAND_READS, 2, 2, 1},
    [COMMAND_XADD] = {"XADD", -5, 0, 1, 1, 1},
    [COMMAND_XLEN] = {"XLEN", 2, COMMAND_READS, 1, 1, 1},
    [COMMAND_XRANGE] = {"XRANGE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_XREVRANGE] = {"XREVRANGE", -4, COMMAND_READS, 1, 1, 1},
    [COMMAND_XDEL] = {"XDEL", -3, 0, 1, 1, 1},
    [COMMAND_XTRIM] = {"XTRIM", -4, 0, 1, 1, 1},
    [COMMAND_XSETID] = {"XSETID", -3, 0, 1, 1, 1},
    [COMMAND_XREAD] = {"XREAD", -4, COMMAND_READS | COMMAND_BLOCKS, 0, 0, 0},
    [COMMAND_XREADGROUP] = {"XREADGROUP", -7, COMMAND_BLOCKS, 0, 0, 0},
    [COMMAND_XGROUP] = {"XGROUP", -2, 0, 2, 2, 1},
    [COMMAND_XACK] = {"XACK", -4, 0, 1, 1, 1},
    [COMMAND_XPENDING] = {"XPENDING", -3, COMMAND_READS, 1, 1, 1},
    [COMMAND_XCLAIM] = {"XCLAIM", -6, 0, 1, 1, 1},
    [COMMAND_XAUTOCLAIM] = {"XAUTOCLAIM", -6, 0, 1, 1, 1},
    [COMMAND_XINFO] = {"XINFO", -2, COMMAND_READS, 2, 2, 1},
    [COMMAND_USAGE] = {NULL, 1, 0, 0, 0, 0},
    [COMMAND_RESETTIME] = {"OSKR.RESETTIME", 1, 0, 0, 0, 0},
    [COMMAND_MOVE] = {"MOVE", 3, 0, 1, 1, 1},
    [COMMAND_SWAPDB] = {"SWAPDB", 3, 0, 0, 0, 0},
};

enum { NAMES_SLOTS = 1024, NAME_SIZE_MAX = 32 };
static_assert(4 * COMMANDS_COUNT <= NAMES_SLOTS, "searches are short");

/* Ids by the hash of their names, with linear probing. Constant once main() runs. */
static uint16_t names[NAMES_SLOTS];

static uint32_t
name_slot(const char *name, uint32_t size)
{
	uint32_t hash = 0;
	for (uint32_t i = 0; i < size; i++)
		hash = hash * 31 + ((uint8_t)name[i] | 0x20u);
	return hash % NAMES_SLOTS;
}

__attribute__((constructor)) static void
names_fill(void)
{
	for (uint32_t id = 1; id < COMMANDS_COUNT; id++) {
		const char *name = commands[id].name;
		if (name == NULL)
			continue;
		uint32_t slot = name_slot(name, (uint32_t)strlen(name));
		while (names[slot] != COMMAND_NONE)
			slot = (slot + 1) % NAMES_SLOTS;
		names[slot] = (uint16_t)id;
	}
}

enum command_id
command_find(const char *name, uint32_t size)
{
	if (size > NAME_SIZE_MAX)
		return COMMAND_NONE;
	uint32_t slot = name_slot(name, size);
	for (; names[slot] != COMMAND_NONE; slot = (slot + 1) % NAMES_SLOTS) {
		const char *known = commands[names[slot]].name;
		if (strlen(known) == size && strncasecmp(known, name, size) == 0)
			break;
	}
	return (enum command_id)names[slot];
}

enum command_shape
command_shape(enum command_id id, uint32_t arguments_count)
{
	switch (id) {
	case COMMAND_LPOP:
	case COMMAND_RPOP:
		return arguments_count == 2 ? SHAPE_NULL_ARRAY : SHAPE_PAIRS;
	case COMMAND_LMPOP:
	case COMMAND_ZMPOP:
	case COMMAND_BLPOP:
	case COMMAND_BRPOP:
	case COMMAND_BLMPOP:
	case COMMAND_BZPOPMIN:
	case COMMAND_BZPOPMAX:
	case COMMAND_BZMPOP:
		return SHAPE_NULL_ARRAY;
	case COMMAND_EVAL:
	case COMMAND_EVALSHA:
	case COMMAND_EVAL_RO:
	case COMMAND_EVALSHA_RO:
	case COMMAND_FCALL:
	case COMMAND_FCALL_RO:
		return SHAPE_NESTED;
	case COMMAND_XRANGE:
	case COMMAND_XREVRANGE:
	case COMMAND_XCLAIM:
		return SHAPE_ENTRIES;
	case COMMAND_XREAD:
	case COMMAND_XREADGROUP:
		return SHAPE_STREAMS;
	case COMMAND_XPENDING:
		return SHAPE_PENDING;
	default:
		return SHAPE_PAIRS;
	}
}
