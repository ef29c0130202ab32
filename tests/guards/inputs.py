# SPDX-License-Identifier: Apache-2.0
"""What ordinary hosts and tools produce is accepted, and no input is dropped in silence."""
import os
import socket
import subprocess
import threading

from clusters import stories
from clusters.bundles import READY, SMALL, Bundles, host
from clusters.checks import Skipped, until
from clusters.nodes import Nodes
from clusters.processes import Process
from clusters.programs import USAGE, call, program, refused, run
from clusters.resp import Connection, Error
from clusters.store import Store
import free_ports

ONE = ["-m", "unreplicated", "--app-memory", 16]
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def secret_volume(folder):
    with Bundles(folder, "unreplicated", 1, *SMALL) as c:
        volume = folder / "volume"
        volume.mkdir()
        files = (folder / c.bundle(c.members[0])).rename(volume / "..2026")
        (volume / "..data").symlink_to(files.name)
        for file in files.iterdir():
            file.chmod(0o440)
            (volume / file.name).symlink_to(f"..data/{file.name}")
        c.bundles[c.members[0]] = "volume"
        c.start(*c.members)
        c.put(c.members[0], "x")


def cgroup_limits(folder):
    """The member sees imitations of the kernel's files, in a mount namespace of its own."""
    unshare = ["unshare", "-m" if os.geteuid() == 0 else "-rm"]
    if run(*unshare, "true").returncode != 0:
        raise Skipped("no mount namespaces")
    for i, (line, path) in enumerate([("4:memory:/docker/a", "memory/memory.limit_in_bytes"),
                                      ("0::/a.slice/b.service", "a.slice/b.service/memory.max"),
                                      ("0::/a.slice/b.service", "a.slice/memory.max")]):
        with Bundles(folder / str(i), "unreplicated", 1, *SMALL) as c:
            limit = c.folder / "tree" / path
            limit.parent.mkdir(parents=True)
            limit.write_text(f"{(512 if i else 8) << 20}\n")
            (c.folder / "own").write_text(f"1:cpu:/\n{line}\n")
            c.launch(c.members[0], *unshare, "sh", "-ec", "mount --bind tree /sys/fs/cgroup; "
                     'mount --bind own /proc/$$/cgroup; exec "$@"', "sh", c.program,
                     *c.line(c.members[0]), cwd=c.folder)
            assert ("under heavy writes" in str(c.reaches(READY)["warnings"])) == (i == 0)
            assert c.run("grow", 2048).returncode == 1
            if i:
                assert c.run("grow", 32).returncode == 0
                assert "under heavy writes" in c.run("grow", 128).stderr
                assert c.run("grow", 2048, "--overcommit").returncode == 1
                assert c.run("grow", 128, "--overcommit").returncode == 0
            else:
                c.says(c.members[0], "allows 8 MiB")


def expired_cross_certificate_and_key_updates(folder):
    for line in (f"req -x509 {NEW_KEY} -subj /CN=old -keyout old.key -out old",
                 f"req -x509 {NEW_KEY} -subj /CN=new -keyout new.key -out new",
                 "req -new -key new.key -subj /CN=new -out request",
                 "x509 -req -in request -CA old -CAkey old.key -days -1 -out cross",
                 f"req -new {NEW_KEY} -subj /CN=localhost -keyout key -out request",
                 "x509 -req -in request -CA new -CAkey new.key -out leaf"):
        call("openssl", *line.split())
    (folder / "chain").write_text(call("cat", "leaf", "cross"))
    with Store(folder, *ONE, "--tls-cert", "chain", "--tls-key", "key") as store:
        assert store.cli("--tls", "--cacert", "new", "ping") == "PONG"
        client = Process(["openssl", "s_client", "-brief", "-connect", host(store.port)],
                         "client.log", stdin=subprocess.PIPE, bufsize=0)
        for count in 1, 2, 3:
            client.stdin.write(b"K\n")
            client.wait_text("KEYUPDATE\n" * count)
        client.stdin.write(b"SET k v\n")
        client.wait_text("+OK")
        client.stdin.write(b"PING\n")
        client.wait_text("+PONG")


def password_files(folder):
    (folder / "password").write_text("\ufeffse\u2013same \r\n", encoding="utf-8")
    with Store(folder, *ONE, "--requirepass-file", "password") as store:
        assert store.cli("auth", "se\u2013same ") == "OK"
        assert "has a blank" in store.process.text()
    (folder / "password").write_text("sesame\r\n", encoding="utf-16")
    process = Store(folder, *ONE, "--requirepass-file", "password").process
    assert process.wait() == USAGE and "UTF-16" in process.text()


