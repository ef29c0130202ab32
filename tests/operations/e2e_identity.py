#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replicas never differ in silence, and no directory is trusted or discarded without evidence."""
import contextlib
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import mishaps
from clusters import programs, stories
from clusters.bundles import DEGRADED, NO_QUORUM, READY, SMALL, Bundles, host, status_of
from clusters.checks import PATIENCE_S, enough, need, until
from clusters.processes import Process
from clusters.resp import Connection
import free_ports
import modes


def started(folder, mode="raft", *options):
    c = Bundles(folder, mode, modes.find(programs.build(), mode).replicas, *SMALL, *options)
    c.start(*c.members, more=["--bootstrap", "all"])
    c.reaches(READY)
    return c


def started_ahead(folder, mode, seconds):
    (folder / "offset").write_bytes(seconds.to_bytes(8, "little"))
    programs.call("cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", "clock.so",
                  Path(__file__).resolve().parents[1] / "soak/clock.c")
    c = Bundles(folder, mode, 3, *SMALL)
    c.environment = {"LD_PRELOAD": str(folder / "clock.so"), "SOAK_CLOCK": str(folder / "offset")}
    c.start(*c.members)
    c.reaches(READY)
    return c


def time_reset(c):
    with (c.folder / "offset").open("r+b") as file:
        file.write(bytes(8))
    c.until("a reset", lambda: c.cli(c.members[0], "OSKR.RESETTIME").strip("0").isdigit())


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


def diverges(folder, mode, load="idle", *options):
    if mode.startswith("unreplicated"):
        return
    with started(folder, mode, *options) as c:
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


def embedded(folder, mode):
    """The replicas of one oskr-cluster are compared too."""
    port, http = free_ports.take(), host(free_ports.take())

    @contextlib.contextmanager
    def running(data):
        process = Process(["oskr-cluster", "-m", mode, "--data", data, "--app-memory", 16,
                           "--http", http, "--listen", host(port)], folder / "cluster.log")
        until("it is ready", lambda: status_of(http).get("ready"))
        with Connection(port, PATIENCE_S) as link:
            yield process, link
        process.terminate()
        need(process.wait(PATIENCE_S) == 0, process.last_words())

    def states():
        replicas = sorted(status_of(http)["replicas"], key=lambda replica: replica["index"])
        return [replica["state"] for replica in replicas]

    with running("data") as (process, link):
        link.call("EVAL", "redis.call('set', 'odd', string.rep('ab', 4) .. 'right')", 0)
        for _ in range(140):
            link.call("INCR", "n")
        mishaps.memory_alter(process, b"oddababababright", b"oddababababwrong", 1)
        link.call("SETRANGE", "odd", 0, "A")
        for _ in range(400 * (mode in programs.modes_with("speculative"))):
            link.call("INCR", "n")
        process.wait_text("state diverged", PATIENCE_S)
        odd = states().index("diverged")
        need(link.call("GET", "odd") == b"Ababababright", "the wrong value is served")
    with running("data"):
        until("it stays out", lambda: states()[odd] == "diverged" and status_of(http)["diverged"])
    shutil.rmtree(f"data/replica-{odd}")
    with running("data") as (_, link):
        until("all take part", lambda: link.call("INCR", "n") and set(states()) == {"up"})


def answers(c, member):
    with Connection(c.redis[member], 2) as link, contextlib.suppress(TimeoutError):
        return link.call("GET", "odd")


def dispute(folder, mode="raft", third_does="replay"):
    """Of two that differ neither serves, until the third decides."""
    with started(folder, mode) as c:
        a, b, third = c.members
        c.terminate(third)
        if third_does == "fetch":
            c.cli(a, "-r", 300, "incr", "n")
        state_alter(c, b, 140 if mode in programs.modes_with("speculative") else 3)
        is_reported(c, a, "disputed")
        need(not answers(c, a), "one side serves")
        c.start(third)
        if third_does == "fetch":  # it repeats the leader's state, which settles nothing
            is_reported(c, third, "disputed")
            alone = b if a in c.until("a leader", c.leaders) else a
            c.kill(third)
            c.start(third)
            is_reported(c, third, "disputed")
            need(not answers(c, third), "one side serves")
            c.terminate(alone)
            said = c.run("backup", "b.oskr", "--data", c.data(alone)).stderr
            need("has disputed" in said, said)
            c.put(third, "served")
            return
        c.reaches(DEGRADED, "ready", "diverged", "ready")
        need(c.cli(b, "get", "odd") == "ababababright", "the wrong value is served")


