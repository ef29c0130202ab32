#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr init, start and status, with all members on the loopback interface.

Usage: e2e_command.py BUILD [STORY or MODE...]
"""
import http.client
import http.server
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any, Callable

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "deploy"))
import modes  # noqa: E402

BUILD = Path(sys.argv[1]).resolve()
PATIENCE_S = 90
SMALL = ["--app-memory", "16", "--slots", "16", "--batch", "8"]
SEQUENCER_OFFSET = 100
READY, DEGRADED, USAGE, NO_QUORUM = range(4)
os.environ["PATH"] = f"{BUILD}:{os.environ['PATH']}"
os.environ.pop("OSKR_BUNDLE", None)


def run(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, text=True, capture_output=True, check=False,
                          timeout=2 * PATIENCE_S)


def until(what: str, holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end, f"timed out: {what}"
        time.sleep(0.1)


def refused(remedy: str, *words: str) -> None:
    done = run("oskr", *words)
    assert done.returncode == USAGE and remedy in done.stderr, (words, done)
    assert done.stderr.count("\n") == 1, (words, done.stderr)


def free_ports(count: int) -> list[int]:
    """Consecutive ones below the ephemeral range, free for TCP, UDP and sequencers."""
    while True:
        first = random.randrange(20000, 30000)
        try:
            for port in range(first, first + count):
                socket.create_server(("127.0.0.1", port)).close()
                for offset in (0, SEQUENCER_OFFSET):
                    with socket.socket(type=socket.SOCK_DGRAM) as probe:
                        probe.bind(("127.0.0.1", port + offset))
            return list(range(first, first + count))
        except OSError:
            continue


class Cluster:
    """In the current directory. Process `count` is a further front end."""

    def __init__(self, mode: str, count: int, *options: str, host: str = "localhost") -> None:
        ports = free_ports(2 * count + 1)
        self.ports, self.redis_ports = ports[:count], ports[count:]
        self.hosts = [f"{host}:{port}" for port in self.ports]
        name = host.strip("[]").replace(":", "_")
        self.bundles = [f"bundles/{name}-{port}" for port in self.ports] + ["bundles/clients"]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        done = run("oskr", "init", "-m", mode, *SMALL, *options, *self.hosts)
        assert done.returncode == 0 and f"oskr start {self.bundles[0]} " in done.stdout, done

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, failure: Any, *_: Any) -> None:
        for process in self.processes.values():
            process.send_signal(signal.SIGKILL if failure else signal.SIGTERM)
        statuses = [process.wait(PATIENCE_S) for process in self.processes.values()]
        for log in sorted(Path().glob("*.log")) if failure or any(statuses) else []:
            print(f"---- {log}\n{log.read_text()[-1500:]}")
        assert failure or not any(statuses), statuses

    def words(self, i: int) -> list[str]:
        data = ["--data", f"data-{i}"] if i < len(self.ports) else []
        return ["start", self.bundles[i], *data, "--listen", f"127.0.0.1:{self.redis_ports[i]}"]

    def start(self, *members: int, more: tuple[str, ...] = ()) -> None:
        for i in members:
            with open(f"{i}.log", "a", encoding="utf-8") as log:
                self.processes[i] = subprocess.Popen(["oskr", *self.words(i), *more], stdout=log,
                                                     stderr=log)

    def kill(self, *members: int) -> None:
        for i in members:
            self.processes[i].kill()
        for i in members:
            self.processes.pop(i).wait()

    def redis(self, i: int, *words: str) -> str:
        return run("redis-cli", "-p", str(self.redis_ports[i]), *words).stdout.strip()

    def reaches(self, status: int, *states: str) -> Any:
        """Waits for this exit status, and for the first members to be in these states."""
        end = time.monotonic() + PATIENCE_S
        while True:
            done = run("oskr", "status", "--json", "--wait", "5" if status == READY else "0")
            report = json.loads(done.stdout)
            found = tuple(member["state"] for member in report["members"])
            if done.returncode == status and found[:len(states)] == states:
                return report
            assert all(process.poll() is None for process in self.processes.values())
            assert time.monotonic() < end, done.stdout
            time.sleep(0.2)

    def holds(self, i: int, value: str) -> None:
        until(f"{value} at member {i}", lambda: self.redis(i, "get", "key") == value)

    def put(self, i: int, value: str) -> None:
        until(f"a write at member {i}", lambda: self.redis(i, "set", "key", value) == "OK")


def serves(name: str) -> None:
    mode = modes.find(BUILD, name)
    with Cluster(name, mode.replicas) as c:
        c.start(*reversed(range(mode.replicas)))
        c.reaches(READY)
        c.put(0, name)
        c.holds(mode.replicas - 1, name)


def bundles() -> None:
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


def refusals() -> None:
    with Cluster("vr", 3) as c:
        own, start = c.bundles[0], c.words(0)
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
        for port in (c.ports[0], c.ports[0] + SEQUENCER_OFFSET, c.redis_ports[0]):
            with socket.create_server(("127.0.0.1", port)):
                refused("in use", *start)
        with socket.socket(type=socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", c.ports[0]))
            refused("in use", *start)


def outages() -> None:
    """The bundles have CRLF line ends, and nothing is written to them."""
    with Cluster("vr", 3) as c:
        for path in [*Path().glob("bundles/*/bundle"), *Path().glob("bundles/*/cluster")]:
            path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
        files = sorted(Path("bundles").rglob("*"))
        c.reaches(NO_QUORUM, "unreachable", "unreachable", "unreachable")
        c.start(2, more=("--app-memory", "16", "-m", "vr"))
        c.reaches(NO_QUORUM, "unreachable", "unreachable", "joining")
        c.start(0, 1, 3)
        members = c.reaches(READY)["members"]
        assert all(m["disk"]["state"] == "ok" and m["store"]["capacity_bytes"] > 0 and
                   m["version"] in run("oskr", "--version").stdout for m in members), members
        assert "leader" in run("oskr", "status", c.bundles[1]).stdout
        c.put(3, "first")
        done = run("oskr-kv", "-c", "bundles/clients/cluster", "get", "key")
        assert done.stdout.strip() == "first", done
        c.kill(0, 1, 2, 3)
        refused("another folder", "start", c.bundles[1], "--data", "data-0")
        c.start(1, 2)
        c.reaches(DEGRADED, "unreachable", "ready", "ready")
        c.holds(1, "first")
        c.put(2, "second")
        # Member 0 has missed that write: with an empty member 1 it must not form a quorum.
        c.kill(1, 2)
        shutil.rmtree("data-1")
        c.start(0, 1)
        until("member 1 stays out",
              lambda: c.reaches(NO_QUORUM)["members"][1]["state"] == "outdated")
        c.start(2)
        c.reaches(READY)
        c.holds(1, "second")
        assert files == sorted(Path("bundles").rglob("*"))


def mistakes() -> None:
    """Made while the cluster runs, with TLS, a password and --state."""
    with Cluster("vr", 3) as c:
        run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key "
            "-out cert -subj /CN=localhost".split()).check_returncode()
        Path("password").touch(0o600)
        Path("password").write_text("sesame\n", encoding="utf-8")
        c.start(0, more=("--state", "state-0"))
        c.start(1)
        c.start(2, more=("--tls-cert=cert", "--tls-key=key", "--requirepass-file=password"))
        c.reaches(READY)
        tls = ("--tls", "--cacert", "cert")
        c.put(0, "kept")
        assert "NOAUTH" in c.redis(2, *tls, "get", "key")
        until("a read", lambda: c.redis(2, *tls, "-a", "sesame", "get", "key") == "kept")
        refused("end it first\n", "start", c.bundles[0], "--data", "other")
        shutil.copytree(c.bundles[0], "copy")
        done = run("oskr-kv", "-c", "copy/cluster", "get", "key")
        assert done.returncode == USAGE and "bundle `clients`" in done.stderr, done
        # A directory of keys is no bundle just because something in it has that name.
        shutil.copytree("bundles/clients", "keys")
        shutil.copy("copy/cluster-0.pem", "keys")
        Path("keys/bundle").write_text("another program's file\n")
        done = run("oskr-kv", "-c", "keys/cluster", "get", "key")
        assert done.returncode == 0 and "kept" in done.stdout, done
        shutil.rmtree("data-1")
        report = c.reaches(DEGRADED, "ready", "disk_failed", "ready")
        assert report["members"][1]["disk"]["state"] == "failed", report
        c.kill(2)
        c.start(2)
        until("the log", lambda: "cannot write data-1" in Path("1.log").read_text(encoding="utf-8"))
        # Without --state, these two would form a new cluster.
        c.kill(0, 1, 2)
        shutil.rmtree("data-0")
        c.start(0, more=("--state", "state-0"))
        c.start(1)
        until("member 1 stays out",
              lambda: c.reaches(NO_QUORUM)["members"][1]["state"] == "outdated")


def mismatch() -> None:
    with Cluster("vr", 3, host="127.0.0.1") as c:
        c.start(0, 1, 2)
        c.reaches(READY)
        assert run("oskr", "init", "-m", "vr", "-o", "other", *c.hosts).returncode == 0
        done = run("oskr", "status", "other")
        assert done.returncode == NO_QUORUM and "another cluster" in done.stdout, done


def answers() -> None:
    """Whatever answers at a member's port, status prints plain text."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any, **__: Any) -> None:
            pass

    with Cluster("vr", 3, host="127.0.0.1") as c:
        c.start(0)
        c.reaches(NO_QUORUM, "joining")
        asking = http.client.HTTPConnection("127.0.0.1", c.ports[0])
        asking.request("GET", "/status")
        real = json.load(asking.getresponse())
        real.update(version="9\x1b[2J", reason="\x9b31m\n")
        real["replicas"][0].update(index=1, role="\x07", lag="\r", disk={"state": "\x1b"}, store=1)
        server = http.server.HTTPServer(("127.0.0.1", c.ports[1]), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with server, socket.create_server(("127.0.0.1", c.ports[2])):
            for body, said in [(json.dumps(real).encode(), "member 1 has version 9?[2J"),
                               (b"[1]", "another program"), (b" " * 20000, "another program")]:
                done = run("oskr", "status")
                assert done.returncode == NO_QUORUM and said in done.stdout, done
                assert "no answer in time" in done.stdout, done
                assert re.fullmatch(r"[ -~\n]*", done.stdout), done
            server.shutdown()


def lcores() -> None:
    """Pillars, a front end on an lcore of its own, and a helper; over IPv6 where there is any."""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        host = "[::1]"
    except OSError:
        host = "localhost"
    cpus = ",".join(map(str, os.sched_getaffinity(0)))
    with Cluster("pbft", 4, "--instances", "2", host=host) as c:
        c.start(0, more=("-l", f"(0-4)@({cpus})", "--pillars", "2"))
        c.start(1, more=("--pillars", "2"))
        c.start(2, more=("-l", f"(0-1)@({cpus})"))
        c.start(3)
        c.reaches(READY)
        for i in range(4):
            c.put(i, str(i))
            c.holds((i + 1) % 4, str(i))


def manual() -> None:
    """The commands of README.md and docs/operating/deployment.md, on free ports."""
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    init, start, status = map(str.split, re.findall(r"^    (oskr [^#\n]*)", readme, re.M))
    assert run(*init).returncode == 0 and Path(start[2], "bundle").exists()
    assert run(*start, "--help").returncode == run(*status, "--help").returncode == 0
    shutil.rmtree("bundles")
    page = (ROOT / "docs/operating/deployment.md").read_text(encoding="utf-8")
    script = page.split("## On one machine")[1].split("\n\n")[2]
    for theirs, ours in zip(("7001", "7002", "7003", "6379", "6380", "6381"), free_ports(6)):
        script = re.sub(rf"\b{theirs}\b", str(ours), script)
    done = run("bash", "-ec", f"trap 'kill $(jobs -p); wait' EXIT\n{script}")
    assert done.returncode == 0 and "\nhello\n" in done.stdout, done


def main() -> None:
    stories = {story.__name__: story for story in (
        bundles, refusals, outages, mistakes, mismatch, answers, lcores, manual)}
    names = sys.argv[2:] or [*stories, *run("oskr-replica", "--modes").stdout.split()]
    for name in names:
        began = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="oskr-command-") as folder:
            os.chdir(folder)
            stories[name]() if name in stories else serves(name)
            os.chdir(ROOT)
        print(f"{name}: {time.monotonic() - began:.1f} s", flush=True)


if __name__ == "__main__":
    main()
