#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Short runs of oskr-cluster as its users make them: each must end with exit
status 0, with operations, and without a single error.

    e2e_cluster.py BUILD [STORY...]

Stories that the machine cannot play (hugepages, a second CPU, an ordinary user)
are skipped and named.
"""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from clusters import stories
from clusters.checks import Failed, Skipped, enough, need, stretched
from clusters.programs import program

NO_HUGE = ["--no-huge", "--no-shconf", "-m", "512", "--no-pci"]
MODES = ["unreplicated", "unreplicated-signed", "pbft"]
NOBODY = 65534
TIMEOUT_S = 300
SLOW = os.environ.get("ASAN_OPTIONS") is not None
# What a run measures and warms up that has to give some operations, and no more.
SECONDS, WARM = (0.3, 0.1) if SLOW else (0.2, 0.05)
TIMES = ("-d", "--warm", "--kill-leader-at", "--restart-at")
FIELDS = """
protocol n f instances lcores clients batch adaptive profile auth request_auth reply_auth
app workload seconds operations throughput p50_us p90_us p99_us p999_us max_us mean_us
errors retransmissions view_changes cpu_us_per_op client_busy replica_busy
""".split()


def hugepages_free():
    try:
        with open("/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages",
                  encoding="ascii") as file:
            return int(file.read())
    except OSError:
        return 0


def need_cpus(count):
    if len(os.sched_getaffinity(0)) < count:
        raise Skipped(f"fewer than {count} CPUs")


def cpus(count):
    return ",".join(str(cpu) for cpu in sorted(os.sched_getaffinity(0))[:count])


def command(eal, ours, before=()):
    words = list(before) + [program("oskr-cluster")]
    if eal:
        words += list(eal) + [f"--file-prefix=oskr-e2e-{os.getpid()}", "--"]
    return words + list(ours)


def run(ours, eal=(), before=(), seconds=SECONDS):
    """Runs to the end and returns the JSON object."""
    return run_shown(ours, eal, before, seconds)[0]


def run_shown(ours, eal=(), before=(), seconds=SECONDS):
    """Runs to the end and returns the JSON object, and what was printed."""
    path = "out.json"
    ours = ["-d", str(seconds), "--warm", str(WARM), "--json", path] + ours
    ours = [str(stretched(float(word))) if option in TIMES else word
            for option, word in zip([""] + ours, ours)]
    words = command(eal, ours, before)
    done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    tail = " | ".join((done.stdout + done.stderr).splitlines()[-12:])
    ended = f"{' '.join(words)}: exit status {done.returncode}: {tail}"
    need(os.path.exists(path) and os.path.getsize(path) > 0, ended)
    with open(path, encoding="utf-8") as file:
        result = json.load(file)
    os.unlink(path)
    need(result["errors"] == 0, f"{' '.join(words)}: {result['errors']} errors")
    enough(result["operations"] > 0, f"{' '.join(words)}: no operations")
    need(done.returncode == 0, ended)
    need("throughput" in done.stdout, "no summary")
    need("hugepages reported" not in done.stderr, "a warning of EAL's that means nothing")
    return result, done.stdout + done.stderr


def one_lcore(folder):
    for mode in MODES:
        result = run(["-m", mode], NO_HUGE + ["-l", cpus(1)])
        need(result["lcores"] == 1, "not one lcore")


def two_lcores(folder):
    need_cpus(2)
    for mode in MODES:
        result = run(["-m", mode, "-t", "64"], NO_HUGE + ["-l", cpus(2)])
        need(result["lcores"] == 2, "not two lcores")


def shared_lcores(folder):
    need_cpus(2)
    for mode in MODES:
        result = run(["-m", mode], NO_HUGE + ["--lcores", f"(0-3)@({cpus(2)})"])
        need(result["lcores"] == 4, "not four lcores")
    result = run(["-m", "unreplicated", "-t", "16"], NO_HUGE + ["--lcores", f"(0-5)@({cpus(2)})"])
    need(result["instances"] == 2, "six lcores did not scale the replica")


def helping_lcores(folder):
    need_cpus(2)
    for mode in ("unreplicated", "pbft"):
        result = run(["-m", mode, "--profile", "paranoid", "-t", "16", "--helpers", "2",
                      "--signatures", "library"],
                     NO_HUGE + ["--lcores", f"(0-3)@({cpus(2)})"], seconds=1 if SLOW else 0.4)
        need(result["helpers"] == 2 and len(result["lcores_busy"]) == 4, "not two helpers")
        enough(result["helper_jobs"] > 0, f"{mode}: helpers did nothing")
        need(all(node["lcore"] < 2 for node in result["nodes"]), "a helper serves a node")


def idle_lcores_help(folder):
    """Each other, where each has a CPU and nobody said that none shall help."""
    need_cpus(2)
    signed = ["-m", "pbft", "--profile", "paranoid", "-t", "4", "--signatures", "library"]
    shared = ["--lcores", f"(0-3)@({cpus(2)})"]
    # By itself an lcore helps nobody while other programs want its CPU.
    result = run([*signed, "--idle", "poll"], NO_HUGE + ["-l", cpus(2)])
    enough(result["helpers"] == 0 and result["helper_jobs"] > 0, "idle lcores did not help")
    need(result["signature_us"] > 1 and result["verification_us"] > 1, "signatures take no time")
    result = run([*signed, "--helpers", "0"], NO_HUGE + ["-l", cpus(2)])
    need(result["helper_jobs"] == 0, "they helped though nobody should")
    result = run(signed, NO_HUGE + shared)
    need(result["helper_jobs"] == 0, "lcores that share CPUs helped each other")
    result = run(["-m", "pbft", "--profile", "fast"], NO_HUGE + ["-l", cpus(2)])
    need(result["signature_us"] == 0 and result["verification_us"] == 0,
         "signatures where there are none")


def pillars(folder):
    """Replicas of several lcores: shared, alone, without and with a restart."""
    need_cpus(2)
    for mode in ["unreplicated", "pbft", "hotstuff"]:
        for lcores in [["-l", cpus(2)], ["--lcores", f"(0-4)@({cpus(2)})"]]:
            result = run(["-m", mode, "-t", "64", "--instances", "4", "--pillars", "2"],
                         NO_HUGE + lcores)
            need(result["instances"] == 4, "not four instances")
    run(["-m", "pbft", "--instances", "3", "--pillars", "3", "-w", "echo:3000/3000"],
        NO_HUGE + ["-l", cpus(1)], seconds=0.5)
    run(["-m", "pbft", "--pillars", "1", "-w", "ycsb-a", "--records", "1000", "--read-only"],
        NO_HUGE + ["-l", cpus(2)], seconds=0.5)
    result = run(["-m", "pbft", "-t", "32", "--instances", "4", "--pillars", "2",
                  "--view-timeout", "500", "--kill-leader-at", "0.5", "--restart-at", "1.2"],
                 NO_HUGE + ["-l", cpus(2)], seconds=2.5)
    enough(result["view_changes"] > 0, "nobody took the leader's place")


def own_choice(folder):
    """Of lcores by a word of ours; DPDK's arguments by the program itself are in many a story."""
    need(run(["-m", "unreplicated", "--cores", "one"])["lcores"] == 1, "not one lcore")


