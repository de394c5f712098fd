"""Sends the same seeded random Auth calls to a real etcd and to Drax, and compares the responses
and the rights that result. DRAX_TEST_SEEDS=7,1 runs one seed, starting with 7."""

import collections
import os
import random
from typing import Any

import grpc

from etcd_harness import EtcdTestCase
from harness import cli_run
from real_etcd import RealEtcd
from user_client import DENIED, INVALID_TOKEN, UserClient

FIRST_SEED, SEED_COUNT = map(int, os.environ.get("DRAX_TEST_SEEDS", "1,3").split(","))
STEPS = 700
STEPS_WITHOUT_LOGINS = 60
USERS = ["ann", "system:node:w1", "*.db é"]
ROLES = ["blue", "red/x", "zed"]
PASSWORDS = ["first", "pässword", "x" * 72]
KEYS = [b"\0", b"a", b"a\0", b"a/", b"a/k", b"a0", b"b", b"c", b"\xff"]
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


def outcome(client: UserClient, method: str, fields: dict[str, Any]) -> tuple[str, Any]:
    """The error or "OK", and the response."""
    try:
        if method != "Watch":
            return "OK", client.call(method, **fields)
        stream, response = client.first_response(method, create_request=fields)
        stream.close()
        return DENIED if "permission denied" in response.cancel_reason else "OK", None
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}", None


def essence(method: str, response: Any) -> Any:
    """What must be equal. etcd does not define the order of permissions that have the same key."""
    if response is None:
        return None
    if method == "RoleGet":
        return sorted((each.key, each.range_end, each.permType) for each in response.perm
                      if each.key)  # only the role root has an empty key, and not in etcd 3.4
    if method in ("UserGet", "RoleList", "UserList"):
        return list(response.users if method == "UserList" else response.roles)
    if method == "Range":
        return [(pair.key, pair.value) for pair in response.kvs]
    return response.deleted if method == "DeleteRange" else None


