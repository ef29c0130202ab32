# SPDX-License-Identifier: Apache-2.0
"""Speed beside other work on the same CPUs: throughput follows the share that is left of them.

What a cluster makes beside rivals (busy loops, or processes that work and sleep in turn) is
held against what it makes alone, times the share of its CPUs that a program gets beside them
which always has something to do. That share is measured, by loops in the cluster's place: the
kernel divides CPUs among groups and sessions as well as among threads.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from harness import cli, machine, output, runs, turns

EPILOG = """
Measures in turn, --repeats times over: each mode alone, the share of the CPUs that is left
beside the rivals, each mode beside the rivals. Then it prints medians:
  alone    operations a second without rivals
  beside   with them
  share    of the cluster's CPUs that is left
  ratio    beside / (alone * share): 1 is all that can be had

examples:
  perf/run.sh noise                                      # a busy loop for each CPU of the cluster
  perf/run.sh noise --rivals 1 -m 'pbft --adaptive -t 400'
  perf/run.sh noise --rivals 12 --bursts                 # they work 2 ms, then sleep 8 ms

Exit status: 0; 1 a run failed, or with --strict a ratio misses its floor; 2 a bad option.
"""

MODES = ("unreplicated -t 400", "pbft --adaptive -t 400", "hotstuff --adaptive -t 400",
         "hotstuff2 --adaptive -t 400", "zyzzyva --adaptive -t 400",
         "unreplicated -t 1", "pbft --adaptive -t 1", "hotstuff --adaptive -t 1",
         "hotstuff2 --adaptive -t 1", "zyzzyva --adaptive -t 1")

FLOOR = 0.75
RIVALS_MAX = 1000
# What a run touches for the first time is slow, and beside rivals it is longer about it.
WARM_S = 1.5
SHARE_S = 1.0

# Run as `python3 -c RIVALS CPU ...`: a child for each argument, on that CPU or, for "-", on any.
# Children end with their parent, whatever kills it: they look.
RIVALS = """
import os, signal, sys, time
signal.signal(signal.SIGINT, signal.SIG_DFL)
parent = os.getpid()
work_s, sleep_s = float(sys.argv[1]), float(sys.argv[2])
def rival(cpu):
    if cpu != "-":
        os.sched_setaffinity(0, {int(cpu)})
    while os.getppid() == parent:
        end = time.monotonic() + work_s
        while time.monotonic() < end:
            pass
        if sleep_s > 0:
            time.sleep(sleep_s)
    os._exit(0)
for cpu in sys.argv[3:]:
    if os.fork() == 0:
        rival(cpu)
print("ready", flush=True)
sys.stdin.read()
"""


class Rivals:
    """Processes that use CPUs, in a session of their own; none outlives the `with`."""

    def __init__(self, cpus: list[str], work_s: float = 0.002, sleep_s: float = 0.0) -> None:
        self.command = [sys.executable, "-c", RIVALS, str(work_s), str(sleep_s), *cpus]
        self.parent: subprocess.Popen[str] | None = None

    def __enter__(self) -> "Rivals":
        self.parent = subprocess.Popen(self.command, stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, text=True, start_new_session=True)
        assert self.parent.stdout is not None
        if self.parent.stdout.readline() != "ready\n":
            self.__exit__()
            raise runs.RunFailed("the processes that are to disturb the cluster did not start")
        return self

    def __exit__(self, *_: object) -> None:
        if self.parent is not None:
            runs.child_end(self.parent)
            for pipe in (self.parent.stdin, self.parent.stdout):
                if pipe is not None:
                    pipe.close()

    def cpu_s(self) -> float:
        """CPU time of the children so far."""
        assert self.parent is not None
        pid = self.parent.pid
        total = 0.0
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            fields = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()
            total += (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        return total


def rivals_number(text: str) -> int:
    value: int = cli.number(text)
    if value > RIVALS_MAX:
        raise argparse.ArgumentTypeError(f"{RIVALS_MAX} at most")
    return value


rivals_number.__name__ = "number"


def options_parse(arguments: list[str]) -> cli.Options:
    parser = cli.Parser("noise", __doc__, EPILOG)
    parser.add_argument("-m", "--mode", action="append", type=cli.mode, metavar="'MODE OPTIONS'",
                        help="a mode and options of oskr-cluster; again for more (the five modes "
                             "with 400 clients, and with one)")
    parser.add_argument("--rivals", type=rivals_number, metavar="N",
                        help="processes that disturb the cluster (one for each of its CPUs)")
    parser.add_argument("--bursts", action="store_true",
                        help="they sleep for 8 ms after each 2 ms of work")
    parser.shared("json", "strict", "eal", repeats=3, seconds=1, warm=WARM_S)
    options = parser.read(arguments)
    options.mode = options.mode or list(MODES)
    return options


def cpus_of(result: dict[str, Any]) -> list[str]:
    """The CPUs that the cluster's lcores ran on, one for each, as far as its EAL line tells."""
    count = int(result["lcores"])
    match = re.search(r"(?:^|\s)-l\s+([\d,-]+)", str(result.get("eal", "")))
    cpus: list[str] = []
    for part in match.group(1).split(",") if match else []:
        first, _, last = part.partition("-")
        cpus += map(str, range(int(first), int(last or first) + 1))
    if len(cpus) != count:
        allowed = machine.cpus()
        cpus = [str(allowed[i % len(allowed)]) for i in range(count)]
    return cpus


