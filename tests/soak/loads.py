# SPDX-License-Identifier: Apache-2.0
"""The loads that a seed draws from, sized by the store's memory."""
from __future__ import annotations

import random
from dataclasses import dataclass

from models import Shape

MIB = 1 << 20
LOADS = ("mixed", "tiny", "benchmark", "pipeline", "crowd", "large", "copies", "pages", "full",
         "limits")


@dataclass(frozen=True)
class Load:
    """A load is an amount of work, not of time, so that it means the same on any machine."""
    name: str
    shapes: list[Shape]  # one per connection
    passes: float  # how often each key is written

    def size(self) -> int:
        return sum(shape.keys * (1 + shape.copies) * (shape.size + 64) for shape in self.shapes)


def draw_load(name: str, dice: random.Random, memory: int) -> Load:
    def shapes(connections: int, share: float, size: int, depth: int = 1) -> list[Shape]:
        """Connections that together fill this share of the memory."""
        copies = dice.randint(8, 12) if name in ("copies", "pages") else 0
        keys = max(1, int(share * memory / connections / (1 + copies) / (size + 64)))
        return [Shape(keys, size, min(depth, keys), copies, name == "pages")] * connections

    if name == "mixed":
        sizes = [10, MIB, *[int(10 ** dice.uniform(1, 6)) for _ in range(10)]]
        return Load(name, [shapes(1, 0.02, size, 1 + 50000 // size)[0] for size in sizes], 2)
    if name == "tiny":
        return Load(name, shapes(8, 0.6, 10, 2000), 1.1)
    if name == "benchmark":
        return Load(name, shapes(dice.choice([50, 200]), 0.8, 64, 500), 2)
    if name == "pipeline":
        return Load(name, shapes(1, 0.3, dice.choice([10, 100, 100000]), 1000000), 3)
    if name == "crowd":
        return Load(name, shapes(dice.choice([300, 900]), 0.1, dice.choice([2000, 9000])), 3)
    if name == "large":
        return Load(name, shapes(dice.choice([1, 8]), 0.4, dice.choice([100000, 500000, MIB])), 2)
    if name in ("copies", "pages"):
        size = min(1000000, memory // 128)
        return Load(name, shapes(dice.choice([1, 4]), 0.7, size), dice.choice([10, 25]))
    if name == "full":
        size = dice.choice([300, 4000, 100000])
        return Load(name, shapes(8, 1.2, size, 1 + 200000 // size), 1.3)
    return Load(name, shapes(4, 0.02, 1000, 10), 2)
