# SPDX-License-Identifier: Apache-2.0
"""The predecessor's table anew: every row, by worker lcores, beside its published figures.

Runs each row of perf/harness/seed.py alone and with the clients that fill its batches, on 1, 2,
4, ... lcores as far as the machine has them, repeated, and writes medians. Every finished run
is kept in OUT/runs, and is not run again.
"""

from typing import Any

from experiment import runner
from harness import cli, lineup, machine, output, papers, plot, runs, seed, terms, turns
from harness.runs import Result

EPILOG = """
Writes table.md, table.csv, table.json and table.svg to OUT. Where a row signs its replies, its
bound is printed beside it: with n repliers and L lcores no division of that work is faster than
L / (n S + r V), S and V being what bench sign and bench verify take here, and r the replies
that a client must verify. Workers above the machine's CPUs are left out: they would measure
the kernel's scheduler.
"""

Record = dict[str, Any]
FIELDS = ("row", "mode", "workers", "clients", "throughput", "bound", "p50_us", "p99_us",
          "alone_p50_us", "cpu_us_per_op", "seed", *papers.COST_FIELDS, "unequal", "departure")


def options_parse(arguments: list[str]) -> cli.Options:
    parser = cli.Parser("table", __doc__, EPILOG)
    parser.add_argument("--workers", type=cli.numbers, metavar="LIST",
                        default=machine.lcore_counts(),
                        help="lcores of a run (1, 2, 4, ... and all that there are)")
    parser.add_argument("--rows", default="", metavar="TEXT",
                        help="only rows whose name has this in it")
    parser.shared("fresh", "plot", repeats=3, seconds=3, warm=1, out="sweep")
    options = parser.read(arguments)
    if max(options.workers) > len(machine.cpus()):
        parser.error(f"--workers {max(options.workers)}: this machine lets us have 1 to "
                     f"{len(machine.cpus())} CPUs")
    return options


def eal(workers: int) -> list[str]:
    return ["--no-pci", "--in-memory", "-l", ",".join(map(str, machine.cpus()[:workers]))]


def title_of(label: str, workers: int) -> str:
    return f"{label} on {workers} lcore" + "s" * (workers > 1)


def bound(result: Result, sign_us: float, verify_us: float) -> float | None:
    """The most that its signed replies allow, or None where replies are not signed each."""
    if result.get("reply_auth") != "sign":
        return None
    sent, needed = terms.replies_per_op(result)
    work_us = sent * sign_us + needed * verify_us
    return 1e6 * int(result["lcores"]) / work_us


def table(records: list[Record], compared: terms.Comparison) -> output.Table:
    return output.Table(
        ("row", "lcores", "clients", "Kops/s", "of the bound", "median", "one client", "all nodes",
         *lineup.COST_HEAD, "<the seed", "<unequal terms"),
        [(r["row"], r["workers"], r["clients"], output.kilo(r["throughput"]),
          f"{r['throughput'] / r['bound']:.2f}" if r["bound"] else "", output.span(r["p50_us"]),
          output.span(r["alone_p50_us"]), output.span(r["cpu_us_per_op"]),
          *lineup.cost_cells(compared, title_of(r["row"], r["workers"]), r), r["seed"],
          r["unequal"]) for r in records],
        [*compared.notes(), seed.SEED_NOTE])


def figure(records: list[Record], compared: terms.Comparison) -> plot.Figure:
    order = list(dict.fromkeys(r["row"] for r in records))
    notes = ["", *compared.notes(),
             *(f"{title}: {marks}." for title in compared.results
               if (marks := compared.marks(title)))]
    series = [plot.Series(f"{workers} lcore{'s' * (workers > 1)}",
                          [(r["throughput"], order.index(r["row"])) for r in records
                           if r["workers"] == workers], 2 + index, "none")
              for index, workers in enumerate(sorted({r["workers"] for r in records}))]
    return plot.Figure("Throughput by lcore count", [plot.Panel(
        plot.Axis(papers.THROUGHPUT, log=True), plot.Axis("", names=order), series,
        height=24 * len(order))], notes, layout=plot.PAPER | {"width": 7})


def main(arguments: list[str]) -> int:
    options = options_parse(arguments)
    runs.require_programs(options.build, "oskr-cluster", "perf/bench")
    modes = runs.modes_offered(options.build)
    rows = [row for row in seed.rows_of(modes) if options.rows in row.label]
    if not rows:
        raise cli.BadUsage(f"no row of the build's modes has '{options.rows}' in its name")
    experiment = runner.Experiment("Throughput by lcore count", lineup.Plan(options))
    with runner.directory(options):
        return experiment.report(measure(experiment, rows))


def measure(experiment: runner.Experiment, rows: list[seed.Row]) -> dict[str, output.Table]:
    options, plan = experiment.options, experiment.plan
    loops = [turns.bench(options, name, eal=eal(1)) for name in ("sign", "verify")]
    turns.take(loops, options.repeats)
    sign_us, verify_us = (1e6 / loop.median("ops_per_s") for loop in loops)
    pairs = {(workers, row): [plan.measure(lineup.Entry(row.label, (row.mode, *row.extra)), clients,
                                           eal=eal(workers)) for clients in (1, row.clients)]
             for workers in options.workers for row in rows}
    experiment.run()
    pairs = {key: pair for key, pair in pairs.items() if all(one.results for one in pair)}
    if not pairs:
        return {}
    compared = terms.Comparison({title_of(row.label, workers): busy.medians()
                                 for (workers, row), (_, busy) in pairs.items()},
                                plan.modes, "lcores")
    records: list[Record] = []
    for (workers, row), (alone, busy) in pairs.items():
        result = busy.medians()
        known = {**result, **compared.columns(title_of(row.label, workers)), "row": row.label,
                 "mode": row.mode, "workers": workers, "clients": row.clients, "seed": row.seed,
                 "bound": bound(result, sign_us, verify_us), "alone_p50_us": alone.median("p50_us")}
        records.append({**{field: known.get(field) for field in FIELDS}, "command": busy.command})
    whole = output.record(options, sign_us=sign_us, verify_us=verify_us, rows=records)
    output.write(options.out / "table.md",
                 f"{whole['machine']['cpu']}, {whole['machine']['cores']} CPUs.\n\n"
                 + table(records, compared).markdown())
    output.write_csv(options.out / "table.csv", records, FIELDS)
    output.write_json(options.out / "table.json", whole)
    experiment.figures["table"] = figure(records, compared)
    print(f"written: {options.out}/table.md, table.csv, table.json, table.svg")
    return {experiment.title: table(records, compared)}
