#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr init, start and status, with all members on the loopback interface.

Usage: e2e_command.py BUILD [STORY or serves,MODE...]
"""
import http.client
import http.server
import json
import os
import re
import shutil
import socket
import threading
from pathlib import Path
from typing import Any

from clusters import ROOT, stories
from clusters.bundles import DEGRADED, NO_QUORUM, READY, SMALL, Bundles, host
from clusters.checks import until
from clusters.clients import Client
from clusters.programs import USAGE, build, refused, run
from clusters.store import Store
import free_ports
import modes

SEQUENCER_OFFSET = 100


def cluster(mode: str, count: int, *options: str, name: str = "localhost") -> Bundles:
    c = Bundles(".", mode, count, *SMALL, *options, name=name, patient=False)
    assert f"oskr start {c.bundle(c.members[0])} " in c.init_output, c.init_output
    return c


def serves(folder: Path, name: str) -> None:
    mode = modes.find(build(), name)
    with cluster(name, mode.replicas) as c:
        c.start(*reversed(c.members))
        c.reaches(READY)
        c.put(c.members[0], name)
        c.holds(c.members[-1], name)


def bundles(folder: Path) -> None:
    """Each private key is in one place, and closed to others."""
    done = run("oskr", "init", "-m", "neobft", "--spare-clients", "2", "--round-trip", "20",
               "A.example", "192.0.2.1:7001", "2001:db8::1", "[2001:db8::2]:7002")
    assert done.returncode == 0, done
    private = {folder.name: sorted(key.stem.removeprefix("cluster-")
                                   for key in folder.glob("*.pem"))
               for folder in Path("bundles").iterdir()}
    assert private == {"a.example": ["0", "client-0", "sequencer-0"],
                       "192.0.2.1-7001": ["1", "client-1", "sequencer-1"],
                       "2001_db8__1": ["2", "client-2", "sequencer-2"],
                       "2001_db8__2-7002": ["3", "client-3", "sequencer-3"],
                       "admin": ["administrator"],
                       "clients": ["client-4", "client-5"]}, private
    for path in [Path("bundles"), *Path().glob("bundles/*"), *Path().glob("bundles/*/*.pem")]:
        assert path.stat().st_mode & 0o077 == 0, path
    assert "f 1\ninstances 1\nencryption on\n" in Path("bundles/clients/cluster").read_text()
    assert "\nround-trip 20\n" in Path("bundles/clients/bundle").read_text()
    key = Path("bundles/a.example/cluster-0.pem").read_text()
    refused("exists", "init", "-m", "vr", "a.example", "b.example", "c.example")
    assert Path("bundles/a.example/cluster-0.pem").read_text() == key
    run("oskr", "init", "-m", "vr", "-o", "five", "--no-encryption", *"abcde").check_returncode()
    assert "f 2\ninstances 1\nencryption off\n" in Path("five/e/cluster").read_text()
    for hosts in "abcdefghijklm", "abcdefghijklmnop":
        said = run("oskr", "init", "-m", "mysticeti", "-o", hosts, *hosts).stdout
        assert "oskr status" in said and ("can halt" in said) == (len(hosts) == 16), said
    for number, (given, pinned) in enumerate([("", "stay=1"), ("leaders=1", "leaders=1,stay=1"),
                                              ("stay=0", "stay=0")]):
        run("oskr", "init", "-m", "mysticeti", "-o", f"set{number}",
            *(["--set", given] if given else []), *"abcd").check_returncode()
        assert f"\nset {pinned}\n" in Path(f"set{number}/clients/bundle").read_text()
    for remedy, line in [
            ("--mode is missing", "a b c"), ("give 1 to 64 hosts", "-m vr"),
            ("needs 4 hosts", "-m pbft a b c"), ("at most 1", "-m vr -f 2 a b c"),
            ("twice", "-m vr a b A:7000"), ("bad host", "-m vr a b ../c"),
            ("not replicated", "-m unreplicated a b"), ("another port", "-m nopaxos a a:7100 b"),
            ("--auth none", "-m pbft --auth none a b c d"), ("--mtu", "-m vr --mtu 1 a b c"),
            ("at most 9362", "-m vr --slots 10000 a b c"), ("unknown", "-m vr --colour a b c"),
            ("oskr start", "-m vr --listen 127.0.0.1:1 a b c"), ("needs a value", "a b c -m"),
            ("need a journal", "-m vr --instances 16 --checkpoint-interval 1024 a b c")]:
        refused(remedy, "init", "-o", "none", *line.split())
        assert not Path("none").exists(), line


def refusals(folder: Path) -> None:
    with cluster("vr", 3) as c:
        first, second, third = c.members
        own, start = c.bundle(first), c.line(first)
        refused("init, start or status")
        refused("--data is missing", "start", own)
        refused("is not a bundle", "start", "bundles", "--data", "d")
        refused("is not a bundle", "status", "nowhere")
        refused("is the bundle", "start", own, "--data", own)
        refused("no replica", "start", "bundles/clients", "--data", "d")
        refused("needs --listen", "start", own, "--data", "d", "--tls-cert", "c")
        for option in ("--app-memory=32", "--mode=raft", "--tentative"):
            refused("contradicts", *start, option)
        whole = Path(own, "bundle").read_text(encoding="utf-8")
        for remedy, text in [("format 2", whole.replace("format 1", "format 2")),
                             ("unknown option", whole.replace("slots", "slits")),
                             ("bad value", whole.replace("slots 16", "slots")),
                             ("a second line", whole.replace("end\n", "slots 8\nend\n")),
                             ("undo the edit", whole.replace("app-memory 16", "app-memory 17")),
                             ("incomplete", whole[:whole.index("mtu")]), ("incomplete", ""),
                             ("incomplete", whole + "\0"), ("incomplete", whole + "\n" * 9000)]:
            Path(own, "bundle").write_text(text, encoding="utf-8")
            refused(remedy, *start)
        Path(own, "bundle").write_text(whole, encoding="utf-8")
        for name, remedy in [("cluster-0.pem", "private key"), ("chain", "again"),
                             ("cluster-client-0.pem", "private key")]:
            Path(own, name).rename("aside")
            refused(remedy, *start)
            Path("aside").rename(Path(own, name))
        for port in (first, first + SEQUENCER_OFFSET, c.redis[first]):
            with socket.create_server(("127.0.0.1", port)):
                refused("in use", *start)
        with socket.socket(type=socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", first))
            refused("in use", *start)


def added_settings(folder: Path) -> None:
    """A start may repeat the --set of `oskr init`, which has added one of its own."""
    with cluster("mysticeti", 4, "--set", "leaders=3") as c:
        refused("contradicts", *c.line(c.members[0]), "--set", "leaders=3,stay=0")
        c.start(*c.members, more=["--set", "leaders=3"])
        c.settles(0)


def outages(folder: Path) -> None:
    """The bundles have CRLF line ends, and get no file but `ran`."""
    with cluster("vr", 3) as c:
        first, second, third = c.members
        for path in [*Path().glob("bundles/*/bundle"), *Path().glob("bundles/*/cluster")]:
            path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
        files = sorted(Path("bundles").rglob("*"))
        c.reaches(NO_QUORUM, "unreachable", "unreachable", "unreachable")
        c.start(third, more=("--app-memory", "16", "-m", "vr"))
        c.reaches(NO_QUORUM, "unreachable", "unreachable", "joining")
        c.start(first, second, c.FRONT)
        members = c.reaches(READY)["members"]
        assert all(m["disk"]["state"] == "ok" and m["store"]["capacity_bytes"] > 0 and
                   m["version"] in run("oskr", "--version").stdout for m in members), members
        assert "leader" in run("oskr", "status", c.bundle(second)).stdout
        c.put(c.FRONT, "first")
        done = run("oskr-kv", "-c", "bundles/clients/cluster", "get", "key")
        assert done.stdout.strip() == "first", done
        c.kill(first, second, third, c.FRONT)
        refused("another folder", "start", c.bundle(second), "--data", c.data(first))
        c.start(second, third)
        c.reaches(DEGRADED, "unreachable", "ready", "ready")
        c.holds(second, "first")
        c.put(third, "second")
        # Member 0 has missed that write: with an empty member 1 it must not form a quorum.
        c.kill(second, third)
        shutil.rmtree(c.data(second))
        c.start(first, second)
        until("member 1 stays out",
              lambda: c.reaches(NO_QUORUM)["members"][1]["state"] == "outdated")
        c.start(third)
        c.reaches(READY)
        c.holds(second, "second")
        assert files == sorted(path for path in Path("bundles").rglob("*") if path.name != "ran")


def mistakes(folder: Path) -> None:
    """Made while the cluster runs, with TLS, a password and --state."""
    with cluster("vr", 3) as c:
        first, second, third = c.members
        run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key "
            "-out cert -subj /CN=localhost".split()).check_returncode()
        Path("password").touch(0o600)
        Path("password").write_text("sesame\n", encoding="utf-8")
        c.start(first, more=("--state", "state-0"))
        c.start(second)
        c.start(third, more=("--tls-cert=cert", "--tls-key=key", "--requirepass-file=password"))
        c.reaches(READY)
        tls = ("--tls", "--cacert", "cert")
        c.put(first, "kept")
        assert "NOAUTH" in c.cli(third, *tls, "get", "key")
        until("a read", lambda: c.cli(third, *tls, "-a", "sesame", "get", "key") == "kept")
        refused("end it first\n", "start", c.bundle(first), "--data", "other")
        shutil.copytree(c.bundle(first), "copy")
        done = run("oskr-kv", "-c", "copy/cluster", "get", "key")
        assert done.returncode == USAGE and "bundle `clients`" in done.stderr, done
        # A directory of keys is no bundle just because something in it has that name.
        shutil.copytree("bundles/clients", "keys")
        shutil.copy("copy/cluster-0.pem", "keys")
        Path("keys/bundle").write_text("another program's file\n")
        done = run("oskr-kv", "-c", "keys/cluster", "get", "key")
        assert done.returncode == 0 and "kept" in done.stdout, done
        shutil.rmtree(c.data(second))
        report = c.reaches(DEGRADED, "ready", "disk_failed", "ready")
        assert report["members"][1]["disk"]["state"] == "failed", report
        c.kill(third)
        c.start(third)
        c.says(second, f"cannot write data-{second}")
        # Without --state, these two would form a new cluster.
        c.kill(first, second, third)
        shutil.rmtree(c.data(first))
        c.start(first, more=("--state", "state-0"))
        c.start(second)
        until("member 1 stays out",
              lambda: c.reaches(NO_QUORUM)["members"][1]["state"] == "outdated")


def mismatch(folder: Path) -> None:
    with cluster("vr", 3, name="127.0.0.1") as c:
        first, second, third = c.members
        c.start(first, second, third)
        c.reaches(READY)
        assert run("oskr", "init", "-m", "vr", "-o", "other", *map(host, c.members)).returncode == 0
        done = run("oskr", "status", "other")
        assert done.returncode == NO_QUORUM and "another cluster" in done.stdout, done


def answers(folder: Path) -> None:
    """Whatever answers at a member's port, status prints plain text."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any, **__: Any) -> None:
            pass

    with cluster("vr", 3, name="127.0.0.1") as c:
        first, second, third = c.members
        c.start(first)
        c.reaches(NO_QUORUM, "joining")
        asking = http.client.HTTPConnection("127.0.0.1", first)
        asking.request("GET", "/status")
        real = json.load(asking.getresponse())
        real.update(version="9\x1b[2J", reason="\x9b31m\n")
        real["replicas"][0].update(index=1, role="\x07", lag="\r", disk={"state": "\x1b"}, store=1)
        server = http.server.HTTPServer(("127.0.0.1", second), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with server, socket.create_server(("127.0.0.1", third)):
            for body, said in [(json.dumps(real).encode(), "member 1 has version 9?[2J"),
                               (b"[1]", "another program"), (b" " * 20000, "another program")]:
                done = run("oskr", "status")
                assert done.returncode == NO_QUORUM and said in done.stdout, done
                assert "no answer in time" in done.stdout, done
                assert re.fullmatch(r"[ -~\n]*", done.stdout), done
            server.shutdown()


def lcores(folder: Path) -> None:
    """Pillars, a front end on an lcore of its own, and a helper; over IPv6 where there is any."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        host = "[::1]"
    except OSError:
        host = "localhost"
    cpus = ",".join(map(str, os.sched_getaffinity(0)))
    with cluster("pbft", 4, "--instances", "2", name=host) as c:
        first, second, third, fourth = c.members
        c.start(first, more=("-l", f"(0-4)@({cpus})", "--pillars", "2"))
        c.start(second, more=("--pillars", "2"))
        c.start(third, more=("-l", f"(0-1)@({cpus})"))
        c.start(fourth)
        c.reaches(READY)
        for i in range(4):
            c.put(c.members[i], str(i))
            c.holds(c.members[(i + 1) % 4], str(i))


def group_access(folder: Path) -> None:
    """Kubernetes opens all files of a volume to the pod's fsGroup, at each mount."""
    with Bundles(folder, "unreplicated", 1, *SMALL[:2]) as c:
        member, = c.members
        for count in "1", "2":
            c.start(member)
            c.reaches(READY)
            done = run("oskr-kv", "-c", "bundles/clients/cluster", "do", "incr", "n")
            assert done.stdout.strip() == count, done
            c.terminate(member)
            with Store(folder, "-m", "vr", *SMALL[:2], "--data", f"{folder}/whole") as store:
                Client(store.port).lines("incr n", f":{count}")
            assert {path.stat().st_mode & 0o777 for path in Path("whole").rglob("*.pem")} == {0o600}
            run("chmod", "-R", "g+rwX", folder).check_returncode()


def waits_asleep(folder: Path) -> None:
    """The first member of a cluster waits for the others without polling."""
    with cluster("raft", 3) as c:
        first = c.members[0]
        c.start(first)
        c.says(first, "Redis clients:")
        status = Path(f"/proc/{c.processes[first].pid}/status")

        def sleeps() -> int:
            return int(status.read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])

        before = sleeps()
        c.until("it sleeps", lambda: sleeps() > before + 100, 30)


def manual(folder: Path) -> None:
    """The commands of README.md and docs/operating/deployment.md, on free ports."""
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    init, start, status = map(str.split, re.findall(r"^    (oskr [^#\n]*)", readme, re.M))
    assert run(*init).returncode == 0 and Path(start[2], "bundle").exists()
    assert run(*start, "--help").returncode == run(*status, "--help").returncode == 0
    shutil.rmtree("bundles")
    page = (ROOT / "docs/operating/deployment.md").read_text(encoding="utf-8")
    script = page.split("## On one machine")[1].split("\n\n")[2]
    for theirs in "7001", "7002", "7003", "6379", "6380", "6381":
        script = re.sub(rf"\b{theirs}\b", str(free_ports.take()), script)
    done = run("bash", "-ec", f"trap 'kill $(jobs -p); wait' EXIT\n{script}")
    assert done.returncode == 0 and "\nhello\n" in done.stdout, done


if __name__ == "__main__":
    stories.main([bundles, refusals, added_settings, outages, mistakes, mismatch, answers,
                  lcores, manual, group_access, waits_asleep], each_mode=[serves])
