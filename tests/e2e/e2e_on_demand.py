#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A store without EAL arguments takes more lcores under load, gives them back, and loses nothing.

    e2e_on_demand.py BUILD [adapts,MODE[,data]...]
"""
from __future__ import annotations

import subprocess
from collections.abc import Callable
from pathlib import Path

from clusters import stories
from clusters.checks import PATIENCE_S, Skipped
from clusters.nodes import Switched
from clusters.programs import cpus

CASES = ["pbft", "pbft,data", "vr,data", "neobft"]
COUNT = 200
# It keeps the replicas far busier than the front end and the disk.
SCRIPT = "for i = 1, 20000 do end return redis.call('incr', KEYS[1])"
LARGE = "0123456789" * 5000


def workers_ticks(store: Switched) -> int:
    """The CPU time of the lcores beside the main one."""
    tasks = Path(f"/proc/{store.processes['c0'].pid}/task")
    stats = [path.read_text().rpartition(")") for path in tasks.glob("*/stat")]
    return sum(sum(map(int, rest.split()[11:13])) for name, _, rest in stats if "-worker" in name)


def load(store: Switched) -> None:
    before = int(store.cli("get", "n") or 0)
    subprocess.run(["redis-benchmark", "-p", str(store.port), "-n", str(COUNT), "eval", SCRIPT, "1",
                    "n", LARGE[:2000]], check=True, capture_output=True, timeout=PATIENCE_S)
    assert int(store.cli("get", "n")) == before + COUNT


def load_until(store: Switched, what: str, holds: Callable[[], bool]) -> None:
    def loaded() -> bool:
        load(store)
        return holds()
    store.until(what, loaded)


def workers_join(store: Switched) -> None:
    ticks = workers_ticks(store)
    load_until(store, "the other lcores", lambda: workers_ticks(store) > ticks + 20)


def workers_rest(store: Switched) -> bool:
    ticks = workers_ticks(store)
    for _ in range(200):
        assert store.cli("set", "light", "1") == "OK"
    return workers_ticks(store) == ticks


def adapts(folder: Path, mode: str, data: str = "") -> None:
    if len(cpus()) < 2:
        raise Skipped("this needs two CPUs")
    with Switched(folder, mode, bool(data)) as store:
        store.embedded("--kill-leader-at", "1", "--restart-at", "2", own_eal=True)
        load_until(store, "the restart", lambda: "replica 0 starts" in store.log("c0"))
        workers_join(store)
        store.until("parked lcores", lambda: workers_rest(store))
        workers_join(store)
        assert store.cli("set", "large", LARGE) == "OK"
        count = store.cli("get", "n")
        if data:
            store.kill("c0")
            store.embedded("--cores", "one", "--mtu", "1500", own_eal=True)
        assert store.cli("mget", "n", "large").split() == [count, LARGE]
        load(store)
        assert (workers_ticks(store) == 0) == bool(data)
        store.processes["c0"].terminate()
        assert store.processes["c0"].wait(PATIENCE_S) == 0


def refusals(folder: Path) -> None:
    for words in (["-d", "1"], ["--listen", "127.0.0.1:1", "--idle", "poll"]):
        done = subprocess.run(["oskr-cluster", "-m", "vr", "--cores", "on-demand", *words],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 2 and "--cores on-demand needs" in done.stderr, done.stderr


if __name__ == "__main__":
    stories.main([adapts, refusals],
                 cases=["refusals", *(f"adapts,{case}" for case in CASES)])
