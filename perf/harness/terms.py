# SPDX-License-Identifier: Apache-2.0
"""Whether runs compare on equal terms, judged by what each reports about itself.

For each term, the value that most runs have is the comparison's. A run with another value is
marked with it. Every table, CSV file and plot that sets modes side by side takes its marks here.
"""

import re
import zlib
from collections import Counter
from collections.abc import Iterable, Mapping
from pathlib import Path

from harness import arithmetic, output, runs
from harness.runs import Result

from modes import Mode

SIMULATED = "SIMULATED: virtual time in oskr-testbed, not a measurement of real machines"
FAULTS = {"crash": "crash faults", "byzantine": "Byzantine faults"}
PROOFS = {"none": "unauthenticated {}", "mac": "MACs on {}", "sign": "signed {}",
          "batch": "batch-signed {}"}
WARNINGS = {"rate": "the offered rate was missed", "clients": "a client node was saturated",
            "dropped": "full queues dropped frames", "mix": "the operation mix changed",
            "disturbed": "other work disturbed a host", "schedule": "a host was off schedule",
            "hosts": "a host was lost", "limit": "a limit of the engine was the bottleneck",
            "views": "views changed without a fault", "shared": "nodes shared cores",
            "transfers": "state was transferred without a fault"}
# Any option is a term, except these: another term has their resolved value, they are the load,
# or they only say where things are. So a new option is a term without an entry here.
NO_TERMS = set("""
    mode faults replicas instances batch adaptive stamp-batch counter-cost profile auth request-auth
    reply-auth sequencer-auth workload request-size reply-size record-size mtu network set data
    window checkpoint-interval view-timeout routing node-cores no-coalescing
    clients rate seconds warm seed slots
    json hgrm quiet dry-run cluster index controlled emulate life wait ip""".split())
# Resolved values, by their field. Those of the second table are stated only where they differ, or
# where that option was given.
STATED = {"routing": "requests sent to {}", "batch_digest": "{} batch digests",
          "request_verifiers": "requests verified by {}", "leadership": "{} leader",
          "node_cores": "{}-core replicas", "costs_machine": "CPU costs of {}"}
TUNING = {"window": ("window", "window of {}"),
          "checkpoint_interval": ("checkpoint-interval", "checkpoint interval {}"),
          "view_timeout_ms": ("view-timeout", "view timeout {:g} ms")}
SCENARIO_LINES_MAX = 6  # that a term quotes


def meanings(kinds: Iterable[str]) -> str:
    return "; ".join(WARNINGS.get(kind, kind) for kind in dict.fromkeys(kinds))


def proof(how: str | None, what: str) -> str | None:
    return PROOFS[how].format(what) if how else None


def is_client(result: Result) -> bool:
    """oskr-client knows neither its replicas' options nor the network."""
    return "busiest_node" in result and result["busiest_node"] is None


def batching(result: Result) -> str | None:
    size = result.get("stamp_batch", 1) if result.get("sequencers") else result.get("batch")
    if size is None or is_client(result):
        return None
    # batch_effective_max counts the largest requests, of which a frame may hold only one.
    if size > 1 and result.get("sequencers") and result.get("workload") not in ("null", "echo"):
        return f"batches of up to {size} within one frame"
    size = min(size, result.get("batch_effective_max") or size)
    if size == 1:
        return "no batching"
    if result.get("routing") == "proposer" and not result.get("lanes"):
        return f"batches of up to {size}"  # each round of a DAG takes what has arrived
    # A sequencer takes what has arrived, as an adaptive leader does.
    adaptive = result.get("adaptive") or result.get("sequencers")
    text = f"batches of up to {size}" + ("" if adaptive else ", closed by a timer")
    if (result.get("round_trip_ms") or 0) >= 10:
        text += ", partial ones " + ("at once" if result.get("sequencers")
                                     else "at least 1/8 round trip apart")
    return text


