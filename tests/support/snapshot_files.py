"""Moves a store through snapshot files, and reads all that a client of etcd can see of it."""

from typing import Any

from etcd_harness import EtcdNode, EtcdTestCase, b64, call
from harness import cli_run

EVERYTHING: dict[str, Any] = {"key": b64(b"\0"), "range_end": b64(b"\0")}


def cli(*arguments: str, **options: Any) -> tuple[str, str]:
    """Runs drax-cli, which must succeed, and returns both of its outputs."""
    code, out, err = cli_run(*arguments, **options)
    assert code == 0, f"drax-cli {arguments}: {code} {err}"
    return out.decode(), err


def drax_restore(test: EtcdTestCase, file: str, **options: Any) -> EtcdNode:
    node = test.etcd_node(f"restored{len(test.nodes)}", start=False, **options)
    cli("snapshot", "restore", file, node.home, node.addr, node.raft_addr, "--skip", "0")
    return node.start()


def token_of(store: Any, name: str, password: str) -> str:
    return str(call(store, "auth/authenticate", name=name, password=password)["token"])


def data_of(store: Any, token: str | None = None) -> dict[str, Any]:
    """The revision, the pairs, and each lease with its granted TTL and its keys."""
    found = call(store, "kv/range", token, **EVERYTHING)
    leases = {}
    for lease in call(store, "lease/leases", token).get("leases", []):
        about = call(store, "lease/timetolive", token, ID=lease["ID"], keys=True)
        leases[lease["ID"]] = about["grantedTTL"], sorted(about.get("keys", []))
    return {"revision": found["header"]["revision"], "leases": leases,
            "pairs": {pair["key"]: pair for pair in found.get("kvs", [])}}


def accounts_of(store: Any, token: str | None = None) -> dict[str, Any]:
    """Each user's roles, and each role's permissions. etcd 3.4 and 3.5 show root's differently."""
    users = {name: call(store, "auth/user/get", token, name=name).get("roles", [])
             for name in call(store, "auth/user/list", token).get("users", [])}
    roles = {name: sorted(sorted(permission.items()) for permission
                          in call(store, "auth/role/get", token, role=name).get("perm", []))
             for name in call(store, "auth/role/list", token).get("roles", [])}
    return {"users": users, "roles": roles | {"root": "root" in roles}}
