# SPDX-License-Identifier: Apache-2.0
"""A durable store run by the real programs: one oskr-cluster, or a process per node over memif.

Data, keys, logs and sockets all live under one directory, so clusters can run side by side.
"""
from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "deploy"))
import free_ports  # noqa: E402
import modes  # noqa: E402
from resp import Connection  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
LAYOUTS = ("embedded", "processes")
START_S = 300
STOP_S = 60


class Failure(Exception):
    """The store broke a promise."""


class Refused(Failure):
    """A program refused to start, with exit status 2."""


def need(condition: object, text: str) -> None:
    if not condition:
        raise Failure(text)


def described(build: Path) -> dict[str, modes.Mode]:
    """The build's modes that can run a durable store."""
    try:
        offered = modes.read_any_release(build)
    except modes.Undescribed as error:
        raise Failure(str(error)) from None
    return {name: mode for name, mode in offered.items() if "durable" in mode.flags}


def free_port() -> int:
    return free_ports.take()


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


class Process:
    """One run of a node's program. All runs of a node append to one log."""

    def __init__(self, top: Path, name: str, words: list[str], env: dict[str, str]) -> None:
        self.name = name
        self.log = top / f"{name}.log"
        self.runtime = top / "run" / name
        self.runtime.mkdir(parents=True, exist_ok=True)
        with self.log.open("a") as log:
            print(f"--- {time.strftime('%T')}", *words, file=log, flush=True)
            self.log_start = log.tell()
            self.child = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**os.environ, "RUNTIME_DIRECTORY": str(self.runtime), **env})

    def output(self) -> str:
        return self.log.read_bytes()[self.log_start:].decode(errors="replace")

    def last_words(self) -> str:
        lines = " | ".join(self.output().splitlines()[-2:])
        return f"{self.name} exited with status {self.child.returncode}: {lines}"

    def wait_for(self, text: str) -> None:
        deadline = time.monotonic() + START_S
        while text not in self.output():
            if self.child.poll() is not None:
                raise (Refused if self.child.returncode == 2 else Failure)(self.last_words())
            need(time.monotonic() < deadline, f"{self.name} did not start in {START_S} s")
            time.sleep(0.02)

    def telemetry(self, command: str) -> dict[str, Any]:
        path = max(self.runtime.glob("dpdk/*/dpdk_telemetry.v2*"), key=os.path.getmtime)
        rows: dict[str, Any] = {}
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
            link.settimeout(STOP_S)
            link.connect(str(path))
            link.recv(4096)
            link.send(command.encode())
            while True:
                rows.update(json.loads(link.recv(1 << 16))[command] or {})
                if "next" not in rows:
                    return rows
                link.send(f"{command},{rows.pop('next')}".encode())


