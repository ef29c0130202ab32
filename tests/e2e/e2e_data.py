#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr-data on folders that are whole, damaged, incomplete or in use: lines and exit status.

    e2e_data.py BUILD
"""
from __future__ import annotations

import fcntl
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence

FIXTURE = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "data", "1")
program = ""


def need(holds: bool, what: str) -> None:
    if not holds:
        sys.exit(f"e2e_data: {what}")


def run(words: Sequence[str], status: int, texts: Sequence[str]) -> str:
    """Its output: it ends with that status, and says all of the texts."""
    done = subprocess.run([program, *words], capture_output=True, text=True, timeout=60)
    said = done.stdout + done.stderr
    need(done.returncode == status, f"{words}: status {done.returncode}, not {status}: {said}")
    for text in texts:
        need(text in said, f"{words}: does not say '{text}': {said}")
    return said


def bytes_of(folder: str) -> dict[str, bytes]:
    found = {}
    for name in sorted(os.listdir(folder)):
        with open(os.path.join(folder, name), "rb") as file:
            found[name] = file.read()
    return found


def whole(folder: str, replica: str) -> None:
    before = bytes_of(replica)
    run(["verify", replica], 0, ["journal: whole: 21 messages", "snapshot: whole: checkpoint 4"])
    run(["verify", folder], 1, ["cluster is missing", "journal: whole: 21 messages"])
    run(["explain", replica], 0, ["replica 2, pbft", "format 1", "goes on"])
    lines = run(["list", folder], 0, ["journal 10 COMMIT", "end of snapshot 4"]).splitlines()
    need(len(lines) == 31, f"{len(lines)} records")
    need(bytes_of(replica) == before, "it has changed the folder")


def changed(replica: str, name: str, offset: int) -> None:
    with open(os.path.join(replica, name), "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


def damaged(replica: str) -> None:
    # In the last unit but one that has records: a later block says that it was on disk.
    changed(replica, "journal-0001", 4096 + 100)
    run(["verify", replica], 1, ["journal: DAMAGED: journal-000", "snapshot: whole"])
    run(["explain", replica], 1, ["goes on without memory"])
    changed(replica, "journal-0001", 4096 + 100)
    run(["verify", replica], 0, [])


def refused(folder: str, replica: str) -> None:
    run([], 2, ["verify, list, explain or recover"])
    run(["mend", folder], 2, ["verify, list, explain or recover"])
    run(["verify", folder + "/nowhere"], 2, ["No such file"])
    run(["-h"], 0, ["Exit status"])
    os.rename(replica + "/journal-0001", replica + "/away")
    run(["verify", replica], 1, ["is missing"])
    os.rename(replica + "/away", replica + "/journal-0001")
    lock = os.open(replica, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    run(["verify", folder], 2, ["another process uses it"])
    os.close(lock)


def main() -> None:
    global program
    need(len(sys.argv) == 2, "name the build folder")
    program = os.path.join(sys.argv[1], "oskr-data")
    with tempfile.TemporaryDirectory(prefix="oskr-data-") as top:
        folder = os.path.join(top, "data")
        shutil.copytree(FIXTURE, folder)
        replica = os.path.join(folder, "replica-2")
        whole(folder, replica)
        damaged(replica)
        refused(folder, replica)
    print("e2e_data: 3 stories passed")


if __name__ == "__main__":
    main()