def payload(result: Result) -> str | None:
    workload = result.get("workload")
    if workload == "null":
        return "empty requests and replies"
    if workload == "echo":
        return f"requests of {result['request_size']} B and replies of {result['reply_size']} B"
    size = result.get("record_size")
    return f"workload {workload}" + f", records of {size} B" * bool(size) if workload else None


def bottleneck(result: Result) -> str:
    return str((result.get("bottleneck") or {}).get("text") or "")


def network(result: Result) -> str | None:
    """By the scenario's own lines, since a file's name says nothing of its content."""
    if not result.get("scenario"):
        if result.get("network"):
            return f"network {Path(result['network']).name}"
        return None if is_client(result) or "hosts" in result else "no network delay"
    lines = [" ".join(words) for line in result["scenario"].split("\n")
             if (words := line.partition("#")[0].split())]
    down = [line for line in lines if re.fullmatch(r"crash r\d+", line)]
    if len(down) > 1:
        lines = [line for line in lines if line not in down] + [f"{len(down)} replicas down"]
    shown = [line for line in lines if not line.startswith("rtt ")][-SCENARIO_LINES_MAX:]
    if shown != lines:
        shown.append(f"{len(lines) - len(shown)} more, CRC {zlib.crc32(str(lines).encode()):08x}")
    return f"scenario ({' / '.join(shown)})"


def extras_of(result: Result) -> list[str]:
    """Terms that a run has or lacks."""
    given = result.get("options", {})
    return [*(f"with --{name}" + f" {value}" * (value is not None)
              for name, value in given.items() if name not in NO_TERMS),
            *(f"{name}={value}" for name, value in result.get("settings", {}).items()),
            *["data on disk"] * ("data" in given)]


def terms_of(result: Result, mode: Mode | None) -> dict[str, str]:
    """Those that apply to this run."""
    terms = {"requests": proof(result.get("request_auth"), "requests"),
             "replies": proof(result.get("reply_auth"), "replies")}
    if mode is None or mode.replicated:
        peers = proof(result.get("auth"), "replica messages")
        if mode and "votes_signed" in mode.flags and result.get("auth") != "sign":
            peers = "signed votes"
        elif result.get("sequencer_auth") not in (None, result.get("auth")):
            peers = proof(result["sequencer_auth"], "sequence numbers")
        terms = {"faults": FAULTS.get(mode.fault_model) if mode else None,
                 "f": f"f = {result['f']}" if "f" in result else None,
                 **terms, "replicas": peers, "batching": batching(result)}
    count = result.get("instances", 1)
    terms["instances"] = f"{count} ordering instance" + "s" * (count > 1)
    terms["mtu"] = f"MTU {result['mtu']}" if "mtu" in result else None
    if "coalescing" in result:
        terms["frames"] = "coalesced messages" if result["coalescing"] else "one message per frame"
    terms["payload"] = payload(result)
    terms["network"] = network(result)
    terms["ports"] = result.get("host_ports")
    if (result.get("signatures_per_op") or 0) > 0 and "signatures" in result:
        terms["signatures"] = f"{result['signatures']} signatures"
    if "lcores" in result and not is_client(result):
        terms["lcores"] = f"all nodes on {result['lcores']} lcore" + "s" * (result["lcores"] > 1)
    formats = STATED | {field: text for field, (_, text) in TUNING.items()}
    if is_client(result) or (mode and not mode.replicated):
        formats = {field: formats[field] for field in ("costs_machine", "node_cores")}
    terms |= {field: text.format(result[field]) for field, text in formats.items()
              if result.get(field) not in (None, 0, "none")}
    return {name: value for name, value in terms.items() if value}


