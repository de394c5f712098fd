"""Permissions (docs/reference/SECURITY.md), and that a revoked permission is gone on every node."""

import itertools
import tempfile
import time
from typing import Any

import msgpack
import zmq
import zmq.utils.z85

from harness import cli_run, wait_until
from keyed import KeyedTestCase, User, cli
from wire import Client, RpcError

Call = tuple[Any, ...]
NONE, READ, WRITE, ADMIN = range(4)


def calls_of(key: str) -> list[tuple[int, Call]]:
    """Each method that names a key or a directory, with the right that it needs there."""
    reads: list[Call] = [
        (method, key)
        for method in ("get", "exists", "list", "watch", "watch_tree", "history", "history_tree")
    ]
    reads += [
        ("range", key, key + "\0"),
        ("lock_list", key, False),
        ("txn", [[key, "exists", "=", True]], [], []),
        ("txn", [], [["get", [key]]], []),
        ("txn", [], [], [["get", [key]]]),
        ("txn", [], [], [], {"fence": [key, 1]}),
        ("txn", [[key, key + "\0", "index", ">", 0]], [], []),
        ("txn", [], [], [["txn", [[[key, "exists", "=", True]], [], []]]]),
    ]
    writes: list[Call] = [
        ("put", key, "v"),
        ("add", key, "1"),
        ("atomic_put", key, "v", 1),
        ("atomic_delete", key, 1),
        ("delete", key),
        ("txn", [], [["put", [key, "v"]]], []),
        ("txn", [], [], [["delete", [key]]]),
        ("txn", [], [["txn", [[], [], [["delete", [key]]]]]], []),
        ("lock", key, {"ttl_ms": 1000, "wait_ms": 0}),
        ("unlock", key, 1),
        ("delete_tree", key),
    ]
    return [(READ, call) for call in reads] + [(WRITE, call) for call in writes]


ANYBODYS: list[Call] = [
    ("ping",),
    ("status",),
    ("cluster_changes",),
    ("member_list",),
    ("whoami",),
    ("lease_grant", 1000),
]
ADMINS: list[Call] = [
    ("member_add", "127.0.0.1:1", "127.0.0.1:2", {"id": 77}),
    ("member_reserve", "127.0.0.1:1"),
    ("member_promote", 78),
    ("member_remove", 77),
    ("leader_transfer", 78),
    ("upgrade_finish",),
    ("etcd_logins_off",),
    ("key_on",),
    ("snapshot", 0, 0),
    ("verify", 0, 0),
    ("metrics",),
    ("key_reload",),
    ("user_list",),
    ("lease_list",),
    ("user_add", "x"),
    ("user_get", "x"),
    ("user_grant", "x", {"admin": True}),
    ("user_revoke", "x", {"admin": True}),
    ("user_rekey", "x", {"keys": ["ab" * 32]}),
    ("user_password", "x"),
    ("user_remove", "x"),
    ("role_add", "x"),
    ("role_get", "x"),
    ("role_list",),
    ("role_grant", "x", "a", "b", {"right": "read"}),
    ("role_revoke", "x", "a", "b"),
    ("role_remove", "x"),
    ("lease_grant", 1000, {"shared": True}),
]