def hugepages(folder):
    if os.geteuid() != 0 or hugepages_free() < 300:
        raise Skipped("no free hugepages, or not root")
    run(["-m", "unreplicated"], ["--no-pci", "--in-memory", "-l", cpus(1)])
    need(hugepages_free() >= 300, "hugepages are not given back")


def ordinary_user(folder):
    if os.geteuid() != 0 or shutil.which("setpriv") is None:
        raise Skipped("not root, or no setpriv: the other stories run as an ordinary user")
    before = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--"]
    os.chmod(folder, 0o711)
    own = os.path.join(folder, "nobody")
    os.mkdir(own, 0o700)
    os.chown(own, NOBODY, NOBODY)
    copied = os.path.join(own, "oskr-cluster")
    shutil.copy(program("oskr-cluster"), copied)
    os.chown(copied, NOBODY, NOBODY)
    path = os.path.join(own, "out.json")
    for eal in ([], NO_HUGE + ["-l", cpus(1), "--"]):
        words = before + [copied] + eal + ["-m", "unreplicated", "-d", "0.3", "--warm", "0.1",
                                           "--json", path]
        done = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT_S,
                              check=False, cwd=own)
        need(done.returncode == 0, f"exit status {done.returncode}: {done.stderr[-500:]}")
        with open(path, encoding="utf-8") as file:
            need(json.load(file)["errors"] == 0, "errors")


