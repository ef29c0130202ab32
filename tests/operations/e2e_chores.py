#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The store cleans up after itself, and shows what needs a person."""
import os
import re
import shutil
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import programs, stories
from clusters.bundles import READY, SMALL, Bundles, host, status_of
from clusters.checks import PATIENCE_S, need, until
from clusters.processes import Process
from clusters.resp import Connection
from e2e_identity import page, started
import free_ports

DATA_MIB = 40
ROOMY = ["--app-memory", 64, "--slots", 128]


def acquainted(c):
    c.until("all hear each other", lambda: all(
        c.status(member)["replicas"][0]["peers_voting"] == len(c.members) - 1
        for member in c.members))


def absence(folder, mode, how="stopped", changes=2):
    """A member that misses changes rejoins without a copy, from the first epoch and a later one."""
    with started(folder, mode) as c:
        first, away = c.members[0], c.members[-1]
        epoch = 0
        for count in int(changes), 1:
            acquainted(c)
            c.put(away, "before")
            c.terminate(away) if how == "stopped" else c.signal(signal.SIGSTOP, away)
            for epoch in range(epoch + 1, epoch + 1 + count):
                c.put(first, f"missed {epoch}")
                c.change("client", "add", f"web-{epoch}")
            c.start(away) if how == "stopped" else c.signal(signal.SIGCONT, away)
            c.settles(epoch)
            c.holds(away, f"missed {epoch}")
            need(not list(folder.glob("*/kept-*")), f"a copy in epoch {epoch}")
        need(c.reaches(READY)["warnings"] == [], "a warning")


def secrets_of(bundle):
    texts = [programs.call("openssl", "ec", "-noout", "-text", "-in", path)
             for path in Path(bundle).glob("*.pem")]
    return [bytes.fromhex(re.sub(r"\W", "", text.split("priv:")[1].split("pub:")[0]))[-32:]
            for text in texts]


def needed_copy(folder):
    """A peer has restarted unseen. The copy is shown and readable, and has no private key."""
    with started(folder) as c:
        a, b, away = c.members

        def has_keys(directory):
            return any(key in (directory / "chain").read_bytes()
                       for key in secrets_of(c.bundle(away)))

        c.put(away, "before")
        c.terminate(away)
        c.terminate(b)
        # As earlier releases left them:
        for name in "kept-1", "copy.new":
            programs.call("cp", "-a", c.data(away), name)
        for name in "kept-1", "copy.new":
            need(has_keys(Path(name).rename(c.data(away) / name)), "the keys are not recognised")
        c.start(b)
        c.put(a, "missed")
        c.change("client", "add", "web")
        c.start(away)
        c.settles(1)
        copies = list(c.data(away).glob("kept-*"))
        need(len(copies) == 2 and not any(map(has_keys, copies)), f"keys in {copies}")
        need(c.run("diff", *copies).returncode == 0, "the copies cannot be read")
        (c.data(a) / "rollback-1.resp").touch()
        disk = c.reaches(READY)["members"][2]["disk"]
        need(disk["used_bytes"] > disk["kept_bytes"] == sum(map(size_of, copies)), str(disk))
        need(re.search(r"\noskr_disk_kept_copies\S* 2\n", page(c, away, "metrics")[1]), "no metric")
        table = c.run("status").stdout
        need(re.search("warning: member 0 .*rollback-.*\nwarning: member 2 .*kept-", table), table)
        for copy in copies:
            shutil.rmtree(copy)
        need("kept-" not in c.run("status").stdout, "the warning stays")


def size_of(directory, pattern="*"):
    """Journals and snapshots keep their names while a replica runs."""
    return sum(file.stat().st_blocks * 512 for file in directory.rglob(pattern) if file.is_file())


def fill(link, how="flush", mib=DATA_MIB):
    for i in range(mib):
        link.pipeline([["HSET", "big", f"{i}:{j}", os.urandom(32000)] if how == "del"
                       else ["SET", f"{i}:{j}", os.urandom(32000)] for j in range(32)])
    for _ in range(200):  # checkpoints
        link.call("INCR", "n")


