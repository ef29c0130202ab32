# SPDX-License-Identifier: Apache-2.0
"""The runner: things to measure take turns, repeat after repeat, and medians count.

Repeats are the outermost loop, so that a slow spell of the machine touches everything alike.
"""

import hashlib
import json
import math
import os
import re
import statistics
import sys
import time
import zlib
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any

from harness import cli, output, runs
from harness.runs import Result

START_S = 0.5  # what a run usually takes beside the time that it is asked for


def median(values: Iterable[Any]) -> Any:
    """Of those that are numbers; None without any."""
    known = [value for value in values if isinstance(value, (int, float))]
    return statistics.median(known) if known else None


def interval(values: Sequence[float]) -> tuple[float, float] | None:
    """The median's 95 % confidence interval, by order statistics; None for under 6 values."""
    ordered, count, rank = sorted(values), len(values), 0
    while 40 * sum(math.comb(count, below) for below in range(rank + 1)) <= 2 ** count:
        rank += 1
    return (ordered[rank - 1], ordered[-rank]) if rank else None


def slug(title: str, most: int | None = 80) -> str:
    """For a file's name."""
    return re.sub(r"[^a-z0-9]+", "-", title.lower().replace("-t ", "t"))[:most]


class Measure:
    """One thing that is measured again and again, and its results."""

    def __init__(self, title: str, act: Callable[[], Any], estimate_s: float = 1,
                 command: Sequence[str] = ()) -> None:
        self.title = title
        self.series = title  # the curve or row that it belongs to
        self.act = act
        self.estimate_s = estimate_s
        self.command = runs.shown(command)
        # All that a kept result depends on, as it is now. None: unknown, so nothing is reused.
        self.identity: Callable[[], object] = lambda: None
        self.by_repeat: dict[int, Any] = {}
        self.errors: dict[int, str] = {}  # by repeat

    @property
    def results(self) -> list[Any]:
        return list(self.by_repeat.values())

    def values(self, field: str) -> list[Any]:
        return [result.get(field) for result in self.results]

    def median(self, field: str) -> Any:
        return median(self.values(field))

    def warnings(self) -> dict[str, str]:
        """Those of any run, by their kind."""
        return {kind: text for one in self.values("warnings") for kind, text in (one or {}).items()}

    def medians(self) -> Result:
        """The run of middle throughput, with each number replaced by the median of all runs."""
        ordered = sorted(self.results, key=lambda result: float(result.get("throughput", 0)))
        return {field: self.median(field) if isinstance(value, float) else value
                for field, value in ordered[len(ordered) // 2].items()} | {
                    "warnings": self.warnings()}


def load_words(options: cli.Options) -> list[str]:
    return ["-d", f"{options.seconds:g}", "--warm", f"{options.warm:g}"]


def program_of(options: cli.Options) -> str:
    return "oskr-testbed" if options.simulated else "oskr-cluster"


def command_of(options: cli.Options, arguments: Sequence[str]) -> list[str]:
    network = ["--network", options.network] if options.network else []
    return runs.command_of(options.build / program_of(options), options.eal,
                           [*arguments, *network, *options.extra])


def cluster(options: cli.Options, words: Sequence[str], needs: Sequence[str] = (),
            **changes: object) -> Measure:
    """A cluster's run. `words` begin with the mode; `changes` replace options, such as `seconds`.

    Its result must have positive numbers in the fields `needs`.
    """
    options = cli.Options(**{**vars(options), **changes})
    command = command_of(options, ["-m", *words, *load_words(options)])
    run_s = options.seconds + options.warm

    def act() -> Result:
        result = runs.run_cluster(command, None if options.simulated else run_s)
        return runs.require_numbers(runs.shown(command), result, *needs)

    return Measure(" ".join(words), act, run_s + START_S, command)


def bench(options: cli.Options, *words: str, eal: Sequence[str] | None = None) -> Measure:
    """A microbenchmark's first result."""
    title = "bench " + " ".join(words)
    return Measure(title, lambda: runs.require_numbers(
        title, runs.run_bench(options.build, eal or options.eal, words)[0], "ops_per_s"))


def local(options: cli.Options, title: str, words: Sequence[str]) -> Measure:
    """A run of processes by deploy/local.sh."""
    load = ["-t", str(options.clients), *load_words(options)]
    return Measure(title, lambda: runs.run_local(options.build, words, load, options.seconds),
                   options.seconds + options.warm + 4, ["deploy/local.sh", *words, "--", *load])


class Kept:
    """Finished runs as files, keyed by their inputs and repeat, so that a command can resume."""

    def __init__(self, folder: Path, fresh: bool, build: Path) -> None:
        self.folder = folder
        self.fresh = fresh
        # For readers of the files; the key alone decides what is reused.
        self.programs = {name: zlib.crc32((build / name).read_bytes())
                         for name in ("oskr-cluster", "oskr-testbed") if (build / name).is_file()}

    def key(self, measure: Measure) -> str:
        identity = measure.identity() or os.urandom(16).hex()
        return hashlib.sha256(json.dumps(identity, sort_keys=True).encode()).hexdigest()

    def file(self, measure: Measure, repeat: int, key: str) -> Path:
        return self.folder / f"{slug(measure.title)}-{key[:10]}-{repeat}.json"

    def read(self, measure: Measure, repeat: int, key: str) -> tuple[Any, str] | None:
        """The result, and when it was measured."""
        try:
            record = json.loads(self.file(measure, repeat, key).read_text())
            usable = record["key"] == key and not self.fresh
            return (record["result"], record["finished"]) if usable else None
        except (OSError, ValueError, KeyError, TypeError):
            return None

    def write(self, measure: Measure, repeat: int, key: str) -> None:
        """`key` is from before the run. A run whose inputs changed meanwhile is never reused."""
        output.write_json(self.file(measure, repeat, key), {
            "key": key if key == self.key(measure) else "", "command": measure.command,
            "repeat": repeat, "finished": time.strftime("%Y-%m-%d %H:%M"),
            "programs": self.programs, "result": measure.by_repeat[repeat]})


class Runner:
    """Runs measures and shows the progress. By default the first failure ends the command."""

    def __init__(self, keep_going: bool = False, tries: int = 1) -> None:
        """More `tries` are for runs so short that one stall of the machine can spoil them."""
        self.tries = tries
        self.keep_going = keep_going
        self.kept: Kept | None = None
        self.reused: list[str] = []  # when each run that was found had been measured
        self.wanted: Callable[[Measure], bool] = lambda measure: True  # asked before each run
        self.done: Callable[[Measure, int], None] = lambda measure, repeat: None  # told after it
        self.require: Callable[[Any], None] = lambda result: None  # may raise RunFailed
        self.failures: list[str] = []
        self.count = 0  # of runs that were tried or found
        self.spent_s = self.estimated_s = 0.0

    def run(self, measures: Iterable[Measure], repeats: int) -> None:
        """Runs each measure until it has been tried `repeats` times."""
        unique = list(dict.fromkeys(measures))
        due = [(measure, repeat) for repeat in range(1, repeats + 1) for measure in unique
               if repeat not in measure.by_repeat and repeat not in measure.errors]
        try:
            for index, (measure, repeat) in enumerate(due):
                if not self.wanted(measure):
                    continue
                self.count += 1
                key = self.kept.key(measure) if self.kept else ""
                if self.kept and (found := self.kept.read(measure, repeat, key)):
                    measure.by_repeat[repeat] = found[0]
                    self.reused.append(found[1])
                    continue
                pace = self.spent_s / self.estimated_s if self.estimated_s else 1
                left_s = round(pace * sum(later.estimate_s for later, _ in due[index:]))
                status(f"[{index + 1}/{len(due)}, {left_s // 60}:{left_s % 60:02d} left] "
                       f"{measure.title}" + f" (repeat {repeat} of {repeats})" * (repeats > 1))
                self.once(measure, repeat, key)
        except KeyboardInterrupt:
            if self.kept and not self.kept.fresh:
                raise KeyboardInterrupt(f"finished runs are kept in {self.kept.folder}: the same "
                                        "command resumes") from None
            raise

    def checked(self, measure: Measure) -> Any:
        result = measure.act()
        self.require(result)
        return result

    def attempt(self, measure: Measure) -> Any:
        for _ in range(self.tries - 1):
            try:
                return self.checked(measure)
            except runs.RunFailed as error:
                status("")
                cli.warn(f"{error}; trying again")
        return self.checked(measure)

    def once(self, measure: Measure, repeat: int, key: str) -> None:
        begin = time.monotonic()
        try:
            try:
                measure.by_repeat[repeat] = self.attempt(measure)
            finally:
                status("")
                self.spent_s += time.monotonic() - begin
                self.estimated_s += measure.estimate_s
        except runs.RunFailed as error:
            if not self.keep_going:
                raise
            measure.errors[repeat] = str(error)
            self.failures.append(str(error))
            cli.warn(error)
            return
        if self.kept:
            self.kept.write(measure, repeat, key)
        self.done(measure, repeat)

    def reuse(self) -> str:
        return (f"{len(self.reused)} of {self.count} runs were reused, the oldest from "
                f"{min(self.reused)}; --fresh measures them again") if self.reused else ""

    def end(self) -> int:
        """The exit status."""
        if self.reused:
            cli.warn(self.reuse())
        if self.failures:
            cli.warn(f"{len(self.failures)} of {self.count} runs failed")
        return 1 if self.failures else 0


def take(measures: Iterable[Measure], repeats: int) -> None:
    """Runs everything; the first failure raises RunFailed."""
    Runner().run(measures, repeats)


def status(line: str) -> None:
    """On a terminal each line replaces the last."""
    if sys.stderr.isatty():
        sys.stderr.write("\r\033[K" + line[:terminal_columns() - 1])
    elif line:
        sys.stderr.write(line + "\n")
    sys.stderr.flush()


def terminal_columns() -> int:
    try:
        return max(40, os.get_terminal_size(sys.stderr.fileno()).columns)
    except OSError:
        return 100
