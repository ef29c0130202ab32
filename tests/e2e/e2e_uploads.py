# SPDX-License-Identifier: Apache-2.0
"""Values and transactions that exceed an operation, and long executions.

    e2e_uploads.py BUILD_FOLDER [STORY...]
"""
import contextlib
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from backup_rig import Servers, ask, oskr
from clusters import stories
from clusters.bundles import Bundles, host
from clusters.checks import PATIENCE_S, enough, need
from clusters.programs import build
from clusters.resp import Command, Connection, encode
import modes

MIB = 1 << 20
VALUE = random.Random(1).randbytes(64 * MIB)
STORE = ("-m", "unreplicated", "--idle", "sleep")
ENDLESS: Command = ["EVAL", "while true do end", 0]


def transaction(count: int, size: int) -> list[Command]:
    """`first` and `last` are equal unless it is executed in part."""
    sets: list[Command] = [["SET", i, VALUE[i * size:(i + 1) * size]] for i in range(count)]
    return [["MULTI"], ["INCR", "first"], *sets, ["INCR", "last"], ["EXEC"]]


def views(cluster: Bundles) -> list[int]:
    return [cluster.status(member)["replicas"][0]["view"] for member in cluster.members]


def started(cluster: Bundles, *options: str) -> list[int]:
    cluster.start(*cluster.members, more=options)
    cluster.settles(0)
    return [cluster.redis[member] for member in cluster.members]


def atomic_in_one_view(folder: Path, mode: str) -> None:
    with Bundles(folder, mode, modes.find(build(), mode).replicas, "--app-memory", 256) as cluster:
        ports = started(cluster, "--failover", "on")  # closes `small` if the quorum seems lost
        ask(ports[0], ["SET", "warm", 1])
        before = views(cluster)
        jobs: dict[str, list[Command]] = {
            "value": [["SET", "value", VALUE]], "transaction": transaction(16384, 4096),
            "script": [["MULTI"], ["EVAL", "for i = 1, 1.5e8 do end", 0], ["EXEC"]]}
        with ThreadPoolExecutor() as pool, Connection(ports[-1], PATIENCE_S) as small:
            for name, commands in jobs.items():
                job, times = pool.submit(ask, ports[0], *commands), [time.monotonic()]
                while not job.done():
                    _, (first, last) = small.pipeline([["INCR", "n"], ["MGET", "first", "last"]])
                    need(first == last, "half a transaction")
                    time.sleep(0.005)
                    times.append(time.monotonic())
                job.result()
                print(f"{name}: {times[-1] - times[0]:.1f} s; the slowest of {len(times)} small "
                      f"requests: {max(b - a for a, b in zip(times, times[1:])):.2f} s")
        need(ask(ports[-1], ["GET", "value"], ["GET", 16383]) == [VALUE, VALUE[-4096:]], "data")
        rotates = modes.find(build(), mode).rotates  # views advance without faults
        # A host that stalls for a view timeout changes views too. A retry has the same timeout.
        enough(rotates or views(cluster) == before, f"{before} {views(cluster)}")


def busy_leader_dies(folder: Path) -> None:
    with Bundles(folder, "vr", 3, "--app-memory", 16) as cluster:
        started(cluster)
        leader = cluster.until("a leader", cluster.leaders)[0]
        other = cluster.redis[next(member for member in cluster.members if member != leader)]
        with Connection(other, PATIENCE_S) as link:
            begin = time.monotonic()
            link.pipeline([ENDLESS, ["INCR", "n"], ["INCR", "n"]])
            usual = time.monotonic() - begin
            link.send(encode(ENDLESS))
            link.flush()
            time.sleep(0.2)
            cluster.kill(leader)
            begin = time.monotonic()
            need("10000000 units" in link.reply() and link.call("INCR", "n") == 3, "answers")
            print(f"{time.monotonic() - begin:.2f} s after the kill; {usual:.2f} s without one")
            need(time.monotonic() - begin < 2 * usual + 2, "the failover is late")


def values_match_redis(folder: Path) -> None:
    """Sizes lie around those at which a record changes its layout."""
    draw = random.Random(2)
    with Servers(folder) as servers:
        ports = servers.embedded("store", *STORE), servers.redis("redis")
        for step in range(40):
            size = draw.choice([4096, MIB, MIB + 975, MIB + 4096, 5 * MIB]) + draw.randint(-1, 1)
            value, (key, other) = VALUE[step:step + size], draw.sample(["a", "b", "c" * 3000], 2)
            choices: list[list[Command]] = [
                [["GETSET", key, value]], [["APPEND", key, value]], [["SETRANGE", key, size, "xy"]],
                [["MSET", key, value], ["RENAME", key, other]], [["COPY", key, other, "REPLACE"]],
                [["BITOP", "XOR", key, key, other], ["BITCOUNT", key]],
                [["HSET", "h", key, value], ["HGET", "h", key]],
                [["RPUSH", "l", value], ["LMOVE", "l", "m", "LEFT", "LEFT"], ["BLPOP", "m", 1]],
                [["XADD", "x", "MAXLEN", 1, step + 1, "f", value], ["XRANGE", "x", "-", "+"]],
                [["WATCH", key], ["MULTI"], ["PING"], ["EVAL", "return redis.call('set', KEYS[1], "
                                                       "ARGV[1])", 1, key, value], ["EXEC"]]]
            ours, theirs = (ask(port, *choices[step % 10], ["MGET", key, other]) for port in ports)
            need(ours == theirs, f"step {step}")


