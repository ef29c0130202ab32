#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr backup, restore, import and export, with all servers on the loopback interface.

Usage: e2e_backup.py BUILD [STORY...]    `all-modes`: every mode and fixture
"""
import fcntl
import os
import random
import re
import signal
import socket
import struct
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from backup_rig import (LATER_MS, LIBRARY, SCRIPT_DIGEST, Servers, ask, contents, held_up, oskr,
                        same, sample)
from clusters import ROOT, stories
from clusters.checks import PATIENCE_S, until
from clusters.programs import build
from clusters.resp import Command, Connection
import free_ports
import modes

sys.path.append(str(ROOT / "tests/soak"))
import fixture  # noqa: E402

SAMPLE = ROOT / "tests/data/backup-1.oskr"
FIXTURES = ROOT / "tests/data/0.2.0"
MARKER = "oskr:unfinished-restore"
UNFINISHED, REFUSED = 1, 2


def at(port: int) -> str:
    return f"127.0.0.1:{port}"


def load(port: int, path: object) -> None:
    """Replaces all that a server has."""
    ask(port, ["FLUSHALL"], ["FUNCTION", "FLUSH"], ["SCRIPT", "FLUSH"])
    oskr("restore", path, "--front-end", at(port))


def stamps(folder: str) -> dict[Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_ctime_ns)
            for path in Path(folder).rglob("*")}


def round_trip(s: Servers) -> None:
    """redis-server -> raft, grown -> a file -> pbft -> redis-server."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, *sample(large=True))
    expected = contents(source)
    first = s.members("a", "raft", 3, memory=2)
    oskr("import", at(source), "-c", "a", status=REFUSED, says="too small")
    oskr("status", "a/clients", "--wait", PATIENCE_S)
    oskr("grow", 16, "a/clients")
    oskr("import", at(source), "-c", "a", says="cannot move 1 cached scripts")
    same(contents(first), expected)
    ask(first, ["SCRIPT", "LOAD", "return 'loaded'"])
    said = oskr("backup", "file", "-c", "a", says=f"{len(expected) - 1} keys, 1 function")
    assert oskr("backup", "--verify", "file").strip() in said
    assert Path("file").stat().st_mode & 0o077 == 0
    s.kill(*s.named("a-"))
    oskr("backup", "offline", "--data", "a-1", says=f"{len(expected) - 1} keys, 1 function")
    second = s.members("b", "pbft", 4, memory=24)
    oskr("restore", "file", "-c", "b")
    same(contents(second), expected)
    oskr("restore", "file", "-c", "b", status=REFUSED, says="not empty")
    oskr("export", at(target), "-c", "b")
    same(contents(target), expected)
    for port in second, target:
        assert ask(port, ["EVALSHA", SCRIPT_DIGEST, 0]) == [b"loaded"]
    oskr("export", at(target), "-c", "b", status=REFUSED, says="not empty")


