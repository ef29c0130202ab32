# SPDX-License-Identifier: Apache-2.0
"""Runs every protocol of the build for some seconds, and writes the report.

Called by deploy/quickstart.sh after the build. Prints a table beside the
seed's published figures and a curve in the terminal; writes index.html, which
needs no other file, and results.json.
"""

import json
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "perf"))
import report_page  # noqa: E402
import report_summary  # noqa: E402
import runs  # noqa: E402
import sweep  # noqa: E402
from seed import ROWS, SEED_NOTE, SEED_POINTS, rows_of  # noqa: E402

# The rows whose curve is drawn, where the build offers their mode.
CURVES = ("unreplicated", "unreplicated-signed", "vr --adaptive", "pbft --adaptive",
          "hotstuff --adaptive", "hotstuff2 --adaptive", "zyzzyva --adaptive")

# What all runs together may take, and what a run costs beside its measured seconds.
BUDGET_S = 150
RUN_OVERHEAD_S = 2


class Plan:
    """How long and how much: all within the budget, however many modes there are."""

    def __init__(self, modes, smoke):
        known = {row.mode for row in ROWS}
        rows = rows_of(modes)
        self.curves = [curve for curve in CURVES if curve.split()[0] in modes]
        self.curves += [" ".join([row.mode, *row.extra]) for row in rows if row.mode not in known]
        self.curve_counts = (1, 2, 4, 8, 16, 32, 64, 128, 256)
        if smoke:
            first = {}
            for row in rows:
                first.setdefault(row.mode, row)
            rows = list(first.values())
            self.curves = self.curves[:1]
            self.curve_counts = (1, 64)
        elif len(self.curves) > 4:
            self.curve_counts = (1, 8, 64, 400)
        elif len(self.curves) > 3:
            self.curve_counts = (1, 4, 16, 64, 400)
        # (row, clients) of each run, in the order of the table.
        # One client alone says how long an operation takes: for each mode's first row.
        first = {row.mode: row for row in reversed(rows)}
        self.runs = [(row, clients) for row in rows
                     for clients in ((1, row.clients) if not smoke and first[row.mode] is row
                                     else (row.clients,))]
        self.warm_s = 0.5
        self.curve_seconds = 1
        left_s = BUDGET_S - self.curve_run_count() * (self.curve_seconds + RUN_OVERHEAD_S)
        each_s = int(left_s / max(len(self.runs), 1)) - RUN_OVERHEAD_S
        self.seconds = 1 if smoke else max(1, min(5, each_s))

    def curve_run_count(self):
        return len(self.curves) * len(self.curve_counts)


def options_parse(arguments):
    parser = runs.OptionParser(
        prog="report", usage="deploy/report.py --build DIR --report DIR [options]",
        description=__doc__.splitlines()[0], allow_abbrev=False)
    parser.add_argument("--build", type=Path, required=True, metavar="DIR", help="build folder")
    parser.add_argument("--report", type=Path, required=True, metavar="DIR",
                        help="where index.html and results.json go")
    parser.add_argument("--smoke", action="store_true", help="shortest runs")
    parser.add_argument("--no-hugepages", action="store_true", help="measure on 4 KiB pages")
    options = parser.parse_args(arguments)
    options.build = options.build.resolve()
    options.report = options.report.resolve()
    options.eal = runs.eal_no_hugepages() if options.no_hugepages else []
    return options


def table_head():
    return (f"{'':36} {'clients':>7} {'Kops/s':>7} {'median us':>9} {'p99 us':>7} {'CPU us/op':>9}"
            f"  {'seed, published'}")


def table_line(record):
    result = record["result"]
    if result is None:
        return f"{record['label']:36} {record['clients']:>7} failed: {record['error']}"
    cpu = result.get("cpu_us_per_op")
    return (f"{record['label']:36} {record['clients']:>7} {runs.kilo(result['throughput']):>7} "
            f"{runs.micro(result['p50_us']):>9} {runs.micro(result['p99_us']):>7} "
            f"{runs.micro(cpu) if isinstance(cpu, (int, float)) else '-':>9}  {record['seed']}")


def measure_ring(options, rings, mode):
    """What the machine can move, beside each protocol: a virtual one's speed wanders."""
    if mode in rings:
        return
    try:
        result = runs.run_bench(options.build, options.eal,
                                ["ring-echo", "--window", "64", "--seconds", "0.3"])[0]
        rings[mode] = result["ops_per_s"]
    except (KeyError, runs.RunFailed) as error:
        rings[mode] = None
        sys.stderr.write(f"quickstart: no bound for {mode}: {error}\n")


def measure_rows(options, plan, rings):
    """Runs every row; a row that fails is told and stays in the report."""
    print(table_head())
    records = []
    progress = runs.Progress(len(plan.runs))
    for row, clients in plan.runs:
        command = runs.cluster_command(options.build, options.eal, [
            "-m", row.mode, *row.extra, "-t", str(clients), "-d", str(plan.seconds),
            "--warm", str(plan.warm_s)])
        record = {"label": row.label, "mode": row.mode, "clients": clients,
                  "command": runs.shown(command),
                  "seed": row.seed if clients == row.clients else "",
                  "result": None, "error": None}
        try:
            record["result"], _ = progress.measure(
                f"{row.label}, {clients} clients", plan.seconds + RUN_OVERHEAD_S,
                lambda c=command: runs.run_cluster(c, plan.seconds + plan.warm_s))
        except runs.RunFailed as error:
            record["error"] = str(error)
        records.append(record)
        print(table_line(record), flush=True)
        if record["result"] and clients == row.clients:
            measure_ring(options, rings, row.mode)
    return records


