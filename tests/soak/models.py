# SPDX-License-Identifier: Apache-2.0
"""Clients that know what the store must hold. Each owns its keys, so its model is exact.

A write whose connection broke is in doubt: it may take effect once, at any later time, or never.
So is one that got UNCERTAIN. One that got NOQUORUM must never take effect.
"""
from __future__ import annotations

import random
from abc import ABC, abstractmethod
from array import array
from dataclasses import dataclass
from typing import Any

from clusters.checks import Failed, need
from clusters.resp import Command, Connection, Error, encode
from writes import parse

ABSENT = 0  # the version of a key that does not exist
TAG_SIZE = 10
LEASE_S = 12 * 3600
LONG_KEY = "@" + "k" * 3000
LEDGER_WRITES = (f"INCR {LONG_KEY}; XADD @stream * n 1; BITFIELD @bits INCRBY u32 3 1;"
                 "PFADD @distinct {}; SELECT 9; INCR @string; SELECT 0")
LEDGER_READS = (f"GET {LONG_KEY}; GET @script; XLEN @stream; BITFIELD_RO @bits GET u32 3;"
                "SELECT 9; GET @string; SELECT 0; PFCOUNT @distinct")
OUTAGE = ("NOQUORUM ", "UNCERTAIN ")


class AnswerLost(Exception):
    """The store says that it executed a command and forgot the answer, as it may after outages."""


class Unserved(Exception):
    """The front end had no quorum. The model has already taken note of what that means."""


def is_error(reply: Any, prefix: str | tuple[str, ...]) -> bool:
    return isinstance(reply, Error) and reply.startswith(prefix)


def read_served(reply: Any) -> Any:
    if is_error(reply, "NOQUORUM "):
        raise Unserved(reply)
    return reply


def answer(link: Connection) -> Any:
    reply = link.reply()
    if isinstance(reply, Error) and "answer is lost" in reply:
        raise AnswerLost
    return reply


def transact(link: Connection, commands: list[Command]) -> Any:
    """The results of a transaction, or all of its errors if it was refused as a whole."""
    link.send(b"".join(map(encode, [["MULTI"], *commands, ["EXEC"]])))
    replies = [answer(link) for _ in range(len(commands) + 2)]
    if isinstance(replies[-1], Error):
        return Error(" ".join(reply for reply in replies if isinstance(reply, Error)))
    errors = [result for result in replies[-1] if isinstance(result, Error)]
    need(not errors, f"torn transaction: EXEC went on after {errors}")
    return replies[-1]


class Model(ABC):
    acknowledged = 0  # writes
    refused = 0  # writes answered with OOM

    @abstractmethod
    def write(self, link: Connection) -> None:
        """Makes the next writes."""

    @abstractmethod
    def verify(self, link: Connection) -> None:
        """Reads all keys back."""