def released_format(s: Servers) -> None:
    """The sample loads, also by a reader that knows only docs/operating/backup.md."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, *sample(large=False))
    load(target, SAMPLE)
    same(contents(target), contents(source))
    data = SAMPLE.read_bytes()
    assert data[:14] == b"oskr-backup 1\n"
    table = list(range(256))
    for _ in range(8):
        table = [crc >> 1 ^ (0x82F63B78 if crc & 1 else 0) for crc in table]
    crc, summed, offset, commands = 0xFFFFFFFF, 0, 14, b""
    while offset < len(data):
        kind, size = struct.unpack_from("<II", data, offset)
        offset += 8 + size
        for byte in data[summed:offset]:
            crc = table[(crc ^ byte) & 0xFF] ^ crc >> 8
        assert struct.unpack_from("<I", data, offset)[0] == crc ^ 0xFFFFFFFF
        commands += data[offset - size:offset] * (kind == 2)
        summed = offset = offset + 4
    ask(target, ["FLUSHALL"], ["FUNCTION", "FLUSH"])
    subprocess.run(["redis-cli", "-p", str(target), "--pipe"], input=commands, check=True,
                   capture_output=True)
    same(contents(target), contents(source))


def refusals(s: Servers) -> None:
    """Nothing changes."""
    port = s.members("a", "unreplicated", 1, memory=2)
    data = SAMPLE.read_bytes()
    middle = len(data) // 2
    for says, spoilt in [("cut off", data[:-1]), ("cut off", data[:middle]), ("cut off", b""),
                         ("damaged", data + b"\0"), ("no backup", b"x" * 100),
                         ("damaged", data[:middle] + b"\xff" + data[middle + 1:]),
                         ("later format", data.replace(b"backup 1", b"backup 2", 1))]:
        Path("bad").write_bytes(spoilt)
        oskr("backup", "--verify", "bad", status=REFUSED, says=says)
        oskr("restore", "bad", "-c", "a", status=REFUSED, says=says)
    source = s.redis("source", "--databases", 20)
    ask(source, *(["SET", str(i), "v" * 10000] for i in range(300)))
    oskr("import", at(source), "-c", "a", status=REFUSED, says="too small")
    ask(source, ["FLUSHALL"], ["SET", "fine", 1], ["SET", "huge", "v" * (2**26 + 1)],
        ["SADD", "wide", "m", "m" * (2**16 + 1)], ["SELECT", 16], ["SET", "beyond", 1])
    said = oskr("import", at(source), "-c", "a", status=REFUSED, says="--partial")
    assert '"huge"' in said and '"wide"' in said and "1 keys of databases above 15" in said, said
    assert contents(port) == {"libraries": []}
    oskr("import", at(source), "-c", "a", "--partial", says="imported 1 keys")
    assert ask(port, ["KEYS", "*"]) == [[b"fine"]]
    few = s.redis("few", "--databases", 4)
    oskr("restore", SAMPLE, "--front-end", at(few), status=REFUSED, says="database 7 is needed")
    assert ask(few, ["DBSIZE"]) == [0]
    Path("precious").write_text("notes", encoding="utf-8")
    oskr("backup", "precious", "-c", "a", status=REFUSED, says="is no backup")
    oskr("backup", "nowhere/file", "-c", "a", status=REFUSED, says="No such file")
    oskr("backup", "file", status=REFUSED, says="found no bundle")
    oskr("backup", "file", "--data", "a", status=REFUSED)
    oskr("backup", "file", "--data", "a-0", status=REFUSED, says="another process uses it")
    oskr("backup", "file", "-c", "a")
    before = Path("file").read_bytes()
    oskr("backup", "file", "-c", "a", "--peers", at(few), "--patience", 1, status=REFUSED,
         says="members were replaced")
    assert Path("file").read_bytes() == before and not list(Path().glob("file.*"))


def interruption(s: Servers) -> None:
    """A restore is killed once it has begun, and one fails for want of memory."""
    port = s.members("a", "unreplicated", 1, memory=64)
    ask(port, *(["RPUSH", f"list:{i % 50}", *[f"{i:01000}"] * 100] for i in range(200)))
    oskr("backup", "file", "-c", "a")
    with Connection(port, PATIENCE_S) as link:
        link.call("CLIENT", "SETNAME", "oskr-loader")
        while not link.call("EXISTS", MARKER):
            link.call("FLUSHALL")
            with subprocess.Popen(["oskr", "restore", "file", "-c", "a"]) as child:
                while child.poll() is None and link.call("DBSIZE") < 3:
                    pass
                child.kill()
    with Connection(port, PATIENCE_S) as link:
        for answer in link.pipeline([["LLEN", "list:0"], ["SET", "key", 1], ["DBSIZE"],
                                     ["BLPOP", "list:0", 0], ["EVAL", "return 1", 0],
                                     ["WATCH", "key"]]):
            assert str(answer).startswith("LOADING"), answer
        answers = link.pipeline([["UNWATCH"], ["MULTI"], ["GET", "key"], ["EXEC"]])
        assert str(answers[-1]).startswith("EXECABORT"), answers
    assert ask(port, ["EXISTS", MARKER], ["INFO"], ["TIME"])[0] == 1
    oskr("backup", "other", "-c", "a", status=REFUSED, says="unfinished load")
    oskr("restore", SAMPLE, "-c", "a", status=REFUSED, says="unfinished load")
    oskr("restore", "file", "-c", "a", says="starting over")
    assert ask(port, ["DBSIZE"], *(["LLEN", f"list:{i}"] for i in range(50))) == [50] + [400] * 50
    target = s.redis("target", "--maxmemory", "4mb")
    oskr("restore", "file", "--front-end", at(target), status=REFUSED, says="too small")
    oskr("export", at(target), "-c", "a", status=UNFINISHED, says="OOM")
    assert ask(target, ["EXISTS", MARKER], ["CONFIG", "SET", "maxmemory", 0])[0] == 1
    oskr("export", at(target), "-c", "a", says="exported 50 keys")


def overtaken_load(s: Servers) -> None:
    """A load is suspended, and goes on after its repetition has ended."""
    port, target = s.members("a", "unreplicated", 1), s.redis("target")
    ask(port, *(["RPUSH", f"list:{i % 50}", *[f"{i:01000}"] * 20] for i in range(200)))
    expected = contents(port)
    oskr("backup", "file", "-c", "a")
    for server, words in [(target, ["export", at(target), "-c", "a"]),
                          (port, ["restore", "file", "--front-end", at(port)]),
                          (port, ["restore", "file", "-c", "a"])]:
        with Connection(server, PATIENCE_S) as link:
            link.call("CLIENT", "SETNAME", "oskr-loader")
            caught = False
            while not caught:
                link.call("FLUSHALL")
                with subprocess.Popen(["oskr", *words]) as child:
                    while child.poll() is None and link.call("DBSIZE") < 3:
                        pass
                    child.send_signal(signal.SIGSTOP)
                    try:
                        caught = link.call("DBSIZE") < 40
                        if caught:
                            oskr(*words, says="starting over")
                    finally:
                        child.send_signal(signal.SIGCONT)
        assert child.returncode == UNFINISHED
        same(contents(server), expected)


def late_marker(s: Servers) -> None:
    """The target gets a key after the last check, and before the marker."""
    target = s.redis("target")
    ask(target, ["CLIENT", "PAUSE", PATIENCE_S * 1000, "WRITE"])
    with ThreadPoolExecutor() as pool:
        pool.submit(ask, target, ["RPUSH", "key", 1])
        until("the write", lambda: b"blocked_clients:1" in ask(target, ["INFO"])[0])
        restore = pool.submit(oskr, "restore", SAMPLE, "--front-end", at(target),
                              status=UNFINISHED, says="no longer empty")
        until("the marker", lambda: b"blocked_clients:2" in ask(target, ["INFO"])[0])
        ask(target, ["CLIENT", "UNPAUSE"])
        restore.result()
    assert ask(target, ["KEYS", "*"]) == [[b"key"]]


def dead_marker(s: Servers) -> None:
    """A killed load's marker arrives after its repetition has ended."""
    for port in s.members("a", "unreplicated", 1), s.redis("target"):
        with held_up(port, b"\r\nNX\r\n", "restore", SAMPLE, "--front-end", dies=True):
            oskr("restore", SAMPLE, "--front-end", at(port))
            expected = contents(port)
        assert ask(port, ["EXISTS", MARKER]) == [0]
        same(contents(port), expected)


