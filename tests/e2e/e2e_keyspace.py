# SPDX-License-Identifier: Apache-2.0
"""Keyspace notifications: compared with redis-server, and as replicated state.

    e2e_keyspace.py BUILD_FOLDER [STORY...]
"""
import contextlib
import random
import time
from pathlib import Path

from backup_rig import Servers, ask, oskr
from clusters import stories
from clusters.bundles import SMALL, Bundles
from clusters.checks import PATIENCE_S, need
from clusters.resp import Connection

STORE = ("-m", "vr", "--app-memory", 16, "--idle", "sleep")
SETTING = "notify-keyspace-events"
# A capital letter stands for one of its words; S, H, L, T, Z, X and P are keys of one type each.
WORDS = {kind: [f"{kind}1", f"{kind}2"] for kind in "SHLTZXP"}
WORDS |= {"K": [key for kind in "SHLTZX" for key in WORDS[kind]], "N": list("0123"),
          "B": list("01"), "D": ["left", "right"], "M": ["min", "max"], "I": ["-1", "0", "1", "5"]}
SHAPES = """set S N|set S N nx|set S N xx get|set S N ex 999|set S N keepttl|setnx S N|setex S 999 N
    |psetex S 999999 N|getset S N|getdel S|getex S|getex S persist|getex S ex 999|getex S exat 1
    |mset S N S N|msetnx S N S N|append S N|setrange S N N|incr S|decr S|incrby S N|decrby S N
    |incrbyfloat S N|setbit S 7 B|bitfield S set u1 7 B|bitop or S S S|pfadd P N|pfmerge P P|del P
    |del K K|unlink K K|rename S S|rename L L|renamenx Z Z|copy H H|copy T T db B replace|move K B
    |select B|expire K 999|pexpire K -1|expire K 999 nx|persist K|hset H N N|hmset H N N N N
    |hsetnx H N N|hdel H N N|hincrby H N N|hincrbyfloat H N N|lpush L N N|rpush L N N N|lpushx L N
    |rpushx L N|lpop L|rpop L N|lmpop 2 L L D count 2|lset L I N|ltrim L I I|rpoplpush L L
    |lmove L L D D|linsert L before N N|lrem L I N|blpop L 1|brpop L L 1|blmove L L D D 1
    |blmpop 1 1 L D|sort T store L|sadd T N N|srem T N N|spop T 9|spop T 0|smove T T N|lpop K
    |sinterstore T T T|sunionstore T T T|sdiffstore T T T|zadd Z N N N N|zadd Z gt N N|zrem Z N N
    |zadd Z incr N N|zincrby Z N N|zrangestore Z Z I I|zremrangebyrank Z I I|zremrangebylex Z - +
    |zremrangebyscore Z N N|zpopmin Z|zpopmax Z N|zmpop 1 Z M|bzpopmin Z 1|bzmpop 1 1 Z M
    |zunionstore Z 2 Z Z|zinterstore Z 2 Z Z|zdiffstore Z 2 Z Z|xadd X 1-* f N|xdel X 1-1
    |xadd X maxlen N 1-* f N|xtrim X maxlen N|xsetid X 1-999|xgroup create X B 0 mkstream
    |xgroup setid X B 0|xgroup destroy X B|xgroup createconsumer X B N|xgroup delconsumer X B N
    |xreadgroup group B N streams X >|xclaim X B N 0 1-0|xautoclaim X B N 0 0|xack X B 1-0
    |eval redis.call('set',KEYS[1],1)redis.call('del',KEYS[1]) 1 K|swapdb 0 1|get K"""


def subscriber(port: int, pattern: str = "*") -> Connection:
    link = Connection(port, PATIENCE_S)
    link.call("PSUBSCRIBE", pattern)
    return link


def heard(link: Connection) -> list[list[bytes]]:
    """Channels and payloads, up to the mark."""
    return list(iter(lambda: link.reply()[2:], [b"mark", b""]))


def events_of(port: int, flags: str, commands: list[list[str]]) -> list[list[list[bytes]]]:
    """Each command runs in a transaction, so that none blocks."""
    ask(port, ["FLUSHALL"], ["CONFIG", "SET", SETTING, flags])
    with subscriber(port) as listener:
        ask(port, *(words for command in commands
                    for words in (["MULTI"], command, ["PUBLISH", "mark", ""], ["EXEC"])))
        return [heard(listener) for _ in commands]


def events_match_redis(folder: Path, seeds: str = "8") -> None:
    with Servers(folder) as servers:
        ports = servers.embedded("store", *STORE), servers.redis("redis")
        names, wrong = set(), {}
        for seed in range(int(seeds)):
            draw = random.Random(seed)
            some = "".join(draw.sample("g$lshzxetdKE", 8))
            flags = ["KEA", "KAn", "EA", some][seed % 4]
            commands = [[draw.choice(WORDS.get(word, [word])) for word in shape.split()]
                        for shape in draw.choices(SHAPES.split("|"), k=2000)]
            for command, ours, theirs in zip(commands, *(events_of(port, flags, commands)
                                                         for port in ports)):
                names |= {event[1] for event in theirs if event[0].startswith(b"__keyspace")}
                # These create all keys first, so only each key's own events are in the same order.
                if "n" in flags and command[0] in ("mset", "msetnx", "smove", "move"):
                    for events in ours, theirs:
                        events.sort(key=lambda event: event[0])
                if ours != theirs:
                    wrong[command[0]] = f"seed {seed}: {command}: {ours}, not {theirs}"
            told = [ask(port, ["CONFIG", "GET", SETTING]) for port in ports]
            need("n" in flags or told[0] == told[1], f"{told}")  # Redis 7.0 omits n beside A.
        need(not wrong, "\n".join(wrong.values()))
        need(len(names) >= 55, f"only {len(names)} kinds of events")


