#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The bundles and directories that a release's members left at kill -9 open, and can be upgraded.

    e2e_released.py BUILD_OF_THE_RELEASE make,RELEASE,MODE       writes the fixture
"""
from clusters import ROOT, stories
from clusters.checks import PATIENCE_S, need
from clusters.processes import Group
from clusters.programs import build, call
import free_ports
import modes

WRITES = 400  # of 20 kB: a snapshot, and a journal behind it


class Members(Group):
    """The addresses are part of the fixture, so they are ones that no other test uses."""

    def __init__(self, folder, release, mode):
        super().__init__(folder)
        self.fixture = ROOT / "tests/data" / release / f"{mode}-bundles.tar.xz"
        count = modes.find(build(), mode).replicas
        self.hosts = [f"127.30.{count}.{1 + i}" for i in range(count)]
        self.ports = [free_ports.take() for _ in self.hosts]

    def start(self):
        for host, port in zip(self.hosts, self.ports):
            self.launch(host, "oskr", "start", f"bundles/{host}", "--data", f"data-{host}",
                        "--listen", f"127.0.0.1:{port}", "--quorum-timeout", 0)
        call("oskr", "status", "--wait", PATIENCE_S)

    def cli(self, *words):
        return call("redis-cli", "-p", self.ports[-1], *words).strip()


def make(folder, release, mode):
    with Members(folder, release, mode) as c:
        call("oskr", "init", "-m", mode, "--app-memory", 32, "--slots", 16, "--batch", 8, *c.hosts)
        c.start()
        c.cli("set", "first", "epoch")
        call("oskr", "key", "rotate", "admin")
        c.cli("-r", WRITES, "rpush", "list", "x" * 20000)
    call("tar", "-cSJf", c.fixture, "bundles", *(f"data-{host}" for host in c.hosts))


def opens(folder, release, mode):
    with Members(folder, release, mode) as c:
        call("tar", "--no-same-owner", "-xf", c.fixture)
        c.start()
        need(c.cli("lrange", "list", 0, -1).split() == ["x" * 20000] * WRITES, "the list")
        call("oskr", "upgrade", "--wait", PATIENCE_S)
        c.cli("rpush", "list", "new")
        c.close()
        c.start()
        need(c.cli("llen", "list") == str(WRITES + 1) and c.cli("get", "first") == "epoch", "data")


if __name__ == "__main__":
    stories.main([make, opens], cases=["opens,0.3.0,raft", "opens,0.3.0,pbft"])
