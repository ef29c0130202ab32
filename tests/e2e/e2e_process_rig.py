# SPDX-License-Identifier: Apache-2.0
"""What runs of oskr-replica and oskr-client have in common: a folder with a cluster
file and keys, networks to join the processes by, and processes that are ended by
their ids alone.

Two networks: Netns (veth pairs and a bridge, each node in a network namespace of its
own, net_af_packet; root) and Memif (oskr-switch and net_memif; any user).
"""
from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Union

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "deploy"))
import modes  # noqa: E402

SLOW = 4 if os.environ.get("ASAN_OPTIONS") is not None else 1
START_S = 30 * SLOW
END_S = 20 * SLOW
MACS = ["12:34:56:aa:aa:aa", "12:34:56:bb:bb:bb", "12:34:56:cc:cc:cc", "12:34:56:dd:dd:dd"]
CLIENT_MAC = "12:34:56:ee:ee:ee"
DEPLOY = os.path.join(os.path.abspath(os.path.join(__file__, "../../..")), "deploy")
KEYGEN = os.path.join(DEPLOY, "keygen.sh")
EAL = ["--no-huge", "--no-shconf", "-m", "256", "--no-pci"]


class Failed(Exception):
    """A run that was not as it should be."""


class Skipped(Exception):
    """A story that this machine cannot play."""


def modes_with(build: str, *flags: str) -> list[str]:
    """The names of the build's modes that have all of these flags."""
    return [name for name, mode in modes.read(build).items() if set(flags) <= set(mode.flags)]


def need(truth: object, text: str) -> None:
    if not truth:
        raise Failed(text)


def cpus() -> list[int]:
    return sorted(os.sched_getaffinity(0))


def ip_of(mac: str) -> str:
    """The address that follows from a MAC."""
    return "10." + ".".join(str(int(byte, 16)) for byte in mac.split(":")[3:])


def call(*words: str) -> None:
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    need(done.returncode == 0, f"{' '.join(words)}: {done.stderr.strip()}")


class Netns:
    """Namespaces NAME-0, NAME-1, ... with one port each, and NAME-b with the bridge."""

    def __init__(self, folder: str, queues: int = 1) -> None:
        if os.geteuid() != 0 or shutil.which("ip") is None:
            raise Skipped("network namespaces need root, and ip of iproute2")
        self.name = f"oskr{os.getpid()}"
        self.folder = folder
        self.queues = queues
        self.spaces: list[str] = []
        try:
            self.space_add("b")
        except Failed as failed:
            raise Skipped(f"no network namespaces here: {failed}") from None
        call("ip", "-n", f"{self.name}-b", "link", "add", "br0", "type", "bridge")
        call("ip", "-n", f"{self.name}-b", "link", "set", "br0", "up")
        for i, mac in enumerate([*MACS, CLIENT_MAC, None]):
            self.port_add(i, mac)

    def space_add(self, number: int | str) -> None:
        call("ip", "netns", "add", f"{self.name}-{number}")
        self.spaces.append(f"{self.name}-{number}")

    def port_add(self, number: int, mac: str | None) -> None:
        self.space_add(number)
        space, bridge = f"{self.name}-{number}", f"{self.name}-b"
        call("ip", "-n", space, "link", "add", "eth0", "type", "veth", "peer", "name",
             f"p{number}", "netns", bridge)
        if mac is not None:
            call("ip", "-n", space, "link", "set", "eth0", "address", mac)
        call("ip", "-n", space, "link", "set", "eth0", "up")
        call("ip", "-n", bridge, "link", "set", f"p{number}", "master", "br0", "up")

    def wait(self) -> None:
        """Until processes can be started."""

    def before(self, number: int) -> list[str]:
        return ["ip", "netns", "exec", f"{self.name}-{number}"]

    def device(self, _number: int, queues: int = 1) -> str:
        return f"--vdev=net_af_packet0,iface=eth0,qpairs={queues}"

    def close(self) -> None:
        for space in self.spaces:
            subprocess.run(["ip", "netns", "del", space], capture_output=True, check=False)