class Differential(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        # etcd 3.5 can still allow a revoked right until it commits its batch of changes.
        etcd: Any = RealEtcd(self, flags=["--backend-batch-limit=1"])
        self.servers = [etcd, self.etcd_node(key=True)]
        self.checks_ranges = not UserClient(self, etcd).call("Status").version.startswith("3.4.")
        etcd.ctl("user", "add", "root:root")
        etcd.ctl("user", "grant-role", "root", "root")
        etcd.ctl("auth", "enable")
        self.servers[1].call("role_add", "root")
        self.servers[1].call("user_add", "root", admin=True)
        self.assertEqual(cli_run("user", "passwd", "root", endpoints=self.servers[1].home,
                                 stdin=b"root\n")[0], 0)
        # For each user, a client of each server. It keeps its token until the next login.
        self.clients = {name: [UserClient(self, server) for server in self.servers]
                        for name in ["root", "nobody", *USERS]}
        for client in self.clients["root"]:
            token = client.call("Authenticate", name="root", password="root").token
            client.metadata = [("token", token)]
        outcome(self.clients["root"][0], "RoleAdd", {"name": "root"})
        self.passwords: dict[str, str] = {}
        self.random = random.Random()
        self.log: list[str] = []
        self.seen: collections.Counter[tuple[str, bool]] = collections.Counter()

    def both(self, who: str, method: str, **fields: Any) -> list[Any]:
        """Makes the call at both servers, and returns the responses, or Nones after an error."""
        errors, responses = zip(*(outcome(client, method, fields) for client in self.clients[who]))
        self.log.append(f"{who}: {method} {fields} -> {errors[0]}")
        self.assertEqual((errors[0], essence(method, responses[0])),
                         (errors[1], essence(method, responses[1])),
                         "etcd, then Drax, after\n" + "\n".join(self.log[-30:]))
        self.seen[method, errors[0] == "OK"] += 1
        return list(responses)

    def log_in(self, name: str, password: str) -> None:
        for client in self.clients[name]:
            client.metadata = []
        responses = self.both(name, "Authenticate", name=name, password=password)
        for client, response in zip(self.clients[name], responses):
            client.metadata = [("token", response.token)] if response else []

    def span(self) -> dict[str, Any]:
        """A key, or a range that is not empty."""
        first, last = sorted(self.random.sample(KEYS, 2))
        return {"key": first, "range_end": self.random.choice([b"", b"", last, last, last, b"\0"])}

    def caller(self) -> str:
        return self.random.choice(["root"] * 12 + ["nobody", *self.passwords])

    def password_step(self) -> None:
        name, password = self.random.choice(USERS), self.random.choice(PASSWORDS)
        method = self.random.choice(["UserAdd"] * 3 + ["UserChangePassword", "UserDelete"])
        fields = {} if method == "UserDelete" else {"password": password}
        if not self.both(self.caller(), method, name=name, **fields)[0]:
            return
        old = self.passwords.pop(name, None)
        if old:
            for client in self.clients[name]:
                self.assertEqual(outcome(client, "Range", {"key": b"a"})[0], INVALID_TOKEN)
            self.log_in(name, old)
        if fields:
            self.passwords[name] = password
            self.log_in(name, password)

    def permission_step(self) -> None:
        role, span = self.random.choice(ROLES), self.span()
        known = self.both("root", "RoleGet", role=role)[0]
        known = list(known.perm) if known else []
        if known and self.random.random() < 0.6:
            chosen = self.random.choice(known)
            span = {"key": chosen.key, "range_end": chosen.range_end}
        if self.random.random() < 0.35:
            self.both(self.caller(), "RoleRevokePermission", role=role, **span)
            return
        if sum(each.key == span["key"] for each in known) > 1:  # etcd might keep the range twice
            self.both("root", "RoleRevokePermission", role=role, **span)
        self.both(self.caller(), "RoleGrantPermission", name=role,
                  perm={**span, "permType": self.random.randrange(3)})

    def other_step(self) -> None:
        user = self.random.choice([*USERS, *USERS, "root", "absent"])
        role = self.random.choice([*ROLES, *ROLES, "root", "absent"])
        invalid = self.random.choice([{}, {"key": b"b", "range_end": b"a"},
                                      {"key": b"a", "range_end": b"a"}])
        calls: list[tuple[int, str, dict[str, Any]]] = [
            (5, "RoleAdd", {"name": role if role != "absent" else ""}),
            (2, "RoleDelete", {"role": role}),
            (9, "UserGrantRole", {"user": user, "role": role if role != "root" else "blue"}),
            (1, "UserGrantRole", {"user": user, "role": "root"}),
            (3, "UserRevokeRole", {"name": user, "role": role}),
            (3, "UserRevokeRole", {"name": user, "role": "root"}),
            (4, "UserGet", {"name": user}),
            (4, "RoleGet", {"role": role}),
            (2, "UserList", {}),
            (2, "RoleList", {}),
            (1, "UserAdd", {"name": self.random.choice(["", "root"])}),
            (1, "UserDelete", {"name": self.random.choice(["", "root"])}),
            (int(bool(self.clients["root"][0].metadata)), "AuthEnable", {}),
            (int(self.checks_ranges), "RoleGrantPermission", {"name": role, "perm": invalid})]
        _, method, fields = self.random.choices(calls, [call[0] for call in calls])[0]
        reads = method.endswith(("Get", "List"))
        self.both(self.random.choice(["root", *self.passwords]) if reads else self.caller(), method,
                  **fields)

    def data_step(self) -> None:
        span, previous = self.span(), self.random.random() < 0.3
        put = {"key": span["key"], "value": str(len(self.log)).encode()}
        operation = self.random.choice([{"request_range": span}, {"request_put": put},
                                        {"request_delete_range": {**span, "prev_kv": previous}}])
        txn = {"compare": [self.span()] * self.random.randrange(2),
               self.random.choice(["success", "failure"]): [operation]}
        # Of a watch without an end, etcd checks only the first key. Drax checks all.
        watch = {**span, "range_end": span["range_end"].lstrip(b"\0")}
        calls: list[tuple[str, dict[str, Any]]] = [
            ("Range", span), ("Range", span), ("Watch", watch), ("Txn", txn),
            ("Put", {**put, "prev_kv": previous}), ("DeleteRange", {**span, "prev_kv": previous})]
        method, fields = self.random.choice(calls)
        self.both(self.random.choice(list(self.passwords) or ["root"]), method, **fields)

    def logins_off_steps(self) -> None:
        """Turns logins off, makes calls without them, and turns them on by etcd's rules."""
        self.both("nobody", "AuthDisable")
        if not self.both(self.random.choice(list(self.passwords) or ["root"]), "AuthDisable")[0]:
            self.both("root", "AuthDisable")
        for name in self.clients:  # this fails and drops the tokens, which etcd 3.4 would refuse
            self.log_in(name, "root")
        self.both("nobody", "AuthDisable")
        self.both("nobody", "UserDelete", name="root")
        self.both("nobody", "AuthEnable")
        self.both("nobody", "RoleDelete", role="root")
        steps = [self.permission_step, self.other_step, self.data_step]
        for step in self.random.choices(steps, k=STEPS_WITHOUT_LOGINS):
            step()
        self.both("nobody", "RoleAdd", name="root")
        self.both("nobody", "UserDelete", name="root")
        self.both("nobody", "UserAdd", name="root", password="root")
        self.both("nobody", "AuthEnable")
        self.both("nobody", "UserGrantRole", user="root", role="root")
        self.both("nobody", "AuthEnable")
        self.both("nobody", "Range", **EVERYTHING)
        for name, password in {"root": "root", **self.passwords}.items():
            self.log_in(name, password)

    def test_seeds(self) -> None:
        steps = [self.password_step, self.permission_step, self.other_step, self.data_step]
        for seed in range(FIRST_SEED, FIRST_SEED + SEED_COUNT):
            self.random.seed(seed)
            self.log.append(f"seed {seed}")
            chosen = self.random.choices(steps, [1, 6, 10, 23], k=STEPS)
            chosen.insert(STEPS // 2, self.logins_off_steps)
            for step in chosen:
                step()
            self.both("root", "Range", **EVERYTHING)
        # Each method has both succeeded and failed.
        if SEED_COUNT >= 3:
            methods = {method for method, _ in self.seen}
            self.assertEqual(len(methods), 21)
            self.assertEqual([(method, ok) for method in methods
                              for ok in (False, True) if not self.seen[method, ok]], [])
