#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Nodes are 300 ms apart, and no option says so.

    e2e_distance.py BUILD [STORY...]
"""
import json
from pathlib import Path
from typing import Any

from clusters import stories
from clusters.bundles import Bundles
from clusters.checks import until
from clusters.programs import call, modes_with, program

TRIP_MS = 300
LEAST_MS = 270  # allows for the calibration of clocks
EARLY_VIEWS = 4  # may pass before the first measurement


def modelled(mode: str, *options: object) -> Any:
    """A run in virtual time. No round trip is derived from a scenario's slow nodes."""
    Path("far").write_text(f"slow * {TRIP_MS // 2}ms\n", encoding="utf-8")
    call(program("oskr-testbed"), "-m", mode, "--network", "far", "-t", 8, "--warm", 20, "-d", 20,
         "--json", "out.json", *options)
    return json.loads(Path("out.json").read_text(encoding="utf-8"))


def as_if_told(_: Path) -> None:
    for mode in modes_with():
        # A closed loop may by chance fall into step with the leaders' turns, and save a delay.
        load = ("-t", 64, "--rate", 9) if mode == "autobahn" else ()
        told, measured = modelled(mode, "--round-trip", TRIP_MS, *load), modelled(mode, *load)
        assert measured["throughput"] >= 0.9 * told["throughput"], mode
        assert 0.9 * measured["mean_us"] <= told["mean_us"], mode
        assert measured["view_changes"] <= told["view_changes"] + EARLY_VIEWS, mode
        if mode.startswith("unreplicated"):
            continue
        gap_ms = modelled(mode, "--kill-leader-at", 5)["crash"]["gap_ms"]
        print(f"{mode}: a crash stops it for {gap_ms:.0f} ms")
        # Two go on without a view timeout, and Autobahn counts it from the last message.
        least_trips = {"neobft": 0, "mysticeti": 0, "autobahn": 6}.get(mode, 8)
        assert least_trips <= gap_ms / TRIP_MS <= 40, mode


def store(folder: Path, mode: str, count: str) -> None:
    with Bundles(folder, mode, int(count), patient=False) as c:
        def replicas(field: str) -> list[int]:
            return [c.status(member)["replicas"][0][field] for member in c.members]

        c.environment.update(LD_PRELOAD=program("tests/e2e/delay.so"),
                             OSKR_TEST_DELAY_MS=str(TRIP_MS // 2))
        c.start(*c.members)
        c.settles(0)
        until("all have measured", lambda: min(replicas("round_trip_ms")) >= LEAST_MS)
        for member in c.members:
            c.put(member, "first")
        views = replicas("view")
        for done, member in enumerate(4 * c.members):
            assert c.cli(member, "incr", "n") == str(done + 1)
            assert c.status(member)["clients"][0]["round_trip_ms"] >= LEAST_MS
        assert replicas("view") == views
        leader, = c.leaders()
        c.kill(leader)
        assert c.cli(min(c.processes), "get", "key") == "first"
        c.start(leader)
        c.settles(0)
        c.put(leader, "second")
        c.add(1)
        c.settles(1)
        c.holds(leader, "second")


if __name__ == "__main__":
    stories.main([as_if_told, store], cases=["as_if_told", "store,vr,3", "store,pbft,4"])