class Rights(KeyedTestCase):
    def passes(self, user: User, call: Call) -> bool:
        with self.first.client(**user.keys) as client:
            try:
                client.call(*call)
            except RpcError as error:
                self.assertNotIn(error.code, ("UNKNOWN_METHOD", "UNAVAILABLE", "TIMEOUT"), call)
                return bool(error.code != "PERMISSION_DENIED")
        return True

    def test_each_method_with_each_right(self) -> None:
        users = [
            self.user(),
            self.user(read=["app"]),
            self.user(write=["app/"]),
            self.user(admin=True),
        ]
        table = [(NONE, call) for call in ANYBODYS] + [(ADMIN, call) for call in ADMINS]
        table += [row for key in ("app", "app/", "app/a/b") for row in calls_of(key)]
        table += [
            (ADMIN, call) for key in ("apple", "ap", "app0", "/app") for _, call in calls_of(key)
        ]
        wrong = [
            (has, call)
            for (has, user), (needs, call) in itertools.product(enumerate(users), table)
            if self.passes(user, call) != (has >= needs)
        ]
        self.assertEqual(wrong, [])

    def test_each_method_with_each_right_to_a_prefix(self) -> None:
        users = [self.user(), self.user(read_prefix=["pre"]), self.user(write_prefix=["pre"])]
        table = [row for key in ("pre", "prefix") for row in calls_of(key)]
        table += [(ADMIN, call) for key in ("pr", "prf") for _, call in calls_of(key)]
        wrong = [
            (has, call)
            for (has, user), (needs, call) in itertools.product(enumerate(users), table)
            if self.passes(user, call) != (has >= needs)
        ]
        self.assertEqual(wrong, [])

    def test_prefixes_and_compact_on_the_command_line(self) -> None:
        name, path = self.credentials(self.first, "--write-prefix", "tra", "--compact")
        cli("user", "grant", name, "--read-prefix", "x/", endpoints=self.first.home)
        self.assertEqual(
            [line.split("\t")[1:] for line in cli("whoami", endpoints=path).splitlines()],
            [["compact", ""], ["write-prefix", "tra"], ["read-prefix", "x/"]],
        )
        cli("put", "traefik", "v", endpoints=path)
        revision = cli("put", "traefik", "v", endpoints=path).strip()
        cli("compact", revision, endpoints=path)
        cli("user", "revoke", name, "--compact", endpoints=self.first.home)
        self.assertIn("right to compact", cli_run("compact", revision, endpoints=path)[2])
        cli("user", "revoke", name, "--write-prefix", "tra", endpoints=self.first.home)
        self.assertIn("may not put", cli_run("put", "traefik", "v", endpoints=path)[2])

    def test_a_user_may_take_backups_and_nothing_else(self) -> None:
        name, path = self.credentials(self.first, "--backup")
        self.first.call("put", "k", "v")
        self.assertEqual(cli("whoami", endpoints=path), f"{name}\tbackup\t\n")
        # Not on the machine's disk, because a backup is refused if that is more than 80% full.
        folder = tempfile.TemporaryDirectory(prefix="drax-test-", dir="/dev/shm")
        self.addCleanup(folder.cleanup)
        saved = cli("backup", folder.name, endpoints=path).strip()
        self.assertEqual(cli("snapshot", "check", saved), "ok\n")
        for words in (["get", "k"], ["put", "k", "w"], ["user", "list"]):
            self.assertIn("may not", cli_run(*words, endpoints=path)[2])
        cli("user", "revoke", name, "--backup", endpoints=self.first.home)
        self.assertIn("take backups", cli_run("snapshot", "save", saved, endpoints=path)[2])

    def test_the_password_is_the_secret_key_of_a_user(self) -> None:
        name, path = self.credentials(self.first)
        secret = zmq.utils.z85.encode(bytes.fromhex(cli("user", "password", path)))
        public = zmq.utils.z85.decode(zmq.curve_public(secret)).hex()
        self.assertEqual(self.first.call("user_get", name)["keys"], [public])
        code, out, _ = cli_run("user", "password", self.key_file)
        self.assertTrue(code and not out)

    def test_an_unknown_key_may_nothing(self) -> None:
        stranger = User(self.key_file)
        calls = ANYBODYS + ADMINS + [call for _, call in calls_of("app")]
        self.assertEqual([call for call in calls if self.passes(stranger, call)], [])

    def test_one_grant_must_cover_a_range(self) -> None:
        client = self.connect(self.user(read=["r", "r0"]))
        self.first.call("put", "r/a", "v")
        self.assertEqual(client.call("range", "r/", "r0")["count"], 1)
        for start, end in (("r", "r0"), ("r/", "r0\0"), ("r/", ""), ("q", "r/b")):
            self.assertIn("whole range", self.denied(client, "range", start, end))
        self.denied(client, "list", "/")
        self.assertTrue(self.connect(self.user(read=["/"])).call("range", "r", "")["count"])

    def test_a_transaction_is_refused_whole(self) -> None:
        user = self.user(write=["t"])
        text = self.denied(
            self.connect(user), "txn", [], [["put", ["t/a", "v"]], ["put", ["top", "v"]]], []
        )
        self.assertIn(f"user {user.name} may not put top", text)
        self.assertFalse(self.first.call("exists", "t/a")["exists"])
        self.denied(self.connect(user), "txn", [["t/a", "u", "index", ">", 0]], [], [])

    def test_a_lease_is_its_owners_and_not_its_namesakes(self) -> None:
        owner = self.user(write=["l"])
        own, other = self.connect(owner), self.connect(self.user(write=["l"]))
        lease = own.call("lease_grant", 60000)["lease"]
        for method in ("lease_get", "lease_keepalive", "lease_revoke"):
            self.denied(other, method, lease)
        self.denied(other, "put", "l/a", "v", lease=lease)
        self.denied(other, "txn", [], [["put", ["l/a", "v", {"lease": lease}]]], [])
        own.call("put", "l/a", "v", lease=lease)
        self.first.call("user_remove", owner.name)
        self.first.call("user_add", owner.name, keys=[owner.hex])
        self.denied(own, "lease_revoke", lease)
        self.first.call("lease_revoke", lease)

    def test_kept_answers_are_each_users_own(self) -> None:
        one, two = (self.connect(self.user(write=["s"])) for _ in range(2))
        indexes = [
            client.call("put", "s/a", "v", client="same", seq=1)["index"]
            for client in (one, two, one, two)
        ]
        self.assertLess(indexes[0], indexes[1])
        self.assertEqual(indexes[2:], indexes[:2])

    def test_history_and_events_tell_who_and_when(self) -> None:
        name, path = self.credentials(self.first, "--write", "h")
        watcher = self.client(self.first)
        watcher.call("watch", "h/a")
        cli("put", "h/a", "blue", endpoints=path)
        cli("del", "h/a", endpoints=self.first.home)
        self.assertEqual(notification(watcher)["events"][0]["by"], name)
        rows = [
            line.split("\t")[1:3] for line in cli("history", "h/a", endpoints=path).splitlines()
        ]
        self.assertEqual(rows, [[name, "put"], ["@local", "delete"]])
        self.assertAlmostEqual(
            self.first.call("history", "h/a")["events"][0]["time"], time.time(), delta=120
        )
        assert self.first.process
        self.first.process.line_wait(
            lambda line: f"user_add by=@local user={name} write=h" in line, 10
        )

    def test_a_revoke_that_would_do_nothing_is_refused(self) -> None:
        user = self.user(write=["app"])
        for directory, why in (("ap", "no grant"), ("app/a", "wider grant")):
            error = self.fails(
                "INVALID_ARGUMENT", self.first.call, "user_revoke", user.name, read=[directory]
            )
            self.assertIn(why, error.text)

    def test_the_largest_user_is_kept_and_no_larger(self) -> None:
        name, keys = "n" * 64, [f"{i:064x}" for i in range(1, 33)]
        self.first.call(
            "user_add",
            name,
            keys=keys,
            write=[f"{i:512}" for i in range(64)],
            client="large",
            seq=1,
        )
        self.fails("INVALID_ARGUMENT", self.first.call, "user_grant", name, read=["more"])
        self.fails("INVALID_ARGUMENT", self.first.call, "user_grant", name, keys=["cd" * 32])
        self.fails("INVALID_ARGUMENT", self.first.call, "user_add", "thief", keys=keys[:1])
        self.fails("INVALID_ARGUMENT", self.first.call, "user_add", "@local")
        user = self.first.restart().call("user_get", name)
        self.assertEqual((user["keys"], len(user["grants"])), (keys, 64))


