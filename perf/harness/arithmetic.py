# SPDX-License-Identifier: Apache-2.0
"""What an operation costs by the normal case of its protocol's paper.

protocols/*/paper.toml has each mode's numbers, and docs/measuring/arithmetic.md their meaning.
Sizes are those of the engine's wire format, which all modes share.
"""

import functools
import math
import re
import tomllib
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from harness import ROOT
from harness.runs import BadUsage

HEADER, FRAME, MAC, SIGNATURE = 64, 42, 16, 64  # bytes
MTU, SEGMENT = 9000, 8900  # a larger message counts once for each segment
STRIPED_MIN, STRIPES_SIZE = 4096, 16 * 32  # as in engine/api/outline.h
QUANTITIES = ("delays", "messages", "bytes", "hashed_bytes", "macs", "signatures", "verifications")
TERM = r"([+-])(\d+(?:\.\d+)?)?([nf]?)"
CHOICES = {"request": ("leader", "all", "multicast"),
           "leaders": ("one", "rotating", "all", "lanes"),
           "request_proof": ("mac", "sign"), "reply_proof": ("mac", "sign"),
           "proposal_proof": ("none", "mac", "covered", "sign", "counter"),
           "vote_proof": ("none", "mac", "sign", "counter")}
Count = int | str | list[str]  # such as "2f + 1"; of a list, the least


class Vote(NamedTuple):
    """One round of messages after the proposal."""

    senders: Count  # "n - 1": all but the leader
    to: str  # "leader" or "all"
    quorum: Count


class Paper(NamedTuple):
    source: str
    request: str = "leader"
    sequencer_hops: int = 0
    leaders: str = "one"
    votes: Sequence[Vote] = ()
    depth: int = 1
    certificate: Count = 0
    certificate_checks: Count = 0
    forwarded: Count = 0
    verifiers: Count = "n"
    repliers: Count = "n"
    replies: Count = "f + 1"
    results: Count = "n"
    request_proof: str = "mac"
    proposal_proof: str = "mac"
    vote_proof: str = "mac"
    reply_proof: str = "mac"
    proposal_bytes: Count = 0
    vote_bytes: Count = 0
    votes_per_delay: float = math.inf
    cut_bytes: Count = 0
    commit_bytes: Count = 0
    reply_bytes: Count = 0
    outlines: bool = True

    @property
    def period(self) -> int:
        """Message delays from one block to the next; 0 if the leader need not wait."""
        return {"one": 0, "rotating": 2, "all": 1, "lanes": 1}[self.leaders]


class Point(NamedTuple):
    n: int
    f: int
    batch: float
    payload: int
    result: int = 8


def amount(formula: Count, n: int, f: int) -> float:
    """A sum of multiples of n, f and 1."""
    if isinstance(formula, list):
        return min(amount(one, n, f) for one in formula)
    text = "+" + str(formula).replace(" ", "")
    if not re.fullmatch(rf"(?:(?=.\w){TERM})+", text):
        raise ValueError(f"{formula!r} is not of the form 'n - 2f + 1'")
    return sum(float(sign + (factor or "1")) * {"n": n, "f": f, "": 1}[name]
               for sign, factor, name in re.findall(TERM, text))


def count(formula: Count, n: int, f: int) -> int:
    return int(amount(formula, n, f))


