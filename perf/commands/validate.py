# SPDX-License-Identifier: Apache-2.0
"""Compares oskr-testbed with real runs, with arithmetic, and with published figures."""

import argparse
import functools
import re
import statistics
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path

from harness import ROOT, arithmetic, cli, costs, machine, manual, output, paths, runs, seed, turns
from harness.costs import Setup
from harness.output import Table

EPILOG = """
parts:
  real       oskr-cluster in configurations that calibration does not use; limit 20 %
  held-out   the same, in configurations that had no influence on the model either
  serial     a replica on 15 cores: the share of its busiest part, real and simulated; limit 1/8
  matrix     an idle cluster's latency on the network `world`, against its round trips; limit 1 %,
             or 10 % for a DAG
  uplink     throughput on slow links, against the leader's bandwidth; 80 to 100 % of it
  published  the predecessor's figures for 14 worker threads
  scale      throughput from 4 to 64 replicas

Without --costs the machine is calibrated first, in turns with the real runs. --publish writes the
tables into docs/measuring/testbed.md, and makes the calibration the testbed's built-in costs. Then
build again, and run `perf/run.sh figures --all --write`.
"""
PAGE = ROOT / "docs/measuring/testbed.md"
MEASURED = ROOT / "perf/testbed/measured.json"  # the real runs behind that page
FIELDS = ("throughput", "p50_us", "busiest_us_per_op")  # of each of them
REAL_LIMIT = 0.2
LONG_REPEATS = 2  # of the runs with a long warm-up
LONG_S = 2
MATRIX_LIMIT = 0.01
DAG_LIMIT = 0.1  # its formula leaves out that a leader's own requests commit a round earlier
UPLINK_SHARE_MIN = 0.8
# The window of a measurement cuts through batches that were sent before it began.
UPLINK_SHARE_MAX = 1.01
VERDICT_HEADS = ("<20 %", "<close", "<80 to 100 %")  # columns for the terminal, not for the manual

# No cost is fitted to these, but their errors showed which kinds of work the model lacked.
VALIDATION = (
    Setup("raft --adaptive -t 400"),
    Setup("zyzzyva --adaptive -t 400"),
    Setup("hotstuff2 --adaptive -t 400"),
    Setup("hotstuff --adaptive -t 1"),
    Setup("nopaxos -t 200"),
    Setup("neobft -t 200"),
    Setup("minbft-simulated --adaptive -t 200"),
    Setup("pbft -f 5 --adaptive -t 400", 1, "-d 0.4", 2.5),
    Setup("vr -f 15 --adaptive -t 400", 1, "-d 0.4", 3.5),
    Setup("pbft --profile seed --adaptive -t 400"),
    Setup("raft -f 2 -b 10 --adaptive -t 100 -w echo:4096/16"),
    Setup("zyzzyva --adaptive -t 200 -w ycsb-b --records 10000", 1, costs.CHECKPOINTS),
    Setup("zyzzyva -b 8 --adaptive -t 64 -w echo:2048/32"),
    Setup("hotstuff2 -f 2 --adaptive -t 200 -w echo:128/128"),
    Setup("unreplicated-signed -t 256", 2),
    Setup("unreplicated --reply-auth batch -t 256 -w echo:256/256", 2),
    Setup("pbft --adaptive -t 400 --network region", 1, "-d 0.2"),
    Setup("raft -f 2 --adaptive -t 400 --network world", 1, "-d 1.6 --warm 1"),
)
# On one core, so many replicas take longer for a batch than the usual timeouts allow.
PATIENT = "--retry 60000 --view-timeout 60000"
# These have had no influence on the model. Whoever changes it because of one of them moves that
# row to the list above, and chooses another without running it first.
HELD_OUT = (
    Setup("raft -f 3 --adaptive -t 300"),
    Setup("pbft -f 3 --adaptive -t 300", 1, "-d 0.2", 1),
    Setup("hotstuff -f 3 --stable-leader --adaptive -t 300", paging_s=0.6),
    Setup("specpaxos -t 100"),
    Setup("nopaxos -f 2 -t 64"),
    Setup("minbft-simulated -b 16 --adaptive -t 64 -w echo:1800/64"),
    Setup("raft --adaptive -t 200 -w ycsb-b --records 10000", 1, costs.CHECKPOINTS),
    Setup("unreplicated --request-auth sign -t 128", 2),
    Setup("fastpaxos -t 100"),
    Setup("simplex --adaptive -t 300", 1, "-d 0.3"),
    Setup("minimmit --adaptive -t 300", 1, "-d 0.3"),
    Setup("mysticeti --adaptive -t 300", 1, "-d 0.3"),
    Setup("autobahn --adaptive -t 300", 1, "-d 0.3"),
    Setup("hotstuff2 --lanes --adaptive -t 300", 1, "-d 0.3"),
    Setup("simplex -f 3 --adaptive -t 300", 1, "-d 0.2", 1),
    Setup("mysticeti -f 3 --adaptive -t 300", 1, "-d 0.4", 1),
    Setup("raft -f 40 --adaptive -t 100", 1, f"-d 0.4 {PATIENT}", 3.5),
    Setup("pbft -f 22 -t 100", 1, f"-d 4 {PATIENT}", 3.5),
    Setup("hotstuff2 -f 33 -t 100", 1, f"-d 4 {PATIENT}", 3.5, 1024),
)

