# SPDX-License-Identifier: Apache-2.0
"""The faults that a seed draws from. Each happens under load and ends with all nodes running.

None exceeds what the mode tolerates: at most one replica is without its data at a time.
"""
from __future__ import annotations

import os
import random
import shutil
import signal
import struct
from collections.abc import Callable
from pathlib import Path

from bundles import Bundles
from cluster import Cluster
from clusters.checks import Refused, need
from members import Members
from subnets import SUBNETS
from trial import Trial, say

DAY_S = 86400
OUTRUN_BATCHES = 200  # six checkpoint intervals
OPTIONS = [["--checkpoint-interval", "8"], ["--checkpoint-interval", "100"],
           ["--checkpoint-interval", "512"], ["--window", "2"], ["--batch", "7"], ["--adaptive"],
           ["--view-timeout", "500"], ["--app-memory", "300"]]


def clocks_install(cluster: Cluster, library: Path) -> None:
    for name in cluster.nodes:
        path = cluster.folder / f"{name}.clock"
        path.write_bytes(bytes(8))
        cluster.env[name] = {"LD_PRELOAD": str(library), "SOAK_CLOCK": str(path)}


def is_written(path: Path, offset: int) -> bool:
    with path.open("rb", buffering=0) as file:
        return any(os.pread(file.fileno(), 4096, offset))


