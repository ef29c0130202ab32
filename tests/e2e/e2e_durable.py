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
import sys
import time

import e2e_listen as listen
import e2e_process_rig as rig
from e2e_listen import RUN_S, Service, words
from e2e_process_rig import Failed, need

SHARES = {
    "killed_under_load": ["unreplicated", "pbft", "hotstuff2"],
    "processes_killed_at_once": ["hotstuff", "zyzzyva", "vr"],
    "ended_and_started": ["pbft"],
    "damaged_and_mended": ["vr"],  # the engine does it for all, and the simulator tries them
}
# Small, so that snapshots and the end of the journal come soon.
SMALL = ["--app-memory", "16", "--checkpoint-interval", "16"]
LIVES = 4
FILES_S = 180 * rig.SLOW
CONNECTIONS = 12
KEYS = 100
VALUE_SIZE = 50000
FILLED = 80 << 20  # more than a quarter of the journal: then there is a snapshot
LOCAL = os.path.join(rig.DEPLOY, "local.sh")


def modes_of(story: str) -> list[str]:
    return rig.modes_with(listen.build, "durable") if story in sys.argv else SHARES[story]


def killed(store: Service) -> None:
    store.process.child.kill()
    store.process.child.wait()


class Store(Service):
    """Its first start takes the space of each replica."""

    def __enter__(self) -> Store:
        self.process.wait_text("try: redis-cli", FILES_S)
        return self


class Doomed(Store):
    """One that is killed before the `with` ends."""

    def __exit__(self, *_: object) -> None:
        killed(self)


def killed_under_load(folder: str) -> None:
    """Redis clients in each life; all that they were told is one history. The lives of pbft's
    directory are with and without pillars in turn."""
    for mode in modes_of("killed_under_load"):
        data = os.path.join(folder, mode)
        files = []
        for life in range(LIVES):
            files.append(os.path.join(folder, f"{mode}-{life}"))
            cores = ["--instances", "2", "--pillars", str(life % 2 * 2)] if mode == "pbft" else []
            with Doomed(folder, "-m", mode, "--data", data, *SMALL, *cores) as store:
                # On a busy disk, a new journal's first write can take longer than this life.
                subprocess.run(["redis-cli", "-p", str(store.port), "dbsize"], check=True,
                               capture_output=True, timeout=RUN_S)
                command = [os.path.join(listen.build, "tests", "redis_history"), str(store.port),
                           "20", str(CONNECTIONS), files[-1], str(life * CONNECTIONS)]
                with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as asking:
                    time.sleep(1 + life / 3)
                    killed(store)
                    output, _ = asking.communicate(timeout=RUN_S)
            need(asking.returncode == 0, f"{mode}: {output}")
            need(int(output.split()[0]) > 50, f"{mode}: only {output}")
        judged(mode, *files)


def judged(mode: str, *files: str) -> None:
    """Is what clients were told one history?"""
    done = subprocess.run([os.path.join(listen.build, "oskr-linear"), "--check", "search",
                           *files], capture_output=True, text=True, timeout=RUN_S, check=False)
    need(done.returncode == 0, f"{mode}: {done.stdout}{done.stderr}")


def processes_killed_at_once(folder: str) -> None:
    """kill -9 of all replicas, twice: the clients of a process that lives on notice a pause."""
    for mode in modes_of("processes_killed_at_once"):
        port = listen.port_free()
        history = os.path.join(folder, f"{mode}-processes")
        command = [LOCAL, "memif", "-m", mode, "--build", listen.build, "--out",
                   os.path.join(folder, f"{mode}-out"), "--data", os.path.join(folder, f"{mode}-r"),
                   "--kill", "all@1s", "--restart", "all@1.5s", "--kill", "all@5s", "--restart",
                   "all@5.5s", "--replicas", " ".join(SMALL), "--", "--listen", f"127.0.0.1:{port}"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True) as cluster:
            assert cluster.stdout is not None
            said = ""
            while "Ctrl-C ends it" not in said:
                line = cluster.stdout.readline()
                need(line, f"{mode}: ended: {said}")
                said += line
            done = subprocess.run([os.path.join(listen.build, "tests", "redis_history"), str(port),
                                   "9", str(CONNECTIONS), history], capture_output=True, text=True,
                                  timeout=RUN_S, check=False)
            cluster.send_signal(signal.SIGINT)
            said += cluster.communicate(timeout=RUN_S)[0]
        need(done.returncode == 0 and cluster.returncode == 0, f"{mode}: {done.stdout} {said}")
        outages = re.findall(r"answers again, after", said)
        need(len(outages) >= 2 and said.count("start again, with their data") == 2, said)
        judged(mode, history)


def ended_and_started(folder: str) -> None:
    """The next run has the data, also after Ctrl-C, and large values."""
    for mode in modes_of("ended_and_started"):
        data = os.path.join(folder, mode)
        large = "x" * 300000
        with Store(folder, "-m", mode, "--data", data, *SMALL) as store:
            need(store.cli("set", "greeting", "hello") == "OK", f"{mode}: set")
            with store.connect() as link:
                listen.told(link, b"set large " + large[:60000].encode() + b"\r\n", b"+OK\r\n")
            need("on disk" in store.process.text(), f"{mode}: {store.process.tail()}")
        with Store(folder, "-m", mode, "--data", data, *SMALL) as store:
            need(store.cli("get", "greeting") == "hello", f"{mode}: get")
            need(store.cli("strlen", "large") == "60000", f"{mode}: strlen")
            need(store.cli("set", "greeting", "again") == "OK", f"{mode}: set again")


