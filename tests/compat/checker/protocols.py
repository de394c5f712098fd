"""The kinds of items that a node serves: the native protocol, the etcd API, and HTTP."""

import base64
import functools
import hashlib
import json
import re
from collections.abc import Iterator
from typing import Any

from checker.methods import HOUR_MS, Caller
from checker.release import ETCD_OFFSET, HTTP_OFFSET, EtcdClient, OldNode, ReleaseTestCase
from checker.release import names_so_far
from harness import PATIENCE_S, wait_until

NO_VALUE = 0.5  # of any option, so a call with it does nothing


def fields(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """The paths and the types of all that is in a result."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from fields(item, f"{path}.{name}" if path else name)
    elif isinstance(value, list) and value:
        for item in value:
            yield from fields(item, f"{path}[]")
    else:
        yield path, type(value).__name__.replace("bytes", "bin")


class Protocols(ReleaseTestCase):
    server: OldNode

    # ---- the native protocol ----

    def calls_make(self) -> None:
        """Makes all calls in order, at the leader. They may use a LEASE, a SPARE lease, and an
        INDEX of r/b."""
        node = self.server
        node.call("leader_transfer", node.status()["node"])
        wait_until(lambda: node.status()["role"] == "leader", PATIENCE_S, "the transfer")
        node.call("put", "r/a", "1", ttl_ms=HOUR_MS)
        lease = node.call("lease_grant", HOUR_MS)["lease"]
        spare = node.call("lease_grant", HOUR_MS)["lease"]
        index = node.call("put", "r/b", "1")["index"]
        self.positional: dict[str, list[Any]] = {}
        self.types: dict[str, str] = {}
        for call in names_so_far("rpc"):
            call = call.replace("LEASE", str(lease)).replace("INDEX", str(index))
            method, *params = json.loads(call.replace("SPARE", str(spare)))
            self.positional[method] = [param for param in params if not isinstance(param, dict)]
            for path, kind in fields(node.call(method, *params)):
                self.types[f"{method} {path}"] = kind

    def rpc_check(self, call: str, _: str) -> None:
        """`calls_make` has seen it succeed."""

    def rpcresult_check(self, name: str, then: str) -> None:
        self.assertIn(then, (self.types[name], "any"))

    def rpcopt_check(self, name: str, _: str) -> None:
        method, option = name.split()
        said = self.server.refusal(method, *self.positional[method], {option: NO_VALUE})
        self.assertNotIn("unknown option", said)

    def options_check(self, call: str, options: str) -> None:
        for option in options.split():
            said = self.server.refusal(*json.loads(call), {option: NO_VALUE})
            self.assertIn(option, said)
            self.assertNotIn("unknown", said.lower())

    @functools.cached_property
    def caller(self) -> Caller:
        return Caller(self.node())

    def method_check(self, signature: str, then: str) -> None:
        method, *parameters = signature.split()
        options, results = (part.split() for part in then.split("|"))
        for together in [option.split("+") for option in options] + [[]]:
            expected = set(results)
            if together == ["wait_ms"] and "watch" in expected:  # a poll leaves no watch
                expected = {"pairs", "events", "next", "revision"}
            result = self.caller.call(method, parameters, together)
            self.assertLessEqual(expected, set(result), together)

    # ---- the etcd API ----

    def etcd_read(self, call: str) -> str:
        path, body = call.split(" ", 1)
        with EtcdClient(self.server).call("admin", path, json.loads(body)) as response:
            text = response.read().decode()
            self.assertEqual(response.status, 200, text)
        return text

    def etcd_check(self, call: str, then: str) -> None:
        self.assertIn(then, self.etcd_read(call))

    def etcdfile_check(self, call: str, _: str) -> None:
        parts = [json.loads(line)["result"] for line in self.etcd_read(call).splitlines()]
        file = b"".join(base64.b64decode(part.get("blob", "")) for part in parts)
        self.assertEqual(hashlib.sha256(file[:-32]).digest(), file[-32:])

    # ---- HTTP ----

    def http_check(self, name: str, then: str, offset: int = HTTP_OFFSET) -> None:
        path, _, accept = name.partition(" as ")
        with self.server.http(offset, path, Accept=accept or "*/*") as response:
            self.assertEqual(f"{response.status} {response.headers.get_content_type()}", then)

    def etcdhttp_check(self, name: str, then: str) -> None:
        self.http_check(name, then, ETCD_OFFSET)

    def etcdmetric_check(self, name: str, _: str) -> None:
        with self.server.http(ETCD_OFFSET, "/metrics") as response:
            self.assertIn(f"\n{name} ", response.read().decode())

    @functools.cached_property
    def metrics(self) -> str:
        def of_a_leader() -> str:
            with self.server.http(HTTP_OFFSET, "/metrics") as response:
                page = response.read().decode()
            return page if re.search(r"round_trip\w+\{", page) else ""

        return wait_until(of_a_leader, PATIENCE_S, "a leader's metrics", 0.1)

    def metric_check(self, name: str, then: str) -> None:
        kind, *labels = then.split()
        self.assertEqual(re.findall(rf"(?m)^# TYPE {name} (\w+)", self.metrics), [kind])
        samples = " ".join(re.findall(rf"(?m)^{name}(?:_count)?\{{(.*)\}}", self.metrics))
        self.assertLessEqual(set(labels), set(re.findall(r'(\w+)="', samples)))
