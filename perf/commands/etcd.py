# SPDX-License-Identifier: Apache-2.0
"""Three durable members of `oskr start`, with and without encryption, beside three of etcd.

All nine processes run on the loopback interface and write to one disk. The same client loads one
cluster at a time, in turn: each connection has one write to a random key outstanding, and the
members have equal shares of the connections. At the end all are left idle.
"""

import functools
import os
import resource
import shutil
import tempfile
import time

from commands import publish
from harness import ROOT, cli, machine, manual, output, runs, servers, turns
from harness.members import store_cluster
from harness.servers import Figure, Server

EPILOG = """
Takes a minute and a half, and 15 GB of disk space. Needs etcd on PATH.
Exit status: 0 done; 1 a run failed, --strict and a target is missed, or --write and other programs
disturbed the runs; 2 a bad option.
"""

ENCRYPTED, PLAIN, ETCD = "oskr", "oskr, `--no-encryption`", "etcd"
SPEEDUP_MIN, ENCRYPTION_COST_MAX, IDLE_MAX = 5, 0.15, 0.01
OTHERS_MAX = 0.1  # of the CPUs; includes the kernel's threads that serve the disk
IDLE_S = 5
PAGE = ROOT / "docs/measuring/etcd.md"


def idle_shares(clusters: dict[str, list[Server]]) -> dict[str, float]:
    """The share of a core that each cluster's busiest member takes."""
    time.sleep(1)
    before = {server: server.cpu_s() for cluster in clusters.values() for server in cluster}
    time.sleep(IDLE_S)
    return {name: max(server.cpu_s() - before[server] for server in cluster) / IDLE_S
            for name, cluster in clusters.items()}


def others_s(clusters: dict[str, list[Server]]) -> float:
    """Other programs' CPU time so far. Interrupts are left out: the load causes most of them."""
    ticks = list(map(int, machine.read_first("/proc/stat", r"^cpu (.*)$").split()))
    clients = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (sum(ticks[:3]) / os.sysconf("SC_CLK_TCK")
            - clients.ru_utime - clients.ru_stime
            - sum(server.cpu_s() for cluster in clusters.values() for server in cluster))


def measure(asked: cli.Options) -> tuple[dict[str, list[Figure]], dict[str, float], float]:
    """Each cluster's runs and idle share, and the share of the CPUs that others took."""
    with tempfile.TemporaryDirectory(prefix="oskr-") as logs, \
            store_cluster([], asked) as encrypted, \
            store_cluster(["--no-encryption"], asked) as plain, \
            servers.etcd_cluster(str(asked.disk), logs, asked) as etcd:
        clusters = {ENCRYPTED: encrypted, PLAIN: plain, ETCD: etcd}
        measures = [turns.Measure(name.replace("`", ""), functools.partial(
            servers.kv_figure, "put" if name == ETCD else "set", cluster, asked), asked.seconds)
            for name, cluster in clusters.items()]
        for warming in measures:
            warming.act()
        begin, before_s = time.monotonic(), others_s(clusters)
        turns.take(measures, asked.repeats)
        others = (others_s(clusters) - before_s) / (time.monotonic() - begin)
        return ({name: one.results for name, one in zip(clusters, measures)},
                idle_shares(clusters), others / (os.cpu_count() or 1))


def figures_table(figures: dict[str, list[Figure]], idle: dict[str, float]) -> output.Table:
    rows = []
    for name, results in figures.items():
        middle = Figure(*map(turns.median, zip(*results)))
        rates = [figure.rate for figure in results]
        rows.append((name, output.rate(middle.rate),
                     f"{output.rate(min(rates))} to {output.rate(max(rates))}",
                     *map(output.digits, (middle.p50_ms, middle.p99_ms, middle.cpu_us)),
                     f"{100 * idle[name]:.2f} %"))
    return output.Table(("", "writes/s", "range", "median, ms", "p99, ms", "CPU us per write",
                         "idle member"), rows)


def targets_table(figures: dict[str, list[Figure]], idle: dict[str, float]) -> output.Table:
    def ratio_to(name: str) -> float:
        return float(turns.median(ours.rate / theirs.rate for ours, theirs in
                                  zip(figures[ENCRYPTED], figures[name], strict=True)))

    speedup, cost = ratio_to(ETCD), 1 - ratio_to(PLAIN)
    return output.Table(("", "measured", "<target", "<"), [
        ("writes, relative to etcd", f"{speedup:.1f} times", f"at least {SPEEDUP_MIN}",
         output.verdict(speedup >= SPEEDUP_MIN)),
        ("throughput lost to encryption", f"{100 * cost:.1f} %",
         f"at most {output.percent(ENCRYPTION_COST_MAX)}",
         output.verdict(cost <= ENCRYPTION_COST_MAX)),
        ("share of a core when idle", f"{100 * idle[ENCRYPTED]:.2f} %",
         f"under {100 * IDLE_MAX:g} %", output.verdict(idle[ENCRYPTED] < IDLE_MAX))])


def conditions_text(asked: cli.Options) -> str:
    facts = machine.describe(asked.build)
    version = machine.captured("etcd", "--version").split()[2]
    return publish.paragraph(
        f"Measured by `perf/run.sh etcd` on {facts['cpu']}"
        f"{' (a virtual machine)' * facts['virtual']} with {facts['cores']} cores: `{asked.mode}` "
        f"from a {facts['build_type']} build, and etcd {version}. "
        f"{asked.connections} connections write {asked.size} bytes to {asked.keys:,} keys. "
        f"Medians of {asked.repeats} interleaved runs of {asked.seconds:g} s.")


def main(arguments: list[str]) -> int:
    parser = servers.parser_make("etcd", __doc__, EPILOG, connections=400, repeats=7)
    parser.add_argument("-m", dest="mode", default="vr", help="of the store (vr)")
    parser.add_argument("--write", action="store_true",
                        help="write the tables into docs/measuring/etcd.md")
    parser.add_argument("--force", action="store_true",
                        help="write them even if other programs ran, and say so there")
    parser.shared("strict")
    asked = parser.read(arguments)
    runs.require_programs(asked.build, "oskr", "perf/kv_load")
    if shutil.which("etcd") is None:
        raise cli.BadUsage(f"etcd is needed: {servers.ETCD_MISSING}")
    if asked.write and machine.build_facts(asked.build)[0] != "release":
        raise cli.BadUsage(f"{asked.build} is not a release build: give --build")
    figures, idle, others = measure(asked)
    text = conditions_text(asked)
    if others > OTHERS_MAX:
        text += f"Other programs took {output.percent(others)} of the CPUs.\n"
    tables = [figures_table(figures, idle), targets_table(figures, idle)]
    print(text.replace("`", ""), "\n\n".join(table.text() for table in tables), sep="\n")
    if others > OTHERS_MAX and asked.write and not asked.force:
        raise runs.RunFailed("the page stays as it is: measure on a quiet machine, or give --force")
    if asked.write:
        # The page shows no targets, and its first table already has the idle share.
        ratios = tables[1]._replace(rows=tables[1].rows[:-1]).without("<target", "<")
        block = "\n".join([text, tables[0].markdown(), ratios.markdown()])
        before, _, after = manual.split(PAGE, "etcd")
        output.write(PAGE, "\n".join([before, block, after]))
    return int(asked.strict and any(row[-1] != output.verdict(True) for row in tables[1].rows))