class Cluster:
    """Nodes are named `cluster` when embedded, else `switch`, `r0`, `r1`, ... and `front`."""

    def __init__(self, build: Path, top: Path, mode: str, layout: str) -> None:
        self.build = build
        self.top = top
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
        self.running: dict[str, Process] = {}
        self.port = 0  # 0 while no front end listens
        self.doors: dict[str, Door] = {}  # by node

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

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
        names = [name for name in names or self.nodes if name not in self.running]
        if "switch" in names:
            self.spawn("switch").wait_for("ready")
        replicas = [self.spawn(name) for name in names if name not in ("switch", self.front)]
        for process in replicas:
            process.wait_for("serves")
        if self.front in names:
            port = free_port()
            listen = ["--listen", f"127.0.0.1:{port}", *self.front_options]
            self.spawn(self.front, *listen).wait_for("try:")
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
        names = [name for name in names or self.nodes if name in self.running]
        if "switch" in names and len(names) > 1:  # it owns the other nodes' ports
            self.stop([name for name in names if name != "switch"], how)
            names = ["switch"]
        if self.front in names:
            self.port = 0
        for name in names:
            if name in self.doors:
                self.doors.pop(name).closed = True
            self.running[name].child.send_signal(how)
        for name in names:
            process = self.running[name]
            try:
                status = process.child.wait(STOP_S)
            except subprocess.TimeoutExpired:
                raise Failure(f"{name} did not exit in {STOP_S} s") from None
            del self.running[name]
            # A front end exits with 1 if it leaves commands unanswered.
            unanswered = status == 1 and "commands have none" in process.output()
            need(how == signal.SIGKILL or status == 0 or unanswered, process.last_words())

    def check_alive(self) -> None:
        for process in self.running.values():
            if process.child.poll() is not None:
                raise Failure(process.last_words())

    def positions(self) -> dict[int, int]:
        """How far each running replica has executed."""
        return {i: position or 0 for i, position in self.view("position").items()}

    def view(self, field: str) -> dict[int, Any]:
        rows: dict[str, Any] = {}
        for name in self.running.keys() & self.hosts:
            rows.update(self.running[name].telemetry("/oskr/view"))
        return {i: rows.get(f"replica_{i}/{field}") for i in range(self.count)
                if self.host(i) in self.running}

    def verify(self, replica: int) -> str:
        """The report of oskr-data on a stopped replica, which must have no damage."""
        done = subprocess.run([self.build / "oskr-data", "verify", self.data(replica)],
                              capture_output=True, text=True, check=False)
        need(done.returncode == 0, f"oskr-data verify: {done.stdout}{done.stderr}")
        return done.stdout

    def provision(self) -> None:
        self.disks.mkdir()
        if self.embedded:
            return
        lines = [f"f {int(self.count > 1)}"]
        lines += [f"instances {self.pillars}"] * bool(self.pillars)
        lines += [f"replica {self.mac(name)}%0" for name in self.hosts]
        lines += ["sequencer 02:6f:73:00:02:01%0"] * ("sequenced" in self.flags)
        (self.disks / "c").write_text("\n".join(lines) + "\n")
        sequencers = ["--sequencers", "1"] * ("sequencer_keyed" in self.flags)
        subprocess.run([ROOT / "deploy/keygen.sh", *sequencers, self.disks / "c", str(self.count),
                        "1"], check=True, capture_output=True)

    def mac(self, name: str) -> str:
        return f"02:6f:73:00:00:{self.nodes.index(name):02x}"

    def spawn(self, name: str, *more: str) -> Process:
        program, *words = self.command(name)
        words = [str(self.build / program), *words, "--idle", "sleep", *more]
        self.running[name] = Process(self.top, name, words, self.env[name])
        return self.running[name]

    def command(self, name: str) -> list[str]:
        cpus = ",".join(map(str, os.sched_getaffinity(0)))
        count = self.pillars if name in self.hosts else 0
        lcores = ["--lcores", ",".join(f"{i}@({cpus})" for i in range(1 + count))]
        pillars = ["--pillars", str(count)] * bool(count)
        if self.embedded:
            spread = [*lcores, "--", "--instances", str(count), *pillars] * bool(count)
            return ["oskr-cluster", *spread, "-m", self.mode, "--data", f"{self.disks}/data",
                    *self.options]
        eal = ["--no-huge", "--no-shconf", "-m", "256", "--no-pci", *lcores]
        file, sockets = str(self.disks / "c"), self.top / "run"
        if name == "switch":
            for stale in sockets.glob("*.sock"):
                stale.unlink()
            sequencers = ["--sequencers", file, "--mode", self.mode] * ("sequenced" in self.flags)
            return ["oskr-switch", *eal, "--", "--names", ",".join(self.nodes[1:]),
                    "--folder", str(sockets), *sequencers]
        common = [*eal, f"--vdev=net_memif0,role=client,id=0,socket={sockets}/{name}.sock,"
                  f"socket-abstract=no,mac={self.mac(name)}", "--", "-m", self.mode, "-c", file]
        if name == "front":
            return ["oskr-client", *common]
        disk = self.disks / name
        disk.mkdir(exist_ok=True)
        return ["oskr-replica", *common, "-i", name[1:], "--workload", "store", "--quiet",
                "--state", f"{disk}/replica.ran", "--data", f"{disk}/data", *pillars,
                *self.options]
