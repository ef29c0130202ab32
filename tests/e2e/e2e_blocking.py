# SPDX-License-Identifier: Apache-2.0
"""Blocking commands and publish/subscribe, through front ends.

    e2e_blocking.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import contextlib
import os
import random
import resource
import select
import shutil
import signal
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import stories
from clusters.bundles import Bundles
from clusters.checks import PATIENCE_S, SLOW, Skipped, need, until
from clusters.clients import MIB, Client, accepts, command
from clusters.nodes import Nodes, two_front_ends
from clusters.processes import Process
from clusters.programs import cpus, modes_with
from clusters.store import Store
import free_ports

SMALL = ("-m", "unreplicated", "--app-memory", "16")
SEEDS = int(os.environ.get("OSKR_SEEDS", "1"))


def blocked(watcher: Client, count: int) -> None:
    until(f"{count} blocked clients",
          lambda: watcher.info("clients")["blocked_clients"] == str(count))


def waiter(port: int, watcher: Client, request: str) -> Client:
    """A connection that is blocked by the time this returns."""
    count = int(watcher.info("clients")["blocked_clients"])
    client = Client(port)
    client.link.sendall(request.encode() + b"\r\n")
    blocked(watcher, count + 1)
    return client


def popped(value: bytes) -> bytes:
    return command(b"q", value)


def subscriber(port: int) -> Client:
    client = Client(port)
    client.lines("subscribe c", "*3|$9|subscribe|$1|c|:1")
    return client


def message(payload: bytes) -> bytes:
    return command(b"message", b"c", payload)


# ---- Against redis-server -------------------------------------------------------------------

LISTS = """
    BLPOP K 0|BRPOP K K 0|BLPOP K K K 1000|BLMOVE K out END END 0|BRPOPLPUSH K out 0
    BLMPOP 0 2 K K END|BLMPOP 0 1 K END COUNT 2|BZPOPMIN K K 0|BZPOPMAX K 0|BZMPOP 0 1 K MIN COUNT 2
    RPUSH K V|LPUSH K V V V|ZADD K 1 V|ZADD K 2 V 3 V|SET K V|DEL K|DEL K|DEL K|LRANGE K 0 -1
    RENAME K K|COPY K K REPLACE|ZUNIONSTORE K 1 K|RENAME out K|SET out V|DEL out|LRANGE out 0 -1
    MULTI;RPUSH K V;DEL K;EXEC|MULTI;BLPOP K 0;BLMOVE K out END END 0;BZMPOP 0 1 K MAX;EXEC
    MULTI;BZPOPMIN K 0;BRPOPLPUSH K out 0;BLMPOP 0 1 K END;EXEC|BLPOP K 0;PING;EXISTS none
    SELECT DB|MOVE K DB|FLUSHALL|FLUSHDB|HELLO|UNBLOCK TIMEOUT|UNBLOCK ERROR|UNBLOCK WHY|CLOSE
    BLPOP none BAD|BLMOVE none out UP LEFT BAD|BLMPOP BAD 1 none END|BZMPOP BAD 0 K MIN
    BLMPOP 0 3 K END|BLMPOP x 1 K END COUNT 0|BLPOP K|BLMOVE none out END END 0.001;PING
"""
STREAMS = """
    XREAD BLOCK 0 STREAMS K $|XREAD COUNT 1 BLOCK 0 STREAMS K other $ $|XREAD BLOCK 0 STREAMS K 0
    XREADGROUP GROUP G V BLOCK 0 STREAMS K >|XREADGROUP GROUP G V COUNT 1 BLOCK 0 NOACK STREAMS K >
    XREADGROUP GROUP G V BLOCK 0 STREAMS K 0|XREAD BLOCK 0 STREAMS K 99999999|XREAD STREAMS K 0
    XADD K ID f V|XADD K ID f V|XADD K ID f V|XGROUP CREATE K G $ MKSTREAM|XGROUP DESTROY K G
    XGROUP CREATE K G $ MKSTREAM|XGROUP CREATE K G 0 MKSTREAM|DEL K|SET K V|FLUSHALL|XLEN K|HELLO
    MULTI;XREAD BLOCK 0 STREAMS K $;EXEC|XREAD BLOCK -1 STREAMS K $|UNBLOCK TIMEOUT|CLOSE
