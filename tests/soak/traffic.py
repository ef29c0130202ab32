# SPDX-License-Identifier: Apache-2.0
"""Client threads that reconnect after restarts, and the watch on how long they wait."""
from __future__ import annotations

import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from cluster import Cluster
from clusters.checks import Failed, need
from clusters.resp import Connection
from models import AnswerLost, Unserved

Task = Callable[[Connection], Any]  # called again while it returns something true
QUORUM_TIMEOUT_S = 10  # the least that a front end has waited when it gives an error


class Traffic:
    def __init__(self, cluster: Cluster, bound_s: float) -> None:
        self.cluster = cluster
        self.bound_s = bound_s
        self.healthy_since: float | None = time.monotonic()  # None: no answer is owed
        self.longest_wait_s = 0.0
        self.links: set[Connection] = set()
        self.turns = itertools.count()  # of the front ends
        self.unserved_since: dict[Task, float] = {}
        self.errors: list[Exception] = []
        self.closed = threading.Event()
        threading.Thread(target=self.watch, daemon=True).start()

    def spawn(self, task: Task) -> threading.Thread:
        thread = threading.Thread(target=self.serve, args=[task], daemon=True)
        thread.start()
        return thread

    def run(self, tasks: Sequence[Task]) -> None:
        """Runs the tasks to their end, a few at a time."""
        for first in range(0, len(tasks), 16):
            self.join([self.spawn(task) for task in tasks[first:first + 16]])

    def join(self, threads: list[threading.Thread]) -> None:
        self.wait(lambda: not any(thread.is_alive() for thread in threads))

    def wait(self, done: Callable[[], object], seconds: float = float("inf")) -> bool:
        """Waits for `done`, raising whatever fails meanwhile. False: the time ran out."""
        deadline = time.monotonic() + seconds
        while True:
            result = bool(done())
            self.cluster.check_alive()
            if self.errors:
                raise self.errors[0]
            if result or time.monotonic() >= deadline:
                return result
            time.sleep(0.01)

    def sleep(self, seconds: float) -> None:
        self.wait(lambda: False, seconds)

    @contextlib.contextmanager
    def outage(self, really: bool = True) -> Iterator[None]:
        """A time without a healthy quorum or a front end. Answers must still be right."""
        outermost = really and self.healthy_since is not None
        if outermost:
            self.healthy_since = None
        yield
        if outermost:
            self.healthy_since = time.monotonic()

    def serve(self, task: Task) -> None:
        try:
            while not self.closed.is_set() and not self.attempt(task):
                time.sleep(0.1)
        except Exception as error:  # raised again by wait(), in the main thread
            self.errors.append(error)

    def attempt(self, task: Task) -> bool:
        doors = list(self.cluster.doors.values())
        if not doors:
            return False
        door = doors[next(self.turns) % len(doors)]
        try:
            with Connection(door.port, None, door.address) as link:
                self.links.add(link)
                door.links.add(link)
                try:
                    if door.closed:
                        return False
                    if door.password:
                        need(link.call("AUTH", door.password) == "OK", "AUTH was refused")
                    while task(link):
                        self.unserved_since.pop(task, None)
                    self.unserved_since.pop(task, None)
                finally:
                    self.links.remove(link)
                    door.links.remove(link)
            return True
        except OSError as error:
            time.sleep(0.2)  # if the front end crashed, that is the better report
            need(door.closed, f"a running front end dropped a client: {error}")
        except AnswerLost:
            pass
        except Unserved as error:
            self.unserved(task, error)
        return False

    def unserved(self, task: Task, error: Unserved) -> None:
        """Errors for want of a quorum count as one long wait, until the task gets through."""
        now, healthy_since = time.monotonic(), self.healthy_since
        since = self.unserved_since.setdefault(task, now - QUORUM_TIMEOUT_S)
        if healthy_since is not None:
            wait_s = now - max(since, healthy_since)
            self.longest_wait_s = max(self.longest_wait_s, wait_s)
            need(wait_s <= self.bound_s,
                 f"stall: a healthy quorum left a client with errors for {wait_s:.0f} s: {error}")

    def watch(self) -> None:
        while not self.closed.wait(0.05):
            now, healthy_since = time.monotonic(), self.healthy_since
            if healthy_since is None:
                continue
            links = sorted(self.links.copy(), key=lambda link: link.waiting_since or now)
            oldest = next(filter(None, map(Connection.blocked_since, links)), now)
            wait_s = now - max(oldest, healthy_since)
            self.longest_wait_s = max(self.longest_wait_s, wait_s)
            if wait_s > self.bound_s:
                self.errors.append(Failed(
                    f"stall: a healthy quorum left a client waiting for {self.bound_s:g} s"))
                return
