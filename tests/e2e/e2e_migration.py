#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr migrate: new versions of app_versions.c take over after kill -9 under load.

Usage: e2e_migration.py BUILD [STORY...]
"""
import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path

from backup_rig import Servers, oskr
from clusters import ROOT, stories
from clusters.checks import PATIENCE_S
import free_ports
import modes

REFUSED = 2
CLIENTS = 8


def version(number: int, *defines: str) -> str:
    name = f"v{number}{''.join(defines)}.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-I", ROOT / "engine", f"-DVERSION={number}",
                    *(f"-D{word}" for word in defines), "-o", name,
                    ROOT / "tests/e2e/app_versions.c"], check=True)
    return name


def data(folders: Iterable[object]) -> list[object]:
    return [word for folder in folders for word in ("--data", folder)]


def carried(*words: object) -> int:
    return int(re.findall(r"carried (\d+)", oskr("migrate", *words))[0])


def crash_after(s: Servers, count: int) -> list[tuple[int, int]]:
    """Kills all processes after so many replies. Returns each reply's count and sum, in order."""
    s.until(f"{count} replies", lambda: s.log("load").count("reply ") >= count)
    s.close()
    replies = re.findall(r"reply (\d+) (\d+) (\d+)\n", s.log("load"))
    assert {faults for _, _, faults in replies} == {"0"}
    return sorted((int(number), int(total)) for number, total, _ in replies)


def continues(replies: list[tuple[int, int]], acknowledged: int, by_first: int) -> int:
    """Version 2 has lost nothing, and has executed all operations but the first `by_first`."""
    assert replies[0][0] > acknowledged, (replies[0], acknowledged)
    assert {2 * number - total for number, total in replies} == {by_first}, (replies[0], by_first)
    return replies[-1][0]


def cluster(s: Servers, app: str, folder: str, *options: object) -> None:
    s.launch("load", "oskr-cluster", "--app", app, "--data", folder, "-t", CLIENTS, "-d", 1000,
             "--cores", "one", *options)


def embedded(s: Servers, mode: str, *more: str) -> None:
    """Any n - f directories have every acknowledged operation."""
    old, new = version(1), version(2, "MIB=2", "CONVERTS")
    cluster(s, old, "old", "-m", mode, *more)
    acknowledged = crash_after(s, 500)[-1][0]
    folders = set(Path("old").glob("replica-*"))
    for absent in folders if len(folders) > 1 else []:
        kept = carried(old, new, absent.name, *data(folders - {absent}), "--partial")
        assert kept >= acknowledged, (absent, kept, acknowledged)
    kept = carried(old, new, "new", "--data", "old")
    assert acknowledged <= kept <= acknowledged + CLIENTS, (kept, acknowledged)
    cluster(s, new, "new", "-m", mode, *more)
    continues(crash_after(s, 50), kept, kept)


def snapshots(s: Servers, mode: str) -> None:
    """Large operations make both versions write snapshots, which replace the initial state."""
    large = "OPERATION_SIZE=32768"
    old, new = version(1, large), version(2, large, "MIB=8", "CONVERTS")
    options = ["-m", mode, "-b", 4, "--checkpoint-interval", 16]
    cluster(s, old, "old", *options)
    acknowledged = crash_after(s, 2000)[-1][0]
    kept = carried(old, new, "new", "--data", "old")
    for count in 2000, 50:
        cluster(s, new, "new", *options)
        acknowledged = continues(crash_after(s, count), acknowledged, kept)
    for app, folder in (old, "old"), (new, "new"):
        said = oskr("migrate", app, app, f"{folder}-again", "--data", folder)
        assert re.search("snapshot at position [1-9]", said), said
    cluster(s, new, "new-again", *options)
    continues(crash_after(s, 50), acknowledged, kept)