class Ledger(Model):
    """Each transaction advances a counter in a key of every type, so all must always be equal."""

    def __init__(self, name: str, oversteps: bool = False) -> None:
        self.name = name
        self.oversteps = oversteps  # every other transaction runs into a limit of the store
        self.attempts = 0
        self.count = 0
        self.in_doubt = 0
        self.all_types = False  # the release has scripts, streams, bits and databases

    def commands(self, script: str) -> list[Command]:
        return parse(script.replace("@", f"{self.name}:"))

    def write(self, link: Connection) -> None:
        self.attempts += 1
        middle = self.commands(f"EXPIRE @lease {LEASE_S}; SETRANGE @room 5000 x; DEL @room")
        excessive = self.oversteps and self.attempts % 2 == 0
        if excessive:
            middle += self.commands([
                f"SADD @room {'m' * 65537}",
                "SETRANGE @room 600000 x; GET @room; GET @room",
                f"SET @room {'x' * 2000000}",
                f"SADD @room {' '.join(map(str, range(1000)))}" + ";SUNIONSTORE @room @room" * 400,
            ][self.attempts // 2 % 4] + "; DEL @room")
        if self.all_types:
            middle += [*self.commands(LEDGER_WRITES.format(self.attempts)),
                       ["EVAL", "return redis.call('INCR', KEYS[1])", 1, f"{self.name}:script"]]
        self.in_doubt += 1
        results = transact(link, [
            *self.commands("INCR @string; INCR @lease; HINCRBY @hash n 1"), *middle,
            *self.commands(f"SADD @set {self.attempts}; SCARD @set; RPUSH @list x;"
                           "ZINCRBY @zset 1 n")])
        self.in_doubt -= not is_error(results, "UNCERTAIN ")
        if is_error(results, OUTAGE):
            raise Unserved(results)
        if isinstance(results, Error):
            need(excessive or "OOM" in results, f"{self.name}: unexpected error: {results}")
            self.refused += "OOM" in results
            self.verify(link)
        else:
            self.count += 1
            self.acknowledged += 1
            self.judge(results[:3] + results[-3:])

    def verify(self, link: Connection) -> None:
        results = transact(link, self.commands(
            "GET @string; GET @lease; HGET @hash n; SCARD @set; LLEN @list; ZSCORE @zset n"
            + f"; {LEDGER_READS}" * self.all_types))
        read_served(results)
        need(not isinstance(results, Error), f"{self.name}: unexpected error: {results}")
        if self.all_types:
            *results, bits, _, other, _, estimate = results
            results += [other, *bits]
            need(abs(estimate - int(results[0] or 0)) <= 1 + estimate // 20,
                 f"torn transaction: {self.name} estimates {estimate} beside {results}")
        self.judge(results)

    def judge(self, results: list[Any]) -> None:
        count, lease, *others = (int(result or 0) for result in results)
        found = f"{self.name} has the counters {results} after {self.count} transactions"
        need(set(others) == {count}, f"torn transaction: {found}")
        need(count >= self.count, f"lost write: {found}")
        need(count <= self.count + self.in_doubt, f"repeated or refused write applied: {found}")
        need(lease == count, f"key expired early: {found}")
        self.in_doubt -= count - self.count
        self.count = count


class Jobs(Model):
    """A script numbers jobs and queues them in a list and a stream; a worker blocks for both."""

    PUSH = ("local n = redis.call('INCR', KEYS[1]); redis.call('RPUSH', KEYS[2], n);"
            "redis.call('XADD', KEYS[3], n, 'n', n); return n")
    POPS = parse("BLMOVE jobs:queue jobs:done LEFT RIGHT 0.3;"
                 "XREADGROUP GROUP all one COUNT 1 BLOCK 300 STREAMS jobs:stream >")

    def __init__(self) -> None:
        # Of the pushes and of both kinds of pops: the last job seen, and calls in doubt.
        self.last = [0, 0, 0]
        self.in_doubt = [0, 0, 0]

    def start(self, link: Connection) -> None:
        need(link.call("XGROUP", "CREATE", "jobs:stream", "all", 0, "MKSTREAM") == "OK", "no group")

    def write(self, link: Connection) -> None:
        if job := self.call(link, 0, ["EVAL", self.PUSH, 3, "jobs:n", "jobs:queue", "jobs:stream"]):
            self.acknowledged += 1
            self.judge(0, job, 1)

    def work(self, link: Connection) -> None:
        if job := self.call(link, 1, self.POPS[0]):
            self.judge(1, int(job), 1)
        if streams := self.call(link, 2, self.POPS[1]):
            self.judge(2, int(streams[0][1][0][1][1]), 1)

    def call(self, link: Connection, kind: int, command: Command) -> Any:
        self.in_doubt[kind] += 1
        link.send(encode(command))
        reply = answer(link)
        self.in_doubt[kind] -= not is_error(reply, "UNCERTAIN ")
        if is_error(reply, OUTAGE):
            raise Unserved(reply)
        if isinstance(reply, Error):
            need("OOM" in reply, f"jobs: unexpected error: {reply}")
            self.refused += 1
            return None
        return reply

    def verify(self, link: Connection) -> None:
        results = read_served(transact(link, parse(
            "GET jobs:n; LRANGE jobs:done 0 -1; LRANGE jobs:queue 0 -1; XLEN jobs:stream;"
            "XPENDING jobs:stream all")))
        need(not isinstance(results, Error), f"jobs: unexpected error: {results}")
        count, done, queued, entries, pending = results
        need(list(map(int, done + queued)) == list(range(1, entries + 1)) and
             entries == int(count or 0), f"lost job: of {count}, {done[-5:]} and {queued[:5]}")
        for kind, last in enumerate([entries, len(done), pending[0]]):
            self.judge(kind, last, 0)

    def judge(self, kind: int, job: int, step: int) -> None:
        skipped = job - step - self.last[kind]
        need(0 <= skipped <= self.in_doubt[kind],
             f"lost job, or one taken twice: {job} after {self.last} in column {kind}")
        self.in_doubt[kind] -= skipped
        self.last[kind] = job


@dataclass(frozen=True)
class Shape:
    """What one connection writes."""
    keys: int
    size: int  # bytes of a value, at least TAG_SIZE
    depth: int = 1  # commands sent before any answer is read
    copies: int = 0  # further keys that get the value, by COPY in the same transaction
    sparse: bool = False  # values are made by SETRANGE: small commands that change many pages


class Strings(Model):
    """Writes each key once, then overwrites, deletes and reads at random.

    A value follows from its key and a version, so the model needs four bytes per key.
    """

    def __init__(self, name: str, shape: Shape, seed: int) -> None:
        self.shape = shape
        self.random = random.Random(seed)
        self.name = name.encode() + b":%07x"
        self.word = b"$%d\r\n%s\r\n" % (len(self.name % 0), self.name)
        self.versions = array("I", [ABSENT]) * shape.keys
        self.in_doubt: set[tuple[int, int]] = set()  # key and version
        self.stride = -(-shape.keys // shape.depth)  # also the number of steps in one pass
        self.steps = 0

    def stored_size(self) -> int:
        """Roughly the bytes that the keys take in the store."""
        present = self.shape.keys - self.versions.count(ABSENT)
        return present * (1 + self.shape.copies) * (self.shape.size + 64)

    def value(self, key: int, version: int) -> bytes:
        tag, size = b"%06x%04x" % (version, key & 0xffff), self.shape.size
        if self.shape.sparse:
            return tag + bytes(size - 2 * TAG_SIZE) + tag
        return (tag * (size // TAG_SIZE + 1))[:size]

    def batch(self, index: int) -> range:
        return range(index % self.stride, self.shape.keys, self.stride)

    def write(self, link: Connection) -> None:
        first_pass = self.steps < self.stride
        keys = self.batch(self.steps if first_pass else self.random.randrange(self.stride))
        self.steps += 1
        dice = 1 if first_pass else self.random.random()
        # Reading copies takes many batches, which would thin out the changes per checkpoint.
        if dice < 0.1 and not self.shape.copies:
            self.read(link, keys)
        else:
            self.change(link, keys, ABSENT if 0.1 <= dice < 0.15 else self.steps)

    def verify(self, link: Connection) -> None:
        count = max(1, (2 << 20) // (self.shape.size + 200))
        for first in range(0, self.shape.keys, count):
            self.read(link, range(self.shape.keys)[first:first + count])

    def erase(self, link: Connection) -> None:
        for first in range(0, self.shape.keys, 5000):
            self.change(link, range(self.shape.keys)[first:first + 5000], ABSENT)

    def change(self, link: Connection, keys: range, version: int) -> None:
        done, outage = 0, None
        try:
            if not self.shape.copies:
                self.send(link, keys, version)
                if version != ABSENT and link.skip(b"+OK\r\n" * len(keys)):
                    written = slice(keys.start, keys.stop, keys.step)
                    self.versions[written] = array("I", [version]) * len(keys)
                    self.acknowledged += len(keys)
                    return
            for key in keys:
                reply = self.copy(link, key, version) if self.shape.copies else answer(link)
                if is_error(reply, OUTAGE):
                    outage = reply
                    if is_error(reply, "UNCERTAIN "):
                        self.in_doubt.add((key, version))
                elif isinstance(reply, Error):
                    need("OOM" in reply and version != ABSENT, f"unexpected error: {reply}")
                    self.refused += 1
                else:
                    self.versions[key] = version
                    self.acknowledged += 1
                done += 1
        except (OSError, AnswerLost):
            self.in_doubt.update((key, version) for key in keys[done:])
            raise
        if outage:
            raise Unserved(outage)

    def send(self, link: Connection, keys: range, version: int) -> None:
        if version == ABSENT:
            form = b"*2\r\n$3\r\nDEL\r\n" + self.word
            link.send(b"".join([form % key for key in keys]))
        else:
            form = b"*3\r\n$3\r\nSET\r\n" + self.word + b"$%d\r\n%%s\r\n" % self.shape.size
            link.send(b"".join([form % (key, self.value(key, version)) for key in keys]))
        link.flush()

    def group(self, key: int) -> range:
        """The key and its copies."""
        return range(key, self.shape.keys * (1 + self.shape.copies), self.shape.keys)

    def copy(self, link: Connection, key: int, version: int) -> Any:
        first, *rest = [self.name % member for member in self.group(key)]
        if version == ABSENT:
            return transact(link, [["DEL", first, *rest]])
        value = self.value(key, version)
        commands: list[Command] = [["SET", first, value]]
        if self.shape.sparse:
            commands = [["SETRANGE", first, offset, value[:TAG_SIZE]]
                        for offset in (len(value) - TAG_SIZE, 0)]
        for name in rest:
            commands.append(["COPY", first, name, "REPLACE"])
        return transact(link, commands)

    def read(self, link: Connection, keys: range) -> None:
        get, bulk = b"*2\r\n$3\r\nGET\r\n" + self.word, b"$%d\r\n%%s\r\n" % self.shape.size
        members = [m for key in keys for m in self.group(key)] if self.shape.copies else keys
        link.send(b"".join([get % member for member in members]))
        link.flush()
        versions, width = self.versions, 1 + self.shape.copies
        expected = [bulk % self.value(key, versions[key]) * width if versions[key]
                    else b"$-1\r\n" * width for key in keys]
        if link.skip(b"".join(expected)):
            return
        for key in keys:
            for _ in range(width):
                self.judge(key, read_served(answer(link)))
        if self.shape.copies:
            # A transaction in doubt has taken effect, so now every copy must show it.
            self.read(link, keys)

    def judge(self, key: int, found: Any) -> None:
        try:
            version = ABSENT if found is None else int(found[:6], 16)
        except (TypeError, ValueError):
            version = ABSENT
        if found is not None and found != self.value(key, version):
            raise Failed(f"wrong value: {self.name % key!r} is {found!r:.100}")
        if version != self.versions[key]:
            need((key, version) in self.in_doubt,
                 f"lost write: {self.name % key!r} has version {version}, but "
                 f"{self.versions[key]} was acknowledged ({ABSENT}: no key)")
            if version != ABSENT:  # several deletions of one key may be in doubt
                self.in_doubt.remove((key, version))
            self.versions[key] = version
