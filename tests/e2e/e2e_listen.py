#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The store as Redis clients have it: redis-cli, redis-benchmark, python3-redis and hiredis, while
the leader dies; what they are refused; and clients that mean no good.

    e2e_listen.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import os
import resource
import socket
import subprocess
import time
from pathlib import Path

from clusters import stories
from clusters.checks import PATIENCE_S, SLOW, Failed, enough, need, stretched, until
from clusters.clients import MIB, python_redis, told
from clusters.programs import modes_with, program
from clusters.quad import Memif, Quad
from clusters.store import Store, command_line, judged
import free_ports

# What all connections' buffers and the answers that replicas keep may take, and some more.
MEMORY_GROWS_MIB = 128 + 64 + 64
PING = b"*1\r\n$4\r\nPING\r\n"
HALF = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n"


def commands_everywhere(folder: Path) -> None:
    """Each mode serves redis-cli, in both versions of the protocol."""
    for mode in modes_with():
        with Store(folder, "-m", mode) as store:
            need(store.cli("set", "greeting", "hello") == "OK", f"{mode}: set")
            need(store.cli("get", "greeting") == "hello", f"{mode}: get")
            need(store.cli("-3", "mget", "greeting", "none") == "hello", f"{mode}: mget")
            need(store.info("protocol") == mode, f"{mode}: INFO")
            need(store.cli("incr", "n") == "1" and store.cli("incr", "n") == "2", f"{mode}: incr")


def python_library(folder: Path) -> None:
    """Pipelines, transactions and large values as python3-redis sends them."""
    redis = python_redis()
    with Store(folder, "-m", "pbft") as store:
        client = redis.Redis(port=store.port)
        large = os.urandom(MIB)
        need(client.set("large", large) and client.get("large") == large, "a MiB comes back")
        with client.pipeline(transaction=False) as pipe:
            for i in range(5000):
                pipe.set(f"k{i}", i)
                pipe.get(f"k{i}")
            answers = pipe.execute()
        need(answers[1::2] == [str(i).encode() for i in range(5000)], "a pipeline keeps its order")
        with client.pipeline(transaction=True) as pipe:
            answers = pipe.set("a", 1).incr("a").get("a").get("none").execute()
        need(answers == [True, 2, b"2", None], f"a transaction: {answers}")
        other = redis.Redis(port=store.port)
        with client.pipeline() as pipe:
            pipe.watch("a")
            other.set("a", 5)
            pipe.multi()
            pipe.set("a", 6)
            try:
                pipe.execute()
                raise Failed("EXEC did not see that a watched key had changed")
            except redis.WatchError:
                pass
        need(client.get("a") == b"5", "a transaction that was refused did something")
        try:
            client.set("large", b"x" * (64 * MIB + 1))
            raise Failed("a value beyond the limit was taken")
        except redis.ResponseError as error:
            need("67108864" in str(error), f"the limit is not named: {error}")
        need(client.ping(), "the connection is as before")


def connection_order(folder: Path) -> None:
    """All that a connection says takes effect in order, however it is cut."""
    with Store(folder, "-m", "pbft") as store:
        commands = [b"APPEND a %03d\r\n" % i for i in range(600)]
        lengths = b"".join(b":%d\r\n" % (3 * i + 3) for i in range(600))
        whole = b"".join(b"*3\r\n$6\r\nAPPEND\r\n$1\r\na\r\n$3\r\n%03d\r\n" % i for i in range(600))
        value = b"".join(b"%03d" % i for i in range(600))
        with store.connect() as link:
            told(link, whole, lengths)
            told(link, b"get a\r\ndel a\r\n", b"$1800\r\n" + value + b"\r\n:1\r\n")
            told(link, b"".join(commands), lengths)
            told(link, b"del a\r\n", b":1\r\n")
            for at in range(0, len(whole), 7):
                link.sendall(whole[at:at + 7])
            told(link, b"", lengths)
            told(link, b"get a\r\n", b"$1800\r\n" + value + b"\r\n")
            # Ends what it says, and still hears all answers.
            link.sendall(b"get a\r\nping\r\n")
            link.shutdown(socket.SHUT_WR)
            told(link, b"", b"$1800\r\n" + value + b"\r\n+PONG\r\n")
            need(link.recv(1) == b"", "the connection is not closed")


