#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The real programs on DPDK's PCI drivers, in QEMU guests. tests/nic.sh runs it."""
import json
import os
import shlex
import shutil
import subprocess

from clusters import DEPLOY, ROOT, ssh_hosts, stories
from clusters.checks import Refused, Skipped, need
from clusters.programs import USAGE, build, call, program
from guests import QEMU, REMOTE, BareGuests, Guests, ip
from lab import CLIENT, PATIENT

PAIR = [0, CLIENT]
WITH_RSS = ("virtio", "igb")


def driver(folder, nics, binding, pages):
    """A replica with three lcores, and a client. Requests take several frames."""
    with Guests(folder, nics, binding, pages, PAIR) as lab:
        for nic in lab.kinds:
            lab.plug(nic)
            lab.serve("unreplicated", 3, "-w", "echo:3000/8", load=["-t", 8])
            print(*(line for line in lab.log(0).splitlines() if line.startswith("port")))
            need("--no-huge" not in lab.log(0), "the hugepages were not used")
            if nic in WITH_RSS:
                need("3 queues by RSS" in lab.log(0), "no RSS")
                lab.need_steering()
            lab.finish()


def short(folder):
    driver(folder, "virtio", "vfio", "2M")


def multicast(folder, nic):
    """The sample cluster file on a snooping switch, which then stops forwarding the group."""
    with Guests(folder, nic) as lab:
        lab.serve("pbft", 1)
        lab.says(1, "multicast reaches all replicas")
        need(lab.count(1, "tx_group") > 0, "multicast was not used")
        ip("link set data type bridge mcast_snooping 0")
        lab.says(1, "multicast does not reach")
        lab.progress()
        lab.finish()


def outlive_leader(lab, mode):
    # Raft orders on one lcore, and by itself takes one queue.
    lab.serve(mode, 3, own=["--queues", 3] * (mode == "raft"))
    need("queues by RSS" in lab.log(1), "no RSS")
    lab.need_steering()
    lab.kill_leader()
    lab.finish()


def failover(folder, nic, mode):
    """One mode of hosts(), in a single guest."""
    with Guests(folder, nic) as lab:
        outlive_leader(lab, mode)


def hosts(folder, nic):
    """Five guests: the path test, three modes through a killed leader, and a sweep."""
    with Guests(folder, nic, apart=True) as lab:
        lab.describe(3)
        for node in 0, 1:
            lab.spawn(node, *lab.doctor(node, "--cluster", lab.file, "--index", node,
                                        "--peer", 1 - node, "--wait", lab.patience_s))
        for node in 0, 1:  # If the test fails, its diagnosis comes only after --wait.
            lab.processes[node].wait(2 * lab.patience_s)
        lab.have_left(0, 1)
        need("ok    path" in lab.log(0), "the path test")
        for mode in "pbft", "hotstuff", "raft":
            outlive_leader(lab, mode)
        lines = [f"bin {build()}", f"cluster {lab.file}",
                 *(f"replica {lab.address(i)} -l 0-2 -a {lab.pci(i)}" for i in range(CLIENT)),
                 f"client {lab.address(CLIENT)} -a {lab.pci(CLIENT)}"]
        (folder / "hosts").write_text("\n".join(lines))
        print(call(ROOT / "perf/sweep.sh", "--hosts", "hosts", "-m", "pbft", "-t", "1,16,64",
                   "--repeats", 1, "--seconds", 3, "--out", "sweep", "--transport",
                   shlex.join([*REMOTE, "{host}"]), "--", *PATIENT, timeout=lab.patience_s))
        points = json.loads((folder / "sweep/sweep.json").read_text())["points"]
        need(len(points) == 3 and all(p["throughput"] > 0 == p["errors"] for p in points), "points")
        need(any((folder / "sweep").glob("*.svg")), "no plot")


def experiment(folder):
    """Ansible gives six guests' NICs to DPDK. Two modes with a sequencer outlive their leader."""
    (folder / "e.toml").write_text(
        f'modes = ["nopaxos", "neobft"]\noptions = "{shlex.join(PATIENT)} --retry 500"\n'
        'clients = 4\nrepeats = 1\nseconds = 25\nscenario = "at 3 crash leader"\n')
    with BareGuests(folder, 6) as lab:
        subprocess.run([ROOT / "perf/run.sh", "experiment", "e.toml", "--build", build(),
                        "--out=out", "-i", lab.inventory()], check=True, timeout=3 * lab.patience_s)
        lab.shell(0, "ip address show eth1 up | grep -q 192.0.2.10/24 && "
                  "grep -qx 0 /proc/sys/vm/nr_hugepages")
    results = [json.loads(path.read_text())["result"] for path in folder.glob("out/runs/*.json")]
    need(len(results) == 2, "a run is missing")
    for result in results:
        ssh_hosts.adds_up(folder / "out", result)
        crashed, *others = sorted(node["executed"] for node in result["nodes"][:result["n"]])
        need(min(others) > crashed + 100, "no progress after the crash")
        for name in "r1", "s0", "c0":
            log = (folder / "out" / result["logs"] / f"{name}.log").read_text()
            need("net_virtio" in log and "--no-huge" not in log, log)


