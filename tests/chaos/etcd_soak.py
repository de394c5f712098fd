"""The clients of test_etcd_soak.py. Each kind checks its results, and each disturbance checks that
it has happened."""

import contextlib
import json
import random
import select
import socket
import ssl
import struct
import types
import unittest
from collections.abc import Callable
from typing import Any

from etcd_expensive import Directory, json_range_check, previous_pairs, range_check, range_stream
from etcd_harness import EtcdError, EtcdUser, b64, call, http_connection, unb64
from grpc_client import GrpcClient, error_of, prefix
from harness import PATIENCE_S

# What every kind may read and none changes. A response above 1 MiB is sent in parts.
LARGE = Directory("stock/large", 40, 100_000)
NAMES = Directory("stock/" + "n" * 400, 3000, 10)
PASSWORD = "soak"
TLS_HANDSHAKE_RECORD = b"\x16"


class Visit:
    """One client of one member. It writes only below `name`. The certificate of `root` is a login,
    and that of `stranger` is not."""

    def __init__(self, seed: str, member: Any, root: EtcdUser, stranger: EtcdUser) -> None:
        self.random = random.Random(seed)
        self.name = f"visits/{seed}"
        self.key = f"{self.name}/key".encode()
        self.member, self.root, self.stranger = member, root, stranger
        self.cleanups = unittest.TestCase()
        self.client = GrpcClient(self.cleanups, member, root)

    def post(self, path: str, **fields: Any) -> Any:
        """Sends a JSON request, and returns its connection."""
        connection = http_connection(self.member, self.root)
        self.cleanups.addCleanup(connection.close)
        connection.request("POST", f"/v3/{path}", json.dumps(fields, default=b64))
        return connection

    def close(self) -> None:
        self.cleanups.doCleanups()


Kind = Callable[[Visit], None]
KINDS: list[Kind] = []


def kind(function: Kind) -> Kind:
    KINDS.append(function)
    return function


def response_of(connection: Any) -> Any:
    response = connection.getresponse()
    if response.status != 200:
        raise EtcdError(response.status, json.load(response))
    return response


def connect(member: Any) -> socket.socket:
    host, port = member.etcd.split(":")
    return socket.create_connection((host, int(port)), PATIENCE_S)


def reset(connection: socket.socket) -> None:
    connection.getpeername()  # fails if the connection is gone already
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    socket.close(connection.detach())  # also if an HTTP response still refers to it


def client_hello() -> bytes:
    output = ssl.MemoryBIO()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), output)
    with contextlib.suppress(ssl.SSLWantReadError):
        tls.do_handshake()
    return output.read()


# ---- calls ----


@kind
def ranges(visit: Visit) -> None:
    range_check(visit.client, LARGE)
    LARGE.check(range_stream(visit.client, LARGE))
    assert visit.client.keys(keys_only=True, **NAMES.range) == NAMES.keys
    json_range_check(response_of(visit.post("kv/range", **LARGE.range)).read(), LARGE)


@kind
def watched_writes(visit: Visit) -> None:
    directory = Directory(visit.name, *visit.random.choice([(200, 100), (4, 300_000)]))
    directory.fill(visit.client)
    watch = visit.client.stream()
    assert not watch.create(prev_kv=True, fragment=True, **directory.range).canceled
    assert visit.client.call("DeleteRange", **directory.range).deleted == len(directory.keys)
    directory.check(previous_pairs(watch, len(directory.keys)))


@kind
def leases(visit: Visit) -> None:
    lease = visit.client.grant()
    visit.client.put(visit.key, lease=lease)
    renewals = visit.client.stream("LeaseKeepAlive")
    renewals.send(ID=lease)
    assert renewals.next().TTL > 0
    assert visit.client.call("LeaseTimeToLive", ID=lease, keys=True).keys == [visit.key]
    visit.client.call("Campaign", name=visit.key, lease=lease, value=b"me")
    assert visit.client.call("Leader", name=visit.key).kv.value == b"me"
    visit.client.call("LeaseRevoke", ID=lease)
    assert not visit.client.keys(**prefix(visit.key))


