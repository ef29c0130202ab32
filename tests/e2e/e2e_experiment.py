#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""perf/run.sh experiment: in one process, in the testbed, and over ssh.

    e2e_experiment.py BUILD [STORY...]
"""
import json
import shutil
import signal
import subprocess
import zlib
from pathlib import Path

from clusters import ssh_hosts, stories
from clusters.checks import need, until
from clusters.programs import ROOT, build, call, program, run

CRASH = 'options = "--adaptive"\nclients = 12\nrepeats = 1\nscenario = "at 1 crash leader"\n'


def command(text, *words):
    Path("e.toml").write_text(text, encoding="utf-8")
    return [ROOT / "perf/run.sh", "experiment", "e.toml", "--build", build(), "--out=out", *words]


def results():
    return [json.loads(path.read_text())["result"]
            for path in sorted(Path("out/runs").glob("*.json"), key=lambda p: p.stat().st_mtime)]


def mistakes(_):
    for line, cause in [("repeat = 3", "unknown key"), ("repeats = 0", "bad value"),
                        ("title = x", "this is not TOML"), ("replicas = 2", "with pbft"),
                        ('options = "--nothing"', "with pbft"), ('options = "-t 3"', "leave"),
                        ('network = "moon"', "there is no file"), ('workloads = "x"', "with pbft"),
                        ("repeats =\xa03", "this is not TOML: Invalid value; replace U+00A0"),
                        ('scenario = "at 1 crash r9"', "with pbft")]:
        done = run(*command(f'modes = ["pbft"]\n\n{line}\nwarm = 1\n'))
        need(done.returncode == 2 and f"e.toml:3: {cause}" in done.stderr, f"{line}: {done.stderr}")
    need(not Path("out").exists(), "a refused experiment has written something")


def ready_files(_):
    for path in (ROOT / "perf/experiments").glob("*.txt"):
        Path(path.name).symlink_to(path)
    for path in (ROOT / "perf/experiments").glob("*.toml"):
        for place in [], ["--simulated"]:
            need(" min in " in call(*command(path.read_text(), "--dry-run", *place)), path.name)


def estimates(_):
    """A simulated hour takes seconds if the cores are idle, and hours if they are busy."""
    for load, least, most in [("rates = 20", 1, 2), ('clients = 8\nnetwork = "world"', 1, 2),
                              ("clients = 400", 120, 600)]:
        text = call(*command(f'modes = "pbft"\nrepeats = 1\nseconds = 3600\n{load}\n',
                             "--dry-run", "--simulated"))
        need(least <= int(text.partition(": about ")[2].split()[0]) <= most, text)


def resumes(_):
    words = command('modes = "raft"\nclients = [1, 8]\nrepeats = 1\nseconds = 0.3\nwarm = 0\n')
    call(*words)
    stored = next(Path("out/runs").glob("*.json"))
    need(json.loads(stored.read_text())["programs"]["oskr-cluster"]
         == zlib.crc32(Path(program("oskr-cluster")).read_bytes()), "the program's checksum")
    stored.unlink()
    need(call(*words).count(" #1 ") == 1, "not exactly the missing run was repeated")
    need(Path("out/load.pdf").read_bytes().startswith(b"%PDF"), "no PDF")
    Path("edited").mkdir()
    Path("edited/oskr-sim").symlink_to(program("oskr-sim"))
    words = command('modes = ["simplex", "minimmit"]\nclients = 1\nrepeats = 1\n', "--simulated",
                    "--build", "edited")
    for edit, count in (b"", 2), (b"", 0), (b"x", 2):
        Path("edited/oskr-testbed").write_bytes(Path(program("oskr-testbed")).read_bytes() + edit)
        Path("edited/oskr-testbed").chmod(0o755)
        said = call(*words)
        need(said.count(" #1 ") == count and "needs 5f + 1" in said, said)


def search(_):
    """Ten clients and a round trip of 10 ms allow 1,000 operations per second."""
    call(*command('modes = "unreplicated"\nclients = 10\nrepeats = 1\nseconds = 2\n'
                  'scenario = "delay 5ms"\n[search]\nlatency_ms = 20\nfirst_rate = 100\n',
                  "--simulated"))
    best = max(result["rate"] for result in results() if result["p99_us"] < 20000)
    need(940 <= best <= 1005, f"the search ends at {best}")
    marked = {result["rate"]: "rate" in result["warnings"] for result in results()}
    need(marked[1600] and not marked[best], f"warnings: {marked}")


def cases(_):
    """Options add up, other keys replace, and each size loses its own f replicas."""
    text = ('modes = "pbft"\nclients = 1\noptions = "-b 7"\nscenario = "delay 1ms"\n'
            '[[case]]\nname = "whole"\n[[case]]\nname = "down"\nreplicas = [4, 7]\nclients = 2\n')
    call(*command(text + 'crashed = "f"\noptions = "--window 3"\n', "--simulated"))
    found = set()
    for path in Path("out").glob("*/runs/*.json"):
        one = json.loads(path.read_text())["result"]
        idle = [node["node"] for node in one["node_costs"] if not node["crypto_us_per_op"]]
        found.add((path.parts[1], one["clients"], one["batch"], one["window"] == 3, *idle))
    need(found == {("whole", 1, 7, False), ("down", 2, 7, True, "r3"),
                   ("down", 2, 7, True, "r3", "r6")}, found)
    need("median to commit" in Path("out/down/index.html").read_text(), "no such column")
    need('href="down/index.html"' in Path("out/index.html").read_text(), "no page of all cases")
    for more, name, cause in [("crashed = 2", "d*", "e.toml:11: n = 4 tolerates 1"),
                              ('[[case]]\nname = "down"', "down", "e.toml:12: another case"),
                              ("", "up", "it has whole, down")]:
        done = run(*command(text + more, "--simulated", "--case", name))
        need(done.returncode == 2 and cause in done.stderr, done.stderr)


def warnings_of(name, words, scenario=""):
    Path("s.txt").write_text(scenario)
    said = call(program(name), *words.split(), *["--network", "s.txt"] * bool(scenario),
                "--json", "r.json")
    result = json.loads(Path("r.json").read_text())
    need("WARNING" in said or not set(result["warnings"]) - {"disturbed"}, said)
    return result["warnings"], result


def warns(_, name="oskr-testbed"):
    """Each warning appears with its cause, and goes with its remedy."""
    far = "-m vr --network world --rate 5000 --warm 2 -d 3"
    advice = warnings_of(name, far)[0]["rate"].partition("needs about ")[2]
    found, result = warnings_of(name, f"{far} {advice}")
    need("rate" not in found or ("disturbed" in found and result["throughput"] > 4000), advice)

    # The first requests all arrive at once.
    narrow = "bandwidth 1Mbit r0\nqueue 4KiB r0\ndelay 20ms\n"
    crowd = "-m unreplicated -t 64 -d 0.3 --warm "
    need("dropped" in warnings_of(name, crowd + "0", narrow)[0], "no warning of drops")
    found, result = warnings_of(name, crowd + "1", narrow + "at 1ns queue 1MiB r0\n")
    need(result["dropped"] and "dropped" not in found, "the warm-up's drops were counted")

    inserts = "-m unreplicated -w ycsb-d --records 100 -t 4096 --warm 0 -d 2"
    need("mix" in warnings_of(name, inserts + " --rate 5000 --app-memory 1")[0], "no warning")
    need("mix" not in warnings_of(name, inserts + " --rate 50")[0], "a warning despite room")


def busy_clients(_):
    """One client node handles the replies of seven replicas."""
    words = "-m pbft -f 2 --adaptive -t 2000 --warm 0.01 -d 0.01 --no-coalescing --client-nodes "
    need("clients" in warnings_of("oskr-testbed", words + "1")[0], "no warning")
    need("clients" not in warnings_of("oskr-testbed", words + "8")[0], "a warning with 8 nodes")


def warns_in_real_time(folder):
    warns(folder, "oskr-cluster")


def names(prefix, count):
    return [f"{prefix}{index}" for index in range(count)]


def nodes_on(hosts):
    ours = {pid for name in hosts for pid in ssh_hosts.pids(name)}
    return ours & set(run("pgrep", "-f", "--", "--controlled").stdout.split())


def on_hosts(folder, text, replicas, clients):
    with ssh_hosts.inventory(folder, names("r", replicas), names("c", clients),
                             f"oskr_programs={build()}", "oskr_client_cores=1") as path:
        subprocess.run([*ssh_hosts.inside(), *command(text, "-i", path)], check=True)
        need(not nodes_on(names("r", replicas) + names("c", clients)), "processes are left")
    for result in results():
        ssh_hosts.adds_up(Path("out"), result)
        need(result["bottleneck"]["text"] and result["strain"]["r1"]["batches"], "no bottleneck")
        need(sum(step["throughput"] for step in result["timeline"][-20:]), "no recovery")
    need(("& outage" in Path("out/tables.tex").read_text()) == ("crash" in text), "the outage")
    return results()


def leader_crashes(folder):
    found = on_hosts(folder, 'modes = ["raft", "pbft", "hotstuff2"]\nreplicas = [4, 7]\n'
                     "seconds = 5\n" + CRASH, 7, 3)
    need(sorted(len(result["nodes"]) for result in found) == [7] * 3 + [10] * 3, "nodes")
    for result in found:
        need(result["view_changes"] > 0 and result["events"][0]["t"] > 0.99, "no crash")


def other_hosts(folder):
    """Stored runs belong to the machines and programs, not to their names."""
    Path("bin").mkdir()
    for role in "replica", "client":
        shutil.copy(program(f"oskr-{role}"), "bin")
    with ssh_hosts.inventory(folder, ["r0"], ["c0"], f"oskr_programs={folder}/bin") as path:
        words = ssh_hosts.inside() + command(
            'modes = "unreplicated --app-memory=7 --retry 900"\nclients = 4\nrepeats = 1\n'
            "seconds = 1\nwarm = 0\n", "-i", path)
        for change, count in [("true", 1), ("true", 0), ("echo >>bin/oskr-replica", 1),
                              ("sed -i s/10.77.0.2/10.77.1.2/ ssh", 1)]:
            call("sh", "-c", change)
            for master in filter(Path.is_socket, folder.iterdir()):
                master.unlink()  # Ansible's connection to the former machine
            said = call(*words, timeout=300)
            need(said.count(" #1 ") == count, f"after {change}: {said}")
            need("--app-memory 7" in said and "--retry 900" in said, said)


def restart_and_partition(folder):
    """Progress at the end needs the restarted replica."""
    found = on_hosts(folder, 'modes = ["vr", "nopaxos"]\nclients = 4\nrepeats = 1\nseconds = 9\n'
                     'scenario = """\nat 0.5 crash r2\nat 1 restart crashed\n'
                     'at 6 partition r1 | *\n"""\n', 3, 1)
    need([len(result["events"]) for result in found] == [3, 3], "events")
    for result in found:
        leader, apart, *_ = result["nodes"]
        need(leader["drop_on_purpose"] and apart["drop_on_purpose"], "no frame was dropped")
        # It has missed the operations of the last two seconds, at least.
        missed = sum(step["throughput"] for step in result["timeline"][-20:]) / 10
        need(leader["executed"] - apart["executed"] >= missed, "r1 was not cut off")


