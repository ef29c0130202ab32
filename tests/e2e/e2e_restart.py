#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clusters of processes that are stopped and started: replicas restart one by one while nobody
asks, in any order, and serve again by themselves; where all were stopped, each says what was
lost and what to do.

    e2e_restart.py BUILD [STORY...]

Stories that the machine cannot play are skipped and named.
"""
from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Callable

import e2e_process_rig as rig
from e2e_process_rig import need

RECOVERY_S = 60 * rig.SLOW

programs = ""


def cluster_of(folder: str, mode: str) -> rig.Cluster:
    net = rig.Memif(folder, os.path.join(programs, "oskr-switch"))
    return rig.Cluster(programs, folder, net, mode)


def others_know(cluster: rig.Cluster, index: int) -> None:
    """They count it among those who can help, whatever its instances said one by one."""
    end = time.monotonic() + RECOVERY_S
    for name in (i for i in cluster.replicas if i != index):
        words = cluster.replicas[name].words
        prefix = next(w for w in words if w.startswith("--file-prefix=")).split("=", 1)[1]
        while True:
            rows = rig.telemetry(prefix, "/oskr/others")["/oskr/others"]
            if rows[f"replica_{index}/heard"] == 1 and f"replica_{index}/lost" not in rows:
                break
            need(time.monotonic() < end, f"replica {name} on {index}: {rows}")
            time.sleep(0.1)


def in_turn(folder: str, mode: str, order: list[int], instances: int = 1) -> None:
    """Each in turn, the next one as soon as the last one has recovered; then a client asks."""
    cluster = cluster_of(folder, mode)
    with open(cluster.file, "r+", encoding="utf-8") as file:
        text = re.sub(r"(?m)^instances .*", f"instances {instances}", file.read())
        file.seek(0)
        file.write(text)
    try:
        cluster.start_all()
        cluster.client(["-t", "4"])
        for index in order:
            cluster.kill(index)
            begin = time.monotonic()
            cluster.start(index)
            cluster.replicas[index].wait_text("restarted without its memory")
            cluster.replicas[index].wait_text("has recovered", RECOVERY_S)
            others_know(cluster, index)
            print(f"    {mode}: replica {index} has recovered {time.monotonic() - begin:.1f} s "
                  "after its start", flush=True)
        result = cluster.client(["-t", "4"])
        need(result["lost"] == 0, "lost answers")
        for index, replica in cluster.replicas.items():
            need("--life" not in replica.text(), f"replica {index}: {replica.tail()}")
        cluster.end_all()
    finally:
        cluster.close()
        cluster.net.close()


def pbft_in_turn(folder: str) -> None:
    """The first primary first: nobody is left who knows it but by its word."""
    in_turn(folder, "pbft", [0, 1, 2, 3])


def instances_in_turn(folder: str) -> None:
    """Each instance recovers by itself; the replica has when all have."""
    in_turn(folder, "pbft", [0, 1], 2)


def zyzzyva_in_turn(folder: str) -> None:
    in_turn(folder, "zyzzyva", [3, 0, 2, 1])


def vr_in_turn(folder: str) -> None:
    """The first primary twice: the others leave its view as soon as it says that it is lost."""
    in_turn(folder, "vr", [0, 1, 2, 0])


def vr_instances_in_turn(folder: str) -> None:
    in_turn(folder, "vr", [1, 0], 2)


def hotstuff_in_turn(folder: str) -> None:
    in_turn(folder, "hotstuff", [2, 0, 3, 1])


def hotstuff2_in_turn(folder: str) -> None:
    in_turn(folder, "hotstuff2", [1, 0, 3, 2])


def all_at_once(folder: str) -> None:
    """Stopped as a whole: what was stored is lost. All say so, and with a higher --life the
    cluster serves."""
    cluster = cluster_of(folder, "pbft")
    try:
        cluster.start_all()
        cluster.client(["-t", "4"])
        cluster.end_all()
        cluster.start_all()
        for replica in cluster.replicas.values():
            replica.wait_text("all replicas have restarted in life 1 without their memory: what "
                              "was stored is lost; end them, and start all replicas and clients "
                              "with --life 2")
        client = cluster.client_begin(["-d", "1"])
        need(client.child.wait(rig.START_S) == 1, f"the client: {client.tail()}")
        last = client.text().splitlines()[-1]
        need("too many replicas have lost their memory" in last and "--life 2" in last, last)
        cluster.end_all()
        cluster.options = ["--life", "2"]
        cluster.start_all()
        cluster.client(["-t", "4"])
        cluster.end_all()
    finally:
        cluster.close()
        cluster.net.close()


def too_many(folder: str) -> None:
    """One more than may restart at a time, under the eyes of a client: it is told, and ends."""
    cluster = cluster_of(folder, "pbft")
    try:
        cluster.start_all()
        client = cluster.client_begin(["-d", "300", "--warm", "0.2", "-t", "4"])
        client.wait_text("run ")
        for index in (1, 2):
            cluster.kill(index)
        for index in (1, 2):
            cluster.start(index)
        for replica in cluster.replicas.values():
            replica.wait_text("replicas 1, 2 have lost their memory, more than the 1 that the "
                              "others can help at a time")
        need(client.child.wait(rig.START_S) == 1, f"the client: {client.tail()}")
        last = client.text().splitlines()[-1]
        need("too many replicas have lost their memory" in last and "--life 2" in last, last)
        cluster.end_all()
    finally:
        cluster.close()
        cluster.net.close()


STORIES: list[Callable[[str], None]] = [
    pbft_in_turn, instances_in_turn, zyzzyva_in_turn, vr_in_turn, vr_instances_in_turn,
    hotstuff_in_turn, hotstuff2_in_turn, all_at_once, too_many]


def main() -> int:
    global programs
    programs = os.path.abspath(sys.argv[1])
    return rig.stories_run([s for s in STORIES if len(sys.argv) < 3 or s.__name__ in sys.argv[2:]])


if __name__ == "__main__":
    sys.exit(main())
