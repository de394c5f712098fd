"""Calls a native method so that it succeeds, given only the names of parameters and options."""

import itertools
from typing import Any

from harness import Node, ports_find
from wire import Client

HOUR_MS = 3_600_000


class Caller:
    """Needs a cluster of one node, because it adds and removes members."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.numbers = itertools.count(1)
        token = node.call("lock", "guard", ttl_ms=HOUR_MS, wait_ms=0)["token"]
        self.constants = {
            "after": "d/", "chunk": 0, "client": "compat", "else": [], "end": "d0",
            "fence": ["guard", token], "from": 1, "id": node.status()["node"], "limit": 1,
            "msgid": 1, "snapshot": 0, "start": "d/", "ttl_ms": HOUR_MS, "value": "2", "wait_ms": 0,
        }

    def values(self, client: Client, method: str, names: list[str]) -> dict[str, Any]:
        """Creates what these parameters and options refer to, for this call alone."""
        number = next(self.numbers)
        key = f"d/{number}"
        given = dict(self.constants, key=key, directory=key, seq=number, then=[["get", [key]]],
                     compares=[[key, "version", "=", 1]])
        given["previous"] = client.call("put", key, "" if method == "lock" else "1")["index"]
        if "directory" in names:
            client.call("put", f"{key}/below", "1")
        if "lease" in names:
            given["lease"] = client.call("lease_grant", HOUR_MS)["lease"]
        if "token" in names:
            given["token"] = client.call("lock", key, ttl_ms=HOUR_MS)["token"]
        if "watch" in names:
            given["watch"] = client.call("watch", key)["watch"]
        if method == "member_add" and "id" in names:
            given.update(addr=self.node.addr, raft_addr=self.node.raft_addr)
        elif method in ("member_add", "member_remove"):
            given["addr"], given["raft_addr"] = (f"127.0.0.1:{port}" for port in ports_find(2))
        if method == "member_remove":
            given["id"] = client.call("member_add", given["addr"], given["raft_addr"])["id"]
        return given

    def call(self, method: str, parameters: list[str], options: list[str]) -> dict[str, Any]:
        """Each call has its own connection, so that it gets no events of another call's watch."""
        if method == "lock":
            options = [*options, "ttl_ms"]
        with self.node.client() as client:
            given = self.values(client, method, parameters + options)
            result = client.call(method, *(given[name] for name in parameters),
                                 **{name: given.get(name, True) for name in options})
            if method == "member_add" and "id" not in options:
                client.call("member_remove", result["id"])
        return result
