# SPDX-License-Identifier: Apache-2.0
"""Answers that exceed a reply, through front ends.

    PYTHONPATH=tests e2e_large.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import e2e_listen
import e2e_process_rig as rig
from e2e_blocking import Processes, close, processes
from e2e_front_end import Client, command
from e2e_listen import MIB, Service
from e2e_process_rig import SLOW, need
from e2e_quorum import line, until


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


def every_mode_answers(folder: str) -> None:
    for mode in rig.modes_with(e2e_listen.build):
        with Service(folder, "-m", mode, "--app-memory", "16") as store:
            client = Client(store.port)
            values = pushed(client, b"l", 8)
            client.expect(batch("incr n|lrange l 0 -1|ping|incr n"),
                          b":1\r\n" + command(*values) + b"+PONG\r\n:2\r\n")
            drain(client, b"l", values)


def the_largest_answer(folder: str) -> None:
    """The small store has no room to keep it."""
    value = b"v" * MIB
    for memory, count in (("80", 64), ("4", 8)):
        with Service(folder, "-m", "unreplicated", "--app-memory", memory) as store:
            client = Client(store.port)
            client.expect(command(b"set", b"v", value), b"+OK\r\n")
            client.expect(command(b"mget", *[b"v"] * count), command(*[value] * count))
            client.lines("mget" + " v" * 65, "-ERR answer exceeds 67112960 bytes")


def pubsub_needs_room_for_its_answer(folder: str) -> None:
    with Service(folder, "-m", "unreplicated", "--app-memory", "4") as store:
        client = Client(store.port)
        client.lines("setrange v 999999 x", ":")
        client.lines("multi|pubsub numpat|mget" + " v" * 8 + "|exec",
                     "+OK|+Q|+Q|-EXECABORT Transaction discarded because of: OOM")


def clients_take_turns(folder: str) -> None:
    """Also with those that leave, those that block, and scripts."""
    with Service(folder, "-m", "vr", "--app-memory", "16") as store:
        client = Client(store.port)
        values = pushed(client, b"l", 8)
        others = [Client(store.port) for _ in range(9)]
        for other in others:
            other.link.sendall(b"lrange l 0 -1\r\n")
        for other in others[::2]:
            close(other)
        for other in others[1::2]:
            other.expect(b"", command(*values))
        client.expect(command(b"eval", b"return redis.call('lrange', 'l', 0, -1)", b"0"),
                      command(*values))
        client.expect(batch("client reply skip|lrange l 0 -1|llen l|lrange l 0 -1|lrange l 1 -1"),
                      b":8\r\n" + command(*values) + command(*values[1:]))
        client.expect(b"blmpop 0 1 l left count 8\r\n", b"*2\r\n$1\r\nl\r\n" + command(*values))


def keys_visits_many(folder: str) -> None:
    with Service(folder, "-m", "unreplicated", "--app-memory", "64") as store:
        client = Client(store.port)
        keys = [b"%06d" % i for i in range(260000)]
        for at in range(0, len(keys), 10000):
            pairs = [word for key in keys[at:at + 10000] for word in (key, b"")]
            client.expect(command(b"mset", *pairs), b"+OK\r\n")
        client.expect(b"keys *\r\nkeys *259999\r\n", command(*keys) + command(keys[-1]))


def leader_changes(folder: str) -> None:
    """The leader dies when the first of several transactions has been answered."""
    for mode, count in (("vr", 3), ("pbft", 4)):
        with processes(folder, mode, count) as cluster, ThreadPoolExecutor(4) as pool:
            clients = [Client(cluster.ports[i % 2]) for i in range(4)]
            lists = [pushed(client, b"l%d" % i, 4) for i, client in enumerate(clients)]
            drains = [pool.submit(drain, clients[i], b"l%d" % i, lists[i]) for i in range(4)]
            drains[0].result()
            cluster.kill("r0")
            for each in drains:
                each.result()


def is_interrupted(cluster: Processes) -> bool:
    """Stops the replica after a write with a large answer. False: that was not between parts."""
    client, other = Client(cluster.ports[0]), Client(cluster.ports[0])
    fill = b"for i = 1, 30 do redis.call('rpush', 'l', redis.call('get', 'v')) end return 1"
    until("the replica", lambda: line(other, "del l behind").startswith(":"))
    other.expect(command(b"eval", fill, b"0"), b":1\r\n")
    client.link.sendall(batch("lpop l 30|incr behind"))
    for _ in range(3):
        until("the write", lambda: line(other, "exists l") == ":0")
    cluster.all["r0"].child.send_signal(signal.SIGSTOP)
    first = client.file.readline()
    cluster.all["r0"].child.send_signal(signal.SIGCONT)
    if not first.startswith(b"-ERR the command was executed, but its answer is lost"):
        return False
    second = client.file.readline()
    until("the replica", lambda: line(other, "exists behind").startswith(":"))
    other.lines("exists behind", ":0")
    need(second.startswith((b"-NOQUORUM", b"-UNCERTAIN")), f"not executed, but told {second!r}")
    return True


def only_one_answer_is_lost(folder: str) -> None:
    """The commands behind it in a pipeline have not been executed."""
    cluster = Processes(folder, "unreplicated", 1)
    try:
        cluster.start("r0", "--app-memory", "128")
        cluster.start("c0", "--quorum-timeout", str(2 * SLOW))
        client = Client(cluster.ports[0])
        until("the replica", lambda: line(client, "setrange v 999999 x").startswith(":"))
        until("an outage between two parts", lambda: is_interrupted(cluster))
    finally:
        for name in list(cluster.all):
            cluster.kill(name)


if __name__ == "__main__":
    e2e_listen.STORIES[:] = [every_mode_answers, the_largest_answer, clients_take_turns,
                             pubsub_needs_room_for_its_answer, keys_visits_many, leader_changes,
                             only_one_answer_is_lost]
    sys.exit(e2e_listen.main())
