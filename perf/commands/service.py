# SPDX-License-Identifier: Apache-2.0
"""The store's speed beside a redis-server and an etcd of three nodes, on this machine.

The store and the redis-server are filled with --keys keys, and both keep running. Under each load
they take turns, --repeats times over, so that a slow minute affects both; medians count.
redis-benchmark asks for random keys, and every SET changes its value. etcd is measured afterwards,
by perf/kv_load.c, without pipelines, and only with one key of 3 bytes. The redis-server writes
nothing to disk, as the store's replicas do not; etcd's log is in memory once, and once on disk.

CPU is the time that all processes of a server take for a request. Where others use the machine, it
tells more than the rates. MiB is the resident memory of the whole process after a load, with all
its replicas.
"""

import contextlib
import functools
import shutil
import tempfile

from harness import cli, output, runs, servers, turns
from harness.servers import Figure, Row

REDIS = "redis-server"
ETCD_REPEATS_MAX = 3
MEMORY_MIB_MIN = 300  # the store's default


def redis_words() -> list[str]:
    return ["redis-server", "--port", "PORT", "--save", "", "--appendonly", "no", "--bind",
            "127.0.0.1"]


def store_words(mode: str, asked: cli.Options) -> list[str]:
    return runs.command_of(asked.build / "oskr-cluster", asked.eal,
                           ["-m", mode, "--listen", "127.0.0.1:PORT", *asked.options])


def suffix_of(name: str, asked: cli.Options) -> str:
    """What tells a server with --larger times the keys from the other."""
    suffix = f" x {asked.larger}"
    return suffix if name.endswith(suffix) else ""


def table_print(table: dict[str, Row], asked: cli.Options) -> None:
    print(f"{asked.keys} keys of {asked.size} bytes, {asked.connections} connections; medians of "
          f"{asked.repeats}")
    rows = [(load if figure is redis else "", name, round(figure.rate),
             output.percent(figure.rate / table[REDIS + suffix_of(name, asked)][load].rate),
             *(output.digits(value or None) for value in
               (figure.cpu_us, figure.p99_ms, figure.max_ms, figure.memory_mib)))
            for load, redis in table[REDIS].items()
            for name, row in table.items() if (figure := row.get(load))]
    print(output.Table(("", "<", "requests/s", "share", "CPU us", "p99 ms", "max ms", "MiB"),
                       rows).text())
    for etcd in (name for name in table if name.startswith("etcd")):
        for mode in asked.modes.split(","):
            times = [f"{table[mode][load].rate / theirs.rate:.1f} times its {load}s"
                     for load, theirs in table[etcd].items() if load in table[mode]]
            print(f"{mode} beside {etcd}: {', '.join(times)}")


def options_parse(arguments: list[str]) -> cli.Options:
    parser = servers.parser_make("service", __doc__, repeats=9, seconds=1)
    parser.add_argument("--modes", default="pbft", help="of the store, as pbft,zyzzyva (pbft)")
    parser.add_argument("--options", type=str.split, default=[], metavar="WORDS",
                        help="for oskr-cluster, as '--window 4'")
    parser.add_argument("--larger", type=cli.number, default=1, metavar="N",
                        help="also with N times the keys, to show how CPU time grows")
    parser.shared("eal")
    parser.add_argument("--loads", type=lambda text: text.split(","), metavar="NAMES",
                        help="only these, as 'SET -P 16,GET' (all)")
    asked = parser.read(arguments)
    servers.require(asked, "oskr-cluster", "perf/kv_load")
    loads = servers.loads_all(asked)
    if not set(asked.loads or []) <= set(loads):
        parser.error(f"--loads takes {', '.join(loads)}")
    asked.loads = asked.loads or list(loads)
    return asked


def larger(asked: cli.Options) -> cli.Options:
    """The same for --larger times the keys. The store's blocks are powers of two."""
    keys = asked.keys * asked.larger
    memory_mib = max(MEMORY_MIB_MIN, 1 << (2 * keys * (asked.size + 64) >> 20).bit_length())
    options = [*asked.options, "--app-memory", str(memory_mib)]
    return cli.Options(**{**vars(asked), "keys": keys, "options": options})


def measure_stores(folder: str, asked: cli.Options) -> dict[str, Row]:
    sizes = {"": asked, **({f" x {asked.larger}": larger(asked)} if asked.larger > 1 else {})}
    table: dict[str, Row] = {}
    with contextlib.ExitStack() as stack:
        running = {}
        for suffix, sized in sizes.items():
            for name in (REDIS, *asked.modes.split(",")):
                words = redis_words() if name == REDIS else store_words(name, sized)
                server = stack.enter_context(servers.filled(words, folder, sized))
                running[name + suffix] = server, sized
        for load_name in asked.loads:
            measures = {}
            for name, (server, sized) in running.items():
                load = servers.loads_all(sized)[load_name]
                servers.prepare(server, load, sized)
                measures[name] = turns.Measure(f"{name}, {load_name}", functools.partial(
                    servers.redis_figure, server, load, sized), asked.seconds)
            turns.take(measures.values(), asked.repeats)
            for name, taken in measures.items():
                table.setdefault(name, {})[load_name] = Figure(
                    *map(turns.median, zip(*taken.results)))
    return table


def measure_etcd(folder: str, asked: cli.Options) -> dict[str, Row]:
    measures = [turns.Measure(f"etcd x 3, log {name}", functools.partial(
        servers.measure_etcd, logs, folder, asked), 2 * asked.seconds)
        for name, logs in (("in memory", "/dev/shm"), ("on disk", asked.disk))]
    turns.take(measures, min(asked.repeats, ETCD_REPEATS_MAX))
    return {measure.title: servers.median(measure.results) for measure in measures}


def growth_print(table: dict[str, Row], asked: cli.Options) -> None:
    for load in asked.loads:
        costs = {name: [table[name + suffix][load].cpu_us for suffix in ("", f" x {asked.larger}")]
                 for name in (REDIS, *asked.modes.split(","))}
        print(f"{load}, CPU time with {asked.larger} times the keys: " + ", ".join(
            f"{name} {many / few:.2f}" for name, (few, many) in costs.items() if few > 0))


def main(arguments: list[str]) -> int:
    asked = options_parse(arguments)
    has_etcd = shutil.which("etcd") is not None
    if not has_etcd:
        cli.warn(f"etcd is left out: {servers.ETCD_MISSING}")
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        table = measure_stores(folder, asked) | (measure_etcd(folder, asked) if has_etcd else {})
    table_print(table, asked)
    if asked.larger > 1:
        growth_print(table, asked)
    return 0
