"""One burst of generated requests: its connections, its time limit and the count of its outcomes.

Owns: sending requests and counting answers. expensive.py decides which requests are sent.
To leave the CPU to the nodes, requests are encoded once and large answers are not decoded.
"""

import collections
import dataclasses
import random
import time
from collections.abc import Iterable
from typing import Any, NamedTuple

import msgpack
import zmq

from wire import request_pack, socket_open

ANSWER_S = 6  # a node answers within 5 s, unless the request waits by its nature
HEADER_BYTES = 64  # of an answer: enough for its error code
RESPONSE = 1  # the first element of an answer; a notification has 2
MSGID = 1  # of every request, because answers are only counted
SERVED, UNANSWERED, UNREAD = "served", "unanswered", "left unread"

Socket = zmq.Socket[bytes]


class Request(NamedTuple):
    method: str
    payload: bytes


def request(method: str, /, *params: Any, **options: Any) -> Request:
    return Request(method, request_pack(MSGID, method, [*params, options] if options else params))


def outcome_of(payload: memoryview) -> str | None:
    """SERVED or the error code of an answer; None for a notification."""
    unpacker = msgpack.Unpacker()
    unpacker.feed(payload[:HEADER_BYTES])
    unpacker.read_array_header()
    if unpacker.unpack() != RESPONSE:
        return None
    unpacker.skip()
    try:
        unpacker.read_array_header()
    except ValueError:  # the error is nil
        return SERVED
    return str(unpacker.unpack())


@dataclasses.dataclass
class Target:
    """The cluster, and the socket options of an ordinary user and of an administrator."""

    addrs: list[str]
    user: dict[str, bytes]
    administrator: dict[str, bytes]
    spare_addrs: list[str]  # two addresses that are reserved for the test, where no node runs


class Burst:
    """Belongs to one thread. close() closes every connection that the burst has opened."""

    def __init__(self, target: Target, seed: str, seconds: float) -> None:
        self.target = target
        self.random = random.Random(seed)
        self.seconds = seconds
        self.keys = target.user
        self.outcomes: collections.Counter[tuple[str, str]] = collections.Counter()
        self.sockets: list[Socket] = []
        self.caller: Socket | None = None

    def close(self) -> None:
        for socket in self.sockets:
            socket.close(0)

    def connect(self, count: int, **options: int) -> list[Socket]:
        """New connections, which go to one node or are spread over all nodes."""
        addrs = self.random.sample(self.target.addrs, self.random.choice([1, 3, 3]))
        made = [socket_open(addrs[n % len(addrs)], **self.keys, **options) for n in range(count)]
        self.sockets += made
        return made

    def call(self, method: str, /, *params: Any, **options: Any) -> dict[str, Any]:
        """The result of one request, or {} if it failed. Calls share a connection."""
        self.caller = self.caller or self.connect(1)[0]
        self.caller.send(request(method, *params, **options).payload)
        while self.caller.poll(ANSWER_S * 1000):
            payload = self.caller.recv(copy=False).buffer
            if outcome := outcome_of(payload):
                self.outcomes[method, outcome] += 1
                return msgpack.unpackb(payload)[3] or {}
        self.outcomes[method, UNANSWERED] += 1
        self.caller = None  # a late answer must not be taken for that of the next call
        return {}

    def flood(self, requests: Iterable[Request], connections: int = 3, window: int = 4) -> None:
        """Keeps `window` requests outstanding on each of several new connections, until the
        requests run out or `seconds` have passed. Then it waits for the remaining answers.
        If answers overtake each other, an outcome may be counted for another of the methods."""
        deadline = time.monotonic() + self.seconds
        source = iter(requests)
        outstanding = {socket: collections.deque[str]() for socket in self.connect(connections)}
        poller = zmq.Poller()

        def send(socket: Socket) -> None:
            if time.monotonic() < deadline and (each := next(source, None)):
                socket.send(each.payload, copy=False)
                outstanding[socket].append(each.method)

        for socket in outstanding:
            poller.register(socket, zmq.POLLIN)
        for socket in list(outstanding) * window:
            send(socket)
        while any(outstanding.values()) and time.monotonic() < deadline + ANSWER_S:
            for socket, _ in poller.poll(100):
                if outcome := outcome_of(socket.recv(copy=False).buffer):
                    self.outcomes[outstanding[socket].popleft(), outcome] += 1
                    send(socket)
        for methods in outstanding.values():
            self.outcomes.update((method, UNANSWERED) for method in methods)

    def stall(self, requests: list[Request], connections: int) -> None:
        """Sends all requests on each of several new connections, which never read an answer."""
        for socket in self.connect(connections, RCVHWM=1, RCVBUF=4096):
            for each in requests:
                socket.send(each.payload, copy=False)
                self.outcomes[each.method, UNREAD] += 1

    def linger(self) -> None:
        """Keeps the connections open for a while, as other bursts go on."""
        time.sleep(self.seconds / 2)
