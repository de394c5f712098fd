"""Every method of the etcd API, called with every kind of grant and every kind of login."""

import itertools
import re
from collections.abc import Callable
from typing import Any

import grpc

from etcd_harness import EtcdNode, EtcdTestCase, EtcdUser, login
from grpc_client import PROTO, prefix
from user_client import DENIED, INVALID_TOKEN, NO_LOGIN, UserClient, cancel_reason

# The methods are called on keys under app/.
USERS: dict[str, dict[str, Any]] = {
    "nothing": {},
    "elsewhere": {"write": ["ap", "apple", "app/other"], "write_prefix": ["app0", "app/other"]},
    "compactor": {"compact": True},
    "backup": {"backup": True},
    "read-directory": {"read": ["app"]},
    "read-prefix": {"read_prefix": ["ap"]},
    "read-all": {"read": ["/"]},
    "write-directory": {"write": ["app"]},
    "write-prefix": {"write_prefix": ["ap"]},
    "write-all": {"write": ["/"]},
    "admin": {"admin": True},
}
ADMINS = {"admin"}
WRITERS = ADMINS | {"write-directory", "write-prefix", "write-all"}
READERS = WRITERS | {"read-directory", "read-prefix", "read-all"}
READERS_OF_ALL = ADMINS | {"read-all", "write-all"}
ANY_USER = set(USERS)
OPEN = ANY_USER | {"anybody"}

NAMES = (f"app/{number}".encode() for number in itertools.count())
GET = {"request_range": {"key": b"app/k"}}
PUT = {"request_put": {"key": b"app/k"}}
DELETE = {"request_delete_range": prefix(b"app/none/")}
LEADER = {"key": b"app/elected/1", "rev": 2}  # the first write of the test

# Gives the fields of a request, if they depend on the client that makes it.
Fields = dict[str, Any] | Callable[["Grants", UserClient], dict[str, Any]]


def own_lease(test: "Grants", client: UserClient) -> dict[str, Any]:
    try:
        return {"ID": client.grant()}
    except grpc.RpcError:
        return other_lease(test, client)


def other_lease(test: "Grants", _: UserClient) -> dict[str, Any]:
    return {"ID": test.owner.grant()}


def own_lease_with_key(test: "Grants", client: UserClient) -> dict[str, Any]:
    fields = own_lease(test, client)
    test.owner.put(next(NAMES), lease=fields["ID"])
    return {**fields, "keys": True}


# The method, its request, and who may make it.
TABLE: list[tuple[str, Fields, set[str]]] = [
    ("Range", {"key": b"app/k"}, READERS),
    ("Range", {**prefix(b"app/"), "count_only": True}, READERS),
    ("Range", {"key": b"app/k", "serializable": True}, READERS),
    ("Range", lambda test, _: {"key": b"app/k", "revision": test.owner.put(b"app/k")}, READERS),
    ("Range", prefix(b"app"), READERS_OF_ALL | {"read-prefix", "write-prefix"}),
    ("Range", {"key": b"app/k", "range_end": b"\0"}, READERS_OF_ALL),
    ("Range", {"key": b"health", "count_only": True}, READERS_OF_ALL),  # as /health reads it
    ("RangeStream", prefix(b"app/"), READERS),
    ("Put", {"key": b"app/k", "prev_kv": True}, WRITERS),
    ("Put", lambda *who: {"key": next(NAMES), "lease": own_lease(*who)["ID"]}, WRITERS),
    ("Put", lambda *who: {"key": next(NAMES), "lease": other_lease(*who)["ID"]}, ADMINS),
    ("DeleteRange", {"key": b"app/none"}, WRITERS),
    ("DeleteRange", prefix(b"app/none/"), WRITERS),
    ("DeleteRange", {**prefix(b"app/none/"), "prev_kv": True}, WRITERS),
    ("DeleteRange", {"key": b"z", "range_end": b"\0"}, ADMINS | {"write-all"}),
    ("Txn", {}, ANY_USER),
    ("Txn", {"compare": [{"key": b"app/k"}]}, READERS),
    ("Txn", {"compare": [prefix(b"app/")]}, READERS),
    ("Txn", {"compare": [{"key": b"app/k", "range_end": b"\0"}]}, READERS_OF_ALL),
    ("Txn", {"failure": [GET]}, READERS),
    ("Txn", lambda test, _: {"success": [
        {"request_range": {"key": b"app/k", "revision": test.owner.put(b"app/k")}}]}, READERS),
    ("Txn", {"success": [PUT]}, WRITERS),
    ("Txn", {"failure": [DELETE]}, WRITERS),
    ("Txn", {"success": [{"request_txn": {"compare": [{"key": b"app/k"}]}}]}, READERS),
    ("Txn", {"failure": [{"request_txn": {"failure": [PUT]}}]}, WRITERS),
    ("Compact", lambda test, _: {"revision": test.owner.put(b"app/k")}, ADMINS | {"compactor"}),
    ("Watch", {"create_request": {"key": b"app/k"}}, READERS),
    ("Watch", {"create_request": prefix(b"app/")}, READERS),
    ("Watch", {"create_request": {"key": b"\0", "range_end": b"\0"}}, READERS_OF_ALL),
    ("LeaseGrant", {"TTL": 600}, ANY_USER),
    ("LeaseRevoke", own_lease, ANY_USER),
    ("LeaseRevoke", other_lease, ADMINS),
    ("LeaseKeepAlive", own_lease, ANY_USER),
    ("LeaseKeepAlive", other_lease, ADMINS),
    ("LeaseTimeToLive", own_lease, ANY_USER),
    ("LeaseTimeToLive", own_lease_with_key, READERS),
    ("LeaseTimeToLive", other_lease, ADMINS),
    ("LeaseLeases", {}, ADMINS),
    ("Lock", lambda *_: {"name": next(NAMES)}, WRITERS),
    ("Lock", lambda *who: {"name": next(NAMES), "lease": other_lease(*who)["ID"]}, ADMINS),
    ("Unlock", {"key": b"app/none/1"}, WRITERS),
    ("Campaign", lambda *_: {"name": next(NAMES)}, WRITERS),
    ("Proclaim", {"leader": LEADER}, WRITERS),
    ("Leader", {"name": b"app/elected"}, READERS),
    ("Observe", {"name": b"app/elected"}, READERS),
    ("Resign", {"leader": {**LEADER, "rev": 1}}, WRITERS),
    ("MemberList", {"linearizable": True}, OPEN),
    ("Status", {}, ANY_USER),
    ("Alarm", {}, ANY_USER),
    ("Defragment", {}, ANY_USER),
    ("HashKV", {}, READERS_OF_ALL),
    ("Snapshot", {}, ADMINS | {"backup"}),
    ("MoveLeader", lambda test, _: {"targetID": test.server.status()["node"]}, ADMINS),
    ("Authenticate", lambda test, _: {"name": "nothing",
                                      "password": test.users["nothing"].password}, OPEN),
    ("AuthStatus", {}, ANY_USER),
    ("AuthEnable", {}, ADMINS),
    ("AuthDisable", {}, ADMINS),
    ("RoleAdd", {"name": "r"}, ADMINS),
    ("RoleGrantPermission", {"name": "r", "perm": {"key": b"k"}}, ADMINS),
    ("RoleGet", {"role": "r"}, ADMINS),
    ("RoleGet", {"role": "common"}, ANY_USER),
    ("RoleList", {}, ADMINS),
    ("UserAdd", {"name": "u"}, ADMINS),
    ("UserChangePassword", {"name": "u", "password": "p"}, ADMINS),
    ("UserGrantRole", {"user": "u", "role": "r"}, ADMINS),
    ("UserGet", {"name": "nothing"}, ADMINS | {"nothing"}),
    ("UserList", {}, ADMINS),
    ("UserRevokeRole", {"name": "u", "role": "r"}, ADMINS),
    ("UserDelete", {"name": "u"}, ADMINS),
    ("RoleRevokePermission", {"role": "r", "key": b"k"}, ADMINS),
    ("RoleDelete", {"role": "r"}, ADMINS),
]


