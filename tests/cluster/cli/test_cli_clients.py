"""drax-cli as a long-running client: lease keepalive, replaced machines, and credentials."""

import re
import signal
import time
import unittest
from pathlib import Path

from harness import (CLI, DraxTestCase, Node, Process, cli_run, ports_find, put_until_done,
                     wait_until)
from keyed import KeyedTestCase, cli

WAIT_S = 60
TTL_S = 5


class Commands(DraxTestCase):
    def start(self, endpoints: str, *arguments: str) -> Process:
        """Both outputs of the command go to its log."""
        process = Process(["sh", "-c", 'exec "$@" >&2', "sh", CLI, "--endpoints", endpoints,
                           *arguments])
        self.addCleanup(process.close)
        return process

    @staticmethod
    def line_wait(process: Process, text: str) -> None:
        process.line_wait(lambda line: text in line, WAIT_S)


class Keepalive(Commands):
    @staticmethod
    def renewal_wait(node: Node, lease: int) -> None:
        def left_s() -> float:
            return node.call("lease_get", lease)["ttl_ms"] / 1000
        expiry = left_s() + time.monotonic()
        wait_until(lambda: time.monotonic() + left_s() > expiry + TTL_S / 6, WAIT_S, "a renewal")

    def test_it_ends_with_a_signal_or_with_the_loss_of_the_lease(self) -> None:
        node = self.node()
        leases = [node.call("lease_grant", TTL_S * 1000)["lease"] for _ in range(3)]
        interrupted, revoked, cut_off = [
            self.start(node.addr, "lease", "keepalive", str(lease), "--forever")
            for lease in leases]
        for _ in range(2):  # by the second renewal, a command has the response to its first
            self.renewal_wait(node, leases[2])
        node.call("lease_revoke", leases[1])
        self.assertEqual(revoked.wait(WAIT_S), 1)
        interrupted.signal(signal.SIGINT)
        self.assertEqual(interrupted.wait(WAIT_S), 0)
        self.line_wait(interrupted, str(TTL_S * 1000))
        node.stop()
        self.assertEqual(cut_off.wait(WAIT_S), 1)
        self.line_wait(cut_off, "could not be renewed in time")


class Replaced(Commands):
    def test_a_watch_follows_the_cluster_but_health_does_not(self) -> None:
        cluster = self.cluster(2)
        old, new = cluster.nodes
        old.call("put", "k", "before")
        watch = self.start(old.addr, "watch", "k")
        self.line_wait(watch, "before")
        new.call("member_remove", old.status()["node"])
        put_until_done(new, "k", "after", WAIT_S)
        self.line_wait(watch, "after")

        self.assertEqual(cli_run("get", "k", endpoints=old.addr)[:2], (0, b"after\n"))
        self.assertNotEqual(cli_run("--timeout", "1s", "health", endpoints=old.addr)[0], 0)


def endpoints_of(path: str) -> str:
    return re.findall(r'^endpoints *= *"?([^"\n]*)', Path(path).read_text(), re.M)[0]


def endpoints_change(path: str, endpoints: str) -> None:
    """Replaces the file in one step, because a client may be reading it."""
    new = Path(path + ".new")
    new.write_text(Path(path).read_text().replace(endpoints_of(path), endpoints))
    new.replace(path)


class Credentials(Commands, KeyedTestCase):
    def setUp(self) -> None:
        super().setUp()
        _, self.path = self.credentials(self.first, "--write", "app")
        self.dead = f"127.0.0.1:{ports_find(1)[0]}"
        self.first.call("put", "app/k", "hello")

    def test_a_running_client_reads_the_addresses_again(self) -> None:
        port = self.first.addr.rsplit(":", 1)[1]
        endpoints_change(self.path, self.dead)
        get = self.start(self.path, "--timeout", "60s", "get", "app/k")
        tasks = Path(f"/proc/{get.pid}/task")  # the client has read the file before it has threads
        wait_until(lambda: len(list(tasks.iterdir())) > 1, WAIT_S, "the client's threads")
        endpoints_change(self.path, f"localhost:{port}")
        self.line_wait(get, "hello")

    def test_refresh_keeps_the_addresses_and_adds_the_members(self) -> None:
        endpoints_change(self.path, self.dead)
        for _ in range(2):
            cli("key", "refresh", self.path, endpoints=self.first.home)
            self.assertEqual(endpoints_of(self.path), f"{self.dead},{self.first.addr}")
        self.assertEqual(cli("get", "app/k", endpoints=self.path).strip(), "hello")

    def test_credentials_in_the_environment(self) -> None:
        env = {"DRAX_CREDENTIALS": Path(self.path).read_text().strip()}
        self.assertEqual(cli_run("get", "app/k", env=env)[:2], (0, b"hello\n"))
        endpoints_change(self.path, self.dead)
        env = {"DRAX_CREDENTIALS": Path(self.path).read_text()}
        self.assertEqual(cli_run("get", "app/k", endpoints=self.first.addr, env=env)[0], 0)
        self.assertEqual(cli_run("user", "list", endpoints=self.first.home, env=env)[0], 0)

        env = {"DRAX_CREDENTIALS": 'secret-key = "hidden"'}
        code, _, error = cli_run("get", "app/k", endpoints=self.first.addr, env=env)
        self.assertEqual(code, 78)
        self.assertIn("DRAX_CREDENTIALS:1:", error)
        self.assertNotIn("hidden", error)


if __name__ == "__main__":
    unittest.main()
