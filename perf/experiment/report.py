# SPDX-License-Identifier: Apache-2.0
"""An experiment's directory of results: plots, tables, and one page with all of them."""

import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from harness import cli, lineup, output, papers, plot, terms, turns
from harness.output import Table
from harness.papers import Point

import report_page
from experiment.series import Design, Series

Curves = Sequence[tuple[Series, list[Point]]]
WHERE = {"process": "Measured in one process, whose CPUs all nodes share.",
         "testbed": terms.SIMULATED + ".", "hosts": "Measured on the hosts below."}
COMMIT: lineup.Column = ("median to commit",
                         lambda _, result: output.span(result.get("commit_p50_us")))


def title_of(*parts: str) -> str:
    return ", ".join(filter(None, parts))


class Timeline(papers.Crash):
    """Throughput and latency through a scenario: the median of the repeats, and their range."""

    STEPS_MAX = 100

    def over_time(self, blank: plot.Series, measure: turns.Measure, column: int) -> plot.Series:
        moments = [(steps[0][0], [value for step in steps if (value := step[column]) is not None])
                   for steps in zip(*map(self.steps, measure.results))]
        return blank._replace(
            points=[(at, turns.median(values)) for at, values in moments],
            spread=[(at, at, min(values), max(values)) if values else None
                    for at, values in moments])

    def rows(self) -> list[dict[str, Any]]:
        return [{"series": title, "repeat": repeat, **step, "simulated": result["simulated"]}
                for title, points in self.measured().items()
                for repeat, result in points[0].measure.by_repeat.items()
                for step in result["timeline"]]

    def panels(self, blank: Mapping[str, plot.Series]) -> tuple[list[plot.Panel], str]:
        measures = {title: points[0].measure for title, points in self.measured().items()}
        first = next(iter(measures.values())).results[0]
        events = [(event["t"], event["what"].partition(" (")[0]) for event in first["events"]]
        axes = plot.Axis(papers.THROUGHPUT), plot.Axis("median latency", output.span, log=True)
        return [plot.Panel(plot.Axis("time (seconds)"), axis,
                           [self.over_time(blank[title], measure, column)
                            for title, measure in measures.items()],
                           [(at, what * (column == 2)) for at, what in events], 220)
                for column, axis in enumerate(axes, 1)], "Each mode is at its highest load."


class Payload(papers.Chart):
    """The highest throughput over the size of a request."""

    varied = "payload"

    def panels(self, blank: Mapping[str, plot.Series]) -> tuple[list[plot.Panel], str]:
        series = [papers.series_of(blank[title], points, "request_size", "throughput")
                  for title, points in self.measured().items()]
        return [plot.Panel(plot.Axis("request size (bytes)"),
                           plot.Axis("peak " + papers.THROUGHPUT, log=True), series)], ""


def peak_of(points: Sequence[Point]) -> Point:
    return max(points, key=Point.throughput)


def bound_field(search: Mapping[str, Any]) -> str:
    return f"p{search.get('percentile', 99):g}_us".replace(".", "")


def meets_bound(point: Point, search: Mapping[str, Any]) -> bool:
    """In most of its runs, of which none may have failed."""
    results = point.measure.results
    good = sum(result[bound_field(search)] <= 1000 * search["latency_ms"]
               and "rate" not in result["warnings"] for result in results)
    return not point.measure.errors and 2 * good > len(results)


