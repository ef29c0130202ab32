#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints what random seeds alone reach: branches, and conditions of bounded resources.

Builds oskr-sim for gcov and runs every mode, without scenarios or unit tests. Exit status:
0 all is well; 1 a seed failed, or a condition was missed or wrongly reached; 2 usage.
"""
import argparse
import collections
import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
MEASURED = re.compile(
    r"protocols/[^/]+(?=/)|"
    r"engine/\w+/(state|undo|transfer|journal|archive|retention|snapshot|durable)")
# Conditions that no run within the fault model may reach, and why.
IMPOSSIBLE = {
    "state.checkpoints_dropped": "the undo log has room for every checkpoint of a full log",
    "retention.oversized": "half of the journal is reserved for a restatement",
    "retention.incomplete": "protocols restate every batch above the stable checkpoint",
    "replica.transfers_failed": "a checkpoint's digest covers its position",
}


def output(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def build(folder: pathlib.Path) -> str:
    if not (folder / "build.ninja").exists():
        output("meson", "setup", str(folder), str(ROOT), "--buildtype=plain", "-Db_coverage=true")
    output("ninja", "-C", str(folder), f"-j{os.cpu_count() or 1}", "oskr-sim")
    for old in folder.rglob("*.gcda"):
        old.unlink()
    return str(folder / "oskr-sim")


def simulate(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, check=False, stdout=subprocess.PIPE, text=True)


def print_branches(folder: pathlib.Path, lines: bool) -> None:
    """Leaves out the lines of assertions, whose failing branches no run may take."""
    parts: dict[str, list[bool]] = collections.defaultdict(list)
    data = [str(path) for path in sorted(folder.glob("lib*.p/*.gcda"))]
    for document in output("gcov", "-b", "--json-format", "--stdout", *data).splitlines():
        for file in json.loads(document)["files"]:
            path = (folder / file["file"]).resolve()
            name = os.path.relpath(path, ROOT)
            part = MEASURED.match(name)
            if part is None or path.suffix != ".c":
                continue
            source = path.read_text().splitlines()
            for line in file["lines"]:
                text = source[line["line_number"] - 1].strip()
                if text.startswith(("check(", "debug_check(")):
                    continue
                taken = [branch["count"] > 0 for branch in line["branches"]]
                parts[part[0]] += taken
                if lines and not all(taken):
                    print(f"{name}:{line['line_number']}: {text}")
    for name, taken in sorted(parts.items()):
        print(f"{name:32} {sum(taken):5} of {len(taken):5} branches "
              f"{sum(taken) / max(len(taken), 1):6.1%}")


def print_conditions(log: str) -> bool:
    counts: dict[str, int] = collections.defaultdict(int)
    for name, number in re.findall(r"^condition (\S+) (\d+)$", log, re.MULTILINE):
        counts[name] += int(number)
    for name, count in sorted(counts.items()):
        remark = "" if count else "NOT REACHED"
        if name in IMPOSSIBLE:
            remark = ("REACHED, although " if count else "impossible: ") + IMPOSSIBLE[name]
        print(f"{name:32} {count:10}  {remark}".rstrip())
    return all((count == 0) == (name in IMPOSSIBLE) for name, count in counts.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build-coverage", help="folder (%(default)s)")
    parser.add_argument("--seeds", type=int, default=200, help="per mode and preset (%(default)s)")
    parser.add_argument("--presets", default="swarm swarm-lies all", help="(%(default)s)")
    parser.add_argument("--lines", action="store_true", help="list lines with a missed branch")
    args = parser.parse_args()
    folder = pathlib.Path(args.build).resolve()
    program = build(folder)
    commands = [
        [program, "-m", mode, "--faults", preset, "--seeds", str(args.seeds), "--conditions",
         "--audit-every", "64", "--quiet", "--no-shrink"]
        for mode in output(program, "--modes").split()
        for preset in output(program, "-m", mode, "--presets").split()
        if preset in args.presets.split()]
    if not commands:
        parser.exit(2, "coverage.py: no such preset; see oskr-sim -m pbft --presets\n")
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = list(pool.map(simulate, commands))
    print_branches(folder, args.lines)
    complete = print_conditions("".join(run.stdout for run in runs))
    failed = [run for run in runs if run.returncode != 0]
    for run in failed:
        print("FAILED:", *run.args)
    return 0 if complete and not failed else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"coverage.py: {error}", file=sys.stderr)
        sys.exit(2)