def separate(s: Servers, mode: str, size: str) -> None:
    """Three versions in oskr-replica, with restarts and a lost disk."""
    everyone = range(int(size))
    apps = {1: version(1), 2: version(2, "MIB=16", "CONVERTS"), 3: version(3, "MIB=16")}
    Path("c").write_text(
        "f 1\n" + "".join(f"replica 127.0.0.1:{free_ports.take()}\n" for _ in everyone), "utf-8")
    subprocess.run([ROOT / "deploy/keygen.sh", "c", size, "1"], check=True, capture_output=True)

    def start(life: int, indexes: Iterable[int]) -> None:
        common = ["-m", mode, "-c", "c", "--slots", 16, "--app", apps[life], "--life", life]
        for i in indexes:
            s.launch(f"r{i}", "oskr-replica", *common, "-i", i, "--data", f"{life}-{i}",
                     "--checkpoint-interval", 32)
        if "load" not in s.processes:
            s.launch("load", "oskr-client", *common, "-t", CLIENTS, "-d", 1000)

    start(1, everyone)
    acknowledged = crash_after(s, 2000)[-1][0]
    oskr("migrate", apps[1], apps[2], "2", "--data", "1-0", status=REFUSED, says="--partial")
    kept = carried(apps[1], apps[2], "2", *data(f"1-{i}" for i in everyone))
    for i in everyone:
        shutil.copytree("2", f"2-{i}")
    for count in 10, 2000:
        start(2, everyone)
        acknowledged = continues(crash_after(s, count), acknowledged, kept)

    # A replacement takes part only with the initial state. Then it stands in for another replica.
    shutil.rmtree("2-1")
    start(2, everyone)
    s.says("r0", "replica 1 has another --app, version or initial-state")
    s.kill("r1")
    shutil.rmtree("2-1")
    shutil.copytree("2", "2-1")
    start(2, [1])
    s.says("r1", "has recovered")
    s.kill("r0")
    replies = crash_after(s, s.log("load").count("reply ") + 200)
    acknowledged = continues(replies, acknowledged, kept)

    oskr("migrate", apps[2], apps[3], "3", *data(f"2-{i}" for i in everyone[1:]))
    for i in everyone:
        shutil.copytree("3", f"3-{i}")
    start(3, everyone)
    number, total = crash_after(s, 50)[0]
    assert acknowledged <= 3 * number - total - kept <= acknowledged + CLIENTS


def refusals(s: Servers) -> None:
    """No refusal or interruption changes the old directory, or leaves a new one that serves."""
    old, new = version(1), version(2, "MIB=4", "CONVERTS")

    def start_refused(app: str, folder: str, text: str, *more: object) -> None:
        cluster(s, app, folder, "-m", "unreplicated", *more)
        assert s.processes.pop("load").wait(PATIENCE_S) == REFUSED and text in s.log("load")

    def refused(first: str, second: str, folder: str, text: str) -> None:
        oskr("migrate", first, second, "none", "--data", folder, status=REFUSED, says=text)
        assert not Path("none").exists()

    def stamps() -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns for path in Path("old").rglob("*")}

    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))

    cluster(s, old, "old", "-m", "unreplicated", "--app-memory", 2)
    s.says("load", "reply ")
    refused(old, new, "old", "another process")
    acknowledged = crash_after(s, 50)[-1][0]
    before = stamps()
    start_refused(new, "old", "oskr migrate")
    refused(new, new, "old", "written by version 1")
    refused(new, old, "old", "is older")
    refused(version(1, "MIB=3"), new, "old", "another memory_size")
    oskr("migrate", old, new, "old", "--data", "old", status=REFUSED, says="not empty")
    cut = subprocess.run(["oskr", "migrate", old, new, "new", "--data", "old"], preexec_fn=limit,
                         capture_output=True, check=False)
    assert cut.returncode == -signal.SIGXFSZ, cut
    start_refused(new, "new", "was interrupted")
    kept = carried(old, new, "new", "--data", "old")
    assert stamps() == before
    # Earlier releases refuse this format, and would take a directory without one for empty.
    assert Path("new/cluster").read_text("utf-8").startswith("oskr-data 5\n")

    start_refused(old, "new", "is for version 2")
    start_refused(new, "new", "leave out --app-memory", "--app-memory", 8)
    cluster(s, new, "new", "-m", "unreplicated")
    continues(crash_after(s, 50), acknowledged, kept)
    assert "app-memory 2\n" in Path("new/cluster").read_text("utf-8")
    refused(new, version(3, "CONVERTS"), "new", "it knows only version 1")
    refused(new, version(3), "new", "less memory")

    file = Path("new/initial-state")
    whole = file.read_bytes()
    oskr("migrate", new, new, "same", "--data", "new")
    for wrong in b"", whole[:-1], whole[:-1] + b"x", Path("same", file.name).read_bytes():
        file.write_bytes(wrong)
        start_refused(new, "new", "damaged")
    file.rename("old/initial-state")
    start_refused(new, "new", "copy it from a peer")
    start_refused(old, "old", "began without")
    verify = ["oskr-data", "verify", "new"]
    assert subprocess.run(verify, capture_output=True, check=False).returncode == 1
    file.write_bytes(whole)
    subprocess.run(verify, capture_output=True, check=True)


