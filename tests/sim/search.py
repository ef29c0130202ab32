#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs oskr-sim --search on every mode, or measures which broken rules it finds.

A search is told only the mode. A broken rule counts as found if the recorded failure repeats, and
the same faults pass with nothing broken. Exit status: 0 all is well; 1 a mode fails or misses a
limit, or too few rules are found; 2 usage.
"""
import argparse
import pathlib
import re
import subprocess
import sys
import zlib
from typing import NoReturn


def run(args: argparse.Namespace, *words: object) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([args.program, *map(str, words)], check=False, text=True,
                          capture_output=True, errors="replace")
    if done.returncode == 2:
        raise OSError(done.stderr.strip())
    return done


def search(args: argparse.Namespace, mode: str, *words: object) -> tuple[str, str]:
    """Returns the output, and the failure or an empty string."""
    budget = ["--phases", args.phases] if args.phases else ["--seconds", args.seconds]
    done = run(args, "-m", mode, "--search", *budget, *words)
    failure = re.search(r"^FAILED: (.*)", done.stdout, re.M)
    if done.returncode != 0 and failure is None:
        raise OSError(f"the search of {mode} ends with status {done.returncode}")
    return done.stdout, failure[1] if failure else ""


def chosen(args: argparse.Namespace, listing: str) -> list[list[str]]:
    rows = [line.split()[:2] for line in run(args, listing).stdout.splitlines()]
    rows = [row for row in rows if re.search(args.only, " ".join(row))]
    if not rows:
        raise OSError(f"nothing in {args.program} {listing} matches --only")
    return rows


def modes(args: argparse.Namespace) -> bool:
    clean = True
    for mode, in chosen(args, "--modes"):
        if "swarm" not in run(args, "-m", mode, "--presets").stdout.split():
            continue
        log, failure = search(args, mode, "--seed", args.seed,
                              "--record", args.output / f"{mode}.schedule",
                              *([] if args.phases else ["--limits"]))
        print(f"{mode}: {log}", flush=True)
        clean &= not failure
    return clean


def doubt(args: argparse.Namespace, record: pathlib.Path, rule: str) -> str:
    """Why a failure says nothing about the rule, or an empty string."""
    if run(args, "--replay", record).returncode == 0:
        return "DOES NOT REPEAT: "
    intact = record.with_suffix(".intact")
    intact.write_text(record.read_text().replace(f" --break {rule}", ""))
    if run(args, "--replay", intact).returncode != 0:
        return "FAILS WITH NOTHING BROKEN, TOO: "
    intact.unlink()
    return ""


def mutants(args: argparse.Namespace) -> bool:
    rules = chosen(args, "--rules")
    found = 0
    print(f"{'rule':30} {'mode':16} {'phases':>6} {'CPU s':>6}  failure")
    for rule, mode in rules:
        record = args.output / f"{mode}-{rule}.schedule"
        # With one seed, all rules of a mode would meet the same few clusters.
        seed = args.seed + zlib.crc32(rule.encode()) % 10000
        log, failure = search(args, mode, "--seed", seed, "--break", rule, "--no-shrink",
                              "--record", record)
        remark = doubt(args, record, rule) if failure else "NOT FOUND"
        found += not remark
        phases, seconds = re.findall(r"phases (\d+) .* cpu (\S+) s", log)[0]
        print(f"{rule:30} {mode:16} {phases:>6} {seconds:>6}  {remark}{failure:.70}", flush=True)
    print(f"found {found} of {len(rules)} ({found / len(rules):.0%})")
    return bool(100 * found >= args.percent * len(rules))


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(2, f"{self.prog}: {message}\n")


def main() -> int:
    parser = Parser(description=__doc__)
    parser.add_argument("subject", choices=["modes", "mutants"])
    parser.add_argument("--program", default="build/tests/sim/sim-mutants", help="(%(default)s)")
    parser.add_argument("--only", default="", metavar="REGEX", help="of 'MODE' or 'RULE MODE'")
    parser.add_argument("--seconds", type=int, default=300, help="of CPU time each (%(default)s)")
    parser.add_argument("--phases", type=int, help="each, instead; limits may then be missed")
    parser.add_argument("--seed", type=int, default=1, help="(%(default)s)")
    parser.add_argument("--percent", type=int, default=90, help="of rules to find (%(default)s)")
    parser.add_argument("--output", type=pathlib.Path, default="build/search",
                        help="folder for schedules and diagrams (%(default)s)")
    args = parser.parse_args()
    try:
        args.output.mkdir(parents=True, exist_ok=True)
        return 0 if (modes if args.subject == "modes" else mutants)(args) else 1
    except (OSError, re.error) as error:
        parser.error(str(error))


if __name__ == "__main__":
    sys.exit(main())