def space_returns(port, http, directories, how, then=lambda: None):
    def sizes(name):
        return [size_of(directory, f"{name}-*") >> 20 for directory in directories]

    def rests():
        before = status_of(http)["replicas"][0]["position"]
        time.sleep(2)
        return status_of(http)["replicas"][0]["position"] - before < 20

    with Connection(port, PATIENCE_S) as link:
        fill(link, how)
        full = sizes("snapshot"), sizes("journal")
        need(min(full[0]) >= DATA_MIB, f"nothing to give back: {full}")
        link.pipeline({"flush": [["FLUSHALL"]], "del": [["DEL", "big"]], "expire": [
            ["EXPIRE", f"{i}:{j}", 2] for i in range(DATA_MIB) for j in range(32)]}[how])
        link.call("SET", "key", "stays")
    then()
    until("the space is back", lambda: rests() and max(sizes("snapshot")) < DATA_MIB / 3)
    print("MiB of snapshots and journals:", *full, "->", sizes("snapshot"), sizes("journal"))
    with Connection(port, PATIENCE_S) as link:
        need(link.call("GET", "key") == b"stays", "data is lost")


def idle_disk(folder, mode, how="flush", then=""):
    with started(folder, mode, *ROOMY) as c:
        def restart():
            if then == "restart":
                c.kill(*c.members)
                c.start(*c.members)
                c.settles(0)

        door = c.members[0]
        if then == "heartbeats":
            c.terminate(door)
            c.start(door, more=["--sentinel-listen", host(free_ports.take())])
            c.settles(0)
        space_returns(c.redis[door], c.address(door), [*map(c.data, c.members)], how, restart)


def snapshots_written(data):
    """Bytes in the snapshot files, without the space that is only reserved."""
    size = 0
    for path in data.rglob("snapshot-*"):
        with path.open("rb") as file:
            while (chunk := file.read(1 << 20)).strip(bytes(1)):
                size += len(chunk)
    return size


def idle_disk_across_epochs(folder, mib=DATA_MIB):
    """A change takes no space back, and a member that missed it and the deletion shrinks too."""
    with started(folder, "raft", *ROOMY) as c:
        door, _, away = c.members
        with Connection(c.redis[door], PATIENCE_S) as link:
            fill(link, mib=int(mib))
        c.until("its snapshot", lambda: c.cli(door, "-r", 100, "incr", "n") and
                snapshots_written(c.data(away)) >> 20 >= int(mib) / 2)
        c.terminate(away)
        space_returns(c.redis[door], c.address(door), [c.data(door)], "flush")
        before = size_of(c.data(door), "journal-*") >> 20
        c.change("client", "add", "web")
        c.start(away)
        c.settles(1)
        after = size_of(c.data(door), "journal-*") >> 20
        need(after < before + DATA_MIB, f"the journal grows from {before} to {after} MiB")
        c.until("it shrinks", lambda: size_of(c.data(away), "snapshot-*") >> 20 < DATA_MIB / 3)


def absence_after_snapshot(folder, mode):
    """The quorum needs a member that missed a change, and its peers restart from a snapshot."""
    with started(folder, mode, *ROOMY) as c:
        door, *_, dead, away = c.members
        acquainted(c)
        c.put(away, "before")
        c.terminate(away)
        c.change("client", "add", "web")
        c.put(door, "missed")
        c.cli(door, "-r", 5000, "incr", "n")  # beyond the reach of any log
        before = size_of(c.data(door), "snapshot-*")
        with Connection(c.redis[door], PATIENCE_S) as link:
            for i in range(2000):
                link.call("SET", f"large-{i % 200}", os.urandom(50000))
                time.sleep(0.01)
                if size_of(c.data(door), "snapshot-*") > before + (6 << 20):
                    break
            else:
                need(False, "no snapshot")
        time.sleep(2)
        c.kill(*c.members[:-1])
        c.start(*(member for member in c.members if member != dead))
        c.holds(away, "missed")


def idle_disk_embedded(folder, mode):
    port, http = free_ports.take(), host(free_ports.take())
    process = Process(["oskr-cluster", "-m", mode, "--data", "data", "--app-memory", 64,
                       "--http", http, "--listen", host(port)], folder / "cluster.log")
    until("it is ready", lambda: status_of(http).get("ready"))
    space_returns(port, http, list(folder.glob("data/replica-*")), "flush")
    process.terminate()
    need(process.wait(PATIENCE_S) == 0, process.last_words())


