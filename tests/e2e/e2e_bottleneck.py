#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Doubling the resource that a run names raises its throughput, and doubling another does not.

    e2e_bottleneck.py BUILD [STORY...]
"""
from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

from clusters import stories
from clusters.programs import build
from e2e_testbed import ROOT, TIMEOUT_S, Rig, costs

sys.path.append(str(ROOT / "perf"))
AMPLE = {"cpu": 1e7, "client_cpu": 1e7, "uplink": 1e4, "nearness": 1, "clients": 200, "batch": 50}
GAIN_MIN = 1.5
OTHERS_GAIN_MAX = 1.2


def phrase(found: dict[str, Any]) -> str:
    return "{kind} {node}: {text}".format(**found).partition(" (")[0]


def run(rig: Rig, words: str, has: dict[str, float]) -> Any:
    """CPUs are in operations per second, links in Mbit/s, and nearness in round trips per ms."""
    from harness import bottleneck
    result = rig.result(
        f"-m {words.format(**has)} -t {has['clients']} -b {has['batch']} --client-nodes 1",
        costs(execute=1e9 / has["cpu"], operation=1e9 / has["client_cpu"]),
        f"regions a\nrtt a a {1000 / has['nearness']:.0f}us\n"
        f"bandwidth {has['uplink']:.0f}Mbit replicas\n")
    on_hosts = bottleneck.find(result, {
        node["node"]: node["us_per_op"] * result["throughput"] / 1e6
        for node in result["node_costs"]})
    remedy = on_hosts.pop("remedy", None)
    assert phrase(on_hosts) == phrase(result["bottleneck"]), (words, has, on_hosts)
    assert remedy in result["warnings"]["limit"] if remedy else "limit" not in result["warnings"]
    return result


def only(rig: Rig, words: str, named: str, helps: str, **scarce: float) -> None:
    has = AMPLE | scarce
    base = run(rig, words, has)
    assert named in phrase(base["bottleneck"]), (words, base["bottleneck"])
    assert "views" not in base["warnings"], words
    for name, value in has.items():
        gain = run(rig, words, has | {name: 2 * value})["throughput"] / base["throughput"]
        assert gain > GAIN_MIN if name in helps.split() else gain < OTHERS_GAIN_MAX, \
            (words, named, name, gain)


def cpus(rig: Rig) -> None:
    only(rig, "unreplicated", "cpu r0", "cpu", cpu=2e4)
    only(rig, "pbft --adaptive -d 0.3 --window 32", "cpu r", "cpu", clients=600, cpu=2e4, batch=10)
    only(rig, "vr --adaptive", "clients c0", "client_cpu", client_cpu=1e4)


def links(rig: Rig) -> None:
    large = "--adaptive -w echo:1000/8 --retry 5000"
    only(rig, f"raft {large}", "link r0: r0's uplink", "uplink", uplink=50, clients=60, batch=4)
    only(rig, f"unreplicated {large}", "link r0: r0's downlink", "uplink", uplink=50, clients=60)
    only(rig, f"hotstuff2 {large}", "link None", "uplink", uplink=20, clients=100, batch=10)


def load(rig: Rig) -> None:
    only(rig, "pbft --adaptive", "latency", "clients nearness", clients=8)
    only(rig, "simplex --adaptive", "latency", "clients nearness", clients=8)
    only(rig, "vr --adaptive --rate {rate}", "clients None: the offered rate", "rate", rate=5000)


def limits(rig: Rig) -> None:
    only(rig, "vr --adaptive --window {window}", "limit None: the window", "window batch nearness",
         window=2, batch=4, clients=60)
    for mode in "hotstuff2", "mysticeti":
        only(rig, f"{mode} --adaptive --retry 5000 -d 0.05", "limit None: the batch size",
             "batch nearness", batch=2)
    only(rig, "nopaxos -w echo:1500/8 --checkpoint-interval {interval}",
         "limit None: the clients' flow control", "interval nearness", interval=64)
    only(rig, "zyzzyva --adaptive --window 4 --checkpoint-interval {interval}",
         "limit None: the log", "interval batch nearness", interval=4, batch=1, clients=80)
    slow, fast = (run(rig, f"vr --batch-timeout 20000 {words}", AMPLE | {"clients": 4})
                  for words in ("", "--adaptive"))
    assert "--adaptive" in slow["warnings"]["limit"] and not fast["warnings"]
    assert fast["throughput"] > GAIN_MIN * slow["throughput"]


def full_lanes(rig: Rig) -> None:
    only(rig, "autobahn --adaptive --retry 5000 --window 4 --checkpoint-interval {interval}",
         "limit None: the lanes' windows", "batch interval nearness", batch=1, interval=8)


def a_batch_holds_a_mebibyte(rig: Rig) -> None:
    words = "hotstuff2 --adaptive -w echo:100000/8 --mtu 9000 --retry 60000 --warm 1.5 -d 0.5"
    result = run(rig, words, AMPLE | {"nearness": 0.01, "clients": 60})
    assert result["batch_effective_max"] == 10 and "1 MiB" in result["warnings"]["limit"], result


def a_sequencers_batch_holds_a_frame(rig: Rig) -> None:
    """The stated size is the one that a saturated sequencer comes close to."""
    for mode in ("nopaxos", "neobft", "neobft --sequencer-auth batch"):
        for size in (8, 512):
            result = rig.result(f"-m {mode} --stamp-batch 64 -t 400 -w echo:{size}/8",
                                costs(execute=20000), "regions a\nrtt a a 1ms\n")
            done, most = result["strain"]["r0"], result["batch_effective_max"]
            assert 0.7 * most < done["requests"] / done["batches"] <= most, (mode, size, most, done)


def no_setting_of_ours_is_a_cliff(rig: Rig) -> None:
    """Each pair differs in nothing that its paper would notice."""
    far = (ROOT / "perf/experiments/us4.txt").read_text(encoding="utf-8")
    for field, scenario, common, *pair in (
            ("p50_us", "delay 25ms\n", "-t 200 --rate 500 --warm 1 -d 1", "nopaxos", "specpaxos"),
            ("throughput", "preset rack\n", "-t 1000 --checkpoint-interval 1024 -d 0.02",
             "nopaxos", "specpaxos"),
            ("throughput", "", "-t 8000 -b 1000 --warm 0.02 -d 0.02",
             "zyzzyva", "zyzzyva --adaptive"),
            ("throughput", "", "-t 1000 -b 1000 --request-auth sign --warm 0.05 -d 0.1",
             "zyzzyva", "zyzzyva --adaptive"),
            ("throughput", far, "-t 100 -w echo:4096/8 --warm 2 -d 1",
             "neobft", "neobft --mtu 9000"),
            ("bytes_per_op", far + "bandwidth 200Mbit\n", "-t 1500 -w echo:512/8 --warm 2 -d 1",
             "specpaxos", "fastpaxos"),
            ("throughput", "", "-t 16000 -w echo:128/8 --warm 0.02 -d 0.02 --adaptive",
             "pbft -b 1900", "pbft -b 2000")):
        one, other = (rig.result(f"-m {words} {common}", "", scenario)[field] for words in pair)
        assert 0.9 < one / other < 1.1, (pair, one, other)
    words = "-m unreplicated --node-cores 8 -w ycsb-a --records 1000 -t 2000 --retry 5 -d 0.01"
    assert rig.result(f"{words} --warm 0", "", "")["retransmissions"] == 0
    said = rig.run("-m nopaxos -t 33 --checkpoint-interval 64 -d 0.1", "", "preset rack\n")
    assert "WARNING     state was transferred" in said, said


def a_dead_replier_costs_nothing(rig: Rig) -> None:
    """From 128 bytes on, Byzantine replicas take turns at sending the whole result."""
    for mode in rig.modes():
        if mode["fault_model"] == "byzantine":
            words = f"-m {mode['name']} -b 1 -t 4 --request-auth sign --view-timeout 20 -d 1"
            small, large = (rig.result(f"{words} -w echo:8/{size}", "",
                                       "delay 500us\nat 0.001 crash r2\n") for size in (120, 128))
            assert large["throughput"] > 0.9 * small["throughput"] > 0, mode["name"]
            if mode["name"] == "pbft":  # its leader would verify each relayed copy
                assert large["verifications_per_op"] < 1.02 * small["verifications_per_op"]


def lost_frames_wait_for_no_timer(rig: Rig) -> None:
    """Speculative Paxos rolls back after a loss, as in its paper."""
    for mode in sorted({mode["name"] for mode in rig.modes()} - {"specpaxos"}):
        words = f"-m {mode} --adaptive -t 200 --warm 0.01 -d 0.02"
        whole, lossy = (rig.result(words, "", f"preset rack\nloss {percent}%\n")["throughput"]
                        for percent in (0, 1))
        assert lossy > 0.6 * whole, (mode, lossy, whole)


def views_fail_without_a_fault(rig: Rig) -> None:
    far = "regions a\nrtt a a 20ms\n"
    for mode in "pbft", "simplex":
        words = f"-m {mode} --adaptive -t 4 --warm 0 -d 2"
        said = rig.run(f"{words} --view-timeout 5", costs(), far)
        assert "WARNING     views failed" in said and "\n  bottleneck  " in said, said
        result = rig.result(words, costs(), far + "at 0.1 crash leader\n")
        assert result["failed_views"] and "views" not in result["warnings"], mode
    for mode in rig.modes():
        result = rig.result(f"-m {mode['name']} -t 4 --warm 0 -d 0.5", costs(), far)
        assert not result["warnings"], (mode["name"], result["warnings"])


def real_runs(rig: Rig) -> None:
    """The limits are so low that any machine reaches them."""
    def real(words: str, scenario: str) -> Any:
        (rig.folder / "network").write_text(scenario, encoding="utf-8")
        subprocess.run([rig.build / "oskr-cluster", *words.split(), "--adaptive", "--network",
                        "network", "--cores", "one", "--idle", "sleep", "--retry", "9000",
                        "-d", "2", "--json", "out.json"],
                       cwd=rig.folder, timeout=TIMEOUT_S, check=True, stdout=subprocess.DEVNULL)
        return json.loads((rig.folder / "out.json").read_text(encoding="utf-8"))

    found = real("-m unreplicated -t 32 -w echo:8/1000", "bandwidth 500kbit r0\n")["bottleneck"]
    assert (found["kind"], found["node"]) == ("link", "r0"), found
    assert "--window" in real("-m vr -t 16 -b 1 --window 1", "delay 20ms\n")["warnings"]["limit"]
    strain = real("-m unreplicated -t 1 --data data", "delay 1ms\n")["strain"]
    assert strain["r0"]["disk_ns"] > 0 == strain["c0"]["disk_ns"], strain


if __name__ == "__main__":
    stories.main([cpus, links, load, limits, a_batch_holds_a_mebibyte, views_fail_without_a_fault,
                  full_lanes, no_setting_of_ours_is_a_cliff, a_dead_replier_costs_nothing,
                  lost_frames_wait_for_no_timer, a_sequencers_batch_holds_a_frame, real_runs],
                 setting=lambda folder: Rig(build(), folder))
