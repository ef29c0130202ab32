#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Second users of a key, closed ports, full disks and strangers leave the cluster serving."""
import contextlib
import os
import shutil
import socket
import struct
import time
from pathlib import Path

import mishaps
from clusters import programs, stories
from clusters.bundles import DEGRADED, READY, SMALL, Bundles
from clusters.checks import PATIENCE_S, Skipped, need, until
from clusters.processes import Process
from clusters.resp import Connection
from e2e_identity import started
import free_ports

VALUE = b"x" * 100000


def elsewhere(what):
    library = programs.build() / "tests/operations/elsewhere.so"
    return {"LD_PRELOAD": str(library), "OSKR_TEST_ELSEWHERE": str(what)}


def clones(folder, mode):
    """The second clone boots while its original is down."""
    with started(folder, mode) as c:
        counter = c.counter(c.members[0])
        for member in c.members[:2]:
            mishaps.image_take(c.processes[member], c.data(member), folder / f"image-{member}")
            shutil.copytree(c.bundle(member), f"copy-{member}")
            if first := member != c.members[0]:
                c.terminate(member)
            clone = Process([c.program, "start", f"copy-{member}", "--data", f"image-{member}"],
                            "clone.log", elsewhere("all"))
            if first:
                clone.wait_text("state joining")
                c.start(member)
            need(clone.wait(PATIENCE_S) == 2 and "a copy of member" in clone.text(), clone.tail())
            c.put(member, "production")
            c.reaches(READY)
            counter.moves()
        counter.end()


def shared_key(folder):
    """Three hosts have a copy of the bundle `clients`."""
    with started(folder) as c:
        shutil.copytree("bundles/clients", "copy")
        c.start(c.FRONT)
        counter = c.counter(c.FRONT)
        c.run("backup", "file", "--cluster", "copy").check_returncode()
        done = c.run("start", "copy", "--listen", f"127.0.0.1:{free_ports.take()}")
        need(done.returncode == 2 and "another --index" in done.stderr, str(done))
        key = next(Path(c.bundle(c.members[0])).glob("cluster-client-*.pem"))
        done = programs.run("env", f"OSKR_KEY={shutil.copy(key, 'key.pem')}", c.program, "backup",
                            "file", "--cluster", "copy")
        need(done.returncode == 2 and "another process" in done.stderr, str(done))
        c.put(c.members[0], "still")
        counter.moves()
        counter.end()
        c.kill(c.FRONT)
        c.start(c.FRONT)
        c.holds(c.FRONT, "still")


def udp_closed(folder, count):
    with started(folder) as c:
        old, new = c.members[:int(count)], [free_ports.take() for _ in range(int(count))]
        words = [c.address(member) for pair in zip(old, new) for member in pair]
        tool = Process([c.program, "member", "replace", *words], "admin.log")
        for member in new:
            until("a bundle", Path(c.bundle(member), "bundle").exists)
            c.launch(member, c.program, *c.line(member), env=elsewhere(member))
        for member in new:
            tool.wait_text(f"its UDP port {member} gets nothing")
        time.sleep(1)
        c.put(old[0], "kept")
        need(c.is_current(old[0], 0), "the change went ahead")
        c.kill(*new)
        c.start(*new)
        need(tool.wait(PATIENCE_S) == 0, tool.tail())
        c.have_left(*old)
        c.holds(new[0], "kept")


def front_end_remembers(folder):
    with started(folder) as c:
        shutil.copytree("bundles/clients", "web")
        drafts = [folder / f"web/chain-latest{other}.new" for other in ("", ".seat-63")]
        for draft in drafts:
            draft.write_text("another front end is writing this")
        c.bundles[c.FRONT] = "web"
        c.start(c.FRONT)
        c.put(c.FRONT, "before")
        former = c.move("raft", 3)
        c.put(c.FRONT, "kept")
        c.have_left(*former)
        c.terminate(c.FRONT)
        c.start(c.FRONT)
        c.holds(c.FRONT, "kept")
        need(c.run("status", "web", "--wait", PATIENCE_S).returncode == READY, "status forgets")
        need("admin/chain" in c.run("status", "bundles/clients").stdout, "no advice")
        need(all(draft.exists() for draft in drafts), "it took another front end's draft")


def two_administrators(folder):
    """Each repeats its command at once. That must not supersede the other's in turn."""
    with started(folder) as c:
        shutil.copytree("bundles/admin", "second/admin")
        tools = [Process(["sh", "-c", 'until "$@"; do :; done', "-", c.program, "client", "add",
                          name, "--admin", f"{name}/admin", "--timeout", 20], f"{name}.log")
                 for name in ("bundles", "second")]
        need([tool.wait(PATIENCE_S) for tool in tools] == [0, 0], "a command has failed")
        said = "".join(tool.text() for tool in tools)
        need(said.count("another command") <= 1, said)


def start_on_small_disk(c, member, mib):
    """Returns the directory, as this process can reach it."""
    own = ["unshare", "--map-root-user", "--mount"]
    c.data(member).mkdir()
    if programs.run(*own, "mount", "-t", "tmpfs", "none", c.data(member)).returncode != 0:
        raise Skipped("no mount namespaces")
    process = c.launch(member, *own, "sh", "-c",
                       f'mount -t tmpfs -o size={mib}m none {c.data(member)} && exec "$@"', "-",
                       c.program, *c.line(member))
    return Path(f"/proc/{process.pid}/root{c.data(member)}")


