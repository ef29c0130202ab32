# SPDX-License-Identifier: Apache-2.0
"""A lock's scripts and a BRPOP hand-over, as ratios to redis-server in the same run.

lock: each connection acquires and releases a lock of its own; a script counts as one request.
queue: pairs of connections pass a job back and forth, by LPUSH to a list on which the partner
blocks; a hand-over counts as one request. The client is perf/kv_load.c. No server writes to disk.

The exit status is 1 if `unreplicated` has less than half of redis-server's rate.
"""

import functools
import subprocess
import tempfile

from commands import service
from harness import cli, output, runs, servers, turns
from harness.servers import Figure, Row

LOADS = ("lock", "queue")
BAR = 0.5


def measure(words: list[str], folder: str, asked: cli.Options) -> Row:
    row: Row = {}
    for load in LOADS:
        port = servers.port_free()
        with servers.Server([word.replace("PORT", str(port)) for word in words], port,
                            folder) as server:
            cpu_s = server.cpu_s()
            done = subprocess.run(
                [asked.build / "perf/kv_load", load, str(asked.seconds), str(asked.connections),
                 "1", "0", str(port)], capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise runs.RunFailed(f"{words[0]}, {load}: {done.stderr or 'no answer'}")
            rate, p50_ms, p99_ms, count = map(float, done.stdout.split())
            row[load] = Figure(rate, (server.cpu_s() - cpu_s) * 1e6 / count, p50_ms, p99_ms)
    return row


def options_parse(arguments: list[str]) -> cli.Options:
    parser = cli.Parser("queues", __doc__)
    parser.add_argument("--connections", type=cli.number, default=50, help="an even number (50)")
    parser.add_argument("--modes", default="unreplicated", help="as raft,pbft (unreplicated)")
    parser.add_argument("--options", type=str.split, default=[], metavar="WORDS",
                        help="for oskr-cluster, as '--window 4'")
    parser.shared("eal", repeats=3, seconds=2)
    asked = parser.read(arguments)
    if asked.connections % 2:
        parser.error("--connections must be even, because jobs pass between pairs")
    runs.require_programs(asked.build, "oskr-cluster", "perf/kv_load")
    runs.require_tools("redis-server")
    return asked


def main(arguments: list[str]) -> int:
    asked = options_parse(arguments)
    starts = {"redis-server": service.redis_words(),
              **{mode: service.store_words(mode, asked) for mode in asked.modes.split(",")}}
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        measures = [turns.Measure(name, functools.partial(measure, words, folder, asked),
                                  asked.seconds * len(LOADS)) for name, words in starts.items()]
        turns.take(measures, asked.repeats)
    table = {taken.title: servers.median(taken.results) for taken in measures}
    rows, missed = [], False
    for load in LOADS:
        for name, row in table.items():
            figure, verdict = row[load], ""
            share = figure.rate / table["redis-server"][load].rate
            if name == "unreplicated":
                verdict = "holds" if share >= BAR else "MISSED"
                missed |= share < BAR
            rows.append((load, name, round(figure.rate), output.percent(share),
                         output.digits(figure.cpu_us), output.digits(figure.p99_ms), verdict))
    print(f"{asked.connections} connections; medians of {asked.repeats}")
    print(output.Table(("", "<", "requests/s", "share", "CPU us", "p99 ms", "half"), rows).text())
    return int(missed)
