# SPDX-License-Identifier: Apache-2.0
"""Measures the protocol tables and plots of the documentation, and writes them into its pages."""

import re
import textwrap
import time
import tomllib
from pathlib import Path

from commands import disorder, ratio
from harness import ROOT, cli, lineup, machine, output, papers, plot, runs, turns

EPILOG = """
Takes a quarter of an hour on two quiet cores. Replaces what stands between <!-- measured: NAME -->
and <!-- end --> in README.md and docs/measuring/performance.md, and writes the plots beside the
latter. Each plot's CSV file and every run go to OUT.
Loaded runs of the tables are made --repeats times, other figures up to three times, the plots once
or twice.

A run of a table or plot is repeated if it fails, or if other programs took 5 % of the CPUs. The
pages stay as they are if that happens five times in a row, or if the build is not a release build.
--force takes such runs, and writes the pages all the same.
Exit status: 0 the pages were written; 1 they were not; 2 a bad option.
"""

PAGES = ("README.md", "docs/measuring/performance.md")
BLOCK = re.compile(r"(<!-- measured: ([\w-]+) -->\n).*?(<!-- end -->)", re.DOTALL)
BLOCKS = {"headline", "predecessor", "machine", "tables", "plots", "disorder", "ratio"}
EXTENT = papers.Extent(counts=(1, 8, 64, lineup.CLIENTS), sizes=(4, 7, 10, 16),
                       peak_counts=(64, lineup.CLIENTS))
HEADLINE = {"crash": "raft", "byzantine": "pbft"}  # the row of each group that README shows
PREDECESSOR = tomllib.loads((ROOT / "perf/experiments/predecessor.toml").read_text())["published"]
FEW_REPEATS = 3
VARIATIONS = ("-512", "-signed")  # these groups get fewer columns
Rows = dict[str, list[lineup.Row]]  # by the group's key


def options_parse(arguments: list[str]) -> cli.Options:
    parser = cli.Parser("publish", __doc__, EPILOG)
    parser.add_argument("--pages", type=cli.path, default=ROOT, metavar="DIR",
                        help="the folder with README.md and docs/ (this checkout)")
    parser.add_argument("--force", action="store_true",
                        help="write the pages whatever the build and the runs, and say so there")
    parser.shared("eal", repeats=9, seconds=0.25, warm=0.15, out="plots")
    return parser.read(arguments)


def pages_read(folder: Path) -> dict[Path, str]:
    try:
        pages = {folder / name: (folder / name).read_text(encoding="utf-8") for name in PAGES}
    except OSError as error:
        raise cli.BadUsage(f"--pages: {error}") from None
    found = {match[2] for text in pages.values() for match in BLOCK.finditer(text)}
    if found != BLOCKS:
        raise cli.BadUsage("the pages' <!-- measured: NAME --> blocks are not those that this "
                           f"command writes; add or remove: {', '.join(sorted(found ^ BLOCKS))}")
    return pages


def disturbed_count(plan: lineup.Plan) -> int:
    return sum(runs.taken_of(result) >= runs.DISTURBED
               for one in plan.made.values() for result in one.results)


def quiet_require(result: runs.Result) -> None:
    if runs.taken_of(result) >= runs.DISTURBED:
        raise runs.RunFailed("other programs disturbed a run: measure on a quiet machine, or give "
                             "--force")


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False) + "\n"


def machine_text(plan: lineup.Plan) -> str:
    options, disturbed = plan.options, disturbed_count(plan)
    failed = sum(len(measure.errors) for measure in plan.made.values())
    facts = machine.describe(options.build)
    return paragraph(
        f"Measured by `perf/run.sh publish` on {facts['cpu']}"
        f"{' (a virtual machine)' * facts['virtual']} with {facts['cores']} cores, "
        f"{facts['system']} and DPDK {facts['dpdk']}; {facts['build_type']} build of "
        f"{facts['source']}. Tables show medians of {options.repeats} interleaved runs of "
        f"{options.seconds:g} s; those with one client or ratios, of "
        f"{min(options.repeats, FEW_REPEATS)}."
        + f" Other programs disturbed {disturbed} runs." * (disturbed > 0)
        + f" {failed} runs failed and are left out." * (failed > 0))


def interval_of(row: lineup.Row, _: runs.Result) -> str:
    bounds = turns.interval(row.busy.values("throughput"))
    return " to ".join(map(output.rate, bounds)) if bounds else output.UNKNOWN


INTERVAL: lineup.Column = ("95 % interval of ops/s", interval_of)


