# SPDX-License-Identifier: Apache-2.0
"""This build against another, such as the last release: each mode's throughput and latency."""

import statistics

from harness import cli, lineup, output, runs, turns

EPILOG = """
The builds take turns. Each cell is the median of the turns' ratios, this build over the other, with
its 95 % confidence interval from 6 repeats on. Modes have the options of `compare`.

example:
  git worktree add ../old HEAD~9 && meson setup ../old/build ../old && ninja -C ../old/build
  perf/run.sh versus ../old/build -m raft,pbft -- -w echo:512/8

Exit status: 0; 1 a run failed; 2 a bad option.
"""


def ratios_of(pair: list[turns.Measure], field: str) -> list[float]:
    return [ours / other for ours, other in zip(*(one.values(field) for one in pair))]


def cell(ratios: list[float]) -> str:
    bounds = turns.interval(ratios)
    return f"{statistics.median(ratios):.2f}" + (
        f" ({bounds[0]:.2f} to {bounds[1]:.2f})" if bounds else "")


def main(arguments: list[str]) -> int:
    parser = cli.Parser("versus", __doc__, EPILOG, usage="BUILD [options] [-- RUN OPTIONS]")
    parser.add_argument("other", type=cli.path, metavar="BUILD", help="the other build's folder")
    parser.add_argument("-m", "--modes", metavar="LIST", help="(all that both builds have)")
    parser.add_argument("-t", "--clients", type=cli.number, default=400, metavar="N", help="(400)")
    parser.shared("json", "eal", repeats=11, seconds=0.5, warm=0.25)
    options = parser.read(arguments)
    builds = (options.build, options.other)
    for build in builds:
        runs.require_programs(build, "oskr-cluster")
    modes, others = map(runs.modes_offered, builds)
    common = [name for name in modes if name in others]
    names = options.modes.split(",") if options.modes else common
    if not set(names) <= set(common):
        parser.error(f"-m takes some of {', '.join(common)}")
    loads = {"throughput": options.clients, "p50_us": 1}
    pairs = {
        (name, field): [
            turns.cluster(options, [*lineup.entry_usual(modes[name]).words, "-t", str(clients)],
                          [field], build=build) for build in builds]
        for name in names for field, clients in loads.items()}
    turns.take([one for pair in pairs.values() for one in pair], options.repeats)
    ratios = {name: {field: ratios_of(pairs[name, field], field) for field in loads}
              for name in names}
    means = [statistics.geometric_mean(statistics.median(row[field]) for row in ratios.values())
             for field in loads]
    print(output.Table(["mode", f"<throughput, {options.clients} clients", "<latency, one client"],
                       [*([name, *map(cell, row.values())] for name, row in ratios.items()),
                        ["geometric mean", *(f"{mean:.2f}" for mean in means)]]).text())
    output.record(options, ratios=ratios)
    return 0
