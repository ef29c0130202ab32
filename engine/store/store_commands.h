/* SPDX-License-Identifier: Apache-2.0 */
/* What each command does: one function, or one for a few that differ by their id. */
#ifndef OSKR_ENGINE_STORE_COMMANDS_H
#define OSKR_ENGINE_STORE_COMMANDS_H

struct store_call;

/* store_string.c */
void store_get(struct store_call *c);
void store_set_command(struct store_call *c);
void store_setnx(struct store_call *c);
void store_setex(struct store_call *c); /* and PSETEX */
void store_getset(struct store_call *c);
void store_getdel(struct store_call *c);
void store_getex(struct store_call *c);
void store_append(struct store_call *c);
void store_strlen(struct store_call *c);
void store_getrange(struct store_call *c); /* and SUBSTR */
void store_setrange(struct store_call *c);

/* store_many.c */
void store_mget(struct store_call *c);
void store_mset(struct store_call *c); /* and MSETNX */

/* store_number.c */
void store_incr(struct store_call *c);	 /* and DECR */
void store_incrby(struct store_call *c); /* and DECRBY */
void store_incrbyfloat(struct store_call *c);

/* store_keys.c */
void store_del(struct store_call *c);	 /* and UNLINK */
void store_exists(struct store_call *c); /* and TOUCH */
void store_type(struct store_call *c);
void store_rename(struct store_call *c); /* and RENAMENX */
void store_copy(struct store_call *c);
void store_randomkey(struct store_call *c);
void store_mark(struct store_call *c);
void store_unless(struct store_call *c);

/* store_scan.c */
void store_scan(struct store_call *c);
void store_keys(struct store_call *c);

/* store_databases.c */
void store_move(struct store_call *c);
void store_swapdb(struct store_call *c);
void store_flush(struct store_call *c);
void store_dbsize(struct store_call *c);
void store_usage(struct store_call *c);

/* store_expire.c */
void store_expire(struct store_call *c); /* and PEXPIRE, EXPIREAT, PEXPIREAT */
void store_ttl(struct store_call *c);	 /* and PTTL, EXPIRETIME, PEXPIRETIME */
void store_persist(struct store_call *c);
void store_time(struct store_call *c);
void store_resettime(struct store_call *c);

/* store_hashes.c */
void store_hset(struct store_call *c); /* and HMSET */
void store_hsetnx(struct store_call *c);
void store_hget(struct store_call *c);
void store_hmget(struct store_call *c);
void store_hgetall(struct store_call *c); /* and HKEYS, HVALS */
void store_hstrlen(struct store_call *c);
void store_hexists(struct store_call *c);
void store_hdel(struct store_call *c);
void store_hincrby(struct store_call *c);
void store_hincrbyfloat(struct store_call *c);
void store_hscan(struct store_call *c);
void store_hrandfield(struct store_call *c);
void store_hlen(struct store_call *c);

/* store_lists.c */
void store_push(struct store_call *c); /* LPUSH, RPUSH, LPUSHX, RPUSHX */
void store_pop(struct store_call *c);  /* LPOP, RPOP */
void store_llen(struct store_call *c);
void store_lindex(struct store_call *c);
void store_lset(struct store_call *c);
void store_lrange(struct store_call *c);
void store_ltrim(struct store_call *c);
void store_rpoplpush(struct store_call *c);
void store_lmove(struct store_call *c);

/* store_list_search.c */
void store_lpos(struct store_call *c);
void store_linsert(struct store_call *c);
void store_lrem(struct store_call *c);

/* store_sets.c */
void store_sadd(struct store_call *c);
void store_srem(struct store_call *c);
void store_scard(struct store_call *c);
void store_sismember(struct store_call *c); /* and SMISMEMBER */
void store_smembers(struct store_call *c);
void store_spop(struct store_call *c);
void store_srandmember(struct store_call *c);
void store_smove(struct store_call *c);
void store_sscan(struct store_call *c);

/* store_algebra.c */
void store_algebra(struct store_call *c);	/* SINTER, SUNION, SDIFF */
void store_algebra_store(struct store_call *c); /* SINTERSTORE, SUNIONSTORE, SDIFFSTORE */
void store_sintercard(struct store_call *c);

/* store_zset.c */
void store_zscore(struct store_call *c); /* and ZMSCORE */
void store_zcard(struct store_call *c);
void store_zrem(struct store_call *c);
void store_zscan(struct store_call *c);
void store_zrandmember(struct store_call *c);
void store_zpop(struct store_call *c); /* ZPOPMIN, ZPOPMAX */

/* store_zset_add.c */
void store_zadd(struct store_call *c); /* and ZINCRBY */

/* store_zset_range.c */
void store_zrange(struct store_call *c); /* ZRANGE, ZRANGEBYSCORE, ZRANGEBYLEX, and in reverse */
void store_zrangestore(struct store_call *c);
void store_zremrange(struct store_call *c); /* ZREMRANGEBYRANK, ...BYSCORE, ...BYLEX */
void store_zcount(struct store_call *c);    /* and ZLEXCOUNT */
void store_zrank(struct store_call *c);	    /* and ZREVRANK */

/* store_zset_algebra.c */
void store_zalgebra(struct store_call *c); /* ZINTER, ZUNION, ZDIFF, and those that store */
void store_zintercard(struct store_call *c);

/* store_bits.c, store_bitfield.c */
void store_setbit(struct store_call *c);
void store_getbit(struct store_call *c);
void store_bitcount(struct store_call *c);
void store_bitpos(struct store_call *c);
void store_bitop(struct store_call *c);
void store_bitfield(struct store_call *c);

/* store_hyperloglog.c */
void store_pfadd(struct store_call *c);
void store_pfcount(struct store_call *c);
void store_pfmerge(struct store_call *c);

/* store_sort.c, store_lcs.c, store_object.c */
void store_sort(struct store_call *c);
void store_lcs(struct store_call *c);
void store_object(struct store_call *c);
void store_memory(struct store_call *c);

/* store_mpop.c */
void store_mpop(struct store_call *c); /* LMPOP, ZMPOP */

#endif
