#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Encrypted clusters on the loopback interface, whose datagrams all pass a recording relay.

Usage: e2e_encryption.py BUILD [STORY or mode_hides,MODE...]
"""
import re
import select
import shutil
import socket
import threading
import urllib.request
from pathlib import Path
from typing import Any

from clusters import DEPLOY, stories
from clusters.checks import until
from clusters.nodes import addresses
from clusters.programs import build
from sockets_rig import Cluster, Nat, sh
import free_ports
import modes

KEY, VALUE = "a-secret-key", "a-secret-value"
SECRETS = [KEY.encode(), VALUE.encode(), b"01234567890123456789"]
CHALLENGE, RESPONSE, DATA = b"osk\x02", b"osk\x04", b"osk\x05"
Address = tuple[str, int]


class Relay(threading.Thread):
    """Has a port in place of each member's, and forwards from a further one for each source."""

    def __init__(self, count: int) -> None:
        super().__init__(daemon=True)
        self.fronts = [Nat.bound() for _ in range(count)]
        self.members = [("127.0.0.1", int(place.split(":")[1])) for place in addresses(count)]
        self.backs: dict[tuple[socket.socket, Address], socket.socket] = {}
        self.capture: list[tuple[bytes, Address]] = []
        self.stopped = False
        self.start()

    def run(self) -> None:
        while not self.stopped:
            paths = {back: path for path, back in self.backs.items()}
            for ready in select.select([*self.fronts, *paths], [], [], 0.1)[0]:
                data, source = ready.recvfrom(65536)
                if ready in paths:
                    via, to = paths[ready]
                else:
                    if (ready, source) not in self.backs:
                        self.backs[ready, source] = Nat.bound()
                    via, to = self.backs[ready, source], self.members[self.fronts.index(ready)]
                via.sendto(data, to)
                self.capture.append((data, to))
        for each in *self.fronts, *self.backs.values():
            each.close()


class Tapped(Cluster):
    """Each member's cluster file has its own address, and the relay's for all others."""

    def __init__(self, name: str, *lines: str) -> None:
        mode = modes.find(build(), name)
        self.names = ["s0"] * ("sequenced" in mode.flags) + [f"r{i}" for i in range(mode.replicas)]
        self.lines = [f"f {int(mode.replicated)}", *lines]
        self.relay = Relay(len(self.names))
        super().__init__(name, self.lines_of("c0"))
        sh(f"{DEPLOY}/keygen.sh --add --sequencers 1 {self.file} {mode.replicas}")

    def __exit__(self, failure: Any, *rest: Any) -> None:
        self.relay.stopped = True
        super().__exit__(failure, *rest)

    def lines_of(self, own: str) -> list[str]:
        ports = [member[1] if name == own else front.getsockname()[1]
                 for name, member, front in zip(self.names, self.relay.members, self.relay.fronts)]
        return self.lines + [f"{'replica' if name[0] == 'r' else 'sequencer'} 127.0.0.1:{port}"
                             for name, port in zip(self.names, ports)]

    def join(self, name: str, *more: str) -> None:
        self.file.write_text("\n".join(self.lines_of(name)) + "\n")
        self.start(name, *more)
        if name != "c0":
            until(name, lambda: "UDP port" in self.log(name))
            self.file.write_text("\n".join(self.lines_of("c0")) + "\n")

    def join_all(self) -> None:
        for name in *self.names, "c0":
            self.join(name)

    def exposed(self) -> list[bytes]:
        """Stores and reads secrets, by the front end and liboskr. Returns those on the wire."""
        self.serves()
        assert self.redis("set", KEY, VALUE) == "OK"
        assert self.kv("get", KEY) == VALUE
        capture = b"".join(data for data, _ in self.relay.capture)
        assert len(capture) > 400000
        return [secret for secret in SECRETS if secret in capture]


def mode_hides(folder: Path, name: str) -> None:
    with Tapped(name, "encryption on") as c:
        c.join_all()
        assert not c.exposed()
        assert all(data.startswith(b"osk") for data, _ in c.relay.capture)
        assert not any("encryption:" in c.log(node) for node in c.processes)


