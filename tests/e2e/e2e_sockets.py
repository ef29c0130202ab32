#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clusters on kernel sockets, and DPDK ports behind a router.

Usage: e2e_sockets.py BUILD [STORY or mode_serves,MODE...]
As root it runs in namespaces of its own, with a read-only /run for the programs, which get no
capability. Other users run the stories on the loopback interface alone.
"""
import os
import re
import select
import socket
import subprocess
import sys
from pathlib import Path
from typing import Sequence

from clusters import stories
from clusters.checks import Skipped, until
from clusters.nodes import addresses
from clusters.programs import build
from sockets_rig import ISOLATED, LARGE, Cluster, Nat, sh
import modes


def mode_serves(folder: Path, name: str) -> None:
    mode = modes.find(build(), name)
    sequenced = "sequenced" in mode.flags
    with Cluster(name) as c:
        for node in ["s0"] * sequenced + [f"r{i}" for i in range(mode.replicas)] + ["c0"]:
            c.start(node)
        c.serves()
        c.sleeps()


def overload(folder: Path) -> None:
    """A sequencer in its own process diverts requests, and numbers what the leader returns."""
    with Cluster("nopaxos") as c:
        c.start("s0")
        for name in "r0", "r1", "r2":
            c.start(name, "-w", "null", "--checkpoint-interval", "4")
        until("the replicas", lambda: all("UDP port" in c.log(name) for name in c.processes))
        words = ["oskr-client", "-m", "nopaxos", "-c", str(c.file), "--slots",
                 "64", "-t", "64", "-d", "2"]
        until("answers", lambda: re.search(r"\(\d{4,} operations", c.run(*words)))
    assert re.search(r"overloads\s+[1-9]", "".join(map(c.log, ["r0", "r1", "r2"])))


def lcores(folder: Path) -> None:
    """Durable replicas with pillars, further queues and helpers."""
    lines = ["f 1", "instances 2"] + [f"replica {place}" for place in addresses(4)]
    with Cluster("pbft", lines) as c:
        shapes = [["--pillars", "2"], ["--pillars", "2", "--queues", "1"], ["--queues", "3"],
                  ["--helpers", "2"]]
        for i, shape in enumerate(shapes):
            c.start(f"r{i}", *shape, "--data", f"{c.folder}/data{i}", "--checkpoint-interval", "16")
        c.start("c0")
        c.serves()
        assert c.redis("-r", "100", "incr", "n").split()[-1] == "100"
        c.sleeps()


def nat(folder: Path) -> None:
    """Answers follow a client to its new mapping, and do not follow a copy of an old HELLO."""
    place = addresses(1)[0]
    relay = Nat(int(place.split(":")[1]))
    relay.start()
    with Cluster("unreplicated", ["f 0", f"replica {place}"]) as c:
        c.start("r0")
        until("the replica", lambda: "serves" in c.log("r0"))
        c.file.write_text(f"f 0\nreplica 127.0.0.1:{relay.inner.getsockname()[1]}\n")
        c.start("c0")
        c.serves(library=False)
        relay.outer = relay.bound()
        until("the new mapping", lambda: c.redis("set", "k", "v") == "OK")
        with relay.bound() as other:
            for _ in range(3):
                other.sendto(relay.hello, relay.replica)
                assert c.redis("get", "k") == "v"
            assert not select.select([other], [], [], 0)[0]


def need_isolation() -> None:
    if not ISOLATED:
        raise Skipped("namespaces need root")


def subnets() -> None:
    """Hosts r0, r1, r2 and c0, each in a subnet of its own; the router's links have MTU 1400."""
    need_isolation()
    sh("ip netns add gw; ip netns exec gw sysctl -qw net.ipv4.ip_forward=1 "
       "net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0")
    for i, name in enumerate(["r0", "r1", "r2", "c0"]):
        sh(f"""ip netns add {name}
            ip netns exec {name} sysctl -qw net.ipv6.conf.default.accept_dad=0
            ip -n gw link add e{i} mtu 1400 type veth peer name eth0 address 02:00:00:00:00:1{i} \
                netns {name}
            ip -n gw link set e{i} up; ip -n {name} link set eth0 up; ip -n {name} link set lo up
            ip -n gw addr add 10.21.{i}.1/24 dev e{i}; ip -n gw addr add fd21:{i}::1/64 dev e{i}""")


