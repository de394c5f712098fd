"""An earlier release and the present one in one cluster, whose nodes are upgraded and downgraded.

No request of a client fails meanwhile, whichever release the client is of, and nothing that was
acknowledged is lost. A node is downgraded by the steps in UPGRADING.md. DRAX_COMPAT_ROUNDS
says how often the cluster goes there and back.

DRAX_RELEASED is the folder of the earlier release's programs. Rolling works with every release,
Finish needs 0.1.0, and Mixed needs 0.2.0."""

from __future__ import annotations

import itertools
import json
import os
import pathlib
import shutil
import subprocess
import threading
import unittest
from typing import Any

from harness import BIN, Cluster, Node, cli_run, environment, wait_until
from wire import NoAnswer, RpcError
from workload import WORKERS, LoadTestCase

RELEASED = os.environ.get("DRAX_RELEASED", "")
CONVERTED = "0.1.0", "0.2.0", "0.3.0"  # these releases cannot open the present state
NEWEST = 5  # the cluster version of the present build
FINISHED = b"%d\n" % NEWEST  # what `upgrade finish` prints
ROUNDS = int(os.environ.get("DRAX_COMPAT_ROUNDS", "1"))
WRITES_BETWEEN = 50
RECORDS = 300  # of an import
PATIENCE = "--timeout=30s"  # as an import has by itself
LARGE = os.urandom(200_000)  # a value that is stored outside LevelDB's tables
TREE_KEYS = 3000  # enough for a delete_tree to leave a range tombstone


