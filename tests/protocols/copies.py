#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Copies every protocol in a scratch tree, and makes an author's edits and mistakes there."""
import contextlib
import json
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PARTS = ("config", "crypto", "deploy", "docs", "engine", "lcore", "perf", "protocols", "tests")
COPY = "protocols/copy_protocol.py"
# The file and the functions in which a protocol votes.
EXPORTED = r"^void\n\w+\([^)]*struct outbox \*out\)\n{"
VOTING = {"pbft": ("order.c", EXPORTED), "zyzzyva": ("speculate.c", EXPORTED),
          "hotstuff": ("replica.c", r"^vote\(.*\n{")}


def run(*command: str, status: int = 0) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)
    assert done.returncode == status, f"{command}: status {done.returncode}\n{done.stdout[-6000:]}"
    return done.stdout


def build(status: int = 0) -> str:
    return run("ninja", "-j2", "-C", "build", "oskr-sim", status=status)


def simulate(mode: str, *options: str, status: int = 0) -> str:
    return run("build/oskr-sim", "-m", mode, "--faults", "none", "--plain", "--ops", "20",
               "--steps", "50000", "--no-shrink", *options, status=status)


def copy_of(folder: str) -> str:
    return "x" + folder[1:]


@contextlib.contextmanager
def edited(name: str, pattern: str, replacement: str) -> Iterator[None]:
    path = Path(name)
    before = path.read_text(encoding="utf-8")
    after, count = re.subn(pattern, replacement, before, flags=re.M)
    assert count > 0, f"{path} has no {pattern}"
    path.write_text(after, encoding="utf-8")
    yield
    path.write_text(before, encoding="utf-8")


def bad_names_are_refused() -> None:
    for names in ("raft vr", "raft bft", "raft hotstuff2", "raft Fer-ry", "raft log", "bft ferry"):
        assert run(COPY, *names.split(), status=2).count("\n") == 1


def every_copy_serves() -> None:
    folders = sorted(path.parent.name for path in Path("protocols").glob("*/describe.c"))
    for folder in folders:
        run(COPY, folder, copy_of(folder))
    run(COPY, "xbft", "ferry")
    run("meson", "setup", "build", "--buildtype=plain", "-Doptimization=0",
        "-Dc_args=-DCURVE_COMPACT")
    build()
    modes = json.loads(run("build/oskr-sim", "--modes=json"))
    assert len({mode["page"] for mode in modes if Path(mode["page"]).exists()}) > 2 * len(folders)
    for mode in modes:
        simulate(mode["name"])


def copied_tests_pass() -> None:
    run("ninja", "-j2", "-C", "build", "tests/fuzz/replay_xaft",
        "tests/protocols/unit_scenarios_xaft", "tests/protocols/unit_xbft_decide")
    run("meson", "test", "-C", "build", "--no-rebuild",
        "fuzz-xaft", "scenarios_xaft", "xbft_decide")


def a_copy_that_never_votes_fails_alone() -> None:
    for folder, (file, functions) in VOTING.items():
        with edited(f"protocols/{copy_of(folder)}/{file}", functions, r"\g<0> return;"):
            build()
            assert "operations 0 " in simulate(copy_of(folder), status=1)
            simulate(folder)
            simulate("ferry")


def shared_symbols_fail_the_build() -> None:
    with edited("protocols/ferry/symbols.h", r"^#pragma.*", ""):
        assert "is defined in protocols/ferry/order.c and protocols/pbft/order.c" in build(status=1)
    with edited("protocols/xaft/describe.c", r"^const struct protocol ",
                r"extern const struct machine raft_replica;\n#define xaft_replica raft_replica\n"
                r"\g<0>"):
        assert "raft_replica, which is private to protocols/raft" in build(status=1)


def a_missing_part_is_named() -> None:
    with edited("protocols/xaft/describe.c", r"\.client = .*", ""):
        build()
        assert "mode xaft: client is missing" in simulate("xaft", status=2)


def a_setting_reaches_the_copy() -> None:
    with edited("protocols/xbft/describe.c", r"\.client = ",
                r'.settings = {{"mute", "never vote", 0, 1, 0}}, \g<0>'), \
         edited("protocols/xbft/order.c", r"^void\n\w+\(\s*struct \w+ \*(\w+)[^)]*\*out\)\n{",
                r"\g<0> if (((struct member *)\1)->config.settings[0]) return;"):
        build()
        simulate("xbft")
        simulate("xbft", "--set", "mute=1", status=1)
        simulate("pbft", "--set", "mute=1", status=2)


def main() -> None:
    with tempfile.TemporaryDirectory() as tree, contextlib.chdir(tree):
        for path in ROOT.iterdir():
            if path.name in PARTS:
                shutil.copytree(path, path.name, symlinks=True)
            elif path.is_file() and path.name != ".git":
                shutil.copy(path, path.name)
        for story in (bad_names_are_refused, every_copy_serves, copied_tests_pass,
                      a_copy_that_never_votes_fails_alone, shared_symbols_fail_the_build,
                      a_missing_part_is_named, a_setting_reaches_the_copy):
            story()
            print("ok:", story.__name__, flush=True)


if __name__ == "__main__":
    main()