def authentication(folder):
    """Each way of each direction, and each profile."""
    for request, reply in (("none", "batch"), ("mac", "sign"), ("sign", "mac"), ("mac", "none")):
        result = run(["-m", "unreplicated", "--request-auth", request, "--reply-auth", reply])
        need(result["request_auth"] == request, f"requests are not by {request}")
        need(result["reply_auth"] == reply, f"replies are not by {reply}")
    for profile, request, reply in (("fast", "mac", "mac"), ("seed", "none", "sign"),
                                    ("paranoid", "sign", "sign")):
        result = run(["-m", "unreplicated", "--profile", profile])
        need(result["profile"] == profile, profile)
        need((result["request_auth"], result["reply_auth"]) == (request, reply), f"{result}")
    need(run(["-m", "unreplicated-signed"])["reply_auth"] == "sign", "replies are not signed")


def echo(folder):
    for size in ("0/1", "64/64", "1/65536", "65536/1"):
        run(["-m", "unreplicated", "-t", "8", "-w", f"echo:{size}"])
    run(["-m", "unreplicated", "-t", "2", "-w", "echo:1048576/1048576"], seconds=1)
    run(["-m", "unreplicated-signed", "-t", "2", "-w", "echo:1048576/1048576"], seconds=1)
    result = run(["-m", "pbft", "-t", "8", "-w", "echo:512/8", "--pack", "16", "--replies", "one"])
    need(result["operations"] % 16 == 0, "a pack is not counted whole")


def large_batches_on_disk(folder):
    words = ("-m unreplicated -t 8 --pack 1024 -w echo:1020/8 --batch-mib 8 --mtu 9000 "
             "--batch-timeout 1000000 --retry 20000 --rate 16000 --data data").split()
    for _ in range(2):
        need(run(words, seconds=6)["batch_effective_max"] == 8, "a batch is not of 8 MiB")
    for more, reason in (("--batch-mib 9 --data other", "8 or less"),
                         ("--batch-mib 2 --serve other", "not for a service"),
                         ("--replies one --serve other", "not for a service"),
                         ("--pack 2 --history other", "--pack does not fit")):
        done = subprocess.run(command((), ["-m", "pbft", *more.split()]), capture_output=True,
                              text=True, timeout=TIMEOUT_S, check=False)
        need(done.returncode == 2 and reason in done.stderr, f"{more}: {done.stderr}")


def ycsb(folder):
    for letter in "abcdef":
        result = run(["-m", "unreplicated", "-w", f"ycsb-{letter}", "--records", "2000"])
        need(result["loaded"] == 2000, f"ycsb-{letter}: {result['loaded']} records loaded")


def lost_frames(folder):
    for extra in (["-t", "64"], ["-t", "16", "-w", "ycsb-a", "--records", "500"]):
        result = run(["-m", "unreplicated", "--drop", "0.1", "--retry", "2"] + extra)
        enough(result["retransmissions"] > 0, "nothing was sent again")


def open_loop(folder):
    rate = 20000 // stretched(1)
    result = run(["-m", "unreplicated", "--rate", str(rate), "-t", "256"], seconds=0.5)
    enough(0.75 < result["throughput"] / rate < 1.25, f"{result['throughput']} of {rate} ops/s")


def many_clients(folder):
    for mode in MODES:
        result = run(["-m", mode, "-t", "10000"], seconds=1)
        need(result["clients"] == 10000, "not 10,000 clients")


def small_batches_take_little_memory(folder):
    """Each slot has room for 1 MiB. On large pages, 250 batches in each log would take 1,000."""
    words = "-m autobahn --adaptive -t 200 --pack 16 -w echo:512/8 --rate 2000 -d 3"
    with subprocess.Popen([program("oskr-cluster"), *NO_HUGE, "--", *words.split(), "--idle",
                           "sleep"], stdout=subprocess.DEVNULL) as child:
        _, status, usage = os.wait4(child.pid, 0)
    need(status == 0 and (SLOW or usage.ru_maxrss < 700 << 10), f"{status}, {usage.ru_maxrss} KiB")


