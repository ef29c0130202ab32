# SPDX-License-Identifier: Apache-2.0
"""Finds the command that perf/run.sh names, and runs it.

A command is a module in commands/ with a `main(arguments)` that returns the exit status, and a
line in COMMANDS. What commands share is in harness/.
"""

import importlib
import sys

from harness import cli

COMMANDS = {
    "Comparing protocols": {
        "experiment": "a whole evaluation from one file: here, simulated, or on many hosts",
        "compare": "tables of all protocols, by family and on equal terms",
        "sweep": "latency over throughput, for modes and options of your choice",
        "plots": "latency over load, peak over cluster size, and a leader's crash",
        "disorder": "throughput when frames are late or lost",
        "attacks": "throughput of the Byzantine modes under each attack",
        "table": "throughput by lcore count, beside the predecessor's published figures",
    },
    "Finding the limits": {
        "ratio": "one server, relative to bare rings and signature loops",
        "protocols": "protocols against their minimum targets and their signature bounds",
        "where": "time per operation in each phase",
        "scale": "throughput and CPU time by lcores and ordering instances",
        "links": "processes over memif and af_packet, beside dpdk-testpmd",
        "noise": "throughput when other programs compete for the CPUs",
        "versus": "this build against another, such as the last release",
        "regress": "instructions per operation, against the recorded counts",
    },
    "The testbed": {
        "calibrate": "this machine's CPU costs, for oskr-testbed --costs",
        "validate": "the testbed against real runs, arithmetic and published figures",
        "arithmetic": "each mode's delays, messages, bytes and cryptography against its paper",
        "transport": "each mode behind shallow queues, under overload and with loss",
    },
    "The store": {
        "service": "beside redis-server and etcd",
        "queues": "a lock's scripts and a BRPOP hand-over, beside redis-server",
        "durable": "the cost of --data, beside the raw disk, redis-server and etcd",
        "etcd": "three members of `oskr start` beside three of etcd; encryption; idle CPU",
        "lcores": "CPU time of each executor, pillar and front end",
        "epochs": "the pause when members or the protocol change",
    },
    "The documentation": {
        "artifact": "whether its claims hold on this machine",
        "figures": "whether its simulated tables still reproduce; --write rewrites them",
        "publish": "measure its protocol tables and plots, and write them into the pages",
    },
}


def dispatch(arguments: list[str]) -> int:
    if arguments[:1] in (["-h"], ["--help"]):
        print("usage: perf/run.sh COMMAND [options]\n\nCOMMAND -h lists a command's options.")
        for subject, commands in COMMANDS.items():
            print(f"\n{subject}:")
            for name, about in commands.items():
                print(f"  {name:11}{about}")
        return 0
    if not arguments:
        raise cli.BadUsage("name a command (-h lists them)")
    name, rest = arguments[0], arguments[1:]
    if name == "sweep" and "--table" in rest:
        name, rest = "table", [word for word in rest if word != "--table"]
    if not any(name in commands for commands in COMMANDS.values()):
        raise cli.BadUsage(f"there is no command '{name}' (-h lists them)")
    return cli.guarded(name, importlib.import_module(f"commands.{name}").main, rest)


if __name__ == "__main__":
    sys.exit(cli.guarded("perf/run.sh", dispatch, sys.argv[1:]))
