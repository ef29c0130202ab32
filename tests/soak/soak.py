# SPDX-License-Identifier: Apache-2.0
"""Runs durable stores under seeded loads and faults, and checks them against a model.

Exit status: 0 all checks held; 1 one failed; 2 a bad option. See docs/internals/testing.md.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import itertools
import json
import random
import resource
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import NoReturn

import subnets
from bundles import Bundles
from cluster import LAYOUTS, Cluster, described
from clusters.checks import Failed, need
from clusters.resp import Connection
from events import EVENTS, Event, clocks_install, is_possible
from loads import LOADS, MIB, Load, draw_load
from members import Members
from models import ABSENT, Shape, Strings
from operations import OPERATIONS, Operation, is_applicable
from trial import Trial, say

DEFAULT_MEMORY_MIB = 256


def rounds(trial: Trial, seed: int, options: argparse.Namespace) -> None:
    for number in range(options.rounds or random.Random(seed).choice([1, 2, 3, 8])):
        events = [name for name in options.event or [*EVENTS, *OPERATIONS]
                  if (is_possible if name in EVENTS else is_applicable)(name, trial.cluster)]
        dice = random.Random(f"{seed} {number}")
        load = draw_load(dice.choice(options.load or LOADS), dice, trial.memory)
        event = dice.choice(events or ["calm"])
        if number == 0 and "snapshot" in events and dice.random() < 0.2:
            event = "snapshot"  # a store has only one first snapshot
        sizes = sorted({shape.size for shape in load.shapes})
        say(f"  load {load.name} ({len(load.shapes)} connections, values up to {sizes[-1]} B), "
            f"event {event}")
        trial.ledger.oversteps = load.name == "limits"
        with trial.writing(trial.add(load, dice)):
            if event in EVENTS:
                EVENTS[event](Event(trial, dice))
            else:
                OPERATIONS[event](Operation(trial, dice))
            trial.advance(max(0.05, 1 - trial.progress()))
        if trial.ledger.oversteps:
            for _ in range(8):  # every limit at least once
                trial.traffic.run([trial.ledger.write])
        trial.verify()
        trial.compare_replicas()
        trial.seen["rounds"] += 1
        if trial.degraded or time.monotonic() > trial.deadline:
            break
    Event(trial, random.Random(seed)).bounce(trial.cluster.nodes)
    trial.verify()


def capacity(trial: Trial, seed: int, _: argparse.Namespace) -> None:
    """Fills the store until it refuses, overwrites it, kills it under load and reads it back."""
    def sweep(model: Strings, part: slice, erase: bool, link: Connection) -> None:
        for index in range(model.stride)[part]:
            model.steps += 1
            model.change(link, model.batch(index), ABSENT if erase else model.steps)

    def phase(name: str, part: slice, erase: bool = False) -> int:
        before = sum(model.acknowledged for model in models)
        trial.traffic.run([functools.partial(sweep, model, part, erase) for model in models])
        count = sum(model.acknowledged for model in models) - before
        say(f"  {name} {count} keys; {trial.stored_size() >> 20} MiB stored")
        return count

    dice = random.Random(seed)
    size = dice.choice([300, 900, 4000])
    keys = trial.memory // 16 // size
    shape = Shape(keys, size, min(200000 // size, 1 + keys // 100))
    models = trial.add(Load("capacity", [shape] * 16, 1), dice)
    filled = phase("wrote", slice(None))
    need(any(model.refused for model in models), "the store never became full")
    need(trial.stored_size() > 0.45 * trial.memory, "OOM in a store that is not half full")
    # A full store may refuse even an overwrite, so make a little room.
    kept = int(0.97 * filled / 16 / shape.depth)
    phase("deleted or skipped", slice(kept, None), erase=True)
    need(phase("overwrote", slice(kept)) > 0.9 * filled, "overwrites were refused")
    with trial.writing(models):
        trial.advance(0.1)
        with trial.traffic.outage():
            trial.cluster.stop()
            say("  killed")
            trial.cluster.start()
            say("  restarted")
    trial.verify()
    trial.compare_replicas()


def save_telemetry(cluster: Cluster) -> None:
    for name, process in cluster.processes.items():
        process.send_signal(signal.SIGCONT)
        with contextlib.suppress(OSError, ValueError):
            rows = {key: process.telemetry(f"/oskr/{key}") for key in ("view", "shards", "stats")}
            (cluster.folder / f"{name}.json").write_text(json.dumps(rows, indent=1))


def repeat_command(seed: int, mode: str, layout: str, options: argparse.Namespace) -> str:
    words = ["tests/soak.sh", "-m", mode, "--layout", layout, "--seed", str(seed), "--seeds", "1"]
    for name in ("build", "bound", "app_memory", "pillars", "rounds", "load", "event"):
        if value := getattr(options, name):
            words += ["--" + name.replace("_", "-"),
                      *(value if isinstance(value, list) else [str(value)])]
    return shlex.join(words + ["--capacity"] * options.capacity)


def run_seed(seed: int, deadline: float, options: argparse.Namespace) -> Trial:
    mode = options.mode[seed % len(options.mode)]
    layouts = [*LAYOUTS, *["bundles"] * (options.build / "oskr").exists()]
    layout = options.layout or random.Random(f"{seed} layout").choice(layouts)
    say(f"seed {seed}: {mode}, {layout}")
    top = Path(tempfile.mkdtemp(prefix="oskr-soak-"))
    cluster = (Members(options.build, top, mode) if layout == "hosts"
               else Bundles(options.build, top, mode) if layout == "bundles"
               else Cluster(options.build, top, mode, layout))
    cluster.options = ["--app-memory", str(options.app_memory)] * bool(options.app_memory)
    cluster.pillars = options.pillars or 0
    clocks_install(cluster, options.clock_library)
    memory = (options.app_memory or DEFAULT_MEMORY_MIB) * MIB
    trial = Trial(cluster, memory, options.bound, deadline)
    try:
        trial.start()
        (capacity if options.capacity else rounds)(trial, seed, options)
        trial.compare_replicas()
        cluster.stop(how=signal.SIGTERM)
        if isinstance(cluster, Bundles):
            cluster.compare_directories()
        for replica in range(cluster.count):
            cluster.verify(replica)
        say(f"  passed; longest wait {trial.traffic.longest_wait_s:.2f} s")
        trial.seen["passed"] += 1
    except (Failed, OSError, ValueError) as failure:
        trial.seen["failed"] += 1
        say(f"  FAILED: {failure}\n  logs:   {top}\n"
            f"  repeat: {repeat_command(seed, mode, layout, options)}")
        save_telemetry(cluster)
    finally:
        trial.traffic.closed.set()
        cluster.close()
        if not trial.seen["failed"]:
            shutil.rmtree(top)
        elif not options.keep_data:
            shutil.rmtree(cluster.disks)
    trial.seen["acknowledged writes"] = sum(model.acknowledged for model in trial.models)
    return trial


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(2, f"soak: {message} (-h lists the options)\n")


def parse_options() -> argparse.Namespace:
    parser = Parser(prog="tests/soak.sh", description=__doc__)
    add = parser.add_argument
    add("--build", type=Path, default=Path("build"), metavar="DIR", help="the programs (build)")
    add("-m", "--mode", nargs="+", metavar="MODE", help="modes that take turns (all)")
    add("--layout", choices=(*LAYOUTS, "bundles", "hosts"), help="oskr-cluster, a process per "
        "node, or `oskr start` (drawn); hosts: that on three routed subnets, which needs root")
    add("--minutes", type=float, help="end the load after this time (2, unless --seeds is given)")
    add("--seed", type=int, default=random.randrange(1000000), help="the first seed (random)")
    add("--seeds", type=int, metavar="N", help="run this many seeds, each on a new store")
    add("--rounds", type=int, metavar="N", help="rounds per seed (drawn, 1 to 8)")
    add("--load", nargs="+", choices=LOADS, metavar="NAME", help="some of: " + " ".join(LOADS))
    events = [*EVENTS, *OPERATIONS]
    add("--event", nargs="+", choices=events, metavar="NAME", help="some of: " + " ".join(events))
    add("--bound", type=float, default=5, metavar="S", help="seconds a client may wait (5)")
    add("--app-memory", type=int, metavar="MIB", help="store size; loads scale with it (256)")
    add("--pillars", type=int, metavar="N", help="run N instances on N pillars per replica (none)")
    add("--capacity", action="store_true", help="fill, overwrite, kill and read back one store "
        "per mode, instead of running rounds")
    add("--keep-going", action="store_true", help="go on with the next seed after a failure")
    add("--keep-data", action="store_true", help="keep a failed store's data beside its logs")
    options = parser.parse_args()
    for name in ("minutes", "seeds", "rounds", "bound", "app_memory", "pillars"):
        if getattr(options, name) is not None and not getattr(options, name) > 0:
            parser.error(f"--{name.replace('_', '-')} must be positive")
    hosts = options.layout == "hosts"
    programs = (["oskr"] if hosts or options.layout == "bundles"
                else ["oskr-cluster", "oskr-client", "oskr-switch"])
    for program in (*programs, "oskr-replica", "oskr-data"):
        if not (options.build / program).exists():
            parser.error(f"{options.build} has no {program}: build it, or give --build")
    if hosts and not subnets.isolate(options.build.resolve()):
        parser.error("--layout hosts makes network namespaces: run it as root")
    try:
        offered = list(described(options.build))
    except Failed as failure:
        parser.error(str(failure))
    options.mode = options.mode or offered
    if unknown := set(options.mode) - set(offered):
        parser.error(f"no mode is named {unknown.pop()}: give some of {' '.join(offered)}")
    if options.capacity and not options.seeds:
        options.seeds = len(options.mode)
    options.minutes = options.minutes or (float("inf") if options.seeds else 2)
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    deadline = time.monotonic() + 60 * options.minutes
    seen: Counter[str] = Counter()
    longest_wait_s = 0.0
    with tempfile.TemporaryDirectory(prefix="oskr-clock-") as folder:
        # Built here, so that --build can name a release that does not have it.
        Path(folder).chmod(0o755)  # on hosts, another user runs the programs
        options.clock_library = Path(folder) / "clock.so"
        subprocess.run(["cc", "-D_GNU_SOURCE", "-O2", "-shared", "-fPIC", "-o",
                        options.clock_library, Path(__file__).with_name("clock.c")], check=True)
        for seed in itertools.islice(itertools.count(options.seed), options.seeds):
            trial = run_seed(seed, deadline, options)
            seen += trial.seen
            longest_wait_s = max(longest_wait_s, trial.traffic.longest_wait_s)
            if time.monotonic() > deadline or (seen["failed"] and not options.keep_going):
                break
    passed, failed = seen.pop("passed", 0), seen.pop("failed", 0)
    print("soak:", ", ".join(f"{count} {name}" for name, count in sorted(seen.items())))
    print(f"soak: {passed} seeds passed, {failed} failed; longest wait {longest_wait_s:.2f} s")
    if seen["rounds without digests"]:
        print("soak: FAILED to compare replicas: this build's telemetry has no state_digest")
    return int(failed + seen["rounds without digests"] > 0)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
