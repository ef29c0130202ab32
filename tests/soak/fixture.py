# SPDX-License-Identifier: Apache-2.0
"""A fixture: the disks of a stopped store, with the data that a client read from it.

The file is an xz stream: a line of JSON, then every 4 KiB unit of the files that is not all zero.
Data files are preallocated and mostly empty, so gigabytes unpack in milliseconds.
"""
from __future__ import annotations

import errno
import hashlib
import json
import lzma
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import Cluster
from clusters.checks import need
from clusters.resp import Command, Connection, Error
from writes import SCRIPT

UNIT = 4096
Contents = dict[str, str]
READS: dict[str, Command] = {"string": ["GET"], "hash": ["HGETALL"], "set": ["SMEMBERS"],
                             "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "list": ["LRANGE", 0, -1],
                             "stream": ["XRANGE", "-", "+"]}
DATABASES = 16


def contents(link: Connection) -> Contents:
    """The keys of all databases, the functions and the script, as far as the release has them."""
    found = keys_read(link)
    for number in range(1, DATABASES):
        if link.call("SELECT", number) == "OK":
            found |= {f"{key} in {number}": text for key, text in keys_read(link).items()}
    link.call("SELECT", 0)
    libraries = link.call("FUNCTION", "LIST", "WITHCODE")
    for library in [] if isinstance(libraries, Error) else libraries:
        name, code = fields(library, "library_name library_code")
        found[f"library {name.decode()}"] = f"{code.decode()} {link.call('FCALL_RO', name, 0)!r}"
    reply = link.call("EVALSHA", hashlib.sha1(SCRIPT.encode()).hexdigest(), 0)
    if not isinstance(reply, Error):
        found["loaded script"] = repr(reply)
    return found


def fields(reply: list[Any], names: str) -> list[Any]:
    return [reply[reply.index(name.encode()) + 1] for name in names.split()]


def stream_state(link: Connection, key: bytes) -> list[Any]:
    """All but its entries and the idle times."""
    state = fields(link.call("XINFO", "STREAM", key),
                   "last-generated-id entries-added max-deleted-entry-id")
    for group in link.call("XINFO", "GROUPS", key):
        name, *rest = fields(group, "name consumers last-delivered-id entries-read")
        pending = link.call("XPENDING", key, name, "-", "+", 1000)
        state.append([name, rest, [entry[:2] + entry[3:] for entry in pending]])
    return state


def keys_read(link: Connection) -> Contents:
    """Type, expiry time and value of every key. Long values are given as digests."""
    keys = sorted(link.call("KEYS", "*"))
    types = link.pipeline([["TYPE", key] for key in keys])
    need("none" not in types, "KEYS lists a key that TYPE does not find")
    deadlines = link.pipeline([["PEXPIRETIME", key] for key in keys])
    values = link.pipeline([[READS[kind][0], key, *READS[kind][1:]]
                            for key, kind in zip(keys, types)])
    found = {}
    for key, kind, deadline, value in zip(keys, types, deadlines, values):
        need(not isinstance(value, Error), f"cannot read {key!r}")
        if kind in ("hash", "set"):
            value = sorted(zip(value[::2], value[1::2]) if kind == "hash" else value)
        if kind == "stream":
            value = [value, stream_state(link, key)]
        if kind == "string" and value.startswith(b"HYLL"):  # counting rewrites its header
            value = value[16:] + b"%d" % link.call("PFCOUNT", key)
        if kind != "string":
            value = repr(value).encode()
        text = value.decode("latin-1") if len(value) < 100 else hashlib.sha256(value).hexdigest()
        found[key.decode("latin-1")] = f"{kind} {deadline} {text}"
    return found


def units(path: Path) -> Iterator[tuple[int, bytes]]:
    """Offset and bytes of each unit that is not all zero."""
    zero, offset = bytes(UNIT), 0
    with path.open("rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
        while True:
            try:
                offset = file.seek(offset, os.SEEK_DATA)
            except OSError as error:
                if error.errno == errno.ENXIO:
                    return
                raise
            chunk = file.read(256 * UNIT)
            for at in range(0, len(chunk), UNIT):
                if (unit := chunk[at:at + UNIT].ljust(UNIT, b"\0")) != zero:
                    yield offset + at, unit
            offset += len(chunk)


def pack(cluster: Cluster, path: Path, allowed: list[Contents]) -> None:
    """`allowed` has more than one entry if a write was unanswered when the store stopped."""
    files, data = [], []
    # The replicas' copies of a file are adjacent, so that they compress against each other.
    for file in sorted(cluster.disks.rglob("*"), key=lambda file: (file.name, file)):
        if file.is_file():
            found = dict(units(file))
            data += list(found.values())
            files.append({"name": str(file.relative_to(cluster.disks)), "size": file.stat().st_size,
                          "units": [offset // UNIT for offset in found]})
    header = {"mode": cluster.mode, "layout": "embedded" if cluster.embedded else "processes",
              "options": cluster.options, "allowed": allowed, "files": files}
    path.write_bytes(lzma.compress(json.dumps(header).encode() + b"\n" + b"".join(data)))


def unpack(path: Path, disks: Path) -> dict[str, Any]:
    """Recreates the files under `disks` and returns the header."""
    with lzma.open(path) as stream:
        header: dict[str, Any] = json.loads(stream.readline())
        for entry in header["files"]:
            target = disks / entry["name"]
            for parent in reversed(target.parents):
                parent.mkdir(mode=0o700, exist_ok=True)
            target.touch(mode=0o600, exist_ok=False)
            with target.open("r+b", buffering=0) as file:
                os.posix_fallocate(file.fileno(), 0, max(entry["size"], 1))
                for unit in entry["units"]:
                    os.pwrite(file.fileno(), stream.read(UNIT), unit * UNIT)
                file.truncate(entry["size"])
    return header
