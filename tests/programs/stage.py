# SPDX-License-Identifier: Apache-2.0
"""What the tests of other people's programs share: stores, child processes, and waiting."""
from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parents[1] / folder) for folder in ("deploy", "perf")]
from harness import changes  # noqa: E402
import free_ports  # noqa: E402
import modes  # noqa: E402

PYTHON = "/usr/bin/python3"  # the one that sees Debian's packages
PATIENCE_S = 600
MEMORY = ("--app-memory", "64")


class Stage(contextlib.ExitStack):
    """Owns a test's processes. Their files and logs are in `folder`."""

    def __init__(self, build: Path, folder: Path, mode: str) -> None:
        super().__init__()
        self.build, self.folder, self.mode = build, folder, mode
        self.running: dict[str, subprocess.Popen[str]] = {}
        self.callback(lambda: self.kill(*self.running))

    def run(self, name: str, words: list[str], **env: object) -> None:
        settings = {"NODE_PATH": str(HERE / "node_modules"), "PYTHONPATH": str(HERE),
                    "PYTHONDONTWRITEBYTECODE": "1", **os.environ,
                    **{key: str(value) for key, value in env.items()}}
        with open(self.folder / f"{name}.log", "w", encoding="utf-8") as log:
            self.running[name] = subprocess.Popen(
                words, cwd=self.folder, env=settings, stdin=subprocess.PIPE, stdout=log, stderr=log,
                text=True, start_new_session=True)

    def kill(self, *names: str) -> None:
        for name in names:
            with self.running.pop(name) as child, contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)

    def lines(self, name: str) -> list[str]:
        """The complete lines of a file that another process appends to."""
        path = self.folder / name
        return path.read_text(errors="replace").split("\n")[:-1] if path.exists() else []

    def has_said(self, name: str, text: str) -> bool:
        return any(text in line for line in self.lines(f"{name}.log"))

    def until(self, what: str, holds: Callable[[], object]) -> None:
        end = time.monotonic() + PATIENCE_S
        while not holds():
            for name, child in self.running.items():
                assert child.poll() is None, f"{name} has ended: {self.lines(f'{name}.log')[-9:]}"
            assert time.monotonic() < end, f"timed out: {what}"
            time.sleep(0.1)

    def store(self, port: int, *options: str) -> None:
        """All replicas in one process, named `store`."""
        self.run("store", [str(self.build / "oskr-cluster"), "-m", self.mode, "--idle", "sleep",
                           "--listen", f"127.0.0.1:{port}", *MEMORY, *options])
        self.until("the store's start", lambda: self.has_said("store", "try:"))


class Members(changes.Cluster):
    """A process of `oskr start` for each member, and two that are front ends alone."""

    FRONTS = (0, 1)

    def __init__(self, stage: Stage) -> None:
        self.count = modes.read_any_release(stage.build)[stage.mode].replicas
        super().__init__(stage.build, stage.folder, self.count, ["-m", stage.mode, *MEMORY])
        self.stage = stage
        stage.callback(lambda: self.kill(*self.processes))
        self.start(*self.members, *self.FRONTS)
        self.settles(0)
        stage.until("the front ends", lambda: all(map(changes.accepts, self.redis.values())))

    def line(self, port: int) -> list[str]:
        if port not in self.FRONTS:
            return super().line(port)
        listen = changes.host(self.redis.setdefault(port, free_ports.take()))
        return ["start", "bundles/clients", "--index", str(self.count + port),
                "--listen", listen]

    def leaders(self) -> list[int]:
        return [port for port in self.members if any(
            replica["role"] == "leader" for replica in self.status(port).get("replicas", []))]

    @contextlib.contextmanager
    def leader_killed(self) -> Iterator[None]:
        while not (leaders := self.leaders()):
            self.stage.until("a leader", self.leaders)
        self.kill(leaders[0])
        yield
        self.start(leaders[0])
        self.settles(0)
