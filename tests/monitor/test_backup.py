"""drax-cli backup, as the timers of several machines run it."""

import json
import os
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest import mock

import kernel
from browser import browser_open
from harness import CLI, DraxTestCase, Node, cli_run, environment, wait_until
from keyed import KeyedTestCase, cli, key_give
from watched import api, disk, http_addr, metrics, with_http

UNIT = Path(__file__).resolve().parents[2] / "packaging/systemd/drax-backup.service"
OLD_TIMES = [f"2020-01-0{day}-000000" for day in (1, 2, 3)]


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


def backup_names(node: Node, times: list[str]) -> list[str]:
    cluster = node.status()["cluster"]
    return [f"drax-{at}-{cluster}.snapshot" for at in times]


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
        times = [f"2999-01-{day:02}-000000" for day in range(1, 20)]  # a wrong clock
        older = backup_names(node, times)
        others = ["drax-mine.snapshot", older[0] + ".keep"]
        others += [f"drax-{OLD_TIMES[0]}-4711.snapshot"]  # of another cluster
        others += [f"drax-{OLD_TIMES[0]}.snapshot"]  # of release 0.9.0, and so of any cluster
        for name in *older, *others, older[0] + ".part":
            (folder / name).touch()
        made = Path(cli("backup", str(folder), endpoints=node.addr).strip()).name
        self.assertCountEqual(os.listdir(folder), [made, *older[-13:], *others])

    def test_repeated_backups_do_not_displace_earlier_days(self) -> None:
        node, folder = self.node(), Path(disk(self, "100m"))
        node.call("put", "k", "v")
        firsts = backup_names(node, OLD_TIMES)
        for name in *firsts, *backup_names(node, [f"2020-01-03-0{at}0000" for at in (1, 2, 3)]):
            (folder / name).touch()
        made = Path(cli("backup", str(folder), "--keep", "3", endpoints=node.addr).strip()).name
        self.assertCountEqual(os.listdir(folder), [made, *firsts[1:]])

    def test_the_last_fifth_of_a_disk_stays_free(self) -> None:
        node, small = self.node(), disk(self, "10m")
        node.call("put", "k", os.urandom(1 << 20))
        old = Path(small, backup_names(node, OLD_TIMES)[0])
        old.write_bytes(bytes(7500 << 10))
        code, _, said = cli_run("backup", small, "--keep", "1", endpoints=node.addr)
        self.assertEqual((code, os.listdir(small)), (74, [old.name]))
        self.assertIn("last 20%", said)
        self.assertIn(".snapshot", cli("backup", disk(self, "10m"), endpoints=node.addr))

    def test_a_node_that_nobody_used_stays_unused(self) -> None:
        node = self.node()
        self.assertEqual(cli("backup", self.directory(), endpoints=node.addr), "")
        self.assertEqual(node.status()["revision"], 0)
        self.assertTrue(node.status()["unused"])

    def test_a_new_cluster_makes_no_backup_until_it_has_had_a_key(self) -> None:
        node, folder = self.cluster(2).nodes[1], disk(self, "10m")
        for revision in 0, 1:  # 1 is what an etcd client's first call causes
            self.assertEqual(cli("backup", folder, "--", "false", endpoints=node.addr), "")
            self.assertEqual((os.listdir(folder), node.status()["revision"]), ([], revision))
            node.call("txn", [], [["put", ["k", ""]], ["delete", ["k"]]], [])
        self.assertIn(".snapshot", cli("backup", folder, endpoints=node.addr))


