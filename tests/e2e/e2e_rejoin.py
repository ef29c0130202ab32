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
import sys
import time

from net_rig import WAIT_S, Store

CASES = ["host_replaced,vr", "memory_lost,vr", "clock_back,nopaxos", "disks_fail,vr",
         "copy_restored,vr", "leader_hands_over,raft", "leader_loads_slowly,vr"]


def start(store: Store) -> None:
    store.switch()
    store.replicas(*range(store.count))
    store.front()


def state(store: Store, index: int, name: str) -> None:
    line = f"replica{index}:state={name}"
    store.until(line, lambda: line in store.ask("info", "replication"))


def preload(store: Store, **variables: str) -> None:
    store.environment.update(LD_PRELOAD=str(store.build / "tests/engine/net/shim.so"), **variables)


def host_replaced(store: Store) -> None:
    """The new host meets a peer at position 0, and crashes once while it waits."""
    start(store)
    state(store, 2, "up")
    store.kill("r2")
    assert store.ask("set", "key", "kept") == "OK"
    store.kill("r0", "r1")
    shutil.rmtree(store.host(1))
    store.replicas(1, 2)
    store.kill("r1")
    store.replicas(1)
    with subprocess.Popen(["timeout", str(WAIT_S), "redis-cli", "-p", store.port, "get", "key"],
                          stdout=subprocess.PIPE) as get:
        state(store, 1, "outdated")
        store.replicas(0)
        assert get.communicate()[0] == b"kept\n"
    store.says("r0", "has recovered")
    store.says("r1", "recovers its data")
    if "trusted_counter" not in store.protocol.flags:  # its counter is gone for good
        store.says("r1", "has recovered")
        store.kill("r0")
        assert store.ask("get", "key") == "kept"


def copy_restored(store: Store) -> None:
    """The only replica that knows the copy to be old is the last to start."""
    start(store)
    state(store, 1, "up")
    state(store, 2, "up")
    store.kill("r1", "r2")
    subprocess.run(["cp", "-a", "--sparse=always", store.host(1), store.folder / "copy"],
                   check=True)
    store.replicas(1)
    assert store.ask("set", "key", "kept") == "OK"
    store.kill("r0", "r1")
    shutil.rmtree(store.host(1))
    (store.folder / "copy").rename(store.host(1))
    store.replicas(1, 2)
    store.says("r1", "state joining")
    store.replicas(0)
    assert store.ask("get", "key") == "kept"
    store.says("r1", "recovers its data")


def rolling_backup(store: Store) -> None:
    """vr and raft go on from the newest of copies that were taken one at a time."""
    start(store)
    for i in range(store.count):
        store.ask("-r", "5", "incr", "n")
        store.kill(f"r{i}")
        subprocess.run(["cp", "-a", store.host(i), store.folder / f"copy{i}"], check=True)
        store.replicas(i)
        store.says(f"r{i}", "has recovered")
    store.kill("r0", "r1", "r2")
    for i in range(store.count):
        shutil.rmtree(store.host(i))
        (store.folder / f"copy{i}").rename(store.host(i))
        store.replicas(i)
    count = store.ask("incr", "n")
    assert 10 < int(count) <= 16
    for i in range(store.count):
        for k in range(store.count):
            store.says(f"r{k}", "has recovered")
        store.kill(f"r{i}")
        assert store.ask("get", "n") == count
        store.replicas(i)


def memory_lost(store: Store) -> None:
    """Without --data, the first leader returns without its .ran file."""
    store.durable = False
    start(store)
    assert store.ask("set", "key", "kept") == "OK"
    store.kill("r0")
    shutil.rmtree(store.host(0))
    store.replicas(0)
    store.says("r0", "has recovered")
    assert store.ask("get", "key") == "kept"


def clock_back(store: Store) -> None:
    """Each run leaves its only request in the log's tail."""
    for run in range(1, 4):
        preload(store, OSKR_TEST_AHEAD=str(-120 * run))
        store.embedded()
        assert store.ask("incr", "runs") == str(run)
        store.kill("front")


def clock_back_processes(store: Store) -> None:
    store.switch()
    for run in range(1, 4):
        preload(store, OSKR_TEST_AHEAD="0")
        store.replicas(*range(store.count))
        preload(store, OSKR_TEST_AHEAD=str(-120 * run))
        store.front()
        assert store.ask("incr", "runs") == str(run)
        store.kill(*(name for name in store.children if name != "switch"))


def disks_fail(store: Store) -> None:
    """One disk hangs and one fails: log, telemetry and INFO name each cause."""
    hang = store.folder / "hang"
    store.switch()
    store.replicas(0, *range(2, store.count))
    preload(store, OSKR_TEST_HANG=str(hang))
    store.replicas(1)
    store.front()
    state(store, 1, "up")
    state(store, 2, "up")
    hang.touch()
    resource.prlimit(store.children["r2"].pid, resource.RLIMIT_FSIZE, (8192, 8192))
    with subprocess.Popen(["timeout", str(WAIT_S), "redis-cli", "-p", store.port, "set", "key",
                           "v" * 10000], stdout=subprocess.PIPE) as write:
        for i, name in enumerate(["no_quorum", "disk_stalled", "disk_failed"]):
            store.says(f"r{i}", f"state {name}")
            assert store.telemetry(f"r{i}", "/oskr/view")[f"replica_{i}/health"] == name
            state(store, i, name)
        assert "replica_2/disk_failed" in store.telemetry("r0", "/oskr/others")
        hang.unlink()
        assert write.communicate()[0] == b"OK\n"
    state(store, 0, "up")


def leader_hands_over(store: Store) -> None:
    """The election timeout is as long as any wait here, so only a transfer changes the leader."""
    patient = ["--view-timeout", str(1000 * WAIT_S)]
    store.switch()
    store.replicas(*range(store.count), words=patient)
    store.front()
    assert store.ask("incr", "n") == "1"
    store.children["r1"].send_signal(signal.SIGUSR1)
    store.says("r1", "it does not lead")
    store.kill("r1")
    store.children["r0"].send_signal(signal.SIGUSR1)
    store.says("r0", "enters term 1, led by replica 2")
    assert store.ask("incr", "n") == "2"


def leader_loads_slowly(store: Store) -> None:
    """The other replicas share its lcore, and serve while it reads its disk."""
    hang = store.folder / "hang"
    preload(store, OSKR_TEST_HANG_READS=str(hang))
    store.embedded("--kill-leader-at", "0.5", "--restart-at", "2")
    hang.touch()
    store.says("front", "starts from its disk")
    assert store.ask("-r", "3", "incr", "n").split() == ["1", "2", "3"]
    hang.unlink()
    store.says("front", "has caught up")


def main() -> None:
    stories = {story.__name__: story for story in
               (host_replaced, rolling_backup, memory_lost, clock_back, clock_back_processes,
                disks_fail, copy_restored, leader_hands_over, leader_loads_slowly)}
    for case in sys.argv[2:] or CASES:
        name, mode = case.split(",")
        begin = time.monotonic()
        with Store(sys.argv[1], mode, True) as store:
            stories[name](store)
        print(f"{case}: passed ({time.monotonic() - begin:.1f} s)", flush=True)


if __name__ == "__main__":
    main()