def memory_available_mib():
    with open("/proc/meminfo", encoding="ascii") as file:
        return int(re.search(r"MemAvailable:\s+(\d+)", file.read()).group(1)) >> 10


def memory_as_needed(folder):
    # Packets of more than the 512 MiB that are asked for else: chosen so, not told too late.
    if memory_available_mib() < 4096:
        raise Skipped("less than 4 GiB of memory")
    run(["-m", "unreplicated", "-t", "40000", "--mtu", "9216", "--rate", "20000"], seconds=1)


def protocol_figures(folder):
    result, shown = run_shown(["-m", "pbft", "-t", "16"])
    need("protocol    " in shown and "executed seq" in shown, f"no protocol's figures: {shown}")
    replicas = [node for node in result["nodes"] if node["role"] == "replica"]
    need(len(replicas) == 4, f"{len(replicas)} replicas")
    for node in replicas:
        enough(node["protocol"]["executed_seq"] > 0, f"nothing executed: {node['protocol']}")
    clients = [node for node in result["nodes"] if node["role"] == "client"]
    need(all("executed_seq" not in node.get("protocol", {}) for node in clients),
         "a client shows a replica's figures")
    need("f = 1" in shown and "n = 4" in shown, "n and f are not shown")
    result, shown = run_shown(["-m", "unreplicated"])
    need("f = " not in shown and result["f"] == 0, "faults where nothing is replicated")


def options_of_replication(folder):
    for extra in (["--tentative"], ["--read-only", "-w", "ycsb-b", "--records", "500"],
                  ["--watch-primary"], ["--checkpoint-interval", "8"],
                  ["--instances", "4", "--leader-offset", "0"],
                  ["--tentative", "--read-only", "-w", "ycsb-a", "--records", "500"]):
        result = run(["-m", "pbft", "-t", "16", "--view-timeout", "1000"] + extra)
        need(result["tentative"] == ("--tentative" in extra), "tentative")
        need(result["read_only"] == ("--read-only" in extra), "read_only")
        need(result["watch_primary"] == ("--watch-primary" in extra), "watch_primary")
        need(result["view_timeout_ms"] == 1000, "view_timeout_ms")
        leaders = sum(node.get("protocol", {}).get("proposals", 0) > 0 for node in result["nodes"])
        need(leaders == 1, f"{leaders} leaders")
    need(result["checkpoint_interval"] == 128, "checkpoint_interval")
    result = run(["-m", "pbft", "-t", "16", "--view-timeout", "1000", "--instances", "4"])
    leaders = sum(node.get("protocol", {}).get("proposals", 0) > 0 for node in result["nodes"])
    need(leaders == 4, f"{leaders} leaders of four instances")


# What a killed leader may cost: the view's timeout and a client's retry, and the machine's mood.
VIEW_TIMEOUT_MS = 1000 if SLOW else 250
GAP_MS_MAX = 8 * VIEW_TIMEOUT_MS


def crash_of(ours, seconds):
    """A run whose leader is killed: the JSON's object of that, and what was printed."""
    extra = ["-t", "16", "--view-timeout", str(stretched(VIEW_TIMEOUT_MS))]
    result, shown = run_shown(["-m", "pbft"] + extra + ours, seconds=seconds)
    crash = result["crash"]
    enough(crash["replica"] == 0 and crash["view_before"] == 0, f"not the leader: {crash}")
    need(crash["view_after"] > 0 and crash["operations_lost"] == 0, f"{crash}")
    enough(crash["gap_ms"] <= stretched(GAP_MS_MAX), f"no answer for {crash['gap_ms']} ms")
    need(crash["gap_ms"] >= 1, f"a leader that nobody missed: {crash}")
    enough(crash["recovered_ms"] is not None, f"the throughput did not come back: {shown}")
    need("replica 0, primary of view 0, is killed" in shown, f"no line of the kill: {shown}")
    need("0 operations lost" in shown, f"not in the summary: {shown}")
    need("leaves view 0" in shown and "enters view 1" in shown, f"no notes: {shown}")
    need(result["nodes"][0]["drop_down"] > 0, "the dead replica's frames are not counted")
    return crash, shown


