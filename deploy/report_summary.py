# SPDX-License-Identifier: Apache-2.0
"""Each protocol's speed beside what this machine can do at most.

The bound prices what a run did for each operation. Frames cost what they take on a bare ring
between two lcores, and MACs and digests what they take in a bare loop of full bursts (perf/bench).
Signatures cost what they took in the run itself. Nothing that does this work is faster on these
lcores.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from harness import lineup, output, runs, terms
from harness.runs import Result

from modes import Mode


class Costs(NamedTuple):
    """Microseconds of one lcore, at best."""

    mac_us: float
    hashed_byte_us: float


class Speed(NamedTuple):
    """A protocol's row."""

    protocol: str
    about: str
    fault_model: str
    replicas: int
    faults: int
    clients: int
    throughput: float  # operations a second
    bound: float | None  # likewise; None: the bare loops were not measured, or not left alone
    alone_us: float | None  # one client's median latency
    taken: float  # share of the CPUs that others had
    unequal: str  # how its terms differ from those of its family
    departure: str

    @property
    def share(self) -> float | None:
        """Of the bound, 0 to 1."""
        return self.throughput / self.bound if self.bound else None


def costs_of(bench: Iterable[Result]) -> Costs | None:
    """From the results of perf/bench crypto."""
    macs = [one["ns_per_op"] for one in bench if one["job"] == "aes-cmac"]
    hashes = [one["ns_per_op"] / one["bytes"] for one in bench if one["job"].startswith("sha256")]
    return Costs(min(macs) / 1000, min(hashes) / 1000) if macs and hashes else None


def bound_of(result: Result, pairs_per_s: float | None, costs: Costs | None) -> float | None:
    """None where the protocol surpassed it: other programs had the CPUs while the loops ran."""
    if not pairs_per_s or not costs:
        return None
    # Coalesced messages could fill their frames. Two lcores move two frames for each pair.
    frames = (result["bytes_per_op"] / result["mtu"] if result.get("coalescing")
              else result["messages_per_op"])
    work_us = (frames * 1e6 / pairs_per_s + runs.signatures_us(result)
               + result["macs_per_op"] * costs.mac_us
               + result["hashed_bytes_per_op"] * costs.hashed_byte_us)
    bound = float(1e6 * result["lcores"] / work_us)
    return bound if bound >= result["throughput"] else None


def summary_make(rows: Mapping[str, lineup.Row], modes: Mapping[str, Mode],
                 pairs_per_s: Mapping[str, float | None], costs: Costs | None) -> list[Speed]:
    """From each mode's row with its usual settings; marks are within its family."""
    results = {name: row.busy.medians() for name, row in rows.items() if row.busy.results}
    speeds = []
    for name, result in results.items():
        mode, alone = modes[name], rows[name].alone
        compared = terms.Comparison({other: one for other, one in results.items()
                                     if modes[other].fault_model == mode.fault_model}, modes)
        speeds.append(Speed(
            protocol=name, about=mode.description, fault_model=mode.fault_model,
            replicas=result["n"], faults=result["f"], clients=result["clients"],
            throughput=result["throughput"], bound=bound_of(result, pairs_per_s[name], costs),
            alone_us=alone.median("p50_us") if alone else None, taken=runs.taken_of(result),
            unequal=compared.marks(name), departure=compared.departure(name)))
    return speeds


def table(speeds: Sequence[Speed]) -> output.Table:
    """The page's first table, for the terminal."""
    return output.Table(
        ("", "ops/s", "machine allows", "reached", "one client", "<tolerates",
         "<unequal terms in its family"),
        [(speed.protocol + "*" * bool(speed.departure), output.rate(speed.throughput),
          output.rate(speed.bound), output.percent(speed.share), output.span(speed.alone_us),
          terms.FAULTS.get(speed.fault_model, ""), speed.unequal) for speed in speeds],
        [f"* {speed.protocol}: {speed.departure}" for speed in speeds if speed.departure])
