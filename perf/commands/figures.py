# SPDX-License-Identifier: Apache-2.0
"""Checks that the testbed still gives the manual's simulated tables, or rewrites them."""

import functools
import re
import statistics
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from commands import experiment, validate
from experiment.settings import Settings
from harness import ROOT, cli, costs, manual, output, plot, runs
from harness.output import Table
from harness.runs import Result

EPILOG = """
It uses stored costs and virtual time, so the machine need not be quiet, except with --measure.
Without --all it leaves out the costly cells: those of byzantine.md with over 4 replicas or over
50,000 ops/s. Exit status 1: a figure differs from its page by over 10 %.
"""
PAGE = ROOT / "docs/measuring/byzantine.md"
EXPERIMENT = ROOT / "perf/experiments/lanes.toml"
SIZES = (4, 20)
REAL_SIZES = (4, 10)
CHEAP_RATE = 50000
NORMAL = 1.15  # of the median before a fault
NORMAL_S = 0.5  # for so long, at the end of a run
CARRIED = 1.25  # of the median at the lowest load; more is queueing for a core


class Case:
    """One of the experiment's, whose points are run one by one."""

    def __init__(self, options: cli.Options, name: str, real: bool = False) -> None:
        own = experiment.options_parse([str(EXPERIMENT), "--case", name, "--build",
                                        str(options.build), "--out", str(options.folder),
                                        *["--simulated"] * (not real)])
        self.options = options
        self.case = experiment.Case(own, options.folder, experiment.cases_chosen(own)[0], None)
        self.modes: list[str] = self.case.settings.get("modes")
        self.rates: list[int] = self.case.settings.get("rates")

    def run(self, mode: str, rate: int = 0) -> Result | None:
        """None: the options leave it out."""
        design, options = self.case.design, self.options
        job = design.job(design.series[self.modes.index(mode)], 0, rate or self.rates[0])
        cheap = job.resolved["n"] == SIZES[0] and rate <= CHEAP_RATE
        if options.mode not in (None, title(mode).strip("`")) or not (cheap or options.all):
            return None
        output.write(self.case.scenario_path(job), job.scenario)
        result: Result = self.case.point(job).measure.act()
        return result


def title(mode: str) -> str:
    return f"`{re.sub(' --(batch-mib|pillars) [0-9]+', '', mode)}`"


def ms(result: Result, field: str) -> str:
    return f"{result[field] / 1000:,.0f}"


def latencies(result: Result, fields: Sequence[str] = ("arrival_p50_us", "p50_us")) -> str:
    if "rate" in result["warnings"]:
        return f"({output.rate(result['throughput'])})"
    return "/".join(ms(result, field) for field in fields)


def recovery(result: Result) -> str:
    """From the last event until the median of each later step is normal."""
    steps = [step for step in result["timeline"] if step["p50_us"]]
    begin_s, end_s = result["events"][0]["t"], result["events"][-1]["t"]
    usual_us = statistics.median(step["p50_us"] for step in steps if step["t"] < begin_s)
    late = [step["t"] for step in steps if step["p50_us"] > NORMAL * usual_us]
    if not late or late[-1] < end_s or steps[-1]["t"] - late[-1] < NORMAL_S:
        return f"over {result['seconds'] - end_s - NORMAL_S:g} s"
    return f"{late[-1] + result['timeline_step_ms'] / 1000 - end_s:.1f} s"


def load_table(n: int, options: cli.Options) -> Table:
    """A curve ends at the first rate that is not served."""
    case, rows = Case(options, f"load-{n}"), []
    for mode in case.modes:
        cells: list[str | None] = []
        for rate in case.rates:
            result = case.run(mode, rate)
            cells.append(latencies(result) if result else None)
            if result and "rate" in result["warnings"]:
                break
        rows.append([title(mode), *cells, *[""] * (len(case.rates) - len(cells))])
    return Table([f"n = {n}", *map(output.rate, case.rates)], rows)


FAULTS: dict[str, tuple[str, Callable[[Result], str]]] = {
    "crashed": ("one replica down", latencies),
    "leader": ("leader crashes: p99", lambda result: latencies(result, ["p99_us"])),
    "loss": ("1 % of frames lost", latencies),
    "partition": ("recovery from partition", recovery),
}


def faults_table(options: cli.Options) -> Table:
    rows: dict[str, list[str | None]] = {}
    for name, (_, cell) in FAULTS.items():
        case = Case(options, name)
        for mode in case.modes:
            result = case.run(mode)
            rows.setdefault(mode, [title(mode)]).append(cell(result) if result else None)
    return Table(["mode", *(head for head, _ in FAULTS.values())], list(rows.values()))


