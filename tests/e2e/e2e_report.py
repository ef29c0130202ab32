#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An experiment's directory: labels are what ran, stored runs are current, and plots fit a paper.

    e2e_report.py BUILD [STORY...]
"""
import csv
import json
import re
import shutil
import sys
from pathlib import Path

from clusters import stories
from clusters.checks import need
from clusters.programs import ROOT, build, call, run

sys.path.insert(0, str(ROOT / "perf"))
from harness import inputs, merge, output, plot, terms  # noqa: E402

SHORT = "seconds = 0.004\nwarm = 0.001\n"


def perf(*words, status=0):
    done = run(ROOT / "perf/run.sh", words[0], "--build", build(), "--out=out", "--simulated",
               *words[1:], timeout=300)
    need(done.returncode == status and "Traceback" not in done.stderr, done.stderr)
    return done.stdout + done.stderr


def experiment(text, *words, status=0):
    Path("e.toml").write_text(text, encoding="utf-8")
    return perf("experiment", "e.toml", *words, status=status)


def sweep(*words, status=0):
    return perf("sweep", "-m", "vr", "-t", "4", "--seconds=0.004", "--warm=0.001", *words,
                status=status)


def read(name):
    return Path("out", name).read_text(encoding="utf-8")


def rows(name):
    return list(csv.DictReader(read(name).splitlines()))


def terms_by_point(_):
    """Above 64 replicas, requests are signed."""
    experiment('modes = "pbft --adaptive"\nreplicas = [4, 7, 67]\nclients = 1\n' + SHORT)
    for name in "peak", "latency":
        need(["signed requests" in row["unequal"] for row in rows(f"{name}.csv")]
             == [False, False, True], read(f"{name}.csv"))
        need(re.search("MACs on requests.* at n = 67: signed requests", read(f"{name}.tex")), name)


def any_option_is_a_term(_):
    sweep("-m", "vr --batch-t=20", "-m", "vr --window 3", "--", "--retry", "70", "-t", "2")
    found = [(row["unequal"], row["clients"], "--retry 70" in row["terms"])
             for row in rows("sweep.csv")]
    marks = "", "with --batch-timeout 20", "window of 3"
    need(found == [(mark, "2", True) for mark in marks], found)
    need(all(row["bottleneck"] and row["bottleneck"] in read("tables.tex").replace("\\", "")
             for row in rows("sweep.csv")), "a point has no bottleneck")
    mixed = {"sequencers": 1, "stamp_batch": 64, "batch_effective_max": 1, "workload": "store"}
    need(terms.batching(mixed) == "batches of up to 64 within one frame", "mixed request sizes")
    need(terms.batching({"batch": 4096, "batch_effective_max": 1650, "adaptive": True})
         == "batches of up to 1650", "a batch cannot be that large")


def one_reader(_):
    Path("wan.txt").write_text("# Zürich\r\ndelay\xa020us\r\n", encoding="utf-16")
    experiment('modes = "mysticeti --set leaders=1"\noptions = "--set nearby=0"\nclients = 1\n'
               'network = "wan.txt"\nscenario = "bandwidth 9Gbit"\n' + SHORT)
    for term in "leaders=1", "nearby=0", "(delay 20us / bandwidth 9Gbit)":
        need(term in rows("points.csv")[0]["terms"], read("points.csv"))
    for words, cause in [("--adaptive=no", "takes no value"), ("--cli=3", "ambiguous"),
                         ("--sec 3", "leave --seconds out"), ("-mraft", "leave --mode out"),
                         ("--version", "make no run")]:
        need(cause in experiment(f'modes = "vr {words}"\n', "--dry-run", status=2), words)
    for size, cause in ("0", "is empty"), ("2G", "more than 2097152 bytes"):
        call("truncate", "-s", size, "wan.txt")
        need(cause in experiment('modes = "vr"\nnetwork = "wan.txt"\n', status=2), size)
        need(cause in perf("attacks", "--network", "wan.txt", status=2), size)
    need("at most" in perf("experiment", "wan.txt", status=2), "a huge experiment file")


def edited_inputs(folder):
    costs = json.loads((ROOT / "perf/testbed/costs.json").read_text())
    rates = []
    for factor, reused in (1, False), (1, True), (10, False):
        costs["engine"] = {name: factor * ns for name, ns in costs["engine"].items()}
        Path("costs.json").write_text(json.dumps(costs))
        said = sweep("--", f"--costs={folder}/costs.json")
        for text in said, read("index.html"):
            need(("1 of 1 runs were reused" in text) == reused, said)
        need([json.loads(path.read_text()) for path in Path("out/inputs").iterdir()] == [costs],
             "the costs are not recorded")
        rates.append(float(rows("sweep.csv")[0]["throughput"]))
    need(rates[0] == rates[1] > rates[2], rates)
    Path("out/mine.csv").touch()
    sweep("--", "--costs", "missing", status=1)
    need([path.name for path in Path("out").glob("*.csv")] == ["mine.csv"], "old results remain")


def new_files_are_recorded(folder):
    call("git", "init", "-q")
    Path("protocols/mine").mkdir(parents=True)
    for name in "replica.c", "meson.build", "paper.toml", "password.txt":
        Path("protocols/mine", name).write_text(name + "\n")
    inputs.ROOT = folder
    Path("source.diff").write_bytes(inputs.source_diff())
    shutil.rmtree("protocols")
    call("git", "apply", "source.diff")
    found = sorted(path.name for path in Path("protocols/mine").iterdir())
    need(found == ["meson.build", "paper.toml", "replica.c"], found)


def texts_stay_text(_):
    names = ["=1+1", "+1", "-m vr", "@a", " =1", "\tx"]
    output.write_csv(Path("out/t.csv"), [{"a": name} for name in [*names, "r0", -1]])
    need([row["a"] for row in rows("t.csv")] == [*("'" + name for name in names), "r0", "-1"],
         read("t.csv"))
    need(output.latex_text("μ≥Λ 5%") == r"$\mu$$\geq$$\Lambda$ 5\%", "LaTeX")


def styles_differ(_):
    """Without their colours, and with one point each."""
    drawings = {re.sub(r"rgb\(.*?\)|stroke-dasharray='.*?'|\s", "", plot.svg(plot.Figure("", [
        plot.Panel(plot.Axis(""), plot.Axis(""), [plot.Series("a", [(1, 1)], style, "none")])])))
        for style in range(24)}
    need(len(drawings) == 24, f"{len(drawings)} markers")


def outage_from_timeline(_):
    """The steps before the crash do not count, and an outage may last to the end."""
    for steps, bounds in ("00019009", (200, 260)), ("99999000", (300, 500)):
        crash = merge.crash_of({"timeline_step_ms": 100, "max_us": 260e3, "rate": 0, "timeline": [
            {"t": i / 10, "throughput": int(rate)} for i, rate in enumerate(steps)]}, 0.45)
        need((crash["gap_ms_min"], crash["gap_ms"]) == bounds, crash)


def paper(_):
    text = ('modes = ["vr", "pbft"]\nclients = 2\nseconds = 0.6\nwarm = 0.01\n'
            'scenario = "delay 2ms\\njitter 1ms\\nat 0.1 crash leader"\n')
    experiment(text)
    point = rows("points.csv")[0]
    need(250 <= float(point["outage_ms"]) < 400 and "& outage" in read("tables.tex"), point)
    need(rows("cdf.csv")[50]["latency_us"] == point["p50_us"], "the CDF has another median")
    need("size 3.33in" in read("load.gp") and "\nset logscale x" in read("load.gp"), "defaults")
    need("Terms" in read("load.tex") and "Terms" not in read("load.gp"), "the notes' place")
    said = experiment(text + '[[plot]]\nlabels = {vr = "Li\'s `VR`"}\n[[plot]]\nonly = "load"\n'
                      'width = 7\nheight = 2\nxscale = "linear"\n', "--plot", "yrange=[10, 9e4]")
    need("2 of 2 runs were reused" in said, said)
    for part in "size 7in,2.000in", "'Li''s `VR`'", "yrange [10:90000]", "xrange [0:":
        need(part in read("load.gp"), part)
    need("figure*" in read("load.tex") and "figure*" not in read("cdf.tex"), "`only`")
    call("gnuplot", "out/load.gp")
    need(Path("load.pdf").read_bytes().startswith(b"%PDF"), "the script draws nothing")
    for keys in "width=0", "colour=1", "xscale=log", "xrange=[2, 1]":
        need("--plot: " in sweep("--plot", keys, status=2), keys)


if __name__ == "__main__":
    stories.main([terms_by_point, any_option_is_a_term, one_reader, edited_inputs,
                  new_files_are_recorded, texts_stay_text, styles_differ, outage_from_timeline,
                  paper])