def off(folder: Path) -> None:
    with Tapped("vr", "encryption off") as c:
        c.join_all()
        assert c.exposed() == SECRETS


def replay(folder: Path) -> None:
    """A replica with pillars and one with queues get their whole capture again, from elsewhere."""
    ports = [free_ports.take(), free_ports.take()]

    def counter(port: int, name: str) -> int:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{port}/metrics") as page:
            found = re.findall(rf"^[^#].*{name}.* (\d+)$", page.read().decode(), re.MULTILINE)
        return sum(map(int, found))

    with Tapped("pbft", "encryption on", "instances 2") as c, Nat.bound() as other:
        c.join("r0", "--pillars", "2", "--http", f"127.0.0.1:{ports[0]}")
        c.join("r1", "--queues", "3", "--http", f"127.0.0.1:{ports[1]}")
        for name in "r2", "r3", "c0":
            c.join(name)
        until("a write", lambda: c.redis("set", KEY, "0") == "OK")
        assert c.redis("-r", "10", "incr", KEY).split()[-1] == "10"
        for port, member in zip(ports, c.relay.members):
            def dropped() -> int:
                return counter(port, "drop_channel_replayed") + counter(port, "drop_channel_stale")

            until("all sessions", lambda: counter(port, "channel_sessions") >= 4)
            sessions = counter(port, "channel_sessions")
            capture = [data for data, to in c.relay.capture if to == member]
            for first in range(0, len(capture), 32):
                part, before = capture[first:first + 32], dropped()
                for data in part:
                    other.sendto(data, member)
                count = sum(data.startswith(DATA) for data in part)
                until("the drops", lambda: dropped() >= before + count)
            assert counter(port, "channel_sessions") == sessions
        assert c.redis("incr", KEY) == "11"
        # Of two handshakes that crossed one stays unconfirmed, and its response is repeated.
        responses = {data for data, _ in c.relay.capture if data.startswith(RESPONSE)}
        while select.select([other], [], [], 0)[0]:
            answer = other.recv(65536)
            assert answer.startswith(CHALLENGE) or answer in responses, answer


def restart(folder: Path) -> None:
    """Every process starts again in turn, and no datagram's header is ever seen twice."""
    with Tapped("vr", "encryption on") as c:
        c.join_all()
        for turn, name in enumerate([*c.names, "c0"]):
            until("all replicas", lambda: c.redis("info", "replication").count("state=up") == 3)
            c.kill(name)
            c.join(name)
            until("a write", lambda: c.redis("set", KEY, str(turn)) == "OK")
            until("the recovery", lambda: name == "c0" or "recovered" in c.log(name))
        c.sleeps()
        nonces = [data[4:7] + data[12:24] for data, _ in c.relay.capture if data[:4] == DATA]
        assert len(set(nonces)) == len(nonces) > 0


def mismatch(folder: Path) -> None:
    """Replica 1 does not encrypt, and replica 2 has a key that the others do not know."""
    with Tapped("vr", "encryption on") as c:
        c.join("r0")
        c.lines[1] = "encryption off"
        c.join("r1")
        c.lines[1] = "encryption on"
        sh(f"{DEPLOY}/keygen.sh {c.folder}/other 1")
        for end in "pem", "pub":
            shutil.move(f"{c.folder}/other-0.{end}", f"{c.file}-2.{end}")
        c.join("r2")
        lines = [("r0", "a node .* does not encrypt"), ("r1", "replica 0 .* this node does not"),
                 ("r0", "replica 2 .* has other keys"), ("r2", "replica 0 .* has other keys")]
        until("the log", lambda: all(re.search(line, c.log(name)) for name, line in lines))
        said = c.kv("--timeout", "1", "get", KEY)
        assert re.search("replica 0 .* has other keys", said), said
        assert all(len(re.findall(line, c.log(name))) == 1 for name, line in lines)


if __name__ == "__main__":
    stories.main([off, replay, restart, mismatch],
                 each_mode=[mode_hides])