def highest_carried(case: Case, mode: str) -> Result | None:
    carried: list[Result] = []
    for rate in case.rates:
        result = case.run(mode, rate)
        if result and "rate" in result["warnings"] and not carried:
            raise runs.RunFailed(f"{mode} does not serve {rate} ops/s: use a quiet machine")
        if not result or "rate" in result["warnings"] or (
                carried and result["p50_us"] > CARRIED * carried[0]["p50_us"]):
            break
        carried.append(result)
    return carried[-1] if carried else None


def real_table(options: cli.Options) -> Table:
    """Without --measure, the loads and the real figures are the page's."""
    printed, rows = manual.rows_printed(PAGE, "real-load"), []
    for n in REAL_SIZES:
        case = Case(options, f"real-{n}")
        for mode in case.modes:
            name = f"{title(mode)}, n = {n}"
            cells = printed.get(name, [])[1:3]
            if options.measure and (
                    real := highest_carried(Case(options, f"real-{n}", real=True), mode)):
                cells = [f"{real['rate']:,.0f}",
                         ms(real, "p50_us") + " (busy machine)" * bool(real.get("disturbed"))]
            result = case.run(mode, int(cells[0].replace(",", "")))
            rows.append([name, *cells, ms(result, "p50_us") if result else None])
    return Table(["mode", "ops/s", "measured", "simulated"], rows)


def plot_write(options: cli.Options) -> None:
    """From the page, so that it also shows the cells that were not run."""
    panels = []
    for n in SIZES:
        rates = Case(options, f"load-{n}").rates
        series = [plot.Series(name.strip("`"), [
            (rate, 1000.0 * int(cell.partition("/")[0].replace(",", "")))
            for rate, cell in zip(rates, row[1:]) if "/" in cell], style)
            for style, (name, row) in enumerate(manual.rows_printed(PAGE, f"load-{n}").items(), 1)]
        panels.append(plot.Panel(plot.Axis(f"throughput with {n} replicas (ops/s)"),
                                 plot.Axis("median to the commit", output.span), series, (), 250))
    output.write(PAGE.with_suffix(".svg"), plot.svg(plot.Figure(
        "Latency over throughput in four US regions", panels,
        ["Each curve ends at the highest offered rate that was served."], simulated=True)))


BYZANTINE: dict[str, Callable[[cli.Options], Table]] = {
    **{f"load-{n}": functools.partial(load_table, n) for n in SIZES},
    "faults": faults_table, "real-load": real_table}
TABLES = (*validate.PARTS, *BYZANTINE)


def main(arguments: list[str]) -> int:
    parser = cli.Parser("figures", __doc__, EPILOG)
    parser.add_argument("--write", action="store_true", help="write the figures into the pages")
    parser.add_argument("--all", action="store_true", help="the costly cells too")
    parser.add_argument("--only", metavar="LIST", default=",".join(TABLES),
                        help=f"only these tables: {', '.join(TABLES)}")
    parser.add_argument("--mode", metavar="MODE", help="of byzantine.md, only this mode's rows",
                        choices={title(mode).strip("`")
                                 for mode in Settings(EXPERIMENT, "testbed").get("modes")})
    parser.add_argument("--measure", action="store_true",
                        help="repeat the real runs of the table real-load; implies --all")
    options = parser.read(arguments)
    options.all |= options.measure
    if not set(options.only.split(",")) <= set(TABLES):
        parser.error(f"--only takes some of {', '.join(TABLES)}")
    runs.require_programs(options.build, "oskr-testbed")
    runs.require_tools(*["gnuplot"] * options.write)
    options.costs = costs.BUILT_IN
    options.measured = runs.parsed(str(validate.MEASURED), validate.MEASURED)
    stale = False
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        options.folder = Path(folder)
        options.calibrated = costs.BUILT_IN
        if "costs" in options.measured:
            options.calibrated = options.folder / "costs.json"
            costs.write(options.calibrated, options.measured["costs"])
        for name in options.only.split(","):
            page, table = ((PAGE, BYZANTINE[name](options)) if name in BYZANTINE else
                           (validate.PAGE, validate.printable(validate.PARTS[name](options))))
            changes = manual.changes(page, name, table)
            skipped = sum(cell is None for row in table.rows for cell in row)
            print(f"{page.name}, {name}: {len(changes)} differ, {skipped} not run", *changes,
                  sep="\n  ", flush=True)
            stale |= bool(changes)
            if options.write:
                manual.write(page, name, table)
        if options.write and "load-" in options.only:
            plot_write(options)
    if stale:
        print("read the text around these tables again" if options.write else
              "if that is intended, run this with --all --write")
    return int(stale and not options.write)
