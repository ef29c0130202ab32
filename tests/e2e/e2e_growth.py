#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A full store grows: by a larger --app-memory, and by `oskr grow` while it serves.

    e2e_growth.py BUILD [STORY...]
"""
from __future__ import annotations

import contextlib
import shutil
from collections.abc import Callable
from pathlib import Path

from clusters import stories
from clusters.bundles import READY, SMALL, Bundles
from clusters.checks import Refused, until
from clusters.clients import MIB
from clusters.nodes import Switched
from clusters.programs import USAGE, refused, run


def fill(ask: Callable[..., str], count: int) -> int:
    """Adds values of about 1 MiB until the store is full; returns how many there are."""
    while ask("setrange", f"big{count}", "1000000", "x") == "1000001":
        count += 1
    return count


def reaches(store: Switched, mib: int) -> None:
    store.until(f"{mib} MiB", lambda: f"maxmemory:{mib * MIB}" in store.cli("info", "memory"))


def one_process(folder: Path) -> None:
    with Switched(folder, "vr") as store:
        store.embedded()
        count = fill(store.cli, 0)
        store.kill("c0")
        store.embedded("--app-memory", "40")
        assert fill(store.cli, count) >= 2.4 * count
        store.kill("c0")
        for mib in "16", "39":
            with contextlib.suppress(Refused):
                store.embedded("--app-memory", mib)
            assert store.processes.pop("c0").poll() == USAGE
            assert "has 40 MiB, and cannot shrink" in store.log("c0")
        store.embedded("--app-memory", "40")
        reaches(store, 40)
        assert int(store.cli("dbsize")) >= 2.4 * count


def processes(folder: Path) -> None:
    """One at a time; then one is replaced by an empty host with the new options."""
    larger = ["--app-memory", "40"]
    with Switched(folder, "vr") as store:
        store.switch()
        store.replicas(0, 1, 2)
        store.front()
        count = fill(store.cli, 0)
        for i in range(3):
            assert fill(store.cli, count) == count
            store.kill(f"r{i}")
            store.replicas(i, words=larger)
        reaches(store, 40)
        count = fill(store.cli, count)
        assert count >= 39
        store.kill("r2")
        shutil.rmtree(store.host(2))
        store.replicas(2, words=larger)
        store.says("r2", "began with 16 MiB")
        store.says("r2", "has recovered")
        store.kill("r0")
        assert store.cli("del", "big0") == "1"
        assert fill(store.cli, count) == count + 1


def online(folder: Path) -> None:
    """A member sleeps through it, and catches up."""
    with Bundles(folder, "raft", 3, *SMALL) as c:
        first, second, third = c.members
        c.start(first, second, third)
        report = c.reaches(READY)
        count = fill(lambda *words: c.cli(first, *words), 0)
        refused("give the new size", "grow")
        refused("cannot shrink", "grow", "8")
        most = report["members"][0]["store"]["capacity_max_bytes"] // MIB
        if most < 65536:
            done = run("oskr", "grow", str(most + 1))
            assert done.returncode == 1 and "has memory for" in done.stderr, done
        c.kill(third)
        done = run("oskr", "grow", "256")
        assert done.returncode == 1 and "--skip-absent" in done.stderr, done
        assert f"maxmemory:{16 * MIB}" in c.cli(first, "info", "memory")
        done = run("oskr", "grow", "256", "--skip-absent")
        assert done.returncode == 0, done
        assert c.cli(first, "setrange", f"big{count}", "1000000", "x") == "1000001"
        assert c.cli(first, "-r", "200", "incr", "n").endswith("200")
        c.start(third)
        until("all to have grown", lambda: all(
            member["store"]["capacity_bytes"] == 256 * MIB
            for member in c.reaches(READY)["members"]))


if __name__ == "__main__":
    stories.main([one_process, processes, online])
