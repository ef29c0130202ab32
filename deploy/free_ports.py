# SPDX-License-Identifier: Apache-2.0
"""Ports for servers that a script is about to start on the loopback interface.

A process reserves a block of ports until it exits, by binding an abstract Unix socket named after
the block. So scripts that run side by side never get the same port, even while a server is down.
"""
import random
import socket

# Below the ephemeral ports, one of which any socket may take before the server has bound it.
FIRST, END = 10000, 32000
# A member also uses its port plus this, so only the lower half of a block is handed out.
MEMBER_OFFSET = 100

reservations: list[socket.socket] = []
unused: list[int] = []


def is_free(port: int) -> bool:
    try:
        for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
            with socket.socket(type=kind) as probe:
                probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def reserve_block() -> None:
    blocks = range(FIRST, END, 2 * MEMBER_OFFSET)
    reservation = socket.socket(socket.AF_UNIX)
    for first in random.SystemRandom().sample(blocks, len(blocks)):
        try:
            reservation.bind(f"\0oskr-ports-{first}")
        except OSError:
            continue
        reservations.append(reservation)
        unused[:] = range(first, first + MEMBER_OFFSET)
        return
    raise OSError(f"all ports from {FIRST} to {END} are reserved")


def take(count: int = 1) -> int:
    """The first of `count` consecutive ports that are free for TCP and UDP, and that no running
    script has been given."""
    while True:
        if len(unused) < count:
            reserve_block()
        ports = [unused.pop(0) for _ in range(count)]
        if all(is_free(port) and is_free(port + MEMBER_OFFSET) for port in ports):
            return ports[0]
