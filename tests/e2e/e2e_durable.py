#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A store with --data is killed under load, again and again: whatever it has answered is there;
in one process, and where each replica has its own.

    e2e_durable.py BUILD_FOLDER [STORY...]

Each mode is killed in one story; a story that is named takes all modes.
"""
from __future__ import annotations

import os
import re
import shutil
import signal
import struct
import subprocess
import time
from pathlib import Path

from clusters import DEPLOY, stories
from clusters.checks import PATIENCE_S, SLOW, Skipped, enough, need, stretched
from clusters.clients import told
from clusters.processes import Process
from clusters.programs import EAL, KEYGEN, build, call, cpus, modes_with, program
from clusters.quad import MACS
from clusters.store import Store, command_line, judged
import free_ports

CASES = ["killed_under_load,unreplicated", "killed_under_load,pbft", "killed_under_load,hotstuff2",
         "processes_killed_at_once,hotstuff", "processes_killed_at_once,zyzzyva",
         "processes_killed_at_once,vr", "ended_and_started,pbft", "damaged_and_mended,vr",
         "damaged_too_much", "front_ends_share_the_store", "starts_refused", "processes_refused"]
# Small, so that snapshots and the end of the journal come soon.
SMALL = ["--app-memory", "16", "--checkpoint-interval", "16"]
LIVES = 4
FILES_S = 180 * SLOW
CONNECTIONS = 12
KEYS = 100
VALUE_SIZE = 50000
FILLED = 80 << 20  # more than a quarter of the journal: then there is a snapshot
LOCAL = os.path.join(DEPLOY, "local.sh")


def killed_under_load(folder: Path, mode: str) -> None:
    """Redis clients in each life; all that they were told is one history. The lives of pbft's
    directory are with and without pillars in turn."""
    data = os.path.join(folder, mode)
    files = []
    for life in range(LIVES):
        files.append(os.path.join(folder, f"{mode}-{life}"))
        cores = ["--instances", "2", "--pillars", str(life % 2 * 2)] if mode == "pbft" else []
        with Store(folder, "-m", mode, "--data", data, *SMALL, *cores, doomed=True) as store:
            # On a busy disk, a new journal's first write can take longer than this life.
            subprocess.run(["redis-cli", "-p", str(store.port), "dbsize"], check=True,
                           capture_output=True, timeout=PATIENCE_S)
            command = [program("tests/redis_history"), str(store.port),
                       "600", str(CONNECTIONS), files[-1], str(life * CONNECTIONS)]
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as asking:
                time.sleep(stretched(1 + life / 3))
                store.process.crash()
                output, _ = asking.communicate(timeout=PATIENCE_S)
        need(asking.returncode == 0, f"{mode}: {output}")
        enough(int(output.split()[0]) > 50, f"{mode}: only {output}")
    judged(*files)


def processes_killed_at_once(folder: Path, mode: str) -> None:
    """kill -9 of all replicas, twice: the clients of a process that lives on notice a pause."""
    port = free_ports.take()
    history = os.path.join(folder, f"{mode}-processes")
    command = [LOCAL, "memif", "-m", mode, "--build", str(build()), "--out",
               os.path.join(folder, f"{mode}-out"), "--data", os.path.join(folder, f"{mode}-r"),
               *(f"--{act}=all@{stretched(at_s)}s"
                 for act, at_s in zip(["kill", "restart"] * 2, (1, 1.5, 5, 5.5))),
               "--replicas", " ".join(SMALL), "--", "--listen", f"127.0.0.1:{port}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as cluster:
        assert cluster.stdout is not None
        said = ""
        while "Ctrl-C ends it" not in said:
            line = cluster.stdout.readline()
            need(line, f"{mode}: ended: {said}")
            said += line
        done = subprocess.run([program("tests/redis_history"), str(port),
                               str(stretched(9)), str(CONNECTIONS), history], capture_output=True,
                              text=True, timeout=stretched(PATIENCE_S), check=False)
        cluster.send_signal(signal.SIGINT)
        said += cluster.communicate(timeout=PATIENCE_S)[0]
    need(done.returncode == 0 and cluster.returncode == 0, f"{mode}: {done.stdout} {said}")
    outages = re.findall(r"answers again, after", said)
    judged(history)
    enough(len(outages) >= 2 and said.count("start again, with their data") == 2, said)


def ended_and_started(folder: Path, mode: str) -> None:
    """The next run has the data, also after Ctrl-C, and large values."""
    data = os.path.join(folder, mode)
    large = "x" * 300000
    with Store(folder, "-m", mode, "--data", data, *SMALL) as store:
        need(store.cli("set", "greeting", "hello") == "OK", f"{mode}: set")
        with store.connect() as link:
            told(link, b"set large " + large[:60000].encode() + b"\r\n", b"+OK\r\n")
        need("on disk" in store.process.text(), f"{mode}: {store.process.tail()}")
    with Store(folder, "-m", mode, "--data", data, *SMALL) as store:
        need(store.cli("get", "greeting") == "hello", f"{mode}: get")
        need(store.cli("strlen", "large") == "60000", f"{mode}: strlen")
        need(store.cli("set", "greeting", "again") == "OK", f"{mode}: set again")


def front_ends_share_the_store(folder: Path) -> None:
    """Connections spread over two lcores, whose increments all count, also after kill -9."""
    options = ["-m", "vr", "--data", os.path.join(folder, "data"), *SMALL, "--instances", "2",
               "--pillars", "2", "--front-ends", "2"]
    if len(cpus()) < 2:
        raise Skipped("two front ends need two CPUs")
    for life in range(2):
        with Store(folder, *options, doomed=life == 0) as store:
            front_ends = {int(store.cli("client", "id")) >> 36 for _ in range(40)}
            need(len(front_ends) == 2, f"connections came to front ends {front_ends}")
            subprocess.run(["redis-benchmark", "-p", str(store.port), "-n", "2000", "-c", "20",
                            "incr", "count"], check=True, capture_output=True, timeout=PATIENCE_S)
            count = store.cli("get", "count")
            need(count == str(2000 * (life + 1)), f"life {life}: the count is {count}")


def starts_refused(folder: Path) -> None:
    """One line that says what to do, and exit status 2."""
    data = os.path.join(folder, "data")

    def refused(text: str, *ours: str) -> None:
        done = subprocess.run(command_line(ours), capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
        lines = [line for line in done.stderr.splitlines() if not line.startswith("eal: ")]
        need(done.returncode == 2, f"{ours}: exit status {done.returncode}")
        need(text in done.stderr and len(lines) == 1, f"{ours}: {done.stderr}")
    with Store(folder, "-m", "unreplicated", "--data", data, *SMALL):
        refused("another process", "-m", "unreplicated", "--data", data, "-d", "1")
    refused("was written with", "-m", "unreplicated", "--data", data, "-d", "1")
    packed = ("-m", "autobahn", "--data", f"{data}-packed", "-t", "1", "-d", "0.1", "--warm", "0")
    subprocess.run(command_line(packed), capture_output=True, timeout=PATIENCE_S, check=False)
    refused("--pack", *packed, "--pack", "2")
    refused("--batch-mib", *packed, "--batch-mib", "2")
    refused("No such file", "-m", "unreplicated", "--data", "/nowhere/data", "-d", "1")
    journal = os.path.join(data, "replica-0", "journal-0000")
    os.rename(journal, journal + ".gone")
    refused("journal-0000", "-m", "unreplicated", "--listen",
            f"127.0.0.1:{free_ports.take()}", "--data", data, *SMALL)


def processes_refused(folder: Path) -> None:
    """The data of a replica that is a process of its own are of its cluster, life and sizes."""
    cluster = os.path.join(folder, "cluster")
    with open(cluster, "w", encoding="ascii") as file:
        file.write(f"f 0\nreplica {MACS[0]}%0\n")
    call(KEYGEN, cluster, "1", "1")

    def start(number: int, *ours: str) -> Process:
        port = f"--vdev=net_memif0,role=server,socket={folder}/{number},socket-abstract=no"
        return Process(
            [program("oskr-replica"), *EAL, "-l", str(cpus()[0]),
             f"--file-prefix=oskr-d{os.getpid()}-{number}", f"{port},mac={MACS[0]}", "--",
             "-m", "unreplicated", "-c", cluster, "-i", "0", "--data", f"{folder}/data",
             "--workload", "ycsb-a", *(ours or ("--app-memory", "16"))],
            os.path.join(folder, f"{number}.log"))
    for number in range(2):
        replica = start(number)
        replica.wait_text("serves, its data on disk")
        need(replica.end() == 0, replica.tail())
    for ours, text in ((("--life", "2", "--app-memory", "16"), "give the same --life"),
                       (("--app-memory", "32"), "give the same --app-memory")):
        number += 1
        refused = start(number, *ours)
        need(refused.wait(PATIENCE_S) == 2 and text in refused.tail(), refused.tail())
    os.rename(f"{folder}/data", f"{folder}/moved")
    refused = start(number + 1)
    need(refused.wait(PATIENCE_S) == 2 and "has run in life 1" in refused.tail(), refused.tail())


def blocks_of(path: str) -> list[tuple[int, str, int]]:
    """Of a journal's file: number, file and place of each block that has records."""
    with open(path, "rb") as file:
        content = file.read()
    return [(struct.unpack_from("<Q", content, at + 40)[0], path, at)
            for at in range(0, len(content), 4096)
            if content[at:at + 4] == b"OKJL" and content[at + 84:at + 88] != bytes(4)]


