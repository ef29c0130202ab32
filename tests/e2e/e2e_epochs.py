#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Members of `oskr start` go from epoch to epoch, under pipelined INCRs on open connections.

Usage: e2e_epochs.py BUILD [STORY...]
"""
import hashlib
import os
import random
import select
import shutil
import signal
import socket
import struct
import subprocess
import time
from pathlib import Path
from typing import Callable

from clusters import stories
from clusters.bundles import Bundles, host
from clusters.checks import PATIENCE_S, Skipped, until
from clusters.clients import PIPELINE, accepts
from clusters.programs import build
import free_ports
import modes

SMALL = ["--app-memory", "16", "--slots", "16"]
BAD_START = 2
CONFIGURATION, PROPOSE, CHECKSUM = 3, 4, 12  # enum statement_kind
FILES_MAX = 100  # of a member, which opens over ten in each epoch


def cluster(folder: Path, mode: str, count: int, *options: str) -> Bundles:
    return Bundles(folder, mode, count, *SMALL, *options)


def journals(c: Bundles, port: int) -> list[Path]:
    return sorted((c.folder / f"data-{port}").rglob("journal-0000"))


def confirmed(c: Bundles, port: int) -> None:
    until("FINAL has confirmed the directory", (c.folder / f"data-{port}/runs").exists)


def members(folder: Path) -> None:
    """From three to five and back, then a dead one is replaced."""
    with cluster(folder, "vr", 3) as c:
        first, second, third = c.members
        c.words[first] = ()
        c.start(*c.members, c.FRONT)
        c.settles(0)
        counters = [c.counter(second), c.counter(c.FRONT)]
        c.add(2)
        c.settles(1)
        counters.append(c.counter(c.members[4]))
        leavers = first, c.members[3]
        c.remove(*leavers)
        c.settles(2)
        c.kill(third)
        c.replace(third)
        c.settles(3)
        for counter in counters:
            counter.end()
        c.have_left(*leavers)
        done = c.run(*c.line(first))
        assert done.returncode == BAD_START and "removed" in done.stderr, done
        c.start(third)
        c.have_left(third)
        until("old journals go", lambda: len(journals(c, second)) == 1)
        assert "epoch-3-" in str(journals(c, second)[0])
    done = subprocess.run([build() / "oskr-data", "verify", folder / f"data-{second}"], text=True,
                          capture_output=True, check=False)
    assert done.returncode == 0 and " messages, " in done.stdout, done


def protocols(folder: Path) -> None:
    """Three raft members become four others with pbft, and back."""
    with cluster(folder, "raft", 3) as c:
        c.start(*c.members, c.FRONT)
        c.settles(0)
        counter = c.counter(c.FRONT)
        leavers = c.move("pbft", 4)
        counter.moves()
        leavers += c.move("raft", 3)
        c.settles(2)
        counter.end()
        c.have_left(*leavers)


def every_mode(folder: Path) -> None:
    """Each mode begins an epoch and ends it; a member is added when a mode needs four."""
    replicated = sorted((mode for mode in modes.read(build()).values() if mode.replicated),
                        key=lambda mode: mode.replicas)
    with cluster(folder, replicated[0].name, replicated[0].replicas) as c:
        c.start(*c.members)
        c.settles(0)
        counters = [c.counter(c.members[0]), c.counter(c.members[2])]
        for mode in [*replicated[1:], replicated[0]]:
            new = [free_ports.take() for _ in range(mode.replicas - len(c.members))]
            c.change("protocol", mode.name, *map(host, c.members + new), joining=new)
            for counter in counters:
                counter.moves()
        c.settles(len(replicated))
        for counter in counters:
            counter.end()
        files = Path(f"/proc/{c.processes[c.members[2]].pid}/fd")
        until("old files are closed", lambda: len(os.listdir(files)) < FILES_MAX)


def kills(folder: Path) -> None:
    """All members are killed once the change has reached a phase, and the command is repeated."""
    with cluster(folder, "vr", 3) as c:
        c.start(*c.members, c.FRONT)
        c.settles(0)
        counter = c.counter(c.FRONT)
        for epoch, mode in enumerate(("raft", "vr"), 1):
            with subprocess.Popen([c.program, "protocol", mode], cwd=folder, text=True,
                                  stdout=subprocess.PIPE) as tool:
                assert tool.stdout is not None
                next(line for line in tool.stdout if "ending epoch" in line)
                time.sleep(random.uniform(0, 0.1))
                c.kill(*c.members)
                tool.kill()
            c.start(*c.members)
            until("the change", lambda: c.run("protocol", mode).returncode == 0)
            c.settles(epoch)
        counter.end()


def single(folder: Path) -> None:
    """A server without replication gets peers, and loses them again."""
    with cluster(folder, "unreplicated", 1) as c:
        only = c.members[0]
        c.start(only)
        c.settles(0)
        counter = c.counter(only)
        others = [free_ports.take() for _ in range(2)]
        c.change("protocol", "vr", *map(host, [only, *others]), joining=others)
        counter.moves()
        c.change("protocol", "unreplicated-signed", host(only), leaving=others)
        c.change("key", "rotate", "member", "0")
        counter.end()
        c.have_left(*others)


def outgrown(folder: Path) -> None:
    """A founder that was alone does not serve its first epoch again, with no data or with old."""
    with cluster(folder, "unreplicated", 1) as c:
        only = c.members[0]
        data = folder / f"data-{only}"
        c.start(only)
        c.settles(0)
        confirmed(c, only)
        c.kill(only)
        shutil.copytree(data, folder / "copy")
        c.start(only)
        others = [free_ports.take() for _ in range(2)]
        c.change("protocol", "raft", *map(host, [only, *others]), joining=others)
        c.change("key", "rotate", "admin")
        counter = c.counter(only)
        counter.end()
        for kind in ("empty", "copy", "interrupted"):
            c.kill(only)
            shutil.rmtree(data)
            if kind == "copy":
                (folder / "copy").rename(data)
            if kind == "interrupted":
                shutil.copy(folder / "bundles/admin/chain", folder / f"bundles/127.0.0.1-{only}")
                c.kill(*others)
                c.start(only)
                until("its file", (data / "chain").exists)
                c.kill(only)
                c.start(*others)
            c.start(only)
            until("it answers", lambda: c.status(only))
            assert value(c, only, counter.key) == counter.count, kind
            c.settles(2)


def ended_epoch_waits(folder: Path, mode: str, count: int, resumptions: int) -> None:
    """All founders are put back to copies from before a change, of which their bundles know."""
    folder.mkdir()
    with cluster(folder, mode, count) as c:
        founders = list(c.members)
        first = founders[0]
        c.start(*founders)
        c.settles(0)
        for port in founders:
            confirmed(c, port)
        c.kill(*founders)
        for port in founders:
            shutil.copytree(folder / f"data-{port}", folder / f"copy-{port}")
        c.start(*founders)
        c.settles(0)
        others = [free_ports.take() for _ in range(count + 1)]
        c.change("protocol", "raft", *map(host, founders + others), joining=others)
        counter = c.counter(first)
        counter.end()
        c.kill(*c.members)
        for port in founders:
            shutil.copy(folder / "bundles/admin/chain", folder / f"bundles/127.0.0.1-{port}")
            shutil.rmtree(folder / f"data-{port}")
            (folder / f"copy-{port}").rename(folder / f"data-{port}")
        c.start(*founders)
        until("the listener", lambda: accepts(c.redis[first]))
        with socket.create_connection(("127.0.0.1", c.redis[first]), PATIENCE_S) as link:
            link.sendall(f"INCR {counter.key}\r\n".encode())
            # They resume the old epoch between fetches, at first too briefly to answer.
            for phase in ("running", "fetching") * resumptions:
                until(phase, lambda: c.status(first).get("epoch", {}).get("phase") == phase)
            c.start(*others)
            reply = link.makefile("rb").readline()
        assert reply == b":%d\r\n" % (counter.count + 1), reply


def bygone(folder: Path) -> None:
    """Old copies serve nobody if they know of the next epoch and cannot reach its other members."""
    ended_epoch_waits(folder / "one", "unreplicated", 1, 2)
    ended_epoch_waits(folder / "three", "raft", 3, 5)


def superseded(folder: Path) -> None:
    """Nor do old copies of a leaver, which stays in its epoch, once it is told of the next one."""
    with cluster(folder, "unreplicated", 1) as c:
        only = c.members[0]
        data = folder / f"data-{only}"
        c.start(only)
        c.settles(0)
        c.kill(only)
        shutil.copytree(data, folder / "copy")
        c.start(only)
        c.settles(0)
        c.have_left(*c.move("raft", 3))
        counter = c.counter(c.members[0])
        counter.end()
        c.kill(*c.members)
        shutil.rmtree(data)
        (folder / "copy").rename(data)
        c.start(only)
        until("the copy serves", lambda: c.is_current(only, 0))
        # Without the file `chain`, a program stands for one that has not heard the news yet.
        (folder / "bundles/clients/chain").unlink()
        put = [str(build() / "oskr-kv"), "--cluster", "bundles/clients/cluster", "put", "a", "b"]
        subprocess.run(put, cwd=folder, capture_output=True, check=True)
        c.start(c.members[0])
        until("it is told", lambda: c.status(only)["epoch"]["latest"] == 1)
        assert subprocess.run(put, cwd=folder, capture_output=True, check=False).returncode != 0
        with socket.create_connection(("127.0.0.1", c.redis[only]), PATIENCE_S) as link:
            link.sendall(f"INCR {counter.key}\r\n".encode())
            assert not select.select([link], [], [], 2)[0], link.recv(100)
        c.start(*c.members[1:])
        c.have_left(only)
        assert value(c, c.members[0], counter.key) == counter.count


def stranded(folder: Path) -> None:
    """A member returns after several changes, and all members that it knew are gone."""
    with cluster(folder, "vr", 3) as c:
        *leavers, sleeper = c.members
        c.start(*c.members)
        c.settles(0)
        c.kill(sleeper)
        for port in leavers:
            c.replace(port)
        c.have_left(*leavers)
        c.start(sleeper)
        c.settles(2)


def absences(folder: Path) -> None:
    """A sleeper, a laggard, an emptied member, rotated keys, and a stop of all."""
    with cluster(folder, "raft", 3, "--checkpoint-interval", "8", "--window", "8") as c:
        first, second, third = c.members
        c.start(*c.members)
        c.settles(0)
        counter = c.counter(first)
        confirmed(c, third)
        c.kill(third)
        c.change("key", "rotate", "member", "0")
        c.change("protocol", "vr", "--checkpoint-interval", "8", "--window", "8")
        # Far enough for the opening state to be released.
        beyond = counter.count + 200 * PIPELINE
        until("progress", lambda: counter.fault or counter.count > beyond)
        c.start(third)
        c.settles(2)
        c.processes[second].send_signal(signal.SIGSTOP)
        c.change("key", "rotate", "admin")
        c.processes[second].send_signal(signal.SIGCONT)
        c.settles(3)
        counter.end()
        c.kill(second)
        shutil.rmtree(folder / f"data-{second}")
        c.start(second)
        c.settles(3)
        c.kill(*c.members)
        c.start(second, third, c.FRONT)
        c.settles(3)
        c.counter(c.FRONT).end()
        assert value(c, second, counter.key) == counter.count


def returns(folder: Path) -> None:
    """A member that slept through a change makes a quorum. An old copy of a voter does not."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        c.start(*c.members)
        c.settles(0)
        confirmed(c, third)
        c.kill(third)
        shutil.copytree(folder / f"data-{third}", folder / "copy")
        c.change("key", "rotate", "admin", "--timeout", "1")
        c.kill(second)
        c.start(third)
        c.settles(1)
        counter = c.counter(third)
        counter.end()
        c.kill(first, third)
        shutil.rmtree(folder / f"data-{third}")
        (folder / "copy").rename(folder / f"data-{third}")
        log = folder / f"{third}.log"
        begin = log.stat().st_size
        c.start(second, third)
        until("its refusal", lambda: b"state joining" in log.read_bytes()[begin:])
        c.start(first)
        c.settles(1)
        assert value(c, third, counter.key) == counter.count


