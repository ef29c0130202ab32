#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the traces that pages show, and holds each line of a page against what is printed today."""

import argparse
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Dict, List, NamedTuple, Tuple

# A command that prints a trace: in a block of its own, or inside a sentence.
COMMAND = re.compile(r"((?:    [^\n]*\n)*    build/oskr-sim [^\n]*--trace\n|"
                     r"`build/oskr-sim [^`]*--trace`)")
LINE = re.compile(r" *([\d.]+) ms +(?:(\w+) -> ((?:(?:[a-z]\d+|all) )+) *([A-Z][A-Z-]*)"
                  r"(?: +(view \d+ seq \d+))?|-- (replica \d+ executes position \d+))")
# Delays are drawn, and another draw is no other story.
CLOSE_MS = 0.1


class Event(NamedTuple):
    """A message to one receiver, or an execution (no receiver)."""

    sender: str
    receiver: str
    what: str
    place: str


def events_read(text: str) -> List[Tuple[float, Event]]:
    """The events of a trace, or of a line of a page, each with its time."""
    events = []
    for line in text.splitlines():
        found = LINE.match(line)
        if found and found[6]:
            events.append((float(found[1]), Event("", "", found[6], "")))
        elif found:
            events += [(float(found[1]), Event(found[2], receiver, found[4], found[5] or ""))
                       for receiver in found[3].split()]
    return events


def happened(time_ms: float, told: Event, trace: Dict[Event, List[float]]) -> bool:
    """Whether the trace has the event near this time; it cannot be told twice."""
    for event, times in trace.items():
        if (event._replace(place=told.place and event.place) != told
                and not (told.receiver == "all" and event[::2] == told[::2])):
            continue
        near = [time for time in times if abs(time - time_ms) <= CLOSE_MS]
        if near:
            times.remove(near[0])
            return True
    return False


def trace_make(command: str, program: pathlib.Path) -> Dict[Event, List[float]]:
    """Runs a page's command in a folder of its own; what it writes to /tmp goes there, too."""
    with tempfile.TemporaryDirectory() as place:
        (pathlib.Path(place) / "build").mkdir()
        (pathlib.Path(place) / "build/oskr-sim").symlink_to(program)
        done = subprocess.run(
            ["bash", "-euc", command.strip("`").replace("\n", " ") if command[0] == "`"
             else command.replace("/tmp/", "./")],
            cwd=place, stdout=subprocess.PIPE, check=False, text=True, timeout=60)
    if done.returncode != 0:
        print(f"exit status {done.returncode}: {command.strip()}")
    trace: Dict[Event, List[float]] = {}
    for time_ms, event in events_read(done.stdout):
        trace.setdefault(event, []).append(time_ms)
    return trace


def page_check(page: pathlib.Path, program: pathlib.Path) -> Tuple[int, int]:
    """Prints a page's lines that do not hold; returns how many lines there are, and of these."""
    lines = wrong = 0
    whole = page.read_text(encoding="utf-8")
    parts = COMMAND.split(whole)
    for command, text in zip(parts[1::2], parts[2::2]):
        # The first block behind it; most commands of other blocks show no trace.
        block = re.search(r"(?:^    [^\n]*\n)+", text, re.MULTILINE)
        shown = [line for line in block[0].splitlines() if LINE.match(line)] if block else []
        if not shown:
            continue
        trace = trace_make(command, program)
        for line in shown:
            lines += 1
            if not all([happened(time_ms, event, trace) for time_ms, event in events_read(line)]):
                wrong += 1
                print(f"{page}: this does not happen now: {line.strip()}")
    orphans = sum(1 for line in whole.splitlines() if LINE.match(line)) - lines
    if orphans > 0:
        print(f"{page}: {orphans} lines of a trace have no command before them that prints it")
    return lines + orphans, wrong + orphans


def main() -> int:
    """Checks all pages, or those named."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=pathlib.Path, help="oskr-sim")
    parser.add_argument("pages", type=pathlib.Path, nargs="*", help="by default all of docs/")
    arguments = parser.parse_args()
    docs = pathlib.Path(__file__).resolve().parent.parent / "docs"
    results = [page_check(page, arguments.program.resolve())
               for page in arguments.pages or sorted(docs.rglob("*.md"))]
    lines, wrong = (sum(column) for column in zip(*results))
    pages = sum(1 for result in results if result[0] > 0)
    print(f"traces: {lines - wrong} of {lines} lines on {pages} pages hold")
    return 0 if lines > 0 and wrong == 0 else 1


if __name__ == "__main__":
    sys.exit(main())
