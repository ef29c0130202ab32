#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A store without EAL arguments takes more lcores under load, gives them back, and loses nothing.

    e2e_on_demand.py BUILD [MODE[,data]...]
"""
from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from net_rig import WAIT_S, Store

CASES = ["pbft", "pbft,data", "vr,data", "neobft"]
COUNT = 200
# It keeps the replicas far busier than the front end and the disk.
SCRIPT = "for i = 1, 20000 do end return redis.call('incr', KEYS[1])"
LARGE = "0123456789" * 5000


def start(store: Store, *words: str) -> None:
    with open(store.folder / "front.log", "wb") as log:
        store.children["front"] = subprocess.Popen(
            [str(store.build / "oskr-cluster"), *store.storage(0), *store.listen(), *words],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=store.environment)
    store.says("front", "try:")


def workers_ticks(store: Store) -> int:
    """The CPU time of the lcores beside the main one."""
    tasks = Path(f"/proc/{store.children['front'].pid}/task")
    stats = [path.read_text().rpartition(")") for path in tasks.glob("*/stat")]
    return sum(sum(map(int, rest.split()[11:13])) for name, _, rest in stats if "-worker" in name)


def load(store: Store) -> None:
    before = int(store.ask("get", "n") or 0)
    subprocess.run(["redis-benchmark", "-p", store.port, "-n", str(COUNT), "eval", SCRIPT, "1", "n",
                    LARGE[:2000]], check=True, capture_output=True, timeout=WAIT_S)
    assert int(store.ask("get", "n")) == before + COUNT


def load_until(store: Store, what: str, holds: Callable[[], bool]) -> None:
    def loaded() -> bool:
        load(store)
        return holds()
    store.until(what, loaded)


def workers_join(store: Store) -> None:
    ticks = workers_ticks(store)
    load_until(store, "the other lcores", lambda: workers_ticks(store) > ticks + 20)


def workers_rest(store: Store) -> bool:
    ticks = workers_ticks(store)
    for _ in range(200):
        assert store.ask("set", "light", "1") == "OK"
    return workers_ticks(store) == ticks


def run(build: str, case: str) -> None:
    mode, _, data = case.partition(",")
    with Store(build, mode, bool(data)) as store:
        start(store, "--kill-leader-at", "1", "--restart-at", "2")
        load_until(store, "the restart", lambda: "replica 0 starts" in store.log("front"))
        workers_join(store)
        store.until("parked lcores", lambda: workers_rest(store))
        workers_join(store)
        assert store.ask("set", "large", LARGE) == "OK"
        count = store.ask("get", "n")
        if data:
            store.kill("front")
            start(store, "--cores", "one", "--mtu", "1500")
        assert store.ask("mget", "n", "large").split() == [count, LARGE]
        load(store)
        assert (workers_ticks(store) == 0) == bool(data)
        store.children["front"].terminate()
        assert store.children["front"].wait(WAIT_S) == 0


def refusals(build: str) -> None:
    for words in (["-d", "1"], ["--listen", "127.0.0.1:1", "--idle", "poll"]):
        done = subprocess.run([f"{build}/oskr-cluster", "-m", "vr", "--cores", "on-demand", *words],
                              capture_output=True, text=True, timeout=WAIT_S, check=False)
        assert done.returncode == 2 and "--cores on-demand needs" in done.stderr, done.stderr


def main() -> int:
    refusals(sys.argv[1])
    if len(os.sched_getaffinity(0)) < 2:
        print("skipped: this needs two CPUs")
        return 77
    for case in sys.argv[2:] or CASES:
        begin = time.monotonic()
        run(sys.argv[1], case)
        print(f"{case}: passed ({time.monotonic() - begin:.1f} s)", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
