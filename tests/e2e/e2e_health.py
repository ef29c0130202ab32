#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What --http says while things go wrong, and the hand-over at SIGTERM.

    e2e_health.py BUILD [STORY,MODE...]
"""
from __future__ import annotations

import contextlib
import http.client
import json
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

from clusters import stories
from clusters.bundles import NO_QUORUM, READY, SMALL, Bundles
from clusters.checks import PATIENCE_S, Skipped
from clusters.nodes import Switched
from clusters.programs import EAL, lcores, program
import exporter
import free_ports

CASES = ["endpoints,vr", "stuck,unreplicated", "quorum_and_disks,vr", "old_copy_is_live,vr",
         "sequencer_lost,nopaxos", "hands_over,vr", "hands_over,pbft", "stop_together,vr",
         "stop_last,vr", "member_disks,raft,uring", "member_disks,vr,threads"]
ports: dict[str, int] = {}


def served(name: str) -> list[str]:
    ports[name] = free_ports.take()
    return ["--http", f"127.0.0.1:{ports[name]}"]


def get(name: str, path: str, method: str = "GET") -> tuple[int, str]:
    """Status 0: no answer."""
    link = http.client.HTTPConnection("127.0.0.1", ports[name], timeout=PATIENCE_S)
    try:
        link.request(method, path)
        reply = link.getresponse()
        return reply.status, reply.read().decode()
    except ConnectionError:
        return 0, ""
    finally:
        link.close()


def status(name: str) -> Any:
    return json.loads(get(name, "/status")[1])


def replica(name: str) -> Any:
    return status(name)["replicas"][0]


def ready(store: Switched, *names: str) -> None:
    store.until(f"{names} to be ready", lambda: all(get(n, "/readyz")[0] == 200 for n in names))


def unready(store: Switched, name: str, state: str) -> None:
    def holds() -> bool:
        code, text = get(name, "/readyz")
        return code == 503 and text.startswith(f"{state}: ") and text.count("\n") == 1
    store.until(f"{state} of {name}", holds)


def start(store: Switched, *indexes: int, words: tuple[str, ...] = ()) -> None:
    for i in indexes:
        store.replicas(i, words=[*served(f"r{i}"), *words])


def start_all(store: Switched, *words: str) -> list[str]:
    names = [f"r{i}" for i in range(store.count)] + ["c0"]
    store.switch()
    start(store, *range(store.count), words=words)
    store.front(*served("c0"))
    ready(store, *names)
    return names


def series(text: str) -> set[str]:
    """Names and labels, without the exporter's label `process`."""
    lines = [re.sub(r'process="\w+",?', "", line).replace("{}", "") for line in text.splitlines()]
    return {line if line.startswith("#") else line.rsplit(" ", 1)[0] for line in lines}


def endpoints(folder: Path, mode: str) -> None:
    store = Switched(folder, mode)
    store.embedded(*served("c0"))
    ready(store, "c0")
    empty = replica("c0")["store"]["used_bytes"]
    assert store.cli("set", "secret", "hidden" * 10000) == "OK"
    store.until("the fill", lambda: replica("c0")["store"]["used_bytes"] >= empty + 60000)
    seen = status("c0")
    assert [r["role"] for r in seen["replicas"]].count("leader") == 1, seen
    assert 0 < seen["replicas"][0]["store"]["capacity_bytes"] <= 16 << 20, seen
    assert seen["replicas"][0]["disk"]["used_bytes"] > 0 and seen["clients"][0]["ready"], seen
    page = get("c0", "/metrics")[1]
    exported = exporter.Page()
    exporter.process_add(exported, "c0", store.processes["c0"].telemetry_path())
    expected = series(exported.text())
    assert len(expected) > 100 and expected <= series(page), expected - series(page)
    assert "\noskr_ready 1\n" in page and 'oskr_role{node="replica_0",role="' in page
    assert not re.search("secret|hidden", page + json.dumps(seen))
    assert [get("c0", "/")[0], get("c0", "/livez", "POST")[0],
            get("c0", "/" + "x" * 10000)[0] in (0, 414, 431)] == [404, 405, True]
    connections_are_bounded(store)
    for address in ("nowhere", f"127.0.0.1:{ports['c0']}"):
        done = subprocess.run([program("oskr-cluster"), "-m", "vr", "--http", address],
                              text=True, capture_output=True, check=False)
        assert done.returncode == 2 and done.stderr.count("\n") == 1, done


