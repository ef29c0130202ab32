# SPDX-License-Identifier: Apache-2.0
"""A durable store run by the real programs: one oskr-cluster, or a process per node over memif.

Data, keys, logs and sockets all live under one directory, so clusters can run side by side.
"""
from __future__ import annotations

import contextlib
import signal
import socket
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from clusters import nodes
from clusters.checks import Failed, need
from clusters.processes import Group, Process
from clusters.programs import EAL, call, lcores
from clusters.resp import Connection
import free_ports
import modes

LAYOUTS = ("embedded", "processes")
START_S = 300
STOP_S = 60


def described(build: Path) -> dict[str, modes.Mode]:
    """The build's modes that can run a durable store."""
    try:
        offered = modes.read_any_release(build)
    except modes.Undescribed as error:
        raise Failed(str(error)) from None
    return {name: mode for name, mode in offered.items() if "durable" in mode.flags}


class Door:
    """Where one run of a front end takes clients."""

    def __init__(self, address: str, port: int, password: str = "") -> None:
        self.address, self.port, self.password = address, port, password
        self.links: set[Connection] = set()
        self.closed = False

    def close(self) -> None:
        """Its clients give up on it, as they would on a host that does not answer."""
        self.closed = True
        for link in self.links.copy():
            with contextlib.suppress(OSError):
                link.socket.shutdown(socket.SHUT_RDWR)


class Cluster(Group[str]):
    """Nodes are named `cluster` when embedded, else `switch`, `r0`, `r1`, ... and `front`."""

    def __init__(self, build: Path, top: Path, mode: str, layout: str) -> None:
        super().__init__(top)
        self.build = build
        self.mode = mode
        self.embedded = layout == "embedded"
        self.flags = described(build)[mode].flags
        self.count = described(build)[mode].replicas
        self.disks = top / "disks"  # everything that survives a restart
        self.hosts = ["cluster"] if self.embedded else [f"r{i}" for i in range(self.count)]
        self.front = "cluster" if self.embedded else "front"
        self.nodes = self.hosts if self.embedded else ["switch", *self.hosts, "front"]
        self.options: list[str] = []  # for the programs that run replicas
        self.front_options: list[str] = []
        self.pillars = 0  # of each replica, with one instance each
        self.env: dict[str, dict[str, str]] = {name: {} for name in self.nodes}
        self.port = 0  # 0 while no front end listens
        self.doors: dict[str, Door] = {}  # by node

    def close(self) -> None:
        self.stop()

    def host(self, replica: int) -> str:
        return self.hosts[0 if self.embedded else replica]

    def disk(self, replica: int) -> Path:
        """What is lost when the replica's host is replaced."""
        return self.disks / (f"data/replica-{replica}" if self.embedded else f"r{replica}")

    def data(self, replica: int) -> Path:
        """The directory with the replica's journal and snapshot files."""
        return next(self.disk(replica).rglob("journal-0000")).parent

    def start(self, names: Sequence[str] | None = None) -> None:
        """Starts the nodes, by default all that are down, and waits until they serve."""
        if not self.disks.exists():
            self.provision()
        names = [name for name in names or self.nodes if name not in self.processes]
        if "switch" in names:
            self.spawn("switch").wait_text("ready", START_S)
        replicas = [self.spawn(name) for name in names if name not in ("switch", self.front)]
        for process in replicas:
            process.wait_text("serves", START_S)
        if self.front in names:
            port = free_ports.take()
            listen = ["--listen", f"127.0.0.1:{port}", *self.front_options]
            self.spawn(self.front, *listen).wait_text("try:", START_S)
            self.port = port
            self.open(self.front)

    def open(self, name: str) -> None:
        """Sends clients to the node, if it has a front end."""
        if name == self.front:
            self.doors[name] = Door("127.0.0.1", self.port)

    def shun(self, name: str) -> None:
        """Moves clients away from a node that is about to fall silent, until open()."""
        if name in self.doors:
            self.doors.pop(name).close()

    def stop(self, names: Sequence[str] | None = None, how: int = signal.SIGKILL) -> None:
        """Signals the nodes, by default all, and waits for them to exit."""
        names = [name for name in names or self.nodes if name in self.processes]
        if "switch" in names and len(names) > 1:  # it owns the other nodes' ports
            self.stop([name for name in names if name != "switch"], how)
            names = ["switch"]
        if self.front in names:
            self.port = 0
        for name in names:
            if name in self.doors:
                self.doors.pop(name).closed = True
            self.processes[name].send_signal(how)
        for name in names:
            process = self.processes[name]
            try:
                status = process.wait(STOP_S)
            except subprocess.TimeoutExpired:
                raise Failed(f"{name} did not exit in {STOP_S} s") from None
            del self.processes[name]
            # A front end exits with 1 if it leaves commands unanswered.
            unanswered = status == 1 and "commands have none" in process.text()
            need(how == signal.SIGKILL or status == 0 or unanswered, process.last_words())

    def positions(self) -> dict[int, int]:
        """How far each running replica has executed."""
        return {i: position or 0 for i, position in self.view("position").items()}

    def view(self, field: str) -> dict[int, Any]:
        rows: dict[str, Any] = {}
        for name in self.processes.keys() & self.hosts:
            rows.update(self.processes[name].telemetry("/oskr/view"))
        return {i: rows.get(f"replica_{i}/{field}") for i in range(self.count)
                if self.host(i) in self.processes}

    def verify(self, replica: int) -> str:
        """The report of oskr-data on a stopped replica, which must have no damage."""
        return call(self.build / "oskr-data", "verify", self.data(replica))

    def provision(self) -> None:
        self.disks.mkdir()
        if self.embedded:
            return
        mode = described(self.build)[self.mode]
        lines = nodes.cluster_lines(mode, [f"{self.mac(name)}%0" for name in self.hosts],
                                    f"{nodes.SEQUENCER_MAC}%0")
        lines[1:1] = [f"instances {self.pillars}"] * bool(self.pillars)
        nodes.write_cluster(self.disks / "c", mode, lines, 1)

    def mac(self, name: str) -> str:
        return f"02:6f:73:00:00:{self.nodes.index(name):02x}"

    def spawn(self, name: str, *more: str) -> Process:
        program, *words = self.command(name)
        words = [str(self.build / program), *words, "--idle", "sleep", *more]
        return self.launch(name, *words, env=self.env[name])

    def command(self, name: str) -> list[str]:
        count = self.pillars if name in self.hosts else 0
        pillars = ["--pillars", str(count)] * bool(count)
        if self.embedded:
            spread = [*lcores(1 + count), "--", "--instances", str(count), *pillars] * bool(count)
            data = ["--data", f"{self.disks}/data"] * ("--data" not in self.options)
            return ["oskr-cluster", *spread, "-m", self.mode, *data, *self.options]
        file, sockets = str(self.disks / "c"), self.folder / "run"
        if name == "switch":
            for stale in sockets.glob("*.sock"):
                stale.unlink()
            sequencers = ["--sequencers", file, "--mode", self.mode] * ("sequenced" in self.flags)
            return ["oskr-switch", *nodes.switch_arguments(sockets, self.nodes[1:]), *sequencers]
        common = [*EAL, *lcores(1 + count), nodes.memif_port(sockets, name, self.mac(name)), "--",
                  "-m", self.mode, "-c", file]
        if name == "front":
            return ["oskr-client", *common]
        disk = self.disks / name
        disk.mkdir(exist_ok=True)
        return ["oskr-replica", *common, "-i", name[1:], "--workload", "store", "--quiet",
                "--state", f"{disk}/replica.ran", "--data", f"{disk}/data", *pillars,
                *self.options]
