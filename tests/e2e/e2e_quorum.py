# SPDX-License-Identifier: Apache-2.0
"""What Redis clients are told while the replicas do not answer, and afterwards.

    e2e_quorum.py BUILD_FOLDER [STORY...]
"""
from __future__ import annotations

import ctypes
import signal
import time
from pathlib import Path

from clusters import stories
from clusters.checks import SLOW, Failed, need, until
from clusters.clients import MIB, Client, command, python_redis
from clusters.nodes import Switched
from clusters.programs import program
from clusters.quad import Memif, Quad
from clusters.store import Store

TIMEOUT_S = 2 * SLOW


def errors_tell_what_happened(folder: Path) -> None:
    with Quad(folder, Memif(folder), "pbft") as cluster:
        front, port = cluster.front_end("--quorum-timeout", str(TIMEOUT_S))
        front.wait_text("commands get errors")
        early = Client(port)
        early.lines("ping|incr refused|get refused", "+PONG|-NOQUORUM|-NOQUORUM")
        need(early.info()["quorum_status"] == "down", "INFO hides that no replica has started")
        cluster.start_all()
        front.wait_text("the replicas answer again")
        writer, reader, block, large, gone = (Client(port) for _ in range(5))
        early.lines("exists refused", ":0")
        block.lines("watch t|multi|incr t|incr t", "+OK|+OK|+Q|+Q")

        cluster.signal(signal.SIGSTOP, 2, 3)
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
        late = Client(port)
        late.expect(command(b"incr", b"refused") * 20000,
                    b"-NOQUORUM not executed: the replicas do not answer\r\n" * 20000)
        redis = python_redis()
        try:
            redis.Redis(port=port).incr("refused")
            raise Failed("redis-py saw no error")
        except redis.ResponseError as error:
            need(str(error).startswith("NOQUORUM"), f"redis-py: {error}")
        info = late.info()
        need((info["quorum_refusing"], info["undecided_requests"], info["uncertain_commands"]) ==
             ("1", "4", "6"), str(info))

        cluster.signal(signal.SIGCONT, 2, 3)
        until("all slots", lambda: late.info("replication")["undecided_requests"] == "0")
        writer.lines("rpush order second", ":2")
        late.lines("exists refused|mget once t gone", ":0|*3|$1|1|$1|2|$1|1")
        need(late.info()["clients_buffers"] == "0", "memory was not given back")
        log = front.text()
        need(log.count("get errors") == log.count("answer again") == 2, f"once an outage: {log}")
        need(front.end() == 0, front.last_words())


def clients(client: Client) -> str:
    return client.file.read(int(client.line("client list")[1:]) + 2).decode()


def uncertain_write_is_not_overtaken(folder: Path) -> None:
    """Its request is lost, and is sent again only after other requests have been answered."""
    with Switched(folder, "vr", durable=False) as store:
        store.switch()
        store.replicas(0, 1, 2)
        store.front("--quorum-timeout", str(TIMEOUT_S))
        client = Client(store.port)
        store.telemetry("switch", "/oskr/switch/do,cut c0 -> *")
        client.lines("rpush order first", "-UNCERTAIN")
        store.telemetry("switch", "/oskr/switch/do,heal")
        until("a write", lambda: not client.line("rpush order second").startswith("-NOQUORUM"))
        client.lines("lrange order 0 -1", "*2|$5|first|$6|second")


def zero_waits_for_ever(folder: Path) -> None:
    with Quad(folder, Memif(folder), "pbft") as cluster:
        front, port = cluster.front_end("--quorum-timeout", "0")
        cluster.start_all()
        front.wait_text("try:")
        client = Client(port)
        cluster.signal(signal.SIGSTOP, 2, 3)
        client.link.sendall(b"incr n\r\n")
        front.wait_text("commands are waiting")
        need(Client(port).info()["quorum_timeout_ms"] == "0", "INFO shows a timeout")
        cluster.signal(signal.SIGCONT, 2, 3)
        client.expect(b"", b":1\r\n")
        need(front.end() == 0, front.last_words())


def default_follows_view_timeout(folder: Path) -> None:
    for view_ms, expected in (("50", "10000"), ("1000", "40000")):
        words = ["-m", "vr", "--app-memory", "8", "--view-timeout", view_ms]
        with Store(folder, *words, patient=False) as store:
            need(store.info("quorum_timeout_ms") == expected, f"--view-timeout {view_ms}")


def library_tells_the_same(folder: Path) -> None:
    library = ctypes.CDLL(program("engine/liboskr/liboskr.so"))
    library.oskr_message.restype = ctypes.c_char_p
    handle, one, timed_out = ctypes.c_void_p(), ctypes.c_size_t(1), 6

    def put(uncertain: int, text: bytes) -> None:
        library.oskr_set_timeout(handle, 50)
        need(library.oskr_put(handle, b"k", one, b"v", one) == timed_out, "no timeout")
        message = library.oskr_message(handle)
        need(library.oskr_uncertain(handle) == uncertain and message.startswith(text), str(message))

    with Store(folder, "-m", "vr", "--app-memory", "8", "--serve",
               f"{folder}/served") as store:
        need(library.oskr_open(f"{folder}/served/cluster".encode(), None,
                               ctypes.byref(handle)) == 0, "oskr_open")
        try:
            store.process.send_signal(signal.SIGSTOP)
            put(0, b"not executed")
            store.process.send_signal(signal.SIGCONT)
            library.oskr_set_timeout(handle, 0)
            need(library.oskr_put(handle, b"j", one, b"v", one) == 0, "no recovery")
            need(store.cli("exists", "k") == "0", "it was executed after all")
            store.process.send_signal(signal.SIGSTOP)
            put(1, b"may have been executed")
        finally:
            store.process.send_signal(signal.SIGCONT)
            library.oskr_close(handle)


if __name__ == "__main__":
    stories.main([errors_tell_what_happened, uncertain_write_is_not_overtaken, zero_waits_for_ever,
                  default_follows_view_timeout, library_tells_the_same])