class Costs:
    """The sums over all nodes, per operation."""

    def __init__(self, paper: Paper, point: Point) -> None:
        self.paper, self.point = paper, point
        self.sums = dict.fromkeys(QUANTITIES, 0.0)
        self.requests_add()
        if point.n > 1:
            self.proposal_add()
        for vote in paper.votes:
            self.votes_add(vote)
        if paper.leaders == "lanes":
            self.cuts_add()
        self.replies_add()

    def count(self, formula: Count) -> int:
        return count(formula, self.point.n, self.point.f)

    @staticmethod
    def proof_size(proof: str, width: int) -> int:
        return {"none": 0, "mac": MAC * width, "covered": 2 * MAC * width, "sign": SIGNATURE,
                "counter": MAC}[proof]

    def send(self, copies: float, size: float) -> None:
        self.sums["messages"] += copies * math.ceil((HEADER + size) / SEGMENT)
        self.sums["bytes"] += copies * (FRAME + HEADER + size)

    def prove(self, proof: str, body: float, made: float, checked: float, width: int) -> None:
        """A proof covers the header, which has the body's digest. MACs are for `width` nodes."""
        if proof == "none":
            return
        self.sums["hashed_bytes"] += (made + checked) * (body + HEADER * (proof == "sign"))
        if proof == "sign":
            self.sums["signatures"] += made
            self.sums["verifications"] += checked
        else:
            self.sums["macs"] += (made * self.proof_size(proof, width) / MAC
                                  + checked * (1 + (proof == "covered")))

    def request_width(self) -> int:
        """A sequencer that proves its order also vouches for the request."""
        keyed = self.paper.request == "multicast" and self.paper.proposal_proof != "none"
        return 1 if keyed else self.point.n

    def requests_add(self) -> None:
        paper, point, width = self.paper, self.point, self.request_width()
        copies = {"leader": 1, "all": point.n, "multicast": paper.sequencer_hops}[paper.request]
        self.send(copies, point.payload + self.proof_size(paper.request_proof, width))
        self.prove(paper.request_proof, point.payload, 1, self.count(paper.verifiers), width)

    def proposal_add(self) -> None:
        """Each node hashes a request's body once, unless the engine finds that not worthwhile."""
        paper, (n, f, batch, payload, _) = self.paper, self.point
        receivers = n - (paper.request != "multicast")
        head = SIGNATURE * self.count(paper.certificate) + self.count(paper.proposal_bytes)
        outline = batch * (HEADER + self.proof_size(paper.request_proof, self.request_width()))
        hashed = whole = outline + batch * payload
        self.send(receivers / batch, head + whole + self.proof_size(paper.proposal_proof, n))
        worthwhile = whole >= min(2 * outline, STRIPED_MIN)
        if paper.proposal_proof != "none" and paper.outlines and worthwhile:
            hashed = outline + STRIPES_SIZE * (outline >= STRIPED_MIN)
            self.sums["hashed_bytes"] += payload * (1 + receivers - self.count(paper.verifiers))
        self.prove(paper.proposal_proof, head + hashed, 1 / batch, receivers / batch, n)
        checkers = self.count(paper.votes[0].senders) - 1 if paper.votes else receivers
        self.prove("sign", 0, 0, checkers * amount(paper.certificate_checks, n, f) / batch, 0)
        if forwarded := self.count(paper.forwarded):
            self.send(n * (n - 1) / batch, SIGNATURE * forwarded)

    def votes_add(self, vote: Vote) -> None:
        """A receiver checks votes until it has a quorum, and never its own."""
        paper, n, batch = self.paper, self.point.n, self.point.batch
        senders, quorum = self.count(vote.senders), self.count(vote.quorum)
        if vote.to == "all":
            copies, checked = senders * (n - 1), n * quorum - senders
        else:
            copies, checked = senders - 1, quorum - 1
        if paper.vote_proof == "counter":  # a sender's messages count only without gaps
            checked = copies
        combined = max(1, (n - 1) / paper.votes_per_delay)
        body, batch = combined * self.count(paper.vote_bytes), combined * batch
        self.send(copies / batch, body + self.proof_size(paper.vote_proof, n))
        self.prove(paper.vote_proof, body, senders / batch, checked / batch, n)

    def cuts_add(self) -> None:
        """One slot orders a batch of each lane: a cut, n signed votes, and their certificate."""
        n = self.point.n
        slots = 1 / (n * self.point.batch)
        for body in self.count(self.paper.cut_bytes), self.count(self.paper.commit_bytes):
            self.send((n - 1) * slots, body + self.proof_size("mac", n))
            self.prove("mac", body, slots, (n - 1) * slots, n)
        self.send((n - 1) * slots, SIGNATURE)
        self.prove("sign", 0, n * slots, (n - 1) * (n + 1) * slots, n)

    def replies_add(self) -> None:
        paper = self.paper
        sent, needed = self.count(paper.repliers), self.count(paper.replies)
        results, body = self.count(paper.results), self.point.result + self.count(paper.reply_bytes)
        self.send(sent, body * min(1, results / sent) + self.proof_size(paper.reply_proof, 1))
        self.prove(paper.reply_proof, 0, sent, needed, 1)
        self.sums["hashed_bytes"] += body * (min(results, sent) + min(results, needed))


