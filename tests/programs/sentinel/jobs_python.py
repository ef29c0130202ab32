# SPDX-License-Identifier: Apache-2.0
"""Producers and workers for sentinel_clients.py: jobs_python.py redis-py|celery produce|work"""
import contextlib
import importlib
import os
import sys
import time
from typing import Any

redis, celery = map(importlib.import_module, ("redis", "celery"))  # they have no type hints
PORTS = list(map(int, os.environ["SENTINELS"].split()))
TIMEOUTS = {"socket_timeout": 3, "socket_connect_timeout": 1}
SENTINEL = {"socket_timeout": 0.5}

app = celery.Celery(broker=";".join(f"sentinel://127.0.0.1:{port}" for port in PORTS))
app.conf.broker_transport_options = {"master_name": "mymaster", "sentinel_kwargs": SENTINEL,
                                     "socket_timeout": 1}


def append(variable: str, number: int) -> None:
    with open(os.environ[variable], "a", encoding="ascii") as file:
        file.write(f"{number}\n")


def finish(number: int) -> None:
    append("FINISHED", number)


def watch(sender: Any, **_: object) -> None:
    channel = app.connection().channel()
    sender.timer.call_repeatedly(1, lambda: channel.queue_declare("celery"))


importlib.import_module("celery.signals").worker_ready.connect(watch)
note = app.task(name="note", lazy=False)(finish)


def main(library: str, role: str) -> None:
    master = redis.Sentinel([("127.0.0.1", port) for port in PORTS], sentinel_kwargs=SENTINEL,
                            **TIMEOUTS).master_for("mymaster")
    if (library, role) == ("celery", "work"):
        app.worker_main(["worker", "-P", "solo", "--without-mingle", "--without-gossip"])
    while True:
        number = time.time_ns() // 1000
        with contextlib.suppress(redis.RedisError, celery.exceptions.OperationalError):
            if role == "work":
                while job := master.brpop("redis-py", 1):
                    finish(int(job[1]))
            elif note.delay(number) if library == "celery" else master.lpush("redis-py", number):
                append("ACKNOWLEDGED", number)
        time.sleep(0.03)


if __name__ == "__main__":
    main(*sys.argv[1:])
