# SPDX-License-Identifier: Apache-2.0
"""What --data costs: the store with it and without, beside what the bare disk does, a redis-server
that writes each command to disk (appendfsync always), and an etcd of three nodes.

All are on one disk, and take turns, --repeats times over; medians count. Clients overwrite random
ones of --keys keys: so many connections, each with one SET outstanding, or a pipeline of 16. On
disk these loads have at least twice as many SETs as there are keys, so each includes a compaction.
redis-benchmark takes most of a CPU, so where there are few it measures itself; the replicas' own
clients show what these can do, with 10,000 keys. etcd gets only one key of 3 bytes.
Lone GETs come from one connection. A median latency of one sync is the least there can be: one of a
disk that as many write to at once as there are replicas, for these share it here.

With --members it measures the CPU time per SET of three members of `oskr start` instead, beside
redis-server and a lower bound, perf/bare_store.c.
"""

import functools
import os
import shutil
import statistics
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from commands import publish
from harness import ROOT, cli, machine, manual, members, output, runs, servers, turns
from harness.servers import Figure, Row

WITHOUT, WITH, BARE = "store", "store, --data", "bare disk"
OWN, SHARED = "own clients, --data", "bare disk, shared"
REDIS, PIPELINED = "redis, fsync always", ", -P 16"
READS = ", lone GETs"
OWN_KEYS = 10000
PAGE = ROOT / "docs/measuring/etcd.md"
USUAL_RATE = 15000  # durable SETs a second, to estimate how long all will take


def sets(words: list[str], on_disk: bool, folder: str, asked: cli.Options) -> Row:
    """`words` start a server that speaks Redis's protocol on PORT. By the suffix of the name."""
    loads = servers.loads_all(asked)
    least = 2 * asked.keys if on_disk else 0
    chosen = {"": loads["SET"]._replace(requests_min=least),
              PIPELINED: loads["SET -P 16"]._replace(requests_min=least),
              READS: loads["GET"]._replace(connections=1)}
    return servers.measure_redis(words, chosen, folder, asked)


def cluster(asked: cli.Options) -> list[str]:
    # Blocks are powers of two, and the tree takes its share.
    memory_mib = 32 + (2 * asked.keys * (asked.size + 64) >> 20)
    return [str(asked.build / "oskr-cluster"), "--no-huge", "--no-shconf", "--no-pci", "-m", "1024",
            "--file-prefix", f"oskr-durable-{os.getpid()}", "--", "-m", asked.mode, "--app-memory",
            str(memory_mib)]


def store(data: list[str], folder: str, asked: cli.Options) -> Row:
    return sets([*cluster(asked), "--listen", "127.0.0.1:PORT", *data], bool(data), folder, asked)


def own(data: list[str], asked: cli.Options) -> Row:
    """The same writes by the replicas' own clients, to fewer keys: they load them one by one."""
    told = runs.run_cluster([
        *cluster(asked), "-w", "ycsb-update", "--records", str(OWN_KEYS), "--record-size",
        str(asked.size), "--distribution", "uniform", "-b", "100", "--adaptive", "-t",
        str(asked.connections), "-d", str(asked.seconds), *data], None)
    return {"": Figure(told["throughput"], 0,
                       *(told[name] / 1e3 for name in ("p50_us", "p99_us", "max_us")))}


def redis(folder: str, asked: cli.Options) -> Row:
    return sets(members.redis_words(folder), True, folder, asked)


def etcd(folder: str, asked: cli.Options) -> Row:
    return {"": servers.measure_etcd(folder, folder, asked)["SET"]}


def bare(writers: int, folder: str, asked: cli.Options) -> Row:
    """Each writes 4 KiB after 4 KiB, on disk before the next."""
    words = ["disk", "--folder", folder, "--repeats", "1"]
    with ThreadPoolExecutor(writers) as pool:
        firsts = list(pool.map(lambda _: runs.run_bench(asked.build, [], words)[0], range(writers)))
    return {"": Figure(sum(first["ops_per_s"] for first in firsts), 0,
                       statistics.mean(first["ns_per_op"] for first in firsts) / 1e6)}


