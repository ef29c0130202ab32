# SPDX-License-Identifier: Apache-2.0
"""Servers that speak Redis's protocol, and etcd: starting, filling and measuring them."""
from __future__ import annotations

import contextlib
import ctypes
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from harness import cli, runs, turns
from harness.runs import RunFailed
import free_ports
from clusters.checks import Failed, until
from clusters.clients import accepts
from clusters.processes import Process

START_S = 30
ELECTION_S = 60
SETTLE_S = 0.5
RANDOM = "__rand_int__"  # redis-benchmark puts twelve random digits in its place
LARGE_SIZE, LARGE_KEYS = 16384, 3000
FILL_COUNT = 1000  # keys sent at once
ETCD_MISSING = ("it is not on PATH. apt-get install etcd-server, or "
                "micromamba create -p DIR -c conda-forge etcd, and PATH=DIR/bin:$PATH")


class Load(NamedTuple):
    command: list[str]
    depth: int  # commands at once
    keys: int
    connections: int = 0  # 0: as --connections says
    requests_min: int = 0  # however long they take


class Figure(NamedTuple):
    """What a server does under one load. Latencies and memory are 0 if they are not known."""
    rate: float    # requests a second
    cpu_us: float  # a request
    p50_ms: float = 0
    p99_ms: float = 0
    max_ms: float = 0
    memory_mib: float = 0


Row = dict[str, Figure]  # by the load's name


def port_free() -> int:
    return free_ports.take()


class Server(Process):
    """A program that listens, until the end of the `with`."""

    def __init__(self, words: list[str], port: int, folder: str) -> None:
        super().__init__(words, Path(folder) / f"{port}.log", cwd=folder)
        self.port = port

    def __enter__(self) -> Server:
        with contextlib.suppress(Failed):
            until("its port", lambda: not self.runs() or accepts(self.port), START_S)
        if not accepts(self.port):
            self.crash()
            raise RunFailed(f"{' '.join(self.words)}: {self.tail(3)}")
        return self

    def cpu_s(self) -> float:
        """To the nanosecond: the ticks of /proc are too coarse for a short run."""
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(self.pid, ctypes.byref(clock)) != 0:
            raise RunFailed(f"{self.words[0]} has ended: {self.tail(3)}")
        return time.clock_gettime(clock.value)

    def __exit__(self, *_: object) -> None:
        with contextlib.suppress(Failed):
            self.end()


def set_command(prefix: str, size: int) -> list[str]:
    """Rewriting a page with the same bytes would spare a replica some hashing."""
    value = RANDOM if size >= len(RANDOM) else ""
    return ["SET", prefix + RANDOM, value.ljust(size, "x")]


def loads_all(asked: cli.Options) -> dict[str, Load]:
    write, read = set_command("key:", asked.size), ["GET", "key:" + RANDOM]
    return {
        "SET": Load(write, 1, asked.keys),
        "GET": Load(read, 1, asked.keys),
        "SET -P 16": Load(write, 16, asked.keys),
        "GET -P 16": Load(read, 16, asked.keys),
        "ZADD -P 16": Load(["ZADD", "zset", RANDOM, "member:" + RANDOM], 16, asked.keys),
        "SET 16 KiB": Load(set_command("large:", LARGE_SIZE), 1, min(asked.keys, LARGE_KEYS)),
    }


def fill(server: Server, load: Load) -> None:
    """Runs a load's command once for each key, so that all servers hold the same data."""
    words = [word.replace(RANDOM, "0" * len(RANDOM)) for word in load.command]
    form = f"*{len(words)}\r\n" + "".join(
        f"${len(word)}\r\n{marked.replace(RANDOM, '{0:012}')}\r\n"
        for word, marked in zip(words, load.command))
    with socket.create_connection(("127.0.0.1", server.port), timeout=START_S) as link, \
            link.makefile("rb") as replies:
        for first in range(0, load.keys, FILL_COUNT):
            keys = range(first, min(first + FILL_COUNT, load.keys))
            link.sendall("".join(map(form.format, keys)).encode())
            for _ in keys:
                line = replies.readline()
                if line[:1] not in (b"+", b":"):
                    raise RunFailed(f"{server.words[0]} does not take {load.keys} keys: {line!r}")


def redis_figure(server: Server, load: Load, asked: cli.Options) -> Figure:
    """Of as many requests as take about --seconds, or as the load asks for."""
    connections = load.connections or asked.connections
    count = max(20 * connections * load.depth, load.requests_min)
    while True:
        cpu_s = server.cpu_s()
        done = subprocess.run(
            ["redis-benchmark", "-p", str(server.port), "-c", str(connections), "-n",
             str(count), "-P", str(load.depth), "-r", str(load.keys), "--csv", *load.command],
            capture_output=True, text=True, check=False)
        rows = [line.split(",") for line in done.stdout.splitlines()]
        if done.returncode != 0 or len(rows) != 2 or "Error" in done.stderr:
            raise RunFailed(f"redis-benchmark: {done.stdout[-200:]}{done.stderr}")
        rate, _, _, p50_ms, _, p99_ms, max_ms = (float(word.strip('"')) for word in rows[1][1:])
        if count > rate * asked.seconds / 2:
            return Figure(rate, (server.cpu_s() - cpu_s) * 1e6 / count, p50_ms, p99_ms, max_ms,
                          server.memory_mib())
        count = int(min(100.0 * count, rate * asked.seconds))


