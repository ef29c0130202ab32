#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that each directory includes only those below it in the table of ARCHITECTURE.md,
and that only the store includes the store.

Reads file names from standard input and prints one line per violation. Part of tests/tidy.sh.
"""
import re
import sys
from pathlib import Path

INCLUDE = re.compile(r'\s*#\s*include\s*"([^"]*/[^"]*)"')
ROW = re.compile(r"^\| `([\w/]+/)` \|", re.MULTILINE)
LAYERED = ("config/", "crypto/", "engine/", "lcore/", "perf/attack/", "perf/testbed/", "protocols/")
STORE = ("crypto/tls", "engine/liboskr/", "engine/store/", "lcore/main/oskr.c", "lcore/store/")


def row_of(name: str, layers: list[str]) -> int:
    """The row of the innermost directory that contains the file, or -1."""
    return max(((len(layer), row) for row, layer in enumerate(layers) if name.startswith(layer)),
               default=(0, -1))[1]


def violations(name: str, layers: list[str]) -> list[str]:
    own = row_of(name, layers)
    if own < 0:
        return [f"{name}: its directory is not in the table of ARCHITECTURE.md"]
    found = []
    for number, line in enumerate(Path(name).read_text("utf-8").splitlines(), 1):
        if not (match := INCLUDE.match(line)):
            continue
        if match[1].startswith(STORE) and not name.startswith(STORE):
            found.append(f"{name}:{number}: only the store may include {match[1]}")
        elif row_of(match[1], layers) < own:
            found.append(f"{name}:{number}: {layers[own]} must not include {match[1]}")
    return found


def main() -> None:
    layers = ROW.findall(Path("ARCHITECTURE.md").read_text("utf-8"))
    for name in sys.stdin.read().splitlines():
        if name.startswith(LAYERED):
            for line in violations(name, layers):
                print(line)


if __name__ == "__main__":
    main()