def copies(folder: Path) -> None:
    """An old copy of a voter makes no quorum with a sleeper that has met nobody in the epoch."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        c.start(*c.members)
        c.settles(0)
        confirmed(c, second)
        confirmed(c, third)
        c.kill(second, third)
        shutil.copytree(folder / f"data-{third}", folder / "copy")
        c.start(third)
        for epoch in range(2):
            c.settles(epoch)
            c.change("key", "rotate", "admin", "--timeout", "1")
        counter = c.counter(first)
        counter.end()
        # With no journal to replay, it needs its UDP port only once it has the opening state.
        (folder / f"data-{second}/replica-1/journal-0000").unlink()
        shutil.copy(folder / "bundles/admin/chain", folder / f"bundles/127.0.0.1-{second}")
        with socket.socket(type=socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", second))
            assert c.run(*c.line(second)).returncode == BAD_START
        c.kill(first, third)
        shutil.rmtree(folder / f"data-{third}")
        (folder / "copy").rename(folder / f"data-{third}")
        log = folder / f"{third}.log"
        log.unlink()
        c.start(second, third)
        until("a new replica would have begun", lambda: b"has heard nothing" in
              log.read_bytes().partition(b"epoch 2: ")[2])
        assert not c.status(third)["ready"]
        c.start(first)
        c.settles(2)
        assert value(c, third, counter.key) == counter.count


def freeze(c: Bundles, laggards: list[int], *words: str, opens: bool = True,
           proposed: Callable[[], object] = lambda: None) -> None:
    """A change whose certificate the laggards pass on, but cannot store.

    If the next epoch opens, all members are started.
    """
    chains = {port: c.folder / f"data-{port}/chain" for port in laggards}
    sizes = {port: chain.stat().st_size for port, chain in chains.items()}
    obstacles = [chain.with_suffix(".new") for chain in chains.values()]
    until("its file is idle", lambda: not obstacles[0].exists())
    obstacles[0].mkdir()
    with subprocess.Popen([c.program, *words], cwd=c.folder, stdout=subprocess.DEVNULL) as tool:
        try:
            bundle = c.folder / f"bundles/127.0.0.1-{c.members[-1]}/bundle"
            until("a bundle", bundle.exists)
            if c.members[-1] not in c.processes:
                c.start(c.members[-1])
            until("the proposal", lambda: all(
                c.status(port)["epoch"]["verdict"] == "ready" for port in laggards))
            tool.send_signal(signal.SIGSTOP)
            proposed()
            obstacles[0].rmdir()
            until("it is stored", lambda: all(
                chain.stat().st_size > sizes[port] for port, chain in chains.items()))
            for obstacle in obstacles:
                obstacle.mkdir()
            tool.send_signal(signal.SIGCONT)
            until("the certificate", lambda: all(
                c.status(port)["epoch"]["latest"] == 1 for port in laggards))
            if opens:
                c.start(*(port for port in c.members if port not in c.processes))
                assert tool.wait(PATIENCE_S) == 0
        finally:
            tool.kill()


def recovery_after_stop(folder: Path, copied: bool) -> None:
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        new = free_ports.take()
        data = folder / f"data-{third}"
        c.start(*c.members)
        c.settles(0)
        confirmed(c, third)
        c.kill(third)
        if copied:
            shutil.copytree(data, folder / "copy")
            c.start(third)
            c.settles(0)
        chains = {port: (folder / f"data-{port}/chain").read_bytes() for port in (first, second)}
        c.members = [first, third, new]
        freeze(c, [first, second], "member", "replace", host(second), host(new),
               "--timeout", "1")
        counter = c.counter(new)
        counter.end()
        c.kill(first, second, third, new)
        # Without the proposal they make no certificate, which stands in for a slow FINAL.
        for port, chain in chains.items():
            (folder / f"data-{port}/chain.new").rmdir()
            (folder / f"data-{port}/chain").write_bytes(chain)
        shutil.rmtree(data)
        if copied:
            (folder / "copy").rename(data)
        log = folder / f"{third}.log"
        log.unlink()
        c.start(first, second, third)
        until("its recovery", lambda: b"has recovered" in log.read_bytes())
        # The epoch has ended and answers nothing, so its front ends do not stay ready.
        until("their replicas", lambda: all(
            [replica["state"] for replica in c.status(port).get("replicas", [])] == ["up"]
            for port in (first, third)))
        c.kill(second)
        shutil.copy(folder / "bundles/admin/chain", folder / f"bundles/127.0.0.1-{second}")
        c.start(second)
        until("its refusal", lambda: b"state joining" in
              log.read_bytes().partition(b"epoch 1: ")[2])
        c.start(new)
        c.settles(1)
        assert value(c, third, counter.key) == counter.count
        confirmed(c, third)
        c.kill(second)


def frozen(folder: Path) -> None:
    """An old copy that recovers in an epoch that has ended is not new in the next one."""
    recovery_after_stop(folder, copied=True)


def emptied(folder: Path) -> None:
    """Nor is the empty directory of a founder that no administrator has seen."""
    recovery_after_stop(folder, copied=False)


def statements(chain: Path, *kinds: int) -> bytes:
    rest, found = chain.read_bytes(), b""
    while rest:
        kind, size = struct.unpack_from("<II", rest)
        found += rest[:8 + size] if kind in kinds else b""
        rest = rest[8 + size:]
    return found


def proposal_copy(source: Path, chain: Path) -> None:
    """Stands in for a PROPOSE that arrives late."""
    body = chain.read_bytes().removesuffix(statements(chain, CHECKSUM))
    body += statements(source, CONFIGURATION, PROPOSE)
    chain.write_bytes(body + struct.pack("<II", CHECKSUM, 32) + hashlib.sha256(body).digest())


def waits_in_next_epoch(c: Bundles, port: int) -> None:
    log = c.folder / f"{port}.log"
    until("a new replica would have begun", lambda: b"has heard nothing" in
          log.read_bytes().partition(b"epoch 1: ")[2])
    assert not c.status(port)["ready"]


def prepared(folder: Path) -> None:
    """An empty directory that prepares for the next epoch, and then recovers, is not new there."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        new = free_ports.take()
        data = folder / f"data-{third}"
        c.start(*c.members)
        c.settles(0)
        confirmed(c, third)
        c.kill(third)
        c.members = [first, third, new]
        freeze(c, [first, second], "member", "replace", host(second), host(new),
               "--timeout", "1")
        counter = c.counter(new)
        counter.end()
        c.kill(first, second, third, new)
        shutil.rmtree(data)
        log = folder / f"{third}.log"
        log.unlink()
        c.start(third)
        until("its file", (data / "chain").exists)
        c.kill(third)
        proposal_copy(folder / f"data-{first}/chain", data / "chain")
        c.start(third)
        until("its journal", lambda: c.status(third).get("epoch", {}).get("pending"))
        until("its file is idle", lambda: not (data / "chain.new").exists())
        (data / "chain.new").mkdir()
        c.start(first, second)
        until("its recovery", lambda: b"has recovered" in log.read_bytes())
        c.settles(0)
        for port in (third, first):
            (folder / f"data-{port}/chain.new").rmdir()
        waits_in_next_epoch(c, third)
        c.start(new)
        c.settles(1)
        assert value(c, third, counter.key) == counter.count
        c.kill(second)