def connections_are_bounded(store: Switched) -> None:
    """Silent connections from five addresses: the server closes the surplus, and then the rest."""
    threads = Path(f"/proc/{store.processes['c0'].pid}/task")
    before = len(os.listdir(threads))
    with contextlib.ExitStack() as stack:
        links = []
        for host in range(2, 7):
            links += [stack.enter_context(socket.create_connection(
                ("127.0.0.1", ports["c0"]), PATIENCE_S, (f"127.0.0.{host}", 0))) for _ in range(70)]
            if host == 2:
                assert get("c0", "/livez") == (200, "ok\n")
        assert store.cli("ping") == "PONG"
        for link in reversed(links):
            assert len(os.listdir(threads)) <= before + 96
            with contextlib.suppress(ConnectionError):
                assert link.recv(1) == b""
    ready(store, "c0")


def stuck(folder: Path, mode: str) -> None:
    """The main lcore prints a line a second, and blocks when nobody reads them."""
    store = Switched(folder, mode)
    reader, writer = os.pipe()
    store.launch("c0", program("oskr-cluster"), *EAL, *lcores(), "--", "-m", mode, "-d", "600",
                 "--rate", "10", "--idle", "sleep", *served("c0"), stdout=writer)
    ready(store, "c0")
    filler = os.open(f"/proc/self/fd/{writer}", os.O_WRONLY | os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(filler, b"x")
    unready(store, "c0", "stuck")
    assert get("c0", "/livez")[0] == 503
    os.read(reader, 1 << 20)
    ready(store, "c0")
    assert get("c0", "/livez")[0] == 200


def quorum_and_disks(folder: Path, mode: str) -> None:
    """Nobody asks while the quorum goes. Later all are heard, but their disks do not work."""
    store = Switched(folder, mode)
    hang, slow = store.folder / "hang", store.folder / "slow"
    names = start_all(store)
    store.kill("r1", "r2")
    for name in ("r0", "c0"):
        unready(store, name, "no_quorum")
        assert get(name, "/livez")[0] == 200
    assert replica("r0")["peers_heard"] == 0
    start(store, 2)
    ready(store, "r0", "r2", "c0")
    store.preload(OSKR_TEST_HANG=str(hang), OSKR_TEST_HANG_READS=str(slow))
    slow.touch()
    store.start("r1", *served("r1"))
    unready(store, "r1", "starting")
    assert get("r1", "/livez")[0] == 200 and "\noskr_ready 0\n" in get("r1", "/metrics")[1]
    slow.unlink()
    ready(store, *names)
    hang.touch()
    resource.prlimit(store.processes["r2"].pid, resource.RLIMIT_FSIZE, (8192, 8192))
    with subprocess.Popen(["timeout", str(PATIENCE_S), "redis-cli", "-p", str(store.port), "set",
                           "key", "v" * 10000], stdout=subprocess.DEVNULL):
        for name, state in zip(names, ["no_quorum", "disk_stalled", "disk_failed", "no_quorum"]):
            unready(store, name, state)
        assert [replica("r0")["peers_heard"], replica("r2")["disk"]["state"]] == [2, "failed"]
        hang.unlink()
    ready(store, "r0", "r1", "c0")
    assert get("r2", "/readyz")[0] == 503


def member_disks(folder: Path, mode: str, writer: str) -> None:
    """A member whose disk hangs sleeps once its buffers are full, and acknowledges nothing."""
    hang = folder / "hang"
    with Bundles(folder, mode, 3, *SMALL) as c:
        sound, hanging, failing = c.members
        c.environment = {"OSKR_IO_URING": str(int(writer == "uring"))}
        c.start(sound)
        # SIGXFSZ stays ignored, so that a limit on file sizes acts as a failing disk.
        c.launch(failing, c.program, *c.line(failing), cwd=folder, restore_signals=False)
        c.environment.update(LD_PRELOAD=program("tests/e2e/shim.so"), OSKR_TEST_HANG=str(hang))
        c.start(hanging)
        c.reaches(READY)
        process = c.processes[hanging]
        if ("io_uring" in Path(f"/proc/{process.pid}/maps").read_text()) != (writer == "uring"):
            assert writer == "uring"
            raise Skipped("the kernel refuses io_uring")
        hang.touch()
        for _ in range(100):
            c.put(sound, "v" * 100000)

        def sleeps() -> bool:
            before_s = process.cpu_s()
            time.sleep(1)
            return process.cpu_s() - before_s < 0.15
        c.until("it sleeps", sleeps)
        resource.prlimit(c.processes[failing].pid, resource.RLIMIT_FSIZE, (8192, 8192))
        with subprocess.Popen(["timeout", str(PATIENCE_S), "redis-cli", "-p", str(c.redis[sound]),
                               "set", "key", "last"], stdout=subprocess.PIPE) as write:
            c.reaches(NO_QUORUM, "no_quorum", "disk_stalled", "disk_failed")
            assert write.poll() is None
            hang.unlink()
            assert write.communicate()[0] == b"OK\n"
        c.kill(*c.members)
        c.start(*c.members)
        c.holds(hanging, "last")


def old_copy_is_live(folder: Path, mode: str) -> None:
    """Its peers refuse a restored directory, and opening that again takes longer than 5 s."""
    store = Switched(folder, mode)
    slow, copy = store.folder / "slow", store.folder / "copy"
    names = start_all(store)
    store.kill("r2")
    shutil.copytree(store.host(2), copy)
    start(store, 2)
    ready(store, *names)
    assert store.cli("incr", "n") == "1"
    store.kill("r2")
    shutil.rmtree(store.host(2))
    copy.rename(store.host(2))
    peers = [store.processes["r0"], store.processes["r1"]]
    for peer in peers:
        peer.send_signal(signal.SIGSTOP)
    store.preload(OSKR_TEST_HANG_READS=str(slow))
    start(store, 2)
    unready(store, "r2", "joining")
    slow.touch()
    for peer in peers:
        peer.send_signal(signal.SIGCONT)
    time.sleep(7)
    assert get("r2", "/livez") == (200, "ok\n"), get("r2", "/livez")
    assert get("r2", "/readyz")[0] == 503
    slow.unlink()
    ready(store, *names)
    store.says("r2", "know a later run")


def switch_do(store: Switched, command: str) -> None:
    store.telemetry("switch", f"/oskr/switch/do,{command}")


def sequencer_lost(folder: Path, mode: str) -> None:
    """The sequencer returns without its session, and no request prompts a new one."""
    store = Switched(folder, mode)
    names = start_all(store)
    switch_do(store, "cut s0 -> *")
    for name in names:
        unready(store, name, "no_sequencer")
    switch_do(store, "restart s0")
    switch_do(store, "heal")
    ready(store, *names)
    assert store.cli("incr", "n") == "1"


def hands_over(folder: Path, mode: str) -> None:
    """The view timeout is longer than the waits here, so only a hand-over changes the leader."""
    store = Switched(folder, mode)
    start_all(store, "--view-timeout", str(60000))
    with subprocess.Popen(["redis-cli", "-p", str(store.port), "-r", "200", "incr", "n"],
                          stdout=subprocess.PIPE) as load:
        store.until("load", lambda: replica("r0")["position"] > 0)
        store.terminate("r0")
        assert load.communicate(timeout=55)[0].split() == [b"%d" % i for i in range(1, 201)]
    store.until("the next leader", lambda: replica("r1")["role"] == "leader", 55)
    assert store.cli("incr", "n") == "201"


def stop_together(folder: Path, mode: str) -> None:
    store = Switched(folder, mode)
    names = start_all(store)
    assert store.cli("set", "n", "201") == "OK"
    store.terminate(*names)
    assert not any("no successor" in store.log(name) for name in names)
    start(store, *range(store.count))
    store.front()
    assert store.cli("get", "n") == "201"


def stop_last(folder: Path, mode: str) -> None:
    """A front end fails for its clients' unanswered commands, but not for its own probes."""
    for commands in 0, 1:
        store = Switched(folder / str(commands), mode)
        names = start_all(store)
        assert store.cli("set", "n", "1") == "OK"
        store.terminate(*names[:-1])
        with socket.create_connection(("127.0.0.1", store.port)) as link:
            link.sendall(b"SET n 2\r\n" * commands)
            assert "used_memory" in store.cli("info")
            store.signal(signal.SIGTERM, "c0")
            assert store.processes["c0"].wait(PATIENCE_S) == commands
        assert re.findall(r"(\d+) commands have none", store.log("c0")) == ["1"] * commands


if __name__ == "__main__":
    stories.main([endpoints, stuck, quorum_and_disks, old_copy_is_live, sequencer_lost, hands_over,
                  stop_together, stop_last, member_disks],
                 cases=CASES)
