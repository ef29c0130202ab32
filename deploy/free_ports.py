# SPDX-License-Identifier: Apache-2.0
"""Ports for servers that a script is about to start on the loopback interface."""
import random
import socket

# Below the ephemeral ports, one of which any socket may take before the server has bound it.
FIRST, END = 10000, 32000
# A member also uses its port plus this.
MEMBER_OFFSET = 100

given: set[int] = set()


def is_free(port: int) -> bool:
    try:
        for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
            with socket.socket(type=kind) as probe:
                probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return port not in given


def take() -> int:
    """A port that is free for TCP and UDP, and that this process has not been given before."""
    while True:
        port = random.SystemRandom().randrange(FIRST, END)
        if is_free(port) and is_free(port + MEMBER_OFFSET):
            given.update((port, port + MEMBER_OFFSET))
            return port