class Copy(DraxTestCase):
    """With a COMMAND that copies each file to another place."""

    def setUp(self) -> None:
        super().setUp()
        self.first = self.node(**with_http())
        self.first.call("put", "k", "v")
        self.old = backup_names(self.first, OLD_TIMES)
        # A shell would not take this name for one word.
        self.folder = Path(disk(self, "100m"), "a b; exit 3 '$(exit 4)")
        self.folder.mkdir()
        self.remote = Path(self.directory())
        self.copy = ["--", "cp", "{}", str(self.remote)]

    def backup(self, *words: str) -> tuple[int, str, str]:
        code, out, err = cli_run("backup", str(self.folder), *words, endpoints=self.first.addr)
        return code, out.decode(), err

    def kept(self) -> list[str]:
        return sorted(path.name for path in self.folder.glob("*.snapshot"))

    def copies(self) -> list[str]:
        return sorted(os.listdir(self.remote))

    def failed_wait(self, failed: bool) -> None:
        wait_until(lambda: metrics(self.first)["backup_failed"] == failed, 30, "the metric")
        report = {"failed": failed, "overdue": False, "time_s": mock.ANY}
        wait_until(lambda: api(http_addr(self.first), "cluster").get("backup") == report, 30)

    def test_each_file_is_copied_once(self) -> None:
        code, out, err = self.backup("--", "echo", "{}{}")
        (name,) = self.kept()
        file = self.folder / name
        self.assertEqual((code, out, err), (0, f"{file}\n", f"{{}}{{}} {file}\n"))
        self.assertEqual(self.backup("--", "false")[:2], (0, ""))

    def test_a_failure_is_reported_until_the_file_is_copied(self) -> None:
        self.assertEqual(self.backup("--", "false")[:2], (74, ""))
        (name,) = self.kept()
        self.failed_wait(True)
        said = cli_run("doctor", endpoints=self.first.addr)[1].decode()
        self.assertRegex(said, "backup: .* its copy command failed")

        self.first.call("put", "k", "later")
        code, _, err = self.backup("--", "no-such-program")
        self.assertEqual(code, 74)
        self.assertIn("cannot run no-such-program", err)
        self.assertEqual(self.backup(*self.copy)[0], 0)
        self.assertEqual((self.kept(), self.copies()), ([name], [name]))
        self.assertEqual(cli("get", "k", endpoints=self.first.addr), "later\n")
        self.assertIn('"v"', cli("export", "--from-snapshot", str(self.remote / name)))
        self.failed_wait(False)

    def test_the_web_ui_shows_a_failure(self) -> None:
        self.backup("--", "false")
        browser = browser_open(self.directory())
        self.addCleanup(browser.quit)
        browser.get(f"http://{http_addr(self.first)}/")

        def text(name: str) -> str:
            return browser.find_element("id", name).text

        wait_until(lambda: "its copy command failed" in text("findings"), 60, "the finding")
        self.assertNotIn("/", text("findings"))
        self.assertIn("Last backup\nfailed", text("facts"))
        self.backup(*self.copy)
        wait_until(lambda: re.search(r"Last backup\n.* ago", text("facts")), 60, "the backup")

    def test_a_command_that_hangs_is_ended_with_its_children(self) -> None:
        """backup returns only when the child has closed standard error."""
        code, _, err = self.backup("--copy-timeout", "200ms", "--", "sh", "-c", "sleep 999 & wait")
        self.assertEqual(code, 74)
        self.assertIn("did not finish within --copy-timeout", err)
        self.failed_wait(True)

    def test_only_copied_files_are_pruned(self) -> None:
        for name in self.old:
            (self.folder / name).touch()
        picky = ["--", "sh", "-c", 'case $1 in *2020-01-02*) exit 1; esac; cp "$1" "$0"']
        self.assertEqual(self.backup("--keep", "1", *picky, str(self.remote))[0], 74)
        today = self.kept()[-1]
        self.assertEqual(self.kept(), [*self.old[:2], today])
        self.assertEqual(self.copies(), [self.old[2], today])
        self.failed_wait(True)
        self.assertEqual(self.backup("--keep", "1", *self.copy)[:2], (0, ""))
        self.assertEqual(self.copies(), [*self.old, today])
        self.assertCountEqual(os.listdir(self.folder), [today, f"{today}.copied"])
        self.failed_wait(False)

    def test_a_run_without_a_command_keeps_the_files_that_wait_for_a_copy(self) -> None:
        for name in self.old:
            (self.folder / name).touch()
        self.assertEqual(self.backup("--", "false")[0], 74)
        (self.folder / self.kept()[-1]).unlink()  # today's
        later = [name.replace("2020", "2021", 1) for name in self.old]  # no command has seen these
        for name in later:
            (self.folder / name).touch()
        today = Path(self.backup("--keep", "2")[1].rstrip("\n")).name
        self.assertEqual(self.kept(), [*self.old, later[2], today])
        self.assertEqual(self.backup("--keep", "1", *self.copy)[0], 0)
        self.assertLessEqual({*self.old, later[2], today}, set(self.copies()))
        self.assertEqual(list(self.folder.glob("*.uncopied")), [])

    def test_a_disk_that_is_full_of_uncopied_files_recovers(self) -> None:
        (self.folder / self.old[0]).write_bytes(bytes(85 << 20))
        (self.folder / self.old[1]).touch()
        codes = [self.backup("--keep", "1", "--", "true")[0] for _ in range(2)]
        self.assertEqual(codes, [74, 0])

    def test_files_are_copied_when_the_cluster_is_gone(self) -> None:
        self.backup("--", "false")
        self.first.close()
        self.assertEqual(self.backup("--timeout", "200ms", *self.copy)[0], 69)
        self.assertEqual((self.copies(), len(self.kept())), (self.kept(), 1))

    def test_a_backup_that_was_not_copied_does_not_count(self) -> None:
        cli("backup", disk(self, "10m"), endpoints=self.first.addr)
        self.assertEqual(self.backup(*self.copy)[0], 0)
        self.assertEqual(len(self.copies()), 1)

    def test_a_file_of_another_cluster_is_not_todays_backup(self) -> None:
        other = self.node()
        other.call("put", "k", "other")
        foreign = Path(cli("backup", disk(self, "10m"), endpoints=other.addr).strip())
        shutil.copy(foreign, self.folder / re.sub(r"\d{6}", "000000", foreign.name, count=1))
        file = self.backup(*self.copy)[1].rstrip("\n")
        info = json.loads(cli("snapshot", "info", file, "-o", "json"))
        self.assertEqual(info["cluster"], self.first.status()["cluster"])

    def test_bad_command_lines(self) -> None:
        for words in ["14"], ["--"], ["--copy-timeout", "1m"], ["x", "--", "true"]:
            self.assertEqual((self.backup(*words)[0], self.kept()), (64, []), words)

    def unit_run(self, backup_env: bytes = b"", **variables: str) -> int:
        """Runs the unit's commands with its variables, but without its sandbox."""
        text = UNIT.read_text().replace("\\\n", " ")
        top = self.directory()
        Path(top, "backup.env").write_bytes(backup_env)
        script = "\n".join(re.findall(r"^ExecStart\S+/sh -e?c '(.*)'$", text, re.M))
        script = re.sub("/etc/drax|/run/drax-backup", top, script)
        script = script.replace("$$", "$").replace("/usr/bin/drax-cli", CLI)
        words = " ".join(re.findall("^Environment=(.*)", text, re.M)).split()
        given = dict(word.split("=") for word in words) | variables
        given |= {"DIRECTORY": str(self.folder), "DRAX_ENDPOINTS": self.first.addr}
        return subprocess.run(["sh", "-ec", script], env=environment(given), timeout=60).returncode

    def test_the_unit(self) -> None:
        self.assertEqual((self.unit_run(), len(self.kept())), (0, 1))
        day_pass(self.first)
        self.assertEqual(self.unit_run(COPY='false "$1" | cat'), 74)
        self.assertEqual(self.unit_run(COPY='cp "$1" "$TO"', TO=str(self.remote)), 0)
        self.assertEqual(self.copies(), self.kept())

    def test_the_unit_fails_if_systemd_has_ignored_the_command(self) -> None:
        for text in b"export COPY=true", b"copy=true", b"\xef\xbb\xbfCOPY=true", b"C\0O\0P\0Y\0=\0":
            self.assertEqual((self.unit_run(text), len(self.kept())), (74, 1), text)
        self.failed_wait(True)
        self.assertEqual(self.unit_run(b"#COPY=true"), 0)
        self.assertEqual(self.unit_run(b"COPY=true", COPY="true"), 0)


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
