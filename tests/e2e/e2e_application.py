#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An application of one's own, as its author has it: oskr is installed into a folder, the example
is built there with what pkg-config says, and runs under the programs that were installed. And what
oskr-sim finds in applications that break the rules of oskr/app.h.

    e2e_application.py SOURCE BUILD [STORY...]
"""
from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

EAL = ("--no-huge", "--no-shconf", "-m", "512", "--no-pci")

# What is broken, by the compiler's arguments, and words that name it. Two of each kind that shows
# in memory or in replies.
FOUND = (
    (("TIME",), "in byte 8", "it calls time()"),
    (("GETTIMEOFDAY", "REPLY"), "replies that differ", "it calls gettimeofday()"),
    (("CLOCK_GETTIME",), "in byte 8", "it calls clock_gettime()"),
    (("ADDRESS",), "memories of replicas", ""),
    (("STATIC",), "memories of replicas", ""),
    (("RANDOM", "REPLY"), "replies that differ", ""),
    (("STACK",), "in byte 9", ""),
    (("PADDING",), "in byte 9", ""),
    (("HEAP", "REPLY"), "replies that differ", ""),
    (("UNTOLD",), "byte 0 of 1024 of its memory is written without oskr_modify()", ""),
    (("OUTSIDE",), "calls oskr_modify() with bytes outside its memory", ""),
    (("LONG",), "returns more than its reply_size_max", ""),
    (("READS",), "writes in an operation of which reads_only() says that it does not", ""),
    (("BROKEN",), "faulty: five is too many", ""),
)
REFUSED = (
    (("ABI",), "it is for version 2 of oskr/app.h, this program for 1"),
    (("NAMELESS",), "name is not of 1 to 23 printable characters"),
    (("IDLE",), "execute is missing"),
)

source = ""
build = ""
folder = ""
programs = ""
flags: list[str] = []


def need(truth: bool, text: str) -> None:
    if not truth:
        raise AssertionError(text)


def run(words: Sequence[str], seconds: int = 120) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, timeout=seconds,
                          check=False)


def program(name: str) -> str:
    return os.path.join(programs, name)


def compiled(file: str, name: str, defines: Sequence[str] = ()) -> str:
    done = run(["cc", "-O2", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "-shared", "-fPIC",
                *flags, *(f"-D{word}" for word in defines), "-o", name, file])
    need(done.returncode == 0, f"{file} {defines}: {done.stderr}")
    return name


def install() -> None:
    """As `meson install` does, into a folder; and what pkg-config says of it."""
    global programs, flags
    done = subprocess.run(["meson", "install", "-C", build, "--no-rebuild", "--quiet",
                           "--destdir", folder], capture_output=True, text=True, check=False)
    need(done.returncode == 0, done.stdout + done.stderr)
    for where, _, files in os.walk(folder):
        if "oskr-app.pc" in files:
            os.environ["PKG_CONFIG_PATH"] = where
        if "oskr-sim" in files and os.path.basename(where) == "bin":
            programs = where
    need(programs != "", "oskr-sim is not installed")
    os.environ["PKG_CONFIG_SYSROOT_DIR"] = folder
    words = run(["pkg-config", "--cflags", "--libs", "oskr-app"])
    need(words.returncode == 0, words.stderr)
    flags = words.stdout.split()
    need(any(word.startswith("-I" + folder) for word in flags), f"pkg-config says {flags}")
    shutil.copy(os.path.join(source, "docs", "examples", "bank.c"), folder)
    compiled("bank.c", "bank.so")


def header() -> None:
    """It is C99 and C++20, and needs nothing before it."""
    with open(os.path.join(folder, "alone.c"), "w", encoding="utf-8") as file:
        file.write("#include <oskr/app.h>\nint one(void);\nint one(void) { return 1; }\n")
    for words in (["cc", "-std=c99"], ["c++", "-x", "c++", "-std=c++20"]):
        if shutil.which(words[0]) is None:
            continue
        done = run([*words, "-Wall", "-Wextra", "-Wpedantic", "-Werror", *flags, "-c",
                    "-o", "alone.o", "alone.c"])
        need(done.returncode == 0, done.stderr)


def simulated() -> None:
    """The sum of all accounts stays, whatever fails."""
    for described in json.loads(run([program("oskr-sim"), "--modes=json"]).stdout):
        mode = described["name"]
        done = run([program("oskr-sim"), "-m", mode, "--app", "bank.so", "--seeds", "20",
                    "--quiet"])
        need(done.returncode == 0 and "failures 0" in done.stdout, done.stdout + done.stderr)
    done = run([program("oskr-sim"), "-m", "pbft", "--app", "bank.so", "--read-only",
                "--seeds", "20", "--quiet"])
    need(done.returncode == 0, done.stdout + done.stderr)


def served() -> None:
    """In a cluster, while the leader is killed."""
    result = os.path.join(folder, "result.json")
    done = run([program("oskr-cluster"), *EAL, "--", "-m", "pbft", "--app", "bank.so", "-d", "2",
                "--warm", "0.2", "--kill-leader-at", "0.5", "--json", result])
    need(done.returncode == 0, done.stdout + done.stderr)
    need("application bank, workload own" in done.stdout, done.stdout)
    with open(result, encoding="utf-8") as file:
        results = json.load(file)
    need("bank" in json.dumps(results), "the results do not name the application")


def asked() -> None:
    """By a program, through liboskr: what docs/operating/applications.md shows."""
    shutil.copy(os.path.join(source, "docs", "examples", "teller.c"), folder)
    words = run(["pkg-config", "--cflags", "--libs", "oskr"]).stdout.split()
    done = run(["cc", "-Wall", "-Wextra", "-Wpedantic", "-Werror", "-o", "teller", "teller.c",
                *words])
    need(done.returncode == 0, done.stderr)
    library = next(word[2:] for word in words if word.startswith("-L"))
    place = os.path.join(folder, "served")
    surroundings = dict(os.environ, OSKR_CLUSTER=os.path.join(place, "cluster"),
                        LD_LIBRARY_PATH=library)

    def tell(*orders: str) -> str:
        answer = subprocess.run(["./teller", *orders], cwd=folder, env=surroundings, text=True,
                                capture_output=True, timeout=60, check=False)
        return answer.stdout + answer.stderr

    words = [program("oskr-cluster"), *EAL, "--", "-m", "pbft", "--app", "bank.so", "--serve",
             place]
    with subprocess.Popen(words, cwd=folder, stdout=subprocess.PIPE, text=True) as cluster:
        assert cluster.stdout is not None
        try:
            first = ""
            while "oskr_call()" not in first:
                line = cluster.stdout.readline()
                need(line != "", f"the cluster has ended: {first}")
                first += line
            need("pbft: bank for programs of this machine" in first, first)
            for orders, answer in ((("7", "8", "50"), "50 done\n"), (("8",), "150 done\n"),
                                   (("7", "8", "51"), "50 too poor\n"),
                                   (("5000",), "0 nonsense\n")):
                told = tell(*orders)
                need(told == answer, f"{orders}: '{told}', not '{answer}'")
        finally:
            cluster.terminate()
            cluster.stdout.read()
    need(cluster.returncode == 0, f"exit status {cluster.returncode}")


def wrong_answers() -> None:
    """What the application's own judge says is told, and the exit status is 1."""
    name = compiled(os.path.join(source, "tests/e2e/app_faults.c"), "wrong.so", ["WRONG"])
    done = run([program("oskr-cluster"), *EAL, "--", "-m", "unreplicated", "--app", name,
                "-d", "0.3", "--warm", "0.1"])
    need(done.returncode == 1, f"exit status {done.returncode}: {done.stdout}")
    need("a wrong answer: nothing is right" in done.stderr, done.stderr)
    need("clients send random bytes" in done.stdout, done.stdout)


