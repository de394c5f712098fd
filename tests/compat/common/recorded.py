"""Compares the data of a release from 0.3.0 on with the answers that the release recorded."""

import ast
import functools
import json
import pathlib
import re
import urllib.error
import urllib.request
from typing import Any

from nodes import PORTS, Node, run, wait
from verdict import expect, fits

Facts = dict[str, Any]  # of one cluster, as the archive records them
Json = dict[str, Any]
HTTP_OFFSET, ETCD_OFFSET = 2, 5  # from a node's first port


def start(home: str, port: int, *flags: str) -> Node:
    http, etcd = (f"127.0.0.1:{port + offset}" for offset in (HTTP_OFFSET, ETCD_OFFSET))
    return Node(home, port, "--etcd", etcd, "--http", http, *flags)


def post(node: Node, path: str, body: Json, token: str = "") -> Any:
    request = urllib.request.Request(
        f"http://127.0.0.1:{node.port + ETCD_OFFSET}/v3/{path}",
        json.dumps(body).encode(),
        {"Authorization": token} if token else {},
    )
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30)


def without(fields: Json, *names: str) -> Json:
    return {name: value for name, value in fields.items() if name not in names}


def events_read(stream: Any, count: int) -> list[Any]:
    events: list[Json] = []
    while len(events) < count:
        result = json.loads(stream.readline())["result"]
        if result.get("canceled"):
            return ["canceled", result.get("compact_revision")]
        events += result.get("events", [])
    return [None, events[:count]]


@functools.cache
def file_password(name: str) -> str:
    return run("drax-cli", "user", "password", f"{name}.drax")[1].decode().strip()


@functools.cache
def login(node: Node, who: str) -> str:
    """A token. `who` is NAME:PASSWORD, or a name alone for the password of its credentials file."""
    name, _, password = who.partition(":")
    password = password or file_password(name)
    with post(node, "auth/authenticate", {"name": name, "password": password}) as answer:
        return str(json.load(answer)["token"])


def etcd_ask(node: Node, who: str, path: str, body: Json) -> list[Any]:
    """For a watch, `body` also says how many events to wait for."""
    try:
        with post(node, path, without(body, "events"), login(node, who)) as answer:
            if path == "watch":
                return events_read(answer, body["events"])
            return [None, without(json.load(answer), "header", "TTL")]
    except urllib.error.HTTPError as error:
        return [json.load(error)["code"], None]


def ask(node: Node, who: str, method: str, params: Json | list[Any]) -> list[Any]:
    """[error code or None, response]. The parameters of a call of the etcd API are a map."""
    if isinstance(params, dict):
        return etcd_ask(node, who, method, params)
    error, result = node.read(who, method, *params)
    return [error, None if error else without(result, "revision", "next")]


def answers(node: Node, facts: Facts, *parts: str) -> None:
    login.cache_clear()  # the passwords must still work, for example after an upgrade
    for who, method, params, then in (call for part in parts for call in facts[part]):
        now = ask(node, who, method, params)
        expect(
            f"{node.home}: {method} {str(params)[:110]} as {who}",
            fits(then, now),
            f"{str(now)[:180]}, and was {str(then)[:180]}",
        )
    revision = node.do("admin", "exists", "x")["revision"]
    expect(f"{node.home}: revision", revision == facts["revision"], revision)


def killed_check(facts: Facts) -> None:
    node = start("killed", PORTS["killed"])
    wait("service of killed", node.serves)
    answers(node, facts, "current", "history")
    expect("killed: stops", node.stop() == 0)


def restore(snapshot: str, home: str) -> Node:
    port = PORTS["killed"]
    words = snapshot, home, f"127.0.0.1:{port}", "--skip", "0"
    restored = run("drax-cli", "snapshot", "restore", *words)
    expect(f"snapshot restore {snapshot}", restored[0] == 0, restored)
    return start(home, port)


def snapshot_check(facts: Facts) -> None:
    node = restore("snapshot.drax", "restored")
    wait("service of the restored node", node.serves)
    answers(node, facts, "current")
    node.stop()


def three_check(facts: Facts, cluster_version: int) -> list[Node]:
    nodes = [start(name, PORTS[name]) for name in ("node1", "node2", "node3")]
    wait("service of the three", lambda: all(node.serves() for node in nodes))
    exported = pathlib.Path("export.jsonl").read_bytes()
    for node in nodes:
        answers(node, facts, "current", "history")
        expect(f"{node.home}: export", node.cli("admin", "export")[1] == exported)
        level = node.do("admin", "status")["level"]
        expect(f"{node.home}: the cluster version has not changed", level == cluster_version, level)
    finished = nodes[0].cli("admin", "upgrade", "finish")
    expect("upgrade finish", finished[0] == 0, finished)
    for node in nodes:
        answers(node, facts, "current", "history")
    return nodes


def data_check(expected: dict[str, Facts], cluster_version: int) -> list[Node]:
    killed_check(expected["killed"])
    snapshot_check(expected["three"])
    return three_check(expected["three"], cluster_version)


def options_check(node: Node, listing: pathlib.Path) -> None:
    for line in listing.read_text().splitlines():
        if line.startswith("#"):
            continue
        call, _, options = line.partition(" | ")
        method, *params = ast.literal_eval(call)
        for option in options.split():  # a float is no value of any option, so nothing is done
            said = str(node.call("admin", method, *params, {option: 0.5}))
            known = option in said and not re.search("unknown|NO ANSWER", said, re.I)
            expect(f"{method} takes {option}", known, said)