class Event:
    """The methods that EVENTS lists, and their steps."""

    def __init__(self, trial: Trial, dice: random.Random) -> None:
        self.trial = trial
        self.cluster = trial.cluster
        self.traffic = trial.traffic
        self.dice = dice
        self.victim = dice.randrange(self.cluster.count)
        self.host = self.cluster.host(self.victim)
        self.others = [name for name in self.cluster.hosts if name != self.host]
        dice.shuffle(self.others)

    def calm(self) -> None:
        """Load alone."""

    def restart(self) -> None:
        self.trial.advance(self.dice.uniform(0.1, 1))
        self.bounce(self.dice.choice(
            [[self.host], [self.cluster.front], self.cluster.hosts, self.cluster.nodes]))

    def snapshot(self) -> None:
        """Stops one replica or all while the victim writes a snapshot."""
        files = sorted(self.cluster.data(self.victim).glob("snapshot-*"))
        stamps: set[int] = set()
        writes = self.dice.randint(1, 4)

        def is_writing() -> bool:
            if is_written(files[0], 1 << 20):  # before that, files are only being zeroed
                stamps.add(max(file.stat().st_mtime_ns for file in files))
            return len(stamps) > writes

        self.aim("snapshots", is_writing)
        self.bounce(self.dice.choice([[self.host], self.cluster.hosts]))

    def away(self) -> None:
        """A replica misses most of a load, stopped or frozen."""
        if self.cluster.embedded:
            self.leader_away()
        elif self.dice.random() < 0.3:
            say(f"    SIGSTOP {self.host}")
            self.cluster.shun(self.host)
            self.cluster.processes[self.host].send_signal(signal.SIGSTOP)
            self.outrun()
            self.cluster.processes[self.host].send_signal(signal.SIGCONT)
            self.cluster.open(self.host)
        else:
            self.stop([self.host])
            self.outrun()
            self.start()

    def partition(self) -> None:
        """A host's packets vanish for most of a load. It may return in another subnet."""
        assert isinstance(self.cluster, Members)
        say(f"    unplugging {self.host}")
        self.cluster.shun(self.host)
        self.cluster.network.plug(self.host, False)
        self.outrun()
        if self.dice.random() < 0.5:
            self.cluster.network.plug(self.host, True)
        else:
            self.cluster.network.place(self.host, self.dice.randrange(SUBNETS))
        say(f"    {self.host} is at {self.cluster.network.addresses[self.host]}")
        self.trial.catch_up()
        self.cluster.open(self.host)

    def outage(self) -> None:
        """No quorum for so long that the front end answers with errors."""
        self.trial.advance(self.dice.uniform(0.1, 0.5))
        away = self.dice.choice([self.others, self.cluster.hosts])
        with self.traffic.outage():
            self.stop(away)
            self.traffic.wait(lambda: self.traffic.unserved_since)
            self.traffic.sleep(0.5)
            self.start()

    def transfer(self) -> None:
        """Stops the receiver of a state transfer, a source, or all."""
        def is_fetching() -> bool:
            rows = self.cluster.processes[self.host].telemetry("/oskr/stats")
            fetches, done = (sum(count for name, count in rows.items() if name.endswith(suffix))
                             for suffix in ("transfer_fetches", "transfer_done"))
            return bool(fetches and not done)

        self.away()
        self.aim("transfers", is_fetching)
        names = self.dice.choice([[self.host], self.others[:1] or [self.host], self.cluster.hosts])
        if len(names) == 1 and names[0] in self.others:
            # The quorum now needs the receiver, which is not healthy until it has caught up.
            with self.traffic.outage():
                self.stop(names)
                self.trial.catch_up()
            self.trial.advance(0)
            self.start()
        else:
            self.bounce(names)

    def wipe(self) -> None:
        self.lose_data(self.wipe_disk)

    def damage(self) -> None:
        self.lose_data(self.damage_file)

    def replace(self) -> None:
        """A host is replaced while one replica lags and another, which has all writes, is down."""
        lagging, witness = self.others[:2]
        self.stop([lagging])
        self.trial.advance(self.dice.choice([0, 0.3]))
        with self.traffic.outage():
            self.stop(self.cluster.hosts)
            self.wipe_disk()
            self.start([name for name in self.cluster.hosts if name != witness])
            self.traffic.sleep(4)
            self.start()
            self.trial.catch_up()
        self.await_recovery()

    def clock(self) -> None:
        """Steps one node's clock, or all, and back. One clock must not make keys expire."""
        names, steps = self.cluster.nodes, [-DAY_S, -30, 30, 600]
        if self.others and self.dice.random() < 0.7:
            names, steps = [self.dice.choice(names)], [-DAY_S, -3, 3, DAY_S, DAY_S]
        for offset_s in (self.dice.choice(steps), 0):
            self.trial.advance(0.3)
            say(f"    clock of {' '.join(names)}: {offset_s:+} s")
            for name in names:
                with open(self.cluster.env[name]["SOAK_CLOCK"], "r+b") as file:
                    file.write(struct.pack("q", offset_s))
            if self.dice.random() < 0.5:
                self.bounce(self.cluster.nodes if "switch" in names else names)

    def options(self) -> None:
        """Restarts with another option, and later without it."""
        usual, change = self.cluster.options, self.dice.choice(OPTIONS)
        self.trial.advance(0.2)
        if self.reconfigure(change if change[0] in usual else usual + change):
            self.trial.advance(0.7)
            self.reconfigure(usual)

    def stop(self, names: list[str]) -> None:
        how = self.dice.choice([signal.SIGKILL, signal.SIGTERM])
        self.cluster.stop(names, how)
        say(f"    {how.name} {' '.join(names)}")

    def start(self, names: list[str] | None = None) -> None:
        self.cluster.start(names)
        say(f"    running: {' '.join(sorted(self.cluster.processes))}")

    def bounce(self, names: list[str]) -> None:
        tolerated = bool(self.others) and len(names) == 1 and names[0] in self.cluster.hosts
        with self.traffic.outage(not tolerated):
            self.stop(names)
            self.start()

    def aim(self, what: str, moment: Callable[[], bool]) -> None:
        """Waits for the moment, for one load's worth of work at most."""
        limit = self.trial.progress() + 1
        self.traffic.wait(lambda: moment() or self.trial.progress() >= limit)
        self.trial.seen[f"{what} {'hit' if self.trial.progress() < limit else 'missed'}"] += 1

    def outrun(self) -> None:
        """Goes on until no log reaches back to where the absent replica is."""
        def position() -> int:
            rows = self.cluster.processes[self.others[0]].telemetry("/oskr/view")
            return int(rows[f"replica_{self.cluster.hosts.index(self.others[0])}/position"])

        goal = position() + OUTRUN_BATCHES
        self.trial.advance(0.8)
        while position() < goal:
            self.traffic.sleep(0.1)

    def leader_away(self) -> None:
        """Signals cannot reach one replica of oskr-cluster, but its own options can."""
        usual, seconds = self.cluster.options, self.dice.randint(3, 8)
        self.cluster.options = [*usual, "--kill-leader-at", "0.5", "--restart-at", str(seconds)]
        self.bounce(self.cluster.nodes)
        self.cluster.options = usual
        process = self.cluster.processes[self.host]
        need(self.traffic.wait(lambda: "starts from its disk" in process.text(),
                               seconds + self.trial.recovery_s), "the leader was not restarted")

    def lose_data(self, harm: Callable[[], None]) -> None:
        self.trial.advance(self.dice.uniform(0.1, 0.7))
        with self.traffic.outage(self.cluster.embedded):
            # After kill -9, damage to the last block could not be told from a torn write.
            self.cluster.stop([self.host], signal.SIGTERM)
            harm()
            self.start()
        self.await_recovery()

    def wipe_disk(self) -> None:
        say(f"    wiping replica {self.victim}")
        shutil.rmtree(self.cluster.disk(self.victim))

    def damage_file(self) -> None:
        kind = self.dice.choice(["journal", "snapshot"])
        how = self.dice.choice(["removing", "truncating", "corrupting", "corrupting"])
        files = sorted(self.cluster.data(self.victim).rglob(f"{kind}-*"))
        path = self.dice.choice([file for file in files if is_written(file, 0)] or files)
        say(f"    {how} {path.name} of replica {self.victim}")
        size = path.stat().st_size
        if self.dice.random() < 0.5:  # so that only the other replicas can help
            (path.parent / f"parity-{kind}").unlink(missing_ok=True)
        if how == "removing":
            path.unlink()
        elif how == "truncating":
            os.truncate(path, self.dice.choice([0, size // 2]))
        else:
            with path.open("r+b") as file:
                for _ in range(self.dice.choice([1, 30])):
                    file.seek(int((size - 8) * self.dice.random() ** 3))
                    file.write(self.dice.randbytes(8))

    def await_recovery(self) -> None:
        """A replica that has lost data counts as faulty until it says that it has recovered."""
        self.trial.advance(0.1)
        self.trial.catch_up()
        if "trusted_counter" in self.cluster.flags:  # it has lost that for good
            self.trial.degraded = True
            return
        need(self.traffic.wait(self.has_recovered, self.trial.recovery_s),
             f"no recovery: replica {self.victim} does not vote again")
        self.trial.seen["recoveries"] += 1

    def has_recovered(self) -> bool:
        health = self.cluster.view("health")[self.victim]
        if health is not None:
            return bool(health == "up")
        output = self.cluster.processes[self.host].text()  # 0.2.0 tells it only in its log
        return "has recovered" in output or not ("without memory" in output or
                                                 "without its memory" in output)

    def reconfigure(self, options: list[str]) -> bool:
        """The options must either work, or be refused with the files untouched."""
        def stamps() -> dict[Path, int]:
            return {path: path.stat().st_mtime_ns
                    for path in self.cluster.disks.rglob("*") if path.is_file()}

        with self.traffic.outage():
            self.stop(self.cluster.nodes)
            say(f"    options: {' '.join(options) or 'default'}")
            before, old, self.cluster.options = stamps(), self.cluster.options, options
            try:
                self.start()
                return True
            except Refused as refusal:
                say(f"    {refusal}")
            self.cluster.stop()
            need(stamps() == before, "a refused start changed files")
            self.cluster.options = old
            self.start()
            return False


EVENTS = {event.__name__: event for event in (
    Event.calm, Event.restart, Event.snapshot, Event.away, Event.transfer, Event.wipe,
    Event.damage, Event.replace, Event.clock, Event.options, Event.outage, Event.partition)}


def is_possible(event: str, cluster: Cluster) -> bool:
    # A member takes its options from the signed chain.
    if event == "options" and isinstance(cluster, Members):
        return False
    if event == "partition":
        return isinstance(cluster, Members) and cluster.count > 1
    if isinstance(cluster, Bundles) and (
            event == "options" or event in ("wipe", "replace") and cluster.rekeyed):
        return False
    if event in ("replace", "outage"):
        return len(cluster.hosts) > 1
    return cluster.count > 1 or event not in ("away", "transfer", "wipe", "damage")
