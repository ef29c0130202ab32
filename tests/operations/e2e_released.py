#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The bundles and directories that a release's members left at kill -9 open, and can be upgraded.

    e2e_released.py BUILD_OF_THE_RELEASE make,RELEASE,MODE       writes the fixture
    e2e_released.py BUILD rolling,MODE[,OSKR]     upgrades from that program, or from 0.3.0 in git
"""
from clusters import ROOT, stories
from clusters.bundles import SMALL, Bundles
from clusters.checks import PATIENCE_S, Skipped, need
from clusters.processes import Group
from clusters.programs import build, call, program, run
import free_ports
import modes

RELEASE = "b3e317d2"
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


def release_build():
    source = build() / RELEASE
    if not (source / "build/build.ninja").exists():
        source.mkdir(exist_ok=True)
        if run("git", "-C", ROOT, "archive", "-o", source / "tar", RELEASE).returncode:
            raise Skipped("this tree has no history")
        call("tar", "-xf", "tar", cwd=source)
        call("meson", "setup", "build", "--buildtype=release", cwd=source)
    call("ninja", "-C", source / "build", "oskr", timeout=None)
    return str(source / "build/oskr")


def rolling(folder, mode, old=""):
    """Each member has a client that counts. New commands work only after `oskr upgrade`."""
    news = [("acl", "setuser", "app", "on", ">secret", "~*", "+get"),
            ("config", "set", "notify-keyspace-events", "KEA"), ("setrange", "big", 2 << 20, "x")]
    count = modes.find(build(), mode).replicas
    with Bundles(folder, mode, count, *SMALL, oskr=old or release_build()) as c:
        c.start(*c.members)
        c.settles(0)
        counters = {member: c.counter(member) for member in c.members}
        everyone = list(counters.values())
        c.program = program("oskr")
        for member in c.members:
            counters[member].end()
            c.terminate(member)
            c.start(member)
            c.settles(0)
            counters[member] = c.counter(member)
            everyone.append(counters[member])
            c.until("Sentinel", lambda: c.cli(member, "sentinel", "get-master-addr-by-name",
                                              "mymaster").endswith(str(c.redis[member])))
            for words in news:
                need(c.cli(member, *words).startswith("ERR"), f"{words} works too early")
            need(c.run("unlock", "app").returncode == 2, "oskr unlock works too early")
        c.change("upgrade")
        c.settles(1)
        need([c.cli(c.members[0], *words) for words in news] == ["OK", "OK", "2097153"], "upgrade")
        for counter in counters.values():
            counter.end()
        c.close()
        c.start(*c.members)
        c.settles(1)
        for counter in everyone:
            found = c.cli(c.members[-1], "--user", "app", "--pass", "secret", "get", counter.key)
            need(found == str(counter.count), f"{found}, not {counter.count}")


if __name__ == "__main__":
    stories.main([make, opens, rolling], cases=["opens,0.3.0,raft", "opens,0.3.0,pbft"])