def front_ends_share_the_store(folder: str) -> None:
    """Connections spread over two lcores, whose increments all count, also after kill -9."""
    options = ["-m", "vr", "--data", os.path.join(folder, "data"), *SMALL, "--instances", "2",
               "--pillars", "2", "--front-ends", "2"]
    if len(rig.cpus()) < 2:
        raise rig.Skipped("two front ends need two CPUs")
    for life, kind in enumerate([Doomed, Store]):
        with kind(folder, *options) as store:
            front_ends = {int(store.cli("client", "id")) >> 40 for _ in range(40)}
            need(front_ends == {0, 1}, f"connections came to front ends {front_ends}")
            subprocess.run(["redis-benchmark", "-p", str(store.port), "-n", "2000", "-c", "20",
                            "incr", "count"], check=True, capture_output=True, timeout=RUN_S)
            count = store.cli("get", "count")
            need(count == str(2000 * (life + 1)), f"life {life}: the count is {count}")


def starts_refused(folder: str) -> None:
    """One line that says what to do, and exit status 2."""
    data = os.path.join(folder, "data")

    def refused(text: str, *ours: str) -> None:
        done = subprocess.run(words(ours, listen.port_free()), capture_output=True, text=True,
                              timeout=RUN_S, check=False)
        lines = [line for line in done.stderr.splitlines() if not line.startswith("eal: ")]
        need(done.returncode == 2, f"{ours}: exit status {done.returncode}")
        need(text in done.stderr and len(lines) == 1, f"{ours}: {done.stderr}")
    with Service(folder, "-m", "unreplicated", "--data", data, *SMALL):
        refused("another process", "-m", "unreplicated", "--data", data, "-d", "1")
    refused("was written with", "-m", "unreplicated", "--data", data, "-d", "1")
    refused("No such file", "-m", "unreplicated", "--data", "/nowhere/data", "-d", "1")
    journal = os.path.join(data, "replica-0", "journal-0000")
    os.rename(journal, journal + ".gone")
    refused("journal-0000", "-m", "unreplicated", "--listen",
            f"127.0.0.1:{listen.port_free()}", "--data", data, *SMALL)


def processes_refused(folder: str) -> None:
    """The data of a replica that is a process of its own are of its cluster, life and sizes."""
    cluster = os.path.join(folder, "cluster")
    with open(cluster, "w", encoding="ascii") as file:
        file.write(f"f 0\nreplica {rig.MACS[0]}%0\n")
    rig.call(rig.KEYGEN, cluster, "1", "1")

    def start(number: int, *ours: str) -> rig.Process:
        port = f"--vdev=net_memif0,role=server,socket={folder}/{number},socket-abstract=no"
        return rig.Process(
            [os.path.join(listen.build, "oskr-replica"), *rig.EAL, "-l", str(rig.cpus()[0]),
             f"--file-prefix=oskr-d{os.getpid()}-{number}", f"{port},mac={rig.MACS[0]}", "--",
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
        need(refused.child.wait(RUN_S) == 2 and text in refused.tail(), refused.tail())
    os.rename(f"{folder}/data", f"{folder}/moved")
    refused = start(number + 1)
    need(refused.child.wait(RUN_S) == 2 and "has run in life 1" in refused.tail(), refused.tail())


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


def damaged_and_mended(folder: str) -> None:
    """One replica's disk is damaged, then that of the next one: nothing that was stored is lost."""
    harms = {"journal": "is damaged", "snapshot": "is damaged", "": "hold no journal"}
    beyond_repair = [*rig.modes_with(listen.build, "single"),
                     *rig.modes_with(listen.build, "trusted_counter")]
    for mode in modes_of("damaged_and_mended"):
        if mode in beyond_repair:
            continue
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


def damaged_too_much(folder: str) -> None:
    """More replicas than may fail have lost their data: it says which, and changes nothing."""
    data = os.path.join(folder, "data")

    def refused(*ours: int) -> None:
        port = f"127.0.0.1:{listen.port_free()}"
        before = sorted(os.listdir(os.path.join(data, "replica-1")))
        done = subprocess.run(words(["-m", "vr", "--listen", port, "--data", data, *SMALL], 0),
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


STORIES = [killed_under_load, processes_killed_at_once, ended_and_started, damaged_and_mended,
           damaged_too_much, front_ends_share_the_store, starts_refused, processes_refused]


def main() -> int:
    if len(sys.argv) < 2 or not os.path.isdir(sys.argv[1]):
        print("Usage: e2e_durable.py BUILD_FOLDER [STORY...]", file=sys.stderr)
        return 2
    listen.build = os.path.abspath(sys.argv[1])
    wanted = sys.argv[2:] or [story.__name__ for story in STORIES]
    unknown = set(wanted) - {story.__name__ for story in STORIES}
    if unknown:
        raise Failed(f"no story {sorted(unknown)}")
    return rig.stories_run([story for story in STORIES if story.__name__ in wanted])


if __name__ == "__main__":
    sys.exit(main())
