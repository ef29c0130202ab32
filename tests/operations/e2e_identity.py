#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replicas never differ in silence, and no directory is trusted or discarded without evidence."""
import contextlib
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import mishaps
from clusters import programs, stories
from clusters.bundles import DEGRADED, NO_QUORUM, READY, SMALL, Bundles
from clusters.checks import PATIENCE_S, need
from clusters.resp import Connection
import modes


def started(folder, mode="raft"):
    c = Bundles(folder, mode, modes.find(programs.build(), mode).replicas, *SMALL)
    c.start(*c.members)
    c.reaches(READY)
    return c


def enters(c, member, state):
    c.until(f"{member} is {state}",
            lambda: c.status(member).get("reason", "").startswith(state + ":"))


def page(c, member, path):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://{c.address(member)}/{path}", timeout=PATIENCE_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def is_reported(c, member, state):
    enters(c, member, state)
    c.says(member, f"state {state}")
    need(page(c, member, "readyz")[0] == 503, "it is ready")
    need("\noskr_diverged 1" in page(c, member, "metrics")[1], "no metric")
    done = c.run("status")
    need(done.returncode != READY and f": {state}: " in done.stdout, done.stdout)


def journals(c, member):
    return {path: path.stat().st_mtime_ns for kind in ("journal", "snapshot")
            for path in c.data(member).rglob(f"{kind}-*")}


def state_alter(c, member, later=3):
    """The value is computed, so that no log has it."""
    door = c.members[0]
    c.cli(door, "eval", "redis.call('set', 'odd', string.rep('ab', 4) .. 'right')", 0)
    c.cli(door, "-r", later, "incr", "n")
    c.until("equal positions", lambda: len(found := {
        c.status(m)["replicas"][0]["position"] for m in c.processes}) == 1 and max(found) > later)
    mishaps.memory_alter(c.processes[member], b"ababababright", b"ababababwrong")
    # Only pages that are written are hashed again. If it shows sooner, there may be no answer.
    with Connection(c.redis[door], 3) as link, contextlib.suppress(TimeoutError):
        link.call("COPY", "odd", "copied")


def diverges(folder, mode, load="idle"):
    if mode.startswith("unreplicated"):
        return
    with started(folder, mode) as c:
        odd = c.members[0 if load == "leader" else -1]
        if load == "restarted":  # from snapshots, whose positions the next epoch does not reach
            c.cli(odd, "-r", 3000, "set", "filler", "x" * 20000)
            c.terminate(*c.members)
            c.start(*c.members)
            c.reaches(READY)
            c.change("key", "rotate", "admin")
            c.settles(1)
        # A rollback to a checkpoint before the value would compute it anew.
        state_alter(c, odd, 140 if mode in programs.modes_with("speculative") else 3)
        if load == "busy":
            c.cli(c.members[0], "-r", 300, "incr", "n")
        # There no answer rests on one replica, and the protocol replaces what it has speculated.
        if mode in ("zyzzyva", "neobft"):
            c.says(odd, "differs from the stable checkpoint")
            c.reaches(READY)
            return
        is_reported(c, odd, "diverged")
        before = journals(c, odd)
        c.put(c.members[1], "later")
        need(c.cli(odd, "get", "odd") == "ababababright", "the wrong value is served")
        if load == "leader":
            c.change("key", "rotate", "admin")
            need(journals(c, odd) == before, "its files were changed")
            c.change("key", "rotate", "admin")
            c.kill(odd)
            c.start(odd)
            c.until("it stays out", lambda: c.status(odd).get("diverged"))
            time.sleep(2)  # old journals are removed after a second
        need(journals(c, odd) == before, "its files were changed")


def dispute(folder):
    """Of two that differ neither serves, until the third decides."""
    with started(folder) as c:
        a, b, third = c.members
        c.terminate(third)
        state_alter(c, b)
        is_reported(c, a, "disputed")
        c.start(third)
        c.reaches(DEGRADED, "ready", "diverged", "ready")


def rollback(c):
    """B is down while A and C acknowledge writes. The power fails, and C returns from an image."""
    a, b, last = c.members
    c.cli(a, "rpush", "list", "first")
    mishaps.image_take(c.processes[last], c.data(last), c.folder / "image")
    c.terminate(b)
    need(c.cli(a, "-r", 30, "rpush", "list", "old").endswith("31"), "the writes")
    c.until("A has noted them", lambda: mishaps.journal_noted(c.data(a), 2) >= 30)
    c.kill(a, last)
    mishaps.image_restore(c.folder / "image", c.data(last))


def image_unnoticed(folder, mode, then=""):
    """A boots last. It says so and keeps the writes, and the manual's steps bring them back."""
    with started(folder, mode) as c:
        a, b, last = c.members
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        c.cli(b, "-r", 300, "incr", "n")
        if then == "epochs":
            c.change("key", "rotate", "admin")
            c.change("key", "rotate", "admin")
            c.kill(b, last)
            c.start(b, last)
        if then == "gone":
            c.kill(last)
        c.start(a)
        is_reported(c, a, "conflict")
        if then == "gone":
            c.start(last)
        time.sleep(2 * (then == "epochs"))  # old journals are removed after a second
        c.terminate(a)
        c.run("backup", "now.oskr").check_returncode()
        done = c.run("diff", c.data(a), "now.oskr", "--commands", "rescue.resp")
        need(done.returncode == 1 and done.stdout == '! 0 "list"\n> 0 "n"\n> 0 "key"\n', str(done))
        pipe(c, b, "rescue.resp")
        shutil.rmtree(c.data(a))
        c.start(a)
        c.reaches(READY)
        need(c.cli(a, "llen", "list") == "31", "the writes are not back")