def full_server(s: Servers) -> None:
    """It refuses transactions, so nothing could stop a delayed flush: none is sent."""
    source, target = s.members("a", "unreplicated", 1), s.redis("target", "--maxmemory", "4mb")
    ask(source, *(["SET", str(i), "v" * 10000] for i in range(800)))
    words = ["export", at(target), "-c", "a"]
    oskr(*words, status=UNFINISHED, says="OOM")
    ask(target, ["CONFIG", "SET", "maxmemory", "2mb"])
    oskr(*words, status=UNFINISHED, says="raise its maxmemory, or run FLUSHALL")
    assert b"flushall" not in ask(target, ["INFO", "commandstats"])[0]


def overtaken_eviction(s: Servers) -> None:
    """The server has evicted keys of a load that goes on after its repetition has ended."""
    source = s.members("a", "unreplicated", 1)
    ask(source, *(["SET", str(i), "v" * 10000, "PXAT", str(LATER_MS)] for i in range(800)),
        ["SELECT", 1], ["SET", "last", 1])
    target = s.redis("target", "--maxmemory", "4mb", "--maxmemory-policy", "volatile-lru")
    with held_up(target, b"\r\nlast\r\n", "export", "-c", "a", dies=False):
        ask(target, ["CONFIG", "SET", "maxmemory", 0])
        oskr("export", at(target), "-c", "a", says="starting over")
    same(contents(target), contents(source))


def later_eviction(s: Servers) -> None:
    """A load is delayed before or after its marker. Its repetition ends without FLUSHALL, and
    then the application's writes make the server evict keys."""
    for i, sign in enumerate([b"\r\nNX\r\n", b"\r\nLOAD\r\n"]):
        port = s.redis(f"target-{i}", "--maxmemory", "8mb", "--maxmemory-policy", "volatile-lru")
        with held_up(port, sign, "restore", SAMPLE, "--front-end", dies=False):
            ask(port, *[["FLUSHDB"]] * i)
            oskr("restore", SAMPLE, "--front-end", at(port))
            ask(port, *(["SET", str(key), "v" * 10000, "EX", "1000"] for key in range(1000)))
        assert ask(port, ["EXISTS", MARKER]) == [0], sign


