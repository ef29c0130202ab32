# SPDX-License-Identifier: Apache-2.0
"""Leads running nodes through a warm-up, a measurement and a scenario, all on one time axis."""

import math
import time
from collections import Counter
from collections.abc import Sequence

from harness import merge, output, remote, runs
from harness.remote import Node
from harness.runs import Result

LEAD_S = 0.1  # commands leave this much before their time, plus some round trips
STEP_S, STEPS_MAX = 0.1, 600  # of the timeline
LATE_S = 0.1  # an event that is later than this is reported


class Schedule:
    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self.clients = [node for node in nodes if node.name[0] == "c"]
        self.lead_s = LEAD_S + 3 * max(node.trip_s for node in nodes)
        self.leaders: list[int] = []  # at each event so far

    def sleep_until(self, at_s: float) -> None:
        while (left_s := at_s - time.monotonic()) > 0:
            for node in self.nodes:
                node.check()
            time.sleep(min(left_s, 1))

    def leader(self) -> int:
        """The one that most replicas name. A replica that is still restarting is not waited for."""
        asked = {node: node.send("status") for node in self.nodes if node.name[0] == "r"}
        begin_s = time.monotonic()
        while True:
            found = [node.find("id", number) for node, number in asked.items()
                     if not node.has_crashed()]
            replies = sorted(filter(None, found), key=lambda reply: -int(reply["view"]))
            waited_s = time.monotonic() - begin_s
            if (all(found) or waited_s > remote.ANSWER_S
                    or (2 * len(replies) > len(found) and waited_s > self.lead_s / 2)):
                break
            time.sleep(0.002)
        if not replies:
            raise runs.RunFailed("the scenario names the leader, but no replica answers")
        named = Counter(reply["leader"] for reply in replies if "leader" in reply)
        return int(named.most_common(1)[0][0] if named else replies[0]["view"] % len(asked))

    def event(self, what: str, at_s: float | None) -> None:
        """Nodes know the scenario, so they are told only the time and the leader."""
        self.leaders.append(self.leader() if "leader" in what.split() else 0)
        numbers = {node: node.send("event", at_s, leader=self.leaders[-1], event=len(self.leaders))
                   for node in self.nodes}
        if at_s is None:  # the clients start only when it holds everywhere
            for node, number in numbers.items():
                node.reply("id", number, remote.START_S)
        if not what.startswith("restart"):
            return
        names = self.clients[0].reply("id", numbers[self.clients[0]])["restarts"]
        for node in (node for node in self.nodes if node.name in names):
            node.reply("id", numbers[node], remote.START_S)
            if node.has_crashed() or node.name[0] == "s":
                node.restart()
                for leader in self.leaders:
                    node.send("event", leader=leader, past=True)

    def events_report(self, events: Sequence[Result], begin_s: float, result: Result) -> None:
        """An event has happened when the last node has carried it out."""
        result["events"] = []
        for number, (event, leader) in enumerate(zip(events, self.leaders), 1):
            if event["t"] == 0:
                continue
            at_s = max(reply["now_ns"] / 1e9 - node.offset_s - begin_s for node in self.nodes
                       for reply in node.replies if reply.get("event") == number)
            what = event["what"] + f" (r{leader})" * ("leader" in event["what"].split())
            result["events"].append({"t": at_s, "what": what})
            if what.startswith("crash"):
                result.setdefault("crash", merge.crash_of(result, at_s))
            if at_s - event["t"] > LATE_S:
                late = output.span(1e6 * (at_s - event["t"]))
                result["warnings"].setdefault("schedule", f"'{what}' came {late} late")

    def stop(self) -> None:
        running = [node for node in self.nodes if not node.has_crashed()]
        for node in running:
            node.check()
            node.send("stop")
        for node in running:
            status = node.reply("do", "exit")["status"]
            result = (node.find("do", "result") or {}).get("result")
            # A client without an answer fails by itself, though others may have had theirs.
            if status != 0 and not (result and (result["errors"] or not result["operations"])):
                raise node.failure(f"exit status {status}")

    def run(self, warm_s: float, seconds: float, events: Sequence[Result]) -> Result:
        """`events` are those that --dry-run prints. Stops the nodes at the end."""
        step_s = STEP_S * math.ceil(seconds / STEP_S / STEPS_MAX)
        agenda = [(event["t"], event["what"]) for event in events if event["t"] > 0]
        agenda += [(index * step_s, "") for index in range(1, round(seconds / step_s))]
        for event in events:
            if event["t"] == 0:
                self.event(event["what"], None)
        start_s = time.monotonic() + self.lead_s
        begin_s = start_s + warm_s
        for node in self.clients:
            node.send("start", start_s, begin_ns=node.clock_ns(begin_s))
        self.sleep_until(begin_s - self.lead_s)
        for node in self.nodes:
            node.send("sample", begin_s, baseline=True)
        for at_s, what in sorted(agenda, key=lambda entry: (round(entry[0], 9), bool(entry[1]))):
            self.sleep_until(begin_s + at_s - self.lead_s)
            if what:
                self.event(what, begin_s + at_s)
            for node in self.clients if not what else ():
                node.send("latency", begin_s + at_s)
        self.sleep_until(begin_s + seconds - self.lead_s)
        for node in self.nodes:
            node.send("end", begin_s + seconds)
        for node in self.nodes:
            node.reply("do", "end", remote.START_S if node.life else remote.ANSWER_S)
        for node in self.clients:
            node.reply("do", "result", remote.START_S)
        self.stop()
        result = merge.result_of(self.nodes, begin_s, seconds, step_s)
        self.events_report(events, begin_s, result)
        return result