def rollback(c, late=False, count=30):
    """B is down while A and C acknowledge writes. The power fails, and C returns from an image."""
    a, b, last = c.members
    c.cli(b, "rpush", "list", "first")
    mishaps.image_take(c.processes[last], c.data(last), c.folder / "image")
    c.kill(b)
    if a not in c.processes:
        c.start(a)
        c.reaches(DEGRADED)
    with mishaps.notes_lost(c.data(a)) if late else contextlib.nullcontext():
        need(c.cli(a, "-r", count, "rpush", "list", "old").endswith(str(count + 1)), "the writes")
        c.until("A has noted them", lambda: late or mishaps.journal_noted(c.data(a), 2) >= count)
        c.kill(a, last)
    mishaps.image_restore(c.folder / "image", c.data(last))


def image_unnoticed(folder, mode, then="", late=""):
    """A boots last. It says so and keeps the writes, and the manual's steps bring them back."""
    with started(folder, mode) as c:
        a, b, last = c.members
        if then == "second":  # B and C have an earlier start that A has not seen
            c.terminate(*c.members)
            c.start(b, last)
            c.put(b, "early")
            c.cli(b, "del", "key")
        rollback(c, late == "late")
        c.start(b, last)
        c.put(b, "new")
        c.cli(b, "-r", 1200 if late else 300, "incr", "n")
        if then == "byzantine":  # only one member stays that knows of the start
            new = [free_ports.take(), free_ports.take()]
            c.change("protocol", "pbft", *map(c.address, [a, b, *new]), joining=new, leaving=[last])
            c.have_left(last)
        if then in ("epochs", "second"):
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


def last_write(folder, mode, then=""):
    """No disk says that A's last write was acknowledged. A saves it, or stops if it does know."""
    with started(folder, mode) as c:
        a, b, last = c.members
        rollback(c, late=True, count=1)
        c.start(b, last)
        c.reaches(DEGRADED)
        if then == "epochs":
            c.change("key", "rotate", "admin")
        c.start(a)
        c.until("a report", lambda: c.status(a).get("diverged")
                or "without its last writes" in c.processes[a].text())
        if not c.status(a)["diverged"]:
            c.reaches(READY)
            pipe(c, b, next(c.data(a).glob("rollback-*.resp")))
            need(c.cli(a, "lrange", "list", 0, -1) == "first\nold", "the write is not back")


def power_cuts(folder, mode):
    """Without an image nobody stops, although the leader's last batches may be dropped."""
    with started(folder, mode) as c:
        for _ in range(3):
            late = c.until("a leader", c.leaders)[0]
            with Process(["redis-benchmark", "-p", c.redis[late], "-c", 8, "-l", "incr", "n"],
                         folder / "load.log"):
                time.sleep(0.3)
                c.kill(*(others := [member for member in c.members if member != late]))
                c.kill(late)
            c.start(*others)
            c.put(others[0], "later")
            c.start(late)
            c.reaches(READY)


def ended_epoch(folder, mode, reset=""):
    """B and an image of C acknowledge a write in an epoch that A and C had ended."""
    with started_ahead(folder, mode, 86400) if reset else started(folder, mode) as c:
        a, b, last = c.members
        if reset:
            c.put(a, "tomorrow")
            time_reset(c)
        c.put(a, "old")
        c.terminate(b)
        mishaps.image_take(c.processes[last], c.data(last), folder / "image")
        c.change("key", "rotate", "admin")
        c.kill(a, last)
        mishaps.image_restore(folder / "image", c.data(last))
        c.start(b, last)
        c.put(b, "forked")
        c.start(a)
        for member in b, last:
            is_reported(c, member, "conflict")
        c.terminate(b)
        need(c.run("backup", "--data", c.data(b), "b.oskr").returncode == 0, "no backup")
        need(b"forked" in Path("b.oskr").read_bytes(), "the write is overwritten")