REAL_PARTS = {"real": VALIDATION, "held-out": HELD_OUT}

MATRIX_MODES = ("vr -f 1", "raft -f 2", "pbft -f 1", "pbft -f 5", "zyzzyva -f 1", "nopaxos -f 2",
                "specpaxos -f 2", "fastpaxos -f 2", "neobft -f 1", "minbft-simulated -f 2",
                "simplex -f 1 -d 30", "minimmit -f 1 -d 30", "mysticeti -f 1 --rate 1 -d 30",
                "mysticeti -f 3 --rate 1 -d 30")

UPLINK_BITS = 1e9
UPLINK_SIZE = 8192
UPLINK_MODES = ("raft -f 2", "pbft -f 1", "pbft -f 5", "hotstuff2 -f 2 --stable-leader")

WORKERS = 14
# The predecessor's unreplicated server, with one worker, signed 11,800 replies per second.
PREDECESSOR_SIGN_NS = 1e9 / 11800

SCALE_MODES = {"raft": 2, "pbft": 3, "hotstuff2": 3}  # replicas for each fault
SCALE_SIZES = (4, 16, 64)
SCALE_WORDS = "--adaptive -t 400 --warm 0.02 -d 0.05"

SERIAL_WORDS = "pbft --adaptive -t 6400"
SERIAL_SPREAD = f"{SERIAL_WORDS} --instances {WORKERS} --pillars {WORKERS}"
SERIAL_SHARE_MAX = 1 / 8

Part = tuple[Table, bool]  # and whether all limits hold


def signed(error: float | None) -> str:
    return output.UNKNOWN if error is None else f"{100 * error:+.0f} %"


def real_part(setups: Sequence[Setup], options: cli.Options) -> Part:
    rows = []
    verdicts = []
    results = costs.simulate_all(options, setups, options.calibrated, options.measured["times"])
    for setup, result in zip(setups, results, strict=True):
        real = options.measured["runs"].get(setup.words, [None] * len(FIELDS))
        errors = [value and result[field] / value - 1 for field, value in zip(FIELDS, real)]
        if real[0]:
            verdicts.append(max(abs(errors[0]), abs(errors[1])) <= REAL_LIMIT)
        rows.append([f"`{setup.words}`", setup.cores, output.rate(result["throughput"]),
                     output.rate(real[0]), signed(errors[0]), output.span(result["p50_us"]),
                     output.span(real[1]), signed(errors[1]), signed(errors[2]),
                     output.verdict(verdicts[-1]) if real[0] else "not run"])
    head = ["configuration", "cores", "simulated ops/s", "measured", "error", "simulated median",
            "measured", "error", "error of busiest node's CPU", "<20 %"]
    note = (f"Throughput and median are within 20 % in {sum(verdicts)} of {len(verdicts)} measured "
            f"rows. Each is the fastest of up to {options.measured['origin']}.")
    return Table(head, rows, [note]), all(verdicts)


def serial_times(wholes: list[runs.Result], spreads: list[runs.Result]) -> list[float]:
    """Per operation: of a whole primary, of its executor, and of its busiest pillar."""
    parts = [result["node_costs"][0]["parts_us_per_op"] for result in spreads]
    return [statistics.median(result["busiest_us_per_op"] for result in wholes),
            statistics.median(times[0] for times in parts),
            statistics.median(max(times[1:]) for times in parts)]


def serial_part(options: cli.Options) -> Part:
    """The real parts take turns on the CPUs that there are, and each one's time is measured."""
    def row(name: str, times: list[float]) -> list[str]:
        shares.append(max(times[1:]) / times[0])
        return [name, *(f"{1000 * us:.0f} ns" for us in times), f"1 / {1 / shares[-1]:.1f}"]

    shares: list[float] = []
    one, many = (costs.simulate(options, f"{words} --client-nodes 16 -d 0.02 --warm 0.005",
                                options.calibrated)
                 for words in (SERIAL_WORDS, f"{SERIAL_SPREAD} --node-cores {WORKERS + 1}"))
    rows = [row("measured", options.measured["serial"]),
            row("simulated", serial_times([one], [many]))]
    note = (f"CPU time per operation of `{SERIAL_WORDS}`; medians of "
            f"{options.measured['serial_origin']}. "
            f"Simulated throughput is {output.rate(one['throughput'])} ops/s on one core, and "
            f"{output.rate(many['throughput'])} on {WORKERS + 1}.")
    head = ["", "primary on one lcore", "executor", f"busiest of {WORKERS} pillars", "busiest part"]
    return Table(head, rows, [note]), max(shares) <= SERIAL_SHARE_MAX


