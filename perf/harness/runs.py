# SPDX-License-Identifier: Apache-2.0
"""One run of a program, and its result.

A run is a child process in a session of its own, so that an interruption reaches it in one way
only: this file forwards it, waits for the child, and kills it if it stays.
"""

import functools
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from harness import ROOT, machine

import modes

# Time a program may take beyond what it was asked to measure: start, memory, end.
GRACE_S = 60
# Time a program may take to end after an interruption.
INTERRUPT_S = 5
# Without hugepages: flags that DPDK 22.11 accepts together.
EAL_NO_HUGEPAGES = ["--no-huge", "--no-shconf", "-m", "512", "--no-pci"]
# From this share of the CPUs on, figures say more about the machine's other work.
DISTURBED = 0.05

Result = dict[str, Any]  # a program's JSON object: docs/measuring/output.md


class RunFailed(Exception):
    """A run ended without a usable result; the text is one line for the user."""

    def __init__(self, text: str, status: int | None = None) -> None:
        super().__init__(text)
        self.status = status  # the program's, if it ended by itself


class BadUsage(Exception):
    """The command cannot begin; the text is one line with the remedy."""


def shown(command: Iterable[str]) -> str:
    """The command as a user types it in the project's root."""
    return shlex.join(word.removeprefix(f"{ROOT}/") for word in command)


def command_of(program: Path, eal: Sequence[str], arguments: Sequence[str]) -> list[str]:
    """The program chooses its own EAL arguments when `eal` is empty."""
    return [str(program), *eal, *(["--"] if eal else []), *arguments]


def require_programs(build: Path, *names: str) -> None:
    for name in names:
        if not os.access(build / name, os.X_OK):
            raise BadUsage(f"{build / name} is not there: build first (./deploy/quickstart.sh, "
                           "or: meson setup build --buildtype=release && ninja -C build)")


def require_tools(*names: str) -> None:
    for name in names:
        if shutil.which(name) is None:
            raise BadUsage(f"{name} is missing; run as root: {ROOT}/deploy/setup.sh")


def eal_no_hugepages() -> list[str]:
    """As many lcores as a cluster takes by default, on CPUs that this process may use."""
    return [*EAL_NO_HUGEPAGES, "--file-prefix", f"oskr{os.getpid()}",
            "-l", ",".join(map(str, machine.cpus()[:2]))]


def child_end(child: "subprocess.Popen[Any]") -> None:
    """Asks the child to end; kills it when it does not. Never leaves one behind."""
    for number, wait_s in ((signal.SIGINT, INTERRUPT_S), (signal.SIGKILL, None)):
        if child.poll() is None:
            try:
                os.killpg(child.pid, number)
                child.wait(wait_s)
            except (subprocess.TimeoutExpired, ProcessLookupError):
                continue


def failure_line(command: Sequence[str], status: int, output: str) -> str:
    """The likeliest reason is a summary's complaint, or else the program's last words."""
    lines = [" ".join(line.split()) for line in output.splitlines() if line.strip()]
    lines = [line for line in lines if re.match("NOTHING |errors [1-9]", line)] or lines
    how = f"exit status {status}" if status >= 0 else f"signal {-status}"
    return f"{shown(command)}: {how}: {lines[-1] if lines else 'it printed nothing'}"


def run_program(command: Sequence[str], limit_s: float | None, log: Path | None = None) -> str:
    """Returns all that the program printed; raises RunFailed when it failed."""
    with log.open("w+b") if log else tempfile.TemporaryFile() as sink:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sink,
                                 stderr=subprocess.STDOUT, start_new_session=True, cwd=ROOT)
        try:
            child.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise RunFailed(f"{shown(command)}: not finished after {limit_s:.0f} s") from None
        finally:
            child_end(child)
        sink.seek(0)
        output = sink.read().decode("utf-8", "replace")
    if child.returncode != 0:
        raise RunFailed(failure_line(command, child.returncode, output), child.returncode)
    return output


def parsed(who: str, text: str | Path) -> Result:
    """The JSON object in a text or a file."""
    try:
        return dict(json.loads(text.read_text() if isinstance(text, Path) else text))
    except (OSError, ValueError, TypeError) as error:
        raise RunFailed(f"{who}: no usable JSON: {error}") from None


def require_numbers(who: str, result: Result, *fields: str) -> Result:
    for field in fields:
        if not isinstance(result.get(field), (int, float)) or result[field] <= 0:
            raise RunFailed(f"{who}: its JSON has no positive number '{field}'")
    return result


def checked(who: str, result: Result) -> Result:
    """The result of a load, if it is worth reporting."""
    if result.get("errors"):
        raise RunFailed(f"{who}: {result['errors']} operations had no answer or a wrong one")
    if result.get("throughput") == 0:
        raise RunFailed(f"{who}: no operation completed")
    return require_numbers(who, result, "throughput", "p50_us", "p99_us")