def in_folder(name: str, act: Callable[[str], Row], asked: cli.Options) -> Row:
    with tempfile.TemporaryDirectory(prefix="oskr-durable-", dir=asked.disk) as folder:
        return {name + suffix: figure for suffix, figure in act(folder).items()}


def measure(asked: cli.Options) -> Row:
    writers = runs.run_json([*cluster(asked), "-d", "0.1", "--warm", "0"], 0.1, probe=True)["n"]
    acts: dict[str, Callable[[str], Row]] = {
        WITHOUT: lambda folder: store([], folder, asked),
        WITH: lambda folder: store(["--data", f"{folder}/data"], folder, asked),
        OWN: lambda folder: own(["--data", f"{folder}/data"], asked),
        "own clients": lambda folder: own([], asked),
        BARE: lambda folder: bare(1, folder, asked),
        SHARED: lambda folder: bare(writers, folder, asked),
        REDIS: lambda folder: redis(folder, asked),
    }
    if shutil.which("etcd") is not None:
        acts["etcd x 3"] = lambda folder: etcd(folder, asked)
    writes_s = 2 * asked.keys / USUAL_RATE
    measures = [turns.Measure(name, functools.partial(in_folder, name, act, asked),
                              3 * asked.seconds + (name in (WITH, REDIS)) * writes_s)
                for name, act in acts.items()]
    turns.take(measures, asked.repeats)
    return {name: figure for measure in measures
            for name, figure in servers.median(measure.results).items()}


def table_print(table: Row, asked: cli.Options) -> None:
    sync_ms = table[SHARED].p50_ms
    print(f"{asked.mode}, {asked.keys} keys of {asked.size} bytes, {asked.connections} "
          f"connections, {asked.disk}; medians of {asked.repeats}")
    rows = []
    for name, figure in table.items():
        ours = table[WITH + next(end for end in (PIPELINED, READS, "") if name.endswith(end))]
        rows.append((name, round(figure.rate), *(output.digits(value or None) for value in (
            figure.p50_ms, figure.p50_ms / sync_ms, figure.p99_ms, figure.max_ms,
            ours.rate / figure.rate))))
    print(output.Table(("", "ops/s", "p50 ms", "in syncs", "p99 ms", "max ms",
                        "ops/s with --data to these"), rows).text())


def members_compare(asked: cli.Options) -> None:
    servers.require(asked, "oskr", "perf/bare_store", "perf/kv_load")
    facts = machine.describe(asked.build)
    if asked.write and facts["build_type"] != "release":
        raise cli.BadUsage(f"{asked.build} is not a release build: give --build")
    table = members.costs_table(asked)
    text = publish.paragraph(
        f"Measured on {facts['cpu']}{' (a virtual machine)' * facts['virtual']} with "
        f"{facts['cores']} cores: `{asked.mode}`, with {asked.keys:,} keys of {asked.size} bytes. "
        f"Medians and ranges of {asked.repeats} interleaved runs of {asked.seconds:g} s.")
    print(text.replace("`", ""), table.text(), sep="\n")
    if asked.write:
        before, _, after = manual.split(PAGE, "members")
        output.write(PAGE, "\n".join([before, text, table.markdown(), after]))


def main(arguments: list[str]) -> int:
    parser = servers.parser_make("durable", __doc__)
    parser.add_argument("-m", dest="mode", help="of the store (unreplicated; raft with --members)")
    parser.add_argument("--members", action="store_true", help="CPU time per SET of `oskr start`")
    parser.add_argument("--write", action="store_true",
                        help="write the table of --members into docs/measuring/etcd.md")
    asked = parser.read(arguments)
    asked.mode = asked.mode or ("raft" if asked.members else "unreplicated")
    if asked.members:
        members_compare(asked)
        return 0
    if asked.write:
        parser.error("--write needs --members")
    servers.require(asked, "oskr-cluster", "perf/bench", "perf/kv_load")
    table_print(measure(asked), asked)
    return 0
