# SPDX-License-Identifier: Apache-2.0
"""Checks and a relay for e2e_sockets.py and e2e_encryption.py."""
import contextlib
import os
import select
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from clusters.checks import PATIENCE_S, until
from clusters.nodes import Nodes
from clusters.processes import Process

ISOLATED = "OSKR_TEST_ISOLATED" in os.environ
POWERLESS = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if ISOLATED else []
LARGE = "0123456789" * 10000


def sh(script: str) -> str:
    return subprocess.run(["sh", "-ec", script], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


class Cluster(Nodes):
    """Its programs have no capabilities; with `hosts`, each is in the namespace of its name."""

    ends_cleanly = True

    def __init__(self, mode: str, lines: Sequence[str] = (), hosts: bool = False) -> None:
        super().__init__(tempfile.mkdtemp(dir="."), mode, lines)
        self.hosts = hosts

    def on(self, name: str) -> list[str]:
        return ["ip", "netns", "exec", name] if self.hosts else []

    def start(self, name: str, *more: object, eal: Sequence[str] = (),
              before: Sequence[str] = ()) -> Process:
        raw = any("af_packet" in word for word in eal)
        # In isolation, the programs must find a runtime directory by themselves.
        before = [*before, *self.on(name), *["env", "-u", "RUNTIME_DIRECTORY"] * ISOLATED]
        return super().start(name, *more, eal=eal, before=[*before, *POWERLESS * (not raw)])

    def run(self, *words: str) -> str:
        self.check_alive()
        done = subprocess.run([*self.on("c0"), *words], text=True, check=False, timeout=PATIENCE_S,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.stdout.strip()

    def redis(self, *words: str) -> str:
        return self.run("redis-cli", "-p", str(self.port), *words)

    def kv(self, *words: str) -> str:
        return self.run("env", f"OSKR_CLUSTER={self.file}", f"OSKR_KEY={self.file}-client-1.pem",
                        "oskr-kv", *words)

    def serves(self, library: bool = True) -> None:
        """A large value goes in and comes out, through the front end and through liboskr."""
        until("a write", lambda: self.redis("set", "large", LARGE) == "OK")
        assert self.redis("get", "large") == LARGE
        if library:
            said = self.kv("put", "back", LARGE[1:])
            assert self.redis("get", "back") == LARGE[1:], said
            assert self.kv("get", "large") == LARGE

    def sleeps(self) -> None:
        """No process polls: it would run all the time, or wake thousands of times a second."""
        def figures(pid: int) -> tuple[int, int]:
            rows = []
            # The workers of io_uring come and go.
            for thread in Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    if not (thread / "comm").read_text().startswith("iou-"):
                        rows.append((thread / "schedstat").read_text().split())
            return sum(int(row[0]) for row in rows), sum(int(row[2]) for row in rows)

        def quiet() -> bool:
            before = {name: figures(p.pid) for name, p in self.processes.items()}
            time.sleep(0.5)
            used = {name: [end - start for end, start in zip(figures(p.pid), before[name])]
                    for name, p in self.processes.items()}
            print(*(f"  {name}: {ns / 5e6:.2f} %" for name, (ns, _) in used.items()))
            return all(ns < 50e6 and runs < 500 for ns, runs in used.values())

        until("sleep", quiet)


class Nat(threading.Thread):
    """Relays one client's datagrams to a replica, from a port that may change."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.replica = ("127.0.0.1", port)
        self.inner, self.outer = self.bound(), self.bound()
        self.hello = b""

    @staticmethod
    def bound() -> socket.socket:
        made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        made.bind(("127.0.0.1", 0))
        return made

    def run(self) -> None:
        client = None
        while True:
            for ready in select.select([self.inner, self.outer], [], [], 0.1)[0]:
                data, source = ready.recvfrom(65536)
                if ready is self.inner:
                    client, self.hello = source, self.hello or data
                    self.outer.sendto(data, self.replica)
                elif client is not None:
                    self.inner.sendto(data, client)
