"""One store moves between etcd and Drax through snapshot files, while a second etcd stays where it
is. Both get the same seeded random requests. After each move and each batch of requests, their
pairs, leases, users, roles, rights and revisions must be equal.

DRAX_TEST_SEEDS=FIRST,COUNT chooses other seeds, and DRAX_TEST_ETCD names another etcd program.
Odd seeds enable authentication.
"""

import json
import os
import random
from typing import Any

from etcd_harness import EtcdError, EtcdNode, EtcdTestCase, b64, call, etcdctl
from real_etcd import RealEtcd, etcdutl
from snapshot_files import accounts_of, cli, data_of, drax_restore, token_of

FIRST_SEED, SEEDS = map(int, os.environ.get("DRAX_TEST_SEEDS", "1,1").split(","))
MOVES = 4
STEPS = 150
KEYS = [b"\0", b"\0\xff", b"\xff" * 3, b"a", b"a\0", b"k" * 4096, "ключ".encode(),
        *(b"/app/%d/%d" % (number % 4, number) for number in range(60))]
SIZES = [0, 1, 20, 100, 1000, 1100, 4000, 4096, 9000, 70_000]
USERS = ["ann", "system:node:w1", "björn"]
ROLES = ["apps", "ops/read", "z"]
RANGES = [(b"/app/", b"/app0"), (b"/app/1/", b"/app/10"), (b"a", b""), (b"/app/2", b"\0")]
PROBES = [b"/app/1/1", b"/app/3/3", b"a", b"\0"]

Request = tuple[str, dict[str, Any]]


