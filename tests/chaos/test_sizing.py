"""With the volume and the quota that the manual asks for, the history, backups and a follower that
catches up give way, and no write is refused. etcdctl has room for a backup."""

import os
import pathlib
import random
import re
import subprocess
import unittest

import disk
from harness import DraxTestCase, Node, ports_find, wait_until
from wire import RpcError

MIB = 1 << 20
MANUAL = pathlib.Path(__file__).parents[2] / "docs/reference/DRAXD.md"
VALUE = os.urandom(32 << 10)
STEP_KEYS = 16
RESERVE_LEAST_BYTES = 100 * MIB  # with 64 MiB of data (actors/storage/space.c)
# With little data, the fixed part of the rule leaves most of the volume free.
DATA_MIB = 1024 if os.environ.get("DRAX_RELEASE") else 128
AS_WITH_ETCD = ["--history-previous=on", "--history-age=10m"]
# The words before each rule in the manual.
VOLUME, NATIVE_VOLUME, QUOTA = "| volume |", "only with `drax-cli`,", "| `--quota` |"


def setUpModule() -> None:
    disk.enter()


def documented_mib(words: str, data_mib: int) -> int:
    """Evaluates the sizing rule that follows these words."""
    rule = re.search(rf"{re.escape(words)} (\d) times the data(?:,? plus (\d+) MiB)?",
                     " ".join(MANUAL.read_text(encoding="utf-8").split()))
    assert rule
    return int(rule[1]) * data_mib + int(rule[2] or 0)


def reserve_wait(node: Node) -> None:
    """Waits until the reserve file has stopped growing. Under load it lags behind the data, and
    the part that it lacks would count as free space."""
    sizes: list[int] = []

    def settled() -> bool:
        sizes.append(pathlib.Path(node.home, "reserve").stat().st_size)
        return sizes[-1] >= RESERVE_LEAST_BYTES and sizes[-3:] == [sizes[-1]] * 3

    wait_until(settled, 60, "a complete reserve", 1)


def shrink(volume: disk.Disk, free_bytes: int) -> None:
    """Takes the space in one step. Filling gradually would also take what the node releases of its
    reserve meanwhile."""
    with pathlib.Path(volume.path, disk.FILLER).open("wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, volume.free_bytes() - free_bytes)


class Backup:
    """A backup that advances only when the test says so."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.chunk = node.call("snapshot", 0, 0)

    def read(self, ahead: int) -> None:
        """With `ahead` 0, reads the same chunk again, which only keeps the backup open."""
        self.chunk = self.node.call("snapshot", self.chunk["snapshot"], self.chunk["chunk"] + ahead)

    def finish(self) -> None:
        while not self.chunk["last"]:
            self.read(1)


class Sizing(DraxTestCase):
    def start(self, count: int, data_mib: int, flags: list[str], rule: str = NATIVE_VOLUME,
              disk_type: type[disk.Disk] = disk.Disk) -> list[Node]:
        """Starts nodes of the documented size, and writes the data. The leader comes first."""
        disks = [disk_type(documented_mib(rule, data_mib) * MIB) for _ in range(count)]
        for volume in disks:
            self.addCleanup(volume.close)
        quota = f"--quota={documented_mib(QUOTA, data_mib)}MiB"
        cluster = self.cluster(count, flags=[quota, *flags], each=lambda i: {"base": disks[i].path})
        self.disks = disks
        self.writer = self.client(cluster.leader())
        self.keys = [f"data/{number:05}" for number in range(data_mib * MIB // len(VALUE))]
        self.random = random.Random(1)
        for first in range(0, len(self.keys), STEP_KEYS):
            self.put(self.keys[first:first + STEP_KEYS])
        return [cluster.leader(), *cluster.followers()]

    def put(self, keys: list[str]) -> None:
        try:
            self.writer.call("txn", [], [["put", [key, VALUE]] for key in keys], [])
        except RpcError as error:
            self.fail(f"a write was refused: {error}")

    def update(self, mib: int, backup: Backup | None = None) -> None:
        for step in range(mib * MIB // len(VALUE) // STEP_KEYS):
            self.put(self.random.sample(self.keys, STEP_KEYS))
            if backup and step % 8 == 0:
                backup.read(0)

    def test_a_full_history_a_slow_backup_and_a_returning_follower(self) -> None:
        leader, _, away = self.start(3, DATA_MIB, AS_WITH_ETCD)
        filled = leader.status()["revision"]
        self.update(DATA_MIB * 3 // 4)
        self.fails("COMPACTED", leader.call, "get", self.keys[0], revision=filled)
        away.stop()  # now a write is refused if either of the other two is low on space
        self.writer.call("put", "marker", b"written while it was away")
        self.update(DATA_MIB * 9 // 16)
        backup = Backup(leader)
        self.update(88, backup)

        def installed() -> bool:
            self.put(self.keys[:1])  # little, so that the backup also fits if this takes long
            backup.read(0)
            return away.log_has("snapshot installed")

        away.log.clear()
        away.start(wait=False)
        wait_until(installed, 300, "the follower's snapshot", interval=0.2)
        backup.finish()
        self.update(32)
        revision = leader.status()["revision"]
        wait_until(lambda: away.status()["revision"] == revision, 60, "that the follower is level")
        self.assertEqual(away.call("get", "marker")["value"], b"written while it was away")

    def test_etcdctl_saves_a_snapshot_beside_a_full_history(self) -> None:
        for disk_type in disk.Ext4, disk.Xfs, disk.Btrfs:
            with self.subTest(disk_type.KIND):
                etcd = f"127.0.0.1:{ports_find(1)[0]}"
                node, = self.start(1, DATA_MIB, ["--etcd", etcd], VOLUME, disk_type)
                self.update(DATA_MIB)
                reserve_wait(node)
                backup = pathlib.Path(self.directory(), "backup")
                command = ["etcdctl", "--endpoints", etcd, "snapshot", "save", str(backup)]
                done = subprocess.run(command, capture_output=True, timeout=300, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertGreater(backup.stat().st_size, DATA_MIB * MIB)
                self.assertFalse(node.log_has("no space left"))
            self.doCleanups()

    def test_a_backup_ends_before_it_fills_the_volume(self) -> None:
        for flags in AS_WITH_ETCD, ["--history-previous=off"]:  # the latter also pins the log
            with self.subTest(flags=flags):
                node, = self.start(1, 64, flags)
                self.update(32)
                reserve_wait(node)
                shrink(self.disks[0], 48 * MIB)
                with self.assertRaisesRegex(RpcError, "disk is nearly full"):
                    self.update(512, Backup(node))
                self.update(32)
                Backup(node).finish()


if __name__ == "__main__":
    unittest.main()
