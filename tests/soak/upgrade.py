#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Starts replicas on data that a release left behind and compares all of it; then writes more,
kills them, and compares again."""
from __future__ import annotations

import argparse
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import writes
from cluster import Cluster
from clusters.checks import Failed
from clusters.resp import Connection
from fixture import Contents, contents, unpack
import free_ports


def compare(found: Contents, allowed: list[Contents], when: str) -> None:
    if found not in allowed:
        wrong = [f"{key!r} is {found.get(key)!r}, not {allowed[0].get(key)!r}"
                 for key in sorted(found | allowed[0]) if found.get(key) != allowed[0].get(key)]
        raise Failed(f"{when}, {len(wrong)} keys differ: " + "; ".join(wrong[:8]))


def check(path: Path, top: Path, options: argparse.Namespace) -> None:
    header = unpack(path, top / "disks")
    with Cluster(options.build, top, header["mode"], header["layout"]) as cluster:
        cluster.options = header["options"]
        cluster.front_options = ["--quorum-timeout", "0"]  # --timeout bounds the replay
        if header["mode"] == "mysticeti" and cluster.embedded:
            # Replay under another schedule of leaders would decide another order.
            program, *words = cluster.command(cluster.front)
            words += ["--set", "stay=1", "--listen", f"127.0.0.1:{free_ports.take()}"]
            done = subprocess.run([options.build / program, *words], capture_output=True,
                                  text=True, check=False, timeout=options.timeout)
            if done.returncode != 2 or 'written with "stay 0"' not in done.stderr:
                raise Failed(f"a setting that the release lacked is not refused: {done}")
        cluster.start()
        with Connection(cluster.port, options.timeout) as link:
            before = contents(link)
            compare(before, header["allowed"], "after the upgrade")
            writes.every_write(link, "new:")
            writes.every_write(link, "both:")
            # Releases treat this transaction differently: it must be replayed as it was executed.
            writes.transaction(link, [["INCR", "new:limit"], ["SADD", "new:s", b"m" * 1025]])
            for i in range(options.fill):
                link.call("SETNX", "new:set", writes.padded(i, 1000000))
            for _ in range(40):  # past a checkpoint
                link.call("INCR", "new:count")
            after = contents(link)
        kept = {key: value for key, value in before.items() if not key.startswith("both:")}
        compare(after, [{**after, **kept, "new:count": "string -1 40"}], "after more writes")
        cluster.check_alive()
        cluster.stop()
        cluster.start()
        with Connection(cluster.port, options.timeout) as link:
            compare(contents(link), [after], "after a restart")
        cluster.check_alive()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="build directory")
    parser.add_argument("fixtures", type=Path, nargs="+", help="files in tests/data/RELEASE")
    parser.add_argument("--fill", type=int, default=0, metavar="MB",
                        help="also journal this much before the restart; 300 wraps the journal")
    parser.add_argument("--timeout", type=float, default=60, help="seconds to wait for an answer")
    parser.add_argument("--unpack", type=Path, metavar="DIR", help="only unpack, into DIR/NAME")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    failed = False
    for path in options.fixtures:
        if options.unpack:
            header = unpack(path, options.unpack / path.stem)
            print(options.unpack / path.stem, "-m", header["mode"], *header["options"])
            continue
        begin = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="oskr-") as top:
            try:
                check(path, Path(top), options)
                print(f"{path.stem}: passed ({time.monotonic() - begin:.1f} s)", flush=True)
            except (Failed, OSError, ValueError) as failure:
                failed = True
                for log in sorted(Path(top).glob("*.log")):
                    print(*log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
                print(f"{path.stem}: FAILED: {failure}", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
