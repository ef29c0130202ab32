#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replicas and clients as processes of their own, joined by veth and network
namespaces, and by memif and oskr-switch: right answers, clean ends, replicas that are
killed and start anew, pings, and what a plain UDP socket is told.

    e2e_process.py BUILD [STORY...]

Stories that the machine cannot play are skipped and named.
"""
import os
import re
import shutil
import signal
import subprocess
import sys
import time

from clusters import stories
from clusters.checks import PATIENCE_S, SLOW, Skipped, enough, need, stretched
from clusters.processes import Process
from clusters.programs import KEYGEN, call, cpus, program
from clusters.quad import MACS, Memif, Netns, Quad, ip_of

MODES = ["unreplicated", "unreplicated-signed", "pbft"]


def modes(folder, net):
    """Every mode, with right answers and clean ends."""
    with Quad(folder, net, MODES[0]) as cluster:
        for life, mode in enumerate(MODES, 1):
            cluster.mode, cluster.options = mode, ["--life", str(life)]
            cluster.start_all()
            result = cluster.client(["-t", "16"])
            need(result["clients"] == 16, f"{result['clients']} clients, not 16")
            need(result["busiest_node"] is None and result["messages_per_op"] is None,
                 "a client claims to know the costs of replicas")
            need([node["node"] for node in result["node_costs"]] == ["c0"]
                 and result["client_us_per_op"] > 0 and len(result["timeline"]) == stretched(10),
                 f"the client's own costs: {result['node_costs']}")
            cluster.end_all()


def modes_netns(folder):
    modes(folder, Netns())


def modes_memif(folder):
    modes(folder, Memif(folder))


def latencies_netns(folder):
    """Full bursts, whose answers come while the client still polls: none has a latency of 0."""
    with Quad(folder, Netns(), "unreplicated") as cluster:
        cluster.start_all()
        need(cluster.client(["-t", "64"])["min_us"] > 0, "an operation took no time")


def preempted_memif(folder):
    """No answer beats the network's delay, wherever the client or the switch loses its CPU."""
    (folder / "net.txt").write_text("delay 1ms\n")
    net = Memif(folder, "--network", folder / "net.txt", "--queue", 256, "--idle", "poll")
    with Quad(folder, net, "unreplicated") as cluster:
        cluster.start_all()
        client = cluster.client_begin(
            ["-t", "1", "-d", str(stretched(3)), "--warm", "0", "--idle", "poll"])
        while client.runs():
            for process, number, pause_s in (
                    (client, signal.SIGSTOP, 0.003), (net.switch, signal.SIGSTOP, 0.002),
                    (client, signal.SIGCONT, 0.0002), (net.switch, signal.SIGCONT, 0.001)):
                process.send_signal(number)
                time.sleep(pause_s)
        least_us = cluster.client_result(client)["min_us"]
        need(least_us >= 2000, f"an operation took {least_us} us")


def values(folder, net):
    """A key-value store, twice by the same client node: its second life goes on above."""
    with Quad(folder, net, "pbft", ["-w", "ycsb-a"]) as cluster:
        cluster.start_all()
        for _ in range(2):
            result = cluster.client(["--records", "500", "-t", "8"])
            need(result["wrong"] == 0, "wrong answers")
        cluster.end_all()


def values_netns(folder):
    values(folder, Netns())


def values_memif(folder):
    values(folder, Memif(folder))


def helpers_memif(folder):
    """Lcores beside the queue's sign and verify."""
    cluster = Quad(folder, Memif(folder), "pbft", ["--profile", "paranoid"],
                   helpers=1)
    with cluster:
        cluster.start_all()
        result = cluster.client(["-t", "8"])
        enough(result["helpers"] == 1 and result["helper_jobs"] > 0, "the helper did nothing")
        cluster.end_all()