class Noise:
    """All that is measured. Rivals begin after the runs without them, which tell the CPUs."""

    def __init__(self, options: cli.Options) -> None:
        self.options = options
        self.alone = {mode: turns.cluster(options, shlex.split(mode)) for mode in options.mode}
        self.beside = {mode: self.disturbed(alone) for mode, alone in self.alone.items()}
        self.shares = turns.Measure("the share that is left", self.share, SHARE_S)

    def cpus(self) -> list[str]:
        return cpus_of(self.alone[self.options.mode[-1]].results[-1])

    def rivals_count(self) -> int:
        return self.options.rivals or len(set(self.cpus()))

    def rivals(self) -> Rivals:
        return Rivals(["-"] * self.rivals_count(), sleep_s=0.008 if self.options.bursts else 0.0)

    def disturbed(self, alone: turns.Measure) -> turns.Measure:
        def act() -> Any:
            with self.rivals():
                return alone.act()
        return turns.Measure(f"{alone.title}, beside rivals", act, alone.estimate_s)

    def share(self) -> float:
        """Loops where the lcores are: what they get is what a cluster could have."""
        with self.rivals(), Rivals(self.cpus()) as probe:
            begin, used = time.monotonic(), probe.cpu_s()
            time.sleep(SHARE_S)
            used = probe.cpu_s() - used
            return used / (time.monotonic() - begin) / len(set(self.cpus()))

    def records(self) -> list[dict[str, Any]]:
        share = turns.median(self.shares.results)
        records = []
        for mode in self.alone:
            alone, beside = (side[mode].median("throughput") for side in (self.alone, self.beside))
            ratio = beside / (alone * share)
            records.append({"mode": mode, "alone": alone, "beside": beside, "share": share,
                            "ratio": ratio, "holds": ratio >= FLOOR})
        return records


def main(arguments: list[str]) -> int:
    options = options_parse(arguments)
    runs.require_programs(options.build, "oskr-cluster")
    noise = Noise(options)
    turns.take([*noise.alone.values(), noise.shares, *noise.beside.values()], options.repeats)
    records = noise.records()
    kind = "bursty processes" if options.bursts else "busy loops"
    print(f"beside {noise.rivals_count()} {kind}; demanded: a ratio of at least {FLOOR}")
    print(output.Table(("mode", "alone", "beside", "share", "ratio", "<"), [
        (r["mode"], output.rate(r["alone"]), output.rate(r["beside"]), f"{r['share']:.2f}",
         f"{r['ratio']:.2f}", output.verdict(r["holds"])) for r in records]).text())
    output.record(options, rivals=noise.rivals_count(), kind=kind, shares=noise.shares.results,
                  modes=records)
    return 1 if options.strict and not all(record["holds"] for record in records) else 0