def ended_long_ago(folder, mode, then=""):
    """The same, but the next epoch has run on when B and C hear of it."""
    with started(folder, mode) as c:
        a, b, last = c.members
        c.put(a, "old")
        c.terminate(b)
        mishaps.image_take(c.processes[last], c.data(last), folder / "image")
        c.add(2)
        c.cli(a, "-r", 300, "incr", "n")
        c.kill(a, *c.members[2:])
        mishaps.image_restore(folder / "image", c.data(last))
        c.start(b, last)
        c.put(b, "forked")
        c.cli(b, "-r", 300, "incr", "n")
        c.terminate(b, last)
        c.start(a, *c.members[3:])
        c.put(a, "later")
        c.cli(a, "-r", 600, "incr", "n")
        if then == "epochs":
            c.change("key", "rotate", "admin")
            shutil.copy("bundles/admin/chain", c.bundle(b))  # B knows at its start, and C does not
        c.start(b, last)
        for member in b, last:
            is_reported(c, member, "conflict")


def late_network(folder):
    """A starts before its network, so it fetches the state before it hears the evidence."""
    with Bundles(folder, "raft", 3, *SMALL) as c:
        c.environment = {"LD_PRELOAD": str(programs.build() / "tests/operations/offline.so")}
        a, b, last = c.members
        c.start(*c.members)
        c.reaches(READY)
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        for _ in range(2):
            c.change("key", "rotate", "admin")
        shutil.copy("bundles/admin/chain", c.bundle(a))
        Path("offline").touch()
        c.start(a)
        time.sleep(3.3)  # its calls back off
        Path("offline").unlink()
        is_reported(c, a, "conflict")


def late_rack(folder):
    """Two late members hear each other first, which clears neither."""
    with Bundles(folder, "raft", 5, *SMALL) as c:
        c.environment = {"LD_PRELOAD": str(programs.build() / "tests/operations/offline.so")}
        late, rest = c.members[:2], c.members[2:]
        c.start(*c.members)
        c.reaches(READY)
        c.put(rest[0], "first")
        mishaps.image_take(c.processes[rest[0]], c.data(rest[0]), folder / "image")
        c.kill(*rest[1:])
        c.cli(late[0], "-r", 30, "rpush", "list", "old")
        time.sleep(1.5)
        c.kill(*late, rest[0])
        mishaps.image_restore(folder / "image", c.data(rest[0]))
        c.start(*rest)
        c.put(rest[0], "new")
        for _ in range(2):
            c.change("key", "rotate", "admin")
        for member in late:
            shutil.copy("bundles/admin/chain", c.bundle(member))
        for member in rest:
            Path(f"offline-{member + 100}").touch()
        c.start(*late)
        time.sleep(3.3)  # their calls back off
        for path in folder.glob("offline-*"):
            path.unlink()
        for member in late:
            is_reported(c, member, "conflict")


def evidence_gone(folder, mode):
    """Nobody remembers A's epoch. It rejoins, but only once it has a copy that can be rescued."""
    with started(folder, mode) as c:
        a, b, last = c.members
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        for _ in range(2):
            c.change("key", "rotate", "admin")
        c.terminate(b, last)
        for member in b, last:
            (c.data(member) / "starts").unlink()
        c.start(b, last)
        obstacle = c.data(a) / "replica-0/obstacle"
        obstacle.symlink_to("/proc/version")  # has no extents, so the copy fails
        c.start(a)
        c.says(a, "it waits, since no member can check")
        obstacle.unlink()
        copy_rescues(c)


def evidence_spent(folder, then):
    """A boots once without its volume, so the others take their starts for checked."""
    with started(folder) as c:
        a, b, last = c.members
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        c.cli(b, "-r", 100, "incr", "n")
        volume = c.data(a).rename("volume")
        c.start(a)
        c.reaches(READY)
        if then == "epoch":
            c.change("key", "rotate", "admin")
        else:
            time.sleep(2)
            c.terminate(last)
            shutil.rmtree(c.data(last))
            c.start(last)
            c.reaches(READY)
            c.terminate(b)
            c.start(b)
            c.reaches(READY)
            time.sleep(2)
        c.terminate(a)
        shutil.rmtree(c.data(a))
        volume.rename(c.data(a))
        if then.startswith("cut"):
            ballast = c.data(a) / "replica-0/ballast"  # so that the copy takes a while
            ballast.write_bytes(bytes(200 << 20))
            c.start(a)
            c.until("the copy begins", (c.data(a) / "copy.new").exists)
            c.kill(a)
            enough(not any(c.data(a).glob("kept-*")), "the copy was complete")
            ballast.unlink()
        if then == "cut_epoch":
            c.change("key", "rotate", "admin")
        c.start(a)
        copy_rescues(c)


