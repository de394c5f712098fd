"""A client of the etcd API for the workloads that are written in Python."""

import time

import grpc
from etcd3 import etcdrpc as rpc

TIMEOUT_S = 120


class KvClient:
    def __init__(self, endpoint: str) -> None:
        options = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)]
        self.channel = grpc.insecure_channel(endpoint, options)
        self.kv = rpc.KVStub(self.channel)

    def close(self) -> None:
        self.channel.close()

    def replace(self, old: list[bytes], new: list[bytes], value: bytes) -> None:
        puts = [{"request_put": {"key": key, "value": value}} for key in new]
        deletions = [{"request_delete_range": {"key": key}} for key in old]
        self.kv.Txn(rpc.TxnRequest(success=puts + deletions), TIMEOUT_S)

    def put_in_vain(self, value: bytes) -> None:
        """The value goes into the log, but the data stays as it is, because a compare fails."""
        never = {"key": b"absent", "target": "VERSION", "result": "EQUAL", "version": 1}
        put = {"request_put": {"key": b"absent", "value": value}}
        assert not self.kv.Txn(rpc.TxnRequest(compare=[never], success=[put]), TIMEOUT_S).succeeded

    def compact(self, revision: int, physical: bool) -> None:
        self.kv.Compact(rpc.CompactionRequest(revision=revision, physical=physical), TIMEOUT_S)

    def head(self, directory: bytes) -> bytes:
        """The first key."""
        request = rpc.RangeRequest(key=directory + b"/", range_end=directory + b"0", limit=1)
        return self.kv.Range(request, TIMEOUT_S).kvs[0].key

    def list_s(self, directory: bytes, count: int, limit: int) -> float:
        """The time to read and decode `count` pairs at one revision, in pages of `limit`."""
        request = rpc.RangeRequest(key=directory + b"/", range_end=directory + b"0", limit=limit)
        begin = time.monotonic()
        while count > 0:
            page = self.kv.Range(request, TIMEOUT_S)
            assert page.kvs, f"{count} keys are missing"
            request.key = page.kvs[-1].key + b"\0"
            request.revision = request.revision or page.header.revision
            count -= len(page.kvs)
        return time.monotonic() - begin