def replicated(folder: Path, mode: str = "vr", count: str = "3") -> None:
    with Bundles(folder, mode, int(count), *SMALL) as cluster, Servers(folder) as servers:
        cluster.start(*cluster.members)
        cluster.settles(0)
        first, second, third = (cluster.redis[member] for member in cluster.members[:3])
        ask(first, ["CONFIG", "SET", SETTING, "Ex"])
        with subscriber(second) as one, subscriber(third) as other:
            ask(first, ["SET", "late", 1, "EX", 999])
            for db in 0, 7:
                begin = time.monotonic()
                ask(first, ["SELECT", db], ["SET", "k" * 5000, 1, "PX", 300])
                for link in one, other:
                    need(link.reply()[2:] == [b"__keyevent@%d__:expired" % db, b"k" * 5000], "key")
                print(f"an expiry of 300 ms was heard after {time.monotonic() - begin:.3f} s")
                need(0.29 < time.monotonic() - begin < 5, "an idle store announces it in time")
            ask(first, *(["SET", i, 1, "PX", 200] for i in range(20000)))
            need(sorted(int(one.reply()[3]) for _ in range(20000)) == list(range(20000)), "once")
        need(b"expired_keys:20002\r" in ask(second, ["INFO", "stats"])[0], "the count")
        need(b"expired_keys:0\r" in ask(third, ["CONFIG", "RESETSTAT"], ["INFO"])[1], "the reset")
        cluster.kill(*cluster.members)
        cluster.start(*cluster.members)
        cluster.settles(0)
        oskr("backup", "file", "--cluster", "bundles/clients")
        restored = servers.members("new", "vr", 3)
        oskr("restore", "file", "--cluster", "new/clients")
        for port in third, restored:
            need(ask(port, ["CONFIG", "GET", "notify*"])[0][1] == b"xE", "the setting is kept")


def refusals(folder: Path) -> None:
    with Servers(folder) as servers:
        port = servers.embedded("store", *STORE)
        ask(port, ["CONFIG", "SET", SETTING, "KA"],
            ["ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all", "-config|set"])
        with Connection(port, PATIENCE_S) as link, subscriber(port) as listener:
            need("not supported" in link.call("CONFIG", "SET", SETTING, "Km"), "misses")
            need("Invalid event" in link.call("CONFIG", "SET", SETTING, "K?"), "a wrong letter")
            link.call("AUTH", "app", "")
            need("NOPERM" in link.call("CONFIG", "SET", SETTING, ""), "permission")
            link.pipeline([["MULTI"], ["SET", "undone", 1], ["SETRANGE", "s", 1 << 26, 1], ["EXEC"],
                           ["SETRANGE", "s", 1 << 25, 1], ["PUBLISH", "mark", ""]])
            need(not heard(listener), "what is undone or refused announces nothing")
            # These exceed the mailbox. A pipeline waits, but a script cannot.
            link.pipeline([["INCR", "k" * 1000]] * 10000 + [["PUBLISH", "mark", ""]])
            need(len(heard(listener)) == 10000, "none is lost")
            link.call("EVAL", "for i = 1, 10000 do redis.call('incr', KEYS[1]) end", 1, "k" * 1000)
            with contextlib.suppress(ConnectionError):
                link.call("PUBLISH", "mark", "")
                need(False, f"a silent gap after {len(heard(listener))} events")
            need(link.call("GET", "k" * 1000) == b"20000", "the writes hold")


def repeated_for_space(folder: Path) -> None:
    """A write that needs the space of a key that was just deleted announces itself once."""
    script = "redis.call('del', 'list') return redis.call('hset', 'job', 'f', ARGV[1])"
    value = "x" * 300000
    for commands in ([["MULTI"], ["DEL", "list"], ["HSET", "job", "f", value], ["EXEC"]],
                     [["EVAL", script, 0, value]]):
        with Servers(folder) as servers:
            port = servers.embedded("store", *STORE)
            link, listener = Connection(port, PATIENCE_S), subscriber(port, "*[:m][ja][or][bk]")
            ask(port, ["CONFIG", "SET", SETTING, "KAn"], ["RPUSH", "list", *["x" * 3000] * 300])
            link.pipeline([["SET", i, "x" * 50000] for i in range(400)] + [["DEL", 0]])
            ask(port, *commands, ["PUBLISH", "mark", ""])
            need([event for _, event in heard(listener)] == [b"new", b"hset"], "the events")


if __name__ == "__main__":
    stories.main([events_match_redis, replicated, refusals, repeated_for_space])