def subnets_remove() -> None:
    sh("for name in gw r0 r1 r2 c0; do ip netns del $name; done")


def routed(folder: Path) -> None:
    """Names, both families, a name that comes late, a second address, and a replica that moves."""
    subnets()
    for i, name in enumerate(["r0", "r1", "r2", "c0"]):
        sh(f"""ip -n {name} addr add 10.21.{i}.2/24 dev eth0
            ip -n {name} addr add fd21:{i}::2/64 dev eth0
            ip -n {name} route add default via 10.21.{i}.1
            ip -n {name} route add default via fd21:{i}::1""")
    sh("ip -n r0 addr add 10.21.0.3/24 dev eth0")
    hosts = Path("/etc/hosts")
    hosts.write_text("10.21.0.3 a.test\n")
    lines = ["f 1", "replica a.test", "replica [fd21:1::2]:7001", "replica c.test"]
    with Cluster("vr", lines, hosts=True) as c:
        for name in "r0", "r1", "r2", "c0":
            c.start(name)
        c.serves()
        assert "c.test does not resolve" in c.log("r0")
        hosts.write_text("10.21.0.3 a.test\n10.21.2.2 c.test\n")
        until("the late name", lambda: "c.test is now at 10.21.2.2" in c.log("r0"))
        # The name's first address is dead from now on. Replica 2 is needed for a quorum.
        sh("ip -n r2 addr del 10.21.2.2/24 dev eth0; ip -n r2 addr add 10.21.2.9/24 dev eth0; "
           "ip -n r2 route replace default via 10.21.2.1")
        hosts.write_text("10.21.0.3 a.test\n10.21.2.8 c.test\n10.21.2.9 c.test\n")
        until("the move", lambda: "c.test is now at" in c.log("r0").split("10.21.2.2")[1])
        until("all replicas", lambda: c.redis("info", "replication").count("state=up") == 3)
        c.kill("r1")
        c.serves()
        # The address in use dies, while replica 2 goes on sending from the other one.
        sh("ip netns exec r2 sysctl -qw net.ipv4.conf.eth0.promote_secondaries=1; "
           "ip -n r2 addr add 10.21.2.8/24 dev eth0; ip -n r2 addr del 10.21.2.9/24 dev eth0")
        until("the other address", lambda: c.redis("set", "k", "v") == "OK")
        c.kill("c0")  # a front end that left commands unanswered ends with status 1
    subnets_remove()


def backlogged_front_end(lines: Sequence[str]) -> None:
    """One whose retries wait for a dead host still greets the replicas that come back."""
    with Cluster("vr", lines) as c:
        def replicas_start() -> None:
            for name in "r0", "r1":
                c.start(name, "--data", f"{c.folder}/{name}")

        def backlogged() -> bool:
            with socket.create_connection(("127.0.0.1", c.port)) as link:
                link.sendall(f"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n${len(LARGE)}\r\n{LARGE}\r\n".encode())
            buffers = re.findall(r",t(\d+),tb(\d+)", sh("ss -uamn"))
            return any(4 * int(used) > int(size) for used, size in buffers)

        replicas_start()
        c.start("c0")
        c.serves(library=False)
        for name in "r0", "r1":
            c.kill(name)
        until("a backlog", backlogged)
        until("silence", lambda: c.redis("get", "k").startswith("NOQUORUM"))
        replicas_start()
        until("the replicas", lambda: c.redis("set", "k", "v") == "OK")
        c.kill("c0")


