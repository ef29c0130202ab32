# SPDX-License-Identifier: Apache-2.0
"""What fixtures are filled with: every write command, and the cases at the store's limits."""
from __future__ import annotations

import time
from typing import Any

from clusters.checks import need
from clusters.resp import Command, Connection, Error

# Each command leaves a trace that no later one erases. `@` stands for a key prefix.
# Expiry times are about a century away.
EVERY_WRITE = """
SET @set v; SET @set w XX GET; SET @set x NX; SET @ex v EX 3000000000; SET @ex w KEEPTTL
SET @pxat v PXAT 5000000000123; SETNX @nx a; SETNX @nx b; SETEX @setex 3000000000 v
PSETEX @psetex 3000000000000 v; SET @getset a; GETSET @getset b; SET @getdel a; GETDEL @getdel
SET @getex a; GETEX @getex EXAT 5000000001; MSET @m1 1 @m2 2; MSETNX @m2 x @m3 x; MSETNX @m4 4 @m5 5
APPEND @append ab; APPEND @append cd; SETRANGE @range 3000 xyz; INCR @incr; DECR @decr
INCRBY @incrby 5; DECRBY @decrby 7; INCRBYFLOAT @float 0.1; INCRBYFLOAT @float 1e3
MSET @del 1 @unlink 2 @from 3 @fromnx 4; DEL @del; UNLINK @unlink; RENAME @from @m1
RENAMENX @fromnx @m2; RENAMENX @fromnx @tonx; MSET @e1 1 @e2 2 @e3 3 @e4 4 @e5 5
EXPIRE @e1 3000000000; PEXPIRE @e2 3000000000000; EXPIREAT @e3 5000000002
PEXPIREAT @e4 5000000000003; EXPIREAT @e4 4900000000 GT; EXPIRE @e5 -1; SETEX @kept 3000000000 v
PERSIST @kept; TOUCH @kept; RANDOMKEY
HSET @h a 1 b 2 c 3; HMSET @h d 4 e 5; HSETNX @h a 9; HSETNX @h f 6; HDEL @h b; HINCRBY @h c 10
HINCRBYFLOAT @h d 0.25; COPY @h @hcopy; EXPIREAT @hcopy 5000000004; HRANDFIELD @h
RPUSH @l a b c d e f g h i j k l m; LPUSH @l z y; LPOP @l; RPOP @l 2; LPUSHX @l p; RPUSHX @l q
LPUSHX @none p; RPUSHX @none q; LSET @l 3 B; LINSERT @l BEFORE e E; LREM @l 0 g
RPUSH @l2 1 2 3 4 5 6 7 8 9; LTRIM @l2 1 -2; LMPOP 2 @none @l2 LEFT COUNT 2; RPOPLPUSH @l2 @l3
LMOVE @l2 @l3 LEFT RIGHT; LPOP @none 2
SADD @s a b c d e f; SADD @s2 d e f g h; SREM @s a; SMOVE @s @s2 b; SINTERSTORE @si @s @s2
SUNIONSTORE @su @s @s2; SDIFFSTORE @sd @s @s2; SADD @sp 1 2 3 4 5 6 7 8 9; SRANDMEMBER @sp
SPOP @sp; SPOP @sp 3
ZADD @z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i 10 j 11 k 12 l; ZADD @z GT 0 l; ZINCRBY @z 0.5 e
ZREM @z f; ZPOPMIN @z; ZPOPMAX @z 2; ZMPOP 1 @z MIN; ZREMRANGEBYRANK @z 1 1
ZREMRANGEBYSCORE @z (7 8; ZADD @z2 0 a 0 b 0 c 0 d 0 e; ZREMRANGEBYLEX @z2 [a (c
ZRANGESTORE @zr @z 1 2; ZUNIONSTORE @zu 2 @z @z2 WEIGHTS 2 3; ZINTERSTORE @zi 2 @z @z2
ZDIFFSTORE @zd 2 @z @z2; ZADD @lex 3 a 1 b 4 c 2 d 0 e; ZRANGESTORE @lex2 @lex [b [d BYLEX
ZREMRANGEBYLEX @lex [b [c
MULTI; DECRBY @debit 10; INCRBY @credit 10; EXEC; MULTI; SET @discarded 1; DISCARD
"""
# What 0.3.0 added. `%` stands for a long name.
NEWER_WRITES = """
XADD @x 1-1 a 1; XADD @x 1-* b 2; XADD @x 2-0 c 3; XADD @x * d 4; XADD @x * e 5; XADD @x * f 6
XGROUP CREATE @x g 0; XGROUP CREATE @x late $; XGROUP CREATE @x gone 0; XGROUP DESTROY @x gone
XREADGROUP GROUP g ann COUNT 4 STREAMS @x >; XREADGROUP GROUP g bob COUNT 1 BLOCK 1 STREAMS @x >
XACK @x g 1-1; XCLAIM @x g bob 0 2-0; XAUTOCLAIM @x g cy 0 0 COUNT 1; XDEL @x 1-2
XGROUP CREATECONSUMER @x late dee; XGROUP CREATECONSUMER @x late ed; XGROUP DELCONSUMER @x late ed
XGROUP SETID @x late 2-0; XTRIM @x MINID 1-2; COPY @x @xcopy; XGROUP CREATE @xempty g $ MKSTREAM
XSETID @xempty 77-7; XADD @xcap MAXLEN 1 1-1 a 1; XADD @xcap MAXLEN 1 2-1 a 2
SETBIT @bits 100 1; BITFIELD @bits INCRBY u8 3 200 SET i5 20 -3; BITOP NOT @inverse @bits
PFADD @hll a b c d e; PFADD @hll2 d e f; PFMERGE @hll3 @hll @hll2; PFCOUNT @hll3
RPUSH @q 5 3 9 1 7 8 2; SORT @q DESC STORE @sorted; BLPOP @none @q 1; BRPOP @q 1
BLMOVE @q @q2 LEFT RIGHT 1; BRPOPLPUSH @q @q2 1; BLMPOP 1 1 @q LEFT; BLPOP @none 0.01
ZADD @bz 1 a 2 b 3 c 4 d; BZPOPMIN @bz 1; BZPOPMAX @bz 1; BZMPOP 1 1 @bz MIN; PUBLISH @news hello
SET @% long; HSET @longh % v; SADD @longs %a %b; ZADD @longz 1 %a 1 %b
SET @moved 1 EX 3000000000; MOVE @moved 15; COPY @x @x DB 1; SELECT 2; SET @swapped 1; SWAPDB 2 3
SELECT 4; SADD @flushed a; FLUSHDB; SET @after 1; SELECT 0
"""
SCRIPT = "return cjson.encode({'loaded'})"
SCRIPTS = [
    "redis.call('SET', KEYS[1], cmsgpack.pack({math.random(1e6), redis.call('TIME')}))",
    "for k in pairs({a = 1, b = 2, [{}] = 3}) do redis.call('APPEND', KEYS[1], tostring(k)) end",
    "redis.call('INCR', KEYS[1]); error('the write stays')",
    "while true do redis.call('INCR', KEYS[1]) end",
]
LIBRARY = """#!lua name=@
redis.register_function{function_name = '@', callback = function() return 7 end,
                        flags = {'no-writes'}}
redis.register_function('@_add', function(keys) return redis.call('INCRBY', keys[1], 7) end)"""


