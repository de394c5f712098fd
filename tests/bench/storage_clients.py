"""Two equally light clients for the storage benchmarks: one for Drax and one for etcd.

Each sends one request at a time on one connection, and hands back the answer without decoding the
pairs in it. The client for etcd speaks gRPC on a plain socket, because Python's gRPC library takes
longer for a call than pyzmq does, and that time would count against etcd.
"""

import itertools
import socket
import struct
from typing import Protocol

from wire import Client, request_pack, response_unpack

TIMEOUT_S = 120


class StoreClient(Protocol):
    def write(self, puts: list[bytes], value: bytes, deletes: list[bytes]) -> None:
        """One txn."""

    def range(self, start: bytes, end: bytes, limit: int, count: bool = True) -> bytes:
        """The encoded answer to a linearizable read."""

    def compact(self) -> None:
        """Does what an operator must do so that deleted keys cost nothing any more."""

    def close(self) -> None:
        """Closes the connection."""


class DraxClient:
    def __init__(self, addr: str) -> None:
        self.client = Client(addr)

    def close(self) -> None:
        self.client.close()

    def write(self, puts: list[bytes], value: bytes, deletes: list[bytes]) -> None:
        operations = [["put", [key, value]] for key in puts] + [["delete", [k]] for k in deletes]
        self.client.call("txn", [], operations, [], timeout=TIMEOUT_S)

    def range(self, start: bytes, end: bytes, limit: int, count: bool = True) -> bytes:
        options = {"limit": limit} if count else {"limit": limit, "count": False}
        self.client.raw_send(request_pack(1, "range", [start, end, options]))
        answer: bytes = self.client.raw_receive(TIMEOUT_S)
        if not answer.startswith(b"\x94\x01\x01\xc0"):  # [1, 1, nil, ...
            raise response_unpack(answer)[1]
        return answer

    def compact(self) -> None:
        """Drax needs no operator for that."""


# ---- Protocol Buffers: the two wire types that these requests and answers have ----


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def fields(message: bytes) -> tuple[dict[int, int], dict[int, bytes]]:
    """The integers and the byte strings of a message, by field number."""
    source = iter(message)
    numbers, strings = {}, {}

    def varint_read() -> int:
        byte = next(source)
        return byte if byte < 128 else byte & 127 | varint_read() << 7

    for tag in source:  # one byte, because no field number is above 15
        numbers[tag >> 3] = varint_read()
        if tag & 7 == 2:
            strings[tag >> 3] = bytes(itertools.islice(source, numbers.pop(tag >> 3)))
    return numbers, strings


# ---- gRPC: unary calls over HTTP/2 (RFC 9113) ----

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE = 4
FRAME_BYTES = 16384
FIRST_WINDOW_BYTES = 65535
WINDOW_BYTES = 1 << 30


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


class Grpc:
    """A request must fit in HTTP/2's first window, so that flow control need not be tracked.
    etcd returns the connection's window as soon as it has read a quarter of it."""

    def __init__(self, addr: str) -> None:
        host, _, port = addr.rpartition(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb", 1 << 20)
        self.streams = itertools.count(1, 2)
        self.socket.sendall(
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
            + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, WINDOW_BYTES))
            + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES))
        )
        self.unreturned = 0  # bytes of the window that the last answer has used

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def call(self, method: str, message: bytes) -> bytes:
        stream = next(self.streams)
        body = struct.pack(">BI", 0, len(message)) + message
        assert len(body) < FIRST_WINDOW_BYTES * 3 // 4
        frames = [frame(HEADERS, END_HEADERS, stream, self.headers(method))]
        for first in range(0, len(body), FRAME_BYTES):
            flags = END_STREAM if first + FRAME_BYTES >= len(body) else 0
            frames.append(frame(DATA, flags, stream, body[first : first + FRAME_BYTES]))
        if self.unreturned:
            frames.append(frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", self.unreturned)))
        self.socket.sendall(b"".join(frames))
        answer = self.answer_read(stream)
        self.unreturned = len(answer)
        assert answer, f"etcd refused {method}"
        return answer[5:]

    @staticmethod
    def headers(method: str) -> bytes:
        """As literals (RFC 7541, 6.2.2)."""
        words = [":method", "POST", ":scheme", "http", ":path", method, ":authority", "etcd"]
        words += ["content-type", "application/grpc"]
        strings = [bytes([len(word)]) + word.encode() for word in words]
        return b"".join(b"\0" + name + value for name, value in zip(strings[::2], strings[1::2]))

    def answer_read(self, stream: int) -> bytes:
        parts = []
        while True:
            header = self.reader.read(9)
            assert len(header) == 9, "etcd closed the connection"
            kind, flags, of_stream = struct.unpack(">BBI", header[3:])
            payload = self.reader.read(int.from_bytes(header[:3], "big"))
            assert kind != GOAWAY and (kind, of_stream) != (RST_STREAM, stream), payload
            if kind in (SETTINGS, PING) and not flags & ACK:
                self.socket.sendall(frame(kind, ACK, 0, payload if kind == PING else b""))
            elif kind == DATA:
                parts.append(payload)
            elif kind == HEADERS and flags & END_STREAM:
                return b"".join(parts)


class EtcdClient:
    """The field numbers are those of etcd's api/etcdserverpb/rpc.proto."""

    def __init__(self, addr: str) -> None:
        self.grpc = Grpc(addr)

    def close(self) -> None:
        self.grpc.close()

    def write(self, puts: list[bytes], value: bytes, deletes: list[bytes]) -> None:
        operations = [field(2, field(1, key) + field(2, value)) for key in puts]
        operations += [field(3, field(1, key)) for key in deletes]
        self.grpc.call("/etcdserverpb.KV/Txn", b"".join(field(2, each) for each in operations))

    def range(self, start: bytes, end: bytes, limit: int, count: bool = True) -> bytes:
        """etcd always counts."""
        message = field(1, start) + field(2, end) + field(3, limit)
        return self.grpc.call("/etcdserverpb.KV/Range", message)

    def compact(self) -> None:
        _, revision = self.status()
        self.grpc.call("/etcdserverpb.KV/Compact", field(1, revision) + field(2, True))

    def status(self) -> tuple[bool, int]:
        """Whether this server is the leader, and its revision."""
        numbers, strings = fields(self.grpc.call("/etcdserverpb.Maintenance/Status", b""))
        header, _ = fields(strings[1])
        return header[2] == numbers.get(4), header[3]
