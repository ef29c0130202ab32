# SPDX-License-Identifier: Apache-2.0
"""The quick start's page: one file that fetches nothing, for small and dark screens too."""

import html
import math
import re
from collections.abc import Mapping, Sequence
from typing import Any

from harness import output, plot, terms
from harness.output import percent, rate, span
from harness.runs import DISTURBED, taken_of

from report_summary import Speed

STYLE = """
:root { color-scheme: light dark; --page: #f6f7f9; --card: #fff; --ink: #16202c; --soft: #586473;
  --line: #e0e5eb; --bar: #1f6fd6; --mark: #16202c; --warn: #b54708; --warn-page: #fff6ea; }
@media (prefers-color-scheme: dark) { :root { --page: #0f141a; --card: #171e26; --ink: #e8edf3;
  --soft: #9dabba; --line: #2b3642; --bar: #4c9aff; --mark: #e8edf3; --warn: #ffb066;
  --warn-page: #2a1f12; } }
* { box-sizing: border-box; }
body { margin: 0; background: var(--page); color: var(--ink);
  font: 16px/1.5 system-ui, "Segoe UI", "DejaVu Sans", Helvetica, sans-serif; }
main { max-width: 1040px; margin: 0 auto; padding: 36px 24px 56px; }
h1 { font-size: 28px; line-height: 1.2; margin: 0 0 6px; letter-spacing: -.01em; }
h2 { font-size: 19px; margin: 0 0 4px; }
p { margin: 0; } .soft, .note { color: var(--soft); } .note { font-size: 14px; margin-top: 14px; }
section, details { background: var(--card); border: 1px solid var(--line); border-radius: 12px;
  padding: 22px 24px; margin-top: 18px; }
.warn { background: var(--warn-page); border-color: var(--warn); }
.warn b, .caveats a { color: var(--warn); } .warn p, .caveats { margin-top: 6px; }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
th { text-align: right; font-weight: 600; font-size: 13px; color: var(--soft); padding: 8px 10px; }
td { text-align: right; border-top: 1px solid var(--line); padding: 11px 10px;
  white-space: nowrap; }
th:first-child, td:first-child { text-align: left; padding-left: 0; }
td:last-child, th:last-child { padding-right: 0; }
.speeds { margin-top: 10px; }
.speeds td:first-child small { display: block; color: var(--soft); font-size: 13px;
  white-space: normal; }
.speeds .speed b { font-size: 20px; }
.scale { width: 24%; min-width: 170px; } .scale div { position: relative; height: 14px; }
.track { background: var(--line); border-radius: 4px; }
.track i { position: absolute; inset: 0 auto 0 0; background: var(--bar); border-radius: 4px; }
.track u { position: absolute; top: -4px; bottom: -4px; width: 3px; margin-left: -1px;
  background: var(--mark); border-radius: 2px; }
.scale span { position: absolute; transform: translateX(-50%); white-space: nowrap;
  font-weight: 400; }
.scale span:first-child { transform: none; }
.scale span:last-child { transform: translateX(-100%); }
figure { margin: 16px 0 0; } figure + figure { margin-top: 32px; }
svg { display: block; width: 100%; height: auto; } .wide { max-width: 980px; }
@media (prefers-color-scheme: dark) {
  figure { filter: invert(1) hue-rotate(180deg); mix-blend-mode: screen; } }
h3 { font-size: 16px; margin: 22px 0 0; } .notes { padding-left: 18px; margin: 6px 0 0; }
.speeds tr.family td { text-align: left; font-weight: 600; color: var(--soft); padding-top: 22px; }
.speeds td:first-child small.mark { color: var(--warn); }
.narrow { display: none; }
summary { cursor: pointer; font-weight: 600; } details > :nth-child(2) { margin-top: 14px; }
.all { overflow-x: auto; font-size: 14px; } .all td, .all th { padding: 7px 8px; }
.all td.text { white-space: normal; text-align: left; min-width: 150px; color: var(--soft); }
.all th.text { text-align: left; } .all td:first-child { white-space: normal; min-width: 150px; }
.all td[colspan] { border: 0; padding: 0 0 7px 16px; color: var(--soft); }
.all span { white-space: nowrap; } .warn { overflow-wrap: anywhere; }
dl { display: grid; grid-template-columns: max-content 1fr; gap: 5px 18px; }
dt { color: var(--soft); } dd { margin: 0; overflow-wrap: anywhere; }
pre { margin: 0; overflow-x: auto; font: 13px/1.6 ui-monospace, "DejaVu Sans Mono", monospace; }
@media (max-width: 760px) {
  main { padding: 22px 14px 40px; } section, details { padding: 16px; } h1 { font-size: 24px; }
  .wide { display: none; } .narrow { display: block; max-width: 440px; }
  dl { grid-template-columns: 1fr; gap: 0; } dd { margin-bottom: 8px; }
}
@media (max-width: 900px) {
  .speeds thead { display: none; }
  .speeds tr { display: grid; grid-template-columns: 1fr auto; gap: 2px 12px; padding: 13px 0;
    border-top: 1px solid var(--line); }
  .speeds tr:first-child { border-top: 0; }
  .speeds td { display: block; border: 0; padding: 0; }
  .speeds .scale { grid-column: 1 / 3; width: auto; margin: 9px 0; }
  .speeds td[data-label] { font-size: 14px; text-align: left; }
  .speeds td[data-label]::before { content: attr(data-label) " "; color: var(--soft); }
  .speeds td.alone { grid-column: 1 / 3; }
}
"""