class Comparison:
    """One result for each row or point, by its title."""

    def __init__(self, results: Mapping[str, Result], modes: Mapping[str, Mode],
                 varied: str = "") -> None:
        """`varied` is a term that the comparison changes on purpose, along an axis."""
        self.results = results
        self.modes = {title: modes.get(result.get("protocol", ""))
                      for title, result in results.items()}
        self.terms = {title: terms_of(result, self.modes[title])
                      for title, result in results.items()}
        if all(result.get("instances", 1) == 1 for result in results.values()):
            for terms in self.terms.values():
                del terms["instances"]
        for field, (option, _) in TUNING.items():
            if (len({terms[field] for terms in self.terms.values() if field in terms}) < 2
                    and not any(option in one.get("options", ()) for one in results.values())):
                for terms in self.terms.values():
                    terms.pop(field, None)
        self.extras = {title: extras_of(result) for title, result in results.items()}
        self.shared = [extra for extra in next(iter(self.extras.values()), ())
                       if all(extra in own for own in self.extras.values())]
        self.common: dict[str, str] = {}
        for terms in sorted(self.terms.values(), key=len, reverse=True):
            terms.pop(varied, None)
            for name in (name for name in terms if name not in self.common):
                values = Counter(one[name] for one in self.terms.values() if name in one)
                self.common[name] = values.most_common(1)[0][0]
        self.simulated = any(result.get("simulated") for result in results.values())

    def marks(self, title: str) -> str:
        return "; ".join(self.differences(title))

    def differences(self, title: str) -> list[str]:
        """How a row's terms differ from the others', a low fault threshold, a counter's cost."""
        marks = [value for name, value in self.terms[title].items() if value != self.common[name]]
        marks += [extra for extra in self.extras[title] if extra not in self.shared]
        mode = self.modes[title]
        if mode and mode.replicas_per_fault > 3:
            marks.append(f"needs {mode.replicas_per_fault}f + {mode.replicas_base} replicas")
        cost_us = self.results[title].get("counter_cost_us")
        if cost_us is not None:
            marks.append(f"{output.span(cost_us)} per counter call")
        return marks

    def departure(self, title: str) -> str:
        result = self.results[title]
        return "; ".join(dict.fromkeys(text.rstrip(".") for text in (
            result.get("departure"), *arithmetic.departures(result.get("protocol", ""))) if text))

    def delays(self, title: str) -> str:
        mode, delays = self.modes[title], self.results[title].get("message_delays")
        if mode and delays == mode.message_delays != mode.message_delays_paper:
            return f"{delays} (paper: {mode.message_delays_paper})"
        return output.digits(delays)

    def summary(self) -> str:
        marked = any(map(self.marks, self.results))
        shared = ", ".join([*self.common.values(), *self.shared])
        return f"Terms{', unless marked' * marked}: {shared}."

    def warnings(self) -> list[str]:
        taken = max(map(runs.taken_of, self.results.values()), default=0)
        text = f"DISTURBED: other programs took up to {output.percent(taken)} of the CPUs."
        return [text] if taken >= runs.DISTURBED else []

    def departures(self) -> list[str]:
        departures: dict[str, dict[str, None]] = {}
        for title, result in self.results.items():
            if self.departure(title):
                departures.setdefault(self.departure(title), {})[f"`{result['protocol']}`"] = None
        return [f"Departure of {' and '.join(names)}: {text}."
                for text, names in departures.items()]

    def notes(self) -> list[str]:
        """What belongs below a table."""
        doubts: dict[str, list[str]] = {}
        for title, result in self.results.items():
            for kind in result.get("warnings") or ():
                doubts.setdefault(meanings([kind]), []).append(f"`{title}`")
        return [*[SIMULATED + "."] * self.simulated, *self.warnings(), self.summary(),
                *(f"(!) {text.capitalize()}: {', '.join(rows)}." for text, rows in doubts.items()),
                *self.departures()]

    def columns(self, title: str) -> dict[str, object]:
        """For a CSV file."""
        result = self.results[title]
        return {"simulated": bool(result.get("simulated")), "network": result.get("network"),
                "unequal": self.marks(title), "departure": self.departure(title)}


def replies_per_op(result: Result) -> tuple[float, float]:
    """How many the replicas send, and how many the client needs."""
    sent = {"one": 1, "quorum": 2 * result.get("f", 0) + 1}.get(result.get("replies", "all"))
    pack = result.get("pack", 1)
    return (sent or result["n"]) / pack, result["reply_quorum"] / pack