def killed_leader(folder):
    crash, shown = crash_of(["--kill-leader-at", "0.5"], 2)
    need(crash["restarted_s"] is None and not crash["caught_up"], f"{crash}")
    enough(abs(crash["killed_s"] / stretched(1) - 0.5) < 0.5, f"killed at {crash['killed_s']}")
    need("restarted" not in shown, shown)


def restarted_leader(folder):
    at = (1, 2, 5) if SLOW else (0.5, 1.2, 3)
    crash, shown = crash_of(["--kill-leader-at", str(at[0]), "--restart-at", str(at[1])], at[2])
    enough(abs(crash["restarted_s"] / stretched(1) - at[1]) < 0.5,
           f"restarted at {crash['restarted_s']}")
    enough(crash["caught_up"] and crash["caught_up_ms"] >= 0, f"did not catch up: {shown}")
    for text in ("replica 0 starts anew", "replica 0 has caught up", "has caught up with"):
        need(text in shown, f"'{text}' is not shown: {shown}")


def linearizable(path, *options):
    """oskr-linear's words on a history, which must be linearizable."""
    done = subprocess.run(["oskr-linear", *options, path], capture_output=True, text=True,
                          timeout=TIMEOUT_S, check=False)
    need(done.returncode == 0, f"not linearizable: {done.stdout[-500:]}{done.stderr[-500:]}")
    return done.stdout


def reads_linearizable(folder):
    """Reads beside the order, among writes: the witness finds a place for each of them."""
    path = os.path.join(folder, "history")
    for workload in ("ycsb-a", "ycsb-e"):
        run(["-m", "pbft", "--read-only", "-w", workload, "--records", "200", "-t", "16",
             "--history", path])
        said = linearizable(path, "--check", "witness")
        placed = int(re.search(r"(\d+) reads placed", said).group(1))
        enough(placed >= 20, f"{workload}: only {placed} reads had to be placed: {said}")


def fields_linearizable(folder):
    """YCSB's own records: each workload is answered rightly, and both checkers accept it."""
    path = os.path.join(folder, "fields")
    for mode, workload in (("unreplicated", "ycsb-f"), ("pbft", "ycsb-a"), ("pbft", "ycsb-e")):
        result, shown = run_shown(["-m", mode, "-w", workload, "--fields", "10", "--records", "100",
                                   "-t", "8", "--rate", "4000", "--history", path])
        need("10 fields of 100 bytes" in shown, f"no word of the records' shape: {shown}")
        need(result["fields"] == 10 and result["record_size"] == 1000, "fields in the JSON")
        need(result["record_shape"] == "fields" and result["not_found"] == 0, "shape in the JSON")
        said = linearizable(path)
        enough(int(re.search(r"(\d+) operations replayed", said).group(1)) > 1000, said)
    result, shown = run_shown(["-m", "unreplicated", "-w", "ycsb-a", "--records", "100"])
    need("one value of 100 bytes" in shown and result["record_shape"] == "value", shown)


def killed_leader_linearizable(folder):
    path = os.path.join(folder, "history")
    crash_of(["--kill-leader-at", "0.5", "--restart-at", "1.2", "-w", "ycsb-a", "--records", "200",
              "--rate", "4000", "--history", path], 3)
    linearizable(path)


def pillars_linearizable(folder):
    path = os.path.join(folder, "pillars")
    crash_of(["--kill-leader-at", "0.5", "--restart-at", "1.2", "-w", "ycsb-a", "--records", "200",
              "--instances", "4", "--pillars", "2", "--rate", "4000", "--history", path], 3)
    linearizable(path)


