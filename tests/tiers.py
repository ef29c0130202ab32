#!/usr/bin/env -S python3 -B
# SPDX-License-Identifier: Apache-2.0
"""Builds and runs the meson tests of some tiers; tests/run.sh calls it.

A test is in the tier `ci` or `long` if it is in the meson suite of that name, or if tiers.toml
says so. Tests of mutants need a build of their own, and are never in the tier `first`; all others
are. The tier `long` has groups, for the shards of run.sh.
"""
import argparse
import fnmatch
import functools
import json
import os
import re
import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tiers_check

HERE = Path(__file__).resolve().parent
TIERS = ["first", "ci", "long"]
MOVED = tomllib.loads((HERE / "tiers.toml").read_text(encoding="utf-8"))
CPUS = len(os.sched_getaffinity(0))
# These queues run side by side, each with so many tests at a time. Benchmarks poll and take
# hugepages; other tests of whole programs mostly wait, and need memory for a cluster each.
WIDTHS = {"computing": CPUS, "e2e": 3, "benchmark": 1}
# A timeout only ends a test that hangs: it must allow for the other queues, and for other load.
TIMEOUT_FACTOR = 4


class Build:
    def __init__(self, folder):
        self.folder = folder.resolve()
        subprocess.run(["ninja", "-C", folder, "--quiet", "build.ninja"], check=True,
                       stdout=sys.stderr)
        self.targets = {target["id"]: target for target in self.read("targets")}
        self.sanitized = any(option["name"] == "b_sanitize" and option["value"] != "none"
                             for option in self.read("buildoptions"))
        self.tests = self.read("tests")
        for test in self.tests:
            test["suite"] = {suite.split(":")[-1] for suite in test["suite"]}

    def read(self, name):
        return json.loads((self.folder / f"meson-info/intro-{name}.json").read_text())

    def tier(self, test):
        for tier in "long", "ci":
            patterns = MOVED[tier] + (MOVED["ci"] + MOVED["long-if-sanitized"]) * self.sanitized
            if tier in test["suite"] or any(fnmatch.fnmatch(test["name"], pattern)
                                            for pattern in patterns):
                return tier
        return "ci" if any(map(has_mutants, map(self.targets.get, test["depends"]))) else "first"

    def compile(self, tests):
        """Scripts find the programs by themselves, so they get all but those of other tests."""
        wanted = [self.targets[name] for test in tests for name in test["depends"]]
        if any(queue_of(test) != "computing" for test in tests):
            wanted += [target for target in self.targets.values() if target["build_by_default"]
                       and not re.match(rf"{re.escape(str(HERE))}/(?!next/)", target["defined_in"])]
        files = {os.path.relpath(target["filename"][0], self.folder) for target in wanted}
        return subprocess.call(["ninja", "-C", self.folder, "build.ninja", *sorted(files)])

    def run(self, tests):
        """Leaves the results in meson-logs/queue-*.json."""
        def drain(queue):
            names = [test["name"] for test in tests if queue_of(test) == queue]
            return bool(names) and subprocess.call(
                ["meson", "test", "-C", self.folder, "--no-rebuild", "--print-errorlogs",
                 f"--logbase=queue-{queue}", f"--num-processes={WIDTHS.get(queue, 1)}",
                 f"--timeout-multiplier={TIMEOUT_FACTOR}", *names]) != 0

        for log in self.folder.glob("meson-logs/queue-*"):
            log.unlink()
        with ThreadPoolExecutor(len(WIDTHS)) as pool:
            failed = list(pool.map(drain, WIDTHS))
        return int(any([*failed, drain("alone")]))

    def sources(self, test):
        """The files in tests/ of the programs that it depends on."""
        files = [Path(source).resolve() for target in map(self.targets.get, test["depends"])
                 if target["type"] == "executable"
                 for part in target["target_sources"] for source in part.get("sources", [])]
        return [file for file in files if HERE in file.parents]

    def has_scenarios(self, test):
        """Only these read OSKR_ONE_SEED."""
        return len(test["cmd"]) == 1 and any(
            includes(file, "scenario_rig.h") for file in self.sources(test))

    def words(self, test):
        """The upper-case names in a test's arguments, and in the code of its own program."""
        text = " ".join(test["cmd"])
        if any(target["filename"][0] == test["cmd"][0] and has_mutants(target)
               for target in map(self.targets.get, test["depends"])):
            for file in self.sources(test):
                text += re.sub(r"(?s)/\*.*?\*/|\bRULE\(\w+\)", " ", file.read_text())
        return set(re.findall(r"\b[A-Z][A-Z0-9_]+\b", text))

    def mutants(self, tests):
        """A test that names a RULE() breaks it, and fails unless that is noticed."""
        rules = tiers_check.rules()
        for tier in TIERS:
            caught = rules & {word for test in tests if self.tier(test) == tier
                              for word in self.words(test)}
            rules -= caught
            print(f"{tier}: {len(caught)}", *sorted(caught))
        print(f"in no tier: {len(rules)}", *sorted(rules))

    def check(self, _):
        return "\n".join(tiers_check.faults(self, MOVED)) or None

    def list(self, tests):
        for test in tests:
            group = group_of(test) if self.tier(test) == "long" else ""
            print(f"{self.tier(test):6}{queue_of(test):10}{test['name']:40} {group}".rstrip())