def escape(value: object) -> str:
    """Text for the page."""
    return html.escape(str(value))


class Scale:
    """The bars': from a power of ten below the slowest to one above all bounds."""

    def __init__(self, speeds: Sequence[Speed]) -> None:
        lowest = min(speed.throughput for speed in speeds)
        highest = max(max(speed.throughput, speed.bound or 0) for speed in speeds)
        self.first = math.ceil(math.log10(lowest)) - 2
        self.last = max(math.ceil(math.log10(highest)), self.first + 1)
        self.first -= (self.last - self.first) % 2  # puts a power of ten in the middle

    def at(self, value: float) -> float:
        """Percent of the bar's length."""
        part = (math.log10(value) - self.first) / (self.last - self.first)
        return 100 * min(max(part, 0.0), 1.0)

    def head(self) -> str:
        """Labels for both ends and the middle: the column has no room for more."""
        return "".join(f'<span style="left:{self.at(10.0 ** e):.1f}%">'
                       f"{rate(10.0 ** e)}</span>"
                       for e in (self.first, (self.first + self.last) // 2, self.last))


def speed_row(speed: Speed, scale: Scale) -> str:
    """A protocol: how fast, and how far from what the machine can do."""
    about = speed.about
    if speed.faults:
        about += f"; {speed.faults} of {speed.replicas} replicas may be faulty"
    mark = f'<u style="left:{scale.at(speed.bound):.1f}%"></u>' if speed.bound else ""
    notes = f"<small>{escape(about)}</small>"
    if speed.unequal:
        notes += f'<small class="mark">Unequal terms: {escape(speed.unequal)}</small>'
    return (f"<tr><td><b>{escape(speed.protocol)}</b>{notes}</td>"
            f'<td class="speed"><b>{rate(speed.throughput)}</b> ops/s</td>'
            f'<td class="scale"><div class="track"><i style="width:'
            f'{scale.at(speed.throughput):.1f}%"></i>{mark}</div></td>'
            f'<td data-label="machine’s bound">{rate(speed.bound)}</td>'
            f'<td data-label="reached">{percent(speed.share)}</td>'
            f'<td class="alone" data-label="one client waits">{span(speed.alone_us)}</td></tr>\n')


def speeds_section(speeds: Sequence[Speed]) -> str:
    """The answer that the page is for."""
    if not speeds:
        return ""
    scale = Scale(speeds)
    rows = ""
    for family in dict.fromkeys(speed.fault_model for speed in speeds):
        name = f"Tolerating {terms.FAULTS[family]}" if family in terms.FAULTS else "One server"
        rows += f'<tr class="family"><td colspan="6">{name}</td></tr>\n'
        rows += "".join(speed_row(speed, scale) for speed in speeds if speed.fault_model == family)
    return ('<section><h2>Which protocol, and how fast</h2><p class="soft">Operations per second; '
            "the vertical mark is the most that this machine allows.</p>"
            '<table class="speeds"><thead><tr><th>protocol</th><th>speed</th>'
            f'<th class="scale"><div>{scale.head()}</div></th><th>machine’s bound</th>'
            f"<th>reached</th><th>one client waits</th></tr></thead><tbody>\n{rows}</tbody></table>"
            '<p class="note">Bars are logarithmic. The bound adds up an operation’s frames at '
            "the speed of a bare ring between two lcores, its MACs and digests at that of bare "
            "loops, and its signatures as timed in the run. Replicas and clients share the cores, "
            "so speed ranks total CPU time. The tables below show the busiest node, and each "
            "mode’s departures from its paper.</p></section>")


def inline(figure: plot.Figure, width: int, name: str, prefix: str) -> str:
    """A drawing whose identifiers are its own. Text keeps its size at about this width."""
    text = plot.svg(figure, width)
    text = re.sub(r"""(\bid=['"]|href=['"]#|url\(#)""", rf"\1{prefix}", text[text.index("<svg"):])
    return text.replace("<svg", f'<svg class="{name}" role="img"', 1)


def plots_section(figures: Sequence[plot.Figure]) -> str:
    """Each plot is there for a wide screen and for a narrow one."""
    drawn = "".join(f"<figure>{inline(figure, plot.WIDE, 'wide', f'w{i}')}"
                    f"{inline(figure, plot.NARROW, 'narrow', f'n{i}')}</figure>\n"
                    for i, figure in enumerate(figures))
    return (f'<section><h2>Plots</h2><p class="soft">Each is also a PDF, SVG and CSV file beside '
            f"this page.</p>{drawn}</section>") if figures else ""


def table_html(table: output.Table) -> str:
    """With its notes."""
    table, remarks = table.folded()

    def row(tag: str, cells: Sequence[str]) -> str:
        kinds = [' class="text"' * (i > 0 and table.is_text(i)) for i in range(len(cells))]
        texts = [re.sub(r"--\S+", r"<span>\g<0></span>", escape(cell.replace("`", "")))
                 for cell in cells]
        return "<tr>" + "".join(f"<{tag}{kind}>{text}</{tag}>"
                                for kind, text in zip(kinds, texts)) + "</tr>\n"

    head, *rows = table.cells()
    body = "".join(row("td", cells)
                   + f'<tr><td colspan="{len(head)}">{escape(remark)}</td></tr>' * bool(remark)
                   for cells, remark in zip(rows, remarks))
    notes = "".join(f"<li>{escape(note.replace('`', ''))}</li>" for note in table.notes)
    return (f'<div class="all"><table><thead>{row("th", head)}</thead><tbody>'
            f'{body}</tbody></table></div>'
            f'<ul class="note notes">{notes}</ul>')


def links(*names: str) -> str:
    return ", ".join(f'<a href="{escape(name)}">{escape(name)}</a>' for name in names)


def section(heading: str, tables: Mapping[str, output.Table]) -> str:
    """`heading` is HTML. Empty without a row."""
    parts = "".join(f"<h3>{escape(title)}</h3>" * bool(title) + table_html(table)
                    for title, table in tables.items() if table.rows)
    return f"<section><h2>{heading}</h2>{parts}</section>" * bool(parts)


def tables_section(tables: Mapping[str, output.Table]) -> str:
    """The comparisons within each family."""
    parts = "".join(f"<h3>{escape(title)}</h3>{table_html(one)}" for title, one in tables.items())
    return ('<section><h2>On equal terms</h2><p class="soft">Message delays are from client to '
            "client. Messages and bytes are those that all nodes send, and the busiest node’s "
            "CPU time is per operation.</p>" + parts + "</section>")


def machine_section(report: Mapping[str, Any]) -> str:
    """What a reader needs to judge the figures."""
    facts, mode = report["machine"], report["mode"]
    rows = [("processor", facts["cpu"] + (" (virtual machine)" if facts["virtual"] else "")),
            ("cores", f"{facts['cores']} of {facts['cores_total']} usable"),
            ("memory", f"{facts['memory_gib']} GiB"),
            ("hugepages", "yes" if mode["hugepages"] else "no"),
            ("user", "root" if mode["root"] else "ordinary user"),
            ("system", f"{facts['system']}, Linux {facts['kernel']}"),
            ("build", f"{facts['build_type']}; {facts['compiler']}"), ("DPDK", facts["dpdk"]),
            ("source", facts["source"]), ("EAL", mode["eal"] or "chosen by the program")]
    items = "".join(f"<dt>{name}</dt><dd>{escape(value)}</dd>\n" for name, value in rows)
    commands = "\n".join(map(escape, report["commands"]))
    return (f"<details><summary>Machine</summary><dl>\n{items}</dl></details>"
            f"<details><summary>Exact commands</summary><pre>{commands}</pre></details>")


def caveats(report: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Why these figures are not what this machine can do: titles and explanations, as HTML."""
    done = [record["result"] for record in report["rows"] if record["result"]]
    most = max(map(taken_of, done), default=0.0)
    build_type = report["machine"]["build_type"]
    found = [("A run failed.", escape(failure)) for failure in report["failures"]]
    if report["skipped"]:
        found.append((f"{report['skipped']} runs were left out to finish in time.",
                      "<code>perf/run.sh plots</code> has no limit."))
    if most >= DISTURBED:
        hit = sum(taken_of(result) >= DISTURBED for result in done)
        found.append(("Other programs took the CPUs.",
                      f"In {hit} of {len(done)} runs, up to {percent(most)} of the time: these "
                      "figures are too low. Measure again while nothing else runs."))
    if not report["mode"]["hugepages"]:
        found.append(("Measured without hugepages.", "Figures are several times higher with "
                      "them: run <code>deploy/setup.sh</code> as root, then measure again."))
    if build_type not in ("release", "unknown"):
        found.append((f"Measured a {escape(build_type)} build.", "A release build is faster."))
    if report["smoke"]:
        found.append(("A smoke run.", "Its runs are too short for reliable figures."))
    return found


def with_caveats(section: str, found: Sequence[tuple[str, str]]) -> str:
    """One line of titles above the section links to the explanations below it."""
    if not found:
        return section
    titles = " ".join(dict.fromkeys(title for title, _ in found))
    texts = "".join(f"<p><b>{title}</b> {text}</p>\n" for title, text in found)
    return (f'<p class="caveats"><a href="#caveats">{titles}</a></p>\n{section}\n'
            f'<section class="warn" id="caveats"><h2>Caveats</h2>{texts}</section>')


def frame(report: Mapping[str, Any], title: str, body: str, where: str = "") -> str:
    """A page around its sections."""
    facts = report["machine"]
    where = where or f"{facts['cpu']}, {facts['cores']} cores"
    return f"""<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title><style>{STYLE}</style></head><body><main>
<h1>{title}</h1>
<p class="soft">{escape(where)}; {escape(report['finished'])}</p>
{body}
</main></body></html>
"""


def page(report: Mapping[str, Any], speeds: Sequence[Speed], tables: Mapping[str, output.Table],
         figures: Sequence[plot.Figure]) -> str:
    """The quick start's report."""
    return frame(report, "oskr, measured on this machine", "\n".join([
        with_caveats(speeds_section(speeds), caveats(report)), tables_section(tables),
        plots_section(figures), machine_section(report)]))
