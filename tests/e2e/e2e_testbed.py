#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""oskr-testbed against arithmetic. All time is virtual, so nothing depends on the machine.

    e2e_testbed.py BUILD [STORY...]
"""
from __future__ import annotations

import copy
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from clusters import stories
from clusters.programs import build, is_sanitized

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT_S = 300
BURSTS = (1, 2, 3, 4, 8, 12, 16, 32, 64)
BUILT_IN = json.loads((ROOT / "perf/testbed/costs.json").read_text(encoding="utf-8"))
# Every pair of nodes is 10 ms apart, one way.
UNIFORM = "regions a\nrtt a a 20ms\n"
US4 = (ROOT / "perf/experiments/us4.txt").read_text(encoding="utf-8")
UNSIGNED = "--request-auth none --reply-auth none"


def costs(sign: int = 0, verify: int = 0, mac: int = 0, **engine: float) -> dict[str, Any]:
    """Everything is free but what is named; a burst is no cheaper than its jobs."""
    def table(ns: int) -> list[int]:
        return [ns * count for count in BURSTS]

    return {"machine": "an abacus", "cache_bytes": 0,
            "engine": {**dict.fromkeys(BUILT_IN["engine"], 0), **engine},
            "symmetric": {**dict.fromkeys(BUILT_IN["symmetric"], table(0)), "mac": table(mac)},
            "signatures_auto": "portable",
            "signatures": {"portable": {"share": 1, "share_max": 1, "sign": table(sign),
                                        "verify": table(verify)}}}


class Rig:
    def __init__(self, build: Path, folder: Path) -> None:
        self.build = build
        self.folder = folder

    def run(self, words: str, charged: object, scenario: str = "", status: int = 0) -> str:
        """`charged` is the costs file, as text or as its value."""
        files = {"costs": charged if isinstance(charged, str) else json.dumps(charged),
                 "network": scenario}
        command = [str(self.build / "oskr-testbed")]
        for name, text in files.items():
            if text:
                (self.folder / name).write_text(text, encoding="utf-8")
                command += [f"--{name}", name]
        done = subprocess.run([*command, *words.split()], capture_output=True, text=True,
                              timeout=TIMEOUT_S, check=False, cwd=self.folder)
        assert done.returncode == status, (words, done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout + done.stderr

    def result(self, words: str, charged: object, scenario: str = "", status: int = 0) -> Any:
        self.run(f"{words} --json out.json", charged, scenario, status)
        return json.loads((self.folder / "out.json").read_text(encoding="utf-8"))

    def modes(self) -> Any:
        return json.loads(self.run("--modes=json", ""))


def where_all_propose(rig: Rig) -> list[str]:
    return [mode["name"] for mode in rig.modes() if {"dag", "lanes"} & set(mode["flags"])]


def near(value: float, expected: float, share: float = 0.02) -> None:
    assert abs(value - expected) <= share * expected, (value, expected)


def idle_latency_is_each_modes_message_delays(rig: Rig) -> None:
    for mode in rig.modes():
        result = rig.result(f"-m {mode['name']} -t 1 --rate 2 --warm 1 -d 2", costs(), UNIFORM)
        assert abs(result["p50_us"] - 10000 * result["message_delays"]) < 1000, \
            (mode["name"], result["p50_us"])


def the_commit_precedes_the_reply(rig: Rig) -> None:
    """Raft's followers execute later than its leader, and must not count."""
    for mode, delays in ("unreplicated", 1), ("raft", 3), ("pbft", 4):
        result = rig.result(f"-m {mode} -t 8 --rate 4 --warm 1 -d 2", costs(), UNIFORM)
        near(result["commit_p50_us"], 10000 * delays)
        near(result["commit_p99_us"], 10000 * delays)
        assert abs(result["arrival_p50_us"] - 10000 * (delays - 1)) < 500, result["arrival_p50_us"]


def packs_are_executed_once(rig: Rig) -> None:
    for mode in rig.modes():
        result = rig.result(f"-m {mode['name']} -t 64 --pack 16 -w echo:100/8 --rate 1600 "
                            "--warm 1 -d 1 --retry 15", costs(), UNIFORM)
        near(result["throughput"], 1600, 0.05)
        assert result["retransmissions"] > 0, mode["name"]
        assert result["executed"] == result["answered"], mode["name"]
        assert result["arrival_p50_us"] < result["p50_us"], mode["name"]


