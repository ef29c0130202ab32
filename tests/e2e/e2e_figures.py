#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The testbed's figures against the papers' arithmetic, and against the manual.

    e2e_figures.py BUILD [STORY...]
"""
from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

from clusters import stories
from clusters.programs import build

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "perf"))


def perf(words: str, status: int = 0) -> str:
    name, *rest = words.split()
    done = subprocess.run([ROOT / "perf/run.sh", name, "--build", build(), *rest],
                          capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout


def modes_follow_their_papers(_: Path) -> None:
    assert "not a switch (delays +50 %" in perf("arithmetic")


def modes_follow_their_papers_at_all_points(_: Path) -> None:
    perf("arithmetic --full")


def undeclared_departures_fail(_: Path) -> None:
    assert "%  delays" in perf("arithmetic -m minimmit -- --routing leader", status=1)
    assert re.search(r"  hashed_bytes, macs, signatures, verifications\n",
                     perf("arithmetic -m vr -- --request-auth sign", status=1))


def stale_figures_are_found_and_rewritten(folder: Path) -> None:
    from harness import manual
    from harness.output import Table

    def table(*cells: str | None) -> Table:
        return Table(["mode", "rate", "latency"], [["`vr`", *cells]])

    page = folder / "page.md"
    page.write_text("a\n<!-- measured: t -->\n<!-- end -->\nz\n", encoding="utf-8")
    assert manual.changes(page, "t", table("990 K", "980 / 1,200"))
    manual.write(page, "t", table("990 K", "980 / 1,200"))
    assert not manual.changes(page, "t", table("1.01 M", "1,010 / 1,200"))
    for cells in ("990 M", None), ("850 K", None), (None, "980 / 2,200"), ("-", None):
        assert len(manual.changes(page, "t", table(*cells))) == 1, cells
    manual.write(page, "t", table("5 K", None))
    assert page.read_text(encoding="utf-8").endswith("| 5 K | 980 / 1,200 |\n<!-- end -->\nz\n")


def the_manual_reproduces(_: Path) -> None:
    perf("figures")


def autobahn_recovers_within_two_seconds(folder: Path) -> None:
    from commands import figures
    from harness import cli
    options = cli.Options(build=build(), folder=folder, mode=None, all=False)
    result = figures.Case(options, "partition").run("autobahn")
    assert result and float(figures.recovery(result).removesuffix(" s")) <= 2


def fewer_replies_raise_the_signing_bound(_: Path) -> None:
    from commands import table
    usual = {"reply_auth": "sign", "n": 4, "f": 1, "reply_quorum": 2, "lcores": 1}
    assert table.bound(usual, 10, 5) == 1e6 / 50
    assert table.bound({**usual, "replies": "quorum", "pack": 2}, 10, 5) == 1e6 / 20
    assert table.bound({**usual, "replies": "one", "reply_quorum": 1}, 10, 5) == 1e6 / 15


def nopaxos_experiment_saturates_replicas(folder: Path) -> None:
    text = (ROOT / "perf/experiments/nopaxos.toml").read_text(encoding="utf-8")
    (folder / "short.toml").write_text(re.sub(
        r"(?m)^clients = .* (\d+)]", r"clients = \1\nseconds = 0.005\nwarm = 0.005", text),
        encoding="utf-8")
    perf(f"experiment {folder}/short.toml --simulated --out {folder}/out")
    found = [json.loads(path.read_text(encoding="utf-8"))["result"]["bottleneck"]
             for path in folder.glob("out/runs/*.json")]
    assert len(found) == 6 and all(str(one["node"])[0] == "r" for one in found), found


if __name__ == "__main__":
    stories.main([modes_follow_their_papers, modes_follow_their_papers_at_all_points,
                  undeclared_departures_fail, stale_figures_are_found_and_rewritten,
                  the_manual_reproduces, nopaxos_experiment_saturates_replicas,
                  autobahn_recovers_within_two_seconds, fewer_replies_raise_the_signing_bound])
