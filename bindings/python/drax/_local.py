"""A temporary node in this process, run by libdrax_node, with its data directory and ports."""

import atexit
import os
import shutil
import socket
import tempfile
import time

from ._blocking import Client
from ._native import Kind, Owned, check, detail_new, ffi, load, text_of
from .errors import InUse, Timeout

_PORT_TRIES = 10
_READY_S = 60
_READY_LOOK_MS = 50  # Ctrl-C is noticed between two polls


def _addresses() -> list[str]:
    with socket.socket() as one, socket.socket() as other:
        for probe in (one, other):
            probe.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{probe.getsockname()[1]}" for probe in (one, other)]


class _Node:
    def __init__(self) -> None:
        self._lib = load("libdrax_node.so.0")
        self._out = ffi.new("drax_node_t **")
        self._process = os.getpid()
        self._home = tempfile.mkdtemp(prefix="drax-local-")
        atexit.register(self.stop)

    def start(self) -> str:
        """Returns the node's address, once the node serves."""
        lib, detail = self._lib, detail_new()
        kind = Kind(ffi.typeof("drax_node_options_t **"), lib.drax_node_options_destroy)
        for _ in range(_PORT_TRIES):  # another process may take a port first
            addr, raft_addr = _addresses()
            given = {"home": self._home, "addr": addr, "raft-addr": raft_addr}
            with Owned(kind, lib.drax_node_options_new()) as options:
                for name, value in {**given, "history-previous": "on"}.items():
                    check(lib.drax_node_options_set(options[0], name.encode(), os.fsencode(value)))
                code = lib.drax_node_start(self._out, options[0], detail, len(detail))
            if code != InUse.code:
                break
        check(code, text_of(detail))
        self._ready_wait()
        return addr

    def _ready_wait(self) -> None:
        code, deadline = Timeout.code, time.monotonic() + _READY_S
        while code == Timeout.code and time.monotonic() < deadline:
            code = self._lib.drax_node_ready_wait(self._out[0], _READY_LOOK_MS)
        check(code)

    def stop(self) -> None:
        atexit.unregister(self.stop)
        if os.getpid() == self._process:
            self._lib.drax_node_stop(self._out)
            shutil.rmtree(self._home, ignore_errors=True)


class _LocalClient(Client):
    def __init__(self, timeout: float) -> None:
        self._node = _Node()
        try:
            super().__init__(self._node.start(), timeout=timeout)
        except BaseException:
            self._node.stop()
            raise

    def close(self) -> None:
        super().close()
        self._node.stop()


def local(*, timeout: float = 5) -> Client:
    """Returns a client of a new, empty node in this process, for a program's tests.

    Other clients and processes can reach the node on loopback, at the client's `endpoints`. The
    node is stopped and its files are removed when this client is closed, or at exit.
    """
    return _LocalClient(timeout)
