"""A client of the etcd v3 API that gives gRPC and JSON responses one comparable form.

Requests and responses are dictionaries with the field names of etcd's .proto files. Keys and values
are bytes, and numbers are integers. Each store chooses its own lease ids, so a lease is known here
by a name such as "lease-1". The message types come from python3-etcd3, not from Drax.
"""

import base64
import http.client
import json
import queue
import threading
from collections import defaultdict
from typing import Any

import grpc
from etcd3.etcdrpc import rpc_pb2
from google.protobuf import json_format  # type: ignore[import]

Message = dict[str, Any]

TIMEOUT_S = 30
BYTES_FIELDS = {"key", "keys", "value"}
LEASE_FIELDS = {"lease", "ID"}
# For each method: its service, the stem of its message types, and its path in the JSON API.
METHODS = {
    "Range": ("KV", "Range", "kv/range"),
    "Put": ("KV", "Put", "kv/put"),
    "DeleteRange": ("KV", "DeleteRange", "kv/deleterange"),
    "Txn": ("KV", "Txn", "kv/txn"),
    "Compact": ("KV", "Compaction", "kv/compaction"),
    "LeaseGrant": ("Lease", "LeaseGrant", "lease/grant"),
    "LeaseRevoke": ("Lease", "LeaseRevoke", "lease/revoke"),
    "LeaseKeepAlive": ("Lease", "LeaseKeepAlive", "lease/keepalive"),
    "LeaseTimeToLive": ("Lease", "LeaseTimeToLive", "lease/timetolive"),
    "LeaseLeases": ("Lease", "LeaseLeases", "lease/leases"),
}


