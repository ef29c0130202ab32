# SPDX-License-Identifier: Apache-2.0
"""All protocols side by side, as papers print them: each survives the same number of faults.

Every mode is measured with many clients and with one alone; runs take turns, and medians count.
"""
from __future__ import annotations

import argparse
import json
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

import runs

PUBLISHED = Path(__file__).with_name("published.json")
WARM_S = 0.3
START_S = 1.5  # of a run, beside what it measures

# Each as fast as it gets with options of its own, from the cheapest kind of failure to the dearest.
# Other replicated modes are added with the usual options.
MODES = ("unreplicated", "vr -b 100 --adaptive", "nopaxos", "specpaxos", "fastpaxos", "neobft",
         "neobft --stamp-batch 64", "neobft --stamp-batch 64 --sequencer-auth batch",
         "zyzzyva --adaptive", "pbft --adaptive", "hotstuff --adaptive", "hotstuff2 --adaptive",
         "minbft-simulated -b 100 --adaptive")

EPILOG = """
Columns: operations a second, and the median and 99th percentile of an answer's time, with many
clients; the median of one client alone; CPU time of an operation at all nodes together;
messages that the busiest replica receives and sends for it; where most of that CPU time goes;
the best published figure, and what it was measured on.
Exit status: 0; 1 a run failed; 2 a bad option.
"""

Result = dict[str, Any]


class Row(NamedTuple):
    """Of one mode; medians."""

    mode: str
    replicas: int
    throughput: float
    p50_us: float
    p99_us: float
    alone_us: float
    cpu_us: float
    messages: float
    most: str