def late(folder: Path) -> None:
    """Nor is a founder that starts as a new replica in an epoch that has ended."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        new = free_ports.take()
        c.start(first, second)
        c.settles(0)
        chains = {port: (folder / f"data-{port}/chain").read_bytes() for port in (first, second)}
        c.members = [first, third, new]
        freeze(c, [first, second], "member", "replace", host(second), host(new),
               "--timeout", "1", opens=False)
        proposed = (folder / f"data-{second}/chain").read_bytes()
        c.kill(first, second, new)
        for port, chain in chains.items():
            (folder / f"data-{port}/chain.new").rmdir()
            (folder / f"data-{port}/chain").write_bytes(chain)
        c.start(first, second, third)
        c.settles(0)
        c.kill(second)
        (folder / f"data-{second}/chain").write_bytes(proposed)
        c.start(second)
        waits_in_next_epoch(c, third)
        c.start(new)
        c.settles(1)
        confirmed(c, third)
        c.kill(second)


def refuses_to_vote(c: Bundles, port: int, key: str) -> None:
    """Starts a member, which is to stay out of epoch 1."""
    log = c.folder / f"{port}.log"
    log.unlink()
    c.start(port)
    until("its refusal", lambda: c.is_current(port, 1) or b"state joining" in
          log.read_bytes().partition(b"epoch 1: ")[2])
    assert not c.is_current(port, 1), value(c, port, key)


def overwritten(folder: Path) -> None:
    """Nor is a directory over which a backup from the time of the proposal is restored."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        data = folder / f"data-{third}"
        c.start(*c.members)
        c.settles(0)

        def back_up() -> None:
            until("it is ready", lambda: c.status(third)["epoch"]["verdict"] == "ready")
            c.processes[third].send_signal(signal.SIGSTOP)
            subprocess.run(["cp", "-a", data, folder / "copy"], check=True)
            c.processes[third].send_signal(signal.SIGCONT)

        freeze(c, [second], "key", "rotate", "admin", proposed=back_up)
        counter = c.counter(third)
        counter.end()
        c.kill(first, third)
        (folder / f"data-{second}/chain.new").rmdir()
        until("it opens", lambda: c.status(second)["epoch"]["number"] == 1)
        # A backup without the mark, a whole one, and nothing but the file with the keys.
        for names in ("chain replica-2", ".", "chain"):
            if names == "chain":
                shutil.rmtree(data)
                data.mkdir()
            subprocess.run(["cp", "-a", *names.split(), data], cwd=folder / "copy", check=True)
            refuses_to_vote(c, third, counter.key)
            c.kill(third)
        c.start(first, third)
        c.settles(1)
        assert value(c, third, counter.key) == counter.count


