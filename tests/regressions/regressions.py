#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Asserts that a run shows a known fault with its fix undone, and passes with the fix.

The fields of a case in cases.toml:

    file, fixed  the expression that fixes the fault
    faulty       what replaces it when a program of this directory runs with OSKR_UNFIXED=" CASE "
    failure      part of the message with which the run must then fail
    views        instead: only then does it reach this view, as when bft/churn.h rescues it
    seconds      instead: only then does it take so much simulated time
    also         other cases, separated by spaces, whose fixes would hide the fault and are
                 undone too
    run, seed    the simulator's options
    faults       its schedule, if the seed is not to draw one; a long one is in schedules/
    suite        instead of these three: unit_SUITE.c has a story with the name of the case
    long         true: it takes over five CPU seconds, and runs in the tier long

An entry with neither `run` nor `suite` is no test, and serves only in `also`.

A change to a protocol or to the simulator can move a seed away from its fault. Then give SEEDS to
try that many from `seed` on, or write a story.

    regressions.py names TIER | files | rewrite FILE | check BUILD/tests/regressions CASE [SEEDS]
"""
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

CASES = tomllib.loads(Path(__file__).with_name("cases.toml").read_text(encoding="utf-8"))
ROOT = Path(__file__).resolve().parents[2]
PRELUDE = """#include <stdlib.h>
#include <string.h>
#define UNFIXED(name) (getenv("OSKR_UNFIXED") && strstr(getenv("OSKR_UNFIXED"), " " name " "))
#line 1
"""


def names(tier):
    print(*(name for name, case in CASES.items()
            if {"run", "suite"} & {*case} and case.get("long", False) == (tier == "long")))


def rewrite(file):
    text = (ROOT / file).read_text(encoding="utf-8")
    for name, case in CASES.items():
        if case["file"] == file:
            text = text.replace(case["fixed"],
                                f'(UNFIXED("{name}") ? ({case["faulty"]}) : ({case["fixed"]}))')
    print(PRELUDE + text)


def run(folder, name, seed, unfixed):
    case = CASES[name]
    command = [Path(folder).resolve() / f"{case.get('suite', 'sim')}-unfixed"]
    script = ""
    file = Path(__file__).with_name("schedules") / f"{name}.schedule"
    faults = file.read_text(encoding="utf-8") if file.exists() else case.get("faults")
    if faults is not None:
        script = f"arguments {case['run']} --seed {seed}\n{faults}"
        command += ["--replay", "/dev/stdin", "--no-shrink"]
    elif "run" in case:
        command += [*case["run"].split(), "--seed", str(seed), "--no-shrink"]
    undone = f" {name} {case.get('also', '')} " if unfixed else ""
    return subprocess.run(
        command, input=script, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        env={**os.environ, "OSKR_STORY": name, "OSKR_UNFIXED": undone}, check=False)


def shows_fault(case, done):
    if "views" in case:
        return int(re.search(r" view (\d+) faults ", done.stdout)[1]) >= case["views"]
    if "seconds" in case:
        return float(re.search(r" virtual (\S+) s", done.stdout)[1]) >= case["seconds"]
    return done.returncode != 0 and case["failure"] in done.stdout


def check(folder, name, seeds=1):
    case = CASES[name]
    if case["fixed"] not in (ROOT / case["file"]).read_text(encoding="utf-8"):
        sys.exit(f"{case['file']} no longer has '{case['fixed']}': update cases.toml")
    first = case.get("seed", 1)
    for seed in range(first, first + int(seeds)):
        faulty = run(folder, name, seed, unfixed=True)
        print(faulty.stdout, flush=True)
        if shows_fault(case, faulty):
            break
    else:
        sys.exit(f"{name}: without the fix, the run does not show the fault")
    fixed = run(folder, name, seed, unfixed=False)
    if fixed.returncode != 0 or shows_fault(case, fixed):
        sys.exit(f"{fixed.stdout}{name}: the run fails with the fix, too")


if __name__ == "__main__":
    {"names": names,
     "files": lambda: print(*sorted({case["file"] for case in CASES.values()})),
     "rewrite": rewrite, "check": check}[sys.argv[1]](*sys.argv[2:])
