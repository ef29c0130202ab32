#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs software that was written for Redis on the store. It needs deploy/setup.sh --programs."""
from __future__ import annotations

import argparse
import functools
import signal
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from stage import HERE, Stage
import free_ports
import locks
import queues


def first_jobs(stage: Stage) -> str:
    script, port = HERE / "first_job.sh", free_ports.take()
    stage.store(port)
    names = subprocess.check_output([script, "list"], text=True).split()
    failed = [name for name in names if subprocess.call(
        [script, name, str(port), str(free_ports.take()), str(free_ports.take())]) != 0]
    assert not failed, failed
    return f"{len(names)} programs work"


STORIES: dict[str, Callable[[Stage], str]] = {
    "first_jobs": first_jobs, "locks": locks.exclusion, "power_cut": queues.power_cut,
    **{name: functools.partial(queues.killed_leaders, name=name) for name in queues.PROGRAMS}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="build directory")
    parser.add_argument("mode")
    parser.add_argument("stories", nargs="+", choices=STORIES)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for name in options.stories:
        with tempfile.TemporaryDirectory(prefix="oskr-programs-") as folder, \
                Stage(options.build.resolve(), Path(folder), options.mode) as stage:
            try:
                print(f"{name} on {options.mode}: {STORIES[name](stage)}", flush=True)
            except AssertionError:
                for log in sorted(stage.folder.glob("*.log")):
                    print(f"---- {log.name}", *stage.lines(log.name)[-15:], sep="\n")
                raise


if __name__ == "__main__":
    main()
