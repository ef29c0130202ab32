# SPDX-License-Identifier: Apache-2.0
"""No client keeps a front end's shared resources from the others: see listen_flow.c.

    e2e_contention.py BUILD_FOLDER [STORY...]
"""
import concurrent.futures
import contextlib
import time

from clusters import stories
from clusters.checks import PATIENCE_S, enough, need
from clusters.resp import Connection, encode
from e2e_receipts import Worker, each, frozen, store

MIB = 1 << 20
VALUES = {"small": b"s" * 5000, "large": b"l" * 2 * MIB, "huge": b"h" * 48 * MIB}
FILLER = encode(["set", "filler", b"f" * (MIB // 2)])

# What a client sends before it falls silent, and how many do so.
HOARDERS = {
    "unread": (4, b"get huge\r\n"),
    "subscribed": (4, b"get huge\r\nsubscribe news\r\n"),
    "half_command": (40, encode(["set", "key", b"x" * 900_000])[:-9]),
    "half_upload": (5, encode(["set", "key", VALUES["huge"]])[:-9]),
    "transaction": (5, b"multi\r\n" + FILLER * 90),
}
# The command that a client's backlog waits behind.
OBSTACLES = {"blocked": b"blpop none 0\r\n", "fetches": b"get large\r\n",
             "uploads": encode(["set", "key", VALUES["large"]])}


@contextlib.contextmanager
def filled(folder, *more):
    with store(folder, "tcp", *more) as (c, _), contextlib.ExitStack() as links:
        def connect(*pieces):
            link = links.enter_context(Connection(c.redis[c.FRONT], PATIENCE_S))
            link.socket.settimeout(PATIENCE_S)
            for piece in pieces:
                link.socket.sendall(piece)
            link.socket.setblocking(False)
            return link

        connect().pipeline([["set", *item] for item in VALUES.items()])
        yield c, connect


def others_are_served(connect):
    """Each size takes other resources. So does a pipeline that is written before it is read."""
    link = connect()
    for key, value in VALUES.items():
        need(link.call("set", key, value) == "OK" and link.call("get", key) == value, key)
    link = connect(*[b"get large\r\n" + FILLER] * 40)
    need([link.reply() for _ in range(80)] == [VALUES["large"], "OK"] * 40, "the pipeline")


def hoarders(folder, kind):
    count, sent = HOARDERS[kind]
    with filled(folder) as (_, connect):
        for _ in range(count):
            connect(sent)
        others_are_served(connect)


def backlog(folder, kind):
    with filled(folder) as (_, connect):
        link = connect(b"get huge\r\n", OBSTACLES[kind], *[FILLER] * 340)
        need(link.reply() == VALUES["huge"], "its first answer")
        if kind != "blocked":
            need([link.reply() for _ in range(341)][-1] == "OK", "its last answer")
        others_are_served(connect)


def blocked_backlog_is_evicted(folder):
    """Together they exceed the spools. The client that can go on keeps its connection."""
    with filled(folder) as (_, connect):
        connect(b"get huge\r\n", OBSTACLES["blocked"], *[FILLER] * 340).reply()
        link = connect(b"get huge\r\n", *[FILLER] * 80)
        need([link.reply() for _ in range(81)][-1] == "OK", "its last answer")


def lagging_readers(folder):
    """They never make room. Nor do uploads with large answers starve the other answers."""
    def swap(link):
        for _ in range(20):
            if served.done():
                return True
            link.call("getset", "swapped", b"x" * 8 * MIB)

    with filled(folder) as (_, connect), concurrent.futures.ThreadPoolExecutor(2) as pool:
        links = [connect(b"subscribe news\r\n") for _ in range(12)]
        each(links, Connection.reply)
        publisher, publish = connect(), ["publish", "news", b"x" * 200_000]
        publisher.pipeline([publish] * 110)
        served = pool.submit(connect().pipeline, [["set", "a", VALUES["large"]], ["get", "a"]] * 5)
        swapped = pool.submit(swap, connect())
        while not served.done():
            need(publisher.call(*publish) == len(links), "a subscriber is disconnected")
            each(links, Connection.reply, 0.05)
        need(served.result() == ["OK", VALUES["large"]] * 5, "the answers")
        need(swapped.result(), "they have waited for all the uploads")


def reads_while_sending(folder):
    with filled(folder) as (_, connect), concurrent.futures.ThreadPoolExecutor(1) as pool:
        link = connect(b"get huge\r\n" * 4).socket
        link.settimeout(PATIENCE_S)
        sent = pool.submit(lambda: [link.sendall(each) for each in [FILLER] * 600 + [b"quit\r\n"]])
        size = 0
        while part := link.recv(MIB):
            size += len(part)
            time.sleep(0.02 * len(part) / MIB)
        need(size > 4 * len(VALUES["huge"]) + 600 * 5 and sent.result(), "it is disconnected")


def slow_writer(folder):
    """A pipeline within the limit survives the large answers of others."""
    with filled(folder) as (_, connect), concurrent.futures.ThreadPoolExecutor(1) as pool:
        link, other = connect(b"get huge\r\n", *[FILLER] * 260), connect()
        link.socket.settimeout(PATIENCE_S)
        served = pool.submit(other.pipeline, [["get", "large"]] * 10)
        for _ in range(30):
            link.socket.sendall(FILLER)
            time.sleep(0.3)
        need([link.reply() for _ in range(291)][-1] == "OK", "an answer is missing")
        need(served.result() == [VALUES["large"]] * 10, "the other's answers")


def answers_are_smaller(folder):
    """Only executing the commands behind an unread answer keeps this within the limit."""
    with filled(folder) as (_, connect):
        link = connect(b"get huge\r\n", *[FILLER] * 450)
        need([link.reply() for _ in range(451)][-1] == "OK", "an answer is missing")


def leaves_before_its_turn(folder):
    """A large job stays queued if its worker leaves while it waits behind other large answers."""
    with filled(folder) as (_, connect):
        link = connect()
        link.call("rpush", "jobs", VALUES["large"])
        for _ in range(5):
            connect(b"get huge\r\n")
        time.sleep(0.1)
        with connect(b"brpop jobs 0\r\n"):
            time.sleep(0.3)
        enough(link.call("llen", "jobs") == 1, "it has had its turn")
        link.call("get", "large")
        need(link.call("llen", "jobs") == 1, "the job is lost")


def waiting_is_not_idle(folder):
    with filled(folder, "--idle-timeout", "2", "--redeliver", "off") as (c, connect):
        with frozen(c, c.members[0]):
            links = [connect(OBSTACLES["uploads"]) for _ in range(2)]
            subscriber = connect(b"subscribe news\r\n")
            time.sleep(4)
        need(subscriber.reply() == [b"subscribe", b"news", 1], "the subscription")
        need([link.reply() for link in links] == ["OK"] * 2, "the writes")


def blocked_crowd(folder):
    """What is read ahead for blocked TLS clients leaves room for a large reply."""
    with store(folder, "tls") as (_, connect):
        link = connect()
        link.call("setrange large 10000000 x")
        workers = [connect("jobs") for _ in range(5200)]
        each(workers, Worker.pop, 0.5)
        each(workers, lambda worker: worker.send("ping"), 1.5)
        link.send("get large")
        need(len(link.read(b"x")) > 10_000_000, "the reply is cut")


def blocks_in_its_turn(folder):
    """Large commands take turns while buffers are scarce. One that blocks gives up its turn."""
    with store(folder, "tcp") as (c, connect), concurrent.futures.ThreadPoolExecutor(8) as pool:
        links = [Connection(c.redis[c.FRONT], PATIENCE_S) for _ in range(45)]
        each(links, lambda link: link.pipeline([["multi"], ["set", "key", b"x" * 900_000]]))
        worker = connect(" ".join(f"queue:tenant-{i:05}" for i in range(300)))
        worker.pop()
        c.until("its wait", lambda: b"blocked_clients:1" in connect().call("info clients"))
        each(links, lambda link: link.call("discard"))
        value = b"x" * (40 << 20)
        replies = set(pool.map(lambda link: link.call("set", "key", value), links[:8]))
        need(replies == {"OK"}, replies)


if __name__ == "__main__":
    single = [blocked_backlog_is_evicted, leaves_before_its_turn, waiting_is_not_idle,
              lagging_readers, slow_writer, answers_are_smaller, blocked_crowd,
              blocks_in_its_turn, reads_while_sending]
    stories.main([hoarders, backlog, *single], cases=[
        *(f"hoarders,{kind}" for kind in HOARDERS), *(f"backlog,{kind}" for kind in OBSTACLES),
        *(story.__name__ for story in single)])
