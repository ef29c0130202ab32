#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The bundles and directories that a release's members left at kill -9 open, and can be upgraded.

    e2e_released.py BUILD_OF_THE_RELEASE make,RELEASE,MODE   writes the fixture
    e2e_released.py BUILD rolling,MODE,RELEASE[,OSKR]        upgrades from git, or from that program
"""
import contextlib
import fcntl
import json
import signal
import time

from clusters import ROOT, stories
from clusters.bundles import SMALL, Bundles
from clusters.checks import PATIENCE_S, Skipped, need
from clusters.processes import Group
from clusters.programs import build, call, program, run
from clusters.resp import Connection
from clusters.sentinels import LOCATE, agreed_port, discovery_start, fields, scripts_fill
import free_ports
import modes

COMMITS = {"0.3.0": "b3e317d2", "584f2e08": "584f2e08"}
FEATURE_VERSIONS = {"0.3.0": 1, "584f2e08": 2}
LARGE = 3 << 20
WRITES = 400  # of 20 kB: a snapshot, and a journal behind it


class Members(Group):
    """The addresses are part of the fixture, so they are ones that no other test uses."""

    def __init__(self, folder, release, mode):
        super().__init__(folder)
        self.fixture = ROOT / "tests/data" / release / f"{mode}-bundles.tar.xz"
        count = modes.find(build(), mode).replicas
        self.hosts = [f"127.{29 + FEATURE_VERSIONS[release]}.{count}.{1 + i}" for i in range(count)]
        self.ports = [free_ports.take() for _ in self.hosts]

    def start(self):
        for host, port in zip(self.hosts, self.ports):
            self.launch(host, "oskr", "start", f"bundles/{host}", "--data", f"data-{host}",
                        "--listen", f"127.0.0.1:{port}", "--quorum-timeout", 0)
        call("oskr", "status", "--wait", PATIENCE_S)

    def cli(self, *words):
        return call("redis-cli", "-p", self.ports[-1], *words).strip()


def features_write(c, name):
    """What feature version 2 added."""
    need(c.cli("acl", "setuser", name, "on", ">secret", f"~{name}", "+get") == "OK", "a user")
    need(c.cli("config", "set", "notify-keyspace-events", "Kl") == "OK", "events")
    call("redis-cli", "-p", c.ports[-1], "-x", "set", name, input=name.center(LARGE, "v"))


def features_check(c, name):
    user = "--user", name, "--pass", "secret"
    need(c.cli(*user, "get", name) == name.center(LARGE, "v"), f"the large value in the {name}")
    need(c.cli(*user, "get", "first").startswith("NOPERM"), f"the user in the {name}")
    need(c.cli("config", "get", "notify-keyspace-events").endswith("\nlK"), "events")


def make(folder, release, mode):
    with Members(folder, release, mode) as c:
        call("oskr", "init", "-m", mode, "--app-memory", 32, "--slots", 16, "--batch", 8, *c.hosts)
        c.start()
        c.cli("set", "first", "epoch")
        call("oskr", "key", "rotate", "admin")
        if FEATURE_VERSIONS[release] > 1:
            features_write(c, "snapshot")
        c.cli("-r", WRITES, "rpush", "list", "x" * 20000)
        if FEATURE_VERSIONS[release] > 1:
            features_write(c, "journal")
    call("tar", "-cSJf", c.fixture, "bundles", *(f"data-{host}" for host in c.hosts))


def opens(folder, release, mode):
    with Members(folder, release, mode) as c:
        call("tar", "--no-same-owner", "-xf", c.fixture)
        c.start()
        need(c.cli("lrange", "list", 0, -1).split() == ["x" * 20000] * WRITES, "the list")
        call("oskr", "upgrade", "--wait", PATIENCE_S)
        c.cli("rpush", "list", "new")
        c.close()
        c.start()
        need(c.cli("llen", "list") == str(WRITES + 1) and c.cli("get", "first") == "epoch", "data")
        if FEATURE_VERSIONS[release] > 1:
            features_check(c, "snapshot")
            features_check(c, "journal")


def release_build(commit):
    """Unoptimised, which builds in a third of the time."""
    source = build() / commit
    source.mkdir(exist_ok=True)
    with (source / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (source / "build/build.ninja").exists():
            if run("git", "-C", ROOT, "cat-file", "-e", commit).returncode:
                raise Skipped("this tree has no history")
            call("git", "-C", ROOT, "archive", "-o", source / "tar", commit)
            call("tar", "-xf", "tar", cwd=source)
            call("meson", "setup", "build", "--buildtype=plain", "-Doptimization=0",
                 "-Dc_args=-DCURVE_COMPACT", "-Dtests=disabled", "-Dwerror=false", cwd=source)
        call("ninja", "-j2", "-C", source / "build", "oskr", timeout=None)
    return str(source / "build/oskr")


def rolling(folder, mode, release, old=""):
    """Each member has a client that counts. New commands work only after `oskr upgrade`."""
    news = [("acl", "setuser", "app", "on", ">secret", "~*", "+get"),
            ("config", "set", "notify-keyspace-events", "KEA"), ("setrange", "big", 2 << 20, "x")]
    count = modes.find(build(), mode).replicas
    lacks_features = FEATURE_VERSIONS[release] < 2
    with Bundles(folder, mode, count, *SMALL, oskr=old or release_build(COMMITS[release])) as c:
        c.start(*c.members)
        c.settles(0)
        counters = {member: c.counter(member) for member in c.members}
        everyone = list(counters.values())
        c.program = program("oskr")
        version = call(c.program, "--version").split()[1]
        for member in c.members:
            counters[member].end()
            c.terminate(member)
            c.start(member)
            c.settles(0)
            counters[member] = c.counter(member)
            everyone.append(counters[member])
            for writer, reader in zip(c.members, c.members[1:] + c.members[:1]):
                segmented = f"{member} {writer}".center(100000, "v")
                c.put(writer, segmented)
                need(c.cli(reader, "get", "key") == segmented, "a long value between releases")
            c.until("Sentinel", lambda: c.cli(member, "sentinel", "get-master-addr-by-name",
                                              "mymaster").endswith(str(c.redis[member])))
            status = call(c.program, "status", "--json", "--wait", PATIENCE_S)
            versions = [row["version"] for row in json.loads(status)["members"]]
            need(versions.count(version) == c.members.index(member) + 1, f"versions: {versions}")
            need(f"oskr_version:{version}" in c.cli(member, "info", "server").split(), "INFO")
            for words in news:
                need(c.cli(member, *words).startswith("ERR") == lacks_features, f"{words}")
            if lacks_features:
                need(c.run("unlock", "app").returncode == 2, "oskr unlock works too early")
        if mode == "mysticeti":
            done = c.run("protocol", "--set", "stay=1")
            need(done.returncode == 2 and "run oskr upgrade" in done.stderr, f"{done}")
        c.change("upgrade")
        c.settles(1)
        if mode == "mysticeti":
            need("nothing to change" in c.run("protocol", "--set", "stay=1").stdout, "not set")
        need([c.cli(c.members[0], *words) for words in news] == ["OK", "OK", "2097153"], "upgrade")
        for counter in counters.values():
            counter.end()
        c.close()
        c.start(*c.members)
        c.settles(1)
        for counter in everyone:
            found = c.cli(c.members[-1], "--user", "app", "--pass", "secret", "get", counter.key)
            need(found == str(counter.count), f"{found}, not {counter.count}")


def rights_after_upgrade(folder, old=""):
    """A backup with newer rules waits for `oskr upgrade`; so does CLIENT KILL across members."""
    (folder / "new").mkdir()
    backup = folder / "users.oskr"
    with Bundles(folder / "new", "unreplicated", 1, *SMALL) as c:
        c.start(*c.members)
        c.put(c.members[0], "secret")
        need(c.cli(c.members[0], "acl", "setuser", "default", ">p", "-debug") == "OK", "the user")
        need(c.run("backup", backup, "--cluster", "bundles/clients").returncode == 0, "the backup")
    with Bundles(folder, "raft", 3, *SMALL, oskr=old or release_build(COMMITS["584f2e08"])) as c:
        c.program = program("oskr")
        c.start(*c.members)
        c.settles(0)
        first = c.members[0]
        front = "--front-end", f"127.0.0.1:{c.redis[first]}"
        for way in front, ("--cluster", "bundles/clients"):
            done = c.run("restore", backup, *way)
            need(done.returncode != 0 and "oskr upgrade" in done.stderr, done)
            need(c.cli(first, "dbsize") == "0", "something was loaded")
        subscriber = Connection(c.redis[c.members[1]], PATIENCE_S)
        subscriber.call("subscribe", "news")
        c.change("upgrade")
        c.until("it is listed", lambda: "flags=P" in c.cli(first, "client", "list"))
        c.cli(first, "client", "kill", "type", "pubsub")
        with contextlib.suppress(ConnectionError):
            need(False, f"the subscriber got {subscriber.reply()}")
        need(c.run("restore", backup, *front).returncode == 0, "the restore")
        need(c.cli(first, "get", "key").startswith("NOAUTH"), "the password is lost")


def kill_after_missed_upgrade(folder, old=""):
    """A front end is renewing its users when it sleeps through an upgrade and a CLIENT KILL."""
    with Bundles(folder, "raft", 3, *SMALL, oskr=old or release_build("584f2e08")) as c:
        c.program = program("oskr")
        c.start(c.FRONT, *c.members)
        c.settles(0)
        c.put(c.FRONT, "it serves")
        admin, other, victim = (Connection(c.redis[member], PATIENCE_S)
                                for member in (c.members[0], c.FRONT, c.FRONT))
        admin.call(*"acl setuser app on >p &* +@all".split())
        victim.pipeline([["auth", "app", "p"], ["subscribe", "news"]])
        other.pipeline([["multi"], ["acl", "setuser", "other"]])
        time.sleep(0.5)
        c.signal(signal.SIGSTOP, *c.members)
        other.send(b"exec\r\n")
        other.flush()
        time.sleep(0.04)
        c.signal(signal.SIGSTOP, c.FRONT)
        c.signal(signal.SIGCONT, *c.members)
        time.sleep(0.3)
        c.change("upgrade")
        c.settles(1)
        need(admin.call("client", "kill", "user", "app") == 0, "the kill")
        admin.call("publish", "news", "secret")
        c.signal(signal.SIGCONT, c.FRONT)
        with contextlib.suppress(ConnectionError):
            need(False, f"the victim gets {victim.reply()}")


def gains_discovery(folder, release, old=""):
    """Upgraded members elect a master beside an old one, whose clients cannot forge events."""
    with Bundles(folder, "raft", 3, *SMALL, oskr=old or release_build(COMMITS[release])) as c:
        last, *upgraded = c.members
        c.start(last)
        c.program = program("oskr")
        ports = [free_ports.take() for _ in upgraded]
        for member, port in zip(upgraded, ports):
            c.start(member, more=["--sentinel-listen", f"127.0.0.1:{port}"])
        c.settles(0)
        c.until("one master", lambda: {run("redis-cli", "-p", port, *LOCATE).stdout for port in
                                       ports} in [{f"127.0.0.1\n{c.redis[m]}\n"} for m in upgraded])
        link, victim = (Connection(c.redis[member], PATIENCE_S) for member in c.members[:2])
        c.until("the old member's list", lambda: [fields(each)["ip"] for each in link.call(
            "sentinel", "sentinels", "mymaster")] == ["127.0.0.1"] * 2)
        victim.call("psubscribe", "*")
        link.pipeline([["publish", "+switch-master", "false"], ["publish", "news", "true"]])
        need(victim.reply()[-1] == b"true", "a forged event has arrived")


def keeps_auto(folder, release, old=""):
    """In an old cluster, asking one discovery port switches failover on at all members.

    Their addresses find no space at first, and are written once there is some."""
    def logged(text):
        return [text in (c.folder / f"{member}.log").read_text() for member in c.members]

    with Bundles(folder, "raft", 3, "--app-memory", 8,
                 oskr=old or release_build(COMMITS[release])) as c:
        first = c.members[0]
        c.start(*c.members)
        c.settles(0)
        scripts_fill(Connection(c.redis[first], PATIENCE_S))
        c.terminate(*c.members)
        c.program = program("oskr")
        discovery_start(c)
        c.until("the warning", lambda: any(logged("no space for this front end")))
        c.settles(0)
        need(c.cli(first, "script", "flush") == "OK", "the flush")
        c.until("a master", lambda: all(logged("Sentinel clients are sent")))
        need(c.run("upgrade").returncode == 0, "the upgrade")
        c.settles(1)
        c.terminate(*c.members)
        ports = discovery_start(c)
        c.settles(1)
        need(not any(logged("auto is on")), "failover is on unasked")
        agreed_port(c, ports[first])
        c.until("failover", lambda: all(logged("auto is on")))
        agreed_port(c, *ports.values())


if __name__ == "__main__":
    stories.main([make, opens, rolling, rights_after_upgrade, gains_discovery, keeps_auto,
                  kill_after_missed_upgrade], cases=[
        f"opens,{release},{mode}" for release in COMMITS for mode in ("raft", "pbft")])