def released_run(program: str, *words: str) -> str:
    """The output of a program of the earlier release, which must succeed."""
    command = [os.path.join(RELEASED, program), *words]
    done = subprocess.run(
        command, env=environment(), capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def released_version() -> str:
    return released_run("draxd", "--version").split()[-1]


class Member(Node):
    """A node whose program can be another one in its next life."""

    bin = BIN

    def argv(self, *command: str) -> list[str]:
        return [os.path.join(self.bin, "draxd"), *super().argv(*command)[1:]]

    def states(self) -> list[pathlib.Path]:
        return sorted(pathlib.Path(self.home).glob("state/0*"))

    def logged(self, text: str) -> bool:
        """Since its last start."""
        assert self.process
        return any(text in line for line in self.process.lines())

    def applied(self) -> int:
        """0 if the node cannot tell yet."""
        try:
            return int(self.status(timeout=2)["applied"])
        except (NoAnswer, RpcError):
            return 0

    def restore(self, saved: str) -> None:
        """With the earlier release."""
        released_run("drax-cli", "snapshot", "restore", saved, self.home, self.addr, self.raft_addr)

    def set_aside(self) -> None:
        command = [os.path.join(BIN, "draxd"), "set-aside", "--home", self.home]
        subprocess.run(command, env=environment(), capture_output=True, timeout=60, check=True)


class Client(threading.Thread):
    """drax-cli of one release, which writes and reads through all nodes, again and again."""

    def __init__(self, name: str, folder: str, nodes: list[Member]) -> None:
        super().__init__(daemon=True, name=name)
        self.cli = os.path.join(folder, "drax-cli")
        self.environment = environment({"DRAX_ENDPOINTS": ",".join(node.addr for node in nodes)})
        self.written: dict[str, str] = {}  # acknowledged, below the directory `name`
        self.failed: list[str] = []
        self.ending = threading.Event()

    def run(self) -> None:
        while not self.ending.is_set() and not self.failed:
            first = len(self.written)
            records = {f"{self.name}/{at:06}": str(at) for at in range(first, first + RECORDS)}
            lines = [json.dumps({"key": key, "value": records[key]}) + "\n" for key in records]
            if self.command("import", stdin="".join(lines)):
                self.written.update(records)
            load = "--clients=4", "--keys=100", "--prefill", "--reads=50", "--count=500"
            self.command("bench", "mixed", *load)

    def command(self, *words: str, stdin: str = "") -> bool:
        """Whether all that it asked for was done."""
        done = subprocess.run(
            [self.cli, PATIENCE, *words],
            input=stdin,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )
        if done.returncode != 0:
            self.failed.append(f"{words[0]} ended with {done.returncode}: {done.stderr}")
        return done.returncode == 0


class RollingTestCase(LoadTestCase):
    """Three members, not started yet; the others join through the first."""

    record: Any
    watcher: Any

    def setUp(self) -> None:
        super().setUp()
        self.assertTrue(os.access(os.path.join(RELEASED, "draxd"), os.X_OK), "DRAX_RELEASED")
        self.rolling = Cluster(0)
        self.addCleanup(self.rolling.close)
        self.members = [Member(f"node{number}") for number in (1, 2, 3)]
        self.rolling.nodes += self.members
        self.nodes += self.members
        for member in self.members[1:]:
            member.peers = [self.members[0].addr]

    def start(self, *programs: str) -> None:
        for number, (member, folder) in enumerate(zip(self.members, programs), 1):
            member.bin = folder
            member.start()
            self.rolling.voters_wait(number)

    def change(self, member: Member, folder: str) -> None:
        """The member goes on with the program of another release."""
        if folder == RELEASED and released_version() in CONVERTED:
            self.downgrade(member)
            return
        self.assertEqual(member.stop()[0], 0)
        member.bin = folder
        member.start()

    def downgrade(self, member: Member) -> None:
        others = [other for other in self.members if other is not member]
        node = member.status()["node"]
        self.assertEqual(member.stop()[0], 0)
        if released_version() == "0.1.0":  # it cannot start without a state
            endpoints = ",".join(other.addr for other in others)
            code, _, err = cli_run(PATIENCE, "member", "remove", str(node), endpoints=endpoints)
            self.assertEqual(code, 0, err)
            member.set_aside()
            member.peers = [other.addr for other in others]
        else:
            (state,) = member.states()
            shutil.rmtree(state)
        if self.record:  # without a state, its status begins at revision 0 again
            self.watcher.highest[member] = 0
        member.bin = RELEASED
        member.start()
        self.rolling.voters_wait(len(self.members))
        applied = max(other.applied() for other in others)
        wait_until(lambda: member.applied() >= applied, 60, f"{member.name} to catch up")

    def finish(self) -> tuple[int, bytes]:
        code, out, _ = cli_run(PATIENCE, "upgrade", "finish", endpoints=self.members[1].addr)
        return code, out


class Rolling(RollingTestCase):
    clients: list[Client]

    def test_a_request_with_a_float_is_applied_by_both_releases(self) -> None:
        self.start(RELEASED, BIN)
        old, new, _ = self.members
        lease = new.call("lease_grant", 600_000)["lease"]
        index = new.call("put", "k", "v", lease=float(lease))["index"]
        self.assertEqual(old.call("get", "k")["index"], index)

    def test_there_and_back(self) -> None:
        self.start(RELEASED, RELEASED, RELEASED)
        self.clients = [
            Client("released", RELEASED, self.members),
            Client("present", BIN, self.members),
        ]
        self.addCleanup(self.clients_end)
        self.load_start(self.members)
        for client in self.clients:
            client.start()
        for folder in [BIN, RELEASED] * ROUNDS:
            for member in self.members:
                self.change(member, folder)
                self.progress()
                self.leader_kill()
        self.clients_end()
        self.load_end()
        for client in self.clients:
            self.assertEqual(client.failed, [])
            self.assertGreater(len(client.written), RECORDS)
            self.assertEqual(self.stored(client.name), client.written)
            print(f"{client.name}: {len(client.written)} records imported", flush=True)

    def clients_end(self) -> None:
        for client in self.clients:
            client.ending.set()
        for client in self.clients:
            if client.ident:
                client.join(300)

    def progress(self) -> None:
        self.progress_wait(WRITES_BETWEEN)
        for client in self.clients:
            self.assertEqual(client.failed, [])

    def leader_kill(self) -> None:
        """Of whichever release it is; it comes back as it was."""
        leader = self.rolling.leader()
        leader.crash()
        # More writes than can have been under way. They are slow, because a third of all attempts
        # wait for the dead node.
        self.progress_wait(WORKERS + 1)
        leader.start()
        self.progress()

    def stored(self, directory: str) -> dict[str, str]:
        code, out, err = cli_run(PATIENCE, "export", directory, endpoints=self.members[0].addr)
        self.assertEqual(code, 0, err)
        records = [json.loads(line) for line in out.splitlines()]
        return {record["key"]: record["value"] for record in records}


class Finish(RollingTestCase):
    def restored(self) -> int:
        """How the old release takes a snapshot of the present one."""
        top = self.directory()
        file, home = os.path.join(top, "saved"), os.path.join(top, "home")
        saved = cli_run(PATIENCE, "snapshot", "save", file, endpoints=self.members[1].addr)
        self.assertEqual(saved[0], 0, saved[2])
        command = [os.path.join(RELEASED, "drax-cli"), "snapshot", "restore", file, home]
        return subprocess.run(command, capture_output=True, timeout=60, check=False).returncode

    def test_joins_and_the_end(self) -> None:
        """Either release joins the other; once the upgrade is finished, the old one cannot."""
        first, second, third = self.members
        first.bin = RELEASED
        first.start()
        first.call("put", "key", "1")
        second.start()
        self.rolling.voters_wait(2)
        heir = second.status()["node"]
        wait_until(lambda: first.call("leader_transfer", heir)["leader"] == heir, 10, "the present")
        second.call("put", "key", "2")
        third.bin = RELEASED
        third.start()
        self.rolling.voters_wait(3)
        for member in self.members:
            self.assertEqual(member.call("get", "key")["value"], b"2")

        self.assertEqual(self.restored(), 0)
        self.assertNotEqual(self.finish()[0], 0)
        for member in (first, third):
            self.change(member, BIN)
        self.assertEqual(self.finish(), (0, FINISHED))
        self.assertNotEqual(self.restored(), 0)
        self.assertEqual(first.stop()[0], 0)
        first.bin = RELEASED
        first.start(wait=False)
        assert first.process
        first.process.line_wait(lambda line: "identity" in line, 30)
        first.crash()
        first.bin = BIN
        first.start()
        self.assertEqual(first.call("get", "key")["value"], b"2")


class Mixed(RollingTestCase):
    """Until the upgrade is finished, every entry must do what it did in release 0.2.0."""

    def setUp(self) -> None:
        super().setUp()
        self.loaded = self.members
        self.sequence = itertools.count(1)

    def write(self, member: Member, method: str, *params: Any, **options: Any) -> Any:
        """Sent twice with the same sequence number, so the second answer is a stored one."""
        options.update(client="mixed", seq=next(self.sequence))

        def attempt() -> Any:
            try:
                return member.call(method, *params, **options)
            except RpcError as error:
                if error.code not in ("UNAVAILABLE", "TIMEOUT"):
                    raise
            except NoAnswer:
                pass
            return None

        result = wait_until(attempt, 60, f"an answer to {method}")
        self.assertEqual(wait_until(attempt, 60, f"a second answer to {method}"), result)
        return result

    def trees_delete(self, member: Member) -> None:
        """Once as a request of its own, and once in a txn."""
        for in_txn in False, True:
            for first in range(0, TREE_KEYS, 1000):
                puts = [["put", [f"tree/{n:04}", "x"]] for n in range(first, first + 1000)]
                self.write(member, "txn", [], puts, [])
            self.write(member, "put", "tree/large", LARGE)
            if in_txn:
                deletion = ["delete_tree", ["tree"]]
                (result,) = self.write(member, "txn", [], [deletion], [])["results"]
            else:
                result = self.write(member, "delete_tree", "tree")
            self.assertEqual(result["deleted"], TREE_KEYS + 1)
        self.write(member, "put", "tree/0007", "written again")

    def large_values_read(self, member: Member) -> None:
        """In a txn that writes, and in one that does not."""
        self.write(member, "put", "large", LARGE)
        compares = [["large", "value", "=", LARGE], ["large", "index", ">", 0]]
        reads = [["get", ["large"]], ["range", ["tree/", "tree0", {"keys_only": True}]]]
        for operations in reads, [*reads, ["delete", ["large"]]]:
            value, tree = self.write(member, "txn", compares, operations, [])["results"][:2]
            self.assertEqual((value["value"], tree["count"]), (LARGE, 1))

    def lock_pass(self, member: Member) -> None:
        """From a holder to a waiter, with a key on the lock's lease."""
        holder = self.write(member, "lock", "lock", ttl_ms=60_000, value=LARGE)
        fence = ["lock", holder["token"]]
        self.write(member, "put", "fenced", LARGE, lease=holder["lease"], fence=fence)
        with member.client() as waiter:
            waiting = waiter.send("lock", "lock", {"ttl_ms": 60_000, "value": "next"})
            waiter.call("put", "behind the waiter", "")
            self.write(member, "unlock", *fence)
            self.write(member, "unlock", "lock", waiter.answer(waiting)["token"])
        self.assertFalse(member.call("exists", "fenced")["exists"])

    def count_up(self, member: Member) -> None:
        """drax-cli's incr keeps a TTL, also before the cluster has the option keep_lease."""
        self.write(member, "put", "counter", "1", ttl_ms=600_000)
        self.assertEqual(cli_run(PATIENCE, "incr", "counter", endpoints=member.addr)[1], b"2\n")
        self.assertGreater(int(cli_run(PATIENCE, "ttl", "counter", endpoints=member.addr)[1]), 0)

    def exercise(self) -> None:
        """Through each node, and then all nodes must have the same state."""
        for member in self.members:
            self.write(member, "put", "expiring", LARGE, ttl_ms=1)
            self.count_up(member)
            self.trees_delete(member)
            self.large_values_read(member)
            self.lock_pass(member)
        wait_until(self.digests_agree, 30, "equal digests at an equal applied index")
        # A node whose state differed would have replaced it, and have the right digest by now.
        for member in self.members:
            self.assertEqual([line for line in member.log if "differ" in line], [])

    def test_there_and_back_and_finished(self) -> None:
        self.start(RELEASED, RELEASED, RELEASED)
        self.exercise()
        for folder in BIN, RELEASED, BIN:
            for member in self.members:
                self.change(member, folder)
                if any(each.bin == RELEASED for each in self.members):
                    self.assertNotEqual(self.finish()[1], FINISHED)
                self.exercise()
        self.assertEqual({member.status()["level"] for member in self.members}, {1})
        self.assertEqual(self.finish(), (0, FINISHED))
        self.exercise()


if __name__ == "__main__":
    unittest.main()