def found_one(case: tuple[Sequence[str], str, str]) -> str:
    defines, words, hint = case
    name = compiled(os.path.join(source, "tests/e2e/app_faults.c"), "-".join(defines) + ".so",
                    defines)
    done = run([program("oskr-sim"), "-m", "pbft", "--app", name, "--seeds", "5",
                "--until-failure", "--quiet"])
    fits = (done.returncode == 1 and "application: faulty: " in done.stdout and
            words in done.stdout and "operation: " in done.stdout and hint in done.stdout)
    return "" if fits else f"{defines}: {done.returncode}, not '{words}': {done.stdout[:700]}"


def found() -> None:
    """Each fault is found within five seeds, and named with its operation."""
    with ThreadPoolExecutor(max_workers=2) as pool:
        faults = [text for text in pool.map(found_one, FOUND) if text != ""]
    need(not faults, "\n".join(faults))


def earlier() -> None:
    """A file of an earlier header runs, and what that did not have is not looked at."""
    name = compiled(os.path.join(source, "tests/e2e/app_faults.c"), "earlier.so",
                    ["EARLIER", "BROKEN"])
    done = run([program("oskr-sim"), "--app", name, "--seeds", "5", "--quiet"])
    need(done.returncode == 0 and "failures 0" in done.stdout, done.stdout + done.stderr)


