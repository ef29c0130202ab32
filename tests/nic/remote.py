#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a shell's line in a guest, as ssh would: remote.py ADDRESS LINE

SIGINT is passed on, and SIGUSR1 becomes SIGKILL. In what init.sh sends back, the byte 1 marks the
process id, 2 a line of standard error, and 3 the exit status.
"""
import os
import signal
import socket
import sys
import threading

from clusters.checks import until


def connect(line):
    def attempt():
        link = socket.socket()
        return link.connect_ex((sys.argv[1], 23)) == 0 and link
    link = until("the guest", attempt)
    link.sendall(line.encode() + b"\n")
    return link


def input_pass(link):
    while data := os.read(0, 4096):
        link.sendall(data)
    link.shutdown(socket.SHUT_WR)


def main():
    link = connect(sys.argv[2])
    lines = link.makefile(errors="replace")
    pid = int(lines.readline()[1:])
    signal.signal(signal.SIGINT, lambda *_: connect(f"kill -INT {pid}").makefile().read())
    signal.signal(signal.SIGUSR1, lambda *_: connect(f"kill -KILL {pid}").makefile().read())
    threading.Thread(target=input_pass, args=[link], daemon=True).start()
    for line in lines:
        line, _, status = line.partition("\3")
        output, _, error = line.partition("\2")
        print(output, end="", flush=True)
        print(error, end="", flush=True, file=sys.stderr)
        if status:
            sys.exit(int(status))
    sys.exit("the guest has gone")


main()
