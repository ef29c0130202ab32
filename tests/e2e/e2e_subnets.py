#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""README's three commands, by an ordinary user, on hosts in three routed subnets.

Usage: e2e_subnets.py PROGRAMS MODE...
PROGRAMS is a build folder, or /usr/bin for the installed package. Making the hosts needs root.
"""
from __future__ import annotations

import importlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

from clusters import ROOT, stories
from clusters.bundles import DEGRADED, NO_QUORUM, READY
from clusters.checks import PATIENCE_S, Skipped
from clusters.processes import Group
import modes

sys.path += [str(ROOT / "tests/soak"), "/usr/lib/python3/dist-packages"]
import subnets  # noqa: E402

OPERATOR = "desk"  # a host without a member
MARK = "confidential"  # is in every key and value
LARGE = (MARK * 100000)[:1 << 20]
SO_RCVBUFFORCE, ETH_P_ALL = 33, 3


def run(host: str, *words: str, given: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run([*subnets.on(host), *words], input=given, text=True, check=False,
                          capture_output=True, timeout=PATIENCE_S)


class Capture(threading.Thread):
    """All frames that enter the router's ports during a `with`."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        self.link.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
        self.link.settimeout(0.1)
        self.size = 0
        self.marked = 0  # frames
        self.ended = False

    def __enter__(self) -> Capture:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended = True
        self.join()
        self.link.close()

    def run(self) -> None:
        while True:
            try:
                frame, (port, _, kind, *_) = self.link.recvfrom(1 << 17)
            except TimeoutError:
                if self.ended:
                    return
                continue
            if port.startswith("to-") and kind != socket.PACKET_OUTGOING:
                self.size += len(frame)
                self.marked += MARK.encode() in frame
            if self.ended:
                self.link.settimeout(1e-6)


class Store(Group[str]):
    """In the current directory, which has a directory for each host with that host's bundle."""

    def __init__(self, mode: modes.Mode, name: str, *options: str) -> None:
        super().__init__(".")
        self.members = list("abcdefg"[:mode.replicas])
        self.hosts = subnets.Hosts([*self.members, OPERATOR])
        self.written: dict[str, str] = {}
        readme = (ROOT / "README.md").read_text(encoding="utf-8")
        init, self.start_line, self.status_line = re.findall(r"^    (oskr [^#\n]*)", readme, re.M)
        words = init.replace("-m vr", f"-m {name}").split()
        words += [f"{host}.example" for host in self.members[3:]]
        run(OPERATOR, *words, "--app-memory", "16", *options).check_returncode()
        for host in self.members:
            run(host, "sh", "-ec", f"mkdir -p {host}/bundles; "
                f"cp -rp bundles/{host}.example {host}/bundles").check_returncode()

    def close(self) -> None:
        super().close()
        self.hosts.close()

    def start(self, *hosts: str, more: str = "") -> None:
        for host in hosts:
            words = f"{self.start_line.replace('a.example', f'{host}.example')} {more}".split()
            if "--listen" in more:  # it replaces README's
                del words[words.index("--listen"):words.index("--listen") + 2]
            self.launch(host, "env", "-u", "RUNTIME_DIRECTORY", *subnets.on(host), *words, cwd=host,
                        env={"XDG_RUNTIME_DIR": str(Path(host).resolve())})

    def status(self, *more: str) -> subprocess.CompletedProcess[str]:
        return run(OPERATOR, *self.status_line.split(), *more)

    def report(self) -> dict[str, Any]:
        return dict(zip(self.members, json.loads(self.status("--json").stdout)["members"]))

    def reaches(self, status: int) -> None:
        self.until(f"status {status}", lambda: self.status().returncode == status)

    def leader(self) -> str:
        return next(host for host, member in self.report().items() if member["role"] == "leader")

    def readyz(self, host: str) -> str:
        return self.http(host, "/readyz")

    def http(self, host: str, path: str) -> str:
        with socket.create_connection((f"{host}.example", 7000), PATIENCE_S) as link:
            link.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            head, _, body = link.makefile(newline="").read().partition("\r\n\r\n")
        return f"{head.split()[1]} {body}"

    def redis(self, host: str, *words: str, given: str = "") -> str:
        return run(host, "redis-cli", *words, given=given).stdout.strip()

    def serves(self, *hosts: str) -> None:
        """Each takes a write at once; each has all writes so far."""
        for host in hosts or self.processes:
            key = f"{MARK}-{len(self.written)}"
            self.written[key] = f"{MARK}-{host}"
            assert (said := self.redis(host, "set", key, self.written[key])) == "OK", (host, said)
        for host in hosts or self.processes:
            found = self.redis(host, "mget", *self.written).split("\n")
            assert found == list(self.written.values()), (host, found)

    def large(self) -> Capture:
        with Capture() as capture:
            self.serves()
            assert self.redis("b", "-x", "set", MARK, given=LARGE) == "OK"
            assert self.redis("c", "get", MARK) == LARGE
        assert capture.size > 2 * len(LARGE), capture.size
        return capture


