"""A temporary node in this process, run by libdrax_node, with its data directory and ports."""

import atexit
import contextlib
import os
import shutil
import socket
import tempfile

from ._blocking import Client, Node, open
from .errors import InUse

_PORT_TRIES = 10
_READY_S = 60


def _addresses() -> list[str]:
    with socket.socket() as one, socket.socket() as other:
        for probe in (one, other):
            probe.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{probe.getsockname()[1]}" for probe in (one, other)]


def _listen(home: str) -> tuple[Node, str]:
    addr, raft = _addresses()
    return open(home, addr=addr, raft_addr=raft, history_previous=True, log_level="error"), addr


def _start(home: str) -> tuple[Node, str]:
    for _ in range(_PORT_TRIES - 1):
        with contextlib.suppress(InUse):  # another process may take a port first
            return _listen(home)
    return _listen(home)


class _LocalNode(Node):
    """It connects to the node's port, so that reads and writes also work in a forked child."""

    def __init__(self, timeout: float) -> None:
        process, cleanup = os.getpid(), contextlib.ExitStack()

        def stop() -> None:
            atexit.unregister(stop)
            if os.getpid() == process:
                cleanup.close()

        self._stop = atexit.register(stop)
        try:
            home = tempfile.mkdtemp(prefix="drax-local-")
            cleanup.callback(shutil.rmtree, home, ignore_errors=True)
            node, addr = _start(home)
            cleanup.enter_context(node).wait_ready(timeout=_READY_S)
            self._node = node._node
            Client.__init__(self, addr, timeout=timeout)
        except BaseException:
            stop()
            raise

    def close(self) -> None:
        super().close()
        self._stop()


def local(*, timeout: float = 5) -> Node:
    """Returns a new, empty node in this process, with the calls of `open`, for a program's tests.

    Other clients and processes can reach the node on loopback, at the client's `endpoints`. The
    node is stopped and its files are removed when this client is closed, or at exit.
    """
    return _LocalNode(timeout)