class Memif:
    """oskr-switch with a socket for each node."""

    def __init__(self, folder: str, switch: str) -> None:
        if not os.path.exists(switch):
            raise Skipped("oskr-switch is not built")
        self.folder = os.path.join(folder, "m")
        os.mkdir(self.folder)
        self.switch = Process(
            [switch] + EAL + ["-l", str(cpus()[0]), f"--file-prefix=oskr-s{os.getpid()}", "--",
                              "--names", "r0,r1,r2,r3,c", "--folder", self.folder, "--idle",
                              "sleep"], os.path.join(folder, "switch.log"))

    def wait(self) -> None:
        self.switch.wait_text("ready")

    def before(self, _number: int) -> list[str]:
        return []

    def device(self, number: int, queues: int = 1) -> str:
        need(queues == 1, "a memif port has one queue here")
        name = "c" if number == len(MACS) else f"r{number}"
        mac = (MACS + [CLIENT_MAC])[number]
        return (f"--vdev=net_memif0,role=client,id=0,mac={mac},socket-abstract=no,"
                f"socket={self.folder}/{name}.sock")

    def close(self) -> None:
        self.switch.end()


Network = Union[Netns, Memif]


class Process:
    """One that this test started, with its output in a file."""

    def __init__(self, words: list[str], path: str) -> None:
        self.words = words
        self.path = path
        self.asked = False
        with open(path, "wb") as log:
            self.child = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log,
                                          stderr=subprocess.STDOUT)

    def runs(self) -> bool:
        return self.child.poll() is None

    def text(self) -> str:
        with open(self.path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def tail(self) -> str:
        return " | ".join(self.text().splitlines()[-12:])

    def wait_text(self, text: str, seconds: float = START_S) -> None:
        end = time.monotonic() + seconds
        while text not in self.text():
            need(self.runs(), f"{' '.join(self.words)}: ended: {self.tail()}")
            need(time.monotonic() < end, f"no '{text}' in {seconds} s: {self.tail()}")
            time.sleep(0.05)

    def ask_to_end(self) -> None:
        """Once: a second SIGINT ends it at once."""
        if self.runs() and not self.asked:
            self.child.send_signal(signal.SIGINT)
        self.asked = True

    def end(self) -> int:
        """Asks it to end; its exit status."""
        self.ask_to_end()
        try:
            return self.child.wait(END_S)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()
            raise Failed(f"{' '.join(self.words)}: did not end in {END_S} s") from None


class Cluster:
    """Replicas on a network, and the client that is run against them."""

    def __init__(self, programs: str, folder: str, net: Network, mode: str,
                 options: Sequence[str] = (), helpers: int = 0, pillars: int = 0) -> None:
        self.programs = programs
        self.folder = folder
        self.net = net
        self.mode = mode
        self.options = list(options)
        self.helpers = helpers  # lcores of each process beside those of its queues
        self.pillars = pillars  # of each replica
        self.eal: dict[int, list[str]] = {}  # of a node by its number: DPDK's further arguments
        self.count = len(MACS) if modes.find(programs, mode).replicated else 1
        self.file = os.path.join(folder, "quad")
        self.replicas: dict[int, Process] = {}
        self.starts = 0
        if not os.path.exists(self.file):
            keys_make(folder)

    def words(self, program: str, number: int, ours: list[str],
              queues: int = 1) -> list[str]:
        self.starts += 1
        cores = cpus()
        replica = number < len(MACS)
        count = max(queues, 1 + self.pillars if replica else 1) + self.helpers
        if count <= len(cores):
            lcores = ["-l", ",".join(str(cores[(number + k) % len(cores)]) for k in range(count))]
        else:
            lcores = ["--lcores", f"(0-{count - 1})@({','.join(map(str, cores))})"]
        if replica and self.pillars > 0:
            ours = ours + ["--pillars", str(self.pillars)]
        prefix = f"--file-prefix=oskr-{os.getpid()}-{number}-{self.starts}"
        return (self.net.before(number) + [os.path.join(self.programs, program)] + EAL +
                lcores + self.eal.get(number, []) +
                [prefix, self.net.device(number, queues), "--", "-m", self.mode,
                 "-c", self.file, "--idle", "sleep"] + self.options + ours)

    def start(self, index: int, queues: int = 1) -> None:
        path = os.path.join(self.folder, f"replica{index}-{self.starts}.log")
        ours = ["-i", str(index)] + (["--queues", str(queues)] if queues > 1 else [])
        self.replicas[index] = Process(self.words("oskr-replica", index, ours, queues), path)

    def start_all(self, queues: int = 1) -> None:
        self.net.wait()
        for index in range(self.count):
            self.start(index, queues)
        for replica in self.replicas.values():
            replica.wait_text("serves")

    def client_begin(self, ours: Sequence[str] = ()) -> Process:
        out = os.path.join(self.folder, "out.json")
        if os.path.exists(out):
            os.unlink(out)
        return Process(self.words("oskr-client", len(MACS), ["--json", out] + list(ours)),
                       os.path.join(self.folder, "client.log"))

    def client_result(self, client: Process, seconds: float = 120) -> dict[str, Any]:
        try:
            status = client.child.wait(seconds * SLOW)
        except subprocess.TimeoutExpired:
            client.end()
            raise Failed(f"the client still runs: {client.tail()}") from None
        need(status == 0, f"the client: exit status {status}: {client.tail()}")
        with open(os.path.join(self.folder, "out.json"), encoding="utf-8") as file:
            result: dict[str, Any] = json.load(file)
        need(result["errors"] == 0 and result["operations"] > 0, f"no clean run: {client.tail()}")
        return result

    def client(self, ours: Sequence[str] = ()) -> dict[str, Any]:
        return self.client_result(self.client_begin(["-d", "1", "--warm", "0.2"] + list(ours)))

    def end_all(self) -> None:
        """Ends all replicas and sees that each ends well."""
        for replica in self.replicas.values():
            replica.ask_to_end()
        for index, replica in list(self.replicas.items()):
            del self.replicas[index]
            status = replica.end()
            need(status == 0, f"replica {index}: exit status {status}: {replica.tail()}")
            need("leaked" not in replica.text(), f"replica {index}: {replica.tail()}")

    def kill(self, index: int) -> None:
        replica = self.replicas.pop(index)
        replica.child.kill()
        replica.child.wait()

    def close(self) -> None:
        for replica in self.replicas.values():
            replica.child.kill()
            replica.child.wait()
        self.replicas = {}


keys_made: dict[int, tempfile.TemporaryDirectory[str]] = {}  # by the number of client nodes


def keys_make(folder: str, clients: int = 1) -> None:
    """The sample cluster file and keys for it: the same ones for every story of a run."""
    shutil.copy(os.path.join(DEPLOY, "quad"), os.path.join(folder, "quad"))
    if clients not in keys_made:
        made = keys_made[clients] = tempfile.TemporaryDirectory(prefix="oskr-")
        call(KEYGEN, os.path.join(made.name, "quad"), str(len(MACS)), str(clients))
    for name in os.listdir(keys_made[clients].name):
        shutil.copy(os.path.join(keys_made[clients].name, name), folder)


def telemetry(prefix: str, command: str) -> dict[str, Any]:
    """Asks a running process of root's; its answer."""
    path = f"/var/run/dpdk/{prefix}/dpdk_telemetry.v2"
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as link:
        link.settimeout(5)
        link.connect(path)
        link.recv(4096)
        link.send(command.encode())
        answer: dict[str, Any] = json.loads(link.recv(65536))
        return answer


def stories_run(stories: Sequence[Callable[[str], None]]) -> int:
    """Each in a folder of its own; says how it went. The exit status."""
    failed = 0
    for story in stories:
        begin = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
            try:
                story(folder)
                verdict = "passed"
            except Skipped as skipped:
                verdict = f"SKIPPED: {skipped}"
            except (Failed, subprocess.TimeoutExpired) as fault:
                failed += 1
                verdict = f"FAILED: {fault}"
        print(f"{story.__name__}: {verdict} ({time.monotonic() - begin:.1f} s)", flush=True)
    print(f"{len(stories)} stories, {failed} failed")
    return 1 if failed else 0
