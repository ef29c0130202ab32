#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Programs against the kernel's and DPDK's own ways: the systemd unit's filter, frames above
1500 bytes on each kind of port, an interface that comes up late, rights that are missing,
telemetry that is asked until the end.

    e2e_device.py BUILD [STORY...]
"""
import contextlib
import ctypes
import os
import pathlib
import re
import shlex
import shutil
import signal
import struct
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Dict, Iterator, List, Set

from clusters import DEPLOY, stories
from clusters.checks import PATIENCE_S, Skipped, need
from clusters.processes import Process
from clusters.programs import build, call, cpus, program
from clusters.quad import MACS, Memif, Netns, Quad, keys_make

UNIT = pathlib.Path(DEPLOY) / "systemd" / "oskr-replica@.service"
SYSCALLS = [pathlib.Path("/usr/include/x86_64-linux-gnu/asm/unistd_64.h"),
            pathlib.Path("/usr/include/asm/unistd_64.h")]
NOBODY = 65534
LARGE_MTU = 4000
XDP_MTU = 3000  # a buffer that is shared with the kernel ends with its page
EAL = ["--no-huge", "--no-shconf", "-m", "64", "--no-pci"]


def lcore() -> List[str]:
    return ["-l", str(cpus()[0])]


@contextlib.contextmanager
def leaks_unsought() -> Iterator[None]:
    """In builds with AddressSanitizer: no search for leaks by the programs started here."""
    before = os.environ.get("ASAN_OPTIONS")
    if before is not None:
        os.environ["ASAN_OPTIONS"] = f"{before}:detect_leaks=0"
    try:
        yield
    finally:
        if before is not None:
            os.environ["ASAN_OPTIONS"] = before


# ---- The systemd unit ----------------------------------------------------------------

def unit_settings() -> Dict[str, List[str]]:
    """Each setting of the unit with its values in order."""
    settings: Dict[str, List[str]] = {}
    for line in UNIT.read_text(encoding="ascii").splitlines():
        name, equals, value = line.partition("=")
        if equals and not line.startswith("#"):
            settings.setdefault(name, []).append(value)
    return settings


def syscalls_of(word: str) -> Set[str]:
    """A system call, or all of a set of systemd's."""
    if not word.startswith("@"):
        return {word}
    done = subprocess.run(["systemd-analyze", "syscall-filter", word], capture_output=True,
                          text=True, check=True)
    found: Set[str] = set()
    for line in done.stdout.splitlines()[1:]:
        name = line.strip()
        if name and not name.startswith("#"):
            found |= syscalls_of(name)
    return found


def allowed_calls(lines: List[str]) -> Set[str]:
    """What SystemCallFilter= lines leave: the first is a list of what is allowed."""
    allowed = set(syscalls_of("@default"))
    for line in lines:
        names: Set[str] = set()
        for word in line.lstrip("~").split():
            names |= syscalls_of(word)
        allowed = allowed - names if line.startswith("~") else allowed | names
    return allowed


def numbers() -> Dict[str, int]:
    for path in SYSCALLS:
        if path.exists():
            found = re.findall(r"#define __NR_(\w+) (\d+)", path.read_text(encoding="ascii"))
            return {name: int(number) for name, number in found}
    raise Skipped("no unistd_64.h here (linux-libc-dev)")


def filter_program(settings: Dict[str, List[str]]) -> bytes:
    """The unit's filter as BPF: which calls, and no memory that is written and executed."""
    load, equals, both, give = 0x20, 0x15, 0x54, 0x06
    kill, refuse, allow = 0x80000000, 0x00050001, 0x7fff0000
    known = numbers()
    wrong = refuse if settings.get("SystemCallErrorNumber") == ["EPERM"] else kill
    code = [(load, 0, 0, 4), (equals, 1, 0, 0xc000003e), (give, 0, 0, kill), (load, 0, 0, 0)]
    if settings.get("MemoryDenyWriteExecute") == ["yes"]:
        # The protection is the third argument; the call's number is loaded again behind it.
        code += [(equals, 0, 5, known["mmap"]), (load, 0, 0, 32), (both, 0, 0, 6),
                 (equals, 0, 1, 6), (give, 0, 0, refuse), (load, 0, 0, 0)]
        code += [(equals, 0, 5, known["mprotect"]), (load, 0, 0, 32), (both, 0, 0, 4),
                 (equals, 0, 1, 4), (give, 0, 0, refuse), (load, 0, 0, 0)]
    for name in sorted(allowed_calls(settings["SystemCallFilter"])):
        if name in known:
            code += [(equals, 0, 1, known[name]), (give, 0, 0, allow)]
    code.append((give, 0, 0, wrong))
    return b"".join(struct.pack("=HBBI", *step) for step in code)


