# SPDX-License-Identifier: Apache-2.0
"""An experiment's curves and points. The programs check each one's options, by --dry-run."""

import itertools
import math
import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from harness import ROOT, cli, hosts, papers, runs
from harness.runs import BadUsage, Result

import modes
from experiment.settings import Settings, text_read

COUNTS = [1, 4, 16, 64, 256, 1024]
OPEN_CLIENTS_MIN = 1024
OPEN_TRIPS = 6  # an open loop gets enough clients for a latency of so many round trips
# Options that the file has a key for, or that no run of an experiment can have.
RESERVED = {
    "--mode": "modes", "--clients": "clients", "--rate": "rates", "--seconds": "seconds",
    "--warm": "warm", "--network": "network", "--node-cores": "cores", "--drop": "scenario",
    "--kill-leader-at": "scenario", "--restart-at": "scenario",
    **dict.fromkeys(("--json", "--listen", "--serve", "--dry-run", "--help", "--version",
                     "--modes", "--crypto-costs"), "")}


class Part(NamedTuple):
    """Options, and the line of the file that they come from."""

    where: str
    words: Sequence[str]


class Series(NamedTuple):
    """One curve over the load."""

    mode: str  # as in the file
    size: str  # "n = 4" or "f = 1"; empty if the file has no say in it
    work: str  # the payload or workload, likewise
    parts: Sequence[Part]


class Job(NamedTuple):
    """One point."""

    title: str
    words: list[str]  # for oskr-cluster, without the load and the scenario
    resolved: Result  # what --dry-run says of them and the load
    scenario: str  # the design's, and the crashes that depend on n and f

    def load(self) -> list[str]:
        rate = self.resolved["rate"]
        return ["-t", str(self.resolved["clients"]), *["--rate", str(rate)] * (rate > 0),
                "-d", f"{self.resolved['seconds']:g}", "--warm", f"{self.resolved['warm']:g}"]


def scenario_lines(settings: Settings) -> list[tuple[str, str]]:
    """Each line of `network` and `scenario`, and where it is written."""
    lines = []
    network, text = settings.get("network", ""), settings.get("scenario", "")
    file = settings.path.parent / network
    presets = sorted(path.stem for path in (ROOT / "config/networks").glob("*.txt"))
    if network in presets:
        lines.append((f"preset {network}", settings.where("network")))
    elif network and file.is_file():
        lines += [(line, f"{file}:{number}")
                  for number, line in enumerate(text_read(file).splitlines(), 1)]
    elif network:
        raise settings.error("network", f"there is no file {file}; the presets are "
                             + ", ".join(presets))
    return lines + [(line, settings.where("scenario", line.strip()))
                    for line in text.splitlines() if line.partition("#")[0].strip()]


