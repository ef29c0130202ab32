# SPDX-License-Identifier: Apache-2.0
"""Where a durable store on many lcores spends its CPU time, and which part limits it.

One oskr-cluster with pillars takes pipelined SETs from redis-benchmark, which gets one CPU. Each
executor, pillar and front end has an lcore of its own if there are enough CPUs. Otherwise they
share lcores, and there may be fewer front ends; telemetry still tells each part's busy time, but
without the cache misses between cores. Disk threads are not included.
"""
from __future__ import annotations

import tempfile

from harness import cli, machine, output, runs, servers

import modes


def store_words(asked: cli.Options, folder: str, port: int) -> list[str]:
    replicas = modes.find(asked.build, asked.mode).replicas
    wanted = replicas * (1 + asked.pillars) + asked.front_ends
    cpus = machine.cpus()
    cpus = cpus[:max(1, min(wanted, len(cpus) - 1))]
    return [str(asked.build / "oskr-cluster"), "-l", ",".join(map(str, cpus)),
            "--", "-m", asked.mode, "--instances", str(asked.pillars),
            "--pillars", str(asked.pillars), "--front-ends", str(min(asked.front_ends, len(cpus))),
            "--listen", f"127.0.0.1:{port}", "--data", f"{folder}/data"]


def measure(asked: cli.Options) -> None:
    port = servers.port_free()
    load = servers.loads_all(asked)["SET -P 16"]
    with tempfile.TemporaryDirectory(dir=asked.disk) as folder, \
            servers.Server(store_words(asked, folder, port), port, folder) as server:
        servers.fill(server, load)
        before = {**server.telemetry("/oskr/shards"), **server.telemetry("/oskr/stats")}
        figure = servers.redis_figure(server, load, asked)
        after = {**server.telemetry("/oskr/shards"), **server.telemetry("/oskr/stats")}
        cycles_per_us = server.telemetry("/oskr/info")["cycles_per_second"] / 1e6
    grown = {key: after[key] - before[key] for key in after if isinstance(after[key], int)}
    commands = sum(count for key, count in grown.items() if key.endswith("/completed"))
    parts = [key.removesuffix("/lcore") for key in after if key.endswith("/lcore")]
    costs = {part: grown[f"{part}/busy_cycles"] / cycles_per_us / commands for part in parts}
    print(f"{asked.mode}: {figure.rate:.0f} SETs a second on {len(machine.cpus())} CPUs, "
          f"p99 {figure.p99_ms:.1f} ms")
    print(output.Table(("lcore", "<part", "us per SET"), sorted(
        (after[f"{name}/lcore"], name, f"{cost:.2f}") for name, cost in costs.items())).text())
    busiest = max(costs, key=costs.__getitem__)
    print(f"{busiest} is the busiest. With a CPU of its own it would allow "
          f"{1e6 / costs[busiest]:.0f} SETs a second.")


def main(arguments: list[str]) -> int:
    parser = servers.parser_make("lcores", __doc__)
    parser.add_argument("-m", "--mode", default="vr", help="(vr)")
    parser.add_argument("--pillars", type=cli.number, default=3, help="of each replica (3)")
    parser.add_argument("--front-ends", type=cli.number, default=3, help="(3)")
    asked = parser.read(arguments)
    servers.require(asked, "oskr-cluster")
    try:
        measure(asked)
    except (ConnectionError, modes.Undescribed) as error:
        raise runs.RunFailed(str(error)) from None
    return 0