def predecessor(measures: list[turns.Measure]) -> str:
    return output.Table(["options", "predecessor", "its workers per replica", "oskr"], [
        [f"`{row['mode']}`", output.rate(row["throughput"]), re.findall(r"\d+", row["source"])[0],
         output.rate(measure.median("throughput"))]
        for row, measure in zip(PREDECESSOR, measures)]).markdown()


def headline(plan: lineup.Plan, rows: Rows) -> str:
    facts = machine.describe(plan.options.build)
    table = lineup.table([row for key, title in HEADLINE.items() for row in rows.get(key, ())
                          if row.title == title], plan.modes, [INTERVAL])
    table = table.without("p99", "one client", *lineup.COST_HEAD, "<bottleneck", "<unequal terms")
    return "\n".join([paragraph(f"Measured by `perf/run.sh publish` on {facts['cores']} cores of "
                                f"{facts['cpu']}, with {lineup.CLIENTS} clients."),
                      table._replace(notes=()).markdown()])


def without_departures(table: output.Table) -> str:
    """The manual lists the departures from the papers once, in its overview of the protocols."""
    notes = [note for note in table.notes if not note.startswith("Departure of ")]
    return table._replace(notes=notes).without("<bottleneck").markdown()


def group_text(plan: lineup.Plan, group: lineup.Group, rows: list[lineup.Row]) -> str:
    table = lineup.table(rows, plan.modes, [INTERVAL])
    if group.key.endswith(VARIATIONS):
        table = table.without("n", "median", "p99", "delays", "messages/op")
    return f"#### {group.title}\n\n" + without_departures(table)


def main(arguments: list[str]) -> int:
    options = options_parse(arguments)
    pages = pages_read(options.pages)
    runs.require_tools("gnuplot")
    runs.require_programs(options.build, "oskr-cluster", "perf/bench")
    if machine.build_facts(options.build)[0] != "release" and not options.force:
        raise cli.BadUsage(f"{options.build} is not a release build: give --build, or --force")
    begin = time.monotonic()
    plan = lineup.Plan(options)
    groups = lineup.groups(plan.modes)
    rows = {group.key: [lineup.Row(one.title, plan.measure(one, lineup.CLIENTS))
                        for one in group.entries]
            if group.key.endswith(VARIATIONS) else lineup.rows_of(plan, group.entries)
            for group in groups}
    runner = turns.Runner(keep_going=options.force, tries=2 if options.force else 5)
    if not options.force:
        runner.require = quiet_require
    few = min(options.repeats, FEW_REPEATS)
    heirs = [plan.measure(lineup.entry_of(row["mode"] + " --no-coalescing"), 400)
             for row in PREDECESSOR]
    runner.run(plan.made.values(), few)
    runner.run([row.busy for group in rows.values() for row in group], options.repeats)
    charts = papers.charts(plan, papers.families(plan), EXTENT)
    for chart in charts:
        runner.run(chart.measures(), min(options.repeats, 1 + isinstance(chart, papers.Load)))
    charts = [chart for chart in charts if chart.measured()]
    shared = {**vars(options), "clients": 64, "repeats": few}
    late = cli.Options(**{**vars(disorder.options_parse(["--embedded"])), **shared})
    points = disorder.points_of(lineup.Plan(late))
    turns.take(points.values(), options.repeats)
    ratios = ratio.ratios_make(ratio.measure(cli.Options(**shared)))

    output.write_json(options.out / "results.json", output.record(
        options, runs={command: one.results for command, one in plan.made.items()}))
    blocks = {
        "headline": headline(plan, rows), "machine": machine_text(plan),
        "predecessor": predecessor(heirs),
        "tables": "\n".join(group_text(plan, group, rows[group.key]) for group in groups),
        "plots": "\n".join(f"![{chart.title}]({chart.name}.svg)\n" for chart in charts),
        "disorder": without_departures(disorder.table(late, points).without(*lineup.COST_HEAD)),
        "ratio": ratio.table(ratios).without("real", "bound", "<target").markdown(),
    }
    for chart in charts:
        chart.save(options.out)
        output.write(options.pages / f"docs/measuring/{chart.name}.svg", plot.svg(chart.figure()))
    for path, text in pages.items():
        output.write(path, BLOCK.sub(lambda m: f"{m[1]}\n{blocks[m[2]]}\n{m[3]}", text))
    print(f"written in {time.monotonic() - begin:.0f} s: {', '.join(PAGES)} and {len(charts)} "
          f"plots in {options.pages}; CSV files and every run in {options.out}")
    return 0