def filter_enter(program: bytes) -> None:
    """In the child, as systemd does it before exec."""
    libc = ctypes.CDLL(None, use_errno=True)
    text = ctypes.create_string_buffer(program, len(program))
    head = struct.pack("=HxxxxxxQ", len(program) // 8, ctypes.addressof(text))
    if libc.prctl(38, 1, 0, 0, 0) != 0 or libc.prctl(22, 2, head, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "no filter")


def unit_command(folder: Path, settings: Dict[str, List[str]], eal: str) -> List[str]:
    """ExecStart= as systemd makes it of replica.env."""
    line = settings["ExecStart"][0].replace("/usr/local/bin", str(build()))
    line = line.replace("/var/lib/oskr", str(folder)).replace("%i", "0")
    values = {"OSKR_EAL": eal, "OSKR_MODE": "unreplicated", "OSKR_OPTIONS": "--idle sleep",
              "OSKR_CLUSTER": f"{folder}/quad"}
    return shlex.split(re.sub(r"\$\{?(\w+)\}?", lambda match: values[match[1]], line))


def unit_starts(folder: Path) -> None:
    if shutil.which("systemd-analyze") is None:
        raise Skipped("no systemd-analyze here")
    settings = unit_settings()
    program = filter_program(settings)
    keys_make(folder)
    eal = " ".join(EAL[:3] + ["256", "--no-pci"] + lcore() + [
        f"--file-prefix=oskr-unit{os.getpid()}",
        f"--vdev=net_memif0,role=server,mac={MACS[0]},socket-abstract=no,"
        f"socket={folder}/port"])
    words = unit_command(folder, settings, eal)
    log = pathlib.Path(folder) / "unit.log"
    # The search needs ptrace, which the unit's filter forbids.
    with leaks_unsought(), open(log, "wb") as out, subprocess.Popen(
            words, stdout=out, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL,
            preexec_fn=lambda: filter_enter(program)) as child:
        end = time.monotonic() + PATIENCE_S
        while child.poll() is None and time.monotonic() < end and "serves" not in log.read_text():
            time.sleep(0.05)
        served = "serves" in log.read_text()
        child.send_signal(signal.SIGINT)
        status = child.wait(PATIENCE_S)
    need(served and status == 0, f"exit status {status}: {log.read_text()[-600:]}")


# ---- Ports ---------------------------------------------------------------------------

def large_frames(folder: Path, net: Any, mtu: int = LARGE_MTU) -> None:
    cluster = Quad(folder, net, "unreplicated",
                   ["--mtu", str(mtu), "-w", "echo:20000/20000"])
    with cluster:
        cluster.start_all()
        # It fails where nothing is answered; lcore_device sees that frames come as they were.
        cluster.client(["-t", "16"])
        cluster.end_all()


def memif_large_frames(folder: Path) -> None:
    large_frames(folder, Memif(folder))


def bridge_enlarge(net: Any, mtu: int) -> None:
    """The other ends carry what the nodes' own ports shall."""
    bridge = f"{net.name}-b"
    for i in range(len(MACS) + 1):
        call("ip", "-n", bridge, "link", "set", f"p{i}", "mtu", str(mtu))


def packet_large_frames(folder: Path) -> None:
    net = Netns()
    bridge_enlarge(net, LARGE_MTU)
    large_frames(folder, net)


class Xdp:
    """The same namespaces, by net_af_xdp."""

    def __init__(self, net: Any) -> None:
        self.net = net

    def __getattr__(self, name: str) -> Any:
        return getattr(self.net, name)

    def device(self, _number: int, _queues: int = 1) -> str:
        return "--vdev=net_af_xdp0,iface=eth0"


def xdp_large_frames(folder: Path) -> None:
    net = Netns()
    bridge_enlarge(net, XDP_MTU)
    probe = subprocess.run(
        net.before(0) + [program("oskr-switch")] + EAL + lcore() +
        ["--vdev=net_af_xdp0,iface=eth0", "--", "--names", "a,b"],
        capture_output=True, text=True, timeout=60, check=False)
    if "DPDK has 1 ports" not in probe.stderr:
        net.close()
        raise Skipped(f"no AF_XDP here: {probe.stderr.strip()[-200:]}")
    with leaks_unsought():  # libxdp itself leaks 80 bytes a socket
        large_frames(folder, Xdp(net), XDP_MTU)


def late_interface(folder: Path) -> None:
    """net_af_packet is refused while its interface is down: that is tried again."""
    net = Netns()
    space = f"{net.name}-0"
    try:
        call("ip", "-n", space, "link", "set", "eth0", "down")
        switch = Process(
            net.before(0) + [program("oskr-switch")] + EAL + lcore() +
            [f"--file-prefix=oskr-late{os.getpid()}", "--vdev=net_af_packet0,iface=eth0",
             "--vdev=net_null0", "--", "--names", "a,b", "--idle", "sleep"],
            os.path.join(folder, "late.log"))
        time.sleep(0.5)
        call("ip", "-n", space, "link", "set", "eth0", "up")
        switch.wait_text("ready")
        need(switch.end() == 0, switch.tail())
    finally:
        net.close()


def rights_are_named(folder: Path) -> None:
    """What an ordinary user is told of a port that only root may open."""
    if os.geteuid() != 0:
        raise Skipped("only root can become somebody else")
    copy = shutil.copy(program("oskr-switch"), folder)
    os.chmod(folder, 0o755)
    for interface, word in (("lo", "root or CAP_NET_RAW"), ("nosuch0", "root or CAP_NET_RAW")):
        done = subprocess.run(
            [copy] + EAL + lcore() + [f"--vdev=net_af_packet0,iface={interface}", "--",
                                      "--names", "a,b"],
            capture_output=True, text=True, timeout=60, check=False, user=NOBODY, group=NOBODY,
            env={"PATH": "/usr/bin"})
        last = done.stderr.splitlines()[-1:] or [""]
        need(done.returncode == 2 and word in last[0],
             f"{interface}: exit status {done.returncode}: {done.stderr[-400:]}")


def processor_is_named(folder: Path) -> None:
    """valgrind plays a processor that has less than this one: a program says what it lacks."""
    if shutil.which("valgrind") is None or "ASAN_OPTIONS" in os.environ:
        raise Skipped("it needs valgrind, and a build without ASan")
    done = subprocess.run(["valgrind", "-q", "--tool=none", program("oskr-cluster"),
                           "--version"], capture_output=True, text=True, timeout=120, check=False)
    lacks = re.search("processor lacks ([a-z0-9_ ]+), which this build uses", done.stderr)
    with open("/proc/cpuinfo", encoding="utf-8") as file:
        here = set(file.read().split())
    names = lacks.group(1).split() if done.returncode == 2 and lacks else []
    need(done.returncode == 0 or bool(names) and here.issuperset(names),
         f"exit status {done.returncode}: {done.stderr[-400:]}")


# ---- Telemetry -----------------------------------------------------------------------

def ask_all_the_time(switch: Process, command: str, ends: threading.Event) -> None:
    while not ends.is_set():
        try:
            switch.telemetry(command)
        except (OSError, ValueError):
            time.sleep(0.001)


def telemetry_until_the_end(folder: Path) -> None:
    """A command under way when the switch ends must not find its ports and memory gone."""
    os.mkdir(f"{folder}/m")
    commands = ["/oskr/stats", "/oskr/switch/do,loss 1%", "/ethdev/xstats,0", "/eal/heap_info,0"]
    for turn in range(3):
        prefix = f"oskr-asked{os.getpid()}-{turn}"
        switch = Process(
            [program("oskr-switch")] + EAL[:3] + ["200", "--no-pci"] + lcore() +
            [f"--file-prefix={prefix}", "--", "--names", "r0,r1,r2,r3", "--folder",
             f"{folder}/m", "--idle", "sleep"],
            os.path.join(folder, f"asked{turn}.log"))
        ends = threading.Event()
        askers = [threading.Thread(target=ask_all_the_time, args=(switch, command, ends))
                  for command in commands]
        try:
            switch.wait_text("ready")
            for asker in askers:
                asker.start()
            time.sleep(0.3)
            status = switch.end()
        finally:
            ends.set()
        for asker in askers:
            asker.join()
        need(status == 0, f"exit status {status}: {switch.tail()}")
        need(not os.path.exists(switch.runtime / "dpdk" / prefix), "DPDK's folder is left behind")


if __name__ == "__main__":
    stories.main([unit_starts, memif_large_frames, packet_large_frames, xdp_large_frames,
                  late_interface, rights_are_named, processor_is_named, telemetry_until_the_end])
