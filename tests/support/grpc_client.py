"""A gRPC client for every method that drax-etcd serves, made from its own etcd.proto.

tests/interop checks that file against etcd's own clients."""

import queue
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import TestCase

import grpc
from google.protobuf import descriptor_pb2, message_factory  # type: ignore[import]

from etcd_harness import EtcdNode, EtcdTestCase, EtcdUser

PROTO = Path(__file__).resolve().parents[2] / "actors/etcd/transport/etcd.proto"
TIMEOUT_S = 120
# gRPC 1.51 reads errno long after connect(). Meanwhile Abseil can name a memory area, which sets
# EINVAL on some kernels (grpc/grpc#35064). No server can cause this error.
FALSE_CONNECT_ERROR = re.compile("failed to connect to all addresses; .*: Invalid argument")
HAS_LEADER = [("hasleader", "true")]
# For each method: its service, its request and its response.
METHODS = {
    "Range": "etcdserverpb.KV RangeRequest RangeResponse",
    "RangeStream": "etcdserverpb.KV RangeRequest RangeStreamResponse",
    "Put": "etcdserverpb.KV PutRequest PutResponse",
    "DeleteRange": "etcdserverpb.KV DeleteRangeRequest DeleteRangeResponse",
    "Txn": "etcdserverpb.KV TxnRequest TxnResponse",
    "Compact": "etcdserverpb.KV CompactionRequest HeaderResponse",
    "Watch": "etcdserverpb.Watch WatchRequest WatchResponse",
    "LeaseGrant": "etcdserverpb.Lease LeaseGrantRequest LeaseResponse",
    "LeaseRevoke": "etcdserverpb.Lease LeaseRequest HeaderResponse",
    "LeaseKeepAlive": "etcdserverpb.Lease LeaseRequest LeaseResponse",
    "LeaseTimeToLive": "etcdserverpb.Lease LeaseTimeToLiveRequest LeaseTimeToLiveResponse",
    "LeaseLeases": "etcdserverpb.Lease Empty LeaseLeasesResponse",
    "Lock": "v3lockpb.Lock LockRequest LockResponse",
    "Unlock": "v3lockpb.Lock UnlockRequest HeaderResponse",
    "Campaign": "v3electionpb.Election CampaignRequest CampaignResponse",
    "Proclaim": "v3electionpb.Election ProclaimRequest HeaderResponse",
    "Leader": "v3electionpb.Election LeaderRequest LeaderResponse",
    "Observe": "v3electionpb.Election LeaderRequest LeaderResponse",
    "Resign": "v3electionpb.Election ResignRequest HeaderResponse",
    "MemberList": "etcdserverpb.Cluster MemberListRequest MemberListResponse",
    "Status": "etcdserverpb.Maintenance Empty StatusResponse",
    "Alarm": "etcdserverpb.Maintenance AlarmRequest AlarmResponse",
    "Defragment": "etcdserverpb.Maintenance Empty HeaderResponse",
    "HashKV": "etcdserverpb.Maintenance HashKVRequest HashKVResponse",
    "Snapshot": "etcdserverpb.Maintenance Empty SnapshotResponse",
    "MoveLeader": "etcdserverpb.Maintenance MoveLeaderRequest HeaderResponse",
    "Authenticate": "etcdserverpb.Auth AuthenticateRequest AuthenticateResponse",
    "AuthStatus": "etcdserverpb.Auth Empty AuthStatusResponse",
    "AuthEnable": "etcdserverpb.Auth Empty HeaderResponse",
    "AuthDisable": "etcdserverpb.Auth Empty HeaderResponse",
    "UserAdd": "etcdserverpb.Auth UserAddRequest HeaderResponse",
    "UserGet": "etcdserverpb.Auth NameRequest RolesResponse",
    "UserList": "etcdserverpb.Auth Empty UsersResponse",
    "UserDelete": "etcdserverpb.Auth NameRequest HeaderResponse",
    "UserChangePassword": "etcdserverpb.Auth UserPasswordRequest HeaderResponse",
    "UserGrantRole": "etcdserverpb.Auth UserGrantRequest HeaderResponse",
    "UserRevokeRole": "etcdserverpb.Auth UserRevokeRequest HeaderResponse",
    "RoleAdd": "etcdserverpb.Auth NameRequest HeaderResponse",
    "RoleGet": "etcdserverpb.Auth RoleRequest RoleGetResponse",
    "RoleList": "etcdserverpb.Auth Empty RolesResponse",
    "RoleDelete": "etcdserverpb.Auth RoleRequest HeaderResponse",
    "RoleGrantPermission": "etcdserverpb.Auth RoleGrantRequest HeaderResponse",
    "RoleRevokePermission": "etcdserverpb.Auth RoleRevokeRequest HeaderResponse",
}


def messages_load() -> Any:
    argv = ["protoc", f"-I{PROTO.parent}", "-o/dev/stdout", PROTO.name]
    compiled = subprocess.run(argv, stdout=subprocess.PIPE, check=True).stdout
    return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(compiled).file)


