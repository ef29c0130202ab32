#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Programs and operators across epochs: liboskr, two releases, and power cuts during a change.

Usage: e2e_follow.py BUILD [STORY...]
"""
from __future__ import annotations

import ctypes
import random
import select
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

from clusters import stories
from clusters.bundles import Bundles, host
from clusters.checks import PATIENCE_S, until
from clusters.clients import PAUSE_S, PIPELINE, accepts
import free_ports
import modes

BUILD = Path(sys.argv[1]).resolve()
NEXT = BUILD / "tests/next"
SMALL = ["--app-memory", "16", "--slots", "16"]
BAD_START = 2
OSKR_REFUSED = 11
LIBRARY = ctypes.CDLL(str(BUILD / "engine/liboskr/liboskr.so"))
LIBRARY.oskr_message.restype = ctypes.c_char_p
LIBRARY.oskr_list_new.restype = ctypes.c_void_p


class Answer(ctypes.Structure):
    _fields_ = [("error", ctypes.c_int), ("more", ctypes.c_int), ("data", ctypes.c_void_p),
                ("size", ctypes.c_size_t)]


DONE = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.POINTER(Answer))


class Program(threading.Thread):
    """An event loop with INCRs of one key under way. It asks for the descriptor only once."""

    def __init__(self, bundle: Path) -> None:
        super().__init__(daemon=True)
        self.handle = ctypes.c_void_p()
        self.key = f"program-{time.monotonic_ns()}"
        self.counts: list[int] = []
        self.errors: list[int] = []
        self.begun = 0
        self.stops = False
        self.done = DONE(self.answered)
        error = LIBRARY.oskr_open(bytes(bundle / "cluster"), None, ctypes.byref(self.handle))
        assert error == 0, self.message()
        LIBRARY.oskr_set_timeout(self.handle, 1000 * PATIENCE_S)
        self.list = ctypes.c_void_p(LIBRARY.oskr_list_new(self.handle))
        words = (ctypes.c_char_p * 2)(b"INCR", self.key.encode())
        assert LIBRARY.oskr_list_add(self.list, 2, words, None) == 0

    def message(self) -> str:
        return str(LIBRARY.oskr_message(self.handle).decode())

    def answered(self, _: Any, answer: Any) -> None:
        if answer[0].error != 0:
            self.errors.append(answer[0].error)
        else:
            self.counts.append(int(ctypes.string_at(answer[0].data, answer[0].size)[1:]))

    def run(self) -> None:
        with select.epoll() as poller:
            poller.register(LIBRARY.oskr_fd(self.handle), select.EPOLLIN)
            while not self.errors and not (self.stops and self.begun == len(self.counts)):
                while not self.stops and self.begun - len(self.counts) < PIPELINE:
                    self.begun += 1
                    LIBRARY.oskr_execute_async(self.handle, self.list, self.done, None)
                wait_ms = LIBRARY.oskr_wait_ms(self.handle)
                poller.poll(wait_ms / 1000 if wait_ms >= 0 else 0)
                if error := LIBRARY.oskr_process(self.handle):
                    self.errors.append(error)
                time.sleep(PAUSE_S)

    def moves(self) -> None:
        if self.ident is None:
            self.start()
        goal = len(self.counts) + 2 * PIPELINE
        until("an answer", lambda: self.errors or len(self.counts) > goal)
        assert not self.errors, self.message()

    def end(self) -> None:
        self.moves()
        self.stops = True
        self.join()
        assert sorted(self.counts) == list(range(1, self.begun + 1)), self.message()
        LIBRARY.oskr_list_free(self.list)
        LIBRARY.oskr_close(self.handle)


def cluster(folder: Path, mode: str, count: int) -> Bundles:
    return Bundles(folder, mode, count, *SMALL)


def kv(c: Bundles, *words: str, build: Path = BUILD, bundle: str = "clients") -> str:
    done = subprocess.run([build / "oskr-kv", "-c", f"bundles/{bundle}/cluster", "-t",
                           str(PATIENCE_S), *words], cwd=c.folder, text=True,
                          capture_output=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else f"{done.returncode}: {done.stderr}"


def redis(c: Bundles, port: int, command: str) -> str:
    until("the listener", lambda: accepts(c.redis[port]))
    with socket.create_connection(("127.0.0.1", c.redis[port]), PATIENCE_S) as link:
        link.sendall(f"{command}\r\n".encode())
        with link.makefile("r") as replies:
            line = replies.readline()
            return (replies.readline() if line[0] == "$" else line[1:]).strip()


def library(folder: Path) -> None:
    """One program counts through all changes, and one is idle until no member is the same."""
    with cluster(folder, "vr", 3) as c:
        c.start(*c.members)
        c.settles(0)
        busy, idle = Program(folder / "bundles/clients"), Program(folder / "bundles/clients")
        busy.moves()
        for mode in sorted(modes.read(BUILD).values(), key=lambda mode: mode.replicas):
            if mode.replicated:
                new = [free_ports.take() for _ in range(mode.replicas - len(c.members))]
                c.change("protocol", mode.name, *map(host, c.members + new), joining=new)
                busy.moves()
        assert kv(c, "put", "key", "value") == ""
        for words in (("grow", "32", "bundles/clients"),
                      ("backup", "copy", "--cluster", "bundles/clients")):
            done = c.run(*words)
            assert done.returncode == 0, done
        c.have_left(*c.move("vr", 3))
        busy.end()
        idle.end()
        said = kv(c, "-t", "0.1", "get", "key")
        assert said.startswith("3: ") and "copy admin/chain" in said, said
        shutil.copy(folder / "bundles/admin/chain", folder / "bundles/clients")
        assert kv(c, "do", "GET", busy.key) == str(busy.begun)


def revocation(folder: Path) -> None:
    with cluster(folder, "vr", 3) as c:
        c.start(*c.members)
        c.settles(0)
        c.change("client", "add", "web")
        program = Program(folder / "bundles/web")
        program.moves()
        c.change("client", "revoke", "web", "3")
        program.join()
        assert set(program.errors) == {OSKR_REFUSED} and "revoked" in program.message()
        LIBRARY.oskr_close(program.handle)
        for said in (kv(c, "get", "key", bundle="web"),
                     kv(c, "-k", "bundles/clients/cluster-client-3.pem", "get", "key")):
            assert "revoked" in said and "oskr client add" in said, said
        # The bundle has other keys.
        assert kv(c, "do", "INCR", "key") == "1"


def restart(c: Bundles, port: int, build: Path) -> None:
    c.processes[port].send_signal(signal.SIGTERM)
    assert c.processes.pop(port).wait(PATIENCE_S) == 0
    c.program = str(build / "oskr")
    c.start(port)


def upgrade(folder: Path) -> None:
    """In the next release's new feature version, SETNX behaves as GETSET (tests/next/next.h)."""
    def behaves(as_before: bool) -> None:
        for port in [*c.members, None]:
            assert redis(c, c.members[0], "SET key old") == "OK"
            said = (redis(c, port, "SETNX key new") if port
                    else kv(c, "do", "SETNX", "key", "new", build=NEXT))
            seen = said, redis(c, c.members[0], "GET key")
            assert seen == (("0", "old") if as_before else ("old", "new")), (port, seen)

    with cluster(folder, "pbft", 4) as c:
        c.start(*c.members)
        c.program = str(NEXT / "oskr")
        c.start(c.FRONT)
        c.settles(0)
        counter = c.counter(c.FRONT)
        # The first member also goes back once.
        first, *others = c.members
        for port, build in [(first, NEXT), (first, BUILD), *((p, NEXT) for p in others)]:
            restart(c, port, build)
            c.settles(0)
            counter.moves()
            behaves(as_before=True)
        done = c.run("upgrade")
        assert done.returncode == BAD_START and "member 0 can only run" in done.stderr, done
        restart(c, first, NEXT)
        c.settles(0)
        behaves(as_before=True)
        c.change("upgrade")
        c.settles(1)
        behaves(as_before=False)
        assert "needs feature version " in kv(c, "get", "key")
        c.kill(first)
        c.program = str(BUILD / "oskr")
        done = c.run(*c.line(first))
        assert done.returncode == BAD_START and "feature version " in done.stderr, done
        done = c.run("start", "bundles/clients", "-i", "5", "--listen",
                     host(free_ports.take()))
        assert done.returncode != 0 and "feature version " in done.stderr, done
        c.program = str(NEXT / "oskr")
        c.start(first)
        c.settles(1)
        behaves(as_before=False)
        counter.end()