def attack_on_schedule(folder):
    result, = on_hosts(folder, 'modes = "pbft --adaptive --view-timeout 2000"\nclients = 4\n'
                       'repeats = 1\nseconds = 6\n'
                       'scenario = """\nat 2 attack leader slow 100ms\nat 4 heal\n"""\n', 4, 1)
    fastest = [min(step["p50_us"] for step in result["timeline"][first:first + 12]
                   if step["throughput"]) for first in (5, 25, 45)]
    need([us > 99000 for us in fastest] == [False, True, False], f"latencies: {fastest}")


def stalled_client(folder):
    """Its readings come late, which distorts the timeline."""
    def readings():
        return any('"latency"' in path.read_text() for path in folder.glob("out/logs/*/c0.jsonl"))

    with ssh_hosts.inventory(folder, ["r0"], ["c0"]) as path:
        runner = subprocess.Popen(ssh_hosts.inside() + command(
            'modes = "unreplicated"\nclients = 4\nrepeats = 1\nseconds = 6\n', "-i", path))
        until("the measurement", readings, 300)
        call("sh", "-c", 'kill -STOP "$@"; sleep 1; kill -CONT "$@"', "sh", *nodes_on(["c0"]))
        need(runner.wait() == 0 and "timeline" in results()[0]["warnings"]["schedule"], "no mark")


