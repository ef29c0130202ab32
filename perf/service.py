#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The store's speed beside a redis-server and an etcd of three nodes, on this machine.

Each is started, filled with --keys keys, asked by the same client with the same arguments, and
ended, in turn and --repeats times over; medians count. redis-benchmark asks the store and the
redis-server for random keys, and every SET changes its value. etcd is asked by perf/etcd_load.c,
without pipelines, and only for one key of 3 bytes. The redis-server writes nothing to disk, as the
store's replicas do not; etcd always has a log, which is in memory once, and once on disk.

CPU is the time that all processes of a server take for a request. Where others use the machine, it
tells more than the rates. MiB is the resident memory of the whole process after a load, with all
its replicas.
"""
from __future__ import annotations

import argparse
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple, Optional

from runs import OptionParser, install_signals

ROOT = Path(__file__).resolve().parent.parent
START_S = 30
ELECTION_S = 60
SETTLE_S = 0.5
RANDOM = "__rand_int__"  # redis-benchmark puts twelve random digits in its place
LARGE_SIZE, LARGE_KEYS = 16384, 3000
FILL_COUNT = 1000  # keys sent at once
ETCD_MISSING = ("service: etcd is left out: it is not on PATH. apt-get install etcd-server, or "
                "micromamba create -p DIR -c conda-forge etcd, and PATH=DIR/bin:$PATH")


class Load(NamedTuple):
    command: list[str]
    depth: int  # commands at once
    keys: int
    connections: int = 0  # 0: as --connections says


class Figure(NamedTuple):
    """What a server does under one load. Latencies and memory are 0 if they are not known."""
    rate: float    # requests a second
    cpu_us: float  # a request
    p50_ms: float = 0
    p99_ms: float = 0
    max_ms: float = 0
    memory_mib: float = 0


Row = dict[str, Figure]  # by the load's name


class Failed(Exception):
    """A program that did not do its part."""


def port_free() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


class Server:
    """A program that listens, until the end of the `with`."""

    def __init__(self, words: list[str], port: int, folder: str) -> None:
        self.port = port
        self.words = words
        self.log = Path(folder) / f"{port}.log"
        with open(self.log, "wb") as log:
            self.child = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log,
                                          stderr=subprocess.STDOUT, cwd=folder)

    def __enter__(self) -> Server:
        end = time.monotonic() + START_S
        while True:
            try:
                socket.create_connection(("127.0.0.1", self.port), timeout=1).close()
                return self
            except OSError:
                if self.child.poll() is not None or time.monotonic() > end:
                    self.__exit__()
                    text = self.log.read_text(errors="replace").splitlines()
                    raise Failed(f"{' '.join(self.words)}: {' | '.join(text[-3:])}") from None
                time.sleep(0.05)

    def cpu_s(self) -> float:
        """What it has used so far."""
        words = Path(f"/proc/{self.child.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(words[11]) + int(words[12])) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self) -> float:
        pages = int(Path(f"/proc/{self.child.pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / (1 << 20)

    def __exit__(self, *_: object) -> None:
        if self.child.poll() is None:
            self.child.send_signal(signal.SIGINT)
        try:
            self.child.wait(START_S)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()


def set_command(prefix: str, size: int) -> list[str]:
    """Rewriting a page with the same bytes would spare a replica some hashing."""
    value = RANDOM if size >= len(RANDOM) else ""
    return ["SET", prefix + RANDOM, value.ljust(size, "x")]


def loads_all(asked: argparse.Namespace) -> dict[str, Load]:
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
                    raise Failed(f"{server.words[0]} does not take {load.keys} keys: {line!r}")


def redis_figure(server: Server, load: Load, asked: argparse.Namespace) -> Figure:
    """Of as many requests as take about --seconds."""
    connections = load.connections or asked.connections
    count = 20 * connections * load.depth
    while True:
        cpu_s = server.cpu_s()
        done = subprocess.run(
            ["redis-benchmark", "-p", str(server.port), "-c", str(connections), "-n",
             str(count), "-P", str(load.depth), "-r", str(load.keys), "--csv", *load.command],
            capture_output=True, text=True, check=False)
        rows = [line.split(",") for line in done.stdout.splitlines()]
        if done.returncode != 0 or len(rows) != 2 or "Error" in done.stderr:
            raise Failed(f"redis-benchmark: {done.stdout[-200:]}{done.stderr}")
        rate, _, _, p50_ms, _, p99_ms, max_ms = (float(word.strip('"')) for word in rows[1][1:])
        if count > rate * asked.seconds / 2:
            return Figure(rate, (server.cpu_s() - cpu_s) * 1e6 / count, p50_ms, p99_ms, max_ms,
                          server.memory_mib())
        count = int(min(100.0 * count, rate * asked.seconds))


def measure_redis(words: list[str], loads: dict[str, Load], folder: str,
                  asked: argparse.Namespace) -> Row:
    """`words` start a server that speaks Redis's protocol on PORT."""
    port = port_free()
    row: Row = {}
    with Server([word.replace("PORT", str(port)) for word in words], port, folder) as server:
        time.sleep(SETTLE_S)
        strings = loads_all(asked)["SET"]
        fill(server, strings)
        for name, load in loads.items():
            if load.command[0] != "GET" and load.command != strings.command:
                fill(server, load)
            row[name] = redis_figure(server, load, asked)
    return row


