# SPDX-License-Identifier: Apache-2.0
"""The main function of an end-to-end test: SCRIPT BUILD [--except] [STORY[,ARGUMENT...]...]

A story is a function. It is called with an empty directory, which is also the current one, and
with the arguments behind its name. Exit status: 1 if a story failed, else 77 if one was skipped.
With --list it runs nothing, and prints what it has and would run, for tests/tiers_check.py.
"""
import contextlib
import json
import os
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

from . import checks, processes, programs
from .checks import STRETCHES, Skipped, TooShort

Story = Callable[..., object]
SKIPPED = 77  # meson's exit status for it


def main(stories: Sequence[Story] = (), each_mode: Sequence[Story] = (),
         cases: Sequence[str] = (), setting: Story | None = None) -> NoReturn:
    """Runs what the command line names. By default that is `cases`, if there are any; otherwise
    each of `stories`, and each of `each_mode` with the name of every mode.

    With `setting`, a story gets setting(directory) in place of the directory.
    """
    known = {story.__name__: story for story in [*stories, *each_mode]}
    named = [word for word in sys.argv[2:] if word not in ("--except", "--list")]
    if len(sys.argv) < 2 or not os.path.isdir(sys.argv[1]) or any(
            case.split(",")[0] not in known for case in named):
        print(f"Usage: {Path(sys.argv[0]).name} BUILD [--except] [STORY[,ARGUMENT...]...]; "
              f"the stories: {', '.join(known)}", file=sys.stderr)
        sys.exit(programs.USAGE)
    programs.use(sys.argv[1])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # A shell starts background jobs with SIGINT ignored, which the programs would inherit.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if not named or {"--except", "--list"} & set(sys.argv):
        cases = cases or [story.__name__ for story in stories] + [
            f"{story.__name__},{mode}" for story in each_mode for mode in programs.modes_with()]
    if not named or "--except" in sys.argv:
        named = [case for case in cases if case not in named]
    if "--list" in sys.argv:
        print(json.dumps({"has": [*known, *cases], "runs": named}))
        sys.exit(0)
    verdicts = [play(case, known[case.split(",")[0]], setting or Path) for case in named]
    print(f"{len(verdicts)} stories, {verdicts.count('FAILED')} failed, "
          f"{verdicts.count('SKIPPED')} skipped")
    sys.exit(1 if "FAILED" in verdicts or not verdicts else SKIPPED * ("SKIPPED" in verdicts))


def play(case: str, story: Story, setting: Story) -> str:
    """Prints its verdict as one line, which tests/results.py reads."""
    begin_s, begin_cpu_s = time.monotonic(), sum(os.times()[:4])
    for checks.stretch in STRETCHES:
        with tempfile.TemporaryDirectory(prefix="oskr-") as folder, contextlib.chdir(folder):
            try:
                outcome = attempt(story, setting(Path(folder)), *case.split(",")[1:])
            finally:
                for process in filter(processes.Process.runs, processes.unreaped):
                    process.crash()
        print(f"{case}: {outcome} ({time.monotonic() - begin_s:.1f} s, "
              f"{sum(os.times()[:4]) - begin_cpu_s:.1f} s of CPU)", flush=True)
        if not outcome.startswith("too short"):
            break
    return outcome.split(":")[0]


def attempt(story: Story, *arguments: object) -> str:
    try:
        story(*arguments)
        return "passed"
    except Skipped as skipped:
        return f"SKIPPED: {skipped}"
    except Exception as fault:
        if isinstance(fault, TooShort) and checks.stretch != STRETCHES[-1]:
            return f"too short: {fault!r:.300}"
        for log in sorted(Path().rglob("*.log"), key=os.path.getmtime)[-12:]:
            lines = log.read_text(errors="replace").splitlines(keepends=True)
            print(f"---- {log}", "".join(x for x in lines if " 0 ops/s" not in x)[-1200:], sep="\n")
        traceback.print_exc(file=sys.stdout)
        return f"FAILED: {fault!r:.300}"
