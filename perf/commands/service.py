# SPDX-License-Identifier: Apache-2.0
"""The store's speed beside a redis-server and an etcd of three nodes, on this machine.

Each is started, filled with --keys keys, asked by the same client with the same arguments, and
ended, in turn and --repeats times over; medians count. redis-benchmark asks the store and the
redis-server for random keys, and every SET changes its value. etcd is asked by perf/kv_load.c,
without pipelines, and only for one key of 3 bytes. The redis-server writes nothing to disk, as the
store's replicas do not; etcd always has a log, which is in memory once, and once on disk.

CPU is the time that all processes of a server take for a request. Where others use the machine, it
tells more than the rates. MiB is the resident memory of the whole process after a load, with all
its replicas.
"""

import functools
import shutil
import tempfile

from harness import cli, output, runs, servers, turns
from harness.servers import Row


def redis_words() -> list[str]:
    return ["redis-server", "--port", "PORT", "--save", "", "--appendonly", "no", "--bind",
            "127.0.0.1"]


def store_words(mode: str, asked: cli.Options) -> list[str]:
    return runs.command_of(asked.build / "oskr-cluster", asked.eal,
                           ["-m", mode, "--listen", "127.0.0.1:PORT", *asked.options])


def table_print(table: dict[str, Row], asked: cli.Options) -> None:
    print(f"{asked.keys} keys of {asked.size} bytes, {asked.connections} connections; medians of "
          f"{asked.repeats}")
    rows = [(load if figure is redis else "", name, round(figure.rate),
             output.percent(figure.rate / redis.rate),
             *(output.digits(value or None) for value in
               (figure.cpu_us, figure.p99_ms, figure.max_ms, figure.memory_mib)))
            for load, redis in table["redis-server"].items()
            for name, row in table.items() if (figure := row.get(load))]
    print(output.Table(("", "<", "requests/s", "share", "CPU us", "p99 ms", "max ms", "MiB"),
                       rows).text())
    for etcd in (name for name in table if name.startswith("etcd")):
        for mode in asked.modes.split(","):
            times = [f"{table[mode][load].rate / theirs.rate:.1f} times its {load}s"
                     for load, theirs in table[etcd].items() if load in table[mode]]
            print(f"{mode} beside {etcd}: {', '.join(times)}")


def options_parse(arguments: list[str]) -> cli.Options:
    parser = servers.parser_make("service", __doc__)
    parser.add_argument("--modes", default="pbft", help="of the store, as pbft,zyzzyva (pbft)")
    parser.add_argument("--options", type=str.split, default=[], metavar="WORDS",
                        help="for oskr-cluster, as '--window 4'")
    parser.shared("eal")
    parser.add_argument("--loads", type=lambda text: text.split(","), metavar="NAMES",
                        help="only these, as 'SET -P 16,GET' (all)")
    asked = parser.read(arguments)
    servers.require(asked, "oskr-cluster", "perf/kv_load")
    loads = servers.loads_all(asked)
    if not set(asked.loads or []) <= set(loads):
        parser.error(f"--loads takes {', '.join(loads)}")
    asked.loads = {name: loads[name] for name in asked.loads or loads}
    return asked


def measure(asked: cli.Options) -> dict[str, Row]:
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        starts = {"redis-server": redis_words(),
                  **{mode: store_words(mode, asked) for mode in asked.modes.split(",")}}
        measures = [turns.Measure(
            name, functools.partial(servers.measure_redis, words, asked.loads, folder, asked),
            asked.seconds * len(asked.loads)) for name, words in starts.items()]
        if shutil.which("etcd") is not None:
            measures += [turns.Measure(f"etcd x 3, log {name}", functools.partial(
                servers.measure_etcd, logs, folder, asked), 2 * asked.seconds)
                for name, logs in (("in memory", "/dev/shm"), ("on disk", asked.disk))]
        turns.take(measures, asked.repeats)
    return {measure.title: servers.median(measure.results) for measure in measures}


def main(arguments: list[str]) -> int:
    asked = options_parse(arguments)
    if shutil.which("etcd") is None:
        cli.warn(f"etcd is left out: {servers.ETCD_MISSING}")
    table_print(measure(asked), asked)
    return 0