def matrix_part(options: cli.Options) -> Part:
    scenario = (ROOT / "config/networks/world.txt").read_text(encoding="utf-8")
    rows = []
    good = True
    for words in MATRIX_MODES:
        paper = arithmetic.descriptions()[words.split()[0]].built
        result = costs.simulate(options, f"{words} --adaptive -t 1 --network world", options.costs)
        expected_ms = paths.idle(paper, paths.Matrix(scenario, result["n"], result["f"]))
        error = result["mean_us"] / 1000 / expected_ms - 1
        holds = abs(error) <= (DAG_LIMIT if paper.leaders == "all" else MATRIX_LIMIT)
        good &= holds
        rows.append([f"`{words}`", result["n"], f"{result['mean_us'] / 1000:.1f} ms",
                     f"{expected_ms:.1f} ms", f"{100 * error:+.1f} %",
                     output.verdict(holds)])
    return Table(["mode", "n", "simulated", "by the matrix", "error", "<close"], rows), good


def uplink_part(options: cli.Options) -> Part:
    scenario = options.folder / "uplink.txt"
    scenario.write_text(f"bandwidth {UPLINK_BITS / 1e9:g}Gbit\nqueue 64MiB\n", encoding="utf-8")
    rows = []
    good = True
    for words in UPLINK_MODES:
        result = costs.simulate(
            options, f"{words} -b 4 -t 64 -w echo:{UPLINK_SIZE}/8 --mtu 9000 --round-trip 400 "
            f"--warm 0.2 -d 1 --network {scenario}", options.costs)
        bound = UPLINK_BITS / 8 / ((result["n"] - 1) * UPLINK_SIZE)
        share = result["throughput"] / bound
        holds = UPLINK_SHARE_MIN <= share <= UPLINK_SHARE_MAX
        good &= holds
        rows.append([f"`{words}`", result["n"], f"{result['throughput']:.0f}", f"{bound:.0f}",
                     output.percent(share), output.verdict(holds)])
    return Table(["mode", "n", "simulated ops/s", "bound", "share", "<80 to 100 %"], rows), good


def predecessor_costs(options: cli.Options) -> Path:
    """The same costs, with libsecp256k1 slowed down to the predecessor's time to sign."""
    slow = runs.parsed(str(options.costs), options.costs)
    library = slow["signatures"]["library"]
    factor = PREDECESSOR_SIGN_NS / library["sign"][0]
    for kind in ("sign", "verify"):
        library[kind] = [round(ns * factor) for ns in library[kind]]
    file: Path = options.folder / "predecessor.json"
    costs.write(file, slow)
    return file


def peak_of(options: cli.Options, words: str, clients: int, file: Path) -> float:
    return max(float(costs.simulate(options, f"{words} -t {count}", file)["throughput"])
               for count in (clients, 4 * clients))


def published_part(options: cli.Options) -> Part:
    slow = predecessor_costs(options)
    rows = []
    for row in seed.ROWS:
        found = re.search(rf"([\d.]+) K(?:, ([\d.]+) us)? \({WORKERS}\b", row.seed)
        if found is None:
            continue
        words = " ".join([row.mode, *row.extra])
        place = f"{words} --network rack --node-cores {WORKERS} --pillars 0 --no-coalescing"
        like = f"{place} --signatures library"
        published = 1000 * float(found[1])
        peak = peak_of(options, like, row.clients, slow)
        alone = costs.simulate(options, f"{like} -t 1", slow)["p50_us"] if found[2] else None
        own = peak_of(options, place, row.clients, options.costs)
        rows.append([f"`{words}`", output.rate(published), output.rate(peak),
                     f"{peak / published:.2f}", output.span(float(found[2]) if found[2] else None),
                     output.span(alone), output.rate(own)])
    return Table(["configuration", "published ops/s", "simulated", "ratio", "published median",
                  "simulated, one client", "simulated ops/s with oskr's signatures"], rows), True