def snapshot_damaged(folder):
    """The epoch of A's state is unknown. Its journal outlasts that, and so does its conflict."""
    with started(folder) as c:
        a, b, last = c.members
        c.cli(a, "-r", 30, "append", "filler", "x" * 10000)
        c.change("key", "rotate", "admin")
        c.settles(1)
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        c.change("key", "rotate", "admin")
        with (c.data(a) / "replica-0/snapshot-0000").open("r+b") as file:
            file.seek(8192)
            file.write(b"?" * 100000)
        c.start(a)
        is_reported(c, a, "conflict")
        c.terminate(a)
        need(any(c.data(a).glob("kept-*/replica-0/epoch-1-*/journal-0000")), "no copy")
        done = c.run(*c.line(a))
        need(done.returncode == 2 and "is in conflict" in done.stderr, str(done))


def chain_lost(folder):
    """Without its file `chain`, A seems never to have served."""
    with started(folder) as c:
        a, b, last = c.members
        rollback(c)
        c.start(b, last)
        c.put(b, "new")
        c.change("key", "rotate", "admin")
        (c.data(a) / "chain").unlink()
        shutil.copy("bundles/admin/chain", c.bundle(a))
        c.start(a)
        c.says(a, "keeps its former data in")
        need(any(c.data(a).glob("kept-*/replica-0/journal-0000")), "no journal")


def images_apart(folder, mode):
    """More than f members return from images, and A meets them one at a time."""
    with started(folder, mode) as c:
        a, b, *restored = c.members
        c.cli(b, "rpush", "list", "first")
        time.sleep(2)
        for member in restored:
            mishaps.image_take(c.processes[member], c.data(member), folder / f"image-{member}")
        c.kill(b)
        c.cli(a, "-r", 30, "rpush", "list", "old")
        time.sleep(2)
        c.kill(a, *restored)
        for member in restored:
            mishaps.image_restore(folder / f"image-{member}", c.data(member))
        c.start(b, *restored)
        c.put(b, "on")
        c.cli(b, "-r", 600, "incr", "n")
        c.terminate(restored[0])
        c.start(a)
        c.put(b, "new")
        time.sleep(4)
        c.start(restored[0])
        copy_rescues(c)


def copy_rescues(c):
    a, b = c.members[:2]
    c.says(a, "keeps its former data in")
    c.reaches(READY)
    c.terminate(a)
    c.start(a)
    c.reaches(READY)
    copy = min(c.data(a).glob("kept-*"))
    c.run("backup", "now.oskr")
    done = c.run("diff", copy, "now.oskr", "--commands", "rescue.resp")
    need(done.returncode == 1 and c.cli(b, "llen", "list") == "1", str(done))
    pipe(c, b, "rescue.resp")
    need(c.cli(a, "llen", "list") == "31", "the copy lacks writes")


def lone_founder(folder):
    """A cluster of one has grown. An image of its founder serves alone, and is then moved."""
    with started(folder, "unreplicated") as c:
        a, new = c.members[0], [free_ports.take(), free_ports.take()]
        c.put(a, "old")
        mishaps.image_take(c.processes[a], c.data(a), folder / "image")
        c.change("protocol", "raft", *map(c.address, [a, *new]), joining=new)
        c.settles(1)
        c.kill(a, *new)
        mishaps.image_restore(folder / "image", c.data(a))
        c.start(a)
        c.put(a, "forked")
        c.terminate(a)
        c.start(*new)
        c.holds(new[0], "old")
        programs.call("cp", "-a", c.data(a).rename("former"), c.data(a))
        c.start(a)
        is_reported(c, a, "conflict")


