# SPDX-License-Identifier: Apache-2.0
"""How long Redis clients wait when a cluster changes its members or its protocol.

Members of `oskr start` run on this machine. Each figure is the longest wait for a pipeline of 16
INCRs, from the start of the administrator's command until the next epoch serves: at a member's
front end, and at a front end alone, which has to notice the change by itself.
"""
from __future__ import annotations

import tempfile
from typing import Callable

from harness import cli, machine, output, runs

import modes
from clusters.bundles import Bundles

LIMIT_MS = 300


def pauses(cluster: Bundles, mode: modes.Mode) -> list[tuple[str, str, str]]:
    rows = []
    cluster.start(*cluster.members, cluster.FRONT)
    cluster.settles(0)
    alone, beside = cluster.counter(cluster.FRONT), cluster.counter(cluster.members[1])
    steps: dict[str, Callable[[], object]] = {
        "rotate a member's keys": lambda: cluster.change("key", "rotate", "member", "0"),
        "add two members": lambda: cluster.add(2),
        "remove two members": lambda: cluster.remove(*cluster.members[-2:]),
        "replace the leader": lambda: cluster.replace(cluster.members[0]),
        "to 4 other members, pbft": lambda: cluster.move("pbft", 4),
        f"back to {mode.replicas} others": lambda: cluster.move(mode.name, mode.replicas)}
    for epoch, (name, step) in enumerate(steps.items(), 1):
        stays = "other" not in name
        if not stays and beside.is_alive():
            beside.end()
        counters = [beside, alone] if stays else [alone]
        for counter in counters:
            counter.moves()
        step()
        cluster.settles(epoch)
        figures = [f"{counter.moves() * 1e3:.0f}" for counter in counters]
        rows.append((name, figures[0] if stays else output.UNKNOWN, figures[-1]))
    alone.end()
    return rows


def main(arguments: list[str]) -> int:
    parser = cli.Parser("epochs", __doc__)
    parser.add_argument("-m", "--mode", default="raft", help="(raft)")
    parser.add_argument("--disk", type=cli.path, default="/var/tmp", metavar="DIR",
                        help="a folder on the disk that is written to (/var/tmp)")
    asked = parser.read(arguments)
    runs.require_programs(asked.build, "oskr")
    try:
        mode = modes.find(asked.build, asked.mode)
        if not mode.replicated:
            raise cli.BadUsage(f"--mode {mode.name} is not replicated")
        with tempfile.TemporaryDirectory(dir=asked.disk) as folder, Bundles(
                folder, mode.name, mode.replicas,
                oskr=str(asked.build.resolve() / "oskr")) as cluster:
            rows = pauses(cluster, mode)
    except (AssertionError, modes.Undescribed) as error:
        raise runs.RunFailed(str(error)) from None
    longest = max(int(figure) for row in rows for figure in row[1:] if figure.isdigit())
    print(f"{mode.name}, {len(machine.cpus())} CPUs: the longest wait, in ms")
    print(output.Table(("<change", "at a member", "at a front end alone"), rows).text())
    print(f"below {LIMIT_MS} ms: {output.verdict(longest < LIMIT_MS)}")
    return 0