def options(folder):
    """The vector receive path with small bursts, jumbo frames, and no hugepages."""
    with Guests(folder, nodes=PAIR, properties=",mrg_rxbuf=off") as lab:
        lab.serve("unreplicated", 1, "--mtu", 9000, "-w", "echo:20000/8", load=["-t", 4])
        lab.finish()
        lab.shell(0, "echo 0 >/proc/sys/vm/nr_hugepages")
        lab.devargs = ",vectorized=1"
        try:
            lab.serve("unreplicated-signed", 1, "--signatures", "library")
        except Refused:  # Debian 13 needs more DMA mappings than vfio allows by default
            limit = "/sys/module/vfio_iommu_type1/parameters/dma_entry_limit"
            need(limit in lab.processes.pop(0).tail(1), "it does not name the remedy")
            lab.shell(0, f"echo 1000000 >{limit}")
            lab.serve("unreplicated-signed", 1, "--signatures", "library")
        lab.finish()


def refusals(folder):
    with Guests(folder, binding="uio", nodes=[0], properties=",host_mtu=1460") as lab:
        lab.describe(1)
        status = lab.start(0, 1, "-m", "pbft", "--port", lab.pci(0)).wait()
        need(status == USAGE and "give all nodes --mtu 1460" in lab.log(0), "the MTU")
        lab.shell(0, "echo 0 >/proc/sys/vm/nr_hugepages")
        status = lab.start(0, 1, "-m", "pbft").wait()
        need(status == USAGE and "hugepages" in lab.latest[0].tail(1), "the hugepages")


def numa(folder):
    """The NIC is on the second node."""
    pages = "/sys/devices/system/node/node1/hugepages/hugepages-2048kB"
    with Guests(folder, nodes=[0], numa=True) as lab:
        def log_of(lcores):
            lab.describe(1)
            lab.start(0, lcores, "-m", "pbft", *PATIENT).wait_text(" serves", lab.patience_s)
            free = int(lab.shell(0, f"cat {pages}/free_hugepages"))
            need(lab.processes.pop(0).end() == 0 and free < 240, f"{free} pages of node 1 are free")
            return lab.log(0)
        need("on node 1: run with -l 1" in lab.report, lab.report)
        need("NUMA" not in log_of(0) and "on lcore 1" in lab.log(0), "the default lcore")
        need("node 1, but not lcore 0" in log_of(1) and "buffers" not in lab.log(0), "no warning")
        lab.shell(0, f"echo 8 >{pages}/nr_hugepages")
        need("node 1, but not its buffers" in log_of(0), "no warning")
        lab.shell(0, f"echo 0 >{pages}/nr_hugepages")
        for lcores in 0, 1:
            status = lab.start(0, lcores, "-m", "pbft").wait()
            need(status == USAGE and "node has no free hugepages" in lab.log(0), "no refusal")


def service(folder, binding):
    """oskr-replica@.service, run by systemd with all of its restrictions."""
    units = "/etc/systemd/system"
    if not os.path.exists("/lib/systemd/systemd"):
        raise Skipped("systemd is not installed")
    with Guests(folder, binding=binding, nodes=PAIR) as lab:
        lab.describe(1)
        (folder / "replica.env").write_text(
            f"OSKR_CLUSTER=/etc/oskr/quad\nOSKR_MODE=unreplicated\nOSKR_EAL=-a {lab.pci(0)}\n"
            "OSKR_OPTIONS=--idle sleep\n")
        (folder / "alone.conf").write_text("[Unit]\nDefaultDependencies=no\n[Service]\n"
                                           f"StandardOutput=append:{folder}/service.log\n")
        dropins = f"{units}/oskr-replica@.service.d"
        lab.shell(0, "; ".join([
            "set -e", f"cd {folder}", f"rm -rf {units}", f"mkdir -p /etc/oskr {dropins}",
            f"ln -s /dev/null {units}/tmp.mount",  # on Debian 13 it would hide the folder
            "cp quad* replica.env /etc/oskr", f"cp {program('oskr-replica')} /usr/local/bin",
            f"cp {DEPLOY}/systemd/oskr-replica@.service {units}", f"cp alone.conf {dropins}",
            f"cp {DEPLOY}/systemd/no-iommu.conf {dropins}" if binding == "uio" else
            "id oskr || useradd --system oskr; chown oskr /etc/oskr/* /dev/vfio/[0-9]*",
            "chmod -f 666 /dev/vfio/vfio || true"]))  # as udev would
        lab.spawn(0, "unshare", "--pid", "--fork", "--mount-proc", "env", "container=test",
                  "/lib/systemd/systemd", "--system", "--unit=oskr-replica@0.service")
        client = lab.start(CLIENT, 1, "-m", "unreplicated", "--idle", "sleep", "-d", 2,
                           "--wait", 120)
        need(client.wait() == 0, client.last_words())


if __name__ == "__main__":
    NICS = [nic for nic in ("virtio", "e1000e", "vmxnet3", "igb")
            if f'name "{nic}' in call(QEMU, "-device", "help")]
    BEST = "igb" if "igb" in NICS else "virtio"
    print("NICs of this QEMU:", *NICS, "with DPDK", call("pkg-config", "--modversion", "libdpdk"))
    FIRST, STEP = map(int, os.environ.get("NIC_SHARE", "1/1").split("/"))
    stories.main(
        [short, driver, multicast, failover, hosts, experiment, options, refusals, numa, service],
        cases=[*(f"driver,{'+'.join(NICS)},{binding},{pages}" for binding in ("vfio", "uio")
                 for pages in ("2M", "1G")), f"multicast,{BEST}", f"hosts,{BEST}", "options",
               "refusals", "numa", "service,vfio", "service,uio", "failover,virtio,raft",
               # The other release's root, from tests/debian.sh, has no Ansible.
               *["experiment"] * bool(shutil.which("ansible-playbook"))][FIRST - 1::STEP])
