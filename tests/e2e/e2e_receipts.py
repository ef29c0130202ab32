# SPDX-License-Identifier: Apache-2.0
"""When a pop counts as delivered (docs/redis/failover.md): each way to leave, at each moment.

    e2e_receipts.py BUILD_FOLDER [STORY...]
"""
import contextlib
import functools
import itertools
import resource
import signal
import socket
import ssl
import struct
import time

from clusters import stories
from clusters.bundles import SMALL, Bundles
from clusters.checks import PATIENCE_S, enough, need
from e2e_tls import server_options

STALL_S = 0.8
REDELIVERY_S = 8  # the store's timeout and the period of its scan, and a little
JOB = b"job"


class Worker:
    """A connection, and a queue of its own. It leaves in `way`, after sending `last`."""

    def __init__(self, port, context, key="", way="stays", last="", window=0):
        self.key, self.way, self.last = key, way, last
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if window:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, window)
        self.socket.connect(("127.0.0.1", port))
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")
        self.call("ping")

    def send(self, line):
        self.socket.sendall(line.encode() + b"\r\n")

    def read(self, end=b""):
        reply = bytearray()
        while not reply.endswith(end + b"\r\n"):
            part = self.socket.recv(1 << 16)
            need(part, f"{self.key} is disconnected")
            reply += part
        return reply

    def call(self, line):
        self.send(line)
        return self.read()

    def pop(self):
        self.send(f"brpop {self.key} 0")

    def leave(self):
        if self.last:
            self.send(f"{self.last} count")
        if self.way == "resets":
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        if self.way in ("closes", "resets"):
            self.socket.close()
            return
        if self.way == "shuts":
            self.socket.shutdown(socket.SHUT_WR)
        elif self.way == "alerts":
            self.socket.setblocking(False)
            with contextlib.suppress(ssl.SSLError):
                self.socket.unwrap()
        # Its kernel acknowledges what it will never read.
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)


@contextlib.contextmanager
def store(folder, transport, *more):
    """Yields a replica with a separate front end, and what makes a worker."""
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    with Bundles(folder, "unreplicated", 1, *SMALL, "--app-memory", 256) as c:
        options = server_options(folder) if transport == "tls" else []
        context = ssl.create_default_context(cafile="ca.crt") if options else None
        c.start(*c.members, c.FRONT, more=[*options, "--redeliver", "on", *more])
        c.settles(0)
        connect = functools.partial(Worker, c.redis[c.FRONT], context)

        def serves():
            with contextlib.suppress(ConnectionError):
                return connect().call("set ready 1") == b"+OK\r\n"

        c.until("the front end", serves)
        yield c, connect


def each(workers, action, pause_s=0):
    for worker in workers:
        action(worker)
    time.sleep(pause_s)


@contextlib.contextmanager
def frozen(c, member):
    c.signal(signal.SIGSTOP, member)
    time.sleep(0.01)
    try:
        yield
    finally:
        c.signal(signal.SIGCONT, member)


def blocked(c, workers, push):
    each(workers, Worker.pop, 0.2)
    each(workers, Worker.leave)
    each(workers, push)


def pop_under_way(c, workers, push):
    each(workers, push)
    with frozen(c, c.members[0]):
        each(workers, Worker.pop, 0.05)
        each(workers, Worker.leave, 0.05)


def pop_unread(c, workers, push):
    each(workers, push)
    with frozen(c, c.FRONT):
        each(workers, Worker.pop)
        each(workers, Worker.leave)


def answer_unread(c, workers, push):
    each(workers, push)
    with contextlib.ExitStack() as stack:
        with frozen(c, c.members[0]):
            each(workers, Worker.pop, 0.05)
            stack.enter_context(frozen(c, c.FRONT))
        time.sleep(0.05)
        each(workers, Worker.leave, 0.05)


def take(workers):
    each(workers, Worker.pop)
    each(workers, lambda worker: worker.read(JOB))


def has_job(c, workers, push):
    each(workers, push)
    take(workers)
    each(workers, Worker.leave)


def has_awaited_job(c, workers, push):
    each(workers, Worker.pop, 0.2)
    each(workers, push)
    each(workers, lambda worker: worker.read(JOB), 0.3)  # for the delayed acknowledgement
    each(workers, Worker.leave)


def front_end_stalls(c, workers, push, victim=None):
    each(workers, push)
    began = time.monotonic()
    take(workers)
    with frozen(c, victim or c.FRONT):
        each([w for w in workers if w.last], lambda worker: worker.send("incr count"))
        prompt = time.monotonic() - began < 0.1
        time.sleep(STALL_S)
        each(workers, Worker.leave, 0.02)
    enough(prompt, "the receipts may have been sent")


def replica_stalls(c, workers, push):
    front_end_stalls(c, workers, push, c.members[0])


# The moments at which a worker may leave, and whether its job must then be in the queue.
MOMENTS = {blocked: True, pop_under_way: True, pop_unread: True, answer_unread: True,
           has_job: False, has_awaited_job: False, front_end_stalls: True, replica_stalls: True}


def every_departure(folder, transport):
    ways = ["stays", "closes", "shuts", "resets"] + ["alerts"] * (transport == "tls")
    wanted = {}
    with store(folder, transport) as (c, connect):
        link = connect()
        for moment, returns in MOMENTS.items():
            workers = [connect(f"{moment.__name__},{way},{last}", way, last)
                       for way, last in itertools.product(ways, ["", "incr"])]
            moment(c, workers, lambda worker: link.call(f"lpush {worker.key} {JOB.decode()}"))
            wanted.update({worker: returns and worker.way != "stays" for worker in workers})
            time.sleep(0.4)
        for _ in range(REDELIVERY_S):
            link.call("brpop none 1")
        wrong = [f"{worker.key}: {'lost' if count else 'repeated'}"
                 for worker, count in wanted.items()
                 if link.call(f"llen {worker.key}") != b":%d\r\n" % count]
        need(not wrong, wrong)


def receipts_full(folder):
    """More replies are unacknowledged than a front end waits for. Older ones are pushed back."""
    with store(folder, "tcp") as (c, connect):
        link = connect()
        workers = [connect("jobs", "closes", window=1024) for _ in range(1100)]
        each(workers, lambda _: link.call("lpush jobs " + "x" * 6000))
        began = time.monotonic()
        each(workers[:1000], Worker.pop)
        c.until("the pops", lambda: link.call("llen jobs") == b":100\r\n")
        time.sleep(STALL_S)
        each(workers[1000:], Worker.pop, STALL_S)
        left = link.call("llen jobs")
        enough(time.monotonic() - began < 4.5, "the store may have taken pops back")
        need(left == b":256\r\n", f"a quarter of the receipts should be withdrawn: {left}")
        each(workers, Worker.leave)
        c.until("all jobs", lambda: link.call("llen jobs") == b":1100\r\n")


if __name__ == "__main__":
    stories.main([every_departure, receipts_full],
                 cases=["every_departure,tcp", "every_departure,tls", "receipts_full"])
