"""etcd clients that record what they see: workers that share their keys with the native workers of
workload.py, and watchers of those keys. etcd_load.py runs them and checks the record."""

import contextlib
import random
import threading
import time
from collections.abc import Iterator
from typing import Any

import grpc

from grpc_client import HAS_LEADER, MESSAGES, METHODS, Stream, prefix
from linear import INFINITY, OK, UNKNOWN, Op
from revisions import Change, Request, Watch
from workload import ATTEMPT_S, KEYS_AT_ONCE, REFUSALS, SEED, Record, Worker

NO_LEADER = "etcdserver: no leader"
# After these errors a write has not been applied, and must never be.
REFUSED = (NO_LEADER, "failed to connect")
TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
THINK_S = 0.01  # between two requests of a client, to leave processor time to the nodes
REPLAY_REVISIONS = 100


def channel_open(node: Any) -> Any:
    options = {"enable_http_proxy": 0, "enable_retries": 0, "use_local_subchannel_pool": 1}
    return grpc.insecure_channel(node.etcd, [(f"grpc.{k}", v) for k, v in options.items()])


def is_transient(error: Any) -> bool:
    """gRPC reports some lost connections with the code UNKNOWN."""
    return error.code() in TRANSIENT or error.details() == "Stream removed"


class JointRecord(Record):
    """Also has the revision of each read and write, for revisions.py."""

    def __init__(self) -> None:
        super().__init__()
        self.reads: list[Request] = []
        self.changes: list[Request] = []

    def add(self, key: str, op: Op, result: Any = None) -> None:
        self.add_all({key: op}, result)

    def add_all(self, ops: dict[str, Op], result: Any) -> None:
        """Records one request, which has an operation of the same kind for each key."""
        for key, op in ops.items():
            super().add(key, op, result)
        values: Any = {key: op.value for key, op in ops.items()}
        request = Request(frozenset(values.items()), result["revision"] if result else None)
        if op.kind == "get" and result:
            self.reads.append(request)
        elif op.kind != "get" and op.result in (OK, UNKNOWN):
            self.changes.append(request)


class NativeWorker(Worker):
    def turn(self) -> None:
        super().turn()
        self.record.ending.wait(THINK_S)


class Failure(Exception):
    """A request has failed. The argument is the native error code with the same meaning."""


class EtcdWorker(Worker):
    """Makes the same requests as a native worker, and also reads and writes two keys at once."""

    RETRY_SHARE = 0  # etcd's API cannot repeat a write safely

    def turn(self) -> None:
        self.random.choices([super().turn, self.read_all, self.write_all], [4, 1, 1])[0]()
        self.record.ending.wait(THINK_S)

    def call(self, node: Any, method: str, **fields: Any) -> Any:
        service, request, response = METHODS[method].split()
        message = MESSAGES[f"etcd.{request}"](**fields)
        if node not in self.clients:
            self.clients[node] = channel_open(node)
        start = self.clients[node].unary_unary(f"/{service}/{method}",
                                               type(message).SerializeToString,
                                               MESSAGES[f"etcd.{response}"].FromString)
        try:
            return start(message, ATTEMPT_S)
        except grpc.RpcError as error:
            self.clients.pop(node).close()  # a new channel connects without gRPC's backoff
            if error.details().startswith(REFUSED):
                raise Failure("UNAVAILABLE") from error
            if is_transient(error):
                raise Failure("TIMEOUT") from error
            raise

    def attempt(self, node: Any, method: str, *params: Any) -> tuple[Any, str | None]:
        """Translates a native request and its outcome."""
        try:
            return getattr(self, f"etcd_{method}")(node, params[0].encode(), *params[1:]), None
        except Failure as failure:
            return None, failure.args[0]

    def etcd_get(self, node: Any, key: bytes) -> dict[str, Any]:
        response = self.call(node, "Range", key=key)
        if not response.kvs:
            raise Failure("KEY_NOT_FOUND")
        return {"value": response.kvs[0].value, "index": response.kvs[0].mod_revision,
                "revision": response.header.revision}

    def etcd_put(self, node: Any, key: bytes, value: bytes) -> dict[str, Any]:
        # drax-etcd retries a write differently if it returns pairs.
        return written(self.call(node, "Put", key=key, value=value, prev_kv=self.coin()))

    def etcd_atomic_put(self, node: Any, key: bytes, value: bytes,
                        index: int | None) -> dict[str, Any]:
        response = self.call(node, "Txn",
                             compare=[{"key": key, "target": "MOD", "mod_revision": index or 0}],
                             success=[{"request_put": {"key": key, "value": value}}],
                             failure=[{"request_range": {"key": key}}] if self.coin() else [])
        if not response.succeeded:
            raise Failure(REFUSALS["swap" if index else "create"])
        return written(response)

    def etcd_delete(self, node: Any, key: bytes) -> dict[str, Any]:
        response = self.call(node, "DeleteRange", key=key, prev_kv=self.coin())
        if not response.deleted:
            raise Failure(REFUSALS["delete"])
        return {"revision": response.header.revision}

    def coin(self) -> bool:
        return self.random.random() < 0.5

    def keys_next(self) -> list[str]:
        directory = self.record.key_next().rpartition("/")[0]
        return [f"{directory}/{number}" for number in range(KEYS_AT_ONCE)]

    def read_all(self) -> None:
        keys, invoked = self.keys_next(), time.monotonic()
        try:
            response = self.call(self.random.choice(self.nodes), "Range", key=keys[0].encode(),
                                 range_end=keys[-1].encode() + b"\0")
        except Failure:
            self.pause()
            return
        found = {pair.key.decode(): pair.value for pair in response.kvs}
        returned, revision = time.monotonic(), response.header.revision
        self.record.add_all({key: Op("get", invoked, returned, found.get(key), client=self.number)
                             for key in keys}, {"revision": revision})
        self.record.answers.append((invoked, returned, revision))

    def write_all(self) -> None:
        keys, value = self.keys_next(), b"%d-%d" % (self.number, next(self.sequence))
        op = Op("put", time.monotonic(), INFINITY, value, UNKNOWN, client=self.number)
        puts = [{"request_put": {"key": key.encode(), "value": value}} for key in keys]
        try:
            result = written(self.call(self.random.choice(self.nodes), "Txn", success=puts))
        except Failure as failure:
            if failure.args[0] == "TIMEOUT":
                self.record.add_all(dict.fromkeys(keys, op), None)
            self.pause()
            return
        op.returned, op.result = time.monotonic(), OK
        self.record.add_all(dict.fromkeys(keys, op), result)
        self.record.answers.append((op.invoked, op.returned, result["revision"]))