def rejoined(folder: Path) -> None:
    """Nor is a newcomer's second directory, once the first one's `chain` is restored into it."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        new = free_ports.take()
        data = folder / f"data-{new}"
        c.start(*c.members)
        c.settles(0)
        c.members = [first, second, new]
        freeze(c, [second], "member", "replace", host(third), host(new),
               proposed=lambda: shutil.copy(data / "chain", folder / "copy"))
        counter = c.counter(new)
        counter.end()
        c.kill(first, third, new)
        shutil.rmtree(data)
        (folder / f"data-{second}/chain.new").rmdir()
        until("it opens", lambda: c.status(second)["epoch"]["number"] == 1)
        c.processes[second].send_signal(signal.SIGSTOP)
        c.start(new)
        until("its file", (data / "chain").exists)
        c.kill(new)
        c.processes[second].send_signal(signal.SIGCONT)
        shutil.copy(folder / "copy", data / "chain")
        refuses_to_vote(c, new, counter.key)
        c.start(first)
        c.settles(1)
        assert value(c, new, counter.key) == counter.count


def rewound(folder: Path) -> None:
    """Copies of all directories from before a change serve, and can be changed again."""
    with cluster(folder, "raft", 3) as c:
        c.start(*c.members)
        c.settles(0)
        c.kill(*c.members)
        for port in c.members:
            subprocess.run(["cp", "-a", f"data-{port}", f"copy-{port}"], cwd=folder, check=True)
        c.start(*c.members)
        c.settles(0)
        c.change("client", "add", "web")
        c.kill(*c.members)
        for port in c.members:
            shutil.rmtree(folder / f"data-{port}")
            (folder / f"copy-{port}").rename(folder / f"data-{port}")
        c.start(*c.members)
        c.settles(0)
        error = c.run("member", "list", "--timeout", "1").stderr
        assert [c.status(port)["epoch"]["latest"] for port in c.members] == [0, 0, 0]
        assert "copy clients/chain" in error, error
        shutil.copy(folder / "bundles/clients/chain", folder / "bundles/admin")
        c.change("key", "rotate", "admin")
        c.settles(1)


def interrupted(folder: Path) -> None:
    """A newcomer that a bare quorum needs is told to leave a copy, and survives an early kill."""
    with cluster(folder, "raft", 3) as c:
        _, second, third = c.members
        new = free_ports.take()
        data = folder / f"data-{new}"
        c.start(*c.members)
        c.settles(0)
        c.kill(third)
        with subprocess.Popen([c.program, "member", "replace", host(second),
                               host(new), "--timeout", "1", "--wait", "90"],
                              cwd=folder, stdout=subprocess.PIPE, text=True) as tool:
            try:
                assert tool.stdout is not None
                until("a bundle", (folder / f"bundles/127.0.0.1-{new}/bundle").exists)
                tool.send_signal(signal.SIGSTOP)
                c.start(new)
                until("its file", (data / "chain").exists)
                c.kill(new)
                (data / "runs").unlink()
                c.start(new)
                tool.send_signal(signal.SIGCONT)
                next(line for line in tool.stdout if "empty directory" in line)
            finally:
                tool.kill()
        c.kill(new)
        (data / "chain").unlink()  # as after a kill between the manifest and the mark
        c.change("member", "replace", host(second), host(new), "--timeout", "1",
                 joining=[new], leaving=[second])
        c.have_left(second)
        c.settles(1)


def alone(folder: Path) -> None:
    """The only member that has opened an epoch does not say that it is ready there."""
    with cluster(folder, "raft", 3) as c:
        first, *others = c.members
        c.start(*c.members)
        c.settles(0)
        freeze(c, others, "key", "rotate", "admin", opens=False)
        until("it opens", lambda: c.status(first)["epoch"]["number"] == 1)
        status = c.status(first)
        assert not status["ready"] and not status["replicas"][0]["ready"], status


def change_behind(c: Bundles, obstacle: Path, *words: str) -> None:
    """Removes the obstacle once the change waits for a mark, or has failed to."""
    with subprocess.Popen([c.program, *words, "--timeout", "1"], cwd=c.folder,
                          stdout=subprocess.PIPE, text=True) as tool:
        try:
            assert tool.stdout is not None
            next(line for line in tool.stdout if "confirmed" in line or "ending" in line)
            obstacle.rmdir()
            assert tool.wait(PATIENCE_S) == 0
        finally:
            tool.kill()


def unconfirmed(folder: Path) -> None:
    """A change waits for the mark of a member that it needs. A dead first member is moved back."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        c.start(*c.members)
        c.settles(0)
        for port in c.members:
            confirmed(c, port)
        c.kill(first, third)
        for port in (first, third):
            (folder / f"data-{port}/runs").unlink()
        obstacle = folder / f"data-{third}/runs.new"
        obstacle.mkdir()
        c.start(third)
        c.settles(0)
        change_behind(c, obstacle, "key", "rotate", "member", "1")
        c.settles(1)
        assert c.status(second)["replicas"][0]["index"] == 0
        error = c.run("grow", "32", "bundles/clients").stderr
        assert "member 0 does not say" in error, error
        c.start(first)
        c.settles(1)
        c.change("protocol", "pbft", "--faults", "0")
        c.counter(first).end()