def hosts_build(folder):
    """One of two equal hosts builds, and only once. Without optimisation, to save minutes."""
    with ssh_hosts.inventory(folder, ["r0"], ["c0"], "oskr_system=false",
                             "oskr_builds={{ inventory_hostname }}",
                             "oskr_meson_options=-Dnonsense=1") as path:
        words = ssh_hosts.inside() + command('modes = "unreplicated"\nclients = 4\nrepeats = 1\n'
                                             "seconds = 1\n", "-i", path, "--fresh")
        done = run(*words, timeout=300)
        need(done.returncode == 1 and "nonsense" in done.stderr, done.stderr)
        path.write_text(path.read_text().replace("-Dnonsense=1",
                                                 "--buildtype=plain -Dc_args=-DCURVE_COMPACT"))
        for builds in True, False:
            done = run(*words, timeout=800)
            need(done.returncode == 0 and ("building" in done.stderr) == builds, done.stderr)
    need([path.parts[0] for path in Path().glob("*/*/build")] == ["r0"], "who has built")


def interruption_and_lost_host(folder):
    hosts = names("r", 4)
    with ssh_hosts.inventory(folder, hosts, ["c0"]) as path:
        words = ssh_hosts.inside() + command('modes = "raft"\nclients = 4\nrepeats = 2\n'
                                             "seconds = 3\n", "-i", path)
        first = subprocess.Popen(words)
        until("the second run", lambda: results() and nodes_on(["c0"]), 600)
        first.send_signal(signal.SIGINT)
        need(first.wait() != 0 and not nodes_on([*hosts, "c0"]), "processes are left")
        kept = results()
        second = subprocess.Popen(words)
        until("the second run again", lambda: nodes_on(["c0"]), 600)
        ssh_hosts.power_off("r1")
        need(second.wait() == 0, "the spare host was not used")
    need(results()[:-1] == kept and "r1" in results()[-1]["warnings"]["hosts"], "not resumed")


if __name__ == "__main__":
    stories.main([mistakes, ready_files, estimates, resumes, search, warns, busy_clients,
                  warns_in_real_time, leader_crashes, restart_and_partition, attack_on_schedule,
                  stalled_client, hosts_build, interruption_and_lost_host, cases, other_hosts])
