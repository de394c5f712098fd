"""Two equally light clients for the storage benchmarks: one for Drax and one for etcd.

Each sends one request at a time on one connection, and hands back the answer without decoding the
pairs in it. Both speak their protocol on a plain socket. Python's libraries for gRPC and ZeroMQ
pass every call through another thread, and that time would count against the server.
"""

import itertools
import socket
import struct
from typing import Protocol

from wire import request_pack, response_unpack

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


def connect(addr: str) -> socket.socket:
    host, _, port = addr.rpartition(":")
    connection = socket.create_connection((host, int(port)), TIMEOUT_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


# ---- ZeroMQ: requests and replies over ZMTP 3.0 (ZeroMQ RFC 23), without encryption ----

MORE, LONG, COMMAND = 1, 2, 4
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00" + b"NULL".ljust(52, b"\0")
READY = b"\x05READY\x0bSocket-Type\0\0\0\x03REQ"


class Zmtp:
    def __init__(self, addr: str) -> None:
        self.socket = connect(addr)
        self.reader = self.socket.makefile("rb", 1 << 20)
        self.socket.sendall(GREETING + bytes([COMMAND, len(READY)]) + READY)
        self.reader.read(len(GREETING))
        assert self.frame_read().startswith(b"\x05READY")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def call(self, message: bytes) -> bytes:
        """An empty frame comes before the request, and before the reply."""
        self.socket.sendall(struct.pack(">BBBQ", MORE, 0, LONG, len(message)) + message)
        delimiter = self.frame_read()
        assert not delimiter, delimiter
        return self.frame_read()

    def frame_read(self) -> bytes:
        flags = self.reader.read(1)
        assert flags, "Drax closed the connection"
        size = self.reader.read(8 if flags[0] & LONG else 1)
        return self.reader.read(int.from_bytes(size, "big"))


class DraxClient:
    def __init__(self, addr: str) -> None:
        self.zmtp = Zmtp(addr)

    def close(self) -> None:
        self.zmtp.close()

    def call(self, method: str, *params: object) -> bytes:
        answer = self.zmtp.call(request_pack(1, method, list(params)))
        if not answer.startswith(b"\x94\x01\x01\xc0"):  # [1, 1, nil, ...
            raise response_unpack(answer)[1]
        return answer

    def write(self, puts: list[bytes], value: bytes, deletes: list[bytes]) -> None:
        operations = [["put", [key, value]] for key in puts] + [["delete", [k]] for k in deletes]
        self.call("txn", [], operations, [])

    def range(self, start: bytes, end: bytes, limit: int, count: bool = True) -> bytes:
        options = {"limit": limit} if count else {"limit": limit, "count": False}
        return self.call("range", start, end, options)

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
    """A request must fit in the connection's first window, so that only the stream's is tracked.
    etcd returns the connection's window as soon as it has read a quarter of it."""

    def __init__(self, addr: str) -> None:
        self.socket = connect(addr)
        self.reader = self.socket.makefile("rb", 1 << 20)
        self.streams = itertools.count(1, 2)
        self.socket.sendall(
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
            + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, WINDOW_BYTES))
            + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_BYTES))
        )
        self.unreturned = 0  # bytes of the window that the last answer has used
        kind, _, _, settings = self.frame_read(0)
        assert kind == SETTINGS
        values = {name: value for name, value in struct.iter_unpack(">HI", settings)}
        self.stream_window = values.get(INITIAL_WINDOW_SIZE, FIRST_WINDOW_BYTES)

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def call(self, method: str, message: bytes) -> bytes:
        stream = next(self.streams)
        body = struct.pack(">BI", 0, len(message)) + message
        assert len(body) < FIRST_WINDOW_BYTES * 3 // 4
        frames = [frame(HEADERS, END_HEADERS, stream, self.headers(method))]
        window = self.stream_window
        while body:
            if not window:
                self.socket.sendall(b"".join(frames))
                frames, window = [], self.window_read(stream)
            part = body[: min(window, FRAME_BYTES)]
            body, window = body[len(part) :], window - len(part)
            frames.append(frame(DATA, 0 if body else END_STREAM, stream, part))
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

    def frame_read(self, stream: int) -> tuple[int, int, int, bytes]:
        """The next frame's type, flags, stream and payload. Fails if it resets the given stream."""
        header = self.reader.read(9)
        assert len(header) == 9, "the server closed the connection"
        kind, flags, of_stream = struct.unpack(">BBI", header[3:])
        payload = self.reader.read(int.from_bytes(header[:3], "big"))
        assert kind != GOAWAY and (kind, of_stream) != (RST_STREAM, stream), payload
        if kind in (SETTINGS, PING) and not flags & ACK:
            self.socket.sendall(frame(kind, ACK, 0, payload if kind == PING else b""))
        return kind, flags, of_stream, payload

    def window_read(self, stream: int) -> int:
        while True:
            kind, _, of_stream, payload = self.frame_read(stream)
            assert kind != HEADERS, "the server refused the request"
            if (kind, of_stream) == (WINDOW_UPDATE, stream):
                return int.from_bytes(payload, "big")

    def answer_read(self, stream: int) -> bytes:
        parts = []
        while True:
            kind, flags, _, payload = self.frame_read(stream)
            if kind == DATA:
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
