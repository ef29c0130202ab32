# SPDX-License-Identifier: Apache-2.0
"""What Redis clients are told while the replicas do not answer, and afterwards.

    PYTHONPATH=tests e2e_quorum.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import contextlib
import ctypes
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator

import e2e_listen
import e2e_process_rig as rig
import net_rig
from e2e_front_end import Client, command
from e2e_listen import MIB, RUN_S
from e2e_process_rig import SLOW, Failed, Process, need

TIMEOUT_S = 2 * SLOW


class Store:
    """Four replicas, which are not started yet, and their front end."""

    def __init__(self, cluster: rig.Cluster, *options: str) -> None:
        self.cluster = cluster
        self.port = e2e_listen.port_free()
        cluster.net.wait()
        self.front: Process = cluster.client_begin(["--listen", f"127.0.0.1:{self.port}", *options])
        cluster.options = ["--workload", "store", "--app-memory", "8"]

    def signal(self, number: int) -> None:
        for index in (2, 3):
            self.cluster.replicas[index].child.send_signal(number)


@contextlib.contextmanager
def front_end(folder: str, *options: str) -> Iterator[Store]:
    net = rig.Memif(folder, os.path.join(e2e_listen.build, "oskr-switch"))
    cluster = rig.Cluster(e2e_listen.build, folder, net, "pbft")
    with contextlib.closing(net), contextlib.closing(cluster):
        store = Store(cluster, *options)
        try:
            yield store
            need(store.front.end() == 0, f"the front end: {store.front.tail()}")
        finally:
            store.front.child.kill()
            store.front.child.wait()


def until(what: str, holds: Callable[[], bool]) -> None:
    end = time.monotonic() + RUN_S
    while not holds():
        need(time.monotonic() < end, f"waited in vain for {what}")
        time.sleep(0.005)


def line(client: Client, request: str) -> str:
    client.link.sendall(request.encode() + b"\r\n")
    return client.file.readline().decode().strip()


def errors_tell_what_happened(folder: str) -> None:
    with front_end(folder, "--quorum-timeout", str(TIMEOUT_S)) as store:
        store.front.wait_text("commands get errors")
        early = Client(store.port)
        early.lines("ping|incr refused|get refused", "+PONG|-NOQUORUM|-NOQUORUM")
        need(early.info()["quorum_status"] == "down", "INFO hides that no replica has started")
        store.cluster.start_all()
        store.front.wait_text("the replicas answer again")
        writer, reader, block, large, gone = (Client(store.port) for _ in range(5))
        early.lines("exists refused", ":0")
        block.lines("watch t|multi|incr t|incr t", "+OK|+OK|+Q|+Q")

        store.signal(signal.SIGSTOP)
        begin = time.monotonic()
        writer.link.sendall(command(b"rpush", b"order", b"first") + command(b"ping") +
                            command(b"incr", b"once"))
        reader.link.sendall(b"get once\r\n")
        block.link.sendall(b"exec\r\n")
        gone.link.sendall(b"incr gone\r\n")
        gone.file.close()
        gone.link.close()
        until("the requests", lambda: "cmd=exec" in clients(early) and "cmd=get" in clients(early))
        # Too large to be sent beside the others.
        large.expect(command(b"set", b"refused", bytes(MIB)), b"-NOQUORUM not executed")
        need(time.monotonic() - begin > 0.9 * TIMEOUT_S, "the error came early")
        for answer in (b"-UNCERTAIN", b"+PONG", b"-UNCERTAIN"):
            need(writer.file.readline().startswith(answer), f"the pipeline lacks {answer!r}")
        reader.expect(b"", b"-NOQUORUM")
        need(block.file.readline().startswith(b"-UNCERTAIN"), "EXEC is not uncertain")

        block.lines("multi|incr refused|exec|ping", "+OK|+Q|-NOQUORUM|+PONG")
        block.lines("watch t|multi|incr refused|exec", "-NOQUORUM|+OK|+Q|-EXECABORT")
        late = Client(store.port)
        late.expect(command(b"incr", b"refused") * 20000,
                    b"-NOQUORUM not executed: the replicas do not answer\r\n" * 20000)
        redis = e2e_listen.python_redis()
        try:
            redis.Redis(port=store.port).incr("refused")
            raise Failed("redis-py saw no error")
        except redis.ResponseError as error:
            need(str(error).startswith("NOQUORUM"), f"redis-py: {error}")
        info = late.info()
        need((info["quorum_refusing"], info["undecided_requests"], info["uncertain_commands"]) ==
             ("1", "4", "6"), str(info))

        store.signal(signal.SIGCONT)
        until("all slots", lambda: late.info("replication")["undecided_requests"] == "0")
        writer.lines("rpush order second", ":2")
        late.lines("exists refused|mget once t gone", ":0|*3|$1|1|$1|2|$1|1")
        need(late.info()["clients_buffers"] == "0", "memory was not given back")
        log = store.front.text()
        need(log.count("get errors") == log.count("answer again") == 2, f"once an outage: {log}")


def clients(client: Client) -> str:
    return client.file.read(int(line(client, "client list")[1:]) + 2).decode()


def uncertain_write_is_not_overtaken(folder: str) -> None:
    """Its request is lost, and is sent again only after other requests have been answered."""
    with net_rig.Store(e2e_listen.build, "vr", durable=False) as store:
        store.switch()
        store.replicas(0, 1, 2)
        store.front("--quorum-timeout", str(TIMEOUT_S))
        client = Client(int(store.port))
        store.telemetry("switch", "/oskr/switch/do,cut front -> *")
        client.lines("rpush order first", "-UNCERTAIN")
        store.telemetry("switch", "/oskr/switch/do,heal")
        until("a write", lambda: not line(client, "rpush order second").startswith("-NOQUORUM"))
        client.lines("lrange order 0 -1", "*2|$5|first|$6|second")


def zero_waits_for_ever(folder: str) -> None:
    with front_end(folder, "--quorum-timeout", "0") as store:
        store.cluster.start_all()
        store.front.wait_text("try:")
        client = Client(store.port)
        store.signal(signal.SIGSTOP)
        client.link.sendall(b"incr n\r\n")
        store.front.wait_text("commands are waiting")
        need(Client(store.port).info()["quorum_timeout_ms"] == "0", "INFO shows a timeout")
        store.signal(signal.SIGCONT)
        client.expect(b"", b":1\r\n")


def default_follows_view_timeout(folder: str) -> None:
    for view_ms, expected in (("50", "10000"), ("1000", "40000")):
        words = ["-m", "vr", "--app-memory", "8", "--view-timeout", view_ms]
        with e2e_listen.Service(folder, *words, patient=False) as store:
            need(store.info("quorum_timeout_ms") == expected, f"--view-timeout {view_ms}")


def library_tells_the_same(folder: str) -> None:
    library = ctypes.CDLL(os.path.join(e2e_listen.build, "engine/liboskr/liboskr.so"))
    library.oskr_message.restype = ctypes.c_char_p
    handle, one, timed_out = ctypes.c_void_p(), ctypes.c_size_t(1), 6

    def put(uncertain: int, text: bytes) -> None:
        library.oskr_set_timeout(handle, 50)
        need(library.oskr_put(handle, b"k", one, b"v", one) == timed_out, "no timeout")
        message = library.oskr_message(handle)
        need(library.oskr_uncertain(handle) == uncertain and message.startswith(text), str(message))

    with e2e_listen.Service(folder, "-m", "vr", "--app-memory", "8", "--serve",
                            f"{folder}/served") as store:
        need(library.oskr_open(f"{folder}/served/cluster".encode(), None,
                               ctypes.byref(handle)) == 0, "oskr_open")
        try:
            store.process.child.send_signal(signal.SIGSTOP)
            put(0, b"not executed")
            store.process.child.send_signal(signal.SIGCONT)
            library.oskr_set_timeout(handle, 0)
            need(library.oskr_put(handle, b"j", one, b"v", one) == 0, "no recovery")
            need(store.cli("exists", "k") == "0", "it was executed after all")
            store.process.child.send_signal(signal.SIGSTOP)
            put(1, b"may have been executed")
        finally:
            store.process.child.send_signal(signal.SIGCONT)
            library.oskr_close(handle)


if __name__ == "__main__":
    e2e_listen.STORIES[:] = [
        errors_tell_what_happened, uncertain_write_is_not_overtaken, zero_waits_for_ever,
        default_follows_view_timeout, library_tells_the_same]
    sys.exit(e2e_listen.main())
