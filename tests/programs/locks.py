# SPDX-License-Identifier: Apache-2.0
"""Two libraries contend for one lock through every front end, while leaders are killed.

A holder records from when to when it may rely on the lock, by the machine's monotonic clock: from
the reply until it releases the lock, or until a lease after it asked. Some never release it.
"""
from __future__ import annotations

from stage import HERE, PYTHON, Members, Stage

LEASE_MS = 300
ROUNDING_S = 0.001  # the store counts whole milliseconds
KILLS = 6
HOLDS = 15  # of each library, between two faults
PROGRAMS = {"redis-py": [PYTHON, f"{HERE}/py_lock.py"],
            "redlock": ["node", f"{HERE}/redlock_lock.js"]}


def exclusion(stage: Stage) -> str:
    def contend() -> None:
        first = len(stage.lines("held"))
        stage.until("holders", lambda: all(
            sum(name in line for line in stage.lines("held")[first:]) >= HOLDS
            for name in PROGRAMS))

    members = Members(stage)
    for name, words in PROGRAMS.items():
        stage.run(name, [*words, str(LEASE_MS), *map(str, members.redis.values())], HELD="held")
    for _ in range(KILLS):
        contend()
        with members.leader_killed():
            contend()
    holds = sorted((float(begin), float(end), name, port)
                   for begin, end, name, port in map(str.split, stage.lines("held")))
    holds = [hold for hold in holds if hold[0] < hold[1]]  # others got a reply after their lease
    for earlier, later in zip(holds, holds[1:]):
        assert later[0] >= earlier[1] - ROUNDING_S, f"two holders: {earlier} and {later}"
    fronts = {hold[3] for hold in holds}
    assert len(fronts) > 1, "one front end had the lock all the time"
    return f"{len(holds)} holds on {len(fronts)} front ends, through {KILLS} killed leaders"