def pillars(net, folder, queues):
    """Replicas of several lcores, whose leader is killed: each lcore has work, and keeps it."""
    if queues > 1 and len(cpus()) < 2:
        net.close()
        raise Skipped("fewer than 2 CPUs")
    cluster = Quad(folder, net, "pbft", ["-w", "ycsb-a"], pillars=2)
    with open(cluster.file, "r+", encoding="utf-8") as file:
        text = re.sub(r"(?m)^instances .*", "instances 2", file.read())
        file.seek(0)
        file.write(text)
    with cluster:
        cluster.start_all(queues)
        # Ports that led astray have been changed when the first client is done.
        for _ in range(2 if queues > 1 else 1):
            before = {i: landed(replica) for i, replica in cluster.processes.items()}
            result = cluster.client(["-t", "16", "--records", "200"])
            need(result["wrong"] == 0, "wrong answers")
        for index, replica in cluster.processes.items():
            pillars_look(index, replica, queues, before[index])
        client = cluster.client_begin(["-d", str(stretched(4)), "--warm", "0.2", "-t", "16",
                                       "--records", "200"])
        client.wait_text("run ")
        cluster.kill(0)
        time.sleep(1)
        cluster.start(0, queues)
        result = cluster.client_result(client)
        need(result["wrong"] == 0 and result["lost"] == 0, "wrong or lost answers")
        cluster.end_all()


def pillars_look(index, replica, queues, before):
    rows = shards(replica)
    for part in range(2):
        name = f"replica_{index}_pillar_{part}/messages"
        enough(rows.get(name, 0) > 100, f"{name}: {rows}")
    right, handed = (after - first for after, first in zip(landed(replica), before))
    print(f"    replica {index}: {right} landed right, {handed} handed over")
    enough(handed > 100 if queues == 1 else right > 19 * handed,
           f"{right} right, {handed} handed")


def pillars_memif(folder):
    pillars(Memif(folder), folder, 1)


def pillars_netns(folder):
    pillars(Netns(), folder, 3)


def large_netns(folder):
    """Messages of many frames."""
    with Quad(folder, Netns(), "pbft", ["-w", "echo:20000/9000"]) as cluster:
        cluster.start_all()
        cluster.client(["-t", "4"])
        cluster.end_all()


def leader(folder, net):
    """The first primary is killed under load and starts anew, without its memory. DPDK's recorder
    of another one has what it saw of that."""
    cluster = Quad(folder, net, "pbft", ["-w", "ycsb-a"])
    trace = os.path.join(folder, "trace")
    cluster.eal[1] = ["--trace=oskr.*", f"--trace-dir={trace}"]
    with cluster:
        cluster.start_all()
        client = cluster.client_begin(["-d", str(stretched(5)), "--warm", "0.2", "-t", "16",
                                       "--records", "200"])
        client.wait_text("run ")
        cluster.kill(0)
        time.sleep(1)
        cluster.start(0)
        cluster.processes[0].wait_text("restarted without its memory")
        result = cluster.client_result(client)
        need(result["wrong"] == 0 and result["lost"] == 0, "wrong or lost answers")
        for replica in cluster.processes.values():
            replica.wait_text(" serve ")
        again = cluster.client(["--records", "200", "-t", "16"])
        need(again["view_changes"] >= 1, "nobody replaced the leader that was killed")
        cluster.end_all()
        shown = subprocess.run(["babeltrace2", trace], capture_output=True, text=True,
                               check=False, timeout=60)
        if "precondition not satisfied" in shown.stderr:
            raise Skipped("babeltrace2 2.1 aborts on the traces of DPDK")
        need(shown.returncode == 0, f"babeltrace2: {shown.stderr[-300:]}")
        for event in (r"oskr\.replica\.commit: .*replica = 0x1,", r"oskr\.replica\.checkpoint: ",
                      r"oskr\.node\.note: .* text = \"enters view"):
            need(re.search(event, shown.stdout), f"no '{event}' in {shown.stdout[-1000:]}")


def leader_netns(folder):
    leader(folder, Netns())


def leader_memif(folder):
    leader(folder, Memif(folder))


def restart_refused(folder):
    """Where nobody could help, a replica that lost its state says so."""
    with Quad(folder, Netns(), "unreplicated", ["--life", "1"]) as cluster:
        cluster.start_all()
        cluster.end_all()
        cluster.start(0)
        status = cluster.processes[0].wait(PATIENCE_S)
        need(status == 2, f"exit status {status}")
        need("--life" in cluster.processes[0].tail(), cluster.processes[0].tail())
        cluster.processes.clear()
        cluster.options = ["--life", "2"]
        cluster.start_all()
        cluster.client()
        cluster.end_all()


