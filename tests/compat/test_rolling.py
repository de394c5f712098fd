"""An earlier release and the present one in one cluster, whose nodes are upgraded and downgraded.

No request of a client fails meanwhile, whichever release the client is of, and nothing that was
acknowledged is lost. DRAX_COMPAT_ROUNDS says how often the cluster goes there and back.

DRAX_RELEASED is the folder of the earlier release's programs."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import threading
import unittest

from harness import BIN, Cluster, Node, cli_run, environment
from workload import WORKERS, LoadTestCase

RELEASED = os.environ.get("DRAX_RELEASED", "")
NEWEST = 6  # the cluster version of the present build
ROUNDS = int(os.environ.get("DRAX_COMPAT_ROUNDS", "1"))
WRITES_BETWEEN = 50
RECORDS = 300  # of an import
OLD_STORES = pathlib.Path(__file__).resolve().parent / "releases/0.10.0/home-v10.tar.gz"
PATIENCE = "--timeout=30s"  # as an import has by itself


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


def old_store_unpack(home: str) -> None:
    """A single store at cluster version 5, which release 0.10.0 leaves at that version."""
    os.makedirs(home, mode=0o700, exist_ok=True)
    subprocess.run(["tar", "xzSf", OLD_STORES, "--no-same-owner", "--strip-components=1",
                    "-C", home, "locks"], check=True)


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
        self.assertEqual(member.stop()[0], 0)
        member.bin = folder
        member.start()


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


if __name__ == "__main__":
    unittest.main()
