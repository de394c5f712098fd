"""A client that sends small puts through several nodes at a fixed rate.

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
RETRIED = "TIMEOUT", "UNAVAILABLE"


class Put(NamedTuple):
    node: int  # of the last attempt; an index into the addresses
    sent: float  # time.monotonic(), which all processes share
    seconds: float
    error: str | None
    retries: int


class SmallPuts:
    """Starts the process. It also ends if the caller dies, because its standard input closes.

    A put is retried up to `retries` times, each time at the next node."""

    def __init__(self, addrs: list[str], keys: dict[str, bytes], retries: int = 0) -> None:
        options = json.dumps({name: key.decode() for name, key in keys.items()})
        self.process = subprocess.Popen(
            [sys.executable, "-B", __file__, options, str(retries), *addrs],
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


def put_pack(number: int, client_ids: list[bytes]) -> bytes:
    """Every second put has a client id and a sequence number, so its answer is stored."""
    seq, client = divmod(number, len(client_ids))
    once = [{"client": client_ids[client], "seq": seq + 1}] if number % 2 else []
    return request_pack(number, "put", [f"{DIRECTORY}/{number % 1000}", bytes(256), *once])


def puts_run(clients: list[Client], retries: int) -> list[Put]:
    """Sends puts until standard input closes."""
    poller = zmq.Poller()
    for source in [sys.stdin.fileno(), *(client.socket for client in clients)]:
        poller.register(source, zmq.POLLIN)
    client_ids = [os.urandom(16) for _ in clients]
    numbers = itertools.count(1)
    outstanding: dict[int, Put] = {}
    done: list[Put] = []

    def send(number: int, sent: float, retry: int) -> None:
        node = (number + retry) % len(clients)
        outstanding[number] = Put(node, sent, 0, "no answer", retry)
        clients[node].raw_send(put_pack(number, client_ids))

    due, sending, failed = time.monotonic(), True, False
    while sending or (outstanding and time.monotonic() < due):
        if sending and time.monotonic() >= due:
            send(next(numbers), time.monotonic(), 0)
            due += INTERVAL_S / len(clients)
        for source, _ in poller.poll(int(max(0.0, due - time.monotonic()) * 1000) + 1):
            if isinstance(source, int):
                poller.unregister(source)
                due, sending = time.monotonic() + CALL_TIMEOUT_S, False
                continue
            number, error, _ = response_unpack(source.recv_multipart()[-1])
            node, sent, _, _, retry = outstanding.pop(number)
            if error and error.code in RETRIED and retry < retries:
                send(number, sent, retry + 1)
                continue
            done.append(Put(node, sent, time.monotonic() - sent, error and str(error), retry))
            if error and not failed:  # a long run need not be waited for
                print(f"a put through node {node} failed: {error}", file=sys.stderr, flush=True)
                failed = True
    now = time.monotonic()
    return done + [put._replace(seconds=now - put.sent) for put in outstanding.values()]


def main() -> None:
    keys = {name: key.encode() for name, key in json.loads(sys.argv[1]).items()}
    clients = [Client(addr, **keys) for addr in sys.argv[3:]]
    for client in clients:
        client.call("ping")
    print("connected", flush=True)
    json.dump(puts_run(clients, int(sys.argv[2])), sys.stdout)


if __name__ == "__main__":
    main()
