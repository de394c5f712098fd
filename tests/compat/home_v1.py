"""The homes of release 0.1.0, as nodes of the present build: home-v1.tar.xz.

    node1, node2, node3   a cluster of three, stopped by SIGTERM after a restart
    killed                a cluster of one, ended by kill -9 in the middle of writes
    snapshot.drax         what `drax-cli snapshot save` made of the three
    export.jsonl          what `drax-cli export` of the three gives, byte by byte
    fill.sh               how they were filled

Members of a cluster know each other by address, so the three have the ports of their first day. Who
holds the port LOCK may use them; harness.ports_find chooses from another range.
"""

from __future__ import annotations

import pathlib
import shutil
import socket
import tarfile

from harness import Node, port_is_free, wait_until

ARCHIVE = pathlib.Path(__file__).with_name("home-v1.tar.xz")
LOCK = 27200
PORTS = {f"node{i}": LOCK + 10 * i for i in (1, 2, 3)}
FREE_TIMEOUT_S = 300  # another run on this machine may have the ports


def unpack(top: pathlib.Path) -> pathlib.Path:
    """The folder of the homes, below `top`."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(top)
    return top / "home-v1"


def node(homes: pathlib.Path, name: str) -> Node:
    """One of the homes, moved away, as a node that is not started yet."""
    made = Node(name)
    shutil.move(homes / name, made.home)
    if name in PORTS:
        made.addr = f"127.0.0.1:{PORTS[name]}"
        made.raft_addr = f"127.0.0.1:{PORTS[name] + 1}"
    return made


def ports_lock() -> socket.socket:
    """Waits until the ports of the three are free; they are the caller's until it closes this."""
    lock = socket.socket()

    def taken() -> bool:
        try:
            lock.bind(("127.0.0.1", LOCK))
        except OSError:
            return False
        return True

    wait_until(taken, FREE_TIMEOUT_S, f"port {LOCK}", 0.1)
    ports = [port + more for port in PORTS.values() for more in (0, 1)]
    wait_until(lambda: all(map(port_is_free, ports)), FREE_TIMEOUT_S, f"ports {ports}", 0.1)
    return lock
