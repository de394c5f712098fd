"""A node refuses a directory with a real etcd's data, and writes nothing there."""

import os
import shutil
import subprocess
from pathlib import Path

from harness import DRAXD, DraxTestCase, cli_run, environment, ports_find
from real_etcd import RealEtcd, etcdutl

NOBODY = 65534
EXIT_CONFIG = 78
MIGRATION = r"etcd's.*one member only.*import --from-etcd \(see MIGRATING.md\)"


def listing(top: Path) -> list[Path]:
    return sorted(top.rglob("*"))


class EtcdsDirectory(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.top = Path(self.directory())
        self.volume = self.top / "volume"
        self.volume.mkdir()

    def etcd_run(self, data: Path, *flags: str) -> None:
        """Leaves etcd's data in `data`, and a snapshot of it in the file etcd.db."""
        etcd = RealEtcd(self, data=str(data), flags=flags)
        etcd.ctl("snapshot", "save", f"{self.top}/etcd.db")
        etcd.close()

    def draxd(self, home: Path, *words: str, user: int | None = None) -> tuple[int, str]:
        addr, raft_addr = (f"127.0.0.1:{port}" for port in ports_find(2))
        flags = ["--data-dir", str(home), "--addr", addr, "--raft-addr", raft_addr]
        # Another user may be unable to reach the build directory.
        program = shutil.copy(DRAXD, self.top) if user else DRAXD
        done = subprocess.run([program, *words, *flags], capture_output=True, text=True, timeout=20,
                              env=environment({"DRAX_WITNESS_DIR": "none"}), user=user, check=False)
        return done.returncode, done.stderr

    def refused(self, home: Path, *words: str, user: int | None = None,
                advice: str = MIGRATION) -> None:
        before = listing(self.volume)
        code, said = self.draxd(home, *words, user=user)
        self.assertEqual(code, EXIT_CONFIG, said)
        self.assertRegex(said, advice)
        self.assertEqual(listing(self.volume), before)

    def test_every_way_to_start_is_refused(self) -> None:
        self.etcd_run(self.volume)
        peer = f"127.0.0.1:{ports_find(1)[0]}"
        for word in ("run", f"--peer={peer}", f"--key={self.volume}/drax.key", "storage", "raft",
                     "gateway", "actors", "check-config"):
            with self.subTest(word):
                self.refused(self.volume, word)

    def test_every_layout_is_recognized(self) -> None:
        data, wal, restored = (self.volume / name for name in ("a/default", "wal", "b/m1.etcd"))
        data.parent.mkdir()
        self.etcd_run(data, f"--wal-dir={wal}")
        etcdutl("snapshot", "restore", f"{self.top}/etcd.db", f"--data-dir={restored}")
        for home in (data, data.parent, data / "member", wal, restored, restored.parent,
                     restored / "member/snap", restored / "member/wal"):
            with self.subTest(home):
                self.refused(home)

    def test_a_directory_that_cannot_be_read_is_judged_by_its_name(self) -> None:
        user = NOBODY if os.geteuid() == 0 else None
        self.top.chmod(0o755)
        self.volume.chmod(0o777)

        def hide(name: str) -> Path:
            (self.volume / name).mkdir(mode=0)
            self.addCleanup((self.volume / name).chmod, 0o700)
            return self.volume / name

        hide("lost+found")
        self.assertEqual(self.draxd(self.volume, "check-config", user=user), (0, ""))
        hidden = hide("etcd")
        advice = (rf"runs as uid {user or os.geteuid()}, and {hidden} has uid {os.geteuid()}, "
                  rf"gid {os.getegid()} and mode 0000\. .* choose another data directory instead$")
        for home in hidden, hidden / "default", self.volume:
            self.refused(home, user=user, advice=advice)

    def test_a_snapshot_is_not_restored_there(self) -> None:
        self.etcd_run(self.volume)
        node, file = self.node(), str(self.top / "backup")
        self.assertEqual(cli_run("snapshot", "save", file, endpoints=node.addr)[0], 0)
        before = listing(self.volume)
        code, _, said = cli_run("snapshot", "restore", file, str(self.volume))
        self.assertNotEqual(code, 0)
        self.assertIn("contains etcd's data", said)
        self.assertEqual(listing(self.volume), before)

    def test_other_files_and_a_nodes_own_directory_are_accepted(self) -> None:
        self.etcd_run(self.volume)
        node = self.node(start=False, base=str(self.volume))  # in a subdirectory of etcd's
        for name in "lost+found", "old-1/journal", "member", "snap", "wal", "default":
            Path(node.home, name).mkdir(parents=True)
        Path(node.home, "drax.conf").touch()
        node.start().call("put", "a", "1")
        node.stop()
        for name in "member.old", "default/member":
            shutil.copytree(self.volume / "member", Path(node.home, name))
        self.assertEqual(node.start().call("get", "a")["value"], b"1")
        node.stop()
        shutil.rmtree(Path(node.home, "old-1"))
        subprocess.run([DRAXD, "set-aside", "--home", node.home], env=environment(), check=True)
        self.assertFalse(node.start().call("exists", "a")["exists"])

    def test_the_operator_chooses_between_a_nodes_data_and_etcds_beside_it(self) -> None:
        self.etcd_run(self.volume)
        node = self.node(base=str(self.volume))
        node.call("put", "a", "1")
        node.stop()
        home, away = Path(node.home), self.volume / "member"
        member = away.rename(home / "member")
        before = listing(home)
        for word in "run", "storage", "check-config":
            code, said = self.draxd(home, word)
            self.assertEqual(code, EXIT_CONFIG, said)
            self.assertRegex(said, "move member/ elsewhere.* draxd set-aside")
        self.assertEqual(listing(home), before)
        member.rename(away)
        self.assertEqual(node.start().call("get", "a")["value"], b"1")
        node.stop()

        before = listing(away.rename(member))
        for printed in f"{home}/old-1\n", "":
            argv = [DRAXD, "set-aside", "--home", node.home]
            self.assertEqual(subprocess.check_output(argv, env=environment(), text=True), printed)
        self.assertEqual(listing(member), before)
        self.refused(home)