def run_json(command: Sequence[str], seconds: float | None, probe: bool = False,
             log: Path | None = None) -> Result:
    """A program that takes --json FILE. `seconds` is what it was asked to run, if in real time.

    A `probe` only asks for the program's settings, so its operations need no answer.
    """
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        file = Path(folder) / "run.json"
        try:
            run_program([*command, "--json", str(file)],
                        None if seconds is None else 2 * seconds + GRACE_S, log)
        except RunFailed as error:
            if not (probe and error.status == 1 and file.exists()):
                raise
        return parsed(shown(command), file)


@functools.cache
def say_once(line: str) -> None:
    print(line, file=sys.stderr)


def dry_run(command: Sequence[str]) -> Result:
    """How the program reads its options and scenario. Its complaint is raised as BadUsage."""
    try:
        text = run_program([*command, "--dry-run"], GRACE_S)
    except RunFailed as error:
        if error.status != 2:
            raise
        raise BadUsage(str(error).partition("exit status 2: ")[2]) from None
    if '"protocol":' not in text:
        raise BadUsage("these options make no run: leave out --help and the like")
    for line in re.findall(r"(?m)^.*: read .* between \d+ regions$", text):  # of a matrix
        say_once(line)
    return parsed(shown(command), text[text.find("{\n"):])


def scenario_read(command: Sequence[str]) -> str:
    """The text of the file of its --network, which the program checks and decodes."""
    resolved = dry_run(command)
    if "scenario" not in resolved:
        raise BadUsage(f"{command[0]} is older than these scripts: build it again")
    return str(resolved["scenario"])


def run_cluster(command: Sequence[str], seconds: float | None) -> Result:
    """One run of oskr-cluster or oskr-testbed."""
    return checked(shown(command), run_json(command, seconds))


def run_local(build: Path, words: Sequence[str], load: Sequence[str], seconds: float) -> Result:
    """One run of deploy/local.sh: the client's result, and the counters of its `replicas`."""
    with tempfile.TemporaryDirectory(prefix="oskr-") as folder:
        command = [str(ROOT / "deploy/local.sh"), *words, "-q", "--build", str(build),
                   "--out", folder, "--", *load]
        run_program(command, seconds + 2 * GRACE_S)
        who = shown(command)
        replicas = [parsed(who, file) for file in sorted(Path(folder).glob("r*.stats.json"))]
        return {**checked(who, parsed(who, Path(folder) / "client.json")), "replicas": replicas}


def run_bench(build: Path, eal: Sequence[str], arguments: Sequence[str]) -> list[Result]:
    """One run of perf/bench: its JSON objects, one per line."""
    command = command_of(build / "perf" / "bench", eal, [*arguments, "--json"])
    results = [parsed(shown(command), line) for line in run_program(command, GRACE_S).splitlines()
               if line.startswith("{")]
    if not results:
        raise RunFailed(f"{shown(command)}: it printed no JSON object")
    return results


def compiler_chosen() -> str:
    """GCC 16, or else clang 22, whatever $CC says."""
    return subprocess.check_output([ROOT / "deploy/compiler.sh"], text=True,
                                   env={**os.environ, "CC": ""}).strip()


def build_variant(folder: Path, program: str, *settings: str) -> Path:
    """Builds a program in a release build with other settings."""
    if not (folder / "build.ninja").exists():
        if (folder / program).exists():
            return folder / program  # made elsewhere
        compiler = compiler_chosen()
        require_tools("meson", "ninja", *compiler.split())
        run_program(["env", f"CC={compiler}", "meson", "setup", str(folder), str(ROOT),
                     "--buildtype=release", *settings], None)
    run_program(["ninja", "-C", str(folder), program], None)
    return folder / program


def modes_offered(build: Path) -> dict[str, modes.Mode]:
    """The descriptions of this build's modes, by name."""
    try:
        return modes.read(build)
    except modes.Undescribed as error:
        raise RunFailed(str(error)) from None


def taken_of(result: Result) -> float:
    """The share of the CPUs that other programs and the host had during the measurement."""
    return float(result.get("cpu_taken") or 0) + float(result.get("cpu_stolen") or 0)


def signatures_us(result: Result) -> float:
    """CPU time of an operation's signatures and verifications, at all nodes together."""
    return sum(float(result.get(count) or 0) * float(result.get(each) or 0) for count, each in
               (("signatures_per_op", "signature_us"), ("verifications_per_op", "verification_us")))


def batch_mean(result: Result) -> float | None:
    """Requests per batch, empty batches included; None where the nodes do not tell."""
    nodes = [node for node in result.get("nodes") or () if node.get("batches")]
    batches = sum(node["batches"] for node in nodes)
    return sum(node["executed"] for node in nodes) / batches if batches else None
