#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""With default options, the reads of a durable store write nothing, and still notice expiry.

    e2e_reads.py BUILD_FOLDER
"""
from __future__ import annotations

import os
import re
import time
from pathlib import Path

from clusters import stories
from clusters.checks import need
from clusters.clients import told
from clusters.programs import modes_with
from clusters.store import Store

SMALL = ["--app-memory", "16", "--checkpoint-interval", "16"]
READS = 200
ROUNDS_MAX = 100
os.environ["OSKR_IO_URING"] = "0"  # its writes do not count in wchar


def written_by_reads(store: Store, rounds: int = ROUNDS_MAX) -> int:
    """Bytes that the process writes to files while one connection reads, in the best round."""
    def written() -> int:
        found = re.search(r"^wchar: (\d+)", Path(f"/proc/{store.process.pid}/io").read_text(),
                          re.MULTILINE)
        assert found is not None
        return int(found[1])

    with store.connect() as link:
        told(link, b"set greeting hello\r\n", b"+OK\r\n")
        # The first rounds also see a new journal being filled with zeroes.
        sizes: list[int] = []
        while len(sizes) < rounds and 0 not in sizes:
            before = written()
            for _ in range(READS):
                told(link, b"get greeting\r\n", b"$5\r\nhello\r\n")
            sizes.append(written() - before)
    return min(sizes)


def reads_write_nothing(folder: Path) -> None:
    for mode in modes_with("reads_default"):
        options = ["-m", mode, "--data", os.path.join(folder, mode), *SMALL]
        # On a busy machine a read may time out, and is then ordered.
        with Store(folder, *options, "--retry", "60000", doomed=True) as store:
            size = written_by_reads(store)
            need(size == 0, f"{mode}: {READS} reads wrote {size} bytes")
            need(store.cli("set", "lease", "mine", "px", "100") == "OK", f"{mode}: set")
            time.sleep(0.3)
            began = time.monotonic()
            need(store.cli("get", "lease") == "", f"{mode}: an expired key is served")
            need(time.monotonic() - began < 60, f"{mode}: the read waited for its retry")
        with Store(folder, *options) as store:
            need(store.cli("mget", "greeting", "lease") == "hello", f"{mode}: after kill -9")


def ordered_reads_are_journalled(folder: Path) -> None:
    with Store(folder, "-m", "unreplicated", "--data", os.path.join(folder, "data"), *SMALL,
               "--ordered-reads") as store:
        size = written_by_reads(store, 5)
        need(size >= READS * 512, f"{READS} ordered reads wrote only {size} bytes")


if __name__ == "__main__":
    stories.main([reads_write_nothing, ordered_reads_are_journalled])
