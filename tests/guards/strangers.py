# SPDX-License-Identifier: Apache-2.0
"""Unauthenticated peers on the Redis and HTTP ports cost the others little."""
import contextlib
import select
import socket

from clusters import stories
from clusters.bundles import READY, SMALL, Bundles
from clusters.checks import PATIENCE_S, until
from clusters.clients import Client, command, told
from clusters.store import Store

ONE = ["-m", "unreplicated", "--app-memory", 16]


def is_closed(link, trickle=b""):
    try:
        link.sendall(trickle)
        while select.select([link], [], [], 0)[0]:
            if not link.recv(1 << 16):
                return True
    except ConnectionError:
        return True
    return False


def guarded(folder, *options):
    (folder / "password").write_text("secret\n")
    return Store(folder, *ONE, "--requirepass-file", "password", *options)


def http_is_not_executed(folder):
    with Store(folder, *ONE) as store:
        for head in b"POST / HTTP/1.0", b"GET / HTTP/1.1\r\nHost: a", b"PUT / HTTP/1.1\r\nhost:a":
            web = store.connect()
            web.sendall(head + b"\r\n\r\nSET probe 1\r\n")
            until("the end", lambda: is_closed(web))
            assert store.cli("exists", "probe") == "0"


def buffers_stay_with_clients(folder):
    with guarded(folder) as store:
        client = Client(store.port)
        client.lines("AUTH secret|WATCH k", "+OK|+OK")
        before_mib = store.process.memory_mib()
        large = command(b"SET", b"large", b"x" * 1000000)
        strangers = []
        for request in [large[:-1]] * 200 + [b"x" * 60000, b"GET k\r\n" * 2000000]:
            strangers.append(store.connect())
            with contextlib.suppress(ConnectionError):
                strangers[-1].sendall(request)
        assert store.process.memory_mib() < before_mib + 16
        client.lines("MULTI|SET k 1|EXEC", "+OK|+QUEUED|*1|+OK")
        told(store.connect(), large + b"AUTH secret\r\n" + large,
             b"-NOAUTH Authentication required.\r\n+OK\r\n+OK\r\n")


def strangers_make_room_and_time_out(folder):
    with guarded(folder, "--max-connections", 8) as store:
        first = Client(store.port)
        first.lines("AUTH secret", "+OK")
        strangers = [store.connect() for _ in range(20)]
        Client(store.port).lines("AUTH secret|PING", "+OK|+PONG")
        until("the deadline", lambda: is_closed(strangers[-1], b"PING\r\n"))
        assert all(map(is_closed, strangers))
        first.lines("PING", "+PONG")


def probes_pass_unfinished_requests(folder):
    with Bundles(folder, "unreplicated", 1, *SMALL) as c:
        c.start(*c.members)
        c.reaches(READY)
        strangers = []
        for source in [1] * 20 + [2, 3, 4, 5] * 16:
            strangers.append(socket.create_connection(
                ("127.0.0.1", c.members[0]), PATIENCE_S, (f"127.0.0.{source}", 0)))
            is_closed(strangers[-1], b"GET /")
        assert c.status(c.members[0]), "a probe is locked out"
        until("the deadline", lambda: all([is_closed(link, b"x") for link in strangers]))


if __name__ == "__main__":
    stories.main([http_is_not_executed, buffers_stay_with_clients,
                  strangers_make_room_and_time_out, probes_pass_unfinished_requests])
