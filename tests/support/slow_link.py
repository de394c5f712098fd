"""A slow link to a port. All its connections share one rate, and each byte is delayed.

Once the link and a queue of QUEUE_S are full, the sender waits, as with TCP.
"""

import collections
import contextlib
import socket
import threading
import time

CHUNK_BYTES = 8192
QUEUE_S = 0.1
BUFFER_BYTES = 65536


class SlowLink:
    def __init__(self, target: str, mbit: float, delay_s: float = 0.0) -> None:
        host, _, port = target.rpartition(":")
        self.target = (host, int(port))
        self.bytes_a_second = mbit * 125000
        self.delay_s = delay_s
        self.lock = threading.Lock()
        self.free = 0.0  # when the last byte has left
        self.capture: bytearray | None = None  # gets all that passes
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.addr = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.connections: list[socket.socket] = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):  # closed
            while True:
                here = self.listener.accept()[0]
                try:
                    there = socket.create_connection(self.target)
                except OSError:
                    here.close()
                    continue
                self.connect(here, there)

    def connect(self, here: socket.socket, there: socket.socket) -> None:
        for end in (here, there):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
            self.connections.append(end)
        for source, sink in ((here, there), (there, here)):
            direction = Direction(self, source, sink)
            threading.Thread(target=direction.take, daemon=True).start()
            threading.Thread(target=direction.give, daemon=True).start()

    def leave(self, size: int) -> float:
        """Queues `size` bytes, and returns the time at which they have been sent."""
        with self.lock:
            self.free = max(self.free, time.monotonic()) + size / self.bytes_a_second
            return self.free

    def close(self) -> None:
        for each in (self.listener, *self.connections):
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()


class Direction:
    """One direction of a connection."""

    def __init__(self, line: SlowLink, source: socket.socket, sink: socket.socket) -> None:
        self.line, self.source, self.sink = line, source, sink
        self.changed = threading.Condition()
        self.moving: collections.deque[tuple[float, bytes]] = collections.deque()

    def put(self, due: float, data: bytes) -> None:
        with self.changed:
            self.moving.append((due, data))
            self.changed.notify()

    def take(self) -> None:
        with contextlib.suppress(OSError):
            while data := self.source.recv(CHUNK_BYTES):
                if self.line.capture is not None:
                    self.line.capture += data
                left = self.line.leave(len(data))
                time.sleep(max(0.0, left - time.monotonic() - QUEUE_S))
                self.put(left + self.line.delay_s, data)
        self.put(0.0, b"")

    def give(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                with self.changed:
                    self.changed.wait_for(lambda: self.moving)
                    due, data = self.moving.popleft()
                if not data:
                    self.sink.shutdown(socket.SHUT_RDWR)
                    return
                time.sleep(max(0.0, due - time.monotonic()))
                self.sink.sendall(data)
