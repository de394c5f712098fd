"""Root recovers a node that runs as a service user, in a data directory that is a mount point."""

import os
import subprocess
import unittest
from pathlib import Path

import kernel
from harness import BIN, DRAXD, DraxTestCase, Node, cli_run, environment, wait_until
from keyed import cli

UID, GID = 61001, 61002
# The capability lets the node find its program in a build folder that only root may enter. It gives
# no right to write, which the node needs for all of its files.
AS_SERVICE = ["setpriv", f"--reuid={UID}", f"--regid={GID}", "--clear-groups", "--pdeathsig=keep",
              "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


def draxd(*words: str | Path) -> tuple[int, str]:
    done = subprocess.run([DRAXD, *words], env=environment(), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def owners(top: Path) -> set[tuple[int, int]]:
    return {(path.lstat().st_uid, path.lstat().st_gid) for path in top.rglob("*")}


class ServiceUser(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.top = Path(self.directory())
        self.service = Node("disk", prefix=AS_SERVICE, flags=["--witness-dir", "none"])
        self.home = Path(self.service.home)
        self.home.mkdir()
        options = f"size=400m,mode=700,uid={UID},gid={GID}"
        kernel.command("mount", "-t", "tmpfs", "-o", options, "tmpfs", self.service.home)
        self.addCleanup(self.service.close)
        self.addCleanup(kernel.command, "umount", self.service.home)
        self.addCleanup(lambda: self.service.process and self.service.process.close())

    def snapshot(self) -> str:
        """Saves the key k, and stops the node."""
        file = str(self.top / "saved")
        self.service.start().call("put", "k", "saved")
        cli("snapshot", "save", file, endpoints=self.service.addr)
        self.service.call("put", "k", "later")
        self.service.stop()
        return file

    def test_root_restores_a_backup(self) -> None:
        file = self.snapshot()
        restore = "snapshot", "restore", file, self.service.home, self.service.addr
        self.assertIn("draxd set-aside", cli_run(*restore)[2])
        self.assertEqual(draxd("set-aside", "--home", self.home), (0, f"{self.home}/old-1\n"))
        (self.home / "lock").unlink()
        cli(*restore, self.service.raft_addr)
        self.assertEqual(owners(self.home), {(UID, GID)})
        self.assertEqual(self.service.start().call("get", "k")["value"], b"saved")
        later = cli("snapshot", "save", file, "--home", f"{self.home}/old-1")
        self.assertIn("revision\t2\n", later)

    def test_a_failed_restore_leaves_no_file_of_root(self) -> None:
        (self.top / "cut").write_bytes(b"DRAXSNAP\0\0\0\1\0\0")
        restore = "snapshot", "restore", f"{self.top}/cut", str(self.home)
        self.assertEqual(cli_run(*restore)[0], 74)
        self.assertEqual(os.listdir(self.home), [])
        (self.home / "lock").touch()  # a restore keeps a lock file that it has not created
        self.assertEqual(cli_run(*restore)[0], 74)
        self.assertEqual(owners(self.home), {(UID, GID)})

    def test_root_gives_away_only_the_files_of_the_node(self) -> None:
        self.service.start().stop()
        locks = self.home / "lock", self.home / "run/storage.lock"
        for lock in locks:
            lock.unlink()
        kept = [self.home / "drax.key", self.home / "linked", self.top / "target"]
        for path in kept:
            path.touch()
        (self.home / "run/hard").hardlink_to(kept[1])
        (self.home / "run/soft").symlink_to(self.top)
        self.assertEqual(draxd("confirm-restore", "--home", self.home), (0, ""))
        self.assertEqual([lock.stat().st_uid for lock in locks], [UID, UID])
        self.assertEqual([path.stat().st_uid for path in kept], [0, 0, 0])

    def test_set_aside_moves_all_of_the_data_or_none(self) -> None:
        set_aside = "set-aside", "--home", self.home
        self.assertEqual(draxd(*set_aside), (0, ""))
        self.assertEqual(draxd("set-aside", "--home", self.home / "missing")[0], 73)
        for name in "lost+found", "old-1":
            (self.home / name).mkdir()
        self.service.start().call("put", "k", "v")
        self.assertEqual(draxd(*set_aside)[0], 69)
        self.service.stop()
        before = set(os.listdir(self.home))
        kernel.command("mount", "-t", "tmpfs", "tmpfs", f"{self.home}/journal")  # cannot be moved
        refused = draxd(*set_aside)
        kernel.command("umount", f"{self.home}/journal")
        self.assertEqual((refused[0], set(os.listdir(self.home))), (73, before))
        self.assertEqual(draxd(*set_aside), (0, f"{self.home}/old-2\n"))
        left = set(os.listdir(self.home)) - {"reserve"}
        self.assertEqual(left, {"lock", "lost+found", "old-1", "old-2"})
        self.fails("KEY_NOT_FOUND", self.service.start().call, "get", "k")

    def test_the_commands_of_doctor_rescue_the_data(self) -> None:
        self.service.start().call("put", "k", "v")
        other = self.node("other", peers=[self.service.addr])
        other.crash()

        def commands() -> list[str]:
            said = cli_run("doctor", endpoints=self.service.addr)[1].decode()
            return [line for line in said.splitlines() if line.startswith("    ")]

        script = "\n".join(wait_until(commands, 60, "the commands of doctor"))
        self.service.stop()
        variables = environment({"PATH": f"{BIN}:{os.environ['PATH']}"})
        subprocess.run(["sh", "-c", script], env=variables, check=True, timeout=60,
                       stdout=subprocess.DEVNULL)
        self.assertEqual(os.listdir(self.service.base), ["disk"])
        self.assertEqual(self.service.start().call("get", "k")["value"], b"v")

    def test_a_node_that_root_starts_by_hand_warns(self) -> None:
        self.service.prefix = []
        self.service.start()
        warnings = [line for line in self.service.log if f"chown -R {UID}:{GID} " in line]
        self.assertEqual(len(warnings), 1, self.service.log)


class Endpoint(DraxTestCase):
    def test_it_follows_the_configuration_file(self) -> None:
        config = Path(self.directory()) / "drax.conf"
        for text, endpoint in {
            "home = '/srv/my drax'\nkey = /etc/drax/drax.key\n": "/srv/my drax",
            "home = /srv/drax\n": "127.0.0.1:2380",
            "addr = 127.0.0.2:2400\nadvertise = m1:2380\n": "127.0.0.2:2400",
            "addr = 0.0.0.0:2400\nadvertise = m1:2400\n": "m1:2400",
        }.items():
            config.write_text(text)
            self.assertEqual(draxd("endpoint", "--config", config), (0, f"{endpoint}\n"))
        self.assertEqual(draxd("endpoint", "--config", f"{config}.missing")[0], 78)


if __name__ == "__main__":
    unittest.main()