def dead_branch(folder, mode):
    """A knows a run of C that the image lacks. That stops A, and not the quorum that went on."""
    with started(folder, mode) as c:
        a, b, last = c.members
        c.terminate(b)
        time.sleep(2.5)  # until B counts as absent
        mishaps.image_take(c.processes[last], c.data(last), folder / "image")
        c.terminate(last)
        c.start(last)
        c.put(a, "old")
        c.cli(a, "-r", 300, "incr", "n")
        c.kill(a, last)
        mishaps.image_restore(folder / "image", c.data(last))
        c.start(b, last)
        c.put(b, "new")
        c.start(a)
        is_reported(c, a, "conflict")
        c.kill(b, last)
        c.start(b, last)
        c.holds(b, "new")
        c.until("readiness under load", lambda: c.cli(b, "incr", "n") and c.status(b)["ready"])
        need(c.status(b)["replicas"][0]["lag"] < 100, "it lags behind a dead branch")


def laggard_speculates(folder, mode):
    """What a returning replica executes at old positions is no evidence against a healthy one."""
    with Bundles(folder, mode, 5, *SMALL) as c:
        c.start(*c.members)
        c.reaches(READY)
        a, _, _, recent, laggard = c.members
        c.terminate(laggard)
        c.cli(a, "-r", 300, "incr", "n")
        c.terminate(recent)
        load = Process(["redis-cli", "-p", c.redis[a], "-r", -1, "-i", 0.002, "incr", "n"],
                       folder / "load.log")
        c.start(laggard)
        c.until("it has caught up", lambda: c.status(laggard).get("ready"))
        load.kill()
        c.start(recent)
        c.reaches(READY)


def reset_seen(folder):
    """After a reset, restarts and changes stop nobody, present or absent."""
    with started_ahead(folder, "raft", 10) as c:
        a, b, away = c.members
        c.put(a, "ahead")
        time_reset(c)
        time.sleep(10)
        c.terminate(b)
        c.start(b)
        c.put(b, "later")
        c.terminate(away)
        for _ in range(2):
            c.change("key", "rotate", "admin")
        shutil.copy("bundles/admin/chain", c.bundle(away))
        c.start(away)
        c.settles(2)
        need(not list(folder.rglob("conflict")), "a false conflict")


def reset_missed(folder, how):
    """A member is away during OSKR.RESETTIME, until the clocks have passed its last time."""
    ahead_s = 25
    with started_ahead(folder, "raft", ahead_s) as c:
        a, b, away = c.members
        c.cli(away, "-r", 10, "incr", "n")
        c.terminate(away) if how == "stopped" else mishaps.freeze(c.processes[away])
        passed = time.time() + ahead_s
        c.cli(a, "-r", 100, "set", "filler", "x" * 100000)
        time_reset(c)
        if how == "stopped":
            c.change("key", "rotate", "admin")
        for member in b, a:
            c.terminate(member)
            c.start(member)
            c.put(member, "new")
        time.sleep(max(0, passed - time.time()))
        c.start(away) if how == "stopped" else c.processes[away].send_signal(signal.SIGCONT)
        c.holds(away, "new")
        c.reaches(READY)
        need(not list(folder.rglob("rollback-*")), "committed writes count as lost")


def last_request(folder, kind):
    """The rollback file has blocking commands, applies no aborted transaction, and is kept."""
    with started(folder) as c, Connection(c.redis[c.members[0]], PATIENCE_S) as link:
        a, b, last = c.members
        link.pipeline([["WATCH", "jobs"], ["RPUSH", "jobs", "job"]])
        mishaps.image_take(c.processes[last], c.data(last), folder / "image")
        c.kill(b)
        move = ["BLMOVE", "jobs", "done", "LEFT", "LEFT", 0]
        with mishaps.notes_lost(c.data(a)):
            link.pipeline([["MULTI"], move, ["EXEC"]] if kind == "aborted" else [move])
            c.kill(a, last)
        mishaps.image_restore(folder / "image", c.data(last))
        c.start(b, last)
        c.put(b, "new")
        if kind == "removed":
            c.replace(a)
            need("keep its directory" in (done := c.run(*c.line(a))).stderr, str(done))
            return
        c.start(a)
        c.until("a report", lambda: c.status(a).get("diverged")
                or "without its last writes" in c.processes[a].text())
        enough(not c.status(a)["diverged"], "A knows that the request was committed")
        pipe(c, b, next(c.data(a).glob("rollback-*.resp")))
        need(c.cli(b, "llen", "done") == str(int(kind != "aborted")), "a wrong rescue")


