# SPDX-License-Identifier: Apache-2.0
"""The protocols, as protocols/registry.c lists them and their describe.c files describe them.

For scripts that run from a checkout. They need no build for it.
"""
from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

PROTOCOLS = Path(__file__).resolve().parents[1] / "protocols"


class Mode(NamedTuple):
    """Some fields of a struct protocol."""

    name: str
    types: str  # the enum of its message types
    replicas: int  # the fewest that tolerate one fault
    sequenced: bool


def describe(entry: str, sources: list[str]) -> Mode:
    for source in sources:
        found = re.search(rf"const struct protocol {entry}_protocol = {{(.*?)\n}};", source,
                          re.DOTALL)
        types = re.search(r"\.types_end = ([A-Z0-9]+)_", source)
        if found is None or types is None:
            continue
        fields = dict(re.findall(r"^    \.(\w+) =\s([^,]*),", found[1], re.MULTILINE))
        replicas = int(fields.get("replicas_per_fault", 0)) + int(fields["replicas_base"])
        return Mode(name=fields["name"].strip('"'), types=f"{types[1].lower()}_type",
                    replicas=replicas, sequenced="sequencer" in fields)
    raise ValueError(f"no describe.c defines {entry}_protocol with its types_end")


def read() -> dict[str, Mode]:
    """By name, in the order of their numbers on the wire."""
    sources = [path.read_text("utf-8") for path in PROTOCOLS.glob("*/describe.c")]
    entries = re.findall(r"^\tMODE\((\w+)\)", (PROTOCOLS / "registry.c").read_text("utf-8"),
                         re.MULTILINE)
    return {mode.name: mode for mode in (describe(entry, sources) for entry in entries)}
