# SPDX-License-Identifier: Apache-2.0
"""Hosts on three routed subnets with an MTU of 1400, made of network namespaces.

The calling process is the router. It has its own network, mounts and /etc/hosts, so nothing
reaches the machine's network or outlives the process.
"""
from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

SUBNETS = 3
MTU = 1400
USER = 65534  # nobody
PROGRAMS = Path("/run/programs")  # the user may be unable to reach them where they are
POWERLESS = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "--no-new-privs",
             "--bounding-set=-all", "--inh-caps=-all"]
UNSHARE = ["unshare", "--mount", "--net"]


def sh(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def isolate(programs: Path) -> bool:
    """Runs this program again from its start, as the router. False: that is not permitted."""
    if os.environ.get("OSKR_ROUTER") != str(os.getpid()):
        if os.geteuid() != 0 or subprocess.call([*UNSHARE, "true"], stderr=subprocess.DEVNULL):
            return False
        os.environ["OSKR_ROUTER"] = str(os.getpid())
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, "-B", *sys.argv])
    sh(f"""mount -t tmpfs -o mode=755 none /run; mkdir /run/netns {PROGRAMS}
        echo 'hosts: files' > /run/nsswitch.conf; touch /run/hosts; chmod a+r /run/*
        mount --bind /run/nsswitch.conf /etc/nsswitch.conf; mount --bind /run/hosts /etc/hosts
        ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward""")
    subprocess.run(["mount", "--bind", programs, PROGRAMS], check=True)
    for i in range(SUBNETS):
        # Without an address of its own, a bridge changes it as ports come and go.
        sh(f"""ip link add net{i} address 02:00:00:00:00:0{i} mtu {MTU} type bridge
            ip addr add 10.37.{i}.1/24 dev net{i}; ip link set net{i} up""")
    return True


def give(*paths: Path) -> None:
    """To the user who runs the programs."""
    for path in paths:
        os.chown(path, USER, USER)


def on(host: str) -> list[str]:
    """What precedes a command so that it runs on the host, as a user without any capability."""
    return ["ip", "netns", "exec", host, *POWERLESS]


class Hosts:
    """Host NAME is known as NAME.example. Hosts go to the subnets in turn."""

    def __init__(self, names: list[str]) -> None:
        self.addresses: dict[str, str] = {}
        self.serial = 1  # the last part of the latest address
        for i, name in enumerate(names):
            sh(f"""ip netns add {name}; ip -n {name} link set lo up
                ip link add to-{name} mtu {MTU} type veth peer name eth0 mtu {MTU} netns {name}
                ip -n {name} link set eth0 up""")
            self.place(name, i % SUBNETS)

    def close(self) -> None:
        for name in self.addresses:
            sh(f"ip link del to-{name}; ip netns del {name}")
        sh("ip neigh flush all")

    def place(self, name: str, subnet: int) -> None:
        """Gives the host a new address in this subnet, and points its name there."""
        self.serial += 1
        self.addresses[name] = f"10.37.{subnet}.{self.serial}"
        sh(f"""ip link set to-{name} master net{subnet} up; ip -n {name} addr flush dev eth0
            ip -n {name} addr add {self.addresses[name]}/24 dev eth0
            ip -n {name} route replace default via 10.37.{subnet}.1""")
        Path("/run/hosts").write_text("".join(
            f"{address} {host}.example\n" for host, address in self.addresses.items()))

    def plug(self, name: str, plugged: bool) -> None:
        """An unplugged host keeps its link and routes, and its packets vanish."""
        subnet = self.addresses[name].split(".")[2]
        sh(f"ip link set to-{name} {f'master net{subnet}' if plugged else 'nomaster'}")