@kind
def logins(visit: Visit) -> None:
    token = visit.client.call("Authenticate", name="root", password=PASSWORD).token
    call(visit.member, "kv/put", token, visit.stranger, key=b64(visit.key))
    client = GrpcClient(visit.cleanups, visit.member, visit.stranger)
    assert client.keys(metadata=[("token", token)], key=visit.key) == [visit.key]
    without_token = client.start("Range", key=visit.key)
    assert without_token.code().name == "PERMISSION_DENIED", without_token.result()


@kind
def maintenance(visit: Visit) -> None:
    assert visit.client.call("Status").dbSize > 0
    assert len(visit.client.call("MemberList").members) == len(visit.member.cluster)
    assert not visit.client.call("Alarm").alarms


# ---- disturbances ----


@kind
def cancellations(visit: Visit) -> None:
    streams: dict[str, Any] = {"RangeStream": LARGE.range, "Snapshot": {}}
    for method, fields in streams.items():
        stream = visit.client.stream(method)
        stream.send(**fields)
        stream.end_requests()
        stream.next()
        stream.close()
    reads = [visit.client.start("Range", **each.range) for each in (LARGE, NAMES)]
    visit.client.put(visit.key)
    for read in reads:
        read.cancel()

    # Those calls may have ended first. This one cannot, and its key shows what the member saw.
    visit.client.call("Lock", name=visit.key, lease=visit.client.grant(PATIENCE_S))
    watch = visit.client.stream()
    watch.create(**prefix(visit.key + b"/"))
    waiter = visit.client.start("Lock", name=visit.key, lease=visit.client.grant())
    key = watch.events(1)[0].kv.key
    assert waiter.cancel(), waiter.result()
    deleted = watch.events(1)[0].kv
    assert (deleted.key, deleted.version) == (key, 0), deleted


@kind
def resets_in_handshakes(visit: Visit) -> None:
    hello = client_hello()
    for size in 0, visit.random.randrange(1, len(hello)), len(hello):
        with connect(visit.member) as connection:
            connection.sendall(hello[:size])
            if size == len(hello) and connection.recv(1) != TLS_HANDSHAKE_RECORD:
                raise ConnectionError("the member has not begun the handshake")
            reset(connection)


@kind
def resets_in_calls(visit: Visit) -> None:
    reset(visit.post("kv/put", key=visit.key + b"2", value=bytes(100_000)).sock)

    reading = visit.post("kv/range", **LARGE.range)
    with reading.sock as connection, response_of(reading) as response:
        assert b'"kvs"' in (start := response.read(1000)), start
        reset(connection)

    watching = visit.post("watch", create_request={"key": visit.key})
    with watching.sock as connection, response_of(watching) as response:
        assert json.loads(response.readline())["result"]["created"]
        visit.client.put(visit.key)
        event, = json.loads(response.readline())["result"]["events"]
        assert unb64(event["kv"]["key"]) == visit.key
        reset(connection)
    visit.client.put(visit.key)


@kind
def resets_in_grpc(visit: Visit) -> None:
    """gRPC hides its socket, so this relays its connection until a part of a range has passed."""
    with socket.create_server(("127.0.0.1", 0)) as listener, connect(visit.member) as far:
        listener.settimeout(PATIENCE_S)
        relay: Any = types.SimpleNamespace(etcd=f"127.0.0.1:{listener.getsockname()[1]}", tls=True,
                                           secrets=visit.member.secrets)
        client = GrpcClient(visit.cleanups, relay, visit.root)
        client.stream().send(create_request=prefix(b"visits/"))
        read = client.start("Range", **LARGE.range)
        with listener.accept()[0] as near:
            left = visit.random.randrange(10_000, 2_000_000)
            while left > 0:
                source = select.select([near, far], [], [], PATIENCE_S)[0][0]
                if not (data := source.recv(1 << 16)):
                    raise ConnectionError("the connection has ended before its reset")
                (far if source is near else near).sendall(data)
                left -= len(data)
            reset(far)
    assert error_of(read.result).startswith("UNAVAILABLE")