"""
CHANNELS = """
    SUBSCRIBE K|SUBSCRIBE K K|PSUBSCRIBE P|SSUBSCRIBE K|UNSUBSCRIBE K|UNSUBSCRIBE|PUNSUBSCRIBE P P
    PUNSUBSCRIBE|SUNSUBSCRIBE|SUNSUBSCRIBE K|PUBLISH K V|PUBLISH K V|PUBLISH K V|SPUBLISH K V
    MULTI;PUBLISH none V;EXEC|PUBSUB CHANNELS|PUBSUB CHANNELS P|PUBSUB NUMSUB K K|PUBSUB NUMPAT
    PUBSUB SHARDCHANNELS|PUBSUB SHARDNUMSUB K|PUBSUB NUMSUB|PUBSUB WHAT|PUBSUB NUMPAT K|SUBSCRIBE
    PUBSUB CHANNELS K K|PING|PING V|GET K|ECHO V|RESET|HELLO|FLUSHALL|CLOSE|SUBSCRIBE K;PING
"""


class Pair:
    """A connection to each server. Whatever redis-server has said, the store must say."""

    def __init__(self, ports: tuple[int, int]) -> None:
        self.theirs, self.ours = Client(ports[0]), Client(ports[1])
        self.ids = []
        for client in (self.theirs, self.ours):
            client.link.sendall(b"client id\r\n")
            self.ids.append(client.file.readline()[1:].strip())

    def compare(self, history: list[str]) -> None:
        try:
            self.theirs.link.setblocking(False)
            said = self.theirs.link.recv(MIB)
        except BlockingIOError:
            return
        finally:
            self.theirs.link.settimeout(PATIENCE_S)
        got = b""
        with contextlib.suppress(socket.timeout):
            while len(got) < len(said) and (part := self.ours.link.recv(MIB)):
                got += part
        # Redis lists channels, and matches patterns, in the order of a hash table.
        unordered = any(word in history[-1] for word in ("UNSUBSCRIBE", "CHANNELS", "PUBLISH"))
        need(got == said or (unordered and sorted(got.split()) == sorted(said.split())),
             f"{history[-25:]}: {got!r}, not {said!r}")


def script_draw(draw: random.Random, table: str, step: int) -> str:
    choices = {"K": ["a", "b", "c"], "END": ["LEFT", "RIGHT"], "DB": ["0", "0", "1"],
               "G": ["g", "h"], "P": ["*", "[ab]", "c*"], "V": [f"v{step}", "w"],
               "BAD": ["-1", "x", "nan", "-0.5"], "ID": [f"{step + 1}-1"]}
    script = draw.choice(table.strip().replace("\n    ", "|").split("|"))
    return ";".join(" ".join(draw.choice(choices.get(word, [word])) for word in part.split())
                    for part in script.split(";"))


def counts(client: Client) -> tuple[str, str]:
    info = client.info("clients")
    return info["blocked_clients"], info["connected_clients"]


def step_play(pairs: list[Pair], control: Pair, draw: random.Random, script: str) -> None:
    index = draw.randrange(len(pairs))
    pair = pairs[index]
    control.theirs.link.sendall(b"client list id " + pair.ids[0] + b"\r\n")
    listed = control.theirs.file.read(int(control.theirs.file.readline()[1:]) + 2)
    if script == "CLOSE":
        ports = pair.theirs.link.getpeername()[1], pair.ours.link.getpeername()[1]
        pair.theirs.close()
        pair.ours.close()
        pairs[index] = Pair(ports)
    elif script.startswith("UNBLOCK"):
        reason = script.split()[1].encode()
        control.theirs.link.sendall(command(b"client", b"unblock", pair.ids[0], reason))
        control.ours.expect(command(b"client", b"unblock", pair.ids[1], reason),
                            control.theirs.file.readline())
    elif b"flags=b" in listed or (b"flags=P" in listed and script.startswith(("MULTI", "PUBSUB"))):
        return
    elif script == "HELLO":
        for client in (pair.theirs, pair.ours) * (b"flags=P" not in listed):
            client.link.sendall(b"hello 3\r\n")
            while client.file.readline() != b"*0\r\n":
                continue
    else:
        request = b"".join(command(*part.encode().split()) for part in script.split(";"))
        for client in (pair.theirs, pair.ours):
            client.link.sendall(request)
        if "0.001" in script:
            until("the timeout", lambda: b"PONG" in pair.theirs.link.recv(999, socket.MSG_PEEK))


def seed_play(ports: tuple[int, int], table: str, seed: int) -> None:
    draw = random.Random(seed)
    control, pairs = Pair(ports), [Pair(ports) for _ in range(7)]
    history = [f"seed {seed}"]
    for client in (control.theirs, control.ours):
        client.lines("flushall", "+OK")
    for step in range(250):
        history.append(script_draw(draw, table, step))
        step_play(pairs, control, draw, history[-1])
        # By its second answer redis-server has served all connections.
        wanted = [counts(control.theirs) for _ in range(2)][1]
        for pair in pairs:
            pair.compare(history)
        # A request of the front end that was due has been answered when the second of these is.
        control.ours.lines("exists none", ":0")
        control.ours.lines("exists none", ":0")
        until(f"{wanted} after {history[-25:]}", lambda: counts(control.ours) == wanted)
    for pair in (control, *pairs):
        pair.theirs.close()
        pair.ours.close()


def as_redis_does(folder: Path) -> None:
    if shutil.which("redis-server") is None:
        raise Skipped("redis-server is not installed")
    port = free_ports.take()
    redis = Process(["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "",
                     "--dir", folder], os.path.join(folder, "redis.log"))
    try:
        redis.wait_text("Ready to accept")
        with Store(folder, *SMALL) as store:
            for seed in range(SEEDS):
                for table in (LISTS, STREAMS, CHANNELS):
                    seed_play((port, store.port), table, seed)
    finally:
        redis.end()


# ---- One process ----------------------------------------------------------------------------

def served_in_order(ports: list[int]) -> None:
    watchers = [Client(port) for port in ports]
    listener = subscriber(ports[0])
    waiters = [waiter(ports[i % len(ports)], watchers[i % len(ports)], "blpop q 0")
               for i in range(4)]
    watchers[-1].lines("rpush q 0 1 2 3 4|multi|publish c one|publish c two|exec",
                       ":5|+OK|+Q|+Q|*2|:1|:1")
    for i, client in enumerate(waiters):
        client.expect(b"", popped(b"%d" % i))
    listener.expect(b"", message(b"one") + message(b"two"))
    watchers[0].lines("blpop q 0|blpop q 0.01|ping", "*2|$1|q|$1|4|*-1|+PONG")


def every_mode_serves(folder: Path) -> None:
    for mode in modes_with():
        with Store(folder, "-m", mode, "--app-memory", "8") as store:
            served_in_order([store.port])


def several_lcores_serve(folder: Path) -> None:
    lcores = ["--lcores", f"(0-12)@({','.join(map(str, cpus()))})"]
    with Store(folder, "-m", "vr", "--app-memory", "8", "--instances", "2", "--pillars", "2",
               "--front-ends", "2", "--idle", "sleep", eal=lcores) as store:
        listeners = [subscriber(store.port) for _ in range(12)]
        waiters = [Client(store.port) for _ in range(12)]
        for client in waiters:
            client.link.sendall(b"blpop q 0\r\n")
        for _ in waiters:
            Client(store.port).lines("rpush q x|publish c x", ":|:12")
        for client, listener in zip(waiters, listeners):
            client.expect(b"", popped(b"x"))
            listener.expect(b"", message(b"x") * 12)


def scripts_push_and_publish(folder: Path) -> None:
    """What an undone script has published or pushed reaches nobody."""
    with Store(folder, *SMALL) as store:
        client, listener = Client(store.port), subscriber(store.port)
        worker = waiter(store.port, client, "blpop q 0")
        script = b"redis.call('rpush', 'q', ARGV[1]) redis.call('publish', 'c', ARGV[1]) "
        need(line_of(client, command(b"eval", script + b"while 1 do end", b"0", b"undone"))
             .startswith(b"-"), "an endless script ends well")
        client.expect(command(b"eval", script + b"return redis.call('blmpop', 0, 1, 'x', 'left')",
                              b"0", b"done"), b"$-1\r\n")
        worker.expect(b"", popped(b"done"))
        listener.expect(b"", message(b"done"))


def databases_wake(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        first, second = (waiter(store.port, client, "blpop q 0") for _ in range(2))
        client.lines("select 1|rpush q a b|llen q|swapdb 0 1", "+OK|:2|:2|+OK")
        first.expect(b"", popped(b"a"))
        second.expect(b"", popped(b"b"))


def thousands_wait_for_free(folder: Path) -> None:
    """They hold no slot and cause no requests; more leave at once than one request can cancel."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    count = 10000
    if most < count + 200:
        raise Skipped("ulimit -n is too low")
    with Store(folder, *SMALL, "--max-connections", "10010") as store:
        client = Client(store.port)
        waiters = []
        for i in range(count):
            waiters.append(Client(store.port))
            waiters[-1].link.sendall(b"blpop q 0\r\n")
            if i % 500 == 499:
                blocked(client, i + 1)
        before = int(client.info("clients")["mail_collections"])
        for _ in range(300):
            client.lines("incr n", ":")
        need(int(client.info("clients")["mail_collections"]) - before < 5, "it polls")
        store.process.send_signal(signal.SIGSTOP)
        for gone in waiters[:count // 2]:
            gone.close()
        store.process.send_signal(signal.SIGCONT)
        blocked(client, count // 2)
        client.expect(command(b"rpush", b"q", *[b"x"] * count), b":%d\r\n" % count)
        for served in waiters[count // 2:]:
            served.expect(b"", popped(b"x"))
        client.lines("llen q", f":{count // 2}")


def waiting_is_not_idleness(folder: Path) -> None:
    with Store(folder, *SMALL, "--idle-timeout", "1") as store:
        listener = subscriber(store.port)
        worker = Client(store.port)
        worker.link.sendall(b"blpop q 0\r\n")
        need(Client(store.port).file.read() == b"", "an idle connection stays")
        client = Client(store.port)
        client.lines("rpush q a|publish c b", ":1|:1")
        worker.expect(b"", popped(b"a"))
        listener.expect(b"", message(b"b"))
        client.lines("client kill type pubsub", ":1")
        need(listener.file.read() == b"", "the subscriber stays")


def slow_subscribers_go(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client, slow, fast = Client(store.port), subscriber(store.port), subscriber(store.port)
        payloads = [bytes([i]) * MIB for i in range(48)]
        for payload in payloads:
            client.expect(command(b"publish", b"c", payload), b":")
            client.file.readline()
            fast.expect(b"", message(payload))
        got = slow.file.read()
        need(b"".join(map(message, payloads)).startswith(got), "a gap before the end")
        store.process.wait_text("unread messages exceed the limit of 32 MiB")


def publishers_wait_for_the_front_end(folder: Path) -> None:
    """Many of them are faster than it can collect. A subscriber that reads must not suffer."""
    with Store(folder, "-m", "unreplicated", "--app-memory", "32") as store:
        listener, payload = subscriber(store.port), bytes(100000)

        def publish(_: int) -> None:
            Client(store.port).expect(command(b"publish", b"c", payload) * 10, b":1\r\n" * 10)

        with ThreadPoolExecutor(30) as pool:
            done = pool.map(publish, range(30))
            listener.expect(b"", message(payload) * 300)
            list(done)


def subscriptions_are_bounded(folder: Path) -> None:
    with Store(folder, "-m", "unreplicated", "--app-memory", "64") as store:
        client, other = Client(store.port), subscriber(store.port)
        client.lines(f"subscribe a {'n' * 1025}|publish {'n' * 1025} x|pubsub numsub a",
                     "-ERR channel or pattern exceeds|-ERR channel exceeds|*2|$1|a|:0")
        client.expect(command(b"subscribe", *(b"%d" % i for i in range(70000))),
                      b"-OOM the subscriptions of this front end exceed 32 MiB\r\n")
        client.lines("multi|subscribe a|discard", "+OK|-ERR Command not allowed|+OK")
        client.lines("publish c x", ":1")
        other.expect(b"", message(b"x"))
        until("room", lambda: line_of(client, b"subscribe a\r\n") == b"*3\r\n")
    with Store(folder, "-m", "unreplicated", "--app-memory", "1") as store:
        client, other = Client(store.port), subscriber(store.port)
        client.expect(command(b"subscribe", *(b"%d" % i for i in range(20000))),
                      b"-OOM the store is full, or has 131072 channels and patterns\r\n")
        client.expect(command(b"publish", b"c", bytes(MIB // 2)), b":0\r\n")
        need(other.file.read() == b"", "a subscriber stays after its mailbox overflowed")
        served_in_order([store.port])


def line_of(client: Client, request: bytes) -> bytes:
    client.link.sendall(request)
    return client.file.readline()


# ---- Processes ------------------------------------------------------------------------------


def work(port: int) -> list[int]:
    client = Client(port)
    jobs: list[int] = []
    while True:
        client.expect(b"blpop q 0\r\n", b"*2\r\n$1\r\nq\r\n")
        job = int(client.file.read(int(client.file.readline()[1:]) + 2))
        if job < 0:
            return jobs
        jobs.append(job)


def leader_changes(folder: Path) -> None:
    """Each element is popped once, and each message arrives once."""
    for mode in "vr", "pbft":
        with two_front_ends(folder, mode) as cluster, ThreadPoolExecutor(6) as pool:
            served_in_order(cluster.ports)
            client = Client(cluster.ports[0])
            listener = subscriber(cluster.ports[1])
            workers = [pool.submit(work, cluster.ports[i % 2]) for i in range(6)]
            for job in range(200):
                client.link.sendall(b"rpush q %d\r\npublish c %d\r\n" % (job, job))
                if job == 100:
                    cluster.kill("r0")
                client.lines("", ":|:")
            client.lines("rpush q" + " -1" * 6, ":")
            done = sorted(job for worker in workers for job in worker.result())
            need(done == list(range(200)), f"{mode}: {done}")
            listener.expect(b"", b"".join(message(b"%d" % job) for job in range(200)))


def epoch_changes(folder: Path) -> None:
    """Waiters of a member and of a lone front end keep their order. Messages arrive once."""
    options = ["--app-memory", "16", "--slots", "16"]
    with Bundles(folder, "vr", 3, *options) as cluster:
        cluster.start(*cluster.members, cluster.FRONT)
        cluster.settles(0)
        ports = [cluster.redis[name] for name in (cluster.members[1], cluster.FRONT)]
        until("the listeners", lambda: all(map(accepts, ports)))
        watchers = [Client(port) for port in ports]
        listeners = [subscriber(port) for port in ports]
        waiters = [waiter(ports[i % 2], watchers[i % 2], "blpop q 0") for i in range(5)]
        watchers[0].lines("rpush q first", ":1")
        waiters.pop(0).expect(b"", popped(b"first"))
        count = 0
        with ThreadPoolExecutor(1) as pool:
            change = pool.submit(cluster.change, "protocol", "raft")
            while count == 0 or not change.done():
                watchers[count % 2].lines(f"publish c {count}", ":")
                for listener in listeners:
                    listener.expect(b"", message(b"%d" % count))
                count += 1
            change.result()
        cluster.settles(1)
        for i, client in enumerate(waiters):
            watchers[i // 2].lines(f"rpush q {i}", ":1")
            client.expect(b"", popped(b"%d" % i))
        watchers[1].lines("llen q|publish c last", ":0|:2")
        for listener in listeners:
            listener.expect(b"", message(b"last"))


def front_end_dies(folder: Path) -> None:
    """Its waiters take nothing with them, although nobody sends another command."""
    with two_front_ends(folder, "pbft") as cluster:
        watchers = [Client(port) for port in cluster.ports]
        stale = [waiter(cluster.ports[0], watchers[0], "blpop q 0") for _ in range(5)]
        stale.append(subscriber(cluster.ports[0]))
        alive = waiter(cluster.ports[1], watchers[1], "blpop q 0")
        cluster.kill("c0")
        watchers[1].lines("rpush q a", ":1")
        alive.expect(b"", popped(b"a"))

        cluster.front()
        first = waiter(cluster.ports[0], Client(cluster.ports[0]), "blpop q 0")
        watchers[1].lines("publish c x", ":0")
        second = waiter(cluster.ports[1], watchers[1], "blpop q 0")
        cluster.signal(signal.SIGSTOP, "c0")
        watchers[1].lines("rpush q b", ":1")
        second.expect(b"", popped(b"b"))
        watchers[1].lines("rpush q c", ":1")
        cluster.signal(signal.SIGCONT, "c0")
        first.expect(b"", popped(b"c"))


def a_refusal_costs_others_no_message(folder: Path) -> None:
    """An UNSUBSCRIBE travels in one request with a SUBSCRIBE for which there is no space."""
    with two_front_ends(folder, "unreplicated") as cluster:
        leaving, refused = subscriber(cluster.ports[0]), Client(cluster.ports[0])
        refused.lines("ping", "+PONG")
        client, key = Client(cluster.ports[1]), 0
        while line_of(client, command(b"set", b"%d" % key, bytes(50000))) == b"+OK\r\n":
            key += 1
        cluster.signal(signal.SIGSTOP, "c0")
        os.waitpid(cluster.processes["c0"].pid, os.WUNTRACED)
        client.lines("publish c x", ":1")
        leaving.link.sendall(b"unsubscribe\r\n")
        refused.link.sendall(command(b"subscribe", *(b"%d" % i for i in range(3000))))
        cluster.signal(signal.SIGCONT, "c0")
        leaving.lines("", "*3|$7|message|$1|c|$1|x|*3|$11|unsubscribe")
        refused.expect(b"", b"-OOM the store is full")


def quorum_is_lost(folder: Path) -> None:
    with two_front_ends(folder, "unreplicated", quorum_s=2 * SLOW) as cluster:
        port = cluster.ports[0]
        client, listener, leaving = Client(port), subscriber(port), subscriber(port)
        patient = waiter(port, client, "blpop q 0")
        cluster.signal(signal.SIGSTOP, "r0")
        client.lines("subscribe d|blpop q 0|ping", "-NOQUORUM|-NOQUORUM|+PONG")
        leaving.lines("unsubscribe", "*3|$|unsubscribe|$1|c|:0")
        cluster.signal(signal.SIGCONT, "r0")
        until("an answer", lambda: line_of(client, b"rpush q a\r\n") == b":1\r\n")
        patient.expect(b"", popped(b"a"))
        until("one subscriber", lambda: line_of(client, b"publish c x\r\n") == b":1\r\n")
        listener.expect(b"", message(b"x"))


# ---- Waiters whose connection has got an error ----------------------------------------------

class Filter(threading.Thread):
    """Relays a front end's datagrams to and from a replica, but none that contain `dropped`."""

    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.link = socket.socket(type=socket.SOCK_DGRAM)
        self.link.bind(("127.0.0.1", 0))
        self.replica = ("127.0.0.1", port)
        self.dropped: bytes | None = None
        self.drops = 0
        self.stopped = False
        self.start()

    def run(self) -> None:
        front = self.replica
        with self.link:
            while not self.stopped:
                if not select.select([self.link], [], [], 0.1)[0]:
                    continue
                data, source = self.link.recvfrom(65536)
                front = front if source == self.replica else source
                dropped = self.dropped
                if dropped is not None and dropped in data:
                    self.drops += 1
                else:
                    self.link.sendto(data, front if source == self.replica else self.replica)


@contextlib.contextmanager
def filtered(folder: Path, quorum_s: int) -> Iterator[tuple[list[int], Filter]]:
    """One replica, which c0 reaches through a filter. Yields the front ends' ports."""
    cluster = Nodes(folder, "unreplicated")
    with open(cluster.file, encoding="ascii") as file:
        relay = Filter(int(file.read().split(":")[1]))
    try:
        cluster.replicas(0, words=["--app-memory", "8"])
        cluster.front(name="c1")
        with open(cluster.file, "w", encoding="ascii") as file:
            file.write(f"f 0\nreplica localhost:{relay.link.getsockname()[1]}\n")
        cluster.front("--quorum-timeout", str(quorum_s))
        yield cluster.ports, relay
    finally:
        relay.stopped = True
        cluster.close()


def a_lost_answer_leaves_no_waiter(folder: Path) -> None:
    """The waiter gets its turn while the answer that says that it waits is still missing."""
    with filtered(folder, 0) as (ports, relay):
        watcher, unlucky, other = Client(ports[0]), Client(ports[0]), Client(ports[1])
        listener = subscriber(ports[0])
        other.lines("xgroup create s g $ mkstream", "+OK")
        relay.dropped = b"=120\r\n"
        unlucky.link.sendall(b"xreadgroup group g a count 1 noack block 0 streams s >\r\n")
        until("a dropped answer", lambda: relay.drops > 0)
        worker = waiter(ports[0], watcher, "xreadgroup group g b block 0 streams s >")
        other.lines("xadd s 1 f v|publish c x", "$3|1-0|:1")
        listener.expect(b"", message(b"x"))
        # Replies that grow take new places in the replica's cache.
        for size in range(MIB - 80, MIB):
            other.expect(b"setrange v %d x\r\ngetex v persist\r\n" % size,
                         b":%d\r\n$%d\r\n" % (size + 1, size + 1))
            other.file.read(size + 3)
        unlucky.lines("", "-ERR the command was executed, but its answer is lost")
        worker.lines("", "*1|*2|$1|s|*1|*2|$3|1-0")


def an_abandoned_wait_leaves_no_waiter(folder: Path) -> None:
    """It is executed after its cancellation, and the store has no space to mail its turn."""
    with filtered(folder, 2 * SLOW) as (ports, relay):
        watcher, unlucky, filler = (Client(ports[0]) for _ in range(3))
        other = Client(ports[1])
        watcher.lines("blpop q 0.001|rpush other a", "*-1|:1")
        relay.dropped = b""
        unlucky.lines("blpop q 987654", "-UNCERTAIN")
        relay.dropped = b"987654"
        until("the cancellation", lambda: line_of(watcher, b"subscribe d\r\n") == b"*3\r\n")
        relay.dropped = None
        until("the execution", lambda: line_of(unlucky, b"exists q\r\n") == b":0\r\n")
        worker = waiter(ports[0], unlucky, "blpop q 0")
        count = 0
        for size in (50000, 400):
            while line_of(other, command(b"set", b"%d" % count, bytes(size))) == b"+OK\r\n":
                count += 1
        while line_of(filler, b"subscribe %0900d\r\n" % count) == b"*3\r\n":
            for _ in range(5):
                filler.file.readline()
            count += 1
        other.lines("rename other q", "+OK")
        worker.expect(b"", popped(b"a"))


if __name__ == "__main__":
    stories.main([as_redis_does, every_mode_serves, several_lcores_serve, scripts_push_and_publish,
                  databases_wake, thousands_wait_for_free, waiting_is_not_idleness,
                  slow_subscribers_go, publishers_wait_for_the_front_end, subscriptions_are_bounded,
                  leader_changes, epoch_changes, front_end_dies, a_refusal_costs_others_no_message,
                  quorum_is_lost, a_lost_answer_leaves_no_waiter,
                  an_abandoned_wait_leaves_no_waiter])
