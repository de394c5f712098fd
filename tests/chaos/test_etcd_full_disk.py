"""Full disks in the place of etcd, as its clients see them: on one member and on three, and on
ext4, XFS and btrfs. test_full_disk.py has the native protocol and the time limits.

No process ends, reads are served, no acknowledged write is lost, and writes succeed again when
there is space."""

import itertools
import pathlib
import random
from typing import Any

import grpc

import disk
from as_etcd import STORE, MembersTestCase
from grpc_client import GrpcClient, prefix
from harness import PATIENCE_S, wait_until

DISK_BYTES = 512 << 20
NOISE = random.Random(0).randbytes(256 << 10)
FIRST_KEYS = 20  # enough for the reserve to grow
RESERVE_BYTES = 48 << 20
NO_SPACE = "etcdserver: mvcc: database space exceeded"


def setUpModule() -> None:
    disk.enter()


class OneOnExt4(MembersTestCase):
    COUNT = 1
    DISK: type[disk.Disk] = disk.Ext4
    FREE_BYTES = 121 << 20  # as in test_full_disk.py

    def setUp(self) -> None:
        super().setUp()
        volumes = [self.DISK(DISK_BYTES) for _ in range(self.COUNT)]
        for volume in volumes:
            self.addCleanup(volume.close)
        self.members: list[Any] = self.several(self.COUNT, prefix=self.DISK.PREFIX)
        self.volumes = dict(zip(self.members, volumes))
        for member, volume in self.volumes.items():
            member.home = f"{volume.path}/data"
        self.keys = (b"keys/%05d" % number for number in itertools.count())
        self.acknowledged: list[bytes] = []

    def start(self) -> None:
        for member in self.members:
            if not member.alive():
                member.start(wait=False)
        for member in self.members:
            member.ready_wait()
        self.pids = {member: member.pid_of("gateway") for member in self.members}
        self.clients = {member: GrpcClient(self, member) for member in self.members}

    def fill(self, leave: int = 0) -> None:
        for volume in self.volumes.values():
            volume.fill(leave)

    def put(self, member: Any) -> str:
        """Writes a new key. Returns the text of the refusal, or "" if there is none."""
        key = next(self.keys)
        try:
            self.clients[member].put(key, key + NOISE)
        except grpc.RpcError as error:
            if error.details() != NO_SPACE and error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
            return str(error.details())
        self.acknowledged.append(key)
        return ""

    def puts_wait(self, members: list[Any], outcome: str = "") -> None:
        for member in members:
            wait_until(lambda member=member: self.put(member) == outcome, PATIENCE_S,
                       f"{outcome or 'a put'} at {member.name}")

    def start_with_data(self) -> None:
        self.start()
        self.puts_wait(self.members[:1] * FIRST_KEYS)
        reserves = [pathlib.Path(member.home, STORE, "reserve") for member in self.members]
        wait_until(lambda: all(each.stat().st_blocks * 512 >= RESERVE_BYTES for each in reserves),
                   PATIENCE_S, "the reserves")

    def has_alarm(self, member: Any) -> bool:
        return bool(self.clients[member].call("Alarm").alarms)

    def data_check(self, members: list[Any]) -> None:
        for member in members:
            pairs = self.clients[member].call("Range", **prefix(b"keys/")).kvs
            self.assertEqual(set(self.acknowledged) - {pair.key for pair in pairs}, set())
            self.assertEqual([pair.key for pair in pairs if pair.value != pair.key + NOISE], [])
            self.assertEqual(set(member.actors().values()), {self.pids[member]}, "a process ended")

    def delete(self, client: GrpcClient, key: bytes) -> None:
        self.assertEqual(client.call("DeleteRange", key=key).deleted, 1)

    def full_check(self) -> None:
        """Writes until all members refuse. They must still read and delete then."""
        self.puts_wait(self.members, NO_SPACE)
        self.data_check(self.members)
        for client in self.clients.values():
            key = self.acknowledged.pop()
            self.delete(client, key)
            self.assertEqual(client.keys(key=key), [])

    def heal(self) -> None:
        for volume in self.volumes.values():
            volume.drain()
        self.puts_wait(self.members)
        wait_until(lambda: not any(map(self.has_alarm, self.members)), PATIENCE_S, "no alarm")
        self.data_check(self.members)

    def test_a_foreign_file_and_restarts(self) -> None:
        self.start_with_data()
        self.fill()
        self.full_check()
        wait_until(lambda: any(map(self.has_alarm, self.members)), PATIENCE_S, "the alarm")
        for crash in False, True:
            for member in self.members:
                if crash:
                    member.crash()
                else:
                    self.assertEqual(member.stop()[0], 0)
            self.fill()
            self.start()
            self.full_check()
        self.heal()

    def test_its_own_data(self) -> None:
        self.start()
        self.fill(self.FREE_BYTES)
        self.full_check()
        self.assertGreater(len(self.acknowledged), FIRST_KEYS)
        for member in self.members:
            member.crash()
        self.start()
        self.full_check()
        self.heal()

    def test_a_first_start(self) -> None:
        """A member exits, or keeps trying if it could create its directories, as on btrfs."""
        self.fill()
        for member in self.members:
            member.start(wait=False).log_wait("error", "space left")
            wait_until(lambda member=member: not member.alive() or member.log_has("it again"),
                       PATIENCE_S, "an exit or another attempt")
            self.assertIn(member.process.popen.poll(), (73, None))
            self.volumes[member].drain()
        self.start()
        self.heal()


class ThreeOnExt4(OneOnExt4):
    COUNT = 3

    def leads(self, member: Any) -> bool:
        status = self.clients[member].call("Status")
        return bool(status.leader == status.header.member_id)

    def test_the_others_go_on_without_a_full_leader(self) -> None:
        self.start_with_data()
        full = wait_until(lambda: next(filter(self.leads, self.members), None), PATIENCE_S)
        others = [member for member in self.members if member is not full]

        def stepped_aside() -> bool:
            self.volumes[full].fill()  # takes what the member has released of its reserve
            self.puts_wait(others)
            return bool(full.log_has("stepping aside"))
        wait_until(stepped_aside, 2 * PATIENCE_S, "the full member steps aside")
        self.data_check(others)
        self.heal()


class OneOnXfs(OneOnExt4):
    DISK = disk.Xfs


class ThreeOnXfs(OneOnXfs, ThreeOnExt4):
    pass


class OneOnBtrfs(OneOnExt4):
    DISK = disk.Btrfs
    FREE_BYTES = OneOnExt4.FREE_BYTES + (48 << 20)  # overwritten parts of the log stay allocated

    def delete(self, client: GrpcClient, key: bytes) -> None:
        """It can fail until the member has released its reserve (DRAXD.md, "Disk space")."""
        wait_until(lambda: client.start("DeleteRange", key=key).exception() is None, PATIENCE_S,
                   "a deletion")


class ThreeOnBtrfs(OneOnBtrfs, ThreeOnExt4):
    pass