def parse(script: str) -> list[Command]:
    return [command.split() for command in script.strip().replace("\n", ";").split(";")]


def run(link: Connection, script: str) -> None:
    commands = parse(script)
    for command, reply in zip(commands, link.pipeline(commands)):
        need(not isinstance(reply, Error), f"{command}: {reply}")


def padded(tag: object, size: int) -> bytes:
    """A recognisable value that takes almost no room in a fixture."""
    mark = str(tag).encode()
    return mark + bytes(size - 2 * len(mark)) + mark


def transaction(link: Connection, commands: list[Command]) -> Any:
    return link.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]


def every_write(link: Connection, prefix: str) -> None:
    run(link, EVERY_WRITE.replace("@", prefix))
    link.call("SET", prefix.encode() + b"\0\xff\r\n", bytes(range(256)))


def newer_writes(link: Connection, name: str) -> None:
    run(link, NEWER_WRITES.replace("@", f"{name}:").replace("%", "long" * 15000))
    link.call("PFADD", f"{name}:dense", *range(5000))
    link.pipeline([["XADD", f"{name}:many", "*", "n", i] for i in range(300)])
    link.pipeline([["EVAL", script, 1, f"{name}:script{i}"] for i, script in enumerate(SCRIPTS)])
    link.call("SCRIPT", "LOAD", SCRIPT)
    link.call("FUNCTION", "LOAD", LIBRARY.replace("@", name))
    run(link, f"FCALL {name}_add 1 {name}:function")