def dead_host(folder: Path) -> None:
    """Packets that wait for a dead replica's ARP reply do not fill the others' send buffers."""
    need_isolation()
    sh("""ip link add near type veth peer name far; ip link set near up; ip link set far up
        ip addr add 10.22.0.1/24 dev near
        ip ntable change name arp_cache dev near queue 100000 mcast_probes 1000""")
    lines = ["f 1", "replica 10.22.0.1:7001", "replica 10.22.0.1:7002", "replica 10.22.0.2"]
    sequencers: dict[str, list[str]] = {"vr": [], "nopaxos": ["s0"]}
    for mode, more in sequencers.items():
        with Cluster(mode, lines + ["sequencer 10.22.0.1"] * len(more)) as c:
            for name in *more, "r0", "r1", "c0":
                c.start(name)
            c.serves(library=False)
            assert c.redis("-r", "120", "set", "large", LARGE).split() == ["OK"] * 120
    backlogged_front_end(lines)
    sh("ip link del near")


def second_address(folder: Path) -> None:
    """The first address of every replica's name is dead, and a sequencer has heard none of them."""
    need_isolation()
    Path("/etc/hosts").write_text("127.0.0.2 a.test\n127.0.0.3 a.test\n")
    second = str(socket.getaddrinfo("a.test", None, type=socket.SOCK_DGRAM)[1][4][0])
    lines = ["f 1", "sequencer 127.0.0.1"] + [f"replica {second}:700{i}" for i in (1, 2, 3)]
    for workload in "store", "null":  # the latter's replicas use no flow control
        with Cluster("nopaxos", lines) as c:
            for name in "r0", "r1", "r2":
                c.start(name, "-w", workload)
            until("the replicas", lambda: all("UDP port" in c.log(name) for name in c.processes))
            c.file.write_text("\n".join(lines).replace(second, "a.test"))
            c.start("s0")
            if workload == "store":
                c.start("c0")
                c.serves(library=False)
            else:
                words = ["oskr-client", "-m", "nopaxos", "-c", str(c.file), "--slots",
                         "64", "-t", "1", "-d", "2"]
                until("an answer", lambda: re.search(r"\([1-9]\d* operations", c.run(*words)))


def gateway(folder: Path) -> None:
    """DPDK ports in four subnets."""
    subnets()
    lines = ["f 1"] + [f"replica 02:00:00:00:00:1{i}%0 ip 10.21.{i}.2" for i in range(3)]
    with Cluster("vr", lines + [f"gateway 10.21.{i}.1/24" for i in range(4)], hosts=True) as c:
        for name in "r0", "r1", "r2", "c0":
            address = ["--ip", "10.21.3.2"] * (name == "c0")
            c.start(name, "--mtu", "1400", "--idle", "sleep", *address,
                    eal=["--no-huge", "--vdev=net_af_packet0,iface=eth0"])
        c.serves(library=False)
    subnets_remove()


def isolate() -> None:
    """Names resolve from a file of the test's alone."""
    sh("""ip link set lo up; mount -t tmpfs none /run; mkdir /run/netns
        mount -t tmpfs none /run/netns; touch /run/netns/.hosts
        echo 'hosts: files' > /run/nsswitch.conf; mount --bind /run/nsswitch.conf /etc/nsswitch.conf
        mount --bind /run/netns/.hosts /etc/hosts; mount -o remount,ro /run""")


if __name__ == "__main__":
    unshare = ["unshare", "--mount", "--net"]
    if not ISOLATED and subprocess.run([*unshare, "true"], check=False).returncode == 0:
        os.environ["OSKR_TEST_ISOLATED"] = "1"
        os.execvp("unshare", [*unshare, sys.executable, "-B", *sys.argv])
    if ISOLATED:
        isolate()
    stories.main([overload, lcores, nat, routed, dead_host, second_address, gateway],
                 each_mode=[mode_serves])
