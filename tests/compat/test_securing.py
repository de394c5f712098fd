"""A cluster of the release in DRAX_RELEASED serves other machines without a cluster secret. It is
upgraded and then secured by the steps in SECURITY.md, and no write of its old client fails.

It needs a process of its own, because it enters a network namespace."""

import contextlib
import subprocess
import threading
from collections.abc import Iterator

import keyed
import network
from harness import BIN, PATIENCE_S, Cluster, DraxTestCase, cli_run, environment, wait_until
from test_rolling import PATIENCE, RELEASED, Member, released_run

WRITES_BETWEEN = 3
PAUSE_S = 0.02


def setUpModule() -> None:
    network.enter()


class Writer(threading.Thread):
    """Tries each write once, with the earlier release's drax-cli. The first failure ends it."""

    def __init__(self, endpoints: str) -> None:
        super().__init__(daemon=True)
        self.endpoints = endpoints
        self.written: list[str] = []
        self.failure = ""
        self.ending = threading.Event()

    def run(self) -> None:
        try:
            while not self.ending.wait(PAUSE_S):
                key = f"app/{len(self.written):06}"
                released_run("drax-cli", "--endpoints", self.endpoints, PATIENCE, "put", key, "x")
                self.written.append(key)
        except (AssertionError, subprocess.TimeoutExpired) as error:
            self.failure = repr(error)

    def progress_wait(self) -> None:
        goal = len(self.written) + WRITES_BETWEEN
        wait_until(lambda: self.failure or len(self.written) >= goal, PATIENCE_S, "more writes")
        assert not self.failure, self.failure

    def close(self) -> None:
        self.ending.set()
        self.join()


class Securing(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        hosts = self.enterContext(contextlib.closing(network.Network(3)))
        self.members = [self.own(Member(f"node{at}", **hosts.place(at))) for at in range(3)]
        cluster = Cluster(0)
        cluster.nodes = self.members
        for member in self.members:
            member.bin, member.peers = RELEASED, cluster.addrs()
            member.env["DRAX_OPEN"] = "on"
            member.start(wait=False)
        cluster.voters_wait(3)
        self.addrs = ",".join(cluster.addrs())
        self.writer = Writer(self.addrs)
        self.writer.start()
        self.addCleanup(self.writer.close)
        self.writer.progress_wait()

    def each_stopped(self) -> Iterator[Member]:
        """A rolling restart. The caller changes each member while it is down."""
        for member in self.members:
            self.assertEqual(member.stop()[0], 0)
            yield member
            member.start()
            self.writer.progress_wait()

    def start_refused(self, member: Member) -> None:
        """An operator who forgets DRAX_OPEN is told of it, and loses nothing."""
        done = subprocess.run(member.prefix + member.argv(), capture_output=True, text=True,
                              env=environment(member.env | {"DRAX_OPEN": "off"}),
                              timeout=PATIENCE_S, check=False)
        self.assertEqual(done.returncode, 78, done.stderr)
        self.assertIn("--open on", done.stderr)

    def test_no_write_fails(self) -> None:
        first, folder = self.members[0], self.directory()
        for member in self.each_stopped():
            member.bin = BIN
            if member is first:
                self.start_refused(member)

        keyed.cli("key", "new", f"{folder}/drax.key")
        for member in self.each_stopped():
            member.flags += ["--key", f"{folder}/drax.key"]
            if member is first:
                self.start_refused(member)
        credentials = f"{folder}/app.drax"
        keyed.cli("user", "add", "app", "--write", "app", "--file", credentials,
                  endpoints=first.home)
        self.writer.endpoints = credentials
        self.writer.progress_wait()
        keyed.cli(PATIENCE, "key", "on", endpoints=first.home)
        for member in self.members:
            member.log_wait("authentication are enabled")
        for member in self.each_stopped():
            del member.env["DRAX_OPEN"]

        self.writer.close()
        self.assertEqual(self.writer.failure, "")
        stored = keyed.cli(PATIENCE, "ls", "app", "--keys", endpoints=credentials)
        self.assertEqual(stored.split(), self.writer.written)
        code, out, err = cli_run("--timeout=1s", "get", "app/000000", endpoints=self.addrs)
        self.assertEqual((code, out), (77, b""), err)