def repeated_options(folder):
    done = run("oskr", "init", "-m", "vr", *ONE, "-o", "other", host(free_ports.take()))
    assert done.returncode == 0 and "'unreplicated' replaces 'vr'" in done.stderr, done
    for name in "first", "last":
        (folder / name).write_text(name)
    earlier = free_ports.take()
    ports = "--listen", host(earlier), "--listen", host(free_ports.take())
    process = Process(["oskr-cluster", *ONE, "--requirepass-file", "first",
                       "--requirepass-file", "last", *ports], "cluster.log")
    process.wait_text("try:")
    assert call("redis-cli", "-p", earlier, "auth", "last").strip() == "OK"
    assert "'last' replaces 'first'" in process.text()
    with Bundles(folder, "unreplicated", 1, *SMALL) as c:
        member = c.members[0]
        second = "::1" if "::1/" in call("ip", "address", "show", "lo") else "127.0.0.2"
        other = f"{second.replace('::1', '[::1]')}:{c.redis[member]}"
        both = f"{host(c.redis[member])},{other}"
        c.words[member] = ["--listen", f"{both},0.0.0.0:{free_ports.take()}"]
        refused("lets anybody in", *c.line(member))
        unusable = [host(earlier), f"0.0.0.0:{free_ports.take()}"]
        for values in [both], both.split(","), [*unusable, both]:
            c.words[member] = [f"--listen={value}" for value in values]
            c.start(member)
            c.put(member, "x")
            assert c.cli(member, "-h", second, "get", "key") == "x"
            c.terminate(member)
        assert c.log(member).count("is left out") == len(unusable)


def multicast_advice(folder):
    lines = ["f 1", *(f"replica {host(free_ports.take())}" for _ in range(3))]
    for at in 0, len(lines):
        (folder / "cluster").write_text(
            "\n".join([*lines[:at], f"multicast {host(free_ports.take())}", *lines[at:]]))
        done = run(program("oskr-replica"), "-m", "nopaxos", "-c", "cluster", "-i", 0)
        assert done.returncode == USAGE and "add 'sequencer HOST:PORT'" in done.stderr, done


def as_valkey(listener, port):
    """Relays to a redis-server, and adds to INFO what Valkey 9 says of fields that expire."""
    def encoded(value):
        if isinstance(value, list):
            return b"*%d\r\n" % len(value) + b"".join(map(encoded, value))
        if isinstance(value, bytes):
            value = value.replace(b",avg_ttl=0", b",avg_ttl=0,keys_with_volatile_items=1")
            return b"$%d\r\n%s\r\n" % (len(value), value)
        sign = {int: ":", str: "+", Error: "-"}.get(type(value))
        return f"{sign}{value}\r\n".encode() if sign else b"$-1\r\n"

    with listener.accept()[0] as link, link.makefile("rb") as file, Connection(port, None) as redis:
        while head := file.readline():
            words = [file.read(int(file.readline()[1:]) + 2)[:-2] for _ in range(int(head[1:]))]
            link.sendall(encoded(redis.call(*words)))


def valkey_field_expiry(folder):
    port = free_ports.take()
    Process(["redis-server", "--bind", "127.0.0.1", "--port", port], "redis.log").wait_text("Ready")
    call("redis-cli", "-p", port, "hset", "user", "code", 1234)
    with Store(folder, *ONE) as store, socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=as_valkey, args=(listener, port), daemon=True).start()
        done = run("oskr", "import", host(listener.getsockname()[1]),
                   "--front-end", host(store.port))
        assert done.returncode == USAGE and "single fields" in done.stderr, done
        assert store.cli("dbsize") == "0"


def version_without_epochs(folder):
    """Scripts know `server` from commands version 4 on. An absent replica might run 0.3.0."""
    with Nodes(folder, "vr") as nodes:
        def is_newest():
            return nodes.cli("eval", "return server.call('set', 'a', 1)", 0) == "OK"

        nodes.replicas(0, 1)
        nodes.front()
        assert not is_newest()
        nodes.replicas(2)
        until("the newest version", is_newest)
        nodes.kill("r2", "c0")
        nodes.front()
        assert is_newest()


if __name__ == "__main__":
    stories.main([secret_volume, cgroup_limits, expired_cross_certificate_and_key_updates,
                  password_files, repeated_options, multicast_advice, valkey_field_expiry,
                  version_without_epochs])