def written(response: Any) -> dict[str, Any]:
    return {"index": response.header.revision, "revision": response.header.revision}


def change_of(event: Any) -> Change:
    pair = event.kv
    return Change(pair.mod_revision, pair.key.decode(), None if event.type else pair.value,
                  event.prev_kv.value if event.HasField("prev_kv") else None,
                  pair.create_revision, pair.version)


def resume_revision(watch: Watch) -> int:
    """As in etcd's clients, it follows the last event or progress notification."""
    last = watch.responses[-1] if watch.responses else watch.start - 1
    return 1 + (last if isinstance(last, int) else last[-1].revision)


@contextlib.contextmanager
def stream_open(node: Any, metadata: Any, timeout_s: Any) -> Iterator[Stream]:
    with channel_open(node) as channel:
        with contextlib.closing(Stream(channel, "Watch", metadata, timeout_s)) as stream:
            yield stream


class EtcdWatcher(threading.Thread):
    """Follows all keys with `watch`, and keeps asking for progress.

    With one node, it leaves a stream only if the stream fails, so drax-etcd has to carry the watch
    over failures of other actors. With several, it resumes at another node about once a second.
    Each stream has a second watch that starts in the past, so progress must wait for that watch.
    """

    def __init__(self, number: int, nodes: list[Any], problems: list[str]) -> None:
        super().__init__(daemon=True)
        self.nodes = nodes
        self.problems = problems
        self.random = random.Random(f"{SEED} watcher {number}")
        self.ending = threading.Event()
        self.watch = Watch(1, [])
        self.replays: list[Watch] = []

    def run(self) -> None:
        while not self.ending.wait(0.05):
            try:
                self.stream_follow()
            except Exception as error:
                if not isinstance(error, grpc.RpcError) or not is_transient(error):
                    self.problems.append(f"an etcd watcher: {error!r}")
                    return

    def stream_follow(self) -> None:
        start = resume_revision(self.watch)
        replay = Watch(max(1, start - self.random.randrange(REPLAY_REVISIONS)), [])
        options = (HAS_LEADER, self.random.uniform(0.5, 2)) if self.nodes[1:] else (None, 120)
        created: dict[int, Watch] = {}
        with stream_open(self.random.choice(self.nodes), *options) as stream:
            for watch_id, revision in enumerate([start, replay.start]):
                stream.send(create_request={**prefix(b"chaos/"), "watch_id": watch_id,
                                            "start_revision": revision, "prev_kv": True,
                                            "progress_notify": True})
            stream.send(progress_request={})
            while not self.ending.is_set():
                response = stream.next()
                assert not response.canceled, response
                if response.created:
                    created[response.watch_id] = replay if response.watch_id else self.watch
                    self.replays += [replay] if response.watch_id else []
                elif response.watch_id >= 0:
                    events = [change_of(event) for event in response.events]
                    created[response.watch_id].responses.append(events or response.header.revision)
                else:
                    for watch in created.values():
                        watch.responses.append(response.header.revision)
                    self.ending.wait(10 * THINK_S)
                    stream.send(progress_request={})
