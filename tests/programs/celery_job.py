# SPDX-License-Identifier: Apache-2.0
"""A Celery task. Run as a program, it enqueues one for each line of its input (queues.py)."""
import importlib
import os
import queue
import sys
import threading

app = importlib.import_module("celery").Celery(broker=os.environ["REDIS_URL"])  # has no type hints


def append(variable: str, number: int) -> None:
    with open(os.environ[variable], "a", encoding="ascii") as file:
        file.write(f"{number}\n")


def finish(number: int) -> None:
    append("FINISHED", number)


def produce() -> None:
    while True:
        number = numbers.get()
        note.delay(number)
        append("ACKNOWLEDGED", number)


note = app.task(name="note", lazy=False)(finish)
numbers: queue.SimpleQueue[int] = queue.SimpleQueue()

if __name__ == "__main__":
    for _ in range(8):
        threading.Thread(target=produce, daemon=True).start()
    print("ready", flush=True)
    for line in sys.stdin:
        numbers.put(int(line))