class Leases:
    """The names of one store's leases."""

    def __init__(self) -> None:
        self.ids: dict[str, int] = {}
        self.names: dict[int, str] = {}

    def add(self, lease_id: int) -> None:
        name = f"lease-{len(self.ids) + 1}"
        self.ids[name] = lease_id
        self.names[lease_id] = name

    def encode(self, value: Any, field: str = "") -> Any:
        """Converts a request to the JSON mapping of Protocol Buffers."""
        if isinstance(value, dict):
            return {name: self.encode(inner, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.encode(inner, field) for inner in value]
        if isinstance(value, bytes):
            return base64.b64encode(value).decode()
        return str(self.ids.get(value, value)) if field in LEASE_FIELDS else value

    def decode(self, value: Any, field: str = "") -> Any:
        """Converts a response from that mapping, in which a 64-bit number must be a string."""
        if isinstance(value, dict):
            return {name: self.decode(inner, name) for name, inner in value.items()}
        if isinstance(value, list):
            return [self.decode(inner, field) for inner in value]
        if field in BYTES_FIELDS:
            return base64.b64decode(value)
        if isinstance(value, str) and value.lstrip("-").isdigit():
            return self.names.get(int(value), int(value)) if field in LEASE_FIELDS else int(value)
        return f"the JSON number {value}" if type(value) is int and field != "code" else value


def message_to_dict(message: Any) -> Message:
    result: Message = json_format.MessageToDict(message, preserving_proto_field_name=True)
    size = message.ByteSize()
    message.DiscardUnknownFields()
    if message.ByteSize() != size:
        result["unknown_fields"] = True
    return result


def error_to_dict(error: Any) -> Message:
    return {"code": error.code().value[0], "message": error.details()}


class Client:
    """A connection to one node. The clients of one store share `leases`."""

    def __init__(self, addr: str, leases: Leases) -> None:
        self.leases = leases
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
        self.channel = grpc.insecure_channel(addr, options)
        self.http = http.client.HTTPConnection(addr, timeout=TIMEOUT_S)

    def close(self) -> None:
        self.channel.close()
        self.http.close()

    def call(self, method: str, request: Message, as_json: bool = False) -> Message:
        """Returns the response, or the error with its `code`."""
        send = self.json_call if as_json else self.grpc_call
        response = send(method, self.leases.encode(request))
        if method == "LeaseGrant" and "ID" in response:
            self.leases.add(int(response["ID"]))
        return self.leases.decode(response)

    def grpc_call(self, method: str, request: Message) -> Message:
        service, stem, _ = METHODS[method]
        message = json_format.ParseDict(request, getattr(rpc_pb2, f"{stem}Request")())
        # On the wire, a unary call is a stream of one message in each direction.
        call = self.channel.unary_unary(f"/etcdserverpb.{service}/{method}")
        try:
            response = call(message.SerializeToString(), TIMEOUT_S)
        except grpc.RpcError as error:
            return error_to_dict(error)
        return message_to_dict(getattr(rpc_pb2, f"{stem}Response").FromString(response))

    def json_call(self, method: str, request: Message) -> Message:
        self.http.request("POST", f"/v3/{METHODS[method][2]}", json.dumps(request).encode())
        response = self.http.getresponse()
        body = json.load(response)
        if method == "LeaseKeepAlive":  # a stream, which wraps each message
            body = body["result"]
        return {**body, "http_status": str(response.status)}


class WatchStream:
    """One gRPC stream of watches. Events are collected for each watch, in `events`."""

    def __init__(self, client: Client) -> None:
        self.leases = client.leases
        self.events: dict[int, list[Message]] = defaultdict(list)
        self.controls: list[Message] = []
        self.requests: queue.Queue[bytes | None] = queue.Queue()
        self.responses: queue.Queue[Message] = queue.Queue()
        watch = client.channel.stream_stream("/etcdserverpb.Watch/Watch")
        self.call = watch(iter(self.requests.get, None))
        threading.Thread(target=self.read, daemon=True).start()

    def close(self) -> None:
        self.call.cancel()
        self.requests.put(None)

    def read(self) -> None:
        try:
            for data in self.call:
                self.responses.put(message_to_dict(rpc_pb2.WatchResponse.FromString(data)))
        except grpc.RpcError as error:
            self.responses.put(error_to_dict(error))

    def create(self, request: Message) -> Message:
        fields = self.leases.encode(request)
        watch_id = fields.pop("watch_id", 0)
        create = json_format.ParseDict(fields, rpc_pb2.WatchCreateRequest())
        create.MergeFromString(bytes([7 << 3, watch_id]))  # python3-etcd3 lacks this field
        self.requests.put(rpc_pb2.WatchRequest(create_request=create).SerializeToString())
        return self.control()

    def cancel(self, watch_id: int) -> Message:
        request = rpc_pb2.WatchRequest(cancel_request={"watch_id": watch_id})
        self.requests.put(request.SerializeToString())
        return self.control()

    def progress(self) -> Message:
        self.requests.put(b"\x1a\x00")  # an empty progress_request, which python3-etcd3 lacks
        return self.control()

    def control(self) -> Message:
        """Waits for the next response that has no events."""
        while not self.controls:
            self.receive()
        return self.controls.pop(0)

    def events_wait(self, watch_id: int, revision: int) -> None:
        """Waits until the watch has an event at `revision`, or a response has no events."""
        events = self.events[watch_id]
        while not self.controls and (events[-1]["kv"]["mod_revision"] if events else 0) < revision:
            self.receive()

    def events_take(self, watch_id: int, revision: int) -> list[Message]:
        """Waits until the watch has an event at `revision`, and removes all of its events."""
        self.events_wait(watch_id, revision)
        assert not self.controls, f"watch {watch_id} waits for events: {self.controls}"
        return self.events.pop(watch_id)

    def receive(self) -> None:
        try:
            response = self.leases.decode(self.responses.get(timeout=TIMEOUT_S))
        except queue.Empty:
            raise AssertionError(f"no response on a watch stream in {TIMEOUT_S} s") from None
        if "events" not in response:
            self.controls.append(response)
            return
        # A store may batch events as it likes, but must keep those of one revision together.
        events, earlier = response["events"], self.events[response.get("watch_id", 0)]
        assert set(response) <= {"header", "watch_id", "events"}, response
        assert response["header"]["revision"] >= events[-1]["kv"]["mod_revision"], response
        if earlier:
            assert earlier[-1]["kv"]["mod_revision"] < events[0]["kv"]["mod_revision"], response
        earlier += events