def a_million_operations_are_outstanding(rig: Rig) -> None:
    """By Little's law: the network alone delays each by over a second."""
    result = rig.result("-m pbft --adaptive -t 24000 --pack 64 -w echo:8/8 --rate 1000000 "
                        "--mtu 9000 --batch-mib 4 --warm 14 -d 2", "", "regions a\nrtt a a 440ms\n")
    near(result["throughput"], 1e6, 0.05)
    assert 1.1e6 <= result["min_us"] < result["p50_us"] < 1.5e6, result["p50_us"]
    assert result["executed"] == result["answered"]


def fewer_replicas_reply(rig: Rig) -> None:
    """Only replies are signed in PBFT here, so signatures count them."""
    load = "-f 2 -t 64 --client-nodes 1 --rate 50 --warm 3 -d 2 --replies"
    for policy, count in ("all", 7), ("quorum", 5), ("one", 1):
        result = rig.result(f"-m pbft --reply-auth sign {load} {policy}", costs(), UNIFORM)
        near(result["signatures_per_op"], count, 0.05)
        assert result["replies"] == policy and result["retransmissions"] == 0
    down = UNIFORM + "crash r3\ncrash r4\n"
    assert rig.result(f"-m pbft {load} quorum", costs(), down)["retransmissions"] == 0
    for mode in "pbft", "hotstuff2", *where_all_propose(rig):
        usual, alone = (rig.result(f"-m {mode} {load} {policy}", costs(), down)
                        for policy in ("all", "one"))
        assert alone["p90_us"] < 1.5 * usual["p90_us"], (mode, alone["p90_us"], usual["p90_us"])


def batches_hold_32_mib(rig: Rig) -> None:
    """The timer is too slow to close a batch."""
    for mode in "pbft", "vr":
        result = rig.result(f"-m {mode} -t 32 --pack 1024 -w echo:1020/8 --batch-mib 32 --mtu 9000 "
                            "-b 32 --batch-timeout 1000000 --warm 0 -d 0.6", costs(), UNIFORM)
        strain = result["strain"]["r1"]
        assert result["batch_effective_max"] == 32
        assert strain["requests"] == 32 * strain["batches"] > 0, (mode, strain)
        assert result["failed_views"] == 0 and result["executed"] == result["answered"], mode


def a_replica_holds_a_gibibyte(rig: Rig) -> None:
    """The leader is cut off while 1,100 requests of just over 1 MiB come. The rest are retried."""
    result = rig.result("-m vr -t 1100 --pack 1024 -w echo:1020/8 --mtu 9000 --request-auth none "
                        "--rate 800000 --warm 0 -d 1.6 --retry 20000 --view-timeout 30000 "
                        "--round-trip 100", "", "delay 1ms\npartition r0 | r1 r2\nat 1.5 heal\n")
    assert result["retransmissions"] == 1100 - 1023, result["retransmissions"]
    assert result["executed"] == result["answered"]


def huge_batches_name_their_digest(rig: Rig) -> None:
    for words, name in (("", "mixed"), ("-b 3000", "striped"), ("--pack 16", "striped"),
                        ("--request-auth sign", "striped")):
        result = rig.result(f"-m pbft -f 5 -t 1 -w echo:512/8 --batch-mib 4 -d 0.01 {words}", "")
        assert result["batch_digest"] == name, words


def replicas_share_their_payloads(rig: Rig) -> None:
    """No checkpoint frees a log, and 22 copies of one would take 1,100 MB."""
    (rig.folder / "network").write_text(UNIFORM, encoding="utf-8")
    for mode in "pbft", "hotstuff2", *where_all_propose(rig):
        words = (f"-m {mode} -f 7 --adaptive -t 400 -w echo:50000/8 --rate 500 --warm 0 -d 2 "
                 "--checkpoint-interval 1024 --mtu 9000 --network network").split()
        with subprocess.Popen([rig.build / "oskr-testbed", *words], cwd=rig.folder,
                              stdout=subprocess.DEVNULL) as child:
            _, status, usage = os.wait4(child.pid, 0)
        assert status == 0, mode
        assert usage.ru_maxrss < 800 << 10 or is_sanitized(), (mode, usage.ru_maxrss)