def inline_tables(s: Servers) -> None:
    """Each version keeps its own C++ constants, which here say where the counter is."""
    Path("layout.cc").write_text(
        "struct Layout { static constexpr long at[] = {MIB << 20, 0}; };\n"
        'extern "C" long offset(int i) { return Layout::at[i]; }\n', "utf-8")
    source = (ROOT / "tests/e2e/app_versions.c").read_text("utf-8")
    Path("app.c").write_text(
        "long offset(int);\n" + source.replace("table + TABLE_SIZE", "table + offset(0)"), "utf-8")
    for n in 1, 2:
        subprocess.run(["gcc", "-shared", "-fPIC", "-I", ROOT / "engine", f"-DVERSION={n}",
                        f"-DMIB={n}", "-DCONVERTS", "-o", f"v{n}.so", "app.c", "layout.cc"],
                       check=True)
    cluster(s, "v1.so", "old", "-m", "unreplicated")
    acknowledged = crash_after(s, 500)[-1][0]
    kept = carried("v1.so", "v2.so", "new", "--data", "old")
    cluster(s, "v2.so", "new", "-m", "unreplicated")
    continues(crash_after(s, 50), acknowledged, kept)


def back(s: Servers) -> None:
    """The way back, after the next life has begun."""
    old, new = version(1), version(2, "MIB=2", "CONVERTS")
    Path("c").write_text(
        "f 1\n" + "".join(f"replica 127.0.0.1:{free_ports.take()}\n" for _ in range(3)), "utf-8")
    subprocess.run([ROOT / "deploy/keygen.sh", "c", "3", "1"], check=True, capture_output=True)
    common = ["-m", "raft", "-c", "c", "--slots", 16]

    def run(app: str, life: int) -> list[tuple[int, int]]:
        words = [*common, "--app", app, "--life", life]
        for i in range(3):
            if life > 1:
                oskr("migrate", old, app, f"{life}-{i}", *data(f"1-{k}" for k in range(3)))
            s.launch(f"r{i}", "oskr-replica", *words, "-i", i, "--data", f"{life}-{i}")
        s.launch("load", "oskr-client", *words, "-t", CLIENTS, "-d", 1000)
        return crash_after(s, 500)

    acknowledged = run(old, 1)[-1][0]
    run(new, 2)
    assert run(old, 3)[0][0] > acknowledged


def deposed(s: Servers) -> None:
    """Two clients send the same bytes. The sum counts those of client 1, which sends only one."""
    source = (ROOT / "tests/e2e/app_versions.c").read_text("utf-8")
    for was, now in (("(uint8_t)seed", "0"), ("+= VERSION", "+= operation->client"),
                     ("c.faults);", "c.faults); if (c.sum > 0) _exit(0);"),
                     (", c->count);", ", c->sum);")):
        source = source.replace(was, now)
    Path("app.c").write_text(source, "utf-8")
    for n in 1, 2:
        subprocess.run(["cc", "-shared", "-fPIC", "-I", ROOT / "engine", f"-DVERSION={n}",
                        "-DCONVERTS", "-o", f"v{n}.so", "app.c"], check=True)
    Path("c").write_text(
        "f 1\n" + "".join(f"replica 127.0.0.1:{free_ports.take()}\n" for _ in range(3)), "utf-8")
    subprocess.run([ROOT / "deploy/keygen.sh", "c", "3", "2"], check=True, capture_output=True)
    common = ["-m", "vr", "-c", "c", "--slots", 16, "--app", "v1.so"]

    def start(client: int, count: int, *indexes: int) -> None:
        for i in indexes:
            s.launch(f"r{i}", "oskr-replica", *common, "-i", i, "--data", f"d{i}", "-b", 1)
        s.launch("load", "oskr-client", *common, "-i", client, "-t", count, "-d", 1000)

    start(0, CLIENTS, 0, 1, 2)
    s.until("replies", lambda: s.log("load").count("reply ") >= 50)
    s.signal(signal.SIGSTOP, "load")
    time.sleep(0.5)
    s.kill("r1", "r2")
    s.signal(signal.SIGCONT, "load")
    time.sleep(1)  # Only the primary journals the next requests.
    s.close()
    start(1, 1, 1, 2)
    assert s.processes.pop("load").wait(PATIENCE_S) == 0
    assert crash_after(s, 1)[-1][1] == 1
    assert carried("v1.so", "v2.so", "new", *data(["d0", "d1", "d2"])) == 1


if __name__ == "__main__":
    cases = ["refusals", "separate,raft,3", "separate,pbft,4", "snapshots,vr",
             "snapshots,mysticeti", "embedded,hotstuff2,--lanes", "inline_tables", "back",
             "deposed"]
    cases += [f"embedded,{name}" for build in sys.argv[1:2] for name in modes.read(build)]
    stories.main([refusals, separate, embedded, snapshots, inline_tables, back, deposed],
                 cases=cases, setting=Servers)
