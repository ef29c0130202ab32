# SPDX-License-Identifier: Apache-2.0
"""The table of throughput under attack, for perf/run.sh attacks and the quick start."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from harness import cli, lineup, output, runs, terms, turns

from modes import Mode

PROGRAMS = "perf/attack"  # within the build folder
CLIENTS = 32
SECONDS = 6  # 24 view timeouts
UNIFORM = "delay 1ms"  # a network on which no leader is better placed than another
CALM = "none"
BY_REPLICAS = ("slow", "slow 20ms", "censor", "dark", "equivocate", "fill")
BY_CLIENTS = ("macs", "macs-backups")


def lines_of(attack: str, faults: int) -> str:
    """The first f leaders are faulty, from the start of the measurement."""
    nodes = ["clients"] if attack in BY_CLIENTS else [f"r{index}" for index in range(faults)]
    return "".join(f"at 1ms attack {node} {attack}\n" for node in nodes if attack != CALM)


def has_mac_vectors(mode: Mode, entry: lineup.Entry) -> bool:
    words = dict(zip(entry.words, entry.words[1:]))
    signed = "requests_signed" in mode.flags or {"--profile", "--lanes"} & set(entry.words)
    usual = "sign" if signed else "mac"
    return "sequenced" not in mode.flags and words.get("--request-auth", usual) == "mac"


def entries_of(modes: Mapping[str, Mode]) -> list[lineup.Entry]:
    return [lineup.Entry(mode.name, (mode.name, *mode.batching))
            for mode in lineup.family(modes, "byzantine")]


class Attacks:
    """Each entry without an attack, and under each. Scenario files are written to `folder`."""

    def __init__(self, options: cli.Options, entries: Sequence[lineup.Entry], folder: Path,
                 clients: int = CLIENTS, faults: int = 1) -> None:
        self.options = cli.Options(**{**vars(options), "build": options.build / PROGRAMS})
        network = Path(options.network or UNIFORM)
        self.points: dict[str, dict[str, turns.Measure]] = {entry.title: {} for entry in entries}
        runs.require_programs(self.options.build, turns.program_of(options))
        self.plan = plan = lineup.Plan(self.options, runs.modes_offered(options.build))
        base = f"preset {network}" if options.network else UNIFORM
        if network.is_absolute() and entries:
            base = runs.scenario_read(turns.command_of(
                self.options, ["-m", *entries[0].words, "-f", str(faults)]))
        folder.mkdir(parents=True, exist_ok=True)
        for attack in (CALM, *BY_REPLICAS, *BY_CLIENTS):
            scenario = folder / f"{attack.replace(' ', '-')}.txt"
            scenario.write_text(f"{base}\n{lines_of(attack, faults)}")
            for entry in entries:
                mode = plan.mode_of(entry)
                if mode is None or mode.fault_model != "byzantine":
                    raise cli.BadUsage(f"'{entry.words[0]}' is no Byzantine mode; try pbft")
                if attack not in BY_CLIENTS or has_mac_vectors(mode, entry):
                    point = plan.measure(entry, clients, faults=faults, network=str(scenario))
                    point.title = f"{entry.title}, attack: {attack}"
                    self.points[entry.title][attack] = point

    def measures(self) -> list[turns.Measure]:
        return [point for points in self.points.values() for point in points.values()]

    def records(self) -> list[dict[str, Any]]:
        return [{"mode": mode, "attack": attack, "simulated": self.options.simulated,
                 "throughput": point.median("throughput"), "max_us": point.median("max_us")}
                for mode, points in self.points.items() for attack, point in points.items()]

    def table(self) -> output.Table:
        rows = []
        results = {mode: points[CALM].medians() for mode, points in self.points.items()
                   if points[CALM].results}
        compared = terms.Comparison(results, self.plan.modes)
        clients = " or ".join(sorted({str(result["clients"]) for result in results.values()}))
        for mode, points in self.points.items():
            if not (calm := points[CALM].median("throughput")):
                continue
            cells = {attack: output.percent(point.median("throughput") / calm)
                     if point.results else output.UNKNOWN for attack, point in points.items()}
            rows.append([f"`{mode}`", output.rate(calm),
                         *(cells.get(attack, "n/a") for attack in (*BY_REPLICAS, *BY_CLIENTS)),
                         output.span(max(one.median("max_us") or 0 for one in points.values())),
                         compared.marks(mode)])
        return output.Table(
            ["mode" + " (simulated)" * self.options.simulated, "ops/s", *BY_REPLICAS, *BY_CLIENTS,
             "longest wait", "<unequal terms"], rows,
            [f"Throughput in the first {self.options.seconds:g} s of an attack, as a share of that "
             f"without one; {clients} clients.", compared.summary(),
             "n/a: requests have no MAC for each replica. Sequencers are not attacked."])