def refused(folder):
    """A client on other terms than the replicas', and one that meets nobody."""
    cluster = Quad(folder, Netns(), "unreplicated")
    cases = [
        ("--slots", ["--slots", "300"]),
        ("--reply-auth", ["--reply-auth", "sign"]),
        ("--workload", ["-w", "echo:100/100"]),
        ("no answer from replica 0", ["--life", "7", "--wait", "1"]),
    ]
    with cluster:
        cluster.start_all()
        for word, ours in cases:
            client = cluster.client_begin(ours)
            status = client.wait(PATIENCE_S)
            last = client.text().splitlines()[-1]
            need(status == 1, f"{ours}: exit status {status}: {last}")
            need(last.startswith("oskr-client: ") and word in last, f"{ours}: {last}")
        stranger(cluster, folder)
        cluster.end_all()


def stranger(cluster, folder):
    """One whose key replicas do not have is served by none, whatever else it knows: as client
    node 0, whom they know by another key, and as 1, whom they do not know."""
    other = os.path.join(folder, "other")
    os.mkdir(other)
    for name in ["quad"] + [f"quad-{i}.pub" for i in range(4)]:
        shutil.copy(os.path.join(folder, name), other)
    call(KEYGEN, "--add", os.path.join(other, "quad"), "4", "2")
    known, cluster.file = cluster.file, os.path.join(other, "quad")
    for index, counter in (("0", "enrol_unproven"), ("1", "enrol_malformed")):
        if index == "0":
            os.rename(f"{other}/quad-client-1.pub", f"{other}/aside")
        before = stats(cluster.processes[0])[counter]
        client = cluster.client_begin(["-i", index, "--wait", "1"])
        need(client.wait(PATIENCE_S) == 1, f"client node {index}: {client.tail()}")
        need("no answer from replica 0" in client.text(), client.tail())
        need(stats(cluster.processes[0])[counter] > before,
             f"client node {index}: not by {counter}")
        if index == "0":
            os.rename(f"{other}/aside", f"{other}/quad-client-1.pub")
    cluster.file = known


ASK = """
import socket, sys
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.settimeout(5)
link.connect((sys.argv[1], 7000))
for size in (5, 17, 60):
    link.send(b"oskr?".ljust(size))
    answer = link.recv(2048)
    if len(answer) > size:
        sys.exit("more than was asked with")
print(answer.decode(), end="")
"""


def neighbours(folder):
    """ping, and an ordinary UDP socket, from a host beside the replicas."""
    net = Netns()
    cluster = Quad(folder, net, "pbft")
    host = net.before(5)
    with cluster:
        call(*host, "ip", "address", "add", "10.0.0.1/8", "dev", "eth0")
        cluster.start_all()
        ip = ip_of(MACS[2])
        asked = subprocess.run(host + [sys.executable, "-c", ASK, ip], capture_output=True,
                               text=True, check=False, timeout=30)
        need(asked.stdout == "oskr replica 2 pbft\n", f"{asked.stdout}{asked.stderr}")
        ping(host, ip)
        cluster.end_all()


def ping(host, ip):
    for size in (0, 56, 57, 1472):
        done = subprocess.run(host + ["ping", "-c", "3", "-i", "0.2", "-s", str(size), ip],
                              capture_output=True, text=True, check=False, timeout=30)
        # It compares what comes back with what it sent, and says so where they differ.
        whole = "wrong data" not in done.stdout and "truncated" not in done.stdout
        need(done.returncode == 0 and re.search(r"\b3 received", done.stdout) and whole,
             f"ping -s {size}: {done.stdout}{done.stderr}")