def lcores_alone_give_instances(folder):
    """A restarted replica's instances resume from their bookmarks in the state that one fetches."""
    for mode, last in ("raft", 11), ("mysticeti", 14):
        path = os.path.join(folder, mode)
        result = run(["-m", mode, "-t", "16", "--adaptive", "--request-auth", "none",
                      "--view-timeout", str(stretched(VIEW_TIMEOUT_MS)), "--kill-leader-at", "0.3",
                      "--restart-at", "1.2", "--checkpoint-interval", "16", "-w", "ycsb-a",
                      "--records", "200", "--rate", "1000", "--history", path],
                     NO_HUGE + ["--lcores", f"(0-{last})@({cpus(2)})"], seconds=2.5)
        need(result["instances"] == 2, f"{mode}: {result['instances']} instances")
        need(len(result["node_costs"][1]["parts_us_per_op"]) == 3, f"{mode}: not two pillars")
        need(result["crash"]["operations_lost"] == 0, f"{mode}: {result['crash']}")
        enough(result["crash"]["caught_up"], f"{mode}: {result['crash']}")
        linearizable(path)


def helpers_hash(folder):
    """With more than one helper, each hashes the requests that it verifies."""
    result = run(["-m", "minbft-simulated", "-t", "200", "--adaptive", "--helpers", "3"],
                 NO_HUGE + ["--lcores", f"(0-3)@({cpus(2)})"], seconds=1)
    need(not any(node.get("drop_unproven") for node in result["nodes"]), "signatures fail")


def json_fields(folder):
    result = run(["-m", "unreplicated-signed", "-t", "7"])
    missing = [field for field in FIELDS if field not in result]
    need(not missing, f"missing in the JSON: {' '.join(missing)}")
    need(result["protocol"] == "unreplicated-signed" and result["clients"] == 7, "wrong fields")
    need(result["quorum"] == result["reply_quorum"] == 1, "wrong quorums")
    need(0 < result["p50_us"] <= result["p90_us"] <= result["p99_us"] <= result["p999_us"],
         "percentiles do not ascend")
    need(result["p999_us"] <= result["max_us"] * 1.01, "a percentile above the maximum")
    rate = result["operations"] / result["seconds"]
    need(abs(rate - result["throughput"]) < 0.01 * rate, "throughput is not operations a second")
    need(0 <= result["client_busy"] <= 1 and 0 <= result["replica_busy"] <= 1, "busy shares")


def costs_per_operation(folder):
    """Counts that follow from the protocols, and CPU times that add up."""
    eal = NO_HUGE + ["-l", cpus(1)]
    calm = ["-t", "1", "--retry", "2000"]
    # NOPaxos: a request, its multicast to three replicas, and three replies.
    for mode, delays, messages in (("unreplicated", 2, 2), ("nopaxos", 3, 7)):
        result, shown = run_shown(["-m", mode] + calm, eal)
        slack = 20 / result["operations"]
        need(result["message_delays"] == delays and not result["simulated"], f"{mode}: delays")
        enough(messages - slack < result["messages_per_op"] < 1.1 * messages + 5 * slack,
               f"{mode}: {result['messages_per_op']} messages")
        need(result["bytes_per_op"] >= (42 + 64) * result["messages_per_op"], f"{mode}: bytes")
        need(result["macs_per_op"] > 4 - slack, f"{mode}: {result['macs_per_op']} MACs")
        need((result["departure"] or "") in shown and "busiest" in shown, f"{mode}: summary")
        times = {node["node"]: node["us_per_op"] for node in result["node_costs"]}
        servers = {name: us for name, us in times.items() if name[0] != "c"}
        need(servers[result["busiest_node"]] == result["busiest_us_per_op"]
             == max(servers.values()), f"{mode}: not the busiest")
        roles = result["replica_us_per_op"] * result["n"] + result["sequencer_us_per_op"]
        need(abs(sum(servers.values()) - roles) < 0.01 * roles, f"{mode}: CPU times differ")
        need([step["t"] for step in result["timeline"]]
             == [i / 10 for i in range(round(stretched(SECONDS) * 10))], f"{mode}: steps")
        need(any(step["p50_us"] for step in result["timeline"]), f"{mode}: an empty timeline")
    result = run(["-m", "pbft", "--instances", "2", "--pillars", "2"], eal)
    replicas = sum(node["us_per_op"] for node in result["node_costs"] if node["node"][0] == "r")
    need(abs(replicas / 4 / result["replica_us_per_op"] - 1) < 0.01, "pillars are left out")