def crashed() -> None:
    name = compiled(os.path.join(source, "tests/e2e/app_faults.c"), "crash.so", ["CRASH"])
    done = run([program("oskr-sim"), "-m", "pbft", "--app", name, "--seed", "1"])
    need(done.returncode < 0 and "faulty was executing: " in done.stderr, done.stderr)


def refused() -> None:
    """One line, and exit status 2."""
    cases = [("none.so", "No such file"), ("bank.c.so", "file too short")]
    with open(os.path.join(folder, "bank.c.so"), "w", encoding="utf-8") as file:
        file.write("no library\n")
    with open(os.path.join(folder, "other.c"), "w", encoding="utf-8") as file:
        file.write("int other(void);\nint other(void) { return 0; }\n")
    cases.append((compiled("other.c", "other.so"), "it defines no oskr_app: see oskr/app.h"))
    for defines, words in REFUSED:
        file_name = os.path.join(source, "tests/e2e/app_faults.c")
        with open(os.path.join(folder, "quiet.c"), "w", encoding="utf-8") as file:
            file.write("#pragma GCC diagnostic ignored \"-Wunused-function\"\n"
                       f"#include \"{file_name}\"\n")
        cases.append((compiled("quiet.c", defines[0] + ".so", defines), words))
    for name, text in cases:
        for words_all in ([program("oskr-sim"), "-m", "pbft", "--app", name],
                          [program("oskr-cluster"), "-m", "pbft", "--app", name]):
            done = run(words_all)
            need(done.returncode == 2 and done.stdout == "", f"{name}: {done}")
            need(done.stderr.count("\n") == 1 and text in done.stderr and name in done.stderr,
                 f"{name}: {done.stderr}")


STORIES: dict[str, Callable[[], None]] = {
    story.__name__: story
    for story in (header, simulated, served, asked, wrong_answers, found, earlier, crashed,
                  refused)
}


def main(arguments: Sequence[str]) -> int:
    global source, build, folder
    source, build = (os.path.abspath(word) for word in arguments[:2])
    failed = 0
    with tempfile.TemporaryDirectory() as folder:
        install()
        for name in arguments[2:] or STORIES:
            try:
                STORIES[name]()
                print(f"ok      {name}")
            except (AssertionError, subprocess.TimeoutExpired) as fault:
                failed += 1
                print(f"FAILED  {name}: {fault}")
    return 1 if failed > 0 else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