def renewed(folder: Path) -> None:
    """Also if its process has made the directory: a restart during the change would forget that."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        obstacle = folder / f"data-{third}/runs.new"
        c.start(first, second, third)
        c.settles(0)
        confirmed(c, second)
        confirmed(c, third)
        (folder / f"data-{third}/runs").unlink()
        obstacle.mkdir()
        c.kill(first)
        with subprocess.Popen([c.program, "key", "rotate", "admin", "--timeout", "1"], cwd=folder,
                              stdout=subprocess.PIPE, text=True) as tool:
            assert tool.stdout is not None
            line = next(line for line in tool.stdout if "confirmed" in line or "ending" in line)
            tool.kill()
        assert "confirmed" in line, line


def needed(folder: Path) -> None:
    """It also waits if that member does not serve yet, and the change leaves a bare quorum."""
    with cluster(folder, "raft", 5) as c:
        *leavers, _, joiner, dead = c.members
        c.start(*c.members)
        c.settles(0)
        confirmed(c, joiner)
        c.kill(joiner, dead)
        (folder / f"data-{joiner}/runs").unlink()
        obstacle = folder / f"data-{joiner}/replica-3/runs.new"
        obstacle.unlink(missing_ok=True)  # the kill may have left one
        obstacle.mkdir()
        c.start(joiner)
        until("it answers", lambda: c.status(joiner).get("replicas"))
        change_behind(c, obstacle, "member", "remove", *map(host, leavers))
        c.have_left(*leavers)
        c.settles(1)


def newborn(folder: Path) -> None:
    """A founder that has never served, and has slept through a change, recovers from the rest."""
    with cluster(folder, "raft", 3) as c:
        first, second, third = c.members
        c.start(third)
        until("its file", (folder / f"data-{third}/chain").exists)
        c.kill(third)
        c.start(first, second)
        c.settles(0)
        c.change("key", "rotate", "admin", "--timeout", "1")
        counter = c.counter(second)
        c.start(third)
        c.settles(1)
        c.kill(first)
        counter.moves()
        counter.end()


def small_host(folder: Path) -> None:
    """A newcomer needs memory for the store's limit, unless the members lack that too."""
    unshare = ["unshare", "--map-root-user", "--mount"]
    script = "mount -t tmpfs none /sys/fs/cgroup && echo 60000000 > /sys/fs/cgroup/memory.max"
    if subprocess.run([*unshare, "sh", "-c", script], check=False).returncode != 0:
        raise Skipped("no mount namespace")

    def start_small(c: Bundles, port: int) -> None:
        c.launch(port, *unshare, "sh", "-c", f'{script} && exec "$@"', "sh", c.program,
                 *c.line(port), cwd=c.folder)

    def add(c: Bundles, port: int) -> tuple[int, str]:
        with subprocess.Popen([c.program, "member", "add", host(port), "--wait", "90"],
                              cwd=c.folder, text=True, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE) as tool:
            until("a bundle", (c.folder / f"bundles/127.0.0.1-{port}/bundle").exists)
            if port not in c.processes:
                start_small(c, port)
            error = tool.communicate()[1]
        return tool.returncode, error

    # The limit is raised after the last checkpoint, or is the first one.
    for first_mib in ("16", "64"):
        (folder / first_mib).mkdir()
        with cluster(folder / first_mib, "raft", 1, "--faults", "0", "--app-memory", first_mib,
                     "--checkpoint-interval", "256") as c:
            new = free_ports.take()
            c.start(*c.members)
            c.settles(0)
            c.run("grow", "64", "bundles/clients").check_returncode()
            status, error = add(c, new)
            assert status == BAD_START and "may take 64 MiB" in error, error
            c.kill(c.members[0])
            start_small(c, c.members[0])
            c.settles(0)
            assert add(c, new) == (0, "")