def survivors(folder, mode):
    """A later epoch beats a longer journal, and the order of the directories does not matter."""
    def backup(*directories):
        return c.run("backup", "b.oskr", *(f"--data={path}" for path in directories))

    with started(folder, mode) as c:
        door, behind = c.members[0], c.members[-1]
        c.cli(door, "-r", 60, "incr", "n")
        c.terminate(behind)
        programs.call("cp", "-a", c.data(behind), "early")
        c.start(behind)
        c.settles(0)
        c.change("key", "rotate", "admin")
        c.settles(1)
        c.terminate(behind)
        c.put(door, "acknowledged")
        c.kill(*c.members[:-1])
        paths = [c.data(door), c.data(behind), "early"]
        for order in paths, paths[::-1]:
            need(f"takes {c.data(door)}/" in (done := backup(*order)).stderr, str(done))
            need(b"acknowledged" in Path("b.oskr").read_bytes(), "the write is lost")
            need("given twice" not in done.stderr, str(done))
        for verb, warns in ("export", False), ("start", True):
            done = c.run(verb, "--data=a", "--data=b", "--help")
            need(("given twice" in done.stderr) == warns, str(done))
        (c.data(door) / "conflict").touch()
        need(f"takes {c.data(behind)}/" in (done := backup(*paths)).stderr, str(done))
        need("only copy of acknowledged writes" in done.stderr, str(done))
        Path("early/conflict").touch()
        need(f"takes {c.data(door)}/" in (done := backup(paths[0], "early")).stderr, str(done))
        need(backup("misspelt", *paths).returncode == 2, "a directory is passed over")
        with started(folder / "other", "unreplicated") as other:
            stranger = other.data(other.members[0])
        done = backup(stranger, *paths)
        need(done.returncode == 2 and "different clusters" in done.stderr, str(done))


def damaged_loser(folder):
    """Damage makes the best directory rank below a stale one, and the backup says so."""
    with started(folder, "raft") as c:
        damaged, other, stale = c.members
        c.change("client", "add", "web")
        c.settles(1)
        c.put(stale, "old")
        c.terminate(stale)
        c.put(damaged, "landmark")
        c.cli(damaged, "-r", 40, "incr", "n")
        c.kill(damaged, other)
        for path in c.data(damaged).rglob("journal-*"):
            with open(path, "r+b") as journal:
                if (offset := journal.read(4 << 20).find(b"landmark")) >= 0:
                    journal.seek(offset)
                    journal.write(b"Z" * 50000)
        said = c.run("backup", "b.oskr", "--data", c.data(damaged), "--data", c.data(stale)).stderr
        need(f"WARNING: {c.data(damaged)}/" in said and "later acknowledged" in said, said)


def expiry_events(folder):
    """Keys expire together while disk space is given back, and a subscriber hears of them all."""
    def listen(subscriber):
        heard, rest = 0, b""
        while heard < 90000 and (more := subscriber.recv(1 << 22)):
            *events, rest = (rest + more).split(b"pmessage")
            heard += len(events)
        return heard

    def position():
        return c.status(c.members[0])["replicas"][0]["position"]

    with Bundles(folder, "unreplicated", 1, "--app-memory", 64) as c, ThreadPoolExecutor() as pool:
        c.start(*c.members)
        c.settles(0)
        port = c.redis[c.members[0]]
        with Connection(port, PATIENCE_S) as link, \
                socket.create_connection(("127.0.0.1", port), 2 * PATIENCE_S) as subscriber:
            link.call("config", "set", "notify-keyspace-events", "KEx")
            subscriber.sendall(b"psubscribe __keyevent* __keyspace*\r\n")
            for i in range(30):
                link.call("set", i, b"x" * 1000000)
            due = time.time() + 15
            heard = pool.submit(listen, subscriber)
            for i in range(45):
                link.call("eval", "for j = 1, 1000 do redis.call('set', j .. ARGV[1], 'v', 'pxat', "
                          "ARGV[2]) end", 0, f":{i}:".ljust(297, "k"), int(due * 1000))
            link.call("del", *range(30))
            time.sleep(2)  # reclaiming begins after 5 s, and is over at once
            idle = position()
            while position() < idle + 8 and time.time() < due:
                time.sleep(0.01)
            c.signal(signal.SIGSTOP, *c.members)
            time.sleep(max(0, due + 0.1 - time.time()))
            c.signal(signal.SIGCONT, *c.members)
            need(heard.result() == 90000, f"disconnected after {heard.result()} events")