def first_start(s: Store) -> None:
    assert s.status().returncode == NO_QUORUM
    s.start(*s.members, more="--quorum-timeout 0")
    s.reaches(READY)
    for host, process in s.processes.items():
        facts = Path(f"/proc/{process.pid}/status").read_text(encoding="utf-8")
        assert f"Uid:\t{subnets.USER}\t" in facts and "CapPrm:\t0000000000000000" in facts, facts
        assert s.readyz(host).startswith("200")
    assert s.large().marked == 0


def leader_stops(s: Store) -> None:
    """The others have a new view by the time that the leader has exited."""
    leader = s.leader()
    view = s.report()[leader]["view"]
    s.terminate(leader)
    s.until("a new leader", lambda: any(member["role"] == "leader" and member["view"] > view
                                        for member in s.report().values()))
    s.serves()
    s.start(leader, more="--quorum-timeout 0")
    s.reaches(READY)


def member_moves(s: Store) -> None:
    """The leader is killed, and returns in another subnet. Then the quorum needs it."""
    leader = s.leader()
    s.kill(leader)
    s.serves()
    s.reaches(DEGRADED)
    assert s.report()[leader]["state"] == "unreachable"
    for host in s.processes:
        s.until(f"{host} is ready", lambda: s.readyz(host).startswith("200"))
    s.hosts.place(leader, (s.members.index(leader) + 1) % subnets.SUBNETS)
    other = next(iter(s.processes))
    s.start(leader, more="--quorum-timeout 0")
    s.reaches(READY)
    s.kill(other)
    s.serves()
    s.start(other, more="--quorum-timeout 0")


def all_are_killed(s: Store) -> None:
    """Host a returns with a short --quorum-timeout, for quorum_is_lost()."""
    s.kill(*s.members)
    assert s.status().returncode == NO_QUORUM
    s.start("a", more="--quorum-timeout 2")
    s.start(*s.members[1:], more="--quorum-timeout 0")
    s.reaches(READY)
    s.serves(*s.members[1:])
    assert s.redis("b", "get", MARK) == LARGE


def members_rest(s: Store) -> None:
    """After those view changes, an idle replica does not keep sending itself messages."""
    def looped() -> list[list[str]]:
        return [re.findall(r"^oskr_looped_total.*", s.http(host, "/metrics"), re.M)
                for host in s.members]

    def rests() -> bool:
        before = looped()
        time.sleep(0.3)
        return all(before) and looped() == before

    s.until("rest", rests)