def outcome(client: UserClient, method: str, fields: dict[str, Any]) -> str:
    """"OK", or the error."""
    try:
        if method not in ("Watch", "LeaseKeepAlive", "Observe", "RangeStream", "Snapshot"):
            client.call(method, **fields)
            return "OK"
        stream, response = client.first_response(method, **fields)
        stream.close()
        return getattr(response, "cancel_reason", "") or "OK"
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}"


class Grants(EtcdTestCase):
    server: EtcdNode
    users: dict[str, EtcdUser]
    root: EtcdUser
    owner: UserClient

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.class_etcd_node(key=True, tls=True)
        cls.server.call("role_add", "common")
        cls.users = {name: cls.server.user_add(name, roles=["common"], **rights)
                     for name, rights in USERS.items()}
        cls.root = cls.server.user_add("root", admin=True)

    def setUp(self) -> None:
        super().setUp()
        self.owner = UserClient(self, self.server, cert_of=self.root)
        self.owner.put(b"app/elected/1")

    def table_check(self, client: UserClient, name: str, refusal: str) -> None:
        for method, request, allowed in TABLE:
            fields = request(self, client) if callable(request) else request
            expected = cancel_reason(refusal) if "create_request" in fields else refusal
            with self.subTest(user=name, method=method, request=fields):
                self.assertEqual(outcome(client, method, fields),
                                 "OK" if name in allowed else expected)
            if method == "AuthDisable" and name in allowed:
                self.owner.call("AuthEnable")

    def test_the_table_has_every_method(self) -> None:
        source = PROTO.with_name("methods.h").read_text()
        served = re.findall(r'"/\w+\.\w+/(\w+)"', source)
        self.assertEqual(len(served), len(re.findall(r"\bROW\([A-Z]", source)))
        # Only a node that runs as etcd serves these, so test_members.Rights checks their rights.
        of_members = {"MemberAdd", "MemberPromote", "MemberRemove", "MemberUpdate"}
        self.assertEqual({method for method, _, _ in TABLE} | of_members, set(served))

    def test_with_passwords(self) -> None:
        for name, user in self.users.items():
            self.table_check(UserClient(self, self.server, login(self.server, user)), name, DENIED)

    def test_with_certificates(self) -> None:
        for name, user in self.users.items():
            self.table_check(UserClient(self, self.server, cert_of=user), name, DENIED)

    def test_without_a_login(self) -> None:
        self.table_check(UserClient(self, self.server), "anybody", NO_LOGIN)

    def test_with_a_forged_token(self) -> None:
        token = self.root.hex + login(self.server, self.users["nothing"])[len(self.root.hex):]
        client = UserClient(self, self.server, token, cert_of=self.root)
        self.table_check(client, "anybody", INVALID_TOKEN)

    def test_with_the_logins_of_a_removed_administrator(self) -> None:
        user = self.server.user_add("removed", admin=True)
        token = login(self.server, user)
        self.server.call("user_remove", user.name)
        self.table_check(UserClient(self, self.server, token), "anybody", INVALID_TOKEN)
        self.table_check(UserClient(self, self.server, cert_of=user), "anybody", DENIED)