def options_parse(arguments: list[str]) -> argparse.Namespace:
    parser = runs.OptionParser(
        prog="compare", usage="perf/compare.sh [options]", description=__doc__, epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    parser.add_argument("-m", "--mode", action="append", metavar="'MODE OPTIONS'",
                        help="a mode, with options of oskr-cluster; again for more (all)")
    parser.add_argument("-f", "--faults", type=runs.positive_int, default=1, metavar="N",
                        help="faults that each survives (1)")
    parser.add_argument("-t", "--clients", type=runs.positive_int, default=400, metavar="N",
                        help="how many are many (400)")
    parser.add_argument("--repeats", type=runs.positive_int, default=3, metavar="N",
                        help="runs of everything; medians count (3)")
    parser.add_argument("--seconds", type=runs.measured_seconds, default=0.8, metavar="S",
                        help="measured seconds of a run (0.8)")
    parser.add_argument("--curves", action="store_true",
                        help="then draw latency over throughput, too: DIR/curves/curve.svg")
    parser.add_argument("--out", type=Path, default=Path("compare"), metavar="DIR",
                        help="where compare.md and each run's JSON go (compare)")
    parser.add_argument("--build", type=Path, default=runs.ROOT / "build", metavar="DIR",
                        help="build folder (build)")
    parser.add_argument("--eal", type=shlex.split, default=[], metavar="ARGS",
                        help="DPDK's own arguments for oskr-cluster, one word")
    return parser.parse_args(arguments)


def operations(result: Result) -> int:
    """Of the whole run, as the nodes' counters are."""
    completed: int = sum(node.get("completed", 0) for node in result["nodes"])
    return max(1, completed)


def signing_us(result: Result) -> float:
    """CPU time of an operation's signatures and verifications."""
    made = sum(node["signatures"] for node in result["nodes"])
    checked = sum(node["verifications"] for node in result["nodes"])
    spent_us: float = made * result["signature_us"] + checked * result["verification_us"]
    return spent_us / operations(result)


def messages(result: Result) -> float:
    """Frames that the busiest replica receives and sends for an operation."""
    replicas = [node for node in result["nodes"] if node["role"] == "replica"]
    frames: list[int] = [node["rx_frames"] + node["tx_frames"] for node in replicas]
    return max(frames) / operations(result)


def most_of(result: Result) -> str:
    """Where most of an operation's CPU time goes, and its share."""
    whole_us: float = result["cpu_us_per_op"]
    signatures_us = min(signing_us(result), whole_us)
    replicas_us = max(0.0, result["n"] * result["replica_us_per_op"] - signatures_us)
    sequencer_us = result.get("sequencer_us_per_op") or 0.0
    parts: dict[str, float] = {
        "signatures": signatures_us,
        "replicas": replicas_us,
        "sequencer": sequencer_us,
        "clients": whole_us - signatures_us - replicas_us - sequencer_us,
    }
    name = max(parts, key=lambda part: parts[part])
    return f"{name}, {100 * parts[name] / whole_us:.0f} %"


def row_of(mode: str, busy: list[Result], alone: list[Result]) -> Row:
    usual = sorted(busy, key=lambda result: float(result["throughput"]))[len(busy) // 2]
    fields = ("throughput", "p50_us", "p99_us", "cpu_us_per_op")
    rate, p50_us, p99_us, cpu_us = (runs.median([run[field] for run in busy]) for field in fields)
    alone_us = runs.median([run["p50_us"] for run in alone])
    return Row(mode, usual["n"], rate, p50_us, p99_us, alone_us, cpu_us, messages(usual),
               most_of(usual))


def time_shown(time_us: float) -> str:
    return f"{time_us / 1000:.3g} ms" if time_us >= 1000 else f"{time_us:.3g} us"


def table_text(rows: list[Row]) -> str:
    published = json.loads(PUBLISHED.read_text(encoding="utf-8"))
    lines = ["| protocol | n | K ops/s | median | p99 | one client | CPU us/op | messages | "
             "most CPU time | best published | on |",
             "|---|---|---|---|---|---|---|---|---|---|---|"]
    for row in rows:
        best, where = published.get(row.mode, published.get(row.mode.split()[0], ["", ""]))
        lines.append(f"| `{row.mode}` | {row.replicas} | {runs.kilo(row.throughput)} "
                     f"| {time_shown(row.p50_us)} | {time_shown(row.p99_us)} "
                     f"| {time_shown(row.alone_us)} | {row.cpu_us:.2f} | {row.messages:.2g} "
                     f"| {row.most} | {best} | {where} |")
    return "\n".join(lines) + "\n"


def modes_usual(build: Path) -> list[str]:
    offered = runs.modes_offered(build)
    tuned = {mode.split()[0] for mode in MODES}
    return [mode for mode in MODES if mode.split()[0] in offered] + [
        " ".join([name, *mode.batching]) for name, mode in offered.items()
        if mode.replicated and name not in tuned]


def with_faults(options: argparse.Namespace, mode: str) -> str:
    described = runs.modes_offered(options.build).get(mode.split()[0])
    return mode if described and not described.replicated else f"{mode} -f {options.faults}"


def measure(options: argparse.Namespace, modes: list[str]) -> dict[str, tuple[list[Result],
                                                                              list[Result]]]:
    """Of each mode the runs with many clients, and those with one. All take turns."""
    results: dict[str, tuple[list[Result], list[Result]]] = {mode: ([], []) for mode in modes}
    progress = runs.Progress(2 * options.repeats * len(modes))
    for _ in range(options.repeats):
        for mode in modes:
            for kind, clients in enumerate((options.clients, 1)):
                command = runs.cluster_command(options.build, options.eal, [
                    "-m", *shlex.split(with_faults(options, mode)), "-t", str(clients),
                    "-d", f"{options.seconds:g}", "--warm", f"{WARM_S:g}"])
                result = progress.measure(
                    f"{mode}, {clients} clients", options.seconds + WARM_S + START_S,
                    lambda c=command: runs.run_cluster(c, options.seconds)[0])
                results[mode][kind].append({"command": runs.shown(command), **result})
    return results


def curves_draw(options: argparse.Namespace, modes: list[str], out: Path) -> int:
    """By perf/sweep.sh, which tells what it does."""
    words = [str(Path(__file__).with_name("sweep.sh")), "--build", str(options.build),
             "--out", str(out / "curves"), "--repeats", str(options.repeats),
             "--seconds", f"{options.seconds:g}", "-t", f"1,4,16,64,{options.clients}"]
    for mode in modes:
        words += ["-m", with_faults(options, mode)]
    return subprocess.run(words, stdin=subprocess.DEVNULL, check=False).returncode


def main(arguments: list[str]) -> int:
    runs.install_signals()
    options = options_parse(arguments)
    options.build = options.build.resolve()
    runs.require_program(options.build, "oskr-cluster")
    try:
        modes = options.mode or modes_usual(options.build)
        results = measure(options, modes)
    except runs.RunFailed as failure:
        print(f"compare: {failure}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    text = table_text([row_of(mode, *results[mode]) for mode in modes])
    record = {"machine": runs.machine(options.build), "runs": results}
    out = options.out.resolve()
    runs.write_atomically(out / "compare.md", text)
    runs.write_atomically(out / "compare.json", json.dumps(record, indent=1) + "\n")
    print(text)
    print(f"every run, and the machine: {out}/compare.json")
    return curves_draw(options, modes, out) if options.curves else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