def steering(folder):
    """Two queues: nearly all frames land at the owner's, whatever the kernel hashes by."""
    if len(cpus()) < 2:
        raise Skipped("fewer than 2 CPUs")
    net = Netns()
    with Quad(folder, net, "pbft") as cluster:
        cluster.start_all(queues=2)
        # Whoever starts learns first which of its ports lead astray: that is over in a second.
        client = cluster.client_begin(["-t", "16", "-d", "3", "--warm", "0.2"])
        client.wait_text("run ")
        begin = [landed(replica) for replica in cluster.processes.values()]
        cluster.client_result(client)
        for index, before in enumerate(begin):
            after = landed(cluster.processes[index])
            right, handed = after[0] - before[0], after[1] - before[1]
            share = right / max(right + handed, 1)
            print(f"    replica {index}: {right} landed right, {handed} handed over: "
                  f"{100 * share:.2f} %")
            need(right > 100 and share >= 0.99,
                 f"replica {index}: only {100 * share:.2f} % landed right")
        cluster.end_all()


def stats(replica):
    """The replica's counters, without the name before them."""
    rows = replica.telemetry("/oskr/stats")
    return {re.sub(r"^replica_\d+/", "", name): value for name, value in rows.items()}


def shards(replica):
    return replica.telemetry("/oskr/shards")


def landed(replica):
    rows = stats(replica)
    return rows["landed_right"], rows["handed_over"]


def memory_kib(replica):
    """What it has asked the kernel for, but stacks of threads (each lies above a guard page): DPDK
    answers each connection to its telemetry in a thread, and our last one may not have ended."""
    total, guard_end = 0, None
    with open(f"/proc/{replica.pid}/maps", encoding="utf-8") as file:
        for line in file:
            area, rights = line.split()[:2]
            begin, end = (int(part, 16) for part in area.split("-"))
            if rights == "rw-p" and begin != guard_end:
                total += end - begin
            guard_end = end if rights == "---p" and end - begin == 4096 else None
    return total // 1024


def drops(before, after):
    return sum(after[name] - before[name] for name in after if name.startswith("drop_"))


def flood(folder):
    """Malformed and forged frames, as many as a host can send, to the primary: honest clients
    go on."""
    net = Netns()
    cluster = Quad(folder, net, "pbft")
    seconds = 3
    host = net.before(5) + [program("tests/flood"), "eth0", "02:00:00:00:00:66",
                            MACS[0], ip_of(MACS[0]), "7000"]

    def client():
        begin = stats(cluster.processes[0])
        result = cluster.client(["-t", "32", "-d", str(seconds)])
        return result, begin, stats(cluster.processes[0])

    with cluster:
        cluster.start_all()
        before, begin, end = client()
        honest = end["rx_frames"] - begin["rx_frames"]
        memory = memory_kib(cluster.processes[0])
        info = cluster.processes[0].telemetry("/oskr/info")
        known = [str(info["cluster"]), str(info["protocol_number"])]
        flooder = Process(host + [str(20 * SLOW)] + known,
                          os.path.join(folder, "flood.log"))
        time.sleep(0.5)
        during, begin, end = client()
        need(flooder.runs(), f"the flood ended before the client: {flooder.tail()}")
        flooder.end()
        frames, dropped = end["rx_frames"] - begin["rx_frames"], drops(begin, end)
        grown = memory_kib(cluster.processes[0]) - memory
        after, _, _ = client()
        unproven = end["enrol_unproven"] - begin["enrol_unproven"]
        print(f"    {before['throughput']:.0f} ops/s before, {during['throughput']:.0f} in the "
              f"flood, {after['throughput']:.0f} after; the primary took {frames} frames in the "
              f"flood and dropped {dropped} and {unproven} forged HELLOs, where it took {honest} "
              f"before; memory +{grown} KiB")
        need(dropped > honest, "the flood did not arrive")
        need(unproven > 0 and end["drop_unproven"] > begin["drop_unproven"], "no forgery arrived")
        # What the honest lost, the port was busy with: it took no fewer frames than before.
        need(frames >= honest / 2, f"{frames} frames in the flood, {honest} before")
        need(grown == 0, f"memory grew by {grown} KiB")
        need(during["throughput"] > before["throughput"] / 20, "the service stood still")
        need(after["throughput"] > before["throughput"] / 3, "the service does not come back")
        cluster.end_all()


if __name__ == "__main__":
    stories.main([modes_netns, modes_memif, values_netns, values_memif, helpers_memif,
                  pillars_memif, pillars_netns, large_netns, leader_netns, leader_memif,
                  restart_refused, refused, neighbours, steering, flood, latencies_netns,
                  preempted_memif])
