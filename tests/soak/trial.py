# SPDX-License-Identifier: Apache-2.0
"""One store under test: its clients, and the checks that follow each round of load."""
from __future__ import annotations

import contextlib
import functools
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator

from cluster import Cluster
from clusters.checks import need
from clusters.resp import Connection
from loads import Load
from models import Jobs, Ledger, Model, Shape, Strings, is_error, read_served
from traffic import Traffic

RECOVERY_BOUNDS = 12  # a replica may take this many answer bounds to catch up


def say(text: str) -> None:
    print(time.strftime("%T"), text, flush=True)


class Trial:
    def __init__(self, cluster: Cluster, memory: int, bound_s: float, deadline: float) -> None:
        self.cluster = cluster
        self.memory = memory
        self.deadline = deadline  # loads are cut short here
        self.traffic = Traffic(cluster, bound_s)
        self.recovery_s = RECOVERY_BOUNDS * bound_s
        self.seen: Counter[str] = Counter()  # what really happened, for the summary
        self.ledger = Ledger("ledger")
        self.cold = Strings("cold", Shape(1000, 100, 1000), 0)  # written once, at the start
        self.jobs: list[Jobs] = []  # none if the release lacks the commands
        self.models: list[Model] = [self.ledger, self.cold]
        self.loads: list[list[Strings]] = []  # those whose keys are in the store, oldest first
        self.quota = 1.0  # steps of the current load
        self.degraded = False  # a replica is out for good, so no further fault is tolerated

    def start(self) -> None:
        self.cluster.start()
        self.traffic.run([self.probe])
        self.traffic.run([self.cold.write, self.ledger.write, *[jobs.start for jobs in self.jobs]])

    def probe(self, link: Connection) -> None:
        if not is_error(read_served(link.call("XLEN", "none")), "ERR unknown command"):
            self.ledger.all_types = True
            self.jobs = [Jobs()]
            self.models += self.jobs

    def stored_size(self) -> int:
        return sum(model.stored_size() for load in self.loads for model in load)

    def add(self, load: Load, dice: random.Random) -> list[Strings]:
        """Deletes the keys of the oldest loads until this one fits."""
        while self.loads and self.stored_size() + load.size() > 0.75 * self.memory:
            self.traffic.run([model.erase for model in self.loads.pop(0)])
        models = [Strings(f"k{len(self.models) + i}", shape, dice.getrandbits(32))
                  for i, shape in enumerate(load.shapes)]
        self.models += models
        self.loads.append(models)
        self.quota = load.passes * sum(model.stride for model in models)
        return models

    @contextlib.contextmanager
    def writing(self, models: list[Strings]) -> Iterator[None]:
        done = threading.Event()

        def repeat(step: Callable[[Connection], None], pause_s: float, link: Connection) -> bool:
            step(link)
            return not done.wait(pause_s)

        refused = sum(model.refused for model in self.models)
        steps: list[tuple[Callable[[Connection], None], float]] = [(self.ledger.write, 0.2)]
        steps += [(model.write, 0) for model in models]
        for jobs in self.jobs:
            steps += [(jobs.write, 0.1), (jobs.work, 0)]
        threads = [self.traffic.spawn(functools.partial(repeat, *step)) for step in steps]
        yield
        done.set()
        self.traffic.join(threads)
        if sum(model.refused for model in self.models) > refused:
            self.seen["full stores"] += 1
            need(self.stored_size() > self.memory / 4,
                 f"OOM with only {self.stored_size() >> 20} MiB stored")

    def progress(self) -> float:
        """The share of the current load that has been sent. Clients go on beyond 1."""
        if time.monotonic() > self.deadline:
            return float("inf")
        return sum(model.steps for model in self.loads[-1]) / self.quota

    def advance(self, share: float) -> None:
        """Waits for a further share of the load, and for a transaction begun after this call."""
        goal, attempts = self.progress() + share, self.ledger.attempts
        self.traffic.wait(lambda: self.progress() >= goal and self.ledger.attempts > attempts + 1)

    def verify(self) -> None:
        self.traffic.run([self.ledger.verify, self.cold.verify,
                          *[jobs.verify for jobs in self.jobs],
                          *[model.verify for load in self.loads for model in load]])

    def catch_up(self) -> None:
        """Waits until every running replica has got as far as the first one is now."""
        goal = max(self.cluster.positions().values())
        deadline = time.monotonic() + self.recovery_s
        while min((positions := self.cluster.positions()).values()) < goal:
            need(time.monotonic() < deadline,
                 f"no recovery: positions {positions} after {self.recovery_s:g} s, not {goal}")
            self.traffic.sleep(0.1)

    def compare_replicas(self) -> None:
        """All replicas must arrive at a new checkpoint with the same state digest."""
        def digests() -> set[object]:
            return set(self.cluster.view("state_digest").values())

        def tick(link: Connection) -> None:
            for _ in range(20):
                link.call("DEL", "tick")

        old, deadline = digests(), time.monotonic() + self.recovery_s
        if old == {None}:
            self.seen["rounds without digests"] += 1
            return
        while len(new := digests()) > 1 or new <= old:
            need(time.monotonic() < deadline,
                 f"replicas differ: digests {new} at positions {self.cluster.positions()}")
            self.traffic.run([tick])
            self.traffic.sleep(0.1)
        self.seen["replica comparisons"] += 1