def move_without_power(c: Bundles, mode: str, count: int) -> None:
    """Some members fail while they prepare, and all of both epochs while the first one ends."""
    former, ports = c.members, [free_ports.take() for _ in range(count)]
    words = ["protocol", mode, *map(host, ports)]
    with subprocess.Popen([c.program, *words, "--wait", str(PATIENCE_S)], cwd=c.folder,
                          text=True, stdout=subprocess.PIPE) as tool:
        assert tool.stdout is not None
        for port in ports:
            until("a bundle", (c.folder / f"bundles/127.0.0.1-{port}/bundle").exists)
            c.start(port)
        for line, victims in (("proposed", [random.choice(former), random.choice(ports)]),
                              ("ending epoch", former + ports)):
            assert any(line in said for said in tool.stdout), line
            time.sleep(0.3 * random.random() ** 3)
            c.kill(*victims)
            c.start(*victims)
        assert tool.wait() == 0
    c.members = ports
    for port in former:
        # One that had retired before the cut refuses to start.
        assert c.processes.pop(port).wait(PATIENCE_S) in (0, BAD_START)


def power(folder: Path) -> None:
    """Three raft members become four others with pbft, and back, and every INCR counts once.

    Members write their files synchronously, so SIGKILL loses what a power cut would.
    """
    with cluster(folder, "raft", 3) as c:
        c.start(*c.members, c.FRONT)
        c.settles(0)
        counter = c.counter(c.FRONT)
        program = Program(folder / "bundles/clients")
        program.moves()
        for epoch, (mode, count) in enumerate((("pbft", 4), ("raft", 3)), 1):
            move_without_power(c, mode, count)
            c.settles(epoch)
            counter.moves()
            program.moves()
            c.kill(*c.members)
            c.start(*c.members)
            c.settles(epoch)
        counter.end()
        program.end()
        assert redis(c, c.members[0], f"GET {counter.key}") == str(counter.count)
        assert redis(c, c.members[0], f"GET {program.key}") == str(program.begun)


if __name__ == "__main__":
    stories.main([library, revocation, upgrade, power])
