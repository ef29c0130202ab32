# SPDX-License-Identifier: Apache-2.0
"""The latency of one operation that follows from a matrix of round trips alone.

Each formula is the normal case of its protocol's paper. Replica 0 leads, unless leaders rotate.
Replicas are dealt to the regions in turn, and the client and the sequencer are in the first region.
"""

import re
from collections.abc import Callable, Iterable


class Matrix:
    """One-way delays in ms between replicas, from a scenario whose round trips are in ms."""

    def __init__(self, scenario: str, replicas: int, faults: int) -> None:
        self.regions = re.findall(r"^regions (.*)$", scenario, re.MULTILINE)[0].split()
        self.trips = {frozenset((a, b)): float(ms) for a, b, ms in
                      re.findall(r"^rtt (\w+) (\w+) ([\d.]+)ms$", scenario, re.MULTILINE)}
        self.replicas = range(replicas)
        self.faults = faults

    def client(self, i: int) -> float:
        return self.trips[frozenset((self.regions[0], self.regions[i % len(self.regions)]))] / 2

    def between(self, i: int, j: int) -> float:
        pair = frozenset(self.regions[k % len(self.regions)] for k in (i, j))
        return 0 if i == j else self.trips[pair] / 2


def nth(count: int, times: Iterable[float]) -> float:
    """When `count` of them have arrived."""
    return sorted(times)[count - 1]


def majority(m: Matrix) -> float:
    """The leader answers after a round trip to its f nearest followers."""
    return 2 * m.client(0) + nth(m.faults + 1, (2 * m.between(0, i) for i in m.replicas))


def three_phases(m: Matrix) -> float:
    """A pre-prepare, 2f prepares of backups, 2f + 1 commits, f + 1 replies."""
    proposed = [m.client(0) + m.between(0, i) for i in m.replicas]
    prepared = [max(proposed[i], nth(2 * m.faults, (proposed[j] + m.between(j, i)
                                                    for j in m.replicas[1:]))) for i in m.replicas]
    committed = [max(prepared[i], nth(2 * m.faults + 1, (prepared[j] + m.between(j, i)
                                                         for j in m.replicas))) for i in m.replicas]
    return nth(m.faults + 1, (committed[i] + m.client(i) for i in m.replicas))


def speculative(m: Matrix) -> float:
    """The primary orders, and the client waits for all replicas."""
    return max(m.client(0) + m.between(0, i) + m.client(i) for i in m.replicas)


def sequenced(m: Matrix) -> float:
    """The sequencer multicasts, and the client waits for f + 1 replicas, the leader among them."""
    return m.client(0) + nth(m.faults + 1, (2 * m.client(i) for i in m.replicas))


def in_turns(m: Matrix, rounds: int) -> float:
    """A proposal, rounds of n - f votes to all, f + 1 replies: the mean over all leaders."""
    total = 0.0
    for leader in m.replicas:
        times = [m.client(leader) + m.between(leader, i) for i in m.replicas]
        for _ in range(rounds):
            times = [max(times[i], nth(len(times) - m.faults,
                                       (times[j] + m.between(j, i) for j in m.replicas)))
                     for i in m.replicas]
        total += nth(m.faults + 1, (times[i] + m.client(i) for i in m.replicas))
    return total / len(m.replicas)


def dag_rounds(m: Matrix) -> float:
    """Replica 0's block wakes the others; four rounds of n - f blocks; f + 1 replies.

    The next round also waits for a round's two leaders: the mean over their rotation.
    """
    n, total = len(m.replicas), 0.0
    term = 3 if n > 7 else 1
    for first in range(n * term):
        times = [m.client(0) + m.between(0, i) for i in m.replicas]
        for step in range(4):
            turn = (first + step) // term
            leaders = [turn % n, (turn + n // 2) % n] * (step < 3)
            arrivals = [[times[j] + m.between(j, i) for j in m.replicas] for i in m.replicas]
            times = [max(times[i], nth(n - m.faults, at), *(at[j] for j in leaders))
                     for i, at in enumerate(arrivals)]
        total += nth(m.faults + 1, (times[i] + m.client(i) for i in m.replicas))
    return total / (n * term)


PATHS: dict[str, Callable[[Matrix], float]] = {
    "raft -f 2": majority,
    "pbft -f 1": three_phases,
    "pbft -f 5": three_phases,
    "zyzzyva -f 1": speculative,
    "nopaxos -f 2": sequenced,
    "simplex -f 1 -d 30": lambda m: in_turns(m, 2),
    "minimmit -f 1 -d 30": lambda m: in_turns(m, 1),
    "mysticeti -f 1 --rate 1 -d 30": dag_rounds,
    "mysticeti -f 3 --rate 1 -d 30": dag_rounds,
}
