#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Encrypted stores of more than 64 replicas, each a process on the loopback interface.

Usage: e2e_many_replicas.py BUILD [STORY...]
"""
from pathlib import Path

from clusters import stories
from clusters.checks import until
from clusters.nodes import addresses
from clusters.programs import KEYGEN, build, call
from sockets_rig import Cluster
import modes

# All processes share a few cores.
OPTIONS = ["--view-timeout", "10000", "--app-memory", "4"]
VALUE = "0123456789" * 10000  # many frames


def upper_replicas_serve(mode: str, count: int, faults: int) -> None:
    """The front end and liboskr are served by a quorum that needs every replica from 64 on."""
    sequenced = "sequenced" in modes.find(build(), mode).flags
    lines = [f"f {faults}", "encryption on", *(f"replica {at}" for at in addresses(count)),
             *(f"sequencer {at}" for at in addresses(sequenced))]
    with Cluster(mode, lines) as c:
        if sequenced:
            call(KEYGEN, "--add", "--sequencers", 1, c.file, count)
            c.start("s0")
        c.replicas(0, *range(faults + 1, count), words=OPTIONS)
        c.front()
        until("a write", lambda: c.redis("set", "key", VALUE) == "OK")
        assert c.kv("--timeout", "50", "get", "key") == VALUE
        said = c.kv("--timeout", "50", "put", "key", VALUE[1:])
        assert c.redis("get", "key") == VALUE[1:], said
        assert not any("encryption:" in c.log(node) for node in c.processes)


def vr(folder: Path) -> None:
    upper_replicas_serve("vr", 128, 63)


def nopaxos(folder: Path) -> None:
    upper_replicas_serve("nopaxos", 67, 33)


def pbft(folder: Path) -> None:
    upper_replicas_serve("pbft", 67, 22)


def neobft(folder: Path) -> None:
    upper_replicas_serve("neobft", 67, 22)


def others(folder: Path) -> None:
    """More is wrong with the peers than fits one answer of DPDK's telemetry."""
    with Cluster("vr", ["f 63", *(f"replica {at}" for at in addresses(128))]) as c:
        c.replicas(0, words=OPTIONS)
        c.replicas(64, 65, 66, words=[*OPTIONS, "--checkpoint-interval", "16"])
        wanted = {"replica_64/differs", "replica_65/differs", "replica_66/differs",
                  "replica_66/joining", "replica_127/heard", "replica_127/silent"}
        until("all rows", lambda: wanted <= set(c.telemetry("r0", "/oskr/others")))


if __name__ == "__main__":
    stories.main([vr, nopaxos, pbft, neobft, others])
