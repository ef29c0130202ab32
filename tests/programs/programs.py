#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs software that was written for Redis on the store. It needs deploy/setup.sh --programs.

    programs.py BUILD [runs,STORY,MODE...]
"""
from __future__ import annotations

import functools
import subprocess
from collections.abc import Callable
from pathlib import Path

from clusters import stories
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
    "bulk": queues.bulk,
    **{name: functools.partial(queues.killed_leaders, name=name) for name in queues.PROGRAMS}}


def runs(folder: Path, name: str, mode: str) -> None:
    with Stage(folder, mode) as stage:
        print(STORIES[name](stage))


if __name__ == "__main__":
    stories.main([runs], cases=[f"runs,{name},raft" for name in STORIES])
