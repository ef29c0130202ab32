#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The disk space of a store: it follows the data, and a full disk loses nothing.

    e2e_space.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import contextlib
import os
import select
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from clusters import stories
from clusters.bundles import READY, SMALL, Bundles
from clusters.checks import Skipped, need, until
from clusters.clients import MIB, told
from clusters.programs import modes_with
from clusters.store import Store

EMPTY_MAX = 100 * 1000 * 1000
VALUE_SIZE = 100000


def used(folder: str) -> int:
    return sum(path.stat().st_blocks * 512 for path in Path(folder).rglob("*"))


def value(number: int) -> bytes:
    return b"%010d" % number * (VALUE_SIZE // 10)


def setting(key: int, number: int) -> bytes:
    return b"*3\r\n$3\r\nSET\r\n$6\r\n%06d\r\n$%d\r\n%s\r\n" % (key, VALUE_SIZE, value(number))


def holds_all(store: Store, count: int) -> None:
    with store.connect() as link:
        for key in range(count):
            told(link, b"GET %06d\r\n" % key, b"$%d\r\n%s\r\n" % (VALUE_SIZE, value(key)))


def empty_is_small(folder: Path) -> None:
    """With default options."""
    for mode in modes_with("durable"):
        data = os.path.join(folder, mode)
        with Store(folder, "-m", mode, "--data", data) as store:
            need(store.cli("set", "k", "v") == "OK", f"{mode}: set")
        size = used(os.path.join(data, "replica-0"))
        shutil.rmtree(data)
        need(size < EMPTY_MAX, f"{mode}: {size} bytes")


def overwriting_takes_no_more(folder: Path) -> None:
    data = os.path.join(folder, "data")
    options = ["-m", "unreplicated", "--data", data]
    with Store(folder, *options, doomed=True) as store, store.connect() as link:
        for number in range(2000, -1, -1):
            told(link, setting(number % 20, number), b"+OK\r\n")
        until("a small directory", lambda: used(data) < 3 * EMPTY_MAX // 2)
    with Store(folder, *options) as store:
        holds_all(store, 20)


@contextlib.contextmanager
def small_disk(folder: Path, mib: int) -> Iterator[str]:
    """A tmpfs in a mount namespace of its own, which is reached through its only process."""
    path = os.path.join(folder, "disk")
    os.mkdir(path)
    script = f'mount -t tmpfs -o size={mib}m none "$0" && echo && exec cat'
    with subprocess.Popen(["unshare", "-rm", "sh", "-c", script, path], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as holder:
        assert holder.stdout is not None
        if not holder.stdout.readline():
            raise Skipped("no mount namespace")
        yield f"/proc/{holder.pid}/root{path}"


def fill_up(path: Path) -> None:
    with contextlib.suppress(OSError), path.open("ab", buffering=0) as file:
        while True:
            file.write(bytes(MIB))


def full_disk(folder: Path) -> None:
    with small_disk(folder, 200) as disk:
        ballast = Path(disk, "ballast")
        ballast.write_bytes(bytes(140 * MIB))
        options = ["-m", "unreplicated", "--data", os.path.join(disk, "data")]
        count = 0
        with Store(folder, *options, doomed=True) as store, store.connect() as link:
            while "state disk_full" not in store.process.text():
                link.sendall(setting(count, count))
                until("an answer or a stall", lambda: "state disk_full" in store.process.text()
                      or bool(select.select([link], [], [], 0.5)[0]))
                if select.select([link], [], [], 0)[0]:
                    told(link, b"", b"+OK\r\n")
                    count += 1
        need(count > 10, f"only {count} values fit")
        fill_up(ballast)
        with Store(folder, *options) as store, store.connect() as link:
            store.process.wait_text("state disk_full")
            link.sendall(setting(count, count))
            ballast.unlink()
            told(link, b"", b"+OK\r\n")
            holds_all(store, count + 1)


def replicas_restart_on_a_full_disk(folder: Path) -> None:
    with small_disk(folder, 400) as disk:
        ballast = Path(disk, "ballast")
        options = ["-m", "vr", "--data", os.path.join(disk, "data")]
        with Store(folder, *options, doomed=True) as store, store.connect() as link:
            told(link, setting(0, 0), b"+OK\r\n")
        fill_up(ballast)
        with Store(folder, *options) as store, store.connect() as link:
            ballast.unlink()
            told(link, setting(1, 1), b"+OK\r\n")
            holds_all(store, 2)


def member_restarts_on_a_full_disk(folder: Path) -> None:
    """It names the right remedy, and holds up no other member's start."""
    with small_disk(folder, 200) as disk, Bundles(folder, "raft", 3, *SMALL) as c:
        ballast = Path(disk, "ballast")
        first, full, third = c.members
        c.data(full).symlink_to(disk)
        c.start(*c.members)
        c.reaches(READY)
        for member in full, third:
            c.kill(member)
            fill_up(ballast)
            c.start(member)
            c.says(full, "state disk_f")
        c.put(first, "1")
        need("disk_failed" not in c.log(full), "the disk is only full")
        ballast.unlink()
        c.reaches(READY)


if __name__ == "__main__":
    stories.main([empty_is_small, overwriting_takes_no_more, full_disk,
                  replicas_restart_on_a_full_disk, member_restarts_on_a_full_disk])
