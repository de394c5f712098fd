"""A client that sends small puts through several nodes at a fixed rate and never retries.

It runs as a process of its own, so that a load generator in the calling process does not delay it.
It keeps sending while answers are outstanding, so a stall counts for every put that it delays.
"""

import itertools
import json
import os
import subprocess
import sys
import time
from typing import NamedTuple

import zmq

from wire import CALL_TIMEOUT_S, Client, request_pack, response_unpack

INTERVAL_S = 0.02  # between two puts through the same node
DIRECTORY = "small-puts"


class Put(NamedTuple):
    node: int  # an index into the addresses
    sent: float  # time.monotonic(), which all processes share
    seconds: float
    error: str | None


class SmallPuts:
    """Starts the process. It also ends if the caller dies, because its standard input closes."""

    def __init__(self, addrs: list[str], keys: dict[str, bytes]) -> None:
        options = json.dumps({name: key.decode() for name, key in keys.items()})
        self.process = subprocess.Popen(
            [sys.executable, "-B", __file__, options, *addrs],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self.process.stdout
        assert self.process.stdout.readline() == b"connected\n"

    def finish(self) -> list[Put]:
        """Stops sending, waits for the outstanding answers, and returns every put."""
        output, _ = self.process.communicate()
        return [Put(*fields) for fields in json.loads(output)]

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def put_pack(number: int, client_id: bytes) -> bytes:
    """Every second put has a client id and a sequence number, so its answer is stored."""
    once = [{"client": client_id, "seq": number}] if number % 2 else []
    return request_pack(number, "put", [f"{DIRECTORY}/{number % 1000}", bytes(256), *once])


def puts_run(clients: list[Client]) -> list[Put]:
    """Sends puts until standard input closes."""
    poller = zmq.Poller()
    for source in [sys.stdin.fileno(), *(client.socket for client in clients)]:
        poller.register(source, zmq.POLLIN)
    client_ids = [os.urandom(16) for _ in clients]
    numbers = itertools.count(1)
    outstanding: dict[int, tuple[int, float]] = {}
    done: list[Put] = []
    due, sending, failed = time.monotonic(), True, False
    while sending or (outstanding and time.monotonic() < due):
        if sending and time.monotonic() >= due:
            number = next(numbers)
            node = number % len(clients)
            outstanding[number] = node, time.monotonic()
            clients[node].raw_send(put_pack(number, client_ids[node]))
            due += INTERVAL_S / len(clients)
        for source, _ in poller.poll(int(max(0.0, due - time.monotonic()) * 1000) + 1):
            if isinstance(source, int):
                poller.unregister(source)
                due, sending = time.monotonic() + CALL_TIMEOUT_S, False
                continue
            number, error, _ = response_unpack(source.recv_multipart()[-1])
            node, sent = outstanding.pop(number)
            done.append(Put(node, sent, time.monotonic() - sent, error and str(error)))
            if error and not failed:  # a long run need not be waited for
                print(f"a put through node {node} failed: {error}", file=sys.stderr, flush=True)
                failed = True
    now = time.monotonic()
    return done + [Put(node, sent, now - sent, "no answer") for node, sent in outstanding.values()]


def main() -> None:
    keys = {name: key.encode() for name, key in json.loads(sys.argv[1]).items()}
    clients = [Client(addr, **keys) for addr in sys.argv[2:]]
    for client in clients:
        client.call("ping")
    print("connected", flush=True)
    json.dump(puts_run(clients), sys.stdout)


if __name__ == "__main__":
    main()