def has_mutants(target):
    return any("-DBFT_MUTANTS" in part["parameters"] for part in target["target_sources"])


@functools.cache
def includes(file, header):
    """Also through other files in tests/."""
    return file.name == header or any(
        includes(path, header) for name in re.findall(r'^#include "(.*)"', file.read_text(), re.M)
        for path in (file.parent / name, HERE.parent / name)
        if HERE in path.parents and path.exists())


def group_of(test):
    return next(group for group, patterns in MOVED["groups"].items()
                if any(fnmatch.fnmatch(test["name"], pattern) for pattern in patterns))


def queue_of(test):
    if not test["is_parallel"] or test["name"] in MOVED["alone"]:
        return "alone"
    if "benchmark" in test["suite"]:
        return "benchmark"
    is_script = any(word.endswith(".py") for word in test["cmd"]) and "sim" not in test["suite"]
    return "e2e" if "e2e" in test["suite"] or is_script else "computing"


def share(text):
    first, step = map(int, text.split("/"))
    if not 1 <= first <= step:
        raise ValueError
    return first, step


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["list", "compile", "run", "mutants", "check"],
                        help="mutants: the rules that each tier is the first to break; "
                        "check: fails if some test, story or rule is in no tier")
    parser.add_argument("build", type=Path)
    parser.add_argument("--tiers", nargs="+", choices=TIERS, default=TIERS)
    parser.add_argument("--group", choices=list(MOVED["groups"]), help="of the tier long")
    parser.add_argument("--share", default=(1, 1), type=share, metavar="K/N",
                        help="only every N-th test, from the K-th on")
    parser.add_argument("--scenarios", action="store_true", help="only suites of scenarios")
    parser.add_argument("--suite", nargs="+", help="only tests of these meson suites")
    parser.add_argument("--no-suites", nargs="+", default=[], metavar="SUITE")
    parser.add_argument("--match", default="", metavar="REGEX", help="only tests with such names")
    options = parser.parse_args()
    build = Build(options.build)
    tests = [
        test for test in build.tests if build.tier(test) in options.tiers and
        not (options.suite and test["suite"].isdisjoint(options.suite)) and
        test["suite"].isdisjoint(options.no_suites) and
        options.group in (None, group_of(test)) and
        (not options.scenarios or build.has_scenarios(test)) and
        re.search(options.match, test["name"])]
    tests = tests[options.share[0] - 1::options.share[1]]
    if not tests and not options.match:
        sys.exit(f"tiers: {options.build} has no such test")
    return getattr(build, options.action)(tests)


if __name__ == "__main__":
    sys.exit(main())