def no_transactions(s: Servers) -> None:
    """A load does without them."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, *sample(large=False))
    for rule in "-watch", "-multi", "-exec":
        ask(target, ["ACL", "SETUSER", "default", "+@all", rule])
        load(target, SAMPLE)
        same(contents(target), contents(source))


def rewound_stream(s: Servers) -> None:
    """Its last id lies below a deleted one."""
    port = s.members("a", "unreplicated", 1)
    ask(port, ["XADD", "s", "5-1", "f", "v"], ["XDEL", "s", "5-1"], ["XSETID", "s", "1-0"])
    expected = contents(port)
    oskr("backup", "file", "-c", "a")
    load(port, "file")
    same(contents(port), expected)


def largest_field(s: Servers) -> None:
    """Its HSET fills an operation, so neither a longer name nor another command fits in that."""
    port = s.members("a", "unreplicated", 1)
    name, field, value = "n" * 21, "f" * 979, b"v" * 2**20
    ask(port, ["HSET", name, field, value], ["HSET", name, "a", 1, "z", 2],
        ["COPY", name, "n" * 200])
    oskr("backup", "file", "-c", "a")
    ask(port, ["FLUSHALL"])
    oskr("restore", "file", "-c", "a", says="restored 2 keys")
    for key in name, "n" * 200:
        assert ask(port, ["HMGET", key, field, "a", "z"], ["DBSIZE"]) == [[value, b"1", b"2"], 2]


def shortest_name(s: Servers) -> None:
    """The field came under the empty name, which another key has now."""
    port = s.members("a", "unreplicated", 1)
    field, value = "f" * 1000, b"v" * 2**20
    for name in "a", "b" * 21, "c" * 300:
        ask(port, ["HSET", "", field, value], ["HSET", "", "a", 1, "z", 2], ["RENAME", "", name])
    ask(port, ["SET", "", "v", "PXAT", LATER_MS])
    expected = contents(port)
    oskr("backup", "file", "-c", "a", says="4 keys")
    for way in ["-c", "a"], ["--front-end", at(port)]:
        ask(port, ["FLUSHALL"])
        oskr("restore", "file", *way)
        same(contents(port), expected)


def scripted_field(s: Servers) -> None:
    """A script writes a field whose command just fits an operation, and one that exceeds it."""
    port = s.members("a", "unreplicated", 1)
    script = "return redis.call('hset', '', ('f'):rep(ARGV[1]), ('v'):rep(2^20))"
    ask(port, ["EVAL", script, 0, 1000], ["EVAL", script, 0, 1001])
    expected = contents(port)
    oskr("backup", "file", "-c", "a")
    load(port, "file")
    same(contents(port), expected)


def reserved_name(s: Servers) -> None:
    """An application's key has the marker's name."""
    port, source = s.members("a", "unreplicated", 1), s.redis("source")
    writes: list[Command] = [["RPUSH", MARKER, "v"], ["SET", MARKER, ""], ["SET", MARKER, "v"]]
    for write in writes:
        for server in port, source:
            ask(server, ["FLUSHALL"], write, ["PEXPIREAT", MARKER, LATER_MS])
        expected = contents(port)[0, MARKER.encode()]
        backup = oskr("backup", "file", "-c", "a")
        oskr("restore", "file", "-c", "a", status=REFUSED, says="not empty")
        for verb, operand in ("restore", "file"), ("import", at(source)):
            ask(port, ["FLUSHALL"])
            named = re.search(r"copied as (\S+)", oskr(verb, operand, "-c", "a") + backup)
            assert named, backup
            same(contents(port), {"libraries": [], (0, named[1].encode()): expected})


def evicting_server(s: Servers) -> None:
    """It answers every write with OK."""
    source = s.members("a", "unreplicated", 1)
    ask(source, *(["SET", str(i), "v" * 10000, "PXAT", str(LATER_MS)] for i in range(800)))
    for policy in "volatile-lru", "allkeys-lru":
        target = s.redis(policy, "--maxmemory", "4mb", "--maxmemory-policy", policy)
        oskr("export", at(target), "-c", "a", status=UNFINISHED, says="evicted")
        ask(target, ["CONFIG", "SET", "maxmemory", 0])
        oskr("export", at(target), "-c", "a", says="starting over")
        assert ask(target, ["DBSIZE"]) == [800]


def last_eviction(s: Servers) -> None:
    """The data fits, but the commands that end the load take memory too. The server is asked
    nothing afterwards, since that could make it evict keys."""
    ask(s.members("a", "unreplicated", 1),
        *(["SET", str(i), "v" * 100, "PXAT", str(LATER_MS)] for i in range(30)))
    s.close()
    short, ample = 1 << 20, 2 << 20
    while ample - short > 4096:
        size = (short + ample) // 2
        port = s.redis("target", "--maxmemory", size, "--maxmemory-policy", "volatile-lru",
                       "--notify-keyspace-events", "Ee")
        with socket.create_connection(("127.0.0.1", port)) as link, link.makefile("rb") as events:
            link.sendall(b"SUBSCRIBE __keyevent@0__:evicted\r\n")
            events.readline()
            done = subprocess.run(["oskr", "export", at(port), "--data", "a-0"], check=False,
                                  capture_output=True)
            s.close()
            assert done.returncode != 0 or b"message" not in events.read(), size
        short, ample = (short, size) if done.returncode == 0 else (size, ample)
    assert 1 << 20 < short < ample < 2 << 20


def hidden_database(s: Servers) -> None:
    """The user may not SELECT, and then reads only some names."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, ["SET", "seen", 1], ["SELECT", 3], ["SET", "hidden", 1],
        ["ACL", "SETUSER", "default", "-select"])
    oskr("import", at(source), "--front-end", at(target), status=REFUSED, says="database 3")
    ask(source, ["FLUSHALL"], ["SET", "seen", 1],
        ["ACL", "SETUSER", "default", "resetkeys", "~seen", "~oskr:*"])
    oskr("import", at(source), "--front-end", at(target), says="imported 1 keys")