def limits(folder: Path) -> None:
    def says(text: str, *commands: Command) -> None:
        answers = link.pipeline(commands)
        need(any(text in str(answer) for answer in answers), f"not {text}: {answers[-1]!r:.200}")

    with Servers(folder) as servers:
        port = servers.embedded("store", *STORE, "--app-memory", 100)
        with Connection(port, PATIENCE_S) as link, Connection(port, PATIENCE_S) as listener:
            says("value exceeds 67108864", ["SET", "k", VALUE + b"x"])
            says("limit of 68157440 bytes", ["MSET", "k", VALUE, "l", VALUE[:MIB]])
            says("limit of 68157440 bytes", ["MSET", "k", VALUE, "l", VALUE])
            says("1048576 words", ["DEL", *[b"k"] * MIB])
            says("transaction exceeds the limit of 68157440", *transaction(64, MIB)[:-1],
                 ["SET", "k", VALUE[:MIB]], ["EXEC"])
            says("exceeds 20000000 units", ["MULTI"], ["SETRANGE", "k", 64 * MIB - 1, "x"],
                 *[["BITCOUNT", "k"]] * 40, ["EXEC"])
            says("message exceeds 13107200", ["PUBLISH", "c", VALUE[:13107201]])
            need(link.call("DBSIZE") == 0, "a refused request has had an effect")
            listener.call("SUBSCRIBE", "c")
            link.call("PUBLISH", "c", VALUE[:13107200])
            need(listener.reply()[2] == VALUE[:13107200], "the largest message")
            says("OK", ["SET", "k", VALUE])
            says("OOM", ["SET", "l", VALUE])
            says("EXECABORT Transaction discarded because of: OOM", *transaction(64, MIB))
            says("None", ["WATCH", "k"], ["DEL", "k"], *transaction(2, MIB))
            need(link.call("DBSIZE") == 0, "a refused request has had an effect")


def users_are_checked(folder: Path) -> None:
    with Servers(folder) as servers:
        port = servers.embedded("store", *STORE)
        ask(port, ["ACL", "SETUSER", "app", "on", "nopass", "~a", "+set", "+eval", "+@transaction"])
        with Connection(port, PATIENCE_S) as link:
            link.call("AUTH", "app", "")
            need(link.call("SET", "a", VALUE[:3 * MIB]) == "OK", "a restricted user uploads")
            need("NOPERM" in link.call("SET", "b", VALUE[:3 * MIB]), "another key")
            for size in range(MIB + 920, MIB + 990, 3):  # around the size of an operation
                answer = link.call("EVAL", "return redis.call('set', 'b', 1)", 0, VALUE[:size])
                need("can't access" in answer, f"{size}: {answer}")
            link.pipeline([["MULTI"], ["SET", "a", VALUE[:2 * MIB]]])
            ask(port, ["ACL", "SETUSER", "app", "-set"])
            need("NOPERM" in str(link.call("EXEC")), "the new rules")
        need(ask(port, ["STRLEN", "a"], ["EXISTS", "b"]) == [3 * MIB, 0], "the effects")


def buffers_fill(folder: Path) -> None:
    with Servers(folder) as servers, ThreadPoolExecutor(12) as pool:
        port = servers.embedded("store", *STORE)
        list(pool.map(lambda _: ask(port, ["SET", "k", VALUE]), range(12)))
        with contextlib.ExitStack() as stack:
            for _ in range(9):
                link = stack.enter_context(Connection(port, PATIENCE_S))
                link.send(encode(["SET", "k", VALUE])[:-9])
                link.flush()
            need(ask(port, ["STRLEN", "k"]) == [len(VALUE)], "small requests go on")
            servers.until("an eviction", lambda: "limit of 512 MiB" in servers.log("store"))
        ask(port, ["SET", "k", VALUE])


def data_survives(folder: Path) -> None:
    """Crashes, a state transfer, and each of backup, restore, export and import."""
    part = VALUE[:3 * MIB]
    reads: list[Command] = [["GET", "value"], ["HGET", "h", "f"], ["LRANGE", "l", 0, -1],
                            ["XRANGE", "x", "-", "+"]]
    wanted = [VALUE, part, [part, b"x"], [[b"1-0", [b"f", part]]]]
    with Bundles(folder, "vr", 3, "--app-memory", 160) as cluster, Servers(folder) as servers:
        ports = started(cluster)
        cluster.kill(cluster.members[2])
        ask(ports[0], ["SET", "value", VALUE], ["HSET", "h", "f", part], ["RPUSH", "l", part, "x"],
            ["XADD", "x", 1, "f", part])
        with Connection(ports[0], PATIENCE_S) as link:
            link.pipeline(transaction(32, MIB)[:-1])
            link.send(encode(["EXEC"]))
            link.flush()
            time.sleep(0.1)
            cluster.kill(*cluster.members[:2])
        started(cluster)
        need(ask(ports[2], ["DBSIZE"])[0] in (4, 38), "half a transaction")
        need(ask(ports[2], *reads) == wanted, "after the crash")
        cluster.kill(cluster.members[0])
        cluster.put(cluster.members[2], "the member that was away is needed now")
        oskr("backup", "online", "--cluster", "bundles/clients")
        redis = servers.redis("redis")
        oskr("export", host(redis), "--cluster", "bundles/clients")
        need(ask(redis, *reads) == wanted, "after the export")
        cluster.kill(*cluster.members[1:])
        oskr("backup", "transferred", "--data", cluster.data(cluster.members[2]))
        port = servers.members("new", "vr", 3, 160)
        for words in (["restore", "online"], ["restore", "transferred", "--front-end", host(port)],
                      ["import", host(redis)]):
            oskr(*words, *["--cluster", "new/clients"] * (len(words) == 2))
            need(ask(port, *reads, ["FLUSHALL"])[:-1] == wanted, f"after {words}")


if __name__ == "__main__":
    stories.main([values_match_redis, limits, users_are_checked, buffers_fill, busy_leader_dies,
                  data_survives], [atomic_in_one_view])
