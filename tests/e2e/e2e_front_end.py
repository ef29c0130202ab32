# SPDX-License-Identifier: Apache-2.0
"""The Redis front end at its limits, and when the replicas do not answer.

    e2e_front_end.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import os
import resource
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clusters import stories
from clusters.checks import Failed, need
from clusters.clients import MIB, Client, bulk, command
from clusters.quad import Memif, Quad
from clusters.store import Store
import free_ports

SMALL = ("-m", "unreplicated", "--app-memory", "16")


def transactions_are_whole(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        client.lines("setrange v 999999 x|multi|mget" + " v" * 68 + "|del v|exec|exists v",
                     ":|+OK|+Q|+Q|-EXECABORT Transaction discarded because of: ERR answer|:1")
        client.expect(b"multi\r\n" + command(b"set", b"w", b"x" * 98 * MIB), b"+OK\r\n")
        client.lines("del v|exec|exists v", "-ERR a command exceeds|+Q|-EXECABORT|:1")
        key = b"k" * 65536
        client.expect(command(b"watch", key + b"k"), b"-ERR key exceeds 65536 bytes\r\n")
        client.lines("multi|del v|exec", "+OK|+Q|-EXECABORT")
        client.expect(command(b"watch", key) + command(b"set", key, b"1"), b"+OK\r\n" * 2)
        client.lines("multi|del v|exec", "+OK|+Q|*-1")
        client.expect(command(b"watch", key), b"+OK\r\n")
        client.lines("multi|del v|exec", "+OK|+Q|*1|:1")


def only_size_limits_counts(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        names = [b"%d" % i for i in range(70000)]
        for count in (65533, 65534, 65535, 70000):
            client.expect(command(b"sadd", b"s", *names[:count]) + command(b"del", b"s"),
                          b":%d\r\n:1\r\n" % count)
        client.expect(command(b"watch", *names[:5000]) + b"multi\r\n", b"+OK\r\n" * 2)
        client.expect(command(b"set", b"k", b"1") * 40000, b"+QUEUED\r\n" * 40000)
        client.expect(b"exec\r\n", b"*40000\r\n" + b"+OK\r\n" * 40000)
        client.expect(command(b"watch", *names),
                      b"-ERR watched keys exceed the limit of 524288 bytes\r\n")


def sizes_meet_their_limits(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        value = b"v" * MIB
        client.expect(command(b"set", b"k" * 1004, value), b"+OK\r\n")
        client.expect(command(b"set", b"k" * 1005, value), b"+OK\r\n")
        keys = [b"%d" % i * (65536 - 24) for i in range(8)]
        client.expect(command(b"watch", *keys) + b"unwatch\r\n", b"+OK\r\n" * 2)
        client.expect(command(b"watch", *keys[1:], keys[0] + b"k"),
                      b"-ERR watched keys exceed the limit of 524288 bytes\r\n")
        client.lines("client setname " + "n" * 1024, "+OK")
        client.expect(command(b"client", b"setname", b"n" * 1025), b"-ERR")
        need(b"1024" in client.file.readline(), "the error does not name the limit")
        client.lines("exists " + "k" * (65536 - len("exists \r\n")), ":0")
        client.expect(b"k" * 65536, b"-ERR Protocol error: too big inline request\r\n")


def small_answers(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        client.lines("lpop l 1|lpop l|multi|rpop l 1|get l|lmpop 1 l left|zmpop 1 l min|exec",
                     "*-1|$-1|+OK|+Q|+Q|+Q|+Q|*4|*-1|$-1|*-1|*-1")
        client.lines("sadd a x|sadd b x|watch b|smove a b x|multi|exec", ":1|:1|+OK|:1|+OK|*0")
        client.lines("zadd z 1 a 2 b 3 c 4 d|zrangebylex z (a [c", ":4|*2|$1|b|$1|c")


def databases_are_apart(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client, other = Client(store.port), Client(store.port)
        client.lines("set k 0|select 3|setex k 99 3|watch k|select 4|flushdb|multi|select 3|incr k",
                     "+OK|+OK|+OK|+OK|+OK|+OK|+OK|+Q|+Q")
        other.lines("incr k", ":1")
        client.lines("exec|client info", "*2|+OK|:4|$")
        need(b" db=3 " in client.file.readline() + client.file.readline(), "CLIENT INFO")
        client.lines("config get databases|watch k", "*2|$|databases|$|16|+OK")
        info = other.info("keyspace")
        need(info == {"db0": "keys=1,expires=0,avg_ttl=0", "db3": "keys=1,expires=1,avg_ttl=0"},
             str(info))
        other.lines("swapdb 0 3|incr k", "+OK|:5")
        client.lines("multi|select 0|exec|incr k|reset|incr k", "+OK|+Q|*-1|:2|+RESET|:6")


def client_kill_spares_others(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client, other = Client(store.port), Client(store.port)
        other.lines("ping", "+PONG")
        client.lines("client kill type pubsub|client kill user other", ":0|-ERR No such user")
        client.lines("multi|client kill type normal|client setname n|discard|client getname",
                     "+OK|+Q|+Q|+OK|$-1")
        other.lines("ping", "+PONG")
        client.lines("multi|incr n|client kill type normal|incr n|exec", "+OK|+Q|+Q|+Q|*3|:1|:1|:2")
        need(other.file.read() == b"", "the other connection is still open")


def pipelines_are_answered(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client = Client(store.port)
        key, value, large = b"k" * 40, b"v" * 100, os.urandom(MIB)
        client.expect(command(b"set", key, value), b"+OK\r\n")
        client.expect(command(b"get", key) * 1000000, bulk(value) * 1000000)
        client.expect((command(b"set", key, large) + command(b"get", key)) * 20,
                      (b"+OK\r\n" + bulk(large)) * 20)
        # A few bytes that ask for much take no memory, and are answered after a half-close.
        client.link.sendall(command(b"get", key) * 40)
        client.link.shutdown(socket.SHUT_WR)
        for _ in range(40):
            need(int(store.info("clients_buffers")) < 4 * MIB, "answers pile up")
        need(client.file.read() == bulk(large) * 40, "answers are missing")


def endless_pipeline_is_disconnected(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        client, other = Client(store.port), Client(store.port)
        try:
            for _ in range(400):
                client.link.sendall(command(b"echo", b"x" * MIB))
                other.lines("incr n", ":")
            raise Failed("400 MiB were buffered")
        except ConnectionError:
            store.process.wait_text("exceed the limit of 224 MiB")
        need(other.info()["clients_buffers"] == "0", "memory was not given back")


def large_commands_wait_for_room(folder: Path) -> None:
    """More than the buffers hold arrives at once."""
    with Store(folder, *SMALL) as store, ThreadPoolExecutor(150) as pool:
        value = os.urandom(MIB)
        request = command(b"set", b"k", value)
        clients = [Client(store.port) for _ in range(150)]
        list(pool.map(Client.expect, clients, [request] * 150, [b"+OK\r\n"] * 150))


def open_transactions_fill_the_buffers(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        clients = [Client(store.port) for _ in range(140)]
        for count, client in enumerate(clients):
            client.expect(b"multi\r\n" + command(b"set", b"k", b"v" * 10**6), b"+OK\r\n")
            answer = client.file.readline()
            need(answer == b"+QUEUED\r\n" or (count > 32 and answer.startswith(b"-OOM the 128")),
                 f"{count}: {answer!r}")
        store.process.wait_text("transactions exceed the limit of 128 MiB")
        need(clients[0].file.read() == b"", "the longest-stalled client is still connected")
        Client(store.port).lines("exists k", ":0")


def large_answers_are_not_lost(folder: Path) -> None:
    """Short writes, all at once, whose answers together exceed the replicas' reply cache."""
    with Store(folder, "-m", "vr", "--app-memory", "16") as store:
        clients = [Client(store.port) for _ in range(120)]
        for client in clients:
            client.lines(f"setrange k {MIB - 1} x", ":")
        for client in clients:
            client.link.sendall(b"getex k\r\n")
        for client in clients:
            client.expect(b"", bulk(bytes(MIB - 1) + b"x"))


