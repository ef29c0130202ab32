# SPDX-License-Identifier: Apache-2.0
"""What the tests of other people's programs share: stores, child processes, and waiting."""
from __future__ import annotations

import contextlib
import os
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from clusters.bundles import Bundles, host
from clusters.clients import accepts
from clusters.processes import Group
from clusters.programs import build, program
import modes

HERE = Path(__file__).resolve().parent

PYTHON = "/usr/bin/python3"  # the one that sees Debian's packages
PATIENCE_S = 600
MEMORY = ("--app-memory", "64")


class Stage(Group[str]):
    """Owns a test's programs. Their files and logs are in `folder`."""

    def __init__(self, folder: Path, mode: str) -> None:
        super().__init__(folder)
        self.mode = mode
        self.environment = {"NODE_PATH": str(HERE / "node_modules"), "PYTHONPATH": str(HERE),
                            "PYTHONDONTWRITEBYTECODE": "1", **os.environ}

    def run(self, name: str, words: list[str], **env: object) -> None:
        self.launch(name, *words, env={key: str(value) for key, value in env.items()},
                    cwd=self.folder, stdin=subprocess.PIPE, text=True, start_new_session=True)

    def lines(self, name: str) -> list[str]:
        """The complete lines of a file that another process appends to."""
        path = self.folder / name
        return path.read_text(errors="replace").split("\n")[:-1] if path.exists() else []

    def has_said(self, name: str, text: str) -> bool:
        return text in self.log(name)

    def until(self, what: str, holds: Callable[[], Any], seconds: float = PATIENCE_S) -> Any:
        return super().until(what, holds, seconds)

    def store(self, port: int, *options: str) -> None:
        """All replicas in one process, named `store`."""
        self.run("store", [program("oskr-cluster"), "-m", self.mode, "--idle", "sleep",
                           "--listen", f"127.0.0.1:{port}", *MEMORY, *options])
        self.until("the store's start", lambda: self.has_said("store", "try:"))


class Members(Bundles):
    """A process of `oskr start` for each member, and two that are front ends alone."""

    FRONTS = (0, 1)

    def __init__(self, stage: Stage, memory: tuple[str, str] = MEMORY) -> None:
        count = modes.find(build(), stage.mode).replicas
        super().__init__(stage.folder, stage.mode, count, *memory)
        for front in self.FRONTS:
            self.bundles[front] = self.bundle(self.FRONT)
            self.words[front] = ["--index", str(count + front), "--listen", host(self.redis[front])]
        self.start(*self.members, *self.FRONTS)
        self.settles(0)
        stage.until("the front ends", lambda: all(map(accepts, self.redis.values())))

    @contextlib.contextmanager
    def leader_killed(self) -> Iterator[None]:
        leaders = self.until("a leader", self.leaders)
        self.kill(leaders[0])
        yield
        self.start(leaders[0])
        self.settles(0)