def entered_view(folder, mode="pbft"):
    """A log ranks by the view that its replica has entered, not by one that it has asked for."""
    with started(folder, mode) as c:
        last = c.members[-1]
        acquainted(c)
        c.terminate(c.members[0])
        c.put(last, "begins a view change")
        c.until("a later view", lambda: c.status(last)["replicas"][0]["view"] > 0)
        c.put(last, "in a later view")
        position = c.status(last)["replicas"][0]["position"]
        c.put(last, "shows that the next status is a new sample")
        view = c.until("the status", lambda: [replica["view"] for replica in c.status(last)[
            "replicas"] if replica["position"] > position])[0]
        with Connection(c.redis[last], PATIENCE_S) as link:
            c.kill(*c.members[1:-1])
            link.send(b"incr unanswered\r\n")
            link.flush()
            if mode == "pbft":
                c.until("it leaves", lambda: c.status(last)["replicas"][0]["view"] > view)
            c.says(last, "state no_quorum")
        c.kill(last)
        said = c.run("backup", "b.oskr", "--data", c.data(last)).stderr
        need(view > 0 and f"view {view}," in said, f"it has entered view {view}: {said}")


def long_load(folder):
    with started(folder, "unreplicated", *ROOMY) as c:
        member, = c.members
        with Connection(c.redis[member], PATIENCE_S) as link:
            fill(link)
        c.terminate(member)
        c.environment = {"LD_PRELOAD": str(programs.build() / "tests/operations/slow_reads.so")}
        c.start(member)
        c.says(member, "MiB read so far")
        c.kill(member)


def names(folder):
    """A newcomer uses its id, and does not ask whether its own replica is running."""
    with started(folder) as c:
        c.kill(c.members[2])
        c.replace(c.members[2])
        c.settles(1)
        new = c.members[2]
        c.says(c.members[0], "member 3 (127.0.0.1) is now replica 2")
        c.terminate(new)
        shutil.rmtree(c.data(new))
        c.start(new)
        c.put(new, "served")
        c.says(new, "member 3 as replica 2: ")
        need(not re.search("--life|without replica 2", c.processes[new].text()), "it misleads")
        c.settles(1)
        c.kill(*c.members[:2])
        c.until("the reason", lambda: "member 3: no_quorum: too few" in c.run("status").stdout)


def chain_draft(folder):
    """A front end that cannot store its chain leaves nothing behind."""
    with Bundles(folder, "unreplicated", 1, *SMALL) as c:
        Path("state").mkdir()
        c.start(*c.members)
        c.start(c.FRONT, more=["--state", "state"])
        c.put(c.FRONT, "x")
        c.change("key", "rotate", "admin")
        c.says(c.FRONT, "cannot write state")
        need(not list(folder.glob("state.*")), "a draft stays")


def until_across_epochs(folder):
    """The positions of an earlier epoch do not stand in the way of --until."""
    with Bundles(folder, "raft", 3, *SMALL) as c:
        c.start(*c.members)
        c.settles(0)
        first, _, stale = c.members
        with Connection(c.redis[stale], PATIENCE_S) as link:
            for _ in range(200):
                link.call("set", "large", os.urandom(150000))
        c.terminate(stale)
        c.change("client", "add", "other")
        c.cli(first, "-r", 20, "incr", "n")
        c.close()
        for members, status in ([stale], programs.USAGE), ([stale, first], 0), ([first, stale], 0):
            done = c.run("backup", "b.oskr", "--until", 15,
                         *(f"--data={c.data(member)}" for member in members))
            need(done.returncode == status and "--until" in done.stderr, done)
        with started(folder / "other", "unreplicated") as other:
            other.change("client", "add", "web")
        done = c.run("backup", "b.oskr", "--until", 15, "--data", c.data(stale),
                     "--data", other.data(other.members[0]))
        need(done.returncode == programs.USAGE and "different clusters" in done.stderr, done)


if __name__ == "__main__":
    stories.main([absence, needed_copy, idle_disk, idle_disk_embedded, survivors, long_load, names,
                  chain_draft, entered_view, damaged_loser, expiry_events, until_across_epochs,
                  idle_disk_across_epochs, absence_after_snapshot],
                 cases=["absence,raft,frozen", "absence,vr,stopped,12", "needed_copy",
                        "idle_disk,vr,del,restart", "idle_disk,unreplicated,expire",
                        "idle_disk,raft,expire,heartbeats", "entered_view", "entered_view,minbft",
                        "entered_view,neobft", "entered_view,zyzzyva",
                        "damaged_loser", "expiry_events", "until_across_epochs",
                        "idle_disk_across_epochs", "idle_disk_across_epochs,20",
                        "absence_after_snapshot,nopaxos",
                        "idle_disk_embedded,raft", "long_load", "names", "chain_draft"])