def info_does_not_starve_large_commands(folder: Path) -> None:
    """A large command needs the whole window, and each INFO takes a place in it."""
    with Store(folder, "-m", "vr", "--app-memory", "16") as store, ThreadPoolExecutor(8) as pool:
        writer, count = Client(store.port), 2000
        pollers = [Client(store.port) for _ in range(8)]
        writer.lines("set small 1", "+OK")
        # All but its last bytes, so that the write is ready as soon as the pollers have begun.
        writer.link.sendall(command(b"set", b"large", bytes(MIB))[:-2])
        for poller in pollers:
            poller.link.sendall(b"INFO keyspace\r\n" * count)
        answers = [pool.submit(keyspaces_read, poller, count) for poller in pollers]
        writer.expect(b"\r\n", b"+OK\r\n")
        need(any(b"keys=2" in answer.result() for answer in answers), "the write came last")


def keyspaces_read(client: Client, count: int) -> bytes:
    """The answers to all INFOs but the last hundred."""
    texts = [client.file.read(int(client.file.readline()[1:]) + 2) for _ in range(count)]
    return b"".join(texts[:-100])


def files_run_out(folder: Path) -> None:
    with Store(folder, *SMALL) as store:
        pid = store.process.pid
        Client(store.port).lines("ping", "+PONG")
        limit = len(os.listdir(f"/proc/{pid}/fd")) + 5
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limit))
        clients = [Client(store.port) for _ in range(20)]
        clients[0].lines("ping", "+PONG")
        clients[-1].expect(b"", b"-ERR max number of clients")


def info_tells_fill_and_quorum(folder: Path) -> None:
    """Of replicas in other processes, whose --app-memory the front end is not told."""
    net = Memif(folder)
    cluster = Quad(folder, net, "pbft")
    port = free_ports.take()
    with cluster:
        cluster.options = ["--workload", "store", "--app-memory", "2"]
        cluster.start_all()
        cluster.options = []
        front = cluster.client_begin(["--listen", f"127.0.0.1:{port}"])
        front.wait_text("try: redis-cli")
        client = Client(port)
        client.lines("setrange v 999999 x|set w 1 ex 1000", ":|+OK")
        for _ in range(30):
            info = client.info("memory keyspace replication")
            if info.get("usage_age_ms") != "-1":
                break
            client.lines("dbsize", ":2")
        need(10**6 < int(info["used_memory"]) < MIB and int(info["maxmemory"]) == 2 * MIB and
             info["db0"].startswith("keys=2,expires=1") and info["quorum_status"] == "up",
             str(info))
        cluster.kill(1)
        cluster.kill(2)
        need(client.info()["db0"] == info["db0"], "the last figures are forgotten")
        front.wait_text("no quorum has answered")
        need(client.info()["quorum_status"] == "down", "INFO hides the outage")
        front.send_signal(signal.SIGKILL)


if __name__ == "__main__":
    stories.main([transactions_are_whole, only_size_limits_counts, small_answers,
                  client_kill_spares_others, pipelines_are_answered,
                  endless_pipeline_is_disconnected, large_commands_wait_for_room,
                  large_answers_are_not_lost, info_does_not_starve_large_commands, files_run_out,
                  info_tells_fill_and_quorum, databases_are_apart, sizes_meet_their_limits,
                  open_transactions_fill_the_buffers])
