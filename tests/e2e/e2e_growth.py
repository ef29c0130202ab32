#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A full store grows: by a larger --app-memory, and by `oskr grow` while it serves.

    e2e_growth.py BUILD [STORY...]
"""
from __future__ import annotations

import contextlib
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator

import e2e_command as command
from net_rig import Store

MIB = 1 << 20


def fill(ask: Callable[..., str], count: int) -> int:
    """Adds values of about 1 MiB until the store is full; returns how many there are."""
    while ask("setrange", f"big{count}", "1000000", "x") == "1000001":
        count += 1
    return count


def reaches(store: Store, mib: int) -> None:
    store.until(f"{mib} MiB", lambda: f"maxmemory:{mib * MIB}" in store.ask("info", "memory"))


def one_process() -> None:
    with Store(sys.argv[1], "vr", True) as store:
        store.embedded()
        count = fill(store.ask, 0)
        store.kill("front")
        store.embedded("--app-memory", "40")
        assert fill(store.ask, count) >= 2.4 * count
        store.kill("front")
        for mib in "16", "39":
            store.spawn("front", "oskr-cluster",
                        [*store.storage(0), *store.listen(), "--app-memory", mib])
            assert store.children.pop("front").wait(command.PATIENCE_S) == command.USAGE
            assert "has 40 MiB, and cannot shrink" in store.log("front")
        store.embedded("--app-memory", "40")
        reaches(store, 40)
        assert int(store.ask("dbsize")) >= 2.4 * count


def processes() -> None:
    """One at a time; then one is replaced by an empty host with the new options."""
    larger = ["--app-memory", "40"]
    with Store(sys.argv[1], "vr", True) as store:
        store.switch()
        store.replicas(0, 1, 2)
        store.front()
        count = fill(store.ask, 0)
        for i in range(3):
            assert fill(store.ask, count) == count
            store.kill(f"r{i}")
            store.replicas(i, words=larger)
        reaches(store, 40)
        count = fill(store.ask, count)
        assert count >= 39
        store.kill("r2")
        shutil.rmtree(store.host(2))
        store.replicas(2, words=larger)
        store.says("r2", "began with 16 MiB")
        store.says("r2", "has recovered")
        store.kill("r0")
        assert store.ask("del", "big0") == "1"
        assert fill(store.ask, count) == count + 1


@contextlib.contextmanager
def empty_folder() -> Iterator[None]:
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        os.chdir(folder)
        try:
            yield
        finally:
            os.chdir("/")


def online() -> None:
    """A member sleeps through it, and catches up."""
    with empty_folder(), command.Cluster("raft", 3) as c:
        c.start(0, 1, 2)
        report = c.reaches(command.READY)
        count = fill(lambda *words: c.redis(0, *words), 0)
        command.refused("give the new size", "grow")
        command.refused("cannot shrink", "grow", "8")
        most = report["members"][0]["store"]["capacity_max_bytes"] // MIB
        if most < 65536:
            done = command.run("oskr", "grow", str(most + 1))
            assert done.returncode == 1 and "has memory for" in done.stderr, done
        c.kill(2)
        done = command.run("oskr", "grow", "256")
        assert done.returncode == 1 and "--skip-absent" in done.stderr, done
        assert f"maxmemory:{16 * MIB}" in c.redis(0, "info", "memory")
        done = command.run("oskr", "grow", "256", "--skip-absent")
        assert done.returncode == 0, done
        assert c.redis(0, "setrange", f"big{count}", "1000000", "x") == "1000001"
        assert c.redis(0, "-r", "200", "incr", "n").endswith("200")
        c.start(2)
        command.until("all to have grown", lambda: all(
            member["store"]["capacity_bytes"] == 256 * MIB
            for member in c.reaches(command.READY)["members"]))


if __name__ == "__main__":
    for story in one_process, processes, online:
        if len(sys.argv) == 2 or story.__name__ in sys.argv:
            story()
            print(f"{story.__name__}: passed", flush=True)