def pipe(c, member, name):
    with open(name, "rb") as commands:
        subprocess.run(["redis-cli", "-p", str(c.redis[member]), "--pipe"], stdin=commands,
                       stdout=subprocess.DEVNULL, check=True)


def image_noticed(folder, mode):
    """A is there when the image boots, though it has restarted too. Its objection lasts."""
    with started(folder, mode) as c:
        a, b, last = c.members
        rollback(c)
        c.start(a, last)
        c.says(last, "state outdated")
        c.terminate(a, last)
        c.start(b, last)
        enters(c, last, "outdated")
        c.start(a)
        c.reaches(READY)
        need(c.cli(b, "llen", "list") == "31", "writes are lost")


def image_under_load(folder, mode):
    """No member was ever down, and the former leader boots last."""
    with started(folder, mode) as c:
        a, b, last = c.members
        mishaps.image_take(c.processes[last], c.data(last), folder / "image")
        with Connection(c.redis[a], PATIENCE_S) as link:
            count = 0
            while mishaps.journal_noted(c.data(b), 2) < 100:
                count = link.call("INCR", "n")
            c.kill(*c.members)
        mishaps.image_restore(folder / "image", c.data(last))
        c.start(b, last)
        enters(c, last, "outdated")
        c.start(a)
        c.reaches(READY)
        need(c.cli(b, "get", "n") == str(count), "writes are lost")


def volumes_missing(folder, mode):
    """First a quorum boots without its volumes, and then all do."""
    with started(folder, mode) as c:
        c.put(c.members[0], "kept")
        c.kill(*c.members)
        for member in c.members:
            c.data(member).rename(f"volume-{member}")
        for group in (c.members[:-1], c.members[-1:]):
            c.start(*group)
            for member in group if len(c.members) > 1 else []:
                enters(c, member, "outdated")
                c.says(member, "is its volume mounted?")
        if len(c.members) == 1:
            need(c.processes[member].wait(PATIENCE_S) == 2, "it serves an empty store")
        need(c.run("status").returncode == NO_QUORUM, "a new cluster")
        c.kill(*c.members)
        for member in c.members:
            mishaps.image_restore(Path(f"volume-{member}"), c.data(member))
        c.start(*c.members)
        c.holds(member, "kept")
        c.kill(*c.members)
        for member in c.members:
            shutil.rmtree(c.data(member))
            Path(c.bundle(member), "ran").unlink()
        c.start(*c.members)
        c.put(member, "a new cluster, on purpose")


def damaged_tail(folder, mode, size="10"):
    """Only A and C have the last write, and a bit of C's copy flips."""
    with started(folder, mode) as c:
        a, b, last = c.members
        c.terminate(b)
        c.put(a, value := "acknowledged" + "x" * int(size))
        c.kill(a, last)
        path = next(c.data(last).rglob("journal-0000"))
        # As after a crash under load, nothing says that the block was durable.
        path.with_name("parity-journal").unlink()
        with path.open("r+b") as file:
            content = file.read(1 << 20)
            file.seek(at := content.index(b"acknowledged"))
            file.write(b"c")
            if (following := content.find(b"OKJL", at)) > 0:
                file.seek(following)
                file.write(bytes(len(content) - following))
        c.start(b, last)
        enters(c, last, "outdated")
        c.terminate(last)
        c.start(last)
        c.says(last, "last block of its journal is damaged")
        enters(c, last, "outdated")
        c.start(a)
        c.reaches(READY)
        need(c.cli(b, "get", "key") == value, "the write is lost")


def diff_of_all_types(folder):
    """Equal contents with another history are equal; each change shows, and can be undone."""
    long = "k" * 300
    with started(folder) as c, Connection(c.redis[c.members[0]], PATIENCE_S) as link:
        def backup(name, lines):
            link.pipeline([line.split() for line in lines])
            c.run("backup", name).check_returncode()

        names = [f"m{i}" for i in range(600)]
        backup("one", ["SADD set " + " ".join(names), "HSET hash a 1 b 2", "RPUSH list a b",
                       "ZADD zset 1 a", "XADD stream 1-1 a b", f"SET {long} 1", "SET ttl 1",
                       "XADD empty MAXLEN 0 1-1 a b", "SELECT 3", "SET \"\x01 1", "SELECT 0"])
        backup("same", ["DEL set hash", "SADD set " + " ".join(names[::-1]), "HSET hash b 2 a 1"])
        need((done := c.run("diff", "one", "same")).returncode == 0, str(done))
        backup("two", ["SREM set m7", "HSET hash a 2 b 1", "LMOVE list list LEFT RIGHT",
                       "ZADD zset 2 a", "XGROUP CREATE stream g 0", f"INCR {long}",
                       "EXPIRE ttl 99999", "SELECT 3", "FLUSHDB"])
        done = c.run("diff", "one", "two", "--commands", "undo")
        need(set(done.stdout.splitlines()) == {r'< 3 "\x22\x01"', *(
            f'! 0 "{key}"' for key in f"set hash list zset stream ttl {long}".split())}, str(done))
        pipe(c, c.members[0], "undo")
        backup("three", [])
        need(c.run("diff", "one", "three").returncode == 0, "the commands do not undo it")
        for words in (["one"], ["one", "none"], ["undo", "one"], ["one", "two", "--commands=one"]):
            need((done := c.run("diff", *words)).returncode == 2, str(done))


if __name__ == "__main__":
    stories.main([diverges, dispute, image_unnoticed, image_noticed, image_under_load,
                  volumes_missing, damaged_tail, diff_of_all_types],
                 cases=["diverges,vr", "image_unnoticed,raft", "image_noticed,vr",
                        "volumes_missing,raft", "damaged_tail,raft", "diff_of_all_types"])