def measure_curve(options, plan):
    """A short sweep: (its points' rows, failures)."""
    arguments = ["-t", ",".join(map(str, plan.curve_counts)), "--repeats", "1", "--fresh",
                 "--seconds", str(plan.curve_seconds), "--warm", str(plan.warm_s),
                 "--out", str(options.report / "sweep"), "--build", str(options.build)]
    for curve in plan.curves:
        arguments += ["-m", curve]
    settings = sweep.options_parse(arguments)
    settings.eal = options.eal
    settings.out = settings.out.resolve()
    points = sweep.points_make(settings)
    failures = sweep.measure_all(settings, points, lambda point, repeat, result: None)
    rows = [{**point.row(), "command": runs.shown(point.command)}
            for point in points if point.results]
    return rows, failures


def seed_data(curves):
    """The plot's block of published points for the modes that are drawn."""
    lines = []
    for mode in dict.fromkeys(curve.split()[0] for curve in curves):
        lines += [f"{x} {y}" for x, y in SEED_POINTS.get(mode, ())]
    return '"seed, published (median)"\n' + "\n".join(lines) + "\n" if lines else ""


def draw_curve(options, plan, rows):
    """Draws in the terminal, and for others than the page as sweep/curve.svg."""
    if not rows:
        return
    folder = options.report / "sweep"
    data, series = sweep.curve_data(rows)
    runs.write_atomically(folder / "curve.dat", data)
    columns = min(runs.terminal_columns(), 100) - 1
    drawing = sweep.plot(folder / "curve.dat", series, "dumb", size=(columns, 24 + series))
    print(drawing.strip("\n\f "))
    reference = None
    if seed_data(plan.curves):
        reference = folder / "seed.dat"
        runs.write_atomically(reference, seed_data(plan.curves))
    sweep.plot(folder / "curve.dat", series, "svg", folder / "curve.svg", reference)


def mode_make(records, root):
    """How the runs ran, by what the programs say of themselves in their JSON."""
    done = [record["result"] for record in records if record["result"]]
    return {
        "hugepages": bool(done) and all(result.get("hugetlb_bytes", 0) > 0 for result in done),
        "root": root,
        "eal": next((result["eal"] for result in done if result.get("eal")), None),
    }


def print_speeds(speeds):
    """The page's first table, for the terminal."""
    print(f"{'':14} {'ops/s':>8} {'machine allows':>15} {'reached':>8} {'one client':>11}")
    for speed in speeds:
        bound = report_page.rate(speed.bound) if speed.bound else "-"
        print(f"{speed.protocol:14} {report_page.rate(speed.throughput):>8} {bound:>15} "
              f"{report_page.percent(speed.share):>8} {report_page.micro(speed.alone_us):>11}")


def report_make(options, plan, records, curve_rows, speeds):
    machine = runs.machine(options.build)
    return {
        "finished": time.strftime("%Y-%m-%d %H:%M:%S %z"),
        "smoke": options.smoke,
        "machine": machine,
        "mode": mode_make(records, machine["root"]),
        "seconds": plan.seconds, "warm_seconds": plan.warm_s,
        "protocols": [{**speed._asdict(), "share": speed.share} for speed in speeds],
        "rows": records,
        "curve_counts": list(plan.curve_counts), "curve_seconds": plan.curve_seconds,
        "curve": curve_rows,
        "seed_note": SEED_NOTE,
    }


def errors_counted(records):
    return sum(record["result"].get("errors") or 0 for record in records if record["result"])


def main(arguments):
    runs.install_signals()
    options = options_parse(arguments)
    runs.require_program(options.build, "oskr-cluster")
    try:
        options.report.mkdir(parents=True, exist_ok=True)
        modes = runs.modes_offered(options.build)
        plan = Plan(modes, options.smoke)
        if not plan.runs:
            raise runs.RunFailed("the build offers no mode")
        rings = {}
        records = measure_rows(options, plan, rings)
        speeds = report_summary.summary_make(records, modes, rings)
        print("\n==> 4. curve and report", flush=True)
        curve_rows, curve_failures = measure_curve(options, plan)
        draw_curve(options, plan, curve_rows)
        report = report_make(options, plan, records, curve_rows, speeds)
        runs.write_atomically(options.report / "results.json",
                              json.dumps(report, indent=1) + "\n")
        runs.write_atomically(options.report / "index.html", report_page.page(report, speeds))
    except KeyboardInterrupt:
        sys.stderr.write("\nquickstart: interrupted\n")
        return 130
    except (OSError, runs.RunFailed) as error:
        sys.stderr.write(f"quickstart: {error}\n")
        return 1
    print(f"\n{SEED_NOTE}\n")
    print_speeds(speeds)
    taken = max((report_summary.taken_of(record["result"]) for record in records
                 if record["result"]), default=0)
    if taken >= report_summary.DISTURBED:
        print(f"DISTURBED: other programs took up to {100 * taken:.0f} % of the CPUs; these "
              "figures are too low")
    print()
    print(f"report:  {options.report}/index.html")
    print(f"figures: {options.report}/results.json")
    failures = sum(record["result"] is None for record in records) + curve_failures
    wrong = errors_counted(records)
    if failures or wrong:
        sys.stderr.write(f"quickstart: {failures} runs failed, {wrong} operations had a wrong "
                         "answer\n")
    return 1 if failures or wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
