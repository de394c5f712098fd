"""A node without ports inside a program: drax-cli administers it, and it spares its host."""

import os
import pathlib
import signal
import subprocess
import tempfile
import unittest
from collections.abc import Sequence

from control_group import memory_limited
from embedded_host import SANITIZED, Host, build
from harness import PATIENCE_S, DraxTestCase, cli_run, ports_find, wait_until
from wire import Client

MIB = 1 << 20
LIMIT_BYTES = 128 * MIB
# At full size the kernel enforces the limit, which needs root. Otherwise a shim only reports it.
FULL_SIZE = "DRAX_RELEASE" in os.environ and not SANITIZED
KEYS = 1_000_000 if FULL_SIZE else 30_000
RELEASED_HOMES = pathlib.Path(__file__).resolve().parents[1] / "compat/releases/0.4.0/data.tar.gz"


def reported_limit(limit_bytes: int) -> list[str]:
    shim = os.environ["DRAX_MEMORY_LIMIT_SHIM"]
    return ["env", f"LD_PRELOAD={shim}", f"TEST_MEMORY_LIMIT_BYTES={limit_bytes}",
            "ASAN_OPTIONS=verify_asan_link_order=0"]


class Embedded(DraxTestCase):
    program: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.program = build(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def setUp(self) -> None:
        super().setUp()
        self.home = self.directory()

    def launch(self, keys: int, *settings: str, prefix: Sequence[str] = ()) -> Host:
        unused = f"127.0.0.1:{ports_find(1)[0]}"
        host = Host([*prefix, self.program], self.home, keys, "addr", unused, *settings)
        self.addCleanup(host.close)
        return host

    def start(self, keys: int, *settings: str, prefix: Sequence[str] = ()) -> Host:
        host = self.launch(keys, *settings, prefix=prefix)
        host.line("stored")
        return host

    def cli(self, *words: str) -> str:
        code, output, error = cli_run("--timeout", "60s", *words, endpoints=self.home)
        self.assertEqual(code, 0, (output, error))
        return str(output.decode())


class Administration(Embedded):
    def test_backup_verify_and_doctor(self) -> None:
        self.home += "/too long for the address of a socket" * 3
        host = self.start(1)
        backup = f"{self.directory()}/backup"
        self.cli("snapshot", "save", backup)
        self.assertIn("keys/00000000", self.cli("export", "--from-snapshot", backup))
        self.assertIn("\tok\t", self.cli("verify"))
        _, findings, error = cli_run("doctor", endpoints=self.home)
        kinds = {line.split(b":")[0] for line in findings.splitlines()}
        self.assertEqual((kinds - {b"disk", b"space"}, error), (set(), ""))  # of this machine
        self.assertEqual([path.name for path in host.home.glob("run/*.ipc")], ["local.ipc"])
        host.stop()
        self.assertFalse([*host.home.glob("run/*.ipc")])

    def test_an_old_store_rises_to_version_6_by_itself(self) -> None:
        subprocess.run(["tar", "xzSpf", RELEASED_HOMES, "-C", self.home, "--no-same-owner",
                        "home-v4/native", "home-v4/drax.key"], check=True)
        key = f"{self.home}/home-v4/drax.key"
        self.home += "/home-v4/native"
        host = self.start(1, "key", key)
        host.line("explained")
        self.cli("put", "color", "red")
        self.assertRegex(self.cli("status"), r"(?m)^level\t6$")
        self.assertEqual(self.cli("upgrade", "finish"), "6\n")
        host.stop()

    def test_the_node_runs_without_its_socket(self) -> None:
        os.makedirs(f"{self.home}/run/local.ipc")
        host = self.start(1)
        host.line("gateway: drax-cli cannot connect through the data directory")
        host.stop()

    def test_a_host_without_free_descriptors_survives_a_client(self) -> None:
        host = self.start(0)
        host.disk_bytes()  # the node has made its files
        host.process.signal(signal.SIGUSR1)
        wait_until(lambda: not (host.home / "run/local.ipc").exists(), PATIENCE_S)
        self.assertEqual(cli_run("--timeout", "200ms", "health", endpoints=self.home)[0], 69)
        host.process.signal(signal.SIGUSR2)
        self.cli("health")
        host.stop()


class Footprint(Embedded):
    def test_an_empty_node_takes_at_most_8_mib(self) -> None:
        for _ in range(2):
            host = self.start(0)
            self.assertLessEqual(host.disk_bytes(), 8 * MIB)
            host.stop()

    def keys_check(self, prefix: Sequence[str], *settings: str) -> None:
        host = self.start(KEYS, *settings, prefix=prefix)
        # With a write buffer of the default size, the small run would leave no table.
        wait_until(lambda: any(host.home.glob("state/*/*.ldb")), PATIENCE_S, "a table")
        host.stop()
        host = self.start(0, *settings, prefix=prefix)
        self.cli("verify")
        backup = f"{self.directory()}/backup"
        self.cli("snapshot", "save", backup)
        self.assertRegex(self.cli("snapshot", "info", backup), rf"keys\t{KEYS}\n")
        host.stop()

    def test_keys_under_the_limit_of_a_container(self) -> None:
        self.keys_check(
            memory_limited(self, LIMIT_BYTES) if FULL_SIZE else reported_limit(LIMIT_BYTES))

    def test_keys_with_the_memory_setting(self) -> None:
        self.keys_check(memory_limited(self, LIMIT_BYTES) if FULL_SIZE else [], "memory", "96MiB")

    def test_a_small_container_makes_the_node_refuse_nothing(self) -> None:
        host = self.start(1, "max-request", "16MiB", prefix=reported_limit(16 * MIB))
        value = os.urandom(8 * MIB)
        with Client(f"ipc://{self.home}/run/local.ipc") as client:
            first = client.call("put", "large/a", value)["index"]
            client.call("txn", [], [["put", [f"large/{key}", value[:MIB]]] for key in "bcd"], [])
            self.assertEqual(client.call("get", "large/a")["value"], value)
            polled = client.call("watch_tree", "large", **{"from": first + 1, "wait_ms": 1000})
            self.assertEqual(len(polled["events"]), 3)
        host.stop()

    def test_a_wrong_memory_setting_is_refused(self) -> None:
        for value in ("95MiB", "much", ""):
            failure = self.launch(0, "memory", value).line("failed")
            self.assertIn("USAGE: memory: expected a size of at least 96MiB", failure)
        self.start(1, "memory", "50MiB", "max-request", "64KiB").stop()


if __name__ == "__main__":
    unittest.main()
