# SPDX-License-Identifier: Apache-2.0
"""Each protocol's speed beside what this machine can do at most.

The bound is arithmetic over two measured things: how many request-reply pairs a bare
ring moves between two lcores (perf/bench ring-echo, run beside the protocol), and how long
the signatures of that very run took. Nothing that has to send these messages and to make
these signatures is faster on these lcores.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from modes import Mode

# From this share on figures say more of the machine's other work: as oskr-cluster warns.
DISTURBED = 0.05


class Speed(NamedTuple):
    """A protocol's row."""

    protocol: str
    about: str
    replicas: int
    faults: int
    clients: int
    throughput: float  # operations a second
    bound: float | None  # likewise; None: the bare ring was not measured, or not left alone
    alone_us: float | None  # one client's median latency
    taken: float  # share of the CPUs that others had

    @property
    def share(self) -> float | None:
        """Of the bound, 0 to 1."""
        return self.throughput / self.bound if self.bound else None


def signatures_us(result: Mapping[str, Any]) -> float:
    """CPU time of an operation's signatures and verifications, at all nodes together."""
    nodes = result.get("nodes", [])
    operations = sum(node.get("completed", 0) for node in nodes)
    if not operations:
        return 0.0
    sign_us = float(result.get("signature_us") or 0)
    verify_us = float(result.get("verification_us") or 0)
    work_us = sum(node.get("signatures", 0) * sign_us + node.get("verifications", 0) * verify_us
                  for node in nodes)
    return float(work_us / operations)


def bound_of(result: Mapping[str, Any], pairs_per_s: float) -> float:
    """Operations a second that messages and signatures alone would allow."""
    messages_us = 1e6 * (1 + int(result["reply_quorum"])) / 2 / pairs_per_s
    lcores = int(result.get("lcores", 1))
    return 1e6 / (messages_us + signatures_us(result) / lcores)


def bound_believed(result: Mapping[str, Any], pairs_per_s: float | None) -> float | None:
    """None where the protocol surpassed it: other programs had the CPUs while the ring ran."""
    if not pairs_per_s:
        return None
    bound = bound_of(result, pairs_per_s)
    return bound if bound >= result["throughput"] else None


def taken_of(result: Mapping[str, Any]) -> float:
    """What other programs and the host had of the CPUs while it was measured."""
    return float(result.get("cpu_taken") or 0) + float(result.get("cpu_stolen") or 0)


def summary_make(records: Iterable[Mapping[str, Any]], modes: Mapping[str, Mode],
                 pairs_per_s: Mapping[str, float]) -> list[Speed]:
    """A row for each protocol: its first setting in the table, with the most clients."""
    busiest: dict[str, Mapping[str, Any]] = {}
    alone: dict[str, float] = {}
    for record in records:
        mode, result = record["mode"], record["result"]
        first = busiest.get(mode)
        if not result or (first and first["label"] != record["label"]):
            continue
        if record["clients"] == 1:
            alone[mode] = result["p50_us"]
        if first is None or record["clients"] > first["clients"]:
            busiest[mode] = record
    speeds = []
    for mode, record in busiest.items():
        result = record["result"]
        if mode == "unreplicated-signed":
            continue  # the same server: it stands in the table of all settings
        speeds.append(Speed(
            protocol=mode, about=modes[mode].description, replicas=result.get("n", 1),
            faults=result.get("f", 0), clients=record["clients"],
            throughput=result["throughput"],
            bound=bound_believed(result, pairs_per_s.get(mode)),
            alone_us=alone.get(mode), taken=taken_of(result)))
    return speeds
