# SPDX-License-Identifier: Apache-2.0
"""Answers that exceed a reply, through front ends.

    e2e_large.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import stories
from clusters.checks import SLOW, need, until
from clusters.clients import MIB, Client, command
from clusters.nodes import Nodes, two_front_ends
from clusters.programs import modes_with
from clusters.store import Store


def batch(commands: str) -> bytes:
    """Separated by '|'. Unlike inline commands, these are executed together."""
    return b"".join(command(*each.encode().split()) for each in commands.split("|"))


def pushed(client: Client, key: bytes, count: int) -> list[bytes]:
    values = [b"%06d" % i * 50000 for i in range(count)]
    for length, value in enumerate(values, 1):
        client.expect(command(b"rpush", key, value), b":%d\r\n" % length)
    return values


def drain(client: Client, key: bytes, values: list[bytes]) -> None:
    client.expect(b"multi\r\nlrange %s 0 -1\r\ndel %s\r\nexec\r\nllen %s\r\n" % (key, key, key),
                  b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n" + command(*values) + b":1\r\n:0\r\n")


def every_mode_answers(folder: Path) -> None:
    for mode in modes_with():
        with Store(folder, "-m", mode, "--app-memory", "16") as store:
            client = Client(store.port)
            values = pushed(client, b"l", 8)
            client.expect(batch("incr n|lrange l 0 -1|ping|incr n"),
                          b":1\r\n" + command(*values) + b"+PONG\r\n:2\r\n")
            drain(client, b"l", values)


def the_largest_answer(folder: Path) -> None:
    """The small store has no room to keep it."""
    value = b"v" * MIB
    for memory, count in (("80", 64), ("4", 8)):
        with Store(folder, "-m", "unreplicated", "--app-memory", memory) as store:
            client = Client(store.port)
            client.expect(command(b"set", b"v", value), b"+OK\r\n")
            client.expect(command(b"mget", *[b"v"] * count), command(*[value] * count))
            client.lines("mget" + " v" * 65, "-ERR answer exceeds 67112960 bytes")


def pubsub_needs_room_for_its_answer(folder: Path) -> None:
    with Store(folder, "-m", "unreplicated", "--app-memory", "4") as store:
        client = Client(store.port)
        client.lines("setrange v 999999 x", ":")
        client.lines("multi|pubsub numpat|mget" + " v" * 8 + "|exec",
                     "+OK|+Q|+Q|-EXECABORT Transaction discarded because of: OOM")


def clients_take_turns(folder: Path) -> None:
    """Also with those that leave, those that block, and scripts."""
    with Store(folder, "-m", "vr", "--app-memory", "16") as store:
        client = Client(store.port)
        values = pushed(client, b"l", 8)
        others = [Client(store.port) for _ in range(9)]
        for other in others:
            other.link.sendall(b"lrange l 0 -1\r\n")
        for other in others[::2]:
            other.close()
        for other in others[1::2]:
            other.expect(b"", command(*values))
        client.expect(command(b"eval", b"return redis.call('lrange', 'l', 0, -1)", b"0"),
                      command(*values))
        client.expect(batch("client reply skip|lrange l 0 -1|llen l|lrange l 0 -1|lrange l 1 -1"),
                      b":8\r\n" + command(*values) + command(*values[1:]))
        client.expect(b"blmpop 0 1 l left count 8\r\n", b"*2\r\n$1\r\nl\r\n" + command(*values))


def keys_visits_many(folder: Path) -> None:
    with Store(folder, "-m", "unreplicated", "--app-memory", "64") as store:
        client = Client(store.port)
        keys = [b"%06d" % i for i in range(260000)]
        for at in range(0, len(keys), 10000):
            pairs = [word for key in keys[at:at + 10000] for word in (key, b"")]
            client.expect(command(b"mset", *pairs), b"+OK\r\n")
        client.expect(b"keys *\r\nkeys *259999\r\n", command(*keys) + command(keys[-1]))


def leader_changes(folder: Path) -> None:
    """The leader dies when the first of several transactions has been answered."""
    for mode in "vr", "pbft":
        with two_front_ends(folder, mode) as cluster, ThreadPoolExecutor(4) as pool:
            clients = [Client(cluster.ports[i % 2]) for i in range(4)]
            lists = [pushed(client, b"l%d" % i, 4) for i, client in enumerate(clients)]
            drains = [pool.submit(drain, clients[i], b"l%d" % i, lists[i]) for i in range(4)]
            drains[0].result()
            cluster.kill("r0")
            for each in drains:
                each.result()


def is_interrupted(cluster: Nodes) -> bool:
    """Stops the replica after a write with a large answer. False: that was not between parts."""
    client, other = Client(cluster.ports[0]), Client(cluster.ports[0])
    fill = b"for i = 1, 30 do redis.call('rpush', 'l', redis.call('get', 'v')) end return 1"
    until("the replica", lambda: other.line("del l behind").startswith(":"))
    other.expect(command(b"eval", fill, b"0"), b":1\r\n")
    client.link.sendall(batch("lpop l 30|incr behind"))
    for _ in range(3):
        until("the write", lambda: other.line("exists l") == ":0")
    cluster.signal(signal.SIGSTOP, "r0")
    first = client.file.readline()
    cluster.signal(signal.SIGCONT, "r0")
    if not first.startswith(b"-ERR the command was executed, but its answer is lost"):
        return False
    second = client.file.readline()
    until("the replica", lambda: other.line("exists behind").startswith(":"))
    other.lines("exists behind", ":0")
    need(second.startswith((b"-NOQUORUM", b"-UNCERTAIN")), f"not executed, but told {second!r}")
    return True


def only_one_answer_is_lost(folder: Path) -> None:
    """The commands behind it in a pipeline have not been executed."""
    with Nodes(folder, "unreplicated") as cluster:
        cluster.start("r0", "--app-memory", "128")
        cluster.front("--quorum-timeout", str(2 * SLOW))
        client = Client(cluster.ports[0])
        until("the replica", lambda: client.line("setrange v 999999 x").startswith(":"))
        until("an outage between two parts", lambda: is_interrupted(cluster))


if __name__ == "__main__":
    stories.main([every_mode_answers, the_largest_answer, clients_take_turns,
                  pubsub_needs_room_for_its_answer, keys_visits_many, leader_changes,
                  only_one_answer_is_lost])