def loads_beyond_the_limits_are_refused(rig: Rig) -> None:
    for words, reason in (("pbft --pack 1025", "--pack"), ("pbft --batch-mib 33", "--batch-mib"),
                          ("pbft --pack 1024 -w echo:1021/8", "1 MiB"),
                          ("pbft --pack 1024 -w echo:8/1021", "1 MiB"),
                          ("pbft --pack 2 -w ycsb-a", "null or echo"),
                          ("zyzzyva --replies one", "f + 1"),
                          ("pbft --replies quorum --tentative", "--tentative"),
                          ("pbft --lanes", "this mode"),
                          ("hotstuff2 --lanes --read-only", "--read-only"),
                          ("hotstuff2 --lanes --stable-leader", "--stable-leader"),
                          ("simplex --lanes --routing all", "--routing"),
                          ("hotstuff --lanes --instances 2", "--instances"),
                          ("hotstuff --lanes --pillars 1", "--pillars"),
                          ("hotstuff --lanes --request-auth mac", "--request-auth"),
                          ("autobahn --request-auth mac", "--request-auth"),
                          ("autobahn --instances 2", "--instances"),
                          ("nopaxos --batch-mib 2", "sequencer")):
        line = rig.run(f"-m {words}", "", status=2)
        assert reason in line and line.count("\n") == 1, line
    rig.run("-m pbft -t 1 --pack 1024 -w echo:1020/1020 --warm 0 -d 0.02", "")


def the_matrix_and_the_leaders_uplink_hold(rig: Rig) -> None:
    (rig.folder / "costs").write_text(json.dumps(costs(burst=1000)), encoding="utf-8")
    subprocess.run([ROOT / "perf/run.sh", "validate", "--only", "matrix,uplink", "--strict",
                    "--costs", rig.folder / "costs", "--build", rig.build],
                   timeout=TIMEOUT_S, check=True)


def queues_overload_and_loss_stay_within_limits(rig: Rig) -> None:
    far = rig.folder / "far"
    far.write_text((ROOT / "perf/experiments/us4.txt").read_text(encoding="utf-8") +
                   "bandwidth 200Mbit\n", encoding="utf-8")
    for words in (["-m", "raft,nopaxos,hotstuff2"],
                  ["-m", "pbft", "--network", far, "-t", "4000", "--", "--warm", "4", "-d", "2"]):
        subprocess.run([ROOT / "perf/run.sh", "transport", "--strict", "--build", rig.build,
                        *words], timeout=TIMEOUT_S, check=True)


def a_full_link_makes_no_leader_repeat_its_batches(rig: Rig) -> None:
    scenario = "preset world\nbandwidth 20Mbit\n"
    for mode in "zyzzyva", "pbft", "raft":
        result = rig.result(f"-m {mode} -t 1000 -b 20 --adaptive -w echo:512/8 --warm 4 -d 4", "",
                            scenario)
        assert result["bottleneck"]["kind"] == "link", mode
        assert result["busiest_bytes_per_op"] < (result["n"] - 1) * 2 * 512, mode


def each_cost_is_charged_as_often_as_its_work_is_done(rig: Rig) -> None:
    """One client and one server, 100 bytes each way: the round trip is the sum of all charges."""
    words = "-m unreplicated -t 1 -w echo:100/100 -d 0.05"
    base = rig.result(words, costs(execute=10000))
    size = base["bytes_per_op"] - 2 * 42
    near(base["p50_us"], 10)
    # The server's second step is the timer that closes its batch.
    for name, count in {"burst": 2, "receive": 2, "remote": 2, "step": 3, "message": 2, "send": 2,
                        "handoff": 2, "operation": 1, "mac": 4, "receive_byte": size,
                        "remote_byte": size, "send_byte": size, "execute_byte": 200,
                        "operation_byte": 200}.items():
        ns = round(20000 / count)
        charged = costs(execute=10000, **{name: ns})
        near(rig.result(words, charged)["p50_us"], 10 + ns * count / 1000)


def nodes_have_cores_of_their_own_unless_they_share_one(rig: Rig) -> None:
    words = "-m zyzzyva --adaptive -t 1000 -b 10 -d 0.5"
    own = rig.result(words, costs(execute=10000))
    near(own["throughput"], 100000)
    near(own["busiest_us_per_op"], 10)
    near(rig.result(f"{words} --cores one", costs(execute=10000))["throughput"], 100000 / 4, 0.05)


