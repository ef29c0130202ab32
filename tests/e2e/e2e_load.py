#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Without injected loss nothing is dropped or sent again, whatever the size of values.

    e2e_load.py BUILD [lossless,MODE[,data][,processes][,default-timers]...]

Timers are long, so that a busy machine fires none; a drop still shows in the counters.
"""
from __future__ import annotations

import re
import subprocess
from collections import Counter
from pathlib import Path

from clusters import stories
from clusters.checks import PATIENCE_S
from clusters.nodes import Switched

CASES = ["unreplicated,data", "pbft", "nopaxos", "vr,processes"]
# Value size, connections, pipeline, commands of each kind.
LOADS = [(100, 50, 16, 8000), (2000, 1000, 1, 3000), (60000, 200, 1, 400), (1 << 20, 24, 1, 24),
         (1 << 20, 1, 1, 2)]
LOSSES = re.compile(r"/(drop_(?!screened)\w+|retransmissions|segments_repaired|nacks_sent|"
                    r"large_evicted|large_expired|pool_full|pool_empty|flow_expired)$")


def losses(store: Switched) -> Counter[str]:
    return Counter({key: value for name in store.processes
                    for key, value in store.telemetry(name, "/oskr/stats").items()
                    if LOSSES.search(key)})


def lossless(folder: Path, mode: str, *traits: str) -> None:
    retry = [] if "default-timers" in traits else ["--retry", "2000"]
    view = ["--view-timeout", "10000"] if retry and mode != "unreplicated" else []
    with Switched(folder, mode, "data" in traits) as store:
        if "processes" in traits:
            store.switch()
            store.replicas(*range(store.count), words=view)
            store.front(*retry)
        else:
            store.embedded(*retry, *view)
        assert store.cli("set", "first", "1") == "OK"
        for size, connections, pipeline, count in LOADS:
            before = losses(store)
            assert "client_0/protocol/retransmissions" in before
            words = f"-t set,get -d {size} -c {connections} -P {pipeline} -n {count}"
            subprocess.run(["redis-benchmark", "-q", "-p", str(store.port), *words.split()],
                           check=True, capture_output=True, timeout=PATIENCE_S)
            assert store.cli("strlen", "key:__rand_int__") == str(size)
            lost = losses(store) - before
            assert not lost, f"{words}: {dict(lost)}"


if __name__ == "__main__":
    stories.main([lossless],
                 cases=[f"lossless,{case}" for case in CASES])