class Report:
    def __init__(self, options: cli.Options, design: Design, curves: Curves) -> None:
        self.out: Path = options.out
        self.design, self.settings = design, design.settings
        self.plan = lineup.Plan(options, design.modes)
        self.tried = curves
        done = [(series, sorted((point for point in points if point.measure.results),
                                key=lambda point: (point.rate, point.clients)))
                for series, points in curves]
        self.curves = [(series, points) for series, points in done if points]
        self.sizes = list(dict.fromkeys(one.size for one, _ in self.curves if one.size)) or [""]
        self.works = list(dict.fromkeys(one.work for one, _ in self.curves))
        # A mode with a size of its own is shown beside every other.
        groups = {(size, work): {one.mode: points for one, points in self.curves
                                 if one.size in (size, "") and one.work == work}
                  for size in self.sizes for work in self.works}
        self.groups = {key: group for key, group in groups.items() if group}

    def chart(self, kind: type[papers.Chart], title: str, of: str,
              points: dict[str, list[Point]]) -> papers.Chart:
        chart = kind(self.plan, turns.slug(f"{kind.__name__} {of}").strip("-"),
                     title + f": {of}" * bool(of))
        chart.points = points
        return chart

    def charts(self) -> list[papers.Chart]:
        charts = []
        for key, group in self.groups.items():
            charts.append(self.chart(papers.Load, "Latency over load", title_of(*key), group))
            timed = {mode: points[-1:] for mode, points in group.items()
                     if points[-1].measure.results[0]["timeline"]}
            if self.design.last_event_s and timed:
                charts.append(self.chart(Timeline, "Through the scenario", title_of(*key), timed))
        modes = self.settings.get("modes")
        for work in self.works if len(self.sizes) > 1 else ():
            charts.append(self.chart(papers.Peak, "Peak throughput over cluster size", work, {
                mode: [point for one, points in self.curves for point in points
                       if (one.mode, one.work) == (mode, work)] for mode in modes}))
        payloads = sorted((work for work in self.works if work.endswith(" B")),
                          key=lambda work: int(work[:-2].partition("/")[0]))
        for size in self.sizes if len(payloads) > 1 else ():
            charts.append(self.chart(Payload, "Peak throughput over payload", size, {
                mode: [peak_of(self.groups[size, work][mode]) for work in payloads
                       if mode in self.groups.get((size, work), ())] for mode in modes}))
        charts.sort(key=lambda chart: not isinstance(chart, Timeline))
        return [chart for chart in charts if chart.measured()]

    def peaks(self, group: Mapping[str, Sequence[Point]]) -> Table:
        peaks = {mode: peak_of(points) for mode, points in group.items()}
        return lineup.table(
            [lineup.Row(mode, peak.measure) for mode, peak in peaks.items()], self.plan.modes,
            [("load", lambda row, _: peaks[row.title].rate or peaks[row.title].clients),
             lineup.SPREAD, *[COMMIT] * (self.settings.place == "testbed")])

    def label(self, series: Series) -> str:
        return title_of(f"`{series.mode}`", series.size, series.work)

    def searched(self) -> Table:
        search, rows = self.settings.search, []
        for series, points in self.tried:
            best = max((point for point in points if meets_bound(point, search)),
                       key=lambda point: point.rate, default=None)
            above = min((point.rate for point in points if not best or point.rate > best.rate),
                        default=None)
            rows.append([self.label(series), output.rate(best.rate) if best else "none",
                         output.span(best.measure.median(bound_field(search)) if best else None),
                         output.rate(above), ", ".join(best.measure.warnings() if best else ())])
        return Table(["mode", "ops/s", "latency", "next rate tried", "<warnings"], rows,
                     [WHERE[self.settings.place]])

    def published(self) -> Table:
        """A latency with a throughput is compared at the nearest throughput; else at least load."""
        rows = []
        sources = list(dict.fromkeys(entry["source"] for entry in self.settings.published))
        for entry in self.settings.published:
            theirs = entry.get("throughput")
            for series, points in (one for one in self.curves if one[0].mode == entry["mode"]):
                peak = peak_of(points)
                near = points[0] if not theirs else next(
                    point for point in points
                    if point.throughput() >= 0.9 * min(theirs, peak.throughput()))
                rows.append([
                    self.label(series), output.rate(peak.throughput()), output.rate(theirs),
                    output.span(near.measure.median("p50_us")),
                    output.span(entry.get("latency_us")), f"[{sources.index(entry['source']) + 1}]",
                    ", ".join(peak.measure.warnings() | near.measure.warnings())])
        return Table(["mode", "peak ops/s", "published", "median", "published", "source",
                      "<warnings"], rows,
                     [WHERE[self.settings.place], "The median is at the lowest load that comes "
                      "within 10 % of the published throughput, or of our peak if that is lower; "
                      "without a published throughput, at the lowest load.",
                      *(f"[{number}] {text}" for number, text in enumerate(sources, 1))])

    def tables(self) -> dict[str, Table]:
        tables = {}
        if search := self.settings.search:
            tables[f"Highest rate with p{search.get('percentile', 99):g} within "
                   f"{search['latency_ms']:g} ms"] = self.searched()
        if self.settings.published:
            tables["Beside the published figures"] = self.published()
        return tables | {title_of("At the highest throughput", *key): self.peaks(group)
                         for key, group in self.groups.items()}

    def data_write(self) -> None:
        """Each point, and each node of each run."""
        commits = {point.measure.command: {field: point.measure.median(field)
                                           for field in ("commit_p50_us", "commit_p99_us")}
                   for _, points in self.curves for point in points}
        points = {row["command"]: {"size": size, "work": work, **row, **commits[row["command"]]}
                  for (size, work), group in self.groups.items()
                  for row in self.chart(papers.Load, "", "", group).rows()}
        nodes = []
        for measure in (point.measure for _, points in self.curves for point in points):
            for repeat, result in measure.by_repeat.items():
                counters = {node.get("node"): node for node in result.get("nodes", ())}
                nodes += [{"run": measure.title, "repeat": repeat, "simulated": result["simulated"],
                           **cost, **counters.get(cost["node"], {})}
                          for cost in result["node_costs"]]
        output.write_csv(self.out / "points.csv", list(points.values()))
        output.write_csv(self.out / "nodes.csv", nodes, dict.fromkeys(
            name for node in nodes for name in node if not isinstance(node[name], (dict, list))))

    def caveats(self, failures: Sequence[str]) -> list[tuple[str, str]]:
        measures = [point.measure for _, points in self.curves for point in points]
        found = [("A run failed.", text) for text in dict.fromkeys(failures)]
        for kind, meaning in terms.WARNINGS.items():
            if hit := [measure for measure in measures if kind in measure.warnings()]:
                found.append((f"{meaning.capitalize()}.", f"At {len(hit)} of {len(measures)} "
                              f"points, such as {hit[0].title}: {hit[0].warnings()[kind]}."))
        return found

    def page(self, record: Mapping[str, Any], charts: Sequence[papers.Chart]) -> str:
        escape = report_page.escape

        def links(*names: str) -> str:
            return ", ".join(f'<a href="{escape(name)}">{escape(name)}</a>' for name in names)

        tables = "".join(f"<h3>{escape(title)}</h3>{report_page.table_html(table)}"
                         for title, table in self.tables().items())
        machines = record["hosts"] or {"this machine": record["machine"]}
        hardware = Table(["host", "<CPU", "cores", "GiB", "<system", "<port"], [
            [name, facts["cpu"], facts["cores"], math.ceil(facts["memory_gib"]),
             f"{facts['system']}, Linux {facts['kernel']}",
             title_of(facts.get("driver", ""), facts.get("port", "in memory") or "UDP sockets")]
            for name, facts in machines.items()])
        files = "".join(f"<li>{links(*(chart.name + end for end in ('.svg', '.pdf', '.csv')))}</li>"
                        for chart in charts)
        body = report_page.with_caveats(
            report_page.plots_section([chart.figure() for chart in charts])
            + f"<section><h2>Tables</h2>{tables}</section>",
            [(title, escape(text)) for title, text in self.caveats(record["failures"])])
        return str(report_page.frame(
            record, escape(self.settings.get("title", self.settings.path.stem)),
            f"{body}<section><h2>Hardware</h2>{report_page.table_html(hardware)}</section>"
            f'<section><h2>Files</h2><ul class="notes">{files}<li>'
            + links("points.csv", "nodes.csv", "tables.tex", "record.json", "runs/", "logs/")
            + f"</li></ul><h3>{links('experiment.toml')}</h3><pre>{escape(self.settings.text)}\n"
            f"$ {escape(record['command'])}</pre></section>",
            f"{WHERE[self.settings.place]} Source {record['machine']['source']}"))

    def write(self, record: Mapping[str, Any]) -> None:
        charts = self.charts()
        for chart in charts:
            chart.save(self.out)
            plot.save(chart.figure(), self.out / f"{chart.name}.pdf")
        self.data_write()
        output.write(self.out / "tables.tex", "% Needs the packages booktabs and adjustbox.\n"
                     + "\n".join(table.latex(title) for title, table in self.tables().items()))
        output.write(self.out / "index.html", self.page(record, charts))