def a_log_is_charged_by_slot_and_by_byte(rig: Rig) -> None:
    def charges(words: str) -> Any:
        result = rig.result(f"-m {words} -t 100 -w echo:32/8 -d 0.02", costs(burst=1000))
        return result["node_costs"][0]["charges_per_op"]

    near(charges("vr -b 10")["slot"], 0.1)
    near(charges("nopaxos")["slot"], 1)
    small, large = charges("pbft -b 10"), charges("pbft -b 10 -f 2")
    near(large["log_byte"] - small["log_byte"], 3 * 16, 0.1)  # a MAC for each further replica
    assert small["log_byte_bft"] == small["log_byte"] and charges("vr")["log_byte_bft"] == 0


def nodes_on_one_core_evict_each_others_state(rig: Rig) -> None:
    def cold(words: str, cache_bytes: int) -> float:
        result = rig.result(f"-m vr --adaptive -t 400 -d 0.01 {words}",
                            {**costs(burst=10000), "cache_bytes": cache_bytes})
        charges = result["node_costs"][0]["charges_per_op"]
        return float(charges["cold_burst"] / charges["burst"])

    assert cold("", 1 << 20) == cold("--cores one", 0) == 0
    assert 0 < cold("--cores one", 1 << 20) < cold("--cores one -f 5", 1 << 20) < 1
    assert cold("--cores one", 1 << 10) > cold("--cores one", 1 << 20)


def helpers_share_signatures_and_pillars_share_ordering(rig: Rig) -> None:
    for cores in (1, 4):
        result = rig.result(f"-m unreplicated-signed -t256 -d 0.5 --pillars 0 --node-cores {cores}",
                            costs(sign=100000))
        near(result["throughput"], cores * 10000)
        near(result["busiest_us_per_op"], 100)
    words = "-m vr --instances 2 --leader-offset 0 --adaptive -t 400 -b 10 -d 0.2"
    alone = rig.result(words, costs(step=10000))["throughput"]
    near(rig.result(f"{words} --pillars 2", costs(step=10000))["throughput"], 2 * alone, 0.1)


def cores_alone_scale_a_replica(rig: Rig) -> None:
    words = "-m pbft --adaptive -t 800 --client-nodes 16 --warm 0.002 -d 0.004 --node-cores"
    one, many = (rig.result(f"{words} {cores}", BUILT_IN) for cores in (1, 15))
    assert many["instances"] == 14 and many["throughput"] > 2 * one["throughput"]
    assert rig.result(f"{words} 15 --pillars 0", BUILT_IN)["instances"] == 1
    # Idle instances cost a lone client some rounds, but no timer.
    for mode in (mode["name"] for mode in rig.modes() if "--instances" in mode["options"]):
        words = f"-m {mode} --adaptive -t 1 --warm 0.02 -d 0.02 --node-cores"
        one, many = (rig.result(f"{words} {cores}", BUILT_IN) for cores in (1, 5))
        assert many["p50_us"] < 4 * one["p50_us"]


def fifteen_cores_triple_the_throughput(rig: Rig) -> None:
    for mode in "raft", "mysticeti --request-auth none", "minbft-simulated":
        words = f"-m {mode} --adaptive -t 6400 --client-nodes 16 --node-cores"
        one, many = (rig.result(f"{words} {cores}", BUILT_IN)["throughput"] for cores in (1, 15))
        assert many > 3 * one, (mode, one, many)
    for words in "--network rack", "-f 3":
        assert rig.result(f"-m mysticeti -t 1 --node-cores 15 {words}", BUILT_IN)["instances"] == 1


def a_trusted_counter_takes_virtual_time(rig: Rig) -> None:
    words = "-m minbft-simulated -t 1 --adaptive -d 0.1 --counter-cost"
    times = [rig.result(f"{words} {us}", costs(burst=1000))["p50_us"] for us in (0, 500)]
    assert times[0] < 500 and times[1] > 3 * 500, times