def redis_words() -> list[str]:
    return ["redis-server", "--port", "PORT", "--save", "", "--appendonly", "no", "--bind",
            "127.0.0.1"]


def store_words(mode: str, asked: argparse.Namespace) -> list[str]:
    return [str(asked.build / "oskr-cluster"), *asked.eal, *(["--"] if asked.eal else []),
            "-m", mode, "--listen", "127.0.0.1:PORT", *asked.options]


def etcd_words(index: int, clients: list[int], peers: list[int], folder: str) -> list[str]:
    cluster = ",".join(f"n{i}=http://127.0.0.1:{port}" for i, port in enumerate(peers))
    client, peer = (f"http://127.0.0.1:{ports[index]}" for ports in (clients, peers))
    return ["etcd", "--name", f"n{index}", "--data-dir", f"{folder}/etcd{index}",
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", cluster, "--log-level", "error",
            # On a busy disk a leader would be given up for dead.
            "--heartbeat-interval", "500", "--election-timeout", "5000"]


def etcd_ask(what: str, seconds: float, connections: int, ports: list[int],
             asked: argparse.Namespace) -> float:
    """Requests a second."""
    done = subprocess.run([str(asked.build / "perf" / "etcd_load"), what, str(seconds),
                           str(connections), *map(str, ports)], capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        raise Failed(f"etcd: {done.stderr.strip()}")
    return float(done.stdout.split()[0])


def etcd_wait(ports: list[int], asked: argparse.Namespace) -> None:
    """Until they have elected a leader, who writes."""
    end = time.monotonic() + ELECTION_S
    while True:
        try:
            etcd_ask("put", 0.1, len(ports), ports, asked)
            return
        except Failed:
            if time.monotonic() > end:
                raise
            time.sleep(SETTLE_S)


def measure_etcd(logs: str, folder: str, asked: argparse.Namespace) -> Row:
    clients = [port_free() for _ in range(3)]
    peers = [port_free() for _ in range(3)]
    started: list[Server] = []
    row: Row = {}
    with tempfile.TemporaryDirectory(dir=logs) as data:
        try:
            started += [Server(etcd_words(i, clients, peers, data), clients[i], folder)
                        for i in range(3)]
            for server in started:
                server.__enter__()
            etcd_wait(clients, asked)
            for name, what in ("SET", "put"), ("GET", "get"):
                cpu_s = sum(server.cpu_s() for server in started)
                rate = etcd_ask(what, asked.seconds, asked.connections, clients, asked)
                cpu_s = sum(server.cpu_s() for server in started) - cpu_s
                row[name] = Figure(rate, cpu_s * 1e6 / (rate * asked.seconds))
        finally:
            for server in started:
                server.__exit__()
    return row


def median(rows: list[Row]) -> Row:
    return {name: Figure(*(statistics.median(row[name][i] for row in rows)
                           for i in range(len(Figure._fields))))
            for name in rows[0]}


def known(figure: float, width: int, digits: int) -> str:
    return f"{figure:>{width}.{digits}f}" if figure > 0 else "-".rjust(width)


def table_print(table: dict[str, Row], asked: argparse.Namespace) -> None:
    print(f"{asked.keys} keys of {asked.size} bytes, {asked.connections} connections; medians of "
          f"{asked.repeats}")
    width = max(map(len, table))
    print(f"{'':<{12 + width}}{'requests/s':>11}{'share':>7}{'CPU us':>8}{'p99 ms':>8}"
          f"{'max ms':>8}{'MiB':>6}")
    for load, redis in table["redis-server"].items():
        for name, row in table.items():
            if load in row:
                figure = row[load]
                print(f"{load if figure is redis else '':<12}{name:<{width}}{figure.rate:>11.0f}"
                      f"{100 * figure.rate / redis.rate:>5.0f} %{figure.cpu_us:>8.1f}"
                      f"{known(figure.p99_ms, 8, 1)}{known(figure.max_ms, 8, 1)}"
                      f"{known(figure.memory_mib, 6, 0)}")
    for etcd in (name for name in table if name.startswith("etcd")):
        for mode in asked.modes.split(","):
            times = [f"{table[mode][load].rate / theirs.rate:.1f} times its {load}s"
                     for load, theirs in table[etcd].items() if load in table[mode]]
            print(f"{mode} beside {etcd}: {', '.join(times)}")


def parser_make(name: str, description: Optional[str]) -> OptionParser:
    """With the options of all measurements of a store."""
    parser = OptionParser(
        prog=name, usage=f"perf/{name}.sh [options]", description=description,
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("--build", type=Path, default=ROOT / "build", help="build folder (build)")
    parser.add_argument("--connections", type=int, default=50, help="(50)")
    parser.add_argument("--keys", type=int, default=300000, help="(300000)")
    parser.add_argument("--size", type=int, default=100, help="bytes of a value (100)")
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement (2)")
    parser.add_argument("--repeats", type=int, default=3, help="runs of everything (3)")
    parser.add_argument("--disk", default="/var/tmp", metavar="DIR",
                        help="a folder on the disk that is written to (/var/tmp)")
    return parser


def parser_end(parser: OptionParser, *programs: str) -> argparse.Namespace:
    """What was asked for, if it can be done with these programs of the build folder."""
    asked = parser.parse_args()
    asked.build = asked.build.resolve()
    for program in (asked.build / name for name in programs):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing: ninja -C {asked.build}")
    if min(asked.connections, asked.keys, asked.size, asked.repeats, asked.seconds) <= 0:
        parser.error("--connections, --keys, --size, --repeats and --seconds must be above 0")
    if shutil.which("redis-benchmark") is None or shutil.which("redis-server") is None:
        parser.error("redis-server and redis-tools are missing; as root: deploy/setup.sh")
    return asked


def options_parse() -> argparse.Namespace:
    parser = parser_make("service", __doc__)
    parser.add_argument("--modes", default="pbft", help="of the store, as pbft,zyzzyva (pbft)")
    parser.add_argument("--options", type=str.split, default=[], metavar="WORDS",
                        help="for oskr-cluster, as '--window 4'")
    parser.add_argument("--eal", type=str.split, default=[], metavar="WORDS",
                        help="DPDK's arguments, as '--no-huge -m 512'")
    parser.add_argument("--loads", type=lambda text: text.split(","), metavar="NAMES",
                        help="only these, as 'SET -P 16,GET' (all)")
    asked = parser_end(parser, "oskr-cluster", "perf/etcd_load")
    loads = loads_all(asked)
    if not set(asked.loads or []) <= set(loads):
        parser.error(f"--loads takes {', '.join(loads)}")
    asked.loads = {name: loads[name] for name in asked.loads or loads}
    return asked


def measure(asked: argparse.Namespace) -> dict[str, Row]:
    rows: dict[str, list[Row]] = {}
    for _ in range(asked.repeats):
        with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
            rows.setdefault("redis-server", []).append(
                measure_redis(redis_words(), asked.loads, folder, asked))
            for mode in asked.modes.split(","):
                rows.setdefault(mode, []).append(
                    measure_redis(store_words(mode, asked), asked.loads, folder, asked))
            if shutil.which("etcd") is not None:
                for name, logs in ("in memory", "/dev/shm"), ("on disk", asked.disk):
                    rows.setdefault(f"etcd x 3, log {name}", []).append(
                        measure_etcd(logs, folder, asked))
    return {name: median(list_) for name, list_ in rows.items()}


def main() -> int:
    asked = options_parse()
    install_signals()
    if shutil.which("etcd") is None:
        print(ETCD_MISSING, file=sys.stderr)
    try:
        table_print(measure(asked), asked)
    except Failed as failed:
        print(f"service: {failed}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