def idle(folder: Path) -> None:
    """A member that is far behind gets ready without a command, although the primary is dead."""
    with cluster(folder, "vr", 3) as c:
        first, _, third = c.members
        c.start(*c.members)
        c.settles(0)
        value(c, first, "key")
        c.kill(third)
        for _ in range(200):
            value(c, first, "key")
        time.sleep(1)  # a backup that has not heard of the last commit would change the view
        c.kill(first)
        c.start(third)
        end = time.monotonic() + PATIENCE_S
        while not (status := c.status(third)).get("ready") and time.monotonic() < end:
            assert "lost its memory" not in status.get("reason", ""), status
            time.sleep(0.02)
        c.settles(0)


def value(c: Bundles, port: int, key: str) -> int:
    with socket.create_connection(("127.0.0.1", c.redis[port])) as connection:
        connection.sendall(f"INCRBY {key} 0\r\n".encode())
        return int(connection.makefile("rb").readline()[1:])


def revocation(folder: Path) -> None:
    with cluster(folder, "vr", 3) as c:
        c.start(*c.members, c.FRONT)
        c.settles(0)
        c.counter(c.FRONT).end()
        c.change("client", "revoke", "3")
        assert c.processes.pop(c.FRONT).wait(PATIENCE_S) == 1
        assert "revoked" in (folder / f"{c.FRONT}.log").read_text(encoding="utf-8")
        c.counter(c.members[0]).end()


def lcores(folder: Path) -> None:
    """Pillars, a front end on an lcore of its own, and a helper."""
    cpus = ",".join(map(str, os.sched_getaffinity(0)))
    with cluster(folder, "pbft", 4, "--instances", "2") as c:
        for port, words in zip(c.members, (["-l", f"(0-4)@({cpus})", "--pillars", "2"],
                                           ["--pillars", "2"], ["-l", f"(0-1)@({cpus})"])):
            c.words[port] = [*c.line(port)[-4:], *words]
        c.start(*c.members)
        c.settles(0)
        counters = [c.counter(port) for port in c.members[:3]]
        c.change("key", "rotate", "member", "1")
        c.change("protocol", "vr")
        c.settles(2)
        for counter in counters:
            counter.end()


if __name__ == "__main__":
    stories.main([members, protocols, every_mode, kills, single, outgrown, absences, returns,
                  copies, frozen, emptied, overwritten, rejoined, alone, unconfirmed, renewed,
                  small_host, idle, revocation, lcores, prepared, late, needed, newborn, rewound,
                  interrupted, stranded, bygone, superseded])