def an_open_loop_keeps_its_rate(rig: Rig) -> None:
    result = rig.result("-m pbft --adaptive -t 1000 --rate 10000 -d 0.3", costs(burst=1000),
                        UNIFORM)
    near(result["throughput"], 10000)
    assert [round(step["t"], 1) for step in result["timeline"]] == [0, 0.1, 0.2], result["timeline"]


def every_mode_runs_at_its_largest_size(rig: Rig) -> None:
    for mode in rig.modes():
        if mode["replicas_per_fault"] == 0:
            continue
        # A sequencer takes one of the 64 bits of a mask; trusted counters need exactly 2f + 1.
        size = 63 if {"sequenced", "trusted_counter"} & set(mode["flags"]) else 64
        faults = (size - mode["replicas_base"]) // mode["replicas_per_fault"]
        result = rig.result(f"-m {mode['name']} --replicas {size} -f {faults} -t 4 "
                            "--client-nodes 2 -d 0.1", costs(burst=10000), UNIFORM)
        assert result["n"] == size and result["operations"] > 0, mode["name"]


def thousands_of_clients_get_checked_answers(rig: Rig) -> None:
    result = rig.result("-m raft --adaptive -t 5000 -w ycsb-a --records 2000 --warm 0 -d 0.1",
                        costs(execute_kv=1000), UNIFORM)
    assert result["loaded"] == 2000 and result["operations"] >= 5000, result["operations"]
    # Without authentication, damaged frames become wrong answers.
    result = rig.result(f"-m unreplicated -w echo:500/500 -t 8 -d 0.1 {UNSIGNED}",
                        costs(burst=10000), "corrupt 1%\n", status=1)
    assert result["wrong"] > 0 and result["errors"] >= result["wrong"]


def the_seed_determines_the_result(rig: Rig) -> None:
    words = "-m hotstuff2 --adaptive --network region --drop 0.01 -d 0.2 --seed"
    first, again, other = (rig.result(f"{words} {seed}", "") for seed in (1, 1, 2))
    assert first == again
    assert first["mean_us"] != other["mean_us"]
    assert first["simulated"] and first["costs_machine"] == BUILT_IN["machine"]
    assert "SIMULATED" in (text := rig.run("-m vr -d 0.01", costs(burst=1000))), text
    assert "measured on an abacus" in text, text


def a_crashed_leader_is_replaced_and_returns(rig: Rig) -> None:
    """After the restart another replica crashes: progress needs the one that came back."""
    scenario = UNIFORM + "at 0.5 crash leader\nat 2 restart crashed\nat 4 crash r2\n"
    for mode in ("vr", "pbft", "vr --instances 2 --pillars 2"):
        result = rig.result(f"-m {mode} --adaptive -t 8 -d 6", costs(burst=1000), scenario)
        rates = [step["throughput"] for step in result["timeline"]]
        assert rates[4] > 0 and rates[6] == 0 and rates[19] > 0 and rates[-1] > 0, (mode, rates)
        assert result["events"][0] == {"t": 0.5, "what": "crash leader (r0)"}, result["events"]
        assert result["crash"]["gap_ms"] > 100 and result["crash"]["restarted_s"] == 2
    result = rig.result("-m raft -t 8 -d 2 --kill-leader-at 0.5", costs(burst=1000), UNIFORM)
    assert result["crash"]["killed_s"] == 0.5 and result["timeline"][-1]["throughput"] > 0


def partitions_and_slow_leaders_take_effect(rig: Rig) -> None:
    scenario = UNIFORM + "at 0.5 slow leader 30ms\nat 1.5 partition r0 | r1 | r2\n"
    result = rig.result("-m vr --adaptive -t 4 -d 2 --retry 1000", costs(), scenario, status=1)
    steps = result["timeline"]
    near(steps[3]["p50_us"], 40000)
    near(steps[12]["p50_us"], 40000 + 2 * 30000)
    assert steps[-1]["throughput"] == 0 and result["errors"] == 4


def a_full_queue_drops_and_clients_recover(rig: Rig) -> None:
    """A slow server's queue fills with retransmissions from many nodes."""
    result = rig.result("-m unreplicated -t 500 --cores one --retry 0.1 --warm 0 -d 0.2 "
                        "--client-nodes 25 -w echo:1000/8", costs(receive=100000),
                        "duplicate 100%\n")
    assert result["dropped"] > 0 and result["retransmissions"] > 0


