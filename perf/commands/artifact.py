# SPDX-License-Identifier: Apache-2.0
"""Measures what the documentation claims, and says which claims hold on this machine.

perf/claims.json lists the claims, the runs that they compare, and the commands behind the figures
of docs/measuring/performance.md. Claims are ratios of runs that took turns, for machines differ.
"""

import json
import shlex
from pathlib import Path
from typing import Any

from harness import ROOT, cli, lineup, output, runs, turns

CLAIMS = ROOT / "perf" / "claims.json"
WARM_S = 0.3

EPILOG = """
Without options: some minutes, a table of the claims, and OUT/results.json with every run and the
machine. --figures adds the raw output of each command behind docs/measuring/performance.md.
Exit status: 0 all claims hold; 1 one does not, or a run failed; 2 a bad option or file.
"""

Claim = dict[str, Any]
Results = dict[str, list[dict[str, Any]]]  # by the name of the run


def options_parse(book: dict[str, Any], arguments: list[str]) -> cli.Options:
    names = [figure["name"] for figure in book["figures"]]
    parser = cli.Parser("artifact", __doc__, EPILOG)
    parser.add_argument("--list", action="store_true",
                        help="each claim with its commands, expected value and time; run nothing")
    parser.add_argument("--check", type=Path, metavar="FILE",
                        help="judge the results.json of an earlier run; run nothing")
    parser.add_argument("--figures", action="store_true",
                        help="also the commands behind the figures and curves of the pages")
    parser.add_argument("--only", metavar="NAMES",
                        help="of the figures, these: " + ",".join(names))
    parser.shared("eal", repeats=3, seconds=0.8, warm=WARM_S, out="artifact")
    options = parser.read(arguments)
    options.only = options.only.split(",") if options.only else names
    for name in options.only:
        if name not in names:
            parser.error(f"--only: there is no figure '{name}', but {', '.join(names)}")
    return options


def names_of(claim: Claim) -> list[str]:
    return [claim["value"][0], claim["of"][0]]


def claims_judge(book: dict[str, Any], results: Results) -> list[Claim]:
    """Each claim with what was measured; the ratio is the median of the repeats' own ratios."""
    judged = []
    for claim in book["claims"]:
        pairs = zip(results[claim["value"][0]], results[claim["of"][0]])
        value, of = claim["value"][1], claim["of"][1]
        measured = turns.median([mine[value] / other[of] for mine, other in pairs])
        judged.append({**claim, "measured": measured,
                       "holds": claim["least"] <= measured <= claim["most"]})
    return judged


def claims_table(judged: list[Claim]) -> output.Table:
    return output.Table(("measured", "expected", "accepted", "<verdict", "<claim"), [
        (output.digits(claim["measured"]), output.digits(claim["expected"]),
         f"{claim['least']:g} to {claim['most']:g}", output.verdict(claim["holds"]), claim["claim"])
        for claim in judged])


def book_print(book: dict[str, Any], options: cli.Options) -> None:
    each_s = options.repeats * (options.seconds + options.warm + turns.START_S)
    for claim in book["claims"]:
        print(claim["claim"])
        print(f"  expected {claim['expected']:g}, accepted {claim['least']:g} to {claim['most']:g}:"
              f" {claim['value'][1]} of the first over the second; {2 * each_s:.0f} s")
        for name in names_of(claim):
            print(f"    build/oskr-cluster {book['runs'][name]}")
    print("\nFigures and curves of docs/measuring/performance.md (--figures):")
    for figure in book["figures"]:
        print(f"  {figure['name']}, {figure['minutes']} min\n    {figure['command']}")


def figure_words(figure: dict[str, Any], out: Path, build: Path) -> list[str]:
    """Its command is written as one types it, where the build folder is build/."""
    words = shlex.split(figure["command"].replace("OUT", shlex.quote(str(out))))
    if words[0].startswith("build/"):
        words[0] = str(build / words[0].removeprefix("build/"))
    elif build != ROOT / "build":
        words += ["--build", str(build)]
    return words


def figure_make(figure: dict[str, Any], out: Path, build: Path) -> bool:
    """Keeps all that its command prints; returns whether it succeeded."""
    words = figure_words(figure, out, build)
    command = runs.shown(words)
    print(f"{figure['name']}, about {figure['minutes']} min: {command}", flush=True)
    try:
        output.write(out / f"{figure['name']}.txt", f"$ {command}\n{runs.run_program(words, None)}")
    except runs.RunFailed as error:
        cli.warn(error)
        return False
    return True


def results_read(path: Path) -> Results:
    try:
        results = json.loads(path.read_text())["runs"]
        if not isinstance(results, dict):
            raise ValueError("its 'runs' are no object")
        return results
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise cli.BadUsage(f"{path} is no results.json of this command: {error}") from None


def judge(book: dict[str, Any], results: Results, path: Path) -> bool:
    try:
        judged = claims_judge(book, results)
    except (KeyError, TypeError, ZeroDivisionError) as error:
        raise cli.BadUsage(f"{path} lacks a run or a field of perf/claims.json: {error}") from None
    print(claims_table(judged).text())
    return all(claim["holds"] for claim in judged)


def measure(book: dict[str, Any], options: cli.Options) -> bool:
    runs.require_programs(options.build, "oskr-cluster")
    out = options.out
    measures = {name: turns.cluster(options, shlex.split(words)[1:])
                for name, words in book["runs"].items()}
    turns.take(measures.values(), options.repeats)
    results = {name: [{"command": one.command, **result} for result in one.results]
               for name, one in measures.items()}
    output.write_json(out / "results.json", output.record(options, runs=results))
    table = lineup.table([lineup.Row(one.title, one) for one in measures.values()],
                         runs.modes_offered(options.build))
    output.write(out / "protocols.md", table.markdown())
    print(table.text() + "\n")
    good = judge(book, results, out / "results.json")
    for figure in book["figures"] if options.figures else []:
        if figure["name"] in options.only:
            good = figure_make(figure, out, options.build) and good
    print(f"every run, and the machine: {out}/results.json")
    return good


def main(arguments: list[str]) -> int:
    book = json.loads(CLAIMS.read_text())
    options = options_parse(book, arguments)
    if options.list:
        book_print(book, options)
        return 0
    if options.check is not None:
        return 0 if judge(book, results_read(options.check), options.check) else 1
    return 0 if measure(book, options) else 1
