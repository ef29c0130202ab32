# SPDX-License-Identifier: Apache-2.0
"""Events of the layout `bundles`: an operator's mishaps, and commands that kills may interrupt."""
from __future__ import annotations

import copy
import random
import re
import shutil
import signal
from pathlib import Path

import mishaps
from bundles import REFUSED, Bundles
from cluster import START_S, Cluster, described
from clusters.checks import need
from clusters.processes import Process
from clusters.resp import Connection
from events import Event
from loads import MIB
from trial import Trial, say

UNFINISHED = (1, 3)  # exit statuses after which a command is to be repeated
ATTEMPTS_MAX = 3
GROWTH_MIB = 8
FOUNDING_S = 10  # a quorum of new members would serve by then


class Operation(Event):
    """The methods that OPERATIONS lists, and their steps."""

    def __init__(self, trial: Trial, dice: random.Random) -> None:
        super().__init__(trial, dice)
        assert isinstance(trial.cluster, Bundles)
        self.store = trial.cluster
        self.clients = str(self.store.bundle(self.store.front))

    def member_add(self) -> None:
        self.change("member", "add", self.store.address(self.store.invite()))

    def member_remove(self) -> None:
        """Adds one first if none can be spared."""
        if self.store.count == described(self.store.build)[self.store.mode].replicas:
            self.member_add()
        self.store.dismiss(self.host)
        self.change("member", "remove", self.store.address(self.host))

    def member_replace(self) -> None:
        self.store.dismiss(self.host)
        if self.others and self.dice.random() < 0.5:
            self.stop([self.host])
        self.change("member", "replace", *map(self.store.address, (self.host, self.store.invite())))

    def rotate(self) -> None:
        if self.dice.random() < 0.3:
            self.change("key", "rotate", "admin")
        else:
            self.store.rekeyed.add(self.host)
            self.change("key", "rotate", "member", self.store.address(self.host))

    def protocol(self) -> None:
        """To any replicated mode, on some of the same hosts or on others."""
        mode = self.dice.choice([mode for mode in described(self.store.build).values() if (
            mode.replicated and not (self.store.pillars and "speculative" in mode.flags))])
        staying = [self.host, *self.others][:self.dice.choice([0, 2, mode.replicas])]
        for name in self.store.hosts:
            if name not in staying:
                self.store.dismiss(name)
        names = staying + [self.store.invite() for _ in range(mode.replicas - len(staying))]
        self.change("protocol", mode.name, *map(self.store.address, names), mode=mode.name)

    def grow(self) -> None:
        self.trial.advance(self.dice.uniform(0.1, 0.5))
        size = self.trial.memory + GROWTH_MIB * MIB
        self.finish(self.tool("grow", str(size // MIB), self.clients))
        if self.dice.random() < 0.5:
            self.cut()
        self.trial.memory = size
        need(self.traffic.wait(lambda: set(map(self.store.capacity, self.store.hosts)) == {size},
                               self.trial.recovery_s), "a member has not grown")

    def backup(self) -> None:
        """Restored elsewhere, it must have what was acknowledged before, and nothing torn."""
        self.trial.advance(self.dice.uniform(0.1, 0.5))
        path, before = str(self.store.folder / "backup"), copy.copy(self.trial.ledger)
        self.finish(self.tool("backup", path, "--cluster", self.clients))
        before.in_doubt = self.trial.ledger.attempts - before.count
        top = self.store.folder / "restored"
        top.mkdir()
        restored = Bundles(self.store.build, top, "unreplicated")
        with restored:
            restored.options = ["--app-memory", str(2 * self.trial.memory // MIB)]
            restored.start(restored.hosts)
            restored.oskr("restore", path, "--cluster", "bundles/clients")
            with Connection(restored.redis[restored.hosts[0]], START_S) as link:
                before.verify(link)
                self.trial.cold.verify(link)
        shutil.rmtree(top)
        (self.store.folder / "backup").unlink()
        self.trial.seen["backups restored"] += 1

    def image(self) -> None:
        """A host returns from a disk image of its running member, alone or after a power cut."""
        store, image = self.store, self.store.folder / "image"

        def noted() -> list[int]:
            return [mishaps.journal_noted(store.disks / name, self.victim) for name in self.others]

        self.image_take(image)
        # Twice, since the first note may be of the time before the image.
        for _ in range(2):
            before = noted()
            self.trial.advance(0.2)
            self.traffic.sleep(1)
            need(self.traffic.wait(lambda: min(noted()) > max(before), self.trial.recovery_s),
                 "the peers do not note how far the journal has grown")
        names = self.dice.choice([[self.host], store.hosts])
        with self.traffic.outage(len(names) > 1):
            self.stop(names)
            mishaps.image_restore(image, store.disks / self.host)
            self.start_in_any_order(names)
        store.processes[self.host].wait_text("recovers its data", self.trial.recovery_s)
        self.await_recovery()

    def clone(self) -> None:
        """A copy of a host boots at another address. It must give up, and disturb nobody."""
        top = self.store.folder / "clone"
        shutil.copytree(self.store.bundle(self.host), top / "bundle")
        self.image_take(top / "data")
        self.store.tool = clone = Process(
            [self.store.build / "oskr", "start", top / "bundle", "--data", top / "data"],
            top.with_suffix(".log"), {**self.store.env[self.host], "OSKR_TEST_ELSEWHERE": "all"})
        self.finish(clone, (REFUSED,))
        need("a copy of member" in clone.text(), clone.last_words())
        shutil.rmtree(top)

    def unmounted(self) -> None:
        """After a power cut, all hosts or all but one boot without their volumes for a while."""
        store = self.store
        names = self.dice.choice([self.others, store.hosts])
        self.trial.advance(self.dice.uniform(0.1, 0.5))
        with self.traffic.outage():
            self.stop(store.hosts)
            for name in names:
                (store.disks / name).rename(store.folder / f"{name}.volume")
                store.spawn(name)
            self.traffic.sleep(FOUNDING_S)
            need(not any(store.status(name).get("ready") for name in names), "a new cluster")
            self.stop(names)
            for name in names:
                mishaps.image_restore(store.folder / f"{name}.volume", store.disks / name)
            self.start_in_any_order(store.hosts)

    def image_take(self, image: Path) -> None:
        self.trial.advance(self.dice.uniform(0.1, 0.4))
        say(f"    taking an image of {self.host}")
        with self.traffic.outage():
            mishaps.image_take(self.store.processes[self.host], self.store.disks / self.host, image)

    def start_in_any_order(self, names: list[str]) -> None:
        for name in self.dice.sample(names, len(names)):
            self.start([name])
            self.traffic.sleep(self.dice.choice([0, 1]))

    def tool(self, *words: str) -> Process:
        say(f"    oskr {' '.join(words)}")
        self.store.tool = Process([self.store.build / "oskr", *words],
                                  self.store.folder / "tool.log",
                                  {"OSKR_ADMIN": str(self.store.folder / "bundles/admin")})
        return self.store.tool

    def finish(self, tool: Process, allowed: tuple[int, ...] = ()) -> bool:
        need(self.traffic.wait(lambda: tool.poll() is not None, START_S),
             f"the command does not end: {tool.text()[-300:]}")
        need(tool.returncode in (0, *allowed), tool.last_words())
        return tool.returncode == 0

    def cut(self) -> None:
        """Kills one member or all, newcomers and leavers included."""
        running = [name for name in self.store.processes if name != self.store.front]
        names = self.dice.choice([[self.dice.choice(sorted(running))], running])
        # A dead leaver may have used up what the mode tolerates.
        tolerated = len(names) == 1 and self.others and all(
            name in running for name in self.store.hosts)
        with self.traffic.outage(not tolerated):
            self.store.stop(names, signal.SIGKILL)
            say(f"    SIGKILL {' '.join(names)}")
            self.start(names)
        self.trial.seen["operations cut"] += 1

    def change(self, *words: str, mode: str = "") -> None:
        store = self.store
        self.trial.advance(self.dice.uniform(0.1, 0.4))
        words += ("--wait", str(self.trial.recovery_s))
        tool = self.tool(*words)

        def has_ended() -> bool:
            return tool.poll() is not None

        self.traffic.wait(lambda: has_ended() or all(
            (store.bundle(name) / "bundle").exists() for name in store.joining))
        if store.joining and not has_ended():
            self.start(store.joining)
        if line := self.dice.choice(["", "proposed epoch", "ending epoch", "ending epoch"]):
            self.traffic.wait(lambda: has_ended() or line in tool.text())
            self.traffic.sleep(0.3 * self.dice.random() ** 3)
            self.cut()
        for attempt in range(1, ATTEMPTS_MAX + 1):
            if self.finish(tool, UNFINISHED * (attempt < ATTEMPTS_MAX and bool(line))):
                break
            tool = self.tool(*words)
        epoch = int(re.findall(r"^epoch (\d+):", tool.text(), re.MULTILINE)[-1])
        need(self.traffic.wait(lambda: self.has_settled(epoch), self.trial.recovery_s),
             f"no recovery: a member is not ready in epoch {epoch}, or a leaver stays")
        store.changed(mode or store.mode)
        # A first member that was down has changed places with another.
        store.hosts.sort(key=lambda name: int(store.status(name)["replicas"][0]["index"]))
        self.trial.seen["epoch changes"] += 1

    def has_settled(self, epoch: int) -> bool:
        for name, process in self.store.processes.items():
            if name in self.store.leaving:
                if process.poll() is None:
                    return False
            elif name != self.store.front:
                status = self.store.status(name)
                if not status.get("ready") or status["epoch"]["number"] != epoch:
                    return False
        return True


OPERATIONS = {event.__name__: event for event in (
    Operation.member_add, Operation.member_remove, Operation.member_replace, Operation.rotate,
    Operation.protocol, Operation.grow, Operation.backup, Operation.image, Operation.clone,
    Operation.unmounted)}


def is_applicable(event: str, cluster: Cluster) -> bool:
    if not isinstance(cluster, Bundles):
        return False
    if event in ("image", "unmounted"):
        return cluster.count > 1 and (event == "image" or not cluster.rekeyed)
    if event not in ("member_add", "member_remove"):
        return True
    # These modes take no member beyond their minimum.
    if cluster.count == 1 or "trusted_counter" in cluster.flags:
        return False
    least = described(cluster.build)[cluster.mode].replicas
    return event == "member_remove" or cluster.count <= least + 1
