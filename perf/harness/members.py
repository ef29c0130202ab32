# SPDX-License-Identifier: Apache-2.0
"""Members of `oskr start`, and their CPU time per SET beside redis-server and perf/bare_store.c."""

import contextlib
import functools
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness import cli, output, servers, turns
from harness.servers import Server

from clusters.bundles import READY, Bundles, status_of

COUNT = 3
WARM_RUNS = 5  # a new journal is zeroed ahead of its first writes, and memory is touched


class Cost(NamedTuple):
    """CPU time per SET."""
    own_us: float
    whole_us: float  # with the kernel's worker threads, which complete disk writes


@contextlib.contextmanager
def store_cluster(options: list[str], asked: cli.Options) -> Iterator[list[Server]]:
    """With --keys keys. The leader comes first."""
    with tempfile.TemporaryDirectory(prefix="oskr-members-", dir=asked.disk) as folder:
        made = Bundles(folder, asked.mode, COUNT, *options, patient=False,
                       oskr=str(asked.build / "oskr"))
        commands = [[made.program, *made.line(member)] for member in made.members]
        with servers.running(commands, list(made.redis.values()), folder) as cluster:
            made.reaches(READY)
            servers.fill(cluster[0], servers.loads_all(asked)["SET"])
            leaders = [made.redis[member] for member in made.members
                       for replica in status_of(made.address(member)).get("replicas", [])
                       if replica["role"] == "leader"]
            yield sorted(cluster, key=lambda server: server.port not in leaders)


@contextlib.contextmanager
def bare_cluster(folder: str, asked: cli.Options) -> Iterator[list[Server]]:
    def words(port: int, *followers: int) -> list[str]:
        return [str(asked.build / "perf/bare_store"), f"bare-{port}", *map(str, (port, *followers))]

    first, *others = (servers.port_free() for _ in range(COUNT))
    with servers.running(list(map(words, others)), others, folder) as followers, \
            Server(words(first, *others), first, folder) as leader:
        yield [leader, *followers]


def redis_words(folder: str) -> list[str]:
    return ["redis-server", "--port", "PORT", "--bind", "127.0.0.1", "--save", "", "--dir", folder,
            "--appendonly", "yes", "--appendfsync", "always"]


def workers_ns() -> dict[Path, int]:
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "comm").read_bytes().startswith(b"kworker/"):
                found[process] = int((process / "schedstat").read_text().split()[0])
    return found


def cost_of(cluster: list[Server], load: dict[str, int], asked: cli.Options) -> Cost:
    before = workers_ns()
    figure = servers.kv_figure("set", cluster, asked, served=1, **load)
    workers_us = sum(ns - before.get(worker, 0) for worker, ns in workers_ns().items()) / 1e3
    return Cost(figure.cpu_us, figure.cpu_us + workers_us / (figure.rate * asked.seconds))


def row_of(title: str, store: list[Cost], redis: list[Cost], bare: list[Cost]) -> list[str]:
    def ratio(ours: list[Cost], theirs: list[Cost], field: str = "own_us") -> str:
        ratios = [getattr(a, field) / getattr(b, field) for a, b in zip(ours, theirs, strict=True)]
        return f"{turns.median(ratios):.1f} ({min(ratios):.1f} to {max(ratios):.1f})"

    return [title, *(output.digits(turns.median(cost.own_us for cost in costs))
                     for costs in (store, redis, bare)),
            ratio(store, redis), ratio(store, redis, "whole_us"), ratio(store, bare)]


def costs_table(asked: cli.Options) -> output.Table:
    large = {"size": servers.LARGE_SIZE, "keys": min(asked.keys, servers.LARGE_KEYS)}
    loads: dict[str, dict[str, int]] = {
        f"{asked.connections} connections": {}, "one connection": {"connections": 1},
        "values of 16 KiB": large}
    rows = []
    with tempfile.TemporaryDirectory(prefix="oskr-durable-", dir=asked.disk) as folder, \
            servers.filled(redis_words(folder), folder, asked) as redis, \
            bare_cluster(folder, asked) as bare, store_cluster([], asked) as store:
        for title, load in loads.items():
            servers.kv_figure("set", store, asked, served=1, seconds=WARM_RUNS * asked.seconds,
                              **load)
            measures = [turns.Measure(f"{name}, {title}", functools.partial(
                cost_of, cluster, load, asked), asked.seconds)
                for name, cluster in (("oskr", store), ("redis-server", [redis]), ("bound", bare))]
            turns.take(measures, asked.repeats)
            rows.append(row_of(title, *(measure.results for measure in measures)))
    return output.Table(("", "oskr, us", "redis-server, us", "bound, us", "oskr to redis-server",
                         "with kernel workers", "oskr to bound"), rows)