def history_linearizable(folder: Path) -> None:
    """Many connections at once, by hiredis, while the leader is killed and starts anew."""
    path = os.path.join(folder, "history")
    for mode in ("pbft", "hotstuff"):
        with Store(folder, "-m", mode, "--kill-leader-at", "1", "--restart-at", "3") as store:
            done = subprocess.run([program("tests/redis_history"), str(store.port),
                                   str(stretched(5)), "16", path], capture_output=True, text=True,
                                  timeout=PATIENCE_S, check=False)
            need(done.returncode == 0, f"{mode}: {done.stdout}{done.stderr}")
            store.process.wait_text("starts anew")
        enough(int(done.stdout.split()[0]) > 500, f"{mode}: only {done.stdout}")
        judged(path)


def benchmark_survives(folder: Path) -> None:
    """redis-benchmark goes on when the leader dies under it."""
    with Store(folder, "-m", "pbft", "--kill-leader-at", "1") as store:
        killed = False
        while not killed:
            killed = "is killed" in store.process.text()
            done = subprocess.run(["redis-benchmark", "-p", str(store.port), "-t", "set,get,incr",
                                   "-n", "5000", "-P", "4", "--csv"], capture_output=True,
                                  text=True, timeout=PATIENCE_S, check=False)
            output = done.stdout + done.stderr
            need(done.returncode == 0 and "Error" not in output, output)
            need(done.stdout.count("\n") == 4, output)
        until("a new view", lambda: int(store.info("view")) > 0)


