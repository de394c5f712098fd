"""client.py: puts and gets that survive node failures, in Python with a plain socket.

    python3 client.py 127.0.0.1:2380 127.0.0.1:2390
"""
import itertools
import os
import sys
import time
from typing import Any

import msgpack
import zmq


class Drax:
    """Sends one request at a time, to any of the nodes that responds."""

    def __init__(self, *addresses: str, patience_s: float = 30) -> None:
        self.patience_s = patience_s
        self.client, self.seq = os.urandom(16), itertools.count(1)
        self.socket = zmq.Context.instance().socket(zmq.REQ)
        for option, value in (
            (zmq.REQ_RELAXED, 1),  # allow a retry if no response arrives,
            (zmq.REQ_CORRELATE, 1),  # and ignore late responses to earlier attempts
            (zmq.RCVTIMEO, 2000),
            (zmq.SNDTIMEO, 2000),
            (zmq.IMMEDIATE, 1),  # send only to nodes that are connected
            (zmq.LINGER, 0),
        ):
            self.socket.setsockopt(option, value)
        for address in addresses:
            self.socket.connect(f"tcp://{address}")

    def read(self, method: str, *params: Any, **options: Any) -> dict[str, Any]:
        """Returns the result. Raises RuntimeError if refused, TimeoutError if no node served it."""
        request = msgpack.packb([0, 1, method, [*params, options]])
        deadline = time.monotonic() + self.patience_s
        while time.monotonic() < deadline:
            try:
                self.socket.send(request)
                _, _, error, result = msgpack.unpackb(self.socket.recv())
            except zmq.Again:
                continue  # the node may be down, so retry
            if error is None:
                return result
            if error[0] not in ("UNAVAILABLE", "TIMEOUT"):
                raise RuntimeError(error[0], error[1])
            time.sleep(0.1)
        raise TimeoutError(method)

    def write(self, method: str, *params: Any, **options: Any) -> dict[str, Any]:
        """A write that is safe to retry, because it keeps its sequence number."""
        return self.read(method, *params, client=self.client, seq=next(self.seq), **options)


if __name__ == "__main__":
    drax = Drax(*sys.argv[1:])
    print(drax.write("put", "greeting", "hello"))
    print(drax.read("get", "greeting"))