def one_database(s: Servers) -> None:
    """The user may SELECT database 3, but not return to database 0."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, ["SET", "key", 1])
    ask(target, ["ACL", "SETUSER", "default", "-select", "+select|3"])
    oskr("import", at(source), "--front-end", at(target), status=REFUSED, says="SELECT 0")


def reading_user(s: Servers) -> None:
    """It has the rights that the manual names, and so cannot list libraries."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, *sample(large=False), ["FUNCTION", "FLUSH"],
        ["ACL", "SETUSER", "anna", "on", ">secret", "~*", "+@read", "+select", "+ping", "+info",
         "+time"])
    Path("password").write_text("secret\n", encoding="utf-8")
    words = ["import", f"anna@{at(source)}", "--password-file", "password", "--front-end",
             at(target)]
    oskr(*words)
    same(contents(target), contents(source))
    ask(target, ["FLUSHALL"])
    ask(source, ["FUNCTION", "LOAD", LIBRARY])
    oskr(*words, status=REFUSED, says="1 function libraries")


def evicting_source(s: Servers) -> None:
    """The answers to the import count against its maxmemory."""
    source, target = s.redis("source", "--maxmemory-policy", "allkeys-lru"), s.redis("target")
    ask(source, *(["SET", str(i), "v" * 30000] for i in range(600)),
        ["CONFIG", "SET", "maxmemory", "23mb"])
    words = ["import", at(source), "--front-end", at(target)]
    oskr(*words, status=REFUSED, says="noeviction")
    assert ask(source, ["DBSIZE"], ["CONFIG", "SET", "maxmemory-policy", "noeviction"])[0] == 600
    oskr(*words, says="imported 600 keys")
    ask(target, ["FLUSHALL"])
    ask(source, ["CONFIG", "SET", "maxmemory-policy", "volatile-lru"])
    oskr(*words, says="imported 600 keys")
    ask(target, ["FLUSHALL"])
    ask(source, ["PEXPIREAT", 0, LATER_MS])
    oskr(*words, status=REFUSED, says="noeviction")
    ask(source, ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"])
    oskr(*words, "--partial", says="has evicted")


def replica_server(s: Servers) -> None:
    """It has no data until its master sends some, which then replaces all that it had."""
    master, target = s.redis("master", "--repl-diskless-sync-delay", 0), s.redis("target")
    ask(master, ["SET", "key", 1])
    replica = s.redis("replica", "--replicaof", "127.0.0.1", master, "--masterauth", "wrong",
                      "--replica-read-only", "no")
    words = ["import", at(replica), "--front-end", at(target)]
    oskr(*words, status=REFUSED, says="no link to its master")
    oskr("restore", SAMPLE, "--front-end", at(replica), status=REFUSED, says="is a replica")
    ask(replica, ["CONFIG", "SET", "masterauth", ""])
    until("the link", lambda: b"master_link_status:up" in ask(replica, ["INFO"])[0])
    oskr(*words, says="imported 1 keys")


def hidden_libraries(s: Servers) -> None:
    """FUNCTION has another name."""
    source, target = s.redis("source", "--rename-command", "FUNCTION", "other"), s.redis("target")
    ask(source, ["SET", "key", 1], ["other", "LOAD", LIBRARY])
    words = ["import", at(source), "--front-end", at(target)]
    oskr(*words, status=REFUSED, says="1 function libraries")
    oskr(*words, "--partial", says="imported 1 keys")


def unfit_servers(s: Servers) -> None:
    """Nothing changes."""
    empty, wide = s.redis("empty"), s.redis("wide", "--databases", 20)
    # A repeated load would flush this key.
    ask(wide, ["SELECT", 19], ["SET", "key", 1])
    oskr("restore", SAMPLE, "--front-end", at(wide), status=REFUSED, says="not empty")
    oskr("import", f"anna@{at(empty)}", "--front-end", at(empty), status=REFUSED,
         says="needs a password")
    node = s.redis("node", "--cluster-enabled", "yes", "--cluster-port", free_ports.take())
    for verb in "import", "export":
        said = oskr(verb, at(node), "--front-end", at(empty), status=REFUSED, says="Redis Cluster")
        assert said.count("\n") == 1, said


def expiring_streams(s: Servers) -> None:
    """Nobody writes, but keys vanish between the commands that read them."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, ["SET", "lasting", 1], ["EVAL", """for i = 1, 3000 do
        redis.call('XADD', i, '*', 'f', 'v') redis.call('PEXPIRE', i, i) end""", 0])
    assert "WARNING" not in oskr("import", at(source), "--front-end", at(target))
    assert ask(target, ["EXISTS", "lasting"]) == [1]


def saving_server(s: Servers) -> None:
    """A save resets its count of changes. The import's messages fill a pipe, which holds it up."""
    source, target = s.redis("source"), s.redis("target")
    ask(source, *(["XGROUP", "CREATE", f"{i:080}", "g" * 600, "0", "MKSTREAM"]
                  for i in range(1000)), ["SAVE"])
    with subprocess.Popen(["oskr", "import", at(source), "--front-end", at(target)],
                          stderr=subprocess.PIPE, text=True) as child:
        assert child.stderr and "cannot move" in child.stderr.readline()
        ask(source, ["SET", "late", 1], ["SAVE"])
        assert "WARNING" in child.stderr.read()


def idle_target(s: Servers) -> None:
    """The target drops the connection while the private copy is being made."""
    target = s.redis("target")
    os.mkfifo("pipe")
    with subprocess.Popen(["oskr", "restore", "pipe", "--front-end", at(target)]) as child:
        with open("pipe", "wb") as pipe:
            pipe.write(SAMPLE.read_bytes())
            pipe.flush()
            until("the target was checked",
                  lambda: b"cmd=function|list" in ask(target, ["CLIENT", "LIST"])[0])
            ask(target, ["CLIENT", "KILL", "TYPE", "normal"])
    assert child.returncode == 0 and ask(target, ["EXISTS", "stream"]) == [1]


def named_size(s: Servers) -> None:
    """A sorted set takes more room when it is loaded in order."""
    port = s.members("a", "unreplicated", 1, memory=4)
    numbers = random.Random(1)
    with Connection(port, PATIENCE_S) as link:
        while link.call("ZADD", "z", *(numbers.getrandbits(48) for _ in range(200))) == 100:
            pass
        count = link.call("ZCARD", "z")
    oskr("backup", "file", "-c", "a")
    ask(port, ["FLUSHALL"])
    named = re.search(r"to (\d+) MiB", oskr("restore", "file", "-c", "a", status=REFUSED))
    assert named and int(named[1]) <= 6, named
    oskr("status", "a/clients", "--wait", PATIENCE_S)
    oskr("grow", named[1], "a/clients")
    oskr("restore", "file", "-c", "a")
    assert ask(port, ["ZCARD", "z"]) == [count]


def size_for_scripts(s: Servers) -> None:
    """They may take only a share of the store."""
    ask(s.members("a", "unreplicated", 1),
        *(["SCRIPT", "LOAD", f"return {i}" + " " * 200000] for i in range(3)))
    oskr("backup", "file", "-c", "a")
    s.members("b", "unreplicated", 1, memory=2)
    named = re.search(r"to (\d+) MiB", oskr("restore", "file", "-c", "b", status=REFUSED))
    assert named
    oskr("status", "b/clients", "--wait", PATIENCE_S)
    oskr("grow", named[1], "b/clients")
    oskr("restore", "file", "-c", "b", says="3 scripts")


def other_seed(s: Servers) -> None:
    """Offline, from a snapshot and a journal: the index and SPOP depend on --seed."""
    port = s.embedded("cluster", "-m", "unreplicated", "--data", "data", "--app-memory", 8,
                      "--seed", 2**63 + 5)
    ask(port, ["SADD", "set", *range(100)])
    for i in range(100):
        ask(port, ["SET", "ballast", "v" * 300000], ["SET", i % 10, i], ["SPOP", "set", i % 2])
    expected = contents(port)
    s.close()
    oskr("backup", "file", "--data", "data")
    checker = s.redis("checker")
    load(checker, "file")
    same(contents(checker), expected)


def time_set_back(s: Servers) -> None:
    """The newest checkpoint is from a day ahead, and lacks the last write."""
    subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", "clock.so",
                    ROOT / "tests/soak/clock.c"], check=True)
    clock = Path("clock")
    clock.write_bytes(struct.pack("q", 86400))
    port, peer = free_ports.take(), free_ports.take()
    s.launch("cluster", "env", "LD_PRELOAD=./clock.so", "SOAK_CLOCK=clock", "oskr-cluster", "-m",
             "unreplicated", "--app-memory", 8, "--data", "data", "--listen", at(port),
             "--peer-listen", at(peer), "--checkpoint-interval", 256)
    ask(s.await_port(port), ["SET", "before", 1])
    backup = ["backup", "file", "-c", "data", "--front-end", at(port), "--peers", at(peer)]
    oskr(*backup, says=": 1 keys")
    with clock.open("r+b") as file:
        file.write(bytes(8))
    until("the reset", lambda: ask(port, ["OSKR.RESETTIME"])[0] > 80000 * 1000)
    ask(port, ["SET", "after", 1])
    oskr(*backup, says=": 2 keys")


