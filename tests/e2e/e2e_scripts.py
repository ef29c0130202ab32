# SPDX-License-Identifier: Apache-2.0
"""Scripts and functions: compared with redis-server, and through the failure of a leader.

    [OSKR_SCRIPT_ROUNDS=N] e2e_scripts.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import hashlib
import os
import random
import shutil
import socket
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from clusters import stories
from clusters.checks import PATIENCE_S, Skipped, need
from clusters.clients import command
from clusters.processes import Process
from clusters.store import Store
import free_ports

SMALL = ("-m", "unreplicated", "--app-memory", "16")
ROUNDS = int(os.environ.get("OSKR_SCRIPT_ROUNDS", "400"))
CASES = Path(__file__).with_name("script_cases.txt")

# Lua's values as text, so that no difference is lost in a reply's conversion.
SHOW = """local function show(v)
  if type(v) ~= 'table' then return type(v) .. ':' .. tostring(v) end
  local parts = {}
  v.ignore_error_stats_update = nil -- internal to Redis
  for k, x in pairs(v) do parts[#parts + 1] = show(k) .. '=' .. show(x) end
  table.sort(parts)
  return '{' .. table.concat(parts, ',') .. '}'
end
"""


class Link:
    def __init__(self, link: socket.socket) -> None:
        self.link = link
        self.file = link.makefile("rb")

    def ask(self, *words: str) -> bytes:
        self.link.sendall(command(*(word.encode("latin-1") for word in words)))
        return self.reply()

    def reply(self) -> bytes:
        line = self.file.readline()
        need(line, "the connection was closed")
        if line[:1] in b"$=" and int(line[1:]) >= 0:
            return line + self.file.read(int(line[1:]) + 2)
        if line[:1] in b"*~%":
            count = int(line[1:]) * (2 if line[:1] == b"%" else 1)
            return line + b"".join(self.reply() for _ in range(count))
        return line


@contextmanager
def compared(folder: Path) -> Iterator[Callable[..., None]]:
    """Yields a function that sends a command to both servers, and wants the same bytes."""
    if shutil.which("redis-server") is None:
        raise Skipped("redis-server is not installed")
    port = free_ports.take()
    redis = Process(["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                     "--dir", folder], os.path.join(folder, "redis.log"))
    try:
        redis.wait_text("Ready to accept connections")
        with Store(folder, *SMALL) as store:
            ours = Link(store.connect())
            judge = Link(socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S))

            def same(*words: str) -> None:
                got, wanted = ours.ask(*words), judge.ask(*words)
                need(got == wanted or words[0] == "HELLO", f"{words!r}: {got!r}, not {wanted!r}")
            yield same
    finally:
        redis.end()


def cases_match_redis(folder: Path) -> None:
    with compared(folder) as same:
        for version in "23":
            same("HELLO", version)
            for line in CASES.read_text("utf-8").splitlines():
                if line and not line.startswith("--"):
                    words = line.replace("\\N", "\n").split(" | ")
                    same(*(words if words[0].isupper() else ["EVAL", words[0], "0"]))


def quoted(text: str) -> str:
    return "'" + "".join(c if c.isalnum() and c < "z" else f"\\{ord(c):03}" for c in text) + "'"


def some(draw: random.Random, parts: Sequence[str], most: int) -> str:
    return "".join(draw.choices(parts, k=draw.randint(0, most)))


def pattern_call(draw: random.Random) -> str:
    items = [*"aab1 ..**++--??(())^$[]%\0", "%a", "%D", "%s", "%w", "%p", "%z", "%Z", "%.", "%1",
             "%2", "()", "(a)", "(.-)", "(%w+)", "[a-c]", "[^a]", "[]a]", "[%d-]", "[^%]]", "[a-]",
             "%b()", "%baa", "%b", "%f[%w]", "%f[^a]", "%f", "%u", "%x", "%c", "%L"]
    subject, pattern = quoted(some(draw, "aaabB1 (.)]-\0\xe9", 9)), quoted(some(draw, items, 4))
    start = draw.randint(-11, 11)
    replacement = draw.choice([
        quoted(some(draw, ["x", "%0", "%1", "%2", "%%", "%"], 3)), "7", "{a = 'A', b = false}",
        "{a = {}}", "function(...) return select('#', ...) .. tostring(...) end", "nil"])
    return draw.choice([
        f"string.find({subject}, {pattern})", f"string.find({subject}, {pattern}, {start})",
        f"string.find({subject}, {pattern}, {start}, true)",
        f"string.match({subject}, {pattern}, {start})",
        f"string.gsub({subject}, {pattern}, {replacement})",
        f"string.gsub({subject}, {pattern}, {replacement}, {start})",
        f"(function() local r = {{}} for a, b in string.gmatch({subject}, {pattern}) do "
        "r[#r + 1] = {a, b} end return r end)()"])


def number(draw: random.Random) -> str:
    edge = draw.choice([-1, 1]) * 2 ** draw.choice([0, 5, 7, 8, 15, 16, 31, 32, 53, 63])
    return draw.choice([str(edge + draw.randint(-1, 1))] * 3 + ["0.5", "0.1", "1e300", "-1 / 0"])


def value(draw: random.Random, depth: int = 0) -> str:
    kinds = [number(draw), quoted(some(draw, 'ab/"\r\n\0\xff', 4)), "true", "false", "nil",
             f"string.rep('x', {draw.choice([31, 32, 255, 256])})"]
    if depth > 2 or draw.random() < 0.4:
        return draw.choice(kinds)
    if draw.random() < 0.6:
        count = draw.choice([0, 1, 2, 2, 2, 3, 16] if depth == 0 else [0, 2, 2])
        return "{" + ", ".join(value(draw, depth + 1) for _ in range(count)) + "}"
    key = draw.choice(["a", "ok", "err", "double", "map", "set", "big_number", "[3]", "[1.5]"])
    return f"{{{key} = {value(draw, depth + 1)}}}"


def packing_call(draw: random.Random) -> str:
    fields = [*"bBhHlLTiIfdxsc <>!", "i3", "I2", "i7", "c2", "c0", "!2", "!4", "Bc0"]
    layout = quoted(some(draw, fields, 4))
    data = quoted(some(draw, "\0\0\1\2a\x80\x91\x92\x81\xa1\xc0\xc3\xcc\xd1\xd9\xdc\xde\xe0", 20))
    values = ", ".join(draw.choice([number(draw)] * 5 + ["'abc'"]) for _ in range(4))
    return draw.choice([
        f"struct.pack({layout}, {values})", f"struct.size({layout})",
        f"struct.unpack({layout}, {data}, {draw.randint(0, 4)})",
        f"cmsgpack.pack({value(draw)})", f"cmsgpack.unpack(cmsgpack.pack({value(draw)}))",
        f"cmsgpack.unpack({data})", f"cmsgpack.unpack_one({data}, {draw.randint(0, 3)})",
        f"cmsgpack.unpack_limit({data}, {draw.randint(0, 3)}, {draw.randint(0, 3)})",
        f"cjson.decode(cjson.encode({value(draw)}))", f"redis.sha1hex(({data}):rep(9))",
        f"bit.tohex(bit.bxor({number(draw)}, 5), {draw.randint(-9, 9)})"])


def libraries_match_redis(folder: Path) -> None:
    draw = random.Random(1)
    with compared(folder) as same:
        for _ in range(ROUNDS):
            for call in (pattern_call(draw), packing_call(draw)):
                same("EVAL", f"{SHOW}return show({{{call}}})", "0")


def calls_match_redis(folder: Path) -> None:
    """Both directions of conversion, for each RESP version of the client and of the script."""
    draw = random.Random(2)
    calls = ["set K 1", "get K", "incr K", "del K", "mget K K", "hset K f 1", "hgetall K",
             "hmget K f g", "sadd K m", "smembers K", "zadd K 1.5 a 2 b", "zscore K a", "type K",
             "zrange K 0 -1 withscores", "zpopmin K", "zpopmin K 2", "zmpop 1 K min", "lpop K 2",
             "rpush K a b", "lmpop 1 K left", "xadd K 1-* f v", "xrange K - +", "select 1",
             "xread streams K 0", "xread block 0 streams K 0", "zmscore K a c", "ping", "get"]
    with compared(folder) as same:
        for _ in range(ROUNDS):
            same("HELLO", draw.choice("23"))
            begin = f"{SHOW}redis.setresp({draw.choice('23')}) "
            same("EVAL", f"{begin}return {value(draw)}", "0")
            parts = [f"redis.{draw.choice(['call', 'pcall'])}" +
                     str(tuple(draw.choice(calls).replace("K", draw.choice("abc")).split())
                         ).replace(",)", ")") for _ in range(2)]
            same(draw.choice(["EVAL", "EVAL", "EVAL_RO"]),
                 f"{begin}return {{show({parts[0]}), {parts[1]}}}", "0")


def dumps_are_restored(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        link = Link(store.connect())

        def expect(answer: bytes, *words: str) -> None:
            got = link.ask(*words)
            need(got.startswith(answer), f"{words}: {got!r}")
        library = "#!lua name={0}\nredis.register_function('{0}', function() return {1} end)"
        expect(b"$1", "FUNCTION", "LOAD", library.format("a", 1))
        expect(b"$1", "FUNCTION", "LOAD", library.format("b", 2))
        dump = link.ask("FUNCTION", "DUMP").split(b"\r\n", 1)[1][:-2].decode("latin-1")
        expect(b"+OK", "FUNCTION", "DELETE", "a")
        expect(b"$1", "FUNCTION", "LOAD", library.format("c", 3))
        expect(b"-ERR Library 'b' already exists", "FUNCTION", "RESTORE", dump)
        for size in range(len(dump)):
            expect(b"-ERR DUMP payload", "FUNCTION", "RESTORE", dump[:size], "FLUSH")
        expect(b"-ERR Function not found", "FCALL", "a", "0")
        expect(b"+OK", "FUNCTION", "RESTORE", dump, "REPLACE")
        expect(b":3", "FCALL", "c", "0")
        expect(b"+OK", "FUNCTION", "RESTORE", dump, "FLUSH")
        expect(b":1", "FCALL", "a", "0")
        expect(b"-ERR Function not found", "FCALL", "c", "0")


def undone_scripts_tell_nobody(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        link, waiter, subscriber = (Link(store.connect()) for _ in range(3))
        subscriber.ask("SUBSCRIBE", "news")
        waiter.link.sendall(command(b"BRPOP", b"jobs", b"0"))
        need(any(store.info("blocked_clients") == "1" for _ in range(1000)), "nobody waits")
        source = ("redis.call('publish', 'news', ARGV[1]) redis.call('lpush', 'jobs', ARGV[1]) "
                  "while ARGV[1] == 'undone' do end")
        need(b"units of work" in link.ask("EVAL", source, "0", "undone"), "it was not undone")
        link.ask("EVAL", source, "0", "kept")
        for other in (waiter, subscriber):
            got = other.reply()
            need(got.endswith(b"kept\r\n"), repr(got))


def replicas_agree_through_a_restart(folder: Path) -> None:
    """The reply shows offsets, table order and a random number, on which PBFT must agree."""
    source = ("local t = {[{}] = 1, [{}] = 2} local seen = tostring(next(t)) .. math.random() "
              "redis.call('set', 'seen', seen) return {redis.call('incr', 'n'), seen}")
    sha = hashlib.sha1(source.encode()).hexdigest()
    with Store(folder, "-m", "pbft", "--app-memory", "16", "--kill-leader-at", "1",
               "--restart-at", "2") as store:
        link = Link(store.connect())
        link.ask("SCRIPT", "LOAD", source)
        count = 0
        while count % 200 != 0 or "starts anew" not in store.process.text():
            count += 1
            need(link.ask("EVALSHA", sha, "0").startswith(b"*2\r\n:%d\r\n" % count), "a lost call")


if __name__ == "__main__":
    stories.main([cases_match_redis, libraries_match_redis, calls_match_redis, dumps_are_restored,
                  undone_scripts_tell_nobody, replicas_agree_through_a_restart])
