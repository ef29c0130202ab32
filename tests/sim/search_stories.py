#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr-sim --search as its user meets it. Usage: search_stories.py SIM_MUTANTS"""
import re
import subprocess
import sys
import tempfile
from pathlib import Path


def run(folder: str, words: str, status: int) -> str:
    """The pipe stays open, and so this hangs, if a search leaves a process behind."""
    done = subprocess.run([Path(sys.argv[1]).resolve(), *words.split()], cwd=folder, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == status, (words, done.stdout)
    return done.stdout


def failure_is_minimised_repeated_and_drawn(folder: str) -> None:
    log = run(folder, "-m vr --search --phases 500 --break VR_ENTRY_VIEW", 1)
    before, after, rule = re.findall(r"minimised from (\d+) to (\d+) .* runs: ([^<>&\n]*)", log)[0]
    assert 0 < int(after) < int(before), log
    assert rule in run(folder, re.findall(r"reproduce: .* (--replay .*)", log)[0], 1)
    page = Path(folder, re.findall(r"diagram: +(.*)", log)[0]).read_text("utf-8")
    assert rule in page and "PREPARE view 0" in page and "<path" in page and "http" not in page


def recorded_failure_is_minimised(folder: str) -> None:
    run(folder, "-m vr --search --phases 500 --break VR_ENTRY_VIEW --no-shrink --record long", 1)
    run(folder, "--replay long --record short", 1)
    assert "leader completeness" in run(folder, "--replay short", 1)
    long, short = (Path(folder, name).read_text("utf-8").count("\nfault ")
                   for name in ("long", "short"))
    assert 0 < short < long / 4, (long, short)


def search_repeats_and_misses_limits(folder: str) -> None:
    clean = run(folder, "-m raft --search --phases 3", 0)
    strict = run(folder, "-m raft --search --phases 3 --limits", 1)
    assert clean.splitlines()[1:-1] == strict.splitlines()[1:-1]
    assert "a limit was never reached" in strict and not list(Path(folder).iterdir())


def twins_are_enumerated(folder: str) -> None:
    """Three leaders, each with the whole network and with each replica cut off."""
    assert "all 12 scenarios" in run(folder, "-m vr --search --twins 1", 0)
    assert "only the first 2 " in run(folder, "-m pbft --search --twins 1 --phases 2", 0)


def bad_options_are_refused(folder: str) -> None:
    for words in ("--seconds 1", "--search --faults loss", "--search --transport", "--search -f 6",
                  "--search --twins 9", "--search --phases x"):
        assert run(folder, "-m pbft " + words, 2).count("\n") == 1
    typo = "arguments -m vr\nfault power start 0 end 1 from 1 to 0 amount 0\n"
    Path(folder, "typo").write_text(typo, "utf-8")
    assert "correct or remove" in run(folder, "--replay typo", 2)


if __name__ == "__main__":
    for story in (failure_is_minimised_repeated_and_drawn, recorded_failure_is_minimised,
                  search_repeats_and_misses_limits, twins_are_enumerated,
                  bad_options_are_refused):
        with tempfile.TemporaryDirectory() as temporary:
            story(temporary)