def a_perfect_network_loses_nothing(rig: Rig) -> None:
    """Large buffers, assemblies and log slots suffice for what the options put in flight."""
    for words in ("vr -f 15 --adaptive -t 400", "raft -f 2 -b 10 -t 100 -w echo:4096/16",
                  "pbft -t 100 -w echo:16/4096", "neobft -f 14 -t 100", "nopaxos -t 2000"):
        result = rig.result(f"-m {words} --cores one --retry 500 --warm 0 -d 0.02",
                            costs(burst=1000, step=200))
        assert result["dropped"] == result["retransmissions"] == 0, words
    # By Little's law, every client has a large request outstanding.
    result = rig.result("-m zyzzyva -b 8 --adaptive -t 64 -w echo:2048/32 --cores one -d 0.02",
                        costs(burst=1000, step=200))
    near(result["throughput"] * result["mean_us"] / 1e6, 64, 0.1)


def damaged(path: str, value: object) -> dict[str, Any]:
    """Good costs with one value replaced; None removes it."""
    whole = part = copy.deepcopy(costs())
    *parents, last = path.split(".")
    for key in parents:
        part = part[key]
    if value is None:
        del part[last]
    else:
        part[last] = value
    return whole


def bad_costs_and_options_get_one_line(rig: Rig) -> None:
    good = json.dumps(costs())
    cases: list[tuple[str, object, str]] = [
        ("", "\n{,}", "costs:2:"), ("", good[:len(good) // 2], "costs:1:"), ("", "[]", "machine"),
        ("--costs absent", "", "absent"),
        ("", damaged("machine", "\x1b[2J"), "machine"),
        ("", damaged("cache_bytes", -1), "cache_bytes"),
        ("", damaged("engine.step", None), "engine.step"),
        ("", damaged("engine.step", -1), "engine.step"),
        ("", damaged("engine.step", 1e30), "engine.step"),
        ("", damaged("engine.step", "7"), "engine.step"),
        ("", damaged("symmetric.mac", [1, 2]), "symmetric.mac"),
        ("", damaged("signatures.portable.share", 0), "portable.share"),
        ("", damaged("signatures.portable.verify", None), "portable.verify"),
        ("", damaged("signatures_auto", "avx2"), "signatures_auto"),
        ("--signatures library", good, "no --signatures library"),
        ("--instances 2 --pillars 2 --node-cores 2", good, "give 3 or more"),
        ("--cores one --node-cores 2", good, "leave one out"),
        ("--app ./mine.so", good, "use oskr-cluster"),
        ("--data folder", good, "unknown option"),
        ("--json absent/out.json", good, "absent/out.json"),
    ]
    for words, charged, expected in cases:
        text = rig.run(f"-m vr {words}", charged, status=2)
        assert text.count("\n") == 1 and expected in text, (words, text)


def chains_skip_dead_leaders(rig: Rig) -> None:
    """The first rotation is still under way, and no request waits for a view timeout."""
    for mode, n, f in ("hotstuff2", 31, 10), ("simplex", 31, 10), ("minimmit", 41, 8):
        crashes = "".join(f"crash r{n - 1 - index * n // f}\n" for index in range(f))
        result = rig.result(f"-m {mode} -f {f} --adaptive -t 200 --rate 50 --view-timeout 400 "
                            "--warm 3 -d 1", costs(), UNIFORM + crashes)
        assert result["operations"] >= 40, (mode, result["operations"])
        assert result["max_us"] < 200_000, (mode, result["max_us"])


def instances_fail_over_together(rig: Rig) -> None:
    """The dead replica led several. Each changes its view once, and all after one timeout."""
    for mode in "pbft", "vr":
        result = rig.result(f"-m {mode} --instances 15 --checkpoint-interval 64 --adaptive -t 3000 "
                            "--rate 1000 --warm 0.5 --kill-leader-at 0.1 -d 1.8", costs(), US4)
        assert result["failed_views"] == 1, (mode, result["failed_views"])
        assert result["max_us"] < 1700 * result["view_timeout_ms"], (mode, result["max_us"])
        near(result["throughput"], 1000, 0.05)


def instances_realign_after_a_partition(rig: Rig) -> None:
    """The backlog leaves no instance without clients, and no chain ahead of its siblings."""
    for mode in "pbft", "hotstuff2":
        steps = rig.result(f"-m {mode} --instances 15 --node-cores 16 --adaptive --pack 16 "
                           "--request-auth none -w echo:512/8 -t 30000 --rate 15000 --warm 1 -d 29",
                           "", US4 + "at 1 partition e1 e5 | *\nat 21 heal\n")["timeline"]
        before, after = (sum(step["p50_us"] for step in part) for part in (steps[:9], steps[-9:]))
        assert 0 < after < 1.15 * before, (mode, before, after)


def chains_forward_what_a_full_block_leaves(rig: Rig) -> None:
    """Five blocks' worth of requests wait, and none for a whole rotation of 31 views."""
    for mode, f in ("hotstuff2", 10), ("simplex", 10), ("minimmit", 6):
        result = rig.result(f"-m {mode} -f {f} --adaptive -b 20 -t 100 --retry 60000 --warm 0 -d 1 "
                            "--routing leader", costs(), UNIFORM)
        assert result["max_us"] < 31 * 20_000, (mode, result["max_us"])


def measured_cryptography_makes_a_costs_file(rig: Rig) -> None:
    measured = json.loads(rig.run("--crypto-costs", ""))
    assert min(measured["signatures"]["library"]["sign"]) > 0
    rig.run("-m unreplicated-signed -d 0.5 -t 1", {**costs(), **measured})


def a_dag_outlasts_slow_and_then_dead_leaders(rig: Rig) -> None:
    """Both groups take 3f rounds. Those of the dead cost at most a view timeout each."""
    faults = "".join(f"slow r{4 + i} 2ms\nat 4ms crash r{14 + i}\n" for i in range(10))
    result = rig.result("-m mysticeti -f 10 --set leaders=1 --adaptive -t 4 --view-timeout 100 "
                        "--warm 0 -d 3", "", "preset rack\n" + faults)
    assert result["operations"] > 20 and 1e6 < result["max_us"] < 3e6, result["max_us"]


def every_compared_entry_runs(rig: Rig) -> None:
    """The quick start fails if a mode refuses the options that its group gives it."""
    sys.path.append(str(ROOT / "perf"))
    from harness import lineup, runs
    groups = lineup.groups(runs.modes_offered(rig.build), payload=False)
    for words in sorted({entry.words for group in groups for entry in group.entries}):
        result = rig.result(f"-m {' '.join(words)} -t 2 -d 1", "", UNIFORM)
        assert result["throughput"] > 0, words


if __name__ == "__main__":
    stories.main([idle_latency_is_each_modes_message_delays, the_matrix_and_the_leaders_uplink_hold,
                  each_cost_is_charged_as_often_as_its_work_is_done,
                  queues_overload_and_loss_stay_within_limits,
                  a_full_link_makes_no_leader_repeat_its_batches,
                  nodes_have_cores_of_their_own_unless_they_share_one,
                  a_log_is_charged_by_slot_and_by_byte, nodes_on_one_core_evict_each_others_state,
                  helpers_share_signatures_and_pillars_share_ordering, cores_alone_scale_a_replica,
                  fifteen_cores_triple_the_throughput,
                  a_trusted_counter_takes_virtual_time, an_open_loop_keeps_its_rate,
                  every_mode_runs_at_its_largest_size, thousands_of_clients_get_checked_answers,
                  the_seed_determines_the_result, a_crashed_leader_is_replaced_and_returns,
                  partitions_and_slow_leaders_take_effect, a_full_queue_drops_and_clients_recover,
                  a_perfect_network_loses_nothing, bad_costs_and_options_get_one_line,
                  measured_cryptography_makes_a_costs_file, the_commit_precedes_the_reply,
                  chains_skip_dead_leaders, chains_forward_what_a_full_block_leaves,
                  packs_are_executed_once, a_million_operations_are_outstanding,
                  fewer_replicas_reply, batches_hold_32_mib, replicas_share_their_payloads,
                  loads_beyond_the_limits_are_refused, a_replica_holds_a_gibibyte,
                  huge_batches_name_their_digest, instances_fail_over_together,
                  instances_realign_after_a_partition,
                  every_compared_entry_runs, a_dag_outlasts_slow_and_then_dead_leaders],
                 setting=lambda folder: Rig(build(), folder))