class Design:
    """All curves of a file. `folder` is for temporary files."""

    def __init__(self, settings: Settings, build: Path, folder: Path) -> None:
        self.settings, self.build = settings, build
        self.lines = scenario_lines(settings)
        self.scenario = "".join(line + "\n" for line, _ in self.lines)
        self.scenario_file = folder / "scenario.txt"
        self.scenario_file.write_text(self.scenario, encoding="utf-8")
        attacks = re.search(r"(?m)^\s*(at\s+\S+\s+)?attack\s", self.scenario)
        if settings.place == "hosts" and settings.get("crashed"):
            raise settings.error("crashed", "on hosts, name the replicas in `scenario` instead")
        self.variant = "perf/attack/" if attacks else ""
        name = self.variant + ("oskr-testbed" if settings.place == "testbed" else "oskr-cluster")
        runs.require_programs(build, name)
        self.program = build / name
        self.known = hosts.options_known(str(self.program), "--help")
        self.modes = runs.modes_offered(build)
        self.series = [one for mode in settings.get("modes") for one in self.series_of(mode)]
        self.times_choose([self.resolve(one.parts) for one in self.series])

    def grouped(self, words: Sequence[str]) -> dict[str, list[str]]:
        """A later option replaces an earlier one."""
        return {name: rest for name, *rest in hosts.options_grouped(words, self.known)}

    def needs_store(self) -> bool:
        """The other options that need it are reserved."""
        return any("--peer-listen" in self.grouped(part.words)
                   for one in self.series for part in one.parts)

    def part(self, where: str, text: str) -> Part:
        for name in self.grouped(shlex.split(text)):
            if name in RESERVED:
                raise BadUsage(f"{where}: leave {name} out"
                               + f", and use the key `{RESERVED[name]}`" * bool(RESERVED[name]))
        return Part(where, shlex.split(text))

    def sizes(self, mode: modes.Mode, given: Sequence[str]) -> dict[str, list[Part]]:
        settings, sizes = self.settings, {}
        if not mode.replicated or {"--faults", "--replicas"} & set(self.grouped(given)):
            return {"": []}
        for f in settings.get("faults", ()):
            sizes[f"f = {f}"] = [Part(settings.where("faults", f), ["-f", str(f)])]
        for n in settings.get("replicas", ()):
            f = max(1, (n - mode.replicas_base) // mode.replicas_per_fault)
            sizes[f"n = {n}"] = [Part(settings.where("replicas", n), ["-n", str(n), "-f", str(f)])]
        return sizes or {"": []}

    def works(self) -> dict[str, list[Part]]:
        settings, works = self.settings, {}
        for payload in settings.get("payloads", ()):
            request, reply, *_ = map(int, f"{payload}/8".split("/"))
            name = "null" if str(payload) in ("0", "0/0") else f"echo:{request}/{reply}"
            works[f"{payload} B"] = [Part(settings.where("payloads", payload), ["-w", name])]
        for name in settings.get("workloads", ()):
            works[name] = [Part(settings.where("workloads", name), ["-w", *name.split()[:1]]),
                           self.part(settings.where("workloads", name), name.partition(" ")[2])]
        return works or {"": []}

    def series_of(self, text: str) -> list[Series]:
        settings = self.settings
        name, *own = shlex.split(text)
        where = settings.where("modes", text)
        try:
            mode = modes.find(self.build, name)
        except modes.Undescribed as error:
            raise BadUsage(f"{where}: {error}") from None
        options = [self.part(f"{settings.path}:{settings.line(table, 'options', '', position)}",
                             values.get("options", ""))
                   for table, position, values in settings.layers]
        options.append(self.part(where, shlex.join(own)))
        if settings.place == "testbed" and settings.get("cores"):
            options.append(Part(settings.where("cores"), [f"--node-cores={settings.get('cores')}"]))
        sizes = self.sizes(mode, [word for part in options for word in part.words])
        return [Series(text, size, work, [Part(where, ["-m", name]), *sized, *working, *options])
                for (size, sized), (work, working) in itertools.product(sizes.items(),
                                                                        self.works().items())]

    def words(self, parts: Sequence[Part]) -> list[str]:
        groups = self.grouped([word for part in parts for word in part.words])
        return [word for name, rest in groups.items() for word in (name, *rest)]

    def attempt(self, parts: Sequence[Part]) -> Result | str:
        """The resolved options, or the program's complaint."""
        network = ["--network", str(self.scenario_file)] * bool(self.scenario)
        try:
            text = runs.run_program([str(self.program), "--dry-run", *network, *self.words(parts)],
                                    runs.GRACE_S)
        except runs.RunFailed as error:
            if error.status != 2:
                raise
            return str(error).partition("exit status 2: ")[2].removeprefix(f"{self.program.name}: ")
        return runs.parsed(self.program.name, text[text.find("{\n"):])

    def resolve(self, parts: Sequence[Part]) -> Result:
        """A complaint is blamed on the first part with which it appears."""
        found = self.attempt(parts)
        if not isinstance(found, str):
            return found
        mode = parts[0].words[1]
        if match := re.match(rf"{re.escape(str(self.scenario_file))}:(\d+): (.*)", found):
            raise BadUsage(f"{self.lines[min(int(match[1]), len(self.lines)) - 1][1]}: "
                           f"with {mode}: {match[2].replace('--seconds', '`seconds`')}")
        culprit = next(part for index, part in enumerate(parts)
                       if self.attempt(parts[:index + 1]) == found)
        raise BadUsage(f"{culprit.where}: with {mode}: {found}")

    def times_choose(self, resolved: Sequence[Result]) -> None:
        settings = self.settings
        trips_s = {result["round_trip_ms"] / 1000 for result in resolved}
        self.trip_s: float = max(trips_s)
        self.last_event_s: float = max((event["t"] for event in resolved[0]["events"]), default=0)
        times = cli.Options(simulated=settings.place == "testbed",
                            **{key: settings.get(key) for key in ("repeats", "seconds", "warm")})
        papers.defaults_fill(times, self.trip_s, repeats=3, seconds=5, warm=1)
        if self.last_event_s and settings.get("seconds") is None:
            times.seconds = self.last_event_s + max(1, times.seconds)
        self.repeats: int = times.repeats
        self.times = Part(settings.where("seconds"),
                          ["-d", f"{times.seconds:g}", "--warm", f"{times.warm:.3f}"])
        # Fewer replicas span fewer regions, and would derive other batches and timeouts.
        self.trip = Part(settings.where("network"), ["--round-trip", f"{1000 * self.trip_s:g}"]
                         * (len(trips_s) > 1 and bool(self.scenario)))

    def clients_for(self, rate: int) -> int:
        wait_s = max(OPEN_TRIPS * self.trip_s, self.settings.search.get("latency_ms", 0) / 1000)
        enough = min(max(OPEN_CLIENTS_MIN, math.ceil(rate * wait_s)), papers.CLIENTS_MAX - 63)
        return int(self.settings.get("clients", [enough])[0])

    def job(self, series: Series, clients: int, rate: int = 0) -> Job:
        """With a rate, `clients` may be 0."""
        settings = self.settings
        clients = clients or self.clients_for(rate)
        parts = [series.parts[0], self.trip, *series.parts[1:]]
        load = [Part(settings.where("clients", clients), ["-t", str(clients)]), self.times,
                Part(settings.where("rates", rate), ["--rate", str(rate)])]
        title = [series.mode, series.size, series.work,
                 f"{rate} ops/s" if rate else f"{clients} client" + "s" * (clients > 1)]
        resolved = self.resolve(parts + load)
        return Job(", ".join(filter(None, title)), self.words(parts), resolved,
                   self.scenario + self.crashes(resolved["n"], resolved["f"]))

    def crashes(self, n: int, f: int) -> str:
        """Evenly spaced, so that any stretch of rotating leaders has its share of them."""
        count = self.settings.get("crashed", 0)
        count = f if count == "f" else count
        if count > f:
            raise self.settings.error("crashed", f"n = {n} tolerates {f}; give at most that")
        return "".join(f"crash r{n - 1 - index * n // count}\n" for index in range(count))

    def jobs(self, series: Series) -> list[Job]:
        """Without those that a search adds."""
        settings = self.settings
        if settings.get("rates") or settings.search:
            first = [settings.search.get("first_rate", 1000)] * bool(settings.search)
            return [self.job(series, 0, rate) for rate in settings.get("rates", first)]
        usual = papers.client_counts(self.trip_s) if self.trip_s >= papers.FAR_S else COUNTS
        return [self.job(series, clients) for clients in settings.get("clients", usual)]
