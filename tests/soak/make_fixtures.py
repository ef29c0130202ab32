#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the fixtures of tests/data/RELEASE with the programs of that release."""
from __future__ import annotations

import argparse
import contextlib
import re
import signal
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import writes
from cluster import LAYOUTS, Cluster, described
from clusters.checks import Failed, need
from clusters.resp import Command, Connection
from fixture import Contents, contents, pack

ANSWER_S = 60
STUCK_S = 15


def started(cluster: Cluster, options: str = "--app-memory 8") -> Connection:
    cluster.stop()
    cluster.options = options.split()
    cluster.start()
    return Connection(cluster.port, ANSWER_S)


def snapshot_force(cluster: Cluster, link: Connection) -> int:
    """Returns the position at which the journal's tail begins."""
    journal_size = sum(file.stat().st_size for file in cluster.data(0).glob("journal-*"))
    snapshot = cluster.data(0) / "snapshot-0000"
    written_ns = snapshot.stat().st_mtime_ns
    for i in range(journal_size // 2000000 + 6):  # a quarter of the journal starts a snapshot
        link.call("SET", "filler", writes.padded(i, 500000))
        if snapshot.stat().st_mtime_ns != written_ns:
            break  # with more, the tail could start the next one
    link.call("DEL", "filler")
    # Enough checkpoints for the journal to be truncated.
    for _ in range(520 if cluster.mode in ("minbft-simulated", "neobft", "zyzzyva") else 260):
        link.call("INCR", "old:count")
    time.sleep(1)
    return max(cluster.positions().values())


def snapshot_check(cluster: Cluster, tail: int) -> None:
    for replica in range(cluster.count):
        report = cluster.verify(replica)
        match = re.search(r"checkpoint (\d+)", report)
        need(match and 0 < int(match[1]) <= tail, f"no snapshot before {tail}: {report}")


def snapshot_and_tail(cluster: Cluster) -> list[Contents]:
    options = "--app-memory 8"
    if "sequenced" in cluster.flags and not cluster.embedded:
        options += " --checkpoint-interval 32"  # the default of 0.2.0 makes journals of 5 GB
    # On a busy machine, large values would otherwise cause one view change after another.
    link = started(cluster, options + " --view-timeout 2000" * (cluster.count > 1))
    cluster.options = options.split()
    writes.every_write(link, "old:")
    writes.every_write(link, "both:")
    link.call("HSET", "old:wide", *range(600))
    writes.expiry(link, "old:")
    tail = snapshot_force(cluster, link)
    writes.every_write(link, "both:")
    writes.every_write(link, "tail:")
    writes.limits(link)
    writes.watches(link)
    writes.out_of_memory(link)
    writes.expiry(link, "tail:")
    found = contents(link)
    link.call("SET", "last", "write")
    cluster.stop()
    snapshot_check(cluster, tail)
    return [{**found, "last": "string -1 write"}]


def newer_types(cluster: Cluster) -> list[Contents]:
    """Both in the snapshot and in the tail. A waiter and a subscriber die with the store."""
    link = started(cluster, "--app-memory 8 --view-timeout 2000")
    waiter, subscriber = (Connection(cluster.port, ANSWER_S) for _ in range(2))
    waiter.send(b"BLPOP new:l 0\r\n")  # upgrade.py pushes to it
    waiter.flush()
    subscriber.call("SUBSCRIBE", "tail:news")
    writes.newer_writes(link, "old")
    tail = snapshot_force(cluster, link)
    writes.newer_writes(link, "tail")
    found = contents(link)
    cluster.stop()
    snapshot_check(cluster, tail)
    return [found]


def outlines(cluster: Cluster) -> list[Contents]:
    """A journal whose larger batches have the digests of their outlines."""
    link = started(cluster, "--app-memory 8 --view-timeout 2000")
    writes.every_write(link, "tail:")
    for size in (10, 300, 2001, 100000):
        link.call("SET", f"outline:{size}", writes.padded(size, size))
    return [contents(link)]


def flushed(cluster: Cluster, command: str) -> list[Contents]:
    """A flush hides all that precedes it, so it needs a fixture of its own."""
    link = started(cluster)
    writes.every_write(link, "flushed:")
    writes.run(link, f"WATCH absent; {command}; MULTI; INCR watch:flush; EXEC")
    writes.every_write(link, "tail:")
    return [contents(link)]


def first_snapshot(cluster: Cluster) -> list[Contents]:
    """Killed during the first snapshot."""
    link = started(cluster, "--app-memory 64")
    writes.every_write(link, "old:")
    link.call("SET", "large", b"x" * 1000000)
    link.pipeline([["COPY", "large", f"large:{i}"] for i in range(20)])
    found = contents(link)
    with (cluster.data(0) / "snapshot-0000").open("rb", buffering=0) as file:
        while file.seek(4 << 20) and not any(file.read(4096)):
            link.call("SETNX", "large", bytes(200000))
    return [found]


def until_stuck(link: Connection, commands: Callable[[int], list[Command]]) -> list[Contents]:
    """Counts transactions until one gets no answer. Returns the earlier data and the count."""
    found = contents(link)
    link.timeout = STUCK_S
    for count in range(400):
        try:
            writes.transaction(link, [*commands(count), ["INCR", "count"]])
        except TimeoutError:
            return [{**found, "count": f"string -1 {n}"} for n in (count, count + 1)]
    raise Failed("the store did not get stuck")


def larger_interval(cluster: Cluster) -> list[Contents]:
    """The journal filled under a larger checkpoint interval than it was sized for."""
    writes.every_write(started(cluster), "old:")
    link = started(cluster, "--app-memory 8 --checkpoint-interval 512")
    del cluster.options[2:]
    return until_stuck(link, lambda _: [["SETNX", "old:set", bytes(1000000)]])


def undo_overflow(cluster: Cluster) -> list[Contents]:
    """The undo log overflowed in every interval, so no snapshot began and the journal filled."""
    link = started(cluster, "")
    writes.every_write(link, "old:")
    link.call("SET", "large", writes.padded("v", 1000000))
    for _ in range(60):
        link.call("INCR", "small")
    allowed = until_stuck(link, lambda n: [
        ["SETNX", "large", bytes(1000000)],
        *[["COPY", "large", f"key{(5 * n + i) % 170}", "REPLACE"] for i in range(5)]])
    return [{**found, **{f"key{i}": found["large"] for i in range(170)}} for found in allowed]


def gap(cluster: Cluster) -> list[Contents]:
    """After an overflow of the undo log, the journal was truncated without a snapshot."""
    link = started(cluster, "--view-timeout 5000")
    for n in range(150):
        first, *copies = (f"key{(5 * n + i) % 170}" for i in range(5))
        writes.transaction(link, [["SET", first, writes.padded(n, 1000000)],
                                  *[["COPY", first, key, "REPLACE"] for key in copies]])
    return [{}]  # reading the keys would lead to a snapshot, which closes the gap


def failed_views(cluster: Cluster) -> list[Contents]:
    """Each failed view journalled the same large request again, until the journal was full."""
    link = started(cluster)
    writes.every_write(link, "old:")
    found = contents(link)
    link = started(cluster, "--app-memory 8 --cores one --drop 0.7 --view-timeout 1")
    with contextlib.suppress(TimeoutError):
        link.call("SETNX", "old:set", bytes(1000000))
    del cluster.options[2:]
    return [found]


def five_sequencers(cluster: Cluster) -> list[Contents]:
    """Each start begins a view, with a stable checkpoint that is no multiple of the interval."""
    for start in range(6):
        link = started(cluster, "--app-memory 8 --sequencers 5")
        writes.every_write(link, f"start{start}:")
    return [contents(link)]


RECIPES: dict[str, tuple[str, str, Callable[[Cluster], list[Contents]]]] = {
    "newer-types": ("raft", "embedded", newer_types),
    "outlines": ("pbft", "embedded", outlines),
    "flushall": ("unreplicated", "embedded", lambda cluster: flushed(cluster, "FLUSHALL")),
    "flushdb": ("unreplicated", "embedded", lambda cluster: flushed(cluster, "FLUSHDB")),
    "five-sequencers": ("neobft", "embedded", five_sequencers),
    "stuck-first-snapshot": ("vr", "embedded", first_snapshot),
    "stuck-first-snapshot-alone": ("unreplicated", "embedded", first_snapshot),
    "stuck-larger-interval": ("unreplicated", "embedded", larger_interval),
    "stuck-undo-overflow": ("vr", "embedded", undo_overflow),
    "stuck-undo-overflow-alone": ("unreplicated", "embedded", undo_overflow),
    "stuck-failed-views": ("hotstuff2", "embedded", failed_views),
    "lost-gap": ("vr", "embedded", gap),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="build directory of the release")
    parser.add_argument("out", type=Path, help="directory for the fixtures")
    parser.add_argument("names", nargs="*", help="default: all but stuck-* and lost-* of 0.2.0")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    recipes = {f"{mode}-{layout}": (mode, layout, snapshot_and_tail)
               for mode in described(options.build) for layout in LAYOUTS} | RECIPES
    if unknown := set(options.names) - set(recipes):
        parser.exit(2, f"make_fixtures: no fixture is named {unknown.pop()}\n")
    usual = [name for name in recipes if not name.startswith(("stuck", "lost"))]
    for name in options.names or usual:
        mode, layout, recipe = recipes[name]
        path = options.out / f"{name}.xz"
        with tempfile.TemporaryDirectory(prefix="oskr-") as top:
            with Cluster(options.build, Path(top), mode, layout) as cluster:
                allowed = recipe(cluster)
            pack(cluster, path, allowed)
        print(f"{path}: {len(allowed[0])} keys, {path.stat().st_size} bytes", flush=True)


if __name__ == "__main__":
    main()
