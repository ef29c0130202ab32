# SPDX-License-Identifier: Apache-2.0
"""A cluster of `oskr start` on the loopback interface whose members change, and a load on it.

For `perf/run.sh epochs` and tests/e2e/e2e_epochs.py. Everything is in one directory.
"""
from __future__ import annotations

import json
import signal
import socket
import subprocess
import threading
import time
import urllib.request
from pathlib import Path
from typing import Any, Callable, Sequence

import free_ports

PATIENCE_S = 90
PIPELINE = 16
PAUSE_S = 0.001


def until(what: str, holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.02)


def host(port: int) -> str:
    return f"127.0.0.1:{port}"


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Counter(threading.Thread):
    """Pipelined INCRs of a key of its own, on one connection. Every reply must be the next."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.key = f"count-{port}-{time.monotonic_ns()}"
        self.count = 0
        self.longest_s = 0.0
        self.fault = ""
        self.stops = False
        self.start()

    def run(self) -> None:
        try:
            with self.socket, self.socket.makefile("rb") as replies:
                while not self.stops:
                    began = time.monotonic()
                    self.socket.sendall(f"INCR {self.key}\r\n".encode() * PIPELINE)
                    for _ in range(PIPELINE):
                        reply = replies.readline()
                        if reply != b":%d\r\n" % (self.count + 1):
                            raise OSError(f"{reply!r} follows {self.count}")
                        self.count += 1
                    self.longest_s = max(self.longest_s, time.monotonic() - began)
                    time.sleep(PAUSE_S)
        except OSError as error:
            self.fault = str(error)

    def moves(self) -> float:
        """Waits for further replies. Returns the longest wait for any since the last call."""
        before = self.count
        until("a reply", lambda: self.fault or self.count > before + 2 * PIPELINE)
        assert not self.fault, self.fault
        longest_s, self.longest_s = self.longest_s, 0.0
        return longest_s

    def end(self) -> None:
        self.moves()
        self.stops = True
        self.join()


class Cluster:
    """Members are named by their ports. FRONT is a front end alone."""

    FRONT = 0

    def __init__(self, build: Path, folder: Path, count: int, options: Sequence[str]) -> None:
        self.program, self.folder = str(build / "oskr"), folder
        self.members = [free_ports.take() for _ in range(count)]
        self.redis: dict[int, int] = {}
        self.words: dict[int, Sequence[str]] = {}  # further ones for a member's start
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.run("init", *options, *map(host, self.members)).check_returncode()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, failure: Any, *_: Any) -> None:
        for process in self.processes.values():
            process.send_signal(signal.SIGKILL if failure else signal.SIGTERM)
        statuses = [process.wait(PATIENCE_S) for process in self.processes.values()]
        for log in sorted(self.folder.glob("*.log")) if failure or any(statuses) else []:
            print(f"---- {log.name}\n{log.read_text(encoding='utf-8')[-2000:]}")
        assert failure or not any(statuses), statuses

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.program, *words], cwd=self.folder, text=True, check=False,
                              capture_output=True, timeout=2 * PATIENCE_S)

    def line(self, port: int) -> list[str]:
        listen = ["--listen", host(self.redis.setdefault(port, free_ports.take()))]
        listen += ["--quorum-timeout", "0"]
        if port == self.FRONT:
            return ["start", "bundles/clients", *listen]
        return ["start", f"bundles/127.0.0.1-{port}", "--data", f"data-{port}",
                *self.words.get(port, listen)]

    def start(self, *ports: int) -> None:
        for port in ports:
            with open(self.folder / f"{port}.log", "a", encoding="utf-8") as log:
                self.processes[port] = subprocess.Popen([self.program, *self.line(port)],
                                                        cwd=self.folder, stdout=log, stderr=log)

    def kill(self, *ports: int) -> None:
        for port in ports:
            self.processes[port].kill()
        for port in ports:
            self.processes.pop(port).wait()

    def status(self, port: int) -> Any:
        """Its /status; empty while it does not answer."""
        assert self.processes[port].poll() is None, f"member {port} has ended"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with direct.open(f"http://{host(port)}/status", timeout=PATIENCE_S) as answer:
                return json.load(answer)
        except OSError:
            return {}

    def is_current(self, port: int, epoch: int) -> bool:
        status = self.status(port)
        return bool(status.get("ready")) and status.get("epoch", {}).get("number") == epoch

    def settles(self, epoch: int) -> None:
        until(f"all are ready in epoch {epoch}", lambda: all(
            self.is_current(port, epoch) for port in self.members if port in self.processes))

    def counter(self, port: int) -> Counter:
        until("the listener", lambda: accepts(self.redis[port]))
        counter = Counter(self.redis[port])
        counter.moves()
        return counter

    def change(self, *words: str, joining: Sequence[int] = (), leaving: Sequence[int] = ()) -> None:
        """Runs an administrator's command, and starts each newcomer once it has a bundle."""
        with open(self.folder / "admin.log", "a", encoding="utf-8") as log, subprocess.Popen(
                [self.program, *words, "--wait", str(PATIENCE_S)], cwd=self.folder, stdout=log,
                stderr=log) as tool:
            for port in joining:
                bundle = self.folder / f"bundles/127.0.0.1-{port}/bundle"
                until("a bundle", lambda: bundle.exists() or tool.poll() is not None)
                self.start(port)
            assert tool.wait() == 0, words
        self.members = [port for port in [*self.members, *joining] if port not in leaving]

    def have_left(self, *ports: int) -> None:
        for port in ports:
            assert self.processes.pop(port).wait(PATIENCE_S) == 0, f"leaver {port}"

    def add(self, count: int) -> None:
        ports = [free_ports.take() for _ in range(count)]
        self.change("member", "add", *map(host, ports), joining=ports)

    def remove(self, *ports: int) -> None:
        self.change("member", "remove", *map(host, ports), leaving=ports)

    def replace(self, port: int) -> None:
        new = free_ports.take()
        self.change("member", "replace", host(port), host(new), joining=[new], leaving=[port])

    def move(self, mode: str, count: int) -> list[int]:
        """To another protocol on other members. Returns the former ones."""
        former, ports = self.members, [free_ports.take() for _ in range(count)]
        self.change("protocol", mode, *map(host, ports), joining=ports, leaving=former)
        return former
