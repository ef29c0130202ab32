#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""The Helm chart, as docs/operating/kubernetes.md uses it: helm_stories.py BUILD [STORY...]

Needs root, and what `deploy/setup.sh --helm` installs.
"""
import contextlib
import itertools
import json
import os
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

import redis

from clusters import ROOT, stories
from clusters.checks import PATIENCE_S, need
from clusters.processes import Process
from clusters.programs import call, run
from control_plane import CORE, NAMESPACE, ControlPlane, certify
from kubelet import Kubelet, http_get, network_make
from templates import CHART, STORIES, USUAL, released_chart

DOMAIN = f"store-members.{NAMESPACE}.svc.cluster.local"
TOOLS = "helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager", "bwrap"
# Longer than a quorum of empty directories waits, by default, before it forms a cluster.
FOUNDING_S = 12


class Release:
    """The chart, installed as `store`."""

    def __init__(self, api, node, members, chart):
        self.chart = chart
        self.api, self.node, self.members = api, node, range(members)
        self.credentials = {"password": "sesame"}
        self.acknowledged = []
        self.numbers = itertools.count()

    def install(self, mode, tls):
        call("oskr", "init", "-m", mode, "--app-memory", 16, *map(host, self.members))
        for i in self.members:
            secret_create(f"store-member-{i}", f"--from-file=bundles/{host(i)}")
        secret_create("password", "--from-literal=password=sesame")
        call("kubectl", "create", "configmap", "store-bootstrap", "--from-literal=when=all")
        values = f"image=oskr:1,members={len(self.members)},passwordSecret=password"
        if self.chart == CHART:
            secret_create("sentinel", "--from-literal=password=where")
            values += ",sentinel.passwordSecret=sentinel"
            values += ",minReadySeconds=1"  # nothing caches names here
        if tls:
            certify("tls", f"DNS:*.{DOMAIN}")
            secret_create("tls", "--from-file=tls.crt,tls.key,ca.crt=tls.crt")
            values += ",tls.secret=tls,tls.clientCertificates=true"
            self.credentials.update(ssl=True, ssl_ca_certs="tls.crt", ssl_certfile="tls.crt",
                                    ssl_keyfile="tls.key", ssl_check_hostname=True)
        self.helm("install", "--set", values)

    def helm(self, verb, *words):
        self.finish(Process(["helm", verb, "store", self.chart, "--wait", *words], "helm.log"))
        self.serve(*self.members)

    def finish(self, process):
        self.until(process.name, lambda: not process.runs(), PATIENCE_S * len(self.members))
        need(process.returncode == 0, process.last_words())

    def until(self, what, holds, seconds=PATIENCE_S):
        def watched():
            time.sleep(0.2)
            for failure in self.node.failures:
                raise failure
            return holds()
        return self.api.until(what, watched, seconds)

    def pod(self, i):
        return self.node.pods[f"store-{i}"]

    def serving(self):
        return {e["targetRef"]["name"] for _, e in self.api.endpoints("store")}

    def serve(self, *members):
        self.until(f"the Service has {members}",
                   lambda: self.serving() == {f"store-{i}" for i in members})

    def replica(self, i):
        return json.loads(http_get(self.pod(i).address, 7000, "/status")[1])["replicas"][0]

    def client(self, i, timeout_s=30, **changes):
        return redis.Redis(host(i), socket_timeout=timeout_s, **self.credentials | changes)

    def write(self, client):
        key = next(self.numbers)
        with contextlib.suppress(redis.RedisError):
            client.set(key, key)
            self.acknowledged.append(key)
            return True

    def verify(self):
        for i in self.members:
            need(self.client(i).mget(self.acknowledged) == [b"%d" % k for k in self.acknowledged],
                 f"member {i} lacks acknowledged writes")

    def evict(self, i):
        status, text = self.api.request("POST", f"{CORE}/pods/store-{i}/eviction", {
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"store-{i}"}})
        need(status in (201, 429), text)
        return status == 201

    def delete(self, *members, volumes=False):
        old = {i: self.pod(i) for i in members}
        if volumes:
            call("kubectl", "delete", "pvc", "--wait=false", *(f"data-store-{i}" for i in members))
        call("kubectl", "delete", "pod", "--wait=false", *(f"store-{i}" for i in members))
        self.until("new pods", lambda: all(
            self.pod(i) is not old[i] and self.pod(i).process for i in members))
        need(all((self.pod(i).volumes["data"] != old[i].volumes["data"]) == volumes
                 for i in members), "the new pods have the wrong volumes")

    def stay_silent(self, *members):
        self.serve()
        time.sleep(FOUNDING_S)
        need(not self.serving(), "a pod is ready")
        for i in members:
            need(not self.write(self.client(i, 1)), f"member {i} acknowledges a write")
            need(self.pod(i).passes(self.pod(i).container["livenessProbe"]), "it is not live")


def host(i):
    return f"store-{i}.{DOMAIN}"


def secret_create(name, source):
    call("kubectl", "create", "secret", "generic", name, source)


def play(folder, mode, members, steps, tls=False, chart=CHART):
    with ControlPlane(folder) as api, contextlib.closing(Kubelet(api)) as node:
        release = Release(api, node, members, chart)
        release.install(mode, tls)
        need(release.write(release.client(0)), "the first write fails")
        for step in steps:
            begin_s = time.monotonic()
            step(release)
            print(f"  {mode}, {step.__name__}: {time.monotonic() - begin_s:.1f} s", flush=True)


def first_start(r):
    need(r.api.get("configmaps/store-bootstrap") is None, "the bootstrap has not ended")
    for i in r.members:
        named = r.client(i, port=26379, password="where").execute_command(
            "SENTINEL", "get-master-addr-by-name", "mymaster")
        need(named in ([host(k).encode(), b"6379"] for k in r.members), f"it advertises {named}")
        keys = {key.name for mount in r.pod(i).container["volumeMounts"]
                for key in r.pod(i).volumes[mount["name"]].rglob("cluster-?.pem")}
        need(keys == {f"cluster-{i}.pem"}, f"member {i} sees {keys}")
    pod = r.pod(0)
    # On a busy machine, a replica of pbft may already have left its view alone.
    status = pod.sandbox(pod.container, "oskr", "status", "--json")
    r.until("oskr status", lambda: {"ready"} == {
        member["state"] for member in json.loads(run(*status).stdout)["members"]} - {"no_leader"})
    need(not r.write(r.client(0, password=None)), "no password is needed")
    if "ssl" in r.credentials:
        need(not r.write(r.client(0, ssl_certfile=None, ssl_keyfile=None)),
             "no certificate is needed")
    prepare, = pod.spec["initContainers"]
    done = run(*pod.sandbox(prepare, "env", "MEMBER_HOST=other", *prepare["command"]))
    need(done.returncode == 2 and "the host other" in done.stderr, f"a foreign bundle: {done}")


def rolling_upgrade(r):
    """A Sentinel client keeps writing while each pod is replaced, at a new address."""
    options = {"socket_timeout": 1, **r.credentials}
    client = redis.Sentinel([(host(i), 26379) for i in r.members],
                            sentinel_kwargs=options | {"password": "where"},
                            **options).master_for("mymaster")
    ends, times, counts = threading.Event(), [time.monotonic()], set()

    def load():
        while not ends.wait(0.01) and not r.node.ends.is_set():
            counts.add(sum(r.pod(i).ready for i in r.members))
            if r.write(client):
                times.append(time.monotonic())
        times.append(time.monotonic())
    thread = r.node.spawn(load)
    r.helm("upgrade", "--reuse-values", "--set", "image=oskr:2")
    ends.set()
    thread.join()
    pause_s = max(b - a for a, b in itertools.pairwise(times))
    print(f"  {len(times) - 2} writes, the longest pause {pause_s:.2f} s, ready: {counts}")
    need(all(r.pod(i).container["image"] == "oskr:2" for i in r.members), "an old pod is left")
    need(min(counts) == len(r.members) - 1 and pause_s < 10, "the upgrade interrupts the service")
    r.verify()


def backup_isolate(r):
    """Cuts a backup off until it leaves its view. Returns the replicas that were alone then."""
    i = max(i for i in r.members if r.replica(i)["role"] == "follower")
    cut = [r.pod(k).address for k in r.members if k != i]
    client = r.client(i, 3)
    need(r.write(client), "a write fails")
    logged = len(r.pod(i).process.text())
    for address in cut:
        call("ip", "-n", r.pod(i).netns, "route", "add", "blackhole", address)
    r.write(client)
    r.serve(*set(r.members) - {i})
    call("ip", "-n", r.pod(i).netns, "route", "flush", "type", "blackhole")
    r.serve(*r.members)
    return [i] if "state no_leader" in r.pod(i).process.text()[logged:] else []


def lone_view_change(r):
    i, = r.until("a replica is alone", lambda: backup_isolate(r))
    need(r.pod(i).passes(r.pod(i).container["readinessProbe"]), "it is not ready")
    need(r.write(r.client(i)), "it is ready, but does not serve")
    r.until("it rejoins", lambda: r.replica(i)["state"] == "up")
    other = min(k for k in r.members if k != i and r.replica(k)["role"] == "follower")
    with evicted(r, other):
        need(r.write(r.client(i)), "it does not vote when it is needed")


@contextlib.contextmanager
def evicted(r, i):
    r.node.held.add(f"store-{i}")
    r.until("an eviction", lambda: r.evict(i))
    r.until("it stops", lambda: not r.pod(i).process.runs())
    r.serve(*set(r.members) - {i})
    yield
    r.node.held.clear()
    r.serve(*r.members)
    r.verify()


def no_rollout_when_degraded(r):
    def upgrade(values):
        return run("helm", "upgrade", "store", CHART, "--dry-run=server", "--reuse-values",
                   "--set", values)

    with evicted(r, 0):
        r.until("a refusal", lambda: "could stop service" in upgrade("image=oskr:3").stderr)
        for values in "image=oskr:3,forceImage=oskr:3", "service.port=6380":
            upgrade(values).check_returncode()
    r.until("an upgrade", lambda: upgrade("image=oskr:3").returncode == 0)


def frozen_member(r):
    r.pod(1).signal(signal.SIGSTOP)
    need(not r.pod(1).passes(r.pod(1).container["livenessProbe"]), "a frozen member is live")
    r.serve(*set(r.members) - {1})
    r.pod(1).signal(signal.SIGCONT)
    r.serve(*r.members)


def lost_volume(r):
    r.delete(0, volumes=True)
    r.serve(*r.members)
    r.verify()


def no_vote_without_data(r):
    """Member 1 acknowledges a write that member 0 misses. Then it is needed, with a new volume."""
    with evicted(r, 0):
        need(not r.evict(1), "the budget allows a second eviction")
        need(r.write(r.client(1)), "a write fails")
        r.delete(1, volumes=True)
        r.stay_silent(*r.members[1:])


def reinstallation(r):
    """All pods stop and start together, on the volumes that helm leaves."""
    Path("values.yaml").write_text(call("helm", "get", "values", "store", "-o", "yaml"))
    call("helm", "uninstall", "store")
    r.until("no pod is left", lambda: not r.api.get("pods")["items"])
    r.helm("install", "-f", "values.yaml")
    r.verify()


def new_member(r):
    i = len(r.members)
    change = Process(["oskr", "member", "add", host(i)], "add.log")
    change.wait_text("oskr start")
    secret_create(f"store-member-{i}", f"--from-file=bundles/{host(i)}")
    r.members = range(i + 1)
    r.helm("upgrade", "--reuse-values", "--set", f"members={i + 1}")
    r.finish(change)
    r.verify()


def removed_member(r):
    i = r.members[-1]
    r.pod(i).may_exit = True
    call("oskr", "member", "remove", host(i))
    r.members = range(i)
    r.helm("upgrade", "--reuse-values", "--set", f"members={i}")
    r.verify()


def rotated_keys(r):
    """The keys are then only on the volume, so a member that loses it is replaced."""
    call("oskr", "key", "rotate", "member", 1)
    r.delete(1)
    r.serve(*r.members)
    change = Process(["oskr", "member", "replace", host(1)], "replace.log")
    change.wait_text("oskr start")
    call("kubectl", "delete", "secret", "store-member-1")
    secret_create("store-member-1", f"--from-file=bundles/{host(1)}.2")
    r.delete(1, volumes=True)
    r.finish(change)
    r.serve(*r.members)
    r.verify()


def all_volumes_lost(r):
    """Only the operator starts an empty store."""
    r.delete(*r.members, volumes=True)
    r.stay_silent(*r.members)
    call("kubectl", "create", "configmap", "store-bootstrap", "--from-literal=when=all")
    r.delete(*r.members, volumes=True)
    r.helm("upgrade", "--reuse-values")
    need(r.client(0).dbsize() == 0, "the new store is not empty")
    need(r.api.get("configmaps/store-bootstrap") is None, "the bootstrap has not ended")


def crash_faults(folder, mode="vr"):
    play(folder, mode, 3, [first_start, no_rollout_when_degraded, rolling_upgrade, frozen_member,
                           lost_volume, no_vote_without_data, reinstallation, all_volumes_lost])


def byzantine_faults(folder):
    play(folder, "pbft", 4, [first_start, lone_view_change, rolling_upgrade, lost_volume,
                             no_vote_without_data, all_volumes_lost], tls=True)


def member_changes(folder):
    play(folder, "raft", 3, [new_member, lost_volume, removed_member, rotated_keys])


def chart_upgrade(r):
    """The released chart's pods are replaced, on their volumes."""
    old = [r.pod(i) for i in r.members]
    r.chart = CHART
    Path("usual.json").write_text(json.dumps(USUAL))
    r.helm("upgrade", "--reuse-values", "-f", "usual.json")
    need(all(r.pod(i) is not old[i] and r.pod(i).volumes["data"] == old[i].volumes["data"]
             for i in r.members), "a pod is old, or has another volume")
    for client in r.client(0), r.client(0, port=26379, password=None):
        need(client.execute_command("SENTINEL", "get-master-addr-by-name", "mymaster"),
             "it names no master")
    r.verify()


def drain_without_quorum(r):
    r.node.held.update(["store-0", "store-1"])
    call("kubectl", "delete", "pod", "--wait=false", *r.node.held)
    r.serve()
    need(r.evict(2), "a pod that serves nothing blocks a drain")


def from_released_chart(folder):
    play(folder, "vr", 3, [chart_upgrade, drain_without_quorum], chart=released_chart())


if __name__ == "__main__":
    if sys.argv[1:2] != ["--unshared"]:
        path = f"{ROOT}/build-kubernetes/bin:{os.environ['PATH']}:/usr/sbin"
        unshare = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
        missing = [tool for tool in TOOLS if not shutil.which(tool, path=path)]
        if missing or run(*unshare, "true").returncode != 0:
            print("it needs", *missing or ["root"], "(see deploy/setup.sh --helm)")
            sys.exit(stories.SKIPPED)
        # No setting of the caller's may lead helm or kubectl to another cluster.
        os.execvpe("unshare", [*unshare, sys.executable, "-uB", __file__, "--unshared",
                               *sys.argv[1:]], {"PATH": path, "KUBECONFIG": os.devnull})
    del sys.argv[1]
    network_make()
    stories.main([*STORIES, crash_faults, byzantine_faults, member_changes, from_released_chart])
