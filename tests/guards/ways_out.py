# SPDX-License-Identifier: Apache-2.0
"""Nothing holds a replica for good, and a member's data can always be rescued."""
import fcntl
import os
import re
import resource
import select
import signal
from pathlib import Path
from subprocess import PIPE, STDOUT

from clusters import stories
from clusters.bundles import READY, SMALL, Bundles
from clusters.checks import PATIENCE_S, until
from clusters.clients import Client, command
from clusters.processes import Process
from clusters.programs import USAGE, build, modes_with, program, refused, run
from clusters.resp import Connection
from clusters.store import Store
import modes

# RENAME is charged for the value's size, so it spends most of the budget in little time.
RUNAWAY = command(b"EVAL", b"redis.call('setrange', 'v', 1e6, 'v') for i = 1, 9030 do "
                  b"redis.call('rename', 'v', 'v') end while true do end", b"0")


def memory_is_mapped_at_startup(folder):
    with Store(folder, "-m", "unreplicated", "--app-memory", 16) as store:
        link = Connection(store.port, PATIENCE_S)
        link.call("SET", "k", "x" * 1000000)
        pages = int(Path(f"/proc/{store.process.pid}/statm").read_text().split()[0])
        size = pages * resource.getpagesize() + (16 << 20)
        resource.prlimit(store.process.pid, resource.RLIMIT_AS, (size, resource.RLIM_INFINITY))
        assert link.call("EVAL", "return 1", 0) == 1
        assert link.call("MGET", "k", "k", "k") == [b"x" * 1000000] * 3


def long_batch(folder, mode, count=16):
    """The front end shares the replica's loop, so each PONG shows a return to it."""
    with Bundles(folder, mode, modes.find(build(), mode).replicas, "--app-memory", 16) as c:
        c.start(*c.members)
        c.reaches(READY)
        member = c.members[0]
        probe, *workers = clients = [Client(c.redis[member]) for _ in range(int(count) + 1)]
        for client in clients:
            client.lines("INCR n", ":")
        c.signal(signal.SIGSTOP, member)
        for worker in workers:
            worker.link.sendall(RUNAWAY)
        spent = [c.processes[member].cpu_s()]
        c.signal(signal.SIGCONT, member)

        def answered():
            probe.lines("PING", "+PONG")
            spent.append(c.processes[member].cpu_s())
            return len(select.select([w.link for w in workers], [], [], 0)[0]) == len(workers)

        c.until("all answers", answered, 4 * PATIENCE_S)
        longest = max(after - before for before, after in zip(spent, spent[1:]))
        print(f"{mode}: {longest:.2f} s of {spent[-1] - spent[0]:.2f} s of CPU without a PONG")
        assert longest < (spent[-1] - spent[0]) * 0.6
        assert all(b"units of work" in worker.file.readline() for worker in workers)
        probe.lines("INCR n", f":{len(clients) + 1}")


def blocked_log(folder):
    """The logs are full from the start, and until the members have ended."""
    reader, writer = os.pipe()
    os.write(writer, b"x" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    with Bundles(folder, "vr", 3, *SMALL) as c:
        for member in c.members:
            c.launch(member, c.program, *c.line(member), stdout=writer, stderr=writer)
        c.reaches(READY)
        c.kill(until("a leader", c.leaders)[0])
        c.put(next(iter(c.processes)), "x")
    os.close(reader)


def full_log_counts_what_it_drops(folder):
    flood = Process([program("tests/guards/log_flood")], "flood.log",
                    stdin=PIPE, stdout=PIPE, stderr=STDOUT)
    until("all is printed", (folder / "printed").exists)
    size = 0
    while size < 2000000:
        line = flood.stdout.readline()
        size += 100 if len(line) == 100 else int(re.search(rb"(\d+) bytes of this log", line)[1])
    flood.stdin.close()
    assert size == 2000000 and flood.stdout.read() == b"last words\n"
    assert flood.wait() == -signal.SIGABRT


def crashing_operation(folder, mode):
    """The operation is in the journal of a build that has the bug of crash.c."""
    buggy = {**os.environ, "LD_PRELOAD": program("tests/guards/crash.so")}
    with Bundles(folder, mode, modes.find(build(), mode).replicas, *SMALL) as c:
        c.start(*c.members)
        member = c.members[0]
        c.put(member, "written-before")
        assert c.cli(member, "eval", "return math.fmod(666, 5)", 0) == "1"
        c.put(member, "written-after")
        c.kill(*c.members)
    for member in c.members:  # A minority may lack the last writes.
        backup = [c.program, "backup", "--data", c.data(member)]
        whole = folder / f"whole-{member}"
        if run(*backup, whole).returncode == 0 and b"written-after" in whole.read_bytes():
            break
    done = run(*backup, folder / "part", env=buggy)
    advice = re.search(r"--until (\d+)", done.stderr)
    assert done.returncode == USAGE and advice, done
    done = run(*backup, folder / "part", "--until", advice[1], env=buggy)
    assert done.returncode == 0 and "are left out" in done.stderr, done
    assert b"written-before" in (folder / "part").read_bytes()
    refused("give --data", "backup", "file", "--until", 1)


def rank_picks_the_survivor(folder, mode):
    """A leader that is left alone journals a long tail. The others then acknowledge one write."""
    with Bundles(folder, mode, 3, "--app-memory", 16, "--batch", 1, "--view-timeout", 2000) as c:
        c.start(*c.members)
        c.reaches(READY)
        old = until("a leader", c.leaders)[0]
        others = [member for member in c.members if member != old]
        c.put(old, "first")
        clients = [Client(c.redis[old]) for _ in range(20)]
        c.kill(*others)
        for client in clients:
            client.link.sendall(b"INCR unanswered\r\n")
        until("the leader misses its quorum", lambda: not c.status(old).get("ready"))
        c.kill(old)
        c.start(*others)
        c.put(others[0], "acknowledged")
        c.kill(*others)
    ranks = {}
    for member in old, others[0]:
        said = c.run("backup", "--data", c.data(member), f"file-{member}").stderr
        found = re.search(r"rank: epoch (\d+), view (\d+), position (\d+)", said)
        ranks[member] = tuple(map(int, found.groups()))
    print(ranks)
    assert ranks[others[0]][:2] > ranks[old][:2]
    assert b"acknowledged" in (folder / f"file-{others[0]}").read_bytes()


def every_mode(folder):
    for mode in modes_with():
        long_batch(folder / f"batch-{mode}", mode)
        crashing_operation(folder / f"crash-{mode}", mode)


if __name__ == "__main__":
    stories.main([memory_is_mapped_at_startup, long_batch, blocked_log, crashing_operation,
                  rank_picks_the_survivor, full_log_counts_what_it_drops, every_mode],
                 cases=["memory_is_mapped_at_startup", "long_batch,unreplicated", "blocked_log",
                        "crashing_operation,raft", "rank_picks_the_survivor,raft",
                        "rank_picks_the_survivor,vr", "full_log_counts_what_it_drops"])
