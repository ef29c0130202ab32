#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The administrator's commands against members on the loopback interface: what each one does,
what it refuses, and that it can be interrupted and repeated.

Usage: e2e_admin.py BUILD [STORY...]
"""
import contextlib
import json
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from clusters import stories
from clusters.bundles import NO_QUORUM, SMALL, Bundles, bundle_of
from clusters.checks import PATIENCE_S, until
from clusters.processes import Process
from clusters.programs import refused, run
import free_ports

UNFINISHED = 1
# Members that are up must never be taken for down, however busy the machine is.
PATIENT = ("--timeout", "30")


def host() -> str:
    return f"127.0.0.1:{free_ports.take()}"


def succeeds(*words: str) -> str:
    done = run("oskr", *words)
    assert done.returncode == 0, done
    return done.stdout


def status(bundle: str = "bundles") -> Any:
    return json.loads(succeeds("status", bundle, "--json", "--wait", str(PATIENCE_S)))


def addresses() -> list[str]:
    return [member["address"] for member in status()["members"]]


def port_of(name: str) -> int:
    """The port in an address, or in the name of a bundle."""
    return int(re.split("[:-]", name)[-1].split(".")[0])


class Operator:
    """Runs a cluster by doing what the commands print."""

    def __init__(self, mode: str, count: int) -> None:
        self.cluster = Bundles(".", mode, count, *SMALL, patient=False)
        self.hosts = list(map(self.cluster.address, self.cluster.members))
        self.cluster.start(*self.cluster.members)

    def start(self, bundle: str) -> None:
        """A second bundle for an address begins with an empty directory."""
        port = port_of(bundle)
        if bundle != self.cluster.bundle(port):
            shutil.rmtree(self.cluster.data(port))
            self.cluster.bundles[port] = bundle
        if port not in self.cluster.processes:
            self.cluster.start(port)

    def begin(self, *words: str, until_line: str) -> Process:
        command = Process(["oskr", *words, "--wait", PATIENCE_S], "admin.log",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.follow(command, until_line)
        return command

    def follow(self, command: Process, until_line: str) -> None:
        """Reads up to that line, and starts the bundles that the command names meanwhile."""
        lines = []
        for line in map(bytes.decode, command.stdout or []):
            lines.append(line)
            if line.startswith(until_line):
                return
            if line.startswith("  oskr start "):
                self.start(line.split()[2])
        raise AssertionError((command.args, lines))

    def change(self, *words: str) -> None:
        assert self.begin(*words, until_line="epoch ").wait(PATIENCE_S) == 0

    def put(self, address: str) -> None:
        self.cluster.put(port_of(address), "kept")

    def holds(self, bundle: str) -> None:
        assert self.cluster.bundle(port_of(bundle)) == bundle
        self.cluster.holds(port_of(bundle), "kept")


def members(folder: Path) -> None:
    c = Operator("vr", 3)
    with contextlib.closing(c.cluster):
        first, second, third = c.hosts
        c.put(first)
        status()
        assert succeeds("member", "list", *PATIENT).count("serving") == 3
        assert "nothing to change" in succeeds("member", "add", first)
        assert "nothing to change" in succeeds("protocol", "vr")
        assert "nothing to change" in succeeds("upgrade", *PATIENT)
        for remedy, line in [("subcommand", "member"), ("write: oskr member add", "member add"),
                             ("not a member", "member remove 7"), ("twice", "member remove 1 1"),
                             ("--faults 0", "member remove 1"), ("pairs", "member replace 0 a 1"),
                             ("needs a member", "member remove 0 1 2"),
                             ("keeps its port", "member move 0 localhost:1"),
                             ("needs 4 hosts", "protocol pbft"), ("at most 1", "protocol -f 2"),
                             ("oskr init", "protocol --slots 8"),
                             ("--tentative", "protocol --tentative"),
                             ("name the bundle `admin`", "upgrade --admin bundles/clients")]:
            refused(remedy, *line.split())
        # Nobody starts the newcomers at first; the second run has the same bundles.
        fourth, fifth = host(), host()
        waiting = c.begin("member", "add", fourth, fifth, until_line="Copy")
        refused("another command", "upgrade")
        waiting.send_signal(signal.SIGINT)
        waiting.wait()
        assert run("oskr", "member", "add", fourth, fifth, "--wait", "1").returncode == UNFINISHED
        c.change("member", "add", fourth, fifth, *PATIENT)
        assert not list(Path("bundles").glob("*.2"))
        report = status(bundle_of(first))
        assert (report["epoch"], report["faults"], report["features"] > 0) == (1, 2, True), report
        c.holds(bundle_of(fifth))
        c.change("protocol", "--faults", "1", *PATIENT)
        c.change("member", "remove", "0", fourth, *PATIENT)
        c.cluster.have_left(port_of(first))
        c.cluster.have_left(port_of(fourth))
        assert [member["id"] for member in status()["members"]] == [1, 2, 4]
        renamed = third.replace("127.0.0.1", "localhost")
        c.change("member", "move", third, renamed, *PATIENT)
        assert addresses() == [second, renamed, fifth]
        c.holds(bundle_of(third))


def outage(folder: Path) -> None:
    c = Operator("raft", 3)
    with contextlib.closing(c.cluster):
        first, second, dead = c.hosts
        c.put(first)
        c.cluster.kill(port_of(dead))
        until("a leader", lambda: run("oskr", "member", "list").stdout.count("serving") == 2)
        refused("lose the quorum", "member", "remove", second, "--faults", "0")
        refused("lose the quorum", "member", "move", "1", second.replace("127.0.0.1", "localhost"))
        refused("member 2 is down", "key", "rotate", "member", dead)
        refused("member 2 is down", "upgrade")
        c.change("member", "replace", dead)
        assert [member["id"] for member in status()["members"]] == [0, 1, 3]
        c.holds(bundle_of(dead) + ".2")
        c.cluster.kill(port_of(first))
        c.cluster.kill(port_of(second))
        done = run("oskr", "key", "rotate", "admin", "--timeout", "0.3")
        assert done.returncode == NO_QUORUM and "no quorum" in done.stderr, done


def keys(folder: Path) -> None:
    c = Operator("vr", 3)
    with contextlib.closing(c.cluster):
        c.put(c.hosts[0])
        own = bundle_of(c.hosts[1])
        shutil.copytree("bundles/admin", "retired")
        c.begin("key", "rotate", "admin", *PATIENT, until_line="proposed").crash()
        c.change("key", "rotate", "admin", *PATIENT)
        refused("not the administrator's key", "client", "add", "web", "--admin", "retired")
        c.change("client", "add", "web", *PATIENT)
        refused("exists", "client", "add", "web")
        refused("bad name", "client", "add", "../web")
        refused("belongs to member 0", "client", "revoke", "0")
        c.change("key", "rotate", "client", "web", "web-2", *PATIENT)
        refused("names no client key", "client", "revoke", "web")
        assert Path("bundles/web-2/cluster-client-7.pem").exists()
        c.change("client", "revoke", "web-2", "clients", *PATIENT)
        before = succeeds("client", "list").splitlines()
        c.change("key", "rotate", "member", "1", *PATIENT)
        after = succeeds("client", "list").splitlines()
        assert [a == b for a, b in zip(before, after)] == [True, True, False, True], after
        c.cluster.kill(port_of(own))
        for key in Path(own).glob("*.pem"):
            key.unlink()
        c.start(own)
        c.holds(own)
        assert [path.name for path in Path("bundles/admin").glob("*.pem")] == ["administrator.pem"]


def protocol(folder: Path) -> None:
    """The command is repeated from its state at STOP, when all the members it knew are gone."""
    c = Operator("raft", 3)
    with contextlib.closing(c.cluster):
        c.put(c.hosts[0])
        hosts = [host() for _ in range(4)]
        line = ("protocol", "pbft", *hosts, *PATIENT)
        command = c.begin(*line, until_line="Copy")
        # The command cannot finish while the old members are suspended.
        c.cluster.signal(signal.SIGSTOP, *c.cluster.members)
        c.follow(command, until_line="proposed")
        shutil.copytree("bundles/admin", "interrupted")
        c.cluster.signal(signal.SIGCONT, *c.cluster.members)
        assert command.wait(PATIENCE_S) == 0
        for address in c.hosts:
            c.cluster.have_left(port_of(address))
        assert "epoch 1: pbft" in succeeds(*line, "--admin", "interrupted")
        assert (status()["mode"], addresses()) == ("pbft", hosts)
        c.holds(bundle_of(hosts[3]))


if __name__ == "__main__":
    stories.main([members, outage, keys, protocol])
