# SPDX-License-Identifier: Apache-2.0
"""A store as `oskr init` and `oskr start` make it, on the hosts of subnets.py.

Each member is a replica and a front end; `front` is a further front end on a host of its own.
Clients are on the router, and take the front ends in turn.
"""
from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import subnets
from cluster import START_S, Cluster, Door
from clusters.processes import Process
from clusters.programs import call

REDIS_PORT = 6379
PASSWORD = "soak"


class Members(Cluster):
    def __init__(self, build: Path, top: Path, mode: str) -> None:
        super().__init__(build, top, mode, "hosts")
        self.nodes = [*self.hosts, self.front]
        self.network = subnets.Hosts(self.nodes)

    def close(self) -> None:
        self.stop()
        self.network.close()

    def start(self, names: Sequence[str] | None = None) -> None:
        is_new = not self.disks.exists()
        if is_new:
            self.provision()
        names = [name for name in names or self.nodes if name not in self.processes]
        for process in [self.spawn(name) for name in names]:
            process.wait_text("Redis clients:", START_S)
        if is_new:
            self.oskr("status", str(self.bundle(self.front)), "--wait", str(START_S))
        for name in names:
            self.open(name)

    def open(self, name: str) -> None:
        self.doors[name] = Door(self.network.addresses[name], REDIS_PORT, PASSWORD)

    def bundle(self, name: str) -> Path:
        return self.folder / "bundles" / ("clients" if name == self.front else f"{name}.example")

    def oskr(self, *words: str) -> None:
        call(*subnets.on(self.front), subnets.PROGRAMS / "oskr", *words, timeout=None)

    def provision(self) -> None:
        password = self.folder / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        runtimes = [self.folder / "run" / name for name in self.nodes]
        for folder in (self.disks, self.folder / "run", *runtimes):
            folder.mkdir()
        subnets.give(self.folder, self.disks, password, *runtimes)
        self.oskr("init", "-m", self.mode, "-o", str(self.folder / "bundles"), *self.options,
                  "--instances", str(self.pillars or 1),
                  *(f"{name}.example" for name in self.hosts))

    def spawn(self, name: str, *more: str) -> Process:
        words = [*subnets.on(name), str(subnets.PROGRAMS / "oskr"), "start", str(self.bundle(name)),
                 "--listen", f"0.0.0.0:{REDIS_PORT}",
                 "--requirepass-file", f"{self.folder}/password"]
        if name != self.front:
            words += ["--data", str(self.disks / name)]
            words += ["--pillars", str(self.pillars)] * bool(self.pillars)
        return self.launch(name, *words, *more, env=self.env[name])
