#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The administrator's commands against members on the loopback interface: what each one does,
what it refuses, and that it can be interrupted and repeated.

Usage: e2e_admin.py BUILD [STORY...]
"""
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from e2e_command import NO_QUORUM, PATIENCE_S, ROOT, SMALL, refused, run, until

sys.path.insert(0, str(ROOT / "deploy"))
import free_ports  # noqa: E402

UNFINISHED = 1
# Members that are up must never be taken for down, however busy the machine is.
PATIENT = ("--timeout", "30")


def host() -> str:
    return f"127.0.0.1:{free_ports.take()}"


def bundle_of(address: str) -> str:
    return "bundles/" + address.replace(":", "-")


def succeeds(*words: str) -> str:
    done = run("oskr", *words)
    assert done.returncode == 0, done
    return done.stdout


def status(bundle: str = "bundles") -> Any:
    return json.loads(succeeds("status", bundle, "--json", "--wait", str(PATIENCE_S)))


def addresses() -> list[str]:
    return [member["address"] for member in status()["members"]]


class Cluster:
    """In the current directory. Processes are known by their bundles."""

    def __init__(self, mode: str, count: int) -> None:
        self.hosts = [host() for _ in range(count)]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.redis_ports: dict[str, int] = {}
        self.commands: list[subprocess.Popen[str]] = []
        succeeds("init", "-m", mode, *SMALL, *self.hosts)

    def __enter__(self) -> "Cluster":
        for address in self.hosts:
            self.start(bundle_of(address))
        return self

    def __exit__(self, failure: Any, *_: Any) -> None:
        for command in self.commands:
            command.kill()
            command.wait()
        for bundle in list(self.processes):
            self.kill(bundle)
        for log in sorted(Path().glob("*.log")) if failure else []:
            print(f"---- {log}\n{log.read_text()[-1500:]}")

    def start(self, bundle: str) -> None:
        name = Path(bundle).name
        self.redis_ports[bundle] = free_ports.take()
        with open(f"{name}.log", "a", encoding="utf-8") as log:
            self.processes[bundle] = subprocess.Popen(
                ["oskr", "start", bundle, "--data", f"data-{name}", "--listen",
                 f"127.0.0.1:{self.redis_ports[bundle]}"], stdout=log, stderr=log)

    def kill(self, bundle: str) -> None:
        self.processes[bundle].kill()
        self.processes.pop(bundle).wait()

    def leaves(self, address: str) -> None:
        assert self.processes[bundle_of(address)].wait(PATIENCE_S) == 0

    def begin(self, *words: str, until_line: str) -> "subprocess.Popen[str]":
        command = subprocess.Popen(["oskr", *words, "--wait", str(PATIENCE_S)], text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.commands.append(command)
        self.follow(command, until_line)
        return command

    def follow(self, command: "subprocess.Popen[str]", until_line: str) -> None:
        """Reads up to that line, and starts the bundles that the command names meanwhile."""
        lines = []
        for line in command.stdout or []:
            lines.append(line)
            if line.startswith(until_line):
                return
            if line.startswith("  oskr start ") and line.split()[2] not in self.processes:
                self.start(line.split()[2])
        raise AssertionError((command.args, lines))

    def change(self, *words: str) -> None:
        assert self.begin(*words, until_line="epoch ").wait(PATIENCE_S) == 0

    def redis(self, bundle: str, *words: str) -> str:
        return run("redis-cli", "-p", str(self.redis_ports[bundle]), *words).stdout.strip()

    def put(self, address: str) -> None:
        until("a write", lambda: self.redis(bundle_of(address), "set", "key", "kept") == "OK")

    def holds(self, bundle: str) -> None:
        until(f"the value at {bundle}", lambda: self.redis(bundle, "get", "key") == "kept")


def members() -> None:
    with Cluster("vr", 3) as c:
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
        c.leaves(first)
        c.leaves(fourth)
        assert [member["id"] for member in status()["members"]] == [1, 2, 4]
        renamed = third.replace("127.0.0.1", "localhost")
        c.change("member", "move", third, renamed, *PATIENT)
        assert addresses() == [second, renamed, fifth]
        c.holds(bundle_of(third))


def outage() -> None:
    with Cluster("raft", 3) as c:
        first, second, dead = c.hosts
        c.put(first)
        c.kill(bundle_of(dead))
        until("a leader", lambda: run("oskr", "member", "list").stdout.count("serving") == 2)
        refused("lose the quorum", "member", "remove", second, "--faults", "0")
        refused("lose the quorum", "member", "move", "1", second.replace("127.0.0.1", "localhost"))
        refused("member 2 is down", "key", "rotate", "member", dead)
        refused("member 2 is down", "upgrade")
        c.change("member", "replace", dead)
        assert [member["id"] for member in status()["members"]] == [0, 1, 3]
        c.holds(bundle_of(dead) + ".2")
        c.kill(bundle_of(first))
        c.kill(bundle_of(second))
        done = run("oskr", "key", "rotate", "admin", "--timeout", "0.3")
        assert done.returncode == NO_QUORUM and "no quorum" in done.stderr, done


def keys() -> None:
    with Cluster("vr", 3) as c:
        c.put(c.hosts[0])
        own = bundle_of(c.hosts[1])
        shutil.copytree("bundles/admin", "retired")
        c.begin("key", "rotate", "admin", *PATIENT, until_line="proposed").kill()
        c.commands[-1].wait()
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
        c.kill(own)
        for key in Path(own).glob("*.pem"):
            key.unlink()
        c.start(own)
        c.holds(own)
        assert [path.name for path in Path("bundles/admin").glob("*.pem")] == ["administrator.pem"]


def protocol() -> None:
    """The command is repeated from its state at STOP, when all the members it knew are gone."""
    with Cluster("raft", 3) as c:
        c.put(c.hosts[0])
        hosts = [host() for _ in range(4)]
        line = ("protocol", "pbft", *hosts, *PATIENT)
        command = c.begin(*line, until_line="Copy")
        # The command cannot finish while the old members are suspended.
        for address in c.hosts:
            c.processes[bundle_of(address)].send_signal(signal.SIGSTOP)
        c.follow(command, until_line="proposed")
        shutil.copytree("bundles/admin", "interrupted")
        for address in c.hosts:
            c.processes[bundle_of(address)].send_signal(signal.SIGCONT)
        assert command.wait(PATIENCE_S) == 0
        for address in c.hosts:
            c.leaves(address)
        assert "epoch 1: pbft" in succeeds(*line, "--admin", "interrupted")
        assert (status()["mode"], addresses()) == ("pbft", hosts)
        c.holds(bundle_of(hosts[3]))


def main() -> None:
    stories = {story.__name__: story for story in (members, outage, keys, protocol)}
    os.environ.pop("OSKR_ADMIN", None)
    for name in sys.argv[2:] or stories:
        began = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="oskr-admin-") as folder:
            os.chdir(folder)
            stories[name]()
            os.chdir(ROOT)
        print(f"{name}: {time.monotonic() - began:.1f} s", flush=True)


if __name__ == "__main__":
    main()