class Requests:
    """Random requests that succeed. `leases`, `users` and `roles` are those that exist."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.leases: list[int] = []
        self.users: dict[str, str] = {}  # their passwords
        self.roles: set[str] = set()

    def put(self, key: bytes) -> dict[str, Any]:
        size = self.random.choice(SIZES) if self.random.random() > 0.01 else 700_000
        leased = self.leases and self.random.random() < 0.3
        return {"key": b64(key), "value": b64(self.random.randbytes(size)),
                "lease": self.random.choice(self.leases) if leased else 0}

    def deletion(self) -> Request:
        first, end = sorted(self.random.sample(KEYS, 2))
        return "kv/deleterange", {"key": b64(first),
                                  "range_end": b64(end if self.random.random() < 0.1 else b"")}

    def transaction(self) -> Request:
        deleted, *written = self.random.sample(KEYS, 3)
        return "kv/txn", {"success": [{"request_delete_range": {"key": b64(deleted)}},
                                      *({"request_put": self.put(key)} for key in written)]}

    def lease(self) -> Request:
        if self.leases and self.random.random() < 0.3:
            return "lease/revoke", {"ID": self.leases.pop(self.random.randrange(len(self.leases)))}
        bits = self.random.choice([40, 52, 63])
        self.leases.append(self.random.randrange(1, 1 << bits) * self.random.choice([1, 1, -1]))
        return "lease/grant", {"ID": self.leases[-1], "TTL": self.random.randrange(3000, 10**9)}

    def account(self) -> Request:
        user, role = self.random.choice(USERS), self.random.choice(ROLES)
        key, end = self.random.choice(RANGES)
        chance = self.random.random()
        if role not in self.roles:
            self.roles.add(role)
            return "auth/role/add", {"name": role}
        if user not in self.users or chance < 0.1:
            path = "auth/user/changepw" if user in self.users else "auth/user/add"
            self.users[user] = self.random.randbytes(6).hex()
            return path, {"name": user, "password": self.users[user]}
        if chance < 0.15:
            del self.users[user]
            return "auth/user/delete", {"name": user}
        if chance < 0.55:
            return "auth/user/grant", {"user": user, "role": role}
        # etcd replaces a permission only if no other one has the same first key.
        return "auth/role/grant", {"name": role, "perm": {
            "permType": self.random.choice(["READ", "WRITE", "READWRITE"]),
            "key": b64(key), "range_end": b64(end)}}

    def next(self) -> Request:
        kinds = {lambda: ("kv/put", self.put(self.random.choice(KEYS))): 10, self.deletion: 2,
                 self.transaction: 2, self.lease: 2, self.account: 2}
        request: Request = self.random.choices(list(kinds), list(kinds.values()))[0]()
        return request


def allowed(store: Any, path: str, token: str | None, **fields: Any) -> bool:
    try:
        call(store, path, token, **fields)
    except EtcdError:
        return False
    return True


class Moves(EtcdTestCase):
    authenticates = False

    def token(self, store: Any) -> str | None:
        return token_of(store, "root", "root") if self.authenticates else None

    def rights_of(self, store: Any, users: dict[str, str]) -> dict[Any, bool]:
        """Who may read and write what. The writes are in a branch that is not taken."""
        tokens = {name: token_of(store, name, password) for name, password in users.items()}
        rights = {}
        for name, token in [*tokens.items(), ("nobody", None)]:
            for key in PROBES:
                rights[name, key, "read"] = allowed(store, "kv/range", token, key=b64(key))
                rights[name, key, "write"] = allowed(
                    store, "kv/txn", token, failure=[{"request_put": {"key": b64(key)}}])
        return rights

    def view_of(self, store: Any, requests: Requests) -> dict[str, Any]:
        token = self.token(store)
        view = data_of(store, token) | accounts_of(store, token)
        return view | {"rights": self.rights_of(store, requests.users) if token else {}}

    def compare(self, reference: Any, moved: Any, requests: Requests, when: str) -> None:
        wanted, found = self.view_of(reference, requests), self.view_of(moved, requests)
        self.assertEqual(wanted.pop("revision"), found.pop("revision"), when)
        for part, items in wanted.items():
            for name in [*items, *found[part]]:
                self.assertTrue(items.get(name) == found[part].get(name),
                                f"{when}: {part}[{name!s:.80}]\n  stayed: {items.get(name)!s:.400}"
                                f"\n  moved:  {found[part].get(name)!s:.400}")

    def batch_send(self, stores: list[Any], requests: Requests) -> None:
        """A batch may end with a deletion, or be a single lease, which changes no revision."""
        kind = requests.random.random()
        batch = [requests.lease()] if kind < 0.15 else [requests.next() for _ in range(STEPS)]
        batch += [requests.deletion() for _ in range(3)] if kind > 0.6 else []
        compact_at = requests.random.randrange(2 * len(batch))
        for store in stores:
            token = self.token(store)
            for step, (path, fields) in enumerate(batch):
                revision = call(store, path, token, **fields)["header"]["revision"]
                token = self.token(store) if path.startswith("auth/") else token
                if step == compact_at:
                    allowed(store, "kv/compaction", token, revision=revision, physical=True)

    def move(self, store: Any, file: str, requests: Requests) -> Any:
        login = ["--user=root:root"] if self.authenticates else []
        if not isinstance(store, EtcdNode):
            store.ctl(*login, "snapshot", "save", file)
            store.process.close()
            return drax_restore(self, file, key=True)  # users need it even without logins
        if requests.random.random() < 0.5:
            etcdctl(store, *login, "snapshot", "save", file)
        else:
            cli("snapshot", "save", file, "--for-etcd", endpoints=store.home)
        revision = int(data_of(store, self.token(store))["revision"])
        store.stop()
        status = json.loads(etcdutl("snapshot", "status", file, "--write-out=json"))
        self.assertEqual(max(status["revision"], 1), revision)
        return RealEtcd(self, snapshot=file)

    def seed_play(self, seed: int) -> None:
        requests, folder = Requests(seed), self.directory()
        reference, moved = RealEtcd(self), RealEtcd(self)
        self.authenticates = seed % 2 == 1
        for store in (reference, moved) if self.authenticates else ():
            for words in ("user add root:root", "role add root", "user grant-role root root",
                          "auth enable"):
                store.ctl(*words.split())
        for move in range(MOVES + 1):
            self.batch_send([reference, moved], requests)
            self.compare(reference, moved, requests, f"seed {seed}, before move {move}")
            if move < MOVES:
                moved = self.move(moved, f"{folder}/{move}.db", requests)
                self.compare(reference, moved, requests, f"seed {seed}, after move {move}")
        for store in (reference, moved):
            store.process.close()

    def test_seeds(self) -> None:
        for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
            with self.subTest(seed=seed):
                self.seed_play(seed)
