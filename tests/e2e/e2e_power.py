#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A store whose power is cut, again and again, under load: whatever it has answered is there.

In each cycle the store starts on the data of the one before. Some time later all its replicas lose
their power at once, and start from their disks; then the process is killed. What Redis clients were
told in several cycles must be one history.

    e2e_power.py BUILD_FOLDER [--cycles N] [--seed N] [-m MODE]...
"""
from __future__ import annotations

import argparse
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time

from clusters.checks import PATIENCE_S, Failed, need
from clusters.programs import modes_with, program, use
from clusters.store import Store, judged

# A short run omits the modes that e2e_durable.py kills in one process, and those that differ from
# another only in signatures or in how requests are ordered, which the simulator tries.
OMITTED = ["unreplicated-signed", "specpaxos", "fastpaxos"]
OMITTED += ["unreplicated", "pbft", "hotstuff2"]
SMALL = ["--app-memory", "16", "--checkpoint-interval", "16"]
CONNECTIONS = 12
CYCLES = 3  # where nobody says how many
HISTORY_CYCLES = 8  # are judged together; then the store begins anew
LOAD_S = 1.0  # of clients, beyond the cut
CUT_S = (0.1, 0.8)  # after the store has started
CONNECTIONS_MIN = 2
RETURNED = "all replicas are back"


def cycle(mode: str, data: str, history: str, first: int, draw: random.Random) -> int:
    """How many answers its clients got."""
    cut_s = draw.uniform(*CUT_S)
    connections = draw.randint(CONNECTIONS_MIN, CONNECTIONS)
    with Store(os.path.dirname(data), "-m", mode, "--data", data, *SMALL, "--power-cut-at",
               f"{cut_s:.3f}", doomed=True) as store:
        command = [program("tests/redis_history"), str(store.port), "60",
                   str(connections), history, str(first)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as asking:
            store.process.wait_text(RETURNED)
            time.sleep(draw.uniform(0, LOAD_S))
            store.process.kill()
            output = asking.communicate(timeout=PATIENCE_S)[0]
        need(asking.returncode == 0, f"{mode}, cut after {cut_s:.3f} s: {output}")
    return int(output.split()[0])


def cycles_run(mode: str, count: int, seed: int) -> None:
    """Leaves the folder behind where something is wrong."""
    draw = random.Random(f"{seed}-{mode}")
    answers = 0
    for done in range(0, count, HISTORY_CYCLES):
        folder = tempfile.mkdtemp(prefix="oskr-power-")
        files = [os.path.join(folder, f"history-{i}")
                 for i in range(min(HISTORY_CYCLES, count - done))]
        try:
            for i, file in enumerate(files):
                answers += cycle(mode, os.path.join(folder, "data"), file, i * CONNECTIONS, draw)
            judged(*files)
        except (Failed, subprocess.SubprocessError):
            print(f"{mode}: cycle {done + i + 1} of seed {seed}: see {folder}", flush=True)
            raise
        shutil.rmtree(folder)
        print(f"{mode}: {done + len(files)} power cuts, {answers} answers, all are there",
              flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="e2e_power.py", description=__doc__.split("\n")[0])
    parser.add_argument("build", help="folder with the programs")
    parser.add_argument("--cycles", type=int, default=CYCLES, help=f"of each mode ({CYCLES})")
    parser.add_argument("--seed", type=int, default=1, help="of times and clients (1)")
    parser.add_argument("-m", dest="modes", action="append", help="a mode alone; may be repeated")
    options = parser.parse_args()
    use(options.build)
    modes = modes_with("durable")
    if unknown := set(options.modes or ()) - set(modes):
        parser.error(f"no durable mode is named {unknown.pop()}")
    if options.cycles <= CYCLES:
        modes = [mode for mode in modes if mode not in OMITTED]
    try:
        for mode in options.modes or modes:
            cycles_run(mode, options.cycles, options.seed)
    except (Failed, subprocess.SubprocessError) as failed:
        print(f"FAILED: {failed}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
