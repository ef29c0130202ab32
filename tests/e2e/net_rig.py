# SPDX-License-Identifier: Apache-2.0
"""A store for Redis clients, embedded or as processes on oskr-switch, with its telemetry."""
from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "deploy"))
import free_ports  # noqa: E402
import modes  # noqa: E402

KEYGEN = Path(__file__).resolve().parents[2] / "deploy" / "keygen.sh"
WAIT_S = 60


class Store:
    """Its processes are named "switch", "r0", "r1", ... and "front", which listens."""

    def __init__(self, build: str, mode: str, durable: bool) -> None:
        self.build = Path(build).resolve()
        self.mode = mode
        self.durable = durable
        self.protocol = modes.read(self.build)[mode]
        self.count = self.protocol.replicas
        self.temporary = tempfile.TemporaryDirectory(prefix="oskr-")
        self.folder = Path(self.temporary.name)
        self.file = str(self.folder / "c")
        self.children: dict[str, subprocess.Popen[bytes]] = {}
        self.environment = {**os.environ, "RUNTIME_DIRECTORY": str(self.folder)}
        self.port = str(free_ports.take())

    def __enter__(self) -> Store:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for name in self.children if failure else []:
            print(f"--- {name}", *self.log(name).splitlines()[-8:], sep="\n")
        self.kill(*self.children)
        self.temporary.cleanup()

    def spawn(self, name: str, program: str, words: Sequence[str], mac: str = "") -> None:
        cpus = ",".join(map(str, os.sched_getaffinity(0)))
        eal = ["--no-huge", "--no-shconf", "-m", "256", "--no-pci", "--file-prefix", name,
               "--lcores", f"0@({cpus})"]
        if mac:
            eal.append(f"--vdev=net_memif0,role=client,id=0,socket={self.folder}/{name}.sock,"
                       f"socket-abstract=no,mac=02:6f:73:00:{mac}")
        idle = [] if program == "oskr-cluster" else ["--idle", "sleep"]
        with open(self.folder / f"{name}.log", "wb") as log:
            # SIGXFSZ stays ignored, so that a limit on file sizes acts as a failing disk.
            self.children[name] = subprocess.Popen(
                [str(self.build / program), *eal, "--", *idle, *words], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env=self.environment, restore_signals=False)

    def kill(self, *names: str) -> None:
        for name in names:
            self.children[name].kill()
        for name in names:
            self.children.pop(name).wait()

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def until(self, what: str, holds: Callable[[], object]) -> None:
        end = time.monotonic() + WAIT_S
        while not holds():
            assert all(child.poll() is None for child in self.children.values()), "one has ended"
            assert time.monotonic() < end, f"{self.mode}: waited in vain for {what}"
            time.sleep(0.05)

    def says(self, name: str, text: str) -> None:
        self.until(f"'{text}' of {name}", lambda: text in self.log(name))

    def host(self, index: int) -> Path:
        """All files that a replica writes."""
        return self.folder / f"host{index}"

    def storage(self, index: int) -> list[str]:
        self.host(index).mkdir(exist_ok=True)
        data = ["--data", str(self.host(index) / "data")] if self.durable else []
        return ["-m", self.mode, "--app-memory", "16", *data]

    def listen(self) -> list[str]:
        """These tests expect every command to be answered, even across an outage."""
        return ["--listen", f"127.0.0.1:{self.port}", "--quorum-timeout", "0"]

    def embedded(self, *words: str) -> None:
        self.spawn("front", "oskr-cluster",
                   [*self.storage(0), *self.listen(), *words])
        self.says("front", "try:")

    def switch(self) -> None:
        lines = [f"f {int(self.count > 1)}"]
        lines += [f"replica 02:6f:73:00:00:0{i + 1}%0" for i in range(self.count)]
        names = ",".join([f"r{i}" for i in range(self.count)] + ["front"])
        words = ["--names", names, "--folder", str(self.folder)]
        if "sequenced" in self.protocol.flags:
            lines.append("sequencer 02:6f:73:00:02:01%0")
            words += ["--sequencers", self.file, "--mode", self.mode]
        Path(self.file).write_text("\n".join(lines) + "\n")
        keyed = ["--sequencers", "1"] if "sequencer_keyed" in self.protocol.flags else []
        subprocess.run([str(KEYGEN), *keyed, self.file, str(self.count), "1"], check=True,
                       capture_output=True)
        self.spawn("switch", "oskr-switch", words)
        self.says("switch", "ready")

    def replicas(self, *indexes: int, words: Sequence[str] = ()) -> None:
        for i in indexes:
            self.spawn(f"r{i}", "oskr-replica",
                       [*self.storage(i), "-c", self.file, "-i", str(i), "-w", "store", "--state",
                        str(self.host(i) / "ran"), *words], f"00:0{i + 1}")
        for i in indexes:
            self.says(f"r{i}", "serves")

    def front(self, *words: str) -> None:
        self.spawn("front", "oskr-client", ["-m", self.mode, "-c", self.file, "--wait", "60",
                                            *self.listen(), *words], "01:01")
        self.says("front", "try:")

    def ask(self, *command: str) -> str:
        return subprocess.run(["redis-cli", "-p", self.port, *command], text=True, check=True,
                              capture_output=True, timeout=WAIT_S).stdout.strip()

    def telemetry(self, name: str, command: str) -> dict[str, Any]:
        rows: dict[str, Any] = {}
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
            link.settimeout(WAIT_S)
            link.connect(str(self.folder / "dpdk" / name / "dpdk_telemetry.v2"))
            link.recv(4096)
            part = ""
            while True:
                link.send((command + part).encode())
                rows.update(json.loads(link.recv(65536))[command.split(",")[0]])
                if "next" not in rows:
                    return rows
                part = f",{rows.pop('next')}"