def rotten(folder: str, journal: str) -> None:
    """Damages all blocks but the last ones, which might have been torn, beyond repair."""
    os.remove(os.path.join(folder, f"parity-{journal}"))
    blocks = [block for name in sorted(os.listdir(folder)) if name.startswith(journal)
              for block in blocks_of(os.path.join(folder, name))]
    for _, path, at in sorted(blocks)[:-3]:
        with open(path, "r+b") as file:
            file.seek(at + 100)
            file.write(b"rotten")


def damaged_and_mended(folder: Path, mode: str) -> None:
    """One replica's disk is damaged, then that of the next one: nothing that was stored is lost."""
    harms = {"journal": "is damaged", "snapshot": "is damaged", "": "hold no journal"}
    beyond_repair = [*modes_with("single"),
                     *modes_with("trusted_counter")]
    if mode in beyond_repair:
        raise Skipped("no other replica can repair it")
    data = os.path.join(folder, mode)
    for replica, (what, said) in enumerate([("", ""), *harms.items()]):
        own = os.path.join(data, f"replica-{replica - 1}")
        if what:
            rotten(own, what)
        elif said:
            shutil.rmtree(own)
        with Store(folder, "-m", mode, "--data", data, *SMALL) as store:
            if said:
                kept(store, replica - 1)
            fill(store, replica)
            if said:
                store.process.wait_text(f"replica {replica - 1}: has recovered")
                line = re.search(f"replica {replica - 1}: .*{said}.* starts without memory",
                                 store.process.text())
                need(line, f"{mode}, {what}: {store.process.tail()}")
            kept(store, replica)


