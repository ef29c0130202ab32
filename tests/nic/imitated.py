#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The real programs on the test ethdev (ethdev.c), which imitates NICs that QEMU lacks.

    imitated.py BUILD [STORY[,ARGUMENT...]...]
"""
import os
import re
import signal
from pathlib import Path

from clusters import DEPLOY, programs, stories
from clusters.checks import need
from lab import CLIENT, PATIENT, Lab

import free_ports

PROFILES = re.findall(r'{"([\w.-]+)",', Path(__file__).with_name("profiles.h").read_text())
CLOUD = ("ena", "gve", "gve-24.11", "mana", "netvsc")


class Imitation(Lab):
    def __init__(self, folder, profile, faults=None):
        super().__init__(folder)
        self.profile, self.faults = profile, faults or {}
        self.ports = [free_ports.take() for _ in range(CLIENT + 1)]

    def spawn(self, node, *words):
        return self.launch(node, *words, env=self.settings(node))

    def settings(self, node):
        return {"LD_PRELOAD": programs.program("tests/nic/libethdev.so"),
                "NIC_PROFILE": self.profile, "NIC_WIRE": str(self.folder / "wire"),
                "NIC_INDEX": str(node), "NIC_FAULT": self.faults.get(node, "")}

    def eal(self, node, lcores):
        ports = range(2 if self.profile == "netvsc" else 1)
        return [*programs.lcores(lcores), "--no-huge", "-m", 1500, "--no-pci",
                *(f"--vdev=net_null{i}" for i in ports)]

    def steered(self):
        self.until("the end of the early frames of wire.c",
                   lambda: min(map(sum, self.all_counts("landed_right", "handed_over"))) > 1000)
        return super().steered()

    def http(self, node):
        return f"127.0.0.1:{self.ports[node]}"


def driver(folder, profile):
    """Steering, multicast or its fallback, a full transmit ring and a killed leader."""
    with Imitation(folder, profile) as lab:
        lab.serve("pbft", 3, *(["--mtu", 1460] if "gve" in profile else []))
        need("execution on lcore 0, ordering on lcores 1-2" in lab.log(1), "no pillars")
        need(("by RSS" in lab.log(1)) == (profile not in ("ena", "gve")), "the port's line")
        if profile in CLOUD:
            need(lab.count(1, "tx_group") == 0, "multicast was used")
        else:
            lab.until("multicast", lambda: lab.count(1, "tx_group") > 0)
        if profile == "ena":
            lab.until("source ports found by trial", lambda: lab.steered() >= 0.95)
        elif profile != "gve":
            lab.need_steering()
            need(not any(lab.count(node, "ports_changed") for node in range(CLIENT + 1)),
                 "a node searched for source ports")
        need(lab.count(1, "port_waited") > 0 == lab.count(1, "port_full"), "the backlog")
        lab.kill_leader()
        lab.finish()


def client_nodes(folder, profile, count):
    """Each node of a shared port steers its frames, on ena by trial."""
    with Imitation(folder, profile) as lab:
        programs.call(programs.KEYGEN, "--add", lab.file, 4, count)
        lab.client_lcores = int(count) + 1
        lab.serve("unreplicated", 3, load=["-t", 60, "--client-nodes", count])
        lab.until("the right source ports", lambda: lab.steered() >= 0.95)
        lab.finish()


def small_bursts(folder):
    """With these options a replica takes four frames at a time."""
    with Imitation(folder, "iavf") as lab:
        lab.serve("unreplicated-signed", 1, "--signatures", "library")
        lab.finish()


def fifteen_lcores(folder, mode):
    with Imitation(folder, "mana") as lab:
        lab.serve(mode, 15)
        need("14 instances; execution on lcore 0, ordering on lcores 1-14" in lab.log(0) and
             "15 queues by RSS" in lab.log(0) and "no work" not in lab.log(0), "the layout")
        lab.need_steering()
        lab.finish()


def unequal_replicas(folder):
    """Each has its own number of pillars, and the first has more lcores than its NIC has queues."""
    with Imitation(folder, "iavf") as lab:
        lab.serve("pbft", [6, 3, 2, 1])
        need("no work on lcores 4-5: the port has only 4 queues" in lab.log(0), "the layout")
        lab.says(0, "multicast needs replicas with")
        lab.need_steering()
        lab.finish()


def one_instance(folder):
    """The sample cluster file also suits a mode whose instances it does not choose."""
    with Imitation(folder, "mlx5", {1: "no-rules"}) as lab:
        lab.serve("raft", 4)
        need("no work on lcores 1-3: write 'instances 3'" in lab.log(0), "the layout")
        need("kernel keeps" in lab.log(0) and "kernel's traffic" in lab.log(1), "isolation")
        lab.kill_leader()
        lab.finish()


def benchmark_instances(folder, mode):
    """These modes have instances only if the cluster file counts them."""
    class Counted(Imitation):
        def describe(self, lcores):
            super().describe(lcores)
            self.file.write_text(self.file.read_text().replace("lcores 3", "instances 2"))

    with Counted(folder, "mlx5") as lab:
        lab.serve(mode, 3)
        need("2 instances; execution on lcore 0, ordering on lcores 1-2" in lab.log(0), "layout")
        lab.need_steering()
        lab.kill_leader()
        lab.finish()


def transfer_with_pillars(folder):
    with Imitation(folder, "iavf") as lab:
        lab.serve("vr", 2)
        lab.signal(signal.SIGUSR1, *lab.replicas)
        lab.until("a transfer", lambda: any("transfers leader" in lab.log(i) for i in lab.replicas))
        lab.need_steering()
        lab.finish()


def reset(folder):
    with Imitation(folder, "iavf", {0: "reset"}) as lab:
        lab.describe(1)
        need(lab.start(0, 1, "-m", "pbft").wait() == 1 and "was reset" in lab.log(0), "no exit")


def layouts(folder):
    """Explicit options and older cluster files hold, and idle lcores are named."""
    for line, options, said in [
            ("instances 1", [], "ordering on lcore 1\nno work on lcores 2-3: write 'lcores 4'"),
            ("instances 1", ["--profile", "seed"], "lcore 0, signatures on lcores 1-3\nport"),
            ("instances 8", [], "8 instances; execution on lcore 0, ordering on lcores 1-3"),
            ("lcores 4", ["--pillars", 0], "no work on lcores 1-3: leave --pillars"),
            ("lcores 4", ["--queues", 3], "further queues on lcores 1-2"),
            ("lcores 4", ["--helpers", 1, "--auth", "sign"], "1-2, signatures on lcore 3"),
            ("lcores 4", ["--tentative"], "pbft --tentative orders on one lcore"),
            ("lcores 15", [], "plans for 15 lcores"),
            ("lcores 15", ["-w", "store", "--data", "data"], "4 instances")]:
        with Imitation(folder / str(len(os.listdir(folder))), "mana") as lab:
            lab.describe(4)
            lab.file.write_text(lab.file.read_text().replace("lcores 4", line))
            lab.start(0, 4, "-m", "pbft", *PATIENT, *options).wait_text(" serves")
            need(said in lab.log(0), f"no '{said}'")
            need(lab.processes[0].end() == 0, "a clean end")
            need(re.search(r"operations in \d{1,3}\.\d+ s", lab.log(0)), "the time served")


def refusals(folder):
    with Imitation(folder, "gve") as lab:
        lab.describe(1)
        need(lab.start(0, 1, "-m", "pbft").wait() == programs.USAGE, "an MTU of 1500 was taken")
        need(lab.log(0).endswith("give all nodes --mtu 1460\n"), "no remedy")


def silence(folder):
    faults = {0: "no-unicast", 1: "mute", 2: "no-link", CLIENT: "deaf"}
    with Imitation(folder, "ixgbe", faults) as lab:
        lab.describe(1)
        for node in range(CLIENT):
            lab.start(node, 1, "-m", "pbft", *PATIENT)
        lab.says(0, "only multicast and broadcast arrive")
        lab.says(1, "nothing was sent")
        lab.says(2, "the link is down")
        lab.says(3, "the port works")
        need(lab.start(CLIENT, 1, "-m", "pbft", "--wait", 1, *PATIENT).wait() == 1, "the client")
        need(re.search("no answer from replica 0, 1, 2, 3.*nothing was received",
                       lab.latest[CLIENT].tail(1)), "the client's last line")


def doctor(folder, profile, fault, said):
    """The path test, with a wrapper that gives its oskr-replica the test ethdev."""
    with Imitation(folder, profile, {1: fault, 3: fault}) as lab:
        lab.describe(1)
        wrapper = folder / "oskr-replica"
        wrapper.write_text(f'#!/bin/sh\nLD_PRELOAD={lab.settings(0)["LD_PRELOAD"]} exec '
                           f'{programs.program(wrapper.name)} --no-huge --vdev=net_null0 "$@"\n')
        wrapper.chmod(0o755)
        for node, peer in (1, 3), (3, 1):
            lab.launch(node, DEPLOY / "doctor.sh", "--cluster", lab.file, "--index", node, "--peer",
                       peer, "--wait", 30, env={**lab.settings(node), "LD_PRELOAD": "",
                                                "PATH": f"{folder}:{os.environ['PATH']}"})
        for node in 1, 3:
            need(lab.processes[node].wait() == bool(fault) and said in lab.log(node), said)


if __name__ == "__main__":
    stories.main(
        [driver, small_bursts, fifteen_lcores, unequal_replicas, one_instance, layouts, refusals,
         silence, doctor, transfer_with_pillars, reset, client_nodes, benchmark_instances],
        cases=[*(f"driver,{name}" for name in PROFILES), "small_bursts",
               "fifteen_lcores,unreplicated", "fifteen_lcores,pbft", "unequal_replicas",
               "one_instance", "layouts", "refusals", "silence", "doctor,iavf,,reaches replica",
               "doctor,ena,,does not reach replica", "doctor,ena,narrow,frames are lost",
               "doctor,ena,deaf,nothing was received", "transfer_with_pillars", "reset",
               "client_nodes,ena,4", "client_nodes,mlx5,15", "benchmark_instances,raft",
               "benchmark_instances,mysticeti"])
