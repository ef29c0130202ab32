# SPDX-License-Identifier: Apache-2.0
"""py_lock.py LEASE_MS PORT...: contends for redis-py's Lock through each port (locks.py)."""
import contextlib
import importlib
import os
import random
import sys
import threading
import time

redis = importlib.import_module("redis")  # has no type hints


def contend(port: int, lease_ms: int) -> None:
    client = redis.Redis("127.0.0.1", port)
    while True:
        time.sleep(random.uniform(0, 0.02))
        lock = client.lock("door", timeout=lease_ms / 1000)
        with contextlib.suppress(redis.RedisError):
            expiry = time.monotonic() + lease_ms / 1000
            if not lock.acquire(blocking=False):
                continue
            begin, abandons = time.monotonic(), random.random() < 0.2
            time.sleep(0.005)
            end = expiry if abandons else min(expiry, time.monotonic())
            with open(os.environ["HELD"], "a", encoding="ascii") as file:
                file.write(f"{begin} {end} redis-py {port}\n")
            if not abandons:
                lock.release()


for word in sys.argv[2:]:
    threading.Thread(target=contend, args=(int(word), int(sys.argv[1]))).start()