def files_allowed(count: int) -> int:
    """Connections that this process may have, `count` at most."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = count + 100
    if most != resource.RLIM_INFINITY:
        wanted = min(wanted, most)
    resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, most))
    return wanted - 100


def hostile_clients(folder: Path) -> None:
    """Half commands, answers that nobody reads, thousands of connections: the others notice
    nothing, and memory has a bound."""
    count = files_allowed(2000)
    with Store(folder, "-m", "unreplicated") as store, store.connect() as honest:
        store.cli("set", "large", "x" * 100000)
        before = store.process.memory_mib()
        links = [store.connect() for _ in range(count)]
        for number, link in enumerate(links):
            link.setblocking(False)
            try:
                if number % 4 == 0:
                    link.sendall(HALF)
                    link.send(b"x" * 900000)
                elif number % 4 == 1:
                    link.sendall(b"get large\r\n" * 500)
                elif number % 4 == 2:
                    link.sendall(b"*3\r\n$3\r\nSET")
                else:
                    link.sendall(b"multi\r\n" + b"set a " + b"x" * 50000 + b"\r\n")
            except (BlockingIOError, ConnectionResetError, BrokenPipeError):
                pass
            if number % 50 == 0:
                told(honest, PING + b"*2\r\n$3\r\nGET\r\n$4\r\nnone\r\n", b"+PONG\r\n$-1\r\n")
        need(int(store.info("connected_clients")) > 100, "they have all gone")
        grown = store.process.memory_mib() - before
        need(grown < MEMORY_GROWS_MIB, f"{grown} MiB for {count} connections")
        told(honest, b"set a " + b"y" * 60000 + b"\r\nstrlen a\r\n", b"+OK\r\n:60000\r\n")
        for link in links:
            link.close()
        # What had been asked for them is answered first.
        until("nothing stays when the clients have gone", lambda: int(
            store.info("connected_clients")) <= 2 and store.info("clients_buffers") == "0")


def limits_hold(folder: Path) -> None:
    with Store(folder, "-m", "unreplicated", "--max-connections", "2") as store:
        with store.connect() as first, store.connect() as second:
            told(first, PING, b"+PONG\r\n")
            told(second, PING, b"+PONG\r\n")
            with store.connect() as third:
                answer = third.recv(200)
                need(b"--max-connections 2" in answer, f"one too many is told {answer!r}")
    with Store(folder, "-m", "unreplicated", "--idle-timeout", stretched(1)) as store:
        begin = time.monotonic()
        need(store.connect().recv(1) == b"", "an idle connection says something")
        need(time.monotonic() - begin > stretched(0.9), "it is closed before --idle-timeout")
        enough(time.monotonic() - begin < stretched(5), "it is closed long after --idle-timeout")


def password_needed(folder: Path) -> None:
    path = os.path.join(folder, "password")
    with open(path, "w", encoding="ascii") as file:
        file.write("open sesame\n")
    with Store(folder, "-m", "unreplicated", "--requirepass-file", path) as store:
        need("NOAUTH" in store.cli("get", "a"), "strangers get answers")
        need("WRONGPASS" in store.cli("--user", "default", "-a", "open", "get", "a") or
             "NOAUTH" in store.cli("-a", "open", "get", "a"), "a wrong password will do")
        need(store.cli("-a", "open sesame", "--no-auth-warning", "set", "a", "1") == "OK",
             "the password is refused")


def starts_refused(folder: Path) -> None:
    """One line that says what to do, and exit status 2."""
    empty = os.path.join(folder, "empty")
    with open(empty, "w", encoding="ascii"):
        pass
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        cases = [
            (["--listen", f"127.0.0.1:{port}"], "in use"),
            (["--listen", f"0.0.0.0:{port}"], "--requirepass-file"),
            (["--listen", f"[::]:{port}"], "--requirepass-file"),
            (["--listen", "127.0.0.1:0"], "ADDR:PORT"),
            (["--listen", "6379"], "ADDR:PORT"),
            (["--listen", "example.org:6379"], "ADDR:PORT"),
            (["--listen", "127.0.0.1:6379", "--seconds", "5"], "leave one out"),
            (["--listen", "127.0.0.1:6379", "--workload", "ycsb-a"], "leave one out"),
            (["--listen", "127.0.0.1:6379", "--app", "echo"], "--app"),
            (["--listen", "127.0.0.1:6379", "--requirepass-file", empty], "password"),
            (["--listen", "127.0.0.1:6379", "--requirepass-file", "/nowhere"], "No such file"),
            (["--max-connections", "5"], "--listen"),
            (["--workload", "store"], "--listen"),
        ]
        for ours, text in cases:
            done = subprocess.run(command_line(["-m", "pbft", *ours]), capture_output=True,
                                  text=True, timeout=PATIENCE_S, check=False)
            need(done.returncode == 2, f"{ours}: exit status {done.returncode}")
            need(text in done.stderr and done.stderr.count("\n") == 1, f"{ours}: {done.stderr}")


def idle_sleeps(folder: Path) -> None:
    """While nobody asks for anything, it takes next to no time of a CPU."""
    with Store(folder, "-m", "pbft") as store:
        store.cli("set", "a", "1")

        def rests() -> bool:
            before = store.process.cpu_s()
            time.sleep(2)
            return store.process.cpu_s() - before < 0.2 * SLOW
        until("under a tenth of a CPU", rests)


def front_ends_of_processes(folder: Path) -> None:
    """Replicas and a front end in processes of their own; a replica dies."""
    net = Memif(folder)
    cluster = Quad(folder, net, "pbft")
    port = free_ports.take()
    with cluster:
        cluster.options = ["--workload", "store", "--app-memory", "16"]
        cluster.start_all()
        cluster.options = []
        front = cluster.client_begin(["--listen", f"127.0.0.1:{port}"])
        front.wait_text("try: redis-cli")
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as link:
            told(link, b"set a 1\r\nincr a\r\n", b"+OK\r\n:2\r\n")
            cluster.kill(0)
            told(link, b"incr a\r\nget a\r\n", b":3\r\n$1\r\n3\r\n")
        status = front.end()
        need(status == 0, f"exit status {status}: {front.tail()}")
        cluster.end_all()


if __name__ == "__main__":
    stories.main([commands_everywhere, python_library, connection_order, history_linearizable,
                  benchmark_survives, hostile_clients, limits_hold, password_needed, starts_refused,
                  idle_sleeps, front_ends_of_processes])