def quorum_is_lost(s: Store) -> None:
    s.until("a write", lambda: s.redis("a", "set", "count", "0") == "OK")
    s.kill("b", "c")
    uncertain = (said := s.redis("a", "incr", "count")).startswith("UNCERTAIN")
    assert uncertain or said.startswith("NOQUORUM"), said
    assert (said := s.redis("a", "incrby", "count", "10")).startswith("NOQUORUM"), said
    s.until("not ready", lambda: s.readyz("a").startswith("503 no_quorum"))
    s.reaches(NO_QUORUM)
    s.start("b", "c", more="--quorum-timeout 0")
    s.reaches(READY)
    s.until("a read", lambda: s.redis("a", "get", "count").isdigit())
    assert int(s.redis("b", "get", "count")) <= uncertain


def firewall(s: Store) -> None:
    """A host's own rule cuts its member off, while the operator still reaches it."""
    nft = ["ip", "netns", "exec", "c", "nft"]
    if not shutil.which("nft") or subprocess.call([*nft, "add table inet guard"]) != 0:
        raise Skipped("nftables does not work here")
    subprocess.run([*nft, "add chain inet guard in { type filter hook input priority 0; }; "
                    "add rule inet guard in meta l4proto udp drop"], check=True)
    s.until("c hears nobody", lambda: s.report()["c"]["state"] == "no_quorum")
    s.serves("b")
    s.reaches(DEGRADED)
    assert s.readyz("c").startswith("503")
    subprocess.run([*nft, "delete table inet guard"], check=True)
    s.reaches(READY)
    s.serves("c")


def tls(s: Store) -> None:
    """Clients in other subnets, with a password."""
    run("b", "sh", "-ec", f"""cd b; umask 077; echo {MARK} > password
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=b.example \
            -addext subjectAltName=DNS:b.example -keyout key -out cert""").check_returncode()
    s.terminate("b")
    s.start("b", more="--listen 0.0.0.0:6379 --requirepass-file password --tls-cert cert "
            "--tls-key key --quorum-timeout 0")
    s.reaches(READY)
    remote = ["-h", "b.example", "--tls", "--cacert", "b/cert"]
    with Capture() as capture:
        assert s.redis(OPERATOR, *remote, "get", MARK).startswith("NOAUTH")
        assert s.redis(OPERATOR, *remote, "-a", MARK, "get", MARK) == LARGE
        library = importlib.import_module("redis").Redis(
            "b.example", password=MARK, ssl=True, ssl_ca_certs="b/cert", ssl_check_hostname=True)
        assert library.set(MARK, LARGE[::-1]) and library.get(MARK).decode() == LARGE[::-1]
        library.close()
    assert capture.size > 2 * len(LARGE) and capture.marked == 0
    for host in list(s.processes):
        s.terminate(host)


def plain_text(s: Store) -> None:
    """Without encryption, the same capture does find the values."""
    s.start(*s.members, more="--quorum-timeout 0")
    s.reaches(READY)
    assert s.large().marked > 0


def main() -> int:
    if len(sys.argv) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    if not subnets.isolate(Path(sys.argv[1]).resolve()):
        print("skipped: making network namespaces needs root")
        return stories.SKIPPED
    os.environ["PATH"] = f"{subnets.PROGRAMS}:{os.environ['PATH']}"
    os.environ.pop("OSKR_BUNDLE", None)
    clusters = {(): [first_start, leader_stops, member_moves, all_are_killed, members_rest,
                     quorum_is_lost, firewall, tls], ("--no-encryption",): [plain_text]}
    status = 0
    for name in sys.argv[2:]:
        for options, steps in clusters.items():
            with tempfile.TemporaryDirectory(prefix="oskr-subnets-") as folder:
                os.chdir(folder)
                subnets.give(Path(folder))
                with Store(modes.find(subnets.PROGRAMS, name), name, *options) as store:
                    for story in steps:
                        outcome = stories.attempt(story, store)
                        print(f"{story.__name__},{name}: {outcome}", flush=True)
                        if outcome.startswith("SKIPPED"):
                            status = stories.SKIPPED
                        elif outcome != "passed":
                            return 1
                os.chdir(ROOT)
    return status


if __name__ == "__main__":
    sys.exit(main())