def secured(s: Servers) -> None:
    """Passwords, a user and TLS."""
    subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -out cert"
                   " -keyout key -subj /CN=localhost".split(), check=True, capture_output=True)
    Path("password").write_text("secret\n", encoding="utf-8")
    tls = free_ports.take()
    plain = s.redis("redis", "--tls-port", tls, "--tls-cert-file", "cert", "--tls-key-file", "key",
                    "--tls-ca-cert-file", "cert", "--rename-command", "PEXPIRETIME", "")
    ask(plain, ["SET", "key", "v" * 500000, "EX", 1000], ["CONFIG", "SET", "requirepass", "other"],
        ["ACL", "SETUSER", "anna", "on", ">secret", "~*", "+@all"])
    port = s.embedded("cluster", "-m", "vr", "--app-memory", 8, "--requirepass-file", "password")
    url = f"rediss://anna@localhost:{tls}"
    target = ["--front-end", at(port), "--front-end-password-file", "password"]
    keys = ["--cacert", "cert", "--cert", "cert", "--cert-key", "key"]
    oskr("import", url, *target, *keys[2:], status=REFUSED, says="certificate")
    oskr("import", url, *target, *keys, status=REFUSED, says="needs a password")
    oskr("import", at(plain), *target, "--password-file", "password", status=REFUSED,
         says="WRONGPASS")
    assert "hidden" not in oskr("import", f"anna:hidden@{at(plain)}", status=REFUSED)
    oskr("import", url, *target, *keys, "--password-file", "password")
    size, left = ask(port, ["STRLEN", "key"], ["TTL", "key"], password="secret")
    assert size == 500000 and 1000 - 2 * PATIENCE_S < left <= 1000