MESSAGES = messages_load()


def error_of(function: Callable[..., Any], *arguments: Any, **fields: Any) -> str:
    """The code and the text of the error that the function must raise."""
    try:
        result = function(*arguments, **fields)
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}"
    raise AssertionError(f"no error, but {result}")


def prefix(key: bytes) -> dict[str, Any]:
    """The fields of a request for all keys that begin with `key`."""
    return {"key": key, "range_end": key[:-1] + bytes([key[-1] + 1])}


class Stream:
    """A streaming call. Responses are read only on demand, so a test can be a slow reader."""

    def __init__(self, channel: Any, method: str, metadata: Any, timeout_s: int) -> None:
        service, request, response = METHODS[method].split()
        self.request_type = MESSAGES[f"etcd.{request}"]
        self.requests: queue.Queue[Any] = queue.Queue()
        start = channel.stream_stream(f"/{service}/{method}", self.request_type.SerializeToString,
                                      MESSAGES[f"etcd.{response}"].FromString)
        self.call = start(iter(self.requests.get, None), timeout_s, metadata)

    def send(self, **fields: Any) -> None:
        self.requests.put(self.request_type(**fields))

    def end_requests(self) -> None:
        self.requests.put(None)

    def next(self) -> Any:
        return next(self.call)

    def close(self) -> None:
        self.call.cancel()
        self.end_requests()

    def create(self, **fields: Any) -> Any:
        """Creates a watch, and returns the next response."""
        self.send(create_request=fields)
        return self.next()

    def events(self, count: int) -> list[Any]:
        events: list[Any] = []
        while len(events) < count:
            response = self.next()
            assert response.events, response
            events += response.events
        return events

    def until_progress(self) -> list[Any]:
        """Asks for progress, and returns the responses before the answer. So an event that was lost
        is missing from them, and is not waited for."""
        self.send(progress_request={})
        responses = []
        while (response := self.next()).watch_id != -1:
            responses.append(response)
        return responses


def credentials_load(node: EtcdNode, cert_of: EtcdUser | None) -> Any:
    paths = [node.secrets.ca, *((cert_of.key, cert_of.cert) if cert_of else ())]
    return grpc.ssl_channel_credentials(*(Path(path).read_bytes() for path in paths))


class GrpcClient:
    """A connection to one node, with TLS if the node has it. It is closed when the test ends."""

    def __init__(self, test: TestCase, node: EtcdNode, cert_of: EtcdUser | None = None) -> None:
        disabled = ["enable_http_proxy", "http2.bdp_probe", "enable_retries"]
        options = [*((f"grpc.{option}", 0) for option in disabled),
                   ("grpc.use_local_subchannel_pool", 1), ("grpc.max_receive_message_length", -1)]
        self.test = test
        self.channel = (grpc.secure_channel(node.etcd, credentials_load(node, cert_of), options)
                        if node.tls else grpc.insecure_channel(node.etcd, options))
        test.addCleanup(self.channel.close)

    def start(self, method: str, metadata: Any = None, **fields: Any) -> Any:
        """Starts a unary call, and returns its future."""
        service, request, response = METHODS[method].split()
        message = MESSAGES[f"etcd.{request}"](**fields)
        start = self.channel.unary_unary(f"/{service}/{method}", type(message).SerializeToString,
                                         MESSAGES[f"etcd.{response}"].FromString)
        return start.future(message, TIMEOUT_S, metadata)

    def call(self, method: str, **fields: Any) -> Any:
        future = self.start(method, **fields)
        if FALSE_CONNECT_ERROR.fullmatch(future.details() or ""):  # nothing was sent
            grpc.channel_ready_future(self.channel).result(TIMEOUT_S)
            future = self.start(method, **fields)
        return future.result()

    def stream(self, method: str = "Watch", metadata: Any = None,
               timeout_s: int = TIMEOUT_S) -> Stream:
        stream = Stream(self.channel, method, metadata, timeout_s)
        self.test.addCleanup(stream.close)
        return stream

    def put(self, key: bytes, value: bytes = b"v", **fields: Any) -> int:
        """Returns the revision."""
        return self.call("Put", key=key, value=value, **fields).header.revision

    def put_all(self, keys: list[bytes], value: bytes = b"v", **fields: Any) -> int:
        """Writes the keys in transactions, and returns the last revision."""
        for start in range(0, len(keys), 100):
            response = self.call("Txn", success=[
                {"request_put": {"key": key, "value": value, **fields}}
                for key in keys[start:start + 100]])
        return response.header.revision

    def keys(self, **fields: Any) -> list[bytes]:
        return [pair.key for pair in self.call("Range", **fields).kvs]

    def grant(self, ttl: int = 600) -> int:
        return self.call("LeaseGrant", TTL=ttl).ID


class GrpcTestCase(EtcdTestCase):
    """One node for the whole class, and a client of it for each test."""

    server: EtcdNode

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.class_etcd_node()

    def setUp(self) -> None:
        super().setUp()
        self.etcd = GrpcClient(self, self.server)