def hgrm(folder):
    path = os.path.join(folder, "out.hgrm")
    result = run(["-m", "unreplicated", "--hgrm", path])
    with open(path, encoding="ascii") as file:
        lines = file.read().splitlines()
    rows = [line.split() for line in lines if re.match(r"\s*[0-9.]+\s+[0-9.]+\s+[0-9]+", line)]
    enough(len(rows) > 5, "no rows in the .hgrm file")
    need(int(rows[-1][2]) == result["operations"], "the .hgrm file counts other operations")
    percentiles = [float(row[1]) for row in rows]
    need(percentiles == sorted(percentiles) and percentiles[-1] == 1, "percentiles")


def start(seconds, extra=(), eal=(), mode="unreplicated"):
    words = command(eal, ["-m", mode, "-d", str(seconds), "--warm", "0"] + list(extra))
    return subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def wait_for_line(process, text):
    """Until the line that tells of the first second."""
    for line in process.stdout:
        if text in line:
            return
    raise Failed(f"ended before '{text}': {process.stderr.read()[-500:]}")


def interrupted(folder):
    path = os.path.join(folder, "interrupted.json")
    process = start(3600, ["--json", path])
    wait_for_line(process, "ops/s")
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=TIMEOUT_S)
    need(process.returncode == 0, f"SIGINT: exit status {process.returncode}: {err[-500:]}")
    need("throughput" in out and "interrupted" in out, "SIGINT: no summary")
    with open(path, encoding="utf-8") as file:
        result = json.load(file)
    need(result["interrupted"] and result["errors"] == 0, "SIGINT: wrong results")


def interrupted_twice(folder):
    # Nothing is answered any more when nine frames in ten are lost: the end takes its time.
    process = start(3600, ["--drop", "0.9", "--retry", "60000", "-t", "1000"])
    wait_for_line(process, "ops/s")
    process.send_signal(signal.SIGINT)
    time.sleep(0.3)
    need(process.poll() is None, "ended though answers are missing")
    process.send_signal(signal.SIGINT)
    out, _ = process.communicate(timeout=TIMEOUT_S)
    need("throughput" not in out, "the second SIGINT does not end it at once")
    need(process.returncode != 0, "the second SIGINT ends with status 0")


def runtime_folder():
    if os.geteuid() == 0:
        return "/var/run"
    given = os.environ.get("XDG_RUNTIME_DIR", "")
    return given if os.access(given, os.W_OK | os.X_OK) else f"/tmp/oskr-{os.geteuid()}"


def ask(connection, text):
    connection.send(text.encode())
    return json.loads(connection.recv(65536).decode())


def ask_all(connection, command):
    """All parts of an answer that may be too long for one."""
    part = ask(connection, command)[command]
    rows = dict(part)
    while "next" in part:
        asked = f"{command},{part['next']}"
        part = ask(connection, asked)[command]
        rows.update(part)
    return rows


def telemetry(folder):
    for mode in ("unreplicated", "pbft"):
        telemetry_of(mode)


def pool_is_shown(stats):
    size, free, used, least = (stats[f"pool_oskr/{name}"]
                               for name in ("size", "available", "used", "available_min"))
    # Envelopes that lie ready are taken all the time, and a run that works has buffers left.
    need(free + used == size and 0 < used < size, f"pool: {free} + {used} of {size}")
    need(0 < least < size, f"pool: the low-water mark is {least} of {size}")