def conflict_removed(folder):
    """No start advises to delete the only copy."""
    with started(folder) as c:
        a, b, last = c.members
        rollback(c, late=True)
        c.start(b, last)
        c.put(b, "new")
        c.replace(a)
        for _ in range(2):
            done = c.run(*c.line(a))
            need("keep its directory" in done.stderr.splitlines()[-1], str(done))


def reinstalled(folder, mode, bootstrap="all"):
    """A quorum of hosts has a new copy of its bundle, and empty volumes."""
    with started(folder, mode) as c:
        *new, kept = c.members
        need("--bootstrap all" in c.init_output, c.init_output)
        need(c.run(*c.line(kept), "--bootstrap", "some").returncode == 2, "a bad value")
        c.put(kept, "kept")
        c.kill(*c.members)
        for member in new:
            shutil.rmtree(c.data(member))
            Path(c.bundle(member), "ran").unlink()
        c.start(*new, more=["--bootstrap", bootstrap])
        if bootstrap == "quorum":
            c.put(new[0], "new")
        else:
            c.says(new[0], "has heard nothing")
            need(c.run("status").returncode == NO_QUORUM, "a new cluster")
        c.start(kept)
        c.says(kept, "add --bootstrap all")
        need("add --bootstrap" not in c.processes[new[0]].text(), "a needless warning")
        if bootstrap == "quorum":
            is_reported(c, kept, "conflict")
        else:
            enters(c, new[0], "outdated")
            enters(c, kept, "joining")
        c.terminate(kept)
        c.run("backup", "--data", c.data(kept), "kept.oskr").check_returncode()
        need(b"kept" in Path("kept.oskr").read_bytes(), "the data is overwritten")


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
        a, b, last = (c.members * 3)[:3]
        c.terminate(*{b} - {a})
        c.put(a, value := "acknowledged" + "x" * int(size))
        c.kill(*{a, last})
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
        need("DAMAGED" in programs.run("oskr-data", "verify", c.data(last)).stdout, "verified")
        done = c.run("backup", "--data", c.data(last), "rest.oskr")
        need(done.returncode == 0 and "last block is damaged" in done.stderr, str(done))
        if a == last:
            need(c.run(*c.line(a)).returncode == 2, "it overwrites the only copy")
            return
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
        library = "#!lua name=l\nredis.register_function('f', function() return %d end)"
        link.call("FUNCTION", "LOAD", library % 1)
        backup("first", ["SET lock A PX 1500"])
        link.call("FUNCTION", "LOAD", "REPLACE", library % 2)
        c.until("the lock expires", lambda: link.call("SET", "lock", "B", "NX"))
        backup("second", [])
        c.run("diff", "first", "second", "--commands", "again")
        pipe(c, c.members[0], "again")
        need((link.call("GET", "lock"), link.call("FCALL", "f", 0)) == (b"B", 1), "a wrong rescue")
        for words in (["one"], ["one", "none"], ["undo", "one"], ["one", "two", "--commands=one"]):
            need((done := c.run("diff", *words)).returncode == 2, str(done))


if __name__ == "__main__":
    stories.main([diverges, dispute, image_unnoticed, image_noticed, image_under_load,
                  volumes_missing, damaged_tail, diff_of_all_types, embedded, last_write,
                  power_cuts, ended_epoch, conflict_removed, reinstalled, ended_long_ago,
                  dead_branch, laggard_speculates, last_request, reset_missed, reset_seen,
                  lone_founder, late_network, late_rack, evidence_gone, evidence_spent,
                  images_apart, snapshot_damaged, chain_lost],
                 cases=["diverges,vr", "image_unnoticed,raft", "image_noticed,vr",
                        "volumes_missing,raft", "damaged_tail,raft", "diff_of_all_types",
                        "embedded,raft", "last_write,raft"])
