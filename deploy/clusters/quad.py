# SPDX-License-Identifier: Apache-2.0
"""The cluster of deploy/quad: oskr-replica and oskr-client as a benchmark, on DPDK ports.

Two networks join them: Netns (veth pairs and a bridge, a network namespace for each node,
net_af_packet; needs root) and Memif (oskr-switch and net_memif; any user).
"""
import json
import os
import re
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import free_ports
import modes
from . import DEPLOY
from .checks import PATIENCE_S, Failed, Skipped, enough, need, stretched
from .nodes import memif_port, switch_arguments
from .processes import Group, Process
from .programs import EAL, KEYGEN, build, call, cpus, program, run

MACS = ["12:34:56:aa:aa:aa", "12:34:56:bb:bb:bb", "12:34:56:cc:cc:cc", "12:34:56:dd:dd:dd"]
CLIENT_MAC = "12:34:56:ee:ee:ee"

keys_made: dict[int, tempfile.TemporaryDirectory[str]] = {}  # by the number of client nodes


def keys_make(folder: str | Path, clients: int = 1) -> None:
    """The sample cluster file with one instance, and keys: the same for all stories of a run."""
    sample = (DEPLOY / "quad").read_text()
    Path(folder, "quad").write_text(re.sub(r"(?m)^lcores .*", "instances 1", sample))
    if clients not in keys_made:
        made = keys_made[clients] = tempfile.TemporaryDirectory(prefix="oskr-")
        call(KEYGEN, os.path.join(made.name, "quad"), str(len(MACS)), str(clients))
    for name in os.listdir(keys_made[clients].name):
        shutil.copy(os.path.join(keys_made[clients].name, name), folder)


def ip_of(mac: str) -> str:
    """The address that follows from a MAC."""
    return "10." + ".".join(str(int(byte, 16)) for byte in mac.split(":")[3:])


class Netns:
    """Namespaces NAME-0, NAME-1, ... with one port each, and NAME-b with the bridge."""

    def __init__(self) -> None:
        if os.geteuid() != 0 or shutil.which("ip") is None:
            raise Skipped("network namespaces need root, and ip of iproute2")
        self.name = f"oskr{os.getpid()}"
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

    def before(self, number: int) -> list[str]:
        return ["ip", "netns", "exec", f"{self.name}-{number}"]

    def device(self, _number: int, queues: int = 1) -> str:
        return f"--vdev=net_af_packet0,iface=eth0,qpairs={queues}"

    def close(self) -> None:
        for space in self.spaces:
            run("ip", "netns", "del", space)


class Memif:
    """oskr-switch with a socket for each node."""

    NAMES = ["r0", "r1", "r2", "r3", "c"]

    def __init__(self, folder: str | Path, *options: object) -> None:
        self.folder = Path(folder, "m")
        self.folder.mkdir()
        self.switch = Process(
            [program("oskr-switch"), *switch_arguments(self.folder, self.NAMES), *options],
            Path(folder, "switch.log"))
        self.switch.wait_text("ready")

    def before(self, _number: int) -> list[str]:
        return []

    def device(self, number: int, queues: int = 1) -> str:
        need(queues == 1, "a memif port has one queue here")
        return memif_port(self.folder, self.NAMES[number], [*MACS, CLIENT_MAC][number])

    def close(self) -> None:
        self.switch.end()


class Quad(Group[int]):
    """Replicas, named by their indexes, and a client. It closes its network."""

    def __init__(self, folder: str | Path, net: Netns | Memif, mode: str,
                 options: Sequence[str] = (), helpers: int = 0, pillars: int = 0) -> None:
        super().__init__(folder)
        self.net = net
        self.mode = mode
        self.options = list(options)
        self.helpers = helpers  # lcores of each process beside those of its queues
        self.pillars = pillars  # of each replica
        self.eal: dict[int, list[str]] = {}  # further EAL arguments, by a node's number
        self.file = os.path.join(folder, "quad")
        if not os.path.exists(self.file):
            keys_make(folder)

    @property
    def count(self) -> int:
        return len(MACS) if modes.find(build(), self.mode).replicated else 1

    def close(self) -> None:
        super().close()
        self.net.close()

    def words(self, name: str, number: int, ours: list[str], queues: int = 1) -> list[str]:
        cores = cpus()
        replica = number < len(MACS)
        count = max(queues, 1 + self.pillars if replica else 1) + self.helpers
        if count <= len(cores):
            lcores = ["-l", ",".join(str(cores[(number + k) % len(cores)]) for k in range(count))]
        else:
            lcores = ["--lcores", f"(0-{count - 1})@({','.join(map(str, cores))})"]
        if replica and self.pillars > 0:
            ours = ours + ["--pillars", str(self.pillars)]
        return [*self.net.before(number), program(name), *EAL, *lcores, *self.eal.get(number, []),
                self.net.device(number, queues), "--", "-m", self.mode, "-c", self.file,
                "--idle", "sleep", *self.options, *ours]

    def start(self, index: int, queues: int = 1) -> None:
        ours = ["-i", str(index), *["--queues", str(queues)] * (queues > 1)]
        self.launch(index, *self.words("oskr-replica", index, ours, queues))

    def start_all(self, queues: int = 1) -> None:
        for index in range(self.count):
            self.start(index, queues)
        for replica in self.processes.values():
            replica.wait_text("serves")

    def client_begin(self, ours: Sequence[str] = ()) -> Process:
        out = self.folder / "out.json"
        out.unlink(missing_ok=True)
        return Process(self.words("oskr-client", len(MACS), ["--json", str(out), *ours]),
                       self.folder / "client.log")

    def front_end(self, *options: str) -> tuple[Process, int]:
        """Makes later replicas a store. Returns its front end, and the port for Redis clients."""
        port = free_ports.take()
        front = self.client_begin(["--listen", f"127.0.0.1:{port}", *options])
        self.options = ["--workload", "store", "--app-memory", "8"]
        return front, port

    def client_result(self, client: Process) -> dict[str, Any]:
        status, out = client.wait(stretched(PATIENCE_S)), self.folder / "out.json"
        need(out.exists() and out.stat().st_size > 0, client.last_words())
        result: dict[str, Any] = json.loads(out.read_text())
        need(result["errors"] == 0, f"no clean run: {client.tail()}")
        enough(result["operations"] > 0, f"no operations: {client.tail()}")
        need(status == 0, client.last_words())
        return result

    def client(self, ours: Sequence[str] = ()) -> dict[str, Any]:
        return self.client_result(
            self.client_begin(["-d", str(stretched(1)), "--warm", "0.2", *ours]))

    def end_all(self) -> None:
        """Each replica must end cleanly."""
        replicas = list(self.processes.values())
        for replica in replicas:
            replica.ask_to_end()
        self.have_left(*self.processes)
        for replica in replicas:
            need("leaked" not in replica.text(), f"replica {replica.name}: {replica.tail()}")