def transfers(port: int, acknowledged: list[int], stop: threading.Event) -> None:
    """Keeps the sum of the accounts at 0, and counts the transactions."""
    with Connection(port, PATIENCE_S) as link:
        while not stop.is_set():
            commands: list[Command] = []
            for _ in range(4):
                commands += [["MULTI"], ["INCR", f"account:{random.randrange(100)}"],
                             ["SET", f"ballast:{random.randrange(500)}", random.randbytes(2000)],
                             ["DECR", f"account:{random.randrange(100)}"], ["INCR", "count"],
                             ["EXEC"]]
            acknowledged.append(link.pipeline(commands)[-1][-1])


def in_mode(s: Servers, name: str, instances: str = "1") -> None:
    """Idle, under load, and offline after kill -9."""
    count = modes.find(build(), name).replicas
    port, checker = s.members("a", name, count, instances=int(instances)), s.redis("checker")
    ask(port, ["SET", "last", "idle"])
    oskr("backup", "idle", "-c", "a", says=": 1 keys")
    acknowledged: list[int] = []
    stop = threading.Event()
    writer = threading.Thread(target=transfers, args=(port, acknowledged, stop))
    writer.start()
    try:
        until("some load", lambda: len(acknowledged) > 20)
        before = acknowledged[-1]
        oskr("backup", "busy", "-c", "a")
    finally:
        stop.set()
        writer.join()
    load(checker, "busy")
    counted, accounts = ask(checker, ["GET", "count"],
                            ["MGET", *map("account:{}".format, range(100))])
    assert int(counted) >= before and sum(int(account or 0) for account in accounts) == 0
    expected = contents(port) | {(0, b"last"): ("string", -1, b"write")}
    ask(port, ["SET", "last", "write"])
    s.kill(*s.named("a-"))
    whole = 0
    for i in range(count):
        files = stamps(f"a-{i}")
        oskr("backup", "offline", "--data", f"a-{i}", says="may be missing" * (count > 1))
        assert stamps(f"a-{i}") == files
        load(checker, "offline")
        whole += contents(checker) == expected
    assert whole > (count - 1) // 3, f"only {whole} directories have all acknowledged writes"


def unrecorded_proofs(s: Servers, name: str, *options: str) -> None:
    """A manifest does not say how requests were authenticated."""
    port = s.embedded("cluster", "-m", name, *options, "--data", "data", "--app-memory", 2,
                      "--request-auth", "none")
    ask(port, ["SET", "last", "write"])
    s.kill("cluster")
    oskr("backup", "file", "--data", "data", says=": 1 keys")