def limits(link: Connection) -> None:
    """Transactions that hit a limit midway, which 0.2.0 leaves half done."""
    link.pipeline([["RPUSH", "drained", padded(i, 400000)] for i in range(3)])
    link.call("ZADD", "ranks", *[word for i in range(300) for word in (i, i)])
    cases: dict[str, list[Command]] = {
        "answer": parse("LRANGE drained 0 -1; DEL drained"),
        "work": parse("ZUNIONSTORE scratch 1 ranks; ZREMRANGEBYSCORE scratch 1 inf") * 400,
        "member": [["ZADD", "ranks", 1, b"m" * 1025]],
        "request": [["SET", "huge", bytes(2000000)]],
        "type": [["INCR", "ranks"]],
    }
    for name, commands in cases.items():
        transaction(link, [["INCR", f"{name}:before"], *commands, ["INCR", f"{name}:after"]])


def out_of_memory(link: Connection) -> None:
    """Which writes fit depends on the allocator and on when deleted collections are freed."""
    link.pipeline([["RPUSH", "garbage", *[bytes(100)] * 4000]] * 3)
    replies = link.pipeline([["SETRANGE", f"full:{i}", 200000, i] for i in range(48)])
    need(str(replies[-1]).startswith("OOM"), "the store is not full")
    transaction(link, parse("INCR oom:before; SETRANGE oom:order 500000 x; INCR oom:after"))
    link.call("DEL", "garbage")
    link.pipeline([["SETRANGE", f"refill:{i}", 100000, i] for i in range(12)])
    link.call("DEL", *[f"full:{i}" for i in range(12)])


def watches(link: Connection) -> None:
    """Transactions that commit, that abort, and that 0.2.0 aborts needlessly."""
    run(link, "SADD w:from a b; SADD w:to a; SET w:key 1")
    others = [f"w:other{i}" for i in range(300)]
    cases = {"untouched": ("w:key", "GET w:key"), "changed": ("w:key", "INCR w:key"),
             "smove": ("w:to", "SMOVE w:from w:to a"),
             "absent": (" ".join(f"w:absent{i}" for i in range(400)),
                        f"MSET {' 1 '.join(others)} 1; DEL {' '.join(others)}")}
    for name, (keys, between) in cases.items():
        run(link, f"WATCH {keys}; {between}; MULTI; INCR watch:{name}; EXEC")


def expiry(link: Connection, prefix: str) -> None:
    """Writes before and after a deadline, and expired keys that nothing has removed yet."""
    for script in ("MULTI; SET @saved 5 PX 50; INCR @saved; PERSIST @saved; SET @reborn 5 PX 50;"
                   "SADD @gone a; PEXPIRE @gone 50; SET @lock a PX 50; EXEC; WATCH @lock",
                   "MULTI; INCR @watched; EXEC; DBSIZE; INCR @reborn; SETNX @lock b; SADD @gone b;"
                   "SET @expired 1 PX 50"):
        run(link, script.replace("@", prefix))
        time.sleep(0.1)