def scale_part(options: cli.Options) -> Part:
    rows = []
    for mode, per_fault in SCALE_MODES.items():
        results = [costs.simulate(options, f"{mode} --replicas {size} -f {(size - 1) // per_fault} "
                                  f"{SCALE_WORDS}", options.costs) for size in SCALE_SIZES]
        rows.append([f"`{mode}`", *(f"{output.rate(result['throughput'])} ops/s, "
                                    f"{output.span(result['p50_us'])}" for result in results)])
    note = f"Simulated throughput and median with `{SCALE_WORDS}`."
    return Table(["mode", *(f"n = {size}" for size in SCALE_SIZES)], rows, [note]), True


PARTS: dict[str, Callable[[cli.Options], Part]] = {
    **{name: functools.partial(real_part, setups) for name, setups in REAL_PARTS.items()},
    "serial": serial_part, "matrix": matrix_part, "uplink": uplink_part,
    "published": published_part, "scale": scale_part}


def part_list(text: str) -> list[str]:
    if not set(text.split(",")) <= set(PARTS):
        raise argparse.ArgumentTypeError(f"give some of {', '.join(PARTS)}")
    return text.split(",")


def options_read(arguments: list[str]) -> cli.Options:
    parser = cli.Parser("validate", __doc__, EPILOG)
    parser.add_argument("--costs", type=cli.path, metavar="FILE", help="the costs to validate")
    parser.add_argument("--only", type=part_list, default=list(PARTS), metavar="LIST",
                        help="only these parts")
    parser.add_argument("--publish", action="store_true",
                        help="write the tables and the built-in costs into the source tree")
    parser.add_argument("--keep-costs", action="store_true",
                        help="use the calibration only beside real runs; the built-in costs stay")
    costs.options_add(parser)
    parser.shared("strict")
    options = parser.read(arguments)
    if options.publish and (options.costs or len(set(options.only)) < len(PARTS)):
        parser.error("--publish calibrates and runs all parts: leave --costs and --only out")
    if options.costs and not options.costs.is_file():
        parser.error(f"{options.costs} is not there: perf/run.sh calibrate writes it")
    runs.require_programs(options.build, "oskr-testbed",
                          *["oskr-cluster"] * bool({*REAL_PARTS, "serial"} & set(options.only)))
    return options


def reals_measure(options: cli.Options) -> None:
    """Sets options.measured, and without --costs options.costs too."""
    reals = {setup: setup.real(options) for name in options.only
             for setup in REAL_PARTS.get(name, ()) if setup.cores <= len(machine.cpus())}
    calibration = None if options.costs else costs.Calibration(options)
    long = [measure for setup, measure in reals.items()
            if "--warm" in setup.times or setup.paging_s >= LONG_S]
    runner = turns.Runner()
    runner.wanted = lambda measure: measure not in long or len(measure.results) < LONG_REPEATS
    runner.run([*(calibration.measures if calibration else ()), *reals.values()], options.repeats)
    costs.warn_disturbed(list(reals.values()))
    if calibration:
        options.costs = options.folder / "costs.json"
        costs.write(options.costs, calibration.costs())
    origin = f"{options.repeats} runs on {machine.describe(options.build)['cpu']}"
    options.measured = {"times": turns.load_words(options), "origin": origin, "runs": {
        setup.words: [costs.best(measure)[field] for field in FIELDS]
        for setup, measure in reals.items()}}
    if "serial" in options.only:
        whole, spread = (Setup(words, 2, "-d 1", 3).real(options)
                         for words in (SERIAL_WORDS, SERIAL_SPREAD))
        turns.Runner().run([whole, spread], options.repeats)
        options.measured |= {"serial_origin": origin,
                             "serial": serial_times(whole.results, spread.results)}


def parts_measure(options: cli.Options) -> dict[str, Part]:
    reals_measure(options)
    options.calibrated = options.costs
    if options.keep_costs:
        options.measured["costs"] = runs.parsed(str(options.costs), options.costs)
        options.costs = costs.BUILT_IN
    parts = {}
    for name in options.only:
        parts[name] = PARTS[name](options)
        print(f"\n{name}\n{parts[name][0].text()}", flush=True)
    return parts


def printable(part: Part) -> Table:
    return part[0].without(*VERDICT_HEADS)


def publish(options: cli.Options, parts: dict[str, Part]) -> None:
    for name, part in parts.items():
        manual.write(PAGE, name, printable(part))
    costs.write(MEASURED, options.measured)
    print(f"\nwrote {PAGE} and {MEASURED}")
    if not options.keep_costs:
        output.write(costs.BUILT_IN, options.costs.read_text(encoding="utf-8"))
        print(f"wrote {costs.BUILT_IN}; build again to use the costs")


def main(arguments: list[str]) -> int:
    options = options_read(arguments)
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        options.folder = Path(folder)
        parts = parts_measure(options)
        if options.publish:
            publish(options, parts)
    return int(options.strict and not all(holds for _, holds in parts.values()))
