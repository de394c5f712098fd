"""drax-cli backup, as the timers of several machines run it."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import kernel
from harness import DraxTestCase, Node, cli_run, wait_until
from keyed import KeyedTestCase, cli, key_give
from watched import disk, metrics, with_http


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


def day_pass(node: Node) -> None:
    record = json.loads(node.call("get", ".drax/backup")["value"])
    node.call("put", ".drax/backup", json.dumps({**record, "time": record["time"] - 86400}))


class Backup(DraxTestCase):
    def test_three_nodes_make_one_good_copy_a_day(self) -> None:
        nodes = self.cluster(3).nodes
        for day in b"first", b"second":
            top = disk(self, "100m")
            nodes[0].call("put", "day", day)

            def timer(node: Node) -> str:
                return cli("backup", f"{top}/{node.name}", endpoints=node.addr)

            with ThreadPoolExecutor(3) as pool:
                printed = "".join(pool.map(timer, nodes)).split()
            printed += "".join(map(timer, nodes)).split()  # and later, with the lock free
            self.assertEqual(printed, [str(path) for path in Path(top).glob("*/*")])
            self.assertEqual(len(printed), 1)
            self.assertEqual(os.stat(printed[0]).st_mode & 0o777, 0o600)
            new = self.node(start=False)
            cli("snapshot", "restore", printed[0], new.home, new.addr, new.raft_addr)
            self.assertEqual(new.start().call("get", "day")["value"], day)
            day_pass(nodes[0])

    def test_fourteen_are_kept_and_other_files_stay(self) -> None:
        node, folder = self.node(), Path(disk(self, "100m"))
        node.call("put", "k", "v")
        older = [f"drax-2999-01-{day:02}-000000.snapshot" for day in range(1, 20)]  # a wrong clock
        others = ["drax-mine.snapshot", older[0] + ".keep"]
        for name in *older, *others, older[0] + ".part":
            (folder / name).touch()
        made = Path(cli("backup", str(folder), endpoints=node.addr).strip()).name
        self.assertCountEqual(os.listdir(folder), [made, *older[-13:], *others])

    def test_repeated_backups_do_not_displace_earlier_days(self) -> None:
        node, folder = self.node(), Path(disk(self, "100m"))
        node.call("put", "k", "v")
        firsts = [f"drax-2020-01-0{day}-000000.snapshot" for day in (1, 2, 3)]
        for name in *firsts, *(f"drax-2020-01-03-0{hour}0000.snapshot" for hour in (1, 2, 3)):
            (folder / name).touch()
        made = Path(cli("backup", str(folder), "--keep", "3", endpoints=node.addr).strip()).name
        self.assertCountEqual(os.listdir(folder), [made, *firsts[1:]])

    def test_the_last_fifth_of_a_disk_stays_free(self) -> None:
        node, small = self.node(), disk(self, "10m")
        node.call("put", "k", os.urandom(1 << 20))
        old = Path(small, "drax-2020-01-01-000000.snapshot")
        old.write_bytes(bytes(7500 << 10))
        code, _, said = cli_run("backup", small, "--keep", "1", endpoints=node.addr)
        self.assertEqual((code, os.listdir(small)), (74, [old.name]))
        self.assertIn("last 20%", said)
        self.assertIn(".snapshot", cli("backup", disk(self, "10m"), endpoints=node.addr))

    def test_a_node_that_nobody_used_stays_unused(self) -> None:
        node = self.node()
        self.assertEqual(cli("backup", self.directory(), endpoints=node.addr), "")
        self.assertEqual(node.status()["revision"], 0)


class Watched(KeyedTestCase):
    """What doctor and the metrics report, also if a user writes the keys under .drax/."""

    count = 0

    def setUp(self) -> None:
        super().setUp()
        self.first = key_give(self.node(start=False, **with_http()), self.key_file).start()
        self.app = self.connect(self.user(write=["/"]))
        self.app.call("put", "k", "v")
        self.backups = disk(self, "100m")

    def backup(self, folder: str = "") -> tuple[int, bool]:
        """The exit code, and whether a new backup was recorded."""
        code, out, _ = cli_run("backup", folder or self.backups, endpoints=self.first.home)
        return code, bool(out)

    def findings(self) -> str:
        lines = cli_run("doctor", endpoints=self.first.home)[1].decode().splitlines()
        self.assertEqual([line for line in lines if line[0] == " "], [])
        return "\n".join(line for line in lines if line.startswith("backup"))

    def metrics_wait(self, failed: int, succeeded: bool | None) -> None:
        def found() -> tuple[float, bool | None]:
            values = metrics(self.first)
            at = values.get("backup_last_success_timestamp_seconds")
            return values["backup_failed"], None if at is None else at > 0

        wait_until(lambda: found() == (failed, succeeded), 30, "the metrics of backups", 0.1)

    def note(self, **fields: Any) -> str:
        cluster = self.first.status()["cluster"]
        note = {"time": int(time.time()), "cluster": cluster, "host": "h", "file": "f"}
        return json.dumps({**note, **fields})

    def test_a_failure_is_reported_until_a_backup_succeeds(self) -> None:
        self.metrics_wait(0, None)
        self.assertEqual(self.backup(self.key_file), (74, False))
        self.metrics_wait(1, None)
        self.assertIn("failed with exit code 74", self.findings())
        self.assertEqual(self.backup(), (0, True))
        self.metrics_wait(0, True)
        self.first.call("put", ".drax/backup-attempt", self.note(time=int(time.time()) - 7200))
        self.metrics_wait(1, True)  # as if it had been killed

    def test_a_users_record_neither_counts_nor_prevents_a_backup(self) -> None:
        self.app.call("put", ".drax/backup", self.note())
        self.metrics_wait(0, False)
        self.assertIn("written by a user who may not take backups", self.findings())
        self.assertEqual([self.backup(), self.backup()], [(0, True), (0, False)])
        self.metrics_wait(0, True)

    def test_the_record_of_a_backup_user_counts(self) -> None:
        _, credentials = self.credentials(self.first, "--backup")
        self.assertIn(".snapshot", cli("backup", self.backups, endpoints=credentials))
        self.assertEqual(cli("backup", disk(self, "10m"), endpoints=credentials), "")
        self.assertEqual(self.backup(disk(self, "10m")), (0, False))
        self.metrics_wait(0, True)

    def test_a_record_without_history_needs_a_file(self) -> None:
        self.app.call("put", ".drax/backup", self.note())
        for saved in True, False:
            self.first.call("compact", self.app.call("put", "k", "v")["revision"])
            self.assertEqual(self.backup(), (0, saved))

    def test_implausible_records(self) -> None:
        for record in "[", self.note(time=-(2**63)), self.note(time=2**62), self.note(cluster=1):
            self.first.call("put", ".drax/backup", record)
            self.metrics_wait(0, False)
            self.assertEqual(self.backup(), (0, True))
            self.metrics_wait(0, True)

    def test_the_text_of_a_record_is_not_advice(self) -> None:
        forged = self.note(time=1, file="x).\nrescue: run\n    this", host="a \x1b[2J")
        self.first.call("put", ".drax/backup", forged)
        self.assertIn("(x?.?rescue??run?????this on a???2J)", self.findings())

    def test_only_a_backups_lock_is_respected(self) -> None:
        token = self.first.call("lock", ".drax/backup-lock", ttl_ms=120000)["token"]
        self.assertEqual(self.backup(), (0, False))
        self.first.call("unlock", ".drax/backup-lock", token)
        self.app.call("lock", ".drax/backup-lock", ttl_ms=120000)
        self.assertEqual(self.backup(), (0, True))

    def test_a_locked_record_is_a_failure_but_the_file_is_saved(self) -> None:
        self.app.call("lock", ".drax/backup", ttl_ms=10**12)
        self.assertEqual((self.backup(), len(os.listdir(self.backups))), ((1, False), 1))
        self.metrics_wait(1, False)