@contextlib.contextmanager
def filled(words: list[str], folder: str, asked: cli.Options) -> Iterator[Server]:
    """A server with --keys strings. `words` start one that speaks Redis's protocol on PORT."""
    port = port_free()
    with Server([word.replace("PORT", str(port)) for word in words], port, folder) as server:
        time.sleep(SETTLE_S)
        fill(server, loads_all(asked)["SET"])
        yield server


def prepare(server: Server, load: Load, asked: cli.Options) -> None:
    """Adds the data of a load that does not use the strings."""
    if load.command[0] != "GET" and load.command != loads_all(asked)["SET"].command:
        fill(server, load)


def measure_redis(words: list[str], loads: dict[str, Load], folder: str,
                  asked: cli.Options) -> Row:
    row: Row = {}
    with filled(words, folder, asked) as server:
        for name, load in loads.items():
            prepare(server, load, asked)
            row[name] = redis_figure(server, load, asked)
    return row


def etcd_words(index: int, clients: list[int], peers: list[int], folder: str) -> list[str]:
    cluster = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(peers))
    client, peer = (f"http://127.0.0.1:{ports[index]}" for ports in (clients, peers))
    return ["etcd", "--name", f"n{index}", "--data-dir", f"{folder}/etcd{index}",
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", cluster, "--log-level", "error",
            # On a busy disk a leader would be given up for dead.
            "--heartbeat-interval", "500", "--election-timeout", "5000"]


def kv_figure(verb: str, cluster: list[Server], asked: cli.Options, served: int | None = None,
              **changes: float) -> Figure:
    """One run of perf/kv_load, its connections spread evenly over the first `served` servers, or
    all. `changes` replace options."""
    load = {**vars(asked), **changes}
    words = [asked.build / "perf" / "kv_load", verb,
             *(load[name] for name in ("seconds", "connections", "keys", "size")),
             *(server.port for server in cluster[:served])]
    cpu_s = sum(server.cpu_s() for server in cluster)
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RunFailed(f"{cluster[0].words[0]}: {done.stderr.strip() or 'no answer'}")
    cpu_s = sum(server.cpu_s() for server in cluster) - cpu_s
    rate, p50_ms, p99_ms, count = map(float, done.stdout.split())
    return Figure(rate, cpu_s * 1e6 / count, p50_ms, p99_ms)


@contextlib.contextmanager
def running(commands: list[list[str]], ports: list[int], folder: str) -> Iterator[list[Server]]:
    """Servers that may wait for each other before they listen."""
    with contextlib.ExitStack() as stack:
        cluster = [stack.push(Server(words, port, folder)) for words, port in zip(commands, ports)]
        yield [server.__enter__() for server in cluster]


@contextlib.contextmanager
def etcd_cluster(logs: str, folder: str, asked: cli.Options) -> Iterator[list[Server]]:
    """Three nodes with their data under `logs`, once they have elected a leader."""
    clients = [port_free() for _ in range(3)]
    peers = [port_free() for _ in range(3)]
    end = time.monotonic() + ELECTION_S
    with tempfile.TemporaryDirectory(dir=logs) as data, running(
            [etcd_words(i, clients, peers, data) for i in range(3)], clients, folder) as cluster:
        while True:
            try:
                kv_figure("put", cluster, asked, seconds=0.1, connections=3, keys=1)
                break
            except RunFailed:
                if time.monotonic() > end:
                    raise
                time.sleep(SETTLE_S)
        yield cluster


def measure_etcd(logs: str, folder: str, asked: cli.Options) -> Row:
    with etcd_cluster(logs, folder, asked) as cluster:
        return {name: kv_figure(verb, cluster, asked, keys=1, size=3)
                for name, verb in (("SET", "put"), ("GET", "get"))}


def median(rows: list[Row]) -> Row:
    return {name: Figure(*map(turns.median, zip(*(row[name] for row in rows))))
            for name in rows[0]}


def parser_make(name: str, about: str | None, epilog: str = "", connections: int = 50,
                repeats: int = 3, seconds: float = 2) -> cli.Parser:
    """With the options of all measurements of a store."""
    parser = cli.Parser(name, about, epilog)
    parser.add_argument("--connections", type=cli.number, default=connections,
                        help=f"({connections})")
    parser.add_argument("--keys", type=cli.number, default=300000, help="(300000)")
    parser.add_argument("--size", type=cli.number, default=100, help="bytes of a value (100)")
    parser.add_argument("--disk", type=cli.path, default="/var/tmp", metavar="DIR",
                        help="a folder on the disk that is written to (/var/tmp)")
    parser.shared(repeats=repeats, seconds=seconds)
    return parser


def require(asked: cli.Options, *programs: str) -> None:
    runs.require_programs(asked.build, *programs)
    runs.require_tools("redis-benchmark", "redis-server")