def fill(disk):
    with contextlib.suppress(OSError), (disk / "filler").open("ab", 0) as file:
        while True:
            file.write(bytes(1 << 20))


def all_disks_full(folder, mode, cause="data", mib="150"):
    with Bundles(folder, mode, 4 if mode == "pbft" else 3) as c:
        disks = [start_on_small_disk(c, member, mib) for member in c.members]
        c.reaches(READY)
        with Connection(c.redis[c.members[0]], PATIENCE_S) as link:
            count = 0
            # Large batches make a restatement larger than the reserve.
            again = [["SET", 0, VALUE]] * (7 if cause == "batches" else 0)

            def lasting_reply():
                """Until two members spend their reserves, a compaction may still make room."""
                spent = sum("spends its reserve" in c.log(member) for member in c.members)
                reply = link.pipeline([*again, ["SET", count, VALUE]])[-1]
                return (spent >= 2 or not reply.startswith("OOM")) and reply

            while (reply := c.until("a write, or spent reserves", lasting_reply)) == "OK":
                count += 1
                for disk in disks if cause == "files" and count == 100 else []:
                    until("the reserve", lambda: (disk / "reserve").stat().st_size > 0)
                    fill(disk)
            need(reply.startswith("OOM") and "disk" in reply, reply)
            print(f"full after {count // 10} MB")
            c.until("the report", lambda: (said := c.run("status")).returncode != READY
                    and "disk_full" in said.stdout)
            tool = ["oskr-kv", "-c", "bundles/clients/cluster"]
            done = programs.run(*tool, "put", "by", "liboskr")
            need(done.returncode != 0 and "disks are full" in done.stderr, str(done))
            programs.call(*tool, "del", 1)
            # More than the reserve goes through the journal.
            for _ in range(1200):
                need(link.call("DEL", b"k" * 50000) == 0, "a delete fails")
            need(link.call("GET", 0) == VALUE and link.call("DEL", 0) == 1, "no read or delete")
            need(link.call("FLUSHALL") == "OK", "no FLUSHALL")
        c.put(c.members[1], "room again")
        until("liboskr writes", lambda: programs.run(*tool, "put", "a", "b").returncode == 0)


def full_leaver(folder):
    with Bundles(folder, "raft", 3, *SMALL) as c:
        full, *others = c.members
        disk = start_on_small_disk(c, full, 150)
        c.start(*others)
        c.reaches(READY)
        until("the reserve", lambda: (disk / "reserve").stat().st_size > 0)
        fill(disk)
        with Connection(c.redis[others[0]], PATIENCE_S) as link:
            c.until("a full disk", lambda: link.pipeline([["SET", "key", VALUE]] * 10) and
                    c.status(full)["reason"].startswith("disk_full"))
        c.cli(others[0], "-r", 100, "incr", "n")  # so that catching up takes little space
        c.reaches(DEGRADED, "disk_full")
        c.until("one leader", lambda: full not in c.leaders())
        # It stands in for a peer on its reserve, and then puts the rest back.
        c.kill(others[1])
        c.says(full, "spends its reserve")
        c.start(others[1])
        # Catching up may leave nothing. This is too little for a whole reserve.
        os.truncate(disk / "filler", (disk / "filler").stat().st_size - (24 << 20))
        c.until("a reserve", lambda: (disk / "reserve").stat().st_size >= 1 << 20)
        fill(disk)
        c.replace(full)
        c.have_left(full)


def strangers(folder):
    """Requests without a key get a bounded share of a member, and delay no change for long."""
    with started(folder) as c:
        member, chain = c.members[0], Path("bundles/clients/chain").read_bytes()
        address = ("127.0.0.1", member + 100)
        key = chain[chain.index(b"oskrconf") + 72:][:33]  # the administrator's
        hello = key * 2 + bytes(16)
        began_s, examined = time.monotonic(), 0
        for _ in range(600):
            with socket.create_connection(address, PATIENCE_S, ("127.0.0.9", 0)) as link:
                link.sendall(frame(2, hello))
                examined += bool(link.recv(100))
        need(100 < examined <= 130 + 20 * (time.monotonic() - began_s), f"{examined} HELLOs")
        c.run("backup", "file").check_returncode()
        began_s, began_cpu_s = time.monotonic(), c.processes[member].cpu_s()
        with socket.create_connection(address, PATIENCE_S) as link:
            while time.monotonic() < began_s + 4:
                link.sendall(frame(1, chain[:32] + b"a nonce!"))
                need(link.recv(1 << 16), "no report")
        share = (c.processes[member].cpu_s() - began_cpu_s) / (time.monotonic() - began_s)
        need(share < 0.4, f"strangers take {share:.0%} of a CPU")
        c.change("key", "rotate", "admin")


def frame(kind, body):
    return b"op\1" + struct.pack("<BI", kind, len(body)) + body


if __name__ == "__main__":
    stories.main([clones, shared_key, udp_closed, front_end_remembers, two_administrators,
                  all_disks_full, full_leaver, strangers],
                 cases=["clones,raft", "shared_key", "udp_closed,1", "two_administrators"])