def damaged_too_much(folder: Path) -> None:
    """More replicas than may fail have lost their data: it says which, and changes nothing."""
    data = os.path.join(folder, "data")

    def refused(*ours: int) -> None:
        port = f"127.0.0.1:{free_ports.take()}"
        before = sorted(os.listdir(os.path.join(data, "replica-1")))
        done = subprocess.run(command_line(["-m", "vr", "--listen", port, "--data", data, *SMALL]),
                              capture_output=True, text=True, timeout=FILES_S, check=False)
        need(done.returncode == 2 and "from a backup" in done.stderr
             and f"replicas {', '.join(map(str, ours))}: " in done.stderr, done.stderr)
        need(sorted(os.listdir(os.path.join(data, "replica-1"))) == before, "files are made")
    with Store(folder, "-m", "vr", "--data", data, *SMALL) as store:
        fill(store, 1)
    moved = [os.path.join(data, f"replica-{i}", "snapshot-0000") for i in (1, 2)]
    for path in moved:
        os.rename(path, path + ".gone")
    refused(1, 2)
    os.rename(moved[1] + ".gone", moved[1])
    rotten(os.path.join(data, "replica-2"), "journal")
    os.rename(moved[0] + ".gone", moved[0])
    rotten(os.path.join(data, "replica-1"), "snapshot")
    refused(1, 2)


def fill(store: Store, life: int) -> None:
    """So much that there are snapshots; then each key has a value of its own."""
    done = subprocess.run(["redis-benchmark", "-p", str(store.port), "-t", "set", "-q", "-c", "16",
                           "-r", "50", "-d", str(VALUE_SIZE), "-n", str(FILLED // VALUE_SIZE)],
                          capture_output=True, text=True, timeout=FILES_S, check=False)
    need(done.returncode == 0 and not done.stderr, done.stderr)
    pairs = [word for key in range(KEYS) for word in (f"key{key}", f"{life}-{key}")]
    need(store.cli("mset", *pairs) == "OK", "mset")


def kept(store: Store, life: int) -> None:
    values = store.cli("mget", *(f"key{key}" for key in range(KEYS))).split()
    need(values == [f"{life}-{key}" for key in range(KEYS)], f"life {life}: {values}")


if __name__ == "__main__":
    stories.main([killed_under_load, processes_killed_at_once, ended_and_started,
                  damaged_and_mended, damaged_too_much, front_ends_share_the_store, starts_refused,
                  processes_refused],
                 cases=CASES)