def later_epoch(s: Servers) -> None:
    """With the bundles of epoch 0."""
    port, checker = s.members("a", "raft", 3), s.redis("checker")
    ask(port, ["SET", "before", 1])
    oskr("protocol", "vr", "--admin", "a/admin", "--wait", PATIENCE_S)
    ask(port, ["SET", "after", 1])
    oskr("backup", "file", "-c", "a/admin", "--front-end", at(port), says=": 2 keys")
    ask(port, ["SET", "last", 1])
    s.kill(*s.named("a-"))
    said = [oskr("backup", f"file-{i}", "--data", f"a-{i}") for i in range(3)]
    whole = [i for i in range(3) if "(vr, epoch 1)" in said[i] and ": 3 keys" in said[i]]
    assert len(whole) >= 2, said
    load(checker, f"file-{whole[0]}")
    assert ask(checker, ["MGET", "before", "after", "last"]) == [[b"1"] * 3]
    # The kernel holds this lock while it has writes of a killed member.
    folder = os.open(next(Path(f"a-{whole[0]}").glob("replica-*/epoch-1-*")), os.O_RDONLY)
    fcntl.flock(folder, fcntl.LOCK_EX)
    oskr("backup", "early", "--data", f"a-{whole[0]}", status=REFUSED, says="last writes")
    os.close(folder)


def replica_processes(s: Servers) -> None:
    """oskr-replica, whose only client key is in use, with one replica down."""
    ports = [free_ports.take() for _ in range(4)]
    Path("c").write_text("f 1\n" + "".join(f"replica {at(port)}\n" for port in ports), "utf-8")
    subprocess.run([ROOT / "deploy/keygen.sh", "c", "4", "1"], check=True, capture_output=True)
    common = ["-m", "pbft", "-c", "c", "--slots", 16]
    for i, port in enumerate(ports):
        s.launch(f"r{i}", "oskr-replica", *common, "-i", i, "--workload", "store", "--app-memory",
                 8, "--batch", 8, "--peer-listen", at(port + free_ports.MEMBER_OFFSET))
    front = free_ports.take()
    s.launch("front", "oskr-client", *common, "--clients", 16, "--listen", at(front))
    ask(s.await_port(front), ["SET", "key", 1])
    s.kill("r3")
    oskr("backup", "file", "-c", "c", "--front-end", at(front), says=": 1 keys")


def released_data(s: Servers, name: str) -> None:
    """Offline from what 0.2.0 left, and online from an oskr-cluster that serves it."""
    header = fixture.unpack(FIXTURES / f"{name}.xz", Path("disks"))
    checker = s.embedded("checker", "-m", "unreplicated")

    def is_whole() -> bool:
        load(checker, "file")
        with Connection(checker, PATIENCE_S) as link:
            return fixture.contents(link) in header["allowed"]

    whole = []
    for data in sorted(Path("disks").glob("**/data")):
        oskr("backup", "file", "--data", data)
        whole.append(is_whole())
    assert any(whole), name
    if name == "vr-embedded":
        first = free_ports.take(3)
        port = s.embedded("cluster", "-m", "vr", "--data", "disks/data", *header["options"],
                          "--peer-listen", at(first))
        oskr("backup", "file", "-c", "disks/data", "--front-end", at(port), "--peers", at(first))
        assert is_whole()


STORIES = [round_trip, released_format, refusals, interruption, rewound_stream, largest_field,
           shortest_name, reserved_name, evicting_server, hidden_database, expiring_streams,
           saving_server, idle_target, named_size, other_seed, time_set_back, secured, later_epoch,
           replica_processes, scripted_field, evicting_source, replica_server, hidden_libraries,
           unfit_servers, size_for_scripts, overtaken_load, no_transactions, one_database,
           reading_user, late_marker, dead_marker, full_server, overtaken_eviction, later_eviction,
           last_eviction]


if __name__ == "__main__":
    cases = [story.__name__ for story in STORIES]
    cases += ["in_mode,hotstuff", "in_mode,neobft", "in_mode,nopaxos", "released_data,vr-embedded"]
    cases += ["in_mode,hotstuff,4", "unrecorded_proofs,mysticeti", "unrecorded_proofs,autobahn",
              "unrecorded_proofs,hotstuff2,--lanes", "unrecorded_proofs,pbft"]
    if sys.argv[2:3] == ["all-modes"]:
        sys.argv[2:3] = [f"in_mode,{name}" for name in modes.read(sys.argv[1])] + [
            f"released_data,{path.stem}" for path in sorted(FIXTURES.glob("*-*e[ds].xz"))]
    stories.main([*STORIES, in_mode, released_data, unrecorded_proofs], cases=cases,
                 setting=Servers)
