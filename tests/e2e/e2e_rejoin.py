#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replicas and clients that return with less than they had, and what they say meanwhile.

    e2e_rejoin.py BUILD [STORY,MODE...]
"""
from __future__ import annotations

import resource
import shutil
import signal
import subprocess
from pathlib import Path

from clusters import stories
from clusters.checks import PATIENCE_S
from clusters.nodes import Switched

CASES = ["host_replaced,vr", "memory_lost,vr", "clock_back,nopaxos", "disks_fail,vr",
         "copy_restored,vr", "leader_hands_over,raft", "leader_loads_slowly,vr",
         "rolling_backup,vr", "rolling_backup,raft", "clock_back_processes,nopaxos"]


def start(store: Switched) -> None:
    store.switch()
    store.replicas(*range(store.count))
    store.front()


def state(store: Switched, index: int, name: str) -> None:
    line = f"replica{index}:state={name}"
    store.until(line, lambda: line in store.cli("info", "replication"))


def host_replaced(folder: Path, mode: str) -> None:
    """The new host meets a peer at position 0, and crashes once while it waits."""
    store = Switched(folder, mode)
    start(store)
    state(store, 2, "up")
    store.kill("r2")
    assert store.cli("set", "key", "kept") == "OK"
    store.kill("r0", "r1")
    shutil.rmtree(store.host(1))
    store.replicas(1, 2)
    store.kill("r1")
    store.replicas(1)
    with subprocess.Popen(["timeout", str(PATIENCE_S), "redis-cli", "-p", str(store.port), "get",
                           "key"],
                          stdout=subprocess.PIPE) as get:
        state(store, 1, "outdated")
        store.replicas(0)
        assert get.communicate()[0] == b"kept\n"
    store.says("r0", "has recovered")
    store.says("r1", "recovers its data")
    if "trusted_counter" not in store.protocol.flags:  # its counter is gone for good
        store.says("r1", "has recovered")
        store.kill("r0")
        assert store.cli("get", "key") == "kept"


def copy_restored(folder: Path, mode: str) -> None:
    """The only replica that knows the copy to be old is the last to start."""
    store = Switched(folder, mode)
    start(store)
    state(store, 1, "up")
    state(store, 2, "up")
    store.kill("r1", "r2")
    subprocess.run(["cp", "-a", "--sparse=always", store.host(1), store.folder / "copy"],
                   check=True)
    store.replicas(1)
    assert store.cli("set", "key", "kept") == "OK"
    store.kill("r0", "r1")
    shutil.rmtree(store.host(1))
    (store.folder / "copy").rename(store.host(1))
    store.replicas(1, 2)
    store.says("r1", "state joining")
    store.replicas(0)
    assert store.cli("get", "key") == "kept"
    store.says("r1", "recovers its data")


def rolling_backup(folder: Path, mode: str) -> None:
    """vr and raft go on from the newest of copies that were taken one at a time."""
    store = Switched(folder, mode)
    start(store)
    for i in range(store.count):
        store.cli("-r", "5", "incr", "n")
        store.kill(f"r{i}")
        subprocess.run(["cp", "-a", store.host(i), store.folder / f"copy{i}"], check=True)
        store.replicas(i)
        store.says(f"r{i}", "has recovered")
    store.kill("r0", "r1", "r2")
    for i in range(store.count):
        shutil.rmtree(store.host(i))
        (store.folder / f"copy{i}").rename(store.host(i))
        store.replicas(i)
    count = store.cli("incr", "n")
    assert 10 < int(count) <= 16
    for i in range(store.count):
        for k in range(store.count):
            store.says(f"r{k}", "has recovered")
        store.kill(f"r{i}")
        assert store.cli("get", "n") == count
        store.replicas(i)


def memory_lost(folder: Path, mode: str) -> None:
    """Without --data, the first leader returns without its .ran file."""
    store = Switched(folder, mode)
    store.durable = False
    start(store)
    assert store.cli("set", "key", "kept") == "OK"
    store.kill("r0")
    shutil.rmtree(store.host(0))
    store.replicas(0)
    store.says("r0", "has recovered")
    assert store.cli("get", "key") == "kept"


def clock_back(folder: Path, mode: str) -> None:
    """Each run leaves its only request in the log's tail."""
    store = Switched(folder, mode)
    for run in range(1, 4):
        store.preload(OSKR_TEST_AHEAD=str(-120 * run))
        store.embedded()
        assert store.cli("incr", "runs") == str(run)
        store.kill("c0")


def clock_back_processes(folder: Path, mode: str) -> None:
    store = Switched(folder, mode)
    store.switch()
    for run in range(1, 4):
        store.preload(OSKR_TEST_AHEAD="0")
        store.replicas(*range(store.count))
        store.preload(OSKR_TEST_AHEAD=str(-120 * run))
        store.front()
        assert store.cli("incr", "runs") == str(run)
        store.kill(*(name for name in store.processes if name != "switch"))


def disks_fail(folder: Path, mode: str) -> None:
    """One disk hangs and one fails: log, telemetry and INFO name each cause."""
    store = Switched(folder, mode)
    hang = store.folder / "hang"
    store.switch()
    store.replicas(0, *range(2, store.count))
    store.preload(OSKR_TEST_HANG=str(hang))
    store.replicas(1)
    store.front()
    state(store, 1, "up")
    state(store, 2, "up")
    hang.touch()
    resource.prlimit(store.processes["r2"].pid, resource.RLIMIT_FSIZE, (8192, 8192))
    with subprocess.Popen(["timeout", str(PATIENCE_S), "redis-cli", "-p", str(store.port), "set",
                           "key", "v" * 10000], stdout=subprocess.PIPE) as write:
        for i, name in enumerate(["no_quorum", "disk_stalled", "disk_failed"]):
            store.says(f"r{i}", f"state {name}")
            assert store.telemetry(f"r{i}", "/oskr/view")[f"replica_{i}/health"] == name
            state(store, i, name)
        assert "replica_2/disk_failed" in store.telemetry("r0", "/oskr/others")
        hang.unlink()
        assert write.communicate()[0] == b"OK\n"
    state(store, 0, "up")


def leader_hands_over(folder: Path, mode: str) -> None:
    """The election timeout is longer than the wait here, so only a transfer changes the leader."""
    store = Switched(folder, mode)
    patient = ["--view-timeout", str(60000)]
    store.switch()
    store.replicas(*range(store.count), words=patient)
    store.front()
    assert store.cli("incr", "n") == "1"
    store.processes["r1"].send_signal(signal.SIGUSR1)
    store.says("r1", "it does not lead")
    store.kill("r1")
    store.processes["r0"].send_signal(signal.SIGUSR1)
    store.processes["r0"].wait_text("enters term 1, led by replica 2", 55)
    assert store.cli("incr", "n") == "2"


def leader_loads_slowly(folder: Path, mode: str) -> None:
    """The other replicas share its lcore, and serve while it reads its disk."""
    store = Switched(folder, mode)
    hang = store.folder / "hang"
    store.preload(OSKR_TEST_HANG_READS=str(hang))
    store.embedded("--kill-leader-at", "0.5", "--restart-at", "2")
    hang.touch()
    store.says("c0", "starts from its disk")
    assert store.cli("-r", "3", "incr", "n").split() == ["1", "2", "3"]
    hang.unlink()
    store.says("c0", "has caught up")


if __name__ == "__main__":
    stories.main([host_replaced, rolling_backup, memory_lost, clock_back, clock_back_processes,
                  disks_fail, copy_restored, leader_hands_over, leader_loads_slowly],
                 cases=CASES)
