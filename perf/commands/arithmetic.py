# SPDX-License-Identifier: Apache-2.0
"""Holds each mode's latency and counters in the testbed to the arithmetic of its paper."""

import itertools
import tempfile
from pathlib import Path
from typing import Any

from harness import arithmetic, cli, costs, output, runs
from harness.arithmetic import QUANTITIES, Point

import modes

EPILOG = """
Each cell has the counted figure per operation, and its difference from the prediction by
protocols/NAME/paper.toml. Exit status 1: one differs by over 10 %, or by half a message delay.
"""
LIMIT = 0.1
DELAYS_LIMIT = 0.5
DELAY_US = 1000
# With free CPUs and some jitter, packets arrive one by one: no vote beyond a quorum is checked.
NETWORK = f"regions a\nrtt a a {2 * DELAY_US}us\njitter 10us"
# f, batch and payload. Any two values of two of them meet in one of the usual points.
USUAL = ((1, 4, 32), (1, 24, 512), (2, 4, 512), (2, 24, 32))
FULL = tuple(itertools.product((1, 2, 5), (4, 24), (32, 512, 2048)))
# The papers count neither checkpoints nor what timers send.
NORMAL = "--checkpoint-interval 1024"
CALM = " --view-timeout 10000"
UNBATCHED_PER_DELAY = 8  # operations; their run ends before the first checkpoint
OFFBEAT = 1.07  # keeps requests from arriving in step with the blocks


def free(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: item if key.startswith("share") else free(item) for key, item in value.items()}
    return value if isinstance(value, str) else [0] * len(value) if isinstance(value, list) else 0


def compare(options: cli.Options, mode: str, point: Point) -> dict[str, tuple[float, float]]:
    """Counted and predicted. The rate alone gives batches their size, where blocks cannot wait."""
    description = arithmetic.descriptions()[mode]
    paper = description.built
    words = f"{mode} {description.options} " + f"-f {point.f} {NORMAL}" * (point.n > 1)
    # A DAG's block cites what has come, so jitter would leave the largest ones a round behind.
    links = " replicas -> clients" * (paper.leaders == "all")
    output.write(options.folder / "network", f"{NETWORK}{links}\n")
    filling = 0.0
    if paper.period and paper.leaders != "lanes":
        point = point._replace(batch=point.batch * OFFBEAT)
        # An open loop reuses the slot that finished last, which bunches a DAG's load if it can.
        room = 1.3 if paper.leaders == "all" else 8
        words += f" --adaptive -b {room * point.batch:.0f}{CALM}"
    elif paper.request != "multicast" and point.n > 1:
        words += f" -b {point.batch} --batch-timeout {4 * DELAY_US}{CALM}"
        filling = (point.batch - 1) / point.batch / 2
    else:
        point = point._replace(batch=UNBATCHED_PER_DELAY)
    authors = point.n if paper.leaders in ("all", "lanes") else 1
    per_delay = point.batch * authors / (paper.period or 1)
    result = costs.simulate(
        options, f"{words} --rate {per_delay * 1e6 / DELAY_US:.0f} -t {16 * per_delay:.0f} "
        f"-w echo:{point.payload}/{point.result} --client-nodes 1 --mtu {arithmetic.MTU} "
        f"--warm 0.04 -d 0.08 --retry 25 --no-coalescing --network {options.folder}/network "
        f"{' '.join(options.extra)}",
        options.folder / "costs")
    result["delays_per_op"] = result["mean_us"] / DELAY_US - filling
    return {name: (result[f"{name}_per_op"], value)
            for name, value in arithmetic.predict(paper, point).items()}


def agrees(name: str, counted: float, predicted: float) -> bool:
    """A checkpoint's few signatures do not count against a prediction of none."""
    error = abs(counted - predicted)
    return error <= (LIMIT * predicted or 0.01) and (name != "delays" or error < DELAYS_LIMIT)


def rows_of(options: cli.Options, mode: modes.Mode) -> list[list[object]]:
    rows: list[list[object]] = []
    points = (Point(mode.replicas_per_fault * f + mode.replicas_base, f * mode.replicated,
                    batch if mode.batching else 1, payload)
              for f, batch, payload in (FULL if options.full else USUAL))
    for point in dict.fromkeys(points):
        pairs = compare(options, mode.name, point)
        rows.append([mode.name, point.n, point.batch, point.payload, *(
            output.digits(counted) + (f" {100 * (counted / value - 1):+3.0f} %" if value else "")
            for counted, value in pairs.values()),
            ", ".join(name for name, pair in pairs.items() if not agrees(name, *pair))])
    return rows


def main(arguments: list[str]) -> int:
    parser = cli.Parser("arithmetic", __doc__, EPILOG, "[options] [-- TESTBED OPTIONS]")
    parser.add_argument("-m", "--modes", metavar="LIST", help="only these modes")
    parser.add_argument("--full", action="store_true",
                        help=f"{len(FULL)} points for each mode instead of {len(USUAL)}")
    options = parser.read(arguments)
    runs.require_programs(options.build, "oskr-testbed")
    offered = runs.modes_offered(options.build)
    names = options.modes.split(",") if options.modes else list(offered)
    for name in names:
        if name not in offered:
            parser.error(f"there is no mode '{name}': give some of {', '.join(offered)}")
        if name not in arithmetic.descriptions():
            parser.error(f"no protocols/*/paper.toml has [{name}]: "
                         "see docs/measuring/arithmetic.md")
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        options.folder = Path(folder)
        costs.write(options.folder / "costs", free(runs.parsed("costs", costs.BUILT_IN)))
        rows = [row for name in names for row in rows_of(options, offered[name])]
    notes = [f"{name} departs: {text}" for name in names for text in arithmetic.departures(name)]
    print(output.Table(["mode", "n", "batch", "payload", *QUANTITIES, "<missed"], rows,
                       notes).text())
    return int(any(row[-1] for row in rows))