def telemetry_of(mode):
    eal = NO_HUGE + ["-l", cpus(1)]
    process = start(3600, eal=eal, mode=mode)
    try:
        wait_for_line(process, "ops/s")
        path = f"{runtime_folder()}/dpdk/oskr-e2e-{os.getpid()}/dpdk_telemetry.v2"
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
            connection.settimeout(10)
            connection.connect(path)
            need("pid" in json.loads(connection.recv(65536).decode()), "no greeting")
            commands = ask(connection, "/")["/"]
            need("/oskr/info" in commands and "/oskr/stats" in commands, f"{commands}")
            info = ask(connection, "/oskr/info")["/oskr/info"]
            need(info["protocol"] == mode and info["clients"] == 64, f"{info}")
            need(("f" in info) == (mode == "pbft"), f"{info}")
            first = ask_all(connection, "/oskr/stats")
            time.sleep(stretched(0.2))
            second = ask_all(connection, "/oskr/stats")
        growing = ["client_0/completed", "replica_0/executed", "lcore_0/busy_cycles"]
        if mode == "pbft":
            growing += ["replica_3/protocol/executed_seq", "replica_0/protocol/proposals"]
            need("replica_1/transfer_begun" in first, "no counters of state transfer")
        for name in growing:
            enough(0 < first[name] < second[name], f"{name} does not grow")
        need("replica_0/drop_frame_short" in first, "no reasons for drops")
        pool_is_shown(first)
        pool_is_shown(second)
        need(second["pool_oskr/available_min"] <= first["pool_oskr/available_min"],
             "a low-water mark rises")
    finally:
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=TIMEOUT_S)
    need(process.returncode == 0, f"exit status {process.returncode}")


def rss_kib(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(r"VmRSS:\s+(\d+)", file.read()).group(1))


def traced(folder):
    """DPDK's recorder has a view change, commits and checkpoints."""
    with tempfile.TemporaryDirectory() as place:
        run(["-m", "pbft", "--kill-leader-at", "0.3", "--view-timeout", "50"], seconds=1,
            eal=NO_HUGE + ["-l", cpus(1), "--trace=oskr.*", f"--trace-dir={place}"])
        shown = subprocess.run(["babeltrace2", place], capture_output=True, text=True,
                               check=False, timeout=TIMEOUT_S)
    if "precondition not satisfied" in shown.stderr:
        raise Skipped("babeltrace2 2.1 aborts on the traces of DPDK")
    need(shown.returncode == 0, f"babeltrace2: {shown.stderr[-300:]}")
    commits = re.findall(r"oskr\.replica\.commit: .* replica = (\w+), position = (\w+)",
                         shown.stdout)
    need({int(replica, 16) for replica, _ in commits} == {0, 1, 2, 3}, "not all replicas commit")
    positions = [int(position, 16) for replica, position in commits if replica == "0x1"]
    need(positions == sorted(positions) and positions[-1] > 10, f"positions {positions[-5:]}")
    enough(re.search(r"oskr\.replica\.checkpoint: .* stable = 0x[1-9a-f]", shown.stdout),
           "no checkpoint")
    need(re.search(r"oskr\.node\.note: .* who = \"replica\", .* text = \"enters view",
                   shown.stdout), "no view change")


def memory_is_constant(folder):
    """Of three that run at once: it is their memory that is looked at, not their speed."""
    extras = (["-t", "1000"], ["-t", "8", "-w", "echo:30000/30000"],
              ["-w", "ycsb-f", "--records", "2000"])
    processes = [start(3600, extra + ["--idle", "yield"]) for extra in extras]
    try:
        for process in processes:
            wait_for_line(process, "run ")
        time.sleep(stretched(0.5))
        first = [rss_kib(process.pid) for process in processes]
        time.sleep(stretched(1.5))
        second = [rss_kib(process.pid) for process in processes]
    finally:
        for process in processes:
            process.send_signal(signal.SIGINT)
        for process in processes:
            process.communicate(timeout=TIMEOUT_S)
    for i, extra in enumerate(extras):
        need(processes[i].returncode == 0, f"{extra}: exit status {processes[i].returncode}")
        growth = second[i] - first[i]
        enough(growth < (65536 if SLOW else 1024), f"{extra}: grew by {growth} KiB")


if __name__ == "__main__":
    stories.main([one_lcore, two_lcores, shared_lcores, helping_lcores, idle_lcores_help, pillars,
                  own_choice, hugepages, ordinary_user, authentication, echo, ycsb, lost_frames,
                  open_loop, many_clients, memory_as_needed, protocol_figures,
                  options_of_replication, fields_linearizable, killed_leader, restarted_leader,
                  killed_leader_linearizable, pillars_linearizable, reads_linearizable, json_fields,
                  hgrm, interrupted, interrupted_twice, telemetry, traced, memory_is_constant,
                  costs_per_operation, large_batches_on_disk, small_batches_take_little_memory,
                  lcores_alone_give_instances, helpers_hash])