def delays(paper: Paper, point: Point) -> float:
    """The mean under load, if every message takes the same time, and a batch fills at once."""
    if point.n == 1:
        return 2
    if paper.leaders == "all":
        # The leader's block commits one round before the others.
        ordering = paper.depth + 1 - 1 / point.n
    elif paper.leaders == "lanes":
        # A batch, its cut, the votes and the commit. The leader's own batch need not travel.
        ordering = 4 - 1 / point.n
    else:
        rounds = sum(count(vote.quorum, point.n, point.f) > 1 for vote in paper.votes)
        proposal = paper.sequencer_hops if paper.request == "multicast" else 1
        ordering = paper.depth * (proposal + rounds) + (paper.depth > 1)
    return 1 + paper.period / 2 + ordering + 1


def predict(paper: Paper, point: Point) -> dict[str, float]:
    if paper.request == "multicast":
        point = point._replace(batch=1)
    return Costs(paper, point).sums | {"delays": delays(paper, point)}


def changed(paper: Paper, keys: Mapping[str, Any]) -> Paper:
    if "votes" in keys:
        keys = {**keys, "votes": [Vote(**vote) for vote in keys["votes"]]}
    paper = paper._replace(**keys)
    for key, choices in CHOICES.items():
        if getattr(paper, key) not in choices:
            raise ValueError(f"`{key}` is one of {', '.join(choices)}")
    if any(vote.to not in ("leader", "all") for vote in paper.votes):
        raise ValueError("votes go to leader or all")
    predict(paper, EXAMPLE)
    return paper


class Description(NamedTuple):
    paper: Paper
    built: Paper  # with all departures
    departures: list[str]
    options: str  # under which the mode does what the paper assumes


EXAMPLE = Point(n=11, f=2, batch=10, payload=512)


def described(table: Mapping[str, Any]) -> Description:
    keys = dict(table)
    options, entries = keys.pop("options", ""), keys.pop("departures", ())
    point = EXAMPLE._replace(n=count(keys.pop("replicas"), 0, EXAMPLE.f))
    paper = built = changed(Paper(keys["source"]), keys)
    texts = []
    for entry in entries:
        before = predict(built, point)
        built = changed(built, {key: entry[key] for key in entry if key != "text"})
        effects = [f"{name.replace('_', ' ').replace('macs', 'MACs')} "
                   + (f"{100 * (value / before[name] - 1):+.0f} %" if before[name] else
                      f"+{value:.2g}")
                   for name, value in predict(built, point).items()
                   if abs(value - before[name]) > 0.05 * before[name]]
        texts.append(f"{entry['text']} ({', '.join(effects) or 'under 5 %'} at n = {point.n})")
    return Description(paper, built, texts, options)


@functools.cache
def descriptions() -> dict[str, Description]:
    found = {}
    for path in sorted(ROOT.glob("protocols/*/paper.toml")):
        try:
            for mode, table in tomllib.loads(path.read_text(encoding="utf-8")).items():
                found[mode] = described(table)
        except (ValueError, TypeError, KeyError) as error:
            raise BadUsage(f"{path}: {'it lacks ' * isinstance(error, KeyError)}{error}; "
                           "see docs/measuring/arithmetic.md") from None
    return found


def departures(mode: str) -> list[str]:
    """How the mode differs from its paper, each with its effect on an operation of EXAMPLE."""
    return descriptions()[mode].departures if mode in descriptions() else []