def notification(client: Client) -> Any:
    """The next one that tells something."""
    while True:
        body = msgpack.unpackb(client.raw_receive())[2][0]
        if body["events"] or "denied" in body:
            return body


class Revoke(KeyedTestCase):
    count = 3

    def test_no_node_serves_it_again_though_the_leader_dies(self) -> None:
        user, leader, followers = self.user(write=["app"]), self.all.leader(), self.all.followers()
        clients = [self.connect(user, node) for node in self.all.nodes]
        watchers = [self.connect(user, node) for node in followers]
        waiters = [self.connect(user, node) for node in followers]
        token = leader.call("lock", "app/lock", ttl_ms=600000)["token"]
        held = clients[0].call("lock", "app/held", ttl_ms=600000)["lease"]
        waits = [waiter.send("lock", "app/lock", {"ttl_ms": 60000}) for waiter in waiters]
        for waiter, watcher in zip(waiters, watchers):
            waiter.call("put", "app/a", "before", client="c", seq=1)  # so the lock waits now
            watcher.call("watch_tree", "app")

        leader.call("user_revoke", user.name, read=["app"])
        leader.crash()
        heir = self.all.leader()
        heir.call("put", "app/a", "after")
        heir.call("unlock", "app/lock", token)
        leader.start()

        for client in clients:
            self.denied(client, "get", "app/a")
            self.denied(client, "watch", "app/a", {"from": 1})
            self.denied(client, "put", "app/a", "before", client="c", seq=1)
            self.denied(client, "put", "app/a", "again")
            self.denied(client, "lock", "app/free", ttl_ms=1000)
            self.denied(client, "lease_keepalive", held)
        for waiter, wait, watcher in zip(waiters, waits, watchers):
            self.fails("PERMISSION_DENIED", waiter.answer, wait)
            self.assertEqual(notification(watcher)["events"], [])
        self.assertEqual(heir.call("get", "app/a")["value"], b"after")
        heir.call("lock", "app/lock", ttl_ms=1000, wait_ms=0)
        wait_until(
            lambda: any(f"denied: user {user.name}" in line for line in heir.log),
            10,
            "a line of the log",
        )

    def test_a_watch_outlives_the_loss_of_another_right(self) -> None:
        user = self.user(read=["stays", "goes"])
        watcher = self.connect(user, self.all.followers()[0])
        watcher.call("watch_tree", "stays")
        self.first.call("user_revoke", user.name, read=["goes"])
        self.first.call("put", "stays/a", "v")
        self.assertEqual([event["key"] for event in notification(watcher)["events"]], ["stays/a"])

    def test_a_gateways_copy_of_a_value_outlives_no_change_and_no_right(self) -> None:
        user, leader = self.user(read=["large"]), self.all.leader()
        clients = [self.connect(user, node) for node in self.all.nodes]
        for value in (b"x" * 300000, b"y" * 300000):
            leader.call("put", "large", value)
            for client in clients * 4:  # the third get is the first from a copy
                self.assertTrue(client.call("get", "large")["value"] == value)
        leader.call("user_revoke", user.name, read=["large"])
        for client in clients:
            self.denied(client, "get", "large")
