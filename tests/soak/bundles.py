# SPDX-License-Identifier: Apache-2.0
"""A store of `oskr init` and `oskr start` on the loopback interface, whose members can change.

A member is named by its id, and `hosts` is in the order of the replicas' indexes.
"""
from __future__ import annotations

import shutil
import signal
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cluster import START_S, Cluster, Door, described
from clusters.checks import Failed, need
from clusters.processes import Process
from clusters.bundles import bundle_of, host, status_of
from clusters.programs import call
import free_ports

LISTENS = "Redis clients:"
REFUSED = 2  # an exit status


class Bundles(Cluster):
    def __init__(self, build: Path, top: Path, mode: str) -> None:
        super().__init__(build.resolve(), top, mode, "bundles")
        self.nodes = [*self.hosts, self.front]
        self.ports = {name: free_ports.take() for name in self.hosts}  # also of former members
        self.redis = {name: free_ports.take() for name in self.nodes}
        self.known = set(self.hosts)  # to the bundle `clients`
        self.joining: list[str] = []
        self.leaving: list[str] = []
        self.rekeyed: set[str] = set()  # their keys are on their disks alone
        self.tool: Process | None = None  # the operator's last command

    def close(self) -> None:
        if self.tool is not None:
            self.tool.crash()
        self.stop()

    def address(self, name: str) -> str:
        return host(self.ports[name])

    def bundle(self, name: str) -> Path:
        return self.folder / (
            "bundles/clients" if name == self.front else bundle_of(self.address(name)))

    def disk(self, replica: int) -> Path:
        return self.disks / self.hosts[replica]

    def data(self, replica: int) -> Path:
        """Later epochs have their journals in directories below it."""
        return next(self.disk(replica).rglob("snapshot-*")).parent

    def oskr(self, *words: str) -> None:
        call(self.build / "oskr", *words, cwd=self.folder, timeout=None)

    def compare_directories(self) -> None:
        """The stopped members must hold the same keys and values."""
        for name in self.hosts[1:]:
            self.oskr("diff", str(self.disks / self.hosts[0]), str(self.disks / name))

    def status(self, name: str) -> Any:
        """Its /status; empty while it does not answer."""
        return status_of(self.address(name))

    def capacity(self, name: str) -> int:
        """Of its store, in bytes; 0 while it does not say."""
        return sum(replica["store"]["capacity_bytes"]
                   for replica in self.status(name).get("replicas", []) if replica.get("store"))

    def provision(self) -> None:
        self.disks.mkdir()
        self.oskr("init", "-m", self.mode, *self.options, "--instances", str(self.pillars or 1),
                  *map(self.address, self.hosts))

    def spawn(self, name: str, *more: str) -> Process:
        words = [str(self.build / "oskr"), "start", str(self.bundle(name)),
                 "--listen", f"127.0.0.1:{self.redis[name]}"]
        if name != self.front:
            words += ["--data", str(self.disks / name)]
            words += ["--pillars", str(self.pillars)] * bool(self.pillars)
        return self.launch(name, *words, *more, env=self.env[name])

    def start(self, names: Sequence[str] | None = None) -> None:
        is_new = not self.disks.exists()
        if is_new:
            self.provision()
        started = [self.spawn(name) for name in names or self.nodes if name not in self.processes]
        for process in started:
            if process.name not in self.joining + self.leaving:
                self.open(process.name)
        if is_new:
            self.oskr("status", str(self.bundle(self.front)), "--wait", str(START_S))

    def open(self, name: str) -> None:
        self.processes[name].wait_text(LISTENS, START_S)
        self.doors[name] = Door("127.0.0.1", self.redis[name])

    def check_alive(self) -> None:
        for name, process in self.processes.items():
            if name not in self.leaving and process.poll() is not None:
                raise Failed(process.last_words())

    def invite(self) -> str:
        """Names a newcomer, which a change is to admit."""
        name = f"r{len(self.ports)}"
        self.ports[name], self.redis[name] = free_ports.take(), free_ports.take()
        self.env[name] = {**self.env[self.front], "SOAK_CLOCK": str(self.folder / f"{name}.clock")}
        shutil.copy(self.env[self.front]["SOAK_CLOCK"], self.env[name]["SOAK_CLOCK"])
        self.joining.append(name)
        self.nodes.append(name)
        return name

    def dismiss(self, name: str) -> None:
        self.shun(name)
        self.leaving.append(name)

    def changed(self, mode: str) -> None:
        """The change is in effect, and the leavers have exited."""
        for name in self.leaving:
            if process := self.processes.get(name):
                status = process.poll()
                need(status == 0 or status == REFUSED and "removed" in process.text(),
                     process.last_words())
                self.stop([name], signal.SIGKILL)
            shutil.rmtree(self.disks / name)
        for name in self.joining:
            self.open(name)
        self.hosts = [name for name in self.hosts + self.joining if name not in self.leaving]
        self.nodes = [*self.hosts, self.front]
        self.count = len(self.hosts)
        self.mode, self.flags = mode, described(self.build)[mode].flags
        self.joining, self.leaving = [], []
        self.rekeyed &= set(self.hosts)
        if self.known.isdisjoint(self.hosts):  # as docs/operating/deployment.md advises
            shutil.copy(self.folder / "bundles/admin/chain", self.bundle(self.front))
            self.known = set(self.hosts)
