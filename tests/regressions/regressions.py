#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a seed that once found a fault, and asserts that it still reaches its case.

In cases.toml, `fixed` is the expression in `file` that mended the fault, and `faulty` what stood
there before. sim-unfixed is built from copies of these files in which OSKR_UNFIXED=CASE selects
the latter. `seed`, with the options `run`, must pass. With the fix undone it must fail, or at
least take another course (its hash differs): then the fix has acted in that run. If a case
has `faults`, they are the schedule of the run, and the seed draws none. own_loss.c explains
`own_lost`.

A change to a protocol or to the simulator can move a seed away from its case. The following seeds
are then tried, and the test prints the one to write into cases.toml.

    regressions.py names | files | rewrite FILE | check SIM_UNFIXED CASE [SEEDS]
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
#define UNFIXED(name) (getenv("OSKR_UNFIXED") && strcmp(getenv("OSKR_UNFIXED"), name) == 0)
#line 1
"""


def rewrite(file):
    text = (ROOT / file).read_text(encoding="utf-8")
    for name, case in CASES.items():
        if case["file"] == file:
            text = text.replace(case["fixed"],
                                f'(UNFIXED("{name}") ? ({case["faulty"]}) : ({case["fixed"]}))')
    print(PRELUDE + text)


def simulate(program, script, unfixed):
    """The run's hash; None if it failed."""
    words = ["--replay", "/dev/stdin"] if "\nfault " in script else script.split()[1:]
    done = subprocess.run([program, *words, "--no-shrink"], input=script, text=True,
                          capture_output=True, env={**os.environ, "OSKR_UNFIXED": unfixed},
                          check=False)
    if done.returncode != 0:
        print(*done.stdout.splitlines()[:2], done.stderr, sep="\n", end="")
        return None
    return re.search(r" hash (\w+)", done.stdout)[1]


def check(program, name, seeds=200):
    case = CASES[name]
    if case["fixed"] not in (ROOT / case["file"]).read_text(encoding="utf-8"):
        sys.exit(f"{case['file']} no longer has '{case['fixed']}': update cases.toml")
    os.environ["OSKR_OWN_LOST"] = case.get("own_lost", "")
    for seed in range(case["seed"], case["seed"] + int(seeds)):
        script = f"arguments {case['run']} --seed {seed}\n{case.get('faults', '')}"
        if (fixed := simulate(program, script, "")) is None:
            sys.exit(f"this run fails: {script}")
        if (faulty := simulate(program, script, name)) != fixed:
            print(f"{name}: without the fix, seed {seed} {'differs' if faulty else 'fails'}")
            return
    sys.exit(f"{name}: none of {seeds} seeds reaches the case")


if __name__ == "__main__":
    {"names": lambda: print(*CASES),
     "files": lambda: print(*sorted({case["file"] for case in CASES.values()})),
     "rewrite": rewrite, "check": check}[sys.argv[1]](*sys.argv[2:])
