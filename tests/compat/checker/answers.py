"""Makes the calls of expected.txt, and compares their answers."""

import hashlib
import json
import re
from collections.abc import Iterator
from typing import Any

from checker.release import EXPECTED, EtcdClient, OldNode
from harness import cli_run
from wire import RpcError

DAY_MS = 86_400_000
Answer = list[Any]  # an error code or None, and the result


def native_ask(node: OldNode, who: str, method: str, params: list[Any]) -> Answer:
    """Reads all pages of a history, because where a page ends is not promised."""
    with node.client(**node.keys_of(who)) as client:
        try:
            result = client.call(method, *params)
        except RpcError as error:
            return [error.code, None]
        while method.startswith("history") and result["next"] <= result["revision"]:
            page = client.call(method, params[0], {"from": result["next"]})
            result.update(next=page["next"], events=result["events"] + page["events"])
    return [None, result]


def events_read(stream: Any, count: int) -> Answer:
    events: list[Any] = []
    while len(events) < count:
        result = json.loads(stream.readline())["result"]
        if result.get("canceled"):
            return ["canceled", result.get("compact_revision")]
        events += result.get("events", [])
    return [None, events[:count]]


def etcd_ask(etcd: EtcdClient, who: str, path: str, body: dict[str, Any]) -> Answer:
    """For a watch, `body` also says how many events to wait for."""
    request = {name: value for name, value in body.items() if name != "events"}
    with etcd.call(who, path, request) as response:
        if response.status != 200:
            return [json.load(response)["code"], None]
        if path == "watch":
            return events_read(response, body["events"])
        return [None, json.load(response)]


def cli_ask(node: OldNode, endpoints: str, line: str) -> Answer:
    endpoints = endpoints.format(addr=node.addr, home=node.home)
    code, out, _ = cli_run("--endpoints", endpoints, *line.split())
    return [code, out.decode()]


def fits(then: Any, now: Any, revision: int, name: str = "") -> bool:
    """Maps may have gained fields, and a TTL may have run for a day. A tuple is a condition."""
    if isinstance(then, tuple):
        condition, operand = then
        return {
            "exactly": lambda: now == operand,
            "one of": lambda: now in operand,
            "at least": lambda: now >= operand,
            "matches": lambda: bool(re.match(operand, now)),
            "sha256": lambda: hashlib.sha256(now).hexdigest() == operand,
            "revision +": lambda: now == revision + operand,
        }[condition]()
    if isinstance(then, dict):
        return isinstance(now, dict) and all(
            field in now and fits(then[field], now[field], revision, field) for field in then)
    if isinstance(then, list):
        return isinstance(now, list) and len(then) == len(now) and all(
            fits(old, new, revision) for old, new in zip(then, now))
    if name == "ttl_ms":
        return isinstance(now, int) and then - DAY_MS < now <= EXPECTED["longest_ttl_ms"]
    return then == now


def differences(node: OldNode, calls: list[Any]) -> Iterator[str]:
    """Makes the calls in order, and describes each answer that does not fit."""
    revision = node.call("exists", "x")["revision"]
    etcd = EtcdClient(node)
    for who, method, params, then in calls:
        if method == "drax-cli":
            now = cli_ask(node, who, params)
        elif isinstance(params, dict):
            now = etcd_ask(etcd, who, method, params)
        else:
            now = native_ask(node, who, method, params)
            if then[0]:
                then = [then[0], None]  # the text of an error may change
        if not fits(then, now, revision):
            yield f"{method} {params!s:.110} as {who}: {now!s:.200}, and was {then!s:.200}"
