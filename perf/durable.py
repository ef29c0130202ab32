#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What --data costs: the store with it and without, beside what the bare disk does, a redis-server
that writes each command to disk (appendfsync always), and an etcd of three nodes.

All are on one disk, and take turns, --repeats times over; medians count. Clients overwrite random
ones of --keys keys: so many connections, each with one SET outstanding, or a pipeline of 16.
redis-benchmark takes most of a CPU for that, so where there are few it measures itself; the
replicas' own clients show what these can do, with 10,000 keys. etcd gets only one key of 3 bytes.
Lone GETs come from one connection. A median latency of one sync is the least there can be: one of a
disk that as many write to at once as there are replicas, for these share it here.
"""
from __future__ import annotations

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable

import service
from runs import install_signals
from service import Failed, Figure, Row

WITHOUT, WITH, BARE = "store", "store, --data", "bare disk"
OWN, SHARED = "own clients, --data", "bare disk, shared"
REDIS, PIPELINED = "redis, fsync always", ", -P 16"
READS = ", lone GETs"
OWN_KEYS = 10000


def sets(words: list[str], folder: str, asked: argparse.Namespace) -> Row:
    """`words` start a server that speaks Redis's protocol on PORT. By the suffix of the name."""
    loads = service.loads_all(asked)
    chosen = {"": loads["SET"], PIPELINED: loads["SET -P 16"],
              READS: loads["GET"]._replace(connections=1)}
    return service.measure_redis(words, chosen, folder, asked)


def cluster(asked: argparse.Namespace) -> list[str]:
    # Blocks are powers of two, and the tree takes its share.
    memory_mib = 32 + (2 * asked.keys * (asked.size + 64) >> 20)
    return [str(asked.build / "oskr-cluster"), "--no-huge", "--no-shconf", "--no-pci", "-m", "1024",
            "--file-prefix", f"oskr-durable-{os.getpid()}", "--", "-m", asked.mode, "--app-memory",
            str(memory_mib)]


def store(data: list[str], folder: str, asked: argparse.Namespace) -> Row:
    return sets([*cluster(asked), "--listen", "127.0.0.1:PORT", *data], folder, asked)


def run(words: list[str], folder: str, asked: argparse.Namespace) -> dict[str, float]:
    """What a run of the cluster reports."""
    report = os.path.join(folder, "report.json")
    done = subprocess.run([*cluster(asked), *words, "--json", report], capture_output=True,
                          text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"oskr-cluster {' '.join(words)}: {done.stderr.strip()}")
    with open(report, encoding="utf-8") as file:
        told: dict[str, float] = json.load(file)
    return told


def own(data: list[str], folder: str, asked: argparse.Namespace) -> Row:
    """The same writes by the replicas' own clients, to fewer keys: they load them one by one."""
    told = run(["-w", "ycsb-update", "--records", str(OWN_KEYS), "--record-size", str(asked.size),
                "--distribution", "uniform", "-b", "100", "--adaptive", "-t",
                str(asked.connections), "-d", str(asked.seconds), *data], folder, asked)
    return {"": Figure(told["throughput"], 0,
                       *(told[name] / 1e3 for name in ("p50_us", "p99_us", "max_us")))}


def redis(folder: str, asked: argparse.Namespace) -> Row:
    return sets(["redis-server", "--port", "PORT", "--bind", "127.0.0.1", "--save", "", "--dir",
                 folder, "--appendonly", "yes", "--appendfsync", "always"], folder, asked)


def etcd(folder: str, asked: argparse.Namespace) -> Row:
    """As many connections; its latency is the mean, reckoned from the rate."""
    put = service.measure_etcd(folder, folder, asked)["SET"]
    return {"": Figure(put.rate, 0, 1000 * asked.connections / put.rate)}


def bare(writers: int, folder: str, asked: argparse.Namespace) -> Row:
    """Each writes 4 KiB after 4 KiB, on disk before the next."""
    words = [str(asked.build / "perf" / "bench"), "disk", "--folder", folder, "--repeats", "1"]
    running = [subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
               for _ in range(writers)]
    told = [child.communicate() for child in running]
    for child, (_, error) in zip(running, told):
        if child.returncode != 0:
            raise Failed(f"bench disk: {error.strip()}")
    firsts = [json.loads(output.splitlines()[0]) for output, _ in told]
    return {"": Figure(sum(first["ops_per_s"] for first in firsts), 0,
                       statistics.mean(first["ns_per_op"] for first in firsts) / 1e6)}


def replicas_count(asked: argparse.Namespace) -> int:
    with tempfile.TemporaryDirectory(prefix="oskr-durable-") as folder:
        return int(run(["-d", "0.1", "--warm", "0"], folder, asked)["n"])


def measure(asked: argparse.Namespace) -> Row:
    writers = replicas_count(asked)
    turns: dict[str, Callable[[str], Row]] = {
        WITHOUT: lambda folder: store([], folder, asked),
        WITH: lambda folder: store(["--data", f"{folder}/data"], folder, asked),
        OWN: lambda folder: own(["--data", f"{folder}/data"], folder, asked),
        "own clients": lambda folder: own([], folder, asked),
        BARE: lambda folder: bare(1, folder, asked),
        SHARED: lambda folder: bare(writers, folder, asked),
        REDIS: lambda folder: redis(folder, asked),
    }
    if shutil.which("etcd") is not None:
        turns["etcd x 3"] = lambda folder: etcd(folder, asked)
    rows: list[Row] = []
    for _ in range(asked.repeats):
        rows.append({})
        for name, turn in turns.items():
            with tempfile.TemporaryDirectory(prefix="oskr-durable-", dir=asked.disk) as folder:
                rows[-1].update({name + suffix: figure for suffix, figure in turn(folder).items()})
    return service.median(rows)


def table_print(table: Row, asked: argparse.Namespace) -> None:
    sync_ms = table[SHARED].p50_ms
    print(f"{asked.mode}, {asked.keys} keys of {asked.size} bytes, {asked.connections} "
          f"connections, {asked.disk}; medians of {asked.repeats}")
    print(f"{'':<32}{'ops/s':>9}{'p50 ms':>8}{'in syncs':>9}{'p99 ms':>8}{'max ms':>8}"
          "   ops/s with --data to these")
    for name, figure in table.items():
        ours = table[WITH + next(end for end in (PIPELINED, READS, "") if name.endswith(end))]
        print(f"{name:<32}{figure.rate:>9.0f}{figure.p50_ms:>8.3f}{figure.p50_ms / sync_ms:>9.2f}"
              f"{service.known(figure.p99_ms, 8, 1)}{service.known(figure.max_ms, 8, 1)}"
              f"   {ours.rate / figure.rate:.2f}")


def options_parse() -> argparse.Namespace:
    parser = service.parser_make("durable", __doc__)
    parser.add_argument("-m", dest="mode", default="unreplicated", help="of the store")
    return service.parser_end(parser, "oskr-cluster", "perf/bench", "perf/etcd_load")


def main() -> int:
    asked = options_parse()
    install_signals()
    try:
        table_print(measure(asked), asked)
    except Failed as failed:
        print(f"durable: {failed}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
